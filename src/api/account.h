/* account.h - charges a request's CPU time on workers (base/compute/compute.h) to its caller's request_percentage. */
#ifndef API_ACCOUNT_H
#define API_ACCOUNT_H
#include "base/compute/compute.h"
#include "src/api/api.h"

struct rk_account *api_account(struct api_call *); /* held once */
#endif
