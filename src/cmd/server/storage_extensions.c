/* storage_extensions.c - see storage_extensions.h. */
#include "src/cmd/server/storage_extensions.h"
#include "base/mem.h"
#include "src/config/identity/user_groups.h"
#include "src/meta/own_configs.h"
#include "src/meta/racks/racks.h"
#include "src/policy/policy.h"
#include "src/tenant/tenant.h"

#define RACKS_CARRIER META_CARRIER_PREFIX "topic:" META_MIN_RACKS ":"
enum { BROKER_RESOURCE = 4, RATE_OF_ONE = 2, EXPECTED_KEYS = 10000 };

struct stored {
	struct rk_arena arena;
	struct rk_set keys; /* of cluster-wide configs; index: the place in pairs */
	struct conf_pair *pairs;
	uint32_t cap;
	struct rk_set carriers; /* value: 1 if its topic requires several racks */
	uint32_t rack_topics;
};

/* Topics are found by their carriers, which also outlive Kafka's snapshots and are deleted with the topic. */
static void
on_record(void *arg, int16_t type, int16_t version, const void *record, int64_t offset)
{
	const struct kp_client_quota_record *q = record;
	const struct kp_config_record *c = record;
	struct stored *s = arg;

	(void)version;
	(void)offset;
	if (type == KP_CONFIG_RECORD && c->resource_type == BROKER_RESOURCE && c->resource_name.len <= 0) {
		struct conf_pair pair = { rk_arena_str(&s->arena, c->name), rk_arena_str(&s->arena, c->value) };
		(void)rk_mem_room((void **)&s->pairs, s->keys.count, &s->cap, sizeof pair);
		s->pairs[rk_set_add(&s->keys, pair.name, 0)->index] = pair;
	} else if (type == KP_CLIENT_QUOTA_RECORD && q->entity.len == 1
	    && rk_str_has_prefix(q->entity.at[0].entity_name, rk_lit(RACKS_CARRIER))) {
		struct rk_set_entry *e = rk_set_add(&s->carriers, rk_arena_str(&s->arena, q->entity.at[0].entity_name), 0);
		s->rack_topics -= e->value;
		e->value = !q->remove && q->value > RATE_OF_ONE;
		s->rack_topics += e->value;
	}
}

static struct rk_str
cluster_wide(const struct stored *s, const char *key)
{
	const struct rk_set_entry *e = rk_set_find(&s->keys, rk_str_of(key), 0);

	return e == NULL ? RK_STR_NULL : s->pairs[e->index].value;
}

static void
print_warnings(const struct conf *c, const struct stored *s)
{
	struct policy_set *policies = policy_set_new(c, s->pairs, s->keys.count, NULL);
	struct tenant_set *tenants = tenant_set_new(s->pairs, s->keys.count);
	struct rk_str racks = cluster_wide(s, META_MIN_RACKS);

	if (policies != NULL)
		printf("Warning: the cluster has %" PRIu32 " topic %s (" CONF_POLICY_PREFIX "*). Apache Kafka keeps these configs "
		    "but ignores them: no rule is enforced while a Kafka node is the active controller.\n", policies->count,
		    policies->count == 1 ? "policy" : "policies");
	if (s->rack_topics > 0 || c->min_insync_racks > 1 || (racks.len > 0 && !rk_str_is(rk_str_trim(racks), "1")))
		puts("Warning: the cluster uses " META_MIN_RACKS ". Apache Kafka ignores it: a Kafka leader acknowledges records "
		    "that only one rack has.");
	if (conf_user_groups_enabled(c, cluster_wide(s, CONF_USER_GROUPS_ENABLE)))
		puts("Warning: user groups are enabled (" CONF_USER_GROUPS_ENABLE "). Apache Kafka nodes ignore Group: ACLs, "
		    "including DENY ACLs. Replace them with ACLs for each user before a Kafka node starts.");
	if (tenants != NULL)
		printf("Warning: the cluster has %" PRIu32 " tenant(s) (" CONF_TENANT_PREFIX "*). Apache Kafka applies their "
		    "users' ACLs, but ignores their limits and does not measure their usage.\n", tenants->count);
	tenant_set_free(tenants);
	policy_set_free(policies);
}

void
cmd_storage_warn_of_extensions(const struct conf *c, struct st_mlog *log, const char *folder)
{
	struct stored s = { .pairs = NULL };

	rk_arena_init(&s.arena, SIZE_MAX);
	s.keys = rk_set_make(&s.arena, EXPECTED_KEYS);
	s.carriers = rk_set_make(&s.arena, EXPECTED_KEYS);
	enum rk_err err = log == NULL ? RK_OK : cmd_storage_each_record(log, folder, on_record, &s);
	if (err != RK_OK)
		fprintf(stderr, "Warning: the metadata in %s cannot be checked completely for topic policies, " META_MIN_RACKS
		    ", user groups and tenants: %s.\n", folder, rk_err_name(err));
	print_warnings(c, &s);
	rk_mem_put(s.pairs);
	rk_arena_free(&s.arena);
}
