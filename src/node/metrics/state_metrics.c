/* state_metrics.c - the rows of client state in a scrape. */
#include "base/sheet.h"
#include "base/state/ledger.h"
#include "src/meta/policy/bounds.h"
#include "src/node/inside.h"
#include "src/node/metrics/metrics.h"
#include "src/node/request/request.h"

static const bool counts_bytes[RK_STATE_KINDS] = {
#define KIND(name, label, percent, ...) percent > 0,
#include "base/state/kind.tbl"
};

static void
add_tenant(struct rk_ledger *l, const struct rk_holding *a, struct rk_sheet *s)
{
	struct rk_str name = l->resource_owner(l, a->prefix).name;

	if (name.len < 0 || !rk_str_eq(l->resource_owner(l, a->prefix).prefix, a->prefix))
		return; /* it was deleted a moment ago */
	name = rk_sheet_text(s, name);
	for (int kind = 0; kind < RK_STATE_KINDS; kind++)
		if (a->used.bytes[kind] > 0)
			rk_sheet_row(s, tenant_state, name, rk_str_of(rk_state_labels[kind]))->bytes = (double)a->used.bytes[kind];
}

/* One step, because accounts can go between two. */
bool
node_state_metrics(struct node *n, struct rk_sheet *s)
{
	struct rk_ledger *l = n->env->ledger;
	struct rk_usage used = l->used;
	struct meta_view v;

	meta_view_begin(n->image, &v);
	used.bytes[RK_STATE_TOPICS] = meta_topics_bytes(&v);
	used.bytes[RK_STATE_TOKENS] = meta_tokens_bytes(&v, l);
	meta_view_end(&v);
	for (int kind = 0; kind < RK_STATE_KINDS; kind++) {
		int64_t bound = rk_ledger_bound(l, kind);
		*rk_sheet_row(s, client_state, rk_str_of(rk_state_labels[kind])) = (struct rk_client_state_row){
			.bytes = counts_bytes[kind] ? (double)used.bytes[kind] : RK_NONE,
			.limit = counts_bytes[kind] && bound != RK_LEDGER_UNLIMITED ? (double)bound : RK_NONE,
			.refusals = (double)(kind == RK_STATE_METERED ? node_meter_forgotten(n) : l->refusals[kind]) };
	}
	for (struct rk_node *m = rk_map_walk(&l->accounts, NULL); m != NULL; m = rk_map_walk(&l->accounts, m), s->work--)
		add_tenant(l, rk_of(m, struct rk_holding, node), s);
	return false;
}
