/* actions.c - the initial states, the table of actions, and the normal form of a state. */
#include "tests/sim/explorer/model.h"

enum { FREE = EX_FAULTS, SURE = EX_NOBODY + 1 };

const struct ex_scope *ex_scope;
const char *ex_violation;
bool ex_tracing;

enum actor { ANY, LEADER, FOLLOWER, CONTROLLER };

static const struct {
	ex_step *step;
	uint8_t fault; /* the budget that it uses, or FREE */
	uint8_t variants;
	enum actor actor;
} table[] = {
	{ ex_append, FREE, 1, LEADER },
	{ ex_sync, FREE, 1, ANY },
	{ ex_follow, FREE, EX_FOLLOW_VARIANTS, FOLLOWER },
	{ ex_apply_metadata, FREE, EX_HISTORY_MAX, ANY },
	{ ex_propose, FREE, 2, LEADER },
	{ ex_deliver_request, FREE, 1, LEADER },
	{ ex_read_response, FREE, 1, LEADER },
	{ ex_time_out, FREE, 1, LEADER },
	{ ex_retry, FREE, 1, LEADER },
	{ ex_deliver_copy, FREE, EX_COPIES_MAX, ANY },
	{ ex_deliver_assignment, FREE, 1, ANY },
	{ ex_deliver_response, FREE, 1, FOLLOWER },
	{ ex_deliver_late_fetch, FREE, 1, ANY },
	{ ex_unfence, FREE, 1, ANY },
	{ ex_compact, FREE, EX_RECORDS_MAX, ANY },
	{ ex_refill, FREE, 1, ANY },
	{ ex_report_directory, FREE, 1, ANY },
	{ ex_elect_waiting, FREE, EX_REPORT_VARIANTS, CONTROLLER },
	{ ex_fence, EX_FENCING, SURE, ANY },
	{ ex_fence_early, EX_FALSE_ALARM, EX_BROKERS, ANY },
	{ ex_crash, EX_CRASH, 2 * SURE, ANY },
	{ ex_lose_disk, EX_LOST_DISK, SURE, ANY },
	{ ex_roll_back, EX_ROLLBACK, EX_RECORDS_MAX * SURE, ANY },
	{ ex_lose_segment, EX_MISSING, EX_RECORDS_MAX * SURE, ANY },
	{ ex_set_min_isr, EX_CONFIG, EX_BROKERS, CONTROLLER },
	{ ex_override_min_isr, EX_CONFIG, EX_BROKERS, LEADER },
	{ ex_switch_elr, EX_CONFIG, 1, CONTROLLER },
	{ ex_delete_records, EX_DELETION, EX_RECORDS_MAX, LEADER },
	{ ex_lag, EX_LAG, 1, LEADER },
	{ ex_elect_preferred, EX_PREFERRED, 1, CONTROLLER },
	{ ex_elect_unclean, EX_UNCLEAN, EX_REPORT_VARIANTS, CONTROLLER },
	{ ex_send_proposal, EX_DELAY, 1, LEADER },
	{ ex_delay_response, EX_DELAY, 1, FOLLOWER },
	{ ex_abandon_fetch, EX_DELAY, 1, FOLLOWER },
};

void
ex_fail(const char *literal)
{
	if (ex_violation == NULL)
		ex_violation = literal;
}

static struct ex_state
initial_state(uint8_t isr_size, uint8_t min_isr, bool elr, uint8_t tombstone)
{
	struct ex_state s = { .leaders = 1, .history[0] = { .active = (uint8_t)((1 << ex_scope->brokers) - 1),
		.last_leader = EX_NOBODY, .min_isr = min_isr, .elr_enabled = elr } };

	for (uint8_t b = 0; b < EX_BROKERS; b++)
		s.history[0].isr[b] = b < isr_size ? b : EX_NOBODY;
	if (tombstone > 0) {
		s.tombstone = tombstone;
		s.records = EX_RECORDS_MAX;
		s.broker[0].log = s.broker[1].log = (struct ex_log){ .end = s.records, .synced = s.records, .high = s.records,
			.record = { 1, 2, 3 } };
		s.promised = (struct ex_promises){ .committed = s.records, .record = { 1, 2, 3 } };
	}
	for (uint8_t b = 0; b < EX_BROKERS; b++) {
		s.broker[b].leader = EX_NOBODY;
		ex_take_metadata(&s, b, &s.history[0]);
	}
	return s;
}

uint32_t
ex_initial_states(struct ex_state *to, uint32_t max)
{
	uint32_t count = 0;

	for (uint8_t size = 1; size <= ex_scope->brokers; size++)
		for (uint8_t min = 1; min <= EX_BROKERS; min++)
			for (int elr = !ex_scope->without_elr; elr <= 1; elr++)
				if (ex_scope->isr_size >> size & 1 && ex_scope->min_isr >> min & 1) {
					rk_assert(count + ex_scope->compacts < max);
					to[count++] = initial_state(size, min, elr, ex_scope->compacts ? 1 : 0);
					if (ex_scope->compacts)
						to[count++] = initial_state(size, min, elr, 2);
				}
	return count;
}

static uint32_t
faults_used(const struct ex_state *s)
{
	uint32_t sum = 0;

	for (int i = 0; i < EX_FAULTS; i++)
		sum += s->used[i];
	return sum;
}

bool
ex_may_happen(const struct ex_state *s, enum ex_fault fault)
{
	return s->used[fault] < ex_scope->each[fault] && faults_used(s) < ex_scope->faults;
}

static bool
acts(const struct ex_state *s, enum actor actor, uint8_t b)
{
	return actor == ANY || (actor == CONTROLLER ? b == 0 : ex_leads(s, b) == (actor == LEADER));
}

uint32_t
ex_actions(const struct ex_state *s, struct ex_action *to)
{
	uint32_t count = 0;

	for (uint8_t kind = 0; kind < rk_countof(table); kind++) {
		uint8_t fault = table[kind].fault;
		if (table[kind].step == ex_elect_waiting && s->history[0].leader != EX_NOBODY)
			continue;
		if (fault != FREE && !ex_may_happen(s, fault))
			continue;
		if (table[kind].step == ex_compact ? !ex_scope->compacts
		    : (table[kind].step == ex_refill || table[kind].step == ex_report_directory) && ex_scope->each[EX_MISSING] == 0)
			continue;
		for (uint8_t b = 0; b < ex_scope->brokers; b++) {
			if (!acts(s, table[kind].actor, b))
				continue;
			for (uint8_t variant = 0; variant < table[kind].variants; variant++) {
				if (table[kind].step == ex_deliver_copy && !s->copy[variant].used)
					break;
				to[count++] = (struct ex_action){ kind, b, variant };
			}
		}
	}
	rk_assert(count <= UINT8_MAX);
	return count;
}

bool
ex_apply(struct ex_state *s, struct ex_action a)
{
	if (!table[a.kind].step(s, a.broker, a.variant))
		return false;
	if (table[a.kind].fault != FREE)
		s->used[table[a.kind].fault]++;
	if (faults_used(s) >= ex_scope->faults) { /* which kinds they were makes no difference any more */
		memset(s->used, 0, sizeof s->used);
		s->used[0] = ex_scope->faults;
	}
	ex_check(s);
	ex_normalize(s);
	return true;
}

/* --- the normal form: it drops what can have no further effect */

static void
drop_dead_messages(struct ex_state *s)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < EX_COPIES_MAX && s->copy[i].used; i++) {
		struct ex_proposal q = s->copy[i];
		s->copy[i] = (struct ex_proposal){ 0 };
		/* The controller's check of the epochs is exercised by ex_deliver_request. */
		if (q.partition_epoch == s->history[0].partition_epoch)
			s->copy[kept++] = q;
	}
	if (s->late.kind != EX_NO_REQUEST && s->broker[s->late.to].leader_epoch > s->late.leader_epoch)
		s->late = (struct ex_fetch){ 0 };
}

/* Only the order of partition epochs matters, so they are numbered from the lowest one in use. */
static void
renumber_partition_epochs(struct ex_state *s, uint8_t entries)
{
	uint8_t *epoch[EX_HISTORY_MAX + EX_COPIES_MAX + 3 * EX_BROKERS], count = 0;
	uint64_t in_use = 0;

	for (uint8_t i = 0; i < entries; i++)
		epoch[count++] = &s->history[i].partition_epoch;
	for (uint8_t i = 0; i < EX_COPIES_MAX && s->copy[i].used; i++)
		epoch[count++] = &s->copy[i].partition_epoch;
	for (uint8_t b = 0; b < EX_BROKERS; b++) {
		struct ex_leader *l = &s->broker[b].as_leader;
		if (ex_leads(s, b))
			epoch[count++] = &l->partition_epoch;
		if (l->request.used)
			epoch[count++] = &l->request.partition_epoch;
		if (l->responded && l->error == RK_OK)
			epoch[count++] = &l->response_epoch;
	}
	for (uint8_t i = 0; i < count; i++)
		in_use |= UINT64_C(1) << *epoch[i];
	for (uint8_t i = 0; i < count; i++)
		*epoch[i] = (uint8_t)__builtin_popcountll(in_use & ((UINT64_C(1) << *epoch[i]) - 1));
}

/* A follower's high watermark matters for its log start and for a later leadership. Whether it is electable, and
 * what it has verified, matter only for log starts above 0. */
static void
forget_follower_state(struct ex_state *s)
{
	static const enum ex_fault elects[] = { EX_FENCING, EX_FALSE_ALARM, EX_CRASH, EX_LOST_DISK, EX_ROLLBACK,
		EX_PREFERRED };
	bool may_elect = s->history[0].leader == EX_NOBODY;

	if (s->deleted != 0 || ex_may_happen(s, EX_DELETION) || ex_scope->detailed)
		return;
	may_elect |= s->promised.since_epoch > 0 && ex_scope->each[EX_ROLLBACK] > 0; /* for ex_check_truncation */
	for (size_t i = 0; i < rk_countof(elects); i++)
		may_elect |= ex_may_happen(s, elects[i]);
	for (uint8_t b = 0; b < EX_BROKERS; b++) {
		struct ex_broker *k = &s->broker[b];
		k->start_verified = k->electable = false;
		k->tail_verified = true;
		if (!may_elect)
			k->trust = EX_IN_SYNC;
		if (!may_elect && !ex_leads(s, b) && b != s->history[0].leader && k->leader_epoch == s->history[0].leader_epoch)
			k->log.high = 0;
	}
}

void
ex_normalize(struct ex_state *s)
{
	uint8_t entries = 1;

	forget_follower_state(s);
	for (uint8_t b = 0; b < EX_BROKERS; b++) {
		struct ex_broker *k = &s->broker[b];
		while (k->unseen > 0 && ex_ignores(s, b, &s->history[k->unseen - 1]))
			k->unseen--;
		if (b >= ex_scope->brokers)
			*k = (struct ex_broker){ .leader = EX_NOBODY };
		if (ex_leads(s, b) && k->leader_epoch < s->history[0].leader_epoch)
			ex_leader_deposed(s, b);
		entries = (uint8_t)rk_max(entries, k->unseen);
	}
	memset(&s->history[entries], 0, (size_t)(EX_HISTORY_MAX - entries) * sizeof s->history[0]);
	drop_dead_messages(s);
	renumber_partition_epochs(s, entries);
}

static void
print_brokers(const char *name, uint8_t bits)
{
	printf(" %s [", name);
	for (uint8_t b = 0; b < EX_BROKERS; b++)
		if (bits >> b & 1)
			printf("%d", b);
	printf("]");
}

void
ex_print(const struct ex_state *s)
{
	const struct ex_metadata *d = &s->history[0];

	printf("        leader %c epoch %d", d->leader == EX_NOBODY ? '-' : '0' + d->leader, d->leader_epoch);
	print_brokers("ISR", ex_isr_bits(d->isr));
	print_brokers(d->elr_enabled ? "ELR" : "ELR (off)", d->elr);
	printf(" min %d", d->min_isr);
	for (uint8_t b = 0; b < EX_BROKERS; b++) {
		const struct ex_log *log = &s->broker[b].log;
		printf(" | %d%s: ", b, ex_leads(s, b) ? " leads" : "");
		for (uint8_t offset = 0; offset < log->end; offset++)
			putchar(offset < log->start ? '_' : (log->gaps | log->missing) >> offset & 1 ? '.' : 'a' + log->record[offset] - 1);
		printf(" high %d", log->high);
	}
	printf("\n");
}
