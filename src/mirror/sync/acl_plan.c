/* acl_plan.c - see acl_plan.h. Two resource patterns are disjoint, or one covers the other. */
#include "src/mirror/sync/acl_plan.h"
#include "base/set.h"

enum { STEPS_MAX = 20000000, SEARCH_STEPS = 10, COPY_STEPS = 50 };

typedef struct access_acl acl;

struct work {
	struct sync_acl_plan *plan;
	struct rk_set local, wanted;  /* by key_of; the value in local is an index */
	struct sync_acl_list granted; /* the ALLOWs that the mirror maintains */
};

/* --- patterns */

static bool
is_wildcard(const acl *a)
{
	return a->pattern == ACCESS_LITERAL && rk_str_is(a->name, "*");
}

static bool
is_wide(const acl *a)
{
	return a->pattern == ACCESS_PREFIXED || is_wildcard(a);
}

static struct rk_str
stem(const acl *a)
{
	return is_wildcard(a) ? rk_lit("") : a->name;
}

static bool
covers(const acl *a, const acl *b)
{
	return a->kind == b->kind
	    && (is_wide(a) ? rk_str_has_prefix(stem(b), stem(a)) : !is_wide(b) && rk_str_eq(a->name, b->name));
}

/* The ACL, limited to an overlapping pattern. */
static acl
limited(acl a, const acl *to)
{
	if (covers(&a, to)) {
		a.name = to->name;
		a.pattern = to->pattern;
	}
	return a;
}

/* Errs towards true: hosts are ignored, and a user group may contain anybody. */
static bool
may_override(const acl *deny, const acl *allow)
{
	bool implied = deny->op == ACCESS_DESCRIBE || deny->op == ACCESS_DESCRIBE_CONFIGS;

	return (deny->op == allow->op || deny->op == ACCESS_ALL || allow->op == ACCESS_ALL || implied)
	    && (rk_str_eq(deny->principal, allow->principal) || rk_str_is(deny->principal, "User:*")
		|| rk_str_is(allow->principal, "User:*") || access_is_group(deny->principal) || access_is_group(allow->principal));
}

/* --- lists */

void
mirror_sync_acl_append(struct rk_arena *arena, struct sync_acl_list *l, struct sync_acl a)
{
	if ((l->len & (l->len - 1)) == 0) {
		struct sync_acl *larger = rk_arena_get(arena, (size_t)rk_max(2 * (int64_t)l->len, 1), sizeof a);
		if (larger == NULL)
			return;
		l->at = l->len == 0 ? larger : memcpy(larger, l->at, (size_t)l->len * sizeof a);
	}
	l->at[l->len++] = a;
}

static int
compare(const acl *a, uint8_t kind, struct rk_str name)
{
	return a->kind != kind ? a->kind - kind : rk_str_cmp(stem(a), name);
}

static int
by_resource(const void *left, const void *right)
{
	const struct sync_acl *a = left, *b = right;

	return compare(&a->acl, b->acl.kind, stem(&b->acl));
}

static uint64_t
length_bit(int32_t len)
{
	return UINT64_C(1) << len % 64;
}

static void
index_list(struct sync_acl_plan *p, struct sync_acl_list *l)
{
	if (l->len > 0)
		qsort(l->at, (size_t)l->len, sizeof *l->at, by_resource);
	for (int32_t i = 0; i < l->len; i++)
		l->prefix_lengths |= is_wide(&l->at[i].acl) ? length_bit(stem(&l->at[i].acl).len) : 0;
	l->found = rk_arena_get(p->arena, (size_t)l->len + 1, sizeof *l->found);
}

static bool
exhausted(const struct sync_acl_plan *p)
{
	return p->steps > STEPS_MAX || p->arena->over;
}

static int32_t
lower_bound(const struct sync_acl_list *l, uint8_t kind, struct rk_str name)
{
	int32_t low = 0, high = l->len;

	while (low < high) {
		int32_t middle = low + (high - low) / 2;
		if (compare(&l->at[middle].acl, kind, name) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* The entries whose patterns overlap the ACL's, up to a NULL. Valid until the next search of that list. */
static struct sync_acl **
overlapping(struct sync_acl_plan *p, struct sync_acl_list *l, const acl *a)
{
	static struct sync_acl *none;
	struct rk_str whole = stem(a);
	int32_t count = 0;

	for (int32_t len = 0; len <= whole.len && !exhausted(p); len++) {
		struct rk_str name = { whole.at, len };
		if (len < whole.len && (l->prefix_lengths & length_bit(len)) == 0)
			continue;
		p->steps += SEARCH_STEPS;
		for (int32_t i = lower_bound(l, a->kind, name); i < l->len; i++, p->steps++) {
			const acl *b = &l->at[i].acl;
			if (compare(b, a->kind, name) != 0 && !(len == whole.len && covers(a, b)))
				break;
			if (covers(a, b) || covers(b, a))
				l->found[count++] = &l->at[i];
		}
	}
	if (exhausted(p))
		return &none;
	rk_assert(count <= l->len);
	l->found[count] = NULL;
	return l->found;
}

static struct rk_str
key_of(struct sync_acl_plan *p, const acl *a)
{
	int32_t head[] = { a->kind, a->pattern, a->op, a->permission, a->name.len, a->principal.len };
	int32_t len = (int32_t)sizeof head + a->name.len + a->principal.len + a->host.len;
	char *key = rk_arena_raw(p->arena, (size_t)len), *at = key;

	if (key == NULL)
		return RK_STR_NULL;
	at = mempcpy(mempcpy(at, head, sizeof head), a->name.at, (size_t)a->name.len);
	memcpy(mempcpy(at, a->principal.at, (size_t)a->principal.len), a->host.at, (size_t)a->host.len);
	return (struct rk_str){ key, len };
}

/* --- the rules */

static bool
includes(const acl *a, const acl *b)
{
	return a->permission == b->permission && a->op == b->op && rk_str_eq(a->principal, b->principal)
	    && rk_str_eq(a->host, b->host) && covers(a, b);
}

static bool
source_has(struct sync_acl_plan *p, const acl *a)
{
	for (struct sync_acl **s = overlapping(p, &p->source, a); *s != NULL; s++)
		if (includes(&(*s)->acl, a))
			return true;
	return false;
}

/* Two copies of each other must not outlive their original. */
static bool
source_has_original(struct sync_acl_plan *p, const acl *a)
{
	for (struct sync_acl **s = overlapping(p, &p->source, a); *s != NULL; s++)
		if (!(*s)->returned && includes(&(*s)->acl, a))
			return true;
	return false;
}

static bool
is_covered_here(struct sync_acl_plan *p, const acl *a)
{
	for (struct sync_acl **l = overlapping(p, &p->local, a); *l != NULL; l++)
		if (!(*l)->owned && includes(&(*l)->acl, a))
			return true;
	return false;
}

static bool
is_one_topic(const acl *a)
{
	return a->kind == ACCESS_TOPIC && !is_wide(a);
}

/* Rule 4. */
static bool
follows_source(struct sync_acl_plan *p, const acl *a)
{
	if (a->kind == ACCESS_TOPIC)
		return *overlapping(p, &p->stopped, a) == NULL && (is_wide(a) || *overlapping(p, &p->own, a) == NULL);
	return p->stopped.len == 0 || (!is_wide(a) && *overlapping(p, &p->mirrored, a) != NULL);
}

/* In a copy of a whole cluster, names and prefixes belong to the source, unless this cluster has topics of its own.
 * The name of a topic that is not mirrored does not: it may be excluded, and be used here later. */
static bool
is_permitted(struct sync_acl_plan *p, const struct sync_acl *s)
{
	return s->unrestricted || (p->whole_cluster && !is_wildcard(&s->acl) && !is_one_topic(&s->acl)
	    && (s->acl.kind == ACCESS_TOPIC ? *overlapping(p, &p->own, &s->acl) == NULL : p->own.len == 0));
}

/* True if a selected ACL of the source includes this one. With as_it_is, it must be permitted too. */
static bool
is_selected(struct sync_acl_plan *p, const acl *a, bool as_it_is)
{
	for (struct sync_acl **s = overlapping(p, &p->source, a); *s != NULL; s++)
		if ((*s)->selected && includes(&(*s)->acl, a) && (!as_it_is || is_permitted(p, *s)))
			return true;
	return false;
}

/* A DENY that another mirror has copied is added too, so that the controller learns that both rely on it. */
static void
want(struct work *w, acl a)
{
	struct sync_acl_plan *p = w->plan;
	struct rk_str key = key_of(p, &a);

	p->steps += COPY_STEPS;
	if (rk_set_seen(&w->wanted, key, 0))
		return;
	const struct rk_set_entry *e = rk_set_find(&w->local, key, 0);
	const struct sync_acl *here = e == NULL ? NULL : &p->local.at[e->value];
	if (here == NULL && a.permission == ACCESS_ALLOW && is_covered_here(p, &a))
		mirror_sync_acl_append(p->arena, &p->covered, (struct sync_acl){ .acl = a });
	else if (here == NULL || (a.permission == ACCESS_DENY && here->copied && !here->owned))
		mirror_sync_acl_append(p->arena, &p->added, (struct sync_acl){ .acl = a });
	if (a.permission == ACCESS_ALLOW)
		mirror_sync_acl_append(p->arena, &w->granted, (struct sync_acl){ .acl = a });
}

/* Rule 1, for ALLOW and DENY alike. */
static void
copy_selected(struct work *w, struct sync_acl *s)
{
	struct sync_acl_plan *p = w->plan;
	bool permitted = !s->echo && is_permitted(p, s);

	if (permitted && follows_source(p, &s->acl)) {
		want(w, s->acl);
		return;
	}
	struct sync_acl **first = overlapping(p, &p->mirrored, &s->acl);
	/* Its group may be found only after the local ACL that it was copied from has been revoked. */
	if (*first == NULL && s->acl.kind == ACCESS_GROUP && s->acl.permission == ACCESS_ALLOW && is_covered_here(p, &s->acl))
		mirror_sync_acl_append(p->arena, &p->covered, (struct sync_acl){ .acl = s->acl });
	for (struct sync_acl **r = first; *r != NULL && !exhausted(p); r++)
		if (!(*r)->used_here || !is_wide(&s->acl) || s->acl.permission == ACCESS_DENY || permitted)
			want(w, limited(s->acl, &(*r)->acl));
	bool complete = !is_wide(&s->acl) && (*first != NULL || *overlapping(p, &p->stopped, &s->acl) != NULL);
	if (!complete && !s->echo && rk_set_find(&w->local, key_of(p, &s->acl), 0) == NULL)
		s->note = permitted ? SYNC_ACL_FROZEN : *first != NULL ? SYNC_ACL_NARROWED : SYNC_ACL_HELD;
}

/* Rule 2. */
static void
copy_deny(struct work *w, struct sync_acl *s)
{
	if (s->selected || s->echo)
		copy_selected(w, s);
	if (s->echo || rk_set_find(&w->wanted, key_of(w->plan, &s->acl), 0) != NULL)
		return;
	for (struct sync_acl **g = overlapping(w->plan, &w->granted, &s->acl); *g != NULL && !exhausted(w->plan); g++)
		if (may_override(&s->acl, &(*g)->acl))
			want(w, limited(s->acl, &(*g)->acl));
}

/* Rule 3: why the copy cannot be removed, if there is a reason. */
static enum sync_acl_note
obstacle(struct sync_acl_plan *p, const struct sync_acl *copy)
{
	bool last = p->allows_everyone;

	for (struct sync_acl **l = overlapping(p, &p->local, &copy->acl); *l != NULL; l++) {
		if (*l == copy || (*l)->revoked || (*l)->too_wide)
			continue;
		last &= !covers(&(*l)->acl, &copy->acl);
		acl allow = limited((*l)->acl, &copy->acl);
		if (copy->acl.permission == ACCESS_DENY && allow.permission == ACCESS_ALLOW && may_override(&copy->acl, &allow)
		    && !source_has(p, &allow))
			return SYNC_ACL_GUARDS;
	}
	return last ? SYNC_ACL_LAST : SYNC_ACL_NO_NOTE;
}

/* A copied ALLOW that the source still has, but that was not asked for in this round. */
static void
review_unwanted(struct sync_acl_plan *p, struct sync_acl *l, bool follows)
{
	const acl *a = &l->acl;

	if (a->kind == ACCESS_GROUP && p->groups_unknown)
		return;
	if (follows && is_wide(a) && !p->allows_everyone)
		l->too_wide = true;
	else if (follows || !is_selected(p, a, is_wide(a) || a->kind == ACCESS_TOPIC)) /* else only rule 4 is the cause */
		l->note = SYNC_ACL_UNWANTED;
}

static void
review_copy(struct work *w, struct sync_acl *l)
{
	struct sync_acl_plan *p = w->plan;
	const acl *a = &l->acl;

	if (rk_set_find(&w->wanted, key_of(p, a), 0) != NULL || (is_one_topic(a) && *overlapping(p, &p->stopped, a) != NULL))
		return;
	bool follows = follows_source(p, a), lacking = !source_has_original(p, a);
	if (lacking && follows) {
		l->note = obstacle(p, l);
		l->revoked = l->note == SYNC_ACL_NO_NOTE;
	} else if (lacking) {
		l->note = SYNC_ACL_FROZEN;
	} else if (a->permission == ACCESS_ALLOW) {
		review_unwanted(p, l, follows);
	}
	if (follows && a->permission == ACCESS_ALLOW && !l->revoked && !l->too_wide)
		mirror_sync_acl_append(p->arena, &w->granted, *l);
}

/* An ALLOW that both clusters have may be the copy of an earlier release, so the source's DENYs apply to it. The rights
 * on the cluster, and on topics that are not mirrored, stay as they are. */
static void
grant_shared(struct work *w, const acl *a)
{
	struct sync_acl_plan *p = w->plan;

	if ((a->kind == ACCESS_GROUP || a->kind == ACCESS_TRANSACTIONAL_ID) && follows_source(p, a))
		mirror_sync_acl_append(p->arena, &w->granted, (struct sync_acl){ .acl = *a });
	if (a->kind != ACCESS_TOPIC || is_selected(p, a, false)) /* copy_selected has granted it */
		return;
	for (struct sync_acl **r = overlapping(p, &p->mirrored, a); *r != NULL && !exhausted(p); r++, p->steps += COPY_STEPS)
		mirror_sync_acl_append(p->arena, &w->granted, (struct sync_acl){ .acl = limited(*a, &(*r)->acl) });
}

static void
review_other(struct work *w, struct sync_acl *l)
{
	struct sync_acl_plan *p = w->plan;
	bool watched = l->watched;

	l->at_source = source_has(p, &l->acl);
	if (l->at_source && l->acl.permission == ACCESS_ALLOW)
		grant_shared(w, &l->acl);
	if (l->at_source || l->copied || !follows_source(p, &l->acl))
		return;
	for (struct sync_acl **r = overlapping(p, &p->mirrored, &l->acl); *r != NULL; r++)
		watched |= (*r)->watched && l->acl.permission == ACCESS_ALLOW;
	l->note = watched ? SYNC_ACL_NOT_OURS : SYNC_ACL_NO_NOTE;
}

bool
mirror_sync_acl_plan(struct sync_acl_plan *p)
{
	struct sync_acl_list *lists[] = { &p->source, &p->local, &p->mirrored, &p->stopped, &p->own };
	struct work w = { p, rk_set_make(p->arena, p->local.len), rk_set_make(p->arena, p->source.len), { 0 } };

	for (size_t i = 0; i < rk_countof(lists); i++)
		index_list(p, lists[i]);
	for (int32_t i = 0; i < p->local.len; i++)
		rk_set_add(&w.local, key_of(p, &p->local.at[i].acl), 0)->value = (uint32_t)i;
	for (int32_t i = 0; i < p->source.len && !exhausted(p); i++)
		if (p->source.at[i].acl.permission == ACCESS_ALLOW && p->source.at[i].selected)
			copy_selected(&w, &p->source.at[i]);
	for (int32_t i = 0; i < p->local.len && !exhausted(p); i++)
		if (!p->local.at[i].owned)
			review_other(&w, &p->local.at[i]);
		else if (p->local.at[i].acl.permission == ACCESS_ALLOW)
			review_copy(&w, &p->local.at[i]);
	index_list(p, &w.granted);
	for (int32_t i = 0; i < p->source.len && !exhausted(p); i++)
		if (p->source.at[i].acl.permission == ACCESS_DENY && !p->source.at[i].excluded)
			copy_deny(&w, &p->source.at[i]);
	for (int32_t i = 0; i < p->local.len && !exhausted(p); i++) {
		struct sync_acl *l = &p->local.at[i];
		if (l->owned && l->acl.permission == ACCESS_DENY)
			review_copy(&w, l);
		rk_assert(l->owned || !(l->revoked || l->too_wide));
	}
	return !exhausted(p);
}
