/* client.h - a small blocking Kafka client for the commands: one request at a time, on our own
 * codec.
 *
 * A client owns its connections and an arena in which every answer lives until cmd_client_close. It
 * never tries again behind the caller's back: what went wrong stands in why, for people, with the
 * cause and the way out. */
#ifndef CMD_CLIENT_H
#define CMD_CLIENT_H
#include "protocol/codec.h"
#include "src/cmd/cmd.h"

/* The node we got to first; and who decides: any broker, which passes it on, or the active
 * controller. */
enum { CMD_ANY = -1, CMD_DECIDER = -2 };

struct cmd_broker {
	int32_t id, port;
	struct rk_str host, rack;
};
struct cmd_link; /* one connection */
struct ssl_ctx_st;

struct cmd_client {
	struct rk_arena arena;
	struct cmd_props props;
	bool silent;           /* the last failure: closed or kept silent instead of an answer */
	bool controllers;      /* --bootstrap-controller: we talk to controllers */
	struct ssl_ctx_st *tls; /* NULL: security.protocol is a plain one */
	bool identifies;        /* certificates have to have the names that were dialled */
	bool logs_in;
	bool issuer_is_down;    /* the last login failed because the OAuth token endpoint was unavailable */
	struct cmd_link **link; /* all of them; the first one is CMD_ANY's */
	uint32_t links, link_cap;
	struct cmd_broker *broker; /* as of the last cmd_client_brokers */
	uint32_t brokers;
	int32_t controller;
	struct rk_str cluster_id;
	const char *name; /* the client id in requests; may be set; NULL: "rookery" */
	int16_t version; /* of the last request sent */
	int32_t correlation;
	int64_t give_up_ms; /* default.api.timeout.ms from the first cmd_client_again on */
	int64_t timeout_ms; /* may be set: the default of request.timeout.ms; 0: 30 s */
	int64_t limit_ms;   /* during cmd_client_call_within: its timeout; else 0 */
	const char *awaited; /* may be set: a slow request prints "Waiting for AWAITED" on standard error */
	const char *cause;  /* if the last failure was a failed connection: the reason without advice; else NULL */
	enum rk_err err;    /* what the last failure was, as near as there is a word */
	char why[600];
};

/* Reads config (a properties file, may be NULL) and connects to the first address of the list that
 * answers. False: nobody did, or the file or list is wrong; why tells. Closing is needed either
 * way. */
bool cmd_client_open(
    struct cmd_client *, const char *addresses, const char *config, bool controllers);
/* The same with properties that were read already. */
bool cmd_client_open_as(struct cmd_client *, const char *addresses, const struct cmd_props *, bool controllers);
void cmd_client_close(struct cmd_client *);
/* Hangs up everywhere and connects anew, as after a long wait; what the arena holds stays. */
rk_must_use bool cmd_client_reopen(struct cmd_client *, const char *addresses);
/* Hangs up on one broker; the next request for it connects anew. */
void cmd_client_hang_up(struct cmd_client *, int32_t node);
/* Connects to CMD_ANY anew, and leaves the brokers' connections alone. False: all is as it was. */
rk_must_use bool cmd_client_redial(struct cmd_client *, const char *addresses);

/* The same for a command: --bootstrap-server or --bootstrap-controller, and --command-config, where
 * the command has them. */
bool cmd_client_from(struct cmd_client *, const struct cmd_args *);
/* False: the reason has been said, and there is nothing to close. */
bool cmd_client_start(struct cmd_client *, const struct cmd_args *);

/* Sends the request (struct kp_NAME_req) to a node and reads the answer (struct kp_NAME_res) in the
 * newest version that both sides know, at most max_version. False: no answer, why and err tell; res
 * is not to be read. */
rk_must_use bool cmd_client_call(
    struct cmd_client *, int32_t node, int16_t key, const void *req, void *res);
rk_must_use bool cmd_client_call_max(struct cmd_client *, int32_t node, int16_t key,
    int16_t max_version, const void *req, void *res);
/* The same with its own timeout for connecting and for the response. After a failure, a broker's connection is closed,
 * so that the request can be repeated; CMD_ANY needs cmd_client_redial. */
rk_must_use bool cmd_client_call_within(struct cmd_client *, int32_t node, int16_t key, int64_t timeout_ms,
    const void *req, void *res);
/* The parts of a call, so that several nodes can work at once. A node has at most one request pending. */
struct cmd_call {
	struct cmd_link *link;
	const struct kp_api *api;
	int16_t version;
};
rk_must_use bool cmd_client_connect(struct cmd_client *, int32_t node); /* optional */
rk_must_use bool cmd_client_send(struct cmd_client *, int32_t node, int16_t key, int16_t max_version, const void *req,
    struct cmd_call *);
rk_must_use bool cmd_client_receive(struct cmd_client *, const struct cmd_call *, void *res);
/* Frees all responses, for a command that polls. Connections stay open, and the brokers are looked up again. */
void cmd_client_forget(struct cmd_client *);
/* Whether the request can be written: no text in it is longer than the wire takes, nothing is null that
 * may not be. Every call looks. */
struct kp_desc;
bool cmd_fits(const struct kp_desc *, int16_t version, const void *msg);
/* Days until the certificate ends that a broker has shown us. False: we have no connection to it, or none in TLS. */
bool cmd_client_certificate(const struct cmd_client *, int32_t node, double *days);
/* Whether the first node knows this request at all; its range of versions. */
bool cmd_client_knows(struct cmd_client *, int16_t key, int16_t *min, int16_t *max);

/* DescribeCluster, of brokers (fenced ones, too, when that is asked for) or of controllers, as we were told
 * to ask. */
struct kp_describe_cluster_res;
rk_must_use bool cmd_client_describe(struct cmd_client *, bool fenced, struct kp_describe_cluster_res *);
/* Unregisters a controller. known: the cluster has a request for that. */
rk_must_use bool cmd_client_forget_controller(struct cmd_client *, int32_t id, bool *known);
/* Prints which requests each node understands; the exit status. */
int cmd_api_versions(const struct cmd_args *, struct cmd_client *);
/* Learns the brokers, the controller and the cluster's id. */
rk_must_use bool cmd_client_brokers(struct cmd_client *);
const struct cmd_broker *cmd_client_broker(
    const struct cmd_client *, int32_t id); /* NULL: not there */

/* True: the error may pass and there is time left; a tenth of a second went by. */
bool cmd_client_again(struct cmd_client *, enum rk_err);
/* Sets why and err of a failure that the caller found in an answer; returns false. */
bool cmd_client_fail(struct cmd_client *, enum rk_err, const char *fmt, ...) rk_format(3, 4);
/* Whether an answer's error code is none; otherwise why and err tell it. */
rk_must_use bool cmd_client_good(struct cmd_client *, int16_t wire, struct rk_str message);
/* What to tell people of an error in an answer: its message, else Kafka's, else its name. */
const char *cmd_client_says(struct cmd_client *, int16_t wire, struct rk_str message);
#endif
