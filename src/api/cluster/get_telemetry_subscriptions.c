/* get_telemetry_subscriptions.c - key 71: which of its own metrics a client is to push, and how often (KIP-714). */
#include "protocol/gen/get_telemetry_subscriptions.h"
#include "protocol/batch.h"
#include "src/api/handlers.h"
#include "src/api/cluster/telemetry.h"
#include "src/config/config.h"

enum api_fate
api_get_telemetry_subscriptions(struct api_call *c, const struct kp_get_telemetry_subscriptions_req *q,
    struct kp_get_telemetry_subscriptions_res *res)
{
	static int8_t codecs[] = { KP_ZSTD, KP_LZ4, KP_GZIP, KP_SNAPPY };
	struct rk_uuid instance = rk_uuid_zero(q->client_instance_id) ? rk_env_uuid(c->shared->env) : q->client_instance_id;
	struct api_wanted w;
	struct access_app *k = api_telemetry_client(c, instance, &w);

	if (rk_max(k->asked_ms, k->pushed_ms) <= c->now_ms - w.interval_ms) {
		k->asked_ms = c->now_ms;
		k->asked_last = true;
	} else if (!k->misled) {
		res->error_code = rk_err_wire(RK_THROTTLING_QUOTA_EXCEEDED);
		return API_NOW;
	}
	k->misled = false;
	res->client_instance_id = instance;
	res->subscription_id = w.id;
	res->accepted_compression_types.at = codecs;
	res->accepted_compression_types.len = rk_countof(codecs);
	res->push_interval_ms = w.interval_ms;
	res->telemetry_max_bytes = c->shared->conf->telemetry_max_bytes;
	res->delta_temporality = true;
	res->requested_metrics.at = w.prefix;
	res->requested_metrics.len = (int32_t)w.prefixes;
	return API_NOW;
}
