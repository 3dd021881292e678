/* replica.c - runs core_replica_step on a broker of the model. It does what src/core/replica/apply.c and
 * src/core/partition/offsets.c do.
 *
 * The model has no producers, and all its records are old, so only a copy from an empty log may cross a gap. */
#include "storage/log/epochs.h"
#include "tests/sim/explorer/model.h"

static int32_t
listed_epoch(const struct ex_state *s, const struct ex_log *log, int offset)
{
	return s->epoch_of[log->record[offset] - 1];
}

int32_t
ex_last_epoch(const struct ex_state *s, const struct ex_log *log)
{
	return log->end > log->start ? listed_epoch(s, log, log->end - 1) : -1;
}

/* As st_log_epoch_end. */
static enum rk_err
epoch_end(void *arg, int32_t asked, int32_t *epoch, int64_t *end)
{
	const struct ex_log_view *v = arg;
	struct kp_epoch row[EX_RECORDS_MAX + 1];
	struct st_epochs all = { .at = row, .cap = rk_countof(row) };

	for (uint8_t offset = 0; offset < v->log->end; offset++)
		if (v->log->record[offset] != 0)
			st_epochs_begin(&all, listed_epoch(v->state, v->log, offset), offset);
	st_epochs_cut_start(&all, v->log->start);
	if (v->begun >= 0 && asked >= v->begun) {
		*epoch = v->begun;
		*end = v->log->end;
	} else {
		st_epochs_end(&all, asked, v->log->end, epoch, end);
	}
	return RK_OK;
}

void
ex_log_view(struct ex_log_view *v, const struct ex_state *s, uint8_t b)
{
	const struct ex_broker *k = &s->broker[b];

	*v = (struct ex_log_view){ { k->log.start, k->log.end, epoch_end, v }, s, &k->log,
		ex_leads(s, b) ? k->leader_epoch : -1 };
}

static void
restart_log(struct ex_log *log, uint8_t offset)
{
	*log = (struct ex_log){ .start = offset, .end = offset, .high = offset };
}

static void
truncate_log(struct ex_log *log, uint8_t offset)
{
	for (; log->end > offset; log->end--)
		log->record[log->end - 1] = 0;
	log->unchecked &= (uint8_t)((1 << log->end) - 1);
	log->start = (uint8_t)rk_min(log->start, offset);
	log->high = (uint8_t)rk_min(log->high, offset);
	log->known_high = (uint8_t)rk_min(log->known_high, offset);
	log->opened_end = (uint8_t)rk_min(log->opened_end, offset);
	log->gaps &= (uint8_t)((1 << log->end) - 1);
}

struct subject {
	const struct ex_state *state;
	const struct ex_broker *broker;
};

static int64_t
probe(void *arg, enum core_probe what, int64_t offset)
{
	const struct subject *x = arg;

	(void)offset;
	switch (what) {
	case CORE_LAST_EPOCH:
	case CORE_RECORD_EPOCH:
		return ex_last_epoch(x->state, &x->broker->log);
	case CORE_LEADER_REPORTS_LOSSES:
		return !ex_scope->mixed;
	default:
		return 0;
	}
}

static int64_t
widen(uint8_t offset)
{
	return offset == UINT8_MAX ? INT64_MAX : offset;
}

static struct core_decision
step(struct ex_state *s, uint8_t b, const struct core_event *e)
{
	struct ex_broker *k = &s->broker[b];
	struct ex_details *d = &k->details;
	struct ex_log_view log;
	int32_t epoch = k->leader_epoch;

	ex_log_view(&log, s, b);
	struct core_facts x = { .log = log.view, .probe = probe, .arg = &(struct subject){ s, k }, .local_start = k->log.start,
		.high = k->log.high, .opened_end = k->log.opened_end, .leader_epoch = epoch, .fork_epoch = d->fork_epoch,
		.replicas = EX_BROKERS, .isr = d->isr, .electable = k->electable, .registered = true, .compact = ex_scope->compacts,
		.in_elr = k->electable && !d->in_isr,
		.role = k->leader == b ? CORE_LEADER : k->leader == EX_NOBODY ? CORE_LEADERLESS : CORE_FOLLOWER };
	struct core_status status = { .health = d->health != 0 ? d->health : k->trust == EX_IN_SYNC ? CORE_CONFIRMED : 0 };
	struct core_following f = { .start_epoch = k->start_verified ? epoch : -1, .tail_epoch = k->tail_verified ? epoch : -1,
		.former_high = d->former_high, .refill_end = d->refill_end,
		.copy = { .safe_end = widen(d->safe_end), .source_cleaned = widen(d->source_cleaned), .epoch = d->copy_epoch,
			.reached_high = d->reached_high } };
	struct core_decision decision = core_replica_step(&status, &f, &x, e);

	k->start_verified = f.start_epoch == epoch;
	k->tail_verified = f.tail_epoch == epoch;
	if (status.health == CORE_REFILLED && d->health == CORE_REFILLING)
		ex_check_refilled(s, b);
	if (status.health == CORE_CONFIRMED)
		k->trust = EX_IN_SYNC;
	d->health = status.health >= CORE_REFILLING ? status.health : 0;
	d->former_high = (uint8_t)f.former_high;
	d->refill_end = status.health == CORE_REFILLING ? (uint8_t)f.refill_end : 0;
	if (!ex_scope->compacts || f.copy.safe_end == 0) /* the rest has no further effect */
		f.copy = (struct core_copy){ 0 };
	d->safe_end = (uint8_t)rk_min(f.copy.safe_end, UINT8_MAX);
	d->source_cleaned = (uint8_t)rk_min(f.copy.source_cleaned, UINT8_MAX);
	d->copy_epoch = (uint8_t)f.copy.epoch;
	d->reached_high = f.copy.reached_high;
	return decision;
}

static void
rewind_log(struct ex_state *s, uint8_t b, const struct core_rewind *r)
{
	struct ex_log *log = &s->broker[b].log;
	struct core_event e = { .kind = CORE_ON_REWIND, .rewind = r, .offset = log->end };
	uint8_t offset = (uint8_t)r->offset;
	bool truncates = r->kind == CORE_TRUNCATE, deletes = ex_scope->detailed && step(s, b, &e).action == CORE_DELETE;

	ex_trace("    broker %d %s offset %d%s\n", b, truncates ? "truncates to" : "restarts its log at", offset,
	    deletes ? ", and deletes the records" : "");
	if (deletes)
		ex_check_deletion(s, b, truncates ? offset : 0);
	if (truncates) {
		ex_check_truncation(s, b, offset);
		truncate_log(log, offset);
	} else {
		restart_log(log, offset);
	}
	log->synced = log->end;
	log->kept_start = log->start;
	e.kind = CORE_ON_REWOUND;
	(void)step(s, b, &e);
}

struct core_decision
ex_replica_step(struct ex_state *s, uint8_t b, struct core_event e)
{
	struct core_decision d = step(s, b, &e);

	rk_assert(d.action != CORE_RAISE_EPOCH);
	if (d.reports_loss) {
		s->broker[b].trust = EX_LOST;
		s->broker[b].damaged = true;
	}
	if (d.action == CORE_REWIND)
		rewind_log(s, b, &d.rewind);
	return d;
}
