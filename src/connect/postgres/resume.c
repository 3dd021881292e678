/* resume.c - see resume.h. */
#include "src/connect/postgres/resume.h"

/* --- offsets */

/* A missing or null member gives 0. */
static bool
read_number(const struct rk_json *offset, const char *name, int64_t *n, struct connect_error *e)
{
	const struct rk_json *member = rk_json_get(offset, name);

	*n = 0;
	return member == NULL || member->kind == RK_JSON_NULL || (connect_json_int(offset, name, n) && *n >= 0)
	    || connect_fail(e, "The offset's %s must be an integer that is not negative", name);
}

static bool
is_snapshot_open(const struct rk_json *offset)
{
	bool in_snapshot = connect_json_true(offset, "snapshot") || rk_str_is(rk_json_text(offset, "snapshot"), "INITIAL");

	return in_snapshot
	    && !connect_json_true(offset,
	        rk_json_get(offset, "snapshot_completed") != NULL ? "snapshot_completed" : "last_snapshot_record");
}

/* It is a string, because JSON tools round large numbers. A missing one gives 0. */
static uint64_t
read_system_id(const struct rk_json *offset, const char *name)
{
	struct rk_str text = rk_json_text(offset, name);

	return text.len > 0 ? strtoull(text.at, NULL, 10) : 0;
}

/* The members that only rookery writes. */
static bool
read_own_members(const struct rk_json *offset, struct connect_pg_position *p, struct connect_error *e)
{
	int64_t timeline, lsn, count, witness_lsn, stamp;

	if (!read_number(offset, "timeline", &timeline, e) || !read_number(offset, "change_lsn", &lsn, e)
	    || !read_number(offset, "change_count", &count, e) || !read_number(offset, "witness_lsn", &witness_lsn, e)
	    || !read_number(offset, "witness_stamp", &stamp, e))
		return false;
	p->history = (struct connect_pg_history){ read_system_id(offset, "system_id"),
		(uint32_t)timeline, read_system_id(offset, "rewound_system_id"), { (uint64_t)witness_lsn, stamp } };
	if (lsn != 0) {
		p->change_lsn = (uint64_t)lsn;
		p->change_count = (uint32_t)rk_min(count, INT32_MAX);
		p->is_change_whole = connect_json_true(offset, "change_complete");
	}
	return true;
}

bool
connect_pg_position_read(const struct rk_json *offset, struct connect_pg_position *p, struct connect_error *e)
{
	struct rk_str type = rk_json_text(offset, "messageType");
	bool is_row = rk_str_is(type, "INSERT") || rk_str_is(type, "UPDATE") || rk_str_is(type, "DELETE");
	int64_t lsn, processed, commit, count, xid;

	*p = (struct connect_pg_position){ .is_snapshot_open = is_snapshot_open(offset) };
	if (!read_number(offset, "lsn", &lsn, e) || !read_number(offset, "lsn_proc", &processed, e)
	    || !read_number(offset, "lsn_commit", &commit, e) || !read_number(offset, "lsn_events_processed", &count, e)
	    || !read_number(offset, "txId", &xid, e) || !read_number(offset, "ts_usec", &p->time_us, e))
		return false;
	if (lsn == 0)
		return connect_fail(e, "The offset needs an lsn");
	p->xid = (uint32_t)xid;
	/* Before its first commit, Debezium writes the LSN of the snapshot, or that of a change. */
	p->commit_lsn = (uint64_t)(commit != 0 ? commit : processed == 0 && type.len < 0 ? lsn : 0);
	if (is_row || p->commit_lsn == 0)
		p->change_lsn = (uint64_t)lsn;
	/* After a restart, Debezium before 3.4 replaces lsn with lsn_commit. A count of 0 skips nothing. */
	if (is_row && processed == lsn)
		p->change_count = (uint32_t)rk_min(rk_max(count, 1), INT32_MAX);
	return read_own_members(offset, p, e);
}

/* As a string, because it may exceed a signed 64-bit integer. */
static void
put_system_id(struct connect_buffer *b, const char *name, uint64_t id)
{
	char text[24];

	snprintf(text, sizeof text, "%" PRIu64, id);
	connect_put_member_text(b, name, text);
}

void
connect_pg_position_write(struct connect_buffer *b, const struct connect_pg_position *p)
{
	rk_assert(p->commit_lsn != 0);
	connect_put_char(b, '{');
	connect_put_member_int(b, "lsn", (int64_t)p->commit_lsn);
	if (p->is_snapshot_open) {
		connect_put_member_text(b, "snapshot", "INITIAL");
		connect_put_member_bool(b, "snapshot_completed", false);
		connect_put_member_bool(b, "last_snapshot_record", false);
	} else {
		connect_put_member_int(b, "lsn_commit", (int64_t)p->commit_lsn);
		connect_put_member_text(b, "messageType", "COMMIT");
	}
	connect_put_member_int(b, "txId", p->xid);
	connect_put_member_int(b, "ts_usec", p->time_us);
	if (p->change_count > 0 && !p->is_snapshot_open) {
		connect_put_member_int(b, "change_lsn", (int64_t)p->change_lsn);
		connect_put_member_int(b, "change_count", p->change_count);
		if (p->is_change_whole)
			connect_put_member_bool(b, "change_complete", true);
	}
	if (p->history.system_id != 0) {
		put_system_id(b, "system_id", p->history.system_id);
		connect_put_member_int(b, "timeline", p->history.timeline);
	}
	if (p->history.witness.lsn != 0) {
		connect_put_member_int(b, "witness_lsn", (int64_t)p->history.witness.lsn);
		connect_put_member_int(b, "witness_stamp", p->history.witness.stamp);
	}
	if (p->history.rewound_id != 0)
		put_system_id(b, "rewound_system_id", p->history.rewound_id);
	connect_put_char(b, '}');
}

/* Whatever commits before a change of the incomplete transaction also precedes that transaction. */
uint64_t
connect_pg_position_end(const struct connect_pg_position *p)
{
	return p->commit_lsn > p->change_lsn ? p->commit_lsn : p->change_lsn;
}

/* --- starting */

struct connect_pg_plan
connect_pg_plan(enum connect_pg_snapshot_mode mode, const struct connect_pg_position *stored,
    struct connect_pg_slot slot)
{
	struct connect_pg_plan plan = { .position.commit_lsn = slot.confirmed_lsn };

	if (stored == NULL) {
		plan.creates_slot = !slot.exists && mode != CONNECT_PG_INITIAL_ONLY;
		plan.takes_snapshot = plan.starts_at_snapshot = mode != CONNECT_PG_NO_DATA;
		plan.position.is_snapshot_open = plan.takes_snapshot;
		return plan;
	}
	uint64_t emitted_lsn = connect_pg_position_end(stored);
	plan.takes_snapshot = mode == CONNECT_PG_ALWAYS || (stored->is_snapshot_open && mode != CONNECT_PG_NO_DATA);
	plan.position = *stored;
	plan.position.is_snapshot_open = plan.takes_snapshot;
	if (stored->change_count == 0)
		plan.position.change_lsn = 0;
	if (mode == CONNECT_PG_INITIAL_ONLY) {
		plan.position.commit_lsn = stored->commit_lsn != 0 ? stored->commit_lsn : emitted_lsn;
		return plan;
	}
	if (!slot.exists)
		plan.verdict = CONNECT_PG_SLOT_MISSING;
	else if (slot.confirmed_lsn > emitted_lsn)
		plan.verdict = CONNECT_PG_SLOT_AHEAD;
	else if (emitted_lsn > slot.wal_end_lsn)
		plan.verdict = CONNECT_PG_OFFSET_AHEAD;
	if (plan.position.commit_lsn < slot.confirmed_lsn)
		plan.position.commit_lsn = slot.confirmed_lsn;
	return plan;
}

/* --- streaming */

struct connect_pg_cursor
connect_pg_cursor_at(struct connect_pg_position p, uint64_t start_lsn)
{
	struct connect_pg_witness *w = &p.history.witness;

	rk_assert(p.commit_lsn != 0 && !p.is_snapshot_open && start_lsn <= p.commit_lsn);
	if (w->lsn == 0)
		*w = (struct connect_pg_witness){ p.commit_lsn - 1, 0 };
	bool awaits = w->stamp != 0 && w->lsn >= start_lsn;
	return (struct connect_pg_cursor){ .position = p, .is_skipping = p.change_count > 0, .awaits_witness = awaits,
		.is_verified = !awaits && start_lsn == p.commit_lsn };
}

enum connect_pg_novelty
connect_pg_cursor_meet(struct connect_pg_cursor *c, struct connect_pg_witness met)
{
	struct connect_pg_witness *w = &c->position.history.witness;
	bool is_passed = met.lsn < c->position.commit_lsn;

	if (c->awaits_witness && met.lsn == w->lsn && met.stamp == w->stamp)
		c->awaits_witness = false;
	else if (c->awaits_witness ? met.lsn >= w->lsn || !is_passed : !c->is_verified && is_passed && met.lsn > w->lsn)
		return CONNECT_PG_DIVERGED;
	if (is_passed)
		return CONNECT_PG_REPEATED;
	c->is_verified = true;
	*w = met;
	return CONNECT_PG_NEW;
}

bool
connect_pg_cursor_reach(struct connect_pg_cursor *c, uint64_t lsn)
{
	c->is_verified |= !c->awaits_witness && lsn >= c->position.commit_lsn;
	return !c->awaits_witness || lsn <= c->position.history.witness.lsn;
}

void
connect_pg_cursor_begin(struct connect_pg_cursor *c, uint32_t xid, int64_t time_us)
{
	rk_assert(!c->is_in_transaction);
	c->is_in_transaction = true;
	c->xid = xid;
	c->time_us = time_us;
	c->lsn = c->count = 0;
}

enum connect_pg_action
connect_pg_cursor_change(struct connect_pg_cursor *c, uint64_t lsn)
{
	struct connect_pg_position *p = &c->position;

	rk_assert(c->is_in_transaction);
	/* After a restart of its own, Debezium can overcount the changes that share the LSN of their BEGIN. */
	if (c->count == 0 && lsn == p->change_lsn && !p->is_change_whole && p->change_count > 1)
		p->change_count = 1;
	c->count = lsn == c->lsn ? c->count + 1 : 1;
	c->lsn = lsn;
	/* Skipping ends with the first emitted change: after a repeated one, all that follow it must be repeated too. */
	bool is_stored = c->is_skipping && c->xid == p->xid;
	if (is_stored && (lsn < p->change_lsn || (lsn == p->change_lsn && c->count < p->change_count + p->is_change_whole)))
		return CONNECT_PG_SKIP;
	bool is_last_stored = is_stored && lsn == p->change_lsn && c->count == p->change_count;
	c->is_skipping = false;
	*p = (struct connect_pg_position){ p->history, p->commit_lsn, false, c->time_us, c->xid, lsn, c->count, true };
	return is_last_stored ? CONNECT_PG_SKIP_IF_SINGLE : CONNECT_PG_EMIT;
}

void
connect_pg_cursor_commit(struct connect_pg_cursor *c, uint64_t end_lsn)
{
	rk_assert(c->is_in_transaction);
	c->is_in_transaction = false;
	c->is_skipping &= c->xid != c->position.xid;
	if (!c->is_skipping)
		c->position = (struct connect_pg_position){ c->position.history, c->position.commit_lsn,
			.time_us = c->time_us, .xid = c->xid };
	connect_pg_cursor_advance(c, end_lsn);
}

void
connect_pg_cursor_advance(struct connect_pg_cursor *c, uint64_t lsn)
{
	if (!c->is_in_transaction && lsn > c->position.commit_lsn)
		c->position.commit_lsn = lsn;
}
