/* catalog_restate.c - see restate.h. A checkpoint has each partition's summary and segments, then the claims, and then
 * the note that completes it. Partitions and segments that appear meanwhile have their own records in it. */
#include "base/mem.h"
#include "storage/remote/notes.h"
#include "storage/remote/restate.h"

struct cursor {
	uint32_t partition;
	int64_t offset; /* its segments that start below are written */
};

struct st_restatement {
	const struct st_catalog *catalog;
	uint32_t shard, count;
	int64_t start;
	struct cursor next;
	struct key {
		struct rk_uuid topic_id;
		int32_t index;
	} key[];
};

struct step {
	struct st_restate_sink *sink;
	struct kp_build batch;
	int64_t budget;
	bool failed; /* sticky */
};

struct st_restatement *
st_restate_begin(const struct st_catalog *c, uint32_t shard)
{
	struct st_restatement *w = rk_mem_get(sizeof *w + c->histories.count * sizeof w->key[0]);

	rk_assert(shard < c->shards && c->shard[shard].gap_end == 0);
	*w = (struct st_restatement){ .catalog = c, .shard = shard, .start = c->position[shard].next };
	for (struct rk_node *n = rk_map_walk(&c->histories, NULL); n != NULL; n = rk_map_walk(&c->histories, n)) {
		const struct st_history *h = rk_of(n, struct st_history, node);
		if (h->shard == &c->shard[shard])
			w->key[w->count++] = (struct key){ h->partition.topic_id, h->partition.index };
	}
	return w;
}

static void
flush(struct step *s, size_t min_bytes)
{
	if (s->batch.count == 0 || s->batch.len < min_bytes)
		return;
	struct rk_str batch = kp_build_end(&s->batch, -1, -1, -1, -1);
	s->failed = s->failed || s->sink->arena->over || !s->sink->append(s->sink, batch);
	kp_build_start(&s->batch, s->sink->arena, 0, 0, s->sink->wall_ms);
}

static void
add_barrier(struct step *s, struct st_remote_segment about, struct st_remote_stamp stamp)
{
	about.state = ST_DELETE_FINISHED;
	stamp.restated = true;
	st_remote_record_add(&s->batch, &(struct st_remote_record){ about, stamp });
}

/* The first record withdraws the topic's deletion, so the others must be in the same batch. */
static void
add_summary(struct step *s, const struct st_catalog *c, const struct st_history *h)
{
	const struct st_note note = { ST_NOTE_SUMMARY, { [ST_SUMMARY_END] = h->end, [ST_SUMMARY_DELETED_END] = h->deleted_end,
		[ST_SUMMARY_SEEN_OFFSET] = h->seen_offset, [ST_SUMMARY_COMPLETE] = h->complete } };
	char bytes[ST_NOTE_BYTES], request[ST_RESTORE_REQUEST_BYTES];

	add_barrier(s, (struct st_remote_segment){ .partition = h->partition, .custom = st_note_write(note, bytes) },
	    (struct st_remote_stamp){ .metadata_offset = h->fence, .restore_start = h->restore_start,
		.mark = ST_MARK_RESTORED });
	if (h->branch != NULL)
		add_barrier(s, (struct st_remote_segment){ .partition = h->partition,
		    .custom = st_branch_write(h->branch, s->sink->arena) }, (struct st_remote_stamp){ .metadata_offset = h->fence });
	if (h->deleted_ms > 0)
		add_barrier(s, (struct st_remote_segment){ .partition = h->partition, .event_ms = h->deleted_ms },
		    (struct st_remote_stamp){ .untiered = true, .mark = ST_MARK_DELETED });
	if (st_catalog_entry(c, h->request.segment) != NULL)
		add_barrier(s, (struct st_remote_segment){ .partition = h->partition,
		    .custom = st_restore_request_write(&h->request, request) }, (struct st_remote_stamp){ 0 });
}

static const struct st_remote_segment *
segment_at(const struct rk_list *m)
{
	return &rk_of(m, struct st_catalog_entry, link)->segment;
}

/* Kafka looks an offset up in the last finished segment that starts at or below it. A segment inside a later copy would
 * hide the rest of that copy, so only its header says that it is finished. */
static bool
is_nested(const struct rk_list *first, const struct rk_list *entry)
{
	const struct st_remote_segment *s = segment_at(entry);

	for (const struct rk_list *m = first; m != entry; m = m->next) {
		const struct st_remote_segment *outer = segment_at(m);
		if (outer->state == ST_COPY_FINISHED && outer->end > s->end && outer->event_ms >= s->event_ms
		    && st_remote_shared_end(s, &outer->epochs, outer->end) == s->end)
			return true;
	}
	return false;
}

static void
add_segment(struct step *s, const struct st_remote_segment *segment, bool nested)
{
	struct st_remote_record r = { *segment, { .restated = true, .state = segment->state } };

	r.segment.state = ST_COPY_STARTED;
	st_remote_record_add(&s->batch, &r);
	r.segment.state = segment->state;
	if (segment->state == ST_DELETE_STARTED || (segment->state == ST_COPY_FINISHED && !nested))
		st_remote_record_add(&s->batch, &r);
}

/* Each step repeats the summary: a reader may have ignored the deletion of a segment that it did not know yet. Returns
 * false if segments are left. */
static bool
add_history(struct step *s, const struct st_catalog *c, const struct st_history *h, int64_t *offset)
{
	const struct rk_list *overlapping = h->entries.next;
	int64_t from = *offset;

	add_summary(s, c, h);
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *segment = segment_at(m);
		if (segment->start < from)
			continue;
		if (s->budget <= 0 && segment->start >= *offset)
			return false;
		while (segment_at(overlapping)->end <= segment->start)
			overlapping = overlapping->next;
		flush(s, s->sink->batch_bytes);
		add_segment(s, segment, is_nested(overlapping, m));
		*offset = segment->start + 1;
		s->budget--;
	}
	return true;
}

static void
add_end(struct step *s, const struct st_restatement *w)
{
	const struct st_catalog *c = w->catalog;
	const struct st_remote_partition own = st_catalog_shard_partition(c, w->shard);
	const struct st_note note = { ST_NOTE_CHECKPOINT,
		{ [ST_CHECKPOINT_START] = w->start, [ST_CHECKPOINT_LOST] = c->shard[w->shard].lost } };
	char bytes[ST_NOTE_BYTES];

	for (uint32_t i = 0; own.index == st_catalog_claims_partition(c).index && i < c->claims; i++) {
		add_barrier(s, (struct st_remote_segment){ .partition = own, .id = c->claim[i].token },
		    (struct st_remote_stamp){ .untiered = true, .mark = ST_MARK_CLAIM, .generation = c->claim[i].generation });
		flush(s, s->sink->batch_bytes);
	}
	add_barrier(s, (struct st_remote_segment){ .partition = own, .custom = st_note_write(note, bytes) }, ST_SHARD_STAMP);
}

/* What a late record leaves of a partition that the brokers have forgotten. */
static bool
is_blank(const struct st_history *h)
{
	return h->end == 0 && h->seen_offset == 0 && h->restore_start == 0 && h->deleted_ms == 0 && h->branch == NULL;
}

enum st_restate_result
st_restate_step(struct st_restatement *w, uint32_t count, struct st_restate_sink *sink)
{
	struct step s = { .sink = sink, .budget = count };
	struct cursor at = w->next;

	rk_assert(count > 0 && w->catalog->shard[w->shard].gap_end == 0);
	kp_build_start(&s.batch, sink->arena, 0, 0, sink->wall_ms);
	for (; s.budget > 0 && at.partition < w->count; s.budget--) {
		const struct key *key = &w->key[at.partition];
		const struct st_history *h = st_catalog_history(w->catalog, key->topic_id, key->index);
		if (h == NULL || is_blank(h) || add_history(&s, w->catalog, h, &at.offset))
			at = (struct cursor){ at.partition + 1, 0 };
		flush(&s, sink->batch_bytes);
	}
	if (at.partition == w->count)
		add_end(&s, w);
	flush(&s, 0);
	if (s.failed || sink->arena->over)
		return ST_RESTATE_FAILED;
	w->next = at;
	return at.partition == w->count ? ST_RESTATE_DONE : ST_RESTATE_MORE;
}
