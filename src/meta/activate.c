/* activate.c - what the active controller writes of its own accord. */
#include "base/say.h"
#include "src/meta/image.h"
#include "src/meta/min_isr.h"
#include "src/meta/mirror/store.h"
#include "src/meta/own_configs.h"

/* A new controller cannot tell whether the metadata was restored from a backup, and so lacks later allocations. The
 * random part keeps it apart from the controllers that made those. */
static void
skip_producer_ids(struct meta_plan *p)
{
	enum { GAP_MIN = 1 << 26, GAP_MAX = 1 << 30 };
	int64_t next = meta_next_producer_id(&p->view);

	if (meta_feature(&p->view, rk_lit("metadata.version")) > 0 && next <= INT64_MAX - GAP_MAX)
		p->image->first_producer_id = next + GAP_MIN + (int64_t)(rk_chance(p->env) % (GAP_MAX - GAP_MIN));
}

void
meta_activate(struct meta_plan *p)
{
	struct kp_abort_transaction_record r = { .reason = rk_lit("Controller failover") };

	rk_assert(p->view.txn != NULL);
	if (meta_transaction_open(p->view.txn))
		meta_plan_add(p, KP_ABORT_TRANSACTION_RECORD, &r);
	rk_assert(p->arena->over || !meta_transaction_open(p->view.txn));
	skip_producer_ids(p);
	meta_plan_own_configs(p);
	meta_mirror_plan_cleanup(p);
}

void
meta_no_op(struct meta_plan *p)
{
	struct kp_no_op_record r = { 0 };

	rk_assert(p->view.txn != NULL);
	meta_plan_add(p, KP_NO_OP_RECORD, &r);
}

/* --- the first records of a new cluster, from the checkpoint that the formatter wrote */

struct beginning {
	struct meta_plan *p;
	int16_t version, elr;
	bool min_isr;
};

static void
look(void *arg, int16_t type, int16_t version, const void *record, int64_t offset)
{
	struct beginning *b = arg;

	(void)version;
	(void)offset;
	if (type == KP_FEATURE_LEVEL_RECORD) {
		const struct kp_feature_level_record *f = record;
		if (rk_str_is(f->name, "metadata.version"))
			b->version = f->feature_level;
		if (rk_str_is(f->name, "eligible.leader.replicas.version"))
			b->elr = f->feature_level;
	}
	if (type == KP_CONFIG_RECORD) {
		const struct kp_config_record *c = record;
		b->min_isr |= c->resource_type == META_OF_BROKER && c->resource_name.len == 0 &&
		    rk_str_is(c->name, "min.insync.replicas");
	}
}

static void
replant(void *arg, int16_t type, int16_t version, const void *record, int64_t offset)
{
	struct beginning *b = arg;

	(void)version;
	(void)offset;
	meta_plan_add(b->p, type, record);
}

enum rk_err
meta_bootstrap(struct meta_plan *p, const uint8_t *checkpoint, uint32_t len)
{
	struct beginning b = { .p = p };
	struct kp_begin_transaction_record begin_r = { .name = rk_lit("Bootstrap records") };
	struct kp_end_transaction_record end_r = { 0 };
	enum rk_err err = meta_each(checkpoint, len, p->arena, look, &b);

	if (err != RK_OK)
		return err;
	if (b.version == 0)
		return RK_NOT_FOUND;
	if (b.version < meta_supported[0].min || b.version > meta_supported[0].max) {
		rk_say(RK_FATAL, "The directory was formatted for metadata.version level %d, but this release supports levels %d to "
		    "%d. Run a release that supports it. If the directory has no data yet, format it again with a supported "
		    "--release-version.", b.version, meta_supported[0].min, meta_supported[0].max);
		return RK_UNSUPPORTED_VERSION;
	}
	bool whole = b.version >= 13; /* before it there are no metadata transactions: one batch is atomic too */
	p->version = b.version;
	if (whole)
		meta_plan_add(p, KP_BEGIN_TRANSACTION_RECORD, &begin_r);
	err = meta_each(checkpoint, len, p->arena, replant, &b);
	if (b.elr > 0 && !b.min_isr)
		meta_plan_cluster_min_isr(p);
	if (whole)
		meta_plan_add(p, KP_END_TRANSACTION_RECORD, &end_r);
	return err;
}

void
meta_bootstrap_bare(struct meta_plan *p)
{
	struct kp_begin_transaction_record begin_r = { .name = rk_lit("Bootstrap records") };
	struct kp_end_transaction_record end_r = { 0 };
	struct kp_feature_level_record f = { rk_lit("metadata.version"), meta_supported[0].max };

	p->version = f.feature_level;
	meta_plan_add(p, KP_BEGIN_TRANSACTION_RECORD, &begin_r);
	meta_plan_add(p, KP_FEATURE_LEVEL_RECORD, &f);
	meta_plan_add(p, KP_END_TRANSACTION_RECORD, &end_r);
}
