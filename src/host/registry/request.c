/* request.c - sends a request to the registry's servers in turn, and classifies the failures. */
#include "src/host/registry/request.h"
#include <event2/http.h>
#include "base/formats/escape.h"

enum { RESPONSE_MAX = 8 << 20 };

bool
host_registry_fail(struct host_registry *r, enum host_registry_fault fault, const char *fmt, ...)
{
	char text[sizeof r->why];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	rk_mask_unprintable(strcpy(r->why, text));
	r->fault = fault;
	return false;
}

const char *
host_registry_escape(struct rk_arena *a, const char *text)
{
	char *escaped = evhttp_uriencode(text, -1, 0);
	const char *copy = rk_arena_str(a, rk_str_of(escaped)).at;

	free(escaped);
	return copy == NULL ? "" : copy;
}

static enum host_registry_fault
fault_of(int status, const struct rk_json *response)
{
	int64_t code;

	/* A proxy, or a registry for a wrong path, also sends 404, but without a code for what is missing. */
	if (status == 404)
		return rk_json_int(rk_json_get(response, "error_code"), &code) && code / 100 == 404 ? HOST_REGISTRY_MISSING
		                                                                                    : HOST_REGISTRY_UNAVAILABLE;
	return status >= 300 && status < 500 && status != 408 && status != 429 ? HOST_REGISTRY_REFUSED
	                                                                       : HOST_REGISTRY_UNAVAILABLE;
}

/* role and url name the server in a message. */
static const struct rk_json *
exchange(struct host_registry *r, struct host_fetch *f, const char *role, const char *url, struct rk_arena *a)
{
	const char *why;

	f->trust = r->settings->trust;
	f->limit_ms = r->limit_ms;
	f->keep_waiting = r->keep_waiting;
	f->arg = r->arg;
	f->most = RESPONSE_MAX;
	f->keeps_error_text = true;
	bool good = !a->over && host_fetch(f);
	struct rk_str text = f->text == NULL ? RK_STR_NULL : rk_arena_str(a, (struct rk_str){ f->text, (int32_t)f->len });
	const struct rk_json *j = text.len < 0 ? NULL : rk_json_read(text, a, &why);
	struct rk_str message = rk_json_text(j, "message");

	rk_mem_put(f->text);
	r->status = f->status;
	if (a->over)
		host_registry_fail(r, HOST_REGISTRY_REFUSED, "the schema and its references are too large");
	else if (!good || j == NULL)
		host_registry_fail(r, fault_of(f->status, j), "%s %.200s: %s%s%.500s", role, url,
		    good ? "the response is not JSON" : f->why, message.len > 0 ? ": " : "", message.len > 0 ? message.at : "");
	return good ? j : NULL;
}

static bool
renew_token(struct host_registry *r, struct rk_arena *a)
{
	struct host_registry_settings *s = r->settings;
	struct host_fetch f = { .url = s->issuer.url, .form = s->token_form, .authorization = s->issuer.authorization };
	const struct rk_json *j = exchange(r, &f, "token endpoint", f.url, a);
	struct rk_str token = rk_json_text(j, "access_token");

	r->status = 0;
	if (j == NULL) {
		r->fault = r->fault == HOST_REGISTRY_MISSING ? HOST_REGISTRY_REFUSED : r->fault;
		return false;
	}
	if (token.len <= 0 || token.len > HOST_REGISTRY_TOKEN_MAX - 10 || !rk_all_printable(token))
		return host_registry_fail(r, HOST_REGISTRY_UNAVAILABLE, "token endpoint %.200s: no valid access_token", f.url);
	sprintf(s->bearer, "Bearer %s", token.at);
	return true;
}

static const struct rk_json *
try_server(struct host_registry *r, const struct host_registry_server *server, const char *path, const char *body,
    struct rk_arena *a)
{
	char *bearer = r->settings->bearer;

	for (;;) {
		bool has_old_token = bearer != NULL && *bearer != '\0';
		if (bearer != NULL && !has_old_token && !renew_token(r, a))
			return NULL;
		struct host_fetch f = { .url = a->over ? NULL : rk_arena_print(a, "%s%s", server->url, path).at, .form = body,
			.authorization = bearer != NULL ? bearer : server->authorization, .headers = r->settings->headers };
		const struct rk_json *j = exchange(r, &f, "schema registry", server->url, a);
		if (!has_old_token || (f.status != 401 && f.status != 403))
			return j;
		*bearer = '\0';
	}
}

const struct rk_json *
host_registry_request(struct host_registry *r, const char *path, const char *body, struct rk_arena *a)
{
	struct host_registry_settings *s = r->settings;
	char outage[sizeof r->why] = "";

	for (uint32_t tried = 0; tried < s->count; tried++, s->current = (s->current + 1) % s->count) {
		const struct rk_json *j = try_server(r, &s->servers[s->current], path, body, a);
		if (j != NULL || r->fault == HOST_REGISTRY_REFUSED)
			return j;
		if (r->fault == HOST_REGISTRY_UNAVAILABLE)
			strcpy(outage, r->why);
	}
	if (outage[0] != '\0') /* The servers that lack the schema may lag behind that one. */
		host_registry_fail(r, HOST_REGISTRY_UNAVAILABLE, "%s", outage);
	return NULL;
}
