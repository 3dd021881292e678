/* cluster_balance.c - rookery cluster balance: plans from what is now, and carries the plan out in waves.
 *
 * Nothing is kept anywhere but in the cluster. A wave is what the throttle lets through in half a minute, so little is
 * lost when it is taken back: that is what a signal does, and then it takes the throttle away. After kill -9 the wave
 * ends by itself, and the next run waits for it. */
#include "src/cmd/bootstrap.h"
#include "src/cmd/client/client_in.h"
#include "src/cmd/ops/drain.h"
#include "src/cmd/ops/layout.h"

enum { THROTTLE = 50000000, SAMPLE_S = 10, WAVE_S = 30, WAVE_MAX = 500 };

/* A partition that the plan changes, or that its preferred leader does not lead. */
struct step {
	uint32_t log;
	struct cmd_ids to;
	int64_t bytes; /* to be copied */
	bool begun;
};

struct balance {
	const struct cmd_args *a;
	struct cmd_regex *topics; /* NULL: all */
	int64_t throttle;
	struct cmd_survey two[2], *s;
	struct meta_even e;
	struct step *step;
	uint32_t steps, arrivals, passed; /* passed: over, since they have changed or were refused */
	int64_t bytes;
	struct cmd_watch w;
	struct cmd_reassign r; /* the wave */
};

/* --- the plan */

static bool
in_scope(const struct balance *b, const struct cmd_log *l)
{
	return b->topics == NULL || cmd_regex_is(b->topics, l->topic->name);
}

/* A plan that is made while a broker is away is wrong when it is back. */
static int
all_there(const struct balance *b)
{
	if (b->s->no_sizes != NULL)
		return cmd_fail(b->a, "cannot get the partition sizes: %s", b->s->no_sizes);
	for (uint32_t i = 0; i < b->s->sites; i++) {
		const struct cmd_site *t = &b->s->site[i];
		if (t->why != NULL)
			return cmd_fail(b->a, "cannot balance while broker %d is unreachable: %s", t->id, t->why);
		if (t->fenced && b->e.broker[i].before[META_LOAD_REPLICAS] > 0)
			return cmd_fail(b->a, "cannot balance while broker %d is down: start it, or move its replicas "
			    "to other brokers: rookery cluster drain %d --wait %s", t->id, t->id, cmd_bootstrap_options(b->a));
	}
	return 0;
}

static int
wish(struct balance *b)
{
	int64_t least = cmd_number(b->a, "min-replicas", 1), open = 0;
	uint32_t meant = 0;

	for (uint32_t i = 0; i < b->e.brokers; i++)
		open += b->e.broker[i].usable;
	if (least > rk_max(open, 1))
		return cmd_fail(b->a, "--min-replicas %" PRId64 ": only %" PRId64 " broker%s can take replicas", least, open,
		    open == 1 ? "" : "s");
	for (uint32_t i = 0; i < b->e.parts; i++) {
		struct meta_even_part *p = &b->e.part[i];
		bool in = in_scope(b, &b->s->log[i]);
		meant += in;
		p->fixed = p->fixed || !in;
		if (in && p->want < least) {
			p->want = (int32_t)least;
			p->at = rk_arena_get(&b->s->c.arena, (size_t)least, sizeof *p->at);
		}
	}
	if (meant == 0 && b->topics != NULL)
		return cmd_fail(b->a, "--topic %s: there is no such topic", cmd_text(b->a, "topic"));
	return 0;
}

static int
plan(struct balance *b)
{
	int rc;

	cmd_layout_of(&b->e, b->s, cmd_number(b->a, "tolerance", CMD_BALANCE_PERCENT));
	if ((rc = wish(b)) != 0)
		return rc;
	meta_even_plan(&b->e);
	b->step = rk_arena_get(&b->s->c.arena, b->e.parts, sizeof *b->step);
	for (uint32_t i = 0; i < b->e.parts; i++) {
		const struct meta_even_part *p = &b->e.part[i];
		if (p->fixed || (!meta_even_changes(p) && b->s->log[i].part->leader == b->s->site[p->at[0]].id))
			continue;
		b->step[b->steps++] = (struct step){i, cmd_layout_ids(&b->e, b->s, i), p->bytes * meta_even_arrivals(p), false};
		b->arrivals += (uint32_t)meta_even_arrivals(p);
		b->bytes += b->step[b->steps - 1].bytes;
	}
	return all_there(b);
}

/* What the plan could not do. Returns how many partitions have fewer replicas than was asked for. */
static uint32_t
tell_limits(const struct balance *b)
{
	uint32_t fixed = 0, few = 0, refuse = 0;

	for (uint32_t i = 0; i < b->e.parts; i++) {
		const struct meta_even_part *p = &b->e.part[i];
		const struct cmd_log *l = &b->s->log[i];
		fixed += p->fixed && in_scope(b, l);
		few += p->len < p->want;
		refuse += p->len > p->had
			  && p->had < cmd_setting_number(cmd_topic_config(b->s, l->topic, "min.insync.replicas"), 1);
	}
	if (fixed > 0)
		printf("Partitions skipped because they are being reassigned, have an out-of-sync replica or are on a "
		    "cordoned broker: %u.\n", fixed);
	if (few > 0)
		printf("Partitions that cannot get %" PRId64 " replicas, because they are skipped or disk space is "
		    "short: %u.\n",
		    cmd_number(b->a, "min-replicas", 1), few);
	if (refuse > 0)
		printf("Partitions that reject acks=all writes until they are copied, because they have fewer replicas "
		    "than min.insync.replicas: %u.\n", refuse);
	return few;
}

static void
tell(const struct balance *b)
{
	char size[24], rate[24];

	cmd_layout_print(&b->e, b->s);
	if (b->steps == 0)
		puts("Nothing to move: no reassignment would improve the balance.");
	else
		printf("%u partition%s: %u replica%s (%s) to be copied, at most %s/s to and from each broker.\n", b->steps,
		    b->steps == 1 ? " changes" : "s change", b->arrivals, b->arrivals == 1 ? "" : "s",
		    cmd_bytes(b->bytes, size), cmd_bytes(b->throttle, rate));
}

static void
tell_steps(struct balance *b)
{
	struct cmd_move *m = rk_arena_get(&b->s->c.arena, b->steps, sizeof *m);
	struct rk_arena *a = &b->s->c.arena;
	char size[24];

	for (uint32_t i = 0; i < b->steps; i++) {
		const struct cmd_log *l = &b->s->log[b->step[i].log];
		m[i] = (struct cmd_move){.topic = l->topic->name, .partition = l->part->index, .to = b->step[i].to};
		printf("  %.*s-%d: %s -> %s (%s)\n", m[i].topic.len, m[i].topic.at, m[i].partition,
		    cmd_ids_text(a, l->part->replicas, ","), cmd_ids_text(a, m[i].to, ","),
		    meta_even_arrivals(&b->e.part[b->step[i].log]) == 0
		    ? "leader change" : cmd_bytes(b->step[i].bytes, size));
	}
	cmd_client_begin(&b->r.c, false);
	cmd_reassign_json(&b->r, stdout, m, b->steps, false);
}

/* --- a wave */

static void
wave_end(struct cmd_reassign *r)
{
	cmd_view_free(&r->view);
	cmd_client_close(&r->c);
	*r = (struct cmd_reassign){.a = r->a};
}

/* Has a client of its own, and room for so many moves. */
static bool
wave_begin(struct cmd_reassign *r, uint32_t most)
{
	wave_end(r);
	if (!cmd_client_from(&r->c, r->a) || !cmd_client_brokers(&r->c) || !cmd_admin_moves(&r->c, &r->now, &r->nows))
		return false;
	r->move = rk_arena_get(&r->c.arena, most, sizeof *r->move);
	r->topic = rk_arena_get(&r->c.arena, most, sizeof *r->topic);
	return true;
}

static void
wave_add(struct cmd_reassign *r, struct rk_str topic, int32_t partition, struct cmd_ids to)
{
	r->move[r->moves++] = (struct cmd_move){.topic = topic, .partition = partition, .to = to};
	if (r->topics == 0 || !rk_str_eq(r->topic[r->topics - 1], topic))
		r->topic[r->topics++] = topic;
}

/* What a wave asks of one broker, in one direction. */
struct asked {
	int64_t bytes, rate;
	bool any;
};

static bool
fits(const struct balance *b, const struct asked *k, int64_t bytes, int64_t rate)
{
	return !k->any || ((k->bytes + bytes) / WAVE_S <= b->throttle && k->rate + rate <= b->throttle / 2);
}

/* Whether the step has room in the wave; it is counted then. Half of the throttle is left for catching up. */
static bool
admit(const struct balance *b, const struct step *t, struct asked *in, struct asked *out)
{
	const struct meta_even_part *p = &b->e.part[t->log];
	const struct cmd_site *leader = cmd_survey_site(b->s, b->s->log[t->log].part->leader);
	struct asked *from = &out[leader == NULL ? p->was[0] : leader - b->s->site];

	if (meta_even_arrivals(p) == 0)
		return true;
	if (!fits(b, from, t->bytes, cmd_layout_needs(p)))
		return false;
	for (int counts = 0; counts < 2; counts++)
		for (int32_t i = 0; i < p->len; i++) {
			struct asked *to = &in[p->at[i]];
			if (cmd_ids_has((struct cmd_ids){p->was, p->had}, p->at[i]))
				continue;
			if (counts)
				*to = (struct asked){to->bytes + p->bytes, to->rate + p->rate, true};
			else if (!fits(b, to, p->bytes, p->rate))
				return false;
		}
	*from = (struct asked){from->bytes + t->bytes, from->rate + cmd_layout_needs(p), true};
	return true;
}

/* Takes the next steps into the wave; returns whether any of them copies. */
static bool
choose(struct balance *b)
{
	struct asked *in = rk_arena_get(&b->r.c.arena, 2 * (size_t)b->e.brokers, sizeof *in);
	bool copies = false;

	for (uint32_t i = 0; i < b->steps && b->r.moves < WAVE_MAX; i++) {
		struct step *t = &b->step[i];
		if (t->begun || !admit(b, t, in, in + b->e.brokers))
			continue;
		t->begun = true;
		copies = copies || meta_even_arrivals(&b->e.part[t->log]) > 0;
		b->w.after--;
		b->w.after_bytes -= t->bytes;
		wave_add(&b->r, b->s->log[t->log].topic->name, b->s->log[t->log].part->index, t->to);
	}
	rk_assert(b->r.moves > 0);
	return copies;
}

/* Leaves out what was deleted or moved by others since the plan was made, and what the controller has refused. */
static void
sift(struct balance *b)
{
	struct cmd_reassign *r = &b->r;
	uint32_t kept = 0;

	for (uint32_t i = 0; i < r->moves; i++) {
		const struct cmd_move *m = &r->move[i];
		const struct cmd_part *now = cmd_view_part(&r->view, m->topic, m->partition),
				      *then = cmd_view_part(&b->s->view, m->topic, m->partition);
		if (now != NULL && !now->moving && cmd_ids_same(now->replicas, then->replicas) && m->err == RK_OK) {
			r->move[kept++] = *m;
		} else if (now != NULL) {
			cmd_fail(b->a, "%.*s-%d was skipped: %s", m->topic.len, m->topic.at, m->partition,
			    m->err == RK_OK ? "its assignment was changed by another client" : m->says);
			b->passed++;
		}
	}
	r->moves = kept;
}

/* Takes back those of the moves that are under way. */
static int
take_back(struct cmd_reassign *r)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < r->moves; i++)
		r->move[i].to = (struct cmd_ids){NULL, -1};
	if (!cmd_client_reopen(&r->c, cmd_text(r->a, "bootstrap-server"))
	    || !cmd_admin_reassign(&r->c, r->move, r->moves, true))
		return cmd_fail(r->a, "%s; the reassignments in progress continue. To cancel them: "
		    "rookery cluster balance --cancel %s", r->c.why, cmd_bootstrap_options(r->a));
	for (uint32_t i = 0; i < r->moves; i++) {
		const struct cmd_move *m = &r->move[i];
		n += m->err == RK_OK;
		if (m->err != RK_OK && m->err != RK_NO_REASSIGNMENT_IN_PROGRESS && m->err != RK_UNKNOWN_TOPIC_OR_PARTITION)
			cmd_fail(r->a, "cannot cancel the reassignment of %.*s-%d: %s",
			    m->topic.len, m->topic.at, m->partition, m->says);
	}
	printf("Reassignments cancelled: %u.\n", n);
	return 0;
}

static enum cmd_waited
unanswered(struct balance *b)
{
	cmd_fail(b->a, "%s", b->r.c.why);
	return CMD_GAVE_UP;
}

static enum cmd_waited
wave(struct balance *b)
{
	struct cmd_reassign *r = &b->r;
	struct cmd_elected *e;
	uint32_t n;

	if (!wave_begin(r, WAVE_MAX))
		return unanswered(b);
	bool copies = choose(b);
	if (!cmd_view_topics(&r->view, &r->c, r->topic, r->topics, 2000))
		return unanswered(b);
	cmd_moves_mark(r->now, r->nows, &r->view);
	sift(b);
	r->nows = 0; /* others' moves keep their own throttles, or none */
	if (r->moves == 0)
		return CMD_THERE;
	if ((copies && !cmd_reassign_throttle(r, b->throttle, true)) || !cmd_admin_reassign(&r->c, r->move, r->moves, true))
		return unanswered(b);
	sift(b);
	enum cmd_waited how = cmd_moves_watch(r, &b->w);
	if (how != CMD_THERE)
		return how;
	b->w.before += r->moves;
	/* What goes to replicas in sync counts for the throttle as long as they are listed. */
	if ((copies && !cmd_throttle_unlist(&r->c, r->topic, r->topics))
	    || !cmd_admin_elect(&r->c, 0, r->move, (int32_t)r->moves, &e, &n))
		return unanswered(b);
	return cmd_watch_sleep(&b->w, 0) || b->w.after == 0 ? CMD_THERE : CMD_BROKEN_OFF;
}

/* --- the command */

static int
carry_out(struct balance *b)
{
	enum cmd_waited how = CMD_THERE;

	b->w = (struct cmd_watch){.id = -1, .after = b->steps, .after_bytes = b->bytes};
	cmd_watch_signals(&b->w);
	while (b->w.after > 0 && how == CMD_THERE)
		how = wave(b);
	cmd_watch_end(&b->w);
	if (how == CMD_BROKEN_OFF)
		(void)take_back(&b->r);
	int rc = cmd_moves_unthrottle(b->a, b->r.topic, b->arrivals > 0 ? b->r.topics : 0, false);
	if (how != CMD_THERE)
		return cmd_fail(b->a, "balancing stopped early; run the same command again to continue");
	if (b->passed > 0)
		return cmd_fail(b->a,
		    "%u partitions were skipped; run the same command again to make a new plan", b->passed);
	if (b->steps > 0)
		puts(b->topics == NULL ? "The cluster is balanced." : "The selected topics were moved as planned.");
	return rc;
}

/* The moves that are under way as a wave; the controller's own ones only if all is true. */
static bool
adopt(struct cmd_reassign *r, bool all)
{
	if (!wave_begin(r, 0))
		return false;
	r->move = rk_arena_get(&r->c.arena, r->nows, sizeof *r->move);
	r->topic = rk_arena_get(&r->c.arena, r->nows, sizeof *r->topic);
	for (uint32_t i = 0; i < r->nows; i++)
		if (all || !cmd_move_is_automatic(&r->now[i]))
			wave_add(r, r->now[i].topic, r->now[i].partition,
			    cmd_ids_without(&r->c.arena, r->now[i].to, r->now[i].removing));
	return true;
}

static int
cancel(struct cmd_reassign *r)
{
	if (r->nows > r->moves)
		printf("The controller's own moves continue (%u). To see them, or to pause further ones: rookery cluster moves %s\n",
		    r->nows - r->moves, cmd_bootstrap_options(r->a));
	return (r->moves > 0 && take_back(r) != 0) || cmd_moves_unthrottle(r->a, NULL, 0, true) != 0;
}

/* They may be somebody else's: they keep their throttle unless one is given, and a signal leaves them alone. */
static int
wait_for_moves(struct balance *b)
{
	struct cmd_reassign *r = &b->r;
	struct cmd_watch w = {.id = -1};
	uint32_t moves = r->moves;

	printf("Waiting for reassignments that are already in progress: %u.\n", moves);
	r->moves = 0; /* the throttle is for those that are under way */
	if (cmd_given(b->a, "throttle") && !cmd_reassign_throttle(r, b->throttle, true))
		return cmd_fail(b->a, "%s", r->c.why);
	r->moves = moves;
	enum cmd_waited how = cmd_moves_watch(r, &w);
	cmd_watch_end(&w);
	return how == CMD_GAVE_UP;
}

static void
with_configs(struct cmd_survey *s, void *arg)
{
	if (s == ((struct balance *)arg)->s)
		cmd_survey_configs(s);
}

static int
balance(struct balance *b)
{
	bool dry = cmd_given(b->a, "dry-run");
	int rc;

	if (!adopt(&b->r, !cmd_given(b->a, "cancel")))
		return cmd_fail(b->a, "%s", b->r.c.why);
	if (cmd_given(b->a, "cancel"))
		return cancel(&b->r);
	if (b->r.moves > 0 && !dry && (rc = wait_for_moves(b)) != 0)
		return rc;
	wave_end(&b->r);
	if (!cmd_survey_twice(b->two, b->a, SAMPLE_S, with_configs, b))
		return 1;
	if ((rc = plan(b)) != 0)
		return rc;
	tell(b);
	uint32_t few = tell_limits(b);
	if (dry)
		tell_steps(b);
	fflush(stdout);
	if (!cmd_layout_passes(&b->e, b->s, b->a, b->throttle))
		return 1;
	return !dry && (carry_out(b) != 0 || few > 0);
}

int
cmd_cluster_balance(const struct cmd_args *a)
{
	static const char *const plans[] = {"dry-run", "throttle", "topic", "min-replicas", "tolerance", "sample"};
	char why[300];

	for (uint32_t i = 0; i < rk_countof(plans) && cmd_given(a, "cancel"); i++)
		if (cmd_given(a, plans[i])) {
			snprintf(why, sizeof why, "argument --%s: not allowed with argument --cancel", plans[i]);
			return cmd_usage(a, why);
		}
	if (cmd_number(a, "throttle", THROTTLE) < 1000)
		return cmd_usage(a, "argument --throttle: must be at least 1000 (bytes per second)");
	if (cmd_number(a, "min-replicas", 1) < 1)
		return cmd_usage(a, "argument --min-replicas: must be at least 1");
	struct balance *b = rk_new(struct balance);
	b->a = b->r.a = a;
	b->s = &b->two[1];
	b->throttle = cmd_number(a, "throttle", THROTTLE);
	if (cmd_given(a, "topic"))
		b->topics = cmd_regex_topics(cmd_text(a, "topic"), why, sizeof why);
	int rc = cmd_given(a, "topic") && b->topics == NULL ? cmd_fail(a, "--topic: %s", why) : balance(b);
	if (b->topics != NULL)
		cmd_regex_free(b->topics);
	wave_end(&b->r);
	cmd_survey_free(&b->two[0]);
	cmd_survey_free(&b->two[1]);
	rk_mem_put(b);
	return rc;
}
