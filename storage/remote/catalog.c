/* catalog.c - see catalog.h. */
#include "storage/remote/catalog.h"
#include "base/mem.h"
#include "storage/remote/notes.h"

enum { BATCH_MAX = 64 << 20, CLAIM_GENERATIONS = 8 };

static uint64_t
hash(struct rk_uuid id, int32_t index)
{
	return rk_hash(id.id, sizeof id.id, (uint64_t)index);
}

struct st_history *
st_catalog_history(const struct st_catalog *c, struct rk_uuid topic_id, int32_t index)
{
	for (struct rk_node *n = rk_map_first(&c->histories, hash(topic_id, index)); n != NULL; n = rk_map_next(n)) {
		struct st_history *h = rk_of(n, struct st_history, node);
		if (h->partition.index == index && rk_uuid_eq(h->partition.topic_id, topic_id))
			return h;
	}
	return NULL;
}

struct st_catalog_entry *
st_catalog_entry(const struct st_catalog *c, struct rk_uuid id)
{
	for (struct rk_node *n = rk_map_first(&c->entries, hash(id, 0)); n != NULL; n = rk_map_next(n))
		if (rk_uuid_eq(rk_of(n, struct st_catalog_entry, node)->segment.id, id))
			return rk_of(n, struct st_catalog_entry, node);
	return NULL;
}

bool
st_history_has_state(const struct st_history *h, enum st_remote_state state)
{
	rk_list_each(&h->entries, m)
		if (rk_of(m, struct st_catalog_entry, link)->segment.state == state)
			return true;
	return false;
}

struct st_history *
st_catalog_add_history(struct st_catalog *c, const struct st_remote_partition *p)
{
	struct st_history *h = st_catalog_history(c, p->topic_id, p->index);

	if (h != NULL)
		return h;
	h = rk_mem_get(sizeof *h + (size_t)p->topic.len + 1);
	h->partition = *p;
	h->partition.topic.at = memcpy(h + 1, p->topic.at, (size_t)p->topic.len);
	h->version = ++c->version;
	h->shard = &c->shard[st_remote_shard(p, c->shards)];
	h->shard->items++;
	rk_list_init(&h->entries);
	rk_charge_open(&h->charge, c->ledger, RK_STATE_SEGMENTS, h->partition.topic);
	rk_map_add(&c->histories, &h->node, hash(p->topic_id, p->index));
	return h;
}

static void
set_custom(struct st_remote_segment *s, struct rk_str custom)
{
	rk_mem_put((void *)(uintptr_t)s->custom.at);
	s->custom = custom.len <= 0 ? RK_STR_NULL : (struct rk_str){ rk_mem_str(custom.at, (size_t)custom.len), custom.len };
}

void
st_catalog_add_entry(struct st_catalog *c, struct st_history *h, const struct st_remote_segment *s)
{
	size_t epochs = s->epochs.count * sizeof *s->epochs.at;
	struct rk_list *before = &h->entries;

	if (st_catalog_entry(c, s->id) != NULL)
		return;
	struct st_catalog_entry *e = rk_mem_get(sizeof *e + epochs);
	e->segment = *s;
	e->segment.partition = h->partition;
	e->segment.epochs.at = memcpy(e + 1, s->epochs.at, epochs);
	e->segment.custom = RK_STR_NULL;
	set_custom(&e->segment, s->custom);
	while (before->prev != &h->entries && rk_of(before->prev, struct st_catalog_entry, link)->segment.start > s->start)
		before = before->prev;
	rk_list_add(before, &e->link);
	rk_map_add(&c->entries, &e->node, hash(s->id, 0));
	h->count++;
	h->shard->items++;
	rk_charge_add(&h->charge, ST_REMOTE_SEGMENT_BYTES, 0);
	h->end = rk_max(h->end, s->end);
	h->version = ++c->version;
	h->swept = false;
	h->resweep_ms = 0;
}

static void
remove_entry(struct st_catalog *c, struct st_history *h, struct st_catalog_entry *e)
{
	rk_list_del(&e->link);
	rk_map_del(&c->entries, &e->node);
	set_custom(&e->segment, RK_STR_NULL);
	rk_mem_put(e);
	h->count--;
	h->shard->items--;
	rk_charge_add(&h->charge, -ST_REMOTE_SEGMENT_BYTES, 0);
}

void
st_catalog_forget(struct st_catalog *c, struct st_history *h)
{
	rk_list_each_safe(&h->entries, m, next)
		remove_entry(c, h, rk_of(m, struct st_catalog_entry, link));
	h->shard->items--;
	rk_charge_close(&h->charge);
	rk_map_del(&c->histories, &h->node);
	rk_mem_put(h->branch);
	rk_mem_put(h);
}

void
st_catalog_reset(struct st_catalog *c, struct rk_uuid topic_id, uint32_t shards)
{
	while (c->histories.count > 0)
		for (uint32_t i = 0; i < c->histories.cap; i++)
			if (c->histories.slot[i] != NULL)
				st_catalog_forget(c, rk_of(c->histories.slot[i], struct st_history, node));
	rk_map_free(&c->histories);
	rk_map_free(&c->entries);
	rk_mem_put(c->position);
	rk_mem_put(c->shard);
	rk_mem_put(c->claim);
	*c = (struct st_catalog){ .ledger = c->ledger, .topic_id = topic_id, .shards = shards, .version = c->version,
		.position = shards == 0 ? NULL : rk_mem_get(shards * sizeof *c->position),
		.shard = shards == 0 ? NULL : rk_mem_get(shards * sizeof *c->shard) };
	for (uint32_t i = 0; i < shards; i++)
		c->position[i].epoch = -1;
}

/* --- Shards */

struct st_remote_partition
st_catalog_shard_partition(const struct st_catalog *c, uint32_t shard)
{
	struct st_remote_partition p = st_catalog_claims_partition(c);

	rk_assert(shard < c->shards);
	while (st_remote_shard(&p, c->shards) != shard)
		p.index++;
	return p;
}

void
st_catalog_restart_shard(struct st_catalog *c, uint32_t shard, int64_t offset)
{
	const struct st_remote_partition claims = st_catalog_claims_partition(c);
	struct st_catalog_shard *s = &c->shard[shard];
	struct st_history **all = rk_mem_get((c->histories.count + 1) * sizeof *all);
	uint32_t count = 0;

	for (struct rk_node *n = rk_map_walk(&c->histories, NULL); n != NULL; n = rk_map_walk(&c->histories, n))
		if (rk_of(n, struct st_history, node)->shard == s)
			all[count++] = rk_of(n, struct st_history, node);
	while (count > 0)
		st_catalog_forget(c, all[--count]);
	rk_mem_put(all);
	rk_assert(s->items == 0);
	if (st_remote_shard(&claims, c->shards) == shard)
		c->claims = 0;
	*s = (struct st_catalog_shard){ .gap_end = offset, .loss_unrecorded = s->loss_unrecorded };
	c->position[shard] = (struct st_catalog_position){ offset, -1 };
	c->version++;
}

bool
st_catalog_may_lack(const struct st_catalog *c, const struct st_remote_partition *p)
{
	const struct st_history *h = st_catalog_history(c, p->topic_id, p->index);

	if (c->shards == 0)
		return false;
	const struct st_catalog_shard *s = h != NULL ? h->shard : &c->shard[st_remote_shard(p, c->shards)];
	return s->loss_unrecorded || (s->lost && (h == NULL || !h->complete));
}

static void
set_complete(struct st_catalog *c, struct st_history *h, bool complete)
{
	if (h->complete != complete)
		h->version = ++c->version;
	h->complete = complete;
}

static void
apply_shard_note(struct st_catalog *c, struct st_catalog_shard *s, struct st_note note, int64_t offset)
{
	int64_t start = note.number[ST_CHECKPOINT_START];

	if (note.kind == ST_NOTE_CHECKPOINT && s->gap_end <= start && start <= offset) {
		s->gap_end = 0;
		s->checkpoint_start = start;
		s->checkpoint_end = offset + 1;
		s->lost |= note.number[ST_CHECKPOINT_LOST] != 0;
	} else if (note.kind == ST_NOTE_LOSS) {
		s->lost = true;
		for (struct rk_node *n = rk_map_walk(&c->histories, NULL); n != NULL; n = rk_map_walk(&c->histories, n))
			if (rk_of(n, struct st_history, node)->shard == s)
				set_complete(c, rk_of(n, struct st_history, node), false);
	}
}

/* --- Claims */

struct st_remote_partition
st_catalog_claims_partition(const struct st_catalog *c)
{
	return (struct st_remote_partition){ rk_lit(ST_REMOTE_TOPIC), c->topic_id, 0 };
}

bool
st_catalog_has_claim(const struct st_catalog *c, struct rk_uuid token)
{
	for (uint32_t i = 0; i < c->claims; i++)
		if (rk_uuid_eq(c->claim[i].token, token))
			return true;
	return false;
}

int64_t
st_catalog_first_claim(const struct st_catalog *c)
{
	int64_t first = INT64_MAX;

	for (uint32_t i = 0; i < c->claims; i++)
		first = rk_min(first, c->claim[i].generation);
	return first;
}

void
st_catalog_add_claim(struct st_catalog *c, struct st_catalog_claim claim)
{
	if (c->claims == ST_CATALOG_CLAIMS_MAX)
		memmove(c->claim, c->claim + 1, --c->claims * sizeof *c->claim);
	*(struct st_catalog_claim *)rk_mem_room((void **)&c->claim, c->claims, &c->claim_cap, sizeof claim) = claim;
	c->claims++;
}

/* A claim's writer has seen the generation before it in the store, so much older claims can never count again. */
static void
apply_claim(struct st_catalog *c, const struct st_remote_record *r)
{
	uint32_t kept = 0;

	/* An unfinished checkpoint must not change the order. */
	if (r->stamp.restated && c->shards > 0 && st_catalog_has_claim(c, r->segment.id)
	    && c->shard[st_remote_shard(&r->segment.partition, c->shards)].gap_end == 0)
		return;
	for (uint32_t i = 0; i < c->claims; i++)
		if (!rk_uuid_eq(c->claim[i].token, r->segment.id) && c->claim[i].generation > r->stamp.generation - CLAIM_GENERATIONS)
			c->claim[kept++] = c->claim[i];
	c->claims = kept;
	if (r->stamp.mark == ST_MARK_CLAIM && r->stamp.generation > 0)
		st_catalog_add_claim(c, (struct st_catalog_claim){ r->stamp.generation, r->segment.id });
}

/* --- Records */

/* A writer that sees the topic tiered withdraws its deletion, because a rollback or a restore may have brought it back.
 * If that writer merely lags, the deletion is recorded again. */
static void
apply_mark(struct st_history *h, const struct st_remote_record *r)
{
	if (r->stamp.mark == ST_MARK_DELETED && h->deleted_ms == 0) {
		h->deleted_ms = rk_max(r->segment.event_ms, 1);
	} else if (r->stamp.mark == ST_MARK_RESTORED || (!r->stamp.untiered && r->stamp.metadata_offset > 0)) {
		h->deleted_ms = 0;
	} else if (r->stamp.mark == ST_MARK_REWOUND) {
		h->fence = rk_min(h->fence, 1);
		h->seen_offset = rk_min(h->seen_offset, 1);
	}
}

/* A record may arrive late. It is void once a later leader has synced, or its own writer has recorded another. */
static void
apply_branch(struct st_catalog *c, struct st_history *h, const struct st_remote_record *r)
{
	struct st_branch *b = r->stamp.metadata_offset < h->fence ? NULL : st_branch_parse(r->segment.custom);

	if (b == NULL || (h->branch != NULL && b->generation <= h->branch->generation)) {
		rk_mem_put(b);
		return;
	}
	rk_mem_put(h->branch);
	h->branch = b;
	h->version = ++c->version;
}

static void
apply_barrier(struct st_catalog *c, struct st_history *h, const struct st_remote_record *r)
{
	struct st_note note = st_note_read(&r->segment);

	apply_branch(c, h, r);
	(void)st_restore_request_read(r, &h->request);
	if (note.kind == ST_NOTE_COMPLETE)
		set_complete(c, h, true);
	if (note.kind != ST_NOTE_SUMMARY)
		return;
	if (h->shard->gap_end > 0) { /* its record may have been void; the right one follows */
		rk_mem_put(h->branch);
		h->branch = NULL;
		h->version = ++c->version;
	}
	h->end = rk_max(h->end, note.number[ST_SUMMARY_END]);
	h->deleted_end = note.number[ST_SUMMARY_DELETED_END];
	h->seen_offset = rk_max(h->seen_offset, note.number[ST_SUMMARY_SEEN_OFFSET]);
	set_complete(c, h, note.number[ST_SUMMARY_COMPLETE] != 0);
}

/* After a gap the fence was unknown, so a void record may have changed the entry. */
static void
apply_start(struct st_catalog *c, struct st_history *h, const struct st_remote_record *r)
{
	struct st_catalog_entry *e = r->stamp.restated && h->shard->gap_end > 0 ? st_catalog_entry(c, r->segment.id) : NULL;
	struct st_remote_segment s = r->segment;

	if (e != NULL && e->segment.partition.topic.at == h->partition.topic.at)
		remove_entry(c, h, e);
	s.state = r->stamp.state;
	st_catalog_add_entry(c, h, &s);
}

void
st_catalog_apply(struct st_catalog *c, const struct st_remote_record *r)
{
	const struct st_remote_segment *s = &r->segment;

	if (r->stamp.mark == ST_MARK_CLAIM || r->stamp.mark == ST_MARK_REVOKE) {
		apply_claim(c, r);
		return;
	}
	struct st_history *h = st_catalog_add_history(c, &s->partition);
	apply_mark(h, r);
	if (r->stamp.untiered && r->stamp.metadata_offset < h->fence)
		return;
	if (!r->stamp.untiered)
		h->fence = rk_max(h->fence, r->stamp.metadata_offset);
	h->seen_offset = rk_max(h->seen_offset, h->fence);
	h->restore_start = rk_max(h->restore_start, r->stamp.restore_start);
	if (rk_uuid_zero(s->id))
		apply_barrier(c, h, r);
	if (s->state == ST_COPY_STARTED) {
		apply_start(c, h, r);
		return;
	}
	struct st_catalog_entry *e = st_catalog_entry(c, s->id);
	if (e == NULL || e->segment.partition.topic.at != h->partition.topic.at || s->state <= e->segment.state
	    || (s->state == ST_DELETE_FINISHED && e->segment.state != ST_DELETE_STARTED))
		return;
	if (e->segment.state == ST_COPY_FINISHED) {
		h->deleted_end = rk_max(h->deleted_end, e->segment.end);
		e->discarded = r->stamp.untiered;
	}
	h->version = ++c->version;
	e->segment.state = s->state;
	if (s->state == ST_DELETE_FINISHED)
		remove_entry(c, h, e);
	else if (s->custom.len > 0)
		set_custom(&e->segment, s->custom);
}

static enum rk_err
consume_batch(struct st_catalog *c, uint32_t shard, const char *batch, struct rk_arena *a, st_catalog_applied *applied,
    void *arg)
{
	enum kp_codec codec = (enum kp_codec)(kp_batch_attr(batch) & KP_ATTR_CODEC);
	struct rk_str plain = { NULL, 0 };
	struct kp_records_iter it;
	struct kp_record record;
	struct st_remote_record r;

	if ((kp_batch_attr(batch) & KP_ATTR_CONTROL) != 0)
		return RK_OK;
	if (codec != KP_NONE && kp_inflate_all(codec, batch + KP_BATCH_HEAD, (size_t)kp_batch_bytes(batch) - KP_BATCH_HEAD,
	    BATCH_MAX, a, &plain) != RK_OK)
		return RK_CORRUPT_MESSAGE;
	kp_records_start(&it, batch, (const uint8_t *)plain.at, (size_t)plain.len);
	while (kp_records_next(&it, &record)) {
		enum rk_err err = record.offset < c->position[shard].next ? RK_NOT_FOUND : st_remote_record_read(&record, a, &r);
		c->invalid_records += err == RK_CORRUPT_MESSAGE;
		if (err != RK_OK)
			continue;
		st_catalog_apply(c, &r);
		apply_shard_note(c, &c->shard[shard], st_note_read(&r.segment), record.offset);
		if (applied != NULL)
			applied(arg, &r);
	}
	return it.bad || a->over ? RK_CORRUPT_MESSAGE : RK_OK;
}

enum rk_err
st_catalog_consume(struct st_catalog *c, uint32_t shard, struct rk_str batches, st_catalog_applied *applied, void *arg)
{
	struct st_catalog_position *at = &c->position[shard];
	enum rk_err err = RK_OK;
	struct rk_arena a;

	rk_assert(shard < c->shards);
	rk_arena_init(&a, 4 * (size_t)BATCH_MAX);
	for (int64_t pos = 0; batches.len - pos >= KP_BATCH_HEAD; pos += kp_batch_bytes(batches.at + pos)) {
		const char *batch = batches.at + pos;
		err = kp_batch_base(batch) > INT64_MAX / 2 ? RK_CORRUPT_MESSAGE : kp_batch_check(batch, (size_t)(batches.len - pos));
		if (err == RK_OK && kp_batch_last(batch) < at->next)
			continue;
		if (err != RK_OK || (err = consume_batch(c, shard, batch, &a, applied, arg)) != RK_OK)
			break;
		*at = (struct st_catalog_position){ kp_batch_last(batch) + 1, kp_batch_epoch(batch) };
		rk_arena_reset(&a);
	}
	rk_arena_free(&a);
	return err == RK_TRUNCATED ? RK_OK : err;
}
