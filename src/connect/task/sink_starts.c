/* sink_starts.c - where a sink starts in a partition for which its consumer group has no offset; see sink_starts.h.
 *
 * The brokers delete the offsets of an idle group, so a missing offset does not prove that the sink is new. The
 * worker's offset store therefore has a position in each partition that the group has been assigned. The sink needs no
 * record before it, so it may start at the partition's beginning only while that is not later. */
#include "src/connect/task/sink_starts.h"
#include "src/connect/task/offsets.h"
#include "src/connect/task/runner.h"

enum { REQUEST_MS = 10000 };

static bool
open_starts(struct connect_offsets *o, struct connect_connector *c, struct connect_table *table,
    struct connect_error *e)
{
	return connect_offsets_peek(o, connect_print(&c->arena, "consumer group %s", connect_connector_group(c)), table, e);
}

static const char *
key_of(struct rk_arena *a, struct rk_str topic, int32_t partition)
{
	struct connect_buffer b = { 0 };

	connect_put_object(&b, NULL);
	connect_put_member_int(&b, "kafka_partition", partition);
	connect_put_member_str(&b, "kafka_topic", topic);
	connect_put_char(&b, '}');
	return connect_buffer_finish(&b, a).at;
}

static bool
set_start(struct connect_offsets *o, const char *key, const char *value, struct connect_error *e)
{
	return connect_offsets_set(o, connect_json_parse(&o->arena, rk_str_of(key), e),
	    connect_json_parse(&o->arena, rk_str_of(value), e), e);
}

static bool
is_answered(rd_kafka_resp_err_t code, const rd_kafka_topic_partition_list_t *list, const char *what,
    struct connect_error *e)
{
	for (int i = 0; i < list->cnt && code == RD_KAFKA_RESP_ERR_NO_ERROR; i++)
		code = list->elems[i].err;
	return code == RD_KAFKA_RESP_ERR_NO_ERROR || connect_retry(e, "Cannot read %s: %s", what, rd_kafka_err2str(code));
}

static bool
note_start(struct connect_offsets *o, const rd_kafka_topic_partition_t *p, bool is_committed, struct connect_error *e)
{
	const char *key = key_of(&o->arena, rk_str_of(p->topic), p->partition);
	const struct rk_json *stored = connect_offsets_get(o, &o->arena, key);
	int64_t needed;

	if (stored != NULL && is_committed)
		return true;
	if (stored != NULL && connect_json_int(stored, "kafka_offset", &needed) && needed < p->offset)
		return connect_fatal(e,
		    "The sink has read %s-%d before, but its consumer group has no offset for it, as after "
		    "offsets.retention.minutes. The records before offset %" PRId64 " may have been deleted unread. To go on with "
		    "those that remain, stop the connector, reset its offsets, and resume it",
		    p->topic, p->partition, p->offset);
	return set_start(o, key, connect_json_of_int(&o->arena, "kafka_offset", p->offset).at, e);
}

bool
connect_sink_choose_starts(struct connect_session *s, rd_kafka_t *consumer, rd_kafka_topic_partition_list_t *partitions)
{
	struct connect_error *e = &s->context.error;
	struct connect_offsets o;

	if (partitions->cnt == 0)
		return true;
	rd_kafka_topic_partition_list_t *firsts = rd_kafka_topic_partition_list_new(0);
	bool good = open_starts(&o, &s->connector, s->task->runtime->offsets, e)
	    && is_answered(rd_kafka_committed(consumer, partitions, REQUEST_MS), partitions, "the group's offsets", e);
	for (rd_kafka_topic_partition_t *p = partitions->elems; good && p < partitions->elems + partitions->cnt; p++)
		if (p->offset >= 0)
			good = note_start(&o, p, true, e);
		else
			rd_kafka_topic_partition_list_add(firsts, p->topic, p->partition)->offset = RD_KAFKA_OFFSET_BEGINNING;
	good = good && (firsts->cnt == 0
	    || is_answered(rd_kafka_offsets_for_times(consumer, firsts, REQUEST_MS), firsts, "the first offsets", e));
	for (const rd_kafka_topic_partition_t *p = firsts->elems; good && p < firsts->elems + firsts->cnt; p++) {
		good = (p->offset >= 0 || connect_retry(e, "Cannot read the first offset of %s-%d", p->topic, p->partition))
		    && note_start(&o, p, false, e);
		rd_kafka_topic_partition_list_set_offset(partitions, p->topic, p->partition, p->offset);
	}
	good = good && connect_offsets_store(&o, CONNECT_ADMIN_TIMEOUT_MS, e);
	connect_offsets_close(&o);
	rd_kafka_topic_partition_list_destroy(firsts);
	return good;
}

bool
connect_sink_forget_starts(struct connect_connector *c, struct connect_table *table, const struct cmd_spots *partitions,
    struct connect_error *e)
{
	struct connect_offsets o;
	bool good = open_starts(&o, c, table, e);

	for (uint32_t i = 0; partitions == NULL && i < o.count; i++)
		connect_offsets_reset(&o.at[i]);
	for (uint32_t i = 0; good && partitions != NULL && i < partitions->count; i++)
		good = set_start(&o, key_of(&o.arena, partitions->at[i].topic, partitions->at[i].partition), "null", e);
	good = good && connect_offsets_store(&o, CONNECT_ADMIN_TIMEOUT_MS, e);
	connect_offsets_close(&o);
	return good;
}
