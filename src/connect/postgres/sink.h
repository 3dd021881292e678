/* sink.h - what the files of the PostgreSQL sink share. It runs under the classes of two JDBC sinks. */
#ifndef CONNECT_PG_SINK_H
#define CONNECT_PG_SINK_H
#include "base/set.h"
#include "src/connect/postgres/postgres.h"

enum { CONNECT_PG_DEBEZIUM_SINK, CONNECT_PG_CONFLUENT_SINK }; /* the plugins' variants */

/* --- sink_config.c. The enums are in the order of the choices of their keys. */

enum connect_pg_write_mode { CONNECT_PG_INSERT, CONNECT_PG_UPSERT, CONNECT_PG_UPDATE };
struct connect_pg_sink_options {
	struct cmd_props connection; /* libpq's parameters */
	const char *search_path;     /* NULL: the role's */
	bool is_debezium;            /* it reads change events, and knows Debezium's logical types */
	enum connect_pg_write_mode mode;
	enum { CONNECT_PG_NO_KEY, CONNECT_PG_KAFKA_KEY, CONNECT_PG_RECORD_KEY, CONNECT_PG_VALUE_KEY } key_mode;
	struct connect_list key_fields, included, excluded;
	const char *table_format;
	bool deletes, truncates, creates, evolves, keeps_case, uses_defaults;
	bool refuses_truncates; /* it keeps a copy, but only the user knows whether the table has other rows too */
	bool refuses_deletes;   /* the config does not say whether to apply or to ignore them */
	bool has_dead_letters; /* only then may a record be skipped if it is unclear whether it is at fault */
};
extern const struct connect_key connect_pg_debezium_sink_keys[], connect_pg_confluent_sink_keys[];
/* Adds problems to the connector. The caller frees the connection's parameters. */
void connect_pg_sink_options_read(struct connect_pg_sink_options *, struct connect_connector *);

/* --- sink_values.c */

/* The type of a new column; NULL: the schema has none. */
const char *connect_pg_column_type(const struct connect_schema *, bool is_debezium, struct rk_arena *);
struct connect_pg_style {
	bool is_debezium;
	bool is_integer; /* the column's type is, so a whole number must have no decimal point or exponent */
};
/* Appends PostgreSQL's text for a value that is not null. */
rk_must_use bool connect_pg_put_value(struct connect_buffer *, struct connect_datum, struct connect_pg_style,
    struct connect_context *);
/* Whether it is the placeholder for a TOASTed value that an update did not change. */
bool connect_pg_is_unavailable(struct connect_value);

/* --- sink_rows.c */

enum { CONNECT_PG_NAME_BYTES = 63 };
/* In the order of the results of columns_sql. */
enum connect_pg_trait {
	CONNECT_PG_INTEGER_COLUMN = 1,
	CONNECT_PG_TIME_COLUMN = 2,
	CONNECT_PG_IDENTITY_COLUMN = 4, /* GENERATED ALWAYS AS IDENTITY */
	CONNECT_PG_GENERATED_COLUMN = 8,
	CONNECT_PG_MONEY_COLUMN = 16,
	CONNECT_PG_MONEY_ARRAY_COLUMN = 32,
	CONNECT_PG_MISSING_COLUMN = 64,
	CONNECT_PG_FIXED_COLUMN = CONNECT_PG_IDENTITY_COLUMN | CONNECT_PG_GENERATED_COLUMN /* UPDATE cannot set it */
};
struct connect_pg_cell {
	const char *column, *field;
	struct connect_datum datum;
	bool is_unchanged; /* the record lacks the value, so it can only update an existing row */
	uint32_t traits;
};
/* What a record asks for. The key's cells come first. */
struct connect_pg_row {
	enum { CONNECT_PG_IGNORE, CONNECT_PG_WRITE, CONNECT_PG_DELETE, CONNECT_PG_TRUNCATE } action;
	const char *table;     /* quoted, as PostgreSQL stores it */
	const char *full_name; /* of the table, neither quoted nor cut */
	struct connect_pg_cell *cells;
	uint32_t count, key_count;
};
rk_must_use bool connect_pg_row_of(const struct connect_pg_sink_options *, const struct connect_record *,
    struct rk_arena *, struct connect_pg_row *, struct connect_error *);
/* The table and the key's columns, as far as the topic and the config tell them. False: the table is not known. */
rk_must_use bool connect_pg_row_of_topic(const struct connect_pg_sink_options *, const struct connect_record *,
    struct rk_arena *, struct connect_pg_row *);
const char *connect_pg_last_part(const char *full_name);
/* Whether the cell is a parameter of the row's statement. The parameters are in the cells' order. */
bool connect_pg_is_parameter(enum connect_pg_write_mode, const struct connect_pg_row *, uint32_t index);
void connect_pg_put_statement(struct connect_buffer *, enum connect_pg_write_mode, const struct connect_pg_row *);
/* A column's name, type, default and constraint. */
rk_must_use bool connect_pg_put_definition(struct connect_buffer *, const struct connect_pg_sink_options *,
    const struct connect_pg_cell *, bool is_key, struct connect_context *);

/* --- sink_connection.c */

/* The partitions, and the tables, of one transaction. Each needs entries of the server's lock table, which by default
 * has room for 6,400 locks of all sessions. */
enum { CONNECT_PG_BATCH_LOCKS = 100 };

/* The target database. It must not be moved. */
struct connect_pg_target {
	struct connect_pg_sink_options options;
	struct connect_pg pg;
	int64_t locks[CONNECT_PG_BATCH_LOCKS]; /* of the batch's partitions */
	uint32_t lock_count;
	/* The tables that were read. names has each table with the number -1, and each column with its table's index. */
	struct rk_arena arena;
	struct rk_set names;
	struct connect_pg_known *tables;
	uint32_t table_count;
};
/* The session is NULL outside a task. */
void connect_pg_target_init(struct connect_pg_target *, struct connect_connector *, struct connect_session *,
    struct connect_error *);
void connect_pg_target_free(struct connect_pg_target *);
void connect_pg_target_add_lock(struct connect_pg_target *, int32_t partition); /* for the current record */
/* These connect if necessary, and start a transaction with the statements. The second first takes the locks. */
rk_must_use bool connect_pg_target_begin(struct connect_pg_target *, const char *sql);
rk_must_use bool connect_pg_target_begin_write(struct connect_pg_target *, const char *sql);

/* --- sink_tables.c */

/* Makes sure that the row's table and columns exist, and sets the cells' traits. A delete or truncate for a table that
 * the sink has not created yet becomes CONNECT_PG_IGNORE. */
rk_must_use bool connect_pg_target_prepare(struct connect_pg_target *, struct connect_pg_row *);

/* --- sink_debts.c */

/* The rows that the table lacks, because their last record had a placeholder for a TOASTed value. */
struct connect_pg_debts {
	struct rk_map rows;
	struct rk_list by_age;
};
void connect_pg_debts_init(struct connect_pg_debts *);
void connect_pg_debts_free(struct connect_pg_debts *);
/* The key is the values of the row's key, in any fixed form. origin names the record and the column for the user. */
void connect_pg_debts_add(struct connect_pg_debts *, const char *table, struct rk_str key, const char *origin);
void connect_pg_debts_settle(struct connect_pg_debts *, const char *table, struct rk_str key); /* null: all its rows */
/* Fails if a row will not arrive. Otherwise *again_ms is the time for the next call. */
rk_must_use bool connect_pg_debts_check(const struct connect_pg_debts *, struct connect_session *, int64_t *again_ms);

/* --- sink_probe.c. False means that a query failed, not that there was a finding. */

#define CONNECT_PG_CLAIM "Full name for rookery connect: " /* starts a table's comment */
#define CONNECT_PG_SAME_TABLE \
	"The names %.500s and %.500s would share a table, because PostgreSQL keeps only 63 bytes of a name. Shorten them, " \
	"for example with RegexRouter"
#define CONNECT_PG_NO_TABLE(table, options) \
	"The table %s does not exist. Create it, or set %s", table, \
	    (options).is_debezium ? "schema.evolution=basic" : "auto.create=true"

void connect_pg_sink_probe(struct connect_probe *);
rk_must_use bool connect_pg_target_check(struct connect_pg_target *, struct connect_probe *);
/* Logs what the table lacks, after the schema of its records has changed. */
void connect_pg_target_check_again(struct connect_pg_target *, const struct connect_pg_row *);
/* Refuses a table whose comment has another full name. *can_claim: the sink should and may set the comment. */
rk_must_use bool connect_pg_target_check_claim(struct connect_pg_target *, struct connect_probe *,
    const struct connect_pg_row *, bool *can_claim);
#endif
