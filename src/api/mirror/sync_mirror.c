/* sync_mirror.c - key 1282: work that needs a mirror's source. The node's mirror coordinator does it. */
#include "protocol/gen/sync_mirror.h"
#include "protocol/mirror.h"
#include "src/api/handlers.h"
#include "src/api/may.h"
#include "src/config/family/mistakes.h"
#include "src/meta/mirror.h"
#include "src/meta/mirror/patterns.h"

static bool
are_valid(struct api_call *c, const struct rk_str *patterns, int32_t count, struct rk_str *why)
{
	struct meta_patterns list = { 0 };
	bool valid = true;

	for (int32_t i = 0; valid && i < count; i++)
		valid = meta_patterns_add(&list, patterns[i], &c->arena, why);
	meta_patterns_free(&list);
	if (!valid)
		*why = rk_arena_print(&c->arena, "Invalid topic pattern: %.*s.", (int)rk_max(why->len, 0), why->at);
	return valid;
}

static bool
changes(const struct conf_mirror *stored, const struct conf_mirror *trial, const char *key)
{
	return !rk_str_eq(rk_str_of(conf_mirror_value(stored, key)), rk_str_of(conf_mirror_value(trial, key)));
}

/* Even for a super user, a mere check never sends stored credentials to a new address. */
static enum rk_err
protect_secrets(struct api_call *c, const struct kp_sync_mirror_req *q, const struct conf_mirror *trial,
    struct rk_str *why)
{
	struct conf_mirror stored;

	if (!meta_mirror_conf(&c->view, q->mirror, &c->arena, &stored, why))
		return meta_mirror_exists(&c->view, q->mirror) ? RK_INVALID_CONFIG : RK_OK;
	if (!changes(&stored, trial, "bootstrap.servers") && !changes(&stored, trial, "sasl.oauthbearer.token.endpoint.url"))
		return RK_OK;
	for (const struct conf_pair *p = trial->pairs; p < trial->pairs + trial->pair_count; p++) {
		bool given = false;
		for (int32_t i = 0; i < q->configs.len; i++)
			given |= rk_str_eq(q->configs.at[i].name, p->name);
		if (!given && conf_mirror_key_secret(p->name)) {
			*why = rk_arena_print(&c->arena, "A new address is not checked with the stored %.*s. Give that setting "
			    "again in the same request.", p->name.len, p->name.at);
			return RK_POLICY_VIOLATION;
		}
	}
	return RK_OK;
}

static enum rk_err
validate(struct api_call *c, const struct kp_sync_mirror_req *q, struct conf_mirror *trial, struct rk_str *why)
{
	if (q->mode != KP_SYNC_STATUS && !api_may_cluster(c, ACCESS_ALTER))
		return *why = rk_lit("This needs Alter on the cluster."), RK_CLUSTER_AUTHORIZATION_FAILED;
	if (q->mode < KP_SYNC_STATUS || q->mode > KP_SYNC_CUTOVER)
		return *why = rk_arena_print(&c->arena, "Unknown mode %d.", q->mode), RK_INVALID_REQUEST;
	if (q->mode != KP_SYNC_CHECK && q->configs.len > 0)
		return *why = rk_lit("Only a check takes configs. Alter the mirror instead."), RK_INVALID_REQUEST;
	if (q->mode == KP_SYNC_STATUS)
		return RK_OK;
	if (!are_valid(c, q->patterns.at, q->patterns.len, why) || !are_valid(c, q->exclude.at, q->exclude.len, why))
		return RK_INVALID_REGULAR_EXPRESSION;
	if (q->mode != KP_SYNC_CHECK)
		return RK_OK;
	struct conf_pair *pairs = rk_arena_get(&c->arena, (size_t)q->configs.len, sizeof *pairs);
	if (pairs == NULL)
		return RK_UNKNOWN_SERVER_ERROR;
	for (int32_t i = 0; i < q->configs.len; i++) {
		pairs[i] = (struct conf_pair){ q->configs.at[i].name, q->configs.at[i].value };
		pairs[i].value = conf_mirror_rule_intended(pairs[i], &c->arena);
	}
	enum rk_err err = meta_mirror_conf_with(&c->view, q->mirror, pairs, (uint32_t)q->configs.len, api_is_super_user(c),
	    &c->arena, trial, why);
	return err == RK_OK ? protect_secrets(c, q, trial, why) : err;
}

enum api_fate
api_sync_mirror(struct api_call *c, const struct kp_sync_mirror_req *q, struct kp_sync_mirror_res *res)
{
	struct rk_str why = RK_STR_NULL;
	struct conf_mirror trial;
	enum rk_err err = validate(c, q, &trial, &why);

	if (err == RK_OK && c->shared->node->sync_mirror != NULL)
		return c->shared->node->sync_mirror(c, q->mode == KP_SYNC_CHECK ? &trial : NULL);
	res->error_code = rk_err_wire(err == RK_OK ? RK_NOT_COORDINATOR : err);
	res->error_message = why;
	return API_NOW;
}
