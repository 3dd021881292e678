/* list_transactions.c - key 66: the transactional ids this broker coordinates; from version 1 those whose transaction
 * is older than so many milliseconds (KIP-994), from 2 those whose name matches an expression (KIP-1152). */
#include "base/set.h"
#include "protocol/gen/list_transactions.h"
#include "src/api/may.h"
#include "src/api/slices.h"
#include "src/api/txn/txn.h"
#include "src/coord/consumer/regex.h"

static const char *const state_names[] = { "Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit",
	"CompleteAbort", "Dead", "PrepareEpochFence" };

typedef struct kp_list_transactions_req req;
typedef struct kp_list_transactions_res res_t;
typedef struct kp_list_transactions_res_transaction_states row;

struct filters {
	struct rk_set states, producers;
};

/* Reads the filters, and names the states that do not exist. False: the arena is over. */
static bool
read_filters(struct api_call *c, const req *q, struct filters *f, res_t *res)
{
	int32_t n = rk_max(q->state_filters.len, 0);

	*f = (struct filters){ rk_set_make(&c->arena, n), rk_set_make(&c->arena, q->producer_id_filters.len) };
	for (int32_t i = 0; i < q->producer_id_filters.len; i++)
		rk_set_add(&f->producers, RK_STR_NULL, q->producer_id_filters.at[i]);
	res->unknown_state_filters.at = rk_arena_get(&c->arena, (size_t)n + 1, sizeof *res->unknown_state_filters.at);
	if (res->unknown_state_filters.at == NULL)
		return false;
	for (int32_t i = 0; i < n; i++) {
		bool known = rk_set_seen(&f->states, q->state_filters.at[i], 0);
		for (size_t k = 0; k < rk_countof(state_names); k++)
			known |= rk_str_is(q->state_filters.at[i], state_names[k]);
		if (!known) /* once each */
			res->unknown_state_filters.at[res->unknown_state_filters.len++] = q->state_filters.at[i];
	}
	return true;
}

static bool
wanted(const struct api_call *c, const req *q, const struct filters *f, const row *r, int64_t since_ms)
{
	bool state = f->states.count == 0 || rk_set_find(&f->states, r->transaction_state, 0) != NULL;
	bool id = f->producers.count == 0 || rk_set_find(&f->producers, RK_STR_NULL, r->producer_id) != NULL;

	return state && id && (q->duration_filter < 0 || c->now_ms - since_ms > q->duration_filter);
}

static bool
add(struct api_call *c, res_t *res, int32_t *cap, const row *r)
{
	if (res->transaction_states.len == *cap) {
		*cap = *cap == 0 ? 64 : *cap * 2;
		row *more = rk_arena_get(&c->arena, (size_t)*cap, sizeof *more);
		if (more == NULL)
			return false;
		if (res->transaction_states.len > 0)
			memcpy(more, res->transaction_states.at, (size_t)res->transaction_states.len * sizeof *more);
		res->transaction_states.at = more;
	}
	res->transaction_states.at[res->transaction_states.len++] = *r;
	return true;
}

/* False: the arena is over. *loading: there are coordinators that do not know yet. */
static bool
fill(struct api_call *c, const req *q, const struct filters *f, res_t *res, bool *loading)
{
	struct coord_shard *s = NULL;
	int32_t cap = 0;

	while ((s = coord_walk(c->shared->txns, s, loading)) != NULL)
		for (struct coord_txn *t = coord_txn_walk(s, NULL); t != NULL; t = coord_txn_walk(s, t)) {
			row r = { 0 };
			int64_t since;
			coord_txn_list(t, &c->arena, &r, &since);
			if (wanted(c, q, f, &r, since)
			    && api_sees(c, ACCESS_DESCRIBE, ACCESS_TRANSACTIONAL_ID, r.transactional_id) && !add(c, res, &cap, &r))
				return false;
		}
	return true;
}

/* --- the pattern is matched last, in slices, because a name can take half a millisecond */

struct matching {
	struct coord_regex *pattern;
	const row *candidate;
};

static void
add_matches(struct api_slices *s)
{
	const struct matching *m = s->arg;
	struct rk_env *env = s->call->shared->env;
	res_t *res = s->call->res;
	int64_t until_ns = rk_now_ns(env) + COORD_REGEX_SLICE_NS;

	while (api_slices_more(s)) {
		const row *r = &m->candidate[s->next++];
		enum coord_regex_verdict verdict = coord_regex_match(m->pattern, r->transactional_id);
		if (verdict == COORD_REGEX_UNDECIDED) {
			res->error_code = rk_err_wire(RK_INVALID_REGULAR_EXPRESSION);
			s->count = s->next;
			return;
		}
		if (verdict == COORD_REGEX_YES)
			res->transaction_states.at[res->transaction_states.len++] = *r;
		if (rk_now_ns(env) >= until_ns)
			return;
	}
}

static void
end_matching(void *arg)
{
	coord_regex_free(((struct matching *)arg)->pattern);
}

static enum api_fate
keep_matches(struct api_call *c, struct rk_str pattern, res_t *res)
{
	struct matching *m = rk_arena_get(&c->arena, 1, sizeof *m);

	if (m == NULL || (m->pattern = coord_regex_new(pattern)) == NULL)
		return API_CLOSE;
	m->candidate = res->transaction_states.at;
	return api_slices_run(&(struct api_slices){ .call = c, .list = "transaction_states",
	    .count = res->transaction_states.len, .fill = add_matches, .release = end_matching, .arg = m });
}

enum api_fate
api_list_transactions(struct api_call *c, const req *q, res_t *res)
{
	struct rk_str pattern = q->transactional_id_pattern, why;
	struct filters f;
	bool loading = false;

	if (c->shared->txns == NULL) {
		res->error_code = rk_err_wire(RK_COORDINATOR_NOT_AVAILABLE);
		return API_NOW;
	}
	if (!read_filters(c, q, &f, res))
		return API_CLOSE;
	if (pattern.len > 0 && coord_regex_check(pattern, &c->arena, &why) != RK_OK) {
		res->error_code = rk_err_wire(RK_INVALID_REGULAR_EXPRESSION);
		res->unknown_state_filters.len = 0;
		return API_NOW;
	}
	if (!fill(c, q, &f, res, &loading))
		return API_CLOSE;
	if (loading) {
		res->transaction_states.len = res->unknown_state_filters.len = 0;
		res->error_code = rk_err_wire(RK_COORDINATOR_LOAD_IN_PROGRESS);
	}
	return pattern.len > 0 && !loading ? keep_matches(c, pattern, res) : API_NOW;
}
