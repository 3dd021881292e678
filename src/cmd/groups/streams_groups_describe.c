/* streams_groups_describe.c - rookery streams-groups --describe: lag, members and their tasks, state, topology. */
#include "src/cmd/groups/groups_json.h"
#include "src/cmd/groups/streams_groups.h"

typedef struct kp_streams_group_describe_res_groups group_t;
typedef struct kp_streams_group_describe_res_groups_members member_t;
typedef struct kp_streams_group_describe_res_groups_topology_subtopologies sub_t;
typedef struct kp_streams_group_describe_res_groups_topology_description_subtopologies_nodes node_t;

enum { SOURCE = 1, PROCESSOR };            /* nodes; the others are sinks */
enum { NOT_STORED = 1, FAILED, AVAILABLE }; /* descriptions */
#define TEXT(s) (s).len, (s).at

static bool
ask(struct cmd_client *c, struct rk_str id, bool drawing, struct cmd_streams_group *g)
{
	struct kp_streams_group_describe_req req = {.group_ids = {&id, 1}, .include_topology_description = drawing};
	struct kp_streams_group_describe_res res;

	do {
		if (!cmd_coordinator(c, 0, id, &g->coordinator)
		    || !cmd_client_call(c, g->coordinator, KP_STREAMS_GROUP_DESCRIBE, &req, &res))
			return false;
		if (res.groups.len != 1)
			return cmd_client_fail(c, RK_UNKNOWN_SERVER_ERROR,
			    "the response does not contain the requested group");
		g->told = &res.groups.at[0];
	} while (cmd_client_again(c, rk_err_of_wire(g->told->error_code)));
	return cmd_client_good(c, g->told->error_code, g->told->error_message)
	       && (g->told->topology != NULL || cmd_client_fail(c, RK_UNKNOWN_SERVER_ERROR, "the group has no topology"));
}

bool
cmd_streams_ask(struct cmd_client *c, struct rk_str id, struct cmd_streams_group *g)
{
	return ask(c, id, false, g);
}

bool
cmd_streams_reads(const struct cmd_streams_group *g, struct rk_str topic, bool repartition)
{
	bool reads = false;

	for (int32_t i = 0; i < g->told->topology->subtopologies.len && !reads; i++) {
		const sub_t *s = &g->told->topology->subtopologies.at[i];
		for (int32_t k = 0; k < s->source_topics.len; k++)
			reads |= rk_str_eq(s->source_topics.at[k], topic);
		for (int32_t k = 0; repartition && k < s->repartition_source_topics.len; k++)
			reads |= rk_str_eq(s->repartition_source_topics.at[k].name, topic);
	}
	return reads;
}

bool
cmd_streams_committed(struct cmd_client *c, struct rk_str id, bool repartition, struct cmd_spots *s)
{
	struct cmd_streams_group g;
	uint32_t kept = 0;

	if (!cmd_streams_ask(c, id, &g) || !cmd_group_committed(c, id, s))
		return false;
	for (uint32_t i = 0; i < s->count; i++)
		if (cmd_streams_reads(&g, s->at[i].topic, repartition))
			s->at[kept++] = s->at[i];
	s->count = kept;
	return true;
}

static int
widest(int least, struct rk_str s)
{
	return (int)rk_max(least, s.len);
}

/* --- offsets */
static void
add_read(struct cmd_client *c, const group_t *g, struct rk_str sub, int32_t index, struct cmd_spots *all)
{
	for (int32_t i = 0; i < g->topology->subtopologies.len; i++) {
		const sub_t *s = &g->topology->subtopologies.at[i];
		if (!rk_str_eq(s->subtopology_id, sub))
			continue;
		for (int32_t k = 0; k < s->source_topics.len; k++)
			cmd_spots_add(&c->arena, all, s->source_topics.at[k], index);
		for (int32_t k = 0; k < s->repartition_source_topics.len; k++)
			cmd_spots_add(&c->arena, all, s->repartition_source_topics.at[k].name, index);
	}
}

/* The partitions that active tasks read, each once; a smaller topic has none for the last tasks. */
static bool
read_now(struct cmd_client *c, const group_t *g, struct cmd_view *v, struct cmd_spots *all)
{
	uint32_t kept = 0;

	for (const member_t *m = g->members.at; m < g->members.at + g->members.len; m++)
		for (int32_t i = 0; i < m->assignment.active_tasks.len; i++)
			for (int32_t k = 0; k < m->assignment.active_tasks.at[i].partitions.len; k++)
				add_read(c, g, m->assignment.active_tasks.at[i].subtopology_id,
				    m->assignment.active_tasks.at[i].partitions.at[k], all);
	cmd_spots_sort(all);
	if (all->count > 0 && !cmd_spots_view(c, all, v))
		return false;
	for (uint32_t i = 0; i < all->count; i++)
		if (cmd_view_part(v, all->at[i].topic, all->at[i].partition) != NULL
		    && cmd_spots_find(&(struct cmd_spots){all->at, kept, kept}, all->at[i].topic, all->at[i].partition) == NULL)
			all->at[kept++] = all->at[i];
	all->count = kept;
	return true;
}

static const char *
number(char to[24], int64_t n, bool known)
{
	snprintf(to, 24, "%" PRId64, n);
	return known ? to : "-";
}

static void
print_offsets(const group_t *g, const struct cmd_spots *first, const struct cmd_spots *end,
    const struct cmd_spots *done, bool verbose)
{
	int group = widest(15, g->group_id), topic = 15;
	char at[24], epoch[24], last[24], lag[24];

	for (uint32_t i = 0; i < end->count; i++)
		topic = widest(topic, end->at[i].topic);
	printf("%-*s %-*s %-10s ", group, "GROUP", topic, "TOPIC", "PARTITION");
	if (verbose)
		printf("%-15s %-15s %-15s ", "CURRENT-OFFSET", "LEADER-EPOCH", "LOG-END-OFFSET");
	printf("%-*s\n", verbose ? 15 : 0, "OFFSET-LAG");
	for (uint32_t i = 0; i < end->count; i++) {
		const struct cmd_spot *e = &end->at[i], *was = cmd_spots_find(done, e->topic, e->partition);
		const struct cmd_spot *from = was != NULL ? was : &first->at[i];
		printf("%-*.*s %-*.*s %-10d ", group, TEXT(g->group_id), topic, TEXT(e->topic), e->partition);
		if (verbose)
			printf("%-15s %-15s %-15s ", number(at, from->offset, was != NULL),
			    number(epoch, from->epoch, from->epoch >= 0), number(last, e->offset, e->offset >= 0));
		printf("%-*s\n", verbose ? 15 : 0, number(lag, e->offset - from->offset, e->offset >= 0 && from->offset >= 0));
	}
}

static void
json_offsets(const struct cmd_spots *first, const struct cmd_spots *end, const struct cmd_spots *done)
{
	cmd_out_array("offsets");
	for (uint32_t i = 0; i < end->count; i++) {
		const struct cmd_spot *e = &end->at[i], *committed = cmd_spots_find(done, e->topic, e->partition);
		cmd_groups_json_partition(e);
		cmd_out_known("current_offset", committed == NULL ? -1 : committed->offset);
		cmd_out_known("leader_epoch", committed == NULL ? -1 : committed->epoch);
		cmd_out_known("log_end_offset", e->offset);
		cmd_groups_json_lag(committed == NULL ? first->at[i].offset : committed->offset, e->offset);
		cmd_out_end();
	}
	cmd_out_end();
}

static int
offsets(struct cmd_groups_job *j, const struct cmd_streams_group *g)
{
	struct cmd_spots first = {0}, end = {0}, done = {0};
	struct cmd_view v = {0};
	bool ok = read_now(&j->c, g->told, &v, &end);

	for (uint32_t i = 0; i < end.count; i++)
		cmd_spots_add(&j->c.arena, &first, end.at[i].topic, end.at[i].partition);
	ok = ok && cmd_spots_ask(&j->c, &v, &first, CMD_AT_EARLIEST) && cmd_spots_ask(&j->c, &v, &end, CMD_AT_LATEST)
	     && cmd_group_committed(&j->c, g->told->group_id, &done);
	cmd_view_free(&v);
	if (!ok)
		return cmd_groups_failed(j, 1);
	if (cmd_out_json())
		json_offsets(&first, &end, &done);
	else if (g->told->members.len > 0)
		print_offsets(g->told, &first, &end, &done, cmd_given(j->a, "verbose"));
	return 0;
}

/* --- members */
#define PRINT_RUNS(list, prefix, role)                                                                               \
	do {                                                                                                             \
		if ((list).len > 0)                                                                                          \
			printf("%s%s: ", prefix, role);                                                                          \
		for (int32_t i = 0; i < (list).len; i++) {                                                                   \
			printf("%.*s:[", TEXT((list).at[i].subtopology_id));                                                     \
			for (int32_t k = 0; k < (list).at[i].partitions.len; k++)                                                \
				printf("%s%d", k == 0 ? "" : ",", (list).at[i].partitions.at[k]);                                    \
			fputs("]; ", stdout);                                                                                    \
		}                                                                                                            \
	} while (0)
#define PRINT_TASKS(tasks, prefix)                                                                                   \
	do {                                                                                                             \
		PRINT_RUNS((tasks).active_tasks, prefix, "ACTIVE");                                                          \
		PRINT_RUNS((tasks).standby_tasks, prefix, "STANDBY");                                                        \
		PRINT_RUNS((tasks).warmup_tasks, prefix, "WARMUP");                                                          \
	} while (0)

#define JSON_RUNS(name, list)                                                                                        \
	do {                                                                                                             \
		cmd_out_array(name);                                                                                         \
		for (int32_t i = 0; i < (list).len; i++) {                                                                   \
			cmd_out_object(NULL);                                                                                    \
			cmd_out_str("subtopology", (list).at[i].subtopology_id);                                                 \
			cmd_out_ints("partitions", (list).at[i].partitions.at, (list).at[i].partitions.len);                     \
			cmd_out_end();                                                                                           \
		}                                                                                                            \
		cmd_out_end();                                                                                               \
	} while (0)
#define JSON_TASKS(name, tasks)                                                                                      \
	do {                                                                                                             \
		cmd_out_object(name);                                                                                        \
		JSON_RUNS("active", (tasks).active_tasks);                                                                   \
		JSON_RUNS("standby", (tasks).standby_tasks);                                                                 \
		JSON_RUNS("warmup", (tasks).warmup_tasks);                                                                   \
		cmd_out_end();                                                                                               \
	} while (0)

static void
json_members(const group_t *g)
{
	cmd_out_array("members");
	for (int32_t n = 0; n < g->members.len; n++) {
		const member_t *m = &g->members.at[n];
		cmd_out_object(NULL);
		cmd_out_str("member_id", m->member_id);
		cmd_out_str("process_id", m->process_id);
		cmd_out_str("client_id", m->client_id);
		cmd_out_str("host", m->client_host);
		cmd_out_text("protocol", m->is_classic ? "classic" : "streams");
		cmd_out_known("member_epoch", m->member_epoch);
		JSON_TASKS("assignment", m->assignment);
		JSON_TASKS("target_assignment", m->target_assignment);
		cmd_out_end();
	}
	cmd_out_end();
}

static int
members(struct cmd_groups_job *j, const struct cmd_streams_group *group)
{
	const group_t *g = group->told;
	int name = widest(15, g->group_id), id = 15, process = 15, client = 15;
	bool verbose = cmd_given(j->a, "verbose");

	if (g->members.len == 0)
		return 0;
	for (const member_t *m = g->members.at; m < g->members.at + g->members.len; m++) {
		id = widest(id, m->member_id);
		process = widest(process, m->process_id);
		client = widest(client, m->client_id);
	}
	printf("%-*s %s%-*s ", name, "GROUP", verbose ? "TARGET-ASSIGNMENT-EPOCH   TOPOLOGY-EPOCH " : "", id, "MEMBER");
	printf("%s%-*s %-*s ASSIGNMENTS\n", verbose ? "MEMBER-PROTOCOL MEMBER-EPOCH    " : "", process, "PROCESS", client,
	    "CLIENT-ID");
	for (const member_t *m = g->members.at; m < g->members.at + g->members.len; m++) {
		printf("%-*.*s ", name, TEXT(g->group_id));
		if (verbose)
			printf("%-25d %-15d", g->assignment_epoch, g->topology->epoch);
		printf("%-*.*s ", id, TEXT(m->member_id));
		if (verbose)
			printf("%-15s %-15d ", m->is_classic ? "classic" : "streams", m->member_epoch);
		printf("%-*.*s %-*.*s ", process, TEXT(m->process_id), client, TEXT(m->client_id));
		PRINT_TASKS(m->assignment, "");
		if (verbose)
			PRINT_TASKS(m->target_assignment, "TARGET-");
		putchar('\n');
	}
	return 0;
}

static int
state(struct cmd_groups_job *j, const struct cmd_streams_group *group)
{
	const group_t *g = group->told;
	const struct cmd_broker *b = cmd_client_broker(&j->c, group->coordinator);
	struct rk_str assignor = g->assignor_name.len < 0 ? rk_lit("") : g->assignor_name;
	bool verbose = cmd_given(j->a, "verbose");
	char at[300] = "-";

	if (b != NULL)
		snprintf(at, sizeof at, "%.*s:%d (%d)", TEXT(b->host), b->port, b->id);
	int name = widest(15, g->group_id), where = widest(25, rk_str_of(at)), by = widest(15, assignor);
	if (rk_str_is(g->group_state, "Empty"))
		cmd_groups_wrong("Streams group '%.*s' has no active members.", TEXT(g->group_id));
	printf("%-*s %-*s %-*s %-25s %s#MEMBERS\n", name, "GROUP", where, "COORDINATOR (ID)", by, "ASSIGNOR", "STATE",
	    verbose ? "GROUP-EPOCH     TARGET-ASSIGNMENT-EPOCH   " : "");
	printf("%-*.*s %-*s %-*.*s %-25.*s ", name, TEXT(g->group_id), where, at, by, TEXT(assignor), TEXT(g->group_state));
	if (verbose)
		printf("%-15d %-25d ", g->group_epoch, g->assignment_epoch);
	printf("%d\n", g->members.len);
	return 0;
}

/* --- the topology, as Kafka Streams prints one */
static int
by_text(const void *a, const void *b)
{
	return rk_utf16_cmp(*(const struct rk_str *)a, *(const struct rk_str *)b);
}

/* Sorts them in place, and prints each once. */
static void
print_names(const char *before, struct rk_str *name, int32_t count, const char *none, const char *behind)
{
	if (count > 0)
		qsort(name, (size_t)count, sizeof *name, by_text);
	printf("%s%s", before, count > 0 ? "" : none);
	for (int32_t i = 0; i < count; i++)
		if (i == 0 || !rk_str_eq(name[i - 1], name[i]))
			printf("%s%.*s", i == 0 ? "" : ", ", TEXT(name[i]));
	fputs(behind, stdout);
}

static void
print_before(struct cmd_client *c, const node_t *all, int32_t count, const node_t *n)
{
	struct rk_str *name = rk_arena_get(&c->arena, (size_t)count + 1, sizeof *name);
	int32_t names = 0;

	for (int32_t i = 0; name != NULL && i < count; i++)
		for (int32_t k = 0; k < all[i].successors.len; k++)
			if (rk_str_eq(all[i].successors.at[k], n->name)) {
				name[names++] = all[i].name;
				break;
			}
	print_names("      <-- ", name, names, "none", "\n");
}

static void
print_nodes(struct cmd_client *c, const node_t *all, int32_t count)
{
	for (const node_t *n = all; n < all + count; n++) {
		struct rk_str sink = n->sink_topic.len < 0 ? rk_lit("null") : n->sink_topic;
		printf("    %s: %.*s", n->node_type == SOURCE ? "Source" : n->node_type == PROCESSOR ? "Processor" : "Sink",
		    TEXT(n->name));
		if (n->node_type == SOURCE)
			print_names(" (topics: [", n->source_topics.at, n->source_topics.len, "", "])\n");
		else if (n->node_type == PROCESSOR)
			print_names(" (stores: [", n->stores.at, n->stores.len, "", "])\n");
		else
			printf(" (topic: %.*s)\n", TEXT(sink));
		if (n->node_type == SOURCE || n->node_type == PROCESSOR)
			print_names("      --> ", n->successors.at, n->successors.len, "none", "\n");
		if (n->node_type != SOURCE)
			print_before(c, all, count, n);
	}
	putchar('\n');
}

#define NODE(n)                                                                                                      \
	{(n).name, (n).node_type, {(n).source_topics.at, (n).source_topics.len}, (n).sink_topic,                         \
	    {(n).stores.at, (n).stores.len}, {(n).successors.at, (n).successors.len}}

static void
json_nodes(const node_t *all, int32_t count)
{
	cmd_out_array("nodes");
	for (int32_t i = 0; i < count; i++) {
		const node_t *n = &all[i];
		cmd_out_object(NULL);
		cmd_out_str("name", n->name);
		cmd_out_text("type", n->node_type == SOURCE ? "source" : n->node_type == PROCESSOR ? "processor" : "sink");
		cmd_out_strs("source_topics", n->source_topics.at, n->source_topics.len);
		cmd_out_str("sink_topic", n->sink_topic);
		cmd_out_strs("stores", n->stores.at, n->stores.len);
		cmd_out_strs("successors", n->successors.at, n->successors.len);
		cmd_out_end();
	}
	cmd_out_end();
}

static void
json_topology(const struct kp_streams_group_describe_res_groups_topology_description *d)
{
	cmd_out_array("subtopologies");
	for (int32_t i = 0; i < d->subtopologies.len; i++) {
		cmd_out_object(NULL);
		cmd_out_str("subtopology", d->subtopologies.at[i].subtopology_id);
		json_nodes(d->subtopologies.at[i].nodes.at, d->subtopologies.at[i].nodes.len);
		cmd_out_end();
	}
	cmd_out_end();
	cmd_out_array("global_stores");
	for (int32_t i = 0; i < d->global_stores.len; i++) {
		node_t two[] = {NODE(d->global_stores.at[i].source), NODE(d->global_stores.at[i].processor)};
		cmd_out_object(NULL);
		json_nodes(two, 2);
		cmd_out_end();
	}
	cmd_out_end();
}

static int
topology(struct cmd_groups_job *j, const struct cmd_streams_group *group)
{
	const group_t *g = group->told;
	const struct kp_streams_group_describe_res_groups_topology_description *d = g->topology_description;

	if (g->topology_description_status == FAILED)
		return 1 + cmd_groups_wrong("The broker failed to fetch the topology description for streams group '%.*s'. See "
					    "the broker logs for details.", TEXT(g->group_id));
	if (g->topology_description_status != AVAILABLE || d == NULL)
		return 1 + cmd_groups_wrong("No topology description is stored for streams group '%.*s'.", TEXT(g->group_id));
	if (cmd_out_json()) {
		json_topology(d);
		return 0;
	}
	puts("Topologies:");
	for (int32_t i = 0; i < d->subtopologies.len; i++) {
		printf("   Sub-topology: %.*s\n", TEXT(d->subtopologies.at[i].subtopology_id));
		print_nodes(&j->c, d->subtopologies.at[i].nodes.at, d->subtopologies.at[i].nodes.len);
	}
	for (int32_t i = 0; i < d->global_stores.len; i++) {
		node_t two[] = {NODE(d->global_stores.at[i].source), NODE(d->global_stores.at[i].processor)};
		printf("   Sub-topology: %d for global store (will not generate tasks)\n", d->subtopologies.len + i);
		print_nodes(&j->c, two, 2);
	}
	putchar('\n');
	return 0;
}

static int
json_group(struct cmd_groups_job *j, const struct cmd_streams_group *group)
{
	const group_t *g = group->told;
	int rc = 0;

	cmd_groups_json_open(&j->c, &(struct cmd_group){.id = g->group_id, .state = g->group_state,
	    .assignor = g->assignor_name, .coordinator = group->coordinator, .epoch = g->group_epoch,
	    .target_epoch = g->assignment_epoch, .members = (uint32_t)g->members.len});
	cmd_out_known("topology_epoch", g->topology->epoch);
	if (cmd_given(j->a, "topology"))
		rc = topology(j, group);
	else if (cmd_given(j->a, "members"))
		json_members(g);
	else if (!cmd_given(j->a, "state"))
		rc = offsets(j, group);
	cmd_out_end();
	return rc;
}

int
cmd_streams_describe(struct cmd_groups_job *j)
{
	bool drawing = cmd_given(j->a, "topology");
	int (*one)(struct cmd_groups_job *, const struct cmd_streams_group *) =
	    drawing ? topology : cmd_given(j->a, "members") ? members : cmd_given(j->a, "state") ? state : offsets;
	struct cmd_streams_group g;
	int rc = 0;

	cmd_out_array("groups");
	for (uint32_t i = 0; i < j->ids && (rc == 0 || drawing); i++) {
		if (!ask(&j->c, j->id[i], drawing, &g))
			return cmd_groups_failed(j, 1);
		rc |= cmd_out_json() ? json_group(j, &g) : one(j, &g);
	}
	cmd_out_end();
	return rc;
}
