/* group_share_jobs.c - a share group has the states of its partitions made and deleted: for its members, and for who
 * sets or deletes its offsets, or deletes it.
 *
 * A job has three steps: record 15 says what is intended; when that is committed the share coordinators are asked;
 * record 15 says what came of it. Jobs of a group begin in the order of their records, and asks for one partition keep
 * their order, so the last intention is what the share coordinator has in the end. What has failed stays an intention:
 * the next heartbeat, or the next such request, takes it up. A job goes on when its asker has gone. */
#include "base/mem.h"
#include "protocol/gen/alter_share_group_offsets.h"
#include "protocol/gen/delete_groups.h"
#include "protocol/gen/delete_share_group_offsets.h"
#include "src/coord/group/mirrored.h"
#include "src/coord/share/group_share.h"

enum { ARENA_MAX = 256 << 20, PAUSE_MS = 1000 };

struct errand { /* for one partition */
	struct coord_share_ask ask;
	struct coord_share_job *job;
	enum rk_err err;
};

struct coord_share_job {
	struct rk_list link;             /* in the group's */
	struct coord_sharers *k;
	struct coord_group_asker *asker; /* NULL: nobody waits */
	/* Writes what came of it and puts that into the asker's answer, if there is one, which waits for the records. */
	enum rk_err (*finish)(struct coord_share_job *, struct coord_group *, struct coord_group_asker *);
	struct coord_write put;
	struct coord_parts parts;        /* its own allocation */
	struct errand *errand;           /* for each of them */
	int32_t left;
	bool makes;
	struct rk_arena arena;           /* of the last step */
};

static enum rk_err
write_states(struct coord_group *g, struct coord_share_states s, struct rk_arena *a, struct coord_write *w)
{
	struct kp_pair r = coord_sharers_states_record(g, s, a);

	rk_assert(g->sharers != NULL);
	rk_assert((r.key.len < 0) == a->over);
	return coord_group_write(g->home, &r, 1, w);
}

/* The topics of a set, each as its partition 0. */
static struct coord_parts
topics_of(struct coord_parts p, struct rk_arena *a)
{
	struct coord_parts out = coord_parts_make(coord_parts_topics(p), a);

	rk_assert(p.count >= 0);
	for (int32_t i = 0; i < p.count; i = coord_parts_run(p, i))
		coord_parts_add(&out, p.at[i].topic, 0, 0);
	rk_assert(out.count <= p.count);
	return out;
}

/* All partitions of those of these topics that are there. */
static struct coord_parts
partitions_of(struct core *c, struct coord_parts topics, struct rk_arena *a)
{
	int32_t n = 0;

	topics = coord_share_parts_there(c, topics, NULL, a);
	rk_assert(coord_parts_topics(topics) == topics.count);
	for (int32_t i = 0; i < topics.count; i++)
		n += (int32_t)core_topic_of(c, topics.at[i].topic)->partitions;
	struct coord_parts out = coord_parts_make(n, a);
	for (int32_t i = 0; i < topics.count; i++)
		for (uint32_t p = 0, all = core_topic_of(c, topics.at[i].topic)->partitions; p < all; p++)
			coord_parts_add(&out, topics.at[i].topic, (int32_t)p, 0);
	rk_assert(a->over || out.count == n);
	return out;
}

/* --- jobs */
int64_t
coord_share_job_bytes(int32_t partitions)
{
	return rk_heap_bytes(sizeof(struct coord_share_job)) + rk_heap_bytes((partitions + 1) * (int64_t)sizeof(struct errand))
	    + coord_parts_bytes(partitions);
}

int64_t
coord_share_jobs_bytes(const struct coord_sharers *k)
{
	int64_t bytes = 0;

	rk_list_each(&k->jobs, l)
		bytes += coord_share_job_bytes(rk_of(l, struct coord_share_job, link)->parts.count);
	return bytes;
}

/* Nothing of it is under way any more, and the group does not know it. Returns who waits for it. */
static struct coord_group_asker *
detach(struct coord_share_job *j)
{
	struct coord_group_asker *a = j->asker;

	rk_assert(a == NULL || a->job == &j->asker);
	rk_assert(j->left <= j->parts.count);
	for (int32_t i = 0; j->left > 0 && i < j->parts.count; i++)
		coord_share_forget(j->k->group->home->all, &j->errand[i].ask);
	coord_write_forget(&j->put);
	rk_list_del(&j->link);
	rk_charge_add(&j->k->group->charge, -coord_share_job_bytes(j->parts.count), 0);
	j->k->look_ms = INT64_MIN;
	if (a != NULL)
		a->job = NULL;
	return a;
}

static void
release(struct coord_share_job *j)
{
	rk_arena_free(&j->arena);
	rk_mem_put(j->errand);
	rk_mem_put(j->parts.at);
	rk_mem_put(j);
}

static void
end_job(struct coord_share_job *j, enum rk_err err)
{
	struct coord_group *g = j->k->group;
	struct coord_shard *s = g->home->shard;
	struct coord_group_asker *a = detach(j);

	rk_assert(g->kind == COORD_GROUP_SHARE);
	rk_assert(err != RK_OK || j->left == 0);
	if (err == RK_OK)
		err = j->finish(j, g, a); /* the group may be gone */
	if (err != RK_OK && a != NULL)
		coord_write_later(s, &a->put, err);
	release(j);
}

static void
asked(struct coord_share_ask *ask, enum rk_err err, struct rk_str why, const struct coord_share_state *got)
{
	struct errand *e = rk_of(ask, struct errand, ask);

	(void)why, (void)got;
	rk_assert(e->job->left > 0);
	rk_assert(ask->what == (e->job->makes ? COORD_SHARE_INIT : COORD_SHARE_DELETE));
	/* The states of a topic that is deleted go with it. */
	e->err = !e->job->makes && core_topic_of(e->job->k->group->home->core, ask->key.topic) == NULL ? RK_OK : err;
	if (--e->job->left == 0)
		end_job(e->job, RK_OK);
}

static void
intended(struct coord_write *w, enum rk_err err)
{
	struct coord_share_job *j = rk_of(w, struct coord_share_job, put);

	rk_assert(j->left == 0);
	rk_assert(j->finish != NULL);
	if (err != RK_OK || j->parts.count == 0) {
		end_job(j, err);
		return;
	}
	j->left = j->parts.count;
	for (int32_t i = 0; i < j->parts.count; i++)
		coord_share_ask(j->k->group->home->all, &j->errand[i].ask);
}

/* The record of its intention was just written. The caller says where states that are made begin. */
static struct coord_share_job *
begin_job(struct coord_sharers *k, struct coord_group_asker *a, bool makes, struct coord_parts parts,
    enum rk_err (*finish)(struct coord_share_job *, struct coord_group *, struct coord_group_asker *))
{
	struct coord_share_job *j = rk_new(struct coord_share_job);

	rk_assert(k->group->kind == COORD_GROUP_SHARE && k->stated);
	*j = (struct coord_share_job){ .k = k, .asker = a, .finish = finish, .put.done = intended, .makes = makes,
		.errand = rk_mem_get(((size_t)parts.count + 1) * sizeof *j->errand) };
	coord_parts_keep(&j->parts, parts);
	rk_arena_init(&j->arena, ARENA_MAX);
	for (int32_t i = 0; i < parts.count; i++)
		j->errand[i] = (struct errand){ .job = j, .ask = { .what = makes ? COORD_SHARE_INIT : COORD_SHARE_DELETE,
			.key = { k->group->name, parts.at[i].topic, parts.at[i].index }, .state = { k->epoch, -1, -1, -1, 0, NULL },
			.done = asked } };
	rk_list_add(&k->jobs, &j->link);
	rk_charge_add(&k->group->charge, coord_share_job_bytes(parts.count), 0);
	if (a != NULL)
		a->job = &j->asker;
	if (!coord_shard_settle(k->group->home->shard, &j->put))
		coord_write_later(k->group->home->shard, &j->put, RK_OK);
	rk_assert(j->put.all != NULL);
	return j;
}

void
coord_sharers_end(struct coord_group *g, enum rk_err err)
{
	while (g->sharers != NULL && !rk_list_empty(&g->sharers->jobs)) {
		struct coord_share_job *j = rk_of(g->sharers->jobs.next, struct coord_share_job, link);
		rk_assert(j->k == g->sharers);
		struct coord_group_asker *a = detach(j);
		release(j);
		rk_assert(a == NULL || a->put.done != NULL);
		if (a != NULL && err != RK_OK)
			coord_write_later(g->home->shard, &a->put, err);
	}
}

/* The partitions for which it has, or has not, succeeded. */
static struct coord_parts
outcome(struct coord_share_job *j, bool good)
{
	struct coord_parts out = coord_parts_make(j->parts.count, &j->arena);

	rk_assert(j->left == 0);
	for (int32_t i = 0; i < j->parts.count; i++)
		if ((j->errand[i].err == RK_OK) == good)
			coord_parts_add(&out, j->parts.at[i].topic, j->parts.at[i].index, 0);
	rk_assert(out.count <= j->parts.count);
	return out;
}

/* The first error from a partition on, to the end of its topic or of all. */
static enum rk_err
first_error(const struct coord_share_job *j, const struct coord_part *from, bool of_topic)
{
	int32_t i = from == NULL ? j->parts.count : (int32_t)(from - j->parts.at);
	int32_t to = of_topic && from != NULL ? coord_parts_run(j->parts, i) : j->parts.count;

	rk_assert(j->left == 0);
	rk_assert(i >= 0 && i <= to);
	while (i < to && j->errand[i].err == RK_OK)
		i++;
	return i < to ? j->errand[i].err : RK_OK;
}

/* --- states are made */
struct coord_share_states
coord_share_states_coming(const struct coord_sharers *k, struct coord_parts p, struct rk_arena *a)
{
	rk_assert(p.count > 0 || a->over);
	rk_assert(k->group->sharers == k);
	return (struct coord_share_states){ coord_parts_sum(k->states.coming, p, a), k->states.ready,
		coord_parts_less(k->states.going, topics_of(p, a), a), k->states.mirrored_epoch == 0 ? 0 : -1 };
}

struct coord_parts
coord_share_unasked(const struct coord_sharers *k, struct coord_parts p, struct rk_arena *a)
{
	rk_assert(p.count >= 0);
	rk_list_each(&k->jobs, l) {
		const struct coord_share_job *j = rk_of(l, struct coord_share_job, link);
		rk_assert(j->k == k);
		if (j->makes && p.count > 0)
			p = coord_parts_less(p, j->parts, a);
	}
	return p;
}

/* Those that a deletion has taken meanwhile are not coming any more. */
static enum rk_err
made(struct coord_share_job *j, struct coord_group *g, struct coord_group_asker *a)
{
	struct coord_share_states s = j->k->states;
	struct coord_parts good = coord_parts_both(outcome(j, true), s.coming, &j->arena);
	enum rk_err err = first_error(j, j->parts.at, false);

	rk_assert(j->makes && g->sharers == j->k);
	rk_assert(a == NULL || a->res != NULL);
	if (err != RK_OK && a == NULL)
		rk_say(RK_WARN, "Failed to initialize some partitions of share group %.*s, which cannot be consumed until that "
		    "succeeds: %s", (int)rk_min(g->name.len, 250), g->name.at, rk_err_text(err));
	if (err != RK_OK)
		j->k->pause_ms = rk_now(g->home->all->env) + PAUSE_MS;
	s.coming = coord_parts_less(s.coming, good, &j->arena);
	s.ready = coord_parts_sum(s.ready, good, &j->arena);
	return good.count == 0 && a == NULL && !j->arena.over ? RK_OK
	    : write_states(g, s, &j->arena, a == NULL ? NULL : &a->put);
}

/* Partitions that are new in a topic which the group reads begin with their first record, whatever
 * share.auto.offset.reset says: what was written to them before the group heard of them is not passed over. */
void
coord_share_initialize(struct coord_sharers *k, struct coord_parts parts)
{
	struct coord_share_job *j = begin_job(k, NULL, true, parts, made);
	struct coord_parts had = topics_of(k->states.ready, &j->arena);

	rk_assert(parts.count > 0);
	rk_assert(j->left == 0);
	for (int32_t i = 0; i < parts.count; i++)
		if (coord_parts_find(&had, parts.at[i].topic, 0) != NULL)
			j->errand[i].ask.state.start = 0;
}

/* --- AlterShareGroupOffsets. Its answer has the request's shape; rows without an error are to be done. */
#define EACH_ROW(res, t, p)                                                                                          \
	for (typeof((res)->responses.at) t = (res)->responses.at; t < (res)->responses.at + (res)->responses.len; t++)   \
		for (typeof(t->partitions.at) p = t->partitions.at; p < t->partitions.at + t->partitions.len; p++)           \
			if (p->error_code == 0)

/* Of a request whose answer has these fields. */
#define REFUSE(res, err, why)                                                                                        \
	((res)->error_code = rk_err_wire((err) == RK_RECORD_LIST_TOO_LARGE ? RK_UNKNOWN_SERVER_ERROR : (err)),           \
	    (res)->error_message = (why).len >= 0 ? (why) : rk_str_of(rk_err_text(err)), (res)->responses.len = 0)

static enum rk_err
altered(struct coord_share_job *j, struct coord_group *g, struct coord_group_asker *a)
{
	rk_assert(j->makes);
	if (a != NULL)
		EACH_ROW((struct kp_alter_share_group_offsets_res *)a->res, t, p) {
			const struct coord_part *part = coord_parts_find(&j->parts, t->topic_id, p->partition_index);
			rk_assert(part != NULL);
			enum rk_err err = j->errand[part - j->parts.at].err;
			p->error_code = rk_err_wire(err);
			p->error_message = err == RK_OK ? RK_STR_NULL : rk_str_of(rk_err_text(err));
		}
	return made(j, g, a);
}

static void
alter_done(struct coord_write *w, enum rk_err err)
{
	struct coord_group_asker *a = rk_of(w, struct coord_group_asker, put);

	if (err != RK_OK)
		REFUSE((struct kp_alter_share_group_offsets_res *)a->res, err, RK_STR_NULL);
	coord_group_answer(a);
}

static enum rk_err
empty_group(struct coord_shard *s, struct coord_group_asker *a, struct rk_str name, bool make, struct coord_sharers **k,
    struct rk_str *why)
{
	enum rk_err err = coord_sharers_find(coord_shard_state(s), name, make, a->arena, k, why);

	rk_assert(name.len > 0);
	rk_assert((err == RK_OK) == (*k != NULL));
	a->member = NULL;
	return err == RK_OK && (*k)->count > 0 ? RK_NON_EMPTY_GROUP : err;
}

/* Every member that joins raises the group epoch. */
static bool
only_mirrored(const struct coord_sharers *k)
{
	return k->count == 0 && k->states.mirrored_epoch == (int64_t)k->epoch + 1;
}

bool
coord_sharers_only_mirrored(struct coord_shard *s, struct rk_str name)
{
	const struct coord_group *g = coord_group_get(coord_shard_state(s), name);

	return g != NULL && g->sharers != NULL && only_mirrored(g->sharers);
}

bool
coord_sharers_were_mirrored(struct coord_shard *s, struct rk_str name)
{
	const struct coord_group *g = coord_group_get(coord_shard_state(s), name);

	return g != NULL && g->sharers != NULL && g->sharers->states.mirrored_epoch != 0;
}

static struct coord_share_states
states_after_alter(const struct coord_sharers *k, struct coord_parts parts,
    const struct kp_alter_share_group_offsets_req *q, struct rk_arena *a)
{
	struct coord_share_states s = coord_share_states_coming(k, parts, a);

	if (!q->mirrored || q->mirror_unset < 0 || k->epoch == INT32_MAX)
		return s;
	struct coord_parts ready = coord_share_parts_there(k->group->home->core, s.ready, NULL, a);
	if (only_mirrored(k) || coord_parts_less(ready, parts, a).count == q->mirror_unset)
		s.mirrored_epoch = k->epoch + 1;
	return s;
}

bool
coord_sharers_alter(struct coord_shard *s, struct coord_group_asker *a,
    const struct kp_alter_share_group_offsets_req *q, struct kp_alter_share_group_offsets_res *res)
{
	struct rk_str why = RK_STR_NULL;
	struct coord_sharers *k;
	enum rk_err err = empty_group(s, a, q->group_id, true, &k, &why);
	int32_t n = 0;

	rk_assert(res->responses.len == q->topics.len);
	a->res = res;
	a->put.done = alter_done;
	EACH_ROW(res, t, p) {
		if (err == RK_OK && q->mirrored && !coord_mirroring(k->group->home->core, t->topic_id))
			p->error_code = rk_err_wire(RK_POLICY_VIOLATION);
		else if (err == RK_OK && q->mirrored && !only_mirrored(k) && !coord_was_writable(k->group->home->core, t->topic_id)
		    && q->topics.at[t - res->responses.at].partitions.at[p - t->partitions.at].start_offset < 0)
			p->error_code = rk_err_wire(RK_UNSTABLE_OFFSET_COMMIT);
	}
	EACH_ROW(res, t, p)
		n++;
	struct coord_parts parts = coord_parts_make(n, a->arena);
	EACH_ROW(res, t, p)
		coord_parts_add(&parts, t->topic_id, p->partition_index, 0);
	coord_parts_sort(&parts);
	int32_t added = err != RK_OK ? 0 : coord_parts_less(parts, k->states.ready, a->arena).count;
	if (err == RK_OK && n > 0 && (added > 0 || !rk_list_empty(&k->jobs))) /* one change at a time needs no room */
		err = coord_group_admit(k->group, coord_share_job_bytes(n) + coord_parts_bytes(added), RK_GROWTH_NEW, a->arena, &why);
	if (err == RK_OK && n > 0)
		err = write_states(k->group, states_after_alter(k, parts, q, a->arena), a->arena, NULL);
	if (err != RK_OK || n == 0) {
		coord_sharers_undo(k);
		if (err != RK_OK)
			REFUSE(res, err, why);
		return false;
	}
	struct coord_share_job *j = begin_job(k, a, true, parts, altered);
	EACH_ROW(res, t, p) {
		const struct coord_part *part = coord_parts_find(&parts, t->topic_id, p->partition_index);
		rk_assert(part != NULL);
		j->errand[part - parts.at].ask.state.start
		    = q->topics.at[t - res->responses.at].partitions.at[p - t->partitions.at].start_offset;
	}
	return true;
}

/* --- states are deleted, topic by topic */
/* The topics that the group has, or may have, states of. */
static struct coord_parts
known(const struct coord_sharers *k, struct rk_arena *a)
{
	rk_assert(k->group->sharers == k);
	rk_assert(k->stated || k->states.ready.count == 0);
	return topics_of(coord_parts_sum(coord_parts_sum(k->states.ready, k->states.coming, a), k->states.going, a), a);
}

static enum rk_err
begin_deleting(struct coord_sharers *k, struct coord_group_asker *a, struct coord_parts topics,
    enum rk_err (*finish)(struct coord_share_job *, struct coord_group *, struct coord_group_asker *))
{
	struct coord_parts parts = partitions_of(k->group->home->core, topics, a->arena);
	struct coord_share_states s = { coord_parts_less(k->states.coming, parts, a->arena),
		coord_parts_less(k->states.ready, parts, a->arena), coord_parts_sum(k->states.going, topics, a->arena),
		k->states.mirrored_epoch };

	rk_assert(k->count == 0);
	rk_assert(a->put.done != NULL);
	enum rk_err err = write_states(k->group, s, a->arena, NULL);
	if (err == RK_OK)
		begin_job(k, a, false, parts, finish);
	return err;
}

static struct coord_share_states
without_deleted(struct coord_share_job *j)
{
	struct coord_share_states s = j->k->states;
	struct rk_arena *a = &j->arena;

	rk_assert(!j->makes);
	s.going = coord_parts_less(s.going, coord_parts_less(topics_of(j->parts, a), topics_of(outcome(j, false), a), a), a);
	rk_assert(s.going.count <= j->k->states.going.count);
	return s;
}

static enum rk_err
forgotten(struct coord_share_job *j, struct coord_group *g, struct coord_group_asker *a)
{
	struct kp_delete_share_group_offsets_res *res = a == NULL ? NULL : a->res;

	rk_assert(!j->makes);
	rk_assert(g->sharers == j->k);
	for (int32_t i = 0; res != NULL && i < res->responses.len; i++) {
		struct kp_delete_share_group_offsets_res_responses *t = &res->responses.at[i];
		enum rk_err err = t->error_code != 0 ? RK_OK : first_error(j, coord_parts_find(&j->parts, t->topic_id, 0), true);
		if (err != RK_OK)
			t->error_code = rk_err_wire(err), t->error_message = rk_str_of(rk_err_text(err));
	}
	return write_states(g, without_deleted(j), &j->arena, a == NULL ? NULL : &a->put);
}

static void
forget_done(struct coord_write *w, enum rk_err err)
{
	struct coord_group_asker *a = rk_of(w, struct coord_group_asker, put);

	if (err != RK_OK)
		REFUSE((struct kp_delete_share_group_offsets_res *)a->res, err, RK_STR_NULL);
	coord_group_answer(a);
}

/* The topics of the answer's rows that there is something to delete of; the other rows are told. */
static struct coord_parts
to_forget(const struct coord_sharers *k, struct kp_delete_share_group_offsets_res *res, struct rk_arena *a)
{
	struct coord_parts has = known(k, a), topics = coord_parts_make(res->responses.len, a);

	rk_assert(res->error_code == 0);
	for (int32_t i = 0; i < res->responses.len; i++) {
		struct kp_delete_share_group_offsets_res_responses *t = &res->responses.at[i];
		if (t->error_code == 0 && coord_parts_find(&has, t->topic_id, 0) != NULL) {
			coord_parts_add(&topics, t->topic_id, 0, 0);
		} else if (t->error_code == 0) {
			t->topic_id = (struct rk_uuid){ 0 };
			t->error_code = rk_err_wire(RK_UNKNOWN_TOPIC_OR_PARTITION);
			t->error_message = rk_lit("There is no offset information to delete.");
		}
	}
	coord_parts_sort(&topics);
	rk_assert(topics.count <= has.count);
	return topics;
}

/* Of a group that never had a state Kafka's answer has no other rows. */
static void
only_denied(struct kp_delete_share_group_offsets_res *res)
{
	int32_t n = 0;

	rk_assert(res->error_code == 0);
	for (int32_t i = 0; i < res->responses.len; i++)
		if (res->responses.at[i].error_code == rk_err_wire(RK_TOPIC_AUTHORIZATION_FAILED))
			res->responses.at[n++] = res->responses.at[i];
	rk_assert(n <= res->responses.len);
	res->responses.len = n;
}

bool
coord_sharers_forget(struct coord_shard *s, struct coord_group_asker *a, struct rk_str name,
    struct kp_delete_share_group_offsets_res *res)
{
	struct rk_str why = RK_STR_NULL;
	struct coord_sharers *k;
	enum rk_err err = empty_group(s, a, name, false, &k, &why);

	rk_assert(res->responses.len >= 0);
	a->res = res;
	a->put.done = forget_done;
	if (err == RK_OK) {
		rk_assert(k->group->kind == COORD_GROUP_SHARE);
		if (!k->stated) {
			only_denied(res);
			return coord_shard_settle(s, &a->put);
		}
		struct coord_parts topics = to_forget(k, res, a->arena);
		err = topics.count > 0 ? begin_deleting(k, a, topics, forgotten)
		    : write_states(k->group, k->states, a->arena, &a->put);
	}
	if (err != RK_OK)
		REFUSE(res, err, why);
	return err == RK_OK;
}

/* --- DeleteGroups. Somebody may have joined, or set offsets, while the states were deleted. */
static enum rk_err
emptied(struct coord_share_job *j, struct coord_group *g, struct coord_group_asker *a)
{
	struct coord_share_states s = without_deleted(j);
	enum rk_err err = first_error(j, j->parts.at, false);

	rk_assert(g->sharers == j->k);
	rk_assert(!j->makes);
	if (err == RK_OK && j->k->count == 0 && s.coming.count + s.ready.count == 0)
		return coord_group_erase(g, &j->arena, a == NULL ? NULL : &a->put);
	enum rk_err noted = write_states(g, s, &j->arena, NULL);
	return noted != RK_OK ? noted : err != RK_OK ? err
	    : j->k->count > 0 ? RK_NON_EMPTY_GROUP : RK_COORDINATOR_LOAD_IN_PROGRESS; /* the client asks again */
}

enum rk_err
coord_sharers_delete(struct coord_group *g, struct coord_group_asker *a)
{
	struct coord_parts topics = coord_share_parts_there(g->home->core, known(g->sharers, a->arena), NULL, a->arena);

	rk_assert(g->kind == COORD_GROUP_SHARE);
	rk_assert(g->sharers->count == 0);
	return g->sharers->stated ? begin_deleting(g->sharers, a, topics, emptied) : coord_group_erase(g, a->arena, &a->put);
}

/* --- topics that are gone. Their states are the share coordinators' to delete, which hear of it, too. */
bool
coord_sharers_forget_gone(struct coord_group *g)
{
	const struct coord_share_states *s = &g->sharers->states;
	struct rk_arena a;

	rk_assert(!g->home->own && g->kind == COORD_GROUP_SHARE);
	rk_arena_init(&a, ARENA_MAX);
	struct coord_parts topics = known(g->sharers, &a);
	bool writes = coord_share_parts_there(g->home->core, topics, NULL, &a).count < topics.count;
	g->home->all->sweep_effort += COORD_WRITE_EFFORT
	    + (int64_t)(s->coming.count + s->ready.count + s->going.count) * (writes ? COORD_TOMBSTONE_EFFORT : 1);
	bool done = !writes || write_states(g, *s, &a, NULL) == RK_OK;
	rk_arena_free(&a);
	return done;
}
