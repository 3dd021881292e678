/* broker.h - the broker's lifecycle (registration, heartbeats, controlled shutdown) and its log directories. */
#ifndef NODE_BROKER_H
#define NODE_BROKER_H
#include "src/node/broker/disks.h"
#include "src/node/node.h"

/* --- broker.c, broker_enter.c, broker_beat.c, broker_leave.c: this node's place in the cluster */
bool node_broker_open(struct node *);
void node_broker_turn(struct node *);                          /* after every round of events */
void node_broker_heard(struct node *, int16_t type, const void *record);
void node_broker_reloaded(struct node *);                      /* it registers again, with its file's new values */
void node_broker_changed(struct node *);                       /* the next heartbeat goes at once: a directory failed */
/* Notes that the lease has expired, if it has: no controller has responded for a session (src/core/lease.h). */
void node_broker_lease(struct node *, int64_t now_ms);
/* Controlled shutdown; done comes from the loop when leaderships have moved, or it cannot be. */
void node_broker_leave(struct node *, void (*done)(struct node *));
void node_broker_leave_now(struct node *);                     /* the time is over: done comes no more */
bool node_broker_heard_since(const struct node *, int64_t ms); /* a heartbeat of that time or later was answered */
const char *node_broker_why(const struct node *);              /* why the node is not ready; NULL: it is */
void node_broker_free(struct node *);

/* --- pledge.c: what this broker says of the life before this one */
/* Before it registers, once for each incarnation. The epoch to tell as the previous one: clean when that is known (-1:
 * it was not stopped cleanly), or that of a life that crashed and lost nothing; -1: it may have. asks: another
 * node's controller is asked, and the incarnation may become that of a process which had no answer. Waits. */
int64_t node_pledge_renew(struct node *, int64_t clean, bool asks);
/* Before it does anything as that incarnation: no other process takes the name from now on. Waits. */
void node_pledge_begin(struct node *);
/* The logs were looked at since, and something that was promised is not there. */
bool node_pledge_broken(const struct node *);

/* --- log_ends.c: ReportLogEnds, for the elections of leaderless partitions */
bool node_log_ends_open(struct node *);
void node_log_ends_on_record(struct node *, int16_t type, const void *record);
void node_log_ends_on_snapshot(struct node *);
void node_log_ends_end_of_turn(struct node *);
void node_log_ends_close(struct node *);
/* The broker epoch for the clean shutdown marker. It is -1 while a log may still be rolled back, so that a restart
 * does not make that log trusted. */
int64_t node_clean_shutdown_epoch(struct node *);

/* --- disks.c */
/* Opens log.dirs and sets node->previous_epoch. False: the node cannot start, which has been logged. */
rk_must_use bool node_disks_open(struct node *);
void node_disks_free(struct node *);

/* --- dirs.c: where replicas lie, and directories that fail, as the controller is to know it */
bool node_dirs_open(struct node *);
void node_dirs_turn(struct node *);        /* after every round of events */
void node_dirs_free(struct node *);
#endif
