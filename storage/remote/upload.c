/* upload.c - copies a segment to the store.
 *
 * The copy will be the only one, so one pass verifies every batch first. The same pass yields the object's checksum and
 * the offset and time index, which have no checksums on the local disk.
 *
 * A transformed segment is encoded twice: in that pass for its size and checksum, and again while it is sent. That
 * needs neither memory for a whole segment nor space on a disk that only this upload can free.
 *
 * Each object is verified in the store before the next is sent, so a manifest exists only for intact objects. */
#include "base/crc.h"
#include "storage/remote/chunks.h"
#include "storage/remote/op.h"
#include "storage/remote/verify.h"

enum { READ_BYTES = 256 << 10, JOB_BYTES = 4 << 20 }; /* a read stays in the CPU's cache */
enum { INDEX_ENTRIES_MAX = 1 << 20, CHUNKS_MAX = 1 << 16 };

struct upload {
	struct st_remote_op op;
	struct st_verifier verifier;
	struct st_manifest *manifest;
	struct rk_out index[ST_INDEXES];
	struct rk_object_request put[ST_OBJECTS];
	int stored;
	uint32_t scanned;
	uint32_t summed, part_bytes, *part_crc; /* of the stored bytes */
	uint32_t interval_bytes, indexed_pos;
	int64_t max_ms, max_offset, indexed_ms;
	/* If the segment is transformed: */
	uint8_t *encoded;
	uint32_t encoded_chunk;
	uint32_t *chunk_crc; /* of the stored bytes, in the first pass */
};

static void
index_time(struct upload *u)
{
	if (u->max_ms <= u->indexed_ms)
		return;
	uint8_t *entry = rk_out_room(&u->index[ST_INDEX_TIME], 12);
	rk_put64(entry, (uint64_t)u->max_ms);
	rk_put32(entry + 8, (uint32_t)(u->max_offset - u->op.segment->start));
	u->indexed_ms = u->max_ms;
}

static void
index_batch(void *arg, const uint8_t *head, uint32_t pos)
{
	struct upload *u = arg;

	if (kp_batch_max_ms(head) > u->max_ms) {
		u->max_ms = kp_batch_max_ms(head);
		u->max_offset = kp_batch_last(head);
	}
	if (pos - u->indexed_pos <= u->interval_bytes)
		return;
	uint8_t *entry = rk_out_room(&u->index[ST_INDEX_OFFSET], 8);
	rk_put32(entry, (uint32_t)(kp_batch_last(head) - u->op.segment->start));
	rk_put32(entry + 4, pos);
	u->indexed_pos = pos;
	index_time(u);
}

static void
sum_parts(struct upload *u, const uint8_t *bytes, uint32_t len)
{
	for (uint32_t n; len > 0; bytes += n, len -= n, u->summed += n) {
		uint32_t *crc = &u->part_crc[u->summed / u->part_bytes];
		n = (uint32_t)rk_min(len, u->part_bytes - u->summed % u->part_bytes);
		*crc = rk_crc32c(*crc, bytes, n);
	}
}

static uint32_t
whole_crc(const struct upload *u)
{
	uint32_t crc = 0;

	for (int64_t pos = 0; pos < u->summed; pos += u->part_bytes)
		crc = rk_crc32c_join(crc, u->part_crc[pos / u->part_bytes], (uint32_t)rk_min(u->part_bytes, u->summed - pos));
	return crc;
}

static struct rk_object_request
put_of(struct rk_str bytes)
{
	uint32_t len = (uint32_t)rk_max(bytes.len, 0);

	return (struct rk_object_request){ .verb = RK_OBJECT_PUT, .data = (void *)(uintptr_t)bytes.at, .len = len,
		.crc32c = rk_crc32c(0, bytes.at, len) };
}

/* On the store's thread. A chunk that has changed on the disk is not released, because its IV would be used twice. */
static bool
fill(struct rk_object_request *q, uint32_t pos, void *to, uint32_t len)
{
	struct upload *u = rk_of(q, struct upload, op.request);
	const struct st_manifest *m = u->manifest;
	uint32_t i = u->encoded_chunk < m->chunks && pos >= st_chunk_start(m, u->encoded_chunk) ? u->encoded_chunk : 0;

	for (uint32_t n; len > 0; pos += n, len -= n) {
		while (pos >= m->chunk_end[i])
			i++;
		if (i != u->encoded_chunk) {
			u->encoded_chunk = m->chunks;
			if (rk_job_read(u->op.file, (uint64_t)i * m->chunk_bytes, u->op.buffer, st_chunk_plain(m, i)) != RK_OK
			    || st_chunk_encode(m, i, u->op.buffer, u->encoded) != st_chunk_stored(m, i)
			    || rk_crc32c(0, u->encoded, st_chunk_stored(m, i)) != u->chunk_crc[i])
				return false;
			u->encoded_chunk = i;
		}
		n = (uint32_t)rk_min(len, m->chunk_end[i] - pos);
		to = mempcpy(to, u->encoded + (pos - st_chunk_start(m, i)), n);
	}
	return true;
}

static void
encrypt_indexes(struct upload *u)
{
	struct rk_arena *a = &u->op.arena;
	bool ok = rk_envelope_wrap(&u->manifest->envelope, u->op.remote->options.keys);

	for (uint32_t i = 0; ok && i < ST_INDEXES; i++) {
		struct rk_str plain = rk_out_flat(&u->index[i], a);
		if (plain.len <= 0)
			continue;
		uint8_t *sealed = rk_arena_raw(a, (size_t)plain.len + RK_SEAL_EXTRA);
		ok = sealed != NULL && rk_seal(&u->manifest->envelope, i, plain.at, (uint32_t)plain.len, sealed);
		rk_out_init(&u->index[i], a);
		if (ok)
			rk_out_put(&u->index[i], sealed, (uint32_t)plain.len + RK_SEAL_EXTRA);
	}
	if (!ok)
		st_op_fail(&u->op, RK_OBJECT_LOCAL, "OpenSSL failed to encrypt the segment");
}

static void
build_objects(struct upload *u)
{
	const struct st_remote_segment *s = u->op.segment;
	struct st_manifest *m = u->manifest;
	struct rk_out all;

	index_time(u);
	if (m->encrypted)
		encrypt_indexes(u);
	rk_out_init(&all, &u->op.arena);
	for (int i = 0; i < ST_INDEXES; i++) {
		m->index[i].pos = (uint32_t)all.bytes;
		m->index[i].len = (uint32_t)u->index[i].bytes;
		rk_out_join(&all, &u->index[i]);
	}
	struct rk_str indexes = rk_out_flat(&all, &u->op.arena);
	for (int i = 0; i < ST_INDEXES && indexes.len >= 0; i++)
		m->index[i].crc32c = rk_crc32c(0, indexes.at + m->index[i].pos, m->index[i].len);
	m->contiguous = !u->verifier.gaps && u->verifier.first == s->start && u->verifier.next == s->end;
	u->put[ST_OBJECT_LOG] = (struct rk_object_request){ .verb = RK_OBJECT_PUT, .len = u->summed, .crc32c = whole_crc(u),
		.file = m->transformed ? NULL : u->op.file, .fill = m->transformed ? fill : NULL, .part_crc32c = u->part_crc,
		.part_bytes = u->part_bytes };
	u->put[ST_OBJECT_INDEXES] = put_of(indexes);
}

/* When the records are verified in the store. */
static void
manifest_job(struct st_remote_op *op)
{
	struct upload *u = rk_of(op, struct upload, op);

	u->manifest->log_version = op->put.version;
	u->put[ST_OBJECT_MANIFEST] = put_of(st_manifest_write(u->manifest, op->segment, &op->arena));
	u->op.result.bytes = st_op_custom_metadata(&u->op,
	    (int64_t)u->put[ST_OBJECT_LOG].len + u->put[ST_OBJECT_INDEXES].len + u->put[ST_OBJECT_MANIFEST].len);
}

static void
choose_format(struct upload *u)
{
	const struct st_remote_options *o = &u->op.remote->options;
	struct st_manifest *m = u->manifest;
	uint8_t head[KP_BATCH_HEAD];

	m->compressed = o->compress && m->log_bytes > 0 && !(o->skip_compressed
	    && rk_job_read(u->op.file, 0, head, sizeof head) == RK_OK && (kp_batch_attr(head) & KP_ATTR_CODEC) != KP_NONE);
	m->transformed = m->compressed || m->encrypted;
	if (m->transformed) {
		u->encoded = rk_arena_raw(&u->op.arena, st_chunk_stored_max(m));
		u->chunk_crc = rk_arena_get(&u->op.arena, m->chunks, sizeof *u->chunk_crc);
	}
	uint64_t stored_max = m->transformed ? (uint64_t)m->chunks * st_chunk_stored_max(m) : m->log_bytes;
	u->part_crc = rk_arena_get(&u->op.arena, stored_max / u->part_bytes + 1, sizeof *u->part_crc);
}

static bool
measure_chunk(struct upload *u)
{
	uint32_t i = u->encoded_chunk = u->scanned / u->manifest->chunk_bytes;
	uint32_t len = u->op.arena.over ? 0 : st_chunk_encode(u->manifest, i, u->op.buffer, u->encoded);

	if (!st_chunk_place(u->manifest, i, len)) {
		st_op_fail(&u->op, RK_OBJECT_LOCAL, "out of memory");
		return false;
	}
	u->chunk_crc[i] = rk_crc32c(0, u->encoded, len);
	sum_parts(u, u->encoded, len);
	return true;
}

static void
scan_job(struct st_remote_op *op)
{
	struct upload *u = rk_of(op, struct upload, op);
	struct st_verifier *v = &u->verifier;
	const struct st_manifest *m = u->manifest;

	if (u->scanned == 0)
		choose_format(u);
	if (op->arena.over)
		return;
	for (int64_t end = rk_min(op->segment->bytes, (int64_t)u->scanned + JOB_BYTES); u->scanned < end;) {
		uint32_t len = (uint32_t)rk_min(m->transformed ? m->chunk_bytes : READ_BYTES, m->log_bytes - u->scanned);
		if (rk_job_read(op->file, u->scanned, op->buffer, len) != RK_OK) {
			st_op_fail(op, RK_OBJECT_LOCAL, "the local segment cannot be read at position %u", u->scanned);
			return;
		}
		st_verifier_feed(v, op->buffer, len);
		if (!m->transformed)
			sum_parts(u, op->buffer, len);
		else if (!measure_chunk(u))
			return;
		u->scanned += len;
	}
	if (u->scanned == op->segment->bytes)
		st_verifier_end(v);
	if (v->fault != NULL) {
		op->result.damaged_offset = rk_max(v->next, op->segment->start);
		op->result.damaged_pos = v->pos;
		st_op_fail(op, RK_OBJECT_LOCAL, "the local segment's batch at position %u has %s", v->pos, v->fault);
	} else if (u->scanned == op->segment->bytes) {
		build_objects(u);
	}
}

static void
step(struct st_remote_op *op)
{
	struct upload *u = rk_of(op, struct upload, op);

	if (u->scanned < op->segment->bytes) {
		st_op_work(op, scan_job, step);
		return;
	}
	if (u->stored == ST_OBJECT_LOG + 1 && u->put[ST_OBJECT_MANIFEST].len == 0) {
		st_op_work(op, manifest_job, step);
		return;
	}
	enum st_remote_object object = (enum st_remote_object)u->stored++;
	st_op_select(op, object);
	st_op_put(op, &u->put[object], u->stored < ST_OBJECTS ? step : NULL);
}

bool
st_remote_may_be_stored(const struct st_remote_op *upload)
{
	return ((const struct upload *)upload)->stored == ST_OBJECTS;
}

/* Every upload has a data key of its own. NULL: the arena is full. */
static struct st_manifest *
new_manifest(struct st_remote_op *op)
{
	const struct st_remote_options *o = &op->remote->options;
	struct st_manifest m = { .log_bytes = op->segment->bytes, .chunk_bytes = o->chunk_bytes };

	m.encrypted = m.envelope.has_key = o->key_id[0] != '\0';
	strcpy(m.envelope.key_id, o->key_id);
	for (size_t i = 0; m.encrypted && i < sizeof m.envelope.key; i += 8) {
		rk_put64(m.envelope.key + i, rk_chance(op->remote->env));
		rk_put64(m.envelope.aad + i, rk_chance(op->remote->env));
	}
	if (m.encrypted || o->compress) { /* a chunk must fit the buffer, and their list the manifest */
		m.chunk_bytes = (uint32_t)rk_max(rk_min(m.chunk_bytes, JOB_BYTES), m.log_bytes / CHUNKS_MAX + 1);
		m.chunks = (m.log_bytes + m.chunk_bytes - 1) / m.chunk_bytes;
	}
	void *room = rk_arena_raw(&op->arena, sizeof m + m.chunks * sizeof *m.chunk_end);
	return room == NULL ? NULL : memcpy(room, &m, sizeof m);
}

struct st_remote_op *
st_remote_upload(struct st_remote *r, const struct st_remote_segment *s, const struct st_export *from,
    const struct st_damaged_ranges *damaged, st_remote_done *done, void *arg)
{
	const struct rk_str given[ST_INDEXES] = { [ST_INDEX_PRODUCERS] = from->producers, [ST_INDEX_EPOCHS] = from->epochs,
		[ST_INDEX_TXN] = from->aborted };
	struct upload *u = st_op_new(r, sizeof *u, s, done, arg);

	u->verifier = (struct st_verifier){ .segment = u->op.segment, .on_batch = index_batch, .arg = u, .sums_damage = true };
	u->manifest = new_manifest(&u->op);
	if (u->manifest != NULL) {
		u->manifest->damaged = *damaged;
		u->verifier.damaged = &u->manifest->damaged;
	}
	/* Readers download from one index entry to another, so the entries must not be far apart. */
	u->interval_bytes = (uint32_t)rk_max(rk_min(from->index_interval_bytes, READ_BYTES), s->bytes / INDEX_ENTRIES_MAX);
	u->max_ms = u->indexed_ms = -1;
	u->part_bytes = r->objects->part_bytes > 0 ? r->objects->part_bytes : UINT32_MAX;
	for (int i = 0; i < ST_INDEXES; i++) {
		rk_out_init(&u->index[i], &u->op.arena);
		if (given[i].len > 0)
			rk_out_put(&u->index[i], given[i].at, (uint32_t)given[i].len);
	}
	st_op_select(&u->op, ST_OBJECT_LOG);
	st_op_hold(&u->op, from->file);
	st_op_buffer(&u->op);
	st_op_work(&u->op, scan_job, step);
	return &u->op;
}
