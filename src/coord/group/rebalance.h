/* rebalance.h - logs the rebalances of all group types, with the member that caused each one and why. */
#ifndef COORD_REBALANCE_H
#define COORD_REBALANCE_H
#include "src/coord/events.h"
#include "src/coord/group/group_in.h"

enum coord_cause_kind {
	COORD_MEMBER_JOINED,
	COORD_MEMBER_REJOINED,
	COORD_MEMBER_REPLACED,
	COORD_MEMBER_CHANGED,
	COORD_MEMBER_LEFT,
	COORD_SESSION_TIMEOUT,
	COORD_REBALANCE_TIMEOUT,
	COORD_SYNC_TIMEOUT,
	COORD_TOPICS_CHANGED,
	COORD_TOPOLOGY_CHANGED,
	COORD_PROTOCOL_CHANGED,
	COORD_WRITE_FAILED
};

/* The strings are borrowed. One that is empty or null is omitted. */
struct coord_cause {
	enum coord_cause_kind kind;
	struct rk_str member, instance, client_id, host;
	struct rk_str client_reason; /* from JoinGroup or LeaveGroup (KIP-800) */
	int32_t timeout_ms;          /* the timeout that expired; 0: none */
	int32_t others;              /* further members to which the same applies */
};

/* Consumer, share and streams groups: the event for a write that raises the group epoch. Call it before the write, and
 * pass the result to coord_event_written. members is the count after the write. */
struct coord_event *coord_rebalance_event(const struct coord_group *, const char *type, int32_t epoch, int32_t members,
    const struct coord_cause *);

/* Classic groups: a rebalance writes nothing until it ends, so its causes are collected until then. m may be NULL. */
void coord_rebalance_note(struct coord_group *, enum coord_cause_kind, const struct coord_group_member *m,
    struct rk_str client_reason);
/* The group's assignment or its Empty state has been written, with this result. */
void coord_rebalance_end(struct coord_group *, enum rk_err);
void coord_rebalance_forget(struct coord_group *);
int64_t coord_rebalance_bytes(const struct coord_group *);

/* Events for writes that convert a group, or delete it (whole) or some of its offsets. reason is a literal. */
struct coord_event *coord_group_converted_event(struct rk_str group, const char *protocol, const char *reason);
struct coord_event *coord_group_deleted_event(const struct coord_group *, bool whole, uint32_t offsets,
    const char *reason);
#endif
