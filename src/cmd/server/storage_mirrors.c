/* storage_mirrors.c - see storage_mirrors.h. It reads the records, because opening the image would change it. */
#include "src/cmd/server/storage_mirrors.h"
#include "base/mem.h"
#include "base/set.h"
#include "protocol/batch.h"
#include "src/cmd/posix.h"
#include "src/meta/mirror.h"

enum { READ_BYTES = 1 << 20 };

struct scan {
	struct rk_arena arena;
	struct rk_set ids; /* index: the place in topics */
	struct topic {
		struct rk_str name; /* empty: the topic does not exist */
		enum meta_mirror_state state;
	} *topics;
	uint32_t cap;
};

static struct topic *
topic_of(struct scan *s, struct rk_uuid id)
{
	const struct rk_set_entry *e = rk_set_find(&s->ids, rk_set_id(&id), 0);

	if (e == NULL) {
		e = rk_set_add(&s->ids, rk_arena_str(&s->arena, rk_set_id(&id)), 0);
		memset(rk_mem_room((void **)&s->topics, e->index, &s->cap, sizeof *s->topics), 0, sizeof *s->topics);
	}
	return &s->topics[e->index];
}

static void
on_record(void *arg, int16_t type, int16_t version, const void *record, int64_t offset)
{
	const struct kp_topic_record *created = record;
	const struct kp_remove_topic_record *removed = record;
	struct meta_mirror_topic t;
	struct scan *s = arg;

	(void)version;
	(void)offset;
	if (type == KP_TOPIC_RECORD)
		topic_of(s, created->topic_id)->name = rk_arena_str(&s->arena, created->name);
	else if (type == KP_REMOVE_TOPIC_RECORD)
		topic_of(s, removed->topic_id)->name.len = 0;
	else if (meta_mirror_sets_state(type, record, &t))
		topic_of(s, t.id)->state = t.state;
}

/* *end becomes the offset after the last batch. */
static enum rk_err
read_batches(struct scan *s, struct rk_str bytes, int64_t *end)
{
	enum rk_err err = bytes.len > 0 ? RK_OK : RK_CORRUPT_MESSAGE;
	struct rk_arena a;

	rk_arena_init(&a, 256u << 20);
	for (int32_t at = 0; at < bytes.len && err == RK_OK; rk_arena_reset(&a)) {
		const uint8_t *batch = (const uint8_t *)bytes.at + at;
		if ((err = kp_batch_shape(batch, (size_t)(bytes.len - at))) != RK_OK)
			break;
		err = meta_each(batch, (uint32_t)kp_batch_bytes(batch), &a, on_record, s);
		*end = kp_batch_last(batch) + 1;
		at += (int32_t)kp_batch_bytes(batch);
	}
	rk_arena_free(&a);
	return err;
}

static enum rk_err
read_log(struct scan *s, struct st_mlog *log, const char *folder)
{
	const struct st_mlog_info *info = st_mlog_info(log);
	enum rk_err err = RK_OK;
	struct rk_arena a;
	struct rk_str bytes;
	int64_t next = 0;

	rk_arena_init(&a, SIZE_MAX);
	if (info->start > 0) {
		struct rk_str path = rk_arena_print(&a, "%s/%020" PRId64 "-%010" PRId32 ".checkpoint", folder, info->snap.end,
		    info->snap.epoch);
		if ((err = rk_env_slurp(cmd_env(), path.at, &a, &bytes)) == RK_OK)
			err = read_batches(s, bytes, &next);
		next = info->snap.end;
	}
	while (err == RK_OK && next < info->end) {
		int64_t from = next;
		rk_arena_reset(&a);
		if ((err = st_mlog_read(log, from, info->end, READ_BYTES, &a, &bytes)) == RK_OK
		    && (err = read_batches(s, bytes, &next)) == RK_OK && next <= from)
			err = RK_CORRUPT_MESSAGE;
	}
	rk_arena_free(&a);
	return err;
}

const char *
cmd_storage_mirror_obstacle(struct st_mlog *log, const char *folder, struct rk_arena *a)
{
	struct scan s = { .topics = NULL };
	struct rk_str first = RK_STR_NULL, why = RK_STR_NULL;
	uint32_t count = 0;

	rk_arena_init(&s.arena, SIZE_MAX);
	s.ids = rk_set_make(&s.arena, 10000);
	enum rk_err err = read_log(&s, log, folder);
	if (err != RK_OK)
		fprintf(stderr, "Warning: the metadata in %s cannot be checked completely for mirror topics: %s.\n", folder,
		    rk_err_name(err));
	for (uint32_t i = 0; i < s.ids.count; i++)
		if (s.topics[i].name.len > 0 && meta_mirror_read_only(s.topics[i].state) && count++ == 0)
			first = s.topics[i].name;
	if (count > 0)
		why = rk_arena_print(a, "the cluster has %" PRIu32 " read-only mirror topic%s%.*s. Apache Kafka does not mirror, "
		    "and would accept writes. Start this node, and run rookery cluster-mirrors --stop first.", count,
		    count == 1 ? ", " : "s, such as ", first.len, first.at);
	rk_mem_put(s.topics);
	rk_arena_free(&s.arena);
	return why.at;
}
