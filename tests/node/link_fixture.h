/* link_fixture.h - a scripted network for tests of links. It records requests, and the test writes the responses. */
#ifndef LINK_FIXTURE_H
#define LINK_FIXTURE_H
#include <check.h>
#include "base/mem.h"
#include "protocol/codec.h"
#include "protocol/gen/api_versions.h"
#include "protocol/gen/describe_cluster.h"
#include "src/node/inside.h"
#include "src/node/client/client.h"

enum { CONNS = 64, API_VERSIONS = 18, DESCRIBE_CLUSTER = 60 };

struct conn {
	struct rk_conn conn;
	char host[32];
	uint16_t port;
	struct rk_out sent[64]; /* not yet told to have left */
	uint32_t sends, left;   /* all; told */
	bool open, closed, gone, resumed;
	uint32_t frames;
};

static struct world {
	struct rk_env env;
	int64_t now_ms, wake_ms;
	struct conn conn[CONNS];
	uint32_t conns;
	enum rk_to to; /* what every connection must be opened as */
} world;
static struct node *node;
static struct node_link *link_;
static struct kp_describe_cluster_req req;

static int64_t
now_ms(struct rk_env *e)
{
	return rk_of(e, struct world, env)->now_ms;
}

static void
conn_send(struct rk_conn *c, struct rk_out *out)
{
	struct conn *k = rk_of(c, struct conn, conn);

	ck_assert(!out->over);
	ck_assert_uint_lt(k->sends, rk_countof(k->sent));
	if (k->closed)
		return;
	k->sent[k->sends++] = *out;
	rk_out_init(out, out->arena);
}

static void
conn_resume(struct rk_conn *c)
{
	rk_of(c, struct conn, conn)->resumed = true;
}

static void
conn_close(struct rk_conn *c, bool now, const char *why)
{
	struct conn *k = rk_of(c, struct conn, conn);

	ck_assert(now);
	if (!k->closed)
		c->why = why;
	k->closed = true;
}

static struct rk_conn *
conn_open(struct rk_env *e, enum rk_to to, const char *host, uint16_t port)
{
	ck_assert_int_eq(to, world.to);
	ck_assert_uint_lt(world.conns, CONNS);
	struct conn *k = &world.conn[world.conns++];

	*k = (struct conn){ .conn = { .env = e, .ours = true }, .port = port, .resumed = true };
	snprintf(k->host, sizeof k->host, "%s", host);
	return &k->conn;
}

static const struct rk_world calls = { .now_ms = now_ms, .conn_send = conn_send, .conn_resume = conn_resume,
	.conn_close = conn_close, .conn_open = conn_open };

/* --- what the test does to the wire */

static struct conn *
last(void)
{
	ck_assert_uint_gt(world.conns, 0);
	return &world.conn[world.conns - 1];
}

static void
reach(struct conn *k)
{
	k->open = true;
	node_link_reached(&k->conn);
}

static void
all_left(struct conn *k)
{
	while (k->left < k->sends && !k->closed) {
		k->left++;
		node_link_sent(&k->conn);
	}
}

static void
gone(struct conn *k, const char *why, bool refused)
{
	if (k->conn.why == NULL)
		k->conn.why = why;
	k->conn.refused = refused;
	k->closed = k->gone = true;
	node_link_gone(&k->conn);
	ck_assert_ptr_null(k->conn.node);
}

static void
pass(int64_t ms)
{
	world.now_ms += ms;
	rk_timers_run(&node->timers, world.now_ms);
}

/* The head of request number i on the wire. */
static struct kp_head
request(struct conn *k, uint32_t i)
{
	static uint8_t flat[4096];
	struct kp_head h;
	uint32_t len = 0;

	ck_assert_uint_lt(i, k->sends);
	ck_assert_uint_ge(i, k->left); /* else the memory is gone */
	for (uint32_t p = 0; p < k->sent[i].count; p++) {
		memcpy(flat + len, k->sent[i].piece[p].u.mem, k->sent[i].piece[p].len);
		len += k->sent[i].piece[p].len;
	}
	ck_assert_uint_eq(rk_get32(flat), len - 4);
	ck_assert_int_eq(kp_head_read(flat + 4, len - 4, &h), RK_OK);
	return h;
}

static void
frame(struct conn *k, const void *bytes, uint32_t len)
{
	uint8_t *p = rk_mem_try(len);

	memcpy(p, bytes, len);
	ck_assert(k->resumed && !k->closed);
	k->resumed = false;
	node_link_frame(&k->conn, p, len);
}

static void
answer(struct conn *k, int16_t key, int16_t version, int16_t body_version, int32_t correlation, const void *res)
{
	struct rk_arena a;
	struct rk_out o;
	uint8_t flat[4096];
	uint32_t len = 0;

	rk_arena_init(&a, 1 << 20);
	rk_out_init(&o, &a);
	kp_answer_head(key, version, correlation, &o);
	kp_write(kp_api(key)->res, body_version, res, &o);
	for (uint32_t p = 0; p < o.count; p++) {
		memcpy(flat + len, o.piece[p].u.mem, o.piece[p].len);
		len += o.piece[p].len;
	}
	frame(k, flat, len);
	rk_arena_free(&a);
}

static void
describe(struct conn *k, int16_t version, int32_t correlation, const char *cluster)
{
	struct kp_describe_cluster_res res;

	kp_defaults(&kp_describe_cluster_res_d, &res);
	res.cluster_id = rk_str_of(cluster);
	answer(k, DESCRIBE_CLUSTER, version, version, correlation, &res);
}

/* --- who asks */

struct asker {
	struct node_ask ask;
	int heard;
	enum rk_err err;
	int16_t version;
	char cluster[32];
	const struct kp_describe_cluster_res *answer; /* while it is there */
	void (*then)(struct asker *);
};

static void
heard(struct node_ask *a, enum rk_err err, const void *res, int16_t version)
{
	struct asker *k = rk_of(a, struct asker, ask);
	const struct kp_describe_cluster_res *r = res;

	ck_assert(!node_ask_busy(a));
	ck_assert((err == RK_OK) == (res != NULL));
	k->heard++;
	k->err = err;
	k->version = version;
	k->answer = r;
	if (r != NULL)
		rk_str_copy(k->cluster, sizeof k->cluster, r->cluster_id);
	if (k->then != NULL)
		k->then(k);
}

static void
ask_for(struct asker *k, int16_t min, int16_t max, int64_t timeout_ms)
{
	node_link_ask(link_, &k->ask, DESCRIBE_CLUSTER, min, max, &req, timeout_ms);
}

static void
ask(struct asker *k)
{
	ask_for(k, 0, -1, 5000);
}

static struct asker *
asker(void)
{
	static struct asker pool[32];
	static uint32_t used;
	struct asker *k = &pool[used++];

	ck_assert_uint_le(used, rk_countof(pool));
	*k = (struct asker){ 0 };
	node_ask_init(&k->ask, heard);
	return k;
}
#endif
