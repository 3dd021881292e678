/* place.c - the registered brokers, and the placement of new partitions' replicas on them.
 *
 * A partition's replicas span as many racks as possible. Within that rule, each replica goes to the rack whose next
 * broker has the fewest replicas so far, and a rack's brokers take turns. So the replica counts within a rack differ by
 * at most one. If the racks have equal sizes, that holds for all brokers, and for their leaderships too.
 *
 * A round has one partition for each unfenced broker, and its own random order of racks and brokers. Small topics then
 * spread over a large cluster, and a failed broker's leaderships go to many others. Fenced brokers are used only when
 * the unfenced ones are too few or span too few racks, and never lead. Brokers that are shutting down or fully cordoned
 * are not used. */
#include "base/set.h"
#include "src/meta/feature_list.h"
#include "src/meta/image.h"
#include "src/meta/election/compare.h"
#include "src/meta/min_isr.h"
#include "src/meta/mirror/store.h"

static bool
all_cordoned(const struct kp_register_broker_record *b, struct rk_arena *a)
{
	struct rk_set cordoned = rk_set_make(a, b->cordoned_log_dirs.len);

	for (int32_t i = 0; i < b->cordoned_log_dirs.len; i++)
		rk_set_add(&cordoned, rk_set_id(&b->cordoned_log_dirs.at[i]), 0);
	for (int32_t i = 0; i < b->log_dirs.len; i++)
		if (rk_set_find(&cordoned, rk_set_id(&b->log_dirs.at[i]), 0) == NULL)
			return false;
	return b->log_dirs.len > 0;
}

struct meta_candidates
meta_candidates(const struct meta_plan *p)
{
	struct meta_candidates all = { NULL, 0 };
	struct kp_register_broker_record b;
	uint32_t cap = 0;

	for (int64_t from = 0; meta_broker_next(&p->view, from, p->arena, &b); from = (int64_t)b.broker_id + 1) {
		if (all.count == cap) {
			cap = cap == 0 ? 8 : cap * 2;
			struct meta_candidate *more = rk_arena_get(p->arena, cap, sizeof *more);
			if (more == NULL)
				return (struct meta_candidates){ NULL, 0 };
			if (all.count > 0)
				memcpy(more, all.at, all.count * sizeof *more);
			all.at = more;
		}
		struct meta_candidate *c = &all.at[all.count++];
		c->id = b.broker_id;
		c->epoch = b.broker_epoch;
		c->state = b.fenced ? META_FENCED : b.in_controlled_shutdown ? META_LEAVING : META_ACTIVE;
		c->rack = rk_arena_str(p->arena, b.rack);
		c->directory = b.log_dirs.len == 1 ? b.log_dirs.at[0] : (struct rk_uuid){ { 0 } };
		if (b.log_dirs.len > 1)
			c->directory.id[15] = 1; /* Kafka's UNASSIGNED */
		c->dirs = b.log_dirs.at;
		c->dir_count = b.log_dirs.len > 0 ? b.log_dirs.len : 0;
		c->full = all_cordoned(&b, p->arena);
		c->min_isr = meta_min_isr_of_broker(p, &b);
		c->can_mirror = meta_mirror_broker_capable(&b);
		c->reports_logs = META_SUPPORT(&b, rk_lit(META_ELECTION_FEATURE)).max >= 1;
		c->sure = p->sessions == NULL || p->sessions->sure == NULL || p->sessions->sure(p->sessions, b.broker_id);
	}
	return all;
}

const struct meta_candidate *
meta_candidate(const struct meta_candidates *all, int32_t id)
{
	return all->count == 0 ? NULL : bsearch(&id, all->at, all->count, sizeof *all->at, rk_by_i32);
}

enum pool { UNFENCED, FENCED, POOLS };

struct broker {
	int32_t id;
	uint32_t leaderships;
};

struct rack {
	struct rk_str name;
	struct queue {
		struct broker *at;
		uint32_t count, replicas; /* the next replica goes to at[replicas % count] */
		uint32_t taken;           /* by the current partition */
	} queue[POOLS];
	uint32_t leaderships;
};

struct placer {
	struct rack *rack;
	uint32_t racks, next_rack, brokers[POOLS];
	struct replica {
		struct rack *rack;
		struct broker *broker;
	} *replica; /* of the current partition */
};

static bool
add_broker(struct placer *s, const struct meta_candidate *c, uint32_t brokers_max, struct rk_arena *a)
{
	enum pool pool = c->state == META_FENCED ? FENCED : UNFENCED;
	struct rack *r = s->rack;

	while (r < s->rack + s->racks && !rk_str_eq(r->name, c->rack))
		r++;
	if (r == s->rack + s->racks)
		s->rack[s->racks++].name = c->rack;
	struct queue *q = &r->queue[pool];
	if (q->at == NULL && (q->at = rk_arena_get(a, brokers_max, sizeof *q->at)) == NULL)
		return false;
	q->at[q->count++].id = c->id;
	s->brokers[pool]++;
	return true;
}

static void
shuffle_brokers(struct rk_env *env, struct broker *b, uint32_t from, uint32_t to)
{
	for (uint32_t i = to; i > from + 1; i--) {
		uint32_t k = from + (uint32_t)(rk_chance(env) % (i - from));
		struct broker other = b[k];
		b[k] = b[i - 1];
		b[i - 1] = other;
	}
}

static void
begin_round(struct placer *s, struct rk_env *env)
{
	for (uint32_t i = s->racks; i > 1; i--) {
		uint32_t k = (uint32_t)(rk_chance(env) % i);
		struct rack other = s->rack[k];
		s->rack[k] = s->rack[i - 1];
		s->rack[i - 1] = other;
	}
	s->next_rack = 0;
	for (uint32_t i = 0; i < s->racks; i++) {
		struct queue *q = &s->rack[i].queue[UNFENCED];
		uint32_t next = q->count == 0 ? 0 : q->replicas % q->count; /* those before it have one replica more */
		shuffle_brokers(env, q->at, 0, next);
		shuffle_brokers(env, q->at, next, q->count);
	}
}

static bool
is_better_rack(const struct rack *r, const struct rack *than, enum pool pool)
{
	const struct queue *a = r->queue, *b = than->queue;
	uint32_t in_a = a[UNFENCED].taken + a[FENCED].taken, in_b = b[UNFENCED].taken + b[FENCED].taken;

	return in_a != in_b ? in_a < in_b : a[pool].replicas / a[pool].count < b[pool].replicas / b[pool].count;
}

static struct replica
next_replica(struct placer *s, enum pool pool)
{
	struct rack *best = NULL;

	for (uint32_t i = 0; i < s->racks; i++) {
		struct rack *r = &s->rack[(s->next_rack + i) % s->racks];
		if (r->queue[pool].taken < r->queue[pool].count && (best == NULL || is_better_rack(r, best, pool)))
			best = r;
	}
	rk_assert(best != NULL);
	if (pool == UNFENCED)
		s->next_rack = (uint32_t)(best - s->rack) + 1;
	struct queue *q = &best->queue[pool];
	q->taken++;
	return (struct replica){ best, &q->at[q->replicas++ % q->count] };
}

/* How many of a partition's first replicas may lead it. With equal racks, the partitions of a round take consecutive
 * runs of one cycle of all brokers. Every broker is then among the first G of exactly G runs, where G is the greatest
 * common divisor of the two lengths, and so leads once. A wider choice could leave a run with only used leaders. */
static uint32_t
leader_choices(const struct placer *s, uint32_t unfenced_replicas)
{
	uint32_t size = 0, a = s->brokers[UNFENCED], b = unfenced_replicas;

	for (uint32_t i = 0; i < s->racks; i++) {
		uint32_t count = s->rack[i].queue[UNFENCED].count;
		if (count > 0 && size > 0 && count != size)
			return unfenced_replicas;
		size = rk_max(size, count);
	}
	while (b > 0) {
		uint32_t rest = a % b;
		a = b;
		b = rest;
	}
	return a;
}

static bool
is_better_leader(struct replica r, struct replica than)
{
	return r.broker->leaderships != than.broker->leaderships ? r.broker->leaderships < than.broker->leaderships
	    : r.rack->leaderships < than.rack->leaderships;
}

/* A placement outlasts an outage, so a rack with only fenced brokers gets a replica before another rack gets two. */
static uint32_t
count_unfenced_replicas(const struct placer *s, uint32_t factor)
{
	uint32_t live_racks = 0;

	for (uint32_t i = 0; i < s->racks; i++)
		live_racks += s->rack[i].queue[UNFENCED].count > 0;
	uint32_t in_fenced_racks = rk_min(factor, s->racks) - rk_min(factor, live_racks);
	return rk_min(factor - in_fenced_racks, s->brokers[UNFENCED]);
}

static void
place_partition(struct placer *s, uint32_t factor, int32_t *out)
{
	uint32_t unfenced = count_unfenced_replicas(s, factor), choices = leader_choices(s, unfenced), leader = 0;

	for (uint32_t i = 0; i < s->racks; i++)
		s->rack[i].queue[UNFENCED].taken = s->rack[i].queue[FENCED].taken = 0;
	for (uint32_t i = 0; i < factor; i++)
		s->replica[i] = next_replica(s, i < unfenced ? UNFENCED : FENCED);
	for (uint32_t i = 1; i < choices; i++)
		if (is_better_leader(s->replica[i], s->replica[leader]))
			leader = i;
	s->replica[leader].broker->leaderships++;
	s->replica[leader].rack->leaderships++;
	for (uint32_t i = 0; i < factor; i++)
		out[i] = s->replica[i < unfenced ? (leader + i) % unfenced : i].broker->id;
}

/* Brokers that are down or cordoned count too, so that no topic keeps fewer replicas after an outage or a drain. */
int32_t
meta_default_factor(const struct meta_plan *p, const struct meta_candidates *all)
{
	if (conf_is_set(p->conf, "default.replication.factor"))
		return p->conf->default_replication_factor;
	return (int32_t)rk_max(rk_min(all->count, 3), 1);
}

bool
meta_place(struct meta_plan *p, const struct meta_candidates *all, int32_t count, int32_t factor, int32_t *out,
    struct rk_str *why)
{
	struct placer s = { .rack = rk_arena_get(p->arena, all->count + 1, sizeof *s.rack),
		.replica = rk_arena_get(p->arena, all->count + 1, sizeof *s.replica) };

	*why = RK_STR_NULL;
	if (s.rack == NULL || s.replica == NULL)
		return false;
	for (const struct meta_candidate *c = all->at; c != NULL && c < all->at + all->count; c++)
		if (!c->full && c->state != META_LEAVING && !add_broker(&s, c, all->count, p->arena))
			return false;
	uint32_t usable = s.brokers[UNFENCED] + s.brokers[FENCED];
	if (s.brokers[UNFENCED] == 0)
		*why = rk_lit("All brokers are currently fenced, or have all their log directories cordoned.");
	else if ((uint32_t)factor > usable)
		*why = rk_arena_print(p->arena, "The target replication factor of %d cannot be reached because only %u "
		    "broker(s) are registered or some brokers have all their log directories cordoned.", factor, usable);
	if (why->len >= 0)
		return false;
	rk_assert(factor > 0);
	for (uint32_t i = 0; i < s.racks; i++)
		for (struct queue *q = s.rack[i].queue; q < s.rack[i].queue + POOLS; q++)
			shuffle_brokers(p->env, q->at, 0, q->count);
	for (uint32_t i = 0; i < (uint32_t)count; i++) {
		if (i % s.brokers[UNFENCED] == 0)
			begin_round(&s, p->env);
		place_partition(&s, (uint32_t)factor, out + (size_t)i * (size_t)factor);
	}
	return true;
}
