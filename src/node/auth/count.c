/* count.c - logins by listener, mechanism and outcome, and what the authorizer decided, for the metrics. */
#include "base/formats/metric_text.h"
#include "base/mem.h"
#include "src/access/acl.h"
#include "src/api/security/audit.h"
#include "src/node/auth/auth.h"
#include "src/node/inside.h"

struct node_logins {
	/* the last mechanism is none: it was not known; then: not the first login of the connection, it was let in */
	uint64_t of[CONF_LISTENERS][ACCESS_MECHANISMS + 1][2][2];
};

void
node_login_count(struct node *n, uint32_t listener, enum access_mechanism m, bool again, bool good)
{
	rk_assert(listener < CONF_LISTENERS && m <= ACCESS_MECHANISMS);
	if (n->logins == NULL)
		n->logins = rk_new(struct node_logins);
	n->logins->of[listener][m][again][good]++;
}

void
node_count_free(struct node *n)
{
	rk_mem_put(n->logins);
	n->logins = NULL;
}

void
node_count_turn(struct node *n)
{
	int64_t now = rk_now(n->env);

	if (now - n->counted_ms < 1000)
		return;
	n->counted_ms = now;
	api_audit_report(&n->shared);
	uint32_t denials = rk_say_left(&n->shared.denials, now), logins = rk_say_left(&n->refused_logins, now);
	if (denials > 0)
		rk_say(RK_WARN, "%" PRIu32 " more requests were denied; their log lines were suppressed.", denials);
	if (logins > 0)
		rk_say(RK_WARN, "%" PRIu32 " more authentications failed; their log lines were suppressed.", logins);
}

static void
put(struct rk_out *o, struct rk_str text)
{
	if (text.len > 0)
		rk_out_mem(o, text.at, (uint32_t)text.len);
}

static void
logins(struct node *n, struct rk_out *o, struct rk_arena *a, const char *name, bool again, bool good)
{
	put(o, rk_str_of(rk_metric_header(name)));
	for (uint32_t i = 0; i < n->conf->listener_count && n->logins != NULL; i++)
		for (int m = 0; m <= ACCESS_MECHANISMS; m++)
			if (n->logins->of[i][m][again][good] > 0)
				put(o, rk_arena_print(a, "%s{listener=\"%s\",mechanism=\"%s\"} %" PRIu64 "\n", name,
				    n->conf->listener[i].name,
				    m == ACCESS_MECHANISMS ? "" : access_mechanism_name((enum access_mechanism)m),
				    n->logins->of[i][m][again][good]));
}

#define LOGINS "kafka_server_socket_server_metrics_"

void
node_count_metrics(struct node *n, struct rk_out *o, struct rk_arena *a)
{
	static const char judged[] = "rookery_authorizations_total";

	logins(n, o, a, LOGINS "successful_authentication_total", false, true);
	logins(n, o, a, LOGINS "failed_authentication_total", false, false);
	logins(n, o, a, LOGINS "successful_reauthentication_total", true, true);
	logins(n, o, a, LOGINS "failed_reauthentication_total", true, false);
	if (n->shared.book == NULL)
		return;
	put(o, rk_arena_print(a, "%s%s{outcome=\"allowed\"} %" PRIu64 "\n%s{outcome=\"denied\"} %" PRIu64 "\n",
	    rk_metric_header(judged), judged, n->shared.judged[1], judged, n->shared.judged[0]));
	put(o, rk_arena_print(a, "%srookery_acls %" PRIu32 "\n", rk_metric_header("rookery_acls"),
	    access_book_count(n->shared.book)));
}
