/* sasl_authenticate.c - key 36: a login's message. As with sasl_handshake.c, who comes here has nothing to prove. */
#include "protocol/gen/sasl_authenticate.h"
#include "src/api/handlers.h"

enum api_fate
api_sasl_authenticate(struct api_call *c, const struct kp_sasl_authenticate_req *q, struct kp_sasl_authenticate_res *a)
{
	(void)c;
	(void)q;
	a->error_code = rk_err_wire(RK_ILLEGAL_SASL_STATE);
	a->error_message = rk_lit("SaslAuthenticate request received after successful authentication");
	return API_NOW;
}
