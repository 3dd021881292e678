/* set.c - groups configs into tenants, and finds a tenant by name, prefix or member. */
#include "base/formats/escape.h"
#include "base/mem.h"
#include "src/tenant/tenant.h"

struct entry {
	struct rk_str name, key, value;
};

void
tenant_add_fault(struct tenant_set *s, struct tenant *t, const char *fmt, ...)
{
	char text[800];
	va_list args;

	if (t->fault_count++ > 0)
		return;
	va_start(args, fmt);
	vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	rk_mask_unprintable(text);
	t->fault = rk_arena_str(&s->arena, rk_str_of(text));
}

/* --- Prefixes. Topic names must differ in more than '.' and '_', so the index treats the two as equal. */

/* 0 if the name starts with the prefix. */
static int
compare_start(struct rk_str name, struct rk_str prefix)
{
	for (int32_t i = 0; i < prefix.len; i++) {
		if (i >= name.len)
			return -1;
		int order = (name.at[i] == '.' ? '_' : name.at[i]) - (prefix.at[i] == '.' ? '_' : prefix.at[i]);
		if (order != 0)
			return order;
	}
	return 0;
}

static int
by_prefix(const void *left, const void *right)
{
	const struct tenant *a = *(struct tenant *const *)left, *b = *(struct tenant *const *)right;
	int order = compare_start(a->prefix, b->prefix);

	return order != 0 ? order : a->prefix.len > b->prefix.len ? 1 : rk_str_cmp(a->name, b->name);
}

static void
index_prefixes(struct tenant_set *s)
{
	uint32_t count = 0;

	s->by_prefix = rk_mem_get(s->count * sizeof *s->by_prefix);
	for (struct tenant *t = s->at; t < s->at + s->count; t++)
		if (t->prefix.len > 0)
			s->by_prefix[count++] = t;
		else
			tenant_add_fault(s, t, "it has no prefix; set one, or delete all its keys in one request");
	qsort(s->by_prefix, count, sizeof *s->by_prefix, by_prefix);
	for (uint32_t i = 0; i < count; i++) {
		struct tenant *t = s->by_prefix[i];
		const struct tenant *outer = i == 0 ? NULL : s->by_prefix[s->prefix_count - 1];
		if (outer == NULL || compare_start(t->prefix, outer->prefix) != 0) {
			s->by_prefix[s->prefix_count++] = t;
			s->limits_storage |= t->max[TENANT_STORAGE] >= 0;
			continue;
		}
		tenant_add_fault(s, t, "the prefixes '%s' of %s and '%s' of %s overlap%s; choose another prefix", outer->prefix.at,
		    outer->name.at, t->prefix.at, t->name.at,
		    rk_str_has_prefix(t->prefix, outer->prefix) ? "" : ", because '.' and '_' collide in topic names");
		t->prefix = RK_STR_NULL;
	}
}

static int
find_prefix(const void *name, const void *tenant)
{
	return compare_start(*(const struct rk_str *)name, (*(struct tenant *const *)tenant)->prefix);
}

struct tenant *
tenant_of_resource(const struct tenant_set *s, struct rk_str name)
{
	struct tenant **t = s == NULL ? NULL : bsearch(&name, s->by_prefix, s->prefix_count, sizeof *t, find_prefix);

	return t != NULL && rk_str_has_prefix(name, (*t)->prefix) ? *t : NULL;
}

/* --- The set */

static struct entry
split(struct conf_pair pair)
{
	struct rk_str rest = rk_str_from(pair.name, sizeof CONF_TENANT_PREFIX - 1);
	int32_t len = 0;

	while (len < rest.len && rest.at[len] != '.')
		len++;
	return (struct entry){ { rest.at, len }, rk_str_from(rest, len + (len < rest.len)), rk_str_trim(pair.value) };
}

static int
by_name_and_key(const void *left, const void *right)
{
	const struct entry *a = left, *b = right;
	int order = rk_str_cmp(a->name, b->name);

	return order != 0 ? order : rk_str_cmp(a->key, b->key);
}

static void
add_entry(struct tenant_set *s, const struct entry *e)
{
	if (s->count == 0 || !rk_str_eq(s->at[s->count - 1].name, e->name)) {
		struct tenant *t = &s->at[s->count++];
		t->name = rk_arena_str(&s->arena, e->name);
		t->prefix = t->fault = RK_STR_NULL;
		t->principals = rk_lit("");
		t->quota = (struct quota_who){ .user = t->name, .client = rk_lit(""), .seen = &t->budgets };
		for (int i = 0; i < TENANT_LIMITS; i++)
			t->max[i] = -1;
	}
	s->text_bytes += sizeof CONF_TENANT_PREFIX + (uint64_t)e->name.len + (uint64_t)e->key.len + (uint64_t)e->value.len;
	tenant_parse(s, &s->at[s->count - 1], e->key, e->value);
}

struct tenant_set *
tenant_set_new(const struct conf_pair *pairs, uint32_t count)
{
	struct entry *entries = NULL;
	uint32_t used = 0, cap = 0, names = 1;

	for (uint32_t i = 0; i < count; i++)
		if (conf_is_tenant_key(pairs[i].name) && pairs[i].value.len >= 0)
			*(struct entry *)rk_mem_room((void **)&entries, used++, &cap, sizeof *entries) = split(pairs[i]);
	if (used == 0)
		return NULL;
	qsort(entries, used, sizeof *entries, by_name_and_key);
	for (uint32_t i = 1; i < used; i++)
		names += !rk_str_eq(entries[i - 1].name, entries[i].name);
	struct tenant_set *s = rk_new(struct tenant_set);
	rk_arena_init(&s->arena, SIZE_MAX);
	s->at = rk_mem_get(names * sizeof *s->at);
	s->members = rk_set_make(&s->arena, names);
	for (uint32_t i = 0; i < used; i++)
		add_entry(s, &entries[i]);
	rk_mem_put(entries);
	index_prefixes(s);
	rk_assert(s->count == names && !s->arena.over);
	return s;
}

void
tenant_set_free(struct tenant_set *s)
{
	if (s == NULL)
		return;
	for (uint32_t i = 0; i < s->count; i++)
		rk_mem_put(s->at[i].usage.reports);
	rk_arena_free(&s->arena);
	rk_mem_put(s->by_prefix);
	rk_mem_put(s->at);
	rk_mem_put(s);
}

uint32_t
tenant_count(const struct tenant_set *s)
{
	return s == NULL ? 0 : s->count;
}

struct rk_str
tenant_validate(const struct tenant_set *s, const struct tenant_set *previous, struct rk_arena *a)
{
	if (s == NULL)
		return RK_STR_NULL;
	if ((s->count > TENANT_COUNT_MAX && s->count > tenant_count(previous))
	    || (s->text_bytes > TENANT_TEXT_MAX && (previous == NULL || s->text_bytes > previous->text_bytes)))
		return rk_arena_print(a, "A cluster can have %d tenants, with %d bytes of keys and values. Delete some first.",
		    TENANT_COUNT_MAX, TENANT_TEXT_MAX);
	for (const struct tenant *t = s->at; t < s->at + s->count; t++) {
		const struct tenant *old = tenant_named(previous, t->name);
		if (t->fault_count > (old == NULL ? 0 : old->fault_count))
			return rk_arena_print(a, "Tenant '%.100s' would be invalid: %s.", t->name.at, t->fault.at);
		if (old != NULL && old->prefix.len > 0 && !rk_str_eq(old->prefix, t->prefix))
			return rk_arena_print(a, "The prefix of tenant %s cannot be changed, because its ACLs name it. Delete the "
			    "tenant and create it again.", t->name.at);
	}
	return RK_STR_NULL;
}

static int
find_name(const void *name, const void *tenant)
{
	return rk_str_cmp(*(const struct rk_str *)name, ((const struct tenant *)tenant)->name);
}

struct tenant *
tenant_named(const struct tenant_set *s, struct rk_str name)
{
	return s == NULL ? NULL : bsearch(&name, s->at, s->count, sizeof *s->at, find_name);
}

struct tenant *
tenant_find_member(const struct tenant_set *s, const struct access_book *acls, const struct access_who *who)
{
	const struct access_directory *directory = access_book_directory(acls);
	const struct access_groups groups[] = { access_directory_groups(directory, who->principal), access_who_claimed(who) };

	if (access_is_super_user(acls, who))
		return NULL;
	const struct rk_set_entry *e = access_is_group(who->principal) ? NULL : rk_set_find(&s->members, who->principal, 0);
	for (size_t i = 0; i < rk_countof(groups) && directory != NULL; i++)
		for (uint32_t k = 0; k < groups[i].count && e == NULL; k++)
			e = rk_set_find(&s->members, groups[i].at[k].principal, 0);
	return e == NULL ? NULL : &s->at[e->value];
}
