/* visit.c - requests in a visitor's name: the side that asks, the side that is asked, and who the visitor is.
 *
 * The word that vouches and the request are given to the link together, so they leave on one connection or not at all.
 * Whatever comes back to a request counts only after a yes to the word before it.
 *
 * An action is sent only after that yes, because a broker that refused it would run the action as this node. */
#include "src/node/auth/auth.h"
#include "src/node/client/client.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "src/node/request/visit.h"
#include "base/mem.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/metadata_records.h"
#include "protocol/gen/sasl_authenticate.h"
#include "protocol/gen/sync_mirror.h"
#include "protocol/mirror.h"
#include "src/access/acl.h"
#include "src/access/authn/jaas.h"

/* Claimed groups, packed, precede the address. Older releases refuse that, so they cannot overlook a group. */
#define VOUCH "\0\0rookery visitor " /* then the address, a blank, the principal; no mechanism's message begins so */
#define VOUCH_ACTION "\0\0rookery actions " /* the same for an action; older releases refuse it */
#define VOUCH_PROBE "\0\0rookery monitor "  /* no request follows; the response holds the broker's health */
_Static_assert(sizeof VOUCH == sizeof VOUCH_ACTION && sizeof VOUCH == sizeof VOUCH_PROBE, "equal lengths");
enum { ANSWER_MS = 8000, IDLE_MS = 30000, IDLE_MAX = 32, VOUCH_MAX = 4400, SHOWN = 80 };

/* Not Metadata and FindCoordinator: they make topics. */
const struct node_visit_api node_visit_apis[] = {
	{ KP_FETCH, 12, 12 }, { KP_LIST_OFFSETS, 6, 7 }, { KP_OFFSET_FETCH, 8, 9 }, { KP_DESCRIBE_GROUPS, 5, 5 },
	{ KP_LIST_GROUPS, 4, 5 }, { KP_API_VERSIONS, 3, 3 }, { KP_DESCRIBE_CONFIGS, 4, 4 }, { KP_DESCRIBE_LOG_DIRS, 4, 5 },
	{ KP_DESCRIBE_QUORUM, 1, 2 }, { KP_DESCRIBE_CLUSTER, 1, 2 }, { KP_CONSUMER_GROUP_DESCRIBE, 0, 1 },
	{ KP_DESCRIBE_TOPIC_PARTITIONS, 0, 0 }, { KP_SHARE_GROUP_DESCRIBE, 1, 1 }, { KP_STREAMS_GROUP_DESCRIBE, 0, 1 },
	{ KP_DESCRIBE_SHARE_GROUP_OFFSETS, 0, 1 }, { KP_DESCRIBE_ACLS, 2, 3 }, { KP_DESCRIBE_CLIENT_QUOTAS, 1, 1 },
	{ KP_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, 0 }, { KP_DESCRIBE_MIRRORS, 0, 0 }, { KP_SYNC_MIRROR, 0, 0 },
	{ KP_DESCRIBE_TIERING, 0, 0 }, { KP_DESCRIBE_TENANTS, 0, 0 }, { KP_DESCRIBE_PROBLEMS, 0, 0 },
	{ KP_DESCRIBE_MOVES, 0, 0 },
};
const uint32_t node_visit_apis_count = rk_countof(node_visit_apis);

const char *
node_visit_query_check(int16_t key, const void *req)
{
	return key == KP_SYNC_MIRROR && ((const struct kp_sync_mirror_req *)req)->mode != KP_SYNC_STATUS
	    ? "the web console can only read a mirror's status (mode 1)" : NULL;
}

/* --- who asks */

struct node_way { /* for one user, so that a quota's silence is nobody else's */
	struct rk_list link; /* in idle, or in none */
	struct node_visits *all;
	struct node_link *wire;
	struct rk_timer idle;
	int32_t broker;
	uint64_t user;
};

struct node_visits {
	struct node *node;
	struct rk_list idle; /* the longest first */
	uint32_t idles;
};

struct node_visits *
node_visits_new(struct node *n)
{
	struct node_visits *all = rk_new(struct node_visits);

	all->node = n;
	rk_list_init(&all->idle);
	return all;
}

struct rk_timers *
node_visits_timers(struct node_visits *all)
{
	return &all->node->timers;
}

static struct node_way *
take_way(struct node_way *w)
{
	rk_assert(w->all->idles > 0);
	w->all->idles--;
	rk_list_del(&w->link);
	rk_timer_stop(&w->all->node->timers, &w->idle);
	return w;
}

static void
free_way(struct node_way *w)
{
	node_link_free(w->wire);
	rk_mem_put(w);
}

static void
idled(struct rk_timer *t, int64_t now_ms)
{
	(void)now_ms;
	free_way(take_way(rk_of(t, struct node_way, idle)));
}

static void
give_back(struct node_way *w)
{
	struct node_visits *all = w->all;

	if (all->idles == IDLE_MAX)
		free_way(take_way(rk_of(all->idle.next, struct node_way, link)));
	all->idles++;
	rk_list_add(&all->idle, &w->link);
	rk_timer_set(&all->node->timers, &w->idle, rk_now(all->node->env) + IDLE_MS);
}

void
node_visits_free(struct node_visits *all)
{
	while (!rk_list_empty(&all->idle))
		free_way(take_way(rk_of(all->idle.next, struct node_way, link)));
	rk_mem_put(all);
}

static struct node_way *
way_to(struct node_visits *all, int32_t broker, const struct access_who *who, const char *host, uint16_t port)
{
	uint64_t user = rk_hash(who->principal.at, (size_t)who->principal.len, 0);
	struct node_way *w;

	rk_list_each(&all->idle, m) {
		w = rk_of(m, struct node_way, link);
		if (w->broker != broker || w->user != user)
			continue;
		node_link_to(w->wire, host, port);
		return take_way(w);
	}
	w = rk_new(struct node_way);
	*w = (struct node_way){ .all = all, .broker = broker, .user = user, .idle = { .at_ms = INT64_MAX, .fire = idled },
		.wire = node_link_new(all->node, RK_TO_BROKER, "rookery-page", host, port) };
	node_link_for_others(w->wire);
	rk_list_init(&w->link);
	return w;
}

static bool
registered(struct node *n, int32_t id, struct rk_arena *a, struct kp_register_broker_record *r)
{
	struct meta_view v;
	bool found;

	meta_view_begin(n->image, &v);
	if (id >= 0 || n->conf->is_broker) {
		found = meta_broker(&v, id >= 0 ? id : n->conf->node_id, a, r);
	} else {
		found = meta_broker_next(&v, 0, a, r);
		while (found && r->fenced)
			found = meta_broker_next(&v, (int64_t)r->broker_id + 1, a, r);
	}
	meta_view_end(&v);
	return found;
}

/* Who has no name here gets nothing of a broker that asks for names. A controller cannot know whether TLS does. */
bool
node_visit_needs_login(const struct node *n, const struct access_who *who, const struct kp_register_broker_record *r)
{
	for (int32_t i = 0; i < r->end_points.len && rk_str_is(who->principal, "User:ANONYMOUS"); i++)
		if (r->end_points.at[i].security_protocol >= (n->conf->is_broker ? CONF_SASL_PLAINTEXT : CONF_SSL))
			return true;
	return false;
}

static void
vouched(struct node_ask *a, enum rk_err err, const void *answer, int16_t version)
{
	const struct kp_sasl_authenticate_res *res = answer;

	(void)version;
	rk_of(a, struct node_visit, vouch)->vouched = err != RK_OK ? err : rk_err_of_wire(res->error_code);
}

static const char *
why_not(const struct node_visit *v, enum rk_err err)
{
	struct node *n = v->all->node;
	struct conf_listener between;

	if (err == RK_REQUEST_TIMED_OUT || v->vouched == RK_REQUEST_TIMED_OUT)
		return "the request timed out";
	if (err == RK_UNSUPPORTED_VERSION)
		return "the broker does not support this request's version";
	if (err != RK_OK)
		return node_link_refused(v->way->wire) ? "the connection was refused"
		    : "the connection from this node failed";
	if (v->vouched == RK_CLUSTER_AUTHORIZATION_FAILED)
		return "the broker denies CLUSTER_ACTION to this node; add this node's principal to super.users there";
	bool equals = v->nobody && n->shared.book == NULL && conf_reaches(n->conf, false, &between)
	    && between.protocol == CONF_PLAINTEXT;
	return v->vouched == RK_OK || (v->vouched == RK_ILLEGAL_SASL_STATE && equals) ? NULL
	    : "the broker does not support web console requests, because it runs Apache Kafka or an older rookery "
	    "release";
}

static void
answered(struct node_ask *a, enum rk_err err, const void *res, int16_t version)
{
	struct node_visit *v = rk_of(a, struct node_visit, ask);
	const char *why = why_not(v, err);

	if (why == NULL) {
		rk_assert(!node_ask_busy(&v->vouch));
		node_answer_keep(v->all->node, &v->kept);
		give_back(v->way);
		v->way = NULL;
	}
	v->done(v, why, why == NULL ? res : NULL, version);
}

/* Sends the SaslAuthenticate request that begins with prefix; done gets its response. Returns NULL, or why not. */
static const char *
vouch(struct node_visits *all, struct node_visit *v, const struct access_who *who, int32_t broker, const char *prefix,
    node_answered *done, struct rk_arena *a)
{
	struct node *n = all->node;
	struct kp_sasl_authenticate_req *word = rk_arena_get(a, 1, sizeof *word);
	struct kp_register_broker_record r;
	struct conf_listener between;
	struct rk_out o;
	int32_t i = 0;

	if (n->stopping || n->failed || n->ended)
		return "this node is stopping";
	if (!registered(n, broker, a, &r))
		return "the broker is not registered";
	v->nobody = rk_str_is(who->principal, "User:ANONYMOUS");
	if (node_visit_needs_login(n, who, &r))
		return "the broker requires authentication, but this node's rookery.page.listener names a listener "
		    "without authentication";
	bool named = conf_reaches(n->conf, false, &between);
	while (named && i < r.end_points.len && strcasecmp(rk_arena_str(a, r.end_points.at[i].name).at, between.name) != 0)
		i++;
	if (!named || i == r.end_points.len)
		return "the broker has no listener that matches this node's inter.broker.listener.name";
	const char *host = rk_arena_str(a, r.end_points.at[i].host).at;
	rk_out_init(&o, a);
	rk_out_put(&o, prefix, sizeof VOUCH - 1);
	struct rk_str groups = access_who_packed(who);
	rk_out_put(&o, groups.at, (uint32_t)groups.len);
	rk_out_put(&o, who->peer, (uint32_t)strlen(who->peer));
	rk_out_put(&o, " ", 1);
	rk_out_put(&o, who->principal.at, (uint32_t)who->principal.len);
	struct rk_str bytes = rk_out_flat(&o, a);
	if (a->over)
		return "the request is too large";
	word->auth_bytes = bytes;
	v->all = all;
	v->way = way_to(all, r.broker_id, who, host, r.end_points.at[i].port);
	v->vouched = RK_NETWORK_EXCEPTION;
	node_ask_init(&v->vouch, done);
	node_ask_init(&v->ask, answered);
	node_link_ask(v->way->wire, &v->vouch, KP_SASL_AUTHENTICATE, 0, -1, word, ANSWER_MS);
	return NULL;
}

const char *
node_visit_ask(struct node_visits *all, struct node_visit *v, const struct access_who *who, int32_t broker,
    const struct node_visit_api *api, const void *req, struct rk_arena *a)
{
	const char *why = vouch(all, v, who, broker, VOUCH, vouched, a);

	if (why == NULL)
		node_link_ask(v->way->wire, &v->ask, api->key, api->min, api->max, req, ANSWER_MS);
	return why;
}

/* The link still has the connection that brought this response. If that connection breaks, the link fails the action
 * rather than sending it on the next one. */
static void
action_vouched(struct node_ask *a, enum rk_err err, const void *answer, int16_t version)
{
	struct node_visit *v = rk_of(a, struct node_visit, vouch);

	vouched(a, err, answer, version);
	if (v->vouched == RK_OK) {
		rk_assert(node_link_open(v->way->wire));
		v->sent = true;
		node_link_ask(v->way->wire, &v->ask, v->action->key, v->action->min, v->action->max, v->req, ANSWER_MS);
	} else if (err != RK_OK || v->vouched == RK_CLUSTER_AUTHORIZATION_FAILED) {
		v->done(v, why_not(v, err), NULL, 0);
	} else {
		v->done(v, v->vouched == RK_POLICY_VIOLATION ? "rookery.page.actions=true is not set on that broker"
		    : "the broker does not support web console actions, because it runs Apache Kafka or an older rookery "
		    "release", NULL, 0);
	}
}

const char *
node_visit_act(struct node_visits *all, struct node_visit *v, const struct access_who *who, int32_t broker,
    const struct node_visit_api *api, const void *req, struct rk_arena *a)
{
	v->action = api;
	v->req = req;
	return vouch(all, v, who, broker, VOUCH_ACTION, action_vouched, a);
}

static void
probed(struct node_ask *a, enum rk_err err, const void *answer, int16_t version)
{
	struct node_visit *v = rk_of(a, struct node_visit, vouch);
	const struct kp_sasl_authenticate_res *res = answer;

	if (err != RK_OK) {
		v->done(v, why_not(v, err), NULL, 0);
		return;
	}
	struct rk_str health = res->error_code == 0 ? res->auth_bytes : rk_lit("");
	give_back(v->way);
	v->way = NULL;
	v->done(v, NULL, &health, version);
}

const char *
node_visit_probe(struct node_visits *all, struct node_visit *v, const struct access_who *who, int32_t broker,
    struct rk_arena *a)
{
	return vouch(all, v, who, broker, VOUCH_PROBE, probed, a);
}

void
node_visit_end(struct node_visit *v)
{
	node_kept_drop(&v->kept);
	if (v->way == NULL)
		return;
	node_ask_forget(&v->vouch);
	node_ask_forget(&v->ask);
	free_way(v->way);
	v->way = NULL;
}

/* --- who is asked */

static enum rk_err
hear(struct node_call *k, struct rk_str word)
{
	const struct access_book *book = k->node->shared.book;
	struct rk_str groups = access_groups_cut(&word);
	const char *blank = memchr(word.at, ' ', (size_t)word.len);

	if (book != NULL && !access_judge(book, k->api.who, ACCESS_CLUSTER_ACTION, ACCESS_CLUSTER,
	    rk_lit("kafka-cluster")).allowed)
		return RK_CLUSTER_AUTHORIZATION_FAILED;
	if (blank == NULL || word.len > VOUCH_MAX || access_groups_unpack(groups, NULL) < 0)
		return RK_INVALID_REQUEST;
	struct rk_str peer = { word.at, (int32_t)(blank - word.at) }, name = { blank + 1, word.len - peer.len - 1 };
	struct access_host from;
	if (name.len <= 5 || memcmp(name.at, "User:", 5) != 0 || !access_host_read(peer, &from))
		return RK_INVALID_REQUEST;
	k->conn->visitor = access_who_with_groups(name, peer, groups);
	return k->conn->visitor == NULL ? RK_UNKNOWN_SERVER_ERROR : RK_OK;
}

/* The call is the visitor's from here. */
static bool
lend(struct node_call *k)
{
	access_who_drop(k->api.who);
	k->api.who = k->conn->visitor;
	k->conn->visitor = NULL;
	if (k->conn->visitor_acts)
		return !k->api.too_long && node_visit_action_check(k->api.head.key, k->api.req) == NULL;
	for (uint32_t i = 0; i < node_visit_apis_count; i++)
		if (node_visit_apis[i].key == k->api.head.key)
			return node_visit_query_check(k->api.head.key, k->api.req) == NULL;
	return false;
}

static void
report_health(struct node_call *k, struct kp_sasl_authenticate_res *res)
{
	struct rk_out o;

	rk_out_init(&o, &k->api.arena);
	node_visit_print_health(k->node, k->conn->visitor, &o);
	access_who_drop(k->conn->visitor);
	k->conn->visitor = NULL;
	struct rk_str json = rk_out_flat(&o, &k->api.arena);
	if (json.len >= 0)
		res->auth_bytes = json;
}

bool
node_visit_takes(struct node_call *k)
{
	const struct kp_sasl_authenticate_req *q = k->api.req;
	struct kp_sasl_authenticate_res *res = k->api.res;
	const int32_t skip = sizeof VOUCH - 1;

	if (k->conn->visitor != NULL && !lend(k)) {
		if (res != NULL) /* the audit log reads it */
			kp_defaults(k->api.api->res, res);
		node_serve_answer(k, API_CLOSE);
		return true;
	}
	if (k->api.head.key != KP_SASL_AUTHENTICATE || !k->node->conf->listener[k->conn->listener].is_inter_broker
	    || q->auth_bytes.len < skip)
		return false;
	bool acts = memcmp(q->auth_bytes.at, VOUCH_ACTION, (size_t)skip) == 0;
	bool probes = memcmp(q->auth_bytes.at, VOUCH_PROBE, (size_t)skip) == 0;
	if (!acts && !probes && memcmp(q->auth_bytes.at, VOUCH, (size_t)skip) != 0)
		return false;
	kp_defaults(k->api.api->res, res);
	/* Without the key, ClusterAction does not let a peer write in another principal's name. */
	enum rk_err err = acts && !k->node->conf->rookery_page_actions ? RK_POLICY_VIOLATION
	    : hear(k, (struct rk_str){ q->auth_bytes.at + skip, q->auth_bytes.len - skip });
	res->error_code = rk_err_wire(err);
	k->conn->visitor_acts = acts;
	if (probes && err == RK_OK)
		report_health(k, res);
	node_serve_answer(k, API_NOW);
	return true;
}

/* --- who a visitor is */

struct access_who *
node_visit_who(struct node *n, uint32_t listener, const char *subject, const char *peer)
{
	return node_who_of(n, subject, peer, listener);
}

static bool
enabled(const struct node *n, uint32_t listener, enum access_mechanism m)
{
	return conf_listener_lists(n->conf, &n->conf->listener[listener], "sasl.enabled.mechanisms",
	    access_mechanism_name(m));
}

void
node_visit_secrets(struct node *n, uint32_t listener, struct rk_str user, struct rk_arena *a, struct node_secrets *s)
{
	struct kp_user_scram_credential_record r;
	struct meta_view v;

	*s = (struct node_secrets){ 0 };
	if (!enabled(n, listener, ACCESS_PLAIN)
	    || !access_jaas_get(node_jaas(n->conf, n->conf->listener[listener].name, ACCESS_PLAIN), "user_", user, a,
		&s->plain))
		s->plain = RK_STR_NULL;
	s->plain = rk_arena_str(a, s->plain);
	if (n->ended)
		return;
	meta_view_begin(n->image, &v);
	for (int8_t i = 0; i < 2; i++)
		if (enabled(n, listener, ACCESS_SCRAM_SHA_256 + i) && meta_scram(&v, i + 1, user, &r))
			s->scram[i] = (struct access_scram_key){ rk_arena_str(a, r.salt), rk_arena_str(a, r.stored_key),
				RK_STR_NULL, r.iterations };
	meta_view_end(&v);
	if (a->over)
		*s = (struct node_secrets){ .plain = RK_STR_NULL };
}

bool
node_visit_token(struct node *n, uint32_t listener, struct rk_str token, struct access_login *l)
{
	l->hurried = true; /* a person tries again */
	l->why = "no user name was given, and OAUTHBEARER is not enabled on the listener";
	return enabled(n, listener, ACCESS_OAUTHBEARER) && node_bearer_hear(n, listener, l, token) == ACCESS_PASSED;
}

void
node_visit_login(struct node *n, uint32_t listener, enum access_mechanism m, const char *peer, struct rk_str user,
    const char *why)
{
	const char *port = strrchr(peer, ':');

	rk_assert(port != NULL);
	node_login_count(n, listener, m, false, why == NULL);
	user = user.len > 0 ? user : rk_lit("not given");
	if (why != NULL)
		rk_say_limited(rk_say_share(&n->refused_logins, peer, (int32_t)(port - peer)), rk_now(n->env), RK_WARN,
		    "Failed authentication from %s on the web console: %s (user %.*s).",
		    peer, why, (int)rk_min(user.len, SHOWN), user.at);
}
