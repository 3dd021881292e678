/* tls.c - the line that encrypts.
 *
 * OpenSSL never sees the socket. What it writes is gathered in out, whole records, and leaves from there; so it never
 * has to wait, and never wants the same bytes again. What was encrypted and has not left yet is owed: the pieces it
 * came from count as sent when all of it has. What it reads it takes from in, which has what came during the handshake,
 * and then from the socket.
 *
 * A handshake costs up to some milliseconds: each step of it runs on a worker. Meanwhile the loop touches nothing of
 * this connection but out of the worker's hands (busy); a connection that dies leaves its state to the worker's end. */
#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/uio.h>
#include "src/host/tls/tls.h"
#include "src/node/health.h"

enum {
	RECORD = SSL3_RT_MAX_PLAIN_LENGTH,
	BATCH = 4 * RECORD,   /* encrypted at a time: what a reader who does not read makes us keep */
	HEARD_MAX = 256 << 10, /* of a handshake at a time; OpenSSL has narrower limits */
	LANES = 4,            /* handshakes leave the other workers to the disks */
	FIRST_LANE = 0x544c5300,
	HANDSHAKE = 22,
	ASIDES_MAX = 32,      /* records in a row that bring no byte: new keys, alerts, tickets */
	ANSWERS_MAX = 4 * BATCH, /* of ours, and the answers to such records, that the peer does not read */
};

enum state { NEW, SHAKING, SHAKEN, FAILED };

struct tls {
	struct host_task task;
	struct host_handshake_step step;
	struct host_world *world;
	struct host_conn *conn; /* NULL: it is gone, and a worker has this */
	SSL *ssl;               /* NULL until the peer has said something */
	uint8_t *in, *out;
	uint32_t in_at, in_len, out_at, out_len, out_cap;
	uint32_t owed;  /* bytes of pieces that are in out */
	int64_t keyed;  /* bytes sent since the key changed */
	uint32_t asides; /* records since the last byte came */
	char *cause;    /* why it failed, in words; NULL: it did not */
	char *subject;  /* of the peer's certificate */
	SSL_SESSION *session; /* ours, new: the loop is to keep it */
	enum state state;
	enum host_step last; /* receive has more to say than bytes: this */
	bool busy;           /* a worker has this */
	bool drained, ended; /* the socket is; the peer has finished */
	bool said;
};

static struct host_tls *
tls_of(const struct host_conn *c)
{
	return rk_of(c->line, struct host_tls, line);
}

/* --- what OpenSSL takes for the network */

/* OpenSSL tells of each record that begins. It reads on, on the loop, as long as records bring no bytes. */
static void
hear_record(int ours, int version, int type, const void *p, size_t len, SSL *s, void *arg)
{
	struct tls *t = arg;

	(void)version;
	(void)p;
	(void)len;
	(void)s;
	if (!ours && type == SSL3_RT_HEADER && t->state == SHAKEN)
		t->asides++;
}

static bool
only_shakes_hands(const struct tls *t)
{
	return t->state == SHAKEN && (t->asides > ASIDES_MAX || t->out_len > ANSWERS_MAX);
}

static int
give(BIO *b, char *to, int room)
{
	struct tls *t = BIO_get_data(b);
	ssize_t n;

	BIO_clear_retry_flags(b);
	if (only_shakes_hands(t))
		return -1; /* which ends it */
	if (t->in_at < t->in_len) {
		n = (ssize_t)rk_min(room, t->in_len - t->in_at);
		memcpy(to, t->in + t->in_at, (size_t)n);
		t->in_at += (uint32_t)n;
		return (int)n;
	}
	if (t->busy || t->state != SHAKEN) {
		BIO_set_retry_read(b);
		return -1;
	}
	do
		n = recv(t->conn->fd, to, (size_t)room, MSG_DONTWAIT);
	while (n < 0 && errno == EINTR);
	t->drained = n < room;
	t->ended = n == 0;
	if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
		BIO_set_retry_read(b);
	return (int)n;
}

static int
take(BIO *b, const char *from, int len)
{
	struct tls *t = BIO_get_data(b);

	BIO_clear_retry_flags(b);
	if (t->out_len + (uint32_t)len > t->out_cap) {
		t->out_cap = (uint32_t)rk_max(2 * t->out_cap, t->out_len + (uint32_t)len);
		t->out = rk_mem_grow(t->out, t->out_cap);
	}
	memcpy(t->out + t->out_len, from, (size_t)len);
	t->out_len += (uint32_t)len;
	return len;
}

static long
control(BIO *b, int what, long n, void *p)
{
	const struct tls *t = BIO_get_data(b);

	(void)n;
	(void)p;
	return what == BIO_CTRL_FLUSH ? 1 : what == BIO_CTRL_EOF ? t->ended : 0;
}

static BIO *
network(struct tls *t)
{
	static BIO_METHOD *m;

	if (m == NULL) {
		m = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "connection");
		rk_assert(m != NULL && BIO_meth_set_read(m, give) == 1 && BIO_meth_set_write(m, take) == 1
		    && BIO_meth_set_ctrl(m, control) == 1);
	}
	BIO *b = BIO_new(m);
	rk_assert(b != NULL);
	BIO_set_data(b, t);
	BIO_set_init(b, 1);
	return b;
}

/* Sends what is in out. */
static enum host_step
flush(struct host_conn *c, struct tls *t, bool more)
{
	while (t->out_at < t->out_len) {
		ssize_t n = send(c->fd, t->out + t->out_at, t->out_len - t->out_at,
		    MSG_DONTWAIT | MSG_NOSIGNAL | (more ? MSG_MORE : 0));
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
			return HOST_WAITS_WRITE;
		if (n < 0) {
			c->trouble = strerror(errno);
			return HOST_BROKEN;
		}
		t->out_at += (uint32_t)n;
	}
	rk_mem_put(t->out);
	t->out = NULL;
	t->out_at = t->out_len = t->out_cap = 0;
	return HOST_DONE;
}

/* --- the handshake */

static void
put(struct tls *t)
{
	SSL_free(t->ssl);
	rk_mem_put(t->in);
	rk_mem_put(t->out);
	rk_mem_put(t->cause);
	rk_mem_put(t->subject);
	SSL_SESSION_free(t->session);
	rk_mem_put(t);
}

/* A copy, for one whose connection breaks is not to be resumed, says OpenSSL; it is only the other node that ended. */
static int
ticket(SSL *s, SSL_SESSION *session)
{
	struct tls *t = BIO_get_data(SSL_get_rbio(s));

	SSL_SESSION_free(t->session);
	t->session = SSL_SESSION_dup(session);
	return 0;
}

static void
keep_session(struct host_conn *c, struct tls *t)
{
	if (host_of(c->conn.env)->porter != NULL)
		return; /* only the core may use the kept sessions */
	if (t->session != NULL && SSL_get_SSL_CTX(t->ssl) == tls_of(c)->ctx)
		host_tls_keep(tls_of(c), c->peer, t->session);
	else
		SSL_SESSION_free(t->session); /* to resume it would be to authenticate with the replaced certificate */
	t->session = NULL;
}

/* On a worker. */
static void
shake(void *arg)
{
	struct tls *t = arg;

	ERR_clear_error();
	int n = SSL_do_handshake(t->ssl);
	t->state = n == 1 ? SHAKEN : SSL_get_error(t->ssl, n) == SSL_ERROR_WANT_READ ? SHAKING : FAILED;
	if (t->state == FAILED && host_tls_cause(t->ssl)[0] == '\0') /* else a certificate is to blame */
		snprintf(t->cause, HOST_TLS_CAUSE, "%s", host_tls_reason());
	ERR_clear_error();
}

static rk_done shook;

static void
start_steps(struct host_world *w)
{
	uint32_t lanes = (uint32_t)rk_max(1, rk_min(LANES, w->opt.workers / 2));
	struct host_handshake_step *s;

	while (!w->ending && (s = host_handshake_queue_take(&w->handshakes, w->now_ms)) != NULL) {
		struct tls *t = rk_of(s, struct tls, step);
		t->busy = true;
		t->task = (struct host_task){ .lane = FIRST_LANE + (uint32_t)t->conn->fd % lanes, .fn = shake, .done = shook,
			.arg = t };
		rk_list_init(&t->task.link);
		host_pool_give(&w->pool, &t->task);
	}
}

static void
shook(void *arg, enum rk_err err)
{
	struct tls *t = arg;
	struct host_world *w = t->world;
	struct host_conn *c = t->conn;

	(void)err;
	t->busy = false;
	host_handshake_queue_done(&w->handshakes);
	if (c == NULL) {
		put(t);
	} else if (!w->ending && !c->dead) {
		if (t->step.first && !c->conn.ours) {
			c->handshake_due_ms = w->now_ms + w->opt.handshake_ms;
			host_conn_hurry(c);
		}
		host_conn_greet(c);
	}
	start_steps(w);
}

static void
queue_step(struct host_conn *c, struct tls *t)
{
	struct host_world *w = host_of(c->conn.env);

	t->world = w;
	t->step.first = t->state == NEW;
	t->state = SHAKING;
	if (t->step.first && !c->conn.ours)
		c->handshake_due_ms = w->now_ms + w->opt.idle_ms;
	host_handshake_queue_add(&w->handshakes, c->conn.ours ? HOST_HANDSHAKE_OUTGOING : c->listener, &t->step, w->now_ms);
	start_steps(w);
}

bool
host_tls_expect(SSL *s, const char *peer, bool identifies)
{
	char host[256];
	size_t len = (size_t)(strrchr(peer, ':') - peer);
	bool v6 = peer[0] == '[';
	unsigned char ip[16];

	rk_str_copy(host, sizeof host, (struct rk_str){ peer + v6, (int32_t)(len - 2 * v6) });
	bool number = v6 || inet_pton(AF_INET, host, ip) == 1;
	if (!number && SSL_set_tlsext_host_name(s, host) != 1)
		return false;
	if (!identifies)
		return true;
	SSL_set_hostflags(s, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
	return number ? X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(s), host) == 1 : SSL_set1_host(s, host) == 1;
}

static bool
begin(struct host_conn *c, struct tls *t)
{
	const struct host_tls *of = tls_of(c);

	t->ssl = SSL_new(of->ctx);
	if (t->ssl == NULL)
		return false;
	BIO *b = network(t);
	SSL_set_bio(t->ssl, b, b);
	SSL_set_app_data(t->ssl, &t->cause);
	SSL_set_msg_callback(t->ssl, hear_record);
	SSL_set_msg_callback_arg(t->ssl, t);
	if (of->dials)
		SSL_set_connect_state(t->ssl);
	else
		SSL_set_accept_state(t->ssl);
	SSL_SESSION *again = of->dials ? host_tls_kept(of, c->peer) : NULL;
	if (again != NULL)
		(void)SSL_set_session(t->ssl, again);
	return !of->dials || host_tls_expect(t->ssl, c->peer, of->identifies);
}

static void
say(struct host_conn *c, struct tls *t, const char *cause)
{
	static struct rk_say_limit limit;
	struct sockaddr_storage a = { 0 };
	socklen_t len = sizeof a;
	const struct host_tls *of = tls_of(c);

	if (t->said || c->conn.remote != NULL) /* a mirror reports its own failures */
		return;
	t->said = true;
	tls_of(c)->failed++;
	(void)getsockname(c->fd, (struct sockaddr *)&a, &len);
	uint16_t port = ntohs(a.ss_family == AF_INET6 ? ((struct sockaddr_in6 *)&a)->sin6_port
	    : ((struct sockaddr_in *)&a)->sin_port);
	if (of->dials)
		rk_say_limited(&limit, host_of(c->conn.env)->now_ms, RK_WARN, "TLS handshake failed with %s (connection %s): %s",
		    c->peer, of->name, cause);
	else
		rk_say_limited(&limit, host_of(c->conn.env)->now_ms, RK_WARN,
		    "TLS handshake failed with %s on port %u (listener %s): %s", c->peer, port, of->name, cause);
}

static enum host_step
fail(struct host_conn *c, struct tls *t, const char *cause)
{
	say(c, t, cause);
	if (!c->conn.ours)
		node_connection_refused(host_of(c->conn.env)->node, c->listener, c->peer, "TLS_HANDSHAKE_FAILED", cause,
		    t->state == NEW && t->in_len > 0 && t->in[0] >= 'A');
	c->conn.tls_failed = true;
	c->trouble = c->conn.remote != NULL ? cause : "the TLS handshake failed (an earlier log line has the cause)";
	return HOST_BROKEN;
}

/* Takes what has come. */
static enum host_step
hear(struct host_conn *c, struct tls *t)
{
	struct host_world *w = host_of(c->conn.env);
	uint32_t left = t->in_len - t->in_at;
	ssize_t n;

	do
		n = recv(c->fd, w->scratch, HOST_SCRATCH, MSG_DONTWAIT);
	while (n < 0 && errno == EINTR);
	if (c->conn.remote != NULL && (n == 0 || (n < 0 && errno == ECONNRESET))) {
		/* This is no rejection: a proxy does the same when its server is down. */
		c->trouble = "the peer closed the connection; check that it is running and that its listener uses TLS";
		return HOST_BROKEN;
	}
	if (n == 0) {
		if (t->state == NEW)
			t->said = true; /* somebody looked whether the port is open */
		return HOST_ENDED;
	}
	if (n < 0) {
		c->trouble = strerror(errno);
		return errno == EAGAIN || errno == EWOULDBLOCK ? HOST_WAITS_READ : HOST_BROKEN;
	}
	if (left + (uint32_t)n > HEARD_MAX)
		return fail(c, t, "the peer sent too much handshake data");
	uint8_t *all = rk_mem_get(left + (size_t)n);
	if (left > 0)
		memcpy(all, t->in + t->in_at, left);
	memcpy(all + left, w->scratch, (size_t)n);
	rk_mem_put(t->in);
	t->in = all;
	t->in_at = 0;
	t->in_len = left + (uint32_t)n;
	return HOST_DONE;
}

static enum host_step
agreed(struct host_conn *c, struct tls *t)
{
	X509 *x = SSL_get1_peer_certificate(t->ssl);

	if (x != NULL)
		t->subject = host_tls_subject(x);
	X509_free(x);
	c->conn.subject = t->subject;
	if (SSL_session_reused(t->ssl) == 1)
		tls_of(c)->resumed++;
	else
		tls_of(c)->full++;
	keep_session(c, t);
	return HOST_DONE;
}

/* Only a first step is dropped. A later one may be followed by requests, which a client can send and then leave. */
static enum host_step
wait_in_queue(struct host_conn *c, struct tls *t)
{
	if (!t->step.first || c->conn.ours || !host_peer_has_left(c->fd))
		return HOST_WAITS_READ;
	rk_list_del(&t->step.link);
	return fail(c, t, "the client left while its handshake waited behind others. If this lasts, find out why so many "
	    "clients connect, or give the node more CPUs");
}

static enum host_step
greet(struct host_conn *c)
{
	struct tls *t = c->line_keeps;
	enum host_step step;

	if (t == NULL) {
		c->line_keeps = t = rk_new(struct tls);
		t->conn = c;
		t->last = HOST_DONE;
		rk_list_init(&t->step.link);
	}
	if (t->busy)
		return HOST_WAITS_READ;
	if (!rk_list_empty(&t->step.link))
		return wait_in_queue(c, t);
	step = flush(c, t, false);
	if (t->state == FAILED)
		return fail(c, t, t->cause); /* the alert has left, or never will */
	if (step != HOST_DONE)
		return step;
	if (t->state == SHAKEN)
		return agreed(c, t);
	if (t->state == SHAKING || !tls_of(c)->dials)
		step = hear(c, t);
	if (step != HOST_DONE)
		return step;
	if (t->state == NEW && !tls_of(c)->dials && t->in[0] != HANDSHAKE)
		return fail(c, t, host_tls_stranger(t->in[0]));
	if (t->state == NEW && !begin(c, t))
		return fail(c, t, "out of memory, or the host name is invalid");
	queue_step(c, t);
	return t->busy ? HOST_WAITS_READ : wait_in_queue(c, t);
}

/* --- bytes */

/* After OpenSSL gave none. */
static enum host_step
why_none(struct host_conn *c, struct tls *t, int n)
{
	switch (SSL_get_error(t->ssl, n)) {
	case SSL_ERROR_WANT_READ:
		return HOST_WAITS_READ;
	case SSL_ERROR_ZERO_RETURN:
		return HOST_ENDED;
	case SSL_ERROR_SYSCALL:
		c->trouble = only_shakes_hands(t) ? "the peer sent too many TLS key updates without data"
		    : errno != 0 ? strerror(errno) : "connection reset by peer";
		break;
	default:
		c->trouble = host_tls_reason();
		c->conn.tls_failed = true; /* in TLS 1.3, a client certificate is rejected after the handshake */
	}
	t->state = FAILED; /* nothing may be said on it any more */
	return HOST_BROKEN;
}

static enum host_step
receive(struct host_conn *c, void *to, uint32_t room, uint32_t *got, bool *more)
{
	struct tls *t = c->line_keeps;
	enum host_step step = t->last;
	uint32_t sum = 0;

	room = (uint32_t)rk_min(room, HOST_CHUNK);
	t->drained = false; /* bytes may have arrived since the last call, behind records that OpenSSL has buffered */
	while (step == HOST_DONE && sum < room) {
		ERR_clear_error();
		errno = 0;
		int n = SSL_read(t->ssl, (uint8_t *)to + sum, (int)(room - sum));
		if (n <= 0)
			step = why_none(c, t, n);
		else {
			sum += (uint32_t)n;
			t->asides = 0;
		}
		if (n > 0 && t->drained && !c->half && !SSL_has_pending(t->ssl))
			break; /* the next byte makes an edge */
	}
	keep_session(c, t);
	if (t->in != NULL && t->in_at == t->in_len) {
		rk_mem_put(t->in);
		t->in = NULL;
		t->in_at = t->in_len = 0;
	}
	if (t->owed == 0 && t->out != NULL)
		(void)flush(c, t, false); /* new keys were asked for, which is answered */
	if (sum == 0)
		return step;
	t->last = step == HOST_WAITS_READ ? HOST_DONE : step; /* the end is told when the bytes are taken */
	*got = sum;
	*more = sum == room || t->last != HOST_DONE;
	return HOST_DONE;
}

/* Puts bytes into records; false: the connection is over. */
static bool
encrypt(struct host_conn *c, struct tls *t, const void *from, uint32_t len)
{
	const struct host_tls *of = tls_of(c);

	if (len == 0)
		return true;
	if (t->keyed >= of->rekey_bytes && SSL_version(t->ssl) == TLS1_3_VERSION) {
		t->keyed = 0;
		(void)SSL_key_update(t->ssl, SSL_KEY_UPDATE_NOT_REQUESTED);
	}
	ERR_clear_error();
	int n = SSL_write(t->ssl, from, (int)len);
	if (n != (int)len) {
		(void)why_none(c, t, n);
		t->state = FAILED;
		return false;
	}
	t->keyed += len;
	t->owed += len;
	return true;
}

/* Says that bytes were taken when all that is owed has left. */
static enum host_step
settle(struct host_conn *c, struct tls *t, bool more, uint32_t *taken)
{
	enum host_step step = flush(c, t, more);

	if (step == HOST_DONE) {
		*taken = t->owed;
		t->owed = 0;
	}
	return step;
}

static enum host_step
send_pieces(struct host_conn *c, struct iovec *v, int count, bool more, uint32_t *taken)
{
	struct tls *t = c->line_keeps;
	uint8_t record[RECORD];
	uint32_t have = 0;

	if (t->owed > 0)
		return settle(c, t, more, taken);
	for (int i = 0; i < count && t->owed + have < BATCH; i++) {
		const uint8_t *p = v[i].iov_base;
		uint32_t left = (uint32_t)rk_min((int64_t)v[i].iov_len, BATCH - t->owed - have);
		while (left > 0) { /* small pieces share a record, long ones are not copied */
			uint32_t n = have == 0 && left >= RECORD ? left / RECORD * RECORD : (uint32_t)rk_min(left, RECORD - have);
			if (n < RECORD)
				memcpy(record + have, p, n);
			have += n;
			if (have >= RECORD && !encrypt(c, t, n < RECORD ? record : p, have))
				return HOST_BROKEN;
			have = have >= RECORD ? 0 : have;
			p += n;
			left -= n;
		}
	}
	return encrypt(c, t, record, have) ? settle(c, t, more, taken) : HOST_BROKEN;
}

static enum host_step
send_file(struct host_conn *c, int fd, uint64_t pos, uint32_t len, uint32_t *taken)
{
	struct tls *t = c->line_keeps;
	uint8_t *p = host_of(c->conn.env)->scratch;
	ssize_t n;

	_Static_assert((int)BATCH <= (int)HOST_SCRATCH, "a batch is read into the scratch buffer");
	if (t->owed > 0)
		return settle(c, t, true, taken);
	do
		n = pread(fd, p, (size_t)rk_min(len, BATCH), (off_t)pos);
	while (n < 0 && errno == EINTR);
	if (n <= 0) {
		c->trouble = n == 0 ? "the file was truncated" : strerror(errno);
		return HOST_NO_FILE;
	}
	return encrypt(c, t, p, (uint32_t)n) ? settle(c, t, (uint32_t)n < len, taken) : HOST_BROKEN;
}

static void
leave(struct host_conn *c)
{
	struct tls *t = c->line_keeps;

	if (t == NULL)
		return;
	if (c->greeting && (t->busy || t->state == SHAKING) && !host_of(c->conn.env)->shut)
		say(c, t, c->conn.why);
	if (!t->busy && t->state == SHAKEN && t->out == NULL) {
		(void)SSL_shutdown(t->ssl);
		(void)flush(c, t, false);
		ERR_clear_error();
	}
	rk_list_del(&t->step.link);
	c->conn.subject = NULL;
	c->line_keeps = NULL;
	t->conn = NULL;
	if (!t->busy)
		put(t);
}

/* --- what a listener has */

/* One end of a connection that is all in memory. */
static struct tls *
end_of(const struct host_tls *of)
{
	struct tls *t = rk_new(struct tls);

	t->ssl = SSL_new(of->ctx);
	rk_assert(t->ssl != NULL);
	BIO *b = network(t);
	SSL_set_bio(t->ssl, b, b);
	SSL_set_app_data(t->ssl, &t->cause);
	if (of->dials)
		SSL_set_connect_state(t->ssl);
	else
		SSL_set_accept_state(t->ssl);
	t->state = SHAKING;
	return t;
}

bool
host_tls_meet(const struct host_tls *dials, const struct host_tls *listens, char *why, size_t why_size)
{
	enum { TURNS = 16 };
	struct tls *end[] = { end_of(dials), end_of(listens) };
	bool good = true;

	for (int i = 0; i < TURNS && good; i++) { /* a no may come after the other's yes */
		struct tls *t = end[i % 2], *other = end[(i + 1) % 2];
		if (t->state == SHAKING)
			shake(t);
		good = t->state != FAILED;
		if (!good)
			snprintf(why, why_size, "%s", t->cause);
		rk_mem_put(other->in);
		other->in = t->out;
		other->in_at = 0;
		other->in_len = t->out_len;
		t->out = NULL;
		t->out_len = t->out_cap = 0;
	}
	put(end[0]);
	put(end[1]);
	return good;
}

struct host_tls *
host_tls_new(const struct host_tls_rules *r, char *why, size_t why_size)
{
	int64_t ends_s;
	SSL_CTX *ctx = host_tls_context(r, &ends_s, why, why_size);

	if (ctx == NULL)
		return NULL;
	if (r->dials) {
		SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
		SSL_CTX_sess_set_new_cb(ctx, ticket);
	}
	struct host_tls *of = rk_new(struct host_tls);
	*of = (struct host_tls){ .line = { greet, receive, send_pieces, send_file, leave }, .ctx = ctx, .dials = r->dials,
		.identifies = r->identification != NULL && r->identification[0] != '\0', .ends_s = ends_s,
		.rekey_bytes = r->rekey_bytes > 0 ? r->rekey_bytes : (int64_t)1 << 37 };
	rk_str_copy(of->name, sizeof of->name, rk_str_of(r->name));
	return of;
}

void
host_tls_adopt(struct host_tls *of, struct host_tls *fresh)
{
	rk_assert(of->dials == fresh->dials);
	SSL_CTX_free(of->ctx);
	host_tls_forget(of);
	of->ctx = fresh->ctx;
	of->ends_s = fresh->ends_s;
	of->identifies = fresh->identifies;
	fresh->ctx = NULL;
	host_tls_free(fresh);
}

bool
host_tls_renew(struct host_tls *of, const struct host_tls_rules *r, char *why, size_t why_size)
{
	struct host_tls *fresh = host_tls_new(r, why, why_size);

	if (fresh != NULL)
		host_tls_adopt(of, fresh);
	return fresh != NULL;
}

void
host_tls_free(struct host_tls *of)
{
	if (of == NULL)
		return;
	SSL_CTX_free(of->ctx);
	host_tls_forget(of);
	rk_mem_put(of);
}
