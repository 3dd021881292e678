/* change.c - plans a change of a partition: collects the rules for election/election.h, and writes its result as a
 * PartitionChangeRecord. */
#include "src/meta/balance/moves.h"
#include "src/meta/election/election.h"
#include "src/meta/election/reports.h"
#include "src/meta/min_isr.h"
#include "src/meta/racks/racks.h"
#include "protocol/desc.h"
#include "src/config/config.h"

struct work {
	struct meta_election_rules rules; /* first: see work_of */
	const struct meta_plan *plan;
	struct rk_str topic;
	const struct meta_change *how;
	const struct kp_partition_record *old;
	struct kp_partition_change_record r;
	struct kp_partition_record now; /* what it will be */
};

/* --- configs */

bool
meta_unclean_allowed(const struct meta_plan *p, struct rk_str topic)
{
	struct rk_str key = rk_lit("unclean.leader.election.enable"), text;
	char id[16];

	snprintf(id, sizeof id, "%d", p->conf->node_id);
	if (meta_config(&p->view, META_OF_TOPIC, topic, key, &text) ||
	    meta_config(&p->view, META_OF_BROKER, rk_str_of(id), key, &text) ||
	    meta_config(&p->view, META_OF_BROKER, rk_lit(""), key, &text))
		return conf_is_true(text);
	return p->conf->unclean_leader_election_enable;
}

static const struct work *
work_of(const struct meta_election_rules *rules)
{
	return (const struct work *)(const void *)rules;
}

static bool
under_min_racks(const struct meta_election_rules *rules, const struct kp_partition_record *r)
{
	const struct work *w = work_of(rules);

	return meta_under_min_racks(&w->plan->view, r, meta_min_racks(&w->plan->view, w->topic, 1));
}

static bool
has_rack_elr(const struct meta_election_rules *rules, const struct kp_partition_record *r)
{
	return meta_has_rack_elr(&work_of(rules)->plan->view, work_of(rules)->topic, r);
}

static bool
loses_racks(const struct meta_election_rules *rules, const int32_t *current, int32_t currents, const int32_t *target,
    int32_t targets)
{
	return meta_loses_racks(work_of(rules)->plan, work_of(rules)->topic, current, currents, target, targets);
}

static const struct meta_log_report *
log_of(const struct meta_election_rules *rules, const struct meta_candidate *broker)
{
	return meta_reports_get(work_of(rules)->plan, work_of(rules)->old, broker);
}

static void
on_verdict(const struct meta_election_rules *rules, const struct meta_verdict *v)
{
	meta_reports_on_verdict(work_of(rules)->plan, work_of(rules)->topic, work_of(rules)->old, v);
}

/* --- what differs goes into the record */

static bool
same(const int32_t *a, int32_t n, const int32_t *b, int32_t m)
{
	n = n > 0 ? n : 0;
	m = m > 0 ? m : 0;
	return n == m && (n == 0 || memcmp(a, b, (size_t)n * sizeof *a) == 0);
}

/* An empty list is said as an empty list, not as null. */
#define DIFFER(list)                                                                                  \
	do {                                                                                          \
		if (!same(w->old->list.at, w->old->list.len, w->now.list.at, w->now.list.len)) {      \
			w->r.list.at = w->now.list.at;                                                \
			w->r.list.len = w->now.list.len > 0 ? w->now.list.len : 0;                    \
			changed = true;                                                               \
		}                                                                                     \
	} while (0)

/* A new list of replicas brings the directories of those that stay; a new one has its broker's only one. */
static bool
differ_directories(struct meta_plan *p, struct work *w)
{
	const struct kp_partition_record *o = w->old, *n = &w->now;
	struct rk_uuid *dir = rk_arena_get(p->work, (size_t)n->replicas.len, sizeof *dir);
	bool changed = n->replicas.len != o->directories.len;

	if (dir == NULL || p->version < META_MV_DIRECTORIES)
		return false;
	for (int32_t i = 0; i < n->replicas.len; i++) {
		const struct meta_candidate *c = meta_candidate(w->how->brokers, n->replicas.at[i]);
		bool had = false;
		dir[i].id[15] = 1;
		for (int32_t k = 0; k < o->replicas.len && k < o->directories.len && !had; k++)
			if (o->replicas.at[k] == n->replicas.at[i]) {
				dir[i] = o->directories.at[k];
				had = true;
			}
		if (!had && c != NULL && !meta_has(o->replicas.at, o->replicas.len, n->replicas.at[i]))
			dir[i] = c->directory;
		if (w->how->directory != NULL && n->replicas.at[i] == w->how->directory_of)
			dir[i] = *w->how->directory;
		changed |= i >= o->directories.len || !rk_uuid_eq(dir[i], o->directories.at[i]);
	}
	if (changed) {
		w->r.directories.at = dir;
		w->r.directories.len = n->replicas.len;
	}
	return changed;
}

static bool
differ(struct meta_plan *p, struct work *w, bool bump)
{
	bool changed = false;

	DIFFER(isr);
	DIFFER(replicas);
	DIFFER(removing_replicas);
	DIFFER(adding_replicas);
	DIFFER(eligible_leader_replicas);
	DIFFER(last_known_elr);
	if (w->r.replicas.len > 0 || w->how->directory != NULL)
		changed |= differ_directories(p, w);
	if (bump) {
		w->r.leader = w->now.leader;
		changed = true;
	}
	if (w->now.leader_recovery_state != w->old->leader_recovery_state) {
		w->r.leader_recovery_state = w->now.leader_recovery_state;
		changed = true;
	}
	return changed;
}

#undef DIFFER

bool
meta_plan_change(struct meta_plan *p, struct rk_str topic, const struct kp_partition_record *old,
    const struct meta_change *how)
{
	struct work w = { .plan = p, .topic = topic, .how = how, .old = old,
		.rules = { .min_isr = meta_min_isr(p, how->brokers, topic, old),
		    .elr = p->version >= META_MV_ELR && meta_plan_feature(p, "eligible.leader.replicas.version") > 0,
		    .unclean = how->election == META_AS_CONFIGURED && meta_unclean_allowed(p, topic),
		    .shrink_bumps = p->version < META_MV_QUIET_SHRINK, .own_move = meta_mover_of(old) == META_OWN_MOVE,
		    .under_min_racks = under_min_racks, .has_rack_elr = has_rack_elr, .loses_racks = loses_racks,
		    .log_of = log_of, .on_verdict = on_verdict } };
	enum meta_outcome outcome = meta_decide_change(&w.rules, old, how, p->work, &w.now);

	if (outcome == META_NO_ROOM) {
		p->arena->over = true; /* nothing of the request is kept then */
		return false;
	}
	kp_defaults(&kp_partition_change_record_d, &w.r);
	w.r.topic_id = old->topic_id;
	w.r.partition_id = old->partition_id;
	if (!differ(p, &w, outcome == META_NEW_EPOCH) && !how->always)
		return false;
	meta_plan_add(p, KP_PARTITION_CHANGE_RECORD, &w.r);
	return true;
}

/* --- many */

uint32_t
meta_places(struct meta_plan *p, int32_t broker, uint8_t bits, uint32_t max, struct meta_place_of **out)
{
	return meta_places_from(p, broker, bits, (struct meta_place_of){ .partition = 0 }, max, out);
}

uint32_t
meta_places_from(struct meta_plan *p, int32_t broker, uint8_t bits, struct meta_place_of first, uint32_t max,
    struct meta_place_of **out)
{
	struct meta_key k = { .len = 0 };
	struct st_cursor c;
	uint32_t n = 0, cap = 0;

	*out = NULL;
	meta_key_i32(&k, broker);
	struct rk_str prefix = meta_key_str(&k);
	meta_key_raw(&k, first.topic.id, sizeof first.topic.id);
	meta_key_i32(&k, first.partition);
	for (bool more = st_cursor_begin(&c, p->view.txn, META_MEMBER, prefix, meta_key_str(&k)); more && n < max;
	    more = st_cursor_next(&c)) {
		if ((c.value.at[0] & bits) == 0)
			continue;
		if (n == cap) {
			cap = cap == 0 ? 64 : cap * 2;
			struct meta_place_of *wider = rk_arena_get(p->arena, cap, sizeof *wider);
			if (wider == NULL)
				break;
			if (n > 0)
				memcpy(wider, *out, n * sizeof *wider);
			*out = wider;
		}
		rk_assert(c.key.len == 24);
		memcpy((*out)[n].topic.id, c.key.at + 4, 16);
		(*out)[n++].partition = (int32_t)rk_get32(c.key.at + 20);
	}
	st_cursor_end(&c);
	rk_assert(n <= max);
	return n;
}

void
meta_plan_change_each(struct meta_plan *p, const struct meta_place_of *at, uint32_t count,
    const struct meta_change *how)
{
	struct kp_partition_record r;
	struct meta_topic t;

	p->examined += count;
	for (uint32_t i = 0; i < count && !p->arena->over; i++, rk_arena_reset(p->work))
		if (meta_partition(&p->view, at[i].topic, at[i].partition, p->work, &r) &&
		    meta_topic_of(&p->view, at[i].topic, &t))
			meta_plan_change(p, rk_arena_str(p->work, t.name), &r, how);
}

void
meta_plan_change_all(struct meta_plan *p, int32_t broker, const struct meta_change *how)
{
	struct meta_place_of *at;
	uint8_t bits = how->gone_unclean || how->eligible ? META_ISR | META_ELR : META_ISR;
	uint32_t n = meta_places(p, broker, bits, UINT32_MAX, &at);

	meta_plan_change_each(p, at, n, how);
}
