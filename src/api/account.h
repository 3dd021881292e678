/* account.h - charges a request's CPU time on workers (base/compute/compute.h) to its caller's request_percentage. */
#ifndef API_ACCOUNT_H
#define API_ACCOUNT_H
#include "base/compute/compute.h"
#include "src/api/api.h"

uint64_t api_owner(const struct api_call *); /* identifies the caller's tenant, or else its principal */
/* Held once. NULL: the owner's requests that wait for workers hold too much memory, so refuse this one for now. */
struct rk_account *api_account(struct api_call *);
#endif
