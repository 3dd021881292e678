/* triage_probe.c - the child process that queries one address, and the messages in which it reports to its parent.
 *
 * A message is a struct header and its body: a text, or a Kafka response in the version that the node sent. */
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include "src/cmd/client/view.h"
#include "src/cmd/client/request/describe.h"
#include "src/cmd/client/request/retry.h"
#include "src/cmd/client/wire.h"
#include "src/cmd/ops/quotas.h"
#include "src/cmd/series.h"
#include "src/cmd/ops/triage.h"
#include "src/cmd/perf.h"

enum { CONNECT_MS = 10000, QUORUM_WAIT_MS = 3000, QUORUM_POLL_MS = 250, BODY_MAX = 16 << 20 };
enum message { CONNECTED, RESPONDED, CAUSE, FAILED, RESPONSE, DESCRIBED, NO_QUORUM, NOT_READY, EXPIRED };
enum { UNREACHABLE = 1, TIMED_OUT = 2 }; /* the number of FAILED */

struct header {
	enum message kind;
	int16_t key, version; /* of a RESPONSE */
	int32_t len;
	int64_t number;
};

/* --- the child */

struct child {
	const struct cmd_triage *triage;
	const struct cmd_probe *probe;
	struct cmd_client c;
	int fd;
};

static void
write_all(int fd, const char *p, size_t len)
{
	while (len > 0) {
		ssize_t n = write(fd, p, len);
		if (n < 0 && errno != EINTR)
			_exit(0); /* the parent has lost interest */
		p += rk_max(n, 0);
		len -= (size_t)rk_max(n, 0);
	}
}

static void
send_message(const struct child *k, struct header h, struct rk_str body)
{
	h.len = (int32_t)rk_min(rk_max(body.len, 0), BODY_MAX);
	write_all(k->fd, (const char *)&h, sizeof h);
	write_all(k->fd, body.at, (size_t)h.len);
}

static void
send_text(const struct child *k, enum message kind, int64_t number, const char *text)
{
	send_message(k, (struct header){.kind = kind, .number = number}, rk_str_of(text));
}

/* Forwards the response to the client's last request. */
static void
send_response(struct child *k, int16_t key, const void *res, int64_t number)
{
	struct rk_out out;

	if (!cmd_fits(kp_api(key)->res, k->c.version, res))
		return;
	rk_out_init(&out, &k->c.arena);
	kp_write(kp_api(key)->res, k->c.version, res, &out);
	if (!out.over)
		send_message(k, (struct header){.kind = RESPONSE, .key = key, .version = k->c.version, .number = number},
		    rk_out_flat(&out, &k->c.arena));
}

static void
send_failure(const struct child *k)
{
	const struct cmd_client *c = &k->c;
	bool network = cmd_is_connection_error(c->err);

	send_text(k, CAUSE, 0, c->cause != NULL ? c->cause : c->why);
	send_text(k, FAILED, (network && !c->silent ? UNREACHABLE : 0) | (c->err == RK_REQUEST_TIMED_OUT ? TIMED_OUT : 0),
	    c->why);
}

/* The kernel accepts connections for a process that is stopped or slow, so a bare connection tells those apart from a
 * lost network. False: it timed out. Other errors are left to the client, which explains them. */
static bool
check_port(struct child *k)
{
	const struct cmd_probe *p = k->probe;
	const char *setting = cmd_props_get(&k->triage->props, "socket.connection.setup.timeout.ms");
	int64_t timeout_ms;
	struct cmd_wire w;
	char port[12];
	int gai;

	if (setting == NULL || !rk_str_int(rk_str_of(setting), &timeout_ms))
		timeout_ms = CONNECT_MS;
	snprintf(port, sizeof port, "%d", p->port);
	if (cmd_wire_dial(&w, p->host, port, timeout_ms, &gai)) {
		cmd_wire_close(&w);
		send_text(k, CONNECTED, 0, NULL);
		return true;
	}
	if (gai != 0 || errno != ETIMEDOUT)
		return true;
	cmd_client_fail(&k->c, RK_REQUEST_TIMED_OUT, "cannot connect to %s (connection timed out): check that the host is "
	    "up and that no firewall blocks the port", p->address);
	k->c.cause = "connection timed out";
	return false;
}

/* A node describes only its own configs, which reveals its ID. Tries the nodes that are listed at the probe's address,
 * or the others. True: the ID was found, or asking again is pointless. */
static bool
identify(struct child *k, const struct kp_describe_cluster_res *cluster, bool listed_here)
{
	struct rk_str keys[] = {rk_lit("controller.quorum.voters"), rk_lit("controller.quorum.bootstrap.servers"),
	    rk_lit("controller.quorum.fetch.timeout.ms"), rk_lit("rookery.http.listeners")};
	struct rk_str *names = rk_arena_get(&k->c.arena, (size_t)rk_max(cluster->brokers.len, 0), sizeof *names);
	struct cmd_config_query q = {CMD_BROKER_CONFIG, names, 0, keys, .key_count = rk_countof(keys)};
	struct kp_describe_configs_res res;

	for (int32_t i = 0; i < cluster->brokers.len && names != NULL; i++) {
		const struct kp_describe_cluster_res_brokers *b = &cluster->brokers.at[i];
		if ((b->port == k->probe->port && rk_str_is(b->host, k->probe->host)) == listed_here)
			names[q.count++] = rk_arena_print(&k->c.arena, "%d", b->broker_id);
	}
	if (q.count == 0)
		return false;
	if (!cmd_describe_configs(&k->c, CMD_ANY, q, &res))
		return true;
	for (int32_t i = 0; i < res.results.len; i++) {
		int64_t id;
		if (rk_err_of_wire(res.results.at[i].error_code) == RK_CLUSTER_AUTHORIZATION_FAILED)
			return true;
		if (res.results.at[i].error_code != 0 || !rk_str_int(res.results.at[i].resource_name, &id))
			continue;
		res.results.at += i;
		res.results.len = 1;
		send_response(k, KP_DESCRIBE_CONFIGS, &res, id);
		return true;
	}
	return false;
}

/* Without topics, the request costs the same in a cluster of any size. */
static void
describe_log_dirs(struct child *k)
{
	struct kp_describe_log_dirs_req req;
	struct kp_describe_log_dirs_res res;

	kp_defaults(kp_api(KP_DESCRIBE_LOG_DIRS)->req, &req);
	req.topics.len = 0;
	if (cmd_client_call(&k->c, CMD_ANY, KP_DESCRIBE_LOG_DIRS, &req, &res))
		send_response(k, KP_DESCRIBE_LOG_DIRS, &res, 0);
}

/* The response also identifies a controller that has never registered, because its quorum has never had a leader. */
static void
describe_problems(struct child *k, bool unidentified)
{
	struct kp_describe_problems_req req = {.group_id = RK_STR_NULL};
	struct kp_describe_problems_res res;

	if (!cmd_client_call(&k->c, CMD_ANY, KP_DESCRIBE_PROBLEMS, &req, &res) || res.error_code != 0)
		return;
	send_response(k, KP_DESCRIBE_PROBLEMS, &res, rk_max(res.time_ms, 0) - cmd_perf_wall_ms());
	struct kp_describe_cluster_res_brokers self = {.broker_id = res.node_id, .port = -1};
	if (unidentified)
		(void)identify(k, &(struct kp_describe_cluster_res){.brokers = {&self, 1}}, false);
}

/* A broker holds the request while it knows no leader, and may have forwarded it to a leader that is gone. So the
 * request is repeated on a new connection after a timeout. */
static void
poll_quorum(struct child *k, int64_t latency_ms)
{
	struct kp_describe_quorum_res res;

	k->c.controllers = false; /* ask this controller itself, instead of the leader that it names */
	k->c.timeout_ms = rk_max(QUORUM_WAIT_MS, 4 * latency_ms);
	for (;; cmd_perf_sleep_us(QUORUM_POLL_MS * 1000)) {
		int64_t asked_ms = cmd_now_ms() - k->triage->began_ms;
		if (cmd_view_quorum(&k->c, &res)) {
			send_response(k, KP_DESCRIBE_QUORUM, &res, asked_ms);
			continue;
		}
		bool denied = k->c.err == RK_CLUSTER_AUTHORIZATION_FAILED || k->c.err == RK_UNSUPPORTED_VERSION;
		send_text(k, NO_QUORUM, denied, NULL);
		if (denied)
			return;
		if (k->c.err == RK_REQUEST_TIMED_OUT || k->c.err == RK_NETWORK_EXCEPTION)
			(void)!cmd_client_redial(&k->c, k->probe->address);
	}
}

static void
query_kafka(struct child *k)
{
	const struct cmd_probe *p = k->probe;
	bool controller = p->kind == CMD_PROBE_CONTROLLER;
	struct kp_describe_cluster_res cluster;

	if ((p->port >= 0 && !check_port(k)) || !cmd_client_open_as(&k->c, p->address, &k->triage->props, controller)) {
		send_failure(k);
		return;
	}
	/* On a controller listener, DescribeCluster needs the Alter permission. The probe can do without it. */
	bool listed = cmd_client_describe(&k->c, !controller, &cluster);
	if (!listed && !(controller && k->c.err == RK_CLUSTER_AUTHORIZATION_FAILED)) {
		send_failure(k);
		return;
	}
	int64_t latency_ms = cmd_now_ms() - k->triage->began_ms - p->started_ms;
	if (listed)
		send_response(k, KP_DESCRIBE_CLUSTER, &cluster, 0);
	send_text(k, RESPONDED, latency_ms, NULL);
	bool unidentified = listed && !identify(k, &cluster, true) && !identify(k, &cluster, false);
	if (!controller && !k->c.silent)
		describe_log_dirs(k);
	if (!k->c.silent)
		describe_problems(k, unidentified);
	send_text(k, DESCRIBED, 0, NULL);
	poll_quorum(k, latency_ms);
}

static void
query_http(const struct child *k)
{
	static const char not_ready[] = "not ready: ";
	struct cmd_source from = {0};
	struct cmd_series days;
	char listener[256];
	size_t len;

	snprintf(from.host, sizeof from.host, "%s", k->probe->host);
	snprintf(from.port, sizeof from.port, "%hu", (uint16_t)k->probe->port);
	snprintf(from.name, sizeof from.name, "%s", k->probe->address);
	char *text = cmd_source_fetch(&from, "/health/ready", CMD_SOURCE_TIMEOUT_MS, &len);
	if (text == NULL)
		return;
	if (strncmp(text, not_ready, strlen(not_ready)) == 0) {
		const char *reason = text + strlen(not_ready);
		send_message(k, (struct header){.kind = NOT_READY}, (struct rk_str){reason, (int32_t)strcspn(reason, "\n")});
	}
	rk_mem_put(text);
	if (!k->triage->certificates || (text = cmd_source_get(&from, &len)) == NULL)
		return;
	for (struct rk_str rest = {text, (int32_t)len}; cmd_series_next(&rest, "rookery_host_certificate_days", &days);)
		if (days.value < 0 && days.value > -1e6) {
			rk_str_copy(listener, sizeof listener, cmd_series_label(&days, "listener"));
			send_text(k, EXPIRED, (int64_t)(-days.value * 86400), listener);
			break;
		}
	rk_mem_put(text);
}

static void
run_child(struct child *k, pid_t parent)
{
	int null = open("/dev/null", O_WRONLY);

	if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent)
		_exit(0);
	/* The parent's own client prints any warning about the configuration, once. */
	dup2(null, STDOUT_FILENO);
	dup2(null, STDERR_FILENO);
	if (k->probe->kind == CMD_PROBE_HTTP)
		query_http(k);
	else
		query_kafka(k);
	_exit(0);
}

/* --- the parent */

void
cmd_probe_start(struct cmd_triage *t, struct cmd_probe *p)
{
	pid_t parent = getpid();
	int end[2] = {-1, -1};

	p->pid = pipe2(end, O_CLOEXEC) == 0 ? fork() : -1;
	if (p->pid == 0)
		run_child(&(struct child){.triage = t, .probe = p, .fd = end[1]}, parent);
	if (p->pid < 0)
		t->why = rk_arena_print(&t->arena, "cannot start a process to query %s: %s; raise the limits on processes "
		    "and open files (ulimit -u, ulimit -n)", p->address, strerror(errno)).at;
	p->fd = end[0];
	if (end[1] >= 0)
		close(end[1]);
}

void
cmd_probe_stop(struct cmd_probe *p)
{
	if (p->pid > 0) {
		kill(p->pid, SIGKILL);
		while (waitpid(p->pid, NULL, 0) < 0 && errno == EINTR)
			continue;
	}
	if (p->fd >= 0)
		close(p->fd);
	p->pid = p->fd = -1;
	p->ended = true;
}

static bool
read_all(int fd, char *to, size_t len)
{
	while (len > 0) {
		ssize_t n = read(fd, to, len);
		if (n == 0 || (n < 0 && errno != EINTR))
			return false;
		to += rk_max(n, 0);
		len -= (size_t)rk_max(n, 0);
	}
	return true;
}

static void
take_response(struct cmd_triage *t, struct cmd_probe *p, const struct header *h, const char *body)
{
	const struct kp_desc *desc = kp_api(h->key)->res;
	void *res = rk_arena_get(&t->arena, 1, kp_desc_size(desc));

	if (res == NULL || kp_read(desc, h->version, body, (size_t)h->len, &t->arena, res, NULL) != RK_OK)
		return;
	if (h->key == KP_DESCRIBE_CLUSTER) {
		p->cluster = res;
	} else if (h->key == KP_DESCRIBE_LOG_DIRS) {
		p->log_dirs = res;
	} else if (h->key == KP_DESCRIBE_PROBLEMS) {
		p->problems = res;
		p->ahead_ms = h->number;
	} else if (h->key == KP_DESCRIBE_CONFIGS) {
		p->configs = ((const struct kp_describe_configs_res *)res)->results.at;
		p->id = (int32_t)h->number;
	} else {
		p->quorum = res;
		p->quorum_ms = h->number;
		p->quorum_asked = true;
	}
}

void
cmd_probe_receive(struct cmd_triage *t, struct cmd_probe *p)
{
	struct header h;
	char *body;

	if (!read_all(p->fd, (char *)&h, sizeof h) || (body = rk_arena_get(&t->arena, (size_t)h.len + 1, 1)) == NULL
	    || !read_all(p->fd, body, (size_t)h.len)) {
		if (!p->responded && p->why == NULL && p->kind != CMD_PROBE_HTTP)
			p->why = p->cause = "the process that queried it ended unexpectedly";
		cmd_probe_stop(p);
		return;
	}
	if (p->ended && (h.kind == CONNECTED || h.kind == RESPONDED)) /* a retry has succeeded */
		*p = (struct cmd_probe){.kind = p->kind, .address = p->address, .host = p->host, .port = p->port, .id = p->id,
		    .bootstrap = p->bootstrap, .started_ms = t->now_ms, .pid = p->pid, .fd = p->fd};
	switch (h.kind) {
	case CONNECTED:
		p->connected = true;
		break;
	case RESPONDED:
		p->connected = p->responded = true;
		p->latency_ms = h.number;
		break;
	case CAUSE:
		p->cause = body;
		break;
	case FAILED:
		p->why = body;
		p->unreachable = h.number & UNREACHABLE;
		p->timed_out = h.number & TIMED_OUT;
		break;
	case RESPONSE:
		take_response(t, p, &h, body);
		break;
	case DESCRIBED:
		p->described = true;
		break;
	case NO_QUORUM:
		p->quorum_asked = true;
		p->quorum_denied = h.number != 0;
		break;
	case NOT_READY:
		p->not_ready = body;
		break;
	case EXPIRED:
		p->expired_listener = body;
		p->expired_days = (double)h.number / 86400;
		break;
	}
}
