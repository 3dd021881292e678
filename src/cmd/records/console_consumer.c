/* console_consumer.c - rookery console-consumer: prints the records of topics.
 *
 * With --group the partitions come from the group's coordinator. Without it the command reads all
 * partitions of the topics that there are when it starts, and leaves no trace in the cluster
 * (Kafka's command makes up a group for that). */
#include <signal.h>
#include <stdio_ext.h>
#include "src/cmd/records/console.h"
#include "src/cmd/client/follow.h"

static const struct cmd_opt opts[] = {
    CMD_CONSOLE_CLIENT_OPTS,
    {"consumer.config", CMD_TEXT, CMD_OLD, 0, 0, "config file", NULL, "Use --command-config instead."},
    {"enable-systest-events", CMD_FLAG, 0, 0, 0, NULL, NULL, "Has no effect; accepted for compatibility."},
    CMD_CONSOLE_FORMAT_OPTS,
    {"from-beginning", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Start at the earliest offset if the consumer has no committed offset."},
    {"group", CMD_TEXT, 0, 0, 0, "consumer group id", NULL,
	"Consume as a member of this group, and commit offsets."},
    {"include", CMD_TEXT, 0, 0, 0, "Java regex (String)", NULL,
	"Consume all topics that match this regular expression, instead of --topic."},
    {"isolation-level", CMD_TEXT, 0, 0, 0, NULL, "read_uncommitted",
	"read_committed skips the records of aborted transactions and waits for open transactions to end. "
	"read_uncommitted returns all records."},
    CMD_CONSOLE_KEY_AND_MOST_OPTS,
    {"offset", CMD_TEXT, 0, 0, 0, "consume offset", "latest",
	"With --partition: the offset to start at: a number, earliest or latest."},
    {"partition", CMD_INT, 0, 0, 0, "partition", NULL,
	"Consume only this partition, starting at its end unless --offset is given."},
    {"property", CMD_TEXT, CMD_REPEAT | CMD_OLD, 0, 0, "prop", NULL, "Use --formatter-property instead."},
    {"skip-message-on-error", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Skip a record that cannot be formatted, instead of exiting."},
    CMD_CONSOLE_LAST_OPTS,
};

enum { STORE_INTERVAL_MS = 500 };

struct job {
	const struct cmd_args *a;
	const struct cmd_rd *rd;
	rd_kafka_t *rk;
	struct cmd_rd_state state;
	struct cmd_props props;
	struct cmd_formatter f;
	struct cmd_follow follow;
	uint64_t count;
	bool commits, record_unwritten;
	int write_error; /* the errno of the first failed write to the standard output */
};

struct headers {
	const struct cmd_rd *rd;
	rd_kafka_headers_t *all; /* NULL: none */
	size_t next;
};

static bool
next_header(void *arg, struct rk_str *name, struct rk_str *value)
{
	struct headers *h = arg;
	const char *key;
	const void *at;
	size_t len;

	if (h->all == NULL || h->rd->header_get_all(h->all, h->next++, &key, &at, &len) != 0)
		return false;
	*name = rk_str_of(key);
	*value = (struct rk_str){at, at == NULL ? -1 : (int32_t)len};
	return true;
}

static bool
print_record(struct job *j, const rd_kafka_message_t *m)
{
	struct headers h = {.rd = j->rd};
	rd_kafka_timestamp_type_t type;
	struct cmd_shown r = {.partition = m->partition,
	    .topic = rk_str_of(j->rd->topic_name(m->rkt)),
	    .offset = m->offset,
	    .ms = j->rd->message_timestamp(m, &type),
	    .key = {m->key, m->key == NULL ? -1 : (int32_t)m->key_len},
	    .value = {m->payload, m->payload == NULL ? -1 : (int32_t)m->len},
	    .header = next_header,
	    .arg = &h};

	if (type != RD_KAFKA_TIMESTAMP_NOT_AVAILABLE)
		r.clock = type == RD_KAFKA_TIMESTAMP_CREATE_TIME ? "CreateTime" : "LogAppendTime";
	if ((j->f.headers || j->f.avro != NULL) && j->rd->message_headers(m, &h.all) != RD_KAFKA_RESP_ERR_NO_ERROR)
		h.all = NULL;
	return cmd_formatter_print(&j->f, &r);
}

/* Sets the offset that the next automatic commit sends for the record's partition. */
static void
resume_at(const struct job *j, const rd_kafka_message_t *m, int64_t offset)
{
	if (j->commits)
		(void)j->rd->offset_store(m->rkt, m->partition, offset - 1);
}

/* The positions also include the transaction markers after the last records, which the poll does not return. */
static void
store_positions(const struct job *j)
{
	rd_kafka_topic_partition_list_t *assigned;

	if (!j->commits || j->record_unwritten || j->rd->assignment(j->rk, &assigned) != RD_KAFKA_RESP_ERR_NO_ERROR)
		return;
	if (j->rd->position(j->rk, assigned) == RD_KAFKA_RESP_ERR_NO_ERROR)
		(void)j->rd->offsets_store(j->rk, assigned);
	j->rd->topic_partition_list_destroy(assigned);
}

static bool
check_output(struct job *j, bool flush)
{
	if (j->write_error == 0 && (ferror(stdout) || (flush && fflush(stdout) != 0)))
		j->write_error = errno != 0 ? errno : EIO;
	if (j->write_error != 0)
		__fpurge(stdout); /* the rest of the record would look like a whole one */
	return j->write_error == 0;
}

/* One message or error of librdkafka's. False: the end, with status rc. */
static bool
take(struct job *j, const rd_kafka_message_t *m, int *rc)
{
	if (m->err == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART
	    || m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF)
		return true;
	if (m->err != 0) {
		cmd_rd_consumer_error(j->rd, &j->state, m);
		*rc = j->rd->err2name(m->err)[0] != '_' || j->state.failed;
		return *rc == 0;
	}
	resume_at(j, m, m->offset); /* without an offset, the group could later start at the end */
	bool printed = print_record(j, m);
	bool skips = cmd_given(j->a, "skip-message-on-error") && !cmd_formatter_is_blocked(&j->f);
	j->record_unwritten = printed ? !check_output(j, j->commits) : !skips;
	if (j->record_unwritten) {
		*rc = !printed;
		return false;
	}
	j->count++;
	resume_at(j, m, m->offset + 1);
	return true;
}

/* What ends a wait without a record. A topic that never came is an error: its name is wrong. */
static int
late(const struct job *j)
{
	cmd_console_late(j->a);
	return j->follow.have->cnt == 0;
}

static int
consume(struct job *j)
{
	int64_t most = cmd_number(j->a, "max-messages", -1), patience = cmd_number(j->a, "timeout-ms", -1);
	int64_t heard_ms = cmd_now_ms(), stored_ms = heard_ms;
	int rc = 0;

	while (!cmd_rd_stopped() && !j->state.failed && (most < 0 || (int64_t)j->count < most)) {
		if (j->commits && cmd_now_ms() - stored_ms >= STORE_INTERVAL_MS) {
			store_positions(j);
			stored_ms = cmd_now_ms();
		}
		cmd_rd_commit_starts(j->rd, j->rk, &j->state);
		rd_kafka_message_t *m = j->rd->consumer_poll(j->rk, 0);
		if (m == NULL) {
			int64_t left = patience < 0 ? 100 : heard_ms + patience - cmd_now_ms();
			if (!check_output(j, true))
				break;
			if (left <= 0) {
				rc = late(j);
				break;
			}
			if ((rc = cmd_follow(&j->follow)) != 0)
				break;
			if ((m = j->rd->consumer_poll(j->rk, (int)rk_min(left, 100))) == NULL)
				continue;
		}
		bool record = m->err == 0, on = take(j, m, &rc);
		j->rd->message_destroy(m);
		heard_ms = record ? cmd_now_ms() : heard_ms;
		if (!on)
			break;
	}
	store_positions(j);
	if (!check_output(j, true) && j->write_error != EPIPE && j->write_error != EINTR)
		rc = cmd_fail(j->a, "cannot write to standard output: %s", strerror(j->write_error));
	fprintf(stderr, "Processed a total of %" PRIu64 " messages\n", j->count);
	return j->state.failed ? 1 : rc;
}

/* Where to begin, from --from-beginning, --offset and auto.offset.reset; the last is set for
 * groups. */
static int
begin_at(struct job *j)
{
	const char *reset = cmd_props_get(&j->props, "auto.offset.reset"),
		   *offset = cmd_text(j->a, "offset");
	bool first = cmd_given(j->a, "from-beginning");

	if (first && reset != NULL && strcmp(reset, "earliest") != 0) {
		fprintf(stderr,
		    "Can't simultaneously specify --from-beginning and 'auto.offset.reset=%s', "
		    "please remove one option\n",
		    reset);
		return 1;
	}
	first = first || (reset != NULL && strcmp(reset, "earliest") == 0);
	j->follow.start = first ? RD_KAFKA_OFFSET_BEGINNING : RD_KAFKA_OFFSET_END;
	if (first || reset == NULL || strcmp(reset, "latest") == 0) {
		cmd_props_set(&j->props, "auto.offset.reset", first ? "earliest" : "latest");
		j->state.start = j->follow.start;
	} else if (strcmp(reset, "none") != 0) {
		return cmd_fail(j->a, "auto.offset.reset=%s is not supported: use earliest, latest or none", reset);
	}
	if (!cmd_given(j->a, "offset"))
		return 0;
	if (strcmp(offset, "earliest") == 0) {
		j->follow.start = RD_KAFKA_OFFSET_BEGINNING;
	} else if (strcmp(offset, "latest") == 0) {
		j->follow.start = RD_KAFKA_OFFSET_END;
	} else if (!rk_str_int(rk_str_of(offset), &j->follow.start) || j->follow.start < 0) {
		char line[200];
		snprintf(line, sizeof line,
		    "The provided offset value '%s' is incorrect. Valid values are 'earliest', "
		    "'latest', or a "
		    "non-negative long.",
		    offset);
		return cmd_usage(j->a, line);
	}
	return 0;
}

static int
check(const struct cmd_args *a)
{
	if (cmd_given(a, "topic") == cmd_given(a, "include"))
		return cmd_usage(
		    a, "Exactly one of the following arguments is required: [topic], [include]");
	if (cmd_given(a, "partition") && !cmd_given(a, "topic"))
		return cmd_usage(a, "The topic is required when partition is specified.");
	if (cmd_given(a, "offset") && !cmd_given(a, "partition"))
		return cmd_usage(a, "The partition is required when offset is specified.");
	if (cmd_given(a, "offset") && cmd_given(a, "from-beginning"))
		return cmd_usage(
		    a, "from-beginning and offset options cannot be specified together.");
	if (cmd_given(a, "group") && cmd_given(a, "partition"))
		return cmd_usage(a, "Options group and partition cannot be specified together.");
	if (cmd_console_check(a, "consumer.config") != 0)
		return 1;
	return cmd_require(a, "bootstrap-server", NULL);
}

static int
prepare(struct job *j)
{
	const struct cmd_args *a = j->a;
	const char *isolation, *group = cmd_text(a, "group");
	int rc;

	if (!cmd_console_props(a, "consumer.config", &j->props))
		return 1;
	if ((rc = begin_at(j)) != 0 || (rc = cmd_formatter_set(&j->f, a)) != 0)
		return rc;
	if (cmd_given(a, "isolation-level") || cmd_props_get(&j->props, "isolation.level") == NULL)
		cmd_props_set(&j->props, "isolation.level", cmd_text(a, "isolation-level"));
	isolation = cmd_props_get(&j->props, "isolation.level");
	if (strcmp(isolation, "read_committed") != 0
	    && strcmp(isolation, "read_uncommitted") != 0) {
		fprintf(stderr,
		    "org.apache.kafka.common.config.ConfigException: Invalid value %s for "
		    "configuration isolation.level: "
		    "String must be one of: read_committed, read_uncommitted\n",
		    isolation);
		return 1;
	}
	if (cmd_props_get(&j->props, "client.id") == NULL)
		cmd_props_set(&j->props, "client.id", "console-consumer");
	if (cmd_props_get(&j->props, "allow.auto.create.topics") == NULL)
		cmd_props_set(&j->props, "allow.auto.create.topics", "false");
	if (group != NULL)
		cmd_props_set(&j->props, "group.id", group);
	else if (cmd_props_get(&j->props, "group.id") == NULL || cmd_given(a, "partition")) {
		cmd_props_set(&j->props, "group.id",
		    "console-consumer"); /* librdkafka wants one; nothing is committed */
		cmd_props_set(&j->props, "enable.auto.commit", "false");
	}
	j->commits = cmd_props_true(&j->props, "enable.auto.commit", true)
	    && cmd_props_true(&j->props, "enable.auto.offset.store", true);
	if (j->commits) { /* a record's offset is stored after the write, and is committed even if the pipe closes */
		cmd_props_set(&j->props, "enable.auto.offset.store", "false");
		signal(SIGPIPE, SIG_IGN);
	}
	if (!j->commits)
		j->state.start = 0;
	/* With a callback, a cooperative member of librdkafka before 2.4 can hang while it closes. */
	const char *strategy = cmd_props_get(&j->props, "partition.assignment.strategy");
	if (j->commits && (strategy == NULL || strcasestr(strategy, "cooperative") == NULL))
		j->state.rebalance = cmd_rd_rebalance;
	return 0;
}

static void
follow(struct job *j, bool grouped)
{
	const char *age = cmd_props_get(&j->props, "metadata.max.age.ms");
	struct cmd_follow *f = &j->follow;
	int64_t each_ms;

	f->a = j->a;
	f->rd = j->rd;
	f->rk = j->rk;
	f->state = &j->state;
	f->topic = cmd_text(j->a, "topic");
	f->include = cmd_text(j->a, "include");
	f->partition = (int32_t)cmd_number(j->a, "partition", -1);
	f->grouped = grouped;
	f->internal = !cmd_props_true(&j->props, "exclude.internal.topics", true);
	f->each_ms = age != NULL && rk_str_int(rk_str_of(age), &each_ms) ? rk_max(each_ms, 100) : 30000;
}

static int
run(struct cmd_args *a)
{
	struct job j = {.a = a};
	bool grouped;
	int rc = check(a);

	if (rc == 0)
		rc = prepare(&j);
	grouped =
	    cmd_given(a, "group")
	    || (rc == 0 && strcmp(cmd_props_get(&j.props, "group.id"), "console-consumer") != 0);
	j.state.grouped = grouped;
	if (rc == 0
	    && ((j.rd = cmd_rd(a)) == NULL
		|| (j.rk = cmd_rd_open(a, RD_KAFKA_CONSUMER, &j.props, &j.state)) == NULL))
		rc = 1;
	if (rc == 0) {
		j.rd->poll_set_consumer(j.rk);
		follow(&j, grouped);
		if ((rc = cmd_follow_start(&j.follow)) == 0)
			rc = consume(&j);
		cmd_follow_free(&j.follow);
		cmd_rd_consumer_close(j.rd, j.rk);
	}
	if (j.rk != NULL)
		j.rd->destroy(j.rk);
	cmd_props_free(&j.props);
	cmd_formatter_free(&j.f);
	return rc;
}

const struct cmd_spec cmd_console_consumer_spec = {
    .name = "console-consumer",
    .peer = "kafka-console-consumer",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Prints the records of topics to standard output.",
    .about = "Without --group or a group.id in the client configs, as in a file from rookery security add-user, "
        "the command reads all partitions of the topics and commits no offsets, whereas Kafka's "
        "tool generates a group. With --group, the group's members share the partitions, and commit where they "
        "start and what they have printed. If a topic does not exist, the command waits for it and does not create it. "
        "A partition that appears while the command runs is read from its beginning. Requires librdkafka.",
    .odd_usage = true,
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
