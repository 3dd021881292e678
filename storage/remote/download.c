/* download.c - reads and verifies a remote segment's manifest, indexes and batches. */
#include "base/direct/buffer.h"
#include "base/limits/limit.h"
#include "base/mem.h"
#include "storage/remote/chunks.h"
#include "storage/remote/op.h"
#include "storage/remote/replay.h"
#include "storage/remote/verify.h"

static void
get(struct st_remote_op *op, void *to, uint32_t pos, uint32_t len, st_op_step *next)
{
	st_op_request(op, &(struct rk_object_request){ .verb = RK_OBJECT_GET, .data = to, .pos = pos, .len = len }, next);
}

static void
expect_all(struct st_remote_op *op)
{
	if (op->request.count != op->request.len)
		st_op_fail(op, RK_OBJECT_CORRUPT, "the object is shorter than its manifest says");
}

/* In a job. A failure is no evidence of damage, because the configured key may be wrong. */
static bool
unwrap_key(struct st_remote_op *op, struct rk_envelope *e)
{
	const struct rk_keyring *keys = op->remote->options.keys;

	if (e->has_key || rk_envelope_unwrap(e, keys))
		return true;
	bool known = rk_keyring_has(keys, e->key_id);
	for (char *c = e->key_id; *c != '\0'; c++)
		*c = *c < ' ' || *c > '~' ? '?' : *c;
	if (known)
		st_op_fail(op, RK_OBJECT_DENIED, "the key pair \"%s\" does not decrypt the segment's key; set its files in "
		    "rsm.config.encryption.key.pairs to the pair that wrote the segment", e->key_id);
	else
		st_op_fail(op, RK_OBJECT_DENIED, "it is encrypted with the key pair \"%s\"; add that to "
		    "rsm.config.encryption.key.pairs", e->key_id);
	return false;
}

/* --- The manifest */

static void
manifest_job(struct st_remote_op *op)
{
	struct rk_str text = { op->request.data, (int32_t)op->request.count };
	const char *why;

	op->result.bytes = text;
	op->result.manifest = st_manifest_read(text, &op->arena, NULL, &why);
	if (op->result.manifest == NULL)
		st_op_fail(op, RK_OBJECT_CORRUPT, "the manifest is unreadable: %s", why);
	else if (op->result.manifest->log_bytes != op->segment->bytes)
		st_op_fail(op, RK_OBJECT_CORRUPT, "the manifest describes %u bytes, but the segment has %u",
		    op->result.manifest->log_bytes, op->segment->bytes);
	else if (op->result.manifest->encrypted)
		(void)unwrap_key(op, &op->result.manifest->envelope);
}

static void
got_manifest(struct st_remote_op *op)
{
	st_op_work(op, manifest_job, NULL);
}

struct st_remote_op *
st_remote_read_manifest(struct st_remote *r, const struct st_remote_segment *s, st_remote_done *done, void *arg)
{
	struct st_remote_op *op = st_op_new(r, sizeof *op, s, done, arg);

	st_op_select(op, ST_OBJECT_MANIFEST);
	get(op, rk_arena_raw(&op->arena, ST_MANIFEST_MAX), 0, ST_MANIFEST_MAX, got_manifest);
	return op;
}

/* --- An index */

struct index_read {
	struct st_remote_op op;
	bool has_crc, encrypted;
	uint32_t crc;
	struct rk_envelope envelope;
};

static void
index_job(struct st_remote_op *op)
{
	struct index_read *x = rk_of(op, struct index_read, op);

	if (x->has_crc && rk_crc32c(0, op->result.bytes.at, (size_t)op->result.bytes.len) != x->crc)
		st_op_fail(op, RK_OBJECT_CORRUPT, "an index has a wrong CRC");
	else if (x->encrypted && unwrap_key(op, &x->envelope)
	    && (op->result.bytes = rk_unseal(&x->envelope, op->request.data, op->request.count)).len < 0)
		st_op_fail(op, RK_OBJECT_CORRUPT, "an encrypted index is damaged");
}

static void
got_index(struct st_remote_op *op)
{
	expect_all(op);
	st_op_work(op, index_job, NULL);
}

struct st_remote_op *
st_remote_read_index(struct st_remote *r, const struct st_remote_segment *s, const struct st_manifest *m,
    enum st_remote_index which, st_remote_done *done, void *arg)
{
	struct index_read *x = st_op_new(r, sizeof *x, s, done, arg);
	uint32_t len = m->index[which].len;
	char *bytes = rk_arena_raw(&x->op.arena, (size_t)len + 1);

	x->encrypted = m->encrypted && len > 0;
	x->envelope = m->envelope;
	x->has_crc = m->has_crcs;
	x->crc = m->index[which].crc32c;
	x->op.result.bytes = (struct rk_str){ bytes, (int32_t)len };
	st_op_select(&x->op, ST_OBJECT_INDEXES);
	if (len == 0)
		got_index(&x->op);
	else
		get(&x->op, bytes, m->index[which].pos, len, got_index);
	return &x->op;
}

/* --- Batches */

struct download {
	struct st_remote_op op;
	struct st_remote_range range;
	struct st_verifier verifier;
	struct st_damaged_ranges damaged;
	uint32_t received, batch_cap;
	uint32_t unverified; /* the last bytes of the current request */
	bool contiguous;
	bool replayed; /* the later batches do not matter */
	/* If the segment is transformed: */
	struct st_manifest *manifest;
	uint32_t chunk, chunk_end; /* those of the current request */
	uint32_t room;             /* of stored */
	uint8_t *stored, *scratch;
};

static void
note_batch(void *arg, const uint8_t *head, uint32_t pos)
{
	struct download *d = arg;
	struct st_remote_result *r = &d->op.result;

	if (d->replayed || (d->contiguous && d->verifier.gaps))
		return;
	if (d->op.replay != NULL) {
		d->replayed = !st_replay_batch(d->op.replay, head, (uint32_t)rk_min(d->verifier.have, sizeof d->verifier.head));
		r->batches = r->batches > 0; /* only the first and the latest are kept */
	}
	struct st_batch_end *b = rk_mem_room((void **)&r->batch, r->batches, &d->batch_cap, sizeof *b);
	*b = (struct st_batch_end){ (uint32_t)(kp_batch_last(head) + 1 - d->op.segment->start),
		pos + (uint32_t)kp_batch_bytes(head) };
	r->batches++;
}

/* An entry of Kafka's index may name a later batch's offset, but never an earlier one's. */
static bool
offsets_agree(const struct download *d)
{
	const struct st_remote_segment *s = d->op.segment;
	int64_t last_of_first = s->start + d->op.result.batch[0].offset - 1;

	if (d->range.is_base)
		return d->contiguous ? d->verifier.first == d->range.indexed : d->verifier.first >= d->range.indexed;
	if (!d->contiguous)
		return d->range.pos == 0 || last_of_first <= d->range.indexed;
	return d->range.pos == 0 ? d->verifier.first == s->start : last_of_first == d->range.indexed;
}

/* Verifies the next bytes of the original segment. */
static void
accept_bytes(struct download *d, const uint8_t *bytes, uint32_t len)
{
	struct st_verifier *v = &d->verifier;
	struct st_remote_result *r = &d->op.result;

	st_verifier_feed(v, bytes, len);
	d->received += len;
	if (d->received == d->range.len)
		st_verifier_end(v);
	if (r->batches > 0 && !offsets_agree(d)) {
		st_op_fail(&d->op, RK_OBJECT_CORRUPT, "the offsets from position %u on differ from the index", d->range.pos);
		r->batches = 0;
		return;
	}
	if (d->replayed)
		return;
	if (v->unordered && !d->contiguous && r->batches > 0)
		r->batches--;
	r->damaged_pos = d->range.pos;
	if (r->batches > 0)
		r->damaged_pos = d->range.pos + (uint32_t)rk_min(r->batch[r->batches - 1].pos, d->range.len - 1);
	if (d->contiguous && v->gaps)
		st_op_fail(&d->op, RK_OBJECT_CORRUPT, "offsets are missing before position %u", r->damaged_pos);
	else if (v->fault != NULL)
		st_op_fail(&d->op, RK_OBJECT_CORRUPT, "the batch at position %u has %s", d->range.pos + v->pos, v->fault);
}

/* The target has len bytes of the range. */
static void
find_resumption(struct download *d, uint32_t len)
{
	struct st_remote_result *r = &d->op.result;
	uint32_t pos = r->damaged_pos - d->range.pos;
	int64_t next = d->op.segment->start + (r->batches == 0 ? 0 : r->batch[r->batches - 1].offset);
	uint32_t skipped = st_verifier_resume(d->op.segment, next + 1, d->op.target->bytes + pos, len - pos);

	r->resumed_pos = skipped == 0 ? 0 : r->damaged_pos + skipped;
}

/* A truncated object is reported after its last bytes are verified, so that damaged_pos is its end. */
static void
piece_job(struct st_remote_op *op)
{
	struct download *d = rk_of(op, struct download, op);
	uint32_t len = (uint32_t)rk_limit_clamp(DOWNLOAD_VERIFY_BYTES, d->unverified);

	accept_bytes(d, (uint8_t *)op->request.data + (op->request.count - d->unverified), len);
	d->unverified -= len;
	if (d->unverified == 0 && !d->replayed)
		expect_all(op);
	if (op->result.cause == RK_OBJECT_CORRUPT && op->target != NULL && (d->contiguous || !d->verifier.unordered))
		find_resumption(d, d->received + d->unverified);
}

static void
chunks_job(struct st_remote_op *op)
{
	struct download *d = rk_of(op, struct download, op);
	struct st_manifest *m = d->manifest;

	if (m->encrypted && !unwrap_key(op, &m->envelope))
		return;
	for (uint32_t i = d->chunk; i < d->chunk_end && op->result.cause == RK_OBJECT_OK && !d->replayed; i++) {
		if (m->chunk_end[i] - op->request.pos > op->request.count) {
			expect_all(op);
			return;
		}
		const uint8_t *plain = st_chunk_decode(m, i, d->stored + (st_chunk_start(m, i) - op->request.pos), d->scratch);
		uint32_t skip = d->range.pos + d->received - i * m->chunk_bytes;
		uint32_t len = (uint32_t)rk_min(st_chunk_plain(m, i) - skip, d->range.len - d->received);
		if (plain == NULL) {
			st_op_fail(op, RK_OBJECT_CORRUPT, "the chunk at position %u is damaged", st_chunk_start(m, i));
			return;
		}
		if (op->target != NULL)
			memcpy(op->target->bytes + d->received, plain + skip, len);
		accept_bytes(d, plain + skip, len);
	}
}

static void next_piece(struct st_remote_op *);

static void
got_piece(struct st_remote_op *op)
{
	struct download *d = rk_of(op, struct download, op);

	op->result.downloaded_bytes += op->request.count;
	d->unverified = d->manifest == NULL ? op->request.count : 0;
	st_op_work(op, d->manifest != NULL ? chunks_job : piece_job, next_piece);
}

/* As many of the remaining chunks as fit. */
static void
get_chunks(struct download *d)
{
	const struct st_manifest *m = d->manifest;
	uint32_t last = (d->range.pos + d->range.len - 1) / m->chunk_bytes;

	d->chunk = d->chunk_end = (d->range.pos + d->received) / m->chunk_bytes;
	uint32_t pos = st_chunk_start(m, d->chunk);
	while (d->chunk_end <= last && m->chunk_end[d->chunk_end] - pos <= d->room)
		d->chunk_end++;
	get(&d->op, d->stored, pos, st_chunk_start(m, d->chunk_end) - pos, got_piece);
}

static void
prepare_chunks(struct download *d, const struct st_manifest *m)
{
	struct rk_arena *a = &d->op.arena;

	d->room = (uint32_t)rk_max(st_chunk_stored_max(m), ST_OP_BUFFER);
	d->stored = d->room > ST_OP_BUFFER ? rk_arena_raw(a, d->room) : d->op.buffer;
	d->scratch = m->compressed ? rk_arena_raw(a, st_chunk_plain(m, 0)) : NULL;
	if (m->log_bytes != d->op.segment->bytes)
		st_op_fail(&d->op, RK_OBJECT_CORRUPT, "the manifest describes a segment of another size");
	else if ((d->manifest = rk_arena_raw(a, m->size)) != NULL)
		memcpy(d->manifest, m, m->size);
}

static void
next_piece(struct st_remote_op *op)
{
	struct download *d = rk_of(op, struct download, op);
	uint32_t left = d->range.len - d->received;

	if (op->replay != NULL && (left == 0 || d->replayed))
		st_op_work(op, st_replay_finish, NULL);
	else if (left == 0)
		st_op_finish(op);
	else if (d->unverified > 0)
		st_op_work(op, piece_job, next_piece);
	else if (d->manifest != NULL)
		get_chunks(d);
	else if (op->target != NULL)
		get(op, op->target->bytes + d->received, d->range.pos + d->received, left, got_piece);
	else
		get(op, op->buffer, d->range.pos + d->received, (uint32_t)rk_min(left, ST_OP_BUFFER), got_piece);
}

struct st_remote_op *
st_remote_download(struct st_remote *r, const struct st_remote_segment *s, const struct st_manifest *m,
    struct st_remote_range range, struct rk_buffer *to, st_remote_done *done, void *arg)
{
	struct download *d = st_op_new(r, sizeof *d, s, done, arg);

	rk_assert(range.len > 0 && (uint64_t)range.pos + range.len <= s->bytes);
	rk_assert(to == NULL || range.len <= to->size);
	d->range = range;
	d->op.result.damaged_pos = range.pos;
	d->op.target = to;
	d->contiguous = m->contiguous;
	d->verifier = (struct st_verifier){ .segment = d->op.segment, .on_batch = note_batch, .arg = d };
	if (range.len == s->bytes) { /* a shorter range has no known damage */
		d->damaged = m->damaged;
		d->verifier.damaged = &d->damaged;
	}
	st_op_select(&d->op, ST_OBJECT_LOG);
	if (to != NULL)
		rk_buffer_hold(to);
	if (to == NULL || m->transformed)
		st_op_buffer(&d->op);
	if (m->transformed)
		prepare_chunks(d, m);
	next_piece(&d->op);
	return &d->op;
}

struct st_remote_op *
st_remote_replay(struct st_remote *r, const struct st_remote_segment *s, const struct st_manifest *m,
    const struct st_replay_range *range, st_remote_done *done, void *arg)
{
	struct st_remote_op *op = st_remote_download(r, s, m, (struct st_remote_range){ .len = s->bytes }, NULL, done, arg);

	op->replay = st_replay_new(range); /* its first job follows a response */
	return op;
}
