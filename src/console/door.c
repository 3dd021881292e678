/* door.c - who a visitor is: who he would be as a client of the listener in rookery.page.listener.
 *
 * Where that has logins a password (or a token) is changed for a session, which the script shows in a header. There is
 * no cookie: a browser would bring it to every other port of the host. A session is this process's; it ends with its
 * user's password. */
#include "base/mem.h"
#include "base/state/ledger.h"
#include "src/console/inside.h"

enum {
	SESSIONS_MAX = 1024, LOGINS_MAX = 8, NAME_MAX_BYTES = 1024, ID_LEN = 64,
	IDLE_MS = 30 * 60 * 1000, LIFE_MS = 12 * 3600 * 1000,
	LANE = 0x70617373, /* one worker for all passwords */
};

struct session {
	struct rk_list link;
	struct rk_charge charge;
	char id[ID_LEN + 1];
	int64_t used_ms, ends_ms;
	uint64_t stamp; /* of the user's secrets; 0: it came by a token */
	int32_t len, groups_len;
	char user[]; /* followed by the packed groups of its token */
};

struct page_login {
	struct rk_str user, password, groups;
	const char *peer, *why; /* why NULL: it is good */
	struct node_secrets secrets;
	enum access_mechanism mechanism;
	int64_t since_ms, life_ms;
};

static const struct conf_listener *
listener_of(const struct page *p)
{
	return &p->conf->listener[p->listener];
}

/* --- the way by which it came */

static bool
loopback(const char *peer)
{
	struct access_host h;

	return access_host_read(rk_str_of(peer), &h)
	    && (h.len == 4 ? h.at[0] == 127 : memcmp(h.at, &(uint8_t[16]){ [15] = 1 }, 16) == 0);
}

/* Whether "host" or "host:port" has this name. */
static bool
is_called(const char *text, struct rk_str name)
{
	return text != NULL && strncasecmp(text, name.at, (size_t)name.len) == 0
	    && (text[name.len] == '\0' || text[name.len] == ':');
}

/* A stranger's site can have its own name point here, and a browser then lets its script read the answers. */
bool
page_is_own_name(const struct conf *c, const char *host)
{
	struct rk_str name = { host, (int32_t)strcspn(host, ":") };
	struct access_host h;
	bool own = host[0] == '[' || access_address_read(name, &h) || is_called("localhost", name);

	for (uint32_t i = 0; i < c->listener_count; i++)
		own = own || is_called(c->listener[i].host, name) || is_called(c->listener[i].advertised_host, name);
	for (uint32_t i = 0; i < c->rookery_http_listeners.count; i++)
		own = own || is_called(c->rookery_http_listeners.at[i], name);
	for (uint32_t i = 0; i < c->rookery_page_names.count; i++)
		own = own || is_called(c->rookery_page_names.at[i], name);
	return own;
}

const char *
page_door_foreign_name(const struct page *p, const struct page_question *q)
{
	if (!conf_logs_in(listener_of(p)) && q->host != NULL && !page_is_own_name(p->conf, q->host))
		return PAGE_FOREIGN_NAME;
	return NULL;
}

const char *
page_door_bars(const struct page *p, const struct page_question *q)
{
	const struct conf_listener *l = listener_of(p);

	if (q->tls)
		return NULL;
	if (conf_wants_certificate(p->conf, l))
		return "This cluster requires a client certificate, which needs HTTPS. Open the address in "
		    "rookery.page.https.";
	if (l->protocol != CONF_PLAINTEXT && !loopback(q->peer))
		return "This cluster is secured, so plain HTTP is allowed only from the node's own machine. Open the address "
		    "in rookery.page.https, or use an SSH tunnel (ssh -L).";
	return page_door_foreign_name(p, q);
}

/* --- sessions */

static uint64_t
stamp_of(const struct node_secrets *s)
{
	const struct rk_str all[] = { s->plain, s->scram[0].stored_key, s->scram[1].stored_key };
	uint64_t h = 0;

	for (uint32_t i = 0; i < rk_countof(all); i++)
		h = rk_hash(all[i].len > 0 ? all[i].at : "", (size_t)rk_max(all[i].len, 0), h);
	return h | 1;
}

static void
end(struct page *p, struct session *s)
{
	rk_assert(p->session_count > 0);
	p->session_count--;
	rk_list_del(&s->link);
	rk_charge_close(&s->charge);
	rk_secret_wipe(s->id, sizeof s->id);
	rk_mem_put(s);
}

static struct session *
find(struct page *p, const char *id)
{
	for (struct rk_list *m = p->sessions.prev; id != NULL && m != &p->sessions; m = m->prev)
		if (rk_secret_eq(rk_str_of(id), rk_str_of(rk_of(m, struct session, link)->id)))
			return rk_of(m, struct session, link);
	return NULL;
}

/* The least recently used session of the user, or else of its tenant, so that their logins do not end everyone's.
 * NULL: there is none. */
static struct session *
session_to_evict(struct page *p, struct rk_str user, struct rk_str tenant_prefix)
{
	struct session *of_tenant = NULL;

	rk_list_each(&p->sessions, m) {
		struct session *s = rk_of(m, struct session, link);
		if (rk_str_eq((struct rk_str){ s->user, s->len }, user))
			return s;
		if (of_tenant == NULL && rk_str_eq(rk_charge_name(&s->charge), tenant_prefix))
			of_tenant = s;
	}
	return of_tenant;
}

/* Without room, the new session replaces others, but no more than it needs. A tenant can always have one. */
static void
charge_session(struct page *p, struct session *s, const struct page_login *l)
{
	struct rk_ledger *ledger = p->env->ledger;
	int64_t bytes = rk_heap_bytes((int64_t)sizeof *s + l->user.len + l->groups.len);
	char name[NAME_MAX_BYTES + sizeof "User:"];
	struct rk_str principal = { name, snprintf(name, sizeof name, "User:%.*s", l->user.len, l->user.at) };
	struct rk_str prefix = ledger == NULL ? RK_STR_NULL : ledger->user_owner(ledger, principal, l->groups).prefix;
	struct session *old;

	for (int64_t freed = 0; freed < bytes && (p->session_count == SESSIONS_MAX
	    || !rk_ledger_admit(ledger, RK_STATE_CONSOLE, prefix, bytes, RK_GROWTH_NEW)
	    || !rk_ledger_admit_slot(ledger, RK_STATE_CONSOLE, prefix, SESSIONS_MAX, "a fixed limit"))
	    && (old = session_to_evict(p, l->user, prefix)) != NULL; end(p, old))
		freed += old->charge.bytes;
	if (p->session_count == SESSIONS_MAX)
		end(p, rk_of(p->sessions.next, struct session, link));
	rk_charge_open_for(&s->charge, ledger, RK_STATE_CONSOLE, prefix);
	rk_charge_add(&s->charge, bytes, 1);
}

static struct session *
begin(struct page *p, const struct page_login *l)
{
	struct session *s = rk_mem_get(sizeof *s + (size_t)l->user.len + (size_t)l->groups.len);
	const char *text = conf_listener_value(p->conf, listener_of(p), access_mechanism_name(l->mechanism),
	    "connections.max.reauth.ms");
	int64_t life = 0;

	if (text == NULL || !rk_str_int(rk_str_of(text), &life) || life <= 0)
		life = LIFE_MS;
	charge_session(p, s, l);
	for (int i = 0; i < ID_LEN; i += 16)
		snprintf(s->id + i, 17, "%016" PRIx64, rk_chance(p->env));
	s->used_ms = rk_now(p->env);
	s->ends_ms = s->used_ms + rk_min(life, l->life_ms);
	s->stamp = l->mechanism == ACCESS_OAUTHBEARER ? 0 : stamp_of(&l->secrets);
	s->len = l->user.len;
	memcpy(s->user, l->user.at, (size_t)s->len);
	s->groups_len = l->groups.len;
	if (s->groups_len > 0)
		memcpy(s->user + s->len, l->groups.at, (size_t)s->groups_len);
	rk_list_add(&p->sessions, &s->link);
	p->session_count++;
	return s;
}

static void
wipe(struct rk_str s)
{
	if (s.len > 0)
		rk_secret_wipe((char *)(uintptr_t)s.at, (size_t)s.len);
}

struct access_who *
page_door_who(struct page *p, const struct page_question *q, struct rk_arena *a)
{
	int64_t now_ms = rk_now(p->env);
	struct node_secrets secrets;

	if (!conf_logs_in(listener_of(p)))
		return node_visit_who(p->node, p->listener, q->subject, q->peer);
	struct session *s = find(p, q->session);
	if (s == NULL)
		return NULL;
	node_visit_secrets(p->node, p->listener, (struct rk_str){ s->user, s->len }, a, &secrets);
	bool same = s->stamp == 0 || s->stamp == stamp_of(&secrets);
	wipe(secrets.plain);
	if (!same || now_ms >= s->ends_ms || now_ms - s->used_ms >= IDLE_MS) {
		end(p, s);
		return NULL;
	}
	s->used_ms = now_ms;
	rk_list_del(&s->link);
	rk_list_add(&p->sessions, &s->link);
	struct rk_str name = rk_arena_print(a, "User:%.*s", s->len, s->user);
	struct rk_str groups = { s->user + s->len, s->groups_len };
	return name.len < 0 ? NULL : access_who_with_groups(name, rk_str_of(q->peer), groups);
}

void
page_door_logout(struct page *p, const char *session)
{
	struct session *s = find(p, session);

	if (s != NULL)
		end(p, s);
}

void
page_door_close(struct page *p)
{
	while (!rk_list_empty(&p->sessions))
		end(p, rk_of(p->sessions.next, struct session, link));
}

/* --- logins */

void
page_door_wipe(struct page_call *c)
{
	if (c->login == NULL)
		return;
	wipe(c->login->password);
	wipe(c->login->secrets.plain);
}

/* On a worker: SCRAM's iterations are a client's work elsewhere. */
static void
check(void *arg)
{
	struct page_call *c = arg;
	struct page_login *l = c->login;
	uint8_t salted[RK_DIGEST_MAX];
	struct rk_str stored, server;

	if (l->secrets.plain.len >= 0) {
		l->mechanism = ACCESS_PLAIN;
		l->why = rk_secret_eq(l->password, l->secrets.plain) ? NULL : "wrong password";
	}
	for (int i = 0; i < 2 && l->why != NULL; i++) {
		const struct access_scram_key *k = &l->secrets.scram[i];
		enum rk_digest d = i == 0 ? RK_SHA256 : RK_SHA512;
		if (k->iterations <= 0)
			continue;
		rk_pbkdf2(d, l->password, k->salt, k->iterations, salted);
		l->mechanism = ACCESS_SCRAM_SHA_256 + i;
		l->why = access_scram_keys(d, (struct rk_str){ (char *)salted, (int32_t)rk_digest_len(d) }, &c->arena, &stored,
		    &server) && rk_secret_eq(stored, k->stored_key) ? NULL : "wrong password";
	}
	rk_secret_wipe(salted, sizeof salted);
}

static void
refused(struct rk_timer *t, int64_t now_ms)
{
	(void)now_ms;
	page_refuse(rk_of(t, struct page_call, pause), 401, "Invalid user name or password.");
}

/* A refusal takes the same time whether there is such a user or not, and keeps one of the few places that long. */
static void
checked(void *arg, enum rk_err err)
{
	struct page_call *c = arg;
	struct page_login *l = c->login;
	struct page *p = c->page;

	(void)err;
	node_visit_login(p->node, p->listener, l->mechanism, l->peer, l->user, l->why);
	if (l->why == NULL) {
		rk_json_add_text(page_object(c), "session", begin(p, l)->id);
		page_answer_object(c, 200);
		return;
	}
	c->pause.fire = refused;
	rk_timer_set(node_visits_timers(p->visits), &c->pause,
	    l->since_ms + p->conf->connection_failed_authentication_delay_ms);
}

static void
by_token(struct page_call *c)
{
	struct page_login *l = c->login;
	struct access_login token = { .arena = &c->arena, .user = RK_STR_NULL };

	l->mechanism = ACCESS_OAUTHBEARER;
	l->why = !node_visit_token(c->page->node, c->page->listener, l->password, &token) ? token.why
	    : token.user.len > NAME_MAX_BYTES ? "the user name is too long" : NULL;
	l->user = token.user;
	l->groups = token.groups;
	if (l->why == NULL && token.ends_ms != 0)
		l->life_ms = rk_min(LIFE_MS, token.ends_ms - rk_wall(c->page->env));
	checked(c, RK_OK);
}

void
page_door_login(struct page_call *c, const struct page_question *q, const struct rk_json *j)
{
	struct page *p = c->page;
	struct page_login *l = c->login = rk_arena_get(&c->arena, 1, sizeof *l);

	rk_assert(l != NULL); /* the arena has room for any body */
	*l = (struct page_login){ .user = rk_json_text(j, "user"), .password = rk_json_text(j, "password"),
		.peer = rk_arena_str(&c->arena, rk_str_of(q->peer)).at, .why = "no such user", .mechanism = ACCESS_MECHANISMS,
		.since_ms = rk_now(p->env), .life_ms = LIFE_MS };
	if (!conf_logs_in(listener_of(p))) {
		page_refuse(c, 400, "The web console's listener does not use SASL, so there is no login.");
	} else if (l->user.len < 0 || l->user.len > NAME_MAX_BYTES || strlen(l->user.at) != (size_t)l->user.len
	    || l->password.len <= 0) {
		page_refuse(c, 400, "A login request needs a user name and a password.");
	} else if (p->logins == LOGINS_MAX) {
		page_refuse(c, 429, "Too many logins are in progress. Try again.");
	} else {
		++*(c->counted = &p->logins);
		if (l->user.len == 0) {
			by_token(c);
			return;
		}
		node_visit_secrets(p->node, p->listener, l->user, &c->arena, &l->secrets);
		rk_work(p->env, LANE, check, checked, c);
	}
}
