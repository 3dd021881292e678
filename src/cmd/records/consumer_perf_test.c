/* consumer_perf_test.c - rookery consumer-perf-test: how fast a consumer is. */
#include "src/cmd/perf.h"
#include "src/cmd/client/follow.h"

static const struct cmd_opt opts[] = {
    {"bootstrap-server", CMD_TEXT, CMD_REQUIRED, 0, 0, "server to connect to", NULL,
	"Brokers to connect to: host:port,..."},
    {"command-config", CMD_TEXT, 0, 0, 0, "config file", NULL, "Properties file with consumer configs."},
    {"command-property", CMD_TEXT, CMD_REPEAT, 0, 0, "prop1=val1", NULL,
	"A consumer config, which overrides --command-config. Can be repeated."},
    {"consumer.config", CMD_TEXT, CMD_OLD, 0, 0, "config file", NULL, "Use --command-config instead."},
    {"date-format", CMD_TEXT, 0, 0, 0, "date format", "yyyy-MM-dd HH:mm:ss:SSS",
	"The format of timestamps, in the syntax of Java's SimpleDateFormat."},
    {"fetch-size", CMD_INT, CMD_SIZE, 0, 0, "size", "1048576",
	"Maximum bytes to fetch from one partition in one request."},
    {"from-latest", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Start at the latest offset instead of the earliest if there is no committed offset."},
    {"group", CMD_TEXT, 0, 0, 0, "gid", NULL,
	"Consume as a member of this group. Default: read all partitions without a group."},
    {"hide-header", CMD_FLAG, 0, 0, 0, NULL, NULL, "Do not print the header line."},
    {"include", CMD_TEXT, 0, 0, 0, "Java regex (String)", NULL,
	"Consume all topics that match this regular expression, instead of --topic."},
    {"messages", CMD_LONG, CMD_OLD, 0, 0, "count", NULL, "Use --num-records instead."},
    {"num-records", CMD_LONG, CMD_REQUIRED, 0, 0, "count", NULL, "How many records to read."},
    {"print-metrics", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"At the end print librdkafka's statistics, as JSON."},
    {"reporting-interval", CMD_LONG, 0, 0, 0, "interval_ms", "5000",
	"With --show-detailed-stats: the interval between reports, in milliseconds."},
    {"show-detailed-stats", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Print statistics for each reporting interval instead of one summary."},
    {"socket-buffer-size", CMD_INT, CMD_SIZE, 0, 0, "size", "2097152",
	"The size of the socket's receive buffer, in bytes."},
    {"timeout", CMD_MAYBE, 0, 0, 0, "milliseconds", "10000",
	"Exit if no record arrives for this many milliseconds."},
    {"topic", CMD_TEXT, 0, 0, 0, "topic", NULL, "The topic to read."},
};

struct job {
	const struct cmd_args *a;
	const struct cmd_rd *rd;
	rd_kafka_t *rk;
	struct cmd_rd_state state;
	struct cmd_props props;
	struct cmd_follow follow;
	int64_t count, bytes, began_us, join_us, joining_us; /* joining_us: since when; 0: not */
	int64_t last_us, last_count, last_bytes, last_join_us;
	const char *dates;
};

static void
rebalance(rd_kafka_t *rk, rd_kafka_resp_err_t e, rd_kafka_topic_partition_list_t *list, void *state)
{
	struct job *j = rk_of(state, struct job, state);

	cmd_rd_rebalance(rk, e, list, state);
	if (e == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS) {
		j->join_us += j->joining_us == 0 ? 0 : host_clock_us() - j->joining_us;
		j->joining_us = 0;
	} else {
		j->joining_us = host_clock_us();
	}
}

static int
follow(struct job *j)
{
	struct cmd_follow *f = &j->follow;

	f->a = j->a;
	f->rd = j->rd;
	f->rk = j->rk;
	f->state = &j->state;
	f->topic = cmd_text(j->a, "topic");
	f->include = cmd_text(j->a, "include");
	f->partition = -1;
	f->grouped = cmd_given(j->a, "group");
	f->internal = !cmd_props_true(&j->props, "exclude.internal.topics", true);
	f->start = cmd_given(j->a, "from-latest") ? RD_KAFKA_OFFSET_END : RD_KAFKA_OFFSET_BEGINNING;
	f->each_ms = 30000;
	j->state.start = cmd_props_true(&j->props, "enable.auto.commit", true) ? f->start : 0;
	j->joining_us = f->grouped ? host_clock_us() : 0;
	return cmd_follow_start(f);
}

static double
per(double amount, int64_t us)
{
	return us <= 0 ? 0 : amount / ((double)us / 1e6);
}

/* What came between two moments; the time spent joining a group does not count as fetching. */
static void
print_rates(const struct job *j, int64_t bytes, int64_t count, int64_t us, int64_t join_us)
{
	double mb = (double)bytes / 1048576;

	printf(", %.4f, %.4f, %" PRId64 ", %.4f, %" PRId64 ", %" PRId64 ", %.4f, %.4f\n",
	    (double)j->bytes / 1048576, per(mb, us), j->count, per((double)count, us),
	    join_us / 1000, (us - join_us) / 1000, per(mb, us - join_us),
	    per((double)count, us - join_us));
	fflush(stdout);
}

static void
interval(struct job *j, int64_t now)
{
	char text[64];

	cmd_perf_date(cmd_perf_wall_ms(), j->dates, text, sizeof text);
	printf("%s, 0", text);
	print_rates(j, j->bytes - j->last_bytes, j->count - j->last_count, now - j->last_us,
	    j->join_us - j->last_join_us);
	j->last_us = now;
	j->last_bytes = j->bytes;
	j->last_count = j->count;
	j->last_join_us = j->join_us;
}

static void
consume(struct job *j, int64_t most)
{
	int64_t patience = cmd_number(j->a, "timeout", 10000) * 1000, heard_us = host_clock_us();
	int64_t each_us = cmd_number(j->a, "reporting-interval", 5000) * 1000;
	bool detailed = cmd_given(j->a, "show-detailed-stats");

	while (j->count < most && !cmd_rd_stopped() && !j->state.failed) {
		cmd_rd_commit_starts(j->rd, j->rk, &j->state);
		rd_kafka_message_t *m = j->rd->consumer_poll(j->rk, 100);
		int64_t now = host_clock_us();
		if (m != NULL && m->err == 0) {
			j->count++;
			j->bytes += (int64_t)m->len + (m->key == NULL ? 0 : (int64_t)m->key_len);
			heard_us = now;
		} else if (m != NULL && m->err != RD_KAFKA_RESP_ERR__PARTITION_EOF) {
			cmd_rd_consumer_error(j->rd, &j->state, m);
		}
		if (m != NULL)
			j->rd->message_destroy(m);
		else if (cmd_follow(&j->follow) != 0)
			break;
		if (detailed && now - j->last_us >= each_us)
			interval(j, now);
		if (now - heard_us >= patience) {
			printf("WARNING: Exiting before consuming the expected number of records: "
			       "timeout (%" PRId64 " ms) exceeded. You can use "
			       "the --timeout option to increase the timeout.\n",
			    patience / 1000);
			break;
		}
	}
}

static void
measure(struct job *j, int64_t most)
{
	int64_t start_ms = cmd_perf_wall_ms();
	bool detailed = cmd_given(j->a, "show-detailed-stats");
	char from[64], to[64];

	if (!cmd_given(j->a, "hide-header"))
		printf("%s, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, "
		       "rebalance.time.ms, fetch.time.ms, fetch.MB.sec, "
		       "fetch.nMsg.sec\n",
		    detailed ? "time, threadId" : "start.time, end.time");
	consume(j, most);
	if (detailed)
		return;
	cmd_perf_date(start_ms, j->dates, from, sizeof from);
	cmd_perf_date(cmd_perf_wall_ms(), j->dates, to, sizeof to);
	printf("%s, %s", from, to);
	print_rates(j, j->bytes, j->count, host_clock_us() - j->began_us, j->join_us);
}

static int
prepare(struct job *j)
{
	static const char *const lists[] = {"command-property", NULL};
	const struct cmd_args *a = j->a;

	if (!cmd_perf_props(a,
		cmd_text(a, cmd_given(a, "command-config") ? "command-config" : "consumer.config"),
		lists, &j->props))
		return 1;
	cmd_props_set(&j->props, "bootstrap.servers", cmd_text(a, "bootstrap-server"));
	cmd_props_set(&j->props, "receive.buffer.bytes", cmd_text(a, "socket-buffer-size"));
	cmd_props_set(&j->props, "max.partition.fetch.bytes", cmd_text(a, "fetch-size"));
	cmd_props_set(
	    &j->props, "auto.offset.reset", cmd_given(a, "from-latest") ? "latest" : "earliest");
	if (cmd_props_get(&j->props, "client.id") == NULL)
		cmd_props_set(&j->props, "client.id", "perf-consumer-client");
	cmd_props_set(
	    &j->props, "group.id", cmd_given(a, "group") ? cmd_text(a, "group") : "perf-consumer");
	if (!cmd_given(a, "group"))
		cmd_props_set(&j->props, "enable.auto.commit", "false");
	if (cmd_given(a, "print-metrics"))
		cmd_props_set(&j->props, "statistics.interval.ms", "500");
	return 0;
}

static int
run(struct cmd_args *a)
{
	struct job j = {.a = a, .dates = cmd_text(a, "date-format")};
	int64_t most = cmd_number(a, cmd_given(a, "messages") ? "messages" : "num-records", 0);
	int rc;

	if (cmd_given(a, "messages") == cmd_given(a, "num-records"))
		return cmd_usage(a, "Exactly one of the following arguments is required: "
				    "[messages], [num-records]");
	if (cmd_given(a, "topic") == cmd_given(a, "include"))
		return cmd_usage(
		    a, "Exactly one of the following arguments is required: [topic], [include]");
	if ((rc = cmd_require(a, "bootstrap-server", NULL)) != 0 || (rc = prepare(&j)) != 0)
		return rc;
	j.state.grouped = cmd_given(a, "group");
	j.state.rebalance = cmd_given(a, "group") ? rebalance : NULL;
	if ((j.rd = cmd_rd(a)) == NULL
	    || (j.rk = cmd_rd_open(a, RD_KAFKA_CONSUMER, &j.props, &j.state)) == NULL)
		return 1;
	j.rd->poll_set_consumer(j.rk);
	j.began_us = j.last_us = host_clock_us();
	if ((rc = follow(&j)) == 0)
		measure(&j, most);
	rc = rc != 0 || j.follow.have->cnt == 0; /* there never was such a topic */
	cmd_follow_free(&j.follow);
	if (cmd_given(a, "print-metrics") && j.state.statistics != NULL)
		printf("\n%s\n", j.state.statistics);
	cmd_rd_consumer_close(j.rd, j.rk);
	j.rd->destroy(j.rk);
	rk_mem_put(j.state.statistics);
	cmd_props_free(&j.props);
	return rc != 0 || j.state.failed;
}

const struct cmd_spec cmd_consumer_perf_test_spec = {
    .name = "consumer-perf-test",
    .peer = "kafka-consumer-perf-test",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Measures consumer throughput in records and bytes per second.",
    .about = "The command uses librdkafka's consumer. Without --group, it reads all partitions without a group, and "
        "rebalance.time.ms is 0. It checks the CRC of every batch, unless you set check.crcs=false.",
    .odd_usage = true,
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
