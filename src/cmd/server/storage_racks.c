/* storage_racks.c - see storage_racks.h. */
#include "src/cmd/server/storage_racks.h"
#include "base/mem.h"
#include "base/set.h"
#include "src/cmd/server/storage_records.h"
#include "src/meta/own_configs.h"
#include "src/meta/racks/racks.h"

#define CARRIER META_CARRIER_PREFIX "topic:" META_MIN_RACKS ":"
enum { BROKER_RESOURCE = 4, RATE_OF_ONE = 2, EXPECTED_TOPICS = 100000 };

struct usage {
	struct rk_arena arena;
	struct rk_set carriers; /* index: the place in required */
	bool *required, by_default;
	uint32_t cap;
};

/* Topics are found by their carriers, which also outlive Kafka's snapshots and are deleted with the topic. */
static void
on_record(void *arg, int16_t type, int16_t version, const void *record, int64_t offset)
{
	const struct kp_client_quota_record *q = record;
	const struct kp_config_record *c = record;
	struct usage *u = arg;

	(void)version;
	(void)offset;
	if (type == KP_CONFIG_RECORD && c->resource_type == BROKER_RESOURCE && c->resource_name.len <= 0
	    && rk_str_is(c->name, META_MIN_RACKS))
		u->by_default = c->value.len > 0 && !rk_str_is(rk_str_trim(c->value), "1");
	if (type != KP_CLIENT_QUOTA_RECORD || q->entity.len != 1)
		return;
	struct rk_str user = q->entity.at[0].entity_name;
	if (user.len < (int32_t)strlen(CARRIER) || memcmp(user.at, CARRIER, strlen(CARRIER)) != 0)
		return;
	(void)rk_mem_room((void **)&u->required, u->carriers.count, &u->cap, sizeof *u->required);
	u->required[rk_set_add(&u->carriers, rk_arena_str(&u->arena, user), 0)->index] = !q->remove && q->value > RATE_OF_ONE;
}

void
cmd_storage_warn_of_racks(const struct conf *c, struct st_mlog *log, const char *folder)
{
	struct usage u = { .required = NULL };

	rk_arena_init(&u.arena, SIZE_MAX);
	u.carriers = rk_set_make(&u.arena, EXPECTED_TOPICS);
	enum rk_err err = log == NULL ? RK_OK : cmd_storage_each_record(log, folder, on_record, &u);
	if (err != RK_OK)
		fprintf(stderr, "Warning: the metadata in %s cannot be checked completely for " META_MIN_RACKS ": %s.\n", folder,
		    rk_err_name(err));
	bool used = u.by_default || (c != NULL && c->min_insync_racks > 1);
	for (uint32_t i = 0; i < u.carriers.count; i++)
		used |= u.required[i];
	if (used)
		puts("Warning: the cluster uses " META_MIN_RACKS ". Apache Kafka ignores it: a Kafka leader acknowledges records "
		    "that only one rack has.");
	rk_mem_put(u.required);
	rk_arena_free(&u.arena);
}
