/* drain.h - rookery cluster drain, balance and can-stop: moving replicas, and taking a broker out, without anybody
 * noticing. */
#ifndef CMD_DRAIN_H
#define CMD_DRAIN_H
#include <signal.h>
#include "protocol/gen/describe_quorum.h"
#include "src/cmd/admin/reassign.h"

/* Each returns the exit status; id is the broker. The client of the arguments is opened inside. */
int cmd_cluster_drain(const struct cmd_args *, int32_t id);
int cmd_cluster_can_stop(const struct cmd_args *, int32_t id);
int cmd_cluster_balance(const struct cmd_args *);
/* drain --wait for a broker that never returns: it moves every replica or none, and saves no way back. After
 * CMD_DRAIN_FAILED, which is reported like a refusal, another attempt may help. */
enum cmd_drained { CMD_DRAINED, CMD_DRAIN_FAILED, CMD_DRAIN_REFUSED };
enum cmd_drained cmd_drain_for_good(const struct cmd_args *, int32_t id);
enum { CMD_BEHIND_MS = 10000 };    /* a voter that has not caught up for so long is not counted on */
enum { CMD_BALANCE_PERCENT = 10 }; /* its --tolerance */

/* A broker as DescribeCluster tells it, fenced ones too. */
struct cmd_node {
	int32_t id;
	struct rk_str rack;
	bool fenced;
};
/* All that are registered. False: the client tells. */
rk_must_use bool cmd_cluster_nodes(struct cmd_client *, struct cmd_node **, uint32_t *count);
/* The one of that number; NULL after saying that it is not there. */
const struct cmd_node *cmd_cluster_node(
    const struct cmd_args *, const struct cmd_node *, uint32_t count, int32_t id);

/* The racks of some replicas, counted as brokers do for min.insync.racks. */
struct cmd_racks {
	int32_t count;   /* a broker without broker.rack is in none */
	int32_t largest; /* the most replicas in one rack */
};
/* without: a broker that is left out, or -1. */
struct cmd_racks cmd_racks_of(const struct cmd_node *, uint32_t nodes, struct cmd_ids replicas, int32_t without);

/* --- the rule of can-stop */

typedef struct kp_describe_quorum_res_topics_partitions cmd_quorum;
int64_t cmd_quorum_clock(const cmd_quorum *); /* the leader's wall clock when it responded */

/* What would happen if some nodes stopped together. */
struct cmd_stop {
	const struct cmd_view *view; /* with its configs */
	const struct cmd_node *node; /* a fenced one does not count as in sync */
	uint32_t nodes;
	const cmd_quorum *quorum; /* NULL: unknown */
	int64_t caught_up_ms;     /* a voter counts if it has caught up since then, by the leader's clock */
	struct cmd_ids ids;

	/* Results. */
	uint32_t replicas, leads;
	uint32_t offline, under_min_isr, under_min_racks; /* partitions */
	bool loses_quorum;
	int32_t voters_left; /* the others that are caught up */
	uint32_t passing;    /* of those partitions and the quorum: how many have a member that may catch up */
	/* What would mind even with everything in sync. */
	uint32_t hopeless;
	const struct cmd_topic *hopeless_topic;
	bool few_replicas, hopeless_quorum;
};
void cmd_stop_judge(struct cmd_stop *);
bool cmd_stop_allowed(const struct cmd_stop *, bool accept_downtime);
bool cmd_stop_hopeless(const struct cmd_stop *);
/* If the stop is not allowed: the cause in a few words; the details and the cures, for one node. */
const char *cmd_stop_obstacle(const struct cmd_stop *, struct rk_arena *);
void cmd_stop_explain(const struct cmd_stop *, const char *options);

/* Metadata leaves out the topics that the principal may not describe. Log directories do not. */
bool cmd_view_is_complete(struct cmd_client *, struct cmd_view *, const struct cmd_places *);
#define CMD_SEES_ALL "Describe on the cluster, and Describe and DescribeConfigs on all topics"

/* --- drain_watch.c */

/* One progress line, for one wait or for several in a row. */
struct cmd_watch {
	int32_t id;             /* the broker that is to lead none of the partitions; -1: none */
	uint32_t before, after; /* partitions of the waits before this one, and after it */
	int64_t after_bytes;
	int64_t said_ms;
	bool open;              /* the line is on a terminal, and has no end yet */
	bool catches;
	sigset_t signals;
};
enum cmd_waited { CMD_THERE, CMD_ELSEWHERE, CMD_BROKEN_OFF, CMD_GAVE_UP };
/* Waits until the partitions of r->move are where they shall be. CMD_ELSEWHERE (somebody has sent one elsewhere) and
 * CMD_GAVE_UP (nobody answers) are said. r's client is connected anew. */
enum cmd_waited cmd_moves_watch(struct cmd_reassign *, struct cmd_watch *);
/* From here to cmd_watch_end the signals that end a command wait for cmd_watch_sleep, which is false when one came. */
void cmd_watch_signals(struct cmd_watch *);
bool cmd_watch_sleep(struct cmd_watch *, int64_t ms);
void cmd_watch_end(struct cmd_watch *);
/* cmd_survey_unthrottle, unless requested moves are under way; says what it did. The exit status. */
int cmd_moves_unthrottle(const struct cmd_args *, const struct rk_str *own, uint32_t owns, bool all);
/* "1.2 GB" */
const char *cmd_bytes(int64_t, char to[24]);
#endif
