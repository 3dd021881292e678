/* config.c - the rows of the broker's table, the texts a conf holds, and the fields they give. */
#include "src/config/inside.h"
#include "src/config/scope.h"
#include "src/config/identity/user_groups.h"
#include "base/mem.h"
#include "base/formats/text.h"

/* clang-format off */
#define REQUIRED NULL, .required = true
static const struct conf_row brokers[] = {
#define CONF(field_, name_, type_, def_, valid_, mode_, importance_, shown_, effect_, doc_)        \
	{ .name = name_, .valid = valid_, .doc = doc_, .at = offsetof(struct conf, field_),        \
	    .type = CONF_##type_, .mode = CONF_##mode_, .importance = CONF_##importance_,          \
	    .shown = CONF_##shown_, .effect = CONF_##effect_, .def = def_ },
#include "src/config/config.tbl"
#undef CONF
};
#define CONF_WORD CONF_STRING
#define CONF_WORDS CONF_LIST
static const struct conf_row topics[] = {
#define TOPIC(field_, name_, type_, def_, valid_, synonym_, shown_, effect_, doc_)                 \
	{ .name = name_, .valid = valid_, .doc = doc_, .at = offsetof(struct conf_topic, field_),  \
	    .type = CONF_##type_, .mode = CONF_RESOURCE, .importance = CONF_MEDIUM,                \
	    .shown = CONF_##shown_, .effect = CONF_##effect_, .synonym = synonym_, .def = def_ },
#include "src/config/topic.tbl"
#undef TOPIC
};
static const struct conf_row groups[] = {
#define GROUP(field_, name_, type_, def_, valid_, synonym_, shown_, effect_, doc_)                 \
	{ .name = name_, .valid = valid_, .doc = doc_, .at = offsetof(struct conf_group, field_),  \
	    .type = CONF_##type_, .mode = CONF_RESOURCE, .importance = CONF_MEDIUM,                \
	    .shown = CONF_##shown_, .effect = CONF_##effect_, .synonym = synonym_, .def = def_ },
#include "src/config/group.tbl"
#undef GROUP
};
static const struct conf_row metrics[] = {
#define METRICS(name_, type_, def_, doc_)                                                          \
	{ .name = name_, .valid = "", .doc = doc_, .type = CONF_##type_, .mode = CONF_RESOURCE,    \
	    .importance = CONF_MEDIUM, .effect = CONF_ACTS, .def = def_ },
#include "src/config/metrics.tbl"
#undef METRICS
};
#undef REQUIRED
/* clang-format on */

_Static_assert(rk_countof(brokers) <= CONF_SLOTS, "every broker key has a slot");

const struct conf_row *
conf_rows(enum conf_scope scope, uint32_t *count)
{
	static const struct {
		const struct conf_row *at;
		uint32_t count;
	} all[] = {
	    [CONF_BROKERS] = {brokers, rk_countof(brokers)},
	    [CONF_TOPICS] = {topics, rk_countof(topics)},
	    [CONF_GROUPS] = {groups, rk_countof(groups)},
	    [CONF_CLIENT_METRICS] = {metrics, rk_countof(metrics)},
	};
	rk_assert(scope < rk_countof(all));
	*count = all[scope].count;
	return all[scope].at;
}

/* The order of the tables: by bytes, a name before those it begins. */
static int
order(struct rk_str a, const char *b)
{
	int d = a.len > 0 ? strncmp(a.at, b, (size_t)a.len) : 0;

	return d != 0 ? d : b[rk_max(a.len, 0)] == '\0' ? 0 : -1;
}

const struct conf_row *
conf_row_find(enum conf_scope scope, struct rk_str name)
{
	uint32_t n, from = 0;
	const struct conf_row *r = conf_rows(scope, &n);

	/* A zero byte inside would end the comparison early. */
	if (name.len <= 0 || memchr(name.at, '\0', (size_t)name.len) != NULL)
		return NULL;
	while (from < n) {
		uint32_t middle = from + (n - from) / 2;
		int d = order(name, r[middle].name);
		if (d == 0)
			return &r[middle];
		if (d < 0)
			n = middle;
		else
			from = middle + 1;
	}
	return NULL;
}

uint32_t
conf_index(const struct conf_row *r)
{
	rk_assert(r >= brokers && r < brokers + rk_countof(brokers));
	return (uint32_t)(r - brokers);
}

/* The name as the tables would spell it: NUM_PARTITIONS is num.partitions. */
static bool
spelt(struct rk_str name, char to[RK_TEXT_NEAR + 1])
{
	if (name.len <= 0 || name.len > RK_TEXT_NEAR)
		return false;
	rk_str_copy(to, RK_TEXT_NEAR + 1, name);
	for (char *p = to; *p != '\0'; p++)
		*p = (char)(*p >= 'A' && *p <= 'Z' ? *p + 32 : *p == '_' || *p == '-' ? '.' : *p);
	return true;
}

const char *
conf_nearest(enum conf_scope scope, struct rk_str name)
{
	uint32_t n;
	const struct conf_row *r = conf_rows(scope, &n);

	return conf_nearest_row(r, n, name);
}

const char *
conf_nearest_row(const struct conf_row *r, uint32_t n, struct rk_str name)
{
	uint32_t best = UINT32_MAX;
	const char *near = NULL;
	char text[RK_TEXT_NEAR + 1];

	if (!spelt(name, text))
		return NULL;
	for (uint32_t i = 0; i < n; i++) {
		uint32_t d = r[i].shown == CONF_INTERNAL ? UINT32_MAX : rk_text_apart(text, r[i].name);
		if (d < best) {
			best = d;
			near = r[i].name;
		}
	}
	/* Further than a third of the name is not a slip of the finger. */
	return best <= (uint32_t)name.len / 3 + 1 ? near : NULL;
}

bool
conf_list_has(struct conf_list l, const char *word)
{
	for (uint32_t i = 0; i < l.count; i++)
		if (strcmp(l.at[i], word) == 0)
			return true;
	return false;
}

bool
conf_cordoned(const struct conf *c, const char *dir)
{
	for (uint32_t i = 0; i < c->cordoned_log_dirs.count; i++)
		if (strcmp(c->cordoned_log_dirs.at[i], "*") == 0
		    || conf_same_folder(c, c->cordoned_log_dirs.at[i], dir))
			return true;
	return false;
}

/* ---- texts and fields ---------------------------------------------------------------------------
 */

void
conf_slot_set(char **layer, struct rk_str text)
{
	rk_mem_put(*layer);
	*layer = text.len < 0 ? NULL : rk_mem_str(text.at, (size_t)text.len);
}

/* The texts that act, the most specific first: with what placeholders stand for, which nobody is shown. */
static void
acting(const struct conf_slot *s, const char *layer[3])
{
	layer[0] = s->found[CONF_THIS_BROKER] != NULL ? s->found[CONF_THIS_BROKER] : s->broker;
	layer[1] = s->found[CONF_ALL_BROKERS] != NULL ? s->found[CONF_ALL_BROKERS] : s->broker_default;
	layer[2] = s->file;
}

static const char *
first_of(const struct conf_slot *s, const char *otherwise)
{
	const char *layer[3];

	acting(s, layer);
	return layer[0] != NULL ? layer[0] : layer[1] != NULL ? layer[1] : layer[2] != NULL ? layer[2] : otherwise;
}

bool
conf_is_set(const struct conf *c, const char *name)
{
	const struct conf_row *row = conf_row_find(CONF_BROKERS, rk_str_of(name));
	int8_t source;

	rk_assert(row != NULL);
	(void)conf_effective(c, (uint32_t)(row - brokers), &source);
	return source != CONF_FROM_DEFAULT;
}

const char *
conf_effective(const struct conf *c, uint32_t row, int8_t *source)
{
	const struct conf_slot *s = &c->slot[row];

	*source = s->broker != NULL           ? CONF_FROM_BROKER
		  : s->broker_default != NULL ? CONF_FROM_BROKER_DEFAULT
		  : s->file != NULL           ? CONF_FROM_FILE
					      : CONF_FROM_DEFAULT;
	return s->broker != NULL           ? s->broker
	       : s->broker_default != NULL ? s->broker_default
	       : s->file != NULL           ? s->file
					   : brokers[row].def;
}

const char *
conf_file_text(const struct conf *c, const char *name)
{
	return c->slot[conf_index(conf_row_find(CONF_BROKERS, rk_str_of(name)))].file;
}

/* One block: the pointers, then the words. */
static struct conf_list
keep_list(const struct conf_value *v, void **block)
{
	size_t bytes = 0;

	rk_mem_put(*block);
	*block = NULL;
	if (v->count == 0)
		return (struct conf_list){0};
	for (uint32_t i = 0; i < v->count; i++)
		bytes += (size_t)v->word[i].len + 1;
	const char **at = *block = rk_mem_get(v->count * sizeof *at + bytes);
	char *text = (char *)(at + v->count);
	for (uint32_t i = 0; i < v->count; i++) {
		at[i] = text;
		memcpy(text, v->word[i].at, (size_t)v->word[i].len);
		text += v->word[i].len + 1;
	}
	return (struct conf_list){at, v->count};
}

static void
store_null(const struct conf_row *r, void *field, void **block)
{
	struct conf_value none = {0};

	switch (r->type) {
	case CONF_INT:
		*(int32_t *)field = CONF_NULL_INT;
		break;
	case CONF_LONG:
		*(int64_t *)field = CONF_NULL_LONG;
		break;
	case CONF_LIST:
		*(struct conf_list *)field = keep_list(&none, block);
		break;
	default:
		rk_assert(
		    r->type == CONF_STRING || r->type == CONF_CLASS || r->type == CONF_PASSWORD);
		*(const char **)field = NULL;
	}
}

static void
store(const struct conf_row *r, void *field, const struct conf_value *v, const char *text,
    void **block)
{
	switch (r->type) {
	case CONF_BOOLEAN:
		*(bool *)field = v->n != 0;
		break;
	case CONF_INT:
		*(int32_t *)field = (int32_t)v->n;
		break;
	case CONF_SHORT:
		*(int16_t *)field = (int16_t)v->n;
		break;
	case CONF_LONG:
		*(int64_t *)field = v->n;
		break;
	case CONF_DOUBLE:
		*(double *)field = v->d;
		break;
	case CONF_LIST:
		*(struct conf_list *)field = keep_list(v, block);
		break;
	default:
		*(const char **)field = text;
	}
}

void
conf_refresh(struct conf *c, uint32_t row)
{
	const struct conf_row *r = &brokers[row];
	struct conf_slot *s = &c->slot[row];
	const char *layer[4] = {[3] = r->def};
	void *field = (char *)c + r->at;
	struct rk_arena a;
	struct rk_str why;
	struct conf_value v;
	bool stored = false;

	acting(s, layer);
	rk_arena_init(&a, 8 << 20);
	for (size_t i = 0; i < rk_countof(layer) && !stored; i++) {
		stored = layer[i] != NULL && conf_value_parse(r, rk_str_of(layer[i]), &a, &v, &why);
		if (stored)
			store(r, field, &v, layer[i], &s->list);
	}
	rk_assert(stored || r->def == NULL); /* a default passes its own check */
	if (!stored)
		store_null(r, field, &s->list);
	rk_arena_free(&a);
}

struct conf_extra *
conf_extra_get(struct conf *c, struct rk_str name, bool make)
{
	struct conf_extra **at = &c->extra;

	while (*at != NULL && !rk_str_is(name, (*at)->name))
		at = &(*at)->next;
	if (*at == NULL && make) {
		*at = rk_new(struct conf_extra);
		(*at)->name = rk_mem_str(name.at, (size_t)name.len);
	}
	return *at;
}

void
conf_each_file_extra(const struct conf *c, conf_pair_fn *visit, void *arg)
{
	for (const struct conf_extra *e = c->extra; e != NULL; e = e->next)
		if (e->slot.file != NULL)
			visit(arg, rk_str_of(e->name), rk_str_of(e->slot.file), e->line);
}

void
conf_each_dynamic_extra(const struct conf *c, bool cluster_wide, conf_pair_fn *visit, void *arg)
{
	for (const struct conf_extra *e = c->extra; e != NULL; e = e->next) {
		const char *value = cluster_wide ? e->slot.broker_default : e->slot.broker;
		if (value != NULL || e->unresolved[cluster_wide ? CONF_ALL_BROKERS : CONF_THIS_BROKER])
			visit(arg, rk_str_of(e->name), rk_str_of(value), 0);
	}
}

bool
conf_is_policy_key(struct rk_str name)
{
	return conf_begins(name, CONF_POLICY_PREFIX);
}

bool
conf_is_tenant_key(struct rk_str name)
{
	return conf_begins(name, CONF_TENANT_PREFIX);
}

bool
conf_is_family_key(struct rk_str name)
{
	return conf_is_policy_key(name) || conf_is_tenant_key(name) || conf_is_user_group_key(name);
}

const char *
conf_text(const struct conf *c, const char *name)
{
	const struct conf_row *r = conf_row_find(CONF_BROKERS, rk_str_of(name));

	if (r != NULL)
		return first_of(&c->slot[conf_index(r)], r->def);
	for (const struct conf_extra *e = c->extra; e != NULL; e = e->next)
		if (strcmp(e->name, name) == 0)
			return first_of(&e->slot, NULL);
	return NULL;
}

/* ---- per-listener keys
 * ---------------------------------------------------------------------------- */

static const char prefix[] = "listener.name.";

const struct conf_row *
conf_listener_row(struct rk_str name)
{
	const struct conf_row *r = NULL;

	if (!conf_begins(name, prefix))
		return NULL;
	struct rk_str rest = {name.at + sizeof prefix - 1, name.len - (int32_t)sizeof prefix + 1};
	/* The listener's name, and perhaps a mechanism's, end at a dot each. */
	for (int dots = 0; dots < 2 && r == NULL; dots++) {
		const char *dot = rest.len > 0 ? memchr(rest.at, '.', (size_t)rest.len) : NULL;
		if (dot == NULL)
			break;
		rest.len -= (int32_t)(dot + 1 - rest.at);
		rest.at = dot + 1;
		r = conf_row_find(CONF_BROKERS, rest);
	}
	return r;
}

const struct conf_extra *
conf_extra_of(const struct conf *c, const char *listener, const char *mechanism, const char *key)
{
	char name[512];
	const struct conf_extra *e = c->extra;
	int n = snprintf(name, sizeof name, "%s%s%s%s.", prefix, listener, mechanism == NULL ? "" : ".",
	    mechanism == NULL ? "" : mechanism);

	if (n < 0 || (size_t)n + strlen(key) >= sizeof name)
		return NULL;
	for (int i = 0; i < n; i++) /* the key's letters stay as they are */
		name[i] = (char)(name[i] >= 'A' && name[i] <= 'Z' ? name[i] + 32 : name[i]);
	memcpy(name + n, key, strlen(key) + 1);
	while (e != NULL && strcmp(e->name, name) != 0)
		e = e->next;
	return e;
}

const char *
conf_listener_own(const struct conf *c, const char *listener, const char *mechanism, const char *key)
{
	const struct conf_extra *e = conf_extra_of(c, listener, mechanism, key);

	return e == NULL ? NULL : first_of(&e->slot, NULL);
}

const char *
conf_listener_value(
    const struct conf *c, const struct conf_listener *l, const char *mechanism, const char *key)
{
	const char *text = mechanism == NULL ? NULL : conf_listener_own(c, l->name, mechanism, key);

	if (text == NULL)
		text = conf_listener_own(c, l->name, NULL, key);
	return text != NULL ? text : conf_text(c, key);
}

bool
conf_listener_lists(const struct conf *c, const struct conf_listener *l, const char *key, const char *word)
{
	const char *text = conf_listener_value(c, l, NULL, key);
	struct rk_str rest = rk_str_of(text == NULL ? "" : text), one;

	while (conf_cut(&rest, ',', &one))
		if (rk_str_is(one, word))
			return true;
	return false;
}

/* ---- life
 * ----------------------------------------------------------------------------------------- */

static void
slot_free(struct conf_slot *s)
{
	rk_mem_put(s->file);
	rk_mem_put(s->broker_default);
	rk_mem_put(s->broker);
	rk_mem_put(s->found[0]);
	rk_mem_put(s->found[1]);
	rk_mem_put(s->list);
}

void
conf_free(struct conf *c)
{
	struct conf_extra *e;

	if (c == NULL)
		return;
	for (uint32_t i = 0; i < rk_countof(brokers); i++)
		slot_free(&c->slot[i]);
	while ((e = c->extra) != NULL) {
		c->extra = e->next;
		slot_free(&e->slot);
		rk_mem_put(e->name);
		rk_mem_put(e);
	}
	for (struct conf_kept *k = c->kept, *next; k != NULL; k = next) {
		next = k->next;
		rk_mem_put(k);
	}
	rk_mem_put(c->folder);
	rk_mem_put(c);
}

static void
slot_copy(struct conf_slot *to, const struct conf_slot *from)
{
	conf_slot_set(&to->file, rk_str_of(from->file));
	conf_slot_set(&to->broker_default, rk_str_of(from->broker_default));
	conf_slot_set(&to->broker, rk_str_of(from->broker));
	for (int i = 0; i < 2; i++)
		conf_slot_set(&to->found[i], rk_str_of(from->found[i]));
}

struct conf *
conf_clone(const struct conf *c)
{
	struct conf *d = rk_new(struct conf);

	d->world = c->world;
	if (c->jaas_file != NULL)
		d->jaas_file = conf_keep(d, rk_str_of(c->jaas_file));
	for (uint32_t i = 0; i < rk_countof(brokers); i++) {
		slot_copy(&d->slot[i], &c->slot[i]);
		conf_refresh(d, i);
	}
	for (const struct conf_extra *e = c->extra; e != NULL; e = e->next) {
		struct conf_extra *copy = conf_extra_get(d, rk_str_of(e->name), true);
		slot_copy(&copy->slot, &e->slot);
		memcpy(copy->unresolved, e->unresolved, sizeof e->unresolved);
	}
	return d;
}
