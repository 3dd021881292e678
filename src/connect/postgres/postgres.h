/* postgres.h - the PostgreSQL connectors, and the connection that they share. */
#ifndef CONNECT_POSTGRES_H
#define CONNECT_POSTGRES_H
#include <libpq-fe.h>
#include "src/connect/task/task.h"

extern const struct connect_plugin connect_pg_sources[], connect_pg_sinks[];

/* A non-blocking libpq connection whose calls wait in a way that the task can interrupt. After a failed call it
 * may be in the middle of a command; connect_pg_is_ready tells. */
struct connect_pg {
	PGconn *conn;
	struct connect_session *session; /* NULL: a probe, whose calls time out */
	struct connect_error *error;
	bool finishes;     /* a sink's: its calls go on while the task is stopping */
	/* Optional. Called while a source waits for the server; returns when to call it again. */
	int64_t (*while_waiting)(struct connect_session *);
	bool is_stateless; /* a pooler may share its server session, so it gets no settings */
	char sqlstate[6];  /* of the last error; empty if the server sent none */
	uint32_t host_index; /* the host to try first: the last one that worked */
};

/* The text of each value depends on none of the server's settings, except lc_monetary. That one gives an amount of
 * money its meaning, so it is only kept from changing during the session. */
#define CONNECT_PG_TEXT_FORMS \
	"SET DateStyle = ISO; SET TimeZone = 'UTC'; SET IntervalStyle = iso_8601; SET bytea_output = hex; " \
	"SET extra_float_digits = 3; SET standard_conforming_strings = on; SET client_encoding = 'UTF8'; " \
	"SET quote_all_identifiers = off; " \
	"SELECT pg_catalog.set_config('lc_monetary', pg_catalog.current_setting('lc_monetary'), false)"

/* The parameters are libpq's, and connect_timeout applies to each of the hosts. The session's settings fix the
 * text forms of values. */
rk_must_use bool connect_pg_open(struct connect_pg *, const struct cmd_props *parameters);
void connect_pg_close(struct connect_pg *);
bool connect_pg_is_ready(const struct connect_pg *);

/* Runs a command and returns its last result, which the caller clears; NULL: it failed. With parameters, which end in
 * NULL, the text must be one statement. */
PGresult *connect_pg_query(struct connect_pg *, const char *sql, const char *const *parameters);
rk_must_use bool connect_pg_execute(struct connect_pg *, const char *sql);
/* Ends any open transaction, if necessary by closing the connection, and keeps the last error. */
void connect_pg_roll_back(struct connect_pg *);
/* Sends what is queued, and waits for the next result, which may be NULL. */
rk_must_use bool connect_pg_next_result(struct connect_pg *, PGresult **);
/* Sets the error from a result, or from the connection if that is NULL. Only errors in the data are neither
 * retriable nor fatal. */
bool connect_pg_fail(struct connect_pg *, const PGresult *);
/* The next message of a COPY, which the caller frees with PQfreemem. Without waiting, its length is 0 if none has
 * arrived, and -1 after the successful end. */
rk_must_use bool connect_pg_copy_next(struct connect_pg *, char **message, int *len);

void connect_pg_put_name(struct connect_buffer *, const char *identifier); /* in double quotes */
void connect_pg_put_literal(struct connect_buffer *, struct rk_str);       /* E'...' */
const char *connect_pg_name(struct rk_arena *, const char *identifier);

/* Completes a connector's parameters. libpq takes no password or client key from the worker's environment. Without
 * an sslmode, a server is verified if it is on another machine or there is a root certificate. A problem is reported
 * for the key. */
void connect_pg_complete_login(struct connect_connector *, struct cmd_props *, const char *key);
/* Sets a parameter that names a file, which must be in the worker's allowed paths. */
void connect_pg_set_file(struct connect_connector *, struct cmd_props *, const char *parameter, const char *key,
    const char *path);
#endif
