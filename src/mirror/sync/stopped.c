/* stopped.c - compares stopped topics with their source: what only the source has, and what undoing the stop drops.
 *
 * The copy ends where the local log's epochs below the boundary do. Once retention has deleted that place, the leader
 * returns its log start, so records at the source can be missed, but are never invented. */
#include "src/mirror/sync/round.h"

enum { COPY_END, SOURCE_END, LOCAL_END, DONE }; /* the query of each pass */

/* A source whose epochs have reached the boundary has failed back, and gets its new records from this cluster. */
static bool
is_comparable(const struct sync_topic *t)
{
	return t->ours && t->state.state == META_MIRROR_STOPPED && t->verdict == KP_VERDICT_STOPPED
	    && mirror_sync_same_source(t) && t->source_epoch < t->state.boundary_epoch;
}

static void
select_topic(struct sync_round *r, struct sync_topic *t)
{
	bool undo = mirror_sync_request_of(r)->undo_stop && t->reported && t->verdict == KP_VERDICT_STOPPED;

	t->wanted = is_comparable(t);
	t->undoes = undo && t->wanted && t->has_configs && t->local_partitions <= t->partitions.len;
	if (t->verdict == KP_VERDICT_STOPPED && (!r->listed || (t->listed && t->partitions.len == 0)))
		t->records = -1;
	else if (undo && !t->wanted)
		mirror_sync_refuse(r, t, rk_lit("The stop cannot be undone: the source topic is missing, was created again, has "
		    "failed back, or has passed the boundary epoch. This cluster may have the only current copy."));
	else if (undo && t->local_partitions > t->partitions.len)
		mirror_sync_refuse(r, t, rk_lit("The topic has more partitions here than at the source. Add partitions there, or "
		    "delete it here to copy it again."));
}

static void
take_result(struct sync_round *r, struct sync_topic *t, struct sync_partition *p)
{
	if (p->err != RK_OK) {
		t->records = -1;
		if (t->undoes || (t->reported && r->mode == KP_SYNC_CUTOVER))
			mirror_sync_error(r, KP_PROBLEM_TOPIC, t->name, "compare the stopped topic with its source", p->err);
	} else if (r->pass - 1 == COPY_END) {
		p->shared_end = p->offset;
	} else {
		p->end = p->offset;
	}
}

static void
conclude(struct sync_round *r, struct sync_topic *t)
{
	if (t->undoes)
		t->verdict = KP_VERDICT_FAIL_BACK;
	if (t->records < 0)
		return;
	SYNC_EACH(p, t->partitions)
		t->records += rk_min(rk_max(p->end - p->shared_end, 0), INT64_MAX - t->records);
	if (t->records > 0 && !t->undoes)
		mirror_sync_problem(r, KP_PROBLEM_SOURCE_AHEAD, t->name, "The topic is stopped, but the source has %" PRId64
		    " offsets that were not copied. Stop its producers at the source, and read these records there if you need them.",
		    t->records);
}

void
mirror_sync_compare_stopped(struct sync_round *r)
{
	SYNC_TOPICS(t, r) {
		if (r->pass == COPY_END)
			select_topic(r, t);
		r->again |= t->wanted && r->pass < DONE;
		for (int32_t i = 0; i < t->partitions.len; i++) {
			struct sync_partition *p = &t->partitions.at[i];
			if (r->pass > COPY_END && p->asked)
				take_result(r, t, p);
			p->asked = t->wanted && (r->pass == SOURCE_END ? !t->undoes
			    : i < t->local_partitions && (r->pass == COPY_END || (r->pass == LOCAL_END && t->undoes)));
			p->epoch = meta_mirror_own_epoch(&t->state, t->source_epoch) - 1;
		}
		if (t->wanted && r->pass == DONE)
			conclude(r, t);
	}
	mirror_sync_query(r, r->pass == SOURCE_END ? SYNC_SOURCE : SYNC_LOCAL,
	    r->pass == COPY_END ? SYNC_EPOCH_END : SYNC_END);
}
