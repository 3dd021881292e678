/* tenant_metrics.c - the rows of tenants in a scrape. */
#include "base/sheet.h"
#include "src/node/inside.h"
#include "src/node/metrics/metrics.h"
#include "src/tenant/tenant.h"

/* One step, because the set can change between two. */
bool
node_tenant_metrics(struct node *n, struct rk_sheet *s)
{
	for (uint32_t i = 0; n->conf->is_broker && i < tenant_count(n->shared.tenants); i++, s->work--) {
		const struct tenant *t = n->shared.tenants->at[i];
		const struct tenant_usage *u = &t->usage;
		if (!tenant_is_name(t->name))
			continue;
		*rk_sheet_row(s, tenant, rk_sheet_text(s, t->name)) = (struct rk_tenant_row){
			.requests = (double)u->traffic.requests, .received = (double)u->traffic.in_bytes,
			.sent = (double)u->traffic.out_bytes, .stored = (double)u->local_bytes,
			.storage_limit = t->max[TENANT_STORAGE] < 0 ? RK_NONE : (double)t->max[TENANT_STORAGE],
			.connections = (double)t->count[TENANT_CONNECTIONS], .groups = (double)t->count[TENANT_GROUPS],
			.transactional_ids = (double)t->count[TENANT_TRANSACTIONAL_IDS], .refusals = (double)u->refusals };
	}
	return false;
}
