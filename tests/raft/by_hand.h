/* by_hand.h - one node of a quorum, and the events that the tests feed it. */
#ifndef RAFT_BY_HAND_H
#define RAFT_BY_HAND_H
#include "raft/raft.h"
#include "tests/claim.h"

static struct raft r;
static struct raft_todo t;
static int64_t now;
static struct raft_voters three, one;

static inline struct raft_key
key(int32_t id)
{
	struct raft_key k = { id, { { 7, (uint8_t)id } } };
	return k;
}

static inline struct raft_voters
voters(int32_t n)
{
	struct raft_voters v = { .count = (uint32_t)n };

	for (int32_t i = 0; i < n; i++) {
		struct raft_voter *p = &v.voter[i];
		*p = (struct raft_voter){ .key = key(i + 1), .max_version = 1 };
		p->ends.count = 1;
		snprintf(p->ends.end[0].name, sizeof p->ends.end[0].name, "CONTROLLER");
		snprintf(p->ends.end[0].host, sizeof p->ends.end[0].host, "h%d", (int)i + 1);
		p->ends.end[0].port = 9093;
	}
	return v;
}

static inline void
step(struct raft_event e)
{
	e.now_ms = now;
	raft_step(&r, &e, &t);
}

static inline void
at(int64_t ms)
{
	now = ms;
	step((struct raft_event){ .kind = RAFT_TICK });
}

static inline void
recv_msg(struct raft_msg m)
{
	step((struct raft_event){ .kind = RAFT_RECV, .msg = &m });
}

static inline void
flushed(void)
{
	step((struct raft_event){ .kind = RAFT_FLUSHED, .mark = raft_mark(&r) });
}

static inline struct raft_start
node(int32_t id, const struct raft_voters *v, const struct raft_change *c)
{
	return (struct raft_start){ .self = id <= (int32_t)v->count ? v->voter[id - 1]
	    : (struct raft_voter){ .key = key(id), .max_version = 1 }, .can_vote = true,
		.conf = RAFT_CONF_DEFAULT, .seed = 42, .now_ms = now,
		.vote = { 0, -1, { .id = -1 } }, .change = c, .changes = 1 };
}

/* Node id of a fresh quorum whose voters are in a 0-0 checkpoint. */
static inline void
fresh(int32_t id, struct raft_voters *v)
{
	struct raft_change c = { -1, 1, v };
	now = 1000;
	struct raft_start s = node(id, v, &c);
	raft_init(&r, &s);
	at(now);
}

static inline struct raft_msg *
sent(enum raft_kind kind, int32_t to)
{
	for (uint32_t i = 0; i < t.count; i++)
		if (t.msg[i].kind == kind && !t.msg[i].reply && t.msg[i].to == to)
			return &t.msg[i];
	return NULL;
}

static inline struct raft_msg *
answered(uint64_t call)
{
	for (uint32_t i = 0; i < t.count; i++)
		if (t.msg[i].reply && t.msg[i].call == call)
			return &t.msg[i];
	return NULL;
}

static inline struct raft_msg
reply_to(const struct raft_msg *q)
{
	struct raft_msg m = { .kind = q->kind, .reply = true, .call = q->call, .epoch = q->epoch,
		.leader = -1, .hw = -1, .diverging = { 0, -1 } };
	return m;
}

static inline struct raft_msg
vote_from(int32_t id, int32_t epoch, bool pre)
{
	return (struct raft_msg){ .kind = RAFT_VOTE, .call = 99, .epoch = epoch, .from = key(id),
		.voter = r.self.key, .pre = pre };
}

static inline struct raft_msg
fetch_from(int32_t id, int64_t offset, int32_t last_epoch)
{
	return (struct raft_msg){ .kind = RAFT_FETCH, .call = 50 + (uint64_t)id, .epoch = r.vote.epoch,
		.from = key(id), .offset = offset, .last_epoch = last_epoch, .hw = -1, .max_wait_ms = 500,
		.max_bytes = 1000 };
}

static inline void
grant(enum raft_role role, int32_t from)
{
	ck_assert_int_eq(r.role, role);
	struct raft_msg *q = sent(RAFT_VOTE, from);
	ck_assert_ptr_nonnull(q);
	ck_assert(q->pre == (role == RAFT_PROSPECTIVE));
	struct raft_msg m = reply_to(q);
	m.granted = true;
	recv_msg(m);
	if (r.role == RAFT_PROSPECTIVE && r.log_end == 0) /* the third voter does not respond */
		at(r.deadline_ms);
}

/* Node 1 of three becomes leader of epoch 1; its log is [0, 3): LeaderChange, KRaftVersion, Voters. */
static inline void
lead(void)
{
	fresh(1, &three);
	at(r.deadline_ms);
	grant(RAFT_PROSPECTIVE, 2);
	grant(RAFT_CANDIDATE, 3);
	ck_assert_int_eq(r.role, RAFT_LEADER);
}

/* Node 1 follows 2 in epoch 5. */
static inline void
follow(void)
{
	fresh(1, &three);
	recv_msg((struct raft_msg){ .kind = RAFT_BEGIN, .call = 9, .epoch = 5, .leader = 2,
		.voter = r.self.key });
	ck_assert_int_eq(r.role, RAFT_FOLLOWER);
	ck_assert_int_eq(answered(9)->err, RK_OK);
}

/* The same with a log of [0, 10), and no response from the leader yet. */
static inline void
follow_with_records(void)
{
	struct raft_change c = { -1, 1, &three };
	struct raft_start s = node(1, &three, &c);

	s.log_end = 10;
	s.epoch = &(struct raft_epoch){ .epoch = 1, .start = 0 };
	s.epochs = 1;
	raft_init(&r, &s);
	recv_msg((struct raft_msg){ .kind = RAFT_BEGIN, .call = 9, .epoch = 5, .leader = 2, .voter = r.self.key });
}

/* From node 3, which has that log too. */
static inline struct raft_msg
current_prevote(void)
{
	struct raft_msg m = vote_from(3, 5, true);

	m.offset = 10;
	m.last_epoch = 1;
	return m;
}

static inline void
got(const struct raft_msg *fetch, int64_t base, int64_t end, int32_t epoch, int64_t hw)
{
	struct raft_msg m = reply_to(fetch);
	struct raft_batches b = { .handle = 77, .base = base, .end = end, .runs = end > base,
		.run = { { epoch, base } } };

	m.leader = r.vote.leader;
	m.hw = hw;
	m.got = &b;
	recv_msg(m);
}

static inline void
make_voters(void)
{
	three = voters(3);
	one = voters(1);
}
#endif
