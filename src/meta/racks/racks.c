/* racks.c - see racks.h. */
#include "src/meta/racks/racks.h"
#include "base/set.h"
#include "src/config/scope.h"
#include "src/meta/image.h"
#include "src/meta/min_isr.h"

enum { ARENA_MAX = 16 << 20 };

/* A value that only brokers can resolve, such as a placeholder, promises nothing to the controller. */
static int32_t
parse(struct rk_str value)
{
	int64_t n;

	return conf_parse_int(value, &n) && n >= 1 ? (int32_t)n : 1;
}

static int32_t
configured(const struct meta_view *v, int8_t type, struct rk_str resource, int32_t fallback)
{
	struct rk_str text;

	return meta_config(v, type, resource, rk_lit(META_MIN_RACKS), &text) ? parse(text) : fallback;
}

int32_t
meta_min_racks(const struct meta_view *v, struct rk_str topic, int32_t fallback)
{
	return configured(v, META_OF_TOPIC, topic, configured(v, META_OF_BROKER, rk_lit(""), fallback));
}

int32_t
meta_racks_spanned(const struct meta_view *v, const int32_t *broker, int32_t count, int32_t max)
{
	struct kp_register_broker_record b;
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX); /* too low a count would make an ELR unsafe */
	struct rk_set racks = rk_set_make(&a, count);
	for (int32_t i = 0; i < count && (int32_t)racks.count < max; i++)
		if (meta_broker(v, broker[i], &a, &b) && b.rack.len > 0)
			rk_set_add(&racks, b.rack, 0);
	rk_assert(!a.over);
	rk_arena_free(&a);
	return (int32_t)racks.count;
}

bool
meta_under_min_racks(const struct meta_view *v, const struct kp_partition_record *r, int32_t min_racks)
{
	return min_racks > 1 && meta_racks_spanned(v, r->isr.at, r->isr.len, min_racks) < min_racks;
}

/* The effective value would still include a dynamic default that the plan has deleted. */
static int32_t
from_file(const struct conf *c)
{
	const char *text = conf_file_text(c, META_MIN_RACKS);

	return text == NULL ? 1 : parse(rk_str_of(text));
}

bool
meta_loses_racks(const struct meta_plan *p, struct rk_str topic, const int32_t *current, int32_t currents,
    const int32_t *target, int32_t targets)
{
	const struct meta_view *v = &p->view;
	int32_t min = meta_min_racks(v, topic, from_file(p->conf));

	return min > 1 && meta_racks_spanned(v, target, targets, min) < meta_racks_spanned(v, current, currents, min);
}

bool
meta_has_rack_elr(const struct meta_view *v, struct rk_str topic, const struct kp_partition_record *r)
{
	return r->eligible_leader_replicas.len > 0 && meta_min_racks(v, topic, 1) > 1;
}

/* --- a lower minimum */

static int32_t
inherited(const struct meta_view *v, const struct kp_config_record *c)
{
	return c->resource_type == META_OF_TOPIC ? configured(v, META_OF_BROKER, rk_lit(""), 1) : 1;
}

struct walk {
	struct meta_plan *plan;
	void (*visit)(struct walk *, struct rk_str topic, const struct kp_partition_record *);
	int32_t min_racks;
	bool every_topic;               /* a default is also applied to topics with their own min.insync.racks */
	struct meta_candidates brokers; /* read at first use */
};

/* Uses a work arena of its own, because the caller may have data in the plan's. */
static void
walk_topic(struct walk *w, const struct meta_topic *t)
{
	struct meta_plan *p = w->plan;
	struct rk_arena *outer = p->work, a;
	struct kp_partition_record r;
	char name[META_TOPIC_NAME_MAX + 1];

	rk_str_copy(name, sizeof name, t->name);
	rk_arena_init(&a, ARENA_MAX);
	p->work = &a;
	for (int32_t i = 0; i < t->partitions && !p->arena->over; i++, rk_arena_reset(&a))
		if (meta_partition(&p->view, t->id, i, &a, &r))
			w->visit(w, rk_str_of(name), &r);
	p->work = outer;
	rk_arena_free(&a);
}

/* Visits the partitions that the config applies to. Changing a partition does not change the table of topics. */
static void
walk_partitions(struct walk *w, const struct kp_config_record *c)
{
	const struct meta_view *v = &w->plan->view;
	struct meta_topics all;
	struct meta_topic t;

	if (c->resource_type == META_OF_TOPIC && meta_topic_named(v, c->resource_name, &t))
		walk_topic(w, &t);
	if (c->resource_type != META_OF_BROKER || c->resource_name.len > 0)
		return;
	for (bool more = meta_topics_begin(&all, v, rk_lit("")); more; more = meta_topics_next(&all))
		if (w->every_topic || configured(v, META_OF_TOPIC, all.topic.name, 0) == 0)
			walk_topic(w, &all.topic);
	meta_topics_end(&all);
}

static const struct meta_candidates *
brokers_of(struct walk *w)
{
	if (w->brokers.at == NULL)
		w->brokers = meta_candidates(w->plan);
	return &w->brokers;
}

static void
clear_elr(struct walk *w, struct rk_str topic, const struct kp_partition_record *r)
{
	struct kp_partition_change_record change;

	if (r->eligible_leader_replicas.len <= 0
	    || r->isr.len < rk_min(meta_min_isr(w->plan, brokers_of(w), topic, r), r->replicas.len)
	    || meta_under_min_racks(&w->plan->view, r, w->min_racks))
		return;
	kp_defaults(&kp_partition_change_record_d, &change);
	change.topic_id = r->topic_id;
	change.partition_id = r->partition_id;
	change.eligible_leader_replicas.len = 0;
	meta_plan_add(w->plan, KP_PARTITION_CHANGE_RECORD, &change);
}

/* A ClearElrRecord would also empty the ELRs that stay valid, and operators lower the minimum during an outage, when
 * they need those most. */
void
meta_plan_rack_elrs(struct meta_plan *p, const struct kp_config_record *c)
{
	int32_t fallback = inherited(&p->view, c);
	struct walk w = { .plan = p, .visit = clear_elr, .min_racks = c->value.len < 0 ? fallback : parse(c->value) };

	if (w.min_racks < configured(&p->view, c->resource_type, c->resource_name, fallback))
		walk_partitions(&w, c);
}

static void
resume_reassignment(struct walk *w, struct rk_str topic, const struct kp_partition_record *r)
{
	if (!meta_reassigning(r) || r->leader < 0)
		return;
	struct meta_change how = { .brokers = brokers_of(w), .election = META_CLEAN, .gone = -1, .back = -1 };
	meta_plan_change(w->plan, topic, r, &how);
}

void
meta_plan_waiting_reassignments(struct meta_plan *p, const struct kp_config_record *c)
{
	if (st_count(p->view.txn, META_MOVING) > 0)
		walk_partitions(&(struct walk){ .plan = p, .visit = resume_reassignment, .every_topic = true }, c);
}
