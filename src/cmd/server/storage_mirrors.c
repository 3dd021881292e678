/* storage_mirrors.c - see storage_mirrors.h. It reads the records, because opening the image would change it. */
#include "src/cmd/server/storage_mirrors.h"
#include "base/mem.h"
#include "base/set.h"
#include "src/cmd/server/storage_records.h"
#include "src/meta/mirror.h"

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

const char *
cmd_storage_mirror_obstacle(struct st_mlog *log, const char *folder, struct rk_arena *a)
{
	struct scan s = { .topics = NULL };
	struct rk_str first = RK_STR_NULL, why = RK_STR_NULL;
	uint32_t count = 0;

	rk_arena_init(&s.arena, SIZE_MAX);
	s.ids = rk_set_make(&s.arena, 10000);
	enum rk_err err = cmd_storage_each_record(log, folder, on_record, &s);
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
