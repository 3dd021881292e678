/* prove.c - proves that the store has a segment intact, so that a local copy may be deleted.
 *
 * The manifest and the indexes are always read. The records are read too, unless their object still has the version
 * that its uploader has verified within the last hour: damage at rest does not change a version. Kafka and earlier
 * releases record no such version. Kafka's indexes have no checksums, so they are compared with the batches.
 * Records with gaps are always read, because the caller compares those with its log. */
#include "base/mem.h"
#include "storage/log/producers.h"
#include "storage/remote/chunks.h"
#include "storage/remote/op.h"
#include "storage/remote/verify.h"
#include "storage/tiered/compare.h"

enum { OFFSET_ENTRY = 8, TIME_ENTRY = 12, PIECE_BYTES = 4 << 20 };
enum { RECENT_MS = 3600000, CLOCK_SKEW_MS = 60000 };

struct proof {
	struct st_remote_op op;
	struct st_verifier verifier;
	struct st_outline outline;
	struct rk_str index[ST_INDEXES]; /* without checksums: the entries that no batch has matched yet */
	uint32_t pos, chunk;             /* the next ones to read */
	int64_t upload_ms;               /* when the upload began; a restore renews the time in the metadata */
	uint32_t room;
	uint8_t *stored, *scratch;
	char tail[2];
};

static void
get(struct st_remote_op *op, void *to, uint32_t pos, uint32_t len, st_op_step *next)
{
	st_op_request(op, &(struct rk_object_request){ .verb = RK_OBJECT_GET, .data = to, .pos = pos, .len = len }, next);
}

static uint32_t
stored_log_bytes(const struct st_manifest *m)
{
	return m->transformed ? st_chunk_start(m, m->chunks) : m->log_bytes;
}

static bool
expect_bytes(struct st_remote_op *op, uint32_t count)
{
	if (op->request.count != count)
		st_op_fail(op, RK_OBJECT_CORRUPT, "the object is %s than its manifest says",
		    op->request.count < count ? "shorter" : "longer");
	return op->request.count == count;
}

/* --- The records */

static void
drop_entry(struct rk_str *index, int32_t len)
{
	*index = (struct rk_str){ index->at + len, index->len - len };
}

/* An entry that matches no batch stays, and so do all later ones. */
static void
match_entries(void *arg, const uint8_t *head, uint32_t pos)
{
	struct proof *p = arg;
	struct rk_str *offsets = &p->index[ST_INDEX_OFFSET], *times = &p->index[ST_INDEX_TIME];
	struct rk_str *aborts = &p->index[ST_INDEX_TXN];
	int64_t start = p->op.segment->start, last = kp_batch_last(head);

	/* An entry of Kafka's offset index may name a later batch's offset. */
	if (offsets->len >= OFFSET_ENTRY && rk_get32(offsets->at + 4) == pos && start + rk_get32(offsets->at) >= last
	    && start + rk_get32(offsets->at) < p->op.segment->end)
		drop_entry(offsets, OFFSET_ENTRY);
	if (times->len >= TIME_ENTRY && (int64_t)rk_get64(times->at) == kp_batch_max_ms(head)
	    && start + rk_get32(times->at + 8) <= last)
		drop_entry(times, TIME_ENTRY);
	if (aborts->len < ST_ABORTED_BYTES || (kp_batch_attr(head) & KP_ATTR_CONTROL) == 0)
		return;
	struct st_aborted a = st_aborted_read(aborts->at);
	if (a.last == last && a.producer_id == kp_batch_producer(head) && a.first >= 0 && a.first <= last)
		drop_entry(aborts, ST_ABORTED_BYTES);
}

static void
add_gap(void *proof, int64_t from, int64_t to)
{
	struct proof *p = proof;

	p->outline.gaps++;
	p->outline.from = from;
	p->outline.to = to;
	p->outline.ends_with_gap = to == p->op.segment->end;
}

static void
check_end(struct proof *p)
{
	const struct st_remote_segment *s = p->op.segment;
	const struct st_verifier *v = &p->verifier;

	if (p->op.result.manifest->contiguous && (v->gaps || v->first != s->start || v->next != s->end))
		st_op_fail(&p->op, RK_OBJECT_CORRUPT, "its offsets differ from the manifest");
	if (p->index[ST_INDEX_OFFSET].len > 0 || p->index[ST_INDEX_TIME].len > 0 || p->index[ST_INDEX_TXN].len > 0)
		st_op_fail(&p->op, RK_OBJECT_CORRUPT, "its indexes do not match its batches");
}

static void
piece_job(struct st_remote_op *op)
{
	struct proof *p = rk_of(op, struct proof, op);
	const struct st_manifest *m = op->result.manifest;
	struct st_verifier *v = &p->verifier;

	if (!expect_bytes(op, (uint32_t)rk_min(op->request.len, stored_log_bytes(m) - p->pos)))
		return;
	if (!m->transformed)
		st_verifier_feed(v, p->stored, op->request.count);
	for (; p->chunk < m->chunks && m->chunk_end[p->chunk] - p->pos <= op->request.count; p->chunk++) {
		const uint8_t *plain = st_chunk_decode(m, p->chunk, p->stored + (st_chunk_start(m, p->chunk) - p->pos), p->scratch);
		if (plain == NULL) {
			st_op_fail(op, RK_OBJECT_CORRUPT, "the chunk at position %u is damaged", st_chunk_start(m, p->chunk));
			return;
		}
		st_verifier_feed(v, plain, st_chunk_plain(m, p->chunk));
	}
	p->pos += op->request.count;
	if (p->pos == stored_log_bytes(m))
		st_verifier_end(v);
	if (v->fault != NULL)
		st_op_fail(op, RK_OBJECT_CORRUPT, "the batch at position %u has %s", v->pos, v->fault);
	else if (p->pos == stored_log_bytes(m))
		check_end(p);
}

static void read_piece(struct st_remote_op *);

static void
got_piece(struct st_remote_op *op)
{
	bool last = op->request.pos + op->request.len > stored_log_bytes(op->result.manifest);

	st_op_work(op, piece_job, last ? NULL : read_piece);
}

/* The last request has one byte more, which must not exist. */
static void
read_piece(struct st_remote_op *op)
{
	struct proof *p = rk_of(op, struct proof, op);
	const struct st_manifest *m = op->result.manifest;
	uint32_t len = m->transformed ? 0 : (uint32_t)rk_min(m->log_bytes - p->pos, PIECE_BYTES);

	for (uint32_t i = p->chunk; i < m->chunks && m->chunk_end[i] - p->pos < p->room; i++)
		len = m->chunk_end[i] - p->pos;
	st_op_request(op, &(struct rk_object_request){ .verb = RK_OBJECT_GET, .data = p->stored, .pos = p->pos,
		.len = len + (p->pos + len == stored_log_bytes(m)), .part_bytes = PIECE_BYTES }, got_piece);
}

static void
read_records(struct st_remote_op *op)
{
	struct proof *p = rk_of(op, struct proof, op);
	const struct st_manifest *m = op->result.manifest;

	p->room = (uint32_t)rk_max(m->transformed ? st_chunk_stored_max(m) + 1 : 0, ST_OP_BUFFER);
	if (p->room == ST_OP_BUFFER)
		st_op_buffer(op);
	p->stored = p->room == ST_OP_BUFFER ? op->buffer : rk_arena_raw(&op->arena, p->room);
	p->scratch = m->compressed ? rk_arena_raw(&op->arena, st_chunk_plain(m, 0)) : NULL;
	p->verifier = (struct st_verifier){ .segment = op->segment, .on_batch = match_entries, .on_gap = add_gap, .arg = p,
		.damaged = &op->result.manifest->damaged };
	read_piece(op);
}

static void
got_tail(struct st_remote_op *op)
{
	if (op->request.count == 1 && op->request.version == op->result.manifest->log_version)
		st_op_finish(op);
	else
		read_records(op);
}

static void
prove_records(struct st_remote_op *op)
{
	struct proof *p = rk_of(op, struct proof, op);
	const struct st_manifest *m = op->result.manifest;
	int64_t now = rk_wall(op->remote->env);
	bool recent = p->upload_ms > now - RECENT_MS && p->upload_ms < now + CLOCK_SKEW_MS;

	st_op_select(op, ST_OBJECT_LOG);
	if (recent && m->contiguous && m->log_version != 0 && m->log_bytes > 0)
		get(op, p->tail, stored_log_bytes(m) - 1, 2, got_tail);
	else
		read_records(op);
}

/* --- The indexes */

/* What a new follower starts from. */
static bool
state_is_readable(const struct proof *p)
{
	const struct st_remote_segment *s = p->op.segment;
	struct st_producers *producers = st_producers_new();
	struct st_epochs epochs = { 0 };
	bool ok = st_producers_read(producers, p->index[ST_INDEX_PRODUCERS], RK_STR_NULL) == RK_OK
	    && st_epochs_read(&epochs, p->index[ST_INDEX_EPOCHS]) == RK_OK
	    && rk_max(st_epochs_at(&epochs, s->end - 1), 0) == st_epochs_last(&s->epochs);

	st_producers_free(producers);
	st_epochs_free(&epochs);
	return ok;
}

static void
indexes_job(struct st_remote_op *op)
{
	struct proof *p = rk_of(op, struct proof, op);
	const struct st_manifest *m = op->result.manifest;

	if (!expect_bytes(op, op->request.len - 1))
		return;
	for (int i = 0; i < ST_INDEXES; i++) {
		uint8_t *at = (uint8_t *)op->request.data + m->index[i].pos;
		struct rk_str plain = { (const char *)at, (int32_t)m->index[i].len };
		if ((m->has_crcs && rk_crc32c(0, at, m->index[i].len) != m->index[i].crc32c)
		    || (m->encrypted && plain.len > 0 && (plain = rk_unseal(&m->envelope, at, m->index[i].len)).len < 0))
			st_op_fail(op, RK_OBJECT_CORRUPT, "an index is damaged");
		if (!m->has_crcs)
			p->index[i] = plain;
		if (i == ST_INDEX_TXN && !op->segment->txn_empty) /* or else readers ignore it */
			p->outline.aborted = plain;
	}
	if (op->result.cause == RK_OBJECT_OK && !m->has_crcs && !state_is_readable(p))
		st_op_fail(op, RK_OBJECT_CORRUPT, "the producer snapshot or the leader epochs are damaged");
}

static void
got_indexes(struct st_remote_op *op)
{
	st_op_work(op, indexes_job, prove_records);
}

static void
prove_indexes(struct st_remote_op *op)
{
	const struct st_manifest *m = op->result.manifest;
	int64_t bytes = 0, end = 0;

	for (int i = 0; i < ST_INDEXES; i++) {
		bytes += m->index[i].len;
		end = rk_max(end, (int64_t)m->index[i].pos + m->index[i].len);
	}
	if (bytes != end)
		st_op_fail(op, RK_OBJECT_CORRUPT, "the indexes that it describes do not adjoin");
	st_op_select(op, ST_OBJECT_INDEXES);
	get(op, rk_arena_raw(&op->arena, (size_t)bytes + 1), 0, (uint32_t)bytes + 1, got_indexes);
}

/* --- The manifest */

static void
got_listing(struct st_remote_op *op)
{
	op->remote->listing_works = op->request.count > 0 && strcmp(op->request.entry[0].key, op->key) == 0;
	if (!op->remote->listing_works)
		st_op_fail(op, RK_OBJECT_REJECTED, "the store's listing omits the object, so lost metadata could not be recovered");
	prove_indexes(op);
}

/* A search of the store takes a segment that is not listed for deleted, so the first proof tests the listing. */
static void
prove_listing(struct st_remote_op *op)
{
	if (op->remote->listing_works)
		prove_indexes(op);
	else
		st_op_request(op, &(struct rk_object_request){ .verb = RK_OBJECT_LIST }, got_listing);
}

/* A restore depends on the description. */
static bool
check_description(struct proof *p, struct rk_str text)
{
	const struct st_remote_segment *s = p->op.segment;
	struct st_remote_segment d;
	const char *why;
	struct st_manifest *m = st_manifest_read(text, &p->op.arena, &d, &why);
	bool same = m != NULL && rk_uuid_eq(d.id, s->id) && rk_uuid_eq(d.partition.topic_id, s->partition.topic_id)
	    && rk_str_eq(d.partition.topic, s->partition.topic) && d.partition.index == s->partition.index
	    && d.start == s->start && d.end == s->end && d.max_ms == s->max_ms
	    && st_epochs_last(&d.epochs) == st_epochs_last(&s->epochs);

	p->upload_ms = same ? d.event_ms : 0;
	rk_mem_put(m);
	return same;
}

static void
manifest_job(struct st_remote_op *op)
{
	struct proof *p = rk_of(op, struct proof, op);
	struct rk_str text = { op->request.data, (int32_t)op->request.count };
	const char *why;
	struct st_manifest *m = op->result.manifest = st_manifest_read(text, &op->arena, NULL, &why);

	if (m == NULL)
		st_op_fail(op, RK_OBJECT_CORRUPT, "the manifest is unreadable: %s", why);
	else if (m->log_bytes != op->segment->bytes || (m->described && !check_description(p, text)))
		st_op_fail(op, RK_OBJECT_CORRUPT, "the manifest describes another segment");
	else if (m->encrypted && !rk_envelope_unwrap(&m->envelope, op->remote->options.keys)) /* the pair may be wrong */
		st_op_fail(op, RK_OBJECT_DENIED, "no pair in rsm.config.encryption.key.pairs decrypts the segment's key");
}

static void
got_manifest(struct st_remote_op *op)
{
	st_op_work(op, manifest_job, prove_listing);
}

struct st_remote_op *
st_remote_prove(struct st_remote *r, const struct st_remote_segment *s, st_remote_done *done, void *arg)
{
	struct proof *p = st_op_new(r, sizeof *p, s, done, arg);

	p->op.result.outline = &p->outline;
	st_op_select(&p->op, ST_OBJECT_MANIFEST);
	get(&p->op, rk_arena_raw(&p->op.arena, ST_MANIFEST_MAX), 0, ST_MANIFEST_MAX, got_manifest);
	return &p->op;
}
