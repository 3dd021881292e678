/* dead_letters.c - see dead_letters.h. */
#include "src/connect/task/dead_letters.h"

enum { STALLED_MS = 5000 };

static void
on_delivery(rd_kafka_t *handle, const rd_kafka_message_t *m, void *client)
{
	(void)handle;
	if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR)
		connect_client_note_failure(client, m->err, NULL);
	else
		connect_session_count(m->_private, CONNECT_METRIC_DEAD_LETTERS);
}

bool
connect_dead_letters_open(struct connect_dead_letters *d, struct connect_session *s)
{
	const struct connect_config *config = &s->connector.of_kind;
	struct cmd_props *p = &d->producer.props;
	struct connect_admin admin;

	*d = (struct connect_dead_letters){ { .name = s->id, .delivered = on_delivery },
		connect_config_text(config, "errors.deadletterqueue.topic.name"),
		connect_config_true(config, "errors.deadletterqueue.context.headers.enable") };
	if (*d->topic == '\0')
		return true;
	connect_connector_admin(&s->connector, "admin", &admin);
	bool exists = connect_admin_create(&admin,
	    &(struct connect_topic){ d->topic, 1,
	        (int32_t)connect_config_int(config, "errors.deadletterqueue.topic.replication.factor"), .configs = NULL },
	    &s->context.error);
	connect_admin_free(&admin);
	connect_connector_client(&s->connector, "producer", p);
	connect_props_default(p, "client.id", connect_print(&s->connector.arena, "connector-dlq-producer-%s", s->id));
	connect_props_default(p, "max.request.size", "1000000000"); /* the topic's limit decides */
	cmd_props_set(p, "batch.num.messages", "1"); /* librdkafka does not split a batch that exceeds that limit */
	cmd_props_set(p, "partitioner", "murmur2_random");
	cmd_props_set(p, "acks", "all");
	return exists && connect_client_open(&d->producer, &s->context.error);
}

static void
add_context(rd_kafka_headers_t *headers, struct connect_session *s, const rd_kafka_message_t *m,
    struct connect_failure f)
{
	struct rk_arena a = CONNECT_ARENA;
	const char *const values[][2] = {
		{ "topic", rd_kafka_topic_name(m->rkt) },
		{ "partition", connect_print(&a, "%d", m->partition) },
		{ "offset", connect_print(&a, "%" PRId64, m->offset) },
		{ "connector.name", s->task->name },
		{ "task.id", connect_print(&a, "%d", s->index) },
		{ "stage", f.stage },
		{ "class.name", f.class_name },
		{ "exception.class.name", "org.apache.kafka.connect.errors.DataException" },
		{ "exception.message", s->context.error.text },
		{ "exception.stacktrace", s->context.error.text },
	};

	for (uint32_t i = 0; i < rk_countof(values); i++)
		rd_kafka_header_add(headers, connect_print(&a, "__connect.errors.%s", values[i][0]), -1, values[i][1], -1);
	rk_arena_free(&a);
}

bool
connect_dead_letters_send(struct connect_dead_letters *d, struct connect_session *s, const rd_kafka_message_t *m,
    struct connect_failure f)
{
	rd_kafka_headers_t *original;

	if (d->producer.handle == NULL)
		return true;
	rd_kafka_headers_t *headers = rd_kafka_message_headers(m, &original) == RD_KAFKA_RESP_ERR_NO_ERROR
	    ? rd_kafka_headers_copy(original)
	    : rd_kafka_headers_new(0);
	if (d->has_context)
		add_context(headers, s, m, f);
	rd_kafka_resp_err_t code = rd_kafka_producev(d->producer.handle, RD_KAFKA_V_TOPIC(d->topic),
	    RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_KEY(m->key, m->key_len),
	    RD_KAFKA_V_VALUE(m->payload, m->len), RD_KAFKA_V_TIMESTAMP(rk_max(rd_kafka_message_timestamp(m, NULL), 0)),
	    RD_KAFKA_V_HEADERS(headers), RD_KAFKA_V_OPAQUE(s), RD_KAFKA_V_END);
	if (code == RD_KAFKA_RESP_ERR_NO_ERROR)
		return true;
	rd_kafka_headers_destroy(headers);
	if (code == RD_KAFKA_RESP_ERR__QUEUE_FULL && rd_kafka_outq_len(d->producer.handle) > 0)
		return connect_dead_letters_flush(d, s) && connect_dead_letters_send(d, s, m, f);
	if (code == RD_KAFKA_RESP_ERR__QUEUE_FULL) /* the record alone exceeds buffer.memory */
		code = RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE;
	connect_client_note_failure(&d->producer, code, NULL);
	return connect_dead_letters_flush(d, s);
}

bool
connect_dead_letters_flush(struct connect_dead_letters *d, struct connect_session *s)
{
	int64_t stalled_ms = host_clock_ms() + STALLED_MS;
	bool is_stalled = false;

	while (d->producer.handle != NULL && !d->producer.has_failed
	    && rd_kafka_flush(d->producer.handle, 100) != RD_KAFKA_RESP_ERR_NO_ERROR) {
		if (!connect_session_is_owner(s))
			return connect_retry(&s->context.error, "Another worker may have taken the task");
		if ((is_stalled = host_clock_ms() >= stalled_ms))
			connect_session_stalled(s, "Kafka has not acknowledged the records for the dead-letter topic yet");
	}
	if (is_stalled)
		connect_session_started(s);
	if (!d->producer.has_failed)
		return true;
	s->context.error = d->producer.failure;
	s->context.error.is_fatal = true;
	return connect_wrap(&s->context.error, "Cannot write to the dead-letter topic %s", d->topic);
}
