/* report_log_ends.c - key 1289: a broker describes its replicas of leaderless partitions, for their elections. */
#include "protocol/gen/report_log_ends.h"
#include "src/api/handlers.h"
#include "src/meta/election/reports.h"

enum api_fate
api_report_log_ends(struct api_call *c, const struct kp_report_log_ends_req *q, struct kp_report_log_ends_res *res)
{
	rk_assert(c->plan != NULL);
	meta_report_log_ends(c->plan, q, res);
	return API_NOW;
}
