/* t_inodes.c - segments that get their inodes from a batch are ordinary files. */
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include "src/host/disk/inodes.h"
#include "tests/host/disk_help.h"

enum { SKIPPED = 77 };

static struct rk_file *
create(const char *name, uint32_t other_files)
{
	struct rk_file *f;

	w->files.max = HOST_INODE_BATCH * 16;
	w->files.all += other_files;
	ck_assert_int_eq(rk_file_open(e, in(name), RK_OPEN_CREATE, &f), RK_OK);
	w->files.all -= other_files;
	return f;
}

START_TEST(segments_and_indexes_of_a_node_with_many_files_use_a_batch_each)
{
	host_file_drop(create("0.log", 0));
	host_file_drop(create("0.snapshot", HOST_INODE_BATCH));
	ck_assert_uint_eq(w->files.open, 0);
	host_file_drop(create("1.log", HOST_INODE_BATCH));
	host_file_drop(create("2.log", HOST_INODE_BATCH));
	ck_assert_uint_eq(w->files.open, HOST_INODE_BATCH - 2);
	host_file_drop(create("1.index", HOST_INODE_BATCH));
	host_file_drop(create("1.timeindex", HOST_INODE_BATCH));
	ck_assert_uint_eq(w->files.open, 2 * (HOST_INODE_BATCH - 2));
	host_inodes_close(w);
	ck_assert_uint_eq(w->files.open, 0);
}
END_TEST

START_TEST(an_existing_segment_keeps_its_contents)
{
	struct rk_file *f = create("0.log", HOST_INODE_BATCH);
	struct stat st;
	int result = PENDING;

	ck_assert(host_file_of(f)->linked);
	ck_assert_int_eq(rk_file_write(f, 0, "abc", 3), RK_OK);
	rk_file_sync(f, store, &result);
	ck_assert_int_eq(await(&result), RK_OK);
	ck_assert(!host_file_of(f)->linked);
	rk_file_drop(f);
	host_file_drop(create("0.log", HOST_INODE_BATCH));
	ck_assert_int_eq(stat(in("0.log"), &st), 0);
	ck_assert(st.st_size == 3 && st.st_nlink == 1);
}
END_TEST

int
main(void)
{
	struct statfs fs;

	if (statfs("/tmp", &fs) != 0 || fs.f_type != EXT4_SUPER_MAGIC || access("/proc/self/fd", X_OK) != 0) {
		puts("skip host_inodes: needs /proc, and /tmp on ext4");
		return SKIPPED;
	}
	Suite *s = suite_create("host_inodes");
	TCase *t = add_case(s, "batches");
	tcase_add_test(t, segments_and_indexes_of_a_node_with_many_files_use_a_batch_each);
	tcase_add_test(t, an_existing_segment_keeps_its_contents);
	return !passes(s);
}
