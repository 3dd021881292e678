/* push_telemetry.c - key 72: a client's own metrics, for /metrics (KIP-714). */
#include "protocol/gen/push_telemetry.h"
#include "protocol/batch.h"
#include "src/access/usage/series.h"
#include "src/api/account.h"
#include "src/api/handlers.h"
#include "src/api/cluster/telemetry.h"
#include "src/api/steps.h"
#include "src/api/tenant.h"
#include "src/config/config.h"

enum { KEPT_MS = 60000, KEPT_INTERVALS = 3 };
/* A worker decompresses longer payloads. Tiny blocks with tables of their own take up to 300 ns for a byte of input. */
enum { LOOP_BYTES = 16 << 10 };

struct push {
	struct api_call *call;
	const struct kp_push_telemetry_req *req;
	struct kp_push_telemetry_res *res;
	struct api_wanted wanted;
	uint64_t max_bytes;
	struct rk_str otlp;
	enum rk_err err; /* of decompression */
	struct rk_task task;
	struct rk_list link; /* in api_shared.pushes */
};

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

static void
say_rejected(struct api_call *c, bool large)
{
	rk_say_limited(&c->shared->odd_pushes, c->now_ms, RK_WARN,
	    "Rejected the telemetry metrics from %s (client id %.*s): %s.", c->who->peer,
	    (int)rk_min(rk_max(c->head.client_id.len, 0), 200), c->head.client_id.at,
	    large ? "the payload exceeds telemetry.max.bytes. Raise that limit, or subscribe to fewer metrics"
	    : "the payload cannot be decoded. Check the client library");
}

static void
decompress(void *arg)
{
	struct push *p = arg;

	p->err = kp_inflate_all((enum kp_codec)p->req->compression_type, p->req->metrics.at, (size_t)p->req->metrics.len,
	    p->max_bytes, &p->call->arena, &p->otlp);
}

static void
take(struct push *p)
{
	struct api_call *c = p->call;
	struct api_shared *s = c->shared;
	const struct api_wanted *w = &p->wanted;
	struct access_push push = { .instance = p->req->client_instance_id, .client_id = c->head.client_id,
		.principal = c->who->principal, .prefix = w->prefix, .prefixes = w->prefixes, .otlp = p->otlp,
		.ledger = s->env->ledger, .tenant_prefix = api_caller_prefix(c),
		.until_ms = c->now_ms + rk_max(KEPT_MS, p->req->terminating ? 0 : KEPT_INTERVALS * (int64_t)w->interval_ms) };

	if (p->err == RK_OK && s->series == NULL)
		s->series = access_series_new((uint32_t)s->conf->rookery_telemetry_series, rk_chance(s->env));
	if (p->err == RK_OK && access_series_push(s->series, &push, c->now_ms))
		return;
	say_rejected(c, p->err == RK_MESSAGE_TOO_LARGE);
	p->res->error_code = rk_err_wire(RK_INVALID_RECORD); /* also what is too large inside, as Kafka has it */
}

/* --- on a worker */

static void
finish(struct push *p)
{
	rk_list_del(&p->link);
	rk_compute_forget(&p->task);
	rk_account_drop(p->task.account);
	p->call->abandon = NULL;
	api_finish(p->call);
}

static void
take_late(void *arg)
{
	struct push *p = arg;

	p->call->now_ms = rk_now(p->call->shared->env);
	take(p);
	finish(p);
}

static void
decompressed(void *arg, enum rk_err err)
{
	struct push *p = arg;

	(void)err;
	api_charged(p->call, take_late, p);
}

static void
abandoned(struct api_call *c)
{
	struct push *p = c->wait;

	if (rk_compute_cancel(&p->task))
		finish(p);
}

static enum api_fate
pass_to_worker(struct push *p)
{
	struct api_call *c = p->call;

	p->task = (struct rk_task){ .account = api_account(c), .fn = decompress, .done = decompressed, .arg = p };
	if (p->task.account == NULL) {
		p->res->error_code = rk_err_wire(RK_THROTTLING_QUOTA_EXCEEDED);
		return API_NOW;
	}
	if (c->shared->pushes.next == NULL)
		rk_list_init(&c->shared->pushes);
	rk_list_add(&c->shared->pushes, &p->link);
	c->wait = p;
	c->abandon = abandoned;
	rk_compute(c->shared->env, &p->task);
	return API_LATER;
}

void
api_telemetry_close(struct api_shared *s)
{
	while (s->pushes.next != NULL && !rk_list_empty(&s->pushes))
		finish(rk_of(s->pushes.next, struct push, link));
}

enum api_fate
api_push_telemetry(struct api_call *c, const struct kp_push_telemetry_req *q, struct kp_push_telemetry_res *res)
{
	const struct rk_uuid one = { { [15] = 1 } }; /* as zero, it names nobody */
	struct push *p = rk_arena_get(&c->arena, 1, sizeof *p);

	if (p == NULL)
		return API_CLOSE;
	if (rk_uuid_zero(q->client_instance_id) || rk_uuid_eq(q->client_instance_id, one)) {
		res->error_code = rk_err_wire(RK_INVALID_REQUEST);
		return API_NOW;
	}
	*p = (struct push){ .call = c, .req = q, .res = res, .otlp = q->metrics,
		.max_bytes = (uint64_t)c->shared->conf->telemetry_max_bytes };
	struct access_app *k = api_telemetry_client(c, q->client_instance_id, &p->wanted);
	enum rk_err err = may_push(c, q, k, &p->wanted);
	k->misled = err == RK_UNKNOWN_SUBSCRIPTION_ID || err == RK_UNSUPPORTED_COMPRESSION_TYPE;
	res->error_code = rk_err_wire(err);
	if (err == RK_TELEMETRY_TOO_LARGE)
		say_rejected(c, true);
	if (err != RK_OK || q->metrics.len <= 0 || !api_telemetry_offered(c->shared->conf))
		return API_NOW;
	if (q->compression_type != KP_NONE && q->metrics.len > LOOP_BYTES)
		return pass_to_worker(p);
	if (q->compression_type != KP_NONE)
		decompress(p);
	take(p);
	return API_NOW;
}
