/* acl.c - the book of ACLs, and the decision.
 *
 * Three hash tables. `ids` has every ACL by its id. `things` has what ACLs are about: a kind of resource, a pattern and
 * a name. `rights` has the ACLs of one principal on one such thing, in a list. A resource is touched by the literal
 * thing of its name, by the literal "*", and by a prefixed thing for each length that prefixes of its kind have: one
 * pass over the name gives the hashes of all its beginnings. For each thing touched, the rights of the caller and of
 * "User:*" are looked up; the other principals' ACLs are never read. The caller's groups are looked up too, but only
 * if the thing has a Group: ACL for the operation that could still change the result. */
#include "src/access/acl.h"
#include "base/list.h"
#include "base/mem.h"

struct thing {
	struct rk_node hook;
	uint32_t rights; /* how many principals have some */
	uint32_t kind : 3, pattern : 3;
	uint32_t group_effects : 26; /* effect_bit of its Group: ACLs; a superset, as removing an ACL clears no bit */
	struct rk_str name;
};
_Static_assert(ACCESS_KINDS <= 8 && ACCESS_OPS - ACCESS_READ <= 13, "the bit fields of a thing are wide enough");
struct right {
	struct rk_node hook;
	struct thing *thing;
	struct rk_str principal;
	struct entry *first;
};
struct entry {
	struct rk_node hook; /* in ids */
	struct rk_list link; /* in the denies or allows of its kind */
	struct entry *next;
	struct right *right;
	struct access_acl acl;
	bool anywhere, ranged;
	struct access_range range;
};

struct lengths { /* of the prefixes of one kind, ascending */
	struct {
		int32_t len;
		uint32_t things;
	} *at;
	uint32_t count, cap;
};

/* A Bloom filter of the effects that each group's right has. It spares most lookups for a caller with many groups. */
struct filter {
	uint32_t *at; /* NULL until there is a Group: ACL */
	size_t size, added;
};

struct access_book {
	struct filter filter;
	struct rk_map ids, things, rights;
	struct lengths prefixes[ACCESS_KINDS];
	struct rk_list denies[ACCESS_KINDS], allows[ACCESS_KINDS];
	struct rk_str *supers; /* ascending */
	uint32_t supers_count;
	char *supers_text;
	struct access_directory *directory;
	bool everyone, ready;
};

static const struct rk_str anybody = { "User:*", 6 };

static uint64_t
mix(uint64_t h)
{
	h ^= h >> 32;
	h *= 0x9e3779b97f4a7c15u;
	return h ^ h >> 29;
}

/* --- hashes: a name's grows byte by byte, so that each of its beginnings has its own on the way */

static const uint64_t no_bytes = 0xcbf29ce484222325u;

static inline uint64_t
more(uint64_t h, const char *at, int32_t from, int32_t to)
{
	for (int32_t i = from; i < to; i++)
		h = (h ^ (uint8_t)at[i]) * 0x100000001b3u;
	return h;
}

static uint64_t
thing_hash(uint64_t name, int kind, int pattern)
{
	return mix(name + (uint64_t)(kind * 8 + pattern));
}

static uint64_t
right_hash(const struct thing *g, uint64_t principal)
{
	return mix(g->hook.hash ^ principal);
}

static struct thing *
find_thing(const struct access_book *b, int kind, int pattern, struct rk_str name, uint64_t name_hash)
{
	uint64_t hash = thing_hash(name_hash, kind, pattern);

	for (struct rk_node *n = rk_map_first(&b->things, hash); n != NULL; n = rk_map_next(n)) {
		struct thing *g = rk_of(n, struct thing, hook);
		if (g->kind == kind && g->pattern == pattern && rk_str_eq(g->name, name))
			return g;
	}
	return NULL;
}

static struct right *
find_right(const struct access_book *b, const struct thing *g, struct rk_str principal, uint64_t hash)
{
	for (struct rk_node *n = rk_map_first(&b->rights, right_hash(g, hash)); n != NULL; n = rk_map_next(n)) {
		struct right *r = rk_of(n, struct right, hook);
		if (r->thing == g && rk_str_eq(r->principal, principal))
			return r;
	}
	return NULL;
}

static struct entry *
find_entry(const struct access_book *b, const struct rk_uuid *id)
{
	for (struct rk_node *n = rk_map_first(&b->ids, rk_hash(id, sizeof *id, 0)); n != NULL; n = rk_map_next(n))
		if (rk_uuid_eq(rk_of(n, struct entry, hook)->acl.id, *id))
			return rk_of(n, struct entry, hook);
	return NULL;
}

/* --- prefixes' lengths */

/* The place of len, or where it belongs. */
static uint32_t
length_at(const struct lengths *l, int32_t len)
{
	uint32_t i = 0;

	while (i < l->count && l->at[i].len < len)
		i++;
	return i;
}

static bool
length_more(struct lengths *l, int32_t len)
{
	uint32_t i = length_at(l, len);

	if (i == l->count || l->at[i].len != len) {
		if (l->count == l->cap) {
			uint32_t cap = l->cap == 0 ? 8 : l->cap * 2;
			void *at = rk_mem_try(cap * sizeof *l->at);
			if (at == NULL)
				return false;
			if (l->count > 0)
				memcpy(at, l->at, l->count * sizeof *l->at);
			rk_mem_put(l->at);
			l->at = at;
			l->cap = cap;
		}
		memmove(l->at + i + 1, l->at + i, (l->count - i) * sizeof *l->at);
		l->at[i].len = len;
		l->at[i].things = 0;
		l->count++;
	}
	l->at[i].things++;
	return true;
}

static void
length_less(struct lengths *l, int32_t len)
{
	uint32_t i = length_at(l, len);

	rk_assert(i < l->count && l->at[i].len == len);
	if (--l->at[i].things > 0)
		return;
	l->count--;
	memmove(l->at + i, l->at + i + 1, (l->count - i) * sizeof *l->at);
}

/* --- a book */

static int
by_text(const void *a, const void *b)
{
	return rk_str_cmp(*(const struct rk_str *)a, *(const struct rk_str *)b);
}

/* "User:a; User:b" in pieces, trimmed. */
static void
split_supers(struct access_book *b, int32_t len)
{
	char *at = b->supers_text, *end = at + len;

	while (at < end) {
		char *stop = memchr(at, ';', (size_t)(end - at));
		struct rk_str one = rk_str_trim((struct rk_str){ at, (int32_t)((stop == NULL ? end : stop) - at) });
		if (one.len > 0)
			b->supers[b->supers_count++] = one;
		at = stop == NULL ? end : stop + 1;
	}
	qsort(b->supers, b->supers_count, sizeof *b->supers, by_text);
}

struct access_book *
access_book_new(struct rk_str super_users, bool everyone)
{
	size_t len = (size_t)rk_max(super_users.len, 0), pieces = 1;
	struct access_book *b = rk_mem_try(sizeof *b);

	if (b == NULL)
		return NULL;
	*b = (struct access_book){ .everyone = everyone };
	for (int k = 0; k < ACCESS_KINDS; k++) {
		rk_list_init(&b->denies[k]);
		rk_list_init(&b->allows[k]);
	}
	for (size_t i = 0; i < len; i++)
		pieces += super_users.at[i] == ';';
	b->supers_text = rk_mem_try(len + 1);
	b->supers = rk_mem_try(pieces * sizeof *b->supers);
	if (b->supers_text == NULL || b->supers == NULL) {
		access_book_free(b);
		return NULL;
	}
	if (len > 0)
		memcpy(b->supers_text, super_users.at, len);
	split_supers(b, (int32_t)len);
	return b;
}

void
access_book_free(struct access_book *b)
{
	if (b == NULL)
		return;
	for (uint32_t i = 0; i < b->ids.cap; i++)
		while (b->ids.slot[i] != NULL)
			access_book_remove(b, &rk_of(b->ids.slot[i], struct entry, hook)->acl.id);
	rk_assert(b->things.count == 0 && b->rights.count == 0);
	for (int k = 0; k < ACCESS_KINDS; k++)
		rk_mem_put(b->prefixes[k].at);
	rk_map_free(&b->ids);
	rk_map_free(&b->things);
	rk_map_free(&b->rights);
	access_directory_free(b->directory);
	rk_mem_put(b->filter.at);
	rk_mem_put(b->supers);
	rk_mem_put(b->supers_text);
	rk_mem_put(b);
}

void
access_book_ready(struct access_book *b)
{
	b->ready = true;
}

uint32_t
access_book_count(const struct access_book *b)
{
	return b->ids.count;
}

void
access_book_set_directory(struct access_book *b, struct access_directory *d)
{
	access_directory_free(b->directory);
	b->directory = d;
}

struct access_directory *
access_book_directory(const struct access_book *b)
{
	return b == NULL ? NULL : b->directory;
}

/* Each of these is one piece of memory, its text behind it. */
static void *
with_text(size_t bytes, struct rk_str text, struct rk_str *copy)
{
	char *at = rk_mem_try(bytes + (size_t)text.len);

	if (at == NULL)
		return NULL;
	memset(at, 0, bytes);
	if (text.len > 0)
		memcpy(at + bytes, text.at, (size_t)text.len);
	*copy = (struct rk_str){ at + bytes, text.len };
	return at;
}

static void
thing_drop(struct access_book *b, struct thing *g)
{
	if (g->rights > 0)
		return;
	if (g->pattern == ACCESS_PREFIXED)
		length_less(&b->prefixes[g->kind], g->name.len);
	rk_map_del(&b->things, &g->hook);
	rk_mem_put(g);
}

static struct thing *
thing_of(struct access_book *b, const struct access_acl *a)
{
	uint64_t hash = more(no_bytes, a->name.at, 0, a->name.len);
	struct thing *g = find_thing(b, a->kind, a->pattern, a->name, hash);
	struct rk_str name;

	if (g != NULL || (g = with_text(sizeof *g, a->name, &name)) == NULL)
		return g;
	g->kind = a->kind;
	g->pattern = a->pattern;
	g->name = name;
	if (a->pattern == ACCESS_PREFIXED && !length_more(&b->prefixes[a->kind], name.len)) {
		rk_mem_put(g);
		return NULL;
	}
	rk_map_add(&b->things, &g->hook, thing_hash(hash, a->kind, a->pattern));
	return g;
}

static struct right *
right_of(struct access_book *b, const struct access_acl *a)
{
	struct thing *g = thing_of(b, a);
	struct right *r = g == NULL ? NULL : find_right(b, g, a->principal, access_principal_hash(a->principal));
	struct rk_str principal;

	if (g == NULL || r != NULL)
		return r;
	r = with_text(sizeof *r, a->principal, &principal);
	if (r == NULL) {
		thing_drop(b, g);
		return NULL;
	}
	r->principal = principal;
	r->thing = g;
	g->rights++;
	rk_map_add(&b->rights, &r->hook, right_hash(g, access_principal_hash(principal)));
	return r;
}

static void
right_drop(struct access_book *b, struct right *r)
{
	struct thing *g = r->thing;

	if (r->first != NULL)
		return;
	rk_map_del(&b->rights, &r->hook);
	rk_mem_put(r);
	g->rights--;
	thing_drop(b, g);
}

static bool names_op(const struct access_acl *, enum access_op);

static uint32_t
effect_bit(enum access_op op, bool denies)
{
	return 1u << (2 * (op - ACCESS_READ) + denies);
}

/* The two slots of a right are close together, to save a cache miss. */
static uint32_t *
filter_slot(const struct filter *f, uint64_t right, bool second)
{
	return &f->at[(second ? right ^ (right >> 60 | 1) : right) & (f->size - 1)];
}

static void
mark_effects(struct filter *f, const struct entry *e)
{
	uint32_t effects = 0;

	for (enum access_op op = ACCESS_READ; op < ACCESS_OPS; op++)
		effects |= names_op(&e->acl, op) ? effect_bit(op, e->acl.permission == ACCESS_DENY) : 0;
	e->right->thing->group_effects |= effects;
	*filter_slot(f, e->right->hook.hash, false) |= effects;
	*filter_slot(f, e->right->hook.hash, true) |= effects;
}

/* Call this before adding a Group: ACL. Rebuilding also drops the bits of removed ACLs. False: no memory. */
static bool
filter_reserve(struct access_book *b)
{
	size_t size = (size_t)rk_max(b->ids.cap, 64) * 4;

	if (b->filter.size == size && b->filter.added++ < size / 8)
		return true;
	uint32_t *at = rk_mem_try(size * sizeof *at);
	if (at == NULL)
		return false;
	rk_mem_put(b->filter.at);
	b->filter = (struct filter){ memset(at, 0, size * sizeof *at), size, 0 };
	for (struct rk_node *n = rk_map_walk(&b->ids, NULL); n != NULL; n = rk_map_walk(&b->ids, n))
		if (access_is_group(rk_of(n, struct entry, hook)->acl.principal))
			mark_effects(&b->filter, rk_of(n, struct entry, hook));
	return true;
}

enum rk_err
access_book_add(struct access_book *b, const struct access_acl *a)
{
	struct rk_str host;

	rk_assert(a->kind > 0 && a->kind < ACCESS_KINDS);
	rk_assert(a->pattern == ACCESS_LITERAL || a->pattern == ACCESS_PREFIXED);
	rk_assert(a->name.len >= 0 && a->principal.len >= 0 && a->host.len >= 0);
	access_book_remove(b, &a->id);
	if (access_is_group(a->principal) && !filter_reserve(b))
		return RK_NO_MEMORY;
	struct entry *e = with_text(sizeof *e, a->host, &host);
	struct right *r = e == NULL ? NULL : right_of(b, a);
	if (r == NULL) {
		rk_mem_put(e);
		return RK_NO_MEMORY;
	}
	e->acl = *a;
	e->acl.host = host;
	e->acl.name = r->thing->name;
	e->acl.principal = r->principal;
	e->anywhere = rk_str_is(host, "*");
	e->ranged = !e->anywhere && access_range_read(host, &e->range);
	e->right = r;
	e->next = r->first;
	r->first = e;
	if (access_is_group(a->principal))
		mark_effects(&b->filter, e);
	rk_list_add(a->permission == ACCESS_DENY ? &b->denies[a->kind] : &b->allows[a->kind], &e->link);
	rk_map_add(&b->ids, &e->hook, rk_hash(&a->id, sizeof a->id, 0));
	return RK_OK;
}

void
access_book_remove(struct access_book *b, const struct rk_uuid *id)
{
	struct entry *e = find_entry(b, id), **p;

	if (e == NULL)
		return;
	for (p = &e->right->first; *p != e; p = &(*p)->next)
		rk_assert(*p != NULL);
	*p = e->next;
	rk_list_del(&e->link);
	rk_map_del(&b->ids, &e->hook);
	right_drop(b, e->right);
	rk_mem_put(e);
}

/* --- decisions */

static bool
comes_from(const struct entry *e, const struct access_who *who)
{
	return e->anywhere || rk_str_is(e->acl.host, who->host) || (e->ranged && access_range_has(&e->range, &who->from));
}

/* Of the operation itself; what only an ALLOW implies is behind it. */
static bool
names_op(const struct access_acl *a, enum access_op op)
{
	if (a->op == ACCESS_ALL || a->op == op)
		return true;
	if (a->permission != ACCESS_ALLOW)
		return false;
	if (op == ACCESS_DESCRIBE)
		return a->op == ACCESS_READ || a->op == ACCESS_WRITE || a->op == ACCESS_DELETE || a->op == ACCESS_ALTER;
	return op == ACCESS_DESCRIBE_CONFIGS && a->op == ACCESS_ALTER_CONFIGS;
}

struct asked {
	const struct access_book *book;
	const struct access_who *who;
	uint64_t who_hash, anybody_hash;
	enum access_op op;
	bool touched; /* some ACL is about this resource, whoever's */
	const struct access_acl *allows;
};

static struct asked
asked(const struct access_book *b, const struct access_who *who, enum access_op op)
{
	return (struct asked){ b, who, access_principal_hash(who->principal), access_principal_hash(anybody), op, false,
		NULL };
}

/* The ACL that denies, if there is one; one that allows is noted. */
static const struct access_acl *
read_right(struct asked *q, const struct right *r)
{
	for (const struct entry *e = r == NULL ? NULL : r->first; e != NULL; e = e->next) {
		if (!names_op(&e->acl, q->op) || !comes_from(e, q->who))
			continue;
		if (e->acl.permission == ACCESS_DENY)
			return &e->acl;
		if (q->allows == NULL && e->acl.permission == ACCESS_ALLOW)
			q->allows = &e->acl;
	}
	return NULL;
}

/* The effects of the thing's Group: ACLs that could still change the result. */
static uint32_t
open_effects(const struct asked *q, const struct thing *g)
{
	return g->group_effects & (effect_bit(q->op, true) | (q->allows == NULL ? effect_bit(q->op, false) : 0));
}

static const struct access_acl *
read_groups(struct asked *q, const struct thing *g, struct access_groups groups)
{
	const struct filter *f = &q->book->filter;
	uint32_t effects = open_effects(q, g);

	for (uint32_t i = 0; i < groups.count && effects != 0; i++) {
		uint64_t right = right_hash(g, groups.at[i].hash);
		if ((*filter_slot(f, right, false) & *filter_slot(f, right, true) & effects) == 0)
			continue;
		const struct access_acl *no = read_right(q, find_right(q->book, g, groups.at[i].principal, groups.at[i].hash));
		if (no != NULL)
			return no;
		effects = open_effects(q, g);
	}
	return NULL;
}

static const struct access_acl *
read_thing(struct asked *q, const struct thing *g)
{
	if (g == NULL)
		return NULL;
	q->touched = true;
	const struct access_acl *no = read_right(q, find_right(q->book, g, q->who->principal, q->who_hash));
	if (no == NULL)
		no = read_right(q, find_right(q->book, g, anybody, q->anybody_hash));
	if (no != NULL || q->book->directory == NULL || open_effects(q, g) == 0)
		return no;
	no = read_groups(q, g, access_who_claimed(q->who));
	return no != NULL ? no : read_groups(q, g, access_directory_groups(q->book->directory, q->who->principal));
}

static bool
is_listed_in(const struct access_book *b, const struct access_who *who, struct rk_str group)
{
	return access_groups_contain(access_directory_groups(b->directory, who->principal), group);
}

bool
access_applies_to(const struct access_book *b, const struct access_who *who, struct rk_str principal)
{
	return rk_str_eq(principal, who->principal) || rk_str_eq(principal, anybody)
	    || (b->directory != NULL && access_is_group(principal)
		&& (access_groups_contain(access_who_claimed(who), principal) || is_listed_in(b, who, principal)));
}

/* The prefixed ACLs on beginnings of a name, until one denies; *hash becomes the whole name's. */
static const struct access_acl *
read_prefixes(struct asked *q, enum access_kind kind, struct rk_str name, uint64_t *hash)
{
	const struct lengths *l = &q->book->prefixes[kind];
	const struct access_acl *no = NULL;
	int32_t at = 0;

	*hash = no_bytes;
	for (uint32_t i = 0; i < l->count && l->at[i].len <= name.len && no == NULL; i++) {
		*hash = more(*hash, name.at, at, l->at[i].len);
		at = l->at[i].len;
		no = read_thing(q, find_thing(q->book, kind, ACCESS_PREFIXED, (struct rk_str){ name.at, at }, *hash));
	}
	*hash = more(*hash, name.at, at, name.len);
	return no;
}

static const struct access_acl *
read_literal(struct asked *q, enum access_kind kind, struct rk_str name, uint64_t hash)
{
	return read_thing(q, find_thing(q->book, kind, ACCESS_LITERAL, name, hash));
}

static const struct access_acl *
read_star(struct asked *q, enum access_kind kind)
{
	return read_literal(q, kind, rk_lit("*"), more(no_bytes, "*", 0, 1));
}

/* Everything that touches a resource, until something denies. */
static const struct access_acl *
read_all(struct asked *q, enum access_kind kind, struct rk_str name)
{
	uint64_t hash;
	const struct access_acl *no = read_prefixes(q, kind, name, &hash);

	if (no == NULL)
		no = read_literal(q, kind, name, hash);
	return no != NULL ? no : read_star(q, kind);
}

static bool
is_super(const struct access_book *b, struct rk_str principal)
{
	return b->supers_count > 0
	    && bsearch(&principal, b->supers, b->supers_count, sizeof *b->supers, by_text) != NULL;
}

struct access_verdict
access_judge(const struct access_book *b, const struct access_who *who, enum access_op op, enum access_kind kind,
    struct rk_str name)
{
	rk_assert(op >= ACCESS_READ && op < ACCESS_OPS);
	rk_assert(kind > ACCESS_ANY && kind < ACCESS_KINDS);
	if (b == NULL)
		return (struct access_verdict){ true, ACCESS_NO_BOOK, NULL };
	if (is_super(b, who->principal))
		return (struct access_verdict){ true, ACCESS_SUPER_USER, NULL };
	if (!b->ready)
		return (struct access_verdict){ false, ACCESS_NOT_READY, NULL };

	struct asked q = asked(b, who, op);
	const struct access_acl *no = read_all(&q, kind, name.len < 0 ? rk_lit("") : name);
	if (no != NULL)
		return (struct access_verdict){ false, ACCESS_BY_ACL, no };
	if (q.allows != NULL)
		return (struct access_verdict){ true, ACCESS_BY_ACL, q.allows };
	if (!q.touched && b->everyone)
		return (struct access_verdict){ true, ACCESS_EVERYONE, NULL };
	return (struct access_verdict){ false, ACCESS_NO_ACL, NULL };
}

/* Whether something denies all that an ALLOW is about, given that nothing denies everything. */
static bool
denied_whole(struct asked *q, const struct access_acl *a)
{
	uint64_t hash;

	if (a->pattern == ACCESS_LITERAL && rk_str_is(a->name, "*"))
		return false;
	return read_prefixes(q, a->kind, a->name, &hash) != NULL
	    || (a->pattern == ACCESS_LITERAL && read_literal(q, a->kind, a->name, hash) != NULL);
}

/* Kafka's rule: first a name is asked for that nobody has, for super users and for what is open to everyone. Then an
 * ALLOW counts that no DENY covers whole. That is a pass over the book: it is asked once in a producer's life. */
bool
access_may_any(const struct access_book *b, const struct access_who *who, enum access_op op, enum access_kind kind)
{
	if (access_judge(b, who, op, kind, rk_lit("hardcode")).allowed)
		return true;
	struct asked q = asked(b, who, op);
	if (!b->ready || read_star(&q, kind) != NULL)
		return false;
	for (struct rk_node *n = rk_map_walk(&b->ids, NULL); n != NULL; n = rk_map_walk(&b->ids, n)) {
		const struct entry *e = rk_of(n, struct entry, hook);
		const struct access_acl *a = &e->acl;
		if (a->kind == kind && a->permission == ACCESS_ALLOW && (a->op == op || a->op == ACCESS_ALL)
		    && access_applies_to(b, who, a->principal)
		    && comes_from(e, who) && !denied_whole(&q, a))
			return true;
	}
	return false;
}

/* True if the operation is allowed on the names that this ACL is the most specific one for. */
static bool
allowed_under(struct asked q, const struct access_acl *a)
{
	uint64_t hash;
	bool denied = a->pattern == ACCESS_LITERAL ? read_all(&q, a->kind, a->name) != NULL
	    : read_prefixes(&q, a->kind, a->name, &hash) != NULL;

	return !denied && q.allows != NULL;
}

static bool
allowed_under_each(const struct asked *q, const struct rk_list *entries)
{
	rk_list_each(entries, m)
		if (!allowed_under(*q, &rk_of(m, struct entry, link)->acl))
			return false;
	return true;
}

/* True if a DENY applies to the caller and the operation, on any resource of that kind. */
static bool
denied_somewhere(const struct asked *q, enum access_kind kind)
{
	rk_list_each(&q->book->denies[kind], m) {
		const struct entry *e = rk_of(m, struct entry, link);
		if (names_op(&e->acl, q->op) && comes_from(e, q->who)
		    && access_applies_to(q->book, q->who, e->acl.principal))
			return true;
	}
	return false;
}

bool
access_may_all(const struct access_book *b, const struct access_who *who, enum access_op op, enum access_kind kind)
{
	if (b == NULL || is_super(b, who->principal))
		return true;
	struct asked q = asked(b, who, op);
	if (!b->ready || read_star(&q, kind) != NULL || (q.allows == NULL && (q.touched || !b->everyone)))
		return false;
	/* Names without ACLs of their own are allowed. After an ALLOW on "*", only a DENY can make an exception. */
	if (q.allows != NULL)
		return !denied_somewhere(&q, kind);
	return allowed_under_each(&q, &b->denies[kind]) && allowed_under_each(&q, &b->allows[kind]);
}

const struct access_acl *
access_claimed_deny(const struct access_book *b, const struct access_who *who)
{
	if (access_book_directory(b) == NULL || who->claimed_count == 0 || is_super(b, who->principal))
		return NULL;
	for (int kind = 0; kind < ACCESS_KINDS; kind++)
		rk_list_each(&b->denies[kind], m) {
			const struct access_acl *a = &rk_of(m, struct entry, link)->acl;
			if (access_groups_contain(access_who_claimed(who), a->principal) && !is_listed_in(b, who, a->principal))
				return a;
		}
	return NULL;
}

int32_t
access_ops_of(const struct access_book *b, const struct access_who *who, enum access_kind kind, struct rk_str name)
{
	int32_t all = access_ops(kind), may = 0;

	for (int op = ACCESS_READ; b != NULL && op < ACCESS_OPS; op++)
		if ((all & 1 << op) != 0 && access_may(b, who, (enum access_op)op, kind, name))
			may |= 1 << op;
	return b == NULL ? all : may;
}

bool
access_is_super_user(const struct access_book *b, const struct access_who *who)
{
	return b != NULL && is_super(b, who->principal);
}
