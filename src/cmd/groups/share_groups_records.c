/* share_groups_records.c - rookery share-groups --describe --records: what is in flight, as the partitions' leaders
 * tell it in the tagged fields of DescribeShareGroupOffsets that are ours. */
#include "protocol/gen/describe_share_group_offsets.h"
#include "src/cmd/groups/groups_json.h"
#include "src/cmd/groups/share_groups.h"

typedef struct kp_describe_share_group_offsets_res_groups_topics_partitions row_t;
typedef struct kp_describe_share_group_offsets_res_groups_topics_partitions_records run_t;

#define TEXT(s) (s).len, (s).at

struct look {
	struct cmd_client *c;
	struct rk_str group;
	struct cmd_spots spots; /* err: why one is not told; RK_UNSUPPORTED_VERSION: its leader cannot */
	const row_t **row;      /* for each of them; NULL: not told */
	struct cmd_view view;
};

/* For those that are not told yet and that this broker leads. */
static bool
ask_leader(struct look *l, int32_t leader)
{
	struct kp_describe_share_group_offsets_req_groups g = {.group_id = l->group};
	struct kp_describe_share_group_offsets_req req = {.groups = {&g, 1}, .in_flight = true};
	struct kp_describe_share_group_offsets_res res;
	int32_t *index = rk_arena_get(&l->c->arena, (size_t)l->spots.count + 1, sizeof *index);

	g.topics.at = rk_arena_get(&l->c->arena, (size_t)l->spots.count + 1, sizeof *g.topics.at);
	for (uint32_t i = 0; g.topics.at != NULL && i < l->spots.count; i++) {
		const struct cmd_spot *s = &l->spots.at[i];
		const struct cmd_part *p = cmd_view_part(&l->view, s->topic, s->partition);
		if (l->row[i] != NULL || p == NULL || p->leader != leader)
			continue;
		if (g.topics.len == 0 || !rk_str_eq(g.topics.at[g.topics.len - 1].topic_name, s->topic))
			g.topics.at[g.topics.len++] = (typeof(*g.topics.at)){s->topic, {index, 0}};
		*index++ = s->partition;
		g.topics.at[g.topics.len - 1].partitions.len++;
	}
	if (g.topics.len == 0)
		return true;
	if (!cmd_client_call(l->c, leader, KP_DESCRIBE_SHARE_GROUP_OFFSETS, &req, &res))
		return false;
	if (res.groups.len != 1)
		return cmd_client_fail(l->c, RK_UNKNOWN_SERVER_ERROR,
		    "the response does not contain the requested group");
	for (int32_t i = 0; i < res.groups.at[0].topics.len; i++)
		for (int32_t k = 0; k < res.groups.at[0].topics.at[i].partitions.len; k++) {
			const row_t *p = &res.groups.at[0].topics.at[i].partitions.at[k];
			struct cmd_spot *s = cmd_spots_find(&l->spots, res.groups.at[0].topics.at[i].topic_name, p->partition_index);
			if (s != NULL && (s->err = res.in_flight ? rk_err_of_wire(p->error_code) : RK_UNSUPPORTED_VERSION) == RK_OK)
				l->row[s - l->spots.at] = p;
		}
	return cmd_client_good(l->c, res.groups.at[0].error_code, res.groups.at[0].error_message);
}

/* A leader that has just moved is followed; a partition without one is not waited for. */
static bool
gather(struct look *l)
{
	bool moved;

	do {
		cmd_view_free(&l->view);
		if (!cmd_client_brokers(l->c) || !cmd_spots_view(l->c, &l->spots, &l->view))
			return false;
		for (uint32_t i = 0; i < l->spots.count; i++)
			l->spots.at[i].err = l->row[i] != NULL ? RK_OK : RK_LEADER_NOT_AVAILABLE;
		for (uint32_t b = 0; b < l->c->brokers; b++)
			if (!ask_leader(l, l->c->broker[b].id))
				return false;
		moved = false;
		for (uint32_t i = 0; i < l->spots.count; i++)
			moved |= l->spots.at[i].err == RK_NOT_LEADER_OR_FOLLOWER;
	} while (moved && cmd_client_again(l->c, RK_NOT_LEADER_OR_FOLLOWER));
	return true;
}

static struct rk_str
offsets_of(struct rk_arena *a, const run_t *r)
{
	return r->first_offset == r->last_offset ? rk_arena_print(a, "%" PRId64, r->first_offset)
	    : rk_arena_print(a, "%" PRId64 "-%" PRId64, r->first_offset, r->last_offset);
}

#define EACH_RUN(l, s, r)                                                                                            \
	for (const struct cmd_spot *s = (l)->spots.at; s < (l)->spots.at + (l)->spots.count; s++)                        \
		for (const row_t *p_ = (l)->row[s - (l)->spots.at]; p_ != NULL; p_ = NULL)                                   \
			for (const run_t *r = p_->records.at; r < p_->records.at + p_->records.len; r++)

static const char *
state_of(const run_t *r)
{
	static const char *const state[] = {"Available", "Acquired", "Acknowledged", "Archiving", "Archived"};

	return (uint8_t)r->state < rk_countof(state) ? state[r->state] : "Unknown";
}

static void
json_records(const struct look *l)
{
	cmd_out_array("records");
	EACH_RUN(l, s, r) {
		cmd_groups_json_partition(s);
		cmd_out_int("first_offset", r->first_offset);
		cmd_out_int("last_offset", r->last_offset);
		cmd_out_text("state", state_of(r));
		cmd_out_int("deliveries", r->deliveries);
		cmd_out_known("time_left_ms", r->left_ms);
		cmd_out_str("owner", r->owner);
		cmd_out_end();
	}
	cmd_out_end();
}

/* False: there is nothing to print. */
static bool
print(const struct look *l)
{
	int name = (int)rk_max(15, l->group.len), topic = 15, offsets = 15;
	struct rk_arena a;
	bool any = false;

	rk_arena_init(&a, 1 << 20);
	EACH_RUN(l, s, r) {
		topic = (int)rk_max(topic, s->topic.len);
		offsets = (int)rk_max(offsets, offsets_of(&a, r).len);
		any = true;
		rk_arena_reset(&a);
	}
	if (any)
		printf("\n%-*s %-*s PARTITION  %-*s STATE         DELIVERIES  TIME-LEFT-MS  OWNER\n", name, "GROUP", topic, "TOPIC",
		    offsets, "OFFSETS");
	EACH_RUN(l, s, r) {
		struct rk_str owner = r->owner.len < 0 ? rk_lit("-") : r->owner;
		printf("%-*.*s %-*.*s %-10d %-*s %-13s %-11d %-13s %.*s\n", name, TEXT(l->group), topic, TEXT(s->topic),
		    s->partition, offsets, offsets_of(&a, r).at, state_of(r),
		    r->deliveries, r->left_ms < 0 ? "-" : rk_arena_print(&a, "%d", r->left_ms).at, TEXT(owner));
		rk_arena_reset(&a);
	}
	rk_arena_free(&a);
	return any;
}

int
cmd_share_records(struct cmd_groups_job *j, struct rk_str id)
{
	struct look l = {.c = &j->c, .group = id};
	bool good = cmd_share_starts(l.c, id, &l.spots, NULL);
	int rc = 0;

	l.row = rk_arena_get(&j->c.arena, (size_t)l.spots.count + 1, sizeof(row_t *));
	good = good && l.row != NULL && (l.spots.count == 0 || gather(&l));
	cmd_view_free(&l.view);
	if (!good)
		return cmd_fail(j->a, "%s", j->c.why);
	json_records(&l);
	bool any = cmd_out_json() || print(&l);
	for (const struct cmd_spot *s = l.spots.at; s != NULL && s < l.spots.at + l.spots.count; s++)
		if (s->err != RK_OK)
			rc = cmd_fail(j->a, "%.*s-%d: %s", TEXT(s->topic), s->partition, s->err == RK_UNSUPPORTED_VERSION
			    ? "its leader does not support listing in-flight "
			    "records, which requires a rookery broker" : rk_err_text(s->err));
	if (!any && rc == 0)
		printf("\nShare group '%.*s' has no records in flight.\n", TEXT(id));
	return rc;
}
