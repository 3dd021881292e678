/* departed.c - see departed.h. */
#include "src/core/dirs/departed.h"
#include "base/limits/limit.h"
#include "base/logging/rare.h"
#include "base/mem.h"
#include "base/sched/sched.h"
#include "protocol/gen/offset_for_leader_epoch.h"
#include "src/core/broker.h"
#include "src/core/dirs/folder.h"
#include "src/core/dirs/promised.h"
#include "src/core/partition/offsets.h"
#include "src/core/replication/follow.h"
#include "src/core/replication/replica.h"
#include "src/core/replication/rollback.h"
#include "src/meta/balance/decide.h"
#include "storage/dir/deletion.h"
#include "storage/dir/opening.h"
#include "storage/manifest/check.h"

enum { RETRY_MS = 1000, REQUEST_PARTITIONS = 256, ARENA_MAX = 1 << 20 };

typedef struct kp_offset_for_leader_epoch_res_topics_partitions answer;

struct departed { /* a replica that waits for its leader's answer */
	struct rk_node node;
	struct rk_list link;
	struct core_folder folder;
	int64_t high;
	int64_t earlier_end; /* records below it are from an earlier process */
	bool was_copy;       /* this process saw it leave while it was catching up */
	int32_t epoch_max;  /* the leader has none of its later epochs */
	struct kp_tip tip;  /* of the records up to that epoch */
	int32_t leader, leader_epoch;
	bool answered;
	answer answer;
};

struct core_departures {
	struct core *core;
	struct rk_map all;
	struct rk_list todo, ready, asked, resting; /* each replica is in one of them */
	struct rk_timer timer;
	int64_t retry_ms; /* of those that rest */
	bool requested;
	void (*due)(void *arg);
	void *due_arg;
};

/* --- deleting and keeping */

static void
warn_unless_renamed(enum rk_err err)
{
	if (err != RK_OK && err != RK_NOT_FOUND)
		rk_say(RK_WARN, "Failed to rename that folder. Move it out of the log directory while the node is stopped.");
}

static void
keep(const struct core_folder *f, const char *why)
{
	rk_say(RK_WARN, "The replica %s-%d has left this broker, but %s. Renaming its folder in %s to end in -stray.",
	    f->topic->name.at, f->index, why, st_dir_path(core_folder_dir(f)));
	warn_unless_renamed(core_folder_set_aside(f));
}

static void
delete_log(const struct core_folder *f)
{
	if (st_log_delete(f->log) != RK_OK) {
		st_log_free(f->log);
		rk_say(RK_ERROR,
		    "Failed to rename the folder of the deleted replica %s-%d in %s. Remove it manually while the node is stopped.",
		    f->topic->name.at, f->index, st_dir_path(core_folder_dir(f)));
	}
	core_dirs_tick(f->topic->core);
}

static void
delete_partition(struct core_partition *p)
{
	struct st_dir *d = core_of(p)->dir[p->dir];
	struct st_log *log;
	enum rk_err err = core_open(p, &log);
	struct core_folder f = core_folder_take(p);

	if (err == RK_NO_SPACE || core_incomplete(p)) { /* it cannot be recovered, or its folder may be gone */
		st_log_abandon(f.log);
		(void)!st_dir_discard(d, p->topic->name, p->index);
		core_dirs_tick(core_of(p));
	} else if (f.log != NULL) {
		delete_log(&f);
	} else if (p->status.health == CORE_UNWRITABLE) { /* its files cannot be removed, but a new topic may need its name */
		(void)!st_deletion_set_aside(d, p->topic->name, p->index);
	}
}

/* Only for a deleted topic (deletion.h). */
static void
queue_deletion(const struct core_folder *f)
{
	const struct core_topic *t = f->topic;

	st_deletion_queue(core_folder_dir(f), t->name, f->index, t->id, f->log, t->rules.file_delete_delay_ms);
	core_dirs_tick(t->core);
}

/* --- the replicas that wait */

static uint64_t
hash_of(const struct core_topic *t, int32_t index)
{
	return rk_hash(&t->id, sizeof t->id, (uint64_t)index);
}

static struct departed *
find(const struct core_topic *t, int32_t index)
{
	const struct rk_map *all = &t->core->departures->all;

	for (struct rk_node *n = all->count == 0 ? NULL : rk_map_first(all, hash_of(t, index)); n != NULL;
	    n = rk_map_next(n)) {
		struct departed *x = rk_of(n, struct departed, node);
		if (x->folder.topic == t && x->folder.index == index)
			return x;
	}
	return NULL;
}

struct st_log *
core_departed_log(const struct core_topic *t, int32_t index)
{
	const struct departed *x = find(t, index);

	return x == NULL ? NULL : x->folder.log;
}

static void
schedule(struct core_departures *s)
{
	struct core *c = s->core;

	if (c->stopping || (rk_list_empty(&s->todo) && rk_list_empty(&s->resting)))
		rk_timer_stop(c->timers, &s->timer);
	else
		rk_timer_set(c->timers, &s->timer, rk_list_empty(&s->todo) ? s->retry_ms : rk_now(c->env));
}

static void
move_before(struct rk_list *place, struct departed *x)
{
	rk_list_del(&x->link);
	rk_list_add(place, &x->link);
}

static void
rest(struct core_departures *s, struct departed *x)
{
	if (rk_list_empty(&s->resting))
		s->retry_ms = rk_now(s->core->env) + RETRY_MS;
	move_before(&s->resting, x);
}

static void
add(struct core_folder f, int64_t high, int64_t earlier_end, bool was_copy)
{
	struct core_departures *s = f.topic->core->departures;
	struct departed *x = rk_new(struct departed);

	rk_assert(find(f.topic, f.index) == NULL);
	*x = (struct departed){ .folder = f, .high = high, .earlier_end = earlier_end, .epoch_max = INT32_MAX,
		.was_copy = was_copy };
	rk_map_add(&s->all, &x->node, hash_of(f.topic, f.index));
	rk_list_add(&s->todo, &x->link);
	schedule(s);
}

/* The caller has disposed of the log. */
static void
drop(struct departed *x)
{
	rk_map_del(&x->folder.topic->core->departures->all, &x->node);
	rk_list_del(&x->link);
	rk_mem_put(x);
}

static void
give_up(struct departed *x, const char *why)
{
	keep(&x->folder, why);
	drop(x);
}

/* False: it is set aside and freed. */
static bool
check_intact(struct departed *x)
{
	const struct core_folder *f = &x->folder;

	if (!st_dir_failed(core_folder_dir(f)) && !core_folder_is_incomplete(f) && (f->log == NULL || !st_log_broken(f->log)))
		return true;
	give_up(x, "its log is damaged");
	return false;
}

/* Opens those whose folders are writable, and sets the others aside. A full disk leaves a log closed. */
static void
open_logs(struct departed **all, uint32_t count)
{
	struct st_opening opening[RK_DEFAULT_RECOVERED_LOGS];
	uint32_t writable = 0;

	rk_assert(count <= RK_DEFAULT_RECOVERED_LOGS);
	for (uint32_t i = 0; i < count; i++) {
		const struct core_folder *f = &all[i]->folder;
		if (st_dir_check_writable(core_folder_dir(f), f->topic->name, f->index) == RK_KAFKA_STORAGE_ERROR) {
			give_up(all[i], "its files cannot be written");
			continue;
		}
		opening[writable] = (struct st_opening){ .dir = core_folder_dir(f), .topic = f->topic->name, .partition = f->index,
			.clean = f->topic->core->clean[f->dir], .rules = &f->topic->rules };
		all[writable++] = all[i];
	}
	if (writable > 1)
		st_logs_prefetch(opening, writable);
	if (writable > 0)
		st_logs_open(opening, writable);
	for (uint32_t i = 0; i < writable; i++) {
		struct core_folder *f = &all[i]->folder;
		struct rk_uuid id;
		if (opening[i].err == RK_NO_SPACE || opening[i].err == RK_NO_DESCRIPTOR)
			continue;
		f->log = opening[i].log;
		if (opening[i].err != RK_OK)
			give_up(all[i], "its log cannot be opened");
		else if (st_log_topic_id(f->log, &id) != RK_OK || !rk_uuid_eq(id, f->topic->id))
			give_up(all[i], "its folder does not have the topic's ID");
		else
			all[i]->earlier_end = st_log_end(f->log);
	}
}

/* --- the comparison */

/* For a loaded log. False: no record is left that the leader could have. */
static bool
find_tip(struct departed *x, const struct st_epochs *epochs)
{
	struct st_log *log = x->folder.log;
	struct kp_history own = st_epochs_history(epochs, st_log_start(log), st_log_end(log));

	x->tip = kp_history_epoch_end(own, (int32_t)rk_min(x->epoch_max, st_log_record_epoch(log)));
	return x->tip.epoch >= 0 && x->tip.end > st_log_local_start(log);
}

static bool
is_on_full_disk(const struct core_folder *f)
{
	struct rk_space s;

	return rk_space_of(f->topic->core->env, st_dir_path(core_folder_dir(f)), &s) == RK_OK
	    && meta_room_below(s.total_bytes, s.free_bytes, META_DISK_FULL) < 0;
}

/* A leader responds from its list of epochs, without reading its records. An in-sync follower has a second copy.
 * Only an unfinished copy on a full disk does not wait for one, because that follower may need this very space. */
static bool
find_leader(struct departed *x)
{
	const struct core_folder *f = &x->folder;
	struct kp_partition_record r;
	struct meta_view view;
	struct rk_arena arena;

	rk_arena_init(&arena, ARENA_MAX);
	meta_view_begin(f->topic->core->image, &view);
	bool led = meta_partition(&view, f->topic->id, f->index, &arena, &r) && r.leader >= 0
	    && (r.isr.len >= rk_min(r.replicas.len, 2) || (x->was_copy && is_on_full_disk(f)));
	meta_view_end(&view);
	rk_arena_free(&arena);
	x->leader = led ? r.leader : -1;
	x->leader_epoch = led ? r.leader_epoch : -1;
	return led;
}

/* Loading the log shows whether its files are still those that the manifest describes. */
static void
prepare_question(struct core_departures *s, struct departed *x)
{
	struct st_log *log = x->folder.log;
	const struct st_epochs *epochs = log != NULL && find_leader(x) ? st_log_epochs(log) : NULL;

	if (!check_intact(x))
		return;
	if (epochs == NULL) {
		rest(s, x);
	} else if (st_log_local_start(log) >= st_log_end(log)) {
		delete_log(&x->folder);
		drop(x);
	} else if (st_log_record_epoch(log) > x->leader_epoch) {
		give_up(x, "its records are newer than the cluster metadata");
	} else if (!find_tip(x, epochs)) {
		give_up(x, "the partition's leader has none of its records");
	} else {
		move_before(&s->ready, x);
	}
}

/* As far as the leader's metadata shows. A Kafka controller does not record every fork. */
static bool
is_unforked(const struct departed *x)
{
	const struct core_broker *leader = core_broker(x->folder.topic->core, x->leader);

	return x->answer.history >= 0 && x->answer.history <= x->tip.epoch && leader != NULL && leader->reports_losses;
}

/* Whether the leader's epoch is this log's, or has been deleted on purpose. Equal IDs prove it whatever the metadata
 * says. Without them, this is the evidence on which a follower skips ahead. */
static bool
shares_epoch(const struct departed *x)
{
	const answer *a = &x->answer;

	if (a->has_epoch && a->epoch_id != 0 && x->tip.id != 0)
		return a->epoch_id == x->tip.id;
	return is_unforked(x) && (a->has_epoch || (x->tip.epoch < x->leader_epoch && !x->folder.topic->rules.tiered));
}

/* The leader has the records below shared. The others are treated as in a follower's truncation. */
static void
delete_shared(struct core_departures *s, struct departed *x, int64_t shared)
{
	const struct core_folder *f = &x->folder;
	int64_t end = st_log_end(f->log);

	if (shared < rk_min(end, is_unforked(x) ? x->earlier_end : end)) {
		if (core_truncate_departed(s->core, f->log, shared) != RK_OK) {
			rest(s, x);
			return;
		}
		rk_say(RK_WARN, "%s-%d: the leader (broker %d) lacks the offsets %" PRId64 " to %" PRId64 " of the replica that "
		    "has left this broker. They may have been committed, so they stay in %s, in a folder that ends in -stray.",
		    f->topic->name.at, f->index, x->leader, shared, end - 1, st_dir_path(core_folder_dir(f)));
	}
	RK_RARE("departed: the leader confirms a replica's records");
	rk_say(RK_INFO, "Deleting the replica %s-%d in %s: it has left this broker, and the leader (broker %d) has its "
	    "records.", f->topic->name.at, f->index, st_dir_path(core_folder_dir(f)), x->leader);
	delete_log(f);
	drop(x);
}

static void
take_answer(struct core_departures *s, struct departed *x)
{
	const answer *a = &x->answer;
	int64_t shared = rk_min(a->end_offset, x->tip.end);

	x->answered = false;
	if (a->leader_epoch >= 0 && a->leader_epoch < x->tip.epoch) { /* the next question is about an earlier epoch */
		x->epoch_max = a->leader_epoch;
		return;
	}
	if (a->leader_epoch != x->tip.epoch || !shares_epoch(x))
		give_up(x, "the partition's leader may have another history");
	else if (shared < rk_min(x->high, st_log_end(x->folder.log)) || shared <= st_log_local_start(x->folder.log))
		give_up(x, "the partition's leader lacks records that it has");
	else if (!a->intact)
		give_up(x, "the log of the partition's leader may be damaged");
	else
		delete_shared(s, x, shared);
}

/* Each step frees the replica, moves it to another list, or leaves it for its next step. */
static void
step(struct core_departures *s, struct departed *x)
{
	struct core_folder f = x->folder;

	if (!check_intact(x))
		return;
	if (x->answered) {
		take_answer(s, x);
		return;
	}
	if (f.log == NULL)
		open_logs(&x, 1);
	if ((x = find(f.topic, f.index)) != NULL)
		prepare_question(s, x);
}

static void
fire(struct rk_timer *timer, int64_t now_ms)
{
	struct core_departures *s = rk_of(timer, struct core_departures, timer);
	struct core *c = s->core;
	struct rk_slice slice = { 0 };

	if (c->stopping)
		return;
	while (now_ms >= s->retry_ms && !rk_list_empty(&s->resting))
		move_before(&s->todo, rk_of(s->resting.next, struct departed, link));
	for (bool more = true; more && !rk_list_empty(&s->todo); more = rk_slice_more(c->timers, &slice, RK_WORK_NODE))
		step(s, rk_of(s->todo.next, struct departed, link));
	schedule(s);
	if (!s->requested && !rk_list_empty(&s->ready) && s->due != NULL)
		s->due(s->due_arg);
}

/* --- requests */

void
core_departed_listen(struct core *c, void (*due)(void *arg), void *arg)
{
	c->departures->due = due;
	c->departures->due_arg = arg;
}

int32_t
core_departed_request(struct core *c, struct rk_arena *arena, struct kp_offset_for_leader_epoch_req *q)
{
	struct core_departures *s = c->departures;

	if (s->requested || c->stopping || rk_list_empty(&s->ready))
		return -1;
	int32_t leader = rk_of(s->ready.next, struct departed, link)->leader;
	struct kp_offset_for_leader_epoch_req_topics_partitions *part = rk_arena_get(arena, REQUEST_PARTITIONS, sizeof *part);
	q->topics.at = rk_arena_get(arena, REQUEST_PARTITIONS, sizeof *q->topics.at);
	q->replica_id = -1; /* as for a consumer, only a leader with a lease responds */
	q->wants_history = true;
	rk_assert(!arena->over && q->topics.len == 0);
	rk_list_each_safe(&s->ready, m, next)
	{
		struct departed *x = rk_of(m, struct departed, link);
		if (q->topics.len == REQUEST_PARTITIONS)
			break;
		if (x->leader != leader)
			continue;
		*part = (struct kp_offset_for_leader_epoch_req_topics_partitions){ .partition = x->folder.index,
			.current_leader_epoch = x->leader_epoch, .leader_epoch = x->tip.epoch };
		q->topics.at[q->topics.len++] = (struct kp_offset_for_leader_epoch_req_topics){
			.topic = rk_arena_str(arena, x->folder.topic->name), .partitions = { part++, 1 } };
		move_before(&s->asked, x);
	}
	s->requested = true;
	return leader;
}

static const answer *
answer_for(const struct departed *x, const struct kp_offset_for_leader_epoch_res *res)
{
	for (int32_t i = 0; res != NULL && i < res->topics.len; i++)
		for (int32_t k = 0; k < res->topics.at[i].partitions.len; k++)
			if (res->topics.at[i].partitions.at[k].partition == x->folder.index
			    && rk_str_eq(res->topics.at[i].topic, x->folder.topic->name))
				return &res->topics.at[i].partitions.at[k];
	return NULL;
}

void
core_departed_response(struct core *c, const struct kp_offset_for_leader_epoch_res *res)
{
	struct core_departures *s = c->departures;

	rk_assert(s->requested);
	s->requested = false;
	while (!rk_list_empty(&s->asked)) {
		struct departed *x = rk_of(s->asked.next, struct departed, link);
		const answer *a = answer_for(x, res);
		if (a == NULL || a->error_code != 0) {
			rest(s, x);
			continue;
		}
		x->answer = *a;
		x->answered = true;
		move_before(s->todo.next, x); /* so that few logs are loaded at a time */
	}
	schedule(s);
}

/* --- replicas that leave and return */

/* A served fetch shows that the log is a prefix of the leader's. A leader knows the same of its followers. But neither
 * knows whether another copy is intact, which matters if only one stays in sync. */
bool
core_departed_in_step(const struct core_partition *p, const struct kp_partition_record *r)
{
	int64_t fork_epoch = rk_max(rk_max(r->unclean_epoch, r->restore_epoch), rk_max(r->raised_epoch, r->truncation_epoch));
	bool handed_over = r->partition_epoch - 1 == p->partition_epoch && r->leader_epoch - 1 == p->leader_epoch
	    && r->leader_recovery_state == 0 && fork_epoch <= p->leader_epoch;

	if (r->leader < 0 || r->isr.len < 2 || core_epoch_outdated(p) || (r->leader_epoch != p->leader_epoch && !handed_over))
		return false;
	if (p->leads)
		return p->set != NULL && p->log != NULL && core_electable_end(p) >= rk_max(p->high, p->opened_end);
	return p->follow != NULL && p->follow->status.start_epoch == p->leader_epoch;
}

void
core_departed_take(struct core_partition *p, const struct kp_partition_record *r, bool in_step, bool was_copy)
{
	bool has_folder = p->log != NULL || p->found;
	bool sound = !core_broken(p) && (p->log == NULL || !st_log_broken(p->log));
	bool queues = r == NULL && has_folder && sound && st_deletion_must_queue(core_of(p)->dir[p->dir]);

	if (!queues && (r == NULL || in_step || !has_folder)) {
		delete_partition(p);
		return;
	}
	struct core_folder f = core_folder_take(p);
	if (queues)
		queue_deletion(&f);
	else if (sound)
		add(f, p->high, p->opened_end, was_copy);
	else
		keep(&f, "its log is damaged");
}

/* Whether the folder is this broker's own replica, which its manifest describes. */
static bool
is_own(const struct core_folder *f)
{
	return st_inventory_has(core_folder_dir(f), (struct st_replica){ f->topic->name, f->topic->id, f->index })
	    && !core_folder_is_incomplete(f);
}

/* A future log has only copies of its source's records. */
static bool
has_source(struct core_folder future)
{
	struct core_folder f = future;
	struct rk_uuid id;

	for (f.dir = 0; f.dir < f.topic->core->dirs; f.dir++)
		if (f.dir != future.dir && is_own(&f) && st_dir_topic_id(core_folder_dir(&f), f.topic->name, f.index, &id) == RK_OK
		    && rk_uuid_eq(id, f.topic->id))
			return true;
	return false;
}

void
core_departed_found(struct core *c, uint8_t dir, const struct st_found *found)
{
	struct core_folder f = { core_topic_named(c, found->topic), found->partition, dir, NULL };
	bool exists = f.topic != NULL && (uint32_t)f.index < f.topic->partitions;

	if (exists && found->future && has_source(f)) {
		(void)!st_dir_discard(c->dir[dir], f.topic->name, f.index);
	} else if (exists && !found->future && is_own(&f) && find(f.topic, f.index) == NULL) {
		st_import_segments(c->dir[dir], f.topic->name, f.index, &f.topic->rules);
		st_inventory_add(c->dir[dir], (struct st_replica){ f.topic->name, f.topic->id, f.index });
		add(f, rk_max(found->high, 0), 0, false);
	} else {
		rk_say(RK_WARN, "Found the stray partition %s/%.*s-%d: the cluster metadata does not assign it to this broker. "
		    "Renaming its folder to end in -stray.", st_dir_path(c->dir[dir]), found->topic.len, found->topic.at, f.index);
		warn_unless_renamed(st_dir_stray(c->dir[dir], found->topic, f.index));
	}
}

/* The directory cannot use its journal before that. */
void
core_departed_recover(struct core *c)
{
	struct core_departures *s = c->departures;
	struct departed *group[RK_DEFAULT_RECOVERED_LOGS];
	uint32_t count = 0;

	rk_list_each_safe(&s->todo, m, next)
	{
		struct departed *x = rk_of(m, struct departed, link);
		if (c->clean[x->folder.dir] || !check_intact(x))
			continue;
		group[count++] = x;
		if (rk_limit_reached(RECOVERED_LOGS, count)) {
			open_logs(group, count);
			count = 0;
		}
	}
	open_logs(group, count);
	if (s->all.count > 0)
		rk_say(RK_INFO, "%" PRIu32 " replicas have left this broker while it was down. Each is deleted when its leader "
		    "confirms that it has the records.", s->all.count);
}

void
core_departed_return(struct core_partition *p)
{
	struct departed *x = find(p->topic, p->index);

	if (x == NULL || !check_intact(x))
		return;
	core_lies_in(p, x->folder.dir);
	core_offsets_load(p, x->high);
	p->found = true;
	if (x->folder.log != NULL) {
		core_offsets_open(p, x->folder.log);
		core_watch(p);
	}
	drop(x);
	core_clean_soon(core_of(p));
	core_cached_soon(core_of(p));
}

void
core_departed_topic_deleted(struct core_topic *t)
{
	for (uint32_t i = 0; i < t->partitions; i++) {
		struct departed *x = find(t, (int32_t)i);
		if (x == NULL || !check_intact(x))
			continue;
		queue_deletion(&x->folder);
		drop(x);
	}
}

/* --- start and stop */

void
core_departed_init(struct core *c)
{
	struct core_departures *s = c->departures = rk_new(struct core_departures);

	s->core = c;
	s->timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = fire, .work = RK_WORK_NODE };
	rk_list_init(&s->todo);
	rk_list_init(&s->ready);
	rk_list_init(&s->asked);
	rk_list_init(&s->resting);
}

enum rk_err
core_departed_close(struct core *c)
{
	const struct rk_map *all = &c->departures->all;
	enum rk_err result = RK_OK;

	for (struct rk_node *n = rk_map_walk(all, NULL); n != NULL; n = rk_map_walk(all, n)) {
		struct core_folder *f = &rk_of(n, struct departed, node)->folder;
		enum rk_err err = f->log == NULL ? RK_OK : st_log_close(f->log);
		f->log = NULL;
		result = err == RK_OK ? result : err;
	}
	return result;
}

void
core_departed_free(struct core *c)
{
	struct core_departures *s = c->departures;
	struct rk_list *lists[] = { &s->todo, &s->ready, &s->asked, &s->resting };

	rk_timer_stop(c->timers, &s->timer);
	for (size_t i = 0; i < rk_countof(lists); i++)
		while (!rk_list_empty(lists[i])) {
			struct departed *x = rk_of(lists[i]->next, struct departed, link);
			st_log_free(x->folder.log);
			drop(x);
		}
	rk_map_free(&s->all);
	rk_mem_put(s);
	c->departures = NULL;
}
