/* session.h - one run of rookery tiered-storage: its cluster, its object store and the remote metadata.
 *
 * A function that returns false has printed the reason, unless its comment says otherwise. */
#ifndef CMD_TIER_SESSION_H
#define CMD_TIER_SESSION_H
#include "src/cmd/client/tiering.h"
#include "storage/remote/catalog.h"
#include "storage/remote/claims.h"
#include "storage/remote/descriptor.h"

enum { CMD_TIER_ID_MAX = 128, CMD_TIER_WHY = 2048 };

struct cmd_tier {
	const struct cmd_args *args;
	struct cmd_regex *topics; /* NULL: all */
	bool selects_all;         /* despite the options */
	int64_t timeout_ms;
	bool failed; /* the command ends */

	struct cmd_client client;
	char cluster_id[CMD_TIER_ID_MAX];
	struct cmd_tiering tiering;
	struct st_catalog catalog;
	int32_t *shard_leader;
	st_catalog_applied *on_record; /* may be set before the metadata is read */
	void *on_record_arg;

	struct conf *conf;
	struct host_world *world;
	struct st_remote *remote;
	const char *store, *prefix;
	char owner[CMD_TIER_ID_MAX]; /* printable; empty: none */
	struct st_ownership ownership;
	uint32_t pending;            /* operations on the store */
	uint64_t started;
	int64_t progress_ms;
};

/* Prints the run's first failure, and returns false. */
bool cmd_tier_fail(struct cmd_tier *, const char *fmt, ...) rk_format(2, 3);
rk_must_use bool cmd_tier_open(struct cmd_tier *); /* closing is needed either way */
void cmd_tier_close(struct cmd_tier *);
bool cmd_tier_selected(const struct cmd_tier *, struct rk_str name, struct rk_uuid id);
void cmd_tier_progress(struct cmd_tier *, const char *what, uint64_t count); /* every few seconds, on stderr */

/* --- The cluster. These free the client's earlier responses. */

/* Repeats an attempt while the client's error is retriable, until the timeout. */
typedef bool cmd_tier_attempt(struct cmd_tier *, void *arg);
rk_must_use bool cmd_tier_retry(struct cmd_tier *, const char *doing, cmd_tier_attempt *attempt, void *arg);
rk_must_use bool cmd_tier_refresh(struct cmd_tier *); /* updates tiering */
/* The leader's report, or NULL. */
const struct kp_describe_tiering_res_topics_partitions *cmd_tier_status(const struct cmd_tiering *,
    const struct st_remote_partition *);
rk_must_use bool cmd_tier_topic_exists(struct cmd_tier *, struct rk_uuid, bool *exists);
/* Whether the leader's log has the record before this end offset, with this leader epoch. For the leader's own
 * epoch, true means only that the log is long enough. For a higher one, false means nothing. */
rk_must_use bool cmd_tier_log_has(struct cmd_tier *, const struct st_remote_partition *, int32_t epoch, int64_t end,
    bool *has);
/* Whether the history that ends in this epoch was copied before the restore. The epoch alone does not show that,
 * because a cluster with older metadata reuses epochs. */
bool cmd_tier_predates(const struct cmd_tier *, const struct st_remote_partition *, const struct st_restore_point *,
    int32_t epoch);
/* Whether a history that ends in this epoch is older than a restore that the log has followed. Restoring it would
 * undo that restore. */
rk_must_use bool cmd_tier_is_superseded(struct cmd_tier *, const struct st_remote_partition *,
    const struct st_restore_point *, int32_t epoch, bool *superseded);
/* metadata.c: brings the catalog up to date; appends a batch of one partition's records. */
rk_must_use bool cmd_tier_read_metadata(struct cmd_tier *);
rk_must_use bool cmd_tier_write_metadata(struct cmd_tier *, const struct st_remote_partition *, struct rk_str batch);

/* --- The store. Operations run in parallel, each between cmd_tier_begin and cmd_tier_end. */

rk_must_use bool cmd_tier_begin(struct cmd_tier *); /* waits for room */
/* True on success. A failure other than a missing or damaged object ends the command. */
bool cmd_tier_end(struct cmd_tier *, const struct st_remote_result *);
st_remote_done cmd_tier_changed;                   /* ends a put or a deletion; arg is the session */
rk_must_use bool cmd_tier_drain(struct cmd_tier *); /* waits for all operations, also after a failure */

/* --- ownership.c */

rk_must_use bool cmd_tier_read_owner(struct cmd_tier *);
rk_must_use bool cmd_tier_owns(struct cmd_tier *, bool *owns); /* also updates tiering and the catalog */
const char *cmd_tier_other_owner(const struct cmd_tier *, char to[CMD_TIER_WHY]); /* for messages, if it does not */
bool cmd_tier_is_unmarked(const struct cmd_tier *); /* the store lacks this cluster's latest claims */
rk_must_use bool cmd_tier_write_mark(struct cmd_tier *, const struct st_remote_partition *, struct rk_uuid segment,
    struct st_remote_stamp);
rk_must_use bool cmd_tier_take_over(struct cmd_tier *); /* prints the losses first; obeys --dry-run and --accept-loss */

/* --- The actions return the exit status. */
int cmd_tier_describe(struct cmd_tier *);
int cmd_tier_check(struct cmd_tier *);
int cmd_tier_remove_orphans(struct cmd_tier *);
int cmd_tier_restore(struct cmd_tier *);
int cmd_tier_restore_partition(struct cmd_tier *);
int cmd_tier_take_ownership(struct cmd_tier *);
#endif
