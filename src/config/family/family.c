/* family.c - see family.h. */
#include "src/config/family/family.h"
#include "base/formats/escape.h"
#include "base/mem.h"

struct rk_str
conf_family_name(const char *prefix, struct rk_str key)
{
	if (!rk_str_has_prefix(key, rk_str_of(prefix)))
		return RK_STR_NULL;
	struct rk_str rest = rk_str_from(key, (int32_t)strlen(prefix));
	const char *dot = memchr(rest.at, '.', (size_t)rest.len);
	return dot == NULL ? rest : (struct rk_str){ rest.at, (int32_t)(dot - rest.at) };
}

void
conf_family_add(struct conf_family *f, struct conf_pair pair)
{
	struct conf_family_entry e = { .name = conf_family_name(f->prefix, pair.name), .order = f->count,
		.value = pair.value.len < 0 ? RK_STR_NULL : rk_str_trim(pair.value) };

	if (e.name.len < 0)
		return;
	e.key = rk_str_from(pair.name, (int32_t)rk_min((int32_t)strlen(f->prefix) + e.name.len + 1, pair.name.len));
	*(struct conf_family_entry *)rk_mem_room((void **)&f->at, f->count++, &f->cap, sizeof e) = e;
}

/* The null entries of a name come first. */
static int
compare_entries(const void *left, const void *right)
{
	const struct conf_family_entry *a = left, *b = right;
	int order = rk_str_cmp(a->name, b->name);

	if (order == 0)
		order = (a->value.len >= 0) - (b->value.len >= 0);
	if (order == 0)
		order = rk_str_cmp(a->key, b->key);
	return order != 0 ? order : (a->order > b->order) - (a->order < b->order);
}

void
conf_family_sort(struct conf_family *f)
{
	uint32_t kept = 0;

	if (f->count > 1)
		qsort(f->at, f->count, sizeof *f->at, compare_entries);
	for (uint32_t i = 0; i < f->count; i++) {
		const struct conf_family_entry *e = &f->at[i];
		if (i + 1 == f->count || !rk_str_eq(e->name, e[1].name) || (e->value.len >= 0 && !rk_str_eq(e->key, e[1].key)))
			f->at[kept++] = *e;
	}
	f->count = kept;
}

uint32_t
conf_family_end(const struct conf_family *f, uint32_t from)
{
	uint32_t end = from + 1;

	rk_assert(from < f->count);
	while (end < f->count && rk_str_eq(f->at[end].name, f->at[from].name))
		end++;
	return end;
}

static int
compare_name(const void *name, const void *entry)
{
	return rk_str_cmp(*(const struct rk_str *)name, ((const struct conf_family_entry *)entry)->name);
}

bool
conf_family_mentions(const struct conf_family *f, struct rk_str name)
{
	return f->count > 0 && bsearch(&name, f->at, f->count, sizeof *f->at, compare_name) != NULL;
}

uint64_t
conf_family_bytes(const struct conf_family *f, uint32_t from, uint32_t end)
{
	uint64_t bytes = 0;

	for (const struct conf_family_entry *e = f->at + from; e < f->at + end; e++)
		bytes += strlen(f->prefix) + 1 + (uint64_t)e->name.len + (uint64_t)e->key.len + (uint64_t)e->value.len;
	return bytes;
}
