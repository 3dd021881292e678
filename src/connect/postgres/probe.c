/* probe.c - the source's check against the database; see setup.h. */
#include "src/connect/postgres/setup.h"
#include "src/connect/postgres/signals/backlog.h"
#include "src/connect/task/offsets.h"

enum { REPORTED_MAX = 100, MATCHES_MAX = 5000000 };

/* --- the slot and the offset */

/* A slot that is ahead was created after the drop, by a session that stored no offset. */
static bool
was_slot_dropped(const struct connect_pg_source *src, const struct connect_pg_start *s)
{
	if (s->offset == NULL || !src->options.drops_slot || s->slot.active_pid != 0)
		return false;
	struct connect_pg_plan plan = connect_pg_plan(src->options.snapshot_mode, &s->stored, s->slot);
	return plan.verdict == CONNECT_PG_SLOT_MISSING || plan.verdict == CONNECT_PG_SLOT_AHEAD;
}

/* Debezium stores no offset before its first record, so it takes the snapshot again when a filter is corrected. The
 * stream still starts at the offset, because a snapshot has no messages, no signals, and no rows deleted since. */
static void
plan_start(struct connect_pg_source *src, struct connect_probe *p, struct connect_pg_start *s)
{
	enum connect_pg_snapshot_mode mode = src->options.snapshot_mode;
	int64_t filters = 0;

	if (was_slot_dropped(src, s)) {
		connect_probe_report(p, CONNECT_WARNING, "slot.drop.on.stop",
		    "The slot %s was dropped, so the changes since then are lost. The connector starts as a new one.",
		    src->options.slot);
		s->offset = NULL;
	}
	src->has_no_rows = mode != CONNECT_PG_NO_DATA
	    && (s->offset == NULL || connect_json_int(s->offset, CONNECT_PG_NO_ROWS, &filters));
	s->stored.is_snapshot_open |= src->has_no_rows && filters != src->options.filters_crc;
	s->plan = connect_pg_plan(mode, s->offset == NULL ? NULL : &s->stored, s->slot);
	src->cursor.position = s->plan.position;
}

static void
check_verdict(struct connect_pg_source *src, struct connect_probe *p, const struct connect_pg_start *s)
{
	const char *offset = connect_print(src->arena, "the stored offset (LSN " CONNECT_PG_LSN "). " CONNECT_PG_START_AGAIN,
	    CONNECT_PG_LSN_PARTS(connect_pg_position_end(&s->stored)));

	if (s->plan.verdict == CONNECT_PG_SLOT_MISSING)
		connect_probe_report(p, CONNECT_REFUSAL, "slot.name",
		    "The replication slot %s does not exist, so the connector cannot resume from %s", src->options.slot, offset);
	else if (s->plan.verdict == CONNECT_PG_OFFSET_AHEAD)
		connect_probe_report(p, CONNECT_REFUSAL, "database.hostname", "The database's WAL ends before %s", offset);
	/* A running worker may have stored another offset since --check read this one. */
	else if (s->plan.verdict == CONNECT_PG_SLOT_AHEAD && s->slot.active_pid == 0)
		connect_probe_report(p, CONNECT_REFUSAL, "slot.name",
		    "The replication slot %s (LSN " CONNECT_PG_LSN ") is ahead of %s. No other connector may use that slot.name",
		    src->options.slot, CONNECT_PG_LSN_PARTS(s->slot.confirmed_lsn), offset);
}

static void
check_replication(struct connect_pg_source *src, struct connect_probe *p, const struct connect_pg_start *s)
{
	check_verdict(src, p, s);
	/* The running worker may have the last free connection. */
	if (!connect_pg_open_replication(src) && !(src->error->retriable && s->slot.active_pid != 0))
		connect_probe_need(p, "database.user", src->error);
	if (s->plan.creates_slot && s->slot.are_all_taken)
		connect_probe_report(p, CONNECT_OBSTACLE, "slot.name",
		    "Cannot create the slot %s: all replication slots are in use. Drop one, or raise max_replication_slots",
		    src->options.slot);
	if (src->options.fails_over && !s->slot.fails_over && (s->slot.exists || PQserverVersion(src->catalog.conn) < 170000))
		connect_probe_report(p, CONNECT_WARNING, "slot.failover",
		    "The slot %s is not copied to standbys. slot.failover applies only to a new slot on PostgreSQL 17 or later.",
		    src->options.slot);
}

/* False: nothing else can be checked. */
static bool
check_slot(struct connect_pg_source *src, struct connect_probe *p, struct connect_pg_start *s)
{
	bool streams = src->options.snapshot_mode != CONNECT_PG_INITIAL_ONLY;

	if (s->offset != NULL
	    && (!connect_pg_position_read(s->offset, &s->stored, src->error)
	        || !connect_pg_backlog_check(s->offset, src->error)))
		return connect_wrap(src->error, "The stored offset is invalid");
	if (!connect_pg_slot_read(src, &s->slot)) {
		src->error->retriable &= p->session != NULL || !s->slot.is_on_standby;
		return false;
	}
	if (streams && s->slot.active_pid != 0 && p->session != NULL)
		return connect_retry(src->error,
		    "The replication slot %s is in use by PostgreSQL's process %d. Each connector needs its own slot.name",
		    src->options.slot, s->slot.active_pid);
	plan_start(src, p, s);
	if (streams)
		check_replication(src, p, s);
	return true;
}

/* --- the tables */

/* Only geometric types and those of extensions can be unsupported. Arrays and domains have their base type. */
static const char unusual_columns_sql[] =
    "WITH RECURSIVE t(oid, base) AS (SELECT oid, typname FROM pg_catalog.pg_type "
    "WHERE typtype = 'b' AND typcategory <> 'A' AND (typcategory = 'G' OR oid >= 16384) "
    "UNION SELECT d.oid, base FROM pg_catalog.pg_type d JOIN t ON t.oid = greatest(typbasetype, typelem)) "
    CONNECT_PG_NAME_COLUMNS ", attname, base" CONNECT_PG_FROM_TABLES
    "JOIN pg_catalog.pg_attribute ON attrelid = c.oid JOIN t ON t.oid = atttypid "
    "WHERE relkind IN ('r', 'p') ORDER BY nspname, relname, attname";

/* A task fails only when it meets a row with such a column. */
static bool
check_columns(struct connect_pg_source *src, struct connect_probe *p)
{
	PGresult *r = connect_pg_catalog(src) == NULL ? NULL : connect_pg_look_up(&src->catalog, unusual_columns_sql, NULL);
	bool good = r != NULL, is_captured, is_included;
	struct rk_arena a = CONNECT_ARENA;

	for (int i = 0, count = 0; good && i < PQntuples(r) && count < REPORTED_MAX; i++) {
		const char *column = PQgetvalue(r, i, CONNECT_PG_NAME_COLUMN_COUNT),
		           *type = PQgetvalue(r, i, CONNECT_PG_NAME_COLUMN_COUNT + 1);
		if (connect_pg_is_supported(type))
			continue;
		struct connect_pg_table_name t = connect_pg_name_at(r, i, &a);
		struct connect_list names = connect_pg_full_names(&t, &a);
		good = connect_pg_is_captured(src, &t, &is_captured)
		    && connect_pg_is_included(src, names, names.count, column, &is_included);
		if (!good || !is_captured || !is_included)
			continue;
		connect_probe_report(p, p->session == NULL ? CONNECT_REFUSAL : CONNECT_WARNING, "column.exclude.list",
		    CONNECT_PG_UNSUPPORTED_COLUMN, connect_print(&a, "%s.%s", names.at[0], column), type);
		count++;
	}
	rk_arena_free(&a);
	PQclear(r);
	return good;
}

static const char column_names_sql[] =
    "SELECT concat_ws('.', nspname, relname, attname), attname, concat_ws('.', nspname, relname), c.oid, attnum "
    "FROM pg_attribute JOIN pg_class c ON c.oid = attrelid JOIN pg_namespace n ON n.oid = relnamespace "
    "WHERE relkind IN ('r', 'p') AND c.oid >= 16384 AND attnum > 0 AND NOT attisdropped";

/* With tables, the expressions are for the bare names of their columns. It stops when *budget is spent.
 * An expression that matches the empty string, such as (a.b.c)?, needs no column. */
static void
report_unmatched(struct connect_probe *p, enum connect_finding finding, const PGresult *names, const char *key,
    struct connect_patterns columns, const struct connect_patterns *tables, int64_t *budget)
{
	struct connect_error e;

	for (uint32_t i = 0, count = 0; i < columns.count && count < REPORTED_MAX && *budget > 0; i++) {
		bool matches = false;
		if (!connect_regex_match(columns.at[i], rk_lit(""), &matches, &e))
			return;
		for (int k = 0; k < PQntuples(names) && !matches; k++, --*budget)
			if (!connect_regex_match(columns.at[i], rk_str_of(PQgetvalue(names, k, tables != NULL)), &matches, &e)
			    || (matches && tables != NULL
			        && !connect_patterns_match(*tables, rk_str_of(PQgetvalue(names, k, 2)), &matches, &e)))
				return;
		if (!matches)
			connect_probe_report(p, finding, key,
			    "Expression %u of %s matches no %s, so it has no effect. Correct it. If the column was renamed, add its new "
			    "name. For a column that no longer exists or does not exist yet, write (EXPRESSION)?",
			    i + 1, key, tables == NULL ? "schema.table.column" : "column");
		count += !matches;
	}
}

/* A misspelled or renamed column would stay unmasked. A running task notices a rename by the column's number. */
static bool
check_column_patterns(struct connect_pg_source *src, struct connect_probe *p, enum connect_finding if_unhidden)
{
	const struct connect_pg_options *o = &src->options;
	int64_t budget = MATCHES_MAX;
	struct connect_patterns columns;
	char item[60];

	if (o->rule_count + o->columns.include.count + o->columns.exclude.count + o->custom_key_count == 0)
		return true;
	PGresult *r = connect_pg_look_up(&src->catalog, column_names_sql, NULL);
	if (r == NULL)
		return false;
	for (uint32_t i = 0; i < o->rule_count; i++) {
		const char *key = connect_pg_rule_key(o, i, &columns);
		if (key != NULL)
			report_unmatched(p, connect_pg_rule_hides(o, i, &columns) ? if_unhidden : CONNECT_WARNING, r, key, columns, NULL,
			    &budget);
	}
	report_unmatched(p, if_unhidden, r, "column.exclude.list", o->columns.exclude, NULL, &budget);
	report_unmatched(p, CONNECT_WARNING, r, "column.include.list", o->columns.include, NULL, &budget);
	for (uint32_t i = 0; i < o->custom_key_count; i++) {
		snprintf(item, sizeof item, "item %u of message.key.columns", i + 1);
		report_unmatched(p, CONNECT_WARNING, r, item, o->custom_keys[i].columns, &o->custom_keys[i].table, &budget);
	}
	bool good = true;
	for (int i = 0; good && i < PQntuples(r); i++)
		good = connect_pg_remember_column(src, (uint32_t)atoll(PQgetvalue(r, i, 3)), PQgetvalue(r, i, 2),
		    atoi(PQgetvalue(r, i, 4)), PQgetvalue(r, i, 1));
	PQclear(r);
	return good && connect_pg_remember_inherited(src);
}

/* The table may be created later. */
static bool
check_filter(struct connect_pg_source *src, struct connect_probe *p, const struct connect_pg_setup *s)
{
	struct connect_patterns include = src->options.tables.include;

	for (uint32_t i = 0, at = 0, count = 0; i < include.count && count < REPORTED_MAX; i++) {
		bool matches = false;
		for (uint32_t k = 0; k < s->count && !matches; k++, at = (at + 1) % s->count)
			if (!connect_regex_match(include.at[i], rk_str_of(s->tables[at].qualified), &matches, src->error))
				return false;
		if (!matches)
			connect_probe_report(p, CONNECT_WARNING, "table.include.list",
			    "Item %u of table.include.list matches no table. It must match a whole name of the form schema.table.", i + 1);
		count += !matches;
	}
	return true;
}

static void
check_idle_keys(struct connect_pg_source *src, struct connect_probe *p, const struct connect_pg_setup *s)
{
	static const char *const ignored[] = { "schema.whitelist", "table.whitelist" };
	bool has_signal_table = src->options.signal_table == NULL;

	/* Without an include list, the connector would publish the tables that a whitelist was meant to keep back. */
	bool includes = src->options.schemas.include.count + src->options.tables.include.count > 0;
	for (uint32_t i = 0; i < rk_countof(ignored); i++)
		if (connect_config_has(&p->connector->config, ignored[i]))
			connect_probe_report(p, includes ? CONNECT_WARNING : CONNECT_REFUSAL, ignored[i],
			    "%s has no effect, as in Debezium 2 and later. Use schema.include.list or table.include.list.", ignored[i]);
	if (!connect_config_is(&p->connector->config, "plugin.name", "pgoutput"))
		connect_probe_report(p, CONNECT_WARNING, "plugin.name", "rookery uses pgoutput and a publication, not decoderbufs.");
	for (uint32_t i = 0; i < s->count; i++)
		has_signal_table |= connect_pg_is_signal_table(src, s->tables[i].name.schema, s->tables[i].name.name);
	if (!has_signal_table)
		connect_probe_report(p, CONNECT_WARNING, "signal.data.collection",
		    "The signal table %s does not exist.%s", src->options.signal_table,
		    strchr(src->options.signal_table, '.') == NULL ? " Its name must have the form schema.table." : "");
}

bool
connect_pg_check_statement(struct connect_pg_source *src, struct connect_list names)
{
	for (uint32_t i = 1; i < names.count; i++)
		if (connect_list_find(src->options.overridden, rk_str_of(names.at[i])) >= 0
		    && connect_list_find(src->options.overridden, rk_str_of(names.at[0])) < 0)
			return connect_fatal(src->error,
			    "The snapshot statement of %s does not apply to its rows in %s. Add a statement for that table to "
			    "snapshot.select.statement.overrides, or exclude it",
			    names.at[i], names.at[0]);
	return true;
}

static bool
check_snapshot(struct connect_pg_source *src, struct connect_pg_setup *s)
{
	struct rk_set aliases = connect_pg_find_aliases(src, s, &s->arena);
	struct connect_pg_table_names tables = { 0 };

	for (const struct connect_pg_entry *t = s->tables; t < s->tables + s->count; t++) {
		bool is_read = t->is_captured && rk_set_find(&aliases, rk_lit(""), t->name.oid) == NULL;
		if (is_read && !connect_pg_is_snapshotted(src, &t->name, &s->arena, &is_read))
			return false;
		if (is_read && !connect_pg_check_statement(src, connect_pg_full_names(&t->name, &s->arena)))
			return false;
		if (is_read)
			connect_append(&s->arena, tables.at, tables.count) = t->name;
	}
	const char *oids = connect_pg_oid_array(tables, &s->arena);
	return connect_pg_require_select(src, &src->catalog, oids) && connect_pg_require_all_rows(&src->catalog, oids);
}

/* Validation does not know the offsets, but a connector without a slot cannot have passed its snapshot. */
static bool
is_snapshot_certain(const struct connect_pg_source *src, const struct connect_probe *p,
    const struct connect_pg_plan *plan)
{
	return plan->takes_snapshot
	    && (p->session != NULL || p->offsets != NULL || plan->creates_slot
	        || src->options.snapshot_mode == CONNECT_PG_ALWAYS);
}

/* --- the whole check */

/* It also claims the topics, and remembers the excluded tables. */
static struct connect_list
list_topics(struct connect_pg_source *src, struct connect_probe *p, const struct connect_pg_setup *s,
    struct rk_arena *a)
{
	struct rk_set aliases = connect_pg_find_aliases(src, s, a);
	struct connect_list topics = { 0 };

	for (uint32_t i = 0; i < s->count; i++) {
		const struct connect_pg_entry *t = &s->tables[i];
		if (t->capture == CONNECT_PG_EXCLUDED)
			connect_pg_remember_excluded(src, t->name.oid);
		if (!t->is_captured || rk_set_find(&aliases, rk_lit(""), t->name.oid) != NULL)
			continue;
		if (!connect_pg_claim_topic(src, &t->name, a))
			connect_probe_error(p, "table.exclude.list", src->error);
		if (!t->name.is_partitioned || s->is_via_root)
			connect_append(a, topics.at, topics.count) = connect_pg_topic(src, a, t->name.schema, t->name.name).at;
	}
	return topics;
}

void
connect_pg_check(struct connect_pg_source *src, struct connect_probe *p, struct connect_pg_start *s)
{
	s->setup.arena = CONNECT_ARENA;
	if (s->offset != NULL)
		connect_takeover_note_offset(p, s->offset);
	bool good = check_columns(src, p) && check_slot(src, p, s) && connect_pg_setup_read(src, &s->setup);
	if (good)
		connect_pg_lineage_open(src, p->connector, s->offset, &s->setup.oids, s->slot.wal_end_lsn);
	if (!good || !check_filter(src, p, &s->setup) || !check_column_patterns(src, p, CONNECT_REFUSAL)) {
		connect_probe_error(p, "database.hostname", src->error);
		return;
	}
	/* The planned publication decides which tables have topics, and which ones a snapshot reads. */
	bool streams = src->options.snapshot_mode != CONNECT_PG_INITIAL_ONLY;
	if (streams && connect_pg_setup_plan(src, p, &s->setup, s->offset != NULL))
		connect_pg_check_publication(src, p, &s->setup);
	else if (streams)
		connect_probe_need(p, "publication.name", src->error);
	p->topics = list_topics(src, p, &s->setup, src->arena);
	src->topic_count = p->topics.count;
	check_idle_keys(src, p, &s->setup);
	if (is_snapshot_certain(src, p, &s->plan) && !check_snapshot(src, &s->setup))
		connect_probe_need(p, "database.user", src->error);
}

/* A query that fails is left to the next check. */
bool
connect_pg_check_again(struct connect_pg_source *src, struct connect_pg_setup *s)
{
	struct connect_probe p = connect_probe_begin(src->session);

	*s = (struct connect_pg_setup){ .arena = CONNECT_ARENA };
	if (check_columns(src, &p) && check_column_patterns(src, &p, CONNECT_WARNING)
	    && connect_pg_setup_read(src, s) && s->exists) {
		connect_pg_check_publication(src, &p, s);
		p.topics = list_topics(src, &p, s, &s->arena);
		if (p.topics.count > src->topic_count) /* the stream waits meanwhile */
			connect_probe_brokers(&p, "producer");
		src->topic_count = p.topics.count;
	}
	return connect_probe_end(&p);
}

void
connect_pg_probe(struct connect_probe *p)
{
	struct connect_error e;
	struct connect_pg_source src = { .error = &e, .arena = &p->connector->arena };
	struct connect_pg_start start = { 0 };

	connect_pg_options_read(&src.options, p->connector);
	if (p->offsets != NULL)
		start.offset = connect_offsets_get(p->offsets, src.arena,
		    connect_json_of_text(src.arena, "server", src.options.prefix).at);
	if (connect_pg_catalog(&src) == NULL) /* as in Debezium, also if the server is down */
		connect_probe_report(p, CONNECT_REFUSAL, "database.hostname", "Error while validating connector config: %s", e.text);
	else
		connect_pg_check(&src, p, &start);
	rk_arena_free(&start.setup.arena);
	connect_pg_close(&src.replication);
	connect_pg_close(&src.catalog);
	cmd_props_free(&src.options.connection);
}
