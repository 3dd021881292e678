/* setup.h - the database as the source finds it, what the source would change in it, and the check of both.
 *
 * A task's start, validation and --check all call connect_pg_check. Only a task then calls connect_pg_setup_apply. */
#ifndef CONNECT_PG_SETUP_H
#define CONNECT_PG_SETUP_H
#include "src/connect/postgres/source.h"

/* A table of the database. A publication also affects those that are not captured. */
struct connect_pg_entry {
	struct connect_pg_table_name name;
	const char *qualified, *shown;   /* for patterns; for messages */
	struct connect_pg_entry *parent; /* of a partition */
	enum connect_pg_capture capture;
	bool is_captured, is_named; /* the latter: it is captured, and not only because of an ancestor */
	bool is_logged, is_owned;
	bool has_stored, has_virtual; /* generated columns */
	char identity;                /* d, i, f or n, as in pg_class */
	const char *index;            /* that of the identity i, or else the primary key; empty: none */
	bool is_index_generated;
	bool has_key;        /* a primary key, or an index as the replica identity */
	bool is_key_unknown; /* its replica identity is an index that lacks a column of the primary key */
	/* The traces of DDL: */
	uint32_t file, columns;   /* relfilenode; a checksum of the transactions that last altered the columns */
	uint32_t last_default;    /* the highest column that was added with a default, which older rows do not store */
	bool has_original_column; /* one is as CREATE TABLE made it. ATTACH PARTITION alters all */
	/* In the publication: */
	bool is_listed, is_schema_listed, has_column_list, is_index_omitted;
	/* The plan: */
	bool is_added;
	const struct connect_pg_identity *new_identity; /* NULL: it stays */
};

struct connect_pg_setup {
	struct rk_arena arena;
	struct connect_pg_entry *tables;
	uint32_t count;
	struct rk_set oids; /* of the tables */
	/* The publication, or else the planned one. */
	bool exists, has_all_tables, is_via_root, has_generated;
	const char *operations;      /* of c, u, d and t */
	const char *publication_sql; /* NULL: it stays */
};

/* --- setup.c */

/* Locks no table. The arena must be set, and the caller frees it. */
rk_must_use bool connect_pg_setup_read(struct connect_pg_source *, struct connect_pg_setup *);
/* Decides on the publication and the replica identities. Outside a task, it also tries the publication's statement in
 * a transaction that is rolled back. */
rk_must_use bool connect_pg_setup_plan(struct connect_pg_source *, struct connect_probe *, struct connect_pg_setup *,
    bool has_offset);
rk_must_use bool connect_pg_setup_apply(struct connect_pg_source *, const struct connect_pg_setup *, bool has_offset);

/* --- publication.c */

/* The table under whose name the changes of a table or partition are streamed; NULL: they are not. */
const struct connect_pg_entry *connect_pg_streamed_as(const struct connect_pg_setup *, const struct connect_pg_entry *,
    bool with_plan);
/* The OIDs of the tables that a snapshot leaves out, because their changes come under the name of another captured
 * table. Their own topics would go stale. Without a stream, they are the partitions that only a parent captures. */
struct rk_set connect_pg_find_aliases(const struct connect_pg_source *, const struct connect_pg_setup *,
    struct rk_arena *);
/* Reports the changes that the source would miss, and the tables in which PostgreSQL would reject updates. */
void connect_pg_check_publication(struct connect_pg_source *, struct connect_probe *, struct connect_pg_setup *);

/* --- probe.c */

struct connect_pg_start {
	const struct rk_json *offset; /* the input; NULL: there is none, or it no longer counts */
	struct connect_pg_position stored;
	struct connect_pg_slot slot;
	struct connect_pg_plan plan;
	struct connect_pg_setup setup;
};
/* Decides how the source starts, and reports what speaks against it. If nothing does, the cursor has its position, and
 * a source that streams has its replication connection. The caller frees the setup's arena. */
void connect_pg_check(struct connect_pg_source *, struct connect_probe *, struct connect_pg_start *);
/* Checks what a schema change has brought about. The setup exists only if it was read. The caller frees its arena. */
rk_must_use bool connect_pg_check_again(struct connect_pg_source *, struct connect_pg_setup *);
/* A parent's statement may hide rows, but cannot be applied to a table that is read on its own. The list has the
 * table's full names. */
rk_must_use bool connect_pg_check_statement(struct connect_pg_source *, struct connect_list names);
void connect_pg_probe(struct connect_probe *);
#endif
