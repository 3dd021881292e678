/* node.c - node lifecycle: startup, the work after each loop iteration, shutdown. components.c lists the parts.
 *
 * Startup opens the log directories, the metadata image and the quorum. A sole voter becomes the leader at once. When
 * its first records are committed, the broker loads its logs, registers and serves clients (broker/broker.c).
 * Shutdown stops reading requests, syncs the logs, writes the checkpoints and the clean shutdown marker, and marks
 * the image as clean. */
#include "base/mem.h"
#include "base/say.h"
#include "base/sched/sched.h"
#include "src/node/broker/broker.h"
#include "src/node/components.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/liveness/liveness.h"
#include "src/node/mirror/mirror.h"
#include "src/node/quorum/quorum.h"
#include "src/node/request/request.h"
#include "src/node/senders/senders.h"

enum { STOP_WITHIN_MS = 30000, LEAVE_WITHIN_MS = 15000, LEAVE_LOOK_MS = 2000, LEAVE_SILENT_MS = 6000 };

bool
node_waits(const struct node *n)
{
	return !n->ready && !n->failed && !node_quorum_led(n);
}

static enum rk_err
serve_ping(struct api_call *c, const struct kp_ping_req *q, struct kp_ping_res *res)
{
	const struct node_conn *conn = c->node;

	if (c->gone || conn == NULL) /* it came in an Envelope, or nobody waits for the promise */
		return RK_INVALID_REQUEST;
	return node_witness_serve(rk_of(c->shared, struct node, shared), c, conn->serial, q, res);
}

/* Sets the callbacks through which src/api and the lower sub-folders reach the higher ones. */
static void
connect_layers(struct node *n)
{
	static const struct api_node what = {
		.fetch_fits = node_throttle_fetch, .changes = node_throttle_changes, .finish = node_serve_finish,
		.pass = node_serve_pass, .charged = node_serve_charged, .sliced = node_budget_slice,
		.count_errors = node_calls_count_errors, .count_code = node_calls_count_code,
		.auto_create = node_auto_create_requested, .make_topics = node_auto_create_as_client,
		.topic_refused = node_auto_create_error,
		.quorum = node_post_asked,
		.unpacked = node_forward_unpacked,
		.heartbeat = node_sessions_beat, .ping = serve_ping,
		.sync_mirror = node_mirror_sync_serve,
		.describe_moves = node_moves_describe, .report_log_dirs = node_moves_on_report,
		.producer_id = node_producer_ids_next,
	};
	static const struct node_quorum_listener listener = {
		.on_record = node_heard, .on_snapshot = node_resync, .on_leader_change = node_desk_moved,
		.on_resign = node_control_lost, .owns_batch = node_control_owns, .commit_batch = node_control_committed,
		.has_batch = node_control_busy, .next_batch = node_control_run,
	};

	n->quorum_listener = &listener;
	n->on_ready = node_serve_ready;
	n->on_silent = node_sessions_silent;
	n->shared.node = &what;
	n->shared.env = n->env;
	n->shared.conf = n->conf;
	n->shared.timers = &n->timers;
	n->shared.cluster_id = n->cluster_id;
	n->shared.node_id = n->conf->node_id;
	n->shared.broker_epoch = -1;
	n->shared.leader_id = -1;
}

enum rk_err
node_start(struct rk_env *env, struct conf *conf, struct node **out)
{
	struct node *n = rk_new(struct node);

	*out = NULL;
	n->env = n->timers.env = env;
	n->conf = conf;
	n->started_ms = rk_now(env);
	rk_list_init(&n->conns);
	rk_list_init(&n->wastes);
	rk_list_init(&n->asking);
	rk_list_init(&n->wires);
	connect_layers(n);
	if (!node_components_open(n)) {
		node_free(n);
		return RK_KAFKA_STORAGE_ERROR;
	}
	node_resync(n);
	node_flush(n);
	*out = n;
	return RK_OK;
}

void
node_tick(struct node *n, int64_t now_ms)
{
	if (!n->ended)
		rk_timers_run(&n->timers, now_ms);
}

void
node_flush(struct node *n)
{
	if (!n->failed && !n->ended)
		node_components_end_of_turn(n);
	rk_sched_end_turn(&n->timers);
	node_rearm(n);
}

/* Must not free anything: the rest of this batch of completions or timers still runs, and so do the callbacks of the
 * connections that the world closes before node_free. */
static void
finish_stop(struct node *n, enum rk_err err)
{
	rk_done *done = n->stopped;

	n->stopped = NULL;
	n->ended = true;
	rk_timer_stop(&n->timers, &n->stop_timer);
	if (err == RK_OK) { /* else the disk may not answer */
		node_tenants_settle(n);
		node_meter_save(n);
	}
	if (err == RK_OK && !n->failed)
		(void)meta_mark_clean(n->image); /* without the mark, the next start rebuilds the image */
	if (done != NULL)
		done(n->stopped_arg, n->failed ? RK_KAFKA_STORAGE_ERROR : err);
}

static void
quorum_stopped(void *arg, enum rk_err err)
{
	struct node *n = arg;

	if (n->stopped != NULL) /* not given up meanwhile */
		finish_stop(n, err);
}

static void
core_stopped(void *arg, enum rk_err err)
{
	struct node *n = arg;

	if (n->stopped == NULL)
		return;
	if (err == RK_OK)
		node_quorum_stop(n, quorum_stopped, n);
	else
		finish_stop(n, err);
}

static void
stop_late(struct rk_timer *t, int64_t now_ms)
{
	struct node *n = rk_of(t, struct node, stop_timer);

	(void)now_ms;
	rk_say(RK_ERROR, "The logs were not synced to disk within %d s. Stopping without the clean shutdown marker; "
	    "the next startup will run log recovery.", STOP_WITHIN_MS / 1000);
	finish_stop(n, RK_REQUEST_TIMED_OUT);
}

/* The broker has left the cluster, or could not. */
static void
close_down(struct node *n)
{
	n->stopping = true;
	n->stop_timer.fire = stop_late;
	rk_timer_set(&n->timers, &n->stop_timer, rk_now(n->env) + STOP_WITHIN_MS);
	core_stop(n->core, node_clean_shutdown_epoch(n), core_stopped, n);
	node_serve_drain(n);
}

/* The controller has approved the shutdown, or it needs no approval. */
static void
left(struct node *n)
{
	int64_t waited_ms = rk_now(n->env) - n->leave_ms;

	if (waited_ms >= LEAVE_LOOK_MS)
		rk_say(RK_INFO, "Controlled shutdown finished after %" PRId64 " s.", waited_ms / 1000);
	close_down(n);
}

/* With the controllers stopped or out of reach there is nobody to give leaderships to: no leader, or one that has
 * been silent for longer than a busy machine explains. */
static void
leave_late(struct rk_timer *t, int64_t now_ms)
{
	struct node *n = rk_of(t, struct node, stop_timer);

	int64_t patience = node_broker_heard_since(n, now_ms - LEAVE_LOOK_MS) ? LEAVE_WITHIN_MS
	    : n->shared.leader_id >= 0 && !node_desk_refused(n) ? LEAVE_SILENT_MS : 0;

	if (now_ms - n->leave_ms < patience) {
		rk_say(RK_INFO, "Controlled shutdown: waiting for the active controller (node %" PRId32 ") to move "
		    "%" PRIu32 " partition leaderships to other brokers.",
		    n->shared.leader_id, core_leaders_count(n->core));
		rk_timer_set(&n->timers, t, now_ms + LEAVE_LOOK_MS);
		return;
	}
	rk_say(RK_WARN, "Controlled shutdown did not finish within %" PRId64 " s (%s; this broker still leads "
	    "%" PRIu32 " partitions). Stopping anyway.",
	    (now_ms - n->leave_ms) / 1000, n->shared.leader_id < 0 ? "the metadata quorum has no leader"
	    : node_broker_heard_since(n, now_ms - LEAVE_LOOK_MS) ? "the controller is waiting for other brokers"
	    : "the controller does not respond", core_leaders_count(n->core));
	node_broker_leave_now(n);
	close_down(n);
}

void
node_stop(struct node *n, rk_done *done, void *arg)
{
	rk_assert(n->stopped == NULL && !n->leaving);
	n->leaving = true;
	n->stopped = done;
	n->stopped_arg = arg;
	if (n->failed) {
		close_down(n);
	} else {
		n->stop_timer.fire = leave_late;
		n->leave_ms = rk_now(n->env);
		rk_timer_set(&n->timers, &n->stop_timer, n->leave_ms + LEAVE_LOOK_MS);
		node_broker_leave(n, left);
	}
	node_rearm(n);
}

void
node_free(struct node *n)
{
	n->failed = n->ended = true; /* whoever hears that a connection is gone does nothing more */
	node_components_close(n);
	rk_timers_free(&n->timers);
	rk_mem_put(n);
}

void
node_tokens(struct node *n, struct node_tokens *t)
{
	rk_assert(n->tokens == NULL);
	n->tokens = t;
}

void
node_reload(struct node *n, const struct conf *fresh)
{
	struct rk_arena a;
	struct meta_view v;

	rk_arena_init(&a, 1u << 20);
	struct conf_notes notes = { .arena = &a };
	uint32_t changed = conf_reload(n->conf, fresh, &notes);
	for (uint32_t i = 0; i < notes.count; i++)
		rk_say(notes.at[i].level, "%.*s", (int)notes.at[i].text.len, notes.at[i].text.at);
	rk_say(RK_INFO, "Reloaded the configuration: %" PRIu32 " keys changed.", changed);
	if (changed > 0)
		node_broker_reloaded(n);
	node_user_groups_load(n);
	node_tenants_load(n);
	if (n->logs_loaded) {
		meta_view_begin(n->image, &v);
		core_reconfigure(n->core, &v);
		meta_view_end(&v);
	}
	rk_arena_free(&a);
}
