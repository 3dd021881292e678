/* rest.c - the listeners, access control and routing. */
#include "src/connect/rest/rest.h"
#include <strings.h>
#include "base/formats/base64.h"
#include "base/formats/escape.h"

/* EARLY: it works before the worker is ready. READS: it should see current tables, and WRITES: it must. */
enum { EARLY = 1, READS = 2, WRITES = 4, BODY = 8 };

static const struct route {
	const char *method, *path;
	int (*handle)(struct connect_call *);
	int flags;
	const char *missing;
} routes[] = {
#define CONNECT_ROUTE(method, path, handler, flags, missing) { method, path, connect_rest_##handler, flags, missing },
#include "src/connect/rest/route.tbl"
#undef CONNECT_ROUTE
};

/* --- for the handlers */

int
connect_call_fail(struct connect_call *call, int status, const char *fmt, ...)
{
	char text[16000];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	connect_secrets_hide(text, sizeof text);
	call->out.len = 0;
	connect_put_object(&call->out, NULL);
	connect_put_member_int(&call->out, "error_code", status);
	connect_put_member_text(&call->out, "message", text);
	connect_put_char(&call->out, '}');
	return status;
}

bool
connect_call_has(struct connect_call *call, const char *parameter)
{
	struct connect_list all = connect_split(call->arena, call->exchange->query, '&');

	for (uint32_t i = 0; i < all.count; i++)
		if (strcasecmp(all.at[i], parameter) == 0)
			return true;
	return false;
}

void
connect_call_header(struct connect_call *call, const char *name, const char *value)
{
	struct host_rest_exchange *x = call->exchange;

	rk_assert(x->header_count < HOST_REST_RESPONSE_HEADERS_MAX);
	x->header[x->header_count][0] = name;
	x->header[x->header_count++][1] = value;
}

int
connect_call_write(struct connect_call *call, struct connect_entries entries, int status)
{
	if (!connect_table_put(call->worker->configs, entries, CONNECT_ADMIN_TIMEOUT_MS, &call->error))
		return connect_call_fail(call, 500, "The change may or may not take effect. %s", call->error.text);
	connect_worker_settle(call->worker);
	return status;
}

/* --- access */

static bool
is_authenticated(const struct connect_rest *rest, struct connect_call *call)
{
	const char *header = call->exchange->authorization;

	if (header == NULL || strncasecmp(header, "Basic ", 6) != 0)
		return false;
	struct rk_str pair = rk_unbase64(rk_str_trim(rk_str_of(header + 6)), call->arena);
	const char *colon = pair.len < 0 ? NULL : strchr(pair.at, ':');
	if (colon == NULL)
		return false;
	const char *password =
	    cmd_props_get(&rest->passwords, connect_print(call->arena, "%.*s", (int)(colon - pair.at), pair.at));
	return host_rest_same_secret(rk_str_from(pair, (int32_t)(colon + 1 - pair.at)),
	           rk_str_of(password == NULL ? "" : password))
	    && password != NULL && *password != '\0';
}

/* A web page can reach a loopback listener under its own name, by changing that name's address. */
static bool
is_local_name(const struct connect_call *call)
{
	const char *host = call->exchange->host, *own = call->worker->id;
	size_t len = host == NULL ? 0 : strcspn(host, ":");

	return host == NULL || *host == '[' || strspn(host, "0123456789.") == len
	    || (len == 9 && strncasecmp(host, "localhost", 9) == 0)
	    || (len == strcspn(own, ":") && strncasecmp(host, own, len) == 0);
}

/* Returns 0 if the request may go on. */
static int
check_access(const struct connect_rest *rest, struct connect_call *call)
{
	const struct host_rest_exchange *x = call->exchange;
	struct connect_config config = connect_settings_config(call->worker->settings, call->arena);
	struct connect_list origins = connect_config_list(&config, "access.control.allow.origin");

	if (x->is_loopback && !rest->needs_password && !is_local_name(call))
		return connect_call_fail(call, 403, "Use localhost or an IP address in the URL, or set rest.advertised.host.name.");
	if (x->origin != NULL) {
		if (connect_list_find(origins, rk_str_of(x->origin)) < 0 && connect_list_find(origins, rk_lit("*")) < 0)
			return connect_call_fail(call, 403, "The origin of this web page is not in access.control.allow.origin.");
		connect_call_header(call, "Access-Control-Allow-Origin", x->origin);
		connect_call_header(call, "Access-Control-Allow-Methods",
		    connect_config_text(&config, "access.control.allow.methods"));
		connect_call_header(call, "Access-Control-Allow-Headers", "Content-Type, Accept, Authorization");
		if (strcmp(x->method, "OPTIONS") == 0)
			return 204;
	}
	if (!rest->needs_password || is_authenticated(rest, call))
		return 0;
	connect_call_header(call, "WWW-Authenticate", "Basic realm=\"Kafka Connect\"");
	return connect_call_fail(call, 401, "User cannot access the resource.");
}

/* --- routing */

static bool
matches(struct connect_call *call, const char *pattern)
{
	const char *path = call->exchange->path + (*call->exchange->path == '/');

	call->name = call->item = NULL;
	for (; *pattern != '\0'; pattern++) {
		size_t len = *pattern == '*' ? strcspn(path, "/") : *pattern == *path;
		if (len == 0)
			return false;
		if (*pattern == '*')
			*(call->name == NULL ? &call->name : &call->item) = connect_url_decode(call->arena, path, len, false);
		path += len;
	}
	return *path == '\0' || strcmp(path, "/") == 0;
}

/* admin.listeners can only be unset or empty. As in Java, the empty list disables these routes. */
static bool
is_enabled(const struct connect_call *call, const struct route *r)
{
	return rk_after_prefix(r->path, "admin/") == NULL
	    || cmd_props_get(&call->worker->settings->props, "admin.listeners") == NULL;
}

static int
run_route(struct connect_call *call, const struct route *r)
{
	struct connect_worker *w = call->worker;
	const char *star = r->missing == NULL ? NULL : strchr(r->missing, '*');
	int64_t timeout_ms = r->flags & WRITES ? CONNECT_ADMIN_TIMEOUT_MS : 200;
	bool is_stale = (r->flags & (READS | WRITES)) != 0
	    && !(connect_table_sync(w->configs, timeout_ms, &call->error)
	        && connect_table_sync(w->runtime.statuses, timeout_ms, &call->error));

	/* While the brokers are away, reads show what the worker knew last. */
	if (is_stale && (r->flags & WRITES))
		return connect_call_fail(call, 500, "%s", call->error.text);
	if (call->name != NULL && !connect_stored_read(w, call->arena, call->name, &call->stored) && star != NULL)
		return connect_call_fail(call, 404, "%.*s%s%s", (int)(star - r->missing), r->missing, call->name, star + 1);
	return r->handle(call);
}

static int
dispatch(const struct connect_rest *rest, struct connect_call *call)
{
	const struct host_rest_exchange *x = call->exchange;
	const char *method = strcmp(x->method, "HEAD") == 0 ? "GET" : x->method;
	const struct route *r = routes;
	bool has_path = false;

	for (; r < routes + rk_countof(routes); r++)
		if (matches(call, r->path) && is_enabled(call, r) && (has_path = true) && strcmp(r->method, method) == 0)
			break;
	if (r == routes + rk_countof(routes))
		return connect_call_fail(call, has_path ? 405 : 404, has_path ? "HTTP 405 Method Not Allowed" : "HTTP 404 Not Found");
	if (!call->worker->is_ready && !(r->flags & EARLY))
		return connect_call_fail(call, 503, "The worker is still starting. Its log says what it waits for.");
	if (r->flags & BODY) {
		bool has_mark = rk_str_has_prefix(x->body, rk_lit("\xef\xbb\xbf"));
		if (x->content_type == NULL || strncasecmp(x->content_type, "application/json", 16) != 0)
			return connect_call_fail(call, 415, "HTTP 415 Unsupported Media Type");
		if ((call->body = connect_json_parse(call->arena, rk_str_from(x->body, has_mark ? 3 : 0), &call->error)) == NULL)
			return connect_call_fail(call, 400, "%s", call->error.text);
	}
	if (r->flags & WRITES)
		host_monitor_enter(rest->writes);
	int status = run_route(call, r);
	if (r->flags & WRITES)
		host_monitor_leave(rest->writes);
	return status;
}

static void
handle(void *arg, struct host_rest_exchange *x)
{
	const struct connect_rest *rest = arg;
	struct connect_call call = { rest->worker, x, &x->arena, .content_type = "application/json" };

	if ((x->status = check_access(rest, &call)) == 0)
		x->status = dispatch(rest, &call);
	if (call.out.len > 0)
		connect_call_header(&call, "Content-Type", call.content_type);
	x->response = connect_buffer_finish(&call.out, call.arena);
	cmd_props_free(&call.stored.props);
}

/* --- listeners */

/* As in Java, the keys with the prefix replace all of the worker's own. */
static const char *
tls_value(const void *arg, const char *key)
{
	const struct cmd_props *props = arg;
	char prefixed[200];

	snprintf(prefixed, sizeof prefixed, "listeners.https.%s", key);
	for (uint32_t i = 0; i < props->count; i++)
		if (rk_after_prefix(props->at[i].key, "listeners.https.") != NULL)
			return cmd_props_get(props, prefixed);
	return cmd_props_get(props, key);
}

static bool
open_listener(struct connect_rest *rest, struct rk_arena *a, const char *url, struct connect_error *e)
{
	struct connect_worker *w = rest->worker;
	struct connect_config config = connect_settings_config(w->settings, a);
	bool is_tls = strncasecmp(url, "https://", 8) == 0;
	const char *address = is_tls              ? url + 8
	    : strncasecmp(url, "http://", 7) == 0 ? url + 7
	                                          : "",
	           *colon = strrchr(address, ':');
	int64_t port;
	char why[600];

	if (colon == NULL || !rk_str_int((struct rk_str){ colon + 1, (int32_t)strcspn(colon + 1, "/") }, &port) || port < 0
	    || port > 65535)
		return connect_fail(e, "The listener %s must have the form http://HOST:PORT or https://HOST:PORT", url);
	int bracket = *address == '[' && colon[-1] == ']';
	struct host_rest_listener l = { connect_print(a, "%.*s", (int)(colon - address) - 2 * bracket, address + bracket),
		(uint16_t)port, is_tls ? tls_value : NULL, &w->settings->props, false };
	if (!host_rest_listen(rest->server, &l, why, sizeof why))
		return connect_fail(e, "Cannot listen on %s: %s. Check listeners", url, why);
	rk_say(RK_INFO, "The REST API listens on %.*s:%d.", (int)(colon - url), url, l.port);
	if (!l.is_loopback && !rest->needs_password)
		rk_say(RK_WARN,
		    "Unless TLS requires client certificates, anyone who can reach %s can read the connectors' passwords and "
		    "change them. Set rookery.rest.password.file.",
		    url);
	if (w->id == NULL)
		w->id = connect_print(a, "%s:%d",
		    connect_config_has(&config, "rest.advertised.host.name")
		        ? connect_config_text(&config, "rest.advertised.host.name")
		        : *l.host == '\0' || strcmp(l.host, "0.0.0.0") == 0 ? host_machine_name(a)
		                                                            : l.host,
		    connect_config_has(&config, "rest.advertised.port")
		        ? (int)connect_config_int(&config, "rest.advertised.port")
		        : l.port);
	return true;
}

bool
connect_rest_open(struct connect_rest *rest, struct connect_worker *w, struct rk_arena *a, struct connect_error *e)
{
	struct connect_config config = connect_settings_config(w->settings, a);
	struct connect_list urls = connect_config_list(&config, "listeners");
	char why[500];

	*rest = (struct connect_rest){ w, host_rest_new(handle, rest),
		connect_config_has(&config, "rookery.rest.password.file"), .writes = host_monitor_new() };
	if (rest->needs_password
	    && !cmd_props_load(&rest->passwords, connect_config_text(&config, "rookery.rest.password.file"), why,
	        sizeof why))
		return connect_fail(e, "rookery.rest.password.file: %s", why);
	for (uint32_t i = 0; i < rest->passwords.count; i++)
		if (connect_has_suffix(rest->passwords.at[i].value, " "))
			rk_say(RK_WARN, "rookery.rest.password.file: the password of %s ends in a space, which counts as a part of it.",
			    rest->passwords.at[i].key);
	for (uint32_t i = 0; i < urls.count; i++)
		if (!open_listener(rest, a, urls.at[i], e))
			return false;
	return urls.count > 0 || connect_fail(e, "listeners must have at least one address");
}
