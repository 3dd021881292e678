/* write.c - writes Kafka's checkpoint files: the whole image as record batches, or what a new cluster begins with.
 *
 *	control batch   SnapshotHeader, and from kraft.version 1 on KRaftVersion and Voters
 *	data batches    features (metadata.version first), brokers, controllers, topics each with its partitions,
 *	                configs, quotas, producer ids, ACLs, SCRAM credentials, tokens
 *	control batch   SnapshotFooter
 *
 * Offsets count from 0 in the file itself; the leader epoch of every batch is the snapshot's.
 * Topics are in the order of their IDs, so the writer and a loader pass through the partitions in key order. */
#include "src/meta/snapshot/snapshot.h"
#include "base/formats/escape.h"
#include "base/limits/limit.h"
#include "base/mem.h"
#include "protocol/batch.h"
#include "protocol/desc.h"
#include "protocol/gen/control_records.h"
#include "src/meta/image.h"
#include "src/meta/snapshot/periods.h"
#include "storage/file.tbl"
#include "storage/metadata/frozen.h"

enum { HEADER = 3, FOOTER = 4, KRAFT_VERSION = 5, VOTERS = 6, ARENA_MAX = 64 << 20 };
enum { COPY_BATCHES = 4, SAVED_MAX_BYTES = 512 << 20 };

struct out {
	meta_sink *sink;
	void *sink_arg;
	uint64_t pos;
	int64_t offset, now_ms;
	int32_t epoch;
	int16_t version;          /* metadata.version */
	struct rk_arena arena;    /* of the batch at hand */
	struct rk_arena scratch;
	struct kp_build build;
	enum rk_err err;          /* sticky */
};

static void
begin(struct out *o, int16_t attr)
{
	rk_arena_reset(&o->arena);
	kp_build_start(&o->build, &o->arena, o->offset, attr, o->now_ms);
}

static void
finish(struct out *o)
{
	if (o->build.count == 0 || o->err != RK_OK)
		return;
	o->offset += o->build.count;
	struct rk_str batch = kp_build_end(&o->build, o->epoch, -1, -1, -1);
	o->err = batch.len < 0 ? RK_NO_MEMORY : o->sink(o->sink_arg, o->pos, batch.at, (uint32_t)batch.len);
	o->pos += batch.len < 0 ? 0 : (uint64_t)batch.len;
	o->build.count = 0;
}

static void
control(struct out *o, int16_t type, struct rk_str value)
{
	char key[4];

	rk_put16(key, 0);
	rk_put16(key + 2, (uint16_t)type);
	if (value.len < 0)
		o->err = RK_NO_MEMORY;
	if (o->err == RK_OK)
		kp_build_add(&o->build, o->now_ms, (struct rk_str){ key, 4 }, value);
}

static void
add(struct out *o, int16_t type, const void *record)
{
	if (o->err != RK_OK)
		return;
	rk_arena_reset(&o->scratch);
	struct rk_str value = meta_frame(type, meta_record_version(type, o->version), record, &o->scratch, &o->scratch);
	if (value.len < 0) {
		o->err = RK_NO_MEMORY;
		return;
	}
	kp_build_add(&o->build, o->now_ms, RK_STR_NULL, value);
	if (rk_limit_reached(SNAPSHOT_BATCH_BYTES, o->build.len)) {
		finish(o);
		begin(o, 0);
	}
}

static void
head(struct out *o, int16_t kraft_version, struct rk_str voters)
{
	struct kp_snapshot_header_record h = { .version = 0, .last_contained_log_timestamp = o->now_ms };
	struct kp_kraft_version_record k = { .version = 0, .kraft_version = kraft_version };

	begin(o, KP_ATTR_CONTROL);
	control(o, HEADER, meta_bytes(&kp_snapshot_header_record_d, 0, &h, &o->scratch));
	if (kraft_version > 0) {
		control(o, KRAFT_VERSION, meta_bytes(&kp_kraft_version_record_d, 0, &k, &o->scratch));
		if (voters.len >= 0)
			control(o, VOTERS, voters);
	}
	finish(o);
	begin(o, 0);
}

static void
foot(struct out *o)
{
	struct kp_snapshot_footer_record f = { .version = 0 };

	finish(o);
	begin(o, KP_ATTR_CONTROL);
	control(o, FOOTER, meta_bytes(&kp_snapshot_footer_record_d, 0, &f, &o->scratch));
	finish(o);
}

/* --- copying rows */

/* The tables of a snapshot, in the file's order. The rows of a merged table alternate with the next one's, by key. */
static const struct section {
	enum meta_table table;
	int16_t type;
	int32_t skip; /* bytes before the record in a row */
	bool merged;
} sections[] = {
	{ META_FEATURE, KP_FEATURE_LEVEL_RECORD, 0, false },
	{ META_BROKER, KP_REGISTER_BROKER_RECORD, 8, false },
	{ META_CONTROLLER, KP_REGISTER_CONTROLLER_RECORD, 0, false },
	{ META_TOPIC, KP_TOPIC_RECORD, 0, true },
	{ META_PARTITION, KP_PARTITION_RECORD, 0, false },
	{ META_CONFIG, KP_CONFIG_RECORD, 0, false },
	{ META_QUOTA, KP_CLIENT_QUOTA_RECORD, 0, false },
	{ META_NODE, KP_PRODUCER_IDS_RECORD, 0, false },
	{ META_ACL, KP_ACCESS_CONTROL_ENTRY_RECORD, 0, false },
	{ META_SCRAM, KP_USER_SCRAM_CREDENTIAL_RECORD, 0, false },
	{ META_TOKEN, KP_DELEGATION_TOKEN_RECORD, 0, false },
};

struct row { /* the key and the value follow it */
	uint32_t section;
	int32_t key_len, value_len;
};

struct meta_writer {
	struct out out;
	int16_t metadata_version, kraft_version;
	struct rk_str voters;
	char *own_voters;
	struct meta_image *image;
	struct st_frozen *frozen; /* NULL: every row is read from one view */
	uint32_t section;         /* with from, the next row to copy */
	struct meta_key from;
	char *rows;               /* copied, and not encoded yet */
	size_t len, cap;
};

static struct meta_writer *
writer_new(const struct meta_view *v, int64_t last_ms, int16_t kraft_version, struct rk_str voters)
{
	struct meta_writer *w = rk_new(struct meta_writer);

	w->kraft_version = kraft_version;
	w->own_voters = voters.len < 0 ? NULL : rk_mem_str(voters.at, (size_t)voters.len);
	w->voters = (struct rk_str){ w->own_voters, voters.len };
	w->metadata_version = meta_feature(v, rk_lit("metadata.version"));
	w->out.version = w->metadata_version > 0 ? w->metadata_version : meta_supported[0].min;
	w->out.now_ms = last_ms;
	meta_applied(v, &w->out.epoch);
	rk_arena_init(&w->out.arena, ARENA_MAX);
	rk_arena_init(&w->out.scratch, ARENA_MAX);
	return w;
}

struct meta_writer *
meta_writer_new(struct meta_image *im, int64_t last_ms, int16_t kraft_version, struct rk_str voters)
{
	struct meta_view v;
	uint64_t tables = 0;

	meta_view_begin(im, &v);
	struct meta_writer *w = writer_new(&v, last_ms, kraft_version, voters);
	meta_view_end(&v);
	for (uint32_t i = 0; i < rk_countof(sections); i++)
		tables |= (uint64_t)1 << sections[i].table;
	w->image = im;
	w->frozen = st_freeze(im->tables, tables, SAVED_MAX_BYTES);
	return w;
}

static void
thaw(struct meta_writer *w)
{
	if (w->frozen != NULL)
		st_thaw(w->image->tables);
	w->frozen = NULL;
}

void
meta_writer_free(struct meta_writer *w)
{
	if (w == NULL)
		return;
	thaw(w);
	rk_arena_free(&w->out.arena);
	rk_arena_free(&w->out.scratch);
	rk_mem_put(w->own_voters);
	rk_mem_put(w->rows);
	rk_mem_put(w);
}

static void
copy_row(struct meta_writer *w, uint32_t section, struct rk_str key, struct rk_str value)
{
	struct row r = { section, key.len, value.len };
	size_t end = w->len + sizeof r + (size_t)key.len + (size_t)value.len;

	if (end > w->cap) {
		char *larger = rk_mem_try_grow(w->rows, end + end / 2);
		if (larger == NULL) {
			w->out.err = RK_NO_MEMORY;
			return;
		}
		w->rows = larger;
		w->cap = end + end / 2;
	}
	memcpy(w->rows + w->len, &r, sizeof r);
	memcpy(w->rows + w->len + sizeof r, key.at, (size_t)key.len);
	memcpy(w->rows + end - value.len, value.at, (size_t)value.len);
	w->len = end;
}

/* The copied key has the topic's periods after its ID. */
static void
copy_topic(struct meta_writer *w, const struct meta_view *v, struct rk_str id, struct rk_str name)
{
	struct meta_key copied = { .len = 0 };
	struct st_frozen_cursor c;
	struct rk_uuid topic;

	memcpy(topic.id, id.at, sizeof topic.id);
	meta_key_raw(&copied, topic.id, sizeof topic.id);
	struct meta_key key = meta_periods_key(topic);
	st_frozen_begin(&c, w->frozen, v->txn, META_NODE, meta_key_str(&key));
	if (c.valid && rk_str_eq(c.key, meta_key_str(&key)))
		meta_key_raw(&copied, c.value.at, (uint32_t)rk_min(c.value.len, META_PERIODS_ROW_MAX));
	st_frozen_end(&c);
	copy_row(w, w->section, meta_key_str(&copied), name);
}

/* False: it has stopped before the section's end. */
static bool
copy_section(struct meta_writer *w, const struct meta_view *v)
{
	struct st_frozen_cursor c[2] = { { .valid = false } };
	uint32_t count = sections[w->section].merged ? 2 : 1;

	for (uint32_t i = 0; i < count; i++)
		st_frozen_begin(&c[i], w->frozen, v->txn, sections[w->section + i].table, meta_key_str(&w->from));
	w->from.len = 0;
	while (c[0].valid || c[1].valid) {
		uint32_t i = !c[0].valid || (c[1].valid && rk_str_cmp(c[1].key, c[0].key) < 0);
		if (w->out.err != RK_OK || rk_limit_reached(SNAPSHOT_BATCH_BYTES, w->len / COPY_BATCHES)) {
			meta_key_raw(&w->from, c[i].key.at, (uint32_t)c[i].key.len);
			break;
		}
		if (sections[w->section + i].table == META_TOPIC)
			copy_topic(w, v, c[i].key, c[i].value);
		else
			copy_row(w, w->section + i, c[i].key, c[i].value);
		st_frozen_next(&c[i]);
	}
	for (uint32_t i = 0; i < count; i++)
		st_frozen_end(&c[i]);
	if (w->from.len == 0)
		w->section += count;
	return w->from.len == 0;
}

/* True: these are the last rows. */
static bool
copy_rows(struct meta_writer *w, const struct meta_view *v)
{
	rk_assert(w->len == 0 && w->section < rk_countof(sections));
	while (w->section < rk_countof(sections))
		if (!copy_section(w, v))
			return false;
	return true;
}

enum rk_err
meta_writer_copy(struct meta_writer *w, bool *last)
{
	struct meta_view v;

	*last = false;
	if (st_frozen_lost(w->frozen))
		return RK_NO_MEMORY;
	meta_view_begin(w->image, &v);
	*last = copy_rows(w, &v);
	meta_view_end(&v);
	if (*last)
		thaw(w);
	return w->out.err;
}

/* --- encoding them */

static void
feature(struct out *o, struct rk_str name, int16_t level)
{
	struct kp_feature_level_record r = { .name = name, .feature_level = level };

	add(o, KP_FEATURE_LEVEL_RECORD, &r);
}

static void
encode_row(struct out *o, const struct section *s, struct rk_str key, struct rk_str value, struct rk_arena *a)
{
	if (s->table == META_FEATURE) {
		if (!rk_str_is(key, "metadata.version"))
			feature(o, key, (int16_t)rk_get16(value.at));
	} else if (s->table == META_TOPIC) {
		struct kp_topic_record r = { .name = value, .periods = rk_str_from(key, sizeof(struct rk_uuid)) };
		memcpy(r.topic_id.id, key.at, sizeof r.topic_id.id);
		add(o, s->type, &r);
	} else if (s->table == META_NODE) {
		struct kp_producer_ids_record r = { .broker_id = -1, .broker_epoch = -1,
			.next_producer_id = rk_str_is(key, "producer") ? (int64_t)rk_get64(value.at) : 0 };
		if (r.next_producer_id > 0)
			add(o, s->type, &r);
	} else {
		const struct kp_desc *d = meta_record_desc(s->type);
		void *record = rk_arena_get(a, 1, d->size);
		if (record != NULL && meta_row_read(d, (struct rk_str){ value.at + s->skip, value.len - s->skip }, a, record))
			add(o, s->type, record);
		else
			o->err = RK_NO_MEMORY;
	}
}

enum rk_err
meta_writer_encode(struct meta_writer *w, meta_sink *sink, void *arg)
{
	struct out *o = &w->out;
	struct rk_arena a;
	struct row r;

	o->sink = sink;
	o->sink_arg = arg;
	if (o->pos == 0) {
		head(o, w->kraft_version, w->voters);
		if (w->metadata_version > 0)
			feature(o, rk_lit("metadata.version"), w->metadata_version);
	}
	rk_arena_init(&a, ARENA_MAX);
	for (size_t pos = 0; pos < w->len && o->err == RK_OK; rk_arena_reset(&a)) {
		memcpy(&r, w->rows + pos, sizeof r);
		struct rk_str key = { w->rows + pos + sizeof r, r.key_len }, value = { key.at + key.len, r.value_len };
		encode_row(o, &sections[r.section], key, value, &a);
		pos += sizeof r + (size_t)key.len + (size_t)value.len;
	}
	rk_arena_free(&a);
	w->len = 0;
	if (w->section == rk_countof(sections))
		foot(o);
	return o->err;
}

/* --- blocking, for the commands */

static enum rk_err
to_file(void *file, uint64_t pos, const void *bytes, uint32_t len)
{
	return rk_file_write(file, pos, bytes, len);
}

/* After an error, *f is NULL or open. */
static enum rk_err
open_part(struct rk_env *env, const char *path, char part[PATH_MAX], struct rk_file **f)
{
	*f = NULL;
	if (snprintf(part, PATH_MAX, "%s" ST_FILE_PART, path) >= PATH_MAX)
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_file_open(env, part, RK_OPEN_CREATE, f);
	return err == RK_OK ? rk_file_truncate(*f, 0) : err;
}

/* The folder's entry must survive too. */
static enum rk_err
settle(struct rk_env *env, struct rk_file *f, const char *path)
{
	char dir[PATH_MAX];
	const char *slash = strrchr(path, '/');

	rk_assert(slash != NULL && slash != path && (size_t)(slash - path) < sizeof dir);
	enum rk_err err = rk_file_sync_wait(f);
	if (err == RK_OK)
		err = rk_file_rename(f, path);
	rk_str_copy(dir, sizeof dir, (struct rk_str){ path, (int32_t)(slash - path) });
	return err == RK_OK ? rk_dir_sync(env, dir) : err;
}

/* err: the result of opening and writing it. */
static enum rk_err
close_part(struct rk_env *env, const char *path, const char *part, struct rk_file *f, enum rk_err err)
{
	if (err == RK_OK)
		err = settle(env, f, path);
	if (f != NULL)
		rk_file_drop(f);
	if (err == RK_NO_SPACE) /* the partial file holds the last free blocks */
		(void)!rk_path_remove(env, part);
	return err;
}

enum rk_err
meta_snapshot_write(struct rk_env *env, const struct meta_view *v, const char *path, int64_t last_ms,
    int16_t kraft_version, struct rk_str voters)
{
	struct meta_writer *w = writer_new(v, last_ms, kraft_version, voters);
	char part[PATH_MAX];
	struct rk_file *f;
	enum rk_err err = open_part(env, path, part, &f);

	for (bool last = false; err == RK_OK && !last;) {
		last = copy_rows(w, v);
		err = meta_writer_encode(w, to_file, f);
	}
	meta_writer_free(w);
	return close_part(env, path, part, f, err);
}

enum rk_err
meta_write_first(struct rk_env *env, const char *path, const struct kp_voters_record *voters,
    const struct meta_seed *list, int64_t now_ms)
{
	char part[PATH_MAX];
	struct rk_file *f;
	enum rk_err err = open_part(env, path, part, &f);
	struct out o = { .sink = to_file, .sink_arg = f, .now_ms = now_ms, .err = err };

	rk_arena_init(&o.arena, ARENA_MAX);
	rk_arena_init(&o.scratch, ARENA_MAX);
	struct rk_str bytes = voters == NULL ? RK_STR_NULL : meta_bytes(&kp_voters_record_d, 0, voters, &o.scratch);
	if (voters != NULL && bytes.len < 0)
		o.err = RK_NO_MEMORY;
	head(&o, voters != NULL, bytes);
	for (const struct meta_seed *s = list; s->record != NULL; s++)
		add(&o, s->type, s->record);
	foot(&o);
	rk_arena_free(&o.arena);
	rk_arena_free(&o.scratch);
	return close_part(env, path, part, f, o.err);
}
