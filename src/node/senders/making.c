/* making.c - topics that a broker has made in a client's name while that client does not wait: the internal topics of
 * a streams group, whose members come again with every heartbeat.
 *
 * The request goes to the active controller as if the client had sent it, so that its rights and quotas count and the
 * audit names it. A topic is not asked for again while that is under way, nor for a while after it was refused; why it
 * was is kept for so long, and told. Topics under way are bounded, and refusals give way to newer ones. */
#include "base/mem.h"
#include "base/set.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/envelope.h"
#include "src/api/security/audit.h"
#include "src/node/client/client.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "src/node/senders/senders.h"

enum { AT_ONCE = 1000, UNDER_WAY_MAX = 10000, REFUSED_MAX = 10000, WHY_MAX = 500, ANSWER_MS = 30000,
	ARENA_MAX = 64 << 20, SPOKEN = 7 /* the version of CreateTopics */ };

struct topic {
	struct rk_node node;
	struct rk_list link;       /* in its batch; refused: in all that were, the oldest first */
	int64_t until_ms;          /* of a refusal */
	char *why;                 /* NULL: it is under way */
	struct rk_str name;        /* behind the struct */
};

struct batch {
	struct rk_list link;
	struct node *node;
	struct rk_list topics;
	struct rk_arena arena;
	struct node_ask ask;
	struct access_who *who;
	struct kp_create_topics_req q;
	struct kp_envelope_req envelope;
	int64_t until_ms, pause_ms;
};

struct node_making {
	struct rk_map by_name;
	struct rk_list batches, refused;
	uint32_t under_way;
};

static uint64_t
hash(struct rk_str name)
{
	return rk_hash(name.at, (size_t)name.len, 37);
}

static struct topic *
find(const struct node_making *m, struct rk_str name)
{
	rk_assert(name.len >= 0);
	for (struct rk_node *n = rk_map_first(&m->by_name, hash(name)); n != NULL; n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct topic, node)->name, name))
			return rk_of(n, struct topic, node);
	return NULL;
}

static void
forget(struct node_making *m, struct topic *t)
{
	rk_assert(find(m, t->name) == t);
	rk_assert(t->why != NULL || m->under_way > 0);
	m->under_way -= t->why == NULL;
	rk_map_del(&m->by_name, &t->node);
	rk_list_del(&t->link);
	rk_mem_put(t->why);
	rk_mem_put(t);
}

/* What is known of it now. */
static struct topic *
known(struct node *n, struct rk_str name)
{
	struct topic *t = n->making == NULL ? NULL : find(n->making, name);

	rk_assert(t == NULL || rk_str_eq(t->name, name));
	if (t == NULL || t->why == NULL || t->until_ms > rk_now(n->env))
		return t;
	forget(n->making, t);
	return NULL;
}

struct rk_str
node_making_refused(struct api_call *c, struct rk_str name)
{
	const struct topic *t = known(rk_of(c->shared, struct node, shared), name);

	return rk_str_of(t == NULL ? NULL : t->why);
}

static void
refuse(struct batch *b, struct topic *t, enum rk_err err, struct rk_str why)
{
	struct node_making *m = b->node->making;

	rk_assert(t->why == NULL && m->under_way > 0);
	rk_assert(err != RK_OK);
	if (why.len <= 0)
		why = rk_str_of(rk_err_text(err));
	t->why = rk_mem_str(why.at, (size_t)rk_min(why.len, WHY_MAX));
	t->until_ms = rk_now(b->node->env) + b->pause_ms;
	m->under_way--;
	rk_list_del(&t->link);
	rk_list_add(&m->refused, &t->link);
	if (m->by_name.count - m->under_way > REFUSED_MAX)
		forget(m, rk_of(m->refused.next, struct topic, link));
}

/* Its topics that are not refused yet are there, or, with an error, are refused. */
static void
end(struct batch *b, enum rk_err err)
{
	rk_assert(b->node->making != NULL);
	rk_assert(rk_list_empty(&b->ask.at));
	while (!rk_list_empty(&b->topics))
		if (err == RK_OK)
			forget(b->node->making, rk_of(b->topics.next, struct topic, link));
		else
			refuse(b, rk_of(b->topics.next, struct topic, link), err, RK_STR_NULL);
	rk_list_del(&b->link);
	access_who_drop(b->who);
	rk_arena_free(&b->arena);
	rk_mem_put(b);
}

static void
take(struct batch *b, const struct kp_create_topics_res *res)
{
	rk_assert(res->topics.len >= 0);
	struct rk_set failed = rk_set_make(&b->arena, res->topics.len); /* value: the first place in res */

	for (int32_t i = res->topics.len; i-- > 0;) {
		enum rk_err err = rk_err_of_wire(res->topics.at[i].error_code);
		if (err != RK_OK && err != RK_TOPIC_ALREADY_EXISTS)
			rk_set_add(&failed, res->topics.at[i].name, 0)->value = (uint32_t)i;
	}
	rk_list_each_safe(&b->topics, l, next) {
		struct topic *t = rk_of(l, struct topic, link);
		const struct rk_set_entry *e = rk_set_find(&failed, t->name, 0);
		if (e != NULL)
			refuse(b, t, rk_err_of_wire(res->topics.at[e->value].error_code), res->topics.at[e->value].error_message);
	}
}

static void
ask(struct batch *b)
{
	bool here = node_leads(b->node);

	b->ask.who = here ? b->who : NULL;
	node_desk_ask(b->node, &b->ask, here ? KP_CREATE_TOPICS : KP_ENVELOPE, here ? SPOKEN : 0, here ? SPOKEN : 0,
	    here ? (const void *)&b->q : &b->envelope, rk_max(b->until_ms - rk_now(b->node->env), 1));
}

static void
answered(struct node_ask *a, enum rk_err err, const void *answer, int16_t version)
{
	enum { HEAD = 5 }; /* of an answer: its correlation id, and no tags */
	struct batch *b = rk_of(a, struct batch, ask);
	const struct kp_envelope_res *packed = answer;
	struct kp_create_topics_res res;

	(void)version;
	rk_assert(a->key == KP_ENVELOPE || a->key == KP_CREATE_TOPICS);
	if (err == RK_NOT_CONTROLLER) { /* this node leads now, or no more */
		ask(b);
		return;
	}
	if (err == RK_REQUEST_TIMED_OUT) /* otherwise the controller has logged the outcome */
		api_audit_auto_create(&b->node->shared, b->who, &b->q, NULL, err);
	if (err == RK_OK && a->key == KP_ENVELOPE && (err = node_forward_error(packed)) == RK_OK) {
		answer = &res;
		if (packed->response_data.len < HEAD || kp_read(&kp_create_topics_res_d, SPOKEN, packed->response_data.at + HEAD,
		    (size_t)packed->response_data.len - HEAD, &b->arena, &res, NULL) != RK_OK)
			err = RK_UNKNOWN_SERVER_ERROR;
	}
	if (err == RK_OK)
		take(b, answer);
	end(b, err);
}

/* The request as the client would have framed it, and read again from there: it outlives the call. */
static bool
pack(struct batch *b, const struct api_call *c, const struct kp_create_topics_req *q)
{
	struct kp_head head = { .key = KP_CREATE_TOPICS, .version = SPOKEN, .client_id = c->head.client_id, .flex = true };
	struct rk_out o;

	rk_out_init(&o, &b->arena);
	kp_head_write(&head, &o);
	uint64_t body = o.bytes;
	kp_write(&kp_create_topics_req_d, SPOKEN, q, &o);
	struct rk_str bytes = rk_out_flat(&o, &b->arena);
	node_forward_pack(&b->envelope, bytes, b->who, &b->arena);
	if (b->arena.over || bytes.len < 0)
		return false;
	rk_assert(body < (uint64_t)bytes.len);
	return kp_read(&kp_create_topics_req_d, SPOKEN, bytes.at + body, (size_t)bytes.len - body, &b->arena, &b->q, NULL)
	    == RK_OK;
}

static void
add(struct batch *b, struct rk_str name)
{
	struct topic *t = rk_mem_get(sizeof *t + (size_t)name.len);

	rk_assert(name.len > 0 && find(b->node->making, name) == NULL);
	memcpy(t + 1, name.at, (size_t)name.len);
	t->name = (struct rk_str){ (char *)(t + 1), name.len };
	rk_map_add(&b->node->making->by_name, &t->node, hash(name));
	rk_list_add(&b->topics, &t->link);
	b->node->making->under_way++;
}

void
node_making_topics(struct api_call *c, struct kp_create_topics_req *q, int64_t pause_ms)
{
	struct node *n = rk_of(c->shared, struct node, shared);
	int32_t kept = 0;

	rk_assert(q->topics.len > 0 && pause_ms >= 0);
	if (n->making == NULL) {
		n->making = rk_new(struct node_making);
		rk_list_init(&n->making->batches);
		rk_list_init(&n->making->refused);
	}
	for (int32_t i = 0; i < q->topics.len && kept < rk_min(AT_ONCE, UNDER_WAY_MAX - (int64_t)n->making->under_way); i++)
		if (known(n, q->topics.at[i].name) == NULL)
			q->topics.at[kept++] = q->topics.at[i];
	q->topics.len = kept;
	q->timeout_ms = ANSWER_MS;
	if (kept == 0)
		return;
	struct batch *b = rk_new(struct batch);
	*b = (struct batch){ .node = n, .who = access_who_hold(c->who), .until_ms = rk_now(n->env) + ANSWER_MS,
		.pause_ms = pause_ms };
	rk_list_init(&b->topics);
	rk_list_add(&n->making->batches, &b->link);
	rk_arena_init(&b->arena, ARENA_MAX);
	node_ask_init(&b->ask, answered);
	for (int32_t i = 0; i < kept; i++)
		add(b, q->topics.at[i].name);
	rk_assert(n->making->under_way <= UNDER_WAY_MAX);
	if (pack(b, c, q))
		ask(b);
	else
		end(b, RK_UNKNOWN_SERVER_ERROR);
}

void
node_making_free(struct node *n)
{
	struct node_making *m = n->making;

	if (m == NULL)
		return;
	while (!rk_list_empty(&m->batches)) {
		struct batch *b = rk_of(m->batches.next, struct batch, link);
		node_desk_forget(n, &b->ask);
		end(b, RK_OK);
	}
	while (!rk_list_empty(&m->refused))
		forget(m, rk_of(m->refused.next, struct topic, link));
	rk_assert(m->by_name.count == 0 && m->under_way == 0);
	rk_map_free(&m->by_name);
	rk_mem_put(m);
	n->making = NULL;
}
