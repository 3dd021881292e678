/* api_versions.c - key 18: what this node speaks (KIP-511, KIP-584, KIP-1242). */
#include "protocol/gen/api_versions.h"
#include "protocol/gen/keys.h"
#include "protocol/mirror.h"
#include "src/api/handlers.h"
#include "src/api/cluster/telemetry.h"
#include "src/meta/feature_list.h"

/* Names and versions of client software: letters and digits at both ends, . and - between. */
static bool
sane(struct rk_str s)
{
	return s.len > 0 && rk_str_has_only(s, RK_ALNUM ".-") && rk_char_in(s.at[0], RK_ALNUM)
	    && rk_char_in(s.at[s.len - 1], RK_ALNUM);
}

static void
add_rows(struct api_call *c, bool with_private, struct kp_api_versions_res *res)
{
	res->api_keys.at = rk_arena_get(&c->arena, api_rows_count, sizeof *res->api_keys.at);
	for (uint32_t i = 0; res->api_keys.at != NULL && i < api_rows_count; i++) {
		rk_assert(
		    i == 0 || api_rows[i].key > api_rows[i - 1].key); /* the table is in order */
		if (api_rows[i].key >= KP_PRIVATE_KEY_MIN && !with_private)
			break;
		bool telemetry = api_rows[i].key == KP_GET_TELEMETRY_SUBSCRIPTIONS || api_rows[i].key == KP_PUSH_TELEMETRY;
		if (!api_served(&api_rows[i], c->controller) || (telemetry && !api_telemetry_offered(c->shared->conf)))
			continue;
		struct kp_api_versions_res_api_keys *o = &res->api_keys.at[res->api_keys.len++];
		o->api_key = api_rows[i].key;
		/* Old versions of librdkafka want to see Produce from 0, though nobody serves it
		 * any more. */
		o->min_version = api_rows[i].key == KP_PRODUCE ? 0 : api_rows[i].min;
		o->max_version = api_rows[i].max;
	}
}

static void
add_supported(struct api_call *c, struct kp_api_versions_res *res)
{
	res->supported_features.at =
	    rk_arena_get(&c->arena, meta_supported_count, sizeof *res->supported_features.at);
	for (uint32_t i = 0; res->supported_features.at != NULL && i < meta_supported_count; i++) {
		if (c->head.version < 4 && meta_supported[i].min == 0)
			continue; /* version 3 cannot say 0 */
		int32_t n = res->supported_features.len++;
		res->supported_features.at[n].name = rk_str_of(meta_supported[i].name);
		res->supported_features.at[n].min_version = meta_supported[i].min;
		res->supported_features.at[n].max_version = meta_supported[i].max;
	}
}

struct finalized {
	struct rk_arena *arena;
	struct kp_api_versions_res *res;
};

static bool
add_feature(void *arg, struct rk_str name, int16_t level)
{
	const struct finalized *to = arg;
	struct kp_api_versions_res *res = to->res;

	if (level == 0)
		return true;
	int32_t n = res->finalized_features.len++;
	res->finalized_features.at[n].name = rk_arena_str(to->arena, name);
	res->finalized_features.at[n].min_version_level = level;
	res->finalized_features.at[n].max_version_level = level;
	return res->finalized_features.len < (int32_t)meta_supported_count + 8;
}

static void
add_finalized(struct api_call *c, struct kp_api_versions_res *res)
{
	int32_t epoch;

	res->finalized_features_epoch = meta_applied(&c->view, &epoch) - 1;
	res->finalized_features.at =
	    rk_arena_get(&c->arena, meta_supported_count + 9, sizeof *res->finalized_features.at);
	if (res->finalized_features.at != NULL)
		meta_features_each(&c->view, add_feature, &(struct finalized){ &c->arena, res });
	/* The quorum's own feature is not in the metadata. */
	if (c->shared->kraft_version > 0 && res->finalized_features.at != NULL) {
		int32_t n = res->finalized_features.len++;
		res->finalized_features.at[n].name = rk_lit("kraft.version");
		res->finalized_features.at[n].min_version_level = c->shared->kraft_version;
		res->finalized_features.at[n].max_version_level = c->shared->kraft_version;
	}
}

/* A client that knows whom it means to reach says so: cluster and node, or neither. When it has reached another, it is
 * to begin anew with its bootstrap addresses. Controllers' listeners do not look. */
static enum rk_err
meant(const struct api_call *c, const struct kp_api_versions_req *q)
{
	if (c->controller || (q->cluster_id.len < 0 && q->node_id == -1))
		return RK_OK;
	if (q->cluster_id.len < 0 || q->node_id == -1)
		return RK_INVALID_REQUEST;
	return q->node_id == c->shared->node_id && rk_str_is(q->cluster_id, c->shared->cluster_id) ? RK_OK
	    : RK_REBOOTSTRAP_REQUIRED;
}

enum api_fate
api_api_versions(
    struct api_call *c, const struct kp_api_versions_req *q, struct kp_api_versions_res *res)
{
	rk_assert(c->view.txn != NULL);
	if (c->head.version >= 3
	    && !(sane(q->client_software_name) && sane(q->client_software_version))) {
		res->error_code = rk_err_wire(RK_INVALID_REQUEST);
		return API_NOW;
	}
	enum rk_err err = meant(c, q); /* before version 5 there is nothing but defaults */
	if (err != RK_OK) {
		res->error_code = rk_err_wire(err);
		return API_NOW;
	}
	add_rows(c, rk_str_is(q->client_software_name, "rookery"), res);
	if (c->head.version < 3)
		return API_NOW;
	api_telemetry_software(c, q->client_software_name, q->client_software_version);
	add_supported(c, res);
	add_finalized(c, res);
	return API_NOW;
}
