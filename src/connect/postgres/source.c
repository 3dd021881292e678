/* source.c - Debezium's PostgreSQL source: how a session starts, and how it goes from the snapshot to the stream.
 *
 * The slot is only told confirmed_lsn, and that only rises in committed, after Kafka has the records and the offset. */
#include "src/connect/postgres/setup.h"
#include "src/connect/postgres/signals/signals.h"
#include "src/connect/transforms/debezium.h"

/* The check runs again one delay after a schema change. The stream shows no change of the publication, so it also runs
 * after a number of delays. */
enum { CHECK_DELAY_MIN_MS = 1000, CHECK_DELAY_MAX_MS = 30000, CHECK_PERIOD_DELAYS = 60 };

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
	return offset == NULL || (connect_pg_position_read(offset, &position, e) && connect_pg_backlog_check(offset, e));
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

/* The publication must be older than the slot, because the slot looks it up as of each change. */
static bool
carry_out(struct connect_pg_source *src, struct connect_pg_start *start)
{
	const struct connect_pg_plan *plan = &start->plan;
	struct connect_pg_slot slot = start->slot;
	struct connect_pg_position *position = &src->cursor.position;
	bool streams = src->options.snapshot_mode != CONNECT_PG_INITIAL_ONLY;
	/* A plain snapshot does not show a commit that waits for a standby, although that may have been streamed. */
	bool exports = plan->creates_slot || (plan->takes_snapshot && src->has_no_rows)
	    || src->options.snapshot_mode == CONNECT_PG_ALWAYS;
	const char *exported = NULL;
	uint64_t start_lsn = slot.wal_end_lsn;

	src->wal_end_lsn = slot.wal_end_lsn;
	/* An older slot may still have changes under earlier names. */
	for (uint32_t i = 0; streams && plan->creates_slot && i < start->setup.count; i++)
		if (!connect_pg_check_capture(src, &start->setup.tables[i].name, start->setup.tables[i].capture))
			return false;
	if (streams && !connect_pg_setup_apply(src, &start->setup, start->offset != NULL))
		return false;
	connect_pg_refresh_read(src, start->offset);
	if (!connect_pg_refresh_check(src, &start->setup))
		return false;
	if (streams && exports && !connect_pg_slot_create(src, !plan->creates_slot, &start_lsn, &exported))
		return false;
	if (plan->creates_slot || plan->starts_at_snapshot)
		position->commit_lsn = start_lsn;
	src->confirmed_lsn = plan->creates_slot ? position->commit_lsn : slot.confirmed_lsn;
	src->snapshot.aliases = connect_pg_find_aliases(src, &start->setup, src->arena);
	if (plan->takes_snapshot && !connect_pg_snapshot_begin(src, exported))
		return false;
	connect_pg_close(&src->replication);
	connect_session_gauge(src->session, CONNECT_METRIC_SNAPSHOT, plan->takes_snapshot);
	/* The offset is stored before the first row, so that a restart knows where this snapshot's rows became stale. With
	 * exactly-once, an interrupted snapshot is aborted and leaves no rows. */
	return (plan->takes_snapshot && src->session->connector.settings->exactly_once) || connect_source_commit(src->session);
}

static bool
check_and_start(struct connect_pg_source *src, struct connect_pg_start *start)
{
	struct connect_probe probe = connect_probe_begin(src->session);
	int64_t started_ms = host_clock_ms();

	connect_pg_check(src, &probe, start);
	src->check_delay_ms = rk_min(rk_max(CHECK_DELAY_MIN_MS, 20 * (host_clock_ms() - started_ms)), CHECK_DELAY_MAX_MS);
	src->next_check_ms = started_ms + CHECK_PERIOD_DELAYS * src->check_delay_ms;
	if (start->slot.confirmed_lsn != 0 && src->options.snapshot_mode != CONNECT_PG_INITIAL_ONLY)
		connect_session_gauge(src->session, CONNECT_METRIC_SLOT_LAG,
		    rk_max((int64_t)(start->slot.wal_end_lsn - start->slot.confirmed_lsn), 0));
	if ((start->plan.verdict == CONNECT_PG_OFFSET_AHEAD && !record_rewind(src, start->stored))
	    || !connect_probe_end(&probe))
		return false;
	rk_assert(start->plan.verdict == CONNECT_PG_PROCEED);
	connect_probe_brokers(&probe, "producer");
	connect_takeover_check(&probe);
	if (start->offset == NULL || !connect_json_int(start->offset, CONNECT_PG_SNAPSHOT_XID, &src->snapshot.first_xid))
		src->snapshot.first_xid = 0;
	if (!start->plan.takes_snapshot && rk_json_get(start->offset, "lsn_commit") != NULL)
		src->events.origin.last_commit_lsn = start->stored.commit_lsn;
	return carry_out(src, start);
}

static bool
start(struct connect_session *s)
{
	struct connect_pg_source *src = s->state = connect_new(&s->connector.arena, struct connect_pg_source);

	src->session = s;
	src->error = &s->context.error;
	src->arena = &s->connector.arena;
	connect_pg_options_read(&src->options, &s->connector);
	connect_pg_events_init(src);
	src->partition = connect_json_of_text(src->arena, "server", src->options.prefix).at;
	src->next_heartbeat_ms = src->options.heartbeat_ms > 0 ? 0 : INT64_MAX;
	src->next_status_ms = INT64_MAX;
	struct connect_pg_start plan = { .offset = connect_source_offset(s, src->partition) };
	src->has_started = connect_pg_signals_open(src, plan.offset) && check_and_start(src, &plan);
	rk_arena_free(&plan.setup.arena);
	if (!src->has_started)
		return false;
	src->next_status_ms = src->options.snapshot_mode == CONNECT_PG_INITIAL_ONLY ? INT64_MAX : 0;
	return true;
}

static void
stop(struct connect_session *s)
{
	struct connect_pg_source *src = s->state;

	connect_pg_snapshot_end(&src->snapshot);
	connect_pg_signals_close(src);
	connect_pg_stream_end(src);
	connect_pg_close(&src->catalog);
	if (src->options.drops_slot && src->has_started && connect_session_is_ending(s))
		connect_pg_slot_drop(src);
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

/* It keeps no connection, runs none of the user's statements, and does not repeat a rejected login. */
static int64_t
measure_slot(struct connect_connector *c, int64_t *bytes)
{
	struct connect_error e = { 0 };
	struct connect_pg_source src = { .error = &e, .arena = &c->arena };
	struct connect_pg_slot slot;

	connect_pg_options_read(&src.options, c);
	src.options.initial_statements = "";
	bool good = src.options.snapshot_mode != CONNECT_PG_INITIAL_ONLY && connect_pg_slot_read(&src, &slot);
	if (good && slot.exists)
		*bytes = rk_max((int64_t)(slot.wal_end_lsn - slot.confirmed_lsn), 0);
	connect_pg_close(&src.catalog);
	cmd_props_free(&src.options.connection);
	return good || e.retriable ? host_clock_ms() + rk_max(src.options.status_ms, CHECK_DELAY_MIN_MS) : INT64_MAX;
}

/* Errors are left to the next poll, which notices a lost connection too. */
static void
keep_alive(struct connect_session *s)
{
	struct connect_pg_source *src = s->state;
	struct connect_pg_slot slot;

	connect_pg_stream_attend(src);
	if (host_clock_ms() < src->next_status_ms)
		return;
	struct connect_error pending = *src->error;
	src->next_status_ms = host_clock_ms() + src->options.status_ms;
	if (!connect_session_is_stopping(s) && connect_pg_slot_read(src, &slot)) {
		src->wal_end_lsn = slot.wal_end_lsn;
		if (!src->is_streaming)
			connect_pg_slot_touch(src);
	}
	*src->error = pending;
	update_lag(src);
}

/* The user's statement has the role's timeouts, because the stream waits for it. */
static void
run_heartbeat_query(struct connect_pg_source *src, const char *query)
{
	struct connect_pg *pg = connect_pg_catalog(src);

	if (pg != NULL && connect_pg_execute(pg, "RESET statement_timeout; RESET lock_timeout")
	    && connect_pg_execute(pg, query) && connect_pg_lift_timeouts(pg))
		return;
	rk_say(RK_WARN, "Task %s cannot run heartbeat.action.query: %s", src->session->id, src->error->text);
	connect_pg_close(&src->catalog);
}

static bool
heartbeat(struct connect_pg_source *src)
{
	const char *query = src->options.heartbeat_query;

	if (host_clock_ms() < src->next_heartbeat_ms)
		return true;
	src->next_heartbeat_ms = host_clock_ms() + src->options.heartbeat_ms;
	if (query != NULL)
		run_heartbeat_query(src, query);
	return connect_pg_emit_heartbeat(src);
}

static enum connect_poll
poll_snapshot(struct connect_pg_source *src, struct connect_idle *idle)
{
	if (!src->snapshot.is_announced && !connect_pg_notify(src, NULL, "STARTED", NULL))
		return CONNECT_POLL_FAILED;
	src->snapshot.is_announced = true;
	enum connect_poll result = connect_pg_snapshot_poll(src, idle);
	if (result == CONNECT_POLL_FAILED || src->cursor.position.is_snapshot_open)
		return result;
	connect_pg_snapshot_end(&src->snapshot);
	if (!connect_pg_notify(src, NULL, "COMPLETED", NULL) || !connect_source_commit(src->session))
		return CONNECT_POLL_FAILED;
	rk_say(RK_INFO, "Task %s has completed its snapshot.", src->session->id);
	connect_session_gauge(src->session, CONNECT_METRIC_SNAPSHOT, 0);
	return CONNECT_POLL_MORE;
}

static enum connect_poll
poll_stream(struct connect_pg_source *src, struct connect_idle *idle)
{
	enum connect_poll stream =
	    src->signals->state == CONNECT_PG_STREAM_HELD ? CONNECT_POLL_MORE : connect_pg_stream_poll(src, idle);

	if (stream == CONNECT_POLL_FAILED || !connect_pg_signals_poll(src, idle))
		return CONNECT_POLL_FAILED;
	enum connect_poll chunks = connect_pg_incremental_poll(src, idle);
	return chunks == CONNECT_POLL_IDLE ? stream : chunks;
}

/* A query that fails is left to the next check. */
static bool
check_again(struct connect_pg_source *src)
{
	struct connect_pg_setup setup;

	src->next_check_ms = host_clock_ms() + CHECK_PERIOD_DELAYS * src->check_delay_ms;
	bool good = connect_pg_check_again(src, &setup);
	if (good && setup.exists)
		(void)!connect_pg_refresh_check(src, &setup);
	rk_arena_free(&setup.arena);
	return good;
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
	if (host_clock_ms() >= src->next_check_ms && !check_again(src))
		return CONNECT_POLL_FAILED;
	idle->until_ms = rk_min(idle->until_ms, rk_min(src->next_check_ms, src->next_report_ms));
	idle->until_ms = rk_min(idle->until_ms, src->next_heartbeat_ms);
	return poll_stream(src, idle);
}

static bool
checkpoint(struct connect_session *s)
{
	struct connect_pg_source *src = s->state;
	struct connect_buffer b = { 0 };

	connect_pg_position_write(&b, &src->cursor.position);
	b.len--; /* the closing brace */
	if (src->has_no_rows && !src->cursor.position.is_snapshot_open)
		connect_put_member_int(&b, CONNECT_PG_NO_ROWS, src->options.filters_crc);
	if (src->snapshot.first_xid > 0 && src->cursor.position.is_snapshot_open)
		connect_put_member_int(&b, CONNECT_PG_SNAPSHOT_XID, src->snapshot.first_xid);
	connect_pg_signals_write(src, &b);
	connect_pg_lineage_write(src, &b);
	connect_pg_refresh_write(src, &b);
	connect_put_char(&b, '}');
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

	connect_pg_signals_stored(src);
	/* Confirming a position before it is verified would discard the evidence against it. */
	if (src->checkpoint_lsn <= src->confirmed_lsn
	    || (src->cursor.position.history.witness.lsn != 0 && !src->cursor.is_verified))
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
	.measure_slot = measure_slot,
	.check_offset = check_offset,
};

const struct connect_plugin connect_pg_sources[] = {
	{ "io.debezium.connector.postgresql.PostgresConnector", CONNECT_SOURCE, connect_pg_source_keys, &ops,
	    .version = CONNECT_DEBEZIUM_VERSION },
	{ 0 }
};
