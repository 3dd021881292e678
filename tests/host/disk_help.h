/* disk_help.h - a real world without a node, and a temporary folder, for the tests of src/host/disk. */
#ifndef DISK_HELP_H
#define DISK_HELP_H
#include <check.h>
#include "src/host/disk/sync.h"

enum { PENDING = -1 };

static char dir[64];
static struct host_world *w;
static struct rk_env *e;

static void
setup(void)
{
	strcpy(dir, "/tmp/t_host_disk.XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(dir));
	w = host_open(&(struct host_options){ 0 });
	ck_assert_ptr_nonnull(w);
	e = host_env(w);
}

static void
teardown(void)
{
	char command[128];

	host_close(w);
	snprintf(command, sizeof command, "rm -rf %s", dir);
	ck_assert_int_eq(system(command), 0);
}

/* The path is valid until the next call. */
static const char *
in(const char *name)
{
	static char path[256];

	snprintf(path, sizeof path, "%s/%s", dir, name);
	return path;
}

/* An rk_done that stores the result in an int. */
static void
store(void *arg, enum rk_err err)
{
	ck_assert_int_eq(*(int *)arg, PENDING);
	*(int *)arg = (int)err;
}

static int
await(const int *result)
{
	while (*result == PENDING)
		host_round(w, 10);
	return *result;
}

static TCase *
add_case(Suite *s, const char *name)
{
	TCase *t = tcase_create(name);

	tcase_set_timeout(t, 60);
	tcase_add_checked_fixture(t, setup, teardown);
	suite_add_tcase(s, t);
	return t;
}

static bool
passes(Suite *s)
{
	SRunner *r = srunner_create(s);

	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed == 0;
}
#endif
