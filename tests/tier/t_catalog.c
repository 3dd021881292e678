/* t_catalog.c - the records of __remote_log_metadata, the catalog that they build, and a replica's chain in it. */
#include "src/tier/inside.h"
#include "storage/remote/verify.h"
#include "tests/claim.h"

#define EPOCHS(...) \
	((struct st_epochs){ (struct kp_epoch[]){ __VA_ARGS__ }, \
	    sizeof(struct kp_epoch[]){ __VA_ARGS__ } / sizeof(struct kp_epoch), 0 })

static const struct st_remote_partition partition = { { "t", 1 }, { { 1 } }, 0 };
static struct st_catalog catalog;
static struct tier_chain chain;
static struct rk_arena arena;
static uint32_t ids;

static void
before(void)
{
	rk_arena_init(&arena, TIER_ARENA_MAX);
	st_catalog_reset(&catalog, (struct rk_uuid){ { 9 } }, 1);
}

static void
after(void)
{
	st_catalog_reset(&catalog, catalog.topic_id, 0);
	rk_mem_put(chain.link);
	chain = (struct tier_chain){ 0 };
	rk_arena_free(&arena);
}

static struct rk_str
batch_of(const struct st_remote_record *r)
{
	struct kp_build b;

	kp_build_start(&b, &arena, catalog.position[0].next, 0, 1);
	st_remote_record_add(&b, r);
	return kp_build_end(&b, 0, -1, -1, -1);
}

static void
record(struct st_remote_segment s, enum st_remote_state state, int64_t metadata_offset, bool untiered)
{
	s.state = state;
	struct st_remote_record r = { s, { .metadata_offset = metadata_offset, .untiered = untiered } };
	ck_assert_int_eq(st_catalog_consume(&catalog, 0, batch_of(&r), NULL, NULL), RK_OK);
}

static struct st_remote_segment
started(int64_t start, int64_t end, struct st_epochs epochs)
{
	struct st_remote_segment s = { .partition = partition, .start = start, .end = end, .epochs = epochs, .bytes = 1000,
		.txn_empty = true };

	rk_put32(s.id.id, ++ids);
	record(s, ST_COPY_STARTED, 1, false);
	return s;
}

static struct st_remote_segment
copied(int64_t start, int64_t end, struct st_epochs epochs)
{
	struct st_remote_segment s = started(start, end, epochs);

	record(s, ST_COPY_FINISHED, 1, false);
	return s;
}

static enum st_remote_state
state_of(struct st_remote_segment s)
{
	const struct st_catalog_entry *e = st_catalog_entry(&catalog, s.id);

	return e == NULL ? ST_DELETE_FINISHED : e->segment.state;
}

/* Each link as FROM-TO@LAST_EPOCH, and then the copied end. */
static const char *
chain_of(int64_t start, int64_t local_start, int64_t end, struct st_epochs epochs)
{
	struct rk_out out;

	chain.key = (struct tier_chain_key){ .start = start, .local_start = local_start, .end = end };
	tier_chain_build(&chain, st_catalog_history(&catalog, partition.topic_id, 0), &epochs);
	rk_out_init(&out, &arena);
	for (uint32_t i = 0; i < chain.count; i++)
		rk_out_print(&out, "%d-%d@%d ", (int)chain.link[i].from, (int)chain.link[i].to,
		    st_epochs_last(&chain.link[i].segment->epochs));
	rk_out_print(&out, "%d", (int)chain.copied_end);
	return rk_out_flat(&out, &arena).at;
}

START_TEST(a_record_of_kafka_is_read_placed_and_written_alike)
{
	static const char hex[] = "0100000274677fefc0e26f4ad493ed6ee900b8ee980000000000970d396a57a7403997bc9cc60daba5a400"
	    "0000000000000000000000000000000900000001000001a2b21f49f0000001a2b220178e"
	    "0200000000000000000000000000000f4510000001000101";
	unsigned char value[sizeof hex / 2];
	struct kp_record in = { .value = { (char *)value, sizeof value } }, out;
	struct kp_records_iter it;
	struct st_remote_record r;

	for (size_t i = 0; i < sizeof value; i++)
		ck_assert_int_eq(sscanf(hex + 2 * i, "%2hhx", &value[i]), 1);
	ck_assert_int_eq(st_remote_record_read(&in, &arena, &r), RK_OK);
	ck_assert(r.segment.start == 0 && r.segment.end == 10 && r.segment.bytes == 1000720 && r.segment.txn_empty);
	kp_records_start(&it, batch_of(&r).at, NULL, 0);
	ck_assert(kp_records_next(&it, &out) && rk_str_eq(out.value, in.value) && out.headers == 0 && out.key.len < 0);
	for (; r.segment.partition.index < 3; r.segment.partition.index++)
		ck_assert_int_eq(st_remote_shard(&r.segment.partition, 50), ((int[]){ 30, 15, 42 })[r.segment.partition.index]);
}
END_TEST

START_TEST(a_segment_never_returns_to_an_earlier_state)
{
	struct st_remote_segment s = started(0, 10, EPOCHS({ 0, 0, 0 }));

	record(s, ST_DELETE_FINISHED, 1, false);
	ck_assert_int_eq(state_of(s), ST_COPY_STARTED);
	record(s, ST_DELETE_STARTED, 1, false);
	record(s, ST_COPY_STARTED, 1, false);
	record(s, ST_COPY_FINISHED, 1, false);
	ck_assert_int_eq(state_of(s), ST_DELETE_STARTED);
	record(s, ST_DELETE_FINISHED, 1, false);
	record(s, ST_COPY_FINISHED, 1, false);
	ck_assert_int_eq(state_of(s), ST_DELETE_FINISHED);
}
END_TEST

START_TEST(a_barrier_voids_an_earlier_decision_to_discard_also_after_a_restart)
{
	struct st_remote_segment s = copied(0, 10, EPOCHS({ 0, 0, 0 }));

	record((struct st_remote_segment){ .partition = partition }, ST_DELETE_FINISHED, 20, false);
	ck_assert(st_catalog_load(&catalog, st_catalog_save(&catalog, &arena)));
	record(s, ST_DELETE_STARTED, 19, true);
	ck_assert_int_eq(state_of(s), ST_COPY_FINISHED);
	record(s, ST_DELETE_STARTED, 21, true);
	ck_assert_int_eq(state_of(s), ST_DELETE_STARTED);
}
END_TEST

START_TEST(remote_segments_correct_an_outdated_epoch_checkpoint)
{
	(void)copied(0, 14, EPOCHS({ 0, 0, 0 }, { 2, 11, 0 }));
	(void)copied(14, 21, EPOCHS({ 2, 14, 0 }));
	ck_assert_str_eq(chain_of(0, 21, 21, EPOCHS({ 0, 0, 0 }, { 2, 21, 0 })), "0-14@2 14-21@2 21");
	ck_assert_str_eq(chain_of(0, 21, 21, EPOCHS({ 0, 0, 0 }, { 3, 21, 0 })), "0-11@2 21"); /* another history */
}
END_TEST

START_TEST(a_corrected_checkpoint_keeps_the_records_before_a_hole)
{
	(void)copied(0, 10, EPOCHS({ 0, 0, 0 }));
	(void)copied(14, 21, EPOCHS({ 2, 14, 0 }));
	ck_assert_str_eq(chain_of(0, 21, 21, EPOCHS({ 0, 0, 0 }, { 2, 21, 0 })), "0-10@0 14-21@2 21");
}
END_TEST

START_TEST(a_corrected_checkpoint_still_excludes_abandoned_records)
{
	(void)copied(0, 10, EPOCHS({ 0, 0, 0 }));
	(void)copied(5, 12, EPOCHS({ 1, 5, 0 }));
	(void)copied(10, 21, EPOCHS({ 2, 10, 0 }, { 4, 15, 0 }));
	ck_assert_str_eq(chain_of(0, 21, 21, EPOCHS({ 0, 0, 0 }, { 2, 10, 0 }, { 4, 21, 0 })), "0-10@0 10-21@4 21");
}
END_TEST

START_TEST(a_segment_with_both_epochs_outweighs_a_higher_abandoned_one)
{
	(void)copied(0, 8, EPOCHS({ 0, 0, 0 }));
	(void)copied(5, 12, EPOCHS({ 1, 5, 0 }));
	(void)copied(8, 21, EPOCHS({ 0, 8, 0 }, { 2, 10, 0 }));
	ck_assert_str_eq(chain_of(0, 21, 21, EPOCHS({ 0, 0, 0 }, { 2, 21, 0 })), "0-8@0 8-21@2 21");
	ck_assert_str_eq(chain_of(0, 21, 21, EPOCHS({ 2, 21, 0 })), "0-8@0 8-21@2 21");
}
END_TEST

START_TEST(abandoned_records_fill_no_hole)
{
	(void)copied(0, 18, EPOCHS({ 0, 0, 0 }));
	(void)copied(15, 21, EPOCHS({ 4, 15, 0 }));
	ck_assert_str_eq(chain_of(0, 21, 21, EPOCHS({ 0, 0, 0 }, { 2, 10, 0 }, { 4, 21, 0 })), "0-10@0 15-21@4 21");
}
END_TEST

START_TEST(a_segment_across_the_local_start_corrects_the_checkpoint)
{
	(void)copied(0, 10, EPOCHS({ 0, 0, 0 }));
	(void)copied(10, 14, EPOCHS({ 1, 10, 0 }));
	(void)copied(14, 30, EPOCHS({ 2, 14, 0 }));
	ck_assert_str_eq(chain_of(0, 21, 30, EPOCHS({ 0, 0, 0 }, { 2, 21, 0 })), "0-10@0 10-14@1 14-30@2 30");
}
END_TEST

START_TEST(invalid_records_are_skipped)
{
	(void)started(10, 10, EPOCHS({ 0, 0, 0 }));
	(void)started(0, 10, EPOCHS({ 0, 5, 0 }, { 1, 2, 0 }));
	record((struct st_remote_segment){ .partition.topic = rk_lit("../t") }, ST_COPY_FINISHED, 1, false);
	ck_assert(catalog.invalid_records == 3 && catalog.position[0].next == 3 && catalog.histories.count == 0);
}
END_TEST

START_TEST(a_snapshot_is_loaded_whole_or_not_at_all)
{
	(void)copied(0, 10, EPOCHS({ 0, 0, 0 }, { 3, 4, 0 }));
	(void)started(10, 20, EPOCHS({ 3, 10, 0 }));
	struct rk_str saved = st_catalog_save(&catalog, &arena);
	for (int32_t len = 0; len < saved.len; len++)
		ck_assert(!st_catalog_load(&catalog, (struct rk_str){ saved.at, len }) && catalog.entries.count == 0);
	ck_assert(st_catalog_load(&catalog, saved) && catalog.position[0].next == 3);
	ck_assert_str_eq(chain_of(0, 0, 25, EPOCHS({ 0, 0, 0 }, { 3, 4, 0 })), "0-10@3 10");
}
END_TEST

static void
mark(enum st_remote_mark kind, uint8_t token, int64_t generation, int64_t event_ms)
{
	const struct st_remote_record r = { { .partition = partition, .id = { { token } }, .state = ST_DELETE_FINISHED,
		.event_ms = event_ms }, { .untiered = true, .mark = kind, .generation = generation } };

	ck_assert_int_eq(st_catalog_consume(&catalog, 0, batch_of(&r), NULL, NULL), RK_OK);
	ck_assert(st_catalog_load(&catalog, st_catalog_save(&catalog, &arena)));
}

START_TEST(a_replacement_needs_only_the_offsets_that_no_earlier_segment_has)
{
	struct st_remote_segment s = { .partition = partition, .id = { { 0xff } }, .start = 15, .end = 35,
		.epochs = EPOCHS({ 0, 15, 0 }), .bytes = 1000, .event_ms = 1 };

	copied(0, 15, EPOCHS({ 0, 0, 0 }));
	copied(10, 30, EPOCHS({ 0, 10, 0 }));
	record(s, ST_COPY_STARTED, 1, false);
	record(s, ST_COPY_FINISHED, 1, false);
	ck_assert_str_eq(chain_of(0, 0, 40, EPOCHS({ 0, 0, 0 })), "0-15@0 15-35@0 35");
}
END_TEST

START_TEST(only_recent_claims_that_are_not_revoked_count)
{
	for (uint8_t i = 1; i <= 20; i++)
		mark(ST_MARK_CLAIM, i, i, 1);
	mark(ST_MARK_REVOKE, 20, 20, 1);
	mark(ST_MARK_CLAIM, 30, 2, 1); /* a late one displaces nothing */
	for (uint8_t i = 1; i <= 20; i++)
		ck_assert_int_eq(st_catalog_has_claim(&catalog, (struct rk_uuid){ { i } }), i > 12 && i < 20);
	ck_assert_uint_eq(catalog.histories.count, 0);
}
END_TEST

START_TEST(a_deletion_counts_from_its_first_record_until_the_topic_is_seen_again)
{
	mark(ST_MARK_DELETED, 0, 0, 500);
	mark(ST_MARK_DELETED, 0, 0, 900);
	ck_assert_int_eq(st_catalog_history(&catalog, partition.topic_id, 0)->deleted_ms, 500);
	record((struct st_remote_segment){ .partition = partition }, ST_DELETE_FINISHED, 70, false);
	ck_assert_int_eq(st_catalog_history(&catalog, partition.topic_id, 0)->deleted_ms, 0);
	mark(ST_MARK_REWOUND, 0, 0, 1);
	ck_assert_int_eq(st_catalog_history(&catalog, partition.topic_id, 0)->fence, 1);
}
END_TEST

START_TEST(a_large_snapshot_is_encoded_in_bounded_steps)
{
	enum { SEGMENTS = 100000, STEP = 1000 };
	struct st_remote_segment s = { .partition = partition, .end = 1, .epochs = EPOCHS({ 0, 0, 0 }), .bytes = 1000 };
	struct st_catalog_writer w;
	uint32_t steps = 1;

	for (uint32_t i = 0; i < SEGMENTS; i++) {
		rk_put32(s.id.id, i + 1);
		s.partition.index = (int32_t)(i % 7);
		st_catalog_apply(&catalog, &(struct st_remote_record){ .segment = s });
	}
	st_catalog_save_begin(&w, &catalog, &arena);
	while (!st_catalog_save_step(&w, STEP))
		steps++;
	ck_assert_uint_eq(steps, SEGMENTS / STEP + 1);
	ck_assert(st_catalog_load(&catalog, st_catalog_save_end(&w)));
	ck_assert(catalog.entries.count == SEGMENTS && catalog.histories.count == 7);
}
END_TEST

START_TEST(the_copied_end_falls_when_a_segment_is_deleted)
{
	struct st_remote_segment first = copied(0, 10, EPOCHS({ 0, 0, 0 }));

	(void)copied(10, 20, EPOCHS({ 0, 10, 0 }));
	ck_assert_str_eq(chain_of(0, 0, 25, EPOCHS({ 0, 0, 0 })), "0-10@0 10-20@0 20");
	record(first, ST_DELETE_STARTED, 2, true);
	ck_assert_str_eq(chain_of(0, 0, 25, EPOCHS({ 0, 0, 0 })), "10-20@0 0");
	(void)copied(0, 13, EPOCHS({ 0, 0, 0 }));
	ck_assert_str_eq(chain_of(5, 5, 25, EPOCHS({ 0, 5, 0 })), "5-13@0 13-20@0 20");
}
END_TEST

static int64_t
readable_start(int64_t end, struct st_epochs epochs)
{
	static struct tier tier;
	struct core_topic topic = { 0 };
	struct core_partition p = { .topic = &topic, .lineage = &core_no_lineage };

	(void)chain_of(0, 0, end, epochs);
	return tier_readable_start(&(struct tier_replica){ .tier = &tier, .at = &p, .chain = chain });
}

START_TEST(the_uploaders_log_start_counts_only_in_its_lineage)
{
	struct st_remote_segment s = { .partition = partition, .id = { { 7 } }, .start = 10, .end = 20, .log_start = 14,
		.epochs = EPOCHS({ 0, 14, 0 }) };

	record(s, ST_COPY_STARTED, 1, false);
	ck_assert_int_eq(readable_start(25, EPOCHS({ 0, 0, 0 })), 0);
	record(s, ST_COPY_FINISHED, 1, false);
	ck_assert(st_catalog_load(&catalog, st_catalog_save(&catalog, &arena)));
	ck_assert_int_eq(readable_start(25, EPOCHS({ 0, 0, 0 })), 14);
	ck_assert_int_eq(readable_start(25, EPOCHS({ 0, 0, 0 }, { 1, 16, 0 })), 14);
	ck_assert_int_eq(readable_start(25, EPOCHS({ 0, 0, 0 }, { 1, 8, 0 })), 0);
	ck_assert_int_eq(readable_start(25, EPOCHS({ 2, 20, 0 })), 0); /* epoch 0 is only a guess */
	ck_assert_uint_eq(chain.count, 1);
	(void)copied(10, 18, EPOCHS({ 0, 10, 0 }, { 1, 12, 0 }));
	(void)chain_of(0, 18, 25, EPOCHS({ 0, 0, 0 }, { 1, 18, 0 })); /* from an imported checkpoint that is outdated */
	ck_assert_int_eq(chain.uploaders_start, 0);
	/* An unclean election has dropped that segment's epoch 1. */
	ck_assert_int_eq(readable_start(25, EPOCHS({ 0, 0, 0 }, { 2, 18, 0 })), 14);
}
END_TEST

START_TEST(another_lineage_counts_only_up_to_the_divergence)
{
	for (int64_t i = 0; i < 40; i += 10)
		(void)copied(i, i + 10, EPOCHS({ 0, i, 0 }));
	ck_assert_str_eq(chain_of(0, 0, 15, EPOCHS({ 0, 0, 0 })), "0-10@0 10-15@0 10");
	ck_assert_str_eq(chain_of(0, 12, 45, EPOCHS({ 0, 0, 0 }, { 1, 15, 0 })), "0-10@0 10-15@0 12");
	(void)copied(10, 20, EPOCHS({ 0, 10, 0 }, { 1, 15, 0 }));
	ck_assert_str_eq(chain_of(0, 0, 45, EPOCHS({ 0, 0, 0 }, { 1, 15, 0 })), "0-10@0 10-20@1 20");
	ck_assert_str_eq(chain_of(0, 0, 45, EPOCHS({ 0, 0, 0 })), "0-10@0 10-20@0 20-30@0 30-40@0 40");
	ck_assert_str_eq(chain_of(0, 0, 45, EPOCHS({ 2, 0, 0 })), "0");
}
END_TEST

START_TEST(lost_epochs_are_recovered_from_the_segments)
{
	(void)copied(0, 10, EPOCHS({ 0, 0, 0 }));
	(void)copied(10, 20, EPOCHS({ 0, 10, 0 }));
	(void)copied(10, 20, EPOCHS({ 0, 10, 0 }, { 1, 15, 0 }));
	(void)copied(20, 30, EPOCHS({ 1, 20, 0 }));
	ck_assert_str_eq(chain_of(0, 30, 35, EPOCHS({ 2, 30, 0 })), "0-10@0 10-20@1 20-30@1 30");
}
END_TEST

static void
count_batch(void *count, const uint8_t *head, uint32_t pos)
{
	(void)head;
	(void)pos;
	++*(int *)count;
}

START_TEST(the_verifier_finds_every_flipped_bit_in_pieces_of_any_size)
{
	struct st_remote_segment s = { .partition = partition, .end = 1, .epochs = EPOCHS({ 0, 0, 0 }), .bytes = 1000 };
	struct rk_str batch = batch_of(&(struct st_remote_record){ .segment = s });

	for (int32_t bit = -batch.len; bit < 8 * batch.len; bit++) {
		uint8_t *bytes = (uint8_t *)(uintptr_t)rk_arena_str(&arena, batch).at;
		int count = 0, piece = bit < 0 ? -bit : 7;
		struct st_verifier v = { .segment = &s, .on_batch = count_batch, .arg = &count };
		if (bit >= 0)
			bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
		for (int32_t pos = 0; pos < batch.len; pos += piece)
			st_verifier_feed(&v, bytes + pos, (uint32_t)rk_min(piece, batch.len - pos));
		st_verifier_end(&v);
		ck_assert_msg((v.fault == NULL) == (bit < 0) && count == (bit < 0), "bit %d", bit);
	}
}
END_TEST

static bool
removes(int32_t epoch, int64_t end, int64_t event_ms)
{
	const struct st_restore_point written = { .leader_epoch = 5, .last_epoch = 2, .end = 40, .copied_ms = 1000 };
	struct st_restore_point point;

	ck_assert_ptr_null(st_restore_point_parse(st_restore_point_write(&written, &arena), &arena, &point));
	return st_restore_point_removes(&point,
	    &(struct st_remote_segment){ .end = end, .event_ms = event_ms, .epochs = EPOCHS({ epoch, 0, 0 }) });
}

static int64_t
record_branch(int64_t generation, int64_t metadata_offset)
{
	const struct st_branch b = { .leader_epoch = 5, .generation = generation, .end = 17, .epochs = 2,
		.epoch = { { 1, 4 }, { 3, 15 } } };

	record((struct st_remote_segment){ .partition = partition, .custom = st_branch_write(&b, &arena) }, ST_DELETE_FINISHED,
	    metadata_offset, false);
	ck_assert(st_catalog_load(&catalog, st_catalog_save(&catalog, &arena)));
	return st_catalog_history(&catalog, partition.topic_id, 0)->branch->generation;
}

START_TEST(a_late_branch_is_void_and_the_current_one_bounds_every_epoch)
{
	const int64_t end[] = { 4, 15, 0, 17, 0, 1000 };

	ck_assert_int_eq(record_branch(2, 10), 2);
	ck_assert_int_eq(record_branch(1, 10), 2);
	ck_assert_int_eq(record_branch(3, 9), 2);
	ck_assert_int_eq(record_branch(3, 10), 3);
	const struct st_branch *b = st_catalog_history(&catalog, partition.topic_id, 0)->branch;
	for (int32_t epoch = 0; epoch <= 5; epoch++)
		ck_assert_int_eq(st_kept_tip(&(struct st_kept){ .branch = b },
		    &(struct st_remote_segment){ .end = 1000, .epochs = EPOCHS({ epoch, 0, 0 }) }).end, end[epoch]);
	struct st_remote_segment s = copied(10, 30, EPOCHS({ 1, 10, 0 }, { 2, 20, 0 }));
	struct kp_tip tip = st_kept_tip(&(struct st_kept){ .branch = b }, &s);
	ck_assert(tip.epoch == 1 && tip.end == 15);
}
END_TEST

START_TEST(a_branch_has_the_text_that_earlier_releases_have_stored)
{
	struct rk_str text = rk_lit("{\"leaderEpoch\":5,\"generation\":2,\"logStartOffset\":4,\"endOffset\":17,"
	    "\"continuedEpoch\":3,\"continuedOffset\":17,\"restoreEpoch\":5,\"restoreLastEpoch\":3,\"restoreEndOffset\":17,"
	    "\"restoreCopiedMs\":1000,\"restoreSegment\":\"AAAAAAAAAAAAAAAAAAAAAQ\",\"epochs\":[[1,4],[3,15]],"
	    "\"crc32c\":1577695290}");
	struct st_branch *b = st_branch_parse(text);

	ck_assert(b != NULL && rk_str_eq(st_branch_write(b, &arena), text));
	ck_assert(kp_history_contains(st_branch_history(b), (struct kp_tip){ 3, 17, 0 }));
	ck_assert(!kp_history_contains(st_branch_history(b), (struct kp_tip){ 1, 16, 0 }));
	rk_mem_put(b);
}
END_TEST

#define TRUNCATION(epoch, offset, undone) .truncation = { .own_epoch = epoch, .end = offset, .dropped_epoch = undone }

static bool
ends_at(struct st_kept kept, int32_t epoch, int64_t end)
{
	struct st_remote_segment s = copied(10, 30, EPOCHS({ 1, 10, 0 }, { 7, 20, 0 }));

	s.event_ms = 1000;
	struct kp_tip tip = st_kept_tip(&kept, &s);
	return tip.epoch == epoch && tip.end == end;
}

START_TEST(a_mirror_keeps_what_its_branch_and_its_truncation_leave)
{
	const struct st_branch b = { .leader_epoch = 9, .end = 18, .epochs = 1, .epoch = { { 1, 0 } } };

	ck_assert(ends_at((struct st_kept){ 0 }, 7, 30));
	ck_assert(ends_at((struct st_kept){ .branch = &b, .written_ms = 1000, .below_epoch = 8 }, 1, 18));
	ck_assert(ends_at((struct st_kept){ .branch = &b, .written_ms = 999 }, 7, 30));
	ck_assert(ends_at((struct st_kept){ .branch = &b, .below_epoch = 7 }, 7, 30));
	ck_assert(ends_at((struct st_kept){ .branch = &b, TRUNCATION(10, 12, 0) }, 1, 12));
	ck_assert(ends_at((struct st_kept){ TRUNCATION(10, 10, 0) }, -1, 10));
	ck_assert(ends_at((struct st_kept){ TRUNCATION(7, 10, 0) }, 7, 30));
	ck_assert(ends_at((struct st_kept){ TRUNCATION(10, INT64_MAX, 5) }, 1, 20));
	ck_assert(ends_at((struct st_kept){ TRUNCATION(10, INT64_MAX, 1) }, -1, 10));
}
END_TEST

START_TEST(a_restore_point_removes_only_newer_segments_from_before_the_restore)
{
	ck_assert(removes(4, 10, 1000) && removes(2, 41, 1000));
	ck_assert(!removes(2, 40, 1000) && !removes(1, 50, 1000) && !removes(5, 50, 1000));
	ck_assert(!removes(4, 10, 1001)); /* a backup of the cluster has reused the epoch */
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {
		a_record_of_kafka_is_read_placed_and_written_alike,
		a_segment_never_returns_to_an_earlier_state,
		a_barrier_voids_an_earlier_decision_to_discard_also_after_a_restart,
		invalid_records_are_skipped,
		a_replacement_needs_only_the_offsets_that_no_earlier_segment_has,
		a_segment_with_both_epochs_outweighs_a_higher_abandoned_one, abandoned_records_fill_no_hole,
		a_segment_across_the_local_start_corrects_the_checkpoint,
	    a_corrected_checkpoint_keeps_the_records_before_a_hole, a_corrected_checkpoint_still_excludes_abandoned_records,
	    remote_segments_correct_an_outdated_epoch_checkpoint,
		a_snapshot_is_loaded_whole_or_not_at_all,
		only_recent_claims_that_are_not_revoked_count,
		a_deletion_counts_from_its_first_record_until_the_topic_is_seen_again,
		a_large_snapshot_is_encoded_in_bounded_steps,
		the_copied_end_falls_when_a_segment_is_deleted, the_uploaders_log_start_counts_only_in_its_lineage,
		another_lineage_counts_only_up_to_the_divergence,
		lost_epochs_are_recovered_from_the_segments,
		the_verifier_finds_every_flipped_bit_in_pieces_of_any_size,
		a_late_branch_is_void_and_the_current_one_bounds_every_epoch,
		a_branch_has_the_text_that_earlier_releases_have_stored,
		a_mirror_keeps_what_its_branch_and_its_truncation_leave,
		a_restore_point_removes_only_newer_segments_from_before_the_restore,
	};

	return claims("catalog", all, rk_countof(all), before, after);
}
