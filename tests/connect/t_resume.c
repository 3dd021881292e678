/* t_resume.c - restarts of the PostgreSQL source, against a model of the WAL, the slot and Debezium's offsets. */
#include "src/connect/postgres/resume.h"
#include "tests/claim.h"

enum { SEEDS = 2000, TRANSACTIONS = 12, CHANGES_MAX = 16, OPEN = 3, FIRST_LSN = 1000, RESTARTS = 12 };

struct change {
	uint64_t lsn;
	char kind;
	uint32_t nth;            /* among those with its LSN, from 1 */
	uint32_t first, records; /* its records, numbered in the order of the stream */
};

struct transaction {
	uint32_t xid, count;
	uint64_t commit_lsn, end_lsn; /* of the commit record */
	struct change changes[CHANGES_MAX];
};

static struct model {
	uint64_t seed, random;
	struct transaction log[TRANSACTIONS]; /* in commit order */
	uint32_t records;
	struct connect_pg_slot slot;
	struct connect_buffer offset; /* the stored one */
	uint32_t next;                /* the record after the last emitted one */
	bool may_repeat;              /* Debezium emitted the last record */
	bool has_diverged;            /* the source has noticed that */
} m;

#define EXPECT(condition) \
	do { \
		if (!(condition)) \
			ck_abort_msg("seed %" PRIu64 ", offset %.*s: %s", m.seed, (int)m.offset.len, m.offset.at, #condition); \
	} while (0)

static uint32_t
below(uint32_t bound)
{
	m.random = m.random * 6364136223846793005u + 1442695040888963407u;
	return (uint32_t)(m.random >> 33) % bound;
}

/* --- PostgreSQL */

static void
add_changes(struct transaction *t, uint64_t lsn)
{
	char kind = "IIUDTM"[below(6)];
	uint32_t rows = kind == 'I' ? 1 + below(4) : 1;

	/* A delete has a tombstone, and a truncation may name several tables. */
	for (uint32_t i = 1; i <= rows && t->count < CHANGES_MAX; i++)
		t->changes[t->count++] = (struct change){ lsn, kind, i, 0, kind == 'D' ? 2 : kind == 'T' ? 1 + below(2) : 1 };
}

static void
generate(uint64_t seed)
{
	struct transaction open[OPEN] = { 0 };
	uint64_t lsn = FIRST_LSN;
	uint32_t xid = 700;

	connect_buffer_free(&m.offset);
	m = (struct model){ .seed = seed, .random = seed * 0x9e3779b97f4a7c15u };
	for (uint32_t done = 0; done < TRANSACTIONS; lsn += 8 * (1 + below(2))) {
		struct transaction *t = &open[below(OPEN)];
		t->xid = t->xid != 0 ? t->xid : xid++;
		if (below(4) != 0) {
			add_changes(t, lsn);
			continue;
		}
		t->commit_lsn = lsn;
		t->end_lsn = lsn + 8;
		for (uint32_t i = 0; i < t->count; i++) {
			t->changes[i].first = m.records;
			m.records += t->changes[i].records;
		}
		m.log[done++] = *t;
		*t = (struct transaction){ 0 };
	}
	m.slot = (struct connect_pg_slot){ .exists = true, .confirmed_lsn = FIRST_LSN, .wal_end_lsn = lsn };
}

/* --- the source */

static struct connect_pg_position
stored(void)
{
	struct rk_arena a = CONNECT_ARENA;
	struct connect_pg_position p;
	struct connect_error e;
	const struct rk_json *j = connect_json_parse(&a, connect_buffer_str(&m.offset), &e);

	EXPECT(j != NULL && connect_pg_position_read(j, &p, &e));
	rk_arena_free(&a);
	return p;
}

static struct connect_pg_plan
plan_with(struct connect_pg_slot slot)
{
	struct connect_pg_position p = stored();

	return connect_pg_plan(CONNECT_PG_INITIAL, &p, slot);
}

static void
store(struct connect_pg_position p)
{
	connect_buffer_clear(&m.offset);
	connect_pg_position_write(&m.offset, &p);
	EXPECT(memmem(m.offset.at, m.offset.len, "lsn_proc", 8) == NULL); /* Debezium would skip changes */
	if (below(2) == 0)
		m.slot.confirmed_lsn = p.commit_lsn;
}

static void
handle_change(struct connect_pg_cursor *c, const struct change *change)
{
	enum connect_pg_action action = connect_pg_cursor_change(c, change->lsn);

	if (action == CONNECT_PG_SKIP || (action == CONNECT_PG_SKIP_IF_SINGLE && change->records == 1))
		return;
	EXPECT(change->first <= m.next);
	EXPECT(change->first == m.next || m.may_repeat);
	m.next = change->first + change->records;
	m.may_repeat = false;
}

static bool
keep_alive(struct connect_pg_cursor *c, uint64_t lsn)
{
	m.has_diverged = !connect_pg_cursor_reach(c, lsn);
	connect_pg_cursor_advance(c, lsn);
	return !m.has_diverged;
}

/* Starts from the stored offset, handles at most so many messages, and stores the position. */
static void
stream(int32_t messages)
{
	struct connect_pg_plan plan = plan_with(m.slot);

	EXPECT(plan.verdict == CONNECT_PG_PROCEED && !plan.takes_snapshot && !plan.creates_slot);
	EXPECT(plan.position.commit_lsn >= m.slot.confirmed_lsn);
	uint64_t start_lsn = plan.position.history.witness.lsn != 0 ? m.slot.confirmed_lsn : plan.position.commit_lsn;
	struct connect_pg_cursor c = connect_pg_cursor_at(plan.position, start_lsn);

	for (const struct transaction *t = m.log; t < m.log + TRANSACTIONS; t++) {
		if (t->commit_lsn < start_lsn)
			continue;
		if (below(2) == 0 && !keep_alive(&c, t->commit_lsn - 8 * below(4)))
			return;
		if (messages-- <= 0)
			break;
		struct connect_pg_witness met = { t->commit_lsn, t->xid };
		enum connect_pg_novelty novelty = connect_pg_cursor_meet(&c, met);
		m.has_diverged = novelty == CONNECT_PG_DIVERGED;
		if (m.has_diverged)
			return;
		if (novelty == CONNECT_PG_REPEATED)
			continue;
		connect_pg_cursor_begin(&c, t->xid, 1);
		for (uint32_t i = 0; i < t->count && messages-- > 0; i++) {
			handle_change(&c, &t->changes[i]);
			if (below(4) == 0)
				connect_pg_cursor_advance(&c, t->end_lsn);
		}
		if (messages-- <= 0)
			break;
		connect_pg_cursor_commit(&c, t->end_lsn);
	}
	if (messages <= 0 || keep_alive(&c, m.slot.wal_end_lsn))
		store(c.position);
}

static void
expect_bad_slots_to_fail(void)
{
	struct connect_pg_slot slot = m.slot;

	EXPECT(plan_with((struct connect_pg_slot){ .wal_end_lsn = slot.wal_end_lsn }).verdict == CONNECT_PG_SLOT_MISSING);
	for (const struct transaction *t = m.log; t < m.log + TRANSACTIONS; t++) {
		const struct change *last = &t->changes[t->count > 0 ? t->count - 1 : 0];
		slot.confirmed_lsn = t->end_lsn;
		EXPECT(last->first + last->records <= m.next || plan_with(slot).verdict == CONNECT_PG_SLOT_AHEAD);
	}
}

static void
restart_until_the_end(void)
{
	for (int i = 0; i < RESTARTS; i++) {
		expect_bad_slots_to_fail();
		stream((int32_t)below(12));
		EXPECT(!m.has_diverged);
	}
	stream(INT32_MAX);
	EXPECT(m.next == m.records && !m.has_diverged);
}

/* --- Debezium */

static const char *
type_name(char kind)
{
	return kind == 'I' ? "INSERT" : kind == 'U' ? "UPDATE" : kind == 'D' ? "DELETE" : kind == 'T' ? "TRUNCATE" : "MESSAGE";
}

/* Debezium stops at the BEGIN, the COMMIT or any record of a transaction. False: that transaction is empty. */
static bool
stop_debezium(void)
{
	uint32_t index = below(TRANSACTIONS), confirmed = below(index + 1), where = below(6);
	const struct transaction *t = &m.log[index];

	if (t->count == 0)
		return false;
	const struct change *c = &t->changes[where == 0 ? 0 : where == 1 ? t->count - 1 : below(t->count)];
	uint64_t lsn = where == 1 ? t->end_lsn : c->lsn;
	uint64_t commit_lsn = where == 1 ? lsn : index == 0 ? 0 : t[-1].end_lsn;

	m.may_repeat = true;
	m.next = c->first + (where == 0 ? 0 : where == 1 ? c->records : 1 + below(c->records));
	m.slot.confirmed_lsn = confirmed == 0 ? FIRST_LSN : m.log[confirmed - 1].end_lsn;
	/* The first heartbeat after a restart of an older release has lsn_commit in place of lsn. */
	bool was_restarted = commit_lsn != 0 && below(4) == 0;
	connect_put_format(&m.offset, "{\"lsn\":%" PRIu64 ",\"txId\":%u,\"messageType\":\"%s\"",
	    was_restarted ? commit_lsn : lsn, t->xid,
	    where == 0       ? "BEGIN"
	        : where == 1 ? "COMMIT"
	                     : type_name(c->kind));
	/* Without lsn_commit, a slot after lsn cannot be told from one that another client has advanced. */
	if (commit_lsn != 0 && (was_restarted || lsn < m.slot.confirmed_lsn || below(3) != 0))
		connect_put_member_int(&m.offset, "lsn_commit", (int64_t)commit_lsn);
	bool lags = !was_restarted && below(4) == 0;
	connect_put_member_int(&m.offset, "lsn_proc", (int64_t)(lags ? lsn - 8 : lsn));
	uint32_t overcount = c->lsn == t->changes[0].lsn && c->nth > 1 ? below(3) : 0;
	if (below(3) != 0)
		connect_put_member_int(&m.offset, "lsn_events_processed", lags ? 1 + below(4) : c->nth + overcount);
	connect_put_char(&m.offset, '}');
	return true;
}

/* --- claims */

START_TEST(own_offsets_lose_and_repeat_nothing)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		generate(seed);
		store((struct connect_pg_position){ { UINT64_MAX, 2, 3, { 0 } }, .commit_lsn = FIRST_LSN });
		restart_until_the_end();
		EXPECT(stored().history.system_id == UINT64_MAX && stored().history.timeline == 2);
		EXPECT(stored().history.rewound_id == 3);
	}
}
END_TEST

START_TEST(debezium_offsets_lose_nothing)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		generate(seed);
		if (stop_debezium())
			restart_until_the_end();
	}
}
END_TEST

/* After the disk snapshot come other transactions, at the same LSNs or later ones. The slot is that of the disk. */
START_TEST(a_return_to_a_disk_snapshot_is_noticed_if_a_received_transaction_is_gone)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		generate(seed);
		store((struct connect_pg_position){ .commit_lsn = FIRST_LSN });
		stream(1 + (int32_t)below(60));
		uint32_t kept = below(TRANSACTIONS), confirmed = below(kept + 1), shift = 8 * below(3) * below(20);
		struct connect_pg_position p = stored();
		if (p.history.witness.lsn < m.log[kept].commit_lsn)
			continue;
		for (struct transaction *t = m.log + kept; t < m.log + TRANSACTIONS; t++) {
			t->xid += 100;
			t->commit_lsn += shift;
			t->end_lsn += shift;
		}
		m.slot.wal_end_lsn += shift;
		m.slot.confirmed_lsn = confirmed == 0 ? FIRST_LSN : m.log[confirmed - 1].end_lsn;
		uint32_t next = m.next;
		stream(INT32_MAX);
		EXPECT(m.has_diverged && m.next == next);
	}
}
END_TEST

START_TEST(an_offset_after_the_end_of_the_wal_fails)
{
	generate(1);
	store((struct connect_pg_position){ .commit_lsn = m.slot.wal_end_lsn + 8 });
	m.slot.confirmed_lsn = FIRST_LSN;
	EXPECT(plan_with(m.slot).verdict == CONNECT_PG_OFFSET_AHEAD);
}
END_TEST

START_TEST(an_interrupted_snapshot_is_repeated_and_the_stream_starts_at_the_first_one)
{
	generate(1);
	store((struct connect_pg_position){ .commit_lsn = FIRST_LSN, .is_snapshot_open = true });
	struct connect_pg_plan plan = plan_with(m.slot);

	EXPECT(plan.verdict == CONNECT_PG_PROCEED && plan.takes_snapshot && !plan.starts_at_snapshot);
	EXPECT(plan.position.commit_lsn == FIRST_LSN);
}
END_TEST

static void
release(void)
{
	connect_buffer_free(&m.offset);
}

int
main(void)
{
	const TTest *all[] = { own_offsets_lose_and_repeat_nothing, debezium_offsets_lose_nothing,
		a_return_to_a_disk_snapshot_is_noticed_if_a_received_transaction_is_gone,
		an_offset_after_the_end_of_the_wal_fails,
		an_interrupted_snapshot_is_repeated_and_the_stream_starts_at_the_first_one };

	return claims("connect_resume", all, rk_countof(all), NULL, release);
}
