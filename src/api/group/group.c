/* group.c - calls that wait for a group. */
#include "src/api/group/group.h"
#include "protocol/gen/keys.h"
#include "src/api/may.h"
#include "src/api/tenant.h"
#include "src/config/config.h"

struct waiter {
	struct coord_group_asker ask;
	struct api_call *call;
};

static void
answered(struct coord_group_asker *a)
{
	struct api_call *c = rk_of(a, struct waiter, ask)->call;

	c->abandon = NULL;
	api_finish(c);
}

static void
abandoned(struct api_call *c)
{
	coord_group_forget(c->wait);
	c->abandon = NULL;
	api_finish(c);
}

void
api_group_introduce(struct api_call *c, struct coord_group_asker *a)
{
	const char *port = strrchr(c->who->peer, ':');
	int host = port == NULL ? (int)strlen(c->who->peer) : (int)(port - c->who->peer);

	a->arena = &c->arena;
	a->client_id = c->head.client_id;
	a->client_host = rk_arena_print(&c->arena, "/%.*s", host, c->who->peer);
	a->version = c->head.version;
}

static bool
sees(struct coord_group_asker *a, struct rk_str topic)
{
	return api_sees(rk_of(a, struct waiter, ask)->call, ACCESS_DESCRIBE, ACCESS_TOPIC, topic);
}

struct coord_group_asker *
api_group_asker(struct api_call *c)
{
	struct waiter *w = rk_arena_get(&c->arena, 1, sizeof *w);

	if (w == NULL)
		return NULL;
	w->call = c;
	w->ask.done = answered;
	w->ask.sees = api_free(c) ? NULL : sees;
	api_group_introduce(c, &w->ask);
	c->wait = &w->ask;
	return &w->ask;
}

enum api_fate
api_group_fate(struct api_call *c, struct coord_group_asker *a, bool waits)
{
	rk_assert(a == c->wait);
	if (!waits)
		return API_NOW;
	c->abandon = abandoned;
	return API_LATER;
}

static bool
creates_groups(int16_t key)
{
	return key == KP_JOIN_GROUP || key == KP_CONSUMER_GROUP_HEARTBEAT || key == KP_SHARE_GROUP_HEARTBEAT
	    || key == KP_STREAMS_GROUP_HEARTBEAT || key == KP_OFFSET_COMMIT || key == KP_TXN_OFFSET_COMMIT
	    || key == KP_ALTER_SHARE_GROUP_OFFSETS;
}

enum rk_err
api_group_shard(struct api_call *c, struct rk_str group, struct coord_shard **s)
{
	*s = NULL;
	if (c->shared->groups == NULL)
		return RK_COORDINATOR_NOT_AVAILABLE;
	enum rk_err err = coord_find(c->shared->groups, group.len < 0 ? rk_lit("") : group, s);
	return err == RK_OK && creates_groups(c->head.key) ? api_tenant_admit(c, TENANT_GROUPS, group, s) : err;
}

enum rk_err
api_group_ask(struct api_call *c, struct rk_str group, struct coord_shard **s, struct coord_group_asker **a)
{
	*a = api_group_asker(c);
	*s = NULL;
	if (!api_may(c, group))
		return RK_GROUP_AUTHORIZATION_FAILED;
	if (group.len <= 0)
		return RK_INVALID_GROUP_ID;
	return *a == NULL ? RK_UNKNOWN_SERVER_ERROR : api_group_shard(c, group, s);
}

bool
api_consumer_groups(const struct api_call *c)
{
	return meta_feature(&c->view, rk_lit("group.version")) >= 1
	    && conf_list_has(c->shared->conf->group_coordinator_rebalance_protocols, "consumer");
}

bool
api_streams_groups(const struct api_call *c)
{
	return meta_feature(&c->view, rk_lit("streams.version")) >= 1
	    && conf_list_has(c->shared->conf->group_coordinator_rebalance_protocols, "streams");
}

bool
api_share_groups(const struct api_call *c)
{
	return meta_feature(&c->view, rk_lit("share.version")) >= 1;
}

uint64_t
api_group_line(const struct api_call *c)
{
	return rk_hash(c->who->peer, strlen(c->who->peer), 0) | 1;
}

/* --- several */
static void
one_answered(struct coord_group_asker *a)
{
	struct api_group_one *o = rk_of(a, struct api_group_one, ask);
	struct api_group_many *m = o->many;

	rk_assert(o->waits && m->left > 0);
	o->waits = false;
	if (--m->left > 0)
		return;
	if (m->done != NULL) {
		m->done(m);
		return;
	}
	m->call->abandon = NULL;
	api_finish(m->call);
}

void
api_group_forget(struct api_group_many *m)
{
	for (int32_t i = 0; i < m->count; i++)
		if (m->one[i].waits)
			coord_group_forget(&m->one[i].ask);
}

static void
many_abandoned(struct api_call *c)
{
	api_group_forget(c->wait);
	c->abandon = NULL;
	api_finish(c);
}

struct api_group_many *
api_group_many(struct api_call *c, int32_t count)
{
	struct api_group_many *m = rk_arena_get(&c->arena, 1, sizeof *m);

	if (m == NULL)
		return NULL;
	m->call = c;
	m->one = rk_arena_get(&c->arena, (size_t)rk_max(count, 0) + 1, sizeof *m->one);
	m->left = 1;
	c->wait = m;
	return m->one == NULL ? NULL : m;
}

struct coord_group_asker *
api_group_next(struct api_group_many *m)
{
	struct api_group_one *o = &m->one[m->count++];

	o->many = m;
	o->ask.done = one_answered;
	api_group_introduce(m->call, &o->ask);
	return &o->ask;
}

void
api_group_kept(struct coord_group_asker *a)
{
	struct api_group_one *o = rk_of(a, struct api_group_one, ask);

	o->waits = true;
	o->many->left++;
}

enum api_fate
api_group_all(struct api_group_many *m)
{
	if (--m->left == 0)
		return API_NOW;
	m->call->abandon = many_abandoned;
	return API_LATER;
}
