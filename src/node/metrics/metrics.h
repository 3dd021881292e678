/* metrics.h - the metrics scrape. Its entry point, node_metrics, is in node.h. */
#ifndef NODE_METRICS_H
#define NODE_METRICS_H
#include "src/node/node.h"

struct rk_out;

/* --- mirror_metrics.c: a step of a scrape. True: it must be called again. */
bool node_mirror_metrics(struct node *, struct rk_sheet *);

/* --- tier_metrics.c: likewise. */
bool node_tier_metrics(struct node *, struct rk_sheet *);

/* --- tenant_metrics.c: likewise. */
bool node_state_metrics(struct node *, struct rk_sheet *);
bool node_tenant_metrics(struct node *, struct rk_sheet *);

/* --- quota_metrics.c */
void node_quota_metrics(struct node *, struct rk_out *);
#endif
