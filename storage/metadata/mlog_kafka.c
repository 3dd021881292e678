/* mlog_kafka.c - reads and writes Apache Kafka's files of the metadata log. See mlog_kafka.h. */
#include "storage/metadata/mlog_kafka.h"
#include "storage/file.tbl"
#include "storage/text.h"
#include "base/formats/json_write.h"
#include "base/mem.h"
#include "protocol/batch.h"

enum { NAME_BYTES = 96, SEGMENT_BYTES = 1 << 30, PIECE_BYTES = 8 << 20, BATCH_MAX = 128 << 20 };
enum { SNAPSHOT_FOOTER = 4 };

#define JOIN(buf, ...) ((size_t)snprintf(buf, sizeof buf, __VA_ARGS__) < sizeof buf)
#define AGAIN "Copy the complete directory again, or start Kafka on it once and shut it down cleanly."

/* --- names */

enum kind { SEGMENT, CHECKPOINT, PRODUCERS, VOTE, OTHER };
struct file {
	enum kind kind;
	struct st_mlog_snap id; /* end: the offset in its name */
	char name[NAME_BYTES];
};
struct files { /* Kafka's; by kind, then by offset */
	struct file *at;
	uint32_t count, cap;
};

static void
listed(void *arg, const char *name, bool is_dir)
{
	struct files *all = arg;
	struct file f = { .kind = OTHER };
	const char *suffix = st_text_offset_name(name, &f.id.end);
	int64_t epoch;

	if (is_dir || !JOIN(f.name, "%s", name))
		return;
	if (suffix != NULL) {
		if (strcmp(suffix, ST_FILE_SEGMENT) == 0)
			f.kind = SEGMENT;
		if (strcmp(suffix, ST_FILE_PRODUCERS) == 0)
			f.kind = PRODUCERS;
		if (strlen(suffix) == 22 && strcmp(suffix + 11, ST_FILE_METADATA_SNAPSHOT) == 0
		    && rk_str_int((struct rk_str){ suffix + 1, 10 }, &epoch) && epoch <= INT32_MAX)
			f.kind = CHECKPOINT, f.id.epoch = (int32_t)epoch;
	} else if (strcmp(name, "quorum-state") == 0) {
		f.kind = VOTE;
	} else if (strcmp(name, ST_FILE_LEADER_EPOCHS) != 0 && strcmp(name, ST_FILE_TOPIC_ID) != 0) {
		return;
	}
	*(struct file *)rk_mem_room((void **)&all->at, all->count, &all->cap, sizeof f) = f;
	all->count++;
}

static int
in_order(const void *a, const void *b)
{
	const struct file *x = a, *y = b;

	return x->kind != y->kind ? (int)x->kind - (int)y->kind : strcmp(x->name, y->name);
}

static enum rk_err
list(struct rk_env *env, const char *folder, struct files *all)
{
	*all = (struct files){ 0 };
	enum rk_err err = rk_dir_list(env, folder, listed, all);
	if (all->count > 0)
		qsort(all->at, all->count, sizeof *all->at, in_order);
	rk_assert(all->count <= all->cap);
	return err;
}

static const struct file *
last_of(const struct files *all, enum kind kind)
{
	for (uint32_t i = all->count; i > 0; i--)
		if (all->at[i - 1].kind == kind)
			return &all->at[i - 1];
	return NULL;
}

bool
st_kafkas_there(struct rk_env *env, const char *folder)
{
	struct files all;
	bool there = list(env, folder, &all) == RK_OK && last_of(&all, SEGMENT) != NULL;

	rk_mem_put(all.at);
	return there;
}

/* --- reading */

struct reading {
	struct rk_env *env;
	const char *folder;
	struct st_kafkas *found;
	st_kafkas_batch *each;
	void *arg;
	char *why;
	int32_t epoch; /* of the log's last batch */
	bool footer;   /* the checkpoint's last batch was its footer */
	struct rk_arena arena;
};

static enum rk_err
wrong(struct reading *r, const char *name, const char *what)
{
	snprintf(r->why, ST_KAFKAS_WHY, "%.160s/%s %s. " AGAIN, r->folder, name, what);
	return RK_CORRUPT_MESSAGE;
}

/* *batch NULL: no sound one is there. */
static enum rk_err
batch_at(struct reading *r, struct rk_file *f, uint64_t pos, uint64_t size, const uint8_t **batch)
{
	uint8_t head[KP_BATCH_HEAD], *b;

	*batch = NULL;
	rk_assert(pos <= size);
	if (size - pos < sizeof head)
		return RK_OK;
	enum rk_err err = rk_file_read(f, pos, head, sizeof head);
	int64_t bytes = err == RK_OK ? kp_batch_bytes(head) : 0;
	if (bytes < KP_BATCH_HEAD || bytes > BATCH_MAX || (uint64_t)bytes > size - pos)
		return err;
	rk_arena_reset(&r->arena);
	if ((b = rk_arena_raw(&r->arena, (size_t)bytes)) == NULL)
		return RK_NO_MEMORY;
	err = rk_file_read(f, pos, b, (uint32_t)bytes);
	if (err == RK_OK && kp_batch_check(b, (size_t)bytes) == RK_OK)
		*batch = b;
	return err;
}

/* Whether what is no batch has none behind it either: only that can be a write that was not finished. */
static bool
is_torn(struct reading *r, struct rk_file *f, uint64_t pos, uint64_t size)
{
	size_t len = (size_t)rk_min(size - pos, (uint64_t)BATCH_MAX);

	rk_assert(pos < size);
	rk_arena_reset(&r->arena);
	uint8_t *rest = rk_arena_raw(&r->arena, len);
	if (rest == NULL || rk_file_read(f, pos, rest, (uint32_t)len) != RK_OK)
		return false;
	for (size_t at = 1; at + KP_BATCH_HEAD <= len; at++)
		if (kp_batch_check(rest + at, len - at) == RK_OK)
			return false;
	return true;
}

static enum rk_err
snapshot_batch(struct reading *r, const uint8_t *b)
{
	struct kp_records_iter it;
	struct kp_record k;

	kp_records_start(&it, b, NULL, 0);
	r->footer = (kp_batch_attr(b) & KP_ATTR_CONTROL) != 0 && kp_records_next(&it, &k) && k.key.len == 4
	    && rk_get16(k.key.at + 2) == SNAPSHOT_FOOTER;
	return r->each(r->arg, b, true);
}

static enum rk_err
log_batch(struct reading *r, const struct file *segment, const uint8_t *b)
{
	rk_assert(r->found->end >= r->found->snap.end);
	if (kp_batch_last(b) < r->found->snap.end && r->found->end == r->found->snap.end)
		return RK_OK;
	if (kp_batch_base(b) != r->found->end || kp_batch_epoch(b) < r->epoch)
		return wrong(r, segment->name, "does not start where the previous segment or the newest checkpoint ends");
	r->found->end = kp_batch_last(b) + 1;
	r->epoch = kp_batch_epoch(b);
	return r->each(r->arg, b, false);
}

/* last: the log's last segment, whose end a crash may have torn. */
static enum rk_err
read_file(struct reading *r, const struct file *x, bool last)
{
	char path[PATH_MAX];
	const uint8_t *b = NULL;
	struct rk_file *f;
	uint64_t size = 0, pos = 0;

	rk_assert(x->kind == SEGMENT || (x->kind == CHECKPOINT && !last));
	if (!JOIN(path, "%s/%s", r->folder, x->name) || rk_file_open(r->env, path, RK_OPEN_READ, &f) != RK_OK)
		return wrong(r, x->name, "cannot be opened: check its owner and permissions");
	enum rk_err err = rk_file_size(f, &size);
	while (err == RK_OK && (err = batch_at(r, f, pos, size, &b)) == RK_OK && b != NULL) {
		err = x->kind == SEGMENT ? log_batch(r, x, b) : snapshot_batch(r, b);
		pos += (uint64_t)kp_batch_bytes(b);
	}
	bool damaged = err == RK_OK && pos < size && !(last && is_torn(r, f, pos, size));
	rk_file_drop(f);
	if (err != RK_OK)
		return r->why[0] != '\0' ? err : wrong(r, x->name, "cannot be read, or has an unsupported record");
	if (damaged)
		return wrong(r, x->name, "is damaged");
	r->found->torn = size - pos;
	return x->kind == CHECKPOINT && !r->footer ? wrong(r, x->name, "is truncated") : RK_OK;
}

static bool
number(const struct rk_json *j, const char *name, int32_t *out)
{
	const struct rk_json *m = rk_json_get(j, name);
	int64_t v;

	if (m == NULL || !rk_json_int(m, &v) || v < -1 || v > INT32_MAX)
		return false;
	*out = (int32_t)v;
	return true;
}

static enum rk_err
read_vote(struct reading *r)
{
	struct st_mlog_vote *v = &r->found->vote;
	char path[PATH_MAX];
	const char *why;
	struct rk_str text;

	rk_arena_reset(&r->arena);
	enum rk_err err = JOIN(path, "%s/quorum-state", r->folder) ? rk_env_slurp(r->env, path, &r->arena, &text)
	    : RK_KAFKA_STORAGE_ERROR;
	if (err == RK_NOT_FOUND)
		return r->found->end == 0 ? RK_OK : wrong(r, "quorum-state", "is missing, so this node's last vote is unknown");
	const struct rk_json *j = err == RK_OK ? rk_json_read(text, &r->arena, &why) : NULL;
	if (j == NULL || !number(j, "leaderEpoch", &v->epoch) || !number(j, "leaderId", &v->leader)
	    || !number(j, "votedId", &v->voted))
		return wrong(r, "quorum-state", "cannot be read");
	text = rk_json_text(j, "votedDirectoryId");
	if (text.len > 0 && !rk_uuid_parse(text, &v->voted_dir))
		return wrong(r, "quorum-state", "cannot be read");
	if (v->epoch < r->epoch) /* as Kafka starts then */
		*v = (struct st_mlog_vote){ .epoch = r->epoch, .leader = -1, .voted = -1 };
	return RK_OK;
}

enum rk_err
st_kafkas_read(struct rk_env *env, const char *folder, struct st_kafkas *found, st_kafkas_batch *each, void *arg,
    char why[ST_KAFKAS_WHY])
{
	struct reading r = { .env = env, .folder = folder, .found = found, .each = each, .arg = arg, .why = why };
	struct files all;

	*found = (struct st_kafkas){ .vote = { .leader = -1, .voted = -1 } };
	why[0] = '\0';
	rk_arena_init(&r.arena, 2 * (size_t)BATCH_MAX);
	enum rk_err err = list(env, folder, &all) == RK_OK ? RK_OK : wrong(&r, "", "cannot be listed");
	const struct file *snap = last_of(&all, CHECKPOINT), *last = last_of(&all, SEGMENT);
	const struct file *closed = last_of(&all, PRODUCERS);
	if (err == RK_OK && snap != NULL && snap->id.end > 0) {
		found->snap = snap->id;
		found->end = snap->id.end;
		r.epoch = snap->id.epoch;
		err = read_file(&r, snap, false);
	}
	for (const struct file *x = all.at; err == RK_OK && last != NULL && x <= last; x++)
		if (x->id.end > found->end)
			err = wrong(&r, x->name, "starts after the end of the previous file: a segment or checkpoint is missing");
		else if (x == last || x[1].id.end > found->snap.end)
			err = read_file(&r, x, x == last);
	if (err == RK_OK && closed != NULL && closed->id.end > found->end) /* Kafka writes one at the end when it stops */
		err = wrong(&r, closed->name, "has an offset beyond the end of the log, so records are missing");
	if (err == RK_OK)
		err = read_vote(&r);
	rk_assert(err != RK_OK || (found->end >= found->snap.end && found->vote.epoch >= r.epoch));
	rk_assert((err == RK_OK) == (why[0] == '\0'));
	rk_arena_free(&r.arena);
	rk_mem_put(all.at);
	return err;
}

/* --- taking over */

static enum rk_err
stage(void *log, const uint8_t *batch, bool of_snapshot)
{
	return of_snapshot ? RK_OK : st_mlog_append(log, batch, (uint32_t)kp_batch_bytes(batch));
}

enum rk_err
st_kafkas_take(struct st_mlog *log, const char *folder, const struct st_kafkas *found)
{
	const struct st_mlog_info *info = st_mlog_info(log);
	char why[ST_KAFKAS_WHY];
	struct st_kafkas again;

	rk_assert(info->end == 0 || found->snap.end > info->snap.end);
	enum rk_err err = found->snap.end > 0 ? st_mlog_reset(log, found->snap) : RK_OK;
	if (err == RK_OK)
		err = st_kafkas_read(log->env, folder, &again, stage, log, why);
	if (err == RK_OK && found->vote.epoch >= info->vote.epoch)
		err = st_mlog_save(log, &found->vote);
	if (err == RK_OK)
		err = st_mlog_set_standing(log, 0);
	if (err == RK_OK)
		err = st_mlog_flush_wait(log);
	rk_assert(err != RK_OK || info->flushed_end == again.end);
	return err;
}

static enum rk_err
copy(struct rk_env *env, const char *from, const char *to)
{
	struct rk_arena a;
	struct rk_str bytes;

	rk_arena_init(&a, SIZE_MAX);
	enum rk_err err = rk_env_slurp(env, from, &a, &bytes);
	if (err == RK_OK)
		err = rk_env_spill(env, to, bytes.at, (uint32_t)bytes.len);
	rk_arena_free(&a);
	return err;
}

/* The segments go last: while one is there, this is not over. */
enum rk_err
st_kafkas_set_aside(struct st_mlog *log, const char *folder)
{
	const struct st_mlog_info *info = st_mlog_info(log);
	char kept[PATH_MAX], from[PATH_MAX], to[PATH_MAX];
	struct files all;

	rk_assert(info->flushed_end == info->end);
	enum rk_err err = list(log->env, folder, &all);
	if (err == RK_OK)
		err = JOIN(kept, "%s/" ST_KAFKAS_KEPT, folder) ? rk_dir_make(log->env, kept) : RK_KAFKA_STORAGE_ERROR;
	if (err == RK_OK) /* or a power cut takes the new folder away with what has moved into it */
		err = rk_dir_sync(log->env, folder);
	for (uint32_t i = all.count; err == RK_OK && i > 0; i--) {
		const struct file *x = &all.at[i - 1];
		bool ours = x->kind == CHECKPOINT && (x->id.end == 0 || (x->id.end >= info->base.end && x->id.end <= info->snap.end));
		if (!JOIN(from, "%s/%s", folder, x->name) || !JOIN(to, "%s/%s", kept, x->name))
			err = RK_KAFKA_STORAGE_ERROR;
		else
			err = ours ? copy(log->env, from, to) : rk_path_rename(log->env, from, to);
	}
	rk_mem_put(all.at);
	if (err == RK_OK)
		/* Sync kept: POSIX requires both folders of a rename to be synced. On the simulated disk, either will do. */
		err = rk_dir_sync(log->env, kept);
	/* Sync kept: the source folder of those renames. */
	return err == RK_OK ? rk_dir_sync(log->env, folder) : err;
}

enum rk_err
st_kafkas_bar(struct rk_env *env, const char *folder, bool barred)
{
	char path[PATH_MAX];
	struct rk_file *f;

	if (!JOIN(path, "%s/" ST_FILE_KAFKA_BAR, folder))
		return RK_KAFKA_STORAGE_ERROR;
	bool is = rk_file_open(env, path, RK_OPEN_READ, &f) == RK_OK;
	if (is)
		rk_file_drop(f);
	if (is == barred)
		return RK_OK;
	enum rk_err err = barred ? rk_file_open(env, path, RK_OPEN_CREATE, &f) : rk_path_remove(env, path);
	if (err == RK_OK && barred)
		rk_file_drop(f);
	return err == RK_OK ? rk_dir_sync(env, folder) : err;
}

/* --- writing */

/* One segment, from *at on. */
static enum rk_err
write_segment(struct st_mlog *log, const char *folder, int64_t *at, st_kafkas_batch *each, void *arg)
{
	int64_t end = st_mlog_info(log)->end;
	char path[PATH_MAX];
	struct rk_file *f;
	struct rk_arena a;
	struct rk_str piece;

	rk_assert(*at <= end);
	enum rk_err err = JOIN(path, "%s/%020" PRId64 ST_FILE_SEGMENT, folder, *at)
	    ? rk_file_open(log->env, path, RK_OPEN_CREATE, &f) : RK_KAFKA_STORAGE_ERROR;
	if (err != RK_OK)
		return err;
	rk_arena_init(&a, SIZE_MAX);
	err = rk_file_truncate(f, 0);
	for (uint64_t pos = 0; err == RK_OK && *at < end && pos < SEGMENT_BYTES - PIECE_BYTES; pos += (uint64_t)piece.len) {
		rk_arena_reset(&a);
		if ((err = st_mlog_read(log, *at, end, PIECE_BYTES, &a, &piece)) != RK_OK)
			break;
		rk_assert(piece.len > 0);
		err = rk_file_write(f, pos, piece.at, (uint32_t)piece.len);
		for (const char *b = piece.at; err == RK_OK && b < piece.at + piece.len; b += kp_batch_bytes(b)) {
			*at = kp_batch_last(b) + 1;
			err = each == NULL ? RK_OK : each(arg, (const uint8_t *)b, false);
		}
	}
	if (err == RK_OK)
		err = rk_file_sync_wait(f);
	rk_file_drop(f);
	rk_arena_free(&a);
	return err;
}

static enum rk_err
write_small(struct rk_env *env, const char *folder, const char *name, const char *text)
{
	char path[PATH_MAX];

	if (!JOIN(path, "%s/%s", folder, name))
		return RK_KAFKA_STORAGE_ERROR;
	return rk_env_spill(env, path, text, (uint32_t)strlen(text));
}

enum rk_err
st_kafkas_write(struct st_mlog *log, const char *folder, st_kafkas_batch *each, void *arg, uint32_t *segments)
{
	const struct st_mlog_info *info = st_mlog_info(log);
	size_t room = ((size_t)info->epochs + 1) * 40;
	char *epochs = rk_mem_get(room);
	int64_t at = info->start;
	enum rk_err err = RK_OK;

	for (*segments = 0; err == RK_OK && (*segments == 0 || at < info->end); ++*segments)
		err = write_segment(log, folder, &at, each, arg);
	size_t len = (size_t)snprintf(epochs, room, "0\n%" PRIu32 "\n", info->epochs);
	for (uint32_t i = 0; i < info->epochs; i++)
		len += (size_t)snprintf(epochs + len, room - len, "%" PRId32 " %" PRId64 "\n", info->epoch[i].epoch,
		    info->epoch[i].start);
	rk_assert(len < room);
	if (err == RK_OK)
		err = write_small(log->env, folder, ST_FILE_LEADER_EPOCHS, epochs);
	rk_mem_put(epochs);
	rk_assert(err != RK_OK || at == info->end);
	return err != RK_OK ? err
	    : write_small(log->env, folder, ST_FILE_TOPIC_ID, "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ");
}

enum rk_err
st_kafkas_write_vote(struct st_mlog *log, const char *folder, int16_t kraft_version)
{
	const struct st_mlog_vote *v = &st_mlog_info(log)->vote;
	char text[256], dir[RK_UUID_TEXT];
	struct rk_json_writer w = RK_JSON_INTO(text);

	rk_assert(kraft_version >= 0);
	rk_json_object(&w, NULL);
	if (kraft_version == 0)
		rk_json_add_text(&w, "clusterId", "");
	rk_json_add_ints(&w, { "leaderId", v->leader }, { "leaderEpoch", v->epoch }, { "votedId", v->voted });
	if (kraft_version == 0) {
		rk_json_add_int(&w, "appliedOffset", 0);
		rk_json_add(&w, "currentVoters", "[]");
	} else {
		rk_json_add_text(&w, "votedDirectoryId", rk_uuid_text(v->voted_dir, dir));
	}
	rk_json_add_int(&w, "data_version", kraft_version > 0);
	rk_json_end(&w);
	return write_small(log->env, folder, "quorum-state", text);
}
