/* counts.c - counts brokers and unhealthy partitions in the metadata image.
 *
 * A pass runs only when a request needs it and a relevant record has arrived since the last pass. It reads a bounded
 * number of partitions in each event loop iteration. Changes during a pass are counted by the next one. */
#include "base/mem.h"
#include "src/meta/min_isr.h"
#include "src/meta/racks/racks.h"
#include "src/node/health/state.h"

enum { STEP_WORK = 1000, TOPIC_WORK = 2, ARENA_MAX = 16 << 20 };

static void
count_partition(struct node_health_counts *c, const struct kp_partition_record *p, int32_t min_isr,
    bool under_min_racks)
{
	c->partitions++;
	if (p->leader < 0) {
		c->offline++;
		return;
	}
	c->under_replicated += p->isr.len < p->replicas.len;
	c->under_min_isr += p->isr.len < rk_min(conf_min_isr(min_isr, meta_replication_factor(p)), p->replicas.len);
	c->under_min_racks += under_min_racks;
}

/* True: there are more partitions. */
static bool
count_partitions(struct node_health *h, const struct meta_view *v, struct rk_arena *a)
{
	int32_t usual = conf_min_isr_of_node(h->node->conf);
	int32_t work = STEP_WORK;
	struct kp_partition_record p;
	struct meta_topics walk;
	bool more = meta_topics_begin(&walk, v, rk_str_of(h->topic));

	if (more && !rk_str_is(walk.topic.name, h->topic)) /* the topic was deleted between two steps */
		h->partition = 0;
	for (; more; more = meta_topics_next(&walk), h->partition = 0, work -= TOPIC_WORK) {
		int32_t min_isr = meta_min_isr_set(v, walk.topic.name, usual);
		int32_t racks = meta_min_racks(v, walk.topic.name, h->node->conf->min_insync_racks);
		for (; h->partition < walk.topic.partitions && work > 0; h->partition++, work--, rk_arena_reset(a))
			if (meta_partition(v, walk.topic.id, h->partition, a, &p))
				count_partition(&h->partial, &p, min_isr, meta_under_min_racks(v, &p, racks));
		if (h->partition < walk.topic.partitions) {
			rk_str_copy(h->topic, sizeof h->topic, walk.topic.name);
			break;
		}
	}
	meta_topics_end(&walk);
	return more;
}

static void
count_brokers(struct node_health_counts *c, const struct meta_view *v, struct rk_arena *a)
{
	struct kp_register_broker_record b;

	for (int64_t from = 0; meta_broker_next(v, from, a, &b); from = (int64_t)b.broker_id + 1, rk_arena_reset(a)) {
		c->brokers++;
		if (b.fenced && c->fenced < NODE_HEALTH_IDS_MAX)
			c->fenced_id[c->fenced] = b.broker_id;
		c->fenced += b.fenced;
	}
}

static void
step(struct rk_timer *t, int64_t now_ms)
{
	struct node_health *h = rk_of(t, struct node_health, timer);
	struct meta_view v;
	struct rk_arena a;

	rk_arena_init(&a, ARENA_MAX);
	meta_view_begin(h->node->image, &v);
	bool more = count_partitions(h, &v, &a);
	if (!more)
		count_brokers(&h->partial, &v, &a);
	meta_view_end(&v);
	rk_arena_free(&a);
	if (more) {
		rk_timer_set(&h->node->timers, t, now_ms);
		return;
	}
	h->counts = h->partial;
	while (!rk_list_empty(&h->waits)) {
		struct node_health_wait *w = rk_of(h->waits.next, struct node_health_wait, link);
		rk_list_del(&w->link);
		w->done(w);
	}
}

void
node_health_refresh(struct node *n, struct node_health_wait *w)
{
	struct node_health *h = n->health;
	bool running = h->timer.at_ms != INT64_MAX;

	rk_list_init(&w->link);
	if (n->ended || (!running && !h->changed)) {
		w->done(w);
		return;
	}
	rk_list_add(&h->waits, &w->link);
	if (running)
		return;
	h->changed = false;
	h->partial = (struct node_health_counts){ 0 };
	h->topic[0] = '\0';
	h->partition = 0;
	step(&h->timer, rk_now(n->env));
}

/* A starting broker is ready a moment before its image has the record that unfences it. That is not a failure, so only
 * a change to fenced counts. */
static void
note_fencing(struct node *n)
{
	struct node_health *h = n->health;

	if (!n->conf->is_broker)
		return;
	struct node_seen own = node_broker_seen(n, n->conf->node_id);
	bool fenced = own.fenced || own.epoch < 0;
	if (fenced != h->fenced_in_image)
		h->fenced = fenced && n->ready;
	h->fenced_in_image = fenced;
}

void
node_health_on_record(struct node *n, int16_t type, const void *record)
{
	(void)record;
	switch (type) {
	case KP_REGISTER_BROKER_RECORD:
	case KP_UNREGISTER_BROKER_RECORD:
	case KP_FENCE_BROKER_RECORD:
	case KP_UNFENCE_BROKER_RECORD:
	case KP_BROKER_REGISTRATION_CHANGE_RECORD:
		note_fencing(n);
		n->health->changed = true;
		break;
	case KP_PARTITION_RECORD:
	case KP_PARTITION_CHANGE_RECORD:
	case KP_REMOVE_TOPIC_RECORD:
	case KP_CONFIG_RECORD:
	case KP_END_TRANSACTION_RECORD:
		n->health->changed = true;
		break;
	default:
		break;
	}
}

void
node_health_on_snapshot(struct node *n)
{
	note_fencing(n);
	n->health->changed = true;
}

bool
node_health_open(struct node *n)
{
	struct node_health *h = rk_new(struct node_health);

	h->node = n;
	h->timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = step, .work = RK_WORK_NODE };
	rk_list_init(&h->waits);
	n->health = h;
	return true;
}

void
node_health_close(struct node *n)
{
	struct node_health *h = n->health;

	while (!rk_list_empty(&h->waits))
		rk_list_del(h->waits.next);
	rk_timer_stop(&n->timers, &h->timer);
	rk_mem_put(h);
	n->health = NULL;
}
