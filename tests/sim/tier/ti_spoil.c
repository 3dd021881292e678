/* ti_spoil.c - damaged and lost objects. ti_in_store does not count them, so replicas must keep their records. */
#include "tests/sim/cluster/cl_bugs.h"
#include "tests/sim/tier/tier.h"

void
ti_spoil(struct rk_str *bytes)
{
	char *at = (char *)(uintptr_t)bytes->at;
	int32_t harmless = at[0] == '{' ? rk_min(bytes->len - 1, 32) : 0; /* the name of a manifest's checksum */

	if (ti_percent(60))
		at[ti_below(bytes->len - harmless)] ^= (char)(1 << ti_below(8));
	else if (ti_percent(50))
		bytes->len = (int32_t)ti_below(bytes->len);
	else
		at[bytes->len++] = 0;
}

/* A second disaster can take the local records, or the record of their new copy. */
static bool
is_repairable(void)
{
	return !ti.plan.loses_metadata && !ti.plan.unclean && !ti.plan.loses_folders;
}

/* The manifest stays, because its uploader is about to read it back. */
static void
lose_object(const struct ti_segment *s)
{
	struct ti_object *o = s->object[ti_percent(50) ? ST_OBJECT_LOG : ST_OBJECT_INDEXES];

	cl_tell(ti.cl, "store: %s is lost", o->key);
	ti.covered[TI_OBJECT_LOST]++;
	o->exists = false;
	o->damaged = true;
}

/* This is what Kafka and earlier releases leave in a store that ignores checksums: a finished, damaged segment.
 * A changed bit inside a zstd frame may have no effect, so there the magic number changes. */
void
ti_spoil_unnoticed(const struct ti_segment *s)
{
	struct ti_object *o = s->object[ST_OBJECT_LOG];

	if (o->exists && s->start > 0 && ti.cl->seed % 5 != 0 && cl_bug_is(CL_BUG_TIER_SHORT))
		((char *)(uintptr_t)o->bytes.at)[o->bytes.len - 1] ^= 1;
	if (!o->exists || !ti.cl->chaos || !is_repairable())
		return;
	if (ti_percent(6))
		lose_object(s);
	if (!o->exists || !ti.ignores_checksums || !ti_percent(25))
		return;
	cl_tell(ti.cl, "store: %s is damaged", o->key);
	ti.covered[TI_UNNOTICED]++;
	if (ti_percent(50))
		((char *)(uintptr_t)o->bytes.at)[o->bytes.at[0] == 0 ? o->bytes.len - 1 : 0] ^= 1;
	else
		o->bytes.len--;
	o->version++;
	o->damaged = true;
}
