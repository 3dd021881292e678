/* tokens.c - delegation tokens (KIP-48, KIP-373): made, renewed and ended by the active controller, looked up by all.
 *
 * The log keeps whose a token is and how long it is good. Its secret, the HMAC, is in no record: every node makes it
 * of the token's id and delegation.token.secret.key. Who renews or ends a token shows the HMAC, so that the token is
 * looked for by trying all of them: about a microsecond each. */
#include "base/formats/clock.h"
#include "base/formats/escape.h"
#include "base/digest.h"
#include "protocol/gen/create_delegation_token.h"
#include "protocol/gen/expire_delegation_token.h"
#include "protocol/gen/renew_delegation_token.h"
#include "src/config/config.h"
#include "src/meta/image.h"
#include "src/meta/policy/bounds.h"
#include "src/meta/revoke.h"

typedef struct kp_delegation_token_record token;

/* --- reading */

bool
meta_tokens_on(const struct conf *c)
{
	return c->delegation_token_secret_key != NULL && c->delegation_token_secret_key[0] != '\0';
}

struct rk_str
meta_token_hmac(const struct conf *c, struct rk_str id, struct rk_arena *a)
{
	uint8_t *to = rk_arena_raw(a, META_TOKEN_HMAC);

	rk_assert(meta_tokens_on(c) && id.len >= 0);
	if (to == NULL)
		return RK_STR_NULL;
	rk_hmac(RK_SHA512, rk_str_of(c->delegation_token_secret_key), id, to);
	return (struct rk_str){ (char *)to, META_TOKEN_HMAC };
}

/* With texts of its own: it outlives the row. */
static bool
read_row(struct rk_str row, struct rk_arena *a, token *t)
{
	if (!meta_row_read(&kp_delegation_token_record_d, row, a, t))
		return false;
	t->owner = rk_arena_str(a, t->owner);
	t->requester = rk_arena_str(a, t->requester);
	t->token_id = rk_arena_str(a, t->token_id);
	for (int32_t i = 0; i < t->renewers.len; i++)
		t->renewers.at[i] = rk_arena_str(a, t->renewers.at[i]);
	return !a->over;
}

bool
meta_token(const struct meta_view *v, struct rk_str id, struct rk_arena *a, token *t)
{
	struct meta_key k = { .len = 0 };
	struct rk_str row;

	if (id.len <= 0)
		return false;
	meta_key_part(&k, id, 500);
	return st_get(v->txn, META_TOKEN, meta_key_str(&k), &row) && read_row(row, a, t) && rk_str_eq(t->token_id, id);
}

uint64_t
meta_tokens_count(const struct meta_view *v)
{
	return st_count(v->txn, META_TOKEN);
}

static bool
here(struct meta_tokens *w, bool found)
{
	return found && read_row(w->cursor.value, w->arena, &w->token);
}

bool
meta_tokens_begin(struct meta_tokens *w, const struct meta_view *v, struct rk_arena *a)
{
	w->arena = a;
	return here(w, st_cursor_begin(&w->cursor, v->txn, META_TOKEN, rk_lit(""), rk_lit("")));
}

bool
meta_tokens_next(struct meta_tokens *w)
{
	return here(w, st_cursor_next(&w->cursor));
}

void
meta_tokens_end(struct meta_tokens *w)
{
	st_cursor_end(&w->cursor);
}

bool
meta_token_renewer(const token *t, struct rk_str principal)
{
	bool found = rk_str_eq(t->owner, principal);

	for (int32_t i = 0; i < t->renewers.len && !found; i++)
		found = rk_str_eq(t->renewers.at[i], principal);
	return found;
}

bool
meta_token_ended(const token *t, int64_t wall_ms)
{
	return t->max_timestamp < wall_ms || t->expiration_timestamp < wall_ms;
}

/* --- planning */

static int64_t
later(int64_t now_ms, int64_t span_ms)
{
	rk_assert(now_ms >= 0 && span_ms >= 0);
	return span_ms > INT64_MAX - now_ms ? INT64_MAX : now_ms + span_ms;
}

/* What a configuration allows at most, or the less that was asked for. */
static int64_t
at_most(int64_t most_ms, int64_t asked_ms)
{
	return asked_ms > 0 ? rk_min(most_ms, asked_ms) : most_ms;
}

static enum rk_err
can(const struct meta_plan *p)
{
	if (!meta_tokens_on(p->conf))
		return RK_DELEGATION_TOKEN_AUTH_DISABLED;
	return p->version < META_MV_TOKENS ? RK_UNSUPPORTED_VERSION : RK_OK;
}

void
meta_create_token(struct meta_plan *p, struct rk_str owner, struct rk_str requester,
    const struct kp_create_delegation_token_req *q, struct kp_create_delegation_token_res *a)
{
	int64_t now = rk_wall(p->env);
	char *id = rk_arena_raw(p->arena, RK_UUID_TEXT);
	enum rk_err err = can(p);
	token t;

	a->error_code = rk_err_wire(err);
	kp_defaults(&kp_delegation_token_record_d, &t);
	t.renewers.at = rk_arena_get(p->arena, (size_t)rk_max(q->renewers.len, 0), sizeof *t.renewers.at);
	if (err != RK_OK || id == NULL || t.renewers.at == NULL)
		return; /* no memory: the batch's arena is over, and its plan with it */
	for (int32_t i = 0; i < q->renewers.len; i++)
		t.renewers.at[t.renewers.len++] = rk_arena_print(p->arena, "%.*s:%.*s", q->renewers.at[i].principal_type.len,
		    q->renewers.at[i].principal_type.at, q->renewers.at[i].principal_name.len,
		    q->renewers.at[i].principal_name.at);
	t.owner = owner;
	t.requester = requester;
	t.token_id = rk_str_of(rk_uuid_text(rk_env_uuid(p->env), id));
	t.issue_timestamp = now;
	t.max_timestamp = later(now, at_most(p->conf->delegation_token_max_lifetime_ms, q->max_lifetime_ms));
	t.expiration_timestamp = rk_min(t.max_timestamp, later(now, p->conf->delegation_token_expiry_time_ms));
	struct rk_str hmac = meta_token_hmac(p->conf, t.token_id, p->arena);
	if (p->arena->over)
		return;
	if (!meta_admit_token(p, &t)) {
		a->error_code = rk_err_wire(RK_POLICY_VIOLATION);
		return;
	}
	meta_plan_add(p, KP_DELEGATION_TOKEN_RECORD, &t);
	a->issue_timestamp_ms = t.issue_timestamp;
	a->expiry_timestamp_ms = t.expiration_timestamp;
	a->max_timestamp_ms = t.max_timestamp;
	a->token_id = t.token_id;
	a->hmac = hmac;
}

/* Whose HMAC that is. A token's key in its table is its id. */
static enum rk_err
find(const struct meta_plan *p, struct rk_str hmac, token *t)
{
	enum rk_err err = can(p);
	uint8_t is[META_TOKEN_HMAC];
	struct st_cursor c;
	bool found = false;

	if (err != RK_OK || hmac.len != META_TOKEN_HMAC)
		return err != RK_OK ? err : RK_DELEGATION_TOKEN_NOT_FOUND;
	struct rk_str secret = rk_str_of(p->conf->delegation_token_secret_key);
	for (bool more = st_cursor_begin(&c, p->view.txn, META_TOKEN, rk_lit(""), rk_lit("")); more && !found;
	     more = !found && st_cursor_next(&c)) {
		rk_hmac(RK_SHA512, secret, c.key, is);
		found = rk_secret_eq(hmac, (struct rk_str){ (char *)is, META_TOKEN_HMAC }) && read_row(c.value, p->arena, t);
	}
	st_cursor_end(&c);
	rk_secret_wipe(is, sizeof is);
	return found ? RK_OK : RK_DELEGATION_TOKEN_NOT_FOUND;
}

static void
set_end(struct meta_plan *p, token *t, int64_t at_ms, int64_t *told)
{
	rk_assert(at_ms <= t->max_timestamp);
	t->expiration_timestamp = at_ms;
	meta_plan_add(p, KP_DELEGATION_TOKEN_RECORD, t);
	*told = at_ms;
}

static void
forget(struct meta_plan *p, struct rk_str id)
{
	struct kp_remove_delegation_token_record r;

	kp_defaults(&kp_remove_delegation_token_record_d, &r);
	r.token_id = id;
	meta_plan_add(p, KP_REMOVE_DELEGATION_TOKEN_RECORD, &r);
}

enum rk_err
meta_renew_token(struct meta_plan *p, struct rk_str who, const struct kp_renew_delegation_token_req *q, int64_t *end_ms)
{
	int64_t now = rk_wall(p->env);
	token t;
	enum rk_err err = find(p, q->hmac, &t);

	if (err != RK_OK)
		return err;
	if (meta_token_ended(&t, now))
		return RK_DELEGATION_TOKEN_EXPIRED;
	if (!meta_token_renewer(&t, who))
		return RK_DELEGATION_TOKEN_OWNER_MISMATCH;
	int64_t span = at_most(p->conf->delegation_token_expiry_time_ms, q->renew_period_ms);
	set_end(p, &t, rk_min(t.max_timestamp, later(now, span)), end_ms);
	return RK_OK;
}

enum rk_err
meta_expire_token(struct meta_plan *p, struct rk_str who, const struct kp_expire_delegation_token_req *q,
    int64_t *end_ms)
{
	int64_t now = rk_wall(p->env);
	token t;
	enum rk_err err = find(p, q->hmac, &t);

	if (err != RK_OK)
		return err;
	if (!meta_token_renewer(&t, who))
		return RK_DELEGATION_TOKEN_OWNER_MISMATCH;
	if (q->expiry_time_period_ms < 0) { /* at once, were it over already */
		forget(p, t.token_id);
		*end_ms = now;
		return RK_OK;
	}
	if (meta_token_ended(&t, now))
		return RK_DELEGATION_TOKEN_EXPIRED;
	set_end(p, &t, rk_min(t.max_timestamp, later(now, q->expiry_time_period_ms)), end_ms);
	return RK_OK;
}

/* A token authenticates as User:NAME whatever its owner's type is. */
static bool
is_owned_by(const token *t, struct rk_str principal)
{
	const char *colon = memchr(t->owner.at, ':', (size_t)t->owner.len);
	const struct rk_str user = rk_lit("User:");

	if (colon == NULL || !rk_str_has_prefix(principal, user))
		return rk_str_eq(t->owner, principal);
	return rk_str_eq(rk_str_from(t->owner, (int32_t)(colon + 1 - t->owner.at)), rk_str_from(principal, user.len));
}

/* Removes at most limit tokens: those of the principal or, if that is null, those that have ended. */
static uint32_t
forget_some(struct meta_plan *p, struct rk_str principal, uint32_t limit)
{
	struct rk_str *id = rk_arena_get(p->arena, limit, sizeof *id);
	int64_t now = rk_expiry_date(p->env);
	struct meta_tokens w;
	uint32_t n = 0;

	rk_assert(limit > 0);
	if (id == NULL)
		return 0;
	rk_arena_reset(p->work); /* however many there are, one at a time is in memory */
	for (bool more = meta_tokens_begin(&w, &p->view, p->work); more && n < limit; more = meta_tokens_next(&w)) {
		if (principal.len < 0 ? meta_token_ended(&w.token, now)
		    : is_owned_by(&w.token, principal) || rk_str_eq(w.token.requester, principal))
			id[n++] = rk_arena_str(p->arena, w.token.token_id);
		rk_arena_reset(p->work);
	}
	meta_tokens_end(&w);
	for (uint32_t i = 0; i < n && !p->arena->over; i++)
		forget(p, id[i]);
	return n;
}

bool
meta_forget_tokens(struct meta_plan *p, uint32_t limit)
{
	return forget_some(p, RK_STR_NULL, limit) == limit;
}

uint32_t
meta_revoke_tokens(struct meta_plan *p, struct rk_str principal)
{
	rk_assert(principal.len >= 0);
	return forget_some(p, principal, META_REVOKE_MAX);
}
