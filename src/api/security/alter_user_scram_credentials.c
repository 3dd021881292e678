/* alter_user_scram_credentials.c - key 51: SCRAM users come, change and go (KIP-554). */
#include "protocol/gen/alter_user_scram_credentials.h"
#include "src/api/handlers.h"

enum api_fate
api_alter_user_scram_credentials(struct api_call *c, const struct kp_alter_user_scram_credentials_req *q,
    struct kp_alter_user_scram_credentials_res *a)
{
	rk_assert(c->plan != NULL);
	meta_alter_scram(c->plan, q, a);
	return API_NOW;
}
