/* throttle.c - quotas act: what a request took is counted before its answer leaves. The answer says for how long the
 * client is to be silent, and in case it is not, its connection is not read for so long (KIP-219).
 *
 * Counted are, of each where somebody has a limit: the bytes of a Produce request, the bytes of a consumer's Fetch or
 * ShareFetch answer, and the time that a request took of the core's thread, from the reading of its bytes until its
 * answer is made; what comes after that, sending it above all, is counted when it has left, and throttles the next one.
 * Time on workers is counted by src/api/account.c.
 * The longest silence counts. A request that was sent on is counted by both nodes, but only the one with the client's
 * connection makes it wait. */
#include "protocol/gen/keys.h"
#include "src/api/quota.h"
#include "src/api/tenant.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"

/* Versions from which a change of too many partitions is refused; older ones are done, and their client waits. */
static const struct {
	int16_t key, strict;
} changes[] = { { KP_CREATE_TOPICS, 6 }, { KP_DELETE_TOPICS, 5 }, { KP_CREATE_PARTITIONS, 3 },
	{ KP_RESTORE_TOPIC, 0 } };

enum { PERCENT_NS = 10000000 }; /* of a second */

static bool
limited(const struct node *n, enum quota_kind kind)
{
	const struct quota_book *b = kind == QUOTA_CHANGES ? n->shared.changes : n->shared.quotas;

	return b != NULL && access_quota_any(b, kind);
}

/* --- the time that a request takes */

/* A connection's requests have their time counted together. */
static int64_t *
time_of(struct node_call *k)
{
	return k->conn != NULL ? &k->conn->conn->took_ns : &k->took_ns;
}

int64_t *
node_time_on(struct node_call *k)
{
	struct rk_env *e = k->node->env;

	if (e->for_ns == &k->took_ns)
		return NULL; /* the call may be freed before node_time_back */
	return e->for_ns == time_of(k) ? e->for_ns : rk_work_for(e, time_of(k));
}

void
node_time_back(struct node *n, int64_t *before)
{
	if (n->env->for_ns != before)
		(void)rk_work_for(n->env, before);
}

/* Quotas are not for what nodes of the cluster need of each other, nor for logins, which Kafka has before them. */
static bool
exempt(const struct node_call *k)
{
	int16_t key = k->api.head.key;

	if (k->api.exempt || k->api.own || k->row == NULL || key == KP_SASL_HANDSHAKE || key == KP_SASL_AUTHENTICATE)
		return true;
	return !k->api.denied && ((k->row->where & API_INTERNAL) || key == KP_WRITE_TXN_MARKERS
	    || (key >= KP_INITIALIZE_SHARE_GROUP_STATE && key <= KP_READ_SHARE_GROUP_STATE_SUMMARY));
}

/* Who is far from being throttled has a little time counted with the next request of the connection: a look into the
 * book for each would cost more than it tells. */
enum { LITTLE_NS = 500000 };

static int64_t
time_taken(struct node_call *k)
{
	int64_t *took = time_of(k);

	if (k->node->env->for_ns == took)
		(void)rk_work_for(k->node->env, took);
	if (*took == 0 || (k->conn != NULL && k->conn->light && *took < LITTLE_NS && !k->api.used_workers))
		return 0;
	int64_t silent = access_quota_use(k->node->shared.quotas, QUOTA_REQUEST, api_quota_who(&k->api),
	    (double)*took / PERCENT_NS, rk_now(k->node->env));
	*took = 0;
	if (k->conn != NULL)
		k->conn->light = silent == 0;
	struct tenant *t = silent > 0 ? api_caller_tenant(&k->api) : NULL;
	if (t != NULL)
		t->pace.throttled_until_ms = rk_max(t->pace.throttled_until_ms, rk_now(k->node->env) + silent);
	return silent;
}

void
node_time_end(struct node_call *k)
{
	int64_t *took = time_of(k);

	if (k->node->env->for_ns == &k->took_ns)
		(void)rk_work_for(k->node->env, NULL);
	if (*took == 0)
		return;
	bool counts = k->done && !exempt(k) && limited(k->node, QUOTA_REQUEST);
	if (counts && k->conn != NULL && *took < LITTLE_NS)
		return; /* with the next one */
	if (counts) {
		access_quota_count(k->node->shared.quotas, QUOTA_REQUEST, api_quota_who(&k->api),
		    (double)*took / PERCENT_NS, rk_now(k->node->env));
		if (k->conn != NULL)
			k->conn->light = false; /* the next one is told */
	}
	*took = 0;
}

/* --- what else is counted */

bool
node_throttle_fetch(struct api_call *a, uint64_t bytes)
{
	struct node_call *k = rk_of(a, struct node_call, api);
	struct node *n = k->node;
	int64_t now = rk_now(n->env), silent = 0;

	if (limited(n, QUOTA_REQUEST))
		silent = time_taken(k);
	k->weighed = true;
	if (limited(n, QUOTA_FETCH)) {
		struct quota_who who = api_quota_who(a);
		silent = rk_max(silent, access_quota_use(n->shared.quotas, QUOTA_FETCH, who, (double)bytes, now));
		if (silent > 0)
			access_quota_give_back(n->shared.quotas, QUOTA_FETCH, who, (double)bytes, now);
	}
	a->throttle_ms = (int32_t)rk_min(silent, INT32_MAX);
	return silent == 0;
}

bool
node_throttle_changes(struct api_call *a, int32_t partitions)
{
	struct node *n = rk_of(a->shared, struct node, shared);
	bool strict = false;
	int64_t silent = 0;

	if (!limited(n, QUOTA_CHANGES))
		return true;
	for (uint32_t i = 0; i < rk_countof(changes); i++)
		strict = strict || (a->head.key == changes[i].key && a->head.version >= changes[i].strict);
	bool good = access_quota_change(n->shared.changes, api_quota_who(a), partitions, strict, rk_now(n->env), &silent);
	a->throttle_ms = (int32_t)rk_min(rk_max(silent, a->throttle_ms), INT32_MAX);
	rk_assert(good || strict);
	return good;
}

/* --- silence */

static void
heard_again(struct rk_timer *t, int64_t now_ms)
{
	struct node_conn *c = rk_of(t, struct node_conn, silent);

	(void)now_ms;
	node_relent_forget(c);
	node_serve_read_on(c);
}

void
node_throttle_open(struct node_conn *c)
{
	c->silent = (struct rk_timer){ .at_ms = INT64_MAX, .fire = heard_again };
}

bool
node_throttled(const struct node_conn *c)
{
	return c->silent.place != 0;
}

/* The controller's answer came whole: it has its own opinion, and the longer silence counts. */
static int64_t
merge(struct node_call *k, int64_t silent)
{
	const struct rk_piece *p = &k->out.piece[0];

	rk_assert(k->passed && k->out.count == 1 && p->kind == RK_MEM && p->len >= 4);
	uint8_t *at = api_throttle_in(k->api.head.key, k->api.head.version, (uint8_t *)(uintptr_t)p->u.mem + 4, p->len - 4);
	if (at == NULL)
		return silent;
	silent = rk_max(silent, (int32_t)rk_get32(at));
	rk_put32(at, (uint32_t)silent);
	return silent;
}

void
node_throttle(struct node_call *k, enum api_fate fate)
{
	struct node *n = k->node;
	bool fetch = k->api.head.key == KP_FETCH || k->api.head.key == KP_SHARE_FETCH;
	int64_t silent = k->api.throttle_ms, topic = fetch && !k->weighed ? silent : 0;

	if (fate == API_CLOSE || exempt(k))
		return;
	if (k->api.head.key == KP_PRODUCE && limited(n, QUOTA_PRODUCE))
		silent = access_quota_use(n->shared.quotas, QUOTA_PRODUCE, api_quota_who(&k->api), k->len, rk_now(n->env));
	if (k->api.head.key == KP_PRODUCE)
		topic = api_topics_produced(&k->api);
	silent = rk_max(silent, topic);
	/* Who wants no answer is not asked for its time, as in Kafka. */
	if (fate == API_NOW && !k->weighed && limited(n, QUOTA_REQUEST))
		silent = rk_max(silent, time_taken(k));
	silent = rk_min(silent, INT32_MAX);
	if (k->passed)
		silent = merge(k, silent);
	else if (silent > 0 && fate == API_NOW)
		api_throttle_say(&k->api, (int32_t)silent);
	k->timing.throttle_ms = (int32_t)silent;
	if (silent <= 0 || k->conn == NULL)
		return;
	int64_t until = rk_now(n->env) + silent;
	if (node_throttled(k->conn) && k->conn->silent.at_ms >= until)
		return;
	rk_timer_set(&n->timers, &k->conn->silent, until);
	node_relent_note(k->conn, api_quota_who(&k->api), topic > 0);
}
