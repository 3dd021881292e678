/* doctor.c - rookery cluster doctor: looks for an outage, surveys the cluster twice, and runs the checks. */
#include "src/cmd/bootstrap.h"
#include "src/cmd/ops/doctor.h"

enum { SAMPLE_S = 10, SOME = 3, NOT_KNOWN = 2 };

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
cmd_doctor_or_replace(struct cmd_doctor *d, int32_t id)
{
	static const char price[] = "if the node is permanently lost, and a new one takes its ID";

	if (cmd_given(d->a, "bootstrap-controller"))
		cmd_doctor_on(d, rk_lit("any host"), "rookery cluster replace %d --bootstrap-server BROKER  # %s", id, price);
	else
		cmd_doctor_or(d, price, "cluster replace %d", id);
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
		for (k = 0; k < CMD_CHECKS && strcmp(word[i], checks[k].name) != 0;)
			k++;
		*bits |= 1u << k;
		if (k < CMD_CHECKS)
			continue;
		int len = snprintf(line, sizeof line,
		    "argument --%s: unknown check '%.60s'; the checks are", option, word[i]);
		for (k = 0; k < CMD_CHECKS; k++)
			len += snprintf(line + len, sizeof line - (size_t)len, " %s", checks[k].name);
		good = cmd_usage(a, line) == 0;
	}
	rk_arena_free(&arena);
	return good;
}

static void
begin_check(struct cmd_doctor *d, uint32_t check)
{
	d->check = checks[check].name;
	d->critical = check == CMD_CHECK_brokers || check == CMD_CHECK_quorum || check == CMD_CHECK_replicas;
}

static void
print_cause(const struct cmd_cause *c, void *arg)
{
	struct cmd_doctor *d = arg;

	for (uint32_t i = 0; i < CMD_CHECKS; i++) {
		if (strcmp(checks[i].name, c->check) != 0 || (d->wanted & 1u << i) == 0 || !cmd_doctor_once(d, "%s", c->key))
			continue;
		begin_check(d, i);
		d->critical = true;
		cmd_doctor_found(d, "%s", c->text);
		for (uint32_t k = 0; k < c->steps; k++)
			cmd_doctor_on(d, rk_str_of(c->step[k].host), "%s", c->step[k].text);
		if (c->may_be_lost >= 0)
			cmd_doctor_or_replace(d, c->may_be_lost);
		cmd_doctor_end_check(d);
	}
}

static bool
has_controllers(const struct cmd_doctor *d)
{
	return cmd_given(d->a, "bootstrap-controller");
}

static void
use_survey(struct cmd_doctor *d, struct cmd_survey *s)
{
	d->before = d->now != NULL ? d->now : s;
	d->now = s;
	d->arena = &s->c.arena;
	d->connect = cmd_bootstrap_options(d->a);
}

/* Takes one sample, and reports what is certain without a second one. False: the reason has been printed. */
static bool
sample(struct cmd_doctor *d, struct cmd_triage *t, struct cmd_survey *s, const struct cmd_triage *previous)
{
	if (!cmd_triage_run(t, d->a, (struct cmd_triage_options){.previous = previous, .on_cause = print_cause, .arg = d,
	    .certificates = previous == NULL && (d->wanted & 1u << CMD_CHECK_certificates)}))
		return cmd_fail(d->a, "%s", t->why) == 0;
	if (!cmd_survey_take_after(s, d->a, t))
		return cmd_fail(d->a, "%s", s->c.why) == 0;
	d->triage = t;
	use_survey(d, s);
	begin_check(d, CMD_CHECK_quorum);
	if (t->unverified != NULL && (d->wanted & 1u << CMD_CHECK_quorum) && cmd_doctor_once(d, "unverified"))
		cmd_doctor_unseen(d, "%s", t->unverified);
	if (t->controllers)
		return true;
	begin_check(d, CMD_CHECK_brokers);
	if (d->wanted & 1u << CMD_CHECK_brokers)
		cmd_doctor_fenced(d);
	cmd_doctor_end_check(d);
	cmd_survey_configs(s);
	if (d->wanted & (1u << CMD_CHECK_clocks | 1u << CMD_CHECK_certificates | 1u << CMD_CHECK_clients))
		cmd_survey_metrics(s);
	if (d->wanted & 1u << CMD_CHECK_groups)
		cmd_survey_groups(s, previous != NULL || cmd_number(d->a, "sample", SAMPLE_S) == 0 ? CMD_DOCTOR_IDLE_MAX : 0);
	bool mirror_states = d->wanted & (1u << CMD_CHECK_mirrors | 1u << CMD_CHECK_disks);
	if (mirror_states || d->wanted & (1u << CMD_CHECK_transactions | 1u << CMD_CHECK_rules))
		cmd_doctor_sample_mirrors(s, mirror_states);
	if (d->wanted & 1u << CMD_CHECK_tiering)
		cmd_doctor_sample_tiering(s);
	return true;
}

static void
examine(struct cmd_doctor *d)
{
	for (uint32_t i = 0; i < CMD_CHECKS; i++) {
		if ((d->wanted & 1u << i) == 0)
			continue;
		begin_check(d, i);
		cmd_survey_recover(d->now);
		if (has_controllers(d) && i != CMD_CHECK_quorum && i != CMD_CHECK_problems && i != CMD_CHECK_versions)
			cmd_doctor_unseen(d, "%s --bootstrap-server", i == CMD_CHECK_disks || i == CMD_CHECK_certificates
			    ? "all but an outage: the full check needs" : "this check needs");
		else
			checks[i].run(d);
		cmd_doctor_end_check(d);
	}
}

int
cmd_doctor_run(const struct cmd_args *a, FILE *out, FILE *notes, bool json)
{
	struct cmd_survey survey[2] = {0};
	struct cmd_triage triage[2] = {0};
	struct cmd_doctor d = {.a = a, .wanted = (1u << CMD_CHECKS) - 1, .out = out, .notes = notes, .json = json};
	int64_t seconds = cmd_number(a, "sample", SAMPLE_S);
	uint32_t skip = 0;

	if (!named(a, "only", &d.wanted) || !named(a, "skip", &skip))
		return NOT_KNOWN;
	if (cmd_number(a, "stuck", 0) < 1) {
		cmd_usage(a, "argument --stuck: must be at least 1");
		return NOT_KNOWN;
	}
	d.wanted &= ~skip;
	bool good = sample(&d, &triage[0], &survey[0], NULL);
	if (good && seconds > 0 && !triage[0].controllers) {
		cmd_survey_pause(seconds);
		good = sample(&d, &triage[1], &survey[1], &triage[0]);
		cmd_survey_rates(&survey[1], &survey[0]);
	}
	if (good)
		examine(&d);
	for (int i = 0; i < 2; i++) {
		cmd_survey_free(&survey[i]);
		cmd_triage_free(&triage[i]);
	}
	cmd_props_free(&d.reported);
	return good ? d.found > 0 : NOT_KNOWN;
}
