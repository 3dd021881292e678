/* report_log_dirs.c - key 1293: a broker reports its free space and the sizes of its replicas, for repair and
 * balancing. */
#include "protocol/gen/report_log_dirs.h"
#include "src/api/handlers.h"

enum api_fate
api_report_log_dirs(struct api_call *c, const struct kp_report_log_dirs_req *q, struct kp_report_log_dirs_res *res)
{
	rk_assert(c->plan != NULL);
	if (c->shared->node->report_log_dirs != NULL)
		res->error_code = rk_err_wire(c->shared->node->report_log_dirs(c, q, res));
	return API_NOW;
}
