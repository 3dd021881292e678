/* verifiable_consumer.c - rookery verifiable-consumer: reads as a member of a group and says what
 * it gets and commits. */
#include <pthread.h>
#include "src/cmd/perf.h"
#include "src/cmd/records/verifiable.h"

enum {
	BATCH = 500
}; /* records that are reported and committed together, at most: max.poll.records */

static const struct cmd_opt opts[] = {
    {"topic", CMD_TEXT, CMD_REQUIRED, 0, 0, "TOPIC", NULL, "The topic to read."},
    {"group-protocol", CMD_TEXT, 0, 0, 0, "GROUP-PROTOCOL", "classic",
	"The group protocol: CLASSIC, or CONSUMER (KIP-848), which requires librdkafka 2.4 or later."},
    {"group-remote-assignor", CMD_TEXT, 0, 0, 0, "GROUP-REMOTE-ASSIGNOR", NULL,
	"With the protocol CONSUMER: the broker's assignor, uniform or range."},
    {"group-id", CMD_TEXT, CMD_REQUIRED, 0, 0, "GROUP-ID", NULL, "The consumer group to join."},
    {"group-instance-id", CMD_TEXT, 0, 0, 0, "GROUP-INSTANCE-ID", NULL,
	"Join as a static member with this group.instance.id."},
    {"max-messages", CMD_INT, 0, 0, 0, "MAX-MESSAGES", "-1",
	"The number of records to consume; -1 runs until interrupted."},
    {"session-timeout", CMD_INT, 0, 0, 0, "TIMEOUT-MS", NULL,
	"The session timeout in milliseconds. With the protocol CONSUMER, the broker sets it."},
    {"verbose", CMD_FLAG, 0, 0, 0, NULL, NULL, "Print an event for each record."},
    {"enable-autocommit", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Commit offsets automatically at intervals (enable.auto.commit)."},
    {"close-timeout", CMD_INT, 0, 0, 0, "CLOSE-TIMEOUT-MS", "30000",
	"How long to wait on exit for the last commit and for leaving the group, in milliseconds."},
    {"reset-policy", CMD_TEXT, 0, 0, 0, "RESET-POLICY", "earliest",
	"Where to start if there is no committed offset: earliest, latest, or none (fail)."},
    {"assignment-strategy", CMD_TEXT, 0, 0, 0, "ASSIGNMENT-STRATEGY",
	"org.apache.kafka.clients.consumer.RangeAssignor",
	"With the protocol CLASSIC: the Java class name of RangeAssignor, RoundRobinAssignor or "
	"CooperativeStickyAssignor."},
    {"consumer.config", CMD_TEXT, CMD_OLD, 0, 0, "CONFIG-FILE", NULL, "Use --command-config instead."},
    {"command-config", CMD_TEXT, 0, 0, 0, "CONFIG-FILE", NULL,
	"Properties file with consumer configs. Command-line options override it."},
    {"bootstrap-server", CMD_TEXT, CMD_REQUIRED, 0, 0, "HOST1:PORT1[,HOST2:PORT2[...]]", NULL,
	"Brokers to connect to: host:port,..."},
};

/* What of one partition came in one batch. */
struct range {
	const char *topic;
	int32_t partition;
	int64_t count, first, last;
};
struct job {
	const struct cmd_args *a;
	const struct cmd_rd *rd;
	rd_kafka_t *rk;
	struct cmd_rd_state state;
	struct cmd_props props;
	int64_t most, got;
	int held;   /* polled messages that are not reported yet */
	bool stuck; /* the client did not close in time: it is left to the end of the process */
	rd_kafka_message_t *message[BATCH];
	struct range range[BATCH];
};

static void
say_partitions(const char *event, rd_kafka_topic_partition_list_t *list)
{
	struct rk_json_writer *w = cmd_event(event);

	rk_json_array(w, "partitions");
	for (int i = 0; i < list->cnt; i++) {
		cmd_event_partition(rk_str_of(list->elems[i].topic), list->elems[i].partition);
		rk_json_end(w);
	}
	rk_json_end(w);
	cmd_event_end();
}

static struct range *
range_of(struct job *j, int *ranges, const char *topic, int32_t partition)
{
	for (int i = 0; i < *ranges; i++)
		if (j->range[i].partition == partition && strcmp(j->range[i].topic, topic) == 0)
			return &j->range[i];
	j->range[*ranges] = (struct range){.topic = topic, .partition = partition};
	return &j->range[(*ranges)++];
}

static void
say_record(const struct job *j, const rd_kafka_message_t *m)
{
	const char *topic = j->rd->topic_name(m->rkt);

	cmd_event("record_data");
	cmd_event_text("key", m->key, m->key_len);
	cmd_event_text("value", m->payload, m->len);
	cmd_event_text("topic", topic, strlen(topic));
	cmd_event_number("partition", m->partition);
	cmd_event_number("offset", m->offset);
	cmd_event_end();
}

static void
say_consumed(const struct job *j, int count, int ranges)
{
	struct rk_json_writer *w = cmd_event("records_consumed");

	cmd_event_number("count", count);
	rk_json_array(w, "partitions");
	for (int i = 0; i < ranges; i++) {
		cmd_event_partition(rk_str_of(j->range[i].topic), j->range[i].partition);
		cmd_event_number("count", j->range[i].count);
		cmd_event_number("minOffset", j->range[i].first);
		cmd_event_number("maxOffset", j->range[i].last);
		rk_json_end(w);
	}
	rk_json_end(w);
	cmd_event_end();
}

static void
commit(struct job *j, int ranges)
{
	rd_kafka_topic_partition_list_t *list = j->rd->topic_partition_list_new(ranges);

	for (int i = 0; i < ranges; i++)
		j->rd->topic_partition_list_add(list, j->range[i].topic, j->range[i].partition)
		    ->offset = j->range[i].last + 1;
	if (cmd_given(j->a, "enable-autocommit")) {
		(void)j->rd->offsets_store(j->rk, list);
		j->rd->topic_partition_list_destroy(list);
		return;
	}
	rd_kafka_resp_err_t e = j->rd->commit(j->rk, list, 0);
	struct rk_json_writer *w = cmd_event("offsets_committed");
	rk_json_array(w, "offsets");
	for (int i = 0; i < ranges; i++) {
		cmd_event_partition(rk_str_of(j->range[i].topic), j->range[i].partition);
		cmd_event_number("offset", j->range[i].last + 1);
		rk_json_end(w);
	}
	rk_json_end(w);
	if (e != 0)
		cmd_event_text("error", j->rd->err2str(e), strlen(j->rd->err2str(e)));
	rk_json_add_bool(w, "success", e == 0);
	cmd_event_end();
	j->rd->topic_partition_list_destroy(list);
}

/* Reports the held records, and commits them only if that report was written. */
static void
take(struct job *j)
{
	int count = j->held, ranges = 0;

	if (count == 0)
		return;
	for (int i = 0; i < count; i++) {
		rd_kafka_message_t *m = j->message[i];
		struct range *r = range_of(j, &ranges, j->rd->topic_name(m->rkt), m->partition);
		r->first = r->count++ == 0 ? m->offset : r->first;
		r->last = m->offset;
		if (cmd_given(j->a, "verbose"))
			say_record(j, m);
	}
	say_consumed(j, count, ranges);
	if (ferror(stdout)) {
		cmd_fail(j->a, "cannot write to standard output: %s", strerror(errno));
		j->state.failed = true;
	} else {
		commit(j, ranges);
	}
	for (int i = 0; i < count; i++)
		j->rd->message_destroy(j->message[i]);
	j->got += count;
	j->held = 0;
}

static void
rebalance(
    rd_kafka_t *rk, rd_kafka_resp_err_t e, rd_kafka_topic_partition_list_t *list, void *opaque)
{
	struct job *j = ((struct cmd_rd_state *)opaque)->arg;

	take(j); /* while their partitions are still this member's */
	j->rd->topic_partition_list_sort(list, NULL, NULL);
	if (e != RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS)
		say_partitions("partitions_revoked", list);
	cmd_rd_rebalance(rk, e, list, opaque);
	if (e == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS)
		say_partitions("partitions_assigned", list);
}

static bool
wants_more(const struct job *j)
{
	return (j->most < 0 || j->got + j->held < j->most) && !j->state.failed;
}

/* Holds the records that are there. */
static void
gather(struct job *j)
{
	while (j->held < BATCH && wants_more(j)) {
		rd_kafka_message_t *m = j->rd->consumer_poll(j->rk, j->held == 0 ? 100 : 0);
		if (m == NULL)
			break;
		if (m->err == 0) {
			j->message[j->held++] = m;
			continue;
		}
		if (m->err != RD_KAFKA_RESP_ERR__PARTITION_EOF)
			cmd_rd_consumer_error(j->rd, &j->state, m);
		j->rd->message_destroy(m);
	}
}

static void *
leave(void *arg)
{
	const struct job *j = arg;

	cmd_rd_consumer_close(j->rd, j->rk);
	return NULL;
}

/* librdkafka's own way of closing waits as long as it takes. */
static void
close_in_time(struct job *j)
{
	int64_t until_ms = rk_after(cmd_now_ms(), rk_max(cmd_number(j->a, "close-timeout", 30000), 0));
	pthread_t thread;

	if (pthread_create(&thread, NULL, leave, j) != 0) {
		leave(j);
		return;
	}
	while ((j->stuck = pthread_tryjoin_np(thread, NULL) != 0) && cmd_now_ms() < until_ms)
		cmd_perf_sleep_us(5000);
}

static int
consume(struct job *j)
{
	rd_kafka_topic_partition_list_t *list = j->rd->topic_partition_list_new(1);
	rd_kafka_resp_err_t e;

	j->rd->topic_partition_list_add(list, cmd_text(j->a, "topic"), RD_KAFKA_PARTITION_UA);
	e = j->rd->subscribe(j->rk, list);
	j->rd->topic_partition_list_destroy(list);
	if (e != 0)
		return cmd_fail(
		    j->a, "cannot subscribe to %s: %s", cmd_text(j->a, "topic"), j->rd->err2str(e));
	cmd_rd_extend_grace(cmd_number(j->a, "close-timeout", 30000));
	cmd_event_bare("startup_complete");
	while (wants_more(j) && !cmd_rd_stopped()) {
		cmd_rd_commit_starts(j->rd, j->rk, &j->state);
		gather(j);
		take(j);
	}
	if (cmd_rd_stopped())
		cmd_event_bare("shutdown_requested");
	close_in_time(j);
	cmd_event_bare("shutdown_complete");
	if (!cmd_rd_stopped())
		cmd_event_bare("shutdown_requested"); /* Kafka's is said by what runs at the exit of
							 its machine */
	return cmd_rd_stopped() ? 128 + cmd_rd_signal() : j->state.failed;
}

static int
check(struct job *j)
{
	const char *protocol = cmd_text(j->a, "group-protocol"),
		   *reset = cmd_text(j->a, "reset-policy");
	int rc = cmd_verifiable_check(j->a, "group-id");

	if (rc == 0 && strcasecmp(protocol, "classic") != 0
	    && strcasecmp(protocol, "consumer") != 0)
		rc = cmd_say("No enum constant org.apache.kafka.clients.consumer.GroupProtocol.%s",
		    protocol);
	if (rc == 0 && strcmp(reset, "earliest") != 0 && strcmp(reset, "latest") != 0
	    && strcmp(reset, "none") != 0)
		rc = cmd_say("Invalid value %s for configuration auto.offset.reset: it must be "
			     "earliest, latest or none",
		    reset);
	return rc;
}

/* Whether this librdkafka has the protocol of KIP-848. */
static bool
can_consumer(struct job *j)
{
	rd_kafka_conf_t *conf = j->rd->conf_new();
	char why[200];
	bool can = j->rd->conf_set(conf, "group.protocol", "consumer", why, sizeof why)
		   == RD_KAFKA_CONF_OK;

	j->rd->conf_destroy(conf);
	if (!can)
		cmd_fail(j->a, "--group-protocol consumer requires librdkafka 2.4 or later; the installed version "
		    "supports only the classic protocol");
	return can;
}

static bool
prepare(struct job *j)
{
	const struct cmd_args *a = j->a;
	const char *reset = cmd_text(a, "reset-policy");

	if ((j->rd = cmd_rd(a)) == NULL || !cmd_verifiable_props(a, "consumer.config", &j->props))
		return false;
	cmd_props_set(&j->props, "group.id", cmd_text(a, "group-id"));
	cmd_props_set(
	    &j->props, "enable.auto.commit", cmd_given(a, "enable-autocommit") ? "true" : "false");
	cmd_props_set(&j->props, "enable.auto.offset.store", "false");
	cmd_props_set(&j->props, "auto.offset.reset", strcmp(reset, "none") == 0 ? "error" : reset);
	if (strcmp(reset, "latest") == 0) /* the other policies skip nothing in a later run */
		j->state.start = RD_KAFKA_OFFSET_END;
	if (cmd_given(a, "group-instance-id"))
		cmd_props_set(&j->props, "group.instance.id", cmd_text(a, "group-instance-id"));
	if (strcasecmp(cmd_text(a, "group-protocol"), "consumer") == 0) {
		cmd_props_set(&j->props, "group.protocol", "consumer");
		if (cmd_given(a, "group-remote-assignor"))
			cmd_props_set(&j->props, "group.remote.assignor",
			    cmd_text(a, "group-remote-assignor"));
		return can_consumer(j);
	}
	cmd_props_set(
	    &j->props, "partition.assignment.strategy", cmd_text(a, "assignment-strategy"));
	if (cmd_given(a, "session-timeout"))
		cmd_props_set(&j->props, "session.timeout.ms", cmd_text(a, "session-timeout"));
	return true;
}

static int
run(struct cmd_args *a)
{
	struct job *j = rk_new(struct job);
	int rc;

	j->a = a;
	j->most = cmd_number(a, "max-messages", -1);
	j->state.rebalance = rebalance;
	j->state.arg = j;
	j->state.grouped = true;
	if ((rc = check(j)) == 0
	    && (!prepare(j)
		|| (j->rk = cmd_rd_open(a, RD_KAFKA_CONSUMER, &j->props, &j->state)) == NULL))
		rc = 1;
	if (j->rk != NULL) {
		j->rd->poll_set_consumer(j->rk);
		rc = consume(j);
		if (j->stuck)
			_exit(rc);
		j->rd->destroy(j->rk);
	}
	cmd_props_free(&j->props);
	rk_mem_put(j);
	return rc;
}

const struct cmd_spec cmd_verifiable_consumer_spec = {
    .name = "verifiable-consumer",
    .peer = "kafka-verifiable-consumer",
    .style = CMD_ARGPARSE,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Consumes in a group and reports records and commits as JSON, for tests.",
    .about = "Prints a line of JSON for each event: startup_complete, partitions_assigned, "
	     "partitions_revoked, "
	     "records_consumed, offsets_committed, with --verbose record_data, shutdown_requested, "
	     "shutdown_complete.",
    .help_exit = 1,
    .bare_exit = 0,
    .run = run,
};
