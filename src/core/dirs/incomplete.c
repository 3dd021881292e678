/* incomplete.c - see incomplete.h. */
#include "src/core/dirs/incomplete.h"
#include "base/logging/rare.h"
#include "src/core/dirs/folder.h"
#include "src/core/dirs/promised.h"
#include "storage/manifest/check.h"
#include "storage/dir/pledge.h"

enum { PROBED_FILES = 512 }; /* in one call */

static void
give_up(struct core_partition *p, struct st_dir *d, const struct st_missing *m)
{
	struct st_log *log;

	rk_say(RK_WARN, "%s/%s-%d: %s. %s", st_dir_path(d), p->topic->name.at, p->index, m->text,
	    m->records ? "The loss was accepted, and the log continues without those records."
		       : "Rebuilding it from the log's records.");
	if (m->records)
		st_pledge_break(d, "a log is incomplete");
	st_dir_give_up(d, p->topic->name, p->index);
	(void)!core_open(p, &log);
}

static void
keep_read_only(struct core_partition *p, struct st_dir *d, const struct st_missing *m)
{
	struct st_log *log;

	rk_say(RK_ERROR, "%s/%s-%d is incomplete: %s. The partition has no other replica, and %s. %s", st_dir_path(d),
	    p->topic->name.at, p->index, m->text, m->readable || p->log != NULL ? "rejects writes" : "is offline",
	    m->records ? "Stop the node. Then put the files back, or run rookery-storage accept-log-loss -c SERVER.PROPERTIES "
	    "to continue without those records." : "Restart the node to rebuild that file.");
	if (m->readable)
		(void)!core_open(p, &log);
}

static void
withdraw(struct core_partition *p, struct st_dir *d, const struct st_missing *m)
{
	struct st_log *log;

	rk_say(RK_ERROR, "%s/%s-%d is incomplete: %s. This replica is offline until another broker leads the partition, "
	    "and is then replicated again. If the partition has no leader, see \"Missing segments\" in doc/recovery.md.",
	    st_dir_path(d), p->topic->name.at, p->index, m->text);
	st_pledge_break(d, "a log is incomplete");
	if (m->readable && !core_of(p)->loaded && !core_of(p)->clean[p->dir] && (p->leader < 0 || p->leads))
		(void)!core_open(p, &log); /* recovery finds its end, which the election needs */
	if (core_of(p)->loaded && !core_of(p)->has_directories) /* this metadata.version cannot mark a single replica */
		st_dir_fail(d, "a log is incomplete");
}

static void
examine(struct core_partition *p)
{
	struct st_dir *d = core_of(p)->dir[p->dir];
	struct st_missing m;

	if (core_incomplete(p) || core_offline(p) || !st_dir_missing(d, p->topic->name, p->index, &m))
		return;
	enum core_action action = core_apply(p, &(struct core_event){ .kind = CORE_ON_MISSING_FILES, .missing = {
	    .records = m.records, .untouched = !core_of(p)->loaded && p->log == NULL,
	    .accepted = m.accepted != ST_ACCEPT_NONE, .accepted_if_replicated = m.accepted == ST_ACCEPT_ANY } }).action;
	if (action == CORE_GIVE_UP) {
		give_up(p, d, &m);
		return;
	}
	(action == CORE_WITHDRAW ? withdraw : keep_read_only)(p, d, &m);
	core_fail(p, action == CORE_WITHDRAW ? CORE_WITHDRAWN : CORE_INCOMPLETE);
	core_move_drop(p);
	core_problem_replica(p, CORE_REPLICA_FAILED, RK_KAFKA_STORAGE_ERROR,
	    "rejects writes on this broker, because files of its log are missing");
	rk_list_del(&p->place);
	core_place(p);
	core_wake_all(p, RK_KAFKA_STORAGE_ERROR); /* before the high watermark can rise */
	core_advance(p);
	core_refill_soon(p);
}

void
core_incomplete_look(struct core *c)
{
	bool alarm = false;

	for (uint32_t d = 0; d < c->dirs; d++)
		alarm |= st_dir_take_alarm(c->dir[d]);
	for (struct core_topic *t = alarm ? core_topics_walk(c, NULL) : NULL; t != NULL; t = core_topics_walk(c, t))
		for (uint32_t i = 0; i < t->partitions; i++)
			if (t->partition[i] != NULL)
				examine(t->partition[i]);
}

void
core_incomplete_probe(struct core *c)
{
	for (uint32_t files = 0; files < PROBED_FILES;) {
		struct core_partition *p = core_cursor_next(c, &c->probe_cursor);
		if (p == NULL) {
			c->probe_cursor = (struct core_cursor){ 0 };
			return;
		}
		if (p->log != NULL)
			files += st_log_probe(p->log);
	}
}

bool
core_incomplete_step(struct core_partition *p, const struct kp_partition_record *r)
{
	struct core *c = core_of(p);
	struct core_event e = { .kind = CORE_ON_REFILL_TIMER, .in_isr = core_among(r->isr.at, r->isr.len, c->node_id),
		.in_elr = core_among(r->eligible_leader_replicas.at, r->eligible_leader_replicas.len, c->node_id),
		.reported_lost = !c->has_directories || p->told == CORE_DIR_LOST };
	enum core_action action = core_apply(p, &e).action;

	if (action == CORE_REPORT_DIR && !core_incomplete(p)) {
		rk_list_del(&p->place);
		core_place(p);
	} else if (action == CORE_REPORT_DIR && c->has_directories && rk_list_empty(&p->place)) {
		rk_list_add(&c->misplaced, &p->place); /* although the metadata has it as lost already */
	} else if (action == CORE_REPLACE && e.in_elr) {
		st_pledge_break(c->dir[p->dir], "an incomplete replica is replaced");
	}
	return action == CORE_REPLACE;
}

void
core_incomplete_set_aside(struct core_partition *p)
{
	struct st_dir *d = core_of(p)->dir[p->dir];

	RK_RARE("inventory: an incomplete replica is replaced");
	rk_say(RK_WARN, "Replicating %s-%d again from broker %d. The incomplete folder in %s is renamed to end in -stray; "
	    "delete it when this broker is back in the ISR.", p->topic->name.at, p->index, p->leader, st_dir_path(d));
	struct core_folder folder = core_folder_take(p);
	if (core_folder_set_aside(&folder) != RK_OK)
		st_dir_fail(d, "an incomplete partition folder could not be renamed");
}
