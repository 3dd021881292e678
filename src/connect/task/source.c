/* source.c - a source task's session: it polls the plugin, sends the records and commits the offsets.
 *
 * A commit takes the checkpoints, waits until Kafka has acknowledged every record, stores the offsets, and only
 * then tells the plugin. With exactly-once, the records and the offsets are one transaction. Any failed send ends
 * the session without a commit, so no offset can pass a missing record. */
#include "src/connect/kafka/client.h"
#include "src/connect/kafka/topic_log.h"
#include "src/connect/task/offsets.h"
#include "src/connect/task/runner.h"

enum {
	BUFFER_BYTES = 4 << 20, /* of unacknowledged records, unless buffer.memory is set */
	RECORD_OVERHEAD = 300,
	STEP_MS = 100, /* the longest wait in librdkafka */
	LINGER_MS = 300000, /* see await_delivery */
	STALLED_MS = 5000,
	POLL_TRANSACTION_MS = 100,
	/* A snapshot is one transaction, so this is the brokers' default limit; Java's default is the fallback. */
	LONG_TRANSACTION_MS = 900000,
	SHORT_TRANSACTION_MS = 60000
};

struct topic {
	struct rk_node node;
	struct rk_str name;
	rd_kafka_topic_t *handle;
	int64_t tracked_ms;
};

struct source {
	struct connect_client producer; /* must be first */
	struct connect_session *session;
	struct connect_error *error;
	struct connect_offsets offsets;
	struct rk_map topics;
	struct connect_buffer key, value, header;
	int64_t unacknowledged_bytes, buffer_bytes;
	int64_t now_ms, next_commit_ms, interval_ms;
	int64_t next_flush_ms;
	int64_t waiting_since_ms; /* for a delivery; 0: it does not wait */
	bool is_stalled;          /* the status says so */
	bool exactly_once, commits_each_poll;
	int64_t transaction_started_ms; /* 0: none is open */
	int64_t transaction_timeout_ms;
	bool *is_ours; /* for each offset: this session has set it */
	uint32_t ours_count;
};

static struct source *
source_of(struct connect_session *s)
{
	return s->task->loop;
}

/* --- the producer */

static bool
is_healthy(struct source *src)
{
	if (src->producer.has_failed) {
		*src->error = src->producer.failure;
		return connect_wrap(src->error, "Cannot write to Kafka");
	}
	return connect_session_is_owner(src->session) || connect_retry(src->error, "Another worker may have taken the task");
}

static bool
is_record_error(rd_kafka_resp_err_t code)
{
	return code == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE || code == RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE;
}

static void
on_delivery(rd_kafka_t *handle, const rd_kafka_message_t *m, void *client)
{
	struct source *src = client;
	char text[600];

	(void)handle;
	src->waiting_since_ms = 0;
	if (src->is_stalled)
		connect_session_started(src->session);
	src->is_stalled = false;
	src->unacknowledged_bytes -= (intptr_t)m->_private;
	if (m->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
		if (m->_private != NULL) /* it is no offset */
			connect_session_count(src->session, CONNECT_METRIC_WRITTEN);
		return;
	}
	/* The brokers reject whole batches, so errors.tolerance must not skip these records. */
	snprintf(text, sizeof text, "Topic %s: %s%s", rd_kafka_topic_name(m->rkt), rd_kafka_err2str(m->err),
	    is_record_error(m->err) ? ". Raise the topic's max.message.bytes, or lower producer.override.batch.size" : "");
	connect_client_note_failure(&src->producer, m->err, text);
}

static bool
keep_waiting(struct source *src)
{
	if (connect_session_ops(src->session)->keep_alive != NULL && src->session->state != NULL)
		connect_session_ops(src->session)->keep_alive(src->session);
	return is_healthy(src);
}

/* Sends the batches that are not full. True: all records were delivered. */
static bool
flush_briefly(struct source *src)
{
	src->next_flush_ms = host_clock_ms() + STEP_MS;
	return rd_kafka_flush(src->producer.handle, 1) == RD_KAFKA_RESP_ERR_NO_ERROR;
}

/* Waits a while for a delivery. True: all records were delivered.
 *
 * librdkafka's idempotent producer busy-waits while a batch is due and its partition has a request in flight, so a slow
 * broker would cost a whole core. With a long linger.ms, a batch is only due during these brief flushes. */
static bool
await_delivery(struct source *src)
{
	if (flush_briefly(src)) {
		src->waiting_since_ms = 0;
		return true;
	}
	if (src->waiting_since_ms == 0)
		src->waiting_since_ms = host_clock_ms();
	int64_t waited_ms = host_clock_ms() - src->waiting_since_ms;
	if (waited_ms > STALLED_MS) {
		src->is_stalled = true;
		connect_session_stalled(src->session, "Kafka does not acknowledge the records. Check the brokers");
	}
	rd_kafka_poll(src->producer.handle, (int)rk_min(waited_ms + 1, STEP_MS));
	return false;
}

int64_t
connect_source_send_pending(struct connect_session *s)
{
	struct source *src = source_of(s);

	if (src->unacknowledged_bytes > 0 && host_clock_ms() >= src->next_flush_ms)
		flush_briefly(src);
	return src->unacknowledged_bytes > 0 ? src->next_flush_ms : INT64_MAX;
}

static bool
drain(struct source *src)
{
	while (!await_delivery(src))
		if (!keep_waiting(src))
			return false;
	return is_healthy(src);
}

/* Repeats a transactional call while librdkafka says that it may be resumed. */
static bool
transact(struct source *src, rd_kafka_error_t *(*call)(rd_kafka_t *, int), const char *what, rd_kafka_resp_err_t *code)
{
	for (rd_kafka_error_t *error; (error = call(src->producer.handle, 10 * STEP_MS)) != NULL;) {
		bool again = rd_kafka_error_is_retriable(error);
		*code = rd_kafka_error_code(error);
		connect_client_error(src->error, *code, rd_kafka_error_string(error));
		rd_kafka_error_destroy(error);
		if (!again)
			return connect_wrap(src->error, "Cannot %s", what);
		if (!keep_waiting(src))
			return false;
	}
	return true;
}

static bool
begin_transaction(struct source *src)
{
	if (!src->exactly_once || src->transaction_started_ms != 0)
		return true;
	rd_kafka_error_t *error = rd_kafka_begin_transaction(src->producer.handle);
	if (error == NULL) {
		src->transaction_started_ms = host_clock_ms();
		return true;
	}
	connect_retry(src->error, "Cannot begin a transaction: %s", rd_kafka_error_string(error));
	rd_kafka_error_destroy(error);
	return false;
}

static int64_t
number_of(const struct cmd_props *props, const char *key, int64_t fallback)
{
	int64_t n;

	return rk_str_int(rk_str_trim(rk_str_of(cmd_props_get(props, key))), &n) ? n : fallback;
}

static bool
open_producer(struct source *src, int64_t transaction_ms)
{
	struct connect_session *s = src->session;
	struct rk_arena *a = &s->connector.arena;
	struct cmd_props *p = &src->producer.props;

	src->producer = (struct connect_client){ .name = s->id, .delivered = on_delivery };
	connect_connector_client(&s->connector, "producer", p);
	src->buffer_bytes = rk_min(number_of(p, "buffer.memory", BUFFER_BYTES), 1 << 30);
	src->transaction_timeout_ms = number_of(p, "transaction.timeout.ms", transaction_ms);
	/* The session bounds the queue itself, because librdkafka never accepts a record that is larger than its limit. */
	cmd_props_set(p, "buffer.memory", "2000000000");
	cmd_props_set(p, "queue.buffering.max.messages", "10000000");
	connect_props_default(p, "client.id", connect_print(a, "connector-producer-%s", s->id));
	connect_props_default(p, "max.request.size", "1048576");
	cmd_props_set(p, "linger.ms", connect_print(a, "%" PRId64, rk_min(LINGER_MS, src->transaction_timeout_ms / 2)));
	connect_props_default(p, "sticky.partitioning.linger.ms", "200"); /* its default follows linger.ms */
	if (!cmd_props_true(p, "partitioner.ignore.keys", false))
		cmd_props_set(p, "partitioner", "murmur2_random");
	/* An offset is only stored for acknowledged records, in order, so these are not the user's to weaken. */
	cmd_props_set(p, "acks", "all");
	cmd_props_set(p, "enable.idempotence", "true");
	cmd_props_set(p, "retries", "2147483647");
	cmd_props_set(p, "max.in.flight.requests.per.connection", "5");
	cmd_props_set(p, "delivery.timeout.ms",
	    connect_print(a, "%" PRId64, src->exactly_once ? src->transaction_timeout_ms : 0));
	if (src->exactly_once) {
		cmd_props_set(p, "transactional.id", connect_connector_transactional_id(&s->connector, s->index));
		cmd_props_set(p, "transaction.timeout.ms", connect_print(a, "%" PRId64, src->transaction_timeout_ms));
	}
	return connect_client_open(&src->producer, src->error);
}

/* With exactly-once this fences the task's predecessor, so the offsets must be read afterwards. */
static bool
start_producer(struct source *src)
{
	struct connect_task *t = src->session->task;
	rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR_NO_ERROR;

	if (!open_producer(src, LONG_TRANSACTION_MS))
		return false;
	if (!src->exactly_once)
		return true;
	if (!transact(src, rd_kafka_init_transactions, "initialize transactions", &code)) {
		if (code != RD_KAFKA_RESP_ERR_INVALID_TRANSACTION_TIMEOUT)
			return false;
		connect_client_close(&src->producer);
		if (!open_producer(src, SHORT_TRANSACTION_MS)
		    || !transact(src, rd_kafka_init_transactions, "initialize transactions", &code))
			return false;
	}
	return t->runtime->is_current(t->runtime, t->name, t->version, src->error);
}

/* --- sending */

static bool
is_topic_name(struct rk_str name)
{
	for (int32_t i = 0; i < name.len; i++)
		if (name.at[i] == '\0' || !strchr("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-", name.at[i]))
			return false;
	return name.len > 0 && name.len <= 249;
}

static struct topic *
known_topic(struct source *src, struct rk_str name)
{
	struct rk_node *n = rk_map_first(&src->topics, rk_hash(name.at, (size_t)name.len, 0));

	while (n != NULL && !rk_str_eq(rk_of(n, struct topic, node)->name, name))
		n = rk_map_next(n);
	return n == NULL ? NULL : rk_of(n, struct topic, node);
}

static struct topic *
add_topic(struct source *src, struct rk_str name)
{
	struct connect_connector *c = &src->session->connector;
	struct topic *t = connect_new(&c->arena, struct topic);

	t->name = rk_arena_str(&c->arena, name);
	flush_briefly(src); /* creating a topic can take seconds */
	if (!connect_connector_create_topic(c, t->name.at, src->error))
		return NULL;
	if ((t->handle = rd_kafka_topic_new(src->producer.handle, t->name.at, NULL)) == NULL) {
		connect_client_error(src->error, rd_kafka_last_error(), NULL);
		return NULL;
	}
	rk_map_add(&src->topics, &t->node, rk_hash(name.at, (size_t)name.len, 0));
	/* Otherwise librdkafka may look up the leaders only at its next scan, a second later. */
	const struct rd_kafka_metadata *metadata;
	if (rd_kafka_metadata(src->producer.handle, 0, t->handle, &metadata, 10 * STEP_MS) == RD_KAFKA_RESP_ERR_NO_ERROR)
		rd_kafka_metadata_destroy(metadata);
	return t;
}

/* Returns the null string for a null, and also after an error, which sets *good to false. */
static struct rk_str
encode(struct source *src, const struct connect_converter *v, struct connect_datum d, struct connect_buffer *b,
    bool *good)
{
	struct connect_attempts attempts = { 0 };
	bool is_null = false;

	do {
		connect_buffer_clear(b);
		*good = v->ops->encode(v->state, &src->session->context, d, b, &is_null)
		    && (b->len <= INT32_MAX || connect_fail(src->error, "The result is larger than 2 GiB"));
	} while (connect_session_again(src->session, *good, &attempts));
	return is_null || !*good ? RK_STR_NULL : connect_buffer_str(b);
}

struct message {
	struct rk_str key, value;
	rd_kafka_headers_t *headers;
	int64_t bytes;
};

static bool
convert(struct source *src, const struct connect_record *r, struct message *m, struct connect_failure *f)
{
	const struct connect_connector *c = &src->session->connector;
	bool good;

	src->session->context.topic = r->topic;
	*f = (struct connect_failure){ "KEY_CONVERTER", c->key.plugin->name, r };
	m->key = encode(src, &c->key, r->key, &src->key, &good);
	if (!good)
		return false;
	*f = (struct connect_failure){ "VALUE_CONVERTER", c->value.plugin->name, r };
	m->value = encode(src, &c->value, r->value, &src->value, &good);
	if (!good)
		return false;
	*f = (struct connect_failure){ "HEADER_CONVERTER", c->header.plugin->name, r };
	m->bytes = RECORD_OVERHEAD + (int64_t)m->key.len + m->value.len;
	m->headers = r->header_count == 0 ? NULL : rd_kafka_headers_new(r->header_count);
	for (uint32_t i = 0; good && i < r->header_count; i++) {
		struct rk_str value = encode(src, &c->header, r->headers[i].datum, &src->header, &good);
		rd_kafka_header_add(m->headers, r->headers[i].name.at, r->headers[i].name.len, value.at, rk_max(value.len, 0));
		m->bytes += r->headers[i].name.len + value.len;
	}
	return good;
}

/* librdkafka takes the headers if this succeeds. */
static rd_kafka_resp_err_t
produce(struct source *src, rd_kafka_topic_t *topic, int32_t partition, int64_t timestamp_ms, struct message *m)
{
	const rd_kafka_vu_t fields[] = {
		{ RD_KAFKA_VTYPE_RKT, .u.rkt = topic },
		{ RD_KAFKA_VTYPE_PARTITION, .u.i32 = partition < 0 ? RD_KAFKA_PARTITION_UA : partition },
		{ RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY },
		{ RD_KAFKA_VTYPE_KEY, .u.mem = { (void *)m->key.at, (size_t)rk_max(m->key.len, 0) } },
		{ RD_KAFKA_VTYPE_VALUE, .u.mem = { (void *)m->value.at, (size_t)rk_max(m->value.len, 0) } },
		{ RD_KAFKA_VTYPE_TIMESTAMP, .u.i64 = rk_max(timestamp_ms, 0) }, /* 0 is now */
		{ RD_KAFKA_VTYPE_OPAQUE, .u.ptr = (void *)(intptr_t)m->bytes },
		{ RD_KAFKA_VTYPE_HEADERS, .u.headers = m->headers },
	};
	rd_kafka_error_t *error = rd_kafka_produceva(src->producer.handle, fields, rk_countof(fields) - (m->headers == NULL));

	if (error == NULL) {
		m->headers = NULL;
		src->unacknowledged_bytes += m->bytes;
		return RD_KAFKA_RESP_ERR_NO_ERROR;
	}
	rd_kafka_resp_err_t code = rd_kafka_error_code(error);
	rd_kafka_error_destroy(error);
	rd_kafka_poll(src->producer.handle, 0); /* a failed delivery is the better explanation */
	if (is_healthy(src))
		connect_client_error(src->error, code, NULL);
	return code;
}

static bool
send_record(struct source *src, const struct connect_record *r, struct message *m)
{
	struct connect_failure failure = { "KAFKA_PRODUCE", "org.apache.kafka.clients.producer.KafkaProducer", r };
	struct topic *t = known_topic(src, r->topic);

	if (t == NULL && !is_topic_name(r->topic)) {
		connect_fail(src->error, "A topic name must have 1 to 249 letters, digits, dots, underscores or hyphens");
		return connect_session_tolerate(src->session, failure);
	}
	if (t == NULL && (t = add_topic(src, r->topic)) == NULL)
		return false;
	if (t->tracked_ms != src->now_ms) {
		t->tracked_ms = src->now_ms;
		connect_session_track(src->session, t->name.at, src->now_ms);
	}
	for (int waits = 0; src->unacknowledged_bytes > 0 && src->unacknowledged_bytes + m->bytes > src->buffer_bytes;
	     waits++) {
		/* The first wait leaves batches to fill. Later ones also send those that linger. */
		if (waits == 0)
			rd_kafka_poll(src->producer.handle, 10);
		else
			await_delivery(src);
		if (!keep_waiting(src))
			return false;
	}
	if (!begin_transaction(src))
		return false;
	rd_kafka_resp_err_t code = produce(src, t->handle, r->partition, r->timestamp_ms, m);
	if (!is_record_error(code) || src->producer.has_failed)
		return code == RD_KAFKA_RESP_ERR_NO_ERROR;
	connect_fail(src->error,
	    "It has about %" PRId64 " bytes. Raise producer.override.max.request.size and the topic's max.message.bytes",
	    m->bytes);
	return connect_session_tolerate(src->session, failure);
}

bool
connect_source_emit(struct connect_session *s, struct connect_record *r)
{
	struct connect_failure failure = { "TRANSFORMATION", NULL, r };
	struct message m = { 0 };

	connect_session_count(s, CONNECT_METRIC_READ);
	r->offset = -1;
	bool good = connect_chain_apply(&s->connector.chain, &s->context, r, &failure.class_name)
	    && (r->is_dropped || convert(source_of(s), r, &m, &failure));
	good = !good ? connect_session_tolerate(s, failure) : r->is_dropped || send_record(source_of(s), r, &m);
	if (m.headers != NULL)
		rd_kafka_headers_destroy(m.headers);
	return good;
}

/* --- offsets */

const struct rk_json *
connect_source_offset(struct connect_session *s, const char *partition)
{
	return connect_offsets_get(&source_of(s)->offsets, &s->connector.arena, partition);
}

void
connect_source_put_offsets(struct connect_session *s, struct connect_buffer *b)
{
	connect_offsets_put_json(&source_of(s)->offsets, b);
}

bool
connect_source_checkpoint(struct connect_session *s, struct rk_str partition, struct rk_str offset)
{
	struct source *src = source_of(s);
	struct rk_arena a = CONNECT_ARENA;
	const struct rk_json *key = connect_json_parse(&a, partition, src->error);
	const struct rk_json *value = key == NULL ? NULL : connect_json_parse(&a, offset, src->error);
	bool good = value != NULL && connect_offsets_set(&src->offsets, key, value, src->error);

	while (src->ours_count < src->offsets.count)
		connect_append(&s->connector.arena, src->is_ours, src->ours_count) = false;
	if (good)
		src->is_ours[connect_offsets_find(&src->offsets, key, src->error) - src->offsets.at] = true;
	rk_arena_free(&a);
	return good;
}

/* A write that timed out, ours or a replaced worker's, may arrive late and overwrite a newer offset. This finds such
 * offsets, so that the commit writes them again. */
static void
find_overwritten(struct source *src)
{
	struct connect_table *table = connect_offsets_primary(&src->offsets);
	struct rk_arena a = CONNECT_ARENA;
	struct connect_error e;
	bool is_synced = false;

	for (uint32_t i = 0; i < src->ours_count; i++) {
		struct connect_offset *o = &src->offsets.at[i];
		if (!src->is_ours[i] || o->is_changed)
			continue;
		if (!is_synced && !(is_synced = connect_table_sync(table, 0, &e)))
			break;
		o->is_changed = !rk_str_eq(connect_table_get(table, &a, o->key).value, rk_str_of(o->value));
		rk_arena_reset(&a);
	}
	rk_arena_free(&a);
}

static bool
commit_transaction(struct source *src, struct connect_entries changes)
{
	rd_kafka_topic_t *topic = rd_kafka_topic_new(src->producer.handle, src->offsets.topic, NULL);
	int32_t partitions = connect_table_partitions(connect_offsets_primary(&src->offsets));
	rd_kafka_resp_err_t code;
	bool good = topic == NULL ? connect_client_error(src->error, rd_kafka_last_error(), NULL) : begin_transaction(src);

	for (uint32_t i = 0; good && i < changes.count; i++)
		good = produce(src, topic, connect_key_partition(changes.at[i].key, partitions), -1,
		           &(struct message){ changes.at[i].key, changes.at[i].value, NULL, 0 })
		    == RD_KAFKA_RESP_ERR_NO_ERROR;
	if (topic != NULL)
		rd_kafka_topic_destroy(topic);
	if (!good || !drain(src) || !transact(src, rd_kafka_commit_transaction, "commit the transaction", &code))
		return false;
	src->transaction_started_ms = 0;
	connect_offsets_stored(&src->offsets);
	return true;
}

static bool
store_offsets(struct source *src)
{
	int64_t timeout_ms = src->session->connector.settings->flush_timeout_ms;

	while (drain(src)) {
		if (connect_offsets_store(&src->offsets, timeout_ms, src->error))
			return true;
		if (!src->error->retriable || connect_session_is_stopping(src->session) || !keep_waiting(src))
			break;
		rk_say(RK_WARN, "Task %s cannot store its offsets; retrying: %s", src->session->id, src->error->text);
		host_sleep_ms(10 * STEP_MS);
	}
	return false;
}

bool
connect_source_commit(struct connect_session *s)
{
	const struct connect_connector_ops *ops = connect_session_ops(s);
	struct source *src = source_of(s);
	struct rk_arena a = CONNECT_ARENA;

	src->next_commit_ms = host_clock_ms() + src->interval_ms;
	if (ops->checkpoint != NULL && !ops->checkpoint(s))
		return false;
	if (!src->exactly_once && s->connector.settings->is_distributed)
		find_overwritten(src);
	struct connect_entries changes = connect_offsets_changes(&src->offsets, &a);
	bool has_work = changes.count > 0 || src->transaction_started_ms != 0;
	bool good = !has_work ? drain(src) : src->exactly_once ? commit_transaction(src, changes) : store_offsets(src);
	rk_arena_free(&a);
	if (good && has_work)
		connect_session_count(s, CONNECT_METRIC_COMMITS);
	/* A successor may have read the older offset meanwhile, so only the owner may tell the external system. */
	return good && is_healthy(src) && (ops->committed == NULL || ops->committed(s));
}

/* --- the loop */

static bool
may_commit(struct source *src)
{
	const struct connect_connector_ops *ops = connect_session_ops(src->session);

	return !src->exactly_once || ops->can_commit == NULL || ops->can_commit(src->session);
}

/* When the next commit is due. A transaction that cannot end at a checkpoint ends well before the broker aborts it. */
static int64_t
commit_due_ms(struct source *src, bool is_idle)
{
	int64_t started_ms = src->transaction_started_ms;
	int64_t latest_ms = started_ms == 0 ? INT64_MAX : started_ms + src->transaction_timeout_ms / 4 * 3;

	if (!may_commit(src))
		return latest_ms;
	if (started_ms != 0 && src->commits_each_poll)
		return is_idle ? 0 : started_ms + POLL_TRANSACTION_MS;
	return rk_min(src->next_commit_ms, latest_ms);
}

static bool
step(struct source *src)
{
	struct connect_session *s = src->session;
	struct connect_idle idle = { .until_ms = INT64_MAX };
	enum connect_poll result = connect_session_ops(s)->poll(s, &idle);

	if (result == CONNECT_POLL_FAILED)
		return false;
	src->now_ms = host_clock_ms();
	if (src->now_ms >= commit_due_ms(src, result == CONNECT_POLL_IDLE)) {
		if (!may_commit(src))
			rk_say(RK_WARN,
			    "Task %s commits between two checkpoints, because transaction.timeout.ms is nearly over. If it "
			    "restarts before the next checkpoint, records are repeated.",
			    s->id);
		return connect_source_commit(s);
	}
	/* While an idle source waits for acknowledgements, its next batch accumulates. */
	bool must_flush = result == CONNECT_POLL_IDLE && src->unacknowledged_bytes > 0;
	if (must_flush)
		await_delivery(src);
	else
		rd_kafka_poll(src->producer.handle, 0);
	connect_source_send_pending(s);
	if (!is_healthy(src))
		return false;
	if (result == CONNECT_POLL_IDLE && !must_flush) {
		connect_buffer_clear(&src->value);
		(void)!connect_session_wait(s, idle.watch, idle.count, rk_min(idle.until_ms, commit_due_ms(src, true)));
		src->now_ms = host_clock_ms();
	}
	return true;
}

static bool
run_plugin(struct source *src)
{
	struct connect_session *s = src->session;
	bool good = connect_session_ops(s)->start(s);

	if (good)
		connect_session_started(s);
	while (good && !connect_session_is_stopping(s))
		good = step(src);
	if (good && may_commit(src))
		good = is_healthy(src) && connect_source_commit(s);
	connect_session_ops(s)->stop(s);
	s->state = NULL;
	return good;
}

/* An open transaction would block read_committed consumers until its timeout. If this fails, the next session ends
 * it. */
static void
abort_transaction(struct source *src)
{
	if (src->transaction_started_ms != 0)
		rd_kafka_error_destroy(rd_kafka_abort_transaction(src->producer.handle, 20 * STEP_MS));
}

bool
connect_source_run(struct connect_session *s)
{
	const struct connect_config *config = &s->connector.of_kind;
	struct source *src = rk_new(struct source);

	s->task->loop = src;
	src->session = s;
	src->error = &s->context.error;
	src->exactly_once = s->connector.settings->exactly_once;
	src->commits_each_poll = connect_config_is(config, "transaction.boundary", "poll");
	src->interval_ms = src->exactly_once && !src->commits_each_poll
	        && connect_config_has(config, "transaction.boundary.interval.ms")
	    ? rk_min(rk_max(connect_config_int(config, "transaction.boundary.interval.ms"), 1), INT32_MAX)
	    : s->connector.settings->flush_interval_ms;
	src->now_ms = host_clock_ms();
	src->next_commit_ms = src->now_ms + src->interval_ms;
	bool good = start_producer(src)
	    && connect_offsets_open(&src->offsets, &s->connector, s->task->name, s->task->runtime->offsets, src->error)
	    && run_plugin(src);
	abort_transaction(src);
	for (struct rk_node *n = rk_map_walk(&src->topics, NULL); n != NULL; n = rk_map_walk(&src->topics, n))
		rd_kafka_topic_destroy(rk_of(n, struct topic, node)->handle);
	rk_map_free(&src->topics);
	connect_client_close(&src->producer);
	connect_offsets_close(&src->offsets);
	connect_buffer_free(&src->key);
	connect_buffer_free(&src->value);
	connect_buffer_free(&src->header);
	rk_mem_put(src);
	return good;
}
