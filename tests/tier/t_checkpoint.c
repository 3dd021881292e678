/* t_checkpoint.c - a checkpoint of __remote_log_metadata replaces the records before it, whatever lies between its
 * steps. */
#include "base/mem.h"
#include "storage/remote/notes.h"
#include "storage/remote/restate.h"
#include "tests/claim.h"

enum { PARTITIONS = 3, BATCHES_MAX = 2000 };

static struct st_catalog leader, reader;
static struct rk_arena arena;
static struct rk_str batches[BATCHES_MAX];
static uint32_t count;
static uint64_t draws;
static uint8_t ids;

static void
before(void)
{
	rk_arena_init(&arena, 1 << 30);
	st_catalog_reset(&leader, (struct rk_uuid){ { 9 } }, 1);
	st_catalog_reset(&reader, leader.topic_id, 1);
	count = ids = 0;
}

static void
after(void)
{
	st_catalog_reset(&leader, leader.topic_id, 0);
	st_catalog_reset(&reader, leader.topic_id, 0);
	rk_arena_free(&arena);
}

static int32_t
below(uint32_t limit)
{
	draws++;
	return (int32_t)(rk_hash(&draws, sizeof draws, 0) % limit);
}

static bool
append(struct st_restate_sink *sink, struct rk_str batch)
{
	if (sink != NULL && below(40) == 0)
		return false;
	rk_assert(count < BATCHES_MAX);
	rk_put64((void *)(uintptr_t)batch.at, count == 0 ? 0 : (uint64_t)kp_batch_last(batches[count - 1].at) + 1);
	batches[count++] = batch;
	return true;
}

static void
catch_up(struct st_catalog *c, st_catalog_applied *applied, void *arg)
{
	for (uint32_t i = 0; i < count; i++)
		if (kp_batch_last(batches[i].at) >= c->position[0].next)
			rk_assert(st_catalog_consume(c, 0, batches[i], applied, arg) == RK_OK);
}

static void
record(struct st_remote_segment s, struct st_remote_stamp stamp)
{
	struct kp_build b;

	s.partition.topic = rk_lit("t");
	kp_build_start(&b, &arena, 0, 0, 1);
	st_remote_record_add(&b, &(struct st_remote_record){ s, stamp });
	append(NULL, kp_build_end(&b, 0, -1, -1, -1));
	catch_up(&leader, NULL, NULL);
}

static void
record_anything(void)
{
	struct st_remote_stamp stamp = { .metadata_offset = 1 + below(50), .untiered = below(3) == 0 };
	enum st_remote_state state = ids == 0 ? ST_COPY_STARTED : (enum st_remote_state)below(4);
	uint8_t id = state == ST_COPY_STARTED ? ++ids : (uint8_t)(ids - below(below(2) ? ids : 1));
	struct kp_epoch epoch = { 0, below(20), 0 };
	struct st_remote_segment s = { .partition.index = id % PARTITIONS, .id = { { id } }, .start = epoch.start,
		.end = epoch.start + 1 + below(20), .epochs = { &epoch, 1, 0 }, .state = state, .event_ms = below(100) };
	char bytes[ST_NOTE_BYTES];

	stamp.untiered &= state >= ST_DELETE_STARTED;
	if (state == ST_DELETE_FINISHED && below(2) == 0) {
		stamp.mark = (enum st_remote_mark)below(ST_MARKS);
		stamp.generation = below(20);
		stamp.restore_start = stamp.untiered ? 0 : below(5);
	} else if (state == ST_DELETE_FINISHED && below(4) == 0) {
		s.id.id[0] = 0;
		stamp.untiered = false;
		s.custom = st_note_write((struct st_note){ .kind = below(3) ? ST_NOTE_COMPLETE : ST_NOTE_LOSS }, bytes);
	}
	record(s, stamp);
}

static void
write_checkpoint(uint32_t interleaved_max)
{
	struct st_restatement *w = st_restate_begin(&leader, 0);
	struct st_restate_sink sink = { append, &arena, 1, 500 };

	for (bool done = false; !done; catch_up(&leader, NULL, NULL)) {
		for (int32_t n = below(interleaved_max + 1); n > 0; n--)
			record_anything();
		done = st_restate_step(w, 1 + (uint32_t)below(6), &sink) == ST_RESTATE_DONE;
	}
	rk_mem_put(w);
}

static void
compare(void)
{
	rk_assert(reader.shard->gap_end == 0 && reader.shard->lost == leader.shard->lost);
	rk_assert(reader.entries.count == leader.entries.count && reader.claims == leader.claims);
	rk_assert(leader.claims == 0 || memcmp(reader.claim, leader.claim, leader.claims * sizeof *leader.claim) == 0);
	for (int32_t i = 0; i < PARTITIONS; i++) {
		const struct st_history *a = st_catalog_history(&leader, (struct rk_uuid){ { 0 } }, i);
		const struct st_history *b = st_catalog_history(&reader, (struct rk_uuid){ { 0 } }, i);
		if (a == NULL || a->end == 0)
			continue;
		rk_assert(a->fence == b->fence && a->deleted_end == b->deleted_end && a->deleted_ms == b->deleted_ms);
		rk_assert(a->end == b->end && a->restore_start == b->restore_start && a->complete == b->complete);
		rk_list_each(&a->entries, m) {
			const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
			rk_assert(st_catalog_entry(&reader, s->id)->segment.state == s->state);
		}
	}
}

START_TEST(a_reader_may_begin_anywhere_before_a_checkpoint)
{
	for (int round = 0; round < 1000; round++, after(), before()) {
		for (int32_t n = 1 + below(100); n > 0; n--)
			record_anything();
		catch_up(&reader, NULL, NULL);
		write_checkpoint(0);
		compare(); /* it has changed nothing */
		write_checkpoint(8);
		st_catalog_restart_shard(&reader, 0, rk_max(leader.shard->checkpoint_start - below(2) * below(100), 0));
		catch_up(&reader, NULL, NULL);
		rk_assert(st_catalog_load(&reader, st_catalog_save(&reader, &arena)));
		compare();
		st_catalog_restart_shard(&reader, 0, leader.shard->checkpoint_start + 1);
		catch_up(&reader, NULL, NULL);
		ck_assert_int_gt(reader.shard->gap_end, 0);
	}
}
END_TEST

static void
note_finished(void *mask, const struct st_remote_record *r)
{
	*(int *)mask |= r->segment.state == ST_COPY_FINISHED ? 1 << r->segment.id.id[0] : 0;
}

START_TEST(kafka_sees_no_finished_segment_inside_a_later_copy)
{
	static const int64_t range[][2] = { { 10, 20 }, { 5, 30 }, { 25, 40 } };
	int finished = 0;

	for (uint8_t i = 0; i < rk_countof(range); i++)
		for (enum st_remote_state state = ST_COPY_STARTED; state <= ST_COPY_FINISHED; state++)
			record((struct st_remote_segment){ .id = { { i, 1 } }, .start = range[i][0], .end = range[i][1], .state = state,
			    .event_ms = i, .epochs = { &(struct kp_epoch){ 0, range[i][0], 0 }, 1, 0 } }, (struct st_remote_stamp){ 0 });
	write_checkpoint(0);
	st_catalog_restart_shard(&reader, 0, leader.shard->checkpoint_start);
	catch_up(&reader, note_finished, &finished);
	ck_assert_int_eq(finished, 1 << 1 | 1 << 2);
	compare();
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {
		a_reader_may_begin_anywhere_before_a_checkpoint,
		kafka_sees_no_finished_segment_inside_a_later_copy,
	};

	return claims("checkpoint", all, rk_countof(all), before, after);
}
