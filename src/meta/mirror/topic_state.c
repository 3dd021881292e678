/* topic_state.c - reads and writes the mirror state of topics. store.h describes the records. */
#include "base/formats/escape.h"
#include "src/meta/mirror/behind.h"
#include "src/meta/mirror/store.h"

#define QUOTA_KEY "controller_mutation_rate"
#define ROW_PREFIX "user\2" META_MIRROR_USER_PREFIX /* as meta_quota_key builds it */
#define SOURCE "source:"
enum { HEX = 32, STATES = 8 };
enum { FIELD_MAX = sizeof SOURCE + RK_UUID_TEXT + CONF_MIRROR_NAME_MAX };

static const char digits[] = "0123456789abcdef";

const char *
meta_mirror_state_name(enum meta_mirror_state state)
{
	static const char *const names[] = { "NONE", "PENDING", "MIRRORING", "PAUSED", "STOPPED" };

	return (size_t)state < rk_countof(names) ? names[state] : "UNKNOWN";
}

static char *
hex_of(struct rk_uuid id, char to[HEX + 1])
{
	for (int i = 0; i < HEX; i++)
		to[i] = digits[id.id[i / 2] >> (i % 2 == 0 ? 4 : 0) & 15];
	to[HEX] = '\0';
	return to;
}

static bool
parse_hex(struct rk_str text, struct rk_uuid *id)
{
	*id = (struct rk_uuid){ { 0 } };
	for (int i = 0; i < HEX; i++) {
		const char *digit = i < text.len ? memchr(digits, text.at[i], 16) : NULL;
		if (digit == NULL)
			return false;
		id->id[i / 2] = (uint8_t)(id->id[i / 2] << 4 | (digit - digits));
	}
	return true;
}

/* False: the record is not one of ours. *field is the rest of the user name. */
static bool
parse_user(const struct kp_client_quota_record *r, struct rk_uuid *id, struct rk_str *field)
{
	const struct rk_str prefix = rk_lit(META_MIRROR_USER_PREFIX);

	if (r->entity.len != 1 || !rk_str_is(r->entity.at[0].entity_type, "user") || !rk_str_is(r->key, QUOTA_KEY)
	    || !rk_str_has_prefix(r->entity.at[0].entity_name, prefix))
		return false;
	struct rk_str rest = rk_str_from(r->entity.at[0].entity_name, prefix.len);
	if (rest.len <= HEX || rest.at[HEX] != ':')
		return false;
	*field = rk_str_from(rest, HEX + 1);
	return parse_hex(rest, id);
}

bool
meta_mirror_changes_topic(int16_t type, const void *record, struct rk_uuid *id)
{
	struct rk_str field;

	return type == KP_CLIENT_QUOTA_RECORD && parse_user(record, id, &field);
}

/* --- reading */

static void
read_source(struct rk_str text, struct meta_mirror_topic *t)
{
	struct rk_str why;
	struct rk_uuid id;

	if (text.len <= RK_UUID_TEXT || text.at[RK_UUID_TEXT - 1] != ':')
		return;
	struct rk_str name = rk_str_from(text, RK_UUID_TEXT);
	if (!rk_uuid_parse((struct rk_str){ text.at, RK_UUID_TEXT - 1 }, &id) || meta_mirror_check_name(name, &why) != RK_OK)
		return;
	t->source_id = id;
	rk_str_copy(t->mirror, sizeof t->mirror, name);
}

/* Under a Kafka controller, users can set these quotas to anything. Invalid ones are ignored. */
static void
read_field(struct rk_str field, double value, struct meta_mirror_topic *t)
{
	if (!(value >= 1 && value <= (double)INT32_MAX * STATES))
		return;
	int64_t n = (int64_t)value;
	if (rk_str_is(field, "state") && n % STATES <= META_MIRROR_STOPPED) {
		t->state = (enum meta_mirror_state)(n % STATES);
		t->boundary_epoch = (int32_t)(n / STATES);
	} else if (rk_str_is(field, "fail-back") && n <= INT32_MAX) {
		t->fail_back_epoch = (int32_t)n;
	} else if (rk_str_is(field, "accept-loss") && n <= INT32_MAX) {
		t->accept_loss_epoch = (int32_t)n;
	} else if (rk_str_is(field, "recover") && n <= INT32_MAX) {
		t->recover_epoch = (int32_t)n;
	} else if (rk_str_is(field, "undo") && n <= INT32_MAX) {
		t->undo_epoch = (int32_t)n;
	} else if (rk_str_is(field, "aligned")) {
		t->aligned = true;
	} else if (rk_str_is(field, "lagged")) {
		t->lagged = true;
	} else if (rk_str_is(field, "unconfirmed")) {
		t->unconfirmed = true;
	} else if (rk_str_has_prefix(field, rk_lit(SOURCE))) {
		read_source(rk_str_from(field, sizeof SOURCE - 1), t);
	}
}

bool
meta_mirror_sets_state(int16_t type, const void *record, struct meta_mirror_topic *t)
{
	const struct kp_client_quota_record *r = record;
	struct rk_str field;
	struct rk_uuid id;

	if (type != KP_CLIENT_QUOTA_RECORD || !parse_user(r, &id, &field) || !rk_str_is(field, "state"))
		return false;
	*t = (struct meta_mirror_topic){ .id = id };
	read_field(field, r->remove ? 0 : r->value, t);
	return true;
}

static struct meta_key
rows_of(struct rk_uuid id)
{
	struct meta_key key;
	char hex[HEX + 1];

	key.len = 0;
	meta_key_raw(&key, ROW_PREFIX, sizeof ROW_PREFIX - 1);
	meta_key_raw(&key, hex_of(id, hex), HEX);
	return key;
}

/* The stored fields, even if they are incomplete. Rows are decoded on the stack, because a failed allocation would
 * make a read-only topic look writable. */
static struct meta_mirror_topic
read_rows(const struct meta_view *v, struct rk_uuid id)
{
	struct meta_mirror_topic t = { .id = id };
	struct meta_key key = rows_of(id);
	struct kp_client_quota_record r;
	struct st_cursor c;
	struct kp_client_quota_record_entity parts[4];
	struct rk_str field;

	for (bool more = st_cursor_begin(&c, v->txn, META_QUOTA, meta_key_str(&key), meta_key_str(&key)); more;
	    more = st_cursor_next(&c)) {
		struct rk_arena a = { .at = (void *)parts, .end = (void *)(parts + rk_countof(parts)) };
		if (meta_row_read(&kp_client_quota_record_d, c.value, &a, &r) && parse_user(&r, &id, &field))
			read_field(field, r.value, &t);
	}
	st_cursor_end(&c);
	return t;
}

bool
meta_mirror_topic(const struct meta_view *v, struct rk_uuid id, struct meta_mirror_topic *t)
{
	struct meta_topic topic;

	*t = read_rows(v, id);
	t->unconfirmed &= t->state == META_MIRROR_STOPPED; /* an earlier controller leaves the record */
	if (t->state != META_MIRROR_NONE && t->mirror[0] != '\0' && meta_topic_of(v, id, &topic))
		return true;
	*t = (struct meta_mirror_topic){ .state = META_MIRROR_NONE };
	return false;
}

/* Advances to the next higher ID that has rows. */
static bool
next_id(const struct meta_view *v, struct rk_uuid *id)
{
	struct meta_key after = rows_of(*id);
	struct st_cursor c;

	after.at[after.len - 1]++;
	bool found = st_cursor_begin(&c, v->txn, META_QUOTA, rk_lit(ROW_PREFIX), meta_key_str(&after));
	while (found && !parse_hex(rk_str_from(c.key, sizeof ROW_PREFIX - 1), id))
		found = st_cursor_next(&c);
	st_cursor_end(&c);
	return found;
}

bool
meta_mirror_topic_next(const struct meta_view *v, struct meta_mirror_topic *t)
{
	for (struct rk_uuid id = t->id; next_id(v, &id);)
		if (meta_mirror_topic(v, id, t))
			return true;
	return false;
}

bool
meta_mirror_find_read_only(const struct meta_view *v, struct meta_mirror_topic *t)
{
	*t = (struct meta_mirror_topic){ .state = META_MIRROR_NONE };
	while (meta_mirror_topic_next(v, t))
		if (meta_mirror_read_only(t->state))
			return true;
	return false;
}

/* --- writing */

/* A value of 0 stands for no record. */
static void
plan_field(struct meta_plan *p, struct rk_uuid id, const char *field, int64_t old, int64_t value)
{
	char user[sizeof META_MIRROR_USER_PREFIX + HEX + FIELD_MAX], hex[HEX + 1];

	rk_assert(value >= 0);
	if (value == old)
		return;
	snprintf(user, sizeof user, META_MIRROR_USER_PREFIX "%s:%s", hex_of(id, hex), field);
	struct kp_client_quota_record_entity entity = { rk_lit("user"), rk_str_of(user) };
	struct kp_client_quota_record r = { .entity = { &entity, 1 }, .key = rk_lit(QUOTA_KEY), .value = (double)value,
		.remove = value == 0 };
	meta_plan_add(p, KP_CLIENT_QUOTA_RECORD, &r);
}

static void
plan_source(struct meta_plan *p, const struct meta_mirror_topic *t, bool present)
{
	char field[FIELD_MAX], id[RK_UUID_TEXT];

	if (t->mirror[0] == '\0')
		return;
	rk_uuid_text(t->source_id, id);
	snprintf(field, sizeof field, SOURCE "%s:%s", id, t->mirror);
	plan_field(p, t->id, field, !present, present);
}

static int64_t
state_value(const struct meta_mirror_topic *t)
{
	return (int64_t)t->boundary_epoch * STATES + t->state;
}

void
meta_mirror_plan_state(struct meta_plan *p, const struct meta_mirror_topic *to)
{
	struct meta_mirror_topic old = read_rows(&p->view, to->id), none = { .id = to->id };
	const struct meta_mirror_topic *t = to->state == META_MIRROR_NONE ? &none : to;

	if (strcmp(old.mirror, t->mirror) != 0 || !rk_uuid_eq(old.source_id, t->source_id)) {
		plan_source(p, &old, false);
		plan_source(p, t, true);
	}
	plan_field(p, t->id, "fail-back", old.fail_back_epoch, t->fail_back_epoch);
	plan_field(p, t->id, "accept-loss", old.accept_loss_epoch, t->accept_loss_epoch);
	plan_field(p, t->id, "recover", old.recover_epoch, t->recover_epoch);
	plan_field(p, t->id, "undo", old.undo_epoch, t->undo_epoch);
	plan_field(p, t->id, "aligned", old.aligned, t->aligned);
	plan_field(p, t->id, "lagged", old.lagged, t->lagged);
	plan_field(p, t->id, "unconfirmed", old.unconfirmed, t->unconfirmed && t->state == META_MIRROR_STOPPED);
	plan_field(p, t->id, "state", state_value(&old), state_value(t));
}

void
meta_mirror_plan_forget(struct meta_plan *p, struct rk_uuid topic)
{
	meta_mirror_plan_state(p, &(struct meta_mirror_topic){ .id = topic });
}

void
meta_mirror_plan_cleanup(struct meta_plan *p)
{
	struct meta_mirror_topic t;

	for (struct rk_uuid id = { { 0 } }; next_id(&p->view, &id);)
		if (!meta_mirror_topic(&p->view, id, &t)) {
			t = read_rows(&p->view, id);
			meta_mirror_plan_drop_behind(p, &t);
			meta_mirror_plan_forget(p, id);
		}
}
