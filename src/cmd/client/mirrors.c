/* mirrors.c - see mirrors.h. */
#include "src/cmd/client/mirrors.h"

typedef struct kp_describe_mirrors_res_mirrors res_mirror;
typedef struct kp_describe_mirrors_res_mirrors_topics res_topic;

/* Mirrors and topics both begin with their name. */
static int
by_name(const void *a, const void *b)
{
	return rk_str_cmp(*(const struct rk_str *)a, *(const struct rk_str *)b);
}

struct cmd_mirror *
cmd_mirrors_find(const struct cmd_mirrors *all, struct rk_str name)
{
	return all->count == 0 ? NULL : bsearch(&name, all->at, (size_t)all->count, sizeof *all->at, by_name);
}

struct cmd_mirror_topic *
cmd_mirror_topic(const struct cmd_mirror *m, struct rk_str name)
{
	return bsearch(&name, m->topics, (size_t)m->topic_count, sizeof *m->topics, by_name);
}

struct rk_str
cmd_mirror_config(const struct cmd_mirror *m, struct rk_str key)
{
	for (int32_t i = 0; i < m->config_count; i++)
		if (rk_str_eq(m->configs[i].name, key))
			return m->configs[i].value;
	return RK_STR_NULL;
}

int64_t
cmd_mirror_older_records(const struct cmd_mirror_partition *p)
{
	return p->status.source_start < 0 ? -1 : rk_max(rk_max(p->status.log_start_offset, 0) - p->status.source_start, 0);
}

static bool
fits(struct cmd_client *c)
{
	return !c->arena.over || cmd_client_fail(c, RK_NO_MEMORY, "the responses exceed this command's memory limit");
}

static bool
describe(struct cmd_client *c, int32_t broker, const char *mirror, bool partitions, int64_t timeout_ms,
    struct kp_describe_mirrors_res *res)
{
	struct kp_describe_mirrors_req req = {.mirror = rk_str_of(mirror), .topics.len = -1, .include_partitions = partitions};

	return cmd_client_call_within(c, broker, KP_DESCRIBE_MIRRORS, timeout_ms, &req, res)
	    && cmd_client_good(c, res->error_code, res->error_message);
}

static void
read_mirror(struct rk_arena *a, const res_mirror *from, struct cmd_mirror *m)
{
	*m = (struct cmd_mirror){from->name, from->coordinator_id, from->configs.at,
	    rk_arena_get(a, (size_t)from->topics.len, sizeof *m->topics), from->configs.len, from->topics.len};
	if (m->topics == NULL)
		return;
	for (int32_t i = 0; i < m->topic_count; i++) {
		const res_topic *t = &from->topics.at[i];
		m->topics[i] = (struct cmd_mirror_topic){t->name, t->source_name, t->state, t->topic_id, NULL,
		    (int32_t)rk_max(t->partition_count, 0), t->moved, t->unconfirmed};
	}
	qsort(m->topics, (size_t)m->topic_count, sizeof *m->topics, by_name);
}

bool
cmd_mirrors_of_broker(struct cmd_client *c, int32_t broker, const char *mirror, int64_t timeout_ms,
    struct cmd_mirrors *all)
{
	struct kp_describe_mirrors_res res;

	*all = (struct cmd_mirrors){0};
	if (!describe(c, broker, mirror, false, timeout_ms, &res))
		return false;
	all->at = rk_arena_get(&c->arena, (size_t)res.mirrors.len, sizeof *all->at);
	for (int32_t i = 0; i < res.mirrors.len && all->at != NULL; i++)
		read_mirror(&c->arena, &res.mirrors.at[i], &all->at[i]);
	if (!fits(c))
		return false;
	all->count = res.mirrors.len;
	qsort(all->at, (size_t)all->count, sizeof *all->at, by_name);
	return true;
}

static void
add_unknown_partitions(struct rk_arena *a, struct cmd_mirror_topic *t)
{
	t->partitions = rk_arena_get(a, (size_t)t->partition_count, sizeof *t->partitions);
	for (int32_t i = 0; i < t->partition_count && t->partitions != NULL; i++)
		t->partitions[i] = (struct cmd_mirror_partition){-1, {.partition_index = i, .leader_epoch = -1,
		    .state = rk_lit("UNKNOWN"), .problem = RK_STR_NULL, .message = RK_STR_NULL, .log_start_offset = -1,
		    .high_watermark = -1, .log_end_offset = -1, .source_offset = -1, .lag = -1, .lag_ms = -1,
		    .contact_age_ms = -1, .source_start = -1}};
}

/* During a change of leader, two brokers can report a partition. The higher leader epoch wins. */
static void
merge_topic(struct cmd_mirror_topic *t, int32_t broker, const res_topic *from)
{
	if (t == NULL || !rk_uuid_eq(t->id, from->topic_id))
		return;
	t->moved |= from->moved;
	t->unconfirmed |= from->unconfirmed;
	for (int32_t i = 0; i < from->partitions.len; i++) {
		int32_t index = from->partitions.at[i].partition_index;
		if (index >= 0 && index < t->partition_count
		    && from->partitions.at[i].leader_epoch >= t->partitions[index].status.leader_epoch)
			t->partitions[index] = (struct cmd_mirror_partition){broker, from->partitions.at[i]};
	}
}

static void
merge(struct cmd_mirrors *all, int32_t broker, const struct kp_describe_mirrors_res *res)
{
	for (int32_t i = 0; i < res->mirrors.len; i++) {
		const res_mirror *from = &res->mirrors.at[i];
		const struct cmd_mirror *m = cmd_mirrors_find(all, from->name);
		for (int32_t k = 0; m != NULL && k < from->topics.len; k++)
			merge_topic(cmd_mirror_topic(m, from->topics.at[k].name), broker, &from->topics.at[k]);
	}
}

static bool
add_partitions(struct cmd_client *c, const char *mirror, int64_t timeout_ms, struct cmd_mirrors *all)
{
	struct kp_describe_mirrors_res res;

	if (c->brokers == 0 && !cmd_client_brokers(c))
		return false;
	for (int32_t i = 0; i < all->count; i++)
		for (int32_t k = 0; k < all->at[i].topic_count; k++)
			add_unknown_partitions(&c->arena, &all->at[i].topics[k]);
	all->unreachable = rk_arena_get(&c->arena, c->brokers, sizeof *all->unreachable);
	for (uint32_t i = 0; i < c->brokers && !c->arena.over; i++)
		if (describe(c, c->broker[i].id, mirror, true, timeout_ms, &res))
			merge(all, c->broker[i].id, &res);
		else if (c->err != RK_UNSUPPORTED_VERSION)
			all->unreachable[all->unreachable_count++] = c->broker[i].id;
	return fits(c);
}

bool
cmd_mirrors_collect(struct cmd_client *c, const char *mirror, bool partitions, int64_t timeout_ms,
    struct cmd_mirrors *all)
{
	return cmd_mirrors_of_broker(c, CMD_ANY, mirror, timeout_ms, all)
	    && (!partitions || all->count == 0 || add_partitions(c, mirror, timeout_ms, all));
}
