/* ticket.c - logins by Kerberos, between the world that understands tickets and the logins that wait for it.
 *
 * Whose key: keyTab and principal of the listener's JAAS line, else rookery.kerberos.keytab and .principal, else what
 * the machine has. Kafka wants the name of the service beside it; here it counts where we go to others. */
#include "src/node/auth/auth.h"
#include "src/node/inside.h"
#include "base/mem.h"
#include "base/remote.h"
#include "src/access/authn/jaas.h"
#include "src/access/authn/local.h"
#include "src/config/mirror.h"

enum { MEMORY = 256 << 10 };

struct node_ticket {
	struct rk_env *env;
	struct rk_gss *gss;
	const struct rk_gss_said *said; /* NULL: not yet */
	void (*woken)(void *arg);
	void *arg;
	bool asked;
};

/* --- what the configuration says */

/* In the arena; NULL: it is not set. */
static const char *
jaas_option(struct rk_str jaas, const char *name, struct rk_arena *a)
{
	struct rk_str value;

	return access_jaas_get(jaas, "", rk_str_of(name), a, &value) && value.len > 0 ? value.at : NULL;
}

/* Java also accepts a file: URL. */
static const char *
keytab_path(const char *text)
{
	return text == NULL || strncmp(text, "file:", 5) != 0 ? text : text + (strncmp(text, "file://", 7) == 0 ? 7 : 5);
}

/* An option of the JAAS line, else a key; NULL: neither. In the arena. */
static const char *
option(const struct conf *c, const struct conf_listener *l, const char *name, const char *key, struct rk_arena *a)
{
	const char *value = jaas_option(node_jaas(c, l->name, ACCESS_GSSAPI), name, a);

	if (value != NULL)
		return value;
	const char *text = conf_listener_value(c, l, access_mechanism_name(ACCESS_GSSAPI), key);
	return text == NULL || text[0] == '\0' ? NULL : text;
}

static void
rules(const struct conf *c, const char *listener, const char *host, struct rk_arena *a, struct rk_gss_rules *r)
{
	struct conf_listener l = { .name = listener };

	*r = (struct rk_gss_rules){ .begins = host != NULL, .host = host };
	r->keytab = keytab_path(option(c, &l, "keyTab", "rookery.kerberos.keytab", a));
	r->principal = option(c, &l, "principal", "rookery.kerberos.principal", a);
	r->service = option(c, &l, "serviceName", "sasl.kerberos.service.name", a);
	if (r->service == NULL)
		r->service = "kafka";
}

/* --- names */

static bool
takes_tickets(const struct conf *c, const struct conf_listener *l)
{
	return conf_logs_in(l) && conf_listener_lists(c, l, "sasl.enabled.mechanisms", access_mechanism_name(ACCESS_GSSAPI));
}

bool
node_tickets_read(struct rk_env *e, const struct conf *c, uint32_t listener, struct access_locals **names, char *why,
    size_t size)
{
	const struct conf_listener *l = &c->listener[listener];
	const char *text = conf_listener_value(c, l, NULL, "sasl.kerberos.principal.to.local.rules");
	struct rk_gss_rules r;
	struct rk_arena a;
	struct rk_str wrong;
	char cause[400];

	access_locals_free(*names);
	*names = NULL;
	if (!takes_tickets(c, l))
		return true;
	rk_arena_init(&a, MEMORY);
	*names = access_locals_new(rk_str_of(text == NULL ? "DEFAULT" : text), &a, &wrong);
	rules(c, l->name, NULL, &a, &r);
	if (*names == NULL) {
		snprintf(why, size, "Invalid sasl.kerberos.principal.to.local.rules of listener %s: %.*s", l->name, wrong.len,
		    wrong.at);
	} else if (e->world->gss_look != NULL && !e->world->gss_look(e, &r, cause, sizeof cause)) {
		snprintf(why, size, "Listener %s cannot authenticate clients with GSSAPI (Kerberos), which "
		    "sasl.enabled.mechanisms enables by default: %s", l->name, cause);
		access_locals_free(*names);
		*names = NULL;
	}
	rk_arena_free(&a);
	return *names != NULL;
}

static bool
read_or_log(struct rk_env *e, const struct conf *c, uint32_t listener, struct access_locals **names)
{
	char why[1000];
	bool good = node_tickets_read(e, c, listener, names, why, sizeof why);

	if (!good)
		rk_say(RK_ERROR, "%s", why);
	return good;
}

bool
node_tickets_look(struct rk_env *e, const struct conf *c)
{
	struct access_locals *names = NULL;
	bool good = true;

	for (uint32_t i = 0; i < c->listener_count; i++)
		good = read_or_log(e, c, i, &names) && good;
	access_locals_free(names);
	return good;
}

bool
node_tickets_open(struct node *n)
{
	for (uint32_t i = 0; i < n->conf->listener_count; i++)
		if (!read_or_log(n->env, n->conf, i, &n->locals[i]))
			return false;
	return true;
}

void
node_tickets_close(struct node *n)
{
	for (uint32_t i = 0; i < rk_countof(n->locals); i++) {
		access_locals_free(n->locals[i]);
		n->locals[i] = NULL;
	}
}

struct rk_str
node_ticket_user(struct node *n, uint32_t listener, const struct rk_gss_said *s, struct rk_arena *a)
{
	rk_assert(s->turn == RK_GSS_PASSED && listener < rk_countof(n->locals));
	return n->locals[listener] == NULL ? RK_STR_NULL : access_local_user(n->locals[listener], s->peer, s->realm, a);
}

/* --- an exchange */

static struct node_ticket *
ticket_of(struct node *n, struct rk_gss *g, void (*woken)(void *arg), void *arg)
{
	if (g == NULL)
		return NULL;
	struct node_ticket *t = rk_new(struct node_ticket);
	*t = (struct node_ticket){ .env = n->env, .gss = g, .woken = woken, .arg = arg };
	return t;
}

struct node_ticket *
node_ticket_new(struct node *n, const char *listener, const char *host, void (*woken)(void *arg), void *arg,
    const char **why)
{
	struct rk_gss_rules r;
	struct rk_arena a;
	struct rk_gss *g = NULL;

	*why = "Kerberos is not available";
	rk_arena_init(&a, MEMORY);
	rules(n->conf, listener, host, &a, &r);
	if (n->env->world->gss_begin != NULL)
		g = n->env->world->gss_begin(n->env, &r, why);
	rk_arena_free(&a);
	return ticket_of(n, g, woken, arg);
}

struct node_ticket *
node_ticket_new_remote(struct node *n, const struct conf_mirror *m, const char *host, void (*woken)(void *arg),
    void *arg, const char **why)
{
	struct rk_str jaas = rk_str_of(conf_mirror_value(m, "sasl.jaas.config"));
	struct rk_gss_rules r = { .begins = true, .host = host };
	struct rk_arena a;
	struct rk_gss *g = NULL;

	rk_arena_init(&a, MEMORY);
	r.keytab = keytab_path(jaas_option(jaas, "keyTab", &a));
	r.principal = jaas_option(jaas, "principal", &a);
	r.service = jaas_option(jaas, "serviceName", &a);
	if (r.service == NULL)
		r.service = conf_mirror_value(m, "sasl.kerberos.service.name");
	*why = "Kerberos is not available";
	if (r.keytab == NULL)
		*why = "GSSAPI needs keyTab in the mirror's sasl.jaas.config, because the broker's own tickets are not used";
	else if (n->env->world->remote != NULL)
		g = n->env->world->remote->gss_begin(n->env, &r, why);
	rk_arena_free(&a);
	return ticket_of(n, g, woken, arg);
}

static void
done(void *arg, const struct rk_gss_said *s)
{
	struct node_ticket *t = arg;

	rk_assert(t->asked && t->said == NULL);
	t->said = s;
	t->woken(t->arg);
}

enum access_turn
node_ticket_turn(struct node_ticket *t, struct rk_str message, const struct rk_gss_said **s)
{
	if (!t->asked) {
		t->asked = true;
		t->env->world->gss_turn(t->gss, message, done, t);
	}
	if (t->said == NULL)
		return ACCESS_WAIT;
	*s = t->said;
	t->said = NULL;
	t->asked = false;
	return (*s)->turn == RK_GSS_MORE ? ACCESS_MORE : (*s)->turn == RK_GSS_PASSED ? ACCESS_PASSED : ACCESS_REFUSED;
}

void
node_ticket_free(struct node_ticket *t)
{
	if (t == NULL)
		return;
	t->env->world->gss_end(t->gss);
	rk_mem_put(t);
}
