/* sink.h - what the files of the PostgreSQL sink share. It runs under the classes of two JDBC sinks. */
#ifndef CONNECT_PG_SINK_H
#define CONNECT_PG_SINK_H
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
};
extern const struct connect_key connect_pg_debezium_sink_keys[], connect_pg_confluent_sink_keys[];
/* Adds problems to the connector. The caller frees the connection's parameters. */
void connect_pg_sink_options_read(struct connect_pg_sink_options *, struct connect_connector *);

/* --- sink_values.c */

/* The type of a new column; NULL: the schema has none. */
const char *connect_pg_column_type(const struct connect_schema *, bool is_debezium, struct rk_arena *);
/* Appends PostgreSQL's text for a value that is not null. */
rk_must_use bool connect_pg_put_value(struct connect_buffer *, struct connect_datum, bool is_debezium,
    struct connect_context *);
/* Whether it is the placeholder for a TOASTed value that an update did not change. */
bool connect_pg_is_unavailable(struct connect_value);

/* --- sink_rows.c */

struct connect_pg_cell {
	const char *column;
	struct connect_datum datum;
	bool is_unchanged; /* an existing row keeps its value, and a new one gets the placeholder */
};
/* What a record asks for. The key's cells come first. */
struct connect_pg_row {
	enum { CONNECT_PG_IGNORE, CONNECT_PG_WRITE, CONNECT_PG_DELETE, CONNECT_PG_TRUNCATE } action;
	const char *table; /* quoted */
	struct connect_pg_cell *cells;
	uint32_t count, key_count;
};
rk_must_use bool connect_pg_row_of(const struct connect_pg_sink_options *, const struct connect_record *,
    struct rk_arena *, struct connect_pg_row *, struct connect_error *);
struct connect_pg_row connect_pg_changed_cells(const struct connect_pg_row *, struct rk_arena *);
/* Its parameters are the cells. */
void connect_pg_put_statement(struct connect_buffer *, enum connect_pg_write_mode, const struct connect_pg_row *);
/* A column's name, type, default and constraint. */
rk_must_use bool connect_pg_put_definition(struct connect_buffer *, const struct connect_pg_sink_options *,
    const struct connect_pg_cell *, bool is_key, struct connect_context *);
#endif
