/* policies.c - see policies.h. */
#include "src/cmd/server/policies.h"
#include "base/mem.h"
#include "src/cmd/server/storage_records.h"
#include "src/policy/policy.h"

enum { BROKER_RESOURCE = 4 };

struct stored {
	struct rk_arena arena;
	struct rk_set keys; /* index: the place in pairs */
	struct conf_pair *pairs;
	uint32_t cap;
};

void
cmd_policies_validate(const struct conf *c, struct conf_notes *notes)
{
	struct policy_set *set = policy_set_new(c, NULL, 0, NULL);
	struct rk_str why = policy_validate(set, NULL, notes->arena);

	if (why.len > 0)
		conf_say(notes, c->rookery_unprotected ? RK_WARN : RK_ERROR, notes->file, "invalid topic policy: %s", why.at);
	if (set != NULL && !c->is_controller)
		conf_say(notes, RK_WARN, notes->file, CONF_POLICY_PREFIX "* has no effect on a node without the controller "
		    "role; set it on the controllers, or as a cluster-wide dynamic config");
	policy_set_free(set);
}

static void
on_record(void *arg, int16_t type, int16_t version, const void *record, int64_t offset)
{
	const struct kp_config_record *r = record;
	struct stored *s = arg;

	(void)version;
	(void)offset;
	if (type != KP_CONFIG_RECORD || r->resource_type != BROKER_RESOURCE || r->resource_name.len > 0
	    || !conf_is_policy_key(r->name))
		return;
	struct conf_pair pair = { rk_arena_str(&s->arena, r->name), rk_arena_str(&s->arena, r->value) };
	(void)rk_mem_room((void **)&s->pairs, s->keys.count, &s->cap, sizeof pair);
	s->pairs[rk_set_add(&s->keys, pair.name, 0)->index] = pair;
}

void
cmd_policies_warn_of_kafka(const struct conf *c, struct st_mlog *log, const char *folder)
{
	struct stored s = { .pairs = NULL };

	rk_arena_init(&s.arena, SIZE_MAX);
	s.keys = rk_set_make(&s.arena, 1000);
	enum rk_err err = log == NULL ? RK_OK : cmd_storage_each_record(log, folder, on_record, &s);
	if (err != RK_OK)
		fprintf(stderr, "Warning: the metadata in %s cannot be checked completely for topic policies: %s.\n", folder,
		    rk_err_name(err));
	struct policy_set *set = policy_set_new(c, s.pairs, s.keys.count, NULL);
	if (set != NULL)
		printf("Warning: the cluster has %" PRIu32 " topic %s (" CONF_POLICY_PREFIX "*). Apache Kafka keeps these configs "
		    "but ignores them: no rule is enforced while a Kafka node is the active controller.\n", set->count,
		    set->count == 1 ? "policy" : "policies");
	policy_set_free(set);
	rk_mem_put(s.pairs);
	rk_arena_free(&s.arena);
}
