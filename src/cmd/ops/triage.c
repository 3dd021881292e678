/* triage.c - starts a probe for each address as it becomes known, and collects the results until they suffice. */
#include <poll.h>
#include "src/cmd/ops/quotas.h"
#include "src/cmd/ops/triage.h"

enum { TICK_MS = 50, RETRY_MS = 250, MEMORY_MAX = 1 << 30, TIMEOUT_MAX_MS = 3600000 };

static void
launch(struct cmd_triage *t, struct cmd_probe probe)
{
	if (t->probes == CMD_PROBES_MAX || t->why != NULL
	    || (probe.port >= 0 && cmd_triage_probe(t, probe.kind, rk_str_of(probe.host), probe.port) != NULL))
		return;
	struct cmd_probe *p = rk_mem_room((void **)&t->probe, t->probes++, &t->probe_cap, sizeof *p);
	*p = probe;
	p->started_ms = cmd_now_ms() - t->began_ms;
	cmd_probe_start(t, p);
}

static void
launch_at(struct cmd_triage *t, enum cmd_probe_kind kind, struct rk_str host, int32_t port, int32_t id)
{
	if (host.len <= 0 || port < 0 || cmd_triage_probe(t, kind, host, port) != NULL)
		return;
	struct cmd_probe p = {.kind = kind, .address = cmd_triage_address(&t->arena, host, port),
	    .host = rk_arena_str(&t->arena, host).at, .port = port, .id = id};
	if (!t->arena.over)
		launch(t, p);
}

static void
launch_bootstrap(struct cmd_triage *t, const char *addresses)
{
	char **address;

	for (uint32_t count = cmd_split(&t->arena, addresses, ',', &address), i = 0; i < count; i++) {
		struct cmd_voter at = cmd_triage_parse(&t->arena, address[i]);
		if (address[i][0] != 0)
			launch(t, (struct cmd_probe){.kind = t->controllers ? CMD_PROBE_CONTROLLER : CMD_PROBE_BROKER,
			    .address = address[i], .host = at.host, .port = at.port, .bootstrap = true, .id = -1});
	}
	if (t->probes == 0)
		t->why = rk_arena_print(&t->arena, "there is no address in \"%s\"", addresses).at;
}

/* Controller listeners are often closed to clients, and log failed handshakes. They are probed only for a reason. */
static void
launch_controllers(struct cmd_triage *t)
{
	struct cmd_voter at[CMD_VOTERS_MAX];
	uint32_t count = cmd_triage_other_controllers(t, at);
	bool exact;

	for (uint32_t i = 0; i < count; i++)
		launch_at(t, CMD_PROBE_CONTROLLER, rk_str_of(at[i].host), at[i].port, -1);
	if (!t->controllers && (t->quorum != CMD_QUORUM_PENDING || t->now_ms < cmd_triage_deadline(t) * 2 / 5))
		return;
	count = cmd_triage_voters(t, at, &exact);
	for (uint32_t i = 0; i < count; i++)
		launch_at(t, CMD_PROBE_CONTROLLER, rk_str_of(at[i].host), at[i].port, -1);
}

/* Takes the index of a probe, because launching moves the probes. */
static void
launch_http(struct cmd_triage *t, uint32_t index)
{
	const struct cmd_probe *p = &t->probe[index];
	struct rk_str listeners = cmd_probe_config(p, "rookery.http.listeners");
	char address[300];

	for (uint32_t i = 0; i < t->probes; i++)
		if (t->probe[i].kind == CMD_PROBE_HTTP && t->probe[i].id == p->id)
			return;
	if (listeners.len <= 0 || cmd_probes_separate(p, cmd_triage_primary(t))
	    || !cmd_source_of(listeners, rk_str_of(p->host), address, sizeof address))
		return;
	struct cmd_voter at = cmd_triage_parse(&t->arena, address);
	launch_at(t, CMD_PROBE_HTTP, rk_str_of(at.host), at.port, p->id);
}

/* A broker that is starting refuses connections, so a refusal from the beginning of the triage says nothing about its
 * address at the end. The failure stands until a connection succeeds. */
static void
retry_refused(struct cmd_triage *t, struct cmd_probe *p)
{
	int64_t started_ms = p->started_ms;

	if (p->kind != CMD_PROBE_BROKER || !p->unreachable || p->connected || p->timed_out || p->fd >= 0
	    || t->now_ms < rk_max(p->retry_ms, started_ms + RETRY_MS))
		return;
	p->retry_ms = t->now_ms + RETRY_MS;
	p->started_ms = t->now_ms; /* for the child's measurement of the latency */
	cmd_probe_start(t, p);
	p->started_ms = started_ms;
}

static void
launch_discovered(struct cmd_triage *t)
{
	const struct cmd_probe *primary = cmd_triage_primary(t);

	if (primary == NULL)
		return;
	const struct kp_describe_cluster_res *cluster = primary->cluster;
	for (int32_t i = 0; !t->controllers && cluster != NULL && i < cluster->brokers.len; i++)
		launch_at(t, CMD_PROBE_BROKER, cluster->brokers.at[i].host, cluster->brokers.at[i].port, -1);
	launch_controllers(t);
	for (uint32_t i = 0; i < t->probes; i++)
		retry_refused(t, &t->probe[i]);
	for (uint32_t i = 0; i < t->probes; i++)
		if (t->probe[i].configs != NULL)
			launch_http(t, i);
}

/* Takes all messages that have arrived, so that a deadline never overtakes a response that waits in a pipe. */
static void
collect(struct cmd_triage *t)
{
	struct pollfd fds[CMD_PROBES_MAX];

	for (int wait_ms = TICK_MS;; wait_ms = 0) {
		t->now_ms = cmd_now_ms() - t->began_ms;
		for (uint32_t i = 0; i < t->probes; i++)
			fds[i] = (struct pollfd){.fd = t->probe[i].fd, .events = POLLIN};
		if (poll(fds, t->probes, wait_ms) <= 0)
			return;
		for (uint32_t i = 0; i < t->probes; i++)
			if (fds[i].revents != 0)
				cmd_probe_receive(t, &t->probe[i]);
	}
}

static void
announce_wait(const struct cmd_triage *t)
{
	for (const struct cmd_probe *p = t->probe; p < t->probe + t->probes; p++)
		if (p->why == NULL)
			fprintf(stderr, p->connected
			    ? "Waiting for %s, which accepts connections but does not respond. The node may be stopped, "
			      "overloaded, or waiting for the metadata quorum (try --bootstrap-controller).\n"
			    : "Waiting for a connection to %s. The host may be down, or the network may drop packets.\n",
			    p->address);
}

static void
read_properties(struct cmd_triage *t, const struct cmd_args *a, const struct cmd_triage *previous)
{
	const char *file = cmd_text(a, "command-config");
	char why[400];

	if (file == NULL && a->spec == &cmd_cluster_spec)
		file = cmd_text(a, "config");
	for (uint32_t i = 0; previous != NULL && i < previous->props.count; i++)
		cmd_props_set(&t->props, previous->props.at[i].key, previous->props.at[i].value);
	if (previous == NULL && file != NULL
	    && !(cmd_props_load(&t->props, file, why, sizeof why) && cmd_props_provide(&t->props, file, why, sizeof why)))
		t->why = rk_arena_print(&t->arena, "%s", why).at;
	const char *timeout = cmd_props_get(&t->props, "request.timeout.ms");
	if (timeout == NULL || !rk_str_int(rk_str_of(timeout), &t->timeout_ms))
		t->timeout_ms = 0;
	t->timeout_ms = rk_min(rk_max(t->timeout_ms, 0), TIMEOUT_MAX_MS);
}

static const char *
responding_addresses(struct cmd_triage *t)
{
	const struct cmd_probe *primary = cmd_triage_primary(t);
	const char *list = primary->address;

	for (int led = 1; led >= 0; led--)
		for (const struct cmd_probe *p = t->probe; p < t->probe + t->probes; p++)
			if (p != primary && p->kind == primary->kind && p->responded && (p->quorum != NULL) == led
			    && !cmd_probes_separate(p, primary))
				list = rk_arena_print(&t->arena, "%s,%s", list, p->address).at;
	return t->arena.over ? primary->address : list;
}

bool
cmd_triage_run(struct cmd_triage *t, const struct cmd_args *a, struct cmd_triage_options o)
{
	bool controllers = a->spec == &cmd_cluster_spec && cmd_given(a, "bootstrap-controller"), announced = o.quiet;
	uint32_t reported = 0;

	*t = (struct cmd_triage){.controllers = controllers, .certificates = o.certificates, .began_ms = cmd_now_ms()};
	rk_arena_init(&t->arena, MEMORY_MAX);
	read_properties(t, a, o.previous);
	if (t->why == NULL)
		launch_bootstrap(t, cmd_text(a, controllers ? "bootstrap-controller" : "bootstrap-server"));
	while (!t->settled && t->why == NULL) {
		collect(t);
		launch_discovered(t);
		if (t->why == NULL && !t->arena.over)
			cmd_triage_judge(t);
		if (t->arena.over) {
			t->why = "the responses exceed this command's memory limit";
			t->causes = reported;
		}
		for (; reported < t->causes; reported++)
			if (o.on_cause != NULL)
				o.on_cause(&t->cause[reported], o.arg);
		if (!announced && t->why == NULL && cmd_triage_primary(t) == NULL && t->now_ms >= cmd_triage_deadline(t)) {
			announce_wait(t);
			announced = true;
		}
	}
	for (uint32_t i = 0; i < t->probes; i++)
		cmd_probe_stop(&t->probe[i]);
	if (t->why == NULL)
		t->addresses = responding_addresses(t);
	return t->why == NULL;
}

void
cmd_triage_free(struct cmd_triage *t)
{
	rk_mem_put(t->probe);
	rk_mem_put(t->cause);
	cmd_props_free(&t->props);
	rk_arena_free(&t->arena);
	*t = (struct cmd_triage){0};
}
