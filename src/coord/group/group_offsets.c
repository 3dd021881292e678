/* group_offsets.c - committed offsets: written, read, forgotten.
 *
 * An offset is one record, key (group, topic, partition). Those of an open transaction are kept beside the decided
 * ones until its marker comes: a commit makes them take the place, an abort forgets them; who asks for stable ones
 * (KIP-447) is sent away meanwhile. An answer to a fetch leaves when everything it tells of is committed, and no newer
 * coordinator can have later offsets. */
#include "protocol/gen/delete_groups.h"
#include "protocol/gen/describe_groups.h"
#include "protocol/gen/list_groups.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/offset_delete.h"
#include "protocol/gen/offset_fetch.h"
#include "protocol/mirror.h"
#include "src/config/config.h"
#include "src/coord/consumer/group_consumer.h"
#include "src/core/partition/mark.h"
#include "base/limits/limit.h"
#include "base/mem.h"
#include "src/coord/group/mirrored.h"
#include "src/coord/group/rebalance.h"
#include "src/coord/group/group_problems.h"

enum { OFFSET_COMMIT = 1, VALUE_MAX = 4, ARENA_MAX = 64 << 20, MINUTE_MS = 60000,
	TXN_ABORTABLE = 4, TXN_TELLS_EPOCHS = 6 /* versions of TxnOffsetCommit */ };

struct coord_open { /* a producer's transaction, with what it has committed in this shard; never empty */
	struct rk_node node;
	int64_t producer;
	struct rk_list offsets;
};

static uint64_t
hash(struct rk_str topic, int32_t partition)
{
	return rk_hash(topic.at, (size_t)topic.len, (uint64_t)partition);
}

struct coord_offset *
coord_offset_get(const struct rk_map *map, struct rk_str topic, int32_t partition)
{
	for (struct rk_node *n = rk_map_first(map, hash(topic, partition)); n != NULL; n = rk_map_next(n)) {
		struct coord_offset *o = rk_of(n, struct coord_offset, node);
		if (o->partition == partition && rk_str_eq(o->topic, topic))
			return o;
	}
	return NULL;
}

static struct coord_offset *
next(const struct rk_map *map, const struct coord_offset *o)
{
	struct rk_node *n = map->count == 0 ? NULL : rk_map_walk(map, o == NULL ? NULL : &o->node);

	return n == NULL ? NULL : rk_of(n, struct coord_offset, node);
}

/* --- memory */
static int64_t
offset_bytes(struct rk_str topic, struct rk_str metadata)
{
	return rk_heap_bytes((int64_t)sizeof(struct coord_offset) + topic.len + rk_max(metadata.len, 0));
}

static void
resize(struct coord_group *g, int64_t change)
{
	g->offset_bytes += change;
	rk_charge_set(&g->offsets_charge, g->offset_bytes + rk_map_bytes(&g->offsets) + rk_map_bytes(&g->undecided));
}

static void
free_offset(struct coord_offset *o)
{
	resize(o->group, -offset_bytes(o->topic, o->metadata));
	rk_mem_put(o);
}

int64_t
coord_offsets_bytes(const struct coord_group *g)
{
	const struct rk_map *const maps[] = { &g->offsets, &g->undecided };
	int64_t bytes = 0;

	for (size_t i = 0; i < rk_countof(maps); i++) {
		bytes += rk_map_bytes(maps[i]);
		for (const struct coord_offset *o = NULL; (o = next(maps[i], o)) != NULL;)
			bytes += offset_bytes(o->topic, o->metadata);
	}
	return bytes;
}

/* --- open transactions */
static struct coord_open *
open_of(const struct coord_groups *home, int64_t producer)
{
	if (home->txns.count == 0)
		return NULL;
	struct rk_node *n = rk_map_first(&home->txns, rk_hash(&producer, sizeof producer, 0));
	for (; n != NULL; n = rk_map_next(n))
		if (rk_of(n, struct coord_open, node)->producer == producer)
			return rk_of(n, struct coord_open, node);
	return NULL;
}

static void
join(struct coord_groups *home, struct coord_offset *o, int64_t producer)
{
	struct coord_open *t = open_of(home, producer);

	rk_assert(producer >= 0 && o->txn == NULL);
	if (t == NULL) {
		t = rk_new(struct coord_open);
		t->producer = producer;
		rk_list_init(&t->offsets);
		rk_map_add(&home->txns, &t->node, rk_hash(&producer, sizeof producer, 0));
	}
	o->txn = t;
	rk_list_add(&t->offsets, &o->link);
}

static void
part(struct coord_groups *home, struct coord_offset *o)
{
	struct coord_open *t = o->txn;

	o->txn = NULL;
	rk_list_del(&o->link);
	if (t == NULL || !rk_list_empty(&t->offsets))
		return;
	rk_map_del(&home->txns, &t->node);
	rk_mem_put(t);
}

static void
remove_one(struct rk_map *map, struct coord_offset *o)
{
	part(o->group->home, o);
	rk_map_del(map, &o->node);
	free_offset(o);
}

void
coord_offset_free(struct rk_map *map)
{
	struct coord_offset *after;

	for (struct coord_offset *o = next(map, NULL); o != NULL; o = after) {
		after = next(map, o);
		remove_one(map, o);
	}
	rk_map_free(map);
}

/* A fresh one; the strings are copied behind it. */
static struct coord_offset *
make(struct coord_group *g, struct rk_str topic, int32_t partition, struct rk_str metadata)
{
	int32_t more = rk_max(metadata.len, 0);
	struct coord_offset *o = rk_mem_get(sizeof *o + (size_t)topic.len + (size_t)more);
	char *at = (char *)(o + 1);

	memcpy(at, topic.at, (size_t)topic.len);
	if (more > 0)
		memcpy(at + topic.len, metadata.at, (size_t)more);
	o->topic = (struct rk_str){ at, topic.len };
	o->metadata = (struct rk_str){ at + topic.len, more };
	o->partition = partition;
	o->group = g;
	rk_list_init(&o->link);
	resize(g, offset_bytes(topic, metadata));
	return o;
}

/* Decided: it takes the place of what was there, unless that was written later. */
static void
settle(struct coord_group *g, struct coord_offset *o)
{
	struct coord_offset *old = coord_offset_get(&g->offsets, o->topic, o->partition);

	rk_assert(o->txn == NULL);
	if (old != NULL && old->record > o->record) {
		free_offset(o);
		return;
	}
	bool is_commit = old == NULL || o->used_date_ms == o->commit_date_ms; /* and not a renewal */
	o->commits = (old == NULL ? 0 : old->commits) + is_commit;
	g->commits += is_commit;
	coord_problems_on_commit(o, old);
	if (old != NULL)
		remove_one(&g->offsets, old);
	g->home->offsets += old == NULL;
	rk_map_add(&g->offsets, &o->node, hash(o->topic, o->partition));
	resize(g, 0);
}

/* Not decided: it takes the place of what the same transaction said before. */
static void
hold(struct coord_group *g, struct coord_offset *o, int64_t producer)
{
	struct rk_node *n = rk_map_first(&g->undecided, hash(o->topic, o->partition)), *after;

	for (; n != NULL; n = after) {
		struct coord_offset *old = rk_of(n, struct coord_offset, node);
		after = rk_map_next(n);
		if (old->txn->producer == producer && old->partition == o->partition && rk_str_eq(old->topic, o->topic))
			remove_one(&g->undecided, old);
	}
	rk_map_add(&g->undecided, &o->node, hash(o->topic, o->partition));
	resize(g, 0);
	join(g->home, o, producer);
	rk_assert(o->txn != NULL && o->group == g);
}

static void
forget(struct coord_group *g, struct rk_str topic, int32_t partition)
{
	struct coord_offset *o = coord_offset_get(&g->offsets, topic, partition), *u;

	while ((u = coord_offset_get(&g->undecided, topic, partition)) != NULL)
		remove_one(&g->undecided, u);
	if (o == NULL)
		return;
	remove_one(&g->offsets, o);
	rk_assert(g->home->offsets > 0);
	g->home->offsets--;
}

/* --- records */
static struct rk_str
key_of(const struct coord_group *g, struct rk_str topic, int32_t partition, struct rk_arena *a)
{
	struct kp_offset_commit_key k = { g->name, topic, partition };

	return coord_bytes(OFFSET_COMMIT, &kp_offset_commit_key_d, 0, &k, a);
}

static bool
read_value(struct rk_str value, struct rk_arena *a, struct kp_offset_commit_value *v)
{
	int16_t version = value.len < 2 ? -1 : (int16_t)rk_get16(value.at);

	return version >= 0 && version <= VALUE_MAX
	    && kp_read(&kp_offset_commit_value_d, version, value.at + 2, (size_t)value.len - 2, a, v, NULL) == RK_OK;
}

void
coord_offset_apply(struct coord_groups *home, const struct coord_entry *e)
{
	struct kp_offset_commit_key k;
	struct kp_offset_commit_value v;
	struct rk_arena a;

	rk_arena_init(&a, ARENA_MAX);
	if (kp_read(&kp_offset_commit_key_d, 0, e->key.at + 2, (size_t)e->key.len - 2, &a, &k, NULL) == RK_OK) {
		struct coord_group *g = home->last = coord_group_get(home, k.group);
		if (e->value.len < 0) {
			if (g != NULL)
				forget(g, k.topic, k.partition);
			if (g != NULL && !home->own && coord_group_nothing(g))
				coord_group_drop(g);
		} else if (!read_value(e->value, &a, &v)) {
			coord_shard_unread(home->shard);
		} else {
			if (g == NULL)
				g = coord_group_make(home, k.group, COORD_GROUP_SIMPLE);
			struct coord_offset *o = make(g, k.topic, k.partition, v.metadata);
			o->offset = v.offset;
			o->leader_epoch = v.leader_epoch;
			o->commit_date_ms = v.commit_timestamp;
			o->commit_ms = rk_instant_of(home->all->env, rk_max(v.commit_timestamp, 1));
			o->used_date_ms = rk_max(v.used_ms, v.commit_timestamp);
			o->used_ms = rk_instant_of(home->all->env, rk_max(o->used_date_ms, 1));
			int64_t expires_ms = rk_max(v.expires_ms, v.expire_timestamp);
			o->keep_ms = expires_ms < 0 ? -1 : rk_max(expires_ms - rk_max(v.commit_timestamp, 1), 0);
			/* A record without an ID means the topic of now, not a later one of that name. */
			const struct core_topic *t = rk_uuid_zero(v.topic_id) ? core_topic_named(home->core, k.topic) : NULL;
			o->topic_id = t != NULL ? t->id : v.topic_id;
			o->lacks_id = rk_uuid_zero(v.topic_id);
			o->mirrored = v.mirrored;
			o->record = e->offset;
			if (e->producer_id >= 0)
				hold(g, o, e->producer_id);
			else
				settle(g, o);
		}
	}
	rk_arena_free(&a);
}

void
coord_offset_decide(struct coord_groups *home, int64_t producer, bool commit)
{
	struct coord_open *t;

	while ((t = open_of(home, producer)) != NULL) { /* it goes with its last one */
		struct coord_offset *o = rk_of(t->offsets.next, struct coord_offset, link);
		struct coord_group *g = o->group;
		rk_map_del(&g->undecided, &o->node);
		part(home, o);
		if (commit)
			settle(g, o);
		else
			free_offset(o);
		if (!home->own && coord_group_nothing(g))
			coord_group_drop(g);
	}
}

/* --- OffsetCommit */
/* Kafka's rule: may this member, or nobody in particular, commit now? In a transaction nobody in particular always
 * may, and nobody waits for a rebalance. */
enum rk_err
coord_classic_may_commit(struct coord_group *g, const struct kp_offset_commit_req *q, int16_t version, bool in_txn)
{
	struct coord_group_member *m;
	int32_t generation = q->generation_id_or_member_epoch;

	if (generation < 0 && (g == NULL || g->count == 0))
		return RK_OK;
	if (g == NULL)
		return version >= (in_txn ? TXN_TELLS_EPOCHS : 9) ? RK_GROUP_ID_NOT_FOUND : RK_ILLEGAL_GENERATION;
	if (generation < 0 && q->member_id.len <= 0 && q->group_instance_id.len < 0)
		return in_txn ? RK_OK : RK_UNKNOWN_MEMBER_ID; /* an administrator, and the group is at work */
	enum rk_err err = coord_group_check(g, q->member_id, q->group_instance_id, generation, &m);
	if (err != RK_OK)
		return err;
	coord_group_heard(m);
	return g->state == COORD_GROUP_COMPLETING && !in_txn ? RK_REBALANCE_IN_PROGRESS : RK_OK;
}

/* Has the coordinator of the transaction said, after the last marker, that this partition is in it? */
static enum rk_err
in_transaction(struct coord_shard *s, const struct coord_group_txn *txn)
{
	struct core_intent x;

	if (txn == NULL)
		return RK_OK;
	x = (struct core_intent){ txn->producer_id, txn->producer_epoch, -1, txn->adds, 0 };
	return core_verified(coord_shard_partition(s), &x, txn->guard);
}

/* A member of a group of consumers may be an epoch behind for what was its own then: all of it, or nothing. */
static enum rk_err
may_commit_parts(const struct coord_group *g, const struct kp_offset_commit_req *q,
    const struct kp_offset_commit_req_topics *t)
{
	enum rk_err err = RK_OK;

	for (int32_t i = 0; err == RK_OK && i < t->partitions.len; i++)
		err = coord_ways(g)->may_commit_part(g, q->member_id, q->generation_id_or_member_epoch, t->topic_id,
		    t->partitions.at[i].partition_index);
	return err;
}

struct commit { /* what is being written; in the asker's arena */
	struct coord_groups *home;
	struct kp_pair *record;
	int32_t records;
	bool mirrored;
	int64_t producer_id; /* of its transaction; -1: none */
	int64_t growth;      /* of the offsets so far, in bytes */
	bool refused;        /* one did not fit, so no further one may grow the state */
};

/* A transaction's offset is kept beside the one that it will replace. That is free for the first transaction, so that
 * an application at the bound can go on. */
static const struct coord_offset *
replaced(const struct commit *x, const struct coord_group *g, struct rk_str topic, int32_t partition)
{
	const struct coord_offset *pending = x->producer_id < 0 ? NULL : coord_offset_get(&g->undecided, topic, partition);

	if (pending == NULL)
		return coord_offset_get(&g->offsets, topic, partition);
	return pending->txn->producer == x->producer_id ? pending : NULL;
}

static bool
admit(struct commit *x, const struct coord_group *g, struct rk_str topic,
    const struct kp_offset_commit_req_topics_partitions *p)
{
	const struct coord_offset *old = replaced(x, g, topic, p->partition_index);
	int64_t growth = offset_bytes(topic, p->committed_metadata) - (old == NULL ? 0 : offset_bytes(topic, old->metadata));

	if (growth <= 0)
		return true;
	x->refused = x->refused || !rk_ledger_admit(g->charge.ledger, RK_STATE_OFFSETS, g->name, x->growth + growth,
	    old != NULL || coord_group_size(g) > 0 ? RK_GROWTH_RUNNING : RK_GROWTH_NEW);
	x->growth += growth;
	return !x->refused;
}

static void
add_offset(struct commit *x, const struct coord_group *g, struct rk_str topic, struct rk_uuid id,
    const struct kp_offset_commit_req_topics_partitions *p, int64_t expire_ms, struct rk_arena *a)
{
	struct kp_offset_commit_value v;

	kp_defaults(&kp_offset_commit_value_d, &v);
	v.offset = p->committed_offset;
	v.leader_epoch = p->committed_leader_epoch;
	v.metadata = p->committed_metadata.len < 0 ? rk_lit("") : p->committed_metadata;
	v.commit_timestamp = rk_wall(x->home->all->env) + rk_clock_behind_ms(x->home->all->env);
	v.expires_ms = expire_ms;
	v.topic_id = id;
	v.mirrored = x->mirrored;
	x->record[x->records++] = (struct kp_pair){ key_of(g, topic, p->partition_index, a),
		x->mirrored && v.offset < 0 ? RK_STR_NULL : coord_bytes(VALUE_MAX, &kp_offset_commit_value_d, VALUE_MAX, &v, a) };
}

static void
commit_topic(struct commit *x, const struct coord_group *g, struct coord_group_asker *a,
    const struct kp_offset_commit_req_topics *in, struct kp_offset_commit_res_topics *out,
    int64_t expire_ms)
{
	/* The topic need not lie here: the image knows it, the handler has looked (an unknown name has the zero id). */
	for (int32_t i = 0; i < out->partitions.len; i++) {
		const struct kp_offset_commit_req_topics_partitions *p = &in->partitions.at[i];
		struct kp_offset_commit_res_topics_partitions *o = &out->partitions.at[i];
		if (o->error_code != 0)
			continue;
		if (p->committed_metadata.len > x->home->all->conf->offset_metadata_max_bytes)
			o->error_code = rk_err_wire(RK_OFFSET_METADATA_TOO_LARGE);
		else if (!admit(x, g, in->name, p))
			o->error_code = rk_err_wire(RK_POLICY_VIOLATION);
		else
			add_offset(x, g, in->name, in->topic_id, p, expire_ms, a->arena);
	}
}

static void
set_all(struct kp_offset_commit_res *res, enum rk_err err)
{
	for (int32_t i = 0; i < res->topics.len; i++)
		for (int32_t k = 0; k < res->topics.at[i].partitions.len; k++)
			if (res->topics.at[i].partitions.at[k].error_code == 0)
				res->topics.at[i].partitions.at[k].error_code = rk_err_wire(err);
}

static void
committed(struct coord_write *w, enum rk_err err)
{
	struct coord_group_asker *a = rk_of(w, struct coord_group_asker, put);

	if (err != RK_OK)
		set_all(a->res, err);
	coord_group_answer(a);
}

/* The answer is shaped by the handler: a row for each partition, with an error where the topic is not known. */
bool
coord_group_commit(struct coord_shard *s, struct coord_group_asker *a, const struct kp_offset_commit_req *q,
    const struct coord_group_txn *txn, struct kp_offset_commit_res *res)
{
	struct coord_groups *home = coord_shard_state(s);
	struct coord_group *g = coord_group_get(home, q->group_id);
	struct commit x = { .home = home, .mirrored = q->mirror_replaces.len > 0 && !q->mirror_lowers,
		.producer_id = txn == NULL ? -1 : txn->producer_id };
	const struct coord_ways *w = g == NULL ? NULL : coord_ways(g);
	enum rk_err err = (w == NULL ? coord_classic_may_commit : w->may_commit)(g, q, a->version, txn != NULL);
	size_t most = 1;

	a->res = res;
	a->member = NULL;
	rk_assert(res->topics.len == q->topics.len);
	for (int32_t i = 0; i < q->topics.len; i++)
		most += (size_t)rk_max(q->topics.at[i].partitions.len, 0);
	for (int32_t i = 0; err == RK_OK && w != NULL && w->may_commit_part != NULL && i < q->topics.len; i++)
		err = may_commit_parts(g, q, &q->topics.at[i]);
	if (err == RK_STALE_MEMBER_EPOCH && txn != NULL && a->version < TXN_TELLS_EPOCHS)
		err = RK_ILLEGAL_GENERATION; /* what a producer knows */
	x.record = rk_arena_get(a->arena, most, sizeof *x.record);
	if (err == RK_OK && x.record == NULL)
		err = RK_UNKNOWN_SERVER_ERROR;
	if (err == RK_OK && g == NULL && !rk_ledger_admit(home->all->env->ledger, RK_STATE_GROUPS, q->group_id,
	    coord_new_group_bytes(q->group_id), RK_GROWTH_NEW))
		err = RK_POLICY_VIOLATION;
	if (err != RK_OK) {
		set_all(res, err);
		return false;
	}
	if (q->mirror_replaces.len > 0)
		coord_mirrored_check(home->core, g, q, res);
	bool fresh = g == NULL;
	if (fresh)
		g = coord_group_make(home, q->group_id, COORD_GROUP_SIMPLE);
	int64_t expire = txn == NULL && a->version <= 4 && q->retention_time_ms >= 0
	    ? rk_after(rk_wall(home->all->env) + rk_clock_behind_ms(home->all->env), q->retention_time_ms) : -1;
	for (int32_t i = 0; i < q->topics.len; i++)
		commit_topic(&x, g, a, &q->topics.at[i], &res->topics.at[i], expire);
	a->put.done = committed;
	if (x.records > 0)
		err = in_transaction(s, txn);
	if (err == RK_OK && x.records > 0)
		err = coord_group_write_in(home, x.record, x.records, txn, &a->put);
	if (fresh && g->offsets.count == 0 && g->undecided.count == 0)
		coord_group_drop(g);
	/* The transaction was ended meanwhile, by its timeout perhaps: INVALID_TXN_STATE would end the producer for good. */
	if (err == RK_INVALID_TXN_STATE && a->version >= TXN_ABORTABLE)
		err = RK_TRANSACTION_ABORTABLE;
	if (err != RK_OK)
		set_all(res, err);
	return err == RK_OK && x.records > 0;
}

/* --- OffsetFetch */
static void
fill_offset(struct coord_group *g, struct rk_str topic, int32_t partition, bool stable, struct rk_arena *a,
    struct kp_offset_fetch_res_groups_topics_partitions *o)
{
	struct coord_offset *at = g == NULL ? NULL : coord_offset_get(&g->offsets, topic, partition);

	*o = (struct kp_offset_fetch_res_groups_topics_partitions){ .partition_index = partition, .committed_offset = -1,
		.committed_leader_epoch = -1, .metadata = rk_lit("") };
	if (stable && g != NULL && coord_offset_get(&g->undecided, topic, partition) != NULL) {
		o->error_code = rk_err_wire(RK_UNSTABLE_OFFSET_COMMIT);
	} else if (at != NULL && !coord_offset_gone(at)) {
		(void)coord_offset_deleted_unread(at);
		o->committed_offset = at->offset;
		o->committed_leader_epoch = at->leader_epoch;
		o->metadata = rk_arena_str(a, at->metadata);
	}
}

static int
by_place(const void *x, const void *y)
{
	const struct coord_offset *a = *(struct coord_offset *const *)x, *b = *(struct coord_offset *const *)y;
	int d = rk_str_cmp(a->topic, b->topic);

	return d != 0 ? d : (a->partition > b->partition) - (a->partition < b->partition);
}

/* Everything the group has committed, topic by topic. */
static void
fill_everything(struct coord_group *g, bool stable, bool for_mirror, struct rk_arena *a,
    struct kp_offset_fetch_res_groups *res)
{
	uint32_t n = 0, count = g == NULL ? 0 : g->offsets.count;
	struct coord_offset **all = rk_arena_get(a, count + 1, sizeof *all);
	struct kp_offset_fetch_res_groups_topics_partitions *part = rk_arena_get(a, count + 1, sizeof *part);

	res->topics.len = 0;
	res->topics.at = rk_arena_get(a, count + 1, sizeof *res->topics.at);
	if (all == NULL || part == NULL || res->topics.at == NULL || count == 0)
		return;
	for (struct coord_offset *o = next(&g->offsets, NULL); o != NULL; o = next(&g->offsets, o))
		all[n++] = o;
	qsort(all, n, sizeof *all, by_place);
	for (uint32_t i = 0; i < n; i++) {
		struct kp_offset_fetch_res_groups_topics *t = &res->topics.at[res->topics.len - 1];
		if (i == 0 || !rk_str_eq(all[i]->topic, all[i - 1]->topic)) {
			t = &res->topics.at[res->topics.len++];
			t->name = rk_arena_str(a, all[i]->topic);
			t->topic_id = all[i]->topic_id;
			t->partitions.at = &part[i];
			t->partitions.len = 0;
		}
		t->partitions.len++;
		fill_offset(g, all[i]->topic, all[i]->partition, stable, a, &part[i]);
		if (for_mirror)
			part[i].origin = all[i]->mirrored ? KP_ORIGIN_COPY : KP_ORIGIN_OWN;
	}
}

static void
fetched(struct coord_write *w, enum rk_err err)
{
	struct coord_group_asker *a = rk_of(w, struct coord_group_asker, put);
	struct kp_offset_fetch_res_groups *res = a->res;

	if (err != RK_OK) {
		res->error_code = rk_err_wire(err);
		res->topics.len = 0;
	}
	coord_group_answer(a);
}

bool
coord_group_fetch(struct coord_shard *s, struct coord_group_asker *a, const struct kp_offset_fetch_req_groups *q,
    bool require_stable, struct kp_offset_fetch_res_groups *res)
{
	struct coord_group *g = coord_group_get(coord_shard_state(s), q->group_id);

	a->res = res;
	a->member = NULL;
	res->group_id = q->group_id;
	if (g != NULL && coord_ways(g)->may_fetch != NULL && a->version >= 9) {
		enum rk_err err = coord_ways(g)->may_fetch(g, q->member_id, q->member_epoch);
		res->error_code = rk_err_wire(err);
		if (err != RK_OK)
			return false;
	}
	res->only_mirrored = q->for_mirror && g != NULL && coord_only_mirrored(g);
	if (q->topics.len < 0) {
		fill_everything(g, require_stable, q->for_mirror, a->arena, res);
	} else {
		res->topics.at = rk_arena_get(a->arena, (size_t)q->topics.len + 1, sizeof *res->topics.at);
		res->topics.len = res->topics.at == NULL ? 0 : q->topics.len;
		for (int32_t i = 0; i < res->topics.len; i++) {
			int32_t n = rk_max(q->topics.at[i].partition_indexes.len, 0);
			res->topics.at[i].name = q->topics.at[i].name;
			res->topics.at[i].topic_id = q->topics.at[i].topic_id;
			res->topics.at[i].partitions.at = rk_arena_get(a->arena, (size_t)n + 1, sizeof *res->topics.at[i].partitions.at);
			res->topics.at[i].partitions.len = res->topics.at[i].partitions.at == NULL ? 0 : n;
			for (int32_t k = 0; k < res->topics.at[i].partitions.len; k++)
				fill_offset(g, q->topics.at[i].name, q->topics.at[i].partition_indexes.at[k], require_stable, a->arena,
				    &res->topics.at[i].partitions.at[k]);
		}
	}
	a->put.done = fetched;
	return coord_shard_confirm(s, &a->put);
}

/* --- deleting */
void
coord_offset_tombstones(const struct coord_group *g, struct rk_arena *a, struct kp_pair *r, int32_t *count)
{
	for (struct coord_offset *o = next(&g->offsets, NULL); o != NULL; o = next(&g->offsets, o))
		r[(*count)++] = (struct kp_pair){ key_of(g, o->topic, o->partition, a), RK_STR_NULL };
	for (struct coord_offset *o = next(&g->undecided, NULL); o != NULL; o = next(&g->undecided, o))
		if (coord_offset_get(&g->offsets, o->topic, o->partition) == NULL)
			r[(*count)++] = (struct kp_pair){ key_of(g, o->topic, o->partition, a), RK_STR_NULL };
	if (coord_ways(g)->tombstones != NULL)
		*count += coord_ways(g)->tombstones(g, &r[*count], a);
}

/* Tombstones of one topic's offsets, added behind the n there are; the rows' errors are set. */
static int32_t
forget_topic(struct coord_subscribed *s, struct kp_offset_delete_res_topics *t, struct rk_arena *a, struct kp_pair *r,
    int32_t n)
{
	const struct coord_group *g = s->group;
	bool used = coord_ways(g)->subscribed(s, t->name);

	for (int32_t k = 0; k < t->partitions.len; k++) {
		struct kp_offset_delete_res_topics_partitions *p = &t->partitions.at[k];
		if (p->error_code != 0)
			continue;
		if (used)
			p->error_code = rk_err_wire(RK_GROUP_SUBSCRIBED_TO_TOPIC);
		else if (coord_offset_get(&g->offsets, t->name, p->partition_index) != NULL
		    || coord_offset_get(&g->undecided, t->name, p->partition_index) != NULL)
			r[n++] = (struct kp_pair){ key_of(g, t->name, p->partition_index, a), RK_STR_NULL };
	}
	return n;
}

bool
coord_group_delete_offsets(struct coord_shard *s, struct coord_group_asker *a, struct rk_str name,
    struct kp_offset_delete_res *res)
{
	struct coord_groups *home = coord_shard_state(s);
	struct coord_group *g = coord_group_get(home, name);
	enum rk_err err = g == NULL || coord_ways(g)->apart ? RK_GROUP_ID_NOT_FOUND
	    : g->count > 0 && !rk_str_is(g->protocol_type, "consumer") ? RK_NON_EMPTY_GROUP : RK_OK;
	struct kp_pair *r;
	int32_t n = 0;
	size_t most = 1;

	a->res = res;
	a->member = NULL;
	a->code = &res->error_code;
	for (int32_t i = 0; i < res->topics.len; i++)
		most += (size_t)res->topics.at[i].partitions.len;
	r = rk_arena_get(a->arena, most, sizeof *r);
	if (err == RK_OK && r == NULL)
		err = RK_UNKNOWN_SERVER_ERROR;
	struct coord_subscribed subscribed;
	coord_subscribed_begin(&subscribed, g);
	for (int32_t i = 0; err == RK_OK && i < res->topics.len; i++)
		n = forget_topic(&subscribed, &res->topics.at[i], a->arena, r, n);
	coord_subscribed_end(&subscribed);
	a->put.done = coord_group_written;
	if (err == RK_OK)
		err = coord_group_write(home, r, n, &a->put);
	if (err == RK_OK)
		return true;
	res->topics.len = 0;
	res->error_code = rk_err_wire(err);
	return false;
}

enum rk_err
coord_group_erase(struct coord_group *g, struct rk_arena *a, struct coord_write *w)
{
	struct kp_pair *r = rk_arena_get(a, g->offsets.count + g->undecided.count + 4, sizeof *r);
	int32_t n = 0;

	rk_assert(coord_group_size(g) == 0);
	if (r == NULL)
		return RK_UNKNOWN_SERVER_ERROR;
	coord_offset_tombstones(g, a, r, &n);
	struct coord_event *event = coord_group_deleted_event(g, true, g->offsets.count, "DeleteGroups request");
	enum rk_err err = coord_group_write(g->home, r, n, w);
	coord_event_written(g->home->shard, event, err);
	if (err == RK_OK)
		coord_group_drop(g);
	return err;
}

bool
coord_group_delete(struct coord_shard *s, struct coord_group_asker *a, struct rk_str name,
    struct kp_delete_groups_res_results *res)
{
	struct coord_group *g = coord_group_get(coord_shard_state(s), name);

	a->res = res;
	a->member = NULL;
	a->code = &res->error_code;
	res->group_id = name;
	if (g == NULL || coord_group_size(g) > 0) {
		res->error_code = rk_err_wire(g == NULL ? RK_GROUP_ID_NOT_FOUND : RK_NON_EMPTY_GROUP);
		return false;
	}
	a->put.done = coord_group_written;
	enum rk_err err = coord_ways(g)->delete != NULL ? coord_ways(g)->delete(g, a)
	    : coord_group_erase(g, a->arena, &a->put);
	res->error_code = rk_err_wire(err);
	return err == RK_OK;
}

/* --- expiry
 *
 * An offset expires when it has been neither committed nor in use for the retention time. A quiet partition gets no
 * commits, so an offset in use is written again with that date, RENEWALS times in each retention time. */
enum { RENEWALS = 16, RENEWED_MAX = 10000 /* of a shard, in one check */ };

static int64_t
retention_ms(const struct coord_group *g)
{
	return (int64_t)g->home->all->conf->offsets_retention_minutes * MINUTE_MS;
}

/* A transaction is about to say more of it. */
static bool
is_pending(const struct coord_group *g, const struct coord_offset *o)
{
	return g->undecided.count > 0 && coord_offset_get(&g->undecided, o->topic, o->partition) != NULL;
}

static bool
over(struct coord_subscribed *s, const struct coord_offset *o, int64_t now_ms)
{
	const struct coord_group *g = s->group;

	if (is_pending(g, o))
		return false;
	int64_t used_ms = rk_confirmed_instant(g->home->all->env, o->used_ms, o->used_date_ms, g->home->loaded_ms);
	if (o->mirrored)
		used_ms = rk_max(used_ms, coord_mirrored_until_ms(g, o->topic_id, now_ms));
	if (o->keep_ms >= 0)
		return now_ms - used_ms >= o->keep_ms;
	return used_ms <= now_ms - retention_ms(g) && coord_ways(g)->idle_ms(s, o) <= now_ms - retention_ms(g);
}

static bool
needs_renewal(struct coord_subscribed *s, const struct coord_offset *o, int64_t now_ms)
{
	const struct coord_group *g = s->group;

	return o->keep_ms < 0 && o->used_ms <= now_ms - retention_ms(g) / RENEWALS && !is_pending(g, o)
	    && coord_group_size(g) > 0 && coord_ways(g)->subscribed(s, o->topic);
}

/* The same offset with its topic's ID, which shows a later coordinator whether that topic was replaced. */
static struct rk_str
value_of(const struct coord_offset *o, int64_t used_date_ms, struct rk_arena *a)
{
	struct kp_offset_commit_value v = { .offset = o->offset, .leader_epoch = o->leader_epoch, .metadata = o->metadata,
		.commit_timestamp = o->commit_date_ms, .expire_timestamp = -1, .topic_id = o->topic_id, .mirrored = o->mirrored,
		.used_ms = used_date_ms, .expires_ms = o->keep_ms < 0 ? -1 : rk_max(o->commit_date_ms, 1) + o->keep_ms };

	return coord_bytes(VALUE_MAX, &kp_offset_commit_value_d, VALUE_MAX, &v, a);
}

/* For records that need not be written atomically: no batch is larger than the topic allows. */
static enum rk_err
write_in_batches(struct coord_groups *home, const struct kp_pair *r, int32_t count)
{
	enum { RECORD_OVERHEAD_MAX = 32 };
	const struct core_partition *p = coord_shard_partition(home->shard);
	enum rk_err err = RK_OK;

	if (p == NULL)
		return RK_NOT_COORDINATOR;
	int64_t bytes_max = rk_min(p->topic->conf->max_message_bytes, p->topic->conf->segment_bytes);
	for (int32_t from = 0, to = 0; err == RK_OK && from < count; from = to) {
		for (int64_t bytes = KP_BATCH_HEAD; to < count; to++) {
			bytes += RECORD_OVERHEAD_MAX + r[to].key.len + r[to].value.len;
			if (bytes > bytes_max && to > from)
				break;
		}
		err = coord_group_write(home, r + from, to - from, NULL);
	}
	return err;
}

/* Returns how many offsets it has tried to renew. */
static int32_t
renew_group(struct coord_group *g, struct coord_subscribed *s, int64_t now_ms, int32_t most)
{
	struct rk_env *env = g->home->all->env;
	struct rk_arena a;
	int32_t due = 0, n = 0;

	for (struct coord_offset *o = next(&g->offsets, NULL); o != NULL; o = next(&g->offsets, o))
		due += due < most && needs_renewal(s, o, now_ms);
	if (due == 0)
		return 0;
	int64_t date_ms = rk_wall(env) + rk_clock_behind_ms(env);
	rk_arena_init(&a, ARENA_MAX);
	struct kp_pair *r = rk_arena_get(&a, (size_t)due, sizeof *r);
	for (struct coord_offset *o = next(&g->offsets, NULL); !a.over && n < due; o = next(&g->offsets, o))
		if (needs_renewal(s, o, now_ms))
			r[n++] = (struct kp_pair){ key_of(g, o->topic, o->partition, &a), value_of(o, date_ms, &a) };
	if (!a.over) /* a missing value would be a tombstone */
		(void)!write_in_batches(g->home, r, n);
	rk_arena_free(&a);
	return due;
}

static void
expire_group(struct coord_group *g, struct coord_subscribed *s, int64_t now_ms)
{
	struct rk_arena a;
	uint32_t gone = 0;
	int32_t n = 0;

	for (struct coord_offset *o = next(&g->offsets, NULL); o != NULL; o = next(&g->offsets, o))
		gone += over(s, o, now_ms);
	if (coord_group_nothing(g)) {
		coord_group_drop(g);
		return;
	}
	bool whole = gone == g->offsets.count && coord_group_size(g) == 0 && g->undecided.count == 0
	    && g->state == COORD_GROUP_EMPTY && (gone > 0 || coord_ways(g)->tombstones != NULL);
	if (gone == 0 && !whole)
		return;
	rk_arena_init(&a, ARENA_MAX);
	struct kp_pair *r = rk_arena_get(&a, gone + 4, sizeof *r);
	for (struct coord_offset *o = next(&g->offsets, NULL); r != NULL && o != NULL; o = next(&g->offsets, o))
		if (over(s, o, now_ms))
			r[n++] = (struct kp_pair){ key_of(g, o->topic, o->partition, &a), RK_STR_NULL };
	if (r != NULL && whole && coord_ways(g)->tombstones != NULL)
		n += coord_ways(g)->tombstones(g, &r[n], &a);
	bool written = r != NULL && write_in_batches(g->home, r, n) == RK_OK;
	rk_arena_free(&a);
	if (written)
		coord_event_written(g->home->shard,
		    coord_group_deleted_event(g, whole, gone, "unused for offsets.retention.minutes"), RK_OK);
	if (written && whole)
		coord_group_drop(g);
}

void
coord_offsets_expire(struct coord_groups *home)
{
	int64_t now_ms = rk_now(home->all->env);
	int32_t renewals_left = RENEWED_MAX;
	struct coord_group *after;

	for (struct coord_group *g = coord_group_next(home, NULL); g != NULL; g = after) {
		after = coord_group_next(home, g);
		coord_group_release_if_idle(g);
		struct coord_subscribed subscribed;
		coord_subscribed_begin(&subscribed, g);
		if (!coord_ways(g)->apart) {
			renewals_left -= renew_group(g, &subscribed, now_ms, renewals_left);
			expire_group(g, &subscribed, now_ms);
		}
		coord_subscribed_end(&subscribed);
	}
}

/* --- topics that are gone
 *
 * One that is made again under the name of a deleted one has other records: who reads it has read nothing of it. So a
 * deletion takes along what was committed. The coordinator that hears of it writes tombstones; one that was not here
 * then does so when its shard is loaded: the metadata that made it the leader has every topic that was committed. */
bool
coord_offset_gone(const struct coord_offset *o)
{
	const struct core_topic *t = core_topic_named(o->group->home->core, o->topic);

	return t == NULL || !(rk_uuid_zero(o->topic_id) || rk_uuid_eq(o->topic_id, t->id));
}

/* True if the map has an offset of a new topic under the key of a deleted topic's offset. */
static bool
has_successor(const struct rk_map *map, const struct coord_offset *gone)
{
	for (struct rk_node *n = rk_map_first(map, hash(gone->topic, gone->partition)); n != NULL; n = rk_map_next(n)) {
		const struct coord_offset *o = rk_of(n, struct coord_offset, node);
		if (o->partition == gone->partition && rk_str_eq(o->topic, gone->topic) && !coord_offset_gone(o))
			return true;
	}
	return false;
}

/* Adds their tombstones, and new records for offsets without an ID. Returns how many; r NULL: they are counted. Either
 * record overrides every offset of its key. So a key that is still in use waits until its transaction has ended, and
 * sets *waits. */
static int32_t
add_gone(const struct coord_group *g, struct rk_arena *a, struct kp_pair *r, bool *waits)
{
	const struct rk_map *const maps[] = { &g->offsets, &g->undecided };
	int32_t n = 0;

	for (size_t i = 0; i < rk_countof(maps); i++)
		for (const struct coord_offset *o = NULL;
		    (o = next(maps[i], o)) != NULL && !rk_limit_reached(OFFSET_TOMBSTONES, n);) {
			bool gone = coord_offset_gone(o);
			if (!gone && !o->lacks_id)
				continue;
			if ((gone && has_successor(&g->offsets, o)) || has_successor(&g->undecided, o)) {
				*waits = true;
				continue;
			}
			if (r != NULL)
				r[n] = (struct kp_pair){ key_of(g, o->topic, o->partition, a), gone ? RK_STR_NULL : value_of(o, 0, a) };
			n++;
		}
	rk_assert(n <= RK_DEFAULT_OFFSET_TOMBSTONES);
	return n;
}

bool
coord_offsets_forget_gone(struct coord_group *g)
{
	enum rk_err err = RK_OK;
	struct rk_arena a;
	bool waits = false;
	int32_t n;

	g->home->all->sweep_effort += g->offsets.count + g->undecided.count;
	while (err == RK_OK && (n = add_gone(g, NULL, NULL, &waits)) > 0) {
		rk_arena_init(&a, ARENA_MAX);
		struct kp_pair *r = rk_arena_get(&a, (size_t)n, sizeof *r);
		rk_assert(r != NULL && n <= RK_DEFAULT_OFFSET_TOMBSTONES);
		n = add_gone(g, &a, r, &waits);
		g->home->all->sweep_effort += COORD_WRITE_EFFORT + n * COORD_TOMBSTONE_EFFORT;
		err = a.over ? RK_NO_MEMORY : write_in_batches(g->home, r, n); /* a missing value would be a tombstone */
		rk_arena_free(&a);
	}
	return err == RK_OK && !waits;
}

/* --- for people */
void
coord_group_describe(struct coord_shard *s, struct coord_group_asker *a, struct rk_str name,
    struct kp_describe_groups_res_groups *res)
{
	struct coord_group *g = coord_group_get(coord_shard_state(s), name);
	struct rk_arena *to = a->arena;
	int32_t n = 0;

	res->group_id = name;
	res->protocol_type = res->protocol_data = rk_lit("");
	if (g == NULL || !coord_ways(g)->classic) {
		res->group_state = rk_lit("Dead");
		if (a->version >= 6) { /* KIP-1043 */
			res->error_code = rk_err_wire(RK_GROUP_ID_NOT_FOUND);
			res->error_message = rk_arena_print(to, "Group %.*s %s.", name.len, name.at,
			    g == NULL ? "not found" : "is not a classic group");
		}
		return;
	}
	bool stable = g->state == COORD_GROUP_STABLE;
	res->group_state = rk_str_of(coord_group_state_name(g));
	res->protocol_type = g->protocol_type.len < 0 ? rk_lit("") : rk_arena_str(to, g->protocol_type);
	if (stable)
		res->protocol_data = rk_arena_str(to, g->protocol);
	res->members.at = rk_arena_get(to, (size_t)g->count + 1, sizeof *res->members.at);
	if (res->members.at == NULL)
		return;
	rk_list_each(&g->members, l) {
		const struct coord_group_member *m = rk_of(l, struct coord_group_member, link);
		struct kp_describe_groups_res_groups_members *o = &res->members.at[n++];
		o->member_id = rk_arena_str(to, m->id);
		o->group_instance_id = rk_arena_str(to, m->instance);
		o->client_id = rk_arena_str(to, m->client_id);
		o->client_host = rk_arena_str(to, m->client_host);
		o->member_metadata = stable ? rk_arena_str(to, coord_group_metadata(g, m)) : rk_lit("");
		o->member_assignment = rk_arena_str(to, m->assignment);
	}
	res->members.len = n;
}

void
coord_group_list(const struct coord_group *g, struct rk_arena *a, struct kp_list_groups_res_groups *o,
    const char **state, const char **type)
{
	const char *protocol = coord_ways(g)->protocol_type;

	*state = coord_group_state_name(g);
	*type = coord_ways(g)->type;
	o->group_id = rk_arena_str(a, g->name);
	o->protocol_type = protocol != NULL ? rk_str_of(protocol)
	    : g->protocol_type.len < 0 ? rk_lit("") : rk_arena_str(a, g->protocol_type);
	o->group_state = rk_str_of(*state);
	o->group_type = rk_str_of(*type);
}
