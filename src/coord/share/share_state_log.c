/* share_state_log.c - the records of __share_group_state, and the keys that they make. */
#include "base/mem.h"
#include "protocol/gen/share_records.h"
#include "src/coord/share/share_state_in.h"

enum { SNAPSHOT = 0, UPDATE = 1, ROOM_KEPT = 16 };
enum { ROOM_CHARGED = 6 }; /* at least, so that ordinary acknowledgements do not grow a state */

/* --- keys */
static uint64_t
hash(const struct coord_share_key *k)
{
	return rk_hash(k->group.at, (size_t)k->group.len, rk_hash(k->topic.id, sizeof k->topic.id, (uint32_t)k->partition));
}

struct coord_share_kept *
coord_share_get(const struct coord_share_home *h, const struct coord_share_key *k)
{
	rk_assert(k->group.len >= 0);
	for (struct rk_node *n = rk_map_first(&h->keys, hash(k)); n != NULL; n = rk_map_next(n)) {
		struct coord_share_kept *x = rk_of(n, struct coord_share_kept, node);
		if (x->key.partition == k->partition && rk_uuid_eq(x->key.topic, k->topic) && rk_str_eq(x->key.group, k->group))
			return x;
	}
	return NULL;
}

int64_t
coord_share_bytes(const struct coord_share_key *k, int32_t room)
{
	return rk_heap_bytes((int64_t)sizeof(struct coord_share_kept) + k->group.len) + RK_SLOT_BYTES
	    + rk_heap_bytes(rk_max(room, ROOM_CHARGED) * (int64_t)sizeof(struct coord_share_run));
}

static bool
is_warm(const struct coord_share_kept *x)
{
	return x->now.made_ms == x->now.written_ms;
}

static struct coord_share_kept *
make(struct coord_share_home *h, const struct coord_share_key *k, int64_t offset)
{
	struct coord_share_kept *x = rk_mem_get(sizeof *x + (size_t)k->group.len);

	rk_assert(k->group.len >= 0 && offset >= h->end);
	x->key = *k;
	x->key.group.at = (char *)(x + 1);
	if (k->group.len > 0)
		memcpy(x + 1, k->group.at, (size_t)k->group.len);
	x->now.state.start = -1;
	x->leader_fence = x->state_fence = INT32_MIN;
	x->offset = offset;
	x->snapshot_ms = RK_LONG_AGO;
	rk_map_add(&h->keys, &x->node, hash(k));
	rk_list_add(&h->by_age, &x->age);
	h->warm++;
	rk_charge_open(&x->charge, h->all->env->ledger, RK_STATE_SHARE_STATES, x->key.group);
	rk_charge_set(&x->charge, coord_share_bytes(k, 0));
	rk_assert(is_warm(x));
	return x;
}

void
coord_share_drop(struct coord_share_home *h, struct coord_share_kept *x)
{
	rk_assert(h->keys.count > 0);
	rk_assert(h->warm >= is_warm(x));
	h->warm -= is_warm(x);
	if (h->last == x)
		h->last = NULL;
	rk_charge_close(&x->charge);
	rk_map_del(&h->keys, &x->node);
	rk_list_del(&x->age);
	rk_mem_put(coord_share_runs_of(&x->now.state).at);
	rk_mem_put(x);
}

static void
keep(struct coord_share_kept *x, struct coord_share_runs r)
{
	struct coord_share_run *at = coord_share_runs_of(&x->now.state).at;

	rk_assert(r.count == 0 || r.at != at);
	if (r.count > x->room || x->room > ROOM_KEPT + 4 * r.count) {
		rk_mem_put(at);
		x->room = coord_share_room(r.count);
		rk_charge_set(&x->charge, coord_share_bytes(&x->key, x->room));
		at = x->room == 0 ? NULL : rk_mem_get((size_t)x->room * sizeof *at);
	}
	if (r.count > 0)
		memcpy(at, r.at, (size_t)r.count * sizeof *at);
	x->now.state.runs = at;
	x->now.state.count = r.count;
	rk_assert(r.count <= x->room);
}

/* --- applying. False: the value cannot be read. */
static bool
read_value(const struct kp_desc *d, struct rk_str value, struct rk_arena *a, void *to)
{
	size_t used;

	return value.len >= 2 && rk_get16(value.at) == 0
	    && kp_read(d, 0, value.at + 2, (size_t)value.len - 2, a, to, &used) == RK_OK;
}

static bool
apply_snapshot(struct coord_share_home *h, struct coord_share_kept *x, const struct coord_entry *e)
{
	struct kp_share_snapshot_value v;

	if (!read_value(&kp_share_snapshot_value_d, e->value, &h->scratch, &v))
		return false;
	struct coord_share_run *in = rk_arena_raw(&h->scratch, ((size_t)v.state_batches.len + 1) * sizeof *in);
	if (in == NULL)
		return false;
	for (int32_t i = 0; i < v.state_batches.len; i++)
		in[i] = COORD_SHARE_RUN(v.state_batches.at[i]);
	h->warm -= is_warm(x);
	x->now = (struct coord_share_record){ v.snapshot_epoch, v.create_timestamp, v.write_timestamp,
		{ v.state_epoch, v.leader_epoch, v.start_offset, v.delivery_complete_count, 0, x->now.state.runs } };
	h->warm += is_warm(x);
	keep(x, coord_share_tidy(in, v.state_batches.len, v.start_offset, &h->scratch));
	x->leader_fence = rk_max(x->leader_fence, v.leader_epoch);
	x->state_fence = rk_max(x->state_fence, v.state_epoch);
	if (x->updates >= h->all->conf->share_coordinator_snapshot_update_records_per_snapshot)
		x->updates = 0;
	rk_assert(e->offset >= x->offset);
	x->offset = e->offset;
	x->snapshot_ms = rk_instant_of(h->all->env, v.write_timestamp);
	rk_list_del(&x->age);
	rk_list_add(&h->by_age, &x->age);
	return !h->scratch.over;
}

/* One whose snapshot was cut off makes a key, too: a later snapshot, or a tombstone, follows it. */
static bool
apply_update(struct coord_share_home *h, struct coord_share_kept *x, const struct coord_entry *e)
{
	struct coord_share_state *s = &x->now.state;
	struct kp_share_update_value v;

	if (!read_value(&kp_share_update_value_d, e->value, &h->scratch, &v))
		return false;
	struct coord_share_run *in = rk_arena_raw(&h->scratch, ((size_t)v.state_batches.len + 1) * sizeof *in);
	if (in == NULL)
		return false;
	for (int32_t i = 0; i < v.state_batches.len; i++)
		in[i] = COORD_SHARE_RUN(v.state_batches.at[i]);
	s->start = v.start_offset == -1 ? s->start : v.start_offset;
	s->leader_epoch = v.leader_epoch == -1 ? s->leader_epoch : v.leader_epoch;
	s->complete = v.delivery_complete_count;
	struct coord_share_runs more = coord_share_tidy(in, v.state_batches.len, s->start, &h->scratch);
	keep(x, coord_share_merge(coord_share_runs_of(s), more, s->start, &h->scratch));
	x->leader_fence = rk_max(x->leader_fence, v.leader_epoch);
	x->updates += x->updates < INT32_MAX;
	rk_assert(e->offset >= x->offset);
	return !h->scratch.over;
}

void
coord_share_apply(void *home, const struct coord_entry *e)
{
	struct coord_share_home *h = home;
	int type = e->key.len < 2 ? -1 : rk_get16(e->key.at);
	struct kp_share_snapshot_key k; /* an update's has the same fields */
	size_t used;

	rk_assert(e->offset >= h->end);
	if (type != SNAPSHOT && type != UPDATE)
		return;
	bool good = kp_read(&kp_share_snapshot_key_d, 0, e->key.at + 2, (size_t)e->key.len - 2, &h->scratch, &k,
	    &used) == RK_OK;
	if (good) {
		struct coord_share_key key = { k.group_id, k.topic_id, k.partition };
		struct coord_share_kept *x = coord_share_get(h, &key);
		if (e->value.len >= 0) {
			h->last = x != NULL ? x : make(h, &key, e->offset);
			good = type == SNAPSHOT ? apply_snapshot(h, h->last, e) : apply_update(h, h->last, e);
		} else if (x != NULL && type == SNAPSHOT) {
			coord_share_drop(h, x);
		}
	}
	if (!good)
		coord_shard_unread(h->shard);
	h->end = e->offset + 1;
	rk_arena_reset(&h->scratch);
	rk_assert(h->warm <= h->keys.count);
}

/* --- writing */
static struct rk_str
key_bytes(int16_t type, const struct coord_share_key *k, struct rk_arena *a)
{
	struct kp_share_snapshot_key key = { .group_id = k->group, .topic_id = k->topic, .partition = k->partition };

	rk_assert(k->group.len >= 0);
	rk_assert(k->group.len <= INT16_MAX);
	return coord_bytes(type, &kp_share_snapshot_key_d, 0, &key, a);
}

struct kp_pair
coord_share_snapshot(const struct coord_share_key *k, const struct coord_share_record *r, struct rk_arena *a)
{
	const struct coord_share_state *s = &r->state;
	struct kp_share_snapshot_value v = { .snapshot_epoch = r->snapshot_epoch, .state_epoch = s->state_epoch,
		.leader_epoch = s->leader_epoch, .start_offset = s->start, .delivery_complete_count = s->complete,
		.create_timestamp = r->made_ms, .write_timestamp = r->written_ms };

	rk_assert(s->count >= 0);
	v.state_batches.at = rk_arena_get(a, (size_t)s->count + 1, sizeof *v.state_batches.at);
	v.state_batches.len = v.state_batches.at == NULL ? 0 : s->count;
	for (int32_t i = 0; i < v.state_batches.len; i++)
		COORD_SHARE_BATCH(v.state_batches.at[i], s->runs[i]);
	return (struct kp_pair){ key_bytes(SNAPSHOT, k, a), coord_bytes(0, &kp_share_snapshot_value_d, 0, &v, a) };
}

struct kp_pair
coord_share_update(const struct coord_share_key *k, const struct coord_share_record *r, struct rk_arena *a)
{
	const struct coord_share_state *s = &r->state;
	struct kp_share_update_value v = { .snapshot_epoch = r->snapshot_epoch, .leader_epoch = s->leader_epoch,
		.start_offset = s->start, .delivery_complete_count = s->complete };

	rk_assert(s->count >= 0);
	v.state_batches.at = rk_arena_get(a, (size_t)s->count + 1, sizeof *v.state_batches.at);
	v.state_batches.len = v.state_batches.at == NULL ? 0 : s->count;
	for (int32_t i = 0; i < v.state_batches.len; i++)
		COORD_SHARE_BATCH(v.state_batches.at[i], s->runs[i]);
	return (struct kp_pair){ key_bytes(UPDATE, k, a), coord_bytes(0, &kp_share_update_value_d, 0, &v, a) };
}

struct kp_pair
coord_share_tombstone(const struct coord_share_key *k, struct rk_arena *a)
{
	return (struct kp_pair){ key_bytes(SNAPSHOT, k, a), RK_STR_NULL };
}
