/* dir_reports.c - ReportLogDirs: tells the active controller this broker's free space and, when it wants them,
 * the sizes
 * of the replicas. The broker sends them, because a dedicated controller has no credentials for a broker's listeners.
 * The only broker of a cluster sends nothing and has no timer. */
#include "base/mem.h"
#include "base/sched/sched.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/report_log_dirs.h"
#include "src/meta/balance/decide.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/senders/senders.h"

enum { PARTITIONS_MAX = 1000, START_MS = 500, RETRY_MS = 5000, INTERVAL_MAX_MS = 600000, TIMEOUT_MS = 30000 };

struct node_dir_reports {
	struct node *node;
	struct node_ask ask;
	struct rk_timer timer;
	struct kp_report_log_dirs_req request;
	bool wanted, more; /* the controller wants sizes; this report has further ones */
	uint64_t place;    /* the next topic, for core_topic_from */
	uint32_t index;    /* its next partition */
	bool full[UINT8_MAX + 1]; /* for each directory */
};

static bool
has_other_brokers(struct node *n)
{
	struct kp_register_broker_record b;
	struct meta_view v;
	struct rk_arena a;

	rk_arena_init(&a, 1u << 20);
	meta_view_begin(n->image, &v);
	bool found = meta_broker_next(&v, 0, &a, &b) && meta_broker_next(&v, (int64_t)b.broker_id + 1, &a, &b);
	meta_view_end(&v);
	rk_arena_free(&a);
	return found;
}

static void
measure_space(struct node_dir_reports *x)
{
	struct node *n = x->node;
	struct kp_report_log_dirs_req *q = &x->request;
	struct rk_space *space = rk_mem_get((core_dirs(n->core) + 1) * sizeof *space);
	uint32_t count = 0;

	q->replica_bytes_max = 0;
	for (uint32_t i = 0; i < core_dirs(n->core); i++) {
		struct st_dir *d = core_dir(n->core, i);
		struct rk_space s;
		bool known = !st_dir_failed(d) && rk_space_of(n->env, st_dir_path(d), &s) == RK_OK;
		x->full[i] = known && meta_room_below(s.total_bytes, s.free_bytes, META_DISK_FULL) < 0;
		if (!known || conf_cordoned(n->conf, st_dir_path(d)))
			continue;
		space[count++] = s;
		q->replica_bytes_max = rk_max(q->replica_bytes_max, meta_room_below(s.total_bytes, s.free_bytes, META_DISK_REPAIR));
	}
	struct rk_space sum = meta_even_space(space, count);
	q->total_bytes = sum.total_bytes;
	q->free_bytes = sum.free_bytes;
	rk_mem_put(space);
}

/* True if partitions are left. A size that is not in memory takes file operations, so time is limited too. */
static bool
list_sizes(struct node_dir_reports *x)
{
	struct node *n = x->node;
	struct kp_report_log_dirs_req *q = &x->request;
	struct rk_slice slice = { 0 };
	struct core_topic *t;

	if (q->partitions.at == NULL)
		q->partitions.at = rk_mem_get(PARTITIONS_MAX * sizeof *q->partitions.at);
	for (uint64_t next = x->place; (t = core_topic_from(n->core, &next)) != NULL; x->place = next, x->index = 0)
		while (x->index < t->partitions) {
			struct core_partition *p = t->partition[x->index++];
			if (p == NULL || core_offline(p))
				continue;
			q->partitions.at[q->partitions.len++] = (struct kp_report_log_dirs_req_partitions){
				.topic_id = t->id, .partition_index = p->index, .size_bytes = core_bytes(p),
				.dir_full = x->full[p->dir] };
			if (q->partitions.len == PARTITIONS_MAX || !rk_slice_more(&n->timers, &slice, RK_WORK_NODE))
				return true;
		}
	return false;
}

static void
on_response(struct node_ask *ask, enum rk_err err, const void *response, int16_t version)
{
	struct node_dir_reports *x = rk_of(ask, struct node_dir_reports, ask);
	const struct kp_report_log_dirs_res *res = response;
	bool accepted = err == RK_OK && res->error_code == 0, wanted = accepted && res->wanted;
	int64_t pause_ms = accepted ? rk_max(rk_min(res->interval_ms, INTERVAL_MAX_MS), START_MS) : RETRY_MS;

	(void)version;
	x->more &= wanted;
	if (x->more || (wanted && !x->wanted))
		pause_ms = 1;
	x->wanted = wanted;
	rk_timer_set(&x->node->timers, &x->timer, rk_now(x->node->env) + pause_ms);
}

static void
send_request(struct rk_timer *t, int64_t now_ms)
{
	struct node_dir_reports *x = rk_of(t, struct node_dir_reports, timer);
	struct node *n = x->node;

	if (n->stopping || n->failed || !has_other_brokers(n))
		return;
	if (!n->ready) {
		rk_timer_set(&n->timers, t, now_ms + START_MS);
		return;
	}
	if (!x->more) {
		x->place = x->index = 0;
		measure_space(x);
	}
	x->request.broker_id = n->conf->node_id;
	x->request.broker_epoch = n->shared.broker_epoch;
	x->request.partitions.len = 0;
	x->more = x->wanted && list_sizes(x);
	node_desk_ask(n, &x->ask, KP_REPORT_LOG_DIRS, 0, 0, &x->request, TIMEOUT_MS);
}

void
node_dir_reports_on_snapshot(struct node *n)
{
	struct node_dir_reports *x = n->dir_reports;

	if (x->timer.at_ms == INT64_MAX && !node_ask_busy(&x->ask) && has_other_brokers(n))
		rk_timer_set(&n->timers, &x->timer, rk_now(n->env) + START_MS);
}

void
node_dir_reports_on_record(struct node *n, int16_t type, const void *record)
{
	(void)record;
	if (type == KP_REGISTER_BROKER_RECORD)
		node_dir_reports_on_snapshot(n);
}

bool
node_dir_reports_open(struct node *n)
{
	struct node_dir_reports *x = n->dir_reports = rk_new(struct node_dir_reports);

	x->node = n;
	x->timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = send_request, .work = RK_WORK_NODE };
	node_ask_init(&x->ask, on_response);
	return true;
}

void
node_dir_reports_close(struct node *n)
{
	struct node_dir_reports *x = n->dir_reports;

	node_desk_forget(n, &x->ask);
	rk_timer_stop(&n->timers, &x->timer);
	rk_mem_put(x->request.partitions.at);
	rk_mem_put(x);
	n->dir_reports = NULL;
}
