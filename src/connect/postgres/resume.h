/* resume.h - where the PostgreSQL source starts, and which changes it has emitted already. These functions are pure.
 *
 * PostgreSQL sends whole transactions in commit order, but the LSNs of their changes interleave, and the rows of a COPY
 * share an LSN. A position is therefore the end of the last complete transaction, plus a count within the next one.
 * Only that end is ever confirmed to the slot.
 *
 * A database that returns to a disk snapshot reuses LSNs, and its slot returns with it. A position therefore also names
 * its witness, the last transaction that was received. The stream restarts at the slot's position, and must repeat what
 * the offset says of that stretch: the witness, and nothing between it and the position. Until then, nothing is
 * emitted or confirmed.
 *
 * Each implementation resumes from the other's offsets. Debezium stores one offset for all records of a change, so its
 * last change may be incomplete. When in doubt, a change is repeated. rookery never writes lsn_proc, because Debezium
 * would then search for that change and can skip too many. It keeps the count in members of its own, and Debezium
 * repeats the incomplete transaction. */
#ifndef CONNECT_PG_RESUME_H
#define CONNECT_PG_RESUME_H
#include "src/connect/base.h"

/* A transaction, or a logical message outside of one. */
struct connect_pg_witness {
	uint64_t lsn;  /* within its commit record, or the message's record; 0: there is no witness */
	int64_t stamp; /* its commit time or a checksum, which is positive; 0: only what follows the LSN is known */
};

/* The WAL that LSNs refer to. Debezium's offsets do not name it. */
struct connect_pg_history {
	uint64_t system_id; /* 0: not known */
	uint32_t timeline;  /* 0: not known */
	/* A system whose WAL once ended before the position, so that other changes have reused those LSNs; 0: none;
	 * UINT64_MAX: there were several, so none is accepted. */
	uint64_t rewound_id;
	struct connect_pg_witness witness;
};

struct connect_pg_position {
	struct connect_pg_history history;
	uint64_t commit_lsn; /* every transaction that commits before it was emitted; 0: not known */
	bool is_snapshot_open;
	int64_t time_us;
	uint32_t xid; /* of the last transaction */
	/* The last emitted change of transaction xid, if that is incomplete. */
	uint64_t change_lsn; /* 0: none */
	uint32_t change_count; /* among the changes with that LSN */
	bool is_change_whole;  /* all its records were emitted */
};

rk_must_use bool connect_pg_position_read(const struct rk_json *offset, struct connect_pg_position *,
    struct connect_error *);
void connect_pg_position_write(struct connect_buffer *, const struct connect_pg_position *);
/* Everything that commits before this LSN was emitted. */
uint64_t connect_pg_position_end(const struct connect_pg_position *);

/* --- starting */

enum connect_pg_snapshot_mode { CONNECT_PG_INITIAL, CONNECT_PG_ALWAYS, CONNECT_PG_NO_DATA, CONNECT_PG_INITIAL_ONLY };

struct connect_pg_slot {
	bool exists;
	uint64_t confirmed_lsn, wal_end_lsn;
	bool is_on_standby, fails_over;
	bool are_all_taken; /* the server has no room for another slot */
	int32_t active_pid; /* 0: no client uses it */
};

struct connect_pg_plan {
	enum { CONNECT_PG_PROCEED, CONNECT_PG_SLOT_MISSING, CONNECT_PG_SLOT_AHEAD, CONNECT_PG_OFFSET_AHEAD } verdict;
	bool creates_slot;
	bool takes_snapshot;
	/* The stream starts where the snapshot was taken. Otherwise it starts at position, which is earlier: replaying the
	 * changes in between deletes the rows that an interrupted snapshot emitted and the new one no longer has. */
	bool starts_at_snapshot;
	struct connect_pg_position position;
};
/* stored is NULL if there is no offset. */
struct connect_pg_plan connect_pg_plan(enum connect_pg_snapshot_mode, const struct connect_pg_position *stored,
    struct connect_pg_slot);

/* --- streaming */

struct connect_pg_cursor {
	struct connect_pg_position position; /* valid once the caller has emitted the last change */
	bool is_in_transaction, is_skipping;
	bool is_verified;    /* the server's WAL has the position */
	bool awaits_witness; /* the server must send it again */
	uint32_t xid, count;
	uint64_t lsn;
	int64_t time_us;
};
enum connect_pg_action {
	CONNECT_PG_EMIT,
	CONNECT_PG_SKIP,
	CONNECT_PG_SKIP_IF_SINGLE /* at least its first record was emitted */
};

enum connect_pg_novelty { CONNECT_PG_NEW, CONNECT_PG_REPEATED, CONNECT_PG_DIVERGED };

/* start_lsn is where the stream starts. Without a witness, it must be the position's commit_lsn. */
struct connect_pg_cursor connect_pg_cursor_at(struct connect_pg_position, uint64_t start_lsn);
/* Call it first for each transaction and each message outside of one. Only a new one is passed to the cursor. */
enum connect_pg_novelty connect_pg_cursor_meet(struct connect_pg_cursor *, struct connect_pg_witness);
/* Call it first for each keepalive. False: the WAL has diverged. */
rk_must_use bool connect_pg_cursor_reach(struct connect_pg_cursor *, uint64_t lsn);
void connect_pg_cursor_begin(struct connect_pg_cursor *, uint32_t xid, int64_t time_us);
enum connect_pg_action connect_pg_cursor_change(struct connect_pg_cursor *, uint64_t lsn);
void connect_pg_cursor_commit(struct connect_pg_cursor *, uint64_t end_lsn);
/* The server has sent everything that commits before the LSN. This has no effect inside a transaction. */
void connect_pg_cursor_advance(struct connect_pg_cursor *, uint64_t lsn);
#endif
