/* upload.c - copies a segment to the store.
 *
 * The copy will be the only one, so one pass verifies every batch first. The same pass yields the object's checksum and
 * the offset and time index, which have no checksums on the local disk. */
#include "storage/remote/op.h"
#include "storage/remote/verify.h"

enum { READ_BYTES = 256 << 10, JOB_BYTES = 4 << 20 }; /* a read stays in the CPU's cache */
enum { INDEX_ENTRIES_MAX = 1 << 20 };

struct upload {
	struct st_remote_op op;
	struct st_verifier verifier;
	struct st_manifest manifest;
	struct rk_out index[ST_INDEXES];
	struct rk_object_request put[ST_OBJECTS];
	int stored;
	uint32_t scanned, crc;
	uint32_t interval_bytes, indexed_pos;
	int64_t max_ms, max_offset, indexed_ms;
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

static struct rk_object_request
put_of(struct rk_str bytes)
{
	uint32_t len = (uint32_t)rk_max(bytes.len, 0);

	return (struct rk_object_request){ .verb = RK_OBJECT_PUT, .data = (void *)(uintptr_t)bytes.at, .len = len,
		.crc32c = rk_crc32c(0, bytes.at, len) };
}

static void
build_objects(struct upload *u)
{
	const struct st_remote_segment *s = u->op.segment;
	struct st_manifest *m = &u->manifest;
	struct rk_out all;

	index_time(u);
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
	u->put[ST_OBJECT_LOG] = (struct rk_object_request){ .verb = RK_OBJECT_PUT, .file = u->op.file, .len = s->bytes,
		.crc32c = u->crc };
	u->put[ST_OBJECT_INDEXES] = put_of(indexes);
	u->put[ST_OBJECT_MANIFEST] = put_of(st_manifest_write(m, s, &u->op.arena));
}

static void
scan_job(struct st_remote_op *op)
{
	struct upload *u = rk_of(op, struct upload, op);
	struct st_verifier *v = &u->verifier;

	for (int64_t end = rk_min(op->segment->bytes, (int64_t)u->scanned + JOB_BYTES); u->scanned < end;) {
		uint32_t len = (uint32_t)rk_min(READ_BYTES, end - u->scanned);
		if (rk_job_read(op->file, u->scanned, op->buffer, len) != RK_OK) {
			st_op_fail(op, RK_OBJECT_LOCAL, "the local segment cannot be read at position %u", u->scanned);
			return;
		}
		st_verifier_feed(v, op->buffer, len);
		u->crc = rk_crc32c(u->crc, op->buffer, len);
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
	enum st_remote_object object = (enum st_remote_object)u->stored++;
	st_op_select(op, object);
	st_op_request(op, &u->put[object], u->stored < ST_OBJECTS ? step : NULL);
}

struct st_remote_op *
st_remote_upload(struct st_remote *r, const struct st_remote_segment *s, const struct st_export *from,
    st_remote_done *done, void *arg)
{
	const struct rk_str given[ST_INDEXES] = { [ST_INDEX_PRODUCERS] = from->producers, [ST_INDEX_EPOCHS] = from->epochs,
		[ST_INDEX_TXN] = from->aborted };
	struct upload *u = st_op_new(r, sizeof *u, s, done, arg);

	u->verifier = (struct st_verifier){ .segment = u->op.segment, .on_batch = index_batch, .arg = u };
	u->manifest = (struct st_manifest){ .log_bytes = s->bytes, .chunk_bytes = r->options.chunk_bytes };
	/* Readers download from one index entry to another, so the entries must not be far apart. */
	u->interval_bytes = (uint32_t)rk_max(rk_min(from->index_interval_bytes, READ_BYTES), s->bytes / INDEX_ENTRIES_MAX);
	u->max_ms = u->indexed_ms = -1;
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
