/* signals.c - takes signals from the signal table and the signal topic, and applies them to the backlog. */
#include "src/connect/postgres/signals/signals.h"
#include "src/connect/task/runner.h"

#define SIGNAL_ID "incremental_snapshot_correlation_id"
enum { POLL_MS = 200, TOPIC_END_MS = 10000, SIGNALS_PER_POLL = 100, SIGNAL_BYTES_MAX = 256 << 10 };

static void
set_id(struct connect_pg_signals *s, struct rk_str id)
{
	snprintf(s->signal_id, sizeof s->signal_id, "%.*s", CONNECT_SHOWN(id));
}

bool
connect_pg_signals_open(struct connect_pg_source *src, const struct rk_json *offset)
{
	struct connect_pg_signals *s = src->signals = connect_new(src->arena, struct connect_pg_signals);
	const char *topic = src->options.signal_topic;

	set_id(s, rk_json_text(offset, SIGNAL_ID));
	if (topic == NULL || !rk_str_is(rk_json_text(offset, "signal_topic"), topic)
	    || !connect_json_int(offset, "signal_offset", &s->topic_offset))
		s->topic_offset = -1;
	return connect_pg_backlog_read(&s->backlog, offset, src->error)
	    || connect_wrap(src->error, "The stored offset is invalid");
}

void
connect_pg_signals_close(struct connect_pg_source *src)
{
	if (src->signals == NULL)
		return;
	connect_pg_incremental_reset(src);
	connect_inbox_close(src->signals->inbox);
	rk_arena_free(&src->signals->backlog.arena);
	rk_arena_free(&src->signals->refresh.arena);
}

void
connect_pg_signals_write(struct connect_pg_source *src, struct connect_buffer *b)
{
	src->signals->checkpoint_offset = src->signals->topic_offset;
	connect_pg_backlog_write(b, &src->signals->backlog);
	if (src->signals->backlog.count > 0 && *src->signals->signal_id != '\0')
		connect_put_member_text(b, SIGNAL_ID, src->signals->signal_id);
	if (src->signals->topic_offset >= 0) {
		connect_put_member_text(b, "signal_topic", src->options.signal_topic);
		connect_put_member_int(b, "signal_offset", src->signals->topic_offset);
	}
}

/* Debezium resumes from the consumer group's offset. */
void
connect_pg_signals_stored(struct connect_pg_source *src)
{
	if (src->signals->inbox != NULL)
		connect_inbox_commit(src->signals->inbox, src->signals->checkpoint_offset);
}

/* --- signals */

/* Always true, because the session goes on. */
static bool
reject(struct connect_pg_source *src, struct rk_str id)
{
	rk_say(RK_ERROR, "Task %s cannot carry out the signal \"%.*s\": %s.", src->session->id, CONNECT_SHOWN(id),
	    src->error->text);
	connect_session_count(src->session, CONNECT_METRIC_SIGNALS_FAILED);
	return true;
}

static bool
execute(struct connect_pg_source *src, struct rk_str id, const struct rk_json *data)
{
	struct rk_arena *a = &src->session->context.arena;
	struct connect_pg_table_names tables;
	struct connect_list names = { 0 };
	uint32_t before = src->signals->backlog.count;
	const char *unmatched;

	if (connect_pg_catalog(src) == NULL || !connect_pg_list_tables(src, &src->catalog, a, &tables))
		return false;
	for (uint32_t i = 0; i < tables.count; i++)
		connect_append(a, names.at, names.count) = connect_print(a, "%s.%s", tables.at[i].schema, tables.at[i].name);
	if (!connect_pg_backlog_add(&src->signals->backlog, data, names, &unmatched, src->error))
		return reject(src, id);
	if (src->signals->backlog.count > before) {
		set_id(src->signals, id);
		if (before == 0 && !connect_pg_incremental_notify(src, "STARTED", NULL))
			return false;
	}
	return unmatched == NULL
	    || connect_fail(src->error, "%.200s matches no captured table. %s", unmatched,
	        strchr(unmatched, '.') == NULL ? "Names have the form schema.table" : "Check table.include.list")
	    || reject(src, id);
}

static bool
stop(struct connect_pg_source *src, struct rk_str id, const struct rk_json *data)
{
	struct connect_pg_signals *s = src->signals;
	uint32_t before = s->backlog.count;
	bool stops_first;

	if (!connect_pg_backlog_stop(&s->backlog, data, &stops_first, src->error))
		return reject(src, id);
	if (stops_first) {
		connect_pg_incremental_reset(src);
		s->row_count = 0;
	}
	return s->backlog.count == before || connect_pg_notify(src, s->signal_id, "ABORTED", NULL);
}

static bool
set_paused(struct connect_pg_source *src, bool is_paused)
{
	struct connect_pg_backlog *backlog = &src->signals->backlog;

	if (backlog->count == 0 || backlog->is_paused == is_paused)
		return true;
	backlog->is_paused = is_paused;
	connect_pg_incremental_reset(src);
	return connect_pg_incremental_notify(src, is_paused ? "PAUSED" : "RESUMED", NULL);
}

static bool
apply(struct connect_pg_source *src, struct rk_str id, struct rk_str type, const struct rk_json *data)
{
	if (rk_str_is(type, "snapshot-window-open") || rk_str_is(type, "snapshot-window-close")) /* Debezium's watermarks */
		return true;
	rk_say(RK_INFO, "Task %s has received the signal \"%.*s\" of the type %.*s.", src->session->id, CONNECT_SHOWN(id),
	    CONNECT_SHOWN(type));
	if (rk_str_is(type, "execute-snapshot"))
		return execute(src, id, data);
	if (rk_str_is(type, "stop-snapshot"))
		return stop(src, id, data);
	if (rk_str_is(type, "pause-snapshot") || rk_str_is(type, "resume-snapshot"))
		return set_paused(src, *type.at == 'p');
	if (!rk_str_is(type, "log"))
		return connect_fail(src->error,
		           "Its type is not execute-snapshot, stop-snapshot, pause-snapshot, resume-snapshot or log")
		    || reject(src, id);
	rk_say(RK_INFO, "Task %s: %.*s", src->session->id, CONNECT_SHOWN(rk_json_text(data, "message")));
	return true;
}

static const struct rk_json *
parse(struct connect_pg_source *src, struct rk_str text)
{
	if (text.len <= SIGNAL_BYTES_MAX)
		return connect_json_parse(&src->session->context.arena, text.len > 0 ? text : rk_lit("{}"), src->error);
	connect_fail(src->error, "It is larger than 256 KiB");
	return NULL;
}

/* --- channels */

bool
connect_pg_signals_take_row(struct connect_pg_source *src, struct connect_pg_tuple row)
{
	if (row.count < 3)
		return connect_fail(src->error, "The signal table needs the columns id, type and data") || reject(src, RK_STR_NULL);
	const struct rk_json *data = parse(src, row.values[2]);
	return data == NULL ? reject(src, row.values[0]) : apply(src, row.values[0], row.values[1], data);
}

/* Brokers that the connector names do not get the worker's credentials. */
static bool
open_topic(struct connect_pg_source *src)
{
	static const char servers[] = "signal.kafka.bootstrap.servers";
	const struct connect_connector *c = &src->session->connector;
	struct cmd_props props = { 0 };

	if (connect_config_has(&c->config, servers))
		cmd_props_set(&props, "bootstrap.servers", connect_config_text(&c->config, servers));
	else if (cmd_props_get(&c->props, "signal.consumer.bootstrap.servers") == NULL)
		connect_connector_client(c, "consumer", &props);
	cmd_props_set(&props, "group.id", connect_config_text(&c->config, "signal.kafka.groupId"));
	connect_props_take(&props, &c->props, "signal.consumer.");
	src->signals->inbox = connect_inbox_open(src->session, &props, src->options.signal_topic, src->signals->topic_offset);
	src->signals->await_topic_ms = host_clock_ms() + TOPIC_END_MS;
	cmd_props_free(&props);
	return src->signals->inbox != NULL;
}

static bool
take_record(struct connect_pg_source *src, const struct connect_inbox_record *r)
{
	if (r->key.len < 0 && r->value.len < 0)
		src->signals->await_topic_ms = 0;
	if (r->value.len <= 0)
		return true;
	if (!rk_str_is(r->key, src->options.prefix)) {
		rk_say(RK_INFO, "Task %s ignores a signal with the key \"%.*s\", which is not its topic.prefix.", src->session->id,
		    CONNECT_SHOWN(r->key));
		return true;
	}
	const struct rk_json *j = parse(src, r->value);
	return j == NULL ? reject(src, RK_STR_NULL)
	                 : apply(src, rk_json_text(j, "id"), rk_json_text(j, "type"), rk_json_get(j, "data"));
}

bool
connect_pg_signals_poll(struct connect_pg_source *src, struct connect_idle *idle)
{
	struct connect_pg_signals *s = src->signals;
	struct connect_inbox_record r;

	if (src->options.signal_topic == NULL)
		return true;
	if (s->inbox == NULL && !open_topic(src))
		return connect_wrap(src->error, "Cannot read the signal topic");
	for (int i = 0; i < SIGNALS_PER_POLL && host_clock_ms() >= s->next_poll_ms; i++) {
		connect_context_next(&src->session->context);
		if (!connect_inbox_next(s->inbox, &src->session->context.arena, &r))
			s->next_poll_ms = host_clock_ms() + POLL_MS;
		else if (take_record(src, &r))
			s->topic_offset = r.next_offset;
		else
			return false;
	}
	idle->until_ms = rk_min(idle->until_ms, s->next_poll_ms);
	return true;
}
