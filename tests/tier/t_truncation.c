/* t_truncation.c - a mirror's recorded truncation that needs records from a missing store. */
#include "src/core/replication/mirror.h"
#include "src/core/replication/truncation.h"
#include "src/tier/inside.h"
#include "storage/tiered/tiered.h"
#include "tests/core/core_help.h"

enum { RECORDS = 5, END = 4 * RECORDS, PATIENCE_MS = 60000 };

/* --- What src/tier/rebuild/rewind.c needs: a store that has no segment. */
static struct tier tier;
static struct tier_replica replica;

#pragma GCC diagnostic ignored "-Wunused-parameter"
void
tier_schedule(struct tier_replica *r)
{
}

bool
tier_sync(struct tier_replica *r)
{
	return true;
}

bool
tier_slot_take(struct tier_replica *r, enum tier_slot slot)
{
	return true;
}

void
tier_slot_release(struct tier *t, enum tier_slot slot)
{
}

void
tier_count(struct tier *t, struct tier_replica *r, enum tier_activity activity, bool ok, uint64_t bytes)
{
}

void
tier_report(struct tier *t, struct tier_replica *r, enum rk_object_cause cause, const char *fmt, ...)
{
}

void
tier_rebuild_ask(struct tier_replica *r)
{
}

void
tier_rebuild_cancel(struct tier_replica *r)
{
}

struct tier_replay *
tier_replay(struct tier_replica *r, const struct st_epochs *e, int64_t start, int64_t end, st_remote_done *done,
    void *arg)
{
	return NULL;
}

void
tier_replay_cancel(struct tier_replay **replay)
{
}

static void
attach_store(struct core_partition *p)
{
	tier = (struct tier){ .env = b.core->env, .hooks.prepare_rewind = tier_rewind_prepare };
	replica = (struct tier_replica){ .tier = &tier, .at = p };
	core_tiering_attach(b.core, &tier.hooks);
	p->tier = &replica;
}

static void
detach_store(struct core_partition *p)
{
	tier_rewind_cancel(&replica);
	core_tiering_attach(b.core, NULL);
	p->tier = NULL;
}

static void
fail_a_read(void)
{
	tier.probes += 2;
	pass(1000);
	tier_rewind(&replica);
}

/* --- Cases */

/* The first two of four batches are remote. */
static void
begin(void)
{
	broker_begin();
	topic_is("t", 1, 1);
	struct core_partition *p = part("t", 0);
	for (int i = 0; i < 4; i++) {
		if (i == 2)
			st_log_roll_active(p->log);
		ck_assert_int_eq(put(p, batch_of(RECORDS, b.w.wall_ms)).err, RK_OK);
		settle();
	}
	p->topic->rules.tiered = true;
	for (int tries = 0; !st_log_delete_first(p->log); tries++) {
		ck_assert_int_lt(tries, 10);
		settle();
	}
	core_mirror_set(p->topic, &(struct meta_mirror_topic){ .state = META_MIRROR_MIRRORING });
}

static void
record_truncation(const struct core_partition *p, int64_t offset)
{
	struct kp_partition_record r;
	struct meta_view view;

	meta_view_begin(b.core->image, &view);
	ck_assert(meta_partition(&view, p->topic->id, 0, &b.arena, &r));
	meta_view_end(&view);
	r.partition_epoch++;
	r.truncation_epoch = ++r.leader_epoch;
	r.truncation = KP_TRUNCATION_TAIL;
	r.truncation_offset = offset;
	committed(KP_PARTITION_RECORD, &r);
}

START_TEST(it_is_given_up_only_a_minute_after_a_stop)
{
	struct core_partition *p = part("t", 0);

	record_truncation(p, RECORDS);
	attach_store(p);
	fail_a_read();
	pass(2 * PATIENCE_MS);
	fail_a_read();
	pass(1000);
	ck_assert(core_truncation_hides(p));
	core_mirror_set(p->topic, &(struct meta_mirror_topic){ .state = META_MIRROR_STOPPED });
	pass(PATIENCE_MS - 1000);
	ck_assert(core_truncation_hides(p));
	pass(2000);
	settle();
	detach_store(p);
	ck_assert(!core_truncation_hides(p));
	ck_assert_int_eq(core_start(p), 0);
	ck_assert_int_eq(core_end(p), END + 1);

	/* The truncation stays in the metadata, but the next leader must not try it again. */
	core_mirror_set(p->topic, &(struct meta_mirror_topic){ .state = META_MIRROR_STOPPED });
	partition_is(1, 0, 1, (int32_t[]){ 1 }, 1, true);
	pass(1000);
	ck_assert(!core_truncation_hides(p));
	ck_assert_int_eq(core_end(p), END + 1);
}
END_TEST

START_TEST(giving_up_needs_proof_and_a_commit)
{
	struct core_partition *p = part("t", 0);

	record_truncation(p, RECORDS);
	core_mirror_set(p->topic, &(struct meta_mirror_topic){ .state = META_MIRROR_STOPPED });
	pass(2 * PATIENCE_MS);
	ck_assert(core_truncating(p));
	attach_store(p);
	fail_a_read();
	pass(2 * PATIENCE_MS);
	ck_assert(core_truncating(p));
	p->isr = 2; /* a follower that does not fetch */
	fail_a_read();
	pass(1000);
	settle();
	ck_assert(!core_truncating(p) && core_truncation_hides(p));
	p->isr = 1;
	core_advance(p);
	ck_assert(!core_truncation_hides(p));
	detach_store(p);
}
END_TEST

START_TEST(a_possible_one_is_applied_long_after_a_stop)
{
	struct core_partition *p = part("t", 0);

	core_mirror_set(p->topic, &(struct meta_mirror_topic){ .state = META_MIRROR_STOPPED });
	pass(2 * PATIENCE_MS);
	record_truncation(p, END - RECORDS);
	pass(1000);
	ck_assert(!core_truncation_hides(p));
	ck_assert_int_eq(core_end(p), END - RECORDS);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { it_is_given_up_only_a_minute_after_a_stop, giving_up_needs_proof_and_a_commit,
		a_possible_one_is_applied_long_after_a_stop };

	return broker_claims("tier_truncation", all, rk_countof(all), begin, broker_end);
}
