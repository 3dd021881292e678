/* set.c - groups configs into tenants, and finds a tenant by name, prefix or member. */
#include "base/formats/escape.h"
#include "base/mem.h"
#include "src/config/family/family.h"
#include "src/tenant/tenant.h"

void
tenant_add_fault(struct tenant *t, const char *fmt, ...)
{
	char text[800];
	va_list args;

	if (t->fault_count++ > 0)
		return;
	va_start(args, fmt);
	vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	rk_mask_unprintable(text);
	t->fault = rk_str_of(rk_mem_str(text, strlen(text)));
}

static void
free_text(struct rk_str *text)
{
	rk_mem_put((void *)(uintptr_t)text->at);
	*text = RK_STR_NULL;
}

/* --- Sorted arrays of tenants */

typedef int comparison(const struct tenant *, struct rk_str key);

/* The index of the first tenant that is not before the key. */
static uint32_t
position(struct tenant *const *at, uint32_t count, comparison *compare, struct rk_str key)
{
	uint32_t low = 0;

	for (uint32_t high = count; low < high;) {
		uint32_t middle = low + (high - low) / 2;
		if (compare(at[middle], key) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static void
insert_at(struct tenant **at, uint32_t *count, uint32_t i, struct tenant *t)
{
	memmove(at + i + 1, at + i, ((*count)++ - i) * sizeof *at);
	at[i] = t;
}

static void
remove_at(struct tenant **at, uint32_t *count, uint32_t i, const struct tenant *t)
{
	rk_assert(i < *count && at[i] == t);
	memmove(at + i, at + i + 1, (--*count - i) * sizeof *at);
}

static int
compare_name(const struct tenant *t, struct rk_str name)
{
	return rk_str_cmp(t->name, name);
}

struct tenant *
tenant_named(const struct tenant_set *s, struct rk_str name)
{
	if (s == NULL)
		return NULL;
	uint32_t i = position(s->at, s->count, compare_name, name);
	return i < s->count && rk_str_eq(s->at[i]->name, name) ? s->at[i] : NULL;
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

	if (order == 0)
		order = a->prefix.len - b->prefix.len;
	return order != 0 ? order : rk_str_cmp(a->name, b->name);
}

/* 0 if the prefixes overlap. Those in the index do not overlap each other, so this agrees with its order. */
static int
compare_overlap(const struct tenant *t, struct rk_str prefix)
{
	return t->prefix.len >= prefix.len ? compare_start(t->prefix, prefix) : -compare_start(prefix, t->prefix);
}

static void
index_prefix(struct tenant_set *s, struct tenant *t)
{
	uint32_t i = position(s->by_prefix, s->prefix_count, compare_overlap, t->prefix);

	if (i == s->prefix_count || compare_overlap(s->by_prefix[i], t->prefix) != 0) {
		insert_at(s->by_prefix, &s->prefix_count, i, t);
		s->storage_limits += t->max[TENANT_STORAGE] >= 0;
		return;
	}
	const struct tenant *outer = s->by_prefix[i];
	tenant_add_fault(t, "the prefixes '%s' of %s and '%s' of %s overlap%s; choose another prefix", outer->prefix.at,
	    outer->name.at, t->prefix.at, t->name.at,
	    rk_str_has_prefix(t->prefix, outer->prefix) ? "" : ", because '.' and '_' collide in topic names");
	free_text(&t->prefix);
	s->has_conflicts = true;
}

static int
find_prefix(const void *name, const void *tenant)
{
	return compare_start(*(const struct rk_str *)name, (*(struct tenant *const *)tenant)->prefix);
}

struct tenant *
tenant_of_resource(const struct tenant_set *s, struct rk_str name)
{
	struct tenant **t = s == NULL || s->prefix_count == 0 ? NULL
	    : bsearch(&name, s->by_prefix, s->prefix_count, sizeof *t, find_prefix);

	return t != NULL && rk_str_has_prefix(name, (*t)->prefix) ? *t : NULL;
}

/* --- Members */

static struct tenant *
tenant_of_principal(const struct tenant_set *s, struct rk_str principal)
{
	for (struct rk_node *n = rk_map_first(&s->members, access_principal_hash(principal)); n != NULL; n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct tenant_member, node)->principal, principal))
			return rk_of(n, struct tenant_member, node)->tenant;
	return NULL;
}

void
tenant_add_member(struct tenant_set *s, struct tenant *t, struct rk_str principal)
{
	const struct tenant *owner = tenant_of_principal(s, principal);

	if (owner == NULL) {
		struct tenant_member *m = &t->members[t->member_count++];
		*m = (struct tenant_member){ .principal = principal, .tenant = t };
		rk_map_add(&s->members, &m->node, access_principal_hash(principal));
	} else if (owner != t) {
		tenant_add_fault(t, "%.*s cannot belong to both %s and %s; remove it from one, and grant it ACLs there instead",
		    (int)rk_min(principal.len, 250), principal.at, owner->name.at, t->name.at);
		s->has_conflicts = true;
	}
}

struct tenant *
tenant_find_member(const struct tenant_set *s, const struct access_book *acls, const struct access_who *who)
{
	const struct access_directory *directory = access_book_directory(acls);
	const struct access_groups groups[] = { access_directory_groups(directory, who->principal), access_who_claimed(who) };

	if (access_is_super_user(acls, who))
		return NULL;
	struct tenant *t = access_is_group(who->principal) ? NULL : tenant_of_principal(s, who->principal);
	for (size_t i = 0; i < rk_countof(groups) && directory != NULL; i++)
		for (uint32_t k = 0; k < groups[i].count && t == NULL; k++)
			t = tenant_of_principal(s, groups[i].at[k].principal);
	return t;
}

/* --- Changes */

/* Takes the tenant out of the indexes of prefixes and members, and leaves it without a definition. */
static void
undefine(struct tenant_set *s, struct tenant *t)
{
	if (t->prefix.len > 0) {
		remove_at(s->by_prefix, &s->prefix_count, position(s->by_prefix, s->prefix_count, compare_overlap, t->prefix), t);
		s->storage_limits -= t->max[TENANT_STORAGE] >= 0;
	}
	while (t->member_count > 0)
		rk_map_del(&s->members, &t->members[--t->member_count].node);
	rk_mem_put(t->members);
	t->members = NULL;
	t->principals = rk_lit("");
	free_text(&t->prefix);
	free_text(&t->fault);
	s->text_bytes -= t->text_bytes;
	t->text_bytes = t->fault_count = 0;
	for (int i = 0; i < TENANT_LIMITS; i++)
		t->max[i] = -1;
}

static struct tenant *
add_tenant(struct tenant_set *s, struct rk_str name)
{
	struct tenant *t = rk_mem_get(sizeof *t + (size_t)name.len + 1);

	t->name = (struct rk_str){ memcpy(t->text, name.at, (size_t)name.len), name.len };
	t->quota = (struct quota_who){ .user = t->name, .client = rk_lit(""), .seen = &t->budgets };
	rk_list_init(&t->pace.waiting);
	undefine(s, t);
	if (s->count == s->cap) {
		s->cap += s->cap / 2 + 4;
		s->at = rk_mem_grow(s->at, s->cap * sizeof *s->at);
		s->by_prefix = rk_mem_grow(s->by_prefix, s->cap * sizeof *s->by_prefix);
	}
	insert_at(s->at, &s->count, position(s->at, s->count, compare_name, name), t);
	return t;
}

static void
delete_tenant(struct tenant_set *s, struct tenant *t, tenant_change_fn *on_change, void *arg)
{
	rk_assert(rk_list_empty(&t->pace.waiting));
	undefine(s, t);
	if (on_change != NULL)
		on_change(arg, t, true);
	remove_at(s->at, &s->count, position(s->at, s->count, compare_name, t->name), t);
	rk_mem_put(t->usage.reports);
	rk_mem_put(t);
}

static struct tenant *
define(struct tenant_set *s, const struct conf_family *f, uint32_t from, uint32_t end)
{
	struct tenant *t = tenant_named(s, f->at[from].name);

	if (t == NULL)
		t = add_tenant(s, f->at[from].name);
	for (uint32_t i = from; i < end; i++)
		tenant_parse(s, t, f->at[i].key, f->at[i].value);
	t->text_bytes = conf_family_bytes(f, from, end);
	s->text_bytes += t->text_bytes;
	return t;
}

/* Comes before every new definition, so that one change can move a prefix or a member between tenants. */
static void
undefine_all(struct tenant_set *s, const struct conf_family *f, bool complete, tenant_change_fn *on_change, void *arg)
{
	for (uint32_t i = complete ? s->count : 0; i-- > 0;)
		if (conf_family_mentions(f, s->at[i]->name))
			undefine(s, s->at[i]);
		else
			delete_tenant(s, s->at[i], on_change, arg);
	for (uint32_t i = 0; i < f->count; i = conf_family_end(f, i)) {
		struct tenant *t = tenant_named(s, f->at[i].name);
		if (t != NULL && f->at[i].value.len < 0)
			delete_tenant(s, t, on_change, arg);
		else if (t != NULL)
			undefine(s, t);
	}
	s->has_conflicts &= !complete;
}

bool
tenant_set_update(struct tenant_set *s, const struct conf_pair *pairs, uint32_t count, bool complete,
    tenant_change_fn *on_change, void *arg)
{
	struct conf_family f = { .prefix = CONF_TENANT_PREFIX };
	uint32_t defined = 0;

	for (uint32_t i = 0; i < count; i++)
		conf_family_add(&f, pairs[i]);
	conf_family_sort(&f);
	undefine_all(s, &f, complete, on_change, arg);
	struct tenant **changed = rk_mem_get((f.count + 1) * sizeof *changed);
	for (uint32_t from = 0, end; from < f.count; from = end) {
		end = conf_family_end(&f, from);
		if (f.at[from].value.len >= 0)
			changed[defined++] = define(s, &f, from, end);
	}
	qsort(changed, defined, sizeof *changed, by_prefix); /* so that the shortest of overlapping prefixes wins */
	for (uint32_t i = 0; i < defined; i++) {
		if (changed[i]->prefix.len > 0)
			index_prefix(s, changed[i]);
		else
			tenant_add_fault(changed[i], "it has no prefix; set one, or delete all its keys in one request");
		if (on_change != NULL)
			on_change(arg, changed[i], false);
	}
	rk_assert(s->storage_limits <= s->prefix_count && s->prefix_count <= s->count);
	rk_mem_put(changed);
	rk_mem_put(f.at);
	return complete || !s->has_conflicts;
}

struct tenant_set *
tenant_set_new(const struct conf_pair *pairs, uint32_t count)
{
	struct tenant_set *s = rk_new(struct tenant_set);

	(void)tenant_set_update(s, pairs, count, true, NULL, NULL);
	if (s->count > 0)
		return s;
	tenant_set_free(s);
	return NULL;
}

void
tenant_set_free(struct tenant_set *s)
{
	if (s == NULL)
		return;
	while (s->count > 0)
		delete_tenant(s, s->at[s->count - 1], NULL, NULL);
	rk_assert(s->prefix_count == 0 && s->members.count == 0 && s->text_bytes == 0);
	rk_map_free(&s->members);
	rk_mem_put(s->by_prefix);
	rk_mem_put(s->at);
	rk_mem_put(s);
}

uint32_t
tenant_count(const struct tenant_set *s)
{
	return s == NULL ? 0 : s->count;
}

/* --- Validation */

void
tenant_each_rival(const struct tenant_set *s, const struct tenant *t, uint32_t max,
    void (*visit)(void *arg, const struct tenant *), void *arg)
{
	for (uint32_t i = 0; i < t->member_count; i++) {
		const struct tenant *owner = tenant_of_principal(s, t->members[i].principal);
		if (owner != NULL)
			visit(arg, owner);
	}
	if (t->prefix.len <= 0)
		return;
	for (uint32_t i = position(s->by_prefix, s->prefix_count, compare_overlap, t->prefix);
	    i < s->prefix_count && max > 0 && compare_overlap(s->by_prefix[i], t->prefix) == 0; i++, max--)
		visit(arg, s->by_prefix[i]);
}

static uint64_t
text_bytes(const struct tenant_set *s)
{
	return s == NULL ? 0 : s->text_bytes;
}

static bool
outgrows(uint64_t whole, uint64_t after, uint64_t before, uint64_t max)
{
	return after > before && whole + (after - before) > max;
}

struct rk_str
tenant_validate_part(const struct tenant_set *whole, const struct tenant_set *after, const struct tenant_set *before,
    struct rk_arena *a)
{
	if (outgrows(tenant_count(whole), tenant_count(after), tenant_count(before), TENANT_COUNT_MAX)
	    || outgrows(text_bytes(whole), text_bytes(after), text_bytes(before), TENANT_TEXT_MAX))
		return rk_arena_print(a, "A cluster can have %d tenants, with %d bytes of keys and values. Delete some first.",
		    TENANT_COUNT_MAX, TENANT_TEXT_MAX);
	for (uint32_t i = 0; i < tenant_count(after); i++) {
		const struct tenant *t = after->at[i], *old = tenant_named(before, t->name);
		if (t->fault_count > (old == NULL ? 0 : old->fault_count))
			return rk_arena_print(a, "Tenant '%.100s' would be invalid: %s.", t->name.at, t->fault.at);
		if (old != NULL && old->prefix.len > 0 && !rk_str_eq(old->prefix, t->prefix))
			return rk_arena_print(a, "The prefix of tenant %s cannot be changed, because its ACLs name it. Delete the "
			    "tenant and create it again.", t->name.at);
	}
	return RK_STR_NULL;
}

struct rk_str
tenant_validate(const struct tenant_set *s, const struct tenant_set *previous, struct rk_arena *a)
{
	return tenant_validate_part(previous, s, previous, a);
}
