/* login.c - the source's connections: their parameters, the settings of their sessions, and their signs of life. */
#include "src/connect/postgres/source.h"

/* --- parameters. Debezium passes database.NAME and driver.NAME to the JDBC driver. */

static const struct {
	const char *name;
	const char *parameter; /* libpq's; NULL: it has no effect, or read_tls handles it */
	bool is_file;
} properties[] = { { "hostname", "host", false }, { "port", "port", false }, { "user", "user", false },
	{ "password", "password", false }, { "dbname", "dbname", false }, { "sslmode", "sslmode", false },
	{ "sslrootcert", "sslrootcert", true }, { "sslcert", "sslcert", true }, { "sslkey", "sslkey", true },
	{ "sslpassword", "sslpassword", false }, { "channelBinding", "channel_binding", false },
	{ "options", "options", false }, { .name = "ssl" }, { .name = "ApplicationName" }, { .name = "tcpKeepAlive" },
	{ .name = "connectTimeout" }, { .name = "socketTimeout" }, { .name = "loginTimeout" },
	{ .name = "prepareThreshold" } };

static const char *
key_of(struct connect_connector *c, const char *name)
{
	const char *key = connect_print(&c->arena, "driver.%s", name);

	return rk_str_trim(rk_str_of(cmd_props_get(&c->props, key))).len > 0 ? key
	                                                                     : connect_print(&c->arena, "database.%s", name);
}

static const char *
value_of(struct connect_connector *c, const char *name)
{
	return connect_copy(&c->arena, rk_str_trim(rk_str_of(cmd_props_get(&c->props, key_of(c, name)))));
}

static void
read_tls(struct connect_pg_options *o, struct connect_connector *c)
{
	struct cmd_props *to = &o->connection;
	const char *ssl = value_of(c, "ssl"), *gss = value_of(c, "gssEncMode");
	bool trusts_all = connect_config_is(&c->config, "database.sslfactory", "org.postgresql.ssl.NonValidatingFactory");

	if (connect_config_has(&c->config, "database.sslfactory") && !trusts_all
	    && !connect_config_is(&c->config, "database.sslfactory", "org.postgresql.ssl.LibPQFactory"))
		connect_config_invalid(&c->config, &c->problems, "database.sslfactory",
		    "It is not supported by rookery. Use database.sslrootcert");
	if (ssl != NULL && strcasecmp(ssl, "false") != 0)
		connect_props_default(to, "sslmode", trusts_all ? "require" : "verify-full");
	if (gss != NULL && strcasecmp(gss, "require") == 0)
		connect_problem(&c->problems, key_of(c, "gssEncMode"), "gssEncMode=require is not supported by rookery. Use TLS.");
}

static bool
is_property(const char *name)
{
	for (uint32_t i = 0; i < rk_countof(properties); i++)
		if (strcmp(name, properties[i].name) == 0)
			return true;
	return false;
}

void
connect_pg_login_read(struct connect_pg_options *o, struct connect_connector *c)
{
	struct cmd_props *to = &o->connection;
	struct connect_buffer statements = { 0 };

	for (uint32_t i = 0; i < rk_countof(properties); i++) {
		const char *key = key_of(c, properties[i].name), *value = value_of(c, properties[i].name);
		if (properties[i].parameter == NULL || value == NULL || *value == '\0')
			continue;
		if (properties[i].is_file)
			connect_pg_set_file(c, to, properties[i].parameter, key, value);
		else
			cmd_props_set(to, properties[i].parameter,
			    connect_has_suffix(key, "password") ? cmd_props_get(&c->props, key) : value);
	}
	connect_props_default(to, "port", "5432"); /* rather than PGPORT */
	read_tls(o, c);
	connect_pg_complete_login(c, to, "database.sslkey");
	for (const struct cmd_prop *p = c->props.at; p < c->props.at + c->props.count; p++) {
		const char *name = rk_after_prefix(p->key, "driver.");
		if (name != NULL && rk_str_trim(rk_str_of(p->value)).len > 0 && !is_property(name))
			connect_problem(&c->problems, p->key, "The configuration %.200s is not supported by rookery.", p->key);
	}
	/* Through a Unix socket, a connector could log in as the worker's user. */
	if (strpbrk(cmd_props_get(to, "host"), "/@,") != NULL)
		connect_config_invalid(&c->config, &c->problems, "database.hostname", "It must be a host name or an IP address");
	for (const char *p = connect_config_text(&c->config, "database.initial.statements"); *p != '\0'; p++) {
		connect_put_char(&statements, *p);
		p += p[0] == ';' && p[1] == ';';
	}
	o->initial_statements = connect_buffer_finish(&statements, &c->arena).at;
}

/* --- sessions */

/* A snapshot lasts as long as Kafka needs for it, and its reader may pause, so no timeout of the role or the server may
 * end it. The stream needs the server's warnings. */
bool
connect_pg_lift_timeouts(struct connect_pg *pg)
{
	int version = PQserverVersion(pg->conn);
	char sql[400];

	if (version < 120000)
		return connect_fatal(pg->error, "The connector needs PostgreSQL 12 or later");
	snprintf(sql, sizeof sql,
	    "%sSET statement_timeout = 0; SET lock_timeout = 0; SET idle_in_transaction_session_timeout = 0; %s"
	    "SET tcp_user_timeout = 0; SET client_min_messages = warning; SET jit = off",
	    version >= 170000 ? "SET transaction_timeout = 0; " : "",
	    version >= 140000 ? "SET idle_session_timeout = 0; " : "");
	return pg->is_stateless || connect_pg_execute(pg, sql);
}

bool
connect_pg_stream_report(struct connect_pg_source *src)
{
	uint8_t status[CONNECT_PG_STATUS_BYTES];

	if (!src->is_streaming)
		return true;
	src->next_report_ms = host_clock_ms() + src->report_ms;
	connect_pg_status_write(status, src->confirmed_lsn, host_wall_ns() / 1000);
	return (PQputCopyData(src->replication.conn, (const char *)status, sizeof status) >= 0
	           && PQflush(src->replication.conn) >= 0)
	    || connect_pg_fail(&src->replication, NULL);
}

/* The next poll notices a lost connection. */
int64_t
connect_pg_stream_attend(struct connect_pg_source *src)
{
	if (src->is_streaming && host_clock_ms() >= src->next_report_ms) {
		struct connect_error pending = *src->error;
		if (!connect_pg_stream_report(src))
			*src->error = pending;
	}
	return src->is_streaming ? src->next_report_ms : INT64_MAX;
}

static int64_t
attend_stream(struct connect_session *s)
{
	return connect_pg_stream_attend(s->state);
}

bool
connect_pg_source_open(struct connect_pg_source *src, struct connect_pg *pg)
{
	const char *initial = pg == &src->replication ? "" : src->options.initial_statements;
	struct cmd_props parameters = { 0 };

	connect_pg_close(pg);
	*pg = (struct connect_pg){ .session = src->session, .error = src->error, .is_stateless = src->session == NULL };
	connect_props_take(&parameters, &src->options.connection, "");
	if (pg == &src->replication)
		cmd_props_set(&parameters, "replication", "database");
	else if (src->session != NULL)
		pg->while_waiting = attend_stream;
	bool good = connect_pg_open(pg, &parameters);
	cmd_props_free(&parameters);
	if (good && *initial != '\0')
		good = (connect_pg_execute(pg, initial) && (pg->is_stateless || connect_pg_execute(pg, CONNECT_PG_TEXT_FORMS)))
		    || connect_wrap(src->error, "Cannot run database.initial.statements");
	if (good && connect_pg_lift_timeouts(pg))
		return true;
	connect_pg_close(pg);
	return false;
}

struct connect_pg *
connect_pg_catalog(struct connect_pg_source *src)
{
	return connect_pg_is_ready(&src->catalog) || connect_pg_source_open(src, &src->catalog) ? &src->catalog : NULL;
}

/* A pooler may share the session, so the settings are local. After an error, the caller ends its own transaction. */
PGresult *
connect_pg_look_up(struct connect_pg *pg, const char *sql, const char *const *parameters)
{
	bool begins = PQtransactionStatus(pg->conn) == PQTRANS_IDLE;
	PGresult *path = connect_pg_query(pg,
	    begins ? "BEGIN; SET LOCAL search_path = ''; SET LOCAL statement_timeout = 0; SET LOCAL jit = off"
	           : "SELECT pg_catalog.current_setting('search_path'), pg_catalog.set_config('search_path', '', true)",
	    NULL);
	PGresult *r = path == NULL ? NULL : connect_pg_query(pg, sql, parameters), *restored = NULL;

	if (r != NULL && begins)
		restored = connect_pg_query(pg, "COMMIT", NULL);
	else if (r != NULL)
		restored = connect_pg_query(pg, "SELECT set_config('search_path', $1, true)",
		    (const char *[]){ PQgetvalue(path, 0, 0), NULL });
	else if (begins)
		connect_pg_roll_back(pg);
	if (restored == NULL) {
		PQclear(r);
		r = NULL;
	}
	PQclear(restored);
	PQclear(path);
	return r;
}
