/* quotas.c - what users, clients and addresses may have of this node (src/access/quota/quota.h), kept as the committed
 * image has it.
 *
 * A record says only which limit to look at: the image is asked what became of it. So what is held back in an open
 * metadata transaction does not count yet, and all of it does when the transaction ends: then all limits are read
 * again, if one came in it. What was used stays when limits change. */
#include "protocol/desc.h"
#include "src/access/quota/quota_topics.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"

typedef struct kp_client_quota_record quota;

enum { ARENA_MAX = 1 << 20 }; /* one record's */

static const char *const key_of[QUOTA_KINDS] = { [QUOTA_PRODUCE] = "producer_byte_rate",
	[QUOTA_FETCH] = "consumer_byte_rate", [QUOTA_REQUEST] = "request_percentage",
	[QUOTA_CHANGES] = "controller_mutation_rate" };

/* What a change of partitions costs is counted over other windows than the rest. */
static struct quota_book *
book_of(struct node *n, int kind)
{
	return kind == QUOTA_CHANGES ? n->shared.changes : n->shared.quotas;
}

/* How many connections a second an address may open: the world counts them. */
static void
set_address(struct node *n, const struct meta_limit *m, double limit)
{
	if (n->addresses != NULL && rk_str_is(m->key, "connection_creation_rate"))
		n->addresses->rate(n->addresses, m->who[META_WHO_IP].name, limit);
}

static void
set(struct node *n, const quota *q, double limit)
{
	struct meta_limit m;
	enum rk_err err = RK_OK;

	if (!meta_limit_read(q, &m))
		return;
	if (m.who[META_WHO_IP].is != QUOTA_ABSENT) {
		set_address(n, &m, limit);
		return;
	}
	struct quota_part user = m.who[META_WHO_USER], client = m.who[META_WHO_CLIENT], topic = m.who[META_WHO_TOPIC];
	n->limits_changed = true;
	n->topics_changed = n->topics_changed || topic.is != QUOTA_ABSENT;
	for (int k = 0; k < QUOTA_KINDS; k++)
		if (!rk_str_is(q->key, key_of[k]))
			continue;
		else if (topic.is == QUOTA_ABSENT)
			err = access_quota_set(book_of(n, k), k, user, client, limit);
		else if (k == QUOTA_PRODUCE || k == QUOTA_FETCH)
			err = access_topics_set(n->shared.topics, k, topic, user, client, limit);
	if (err != RK_OK)
		node_fail(n, "out of memory for the cluster's quotas");
}

bool
node_quotas_open(struct node *n)
{
	const struct conf *c = n->conf;

	rk_assert(n->shared.quotas == NULL && n->shared.changes == NULL);
	n->shared.quotas = access_quota_new((uint32_t)c->quota_window_num, c->quota_window_size_seconds * (int64_t)1000);
	n->shared.changes = access_quota_new((uint32_t)c->controller_quota_window_num,
	    c->controller_quota_window_size_seconds * (int64_t)1000);
	n->shared.topics = access_topics_new((uint32_t)c->quota_window_num, c->quota_window_size_seconds * (int64_t)1000);
	if (n->shared.quotas == NULL || n->shared.changes == NULL || n->shared.topics == NULL)
		rk_die(__FILE__, __LINE__, "there is memory for a node's first tables");
	return true;
}

void
node_quotas_resync(struct node *n)
{
	struct meta_quotas w;
	struct meta_view v;
	struct rk_arena a;

	access_quota_clear(n->shared.quotas);
	access_quota_clear(n->shared.changes);
	access_topics_clear(n->shared.topics);
	if (n->addresses != NULL)
		n->addresses->forget(n->addresses);
	n->limits_changed = n->topics_changed = true;
	rk_arena_init(&a, ARENA_MAX);
	meta_view_begin(n->image, &v);
	for (bool more = meta_quotas_begin(&w, &v, &a); more && !n->failed; more = meta_quotas_next(&w))
		set(n, &w.quota, w.quota.value);
	meta_quotas_end(&w);
	meta_view_end(&v);
	rk_arena_free(&a);
	n->env->timed = access_quota_any(n->shared.quotas, QUOTA_REQUEST);
}

void
node_addresses(struct node *n, struct node_addresses *a)
{
	rk_assert(n->addresses == NULL && a != NULL);
	n->addresses = a;
	node_quotas_resync(n);
}

static void
look(struct node *n, const quota *of)
{
	struct meta_view v;
	struct rk_arena a;
	quota now;

	rk_arena_init(&a, ARENA_MAX);
	meta_view_begin(n->image, &v);
	set(n, of, meta_quota(&v, of, &a, &now) ? now.value : -1);
	meta_view_end(&v);
	rk_arena_free(&a);
	n->env->timed = access_quota_any(n->shared.quotas, QUOTA_REQUEST);
}

void
node_quotas_heard(struct node *n, int16_t type, const void *record)
{
	if (type == KP_CLIENT_QUOTA_RECORD)
		look(n, record);
	else if (type == KP_END_TRANSACTION_RECORD && n->quotas_held)
		node_quotas_resync(n);
	n->quotas_held = type == KP_CLIENT_QUOTA_RECORD
	    || (n->quotas_held && type != KP_BEGIN_TRANSACTION_RECORD && type != KP_END_TRANSACTION_RECORD);
}

void
node_quotas_turn(struct node *n)
{
	int64_t now_ms = rk_now(n->env);

	access_quota_forget(n->shared.quotas, now_ms);
	access_quota_forget(n->shared.changes, now_ms);
	access_topics_forget(n->shared.topics, now_ms);
	node_relent_turn(n);
}

void
node_quotas_free(struct node *n)
{
	access_quota_free(n->shared.quotas);
	access_quota_free(n->shared.changes);
	access_topics_free(n->shared.topics);
	n->shared.quotas = n->shared.changes = NULL;
	n->shared.topics = NULL;
}
