/* source.h - what the files of the PostgreSQL source share. Functions that fail leave the cause in the session's
 * error. */
#ifndef CONNECT_PG_SOURCE_H
#define CONNECT_PG_SOURCE_H
#include "base/set.h"
#include "src/connect/postgres/pgoutput.h"
#include "src/connect/postgres/postgres.h"
#include "src/connect/postgres/resume.h"
#include "src/connect/postgres/types.h"
#include "src/connect/transforms/debezium.h"

/* --- source_config.c */

struct connect_pg_filter {
	struct connect_patterns include, exclude;
};
/* An item of message.key.columns. */
struct connect_pg_custom_key {
	struct connect_patterns table, columns;
};

/* An item of replica.identity.autoset.values. */
struct connect_pg_identity {
	struct connect_patterns tables;
	char kind; /* d, i, f or n, as in pg_class */
	const char *index, *sql;
};

struct connect_pg_options {
	struct cmd_props connection; /* libpq's parameters */
	const char *initial_statements;
	struct connect_pg_identity *identities;
	uint32_t identity_count;
	uint32_t filters_crc; /* of the keys that select a snapshot's tables */
	bool fails_over, drops_slot;
	const char *prefix, *database, *slot, *publication, *heartbeat_topic, *heartbeat_query;
	enum connect_pg_snapshot_mode snapshot_mode;
	bool follows_ddl; /* it takes a snapshot after DDL has changed rows */
	struct connect_pg_modes modes;
	struct connect_pg_filter schemas, tables, columns, messages;
	struct connect_patterns snapshot_tables;
	struct connect_pg_custom_key *custom_keys;
	uint32_t custom_key_count;
	struct connect_pg_rule *rules;
	uint32_t rule_count;
	enum connect_adjustment schema_names, field_names;
	const char *delimiter;
	const char *transaction_topic; /* NULL: there is no transaction metadata */
	bool topics_have_schema, skips_bad_rows;
	bool shares_topics; /* the user has chosen the naming strategy */
	bool drops_special_numbers; /* NaN and the infinities become null, because the config asks for precise decimals */
	const char *signal_table, *signal_topic, *notification_topic; /* NULL: none */
	bool reads_signal_table;
	int64_t chunk_rows;
	struct connect_list overridden, statements; /* tables, and the queries of their snapshots */
	char skipped[5]; /* operations */
	bool has_tombstones, has_headers, skips_unchanged;
	int64_t heartbeat_ms, status_ms;
};
extern const struct connect_key connect_pg_source_keys[];
/* Adds problems to the connector. The caller frees the connection's parameters. */
void connect_pg_options_read(struct connect_pg_options *, struct connect_connector *);
rk_must_use bool connect_pg_filter_passes(struct connect_pg_filter, const char *name, bool *passes,
    struct connect_error *);

/* --- login.c */

struct connect_pg_source;
void connect_pg_login_read(struct connect_pg_options *, struct connect_connector *);
/* Opens any of the source's connections, which must be zeroed or have been open. */
rk_must_use bool connect_pg_source_open(struct connect_pg_source *, struct connect_pg *);
rk_must_use bool connect_pg_lift_timeouts(struct connect_pg *); /* as opening it does */
/* The catalog connection, which is opened again if it was lost; NULL: that failed. */
struct connect_pg *connect_pg_catalog(struct connect_pg_source *);
/* connect_pg_query with only pg_catalog in the search path. Otherwise another role's function or operator with more
 * exact argument types would run in place of the built-in one. The user's statements need the role's path. */
PGresult *connect_pg_look_up(struct connect_pg *, const char *sql, const char *const *parameters);
/* Tells the server the confirmed position, which is also the sign of life that it expects. */
rk_must_use bool connect_pg_stream_report(struct connect_pg_source *);
int64_t connect_pg_stream_attend(struct connect_pg_source *); /* reports if that is due, and returns the next time */

/* --- rights.c. oids is the text of an array. */

rk_must_use bool connect_pg_require_select(struct connect_pg_source *, struct connect_pg *, const char *oids);
/* Fails unless row-level security certainly hides no row. A lock on the tables keeps that true. */
rk_must_use bool connect_pg_require_all_rows(struct connect_pg *, const char *oids);

/* --- catalog.c */

#define CONNECT_PG_UNSUPPORTED_COLUMN \
	"The column %s has the type %s, which rookery does not support. Add it to column.exclude.list"

struct connect_pg_column {
	const char *name;
	struct connect_pg_codec codec; /* without a schema if the column is left out */
	int32_t field;                 /* its index in the row's struct, or -1 */
	const char *field_name;
	const struct connect_pg_rule *rule; /* that changes its values; NULL: none */
	int32_t length;                     /* of its type, if it has a rule */
};
struct connect_pg_table {
	struct rk_arena arena;
	struct rk_str schema, name, full_name, topic;
	struct connect_list names; /* for the rules of columns: its own, those of its ancestors, and others */
	uint32_t own_name_count;   /* without the others */
	const char *row_filter;    /* the publication's, for snapshots; NULL: none */
	bool has_deferrable_key;
	struct connect_pg_column *columns; /* in the order of its tuples */
	uint32_t count;
	uint32_t *key_columns; /* one for each field of key */
	const char *missing_key_column; /* one that key lacks; NULL: it is complete */
	const struct connect_schema *key, *row, *envelope; /* key is NULL without a key */
};
struct connect_pg_table_name {
	uint32_t oid;
	const char *schema, *name;
	const char *quoted; /* both, for SQL */
	bool is_partitioned;
	struct connect_list ancestors; /* the schema and the name of each table that has its rows, in turn */
};
/* The first columns of a query for tables. Each subquery is a lookup by index. */
#define CONNECT_PG_NAME_COLUMNS \
	"SELECT c.oid, nspname, relname, relkind = 'p', (WITH RECURSIVE up(oid) AS (SELECT c.oid UNION " \
	"SELECT unnest(ARRAY(SELECT inhparent FROM pg_inherits WHERE inhrelid = up.oid)) FROM up) " \
	"SELECT string_agg((SELECT (SELECT nspname FROM pg_namespace WHERE oid = relnamespace) || chr(31) || relname " \
	"FROM pg_class WHERE oid = up.oid), chr(31)) FROM up WHERE up.oid <> c.oid) "
#define CONNECT_PG_FROM_TABLES " FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace "
enum { CONNECT_PG_NAME_COLUMN_COUNT = 5 };
struct connect_pg_table_names {
	struct connect_pg_table_name *at;
	uint32_t count;
};

struct rk_str connect_pg_topic(struct connect_pg_source *, struct rk_arena *, const char *schema, const char *table);
struct connect_pg_table_name connect_pg_name_at(const PGresult *, int row, struct rk_arena *);
/* schema.table for the table and each ancestor. */
struct connect_list connect_pg_full_names(const struct connect_pg_table_name *, struct rk_arena *);
bool connect_pg_is_signal_table(const struct connect_pg_source *, const char *schema, const char *table);
/* The captured tables, in the order of Debezium's snapshot. */
rk_must_use bool connect_pg_list_tables(struct connect_pg_source *, struct connect_pg *, struct rk_arena *,
    struct connect_pg_table_names *);
const char *connect_pg_oid_array(struct connect_pg_table_names, struct rk_arena *); /* as a parameter */
/* With a Relation message, its columns count, and the catalog only adds what the message lacks. */
struct connect_pg_table *connect_pg_table_load(struct connect_pg_source *, struct connect_pg *,
    const struct connect_pg_table_name *, const struct connect_pg_message *relation);
void connect_pg_table_free(struct connect_pg_table *); /* NULL is allowed */

/* --- lineage.c */

struct connect_pg_lineage {
	struct rk_set matched, topics;
	int64_t *ids; /* those in matched */
	uint32_t count, rules_crc;
	uint32_t dropped_count; /* the first IDs are of dropped tables, whose changes all precede dropped_lsn */
	uint64_t dropped_lsn;
	struct connect_pg_table_names owners; /* of the topics */
};
/* oids has the tables that exist at the LSN. */
void connect_pg_lineage_open(struct connect_pg_source *, const struct connect_connector *, const struct rk_json *offset,
    const struct rk_set *oids, uint64_t lsn);
void connect_pg_lineage_write(const struct connect_pg_source *, struct connect_buffer *offset);
/* Remembers the column if a rule hides or includes it under the table's own name. */
rk_must_use bool connect_pg_remember_column(struct connect_pg_source *, uint32_t oid, const char *table, int32_t number,
    const char *column);
/* Remembers the columns that tables inherit from hidden ones, so that a detached partition does not publish them. */
rk_must_use bool connect_pg_remember_inherited(struct connect_pg_source *);
void connect_pg_remember_excluded(struct connect_pg_source *, uint32_t oid); /* unless it was captured before */
bool connect_pg_was_excluded(const struct connect_pg_source *, uint32_t oid);
enum connect_pg_capture { CONNECT_PG_NOT_INCLUDED, CONNECT_PG_CAPTURED, CONNECT_PG_EXCLUDED };
rk_must_use bool connect_pg_filter_table(struct connect_pg_source *, const struct connect_pg_table_name *,
    enum connect_pg_capture *);
rk_must_use bool connect_pg_is_captured(struct connect_pg_source *, const struct connect_pg_table_name *, bool *is);
/* Whether snapshot.include.collection.list has a captured table. */
rk_must_use bool connect_pg_is_snapshotted(struct connect_pg_source *, const struct connect_pg_table_name *,
    struct rk_arena *, bool *is);
bool connect_pg_has_table_filters(const struct connect_pg_source *);
/* For a table of the stream, whose ancestors it looks up. */
rk_must_use bool connect_pg_filter_relation(struct connect_pg_source *, struct connect_pg_table_name, struct rk_arena *,
    enum connect_pg_capture *);
/* Fails if the filters have decided otherwise for another name of this table. */
rk_must_use bool connect_pg_check_capture(struct connect_pg_source *, const struct connect_pg_table_name *,
    enum connect_pg_capture);
/* Fails if another table has this table's topic. */
rk_must_use bool connect_pg_claim_topic(struct connect_pg_source *, const struct connect_pg_table_name *,
    struct rk_arena *);
/* Sets the table's names, and fails if it would publish a column that was hidden, or omit an included one. */
rk_must_use bool connect_pg_lineage_load(struct connect_pg_source *, struct connect_pg *, struct connect_pg_table *,
    uint32_t oid, const struct connect_pg_message *relation);
/* Whether the column passes the column filters. Only the first own_count names can include it. */
rk_must_use bool connect_pg_is_included(struct connect_pg_source *, struct connect_list tables, uint32_t own_count,
    const char *column, bool *is);

/* --- column_rules.c */

void connect_pg_rules_read(struct connect_pg_options *, struct connect_connector *);
/* The start of a rule's key, without any salt; NULL: it changes no values. */
const char *connect_pg_rule_key(const struct connect_pg_options *, uint32_t index, struct connect_patterns *columns);
bool connect_pg_rule_hides(const struct connect_pg_options *, uint32_t index, struct connect_patterns *columns);
/* Whether the column of any of the tables matches. */
rk_must_use bool connect_pg_match_column(struct connect_pg_source *, struct connect_list tables,
    struct connect_patterns, const char *column, bool *matches);
/* Sets the column's rule, and returns the schema of its field in the row; NULL: that failed. */
const struct connect_schema *connect_pg_rules_attach(struct connect_pg_source *, struct connect_pg_table *,
    struct connect_pg_column *, struct connect_pg_type, bool is_in_key);
void connect_pg_rule_apply(const struct connect_pg_column *, bool is_placeholder, struct rk_arena *,
    struct connect_value *);

/* --- events.c */

/* The members of an event's source that change. */
struct connect_pg_origin {
	int64_t time_us, xid; /* xid -1: none */
	uint64_t lsn, last_commit_lsn; /* the latter is 0 before the first commit */
	struct rk_str snapshot; /* null while streaming */
	struct rk_str name; /* of the replication origin; null: none */
	uint64_t origin_lsn;
};
/* The events of the current transaction. They are not in the offset, because a resumed transaction is sent again. */
struct connect_pg_tally {
	struct rk_arena arena;
	struct rk_set tables;
	struct connect_value *counts; /* each table's name and number of events */
	uint32_t count;
	int64_t total;
	uint64_t begin_lsn;
	bool is_open, is_announced;
};
struct connect_pg_events {
	const struct connect_schema *source, *transaction, *message_key, *message_value, *heartbeat_key, *heartbeat_value;
	const struct connect_schema *boundary_key, *boundary_value, *notification_key, *notification_value;
	struct connect_pg_tally tally;
	bool is_muted; /* an earlier session has emitted this change, so its events are only counted */
	struct connect_header headers[4];
	struct connect_pg_origin origin;
	struct rk_say_limit log_limit;
};
void connect_pg_events_init(struct connect_pg_source *);
/* The name of one of a table's schemas, such as Key. */
const char *connect_pg_schema_name(struct connect_pg_source *, struct connect_pg_table *, const char *suffix);
const struct connect_schema *connect_pg_envelope(struct connect_pg_source *, struct rk_arena *, const char *name,
    const struct connect_schema *row);
/* Transaction metadata. BEGIN is emitted with the first change, so that no offset can lie between the two. */
void connect_pg_tally_begin(struct connect_pg_source *, uint64_t lsn);
rk_must_use bool connect_pg_emit_begin(struct connect_pg_source *);
rk_must_use bool connect_pg_emit_end(struct connect_pg_source *, uint64_t lsn);
/* op is r, c, u, d or t. With skip_if_single, a change that gives only one record gives none. */
rk_must_use bool connect_pg_emit_change(struct connect_pg_source *, const struct connect_pg_table *, char op,
    const struct connect_pg_message *, bool skip_if_single);
rk_must_use bool connect_pg_emit_message(struct connect_pg_source *, const struct connect_pg_message *);
rk_must_use bool connect_pg_emit_heartbeat(struct connect_pg_source *);
/* Reports a step of the initial snapshot, or with an ID, of a requested one. data has names and values in turn, and
 * ends in NULL; it may be NULL. */
rk_must_use bool connect_pg_notify(struct connect_pg_source *, const char *id, const char *type,
    const char *const *data);

/* --- slot.c */

#define CONNECT_PG_NEW_SLOT \
	"changes may have been missed. To start again, stop the connector, drop its slot, and reset its offsets"
#define CONNECT_PG_START_AGAIN \
	"Changes may have been lost, for example in a failover or a restore. To take a new snapshot, stop the connector, " \
	"reset its offsets, and resume it"
/* Fails unless the server's WAL continues the history of the cursor's position, and updates that history. */
rk_must_use bool connect_pg_open_replication(struct connect_pg_source *);
rk_must_use bool connect_pg_slot_read(struct connect_pg_source *, struct connect_pg_slot *);
/* Creates the slot, or a temporary one, through the open replication connection. Its snapshot can be imported until
 * that connection is used again. */
rk_must_use bool connect_pg_slot_create(struct connect_pg_source *, bool temporary, uint64_t *lsn,
    const char **snapshot);
/* Keeps idle_replication_slot_timeout from invalidating the slot during a snapshot. */
void connect_pg_slot_touch(struct connect_pg_source *);
void connect_pg_slot_drop(struct connect_pg_source *); /* also while the task is stopping */

/* --- snapshot.c */

struct connect_pg_snapshot {
	struct connect_pg connection;
	struct rk_set done;    /* the OIDs of the tables that were read */
	struct rk_set aliases; /* the OIDs of the tables whose rows are captured under the name of a partition or a parent */
	struct rk_arena arena; /* of one transaction */
	struct connect_pg_table_names tables;
	uint32_t next;                  /* table to copy */
	struct connect_pg_table *table; /* that is being copied; NULL: none */
	struct connect_attempts attempts; /* at the current table */
	/* A row is emitted when the next one arrives, because the last ones are marked. */
	struct connect_pg_table *held_table;
	char *held_row;
	int held_len;
	bool is_held_first, is_held_in_first_table;
	bool is_announced;
	int64_t first_xid; /* of the first attempt. All later transactions commit after the stream's start; 0: not known */
};
/* Writes a query for a table's tuples, followed by more columns unless that text is empty. A statement replaces from;
 * the columns that it lacks are null. The query ends in its WHERE clause. */
rk_must_use bool connect_pg_put_select(struct connect_buffer *, struct connect_pg *, const struct connect_pg_table *,
    const char *more, const char *from, const char *statement);
/* Opens the transaction, with the exported snapshot if there is one, and locks the tables. */
rk_must_use bool connect_pg_snapshot_begin(struct connect_pg_source *, const char *exported);
/* Clears position.is_snapshot_open after the last row. */
enum connect_poll connect_pg_snapshot_poll(struct connect_pg_source *, struct connect_idle *);
void connect_pg_snapshot_end(struct connect_pg_snapshot *);

/* --- stream.c */

rk_must_use bool connect_pg_stream_start(struct connect_pg_source *);
enum connect_poll connect_pg_stream_poll(struct connect_pg_source *, struct connect_idle *);
void connect_pg_stream_end(struct connect_pg_source *);

/* --- source.c */

/* Until the first row is emitted, the offset has this member, with filters_crc. */
#define CONNECT_PG_NO_ROWS "no_rows_with_filters"
/* During a snapshot, it has this one, with first_xid. */
#define CONNECT_PG_SNAPSHOT_XID "snapshot_xid"

struct connect_pg_source {
	struct connect_session *session;
	struct connect_error *error;
	struct rk_arena *arena; /* lives as long as the session */
	struct connect_pg_options options;
	const char *partition;
	struct connect_pg catalog, replication;
	struct connect_pg_events events;
	struct connect_pg_lineage lineage;
	struct connect_pg_snapshot snapshot;
	struct connect_pg_signals *signals;
	struct connect_pg_cursor cursor; /* during the snapshot, only its position is valid */
	bool is_streaming, has_no_rows;
	bool is_repeating;         /* the stream is inside a transaction that the offset has passed */
	bool has_lost_publication; /* the server has skipped changes for that reason */
	bool has_started;
	int64_t report_ms, next_report_ms;     /* of the signs of life */
	int64_t check_delay_ms, next_check_ms; /* after a schema change */
	uint32_t topic_count;                  /* at the last check */
	uint64_t checkpoint_lsn; /* the commit_lsn of the last checkpoint */
	uint64_t confirmed_lsn;  /* the commit_lsn of the last stored offset */
	uint64_t wal_end_lsn;
	int64_t next_status_ms, next_heartbeat_ms, next_early_commit_ms;
	char origin_name[256];
	struct rk_map relations;  /* stream.c */
	size_t table_bytes;       /* of their tables */
	uint32_t awaited_xid;     /* the last transaction that the stream has waited for */
	uint32_t deferring_xid;   /* the last transaction that has added a deferrable key */
	struct rk_map type_names; /* catalog.c */
};
#endif
