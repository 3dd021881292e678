/* sink.c - a sink task's session: it consumes batches, passes them to the plugin, and commits the offsets.
 *
 * An offset moves from consumed to durable when the plugin and the dead-letter topic have its record, and only durable
 * offsets are committed. A session that loses its partitions ends, so it never writes for a partition that it had. */
#include "src/connect/task/dead_letters.h"
#include "src/connect/task/sink_starts.h"

enum { BATCH_RECORDS = 2000, BATCH_BYTES = 8 << 20, POLL_MAX_MS = 10000, METADATA_MS = 30000 };
enum { COMMIT_AGAIN_MS = 1000, AGAIN_MAX_MS = 60000 };

/* A list of offsets with an index, because librdkafka searches its lists linearly. */
struct offsets {
	rd_kafka_topic_partition_list_t *list;
	struct rk_arena arena;
	struct rk_set index;
};

struct sink {
	struct connect_client consumer; /* must be first */
	struct connect_session *session;
	struct connect_error *error;
	struct connect_dead_letters dead_letters;
	int wakeup; /* set by librdkafka when the consumer has something */
	rd_kafka_message_t *batch[BATCH_RECORDS];
	uint32_t count, batch_max;
	size_t bytes;
	bool is_full; /* the plugin has ended the batch */
	struct offsets consumed, durable;
	struct offsets positions; /* the consumer's, when they last became durable */
	rd_kafka_resp_err_t commit_error; /* of the last commit */
	int64_t next_commit_ms;
	bool forbids_resets; /* auto.offset.reset is not set */
	bool has_failed; /* the error is set, and the plugin must not be called again */
	/* For topics.regex, which librdkafka would match with another syntax. */
	struct connect_regex *regex;
	uint64_t subscription_hash;
	int64_t next_match_ms, match_delay_ms;
};

static struct sink *
sink_of(struct connect_session *s)
{
	return s->task->loop;
}

/* --- records */

static struct connect_record
record_of(const rd_kafka_message_t *m)
{
	return (struct connect_record){ .topic = rk_str_of(rd_kafka_topic_name(m->rkt)), .partition = m->partition,
		.timestamp_ms = rd_kafka_message_timestamp(m, NULL), .offset = m->offset };
}

/* As in Java, the dead-letter topic also gets the record that fails the task. */
static bool
reject(struct sink *k, const rd_kafka_message_t *m, const char *stage, const char *class_name)
{
	struct connect_record original = record_of(m);
	struct connect_failure f = { stage, class_name, &original };

	if (k->error->retriable || k->error->is_fatal || !connect_dead_letters_send(&k->dead_letters, k->session, m, f))
		return false;
	if (connect_session_tolerate(k->session, f))
		return true;
	(void)!connect_dead_letters_flush(&k->dead_letters, k->session);
	return false;
}

bool
connect_sink_reject(struct connect_session *s, uint32_t index)
{
	rk_assert(index < sink_of(s)->count);
	return reject(sink_of(s), sink_of(s)->batch[index], "TASK_PUT", s->connector.plugin->name);
}

uint32_t
connect_sink_index(struct connect_session *s)
{
	return sink_of(s)->count - 1;
}

const char *
connect_sink_topic(struct connect_session *s)
{
	return rd_kafka_topic_name(sink_of(s)->batch[connect_sink_index(s)]->rkt);
}

bool
connect_sink_owns_partitions(struct connect_session *s)
{
	return (connect_session_is_owner(s) && !rd_kafka_assignment_lost(sink_of(s)->consumer.handle))
	    || connect_retry(&s->context.error, "Another task may have taken the partitions");
}

int32_t
connect_sink_partition(struct connect_session *s)
{
	return sink_of(s)->batch[connect_sink_index(s)]->partition;
}

bool
connect_sink_count_partitions(struct connect_session *s, int32_t *count)
{
	const struct sink *k = sink_of(s);
	const struct rd_kafka_metadata *metadata;
	rd_kafka_resp_err_t code =
	    rd_kafka_metadata(k->consumer.handle, 0, k->batch[connect_sink_index(s)]->rkt, &metadata, POLL_MAX_MS);

	*count = 0;
	if (code == RD_KAFKA_RESP_ERR_NO_ERROR) {
		*count = metadata->topic_cnt == 1 ? metadata->topics->partition_cnt : 0;
		rd_kafka_metadata_destroy(metadata);
	}
	return *count > 0 || connect_retry(k->error, "Cannot read the metadata of the topic %s", connect_sink_topic(s));
}

/* A partition without a position has delivered nothing in this session. */
bool
connect_sink_has_read_all(struct connect_session *s)
{
	rd_kafka_t *handle = sink_of(s)->consumer.handle;
	rd_kafka_topic_partition_list_t *all;
	int64_t low, high;

	if (rd_kafka_assignment(handle, &all) != RD_KAFKA_RESP_ERR_NO_ERROR)
		return false;
	bool has = rd_kafka_position(handle, all) == RD_KAFKA_RESP_ERR_NO_ERROR;
	for (const rd_kafka_topic_partition_t *p = all->elems; has && p < all->elems + all->cnt; p++)
		has = p->offset < 0
		    || (rd_kafka_get_watermark_offsets(handle, p->topic, p->partition, &low, &high) == RD_KAFKA_RESP_ERR_NO_ERROR
		        && p->offset >= high);
	rd_kafka_topic_partition_list_destroy(all);
	return has;
}

void
connect_sink_end_batch(struct connect_session *s)
{
	sink_of(s)->is_full = true;
}

bool
connect_sink_again(struct connect_session *s, bool good, struct connect_attempts *attempts)
{
	const struct sink *k = sink_of(s);

	attempts->limit_ms = AGAIN_MAX_MS;
	if (!good && (k->dead_letters.producer.has_failed || rd_kafka_assignment_lost(k->consumer.handle)))
		return false;
	return connect_session_again(s, good, attempts);
}

static bool
decode(struct connect_session *s, const struct connect_converter *v, const void *bytes, size_t len,
    struct connect_datum *d)
{
	struct rk_str text = bytes == NULL ? RK_STR_NULL : (struct rk_str){ bytes, (int32_t)len };
	struct connect_attempts attempts = { 0 };
	bool good;

	do
		good = v->ops->decode(v->state, &s->context, text, d);
	while (connect_sink_again(s, good, &attempts));
	return good;
}

static bool
decode_headers(struct connect_session *s, const rd_kafka_message_t *m, struct connect_record *r)
{
	rd_kafka_headers_t *headers;
	const char *name;
	const void *value;
	size_t len;

	if (rd_kafka_message_headers(m, &headers) != RD_KAFKA_RESP_ERR_NO_ERROR)
		return true;
	struct connect_header *all = connect_alloc(&s->context.arena, rd_kafka_header_cnt(headers), sizeof *all);
	r->headers = all;
	for (; rd_kafka_header_get_all(headers, r->header_count, &name, &value, &len) == RD_KAFKA_RESP_ERR_NO_ERROR;
	     r->header_count++) {
		all[r->header_count].name = rk_str_of(name);
		if (!decode(s, &s->connector.header, value, len, &all[r->header_count].datum))
			return false;
	}
	return true;
}

static struct rk_str
last_header(const void *message, const char *name)
{
	rd_kafka_headers_t *headers;
	const void *value;
	size_t len;

	if (rd_kafka_message_headers(message, &headers) != RD_KAFKA_RESP_ERR_NO_ERROR
	    || rd_kafka_header_get_last(headers, name, &value, &len) != RD_KAFKA_RESP_ERR_NO_ERROR || value == NULL)
		return RK_STR_NULL;
	return (struct rk_str){ value, (int32_t)len };
}

static size_t
message_bytes(const rd_kafka_message_t *m)
{
	size_t bytes = m->key_len + m->len, len;
	rd_kafka_headers_t *headers;
	const char *name;
	const void *value;

	if (rd_kafka_message_headers(m, &headers) != RD_KAFKA_RESP_ERR_NO_ERROR)
		return bytes;
	for (size_t i = 0; rd_kafka_header_get_all(headers, i, &name, &value, &len) == RD_KAFKA_RESP_ERR_NO_ERROR; i++)
		bytes += sizeof(struct connect_header) + strlen(name) + len;
	return bytes;
}

static bool
process(struct sink *k, rd_kafka_message_t *m)
{
	struct connect_session *s = k->session;
	const struct connect_connector *c = &s->connector;
	struct connect_record r = record_of(m);
	const char *class_name;

	k->batch[k->count++] = m;
	k->bytes += message_bytes(m);
	connect_context_next(&s->context);
	s->context.topic = r.topic;
	s->context.header = last_header;
	s->context.message = m;
	connect_session_count(s, CONNECT_METRIC_READ);
	if (!decode(s, &c->key, m->key, m->key_len, &r.key))
		return reject(k, m, "KEY_CONVERTER", c->key.plugin->name);
	if (!decode(s, &c->value, m->payload, m->len, &r.value))
		return reject(k, m, "VALUE_CONVERTER", c->value.plugin->name);
	if (!decode_headers(s, m, &r))
		return reject(k, m, "HEADER_CONVERTER", c->header.plugin->name);
	if (!connect_chain_apply(&c->chain, &s->context, &r, &class_name))
		return reject(k, m, "TRANSFORMATION", class_name);
	if (r.is_dropped)
		return true;
	bool is_taken = connect_session_ops(s)->put(s, &r);
	k->bytes += s->context.expansion_bytes;
	if (!is_taken)
		return reject(k, m, "TASK_PUT", c->plugin->name);
	connect_session_count(s, CONNECT_METRIC_WRITTEN);
	return true;
}

/* --- offsets */

static void
set_offset(struct offsets *o, const char *topic, int32_t partition, int64_t offset)
{
	const struct rk_set_entry *e = rk_set_find(&o->index, rk_str_of(topic), partition);

	if (e == NULL)
		e = rk_set_add(&o->index, rk_str_of(rd_kafka_topic_partition_list_add(o->list, topic, partition)->topic), partition);
	o->list->elems[e->index].offset = offset;
}

static void
free_offsets(struct offsets *o)
{
	rd_kafka_topic_partition_list_destroy(o->list);
	rk_arena_free(&o->arena);
}

static void
clear_offsets(struct offsets *o)
{
	if (o->list != NULL)
		free_offsets(o);
	*o = (struct offsets){ rd_kafka_topic_partition_list_new(0), .arena = CONNECT_ARENA };
	o->index = rk_set_make(&o->arena, 64);
}

static void
release_batch(struct sink *k)
{
	while (k->count > 0)
		rd_kafka_message_destroy(k->batch[--k->count]);
	k->bytes = 0;
	k->is_full = false;
}

static bool
end_batch(struct sink *k, bool is_durable)
{
	struct connect_session *s = k->session;

	if (k->count == 0 && (!is_durable || k->consumed.list->cnt == 0))
		return true;
	if (!connect_sink_owns_partitions(s) || !connect_session_ops(s)->flush(s, &is_durable)
	    || !connect_dead_letters_flush(&k->dead_letters, s))
		return false;
	for (uint32_t i = 0; i < k->count; i++) {
		const rd_kafka_message_t *m = k->batch[i], *next = i + 1 < k->count ? k->batch[i + 1] : NULL;
		if (next != NULL && next->rkt == m->rkt && next->partition == m->partition)
			continue;
		set_offset(&k->consumed, rd_kafka_topic_name(m->rkt), m->partition, m->offset + 1);
		connect_session_track(s, rd_kafka_topic_name(m->rkt), host_clock_ms());
	}
	release_batch(k);
	connect_context_next(&s->context);
	for (int i = 0; is_durable && i < k->consumed.list->cnt; i++) {
		const rd_kafka_topic_partition_t *p = &k->consumed.list->elems[i];
		set_offset(&k->durable, p->topic, p->partition, p->offset);
	}
	if (is_durable)
		clear_offsets(&k->consumed);
	return true;
}

/* The consumer also passes transaction markers and aborted records. An offset before them would expire with them, and
 * look like a loss. */
static void
adopt_positions(struct sink *k)
{
	rd_kafka_topic_partition_list_t *all;

	if (k->count > 0 || k->consumed.list->cnt > 0
	    || rd_kafka_assignment(k->consumer.handle, &all) != RD_KAFKA_RESP_ERR_NO_ERROR)
		return;
	bool good = rd_kafka_position(k->consumer.handle, all) == RD_KAFKA_RESP_ERR_NO_ERROR;
	for (const rd_kafka_topic_partition_t *p = all->elems; good && p < all->elems + all->cnt; p++) {
		const struct rk_set_entry *e = rk_set_find(&k->positions.index, rk_str_of(p->topic), p->partition);
		if (p->offset < 0 || (e != NULL && k->positions.list->elems[e->index].offset == p->offset))
			continue;
		set_offset(&k->positions, p->topic, p->partition, p->offset);
		set_offset(&k->durable, p->topic, p->partition, p->offset);
	}
	rd_kafka_topic_partition_list_destroy(all);
}

/* librdkafka reports success if the broker took the offset of any partition. */
static void
on_commit(rd_kafka_t *handle, rd_kafka_resp_err_t code, rd_kafka_topic_partition_list_t *offsets, void *sink)
{
	struct sink *k = sink;

	(void)handle;
	k->commit_error = code;
	for (int i = 0; offsets != NULL && i < offsets->cnt; i++)
		if (offsets->elems[i].err != RD_KAFKA_RESP_ERR_NO_ERROR
		    && offsets->elems[i].err != RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART) /* a deleted topic needs no offset */
			k->commit_error = offsets->elems[i].err;
}

/* A failed commit only makes the next owner repeat records, so the task goes on. Its status has the error. */
static void
commit(struct sink *k)
{
	struct connect_session *s = k->session;
	bool had_failed = k->commit_error != RD_KAFKA_RESP_ERR_NO_ERROR;
	struct connect_error e;

	k->next_commit_ms = host_clock_ms() + s->connector.settings->flush_interval_ms;
	k->commit_error = RD_KAFKA_RESP_ERR_NO_ERROR;
	if (k->durable.list->cnt > 0 && !rd_kafka_assignment_lost(k->consumer.handle)) {
		rd_kafka_resp_err_t code = rd_kafka_commit_queue(k->consumer.handle, k->durable.list, NULL, on_commit, k);
		k->commit_error = k->commit_error != RD_KAFKA_RESP_ERR_NO_ERROR ? k->commit_error : code;
		if (k->commit_error != RD_KAFKA_RESP_ERR_NO_ERROR) {
			connect_retry(&e, "Task %s cannot commit its offsets: %s", s->id, rd_kafka_err2str(k->commit_error));
			rk_say(RK_WARN, "%s", e.text);
			if (had_failed) /* one failure is usual in a rebalance */
				connect_session_stalled(s, e.text);
			k->next_commit_ms = host_clock_ms() + COMMIT_AGAIN_MS;
			return;
		}
		connect_session_count(s, CONNECT_METRIC_COMMITS);
		clear_offsets(&k->durable);
	}
	if (had_failed)
		connect_session_started(s);
}

static void
on_rebalance(rd_kafka_t *handle, rd_kafka_resp_err_t code, rd_kafka_topic_partition_list_t *partitions, void *client)
{
	struct sink *k = client;
	bool assigns = code == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;

	if (!assigns) {
		k->has_failed = k->has_failed || !end_batch(k, true);
		if (!k->has_failed)
			adopt_positions(k);
		commit(k);
		clear_offsets(&k->durable);
		clear_offsets(&k->positions);
		if (!k->has_failed && k->consumed.list->cnt > 0)
			k->has_failed = !connect_retry(k->error, "The partitions were revoked before all their records were written");
	} else if (k->forbids_resets) {
		k->has_failed = k->has_failed || !connect_sink_choose_starts(k->session, handle, partitions);
	}
	if (strcmp(rd_kafka_rebalance_protocol(handle), "COOPERATIVE") != 0)
		rd_kafka_assign(handle, assigns ? partitions : NULL);
	else
		rd_kafka_error_destroy((assigns ? rd_kafka_incremental_assign : rd_kafka_incremental_unassign)(handle, partitions));
}

/* --- the consumer */

static bool
subscribe(struct sink *k, struct connect_list topics)
{
	rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new((int)topics.count);
	uint64_t hash = 0;

	for (uint32_t i = 0; i < topics.count; i++)
		if (*topics.at[i] != '\0' && *topics.at[i] != '^') {
			rd_kafka_topic_partition_list_add(list, topics.at[i], RD_KAFKA_PARTITION_UA);
			hash += rk_hash(topics.at[i], strlen(topics.at[i]), 0);
		}
	rd_kafka_resp_err_t code = hash == k->subscription_hash ? RD_KAFKA_RESP_ERR_NO_ERROR
	    : list->cnt == 0                                    ? rd_kafka_unsubscribe(k->consumer.handle)
	                                                        : rd_kafka_subscribe(k->consumer.handle, list);
	k->subscription_hash = hash;
	rd_kafka_topic_partition_list_destroy(list);
	return code == RD_KAFKA_RESP_ERR_NO_ERROR || connect_client_error(k->error, code, NULL);
}

/* Looks for new topics often at first, because a source that was created at the same time is about to create them. */
static bool
match_topics(struct sink *k)
{
	struct rk_arena a = CONNECT_ARENA;
	struct connect_list topics = { 0 };
	const struct rd_kafka_metadata *metadata;
	bool good = true, matches;

	k->match_delay_ms = rk_min(k->match_delay_ms * 3 / 2 + 500, METADATA_MS);
	k->next_match_ms = host_clock_ms() + k->match_delay_ms;
	if (rd_kafka_metadata(k->consumer.handle, 1, NULL, &metadata, 2000) != RD_KAFKA_RESP_ERR_NO_ERROR)
		return true;
	for (int i = 0; good && i < metadata->topic_cnt; i++) {
		struct rk_str name = rk_str_of(metadata->topics[i].topic);
		if ((good = connect_regex_match(k->regex, name, &matches, k->error)) && matches && !cmd_topic_internal(name))
			connect_append(&a, topics.at, topics.count) = name.at;
	}
	good = good && subscribe(k, topics);
	rd_kafka_metadata_destroy(metadata);
	rk_arena_free(&a);
	return good;
}

static bool
open_consumer(struct sink *k)
{
	static const uint64_t one = 1;
	struct connect_connector *c = &k->session->connector;
	struct cmd_props *p = &k->consumer.props;
	int64_t records;

	connect_connector_client(c, "consumer", p);
	k->batch_max = rk_str_int(rk_str_of(cmd_props_get(p, "max.poll.records")), &records)
	    ? (uint32_t)rk_min(rk_max(records, 1), BATCH_RECORDS)
	    : BATCH_RECORDS;
	cmd_props_set(p, "group.id", connect_connector_group(c));
	cmd_props_set(p, "enable.auto.commit", "false");
	connect_props_default(p, "client.id", connect_print(&c->arena, "connector-consumer-%s", k->session->id));
	k->forbids_resets = cmd_props_get(p, "auto.offset.reset") == NULL;
	connect_props_default(p, "auto.offset.reset", "none");
	connect_props_default(p, "allow.auto.create.topics", k->regex == NULL ? "true" : "false");
	connect_props_default(p, "metadata.max.age.ms", "30000");
	connect_props_default(p, "queued.max.messages.kbytes", "32768");
	connect_props_default(p, "receive.message.max.bytes", "2147483647");
	if ((k->wakeup = host_event_new()) < 0)
		return connect_retry(k->error, "Cannot create an event: %s", strerror(errno));
	if (!connect_client_open(&k->consumer, k->error))
		return false;
	rd_kafka_poll_set_consumer(k->consumer.handle);
	rd_kafka_queue_t *queue = rd_kafka_queue_get_consumer(k->consumer.handle);
	rd_kafka_queue_io_event_enable(queue, k->wakeup, &one, sizeof one);
	rd_kafka_queue_destroy(queue);
	return k->regex != NULL || subscribe(k, connect_config_list(&c->of_kind, "topics"));
}

/* librdkafka recovers from most errors by itself. */
static bool
handle_error(struct sink *k, const rd_kafka_message_t *m)
{
	connect_client_error(k->error, m->err, rd_kafka_message_errstr(m));
	/* A topic has been deleted, or created again with fewer partitions. The next rebalance drops the partition. */
	k->error->retriable |= m->err == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION;
	/* librdkafka would go on after a batch whose format or compression it does not know. */
	k->error->retriable &= m->err != RD_KAFKA_RESP_ERR__NOT_IMPLEMENTED;
	if (m->err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET && k->forbids_resets)
		return connect_fatal(k->error,
		    "The partition %s-%d no longer has the sink's offset, so records may have been deleted before the sink read "
		    "them (%s). To go on with those that remain, set consumer.override.auto.offset.reset=earliest",
		    m->rkt == NULL ? "" : rd_kafka_topic_name(m->rkt), m->partition, k->error->text);
	if (!k->error->retriable || m->err == RD_KAFKA_RESP_ERR__FATAL)
		return connect_wrap(k->error, "Cannot read from Kafka");
	rk_say_limited(&k->consumer.log_limit, host_clock_ms(), RK_WARN, "Task %s: %s", k->session->id, k->error->text);
	return true;
}

static bool
await_records(struct sink *k)
{
	const struct connect_connector_ops *ops = connect_session_ops(k->session);
	struct connect_idle idle = { .until_ms = host_clock_ms() + POLL_MAX_MS };
	struct host_watch all[1 + rk_countof(idle.watch)] = { { k->wakeup, .in = true } };
	enum connect_poll result = ops->watch == NULL ? CONNECT_POLL_IDLE : ops->watch(k->session, &idle);

	memcpy(all + 1, idle.watch, sizeof idle.watch);
	if (result == CONNECT_POLL_IDLE)
		(void)!connect_session_wait(k->session, all, 1 + idle.count,
		    rk_min(rk_min(k->next_commit_ms, k->next_match_ms), idle.until_ms));
	return result != CONNECT_POLL_FAILED;
}

static bool
step(struct sink *k)
{
	bool is_idle = false;

	if (host_clock_ms() >= k->next_match_ms && !match_topics(k))
		return false;
	host_event_clear(k->wakeup);
	while (!is_idle && !k->has_failed && !k->is_full && k->count < k->batch_max && k->bytes < BATCH_BYTES) {
		rd_kafka_message_t *m = rd_kafka_consumer_poll(k->consumer.handle, 0);
		is_idle = m == NULL;
		if (m != NULL && (k->has_failed || m->err != RD_KAFKA_RESP_ERR_NO_ERROR)) {
			k->has_failed = k->has_failed || !handle_error(k, m);
			rd_kafka_message_destroy(m);
		} else if (m != NULL) {
			k->has_failed = !process(k, m);
		}
	}
	if (k->consumer.has_failed && !k->has_failed)
		*k->error = k->consumer.failure;
	bool is_due = host_clock_ms() >= k->next_commit_ms;
	if (k->has_failed || k->consumer.has_failed || !end_batch(k, is_due))
		return false;
	if (is_due) {
		adopt_positions(k);
		commit(k);
	}
	rd_kafka_queue_t *queue = rd_kafka_queue_get_consumer(k->consumer.handle);
	is_idle = is_idle && rd_kafka_queue_length(queue) == 0; /* a poll also returns nothing after a callback */
	rd_kafka_queue_destroy(queue);
	return !is_idle || await_records(k);
}

bool
connect_sink_run(struct connect_session *s)
{
	struct connect_connector *c = &s->connector;
	struct sink *k = rk_new(struct sink);

	s->task->loop = k;
	k->consumer = (struct connect_client){ .state.rebalance = on_rebalance, .name = s->id };
	k->session = s;
	k->error = &s->context.error;
	k->wakeup = -1;
	clear_offsets(&k->consumed);
	clear_offsets(&k->durable);
	clear_offsets(&k->positions);
	k->next_commit_ms = host_clock_ms() + c->settings->flush_interval_ms;
	if (connect_config_has(&c->of_kind, "topics.regex"))
		k->regex = connect_regex_new(&c->arena, connect_config_text(&c->of_kind, "topics.regex"), false, k->error);
	k->next_match_ms = k->regex == NULL ? INT64_MAX : 0;
	bool good = connect_session_ops(s)->start(s) && connect_dead_letters_open(&k->dead_letters, s) && open_consumer(k);
	if (good)
		connect_session_started(s);
	while (good && !connect_session_is_stopping(s))
		good = step(k);
	good = good && end_batch(k, true);
	if (good)
		adopt_positions(k);
	k->has_failed = true;
	connect_session_ops(s)->stop(s);
	release_batch(k);
	if (k->consumer.handle != NULL)
		rd_kafka_consumer_close(k->consumer.handle); /* this revokes the partitions, which commits the durable offsets */
	connect_client_close(&k->consumer);
	connect_client_close(&k->dead_letters.producer);
	host_fd_close(k->wakeup);
	free_offsets(&k->consumed);
	free_offsets(&k->durable);
	free_offsets(&k->positions);
	rk_mem_put(k);
	return good;
}
