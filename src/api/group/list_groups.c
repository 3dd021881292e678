/* list_groups.c - key 16: the groups this broker coordinates; from version 4 of certain states (KIP-518), from 5 of
 * certain types (KIP-848). */
#include "base/set.h"
#include "protocol/gen/list_groups.h"
#include "src/api/group/group.h"
#include "src/api/may.h"

/* There are few states and types, so the request's list is searched once for each. */
static bool
wanted(struct rk_set *known, const struct rk_str *at, int32_t len, const char *word)
{
	if (len <= 0)
		return true;
	struct rk_set_entry *e = rk_set_add(known, rk_str_of(word), 0);
	for (int32_t i = 0; e->times == 1 && e->value == 0 && i < len; i++)
		e->value = rk_str_is_nocase(at[i], word);
	return e->value != 0;
}

static bool
serves_required(const struct coord *k, const struct kp_list_groups_req *q)
{
	int32_t served = 0, found = 0;

	for (struct coord_shard *s = NULL; (s = coord_walk(k, s, NULL)) != NULL; served++) {
		const struct core_partition *p = coord_shard_partition(s);
		found += p != NULL && q->required.len > 0
		    && bsearch(&p->index, q->required.at, (size_t)q->required.len, sizeof p->index, rk_by_i32) != NULL;
	}
	return found >= q->required.len && (q->partitions <= 0 || q->partitions == served);
}

enum api_fate
api_list_groups(struct api_call *c, const struct kp_list_groups_req *q, struct kp_list_groups_res *res)
{
	struct coord_shard *s = NULL;
	bool loading = false, all = api_sees_cluster(c, ACCESS_DESCRIBE);
	struct rk_set states = rk_set_make(&c->arena, 0), types = rk_set_make(&c->arena, 0);
	int32_t cap = 0;

	if (c->shared->groups == NULL)
		return API_NOW;
	while ((s = coord_walk(c->shared->groups, s, &loading)) != NULL)
		for (struct coord_group *g = coord_group_walk(s, NULL); g != NULL; g = coord_group_walk(s, g)) {
			struct kp_list_groups_res_groups one = { 0 };
			const char *state, *type;
			coord_group_list(g, &c->arena, &one, &state, &type);
			if (!all && !api_sees(c, ACCESS_DESCRIBE, ACCESS_GROUP, one.group_id))
				continue;
			if (!wanted(&states, q->states_filter.at, q->states_filter.len, state)
			    || !wanted(&types, q->types_filter.at, q->types_filter.len, type))
				continue;
			if (res->groups.len == cap) {
				cap = cap == 0 ? 64 : cap * 2;
				struct kp_list_groups_res_groups *more = rk_arena_get(&c->arena, (size_t)cap, sizeof *more);
				if (more == NULL)
					return API_CLOSE;
				if (res->groups.len > 0)
					memcpy(more, res->groups.at, (size_t)res->groups.len * sizeof *more);
				res->groups.at = more;
			}
			res->groups.at[res->groups.len++] = one;
		}
	if (loading)
		res->error_code = rk_err_wire(RK_COORDINATOR_LOAD_IN_PROGRESS);
	else if (!serves_required(c->shared->groups, q))
		res->error_code = rk_err_wire(RK_NOT_COORDINATOR);
	return API_NOW;
}
