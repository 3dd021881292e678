/* rd.c - loads librdkafka; Kafka's names of client settings in librdkafka's words. */
#include <dlfcn.h>
#include <poll.h>
#include <signal.h>
#include "protocol/gen/keys.h"
#include "src/cmd/bootstrap.h"
#include "src/cmd/client/token.h"

enum { STALL_MS = 5000, NOTICE_INTERVAL_MS = 30000, GRACE_S = 15 };
enum { START_TIMEOUT_MS = 5000, START_RETRY_MS = 10000, START_POLL_MS = 500 };

static volatile sig_atomic_t stopped, grace_s = GRACE_S;

static void
on_alarm(int n)
{
	static const char text[] = "rookery: exiting without a clean shutdown, because the brokers do not respond\n";

	(void)n;
	/* Standard error can be a full pipe. */
	if (poll(&(struct pollfd){.fd = STDERR_FILENO, .events = POLLOUT}, 1, 0) == 1)
		(void)!write(STDERR_FILENO, text, sizeof text - 1);
	_exit(128 + stopped);
}

static void
on_signal(int n)
{
	if (stopped)
		_exit(128 + n);
	stopped = n;
	signal(SIGALRM, on_alarm);
	alarm((unsigned)grace_s);
}

void
cmd_rd_extend_grace(int64_t ms)
{
	grace_s = (sig_atomic_t)(GRACE_S + rk_min(rk_max(ms, 0) / 1000, INT32_MAX / 2));
}

void
cmd_rd_listen(void)
{
	struct sigaction act = {.sa_handler = on_signal};

	sigaction(SIGINT, &act, NULL);
	sigaction(SIGTERM, &act, NULL);
}

bool
cmd_rd_stopped(void)
{
	return stopped != 0;
}

int
cmd_rd_signal(void)
{
	return stopped;
}

const struct cmd_rd *
cmd_rd(const struct cmd_args *a)
{
	static struct cmd_rd rd;
	static void *lib;

	if (lib != NULL)
		return &rd;
	lib = dlopen("librdkafka.so.1", RTLD_NOW | RTLD_LOCAL);
	if (lib == NULL) {
		cmd_fail(a,
		    "this command needs librdkafka, which could not be loaded (%s): install the package librdkafka1",
		    dlerror());
		return NULL;
	}
#define F(name)                                                                                   \
	rd.name = (__typeof__(rd.name))(uintptr_t)dlsym(lib, "rd_kafka_" #name);                  \
	if (rd.name == NULL) {                                                                    \
		cmd_fail(a,                                                                       \
		    "this librdkafka has no rd_kafka_" #name ": version 1.9 or newer is needed"); \
		dlclose(lib);                                                                     \
		lib = NULL;                                                                       \
		return NULL;                                                                      \
	}
	CMD_RD_FUNCTIONS(F)
#undef F
	return &rd;
}

/* The settings that such a failure has to do with; NULL: it is not told, librdkafka tries again. */
static const char *
see(int err, const char *reason)
{
	if (strstr(reason, "certificate required") != NULL || strstr(reason, "alert bad certificate") != NULL)
		return "ssl.keystore.location: the broker requires a client certificate";
	if (strstr(reason, "certificate verify failed") != NULL)
		return "ssl.truststore.location, ssl.endpoint.identification.algorithm";
	if (err == RD_KAFKA_RESP_ERR__SSL || strstr(reason, "SSL routines") != NULL)
		return "security.protocol";
	return err == RD_KAFKA_RESP_ERR__AUTHENTICATION ? "sasl.mechanism, sasl.jaas.config" : NULL;
}

static bool
cannot_connect(int err, const char *reason)
{
	return err == RD_KAFKA_RESP_ERR__RESOLVE || (err == RD_KAFKA_RESP_ERR__TRANSPORT
	    && (strstr(reason, "onnect to ") != NULL || strstr(reason, "Connection setup timed out") != NULL));
}

static void
on_error(rd_kafka_t *rk, int err, const char *reason, void *opaque)
{
	struct cmd_rd_state *s = opaque;

	(void)rk;
	if (err != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN)
		snprintf(s->last_error, sizeof s->last_error, "%s", reason);
	if (err == RD_KAFKA_RESP_ERR__FATAL) {
		cmd_fail(s->a, "%s", reason);
		s->failed = true;
	} else if (err == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN || see(err, reason) != NULL) {
		const char *where = see(err, reason);
		cmd_fail(s->a, "%s (retrying; check %s)", reason, where == NULL ? "--bootstrap-server" : where);
		cmd_bootstrap_explain(s->a);
	} else if (cannot_connect(err, reason) && cmd_now_ms() >= s->next_connect_notice_ms) {
		s->next_connect_notice_ms = cmd_now_ms() + NOTICE_INTERVAL_MS;
		cmd_fail(s->a, "%s (retrying; check that the broker is running, and its advertised.listeners)", reason);
	}
}

static void
on_log(const rd_kafka_t *rk, int level, const char *what, const char *text)
{
	const char *name = cmd_rd_java_name(text);

	(void)rk;
	if (level <= 3 && strcmp(what, "FAIL") != 0)
		fprintf(stderr, "librdkafka: %s%s%s%s\n", text, name == NULL ? "" : " (see ", name == NULL ? "" : name,
		    name == NULL ? "" : ")");
}

/* "no key", "key: 1 byte" or "key: 7 bytes". */
static const char *
size_text(char to[static 40], const char *name, const void *data, size_t len)
{
	if (data == NULL)
		snprintf(to, 40, "no %s", name);
	else
		snprintf(to, 40, "%s: %zu byte%s", name, len, len == 1 ? "" : "s");
	return to;
}

static void
on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque)
{
	struct cmd_rd_state *s = opaque;
	bool has_cause = m->err == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT && s->last_error[0] != '\0';
	char key[40], value[40];

	(void)rk;
	if (m->err != 0 && s->lost++ < 20 && !s->quiet)
		cmd_fail(s->a, "a record for topic %s (%s, %s) was not delivered: %s%s%s",
		    s->topic == NULL ? "?" : s->topic, size_text(key, "key", m->key, m->key_len),
		    size_text(value, "value", m->payload, m->len), cmd_rd(s->a)->err2str(m->err),
		    has_cause ? "; last broker error: " : "", has_cause ? s->last_error : "");
	if (m->err == 0) {
		s->done++;
		s->stalled_ms = 0;
		if (stopped)
			alarm((unsigned)grace_s);
	}
	if (s->delivered != NULL)
		s->delivered(s->arg, m);
}

static int
on_stats(rd_kafka_t *rk, char *json, size_t len, void *opaque)
{
	struct cmd_rd_state *s = opaque;

	(void)rk;
	rk_mem_put(s->statistics);
	s->statistics = rk_mem_str(json, len);
	return 0;
}

rd_kafka_conf_t *
cmd_rd_conf(const struct cmd_args *a, const struct cmd_props *props, struct cmd_rd_state *s)
{
	const struct cmd_rd *rd = cmd_rd(a);
	rd_kafka_conf_t *conf;

	if (rd == NULL)
		return NULL;
	conf = rd->conf_new();
	s->a = a;
	s->props = props;
	rd->conf_set_opaque(conf, s);
	rd->conf_set_error_cb(conf, on_error);
	rd->conf_set_log_cb(conf, on_log);
	rd->conf_set_stats_cb(conf, on_stats);
	if (s->rebalance != NULL)
		rd->conf_set_rebalance_cb(conf, s->rebalance);
	cmd_token_lend(rd, conf, props);
	if (cmd_rd_put(s, rd, conf, props))
		return conf;
	rd->conf_destroy(conf);
	return NULL;
}

/* Kafka's producer is idempotent unless it is told otherwise or acks forbids it. Where the cluster
 * cannot do that, one batch at a time keeps the order when one has to be sent again. */
static void
keep_order(const struct cmd_rd *rd, rd_kafka_conf_t *conf, const struct cmd_props *props, bool cluster_can)
{
	const char *acks = cmd_props_get(props, "acks"), *retries = cmd_props_get(props, "retries");
	const char *flight = cmd_props_get(props, "max.in.flight.requests.per.connection");
	bool may = (acks == NULL || strcmp(acks, "all") == 0 || strcmp(acks, "-1") == 0)
		   && (retries == NULL || strcmp(retries, "0") != 0)
		   && (flight == NULL || strtol(flight, NULL, 10) <= 5);

	if (cmd_props_get(props, "enable.idempotence") != NULL
	    || cmd_props_get(props, "transactional.id") != NULL)
		return;
	if (cluster_can && may)
		rd->conf_set(conf, "enable.idempotence", "true", NULL, 0);
	else if (flight == NULL)
		rd->conf_set(conf, "max.in.flight.requests.per.connection", "1", NULL, 0);
}

/* By a mechanism that our own client may not have. */
static bool
logs_in_otherwise(const struct cmd_props *p)
{
	const char *protocol = cmd_props_get(p, "security.protocol"), *by = cmd_props_get(p, "sasl.mechanism");

	by = by != NULL ? by : cmd_props_get(p, "sasl.mechanisms");
	return protocol != NULL && strncasecmp(protocol, "SASL_", 5) == 0
	       && (by == NULL || (strcmp(by, "PLAIN") != 0 && strncmp(by, "SCRAM-", 6) != 0 && !cmd_token_wanted(p)));
}

/* Our own client looks first: it has words for what is wrong, and does not try for ever. */
static bool
reachable(const struct cmd_args *a, const struct cmd_rd *rd, rd_kafka_conf_t *conf, const struct cmd_props *props,
    const struct cmd_rd_state *s)
{
	struct cmd_client c;
	int16_t min, max;
	bool ok;

	if (logs_in_otherwise(props)) {
		if (s->ordered)
			keep_order(rd, conf, props, true);
		return true;
	}
	ok = cmd_client_open_as(&c, cmd_props_get(props, "bootstrap.servers"), props, false);
	if (!ok)
		cmd_fail(a, "%s", c.why);
	else if (s->grouped && !(ok = cmd_client_knows(&c, KP_JOIN_GROUP, &min, &max)))
		cmd_fail(a, "this cluster does not support consumer groups: omit --group to read all partitions");
	if (ok && s->ordered)
		keep_order(rd, conf, props, cmd_client_knows(&c, KP_INIT_PRODUCER_ID, &min, &max));
	cmd_client_close(&c);
	return ok;
}

/* Records go where Kafka's clients put them. */
static void
partition(struct cmd_props *props, struct cmd_rd_spread *s)
{
	const char *batch = cmd_props_get(props, "batch.size");
	int64_t n;

	s->batch = batch != NULL && rk_str_int(rk_str_of(batch), &n) ? rk_max(n, 1) : 16384;
	if (!cmd_props_true(props, "partitioner.ignore.keys", false))
		cmd_props_set(props, "partitioner", "murmur2_random");
}

rd_kafka_t *
cmd_rd_open(
    const struct cmd_args *a, rd_kafka_type_t type, struct cmd_props *props, struct cmd_rd_state *s)
{
	const struct cmd_rd *rd = cmd_rd(a);
	rd_kafka_conf_t *conf;
	rd_kafka_t *rk;
	char why[300];

	cmd_props_unquote(props);
	if (type == RD_KAFKA_PRODUCER && cmd_props_get(props, "partitioner") == NULL)
		partition(props, &s->spread);
	if (type == RD_KAFKA_CONSUMER && cmd_props_get(props, "check.crcs") == NULL)
		cmd_props_set(props, "check.crcs", "true"); /* Kafka's default, but not librdkafka's */
	if (rd == NULL || (conf = cmd_rd_conf(a, props, s)) == NULL)
		return NULL;
	if (!reachable(a, rd, conf, props, s)) {
		rd->conf_destroy(conf);
		return NULL;
	}
	if (type == RD_KAFKA_PRODUCER)
		rd->conf_set_dr_msg_cb(conf, on_delivery);
	rk = rd->new (type, conf, why, sizeof why);
	if (rk == NULL) {
		const char *name = cmd_rd_java_name(why);
		cmd_fail(a, "invalid client configuration: %s%s%s%s", why, name == NULL ? "" : " (see ",
		    name == NULL ? "" : name, name == NULL ? "" : ")");
		rd->conf_destroy(conf);
		return NULL;
	}
	if (!rk_str_int(rk_str_of(cmd_props_get(props, "linger.ms")), &s->linger_ms))
		s->linger_ms = 0;
	cmd_token_start(rd, rk, props);
	cmd_rd_listen();
	return rk;
}

void
cmd_rd_consumer_error(const struct cmd_rd *rd, struct cmd_rd_state *s, const rd_kafka_message_t *m)
{
	const char *text = m->payload != NULL ? m->payload : rd->err2str(m->err);
	bool unreadable = m->err == RD_KAFKA_RESP_ERR__BAD_MSG || m->err == RD_KAFKA_RESP_ERR__BAD_COMPRESSION
	    || m->err == RD_KAFKA_RESP_ERR__NOT_IMPLEMENTED;

	if (!unreadable || m->rkt == NULL) {
		s->failed |= m->err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET; /* the partition is not read any more */
		cmd_fail(s->a, "%s", text);
		return;
	}
	s->failed = true;
	cmd_fail(s->a, "cannot read a batch of %s-%d: %s. See \"Damaged records\" in doc/recovery.md%s",
	    rd->topic_name(m->rkt), m->partition, text, m->err != RD_KAFKA_RESP_ERR__BAD_COMPRESSION ? ""
	    : ", or raise receive.message.max.bytes if the batch is very large when decompressed");
}

/* Gives every partition that has neither a position nor a committed offset its start, and commits that. Otherwise the
 * group's next run would start at a later end, and skip the records in between. */
static bool
commit_starts(const struct cmd_rd *rd, rd_kafka_t *rk, const struct cmd_rd_state *s,
    const rd_kafka_topic_partition_list_t *assigned)
{
	rd_kafka_topic_partition_list_t *unread = rd->topic_partition_list_new(0), *starts = rd->topic_partition_list_new(0);
	rd_kafka_resp_err_t e = 0;

	for (const rd_kafka_topic_partition_t *p = assigned->elems; p < assigned->elems + assigned->cnt; p++)
		if (p->offset < 0)
			rd->topic_partition_list_add(unread, p->topic, p->partition);
	if (unread->cnt > 0)
		e = rd->committed(rk, unread, START_TIMEOUT_MS);
	for (const rd_kafka_topic_partition_t *p = unread->elems; e == 0 && p < unread->elems + unread->cnt; p++) {
		bool is_old = s->old_partitions == NULL
		    || rd->topic_partition_list_find(s->old_partitions, p->topic, p->partition) != NULL;
		if ((e = p->err) == 0 && p->offset < 0)
			rd->topic_partition_list_add(starts, p->topic, p->partition)->offset =
			    is_old ? s->start : RD_KAFKA_OFFSET_BEGINNING;
	}
	if (e == 0 && starts->cnt > 0)
		e = rd->offsets_for_times(rk, starts, START_TIMEOUT_MS);
	for (int i = 0; e == 0 && i < starts->cnt; i++)
		e = starts->elems[i].err;
	if (e == 0 && starts->cnt > 0)
		e = rd->commit(rk, starts, 0);
	if (e != 0 && e != RD_KAFKA_RESP_ERR_REBALANCE_IN_PROGRESS && e != RD_KAFKA_RESP_ERR_ILLEGAL_GENERATION)
		cmd_fail(s->a, "cannot commit where the group starts: %s (retrying)", rd->err2str(e));
	rd->topic_partition_list_destroy(unread);
	rd->topic_partition_list_destroy(starts);
	return e == 0;
}

void
cmd_rd_commit_starts(const struct cmd_rd *rd, rd_kafka_t *rk, struct cmd_rd_state *s)
{
	rd_kafka_topic_partition_list_t *assigned;

	if (s->start == 0 || (s->starts_due_ms == 0 && s->rebalance != NULL) || cmd_now_ms() < s->starts_due_ms
	    || rd->assignment(rk, &assigned) != RD_KAFKA_RESP_ERR_NO_ERROR)
		return;
	bool done = rd->position(rk, assigned) == RD_KAFKA_RESP_ERR_NO_ERROR && commit_starts(rd, rk, s, assigned);
	s->starts_due_ms = !done ? cmd_now_ms() + START_RETRY_MS : s->rebalance == NULL ? cmd_now_ms() + START_POLL_MS : 0;
	rd->topic_partition_list_destroy(assigned);
}

void
cmd_rd_rebalance(rd_kafka_t *rk, rd_kafka_resp_err_t e, rd_kafka_topic_partition_list_t *list, void *state)
{
	struct cmd_rd_state *s = state;
	const struct cmd_rd *rd = cmd_rd(s->a);
	bool assigned = e == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;

	if (assigned && s->start != 0 && !commit_starts(rd, rk, s, list))
		s->starts_due_ms = cmd_now_ms();
	if (strcmp(rd->rebalance_protocol(rk), "COOPERATIVE") != 0) {
		rd->assign(rk, assigned ? list : NULL);
		return;
	}
	rd_kafka_error_t *error = assigned ? rd->incremental_assign(rk, list) : rd->incremental_unassign(rk, list);
	if (error != NULL)
		rd->error_destroy(error);
}

/* While it closes, librdkafka discards the prefetched records, but commits the offsets of the transaction markers among
 * them. A pause invalidates both. */
void
cmd_rd_consumer_close(const struct cmd_rd *rd, rd_kafka_t *rk)
{
	rd_kafka_topic_partition_list_t *assigned;

	if (rd->assignment(rk, &assigned) == RD_KAFKA_RESP_ERR_NO_ERROR) {
		rd->pause_partitions(rk, assigned);
		rd->topic_partition_list_destroy(assigned);
	}
	rd->consumer_close(rk);
}

static void
abandon(const struct cmd_rd *rd, rd_kafka_t *rk, struct cmd_rd_state *s)
{
	uint64_t before = s->lost;

	s->abandoned = s->quiet = true;
	rd->purge(rk, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
	rd->flush(rk, 1000);
	cmd_fail(s->a, "stopped by a signal while the brokers do not respond; unacknowledged records, which may be lost: "
	    "%" PRIu64, s->lost - before);
}

bool
cmd_rd_keep_waiting(const struct cmd_rd *rd, rd_kafka_t *rk, struct cmd_rd_state *s)
{
	int64_t now = cmd_now_ms();

	if (s->failed || s->abandoned)
		return false;
	if (s->stalled_ms == 0 || rd->outq_len(rk) == 0) {
		s->stalled_ms = rd->outq_len(rk) == 0 ? 0 : now;
		return true;
	}
	if (stopped && now - s->stalled_ms - STALL_MS >= s->linger_ms) {
		abandon(rd, rk, s);
		return false;
	}
	if (now - s->stalled_ms - STALL_MS >= s->linger_ms && now >= s->next_stall_notice_ms) {
		s->next_stall_notice_ms = now + NOTICE_INTERVAL_MS;
		cmd_fail(s->a, "no record was acknowledged for %" PRId64 " s; retrying until delivery.timeout.ms expires%s%s",
		    (now - s->stalled_ms) / 1000, s->last_error[0] == '\0' ? "" : "; last broker error: ", s->last_error);
	}
	return true;
}

void
cmd_rd_flush(const struct cmd_rd *rd, rd_kafka_t *rk, struct cmd_rd_state *s)
{
	/* A flush sends at once, so time that the records have lingered is no stall. */
	if (s->linger_ms > 0 && cmd_now_ms() - s->stalled_ms < s->linger_ms)
		s->stalled_ms = 0;
	int64_t linger_ms = s->linger_ms;
	s->linger_ms = 0;
	while (cmd_rd_keep_waiting(rd, rk, s) && rd->outq_len(rk) > 0)
		rd->flush(rk, 100);
	s->linger_ms = linger_ms;
}
