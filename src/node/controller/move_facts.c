/* move_facts.c - what repair and balancing know beyond the metadata: since when each broker is away, its free space,
 * the sizes of partitions, and the reasons of own moves.
 *
 * Absence is measured on this node's monotonic clock, from its activation at the earliest. A failover or a wrong wall
 * clock can therefore delay a repair, but never start one early. */
#include "base/mem.h"
#include "protocol/gen/report_log_dirs.h"
#include "src/node/controller/moves.h"
#include "src/node/inside.h"

enum { IDLE_REPORT_MS = 5000, BALANCE_REPORT_MS = 10000, MOVING_REPORT_MS = 2000, FRESH_MS = 30000,
    ARENA_MAX = 16 << 20 };
static const int64_t bytes_max = INT64_C(1) << 56, partition_bytes_max = INT64_C(1) << 46; /* no sum overflows */

struct topic {
	struct rk_node node;
	struct rk_uuid id;
	int32_t partitions;
	struct node_move_size *size;
};

static uint64_t
hash_of(struct rk_uuid topic, int32_t partition)
{
	return (rk_get64(topic.id) ^ rk_get64(topic.id + 8)) + (uint32_t)partition * UINT64_C(0x9e3779b97f4a7c15);
}

bool
node_moves_paused(const struct node_moves *m)
{
	return meta_maintenance_date(m->node->env) < m->node->conf->rookery_maintenance_until_ms;
}

/* --- brokers */

struct node_move_broker *
node_moves_broker(struct node_moves *m, int32_t id)
{
	for (uint32_t i = 0; i < m->brokers; i++)
		if (m->broker[i].id == id)
			return &m->broker[i];
	struct node_move_broker *b = rk_mem_room((void **)&m->broker, m->brokers++, &m->broker_cap, sizeof *b);
	*b = (struct node_move_broker){ .id = id, .rack = -1, .epoch = -1, .fenced = true, .away_ms = rk_now(m->node->env),
		.failed_ms = INT64_MAX, .reported_ms = RK_LONG_AGO, .relieved_ms = RK_LONG_AGO };
	return b;
}

static int32_t
rack_index(struct node_moves *m, struct rk_str name)
{
	uint32_t i = 0;

	if (name.len <= 0)
		return -1;
	while (i < m->racks && !rk_str_is(name, m->rack[i]))
		i++;
	if (i == m->racks)
		*(char **)rk_mem_room((void **)&m->rack, m->racks++, &m->rack_cap, sizeof *m->rack) =
		    rk_mem_str(name.at, (size_t)name.len);
	return (int32_t)i;
}

static void
read_broker(struct node_moves *m, const struct kp_register_broker_record *r)
{
	struct node_move_broker *b = node_moves_broker(m, r->broker_id);

	if (b->epoch != r->broker_epoch) { /* its disks may be new */
		b->reported_ms = RK_LONG_AGO;
		b->failed_ms = INT64_MAX;
	}
	b->epoch = r->broker_epoch;
	b->rack = rack_index(m, r->rack);
	b->registered = true;
	b->fenced = r->fenced;
	b->active = !r->fenced && !r->in_controlled_shutdown;
	b->dirs = (int32_t)rk_max(r->log_dirs.len, 0);
	b->dir = rk_mem_grow(b->dir, ((size_t)b->dirs + 1) * sizeof *b->dir);
	for (int32_t i = 0; i < b->dirs; i++)
		b->dir[i] = r->log_dirs.at[i];
}

void
node_moves_read_brokers(struct node_moves *m)
{
	struct kp_register_broker_record r;
	struct meta_view v;
	struct rk_arena a;

	m->changes++;
	m->changed_ms = rk_now(m->node->env);
	m->registered = 0;
	for (struct node_move_broker *b = m->broker; b < m->broker + m->brokers; b++) {
		b->registered = b->active = false;
		b->fenced = true;
	}
	rk_arena_init(&a, ARENA_MAX);
	meta_view_begin(m->node->image, &v);
	for (int64_t from = 0; meta_broker_next(&v, from, &a, &r); from = (int64_t)r.broker_id + 1, rk_arena_reset(&a)) {
		read_broker(m, &r);
		m->registered++;
	}
	meta_view_end(&v);
	rk_arena_free(&a);
	for (struct node_move_broker *b = m->broker; b < m->broker + m->brokers; b++)
		b->away_ms = b->fenced ? rk_min(b->away_ms, m->changed_ms) : INT64_MAX;
}

int64_t
node_moves_down_ms(struct node_moves *m, const struct kp_partition_record *r, int32_t index)
{
	struct node_move_broker *b = node_moves_broker(m, r->replicas.at[index]);

	if (b->fenced)
		return b->away_ms;
	if (index >= r->directories.len || meta_directory_online(b->dir, b->dirs, r->directories.at[index]))
		return INT64_MAX;
	b->failed_seen = true;
	return b->failed_ms = rk_min(b->failed_ms, rk_now(m->node->env));
}

bool
node_moves_is_lost(const struct node_moves *m, int64_t down_ms)
{
	int64_t delay_ms = m->node->conf->rookery_repair_delay_ms;

	return down_ms != INT64_MAX && delay_ms >= 0 && rk_now(m->node->env) - down_ms >= delay_ms;
}

/* --- reports. Those of a large cluster are rarer, and so stay fresh for longer. */

static int64_t
extra_interval_ms(const struct meta_view *v)
{
	return (int64_t)meta_partitions_count(v) / 4;
}

static int64_t
fresh_ms(const struct meta_view *v)
{
	return FRESH_MS + 4 * extra_interval_ms(v);
}

bool
node_moves_reports(const struct node_moves *m, const struct meta_view *v, const struct node_move_broker *b)
{
	return rk_now(m->node->env) - b->reported_ms < fresh_ms(v);
}

static struct topic *
find_topic(const struct node_moves *m, struct rk_uuid id)
{
	for (struct rk_node *n = rk_map_first(&m->topics, hash_of(id, 0)); n != NULL; n = rk_map_next(n))
		if (rk_uuid_eq(rk_of(n, struct topic, node)->id, id))
			return rk_of(n, struct topic, node);
	return NULL;
}

const struct node_move_size *
node_moves_size(const struct node_moves *m, const struct meta_view *v, const struct kp_partition_record *r)
{
	const struct topic *t = find_topic(m, r->topic_id);

	if (t == NULL || r->partition_id >= t->partitions
	    || rk_now(m->node->env) - t->size[r->partition_id].sized_ms >= fresh_ms(v))
		return NULL;
	return &t->size[r->partition_id];
}

int64_t
node_moves_left_bytes(const struct node_move_size *s, int32_t broker)
{
	return s == NULL ? 0 : rk_max(s->bytes - (s->copier == broker ? s->copied_bytes : 0), 0);
}

static struct node_move_size *
make_size(struct node_moves *m, const struct meta_view *v, const struct kp_partition_record *r)
{
	struct topic *t = find_topic(m, r->topic_id);
	struct meta_topic topic;

	if (t == NULL) {
		t = rk_new(struct topic);
		t->id = r->topic_id;
		rk_map_add(&m->topics, &t->node, hash_of(t->id, 0));
	}
	if (r->partition_id >= t->partitions) {
		int32_t count = (int32_t)rk_max(meta_topic_of(v, t->id, &topic) ? topic.partitions : 0, r->partition_id + 1);
		t->size = rk_mem_grow(t->size, (size_t)count * sizeof *t->size);
		while (t->partitions < count)
			t->size[t->partitions++] = (struct node_move_size){ .sized_ms = RK_LONG_AGO, .copier = -1,
				.stalled_until_ms = RK_LONG_AGO };
	}
	return &t->size[r->partition_id];
}

/* A partition has its leader's size. A follower's stands in for a leader that does not report, such as Kafka.
 * Of the replicas outside the ISR, one is followed: the target of a move, if there is one. */
static void
note_size(struct node_moves *m, const struct meta_view *v, const struct kp_partition_record *r, int32_t id,
    int64_t bytes, bool full)
{
	struct node_move_size *s = make_size(m, v, r);
	int64_t now_ms = rk_now(m->node->env);

	if (META_LISTED(r->isr, id)) {
		if (r->leader == id || now_ms - s->sized_ms >= fresh_ms(v) / 2) {
			s->bytes = bytes;
			s->sized_ms = now_ms;
		}
		s->copier = s->copier == id ? -1 : s->copier;
	} else if (META_LISTED(r->replicas, id) && (s->copier == id || !META_LISTED(r->replicas, s->copier)
	    || META_LISTED(r->isr, s->copier) || now_ms - s->copied_ms >= fresh_ms(v)
	    || (node_moves_is_copying(r, id) && !node_moves_is_copying(r, s->copier)))) {
		s->bytes_per_s = s->copier == id ? rk_max(bytes - s->copied_bytes, 0) * 1000 / rk_max(now_ms - s->copied_ms, 1) : 0;
		s->copier = id;
		s->copier_full = full;
		s->copied_bytes = bytes;
		s->copied_ms = now_ms;
	}
}

enum rk_err
node_moves_on_report(struct api_call *c, const struct kp_report_log_dirs_req *q, struct kp_report_log_dirs_res *res)
{
	struct node *n = rk_of(c->shared, struct node, shared);
	struct node_moves *m = n->moves;
	struct meta_plan *p = c->plan;
	struct kp_register_broker_record registration;
	struct kp_partition_record r;

	res->interval_ms = MOVING_REPORT_MS;
	if (m->epoch < 0) /* it is about to become active */
		return RK_OK;
	if (!meta_broker(&p->view, q->broker_id, p->arena, &registration) || registration.broker_epoch != q->broker_epoch)
		return RK_STALE_BROKER_EPOCH;
	if (q->total_bytes < 0 || q->free_bytes < 0 || q->replica_bytes_max < 0)
		return RK_INVALID_REQUEST;
	struct node_move_broker *b = node_moves_broker(m, q->broker_id);
	b->reported_ms = rk_now(n->env);
	b->total_bytes = rk_min(q->total_bytes, bytes_max);
	b->free_bytes = rk_min(q->free_bytes, b->total_bytes);
	b->replica_bytes_max = rk_min(q->replica_bytes_max, b->free_bytes);
	b->landed_bytes = 0;
	p->examined += (uint32_t)rk_max(q->partitions.len, 0);
	for (int32_t i = 0; i < q->partitions.len; i++, rk_arena_reset(p->work)) {
		const struct kp_report_log_dirs_req_partitions *x = &q->partitions.at[i];
		if (x->size_bytes >= 0 && meta_partition(&p->view, x->topic_id, x->partition_index, p->work, &r))
			note_size(m, &p->view, &r, q->broker_id, rk_min(x->size_bytes, partition_bytes_max), x->dir_full);
	}
	bool urgent = m->near_repair || meta_moving_count(&p->view) > 0;
	res->wanted = urgent || n->conf->rookery_balance_enable;
	res->interval_ms = !res->wanted ? IDLE_REPORT_MS
	    : (int32_t)((urgent ? MOVING_REPORT_MS : BALANCE_REPORT_MS) + extra_interval_ms(&p->view));
	return RK_OK;
}

void
node_moves_forget_topic(struct node_moves *m, struct rk_uuid id)
{
	struct topic *t = find_topic(m, id);

	if (t == NULL)
		return;
	rk_map_del(&m->topics, &t->node);
	rk_mem_put(t->size);
	rk_mem_put(t);
}

/* --- own moves */

struct node_move *
node_moves_find(const struct node_moves *m, const struct kp_partition_record *r)
{
	for (struct rk_node *n = rk_map_first(&m->own, hash_of(r->topic_id, r->partition_id)); n != NULL; n = rk_map_next(n)) {
		struct node_move *x = rk_of(n, struct node_move, node);
		if (x->place.partition == r->partition_id && rk_uuid_eq(x->place.topic, r->topic_id))
			return x;
	}
	return NULL;
}

struct node_move *
node_moves_track(struct node_moves *m, const struct kp_partition_record *r, enum meta_move_reason reason)
{
	struct node_move *x = node_moves_find(m, r);
	struct topic *t = find_topic(m, r->topic_id);

	if (x == NULL) {
		x = rk_new(struct node_move);
		x->place = (struct meta_place_of){ r->topic_id, r->partition_id };
		rk_map_add(&m->own, &x->node, hash_of(r->topic_id, r->partition_id));
		rk_list_add(&m->all, &x->link);
	}
	if (t != NULL && r->partition_id < t->partitions) /* what is known may be of an earlier copy */
		t->size[r->partition_id].copier = -1;
	x->progress.watched = false;
	x->reason = reason;
	x->held_until_ms = 0;
	x->from = x->to = -1;
	for (int32_t i = 0; i < r->replicas.len; i++) {
		int32_t id = r->replicas.at[i];
		if (META_LISTED(r->adding_replicas, id) != META_LISTED(r->removing_replicas, id))
			*(META_LISTED(r->adding_replicas, id) ? &x->to : &x->from) = id;
	}
	return x;
}

enum meta_copy_state
node_moves_judge(struct node_moves *m, const struct meta_view *v, const struct kp_partition_record *r,
    struct node_move *x)
{
	int64_t now_ms = rk_now(m->node->env), limit_ms = rk_max(node_survey_patience_ms(m), 2 * fresh_ms(v));
	struct node_move_size *s = make_size(m, v, r);
	int32_t target = node_moves_is_copying(r, s->copier) ? s->copier : -1;

	for (int32_t i = 0; i < r->adding_replicas.len && target < 0; i++)
		target = node_moves_is_copying(r, r->adding_replicas.at[i]) ? r->adding_replicas.at[i] : -1;
	if (target < 0 || r->leader < 0 || node_moves_size(m, v, r) == NULL) {
		x->progress.watched = false;
		return META_COPY_GAINS;
	}
	enum meta_copy_state state = meta_note_progress(&x->progress, s->copier == target ? s->copied_bytes : 0,
	    node_moves_left_bytes(s, target), now_ms, limit_ms);
	if (state != META_COPY_GAINS) {
		s->stalled_reason = (uint8_t)x->reason;
		s->stalled_on = target;
		s->stalled_until_ms = now_ms + limit_ms;
	}
	return state;
}

void
node_moves_untrack(struct node_moves *m, struct node_move *x)
{
	rk_map_del(&m->own, &x->node);
	rk_list_del(&x->link);
	rk_mem_put(x);
}

void
node_moves_forget_facts(struct node_moves *m)
{
	for (struct rk_node *n = rk_map_walk(&m->topics, NULL), *next; n != NULL; n = next) {
		next = rk_map_walk(&m->topics, n);
		node_moves_forget_topic(m, rk_of(n, struct topic, node)->id);
	}
	while (!rk_list_empty(&m->all))
		node_moves_untrack(m, rk_of(m->all.next, struct node_move, link));
	while (m->brokers > 0)
		rk_mem_put(m->broker[--m->brokers].dir);
	while (m->racks > 0)
		rk_mem_put(m->rack[--m->racks]);
}
