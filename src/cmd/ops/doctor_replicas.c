/* doctor_replicas.c - the doctor's checks of who is there and what lies where: brokers, quorum, replicas, racks,
 * balance. */
#include "protocol/gen/describe_quorum.h"
#include "src/cmd/ops/doctor.h"
#include "src/cmd/ops/drain.h"
#include "src/cmd/ops/layout.h"

enum { PERCENT = 25 };

static bool
is_up(const struct cmd_site *b)
{
	return !b->fenced && b->why == NULL;
}

/* True if the broker sends heartbeats, but was unreachable at its advertised address in both samples. A broker that
 * became unreachable between the samples has more likely stopped, and is not fenced yet. */
static bool
has_bad_address(const struct cmd_doctor *d, const struct cmd_site *b)
{
	const struct cmd_site *then = cmd_survey_site(d->before, b->id);

	return b->unreachable && (then == NULL || !is_up(then));
}

/* Prints how to bring back a broker that is not up. A wrong advertised address does not name the broker's host. */
static void
advise_recovery(struct cmd_doctor *d, const struct cmd_site *b)
{
	if (b->diagnosis != NULL) {
		cmd_doctor_on(d, rk_str_of(b->diagnosis->step[0].host), "%s", b->diagnosis->step[0].text);
		return;
	}
	if (!has_bad_address(d, b)) {
		cmd_doctor_on(d, b->host, CMD_RESTART);
		return;
	}
	cmd_doctor_on(d, rk_arena_print(d->arena, "the host of broker %d", b->id),
	    "check advertised.listeners in " CMD_PROPERTIES ": clients must be able to reach %s. If the "
	    "address is correct, check that the broker is still running, and check DNS, firewalls and TLS",
	    cmd_triage_address(d->arena, b->host, b->port));
}

/* True if an available broker has no replica of the partition yet. */
static bool
has_target(const struct cmd_survey *s, const struct cmd_part *p)
{
	for (const struct cmd_site *b = s->site; b < s->site + s->sites; b++)
		if (is_up(b) && !b->cordoned && !cmd_ids_has(p->replicas, b->id))
			return true;
	return false;
}

static void
report_down(struct cmd_doctor *d, const struct cmd_site *b)
{
	const struct cmd_survey *s = d->now;
	uint32_t holds = 0;
	bool movable = false;

	for (uint32_t i = 0; i < s->logs; i++) {
		const struct cmd_part *p = s->log[i].part;
		if (!cmd_ids_has(p->replicas, b->id))
			continue;
		holds++;
		movable = movable || (p->leader >= 0 && has_target(s, p)); /* a new replica is copied from the leader */
	}
	cmd_doctor_found(d, "broker %d is down; replicas on it: %u", b->id, holds);
	advise_recovery(d, b);
	cmd_doctor_or_replace(d, b->id);
	if (holds == 0)
		cmd_doctor_or(d, "if the broker is permanently lost, and is not replaced", "cluster unregister --id %d", b->id);
	else if (movable && cmd_doctor_may_place(d, CMD_REASSIGNS))
		cmd_doctor_or(d, "if the broker is permanently lost, and is not replaced", "cluster drain %d --wait", b->id);
}

/* For a broker that is not fenced and did not respond. */
static void
report_unreachable(struct cmd_doctor *d, const struct cmd_site *b)
{
	/* A stopped broker is fenced only after its session has expired, and only by an active controller. */
	bool may_have_stopped = d->before == d->now || d->now->controller_wait_ms > 0;

	if (!b->unreachable)
		cmd_doctor_found(d, "broker %d is not fenced, but does not respond: %s", b->id, b->why);
	else
		cmd_doctor_found(d, "broker %d is not fenced, but its advertised address %s is unreachable (%s)%s",
		    b->id, cmd_triage_address(d->arena, b->host, b->port), b->cause,
		    !has_bad_address(d, b) ? ": it has probably just stopped"
		    : may_have_stopped ? ": either the broker has stopped, or advertised.listeners is wrong" : "");
	advise_recovery(d, b);
}

void
cmd_doctor_fenced(struct cmd_doctor *d)
{
	for (uint32_t i = 0; i < d->now->sites; i++)
		if (d->now->site[i].fenced && cmd_doctor_once(d, "down %d", d->now->site[i].id))
			report_down(d, &d->now->site[i]);
}

void
cmd_doctor_brokers(struct cmd_doctor *d)
{
	const struct cmd_survey *s = d->now;

	cmd_doctor_fenced(d);
	for (const struct cmd_site *b = s->site; b < s->site + s->sites; b++)
		if (b->why != NULL && cmd_doctor_once(d, "broker %d", b->id))
			report_unreachable(d, b);
	cmd_doctor_cordoned(d);
}

static struct rk_str
voter_host(const struct cmd_survey *s, const struct kp_describe_quorum_res *res, int32_t id)
{
	const struct cmd_site *b = cmd_survey_site(s, id);

	for (int32_t i = 0; i < res->nodes.len; i++)
		if (res->nodes.at[i].node_id == id && res->nodes.at[i].listeners.len > 0)
			return res->nodes.at[i].listeners.at[0].host;
	return b == NULL ? RK_STR_NULL : b->host;
}

/* A voter that was formatted again has a new directory ID, so it fetches as an observer. */
static bool
fetches_as_observer(const struct kp_describe_quorum_res_topics_partitions *q, int32_t voter, int64_t now)
{
	int64_t since = rk_max(q->current_voters.at[voter].last_fetch_timestamp, now - CMD_BEHIND_MS);

	if (rk_uuid_zero(q->current_voters.at[voter].replica_directory_id))
		return false;
	for (int32_t i = 0; i < q->observers.len; i++)
		if (q->observers.at[i].replica_id == q->current_voters.at[voter].replica_id
		    && q->observers.at[i].last_fetch_timestamp > since)
			return true;
	return false;
}

void
cmd_doctor_quorum(struct cmd_doctor *d)
{
	struct cmd_client *c = &d->now->c;
	struct kp_describe_quorum_res res;

	if (!cmd_survey_quorum(d->now, &res)) {
		if (!rk_err_retriable(c->err)) {
			cmd_doctor_unseen(d, "%s", c->why);
			return;
		}
		bool late = d->now->controller_wait_ms > 0;
		if (cmd_doctor_once(d, "quorum")) { /* the leader was lost after the triage */
			cmd_doctor_found(d, "the metadata quorum has no leader, or the broker cannot reach it, so topics, "
			    "configs and partition leaders cannot change (%s%s)", late ? c->why : rk_err_name(c->err),
			    late ? "; to wait longer, set request.timeout.ms in the --command-config file" : "");
			cmd_doctor_on(d, rk_lit("each controller that is down"), CMD_RESTART);
		}
		if (late)
			cmd_doctor_unseen(d, "the lag of the voters: %s", c->why);
		return;
	}
	const struct kp_describe_quorum_res_topics_partitions *q = &res.topics.at[0].partitions.at[0];
	int64_t now = cmd_quorum_clock(q);
	for (int32_t i = 0; i < q->current_voters.len; i++) {
		int32_t id = q->current_voters.at[i].replica_id;
		int64_t last = q->current_voters.at[i].last_caught_up_timestamp;
		if (last >= now - CMD_BEHIND_MS || !cmd_doctor_once(d, "voter %d", id))
			continue;
		if (last < 0)
			cmd_doctor_found(d,
			    "voter %d, one of %d, has not caught up since controller %d became the leader", id,
			    q->current_voters.len, q->leader_id);
		else
			cmd_doctor_found(d, "voter %d, one of %d, is %" PRId64 " s behind", id, q->current_voters.len,
			    (now - last) / 1000);
		const struct cmd_site *b = cmd_survey_site(d->now, id);
		if (fetches_as_observer(q, i, now)) { /* a restart would not change that */
			cmd_doctor_mend(d, "cluster replace %d", id);
			continue;
		}
		if (b != NULL && b->diagnosis != NULL)
			advise_recovery(d, b);
		else
			cmd_doctor_on(d, voter_host(d->now, &res, id), CMD_RESTART);
		cmd_doctor_or_replace(d, id);
	}
}

/* --- replicas */

/* What waits for one broker. */
struct missed {
	struct cmd_some dead, behind;
	uint32_t refuse;
	bool eligible; /* it is in an ELR, so DeleteRecords waits for it */
	bool throttled;
	const struct cmd_site *bad_leader; /* leads a partition in behind, and is at fault itself */
	const struct cmd_log *unclean; /* one without a leader that has a replica on a broker that is up */
};

/* The replica that the metadata alone would elect. */
static int32_t
last_good(const struct cmd_part *p)
{
	return p->isr.len > 0 ? p->isr.at[0] : p->elr.len > 0 ? p->elr.at[0] : p->last_elr.len > 0 ? p->last_elr.at[0]
												   : p->replicas.at[0];
}

/* The broker that a partition without a leader waits for, an eligible one if possible. NULL: all are up. */
static const struct cmd_site *
awaited(const struct cmd_survey *s, const struct cmd_part *p)
{
	const struct cmd_site *found = NULL;

	for (int32_t i = 0; i < p->replicas.len; i++) {
		const struct cmd_site *b = cmd_survey_site(s, p->replicas.at[i]);
		if (!is_up(b) && (found == NULL || b->id == last_good(p) || cmd_ids_has(p->isr, b->id) || cmd_ids_has(p->elr, b->id)))
			found = b;
	}
	return found;
}

static void
miss(struct cmd_doctor *d, const struct cmd_log *l, const struct cmd_part *then, struct missed *of,
    struct cmd_some *undecided)
{
	const struct cmd_survey *s = d->now;
	const struct cmd_part *p = l->part;
	int64_t need = cmd_setting_number(cmd_topic_config(s, l->topic, "min.insync.replicas"), 1);

	if (p->leader < 0 && then->leader < 0 && p->replicas.len > 0
	    && !cmd_doctor_has_problem(d, "replica_", last_good(p), l->topic->name, p->index)) {
		const struct cmd_site *b = p->replicas.len > 1 ? awaited(s, p) : cmd_survey_site(s, p->replicas.at[0]);
		cmd_some_add(d->arena, b == NULL ? undecided : &of[b - s->site].dead, l->topic->name, p->index);
		for (int32_t i = 0; b != NULL && i < p->replicas.len; i++)
			if (p->replicas.at[i] != b->id && is_up(cmd_survey_site(s, p->replicas.at[i])))
				of[b - s->site].unclean = l;
	}
	for (int32_t i = 0; i < p->replicas.len && p->leader >= 0; i++) {
		int32_t id = p->replicas.at[i];
		const struct cmd_site *b = cmd_survey_site(s, id);
		struct missed *m = &of[b - s->site];
		/* One that is being added is behind by its nature. */
		if (cmd_ids_has(p->isr, id) || cmd_ids_has(p->adding, id)
		    || (!b->fenced && (cmd_ids_has(then->isr, id) || !cmd_ids_has(then->replicas, id)))
		    || cmd_doctor_has_problem(d, "replica_", id, l->topic->name, p->index))
			continue;
		cmd_some_add(d->arena, &m->behind, l->topic->name, p->index);
		const struct cmd_site *leader = cmd_survey_site(s, p->leader);
		if (leader != NULL && (leader->why != NULL || leader->diagnosis != NULL))
			m->bad_leader = leader;
		m->refuse += p->isr.len < rk_min(need, p->replicas.len);
		m->eligible = m->eligible || cmd_ids_has(p->elr, id);
		m->throttled = m->throttled || cmd_topic_throttled(s, l->topic) != CMD_FREE;
	}
}

static void
tell_missed(struct cmd_doctor *d, const struct cmd_site *b, const struct missed *m)
{
	const char *state = !b->fenced ? "" : b->diagnosis != NULL ? ", which is fenced" : ", which is down";
	bool held = m->throttled && is_up(b) && d->now->moves == 0 && d->now->no_moves == NULL;

	if (m->dead.count > 0) {
		cmd_doctor_found(d, "offline partitions (no leader), waiting for broker %d%s: %s",
		    b->id, state, cmd_some_text(d->arena, &m->dead));
		advise_recovery(d, b);
		if (m->unclean != NULL && cmd_doctor_may_place(d, CMD_ELECTS_UNCLEAN))
			cmd_doctor_or(d, "loses the records that only the unavailable replicas have",
			    "leader-election --election-type unclean --all-topic-partitions");
	}
	if (m->behind.count == 0)
		return;
	cmd_doctor_found(d, "under-replicated partitions, out of sync on broker %d%s: %s%s%s", b->id, held
	    ? ", slowed by a replication throttle" : state,
	    cmd_some_text(d->arena, &m->behind),
	    m->refuse == 0 ? "" : rk_arena_print(d->arena,
	    "; %u of them are below min.insync.replicas and reject acks=all writes", m->refuse).at,
	    m->eligible ? "; DeleteRecords waits for this broker, because it could be elected" : "");
	if (held)
		cmd_doctor_mend(d, "cluster balance --cancel");
	else if (is_up(b) && b->diagnosis == NULL && m->bad_leader != NULL)
		cmd_doctor_on(d, rk_arena_print(d->arena, "the host of broker %d", m->bad_leader->id),
		    "fix this broker first: broker %d replicates from it", b->id);
	else if (is_up(b) && b->diagnosis == NULL)
		cmd_doctor_on(d, b->host, CMD_RESTART "  # unless it has just started, and is catching up");
	else
		advise_recovery(d, b);
}

void
cmd_doctor_replicas(struct cmd_doctor *d)
{
	const struct cmd_survey *s = d->now;
	struct missed *of = rk_arena_get(d->arena, s->sites, sizeof *of);
	struct cmd_some undecided = { 0 };

	if (s->no_moves != NULL)
		cmd_doctor_unseen(d, "whether out-of-sync replicas are being reassigned: %s", s->no_moves);
	for (uint32_t i = 0; i < s->logs; i++) {
		const struct cmd_log *l = &s->log[i], *then = cmd_survey_log(d->before, l->topic->name, l->part->index);
		if (then != NULL)
			miss(d, l, then->part, of, &undecided);
	}
	for (uint32_t i = 0; i < s->sites; i++)
		tell_missed(d, &s->site[i], &of[i]);
	if (undecided.count == 0)
		return;
	cmd_doctor_found(d, "offline partitions (no leader) whose brokers all run, but no replica is known to have all "
	    "committed records and deletions: %s", cmd_some_text(d->arena, &undecided));
	cmd_doctor_on(d, rk_lit("the active controller"), "search its log for \"has no leader\", which names the replica and "
	    "the cause; see \"A partition has no leader\" in doc/recovery.md");
	if (cmd_doctor_may_place(d, CMD_ELECTS_UNCLEAN))
		cmd_doctor_or(d, "can lose records, or bring deleted ones back",
		    "leader-election --election-type unclean --all-topic-partitions");
}

/* --- min.insync.racks, and topics that would not survive a rack's loss.
 *
 * A partition that rejects writes now is a finding. A risk is a note, because it can be a deliberate choice: with two
 * racks, no setting keeps both the records and the writes. */

enum risk { OFFLINE, LOSES_RECORDS, REJECTS_WRITES, RISKS };

static const struct {
	const char *effect, *advice;
} risks[RISKS] = {
	[OFFLINE] = {"would take these topics offline", "Assign replicas in more racks"},
	[LOSES_RECORDS] = {"could lose acknowledged records of these topics", "Set min.insync.racks=2 on them"},
	[REJECTS_WRITES] = {"would stop acks=all writes to these topics",
	    "The replicas in the other racks cannot meet min.insync.replicas or min.insync.racks"},
};

struct rack_report {
	struct cmd_doctor *d;
	struct cmd_node *node;
	struct cmd_some users, unmeetable, under_min, at_risk[RISKS];
};

static struct cmd_racks
racks_of(const struct rack_report *r, struct cmd_ids ids)
{
	return cmd_racks_of(r->node, r->d->now->sites, ids, -1);
}

static void
check_minimum(struct rack_report *r, const struct cmd_topic *t, const struct cmd_part *p, int64_t min_racks)
{
	const struct cmd_log *then = cmd_survey_log(r->d->before, t->name, p->index);

	if (racks_of(r, p->replicas).count < min_racks)
		cmd_some_add(r->d->arena, &r->unmeetable, t->name, p->index);
	else if (p->leader >= 0 && racks_of(r, p->isr).count < min_racks && then != NULL
	    && racks_of(r, then->part->isr).count < min_racks)
		cmd_some_add(r->d->arena, &r->under_min, t->name, p->index);
}

/* The worst effect of losing one rack; RISKS: none. */
static enum risk
risk_of(const struct rack_report *r, const struct cmd_part *p, int64_t min_isr, int64_t min_racks)
{
	struct cmd_racks racks = racks_of(r, p->replicas);
	int64_t left = p->replicas.len - racks.largest, needed = rk_min(min_isr, p->replicas.len);

	if (left == 0)
		return OFFLINE;
	if (min_racks == 1 && racks.largest >= needed)
		return LOSES_RECORDS;
	return left < needed || (min_racks > 1 && racks.count <= min_racks) ? REJECTS_WRITES : RISKS;
}

static void
check_topic(struct rack_report *r, const struct cmd_topic *t)
{
	int64_t min_isr = cmd_setting_number(cmd_topic_config(r->d->now, t, "min.insync.replicas"), 0);
	int64_t min_racks = cmd_setting_number(cmd_topic_config(r->d->now, t, "min.insync.racks"), 1);
	enum risk worst = RISKS;

	if (min_isr == 0) /* its configs are unknown */
		return;
	if (min_racks > 1)
		cmd_some_add(r->d->arena, &r->users, t->name, -1);
	for (uint32_t i = 0; i < t->parts; i++) {
		if (min_racks > 1)
			check_minimum(r, t, &t->part[i], min_racks);
		worst = (enum risk)rk_min(worst, risk_of(r, &t->part[i], min_isr, min_racks));
	}
	if (worst != RISKS)
		cmd_some_add(r->d->arena, &r->at_risk[worst], t->name, -1);
}

static void
print_findings(const struct rack_report *r)
{
	struct cmd_doctor *d = r->d;

	if (r->unmeetable.count > 0) {
		cmd_doctor_found(d, "the replicas span fewer racks than min.insync.racks, so acks=all writes always fail: %s",
		    cmd_some_text(d->arena, &r->unmeetable));
		cmd_doctor_on(d, rk_lit("any host"), "assign replicas in more racks (rookery reassign-partitions), or lower "
		    "min.insync.racks (rookery configs). A broker without broker.rack is in no rack");
	}
	if (r->under_min.count > 0) {
		cmd_doctor_found(d, "the in-sync replicas span fewer racks than min.insync.racks, so acks=all writes fail: %s",
		    cmd_some_text(d->arena, &r->under_min));
		cmd_doctor_on(d, rk_lit("each broker that is out of sync"), CMD_RESTART);
	}
}

static void
warn_of_kafka(struct cmd_doctor *d, const struct cmd_some *topics)
{
	cmd_doctor_note(d, "Apache Kafka nodes ignore min.insync.racks, which these topics use: %s",
	    cmd_some_text(d->arena, topics));
	for (const struct cmd_site *b = d->now->site; b < d->now->site + d->now->sites; b++)
		if (b->configs != NULL && cmd_site_config(b, "log.write.caching").value.len < 0) {
			cmd_doctor_found(d, "broker %d runs Apache Kafka, which ignores min.insync.racks when it leads", b->id);
			cmd_doctor_on(d, b->host, "migrate this broker to rookery");
		}
}

static void
check_rack_loss(struct cmd_doctor *d)
{
	const struct cmd_survey *s = d->now;
	struct rack_report r = {.d = d, .node = rk_arena_get(d->arena, s->sites, sizeof *r.node)};
	int32_t *all = rk_arena_get(d->arena, s->sites, sizeof *all);

	for (uint32_t i = 0; i < s->sites; i++) {
		r.node[i] = (struct cmd_node){s->site[i].id, s->site[i].rack, s->site[i].fenced};
		all[i] = s->site[i].id;
	}
	for (uint32_t i = 0; i < s->view.topics; i++)
		check_topic(&r, &s->view.topic[i]);
	print_findings(&r);
	if (r.users.count > 0)
		warn_of_kafka(d, &r.users);
	if (racks_of(&r, (struct cmd_ids){all, (int32_t)s->sites}).count < 2)
		return;
	if (s->no_configs != NULL)
		cmd_doctor_unseen(d, "whether topics would survive the loss of a rack: %s", s->no_configs);
	for (enum risk k = 0; k < RISKS; k++)
		if (r.at_risk[k].count > 0)
			cmd_doctor_note(d, "the loss of one rack %s: %s. %s", risks[k].effect,
			    cmd_some_text(d->arena, &r.at_risk[k]), risks[k].advice);
}

/* --- racks and balance */

/* Whether balance would plan; else it is said why not. It never does while a broker is unreachable. */
static bool
can_plan(struct cmd_doctor *d, struct meta_even *e, int64_t percent)
{
	struct cmd_survey *s = d->now;

	if (s->no_sizes != NULL || s->moves > 0) {
		cmd_doctor_unseen(d, "%s", s->moves > 0 ? "a reassignment is in progress" : s->no_sizes);
		return false;
	}
	cmd_layout_of(e, s, percent);
	e->only_needed = true;
	meta_even_plan(e);
	for (uint32_t i = 0; i < s->sites; i++)
		if (s->site[i].why != NULL || (s->site[i].fenced && e->broker[i].before[META_LOAD_REPLICAS] > 0)) {
			cmd_doctor_unseen(d, "replica placement: broker %d is unavailable", s->site[i].id);
			return false;
		}
	return true;
}

void
cmd_doctor_racks(struct cmd_doctor *d)
{
	const struct cmd_survey *s = d->now;
	struct cmd_some crowded = {0};
	struct meta_even e;
	bool any = false;

	for (uint32_t i = 0; i < s->sites; i++)
		any = any || (!s->site[i].fenced && s->site[i].rack.len > 0);
	for (const struct cmd_site *b = s->site; any && b < s->site + s->sites; b++)
		if (!b->fenced && b->rack.len <= 0) {
			cmd_doctor_found(d, "broker %d has no broker.rack, but other brokers do", b->id);
			cmd_doctor_on(d, b->host, "set broker.rack in " CMD_PROPERTIES "; " CMD_RESTART);
		}
	check_rack_loss(d);
	if (!any || !can_plan(d, &e, PERCENT))
		return;
	for (uint32_t i = 0; i < e.parts; i++)
		if (meta_even_arrivals(&e.part[i]) > 0)
			cmd_some_add(d->arena, &crowded, s->log[i].topic->name, s->log[i].part->index);
	if (crowded.count == 0)
		return;
	cmd_doctor_found(d,
	    "replicas share a rack although other racks are available: %s", cmd_some_text(d->arena, &crowded));
	cmd_doctor_mend(d, "cluster balance");
}

static double
distance(double a, double b)
{
	return a < b ? b - a : a - b;
}

/* The broker that is farthest outside the band of a load, of those that the plan brings nearer; -1: none. */
static int32_t
farthest(const struct meta_even *e, enum meta_load load)
{
	double most = e->band[load];
	int32_t who = -1;

	for (int32_t i = 0; i < (int32_t)e->brokers; i++) {
		double now = distance(e->broker[i].before[load], e->mean[load]);
		if (e->broker[i].usable && now > most
		    && distance(e->broker[i].load[load], e->mean[load]) < now - e->band[load] / 10) {
			most = now;
			who = i;
		}
	}
	return who;
}

static void
uneven(struct cmd_doctor *d, struct meta_even *e, int64_t percent)
{
	static const char *const words[META_LOADS] = {"holds %s", "receives %s", "holds %s replicas",
	    "is the preferred leader of %s partitions", "is the preferred leader of partitions that receive %s"};
	const char *text = NULL;
	char is[32], mean[32], does[100];
	bool moves = false;

	/* What its mend would not change is no finding. */
	e->only_needed = false;
	e->tolerance = (double)rk_min(percent, CMD_BALANCE_PERCENT) / 100;
	meta_even_plan(e);
	for (uint32_t i = 0; i < e->parts; i++)
		moves = moves || meta_even_changes(&e->part[i]);
	for (enum meta_load load = 0; load < META_LOADS && moves; load++) {
		e->band[load] *= (double)percent / 100 / e->tolerance;
		int32_t who = farthest(e, load);
		if (who < 0)
			continue;
		snprintf(does, sizeof does, words[load], cmd_load_text(load, e->broker[who].before[load], is));
		text = rk_arena_print(d->arena, "%s%sbroker %d %s (mean %s)", text == NULL ? "" : text, text == NULL ? "" : "; ",
		    d->now->site[who].id, does, cmd_load_text(load, e->mean[load], mean)).at;
	}
	if (text == NULL)
		return;
	cmd_doctor_found(d, "uneven: %s", text);
	if (percent < CMD_BALANCE_PERCENT)
		cmd_doctor_mend(d, "cluster balance --tolerance %" PRId64, percent);
	else
		cmd_doctor_mend(d, "cluster balance");
}

static bool
is_misled(const struct cmd_part *p)
{
	return !p->moving && p->replicas.len > 0 && p->leader >= 0 && p->leader != p->replicas.at[0]
	       && cmd_ids_has(p->isr, p->replicas.at[0]);
}

void
cmd_doctor_balance(struct cmd_doctor *d)
{
	const struct cmd_survey *s = d->now;
	int64_t percent = cmd_number(d->a, "tolerance", PERCENT);
	struct cmd_some misled = {0};
	struct meta_even e;

	for (uint32_t i = 0; i < s->logs; i++) {
		const struct cmd_log *l = &s->log[i], *then = cmd_survey_log(d->before, l->topic->name, l->part->index);
		if (then != NULL && is_misled(l->part) && is_misled(then->part)
		    && is_up(cmd_survey_site(s, l->part->replicas.at[0])))
			cmd_some_add(d->arena, &misled, l->topic->name, l->part->index);
	}
	if (misled.count > 0) {
		cmd_doctor_found(d, "not led by the preferred leader, which is in sync: %s", cmd_some_text(d->arena, &misled));
		if (cmd_doctor_may_place(d, CMD_ELECTS_PREFERRED))
			cmd_doctor_mend(d, "leader-election --election-type preferred --all-topic-partitions");
	}
	if (d->before == d->now)
		cmd_doctor_unseen(d, "rates (--sample 0)");
	if (can_plan(d, &e, percent))
		uneven(d, &e, percent);
}
