/* own_configs.c - see own_configs.h. */
#include "src/meta/own_configs.h"
#include "src/config/config.h"
#include "src/meta/image.h"
#include "src/meta/racks/racks.h"

#define QUOTA_KEY "controller_mutation_rate" /* the quota that costs Kafka's produce and fetch paths nothing */
enum { USER_MAX = 32767, ROW_MAX = 1 << 20 };

static const struct kind {
	int8_t type;
	enum conf_scope scope;
	const char *word;
} kinds[] = { { META_OF_TOPIC, CONF_TOPICS, "topic" }, { META_OF_GROUP, CONF_GROUPS, "group" } };

/* A list of records that were read before the image is changed; all of it lives in one arena. */
struct item {
	struct item *next;
	struct rk_str user;              /* of a carrier */
	struct kp_config_record config;  /* of a carrier that stands for no config: name.len < 0 */
};

static const struct kind *
kind_of(int8_t type)
{
	for (size_t i = 0; i < rk_countof(kinds); i++)
		if (kinds[i].type == type)
			return &kinds[i];
	return NULL;
}

/* NULL: Kafka keeps this config. */
static const struct conf_row *
own_row(int8_t type, struct rk_str name)
{
	const struct conf_row *row = kind_of(type) == NULL ? NULL : conf_row_find(kind_of(type)->scope, name);

	return row != NULL && row->shown == CONF_OURS ? row : NULL;
}

static struct kp_config_record
witness(void)
{
	return (struct kp_config_record){ .resource_type = META_OF_TOPIC, .resource_name = rk_lit(META_WITNESS_TOPIC),
		.name = rk_lit("write.caching"), .value = rk_lit("false") };
}

static bool
is_set(const struct meta_view *v, const struct kp_config_record *c)
{
	struct rk_str value;

	return meta_config(v, c->resource_type, c->resource_name, c->name, &value);
}

static bool
witnessed(const struct meta_view *v)
{
	struct kp_config_record w = witness();

	return is_set(v, &w);
}

/* --- values */

/* 0: no value, or one that no carrier can hold. */
static double
rate_of(const struct conf_row *row, struct rk_str value)
{
	struct rk_str text = value.len < 0 ? value : rk_str_trim(value);
	int64_t n;

	rk_assert(row->type == CONF_BOOLEAN || row->type == CONF_INT);
	if (text.len <= 0)
		return 0;
	if (row->type == CONF_BOOLEAN)
		return text.at[0] == 't' || text.at[0] == 'T' ? 2 : 1;
	return conf_parse_int(text, &n) && n >= 0 ? (double)(n + 1) : 0;
}

/* Null: the rate is no value of this config. Kafka's tools can set a carrier to anything. */
static struct rk_str
value_of(const struct conf_row *row, double rate, struct rk_arena *a)
{
	double most = row->type == CONF_BOOLEAN ? 2 : (double)INT32_MAX + 1;

	if (!(rate >= 1 && rate <= most) || rate != (double)(int64_t)rate)
		return RK_STR_NULL;
	if (row->type == CONF_BOOLEAN)
		return rk_str_of(rate == 2 ? "true" : "false");
	return rk_arena_print(a, "%" PRId64, (int64_t)rate - 1);
}

/* --- names */

/* Null: it would be longer than a string in a record may be, or the arena is over. */
static struct rk_str
user_of(const struct kind *kind, const struct conf_row *row, struct rk_str id, struct rk_arena *a)
{
	struct rk_str head = rk_arena_print(a, META_CARRIER_PREFIX "%s:%s:", kind->word, row->name);
	char *user = head.len < 0 || id.len <= 0 || id.len > USER_MAX - head.len ? NULL
	    : rk_arena_raw(a, (size_t)head.len + (size_t)id.len);

	if (user == NULL)
		return RK_STR_NULL;
	memcpy(user, head.at, (size_t)head.len);
	memcpy(user + head.len, id.at, (size_t)id.len);
	return (struct rk_str){ user, head.len + id.len };
}

/* Takes the text before the next colon, and the colon, off the front of rest. Null: there is no colon. */
static struct rk_str
next_field(struct rk_str *rest)
{
	const char *colon = rest->len > 0 ? memchr(rest->at, ':', (size_t)rest->len) : NULL;
	struct rk_str field = { rest->at, colon == NULL ? -1 : (int32_t)(colon - rest->at) };

	if (colon != NULL)
		*rest = (struct rk_str){ colon + 1, rest->len - field.len - 1 };
	return field;
}

/* False: the quota is no carrier of a config that this release knows. */
static bool
read_carrier(const struct meta_view *v, const struct kp_client_quota_record *q, struct rk_arena *a, struct item *to)
{
	const int32_t prefix = sizeof META_CARRIER_PREFIX - 1;
	const struct conf_row *row = NULL;
	struct meta_topic topic;
	struct rk_uuid id;

	if (q->entity.len != 1 || !rk_str_is(q->entity.at[0].entity_type, "user") || !rk_str_is(q->key, QUOTA_KEY))
		return false;
	struct rk_str user = q->entity.at[0].entity_name;
	if (user.len <= prefix || memcmp(user.at, META_CARRIER_PREFIX, (size_t)prefix) != 0)
		return false;
	struct rk_str rest = { user.at + prefix, user.len - prefix }, word = next_field(&rest), key = next_field(&rest);
	for (size_t i = 0; i < rk_countof(kinds) && key.len > 0; i++)
		if (rk_str_is(word, kinds[i].word)) {
			to->config.resource_type = kinds[i].type;
			row = own_row(kinds[i].type, key);
		}
	if (row == NULL)
		return false;
	if (to->config.resource_type == META_OF_TOPIC)
		rest = rk_uuid_parse(rest, &id) && meta_topic_of(v, id, &topic) ? topic.name : RK_STR_NULL;
	to->user = rk_arena_str(a, user);
	to->config.value = value_of(row, q->value, a);
	to->config.resource_name = rest.len > 0 ? rk_arena_str(a, rest) : RK_STR_NULL;
	to->config.name = rest.len > 0 && to->config.value.len > 0 ? rk_str_of(row->name) : RK_STR_NULL;
	return true;
}

/* --- what the image has */

static void
push(struct item **list, const struct item *item, struct rk_arena *a)
{
	struct item *copy = rk_arena_get(a, 1, sizeof *copy);

	if (copy == NULL)
		return;
	*copy = *item;
	copy->next = *list;
	*list = copy;
}

static struct item *
all_carriers(const struct meta_view *v, struct rk_arena *a)
{
	struct item *list = NULL;
	struct meta_quotas w;
	struct rk_arena row;

	rk_arena_init(&row, ROW_MAX);
	for (bool more = meta_quotas_begin(&w, v, &row); more; more = meta_quotas_next(&w)) {
		struct item item = { .next = NULL };
		if (read_carrier(v, &w.quota, a, &item))
			push(&list, &item, a);
	}
	meta_quotas_end(&w);
	rk_arena_free(&row);
	return a->over ? NULL : list;
}

static struct item *
all_own_configs(const struct meta_view *v, struct rk_arena *a)
{
	struct item *list = NULL;
	struct st_cursor c;
	struct rk_arena row;

	rk_arena_init(&row, ROW_MAX);
	for (bool more = st_cursor_begin(&c, v->txn, META_CONFIG, rk_lit(""), rk_lit("")); more; more = st_cursor_next(&c)) {
		struct item item = { .next = NULL };
		struct kp_config_record *r = &item.config;
		rk_arena_reset(&row);
		if (!meta_row_read(&kp_config_record_d, c.value, &row, r) || own_row(r->resource_type, r->name) == NULL)
			continue;
		r->resource_name = rk_arena_str(a, r->resource_name);
		r->name = rk_arena_str(a, r->name);
		r->value = rk_arena_str(a, r->value);
		push(&list, &item, a);
	}
	st_cursor_end(&c);
	rk_arena_free(&row);
	return a->over ? NULL : list;
}

/* --- planning */

/* Sets the carrier, or with a rate of 0 removes it, unless that is so already. */
static void
plan_carrier(struct meta_plan *p, struct rk_str user, double rate)
{
	struct kp_client_quota_record_entity entity = { rk_lit("user"), user };
	struct kp_client_quota_record r = { .entity = { &entity, 1 }, .key = rk_lit(QUOTA_KEY), .value = rate,
		.remove = rate == 0 }, old;

	if (user.len < 0)
		return;
	bool there = meta_quota(&p->view, &r, p->arena, &old);
	if (r.remove ? there : !there || old.value != rate)
		meta_plan_add(p, KP_CLIENT_QUOTA_RECORD, &r);
}

/* False: the config needs no carrier. */
static bool
plan_carrier_of(struct meta_plan *p, const struct kp_config_record *c)
{
	const struct conf_row *row = own_row(c->resource_type, c->name);
	struct rk_str id = c->resource_name;
	struct meta_topic topic;
	char text[RK_UUID_TEXT];

	if (row == NULL)
		return false;
	if (c->resource_type == META_OF_TOPIC) {
		if (id.len <= 0 || id.len > META_TOPIC_NAME_MAX || !meta_topic_named(&p->view, id, &topic))
			return false;
		id = rk_str_of(rk_uuid_text(topic.id, text));
	}
	plan_carrier(p, user_of(kind_of(c->resource_type), row, id, p->arena), rate_of(row, c->value));
	return true;
}

static void
plan_witness(struct meta_plan *p)
{
	struct kp_config_record w = witness();

	if (!witnessed(&p->view))
		meta_plan_add(p, KP_CONFIG_RECORD, &w);
}

/* The controller has made both forms agree when it became active, so no carrier is waiting for its ConfigRecord. */
void
meta_plan_config(struct meta_plan *p, const struct kp_config_record *c)
{
	bool racks = rk_str_is(c->name, META_MIN_RACKS);

	if (racks)
		meta_plan_rack_elrs(p, c);
	meta_plan_add(p, KP_CONFIG_RECORD, c);
	if (plan_carrier_of(p, c))
		plan_witness(p);
	if (racks || rk_str_is(c->name, "min.insync.replicas"))
		meta_plan_waiting_reassignments(p, c);
}

void
meta_plan_drop_carriers(struct meta_plan *p, struct rk_uuid topic)
{
	char text[RK_UUID_TEXT];
	uint32_t count;
	const struct conf_row *row = conf_rows(CONF_TOPICS, &count);

	for (uint32_t i = 0; i < count; i++)
		if (row[i].shown == CONF_OURS)
			plan_carrier(p, user_of(kind_of(META_OF_TOPIC), &row[i], rk_str_of(rk_uuid_text(topic, text)), p->arena), 0);
}

/* Without the witness every ConfigRecord is written again, also one that this image has: it may have been restored
 * from its carrier here, and brokers of an earlier release read only the ConfigRecord. */
void
meta_plan_own_configs(struct meta_plan *p)
{
	bool complete = witnessed(&p->view), any = false;

	for (const struct item *it = all_carriers(&p->view, p->arena); it != NULL; it = it->next) {
		struct kp_config_record c = it->config;
		struct rk_str value;
		bool set = c.name.len > 0 && meta_config(&p->view, c.resource_type, c.resource_name, c.name, &value);
		if (c.name.len < 0 || (complete && !set)) {
			plan_carrier(p, it->user, 0);
		} else if (!complete) {
			c.value = set ? rk_arena_str(p->arena, value) : c.value;
			meta_plan_add(p, KP_CONFIG_RECORD, &c);
		}
	}
	for (const struct item *it = all_own_configs(&p->view, p->arena); it != NULL; it = it->next)
		any |= plan_carrier_of(p, &it->config);
	if (any)
		plan_witness(p);
}

enum rk_err
meta_restore_own_configs(struct meta_apply *ap)
{
	struct meta_view v = { ap->txn };
	enum rk_err err = RK_OK;
	struct rk_arena a;

	rk_assert(ap->now);
	if (witnessed(&v))
		return RK_OK;
	rk_arena_init(&a, SIZE_MAX);
	for (struct item *it = all_carriers(&v, &a); it != NULL && err == RK_OK; it = it->next) {
		struct meta_record r = { .type = KP_CONFIG_RECORD, .desc = &kp_config_record_d, .msg = &it->config };
		if (it->config.name.len > 0 && !is_set(&v, &it->config))
			err = meta_apply_record(ap, &r, RK_STR_NULL);
	}
	if (a.over)
		err = RK_NO_MEMORY;
	rk_arena_free(&a);
	return err;
}
