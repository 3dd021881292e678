/* source.c - a source task's session: it polls the plugin, sends the records and commits the offsets.
 *
 * A commit takes the checkpoints, waits until Kafka has acknowledged every record, stores the offsets, and only
 * then tells the plugin. With exactly-once, the records and the offsets are one transaction. A failed producer ends
 * the session without a commit, so no offset can pass a missing record. */
#include "base/list.h"
#include "src/connect/kafka/producer.h"
#include "src/connect/kafka/topic_log.h"
#include "src/connect/task/offsets.h"
#include "src/connect/task/runner.h"

enum {
	/* Unless buffer.memory is set, the memory for unacknowledged records grows with the topics, so that batches fill. */
	BUFFER_BYTES_MIN = 4 << 20,
	BUFFER_BYTES_MAX = 32 << 20,
	TOPIC_BUFFER_BYTES = 32 << 10,
	FLUSH_BYTES = 900000,
	STEP_MS = 100, /* the longest wait for the producer, and the longest time that a record waits for others */
	BUSY_RECORDS = 8,
	BUSY_PAUSE_MS = 2,
	WARNING_MS = 30000,
	POLL_TRANSACTION_MS = 100
};

struct topic {
	struct rk_node node;
	struct rk_str name;
	struct connect_producer_topic *handle;
	int64_t tracked_ms;
};

struct source {
	struct connect_producer *producer;
	struct connect_progress progress; /* its pending bytes include the records that were added since */
	struct connect_admin admin;
	struct connect_session *session;
	struct connect_error *error;
	struct connect_offsets offsets;
	struct rk_map topics;
	struct connect_buffer key, value, header;
	struct rk_arena headers;
	int64_t unflushed_bytes;
	int64_t buffer_bytes; /* 0: it is not configured */
	int64_t now_ms, next_commit_ms, interval_ms;
	int64_t next_flush_ms, next_warning_ms;
	bool exactly_once, commits_each_poll;
	int64_t transaction_started_ms; /* 0: none is open */
	bool *is_ours; /* for each offset: this session has set it */
	uint32_t ours_count;
};

static struct source *
source_of(struct connect_session *s)
{
	return s->task->loop;
}

/* --- the producer */

/* A login that has worked may be in rotation. A new session reads it from its config provider again. */
static bool
has_logged_in(const struct source *src)
{
	return src->session->task->metrics[CONNECT_METRIC_WRITTEN] > 0;
}

static bool
is_healthy(struct source *src)
{
	if (src->progress.has_failed) {
		*src->error = src->progress.error;
		src->error->retriable |= src->progress.is_login_error && has_logged_in(src);
		return connect_wrap(src->error, "Cannot write to Kafka");
	}
	return connect_session_is_owner(src->session) || connect_retry(src->error, "Another worker may have taken the task");
}

static bool
keep_waiting(struct source *src)
{
	if (connect_session_ops(src->session)->keep_alive != NULL && src->session->state != NULL)
		connect_session_ops(src->session)->keep_alive(src->session);
	return is_healthy(src);
}

static void
report_stall(struct source *src)
{
	struct connect_error e = src->progress.error;

	connect_wrap(&e, "Kafka does not acknowledge the records");
	connect_session_stalled(src->session, e.text);
	if (host_clock_ms() < src->next_warning_ms)
		return;
	src->next_warning_ms = host_clock_ms() + WARNING_MS;
	rk_say(RK_WARN, "Task %s is waiting. %s", src->session->id, e.text);
}

/* Sends the added records, and waits until fewer bytes than given are pending, or none. */
static void
flush(struct source *src, int64_t bytes, int64_t wait_ms)
{
	int64_t written = src->progress.written;
	bool was_stalled = src->progress.is_stalled;

	connect_producer_flush(src->producer);
	connect_producer_await(src->producer, bytes, host_clock_ms() + wait_ms, &src->progress);
	src->unflushed_bytes = 0;
	src->next_flush_ms = host_clock_ms() + STEP_MS;
	src->session->task->metrics[CONNECT_METRIC_WRITTEN] += src->progress.written - written;
	if (src->progress.is_stalled && !src->progress.has_failed)
		report_stall(src);
	else if (was_stalled)
		connect_session_started(src->session);
}

int64_t
connect_source_send_pending(struct connect_session *s)
{
	struct source *src = source_of(s);

	if (src->progress.pending_bytes > 0 && host_clock_ms() >= src->next_flush_ms)
		flush(src, 0, 0);
	return src->progress.pending_bytes > 0 ? src->next_flush_ms : INT64_MAX;
}

static bool
drain(struct source *src)
{
	do
		flush(src, 0, STEP_MS);
	while (!src->progress.is_settled && keep_waiting(src));
	return is_healthy(src) && src->progress.is_settled;
}

/* With exactly-once this fences the task's predecessor, so the offsets must be read afterwards. */
static bool
start_producer(struct source *src)
{
	struct connect_session *s = src->session;
	struct connect_task *t = s->task;
	struct cmd_props props = { 0 };

	connect_connector_client(&s->connector, "producer", &props);
	connect_props_default(&props, "client.id", connect_print(&s->connector.arena, "connector-producer-%s", s->id));
	src->buffer_bytes = rk_min(connect_props_number(&props, "buffer.memory", 0), 1 << 30);
	src->producer = connect_producer_open(&props,
	    s->connector.settings->is_distributed ? connect_connector_transactional_id(&s->connector, s->index) : NULL,
	    src->exactly_once, &t->runtime->lease_until_ms, src->error);
	cmd_props_free(&props);
	return src->producer != NULL
	    && (!src->exactly_once || (drain(src) && t->runtime->is_current(t->runtime, t->name, t->version, src->error)));
}

/* --- sending */

static bool
is_topic_name(struct rk_str name)
{
	return name.len > 0 && name.len <= 249 && rk_str_has_only(name, RK_ALNUM "._-");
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
	t->handle = connect_producer_topic(src->producer, t->name.at);
	rk_map_add(&src->topics, &t->node, rk_hash(name.at, (size_t)name.len, 0));
	return t;
}

static bool
create_topic(struct source *src, const struct topic *t)
{
	struct connect_attempts attempts = { 0 };
	bool good;

	do {
		connect_source_send_pending(src->session);
		good = connect_connector_create_topic(&src->session->connector, &src->admin, t->name.at, src->error);
	} while (connect_session_again(src->session, good, &attempts));
	if (!good)
		src->error->retriable |= src->admin.is_login_error && has_logged_in(src);
	return good && keep_waiting(src);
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

static bool
convert(struct source *src, const struct connect_record *r, struct connect_message *m, struct connect_failure *f)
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
	rk_arena_reset(&src->headers);
	m->header_count = r->header_count;
	m->headers = connect_alloc(&src->headers, r->header_count, sizeof *m->headers);
	for (uint32_t i = 0; good && i < r->header_count; i++) {
		struct rk_str value = encode(src, &c->header, r->headers[i].datum, &src->header, &good);
		m->headers[i] = (struct kp_pair){ r->headers[i].name, rk_arena_str(&src->headers, value) };
	}
	return good;
}

static bool
await_room(struct source *src)
{
	int64_t limit = src->buffer_bytes > 0
	    ? src->buffer_bytes
	    : rk_min(BUFFER_BYTES_MIN + (int64_t)src->topics.count * TOPIC_BUFFER_BYTES, BUFFER_BYTES_MAX);

	if (src->unflushed_bytes >= rk_max(FLUSH_BYTES, limit / 5))
		flush(src, 0, 0);
	while (src->progress.pending_bytes >= limit) {
		flush(src, limit, STEP_MS);
		if (!keep_waiting(src))
			return false;
	}
	return true;
}

static bool
send_record(struct source *src, const struct connect_record *r, struct connect_message *m)
{
	struct connect_failure failure = { "KAFKA_PRODUCE", "org.apache.kafka.clients.producer.KafkaProducer", r };
	struct topic *t = known_topic(src, r->topic);

	if (t == NULL && !is_topic_name(r->topic)) {
		connect_fail(src->error, "A topic name must have 1 to 249 letters, digits, dots, underscores or hyphens");
		return connect_session_tolerate(src->session, failure);
	}
	if (t == NULL && !create_topic(src, t = add_topic(src, r->topic)))
		return false;
	if (t->tracked_ms != src->now_ms) {
		t->tracked_ms = src->now_ms;
		connect_session_track(src->session, t->name.at, src->now_ms);
	}
	m->partition = r->partition;
	m->timestamp_ms = r->timestamp_ms;
	int64_t bytes = connect_producer_add(src->producer, t->handle, m, src->error);
	if (bytes == 0)
		return connect_session_tolerate(src->session, failure);
	src->unflushed_bytes += bytes;
	src->progress.pending_bytes += bytes;
	if (src->exactly_once && src->transaction_started_ms == 0)
		src->transaction_started_ms = host_clock_ms();
	return await_room(src);
}

bool
connect_source_emit(struct connect_session *s, struct connect_record *r)
{
	struct connect_failure failure = { "TRANSFORMATION", NULL, r };
	struct connect_message m = { 0 };

	connect_session_count(s, CONNECT_METRIC_READ);
	r->offset = -1;
	bool good = connect_chain_apply(&s->connector.chain, &s->context, r, &failure.class_name)
	    && (r->is_dropped || convert(source_of(s), r, &m, &failure));
	return !good ? connect_session_tolerate(s, failure) : r->is_dropped || send_record(source_of(s), r, &m);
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
	struct topic *t = known_topic(src, rk_str_of(src->offsets.topic));
	int32_t partitions = connect_table_partitions(connect_offsets_primary(&src->offsets));

	if (t == NULL)
		t = add_topic(src, rk_str_of(src->offsets.topic));
	for (uint32_t i = 0; i < changes.count; i++) {
		struct connect_message m = { connect_key_partition(changes.at[i].key, partitions), -1, changes.at[i].key,
			changes.at[i].value, .is_uncounted = true };
		if (connect_producer_add(src->producer, t->handle, &m, src->error) == 0)
			return connect_wrap(src->error, "Cannot store an offset");
	}
	connect_producer_commit(src->producer);
	if (!drain(src))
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
	int64_t latest_ms = started_ms == 0 ? INT64_MAX : started_ms + src->progress.transaction_timeout_ms / 4 * 3;

	if (!may_commit(src))
		return latest_ms;
	if (started_ms != 0 && src->commits_each_poll)
		return is_idle ? 0 : started_ms + POLL_TRANSACTION_MS;
	return rk_min(src->next_commit_ms, latest_ms);
}

/* A task that keeps pace with a busy source would pay a read and a request for every few records. */
static void
flush_and_pause(struct source *src)
{
	int64_t written = src->progress.written, until_ms = host_clock_ms() + BUSY_PAUSE_MS;

	flush(src, 0, STEP_MS);
	if (src->progress.written - written >= BUSY_RECORDS)
		(void)!connect_session_wait(src->session, NULL, 0, until_ms);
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
	bool must_flush = result == CONNECT_POLL_IDLE && src->progress.pending_bytes > 0;
	if (must_flush)
		flush_and_pause(src);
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
	src->headers = CONNECT_ARENA;
	connect_connector_admin(&s->connector, "admin", &src->admin);
	bool good = start_producer(src)
	    && connect_offsets_open(&src->offsets, &s->connector, s->task->name, s->task->runtime->offsets, src->error)
	    && run_plugin(src);
	connect_producer_close(src->producer);
	connect_admin_free(&src->admin);
	rk_map_free(&src->topics);
	rk_arena_free(&src->headers);
	connect_offsets_close(&src->offsets);
	connect_buffer_free(&src->key);
	connect_buffer_free(&src->value);
	connect_buffer_free(&src->header);
	rk_mem_put(src);
	return good;
}
