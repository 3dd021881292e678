/* cl_node.c - nodes of cluster_sim: formatted, started, killed, stopped. See cluster.h. */
#include <sys/stat.h>
#include "base/digest.h"
#include "protocol/gen/control_records.h"
#include "src/node/inside.h"
#include "storage/dir/pledge.h"
#include "storage/log/log_in.h"
#include "tests/sim/cluster/cl_clocks.h"
#include "tests/sim/cluster/cl_corrupt.h"
#include "tests/sim/moves/cl_departed.h"
#include "tests/sim/moves/cl_moves.h"
#include "tests/sim/cluster/cl_rights.h"
#include "tests/sim/cluster/cl_racks.h"
#include "tests/sim/world/limits.h"

enum { CLIENTS_PORT = 9092, QUORUM_PORT = 9093 };

/* --- the node through the world's eyes */

static struct node *
inner(void *of)
{
	struct cl_node *n = of;

	cl_running = n;
	return n->node;
}

static void
h_opened(void *n, struct rk_conn *c, uint32_t listener)
{
	node_opened(inner(n), c, listener);
}

static void
h_frame(void *n, struct rk_conn *c, void *frame, uint32_t len)
{
	sim_node_frame(inner(n), c, frame, len);
}

static void
h_sent(void *n, struct rk_conn *c)
{
	node_sent(inner(n), c);
}

static void
h_gone(void *n, struct rk_conn *c)
{
	node_gone(inner(n), c);
}

static void
h_tick(void *n, int64_t now_ms)
{
	node_tick(inner(n), now_ms);
}

static void
h_flush(void *arg)
{
	struct cl_node *n = arg;

	node_flush(inner(n));
	if (n->cl->on_round != NULL)
		n->cl->on_round(n);
}

static void
h_reached(void *n, struct rk_conn *c)
{
	node_reached(inner(n), c);
}

static const struct sim_hooks hooks = { h_opened, h_frame, h_sent, h_gone, h_tick, h_flush, h_reached };

/* A run derives the same few keys at every login, for 3% of its time. */
void __real_rk_pbkdf2(enum rk_digest, struct rk_str password, struct rk_str salt, int32_t iterations, uint8_t *out);
void __wrap_rk_pbkdf2(enum rk_digest, struct rk_str password, struct rk_str salt, int32_t iterations, uint8_t *out);

void
__wrap_rk_pbkdf2(enum rk_digest d, struct rk_str password, struct rk_str salt, int32_t iterations, uint8_t *out)
{
	static struct derived {
		uint64_t hash;
		uint8_t key[RK_DIGEST_MAX];
	} cache[64];
	uint64_t salted = rk_hash(salt.at, (size_t)salt.len, (uint64_t)iterations << 8 | d);
	uint64_t hash = rk_hash(password.at, (size_t)password.len, salted);
	struct derived *x = &cache[hash % rk_countof(cache)];

	if (x->hash != hash)
		__real_rk_pbkdf2(d, password, salt, iterations, x->key);
	x->hash = hash;
	memcpy(out, x->key, (size_t)rk_digest_len(d));
}

/* --- formatted */

struct rk_uuid
cl_dir_id(int32_t id, uint8_t which)
{
	struct rk_uuid u = { { 'd', 'i', 'r', which, (uint8_t)id, 1 } };

	return u;
}

/* The voters of a dynamic quorum, as rookery-storage format --initial-controllers writes them. */
static bool
format_voters(struct cl_node *n)
{
	struct kp_voters_record r;
	struct kp_voters_record_voters voter[CL_NODES];
	struct kp_voters_record_voters_endpoints end[CL_NODES];
	struct rk_env *e = &n->w.env;
	struct cl *cl = n->cl;
	char path[200];

	kp_defaults(&kp_voters_record_d, &r);
	for (uint32_t i = 0; i < cl->plan.controllers; i++) {
		end[i] = (struct kp_voters_record_voters_endpoints){ .name = rk_lit("CONTROLLER"),
			.host = rk_str_of(cl->node[i].host), .port = QUORUM_PORT };
		voter[i] = (struct kp_voters_record_voters){ .voter_id = cl->node[i].id,
			.voter_directory_id = cl_dir_id(cl->node[i].id, 0), .endpoints = { &end[i], 1 } };
		voter[i].kraft_version_feature.max_supported_version = 1;
	}
	r.voters.at = voter;
	r.voters.len = (int32_t)cl->plan.controllers;
	snprintf(path, sizeof path, "%s/__cluster_metadata-0", n->meta);
	if (rk_dir_make(e, path) != RK_OK || rk_dir_sync(e, n->meta) != RK_OK)
		return false;
	snprintf(path, sizeof path, "%s/__cluster_metadata-0/%020d-%010d.checkpoint", n->meta, 0, 0);
	struct meta_seed none = { 0, NULL };
	return meta_write_first(e, path, &r, &none, rk_wall(e)) == RK_OK;
}

static void
format(struct cl_node *n)
{
	struct rk_env *e = &n->w.env;
	bool good = sim_format(e, n->meta, n->id, cl_dir_id(n->id, 0))
	    && (!n->broker || sim_format(e, n->data, n->id, cl_dir_id(n->id, 1)))
	    && (n->second[0] == 0 || sim_format(e, n->second, n->id, cl_dir_id(n->id, 200)));

	if (good && n->cl->plan.dynamic && n->controller)
		good = format_voters(n);
	if (!good)
		cl_fail(n->cl, "node %d cannot be formatted", n->id);
}

static uint32_t
pair(struct rk_arena *a, const char **at, uint32_t count, const char *fmt, ...)
{
	char text[256];
	va_list ap;

	va_start(ap, fmt);
	int n = vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	char *to = rk_arena_raw(a, (size_t)n + 1);
	memcpy(to, text, (size_t)n + 1);
	at[count] = to;
	return count + 1;
}

/* Who must log in, and who judges: nodes, and whoever has no name, are super users. */
static uint32_t
protect(struct rk_arena *a, const char **at, uint32_t k, const struct cl_plan *p)
{
	if (p->logins || p->rights)
		k = pair(a, at, k, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:%s,USERS:SASL_PLAINTEXT",
		    p->logins ? "SASL_PLAINTEXT" : "PLAINTEXT");
	if (p->logins) {
		k = pair(a, at, k, "sasl.mechanism.controller.protocol=PLAIN");
		k = pair(a, at, k, "sasl.enabled.mechanisms=PLAIN");
		k = pair(a, at, k, "connections.max.reauth.ms=4000");
		k = pair(a, at, k, "listener.name.controller.plain.sasl.jaas.config="
		    "m required username=node password=secret user_node=secret;");
	}
	if (p->rights && cl_rights_always) {
		k = pair(a, at, k, "rookery.user.groups.enable=true");
		k = pair(a, at, k, "rookery.user.group.g0.members=" CL_G0_IN_FILE);
	}
	if (p->rights) {
		k = pair(a, at, k, "authorizer.class.name=%s", CONF_AUTHORIZER);
		k = pair(a, at, k, "super.users=User:ANONYMOUS;User:node");
		k = pair(a, at, k, "allow.everyone.if.no.acl.found=%s", p->open ? "true" : "false");
		k = pair(a, at, k, "listener.name.users.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256");
		k = pair(a, at, k, "listener.name.users.plain.sasl.jaas.config=m required user_p0=%s user_p1=%s;", CL_PASSWORD,
		    CL_PASSWORD);
		k = pair(a, at, k, "listener.name.users.scram-sha-256.sasl.jaas.config=m required;");
	}
	return k;
}

static uint32_t
groups(struct rk_arena *a, const char **at, uint32_t k, const struct cl_plan *p)
{
	k = pair(a, at, k, "offsets.topic.replication.factor=%d", p->factor);
	k = pair(a, at, k, "offsets.topic.num.partitions=2");
	k = pair(a, at, k, "group.consumer.min.session.timeout.ms=%d", CL_READER_SESSION_MS);
	k = pair(a, at, k, "group.consumer.session.timeout.ms=%d", CL_READER_SESSION_MS);
	k = pair(a, at, k, "group.consumer.min.heartbeat.interval.ms=1000");
	k = pair(a, at, k, "group.consumer.heartbeat.interval.ms=1000");
	if (p->threads > 0) {
		k = pair(a, at, k, "default.replication.factor=%d", p->factor);
		k = pair(a, at, k, "group.streams.min.session.timeout.ms=%d", CL_READER_SESSION_MS);
		k = pair(a, at, k, "group.streams.session.timeout.ms=%d", CL_READER_SESSION_MS);
		k = pair(a, at, k, "group.streams.min.heartbeat.interval.ms=1000");
		k = pair(a, at, k, "group.streams.heartbeat.interval.ms=1000");
		k = pair(a, at, k, "group.streams.initial.rebalance.delay.ms=500");
		k = pair(a, at, k, "group.streams.num.standby.replicas=1");
	}
	if (p->both)
		k = pair(a, at, k, "group.consumer.migration.policy=bidirectional");
	return k;
}

static uint32_t
shares(struct rk_arena *a, const char **at, uint32_t k, const struct cl_plan *p)
{
	if (p->share.workers == 0)
		return k;
	k = pair(a, at, k, "default.replication.factor=%d", p->factor);
	k = pair(a, at, k, "share.coordinator.state.topic.replication.factor=%d", p->factor);
	k = pair(a, at, k, "share.coordinator.state.topic.min.isr=%d", p->min_isr);
	k = pair(a, at, k, "share.coordinator.state.topic.num.partitions=%d", CL_SHARE_STATE_PARTS);
	k = pair(a, at, k, "share.coordinator.state.topic.prune.interval.ms=1700");
	k = pair(a, at, k, "share.coordinator.cold.partition.snapshot.interval.ms=2300");
	k = pair(a, at, k, "share.coordinator.snapshot.update.records.per.snapshot=%d", p->share.updates);
	k = pair(a, at, k, "group.share.min.session.timeout.ms=%d", CL_READER_SESSION_MS);
	k = pair(a, at, k, "group.share.session.timeout.ms=%d", CL_READER_SESSION_MS);
	k = pair(a, at, k, "group.share.min.heartbeat.interval.ms=1000");
	k = pair(a, at, k, "group.share.heartbeat.interval.ms=1000");
	k = pair(a, at, k, "group.share.min.record.lock.duration.ms=1000");
	k = pair(a, at, k, "group.share.record.lock.duration.ms=%d", p->share.lock_ms);
	if (p->share.limit_set)
		k = pair(a, at, k, "group.share.delivery.count.limit=%d", p->share.deliveries);
	k = pair(a, at, k, "group.share.partition.max.record.locks=%d", p->share.locks);
	return pair(a, at, k, "errors.deadletterqueue.auto.create.topics.enable=true");
}

/* Where configs change, so does the file between two starts. */
static uint32_t
storage(struct rk_arena *a, const char **at, uint32_t k, struct cl_node *n)
{
	struct cl *cl = n->cl;
	const struct cl_plan *p = &cl->plan;
	bool changes = p->config_gap_us > 0 && sim_chance(cl->sim, 300000);

	if (!n->broker)
		k = pair(a, at, k, "log.dirs=%s", n->meta);
	else if (n->second[0] != 0 && n->unlisted == NULL)
		k = pair(a, at, k, "log.dirs=%s,%s", n->data, n->second);
	else
		k = pair(a, at, k, "log.dirs=%s", n->unlisted == n->data ? n->second : n->data);
	k = pair(a, at, k, "rookery.journal.max.bytes=%d", changes ? (int)cl_one_of(cl, 0, 40000, 200000) : p->journal_bytes);
	k = pair(a, at, k, "rookery.write.buffer.bytes=%" PRId64, cl->buffers.pool_bytes);
	if (p->config_gap_us > 0)
		k = pair(a, at, k, "log.segment.bytes=1048576");
	if (changes && sim_chance(cl->sim, 500000))
		k = pair(a, at, k, "log.preallocate=true");
	if (cl_babble_only || cl_clocks_jump(cl)) {
		k = pair(a, at, k, "log.retention.check.interval.ms=2000");
		k = pair(a, at, k, "log.initial.task.delay.ms=1000");
	}
	if (p->fault[CL_DAMAGE] > 0)
		k = pair(a, at, k, "rookery.scrub.interval.ms=3000");
	if (changes && p->switches)
		k = pair(a, at, k, "log.write.caching=true");
	if (p->compacts || p->config_gap_us > 0) { /* a config change may roll the internal topics too */
		k = pair(a, at, k, "log.cleaner.backoff.ms=300");
		k = pair(a, at, k, "log.cleaner.min.cleanable.ratio=0.01");
	}
	/* The checkers must read the internal topics first. Small indexes roll their segments in any plan. */
	return pair(a, at, k, "log.cleaner.min.compaction.lag.ms=15000");
}

static void
configure(struct cl_node *n)
{
	struct cl_plan *p = &n->cl->plan;
	struct rk_arena *a = &n->conf_arena;
	struct conf_notes notes = { .arena = a };
	const char *at[100 + SIM_LIMIT_CONFIGS_MAX];
	char voters[160] = "", servers[160] = "", users[40] = "";
	uint32_t k = 0;

	conf_free(n->conf);
	rk_arena_reset(a);
	for (uint32_t i = 0; i < p->controllers; i++) {
		const struct cl_node *v = &n->cl->node[i];
		snprintf(voters + strlen(voters), sizeof voters - strlen(voters), "%s%d@%s:9093", i > 0 ? "," : "", v->id, v->host);
		snprintf(servers + strlen(servers), sizeof servers - strlen(servers), "%s%s:9093", i > 0 ? "," : "", v->host);
	}
	if (p->rights && n->broker)
		snprintf(users, sizeof users, ",USERS://%s:%d", n->host, CL_USERS_PORT);
	k = pair(a, at, k, "process.roles=%s%s%s", n->broker ? "broker" : "", n->broker && n->controller ? "," : "",
	    n->controller ? "controller" : "");
	k = pair(a, at, k, "node.id=%d", n->id);
	k = p->dynamic ? pair(a, at, k, "controller.quorum.bootstrap.servers=%s", servers)
	    : pair(a, at, k, "controller.quorum.voters=%s", voters);
	k = pair(a, at, k, "controller.listener.names=CONTROLLER");
	if (n->broker && n->controller)
		k = pair(a, at, k, "listeners=PLAINTEXT://%s:9092,CONTROLLER://%s:9093%s", n->host, n->host, users);
	else
		k = pair(a, at, k, "listeners=%s://%s:%d%s", n->broker ? "PLAINTEXT" : "CONTROLLER", n->host,
		    n->broker ? 9092 : 9093, users);
	int32_t rack = !n->broker ? -1 : cl_moves ? cl_moves_rack(n) : cl_racks_assign(n);
	if (rack >= 0)
		k = pair(a, at, k, "broker.rack=r%d", rack);
	k = storage(a, at, k, n);
	k = pair(a, at, k, "metadata.log.dir=%s", n->meta);
	k = shares(a, at, groups(a, at, k, p), p);
	k = pair(a, at, k, "transaction.state.log.replication.factor=%d", p->factor);
	k = pair(a, at, k, "transaction.state.log.num.partitions=2");
	k = pair(a, at, k, "transaction.state.log.min.isr=%d", p->min_isr);
	k = pair(a, at, k, "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000");
	if (cl_babble_only) { /* the checks of the other clients expect their IDs to last */
		k = pair(a, at, k, "transactional.id.expiration.ms=300");
		k = pair(a, at, k, "transaction.remove.expired.transaction.cleanup.interval.ms=200");
		k = pair(a, at, k, "producer.id.expiration.ms=2000");
		k = pair(a, at, k, "producer.id.expiration.check.interval.ms=1000");
	}
	k = pair(a, at, k, "min.insync.replicas=%d", p->min_isr);
	k = pair(a, at, k, "metadata.log.max.record.bytes.between.snapshots=%d", p->snapshot_bytes);
	if (!p->default_timeouts) {
		k = pair(a, at, k, "broker.session.timeout.ms=%d", p->session_ms);
		k = pair(a, at, k, "broker.heartbeat.interval.ms=%d", p->beat_ms);
		k = pair(a, at, k, "controller.quorum.fetch.timeout.ms=%d", p->fetch_ms);
	}
	k = pair(a, at, k, "replica.lag.time.max.ms=%d", p->lag_ms);
	k = pair(a, at, k, "replica.socket.timeout.ms=%d", p->replica_timeout_ms);
	if (p->replica_fetch_bytes > 0)
		k = pair(a, at, k, "replica.fetch.max.bytes=%d", p->replica_fetch_bytes);
	k = pair(a, at, k, "controller.socket.timeout.ms=%d", p->controller_timeout_ms);
	k = pair(a, at, k, "controller.quorum.election.timeout.ms=%d", p->election_ms);
	k = protect(a, at, k, p);
	k += sim_limits_configs(at + k);
	for (const char *const *line = n->cl->settings; line != NULL && *line != NULL; line++)
		at[k++] = *line;
	rk_assert(k <= rk_countof(at));
	n->conf = conf_make(at, k, &notes);
	if (notes.errors > 0)
		cl_fail(n->cl, "the configuration: %.*s", notes.at[0].text.len, notes.at[0].text.at);
}

void
cl_node_make(struct cl *cl, uint32_t index)
{
	struct cl_node *n = &cl->node[index];
	struct cl_plan *p = &cl->plan;
	char letter = cl->place == 0 ? 'n' : 'm';

	n->cl = cl;
	rk_arena_init(&n->conf_arena, SIZE_MAX);
	n->id = (int32_t)index + 1;
	n->controller = index < p->controllers;
	n->broker = p->combined || index >= p->controllers;
	snprintf(n->host, sizeof n->host, "%c%d", letter, n->id);
	snprintf(n->root, sizeof n->root, "%.40s/%c%d", cl->root, letter, n->id);
	snprintf(n->data, sizeof n->data, "%.40s/%c%d/data", cl->root, letter, n->id);
	if (p->jbod && n->broker)
		snprintf(n->second, sizeof n->second, "%.40s/%c%d/more", cl->root, letter, n->id);
	snprintf(n->meta, sizeof n->meta, "%.40s/%c%d/meta", cl->root, letter, n->id);
	n->disk = sim_disk_new(cl->sim);
	n->mdisk = sim_mdisk_new();
	sim_world_init(&n->w, cl->sim, n->disk, n->mdisk, &hooks);
	n->w.place = cl->place + index + 1;
	n->w.real = n->root;
	sim_buffers_apply(&n->w, &cl->buffers);
	n->w.clock_ms = 1000 + sim_below(cl->sim, 100000000);
	n->w.wall_ms += sim_below(cl->sim, 4000) - 2000;
	n->w.drift_ppm = (int32_t)sim_below(cl->sim, 400) - 200;
	(void)mkdir(n->root, 0755);
	if (n->broker)
		sim_net_home(cl->net, n->host, CLIENTS_PORT, &n->w, 0);
	if (n->broker && p->rights)
		sim_net_home(cl->net, n->host, CL_USERS_PORT, &n->w, n->controller ? 2 : 1);
	if (n->controller)
		sim_net_home(cl->net, n->host, QUORUM_PORT, &n->w, n->broker ? 1 : 0);
}

/* When all nodes have their names. */
static void
first_time(struct cl_node *n)
{
	format(n);
	if (n->cl->lies_vote)
		sim_mdisk_lie(n->mdisk);
}

bool
cl_node_start(struct cl_node *n)
{
	struct cl *cl = n->cl;

	if (n->state != CL_DOWN || cl->failure[0] != 0 || cl->sim->now_us < n->down_until_us)
		return false;
	sim_format_cluster_id = cl->cluster_id;
	if (n->lives == 0 && n->conf == NULL)
		first_time(n);
	cl_disk_before_start(n);
	configure(n);
	cl->net->dark[n->w.place] = false;
	sim_disk_faults(n->disk)->sync_lies = cl->lies_sync ? 1000000 : 0;
	cl_running = n;
	n->stopped = false;
	enum rk_err err = node_start(&n->w.env, n->conf, &n->node);
	cl_tell(cl, "node %d starts: %s", n->id, rk_err_name(err));
	if (err != RK_OK) {
		sim_world_crash(&n->w, false); /* what it had begun */
		sim_world_bury(&n->w);
		n->doubted |= n->spoilt;
		if (!n->spoilt)
			cl_fail(cl, "node %d does not start: %s", n->id, rk_err_name(err));
		return false;
	}
	n->lives++;
	cl->lives++;
	n->state = CL_UP;
	sim_world_begin(&n->w, n);
	cl_rights_changed(n);
	return true;
}

/* Not even the reserve gave it space, so a crash would count as a loss. */
bool
cl_node_lacks_pledge(const struct cl_node *n)
{
	for (uint32_t i = 0; n->state != CL_DOWN && i < n->node->dirs; i++)
		if (n->node->dir[i]->manifest->vital)
			return true;
	return false;
}

static void
off(struct cl_node *n, bool power)
{
	struct cl *cl = n->cl;

	n->w.asleep_us = 0;
	if (n->state != CL_DOWN) {
		cl_note_applied(n);
		n->doubted |= cl_node_lacks_pledge(n);
		cl_departed_on_crash(n);
		sim_world_crash(&n->w, power);
		cl_running = n;
		node_free(n->node);
		n->node = NULL;
		sim_world_bury(&n->w);
	}
	if (power) {
		sim_disk_crash(n->disk);
		sim_mdisk_crash(n->mdisk);
		cl->net->dark[n->w.place] = true;
	}
	n->state = CL_DOWN;
	n->doubted |= n->spoilt;
	n->spoilt = false;
	sim_mdisk_fail(n->mdisk, 0, RK_OK);
}

void
cl_node_die(struct cl_node *n, bool power)
{
	cl_tell(n->cl, "node %d dies by %s", n->id, power ? "a power cut" : "kill -9");
	off(n, power);
}

bool
cl_node_may_reboot(struct cl_node *n)
{
	return !n->cl->plan.caching && sim_chance(n->cl->sim, 400000);
}

static void
h_stopped(void *arg, enum rk_err err)
{
	struct cl_node *n = arg;

	cl_tell(n->cl, "node %d has stopped: %s", n->id, rk_err_name(err));
	n->stopped = true;
}

void
cl_node_stop(struct cl_node *n)
{
	if (n->state != CL_UP)
		return;
	cl_tell(n->cl, "node %d is stopped", n->id);
	n->state = CL_STOPPING;
	cl_running = n;
	node_stop(n->node, h_stopped, n);
	sim_world_round(&n->w);
}

/* If calls still fail after the reserve is released, some steps take a directory offline (doc/limitations.md). */
static bool
failed_beyond_reserve(const struct cl_node *n)
{
	for (uint32_t i = 0; n->full && n->w.node != NULL && i < n->node->dirs; i++)
		if (sim_disk_faults(n->disk)->enospc > 0 && st_dir_failed(n->node->dir[i]) && n->node->dir[i]->tight)
			return true;
	return false;
}

/* The reserve can be created again later in the same event, so the moment of the failure is what counts. */
void
cl_nodes_on_error(struct cl *cl)
{
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		n->spoilt |= failed_beyond_reserve(n);
}

void
cl_nodes_look(struct cl *cl)
{
	cl_delete_watch(cl);
	for (uint32_t i = 0; i < cl->nodes; i++) {
		struct cl_node *n = &cl->node[i];
		n->spoilt |= failed_beyond_reserve(n);
		cl_disk_check(n);
		if (n->state == CL_STOPPING && n->stopped) {
			cl_note_applied(n);
			cl_running = n;
			sim_world_crash(&n->w, false); /* the process exits: nobody is told any more */
			node_free(n->node);
			n->node = NULL;
			sim_world_bury(&n->w);
			n->state = CL_DOWN;
			if (n->spoilt)
				off(n, cl_node_may_reboot(n));
		} else if (n->state != CL_DOWN && node_failed(n->node)) {
			if (!n->spoilt)
				cl_fail(cl, "node %d gave up without a fault of its disk", n->id);
			cl_node_die(n, cl_node_may_reboot(n));
			cl_restart_within(n, 5 * SECOND);
		}
	}
}

void
cl_node_free(struct cl_node *n)
{
	if (n->cl == NULL)
		return;
	if (n->state != CL_DOWN)
		off(n, false);
	cl_look_free(n);
	conf_free(n->conf);
	rk_arena_free(&n->conf_arena);
}
