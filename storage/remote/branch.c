/* branch.c - see branch.h. */
#include "storage/remote/branch.h"
#include "base/formats/json_write.h"
#include "base/mem.h"

enum { TEXT_MAX = 8192, ARENA_MAX = 1 << 20 };
#define OFFSET_MAX (INT64_MAX / 2)

void
st_branch_inherit(struct st_branch *b, struct kp_epoch e)
{
	struct kp_epoch last = b->epochs > 0 ? b->epoch[b->epochs - 1] : (struct kp_epoch){ -1, -1, 0 };

	if (e.epoch >= b->leader_epoch)
		b->end = rk_min(b->end, rk_max(e.start, b->log_start));
	if (e.epoch <= last.epoch || e.start <= last.start || e.epoch >= b->leader_epoch || e.start >= b->end)
		return;
	if (b->epochs == ST_BRANCH_EPOCHS)
		memmove(b->epoch, b->epoch + 1, --b->epochs * sizeof e);
	b->epoch[b->epochs++] = e;
}

struct kp_history
st_branch_history(const struct st_branch *b)
{
	if (b == NULL)
		return (struct kp_history){ 0 };
	return (struct kp_history){ .kind = KP_HISTORY_BRANCH, .count = b->epochs, .entry = b->epoch, .end = b->end,
		.own_epoch = (int32_t)b->leader_epoch };
}

struct kp_tip
st_kept_tip(const struct st_kept *m, const struct st_remote_segment *s)
{
	bool later = (m->written_ms > 0 && s->event_ms > m->written_ms)
	    || (m->below_epoch > 0 && st_epochs_last(&s->epochs) >= m->below_epoch);
	struct kp_history segment = st_epochs_history(&s->epochs, s->start, s->end);

	segment.end = kp_history_fork(segment, st_branch_history(later ? NULL : m->branch)).end;
	return kp_history_fork(segment, m->truncation);
}

/* Of two with the same last record, the operator has verified the chosen one, and a whole one needs no replay. */
bool
st_kept_prefers(const struct st_kept *m, const struct st_remote_segment *s, const struct st_remote_segment *than)
{
	const struct st_branch *b = m->branch;
	struct kp_tip tip = st_kept_tip(m, s), other = st_kept_tip(m, than);

	if (tip.epoch != other.epoch || tip.end != other.end)
		return kp_tip_precedes(other, tip);
	if (b != NULL && (rk_uuid_eq(s->id, b->segment) || rk_uuid_eq(than->id, b->segment)))
		return rk_uuid_eq(s->id, b->segment);
	return s->end != than->end ? s->end < than->end : st_remote_is_newer(s, than);
}

/* --- The text */

static const struct field {
	const char *name;
	size_t at;
	int64_t max;
} fields[] = {
	{ "leaderEpoch", offsetof(struct st_branch, leader_epoch), INT32_MAX },
	{ "generation", offsetof(struct st_branch, generation), OFFSET_MAX },
	{ "logStartOffset", offsetof(struct st_branch, log_start), OFFSET_MAX },
	{ "endOffset", offsetof(struct st_branch, end), OFFSET_MAX },
	{ "continuedEpoch", offsetof(struct st_branch, continued_epoch), INT32_MAX },
	{ "continuedOffset", offsetof(struct st_branch, continued_end), OFFSET_MAX },
	{ "restoreEpoch", offsetof(struct st_branch, restore.leader_epoch), INT32_MAX },
	{ "restoreLastEpoch", offsetof(struct st_branch, restore.last_epoch), INT32_MAX },
	{ "restoreEndOffset", offsetof(struct st_branch, restore.end), OFFSET_MAX },
	{ "restoreCopiedMs", offsetof(struct st_branch, restore.copied_ms), INT64_MAX },
};

static int64_t
value_of(const struct st_branch *b, const struct field *f)
{
	int64_t value;

	memcpy(&value, (const char *)b + f->at, sizeof value);
	return value;
}

static uint32_t
crc_of(const struct st_branch *b)
{
	uint32_t crc = rk_crc32c(0, b->segment.id, sizeof b->segment.id);

	for (size_t i = 0; i < rk_countof(fields); i++)
		crc = st_numbers_crc(crc, &(int64_t){ value_of(b, &fields[i]) }, 1);
	for (uint32_t i = 0; i < b->epochs; i++)
		crc = st_numbers_crc(crc, (const int64_t[]){ b->epoch[i].epoch, b->epoch[i].start }, 2);
	return crc;
}

struct rk_str
st_branch_write(const struct st_branch *b, struct rk_arena *a)
{
	char id[RK_UUID_TEXT];
	struct rk_out out;
	struct rk_json_writer w = rk_json_start(&out, a);

	for (size_t i = 0; i < rk_countof(fields); i++)
		rk_json_add_int(&w, fields[i].name, value_of(b, &fields[i]));
	rk_json_add_text(&w, "restoreSegment", rk_uuid_text(b->segment, id));
	rk_json_array(&w, "epochs");
	for (uint32_t i = 0; i < b->epochs; i++) {
		rk_json_array(&w, NULL);
		rk_json_add_int(&w, NULL, b->epoch[i].epoch);
		rk_json_add_int(&w, NULL, b->epoch[i].start);
		rk_json_end(&w);
	}
	rk_json_end(&w);
	rk_json_add_int(&w, "crc32c", crc_of(b));
	return rk_json_finish(&w, "");
}

static bool
number(const struct rk_json *json, int64_t max, int64_t *to)
{
	return rk_json_int(json, to) && *to >= 0 && *to <= max;
}

bool
st_branch_read(const struct rk_json *json, struct st_branch *b)
{
	const struct st_restore_point *p = &b->restore;
	int64_t value, start;

	*b = (struct st_branch){ 0 };
	for (const struct field *f = fields; f < fields + rk_countof(fields); f++) {
		if (!number(rk_json_get(json, f->name), f->max, &value))
			return false;
		memcpy((char *)b + f->at, &value, sizeof value);
	}
	for (const struct rk_json *e = rk_json_items(rk_json_get(json, "epochs")); e != NULL; e = e->next) {
		if (rk_json_item_count(e) != 2 || !number(e->first, INT32_MAX, &value) || !number(e->first->next, OFFSET_MAX, &start))
			return false;
		st_branch_inherit(b, (struct kp_epoch){ (int32_t)value, start, 0 });
	}
	return rk_uuid_parse(rk_json_text(json, "restoreSegment"), &b->segment) && b->log_start <= b->end
	    && (p->leader_epoch == 0 || (p->last_epoch < p->leader_epoch && p->leader_epoch <= b->leader_epoch && p->end > 0))
	    && number(rk_json_get(json, "crc32c"), UINT32_MAX, &value) && value == crc_of(b);
}

struct st_branch *
st_branch_parse(struct rk_str text)
{
	struct st_branch b;
	struct rk_arena a;
	const char *why;

	if (text.len <= 0 || text.len > TEXT_MAX)
		return NULL;
	rk_arena_init(&a, ARENA_MAX);
	bool ok = st_branch_read(rk_json_read(text, &a, &why), &b);
	rk_arena_free(&a);
	return ok ? memcpy(rk_mem_get(sizeof b), &b, sizeof b) : NULL;
}
