/* describe_user_scram_credentials.c - key 50: who can log in by SCRAM, and nothing that would help to (KIP-554). */
#include "protocol/gen/describe_user_scram_credentials.h"
#include "src/api/handlers.h"

enum api_fate
api_describe_user_scram_credentials(struct api_call *c, const struct kp_describe_user_scram_credentials_req *q,
    struct kp_describe_user_scram_credentials_res *a)
{
	meta_describe_scram(&c->view, &c->arena, q, a);
	return API_NOW;
}
