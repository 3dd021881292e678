/* security_check.c - rookery security check: a listener as a client sees it.
 *
 * First without any demand: what it speaks, whose certificate it shows, which logins it knows. Then as the client
 * that the properties describe, at this listener and at each broker that the cluster names. */
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include "protocol/gen/sasl_handshake.h"
#include "src/cmd/client/client_in.h"
#include "src/cmd/client/request/describe.h"
#include "src/cmd/security/security.h"
#include "src/host/tls/tls.h"

enum { TIME_MS = 10000, DAY_S = 86400 };

struct job {
	const struct cmd_args *a;
	char host[256], port[8];
	struct cmd_props props; /* of --command-config */
	bool tls, asked; /* for a certificate of the client's */
	bool logs_in;    /* nobody is served without a login */
	int troubles;
};

/* Under this word stands what makes the exit status 1. */
static const char trouble[] = "TROUBLE";

static void rk_format(3, 4)
line(struct job *j, const char *what, const char *fmt, ...)
{
	va_list ap;

	j->troubles += what == trouble;
	printf("%-20s ", what);
	va_start(ap, fmt);
	vprintf(fmt, ap);
	va_end(ap);
	putchar('\n');
}

/* --- the certificate */

static void
print_name(const char *what, const X509_NAME *name)
{
	printf("%-20s ", what);
	fflush(stdout);
	X509_NAME_print_ex_fp(stdout, name, 0, XN_FLAG_RFC2253);
	putchar('\n');
}

static void
certificate(struct job *j, SSL *s)
{
	X509 *x = SSL_get1_peer_certificate(s);
	char names[1000], when[40];
	int days = 0, seconds = 0;
	struct tm tm;

	if (x == NULL)
		return;
	print_name("certificate", X509_get_subject_name(x));
	line(j, "  valid for", "%s", host_tls_names(x, names, sizeof names));
	print_name("  signed by", X509_get_issuer_name(x));
	ASN1_TIME_to_tm(X509_get0_notAfter(x), &tm);
	strftime(when, sizeof when, "%Y-%m-%d %H:%M UTC", &tm);
	ASN1_TIME_diff(&days, &seconds, NULL, X509_get0_notAfter(x));
	line(j, "  expires", "%s (%d days)", when, days);
	if (days < 0 || seconds < 0)
		line(j, trouble, "the certificate has expired: replace the file in the node's ssl.keystore.location; "
		    "the node reloads it within a minute");
	else if (days < CMD_SOON_DAYS)
		line(j, trouble, "the certificate expires soon: replace the file in the node's ssl.keystore.location");
	X509_free(x);
}

/* A handshake in which we believe anybody. */
static bool
shakes_hands(struct job *j, const char *version, bool tells)
{
	struct cmd_props p = {0};
	struct cmd_wire w = {.fd = -1};
	char name[300], why[300];
	SSL_CTX *ctx;
	bool any, good = false;
	int gai;

	cmd_props_set(&p, "ssl.enabled.protocols", version);
	if (cmd_wire_context(&p, &ctx, &any, why, sizeof why) && cmd_wire_dial(&w, j->host, j->port, TIME_MS, &gai)) {
		SSL_CTX_set_verify(ctx, SSL_VERIFY_NONE, NULL);
		snprintf(name, sizeof name, strchr(j->host, ':') != NULL ? "[%s]:%s" : "%s:%s", j->host, j->port);
		good = cmd_wire_secure(&w, ctx, name, false, cmd_now_ms() + TIME_MS);
		j->asked |= w.asked;
		if (w.ssl != NULL && tells)
			certificate(j, w.ssl);
		good = good || w.asked; /* it may have refused us for want of one */
	}
	cmd_wire_close(&w);
	cmd_wire_free(ctx);
	cmd_props_free(&p);
	return good;
}

/* --- logins */

/* Asks for a login by nothing, which is refused with a list. */
static void
logins(struct job *j, struct cmd_client *c, struct cmd_link *l, const char *protocol[2])
{
	const struct kp_api *api = kp_api(KP_SASL_HANDSHAKE);
	struct kp_sasl_handshake_req q = {.mechanism = rk_lit("none")};
	struct kp_sasl_handshake_res r;
	struct rk_str body;

	if (l->max[KP_SASL_HANDSHAKE] < 1 || !cmd_link_exchange(c, l, api, 1, &q, &body)
	    || kp_read(api->res, 1, body.at, (size_t)body.len, &c->arena, &r, NULL) != RK_OK
	    || r.error_code != rk_err_wire(RK_UNSUPPORTED_SASL_MECHANISM)) {
		line(j, "security.protocol", "%s: no SASL authentication", protocol[0]);
		return;
	}
	j->logs_in = true;
	line(j, "security.protocol", "%s", protocol[1]);
	printf("%-20s", "sasl.mechanism");
	for (int32_t i = 0; i < r.mechanisms.len; i++)
		printf(" %.*s", r.mechanisms.at[i].len, r.mechanisms.at[i].at);
	putchar('\n');
}

/* What it says before anybody has logged in; false: nothing. */
static bool
speaks(struct job *j, const char *plain, const char *login)
{
	struct cmd_client c;
	struct cmd_link l = {.node = CMD_ANY};
	char why[300];

	cmd_client_begin(&c, false);
	for (uint32_t i = 0; i < j->props.count; i++) /* our certificate, where one is wanted */
		if (strncmp(j->props.at[i].key, "ssl.key", 7) == 0)
			cmd_props_set(&c.props, j->props.at[i].key, j->props.at[i].value);
	bool good = !j->tls || cmd_wire_context(&c.props, &c.tls, &c.identifies, why, sizeof why);
	if (good && c.tls != NULL)
		SSL_CTX_set_verify(c.tls, SSL_VERIFY_NONE, NULL);
	c.identifies = false;
	good = good && cmd_link_open(&c, &l, j->host, j->port);
	if (good) {
		logins(j, &c, &l, (const char *[]){plain, login});
		cmd_wire_close(&l.wire);
	}
	cmd_client_close(&c);
	return good;
}

/* --- as the client that was asked for */

static void
brokers(struct job *j, struct cmd_client *c)
{
	struct kp_metadata_res r;

	for (uint32_t i = 0; i < c->brokers; i++) {
		const struct cmd_broker *b = &c->broker[i];
		bool v6 = b->host.len > 0 && memchr(b->host.at, ':', (size_t)b->host.len) != NULL;
		char what[40];
		snprintf(what, sizeof what, "broker %d", b->id);
		if (cmd_metadata(c, b->id, (struct cmd_metadata_query){0}, &r))
			line(j, what, v6 ? "[%.*s]:%d is reachable" : "%.*s:%d is reachable", b->host.len, b->host.at, b->port);
		else
			line(j, trouble, "%s", c->why);
	}
}

static void
as_client(struct job *j, const char *address)
{
	const char *config = cmd_text(j->a, "command-config");
	struct cmd_client c;

	if (config == NULL && (j->tls || j->logs_in)) {
		printf("Add --command-config FILE to test a client connection with the configs in that file.\n");
		return;
	}
	if (cmd_client_open_as(&c, address, &j->props, false) && cmd_client_brokers(&c)) {
		line(j, "this client", "can connect%s%s", config == NULL ? "" : " with ", config == NULL ? "" : config);
		brokers(j, &c);
	} else if (c.err == RK_UNSUPPORTED_VERSION) {
		line(j, trouble, "%s is a controller listener: clients must use a broker listener", address);
	} else {
		line(j, trouble, "a client %s%s cannot connect: %s", config == NULL ? "without configs" : "with ",
		    config == NULL ? "" : config, c.why);
	}
	cmd_client_close(&c);
}

static bool
read_address(struct job *j, const char *address)
{
	const char *scheme = strstr(address, "://"), *text = scheme == NULL ? address : scheme + 3; /* as listeners have it */
	const char *colon = strrchr(text, ':');
	bool v6 = text[0] == '[';
	int64_t port;

	if (colon == NULL || colon == text || !rk_str_int(rk_str_of(colon + 1), &port) || port < 1 || port > 65535
	    || (v6 && colon[-1] != ']') || colon - text > 255 || strchr(text, ',') != NULL)
		return cmd_fail(j->a, "check %s: expected one HOST:PORT", address) == 0;
	rk_str_copy(j->host, sizeof j->host, (struct rk_str){text + v6, (int32_t)(colon - text - 2 * v6)});
	snprintf(j->port, sizeof j->port, "%d", (int)port);
	return true;
}

int
cmd_security_check(const struct cmd_args *a, const char *address)
{
	struct job j = {.a = a};
	struct cmd_client c;

	if (!read_address(&j, address) || !cmd_props_from(a, &j.props, cmd_text(a, "command-config")))
		return 1;
	if (!speaks(&j, "PLAINTEXT", "SASL_PLAINTEXT")) {
		bool new = shakes_hands(&j, "TLSv1.3", true), old = shakes_hands(&j, "TLSv1.2", !new);
		j.tls = new || old;
		if (j.tls) {
			line(&j, "TLS", "%s%s%s", old ? "1.2" : "", old && new ? ", 1.3" : new ? "1.3" : "",
			    j.asked ? "; the listener requests a client certificate (ssl.keystore.location)" : "");
			if (!speaks(&j, "SSL", "SASL_SSL"))
				line(&j, "security.protocol", "SSL or SASL_SSL: cannot tell which %s",
				    j.asked ? "without a valid client certificate" : "because the node does not respond to requests");
		} else { /* nothing listens, or something else does: the client has the words for it */
			bool now = cmd_client_open_as(&c, address, &j.props, false);
			line(&j, trouble, "%s", now ?
			    "the listener was unreachable a moment ago and responds now: run the check again" : c.why);
			cmd_client_close(&c);
			cmd_props_free(&j.props);
			return 1;
		}
	}
	as_client(&j, address);
	cmd_props_free(&j.props);
	return j.troubles > 0;
}
