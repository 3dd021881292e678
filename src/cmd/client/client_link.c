/* client_link.c - one connection of a command: its requests, and in words what is wrong with it. */
#include <netdb.h>
#include "protocol/gen/api_versions.h"
#include "src/cmd/client/client_in.h"

enum { ANSWER_MAX = 256 << 20, NOTICE_MS = 2000 };

const char *
cmd_client_prop(const struct cmd_client *c, const char *java, const char *other)
{
	const char *v = cmd_props_get(&c->props, java);

	return v != NULL ? v : cmd_props_get(&c->props, other);
}

int64_t
cmd_client_prop_ms(const struct cmd_client *c, const char *key, int64_t otherwise)
{
	const char *v = cmd_props_get(&c->props, key);
	int64_t n;

	return v != NULL && rk_str_int(rk_str_of(v), &n) ? n : otherwise;
}

/* A listener that takes the connection and says nothing is given up sooner than a busy broker. */
static int64_t
patience(const struct cmd_client *c, const struct cmd_link *l)
{
	int64_t request = cmd_client_prop_ms(c, "request.timeout.ms", c->timeout_ms > 0 ? c->timeout_ms : 30000);

	if (c->limit_ms > 0)
		request = c->limit_ms;
	return l->greeted ? request : rk_min(cmd_client_prop_ms(c, "socket.connection.setup.timeout.ms", 10000), request);
}

bool
cmd_link_security(struct cmd_client *c)
{
	static const char *const names[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};
	const char *s = cmd_props_get(&c->props, "security.protocol");
	char why[sizeof c->why - 100];
	uint32_t i = 0;

	while (s != NULL && i < rk_countof(names) && strcasecmp(s, names[i]) != 0)
		i++;
	if (i == rk_countof(names))
		return cmd_client_fail(c, RK_INVALID_REQUEST,
		    "unknown security.protocol=%s: use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", s);
	c->logs_in = i >= 2;
	return i % 2 == 0 || cmd_wire_context(&c->props, &c->tls, &c->identifies, why, sizeof why)
	       || cmd_client_fail(c, RK_INVALID_REQUEST, "%s", why);
}

/* --- what is wrong */

static bool
say_unreachable(struct cmd_client *c, const char *name, int e)
{
	if (e == ECONNREFUSED)
		cmd_client_fail(c, RK_BROKER_NOT_AVAILABLE,
		    "cannot connect to %s (connection refused): check that the node is running and has a listener at "
		    "this address",
		    name);
	else if (e == ETIMEDOUT)
		cmd_client_fail(c, RK_REQUEST_TIMED_OUT,
		    "cannot connect to %s (connection timed out): check that the host is up and that no firewall "
		    "blocks the port",
		    name);
	else
		cmd_client_fail(c, RK_BROKER_NOT_AVAILABLE, "cannot connect to %s: %s", name, strerror(e));
	c->cause = e == ECONNREFUSED ? "connection refused" : e == ETIMEDOUT ? "connection timed out" : strerror(e);
	return false;
}

/* TLS failed for a reason that is known. */
static bool
say_tls(struct cmd_client *c, const struct cmd_link *l)
{
	const char *cause = l->wire.cause;
	bool trusts = cmd_client_prop(c, "ssl.truststore.location", "ssl.ca.location") != NULL
		      || cmd_client_prop(c, "ssl.truststore.certificates", "ssl.ca.pem") != NULL;

	if (l->wire.asked && strncmp(cause, "the peer ", 9) == 0)
		cause = "the listener requires a client certificate: set ssl.keystore.location";
	return cmd_client_fail(c, RK_NETWORK_EXCEPTION, "TLS handshake with %s failed: %s%s", l->name, cause,
	    trusts || strstr(cause, "is not in the trust store") == NULL ? ""
		: "; ssl.truststore.location is not set, so the system's certificate authorities were used");
}

static bool
say_closed(struct cmd_client *c, struct cmd_link *l, int e)
{
	bool shaken = l->wire.ssl == NULL || l->shaken;

	if (e == EPROTO)
		return say_tls(c, l);
	c->silent = true;
	l->hung_up = e == 0;
	if (e == ETIMEDOUT && c->limit_ms > 0)
		return cmd_client_fail(c, RK_REQUEST_TIMED_OUT, "%s did not respond within %.0f s", l->name,
		    (double)patience(c, l) / 1000);
	if (e == ETIMEDOUT)
		return cmd_client_fail(c, RK_REQUEST_TIMED_OUT,
		    "%s did not respond to the %s in time (%s)%s", l->name,
		    shaken ? "request" : "TLS handshake",
		    l->greeted ? "request.timeout.ms" : "socket.connection.setup.timeout.ms",
		    l->greeted ? "" : ": the node may be waiting for the metadata quorum or be overloaded, or this is not a "
		    "Kafka listener");
	if (l->wire.asked && !l->served)
		return cmd_client_fail(c, RK_NETWORK_EXCEPTION,
		    "%s requested a client certificate and closed the connection: set ssl.keystore.location", l->name);
	if (!l->greeted)
		return cmd_client_fail(c, RK_NETWORK_EXCEPTION,
		    "%s closed the connection at the %s%s%s: the listener may require %s (security.protocol), or it is "
		    "not a Kafka listener",
		    l->name, shaken ? "first request" : "TLS handshake", e == 0 ? "" : ", ", e == 0 ? "" : strerror(e),
		    c->tls == NULL ? "TLS or SASL" : shaken ? "SASL authentication" : "plaintext");
	return cmd_client_fail(c, RK_NETWORK_EXCEPTION, "%s closed the connection before it responded%s%s",
	    l->name, e == 0 ? "" : ": ", e == 0 ? "" : strerror(e));
}

/* What a client of TLS is to set; with a login, or as the listener has it. */
static const char *
use_tls(const struct cmd_client *c)
{
	return c->logs_in ? "TLS: set security.protocol=SASL_SSL, or SSL if the listener has no SASL authentication"
			  : "TLS: set security.protocol=SSL (SASL_SSL if the listener requires SASL authentication) in "
			    "a file passed with --command-config";
}

static bool
bad_size(struct cmd_client *c, const struct cmd_link *l, const uint8_t *head)
{
	if (head[0] == 0x15 && head[1] == 0x03)
		return cmd_client_fail(c, RK_NETWORK_EXCEPTION, "%s uses %s", l->name, use_tls(c));
	if (memcmp(head, "HTTP", 4) == 0)
		return cmd_client_fail(c, RK_NETWORK_EXCEPTION,
		    "%s uses HTTP, not the Kafka protocol: check the port", l->name);
	return cmd_client_fail(c, RK_NETWORK_EXCEPTION,
	    "%s does not use the Kafka protocol (first bytes received: %02x %02x %02x %02x): check the port",
	    l->name, head[0], head[1], head[2], head[3]);
}

/* --- requests */

/* Connects, in TLS where that is wanted. */
static bool
dial(struct cmd_client *c, const char *host, const char *port, struct cmd_link *l)
{
	int64_t timeout = cmd_client_prop_ms(c, "socket.connection.setup.timeout.ms", 10000);
	int gai;

	if (c->limit_ms > 0)
		timeout = rk_min(timeout, c->limit_ms);
	snprintf(l->name, sizeof l->name, strchr(host, ':') != NULL ? "[%s]:%s" : "%s:%s", host, port);
	if (!cmd_wire_dial(&l->wire, host, port, timeout, &gai))
		return gai == 0 ? say_unreachable(c, l->name, errno)
				: cmd_client_fail(c, RK_BROKER_NOT_AVAILABLE,
				      "cannot resolve the host name %s (%s): check the name, and DNS or /etc/hosts",
				      host, gai_strerror(gai));
	if (c->tls == NULL || cmd_wire_secure(&l->wire, c->tls, l->name, c->identifies, cmd_now_ms() + timeout)) {
		l->shaken = true;
		return true;
	}
	(void)say_closed(c, l, errno);
	cmd_wire_close(&l->wire);
	return false;
}

/* Receives the first byte of a response. If that is slow and c->awaited is set, says what the command waits for. */
static bool
recv_first(const struct cmd_client *c, struct cmd_link *l, uint8_t *byte, int64_t until)
{
	int64_t notice = cmd_now_ms() + NOTICE_MS;

	if (c->awaited != NULL && notice < until) {
		if (cmd_wire_recv(&l->wire, byte, 1, notice))
			return true;
		if (errno != ETIMEDOUT)
			return false;
		fprintf(stderr, "Waiting for %s (up to %g s)...\n", c->awaited, (double)patience(c, l) / 1000);
	}
	return cmd_wire_recv(&l->wire, byte, 1, until);
}

/* One frame into the arena. */
static bool
recv_frame(struct cmd_client *c, struct cmd_link *l, struct rk_str *frame)
{
	int64_t until = cmd_now_ms() + patience(c, l);
	uint8_t head[4];
	int32_t len;

	if (!recv_first(c, l, head, until) || !cmd_wire_recv(&l->wire, head + 1, 3, until))
		return say_closed(c, l, errno);
	len = (int32_t)rk_get32(head);
	if (len < 4 || len > ANSWER_MAX)
		return bad_size(c, l, head);
	char *p = rk_arena_raw(&c->arena, (size_t)len);
	if (p == NULL)
		return cmd_client_fail(c, RK_NO_MEMORY, "the responses exceed this command's memory limit");
	*frame = (struct rk_str){p, len};
	return cmd_wire_recv(&l->wire, p, (size_t)len, until) || say_closed(c, l, errno);
}

/* The answer's body: behind the correlation id and, in flexible versions, the tags. */
static bool
body_of(const struct kp_api *api, int16_t version, struct rk_str *frame)
{
	const uint8_t *p = (const uint8_t *)frame->at + 4,
		      *end = (const uint8_t *)frame->at + frame->len;
	uint32_t tags = 0, skip;

	if (version >= api->flex && api->key != KP_API_VERSIONS) {
		if (!kp_uvarint(&p, end, &tags))
			return false;
		for (; tags > 0; tags--) {
			if (!kp_uvarint(&p, end, &skip) || !kp_uvarint(&p, end, &skip)
			    || skip > (size_t)(end - p))
				return false;
			p += skip;
		}
	}
	*frame = (struct rk_str){(const char *)p, (int32_t)(end - p)};
	return true;
}

static bool greet(struct cmd_client *, struct cmd_link *);

/* A listener that wants a login tells its versions once, and hangs up at whatever comes then; a broker that was stopped
 * does so, too, but not again. */
static bool
hangs_up_again(struct cmd_client *c, const struct cmd_link *l)
{
	struct cmd_link again = {.node = CMD_ANY};
	char name[sizeof l->name];
	char *host = name, *port = strrchr(strcpy(name, l->name), ':');

	*port++ = '\0';
	if (host[0] == '[') { /* an IPv6 address */
		host[strlen(host) - 1] = '\0';
		host++;
	}
	if (!dial(c, host, port, &again))
		return false;
	bool same = greet(c, &again) && !greet(c, &again) && again.hung_up;
	cmd_wire_close(&again.wire);
	return same;
}

/* Whether a listener that did not answer our first request may want a login; why says so then. */
static void
look_for_login(struct cmd_client *c, struct cmd_link *l)
{
	char why[sizeof c->why];
	enum rk_err err = c->err;

	memcpy(why, c->why, sizeof why);
	bool again = hangs_up_again(c, l);
	cmd_client_fail(c, err, "%s%s%s%s", why, again
	    ? ": the listener may require SASL authentication (security.protocol=" : "",
	    !again ? "" : c->tls == NULL ? "SASL_PLAINTEXT" : "SASL_SSL", again ? ")" : "");
	c->silent = true;
}

static bool
send_all(struct cmd_client *c, struct cmd_link *l, const void *p, size_t len, int64_t until)
{
	if (cmd_wire_send(&l->wire, p, len, until))
		return true;
	return errno == EPROTO || l->wire.asked ? say_closed(c, l, errno)
			       : cmd_client_fail(c, RK_NETWORK_EXCEPTION, "sending to %s failed: %s", l->name, strerror(errno));
}

/* Small pieces are joined, so that they share a system call and a TLS record. */
static bool
send_frame(struct cmd_client *c, struct cmd_link *l, const struct rk_out *out, int64_t until)
{
	uint8_t joined[64 << 10];
	size_t len = 4;

	rk_put32(joined, (uint32_t)out->bytes);
	for (uint32_t i = 0; i < out->count; i++) {
		size_t piece_len = out->piece[i].len;
		if (piece_len > sizeof joined - len) {
			if (!send_all(c, l, joined, len, until))
				return false;
			len = 0;
		}
		if (piece_len <= sizeof joined) {
			memcpy(joined + len, out->piece[i].u.mem, piece_len);
			len += piece_len;
		} else if (!send_all(c, l, out->piece[i].u.mem, piece_len, until)) {
			return false;
		}
	}
	return send_all(c, l, joined, len, until);
}

bool
cmd_link_send(struct cmd_client *c, struct cmd_link *l, const struct kp_api *api, int16_t version, const void *req)
{
	struct kp_head head = {.key = api->key,
	    .version = version,
	    .correlation_id = c->correlation = c->correlation % INT32_MAX + 1,
	    .client_id = rk_str_of(c->name != NULL ? c->name : "rookery"),
	    .flex = version >= api->flex};
	struct rk_out out;
	int64_t until = cmd_now_ms() + patience(c, l);

	if (c->arena.over)
		return cmd_client_fail(c, RK_NO_MEMORY, "the request does not fit in memory");
	if (!cmd_fits(api->req, version, req))
		return cmd_client_fail(c, RK_INVALID_REQUEST,
		    "a string in the %s request exceeds the protocol's limit of %d bytes", api->name,
		    INT16_MAX);
	rk_out_init(&out, &c->arena);
	kp_head_write(&head, &out);
	kp_write(api->req, version, req, &out);
	if (out.over)
		return cmd_client_fail(c, RK_NO_MEMORY, "the request does not fit in memory");
	l->correlation = head.correlation_id;
	return send_frame(c, l, &out, until);
}

bool
cmd_link_receive(struct cmd_client *c, struct cmd_link *l, const struct kp_api *api, int16_t version,
    struct rk_str *body)
{
	if (!recv_frame(c, l, body)) {
		if (l->hung_up && l->greeted && !l->served && api->key != KP_API_VERSIONS && !c->logs_in)
			look_for_login(c, l);
		return false;
	}
	l->served = l->greeted;
	if ((int32_t)rk_get32(body->at) != l->correlation || !body_of(api, version, body))
		return l->greeted ? cmd_client_fail(c, RK_NETWORK_EXCEPTION,
			   "%s sent a response with a wrong correlation ID or a malformed header", l->name)
				  : bad_size(c, l, (const uint8_t *)body->at);
	return true;
}

bool
cmd_link_exchange(struct cmd_client *c, struct cmd_link *l, const struct kp_api *api, int16_t version, const void *req,
    struct rk_str *body)
{
	return cmd_link_send(c, l, api, version, req) && cmd_link_receive(c, l, api, version, body);
}

/* The first request on every connection: which requests does it know? */
static bool
greet(struct cmd_client *c, struct cmd_link *l)
{
	const struct kp_api *api = kp_api(KP_API_VERSIONS);
	struct kp_api_versions_req req;
	struct kp_api_versions_res res;
	int16_t version = rk_min(api->stable_max, 4);
	struct rk_str body;

	memset(l->max, 0xff, sizeof l->max);
	kp_defaults(api->req, &req);
	req.client_software_name = rk_lit("rookery");
	req.client_software_version = rk_str_of(PACKAGE_VERSION);
	if (!cmd_link_exchange(c, l, api, version, &req, &body))
		return false;
	if (body.len >= 2 && (int16_t)rk_get16(body.at) == rk_err_wire(RK_UNSUPPORTED_VERSION)) {
		version = 0;
		if (!cmd_link_exchange(c, l, api, version, &req, &body))
			return false;
	}
	if (kp_read(api->res, version, body.at, (size_t)body.len, &c->arena, &res, NULL) != RK_OK)
		return cmd_client_fail(c, RK_NETWORK_EXCEPTION,
		    "%s sent a malformed ApiVersions response", l->name);
	if (res.error_code != 0)
		return cmd_client_fail(c, rk_err_of_wire(res.error_code), "%s rejected the ApiVersions request: %s",
		    l->name, rk_err_name(rk_err_of_wire(res.error_code)));
	for (int32_t i = 0; i < res.api_keys.len; i++) {
		int16_t key = res.api_keys.at[i].api_key;
		if (key < 0 || key >= CMD_KEYS)
			continue;
		l->min[key] = res.api_keys.at[i].min_version;
		l->max[key] = res.api_keys.at[i].max_version;
	}
	l->greeted = true;
	return true;
}

/* --- a connection */

/* What a listener that did not answer speaks: asked again on a connection of its own, as a browser or a TLS client
 * would. NULL: still silent. */
static const char *
probe(struct cmd_client *c, const char *host, const char *port)
{
	static const uint8_t hello[] = {0x16, 3, 1, 0, 49, 1, 0, 0, 45, 3, 3, [43] = 0, 0, 4, 0xc0,
	    0x2f, 0, 0x2f, 1, 0, 0, 0, 0, 0};
	static const char get[] = "GET / HTTP/1.0\r\n\r\n";
	int64_t timeout = cmd_client_prop_ms(c, "socket.connection.setup.timeout.ms", 10000);
	char first[4];
	int gai;

	for (int round = 0; round < 2; round++) {
		struct cmd_wire w;
		if (!cmd_wire_dial(&w, host, port, timeout, &gai))
			return NULL;
		bool got = cmd_wire_send(&w, round == 0 ? (const void *)hello : get, round == 0 ? 54 : sizeof get - 1,
			       cmd_now_ms() + 500)
			   && cmd_wire_recv(&w, first, sizeof first, cmd_now_ms() + 1000);
		cmd_wire_close(&w);
		if (got && (first[0] == 0x15 || first[0] == 0x16) && first[1] == 3)
			return use_tls(c);
		if (got && memcmp(first, "HTTP", 4) == 0)
			return "HTTP, not the Kafka protocol: check the port";
	}
	return NULL;
}

/* Whether a listener that wants no TLS answers without. */
static bool
is_plain(struct cmd_client *c, const char *host, const char *port)
{
	struct cmd_link l = {.node = CMD_ANY};
	struct ssl_ctx_st *tls = c->tls;

	c->tls = NULL;
	bool is = dial(c, host, port, &l) && greet(c, &l);
	cmd_wire_close(&l.wire);
	c->tls = tls;
	return is;
}

bool
cmd_link_open(struct cmd_client *c, struct cmd_link *l, const char *host, const char *port)
{
	char why[sizeof c->why];
	const char *speaks;

	c->silent = false;
	bool dialled = dial(c, host, port, l);
	if (dialled && greet(c, l) && (!c->logs_in || cmd_link_log_in(c, l)))
		return true;
	if (dialled)
		cmd_wire_close(&l->wire);
	/* Only a listener that closed or kept silent is worth a second look; what it said otherwise
	 * is known. */
	if (!c->silent || l->greeted || c->limit_ms > 0)
		return false;
	memcpy(why, c->why, sizeof why);
	if (c->tls == NULL)
		speaks = probe(c, host, port);
	else
		speaks = is_plain(c, host, port) ? "plaintext, not TLS: set security.protocol=PLAINTEXT, or "
		    "SASL_PLAINTEXT if the listener requires SASL authentication"
						 : NULL;
	c->silent = speaks == NULL;
	return speaks != NULL ? cmd_client_fail(c, RK_NETWORK_EXCEPTION, "%s uses %s", l->name, speaks)
			      : cmd_client_fail(c, RK_NETWORK_EXCEPTION, "%s", why);
}

void
cmd_link_close(struct cmd_link *l)
{
	cmd_wire_close(&l->wire);
	rk_mem_put(l);
}
