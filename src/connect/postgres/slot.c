/* slot.c - the replication connection and the slot. */
#include "src/connect/postgres/source.h"

enum { DROP_MS = 2000 };

/* --- the server's history */

/* A standby's timeline can change while it streams, so an offset could not name its history. */
static bool
await_primary(struct connect_pg_source *src)
{
	return connect_retry(src->error,
	    "PostgreSQL is in recovery, and the connector streams only from a primary. Check database.hostname");
}

static bool
identify(struct connect_pg_source *src, struct connect_pg_history *now)
{
	PGresult *id = connect_pg_query(&src->replication, "IDENTIFY_SYSTEM", NULL);
	PGresult *standby = id == NULL ? NULL : connect_pg_query(&src->replication, "SELECT WHERE pg_is_in_recovery()", NULL);
	bool good = standby != NULL && (PQntuples(standby) == 0 || await_primary(src));

	if (good && (PQntuples(id) != 1 || PQnfields(id) < 2))
		good = connect_fail(src->error, "PostgreSQL did not report its system identifier");
	if (good) {
		now->system_id = strtoull(PQgetvalue(id, 0, 0), NULL, 10);
		now->timeline = (uint32_t)strtoul(PQgetvalue(id, 0, 1), NULL, 10);
	}
	PQclear(id);
	PQclear(standby);
	return good;
}

/* Where the current timeline left an earlier one; 0 if it does not descend from that. Each line of the history has a
 * timeline, the LSN of its end, and a reason. */
static bool
find_timeline_end(struct connect_pg_source *src, uint32_t current, uint32_t earlier, uint64_t *end_lsn)
{
	*end_lsn = 0;
	if (current < earlier)
		return true;
	PGresult *r = connect_pg_query(&src->replication, connect_print(src->arena, "TIMELINE_HISTORY %u", current), NULL);
	struct connect_list lines = connect_split(src->arena, PQntuples(r) == 1 ? PQgetvalue(r, 0, 1) : NULL, '\n');
	for (uint32_t i = 0; i < lines.count; i++) {
		struct connect_list parts = connect_split(src->arena, lines.at[i], '\t');
		uint64_t lsn;
		if (parts.count >= 2 && strtoul(parts.at[0], NULL, 10) == earlier && connect_pg_lsn_parse(parts.at[1], &lsn))
			*end_lsn = lsn;
	}
	PQclear(r);
	return r != NULL;
}

static bool
check_history(struct connect_pg_source *src)
{
	struct connect_pg_position *p = &src->cursor.position;
	struct connect_pg_history then = p->history, now = then;
	uint64_t end_lsn = UINT64_MAX;

	if (!identify(src, &now))
		return false;
	if (then.rewound_id == UINT64_MAX || (then.rewound_id != 0 && then.rewound_id == now.system_id))
		return connect_fail(src->error, "The database's WAL once ended before the stored offset. " CONNECT_PG_START_AGAIN);
	if (then.system_id != 0 && then.system_id != now.system_id)
		return connect_fail(src->error,
		    "The stored offset is from the database system %" PRIu64 ", but this one is %" PRIu64
		    ". " CONNECT_PG_START_AGAIN,
		    then.system_id, now.system_id);
	if (then.timeline != 0 && then.timeline != now.timeline
	    && !find_timeline_end(src, now.timeline, then.timeline, &end_lsn))
		return false;
	if (connect_pg_position_end(p) > end_lsn)
		return connect_fail(src->error,
		    "The database's timeline %u does not contain the stored offset (LSN " CONNECT_PG_LSN
		    " of timeline %u). " CONNECT_PG_START_AGAIN,
		    now.timeline, CONNECT_PG_LSN_PARTS(connect_pg_position_end(p)), then.timeline);
	p->history = now;
	return true;
}

/* While the source does not read the stream, it misses the server's requests for a sign of life. */
static bool
read_sender_timeout(struct connect_pg_source *src)
{
	PGresult *r = connect_pg_query(&src->replication,
	    "SELECT setting FROM pg_catalog.pg_settings WHERE name = 'wal_sender_timeout'", NULL);
	int64_t timeout_ms = PQntuples(r) == 1 ? atoll(PQgetvalue(r, 0, 0)) : 0;

	src->report_ms = timeout_ms > 0 ? rk_min(timeout_ms / 4 + 1, src->options.status_ms) : src->options.status_ms;
	PQclear(r);
	return r != NULL;
}

bool
connect_pg_open_replication(struct connect_pg_source *src)
{
	if (!connect_pg_source_open(src, &src->replication))
		return connect_wrap(src->error,
		    src->error->retriable ? "Cannot open a replication connection"
		                          : "Cannot open a replication connection, for which the role needs REPLICATION");
	return check_history(src) && read_sender_timeout(src);
}

/* --- the slot */

bool
connect_pg_slot_read(struct connect_pg_source *src, struct connect_pg_slot *slot)
{
	const char *name = src->options.slot;
	PGresult *r = connect_pg_catalog(src) == NULL
	    ? NULL
	    : connect_pg_look_up(&src->catalog,
	        "SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END, "
	        "slot_name IS NOT NULL, plugin = 'pgoutput' AND database = current_database(), confirmed_flush_lsn, "
	        "current_setting('wal_level'), pg_is_in_recovery(), active_pid, j ->> 'failover', "
	        "coalesce(j ->> 'invalidation_reason', CASE j ->> 'wal_status' WHEN 'lost' THEN 'wal_removed' END), "
	        "(SELECT count(*) FROM pg_catalog.pg_replication_slots) >= current_setting('max_replication_slots')::int "
	        "FROM (SELECT) one LEFT JOIN pg_catalog.pg_replication_slots s ON slot_name = $1, to_jsonb(s) j",
	        (const char *[]){ name, NULL });
	bool good = r != NULL, has_row = PQntuples(r) == 1, streams = src->options.snapshot_mode != CONNECT_PG_INITIAL_ONLY;

	*slot = (struct connect_pg_slot){ .exists = has_row && *PQgetvalue(r, 0, 1) == 't',
		.is_on_standby = has_row && *PQgetvalue(r, 0, 5) == 't', .active_pid = has_row ? atoi(PQgetvalue(r, 0, 6)) : 0,
		.fails_over = has_row && *PQgetvalue(r, 0, 7) == 't', .are_all_taken = has_row && *PQgetvalue(r, 0, 9) == 't' };
	if (streams && slot->is_on_standby)
		good = await_primary(src);
	else if (good && (!has_row || !connect_pg_lsn_parse(PQgetvalue(r, 0, 0), &slot->wal_end_lsn)))
		good = connect_retry(src->error, "PostgreSQL did not report the end of its WAL");
	else if (good && streams && strcmp(PQgetvalue(r, 0, 4), "logical") != 0)
		good = connect_fail(src->error,
		    "PostgreSQL has wal_level=%s. Run ALTER SYSTEM SET wal_level = logical, and restart it", PQgetvalue(r, 0, 4));
	else if (slot->exists && *PQgetvalue(r, 0, 2) != 't')
		good = connect_fail(src->error,
		    "The slot %s belongs to another database, or its plugin is not pgoutput. Set another slot.name", name);
	else if (slot->exists && streams && !PQgetisnull(r, 0, 8))
		good = connect_fail(src->error,
		    "PostgreSQL has invalidated the replication slot %s (%s), so " CONNECT_PG_NEW_SLOT, name, PQgetvalue(r, 0, 8));
	else if (slot->exists && !connect_pg_lsn_parse(PQgetvalue(r, 0, 3), &slot->confirmed_lsn))
		good = connect_retry(src->error, "The slot %s is still being created, which waits for open transactions", name);
	PQclear(r);
	return good;
}

bool
connect_pg_slot_create(struct connect_pg_source *src, bool temporary, uint64_t *lsn, const char **snapshot)
{
	bool fails_over = !temporary && src->options.fails_over && PQserverVersion(src->replication.conn) >= 170000;
	uint64_t suffix;

	host_random_fill(&suffix, sizeof suffix);
	const char *name = temporary ? connect_print(src->arena, "rookery_snapshot_%016" PRIx64, suffix) : src->options.slot;
	rk_say(RK_INFO, "Task %s creates the replication slot %s. This waits for open transactions.", src->session->id, name);
	PGresult *r = connect_pg_query(&src->replication,
	    connect_print(src->arena, "CREATE_REPLICATION_SLOT \"%s\" %s LOGICAL pgoutput %s", name,
	        temporary ? "TEMPORARY" : "", fails_over ? "(SNAPSHOT 'export', FAILOVER)" : "EXPORT_SNAPSHOT"),
	    NULL);
	if (r == NULL) {
		src->error->retriable |= strcmp(src->replication.sqlstate, "42710") == 0; /* an earlier attempt has created it */
		return connect_wrap(src->error, "Cannot create the replication slot %s", name);
	}
	bool good = PQntuples(r) == 1 && PQnfields(r) >= 3 && connect_pg_lsn_parse(PQgetvalue(r, 0, 1), lsn) && *lsn != 0;
	*snapshot = good ? connect_print(src->arena, "%s", PQgetvalue(r, 0, 2)) : NULL;
	PQclear(r);
	return good || connect_fail(src->error, "PostgreSQL did not report the position of the new slot %s", name);
}

/* Advancing a slot to its own position counts as a use. */
void
connect_pg_slot_touch(struct connect_pg_source *src)
{
	PQclear(connect_pg_look_up(&src->catalog,
	    "SELECT pg_replication_slot_advance(slot_name, confirmed_flush_lsn) FROM pg_catalog.pg_replication_slots "
	    "WHERE slot_name = $1 AND NOT active AND current_setting('idle_replication_slot_timeout', true) <> '0'",
	    (const char *[]){ src->options.slot, NULL }));
}

/* The server releases the slot shortly after the stream's connection has closed. */
void
connect_pg_slot_drop(struct connect_pg_source *src)
{
	const char *sql = connect_print(src->arena, "SELECT pg_catalog.pg_drop_replication_slot('%s')", src->options.slot);
	struct connect_error e = { 0 };
	struct connect_pg pg = { .error = &e };
	bool good = connect_pg_open(&pg, &src->options.connection);

	for (int64_t until_ms = host_clock_ms() + DROP_MS; good; host_sleep_ms(20)) {
		if (!connect_session_is_owner(src->session) || connect_pg_execute(&pg, sql))
			break;
		good = e.retriable && host_clock_ms() < until_ms;
	}
	if (!good)
		rk_say(RK_WARN, "Task %s cannot drop the slot %s: %s", src->session->id, src->options.slot, e.text);
	connect_pg_close(&pg);
}
