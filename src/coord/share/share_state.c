/* share_state.c - the share coordinator's shards, and what they decide. */
#include "base/mem.h"
#include "src/coord/share/share_state_in.h"

/* More runs than this do not fit into a snapshot of a megabyte. A queue has some thousands at most. */
enum { RUNS_MAX = 40000 };

/* --- names */
struct rk_str
coord_share_name(const struct coord_share_key *k, struct rk_arena *a)
{
	char id[RK_UUID_TEXT], tail[RK_UUID_TEXT + 16];
	int len = snprintf(tail, sizeof tail, ":%s:%" PRId32, rk_uuid_text(k->topic, id), k->partition);

	rk_assert(k->group.len >= 0);
	rk_assert(len > 0 && (size_t)len < sizeof tail);
	char *at = rk_arena_raw(a, (size_t)k->group.len + (size_t)len);
	if (at == NULL)
		return RK_STR_NULL;
	if (k->group.len > 0)
		memcpy(at, k->group.at, (size_t)k->group.len);
	memcpy(at + k->group.len, tail, (size_t)len);
	return (struct rk_str){ at, k->group.len + len };
}

/* Takes off what stands behind the last colon. Null: there is no colon. */
static struct rk_str
last_part(struct rk_str *s)
{
	int32_t at = s->len;

	while (at > 0 && s->at[at - 1] != ':')
		at--;
	if (at <= 0)
		return RK_STR_NULL;
	struct rk_str part = { s->at + at, s->len - at };
	s->len = at - 1;
	return part;
}

bool
coord_share_key_of(struct rk_str name, struct coord_share_key *k)
{
	struct rk_str partition = last_part(&name), topic = last_part(&name);
	int64_t index;

	if (topic.len < 0 || rk_str_trim(name).len == 0 || !rk_uuid_parse(topic, &k->topic) || !rk_str_int(partition, &index)
	    || index < INT32_MIN || index > INT32_MAX)
		return false;
	k->group = name;
	k->partition = (int32_t)index;
	rk_assert(k->group.len > 0);
	return true;
}

/* --- the shard */
static void *
make(struct coord_shard *s)
{
	struct coord_share_home *h = rk_new(struct coord_share_home);

	h->shard = s;
	h->all = coord_shard_all(s);
	rk_list_init(&h->by_age);
	rk_arena_init(&h->scratch, COORD_SHARE_ARENA);
	coord_share_care_init(h);
	return h;
}

static void
loaded(void *home)
{
	coord_share_care(home);
	coord_share_care_topics(home);
}

/* Whoever waits does so in the partition, and is told by that. */
static void
end(void *home, enum rk_err err)
{
	struct coord_share_home *h = home;

	(void)err;
	coord_share_care_end(h);
	while (!rk_list_empty(&h->by_age))
		coord_share_drop(h, rk_of(h->by_age.next, struct coord_share_kept, age));
	rk_assert(h->keys.count == 0);
	rk_assert(h->warm == 0);
	rk_map_free(&h->keys);
	rk_arena_free(&h->scratch);
	rk_mem_put(h);
}

static void
check_one(const struct coord_share_home *h, const struct coord_share_kept *x)
{
	rk_assert(x->offset < h->end);
	rk_assert(x->now.state.count <= x->room);
	rk_assert(x->charge.bytes == coord_share_bytes(&x->key, x->room));
	rk_assert(x->leader_fence >= x->now.state.leader_epoch || x->state_fence == INT32_MIN);
}

static void
check(const void *home, bool dear)
{
	const struct coord_share_home *h = home;
	uint32_t count = 0, warm = 0;
	int64_t before = -1;

	if (h->last != NULL)
		check_one(h, h->last);
	if (!dear)
		return;
	rk_list_each(&h->by_age, m) {
		const struct coord_share_kept *x = rk_of(m, struct coord_share_kept, age);
		check_one(h, x);
		rk_assert(coord_share_get(h, &x->key) == x);
		rk_assert(coord_share_is_tidy(coord_share_runs_of(&x->now.state), x->now.state.start));
		rk_assert(x->offset > before);
		before = x->offset;
		count++;
		warm += x->now.made_ms == x->now.written_ms;
	}
	rk_assert(count == h->keys.count);
	rk_assert(warm == h->warm);
}

static void
recount(const void *home, struct rk_usage *u)
{
	rk_list_each(&((const struct coord_share_home *)home)->by_age, m) {
		const struct coord_share_kept *x = rk_of(m, struct coord_share_kept, age);
		u->bytes[RK_STATE_SHARE_STATES] += coord_share_bytes(&x->key, x->room);
	}
}

const struct coord_kind *
coord_share_kind(void)
{
	static const struct coord_kind kind = { .topic = COORD_SHARE_TOPIC, .make = make, .apply = coord_share_apply,
		.loaded = loaded, .end = end, .check = check, .recount = recount, .topic_gone = coord_share_care_topics };

	return &kind;
}

/* --- what is asked */
static void
say(struct coord_share_job *j, enum rk_err err, const char *why)
{
	rk_assert(err != RK_OK);
	j->err = err;
	j->message = rk_str_of(why != NULL ? why : rk_err_text(err));
	j->got = (struct coord_share_state){ .complete = -1 };
}

/* Kafka's checks, in its order. x NULL: the key is not there. */
static void
judge(const struct coord_share_home *h, struct coord_share_job *j, enum coord_share_what what,
    const struct coord_share_key *k, const struct coord_share_kept *x, const struct coord_share_state *s)
{
	bool leader = what == COORD_SHARE_READ || what == COORD_SHARE_WRITE;
	bool epoch = what == COORD_SHARE_INIT || what == COORD_SHARE_WRITE;
	const struct core_topic *t = core_topic_of(h->all->core, k->topic);

	rk_assert(j->err == RK_OK);
	if (k->partition < 0)
		say(j, RK_INVALID_REQUEST, "The partition id cannot be a negative number.");
	else if (leader && s->leader_epoch < 0)
		say(j, RK_INVALID_REQUEST, "The leader epoch cannot be a negative number.");
	else if (epoch && s->state_epoch < 0)
		say(j, RK_INVALID_REQUEST, "The state epoch cannot be a negative number.");
	else if (leader && x == NULL)
		say(j, RK_INVALID_REQUEST, epoch ? "Write operation on uninitialized share partition not allowed."
						 : "Read operation on uninitialized share partition not allowed.");
	else if (leader && s->leader_epoch < x->leader_fence)
		say(j, RK_FENCED_LEADER_EPOCH, NULL);
	else if (epoch && x != NULL && s->state_epoch < x->state_fence)
		say(j, RK_FENCED_STATE_EPOCH, NULL);
	else if (t == NULL || (uint32_t)k->partition >= t->partitions)
		say(j, RK_UNKNOWN_TOPIC_OR_PARTITION, NULL);
	rk_assert(j->err != RK_OK || x != NULL || !leader);
}

static int64_t
growth(enum coord_share_what what, const struct coord_share_key *k, const struct coord_share_kept *x,
    const struct coord_share_state *s, struct rk_arena *a)
{
	if (x == NULL)
		return what == COORD_SHARE_INIT ? coord_share_bytes(k, 0) : 0;
	if (what != COORD_SHARE_WRITE || x->now.state.count + s->count <= x->room)
		return 0;
	int64_t start = rk_max(s->start, x->now.state.start);
	struct coord_share_runs added = coord_share_tidy(s->runs, s->count, start, a);
	int32_t count = coord_share_merge(coord_share_runs_of(&x->now.state), added, start, a).count;
	return count <= x->room ? 0 : coord_share_bytes(k, coord_share_room(count)) - x->charge.bytes;
}

static struct kp_pair
begin_anew(const struct coord_share_home *h, const struct coord_share_key *k, const struct coord_share_kept *x,
    const struct coord_share_state *s, struct rk_arena *a)
{
	struct coord_share_record r = { .snapshot_epoch = x == NULL ? 0 : (int32_t)((uint32_t)x->now.snapshot_epoch + 1),
		.state = { .state_epoch = s->state_epoch, .start = s->start, .complete = s->start == -1 ? -1 : 0 } };

	rk_assert(x == NULL || s->state_epoch >= x->state_fence);
	r.made_ms = r.written_ms = rk_wall(h->all->env);
	return coord_share_snapshot(k, &r, a);
}

/* An update, or after enough of those a snapshot. Its key is null when the state would be too large. */
static struct kp_pair
change(const struct coord_share_home *h, const struct coord_share_kept *x, const struct coord_share_state *s,
    int32_t leader_epoch, struct rk_arena *a)
{
	bool whole = x->updates >= h->all->conf->share_coordinator_snapshot_update_records_per_snapshot;
	struct coord_share_record r = x->now;

	rk_assert(s->leader_epoch >= x->leader_fence);
	coord_share_advance(&r.state, s->start, s->complete);
	rk_assert(r.state.start >= x->now.state.start);
	struct coord_share_runs runs = coord_share_tidy(s->runs, s->count, r.state.start, a), all = runs;
	if (whole || runs.count + x->now.state.count > RUNS_MAX / 2)
		all = coord_share_merge(coord_share_runs_of(&x->now.state), runs, r.state.start, a);
	if (all.count > RUNS_MAX && runs.count > 0)
		return (struct kp_pair){ RK_STR_NULL, RK_STR_NULL };
	r.state.leader_epoch = leader_epoch;
	r.state.runs = whole ? all.at : runs.at;
	r.state.count = whole ? all.count : runs.count;
	if (!whole)
		return coord_share_update(&x->key, &r, a);
	r.snapshot_epoch = (int32_t)((uint32_t)r.snapshot_epoch + 1);
	r.made_ms = r.written_ms = rk_wall(h->all->env);
	return coord_share_snapshot(&x->key, &r, a);
}

static void
tell(struct coord_share_job *j, const struct coord_share_kept *x, bool runs, struct rk_arena *a)
{
	rk_assert(j->err == RK_OK);
	rk_assert(x != NULL || !runs);
	j->got = x != NULL ? x->now.state : (struct coord_share_state){ .start = -1, .complete = -1 };
	struct coord_share_runs copy = { NULL, 0 };
	if (runs)
		copy = coord_share_tidy(j->got.runs, j->got.count, -1, a);
	j->got.runs = copy.at;
	j->got.count = copy.count;
	if (runs && copy.at == NULL)
		say(j, RK_UNKNOWN_SERVER_ERROR, "The response is too large.");
}

/* The record that a request comes to; false: none. A read by a new leader writes its epoch: the old one is fenced. */
static bool
decide(const struct coord_share_home *h, enum coord_share_what what, const struct coord_share_key *k,
    const struct coord_share_kept *x, const struct coord_share_state *s, struct rk_arena *a, struct kp_pair *record)
{
	if (what == COORD_SHARE_INIT) {
		*record = begin_anew(h, k, x, s, a);
	} else if (what == COORD_SHARE_WRITE) {
		*record = change(h, x, s, x->now.state.leader_epoch, a);
	} else if (what == COORD_SHARE_READ && s->leader_epoch != x->leader_fence) {
		struct coord_share_state same = { .leader_epoch = s->leader_epoch, .start = x->now.state.start,
			.complete = x->now.state.complete };
		*record = change(h, x, &same, s->leader_epoch, a);
	} else if (what == COORD_SHARE_DELETE && x != NULL) {
		*record = coord_share_tombstone(k, a);
	} else {
		return false;
	}
	return true;
}

static void
committed(struct coord_write *w, enum rk_err err)
{
	struct coord_share_job *j = rk_of(w, struct coord_share_job, commit);

	rk_assert(j->waits);
	j->waits = false;
	if (err != RK_OK)
		say(j, err, NULL);
	j->done(j);
}

bool
coord_share_do(struct coord_shard *shard, struct coord_share_job *j, enum coord_share_what what,
    const struct coord_share_key *k, const struct coord_share_state *s, struct rk_arena *answer)
{
	struct coord_share_home *h = coord_shard_state(shard);
	const struct coord_share_kept *x = coord_share_get(h, k);
	struct kp_pair record;
	struct rk_arena a;

	rk_assert(j->done != NULL && !j->waits);
	*j = (struct coord_share_job){ .done = j->done, .message = RK_STR_NULL, .commit.done = committed };
	judge(h, j, what, k, x, s);
	if (j->err == RK_OK && (what == COORD_SHARE_READ || what == COORD_SHARE_SUM))
		tell(j, x, what == COORD_SHARE_READ, answer);
	rk_arena_init(&a, COORD_SHARE_ARENA);
	if (j->err == RK_OK && !rk_ledger_admit(h->all->env->ledger, RK_STATE_SHARE_STATES, k->group,
	    growth(what, k, x, s, &a), x == NULL ? RK_GROWTH_NEW : RK_GROWTH_RUNNING))
		say(j, RK_POLICY_VIOLATION, "The share coordinator has no room for more state (rookery.state.max.bytes).");
	if (j->err == RK_OK && decide(h, what, k, x, s, &a, &record)) {
		enum rk_err err = a.over || record.key.len < 0 ? RK_RECORD_LIST_TOO_LARGE
							       : coord_shard_write(shard, &record, 1, -1, -1, &j->commit);
		j->waits = err == RK_OK;
		if (err == RK_RECORD_LIST_TOO_LARGE)
			say(j, RK_UNKNOWN_SERVER_ERROR, "The state of the share partition is too large for a record.");
		else if (err != RK_OK)
			say(j, err, NULL);
		coord_share_care(h);
	} else {
		j->waits = coord_shard_settle(shard, &j->commit);
	}
	rk_arena_free(&a);
	rk_assert((j->err == RK_OK) == (j->message.len < 0));
	return j->waits;
}

void
coord_share_job_fail(struct coord_share_job *j, enum rk_err err)
{
	if (j->waits)
		coord_write_forget(&j->commit);
	j->waits = false;
	say(j, err, NULL);
}
