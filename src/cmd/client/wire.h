/* wire.h - one connection of a command: bytes there and back, plain or in TLS, with a time limit.
 *
 * Every call waits. What fails stands in errno: 0, the other side hung up; EPROTO, TLS failed, and cause tells why, for
 * people; else the system's. TLS is the server's own (src/host/tls/tls.h): the same stores, the same words. */
#ifndef CMD_WIRE_H
#define CMD_WIRE_H
#include "src/cmd/cmd.h"

struct ssl_st;
struct ssl_ctx_st;
struct cmd_wire {
	int fd;
	struct ssl_st *ssl; /* NULL: plain */
	char *cause;
	bool asked;         /* the other side wants a certificate, and we have none */
};

/* Connects. host is unknown: gai is getaddrinfo's error. Closing is needed only after true. */
bool cmd_wire_dial(struct cmd_wire *, const char *host, const char *port, int64_t timeout_ms, int *gai);
/* Speaks TLS from here on with whom name ("host:port") is. identifies: its certificate has to have that name. */
bool cmd_wire_secure(
    struct cmd_wire *, struct ssl_ctx_st *, const char *name, bool identifies, int64_t until_ms);
bool cmd_wire_send(struct cmd_wire *, const void *, size_t len, int64_t until_ms);
bool cmd_wire_recv(struct cmd_wire *, void *, size_t len, int64_t until_ms); /* all of it */
/* Days until the other side's certificate ends. False: it has shown none. */
bool cmd_wire_certificate(const struct cmd_wire *, double *days);
void cmd_wire_close(struct cmd_wire *);

/* What a client's properties say of TLS (ssl.*, by Java's names or by librdkafka's); false: why tells which of
 * them does not work. The caller frees *ctx by cmd_wire_free. */
bool cmd_wire_context(struct cmd_props *, struct ssl_ctx_st **ctx, bool *identifies, char *why, size_t why_size);
void cmd_wire_free(struct ssl_ctx_st *); /* NULL is allowed */
#endif
