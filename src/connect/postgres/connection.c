/* connection.c - see postgres.h. */
#include "src/connect/postgres/postgres.h"
#include "src/config/network/addresses.h"

#define NO_FILE "/nonexistent"
enum { CONNECT_MS = 10000 };

static int64_t
attend(struct connect_pg *pg)
{
	int64_t until_ms = connect_source_send_pending(pg->session);

	return pg->while_waiting == NULL ? until_ms : rk_min(until_ms, pg->while_waiting(pg->session));
}

static bool
await_socket(struct connect_pg *pg, bool in, bool out, int64_t until_ms)
{
	struct host_watch watch = { PQsocket(pg->conn), in, out, false };
	bool good = true;

	if (pg->session == NULL)
		until_ms = rk_min(until_ms, host_clock_ms() + CONNECT_MS);
	while (good && !watch.is_ready) {
		if (host_clock_ms() >= until_ms)
			return connect_retry(pg->error, "PostgreSQL at %s:%s did not respond in time", PQhost(pg->conn), PQport(pg->conn));
		if (pg->session == NULL)
			host_fd_wait(&watch, 1, until_ms);
		else if (pg->finishes)
			good = connect_session_wait_to_finish(pg->session, &watch, 1, until_ms);
		else
			good = connect_session_wait(pg->session, &watch, 1, rk_min(until_ms, attend(pg)));
	}
	return good;
}

static bool
has_code(const char *sqlstate, const char *const *prefixes)
{
	while (*prefixes != NULL && rk_after_prefix(sqlstate, *prefixes) == NULL)
		prefixes++;
	return *prefixes != NULL;
}

bool
connect_pg_fail(struct connect_pg *pg, const PGresult *r)
{
	/* Lost connections, rollbacks, exhausted resources, a slot or lock in use, shutdowns, and a demoted primary. */
	static const char *const transient[] = { "08", "40", "53", "55006", "55P03", "57", "25006", "25P03", NULL };
	static const char *const in_data[] = { "21", "22", "23", "54000", NULL };
	const char *sqlstate = PQresultErrorField(r, PG_DIAG_SQLSTATE),
	           *message = PQresultErrorField(r, PG_DIAG_MESSAGE_PRIMARY);
	const char *hint = PQresultErrorField(r, PG_DIAG_MESSAGE_HINT);

	message = message != NULL ? message : PQerrorMessage(pg->conn);
	rk_str_copy(pg->sqlstate, sizeof pg->sqlstate, rk_str_of(sqlstate == NULL ? "" : sqlstate));
	(sqlstate == NULL || has_code(sqlstate, transient) ? connect_retry : connect_fail)(pg->error,
	    "PostgreSQL: %.*s%s%s", (int)rk_min((int64_t)strcspn(message, "\n"), 1000), message, hint == NULL ? "" : ". ",
	    hint == NULL ? "" : hint);
	pg->error->is_fatal = !has_code(sqlstate, in_data);
	return false;
}

/* libpq has no result for a rejected login, but each verbose error of the server has the form "FATAL:  28P01: text".
 * Returns the code in the line, or NULL. */
static const char *
code_in(const char *line)
{
	const char *code = strstr(line, ":  ");

	if (code == NULL || strspn(code + 3, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") != 5 || code[8] != ':')
		return NULL;
	return code + 3;
}

/* libpq may try several addresses, with TLS and without. A login has failed for good if it needs a password that
 * the connector lacks, or if all of the server's answers say so. After a broken TLS handshake, the answer to the
 * attempt without TLS proves nothing. */
static bool
fail_to_connect(struct connect_pg *pg, bool has_broken_handshake)
{
	/* The role or its password; the database; a right or a setting's name; a setting's value. */
	static const char *const permanent[] = { "28", "3D", "42", "22", NULL };
	struct rk_arena a = CONNECT_ARENA;
	struct connect_list lines = connect_split(&a, PQerrorMessage(pg->conn), '\n');
	const char *shown = lines.count > 0 ? lines.at[0] : "the connection failed";
	uint32_t answers = 0, refusals = 0;

	for (uint32_t i = 0; i < lines.count; i++) {
		const char *code = code_in(lines.at[i]);
		if (code == NULL)
			continue;
		if (answers++ == 0 && !has_broken_handshake)
			shown = lines.at[i];
		refusals += has_code(code, permanent);
	}
	bool is_refused = answers > 0 && refusals == answers && !has_broken_handshake;
	pg->sqlstate[0] = '\0';
	(is_refused ? connect_fail : connect_retry)(pg->error, "PostgreSQL: %.1000s", shown);
	pg->error->is_fatal = true;
	rk_arena_free(&a);
	if (PQconnectionNeedsPassword(pg->conn))
		return connect_fatal(pg->error,
		    "%s. Give the connector a password. It cannot use the worker's own, except through a config provider",
		    pg->error->text);
	if (is_refused && rk_str_has_suffix(rk_str_of(PQpass(pg->conn)), rk_lit(" ")))
		connect_wrap(pg->error, "The password ends in a space, which may be a mistake");
	return false;
}

/* Where libpq looks if the connector names none. */
static bool
has_worker_root(struct connect_connector *c)
{
	const struct conf_world *machine = &c->settings->machine;

	return machine->variable(machine->arg, "PGSSLROOTCERT") != NULL || !host_home_lacks(&c->arena, ".postgresql/root.crt");
}

/* Whether libpq's sslmode may apply: the worker has chosen one, or the connections do not leave the machine. */
static bool
needs_no_mode(struct connect_connector *c, const char *host_list)
{
	const struct conf_world *machine = &c->settings->machine;
	struct connect_list hosts = connect_split(&c->arena, host_list, ',');
	bool are_local = true;

	for (uint32_t i = 0; i < hosts.count; i++)
		are_local &= conf_host_is_loopback(hosts.at[i]);
	return are_local || machine->variable(machine->arg, "PGSSLMODE") != NULL;
}

void
connect_pg_complete_login(struct connect_connector *c, struct cmd_props *to, const char *key)
{
	if (cmd_props_get(to, "sslcert") != NULL && cmd_props_get(to, "sslkey") == NULL)
		connect_problem(&c->problems, key, "sslcert needs sslkey, because a connector cannot use the worker's client key.");
	connect_props_default(to, "password", "");
	connect_props_default(to, "sslkey", NO_FILE);
	/* With libpq's default, prefer, any server that answers gets the password, even if its certificate is wrong. */
	bool has_root = cmd_props_get(to, "sslrootcert") != NULL;
	if (rk_str_of(cmd_props_get(to, "sslmode")).len <= 0 && (has_root || !needs_no_mode(c, cmd_props_get(to, "host"))))
		cmd_props_set(to, "sslmode", "verify-full");
	if (!has_root && rk_str_is(rk_str_of(cmd_props_get(to, "sslmode")), "verify-full") && !has_worker_root(c))
		cmd_props_set(to, "sslrootcert", PQlibVersion() >= 160000 ? "system" : host_system_roots());
}

static void
on_notice(void *arg, const char *message)
{
	(void)arg;
	rk_say(RK_DEBUG, "PostgreSQL: %s", message);
}

/* Adds the remedy to the error of a connection that has ended in the TLS handshake. */
static bool
advise_on_tls(struct connect_pg *pg, const struct cmd_props *given)
{
	char *end = strchr(pg->error->text, '\0');

	if (rk_str_is(rk_str_of(cmd_props_get(given, "sslmode")), "verify-full"))
		snprintf(end, sizeof pg->error->text - (size_t)(end - pg->error->text),
		    ". The server must prove its name with TLS (verify-full). Name its certificate authority in sslrootcert, or "
		    "choose another sslmode. These are database.sslrootcert and database.sslmode in a source, and parameters of "
		    "connection.url in a sink");
	return false;
}

static bool
open_host(struct connect_pg *pg, const struct cmd_props *given, int64_t until_ms)
{
	/* A connector must not log in with the files of the worker's user. */
	static const char *const defaults[][2] = { { "passfile", NO_FILE }, { "sslcert", NO_FILE },
		{ "gssencmode", "disable" }, { "client_encoding", "UTF8" }, { "fallback_application_name", "rookery-connect" },
		{ "keepalives_idle", "30" }, { "keepalives_interval", "10" }, { "keepalives_count", "3" },
		{ "tcp_user_timeout", "60000" } };
	/* libpq ignores an empty value, except in a connection string. It expands only the first dbname as such a string. */
	bool has_password = cmd_props_get(given, "password") != NULL;
	const char *keys[64] = { "dbname" }, *values[64] = { has_password ? "password=''" : NULL };
	uint32_t count = 1;
	bool has_broken_handshake = false, was_in_handshake = false;

	rk_assert(count + given->count + rk_countof(defaults) + 1 < rk_countof(keys));
	for (uint32_t i = 0; i < rk_countof(defaults) + given->count; i++, count++) {
		keys[count] = i < rk_countof(defaults) ? defaults[i][0] : given->at[i - rk_countof(defaults)].key;
		values[count] = i < rk_countof(defaults) ? defaults[i][1] : given->at[i - rk_countof(defaults)].value;
	}
	connect_pg_close(pg);
	pg->conn = PQconnectStartParams(keys, values, has_password);
	rk_assert(pg->conn != NULL);
	PQsetNoticeProcessor(pg->conn, on_notice, NULL);
	if (PQstatus(pg->conn) == CONNECTION_BAD) { /* only a ping tells an invalid parameter from an unknown host */
		keys[count] = "connect_timeout";
		values[count] = "2";
		if (PQpingParams(keys, values, has_password) == PQPING_NO_ATTEMPT)
			return connect_fatal(pg->error, "PostgreSQL: %.*s", (int)strcspn(PQerrorMessage(pg->conn), "\n"),
			    PQerrorMessage(pg->conn));
	}
	PQsetErrorVerbosity(pg->conn, PQERRORS_VERBOSE);
	for (PostgresPollingStatusType s = PGRES_POLLING_WRITING; s != PGRES_POLLING_OK;) {
		if (s == PGRES_POLLING_FAILED || PQstatus(pg->conn) == CONNECTION_BAD)
			return fail_to_connect(pg, has_broken_handshake) || (was_in_handshake && advise_on_tls(pg, given));
		if (!await_socket(pg, s == PGRES_POLLING_READING, s == PGRES_POLLING_WRITING, until_ms))
			return false;
		was_in_handshake = PQstatus(pg->conn) == CONNECTION_SSL_STARTUP;
		s = PQconnectPoll(pg->conn);
		has_broken_handshake |= was_in_handshake && PQstatus(pg->conn) == CONNECTION_STARTED;
	}
	PQsetErrorVerbosity(pg->conn, PQERRORS_DEFAULT);
	PQsetnonblocking(pg->conn, 1);
	return pg->is_stateless || connect_pg_execute(pg, CONNECT_PG_TEXT_FORMS);
}

/* Only libpq's blocking calls give up on a silent host, so each host gets a connection of its own. */
bool
connect_pg_open(struct connect_pg *pg, const struct cmd_props *given)
{
	struct rk_arena a = CONNECT_ARENA;
	struct connect_list hosts = connect_split(&a, cmd_props_get(given, "host"), ','),
	                    ports = connect_split(&a, cmd_props_get(given, "port"), ',');
	uint32_t count = (uint32_t)rk_max(hosts.count, 1);
	struct connect_error all = { 0 };
	struct cmd_props one = { 0 };
	bool good = false;
	int64_t seconds;

	if (!rk_str_int(rk_str_of(cmd_props_get(given, "connect_timeout")), &seconds) || seconds <= 0 || seconds > 3600)
		seconds = CONNECT_MS / 1000;
	connect_props_take(&one, given, "");
	for (uint32_t i = 0; i < count; i++, pg->host_index++) {
		if (count > 1)
			cmd_props_set(&one, "host", hosts.at[pg->host_index % count]);
		if (ports.count == count)
			cmd_props_set(&one, "port", ports.at[pg->host_index % count]);
		if ((good = open_host(pg, &one, host_clock_ms() + 1000 * seconds)))
			break;
		(all.retriable || pg->error->retriable ? connect_retry : connect_fatal)(&all, "%s%s%s", all.text, i == 0 ? "" : "; ",
		    pg->error->text);
	}
	if (!good)
		*pg->error = all;
	cmd_props_free(&one);
	rk_arena_free(&a);
	return good;
}

void
connect_pg_close(struct connect_pg *pg)
{
	PQfinish(pg->conn);
	pg->conn = NULL;
}

bool
connect_pg_is_ready(const struct connect_pg *pg)
{
	return pg->conn != NULL && PQconsumeInput(pg->conn) && PQtransactionStatus(pg->conn) == PQTRANS_IDLE;
}

bool
connect_pg_next_result(struct connect_pg *pg, PGresult **r)
{
	for (*r = NULL; PQisBusy(pg->conn);) {
		int unsent = PQflush(pg->conn);
		if (unsent < 0)
			return connect_pg_fail(pg, NULL);
		if (!PQisBusy(pg->conn)) /* a flush may read too */
			break;
		if (!await_socket(pg, true, unsent > 0, INT64_MAX))
			return false;
		if (!PQconsumeInput(pg->conn))
			return connect_pg_fail(pg, NULL);
	}
	*r = PQgetResult(pg->conn);
	return true;
}

/* Reads the results of a command, up to its end or the start of a COPY. */
static PGresult *
last_result(struct connect_pg *pg)
{
	PGresult *last = NULL, *r;
	bool good = true, is_connected;

	while ((is_connected = connect_pg_next_result(pg, &r)) && r != NULL) {
		ExecStatusType status = PQresultStatus(r);
		PQclear(last);
		last = r;
		if (status == PGRES_COPY_OUT || status == PGRES_COPY_BOTH)
			break;
		if (good && status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK && status != PGRES_EMPTY_QUERY)
			good = connect_pg_fail(pg, r);
		if (status == PGRES_COPY_IN || PQstatus(pg->conn) == CONNECTION_BAD)
			break;
	}
	if (good && is_connected && last == NULL)
		connect_pg_fail(pg, NULL);
	if (good && is_connected)
		return last;
	PQclear(last);
	return NULL;
}

PGresult *
connect_pg_query(struct connect_pg *pg, const char *sql, const char *const *parameters)
{
	int count = 0;

	while (parameters != NULL && parameters[count] != NULL)
		count++;
	pg->sqlstate[0] = '\0';
	if (parameters == NULL ? PQsendQuery(pg->conn, sql)
	                       : PQsendQueryParams(pg->conn, sql, count, NULL, parameters, NULL, NULL, 0))
		return last_result(pg);
	connect_pg_fail(pg, NULL);
	return NULL;
}

bool
connect_pg_execute(struct connect_pg *pg, const char *sql)
{
	PGresult *r = connect_pg_query(pg, sql, NULL);

	PQclear(r);
	return r != NULL;
}

void
connect_pg_roll_back(struct connect_pg *pg)
{
	struct connect_error ignored;
	struct connect_pg quiet = *pg;
	PGTransactionStatusType status = PQtransactionStatus(quiet.conn);

	quiet.error = &ignored;
	if (status != PQTRANS_IDLE
	    && ((status != PQTRANS_INTRANS && status != PQTRANS_INERROR) || !connect_pg_execute(&quiet, "ROLLBACK")))
		connect_pg_close(pg);
}

bool
connect_pg_copy_next(struct connect_pg *pg, char **message, int *len)
{
	*len = PQgetCopyData(pg->conn, message, 1);
	if (*len == 0)
		*len = PQconsumeInput(pg->conn) ? PQgetCopyData(pg->conn, message, 1) : -2;
	if (*len != -1)
		return *len >= 0 || connect_pg_fail(pg, NULL);
	PGresult *r = last_result(pg);
	PQclear(r);
	return r != NULL;
}

/* --- text in SQL. The client encoding is UTF-8, in which no byte of another character is a quote or a backslash. */

void
connect_pg_put_name(struct connect_buffer *b, const char *name)
{
	connect_put_char(b, '"');
	for (; *name != '\0'; name++)
		connect_put(b, (char[]){ *name, '"' }, *name == '"' ? 2 : 1);
	connect_put_char(b, '"');
}

void
connect_pg_put_literal(struct connect_buffer *b, struct rk_str text)
{
	connect_put_text(b, "E'");
	for (int32_t i = 0; i < text.len && text.at[i] != '\0'; i++)
		connect_put(b, (char[]){ text.at[i], text.at[i] }, text.at[i] == '\'' || text.at[i] == '\\' ? 2 : 1);
	connect_put_char(b, '\'');
}

const char *
connect_pg_name(struct rk_arena *a, const char *name)
{
	struct connect_buffer b = { 0 };

	connect_pg_put_name(&b, name);
	return connect_buffer_finish(&b, a).at;
}

void
connect_pg_set_file(struct connect_connector *c, struct cmd_props *to, const char *parameter, const char *key,
    const char *path)
{
	struct connect_error e;
	const char *resolved = connect_allowed_path(c->settings->allowed_paths, &c->arena, path, &e);

	if (resolved == NULL)
		connect_problem(&c->problems, key, "Invalid value for configuration %s: %s", key, e.text);
	else if (strchr(resolved, ':') != NULL) /* libpq would load the part before it as an OpenSSL engine */
		connect_problem(&c->problems, key, "Invalid value for configuration %s: a path must not contain a colon", key);
	else
		cmd_props_set(to, parameter, resolved);
}
