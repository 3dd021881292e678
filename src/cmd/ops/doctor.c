/* doctor.c - rookery cluster doctor: surveys the cluster twice, runs the checks, and prints what they find. */
#include <unistd.h>
#include "src/cmd/ops/doctor.h"

enum { SAMPLE_S = 10, SHOWN = 20, SOME = 3, NOT_KNOWN = 2 };

enum {
#define CHECK(name, text) IS_##name,
#include "src/cmd/ops/doctor.tbl"
#undef CHECK
	CHECKS
};
static const struct {
	const char *name;
	void (*run)(struct cmd_doctor *);
} checks[] = {
#define CHECK(name, text) {#name, cmd_doctor_##name},
#include "src/cmd/ops/doctor.tbl"
#undef CHECK
};

/* --- words */

void
cmd_some_add(struct rk_arena *a, struct cmd_some *s, struct rk_str name, int32_t partition)
{
	if (s->count++ < SOME)
		s->text = rk_arena_print(a, partition < 0 ? "%s%s%.*s" : "%s%s%.*s-%d", s->count == 1 ? "" : s->text,
		    s->count == 1 ? "" : ", ", name.len, name.at, partition).at;
}

const char *
cmd_some_text(struct rk_arena *a, const struct cmd_some *s)
{
	rk_assert(s->count > 0);
	return s->count <= SOME ? s->text : rk_arena_print(a, "%s and %u more", s->text, s->count - SOME).at;
}

/* Names come from clients: none of them moves the cursor, or begins a line that reads as a mend. */
static void rk_format(2, 0)
put(FILE *f, const char *fmt, va_list ap)
{
	char *text;

	if (vasprintf(&text, fmt, ap) < 0)
		return;
	rk_mask_unprintable(text);
	fputs(text, f);
	free(text);
}
#define PUT(f, fmt)                  \
	do {                         \
		va_list ap;          \
		va_start(ap, fmt);   \
		put(f, fmt, ap);     \
		va_end(ap);          \
	} while (0)

static void rk_format(1, 2)
say(const char *fmt, ...)
{
	PUT(stdout, fmt);
}

void
cmd_doctor_found(struct cmd_doctor *d, const char *fmt, ...)
{
	d->found++;
	d->hushed = ++d->of_check > SHOWN && isatty(STDOUT_FILENO);
	if (d->hushed)
		return;
	printf("%s: ", d->check);
	PUT(stdout, fmt);
	putchar('\n');
}

void
cmd_doctor_mend(struct cmd_doctor *d, const char *fmt, ...)
{
	if (d->hushed)
		return;
	fputs("  fix: rookery ", stdout);
	PUT(stdout, fmt);
	printf(" %s\n", d->connect);
}

void
cmd_doctor_or(struct cmd_doctor *d, const char *price, const char *fmt, ...)
{
	if (d->hushed)
		return;
	fputs("  or: rookery ", stdout);
	PUT(stdout, fmt);
	printf(" %s  # %s\n", d->connect, price);
}

void
cmd_doctor_on(struct cmd_doctor *d, struct rk_str host, const char *fmt, ...)
{
	if (d->hushed)
		return;
	host = host.len > 0 ? host : rk_lit("its host");
	say("  on %.*s: ", host.len, host.at);
	PUT(stdout, fmt);
	putchar('\n');
}

/* True if a command of this kind could give the broker a replica, or the leadership of a partition. */
static bool
could_gain(const struct cmd_survey *s, int32_t id, enum cmd_placing kind)
{
	for (uint32_t i = 0; i < s->logs && kind != CMD_REASSIGNS; i++) {
		const struct cmd_part *p = s->log[i].part;
		if (kind == CMD_ELECTS_UNCLEAN ? p->leader < 0 && cmd_ids_has(p->replicas, id)
					       : p->replicas.len > 0 && p->replicas.at[0] == id)
			return true;
	}
	return kind == CMD_REASSIGNS;
}

bool
cmd_doctor_may_place(struct cmd_doctor *d, enum cmd_placing kind)
{
	const struct cmd_survey *s = d->now;

	/* The controller passes over fenced brokers, but it does not know that clients cannot reach an unfenced one. */
	for (const struct cmd_site *b = s->site; b < s->site + s->sites; b++)
		if (b->why != NULL && could_gain(s, b->id, kind)) {
			cmd_doctor_on(d, rk_arena_print(d->arena, "the host of broker %d", b->id),
			    "make the broker reachable before any %s, then run doctor again",
			    kind == CMD_REASSIGNS ? "reassignment" : "leader election");
			return false;
		}
	return true;
}

void
cmd_doctor_unseen(struct cmd_doctor *d, const char *fmt, ...)
{
	fflush(stdout);
	fprintf(stderr, "not looked at: %s: ", d->check);
	PUT(stderr, fmt);
	fputc('\n', stderr);
}

/* --- the command */

/* The checks that an option names, a bit each. False: said. */
static bool
named(const struct cmd_args *a, const char *option, uint32_t *bits)
{
	struct rk_arena arena;
	char **word, line[400];
	bool good = true;

	if (!cmd_given(a, option))
		return true;
	rk_arena_init(&arena, 16 << 20);
	*bits = 0;
	for (uint32_t n = cmd_split(&arena, cmd_text(a, option), ',', &word), i = 0, k; i < n && good; i++) {
		for (k = 0; k < CHECKS && strcmp(word[i], checks[k].name) != 0;)
			k++;
		*bits |= 1u << k;
		if (k < CHECKS)
			continue;
		int len = snprintf(line, sizeof line,
		    "argument --%s: unknown check '%.60s'; the checks are", option, word[i]);
		for (k = 0; k < CHECKS; k++)
			len += snprintf(line + len, sizeof line - (size_t)len, " %s", checks[k].name);
		good = cmd_usage(a, line) == 0;
	}
	rk_arena_free(&arena);
	return good;
}

static void
gather(struct cmd_survey *s, void *arg)
{
	uint32_t wanted = *(uint32_t *)arg;

	cmd_survey_configs(s);
	if (wanted & (1u << IS_clocks | 1u << IS_certificates | 1u << IS_clients))
		cmd_survey_metrics(s);
	if (wanted & 1u << IS_groups)
		cmd_survey_groups(s, false);
}

static const char *
connect_options(struct cmd_doctor *d)
{
	const char *file = cmd_text(d->a, cmd_given(d->a, "config") ? "config" : "command-config");

	return rk_arena_print(d->arena, "--bootstrap-server %s%s%s",
	    rk_shell_word(d->arena, rk_str_of(cmd_text(d->a, "bootstrap-server"))), file == NULL ? "" : " --command-config ",
	    file == NULL ? "" : rk_shell_word(d->arena, rk_str_of(file))).at;
}

static void
examine(struct cmd_doctor *d, uint32_t wanted)
{
	d->arena = &d->now->c.arena;
	d->connect = connect_options(d);
	for (uint32_t i = 0; i < CHECKS; i++) {
		if ((wanted & 1u << i) == 0)
			continue;
		d->check = checks[i].name;
		d->of_check = 0;
		d->hushed = false;
		cmd_survey_recover(d->now);
		checks[i].run(d);
		if (d->hushed)
			printf("%s: and %u more; redirect the output to a file or pipe to see all\n", d->check,
			    d->of_check - SHOWN);
		fflush(stdout);
	}
}

int
cmd_cluster_doctor(const struct cmd_args *a)
{
	struct cmd_survey two[2] = {0};
	struct cmd_doctor d = {.a = a, .now = &two[1]};
	uint32_t only = (1u << CHECKS) - 1, skip = 0;
	int rc = NOT_KNOWN;

	if (!named(a, "only", &only) || !named(a, "skip", &skip))
		return NOT_KNOWN;
	if (cmd_number(a, "stuck", 0) < 1) {
		cmd_usage(a, "argument --stuck: must be at least 1");
		return NOT_KNOWN;
	}
	only &= ~skip;
	if (cmd_survey_twice(two, a, SAMPLE_S, true, gather, &only)) {
		d.before = two[0].at_ms == 0 ? d.now : &two[0];
		examine(&d, only);
		rc = d.found > 0;
	}
	cmd_survey_free(&two[0]);
	cmd_survey_free(&two[1]);
	return rc;
}
