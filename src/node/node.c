/* node.c - start, the beat, stop.
 *
 * Start: the directories, the metadata log and image, the quorum. A sole voter leads at once; when its first
 * records are committed the broker half loads the logs, registers and serves (broker.c). Stop: no
 * new frames, the logs synced, the checkpoints, the image, and last the clean-shutdown marker. */
#include "base/mem.h"
#include "base/say.h"
#include "src/access/usage/series.h"
#include "src/api/records/early.h"
#include "src/coord/group/group.h"
#include "src/coord/share/queue.h"
#include "src/coord/txn/txn.h"
#include "src/node/inside.h"
#include "src/node/request/login.h"
#include "src/node/client/client.h"
#include "src/node/auth/ticket.h"
#include "storage/metadata/mdb.h"

enum { STOP_WITHIN_MS = 30000, LEAVE_WITHIN_MS = 15000, LEAVE_LOOK_MS = 2000, LEAVE_SILENT_MS = 6000 };
enum { BROKER_CONFIGS = 4 };

void
node_fail(struct node *n, const char *why)
{
	if (!n->failed)
		rk_say(RK_FATAL, "This node cannot go on: %s.", why);
	n->failed = true;
}

bool
node_ready(const struct node *n)
{
	return n->ready && !n->stopping && !n->failed;
}

const char *
node_why(const struct node *n)
{
	static char text[PATH_MAX + 200]; /* one thread asks, and prints it at once */
	const char *why = node_broker_why(n), *full = why == NULL ? core_dir_full(n->core) : NULL;

	rk_assert(n->core != NULL);
	if (full == NULL)
		return why;
	snprintf(text, sizeof text, "the disk of %s is full and takes no records; delete topics or records, or shorten their "
	    "retention: that works on a full disk, and frees space at once", full);
	return text;
}

bool
node_waits(const struct node *n)
{
	return !n->ready && !n->failed && !node_quorum_led(n);
}

bool
node_failed(const struct node *n)
{
	return n->failed;
}

void
node_heard(void *arg, int16_t type, int16_t version, const void *record, int64_t offset)
{
	struct node *n = arg;
	struct meta_view v;

	(void)offset;
	(void)version;
	node_active_heard(n, type);
	node_broker_heard(n, type, record);
	node_controller_heard(n, type, record);
	node_book_heard(n, type, record);
	node_login_heard(n, type);
	node_quotas_heard(n, type, record);
	if (n->broker == NULL || !node_broker_loaded(n)) {
		if (!n->conf->is_broker && type == KP_CONFIG_RECORD
		    && ((const struct kp_config_record *)record)->resource_type == BROKER_CONFIGS)
			node_resync(n);
		return; /* core_load will see the image whole */
	}
	meta_view_begin(n->image, &v);
	core_heard(n->core, &v, type, record);
	meta_view_end(&v);
}

/* The image has jumped to a snapshot: no record told of what changed. */
void
node_resync(struct node *n)
{
	struct meta_view v;

	n->credentials_changed = true;
	meta_view_begin(n->image, &v);
	if (n->broker != NULL && node_broker_loaded(n))
		core_resync(n->core, &v);
	else if (!n->conf->is_broker)
		core_follow_configs(n->core, &v);
	meta_view_end(&v);
}

static bool
open_metadata(struct node *n)
{
	char folder[PATH_MAX], path[PATH_MAX];
	const char *root = n->conf->metadata_dir;
	bool fresh;

	if ((size_t)snprintf(folder, sizeof folder, "%s/__cluster_metadata-0", root) >= sizeof folder - 8) {
		rk_say(RK_FATAL, "The path %s is too long.", root);
		return false;
	}
	snprintf(path, sizeof path, "%.*s/image", PATH_MAX - 8, folder);
	/* Durably: a vote and a snapshot in a folder that a power cut takes away would be no vote and no snapshot.
	 * The image's folder could not be created again on a full disk. */
	if (rk_dir_make(n->env, folder) != RK_OK || rk_dir_sync(n->env, root) != RK_OK ||
	    rk_dir_make(n->env, path) != RK_OK || rk_dir_sync(n->env, folder) != RK_OK) {
		rk_say(RK_FATAL, "%s could not be created or synced. Check the permissions, the free space and the disk of %s.",
		    path, root);
		return false;
	}
	st_mdb_convert(folder, "log.mdb");
	st_mdb_convert(path, "data.mdb");
	if (meta_open(path, &n->image, &fresh) != RK_OK)
		return false;
	n->shared.image = n->image;
	return node_quorum_open(n, folder) == RK_OK;
}

static void
share(struct node *n)
{
	static const struct api_node what = {
		.fetch_fits = node_throttle_fetch, .changes = node_throttle_changes, .finish = node_serve_finish,
		.pass = node_serve_pass, .charged = node_budget_slice, .count_errors = node_calls_count_errors,
		.auto_create = node_wishes_topic, .make_topics = node_making_topics, .topic_refused = node_making_refused,
		.quorum = node_post_asked,
		.unpacked = node_forward_unpacked,
		.heartbeat = node_sessions_beat,
		.producer_id = node_wishes_id,
	};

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
	int64_t previous_epoch;

	*out = NULL;
	n->env = env;
	n->conf = conf;
	n->started_ms = rk_now(env);
	rk_list_init(&n->conns);
	rk_list_init(&n->wastes);
	rk_list_init(&n->asking);
	rk_list_init(&n->wires);
	share(n);
	node_book_open(n);
	node_quotas_open(n);
	node_control_init(n);
	if (!node_who_open(n) || !node_tickets_open(n) || !node_disks_open(n, &previous_epoch)) {
		node_free(n);
		return RK_KAFKA_STORAGE_ERROR;
	}
	n->core = core_new(env, conf, &n->timers, conf->node_id, n->dir, n->dir_opened, n->dirs);
	n->shared.core = n->core;
	if (conf->is_broker) {
		n->shared.groups = coord_new(n->core, coord_group_kind());
		n->shared.txns = coord_new(n->core, coord_txn_kind());
	}
	node_desk_open(n);
	node_sessions_open(n);
	node_active_open(n);
	node_wishes_open(n);
	node_controller_open(n);
	node_dirs_open(n);
	node_broker_open(n, previous_epoch);
	node_follow_open(n);
	node_isr_open(n);
	if (conf->is_broker) {
		node_txn_open(n);
		node_lag_open(n);
		node_share_open(n);
	}
	if (!open_metadata(n)) {
		node_free(n);
		return RK_KAFKA_STORAGE_ERROR;
	}
	node_meter_open(n);
	node_book_resync(n);
	node_quotas_resync(n);
	if (!conf->is_broker)
		node_resync(n);
	node_flush(n);
	*out = n;
	return RK_OK;
}

void
node_rearm(struct node *n)
{
	int64_t at = rk_timers_next(&n->timers);

	if (at != INT64_MAX)
		n->env->world->wake(n->env, at);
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
	if (!n->failed && !n->ended) {
		node_budget_turn(n);
		node_active_turn(n);
		node_broker_turn(n);
		node_book_turn(n);
		node_login_turn(n);
		node_quotas_turn(n);
		node_count_turn(n);
		node_share_turn(n);
		core_flush(n->core);
		node_dirs_turn(n);
		node_control_run(n);
		node_quorum_flush(n);
	}
	node_rearm(n);
}

static void
finish_stop(struct node *n, enum rk_err err)
{
	rk_done *done = n->stopped;

	n->stopped = NULL;
	n->ended = true;
	rk_timer_stop(&n->timers, &n->stop_timer);
	if (err == RK_OK) /* else the disk may not answer */
		node_meter_save(n);
	if (err == RK_OK && !n->failed && meta_close(n->image) == RK_OK) {
		n->image = NULL;
		n->shared.image = NULL;
	}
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
	rk_say(RK_ERROR, "The logs were not on stable storage within %d s; stopping without the clean-shutdown mark: "
	    "the next start will check them.", STOP_WITHIN_MS / 1000);
	finish_stop(n, RK_REQUEST_TIMED_OUT);
}

/* The broker has left the cluster, or could not. */
static void
close_down(struct node *n)
{
	n->stopping = true;
	n->stop_timer.fire = stop_late;
	rk_timer_set(&n->timers, &n->stop_timer, rk_now(n->env) + STOP_WITHIN_MS);
	core_stop(n->core, n->shared.broker_epoch, core_stopped, n);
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
		rk_say(RK_INFO, "stopping: waiting for node %" PRId32 " to give %" PRIu32 " leaderships to others",
		    n->shared.leader_id, core_leaders_count(n->core));
		rk_timer_set(&n->timers, t, now_ms + LEAVE_LOOK_MS);
		return;
	}
	rk_say(RK_WARN, "Leaderships could not be given away within %" PRId64 " s (%s; %" PRIu32 " are led here): stopping "
	    "all the same.", (now_ms - n->leave_ms) / 1000, n->shared.leader_id < 0 ? "the metadata quorum has no leader"
	    : node_broker_heard_since(n, now_ms - LEAVE_LOOK_MS) ? "the controller waits for other brokers"
	    : "the controller does not answer", core_leaders_count(n->core));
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
		node_broker_leave(n, close_down);
	}
	node_rearm(n);
}

void
node_free(struct node *n)
{
	n->failed = n->ended = true; /* whoever hears that a connection is gone does nothing more */
	node_control_free(n);
	while (!rk_list_empty(&n->conns))
		node_gone(n, rk_of(n->conns.next, struct node_conn, link)->conn);
	api_early_free(&n->shared);
	node_hosts_free(n);
	node_serve_free(n);
	node_waste_free(n);
	node_quorum_free(n);
	node_follow_free(n);
	if (n->desk != NULL) {
		node_isr_free(n);
		node_broker_free(n);
		node_wishes_free(n);
		node_making_free(n);
		node_controller_free(n);
		node_active_free(n);
		node_sessions_free(n);
		node_desk_free(n);
		node_dirs_free(n);
	}
	node_book_free(n);
	node_quotas_free(n);
	node_count_free(n);
	node_calls_free(n);
	node_meter_free(n);
	access_series_free(n->shared.series);
	node_delegated_free(n);
	node_txn_close(n);
	node_lag_close(n);
	node_share_close(n);
	if (n->core != NULL)
		core_free(n->core);
	node_txn_free(n);
	for (uint32_t i = 0; i < n->dirs; i++)
		st_dir_free(n->dir[i]);
	rk_mem_put(n->dir);
	rk_mem_put(n->dir_opened);
	if (n->image != NULL)
		meta_free(n->image);
	node_links_free(n);
	node_who_close(n);
	node_tickets_close(n);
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
	rk_say(RK_INFO, "The configuration was read again: %" PRIu32 " keys changed.", changed);
	if (node_broker_loaded(n)) {
		meta_view_begin(n->image, &v);
		core_reconfigure(n->core, &v);
		meta_view_end(&v);
	}
	rk_arena_free(&a);
}
