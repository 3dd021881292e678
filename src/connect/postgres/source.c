/* source.c - Debezium's PostgreSQL source: how a session starts, and how it goes from the snapshot to the stream.
 *
 * The slot is only told confirmed_lsn, and that only rises in committed, after Kafka has the records and the offset. */
#include "src/connect/postgres/source.h"
#include "src/connect/transforms/debezium.h"

/* --- validation */

static void
check(struct connect_connector *c)
{
	struct connect_pg_options options;

	connect_pg_options_read(&options, c);
	cmd_props_free(&options.connection);
}

static bool
check_offset(struct connect_connector *c, const struct rk_json *partition, const struct rk_json *offset,
    struct connect_error *e)
{
	struct connect_pg_position position;

	(void)c;
	if (offset != NULL && (rk_json_text(partition, "server").len < 0 || partition->count != 1))
		return connect_fail(e, "The partition must have only the member server, which is the topic.prefix");
	return offset == NULL || connect_pg_position_read(offset, &position, e);
}

/* --- starting */

/* The WAL will grow past the offset again, so the offset must record the rewind. It does not adopt this server's
 * history, because this may simply be the wrong server. */
static bool
record_rewind(struct connect_pg_source *src, struct connect_pg_position stored)
{
	const struct connect_pg_history *server = &src->cursor.position.history;

	if (!connect_pg_open_replication(src))
		return false;
	stored.history.rewound_id = stored.history.rewound_id == 0 ? server->system_id : UINT64_MAX;
	stored.commit_lsn = connect_pg_position_end(&stored);
	src->cursor.position = stored;
	return connect_source_commit(src->session);
}

static bool
refuse(struct connect_pg_source *src, const struct connect_pg_plan *plan, const struct connect_pg_position *stored,
    struct connect_pg_slot slot)
{
	const char *rest = connect_print(src->arena, "the stored offset (LSN " CONNECT_PG_LSN "). " CONNECT_PG_START_AGAIN,
	    CONNECT_PG_LSN_PARTS(connect_pg_position_end(stored)));

	if (plan->verdict == CONNECT_PG_SLOT_MISSING)
		return connect_fail(src->error,
		    "The replication slot %s does not exist, so the connector cannot resume from %s", src->options.slot, rest);
	if (plan->verdict == CONNECT_PG_SLOT_AHEAD)
		return connect_fail(src->error,
		    "The replication slot %s (LSN " CONNECT_PG_LSN ") is ahead of %s. No other connector may use that slot.name",
		    src->options.slot, CONNECT_PG_LSN_PARTS(slot.confirmed_lsn), rest);
	return record_rewind(src, *stored) && connect_fail(src->error, "The database's WAL ends before %s", rest);
}

/* The publication must be older than the slot, because the slot looks it up as of each change. */
static bool
carry_out(struct connect_pg_source *src, const struct connect_pg_plan *plan, bool has_offset,
    struct connect_pg_slot slot)
{
	struct connect_pg_position *position = &src->cursor.position;
	bool streams = src->options.snapshot_mode != CONNECT_PG_INITIAL_ONLY;
	/* A plain snapshot does not show a commit that waits for a standby, although that may have been streamed. */
	bool exports = plan->creates_slot || plan->starts_at_snapshot || src->options.snapshot_mode == CONNECT_PG_ALWAYS;
	const char *exported = NULL;
	uint64_t start_lsn = slot.wal_end_lsn;

	src->wal_end_lsn = slot.wal_end_lsn;
	if (streams && (!connect_pg_open_replication(src) || !connect_pg_publish(src, !has_offset)))
		return false;
	if (streams && exports && !connect_pg_slot_create(src, !plan->creates_slot, &start_lsn, &exported))
		return false;
	if (plan->creates_slot || plan->starts_at_snapshot)
		position->commit_lsn = start_lsn;
	src->confirmed_lsn = plan->creates_slot ? position->commit_lsn : slot.confirmed_lsn;
	if (plan->takes_snapshot && !connect_pg_snapshot_begin(src, exported))
		return false;
	connect_pg_close(&src->replication);
	connect_session_gauge(src->session, CONNECT_METRIC_SNAPSHOT, plan->takes_snapshot);
	/* The offset is stored before the first row, so that a restart knows where this snapshot's rows became stale. With
	 * exactly-once, an interrupted snapshot is aborted and leaves no rows. */
	return (plan->takes_snapshot && src->session->connector.settings->exactly_once) || connect_source_commit(src->session);
}

static bool
start(struct connect_session *s)
{
	struct connect_pg_source *src = s->state = connect_new(&s->connector.arena, struct connect_pg_source);
	struct connect_pg_position stored;
	struct connect_pg_slot slot;

	src->session = s;
	src->error = &s->context.error;
	src->arena = &s->connector.arena;
	src->catalog = src->replication = (struct connect_pg){ .session = s, .error = src->error };
	connect_pg_options_read(&src->options, &s->connector);
	connect_pg_events_init(src);
	src->partition = connect_print(src->arena, "{\"server\":\"%s\"}", src->options.prefix);
	src->next_heartbeat_ms = src->options.heartbeat_ms > 0 ? 0 : INT64_MAX;
	src->next_status_ms = INT64_MAX;
	const struct rk_json *offset = connect_source_offset(s, src->partition);
	if (offset != NULL && !connect_pg_position_read(offset, &stored, src->error))
		return connect_wrap(src->error, "The stored offset is invalid");
	if (!connect_pg_slot_read(src, &slot))
		return false;
	if (slot.active_pid != 0 && src->options.snapshot_mode != CONNECT_PG_INITIAL_ONLY)
		return connect_retry(src->error,
		    "The replication slot %s is in use by PostgreSQL's process %d. Each connector needs its own slot.name",
		    src->options.slot, slot.active_pid);
	struct connect_pg_plan plan = connect_pg_plan(src->options.snapshot_mode, offset == NULL ? NULL : &stored, slot);
	src->cursor.position = plan.position;
	if (plan.verdict != CONNECT_PG_PROCEED)
		return refuse(src, &plan, &stored, slot);
	if (offset != NULL && !plan.takes_snapshot && rk_json_get(offset, "lsn_commit") != NULL)
		src->events.origin.last_commit_lsn = stored.commit_lsn;
	if (!carry_out(src, &plan, offset != NULL, slot))
		return false;
	src->next_status_ms = src->options.snapshot_mode == CONNECT_PG_INITIAL_ONLY ? INT64_MAX : 0;
	return true;
}

static void
stop(struct connect_session *s)
{
	struct connect_pg_source *src = s->state;

	connect_pg_snapshot_end(&src->snapshot);
	connect_pg_stream_end(src);
	connect_pg_close(&src->catalog);
	rk_map_free(&src->type_names);
	cmd_props_free(&src->options.connection);
}

/* --- running */

static void
update_lag(struct connect_pg_source *src)
{
	if (src->options.snapshot_mode != CONNECT_PG_INITIAL_ONLY)
		connect_session_gauge(src->session, CONNECT_METRIC_SLOT_LAG,
		    rk_max((int64_t)(src->wal_end_lsn - src->confirmed_lsn), 0));
}

/* Errors are left to the next poll, which notices a lost connection too. */
static void
keep_alive(struct connect_session *s)
{
	struct connect_pg_source *src = s->state;
	struct connect_pg_slot slot;

	if (host_clock_ms() < src->next_status_ms)
		return;
	src->next_status_ms = host_clock_ms() + src->options.status_ms;
	if (connect_pg_stream_report(src) && !connect_session_is_stopping(s) && connect_pg_slot_read(src, &slot))
		src->wal_end_lsn = slot.wal_end_lsn;
	update_lag(src);
}

static bool
heartbeat(struct connect_pg_source *src)
{
	const char *query = src->options.heartbeat_query;

	if (host_clock_ms() < src->next_heartbeat_ms)
		return true;
	src->next_heartbeat_ms = host_clock_ms() + src->options.heartbeat_ms;
	if (query != NULL && (connect_pg_catalog(src) == NULL || !connect_pg_execute(&src->catalog, query)))
		rk_say(RK_WARN, "Task %s cannot run heartbeat.action.query: %s", src->session->id, src->error->text);
	return connect_pg_emit_heartbeat(src);
}

static enum connect_poll
poll_snapshot(struct connect_pg_source *src, struct connect_idle *idle)
{
	enum connect_poll result = connect_pg_snapshot_poll(src, idle);

	if (result == CONNECT_POLL_FAILED || src->cursor.position.is_snapshot_open)
		return result;
	connect_pg_snapshot_end(&src->snapshot);
	if (!connect_source_commit(src->session))
		return CONNECT_POLL_FAILED;
	rk_say(RK_INFO, "Task %s has completed its snapshot.", src->session->id);
	connect_session_gauge(src->session, CONNECT_METRIC_SNAPSHOT, 0);
	return CONNECT_POLL_MORE;
}

static enum connect_poll
poll_database(struct connect_session *s, struct connect_idle *idle)
{
	struct connect_pg_source *src = s->state;

	keep_alive(s);
	idle->until_ms = src->next_status_ms;
	if (src->cursor.position.is_snapshot_open)
		return poll_snapshot(src, idle);
	if (src->options.snapshot_mode == CONNECT_PG_INITIAL_ONLY) {
		connect_pg_close(&src->catalog);
		return CONNECT_POLL_IDLE;
	}
	if ((!src->is_streaming && !connect_pg_stream_start(src)) || !heartbeat(src))
		return CONNECT_POLL_FAILED;
	idle->until_ms = rk_min(idle->until_ms, src->next_heartbeat_ms);
	return connect_pg_stream_poll(src, idle);
}

static bool
checkpoint(struct connect_session *s)
{
	struct connect_pg_source *src = s->state;
	struct connect_buffer b = { 0 };

	connect_pg_position_write(&b, &src->cursor.position);
	bool good = connect_source_checkpoint(s, rk_str_of(src->partition), connect_buffer_str(&b));
	src->checkpoint_lsn = src->cursor.position.commit_lsn;
	connect_buffer_free(&b);
	return good;
}

static bool
can_commit(struct connect_session *s)
{
	return !((struct connect_pg_source *)s->state)->cursor.position.is_snapshot_open;
}

static bool
committed(struct connect_session *s)
{
	struct connect_pg_source *src = s->state;

	if (src->checkpoint_lsn <= src->confirmed_lsn)
		return true;
	src->confirmed_lsn = src->checkpoint_lsn;
	update_lag(src);
	return connect_pg_stream_report(src);
}

static const struct connect_connector_ops ops = {
	.task_class = "io.debezium.connector.postgresql.PostgresConnectorTask",
	.has_one_task = true,
	.check = check,
	.probe = connect_pg_probe,
	.start = start,
	.stop = stop,
	.poll = poll_database,
	.checkpoint = checkpoint,
	.can_commit = can_commit,
	.committed = committed,
	.keep_alive = keep_alive,
	.check_offset = check_offset,
};

const struct connect_plugin connect_pg_sources[] = {
	{ "io.debezium.connector.postgresql.PostgresConnector", CONNECT_SOURCE, connect_pg_source_keys, &ops,
	    .version = CONNECT_DEBEZIUM_VERSION },
	{ 0 }
};
