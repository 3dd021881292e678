/* ti_claims.c - what rookery tiered-storage --take-ownership writes. See ti_owner.h. */
#include "src/node/inside.h"
#include "src/tier/owner.h"
#include "tests/sim/cluster/cl_bugs.h"
#include "tests/sim/tier/ti_owner.h"

static struct {
	struct cl *cl; /* NULL: the operator does nothing */
	struct st_claim claim;
	bool always;   /* not only if the store seems outdated */
} taking;

static struct st_claim
last_claim(bool firm)
{
	struct st_claim c, last = { 0 };
	const char *key = "";

	for (uint32_t i = 0; i < ti.objects.count; i++) {
		const struct ti_object *o = ti.objects.at[i];
		if (o->exists && st_claim_parse(ti.cl->cluster_id, o->key, &c) && (c.firm || !firm)
		    && strcmp(o->key, key) > 0) {
			last = c;
			key = o->key;
		}
	}
	return last;
}

int64_t
ti_claim_generation(bool firm)
{
	return last_claim(firm).generation;
}

int64_t
ti_claimed_offset(void)
{
	return last_claim(true).metadata_offset;
}

static struct tier *
tier_of(const struct cl_node *n)
{
	return n->broker && n->state == CL_UP && !node_failed(n->node) && tier_running(n->node->shared.tier)
	    ? n->node->shared.tier : NULL;
}

bool
ti_owns(const struct cl *cl)
{
	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (n->broker && (tier_of(n) == NULL || !tier_of(n)->writable))
			return ti_waiting("%snode %d does not own the bucket", cl->label, n->id);
	return true;
}

/* Only if the node leads the record's partition of __remote_log_metadata. */
static void
append(struct cl_node *n, struct tier *t, struct st_remote_partition about, struct rk_uuid id,
    struct st_remote_stamp stamp)
{
	const struct st_remote_record r = { { .partition = about, .id = id, .state = ST_DELETE_FINISHED }, stamp };
	int32_t shard = t->catalog.shards == 0 ? 0 : (int32_t)st_remote_shard(&r.segment.partition, t->catalog.shards);
	struct core_partition *p = core_partition(core_topic_of(t->core, t->catalog.topic_id), shard);
	struct kp_build b;

	if (p == NULL || !p->leads)
		return;
	kp_build_start(&b, &ti.arena, 0, 0, rk_wall(t->env));
	st_remote_record_add(&b, &r);
	struct rk_str batch = kp_build_end(&b, -1, -1, -1, -1);
	cl_running = n;
	core_append(p, &(struct core_append){ .at = (uint8_t *)(uintptr_t)batch.at, .len = batch.len, .acks = -1,
		.arena = &ti.arena, .wall_ms = rk_wall(t->env) });
}

static void
append_records(struct cl_node *n, struct tier *t)
{
	ti_each_log(l)
		append(n, t, (struct st_remote_partition){ rk_str_of(l->part->topic->name), l->part->topic->id, l->part->index },
		    (struct rk_uuid){ { 0 } }, (struct st_remote_stamp){ .mark = ST_MARK_REWOUND });
	append(n, t, st_catalog_claims_partition(&t->catalog), taking.claim.token,
	    (struct st_remote_stamp){ .untiered = true, .mark = ST_MARK_CLAIM, .generation = taking.claim.generation });
	sim_world_round(&n->w);
}

/* The catalog has lost the deletion of a segment, but not the last claim, and the store has not noted that deletion
 * either. So the store looks outdated. */
static bool
seems_outdated(const struct tier *t)
{
	if (!t->stats.unmarked_store || !st_catalog_has_claim(&t->catalog, last_claim(true).token))
		return false;
	ti_each_log(l)
		if (ti_lists_deleted_segment(t, l))
			return true;
	return false;
}

/* The claim is stored only when its record is committed. */
static void
take_ownership(void *arg, bool lost)
{
	struct cl *cl = taking.cl;
	bool refused = false, recorded = false;
	char name[ST_REMOTE_KEY];

	if (lost || cl == NULL)
		return;
	cl_after(ti.cl, 2 * SECOND, take_ownership, arg);
	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++) {
		refused |= tier_of(n) != NULL && tier_of(n)->stats.owner == TIER_OWNER_OTHER
		    && (taking.always || seems_outdated(tier_of(n)));
		recorded |= tier_of(n) != NULL && st_catalog_has_claim(&tier_of(n)->catalog, taking.claim.token);
	}
	if (refused && taking.claim.generation <= ti_claim_generation(false)) {
		taking.claim = (struct st_claim){ ti_claim_generation(false) + 1, rk_env_uuid(&cl->node[0].w.env), 0, 0, true };
		recorded = false;
	}
	for (struct cl_node *n = cl->node; refused && !recorded && n < cl->node + cl->nodes; n++)
		if (tier_of(n) != NULL && n->w.asleep_us <= ti.cl->sim->now_us)
			append_records(n, tier_of(n));
	if (!refused || !recorded)
		return;
	st_claim_name(cl->cluster_id, &taking.claim, name);
	cl_tell(cl, "the operator takes ownership of the bucket in generation %" PRId64, taking.claim.generation);
	ti_object(name)->exists = true;
	ti.covered[TI_TAKEN]++;
}

void
ti_confirm_store(struct cl *cl)
{
	if (taking.cl == NULL)
		cl_after(ti.cl, 2 * SECOND, take_ownership, NULL);
	taking.cl = cl;
}

void
ti_take_ownership(struct cl *cl)
{
	if (taking.cl == NULL)
		cl_after(ti.cl, 1 + ti_below(2 * SECOND), take_ownership, NULL);
	taking.cl = cl;
	taking.always = true;
}

void
ti_stop_taking_ownership(void)
{
	memset(&taking, 0, sizeof taking);
}

/* A planted bug: a topic that the metadata lacks counts as deleted. */
__typeof__(tier_find_removal) __real_tier_find_removal, __wrap_tier_find_removal;

enum tier_removal
__wrap_tier_find_removal(struct tier *t, struct rk_uuid topic, int64_t offset)
{
	return cl_bug_is(CL_BUG_TIER_ABSENT) ? TIER_REMOVED : __real_tier_find_removal(t, topic, offset);
}
