/* offset_fetch.c - key 9: the offsets groups have committed (KIP-709: several groups from version 8). */
#include "protocol/gen/offset_fetch.h"
#include "src/api/group/group.h"
#include "src/api/may.h"
#include "src/api/slices.h"

typedef struct kp_offset_fetch_req_groups group_in;
typedef struct kp_offset_fetch_res_groups group_out;
typedef struct kp_offset_fetch_res_groups_topics topic_out;

/* A request of before version 8 is a request for one group. */
static const group_in *
as_group(struct api_call *c, const struct kp_offset_fetch_req *q)
{
	group_in *g = rk_arena_get(&c->arena, 1, sizeof *g);

	if (g == NULL)
		return NULL;
	g->group_id = q->group_id;
	g->member_id = RK_STR_NULL;
	g->member_epoch = -1;
	g->topics.len = q->topics.len;
	if (q->topics.len < 0)
		return g;
	g->topics.at = rk_arena_get(&c->arena, (size_t)q->topics.len + 1, sizeof *g->topics.at);
	for (int32_t i = 0; g->topics.at != NULL && i < q->topics.len; i++) {
		g->topics.at[i].name = q->topics.at[i].name;
		g->topics.at[i].partition_indexes.at = q->topics.at[i].partition_indexes.at;
		g->topics.at[i].partition_indexes.len = q->topics.at[i].partition_indexes.len;
	}
	return g->topics.at == NULL ? NULL : g;
}

/* From version 10 topics have ids: names are found for them; an unknown one is answered with an error of its own. */
static const group_in *
with_names(struct api_call *c, const group_in *q)
{
	group_in *g = rk_arena_get(&c->arena, 1, sizeof *g);

	if (g == NULL || c->head.version < 10 || q->topics.len < 0)
		return q;
	*g = *q;
	g->topics.at = rk_arena_get(&c->arena, (size_t)q->topics.len + 1, sizeof *g->topics.at);
	for (int32_t i = 0; g->topics.at != NULL && i < q->topics.len; i++) {
		g->topics.at[i] = q->topics.at[i];
		const struct core_topic *t = core_topic_of(c->shared->core, q->topics.at[i].topic_id);
		g->topics.at[i].name = t != NULL ? rk_arena_str(&c->arena, t->name) : rk_lit("");
	}
	return g->topics.at == NULL ? q : g;
}

/* A single group of an old version is answered through a group of its own, which is flattened when it is there. */
struct old {
	void (*done)(struct coord_group_asker *);
	struct api_call *call;
	struct kp_offset_fetch_res *res;
	const group_in *asked;
	group_out group;
};

/* Version 1 has no place for the group's error but its partitions. */
static void
refuse_each(struct old *o)
{
	struct rk_arena *a = &o->call->arena;

	o->group.topics.at = rk_arena_get(a, (size_t)rk_max(o->asked->topics.len, 0) + 1, sizeof *o->group.topics.at);
	o->group.topics.len = o->group.topics.at == NULL ? 0 : rk_max(o->asked->topics.len, 0);
	for (int32_t i = 0; i < o->group.topics.len; i++) {
		topic_out *t = &o->group.topics.at[i];
		int32_t n = rk_max(o->asked->topics.at[i].partition_indexes.len, 0);
		t->name = o->asked->topics.at[i].name;
		t->partitions.at = rk_arena_get(a, (size_t)n + 1, sizeof *t->partitions.at);
		t->partitions.len = t->partitions.at == NULL ? 0 : n;
		for (int32_t k = 0; k < t->partitions.len; k++)
			t->partitions.at[k] = (struct kp_offset_fetch_res_groups_topics_partitions){
				.partition_index = o->asked->topics.at[i].partition_indexes.at[k], .committed_offset = -1,
				.committed_leader_epoch = -1, .metadata = rk_lit(""), .error_code = o->group.error_code };
	}
}

/* Versions before 8 have the one group's answer at the top. */
static void
flatten(struct old *o)
{
	struct api_call *c = o->call;
	struct kp_offset_fetch_res *res = o->res;
	const group_out *g = &o->group;

	if (c->head.version < 2 && g->error_code != 0)
		refuse_each(o);
	res->error_code = g->error_code;
	res->topics.at = rk_arena_get(&c->arena, (size_t)rk_max(g->topics.len, 0) + 1, sizeof *res->topics.at);
	res->topics.len = res->topics.at == NULL ? 0 : rk_max(g->topics.len, 0);
	for (int32_t i = 0; i < res->topics.len; i++) {
		int32_t n = g->topics.at[i].partitions.len;
		res->topics.at[i].name = g->topics.at[i].name;
		res->topics.at[i].partitions.at = rk_arena_get(&c->arena, (size_t)n + 1, sizeof *res->topics.at[i].partitions.at);
		res->topics.at[i].partitions.len = res->topics.at[i].partitions.at == NULL ? 0 : n;
		for (int32_t k = 0; k < res->topics.at[i].partitions.len; k++) {
			const struct kp_offset_fetch_res_groups_topics_partitions *in = &g->topics.at[i].partitions.at[k];
			res->topics.at[i].partitions.at[k] = (struct kp_offset_fetch_res_topics_partitions){ in->partition_index,
				in->committed_offset, in->committed_leader_epoch, in->metadata, in->error_code };
		}
	}
}

static void
refuse_topic(topic_out *t, enum rk_err err)
{
	for (int32_t k = 0; k < t->partitions.len; k++)
		t->partitions.at[k] = (struct kp_offset_fetch_res_groups_topics_partitions){
			.partition_index = t->partitions.at[k].partition_index, .committed_offset = -1,
			.committed_leader_epoch = -1, .metadata = rk_lit(""), .error_code = rk_err_wire(err) };
}

/* A request for all offsets gets only the topics that the caller may describe. */
static void
hide_topics(struct api_call *c, group_out *g)
{
	int32_t n = 0;

	if (api_free(c))
		return;
	for (int32_t i = 0; i < g->topics.len; i++)
		if (api_sees(c, ACCESS_DESCRIBE, ACCESS_TOPIC, g->topics.at[i].name))
			g->topics.at[n++] = g->topics.at[i];
	g->topics.len = n;
}

/* A requested topic gets an error if its ID is unknown or the caller may not describe it. As in Kafka, such topics
 * follow the others. */
static void
refuse_topics(struct api_call *c, group_out *g)
{
	topic_out *refused = NULL;
	int32_t accepted = 0, count = 0;

	for (int32_t i = 0; i < g->topics.len; i++) {
		topic_out *t = &g->topics.at[i];
		enum rk_err err = c->head.version >= 10 && t->name.len <= 0 ? RK_UNKNOWN_TOPIC_ID
		    : api_may_do(c, ACCESS_DESCRIBE, ACCESS_TOPIC, t->name) ? RK_OK : RK_TOPIC_AUTHORIZATION_FAILED;
		if (err == RK_OK) {
			g->topics.at[accepted++] = *t;
			continue;
		}
		refuse_topic(t, err);
		if (refused == NULL)
			refused = rk_arena_get(&c->arena, (size_t)(g->topics.len - i), sizeof *refused);
		if (refused != NULL)
			refused[count++] = *t;
	}
	for (int32_t i = 0; i < count; i++)
		g->topics.at[accepted + i] = refused[i];
	g->topics.len = accepted + count;
}

static void
check_topics(struct api_call *c, const group_in *q, group_out *g)
{
	if (q->topics.len < 0)
		hide_topics(c, g);
	else
		refuse_topics(c, g);
}

static enum rk_err
place(struct api_call *c, struct rk_str group, struct coord_shard **s)
{
	return api_may(c, group) ? api_group_shard(c, group, s) : RK_GROUP_AUTHORIZATION_FAILED;
}

static void
old_done(struct coord_group_asker *a)
{
	struct old *o = rk_of(a->res, struct old, group);

	flatten(o);
	o->done(a);
}

static enum api_fate
fetch_old(struct api_call *c, const struct kp_offset_fetch_req *q, struct kp_offset_fetch_res *res)
{
	struct coord_group_asker *a = api_group_asker(c);
	struct old *o = rk_arena_get(&c->arena, 1, sizeof *o);
	const group_in *g = as_group(c, q);
	struct coord_shard *s;

	if (a == NULL || o == NULL || g == NULL)
		return API_CLOSE;
	enum rk_err err = place(c, g->group_id, &s);
	*o = (struct old){ .done = a->done, .call = c, .res = res, .asked = g, .group.error_code = rk_err_wire(err) };
	a->done = old_done;
	bool waits = err == RK_OK && coord_group_fetch(s, a, g, q->require_stable, &o->group);
	check_topics(c, g, &o->group);
	if (waits)
		return api_group_fate(c, a, true);
	flatten(o);
	return API_NOW;
}

static void
fetch_group(struct api_call *c, struct api_group_many *m, const group_in *in, bool stable, group_out *o)
{
	const group_in *g = with_names(c, in);
	struct coord_shard *s;
	enum rk_err err = place(c, g->group_id, &s);
	struct coord_group_asker *a = api_group_next(m);

	o->group_id = in->group_id;
	o->error_code = rk_err_wire(err);
	if (err != RK_OK)
		return;
	if (coord_group_fetch(s, a, g, stable, o))
		api_group_kept(a);
	check_topics(c, g, o);
}

static void
fill_slice(struct api_slices *s)
{
	const struct kp_offset_fetch_req *q = s->call->req;
	struct kp_offset_fetch_res *res = s->call->res;

	for (; api_slices_more(s); s->next++)
		fetch_group(s->call, s->many, &q->groups.at[s->next], q->require_stable, &res->groups.at[res->groups.len++]);
}

enum api_fate
api_offset_fetch(struct api_call *c, const struct kp_offset_fetch_req *q, struct kp_offset_fetch_res *res)
{
	if (c->head.version < 8)
		return fetch_old(c, q, res);
	rk_assert(q == c->req && res == c->res);
	return api_slices_run(&(struct api_slices){ .call = c, .list = "groups", .count = q->groups.len,
		.asks_groups = true, .fill = fill_slice });
}
