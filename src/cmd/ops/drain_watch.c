/* drain_watch.c - shows how far moves are: one line that is written again on a terminal, a line now
 * and then elsewhere.
 *
 * Each look is a client of its own: a wait of hours needs no memory for what it saw before, and a
 * broker that goes away meanwhile (the one asked, say) is not the end of the wait. */
#include <unistd.h>
#include "src/cmd/bootstrap.h"
#include "src/cmd/ops/drain.h"
#include "src/cmd/ops/survey.h"
#include "src/cmd/terminal.h"

/* HEARD_MS: by then a broker has heard of what the controller did. */
enum { FIRST_MS = 50, LOOK_MS = 1000, LINE_MS = 10000, HEARD_MS = 30000, ELECT_MS = 5000, PATIENCE_MS = 60000 };

struct look {
	uint32_t moved, leads; /* partitions that are where they shall be; that the broker leads */
	uint32_t moving;
	int64_t copied, whole; /* bytes there and to be there, of replicas that are new */
};

const char *
cmd_bytes(int64_t n, char to[24])
{
	static const char *const unit[] = {"B", "KB", "MB", "GB", "TB"};
	double v = (double)n;
	uint32_t u = 0;

	while (v >= 1000 && u + 1 < rk_countof(unit)) {
		v /= 1000;
		u++;
	}
	snprintf(to, 24, u == 0 ? "%.0f %s" : "%.1f %s", v, unit[u]);
	return to;
}

static void
weigh(struct look *l, struct cmd_places *places, const struct cmd_move *m,
    const struct cmd_part *p)
{
	const struct cmd_place *from = cmd_place_find(places, p->leader, m->topic, m->partition, false);
	int64_t whole = from == NULL ? 0 : from->size;

	for (int32_t i = 0; i < p->adding.len && p->moving; i++) {
		const struct cmd_place *to =
		    cmd_place_find(places, p->adding.at[i], m->topic, m->partition, false);
		l->whole += whole;
		l->copied += to == NULL ? 0 : rk_min(to->size, whole);
	}
}

/* Whether something is on its way to or from the broker. */
static bool
busy(const struct cmd_reassign *r, struct cmd_view *v, int32_t broker)
{
	for (uint32_t i = 0; i < r->moves; i++) {
		struct cmd_part *p = cmd_view_part(v, r->move[i].topic, r->move[i].partition);
		if (p != NULL && p->moving && (p->leader == broker || cmd_ids_has(p->adding, broker)))
			return true;
	}
	return false;
}

static bool
look(struct cmd_reassign *r, int32_t id, struct look *l, char *why, size_t size)
{
	struct cmd_client c;
	struct cmd_view v = {0};
	struct cmd_places places = {0};
	struct cmd_move *now;
	uint32_t nows;
	bool ok = cmd_client_from(&c, r->a);

	*l = (struct look){0};
	ok = ok && cmd_client_brokers(&c) && cmd_view_topics(&v, &c, r->topic, r->topics, 2000)
	     && cmd_admin_moves(&c, &now, &nows);
	if (ok)
		cmd_moves_mark(now, nows, &v);
	for (uint32_t i = 0; ok && i < c.brokers; i++)
		if (busy(r, &v, c.broker[i].id))
			(void)!cmd_view_places_of(&places, &c, c.broker[i].id, &v);
	for (uint32_t i = 0; ok && i < r->moves; i++) {
		struct cmd_move *m = &r->move[i];
		struct cmd_part *p = cmd_view_part(&v, m->topic, m->partition);
		/* A topic that was deleted meanwhile has nothing to be waited for. */
		l->moved += p == NULL || (!p->moving && cmd_ids_same(p->replicas, m->to));
		if (p == NULL)
			continue;
		l->moving += p->moving;
		l->leads += id >= 0 && p->leader == id;
		weigh(l, &places, m, p);
	}
	snprintf(why, size, "%s", ok ? "" : c.why);
	cmd_view_free(&v);
	cmd_places_free(&places);
	cmd_client_close(&c);
	return ok;
}

/* What is left, and how long it will take as it goes now. */
static void
line(const struct cmd_reassign *r, struct cmd_watch *w, const struct look *l, const struct look *first, int64_t ms)
{
	char done[24], all[24], rate[24];
	int64_t left = l->whole - l->copied;
	int64_t gone = (first->whole - first->copied) - left;
	int64_t each = ms > 2000 && gone > 0 ? gone * 1000 / ms : 0;
	bool last = l->moved == r->moves && l->leads == 0 && w->after == 0;

	w->open = isatty(STDOUT_FILENO);
	if (!w->open && !last && w->said_ms != 0 && cmd_now_ms() - w->said_ms < LINE_MS)
		return;
	w->said_ms = cmd_now_ms();
	cmd_terminal_control(stdout, w->open ? "\r\033[?7l" : "");
	printf("%u of %u partitions moved", w->before + l->moved, w->before + r->moves + w->after);
	if (w->id >= 0)
		printf(", %u still led by the broker", l->leads);
	if (l->whole > 0)
		printf("; copied %s of %s", cmd_bytes(l->copied, done), cmd_bytes(l->whole, all));
	if (each > 0 && !last)
		printf(", %s/s, about %" PRId64 " s to go", cmd_bytes(each, rate), (left + w->after_bytes) / each + 1);
	cmd_terminal_control(stdout, w->open ? "\033[K\033[?7h" : "\n"); /* a line that wraps could not be written again */
}

static void
end_line(struct cmd_watch *w)
{
	if (w->open)
		putchar('\n');
	w->open = false;
	fflush(stdout);
}

void
cmd_watch_signals(struct cmd_watch *w)
{
	static const int ending[] = {SIGINT, SIGTERM, SIGHUP};
	struct sigaction now;

	sigemptyset(&w->signals);
	for (uint32_t i = 0; i < rk_countof(ending); i++)
		if (sigaction(ending[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN) /* as under nohup */
			sigaddset(&w->signals, ending[i]);
	signal(SIGPIPE, SIG_IGN); /* a reader that has gone is no reason to leave a throttle behind */
	w->catches = sigprocmask(SIG_BLOCK, &w->signals, NULL) == 0;
}

bool
cmd_watch_sleep(struct cmd_watch *w, int64_t ms)
{
	struct timespec t = {ms / 1000, ms % 1000 * 1000000};

	if (!w->catches)
		sigemptyset(&w->signals);
	return sigtimedwait(&w->signals, NULL, &t) < 0;
}

void
cmd_watch_end(struct cmd_watch *w)
{
	end_line(w);
	while (!cmd_watch_sleep(w, 0))
		continue;
	sigprocmask(SIG_UNBLOCK, &w->signals, NULL);
	w->catches = false;
}

/* The command's own client: who it spoke to may be gone since. */
static bool
again(struct cmd_reassign *r)
{
	r->c.give_up_ms = 0;
	return cmd_client_reopen(&r->c, cmd_text(r->a, "bootstrap-server"));
}

static enum cmd_waited
ended(const struct cmd_reassign *r, struct cmd_watch *w, enum cmd_waited how, const char *why)
{
	end_line(w);
	cmd_fail(r->a, "%s%s", why, how == CMD_GAVE_UP ? "; the reassignments continue in the background" : "");
	return how;
}

enum cmd_waited
cmd_moves_watch(struct cmd_reassign *r, struct cmd_watch *w)
{
	int64_t began = cmd_now_ms(), heard = began, moved = began, elected = began;
	struct look l, first = {0};
	char why[600];

	for (int64_t ms = FIRST_MS; r->moves > 0; ms = rk_min(2 * ms, LOOK_MS)) {
		if (!cmd_watch_sleep(w, ms))
			return CMD_BROKEN_OFF;
		if (!look(r, w->id, &l, why, sizeof why)) {
			if (cmd_now_ms() - heard > PATIENCE_MS)
				return ended(r, w, CMD_GAVE_UP, why);
			continue;
		}
		heard = cmd_now_ms();
		first = l.whole > first.whole ? l : first;
		line(r, w, &l, &first, heard - began);
		if (l.moved == r->moves && l.leads == 0)
			return again(r) ? CMD_THERE : ended(r, w, CMD_GAVE_UP, r->c.why);
		moved = l.moving > 0 || l.moved == r->moves ? heard : moved;
		if (heard - moved > HEARD_MS)
			return ended(r, w, CMD_ELSEWHERE,
			    "another client cancelled or changed some of the reassignments");
		/* Leaderships that were not given away at once (nobody in sync then) are asked for again. */
		if (l.leads > 0 && heard - elected > ELECT_MS) {
			struct cmd_elected *e;
			uint32_t n;
			(void)!(again(r) && cmd_admin_elect(&r->c, 0, r->move, (int32_t)r->moves, &e, &n));
			elected = cmd_now_ms();
		}
	}
	return CMD_THERE;
}

int
cmd_moves_unthrottle(const struct cmd_args *a, const struct rk_str *own, uint32_t owns, bool all)
{
	struct cmd_survey s;
	bool any = false, ok = cmd_survey_take(&s, a);
	uint32_t moves = 0;

	for (uint32_t i = 0; i < s.moves; i++)
		moves += !cmd_move_is_automatic(&s.move[i]);
	if (ok && s.no_moves != NULL)
		ok = cmd_client_fail(&s.c, RK_UNKNOWN_SERVER_ERROR, "%s", s.no_moves);
	if (ok && moves == 0) {
		cmd_survey_configs(&s);
		s.c.give_up_ms = cmd_now_ms() + PATIENCE_MS; /* a change waits for a controller, as a look does not */
		ok = cmd_survey_unthrottle(&s, own, owns, all, &any);
	}
	if (!ok)
		cmd_fail(a, "a replication throttle may remain: %s. To remove it: rookery cluster balance --cancel %s", s.c.why,
		    cmd_bootstrap_options(a));
	else if (moves > 0)
		printf("Reassignments are still in progress (%u), so the throttle remains; run the same command later "
		    "to remove it.\n", moves);
	else if (any)
		puts("The throttle was removed.");
	cmd_survey_free(&s);
	return !ok;
}
