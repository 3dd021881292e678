/* envelope.c - wraps a client's request in an Envelope for the active controller (KIP-590). */
#include "protocol/gen/envelope.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"

/* Four or sixteen raw bytes; what is no address counts as 0.0.0.0. */
static struct rk_str
raw_address(const struct access_who *w)
{
	return (struct rk_str){ (const char *)w->from.at, w->from.len == 0 ? 4 : w->from.len };
}

void
node_forward_pack(struct kp_envelope_req *q, struct rk_str frame, const struct access_who *who, struct rk_arena *a)
{
	kp_defaults(&kp_envelope_req_d, q);
	q->request_data = frame;
	q->request_principal = api_principal_bytes(who->principal, who->token, access_who_packed(who), a);
	q->client_host_address = raw_address(who);
}

enum rk_err
node_forward_error(const struct kp_envelope_res *res)
{
	enum rk_err err = rk_err_of_wire(res->error_code);

	/* An older controller knows the Envelope, and not what is in it. */
	if (err == RK_UNSUPPORTED_VERSION || err == RK_INVALID_REQUEST)
		return RK_UNSUPPORTED_VERSION;
	if (err == RK_REQUEST_TIMED_OUT) /* the controller's memory budget is exhausted */
		return err;
	return err == RK_OK && res->response_data.len >= 4 ? RK_OK : RK_UNKNOWN_SERVER_ERROR;
}
