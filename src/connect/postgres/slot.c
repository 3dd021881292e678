/* slot.c - the replication connection, the slot and the publication. The source drops neither of the latter. */
#include "base/set.h"
#include "src/connect/postgres/source.h"

struct connect_pg *
connect_pg_catalog(struct connect_pg_source *src)
{
	return connect_pg_is_ready(&src->catalog) || connect_pg_open(&src->catalog, &src->options.connection)
	    ? &src->catalog
	    : NULL;
}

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

bool
connect_pg_open_replication(struct connect_pg_source *src)
{
	struct cmd_props parameters = { 0 };

	connect_props_take(&parameters, &src->options.connection, "");
	cmd_props_set(&parameters, "replication", "database");
	bool good = connect_pg_open(&src->replication, &parameters)
	    && connect_pg_execute(&src->replication,
	        "SET statement_timeout = 0; SET idle_in_transaction_session_timeout = 0");
	cmd_props_free(&parameters);
	return good && check_history(src);
}

/* --- the slot */

bool
connect_pg_slot_read(struct connect_pg_source *src, struct connect_pg_slot *slot)
{
	const char *name = src->options.slot;
	PGresult *r = connect_pg_catalog(src) == NULL
	    ? NULL
	    : connect_pg_query(&src->catalog,
	        "SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END, "
	        "slot_name IS NOT NULL, plugin = 'pgoutput' AND database = current_database(), confirmed_flush_lsn, "
	        "current_setting('wal_level'), pg_is_in_recovery(), active_pid "
	        "FROM (SELECT) one LEFT JOIN pg_catalog.pg_replication_slots ON slot_name = $1",
	        (const char *[]){ name, NULL });
	bool good = r != NULL, has_row = PQntuples(r) == 1, streams = src->options.snapshot_mode != CONNECT_PG_INITIAL_ONLY;

	*slot = (struct connect_pg_slot){ .exists = has_row && *PQgetvalue(r, 0, 1) == 't',
		.is_on_standby = has_row && *PQgetvalue(r, 0, 5) == 't', .active_pid = has_row ? atoi(PQgetvalue(r, 0, 6)) : 0 };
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
	else if (slot->exists && !connect_pg_lsn_parse(PQgetvalue(r, 0, 3), &slot->confirmed_lsn))
		good = connect_retry(src->error, "The slot %s is still being created, which waits for open transactions", name);
	PQclear(r);
	return good;
}

bool
connect_pg_slot_create(struct connect_pg_source *src, bool temporary, uint64_t *lsn, const char **snapshot)
{
	uint64_t suffix;

	host_random_fill(&suffix, sizeof suffix);
	const char *name = temporary ? connect_print(src->arena, "rookery_snapshot_%016" PRIx64, suffix) : src->options.slot;
	rk_say(RK_INFO, "Task %s creates the replication slot %s. This waits for open transactions.", src->session->id, name);
	PGresult *r = connect_pg_query(&src->replication,
	    connect_print(src->arena, "CREATE_REPLICATION_SLOT \"%s\" %s LOGICAL pgoutput EXPORT_SNAPSHOT", name,
	        temporary ? "TEMPORARY" : ""),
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

/* --- the publication */

/* Other connectors may share the publication, and would miss changes without an error, so no table is removed. */
static void
keep_unpublished(struct connect_pg_table_names *tables, const PGresult *published, struct rk_arena *a)
{
	struct rk_set oids = rk_set_make(a, PQntuples(published));
	uint32_t kept = 0;

	for (int i = 0; i < PQntuples(published); i++)
		rk_set_add(&oids, rk_lit(""), strtoll(PQgetvalue(published, i, 0), NULL, 10));
	for (uint32_t i = 0; i < tables->count; i++)
		if (rk_set_find(&oids, rk_lit(""), tables->at[i].oid) == NULL)
			tables->at[kept++] = tables->at[i];
	tables->count = kept;
}

/* Leaves the buffer empty if the publication is as it should be. */
static bool
plan_publication(struct connect_pg_source *src, const PGresult *published, bool may_create, struct connect_buffer *sql)
{
	const struct connect_config *config = &src->session->connector.config;
	const char *name = src->options.publication;
	bool exists = PQntuples(published) > 0,
	     is_filtered = connect_config_is(config, "publication.autocreate.mode", "filtered");
	struct connect_pg_table_names tables = { 0 };

	if (!exists && !may_create)
		return connect_fail(src->error,
		    "The publication %s does not exist, but the connector has an offset, so changes may have been missed. To "
		    "start again, stop the connector, drop its slot, and reset its offsets",
		    name);
	if (!exists && connect_config_is(config, "publication.autocreate.mode", "disabled"))
		return connect_fail(src->error,
		    "The publication %s does not exist, and publication.autocreate.mode is disabled", name);
	if (exists && (!is_filtered || *PQgetvalue(published, 0, 1) == 't'))
		return true;
	if (is_filtered && !connect_pg_list_tables(src, &src->catalog, src->arena, &tables))
		return false;
	if (is_filtered && tables.count == 0)
		return connect_fail(src->error,
		    "No table matches the filters, so the publication %s would be empty. Check table.include.list", name);
	keep_unpublished(&tables, published, src->arena);
	if (exists && tables.count == 0)
		return true;
	connect_put_format(sql, "%s PUBLICATION %s", exists ? "ALTER" : "CREATE", connect_pg_name(src->arena, name));
	if (connect_config_is(config, "publication.autocreate.mode", "all_tables"))
		connect_put_text(sql, " FOR ALL TABLES");
	for (uint32_t i = 0; i < tables.count; i++)
		connect_put_format(sql, "%s ONLY %s", i > 0 ? "," : exists ? " ADD TABLE" : " FOR TABLE", tables.at[i].quoted);
	if (!exists && connect_config_true(config, "publish.via.partition.root"))
		connect_put_text(sql, " WITH (publish_via_partition_root = true)");
	return true;
}

/* Of a partitioned table, either the root or its partitions are published. */
static const char problems_sql[] =
    "WITH published AS (SELECT c.oid, relkind, relreplident FROM pg_catalog.pg_publication_tables "
    "JOIN pg_catalog.pg_namespace n ON nspname = schemaname "
    "JOIN pg_catalog.pg_class c ON relnamespace = n.oid AND relname = tablename WHERE pubname = $1), "
    "captured AS (SELECT unnest($2::oid[]) AS oid), streamed AS (SELECT oid FROM captured JOIN published USING (oid)), "
    "lineage AS (SELECT oid, relid::oid AS ancestor FROM captured, pg_partition_ancestors(oid)) "
    "(SELECT oid::regclass, true FROM (TABLE captured EXCEPT TABLE streamed "
    "EXCEPT SELECT ancestor FROM lineage JOIN streamed USING (oid) "
    "EXCEPT SELECT l.oid FROM lineage l JOIN streamed s ON s.oid = ancestor) missing LIMIT 20) UNION ALL "
    "(SELECT oid::regclass, false FROM published p WHERE relkind = 'r' AND relreplident <> 'f' AND NOT EXISTS "
    "(SELECT FROM pg_catalog.pg_index WHERE indrelid = p.oid AND indimmediate "
    "AND CASE relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END) LIMIT 20)";

/* Debezium runs with both problems, and they may be intended, so they do not fail the task. Neither does this
 * query, which locks the published tables in newer releases of PostgreSQL. */
static void
warn_of_tables(struct connect_pg_source *src)
{
	struct connect_pg_table_names tables;
	PGresult *r = NULL;

	if (connect_pg_execute(&src->catalog, "SET lock_timeout = '2s'")
	    && connect_pg_list_tables(src, &src->catalog, src->arena, &tables))
		r = connect_pg_query(&src->catalog, problems_sql,
		    (const char *[]){ src->options.publication, connect_pg_oid_array(tables, src->arena), NULL });
	if (r == NULL) {
		connect_connector_redact(&src->session->connector, src->error);
		rk_say(RK_WARN, "Task %s cannot check its publication: %s", src->session->id, src->error->text);
	}
	for (int i = 0; i < PQntuples(r); i++)
		if (*PQgetvalue(r, i, 1) == 't')
			rk_say(RK_WARN,
			    "Task %s gets no changes of the captured table %s, because the publication %s does not have it. Add it, "
			    "or set another publication.name. A partitioned table needs publish_via_partition_root.",
			    src->session->id, PQgetvalue(r, i, 0), src->options.publication);
		else
			rk_say(RK_WARN,
			    "Task %s: PostgreSQL rejects updates and deletes in the published table %s. Give it a primary key or "
			    "REPLICA IDENTITY FULL.",
			    src->session->id, PQgetvalue(r, i, 0));
	PQclear(r);
	connect_pg_close(&src->catalog); /* it has that timeout */
}

bool
connect_pg_publish(struct connect_pg_source *src, bool may_create)
{
	struct connect_buffer b = { 0 };
	PGresult *r = connect_pg_query(&src->catalog,
	    "SELECT prrelid, puballtables FROM pg_catalog.pg_publication p "
	    "LEFT JOIN pg_catalog.pg_publication_rel ON prpubid = p.oid WHERE pubname = $1",
	    (const char *[]){ src->options.publication, NULL });
	bool good = r != NULL && plan_publication(src, r, may_create, &b);
	struct rk_str sql = connect_buffer_finish(&b, src->arena);

	PQclear(r);
	if (!good)
		return false;
	if (sql.len > 0)
		rk_say(may_create ? RK_INFO : RK_WARN, "Task %s runs: %s%s", src->session->id, sql.at,
		    may_create ? "" : ". The earlier changes of these tables are not captured");
	if (sql.len == 0 || connect_pg_execute(&src->catalog, sql.at)) {
		warn_of_tables(src);
		return true;
	}
	/* Another connector may be creating the same publication. */
	src->error->retriable |= strcmp(src->catalog.sqlstate, "42710") == 0 || strcmp(src->catalog.sqlstate, "23505") == 0;
	return connect_wrap(src->error, "Cannot create or update the publication %s", src->options.publication);
}
