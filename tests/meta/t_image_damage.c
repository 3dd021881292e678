/* t_image_damage.c - no damage to the image's files gives wrong metadata, and a failed read is not a missing row. */
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include "base/say.h"
#include "protocol/gen/create_topics.h"
#include "tests/claim.h"
#include "tests/meta/meta_help.h"

enum { FLIPS = 1000, PAGE = 4096, SEED = 1 };
enum kind { FLIP, ZERO_PAGE, OLDER_PAGE, SHORTEN, OLDER_FILE, EMPTY, REMOVE, KINDS };

static char data_path[96], marker_path[96], snapshot_path[96], said[1024];
static struct rk_arena kept;
static struct rk_str older, data, marker; /* as they were saved */
static uint64_t expected, draws;

static void
sink(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	snprintf(said, sizeof said, "%s", line);
}

static int32_t
below(int32_t bound)
{
	draws++;
	return (int32_t)(rk_hash(&draws, sizeof draws, SEED) % (uint64_t)bound);
}

static struct rk_str
contents(const char *path)
{
	struct rk_str got;

	ck_assert_int_eq(rk_env_slurp(&t_env, path, &kept, &got), RK_OK);
	return got;
}

static void
overwrite(const char *path, int32_t pos, const void *bytes, int32_t len)
{
	int fd = open(path, O_WRONLY | O_CREAT, 0644);

	ck_assert_int_eq(pwrite(fd, bytes, (size_t)len, pos), len);
	close(fd);
}

static void
restore(const char *path, struct rk_str bytes)
{
	overwrite(path, 0, bytes.at, bytes.len);
	ck_assert_int_eq(truncate(path, bytes.len), 0);
}

static void
flip(const char *path, struct rk_str original, int32_t bit)
{
	char byte = (char)(original.at[bit / 8] ^ 1 << bit % 8);

	overwrite(path, bit / 8, &byte, 1);
}

/* Round by round: all flips, and then the other kinds in turn. */
enum { ROUNDS = FLIPS + 20 * KINDS };

static void
damage(int round)
{
	static const char zeros[PAGE];
	enum kind kind = round < FLIPS ? FLIP : (enum kind)(round % KINDS);
	int32_t pos = below((kind == OLDER_PAGE ? older.len : data.len) / PAGE) * PAGE;

	restore(data_path, kind == OLDER_FILE ? older : data);
	if (kind == FLIP)
		flip(data_path, data, below(data.len * 8));
	if (kind == ZERO_PAGE || kind == OLDER_PAGE)
		overwrite(data_path, pos, kind == ZERO_PAGE ? zeros : older.at + pos, PAGE);
	if (kind == SHORTEN || kind == EMPTY)
		ck_assert_int_eq(truncate(data_path, kind == EMPTY ? 0 : below(data.len)), 0);
	if (kind == REMOVE)
		ck_assert_int_eq(unlink(data_path), 0);
}

/* Of every row, as a cursor and a lookup find it. 0: there is no row. */
static uint64_t
digest(void)
{
	struct st_cursor c;
	struct meta_view v;
	struct rk_str value;
	uint64_t h = 0;

	meta_view_begin(t_image, &v);
	for (uint32_t t = 0; t < META_TABLES; t++) {
		h += st_count(v.txn, t);
		for (bool more = st_cursor_begin(&c, v.txn, t, rk_lit(""), rk_lit("")); more; more = st_cursor_next(&c)) {
			h = rk_hash(c.key.at, (size_t)c.key.len, h + t);
			if (st_get(v.txn, t, c.key, &value))
				h = rk_hash(value.at, (size_t)value.len, h);
		}
		st_cursor_end(&c);
	}
	meta_view_end(&v);
	return h;
}

static void
create_topics(int from, int to)
{
	struct kp_create_topics_req_topics_configs config = { rk_lit("retention.ms"), rk_lit("-1") };

	t_begin();
	for (int i = from; i < to; i++) {
		struct kp_create_topics_req_topics topic = { .name = rk_arena_print(&t_arena, "topic.%d", i),
			.num_partitions = 10, .replication_factor = 1, .configs = { .at = &config, .len = 1 } };
		struct kp_create_topics_req request = { .topics = { .at = &topic, .len = 1 }, .timeout_ms = 1000 };
		struct kp_create_topics_res response = { 0 };
		meta_create_topics(&t_plan, 7, &request, &response);
	}
	t_commit();
}

/* True if the image was kept. It is then complete, and otherwise empty. */
static bool
reopen(void)
{
	bool fresh;

	said[0] = '\0';
	meta_free(t_image);
	ck_assert_int_eq(meta_open(t_dir, &t_image, &fresh), RK_OK);
	ck_assert_uint_eq(digest(), fresh ? 0 : expected);
	return !fresh;
}

static void
start(void)
{
	t_start();
	rk_arena_init(&kept, SIZE_MAX);
	rk_say_to(sink, NULL, RK_WARN);
	snprintf(data_path, sizeof data_path, "%s/data.mdb", t_dir);
	snprintf(marker_path, sizeof marker_path, "%s/clean", t_dir);
	snprintf(snapshot_path, sizeof snapshot_path, "%s/x.checkpoint", t_dir);
	t_bootstrap();
	t_broker(1, "rack");
	create_topics(0, 20);
	ck_assert_int_eq(meta_mark_clean(t_image), RK_OK);
	older = contents(data_path);
	create_topics(20, 30);
	ck_assert_int_eq(meta_mark_clean(t_image), RK_OK);
	data = contents(data_path);
	marker = contents(marker_path);
	expected = digest();
	ck_assert(reopen());
}

static void
stop(void)
{
	rk_arena_free(&kept);
	t_stop();
}

START_TEST(damage_while_stopped_is_found)
{
	for (int round = 0; round < ROUNDS; round++) {
		restore(marker_path, marker);
		damage(round);
		if (!reopen())
			ck_assert_msg(strstr(said, t_dir) != NULL && strstr(said, "is damaged") != NULL, "%s", said);
	}
	restore(data_path, data);
	ck_assert(reopen());
}
END_TEST

START_TEST(every_bit_of_the_marker_is_verified)
{
	for (int32_t bit = 0; bit < marker.len * 8; bit++) {
		restore(marker_path, marker);
		flip(marker_path, marker, bit);
		ck_assert(!reopen());
	}
	for (int32_t len = 0; len < marker.len; len++) {
		restore(marker_path, (struct rk_str){ marker.at, len });
		ck_assert(!reopen());
	}
}
END_TEST

static struct rk_str
snapshot(void)
{
	struct meta_view v;

	meta_view_begin(t_image, &v);
	ck_assert_int_eq(meta_snapshot_write(&t_env, &v, snapshot_path, 77, 0, RK_STR_NULL), RK_OK);
	meta_view_end(&v);
	return contents(snapshot_path);
}

START_TEST(damage_while_running_has_no_effect)
{
	struct rk_str before = snapshot();

	for (int round = 0; round < ROUNDS; round++) {
		damage(round);
		ck_assert_uint_eq(digest(), expected);
		if (round >= ROUNDS - KINDS)
			ck_assert(rk_str_eq(snapshot(), before));
	}
	ck_assert_int_eq(meta_mark_clean(t_image), RK_OK);
	ck_assert(reopen());
}
END_TEST

START_TEST(a_folder_removed_while_running_is_made_again)
{
	ck_assert(unlink(data_path) == 0 && unlink(marker_path) == 0 && rmdir(t_dir) == 0);
	create_topics(30, 31);
	expected = digest();
	ck_assert_int_eq(meta_mark_clean(t_image), RK_OK);
	ck_assert(reopen());
}
END_TEST

START_TEST(an_image_of_an_earlier_release_is_rebuilt_without_a_warning)
{
	restore(marker_path, (struct rk_str){ marker.at, (int32_t)strnlen(marker.at, (size_t)marker.len) });
	ck_assert(!reopen());
	ck_assert_str_eq(said, "");
}
END_TEST

START_TEST(a_failed_rebuild_leaves_the_image_to_the_earlier_release)
{
	bool fresh;

	restore(marker_path, (struct rk_str){ marker.at, (int32_t)strnlen(marker.at, (size_t)marker.len) });
	meta_free(t_image);
	ck_assert_int_eq(meta_open(t_dir, &t_image, &fresh), RK_OK);
	ck_assert_int_ne(meta_snapshot_load(t_image, (const uint8_t *)"damaged", 7, 1, 1), RK_OK);
	ck_assert_int_eq(access(marker_path, F_OK), 0);
	ck_assert_int_gt(meta_unverified_applied(t_dir), 0);
	ck_assert_int_eq(st_write_commit(st_write_begin(t_image->tables, NULL)), RK_OK);
	ck_assert_int_ne(access(marker_path, F_OK), 0);
}
END_TEST

START_TEST(a_marker_that_cannot_be_removed_hides_no_row)
{
	struct meta_topic topic;

	ck_assert(unlink(marker_path) == 0 && mkdir(marker_path, 0755) == 0);
	t_begin();
	ck_assert(meta_topic_named(&t_plan.view, rk_lit("topic.0"), &topic));
	ck_assert_ptr_nonnull(strstr(said, marker_path));
	meta_plan_abort(&t_plan);
}
END_TEST

START_TEST(a_failed_save_leaves_no_files)
{
	struct rlimit usual;

	signal(SIGXFSZ, SIG_IGN);
	ck_assert_int_eq(getrlimit(RLIMIT_FSIZE, &usual), 0);
	ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){ (rlim_t)data.len - 1, usual.rlim_max }), 0);
	enum rk_err err = meta_mark_clean(t_image);
	ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &usual), 0);
	ck_assert(err != RK_OK && strstr(said, "Nothing is lost") != NULL);
	ck_assert(access(data_path, F_OK) != 0 && !reopen());
}
END_TEST

int
main(void)
{
	const TTest *all[] = { damage_while_stopped_is_found, every_bit_of_the_marker_is_verified,
		damage_while_running_has_no_effect, a_folder_removed_while_running_is_made_again,
		an_image_of_an_earlier_release_is_rebuilt_without_a_warning, a_marker_that_cannot_be_removed_hides_no_row,
		a_failed_save_leaves_no_files, a_failed_rebuild_leaves_the_image_to_the_earlier_release };

	return claims("image damage", all, rk_countof(all), start, stop);
}
