/* components.c - the component table. A component of the node is one row.
 *
 * Every phase runs the rows from top to bottom, except on_close, which runs from bottom to top. A row may therefore use
 * the rows above it when it opens and closes. The comments in the table state the further constraints. */
#include "src/access/usage/series.h"
#include "src/node/auth/auth.h"
#include "src/node/broker/broker.h"
#include "src/node/client/client.h"
#include "src/node/components.h"
#include "src/node/controller/controller.h"
#include "src/node/events/events.h"
#include "src/node/health/health.h"
#include "src/node/inside.h"
#include "src/node/liveness/liveness.h"
#include "src/node/mirror/mirror.h"
#include "src/node/quorum/quorum.h"
#include "src/node/request/request.h"
#include "src/node/senders/senders.h"
#include "src/node/tier/tier.h"

/* Every function is optional. The names "open" and "close" are poisoned here (base/std.h). */
struct component {
	const char *name;
	/* False: the node cannot start, and the reason has been logged. on_close is then called for this row too, and
	 * releases what on_open had acquired. */
	bool (*on_open)(struct node *);
	void (*on_record)(struct node *, int16_t type, const void *record); /* a committed record is in the image */
	void (*on_snapshot)(struct node *); /* reads the whole image: at startup, and after a snapshot replaced it */
	void (*end_of_turn)(struct node *); /* after every event loop iteration; must return at once when idle */
	void (*on_close)(struct node *);    /* frees memory and writes nothing; node->ended is set */
	bool broker_only;                   /* a node without the broker role skips the row */
};

static void
close_telemetry(struct node *n)
{
	access_series_free(n->shared.series);
}

static const struct component components[] = {
	/* Closes after every owner of client state. */
	{ "ledger", .on_open = node_ledger_open, .on_close = node_ledger_close },
	/* These close last, because closing another row can end a request or an outgoing connection. */
	{ "principal mapping", .on_open = node_who_open, .on_close = node_who_close },
	{ "Kerberos", .on_open = node_tickets_open, .on_close = node_tickets_close },
	{ "delegation tokens", .on_close = node_delegated_free },
	{ "outgoing connections", .on_close = node_links_free },
	{ "client telemetry", .on_close = close_telemetry },
	{ "request metrics", .on_close = node_calls_free },
	{ "deferred frees", .on_close = node_waste_free },
	{ "request pool", .on_close = node_serve_free },
	/* The first end_of_turn: it starts a request, whose work the later rows flush. */
	{ "memory budget", .end_of_turn = node_budget_turn },

	/* Storage. The log directories are checked and locked before anything is written. */
	{ "log directories", .on_open = node_disks_open, .on_close = node_disks_free },
	{ "metadata log", .on_open = node_log_open, .on_close = node_log_close }, /* may set the image aside */
	{ "metadata image", .on_open = node_image_open, .on_close = node_image_free },
	{ "core", .on_open = node_core_open, .on_close = node_core_close },

	/* Cluster membership. The broker's end_of_turn depends on whether this node is the active controller. */
	{ "controller channel", .on_open = node_desk_open, .on_close = node_desk_free },
	{ "liveness", .on_open = node_liveness_open, .on_record = node_liveness_on_record,
	    .on_snapshot = node_liveness_on_snapshot, .on_close = node_liveness_close },
	{ "peer clocks", .on_open = node_clocks_open, .on_record = node_clocks_on_record,
	    .on_snapshot = node_clocks_on_snapshot, .on_close = node_clocks_close },
	{ "broker sessions", .on_open = node_sessions_open, .on_close = node_sessions_free },
	{ "active controller", .on_open = node_active_open, .on_record = node_active_heard,
	    .end_of_turn = node_active_turn, .on_close = node_active_free },
	{ "repair and balancing", .on_open = node_moves_open, .on_record = node_moves_on_record,
	    .end_of_turn = node_moves_end_of_turn, .on_close = node_moves_close },
	{ "controller registration", .on_open = node_controller_open, .on_record = node_controller_heard,
	    .on_close = node_controller_free },
	{ "producer IDs", .on_open = node_producer_ids_open, .on_record = node_producer_ids_on_record,
	    .on_snapshot = node_producer_ids_on_snapshot, .on_close = node_producer_ids_close },
	{ "automatic topic creation", .on_close = node_auto_create_close },
	{ "broker lifecycle", .on_open = node_broker_open, .on_record = node_broker_heard,
	    .end_of_turn = node_broker_turn, .on_close = node_broker_free },
	{ "health", .on_open = node_health_open, .on_record = node_health_on_record,
	    .on_snapshot = node_health_on_snapshot, .on_close = node_health_close },

	/* Access control. It sees a record before the partitions do, which can resume waiting requests. */
	{ "ACL cache", .on_open = node_book_open, .on_record = node_book_heard, .on_snapshot = node_book_resync,
	    .end_of_turn = node_book_turn, .on_close = node_book_free },
	{ "SASL sessions", .on_record = node_login_heard, .on_snapshot = node_login_resync,
	    .end_of_turn = node_login_turn },
	/* Before the quotas, whose end_of_turn resumes the connections that a changed limit frees. */
	{ "tenants", .on_record = node_tenants_on_record, .on_snapshot = node_tenants_load,
	    .end_of_turn = node_tenants_end_of_turn, .on_close = node_tenants_close },
	{ "quotas", .on_open = node_quotas_open, .on_record = node_quotas_heard, .on_snapshot = node_quotas_resync,
	    .end_of_turn = node_quotas_turn, .on_close = node_quotas_free },
	{ "tenants' state", .end_of_turn = node_ledger_end_of_turn },
	{ "security counters", .end_of_turn = node_count_turn, .on_close = node_count_free },

	/* Users of the core. A new component that reads or appends to partitions belongs here. */
	{ "replica fetchers", .on_open = node_follow_open, .on_close = node_follow_free },
	{ "mirror fetchers", .on_open = node_mirror_open, .on_record = node_mirror_on_record,
	    .on_snapshot = node_mirror_on_snapshot, .on_close = node_mirror_close, .broker_only = true },
	{ "mirror coordinator", .on_open = node_mirror_sync_open, .on_record = node_mirror_sync_on_record,
	    .on_snapshot = node_mirror_sync_on_snapshot, .on_close = node_mirror_sync_close, .broker_only = true },
	{ "ISR changes", .on_open = node_isr_open, .on_close = node_isr_free },
	{ "log reports", .on_open = node_log_ends_open, .on_record = node_log_ends_on_record,
	    .on_snapshot = node_log_ends_on_snapshot, .end_of_turn = node_log_ends_end_of_turn,
	    .on_close = node_log_ends_close, .broker_only = true },
	{ "size reports", .on_open = node_dir_reports_open, .on_record = node_dir_reports_on_record,
	    .on_snapshot = node_dir_reports_on_snapshot, .on_close = node_dir_reports_close, .broker_only = true },
	{ "transactions", .on_open = node_txn_open, .on_close = node_txn_close, .broker_only = true },
	{ "tiered storage", .on_open = node_tier_open, .on_record = node_tier_on_record, .on_snapshot = node_tier_on_snapshot,
	    .end_of_turn = node_tier_end_of_turn, .on_close = node_tier_close, .broker_only = true },
	{ "consumer lag", .on_open = node_lag_open, .on_close = node_lag_close, .broker_only = true },
	{ "share groups", .on_open = node_share_open, .end_of_turn = node_share_turn, .on_close = node_share_close,
	    .broker_only = true },

	/* Flushing. The core has a second row because it opens before its users, but flushes what they appended. A flush
	 * can find a failed directory. Every row so far can queue a controller event, and the quorum writes their batch. */
	{ "partitions", .on_record = node_core_on_record, .on_snapshot = node_core_on_snapshot,
	    .end_of_turn = node_core_end_of_turn },
	{ "directory assignments", .on_open = node_dirs_open, .end_of_turn = node_dirs_turn,
	    .on_close = node_dirs_free },
	{ "controller events", .on_open = node_control_open, .end_of_turn = node_control_run,
	    .on_close = node_control_free },
	/* Only observes, after the rows that act. */
	{ "event log", .on_open = node_events_open, .on_record = node_events_on_record,
	    .on_snapshot = node_events_on_snapshot, .end_of_turn = node_events_end_of_turn, .on_close = node_events_close },
	/* Opening the quorum can publish records, so no row below it may have an on_record or an on_snapshot. */
	{ "metadata quorum", .on_open = node_quorum_open, .end_of_turn = node_quorum_flush,
	    .on_close = node_quorum_free },

	/* Connections close first, while everything that their requests use is still open. */
	{ "usage metering", .on_open = node_meter_open, .on_close = node_meter_free, .broker_only = true },
	{ "host lookups", .on_close = node_hosts_free },
	{ "connections", .on_close = node_serve_close },
};

static bool
applies(const struct node *n, const struct component *c)
{
	return !c->broker_only || n->conf->is_broker;
}

bool
node_components_open(struct node *n)
{
	rk_assert(n->opened == 0);
	while (n->opened < rk_countof(components)) {
		const struct component *c = &components[n->opened++];
		if (c->on_open != NULL && applies(n, c) && !c->on_open(n)) {
			rk_say(RK_DEBUG, "Startup failed in the component \"%s\".", c->name);
			return false;
		}
	}
	return true;
}

void
node_heard(void *node, int16_t type, int16_t version, const void *record, int64_t offset)
{
	(void)version;
	((struct node *)node)->record_offset = offset;
#pragma GCC unroll 64
	for (size_t i = 0; i < rk_countof(components); i++)
		if (components[i].on_record != NULL && applies(node, &components[i]))
			components[i].on_record(node, type, record);
}

void
node_resync(struct node *n)
{
	for (size_t i = 0; i < rk_countof(components); i++)
		if (components[i].on_snapshot != NULL && applies(n, &components[i]))
			components[i].on_snapshot(n);
}

/* The table is constant, so the unrolled loop compiles to a direct call for each row that has the function. */
void
node_components_end_of_turn(struct node *n)
{
#pragma GCC unroll 64
	for (size_t i = 0; i < rk_countof(components); i++)
		if (components[i].end_of_turn != NULL && applies(n, &components[i]))
			components[i].end_of_turn(n);
}

void
node_components_close(struct node *n)
{
	while (n->opened > 0) {
		const struct component *c = &components[--n->opened];
		if (c->on_close != NULL && applies(n, c))
			c->on_close(n);
	}
}
