/* mi_consume.c - each site's consumer, which compares every response with the model. See mirror.h.
 *
 * Once its site has a mirror, it reads any replica at either isolation level, and sometimes rewinds. The final pass
 * reads every replica from its start to its end. */
#include "protocol/gen/fetch.h"
#include "tests/sim/mirror/mirror.h"

enum { FETCH_BYTES = 4000 }; /* struct cl_shown holds 64 aborted transactions */
enum { READ_COMMITTED = 1, FINAL_PASS = 2, IN_SYNC = 4 }; /* flags in cl_ask.op */
typedef struct kp_fetch_res_responses_partitions response;

static void act(void *arg, bool lost);

static void
check_gap(const struct mi_log *l, const struct cl_ask *a, const struct mi_batch *missing)
{
	for (; missing != NULL && missing->end > l->position; missing = missing->parent)
		if (!mi_compactable(missing) && (missing->held[l->site->index] || missing->base >= l->part->deleted))
			mi_fail(l, "silent gap: node %d does not serve the batch at offset %" PRId64, a->node + 1, missing->base);
}

/* A broker learns of a mirror's truncation from the metadata, and of an unclean election from its leader. */
static bool
knew_truncation(const struct mi_log *l, const struct cl_ask *a)
{
	return l->cut_epoch < 0 || (a->op & FINAL_PASS)
	    || (a->number > l->cut_us && a->epoch >= l->cut_epoch && (!l->unclean || (a->op & IN_SYNC)));
}

static void
check_batch(struct mi_log *l, const struct cl_ask *a, const uint8_t *bytes, bool visible)
{
	const struct mi_batch *b = mi_identify(l, bytes);
	bool exact = knew_truncation(l, a);

	/* A replica that led earlier may have copied a batch before the source compacted it. */
	bool copied_earlier = b != NULL && mi_compactable(b);
	if (b == NULL || !(b->held[l->site->index] || copied_earlier) || (exact && !mi_has(l, b))) {
		mi_fail(l, "node %d serves a batch at offset %" PRId64 " that is not in the committed log", a->node + 1,
		    kp_batch_base(bytes));
		return;
	}
	mi_compare(l, b, bytes);
	check_gap(l, a, b->parent);
	if (exact && (a->op & READ_COMMITTED) && b->write != NULL && kp_batch_count(bytes) > 0) {
		enum mi_outcome outcome = mi_outcome(l, b);
		if (outcome != (visible ? MI_COMMITTED : MI_ABORTED))
			mi_fail(l, "read_committed at node %d %s offset %" PRId64 ", which is %s", a->node + 1,
			    visible ? "shows" : "hides", b->base, outcome == MI_OPEN ? "undecided" : visible ? "aborted" : "committed");
		mi.covered[MI_HIDDEN] += !visible && b->origin != l;
	}
	mi.covered[MI_SERVED] += b->origin != l;
	mi.site[0].cl->reads++;
	l->position = b->end;
}

static void
check_records(struct mi_log *l, const struct cl_ask *a, const response *r)
{
	struct cl_shown shown;

	if (r->log_start_offset > l->part->deleted)
		mi_fail(l, "node %d has deleted the records below offset %" PRId64, a->node + 1, r->log_start_offset);
	cl_shown_begin(&shown, r);
	for (int64_t at = 0; at < r->records.len; at += kp_batch_bytes(r->records.at + at)) {
		const uint8_t *b = r->records.at + at;
		enum rk_err err = kp_batch_check(b, (size_t)(r->records.len - at));
		if (err == RK_CORRUPT_MESSAGE && (l->part->damaged_on >> a->node & 1) == 0)
			mi_fail(l, "node %d serves a corrupt batch at offset %" PRId64, a->node + 1, l->position);
		if (err != RK_OK)
			break;
		check_batch(l, a, b, cl_shown_visible(&shown, b));
	}
	if (!(a->op & FINAL_PASS) || r->high_watermark != l->high || (l->position < l->high && r->records.len > 0)
	    || ((a->op & READ_COMMITTED) && r->last_stable_offset != l->high))
		return;
	if (cl_tier && !l->part->topic->compacted && l->position < l->high) /* a download has outlasted the fetch */
		return;
	check_gap(l, a, l->count > 0 ? l->path[l->count - 1] : NULL);
	l->verified++;
	l->position = 0;
}

/* The first offset that every replica must serve. */
static int64_t
first_required(const struct mi_log *l)
{
	for (uint32_t i = 0; i < l->count; i++)
		if (l->path[i]->end > l->part->deleted && !mi_compactable(l->path[i]))
			return rk_max(l->path[i]->base, l->part->deleted);
	return l->high;
}

static void
fetched(struct cl_ask *a, const void *res)
{
	struct mi_log *l = a->arg;
	const struct kp_fetch_res *all = res;
	const response *r = all != NULL && all->responses.len == 1 ? &all->responses.at[0].partitions.at[0] : NULL;

	if (r != NULL && r->error_code == 0)
		check_records(l, a, r);
	else if (r != NULL && rk_err_of_wire(r->error_code) == RK_OFFSET_OUT_OF_RANGE)
		l->position = first_required(l);
	else
		cl_metadata(&l->site->consumer);
	cl_after(l->site->cl, 1 + sim_below(mi.sim, mi.verifying ? 20 * MS : 600 * MS), act, l->site);
}

static bool
is_in_sync(const struct mi_log *l, int32_t id)
{
	struct kp_partition_record r;

	if (!cl_partition_record(l->site->cl, l->part, &r))
		return id == l->leader;
	for (int32_t i = 0; i < r.isr.len; i++)
		if (r.isr.at[i] == id)
			return true;
	return false;
}

static void
fetch(struct mi_log *l, int32_t id, uint32_t flags)
{
	struct kp_fetch_req q;
	struct kp_fetch_req_topics_partitions p = { .partition = l->part->index, .current_leader_epoch = -1,
		.fetch_offset = l->position, .last_fetched_epoch = -1, .log_start_offset = -1,
		.partition_max_bytes = FETCH_BYTES, .high_watermark = INT64_MAX };
	struct kp_fetch_req_topics topic = { .topic = rk_str_of(l->part->topic->name), .partitions = { &p, 1 } };

	kp_defaults(&kp_fetch_req_d, &q);
	q.isolation_level = (flags & READ_COMMITTED) != 0;
	q.min_bytes = 1;
	q.max_wait_ms = l->position < l->high ? 200 : 0; /* long enough for a read from the disk */
	q.topics.at = &topic;
	q.topics.len = 1;
	struct cl_ask *a = cl_ask(&l->site->consumer, id - 1, KP_FETCH, 12, &q, MI_TIMEOUT, fetched, l);
	a->op = flags | (is_in_sync(l, id) ? IN_SYNC : 0);
	a->epoch = l->epoch_at[id - 1];
	a->number = mi.sim->now_us;
}

/* The next replica of the final pass; NULL: it is complete. */
static struct mi_log *
unverified(struct mi_site *s, int32_t *id)
{
	struct kp_partition_record r;

	mi_each_log(l, s)
		if (cl_partition_record(s->cl, l->part, &r) && l->verified < (uint32_t)r.replicas.len) {
			*id = r.replicas.at[l->verified];
			return l;
		}
	return NULL;
}

static void
act(void *arg, bool lost)
{
	struct mi_site *s = arg;
	struct mi_log *l;
	int32_t id;

	if (lost)
		return;
	if (mi.verifying && !s->rewound) {
		mi_each_log(each, s)
			each->position = 0;
		s->rewound = true;
	}
	if (mi.verifying && (l = unverified(s, &id)) != NULL) {
		fetch(l, id, FINAL_PASS | READ_COMMITTED);
	} else if (!mi.verifying && s->era > 0 && (l = mi_some_log(s)) != NULL && mi_leader(&s->consumer, l) >= 0) {
		int32_t replicas = s->consumer.at[l->topic][l->part->index].replicas;
		id = s->consumer.at[l->topic][l->part->index].replica[sim_below(mi.sim, replicas)];
		if (mi_percent(15))
			l->position = sim_below(mi.sim, l->position);
		fetch(l, id, mi_percent(60) ? READ_COMMITTED : 0);
	} else {
		cl_after(s->cl, 300 * MS, act, s);
	}
}

void
mi_consumer_start(struct mi_site *s)
{
	cl_client_init(s->cl, &s->consumer, CL_CLIENT_PLACE + 5);
	cl_after(s->cl, 1, act, s);
}

bool
mi_replicas_verified(struct mi_site *s)
{
	int32_t id;
	const struct mi_log *l = unverified(s, &id);

	return l == NULL || mi_waiting("%s: node %d serves only %" PRId64 " of %" PRId64 " offsets", l->name, id, l->position,
	    l->high);
}
