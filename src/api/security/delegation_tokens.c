/* delegation_tokens.c - keys 38 to 41: tokens by which others log in as their owner (KIP-48, KIP-373). Each node tells
 * those of its own image; the active controller makes, renews and ends them.
 *
 * Who has logged in by a token gets no other one, nor does who has not logged in at all. That is looked at where the
 * request comes in, too, before it is forwarded: Kafka's controllers take the word of the broker for the latter. */
#include "base/set.h"
#include "protocol/gen/create_delegation_token.h"
#include "protocol/gen/describe_delegation_token.h"
#include "protocol/gen/expire_delegation_token.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/renew_delegation_token.h"
#include "src/api/handlers.h"
#include "src/api/may.h"
#include "src/meta/revoke.h"

static bool
barred(const struct api_call *c)
{
	return c->who->token || rk_str_is(c->who->principal, "User:ANONYMOUS");
}

/* The principal whose tokens an administrator revokes (src/meta/revoke.h); null: the request is Kafka's. */
static struct rk_str
revoked(const struct kp_expire_delegation_token_req *q)
{
	const int32_t skip = sizeof META_REVOKE_PREFIX - 1;

	if (q->hmac.len <= skip || memcmp(q->hmac.at, META_REVOKE_PREFIX, (size_t)skip) != 0)
		return RK_STR_NULL;
	return (struct rk_str){ q->hmac.at + skip, q->hmac.len - skip };
}

bool
api_token_barred(struct api_call *c)
{
	bool changes = c->head.key >= KP_CREATE_DELEGATION_TOKEN && c->head.key <= KP_EXPIRE_DELEGATION_TOKEN;

	if (!changes || !barred(c) || (c->head.key == KP_EXPIRE_DELEGATION_TOKEN && revoked(c->req).len >= 0))
		return false;
	enum api_fate fate = api_row(c->head.key)->run(c, c->req, c->res);
	rk_assert(fate == API_NOW);
	return true;
}

/* "User:alice" is of type User and called alice. */
static void
split(struct rk_str principal, struct rk_str *type, struct rk_str *name)
{
	const char *colon = memchr(principal.at, ':', (size_t)principal.len);

	rk_assert(colon != NULL);
	*type = (struct rk_str){ principal.at, (int32_t)(colon - principal.at) };
	*name = (struct rk_str){ colon + 1, principal.len - type->len - 1 };
}

/* A token authenticates as User:NAME whatever its owner's type is, so the ACLs on that user apply too. */
static struct rk_str
user_of(struct rk_str owner, struct rk_arena *a)
{
	struct rk_str type, name;

	split(owner, &type, &name);
	return rk_str_is(type, "User") ? owner : rk_arena_print(a, "User:%.*s", name.len, name.at);
}

/* --- create */

/* What a record holds: no text is longer than the wire takes, and no list longer than every node will read. */
enum { RENEWERS_MAX = 1000, RENEWERS_BYTES_MAX = 16 << 10 };

static bool
fits(struct rk_str type, struct rk_str name)
{
	return rk_max(type.len, 0) + 1 + rk_max(name.len, 0) <= INT16_MAX;
}

/* Null: a name without a type, or both are too long together. */
static struct rk_str
owner_of(struct api_call *c, const struct kp_create_delegation_token_req *q)
{
	struct rk_str type = q->owner_principal_type, name = q->owner_principal_name;

	if (name.len <= 0)
		return c->who->principal;
	return type.len < 0 || !fits(type, name) ? RK_STR_NULL
	    : rk_arena_print(&c->arena, "%.*s:%.*s", type.len, type.at, name.len, name.at);
}

/* A delegation token has no claimed groups, so it would let its owner escape a DENY for one of them. */
static bool
escapes_deny(struct api_call *c, const char *action)
{
	const struct access_acl *deny = access_claimed_deny(c->shared->book, c->who);
	struct rk_str user = c->who->principal;

	if (deny != NULL)
		rk_say_limited(rk_say_share(&c->shared->denials, user.at, user.len), c->now_ms, RK_WARN,
		    "%.*s cannot %s a delegation token: a DENY ACL names %.*s, which the token would not carry. To allow "
		    "it, add the user to the group's list of members.", user.len, user.at, action, deny->principal.len,
		    deny->principal.at);
	return deny != NULL;
}

static bool
may_create_for(struct api_call *c, struct rk_str owner)
{
	return rk_str_eq(owner, c->who->principal)
	    || (owner.len >= 0 && api_may_do(c, ACCESS_CREATE_TOKENS, ACCESS_USER, owner));
}

static enum rk_err
look(struct api_call *c, const struct kp_create_delegation_token_req *q, struct rk_str owner)
{
	if (barred(c))
		return RK_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
	struct rk_str user = user_of(owner, &c->arena);
	if (!may_create_for(c, owner) || (!rk_str_eq(user, owner) && !may_create_for(c, user)) || escapes_deny(c, "create"))
		return RK_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
	for (int32_t i = 0; i < q->renewers.len; i++)
		if (!rk_str_is(q->renewers.at[i].principal_type, "User"))
			return RK_INVALID_PRINCIPAL_TYPE;
	int64_t bytes = 0; /* a user without ACLs writes them to the metadata log and the audit log */
	for (int32_t i = 0; i < q->renewers.len; i++)
		bytes += rk_max(q->renewers.at[i].principal_name.len, 0);
	return q->renewers.len > RENEWERS_MAX || bytes > RENEWERS_BYTES_MAX ? RK_INVALID_REQUEST : RK_OK;
}

enum api_fate
api_create_delegation_token(struct api_call *c, const struct kp_create_delegation_token_req *q,
    struct kp_create_delegation_token_res *a)
{
	struct rk_str owner = owner_of(c, q), nobody = rk_lit("User:ANONYMOUS");
	enum rk_err err = owner.len < 0 ? RK_UNKNOWN_SERVER_ERROR : look(c, q, owner);

	split(owner.len < 0 ? nobody : owner, &a->principal_type, &a->principal_name);
	split(owner.len < 0 ? nobody : c->who->principal, &a->token_requester_principal_type,
	    &a->token_requester_principal_name);
	if (err == RK_OK) {
		rk_assert(c->plan != NULL);
		meta_create_token(c->plan, owner, c->who->principal, q, a);
		return API_NOW;
	}
	a->error_code = rk_err_wire(err);
	a->issue_timestamp_ms = a->expiry_timestamp_ms = a->max_timestamp_ms = -1;
	return API_NOW;
}

/* --- renew and expire */

static bool
refused(struct api_call *c, bool can_extend, int16_t *error, int64_t *end_ms)
{
	if (!barred(c) && can_extend && escapes_deny(c, "renew")) {
		*error = rk_err_wire(RK_DELEGATION_TOKEN_AUTHORIZATION_FAILED);
		return true;
	}
	if (!barred(c))
		return false;
	*error = rk_err_wire(RK_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
	*end_ms = -1; /* and 0 with every other error, as Kafka has it */
	return true;
}

enum api_fate
api_renew_delegation_token(struct api_call *c, const struct kp_renew_delegation_token_req *q,
    struct kp_renew_delegation_token_res *a)
{
	if (!refused(c, true, &a->error_code, &a->expiry_timestamp_ms))
		a->error_code = rk_err_wire(meta_renew_token(c->plan, c->who->principal, q, &a->expiry_timestamp_ms));
	return API_NOW;
}

enum api_fate
api_expire_delegation_token(struct api_call *c, const struct kp_expire_delegation_token_req *q,
    struct kp_expire_delegation_token_res *a)
{
	struct rk_str principal = revoked(q);

	if (principal.len >= 0 && api_may_cluster(c, ACCESS_ALTER))
		a->expiry_timestamp_ms = meta_revoke_tokens(c->plan, principal);
	else if (principal.len >= 0)
		a->error_code = rk_err_wire(RK_CLUSTER_AUTHORIZATION_FAILED);
	else if (!refused(c, q->expiry_time_period_ms > 0, &a->error_code, &a->expiry_timestamp_ms))
		a->error_code = rk_err_wire(meta_expire_token(c->plan, c->who->principal, q, &a->expiry_timestamp_ms));
	return API_NOW;
}

/* --- describe */

typedef struct kp_describe_delegation_token_res_tokens told;

static bool
concerns(const struct kp_delegation_token_record *t, struct rk_str principal)
{
	return rk_str_eq(t->requester, principal) || meta_token_renewer(t, principal);
}

/* The owners that a request names, as records have them. */
static struct rk_set
owners(struct api_call *c, const struct kp_describe_delegation_token_req *q)
{
	struct rk_set all = rk_set_make(&c->arena, q->owners.len);

	for (int32_t i = 0; i < q->owners.len; i++)
		rk_set_add(&all, rk_arena_print(&c->arena, "%.*s:%.*s", q->owners.at[i].principal_type.len,
		    q->owners.at[i].principal_type.at, q->owners.at[i].principal_name.len, q->owners.at[i].principal_name.at), 0);
	return all;
}

static bool
asked(const struct rk_set *owner, const struct kp_delegation_token_record *t)
{
	bool found = rk_set_find(owner, t->requester, 0) != NULL || rk_set_find(owner, t->owner, 0) != NULL;

	for (int32_t i = 0; i < t->renewers.len && !found; i++)
		found = rk_set_find(owner, t->renewers.at[i], 0) != NULL;
	return found;
}

static bool
shown(struct api_call *c, const struct kp_delegation_token_record *t, struct rk_arena *scratch)
{
	struct rk_str user = user_of(t->owner, scratch);

	return concerns(t, c->who->principal) || api_sees(c, ACCESS_DESCRIBE, ACCESS_DELEGATION_TOKEN, t->token_id)
	    || (api_sees(c, ACCESS_DESCRIBE_TOKENS, ACCESS_USER, t->owner) && user.len >= 0
		&& (rk_str_eq(user, t->owner) || api_sees(c, ACCESS_DESCRIBE_TOKENS, ACCESS_USER, user)));
}

/* The ids of the tokens that an answer is to have. */
struct found {
	struct rk_str *id;
	int32_t count;
};

static void
find(struct rk_arena *a, struct found *f, struct rk_str id)
{
	if ((f->count & (f->count - 1)) == 0) { /* full: there was room for 0, 1, 2, 4, ... */
		struct rk_str *more = rk_arena_get(a, (size_t)rk_max(f->count * 2, 1), sizeof *more);
		if (more == NULL)
			return;
		if (f->count > 0)
			memcpy(more, f->id, (size_t)f->count * sizeof *more);
		f->id = more;
	}
	f->id[f->count++] = rk_arena_str(a, id);
}

/* Memory grows with what is found: of all the others one at a time is read. */
static struct found
search(struct api_call *c, const struct kp_describe_delegation_token_req *q)
{
	const struct rk_set owner = owners(c, q);
	struct found f = { .count = 0 };
	struct meta_tokens w;
	struct rk_arena one;

	rk_arena_init(&one, c->arena.limit);
	for (bool more = meta_tokens_begin(&w, &c->view, &one); more && !c->arena.over; more = meta_tokens_next(&w)) {
		if ((q->owners.len < 0 || asked(&owner, &w.token)) && shown(c, &w.token, &one))
			find(&c->arena, &f, w.token.token_id);
		rk_arena_reset(&one);
	}
	meta_tokens_end(&w);
	c->arena.over |= one.over;
	rk_arena_free(&one);
	return f;
}

static void
tell(struct api_call *c, const struct kp_delegation_token_record *t, told *to)
{
	split(t->owner, &to->principal_type, &to->principal_name);
	split(t->requester, &to->token_requester_principal_type, &to->token_requester_principal_name);
	to->issue_timestamp = t->issue_timestamp;
	to->expiry_timestamp = t->expiration_timestamp;
	to->max_timestamp = t->max_timestamp;
	to->token_id = t->token_id;
	to->hmac = meta_token_hmac(c->shared->conf, t->token_id, &c->arena);
	to->renewers.at = rk_arena_get(&c->arena, (size_t)t->renewers.len, sizeof *to->renewers.at);
	to->renewers.len = to->renewers.at == NULL ? 0 : t->renewers.len;
	for (int32_t i = 0; i < to->renewers.len; i++)
		split(t->renewers.at[i], &to->renewers.at[i].principal_type, &to->renewers.at[i].principal_name);
}

enum api_fate
api_describe_delegation_token(struct api_call *c, const struct kp_describe_delegation_token_req *q,
    struct kp_describe_delegation_token_res *a)
{
	enum rk_err err = c->controller ? RK_UNKNOWN_SERVER_ERROR : barred(c) ? RK_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
	    : meta_tokens_on(c->shared->conf) ? RK_OK : RK_DELEGATION_TOKEN_AUTH_DISABLED;
	struct kp_delegation_token_record t;

	a->error_code = rk_err_wire(err);
	if (err != RK_OK || escapes_deny(c, "describe")) /* the response has the tokens' secrets */
		return API_NOW;
	struct found f = search(c, q);
	a->tokens.at = rk_arena_get(&c->arena, (size_t)f.count, sizeof *a->tokens.at);
	for (int32_t i = 0; i < f.count && !c->arena.over; i++)
		if (meta_token(&c->view, f.id[i], &c->arena, &t))
			tell(c, &t, &a->tokens.at[a->tokens.len++]);
	return API_NOW; /* one that does not fit is not sent, and the log says so */
}
