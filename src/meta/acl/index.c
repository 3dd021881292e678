/* index.c - see index.h. */
#include "src/meta/acl/index.h"
#include "base/mem.h"
#include "base/set.h"
#include "base/wary.h"
#include "src/meta/image.h"

enum { STALE_FREE = 1000, PATTERN_MATCH = 2 };

struct entry {
	struct rk_uuid id;
	uint32_t next; /* 1 + the index of another entry with the same hash of its name; 0: none */
};

struct meta_acl_index {
	struct rk_arena arena;
	struct rk_set names; /* by hash; value: like entry.next */
	struct entry *entries;
	uint32_t count, cap;
};

static uint64_t
hash_of(struct rk_str name)
{
	return rk_hash(name.at, (size_t)name.len, 0);
}

static bool
has_hash(const struct meta_acl_names *names, uint64_t hash)
{
	for (uint32_t i = names->count; i-- > 0;)
		if (names->hash[i] == hash)
			return true;
	return false;
}

void
meta_acl_names_add(struct meta_acl_names *names, struct rk_str name)
{
	names->any |= name.len < 0 || names->count == META_ACL_NAMES_MAX;
	if (!names->any && !has_hash(names, hash_of(name)))
		names->hash[names->count++] = hash_of(name);
}

void
meta_acl_names_add_filter(struct meta_acl_names *names, const struct meta_acl_filter *f)
{
	meta_acl_names_add(names, f->pattern == PATTERN_MATCH ? RK_STR_NULL : f->name);
}

/* --- The index */

static void
add(struct meta_acl_index *x, const struct kp_access_control_entry_record *acl)
{
	struct rk_set_entry *first = rk_set_add(&x->names, RK_STR_NULL, (int64_t)hash_of(acl->resource_name));

	rk_assert(!x->arena.over);
	*(struct entry *)rk_mem_room((void **)&x->entries, x->count++, &x->cap, sizeof *x->entries) =
	    (struct entry){ acl->id, first->value };
	first->value = x->count;
}

void
meta_acl_index_drop(struct meta_image *im)
{
	if (im->acl_index == NULL)
		return;
	rk_arena_free(&im->acl_index->arena);
	rk_mem_put(im->acl_index->entries);
	rk_mem_put(im->acl_index);
	im->acl_index = NULL;
}

void
meta_acl_index_add(struct meta_image *im, struct st_txn *txn, const struct kp_access_control_entry_record *acl)
{
	if (im->acl_index != NULL && im->acl_index->count > 3 * st_count(txn, META_ACL) + STALE_FREE)
		meta_acl_index_drop(im);
	if (im->acl_index != NULL)
		add(im->acl_index, acl);
}

static void
add_view(struct meta_acl_index *x, const struct meta_view *v)
{
	struct meta_acls it;

	for (bool more = meta_acls_begin(&it, v); more; more = meta_acls_next(&it))
		add(x, &it.acl);
	meta_acls_end(&it);
}

/* While a plan is open, only its own view has its ACLs. So a reader cannot build the index then. */
static void
build(struct meta_image *im, const struct meta_view *v)
{
	struct meta_view committed;

	if (im->planning && v != im->plan_view)
		return;
	struct meta_acl_index *x = im->acl_index = rk_new(struct meta_acl_index);
	rk_arena_init(&x->arena, SIZE_MAX);
	x->names = rk_set_make(&x->arena, (int64_t)st_count(v->txn, META_ACL));
	meta_view_begin(im, &committed);
	add_view(x, &committed);
	if (im->planning)
		add_view(x, v);
	if (st_failed(committed.txn) || st_failed(v->txn))
		meta_acl_index_drop(im);
	meta_view_end(&committed);
}

/* --- Scans */

static int
by_id(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct rk_uuid));
}

static void
check_complete(const struct meta_acl_scan *s, const struct meta_acl_names *names)
{
	struct meta_acls it;

	for (bool more = meta_acls_begin(&it, s->view); more; more = meta_acls_next(&it))
		if (has_hash(names, hash_of(it.acl.resource_name)))
			rk_assert(s->count > 0 && bsearch(&it.acl.id, s->ids, s->count, sizeof *s->ids, by_id) != NULL);
	meta_acls_end(&it);
}

bool
meta_acl_scan_begin(struct meta_acl_scan *s, struct meta_image *im, const struct meta_view *v,
    const struct meta_acl_names *names)
{
	uint32_t cap = 0;

	if (im->acl_index == NULL && !names->any)
		build(im, v);
	const struct meta_acl_index *x = im->acl_index;
	*s = (struct meta_acl_scan){ .view = v, .all = names->any || x == NULL };
	if (s->all)
		return meta_acls_begin(&s->at, v);
	for (uint32_t i = 0; i < names->count; i++) {
		const struct rk_set_entry *first = rk_set_find(&x->names, RK_STR_NULL, (int64_t)names->hash[i]);
		for (uint32_t k = first == NULL ? 0 : first->value; k != 0; k = x->entries[k - 1].next)
			*(struct rk_uuid *)rk_mem_room((void **)&s->ids, s->count++, &cap, sizeof *s->ids) = x->entries[k - 1].id;
	}
	if (s->count > 1)
		qsort(s->ids, s->count, sizeof *s->ids, by_id);
	if (rk_wary)
		check_complete(s, names);
	return meta_acl_scan_next(s);
}

bool
meta_acl_scan_next(struct meta_acl_scan *s)
{
	if (s->all)
		return meta_acls_next(&s->at);
	while (s->next < s->count) {
		uint32_t i = s->next++;
		if ((i == 0 || !rk_uuid_eq(s->ids[i - 1], s->ids[i])) && meta_acl(s->view, s->ids[i], &s->at.acl))
			return true;
	}
	return false;
}

void
meta_acl_scan_end(struct meta_acl_scan *s)
{
	if (s->all)
		meta_acls_end(&s->at);
	rk_mem_put(s->ids);
}
