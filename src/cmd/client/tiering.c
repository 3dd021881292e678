/* tiering.c - see tiering.h. */
#include "src/cmd/client/tiering.h"
#include "base/formats/escape.h"

enum { ARENA_MAX = 1 << 30 };

static const char *
keep(struct cmd_tiering *t, struct rk_str text)
{
	char *copy = text.len < 0 ? NULL : rk_arena_raw(&t->arena, (size_t)text.len + 1);

	if (copy != NULL)
		rk_mask_unprintable(rk_str_copy(copy, (size_t)text.len + 1, text));
	return copy;
}

static void
add_topic(struct cmd_tiering *t, int32_t broker, const struct kp_describe_tiering_res_topics *from)
{
	struct rk_str name = rk_str_of(keep(t, from->name));

	for (int32_t i = 0; i < from->partitions.len; i++) {
		struct cmd_tiering_partition *p = rk_mem_room((void **)&t->at, t->count++, &t->cap, sizeof *p);
		*p = (struct cmd_tiering_partition){name, from->topic_id, broker, from->partitions.at[i]};
		p->status.problem = rk_str_of(keep(t, p->status.problem));
	}
}

static struct cmd_tiering_broker
describe(struct cmd_tiering *t, struct cmd_client *c, int32_t broker, int64_t timeout_ms)
{
	struct kp_describe_tiering_req req = {.topics = {NULL, -1}};
	struct kp_describe_tiering_res res;

	if (!cmd_client_call_within(c, broker, KP_DESCRIBE_TIERING, timeout_ms, &req, &res)
	    || !cmd_client_good(c, res.error_code, res.error_message))
		return (struct cmd_tiering_broker){.id = broker, .err = c->err, .problem = keep(t, rk_str_of(c->why))};
	for (int32_t i = 0; i < res.topics.len; i++)
		add_topic(t, broker, &res.topics.at[i]);
	return (struct cmd_tiering_broker){broker, RK_OK, keep(t, res.store),
	    res.key_prefix.len < 0 ? "" : keep(t, res.key_prefix), keep(t, res.problem), res.other_owner, res.ownership,
	    res.unmarked_store};
}

static int
by_partition(const void *a, const void *b)
{
	const struct cmd_tiering_partition *p = a, *q = b;
	int order = rk_str_cmp(p->topic, q->topic);

	return order != 0 ? order : rk_by_i32(&p->status.partition_index, &q->status.partition_index);
}

/* During a change of leader, two brokers can report a partition. */
static void
sort_unique(struct cmd_tiering *t)
{
	uint32_t kept = 0;

	if (t->count > 0)
		qsort(t->at, t->count, sizeof *t->at, by_partition);
	for (uint32_t i = 0; i < t->count; i++)
		if (kept == 0 || by_partition(&t->at[kept - 1], &t->at[i]) != 0)
			t->at[kept++] = t->at[i];
		else if (t->at[i].status.high_watermark > t->at[kept - 1].status.high_watermark)
			t->at[kept - 1] = t->at[i];
	t->count = kept;
}

bool
cmd_tiering_collect(struct cmd_tiering *t, struct cmd_client *c, int64_t timeout_ms)
{
	cmd_tiering_free(t);
	rk_arena_init(&t->arena, ARENA_MAX);
	if (c->brokers == 0 && !cmd_client_brokers(c))
		return false;
	t->brokers = rk_arena_get(&t->arena, c->brokers, sizeof *t->brokers);
	for (uint32_t i = 0; i < c->brokers && !t->arena.over; i++) {
		t->brokers[i] = describe(t, c, c->broker[i].id, timeout_ms);
		t->broker_count++;
		if (t->brokers[i].err == RK_CLUSTER_AUTHORIZATION_FAILED)
			return cmd_client_fail(c, c->err, "viewing tiered storage needs Describe on the cluster");
	}
	sort_unique(t);
	return !t->arena.over || cmd_client_fail(c, RK_NO_MEMORY, "the responses exceed this command's memory limit");
}

const struct cmd_tiering_partition *
cmd_tiering_find(const struct cmd_tiering *t, struct rk_str topic, int32_t index)
{
	const struct cmd_tiering_partition key = {.topic = topic, .status.partition_index = index};

	return t->count == 0 ? NULL : bsearch(&key, t->at, t->count, sizeof key, by_partition);
}

void
cmd_tiering_free(struct cmd_tiering *t)
{
	rk_arena_free(&t->arena);
	rk_mem_put(t->at);
	*t = (struct cmd_tiering){0};
}
