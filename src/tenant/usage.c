/* usage.c - what other brokers store for a tenant, and refusals at its limits. */
#include "base/mem.h"
#include "src/tenant/tenant.h"

void
tenant_report_bytes(struct tenant *t, int32_t broker, int64_t bytes, int64_t now_ms)
{
	struct tenant_usage *u = &t->usage;
	uint32_t i = 0;

	while (i < u->report_count && u->reports[i].broker != broker)
		i++;
	if (i == u->report_count)
		(void)rk_mem_room((void **)&u->reports, u->report_count++, &u->report_cap, sizeof *u->reports);
	else
		u->remote_bytes -= u->reports[i].bytes;
	bytes = rk_min(rk_max(bytes, 0), INT64_MAX / 2 - u->remote_bytes); /* no report can make a sum overflow */
	u->reports[i] = (struct tenant_report){ broker, bytes, now_ms };
	u->remote_bytes += bytes;
}

void
tenant_expire_reports(struct tenant *t, int64_t before_ms)
{
	struct tenant_usage *u = &t->usage;

	for (uint32_t i = u->report_count; i-- > 0;)
		if (u->reports[i].at_ms < before_ms) {
			u->remote_bytes -= u->reports[i].bytes;
			u->reports[i] = u->reports[--u->report_count];
		}
	rk_assert(u->remote_bytes >= 0 && (u->report_count > 0 || u->remote_bytes == 0));
}

void
tenant_note_refusal(struct tenant *t, enum tenant_limit limit, int64_t now_ms)
{
	t->usage.refusals++;
	rk_say_limited(&t->usage.log_limit, now_ms, RK_WARN, "Refused a client because tenant %s has reached its %s "
	    "of %" PRId64 ". Reduce its usage, or raise the limit with rookery tenants --alter.", t->name.at,
	    tenant_limit_keys[limit], t->max[limit]);
}
