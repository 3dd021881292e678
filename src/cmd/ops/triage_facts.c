/* triage_facts.c - combines the results of the probes: which node to believe, and who the voters are. */
#include "src/cmd/ops/triage.h"

typedef struct kp_describe_quorum_res_topics_partitions quorum_state;

static const quorum_state *
state_of(const struct cmd_probe *p)
{
	return &p->quorum->topics.at[0].partitions.at[0];
}

struct cmd_voter
cmd_triage_parse(struct rk_arena *a, const char *address)
{
	struct cmd_voter v = {.id = -1, .port = -1, .host = ""};
	const char *scheme = strstr(address, "://"), *at = strchr(address, '@');
	const char *host = scheme != NULL ? scheme + 3 : at != NULL ? at + 1 : address, *colon = strrchr(host, ':');
	int64_t id, port;

	if (at != NULL && rk_str_int((struct rk_str){address, (int32_t)(at - address)}, &id) && id >= 0 && id <= INT32_MAX)
		v.id = (int32_t)id;
	if (colon == NULL || colon == host || !rk_str_int(rk_str_of(colon + 1), &port) || port < 0 || port > UINT16_MAX)
		return v;
	bool brackets = host[0] == '[' && colon[-1] == ']';
	const char *name = rk_arena_str(a, (struct rk_str){host + brackets, (int32_t)(colon - host) - 2 * brackets}).at;
	return name == NULL ? v : (struct cmd_voter){.id = v.id, .port = (int32_t)port, .host = name};
}

const char *
cmd_triage_address(struct rk_arena *a, struct rk_str host, int32_t port)
{
	bool ipv6 = host.len > 0 && memchr(host.at, ':', (size_t)host.len) != NULL;

	return rk_arena_print(a, ipv6 ? "[%.*s]:%d" : "%.*s:%d", host.len, host.at, port).at;
}

struct cmd_probe *
cmd_triage_probe(const struct cmd_triage *t, enum cmd_probe_kind kind, struct rk_str host, int32_t port)
{
	for (uint32_t i = 0; i < t->probes; i++)
		if (t->probe[i].kind == kind && t->probe[i].port == port && rk_str_is(host, t->probe[i].host))
			return &t->probe[i];
	return NULL;
}

bool
cmd_probes_separate(const struct cmd_probe *a, const struct cmd_probe *b)
{
	if (a->cluster != NULL && b->cluster != NULL && !rk_str_eq(a->cluster->cluster_id, b->cluster->cluster_id))
		return true;
	if (a == b || a->quorum == NULL || b->quorum == NULL)
		return false;
	const quorum_state *x = state_of(a), *y = state_of(b);
	for (int32_t i = 0; i < x->current_voters.len; i++)
		for (int32_t k = 0; k < y->current_voters.len; k++) {
			/* Directory IDs tell apart nodes with the same node.id. A static quorum reports none. */
			struct rk_uuid p = x->current_voters.at[i].replica_directory_id;
			struct rk_uuid q = y->current_voters.at[k].replica_directory_id;
			if (x->current_voters.at[i].replica_id == y->current_voters.at[k].replica_id
			    && (rk_uuid_zero(p) || rk_uuid_zero(q) || rk_uuid_eq(p, q)))
				return false;
		}
	return true;
}

static int32_t
epoch_of(const struct cmd_probe *p)
{
	return p->quorum == NULL ? -1 : state_of(p)->leader_epoch;
}

const struct cmd_probe *
cmd_triage_primary(const struct cmd_triage *t)
{
	const struct cmd_probe *first = NULL, *best = NULL;

	for (uint32_t i = 0; i < t->probes && first == NULL; i++)
		if (t->probe[i].bootstrap && t->probe[i].responded)
			best = first = &t->probe[i];
	for (uint32_t i = 0; i < t->probes && first != NULL; i++) {
		const struct cmd_probe *p = &t->probe[i];
		if (p->kind == first->kind && epoch_of(p) > epoch_of(best) && !cmd_probes_separate(p, first)
		    && !cmd_probes_separate(p, best))
			best = p;
	}
	return best;
}

const struct cmd_probe *
cmd_triage_leader_report(const struct cmd_triage *t)
{
	const struct cmd_probe *primary = cmd_triage_primary(t), *best = NULL;

	for (uint32_t i = 0; i < t->probes && primary != NULL; i++) {
		const struct cmd_probe *p = &t->probe[i];
		if (p->quorum != NULL && !cmd_probes_separate(p, primary) && (best == NULL || epoch_of(p) > epoch_of(best)
		    || (epoch_of(p) == epoch_of(best) && p->quorum_ms > best->quorum_ms)))
			best = p;
	}
	return best;
}

struct rk_str
cmd_probe_config(const struct cmd_probe *p, const char *key)
{
	for (int32_t i = 0; p->configs != NULL && i < p->configs->configs.len; i++)
		if (rk_str_is(p->configs->configs.at[i].name, key))
			return p->configs->configs.at[i].value;
	return RK_STR_NULL;
}

const char *
cmd_triage_config(struct cmd_triage *t, const char *key)
{
	const struct cmd_probe *primary = cmd_triage_primary(t);
	struct rk_str value = primary == NULL ? RK_STR_NULL : cmd_probe_config(primary, key);

	for (uint32_t i = 0; i < t->probes && primary != NULL && value.len < 0; i++)
		if (!cmd_probes_separate(&t->probe[i], primary))
			value = cmd_probe_config(&t->probe[i], key);
	value = rk_arena_str(&t->arena, value);
	return value.len > 0 ? value.at : "";
}

/* --- voters */

static uint32_t
parse_list(struct cmd_triage *t, const char *list, struct cmd_voter *to)
{
	char **piece;
	uint32_t count = 0;

	for (uint32_t n = cmd_split(&t->arena, list, ',', &piece), i = 0; i < n && count < CMD_VOTERS_MAX; i++) {
		to[count] = cmd_triage_parse(&t->arena, piece[i]);
		count += to[count].port >= 0;
	}
	return count;
}

static struct cmd_voter
voter_at(struct cmd_triage *t, int32_t id, struct rk_str host, int32_t port)
{
	const char *name = rk_arena_str(&t->arena, host).at;

	return (struct cmd_voter){.id = id, .port = name == NULL ? -1 : port, .host = name == NULL ? "" : name};
}

static uint32_t
reported_voters(struct cmd_triage *t, const struct cmd_probe *report, struct cmd_voter *to)
{
	const struct kp_describe_quorum_res *res = report->quorum;
	uint32_t count = (uint32_t)rk_min(rk_max(state_of(report)->current_voters.len, 0), CMD_VOTERS_MAX);

	for (uint32_t i = 0; i < count; i++) {
		to[i] = voter_at(t, state_of(report)->current_voters.at[i].replica_id, RK_STR_NULL, -1);
		for (int32_t k = 0; k < res->nodes.len; k++)
			if (res->nodes.at[k].node_id == to[i].id && res->nodes.at[k].listeners.len > 0)
				to[i] = voter_at(t, to[i].id, res->nodes.at[k].listeners.at[0].host,
				    res->nodes.at[k].listeners.at[0].port);
	}
	return count;
}

static uint32_t
registered_controllers(struct cmd_triage *t, struct cmd_voter *to)
{
	const struct cmd_probe *primary = cmd_triage_primary(t);
	uint32_t count = 0;

	for (const struct cmd_probe *p = t->probe; p < t->probe + t->probes && count == 0; p++) {
		if (p->kind != CMD_PROBE_CONTROLLER || p->cluster == NULL || cmd_probes_separate(p, primary))
			continue;
		for (int32_t i = 0; i < p->cluster->brokers.len && count < CMD_VOTERS_MAX; i++)
			to[count++] = voter_at(t, p->cluster->brokers.at[i].broker_id, p->cluster->brokers.at[i].host,
			    p->cluster->brokers.at[i].port);
	}
	return count;
}

/* The only broker on that host, or -1. */
static int32_t
broker_on(const struct cmd_triage *t, const char *host)
{
	const struct kp_describe_cluster_res *cluster = t->controllers ? NULL : cmd_triage_primary(t)->cluster;
	int32_t id = -1, count = 0;

	for (int32_t i = 0; cluster != NULL && i < cluster->brokers.len; i++)
		if (rk_str_is(cluster->brokers.at[i].host, host)) {
			id = cluster->brokers.at[i].broker_id;
			count++;
		}
	return count == 1 ? id : -1;
}

uint32_t
cmd_triage_voters(struct cmd_triage *t, struct cmd_voter to[CMD_VOTERS_MAX], bool *exact)
{
	const struct cmd_probe *report = cmd_triage_leader_report(t);
	uint32_t count = report != NULL ? reported_voters(t, report, to)
	    : parse_list(t, cmd_triage_config(t, "controller.quorum.voters"), to);

	/* Only the leader of a dynamic quorum describes its voters. */
	*exact = count > 0;
	if (count == 0)
		count = registered_controllers(t, to);
	if (count > 0)
		return count;
	count = parse_list(t, cmd_triage_config(t, "controller.quorum.bootstrap.servers"), to);
	for (uint32_t i = 0; i < count; i++)
		to[i].id = broker_on(t, to[i].host);
	return count;
}

static bool
is_loopback(const char *host)
{
	return strncmp(host, "127.", 4) == 0 || strcmp(host, "localhost") == 0 || strcmp(host, "::1") == 0;
}

uint32_t
cmd_triage_other_controllers(struct cmd_triage *t, struct cmd_voter to[CMD_VOTERS_MAX])
{
	const struct cmd_probe *report = cmd_triage_leader_report(t);
	struct cmd_voter voter[CMD_VOTERS_MAX];
	uint32_t count = 0;

	if (report == NULL || reported_voters(t, report, voter) != 1)
		return 0;
	uint32_t named = parse_list(t, cmd_triage_config(t, "controller.quorum.bootstrap.servers"), to);
	/* A single entry is the voter, perhaps under another name. A remote node's loopback address is not this host. */
	for (uint32_t i = 0; i < named && named > 1; i++)
		if ((to[i].port != voter[0].port || strcmp(to[i].host, voter[0].host) != 0)
		    && (!is_loopback(to[i].host) || is_loopback(cmd_triage_primary(t)->host)))
			to[count++] = to[i];
	return count;
}
