/* mi_setup.c - each seed's two clusters and its scenario, and the coverage counts. See mirror.h. */
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/tier/tier.h"

struct mi mi;
static struct {
	uint64_t events, runs;
} total[MI_COVERS];

static void
plan_scenario(struct mi_plan *p)
{
	p->topics = (uint32_t)cl_one_of(mi.site[0].cl, 1, 2, mi_percent(30) ? MI_TOPICS : 1);
	p->fails_back = mi_percent(35);
	p->stops = p->fails_back + mi_percent(88);
	p->prefix = !p->fails_back && mi_percent(35);
	p->late_topic = p->topics > 1 && mi_percent(50);
	p->adopts = mi_percent(35);
	p->races = p->adopts && p->topics > 1 && mi_percent(90);
	p->transactions = mi_percent(60);
	p->deletes = mi_percent(25);
	p->compacts = mi_percent(25);
	p->pauses = mi_percent(30);
	p->unclean = mi_percent(25);
	p->deletes |= p->unclean && mi_percent(30);
	p->fuzzes = mi_percent(6);
	mi_scope_plan(p);
	p->churn = mi_percent(20);
	p->follows_start = mi_percent(60);
	p->follows_unclean = p->unclean && mi_percent(25);
	p->link_faults = mi_percent(50);
	p->outages = mi_percent(15);
	p->stop_crashes = mi_percent(65);
	mi_offload_plan(p);
	mi_switch_plan(p);
	p->expires = !p->starts_late && mi_percent(15);
}

static void
plan_layout(struct cl_plan *p, bool source)
{
	static const struct {
		uint32_t controllers, brokers; /* no brokers: combined nodes */
	} layouts[] = { { 1, 0 }, { 1, 2 }, { 1, 2 }, { 1, 2 }, { 1, 3 }, { 1, 3 }, { 3, 0 }, { 3, 0 }, { 3, 0 }, { 3, 2 } };
	int64_t which = source && mi_percent(mi.plan.fails_back ? 30 : 55) ? 0 : sim_below(mi.sim, rk_countof(layouts));
	bool unclean = source && mi.plan.unclean; /* one broker must commit records without the other */

	which = unclean || (mi.plan.offloads && which == 0) ? 1 : which;
	p->controllers = layouts[which].controllers;
	p->combined = layouts[which].brokers == 0;
	p->brokers = p->combined ? p->controllers : layouts[which].brokers;
	p->factor = (int16_t)(p->brokers == 3 && mi_percent(30) ? 2 : p->brokers);
	p->min_isr = unclean ? 1 : rk_min(p->min_isr, p->factor);
	p->voters = p->controllers > 1 ? p->voters : 0;
}

/* Faults and timeouts are those of an ordinary seed. write.caching is mirrored, so both clusters must expect it. */
static void
plan_cluster(struct cl *cl, const struct cl_plan *source)
{
	struct cl_plan *p = &cl->plan;

	do {
		*p = (struct cl_plan){ 0 };
		cl->seed = sim_random(mi.sim) >> 32;
		cl_plan(cl);
	} while (source != NULL && (p->caching != source->caching || p->switches != source->switches));
	cl_plan_no_clients(p);
	plan_layout(p, source == NULL);
	p->topics = mi.plan.topics;
	p->parts = source != NULL ? source->parts : (uint32_t)cl_one_of(cl, 1, 2, p->topics == 1 ? MI_PARTS - 2 : 1);
	p->txn_level = 2;
	p->compacts = false;
	p->babbles = mi.plan.fuzzes;
	p->admin /= 3;
	p->config_gap_us *= 2;
	p->jbod &= source != NULL || mi_percent(50);
	p->gap_us = cl_one_of(cl, 2 * SECOND, 4 * SECOND, 8 * SECOND);
	if (p->min_isr == 1)
		p->fault[CL_LOSE] = 0;
	p->fault[CL_DAMAGE] = !p->caching && mi_percent(50) ? 10 : 0;
	/* A damaged batch must be repaired, so nothing else may remove it. */
	if (p->min_isr == 1 || p->factor < (int16_t)p->brokers || mi.plan.deletes || mi.plan.compacts || mi.plan.unclean
	    || mi.plan.fails_back)
		p->fault[CL_DAMAGE] = 0;
	if (mi.plan.compacts || p->fault[CL_DAMAGE] > 0 || cl_tier)
		p->segment_bytes = 1024;
}

static void
build_site(struct mi_site *s)
{
	struct cl *cl = s->cl;
	const char **line = s->settings;

	*line++ = "log.segment.bytes=1048576"; /* preallocate is mirrored */
	*line++ = "mirror.metadata.refresh.interval.ms=2000";
	if (mi.plan.compacts || mi.plan.expires)
		*line++ = "log.cleaner.backoff.ms=500";
	if (mi.plan.expires) {
		*line++ = "log.initial.task.delay.ms=1000";
		*line++ = "log.retention.check.interval.ms=500";
	}
	if (mi.plan.acls) {
		*line++ = "authorizer.class.name=" CONF_AUTHORIZER;
		*line++ = "super.users=User:ANONYMOUS;User:node";
	}
	cl->settings = s->settings;
	cl->on_round = mi_observe;
	cl->may_drop = mi_may_drop;
	cl_build(cl);
	cl->topic[mi.plan.topics - 1].compacted = mi.plan.compacts;
	for (uint32_t t = 0; t < MI_TOPICS; t++) {
		if (s->index == 1 && mi.plan.prefix)
			snprintf(cl->topic[t].name, sizeof cl->topic[t].name, "a.t%u", t);
		for (int32_t i = 0; i < MI_PARTS; i++) {
			struct mi_log *l = &s->log[t][i];
			*l = (struct mi_log){ .site = s, .peer = &s->peer->log[t][i], .part = &cl->topic[t].part[i], .topic = t,
				.epoch = -1, .cut_epoch = -1, .offset = { .sent = -1, .acked = -1, .floor = -1, .read = -1 } };
			snprintf(l->name, sizeof l->name, "%.2s%.8s-%d", cl->label, cl->topic[t].name, i);
		}
	}
	s->group_coordinator = s->mirror_coordinator = -1;
	cl_client_init(cl, &cl->admin, CL_CLIENT_PLACE + 7);
	cl_client_init(cl, &s->operator, CL_CLIENT_PLACE + 7);
	cl_client_init(cl, &s->deleter, CL_CLIENT_PLACE + 7);
	if (cl_tier && s->index == 1)
		ti_mirror_start(cl);
	cl_boot(cl);
}

void
mi_set_up(struct cl *a)
{
	struct cl *b = a->peer = rk_new(struct cl);
	const struct mi_plan *p = &mi.plan;

	a->label = "A ";
	b->label = "B ";
	b->sim = mi.sim = a->sim;
	b->net = a->net;
	b->peer = a;
	b->cluster_id = "BBBBBBBBBBBBBBBBBBBBBQ";
	b->place = CL_PEER_PLACE;
	memcpy(b->root, a->root, sizeof b->root);
	rk_arena_init(&mi.arena, SIZE_MAX);
	rk_arena_init(&mi.response, SIZE_MAX);
	mi.race_us = INT64_MAX;
	for (uint32_t i = 0; i < MI_SITES; i++) {
		mi.site[i].cl = i == 0 ? a : b;
		mi.site[i].peer = &mi.site[1 - i];
		mi.site[i].index = i;
	}
	plan_scenario(&mi.plan);
	plan_cluster(a, NULL);
	plan_cluster(b, &a->plan);
	cl_tell(a, "scenario: stops %u fail-back %d adopts %d races %d transactions %d deletes %d compacts %d unclean %d "
	    "follows-start %d follows-unclean %d", p->stops, p->fails_back, p->adopts, p->races, p->transactions, p->deletes,
	    p->compacts, p->unclean, p->follows_start, p->follows_unclean);
	build_site(&mi.site[0]);
	build_site(&mi.site[1]);
	mi.covered[MI_RUN] = 1;
	mi.covered[MI_PREFIX] = p->prefix;
}

void
mi_shut_down(void)
{
	if (mi.sim == NULL)
		return;
	for (struct mi_site *s = mi.site; s < mi.site + MI_SITES; s++) {
		for (uint32_t i = 0; i < MI_PRODUCERS; i++)
			cl_client_free(&s->producer[i].client);
		cl_client_free(&s->consumer);
		cl_client_free(&s->group);
		cl_client_free(&s->operator);
		cl_client_free(&s->deleter);
	}
	cl_shut_down(mi.site[1].cl);
}

void
mi_release(void)
{
	if (mi.sim == NULL)
		return;
	for (enum mi_cover c = 0; c < MI_COVERS; c++) {
		total[c].events += mi.covered[c];
		total[c].runs += mi.covered[c] > 0;
	}
	for (struct mi_site *s = mi.site; s < mi.site + MI_SITES; s++)
		mi_each_log(l, s) {
			rk_mem_put(l->path);
			sim_known_free(&l->offset.unsure);
		}
	cl_release(mi.site[1].cl);
	rk_mem_put(mi.site[1].cl);
	rk_mem_put(mi.objects);
	sim_known_free(&mi.index);
	rk_arena_free(&mi.arena);
	rk_arena_free(&mi.response);
	memset(&mi, 0, sizeof mi);
}

void
mi_print_coverage(void)
{
	static const char *const texts[MI_COVERS] = {
#define COVER(name, text) text,
#include "tests/sim/mirror/coverage.tbl"
#undef COVER
	};

	printf("%10s %8s  coverage\n", "count", "in runs");
	for (enum mi_cover c = 0; c < MI_COVERS; c++)
		printf("%10" PRIu64 " %8" PRIu64 "  %s\n", total[c].events, total[c].runs, texts[c]);
}

/* --- for the clients */

struct mi_log *
mi_next_log(struct mi_site *s, struct mi_log *l)
{
	uint32_t next = l == NULL ? 0 : l->topic * MI_PARTS + (uint32_t)l->part->index + 1;

	return next < mi.plan.topics * MI_PARTS ? &s->log[next / MI_PARTS][next % MI_PARTS] : NULL;
}

struct mi_log *
mi_some_log(struct mi_site *s)
{
	int64_t t = sim_below(mi.sim, mi.plan.topics);

	return s->cl->topic[t].parts == 0 ? NULL : &s->log[t][sim_below(mi.sim, s->cl->topic[t].parts)];
}

int32_t
mi_leader(struct cl_client *c, const struct mi_log *l)
{
	int32_t id = c->at[l->topic][l->part->index].leader;

	if (id < 1)
		cl_metadata(c);
	return id < 1 ? -1 : id - 1;
}
