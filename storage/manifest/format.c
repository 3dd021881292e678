/* format.c - the bytes of the manifest. See manifest.h.
 *
 * A copy is a sequence of frames, each of which begins at a block, so that no write touches an earlier frame:
 *
 *	u32 CRC-32C of the rest, u32 length of the message, u64 number of the edit, u16 version, the message
 *
 * The message is in protocol/schema/dir_manifest.kp. The first one is a snapshot of all accounts, and each later one
 * replaces the directory's state and some accounts. Of a log's segments, it keeps those from first_base to before
 * changed_base, and the kept_last last ones, and puts its own between them. Its epochs are null if they have not
 * changed. An empty account stands for a log that is gone.
 *
 * Each CRC continues the previous one, and the first continues that of the directory's ID. So the frames end at the
 * first one that is torn, damaged, left from before the snapshot, or another directory's. */
#include "storage/log/log_in.h"
#include "base/mem.h"

enum { FORMAT = 0, HEADER = 18, MESSAGE_MAX = 1 << 30 };

static uint32_t
first_crc(const struct st_dir *d)
{
	return rk_crc32c(0, d->id.id, sizeof d->id.id);
}

/* --- writing */

static struct kp_dir_manifest_logs
record_of(const struct st_entry *e, bool whole, struct rk_arena *a)
{
	const struct st_listing *x = &e->listed;
	int64_t changed_base = whole ? 0 : x->changed_base;
	uint32_t from = st_listing_find(x, changed_base);
	uint32_t end = whole ? x->count : (uint32_t)rk_max(from, x->count - x->kept_last);
	int32_t count = whole || e->epochs_changed ? (int32_t)e->epochs.count : -1;
	struct kp_dir_manifest_logs_epochs *epochs = count > 0 ? rk_arena_get(a, (size_t)count, sizeof *epochs) : NULL;

	for (int32_t i = 0; epochs != NULL && i < count; i++)
		epochs[i] = (struct kp_dir_manifest_logs_epochs){.epoch = e->epochs.at[i].epoch, .start = e->epochs.at[i].start,
		    .id = e->epochs.at[i].id};
	return (struct kp_dir_manifest_logs){.topic = {e->topic, e->topic_len}, .partition = e->partition,
	    .topic_id = e->topic_id, .recovery_point = e->recovery, .high_watermark = e->high, .log_start = e->start,
	    .cleaned = e->cleaned, .gaps_end = e->gaps_end, .truncating = e->truncating, .preallocated = e->preallocated,
	    .elsewhere = e->elsewhere, .accepted = (int8_t)x->accepted, .first_base = x->count > 0 ? x->at[0].base : INT64_MAX,
	    .tiered = e->tiered, .tagged_segment = e->tag.number != 0 ? e->tag.segment : 0,
	    .journal_tag = (int64_t)e->tag.number,
	    .changed_base = changed_base, .kept_last = x->count - end, .has_epochs = e->has_epochs,
	    .epochs = {epochs, a->over ? -1 : count},
	    .segments = {from < end ? x->at + from : NULL, (int32_t)(end - from)}};
}

struct rk_str
st_manifest_encode(struct st_dir *d, bool snapshot, struct rk_arena *a)
{
	const struct st_dir_manifest *m = d->manifest;
	struct kp_dir_manifest edit = {.written_ms = rk_wall(d->env), .state = m->state};
	uint8_t header[HEADER] = {0};
	struct rk_out out;

	edit.logs.at = rk_mem_get(((snapshot ? d->parts.count : rk_list_count(&m->entries)) + 1) * sizeof *edit.logs.at);
	for (struct st_entry *e = NULL; snapshot && (e = st_entry_after(d, e)) != NULL;)
		if (!st_account_is_empty(e))
			edit.logs.at[edit.logs.len++] = record_of(e, true, a);
	for (const struct rk_list *n = m->entries.next; !snapshot && n != &m->entries; n = n->next)
		edit.logs.at[edit.logs.len++] = record_of(rk_of(n, struct st_entry, changed), false, a);
	rk_out_init(&out, a);
	rk_out_put(&out, header, sizeof header);
	kp_write(&kp_dir_manifest_d, FORMAT, &edit, &out);
	rk_mem_put(edit.logs.at);
	struct rk_str frame = rk_out_flat(&out, a);
	if (frame.len < 0 || a->over)
		return RK_STR_NULL;
	uint8_t *p = (uint8_t *)(uintptr_t)frame.at;
	rk_put32(p + 4, (uint32_t)frame.len - HEADER);
	rk_put64(p + 8, m->edits + 1);
	rk_put16(p + 16, FORMAT);
	rk_put32(p, rk_crc32c(snapshot ? first_crc(d) : m->crc, p + 4, (size_t)frame.len - 4));
	return frame;
}

/* --- reading */

static int64_t
frame_end(const char *file, int64_t pos)
{
	return pos + HEADER + rk_get32(file + pos + 4);
}

enum rk_err
st_manifest_read_copy(const struct st_dir *d, uint32_t copy, struct rk_arena *a, struct st_copy *to)
{
	char path[PATH_MAX];
	struct rk_str file = RK_STR_NULL;
	uint32_t crc = first_crc(d);
	enum rk_err err = st_manifest_path(d, copy, path) ? rk_env_slurp(d->env, path, a, &file) : RK_KAFKA_STORAGE_ERROR;

	*to = (struct st_copy){.exists = err != RK_NOT_FOUND && file.len != 0};
	for (int64_t pos = 0, end; err == RK_OK && pos + HEADER <= file.len; pos = st_whole_blocks(end)) {
		end = frame_end(file.at, pos);
		if (end > file.len || (crc = rk_crc32c(crc, file.at + pos + 4, (size_t)(end - pos - 4))) != rk_get32(file.at + pos)
		    || rk_get64(file.at + pos + 8) <= to->edits)
			break;
		*to = (struct st_copy){{file.at, (int32_t)end}, rk_get64(file.at + pos + 8), (uint32_t)pos, true};
	}
	return err == RK_NOT_FOUND || err == RK_NO_MEMORY ? RK_OK : err; /* so large a file is no manifest */
}

static bool
decode(const struct st_copy *c, int64_t pos, struct rk_arena *a, struct kp_dir_manifest *edit)
{
	const char *p = c->bytes.at + pos;

	rk_arena_init(a, MESSAGE_MAX);
	return kp_read(&kp_dir_manifest_d, (int16_t)rk_get16(p + 16), p + HEADER, rk_get32(p + 4), a, edit, NULL) == RK_OK;
}

bool
st_manifest_decode_state(struct st_dir *d, const struct st_copy *c, int64_t *written_ms)
{
	struct st_dir_manifest *m = d->manifest;
	struct kp_dir_manifest edit;
	struct rk_arena a;
	bool known = decode(c, c->last, &a, &edit) && edit.state.incarnations.len <= ST_INCARNATIONS;

	if (known) {
		*written_ms = edit.written_ms;
		m->state = edit.state;
		m->state.incarnations.at = m->incarnations;
		for (int32_t i = 0; i < m->state.incarnations.len; i++)
			m->incarnations[i] = edit.state.incarnations.at[i];
	}
	rk_arena_free(&a);
	return known;
}

static bool
apply_segments(struct st_listing *x, const struct kp_dir_manifest_logs *r)
{
	uint32_t first = st_listing_find(x, r->first_base), end = (uint32_t)rk_max(first, st_listing_find(x, r->changed_base));
	uint32_t head = end - first, own = (uint32_t)r->segments.len, count = head + own + r->kept_last;

	if (r->kept_last > x->count - end)
		return false;
	if (count > x->cap)
		x->at = rk_mem_grow(x->at, (x->cap = count) * sizeof *x->at);
	if (head > 0 && first > 0)
		memmove(x->at, x->at + first, head * sizeof *x->at);
	if (r->kept_last > 0)
		memmove(x->at + head + own, x->at + x->count - r->kept_last, r->kept_last * sizeof *x->at);
	if (own > 0)
		memcpy(x->at + head, r->segments.at, own * sizeof *x->at);
	x->count = x->kept_last = count;
	for (uint32_t i = head; i < count && i <= head + own; i++)
		if (x->at[i].base <= (i == 0 ? -1 : x->at[i - 1].base) || x->at[i].end <= x->at[i].base)
			return false;
	return true;
}

static bool
apply_epochs(struct st_epochs *e, const struct kp_dir_manifest_logs *r)
{
	if (r->epochs.len >= 0)
		e->count = 0;
	for (int32_t i = 0; i < r->epochs.len; i++) {
		const struct kp_dir_manifest_logs_epochs *in = &r->epochs.at[i];
		if (in->epoch < 0 || in->start < 0 || !st_epochs_begin(e, in->epoch, in->start))
			return false;
		e->at[e->count - 1].id = in->id;
	}
	return true;
}

static bool
apply(struct st_dir *d, const struct kp_dir_manifest_logs *r)
{
	if (r->topic.len == 0 || r->topic.len > ST_NAME_MAX || r->partition < 0 || (uint8_t)r->accepted > ST_ACCEPT_ANY)
		return false;
	struct st_entry *e = st_dir_entry(d, r->topic, r->partition, true);
	e->topic_id = r->topic_id;
	e->recovery = r->recovery_point;
	e->high = r->high_watermark;
	e->start = r->log_start;
	e->cleaned = r->cleaned;
	e->gaps_end = r->gaps_end;
	e->truncating = r->truncating;
	e->preallocated = r->preallocated;
	e->elsewhere = r->elsewhere;
	e->tiered = r->tiered;
	e->tag = (struct st_tag){r->tagged_segment, (uint64_t)r->journal_tag, 0};
	e->listed.accepted = (enum st_accept)r->accepted;
	e->has_epochs = r->has_epochs;
	return apply_epochs(&e->epochs, r) && apply_segments(&e->listed, r);
}

enum rk_err
st_manifest_decode_logs(struct st_dir *d, const struct st_copy *c)
{
	struct kp_dir_manifest edit;
	struct rk_arena a;
	bool valid = true;

	for (int64_t pos = 0; valid && pos < c->bytes.len; pos = st_whole_blocks(frame_end(c->bytes.at, pos))) {
		valid = decode(c, pos, &a, &edit);
		for (int32_t i = 0; valid && i < edit.logs.len; i++)
			valid = apply(d, &edit.logs.at[i]);
		rk_arena_free(&a);
	}
	return valid ? RK_OK : RK_CORRUPT_MESSAGE;
}
