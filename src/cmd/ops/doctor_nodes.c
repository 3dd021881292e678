/* doctor_nodes.c - the doctor's checks of what Kafka's requests hardly tell: clocks, certificates, versions.
 *
 * A broker of ours tells them in /metrics. Of any other there is the active controller's clock, in DescribeQuorum, and
 * the certificate of the listener that we came in by. */
#include <ctype.h>
#include <unistd.h>
#include "protocol/gen/describe_quorum.h"
#include "src/cmd/ops/doctor.h"
#include "src/cmd/perf.h"
#include "src/cmd/security/security.h"
#include "src/cmd/series.h"

enum { OFF_MS = 2000 };

/* Brokers of which a check has not seen everything, and why not of the first. */
struct blind {
	struct cmd_some who;
	const char *why;
	bool has_other_causes;
};

static void
blind_add(struct cmd_doctor *d, struct blind *to, int32_t id, const char *why)
{
	why = why != NULL ? why : "its /metrics endpoint does not report this";
	to->why = to->why != NULL ? to->why : why;
	to->has_other_causes |= strcmp(to->why, why) != 0;
	cmd_some_add(d->arena, &to->who, rk_arena_print(d->arena, "%d", id), -1);
}

static void
blind_tell(struct cmd_doctor *d, const struct blind *b, const char *what)
{
	if (b->who.count > 0)
		cmd_doctor_unseen(d, "%snode%s %s: %s%s", what, b->who.count == 1 ? "" : "s",
		    cmd_some_text(d->arena, &b->who), b->has_other_causes ? "for the first, " : "", b->why);
}

/* --- clocks */

int64_t
cmd_doctor_middle(int64_t *ahead_ms, uint32_t count)
{
	int64_t best = 0;
	bool any = false;

	/* The middle ones are those with no more than half on either side. */
	for (uint32_t i = 0; i <= count; i++) {
		int64_t one = i < count ? ahead_ms[i] : 0;
		uint32_t below = 0 < one, above = 0 > one;
		for (uint32_t k = 0; k < count; k++) {
			below += ahead_ms[k] < one;
			above += ahead_ms[k] > one;
		}
		if (below <= (count + 1) / 2 && above <= (count + 1) / 2 && (!any || llabs(one) < llabs(best))) {
			best = one;
			any = true;
		}
	}
	return best;
}

struct clock {
	int32_t id;
	struct rk_str host;
	int64_t ahead_ms, unsure_ms;
};

/* It was read at some time between our question and its answer. */
static struct clock
clock_of(int32_t id, struct rk_str host, int64_t read_ms, int64_t asked_ms, int64_t answered_ms)
{
	return (struct clock){id, host, read_ms - (asked_ms + answered_ms) / 2, llabs(answered_ms - asked_ms) / 2};
}

/* The leader of the quorum has caught up with itself right now. Other controllers that are no brokers stay unseen. */
static void
controllers(struct cmd_doctor *d, struct clock *clock, uint32_t *n, struct blind *blind)
{
	struct kp_describe_quorum_res res;
	int64_t asked = cmd_perf_wall_ms();

	if (d->now->no_moves != NULL || !cmd_survey_quorum(d->now, &res)) {
		if (d->now->controller_wait_ms > 0)
			cmd_doctor_unseen(d, "controllers: the active controller did not respond");
		return;
	}
	const struct kp_describe_quorum_res_topics_partitions *q = &res.topics.at[0].partitions.at[0];
	bool known = false;
	for (uint32_t i = 0; i < *n; i++)
		known = known || clock[i].id == q->leader_id;
	for (int32_t i = 0; i < q->current_voters.len; i++) {
		int32_t id = q->current_voters.at[i].replica_id;
		int64_t now = q->current_voters.at[i].last_caught_up_timestamp;
		const struct cmd_site *b = cmd_survey_site(d->now, id);
		if (id == q->leader_id && !known && now >= 0 && now < (int64_t)1e15) {
			clock[(*n)++] = clock_of(id, b == NULL ? RK_STR_NULL : b->host, now, asked, cmd_perf_wall_ms());
			known = true;
		} else if (b == NULL) {
			blind_add(d, blind, id,
			    "a controller-only node reports its clock only while it is the active controller");
		}
	}
}

void
cmd_doctor_clocks(struct cmd_doctor *d)
{
	const struct cmd_survey *s = d->now;
	struct clock *clock = rk_arena_get(d->arena, s->sites + 1, sizeof *clock);
	int64_t *ahead = rk_arena_get(d->arena, s->sites + 1, sizeof *ahead);
	struct blind brokers = {0}, others = {0};
	uint32_t n = 0;

	for (const struct cmd_site *b = s->site; b < s->site + s->sites; b++) {
		struct rk_str text = b->metrics;
		struct cmd_series now;
		if (cmd_series_next(&text, "rookery_time_seconds", &now) && now.value >= 0 && now.value < 1e12)
			clock[n++] = clock_of(b->id, b->host, (int64_t)(now.value * 1000), b->asked_ms, b->answered_ms);
	}
	controllers(d, clock, &n, &others);
	for (uint32_t i = 0; i < n; i++)
		ahead[i] = clock[i].ahead_ms;
	int64_t middle = cmd_doctor_middle(ahead, n);
	for (uint32_t i = 0; i < n; i++) {
		int64_t off = clock[i].ahead_ms - middle;
		if (llabs(off) - clock[i].unsure_ms <= OFF_MS)
			continue;
		cmd_doctor_found(d, "the clock of node %d is %.1f s %s %s: clock skew affects retention, timestamps "
		    "and credential expiry",
		    clock[i].id, (double)llabs(off) / 1000, off > 0 ? "ahead of" : "behind",
		    n == 1 ? "this host's" : "the other nodes'");
		cmd_doctor_on(d, clock[i].host, "timedatectl set-ntp true");
	}
	for (uint32_t i = 0, k; i < s->sites; i++) {
		for (k = 0; k < n && clock[k].id != s->site[i].id;)
			k++;
		if (k == n)
			blind_add(d, &brokers, s->site[i].id, s->site[i].no_metrics);
	}
	blind_tell(d, &brokers, "");
	blind_tell(d, &others, "");
}

/* --- certificates */

/* How many of a broker's listeners speak TLS. */
static uint32_t
tls_listeners(struct cmd_doctor *d, const struct cmd_site *b)
{
	struct rk_str all = cmd_site_config(b, "listeners").value,
		      map = cmd_site_config(b, "listener.security.protocol.map").value;
	char **listener, **pair;
	uint32_t n = 0;

	if (all.len <= 0 || map.len <= 0)
		return 0;
	uint32_t listeners = cmd_split(d->arena, rk_arena_str(d->arena, all).at, ',', &listener),
		 pairs = cmd_split(d->arena, rk_arena_str(d->arena, map).at, ',', &pair);
	for (uint32_t i = 0; i < listeners; i++)
		for (uint32_t k = 0; k < pairs; k++) {
			size_t len = strcspn(pair[k], ":");
			n += strncasecmp(listener[i], pair[k], len + 1) == 0 && strcasestr(pair[k] + len, "SSL") != NULL;
		}
	return n;
}

static void
certificate(struct cmd_doctor *d, const struct cmd_site *b, struct rk_str listener, double days)
{
	struct rk_str file = cmd_site_config(b, "ssl.keystore.location").value;
	const char *which = listener.len < 0 ? "the listener that this command uses" : rk_shell_word(d->arena, listener);

	if (days >= CMD_SOON_DAYS || (days < 0 && !cmd_doctor_once(d, "certificate %d %s", b->id, which)))
		return;
	cmd_doctor_found(d, days < 0 ? "broker %d: the certificate of %s expired %.1f days ago"
				     : "broker %d: the certificate of %s expires in %.1f days",
	    b->id, which, days < 0 ? -days : days);
	cmd_doctor_on(d, b->host, "put a new key and certificate into %s; systemctl reload rookery",
	    file.len > 0 ? rk_shell_word(d->arena, file) : "the listener's ssl.keystore.location");
}

void
cmd_doctor_certificates(struct cmd_doctor *d)
{
	struct cmd_survey *s = d->now;
	struct blind blind = {0};

	for (const struct cmd_site *b = s->site; b < s->site + s->sites; b++) {
		struct cmd_series one;
		uint32_t seen = 0;
		double days;
		for (struct rk_str text = b->metrics; cmd_series_next(&text, "rookery_host_certificate_days", &one); seen++)
			certificate(d, b, cmd_series_label(&one, "listener"), one.value);
		if (seen == 0 && cmd_client_certificate(&s->c, b->id, &days)) {
			certificate(d, b, RK_STR_NULL, days);
			seen++;
		}
		if (b->configs == NULL || seen < tls_listeners(d, b))
			blind_add(d, &blind, b->id, b->no_metrics);
	}
	blind_tell(d, &blind, s->c.tls != NULL ? "other listeners of " : "");
}

/* --- versions */

/* A probe of the node with the next higher ID, if possible one that has its version. NULL: there is none. */
static const struct cmd_probe *
next_node(const struct cmd_triage *t, int32_t after)
{
	const struct cmd_probe *next = NULL, *primary = cmd_triage_primary(t);

	for (const struct cmd_probe *p = t->probe; p < t->probe + t->probes; p++)
		if (p->id > after && (next == NULL || p->id < next->id || (p->id == next->id && p->problems != NULL))
		    && !(primary != NULL && cmd_probes_separate(p, primary)))
			next = p;
	return next;
}

void
cmd_doctor_versions(struct cmd_doctor *d)
{
	const struct cmd_probe *first = NULL, *p;
	struct blind blind = {0};
	/* Scripts rely on silence about a healthy cluster. */
	bool listed = cmd_given(d->a, "only") || (!d->json && d->out == stdout && isatty(STDOUT_FILENO));

	for (p = next_node(d->triage, -1); p != NULL; p = next_node(d->triage, p->id))
		if (p->problems != NULL) {
			first = first == NULL ? p : first;
			listed |= !rk_str_eq(p->problems->version, first->problems->version);
		}
	for (p = next_node(d->triage, -1); listed && p != NULL; p = next_node(d->triage, p->id)) {
		if (p->problems == NULL) {
			blind_add(d, &blind, p->id, "this needs Describe on the cluster, and a reachable node of rookery 0.9.0 or later");
			continue;
		}
		struct rk_str version = p->problems->version;
		cmd_doctor_note(d, "node %d at %s runs rookery %.*s", p->id, p->host, version.len, version.at);
	}
	blind_tell(d, &blind, "");
}

/* --- clients */

bool
cmd_version_before(struct rk_str version, const char *other)
{
	int32_t at = version.len > 0 && version.at[0] == 'v';

	if (at >= version.len || !isdigit((uint8_t)version.at[at]))
		return false;
	while (*other != 0) {
		char *rest;
		int64_t ours = 0, theirs = strtol(other, &rest, 10);
		for (; at < version.len && isdigit((uint8_t)version.at[at]); at++)
			ours = rk_min(ours * 10 + version.at[at] - '0', INT32_MAX);
		if (ours != theirs)
			return ours < theirs;
		at += at < version.len && version.at[at] == '.';
		other = rest + (*rest == '.');
	}
	return false;
}

static const char old_requests[] = "rookery_old_requests_total";

static double
refused_before(const struct cmd_site *then, const struct cmd_series *now)
{
	struct cmd_series one;

	for (struct rk_str text = then->metrics; cmd_series_next(&text, old_requests, &one);)
		if (rk_str_eq(one.labels, now->labels))
			return one.value;
	return 0;
}

static const char *
label(struct cmd_doctor *d, const struct cmd_series *s, const char *name)
{
	return rk_shell_word(d->arena, cmd_series_label(s, name));
}

/* A client that is refused tries again and again: one that has not while we watched is gone, or mended. */
static void
refused(struct cmd_doctor *d, const struct cmd_site *b, const struct cmd_site *then)
{
	enum { ROWS_MAX = 64 };
	struct cmd_series one;
	struct rk_str text = b->metrics;

	for (int rows = 0; rows < ROWS_MAX && cmd_series_next(&text, old_requests, &one); rows++) {
		if (one.value == refused_before(then, &one))
			continue;
		cmd_doctor_found(d, "broker %d rejects client %s: its %s request has version %s, which is too old "
		    "(UNSUPPORTED_VERSION)", b->id,
		    label(d, &one, "client_id"), label(d, &one, "api"), label(d, &one, "version"));
		cmd_doctor_on(d, cmd_series_label(&one, "host"),
		    "upgrade the client library to one that supports Kafka 2.1 or later, or raise its configured "
		    "protocol version");
	}
}

/* KIP-896 left the versions that librdkafka 1.8.2 needs; others that tell their names are newer than that. */
static void
old_software(struct cmd_doctor *d, const struct cmd_site *b)
{
	struct cmd_series one;

	for (struct rk_str text = b->metrics; cmd_series_next(&text, "kafka_server_socketservermetrics_connections", &one);) {
		if (one.value <= 0 || !rk_str_is(cmd_series_label(&one, "client_software_name"), "librdkafka")
		    || !cmd_version_before(cmd_series_label(&one, "client_software_version"), "1.8.2"))
			continue;
		cmd_doctor_found(d, "broker %d has connections from librdkafka %s (%.0f), which may need unsupported "
		    "API versions", b->id, label(d, &one, "client_software_version"), one.value);
		cmd_doctor_on(d, rk_lit("the clients' hosts"), "install librdkafka 1.8.2 or later");
	}
}

void
cmd_doctor_clients(struct cmd_doctor *d)
{
	const struct cmd_survey *s = d->now;
	struct blind blind = {0};

	if (d->before == d->now)
		cmd_doctor_unseen(d, "rejected clients (--sample 0)");
	for (const struct cmd_site *b = s->site; b < s->site + s->sites; b++) {
		const struct cmd_site *then = cmd_survey_site(d->before, b->id);
		struct rk_str text = b->metrics;
		struct cmd_series now;
		/* A release that tells its clock counts old requests, too. */
		if (then == NULL || then->no_metrics != NULL || !cmd_series_next(&text, "rookery_time_seconds", &now)) {
			blind_add(d, &blind, b->id, b->no_metrics != NULL || then == NULL ? b->no_metrics : then->no_metrics);
			continue;
		}
		refused(d, b, then);
		old_software(d, b);
	}
	blind_tell(d, &blind, "");
}
