/* acls.c - UpdateMirrorTopics: creates and removes a mirror's copies of ACLs. store.h describes their IDs. */
#include "base/digest.h"
#include "base/set.h"
#include "protocol/gen/update_mirror_topics.h"
#include "src/access/acl.h"
#include "src/meta/mirror/store.h"

#define FAIL(...) META_MIRROR_FAIL(p->arena, why, __VA_ARGS__)
enum { OWNER = 8, SHA = 32, DISOWNED_MAX = 5000 /* in one request */ };

typedef struct kp_access_control_entry_record acl;
typedef struct kp_update_mirror_topics_req request;

struct rk_uuid
meta_mirror_acl_owner(struct rk_str mirror, struct rk_str source_cluster_id)
{
	struct rk_uuid owner = { { 0 } };
	uint8_t digest[SHA];

	rk_hmac(RK_SHA256, mirror, source_cluster_id, digest);
	memcpy(owner.id, digest, OWNER);
	return owner;
}

bool
meta_mirror_owns_acl(struct rk_uuid owner, struct rk_uuid id)
{
	return memcmp(owner.id, id.id, OWNER) == 0;
}

/* Uses only the first half of owner. */
static struct rk_uuid
id_of(struct rk_uuid owner, const acl *a)
{
	uint8_t text[4 + 3 * SHA] = { (uint8_t)a->resource_type, (uint8_t)a->pattern_type, (uint8_t)a->operation,
		(uint8_t)a->permission_type }, digest[SHA];

	rk_digest(RK_SHA256, a->resource_name, text + 4);
	rk_digest(RK_SHA256, a->principal, text + 4 + SHA);
	rk_digest(RK_SHA256, a->host, text + 4 + 2 * SHA);
	rk_hmac(RK_SHA256, (struct rk_str){ (const char *)owner.id, OWNER },
	    (struct rk_str){ (const char *)text, sizeof text }, digest);
	memcpy(owner.id + OWNER, digest, sizeof owner.id - OWNER);
	return owner;
}

bool
meta_mirror_acl_is_copy(const acl *a)
{
	return rk_uuid_eq(a->id, id_of(a->id, a));
}

/* Kafka refuses to replay two equal ACLs, so the old one goes first. */
void
meta_mirror_plan_disown(struct meta_plan *p, acl a)
{
	meta_plan_group_begin(p);
	meta_plan_add(p, KP_REMOVE_ACCESS_CONTROL_ENTRY_RECORD, &(struct kp_remove_access_control_entry_record){ a.id });
	a.id = rk_env_uuid(p->env);
	meta_plan_add(p, KP_ACCESS_CONTROL_ENTRY_RECORD, &a);
	meta_plan_group_end(p);
}

/* A later mirror of the same name and source must not take the copies for its own. */
enum rk_err
meta_mirror_plan_disown_all(struct meta_plan *p, struct rk_str mirror, bool validate_only, struct rk_str *why)
{
	struct rk_uuid owner = meta_mirror_acl_owner(mirror, meta_mirror_setting(&p->view, mirror, "source.cluster.id"));
	struct found {
		struct found *next;
		acl acl;
	} *first = NULL, *f;
	struct meta_acls it;
	int32_t count = 0;

	for (bool more = meta_acls_begin(&it, &p->view); more && count <= DISOWNED_MAX; more = meta_acls_next(&it)) {
		if (!meta_mirror_owns_acl(owner, it.acl.id) || (f = rk_arena_get(p->arena, 1, sizeof *f)) == NULL)
			continue;
		*f = (struct found){ first, it.acl };
		f->acl.resource_name = rk_arena_str(p->arena, it.acl.resource_name);
		f->acl.principal = rk_arena_str(p->arena, it.acl.principal);
		f->acl.host = rk_arena_str(p->arena, it.acl.host);
		first = f;
		count++;
	}
	meta_acls_end(&it);
	for (f = first; f != NULL && !p->arena->over && !validate_only; f = f->next)
		meta_mirror_plan_disown(p, f->acl);
	if (count > DISOWNED_MAX && !validate_only)
		return FAIL(RK_THROTTLING_QUOTA_EXCEEDED, "Mirror %.*s is still handing its copied ACLs over to this cluster. Repeat "
		    "the request.", mirror.len, mirror.at);
	return RK_OK;
}

static acl
record_of(const struct kp_update_mirror_topics_req_acls *c)
{
	return (acl){ .resource_type = c->resource_type, .resource_name = c->resource_name, .pattern_type = c->pattern_type,
		.principal = c->principal, .host = c->host, .operation = c->operation, .permission_type = c->permission_type };
}

/* present is the ID of an equal ACL, or zero. */
static enum rk_err
change(struct meta_plan *p, struct rk_uuid owner, acl a, bool remove, struct rk_uuid *present, struct rk_str *why)
{
	struct rk_uuid id = id_of(owner, &a);
	enum rk_err err = remove ? RK_OK : meta_acl_check(p, &a, why);
	acl other;

	a.id = *present;
	if (err != RK_OK)
		return err;
	if (remove && rk_uuid_eq(a.id, id)) {
		meta_plan_add(p, KP_REMOVE_ACCESS_CONTROL_ENTRY_RECORD, &(struct kp_remove_access_control_entry_record){ id });
		*present = (struct rk_uuid){ { 0 } };
	} else if (!remove && rk_uuid_zero(a.id)) {
		if (meta_acl(&p->view, id, &other))
			return FAIL(RK_DUPLICATE_RESOURCE, "Another ACL has the same ID.");
		*present = a.id = id;
		meta_plan_add(p, KP_ACCESS_CONTROL_ENTRY_RECORD, &a);
	} else if (!remove && a.permission_type == ACCESS_DENY && !rk_uuid_eq(a.id, id) && meta_acl(&p->view, a.id, &other)
	    && meta_mirror_acl_is_copy(&a)) {
		meta_mirror_plan_disown(p, a); /* two mirrors rely on it, so neither may remove it */
	}
	return RK_OK;
}

enum rk_err
meta_mirror_update_acls(struct meta_plan *p, const request *q, const struct conf_mirror *conf,
    struct kp_update_mirror_topics_res *res, struct rk_str *why)
{
	struct meta_acls it;

	if (q->acls.len > META_MIRROR_ACLS_MAX)
		return FAIL(RK_INVALID_REQUEST, "A request can change at most %d ACLs.", META_MIRROR_ACLS_MAX);
	if (!conf->sync_acls_enabled || conf->source_cluster_id.len == 0)
		return FAIL(RK_OPERATION_NOT_ATTEMPTED, "The mirror has changed since the ACLs were compared.");
	struct rk_uuid owner = meta_mirror_acl_owner(q->mirror, conf->source_cluster_id);
	struct rk_set keys = rk_set_make(p->arena, q->acls.len);
	struct rk_uuid *present = rk_arena_get(p->arena, (size_t)q->acls.len, sizeof *present);
	uint32_t *index = rk_arena_get(p->arena, (size_t)q->acls.len, sizeof *index);
	res->acls.at = rk_arena_get(p->arena, (size_t)q->acls.len, sizeof *res->acls.at);
	for (int32_t i = 0; i < q->acls.len && !p->arena->over; i++) {
		acl a = record_of(&q->acls.at[i]);
		index[i] = rk_set_add(&keys, meta_acl_key(&a, p->arena), 0)->index;
	}
	if (p->arena->over)
		return RK_UNKNOWN_SERVER_ERROR;
	for (bool more = meta_acls_begin(&it, &p->view); more; more = meta_acls_next(&it)) {
		rk_arena_reset(p->work);
		const struct rk_set_entry *e = rk_set_find(&keys, meta_acl_key(&it.acl, p->work), 0);
		if (e != NULL)
			present[e->index] = it.acl.id;
	}
	meta_acls_end(&it);
	for (; res->acls.len < q->acls.len; res->acls.len++) {
		int32_t i = res->acls.len;
		struct rk_str cause = RK_STR_NULL;
		enum rk_err err = change(p, owner, record_of(&q->acls.at[i]), q->acls.at[i].remove, &present[index[i]], &cause);
		res->acls.at[i] = (struct kp_update_mirror_topics_res_acls){ rk_err_wire(err), cause };
	}
	return RK_OK;
}
