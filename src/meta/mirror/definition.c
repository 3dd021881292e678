/* definition.c - reads, validates and writes the configs that define a mirror. */
#include "base/formats/escape.h"
#include "base/set.h"
#include "src/config/family/mistakes.h"
#include "src/meta/mirror/patterns.h"
#include "src/meta/mirror/store.h"

#define PREFIX CONF_MIRROR_PREFIX
enum { SETTINGS_MAX = 256, KEY_MAX = 250 };

enum rk_err
meta_mirror_check_name(struct rk_str name, struct rk_str *why)
{
	bool valid = name.len > 0 && name.len <= CONF_MIRROR_NAME_MAX;

	for (int32_t i = 0; valid && i < name.len; i++) {
		char c = name.at[i];
		valid = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == '-';
	}
	if (!valid)
		*why = rk_lit("A mirror's name must consist of 1 to 64 ASCII letters, digits, '_' and '-'.");
	return valid ? RK_OK : RK_INVALID_REQUEST;
}

enum rk_err
meta_mirror_not_found(struct rk_str name, struct rk_arena *a, struct rk_str *why)
{
	return META_MIRROR_FAIL(a, why, RK_RESOURCE_NOT_FOUND, "Mirror %.*s does not exist.", name.len, name.at);
}

bool
meta_mirror_changes_conf(int16_t type, const void *record)
{
	const struct kp_config_record *r = record;

	return type == KP_CONFIG_RECORD && r->resource_type == META_OF_BROKER && r->resource_name.len <= 0
	    && conf_mirror_reserved(r->name);
}

/* --- reading */

/* The common beginning of the keys of a mirror's rows, or with an empty name of all mirrors' rows. */
static struct meta_key
rows_of(struct rk_str name)
{
	struct meta_key key = meta_config_prefix(META_OF_BROKER, rk_lit(""));

	meta_key_raw(&key, PREFIX, sizeof PREFIX - 1);
	meta_key_raw(&key, name.at, (uint32_t)name.len);
	meta_key_raw(&key, ".", name.len > 0);
	return key;
}

bool
meta_mirror_exists(const struct meta_view *v, struct rk_str name)
{
	struct st_cursor c;
	struct rk_str why;

	if (meta_mirror_check_name(name, &why) != RK_OK)
		return false;
	struct meta_key key = rows_of(name);
	bool found = st_cursor_begin(&c, v->txn, META_CONFIG, meta_key_str(&key), meta_key_str(&key));
	st_cursor_end(&c);
	return found;
}

bool
meta_mirror_next(const struct meta_view *v, char name[CONF_MIRROR_NAME_MAX + 1])
{
	struct meta_key all = rows_of(rk_lit("")), after = rows_of(rk_str_of(name));
	struct st_cursor c;
	struct rk_str why;

	after.at[after.len - 1] += name[0] != '\0';
	bool found = st_cursor_begin(&c, v->txn, META_CONFIG, meta_key_str(&all), meta_key_str(&after));
	for (; found; found = st_cursor_next(&c)) {
		struct rk_str rest = rk_str_from(c.key, all.len);
		const char *dot = memchr(rest.at, '.', (size_t)rest.len);
		rest.len = dot == NULL ? 0 : (int32_t)(dot - rest.at);
		if (meta_mirror_check_name(rest, &why) == RK_OK) {
			rk_str_copy(name, CONF_MIRROR_NAME_MAX + 1, rest);
			break;
		}
	}
	st_cursor_end(&c);
	return found;
}

struct rk_str
meta_mirror_setting(const struct meta_view *v, struct rk_str mirror, const char *key)
{
	char name[KEY_MAX];
	struct rk_str value;

	snprintf(name, sizeof name, PREFIX "%.*s.%s", (int)rk_min(mirror.len, CONF_MIRROR_NAME_MAX), mirror.at, key);
	return meta_config(v, META_OF_BROKER, rk_lit(""), rk_str_of(name), &value) ? rk_str_trim(value) : rk_lit("");
}

struct rk_str
meta_mirror_source_name(const struct meta_view *v, struct rk_str mirror, struct rk_str topic)
{
	struct rk_str prefix = meta_mirror_setting(v, mirror, "topic.prefix");

	return rk_str_has_prefix(topic, prefix) ? rk_str_from(topic, prefix.len) : topic;
}

/* The texts are the view's. */
static uint32_t
read_settings(const struct meta_view *v, struct rk_str name, struct conf_pair to[SETTINGS_MAX])
{
	struct meta_key key = rows_of(name);
	struct kp_config_record r;
	struct st_cursor c;
	struct rk_arena none;
	uint32_t count = 0;

	rk_arena_init(&none, 0);
	for (bool more = st_cursor_begin(&c, v->txn, META_CONFIG, meta_key_str(&key), meta_key_str(&key));
	    more && count < SETTINGS_MAX; more = st_cursor_next(&c))
		if (meta_row_read(&kp_config_record_d, c.value, &none, &r))
			to[count++] = (struct conf_pair){ rk_str_from(r.name, (int32_t)sizeof PREFIX + name.len), r.value };
	st_cursor_end(&c);
	return count;
}

bool
meta_mirror_conf(const struct meta_view *v, struct rk_str name, struct rk_arena *a, struct conf_mirror *conf,
    struct rk_str *why)
{
	struct conf_pair stored[SETTINGS_MAX];

	if (meta_mirror_check_name(name, why) != RK_OK)
		return false;
	uint32_t count = read_settings(v, name, stored);
	if (count == 0)
		return meta_mirror_not_found(name, a, why) == RK_OK;
	return conf_mirror_parse(stored, count, false, a, conf, why);
}

/* --- validating changes */

static enum rk_err
check_patterns(const struct conf_mirror *conf, struct rk_arena *a, struct rk_str *why)
{
	static const char *const keys[] = { "topics.started", "topics.include", "topics.exclude", "topic.properties.exclude",
		"groups.include", "groups.exclude" };

	for (size_t i = 0; i < rk_countof(keys); i++) {
		struct meta_patterns list = { 0 };
		struct rk_str cause;
		bool valid = meta_patterns_add_list(&list, rk_str_of(conf_mirror_value(conf, keys[i])), a, &cause);
		meta_patterns_free(&list);
		if (!valid)
			return META_MIRROR_FAIL(a, why, RK_INVALID_CONFIG, "Invalid pattern in %s: %.*s.", keys[i],
			    (int)rk_max(cause.len, 0), cause.at);
	}
	return RK_OK;
}

/* Stored entries are exempt, so an old mistake blocks no other change. */
static enum rk_err
check_mistakes(const struct meta_view *v, struct rk_str mirror, const struct conf_pair *change, uint32_t changes,
    struct rk_arena *a, struct rk_str *why)
{
	for (const struct conf_pair *c = change; c < change + changes; c++) {
		struct rk_str key = rk_arena_print(a, PREFIX "%.*s.%.*s", mirror.len, mirror.at, c->name.len, c->name.at), stored;
		if (key.len < 0 || !meta_config(v, META_OF_BROKER, rk_lit(""), key, &stored))
			stored = RK_STR_NULL;
		struct rk_str mistake = conf_rule_mistake((struct conf_pair){ key, c->value }, stored, a);
		if (mistake.len > 0)
			return META_MIRROR_FAIL(a, why, RK_INVALID_CONFIG, "%s.", mistake.at);
	}
	return RK_OK;
}

/* A secret always counts as changed, because the result would otherwise confirm a guess. */
static bool
is_change(struct conf_pair change, const struct conf_pair *stored, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (rk_str_eq(stored[i].name, change.name))
			return conf_mirror_key_secret(change.name) || !rk_str_eq(stored[i].value, change.value);
	return change.value.len >= 0;
}

/* The rules for a principal that is not a super user. */
static enum rk_err
check_unprivileged(const struct conf_pair *change, uint32_t changes, const struct rk_set *named,
    const struct conf_pair *stored, uint32_t count, struct rk_arena *a, struct rk_str *why)
{
	struct rk_str directs = RK_STR_NULL;

	for (const struct conf_pair *c = change; c < change + changes; c++) {
		if (!conf_mirror_key_known(c->name))
			continue;
		if (c->value.len >= 0 && conf_mirror_privileged(c->name, rk_str_trim(c->value)))
			return META_MIRROR_FAIL(a, why, RK_CLUSTER_AUTHORIZATION_FAILED, "Only a super user (super.users) may set "
			    "%.*s to this value, because it makes brokers use their own files, environment or credentials.",
			    c->name.len, c->name.at);
		if (conf_mirror_key_connects(c->name) && is_change(*c, stored, count))
			directs = c->name;
	}
	for (const struct conf_pair *s = stored; s < stored + count && directs.len > 0; s++)
		if (rk_set_find(named, s->name, 0) == NULL && conf_mirror_key_known(s->name)
		    && (conf_mirror_key_secret(s->name) || conf_mirror_privileged(s->name, s->value)))
			return META_MIRROR_FAIL(a, why, RK_CLUSTER_AUTHORIZATION_FAILED, "Only a super user (super.users) may "
			    "change %.*s and keep the stored %.*s. Replace or remove that setting in the same request.",
			    directs.len, directs.at, s->name.len, s->name.at);
	return RK_OK;
}

enum rk_err
meta_mirror_conf_with(const struct meta_view *v, struct rk_str name, const struct conf_pair *change, uint32_t changes,
    bool super_user, struct rk_arena *a, struct conf_mirror *conf, struct rk_str *why)
{
	struct conf_pair stored[SETTINGS_MAX], merged[2 * SETTINGS_MAX];
	struct rk_set named = rk_set_make(a, 0);
	enum rk_err err = meta_mirror_check_name(name, why);

	if (err != RK_OK)
		return err;
	if (changes > SETTINGS_MAX)
		return META_MIRROR_FAIL(a, why, RK_INVALID_CONFIG, "A request can change at most %d configs.", SETTINGS_MAX);
	uint32_t count = read_settings(v, name, stored), total = 0;
	for (uint32_t i = 0; i < changes; i++) {
		if (rk_set_seen(&named, change[i].name, 0))
			return META_MIRROR_FAIL(a, why, RK_INVALID_REQUEST, "The request has duplicate config keys.");
		merged[total++] = change[i];
		if (!is_change(change[i], stored, count) && !conf_mirror_key_known(change[i].name))
			merged[total - 1].value = rk_lit(""); /* so that the removal of a misspelled key is reported */
	}
	if (!super_user && (err = check_unprivileged(merged, changes, &named, stored, count, a, why)) != RK_OK)
		return err;
	for (uint32_t i = 0; i < count; i++) /* the keys of a later release stay stored, but are not checked */
		if (rk_set_find(&named, stored[i].name, 0) == NULL && conf_mirror_key_known(stored[i].name))
			merged[total++] = stored[i];
	if (!conf_mirror_parse(merged, total, true, a, conf, why))
		return RK_INVALID_CONFIG;
	err = check_patterns(conf, a, why);
	return err == RK_OK ? check_mistakes(v, name, change, changes, a, why) : err;
}

enum rk_err
meta_mirror_check_source_id(struct meta_plan *p, struct rk_str cluster_id, struct rk_str *why)
{
	if (p->cluster_id == NULL || !rk_str_is(cluster_id, p->cluster_id))
		return RK_OK;
	return META_MIRROR_FAIL(p->arena, why, RK_INVALID_CONFIG, "The source has this cluster's own ID, %s. A cluster "
	    "cannot mirror itself: check bootstrap.servers and source.cluster.id.", p->cluster_id);
}

/* --- writing */

void
meta_mirror_plan_setting(struct meta_plan *p, struct rk_str mirror, struct rk_str key, struct rk_str value)
{
	struct kp_config_record r = { .resource_type = META_OF_BROKER, .resource_name = rk_lit(""), .value = value,
		.name = rk_arena_print(p->arena, PREFIX "%.*s.%.*s", mirror.len, mirror.at, key.len, key.at) };
	struct rk_str old;

	if (r.name.len < 0)
		return;
	if (!meta_config(&p->view, r.resource_type, r.resource_name, r.name, &old))
		old = RK_STR_NULL;
	/* An unchanged secret is written too, or the metadata offset would confirm a guess. */
	if (!rk_str_eq(old, value) || (value.len >= 0 && conf_mirror_key_secret(key)))
		meta_plan_add(p, KP_CONFIG_RECORD, &r);
}

void
meta_mirror_plan_delete(struct meta_plan *p, struct rk_str mirror)
{
	struct conf_pair stored[SETTINGS_MAX];
	uint32_t count = read_settings(&p->view, mirror, stored);

	for (uint32_t i = 0; i < count; i++)
		stored[i].name = rk_arena_str(p->arena, stored[i].name);
	meta_plan_group_begin(p);
	for (uint32_t i = 0; i < count && !p->arena->over; i++)
		meta_mirror_plan_setting(p, mirror, stored[i].name, RK_STR_NULL);
	meta_plan_group_end(p);
}
