/* t_triage.c - what the triage concludes from the results of its probes, and when. Node N is at host hN. */
#include "src/cmd/ops/triage.h"
#include "tests/claim.h"

enum { NODES = 3, LEADER_CLOCK_MS = 1000000 };
#define NO_LEADER "The metadata quorum has no leader: "

static const char *const hosts[] = {"h0", "h1", "h2", "h3"};
static struct cmd_triage t;
static struct kp_describe_cluster_res_brokers brokers[NODES];
static struct kp_describe_cluster_res cluster;
static struct kp_describe_configs_res_results_configs voters_config;
static struct kp_describe_configs_res_results configs;

/* The program defines these two, and prints to standard error. */
int
cmd_fail(const struct cmd_args *args, const char *fmt, ...)
{
	(void)args;
	ck_abort_msg("unexpected message: %s", fmt);
	return 1;
}

int
cmd_say(const char *fmt, ...)
{
	ck_abort_msg("unexpected message: %s", fmt);
	return 1;
}

static void
has(const char *text, const char *part)
{
	ck_assert_msg(strstr(text, part) != NULL, "\"%s\" lacks \"%s\"", text, part);
}

static struct cmd_probe *
add_probe(enum cmd_probe_kind kind, int32_t node)
{
	int32_t port = 9092 + (int32_t)kind;
	struct cmd_probe *p = &t.probe[t.probes++];

	*p = (struct cmd_probe){.kind = kind, .host = hosts[node], .port = port, .id = kind == CMD_PROBE_HTTP ? node : -1,
	    .address = cmd_triage_address(&t.arena, rk_str_of(hosts[node]), port), .bootstrap = kind == CMD_PROBE_BROKER};
	return p;
}

static struct cmd_probe *
broker(int32_t node)
{
	return &t.probe[node - 1];
}

/* Three combined nodes, all given as bootstrap servers. No probe has a result yet. */
static void
before(void)
{
	t = (struct cmd_triage){.probe = rk_mem_get(3 * NODES * sizeof *t.probe)};
	rk_arena_init(&t.arena, 16 << 20);
	cluster = (struct kp_describe_cluster_res){.cluster_id = rk_lit("C"), .brokers = {brokers, NODES}};
	voters_config.name = rk_lit("controller.quorum.voters");
	voters_config.value = rk_lit("1@h1:9093,2@h2:9093,3@h3:9093");
	configs.configs.at = &voters_config;
	configs.configs.len = 1;
	for (int32_t node = 1; node <= NODES; node++) {
		brokers[node - 1] = (struct kp_describe_cluster_res_brokers){.broker_id = node, .port = 9092,
		    .host = rk_str_of(hosts[node])};
		add_probe(CMD_PROBE_BROKER, node);
	}
}

static void
after(void)
{
	cmd_triage_free(&t);
}

static void
responds(int32_t node)
{
	struct cmd_probe *p = broker(node);

	p->connected = p->responded = p->described = true;
	p->id = node;
	p->cluster = &cluster;
	p->configs = &configs;
}

static void
refuses(struct cmd_probe *p)
{
	p->why = p->cause = "connection refused";
	p->unreachable = p->ended = true;
}

/* The node relays a response of leader 1, to a request sent at at_ms. idle_ms is of voters 2 and 3. */
static struct kp_describe_quorum_res_topics_partitions *
reports(int32_t node, int64_t at_ms, int64_t idle2_ms, int64_t idle3_ms)
{
	struct kp_describe_quorum_res *res = rk_arena_get(&t.arena, 1, sizeof *res);
	int64_t idle_ms[NODES] = {0, idle2_ms, idle3_ms};

	res->topics.at = rk_arena_get(&t.arena, 1, sizeof *res->topics.at);
	struct kp_describe_quorum_res_topics_partitions *q = rk_arena_get(&t.arena, 1, sizeof *q);
	res->topics.at[0].partitions.at = q;
	q->leader_id = q->leader_epoch = 1;
	q->current_voters.at = rk_arena_get(&t.arena, NODES, sizeof *q->current_voters.at);
	q->current_voters.len = NODES;
	for (int32_t i = 0; i < NODES; i++)
		q->current_voters.at[i] = (struct kp_describe_quorum_res_topics_partitions_current_voters){.replica_id = i + 1,
		    .last_fetch_timestamp = LEADER_CLOCK_MS - idle_ms[i],
		    .last_caught_up_timestamp = LEADER_CLOCK_MS - idle_ms[i]};
	responds(node);
	broker(node)->quorum = res;
	broker(node)->quorum_ms = at_ms;
	broker(node)->quorum_asked = true;
	return q;
}

/* Returns the root cause as of that time; "": none. */
static const char *
at(int64_t now_ms)
{
	t.now_ms = now_ms;
	cmd_triage_judge(&t);
	return t.causes > 0 ? t.cause[0].text : "";
}

static void
stays_open_at(int64_t now_ms)
{
	const char *cause = at(now_ms);

	ck_assert_str_eq(cause, "");
	ck_assert(!t.settled);
}

static void
all_report(int64_t at_ms)
{
	for (int32_t node = 1; node <= NODES; node++)
		reports(node, at_ms, 100, 100);
}

START_TEST(a_healthy_cluster_is_settled_without_waiting)
{
	all_report(5);
	ck_assert_str_eq(at(10), "");
	ck_assert(t.settled && t.quorum == CMD_QUORUM_LED);
}
END_TEST

START_TEST(two_dead_voters_come_before_their_brokers)
{
	refuses(broker(1));
	responds(2);
	refuses(broker(3));
	broker(3)->connected = true; /* a proxy accepted the connection, and closed it */
	stays_open_at(2400);
	ck_assert_str_eq(at(2500), NO_LEADER "1 of 3 voters is reachable.");
	ck_assert(t.settled && t.causes == 3 && t.cause[1].broker == 1 && t.cause[2].broker == 3);
}
END_TEST

START_TEST(a_leader_that_has_lost_its_followers_does_not_count)
{
	refuses(broker(2));
	refuses(broker(3));
	reports(1, 5, 50, 50);
	stays_open_at(10);
	reports(1, 2400, 2450, 2450);
	ck_assert_str_eq(at(2500), NO_LEADER "1 of 3 voters is reachable.");
}
END_TEST

START_TEST(a_stopped_leader_is_named_and_its_election_gets_time)
{
	broker(1)->connected = true;
	responds(2);
	responds(3);
	has(at(2500), "broker 1 is not fenced, but does not respond");
	at(9000);
	ck_assert(!t.settled && t.causes == 1);
	at(10000);
	ck_assert_str_eq(t.cause[1].text, NO_LEADER "2 of 3 voters are reachable.");
}
END_TEST

START_TEST(voters_that_respond_but_elect_nobody_are_reported)
{
	for (int32_t node = 1; node <= NODES; node++)
		responds(node);
	stays_open_at(3900);
	ck_assert_str_eq(at(4000), NO_LEADER "3 of 3 voters are reachable.");
}
END_TEST

START_TEST(a_silent_broker_is_reported_early_only_if_the_leader_misses_it)
{
	broker(3)->connected = true;
	responds(2);
	reports(1, 8000, 100, 400);
	stays_open_at(8010);
	reports(1, 9000, 100, 1400);
	stays_open_at(9010);
	reports(1, 9700, 100, 2100);
	has(at(9710), "broker 3 is not fenced, but does not respond");
}
END_TEST

START_TEST(without_the_right_to_describe_the_quorum_silence_gets_the_full_timeout)
{
	responds(1);
	responds(2);
	broker(1)->quorum_denied = true;
	broker(3)->connected = true;
	stays_open_at(9000);
	broker(3)->why = "timeout";
	has(at(10000), "broker 3 is not fenced, but does not respond: timeout");
}
END_TEST

START_TEST(the_deadline_follows_the_latency_and_the_configured_timeout)
{
	responds(1);
	broker(1)->latency_ms = 2000;
	stays_open_at(7900);
	t.timeout_ms = 60000;
	stays_open_at(59000);
	has(at(60000), NO_LEADER);
}
END_TEST

START_TEST(the_leader_tells_a_wrong_address_from_a_dead_host)
{
	reports(1, 2400, 100, 2500);
	has(at(2500), "broker 2 is not fenced, but its advertised address h2:9092 is unreachable (no connection within "
	    "2.5 s): the broker is running");
	has(t.cause[1].text, "its host is down, or the network is partitioned");
}
END_TEST

START_TEST(an_address_that_leads_to_another_broker_is_wrong)
{
	all_report(2400);
	broker(3)->id = 1;
	has(at(2500), "h3:9092 is unreachable (it leads to broker 1): the broker is running");
}
END_TEST

START_TEST(a_broker_that_only_clients_reach_is_not_believed)
{
	responds(3);
	broker(1)->bootstrap = broker(2)->bootstrap = false;
	reports(1, 2400, 100, 2500);
	reports(2, 2400, 100, 2500);
	has(at(2500), "broker 3 responds to clients, but cannot reach the active controller (node 1)");
	ck_assert_ptr_eq(cmd_triage_primary(&t), broker(1));
}
END_TEST

START_TEST(disks_and_certificates_are_reported_at_once)
{
	struct kp_describe_log_dirs_res_results dir = {.log_dir = rk_lit("/d"), .total_bytes = 1 << 30, .usable_bytes = 4096};
	struct kp_describe_log_dirs_res dirs = {.results = {&dir, 1}};

	reports(1, 5, 100, 100);
	reports(2, 5, 100, 100);
	broker(2)->log_dirs = &dirs;
	broker(3)->why = "TLS handshake with h3:9092 failed: the certificate of CN=h3 expired on 2020-01-01";
	add_probe(CMD_PROBE_HTTP, 2)->not_ready = "the disk of /d is full and rejects writes";
	add_probe(CMD_PROBE_HTTP, 1)->not_ready = "the disk does not respond: an fsync of /d/t-0 has not completed";
	ck_assert_str_eq(at(10), "log directory /d of broker 2 is full, and rejects writes");
	ck_assert_uint_eq(t.causes, 3);
	has(t.cause[1].text, "broker 3: the certificate of CN=h3 expired on 2020-01-01");
	has(t.cause[2].text, "node 1 is not ready: the disk does not respond");
}
END_TEST

/* Each address leads to a node 1 that is the only voter of its quorum. */
static void
all_standalone(bool same_directory)
{
	cluster.brokers.len = 1;
	for (int32_t node = 1; node <= NODES; node++) {
		struct kp_describe_quorum_res_topics_partitions *q = reports(node, 5, 0, 0);
		q->current_voters.len = 1;
		q->current_voters.at[0].replica_directory_id.id[0] = (uint8_t)(same_directory ? 1 : node);
		broker(node)->id = 1;
	}
}

START_TEST(standalone_nodes_with_one_node_id_differ_by_their_directory_ids)
{
	all_standalone(false);
	has(at(10), "3 separate clusters share the cluster ID C: h1:9092, h2:9092, h3:9092.");
}
END_TEST

START_TEST(three_addresses_of_one_node_are_one_cluster)
{
	all_standalone(true);
	ck_assert_str_eq(at(10), "");
	ck_assert(t.settled);
}
END_TEST

START_TEST(addresses_are_split_or_marked_as_malformed)
{
	static const char *const bad[] = {"", ":", "h", ":1", "h:", "h:65536", "h:-1", "1@", "x://", "h:1x", "@:1"};
	struct cmd_voter v = cmd_triage_parse(&t.arena, "7@[::1]:9093");

	ck_assert(v.id == 7 && v.port == 9093 && strcmp(v.host, "::1") == 0);
	v = cmd_triage_parse(&t.arena, "SSL://h:1");
	ck_assert(v.id == -1 && v.port == 1 && strcmp(v.host, "h") == 0);
	for (uint32_t i = 0; i < rk_countof(bad); i++)
		ck_assert_msg(cmd_triage_parse(&t.arena, bad[i]).port == -1, "%s", bad[i]);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {a_healthy_cluster_is_settled_without_waiting, two_dead_voters_come_before_their_brokers,
	    a_leader_that_has_lost_its_followers_does_not_count, a_stopped_leader_is_named_and_its_election_gets_time,
	    voters_that_respond_but_elect_nobody_are_reported, a_silent_broker_is_reported_early_only_if_the_leader_misses_it,
	    without_the_right_to_describe_the_quorum_silence_gets_the_full_timeout,
	    the_deadline_follows_the_latency_and_the_configured_timeout, the_leader_tells_a_wrong_address_from_a_dead_host,
	    an_address_that_leads_to_another_broker_is_wrong, a_broker_that_only_clients_reach_is_not_believed,
	    disks_and_certificates_are_reported_at_once, standalone_nodes_with_one_node_id_differ_by_their_directory_ids,
	    three_addresses_of_one_node_are_one_cluster, addresses_are_split_or_marked_as_malformed};

	return claims("triage", all, rk_countof(all), before, after);
}
