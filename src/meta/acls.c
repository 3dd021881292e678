/* acls.c - CreateAcls and DeleteAcls on the controller, and the ACLs of an image: Kafka's checks in Kafka's order.
 *
 * ACLs are found by what they say: a creation that is there already is answered with success and writes nothing. One
 * pass over the ACLs of its resources serves all that a request names. */
#include "base/set.h"
#include "src/meta/image.h"
#include "protocol/gen/create_acls.h"
#include "protocol/gen/delete_acls.h"
#include "src/access/acl.h"
#include "src/config/family/mistakes.h"
#include "src/config/identity/user_groups.h"
#include "src/meta/acl/index.h"
#include "src/meta/mirror/store.h"

typedef struct kp_create_acls_req_creations wish;
typedef struct kp_create_acls_res_results answer;
typedef struct kp_access_control_entry_record acl;

enum { ANY = 1, MATCH = 2 }; /* of a pattern, and ANY of everything */
/* DeleteAcls may compare so many filters with ACLs: once, and for each ACL that there is. */
enum { TRIES_AT_FIRST = 1000000, TRIES_PER_ACL = 16 };
#define CLUSTER_NAME "kafka-cluster"
#define TOLD(p, ...) rk_arena_print((p)->arena, __VA_ARGS__)

/* --- reading */

static bool
here(struct meta_acls *w, bool found)
{
	struct rk_arena none;

	if (!found)
		return false;
	rk_arena_init(&none, 0); /* the record has no arrays, so it needs no memory */
	bool whole = meta_row_read(&kp_access_control_entry_record_d, w->cursor.value, &none, &w->acl);
	rk_assert(whole);
	return true;
}

bool
meta_acls_begin(struct meta_acls *w, const struct meta_view *v)
{
	return here(w, st_cursor_begin(&w->cursor, v->txn, META_ACL, rk_lit(""), rk_lit("")));
}

bool
meta_acls_next(struct meta_acls *w)
{
	return here(w, st_cursor_next(&w->cursor));
}

void
meta_acls_end(struct meta_acls *w)
{
	st_cursor_end(&w->cursor);
}

bool
meta_acl(const struct meta_view *v, struct rk_uuid id, acl *out)
{
	struct meta_acls w = { 0 };
	struct rk_str key = { (const char *)id.id, 16 };

	if (!here(&w, st_get(v->txn, META_ACL, key, &w.cursor.value)))
		return false;
	*out = w.acl;
	rk_assert(rk_uuid_eq(out->id, id));
	return true;
}

static bool
names(const struct meta_acl_filter *f, const acl *a)
{
	if (f->pattern != ANY && f->pattern != MATCH && f->pattern != a->pattern_type)
		return false;
	if (f->name.len < 0)
		return true;
	if (f->pattern != MATCH)
		return rk_str_eq(f->name, a->resource_name);
	if (a->pattern_type == ACCESS_PREFIXED)
		return f->name.len >= a->resource_name.len
		    && memcmp(f->name.at, a->resource_name.at, (size_t)a->resource_name.len) == 0;
	return rk_str_eq(f->name, a->resource_name) || rk_str_is(a->resource_name, "*");
}

bool
meta_acl_found(const struct meta_acl_filter *f, const acl *a)
{
	rk_assert(a->resource_name.len >= 0 && a->principal.len >= 0 && a->host.len >= 0);
	return (f->kind == ANY || f->kind == a->resource_type) && (f->op == ANY || f->op == a->operation)
	    && (f->permission == ANY || f->permission == a->permission_type)
	    && (f->principal.len < 0 || rk_str_eq(f->principal, a->principal))
	    && (f->host.len < 0 || rk_str_eq(f->host, a->host)) && names(f, a);
}

/* --- creating */

/* What Kafka's broker looks at before its controller does. */
static struct rk_str
odd_name(const wish *w)
{
	if (w->resource_type == ACCESS_CLUSTER && !rk_str_is(w->resource_name, CLUSTER_NAME))
		return rk_lit("The only valid name for the CLUSTER resource is " CLUSTER_NAME);
	return w->resource_name.len == 0 ? rk_lit("Invalid empty resource name") : RK_STR_NULL;
}

static struct rk_str
odd_host(const struct meta_plan *p, struct rk_str host, enum rk_err *err)
{
	char why[256];

	*err = RK_INVALID_REQUEST;
	if (host.len == 0)
		return rk_lit("Host pattern cannot be null or empty");
	if (memchr(host.at, '/', (size_t)host.len) == NULL)
		return RK_STR_NULL;
	if (p->version < META_MV_ACL_RANGES) {
		*err = RK_UNSUPPORTED_VERSION;
		return rk_lit("CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.");
	}
	if (access_range_check(host, why, sizeof why))
		return RK_STR_NULL;
	return TOLD(p, "Invalid CIDR notation '%.*s': %s", host.len, host.at, why);
}

/* Null: it is in order. */
static struct rk_str
odd(const struct meta_plan *p, const wish *w, enum rk_err *err)
{
	struct rk_str who = w->principal;

	*err = RK_INVALID_REQUEST;
	if (w->resource_type < ACCESS_TOPIC || w->resource_type >= ACCESS_KINDS)
		return rk_lit("Invalid resourceType UNKNOWN");
	if (w->resource_pattern_type != ACCESS_LITERAL && w->resource_pattern_type != ACCESS_PREFIXED)
		return rk_lit("Invalid patternType UNKNOWN");
	if (w->operation < ACCESS_ALL || w->operation >= ACCESS_OPS)
		return rk_lit("Invalid operation UNKNOWN");
	if (w->permission_type != ACCESS_DENY && w->permission_type != ACCESS_ALLOW)
		return rk_lit("Invalid permissionType UNKNOWN");
	if (who.len == 0 || memchr(who.at, ':', (size_t)who.len) == NULL)
		return TOLD(p, "Could not parse principal from `%.*s` (no colon is present separating the principal type from "
		    "the principal name)", who.len, who.at);
	return odd_host(p, w->host, err);
}

enum rk_err
meta_acl_check(const struct meta_plan *p, const acl *a, struct rk_str *why)
{
	wish w = { a->resource_type, a->resource_name, a->pattern_type, a->principal, a->host, a->operation,
		a->permission_type };
	enum rk_err err = RK_INVALID_REQUEST;

	if ((*why = odd_name(&w)).len < 0)
		*why = odd(p, &w, &err);
	return why->len < 0 ? RK_OK : err;
}

static acl
record_of(const wish *w)
{
	return (acl){ .resource_type = w->resource_type, .resource_name = w->resource_name,
		.pattern_type = w->resource_pattern_type, .principal = w->principal, .host = w->host,
		.operation = w->operation, .permission_type = w->permission_type };
}

/* An ACL as the key of a set: its texts with their lengths, and its four numbers. */
struct rk_str
meta_acl_key(const acl *a, struct rk_arena *to)
{
	const struct rk_str text[] = { a->resource_name, a->principal, a->host };
	int32_t len = 4 + 3 * 4 + text[0].len + text[1].len + text[2].len;
	char *key = rk_arena_raw(to, (size_t)len), *at = key;

	if (key == NULL)
		return RK_STR_NULL;
	*at++ = (char)a->resource_type, *at++ = (char)a->pattern_type;
	*at++ = (char)a->operation, *at++ = (char)a->permission_type;
	for (size_t i = 0; i < rk_countof(text); at += 4 + text[i++].len) {
		rk_put32(at, (uint32_t)text[i].len);
		if (text[i].len > 0)
			memcpy(at + 4, text[i].at, (size_t)text[i].len);
	}
	return (struct rk_str){ key, len };
}

/* The ACLs that a request wants, each once, to be found by what they say. */
struct wanted {
	acl *at;
	struct rk_set set; /* index: the place in at */
	uint32_t count;
	bool *there;
};

static bool
wanted_new(struct wanted *s, struct rk_arena *a, uint32_t most)
{
	*s = (struct wanted){ .set = rk_set_make(a, most) };
	s->at = rk_arena_get(a, most, sizeof *s->at);
	s->there = rk_arena_get(a, most, sizeof *s->there);
	return s->at != NULL && s->there != NULL;
}

static void
want(struct wanted *s, const acl *a)
{
	if (!rk_set_seen(&s->set, meta_acl_key(a, s->set.arena), 0))
		s->at[s->count++] = *a;
}

/* How many of them the image has not yet. */
static uint32_t
missing(const struct meta_plan *p, struct wanted *s)
{
	struct meta_acl_names resources = { .count = 0 };
	struct meta_acl_scan w;
	uint32_t n = s->count;

	for (uint32_t i = 0; i < s->count; i++)
		meta_acl_names_add(&resources, s->at[i].resource_name);
	for (bool more = meta_acl_scan_begin(&w, p->image, &p->view, &resources); more; more = meta_acl_scan_next(&w)) {
		rk_arena_reset(p->work);
		const struct rk_set_entry *e = rk_set_find(&s->set, meta_acl_key(&w.at.acl, p->work), 0);
		if (e != NULL && !s->there[e->index]) {
			s->there[e->index] = true;
			s->at[e->index].id = w.at.acl.id;
			n--;
		}
	}
	meta_acl_scan_end(&w);
	return n;
}

/* What only filters say fails the whole request: Kafka cannot make an ACL of it. */
static bool
any_filter(const struct kp_create_acls_req *q)
{
	for (int32_t i = 0; i < q->creations.len; i++) {
		const wish *w = &q->creations.at[i];
		if (w->resource_type == ANY || w->operation == ANY || w->permission_type == ANY || w->resource_pattern_type == ANY
		    || w->resource_pattern_type == MATCH)
			return true;
	}
	return false;
}

/* Kafka accepts any type of principal, so this is refused only where user groups are in use. */
static enum rk_err
check_group(const struct meta_plan *p, struct rk_str principal, struct rk_str *why)
{
	struct rk_str enable;

	if (!conf_principal_misses_group(principal))
		return RK_OK;
	if (!meta_config(&p->view, META_OF_BROKER, rk_lit(""), rk_lit(CONF_USER_GROUPS_ENABLE), &enable))
		enable = RK_STR_NULL;
	if (!conf_user_groups_enabled(p->conf, enable))
		return RK_OK;
	struct rk_str mistake = conf_principal_mistake(principal, p->arena);
	*why = TOLD(p, "Invalid principal: %.*s.", (int)rk_max(mistake.len, 0), mistake.at);
	return RK_INVALID_REQUEST;
}

void
meta_create_acls(struct meta_plan *p, const struct kp_create_acls_req *q, struct kp_create_acls_res *res)
{
	uint32_t n = (uint32_t)rk_max(q->creations.len, 0);
	struct wanted s;

	res->results.at = rk_arena_get(p->arena, n, sizeof *res->results.at);
	if (res->results.at == NULL || !wanted_new(&s, p->arena, n))
		return;
	res->results.len = (int32_t)n;
	bool filter = any_filter(q);
	for (uint32_t i = 0; i < n && filter; i++)
		res->results.at[i] = (answer){ rk_err_wire(RK_UNKNOWN_SERVER_ERROR), RK_STR_NULL };
	for (uint32_t i = 0; i < n && !filter; i++) {
		acl a = record_of(&q->creations.at[i]);
		struct rk_str why;
		enum rk_err err = meta_acl_check(p, &a, &why);
		if (err == RK_OK)
			err = check_group(p, a.principal, &why);
		res->results.at[i] = (answer){ rk_err_wire(err), err == RK_OK ? rk_lit("") : why };
		if (err == RK_OK)
			want(&s, &a);
	}
	if (missing(p, &s) > META_RECORDS_MAX) {
		for (uint32_t i = 0; i < n; i++)
			if (odd_name(&q->creations.at[i]).len < 0)
				res->results.at[i] = (answer){ rk_err_wire(RK_POLICY_VIOLATION),
					rk_lit("Unable to perform excessively large batch operation.") };
		return;
	}
	for (uint32_t i = 0; i < s.count; i++) {
		if (s.there[i] && meta_mirror_acl_is_copy(&s.at[i])) { /* it is wanted here, whatever the mirror's source does */
			meta_mirror_plan_disown(p, s.at[i]);
			continue;
		}
		s.at[i].id = rk_env_uuid(p->env);
		if (!s.there[i])
			meta_plan_add(p, KP_ACCESS_CONTROL_ENTRY_RECORD, &s.at[i]);
	}
}

/* --- removing */

struct finding {
	struct meta_plan *p;
	const struct kp_delete_acls_req *q;
	struct kp_delete_acls_res *res;
	int32_t *cap; /* of each filter's matches */
	struct rk_set filters; /* by the name and the principal that they demand; value: the first of a chain, from 1 */
	uint32_t *next;        /* in that chain */
	struct rk_uuid *gone;
	uint32_t count, matches; /* matches: of all filters, as Kafka limits them */
	int64_t tries_left;
};

static struct rk_str
odd_filter(const struct kp_delete_acls_req_filters *f)
{
	if (f->resource_type_filter < ANY || f->resource_type_filter >= ACCESS_KINDS || f->pattern_type_filter < ANY
	    || f->pattern_type_filter > ACCESS_PREFIXED)
		return rk_lit("Unknown patternFilter.");
	if (f->operation < ANY || f->operation >= ACCESS_OPS || f->permission_type < ANY || f->permission_type > ACCESS_ALLOW)
		return rk_lit("Unknown entryFilter.");
	return RK_STR_NULL;
}

/* A match of the filter at i; false: the arena is over. */
static bool
note(struct finding *d, int32_t i, const acl *a)
{
	struct kp_delete_acls_res_filter_results *r = &d->res->filter_results.at[i];
	struct rk_arena *to = d->p->arena;

	if (r->matching_acls.len == d->cap[i]) {
		int32_t cap = d->cap[i] == 0 ? 8 : d->cap[i] * 2;
		void *at = rk_arena_get(to, (size_t)cap, sizeof *r->matching_acls.at);
		if (at == NULL)
			return false;
		if (d->cap[i] > 0)
			memcpy(at, r->matching_acls.at, (size_t)d->cap[i] * sizeof *r->matching_acls.at);
		r->matching_acls.at = at;
		d->cap[i] = cap;
	}
	r->matching_acls.at[r->matching_acls.len++] = (struct kp_delete_acls_res_filter_results_matching_acls){
		.error_message = RK_STR_NULL, .resource_type = a->resource_type, .pattern_type = a->pattern_type,
		.resource_name = a->resource_name, .principal = a->principal, .host = a->host, .operation = a->operation,
		.permission_type = a->permission_type };
	return true;
}

static int64_t
principal_hash(struct rk_str principal)
{
	return principal.len < 0 ? 0 : (int64_t)(rk_hash(principal.at, (size_t)principal.len, 0) | 1);
}

static void
index_filter(struct finding *d, uint32_t i)
{
	const struct kp_delete_acls_req_filters *f = &d->q->filters.at[i];
	struct rk_str name = f->pattern_type_filter == MATCH ? RK_STR_NULL : f->resource_name_filter;
	struct rk_set_entry *e = rk_set_add(&d->filters, name, principal_hash(f->principal_filter));

	d->next[i] = e->value;
	e->value = i + 1;
}

/* Fills in the chains of filters that may find the ACL: they demand its name or none, and its principal or none. */
static void
candidates(const struct finding *d, const acl *a, uint32_t chain[4])
{
	for (int k = 0; k < 4; k++) {
		const struct rk_set_entry *e = rk_set_find(&d->filters, k & 1 ? a->resource_name : RK_STR_NULL,
		    principal_hash(k & 2 ? a->principal : RK_STR_NULL));
		chain[k] = e == NULL ? 0 : e->value;
	}
}

/* The next filter of the chains; -1: there is none. */
static int32_t
next_filter(const struct finding *d, uint32_t chain[4])
{
	for (int k = 0; k < 4; k++)
		if (chain[k] != 0) {
			uint32_t i = chain[k] - 1;
			chain[k] = d->next[i];
			return (int32_t)i;
		}
	return -1;
}

/* Adds one ACL to the answers of all filters that find it. */
static bool
try_all(struct finding *d, const acl *found)
{
	acl a = *found;
	bool kept = false;
	uint32_t chain[4];

	candidates(d, found, chain);
	d->tries_left += TRIES_PER_ACL;
	for (int32_t i; (i = next_filter(d, chain)) >= 0;) {
		const struct kp_delete_acls_req_filters *f = &d->q->filters.at[i];
		const struct meta_acl_filter like = META_ACL_FILTER(f);
		if (--d->tries_left < 0)
			return false;
		if (!meta_acl_found(&like, found))
			continue;
		if (!kept) { /* the row moves with the next write: its texts are the answer's from now on */
			a.resource_name = rk_arena_str(d->p->arena, a.resource_name);
			a.principal = rk_arena_str(d->p->arena, a.principal);
			a.host = rk_arena_str(d->p->arena, a.host);
			kept = true;
		}
		if (++d->matches > META_RECORDS_MAX || !note(d, i, &a))
			return false;
	}
	if (kept)
		d->gone[d->count++] = a.id;
	return true;
}

void
meta_delete_acls(struct meta_plan *p, const struct kp_delete_acls_req *q, struct kp_delete_acls_res *res)
{
	size_t n = (size_t)rk_max(q->filters.len, 0);
	struct finding d = { .p = p, .q = q, .res = res, .cap = rk_arena_get(p->arena, n, sizeof *d.cap),
		.filters = rk_set_make(p->arena, (int64_t)n), .next = rk_arena_get(p->arena, n, sizeof *d.next),
		.gone = rk_arena_get(p->arena, META_RECORDS_MAX, sizeof *d.gone), .tries_left = TRIES_AT_FIRST };
	struct meta_acl_names resources = { .count = 0 };
	struct meta_acl_scan w;

	res->filter_results.at = rk_arena_get(p->arena, n, sizeof *res->filter_results.at);
	if (d.cap == NULL || d.gone == NULL || res->filter_results.at == NULL)
		return;
	res->filter_results.len = (int32_t)n;
	for (size_t i = 0; i < n; i++) {
		struct rk_str why = odd_filter(&q->filters.at[i]);
		res->filter_results.at[i].error_code = why.len < 0 ? 0 : rk_err_wire(RK_INVALID_REQUEST);
		res->filter_results.at[i].error_message = why;
		if (why.len < 0)
			index_filter(&d, (uint32_t)i);
		meta_acl_names_add_filter(&resources, &(struct meta_acl_filter)META_ACL_FILTER(&q->filters.at[i]));
	}
	bool more = meta_acl_scan_begin(&w, p->image, &p->view, &resources);
	while (more && try_all(&d, &w.at.acl))
		more = meta_acl_scan_next(&w);
	meta_acl_scan_end(&w);
	if (d.matches > META_RECORDS_MAX || d.tries_left < 0) {
		struct rk_str why = d.tries_left >= 0 ? rk_lit("Cannot remove more than 10000 acls in a single delete operation.")
		    : rk_lit("The request has too many filters to evaluate against the existing ACLs. Split the request.");
		for (size_t i = 0; i < n; i++)
			res->filter_results.at[i] = (struct kp_delete_acls_res_filter_results){ rk_err_wire(RK_INVALID_REQUEST),
				why, { NULL, 0 } };
		return;
	}
	for (uint32_t i = 0; i < d.count && !p->arena->over; i++) {
		struct kp_remove_access_control_entry_record r = { d.gone[i] };
		meta_plan_add(p, KP_REMOVE_ACCESS_CONTROL_ENTRY_RECORD, &r);
	}
}
