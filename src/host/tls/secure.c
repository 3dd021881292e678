/* secure.c - all TLS of a node: which keys of server.properties hold where, and keys that change while it runs.
 *
 * Each listener that speaks TLS has a struct host_tls, and so has the way to brokers and to controllers. Their files
 * are looked at once a minute, and at once after SIGHUP or a dynamic change of the configuration. succession.h decides
 * whether changed stores replace the current ones. Refused stores are logged once, and tried again at every look. */
#include <event2/buffer.h>
#include <sys/stat.h>
#include "base/formats/metric_text.h"
#include "src/config/guard.h"
#include "src/host/listeners.h"
#include "src/host/tls/succession.h"
#include "src/node/health.h"

enum { LOOK_MS = 60000, DAY_S = 86400, SOON_DAYS = 14, DENIAL_LASTS_MS = 60000 };

static const struct {
	const char *key;
	size_t at; /* in the rules */
} rows[] = {
#define ROW(key, field) { key, offsetof(struct host_tls_rules, field) }
	ROW("ssl.keystore.location", keystore), ROW("ssl.keystore.password", keystore_password),
	ROW("ssl.key.password", key_password), ROW("ssl.keystore.key", key), ROW("ssl.keystore.certificate.chain", chain),
	ROW("ssl.truststore.location", truststore), ROW("ssl.truststore.password", truststore_password),
	ROW("ssl.truststore.certificates", trusted), ROW("ssl.protocol", protocol),
	ROW("ssl.enabled.protocols", protocols), ROW("ssl.cipher.suites", ciphers), ROW("ssl.client.auth", client_auth),
	ROW("ssl.endpoint.identification.algorithm", identification),
#undef ROW
};

/* Where one pass over all listeners reports. They usually share their stores, so a line is reported once. */
struct report {
	const struct conf *conf; /* whose dynamic placeholders are concealed; NULL: it has none yet */
	rk_sink *sink; /* NULL: the log */
	void *arg;
	uint64_t seen[64];
	uint32_t count;
};

static void rk_format(3, 4)
report(struct report *to, enum rk_level level, const char *fmt, ...)
{
	char line[1100];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line, sizeof line, fmt, ap);
	va_end(ap);
	if (to->conf != NULL)
		conf_conceal(to->conf, line, sizeof line);
	uint64_t hash = rk_hash(line, strlen(line), 0);
	for (uint32_t i = 0; i < to->count; i++)
		if (to->seen[i] == hash)
			return;
	if (to->count < rk_countof(to->seen))
		to->seen[to->count++] = hash;
	if (to->sink != NULL)
		to->sink(to->arg, level, line);
	else
		rk_say(level, "%s", line);
}

static void
report_warning(void *to, const char *line)
{
	report(to, RK_WARN, "%s", line);
}

/* to: NULL if warnings are not wanted. */
static void
rules_of(const struct conf *c, const struct host_secured *one, struct report *to, struct host_tls_rules *r)
{
	const struct conf_listener l = { .name = one->listener };

	*r = (struct host_tls_rules){ .dials = one->dials, .name = one->name,
		.allow_weak = c->rookery_ssl_allow_weak_certificates, .reviews = to != NULL,
		.warn = to == NULL ? NULL : report_warning, .warn_arg = to };
	for (size_t i = 0; i < rk_countof(rows); i++)
		*(const char **)(void *)((char *)r + rows[i].at) = conf_listener_value(c, &l, NULL, rows[i].key);
	if (one->logins) /* who logs in needs no certificate, unless it is asked for on this very listener */
		r->client_auth = conf_listener_own(c, one->listener, NULL, "ssl.client.auth");
}

/* Changes when a text does, or a file. */
static uint64_t
stamp_of(const struct host_tls_rules *r)
{
	uint64_t h = 0;
	struct stat st;

	for (size_t i = 0; i < rk_countof(rows); i++) {
		const char *text = *(const char *const *)(const void *)((const char *)r + rows[i].at);
		h = rk_hash(text == NULL ? "" : text, text == NULL ? 0 : strlen(text), h + i);
		if (text == NULL || (text != r->keystore && text != r->truststore) || stat(text, &st) != 0)
			continue;
		int64_t is[] = { (int64_t)st.st_ino, st.st_size, st.st_mtim.tv_sec, st.st_mtim.tv_nsec };
		h = rk_hash(is, sizeof is, h);
	}
	return h;
}

uint64_t
host_tls_read_rules(struct host_tls_rules *r, const char *(*value)(const void *arg, const char *key), const void *arg)
{
	for (size_t i = 0; i < rk_countof(rows); i++)
		*(const char **)(void *)((char *)r + rows[i].at) = value(arg, rows[i].key);
	return stamp_of(r);
}

static double
days_left(const struct host_secured *one, int64_t wall_ms)
{
	return (double)(one->tls->ends_s - wall_ms / 1000) / DAY_S;
}

static void
warn(struct host_secured *one, int64_t wall_ms)
{
	double days = days_left(one, wall_ms);
	int64_t today = wall_ms / 1000 / DAY_S * 2 + (days < 0); /* the expiry is logged even after that day's warning */

	if (one->dials || one->tls->ends_s == 0 || days > SOON_DAYS || one->warned_day == today)
		return;
	one->warned_day = today;
	if (days < 0 && days > -1)
		rk_say(RK_ERROR, "The certificate of listener %s expired less than a day ago, and clients reject it. Put a new "
		    "certificate in the key store; it is reloaded within a minute.", one->listener);
	else if (days < 0)
		rk_say(RK_ERROR, "The certificate of listener %s expired %.0f days ago, and clients reject it. Put a new certificate "
		    "in the key store; it is reloaded within a minute.", one->listener, -days);
	else
		rk_say(RK_WARN, "The certificate of listener %s expires in %.0f days. Put a new certificate in the key store; it is "
		    "reloaded within a minute.", one->listener, days);
}

void
host_secure_warn(struct host_secure *s, int64_t wall_ms)
{
	for (uint32_t i = 0; i < s->count; i++)
		warn(&s->at[i], wall_ms);
}

/* A node cannot see its clients' certificates before they connect, so it states the difference from Kafka. */
static void
mention_weak_clients(const struct host_tls_rules *r, struct report *to)
{
	if (!r->dials && !r->allow_weak && r->client_auth != NULL && strncmp(r->client_auth, "requ", 4) == 0)
		report(to, RK_INFO, "TLS policy: client certificates with RSA keys of less than 2048 bits or SHA-1 "
			"signatures will be refused. "
			"Apache Kafka accepts them; if clients still use them, set " HOST_TLS_ALLOW_WEAK "=true");
}

static bool
add(struct host_secure *s, const struct conf *c, const struct conf_listener *l, bool dials, struct report *to)
{
	struct host_secured *one = &s->at[s->count];
	struct host_tls_rules r;
	char why[600];

	rk_assert(s->count < rk_countof(s->at));
	*one = (struct host_secured){ .listener = l->name, .logins = l->protocol == CONF_SASL_SSL, .dials = dials,
		.name = !dials ? l->name : l->is_controller ? "to controllers" : "to brokers",
		.between_nodes = dials || l->is_controller || l->is_inter_broker };
	rules_of(c, one, to, &r);
	one->stamp = stamp_of(&r);
	one->tls = host_tls_new(&r, why, sizeof why);
	if (one->tls == NULL) {
		report(to, RK_ERROR, "Invalid TLS configuration for listener %s (%s): %s", l->name, conf_security_name(l->protocol),
		    why);
		return false;
	}
	s->status[s->count] = (struct conf_tls_status){ .listener = l->name, .between_nodes = one->between_nodes };
	host_tls_describe(one->tls, &s->status[s->count]);
	mention_weak_clients(&r, to);
	s->count++;
	return true;
}

/* At the start there is nothing to fall back on, so a flaw is only a warning. As in Kafka, the exception is a broker
 * that could not connect to itself, because a cluster whose brokers refuse each other is noticed late. */
static bool
report_flaws(const struct host_secure *s, const struct host_secured *from, const struct conf *c, struct report *to)
{
	char why[HOST_TLS_CAUSE];

	for (const struct host_secured *one = from; one < s->at + s->count; one++) {
		enum host_flaw flaw = host_first_flaw(s, one, c, why);
		const char *host = host_verified_name(one, c);
		if (flaw != HOST_NO_FLAW && flaw != HOST_EXPIRED && flaw != HOST_WRONG_NAME) /* those have their own lines */
			report(to, RK_WARN, "Listener %s: %s", one->listener, why);
		if (host != NULL && !host_tls_is_for(one->tls, host))
			report(to, RK_WARN, "Listener %s advertises the host %s, which is not among its certificate's subject "
			    "alternative names (SAN), so hostname verification will fail. Use a certificate with that name, or correct "
			    "advertised.listeners.", one->listener, host);
	}
	struct conf_listener l;
	for (const struct host_secured *one = from; one < s->at + s->count && conf_reaches(c, false, &l); one++)
		if (strcmp(one->listener, l.name) == 0 && host_has_flaw(s, one, c, HOST_NO_HANDSHAKE, why)) {
			report(to, RK_ERROR, "Brokers could not connect to each other with the TLS configuration of listener %s: %s",
			    one->listener, why);
			return false;
		}
	return true;
}

static bool
add_all(struct host_settings *s, const struct conf *c, struct report *out)
{
	struct host_secure *all = &s->secure;
	struct conf_listener l;

	s->options.secure = all;
	for (uint32_t i = 0; i < c->listener_count; i++) {
		if (!conf_listener_has_tls(&c->listener[i]))
			continue;
		if (!add(all, c, &c->listener[i], false, out))
			return false;
		s->listen[i].line = &all->at[all->count - 1].tls->line;
	}
	for (int to = RK_TO_BROKER; to <= RK_TO_CONTROLLER; to++) {
		if (!conf_reaches(c, to == RK_TO_CONTROLLER, &l) || !conf_listener_has_tls(&l))
			continue;
		l.is_controller = to == RK_TO_CONTROLLER;
		if (!add(all, c, &l, true, out))
			return false;
		s->options.line[to] = &all->at[all->count - 1].tls->line;
	}
	return report_flaws(all, all->at, c, out);
}

bool
host_settings_secure(struct host_settings *s, const struct conf *c)
{
	return add_all(s, c, &(struct report){ .sink = NULL });
}

bool
host_secure_inspect(const struct conf *c, rk_sink *sink, void *arg)
{
	struct host_settings *s = rk_new(struct host_settings);
	bool good = add_all(s, c, &(struct report){ .sink = sink, .arg = arg });

	host_settings_free(s);
	rk_mem_put(s);
	return good;
}

void
host_settings_free(struct host_settings *s)
{
	while (s->secure.count > 0)
		host_tls_free(s->secure.at[--s->secure.count].tls);
}

struct capture {
	char *why;
	size_t size;
	bool warns;
};

static void
capture_error(void *arg, enum rk_level level, const char *line)
{
	const struct capture *to = arg;

	if (level >= RK_ERROR)
		snprintf(to->why, to->size, "%s", line);
	else if (to->warns)
		rk_say(level, "%s", line);
}

const struct host_line *
host_secure_add(struct host_secure *s, const struct conf *c, const struct conf_listener *l, bool warns, char *why,
    size_t size)
{
	struct report to = { .conf = c, .sink = capture_error, .arg = &(struct capture){ why, size, warns } };

	if (!add(s, c, l, false, &to))
		return NULL;
	(void)report_flaws(s, &s->at[s->count - 1], c, &to);
	return &s->at[s->count - 1].tls->line;
}

void
host_secure_drop(struct host_secure *s, const char *listener)
{
	for (uint32_t i = s->count; i-- > 0;) {
		if (s->at[i].dials || strcmp(s->at[i].listener, listener) != 0)
			continue;
		host_tls_free(s->at[i].tls);
		s->at[i] = s->at[--s->count];
		s->status[i] = s->status[s->count];
	}
}

static bool
is_removed(const struct conf *c, const struct host_secured *one)
{
	for (const struct conf_listener *l = c->listener; l < c->listener + c->listener_count; l++)
		if (conf_listener_is_closed(l) && strcmp(l->name, one->listener) == 0)
			return true;
	return false;
}

/* Not before the node has served, because it starts with the stores of its file and then finds its dynamic configs. Nor
 * while the controllers deny it, because the cure may be another subject. */
static bool
is_proven(const struct host_world *w)
{
	const struct host_secure *s = w->opt.secure;
	int64_t denied_ms = node_health_denied_ms(w->node);

	for (const struct host_secured *one = s->at; one < s->at + s->count; one++)
		if (one->dials && denied_ms > rk_max(one->loaded_ms, w->now_ms - DENIAL_LASTS_MS))
			return false;
	return node_health_has_served(w->node);
}

/* Loads the stores that have changed, and with again also those that were refused, and judges them. */
static void
propose(const struct host_world *w, const struct conf *c, bool again, struct report *to,
    struct host_successor next[HOST_SECURED_MAX])
{
	const struct host_secure *s = w->opt.secure;
	struct host_tls_rules r;

	for (uint32_t i = 0; i < s->count; i++) {
		rules_of(c, &s->at[i], to, &r);
		next[i] = (struct host_successor){ .stamp = stamp_of(&r) };
		if (next[i].stamp == s->at[i].stamp)
			r.warn = NULL; /* its warnings have been logged */
		if ((next[i].stamp == s->at[i].stamp && !(again && s->at[i].refused)) || is_removed(c, &s->at[i]))
			continue;
		next[i].tls = host_tls_new(&r, next[i].why, sizeof next[i].why);
		next[i].refused = next[i].tls == NULL;
	}
	host_judge_successors(s, c, is_proven(w), next);
}

/* A request changes one node, so as in Kafka its new stores must also work with the current ones, which the other nodes
 * have. Files may change on all nodes at once. */
static bool
meets_current(const struct host_secure *s, const struct host_secured *one, struct host_successor *next)
{
	for (const struct host_secured *other = s->at; next->tls != NULL && other < s->at + s->count; other++) {
		if (other->dials == one->dials || strcmp(other->listener, one->listener) != 0)
			continue;
		const struct host_tls *pair[] = { other->tls, one->tls }, *mixed[] = { other->tls, next->tls };
		if (host_tls_meet(pair[one->dials], pair[other->dials], next->why, sizeof next->why))
			return host_tls_meet(mixed[one->dials], mixed[other->dials], next->why, sizeof next->why);
	}
	return true;
}

struct rk_str
host_secure_fit(struct rk_env *e, const struct conf *c, struct rk_arena *a)
{
	const struct host_secure *s = host_of(e)->opt.secure;
	struct host_successor next[HOST_SECURED_MAX];
	struct rk_str why = RK_STR_NULL;

	if (s == NULL)
		return why;
	propose(host_of(e), c, false, NULL, next);
	for (uint32_t i = 0; i < s->count; i++) {
		if (why.len < 0 && (next[i].refused ? next[i].why[0] != '\0' : !meets_current(s, &s->at[i], &next[i])))
			why = rk_arena_print(a, "listener %s: %s", s->at[i].listener, next[i].why);
		host_tls_free(next[i].tls);
	}
	return why;
}

static void
close_all_on(struct rk_list *conns, const struct host_line *line, const char *why)
{
	rk_list_each_safe(conns, m, after) {
		struct host_conn *c = rk_of(m, struct host_conn, lru);
		if (c->line == line)
			host_conn_kill(c, RK_DEBUG, why);
	}
}

/* Other nodes authorize a connection by the subject with which it began, so only a new subject ends it. */
static void
replace(struct host_world *w, struct host_secured *one, struct conf_tls_status *status, struct host_tls *fresh)
{
	static const char outdated[] = "this node's certificate has a new subject";
	char why[HOST_TLS_CAUSE];
	bool reconnects = one->dials && !host_tls_keeps_subject(one->tls, fresh, why);

	host_tls_describe(fresh, status);
	host_tls_adopt(one->tls, fresh);
	one->loaded_ms = w->now_ms;
	rk_say(RK_INFO, "Reloaded the TLS configuration %s%s. New connections use it.",
	    one->dials ? "for connections " : "of listener ", one->name);
	if (!reconnects)
		return;
	close_all_on(&w->kept, &one->tls->line, outdated);
	close_all_on(&w->reaching, &one->tls->line, outdated);
}

static void
refuse(const struct host_world *w, const struct host_secured *one, struct conf_tls_status *status,
    struct host_successor *next)
{
	conf_conceal(w->opt.conf, next->why, sizeof next->why);
	if (next->why[0] != '\0' && (next->stamp != one->stamp || strcmp(status->refusal, next->why) != 0))
		rk_say(RK_ERROR, "Failed to reload the TLS configuration %s%s, so the previous one stays in use: %s",
		    one->dials ? "for connections " : "of listener ", one->name, next->why);
	host_tls_free(next->tls);
}

void
host_secure_look(struct host_world *w)
{
	struct host_secure *s = w->opt.secure;
	struct report to = { .conf = w->opt.conf };
	struct host_successor next[HOST_SECURED_MAX];

	if (s == NULL || w->opt.conf == NULL)
		return;
	s->look_ms = s->count == 0 ? INT64_MAX : w->now_ms + LOOK_MS;
	s->changes = w->opt.conf->changes;
	propose(w, w->opt.conf, true, &to, next);
	for (uint32_t i = 0; i < s->count; i++) {
		struct host_secured *one = &s->at[i];
		if (next[i].refused)
			refuse(w, one, &s->status[i], &next[i]);
		else if (next[i].tls != NULL)
			replace(w, one, &s->status[i], next[i].tls);
		snprintf(s->status[i].refusal, sizeof s->status[i].refusal, "%s", next[i].refused ? next[i].why : "");
		one->refused = next[i].refused;
		one->stamp = next[i].stamp;
		warn(one, w->wall_ms);
		int64_t left_ms = (one->tls->ends_s + 1) * 1000 - w->wall_ms; /* an expiry is logged when it happens */
		if (left_ms > 0)
			s->look_ms = rk_min(s->look_ms, w->now_ms + left_ms);
	}
	node_health_set_tls(w->node, s->status, s->count);
}

int64_t
host_secure_next_ms(const struct host_world *w)
{
	const struct host_secure *s = w->opt.secure;

	if (s == NULL || w->opt.conf == NULL)
		return INT64_MAX;
	return s->changes != w->opt.conf->changes ? 0 : s->look_ms;
}

static void
handshakes(const struct host_secure *s, struct evbuffer *to)
{
	static const char name[] = "rookery_host_handshakes_total";
	static const char *const outcome[] = { "full", "resumed", "failed" };

	if (s == NULL || s->count == 0)
		return;
	evbuffer_add_printf(to, "%s", rk_metric_header(name));
	for (uint32_t i = 0; i < s->count; i++) {
		const struct host_secured *one = &s->at[i];
		const uint64_t n[] = { one->tls->full, one->tls->resumed, one->tls->failed };
		for (size_t k = 0; k < rk_countof(n); k++)
			evbuffer_add_printf(to, "%s{listener=\"%s\",side=\"%s\",outcome=\"%s\"} %" PRIu64 "\n", name, one->listener,
			    one->dials ? one->name : "here", outcome[k], n[k]);
	}
}

void
host_secure_metrics(const struct host_world *w, struct evbuffer *to)
{
	static const char name[] = "rookery_host_certificate_days";
	const struct host_secure *s = w->opt.secure;

	handshakes(s, to);
	for (uint32_t i = 0, n = 0; s != NULL && i < s->count; i++) {
		if (s->at[i].dials || s->at[i].tls->ends_s == 0)
			continue;
		if (n++ == 0)
			evbuffer_add_printf(to, "%s", rk_metric_header(name));
		evbuffer_add_printf(to, "%s{listener=\"%s\"} %.2f\n", name, s->at[i].listener, days_left(&s->at[i], w->wall_ms));
	}
}
