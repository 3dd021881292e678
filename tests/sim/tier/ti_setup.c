/* ti_setup.c - each seed's cluster and scenario, and the coverage counts. See tier.h. */
#include "src/tier/checkpoint.h"
#include "tests/sim/cluster/cl_ambush.h"
#include "tests/sim/tier/ti_owner.h"

struct ti ti;
static struct {
	uint64_t events, runs;
} total[TI_COVERS];

static void
plan_scenario(struct ti_plan *p, bool lossless)
{
	p->transactions = ti_percent(50);
	p->unclean = !lossless && (cl_aim || ti_percent(45));
	p->switches = !lossless && ti_percent(50);
	p->deletes = !lossless && ti_percent(20);
	p->drops_topics = !lossless && ti_percent(30);
	p->loses_metadata = !lossless && !p->drops_topics && ti_percent(35);
	p->loses_folders = !lossless && ti_percent(35);
	p->clones = !lossless && ti_percent(20);
	p->images = ti_percent(40);
	p->rolls_back = !lossless && !p->drops_topics && ti_percent(15);
	p->retention_ms = !lossless && ti_percent(15) ? 5000 + ti_below(10000) : -1;
	p->retention_bytes = !lossless && ti_percent(25) ? 3000 + ti_below(12000) : -1;
}

/* Faults and timeouts are those of an ordinary seed. The checks of share groups and of the scrub expect every record
 * to stay. */
static void
plan_cluster(struct cl *cl)
{
	struct cl_plan *p = &cl->plan;
	bool always_shares = cl_shares;

	cl_shares |= ti_percent(6);
	cl_plan(cl);
	cl_shares = always_shares;
	uint32_t workers = p->share.workers;
	cl_plan_no_clients(p);
	p->share.workers = workers;
	plan_scenario(&ti.plan, workers > 0 || p->fault[CL_DAMAGE] > 0);
	p->topics = 1 + ti_percent(15);
	p->parts = 1 + ti_percent(30);
	ti.plan.damages_only_replica = workers == 0 && p->fault[CL_DAMAGE] == 0 && p->topics * p->parts == 1 && !p->caching
	    && !ti.plan.transactions && ti_percent(40);
	p->txn_level = 2;
	p->compacts = false;
	p->admin /= 2;
	p->segment_bytes = cl_aim ? 4096 : (int32_t)cl_one_of(cl, 1024, 2000, 4096);
	p->chaos_us = ti.plan.unclean ? ti_below(5 * SECOND) : 5 * SECOND + ti_below(15 * SECOND);
	if (ti.plan.unclean) { /* one broker must be able to commit records alone */
		p->combined = false;
		p->controllers = 1;
		p->brokers = 2 + ti_percent(75);
		p->factor = (int16_t)p->brokers;
		p->min_isr = 1;
		p->voters = p->fault[CL_LOSE] = 0;
		p->session_ms = 2000;
		p->beat_ms = 500;
		p->gap_us *= 2;
	}
	if (p->factor == 3 && p->fault[CL_DAMAGE] == 0 && ti_percent(ti.plan.unclean ? 80 : 30))
		p->factor = 2; /* so that reassignments create replicas */
}

static void
set(const char *key, const char *value)
{
	uint32_t i = 0;

	while (ti.settings[i] != NULL)
		i++;
	rk_assert(i < TI_SETTINGS);
	ti.settings[i] = rk_arena_print(&ti.arena, "%s=%s%c", key, value, '\0').at;
}

static void
set_number(const char *key, int64_t value)
{
	char text[24];

	snprintf(text, sizeof text, "%" PRId64, value);
	set(key, text);
}

void
ti_configure_brokers(struct cl *cl)
{
	for (uint32_t i = 0; cl->settings != NULL && cl->settings[i] != NULL; i++)
		ti.settings[i] = cl->settings[i];
	set("remote.log.storage.system.enable", "true");
	set("rsm.config.storage.root", "/simulated");
	set("follower.fetch.last.tiered.offset.enable", ti_percent(30) ? "true" : "false");
	set("rsm.config.compression.enabled", ti_percent(15) ? "true" : "false");
	set_number("rsm.config.chunk.size", cl_one_of(cl, 300, 1000, 1 << 16));
	set_number("remote.log.manager.task.interval.ms", cl_one_of(cl, 300, 700, 1500));
	for (int i = 0; i < TI_POOLS; i++)
		set_number(ti_pool_keys[i], ti.threads[i] = cl_one_of(cl, 1, 10, 10));
	set_number("rookery.remote.cache.bytes", cl_one_of(cl, 3000, 20000, 1 << 20));
	set_number("rlmm.config.remote.log.metadata.topic.num.partitions", cl_one_of(cl, 1, 1, 2));
	set_number("rlmm.config.remote.log.metadata.topic.replication.factor", cl->plan.brokers);
	set_number("rlmm.config.remote.log.metadata.topic.min.isr", cl->plan.min_isr);
	ti.plan.delete_delay_ms = ti_percent(50) ? TI_DELETE_DELAY_MS : 0;
	set_number("rookery.remote.topic.delete.delay.ms", ti.plan.delete_delay_ms);
	set_number("log.index.interval.bytes", cl_one_of(cl, 100, 500, 4096));
	set_number("log.retention.check.interval.ms", 2000);
	set_number("log.initial.task.delay.ms", 1000);
	tier_block_bytes = (uint32_t)cl_one_of(cl, 600, 1500, 8000);
	tier_snapshot_records = (uint32_t)cl_one_of(cl, 3, 20, 1000);
	tier_checkpoint_ratio = (uint32_t)cl_one_of(cl, 2, 2, 4);
	cl->settings = ti.settings;
}

void
ti_set_up(struct cl *cl)
{
	const struct ti_plan *p = &ti.plan;

	ti.cl = cl;
	rk_arena_init(&ti.arena, SIZE_MAX);
	ti_bugs_reset();
	plan_cluster(cl);
	ti_configure_brokers(cl);
	cl->on_round = ti_observe;
	cl->off_disk = ti_off_disk;
	cl_build(cl);
	int64_t budget = ti_percent(25) ? cl_one_of(cl, 16 << 10, 16 << 20, 64 << 20) : 0;
	for (uint32_t i = 0; i < cl->nodes && budget > 0; i++)
		cl->node[i].w.env.budget = (struct rk_budget){ .limit = budget, .ceiling = INT32_MAX };
	for (uint32_t t = 0; t < TI_TOPICS; t++)
		for (int32_t i = 0; i < TI_PARTS; i++) {
			struct ti_log *l = &ti.log[t][i];
			*l = (struct ti_log){ .part = &cl->topic[t].part[i], .topic = t, .epoch = -1 };
			memset(l->high, -1, sizeof l->high);
			snprintf(l->name, sizeof l->name, "t%u-%d", t, i);
		}
	cl_tell(cl, "scenario: transactions %d unclean %d switches %d deletes %d retention %" PRId64 " ms %" PRId64 " bytes",
	    p->transactions, p->unclean, p->switches, p->deletes, p->retention_ms, p->retention_bytes);
	cl_client_init(cl, &ti.operator, CL_CLIENT_PLACE + 7);
	ti_store_start();
	cl_boot(cl);
	ti.covered[TI_RUN] = 1;
}

void
ti_shut_down(void)
{
	for (uint32_t i = 0; i < TI_PRODUCERS; i++)
		cl_client_free(&ti.producer[i].client);
	for (uint32_t i = 0; i < TI_READERS; i++)
		cl_client_free(&ti.reader[i].client);
	cl_client_free(&ti.operator);
	ti_clones_shut_down();
}

void
ti_release(void)
{
	if (ti.cl == NULL)
		return;
	for (enum ti_cover c = 0; c < TI_COVERS; c++) {
		total[c].events += ti.covered[c];
		total[c].runs += ti.covered[c] > 0;
	}
	for (uint32_t i = 0; i < TI_TOPICS * TI_PARTS; i++)
		rk_mem_put(ti.log[i / TI_PARTS][i % TI_PARTS].path);
	ti_clones_release();
	rk_mem_put(ti.objects.at);
	rk_mem_put(ti.batches.at);
	rk_mem_put(ti.catalogs.at);
	sim_known_free(&ti.catalogs.index);
	sim_known_free(&ti.objects.index);
	sim_known_free(&ti.batches.index);
	rk_arena_free(&ti.arena);
	memset(&ti, 0, sizeof ti);
}

void
ti_print_coverage(void)
{
	static const char *const texts[TI_COVERS] = {
#define COVER(name, text) text,
#include "tests/sim/tier/coverage.tbl"
#undef COVER
	};

	printf("%10s %8s  coverage\n", "count", "in runs");
	for (enum ti_cover c = 0; c < TI_COVERS; c++)
		if (!cl_mirror || total[c].events > 0) /* most counts come from the model */
			printf("%10" PRIu64 " %8" PRIu64 "  %s\n", total[c].events, total[c].runs, texts[c]);
}

/* --- lookups */

void
ti_table_add(struct ti_table *t, uint64_t key, void *entry)
{
	uint32_t i;

	if (!sim_known_find(&t->index, key, &i)) {
		sim_known_add(&t->index, key, i = t->count++);
		(void)rk_mem_room((void **)&t->at, i, &t->cap, sizeof entry);
	}
	t->at[i] = entry;
}

void *
ti_table_find(const struct ti_table *t, uint64_t key)
{
	uint32_t i;

	return sim_known_find(&t->index, key, &i) ? t->at[i] : NULL;
}

struct ti_log *
ti_next_log(struct ti_log *l)
{
	if (l == NULL)
		return ti.log[0];
	if (l->part->index + 1 < l->part->topic->parts)
		return l + 1;
	return l->topic + 1 < ti.cl->plan.topics ? ti.log[l->topic + 1] : NULL;
}

struct ti_log *
ti_some_log(void)
{
	int64_t t = ti_below(ti.cl->plan.topics);

	return &ti.log[t][ti_below(ti.cl->topic[t].parts)];
}

int32_t
ti_leader(struct cl_client *c, const struct ti_log *l)
{
	int32_t id = c->at[l->topic][l->part->index].leader;

	if (id < 1)
		cl_metadata(c);
	return id < 1 ? -1 : id - 1;
}
