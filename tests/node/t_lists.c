/* t_lists.c - the work for a request grows about linearly with each of its lists.
 *
 * The cases come from the schemas: every list of every API, in the first and the last version that has it, with each
 * kind of entries (enum lists_mode). They run on a node with n topics, groups and so on and lists of n entries, and on
 * one with 10n of both. Linear work then grows 10 times, and pairwise comparisons 100 times.
 *
 * Comparisons of strings and IDs are counted exactly. Other work shows in the thread's CPU time, which does not include
 * waiting for a processor. Both include the node's background work. So an API whose work seems to grow too fast is
 * measured again, without the other APIs, and the least figures count.
 *
 * ROOKERY_LISTS=SIZE prints the cost of every case at that size. ROOKERY_LISTS_API=PATTERN selects APIs. */
#include "base/mem.h"
#include "protocol/mirror.h"
#include "tests/node/lists.h"
#include "tests/claim.h"
#include <fnmatch.h>
#include <malloc.h>

enum {
	SMALL = 300, LARGE = 10 * SMALL, CASES_MAX = 4000, ROUNDS = 8,
	COMPARES_GROWTH = 20, COMPARES_SLACK = 10 * LARGE, /* a sort grows 14 times */
	TIME_GROWTH = 40, TIME_SLACK_NS = 4000000, /* linear work grows up to 25 times when it outgrows the caches */
};

/* Lists that never get a response without an error here. They are still sent and measured up to that error. */
static const struct {
	const char *lists, *reason;
} refused[] = {
	{ "create_*.broker_ids", "the node is the only broker" },
	{ "alter_partition_reassignments.*.replicas", "the node is the only broker" },
	{ "alter_partition.*.new_isr*", "the node is the only broker" },
	{ "elect_leaders.*", "the node is the only broker, so no election is needed" },
	{ "create_partitions.topics", "t0 has more partitions already; the other topics are accepted" },
	{ "offset_delete.*", "the group is subscribed to half of the topics, on purpose" },
	{ "leave_group.members", "most entries name members that have left or never joined" },
	{ "describe_client_quotas.components", "there are four entity types, and each may appear once" },
	{ "alter_client_quotas.entries.entity", "there are four entity types" },
	{ "alter_client_quotas.entries.ops", "there are five quotas, and each may appear once" },
	{ "describe_user_scram_credentials.users", "the users do not exist: each is looked up" },
	{ "alter_user_scram_credentials.deletions", "the users do not exist: each is looked up" },
	{ "*alter_configs.resources.configs", "a topic has few configs, and a broker's are limited to 1,000 entries" },
	{ "restore_topic.configs", "the node has no remote storage; the configs are checked as for CreateTopics" },
	{ "update_features.*", "limited to 1,000 entries" },
	{ "broker_registration.*", "limited to 1,000 entries" },
	{ "create_delegation_token.renewers", "limited to 1,000 entries" },
	{ "streams_group_heartbeat.client_tags", "limited to 1,000 entries" },
	{ "streams_group_heartbeat.topology.subtopologies.source_topic_regex", "patterns are not supported" },
	{ "*.subtopologies.repartition_source_topics", "nothing writes them: the whole topology is checked" },
	{ "sync_mirror.*", "limited to 256 configs and 1,000 patterns; test_mirror_switch.py has the lists of topics" },
	{ "update_mirror_topics.topics.configs", "limited to 1,000 entries" },
	{ "update_mirror_topics.acls", "limited to 1,000 entries" },
	{ "update_mirror_topics.groups*", "limited to META_MIRROR_GROUPS_MAX entries, each with few configs" },
	{ "report_log_ends.partitions.epochs", "limited to 4 entries" },
	{ "offset_commit.mirror_replaces", "the topic is not a mirror topic" },
	{ "list_groups.required", "the node has fewer partitions of __consumer_offsets; the list is searched for each" },
	{ "ping.*", "the node is no other node's voter: each entry is looked up" },
	{ "vote.*", "the metadata log is one partition" },
	{ "*_quorum*.*", "the metadata log is one partition" },
	{ "fetch_snapshot.*", "the metadata log is one partition" },
	{ "*_raft_voter.listeners", "the quorum is static" },
	{ "share_acknowledge.*", "no records are acquired: each entry is checked and looked up" },
	{ "share_fetch.*.acknowledgement_batches*", "no records are acquired: each entry is checked and looked up" },
};

static struct measured {
	struct lists_case of;
	const char *variant;
	struct lists_cost cost[2]; /* small, large */
} *cases;
static int32_t count;

static void
add_case(const struct lists_case *c, const char *variant)
{
	rk_assert(count < CASES_MAX);
	cases[count] = (struct measured){ .of = *c, .variant = variant };
	cases[count].of.number = count;
	count++;
}

static void
before(void)
{
	cases = rk_mem_get(CASES_MAX * sizeof *cases);
	lists_each_case(getenv("ROOKERY_LISTS_API"), add_case);
}

static void
after(void)
{
	rk_mem_put(cases);
}

static void
print_case(const struct measured *m)
{
	printf("%s v%d %s%s%s:", m->of.path, m->of.version, lists_mode_name[m->of.mode], m->variant[0] == '\0' ? "" : ",",
	    m->variant);
	for (const struct lists_cost *c = m->cost; c < m->cost + 2; c++)
		if (c->cpu_ns > 0)
			printf(" [ error %d, %" PRId64 " compares, %" PRId64 " us, longest %" PRId64 " us, response %016" PRIx64 " ]",
			    c->error, c->compares, c->cpu_ns / 1000, c->longest_ns / 1000, c->digest);
	printf("\n");
	fflush(stdout);
}

static bool
compares_too_much(const struct measured *m)
{
	return m->cost[1].compares > COMPARES_GROWTH * m->cost[0].compares + COMPARES_SLACK;
}

static bool
takes_too_long(const struct measured *m)
{
	return m->cost[1].cpu_ns > TIME_GROWTH * m->cost[0].cpu_ns + TIME_SLACK_NS;
}

/* Runs the cases of the chosen APIs on a fresh node, and keeps the least time of each. */
static void
measure(const bool *chosen, int which, int32_t size)
{
	lists_start(size);
	for (struct measured *m = cases; m < cases + count; m++) {
		if (chosen != NULL && !chosen[m->of.api->key])
			continue;
		m->of.size = size;
		struct lists_cost c = lists_run(&m->of);
		if (m->cost[which].cpu_ns == 0)
			m->cost[which] = c;
		m->cost[which].cpu_ns = rk_min(m->cost[which].cpu_ns, c.cpu_ns);
		/* The node's own work can add to a count, but not nearly as much as comparing pairs of entries does. */
		if (c.error == m->cost[which].error && m->cost[which].compares < size * size / 20)
			m->cost[which].compares = rk_min(m->cost[which].compares, c.compares);
	}
	lists_stop();
}

/* Prints each list that was never accepted and has no reason for that, or has a reason although it was accepted. */
static int
uncovered(void)
{
	int faults = 0;

	for (int32_t i = 0, end; i < count; i = end) {
		bool accepted = false, excused = false;
		for (end = i; end < count && strcmp(cases[end].of.path, cases[i].of.path) == 0; end++)
			accepted |= cases[end].of.mode != LISTS_DENIED && cases[end].cost[1].error == 0;
		for (size_t k = 0; k < rk_countof(refused); k++)
			excused |= fnmatch(refused[k].lists, cases[i].of.path, 0) == 0;
		if (accepted == excused)
			printf("%s: %s\n", cases[i].of.path, accepted ? "accepted: take it out of the table of refused lists"
			    : "always refused: give it valid values in lists_fill.c, or a reason in the table of refused lists");
		faults += accepted == excused;
	}
	return faults;
}

START_TEST(the_work_grows_linearly_with_every_list_of_every_request)
{
	int faults = 0;
	int64_t compares = 0;

	measure(NULL, 0, SMALL);
	measure(NULL, 1, LARGE);
	for (int round = 1; round < ROUNDS; round++) {
		bool again[KP_PRIVATE_KEY_MIN + KP_PRIVATE_KEYS] = { false }, any = false;
		for (const struct measured *m = cases; m < cases + count; m++)
			if (takes_too_long(m) || compares_too_much(m))
				any = again[m->of.api->key] = true;
		if (any)
			measure(again, 1, LARGE);
	}
	for (const struct measured *m = cases; m < cases + count; m++) {
		bool bad = compares_too_much(m) || takes_too_long(m) || m->cost[1].error == LISTS_CLOSED;
		if (bad)
			print_case(m);
		faults += bad;
		compares += m->cost[1].compares;
	}
	faults += uncovered();
	fflush(stdout);
	ck_assert_msg(compares > 0, "comparisons are not counted: the linker's --wrap has no effect");
	ck_assert_msg(faults == 0, "%d faults in %d cases", faults, count);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { the_work_grows_linearly_with_every_list_of_every_request };
	const char *size = getenv("ROOKERY_LISTS");

	/* Otherwise only long lists pay for fresh pages from the kernel. */
	mallopt(M_TRIM_THRESHOLD, INT32_MAX);
	mallopt(M_MMAP_THRESHOLD, 32 << 20);
	setenv("CK_TIMEOUT_MULTIPLIER", "10", 0); /* it needs some seconds of CPU, which take long on a busy machine */
	if (size == NULL)
		return claims("lists", all, rk_countof(all), before, after);
	before();
	measure(NULL, 0, (int32_t)strtol(size, NULL, 10));
	for (int32_t i = 0; i < count; i++)
		print_case(&cases[i]);
	after();
	return 0;
}
