/* client_in.h - between the files of the client: client.c knows the cluster, client_link.c one connection,
 * client_login.c who we are on it. */
#ifndef CMD_CLIENT_IN_H
#define CMD_CLIENT_IN_H
#include "protocol/gen/keys.h"
#include "protocol/mirror.h"
#include "src/access/authn/sasl.h"
#include "src/cmd/client/client.h"
#include "src/cmd/client/wire.h"

enum { CMD_KEYS = KP_PRIVATE_KEY_MIN + KP_PRIVATE_KEYS }; /* above the highest API key */

struct cmd_link {
	struct cmd_wire wire;
	int32_t node;   /* CMD_ANY for the bootstrap connection */
	char name[280]; /* host:port */
	bool shaken;          /* TLS is agreed on, where there is any */
	bool greeted, served; /* it has answered ApiVersions; something behind that, too */
	bool hung_up;         /* it closed instead of an answer */
	int16_t min[CMD_KEYS], max[CMD_KEYS]; /* -1: not known there */
	int32_t correlation;  /* of its last request */
	int64_t renew_ms;     /* when the login is to be repeated; 0: never */
};

/* A client that knows nobody yet; closing is needed. */
void cmd_client_begin(struct cmd_client *, bool controllers);
/* What security.protocol says; false: it is none, which why tells. */
rk_must_use bool cmd_link_security(struct cmd_client *);
/* Connects, greets and logs in. False: there is nothing to close. Every function here tells in why what failed. */
rk_must_use bool cmd_link_open(struct cmd_client *, struct cmd_link *, const char *host, const char *port);
void cmd_link_close(struct cmd_link *);
/* A request there, and the body of its answer. */
rk_must_use bool cmd_link_exchange(struct cmd_client *, struct cmd_link *, const struct kp_api *, int16_t version,
    const void *req, struct rk_str *body);
/* The two halves of an exchange. */
rk_must_use bool cmd_link_send(struct cmd_client *, struct cmd_link *, const struct kp_api *, int16_t version,
    const void *req);
rk_must_use bool cmd_link_receive(struct cmd_client *, struct cmd_link *, const struct kp_api *, int16_t version,
    struct rk_str *body);
/* A login, by sasl.*; the first on this connection, or the next one. */
rk_must_use bool cmd_link_log_in(struct cmd_client *, struct cmd_link *);
/* One word of who we are: out of the JAAS line, or a property of its own. */
rk_must_use bool cmd_login_word(struct cmd_client *, const char *name, const char *plain, struct rk_str *value);
/* client_ticket.c: who we are for Kerberos; cmd_ticket_end after the login. */
rk_must_use bool cmd_ticket_as(struct cmd_client *, const struct cmd_link *, struct access_client *);
void cmd_ticket_end(struct access_client *);
/* A property by Java's name, or by librdkafka's; NULL: neither is there. */
const char *cmd_client_prop(const struct cmd_client *, const char *java, const char *other);
int64_t cmd_client_prop_ms(const struct cmd_client *, const char *key, int64_t otherwise);
#endif
