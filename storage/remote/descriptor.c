/* descriptor.c - see descriptor.h. */
#include "storage/remote/descriptor.h"
#include "base/formats/json_write.h"

enum { FORMAT = 1, DESCRIPTOR_ARENA_MAX = 16 << 20, DISCARD_ARENA_MAX = 64 << 10 };

static bool
member(const struct rk_json *object, const char *name, int64_t min, int64_t max, int64_t *to)
{
	return rk_json_int(rk_json_get(object, name), to) && *to >= min && *to <= max;
}

uint32_t
st_numbers_crc(uint32_t crc, const int64_t *number, size_t count)
{
	uint8_t bytes[sizeof *number];

	for (size_t i = 0; i < count; i++) {
		rk_put64(bytes, (uint64_t)number[i]);
		crc = rk_crc32c(crc, bytes, sizeof bytes);
	}
	return crc;
}

uint32_t
st_descriptor_crc(int64_t leader_epoch, int64_t log_start)
{
	return st_numbers_crc(0, (const int64_t[]){ leader_epoch, log_start }, 2);
}

const char *
st_descriptor_parse(struct rk_str text, struct rk_arena *a, struct st_descriptor *d)
{
	const char *why;
	const struct rk_json *root = rk_json_read(text, a, &why);
	int64_t version, crc;

	if (root == NULL)
		return why;
	if (!member(root, "version", FORMAT, FORMAT, &version))
		return "its version is unknown";
	d->topic = rk_json_text(root, "topic");
	d->configs = rk_json_get(root, "configs");
	d->history = rk_json_get(root, "history");
	d->deleted = rk_json_get(root, "topicDeleted") != NULL;
	if (!member(root, "droppedBelowEpoch", 0, INT32_MAX, &d->dropped_below))
		d->dropped_below = -1;
	if (!st_remote_name_valid(d->topic) || d->configs == NULL || d->configs->kind != RK_JSON_OBJECT
	    || !member(root, "partitions", 1, ST_REMOTE_PARTITIONS_MAX, &d->partitions)
	    || !member(root, "replicationFactor", 1, INT16_MAX, &d->replication_factor)
	    || !member(root, "leaderEpoch", 0, INT32_MAX, &d->leader_epoch)
	    || !member(root, "logStartOffset", 0, INT64_MAX / 2, &d->log_start)
	    || !member(root, "writtenMs", 0, INT64_MAX, &d->written_ms))
		return "a field is missing or out of range";
	if (rk_json_int(rk_json_get(root, "crc32c"), &crc) && crc != st_descriptor_crc(d->leader_epoch, d->log_start))
		return "its checksum is wrong";
	for (const struct rk_json *c = d->configs->first; c != NULL; c = c->next)
		if (c->kind != RK_JSON_STRING)
			return "a config is not a string";
	return NULL;
}

int64_t
st_descriptor_log_start(struct rk_str text)
{
	struct st_descriptor d;
	struct rk_arena a;

	rk_arena_init(&a, DESCRIPTOR_ARENA_MAX);
	int64_t start = st_descriptor_parse(text, &a, &d) == NULL ? d.log_start : 0;
	rk_arena_free(&a);
	return start;
}

struct rk_str
st_descriptor_mark_deleted(struct rk_str text, struct rk_arena *a)
{
	struct st_descriptor d;
	char head[32];
	struct rk_json_writer w = RK_JSON_INTO(head);

	if (st_descriptor_parse(text, a, &d) != NULL || d.deleted || text.at[0] != '{')
		return RK_STR_NULL;
	rk_json_object(&w, NULL);
	rk_json_add_bool(&w, "topicDeleted", true);
	return rk_arena_print(a, "%s,%.*s", head, text.len - 1, text.at + 1);
}

/* --- Restore points */

static uint32_t
point_crc(const struct st_restore_point *p)
{
	return st_numbers_crc(0, (const int64_t[]){ p->leader_epoch, p->last_epoch, p->end, p->copied_ms }, 4);
}

struct rk_str
st_restore_point_write(const struct st_restore_point *p, struct rk_arena *a)
{
	struct rk_out out;
	struct rk_json_writer w = rk_json_start(&out, a);

	rk_assert(p->last_epoch < p->leader_epoch && p->end > 0);
	rk_json_add_ints(&w, { "version", FORMAT }, { "leaderEpoch", p->leader_epoch }, { "lastEpoch", p->last_epoch },
	    { "endOffset", p->end }, { "copiedMs", p->copied_ms }, { "crc32c", point_crc(p) });
	return rk_json_finish(&w, "\n");
}

const char *
st_restore_point_parse(struct rk_str text, struct rk_arena *a, struct st_restore_point *to)
{
	const char *why;
	const struct rk_json *root = rk_json_read(text, a, &why);
	struct st_restore_point p;
	int64_t version, crc;

	*to = (struct st_restore_point){ 0 };
	if (root == NULL)
		return why;
	if (!member(root, "version", FORMAT, FORMAT, &version))
		return "its version is unknown";
	if (!member(root, "leaderEpoch", 1, INT32_MAX, &p.leader_epoch)
	    || !member(root, "lastEpoch", 0, p.leader_epoch - 1, &p.last_epoch)
	    || !member(root, "endOffset", 1, INT64_MAX, &p.end) || !member(root, "copiedMs", 0, INT64_MAX, &p.copied_ms))
		return "a field is missing or out of range";
	if (!member(root, "crc32c", point_crc(&p), point_crc(&p), &crc))
		return "its checksum is wrong";
	*to = p;
	return NULL;
}

bool
st_restore_point_removes(const struct st_restore_point *p, const struct st_remote_segment *s)
{
	struct kp_tip tip = { st_epochs_last(&s->epochs), s->end, 0 };

	return tip.epoch < p->leader_epoch && s->event_ms <= p->copied_ms
	    && kp_tip_precedes((struct kp_tip){ (int32_t)p->last_epoch, p->end, 0 }, tip);
}

static uint32_t
discard_crc(struct st_discard d)
{
	return st_numbers_crc(0, (const int64_t[]){ d.end, d.copied_ms }, 2);
}

struct rk_str
st_discard_write(struct st_discard d, struct rk_arena *a)
{
	struct rk_out out;
	struct rk_json_writer w = rk_json_start(&out, a);

	rk_json_add_ints(&w, { "version", FORMAT }, { "endOffset", d.end }, { "copiedMs", d.copied_ms },
	    { "crc32c", discard_crc(d) });
	return rk_json_finish(&w, "\n");
}

struct st_discard
st_discard_parse(struct rk_str text)
{
	struct st_discard d;
	struct rk_arena a;
	const char *why;
	int64_t n;

	rk_arena_init(&a, DISCARD_ARENA_MAX);
	const struct rk_json *root = rk_json_read(text, &a, &why);
	bool sound = root != NULL && member(root, "version", FORMAT, FORMAT, &n)
	    && member(root, "endOffset", 0, INT64_MAX, &d.end) && member(root, "copiedMs", 0, INT64_MAX, &d.copied_ms)
	    && member(root, "crc32c", discard_crc(d), discard_crc(d), &n);
	rk_arena_free(&a);
	return sound ? d : (struct st_discard){ 0 };
}

bool
st_discard_covers(struct st_discard d, const struct st_remote_segment *s)
{
	return s->end <= d.end && s->event_ms <= d.copied_ms;
}
