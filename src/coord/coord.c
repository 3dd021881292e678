/* coord.c - shards: won, replayed, asked, lost.
 *
 *	WON -> waiting -> LOADED -> replaying, some of the log a turn -> active -> LOST
 *
 * The log is replayed from its start to its end, which only transaction markers can move meanwhile: what is appended
 * by a shard itself needs an active one. A log that cannot be read, or a batch in it that is damaged, leaves the
 * shard failed: COORDINATOR_NOT_AVAILABLE, until the batch is repaired, leadership moves or the node restarts. */
#include "src/coord/inside.h"
#include "base/limits/limit.h"
#include "base/mem.h"
#include "base/wary.h"
#include "src/core/observers.h"

enum { INFLATED_MAX = 64 << 20, ARENA_MAX = 256 << 20, SHARD_MAGIC = 0x73686172,
	ALL_MAGIC = 0x636f6f72 };

enum { RELOAD_MS = 2000 };
enum { REGISTRATION_POLL_MS = 10 };
enum phase { WAITING, REPLAYING, ACTIVE, FAILED };

struct coord_shard {
	uint32_t magic;
	struct coord *coord;
	struct core_partition *partition;
	void *state;
	enum phase phase;
	int64_t applied;        /* all below it */
	struct rk_timer turn;   /* the next piece of the replay */
	struct rk_list link;    /* in the coordinator's shards */
	struct rk_list decided; /* in all's: to be checked when this round is over */
	int64_t began_ms;
	uint64_t records;
	int64_t unreadable_end; /* one more than the offset whose batch was last logged as unreadable */
	bool unread;            /* the record that is being applied could not be read */
};

struct coord {
	const struct coord_kind *kind;
	struct coord_all *all;
	struct rk_list link;    /* in all's */
	struct rk_list shards;
	struct rk_list dead;    /* lost in the middle of things: freed with the next event */
	struct rk_timer bury;
	struct rk_times loads;
	coord_observer *observer; /* may be NULL */
	void *observer_arg;
};

/* --- applying */
static void
apply_marker(struct coord_shard *s, const uint8_t *batch)
{
	struct kp_records_iter it;
	struct kp_record r;

	rk_assert(s->state != NULL);
	kp_records_start(&it, batch, NULL, 0);
	if (!kp_records_next(&it, &r) || r.key.len < 4)
		return;
	int16_t type = (int16_t)rk_get16(r.key.at + 2);
	if (s->coord->kind->marker != NULL && (type == 0 || type == 1))
		s->coord->kind->marker(s->state, kp_batch_producer(batch), kp_batch_producer_epoch(batch), type == 1,
		    kp_batch_base(batch));
}

/* One checked batch; false: its records cannot be read. */
static bool
apply_batch(struct coord_shard *s, const uint8_t *batch, struct rk_arena *a)
{
	enum kp_codec codec = (enum kp_codec)(kp_batch_attr(batch) & KP_ATTR_CODEC);
	bool txn = (kp_batch_attr(batch) & KP_ATTR_TXN) != 0;
	struct rk_str plain = { (const char *)batch + KP_BATCH_HEAD, (int32_t)kp_batch_bytes(batch) - KP_BATCH_HEAD };
	struct kp_records_iter it;
	struct kp_record r;

	rk_assert(kp_batch_last(batch) >= s->applied);
	if (kp_batch_attr(batch) & KP_ATTR_CONTROL) {
		apply_marker(s, batch);
	} else {
		if (codec != KP_NONE
		    && kp_inflate_all(codec, plain.at, (size_t)plain.len, INFLATED_MAX, a, &plain) != RK_OK)
			return false;
		kp_records_start(&it, batch, codec == KP_NONE ? NULL : (const uint8_t *)plain.at, (size_t)plain.len);
		while (kp_records_next(&it, &r)) {
			struct coord_entry e = { .offset = r.offset, .ms = r.ms, .producer_id = txn ? kp_batch_producer(batch) : -1,
				.producer_epoch = txn ? kp_batch_producer_epoch(batch) : -1, .key = r.key, .value = r.value };
			if (r.key.len >= 0)
				s->coord->kind->apply(s->state, &e);
			s->records++;
		}
		if (it.bad || s->unread)
			return false;
	}
	s->applied = kp_batch_last(batch) + 1;
	return true;
}

/* --- replaying */
static void
fail(struct coord_shard *s, const char *why)
{
	rk_assert(why != NULL && s->partition != NULL);
	rk_say(RK_ERROR,
	    "Failed to load the coordinator state from %s-%d at offset %" PRId64 ": %s. Its groups or transactions are "
	    "unavailable on this broker. Check the disk, or move the partition's leadership to another replica.",
	    s->partition->topic->name.at, s->partition->index, s->applied, why);
	s->phase = FAILED;
}

/* Nothing of the batch has been applied, so the replay continues when the scrub has repaired it. */
static void
fail_until_repaired(struct coord_shard *s, const char *why)
{
	if (s->unreadable_end != s->applied + 1)
		fail(s, why);
	s->unreadable_end = s->applied + 1;
	s->phase = FAILED;
	rk_timer_set(s->coord->all->timers, &s->turn, rk_now(s->coord->all->env) + RELOAD_MS);
}

/* Applies up to a turn's worth; true: the end is reached. */
static bool
replay_some(struct coord_shard *s)
{
	struct core_partition *p = s->partition;
	struct st_log *log;
	struct rk_arena a, one;
	struct rk_str got = RK_STR_NULL;

	rk_assert(p != NULL && s->phase == REPLAYING);
	if (core_open(p, &log) != RK_OK) {
		if (core_broken(p)) /* else the disk is full or descriptors are short, and that passes */
			fail(s, "the log cannot be opened");
		return false;
	}
	if (log == NULL)
		return true;
	s->applied = rk_max(s->applied, st_log_start(log));
	if (s->applied >= st_log_end(log))
		return true;
	rk_arena_init(&a, ARENA_MAX);
	rk_arena_init(&one, ARENA_MAX);
	if (st_log_load(log, s->applied, st_log_end(log), (uint32_t)rk_limit(COORDINATOR_LOAD_BYTES), &a, &got) != RK_OK)
		fail_until_repaired(s, "the log cannot be read");
	else if (got.len == 0) /* compaction left nothing up to the end */
		s->applied = st_log_end(log);
	for (int32_t at = 0; at < got.len && s->phase == REPLAYING; at += (int32_t)kp_batch_bytes(got.at + at)) {
		const uint8_t *b = (const uint8_t *)got.at + at;
		rk_arena_reset(&one);
		if (kp_batch_check(b, (size_t)(got.len - at)) != RK_OK)
			fail_until_repaired(s, "a batch is corrupt");
		else if (kp_batch_last(b) >= s->applied && !apply_batch(s, b, &one))
			fail(s, s->unread ? "a record is corrupt, or was written by a newer release" : "a record is corrupt");
	}
	rk_arena_free(&one);
	rk_arena_free(&a);
	return s->phase == REPLAYING && !rk_limit_count(COORDINATOR_LOAD_BYTES, s->applied < st_log_end(log));
}

/* A log can hold state that it deletes further on. Shards that load together could each be at such a peak, so above a
 * bound they load one after the other. */
static bool
must_yield(const struct coord_shard *s)
{
	static const enum rk_state_kind kinds[] = { RK_STATE_GROUPS, RK_STATE_OFFSETS, RK_STATE_TRANSACTIONS,
		RK_STATE_SHARE_STATES };
	bool fits = true;

	for (size_t i = 0; i < rk_countof(kinds); i++)
		fits &= rk_ledger_fits(s->coord->all->env->ledger, kinds[i], RK_STR_NULL, 0, RK_GROWTH_NEW);
	for (const struct rk_list *m = s->coord->shards.next; !fits && m != &s->link; m = m->next) {
		const struct coord_shard *earlier = rk_of(m, struct coord_shard, link);
		if (earlier->phase == REPLAYING && earlier->partition->log != NULL)
			return true;
	}
	return false;
}

/* Until it has registered, a broker leads in the epochs of its previous process, and a crash may have cost it records
 * that other replicas have. A coordinator would act on old state, such as the decision of a completed transaction. */
static bool
may_be_stale(const struct coord_shard *s)
{
	return s->partition->replicas > 1 && core_check_leader(s->partition, -1) == RK_NOT_LEADER_OR_FOLLOWER;
}

static void
turn(struct rk_timer *t, int64_t now_ms)
{
	struct coord_shard *s = rk_of(t, struct coord_shard, turn);

	rk_assert(s->magic == SHARD_MAGIC && (s->phase == REPLAYING || s->phase == FAILED));
	s->phase = REPLAYING;
	if (may_be_stale(s)) {
		rk_timer_set(s->coord->all->timers, t, now_ms + REGISTRATION_POLL_MS);
	} else if (must_yield(s)) {
		rk_timer_set(s->coord->all->timers, t, now_ms + 1);
	} else if (replay_some(s)) {
		s->phase = ACTIVE;
		rk_say(RK_DEBUG, "Loaded the coordinator state from %s-%d: %" PRIu64 " records in %" PRId64 " ms.",
		    s->partition->topic->name.at, s->partition->index, s->records, now_ms - s->began_ms);
		rk_times_add(&s->coord->loads, (now_ms - s->began_ms) * 1000, 1, now_ms);
		s->coord->kind->loaded(s->state);
	} else if (s->phase == REPLAYING) {
		/* after others' requests; later if the log could not be opened */
		rk_timer_set(s->coord->all->timers, t, now_ms + (s->partition->log != NULL ? 0 : 1000));
	}
}

/* --- leadership */
static struct coord_shard *
shard_of(const struct coord *k, const struct core_partition *p)
{
	rk_list_each(&k->shards, m)
		if (rk_of(m, struct coord_shard, link)->partition == p)
			return rk_of(m, struct coord_shard, link);
	return NULL;
}

static void
free_shard(struct coord_shard *s, enum rk_err err)
{
	rk_assert(s->magic == SHARD_MAGIC);
	coord_events_discard(s);
	rk_timer_stop(s->coord->all->timers, &s->turn);
	rk_list_del(&s->link);
	rk_list_del(&s->decided);
	s->coord->kind->end(s->state, err);
	s->magic = 0;
	rk_mem_put(s);
}

static void
bury(struct rk_timer *t, int64_t now_ms)
{
	struct coord *k = rk_of(t, struct coord, bury);

	(void)now_ms;
	while (!rk_list_empty(&k->dead))
		free_shard(rk_of(k->dead.next, struct coord_shard, link), RK_NOT_COORDINATOR);
	rk_assert(rk_list_empty(&k->dead));
}

static void
won(struct coord *k, struct core_partition *p)
{
	if (shard_of(k, p) != NULL) /* led it before: nobody else has written meanwhile */
		return;
	struct coord_shard *s = rk_new(struct coord_shard);
	*s = (struct coord_shard){ .magic = SHARD_MAGIC, .coord = k, .partition = p,
		.turn = { .at_ms = INT64_MAX, .fire = turn, .work = RK_WORK_NODE }, .began_ms = rk_now(k->all->env) };
	rk_list_init(&s->decided);
	rk_list_add(&k->shards, &s->link);
	s->state = k->kind->make(s);
	rk_assert(s->state != NULL);
	rk_assert(s->phase == WAITING && shard_of(k, p) == s);
}

static void
heard(struct coord *k, struct core_partition *p, enum core_lead what)
{
	struct coord_shard *s;

	if (what == CORE_WON) {
		won(k, p);
		return;
	}
	s = shard_of(k, p);
	rk_assert(s != NULL);
	if (what == CORE_LOADED && s->phase == WAITING) {
		s->phase = REPLAYING;
		rk_timer_set(k->all->timers, &s->turn, rk_now(k->all->env));
	} else if (what == CORE_LOST) { /* its waiters' answers are not for now */
		coord_events_discard(s);
		rk_timer_stop(k->all->timers, &s->turn);
		rk_list_del(&s->link);
		rk_list_add(&k->dead, &s->link);
		s->partition = NULL;
		rk_timer_set(k->all->timers, &k->bury, rk_now(k->all->env));
	}
}

/* --- what the core tells */
static void
on_serving(void *arg, struct core_partition *p, enum core_lead what, int32_t epoch)
{
	struct coord_all *all = arg;

	(void)epoch;
	rk_assert(all->magic == ALL_MAGIC && p->topic->internal);
	rk_list_each_safe(&all->coords, m, n)
		if (rk_str_is(p->topic->name, rk_of(m, struct coord, link)->kind->topic))
			heard(rk_of(m, struct coord, link), p, what);
}

static void
marked(void *arg, struct core_partition *p, const uint8_t *batch)
{
	struct coord_all *all = arg;

	rk_assert(all->magic == ALL_MAGIC);
	rk_list_each(&all->coords, m)
	{
		struct coord_shard *s = shard_of(rk_of(m, struct coord, link), p);
		if (s != NULL && s->phase == ACTIVE) {
			apply_marker(s, batch);
			s->applied = kp_batch_last(batch) + 1;
		}
	}
}

static void
configured(void *arg, const struct meta_view *view)
{
	struct coord_all *all = arg;

	rk_assert(all->magic == ALL_MAGIC);
	coord_group_confs_read(all, view);
	if (!all->configured) {
		coord_assignors_tell(all->conf);
		coord_streams_plugins_tell(all->conf);
	}
	all->configured = true;
}

static void
group_configured(void *arg, const struct meta_view *view, struct rk_str group)
{
	coord_group_conf_read(arg, view, group);
}

static void
topic_gone(void *arg, const struct core_topic *t)
{
	struct coord_all *all = arg;

	rk_assert(all->magic == ALL_MAGIC && t->name.len > 0);
	coord_ends_forget(all, t->name);
	rk_list_each(&all->coords, m) {
		struct coord *k = rk_of(m, struct coord, link);
		rk_list_each(&k->shards, l)
			if (k->kind->topic_gone != NULL && rk_of(l, struct coord_shard, link)->phase == ACTIVE)
				k->kind->topic_gone(rk_of(l, struct coord_shard, link)->state);
	}
}

static void
rested(void *arg)
{
	struct coord_all *all = arg;

	rk_assert(all->magic == ALL_MAGIC && !all->writing);
	if (!rk_list_empty(&all->events.queues))
		coord_events_flush(all);
	while (!rk_list_empty(&all->decided)) {
		struct coord_shard *s = rk_of(all->decided.next, struct coord_shard, decided);
		rk_list_del(&s->decided);
		if (s->phase == ACTIVE && s->partition != NULL && s->coord->kind->check != NULL)
			s->coord->kind->check(s->state, rk_wary);
	}
}

static void
over(void *arg)
{
	struct coord_all *all = arg;

	rk_assert(all->magic == ALL_MAGIC);
	while (!rk_list_empty(&all->coords)) {
		struct coord *k = rk_of(all->coords.next, struct coord, link);
		while (!rk_list_empty(&k->shards))
			free_shard(rk_of(k->shards.next, struct coord_shard, link), RK_OK);
		while (!rk_list_empty(&k->dead))
			free_shard(rk_of(k->dead.next, struct coord_shard, link), RK_OK);
		rk_timer_stop(all->timers, &k->bury);
		rk_list_del(&k->link);
		rk_mem_put(k);
	}
	core_observe(all->core, CORE_OBSERVER_COORDINATORS, NULL, NULL);
	coord_group_confs_free(all);
	coord_ends_free(all);
	coord_regex_jobs_free(all);
	all->magic = 0;
	rk_mem_put(all);
}

static struct coord_all *
begin(struct core *c)
{
	static const struct core_observer observer = { .on_serving = on_serving };
	struct coord_all *all = rk_new(struct coord_all);

	*all = (struct coord_all){ .magic = ALL_MAGIC, .core = c, .env = core_env(c), .conf = core_settings(c),
		.timers = core_timers(c), .above = { .arg = all, .marked = marked, .configured = configured,
		.group_configured = group_configured, .topic_gone = topic_gone, .rested = rested, .over = over } };
	all->began_ms = rk_now(all->env);
	rk_list_init(&all->coords);
	rk_list_init(&all->ends_due);
	rk_list_init(&all->decided);
	rk_list_init(&all->events.queues);
	core_stand(c, &all->above);
	core_observe(c, CORE_OBSERVER_COORDINATORS, &observer, all);
	rk_assert(core_above(c) == all);
	return all;
}

struct coord_all *
coord_all(const struct core *c)
{
	struct coord_all *all = core_above(c);

	rk_assert(all != NULL && all->magic == ALL_MAGIC);
	return all;
}

struct coord_all *
coord_all_of(const struct coord *k)
{
	rk_assert(k->all->magic == ALL_MAGIC);
	return k->all;
}

struct coord *
coord_new(struct core *c, const struct coord_kind *kind)
{
	struct coord_all *all = core_above(c) == NULL ? begin(c) : coord_all(c);
	struct coord *k = rk_new(struct coord);

	rk_assert(kind->make != NULL && kind->apply != NULL && kind->end != NULL);
	*k = (struct coord){ .kind = kind, .all = all, .bury = { .at_ms = INT64_MAX, .fire = bury } };
	rk_list_init(&k->shards);
	rk_list_init(&k->dead);
	rk_list_add(&all->coords, &k->link);
	return k;
}

/* --- counting names */
static void
count_names(const struct coord *k, const struct rk_list *shards)
{
	rk_list_each(shards, m) {
		const struct coord_shard *s = rk_of(m, struct coord_shard, link);
		if (s->state != NULL)
			k->kind->count_names(s->state);
	}
}

void
coord_observe(struct coord *k, coord_observer *observer, void *arg)
{
	k->observer = observer;
	k->observer_arg = arg;
	count_names(k, &k->shards);
	count_names(k, &k->dead);
}

void
coord_shard_count(const struct coord_shard *s, struct rk_str name, int change)
{
	if (s->coord->observer != NULL)
		s->coord->observer(s->coord->observer_arg, name, change);
}

bool
coord_shard_has(const struct coord_shard *s, struct rk_str name)
{
	return s->coord->kind->has_name(s->state, name);
}

void
coord_recount(const struct coord *k, struct rk_usage *u)
{
	const struct rk_list *const lists[] = { &k->shards, &k->dead };

	for (size_t i = 0; k->kind->recount != NULL && i < rk_countof(lists); i++)
		rk_list_each(lists[i], m)
			k->kind->recount(rk_of(m, struct coord_shard, link)->state, u);
}

/* --- finding */
int32_t
coord_slot(struct rk_str name, int32_t partitions)
{
	int32_t h = (int32_t)rk_java_hash(name);

	rk_assert(partitions > 0);
	return (h == INT32_MIN ? 0 : h < 0 ? -h : h) % partitions;
}

int32_t
coord_place(const struct coord *k, struct rk_str name)
{
	const struct core_topic *t = core_topic_named(k->all->core, rk_str_of(k->kind->topic));

	return t == NULL || t->partitions == 0 ? -1 : coord_slot(name, (int32_t)t->partitions);
}

enum rk_err
coord_find(const struct coord *k, struct rk_str name, struct coord_shard **out)
{
	int32_t at = coord_place(k, name);

	*out = NULL;
	struct core_partition *p = core_partition(core_topic_named(k->all->core, rk_str_of(k->kind->topic)), at);
	struct coord_shard *s = p == NULL ? NULL : shard_of(k, p);
	if (s == NULL || core_check_leader(p, -1) != RK_OK || core_stopping(k->all->core))
		return RK_NOT_COORDINATOR;
	if (s->phase == FAILED || core_broken(p))
		return RK_COORDINATOR_NOT_AVAILABLE;
	if (s->phase != ACTIVE)
		return RK_COORDINATOR_LOAD_IN_PROGRESS;
	rk_assert(s->magic == SHARD_MAGIC && s->partition == p);
	*out = s;
	return RK_OK;
}

struct coord_shard *
coord_walk(const struct coord *k, struct coord_shard *s, bool *loading)
{
	struct rk_list *m = s == NULL ? k->shards.next : s->link.next;

	for (; m != &k->shards; m = m->next) {
		s = rk_of(m, struct coord_shard, link);
		if (s->phase == ACTIVE)
			return s;
		if (loading != NULL)
			*loading |= s->phase != FAILED;
	}
	return NULL;
}

struct coord_shard *
coord_from(const struct coord *k, int32_t partition)
{
	struct coord_shard *first = NULL;

	for (struct coord_shard *s = coord_walk(k, NULL, NULL); s != NULL; s = coord_walk(k, s, NULL))
		if (s->partition->index >= partition && (first == NULL || s->partition->index < first->partition->index))
			first = s;
	return first;
}

const struct rk_times *
coord_loads(const struct coord *k)
{
	return &k->loads;
}

void *
coord_shard_state(const struct coord_shard *s)
{
	rk_assert(s->magic == SHARD_MAGIC);
	return s->state;
}

struct core *
coord_shard_core(const struct coord_shard *s)
{
	rk_assert(s->magic == SHARD_MAGIC);
	return s->coord->all->core;
}

void
coord_shard_unread(struct coord_shard *s)
{
	rk_assert(s->magic == SHARD_MAGIC);
	s->unread = true;
}

struct coord_all *
coord_shard_all(const struct coord_shard *s)
{
	rk_assert(s->magic == SHARD_MAGIC);
	return s->coord->all;
}

struct core_partition *
coord_shard_partition(const struct coord_shard *s)
{
	rk_assert(s->magic == SHARD_MAGIC);
	return s->partition;
}

bool
coord_shard_alone(const struct coord_shard *s)
{
	rk_assert(s->magic == SHARD_MAGIC);
	return s->partition != NULL && s->partition->set == NULL;
}

/* --- writing */
static void
fire_soon(struct rk_timer *t, int64_t now_ms)
{
	struct coord_write *w = rk_of(t, struct coord_write, soon);

	rk_assert(w->done != NULL);
	(void)now_ms;
	w->done(w, w->err);
}

static void
woken(struct core_wait *wait, enum rk_err err)
{
	struct coord_write *w = rk_of(wait, struct coord_write, on.wait);

	rk_assert(w->done != NULL && w->all->magic == ALL_MAGIC);
	w->err = err == RK_OK		? RK_OK
	    : err == RK_KAFKA_STORAGE_ERROR ? RK_COORDINATOR_NOT_AVAILABLE
					    : RK_NOT_COORDINATOR;
	/* An append may move the high watermark by itself: whoever waits must not decide in the middle of another's. */
	if (w->all->writing)
		rk_timer_set(w->all->timers, &w->soon, rk_now(w->all->env));
	else
		w->done(w, w->err);
}

static void
init(struct coord_shard *s, struct coord_write *w, enum rk_err err)
{
	rk_assert(s->magic == SHARD_MAGIC && w->done != NULL);
	w->on.wait = (struct core_wait){ .need = s->applied, .wake = woken };
	w->soon = (struct rk_timer){ .at_ms = INT64_MAX, .fire = fire_soon };
	w->all = s->coord->all;
	w->err = err;
	rk_list_init(&w->on.wait.link);
}

void
coord_write_later(struct coord_shard *s, struct coord_write *w, enum rk_err err)
{
	init(s, w, err);
	rk_timer_set(w->all->timers, &w->soon, rk_now(w->all->env));
}

bool
coord_shard_settle(struct coord_shard *s, struct coord_write *w)
{
	rk_assert(s->phase == ACTIVE);
	if (s->partition == NULL) {
		coord_write_later(s, w, RK_NOT_COORDINATOR);
		return true;
	}
	init(s, w, RK_OK);
	if (s->partition->high >= s->applied)
		return false;
	core_wait_acks(s->partition, &w->on.wait);
	return true;
}

static void
confirmed(struct core_wait *wait, enum rk_err err)
{
	struct coord_write *w = rk_of(wait, struct coord_write, on.wait);

	wait->need = w->applied;
	wait->wake = woken;
	if (err == RK_OK && w->on.confirmed->high < w->applied)
		core_wait_acks(w->on.confirmed, wait);
	else
		woken(wait, err);
}

bool
coord_shard_confirm(struct coord_shard *s, struct coord_write *w)
{
	init(s, w, RK_OK);
	w->applied = s->applied;
	w->on.wait.wake = confirmed;
	return (s->partition != NULL && core_lease_confirm(s->partition, &w->on)) || coord_shard_settle(s, w);
}

void
coord_write_forget(struct coord_write *w)
{
	core_unwait(&w->on.wait);
	rk_timer_stop(w->all->timers, &w->soon);
}

struct rk_str
coord_bytes(int16_t first, const struct kp_desc *d, int16_t version, const void *msg, struct rk_arena *a)
{
	struct rk_arena pieces; /* they take 700 bytes even for a short record, and a request can have many records */
	struct rk_out o;

	rk_arena_init(&pieces, a->limit);
	pieces.budget = a->budget;
	pieces.exempt = a->exempt;
	rk_out_init(&o, &pieces);
	rk_put16(rk_out_room(&o, 2), (uint16_t)first);
	if (!a->over)
		kp_write(d, version, msg, &o);
	a->over |= pieces.over;
	a->refused |= pieces.refused;
	struct rk_str bytes = rk_out_flat(&o, a);
	rk_arena_free(&pieces);
	return bytes;
}

static enum rk_err
refused(enum rk_err err)
{
	switch (err) {
	case RK_NOT_LEADER_OR_FOLLOWER:
	case RK_UNKNOWN_TOPIC_OR_PARTITION:
		return RK_NOT_COORDINATOR;
	case RK_MESSAGE_TOO_LARGE:
	case RK_RECORD_LIST_TOO_LARGE:
		return RK_RECORD_LIST_TOO_LARGE;
	case RK_INVALID_PRODUCER_EPOCH:
		return err;
	default:
		return RK_COORDINATOR_NOT_AVAILABLE;
	}
}

static enum rk_err
append(struct coord_shard *s, struct rk_str batch, bool txn, struct rk_arena *a)
{
	struct core_append p = { .at = (uint8_t *)(uintptr_t)batch.at, .len = batch.len, .acks = -1, .own = true,
		.transactional = txn, .arena = a, .wall_ms = rk_wall(s->coord->all->env) };

	s->coord->all->writing = true;
	core_append(s->partition, &p);
	s->coord->all->writing = false;
	if (p.err != RK_OK)
		return refused(p.err);
	rk_assert(p.base_offset >= s->applied);
	if (!apply_batch(s, (const uint8_t *)p.at, a))
		rk_die(__FILE__, __LINE__, "a batch that was just built can be read");
	return RK_OK;
}

enum rk_err
coord_shard_write(struct coord_shard *s, const struct kp_pair *records, int32_t count, int64_t producer_id,
    int16_t producer_epoch, struct coord_write *w)
{
	int64_t now = rk_wall(s->coord->all->env);
	enum rk_err err = RK_OK;
	struct rk_arena a;
	struct kp_build b;

	rk_assert(s->magic == SHARD_MAGIC && s->phase == ACTIVE && count >= 0);
	if (s->partition == NULL) /* lost a moment ago: a timer of its state came before the burial */
		return RK_NOT_COORDINATOR;
	if (count > 0) {
		rk_arena_init(&a, ARENA_MAX);
		kp_build_start(&b, &a, 0, producer_id >= 0 ? KP_ATTR_TXN : 0, now);
		for (int32_t i = 0; i < count; i++)
			kp_build_add(&b, now, records[i].key, records[i].value);
		struct rk_str batch = kp_build_end(&b, -1, producer_id, producer_epoch, -1);
		err = batch.len < 0 ? RK_RECORD_LIST_TOO_LARGE : append(s, batch, producer_id >= 0, &a);
		rk_list_del(&s->decided);
		rk_list_add(&s->coord->all->decided, &s->decided);
		rk_arena_free(&a);
	}
	/* Committed already (write.caching with one replica): still not from inside. */
	if (err == RK_OK && w != NULL && !coord_shard_settle(s, w))
		rk_timer_set(s->coord->all->timers, &w->soon, rk_now(s->coord->all->env));
	return err;
}
