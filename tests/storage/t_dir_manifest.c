/* t_dir_manifest.c - the edits of a log directory's manifest. The crash tests have their durability. */
#include "storage/dir/inventory.h"
#include "storage/dir/pledge.h"
#include "tests/claim.h"
#include "tests/storage/journal_help.h"

static void
before(void)
{
	shelf_begin(1, 0);
	ck_assert_int_eq(st_meta_write(&shelf.w.env, "/d", &shelf.meta), RK_OK);
}

static struct st_dir *
read_back(void)
{
	struct st_dir *d;

	ck_assert_int_eq(st_dir_inspect(&shelf.w.env, "/d", ST_LOAD_READ_ONLY, &d), RK_OK);
	return d;
}

static void
list(struct st_entry *e, int64_t base, uint32_t bytes)
{
	*st_account_list(shelf.dir, e, base) = (st_listed){ .base = base, .end = base + 1, .bytes = bytes };
}

START_TEST(edits_add_up_to_the_list_in_memory)
{
	struct st_entry *e = shelf.at[0].log->entry;
	const struct st_listing *x = &e->listed;

	for (uint32_t edit = 1; edit <= 2000; edit++) {
		for (uint64_t changes = sim_random(&shelf.sim) % 5; changes > 0; changes--) {
			uint64_t kind = sim_random(&shelf.sim) % 4, draw = sim_random(&shelf.sim);
			if (kind < 2 || x->count == 0)
				list(e, (int64_t)(draw % 12), edit);
			else
				st_account_unlist(shelf.dir, e, kind == 2 ? 0 : (uint32_t)(draw % x->count));
		}
		ck_assert_int_eq(st_manifest_commit(shelf.dir), RK_OK);
		struct st_dir *d = read_back();
		const struct st_listing *stored = &st_dir_entry(d, rk_lit("t"), 0, false)->listed;
		ck_assert_uint_eq(stored->count, x->count);
		for (uint32_t i = 0; i < x->count; i++)
			ck_assert(stored->at[i].base == x->at[i].base && stored->at[i].bytes == x->at[i].bytes);
		st_dir_close(d);
	}
}
END_TEST

START_TEST(an_edit_of_one_segment_does_not_grow_with_the_log)
{
	enum { SEGMENTS = 10000 };
	struct st_entry *e = shelf.at[0].log->entry;

	for (int64_t base = 0; base < SEGMENTS; base++)
		list(e, base, 1);
	for (uint32_t at = 0; at < SEGMENTS - 10; at += SEGMENTS / 4) {
		ck_assert_int_eq(st_manifest_commit(shelf.dir), RK_OK);
		st_account_unlist(shelf.dir, e, at + 1);
		list(e, e->listed.at[at].base, 2);
		ck_assert_int_lt(st_manifest_encode(shelf.dir, false, &shelf.arena).len, 500);
	}
}
END_TEST

START_TEST(an_interrupted_promotion_leaves_a_list_that_can_be_edited)
{
	struct st_dir_opened how;

	list(shelf.at[0].log->entry, 0, 0);
	ck_assert_int_eq(st_manifest_commit(shelf.dir), RK_OK);
	shelf_die(false);
	sim_world_begin(&shelf.w, &shelf);
	ck_assert_int_eq(rk_path_rename(&shelf.w.env, "/d/t-0", "/d/t-0.0123456789abcdef0123456789abcdef-future"), RK_OK);
	ck_assert_int_eq(st_dir_open(&shelf.w.env, "/d", &shelf.meta, &shelf.dir, &how), RK_OK);
	st_dir_set_high(shelf.dir, rk_lit("t"), 0, 1);
	ck_assert_int_eq(st_manifest_commit(shelf.dir), RK_OK);
	struct st_dir *d = read_back();
	const struct st_entry *stored = st_dir_entry(d, rk_lit("t"), 0, false);
	ck_assert(stored != NULL && stored->high == 1 && stored->listed.count == 0);
	st_dir_close(d);
}
END_TEST

/* Otherwise the loss of its folder would go unnoticed, although its records were acknowledged. */
START_TEST(a_log_with_write_caching_is_listed_without_a_request_to_sync)
{
	struct st_log *l = shelf.at[0].log;

	st_log_claim(l);
	shelf_rest();
	ck_assert(rk_uuid_zero(l->entry->topic_id));
	(void)!st_pledge_cache(l);
	shelf_rest();
	struct st_dir *d = read_back();
	const struct st_entry *stored = st_dir_entry(d, rk_lit("t"), 0, false);
	ck_assert(stored != NULL && !rk_uuid_zero(stored->topic_id));
	st_dir_close(d);
}
END_TEST

static void
count_log(void *count, const char *topic, int32_t partition, const struct st_missing *missing)
{
	(void)topic, (void)partition, (void)missing;
	++*(int *)count;
}

START_TEST(accepting_a_loss_imports_the_markers_that_it_removes)
{
	int incomplete = 0;

	st_log_claim(shelf.at[0].log);
	shelf_rounds(1);
	shelf.dir->manifest->state.importing = true;
	st_manifest_note(shelf.dir, NULL);
	ck_assert_int_eq(st_manifest_commit(shelf.dir), RK_OK);
	shelf_die(false);
	sim_world_begin(&shelf.w, &shelf);
	ck_assert_int_eq(rk_path_remove(&shelf.w.env, "/d/t-0/00000000000000000000.log"), RK_OK);
	ck_assert_int_eq(rk_env_spill(&shelf.w.env, "/d/t-1/00000000000000000008.contiguous", "", 0), RK_OK);
	ck_assert_int_eq(st_dir_accept_loss(&shelf.w.env, "/d", ST_ACCEPT_ANY, count_log, &incomplete), RK_OK);
	ck_assert_int_eq(incomplete, 1);
	struct st_dir *d = read_back();
	ck_assert_int_eq(st_dir_entry(d, rk_lit("t"), 1, false)->gaps_end, 8);
	st_dir_close(d);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { edits_add_up_to_the_list_in_memory, an_edit_of_one_segment_does_not_grow_with_the_log,
		an_interrupted_promotion_leaves_a_list_that_can_be_edited,
		a_log_with_write_caching_is_listed_without_a_request_to_sync,
		accepting_a_loss_imports_the_markers_that_it_removes };

	return claims("dir_manifest", all, rk_countof(all), before, shelf_end);
}
