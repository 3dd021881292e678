/* share_groups_describe.c - rookery share-groups --describe: offsets and lag, members, state. */
#include "protocol/gen/describe_share_group_offsets.h"
#include "src/cmd/groups/groups_json.h"
#include "src/cmd/groups/share_groups.h"

typedef struct kp_share_group_describe_res_groups group_t;
typedef struct kp_share_group_describe_res_groups_members member_t;
typedef struct kp_share_group_describe_res_groups_members_assignment_topic_partitions assigned_t;
typedef struct kp_describe_share_group_offsets_res_groups starts_t;

#define TEXT(s) (s).len, (s).at
#define EACH_ROW(o, t, p)                                                                                            \
	for (typeof((o)->topics.at) t = (o)->topics.at; t < (o)->topics.at + (o)->topics.len; t++)                       \
		for (typeof(t->partitions.at) p = t->partitions.at; p < t->partitions.at + t->partitions.len; p++)

bool
cmd_share_ask(struct cmd_client *c, struct rk_str id, struct cmd_share_group *g)
{
	struct kp_share_group_describe_req req = {.group_ids = {&id, 1}};
	struct kp_share_group_describe_res res;

	do {
		if (!cmd_coordinator(c, 0, id, &g->coordinator)
		    || !cmd_client_call(c, g->coordinator, KP_SHARE_GROUP_DESCRIBE, &req, &res))
			return false;
		if (res.groups.len != 1)
			return cmd_client_fail(c, RK_UNKNOWN_SERVER_ERROR,
			    "the response does not contain the requested group");
		g->told = &res.groups.at[0];
	} while (cmd_client_again(c, rk_err_of_wire(g->told->error_code)));
	return cmd_client_good(c, g->told->error_code, g->told->error_message);
}

bool
cmd_share_starts(struct cmd_client *c, struct rk_str id, struct cmd_spots *s, int64_t **lag)
{
	struct kp_describe_share_group_offsets_req_groups all = {.group_id = id, .topics.len = -1};
	struct kp_describe_share_group_offsets_req req = {.groups = {&all, 1}};
	struct kp_describe_share_group_offsets_res res;
	starts_t *o;
	int32_t node;
	int16_t e;

	do {
		if (!cmd_coordinator(c, 0, id, &node) || !cmd_client_call(c, node, KP_DESCRIBE_SHARE_GROUP_OFFSETS, &req, &res))
			return false;
		if (res.groups.len != 1)
			return cmd_client_fail(c, RK_UNKNOWN_SERVER_ERROR,
			    "the response does not contain the requested group");
		e = (o = &res.groups.at[0])->error_code;
		EACH_ROW(o, t, p)
			e = e != 0 ? e : p->error_code;
	} while (cmd_client_again(c, rk_err_of_wire(e)));
	if (!cmd_client_good(c, e, o->error_message))
		return false;
	EACH_ROW(o, t, p) {
		struct cmd_spot *one = cmd_spots_add(&c->arena, s, t->topic_name, p->partition_index);
		one->offset = rk_max(p->start_offset, -1);
		one->epoch = one->offset < 0 ? -1 : p->leader_epoch;
	}
	cmd_spots_sort(s);
	if (lag == NULL)
		return true;
	if ((*lag = rk_arena_get(&c->arena, (size_t)s->count + 1, sizeof **lag)) == NULL)
		return cmd_client_fail(c, RK_NO_MEMORY, "the group has too many partitions");
	EACH_ROW(o, t, p)
		(*lag)[cmd_spots_find(s, t->topic_name, p->partition_index) - s->at] = p->start_offset < 0 ? -1 : p->lag;
	return true;
}

static int
widest(int least, struct rk_str s)
{
	return (int)rk_max(least, s.len);
}

static void
print_number(int64_t n, int width, const char *behind)
{
	if (n < 0)
		printf("%-*s%s", width, "-", behind);
	else
		printf("%-*" PRId64 "%s", width, n, behind);
}

static void
json_offsets(const struct cmd_spots *s, const int64_t *lag)
{
	cmd_out_array("offsets");
	for (uint32_t i = 0; i < s->count; i++) {
		cmd_groups_json_partition(&s->at[i]);
		cmd_out_known("start_offset", s->at[i].offset);
		cmd_out_known("leader_epoch", s->at[i].epoch);
		cmd_out_known("lag", lag[i]);
		cmd_out_end();
	}
	cmd_out_end();
}

static int
offsets(struct cmd_groups_job *j, const group_t *g)
{
	bool verbose = cmd_given(j->a, "verbose");
	int name = widest(15, g->group_id), topic = 15;
	struct cmd_spots s = {0};
	int64_t *lag;

	if (!cmd_share_starts(&j->c, g->group_id, &s, &lag))
		return cmd_groups_failed(j, 2) + 1;
	if (cmd_out_json()) {
		json_offsets(&s, lag);
		return 0;
	}
	if (s.count == 0) {
		printf("\nShare group '%.*s' has no offset information.\n", TEXT(g->group_id));
		return 0;
	}
	for (uint32_t i = 0; i < s.count; i++)
		topic = widest(topic, s.at[i].topic);
	printf("\n%-*s %-*s PARTITION  %sSTART-OFFSET  LAG\n", name, "GROUP", topic, "TOPIC", verbose ? "LEADER-EPOCH  " : "");
	for (uint32_t i = 0; i < s.count; i++) {
		printf("%-*.*s %-*.*s %-10d ", name, TEXT(g->group_id), topic, TEXT(s.at[i].topic), s.at[i].partition);
		if (verbose)
			print_number(s.at[i].epoch, 13, " ");
		print_number(s.at[i].offset, 13, " ");
		print_number(lag[i], 0, "\n");
	}
	return 0;
}

static int
by_member(const void *a, const void *b)
{
	return rk_str_cmp(((const member_t *)a)->member_id, ((const member_t *)b)->member_id);
}

/* Sorted; "t:0,1;u:0". */
static void
print_assignment(const struct cmd_spots *s)
{
	for (uint32_t i = 0; i < s->count; i++)
		if (i > 0 && rk_str_eq(s->at[i].topic, s->at[i - 1].topic))
			printf(",%d", s->at[i].partition);
		else
			printf("%s%.*s:%d", i > 0 ? ";" : "", TEXT(s->at[i].topic), s->at[i].partition);
	putchar('\n');
}

static struct cmd_spots
assignment_of(struct rk_arena *a, const member_t *m)
{
	const assigned_t *t = m->assignment.topic_partitions.at;
	struct cmd_spots s = {0};

	for (int32_t i = 0; i < m->assignment.topic_partitions.len; i++)
		for (int32_t k = 0; k < t[i].partitions.len; k++)
			cmd_spots_add(a, &s, t[i].topic_name, t[i].partitions.at[k]);
	cmd_spots_sort(&s);
	return s;
}

static void
members(struct cmd_groups_job *j, const group_t *g)
{
	bool verbose = cmd_given(j->a, "verbose");
	int name = widest(15, g->group_id), id = 15, host = 15, client = 15;
	const member_t *end = g->members.at + g->members.len;

	qsort(g->members.at, (size_t)g->members.len, sizeof *g->members.at, by_member);
	for (const member_t *m = g->members.at; m < end; m++)
		id = widest(id, m->member_id), host = widest(host, m->client_host), client = widest(client, m->client_id);
	printf("\n%-*s %-*s %-*s %-*s #PARTITIONS  %sASSIGNMENT\n", name, "GROUP", id, "CONSUMER-ID", host, "HOST", client,
	    "CLIENT-ID", verbose ? "MEMBER-EPOCH  " : "");
	for (const member_t *m = g->members.at; m < end; m++) {
		struct cmd_spots s = assignment_of(&j->c.arena, m);
		printf("%-*.*s %-*.*s %-*.*s %-*.*s %-12u ", name, TEXT(g->group_id), id, TEXT(m->member_id), host,
		    TEXT(m->client_host), client, TEXT(m->client_id), s.count);
		if (verbose)
			printf("%-13d ", m->member_epoch);
		print_assignment(&s);
	}
}

static void
state(struct cmd_groups_job *j, const struct cmd_share_group *group)
{
	const group_t *g = group->told;
	const struct cmd_broker *b = cmd_client_broker(&j->c, group->coordinator);
	bool verbose = cmd_given(j->a, "verbose");
	char at[300] = "-";

	if (b != NULL)
		snprintf(at, sizeof at, "%.*s:%d  (%d)", TEXT(b->host), b->port, b->id);
	int name = widest(15, g->group_id), where = widest(25, rk_str_of(at));
	printf("\n%-*s %-*s %-15s %s#MEMBERS\n", name, "GROUP", where, "COORDINATOR (ID)", "STATE",
	    verbose ? "GROUP-EPOCH  ASSIGNMENT-EPOCH  " : "");
	printf("%-*.*s %-*s %-15.*s ", name, TEXT(g->group_id), where, at, TEXT(g->group_state));
	if (verbose)
		printf("%-12d %-17d ", g->group_epoch, g->assignment_epoch);
	printf("%d\n", g->members.len);
}

static void
json_members(struct rk_arena *a, const group_t *g)
{
	cmd_out_array("members");
	for (int32_t i = 0; i < g->members.len; i++) {
		const member_t *m = &g->members.at[i];
		struct cmd_spots s = assignment_of(a, m);
		cmd_out_object(NULL);
		cmd_out_str("member_id", m->member_id);
		cmd_out_str("client_id", m->client_id);
		cmd_out_str("host", m->client_host);
		cmd_out_known("member_epoch", m->member_epoch);
		cmd_groups_json_partitions("assignment", &s);
		cmd_out_end();
	}
	cmd_out_end();
}

static int
json_groups(struct cmd_groups_job *j, const struct cmd_share_group *all)
{
	int rc = 0;

	cmd_out_array("groups");
	for (uint32_t i = 0; i < j->ids && rc == 0; i++) {
		const group_t *g = all[i].told;
		cmd_groups_json_open(&j->c, &(struct cmd_group){.id = g->group_id, .state = g->group_state,
		    .assignor = g->assignor_name, .coordinator = all[i].coordinator, .epoch = g->group_epoch,
		    .target_epoch = g->assignment_epoch, .members = (uint32_t)g->members.len});
		if (cmd_given(j->a, "members"))
			json_members(&j->c.arena, g);
		else if (cmd_given(j->a, "records"))
			rc = cmd_share_records(j, j->id[i]);
		else if (!cmd_given(j->a, "state"))
			rc = offsets(j, g);
		cmd_out_end();
	}
	cmd_out_end();
	return rc;
}

/* Nothing is shown unless all groups are there. */
int
cmd_share_describe(struct cmd_groups_job *j)
{
	struct cmd_share_group *g = rk_arena_get(&j->c.arena, (size_t)j->ids + 1, sizeof *g);
	bool of_members = cmd_given(j->a, "members"), of_state = cmd_given(j->a, "state");
	int rc = 0;

	for (uint32_t i = 0; i < j->ids; i++)
		if (!cmd_share_ask(&j->c, j->id[i], &g[i]))
			return cmd_groups_failed(j, 1) + cmd_given(j->a, "records");
	if (cmd_out_json())
		return json_groups(j, g);
	for (uint32_t i = 0; i < j->ids && rc == 0; i++) {
		if ((of_members || of_state) && g[i].told->members.len == 0)
			fprintf(stderr, "\nShare group '%.*s' has no active members.\n", TEXT(j->id[i]));
		if (of_state)
			state(j, &g[i]);
		else if (of_members && g[i].told->members.len > 0)
			members(j, g[i].told);
		else if (cmd_given(j->a, "records"))
			rc = cmd_share_records(j, j->id[i]);
		else if (!of_members && offsets(j, g[i].told) != 0)
			break;
	}
	return rc;
}
