/* stream.c - follows the replication slot. */
#include "src/connect/postgres/signals/signals.h"
#include "src/connect/task/runner.h"

enum { MESSAGES_PER_POLL = 500, TABLE_BYTES_MAX = 32 << 20, EARLY_COMMIT_MS = 1000, VISIBLE_MS = 5000 };
enum { CATALOG_RETRY_MS = 3000 }; /* a server that shuts down refuses logins, and waits for the stream */

/* The last Relation message of a table. The table is built from it when a change needs it, and may be evicted. */
struct relation {
	struct rk_node node;
	uint32_t oid;
	enum connect_pg_capture capture;
	bool is_filtered; /* capture is valid */
	bool is_checked;  /* against the table's earlier names */
	struct connect_pg_table *table;
	int32_t len;
	char message[];
};

/* --- relations */

static struct relation *
find_relation(struct connect_pg_source *src, uint32_t oid)
{
	struct rk_node *n = rk_map_first(&src->relations, rk_hash(&oid, sizeof oid, 0));

	while (n != NULL && rk_of(n, struct relation, node)->oid != oid)
		n = rk_map_next(n);
	return n == NULL ? NULL : rk_of(n, struct relation, node);
}

static void
evict_table(struct connect_pg_source *src, struct relation *r)
{
	src->table_bytes -= r->table == NULL ? 0 : r->table->arena.used;
	connect_pg_table_free(r->table);
	r->table = NULL;
}

static void
store_relation(struct connect_pg_source *src, const struct connect_pg_message *m, struct rk_str bytes)
{
	struct relation *r = find_relation(src, m->relation);

	if (r != NULL) {
		evict_table(src, r);
		rk_map_del(&src->relations, &r->node);
		rk_mem_put(r);
	}
	src->next_check_ms = rk_min(src->next_check_ms, host_clock_ms() + src->check_delay_ms);
	r = rk_mem_get(sizeof *r + (size_t)bytes.len);
	*r = (struct relation){ .oid = m->relation, .len = bytes.len };
	memcpy(r->message, bytes.at, (size_t)bytes.len);
	rk_map_add(&src->relations, &r->node, rk_hash(&r->oid, sizeof r->oid, 0));
}

static bool
is_null_in(const struct connect_pg_message *change, uint32_t column)
{
	return (column < change->new.count && change->new.values[column].len == RK_STR_NULL.len)
	    || (column < change->old.count && !change->flag && change->old.values[column].len == RK_STR_NULL.len);
}

/* The catalog can be older or newer than a change, so a column that it calls NOT NULL may have nulls. */
static bool
fits(const struct connect_pg_table *t, const struct connect_pg_message *change)
{
	for (uint32_t i = 0; i < t->count; i++)
		if (is_null_in(change, i) && t->columns[i].codec.schema != NULL && !t->columns[i].codec.schema->is_optional)
			return false;
	return true;
}

/* Has a row while the transaction is invisible and holds a lock that only DDL takes. The stream has only the lower 32
 * bits of its ID. */
static const char invisible_sql[] =
    "SELECT FROM txid_current_snapshot() s, txid_snapshot_xmax(s) next WHERE CASE WHEN NOT "
    "txid_visible_in_snapshot(next + (($1::bigint - next + 2147483648) & 4294967295) - 2147483648, s) THEN EXISTS "
    "(SELECT FROM pg_catalog.pg_locks GROUP BY virtualtransaction "
    "HAVING bool_or(granted AND transactionid::text::bigint = $1) AND bool_or(mode = 'AccessExclusiveLock')) END";
static const char synchronous_sql[] =
    "SELECT FROM pg_catalog.lower(pg_catalog.current_setting('synchronous_standby_names')) names "
    "WHERE pg_catalog.strpos(names, '*') > 0 "
    "OR pg_catalog.strpos(names, pg_catalog.lower(pg_catalog.current_setting('application_name'))) > 0";

static bool
has_row(struct connect_pg_source *src, const char *sql, const char *parameter, bool *has)
{
	PGresult *r = connect_pg_query(&src->catalog, sql, (const char *[]){ parameter, NULL });

	*has = PQntuples(r) > 0;
	PQclear(r);
	return r != NULL;
}

/* A commit is streamed before other sessions see it, so the catalog may lack its DDL. The wait has a limit only if the
 * source is a synchronous standby, because the commit may then be waiting for this very connection. PostgreSQL
 * describes the table again after such DDL. */
static bool
await_visible(struct connect_pg_source *src)
{
	struct rk_arena *a = &src->session->context.arena;
	const char *xid = connect_print(a, "%u", src->cursor.xid);
	bool is_invisible, is_stalled = false, is_standby = false;

	for (int64_t started_ms = host_clock_ms(); src->awaited_xid != src->cursor.xid && !is_standby;) {
		int64_t waited_ms = host_clock_ms() - started_ms;
		if (!has_row(src, invisible_sql, xid, &is_invisible))
			return false;
		if (!is_invisible)
			break;
		if (waited_ms >= VISIBLE_MS && !is_stalled) {
			if (!has_row(src, synchronous_sql, NULL, &is_standby))
				return false;
			const char *why = connect_print(a,
			    "The transaction %s changed a schema, but other sessions do not see it yet. %s synchronous_standby_names.", xid,
			    is_standby ? "Its events may lack their keys. Remove the connector from"
			               : "The task waits for it. Check the standbys in");
			rk_say(RK_WARN, "Task %s: %s", src->session->id, why);
			connect_session_stalled(src->session, why);
			is_stalled = true;
		}
		int64_t until_ms = rk_min(connect_pg_stream_attend(src), connect_source_send_pending(src->session));
		until_ms = rk_min(until_ms, host_clock_ms() + rk_min(waited_ms, VISIBLE_MS) / 4 + 1);
		if (!connect_session_wait(src->session, NULL, 0, until_ms))
			return false;
	}
	if (is_stalled)
		connect_session_started(src->session);
	src->awaited_xid = src->cursor.xid;
	return true;
}

static struct connect_pg_table_name
name_of(struct connect_pg_source *src, const struct relation *r)
{
	struct connect_pg_message m;

	rk_assert(connect_pg_message_read((struct rk_str){ r->message, r->len }, &src->session->context.arena, &m));
	return (struct connect_pg_table_name){ .oid = r->oid, .schema = m.schema, .name = m.name };
}

static bool
filter_relation(struct connect_pg_source *src, struct relation *r)
{
	struct connect_pg_table_name name = name_of(src, r);
	struct connect_attempts attempts = { .limit_ms = CATALOG_RETRY_MS };

	if (!connect_pg_has_table_filters(src))
		return r->is_filtered = connect_pg_filter_table(src, &name, &r->capture);
	do
		r->is_filtered = connect_pg_catalog(src) != NULL && await_visible(src)
		    && connect_pg_filter_relation(src, name, &src->session->context.arena, &r->capture);
	while (connect_session_again(src->session, r->is_filtered, &attempts));
	return r->is_filtered;
}

static bool
load_table(struct connect_pg_source *src, struct relation *r, const struct connect_pg_message *change)
{
	struct connect_pg_message m;

	rk_assert(connect_pg_message_read((struct rk_str){ r->message, r->len }, &src->session->context.arena, &m));
	for (uint32_t i = 0; i < m.count; i++) {
		const struct connect_schema *before = r->table == NULL ? NULL : r->table->columns[i].codec.schema;
		m.attributes[i].has_nulls = is_null_in(change, i) || (before != NULL && before->is_optional);
	}
	evict_table(src, r);
	for (struct rk_node *n = NULL; src->table_bytes > TABLE_BYTES_MAX && (n = rk_map_walk(&src->relations, n)) != NULL;)
		evict_table(src, rk_of(n, struct relation, node));
	struct connect_pg_table_name name = { .oid = r->oid, .schema = m.schema, .name = m.name };
	if (!connect_pg_claim_topic(src, &name, &src->session->context.arena))
		return false;
	struct connect_attempts attempts = { .limit_ms = CATALOG_RETRY_MS };
	do {
		if (connect_pg_catalog(src) != NULL && await_visible(src))
			r->table = connect_pg_table_load(src, &src->catalog, &name, &m);
	} while (connect_session_again(src->session, r->table != NULL, &attempts));
	if (r->table == NULL)
		return false;
	src->table_bytes += r->table->arena.used;
	return true;
}

/* --- messages */

/* Before the session fails between two changes, stores its offset, so that the next one repeats no record. */
static bool
commit_and_fail(struct connect_pg_source *src)
{
	struct connect_error cause = *src->error;

	(void)!connect_source_commit(src->session);
	*src->error = cause;
	return false;
}

/* The relation, with a table for the change if it is captured; NULL: that failed. */
static struct relation *
prepare(struct connect_pg_source *src, uint32_t oid, const struct connect_pg_message *m)
{
	struct relation *r = find_relation(src, oid);

	if (r == NULL)
		connect_fail(src->error, "PostgreSQL sent a change of the table with OID %u before its description", oid);
	if (r == NULL || (!r->is_filtered && !filter_relation(src, r)))
		return NULL;
	bool is_ready = r->capture != CONNECT_PG_CAPTURED || (r->table != NULL && fits(r->table, m));
	return is_ready || load_table(src, r, m) ? r : NULL;
}

static bool
emit_for(struct connect_pg_source *src, const struct relation *r, const struct connect_pg_message *m,
    bool skip_if_single)
{
	if (r == NULL || r->capture != CONNECT_PG_CAPTURED)
		return r != NULL;
	src->has_no_rows = false;
	return connect_pg_emit_change(src, r->table, m->kind == 'I' ? 'c' : (char)(m->kind | 0x20), m, skip_if_single);
}

/* A change that is sent again may have an older name than the one that the offset remembers. */
static bool
check_name(struct connect_pg_source *src, struct relation *r, const struct connect_pg_message *change)
{
	struct connect_pg_cursor trial = src->cursor;

	if (r->is_checked || connect_pg_cursor_change(&trial, change->lsn) != CONNECT_PG_EMIT)
		return true;
	struct connect_pg_table_name name = name_of(src, r);
	return r->is_checked = connect_pg_check_capture(src, &name, r->capture);
}

/* Two rows can have the same deferrable key within a transaction. The delete of the older one would then remove the
 * newer one from every copy. */
static bool
check_deferrable_key(struct connect_pg_source *src, const struct connect_pg_table *t,
    const struct connect_pg_message *m)
{
	bool changes_key = false;

	if (t == NULL || !t->has_deferrable_key || t->key == NULL)
		return true;
	for (uint32_t n = 0; m->kind == 'U' && n < t->key->field_count; n++) {
		uint32_t i = t->key_columns[n];
		changes_key |= i < m->old.count && i < m->new.count && m->old.values[i].len >= 0 && m->new.values[i].len >= 0
		    && !rk_str_eq(m->old.values[i], m->new.values[i]);
	}
	if ((changes_key || m->kind == 'D') && src->deferring_xid == src->cursor.xid)
		return connect_fatal(src->error,
		    "A transaction removes a key of %s after it has added one. The primary key is deferrable, so these may be the "
		    "same key, and a copy would lose that row. Name columns that are always unique in message.key.columns, or name "
		    "the primary key's there to accept that",
		    t->full_name.at);
	if (changes_key || m->kind == 'I')
		src->deferring_xid = src->cursor.xid;
	return true;
}

/* The catalog is read before the cursor counts the change as emitted. */
static bool
handle_change(struct connect_pg_source *src, const struct connect_pg_message *m)
{
	struct relation *r = NULL;

	for (uint32_t i = 0, count = m->kind == 'T' ? m->count : m->kind != 'M'; i < count; i++)
		if ((r = prepare(src, m->kind == 'T' ? m->relations[i] : m->relation, m)) == NULL || !check_name(src, r, m)
		    || !check_deferrable_key(src, r->table, m))
			return commit_and_fail(src);
	enum connect_pg_action action = connect_pg_cursor_change(&src->cursor, m->lsn);

	src->events.origin.lsn = m->lsn;
	if (action == CONNECT_PG_SKIP && !src->events.tally.is_open)
		return true;
	src->events.is_muted = action == CONNECT_PG_SKIP;
	bool good = connect_pg_emit_begin(src);
	if (m->kind == 'M')
		good = good && connect_pg_emit_message(src, m);
	else if (m->kind != 'T')
		good = good && emit_for(src, r, m, action == CONNECT_PG_SKIP_IF_SINGLE);
	for (uint32_t i = 0; good && m->kind == 'T' && i < m->count; i++)
		good = emit_for(src, prepare(src, m->relations[i], m), m, false);
	src->events.is_muted = false;
	if (good && m->kind == 'I' && action == CONNECT_PG_EMIT && r->table != NULL && src->options.reads_signal_table
	    && connect_pg_is_signal_table(src, r->table->schema.at, r->table->name.at))
		return connect_pg_signals_take_row(src, m->new);
	return good;
}

static bool
fail_as_diverged(struct connect_pg_source *src)
{
	return connect_fatal(src->error,
	    "The database's WAL no longer has the changes that led to the stored offset (LSN " CONNECT_PG_LSN
	    "). " CONNECT_PG_START_AGAIN,
	    CONNECT_PG_LSN_PARTS(src->cursor.position.commit_lsn));
}

/* For the start of a transaction, or a message outside of one. */
static struct connect_pg_witness
witness_of(const struct connect_pg_message *m)
{
	if (m->kind == 'B')
		return (struct connect_pg_witness){ m->commit_lsn, rk_max(m->time_us, 1) };
	return (struct connect_pg_witness){ m->lsn - 1, 1 + (int64_t)rk_crc32c(0, m->content.at, (size_t)m->content.len) };
}

/* A logical message outside a transaction. Its LSN is the end of its WAL record. */
static bool
handle_lone_message(struct connect_pg_source *src, const struct connect_pg_message *m)
{
	struct connect_pg_origin *o = &src->events.origin;

	*o = (struct connect_pg_origin){ host_wall_ns() / 1000, -1, m->lsn, m->lsn, RK_STR_NULL, RK_STR_NULL, 0 };
	if (!connect_pg_emit_message(src, m))
		return false;
	connect_pg_cursor_advance(&src->cursor, m->lsn);
	return true;
}

/* A server that shuts down waits until all that it sent is confirmed, and asks for replies until then. */
static bool
handle_keepalive(struct connect_pg_source *src, const struct connect_pg_message *m)
{
	if (!connect_pg_cursor_reach(&src->cursor, m->lsn))
		return fail_as_diverged(src);
	connect_pg_cursor_advance(&src->cursor, m->lsn);
	if (!m->flag)
		return true;
	if (src->cursor.position.commit_lsn > src->confirmed_lsn && host_clock_ms() >= src->next_early_commit_ms) {
		src->next_early_commit_ms = host_clock_ms() + EARLY_COMMIT_MS;
		return connect_source_commit(src->session) && connect_pg_stream_report(src);
	}
	return connect_pg_stream_report(src);
}

static bool
handle(struct connect_pg_source *src, struct rk_str bytes)
{
	struct connect_pg_origin *o = &src->events.origin;
	bool is_inside = src->cursor.is_in_transaction || src->is_repeating;
	struct connect_pg_message m;

	connect_context_next(&src->session->context);
	if (!connect_pg_message_read(bytes, &src->session->context.arena, &m)
	    || (strchr("kRY", m.kind) == NULL && is_inside == (m.kind == 'B' || (m.kind == 'M' && !m.flag))))
		return connect_fail(src->error,
		    "PostgreSQL sent an invalid or unexpected replication message after LSN " CONNECT_PG_LSN,
		    CONNECT_PG_LSN_PARTS(src->cursor.position.commit_lsn));
	src->wal_end_lsn = m.lsn > src->wal_end_lsn ? m.lsn : src->wal_end_lsn;
	if (strchr("kRY", m.kind) == NULL) {
		enum connect_pg_novelty novelty = !is_inside ? connect_pg_cursor_meet(&src->cursor, witness_of(&m))
		    : src->is_repeating                      ? CONNECT_PG_REPEATED
		                                             : CONNECT_PG_NEW;
		src->is_repeating = novelty == CONNECT_PG_REPEATED && (is_inside ? m.kind != 'C' : m.kind == 'B');
		if (novelty != CONNECT_PG_NEW)
			return novelty == CONNECT_PG_REPEATED || fail_as_diverged(src);
	}
	switch (m.kind) {
	case 'k': return handle_keepalive(src, &m);
	case 'R': store_relation(src, &m, bytes); return true;
	case 'Y': return true;
	case 'B':
		if (!connect_pg_incremental_before(src, m.xid))
			return false;
		connect_pg_cursor_begin(&src->cursor, m.xid, m.time_us);
		connect_pg_tally_begin(src, m.lsn);
		*o = (struct connect_pg_origin){ m.time_us, m.xid, 0, o->last_commit_lsn, RK_STR_NULL, RK_STR_NULL, 0 };
		connect_session_gauge(src->session, CONNECT_METRIC_SOURCE_LAG,
		    rk_max(host_wall_ns() / 1000000 - m.time_us / 1000, 0));
		return true;
	case 'O':
		o->name = rk_str_of(rk_str_copy(src->origin_name, sizeof src->origin_name, rk_str_of(m.name)));
		o->origin_lsn = m.origin_lsn;
		return true;
	case 'C':
		if (!connect_pg_emit_end(src, m.lsn))
			return false;
		connect_pg_cursor_commit(&src->cursor, m.lsn);
		o->last_commit_lsn = m.lsn;
		return true;
	default: return is_inside ? handle_change(src, &m) : handle_lone_message(src, &m);
	}
}

/* --- the connection */

/* From version 18, the plugin only warns when a change is older than the publication, and skips it. Other parts of the
 * server use the same SQLSTATE, for example while they wait for a standby. */
static void
on_notice(void *arg, const PGresult *r)
{
	struct connect_pg_source *src = arg;

	src->has_lost_publication |= rk_str_is(rk_str_of(PQresultErrorField(r, PG_DIAG_SQLSTATE)), "55000")
	    && rk_str_is(rk_str_of(PQresultErrorField(r, PG_DIAG_SOURCE_FILE)), "pgoutput.c");
	rk_say(RK_WARN, "Task %s: PostgreSQL: %s", src->session->id, PQresultErrorField(r, PG_DIAG_MESSAGE_PRIMARY) ?: "");
}

bool
connect_pg_stream_start(struct connect_pg_source *src)
{
	struct connect_buffer b = { 0 };
	struct connect_pg_slot slot;

	if (!connect_pg_open_replication(src))
		return false;
	PQsetNoticeReceiver(src->replication.conn, on_notice, src);
	struct connect_pg_position position = src->cursor.position;
	uint64_t start_lsn = position.history.witness.lsn != 0 ? 0 : position.commit_lsn; /* 0: the slot's position */
	connect_put_format(&b,
	    "START_REPLICATION SLOT \"%s\" LOGICAL " CONNECT_PG_LSN " (proto_version '1', %spublication_names '",
	    src->options.slot, CONNECT_PG_LSN_PARTS(start_lsn),
	    PQserverVersion(src->replication.conn) >= 140000 ? "messages 'true', " : "");
	for (const char *p = connect_pg_name(src->arena, src->options.publication); *p != '\0'; p++)
		connect_put(&b, (char[]){ *p, *p }, *p == '\'' ? 2 : 1);
	connect_put_text(&b, "')");
	if (!connect_pg_execute(&src->replication, connect_buffer_finish(&b, src->arena).at))
		return connect_wrap(src->error, "Cannot read the replication slot %s", src->options.slot);
	/* PostgreSQL silently starts later if the slot has moved since it was checked. Now nobody else can move it. */
	if (!connect_pg_slot_read(src, &slot))
		return false;
	if (slot.confirmed_lsn > position.commit_lsn)
		return connect_retry(src->error, "Another client has advanced the replication slot %s", src->options.slot);
	rk_say(RK_INFO, "Task %s streams from LSN " CONNECT_PG_LSN " of the slot %s.", src->session->id,
	    CONNECT_PG_LSN_PARTS(position.commit_lsn), src->options.slot);
	src->cursor = connect_pg_cursor_at(position, start_lsn != 0 ? start_lsn : slot.confirmed_lsn);
	src->is_streaming = true;
	return connect_pg_stream_report(src);
}

/* No message after the server's warning may advance the position. */
static bool
next_message(struct connect_pg_source *src, char **message, int *len)
{
	bool good = connect_pg_copy_next(&src->replication, message, len);

	if (src->has_lost_publication || (!good && strcmp(src->replication.sqlstate, "42704") == 0)) {
		PQfreemem(*message);
		good = connect_fatal(src->error, "The publication %s does not exist at the slot's position, so " CONNECT_PG_NEW_SLOT,
		    src->options.publication);
	} else if (good && *len < 0) {
		good = connect_retry(src->error, "PostgreSQL ended the replication stream");
	}
	return good || commit_and_fail(src);
}

enum connect_poll
connect_pg_stream_poll(struct connect_pg_source *src, struct connect_idle *idle)
{
	char *message;
	int len;

	for (int i = 0; i < MESSAGES_PER_POLL; i++) {
		if (!next_message(src, &message, &len))
			return CONNECT_POLL_FAILED;
		if (len == 0) {
			connect_context_next(&src->session->context);
			idle->watch[idle->count++] = (struct host_watch){ PQsocket(src->replication.conn), .in = true };
			return CONNECT_POLL_IDLE;
		}
		bool good = handle(src, (struct rk_str){ message, len });
		PQfreemem(message);
		if (!good)
			return CONNECT_POLL_FAILED;
	}
	return CONNECT_POLL_MORE;
}

void
connect_pg_stream_end(struct connect_pg_source *src)
{
	for (struct rk_node *n = rk_map_walk(&src->relations, NULL), *next; n != NULL; n = next) {
		next = rk_map_walk(&src->relations, n);
		evict_table(src, rk_of(n, struct relation, node));
		rk_mem_put(rk_of(n, struct relation, node));
	}
	rk_map_free(&src->relations);
	rk_arena_free(&src->events.tally.arena);
	connect_pg_close(&src->replication);
}
