/* producers.c - the table of idempotent producers of one log.
 *
 * A producer numbers its records; the batches of one epoch follow each other without a hole, and the last five are
 * remembered, so that a batch sent again after a lost answer is recognised. The rules are Kafka's:
 *	epoch below the known one              INVALID_PRODUCER_EPOCH
 *	same epoch, one of the last five       a duplicate: answered with its old place
 *	same epoch, not behind the last one    OUT_OF_ORDER_SEQUENCE_NUMBER
 *	newer epoch, not starting at 0         OUT_OF_ORDER_SEQUENCE_NUMBER
 *	unknown producer                       taken at any sequence: its past may have been deleted
 * Sequences go from INT32_MAX to 0.
 *
 * <offset>.snapshot (Kafka's): i16 version 1, u32 CRC-32C of all behind it, i32 count, then each 46 bytes: i64 id, i16
 * epoch, i32 last sequence, i64 last offset, i32 offset delta, i64 timestamp, i32 coordinator epoch, i64 first offset
 * of the open transaction or -1.
 * <offset>.batches (ours): u32 'RKPB', u32 CRC-32C of all behind it, u32 the snapshot's CRC (it belongs to that very
 * file), i32 count, then for each producer with more than one batch: i64 id, u8 n, and n times, oldest first: i32 last
 * sequence, i64 last offset, i32 offset delta, i64 timestamp. The rest of the file, which 0.9.0 ignores, has the
 * transactions whose markers may not be replicated, oldest first: i64 first offset, i64 offset of the marker. */
#include "storage/log/producers.h"
#include "base/mem.h"
#include "protocol/batch.h"
#include "storage/log/retention.h"
#include "storage/log/retired.h"

enum {
	MAGIC = 0x70726f64,
	LAYOUT = 1,
	HEAD = 10,
	EACH = 46,
	MORE_MAGIC = 0x524b5042,
	MORE_HEAD = 16,
	MORE_EACH = 24,
	ENDED_EACH = 16
};
enum { ABORT = 0, COMMIT = 1 };
enum { ENDED_WRITTEN = 256 }; /* older ones count as part of the first that is written */
enum { SPARE_ENTRIES = 16 }; /* an array shrinks to no less */
enum { RETIRED_TAG = 0x7a, TAG_SHIFT = 56, GENERATION_SHIFT = 52 }; /* the high bits of a retired ID */
enum { RETIRED_EPOCH = -2 }; /* as the coordinator epoch, because a client can make up any ID */

struct ended {
	int64_t first, last;
};
struct st_producers {
	uint32_t magic;
	bool whole; /* read together with its companion */
	struct rk_map map;
	uint32_t retired; /* how many of them (retired.h) */
	struct st_producer **heap; /* the producers with an open transaction: a min-heap by txn_first */
	uint32_t in_txn, heap_cap;
	/* Transactions whose marker may not be replicated yet. Those that lie within another one never bound the last stable
	 * offset and are left out, so both offsets ascend. */
	struct ended *ended;
	uint32_t ended_head, ended_count, ended_cap; /* the entries before ended_head are replicated */
	int64_t tracked_from; /* ended may lack the transactions whose markers are below this offset */
	struct rk_charge *charge; /* may be NULL */
};

/* What a marker says. */
struct marker {
	bool known; /* abort or commit; other control batches are not the producers' business */
	bool aborted;
	int32_t coordinator_epoch;
};

static bool
is_retired(const struct st_producer *p)
{
	return p->coordinator_epoch == RETIRED_EPOCH && p->id >> TAG_SHIFT == RETIRED_TAG && p->txn_first < 0;
}

/* Includes the retired producers. */
static struct st_producer *
walk_all(const struct st_producers *t, const struct st_producer *p)
{
	rk_assert(t->magic == MAGIC);
	if (t->map.count == 0)
		return NULL;
	struct rk_node *n = rk_map_walk(&t->map, p == NULL ? NULL : &p->node);
	return n == NULL ? NULL : rk_of(n, struct st_producer, node);
}

struct st_producers *
st_producers_new(void)
{
	struct st_producers *t = rk_new(struct st_producers);

	t->magic = MAGIC;
	return t;
}

int64_t
st_producers_bytes(const struct st_producers *t)
{
	return t->map.count * ST_PRODUCER_BYTES + rk_map_bytes(&t->map);
}

static void
resized(struct st_producers *t)
{
	if (t->charge != NULL)
		rk_charge_set(t->charge, st_producers_bytes(t));
}

void
st_producers_charge(struct st_producers *t, struct rk_charge *charge)
{
	t->charge = charge;
	resized(t);
}

int64_t
st_producers_last_ms(const struct st_producers *t)
{
	int64_t last_ms = t->in_txn > 0 ? INT64_MAX : -1;

	for (const struct st_producer *p = NULL; t->in_txn == 0 && (p = walk_all(t, p)) != NULL;)
		last_ms = rk_max(last_ms, p->last_ms);
	return last_ms;
}

void
st_producers_clear(struct st_producers *t)
{
	rk_assert(t->magic == MAGIC);
	for (uint32_t i = 0; i < t->map.cap; i++)
		for (struct rk_node *n = t->map.slot[i], *next; n != NULL; n = next) {
			next = n->next;
			rk_mem_put(rk_of(n, struct st_producer, node));
		}
	rk_map_free(&t->map);
	rk_mem_put(t->heap);
	rk_mem_put(t->ended);
	*t = (struct st_producers){.magic = MAGIC, .charge = t->charge};
	resized(t);
}

void
st_producers_free(struct st_producers *t)
{
	if (t == NULL)
		return;
	t->charge = NULL;
	st_producers_clear(t);
	t->magic = 0;
	rk_mem_put(t);
}

static uint64_t
hash(int64_t id)
{
	return rk_hash(&id, sizeof id, 0);
}

static struct st_producer *
find(const struct st_producers *t, int64_t id)
{
	rk_assert(t->magic == MAGIC);
	if (t->map.count == 0)
		return NULL;
	for (struct rk_node *n = rk_map_first(&t->map, hash(id)); n != NULL; n = rk_map_next(n))
		if (rk_of(n, struct st_producer, node)->id == id)
			return rk_of(n, struct st_producer, node);
	return NULL;
}

const struct st_producer *
st_producers_get(const struct st_producers *t, int64_t id)
{
	return find(t, id);
}

uint32_t
st_producers_stored(const struct st_producers *t)
{
	return t->map.count;
}

uint32_t
st_producers_count(const struct st_producers *t)
{
	rk_assert(t->magic == MAGIC);
	rk_assert(t->retired <= t->map.count);
	return t->map.count - t->retired;
}

const struct st_producer *
st_producers_walk(const struct st_producers *t, const struct st_producer *p)
{
	do
		p = walk_all(t, p);
	while (p != NULL && is_retired(p));
	return p;
}

/* Sequences count from 0 to INT32_MAX and around; -1 means that there is none. */
static int32_t
seq_plus(int32_t seq, int32_t n)
{
	if (seq < 0)
		return -1;
	rk_assert(n >= 0);
	return (int32_t)(((int64_t)seq + n) % ((int64_t)INT32_MAX + 1));
}

static int32_t
seq_minus(int32_t seq, int32_t n)
{
	if (seq < 0)
		return -1;
	rk_assert(n >= 0);
	return seq >= n ? seq - n : (int32_t)((int64_t)seq - n + (int64_t)INT32_MAX + 1);
}

/* A marker's record: varint length, attributes, deltas, key (i16 version, i16 type), value (i16
 * version, i32 coordinator epoch). Markers are never compressed. */
static bool
varint(const uint8_t **p, const uint8_t *end, int64_t *v)
{
	uint64_t u = 0;

	for (uint32_t shift = 0; shift < 64 && *p < end; shift += 7) {
		uint8_t b = *(*p)++;
		u |= (uint64_t)(b & 0x7f) << shift;
		if (b < 0x80) {
			*v = (int64_t)(u >> 1) ^ -(int64_t)(u & 1);
			return true;
		}
	}
	return false;
}

static struct marker
marker_of(const uint8_t *batch, size_t len)
{
	struct marker m = {.known = false};
	const uint8_t *p = batch + KP_BATCH_HEAD, *end = batch + len;
	int64_t v, key, value;

	rk_assert(len >= KP_BATCH_HEAD);
	if (!varint(&p, end, &v) || p == end)
		return m;
	p++;
	if (!varint(&p, end, &v) || !varint(&p, end, &v) || !varint(&p, end, &key) || key < 4
	    || end - p < key)
		return m;
	int16_t type = (int16_t)rk_get16(p + 2);
	p += key;
	if (type != ABORT && type != COMMIT)
		return m;
	if (!varint(&p, end, &value) || value < 6 || end - p < value)
		return m;
	m.known = true;
	m.aborted = type == ABORT;
	m.coordinator_epoch = (int32_t)rk_get32(p + 2);
	return m;
}

static const struct st_producer_batch *
duplicate(const struct st_producer *p, int32_t first, int32_t last)
{
	rk_assert(p->count <= ST_BATCHES_KEPT);
	for (uint32_t i = 0; i < p->count; i++)
		if (p->batch[i].first_seq == first && p->batch[i].last_seq == last)
			return &p->batch[i];
	return NULL;
}

static enum rk_err
judge_marker(const struct st_producer *p, const uint8_t *b)
{
	int64_t len = kp_batch_bytes(b);
	struct marker m = marker_of(b, (size_t)rk_max(len, KP_BATCH_HEAD));

	rk_assert((kp_batch_attr(b) & KP_ATTR_CONTROL) != 0);
	if (kp_batch_producer_epoch(b) < p->epoch)
		return RK_INVALID_PRODUCER_EPOCH;
	if (m.known && m.coordinator_epoch < p->coordinator_epoch)
		return RK_TRANSACTION_COORDINATOR_FENCED;
	return RK_OK;
}

static enum rk_err
judge_sequence(const struct st_producer *p, int16_t epoch, int32_t first)
{
	if (first < 0 || p->epoch < 0)
		return RK_OK;
	if (epoch != p->epoch)
		return first == 0 ? RK_OK : RK_OUT_OF_ORDER_SEQUENCE_NUMBER;
	int32_t last = p->count == 0 ? -1 : p->batch[p->count - 1].last_seq;
	int32_t next = last < 0 ? 0 : seq_plus(last, 1);
	return first == next ? RK_OK : RK_OUT_OF_ORDER_SEQUENCE_NUMBER;
}

enum rk_err
st_producers_check(const struct st_producers *t, const void *batch, int64_t *base, int64_t *ms)
{
	const uint8_t *b = batch;
	int64_t id = kp_batch_producer(b);

	*base = *ms = -1;
	if (t == NULL)
		return RK_KAFKA_STORAGE_ERROR;
	if (id < 0)
		return RK_OK;
	const struct st_producer *p = find(t, id);
	if (p == NULL)
		return RK_OK;
	if ((kp_batch_attr(b) & KP_ATTR_CONTROL) != 0)
		return judge_marker(p, b);
	int16_t epoch = kp_batch_producer_epoch(b);
	int32_t first = kp_batch_sequence(b), delta = kp_batch_last_delta(b);
	if (first >= 0 && delta >= 0 && epoch == p->epoch) {
		const struct st_producer_batch *old = duplicate(p, first, seq_plus(first, delta));
		if (old != NULL) {
			*base = old->last_offset - old->offset_delta;
			*ms = old->ms;
			rk_assert(*base >= 0);
			return RK_DUPLICATE_SEQUENCE_NUMBER;
		}
	}
	if (epoch < p->epoch)
		return RK_INVALID_PRODUCER_EPOCH;
	enum rk_err e = judge_sequence(p, epoch, first);
	if (e == RK_OK && p->txn_first >= 0 && (kp_batch_attr(b) & KP_ATTR_TXN) == 0)
		e = RK_INVALID_TXN_STATE;
	return e;
}

static struct st_producer *
add(struct st_producers *t, int64_t id, int16_t epoch)
{
	struct st_producer *p = rk_new(struct st_producer);

	rk_assert(id >= 0 && find(t, id) == NULL);
	p->id = id;
	p->epoch = epoch;
	p->coordinator_epoch = -1;
	p->txn_first = -1;
	p->last_ms = -1;
	rk_map_add(&t->map, &p->node, hash(id));
	resized(t);
	return p;
}

/* Another epoch starts a new count. */
static struct st_producer *
take(struct st_producers *t, int64_t id, int16_t epoch)
{
	struct st_producer *p = find(t, id);

	if (p == NULL)
		return add(t, id, epoch);
	t->retired -= is_retired(p);
	if (p->coordinator_epoch == RETIRED_EPOCH)
		p->coordinator_epoch = -1;
	if (epoch != p->epoch) {
		p->epoch = epoch;
		p->count = 0;
	}
	return p;
}

static void
remember(struct st_producer *p, const struct st_producer_batch *b)
{
	if (p->count == ST_BATCHES_KEPT) {
		memmove(p->batch, p->batch + 1, (ST_BATCHES_KEPT - 1) * sizeof p->batch[0]);
		p->count--;
	}
	p->batch[p->count++] = *b;
	rk_assert(p->count <= ST_BATCHES_KEPT);
}

/* Returns the memory of an array that is mostly empty. */
static void
shrink(void **at, uint32_t count, uint32_t *cap, size_t each)
{
	if (*cap / 4 <= count + SPARE_ENTRIES)
		return;
	*cap = 2 * count + SPARE_ENTRIES;
	*at = rk_mem_grow(*at, *cap * each);
}

static void
heap_set(struct st_producers *t, uint32_t at, struct st_producer *p)
{
	t->heap[at] = p;
	p->open_at = at;
}

/* Puts the producer into the heap, which has a hole at this index. */
static void
heap_fill(struct st_producers *t, uint32_t at, struct st_producer *p)
{
	for (; at > 0 && t->heap[(at - 1) / 2]->txn_first > p->txn_first; at = (at - 1) / 2)
		heap_set(t, at, t->heap[(at - 1) / 2]);
	for (uint32_t child; (child = 2 * at + 1) < t->in_txn; at = child) {
		if (child + 1 < t->in_txn && t->heap[child + 1]->txn_first < t->heap[child]->txn_first)
			child++;
		if (t->heap[child]->txn_first >= p->txn_first)
			break;
		heap_set(t, at, t->heap[child]);
	}
	heap_set(t, at, p);
}

/* A negative offset means no transaction. */
static void
open_txn(struct st_producers *t, struct st_producer *p, int64_t first)
{
	rk_assert(p->txn_first < 0 && t->in_txn < t->map.count);
	if (first < 0)
		return;
	p->txn_first = first;
	(void)rk_mem_room((void **)&t->heap, t->in_txn, &t->heap_cap, sizeof *t->heap);
	heap_fill(t, t->in_txn++, p);
}

static void
close_txn(struct st_producers *t, struct st_producer *p)
{
	rk_assert(p->open_at < t->in_txn && t->heap[p->open_at] == p);
	p->txn_first = -1;
	if (p->open_at < --t->in_txn)
		heap_fill(t, p->open_at, t->heap[t->in_txn]);
	shrink((void **)&t->heap, t->in_txn, &t->heap_cap, sizeof *t->heap);
}

static void
add_ended(struct st_producers *t, int64_t first, int64_t last)
{
	while (t->ended_count > t->ended_head && t->ended[t->ended_count - 1].first >= first)
		t->ended_count--;
	struct ended *e = rk_mem_room((void **)&t->ended, t->ended_count, &t->ended_cap, sizeof *e);
	*e = (struct ended){first, last};
	t->ended_count++;
}

/* A replay can meet a marker before the scrub has repaired it. If its transaction stayed open, the producer's next
 * marker would decide it again. The outcome matters only where the transaction index is lost too, and the operator has
 * then accepted the loss of those records (storage/manifest/check.h). */
static bool
note_marker(struct st_producers *t, struct st_producer *p, const uint8_t *b, size_t len,
    struct st_ended *ended)
{
	struct marker m = marker_of(b, len);
	int64_t first = p->txn_first, last = kp_batch_last(b);
	bool damaged = kp_batch_sequence(b) < 0 && kp_batch_check(b, len) == RK_CORRUPT_MESSAGE;

	rk_assert((kp_batch_attr(b) & KP_ATTR_CONTROL) != 0);
	if (!m.known && !damaged)
		return false;
	if (!damaged)
		p->coordinator_epoch = m.coordinator_epoch == RETIRED_EPOCH ? -1 : m.coordinator_epoch;
	p->last_ms = kp_batch_max_ms(b);
	if (first < 0)
		return false;
	close_txn(t, p);
	if (first >= last) /* from a snapshot that does not match the log: no record precedes the marker */
		return false;
	add_ended(t, first, last);
	if (ended != NULL)
		*ended = (struct st_ended){p->id, first, last, m.aborted || damaged};
	return true;
}

bool
st_producers_note(struct st_producers *t, const void *batch, size_t len, struct st_ended *ended)
{
	const uint8_t *b = batch;
	int64_t id = kp_batch_producer(b);

	rk_assert(len >= KP_BATCH_HEAD);
	if (id < 0)
		return false;
	struct st_producer *p = take(t, id, kp_batch_producer_epoch(b));
	if ((kp_batch_attr(b) & KP_ATTR_CONTROL) != 0)
		return note_marker(t, p, b, len, ended);
	int32_t first = kp_batch_sequence(b), delta = kp_batch_last_delta(b);
	struct st_producer_batch kept = {.first_seq = first,
	    .last_seq = seq_plus(first, delta),
	    .last_offset = kp_batch_last(b),
	    .ms = kp_batch_max_ms(b),
	    .offset_delta = delta};
	remember(p, &kept);
	p->last_ms = kept.ms;
	if ((kp_batch_attr(b) & KP_ATTR_TXN) != 0 && p->txn_first < 0)
		open_txn(t, p, kp_batch_base(b));
	return false;
}

void
st_producers_close_deleted(struct st_producers *t, int64_t start, int64_t stable)
{
	while (t->in_txn > 0) {
		const struct st_producer *p = t->heap[0];
		if (p->txn_first >= stable || p->count == 0 || p->batch[p->count - 1].last_offset >= start)
			return;
		close_txn(t, take(t, p->id, p->epoch));
	}
}

void
st_producers_wrote_since(struct st_producers *t, int64_t id, int64_t ms)
{
	struct st_producer *p = find(t, id);

	if (p != NULL)
		p->last_ms = rk_max(p->last_ms, ms);
}

void
st_producers_expire(struct st_producers *t, int64_t now_ms, int64_t expire_ms)
{
	if (t == NULL)
		return;
	rk_assert(t->magic == MAGIC);
	for (uint32_t i = 0; i < t->map.cap; i++)
		for (struct rk_node *n = t->map.slot[i], *next; n != NULL; n = next) {
			struct st_producer *p = rk_of(n, struct st_producer, node);
			next = n->next;
			if (p->txn_first < 0 && p->last_ms <= now_ms - expire_ms) {
				t->retired -= is_retired(p);
				rk_map_del(&t->map, n);
				rk_mem_put(p);
			}
		}
	resized(t);
	rk_assert(t->in_txn <= t->map.count);
}

/* -1: the ID is too large to be retired. */
static int64_t
retired_id(int64_t id, int64_t generation)
{
	return id >> GENERATION_SHIFT != 0 ? -1 : (int64_t)RETIRED_TAG << TAG_SHIFT | generation << GENERATION_SHIFT | id;
}

/* Takes a free generation, or else that of the producer which has been idle longest. */
static void
retire(struct st_producers *t, const struct st_producer *p)
{
	struct st_producer *to = NULL;

	for (int generation = 0; generation < ST_RETIRED_GENERATIONS; generation++) {
		struct st_producer *old = find(t, retired_id(p->id, generation));
		if (old == NULL) {
			to = add(t, retired_id(p->id, generation), p->epoch);
			to->coordinator_epoch = RETIRED_EPOCH;
			t->retired++;
			break;
		}
		if (is_retired(old) && (to == NULL || old->last_ms < to->last_ms))
			to = old;
	}
	if (to == NULL)
		return;
	to->epoch = p->epoch;
	to->count = p->count;
	to->last_ms = p->batch[p->count - 1].ms;
	memcpy(to->batch, p->batch, sizeof p->batch);
}

void
st_producers_forget_idle(struct st_producers *t)
{
	uint32_t count = 0;

	if (t == NULL || st_producers_count(t) == 0)
		return;
	struct st_producer **idle = rk_mem_get(t->map.count * sizeof *idle);
	for (struct st_producer *p = NULL; (p = walk_all(t, p)) != NULL;)
		if (p->txn_first < 0 && !is_retired(p))
			idle[count++] = p;
	while (count > 0) {
		struct st_producer *p = idle[--count];
		rk_map_del(&t->map, &p->node);
		if (p->count > 0 && retired_id(p->id, 0) >= 0)
			retire(t, p);
		rk_mem_put(p);
	}
	rk_mem_put(idle);
	resized(t);
}

void
st_producers_retire_all(struct st_producers *t)
{
	while (t->in_txn > 0)
		close_txn(t, take(t, t->heap[0]->id, t->heap[0]->epoch));
	t->ended_head = t->ended_count = 0;
	st_producers_forget_idle(t);
}

const struct st_producer_batch *
st_producers_retired(const struct st_producers *t, const void *batch, int generation)
{
	const struct st_producer *p = t->retired == 0 ? NULL : find(t, retired_id(kp_batch_producer(batch), generation));
	int32_t first = kp_batch_sequence(batch);

	if (p == NULL || !is_retired(p) || p->epoch != kp_batch_producer_epoch(batch) || first < 0)
		return NULL;
	return duplicate(p, first, seq_plus(first, kp_batch_last_delta(batch)));
}

uint32_t
st_producers_retired_ends(const struct st_producers *t, int64_t *last)
{
	uint32_t count = 0;

	for (const struct st_producer *p = NULL; count < t->retired && (p = walk_all(t, p)) != NULL;)
		if (is_retired(p) && p->count > 0)
			last[count++] = p->batch[p->count - 1].last_offset;
	return count;
}

static bool
has_batch_below(const struct st_producer *p, int64_t offset)
{
	return p->count > 0 && p->batch[0].last_offset < offset;
}

static void
inherit(struct st_producers *t, const struct st_producer *p, int64_t below)
{
	struct st_producer *to = add(t, p->id, p->epoch);

	for (; to->count < p->count && p->batch[to->count].last_offset < below; to->count++)
		to->batch[to->count] = p->batch[to->count];
	to->last_ms = to->batch[to->count - 1].ms;
	to->coordinator_epoch = is_retired(p) ? RETIRED_EPOCH : -1;
	t->retired += is_retired(to);
}

void
st_producers_inherit(struct st_producers *t, const struct st_producers *from, int64_t below)
{
	for (const struct st_producer *p = NULL; (p = walk_all(from, p)) != NULL;)
		if (has_batch_below(p, below))
			inherit(t, p, below);
}

static int
latest_first(const void *a, const void *b)
{
	const struct st_producer *x = *(const struct st_producer *const *)a, *y = *(const struct st_producer *const *)b;

	return rk_by_i64(&y->batch[y->count - 1].last_offset, &x->batch[x->count - 1].last_offset);
}

struct rk_str
st_producers_export(const struct st_producers *from, int64_t below, struct rk_arena *a)
{
	const struct st_producer **chosen = rk_mem_get((from->map.count + 1) * sizeof *chosen);
	struct st_producers *t = st_producers_new();
	struct rk_str kafka = RK_STR_NULL, more = RK_STR_NULL;
	uint32_t count = 0;

	for (const struct st_producer *p = NULL; (p = walk_all(from, p)) != NULL;)
		if (has_batch_below(p, below))
			chosen[count++] = p;
	if (count > ST_EXPORTED_PRODUCERS)
		qsort(chosen, count, sizeof *chosen, latest_first);
	for (uint32_t i = 0; i < count && i < ST_EXPORTED_PRODUCERS; i++)
		inherit(t, chosen[i], below);
	if (count > 0)
		st_producers_write(t, a, &kafka, &more);
	st_producers_free(t);
	rk_mem_put(chosen);
	char *both = more.len < 0 ? NULL : rk_arena_raw(a, (size_t)kafka.len + (size_t)more.len);
	if (both == NULL)
		return rk_lit("");
	memcpy(both, kafka.at, (size_t)kafka.len);
	memcpy(both + kafka.len, more.at, (size_t)more.len);
	return (struct rk_str){ both, kafka.len + more.len };
}

enum rk_err
st_producers_import(struct st_producers *t, struct rk_str both)
{
	int32_t len = both.len < HEAD ? 0 : (int32_t)rk_min(HEAD + (int64_t)rk_get32(both.at + 6) * EACH, both.len);

	return st_producers_read(t, (struct rk_str){ both.at, len }, (struct rk_str){ both.at + len, both.len - len });
}

int64_t
st_producers_first_open(const struct st_producers *t)
{
	return t->in_txn == 0 ? -1 : t->heap[0]->txn_first;
}

void
st_producers_replicated(struct st_producers *t, int64_t high)
{
	while (t->ended_head < t->ended_count && t->ended[t->ended_head].last < high)
		t->ended_head++;
	uint32_t left = t->ended_count - t->ended_head;
	if (t->ended_head <= left) /* so that moving the rest takes amortized constant time */
		return;
	memmove(t->ended, t->ended + t->ended_head, left * sizeof *t->ended);
	t->ended_head = 0;
	t->ended_count = left;
	shrink((void **)&t->ended, left, &t->ended_cap, sizeof *t->ended);
}

int64_t
st_producers_first_unstable(struct st_producers *t, int64_t high)
{
	int64_t first = st_producers_first_open(t);

	st_producers_replicated(t, high);
	if (t->ended_head < t->ended_count && (first < 0 || t->ended[t->ended_head].first < first))
		first = t->ended[t->ended_head].first;
	return first;
}

void
st_producers_stable_up_to(struct st_producers *t, int64_t offset)
{
	for (uint32_t i = t->ended_head; i < t->ended_count; i++) {
		if (t->ended[i].first < offset)
			st_producers_track_from(t, t->ended[i].last + 1);
		t->ended[i].first = rk_max(t->ended[i].first, rk_min(offset, t->ended[i].last));
	}
}

void
st_producers_track_from(struct st_producers *t, int64_t offset)
{
	t->tracked_from = rk_max(t->tracked_from, offset);
}

int64_t
st_producers_tracked_from(const struct st_producers *t)
{
	return t->tracked_from;
}

static void
write_one(uint8_t *to, const struct st_producer *p)
{
	static const struct st_producer_batch none = {-1, -1, -1, -1, 0};
	const struct st_producer_batch *b = p->count > 0 ? &p->batch[p->count - 1] : &none;

	rk_assert(p->id >= 0 && p->count <= ST_BATCHES_KEPT);
	rk_put64(to, (uint64_t)p->id);
	rk_put16(to + 8, (uint16_t)p->epoch);
	rk_put32(to + 10, (uint32_t)b->last_seq);
	rk_put64(to + 14, (uint64_t)b->last_offset);
	rk_put32(to + 22, (uint32_t)b->offset_delta);
	rk_put64(to + 26, (uint64_t)p->last_ms);
	rk_put32(to + 34, (uint32_t)p->coordinator_epoch);
	rk_put64(to + 38, (uint64_t)p->txn_first);
}

static uint8_t *
write_more(uint8_t *to, const struct st_producer *p)
{
	rk_assert(p->count > 1 && p->count <= ST_BATCHES_KEPT);
	rk_put64(to, (uint64_t)p->id);
	to[8] = (uint8_t)(p->count - 1);
	to += 9;
	for (uint32_t i = 0; i + 1 < p->count; i++, to += MORE_EACH) {
		rk_put32(to, (uint32_t)p->batch[i].last_seq);
		rk_put64(to + 4, (uint64_t)p->batch[i].last_offset);
		rk_put32(to + 12, (uint32_t)p->batch[i].offset_delta);
		rk_put64(to + 16, (uint64_t)p->batch[i].ms);
	}
	return to;
}

void
st_producers_write(
    const struct st_producers *t, struct rk_arena *a, struct rk_str *kafka, struct rk_str *more)
{
	uint32_t count = 0, i = 0, ended = (uint32_t)rk_min(t->ended_count - t->ended_head, ENDED_WRITTEN);
	size_t size = HEAD + (size_t)t->map.count * EACH, size_more = MORE_HEAD + (size_t)ended * ENDED_EACH;

	for (const struct st_producer *p = walk_all(t, NULL); p != NULL;
	     p = walk_all(t, p))
		size_more += p->count > 1 ? 9 + (p->count - 1) * (size_t)MORE_EACH : 0;
	uint8_t *k = rk_arena_raw(a, size), *m = rk_arena_raw(a, size_more);
	*kafka = *more = RK_STR_NULL;
	if (k == NULL || m == NULL)
		return;
	uint8_t *at = m + MORE_HEAD;
	for (const struct st_producer *p = walk_all(t, NULL); p != NULL;
	     p = walk_all(t, p)) {
		write_one(k + HEAD + EACH * (size_t)i++, p);
		if (p->count > 1) {
			at = write_more(at, p);
			count++;
		}
	}
	for (uint32_t n = 0, from = t->ended_count - ended; n < ended; n++, at += ENDED_EACH) {
		rk_put64(at, (uint64_t)t->ended[n == 0 ? t->ended_head : from + n].first);
		rk_put64(at + 8, (uint64_t)t->ended[from + n].last);
	}
	rk_assert(i == t->map.count && (size_t)(at - m) == size_more);
	rk_put16(k, LAYOUT);
	rk_put32(k + 6, t->map.count);
	uint32_t crc = rk_crc32c(0, k + 6, size - 6);
	rk_put32(k + 2, crc);
	rk_put32(m, MORE_MAGIC);
	rk_put32(m + 8, crc);
	rk_put32(m + 12, count);
	rk_put32(m + 4, rk_crc32c(0, m + 8, size_more - 8));
	*kafka = (struct rk_str){(char *)k, (int32_t)size};
	if (t->map.count > 0)
		*more = (struct rk_str){(char *)m, (int32_t)size_more};
}

static bool
read_one(struct st_producers *t, const uint8_t *at)
{
	struct st_producer_batch b = {.last_seq = (int32_t)rk_get32(at + 10),
	    .last_offset = (int64_t)rk_get64(at + 14),
	    .offset_delta = (int32_t)rk_get32(at + 22),
	    .ms = (int64_t)rk_get64(at + 26)};
	int64_t id = (int64_t)rk_get64(at);

	if (id < 0 || b.offset_delta < 0 || (b.last_offset >= 0 && b.last_offset < b.offset_delta) || find(t, id) != NULL)
		return false;
	struct st_producer *p = add(t, id, (int16_t)rk_get16(at + 8));
	p->last_ms = b.ms;
	p->coordinator_epoch = (int32_t)rk_get32(at + 34);
	open_txn(t, p, (int64_t)rk_get64(at + 38));
	t->retired += is_retired(p);
	if (b.last_offset >= 0) {
		b.first_seq = seq_minus(b.last_seq, b.offset_delta);
		remember(p, &b);
	}
	return true;
}

/* Puts the older batches before the newest one. The file has passed its CRC, but a wrong line only
 * ends the reading: what it would have brought is what Kafka does without. */
static void
read_more(struct st_producers *t, const uint8_t *at, const uint8_t *end, uint32_t count)
{
	for (uint32_t i = 0; i < count && end - at >= 9; i++) {
		struct st_producer *p = find(t, (int64_t)rk_get64(at));
		uint32_t n = at[8];
		at += 9;
		if (p == NULL || p->count != 1 || n >= ST_BATCHES_KEPT
		    || end - at < (ptrdiff_t)n * MORE_EACH)
			return;
		struct st_producer_batch newest = p->batch[0];
		p->count = 0;
		for (; n > 0; n--, at += MORE_EACH) {
			struct st_producer_batch b = {.last_seq = (int32_t)rk_get32(at),
			    .last_offset = (int64_t)rk_get64(at + 4),
			    .offset_delta = (int32_t)rk_get32(at + 12),
			    .ms = (int64_t)rk_get64(at + 16)};
			if (b.offset_delta >= 0 && b.last_offset >= b.offset_delta) {
				b.first_seq = seq_minus(b.last_seq, b.offset_delta);
				remember(p, &b);
			}
		}
		remember(p, &newest);
	}
	rk_assert(at <= end);
	for (; end - at >= ENDED_EACH; at += ENDED_EACH) {
		int64_t first = (int64_t)rk_get64(at), last = (int64_t)rk_get64(at + 8);
		if (first >= 0 && first < last)
			add_ended(t, first, last);
	}
}

bool
st_producers_whole(const struct st_producers *t)
{
	rk_assert(t->magic == MAGIC);
	return t->whole || t->map.count == 0;
}

enum rk_err
st_producers_read(struct st_producers *t, struct rk_str kafka, struct rk_str more)
{
	const uint8_t *k = (const uint8_t *)kafka.at, *m = (const uint8_t *)more.at;

	st_producers_clear(t);
	if (kafka.len < HEAD || rk_get16(k) != LAYOUT
	    || rk_crc32c(0, k + 6, (size_t)kafka.len - 6) != rk_get32(k + 2))
		return RK_CORRUPT_MESSAGE;
	uint32_t count = rk_get32(k + 6);
	if (count > INT32_MAX / EACH || (int64_t)count * EACH != kafka.len - HEAD)
		return RK_CORRUPT_MESSAGE;
	for (uint32_t i = 0; i < count; i++)
		if (!read_one(t, k + HEAD + EACH * (size_t)i)) {
			st_producers_clear(t);
			return RK_CORRUPT_MESSAGE;
		}
	t->whole = more.len >= MORE_HEAD && rk_get32(m) == MORE_MAGIC
		   && rk_get32(m + 8) == rk_get32(k + 2)
		   && rk_crc32c(0, m + 8, (size_t)more.len - 8) == rk_get32(m + 4);
	if (t->whole)
		read_more(t, m + MORE_HEAD, m + more.len, rk_get32(m + 12));
	return RK_OK;
}

void
st_producers_complete(struct st_producers *t, const struct st_producers *recent)
{
	for (const struct st_producer *r = NULL; (r = walk_all(recent, r)) != NULL;) {
		struct st_producer *p = find(t, r->id);
		if (p == NULL || p->epoch != r->epoch || p->count != 1 || r->count <= 1
		    || p->batch[0].last_offset != r->batch[r->count - 1].last_offset)
			continue;
		p->count = r->count;
		memcpy(p->batch, r->batch, sizeof p->batch);
	}
}

void
st_producers_preload(const struct st_producers *t, int64_t id, int depth)
{
	if (depth == 0)
		rk_preload(t, sizeof *t);
	if (depth == 0 || id < 0 || t->map.count == 0)
		return;
	struct rk_node *const *link = &t->map.slot[hash(id) & (t->map.cap - 1)];
	if (depth == 3 && *link != NULL && (*link)->hash != hash(id))
		link = &(*link)->next;
	rk_preload(depth == 1 ? (const void *)link : *link, depth == 1 ? 1 : sizeof(struct st_producer));
}
