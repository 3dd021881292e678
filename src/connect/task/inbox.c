/* inbox.c - see inbox.h. */
#include "src/connect/task/inbox.h"
#include "src/connect/kafka/client.h"

enum { REASSIGN_MS = 2000 };

struct connect_inbox {
	struct connect_client consumer;
	rd_kafka_topic_partition_list_t *partition;
	int64_t next_offset, committed_offset;
	int64_t assign_ms; /* librdkafka gives a partition up after some errors, so it is assigned again */
};

struct connect_inbox *
connect_inbox_open(struct connect_session *s, const struct cmd_props *props, const char *topic, int64_t offset)
{
	struct connect_inbox *in = rk_new(struct connect_inbox);
	struct cmd_props *p = &in->consumer.props;

	*in = (struct connect_inbox){ { .name = s->id }, rd_kafka_topic_partition_list_new(1), offset, -1, 0 };
	rd_kafka_topic_partition_list_add(in->partition, topic, 0);
	connect_props_take(p, props, "");
	connect_props_default(p, "client.id", connect_print(&s->connector.arena, "connector-consumer-%s", s->id));
	connect_props_default(p, "auto.offset.reset", "earliest");
	connect_props_default(p, "allow.auto.create.topics", "true");
	connect_props_default(p, "metadata.max.age.ms", "10000");
	cmd_props_set(p, "enable.auto.commit", "false");
	cmd_props_set(p, "enable.partition.eof", "true");
	if (connect_client_open(&in->consumer, &s->context.error)) {
		rd_kafka_poll_set_consumer(in->consumer.handle);
		return in;
	}
	connect_inbox_close(in);
	return NULL;
}

void
connect_inbox_close(struct connect_inbox *in)
{
	if (in == NULL)
		return;
	rd_kafka_topic_partition_list_destroy(in->partition);
	connect_client_close(&in->consumer);
	rk_mem_put(in);
}

static struct rk_str
copy_of(struct rk_arena *a, const void *bytes, size_t len)
{
	return bytes == NULL ? RK_STR_NULL : rk_arena_str(a, (struct rk_str){ bytes, (int32_t)len });
}

bool
connect_inbox_next(struct connect_inbox *in, struct rk_arena *a, struct connect_inbox_record *r)
{
	struct connect_client *c = &in->consumer;

	if (host_clock_ms() >= in->assign_ms) {
		in->assign_ms = INT64_MAX;
		in->partition->elems->offset = in->next_offset < 0 ? RD_KAFKA_OFFSET_STORED : in->next_offset;
		rd_kafka_resp_err_t code = rd_kafka_assign(c->handle, in->partition);
		if (code != RD_KAFKA_RESP_ERR_NO_ERROR)
			connect_client_note_failure(c, code, NULL);
	}
	rd_kafka_message_t *m = rd_kafka_consumer_poll(c->handle, 0);
	bool has_arrived = m != NULL && (m->err == RD_KAFKA_RESP_ERR_NO_ERROR || m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF);
	if (has_arrived) {
		*r = m->err != RD_KAFKA_RESP_ERR_NO_ERROR
		    ? (struct connect_inbox_record){ RK_STR_NULL, RK_STR_NULL, m->offset }
		    : (struct connect_inbox_record){ copy_of(a, m->key, m->key_len), copy_of(a, m->payload, m->len), m->offset + 1 };
		in->next_offset = r->next_offset;
	} else if (m != NULL) {
		connect_client_note_failure(c, m->err, rd_kafka_message_errstr(m));
	}
	if (m != NULL)
		rd_kafka_message_destroy(m);
	if (c->has_failed) {
		c->has_failed = false;
		in->assign_ms = rk_min(in->assign_ms, host_clock_ms() + REASSIGN_MS);
		rk_say_limited(&c->log_limit, host_clock_ms(), RK_WARN, "Task %s cannot read the topic %s; retrying: %s", c->name,
		    in->partition->elems->topic, c->failure.text);
	}
	return has_arrived;
}

void
connect_inbox_commit(struct connect_inbox *in, int64_t offset)
{
	if (offset < 0 || offset == in->committed_offset)
		return;
	in->partition->elems->offset = offset;
	if (rd_kafka_commit(in->consumer.handle, in->partition, true) == RD_KAFKA_RESP_ERR_NO_ERROR)
		in->committed_offset = offset;
}
