/* move_describe.c - DescribeMoves and metrics: the moves in progress, the queue, and the waits of the last survey. */
#include "base/sheet.h"
#include "protocol/gen/describe_moves.h"
#include "src/node/controller/moves.h"
#include "src/node/inside.h"

enum { LISTED_MAX = 1000, SCRATCH_MAX = 16 << 20, SILENT_MS = 60000 };

static const char *const reasons[] = { [META_MOVE_REPAIR] = "repair", [META_MOVE_DISK] = "disk",
	[META_MOVE_BALANCE] = "balance", [META_MOVE_OTHER] = "other" };

/* The texts end a sentence about a repair, and one about balancing. */
static const struct {
	const char *name;
	bool needs_operator;
	const char *of_repair, *of_balance;
} causes[] = {
	[META_CAUSE_DELAY] = { "delay", false, "rookery.repair.delay.ms has not passed yet",
	    "the brokers are uneven, but that has not lasted long enough yet" },
	[META_CAUSE_DISABLED] = { "disabled", true, "rookery.repair.delay.ms is -1. Start the broker, or drain it" },
	[META_CAUSE_MAINTENANCE] = { "maintenance", false, "moves are paused for maintenance",
	    "moves are paused for maintenance" },
	[META_CAUSE_OUTAGE] = { "outage", true,
	    "more than a third of the brokers are away. Start them, or unregister those that are gone for good",
	    "some replicas are unavailable" },
	[META_CAUSE_BROKERS] = { "brokers", true,
	    "every other broker has a replica already, or is away or cordoned. Start the broker, or add one" },
	[META_CAUSE_RACKS] = { "racks", true,
	    "the replicas would span fewer racks. Start the broker, add one in its rack, or drain it to accept fewer racks" },
	[META_CAUSE_ROOM] = { "room", true,
	    "no other broker would stay below 90% of its disks. Add a broker or disk space, or lower the retention" },
	[META_CAUSE_LEADER] = { "leader", true, "there is no leader to copy from. Start a broker that has a replica" },
	[META_CAUSE_BUSY] = { "busy", false,
	    "somebody else is reassigning them, or has just cancelled their move",
	    "reassignments that somebody else started are in progress" },
	[META_CAUSE_SIZES] = { "sizes", false, "no replica has reported their size yet" },
	[META_CAUSE_STALLED] = { "stalled", true },
};

bool
node_moves_needs_operator(const struct node_moves *m, const struct meta_wait *w)
{
	if (w->cause == META_CAUSE_SIZES)
		return rk_now(m->node->env) - m->changed_ms >= SILENT_MS;
	return (w->reason != META_MOVE_BALANCE || w->cause == META_CAUSE_STALLED) && causes[w->cause].needs_operator;
}

struct rk_str
node_moves_wait_text(const struct node_moves *m, const struct meta_wait *w, struct rk_arena *a)
{
	const struct node_move_broker *b = w->broker < 0 ? NULL : &m->broker[w->broker];
	const char *plural = w->partitions == 1 ? "" : "s";

	if (w->cause == META_CAUSE_STALLED)
		return rk_arena_print(a, "Broker %" PRId32 " has failed to catch up with %" PRId32 " partition%s that it should "
		    "get. Check its log, its disks, its connections to the leaders, and the replication throttles.", b->id,
		    w->partitions, plural);
	if (w->reason == META_MOVE_DISK)
		return rk_arena_print(a, "The disks of broker %" PRId32 " are over %d%% full, and no other broker can take a replica "
		    "and stay below %d%%. Add a broker or disk space, or lower the retention.", b->id, META_DISK_HIGH,
		    META_DISK_TARGET);
	if (w->cause == META_CAUSE_SIZES && b != NULL)
		return rk_arena_print(a, "%s waits, because broker %" PRId32 " has not reported its free space. Kafka and earlier "
		    "releases of rookery never do: upgrade the broker, or use rookery cluster %s.",
		    w->reason == META_MOVE_REPAIR ? "A repair" : "Balancing", b->id,
		    w->reason == META_MOVE_REPAIR ? "drain" : "balance");
	if (w->reason == META_MOVE_BALANCE)
		return rk_arena_print(a, "Balancing waits, because %s.", causes[w->cause].of_balance);
	if (b == NULL)
		return rk_arena_print(a, "The repair of %" PRId32 " partition%s waits, because %s.", w->partitions, plural,
		    causes[w->cause].of_repair);
	return rk_arena_print(a, "The repair of %" PRId32 " partition%s %s broker %" PRId32 " waits, because %s.",
	    w->partitions,
	    plural, b->fenced ? "of" : "in a failed log directory of", b->id, causes[w->cause].of_repair);
}

static int64_t
wait_left_ms(const struct node_moves *m, const struct meta_wait *w, int64_t date_ms)
{
	const struct conf *c = m->node->conf;
	int64_t now_ms = rk_now(m->node->env);

	if (w->cause == META_CAUSE_MAINTENANCE)
		return rk_max(c->rookery_maintenance_until_ms - date_ms, 0);
	if (w->cause != META_CAUSE_DELAY)
		return -1;
	if (w->broker < 0)
		return rk_max(node_survey_patience_ms(m) - (now_ms - rk_min(m->uneven_ms, now_ms)), 0);
	const struct node_move_broker *b = &m->broker[w->broker];
	return rk_max(c->rookery_repair_delay_ms - (now_ms - rk_min(b->fenced ? b->away_ms : b->failed_ms, now_ms)), 0);
}

static void
describe_waits(const struct node_moves *m, struct api_call *c, struct kp_describe_moves_res *res)
{
	res->waits.at = rk_arena_get(&c->arena, m->waits, sizeof *res->waits.at);
	for (const struct meta_wait *w = m->wait; res->waits.at != NULL && w < m->wait + m->waits; w++)
		res->waits.at[res->waits.len++] = (struct kp_describe_moves_res_waits){
			.reason = rk_str_of(reasons[w->reason]), .cause = rk_str_of(causes[w->cause].name),
			.broker_id = w->broker < 0 ? -1 : m->broker[w->broker].id, .partitions = w->partitions,
			.time_left_ms = wait_left_ms(m, w, res->time_ms), .needs_operator = node_moves_needs_operator(m, w),
			.text = node_moves_wait_text(m, w, &c->arena) };
}

void
node_moves_metrics(const struct node *n, struct rk_cluster_row *row)
{
	const struct node_moves *m = n->moves;

	row->moving = m->running;
	row->queued = m->plan == NULL ? 0 : m->plan->s.steps;
	row->move_bytes = (double)(m->moving_bytes + (m->plan == NULL ? 0 : m->plan->s.step_bytes));
	for (const struct meta_wait *w = m->wait; w < m->wait + m->waits; w++) {
		row->repairs_waiting += w->reason == META_MOVE_REPAIR ? w->partitions : 0;
		row->repairs_blocked += w->reason == META_MOVE_REPAIR && node_moves_needs_operator(m, w) ? w->partitions : 0;
	}
}

/* --- moves */

struct listing {
	const struct node_moves *m;
	struct api_call *call;
	struct kp_describe_moves_res *res;
	struct meta_view view;
	int32_t max;
	int64_t bytes_per_s;
};

static int64_t
duration_ms(int64_t bytes, int64_t bytes_per_s)
{
	return bytes_per_s <= 0 || bytes / bytes_per_s > INT32_MAX ? -1
	    : (int64_t)(1000.0 * (double)bytes / (double)bytes_per_s);
}

static bool
list_move(void *arg, const struct kp_partition_record *r)
{
	struct listing *l = arg;
	const struct node_move_size *size = node_moves_size(l->m, &l->view, r);
	const struct node_move *own = node_moves_find(l->m, r);
	int32_t *id = rk_arena_get(&l->call->arena, 2 * (size_t)r->replicas.len, sizeof *id);
	struct kp_describe_moves_res_moves x = { .partition = r->partition_id, .adding = { id, 0 } };
	struct meta_topic topic;

	if (id == NULL || !meta_topic_of(&l->view, r->topic_id, &topic))
		return false;
	x.topic = rk_arena_str(&l->call->arena, topic.name);
	x.removing.at = id + r->replicas.len;
	x.reason = rk_str_of(reasons[meta_mover_of(r) != META_OWN_MOVE ? META_MOVE_OTHER
	    : own != NULL ? own->reason : META_MOVE_BALANCE]);
	for (int32_t i = 0; i < r->replicas.len; i++) {
		int32_t broker = r->replicas.at[i];
		if (META_LISTED(r->removing_replicas, broker))
			x.removing.at[x.removing.len++] = broker;
		else if (META_LISTED(r->adding_replicas, broker))
			x.adding.at[x.adding.len++] = broker;
		x.bytes_left += node_moves_is_copying(r, broker) ? node_moves_left_bytes(size, broker) : 0;
	}
	int64_t bytes_per_s = size != NULL && node_moves_is_copying(r, size->copier) ? size->bytes_per_s : 0;
	l->bytes_per_s += bytes_per_s;
	l->res->bytes_left += x.bytes_left;
	x.time_left_ms = duration_ms(x.bytes_left, bytes_per_s);
	x.bytes_left = size == NULL ? -1 : x.bytes_left;
	l->res->moves.at[l->res->moves.len++] = x;
	return l->res->moves.len < l->max;
}

enum rk_err
node_moves_describe(struct api_call *c, const struct kp_describe_moves_req *q, struct kp_describe_moves_res *res)
{
	struct node *n = rk_of(c->shared, struct node, shared);
	const struct node_moves *m = n->moves;
	struct listing l = { .m = m, .call = c, .res = res };
	struct rk_arena scratch;

	if (m->epoch < 0)
		return RK_NOT_CONTROLLER;
	res->controller_id = n->conf->node_id;
	res->time_ms = meta_maintenance_date(n->env);
	res->repair_delay_ms = n->conf->rookery_repair_delay_ms;
	res->balance_enabled = n->conf->rookery_balance_enable;
	res->paused_until_ms = node_moves_paused(m) ? n->conf->rookery_maintenance_until_ms : 0;
	describe_waits(m, c, res);
	rk_arena_init(&scratch, SCRATCH_MAX);
	meta_view_begin(n->image, &l.view);
	res->moving = (int32_t)meta_moving_count(&l.view);
	l.max = (int32_t)rk_min(res->moving, LISTED_MAX);
	res->moves.at = rk_arena_get(&c->arena, (size_t)l.max, sizeof *res->moves.at);
	if (res->moves.at != NULL && l.max > 0)
		(void)meta_partitions_visit(&l.view, true, &(struct meta_place_of){ .partition = 0 }, &scratch, list_move, &l);
	meta_view_end(&l.view);
	rk_arena_free(&scratch);
	res->moves.len = (int32_t)rk_min(res->moves.len, rk_max(q->max_moves, 0));
	if (res->moving > l.max)
		res->bytes_left = rk_max(res->bytes_left, m->moving_bytes);
	if (m->plan != NULL) {
		res->queued = (int32_t)m->plan->s.steps;
		res->bytes_left += m->plan->s.step_bytes;
	}
	int64_t wave_s = m->wave_ms == INT64_MAX ? 0 : (rk_now(n->env) - m->wave_ms) / 1000;
	res->time_left_ms = duration_ms(res->bytes_left, rk_max(l.bytes_per_s, wave_s > 0 ? m->wave_bytes / wave_s : 0));
	return RK_OK;
}
