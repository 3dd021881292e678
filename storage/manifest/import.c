/* import.c - builds the manifest of a directory that Apache Kafka or an earlier release has used. See manifest.h.
 *
 * This is the only code that believes Kafka's checkpoints, and the only one that knows the files of formats 1 to 7:
 *
 *	.rookery-log.<topic id>.<partition>  the partition had a folder; with ".elsewhere", see inventory.h
 *	.rookery-pledge                      "1", then for each process, oldest first:
 *	                                     <incarnation> <boot> <written, ms> asks|has cached|synced <directories> [torn]
 *	rookery-segments                     the list of segments; see take_list
 *	.rookery-log.segments...<seal>       identifies the current list, by 31 bits of its CRC
 *	<offset>.contiguous, *.preallocated, *.truncating   the fields gaps_end, preallocated and truncating of a log
 *	<segment>.<16 hex>.journaled         its tag. A folder has two only while neither has copies that are needed
 *	.rookery-tiered.<topic id>           st_inventory_set_tiered
 *	*.new                                the draft of a checkpoint or of the resume points
 *
 * Nothing is changed before the manifest is durable, so an import that is interrupted begins again. */
#include "storage/log/log_in.h"
#include "storage/dir/inventory.h"
#include "storage/dir/pledge.h"
#include "storage/text.h"
#include "base/mem.h"

#define INVENTORY ".rookery-log."
#define SEAL INVENTORY "segmentsAAAAAAAAAAAAAA."
#define PLEDGE ".rookery-pledge"
#define TIERED ".rookery-tiered."
#define LIST "rookery-segments"

struct import {
	struct st_dir *dir;
	struct rk_arena arena;
	int64_t seal;
	uint32_t seals;
	bool foreign; /* a checkpoint has no checksum, so other software has written it */
	bool corrupt; /* a checkpoint that may have shown a loss */
};

static enum rk_err
slurp(struct import *x, const char *name, char path[PATH_MAX], struct rk_str *text)
{
	return st_dir_file(x->dir, name, path) ? rk_env_slurp(x->dir->env, path, &x->arena, text) : RK_KAFKA_STORAGE_ERROR;
}

/* --- Kafka's checkpoints */

/* Earlier releases ended the first entry in the CRC-32C of all entries: a space, then a space or a tab for each bit. */
static bool
checksum_holds(struct rk_str entries, bool *absent)
{
	enum { BLANKS = 33 };
	struct rk_str rest = entries, line = {entries.at, 0};
	int32_t blanks = 0;

	(void)st_text_line(&rest, &line);
	for (int32_t i = 0; i < line.len; i++)
		blanks += line.at[i] == ' ' || line.at[i] == '\t';
	*absent = blanks < BLANKS / 2;
	if (*absent || line.len < BLANKS)
		return *absent;
	uint32_t first = (uint32_t)line.len - BLANKS;
	uint64_t crc = rk_crc32c(rk_crc32c(0, line.at, first), line.at + line.len, (size_t)(entries.len - line.len));
	for (uint32_t i = 0; i < BLANKS; i++)
		if (line.at[first + i] != (crc << 1 >> i & 1 ? '\t' : ' '))
			return false;
	return true;
}

static bool
take_lines(struct import *x, enum st_point kind, struct rk_str rest)
{
	struct rk_str line, topic;
	int64_t count, partition, offset;
	bool no_checksum;

	if (rest.len == 0)
		return true;
	if (!st_text_head(&rest, &count) || !checksum_holds(rest, &no_checksum))
		return false;
	x->foreign |= no_checksum && count > 0 && kind != ST_CLEANER; /* a shutdown rewrites the others */
	for (int64_t i = 0; i < count; i++) {
		if (!st_text_line(&rest, &line) || !st_text_word(&line, &topic) || topic.len > ST_NAME_MAX
		    || !st_text_int(&line, 0, &partition) || partition > INT32_MAX || !st_text_int(&line, 0, &offset))
			return false;
		struct st_entry *e = st_dir_entry(x->dir, topic, (int32_t)partition, kind != ST_CLEANER);
		if (e != NULL)
			e->point[kind] = offset;
	}
	return !st_text_line(&rest, &line) || line.len == 0;
}

static enum rk_err
take_checkpoint(struct import *x, enum st_point kind)
{
	char path[PATH_MAX];
	struct rk_str text;
	enum rk_err err = st_dir_point_path(x->dir, kind, path) ? rk_env_slurp(x->dir->env, path, &x->arena, &text)
								: RK_KAFKA_STORAGE_ERROR;

	if (err == RK_OK && !take_lines(x, kind, text)) {
		rk_say(RK_WARN, "The checkpoint file %s is corrupt and is ignored. Logs are checked from their beginning.", path);
		x->corrupt |= kind != ST_CLEANER;
	}
	return err == RK_NOT_FOUND ? RK_OK : err;
}

/* --- the inventory and the seal */

static void
take_name(void *arg, const char *name, bool is_dir)
{
	struct import *x = arg;
	struct rk_uuid topic_id;
	int64_t number;

	if (rk_after_prefix(name, TIERED) != NULL && rk_uuid_parse(rk_str_of(name + strlen(TIERED)), &topic_id))
		st_inventory_set_tiered(x->dir, topic_id, true);
	if (is_dir || rk_after_prefix(name, INVENTORY) == NULL)
		return;
	if (rk_after_prefix(name, SEAL) != NULL) {
		x->seals += rk_str_int(rk_str_of(name + strlen(SEAL)), &x->seal);
		return;
	}
	const char *id = name + strlen(INVENTORY), *dot = strchr(id, '.');
	const char *tail = dot == NULL ? NULL : strchrnul(dot + 1, '.');
	if (dot == NULL || !rk_uuid_parse((struct rk_str){id, (int32_t)(dot - id)}, &topic_id)
	    || !rk_str_int((struct rk_str){dot + 1, (int32_t)(tail - dot - 1)}, &number) || number < 0 || number > INT32_MAX)
		return;
	struct st_entry *e = st_inventory_by_id(x->dir, topic_id, (int32_t)number, true);
	if (*tail == '\0')
		e->topic_id = topic_id;
	e->elsewhere |= strcmp(tail, ".elsewhere") == 0;
}

/* --- the pledge */

static bool
take_process(struct kp_dir_manifest_state *s, struct rk_str line, int64_t *written_ms)
{
	struct rk_str word, boot;
	int64_t dirs;

	if (!st_text_word(&line, &word) || !rk_uuid_parse(word, &s->incarnations.at[s->incarnations.len++])
	    || !st_text_word(&line, &boot) || !st_text_int(&line, 0, written_ms))
		return false;
	s->boot = rk_str_is(boot, "-") ? 0 : st_pledge_boot(boot);
	s->asks = st_text_word(&line, &word) && rk_str_is(word, "asks");
	s->cached = !st_text_word(&line, &word) || !rk_str_is(word, "synced");
	s->dirs = st_text_int(&line, 0, &dirs) && dirs <= UINT16_MAX ? (int32_t)dirs : 0;
	s->torn = st_text_word(&line, &word) && rk_str_is(word, "torn");
	return true;
}

static void
take_pledge(struct import *x)
{
	struct kp_dir_manifest_state *s = &x->dir->manifest->state, parsed = *s;
	char path[PATH_MAX];
	struct rk_str text, line;
	int64_t written_ms = 0;

	if (slurp(x, PLEDGE, path, &text) != RK_OK)
		return;
	bool valid = st_text_line(&text, &line) && rk_str_is(line, "1");
	while (valid && parsed.incarnations.len < ST_INCARNATIONS && st_text_line(&text, &line))
		valid = take_process(&parsed, line, &written_ms);
	if (!valid || parsed.incarnations.len == 0) {
		rk_say(RK_WARN, "%s is corrupt and is ignored.", path);
		return;
	}
	*s = parsed;
	if (st_pledge_restored(x->dir, st_pledge_is_copy(x->dir, path, written_ms)) || x->corrupt)
		s->incarnations.len = 0;
}

/* --- the list of segments. All numbers are big-endian:
 *
 *	header   u32 CRC-32C of the rest, u8 version (1), u8 clean, i64 broker epoch, u32 the seal before this write
 *	log      u8 name length, u8 accepted, i32 partition, u32 segments, i64 log start offset, the topic's name
 *	segment  i64 base, i64 end, i64 aborts_end, i64 aborts_seen, u32 bytes, u32 aborts_len, u32 aborts_crc, u32 unused */

enum { HEADER = 18, LOG = 18, SEGMENT = 48, NEW_SEALS = 1 << 12 /* until a list had been written */ };

/* After a crash, a .deleted file showed that a listed segment had been deleted or compacted on purpose. */
static void
take_segments(struct st_dir *d, struct st_entry *e, const char *p, uint32_t count, bool clean)
{
	for (; count > 0; count--, p += SEGMENT) {
		st_listed s = {.base = (int64_t)rk_get64(p), .end = (int64_t)rk_get64(p + 8),
		    .aborts_end = (int64_t)rk_get64(p + 16), .aborts_seen = (int64_t)rk_get64(p + 24), .bytes = rk_get32(p + 32),
		    .aborts_len = rk_get32(p + 36), .aborts_crc = rk_get32(p + 40)};
		if (s.base >= 0 && s.end > s.base && (clean || !st_entry_has_file(d, e, s.base, ST_FILE_SEGMENT ST_FILE_DELETED)))
			*st_account_list(d, e, s.base) = s;
	}
}

/* False: the list is lost. */
static bool
take_list(struct import *x, const struct st_dir_opened *marker)
{
	char path[PATH_MAX];
	struct rk_str file;

	if (slurp(x, LIST, path, &file) != RK_OK)
		return x->seals != 1 || x->seal < NEW_SEALS;
	if (file.len < HEADER || rk_get32(file.at) != rk_crc32c(0, file.at + 4, (size_t)file.len - 4) || file.at[4] != 1)
		return false;
	bool clean = file.at[5] != 0;
	bool sealed = x->seals == 1 && (x->seal == (rk_get32(file.at) & INT32_MAX) || x->seal == rk_get32(file.at + 14));
	bool marked = marker->clean == clean && (!clean || marker->broker_epoch == (int64_t)rk_get64(file.at + 6));
	if (!sealed || !(marked || (clean && !marker->clean && !x->foreign)))
		return true; /* it is not from the last use of the directory */
	for (const char *p = file.at + HEADER, *end = file.at + file.len; end - p >= LOG;) {
		struct rk_str topic = {p + LOG, (uint8_t)p[0]};
		uint32_t accepted = (uint8_t)p[1], partition = rk_get32(p + 2), count = rk_get32(p + 6);
		int64_t len = LOG + topic.len + (int64_t)count * SEGMENT;
		if (topic.len == 0 || topic.len > ST_NAME_MAX || accepted > ST_ACCEPT_ANY || partition > INT32_MAX || len > end - p)
			return false;
		struct st_entry *e = st_dir_entry(x->dir, topic, (int32_t)partition, true);
		e->start = rk_max(e->start, (int64_t)rk_get64(p + 10));
		e->listed.accepted = (enum st_accept)accepted;
		take_segments(x->dir, e, topic.at + topic.len, count, marker->clean);
		p += len;
	}
	return true;
}

enum rk_err
st_import_dir(struct st_dir *d, struct rk_str marker, bool of_kafka, struct st_dir_opened *o)
{
	static const char key[] = "\"brokerEpoch\":";
	const char *epoch = marker.len < 0 ? NULL : strstr(marker.at, key);
	struct import x = {.dir = d};

	*o = (struct st_dir_opened){marker.len >= 0, epoch == NULL ? -1 : strtoll(epoch + strlen(key), NULL, 10)};
	rk_arena_init(&x.arena, INT32_MAX);
	enum rk_err err = rk_dir_list(d->env, d->path, take_name, &x);
	for (enum st_point kind = ST_RECOVERY_POINT; err == RK_OK && kind < ST_POINTS; kind++)
		err = take_checkpoint(&x, kind);
	take_pledge(&x);
	/* Only recovery can show that an accident to the list has spared the end of each log. */
	o->clean &= (of_kafka || take_list(&x, o)) && !x.corrupt;
	rk_arena_free(&x.arena);
	return err;
}

/* --- the markers in a folder */

enum marker { CONTIGUOUS, PREALLOCATED, TRUNCATING, TAG, NO_MARKER };

static enum marker
marker_of(const char *name, int64_t *offset)
{
	static const char *const suffix[] = {".contiguous", ".preallocated", ".truncating", ".journaled"};
	const char *rest = st_text_offset_name(name, offset);
	enum marker kind = CONTIGUOUS;

	while (kind < NO_MARKER && (rest == NULL || !st_text_ends(name, suffix[kind])))
		kind++;
	return kind;
}

struct folder {
	struct st_dir *dir;
	struct st_entry *entry;
};

static void
take_marker(void *arg, const char *name, bool is_dir)
{
	const struct folder *f = arg;
	int64_t offset;
	enum marker kind = is_dir ? NO_MARKER : marker_of(name, &offset);

	if (kind == CONTIGUOUS)
		f->entry->gaps_end = rk_max(f->entry->gaps_end, offset);
	/* A log that has been loaded since may have retracted its tag. */
	if (kind == TAG && !f->entry->has_epochs && (f->entry->tag.number == 0 || offset > f->entry->tag.segment))
		f->entry->tag = (struct st_tag){offset, strtoull(strchr(name, '.') + 1, NULL, 16), 0};
	f->entry->preallocated |= kind == PREALLOCATED;
	f->entry->truncating |= kind == TRUNCATING;
	f->dir->manifest->state.importing |= kind != NO_MARKER;
}

/* Kafka's cleaner leaves gaps between segments. All of them are deliberate in a log that was closed cleanly. Kafka's
 * recovery never truncates at one, and its checkpoints have no line for a folder that was moved by hand. */
void
st_import_folder(struct st_dir *d, struct st_entry *e, bool of_kafka)
{
	(void)!st_entry_list(d, e, take_marker, &(struct folder){d, e});
	if (e->recovery >= 0 ? d->was_clean && e->gaps_end < 0 : of_kafka && e->high < 0)
		e->gaps_end = rk_max(e->gaps_end, st_entry_bases(d, e).last);
}

/* --- removing the files of earlier releases */

struct names {
	char **at;
	uint32_t count, cap;
};

static void
collect(void *arg, const char *name, bool is_dir)
{
	struct names *all = arg;
	int64_t offset;

	if (is_dir || !(rk_after_prefix(name, INVENTORY) != NULL || rk_after_prefix(name, PLEDGE) != NULL
		|| rk_after_prefix(name, LIST) != NULL || rk_after_prefix(name, TIERED) != NULL
		|| st_text_ends(name, ST_FILE_CHECKPOINT ".new") || strcmp(name, ST_FILE_RESUME_POINTS ".new") == 0
		|| marker_of(name, &offset) != NO_MARKER))
		return;
	*(char **)rk_mem_room((void **)&all->at, all->count, &all->cap, sizeof *all->at) = rk_mem_str(name, strlen(name));
	all->count++;
}

static enum rk_err
remove_old_files(const struct st_dir *d, const char *folder)
{
	struct names all = {0};
	char path[PATH_MAX];
	enum rk_err err = rk_dir_list(d->env, folder, collect, &all);

	for (uint32_t i = 0; i < all.count; i++) {
		if (err == RK_OK && snprintf(path, sizeof path, "%s/%s", folder, all.at[i]) < PATH_MAX)
			err = rk_path_remove(d->env, path);
		rk_mem_put(all.at[i]);
	}
	rk_mem_put(all.at);
	return err;
}

/* An earlier release writes these as soon as it runs, and they are removed before all others. The list goes last,
 * because an import that begins again needs it. */
static const char *const evidence[] = {PLEDGE, LIST};

bool
st_import_is_due(const struct st_dir *d)
{
	char path[PATH_MAX];
	bool found = false;

	for (uint32_t i = 0; i < rk_countof(evidence); i++)
		found |= st_dir_file(d, evidence[i], path) && st_dir_try_open(d, path, RK_OPEN_READ) == RK_OK;
	return found;
}

void
st_import_finish(struct st_dir *d)
{
	char path[PATH_MAX];

	if (!d->manifest->state.importing || d->manifest->needs_snapshot || d->failed)
		return;
	for (uint32_t i = 0; i < rk_countof(evidence); i++) {
		enum rk_err err = st_dir_file(d, evidence[i], path) ? st_dir_unlink(d, path) : RK_KAFKA_STORAGE_ERROR;
		if (err == RK_OK || err == RK_NOT_FOUND)
			err = rk_dir_sync(d->env, d->path);
		if (err == RK_KAFKA_STORAGE_ERROR)
			st_dir_fail(d, PLEDGE " or " LIST ", from an earlier release, could not be removed");
		if (err != RK_OK)
			return;
	}
	for (struct st_entry *e = NULL; (e = st_entry_after(d, e)) != NULL;)
		if (e->found && st_entry_file(d, e, "", path))
			(void)!remove_old_files(d, path);
	(void)!remove_old_files(d, d->path);
	d->manifest->state.importing = false; /* what a power failure brings back is ignored */
	st_manifest_note(d, NULL);
}
