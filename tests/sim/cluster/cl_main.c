/* cl_main.c - cluster_sim [--seeds A-B] [--both] [--streams] [--share] [--rights] [--lose] [--trace] [--quiet] ...
 *
 * A whole cluster, as it ships, and its clients in one thread, on virtual time, from a seed. See cluster.h for the
 * parts and doc/internals/simulator.md for what is promised. */
#include <malloc.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include "src/core/buffers.h"
#include "src/core/partition/early.h"
#include "storage/dir/deletion.h"
#include "tests/sim/cluster/cluster.h"
#include "tests/sim/cluster/cl_ambush.h"
#include "tests/sim/cluster/cl_bugs.h"
#include "tests/sim/cluster/cl_clocks.h"
#include "tests/sim/moves/cl_departed.h"
#include "tests/sim/cluster/cl_hang.h"
#include "tests/sim/cluster/cl_load.h"
#include "tests/sim/moves/cl_moves.h"
#include "tests/sim/cluster/cl_outage.h"
#include "tests/sim/cluster/cl_progress.h"
#include "tests/sim/cluster/cl_racks.h"
#include "tests/sim/cluster/cl_rights.h"
#include "tests/sim/snapshots/cl_snapshots.h"
#include "tests/sim/cluster/cl_stall.h"
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/policy/policy.h"
#include "tests/sim/soak/soak.h"
#include "tests/sim/tier/tier.h"
#include "tests/sim/world/limits.h"
#include "tests/sim/world/resume.h"
#include "tests/sim/cluster/cl_corrupt.h"

enum { LAST = 400, LINE = 240, SEARCH_SEEDS = 1000, EVENTS_MAX = 20000000 };

bool cl_say_all, cl_trace_all, cl_single, cl_quorum, cl_both, cl_streams, cl_shares, cl_lose, cl_rights_always;
bool cl_babble_only, cl_storage, cl_mirror;
const struct cl_node *cl_running;
bool cl_tier;
static bool page_cache_only;
int cl_factor;
static char last[LAST][LINE];
static uint64_t lines;
static uint64_t seed_now;

static void
keep(struct cl *cl, const char *text)
{
	char *to = last[lines++ % LAST];

	snprintf(to, LINE, "%10.4f %s%s", (double)cl->sim->now_us / 1e6, cl->label, text);
	if (cl_trace_all)
		printf("%s\n", to);
}

void
cl_tell(struct cl *cl, const char *fmt, ...)
{
	char text[LINE];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	keep(cl, text);
}

void
cl_fail(struct cl *cl, const char *fmt, ...)
{
	va_list ap;

	if (cl->failure[0] != 0)
		return;
	va_start(ap, fmt);
	vsnprintf(cl->failure, sizeof cl->failure, fmt, ap);
	va_end(ap);
	if (cl->peer != NULL)
		memcpy(cl->peer->failure, cl->failure, sizeof cl->failure);
	cl_tell(cl, "FAILS: %.200s", cl->failure);
}

static void
say(void *arg, enum rk_level level, const char *line)
{
	struct cl *cl = cl_running != NULL ? cl_running->cl : arg;
	char text[LINE];

	if (level == RK_ERROR)
		cl_nodes_on_error(cl);
	snprintf(text, sizeof text, "    node %d says (%d): %.180s", cl_running != NULL ? cl_running->id : 0, level, line);
	if (level >= RK_INFO || cl_say_all)
		keep(cl, text);
	if (cl_say_all && !cl_trace_all)
		printf("%10.4f %s\n", (double)cl->sim->now_us / 1e6, text);
	cl_elect_on_line(cl, line);
	if ((strstr(line, " is incomplete: ") != NULL || strstr(line, ".txnindex is missing") != NULL)
	    && (cl_running == NULL || !cl_running->empty_handed))
		cl_fail(cl, "a false alarm: %.200s", line);
	/* This repair would hide a bug that drops the entries. Without lost files or unclean elections, none is needed. */
	if (strstr(line, ".txnindex files lacked") != NULL && !cl_mirror && !cl_tier && cl->losses == 0)
		cl_fail(cl, "the cleaner had to restore aborted transactions: %.200s", line);
}

static void
print_last(void)
{
	uint64_t n = lines < LAST ? lines : LAST;

	for (uint64_t i = lines - n; i < lines; i++)
		printf("  %s\n", last[i % LAST]);
	fflush(stdout);
}

static void
dies(int sig)
{
	signal(sig, SIG_DFL);
	if (!cl_trace_all)
		print_last();
	printf("seed %" PRIu64 " dies of signal %d\n", seed_now, sig);
	fflush(stdout);
	sim_scratch_clear();
	raise(sig);
}

/* --- one run */

static void
prepare(struct cl *cl, uint64_t seed)
{
	cl->label = "";
	cl->cluster_id = SIM_CLUSTER_ID;
	cl->seed = seed;
	sim_start(cl->sim, seed);
	sim_net_init(cl->net, cl->sim);
	cl->net->tap = cl_wire;
	cl->net->tap_arg = cl;
	rk_say_to(say, cl, cl_say_all ? RK_DEBUG : RK_INFO);
	snprintf(cl->root, sizeof cl->root, "%s", sim_scratch());
	sim_limits_draw(seed);
	for (uint32_t i = 0; sim_limits_describe(i) != NULL; i++)
		cl_tell(cl, "small limit: %s", sim_limits_describe(i));
}

void
cl_build(struct cl *cl)
{
	uint64_t seed = seed_now;

	rk_arena_init(&cl->arena, SIZE_MAX);
	cl->rights = cl->plan.rights ? rk_new(struct cl_rights) : NULL;
	cl->stalls = rk_new(struct cl_stalls);
	cl->progress = cl_progress_new();
	sim_format_txn_level = cl->plan.txn_level;
	sim_format_streams = cl->plan.threads > 0 || cl->plan.babbles;
	sim_format_share = cl->plan.share.workers > 0 || cl->plan.babbles;
	st_deletions_at_once = seed % 3 == 0 ? 1 : ST_DELETIONS_AT_ONCE;
	core_early_bytes = seed % 4 == 0 ? 0 : CORE_EARLY_BYTES; /* 0: every batch is treated as a long one */
	cl->buffers = sim_buffers_of(seed);
	cl->buffers.pool_bytes = page_cache_only ? 0 : cl->buffers.pool_bytes;
	core_tail_limits = &cl->buffers.limits;
	sim_resume_limits_of(page_cache_only ? 0 : seed);
	cl->nodes = cl->plan.combined ? cl->plan.brokers : cl->plan.controllers + cl->plan.brokers;
	for (uint32_t t = 0; t < CL_TOPICS; t++) {
		snprintf(cl->topic[t].name, sizeof cl->topic[t].name, "t%u", t);
		for (int32_t p = 0; p < CL_PARTS; p++) {
			cl->topic[t].part[p] = (struct cl_part){ .cl = cl, .topic = &cl->topic[t], .index = p, .number = cl->parts++ };
		}
	}
	for (uint32_t k = 0; k < CL_INNER; k++) {
		snprintf(cl->inner[k].name, sizeof cl->inner[k].name, "%s", k == 0 ? "__transaction_state" : "__consumer_offsets");
		cl->inner[k].parts = 2; /* cl_node.c */
		cl->inner[k].compacted = true;
		for (int32_t p = 0; p < CL_PARTS; p++)
			cl->inner[k].part[p] = (struct cl_part){ .cl = cl, .topic = &cl->inner[k], .index = p,
				.number = cl->parts++ };
	}
	for (uint32_t i = 0; i < cl->nodes; i++)
		cl_node_make(cl, i);
}

void
cl_shut_down(struct cl *cl)
{
	cl->ending = true;
	for (uint32_t i = 0; i < cl->plan.producers; i++)
		cl_producer_free(&cl->producer[i]);
	for (uint32_t i = 0; i < cl->plan.consumers; i++)
		cl_consumer_free(&cl->consumer[i]);
	for (uint32_t i = 0; i < cl->plan.groups; i++)
		cl_client_free(&cl->group[i].client);
	cl_client_free(&cl->again.client);
	cl_client_free(&cl->deleter.client);
	cl_client_free(&cl->elector.client);
	cl_rights_free(cl);
	cl_outage_free();
	po_shut_down();
	cl_racks_free();
	for (uint32_t i = 0; i < cl->plan.tills; i++)
		cl_client_free(&cl->till[i].client);
	for (uint32_t i = 0; i < cl->plan.members; i++) {
		cl_member_free(&cl->member[i]);
		cl_client_free(&cl->twin[i].client);
	}
	for (uint32_t i = 0; i < cl->plan.readers; i++)
		cl_client_free(&cl->reader[i].client);
	for (uint32_t i = 0; i < cl->plan.threads; i++)
		cl_client_free(&cl->thread[i].client);
	for (uint32_t i = 0; i < cl->plan.tids; i++)
		cl_txn_free(&cl->tid[i]);
	cl_client_free(&cl->admin);
	cl_client_free(&cl->configurer);
	cl_keyed_free(cl);
	cl_babble_free(cl);
	cl_share_hang_up(cl);
	for (uint32_t i = 0; i < cl->nodes; i++)
		cl_node_free(&cl->node[i]);
}

void
cl_release(struct cl *cl)
{
	for (uint32_t i = 0; i < cl->plan.tids; i++)
		cl_txn_bury(&cl->tid[i]);
	for (uint32_t i = 0; i < cl->nodes; i++) {
		sim_disk_free(cl->node[i].disk);
		sim_mdisk_free(cl->node[i].mdisk);
	}
	for (uint32_t t = 0; t < CL_TOPICS; t++)
		for (int32_t p = 0; p < CL_PARTS; p++) {
			rk_mem_put(cl->topic[t].part[p].seen);
			rk_mem_put(cl->topic[t].part[p].led.at);
		}
	cl_share_free(cl);
	rk_mem_put(cl->rights);
	rk_mem_put(cl->stalls);
	rk_mem_put(cl->progress);
	rk_mem_put(cl->op);
	rk_mem_put(cl->tx);
	rk_mem_put(cl->decided);
	rk_mem_put(cl->marker);
	sim_known_free(&cl->known);
	sim_known_free(&cl->writers);
	rk_mem_put(cl->meta);
	rk_mem_put(cl->led.at);
	rk_arena_free(&cl->arena);
}

/* Runs until the condition holds, at most so long; false: it does not. */
#define until(cl, us, condition)                                                                   \
	({                                                                                         \
		int64_t stop_us_ = (cl)->sim->now_us + (us);                                       \
		while ((cl)->failure[0] == 0 && !(condition) && sim_run((cl)->sim, stop_us_))      \
			cl_after_event(cl);                                                        \
		(condition);                                                                       \
	})

void
cl_after_event(struct cl *cl)
{
	cl_nodes_look(cl);
	if (cl->damage.node != NULL)
		cl->damage.part->topic->part[cl->damage.part->index].damaged_on |= 1u << (cl->damage.node - cl->node);
	if (cl->sim->events > EVENTS_MAX)
		cl_fail(cl, "it does not come to rest: %" PRIu64 " events", cl->sim->events);
}

static void
watch(void *arg, bool lost)
{
	struct cl *cl = arg;
	char why[256];

	if (lost || cl->ending || cl->failure[0] != 0)
		return;
	cl_watch(cl);
	cl_progress_watch(cl);
	cl_share_watch(cl);
	cl_ledgers_watch(cl);
	(void)cl_damage_repaired(cl, why);
	cl_after(cl, 50 * MS + sim_below(cl->sim, cl_mirror ? 400 * MS : 50 * MS), watch, cl);
}

static void
begin_one(void *arg, bool lost)
{
	if (!lost)
		(void)cl_node_start(arg);
}

void
cl_boot(struct cl *cl)
{
	cl_plan_tell(cl);
	for (uint32_t i = 0; i < cl->nodes; i++)
		cl_after(cl, sim_below(cl->sim, 500 * MS), begin_one, &cl->node[i]);
	cl_after(cl, SECOND, watch, cl);
}

static bool
all_made(const struct cl *cl)
{
	for (uint32_t t = 0; t < cl->plan.topics; t++)
		if (!cl->topic[t].made)
			return false;
	return true;
}

static void
print_asked(struct cl *cl)
{
	char text[LINE] = "requests between nodes:";

	for (int16_t i = 0; i < (int16_t)rk_countof(cl->asked); i++)
		if (cl->asked[i] > 0 && strlen(text) < LINE - 40)
			snprintf(text + strlen(text), sizeof text - strlen(text), " %s %" PRIu64, kp_api(i)->name, cl->asked[i]);
	cl_tell(cl, "%s", text);
	for (uint32_t i = 0; i < cl->plan.groups; i++)
		cl_tell(cl, "group %s: %u commits acknowledged of %" PRId64 ", told %u times", cl->group[i].name,
		    cl->group[i].commits, cl->group[i].next, cl->group[i].tells);
	if (cl->plan.again)
		cl_tell(cl, "group again: its topic was made %u times, %u commits acknowledged, told %u times", cl->again.lives,
		    cl->again.commits, cl->again.tells);
	if (cl->plan.twins)
		cl_tell(cl, "%u times a static member was there twice", cl->twins);
	if (cl->plan.deletes)
		cl_tell(cl, "%u deletions of records, below %" PRId64, cl->deleter.deletions, cl->deleter.gone);
	for (uint32_t i = 0; i < cl->nodes; i++)
		cl_tell(cl, "node %d: %" PRIu64 " direct writes", cl->node[i].id, cl->node[i].w.direct_writes);
	cl_rights_tell(cl);
	for (uint32_t i = 0; i < cl->plan.tills; i++)
		cl_tell(cl, "till %u%s: %u of %" PRId64 " transactions ended, started %" PRId64 " times", i,
		    cl->till[i].v2 ? " (version 2)" : "", cl->till[i].ended, cl->till[i].n, cl->till[i].life + 1);
	for (uint32_t i = 0; i < cl->plan.tids; i++)
		cl_tell(cl, "%s: %u lives, %u transactions, %u committed, %u aborted, %u times fenced", cl->tid[i].name,
		    cl->tid[i].lives, cl->tid[i].begun, cl->tid[i].committed, cl->tid[i].aborted, cl->tid[i].fenced);
	for (uint32_t i = 0; i < cl->plan.members; i++)
		cl_tell(cl, "member %u: %u syncs, %u commits, generation %d", i, cl->member[i].syncs, cl->member[i].commits,
		    cl->member[i].generation);
	for (uint32_t i = 0; i < cl->plan.readers; i++)
		cl_reader_tell(&cl->reader[i]);
	for (uint32_t i = 0; i < cl->plan.threads; i++)
		cl_thread_tell(&cl->thread[i]);
	cl_tell(cl, "answers to clients: %" PRIu64 ", pieces of bytes on the wire: %" PRIu64 ", events: %" PRIu64, cl->answers,
	    cl->net->pieces, cl->sim->events);
}

static bool
all_done(struct cl *cl, int64_t peace_us, char why[256])
{
	return cl_damage_repaired(cl, why) && cl_settled(cl, why) && po_done(cl, why)
	    && cl_groups_told(cl, peace_us, why) && cl_again_told(cl, peace_us, why)
	    && cl_delete_told(cl, peace_us, why) && cl_rights_done(cl, why) && cl_keyed_done(cl, why)
	    && cl_tills_told(cl, peace_us, why) && cl_members_done(cl, peace_us, why) && cl_readers_done(cl, peace_us, why)
	    && cl_threads_done(cl, peace_us, why) && cl_txns_done(cl, peace_us, why) && cl_share_done(cl, peace_us, why);
}

/* Looked at every 73 ms or so: no multiple of what the nodes do at intervals. */
static bool
at_rest(struct cl *cl, int64_t peace_us, char why[256])
{
	if (cl->at_rest || cl->sim->now_us < cl->look_us)
		return cl->at_rest;
	cl->look_us = cl->sim->now_us + 73 * MS;
	return cl->at_rest = all_done(cl, peace_us, why);
}

static void
start_clients(struct cl *cl)
{
	cl_share_start(cl);
	for (uint32_t i = 0; i < cl->plan.producers; i++)
		cl_producer_start(cl, i);
	for (uint32_t i = 0; i < cl->plan.consumers; i++)
		cl_consumer_start(cl, i);
	for (uint32_t i = 0; i < cl->plan.groups; i++)
		cl_group_start(cl, i);
	cl_again_start(cl);
	cl_delete_start(cl);
	cl_rights_start(cl);
	for (uint32_t i = 0; i < cl->plan.tills; i++)
		cl_till_start(cl, i);
	cl_both_start(cl);
	for (uint32_t i = 0; i < cl->plan.members; i++)
		cl_member_start(cl, i);
	for (uint32_t i = 0; i < cl->plan.readers; i++)
		cl_reader_start(cl, i);
	for (uint32_t i = 0; i < cl->plan.threads; i++)
		cl_thread_start(cl, i);
	for (uint32_t i = 0; i < cl->plan.tids; i++)
		cl_txn_start(cl, i);
	cl_keyed_start(cl);
}

static void
play(struct cl *cl)
{
	char why[256] = "";

	cl_plan(cl);
	cl_racks_plan(cl);
	cl_moves_plan(cl);
	cl_ambush_plan(cl);
	cl_snapshots_plan(cl);
	soak_plan(cl);
	cl_build(cl);
	cl_moves_build(cl);
	cl_boot(cl);
	(void)!until(cl, SECOND, false);
	cl_racks_await_brokers(cl);
	cl_admin_topics(cl);
	if (!until(cl, 60 * SECOND, all_made(cl))) {
		cl_fail(cl, "the topics cannot be made within a minute of peace");
		return;
	}
	cl_share_prepare(cl);
	if (!until(cl, 60 * SECOND, cl_share_prepared(cl))) {
		cl_fail(cl, "the share group cannot be configured within a minute of peace");
		return;
	}
	start_clients(cl);
	cl->producing = true;
	(void)!until(cl, SECOND, false);
	if (cl->plan.producers > 0 && cl->producer[0].id < 0) /* under faults, it might never get its ID */
		(void)!until(cl, 10 * SECOND, cl->producer[0].id >= 0);
	soak_play(cl);
	cl_progress_slow_phase(cl);
	cl_outage_play(cl);
	cl_hang_play(cl);
	cl_racks_play(cl);
	cl_moves_begin(cl);
	cl_admin_start(cl);
	cl_chaos_start(cl);
	cl_config_start(cl);
	cl_clocks_start(cl);
	cl_babble_start(cl);
	po_start(cl);
	cl->stalls->faults_end_us = cl->sim->now_us + cl->plan.chaos_us;
	(void)!until(cl, cl->plan.chaos_us + 20 * SECOND, cl->sim->now_us >= cl->stalls->faults_end_us);
	cl_progress_heal(cl);
	cl_moves_finish(cl);
	cl->healed_us = cl->sim->now_us;
	(void)!until(cl, 2 * SECOND, false);
	cl->producing = false;
	int64_t peace_us = cl->sim->now_us;
	if (!until(cl, 60 * SECOND, at_rest(cl, peace_us, why)) && cl->failure[0] == 0) {
		(void)all_done(cl, peace_us, why);
		cl_fail(cl, "it does not converge: %s", why);
	}
	if (cl->failure[0] == 0)
		cl_watch(cl);
	if (cl->failure[0] == 0)
		cl_verify(cl);
	if (cl->failure[0] == 0)
		cl_share_verify(cl);
	for (int s = 0; cl->failure[0] == 0 && !cl_departed_gone(cl, why); s++)
		if (s == 30)
			cl_fail(cl, "a replica that has left its broker is not deleted: %s", why);
		else
			(void)!until(cl, SECOND, false);
	print_asked(cl);
	soak_verify(cl);
}

struct result {
	uint64_t digest, events;
	char failure[512];
	uint32_t ops, acked, lives, extras;
	uint64_t reads;
	int64_t us, healed_us, pause_us;
};

static void
run(uint64_t seed, enum cl_bug bug, struct result *r)
{
	struct cl *cl = rk_new(struct cl);
	struct sim sim;
	struct sim_net net;

	cl->sim = &sim;
	cl->net = &net;
	seed_now = seed;
	lines = 0;
	cl_bug_plant(cl, bug);
	prepare(cl, seed);
	if (cl_mirror)
		mi_play(cl);
	else if (cl_tier)
		ti_play(cl);
	else
		play(cl);
	*r = (struct result){ .digest = cl->failure[0] == 0 ? cl->sim->digest | 1 : 0, .events = cl->sim->events,
		.ops = cl->ops, .acked = cl->acked, .lives = cl->lives, .reads = cl->reads, .us = cl->sim->now_us,
		.healed_us = cl->healed_us, .pause_us = cl->pause_us };
	snprintf(r->failure, sizeof r->failure, "%s", cl->failure);
	for (uint32_t i = 0; i < cl->extras; i++)
		r->extras += cl->extra[i].made;
	cl_shut_down(cl);
	mi_shut_down();
	ti_shut_down();
	sim_end(&sim); /* what waits hears that it is lost: its owners are still there */
	cl_running = NULL;
	mi_release();
	ti_release();
	cl_release(cl);
	sim_scratch_clear();
	rk_say_to(NULL, NULL, RK_INFO);
	cl_bug_plant(NULL, CL_NO_BUG);
	rk_mem_put(cl);
}

static int
seeds(uint64_t from, uint64_t to, bool quiet, bool once, enum cl_bug bug)
{
	struct result a, b;
	int bad = 0;

	for (uint64_t s = from; s <= to; s++) {
		run(s, bug, &a);
		b = a;
		if (a.digest != 0 && !once)
			run(s, bug, &b);
		if (a.digest == 0) {
			if (!quiet && !cl_trace_all)
				print_last();
			printf("seed %" PRIu64 " fails: %s\n", s, a.failure);
			bad = 1;
		} else if (a.digest != b.digest) {
			printf("seed %" PRIu64 " gives two digests: %016" PRIx64 " %016" PRIx64 " %s\n", s, a.digest, b.digest, b.failure);
			bad = 1;
		} else if (!quiet) {
			printf("seed %" PRIu64 " batches %u acknowledged %u read %" PRIu64 " lives %u topics %u events %" PRIu64
			    " seconds %" PRId64 " settled in %.1f pause %.1f digest %016" PRIx64 "\n", s, a.ops, a.acked, a.reads,
			    a.lives, a.extras, a.events, a.us / SECOND, (double)(a.us - a.healed_us) / SECOND,
			    (double)a.pause_us / SECOND, a.digest);
		}
		fflush(stdout);
	}
	return bad;
}

/* --- modes */

static const struct mode {
	const char *flag;
	bool *on;
} modes[] = {
	{ "--single", &cl_single }, { "--quorum", &cl_quorum }, { "--both", &cl_both }, { "--streams", &cl_streams },
	{ "--share", &cl_shares }, { "--rights", &cl_rights_always }, { "--lose", &cl_lose }, { "--storage", &cl_storage },
	{ "--segments", &cl_segments },
	{ "--babble", &cl_babble_only }, { "--outage", &cl_outage }, { "--page-cache", &page_cache_only },
	{ "--mirror", &cl_mirror }, { "--tier", &cl_tier }, { "--policy", &cl_policy }, { "--racks", &cl_racks },
	{ "--tenants", &cl_tenants }, { "--state", &cl_state }, { "--aim", &cl_aim }, { "--hang", &cl_hang },
	{ "--small", &sim_small }, { "--soak", &cl_soak }, { "--clocks", &cl_clocks }, { "--impaired", &cl_impaired },
	{ "--snapshots", &cl_snapshots }, { "--moves", &cl_moves },
};

/* Turns on the modes that the text names, and turns off the others. */
static void
set_modes(const char *flags)
{
	for (const struct mode *m = modes; m < modes + rk_countof(modes); m++)
		*m->on = strstr(flags, m->flag) != NULL;
}

static bool
add_mode(const char *flag)
{
	for (const struct mode *m = modes; m < modes + rk_countof(modes); m++)
		if (strcmp(flag, m->flag) == 0)
			return *m->on = true;
	return false;
}

/* --- what make check runs */

/* Any other failure does not count: it proves nothing about the check that is meant to see this bug.
 * The seed runs in a child process, because a planted bug may also end in an assertion. */
static bool
finds(enum cl_bug bug, uint64_t seed)
{
	enum { NOT_FOUND = 3 }; /* a sanitizer exits with 1 */
	const struct cl_bug_row *row = cl_bug_row(bug);
	struct result r;
	int status;

	fflush(stdout);
	pid_t child = fork();
	rk_assert(child >= 0);
	if (child > 0) {
		pid_t ended = waitpid(child, &status, 0);
		rk_assert(ended == child);
		rk_assert(status == 0 || (WIFEXITED(status) ? WEXITSTATUS(status) == NOT_FOUND : WTERMSIG(status) == SIGABRT));
		return status == 0;
	}
	run(seed, bug, &r);
	bool found = strstr(r.failure, row->message) != NULL;
	if (found)
		printf("planted bug %d (%s) falls to seed %" PRIu64 ": %s\n", bug, row->name, seed, r.failure);
	fflush(stdout);
	_exit(found ? 0 : NOT_FOUND);
}

static int
search(enum cl_bug bug)
{
	const struct cl_bug_row *row = cl_bug_row(bug);

	set_modes(row->flags);
	for (uint64_t i = 0; i < SEARCH_SEEDS; i++)
		if (finds(bug, row->seed + i * row->step))
			return 0;
	printf("planted bug %d (%s) is not found in %d seeds from %" PRIu64 "\n", bug, row->name, SEARCH_SEEDS, row->seed);
	return 1;
}

static int
alone(void)
{
	static const struct {
		const char *flags;
		uint64_t count;
	} twice[] = { { "--snapshots", 4 }, { "--quorum", 20 }, { "", 10 }, { "--share", 4 }, { "--storage", 4 },
		{ "--babble", 4 }, { "--mirror", 6 }, { "--tier", 6 }, { "--policy", 4 }, { "--racks", 3 }, { "--hang", 3 },
		{ "--rights --tenants", 3 }, { "--moves", 2 } };
	int bad = 0;

	for (uint32_t i = 0; i < rk_countof(twice); i++) {
		set_modes(twice[i].flags);
		bad |= seeds(1, twice[i].count, true, false, CL_NO_BUG);
	}
	for (enum cl_bug b = 1; b < CL_BUGS; b++)
		bad |= search(b);
	return bad;
}

static int
usage(void)
{
	fprintf(stderr, "usage: cluster_sim [--seeds A-B]");
	for (const struct mode *m = modes; m < modes + rk_countof(modes); m++)
		fprintf(stderr, " [%s]", m->flag);
	fprintf(stderr, " [--factor N] [--once] [--say] [--trace] [--quiet] [--bug N]\n");
	return 2;
}

int
main(int argc, char **argv)
{
	uint64_t from = 0, to = 0;
	bool quiet = false, once = false;
	enum cl_bug bug = CL_NO_BUG;

	signal(SIGABRT, dies);
	signal(SIGSEGV, dies);
	/* Each seed would give its heap back to the kernel, and the next one would fault it in again. */
	mallopt(M_TRIM_THRESHOLD, 1 << 30);
	mallopt(M_MMAP_THRESHOLD, 1 << 25);
	for (int i = 1; i < argc; i++) {
		if (strcmp(argv[i], "--say") == 0)
			cl_say_all = true;
		else if (strcmp(argv[i], "--trace") == 0)
			cl_trace_all = true;
		else if (strcmp(argv[i], "--factor") == 0 && i + 1 < argc)
			cl_factor = (int)strtol(argv[++i], NULL, 10);
		else if (strcmp(argv[i], "--once") == 0)
			once = true;
		else if (strcmp(argv[i], "--quiet") == 0)
			quiet = true;
		else if (strcmp(argv[i], "--seeds") == 0 && i + 1 < argc)
			sim_seeds(argv[++i], &from, &to);
		else if (strcmp(argv[i], "--bug") == 0 && i + 1 < argc)
			bug = (enum cl_bug)strtol(argv[++i], NULL, 10);
		else if (!add_mode(argv[i]))
			return usage();
	}
	if ((unsigned)bug >= CL_BUGS)
		return usage();
	if (to == 0)
		return bug == CL_NO_BUG ? alone() : search(bug);
	int bad = seeds(from, to, quiet, once, bug);
	if (cl_mirror)
		mi_print_coverage();
	if (cl_tier)
		ti_print_coverage();
	bad |= !cl_load_report();
	return bad;
}
