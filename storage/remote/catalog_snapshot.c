/* catalog_snapshot.c - a catalog as bytes. Numbers are zigzag varints, and strings have their length in front.
 *
 *	snapshot   CRC-32C of the rest, version, topic ID, count, shard..., count, claim..., count, history...
 *	shard      next, epoch, gap_end, checkpoint_start, checkpoint_end, lost, loss_unrecorded
 *	claim      generation, token
 *	history    name, topic ID, branch, index, end, deleted_end, fence, seen_offset, restore_start, deleted_ms,
 *	           complete, restore request, count, segment...
 *	segment    ID, start, end, max_ms, event_ms, broker, bytes, state, txn_empty, log_start, custom, count,
 *	           (epoch, start)... */
#include "storage/remote/catalog.h"

enum { FORMAT = 5, CRC_BYTES = 4, VARINT_MAX = 10 };

static void
put(struct rk_out *out, int64_t value)
{
	uint8_t bytes[VARINT_MAX];

	rk_out_put(out, bytes, kp_put_varlong(bytes, value));
}

static void
put_bytes(struct rk_out *out, const void *at, int32_t len)
{
	put(out, rk_max(len, 0));
	if (len > 0)
		rk_out_put(out, at, (uint32_t)len);
}

static void
put_segment(struct rk_out *out, const struct st_remote_segment *s)
{
	const int64_t field[] = { s->start, s->end, s->max_ms, s->event_ms, s->broker, s->bytes, s->state, s->txn_empty,
		s->log_start };
	uint8_t bytes[rk_countof(field) * VARINT_MAX];
	uint32_t len = 0;

	put_bytes(out, s->id.id, sizeof s->id);
	for (size_t i = 0; i < rk_countof(field); i++)
		len += kp_put_varlong(bytes + len, field[i]);
	rk_out_put(out, bytes, len);
	put_bytes(out, s->custom.at, s->custom.len);
	put(out, s->epochs.count);
	for (uint32_t i = 0; i < s->epochs.count; i++) {
		put(out, s->epochs.at[i].epoch);
		put(out, s->epochs.at[i].start);
	}
}

static void
put_history(struct rk_out *out, const struct st_history *h)
{
	const int64_t field[] = { h->partition.index, h->end, h->deleted_end, h->fence, h->seen_offset, h->restore_start,
		h->deleted_ms, h->complete };
	char request[ST_RESTORE_REQUEST_BYTES];

	put_bytes(out, h->partition.topic.at, h->partition.topic.len);
	put_bytes(out, h->partition.topic_id.id, sizeof h->partition.topic_id);
	struct rk_str branch = h->branch == NULL ? RK_STR_NULL : st_branch_write(h->branch, out->arena);
	put_bytes(out, branch.at, branch.len);
	for (size_t i = 0; i < rk_countof(field); i++)
		put(out, field[i]);
	put_bytes(out, st_restore_request_write(&h->request, request).at,
	    rk_uuid_zero(h->request.segment) ? 0 : sizeof request);
	put(out, h->count);
}

void
st_catalog_save_begin(struct st_catalog_writer *w, const struct st_catalog *c, struct rk_arena *a)
{
	struct rk_out *out = &w->out;

	*w = (struct st_catalog_writer){ .catalog = c, .history = rk_map_walk(&c->histories, NULL) };
	rk_out_init(out, a);
	rk_put32(rk_out_room(out, CRC_BYTES), 0);
	put(out, FORMAT);
	put_bytes(out, c->topic_id.id, sizeof c->topic_id);
	put(out, c->shards);
	for (uint32_t i = 0; i < c->shards; i++) {
		put(out, c->position[i].next);
		put(out, c->position[i].epoch);
		put(out, c->shard[i].gap_end);
		put(out, c->shard[i].checkpoint_start);
		put(out, c->shard[i].checkpoint_end);
		put(out, c->shard[i].lost);
		put(out, c->shard[i].loss_unrecorded);
	}
	put(out, c->claims);
	for (uint32_t i = 0; i < c->claims; i++) {
		put(out, c->claim[i].generation);
		put_bytes(out, c->claim[i].token.id, sizeof c->claim[i].token);
	}
	put(out, c->histories.count);
}

bool
st_catalog_save_step(struct st_catalog_writer *w, uint32_t count)
{
	for (; count > 0 && w->history != NULL; count--) {
		const struct st_history *h = rk_of(w->history, struct st_history, node);
		if (w->entry == NULL)
			put_history(&w->out, h);
		else
			put_segment(&w->out, &rk_of(w->entry, struct st_catalog_entry, link)->segment);
		w->entry = w->entry == NULL ? h->entries.next : w->entry->next;
		if (w->entry == &h->entries) {
			w->history = rk_map_walk(&w->catalog->histories, w->history);
			w->entry = NULL;
		}
	}
	return w->history == NULL;
}

struct rk_str
st_catalog_save_end(struct st_catalog_writer *w)
{
	struct rk_str all = rk_out_flat(&w->out, w->out.arena);

	rk_assert(w->history == NULL);
	if (all.len > 0)
		rk_put32((void *)(uintptr_t)all.at, rk_crc32c(0, all.at + CRC_BYTES, (size_t)all.len - CRC_BYTES));
	return all;
}

struct rk_str
st_catalog_save(const struct st_catalog *c, struct rk_arena *a)
{
	struct st_catalog_writer w;

	st_catalog_save_begin(&w, c, a);
	(void)st_catalog_save_step(&w, UINT32_MAX);
	return st_catalog_save_end(&w);
}

struct cursor {
	const uint8_t *at, *end;
	bool bad; /* sticky */
};

static int64_t
get(struct cursor *in, int64_t min, int64_t max)
{
	int64_t value = 0;

	in->bad = in->bad || !kp_varlong(&in->at, in->end, &value) || value < min || value > max;
	return in->bad ? 0 : value;
}

/* A length or count, which cannot exceed the bytes after it. */
static uint32_t
get_count(struct cursor *in)
{
	int64_t count = get(in, 0, INT32_MAX);

	in->bad |= count > in->end - in->at;
	return in->bad ? 0 : (uint32_t)count;
}

static struct rk_str
get_bytes(struct cursor *in)
{
	uint32_t len = get_count(in);

	in->at += len;
	return (struct rk_str){ (const char *)in->at - len, (int32_t)len };
}

static struct rk_uuid
get_id(struct cursor *in)
{
	struct rk_str bytes = get_bytes(in);
	struct rk_uuid id = { { 0 } };

	in->bad |= bytes.len != sizeof id;
	if (!in->bad)
		memcpy(id.id, bytes.at, sizeof id);
	return id;
}

/* Reuses the memory of s->epochs. */
static bool
get_segment(struct cursor *in, struct st_remote_segment *s)
{
	s->id = get_id(in);
	s->start = get(in, 0, INT64_MAX);
	s->end = get(in, 0, INT64_MAX);
	s->max_ms = get(in, INT64_MIN, INT64_MAX);
	s->event_ms = get(in, INT64_MIN, INT64_MAX);
	s->broker = (int32_t)get(in, INT32_MIN, INT32_MAX);
	s->bytes = (uint32_t)get(in, 0, INT32_MAX);
	s->state = (enum st_remote_state)get(in, ST_COPY_STARTED, ST_DELETE_STARTED);
	s->txn_empty = get(in, 0, 1);
	s->log_start = get(in, 0, s->end);
	s->custom = get_bytes(in);
	s->epochs.count = 0;
	for (uint32_t left = get_count(in); left > 0 && !in->bad; left--) {
		int32_t epoch = (int32_t)get(in, 0, INT32_MAX);
		st_epochs_begin(&s->epochs, epoch, get(in, 0, INT64_MAX));
	}
	in->bad |= !st_remote_segment_valid(s);
	return !in->bad;
}

static void
get_history(struct cursor *in, struct st_catalog *c)
{
	struct st_remote_segment s = { .partition.topic = get_bytes(in) };

	s.partition.topic_id = get_id(in);
	struct rk_str branch = get_bytes(in);
	s.partition.index = (int32_t)get(in, 0, INT32_MAX);
	in->bad |= !st_remote_name_valid(s.partition.topic) || c->shards == 0;
	if (in->bad)
		return;
	struct st_history *h = st_catalog_add_history(c, &s.partition);
	h->branch = h->branch ?: st_branch_parse(branch);
	int64_t *const field[] = { &h->end, &h->deleted_end, &h->fence, &h->seen_offset, &h->restore_start,
		&h->deleted_ms };
	for (size_t i = 0; i < rk_countof(field); i++)
		*field[i] = get(in, 0, INT64_MAX);
	h->complete = get(in, 0, 1);
	(void)st_restore_request_read(&(struct st_remote_record){ .segment.custom = get_bytes(in) }, &h->request);
	for (uint32_t left = get_count(in); left > 0 && get_segment(in, &s); left--)
		st_catalog_add_entry(c, h, &s);
	st_epochs_free(&s.epochs);
}

bool
st_catalog_load(struct st_catalog *c, struct rk_str all)
{
	const struct rk_uuid none = { { 0 } };

	st_catalog_reset(c, none, 0);
	if (all.len < CRC_BYTES || rk_get32(all.at) != rk_crc32c(0, all.at + CRC_BYTES, (size_t)all.len - CRC_BYTES))
		return false;
	struct cursor in = { (const uint8_t *)all.at + CRC_BYTES, (const uint8_t *)all.at + all.len, false };
	(void)get(&in, FORMAT, FORMAT);
	struct rk_uuid topic_id = get_id(&in);
	st_catalog_reset(c, topic_id, get_count(&in));
	for (uint32_t i = 0; i < c->shards; i++) {
		c->position[i].next = get(&in, 0, INT64_MAX);
		c->position[i].epoch = (int32_t)get(&in, INT32_MIN, INT32_MAX);
		c->shard[i].gap_end = get(&in, 0, INT64_MAX);
		c->shard[i].checkpoint_start = get(&in, 0, INT64_MAX);
		c->shard[i].checkpoint_end = get(&in, 0, INT64_MAX);
		c->shard[i].lost = get(&in, 0, 1);
		c->shard[i].loss_unrecorded = get(&in, 0, 1);
	}
	for (uint32_t left = get_count(&in); left > 0 && !in.bad; left--) {
		int64_t generation = get(&in, 1, INT64_MAX);
		st_catalog_add_claim(c, (struct st_catalog_claim){ generation, get_id(&in) });
	}
	for (uint32_t left = get_count(&in); left > 0 && !in.bad; left--)
		get_history(&in, c);
	if (in.bad)
		st_catalog_reset(c, none, 0);
	return !in.bad;
}
