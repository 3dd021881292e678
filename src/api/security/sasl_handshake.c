/* sasl_handshake.c - key 17: a login begins. Those that may are taken out before (src/node/request/login.c); who comes
 * here is logged in already, or on a listener without logins. */
#include "protocol/gen/sasl_handshake.h"
#include "src/api/handlers.h"

enum api_fate
api_sasl_handshake(struct api_call *c, const struct kp_sasl_handshake_req *q, struct kp_sasl_handshake_res *a)
{
	(void)c;
	(void)q;
	a->error_code = rk_err_wire(RK_ILLEGAL_SASL_STATE);
	return API_NOW;
}
