/* controller.c - the controller's actions. election.h decides; this file does what its callers in src/meta do. */
#include "src/meta/election/election.h"
#include "tests/sim/explorer/model.h"

/* The metadata in the controller's own types. */
struct image {
	struct kp_partition_record record;
	int32_t replicas[EX_BROKERS], isr[EX_BROKERS], elr[EX_BROKERS], last_leader;
	struct rk_uuid directories[EX_BROKERS];
	struct meta_candidate candidate[EX_BROKERS];
	struct meta_candidates brokers;
};

/* sure: the broker that the controller has just heard from, or EX_NOBODY. */
static void
load(struct image *m, const struct ex_metadata *d, uint8_t sure)
{
	struct kp_partition_record *r = &m->record;

	*r = (struct kp_partition_record){ .leader = d->leader == EX_NOBODY ? META_NO_LEADER : d->leader,
		.leader_epoch = d->leader_epoch, .partition_epoch = d->partition_epoch,
		.leader_recovery_state = (int8_t)d->recovering, .replicas = { m->replicas, EX_BROKERS }, .isr = { m->isr, 0 },
		.eligible_leader_replicas = { m->elr, 0 }, .last_known_elr = { &m->last_leader, d->last_leader != EX_NOBODY } };
	m->last_leader = d->last_leader;
	r->directories.at = m->directories;
	r->directories.len = d->lost != 0 ? EX_BROKERS : 0;
	r->unclean_epoch = d->unclean_epoch;
	m->brokers = (struct meta_candidates){ m->candidate, ex_scope->brokers };
	for (uint8_t b = 0; b < EX_BROKERS; b++) {
		m->replicas[b] = b;
		m->directories[b] = (struct rk_uuid){ .id[15] = d->lost >> b & 1 ? 2 : 0 }; /* DirectoryId.LOST or UNASSIGNED */
		if (d->isr[b] != EX_NOBODY)
			m->isr[r->isr.len++] = d->isr[b];
		if (d->elr >> b & 1)
			m->elr[r->eligible_leader_replicas.len++] = b;
		m->candidate[b] = (struct meta_candidate){ .id = b, .state = d->active >> b & 1 ? META_ACTIVE : META_FENCED,
			.epoch = d->broker_epoch[b], .sure = b == sure, .reports_logs = !ex_scope->mixed };
	}
}

static void
store(struct ex_metadata *d, const struct kp_partition_record *r)
{
	d->leader = r->leader < 0 ? EX_NOBODY : (uint8_t)r->leader;
	d->recovering = (uint8_t)r->leader_recovery_state;
	d->last_leader = r->last_known_elr.len > 0 ? (uint8_t)r->last_known_elr.at[0] : EX_NOBODY;
	d->elr = 0;
	for (int32_t i = 0; i < EX_BROKERS; i++) {
		d->isr[i] = i < r->isr.len ? (uint8_t)r->isr.at[i] : EX_NOBODY;
		if (i < r->eligible_leader_replicas.len)
			d->elr |= (uint8_t)(1 << r->eligible_leader_replicas.at[i]);
	}
}

static bool
no_racks(const struct meta_election_rules *rules, const struct kp_partition_record *r)
{
	(void)rules;
	(void)r;
	return false;
}

/* The reports for the election in progress. At other times there are none. */
static struct {
	uint8_t arrived; /* brokers, as bits */
	struct meta_log_report log[EX_BROKERS];
	bool unproven;
} reports;

static const struct meta_log_report *
log_of(const struct meta_election_rules *rules, const struct meta_candidate *broker)
{
	(void)rules;
	return reports.arrived >> broker->id & 1 ? &reports.log[broker->id] : NULL;
}

static void
on_verdict(const struct meta_election_rules *rules, const struct meta_verdict *v)
{
	(void)rules;
	reports.unproven = v->unproven;
}

/* As core_log_report. False: the broker cannot have sent one. */
static bool
report(const struct ex_state *s, uint8_t b)
{
	static const enum meta_log_trust trust[] = { META_LOG_TRUSTED, META_LOG_CRASHED, META_LOG_LOST };
	const struct ex_metadata *d = &s->history[0];
	const struct ex_broker *k = &s->broker[b];
	struct meta_log_report *r = &reports.log[b];
	bool electable = (ex_isr_bits(d->isr) | d->elr) >> b & 1;

	*r = (struct meta_log_report){ .trust = trust[k->trust], .high = k->log.high, .end = k->log.end };
	r->start = r->deleted = electable ? k->log.start : k->log.kept_start;
	for (int offset = k->log.end - 1; offset >= k->log.start; offset--) {
		int32_t epoch = s->epoch_of[k->log.record[offset] - 1];
		r->epochs += r->epochs == 0 || r->epoch[r->epochs - 1].epoch != epoch;
		r->epoch[r->epochs - 1] = (struct kp_epoch){ epoch, offset, 0 };
	}
	if (k->log.missing != 0) {
		*r = (struct meta_log_report){ .trust = META_LOG_LOST, .incomplete = true, .high = r->high, .end = r->end,
			.start = r->start, .deleted = r->deleted, .epochs = 1, .epoch = { { r->epoch[0].epoch, r->end - 1 } } };
		if (!k->details.reported_lost)
			return false;
	} else if (k->details.former_high > k->log.end) {
		r->former_high = k->details.former_high;
		r->trust = META_LOG_LOST;
	} else if (k->trust == EX_IN_SYNC && electable) {
		*r = (struct meta_log_report){ .trust = r->trust, .high = r->high, .end = r->end, .start = -1 };
	}
	ex_trace("    with the report of broker %d\n", b);
	return d->active >> b & 1 && k->leader_epoch == d->leader_epoch && (k->log.synced == k->log.end || electable);
}

static void
decide(struct ex_metadata *d, struct meta_change how, uint8_t sure)
{
	static struct rk_arena arena = { .limit = 1 << 20 };
	struct meta_election_rules rules = { .min_isr = d->min_isr, .elr = d->elr_enabled, .under_min_racks = no_racks,
		.has_rack_elr = no_racks, .log_of = log_of, .on_verdict = on_verdict };
	struct ex_metadata before = *d;
	struct kp_partition_record now;
	struct image m;

	load(&m, d, sure);
	how.brokers = &m.brokers;
	enum meta_outcome outcome = meta_decide_change(&rules, &m.record, &how, &arena, &now);
	rk_assert(outcome != META_NO_ROOM);
	store(d, &now);
	rk_arena_reset(&arena);
	d->leader_epoch += outcome == META_NEW_EPOCH;
	if (outcome == META_NEW_EPOCH && d->leader != EX_NOBODY && d->recovering && !ex_scope->mixed)
		d->unclean_epoch = d->leader_epoch;
	d->partition_epoch += how.always || memcmp(d, &before, sizeof before) != 0;
}

/* Appends to the metadata log. False: the scope has no further leader epoch. */
static bool
commit(struct ex_state *s, const struct ex_metadata *d)
{
	const struct ex_metadata old = s->history[0];

	if (memcmp(d, &old, sizeof old) == 0)
		return true;
	memmove(&s->history[1], &s->history[0], sizeof s->history - sizeof s->history[0]);
	s->history[0] = *d;
	for (uint8_t b = 0; b < EX_BROKERS; b++)
		s->broker[b].unseen = (uint8_t)rk_min(s->broker[b].unseen + 1, ex_scope->history);
	if (d->leader == EX_NOBODY || d->leader_epoch == old.leader_epoch)
		return true;
	bool electable = (ex_isr_bits(old.isr) | old.elr) >> d->leader & 1;
	if (reports.unproven)
		s->forced_out = (uint8_t)((1 << ex_scope->brokers) - 1);
	if (old.leader == EX_NOBODY && !ex_scope->mixed)
		ex_check_election(s);
	if (!electable && (reports.unproven || ex_scope->mixed)) {
		ex_trace("    (an unclean election)\n");
		ex_promises_reset(s);
	} else if (electable ? s->broker[d->leader].damaged : ex_had_accident(s)) {
		/* One replica's later log start is not believed (doc/limitations.md). */
		s->promised.low = 0;
		s->promised.low_epoch = d->leader_epoch;
	}
	return ++s->leaders <= ex_scope->leaders;
}

static bool
in_isr(const struct ex_metadata *d, uint8_t b)
{
	return ex_isr_bits(d->isr) >> b & 1;
}

bool
ex_fence(struct ex_state *s, uint8_t b, uint8_t sure)
{
	struct ex_metadata d = s->history[0];

	if (!(d.active >> b & 1) || sure == b)
		return false;
	ex_trace("the controller fences broker %d\n", b);
	if (in_isr(&d, b))
		decide(&d, (struct meta_change){ .gone = b, .back = -1 }, sure);
	d.active &= (uint8_t)~(1 << b);
	return commit(s, &d);
}

bool
ex_fence_early(struct ex_state *s, uint8_t b, uint8_t sure)
{
	const struct ex_metadata before = s->history[0];
	struct image m;

	load(&m, &before, sure);
	if (in_isr(&before, b) && !meta_has_successor(&m.brokers, &m.record, b))
		return false;
	bool in_scope = ex_fence(s, b, sure);
	uint8_t leader = s->history[0].leader;
	if (before.leader != EX_NOBODY && (leader == EX_NOBODY || !in_isr(&before, leader)))
		ex_fail("a false alarm leaves the partition without an in-sync leader");
	return in_scope;
}

bool
ex_unfence(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_metadata d = s->history[0];

	(void)variant;
	if (d.active >> b & 1)
		return false;
	ex_trace("the controller unfences broker %d\n", b);
	if (d.leader == EX_NOBODY)
		decide(&d, (struct meta_change){ .gone = -1, .back = b }, EX_NOBODY);
	d.active |= (uint8_t)(1 << b);
	return commit(s, &d);
}

/* A new process neither fetches nor serves before it has registered, so its start and its registration are one step. */
static bool
restart(struct ex_state *s, uint8_t b, struct ex_log log, bool lost, uint8_t sure)
{
	struct ex_broker *k = &s->broker[b];
	struct ex_metadata d = s->history[0];

	ex_abandon_request(s, b);
	if (in_isr(&d, b) || (lost && d.elr >> b & 1))
		decide(&d, (struct meta_change){ .gone = b, .gone_unclean = lost, .registers = true, .back = -1 }, sure);
	d.active &= (uint8_t)~(1 << b);
	d.broker_epoch[b]++;
	if (!commit(s, &d))
		return false;
	if (lost && ex_scope->mixed && !d.elr_enabled && ex_isr_bits(d.isr) == 1 << b) {
		ex_trace("    (without the ELR, the last member of the ISR stays in it)\n");
		ex_promises_reset(s);
	}
	log.opened_end = ex_scope->detailed ? log.end : 0;
	*k = (struct ex_broker){ .log = log, .broker_epoch = d.broker_epoch[b], .own_min_isr = k->own_min_isr,
		.leader = EX_NOBODY, .trust = lost ? EX_LOST : EX_CRASHED, .damaged = k->damaged || lost };
	s->assigning &= (uint8_t)~(1 << b);
	ex_take_metadata(s, b, &d);
	return true;
}

/* The high watermark checkpoint is as old as it can be. */
bool
ex_crash(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_log log = s->broker[b].log;
	bool power = variant > EX_NOBODY;

	if (power && log.synced == log.end)
		return false;
	ex_trace("broker %d restarts after %s, and registers\n", b, power ? "a power failure" : "kill -9");
	for (; power && log.end > log.synced; log.end--)
		log.record[log.end - 1] = 0;
	log.synced = log.end;
	log.high = log.start = log.kept_start;
	return restart(s, b, log, false, variant % (EX_NOBODY + 1));
}

bool
ex_lose_disk(struct ex_state *s, uint8_t b, uint8_t sure)
{
	ex_trace("broker %d restarts with an empty disk, and registers\n", b);
	return sure != b && restart(s, b, (struct ex_log){ 0 }, true, sure);
}

bool
ex_roll_back(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_log log = s->broker[b].log;
	uint8_t end = variant / (EX_NOBODY + 1), sure = variant % (EX_NOBODY + 1);

	if (end >= log.end || end < log.kept_start || sure == b)
		return false;
	ex_trace("broker %d restarts from a disk snapshot that ends at offset %d, and registers\n", b, end);
	memset(&log.record[end], 0, EX_RECORDS_MAX - end);
	log.synced = log.end = end;
	log.known_high = (uint8_t)rk_min(log.known_high, end);
	log.high = log.start = log.kept_start;
	s->broker[b].damaged = true;
	return restart(s, b, log, false, sure);
}

/* A broker cannot be sure of itself, so that variant stands for a follower that keeps running. That one can enter
 * the ELR. It serves nothing until the controller has its report, so the loss and the report are one step. */
bool
ex_lose_segment(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_log log = s->broker[b].log;
	uint8_t offset = variant / (EX_NOBODY + 1), sure = variant % (EX_NOBODY + 1);

	if (offset >= log.end || offset < log.start || (sure == b && (s->history[0].leader == b || ex_leads(s, b))))
		return false;
	ex_trace(sure == b ? "broker %d finds the segment at offset %d missing\n"
			   : "broker %d restarts without the segment at offset %d, and registers\n", b, offset);
	log.missing = (uint8_t)(1 << offset);
	log.synced = log.end;
	log.high = log.start;
	if (sure == b) {
		s->broker[b].log = log;
		s->broker[b].trust = EX_LOST;
		s->broker[b].damaged = true;
	} else if (!restart(s, b, log, true, sure)) {
		return false;
	}
	rk_assert(ex_replica_step(s, b, (struct core_event){ .kind = CORE_ON_MISSING_FILES,
	    .missing = { .records = true, .untouched = sure != b } }).action == CORE_WITHDRAW);
	(void)ex_replica_step(s, b, (struct core_event){ .kind = CORE_ON_FAILURE, .health = CORE_WITHDRAWN });
	return sure != b || ex_report_directory(s, b, 0);
}

/* As src/core/dirs/place.c and src/meta/dirs.c. */
bool
ex_report_directory(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_metadata d = s->history[0];
	bool lost = s->broker[b].details.health != 0;

	(void)variant;
	if (lost == (d.lost >> b & 1))
		return false;
	ex_trace("broker %d reports its replica as %s\n", b, lost ? "lost" : "present");
	d.lost ^= (uint8_t)(1 << b);
	decide(&d, (struct meta_change){ .election = META_CLEAN, .gone = lost ? b : -1, .back = -1, .always = true },
	    EX_NOBODY);
	return commit(s, &d);
}

static bool
elect(struct ex_state *s, enum meta_election how, uint8_t variant)
{
	struct ex_metadata d = s->history[0];

	for (uint8_t b = 0; b < EX_BROKERS; b++)
		if (variant >> b & 1 && !report(s, b))
			return false;
	reports.arrived = variant;
	decide(&d, (struct meta_change){ .election = how, .gone = -1, .back = -1 }, EX_NOBODY);
	bool elected = d.leader != s->history[0].leader && commit(s, &d);
	reports.arrived = 0;
	reports.unproven = false;
	return elected;
}

bool
ex_elect_preferred(struct ex_state *s, uint8_t b, uint8_t variant)
{
	(void)b;
	(void)variant;
	ex_trace("an operator elects the preferred leader\n");
	return s->history[0].leader != 0 && elect(s, META_PREFERRED, 0);
}

bool
ex_elect_unclean(struct ex_state *s, uint8_t b, uint8_t variant)
{
	(void)b;
	ex_trace("an operator forces an election\n");
	return s->history[0].leader == EX_NOBODY && elect(s, META_UNCLEAN, variant);
}

/* The controller does this for leaderless partitions once it has heard from more brokers. */
bool
ex_elect_waiting(struct ex_state *s, uint8_t b, uint8_t variant)
{
	(void)b;
	if (s->history[0].leader != EX_NOBODY)
		return false;
	ex_trace("the controller looks for a leader\n");
	return elect(s, META_AS_CONFIGURED, variant);
}

/* As src/meta/election/elr.c, it empties the ELR of a partition that has a leader. */
bool
ex_set_min_isr(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_metadata d = s->history[0];

	(void)b;
	if (d.min_isr == variant + 1)
		return false;
	ex_trace("min.insync.replicas becomes %d\n", variant + 1);
	d.min_isr = variant + 1;
	if (d.elr_enabled && d.elr != 0 && d.leader != EX_NOBODY) {
		d.elr = 0;
		d.partition_epoch++;
	}
	return commit(s, &d);
}

bool
ex_switch_elr(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_metadata d = s->history[0];

	(void)b;
	(void)variant;
	d.elr_enabled = !d.elr_enabled;
	ex_trace("the ELR is %s\n", d.elr_enabled ? "enabled" : "disabled");
	return commit(s, &d);
}

/* False: the scope has no further leader epoch. */
static bool
alter_partition(struct ex_state *s, const struct ex_proposal *q, enum rk_err *err)
{
	struct ex_metadata d = s->history[0];
	int32_t id[EX_BROKERS];
	int64_t epoch[EX_BROKERS];
	struct meta_proposal proposal = { .leader = q->leader, .leader_epoch = q->leader_epoch,
		.partition_epoch = q->partition_epoch, .isr = { id, 0 }, .epoch = epoch };
	struct image m;

	for (int i = 0; i < EX_BROKERS && q->isr[i] != EX_NOBODY; i++, proposal.isr.len++) {
		id[i] = q->isr[i];
		epoch[i] = q->epoch[i];
	}
	load(&m, &d, EX_NOBODY);
	*err = meta_check_proposal(&m.brokers, &m.record, &proposal);
	ex_trace("%s\n", *err == RK_OK ? "granted" : rk_err_name(*err));
	if (*err == RK_OK)
		decide(&d, (struct meta_change){ .gone = -1, .back = -1, .isr = &proposal.isr, .recovered = true }, EX_NOBODY);
	return commit(s, &d);
}

bool
ex_deliver_request(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_leader *l = &s->broker[b].as_leader;
	enum rk_err err;

	(void)variant;
	if (!l->request.used || l->responded)
		return false;
	ex_trace("    the proposal of broker %d reaches the controller: ", b);
	if (!alter_partition(s, &l->request, &err))
		return false;
	l->responded = true;
	l->error = (uint8_t)err;
	l->response_epoch = err == RK_OK ? s->history[0].partition_epoch : 0;
	l->response_isr = err == RK_OK ? ex_isr_bits(s->history[0].isr) : 0;
	return true;
}

bool
ex_deliver_copy(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_proposal q = s->copy[variant];
	enum rk_err err;

	if (!q.used || q.leader != b)
		return false;
	ex_trace("a late copy of the proposal with the ISR bits %#x reaches the controller: ", ex_isr_bits(q.isr));
	return alter_partition(s, &q, &err);
}

bool
ex_deliver_assignment(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_metadata d = s->history[0];

	(void)variant;
	if (!(s->assigning >> b & 1))
		return false;
	ex_trace("AssignReplicasToDirs of broker %d reaches the controller\n", b);
	s->assigning &= (uint8_t)~(1 << b);
	decide(&d, (struct meta_change){ .election = META_CLEAN, .gone = -1, .back = -1, .always = true }, EX_NOBODY);
	return commit(s, &d);
}
