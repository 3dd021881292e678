/* push_telemetry.c - key 72: a client's own metrics, for /metrics (KIP-714). */
#include "protocol/gen/push_telemetry.h"
#include "protocol/batch.h"
#include "src/access/usage/series.h"
#include "src/api/handlers.h"
#include "src/api/cluster/telemetry.h"
#include "src/api/tenant.h"
#include "src/config/config.h"

enum { KEPT_MS = 60000, KEPT_INTERVALS = 3 };

static enum rk_err
may_push(struct api_call *c, const struct kp_push_telemetry_req *q, struct access_app *k, const struct api_wanted *w)
{
	if (k->ended)
		return RK_INVALID_REQUEST;
	k->ended = q->terminating;
	if (k->asked_last || k->pushed_ms <= c->now_ms - w->interval_ms) {
		k->pushed_ms = c->now_ms;
		k->asked_last = false;
	} else if (!q->terminating) {
		return RK_THROTTLING_QUOTA_EXCEEDED;
	}
	if (q->subscription_id != w->id)
		return RK_UNKNOWN_SUBSCRIPTION_ID;
	if (q->compression_type < 0 || q->compression_type >= KP_CODECS)
		return RK_UNSUPPORTED_COMPRESSION_TYPE;
	return q->metrics.len > c->shared->conf->telemetry_max_bytes ? RK_TELEMETRY_TOO_LARGE : RK_OK;
}

static enum rk_err
take(struct api_call *c, const struct kp_push_telemetry_req *q, const struct api_wanted *w)
{
	struct api_shared *s = c->shared;
	struct access_push p = { .instance = q->client_instance_id, .client_id = c->head.client_id,
		.principal = c->who->principal, .prefix = w->prefix, .prefixes = w->prefixes, .otlp = q->metrics,
		.ledger = s->env->ledger, .tenant_prefix = api_caller_prefix(c),
		.until_ms = c->now_ms + rk_max(KEPT_MS, q->terminating ? 0 : KEPT_INTERVALS * (int64_t)w->interval_ms) };

	if (q->metrics.len <= 0 || !api_telemetry_offered(s->conf))
		return RK_OK;
	enum rk_err err = q->compression_type == KP_NONE ? RK_OK : kp_inflate_all((enum kp_codec)q->compression_type,
	    q->metrics.at, (size_t)q->metrics.len, (uint64_t)s->conf->telemetry_max_bytes, &c->arena, &p.otlp);
	if (err != RK_OK)
		return err;
	if (s->series == NULL)
		s->series = access_series_new((uint32_t)s->conf->rookery_telemetry_series, rk_chance(s->env));
	return access_series_push(s->series, &p, c->now_ms) ? RK_OK : RK_INVALID_RECORD;
}

enum api_fate
api_push_telemetry(struct api_call *c, const struct kp_push_telemetry_req *q, struct kp_push_telemetry_res *res)
{
	const struct rk_uuid one = { { [15] = 1 } }; /* as zero, it names nobody */
	struct api_wanted w;

	if (rk_uuid_zero(q->client_instance_id) || rk_uuid_eq(q->client_instance_id, one)) {
		res->error_code = rk_err_wire(RK_INVALID_REQUEST);
		return API_NOW;
	}
	struct access_app *k = api_telemetry_client(c, q->client_instance_id, &w);
	enum rk_err err = may_push(c, q, k, &w);
	bool unread = err == RK_OK && (err = take(c, q, &w)) != RK_OK;
	k->misled = err == RK_UNKNOWN_SUBSCRIPTION_ID || err == RK_UNSUPPORTED_COMPRESSION_TYPE;
	bool large = err == RK_TELEMETRY_TOO_LARGE || err == RK_MESSAGE_TOO_LARGE;
	if (unread)
		err = RK_INVALID_RECORD; /* also what is too large inside, as Kafka has it */
	if (large || unread)
		rk_say_limited(&c->shared->odd_pushes, c->now_ms, RK_WARN,
		    "Rejected the telemetry metrics from %s (client id %.*s): %s.", c->who->peer,
		    (int)rk_min(rk_max(c->head.client_id.len, 0), 200), c->head.client_id.at,
		    large ? "the payload exceeds telemetry.max.bytes. Raise that limit, or subscribe to fewer metrics"
		    : "the payload cannot be decoded. Check the client library");
	res->error_code = rk_err_wire(err);
	return API_NOW;
}
