/* align.c - the three requests that precede fetching. They work in the same way with every source from Kafka 2.1 on. */
#include "base/limits/limit.h"
#include "base/logging/rare.h"
#include "protocol/gen/list_offsets.h"
#include "protocol/gen/metadata.h"
#include "protocol/gen/offset_for_leader_epoch.h"
#include "src/mirror/inside.h"

enum { CONSUMER = -1, READ_COMMITTED = 1, SLICE_NS = 20000000, CLUSTER_ID_SHOWN = 64 };

struct asked { /* sorted by topic */
	struct mirror_partition **at;
	uint32_t count;
	struct rk_arena *arena;
};

static int
by_topic(const void *a, const void *b)
{
	const struct core_partition *x = (*(struct mirror_partition *const *)a)->at;
	const struct core_partition *y = (*(struct mirror_partition *const *)b)->at;

	return x->topic == y->topic ? x->index - y->index : rk_str_cmp(x->topic->name, y->topic->name);
}

static bool
begins_topic(const struct asked *a, uint32_t i)
{
	return i == 0 || a->at[i]->at->topic != a->at[i - 1]->at->topic;
}

/* A copy, because the topic may be deleted while the request waits for a connection. */
static struct rk_str
name_of(const struct asked *a, uint32_t i)
{
	return rk_arena_str(a->arena, mirror_source_name(a->at[i]));
}

static struct mirror_request
metadata_request(const struct asked *a)
{
	struct kp_metadata_req *q = rk_arena_get(a->arena, 1, sizeof *q);
	struct kp_metadata_req_topics *topics = rk_arena_get(a->arena, a->count, sizeof *topics);

	if (topics == NULL)
		return (struct mirror_request){ 0 };
	*q = (struct kp_metadata_req){ .topics.at = topics, .allow_auto_topic_creation = false };
	for (uint32_t i = 0; i < a->count; i++)
		if (begins_topic(a, i))
			topics[q->topics.len++].name = name_of(a, i);
	return (struct mirror_request){ .key = KP_METADATA, .min_version = 7, .max_version = 12, .body = q };
}

static struct mirror_request
start_request(const struct asked *a)
{
	struct kp_list_offsets_req *q = rk_arena_get(a->arena, 1, sizeof *q);
	struct kp_list_offsets_req_topics *topics = rk_arena_get(a->arena, a->count, sizeof *topics);
	struct kp_list_offsets_req_topics_partitions *parts = rk_arena_get(a->arena, a->count, sizeof *parts);

	if (parts == NULL)
		return (struct mirror_request){ 0 };
	*q = (struct kp_list_offsets_req){ .replica_id = CONSUMER, .topics.at = topics };
	for (uint32_t i = 0; i < a->count; i++) {
		if (begins_topic(a, i))
			topics[q->topics.len++] = (struct kp_list_offsets_req_topics){ name_of(a, i), { &parts[i], 0 } };
		topics[q->topics.len - 1].partitions.len++;
		parts[i].partition_index = a->at[i]->at->index;
		parts[i].current_leader_epoch = a->at[i]->source_epoch;
		parts[i].timestamp = a->at[i]->lookup;
		if (a->at[i]->lookup != CONF_MIRROR_EARLIEST)
			q->isolation_level = READ_COMMITTED; /* so that an open transaction is copied whole */
	}
	return (struct mirror_request){ .key = KP_LIST_OFFSETS, .min_version = 4, .max_version = 9, .body = q };
}

static struct mirror_request
epoch_request(const struct asked *a)
{
	struct kp_offset_for_leader_epoch_req *q = rk_arena_get(a->arena, 1, sizeof *q);
	struct kp_offset_for_leader_epoch_req_topics *topics = rk_arena_get(a->arena, a->count, sizeof *topics);
	struct kp_offset_for_leader_epoch_req_topics_partitions *parts = rk_arena_get(a->arena, a->count, sizeof *parts);

	if (parts == NULL)
		return (struct mirror_request){ 0 };
	*q = (struct kp_offset_for_leader_epoch_req){ .replica_id = CONSUMER, .wants_history = true, .topics.at = topics };
	for (uint32_t i = 0; i < a->count; i++) {
		if (begins_topic(a, i))
			topics[q->topics.len++] = (struct kp_offset_for_leader_epoch_req_topics){ name_of(a, i), { &parts[i], 0 } };
		topics[q->topics.len - 1].partitions.len++;
		parts[i].partition = a->at[i]->at->index;
		parts[i].current_leader_epoch = a->at[i]->source_epoch;
		parts[i].leader_epoch = mirror_epoch_to_compare(a->at[i]);
		parts[i].producers_below = mirror_producers_below(a->at[i]);
	}
	return (struct mirror_request){ .key = KP_OFFSET_FOR_LEADER_EPOCH, .min_version = 2, .max_version = 4, .body = q };
}

struct mirror_request
mirror_align_request(struct mirror_fetcher *f, enum mirror_phase step)
{
	uint32_t count = (uint32_t)rk_limit_clamp(MIRROR_ALIGN_PARTITIONS, rk_list_count(&f->phase[step]));
	struct asked a = { .at = rk_arena_get(&f->arena, count, sizeof *a.at), .count = count, .arena = &f->arena };

	if (a.at == NULL)
		return (struct mirror_request){ 0 };
	for (uint32_t i = 0; i < count; i++) {
		a.at[i] = rk_of(f->phase[step].next, struct mirror_partition, in_phase);
		mirror_enter(a.at[i], f, PHASE_ASKED);
	}
	qsort(a.at, count, sizeof *a.at, by_topic);
	struct mirror_request r = step == PHASE_LOCATE ? metadata_request(&a)
	    : step == PHASE_FIND_START ? start_request(&a) : epoch_request(&a);
	if (f->arena.over)
		r.body = NULL;
	return r;
}

/* --- responses */

static struct mirror_partition *
next_asked(const struct mirror_fetcher *f)
{
	const struct rk_list *asked = &f->phase[PHASE_ASKED];

	return rk_list_empty(asked) ? NULL : rk_of(asked->next, struct mirror_partition, in_phase);
}

static void
on_topic_metadata(struct mirror_fetcher *f, const struct kp_metadata_res_topics *t)
{
	struct mirror_partition *p;

	/* The other errors of a topic are reported as a missing partition. */
	if (t->error_code == rk_err_wire(RK_TOPIC_AUTHORIZATION_FAILED)) {
		const struct core_topic *local = mirror_local_topic(f->mirror, t->name);
		for (uint32_t i = 0; local != NULL && i < local->partitions && next_asked(f) != NULL; i++)
			if ((p = mirror_find_by_name(f, PHASE_ASKED, t->name, (int32_t)i)) != NULL)
				mirror_fail_source(p, t->error_code);
	}
	for (int32_t i = 0; t->error_code == 0 && i < t->partitions.len; i++) {
		const struct kp_metadata_res_topics_partitions *o = &t->partitions.at[i];
		if ((p = mirror_find_by_name(f, PHASE_ASKED, t->name, o->partition_index)) != NULL)
			mirror_on_leader(p, t->topic_id, o->leader_id, o->leader_epoch);
	}
}

static void
on_metadata(struct mirror_fetcher *f, const struct kp_metadata_res *res)
{
	struct mirror *m = f->mirror;
	struct rk_str expected = m->conf.source_cluster_id, found = res->cluster_id.len < 0 ? rk_lit("") : res->cluster_id;

	if (expected.len > 0 && !rk_str_eq(expected, found)) {
		for (struct mirror_partition *p; (p = next_asked(f)) != NULL;)
			mirror_fail(p, MIRROR_CLUSTER_ID_CHANGED, "The source's cluster ID is now \"%.*s\", not %.*s. The records here "
			    "are kept. Correct bootstrap.servers or the source's advertised addresses and use --recover, or stop the "
			    "topic.", (int)rk_min(found.len, CLUSTER_ID_SHOWN), found.at, expected.len, expected.at);
		return;
	}
	m->set->transport.source_learn(m->source, res);
	for (int32_t i = 0; i < rk_min(res->topics.len, RK_DEFAULT_MIRROR_ALIGN_PARTITIONS); i++)
		on_topic_metadata(f, &res->topics.at[i]);
}

/* Opening or truncating a log blocks on the disk. Once that has taken long, the other partitions are asked again. */
static bool
may_handle(struct mirror_partition *p, int16_t error_code, int64_t began_ns)
{
	if (p == NULL)
		return false;
	if (error_code != 0) {
		RK_RARE("mirror: the source refuses an offset lookup");
		mirror_fail_source(p, error_code);
	} else if (rk_now_ns(p->mirror->set->env) - began_ns > SLICE_NS) {
		mirror_enter(p, p->fetcher, p->fetcher->step);
	}
	return p->phase == PHASE_ASKED && mirror_writable(p);
}

static void
on_starts(struct mirror_fetcher *f, const struct kp_list_offsets_res *res, int64_t began_ns)
{
	for (int32_t i = 0; i < res->topics.len; i++)
		for (int32_t k = 0; k < res->topics.at[i].partitions.len; k++) {
			const struct kp_list_offsets_res_topics_partitions *o = &res->topics.at[i].partitions.at[k];
			struct mirror_partition *p = mirror_find_by_name(f, PHASE_ASKED, res->topics.at[i].name, o->partition_index);
			if (!may_handle(p, o->error_code, began_ns))
				continue;
			p->start_epoch = o->leader_epoch; /* the start is looked up last */
			mirror_on_offset(p, o->offset);
		}
}

static void
on_epoch_ends(struct mirror_fetcher *f, const struct kp_offset_for_leader_epoch_res *res, int64_t began_ns)
{
	bool has_producers = false;

	for (int32_t i = 0; i < res->topics.len; i++)
		for (int32_t k = 0; k < res->topics.at[i].partitions.len; k++) {
			const struct kp_offset_for_leader_epoch_res_topics_partitions *o = &res->topics.at[i].partitions.at[k];
			struct mirror_partition *p = mirror_find_by_name(f, PHASE_ASKED, res->topics.at[i].topic, o->partition);
			if (p != NULL && has_producers && o->error_code == rk_err_wire(RK_OFFSET_NOT_AVAILABLE)) {
				mirror_enter(p, f, PHASE_COMPARE); /* the response had no room for its producers */
				continue;
			}
			has_producers |= o->producers.len > 0;
			if (!may_handle(p, o->error_code, began_ns))
				continue;
			p->history.reported = (int32_t)rk_min(o->history, p->source_epoch);
			p->history.has_epoch = o->has_epoch;
			mirror_on_epoch_end(p, (struct kp_tip){ o->leader_epoch, o->end_offset, o->epoch_id }, o->producers);
		}
}

void
mirror_align_response(struct mirror_fetcher *f, const void *response)
{
	int64_t began_ns = rk_now_ns(f->mirror->set->env);

	if (f->step == PHASE_LOCATE)
		on_metadata(f, response);
	else if (f->step == PHASE_FIND_START)
		on_starts(f, response, began_ns);
	else
		on_epoch_ends(f, response, began_ns);
	for (struct mirror_partition *p; (p = next_asked(f)) != NULL;) {
		RK_RARE("mirror: the source's response lacks a partition");
		mirror_fail_source(p, rk_err_wire(RK_UNKNOWN_TOPIC_OR_PARTITION));
	}
}
