/* quotas_ask.c - where brokers tell who uses how much, and what they say there.
 *
 * Kafka's protocol has no word for it: the numbers are the counters in /metrics of each broker. Where that is, a broker
 * says in its configs, which --bootstrap-server and --command-config lead to, with TLS and logins. */
#include "src/cmd/client/client.h"
#include "src/cmd/client/request/describe.h"
#include "src/cmd/ops/drain.h"
#include "src/cmd/ops/quotas.h"
#include "src/host/http/fetch.h"

/* LATE_MS: for one that did not answer the last time, so that it does not hold up the others for long. FIND_MS: how
 * often a cluster is asked for its brokers. */
enum { LATE_MS = 1000, FIND_MS = 30000, SOURCES_MAX = 100, ANSWER_MAX = 64 << 20 };
static const char key[] = "rookery.http.listeners";

static void rk_format(2, 3)
fails(struct cmd_source *s, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(s->why, sizeof s->why, fmt, ap);
	va_end(ap);
}

/* --- where they are */

static struct cmd_source *
more(struct cmd_sources *all)
{
	return rk_mem_room((void **)&all->at, all->count++, &all->cap, sizeof *all->at);
}

bool
cmd_source_parse(struct cmd_source *s, const char *text)
{
	const char *colon = strrchr(text, ':');
	bool v6 = text[0] == '[';
	int64_t port;

	if (colon == NULL || colon == text || !rk_str_int(rk_str_of(colon + 1), &port) || port < 1 || port > 65535
	    || (v6 && (colon[-1] != ']' || colon - text < 3)) || colon - text > 255)
		return false;
	rk_str_copy(s->host, sizeof s->host, (struct rk_str){text + v6, (int32_t)(colon - text - 2 * v6)});
	snprintf(s->port, sizeof s->port, "%d", (int)port);
	snprintf(s->name, sizeof s->name, "%s", text);
	return true;
}

/* Only this machine reaches it. */
static bool
is_loop(struct rk_str host)
{
	return rk_str_has_prefix(host, rk_lit("127.")) || rk_str_is(host, "localhost") || rk_str_is(host, "::1")
	    || rk_str_is(host, "[::1]");
}

static bool
is_any(struct rk_str host)
{
	return host.len == 0 || rk_str_is(host, "0.0.0.0") || rk_str_is(host, "[::]") || rk_str_is(host, "::");
}

bool
cmd_source_of(struct rk_str listeners, struct rk_str host, char *to, size_t size)
{
	struct rk_arena a;
	char **piece;
	bool found = false;

	rk_arena_init(&a, 1 << 20);
	const char *text = rk_arena_print(&a, "%.*s", (int)rk_max(listeners.len, 0), listeners.at).at;
	uint32_t n = cmd_split(&a, text, ',', &piece);
	snprintf(to, size, *text == 0 ? "%s is not set" : "its %s accepts only local connections (%s)", key, text);
	for (uint32_t i = 0; i < n && !found; i++) {
		const char *colon = strrchr(piece[i], ':');
		struct rk_str at = {piece[i], colon == NULL ? 0 : (int32_t)(colon - piece[i])};
		if (colon == NULL || (is_loop(at) && !is_loop(host)))
			continue;
		at = is_any(at) ? host : at;
		bool bare = memchr(at.at, ':', (size_t)at.len) != NULL && at.at[0] != '[';
		snprintf(to, size, bare ? "[%.*s]%s" : "%.*s%s", at.len, at.at, colon);
		found = true;
	}
	rk_arena_free(&a);
	return found;
}

bool
cmd_source_find(struct cmd_client *c, const struct cmd_broker *b, struct cmd_source *s)
{
	struct rk_str name = rk_str_of(key), value = rk_lit("");
	const struct kp_describe_configs_res_results *r = cmd_node_configs(c, b->id, false, &name, 1);
	char at[300];

	if (r == NULL) {
		fails(s, "cannot describe its configs: %s", c->why);
		return false;
	}
	if (r->configs.len == 1)
		value = r->configs.at[0].value;
	if (cmd_source_of(value, b->host, at, sizeof at) && cmd_source_parse(s, at))
		return true;
	fails(s, "%s", at);
	return false;
}

/* All that are registered. False: the client tells. */
static bool
ask_cluster(struct cmd_client *c, struct cmd_sources *to)
{
	struct cmd_node *node;
	uint32_t nodes;

	if (!cmd_cluster_nodes(c, &node, &nodes) || !cmd_client_brokers(c))
		return false;
	for (uint32_t i = 0; i < nodes; i++) {
		const struct cmd_broker *b = cmd_client_broker(c, node[i].id);
		struct cmd_source *s = more(to);
		s->broker = node[i].id;
		if (b == NULL)
			fails(s, "broker %" PRId32 " is down", s->broker);
		else if (!cmd_source_find(c, b, s))
			fails(s, "cannot read the metrics of broker %" PRId32 ": %s", b->id,
			    rk_arena_print(&c->arena, "%s", s->why).at);
	}
	return true;
}

static struct cmd_source *
of_broker(struct cmd_sources *all, int32_t id)
{
	for (uint32_t i = 0; i < all->count; i++)
		if (all->at[i].broker == id)
			return &all->at[i];
	return NULL;
}

/* Asks the cluster. Who is known where it was keeps its numbers; who is new, or was down the last time, comes in. */
static bool
find_brokers(struct cmd_sources *all)
{
	struct cmd_sources now = {0};
	struct cmd_client c;
	bool good = cmd_client_from(&c, all->args) && ask_cluster(&c, &now);

	if (!good && all->count == 0)
		cmd_fail(all->args, "%s", c.why);
	for (uint32_t i = 0; good && i < now.count; i++) {
		struct cmd_source *s = &now.at[i], *known = of_broker(all, s->broker), old;
		if (known != NULL && (s->port[0] == 0 || strcmp(s->name, known->name) == 0))
			continue;
		known = known == NULL ? more(all) : known;
		old = *known;
		*known = *s;
		*s = old;
	}
	all->found_ms = cmd_now_ms();
	cmd_sources_free(&now);
	cmd_client_close(&c);
	return good;
}

bool
cmd_sources_find(const struct cmd_args *a, struct cmd_sources *all)
{
	struct rk_arena arena;
	bool good = true;
	char **piece;

	*all = (struct cmd_sources){.args = a};
	if (cmd_given(a, "bootstrap-server"))
		return find_brokers(all);
	rk_arena_init(&arena, 1 << 20);
	uint32_t n = cmd_split(&arena, cmd_text(a, "metrics"), ',', &piece);
	if (n > SOURCES_MAX)
		good = cmd_fail(a, "--metrics lists %u brokers; the maximum is %d", n, SOURCES_MAX) == 0;
	for (uint32_t i = 0; good && i < n; i++)
		if (!cmd_source_parse(more(all), piece[i]))
			good = cmd_fail(a, "--metrics \"%s\": expected HOST:PORT", piece[i]) == 0;
	rk_arena_free(&arena);
	return good;
}

/* --- what they say */

char *
cmd_source_fetch(struct cmd_source *s, const char *path, int64_t timeout_ms, size_t *len)
{
	char url[400];
	struct host_fetch f = {.url = url, .limit_ms = timeout_ms, .most = ANSWER_MAX,
	    .keeps_error_text = true, .direct = true};

	snprintf(url, sizeof url, strchr(s->host, ':') != NULL ? "http://[%s]:%s%s" : "http://%s:%s%s",
	    s->host, s->port, path);
	if (!host_fetch(&f) && f.text == NULL)
		fails(s, "%s: %s", s->name, f.why);
	s->status = f.status;
	*len = f.len;
	return f.text;
}

char *
cmd_source_get(struct cmd_source *s, size_t *len)
{
	return cmd_source_fetch(s, "/metrics?names=jmx", s->why[0] == 0 ? CMD_SOURCE_TIMEOUT_MS : LATE_MS, len);
}

static void
look(struct cmd_source *s)
{
	static const char off[] = "This command reads /metrics: set rookery.http.listeners on the broker (for example, "
	    "to 127.0.0.1:9644) and pass that address to --metrics";
	size_t len;

	if (s->port[0] == 0)
		return;
	char *text = cmd_source_get(s, &len);
	if (text == NULL)
		snprintf(s->why + strlen(s->why), sizeof s->why - strlen(s->why), ". %s", off);
	else if (s->status == 403)
		fails(s, "%s refused the request. Use the node's IP address, or add that name to its rookery.page.names", s->name);
	else if (!cmd_usage_read(&s->usage, (struct rk_str){text, (int32_t)len}))
		fails(s, "%s responded, but not with a rookery broker's metrics. %s", s->name, off);
	else {
		s->why[0] = 0;
		s->took_ms = cmd_now_ms() - s->at_ms;
		s->at_ms += s->took_ms;
	}
	rk_mem_put(text);
}

uint32_t
cmd_sources_look(struct cmd_sources *all)
{
	uint32_t good = 0;

	if (cmd_given(all->args, "bootstrap-server") && cmd_now_ms() - all->found_ms >= FIND_MS)
		(void)find_brokers(all);
	for (uint32_t i = 0; i < all->count; i++) {
		look(&all->at[i]);
		good += all->at[i].why[0] == 0;
	}
	return good;
}

void
cmd_sources_free(struct cmd_sources *all)
{
	for (uint32_t i = 0; i < all->count; i++)
		cmd_usage_free(&all->at[i].usage);
	rk_mem_put(all->at);
	*all = (struct cmd_sources){0};
}
