/* pgoutput.h - parses the replication stream: its envelope, version 1 of pgoutput's messages, and the rows of a COPY.
 *
 * The results borrow the input. The parsers accept any bytes. */
#ifndef CONNECT_PGOUTPUT_H
#define CONNECT_PGOUTPUT_H
#include "src/connect/base.h"

enum { CONNECT_PG_UNCHANGED = -2 }; /* the length of a TOASTed value that an update left as it was */

struct connect_pg_tuple {
	struct rk_str *values; /* PostgreSQL's text; null; or CONNECT_PG_UNCHANGED. NULL: there is no such tuple */
	uint32_t count;
};

struct connect_pg_attribute {
	const char *name;
	uint32_t type;
	int32_t modifier;
	bool is_identity; /* part of the replica identity */
	bool has_nulls;   /* not in the message: the caller sets it if a row has shown one */
};

struct connect_pg_message {
	/* k is a keepalive. The others are pgoutput's: Begin, Commit, Origin, Relation, tYpe, Insert, Update, Delete,
	 * Truncate and Message. */
	char kind;
	uint64_t lsn;    /* of the message; k: how far the server has sent; C: the end of the transaction */
	uint64_t commit_lsn; /* B: the start of the commit record */
	int64_t time_us; /* B: the commit, since 1970 */
	uint32_t xid;    /* B */
	bool flag;       /* k: the server wants a reply; M: it is transactional; U and D: old has only the replica identity */
	uint32_t relation;
	struct connect_pg_tuple old, new;
	const char *schema, *name; /* R; name also for O, and the prefix of M */
	char identity;             /* R: default, nothing, full or index */
	uint64_t origin_lsn;       /* O */
	struct rk_str content;     /* M */
	uint32_t count;            /* of the attributes of R, or the relations of T */
	struct connect_pg_attribute *attributes;
	uint32_t *relations;
};
rk_must_use bool connect_pg_message_read(struct rk_str bytes, struct rk_arena *, struct connect_pg_message *);

enum { CONNECT_PG_STATUS_BYTES = 34 };
void connect_pg_status_write(uint8_t to[CONNECT_PG_STATUS_BYTES], uint64_t confirmed_lsn, int64_t now_us);

/* Splits a row of COPY's text format, and removes its escapes in place. False: it has another number of columns. */
rk_must_use bool connect_pg_row_read(char *row, int32_t len, struct connect_pg_tuple);

rk_must_use bool connect_pg_lsn_parse(const char *text, uint64_t *);
#define CONNECT_PG_LSN "%X/%X"
#define CONNECT_PG_LSN_PARTS(lsn) (uint32_t)((lsn) >> 32), (uint32_t)(lsn)
#endif
