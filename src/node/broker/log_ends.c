/* log_ends.c - reports this broker's replicas of leaderless partitions to the controller (src/meta/election/compare.h).
 *
 * A round visits every partition, in as many requests as it takes. Rounds repeat while a partition has no leader, which
 * covers lost requests and new controllers.
 * They also name the partitions whose leader epoch has gone back (src/core/replication/rollback.h). */
#include "base/mem.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/report_log_ends.h"
#include "src/core/replication/follow.h"
#include "src/core/replication/log_report.h"
#include "src/core/replication/rollback.h"
#include "src/node/broker/broker.h"
#include "src/node/broker/broker_in.h"

enum {
	PARTITIONS_MAX = 1000, /* in one request */
	BUILD_MS = 20,         /* opening logs blocks the event loop */
	FIRST_PAUSE_MS = 20,
	PAUSE_MAX_MS = 500,
	DEFER_MS = 2000,
	TIMEOUT_MS = 5000,
	ARENA_MAX = 16 << 20,
};

struct node_log_ends {
	struct node *node;
	struct node_ask ask;
	struct rk_timer timer;
	struct rk_arena arena;
	struct kp_report_log_ends_req request;
	uint64_t place; /* the round's next topic, for core_topic_from */
	uint32_t index; /* its next partition */
	bool in_round;
	bool found;     /* the round has met a leaderless partition */
	bool changed;   /* a partition may have lost its leader since the round began */
	bool unsupported; /* by the last controller: requests have no reports until one accepts them */
	int64_t pause_ms;
	int64_t first_round_ms;
};

static enum meta_log_trust
trust_at_start(const struct node *n)
{
	if (n->broker->previous_epoch < 0 || n->broker->previous_epoch < n->broker->replaced_epoch)
		return META_LOG_LOST;
	return n->previous_epoch >= 0 ? META_LOG_TRUSTED : META_LOG_CRASHED;
}

int64_t
node_clean_shutdown_epoch(struct node *n)
{
	if (n->shared.broker_epoch < 0 || trust_at_start(n) == META_LOG_TRUSTED)
		return n->shared.broker_epoch;
	return !n->logs_loaded || core_has_unconfirmed_replica(n->core) ? -1 : n->shared.broker_epoch;
}

static void
add_partition(struct node_log_ends *x, struct core_partition *p)
{
	enum meta_log_trust trust = trust_at_start(x->node);
	struct meta_log_report log;

	/* A clean start of the cluster should read no records, and the electable replicas do not need this report then. */
	if (trust == META_LOG_TRUSTED && !p->follow->electable && rk_now(x->node->env) - x->first_round_ms < DEFER_MS)
		return;
	if (!core_log_report(p, trust, &log))
		return;
	if (log.epochs > 0 && log.epoch[0].epoch > p->leader_epoch)
		(void)core_require_log_epoch(p);
	if (x->request.partitions.at == NULL)
		x->request.partitions.at = rk_arena_get(&x->arena, PARTITIONS_MAX, sizeof *x->request.partitions.at);
	struct kp_report_log_ends_req_partitions_epochs *epoch = rk_arena_get(&x->arena, META_REPORT_EPOCHS, sizeof *epoch);
	if (x->arena.over)
		return;
	for (int32_t i = 0; i < log.epochs; i++) {
		epoch[i].epoch = log.epoch[i].epoch;
		epoch[i].start_offset = log.epoch[i].start;
		epoch[i].id = log.epoch[i].id;
	}
	x->request.partitions.at[x->request.partitions.len++] = (struct kp_report_log_ends_req_partitions){
		.topic_id = p->topic->id, .partition_index = p->index, .leader_epoch = p->leader_epoch, .trust = (int8_t)log.trust,
		.high_watermark = log.high, .end_offset = log.end, .epochs = { epoch, log.epochs }, .log_start = log.start,
		.deleted_below = log.deleted, .former_high = log.former_high, .incomplete = log.incomplete };
}

static void
add_outdated(struct node_log_ends *x, const struct core_partition *p)
{
	if (x->request.outdated.at == NULL)
		x->request.outdated.at = rk_arena_get(&x->arena, PARTITIONS_MAX, sizeof *x->request.outdated.at);
	if (!x->arena.over)
		x->request.outdated.at[x->request.outdated.len++] = (struct kp_report_log_ends_req_outdated){
			.topic_id = p->topic->id, .partition_index = p->index, .min_epoch = p->status.min_epoch };
}

static bool
needs_election(const struct core_partition *p)
{
	return p->replicas > 1 && p->leader < 0;
}

/* True if the round has further partitions. */
static bool
build_request(struct node_log_ends *x)
{
	struct node *n = x->node;
	int64_t until_ns = rk_now_ns(n->env) + BUILD_MS * INT64_C(1000000);
	struct core_topic *t;

	x->request = (struct kp_report_log_ends_req){ .broker_id = n->conf->node_id, .broker_epoch = n->shared.broker_epoch };
	for (uint64_t next = x->place; (t = core_topic_from(n->core, &next)) != NULL; x->place = next, x->index = 0)
		while (x->index < t->partitions) {
			struct core_partition *p = t->partition[x->index++];
			if (p == NULL || (!needs_election(p) && !core_epoch_outdated(p)))
				continue;
			x->found = true;
			if (needs_election(p) && !x->unsupported)
				add_partition(x, p);
			if (core_epoch_outdated(p))
				add_outdated(x, p);
			if (x->request.partitions.len + x->request.outdated.len >= PARTITIONS_MAX || rk_now_ns(n->env) >= until_ns)
				return true;
		}
	return false;
}

static void
schedule_next(struct node_log_ends *x)
{
	struct node *n = x->node;

	rk_arena_free(&x->arena);
	rk_arena_init(&x->arena, ARENA_MAX);
	if (x->in_round || x->found)
		rk_timer_set(&n->timers, &x->timer, rk_now(n->env) + (x->in_round ? 1 : x->pause_ms));
}

static void
concede_epochs(struct node_log_ends *x)
{
	for (int32_t i = 0; i < x->request.outdated.len; i++) {
		const struct kp_report_log_ends_req_outdated *sent = &x->request.outdated.at[i];
		struct core_partition *p = core_partition(core_topic_of(x->node->core, sent->topic_id), sent->partition_index);
		if (p != NULL && core_epoch_outdated(p))
			core_concede_epoch(p);
	}
}

static void
on_response(struct node_ask *ask, enum rk_err err, const void *response, int16_t version)
{
	struct node_log_ends *x = rk_of(ask, struct node_log_ends, ask);
	const struct kp_report_log_ends_res *res = response;

	(void)version;
	if (err == RK_UNSUPPORTED_VERSION || (err == RK_OK && res->error_code == 0 && !res->raises_epochs))
		concede_epochs(x);
	if (err == RK_UNSUPPORTED_VERSION) { /* Kafka and earlier releases elect without reports */
		x->unsupported = true;
	} else if (err == RK_OK && x->unsupported) {
		x->unsupported = false;
		x->changed = true;
	}
	schedule_next(x);
}

static void
send_request(struct rk_timer *t, int64_t now_ms)
{
	struct node_log_ends *x = rk_of(t, struct node_log_ends, timer);

	x->first_round_ms = rk_min(x->first_round_ms, now_ms);
	if (x->node->stopping || x->node->failed)
		return;
	if (!x->in_round) {
		x->pause_ms = x->changed ? FIRST_PAUSE_MS : rk_min(2 * x->pause_ms, PAUSE_MAX_MS);
		x->place = x->index = 0;
		x->found = x->changed = false;
	}
	x->in_round = build_request(x);
	if (x->request.partitions.len > 0 || x->request.outdated.len > 0 || (x->unsupported && x->found))
		node_desk_ask(x->node, &x->ask, KP_REPORT_LOG_ENDS, 0, 0, &x->request, TIMEOUT_MS);
	else
		schedule_next(x);
}

void
node_log_ends_end_of_turn(struct node *n)
{
	struct node_log_ends *x = n->broker->log_ends;

	if (n->ready && core_take_outdated(n->core))
		x->changed = true;
	if (x->changed && n->ready && !n->stopping && !n->failed && !x->in_round && !node_ask_busy(&x->ask))
		rk_timer_set(&n->timers, &x->timer, rk_min(x->timer.at_ms, rk_now(n->env)));
}

void
node_log_ends_on_snapshot(struct node *n)
{
	n->broker->log_ends->changed = true;
	node_log_ends_end_of_turn(n); /* the quorum can commit after that hook has run */
}

void
node_log_ends_on_record(struct node *n, int16_t type, const void *record)
{
	const struct kp_partition_change_record *change = record;
	const struct kp_partition_record *partition = record;

	if ((type == KP_PARTITION_CHANGE_RECORD && (change->leader == -1 || change->replicas.len > 0))
	    || (type == KP_PARTITION_RECORD && partition->leader == -1))
		node_log_ends_on_snapshot(n);
}

bool
node_log_ends_open(struct node *n)
{
	struct node_log_ends *x = n->broker->log_ends = rk_new(struct node_log_ends);

	x->node = n;
	x->changed = true;
	x->first_round_ms = INT64_MAX;
	x->timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = send_request, .work = RK_WORK_REPLICATION };
	node_ask_init(&x->ask, on_response);
	rk_arena_init(&x->arena, ARENA_MAX);
	return true;
}

void
node_log_ends_close(struct node *n)
{
	struct node_log_ends *x = n->broker->log_ends;

	node_desk_forget(n, &x->ask);
	rk_timer_stop(&n->timers, &x->timer);
	rk_arena_free(&x->arena);
	rk_mem_put(x);
	n->broker->log_ends = NULL;
}
