/* alter_client_quotas.c - key 49: quotas of users, clients, addresses and topics are set and removed (KIP-546). */
#include "protocol/gen/alter_client_quotas.h"
#include "src/api/handlers.h"

enum api_fate
api_alter_client_quotas(struct api_call *c, const struct kp_alter_client_quotas_req *q,
    struct kp_alter_client_quotas_res *a)
{
	rk_assert(c->plan != NULL);
	meta_alter_quotas(c->plan, q, c->hosts, a);
	return API_NOW;
}
