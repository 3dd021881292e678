/* acls.c - keys 29 to 31: ACLs are told, made and removed (KIP-140, 290). Each node tells those of its own image. */
#include "protocol/gen/create_acls.h"
#include "protocol/gen/delete_acls.h"
#include "protocol/gen/describe_acls.h"
#include "protocol/gen/keys.h"
#include "src/api/handlers.h"
#include "src/meta/acl/index.h"
#include "src/meta/mirror.h"

typedef struct kp_access_control_entry_record acl;
typedef struct kp_describe_acls_res_resources resource;
typedef struct kp_describe_acls_res_resources_acls entry;

/* False: there is nobody to keep the rules, and the answer says so. */
static bool
has_book(struct api_call *c, struct rk_str why)
{
	if (c->shared->book == NULL)
		api_fail(c, RK_SECURITY_DISABLED, why);
	return c->shared->book != NULL;
}

/* --- telling */

static int
by_resource(const void *l, const void *r)
{
	const acl *a = l, *b = r;
	int names = rk_str_cmp(a->resource_name, b->resource_name);

	if (a->resource_type != b->resource_type)
		return a->resource_type - b->resource_type;
	return names != 0 ? names : a->pattern_type - b->pattern_type;
}

static int
by_all(const void *l, const void *r)
{
	const acl *a = l, *b = r;
	int n = by_resource(a, b);

	if (n == 0)
		n = rk_str_cmp(a->principal, b->principal);
	if (n == 0)
		n = rk_str_cmp(a->host, b->host);
	if (n == 0)
		n = a->operation - b->operation;
	return n != 0 ? n : a->permission_type - b->permission_type;
}

/* Those that are looked for, in order. Their texts are copied: an answer outlives the view. */
static uint32_t
find(struct api_call *c, const struct kp_describe_acls_req *q, acl **out)
{
	const struct meta_acl_filter f = META_ACL_FILTER(q);
	uint32_t n = 0, cap = 0;
	struct meta_acl_names resources = { .count = 0 };
	struct meta_acl_scan w;

	*out = NULL;
	meta_acl_names_add_filter(&resources, &f);
	for (bool more = meta_acl_scan_begin(&w, c->shared->image, &c->view, &resources); more;
	    more = meta_acl_scan_next(&w)) {
		if (!meta_acl_found(&f, &w.at.acl))
			continue;
		if (n == cap) {
			cap = cap == 0 ? 64 : cap * 2;
			acl *at = rk_arena_get(&c->arena, cap, sizeof *at);
			if (at == NULL)
				break;
			if (n > 0)
				memcpy(at, *out, n * sizeof *at);
			*out = at;
		}
		acl *a = &(*out)[n++];
		*a = w.at.acl;
		a->resource_name = rk_arena_str(&c->arena, a->resource_name);
		a->principal = rk_arena_str(&c->arena, a->principal);
		a->host = rk_arena_str(&c->arena, a->host);
	}
	meta_acl_scan_end(&w);
	if (c->arena.over)
		return 0;
	if (n > 1)
		qsort(*out, n, sizeof **out, by_all);
	return n;
}

/* The owners of the ACLs that were copied from that cluster. Returns their number. */
static uint32_t
mirrors_of(struct api_call *c, struct rk_str cluster_id, struct rk_uuid owners[META_MIRRORS_MAX])
{
	char name[CONF_MIRROR_NAME_MAX + 1] = "";
	uint32_t count = 0;

	while (cluster_id.len > 0 && count < META_MIRRORS_MAX && meta_mirror_next(&c->view, name))
		if (rk_str_eq(meta_mirror_setting(&c->view, rk_str_of(name), "source.cluster.id"), cluster_id))
			owners[count++] = meta_mirror_acl_owner(rk_str_of(name), cluster_id);
	return count;
}

enum api_fate
api_describe_acls(struct api_call *c, const struct kp_describe_acls_req *q, struct kp_describe_acls_res *a)
{
	struct rk_uuid owners[META_MIRRORS_MAX];
	acl *found;

	if (!has_book(c, rk_lit("No Authorizer is configured on the broker")))
		return API_NOW;
	uint32_t n = find(c, q, &found), mirrors = mirrors_of(c, q->mirror_cluster_id, owners);
	resource *r = rk_arena_get(&c->arena, n, sizeof *r);
	entry *e = rk_arena_get(&c->arena, n, sizeof *e);
	if (r == NULL || e == NULL)
		return API_CLOSE;
	a->error_message = rk_lit("");
	a->resources.at = r;
	a->resources.len = 0;
	for (uint32_t i = 0; i < n; i++) {
		const acl *f = &found[i];
		if (i == 0 || by_resource(&found[i - 1], f) != 0) {
			r = &a->resources.at[a->resources.len++];
			*r = (resource){ f->resource_type, f->resource_name, f->pattern_type, { &e[i], 0 } };
		}
		bool copied = false;
		for (uint32_t k = 0; k < mirrors; k++)
			copied |= meta_mirror_owns_acl(owners[k], f->id);
		r->acls.at[r->acls.len++] = (entry){ f->principal, f->host, f->operation, f->permission_type, copied };
	}
	return API_NOW;
}

/* --- changing */

enum api_fate
api_create_acls(struct api_call *c, const struct kp_create_acls_req *q, struct kp_create_acls_res *a)
{
	rk_assert(c->plan != NULL);
	if (has_book(c, rk_lit("No Authorizer is configured.")))
		meta_create_acls(c->plan, q, a);
	return API_NOW;
}

enum api_fate
api_delete_acls(struct api_call *c, const struct kp_delete_acls_req *q, struct kp_delete_acls_res *a)
{
	rk_assert(c->plan != NULL);
	if (has_book(c, rk_lit("No Authorizer is configured.")))
		meta_delete_acls(c->plan, q, a);
	return API_NOW;
}

/* --- 0 is "unknown" wherever these requests have a number */

static bool
unknown(int8_t kind, int8_t pattern, int8_t op, int8_t permission)
{
	return kind == 0 || pattern == 0 || op == 0 || permission == 0;
}

#define UNKNOWN(f) unknown((f)->resource_type_filter, (f)->pattern_type_filter, (f)->operation, (f)->permission_type)

bool
api_senseless(const struct api_call *c)
{
	bool odd = false;

	if (c->head.key == KP_DESCRIBE_ACLS) {
		const struct kp_describe_acls_req *q = c->req;
		odd = UNKNOWN(q);
	} else if (c->head.key == KP_CREATE_ACLS) {
		const struct kp_create_acls_req *q = c->req;
		for (int32_t i = 0; i < q->creations.len && !odd; i++)
			odd = unknown(q->creations.at[i].resource_type, q->creations.at[i].resource_pattern_type,
			    q->creations.at[i].operation, q->creations.at[i].permission_type);
	} else if (c->head.key == KP_DELETE_ACLS) {
		const struct kp_delete_acls_req *q = c->req;
		for (int32_t i = 0; i < q->filters.len && !odd; i++)
			odd = UNKNOWN(&q->filters.at[i]);
	}
	return odd;
}
