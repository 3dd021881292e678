/* notes.c - what a mirror remembers besides its definition and its topics. store.h describes the records. */
#include "base/digest.h"
#include "base/formats/escape.h"
#include "src/meta/mirror/behind.h"
#include "src/meta/mirror/defaults.h"
#include "src/meta/mirror/store.h"
#include "src/meta/mirror/switched.h"

#define NOTE META_MIRROR_USER_PREFIX "note:"
#define QUOTA_KEY "controller_mutation_rate"
enum { USER_MAX = sizeof NOTE + CONF_MIRROR_NAME_MAX + sizeof ":deleted:" + META_TOPIC_NAME_MAX };

struct note {
	char user[USER_MAX];
	struct kp_client_quota_record_entity entity;
	struct kp_client_quota_record record;
};

static struct kp_client_quota_record *
note_of(struct note *n, struct rk_str mirror, const char *kind, struct rk_str topic)
{
	snprintf(n->user, sizeof n->user, NOTE "%.*s:%s%.*s", mirror.len, mirror.at, kind, topic.len, topic.at);
	n->entity = (struct kp_client_quota_record_entity){ rk_lit("user"), rk_str_of(n->user) };
	n->record = (struct kp_client_quota_record){ .entity = { &n->entity, 1 }, .key = rk_lit(QUOTA_KEY) };
	return &n->record;
}

/* 0: there is no such note. Needs no allocation, so it cannot fail. */
static double
read_note(const struct meta_view *v, const struct kp_client_quota_record *note)
{
	struct kp_client_quota_record_entity parts[4];
	struct rk_arena a = { .at = (void *)parts, .end = (void *)(parts + rk_countof(parts)) };
	struct kp_client_quota_record stored;

	return meta_quota(v, note, &a, &stored) ? stored.value : 0;
}

static void
plan_note(struct meta_plan *p, struct kp_client_quota_record *note, double value)
{
	note->value = value;
	note->remove = value == 0;
	if (read_note(&p->view, note) != value)
		meta_plan_add(p, KP_CLIENT_QUOTA_RECORD, note);
}

/* --- read-only topics */

static struct kp_client_quota_record *
topic_note(struct note *n, struct rk_str mirror, const char *kind, struct rk_uuid topic)
{
	char text[RK_UUID_TEXT];

	return note_of(n, mirror, kind, rk_str_of(rk_uuid_text(topic, text)));
}

static int32_t
read_topic_note(const struct meta_view *v, struct rk_str mirror, const char *kind, struct rk_uuid topic)
{
	struct note n = { 0 };
	double value = read_note(v, topic_note(&n, mirror, kind, topic));

	return value > 0 && value <= INT32_MAX ? (int32_t)value : 0;
}

int32_t
meta_mirror_switch_epoch(const struct meta_view *v, struct rk_str mirror, struct rk_uuid topic)
{
	return read_topic_note(v, mirror, "switched:", topic);
}

void
meta_mirror_plan_switch_epoch(struct meta_plan *p, const struct meta_mirror_topic *t, int32_t epoch)
{
	struct note n = { 0 };

	plan_note(p, topic_note(&n, rk_str_of(t->mirror), "switched:", t->id), epoch);
}

static struct kp_client_quota_record *
stale_note(struct note *n, struct rk_str mirror, struct rk_uuid topic, int32_t index)
{
	char kind[24];

	snprintf(kind, sizeof kind, "stale:%" PRId32 ":", index);
	return topic_note(n, mirror, kind, topic);
}

int64_t
meta_mirror_stale_group(const struct meta_view *v, struct rk_str mirror, struct rk_uuid topic, int32_t index)
{
	struct note n = { 0 };
	double value = read_note(v, stale_note(&n, mirror, topic, index));

	return value > 0 && value <= (double)META_MIRROR_STALE_DIGEST_MAX ? (int64_t)value : 0;
}

int32_t
meta_mirror_stale_fail_back(const struct meta_view *v, struct rk_str mirror, struct rk_uuid topic)
{
	return read_topic_note(v, mirror, "failed-back:", topic);
}

void
meta_mirror_plan_stale_fail_back(struct meta_plan *p, const struct meta_mirror_topic *t, int32_t epoch)
{
	struct note n = { 0 };

	plan_note(p, topic_note(&n, rk_str_of(t->mirror), "failed-back:", t->id), epoch);
}

/* The list shrinks from its end, so that an interruption leaves no gap. */
void
meta_mirror_plan_stale_groups(struct meta_plan *p, const struct meta_mirror_topic *t, const int64_t *digests,
    int32_t count)
{
	struct rk_str mirror = rk_str_of(t->mirror);
	struct note n = { 0 };
	int32_t end = count;

	rk_assert(count <= META_MIRROR_STALE_GROUPS_MAX);
	if (count == 0)
		meta_mirror_plan_stale_fail_back(p, t, 0);
	while (meta_mirror_stale_group(&p->view, mirror, t->id, end) != 0)
		end++;
	while (end > count)
		plan_note(p, stale_note(&n, mirror, t->id, --end), 0);
	for (int32_t i = 0; i < count; i++)
		plan_note(p, stale_note(&n, mirror, t->id, i), (double)digests[i]);
}

uint8_t
meta_mirror_copied_defaults(const struct meta_view *v, struct rk_str mirror, struct rk_uuid topic)
{
	return (uint8_t)read_topic_note(v, mirror, "copied:", topic);
}

void
meta_mirror_plan_copied_defaults(struct meta_plan *p, const struct meta_mirror_topic *t, uint8_t bits)
{
	struct note n = { 0 };

	plan_note(p, topic_note(&n, rk_str_of(t->mirror), "copied:", t->id), bits);
}

void
meta_mirror_plan_drop_topic_notes(struct meta_plan *p, const struct meta_mirror_topic *t)
{
	meta_mirror_plan_switch_epoch(p, t, 0);
	meta_mirror_plan_copied_defaults(p, t, 0);
}

static struct kp_client_quota_record *
behind_note(struct note *n, const struct meta_mirror_topic *t, int32_t partition)
{
	char kind[32] = "behind:";

	if (partition != META_MIRROR_WHOLE_TOPIC)
		snprintf(kind, sizeof kind, "behind:%" PRId32 ":", partition);
	return topic_note(n, rk_str_of(t->mirror), kind, t->id);
}

int64_t
meta_mirror_behind_note(const struct meta_view *v, const struct meta_mirror_topic *t, int32_t partition)
{
	struct note n = { 0 };
	double value = read_note(v, behind_note(&n, t, partition));

	return value > 0 && value < 0x1p53 ? (int64_t)value : 0;
}

int64_t
meta_mirror_behind_since_ms(const struct meta_view *v, const struct meta_mirror_topic *t, int32_t partition)
{
	int64_t own_ms = meta_mirror_behind_note(v, t, partition);

	return own_ms > 0 ? own_ms : meta_mirror_behind_note(v, t, META_MIRROR_WHOLE_TOPIC);
}

void
meta_mirror_plan_behind_since(struct meta_plan *p, const struct meta_mirror_topic *t, int32_t partition,
    int64_t date_ms)
{
	struct note n = { 0 };

	rk_assert(date_ms >= 0 && partition >= META_MIRROR_WHOLE_TOPIC);
	plan_note(p, behind_note(&n, t, partition), (double)date_ms);
}

void
meta_mirror_plan_drop_behind(struct meta_plan *p, const struct meta_mirror_topic *t)
{
	struct meta_topic topic;
	int32_t partitions = meta_topic_of(&p->view, t->id, &topic) ? topic.partitions : 0;

	for (int32_t i = META_MIRROR_WHOLE_TOPIC; i < partitions; i++)
		meta_mirror_plan_behind_since(p, t, i, 0);
}

/* --- this cluster's defaults */

bool
meta_mirror_is_local_default(const struct meta_view *v, struct rk_str mirror, const char *key, int64_t digest)
{
	struct note n = { 0 };

	return read_note(v, note_of(&n, mirror, "default:", rk_str_of(key))) == (double)digest;
}

void
meta_mirror_plan_local_default(struct meta_plan *p, struct rk_str mirror, const char *key, int64_t digest)
{
	struct note n = { 0 };

	plan_note(p, note_of(&n, mirror, "default:", rk_str_of(key)), (double)digest);
}

/* --- deleted topics */

static double
value_of(struct rk_uuid source_id)
{
	return 1 + (double)(rk_get64(source_id.id) >> 16);
}

enum meta_mirror_deleted
meta_mirror_deleted(const struct meta_view *v, struct rk_str mirror, struct rk_str topic, struct rk_uuid source_id)
{
	struct note n = { 0 };
	double value = read_note(v, note_of(&n, mirror, "deleted:", topic));

	if (value == 0)
		return META_MIRROR_NOT_DELETED;
	return value == 1 || rk_uuid_zero(source_id) || value == value_of(source_id) ? META_MIRROR_DELETED
	    : META_MIRROR_DELETED_AT_BOTH;
}

void
meta_mirror_plan_topic_deleted(struct meta_plan *p, struct rk_str topic, struct rk_uuid id)
{
	struct meta_mirror_topic t;
	struct note n = { 0 };

	if (!meta_mirror_topic(&p->view, id, &t))
		return;
	meta_mirror_plan_drop_topic_notes(p, &t);
	meta_mirror_plan_stale_groups(p, &t, NULL, 0);
	meta_mirror_plan_drop_behind(p, &t);
	if (t.state == META_MIRROR_STOPPED)
		plan_note(p, note_of(&n, rk_str_of(t.mirror), "deleted:", topic), value_of(t.source_id));
}

void
meta_mirror_plan_undelete(struct meta_plan *p, struct rk_str mirror, struct rk_str topic)
{
	struct note n = { 0 };

	if (topic.len <= META_TOPIC_NAME_MAX)
		plan_note(p, note_of(&n, mirror, "deleted:", topic), 0);
}

/* --- group configs */

static struct kp_client_quota_record *
config_note(struct note *n, struct rk_str mirror, struct rk_str group, struct rk_str key)
{
	char text[RK_UUID_TEXT];
	uint8_t digest[32];
	struct rk_uuid id;

	rk_hmac(RK_SHA256, key, group, digest);
	memcpy(id.id, digest, sizeof id.id);
	return note_of(n, mirror, "group:", rk_str_of(rk_uuid_text(id, text)));
}

static double
config_value(struct rk_str value)
{
	uint8_t digest[32];

	if (value.len < 0)
		return 0;
	rk_digest(RK_SHA256, value, digest);
	return 1 + (double)(rk_get64(digest) >> 16);
}

bool
meta_mirror_is_shared_config(const struct meta_view *v, struct rk_str mirror, struct rk_str group, struct conf_pair c)
{
	struct note n = { 0 };

	return read_note(v, config_note(&n, mirror, group, c.name)) == config_value(c.value);
}

void
meta_mirror_plan_shared_config(struct meta_plan *p, struct rk_str mirror, struct rk_str group, struct conf_pair c)
{
	struct note n = { 0 };

	plan_note(p, config_note(&n, mirror, group, c.name), config_value(c.value));
}

/* --- the kind of source */

bool
meta_mirror_source_is_rookery(const struct meta_view *v, struct rk_str mirror)
{
	struct note n = { 0 };

	return read_note(v, note_of(&n, mirror, "rookery", rk_lit(""))) != 0;
}

void
meta_mirror_plan_source_is_rookery(struct meta_plan *p, struct rk_str mirror)
{
	struct note n = { 0 };

	plan_note(p, note_of(&n, mirror, "rookery", rk_lit("")), 1);
}

/* --- the end of a mirror */

void
meta_mirror_plan_drop_notes(struct meta_plan *p, struct rk_str mirror)
{
	const struct rk_str rows = rk_lit("user\2" NOTE); /* as meta_quota_key builds it */
	struct found {
		struct found *next;
		struct rk_str kind;
	} *first = NULL;
	struct kp_client_quota_record r;
	struct st_cursor c;
	struct note n = { 0 };
	struct rk_str prefix = note_of(&n, mirror, "", rk_lit(""))->entity.at->entity_name;

	for (bool more = st_cursor_begin(&c, p->view.txn, META_QUOTA, rows, rows); more; more = st_cursor_next(&c)) {
		rk_arena_reset(p->work);
		if (!meta_row_read(&kp_client_quota_record_d, c.value, p->work, &r) || r.entity.len != 1
		    || !rk_str_has_prefix(r.entity.at->entity_name, prefix))
			continue;
		struct found *f = rk_arena_get(p->arena, 1, sizeof *f);
		if (f == NULL)
			break;
		*f = (struct found){ first, rk_arena_str(p->arena, rk_str_from(r.entity.at->entity_name, prefix.len)) };
		first = f;
	}
	st_cursor_end(&c);
	for (; first != NULL && !p->arena->over; first = first->next)
		plan_note(p, note_of(&n, mirror, "", first->kind), 0);
}
