/* scram.c - SCRAM users (KIP-554): what is kept of their passwords, read, set and removed.
 *
 * The client sends the salted password; the log gets the two keys that are made of it, which let nobody log in. */
#include "src/meta/image.h"
#include "protocol/desc.h"
#include "protocol/gen/alter_user_scram_credentials.h"
#include "protocol/gen/describe_user_scram_credentials.h"
#include "src/access/authn/sasl.h"

enum { SHA_256 = 1, SHA_512 = 2 }; /* mechanisms, in records and requests */

struct meta_key
meta_scram_key(int8_t mechanism, struct rk_str user)
{
	struct meta_key k = { .len = 0 };

	meta_key_raw(&k, &mechanism, 1);
	meta_key_part(&k, user, 500);
	return k;
}

static bool
read_row(struct rk_str row, struct kp_user_scram_credential_record *out)
{
	struct rk_arena none;

	rk_arena_init(&none, 0); /* the record has no arrays, so it needs no memory */
	return meta_row_read(&kp_user_scram_credential_record_d, row, &none, out);
}

bool
meta_scram(const struct meta_view *v, int8_t mechanism, struct rk_str user, struct kp_user_scram_credential_record *out)
{
	struct meta_key k = meta_scram_key(mechanism, user);
	struct rk_str row;

	return user.len > 0 && st_get(v->txn, META_SCRAM, meta_key_str(&k), &row) && read_row(row, out)
	    && rk_str_eq(out->name, user);
}

/* --- describing */

typedef struct kp_describe_user_scram_credentials_res_results told;

static void
tell(const struct meta_view *v, struct rk_str user, struct rk_arena *a, told *t)
{
	struct kp_user_scram_credential_record r;

	t->user = user;
	t->error_message = rk_lit("");
	t->credential_infos.at = rk_arena_get(a, 2, sizeof *t->credential_infos.at);
	for (int8_t m = SHA_256; t->credential_infos.at != NULL && m <= SHA_512; m++)
		if (meta_scram(v, m, user, &r)) {
			t->credential_infos.at[t->credential_infos.len].mechanism = m;
			t->credential_infos.at[t->credential_infos.len++].iterations = r.iterations;
		}
	if (t->credential_infos.len > 0)
		return;
	t->error_code = rk_err_wire(RK_RESOURCE_NOT_FOUND);
	t->error_message = rk_arena_print(a, "Attempt to describe a user credential that does not exist: %.*s",
	    (int)rk_max(user.len, 0), user.at);
}

static void
tell_all(const struct meta_view *v, struct rk_arena *a, struct kp_describe_user_scram_credentials_res *res)
{
	struct kp_user_scram_credential_record r, other;
	struct st_cursor c;

	res->results.at = rk_arena_get(a, st_count(v->txn, META_SCRAM), sizeof *res->results.at);
	if (res->results.at == NULL)
		return;
	for (int8_t m = SHA_256; m <= SHA_512; m++) {
		struct rk_str prefix = { (const char *)&m, 1 };
		bool more = st_cursor_begin(&c, v->txn, META_SCRAM, prefix, prefix);
		for (; more; more = st_cursor_next(&c))
			if (read_row(c.value, &r) && (m == SHA_256 || !meta_scram(v, SHA_256, r.name, &other)))
				tell(v, rk_arena_str(a, r.name), a, &res->results.at[res->results.len++]);
		st_cursor_end(&c);
	}
}

static int
by_name(const void *a, const void *b)
{
	return rk_str_cmp(*(const struct rk_str *)a, *(const struct rk_str *)b);
}

/* The distinct names, ascending, and how often each was named. */
struct names {
	struct rk_str *at;
	uint32_t *times, count;
};

static struct names
sorted(struct rk_str *at, uint32_t count, struct rk_arena *a)
{
	struct names n = { at, rk_arena_get(a, count, sizeof *n.times), 0 };

	if (n.times == NULL)
		return n;
	if (count > 1)
		qsort(at, count, sizeof *at, by_name);
	for (uint32_t i = 0; i < count; i++) {
		if (n.count == 0 || !rk_str_eq(n.at[n.count - 1], at[i]))
			n.at[n.count++] = at[i];
		n.times[n.count - 1]++;
	}
	return n;
}

void
meta_describe_scram(const struct meta_view *v, struct rk_arena *a,
    const struct kp_describe_user_scram_credentials_req *q, struct kp_describe_user_scram_credentials_res *res)
{
	res->error_message = rk_lit("");
	if (q->users.len <= 0) {
		tell_all(v, a, res);
		return;
	}
	struct rk_str *at = rk_arena_get(a, (size_t)q->users.len, sizeof *at);
	res->results.at = rk_arena_get(a, (size_t)q->users.len, sizeof *res->results.at);
	if (res->results.at == NULL)
		return;
	for (int32_t i = 0; i < q->users.len; i++)
		at[i] = q->users.at[i].name;
	struct names n = sorted(at, (uint32_t)q->users.len, a);
	for (uint32_t i = 0; i < n.count; i++) {
		told *t = &res->results.at[res->results.len++];
		if (n.times[i] == 1) {
			tell(v, n.at[i], a, t);
			continue;
		}
		t->user = n.at[i];
		t->error_code = rk_err_wire(RK_DUPLICATE_RESOURCE);
		t->error_message = rk_arena_print(a,
		    "Cannot describe SCRAM credentials for the same user twice in a single request: %.*s",
		    (int)rk_max(n.at[i].len, 0), n.at[i].at);
	}
}

/* --- altering */

typedef struct kp_alter_user_scram_credentials_req_deletions removal;
typedef struct kp_alter_user_scram_credentials_req_upsertions credential;

static enum rk_err
look(struct rk_str name, int8_t mechanism, struct rk_str *why)
{
	if (name.len <= 0) {
		*why = rk_lit("Username must not be empty");
		return RK_UNACCEPTABLE_CREDENTIAL;
	}
	if (mechanism == SHA_256 || mechanism == SHA_512)
		return RK_OK;
	*why = rk_lit("Unknown SCRAM mechanism");
	return RK_UNSUPPORTED_SASL_MECHANISM;
}

static enum rk_err
look_removal(const struct meta_plan *p, const removal *d, struct rk_str *why)
{
	struct kp_user_scram_credential_record old;
	enum rk_err err = look(d->name, d->mechanism, why);

	if (err == RK_OK && !meta_scram(&p->view, d->mechanism, d->name, &old)) {
		*why = rk_lit("Attempt to delete a user credential that does not exist");
		return RK_RESOURCE_NOT_FOUND;
	}
	return err;
}

static enum rk_err
look_credential(const credential *u, struct rk_str *why)
{
	enum rk_err err = look(u->name, u->mechanism, why);

	if (err == RK_OK && (u->iterations < ACCESS_ITERATIONS_MIN || u->iterations > ACCESS_ITERATIONS_MAX)) {
		*why = u->iterations < ACCESS_ITERATIONS_MIN ? rk_lit("Too few iterations") : rk_lit("Too many iterations");
		return RK_UNACCEPTABLE_CREDENTIAL;
	}
	return err;
}

static void
take_away(struct meta_plan *p, const removal *d)
{
	struct kp_remove_user_scram_credential_record r;

	kp_defaults(&kp_remove_user_scram_credential_record_d, &r);
	r.name = d->name;
	r.mechanism = d->mechanism;
	meta_plan_add(p, KP_REMOVE_USER_SCRAM_CREDENTIAL_RECORD, &r);
}

static enum rk_err
set(struct meta_plan *p, const credential *u)
{
	struct kp_user_scram_credential_record r;

	if (u->salted_password.len <= 0)
		return RK_UNKNOWN_SERVER_ERROR; /* Kafka fails over it, without a word */
	kp_defaults(&kp_user_scram_credential_record_d, &r);
	r.name = u->name;
	r.mechanism = u->mechanism;
	r.iterations = u->iterations;
	r.salt = u->salt;
	if (!access_scram_keys(u->mechanism == SHA_256 ? RK_SHA256 : RK_SHA512, u->salted_password, p->arena, &r.stored_key,
	    &r.server_key))
		return RK_OK; /* the batch's arena is over, and its plan with it */
	meta_plan_add(p, KP_USER_SCRAM_CREDENTIAL_RECORD, &r);
	return RK_OK;
}

/* Of a name that stands in the request more than once: one answer, the fault of its first entry if that has one, and
 * none of its changes. */
enum { ANSWERED = 0 };

static enum rk_err
alter_one(struct meta_plan *p, const struct kp_alter_user_scram_credentials_req *q, int32_t i, uint32_t times,
    struct rk_str *why)
{
	int32_t offs = (int32_t)rk_max(q->deletions.len, 0);

	if (p->version < META_MV_SCRAM) {
		*why = rk_lit("The current metadata.version does not support SCRAM credentials");
		return RK_UNSUPPORTED_VERSION;
	}
	enum rk_err err = i < offs ? look_removal(p, &q->deletions.at[i], why)
	    : look_credential(&q->upsertions.at[i - offs], why);
	if (err != RK_OK)
		return err;
	if (times > 1) {
		*why = rk_lit("A user credential cannot be altered twice in the same request");
		return RK_DUPLICATE_RESOURCE;
	}
	if (i >= offs)
		return set(p, &q->upsertions.at[i - offs]);
	take_away(p, &q->deletions.at[i]);
	return RK_OK;
}

void
meta_alter_scram(struct meta_plan *p, const struct kp_alter_user_scram_credentials_req *q,
    struct kp_alter_user_scram_credentials_res *res)
{
	int32_t offs = (int32_t)rk_max(q->deletions.len, 0), all = offs + (int32_t)rk_max(q->upsertions.len, 0);
	struct rk_str *at = rk_arena_get(p->arena, (size_t)all, sizeof *at);

	res->results.at = rk_arena_get(p->arena, (size_t)all, sizeof *res->results.at);
	if (at == NULL || res->results.at == NULL)
		return;
	for (int32_t i = 0; i < all; i++)
		at[i] = i < offs ? q->deletions.at[i].name : q->upsertions.at[i - offs].name;
	struct names n = sorted(at, (uint32_t)all, p->arena);
	for (int32_t i = 0; n.times != NULL && i < all; i++) {
		struct rk_str name = i < offs ? q->deletions.at[i].name : q->upsertions.at[i - offs].name, why = RK_STR_NULL;
		const struct rk_str *found = bsearch(&name, n.at, n.count, sizeof name, by_name);
		rk_assert(found != NULL);
		uint32_t *times = &n.times[found - n.at];
		if (*times == ANSWERED)
			continue;
		enum rk_err err = alter_one(p, q, i, *times, &why);
		*times = ANSWERED;
		res->results.at[res->results.len].user = name;
		res->results.at[res->results.len].error_code = rk_err_wire(err);
		res->results.at[res->results.len++].error_message = why;
	}
}
