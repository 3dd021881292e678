/* t_queue_runs.c - claims about runs of offsets: beside a model that keeps every offset for itself, through seeded
 * histories with writes that fail and leaders that start anew; what they take of memory and time. */
#include "src/coord/share/queue_runs.h"
#include "base/mem.h"
#include "tests/claim.h"

enum { N = 400, OWNERS = 3, STEPS = 400, SEEDS = 600 };

struct one { /* an offset, from base on */
	int state, deliveries, owner, next;
	int64_t due;
	bool sent; /* its acknowledgement is in the write under way */
};
static struct one m[N];
static struct { int state, deliveries; } kept[N]; /* as a share coordinator merges them */
static int64_t base, start, end, kept_start;      /* the last three from base on */
static struct coord_runs r;
static struct coord_rules k, sent_with;
static struct coord_share_run sending[N + 1];
static struct coord_share_state sent;
static bool writing;
static uint64_t seed;
static uint32_t refusals, commits, failures, reloads;

#define holds(x) do { if (!(x)) ck_abort_msg("%s, seed %" PRIu64, #x, seed >> 32); } while (0)

static int64_t
below(int64_t n)
{
	seed++;
	return (int64_t)(rk_hash(&seed, sizeof seed, 1) % (uint64_t)n);
}

static bool
finished(int state)
{
	return state == COORD_ACKNOWLEDGED || state == COORD_ARCHIVED;
}

static void
give_up(struct one *x, const struct coord_rules *with)
{
	x->state = with->letters ? COORD_ARCHIVING : COORD_ARCHIVED;
}

static void
let_go(struct one *x, int32_t delay_ms, const struct coord_rules *with)
{
	x->state = delay_ms > 0 ? COORD_DELAYED : COORD_AVAILABLE;
	x->due = k.now_ms + delay_ms;
	if (x->deliveries >= with->deliveries)
		give_up(x, with);
}

static void
compare(void)
{
	while (start < end && finished(m[start].state))
		start++;
	coord_runs_check(&r);
	holds(r.start == base + start && r.end == base + end);
	int64_t available = end;
	for (int64_t o = end - 1; o >= start; o--) {
		const struct coord_run *x = &r.at[coord_runs_find(&r, base + o)];
		holds(x->state == m[o].state && x->deliveries == m[o].deliveries && x->next == m[o].next);
		holds(x->state != COORD_ACQUIRED || x->owner == m[o].owner);
		holds((x->state != COORD_ACQUIRED && x->state != COORD_DELAYED)
		    || coord_run_left_ms(x, k.now_ms) == m[o].due - k.now_ms);
		available = m[o].state == COORD_AVAILABLE ? o : available;
	}
	holds(below(2) == 0 || coord_runs_available(&r) == base + available);
}

static void
expire(void)
{
	int64_t next_ms, locks = 0, first_ms = INT64_MAX;

	for (struct one *x = m + start; x < m + end; x++) {
		bool locked = x->state == COORD_ACQUIRED && x->next == COORD_STAYS, timed = locked || x->state == COORD_DELAYED;
		locks += locked && x->due <= k.now_ms;
		if (timed && x->due > k.now_ms)
			first_ms = rk_min(first_ms, x->due);
		else if (timed || x->state == COORD_AVAILABLE)
			let_go(x, 0, &k);
	}
	holds(coord_runs_expire(&r, &k, &next_ms) == locks && next_ms == first_ms);
}

static void
lock(void)
{
	struct coord_share_run range[N];
	int64_t to = rk_min(end + below(8), N), more = rk_min(to + below(3), N);
	int32_t n = 0, owner = 1 + (int32_t)below(OWNERS);

	for (int64_t o = start; o < to; o++) {
		if (m[o].state != COORD_AVAILABLE || below(5) == 0)
			continue;
		m[o] = (struct one){ COORD_ACQUIRED, m[o].deliveries + 1, owner, COORD_STAYS, k.now_ms + k.lock_ms, false };
		if (n > 0 && range[n - 1].last == base + o - 1 && below(4) > 0)
			range[n - 1].last++;
		else
			range[n++] = (struct coord_share_run){ .first = base + o, .last = base + o };
	}
	if (n == 0)
		return;
	coord_runs_lock(&r, range, n, base + more, (uint16_t)owner, &k);
	end = more;
}

static bool
mine(int64_t o, int owner)
{
	return o < end && m[o].state == COORD_ACQUIRED && m[o].next == COORD_STAYS && m[o].owner == owner;
}

/* Mostly of what is the owner's. */
static void
acknowledge(void)
{
	static const int next[] = { COORD_TO_ARCHIVED, COORD_TO_DONE, COORD_TO_FREE, COORD_TO_REJECTED };
	int owner = 1 + (int)below(OWNERS), n = 0;
	int8_t type[N + 8];
	struct coord_ack ack[N + 8];
	bool sound = true, any = false, writes;
	struct rk_str why;

	for (int64_t o = rk_max(start - 2, 0); o < rk_min(end + 2, N); o++) {
		if (mine(o, owner) || o < start ? below(6) == 0 : below(200) > 0)
			continue;
		bool joins = n > 0 && ack[n - 1].last == base + o - 1 && below(5) > 0;
		type[o] = (int8_t)(joins && below(2) == 0 ? type[o - 1] : below(COORD_ACK_TYPES));
		if (!joins)
			ack[n++] = (struct coord_ack){ base + o, base + o, &type[o], 1 };
		else if (ack[n - 1].last++, ack[n - 1].types > 1 || type[o] != type[o - 1] || below(4) == 0)
			ack[n - 1].types = (int32_t)(ack[n - 1].last - ack[n - 1].first + 1);
		sound &= o < start || mine(o, owner);
	}
	holds((coord_runs_ack(&r, ack, n, (uint16_t)owner, &k, &writes, &why) == RK_OK) == sound);
	refusals += !sound;
	for (int i = 0; sound && i < n; i++)
		for (int64_t o = rk_max(ack[i].first - base, start); o <= ack[i].last - base; o++) {
			any |= type[o] != COORD_RENEW;
			m[o].next = type[o] == COORD_RENEW ? COORD_STAYS : next[type[o]];
			m[o].due = type[o] == COORD_RENEW ? k.now_ms + k.lock_ms : m[o].due;
		}
	holds(writes == any);
}

static void
disown(void)
{
	int owner = 1 + (int)below(OWNERS);
	bool any = false;

	for (struct one *x = m + start; x < m + end; x++)
		any |= x->state == COORD_ACQUIRED && x->owner == owner;
	holds(coord_runs_owned(&r, (uint16_t)owner) == any);
	for (struct one *x = m + start; x < m + end; x++)
		if (x->state == COORD_ACQUIRED && x->owner == owner && x->next == COORD_STAYS)
			let_go(x, 0, &k);
		else if (x->state == COORD_ACQUIRED && x->owner == owner)
			x->owner = 0, x->due = k.now_ms;
	coord_runs_disown(&r, (uint16_t)owner, &k);
}

static void
archive(void)
{
	enum coord_delivery from = below(3) == 0 ? COORD_AVAILABLE : COORD_ARCHIVING;
	int64_t first = rk_min(start + below(end - start + 1), N - 1), last = rk_min(first + below(6), N - 1);

	if (first < start || (from == COORD_ARCHIVING && last >= end))
		return;
	for (int64_t o = first; o <= last; o++)
		m[o].state = m[o].state == (int)from ? COORD_ARCHIVED : m[o].state;
	end = rk_max(end, last + 1);
	coord_runs_archive(&r, &(struct coord_share_run){ .first = base + first, .last = base + last }, 1, from);
}

static void
cut(void)
{
	int64_t to = rk_min(start + below(5), N);

	coord_runs_cut(&r, base + to);
	while (start < to && m[start].state != COORD_ARCHIVING)
		start++;
	end = rk_max(end, start);
}

static void
keep(void)
{
	holds(sent.start - base >= kept_start);
	kept_start = sent.start - base;
	for (const struct coord_share_run *x = sent.runs; x < sent.runs + sent.count; x++) {
		holds(x->first >= sent.start && x->state != COORD_ACQUIRED && (x == sent.runs || x->first > x[-1].last));
		for (int64_t o = x->first - base; o <= x->last - base; o++)
			if (x->deliveries > kept[o].deliveries || (x->deliveries == kept[o].deliveries && x->state > kept[o].state))
				kept[o].deliveries = x->deliveries, kept[o].state = x->state;
	}
	int32_t complete = 0;
	for (int64_t o = kept_start; o < N; o++)
		complete += finished(kept[o].state);
	holds(complete == sent.complete);
}

static void
write_on(void)
{
	bool committed = below(5) > 0;

	if (!writing) {
		sent_with = k;
		writing = coord_runs_send(&r, &k, sending, &sent);
		for (struct one *x = m + start; x < m + end; x++)
			x->sent = x->next != COORD_STAYS;
		return;
	}
	writing = false;
	sent_with.now_ms = k.now_ms;
	coord_runs_sent(&r, committed, &sent_with);
	if (committed)
		keep();
	*(committed ? &commits : &failures) += 1;
	for (struct one *x = m + start; x < m + end; x++) {
		if (x->sent && committed && x->next == COORD_TO_FREE)
			let_go(x, sent_with.delay_ms, &sent_with);
		else if (x->sent && committed && x->next == COORD_TO_REJECTED)
			give_up(x, &sent_with);
		else if (x->sent && committed)
			x->state = x->next == COORD_TO_DONE ? COORD_ACKNOWLEDGED : COORD_ARCHIVED;
		x->next = x->sent ? COORD_STAYS : x->next;
		x->sent = false;
	}
	compare();
	expire();
}

/* With nothing left to write the share coordinator has all but locks and delays; a new leader begins with that. */
static void
start_anew(void)
{
	int32_t n = 0;

	while (writing || r.dirty)
		write_on();
	compare();
	for (int64_t o = 0; o < N; o++) {
		holds(o >= start || o < kept_start || finished(kept[o].state));
		holds(o < start || o >= kept_start);
		bool timed = m[o].state == COORD_ACQUIRED || m[o].state == COORD_DELAYED;
		holds(o < start || kept[o].state == (timed ? COORD_AVAILABLE : m[o].state));
		holds(o < start || kept[o].deliveries == m[o].deliveries - (m[o].state == COORD_ACQUIRED)
		    || (failures > 0 && m[o].state == COORD_ACQUIRED && kept[o].deliveries < m[o].deliveries));
		m[o] = (struct one){ .state = kept[o].state, .deliveries = kept[o].deliveries };
		if (o >= kept_start && (m[o].state != COORD_AVAILABLE || m[o].deliveries > 0))
			sending[n++] = (struct coord_share_run){ base + o, base + o, (int16_t)m[o].deliveries, (int8_t)m[o].state };
	}
	start = kept_start;
	end = n == 0 ? start : sending[n - 1].last - base + 1;
	coord_runs_load(&r, &(struct coord_share_state){ .start = base + start, .count = n, .runs = sending }, &k);
	expire();
	reloads++;
}

static void
history(uint64_t number)
{
	static const int64_t bases[] = { 0, UINT32_MAX - 50, INT64_MAX - N - 10 };

	seed = number << 32;
	memset(m, 0, sizeof m);
	memset(kept, 0, sizeof kept);
	base = bases[number % 3];
	start = end = kept_start = writing = 0;
	k = (struct coord_rules){ .now_ms = number % 2 ? UINT32_MAX - 300 : 5, .deliveries = 2 + (int32_t)below(4),
		.lock_ms = 100, .delay_ms = below(2) ? 30 : 0, .letters = below(2), .renew = true };
	coord_runs_load(&r, &(struct coord_share_state){ .start = base }, &k);
	for (int step = 0; step < STEPS; step++) {
		int64_t die = below(100);
		if (die < 12)
			k.now_ms += below(40);
		if (die == 0)
			k.deliveries = below(3) == 0 ? COORD_UNLIMITED : 2 + (int32_t)below(4);
		(die < 12 ? expire : die < 30 ? lock : die < 55 ? acknowledge : die < 85 ? write_on : die < 88 ? disown
		    : die < 96 ? archive : die < 98 ? cut : start_anew)();
		compare();
	}
}

START_TEST(runs_do_what_single_offsets_would)
{
	for (uint64_t number = 1; number <= SEEDS; number++)
		history(number);
	ck_assert(refusals > SEEDS && commits > SEEDS && failures > SEEDS && reloads > SEEDS);
}
END_TEST

static void
take(int64_t first, int64_t last, int owner)
{
	coord_runs_lock(&r, &(struct coord_share_run){ .first = first, .last = last }, 1, last + 1, (uint16_t)owner, &k);
}

START_TEST(a_record_in_flight_takes_sixteen_bytes_at_most)
{
	enum { LOCKS = 4000 };
	double worst = 0;

	for (int64_t o = 0; o < LOCKS; o++) { /* each another member's */
		take(o, o, 1 + (int)o);
		if (o >= 100 && (double)r.cap * sizeof *r.at / r.count > worst)
			worst = (double)r.cap * sizeof *r.at / r.count;
	}
	ck_assert_int_eq(r.count, LOCKS);
	for (int64_t o = 0; o < LOCKS - 100; o++) {
		coord_runs_cut(&r, o);
		if ((double)r.cap * sizeof *r.at / r.count > worst)
			worst = (double)r.cap * sizeof *r.at / r.count;
	}
	coord_runs_load(&r, &(struct coord_share_state){ .start = 0 }, &k);
	for (int64_t o = 0; o < LOCKS; o += 500)
		take(o, o + 499, 1 + (int)o);
	printf("bytes a record in flight: %.2f at worst (no two alike), %.3f in fetches of 500\n", worst,
	    (double)r.cap * sizeof *r.at / LOCKS);
	ck_assert_double_le(worst, 16);
	ck_assert_int_eq(r.count, LOCKS / 500);
}
END_TEST

/* One run at a time it would be 10^11 steps. */
START_TEST(half_a_million_acknowledgements_at_once_take_one_pass)
{
	enum { MANY = 500000 };
	static const int8_t type[2] = { COORD_ACCEPT, COORD_RELEASE };
	struct coord_ack *ack = rk_mem_get(MANY * sizeof *ack);
	struct coord_share_run *to = rk_mem_get(MANY * sizeof *to);
	struct rk_str why;
	bool writes;

	take(0, MANY - 1, 1);
	for (int32_t i = 0; i < MANY; i++)
		ack[i] = (struct coord_ack){ i, i, &type[i % 2], 1 };
	ck_assert_int_eq(coord_runs_ack(&r, ack, MANY, 1, &k, &writes, &why), RK_OK);
	ck_assert(coord_runs_send(&r, &k, to, &sent));
	ck_assert_int_eq(sent.count, MANY);
	ck_assert_int_eq(sent.complete, MANY / 2);
	coord_runs_sent(&r, true, &k);
	ck_assert_int_eq(coord_runs_available(&r), 1);
	coord_runs_check(&r);
	rk_mem_put(ack);
	rk_mem_put(to);
}
END_TEST

START_TEST(a_state_that_makes_no_sense_is_taken_as_far_as_it_does)
{
	const struct coord_share_run odd[] = { { 0, 11, 1, COORD_ACKNOWLEDGED }, { 13, 12, 1, COORD_ARCHIVED },
		{ 14, 14, -7, 99 }, { 14, 15, INT16_MAX, COORD_AVAILABLE }, { 16, 16, 1, COORD_ACQUIRED },
		{ 20, INT64_MAX, 1, COORD_ARCHIVED } };

	coord_runs_load(&r, &(struct coord_share_state){ .start = 10, .count = rk_countof(odd), .runs = odd }, &k);
	coord_runs_check(&r);
	ck_assert_int_eq(r.start, 12);
	ck_assert_int_eq(r.end, 10 + (int64_t)COORD_WINDOW_MAX);
	ck_assert_int_eq(r.at[coord_runs_find(&r, 14)].state, COORD_AVAILABLE);
	ck_assert_int_eq(r.at[coord_runs_find(&r, 15)].state, COORD_ARCHIVED); /* poison: not once more */
	ck_assert_int_eq(r.at[coord_runs_find(&r, 16)].state, COORD_AVAILABLE);
}
END_TEST

static void
before(void)
{
	k = (struct coord_rules){ .now_ms = 1, .deliveries = 5, .lock_ms = 100 };
}

static void
after(void)
{
	coord_runs_free(&r);
}

int
main(void)
{
	const TTest *const all[] = { runs_do_what_single_offsets_would, a_record_in_flight_takes_sixteen_bytes_at_most,
		half_a_million_acknowledgements_at_once_take_one_pass, a_state_that_makes_no_sense_is_taken_as_far_as_it_does };

	return claims("queue_runs", all, rk_countof(all), before, after);
}
