/* triage_causes.c - decides from the results of the probes what is wrong, and when that is certain enough to say.
 *
 * Silence alone is weak evidence, because a node may be slow. A node that accepts connections is reported at the short
 * deadline only if the quorum leader misses its fetches too, or if there is no leader. Otherwise it gets the client's
 * full timeout. A leader counts only when a majority of the voters has fetched from it since the triage began: a leader
 * that has lost its followers still responds for a few seconds. */
#include "base/formats/escape.h"
#include "src/cmd/ops/triage.h"

enum {
	DEADLINE_MS = 2500,
	LIMIT_MS = 10000,      /* the longest wait for the quorum, and for details from a node that responds */
	ELECTION_MS = 1500,    /* from the fetch timeout to a new leader */
	FETCH_WAIT_MS = 500,   /* between the fetches of an idle follower */
	FIND_LEADER_MS = 1000, /* from an election to a node's first fetch */
	FULL_BYTES = 1 << 20,  /* a broker rejects writes below this much free space */
};

typedef struct kp_describe_cluster_res_brokers listed_broker;
typedef struct kp_describe_quorum_res_topics_partitions quorum_state;

struct judge {
	struct cmd_triage *t;
	const struct cmd_probe *primary, *report;
	struct cmd_voter voter[CMD_VOTERS_MAX];
	uint32_t voters;
	bool exact;          /* the voters are not inferred */
	int64_t deadline_ms; /* for a connection */
	int64_t patience_ms; /* for a process; at least the quorum's own fetch timeout */
	int64_t limit_ms;
	bool wrong_address;  /* a controller's address is at fault, and not the network */
	bool waiting;        /* some question is still open */
};

#define TEXT(j, ...) rk_arena_print(&(j)->t->arena, __VA_ARGS__).at

/* Returns NULL if the cause is known already. */
static struct cmd_cause *
add_cause(struct judge *j, const char *check, const char *key, const char *text)
{
	struct cmd_triage *t = j->t;

	if (t->arena.over)
		return NULL;
	for (uint32_t i = 0; i < t->causes; i++)
		if (strcmp(t->cause[i].key, key) == 0)
			return NULL;
	struct cmd_cause *c = rk_mem_room((void **)&t->cause, t->causes++, &t->cause_cap, sizeof *c);
	*c = (struct cmd_cause){.check = check, .key = key, .text = text, .broker = -1, .may_be_lost = -1};
	return c;
}

static void
add_step(struct cmd_cause *c, const char *host, const char *text)
{
	if (c == NULL || c->steps == CMD_STEPS_MAX)
		return;
	c->step[c->steps].host = host;
	c->step[c->steps++].text = text;
}

/* Adds a cause that lies with the probe's node, which still responds. */
static void
add_fault(const struct cmd_probe *p, int32_t id, struct cmd_cause *c, const char *step)
{
	add_step(c, p->host, step);
	if (c != NULL)
		c->broker = id;
}

/* --- time */

int64_t
cmd_triage_deadline(const struct cmd_triage *t)
{
	int64_t deadline_ms = DEADLINE_MS;

	for (uint32_t i = 0; i < t->probes; i++)
		deadline_ms = rk_max(deadline_ms, 4 * t->probe[i].latency_ms);
	return t->timeout_ms > 0 ? t->timeout_ms : rk_min(deadline_ms, LIMIT_MS);
}

/* True once the time has come, unless the probe has had less than half of it. */
static bool
is_overdue(const struct judge *j, const struct cmd_probe *p, int64_t ms)
{
	return j->t->now_ms >= ms && j->t->now_ms - p->started_ms >= ms / 2;
}

/* Returns its condition, and keeps the triage going while that holds. */
static bool
wait_if(struct judge *j, bool condition)
{
	j->waiting = j->waiting || condition;
	return condition;
}

static double
seconds(const struct judge *j, const struct cmd_probe *p)
{
	return (double)(j->t->now_ms - p->started_ms) / 1000;
}

/* --- what the leader knows about a node */

static const quorum_state *
state_of(const struct cmd_probe *p)
{
	return &p->quorum->topics.at[0].partitions.at[0];
}

/* The time since the node last fetched from the leader, as of the report; -1: it has not in this epoch. */
static int64_t
idle_ms(const struct judge *j, int32_t id)
{
	const quorum_state *q = state_of(j->report);
	int64_t leader_now = -1, last = -1;

	for (int32_t i = 0; i < q->current_voters.len; i++) {
		leader_now = rk_max(leader_now, q->current_voters.at[i].last_caught_up_timestamp);
		if (q->current_voters.at[i].replica_id == id)
			last = rk_max(last, q->current_voters.at[i].last_fetch_timestamp);
	}
	for (int32_t i = 0; i < q->observers.len; i++)
		if (q->observers.at[i].replica_id == id)
			last = rk_max(last, q->observers.at[i].last_fetch_timestamp);
	if (id == q->leader_id || leader_now < 0) /* version 0 of the response has no times */
		return 0;
	return last < 0 ? -1 : rk_max(leader_now - last, 0);
}

/* True if the node has been in touch with the leader since the triage began, and recently. */
static bool
is_in_touch(const struct judge *j, int32_t id)
{
	if (j->report == NULL)
		return false;
	for (const struct cmd_probe *p = j->t->probe; p < j->t->probe + j->t->probes; p++)
		if (p->id == id && p->quorum != NULL && state_of(p)->leader_epoch == j->t->epoch
		    && j->report->quorum_ms - p->quorum_ms <= j->deadline_ms / 2 && !cmd_probes_separate(p, j->report))
			return true;
	return idle_ms(j, id) >= 0 && idle_ms(j, id) <= rk_min(j->report->quorum_ms, j->deadline_ms / 2);
}

/* True if the leader has missed the node's fetches for longer than a running node leaves between them. */
static bool
is_missed(const struct judge *j, int32_t id)
{
	if (j->t->quorum != CMD_QUORUM_LED || j->report == NULL || is_in_touch(j, id))
		return false;
	return idle_ms(j, id) < 0 ? j->report->quorum_ms - j->t->epoch_ms >= FIND_LEADER_MS
	    : idle_ms(j, id) >= j->patience_ms - FETCH_WAIT_MS;
}

/* --- the quorum */

static const listed_broker *
find_broker(const struct judge *j, int32_t id)
{
	const struct kp_describe_cluster_res *cluster = j->t->controllers ? NULL : j->primary->cluster;

	for (int32_t i = 0; cluster != NULL && i < cluster->brokers.len; i++)
		if (cluster->brokers.at[i].broker_id == id)
			return &cluster->brokers.at[i];
	return NULL;
}

static const struct cmd_probe *
voter_probe(const struct judge *j, const struct cmd_voter *v)
{
	return v->port < 0 ? NULL : cmd_triage_probe(j->t, CMD_PROBE_CONTROLLER, rk_str_of(v->host), v->port);
}

/* A listener that rejects this client's protocol or credentials belongs to a running process too. */
static bool
shows_life(const struct cmd_probe *p)
{
	return p != NULL && (p->responded || (p->connected && p->why != NULL && !p->timed_out));
}

static bool
has_responded(const struct judge *j, int32_t id)
{
	for (const struct cmd_probe *p = j->t->probe; p < j->t->probe + j->t->probes; p++)
		if (id >= 0 && p->id == id && p->responded && !cmd_probes_separate(p, j->primary))
			return true;
	return false;
}

/* The TLS layer's words for the expired certificate of the other side; NULL: that is not why the probe failed. */
static const char *
expiry(const struct cmd_probe *p)
{
	return p->why != NULL && strstr(p->why, " expired on ") != NULL ? strstr(p->why, "the certificate of ") : NULL;
}

/* An advertised address that merely accepts connections proves nothing: it may be a proxy for a dead broker. */
static bool
is_reachable(const struct judge *j, const struct cmd_voter *v)
{
	const listed_broker *b = find_broker(j, v->id);
	const struct cmd_probe *broker = b == NULL ? NULL : cmd_triage_probe(j->t, CMD_PROBE_BROKER, b->host, b->port);

	return shows_life(voter_probe(j, v)) || has_responded(j, v->id)
	    || (broker != NULL && ((broker->responded && broker->id < 0) || expiry(broker) != NULL));
}

static const char *
silence(struct judge *j, const struct cmd_probe *p)
{
	return p == NULL ? "its address is unknown" : p->cause != NULL ? p->cause
	    : TEXT(j, "no %s within %.1f s", p->connected ? "response" : "connection", seconds(j, p));
}

static uint32_t
count_reachable(const struct judge *j)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < j->voters; i++)
		count += is_reachable(j, &j->voter[i]);
	return count;
}

static void
add_voter_step(struct judge *j, struct cmd_cause *c, const struct cmd_voter *v)
{
	const struct cmd_probe *p = voter_probe(j, v);
	const char *name = v->id < 0 ? "the controller" : TEXT(j, "voter %d", v->id);
	bool network = p != NULL && !p->connected && (p->why == NULL || p->timed_out);

	add_step(c, v->host, TEXT(j, "%s  # %s%s%s: %s", network ? "check the host and its network, then " CMD_RESTART
	    : CMD_RESTART, name, p == NULL ? "" : " at ", p == NULL ? "" : p->address, silence(j, p)));
}

/* Voters say themselves that they have moved. That explains the missing leader if most have, or if no voter is left at
 * its known address. */
static bool
report_moved(struct judge *j)
{
	const char *list = "";
	uint32_t moved = 0, stayed = 0;

	for (const struct cmd_probe *p = j->t->probe; p < j->t->probe + j->t->probes; p++)
		for (int32_t i = 0; p->problems != NULL && i < p->problems->problems.len; i++) {
			struct rk_str at = p->problems->problems.at[i].place;
			if (!rk_str_is(p->problems->problems.at[i].kind, "voter_moved") || j->t->arena.over)
				continue;
			list = TEXT(j, "%s%s%d@%.*s", list, moved++ > 0 ? "," : "", p->problems->node_id, at.len, at.at);
		}
	for (uint32_t i = 0; i < j->voters; i++)
		stayed += shows_life(voter_probe(j, &j->voter[i]));
	if (moved == 0 || (stayed > 0 && moved <= j->voters / 2) || j->t->arena.over)
		return false;
	struct cmd_cause *c = add_cause(j, "quorum", "quorum", TEXT(j, "The metadata quorum has no leader: controllers have "
	    "new addresses (%s), and look for each other at the old ones.", list));
	add_step(c, "each controller", moved < j->voters
	    ? "set controller.quorum.voters=ID@HOST:PORT,... in " CMD_PROPERTIES " to the new addresses of all voters; "
	      CMD_RESTART
	    : TEXT(j, "echo %s >> " CMD_PROPERTIES "; " CMD_RESTART,
	      rk_shell_word(&j->t->arena, rk_arena_print(&j->t->arena, "controller.quorum.voters=%s", list))));
	add_step(c, "each node", "then finish \"New addresses for all controllers\" in doc/recovery.md");
	return true;
}

/* Nodes report the peers that run, but cannot be reached at their addresses. This host may well reach them. */
static void
judge_addresses(struct judge *j, const struct cmd_probe *p)
{
	for (int32_t i = 0; p->problems != NULL && i < p->problems->problems.len; i++) {
		const struct kp_describe_problems_res_problems *x = &p->problems->problems.at[i];
		bool controller = rk_str_is(x->kind, "controller_address");
		if (!controller && !rk_str_is(x->kind, "broker_address"))
			continue;
		const char *name = TEXT(j, "%.*s", x->name.len, x->name.at);
		struct cmd_cause *c = add_cause(j, controller ? "quorum" : "brokers", TEXT(j, "address of %s", name),
		    TEXT(j, "%.*s", x->text.len, x->text.at));
		add_step(c, TEXT(j, "the host of %s", name), TEXT(j, "in listeners and advertised.listeners of " CMD_PROPERTIES
		    ", give the %s listener an address that every node can resolve and reach%s. If the address is correct, check "
		    "DNS and firewalls", controller ? "controller" : "inter-broker",
		    controller ? ". A static quorum needs it in controller.quorum.voters too" : ""));
		j->wrong_address = j->wrong_address || controller;
	}
}

static void
report_leaderless(struct judge *j)
{
	if (report_moved(j))
		return;
	uint32_t up = count_reachable(j);
	struct cmd_cause *c = add_cause(j, "quorum", "quorum", j->voters == 0
	    ? "The metadata quorum has no leader, or no broker can reach it."
	    : TEXT(j, "The metadata quorum has no leader: %u of %u voter%s %s reachable.", up, j->voters,
	      j->voters == 1 ? "" : "s", up == 1 ? "is" : "are"));

	for (uint32_t i = 0; i < j->voters; i++)
		if (!is_reachable(j, &j->voter[i]))
			add_voter_step(j, c, &j->voter[i]);
	for (const struct cmd_voter *v = j->voter; v < j->voter + j->voters; v++) {
		const struct cmd_probe *p = voter_probe(j, v);
		if (!j->t->controllers || p == NULL || p->why == NULL || shows_life(p) || !has_responded(j, v->id))
			continue;
		add_step(c, "each node", TEXT(j, "correct the address of voter %d in controller.quorum.voters or its "
		    "advertised.listeners: it is running, but not at %s (%s)", v->id, p->address, silence(j, p)));
		j->wrong_address = true;
	}
	if (j->voters == 0)
		add_step(c, "each controller that is down", CMD_RESTART);
	else if (up > j->voters / 2 && !j->wrong_address)
		add_step(c, "the hosts of the voters", "check that the nodes reach each other's controller listener "
		    "(firewalls, DNS, TLS), and read their logs");
	if (j->voters > 0 && !j->exact)
		add_step(c, "any other controller", "check that it runs. Without a leader, the voters of a dynamic quorum are "
		    "taken to be the registered or configured controllers");
	if (j->voters > 0 && !j->wrong_address && (up > j->voters / 2 || !j->exact))
		add_step(c, "a controller that logs \"does not vote\"", "it lacks the metadata log. Start the other voters, or if "
		    "they are lost, stop it and run rookery storage accept-metadata-loss (doc/recovery.md)");
}

/* When a quorum without a confirmed leader is reported. An election that follows a voter's failure gets its time. */
static int64_t
leaderless_at_ms(const struct judge *j)
{
	uint32_t up = count_reachable(j);

	if (up > 0 && up <= j->voters / 2)
		return j->patience_ms;
	if (up > 0 && up < j->voters)
		return j->limit_ms;
	return rk_min(j->patience_ms + ELECTION_MS, j->limit_ms);
}

static void
judge_quorum(struct judge *j)
{
	struct cmd_triage *t = j->t;
	uint32_t in_touch = 0;
	bool denied = false, early = false;

	if (t->quorum != CMD_QUORUM_PENDING)
		return;
	for (uint32_t i = 0; i < j->voters; i++) {
		const struct cmd_probe *p = voter_probe(j, &j->voter[i]);
		in_touch += is_in_touch(j, j->voter[i].id);
		early = early || (p != NULL && !p->responded && p->why == NULL && !is_overdue(j, p, j->deadline_ms));
	}
	for (const struct cmd_probe *p = t->probe; p < t->probe + t->probes; p++) {
		denied = denied || (p->quorum_denied && p->kind == j->primary->kind);
		early = early || (j->voters == 0 && p->responded && !p->described);
	}
	bool leader_responds = j->report != NULL && t->now_ms - j->report->quorum_ms <= j->deadline_ms / 2;
	bool may_confirm = leader_responds && count_reachable(j) > j->voters / 2;
	if (in_touch > j->voters / 2 || (may_confirm && t->now_ms >= j->limit_ms))
		t->quorum = CMD_QUORUM_LED;
	else if (denied)
		t->quorum = CMD_QUORUM_DENIED;
	else if (!wait_if(j, t->now_ms < j->limit_ms && (early || may_confirm || t->now_ms < leaderless_at_ms(j))))
		t->quorum = CMD_QUORUM_LEADERLESS;
}

/* Voters that are no brokers, and all voters with --bootstrap-controller. */
static void
judge_voter(struct judge *j, const struct cmd_voter *v)
{
	const struct cmd_probe *p = voter_probe(j, v);
	bool electing = j->t->quorum == CMD_QUORUM_PENDING && p != NULL && !is_reachable(j, v);

	if (find_broker(j, v->id) != NULL || is_in_touch(j, v->id) || (j->t->quorum != CMD_QUORUM_LED && !electing))
		return;
	if (j->t->now_ms < j->patience_ms || !(electing ? count_reachable(j) > j->voters / 2 : is_missed(j, v->id))) {
		wait_if(j, j->t->now_ms < j->limit_ms);
		return;
	}
	const char *name = v->id >= 0 ? TEXT(j, "voter %d", v->id) : TEXT(j, "the controller at %s", v->host);
	bool down = p != NULL && !shows_life(p);
	struct cmd_cause *c = add_cause(j, "quorum", name, TEXT(j, "%s, one of %u, %s", name, j->voters,
	    down ? TEXT(j, "is unreachable at %s (%s)", p->address, silence(j, p))
	    : "has stopped fetching from the active controller"));
	add_step(c, v->host, shows_life(p) ? "check the network between this node and the other controllers" : CMD_RESTART);
	if (c != NULL)
		c->may_be_lost = v->id;
}

/* --- separate clusters */

static void
report_separate(struct judge *j, const struct cmd_probe **one, uint32_t count)
{
	struct rk_str id = j->primary->cluster != NULL ? j->primary->cluster->cluster_id : rk_lit("ID");
	const char *list = one[0]->address, *word = rk_shell_word(&j->t->arena, id);
	bool same_id = true;

	for (uint32_t i = 1; i < count; i++) {
		list = TEXT(j, "%s, %s", list, one[i]->address);
		same_id = same_id && (one[i]->cluster == NULL || one[0]->cluster == NULL
		    || rk_str_eq(one[i]->cluster->cluster_id, id));
	}
	struct cmd_cause *c = add_cause(j, "quorum", "separate clusters", same_id
	    ? TEXT(j, "%u separate clusters share the cluster ID %s: %s. Each has its own quorum, topics and records. "
	      "This happens when more than one node is formatted with --standalone.", count, word, list)
	    : TEXT(j, "these addresses belong to %u separate clusters, with different cluster IDs: %s", count, list));
	if (!same_id)
		add_step(c, "this host", "check the addresses. If the nodes are meant to form one cluster, continue below");
	add_step(c, "the clients' hosts", "stop the clients: each one writes to whichever cluster it reached first");
	add_step(c, "each node", "list its records with rookery get-offsets --bootstrap-server ITS_ADDRESS, and choose the "
	    "cluster to keep. Clusters cannot be merged: copy the records and group offsets that you need from the others, "
	    "for example with MirrorMaker 2");
	add_step(c, "each node of the other clusters", "stop rookery, and rename its log and metadata directories. "
	    "Keep them: they hold the only copy of its records");
	add_step(c, "the same nodes", "check that node.id is unique and that controller.quorum.bootstrap.servers names the "
	    "cluster to keep; run rookery storage format --no-initial-controllers with that cluster's ID; start rookery; "
	    "run rookery metadata-quorum add-controller");
}

static void
judge_separate(struct judge *j)
{
	struct cmd_triage *t = j->t;
	struct cmd_voter other[CMD_VOTERS_MAX];
	const struct cmd_probe *one[CMD_VOTERS_MAX] = {j->primary};
	uint32_t others = cmd_triage_other_controllers(t, other), count = 1;
	bool early = false;

	t->unverified = NULL;
	for (const struct cmd_probe *p = t->probe; p < t->probe + t->probes; p++) {
		bool named = false, apart = p->responded;
		for (uint32_t i = 0; i < others; i++)
			named = named || p == voter_probe(j, &other[i]);
		if (!p->bootstrap && !named)
			continue;
		early = early || (!p->quorum_asked && !p->ended && !is_overdue(j, p, j->deadline_ms));
		for (uint32_t i = 0; i < count; i++)
			apart = apart && cmd_probes_separate(p, one[i]);
		if (apart && count < CMD_VOTERS_MAX)
			one[count++] = p;
		if (named && (!p->responded || p->quorum_denied))
			t->unverified = TEXT(j, "whether %s runs a separate cluster: controller.quorum.bootstrap.servers "
			    "names it, but it is no voter and cannot be queried. Give all brokers as --bootstrap-server",
			    p->address);
	}
	if (!wait_if(j, early) && count > 1) {
		report_separate(j, one, count);
		t->unverified = NULL;
	}
}

/* --- certificates and disks */

static void
block_broker(struct cmd_cause *c, int32_t id, const char *why, const char *cause, bool unreachable)
{
	if (c == NULL)
		return;
	c->broker = id;
	c->why = why;
	c->cause = cause;
	c->unreachable = unreachable;
}

static void
judge_certificate(struct judge *j, const struct cmd_probe *p)
{
	static const char renew[] = "put a new key and certificate into the listener's ssl.keystore.location; "
	    "systemctl reload rookery";
	const struct kp_describe_cluster_res *cluster = j->primary == NULL || j->t->controllers ? NULL : j->primary->cluster;
	int32_t id = -1;

	if (p->expired_listener != NULL) {
		const char *listener = rk_shell_word(&j->t->arena, rk_str_of(p->expired_listener));
		add_fault(p, p->id, add_cause(j, "certificates", TEXT(j, "certificate %d %s", p->id, listener),
		    TEXT(j, "%s %d: the certificate of %s expired %.1f days ago", find_broker(j, p->id) != NULL ? "broker"
		    : "node", p->id, listener, p->expired_days)), renew);
	}
	if (expiry(p) == NULL)
		return;
	for (int32_t i = 0; cluster != NULL && i < cluster->brokers.len; i++)
		if (p == cmd_triage_probe(j->t, CMD_PROBE_BROKER, cluster->brokers.at[i].host, cluster->brokers.at[i].port))
			id = cluster->brokers.at[i].broker_id;
	const char *name = id < 0 ? TEXT(j, "the node at %s", p->address) : TEXT(j, "broker %d", id);
	struct cmd_cause *c = add_cause(j, "certificates", name, TEXT(j, "%s: %s, so TLS connections to %s fail", name,
	    expiry(p), p->address));
	add_step(c, p->host, renew);
	block_broker(c, id, p->why, expiry(p), true);
}

static void
judge_disks(struct judge *j, const struct cmd_probe *p)
{
	static const char make_room[] = "enlarge the file system, delete topics or records, or shorten their retention";
	const char *name = p->id >= 0 ? TEXT(j, "broker %d", p->id) : TEXT(j, "the broker at %s", p->address);

	for (int32_t i = 0; p->log_dirs != NULL && i < p->log_dirs->results.len; i++) {
		const struct kp_describe_log_dirs_res_results *d = &p->log_dirs->results.at[i];
		const char *dir = rk_shell_word(&j->t->arena, d->log_dir);
		if (d->error_code != 0 && p->id >= 0)
			add_fault(p, p->id, add_cause(j, "disks", TEXT(j, "failed %d %s", p->id, dir),
			    TEXT(j, "log directory %s of %s has failed", dir, name)),
			    TEXT(j, "repair or replace the disk of %s; " CMD_RESTART, dir));
		else if (d->error_code == 0 && d->total_bytes > 0 && d->usable_bytes >= 0 && d->usable_bytes < FULL_BYTES)
			add_fault(p, p->id, add_cause(j, "disks", TEXT(j, "full %s", name),
			    TEXT(j, "log directory %s of %s is full, and rejects writes", dir, name)), make_room);
	}
	if (p->not_ready == NULL)
		return;
	/* The other reasons for not being ready are consequences of what the triage finds by itself. */
	const char *text = TEXT(j, "node %d is not ready: %s", p->id, p->not_ready);
	if (strstr(p->not_ready, "is full") != NULL)
		add_fault(p, p->id, add_cause(j, "disks", TEXT(j, "full %s", name), text), make_room);
	else if (strstr(p->not_ready, "fsync") != NULL)
		add_fault(p, p->id, add_cause(j, "disks", TEXT(j, "hung %s", name), text),
		    "check the disk (dmesg, iostat -x 1). If it stays hung, stop this node, so that other replicas take over");
}

/* --- brokers */

static void
report_unreachable(struct judge *j, const listed_broker *b, const struct cmd_probe *p, const char *cause)
{
	int32_t id = b->broker_id;
	bool running = has_responded(j, id) || is_in_touch(j, id), stopped = j->t->quorum == CMD_QUORUM_LED;
	bool network = !p->connected && (p->why == NULL || p->timed_out);

	for (uint32_t i = 0; i < j->voters; i++)
		if (j->voter[i].id == id && voter_probe(j, &j->voter[i]) != NULL) {
			running = running || shows_life(voter_probe(j, &j->voter[i]));
			stopped = true;
		}
	struct cmd_cause *c = add_cause(j, "brokers", TEXT(j, "broker %d", id),
	    TEXT(j, "broker %d is not fenced, but its advertised address %s is unreachable (%s): %s", id, p->address, cause,
	    running ? "the broker is running, so advertised.listeners is wrong or the address is blocked"
	    : !stopped ? "either the broker has stopped, or advertised.listeners is wrong"
	    : network ? "its host is down, or the network is partitioned" : "it has probably just stopped"));
	if (running || !stopped)
		add_step(c, TEXT(j, "the host of broker %d", id), TEXT(j, "check advertised.listeners in " CMD_PROPERTIES
		    ": clients must be able to reach %s. If the address is correct, check %sDNS, firewalls and TLS",
		    p->address, running ? "" : "that the broker is still running, and check "));
	else
		add_step(c, p->host, network ? "check the host and its network, then " CMD_RESTART : CMD_RESTART);
	block_broker(c, id, TEXT(j, "broker %d cannot be reached at %s: %s", id, p->address, cause), cause, true);
}

static void
report_silent(struct judge *j, const listed_broker *b, const struct cmd_probe *p)
{
	const char *why = p->why != NULL ? p->why : TEXT(j, "%s accepted the connection and sent nothing for %.1f s. The "
	    "process is stopped, hung or restarting", p->address, seconds(j, p));
	struct cmd_cause *c = add_cause(j, "brokers", TEXT(j, "broker %d", b->broker_id),
	    TEXT(j, "broker %d is not fenced, but does not respond: %s", b->broker_id, why));

	add_step(c, p->host, CMD_RESTART);
	block_broker(c, b->broker_id, why, why, false);
}

static void
judge_responding(struct judge *j, const listed_broker *b, const struct cmd_probe *p)
{
	int32_t id = b->broker_id;

	if (cmd_probes_separate(p, j->primary) || (p->id >= 0 && p->id != id)) {
		if (!b->is_fenced && !wait_if(j, !is_overdue(j, p, j->deadline_ms)))
			report_unreachable(j, b, p, cmd_probes_separate(p, j->primary) ? "it leads to another cluster"
			    : TEXT(j, "it leads to broker %d", p->id));
		return;
	}
	if (j->t->quorum != CMD_QUORUM_LED || is_in_touch(j, id) || j->wrong_address)
		return;
	if (j->t->now_ms < j->patience_ms || !is_missed(j, id)) {
		wait_if(j, j->t->now_ms < j->limit_ms);
		return;
	}
	add_fault(p, id, add_cause(j, "brokers", TEXT(j, "down %d", id), TEXT(j, "broker %d responds to clients, but "
	    "cannot reach the active controller (node %d): the network between the nodes is partitioned, its connections "
	    "are rejected, or its metadata disk hangs", id, state_of(j->report)->leader_id)),
	    "check the network, firewalls and TLS between this node and the controllers, and read its log");
}

static void
judge_broker(struct judge *j, const listed_broker *b)
{
	const struct cmd_probe *p = cmd_triage_probe(j->t, CMD_PROBE_BROKER, b->host, b->port);
	enum cmd_quorum_state quorum = j->t->quorum;

	if (p == NULL || expiry(p) != NULL)
		return;
	if (p->responded) {
		judge_responding(j, b, p);
	} else if (b->is_fenced) { /* the survey reports it, with its replicas */
		wait_if(j, p->why == NULL && !is_overdue(j, p, j->deadline_ms / 2));
	} else if (wait_if(j, !is_overdue(j, p, j->deadline_ms))) {
		return;
	} else if (p->why != NULL ? p->unreachable : !p->connected) {
		report_unreachable(j, b, p, silence(j, p));
	} else {
		bool confirmed = quorum != CMD_QUORUM_DENIED && !is_in_touch(j, b->broker_id) && (quorum != CMD_QUORUM_LED
		    || is_missed(j, b->broker_id) || (j->report != NULL && idle_ms(j, b->broker_id) < 0));
		if (!wait_if(j, p->why == NULL && !(confirmed && is_overdue(j, p, j->patience_ms))
		    && !is_overdue(j, p, 3 * j->limit_ms)))
			report_silent(j, b, p);
	}
}

/* --- the order of causes */

static void
judge_without_primary(struct judge *j)
{
	struct cmd_triage *t = j->t;
	const struct cmd_probe *last = &t->probe[t->probes - 1];
	bool failed = true;

	for (const struct cmd_probe *p = t->probe; p < t->probe + t->probes; p++)
		failed = failed && p->why != NULL;
	for (uint32_t i = 0; i < t->probes && (failed || t->now_ms >= j->deadline_ms); i++)
		judge_certificate(j, &t->probe[i]);
	if (wait_if(j, !failed && t->now_ms < 3 * rk_max(j->limit_ms, LIMIT_MS)))
		return;
	const char *why = last->why != NULL ? last->why : TEXT(j, "%s: %s", last->address, silence(j, last));
	t->why = t->probes == 1 ? why
	    : TEXT(j, "cannot connect to any of the %u bootstrap addresses; the last error: %s", t->probes, why);
}

static void
judge_cluster(struct judge *j)
{
	struct cmd_triage *t = j->t;
	const struct kp_describe_cluster_res *cluster = t->controllers ? NULL : j->primary->cluster;

	judge_quorum(j);
	if (t->quorum == CMD_QUORUM_PENDING && t->now_ms < j->patience_ms)
		return;
	for (const struct cmd_probe *p = t->probe; p < t->probe + t->probes; p++)
		if (!cmd_probes_separate(p, j->primary))
			judge_addresses(j, p);
	/* Disks and certificates may explain a missing leader, unless most voters are gone anyway. */
	if (t->quorum == CMD_QUORUM_LEADERLESS && count_reachable(j) <= j->voters / 2)
		report_leaderless(j);
	else if (t->quorum == CMD_QUORUM_PENDING && count_reachable(j) <= j->voters / 2)
		return;
	judge_separate(j);
	for (const struct cmd_probe *p = t->probe; p < t->probe + t->probes; p++) {
		if (cmd_probes_separate(p, j->primary))
			continue;
		wait_if(j, !p->ended && (p->kind == CMD_PROBE_HTTP ? t->now_ms - p->started_ms < j->deadline_ms / 2
		    : p->responded && !p->described && t->now_ms < j->limit_ms));
		judge_certificate(j, p);
		judge_disks(j, p);
	}
	if (t->quorum == CMD_QUORUM_LEADERLESS)
		report_leaderless(j);
	for (uint32_t i = 0; i < j->voters; i++)
		judge_voter(j, &j->voter[i]);
	for (int32_t i = 0; cluster != NULL && i < cluster->brokers.len; i++)
		judge_broker(j, &cluster->brokers.at[i]);
}

void
cmd_triage_judge(struct cmd_triage *t)
{
	struct judge j = {.t = t, .primary = cmd_triage_primary(t), .report = cmd_triage_leader_report(t),
	    .deadline_ms = cmd_triage_deadline(t), .limit_ms = t->timeout_ms > 0 ? t->timeout_ms : LIMIT_MS};
	int64_t fetch_timeout_ms;

	if (!rk_str_int(rk_str_of(cmd_triage_config(t, "controller.quorum.fetch.timeout.ms")), &fetch_timeout_ms))
		fetch_timeout_ms = 0;
	j.patience_ms = rk_min(rk_max(j.deadline_ms, rk_min(fetch_timeout_ms, LIMIT_MS) + FETCH_WAIT_MS), j.limit_ms);
	if (j.report != NULL && state_of(j.report)->leader_epoch != t->epoch) {
		t->epoch = state_of(j.report)->leader_epoch;
		t->epoch_ms = t->now_ms;
	}
	if (j.primary == NULL) {
		judge_without_primary(&j);
	} else {
		j.voters = cmd_triage_voters(t, j.voter, &j.exact);
		judge_cluster(&j);
	}
	t->settled = !j.waiting;
}
