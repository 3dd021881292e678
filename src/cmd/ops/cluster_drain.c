/* cluster_drain.c - rookery cluster drain: moves replicas and leaderships away from a broker, and
 * back.
 *
 * Each replica on the broker goes where it weighs least by bytes, rate and number, racks apart (even.h).
 * Where no other broker is left to hold it, it stays, but another replica is put first and leads.
 * The controller rejects every assignment that names an unregistered or cordoned broker, even one that has the
 * replica already. So the replicas of such brokers leave too, from the partitions that the drain changes.
 * What was before is kept in a file in Kafka's own form: the way back, for --undo or for
 * reassign-partitions. */
#include <unistd.h>
#include "base/formats/escape.h"
#include "src/cmd/bootstrap.h"
#include "src/cmd/ops/drain.h"
#include "src/cmd/ops/layout.h"

enum { HEARD_MS = 15000, SAMPLE_S = 2, PAGE = 2000 };

struct drain {
	struct cmd_reassign r;
	int32_t id;
	const char *path;    /* the way back; NULL: the broker leaves for good */
	const char *options; /* of suggested commands */
	const char *again;   /* of suggested drain commands: the same with --save */
	struct cmd_survey two[2], *s;
	struct meta_even e;
	bool fenced; /* the broker itself */
	bool opened; /* its directories, just now */
	bool cordoned;
	struct cmd_move *before; /* what r.move changes, as it was */
	uint32_t leads, replicas, leaving, stays, full, stuck;
	uint32_t sole; /* partitions that keep their only replica on the broker, and so their leader too */
	uint32_t blocked; /* partitions that cannot change, because they would keep a broker that the controller rejects */
	uint32_t along;   /* replicas that leave other such brokers */
	int64_t bytes;
};

static int
no(struct drain *d)
{
	return cmd_fail(d->r.a, "%s", d->r.c.why);
}

static int
gather(struct drain *d, int64_t seconds)
{
	const struct cmd_site *self;

	if (!cmd_survey_twice(d->two, d->r.a, seconds, NULL, NULL))
		return 1;
	if (d->s->no_moves != NULL)
		return cmd_fail(d->r.a, "%s", d->s->no_moves);
	if ((self = cmd_survey_site(d->s, d->id)) == NULL)
		return cmd_cluster_node(d->r.a, NULL, 0, d->id) == NULL;
	d->fenced = self->fenced;
	d->cordoned = self->cordoned;
	d->r.view = d->s->view; /* both stay the survey's */
	d->r.now = d->s->move;
	d->r.nows = d->s->moves;
	/* Of a broker that does not answer the sizes are not known, and it is given nothing. */
	for (uint32_t i = 0; i < d->s->sites; i++)
		if (d->s->site[i].why != NULL)
			cmd_fail(d->r.a, "%s", d->s->site[i].why);
	return cmd_client_reopen(&d->r.c, cmd_text(d->r.a, "bootstrap-server")) ? 0 : no(d);
}

/* Nobody is there to copy from: a dead broker has the only good replica. */
static bool
is_stuck(const struct drain *d, const struct cmd_part *p)
{
	return (d->fenced || d->path == NULL) && p->leader < 0;
}

/* Whether a broker could have had a replica of it, but for its disk. */
static bool
lacks_room(const struct meta_even *e, const struct meta_even_part *p)
{
	for (int32_t b = 0; b < (int32_t)e->brokers; b++)
		if (e->broker[b].usable && !cmd_ids_has((struct cmd_ids){p->at, p->len}, b))
			return true;
	return false;
}

/* A broker that is down cannot tell of its cordon, but the active controller can. */
static void
find_silent_cordons(struct cmd_survey *s)
{
	struct kp_describe_quorum_res res;
	bool any = false;

	for (uint32_t i = 0; i < s->sites; i++)
		any = any || s->site[i].fenced;
	if (!any || !cmd_view_registrations(&s->c, &res))
		return;
	for (int32_t i = 0; i < res.registrations.len; i++) {
		struct cmd_site *b = cmd_survey_site(s, res.registrations.at[i].node_id);
		if (b != NULL && b->fenced && res.registrations.at[i].has_cordon)
			b->cordoned = true;
	}
}

/* How many of these brokers the controller rejects. The drained one can be uncordoned while it runs. */
static uint32_t
count_rejected(const struct drain *d, struct cmd_ids ids)
{
	uint32_t n = 0;

	for (int32_t i = 0; i < ids.len; i++) {
		const struct cmd_site *b = cmd_survey_site(d->s, ids.at[i]);
		n += b->unregistered || (b->cordoned && (b->id != d->id || b->fenced));
	}
	return n;
}

/* Partition i has a replica on the broker. */
static void
plan_one(struct drain *d, uint32_t i)
{
	struct cmd_reassign *r = &d->r;
	const struct cmd_log *l = &d->s->log[i];
	const struct meta_even_part *p = &d->e.part[i];
	struct cmd_ids to = cmd_layout_ids(&d->e, d->s, i);
	bool stays = cmd_ids_has(to, d->id);

	if (count_rejected(d, to) > 0) {
		d->blocked++;
		return;
	}
	d->along += count_rejected(d, cmd_ids_without(&r->c.arena, l->part->replicas, (struct cmd_ids){&d->id, 1}));
	d->leaving += !stays; /* some are on their way already, from an earlier drain */
	d->bytes += stays ? 0 : p->bytes;
	*(lacks_room(&d->e, p) ? &d->full : to.len == 1 ? &d->sole : &d->stays) += stays;
	if (stays && !meta_even_changes(p))
		return;
	d->before[r->moves] = (struct cmd_move){.topic = l->topic->name,
	    .partition = l->part->index,
	    .to = cmd_ids_without(&r->c.arena, l->part->replicas, l->part->adding)};
	r->move[r->moves++] = (struct cmd_move){.topic = l->topic->name, .partition = l->part->index, .to = to};
	if (r->topics == 0 || !rk_str_eq(r->topic[r->topics - 1], l->topic->name))
		r->topic[r->topics++] = l->topic->name;
}

static void
plan(struct drain *d)
{
	struct cmd_reassign *r = &d->r;
	struct cmd_survey *s = d->s;

	find_silent_cordons(s);
	cmd_layout_of(&d->e, s, CMD_BALANCE_PERCENT);
	for (uint32_t i = 0; i < s->sites; i++)
		d->e.broker[i].leaving = s->site[i].unregistered || s->site[i].cordoned;
	struct meta_even_broker *self = &d->e.broker[cmd_survey_site(s, d->id) - s->site];
	self->usable = false;
	self->leaving = d->e.only_leaving = true;
	for (uint32_t i = 0; i < s->logs; i++)
		d->e.part[i].fixed = !cmd_ids_has(s->log[i].part->replicas, d->id) || is_stuck(d, s->log[i].part);
	meta_even_plan(&d->e);
	r->move = rk_arena_get(&r->c.arena, s->logs, sizeof *r->move);
	d->before = rk_arena_get(&r->c.arena, s->logs, sizeof *d->before);
	r->topic = rk_arena_get(&r->c.arena, s->view.topics, sizeof *r->topic);
	for (uint32_t i = 0; i < s->logs; i++) {
		const struct cmd_part *p = s->log[i].part;
		if (!cmd_ids_has(p->replicas, d->id))
			continue;
		d->replicas++;
		d->leads += p->leader == d->id;
		if (is_stuck(d, p))
			d->stuck++;
		else
			plan_one(d, i);
	}
}

static void
tell(struct drain *d)
{
	struct cmd_reassign *r = &d->r;
	const char *separator = "";
	char size[24];

	printf("Broker %d%s holds %u replicas and leads %u of them.\n", d->id,
	    d->fenced ? ", which is down," : "", d->replicas, d->leads);
	double preferred = d->e.broker[cmd_survey_site(d->s, d->id) - d->s->site].before[META_LOAD_LEADS];
	if (d->leaving > 0 && preferred != d->leads)
		printf("It is the preferred leader of %.0f, which is what the column LEADS counts.\n", preferred);
	if (d->leaving > 0)
		printf("%u replicas (%s) go to other brokers:", d->leaving, cmd_bytes(d->bytes, size));
	for (uint32_t i = 0; d->leaving > 0 && i < d->s->sites; i++) {
		uint32_t n = 0;
		for (uint32_t k = 0; k < r->moves; k++)
			n += cmd_ids_has(r->move[k].to, d->s->site[i].id)
			     && !cmd_ids_has(d->before[k].to, d->s->site[i].id);
		if (n == 0)
			continue;
		printf("%s %u to broker %d", separator, n, d->s->site[i].id);
		separator = ",";
	}
	if (d->leaving > 0)
		puts(".");
	if (d->along > 0)
		printf("%u replicas of the same partitions leave other brokers, which are unregistered or cordoned.\n", d->along);
	if (d->leaving > 0)
		cmd_layout_print(&d->e, d->s);
	if (d->path == NULL) /* it refuses to leave any */
		return;
	if (d->full > 0)
		printf("%u replicas stay because no other broker has enough disk space: add a disk or a broker.\n",
		    d->full);
	if (d->stays > 0)
		printf("%u replicas stay because every other available broker already has a replica of their "
		    "partitions. Only their leadership moves. Check min.insync.replicas before you stop the broker: "
		    "rookery cluster can-stop %d %s\n",
		    d->stays, d->id, d->options);
	if (d->sole > 0)
		printf("%u replicas stay, and remain leaders, because no other broker is available to take them.\n", d->sole);
	if (d->stuck > 0)
		printf("%u partition%s no leader: the only replica in sync is on this broker. %s for "
		       "it to come back (or for an unclean election).\n",
		    d->stuck, d->stuck == 1 ? " has" : "s have", d->stuck == 1 ? "It waits" : "They wait");
}

/* Keeps the saved assignments that still apply. A drain does not change the number of replicas, so a partition that
 * has or will have another number was reassigned or created since. Returns how many of those it has left out. */
static uint32_t
keep_applicable(struct cmd_reassign *saved, struct cmd_view *view)
{
	uint32_t kept = 0, changed = 0;

	for (const struct cmd_move *m = saved->move; m != NULL && m < saved->move + saved->moves; m++) {
		const struct cmd_part *p = cmd_view_part(view, m->topic, m->partition);
		if (p != NULL && p->replicas.len - p->removing.len == m->to.len)
			saved->move[kept++] = *m;
		else
			changed += p != NULL;
	}
	saved->moves = kept;
	return changed;
}

/* The way back. One that is there already is from an earlier drain that was not undone: it stays, and
 * what this one changes besides is added. */
static int
save(struct drain *d)
{
	struct cmd_reassign old = {.a = d->r.a};
	uint32_t n = 0;
	int rc = 0;

	rk_arena_init(&old.c.arena, 256u << 20);
	if (access(d->path, F_OK) == 0)
		rc = cmd_reassign_read(&old, d->path, cmd_reassign_parse);
	keep_applicable(&old, &d->r.view);
	struct cmd_move *all =
	    rk_arena_get(&old.c.arena, old.moves + d->r.moves, sizeof *all);
	for (; n < old.moves; n++)
		all[n] = old.move[n];
	for (uint32_t i = 0; i < d->r.moves; i++)
		if (cmd_move_find(old.move, old.moves, d->before[i].topic, d->before[i].partition)
		    == NULL)
			all[n++] = d->before[i];
	cmd_moves_sort(all, n);
	FILE *f = rc == 0 ? fopen(d->path, "w") : NULL;
	if (f != NULL) {
		cmd_reassign_json(&old, f, all, n, false);
		rc = fflush(f) != 0 || fsync(fileno(f)) != 0;
		rc = fclose(f) != 0 || rc;
	}
	if (f == NULL || rc != 0)
		rc = cmd_fail(d->r.a,
		    "cannot save the original assignment to %s (choose another file with --save); nothing was moved",
		    d->path);
	cmd_read_free(&old.json);
	rk_arena_free(&old.c.arena);
	return rc;
}

/* New replicas shall not land on it while it is drained; on goes it back. */
static void
cordon(struct drain *d, bool on)
{
	struct cmd_set set = {"cordoned.log.dirs", on ? "*" : NULL};

	d->opened = !on;
	if (d->fenced || cmd_client_broker(&d->r.c, d->id) == NULL)
		return;
	if (cmd_admin_config(&d->r.c, d->id, CMD_BROKER_CONFIG, rk_arena_print(&d->r.c.arena, "%d", d->id).at, &set, 1))
		d->cordoned = on;
	else
		fprintf(stderr,
		    "The broker's log directories could not be %s (cordoned.log.dirs: %s): new partitions may %s.\n",
		    on ? "cordoned" : "uncordoned", d->r.c.why,
		    on ? "still be placed on it" : "still avoid it");
}

/* Whether moves are refused only because the controller has not heard yet that the directories are open
 * again: the broker's next heartbeat tells. */
static bool
unheard(const struct drain *d)
{
	for (uint32_t i = 0; i < d->r.moves && d->opened; i++)
		if (d->r.move[i].err != RK_OK && strstr(d->r.move[i].says, "cordoned") != NULL)
			return true;
	return false;
}

/* A controller takes 10,000 changes of one request. */
static bool
ask(struct cmd_reassign *r, bool elect)
{
	struct cmd_elected *e;
	uint32_t n;

	for (uint32_t i = 0; i < r->moves; i += PAGE) {
		uint32_t count = (uint32_t)rk_min(r->moves - i, PAGE);
		if (elect ? !cmd_admin_elect(&r->c, 0, r->move + i, (int32_t)count, &e, &n)
			  : !cmd_admin_reassign(&r->c, r->move + i, count, true))
			return false;
	}
	return true;
}

static int
start(struct drain *d)
{
	struct cmd_reassign *r = &d->r;
	int64_t until = cmd_now_ms() + HEARD_MS;
	uint32_t bad = 0;

	if (!ask(r, false))
		return no(d);
	while (unheard(d) && cmd_now_ms() < until) {
		nanosleep(&(struct timespec){.tv_nsec = 300000000}, NULL);
		if (!ask(r, false))
			return no(d);
	}
	for (uint32_t i = 0; i < r->moves; i++) {
		if (r->move[i].err == RK_OK)
			continue;
		fprintf(stderr, "%.*s-%d: %s\n", r->move[i].topic.len, r->move[i].topic.at,
		    r->move[i].partition, r->move[i].says);
		bad++;
	}
	if (bad > 0 && d->path == NULL)
		return cmd_fail(r->a, "%u of %u reassignments were rejected", bad, r->moves);
	if (bad > 0)
		return cmd_fail(r->a, "%u of %u reassignments were rejected; the others have started. To revert: "
		    "rookery cluster drain %d --undo %s",
		    bad, r->moves, d->id, d->again);
	/* Who moves is led by another when the move is done; who stays is led by another now. */
	if (!ask(r, true))
		return no(d);
	return 0;
}

static int
go(struct drain *d)
{
	struct cmd_reassign *r = &d->r;
	int64_t rate = cmd_number(r->a, "throttle", -1);
	int rc = save(d);

	if (rc != 0)
		return rc;
	if (rate >= 0 && !cmd_reassign_throttle(r, rate, true))
		return no(d);
	/* The controller refuses a cordoned broker even where it has a replica already, which stays but leads no more:
	 * so it is cordoned last, and opened first where an earlier drain has cordoned it. */
	if (d->stays + d->full + d->sole > 0)
		cordon(d, false);
	rc = start(d);
	cordon(d, true);
	if (rc != 0)
		return rc;
	printf("The reassignments have started. The original assignment is saved in %s. To revert: rookery cluster "
	    "drain %d --undo %s\n",
	    d->path, d->id, d->again);
	return 0;
}

/* Until the moves are done and the broker id leads none of them. */
static int
watch(struct cmd_reassign *r, int32_t id)
{
	struct cmd_watch w = {.id = id};
	enum cmd_waited how = cmd_moves_watch(r, &w);

	cmd_watch_end(&w);
	if (how == CMD_GAVE_UP)
		return 1;
	/* Also the throttle of an earlier run, which was broken off or did not wait. */
	return cmd_moves_unthrottle(r->a, r->topic, cmd_given(r->a, "throttle") ? r->topics : 0, false) != 0
	       || how != CMD_THERE;
}

static void
explain_cordon(const struct drain *d)
{
	uint32_t open = 0;

	for (const struct cmd_site *b = d->s->site; b < d->s->site + d->s->sites; b++)
		open += b->id != d->id && !b->fenced && !b->cordoned;
	printf("Broker %d stays cordoned, also after a restart: it gets no new partitions, and creating a topic with a "
	    "replication factor above %u fails.\n"
	    "To uncordon it and move its replicas back: rookery cluster drain %d --undo --wait %s\n"
	    "To uncordon it only: rookery configs --alter --broker %d --delete-config cordoned.log.dirs %s\n",
	    d->id, open, d->id, d->again, d->id, d->options);
}

/* Returns the exit status. done: the reassignments are over. */
static int
conclude(const struct drain *d, bool done)
{
	if (d->blocked > 0)
		return cmd_fail(d->r.a, "broker %d cannot be drained: %u of its partitions have replicas on unregistered or "
		    "cordoned brokers, and too few other brokers can take them. Add or uncordon a broker, then run this command "
		    "again", d->id, d->blocked);
	if (d->sole > 0)
		return cmd_fail(d->r.a, "broker %d cannot be drained: it holds and leads %u partitions that no other broker "
		    "can take. Add or uncordon a broker, then run this command again", d->id, d->sole);
	if (!done || d->full > 0)
		return d->full > 0;
	if (d->stuck > 0)
		printf("Broker %d still holds %u replicas, %u of them in partitions without a leader.\n", d->id,
		    d->stuck + d->stays, d->stuck);
	else if (d->stays > 0)
		printf("Broker %d is drained of its leaderships, but still holds %u replicas. Before you stop it, run: "
		    "rookery cluster can-stop %d %s\n", d->id, d->stays, d->id, d->options);
	else
		printf("Broker %d is drained. Before you stop it, run: rookery cluster can-stop %d %s\n", d->id, d->id,
		    d->options);
	return 0;
}

static int
drain(struct drain *d)
{
	struct cmd_reassign *r = &d->r;
	int64_t rate = cmd_number(r->a, "throttle", -1);
	int rc = gather(d, SAMPLE_S);

	if (rc != 0)
		return rc;
	plan(d);
	tell(d);
	if (cmd_given(r->a, "dry-run"))
		cmd_reassign_json(r, stdout, r->move, r->moves, false);
	fflush(stdout);
	if (rate >= 0 && !cmd_layout_passes(&d->e, d->s, r->a, rate))
		return 1;
	if (cmd_given(r->a, "dry-run"))
		return 0;
	rc = r->moves > 0 ? go(d) : 0;
	if (d->cordoned)
		explain_cordon(d);
	fflush(stdout);
	if (rc != 0) {
		if (rate >= 0) /* if no move has begun */
			(void)cmd_moves_unthrottle(r->a, r->topic, r->topics, false);
		return rc;
	}
	if (!cmd_given(r->a, "wait")) {
		if (r->moves > 0)
			printf("They continue in the background. To show the progress%s: rookery cluster drain %d --wait %s\n",
			    rate < 0 ? "" : " and remove the throttle at the end", d->id, d->again);
		return conclude(d, false);
	}
	return watch(r, d->id) != 0 ? 1 : conclude(d, true);
}

static int
undo(struct drain *d)
{
	struct cmd_reassign *r = &d->r;
	int64_t rate = cmd_number(r->a, "throttle", -1);
	int rc;

	if (access(d->path, R_OK) != 0)
		return cmd_fail(r->a, "%s: %s; --undo needs the file that the drain saved (--save)",
		    d->path, strerror(errno));
	if ((rc = cmd_reassign_read(r, d->path, cmd_reassign_parse)) != 0 || (rc = gather(d, 0)) != 0)
		return rc;
	uint32_t changed = keep_applicable(r, &r->view);
	if (changed > 0)
		printf("%u partitions stay as they are, because their replication factor has changed since the drain.\n", changed);
	printf("Restoring the assignment of %u partitions from %s.\n", r->moves, d->path);
	if (cmd_given(r->a, "dry-run")) {
		cmd_reassign_json(r, stdout, r->move, r->moves, false);
		return 0;
	}
	cordon(d, false);
	if (r->moves > 0 && rate >= 0 && !cmd_reassign_throttle(r, rate, true))
		return no(d);
	if (r->moves > 0 && (rc = start(d)) != 0)
		return rc;
	if (!cmd_given(r->a, "wait")) {
		printf("The reassignments continue in the background. To show the progress, restore the leaders and delete the "
		    "file: rookery cluster drain %d --undo --wait %s\n",
		    d->id, d->again);
		return 0;
	}
	if ((rc = watch(r, -1)) != 0)
		return rc;
	if (!ask(r, true))
		return no(d);
	if (unlink(d->path) != 0)
		return cmd_fail(r->a, "cannot delete %s: %s", d->path, strerror(errno));
	printf("Broker %d has its replicas and leaderships back.\n", d->id);
	return 0;
}

static bool
refuses_to_leave(const struct drain *d)
{
	if (d->stuck > 0)
		cmd_fail(d->r.a, "%u partitions of broker %d have no leader, so they cannot be copied, and it may have their only "
		    "records. Start the brokers that the doctor names. If those are lost, force an election or delete the "
		    "topics: rookery cluster doctor %s", d->stuck, d->id, d->options);
	else if (d->full > 0)
		cmd_fail(d->r.a, "no other broker has enough disk space for %u replicas of broker %d. First add a disk or a broker",
		    d->full, d->id);
	else if (d->stays + d->sole + d->blocked > 0)
		cmd_fail(d->r.a, "too few brokers would remain for the replication factor of %u partitions of broker %d. First "
		    "add, start or uncordon a broker", d->stays + d->sole + d->blocked, d->id);
	else
		return false;
	return true;
}

static int
drain_for_good(struct drain *d)
{
	struct cmd_reassign *r = &d->r;
	int64_t rate = cmd_number(r->a, "throttle", -1);

	if (gather(d, SAMPLE_S) != 0)
		return CMD_DRAIN_FAILED;
	plan(d);
	if (refuses_to_leave(d) || (rate >= 0 && !cmd_layout_passes(&d->e, d->s, r->a, rate)))
		return CMD_DRAIN_REFUSED;
	if (d->replicas > 0)
		tell(d);
	fflush(stdout);
	if (cmd_given(r->a, "dry-run"))
		return CMD_DRAINED;
	cordon(d, true);
	if (r->moves > 0 && ((rate >= 0 && !cmd_reassign_throttle(r, rate, true) && no(d)) || start(d) != 0)) {
		(void)cmd_moves_unthrottle(r->a, r->topic, rate >= 0 ? r->topics : 0, false);
		return CMD_DRAIN_FAILED;
	}
	/* Without moves, an interrupted run may still have left its throttle. */
	return (r->moves > 0 || rate >= 0) && watch(r, d->id) != 0 ? CMD_DRAIN_FAILED : CMD_DRAINED;
}

static int
with_way_back(struct drain *d)
{
	d->path = cmd_text(d->r.a, "save");
	d->again = d->path == NULL ? d->options : rk_arena_print(&d->r.c.arena, "--save=%s %s",
	    rk_shell_word(&d->r.c.arena, rk_str_of(d->path)), d->options).at;
	if (d->path == NULL)
		d->path = rk_arena_print(&d->r.c.arena, "drain-%d.json", d->id).at;
	return cmd_given(d->r.a, "undo") ? undo(d) : drain(d);
}

static int
run(const struct cmd_args *a, int32_t id, int (*action)(struct drain *))
{
	struct drain *d = rk_new(struct drain);
	int rc = 1;

	d->r.a = a;
	d->id = id;
	d->options = cmd_bootstrap_options(a);
	d->s = &d->two[1];
	if (cmd_client_start(&d->r.c, a)) {
		rc = action(d);
		cmd_client_close(&d->r.c);
	}
	cmd_survey_free(&d->two[0]);
	cmd_survey_free(&d->two[1]);
	cmd_read_free(&d->r.json);
	rk_mem_put(d);
	return rc;
}

int
cmd_cluster_drain(const struct cmd_args *a, int32_t id)
{
	return run(a, id, with_way_back);
}

enum cmd_drained
cmd_drain_for_good(const struct cmd_args *a, int32_t id)
{
	return (enum cmd_drained)run(a, id, drain_for_good);
}
