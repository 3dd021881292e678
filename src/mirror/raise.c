/* raise.c - has the controller raise leader epochs, and record what a new leader could not find again.
 * A request is repeated until its result arrives in the metadata. */
#include "base/limits/limit.h"
#include "protocol/gen/update_mirror_topics.h"
#include "protocol/mirror.h"
#include "src/mirror/inside.h"

enum { PATIENCE_MS = 5000 };

typedef struct kp_update_mirror_topics_req_topics topic_req;

static void
enqueue(struct mirror_partition *p, enum mirror_phase phase)
{
	struct mirror_set *s = p->mirror->set;

	mirror_enter(p, NULL, phase);
	rk_list_add(&p->mirror->fencing, &p->in_phase);
	rk_timer_set(s->timers, &p->timer, rk_now(s->env) + PATIENCE_MS);
	rk_timer_set(s->timers, &s->raise_timer, rk_now(s->env));
}

void
mirror_raise_epoch(struct mirror_partition *p)
{
	enqueue(p, PHASE_FENCE);
}

void
mirror_record_failure(struct mirror_partition *p)
{
	if (p->problem == MIRROR_COMPACTION_PASSED && !p->at->topic->mirror->lagged)
		enqueue(p, PHASE_IDLE);
	else
		mirror_enter(p, NULL, PHASE_IDLE);
}

static struct kp_update_mirror_topics_req *
build(struct mirror *m, struct rk_arena *a)
{
	uint32_t count = (uint32_t)rk_limit_clamp(MIRROR_RAISE_PARTITIONS, rk_list_count(&m->fencing));
	struct kp_update_mirror_topics_req *q = rk_arena_get(a, 1, sizeof *q);
	struct rk_str name = rk_arena_str(a, rk_str_of(m->name));
	topic_req *topics = rk_arena_get(a, count, sizeof *topics);
	struct kp_update_mirror_topics_req_topics_partitions *parts = rk_arena_get(a, count, sizeof *parts);

	if (parts == NULL)
		return NULL;
	kp_defaults(&kp_update_mirror_topics_req_d, q);
	q->mirror = name;
	q->topics.at = topics;
	for (uint32_t i = 0; i < count; i++) {
		struct mirror_partition *p = rk_of(m->fencing.next, struct mirror_partition, in_phase);
		int32_t n = q->topics.len;
		int8_t operation = p->phase != PHASE_FENCE ? KP_UPDATE_LAGGED
		    : p->wanted != KP_TRUNCATION_NONE ? KP_UPDATE_TRUNCATE : KP_UPDATE_RAISE_EPOCHS;
		rk_list_del(&p->in_phase);
		if (n == 0 || topics[n - 1].operation != operation || !rk_uuid_eq(topics[n - 1].topic_id, p->at->topic->id))
			topics[q->topics.len++] = (topic_req){ .operation = operation, .name = rk_lit(""),
				.topic_id = p->at->topic->id, .partitions.at = &parts[i] };
		topics[q->topics.len - 1].partitions.len++;
		parts[i].partition_index = p->at->index;
		parts[i].leader_epoch = p->leader_epoch;
		parts[i].truncation = (int8_t)p->wanted;
		parts[i].truncation_offset = p->wanted_offset;
		parts[i].followed = p->at->lineage->truncation.pending != KP_TRUNCATION_NONE; /* see end_truncation */
		parts[i].source_history = p->history.sent;
		parts[i].new_leader_epoch = (int32_t)rk_max(p->leader_epoch + 1, p->source_epoch + META_MIRROR_EPOCH_MARGIN);
	}
	return q;
}

void
mirror_raise_send(struct rk_timer *timer, int64_t now_ms)
{
	struct mirror_set *s = rk_of(timer, struct mirror_set, raise_timer);

	(void)now_ms;
	rk_list_each(&s->mirrors, i) {
		struct mirror *m = rk_of(i, struct mirror, link);
		if (s->raising != NULL || rk_list_empty(&m->fencing) || core_stopping(s->core))
			continue;
		rk_arena_reset(&s->raise_arena);
		if ((s->raising = build(m, &s->raise_arena)) != NULL)
			s->transport.raise_epochs(s->transport.arg, s->raising);
	}
}

static void
fail_topic(struct mirror_set *s, const topic_req *t, enum rk_err err, struct rk_str message)
{
	if (message.len <= 0)
		message = rk_lit("Check the active controller's log.");
	for (int32_t i = 0; i < t->partitions.len; i++) {
		const struct core_partition *at = core_partition(core_topic_of(s->core, t->topic_id),
		    t->partitions.at[i].partition_index);
		if (at == NULL || at->mirror == NULL || at->mirror->phase != PHASE_FENCE)
			continue;
		mirror_fail(at->mirror, MIRROR_CONTROLLER, "The controller did not raise the partition's leader epoch (%s). %.*s",
		    rk_err_name(err), message.len, message.at);
	}
}

void
mirror_on_raised(struct mirror_set *s, enum rk_err err, const struct kp_update_mirror_topics_res *res)
{
	for (int32_t i = 0; i < s->raising->topics.len; i++) {
		const topic_req *t = &s->raising->topics.at[i];
		if (err != RK_OK)
			fail_topic(s, t, err, RK_STR_NULL);
		else if (res->error_code != 0)
			fail_topic(s, t, rk_err_of_wire(res->error_code), res->error_message);
		else if (i < res->topics.len && res->topics.at[i].error_code != 0)
			fail_topic(s, t, rk_err_of_wire(res->topics.at[i].error_code), res->topics.at[i].error_message);
	}
	s->raising = NULL;
	rk_timer_set(s->timers, &s->raise_timer, rk_now(s->env));
}
