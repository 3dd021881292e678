/* settings.c - reads the keys of Confluent's registry client. */
#include <event2/http.h>
#include "base/formats/base64.h"
#include "base/formats/escape.h"
#include "src/config/config.h"
#include "src/host/registry/request.h"

enum { LIMIT_MS = 15000, LIMIT_MAX_MS = 600000 };

struct source {
	struct host_registry *registry;
	struct rk_arena *arena;
	host_registry_value *value;
	const void *arg;
};

/* A trimmed copy; NULL if it is blank. */
static const char *
exact(const struct source *s, const char *key)
{
	struct rk_str value = rk_str_trim(rk_str_of(s->value(s->arg, key)));

	return value.len <= 0 ? NULL : rk_arena_str(s->arena, value).at;
}

/* Each key may have the prefix, which takes precedence. */
static const char *
get(const void *arg, const char *key)
{
	const struct source *s = arg;
	const char *value = exact(s, rk_arena_print(s->arena, "schema.registry.%s", key).at);

	return value != NULL ? value : exact(s, key);
}

static const char *
invalid(const struct source *s, const char *key, const char *why)
{
	host_registry_fail(s->registry, HOST_REGISTRY_REFUSED, "%s %s", key, why);
	return key;
}

static const char *
basic(struct rk_arena *a, const char *login)
{
	return rk_arena_print(a, "Basic %s", rk_base64(rk_str_of(login), a).at).at;
}

static bool
parse_url(struct rk_arena *a, struct rk_str url, struct host_registry_server *to)
{
	struct evhttp_uri *u = url.len <= 0 ? NULL : evhttp_uri_parse(rk_arena_str(a, url).at);
	char text[2000], why[100];

	if (u == NULL)
		return false;
	char *login = evhttp_uri_get_userinfo(u) == NULL ? NULL : evhttp_uridecode(evhttp_uri_get_userinfo(u), 0, NULL);
	bool good = evhttp_uri_set_userinfo(u, NULL) == 0 && evhttp_uri_join(u, text, sizeof text) != NULL
	    && strncasecmp(text, "http", 4) == 0 && strpbrk(text, "?#@") == NULL && host_fetch_can(text, why, sizeof why);
	if (good)
		*to = (struct host_registry_server){ rk_arena_str(a, rk_str_of(text)).at, login == NULL ? NULL : basic(a, login) };
	free(login);
	evhttp_uri_free(u);
	return good;
}

static const char *
read_servers(const struct source *s, struct host_registry_settings *to)
{
	struct rk_str rest = rk_str_of(exact(s, "schema.registry.url")), url;
	bool good = rest.len > 0;

	while (good && conf_cut(&rest, ',', &url)) {
		for (url = rk_str_trim(url); url.len > 0 && url.at[url.len - 1] == '/';)
			url.len--;
		if (url.len > 0)
			good = to->count < HOST_REGISTRY_SERVERS_MAX && parse_url(s->arena, url, &to->servers[to->count++]);
	}
	return good && to->count > 0 ? NULL : invalid(s, "schema.registry.url",
	    "must have 1 to 16 http or https URLs, such as http://localhost:8081. Percent-encode a login in a URL");
}

static const char *
read_oauth(const struct source *s, struct host_registry_settings *to)
{
	const char *id = get(s, "bearer.auth.client.id"), *secret = get(s, "bearer.auth.client.secret");
	const char *scope = get(s, "bearer.auth.scope");

	if (!parse_url(s->arena, rk_str_of(get(s, "bearer.auth.issuer.endpoint.url")), &to->issuer))
		return invalid(s, "bearer.auth.issuer.endpoint.url", "must be an http or https URL");
	if (id == NULL || secret == NULL)
		return invalid(s, id == NULL ? "bearer.auth.client.id" : "bearer.auth.client.secret", "must be set");
	to->issuer.authorization = basic(s->arena, rk_arena_print(s->arena, "%s:%s", id, secret).at);
	to->token_form = rk_arena_print(s->arena, "grant_type=client_credentials%s%s", scope == NULL ? "" : "&scope=",
	    scope == NULL ? "" : host_registry_escape(s->arena, scope)).at;
	to->bearer = rk_arena_get(s->arena, HOST_REGISTRY_TOKEN_MAX, 1);
	return NULL;
}

static const char *
read_login(const struct source *s, struct host_registry_settings *to)
{
	const char *source = get(s, "basic.auth.credentials.source"), *login = get(s, "basic.auth.user.info");
	const char *bearer = get(s, "bearer.auth.credentials.source"), *token = get(s, "bearer.auth.token");

	if (source != NULL && strcasecmp(source, "URL") != 0 && strcasecmp(source, "USER_INFO") != 0)
		return invalid(s, "basic.auth.credentials.source", "must be URL or USER_INFO");
	if (source != NULL && strcasecmp(source, "URL") == 0)
		login = NULL;
	else if (source != NULL && login == NULL)
		return invalid(s, "basic.auth.user.info", "must be set to USER:PASSWORD");
	if (bearer != NULL && strcasecmp(bearer, "OAUTHBEARER") == 0)
		return read_oauth(s, to);
	if (bearer != NULL && strcasecmp(bearer, "STATIC_TOKEN") != 0)
		return invalid(s, "bearer.auth.credentials.source", "must be STATIC_TOKEN or OAUTHBEARER");
	if (token != NULL && !rk_all_printable(rk_str_of(token)))
		return invalid(s, "bearer.auth.token", "must not have control characters");
	for (uint32_t i = 0; i < to->count && (login != NULL || token != NULL); i++)
		to->servers[i].authorization =
		    token != NULL ? rk_arena_print(s->arena, "Bearer %s", token).at : basic(s->arena, login);
	return NULL;
}

static const char *
read_headers(const struct source *s, const char **to)
{
	static const char *const rows[][2] = { { "bearer.auth.logical.cluster", "target-sr-cluster" },
		{ "bearer.auth.identity.pool.id", "Confluent-Identity-Pool-Id" } };

	*to++ = "Content-Type";
	*to++ = "application/vnd.schemaregistry.v1+json";
	for (uint32_t i = 0; i < rk_countof(rows); i++) {
		const char *value = get(s, rows[i][0]);
		if (value == NULL)
			continue;
		if (!rk_all_printable(rk_str_of(value)))
			return invalid(s, rows[i][0], "must not have control characters");
		*to++ = rows[i][1];
		*to++ = value;
	}
	return NULL;
}

const char *
host_registry_init(struct host_registry *r, struct rk_arena *a, host_registry_value *value, const void *arg)
{
	const struct source s = { r, a, value, arg };
	struct host_registry_settings *to = rk_arena_get(a, 1, sizeof *to);
	const char *limit = get(&s, "http.read.timeout.ms"), *key;

	rk_assert(a->limit == SIZE_MAX && to != NULL);
	*r = (struct host_registry){ .limit_ms = LIMIT_MS, .settings = to };
	if (limit != NULL && (!rk_str_int(rk_str_of(limit), &r->limit_ms) || r->limit_ms < 0))
		return invalid(&s, "http.read.timeout.ms", "must be a number of milliseconds");
	r->limit_ms = r->limit_ms == 0 ? LIMIT_MAX_MS : rk_min(r->limit_ms, LIMIT_MAX_MS);
	(void)host_tls_read_rules(&to->trust, get, &s);
	to->trust.name = "the schema registry";
	if ((key = read_servers(&s, to)) != NULL || (key = read_login(&s, to)) != NULL)
		return key;
	return read_headers(&s, to->headers);
}
