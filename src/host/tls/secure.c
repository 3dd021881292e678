/* secure.c - all TLS of a node: which keys of server.properties hold where, and keys that change while it runs.
 *
 * Each listener that speaks TLS has a struct host_tls, and so has the way to brokers and to controllers. Their files
 * are looked at once a minute, and at once after SIGHUP or a dynamic change of the configuration. What is new and good
 * is what connections get from then on. What is bad is said once, and the old stays. */
#include <event2/buffer.h>
#include <sys/stat.h>
#include "base/formats/metric_text.h"
#include "src/config/guard.h"
#include "src/host/tls/tls.h"

enum { LOOK_MS = 60000, DAY_S = 86400, SOON_DAYS = 14 };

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

/* Whoever comes looks for the name that he dialled, nodes too. */
static void
look_at_name(const struct host_secured *one, const struct host_tls_rules *r, const struct conf *c, struct report *to)
{
	if (one->dials || r->identification == NULL || r->identification[0] == '\0')
		return;
	for (uint32_t i = 0; i < c->listener_count; i++) {
		const char *host = c->listener[i].advertised_host;
		if (host == NULL || host[0] == '\0' || strcmp(c->listener[i].name, one->listener) != 0
		    || host_tls_is_for(one->tls, host))
			continue;
		report(to, RK_WARN, "Listener %s advertises the host %s, which is not among its certificate's subject alternative "
		    "names (SAN), so hostname verification will fail. Use a certificate with that name, or correct "
		    "advertised.listeners.",
			one->listener, host);
	}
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
		.name = !dials ? l->name : l->is_controller ? "to controllers" : "to brokers" };
	rules_of(c, one, to, &r);
	one->stamp = stamp_of(&r);
	one->tls = host_tls_new(&r, why, sizeof why);
	if (one->tls == NULL) {
		report(to, RK_ERROR, "Invalid TLS configuration for listener %s (%s): %s", l->name, conf_security_name(l->protocol),
		    why);
		return false;
	}
	look_at_name(one, &r, c, to);
	mention_weak_clients(&r, to);
	s->count++;
	return true;
}

static bool
is_tls(const struct conf_listener *l)
{
	return l->protocol == CONF_SSL || l->protocol == CONF_SASL_SSL;
}

/* A cluster whose brokers refuse each other is noticed late: so this one tries itself, as Kafka's do. */
static bool
brokers_meet(const struct host_secure *s, const struct host_secured *ours, struct report *to)
{
	char why[600];

	for (uint32_t i = 0; i < s->count; i++)
		if (!s->at[i].dials && strcmp(s->at[i].listener, ours->listener) == 0
		    && !host_tls_meet(ours->tls, s->at[i].tls, why, sizeof why)) {
			report(to, RK_ERROR, "Brokers could not connect to each other with the TLS configuration of listener %s: %s",
			    ours->listener, why);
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
		if (!is_tls(&c->listener[i]))
			continue;
		if (!add(all, c, &c->listener[i], false, out))
			return false;
		s->listen[i].line = &all->at[all->count - 1].tls->line;
	}
	for (int to = RK_TO_BROKER; to <= RK_TO_CONTROLLER; to++) {
		if (!conf_reaches(c, to == RK_TO_CONTROLLER, &l) || !is_tls(&l))
			continue;
		l.is_controller = to == RK_TO_CONTROLLER;
		if (!add(all, c, &l, true, out))
			return false;
		s->options.line[to] = &all->at[all->count - 1].tls->line;
		if (to == RK_TO_BROKER && !brokers_meet(all, &all->at[all->count - 1], out))
			return false;
	}
	return true;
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

static void
look(struct host_secured *one, const struct conf *c, int64_t wall_ms, struct report *to)
{
	struct host_tls_rules r;
	char why[600];

	rules_of(c, one, to, &r);
	uint64_t stamp = stamp_of(&r);
	if (stamp != one->stamp && host_tls_renew(one->tls, &r, why, sizeof why)) {
		rk_say(RK_INFO, "Reloaded the TLS configuration %s%s. New connections use it.",
		    one->dials ? "for connections " : "of listener ", r.name);
		look_at_name(one, &r, c, to);
	} else if (stamp != one->stamp) {
		conf_conceal(c, why, sizeof why);
		rk_say(RK_ERROR, "Failed to reload the TLS configuration %s%s, so the previous one stays in use: %s",
		    one->dials ? "for connections " : "of listener ", r.name, why);
	}
	one->stamp = stamp;
	warn(one, wall_ms);
}

static bool
is_true(const struct conf *c, const struct host_secured *one, const char *key)
{
	const struct conf_listener l = { .name = one->listener };
	const char *text = conf_listener_value(c, &l, NULL, key);

	return text != NULL && strcasecmp(text, "true") == 0;
}

/* Brokers restart one after the other: those with the old keys and those with the new have to understand each other. */
static bool
meets_old(const struct host_secure *s, const struct host_secured *one, const struct host_tls *fresh, char *why,
    size_t why_size)
{
	for (uint32_t i = 0; i < s->count; i++) {
		const struct host_secured *other = &s->at[i];
		if (other->dials == one->dials || strcmp(other->listener, one->listener) != 0)
			continue;
		if (!host_tls_meet(one->dials ? fresh : other->tls, one->dials ? other->tls : fresh, why, why_size))
			return false;
	}
	return true;
}

/* One end of it with other keys, for a moment. */
static bool
fits(const struct host_secure *s, const struct host_secured *one, const struct conf *c, char *why, size_t why_size)
{
	struct host_tls_rules r;

	rules_of(c, one, NULL, &r);
	if (stamp_of(&r) == one->stamp)
		return true;
	struct host_tls *fresh = host_tls_new(&r, why, why_size);
	bool good = fresh != NULL && host_tls_heir(one->tls, fresh, is_true(c, one, "ssl.allow.dn.changes"),
	    is_true(c, one, "ssl.allow.san.changes"), why, why_size) && meets_old(s, one, fresh, why, why_size);
	host_tls_free(fresh);
	return good;
}

struct rk_str
host_secure_fit(struct rk_env *e, const struct conf *c, struct rk_arena *a)
{
	const struct host_secure *s = host_of(e)->opt.secure;
	char why[600];

	for (uint32_t i = 0; s != NULL && i < s->count; i++)
		if (!fits(s, &s->at[i], c, why, sizeof why))
			return rk_arena_print(a, "listener %s: %s", s->at[i].listener, why);
	return RK_STR_NULL;
}

void
host_secure_look(struct host_world *w)
{
	struct host_secure *s = w->opt.secure;
	struct report to = { .conf = w->opt.conf };

	if (s == NULL || s->count == 0 || w->opt.conf == NULL)
		return;
	s->look_ms = w->now_ms + LOOK_MS;
	s->changes = w->opt.conf->changes;
	for (uint32_t i = 0; i < s->count; i++) {
		look(&s->at[i], w->opt.conf, w->wall_ms, &to);
		int64_t left_ms = (s->at[i].tls->ends_s + 1) * 1000 - w->wall_ms; /* an expiry is logged when it happens */
		if (left_ms > 0)
			s->look_ms = rk_min(s->look_ms, w->now_ms + left_ms);
	}
}

int64_t
host_secure_next_ms(const struct host_world *w)
{
	const struct host_secure *s = w->opt.secure;

	if (s == NULL || s->count == 0 || w->opt.conf == NULL)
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
