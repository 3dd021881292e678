/* partition.c - the life of a mirror partition on its leader: its phases, retries and problems. */
#include <stdarg.h>
#include "base/mem.h"
#include "base/logging/rare.h"
#include "src/mirror/inside.h"

enum { FIRST_DELAY_MS = 10, DEFAULT_DELAY_MS = 1000, TRIES_MAX = 20, NAME_MAX_BYTES = 249 };

static uint64_t
id_hash(const struct rk_uuid *id, int32_t index)
{
	return rk_hash(id->id, sizeof id->id, (uint64_t)index);
}

struct core_topic *
mirror_local_topic(const struct mirror *m, struct rk_str name)
{
	struct rk_str prefix = m->conf.topic_prefix;
	char local[NAME_MAX_BYTES];

	if (name.len <= 0 || name.len > NAME_MAX_BYTES - prefix.len)
		return NULL;
	memcpy(local, prefix.at, (size_t)prefix.len);
	memcpy(local + prefix.len, name.at, (size_t)name.len);
	return core_topic_named(m->set->core, (struct rk_str){ local, prefix.len + name.len });
}

struct mirror_partition *
mirror_find_by_name(struct mirror_fetcher *f, enum mirror_phase phase, struct rk_str name, int32_t index)
{
	const struct core_partition *at = core_partition(mirror_local_topic(f->mirror, name), index);

	return at != NULL && at->mirror != NULL && at->mirror->fetcher == f && at->mirror->phase == phase ? at->mirror : NULL;
}

struct mirror_partition *
mirror_find_by_id(struct mirror_fetcher *f, enum mirror_phase phase, struct rk_uuid id, int32_t index)
{
	for (struct rk_node *n = rk_map_first(&f->mirror->by_source_id, id_hash(&id, index)); n != NULL; n = rk_map_next(n)) {
		struct mirror_partition *p = rk_of(n, struct mirror_partition, by_source_id);
		if (p->fetcher == f && p->phase == phase && p->at->index == index && rk_uuid_eq(p->source_id, id))
			return p;
	}
	return NULL;
}

/* --- phases */

void
mirror_enter(struct mirror_partition *p, struct mirror_fetcher *f, enum mirror_phase phase)
{
	rk_assert((f != NULL) == (phase < FETCHER_PHASES));
	if (p->phase == PHASE_FETCH) {
		mirror_lag_refresh(p);
		mirror_session_remove(p);
	}
	if (p->fetcher != NULL && --p->fetcher->count == 0)
		mirror_fetcher_wake(p->fetcher);
	rk_timer_stop(p->mirror->set->timers, &p->timer);
	core_unwait(&p->committed);
	rk_list_del(&p->in_phase);
	p->fetcher = f;
	p->phase = phase;
	if (phase == PHASE_LOCATE) {
		p->lookup = CONF_MIRROR_EARLIEST;
		p->first_offset = -1;
	}
	p->answered = p->answered && (phase == PHASE_FETCH || phase == PHASE_HELD);
	if (phase != PHASE_FETCH && phase != PHASE_HELD)
		p->tombstones = TOMBSTONES_UNASKED;
	if (f == NULL)
		return;
	f->count++;
	rk_list_add(&f->phase[phase], &p->in_phase);
	if (phase == PHASE_FETCH)
		mirror_session_update(p);
	mirror_fetcher_wake(f);
}

void
mirror_retry(struct mirror_partition *p)
{
	struct mirror *m = p->mirror;
	int64_t most_ms = m->source == NULL ? DEFAULT_DELAY_MS : rk_max(m->conf.fetch_backoff_ms, FIRST_DELAY_MS);
	int64_t delay_ms = rk_min((int64_t)FIRST_DELAY_MS << p->tries, most_ms);

	mirror_enter(p, NULL, PHASE_BACKOFF);
	p->tries = (uint8_t)rk_min(p->tries + 1, TRIES_MAX);
	/* Rounded, so that partitions that fail at about the same time share their next requests. */
	rk_timer_set(m->set->timers, &p->timer, (rk_now(m->set->env) + delay_ms * 3 / 2) / delay_ms * delay_ms);
}

bool
mirror_writable(struct mirror_partition *p)
{
	struct st_log *log;

	if (core_truncating(p->at) && p->tries >= 2 * MIRROR_QUIET_TRIES) {
		mirror_fail(p, MIRROR_STORAGE, "The leader has not truncated its log yet, and serves no clients until then. If this "
		    "lasts, check its disk, the free space, and a tiered topic's store. If the store has lost the records, stop "
		    "the topic, or delete it here to copy it again.");
		return false;
	}
	if (core_check_leader(p->at, -1) != RK_OK || core_stopping(p->mirror->set->core)) {
		RK_RARE("mirror: the local leader is suspended or stopping");
		mirror_retry(p);
		return false;
	}
	enum rk_err err = core_open(p->at, &log);
	if (err == RK_OK && (core_broken(p->at) || (log != NULL && st_log_record_epoch(log) == ST_EPOCH_UNREAD)))
		err = RK_KAFKA_STORAGE_ERROR;
	if (err != RK_OK)
		mirror_fail_storage(p, err);
	return err == RK_OK;
}

static void
on_timer(struct rk_timer *timer, int64_t now_ms)
{
	struct mirror_partition *p = rk_of(timer, struct mirror_partition, timer);
	struct mirror *m = p->mirror;

	(void)now_ms;
	if (core_stopping(m->set->core))
		return;
	if (p->phase == PHASE_HELD) {
		mirror_release(p);
	} else if (p->phase == PHASE_IDLE) {
		mirror_record_failure(p);
	} else if (p->phase == PHASE_FENCE) {
		RK_RARE("mirror: the controller does not raise the leader epoch in time");
		mirror_fail(p, MIRROR_CONTROLLER, "The controller has not raised the partition's leader epoch. Check that the "
		    "metadata quorum has a leader.");
	} else if (!mirror_usable(m)) {
		mirror_fail(p, MIRROR_INVALID_CONFIG, "This broker cannot use the mirror's configuration: %.*s",
		    (int)rk_max(m->unusable.len, 0), m->unusable.len > 0 ? m->unusable.at : "");
	} else {
		mirror_enter(p, mirror_fetcher_for(p, MIRROR_ANY_BROKER), PHASE_LOCATE);
	}
}

/* --- problems */

static void
forget_problem(struct mirror_partition *p)
{
	rk_mem_put(p->message);
	p->message = NULL;
	p->problem = MIRROR_NO_PROBLEM;
	p->logged = false;
	p->tries = 0;
}

void
mirror_clear_problem(struct mirror_partition *p)
{
	struct mirror *m = p->mirror;

	if (p->logged)
		rk_say_limited(&m->lines[MIRROR_NO_PROBLEM], rk_now(m->set->env), RK_INFO, "Mirror %s: %s-%d is being copied again.",
		    m->name, p->at->topic->name.at, p->at->index);
	forget_problem(p);
}

void
mirror_fail(struct mirror_partition *p, enum mirror_problem problem, const char *format, ...)
{
	struct mirror *m = p->mirror;
	bool final = mirror_problem_final(problem);
	char text[1024];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	if (p->phase == PHASE_FETCH && p->probe >= 0 && (problem == MIRROR_SOURCE_ERROR || problem == MIRROR_CORRUPT_BATCH)) {
		size_t len = strlen(text);
		p->probe_failed = true;
		snprintf(text + len, sizeof text - len, " Offset %" PRId64 " is fetched only to compare it with the copy; "
		    "--recover --accept-loss continues without that.", p->probe);
	}
	rk_mem_put(p->message);
	p->message = rk_mem_str(text, strlen(text));
	p->logged = p->logged && p->problem == problem;
	p->problem = problem;
	if (!p->logged && (final || p->tries >= MIRROR_QUIET_TRIES)) {
		p->logged = true;
		rk_say_limited(&m->lines[problem], rk_now(m->set->env), final ? RK_ERROR : RK_WARN, "Mirror %s: %s-%d %s (%s). %s",
		    m->name, p->at->topic->name.at, p->at->index, final ? "has failed" : "is retrying", mirror_problem_name(problem),
		    text);
	}
	if (final)
		mirror_record_failure(p);
	else
		mirror_retry(p);
}

void
mirror_fail_source(struct mirror_partition *p, int16_t error_code)
{
	enum rk_err err = rk_err_of_wire(error_code);
	const char *topic = mirror_source_name(p).at;

	if (err == RK_TOPIC_AUTHORIZATION_FAILED || err == RK_CLUSTER_AUTHORIZATION_FAILED)
		mirror_fail(p, MIRROR_UNAUTHORIZED, "The source returned %s. Grant the mirror's user Read on the topic %s there.",
		    rk_err_name(err), topic);
	else if (p->tries < MIRROR_QUIET_TRIES) /* probably a change of leader */
		mirror_retry(p);
	else if (err == RK_UNKNOWN_TOPIC_OR_PARTITION || err == RK_UNKNOWN_TOPIC_ID)
		mirror_fail(p, MIRROR_TOPIC_MISSING, "The source has no partition %s-%d. The records here are kept. If the topic "
		    "was deleted on purpose, stop or delete it here too.", topic, p->at->index);
	else
		mirror_fail(p, MIRROR_SOURCE_ERROR, "The source returned %s. Check the partition %s-%d there.", rk_err_name(err),
		    topic, p->at->index);
}

void
mirror_fail_storage(struct mirror_partition *p, enum rk_err err)
{
	RK_RARE("mirror: the leader cannot write its log");
	mirror_fail(p, MIRROR_STORAGE, "The leader cannot write its log (%s). Check its disk and the free space.",
	    rk_err_name(err));
}

void
mirror_fail_corrupt(struct mirror_partition *p, int64_t offset)
{
	RK_RARE("mirror: the source sends a damaged batch");
	mirror_fail(p, MIRROR_CORRUPT_BATCH, "The source sent a damaged batch at offset %" PRId64 ". It is fetched again. If "
	    "this lasts, check the disk of the source's leader.", offset);
}

/* No consent overrides this. Followers and consumers compare only epochs, so they would mix the two histories. */
void
mirror_fail_replaced(struct mirror_partition *p, const char *evidence)
{
	mirror_fail(p, MIRROR_TOPIC_RECREATED, "The source topic was %srestored from a backup: %s. The records here are kept. "
	    "Stop the topic to keep them, or delete it here to copy it again.",
	    p->anonymous ? "deleted and created again, or " : "", evidence);
}

/* --- leadership */

static struct mirror_partition *
new_partition(struct mirror_set *s, struct core_partition *at)
{
	struct mirror_partition *p = rk_new(struct mirror_partition);

	*p = (struct mirror_partition){ .at = at, .mirror = mirror_get(s, at->topic->mirror->mirror), .phase = PHASE_IDLE,
		.timer = { .at_ms = INT64_MAX, .fire = on_timer }, .committed.wake = mirror_on_committed,
		.source_id = at->topic->mirror->source_id, .leader_epoch = -1, .source_epoch = -1, .source_offset = -1,
		.probe = -1, .hanging.offset = -1 };
	rk_list_init(&p->in_phase);
	rk_list_init(&p->changed);
	rk_list_init(&p->committed.link);
	rk_list_add(&p->mirror->partitions, &p->in_mirror);
	if (!rk_uuid_zero(p->source_id))
		rk_map_add(&p->mirror->by_source_id, &p->by_source_id, id_hash(&p->source_id, at->index));
	return at->mirror = p;
}

void
mirror_partition_free(struct mirror_partition *p)
{
	struct mirror *m = p->mirror;

	mirror_enter(p, NULL, PHASE_IDLE);
	if (!rk_uuid_zero(p->source_id))
		rk_map_del(&m->by_source_id, &p->by_source_id);
	rk_list_del(&p->in_mirror);
	p->at->mirror = NULL;
	rk_mem_put(p->message);
	rk_mem_put(p->hanging.message);
	rk_mem_put(p);
	if (rk_list_empty(&m->partitions))
		mirror_set_reconfigure(m->set);
}

/* A partition is mirrored while this broker leads it and it is read-only. */
static void
update(void *set, struct core_partition *at)
{
	const struct meta_mirror_topic *t = at->topic->mirror;
	struct mirror_partition *p = at->mirror;
	bool active = at->leads && core_read_only(at);

	if (p != NULL && (!active || strcmp(p->mirror->name, t->mirror) != 0 || !rk_uuid_eq(p->source_id, t->source_id)))
		mirror_partition_free(p);
	if (!active)
		return;
	p = at->mirror != NULL ? at->mirror : new_partition(set, at);
	bool restart = p->leader_epoch != at->leader_epoch;
	if (restart) {
		p->needs_epoch = p->followed = p->core.compared = false;
		p->known_end = 0;
		p->wanted = KP_TRUNCATION_NONE;
	}
	p->leader_epoch = at->leader_epoch;
	/* The permission is used up by moving on to another epoch. */
	if (t->accept_loss_epoch > 0 && t->accept_loss_epoch == at->leader_epoch && !p->needs_epoch)
		restart = p->accept_loss = p->accept_holes = p->needs_epoch = true;
	if (p->problem == MIRROR_HISTORY_UNKNOWN && restart && t->recover_epoch == at->leader_epoch)
		mirror_history_compared(p);
	if (restart || (t->state != META_MIRROR_MIRRORING && !mirror_problem_final(p->problem)))
		forget_problem(p);
	if (t->state != META_MIRROR_MIRRORING)
		mirror_enter(p, NULL, PHASE_IDLE);
	else if (restart || (p->phase == PHASE_IDLE && !mirror_problem_final(p->problem)))
		mirror_retry(p);
}

static void
on_config(void *set, struct core_partition *at, enum core_config_change change)
{
	if (change == CORE_MIRROR_STATE)
		update(set, at);
}

static void
on_remove(void *set, struct core_partition *at)
{
	(void)set;
	if (at->mirror != NULL)
		mirror_partition_free(at->mirror);
}

static int64_t
source_start(const struct core_partition *at)
{
	const struct mirror_partition *p = at->mirror;

	return p->source_offset < 0 || p->phase == PHASE_IDLE ? 0 : p->source_start;
}

const struct core_observer mirror_observer = { .on_leader = update, .on_follower = update, .on_config = on_config,
	.on_remove = on_remove, .source_start = source_start };
