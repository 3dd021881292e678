/* triage.h - finds the root cause of an outage within seconds, by asking all nodes in parallel.
 *
 * A probe is a child process that queries one address and streams what it learns (triage_probe.c). A process can be
 * killed wherever it blocks, also in the resolver. triage.c starts the probes and collects their results, and
 * triage_causes.c interprets them without any I/O. All times are milliseconds since the triage began. */
#ifndef CMD_TRIAGE_H
#define CMD_TRIAGE_H
#include <sys/types.h>
#include "protocol/gen/describe_cluster.h"
#include "protocol/gen/describe_configs.h"
#include "protocol/gen/describe_log_dirs.h"
#include "protocol/gen/describe_problems.h"
#include "protocol/gen/describe_quorum.h"
#include "src/cmd/client/client.h"

#define CMD_RESTART "systemctl restart rookery"
#define CMD_PROPERTIES "/etc/rookery/server.properties"

enum { CMD_PROBES_MAX = 512, CMD_VOTERS_MAX = 32, CMD_STEPS_MAX = 12 };
enum cmd_probe_kind { CMD_PROBE_BROKER, CMD_PROBE_CONTROLLER, CMD_PROBE_HTTP };

struct cmd_probe {
	enum cmd_probe_kind kind;
	const char *address, *host;
	int32_t port;   /* -1: the address is malformed */
	bool bootstrap; /* the user gave this address */
	int32_t id;     /* of the node at this address; -1: unknown */
	int64_t started_ms, retry_ms;

	bool connected, responded;
	int64_t latency_ms; /* with responded: from the start of the probe to its first response */
	bool described;     /* the requests for configs and log directories are over */
	bool ended;         /* nothing more will arrive */
	/* Why the node did not respond; NULL if the probe has not failed. cause is the same without advice. */
	const char *why, *cause;
	bool unreachable, timed_out; /* with why: no usable connection; the node was silent until the client's timeout */

	/* Each is NULL until it has arrived. */
	const struct kp_describe_cluster_res *cluster;
	const struct kp_describe_configs_res_results *configs;
	const struct kp_describe_log_dirs_res *log_dirs;
	const struct kp_describe_problems_res *problems;
	int64_t ahead_ms;                            /* with problems: the node's clock minus this host's */
	const struct kp_describe_quorum_res *quorum; /* the latest that came from a leader */
	int64_t quorum_ms;                           /* when the request for it was sent */
	bool quorum_asked, quorum_denied;            /* a DescribeQuorum is over; this user may not send it */
	const char *not_ready;                       /* the reason that /health/ready gives */
	const char *expired_listener;                /* a listener whose certificate has expired, from /metrics */
	double expired_days;

	pid_t pid;
	int fd;
};

struct cmd_voter {
	int32_t id, port; /* id -1: unknown; port -1: the address is unknown */
	const char *host;
};

struct cmd_cause {
	const char *check; /* the doctor's check that it belongs to */
	const char *key;   /* equal for all reports of the same problem */
	const char *text;
	struct {
		const char *host, *text;
	} step[CMD_STEPS_MAX];
	uint32_t steps;
	int32_t broker; /* the node at fault, or -1 */
	int32_t may_be_lost; /* a voter that could be replaced, or -1 */
	/* As in struct cmd_site. With why, the broker must not be queried any further. */
	const char *why, *cause;
	bool unreachable;
};

enum cmd_quorum_state { CMD_QUORUM_PENDING, CMD_QUORUM_LED, CMD_QUORUM_LEADERLESS, CMD_QUORUM_DENIED };

struct cmd_triage {
	struct rk_arena arena;
	struct cmd_props props; /* from --command-config */
	bool controllers;       /* the bootstrap addresses are controllers */
	bool certificates;      /* also look for expired certificates in /metrics */
	int64_t timeout_ms;     /* request.timeout.ms; 0: not set */
	int64_t began_ms;       /* by cmd_now_ms */
	int64_t now_ms;
	struct cmd_probe *probe;
	uint32_t probes, probe_cap;

	/* Set by cmd_triage_judge. Causes are only appended, and the root cause comes first. */
	struct cmd_cause *cause;
	uint32_t causes, cause_cap;
	enum cmd_quorum_state quorum;
	int32_t epoch;          /* the highest leader epoch seen */
	int64_t epoch_ms;       /* since when */
	const char *unverified; /* why separate clusters could not be ruled out; NULL: nothing suggests them */
	const char *addresses;  /* after a successful run: the nodes that responded, those with a leader first */
	bool settled;           /* waiting longer would add nothing */
	const char *why;        /* with settled: no bootstrap address can be queried; otherwise NULL */
};

/* Probes the cluster at --bootstrap-server or --bootstrap-controller. on_cause, unless NULL, gets each cause as soon as
 * it is certain. With previous, the properties of that triage are used, and --command-config is not read again.
 * False: why says why no node could be queried; there may be causes too. No child process is left. Freeing is needed
 * either way. */
struct cmd_triage_options {
	const struct cmd_triage *previous;
	bool certificates;
	bool quiet; /* do not announce a long wait on standard error */
	void (*on_cause)(const struct cmd_cause *, void *arg);
	void *arg;
};
rk_must_use bool cmd_triage_run(struct cmd_triage *, const struct cmd_args *, struct cmd_triage_options);
void cmd_triage_free(struct cmd_triage *); /* also one that is all zeros */

/* --- triage_probe.c */

/* Starts the child process. If that is impossible, sets the why of the triage. */
void cmd_probe_start(struct cmd_triage *, struct cmd_probe *);
/* Applies one message from the child, whose descriptor is readable. */
void cmd_probe_receive(struct cmd_triage *, struct cmd_probe *);
void cmd_probe_stop(struct cmd_probe *);

/* --- triage_facts.c: what the probes have learned so far */

/* Splits "host:port", with an optional "PROTOCOL://" or "ID@" before it. The port is -1 if it is malformed. */
struct cmd_voter cmd_triage_parse(struct rk_arena *, const char *address);
const char *cmd_triage_address(struct rk_arena *, struct rk_str host, int32_t port);
/* These return NULL if there is none. */
struct cmd_probe *cmd_triage_probe(const struct cmd_triage *, enum cmd_probe_kind, struct rk_str host, int32_t port);
/* The node whose view of the cluster counts: the first bootstrap address that responded, unless it is cut off. */
const struct cmd_probe *cmd_triage_primary(const struct cmd_triage *);
/* The probe with the newest response of the quorum leader. */
const struct cmd_probe *cmd_triage_leader_report(const struct cmd_triage *);
const char *cmd_triage_config(struct cmd_triage *, const char *key); /* of any node; "": unknown */
struct rk_str cmd_probe_config(const struct cmd_probe *, const char *key);
/* True if the two nodes are known to belong to different clusters, or to quorums without a common voter. */
bool cmd_probes_separate(const struct cmd_probe *, const struct cmd_probe *);
/* Returns the number of voters; 0: unknown. *exact is false if they were inferred from a list of controllers. */
uint32_t cmd_triage_voters(struct cmd_triage *, struct cmd_voter[CMD_VOTERS_MAX], bool *exact);
/* The controllers that the configs name although they are no voters, if the quorum has a single voter. */
uint32_t cmd_triage_other_controllers(struct cmd_triage *, struct cmd_voter[CMD_VOTERS_MAX]);

/* --- triage_causes.c */

/* How long a node may take before its silence counts. It grows with the latency of the nodes that respond. */
int64_t cmd_triage_deadline(const struct cmd_triage *);
/* Updates the causes, the state of the quorum and settled, as of now_ms. */
void cmd_triage_judge(struct cmd_triage *);
#endif
