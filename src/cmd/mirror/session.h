/* session.h - one run of rookery cluster-mirrors: its connection, its deadline, and requests with retries.
 *
 * A function that returns false leaves the cause in client.why, which cmd_mirror_failed prints. Responses are in the
 * client's arena, and are valid until the next cmd_mirror_wait. */
#ifndef CMD_MIRROR_SESSION_H
#define CMD_MIRROR_SESSION_H
#include "base/set.h"
#include "protocol/gen/alter_mirror.h"
#include "protocol/gen/sync_mirror.h"
#include "protocol/mirror.h"
#include "src/cmd/client/mirrors.h"

enum {
	CMD_MIRROR_BROKER_MS = 3000, /* for a request that a broker serves from its memory */
	CMD_MIRROR_GRACE_MS = 1000,  /* for the brokers, after a comparison of configs has timed out */
	CMD_MIRROR_LISTED_MAX = 20,  /* the partitions that an error message names */
};

struct cmd_patterns {
	struct rk_str *at;
	struct cmd_regex **compiled;
	int32_t len;
};
struct cmd_topic_ids {
	struct rk_uuid *at;
	int32_t len;
};
struct cmd_mirror_session {
	const struct cmd_args *args;
	struct cmd_client client;
	struct rk_arena arena; /* lasts for the whole command */
	const char *name;      /* --mirror, or NULL */
	const char *addresses; /* for reconnecting: the bootstrap addresses and all brokers */
	struct cmd_patterns topics, exclude;
	struct cmd_topic_ids make_read_only, make_writable; /* of the next SyncMirror request */
	struct kp_sync_mirror_req_announced *announced;     /* likewise */
	int32_t announced_count;
	bool assume_stopped; /* likewise */
	bool reverses;       /* it is one side of --reverse */
	int64_t timeout_ms, deadline_ms, progress_ms;
};

rk_must_use bool cmd_mirror_connect(struct cmd_mirror_session *);
bool cmd_mirror_selects(const struct cmd_mirror_session *, struct rk_str topic); /* it matches --topics */
bool cmd_mirror_excludes(const struct cmd_mirror_session *, struct rk_str topic);
/* Gives the next step the whole --timeout. */
void cmd_mirror_next_step(struct cmd_mirror_session *);
/* Sleeps and frees all responses. Every few seconds, it prints the progress text. False: the deadline has passed, and
 * the responses are still valid. */
bool cmd_mirror_wait(struct cmd_mirror_session *, int64_t ms, const char *progress, ...) rk_format(3, 4);

/* Describes the session's mirror, which is then all->at[0], or all mirrors if it has no name. */
rk_must_use bool cmd_mirror_load(struct cmd_mirror_session *, bool partitions, struct cmd_mirrors *all);
/* A request with the session's mirror and patterns. */
struct kp_alter_mirror_req cmd_mirror_request(const struct cmd_mirror_session *, enum kp_mirror_action);
/* The response's topics are sorted by name, and last for the whole command. */
rk_must_use bool cmd_mirror_send(struct cmd_mirror_session *, const struct kp_alter_mirror_req *,
    struct kp_alter_mirror_res *);
/* Sends SyncMirror with the session's patterns to the coordinator. The response's topics are sorted by name. */
rk_must_use bool cmd_mirror_sync(struct cmd_mirror_session *, enum kp_sync_mode, struct kp_sync_mirror_res *);
/* The results of the coordinator's latest rounds. It does not contact the source, and is not retried. */
rk_must_use bool cmd_mirror_sync_status(struct cmd_client *, const struct cmd_mirrors *, const struct cmd_mirror *,
    struct kp_sync_mirror_res *);
/* Waits until every broker that responds shows a change, so that the next request can go to any of them. The mirror is
 * NULL if a broker does not have it. */
typedef bool cmd_mirror_shows_fn(const struct cmd_mirror *, const struct kp_alter_mirror_req *);
rk_must_use bool cmd_mirror_propagate(struct cmd_mirror_session *, cmd_mirror_shows_fn *,
    const struct kp_alter_mirror_req *);

/* --- print.c. Returned texts are in the client's arena. */
int cmd_mirror_failed(struct cmd_mirror_session *);                         /* prints client.why and returns 1 */
const char *cmd_mirror_text(struct cmd_mirror_session *, struct rk_str);    /* printable and on one line */
const char *cmd_mirror_count(struct cmd_mirror_session *, int64_t, const char *noun); /* "1 topic", "2 topics" */
const char *cmd_mirror_seconds(struct cmd_mirror_session *, int64_t ms, const char *unknown);
const char *cmd_mirror_problem_kind(int8_t kind);
void cmd_mirror_print_problems(struct cmd_mirror_session *, const struct kp_sync_mirror_res *, FILE *);
void cmd_mirror_print_users(struct cmd_mirror_session *, const struct kp_sync_mirror_res *);
void cmd_mirror_print_missing(struct cmd_mirror_session *, const struct kp_sync_mirror_res *); /* with the users */
void cmd_mirror_print_unconfirmed(struct cmd_mirror_session *, const struct cmd_mirror *);
void cmd_mirror_print_beginning(struct cmd_mirror_session *, const struct cmd_mirror_topic *); /* if it is missing */

/* --- partitions.c: waiting for the leaders of the topics that a request changed */
typedef bool cmd_mirror_done_fn(const struct cmd_mirror_topic *, const struct cmd_mirror_partition *, const void *arg);
/* False: it has printed the partitions that are not done. goal completes "Waiting for 3 partitions to". */
rk_must_use bool cmd_mirror_await(struct cmd_mirror_session *, const struct kp_alter_mirror_res *, const char *goal,
    cmd_mirror_done_fn *done, const void *arg, struct cmd_mirrors *);
/* Prints the partitions of these topics that are in the state, and returns their number. */
int64_t cmd_mirror_name_partitions(struct cmd_mirror_session *, const struct cmd_mirror *,
    const struct kp_alter_mirror_res *, const char *state);

/* --- start.c */
void cmd_mirror_print_plan(struct cmd_mirror_session *, const struct kp_sync_mirror_res *);
/* False: a fail-back of --reverse would not be complete, or would drop records that only its cluster has. */
bool cmd_mirror_is_reversible(const struct kp_sync_mirror_res *plan);

/* --- stop.c */
rk_must_use bool cmd_mirror_await_stopped(struct cmd_mirror_session *, struct kp_alter_mirror_res *);
int cmd_mirror_no_match(const struct cmd_mirror_session *);
void cmd_mirror_print_dry_stop(struct cmd_mirror_session *, int32_t topics);

/* --- outdated.c */
/* Has the coordinator read the source's configs. It changes nothing. After a failure, the plan has no topics. */
void cmd_mirror_compare_configs(struct cmd_mirror_session *, const struct cmd_mirror *, int32_t timeout_ms,
    struct kp_sync_mirror_res *plan);
/* NULL: the plan shows that the topic's configs here remove no record that the source keeps. */
const char *cmd_mirror_why_outdated(const struct kp_sync_mirror_res *plan, struct rk_str topic);

/* --- leftovers.c */
struct cmd_mirror_leftovers {
	struct rk_str source, *read_only; /* its bootstrap servers, and its topics with mirror.read.only */
	int32_t count;
	bool incomplete; /* there may be more */
};
/* Asks the source for a few seconds, if all topics are stopped. The result lasts for the whole command. */
struct cmd_mirror_leftovers cmd_mirror_find_leftovers(struct cmd_mirror_session *);
void cmd_mirror_print_leftovers(struct cmd_mirror_session *, const struct cmd_mirror_leftovers *);

/* --- the actions; each returns the exit status */
int cmd_mirror_create(struct cmd_mirror_session *);   /* define.c */
int cmd_mirror_alter(struct cmd_mirror_session *);
int cmd_mirror_delete(struct cmd_mirror_session *);
int cmd_mirror_start(struct cmd_mirror_session *);    /* start.c */
int cmd_mirror_stop(struct cmd_mirror_session *);     /* stop.c */
int cmd_mirror_cut_over(struct cmd_mirror_session *); /* cutover.c */
int cmd_mirror_reverse(struct cmd_mirror_session *);  /* reverse.c */
int cmd_mirror_pause(struct cmd_mirror_session *);    /* partitions.c */
int cmd_mirror_resume(struct cmd_mirror_session *);
int cmd_mirror_recover(struct cmd_mirror_session *);
int cmd_mirror_confirm(struct cmd_mirror_session *);
int cmd_mirror_list(struct cmd_mirror_session *);     /* describe.c */
int cmd_mirror_describe(struct cmd_mirror_session *);
#endif
