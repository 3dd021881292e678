/* renewal.h - `rookery security renew` and `rotate-ca`: new certificates for a running cluster that init has made.
 *
 * Both jobs consist of steps, and each step has the same three parts: change the files in the directory, get them to
 * the nodes, and wait until every node reports that it uses them. The directory's files say which step is under way,
 * so a command that was interrupted continues with that step. security_renew.c has the steps, and security_rollout.c
 * the last two parts. */
#ifndef CMD_RENEWAL_H
#define CMD_RENEWAL_H
#include "src/cmd/security/init.h"
#include "src/cmd/security/security.h"

/* --- security_init.c */
/* Reads ca.pem and ca.key. */
rk_must_use bool cmd_security_authority(struct cmd_init *, struct cmd_authority *);
/* Replaces the node's node.pem. The new certificate has all names of the old one. */
rk_must_use bool cmd_security_reissue(struct cmd_init *, const struct cmd_authority *, const struct cmd_init_host *);

/* --- security_rollout.c */
/* What the nodes must report about the listeners on which they connect to each other. */
struct cmd_goal {
	bool certificate;       /* each node of the directory has its node.pem */
	bool trust;             /* every node of the cluster has ca.pem */
	const char *old_issuer; /* no listener, not even one for clients, has a certificate from it; NULL: any */
	const char *old_ca, *new_ca; /* if the administrator's configs trust the first, also the second; NULL: any */
};
enum cmd_rollout {
	CMD_IN_EFFECT,
	CMD_TO_COPY, /* the operator has been told to copy the files, and to run the command again */
	CMD_FAILED,  /* why is set */
};
/* changed: this run has written the files, so they cannot be on the nodes yet. */
enum cmd_rollout cmd_security_roll_out(struct cmd_init *, struct cmd_goal, bool changed);
/* What a node would report with these two files. False: one of them cannot be used. */
struct conf_tls_status;
bool cmd_security_status_of(const char *node_pem, const char *ca_pem, struct conf_tls_status *, char *why, size_t size);
#endif
