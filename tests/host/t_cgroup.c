/* t_cgroup.c - memory and CPU limits, read from directories laid out as /proc and the cgroup mounts are. */
#include <sys/resource.h>
#include <sys/stat.h>
#include "src/host/cgroup.h"
#include "tests/claim.h"

#define V1 "30 25 0:26 %s /sys/memory rw,nosuid shared:9 - cgroup cgroup rw,memory\n"
#define V2 "31 25 0:27 / /sys/unified rw shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"

static char root[64];
static int64_t machine;

static void put(const char *name, const char *fmt, ...) rk_format(2, 3);

static void
put(const char *name, const char *fmt, ...)
{
	char path[256];
	va_list ap;

	snprintf(path, sizeof path, "%s/%s", root, name);
	for (char *slash = path + strlen(root); (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
		*slash = '\0';
		(void)mkdir(path, 0700);
	}
	FILE *f = fopen(path, "w");
	ck_assert_ptr_nonnull(f);
	va_start(ap, fmt);
	vfprintf(f, fmt, ap);
	va_end(ap);
	fclose(f);
}

static void
before(void)
{
	strcpy(root, "/tmp/t_cgroup.XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(root));
	machine = host_memory_bytes(root);
}

static void
after(void)
{
	char cmd[128];

	snprintf(cmd, sizeof cmd, "rm -rf %s", root);
	ck_assert_int_eq(system(cmd), 0);
}

START_TEST(version_2_takes_the_least_limit_of_all_ancestors)
{
	put("proc/self/mountinfo", "25 1 8:1 / / rw - ext4 /dev/sda1 rw\n" V2);
	put("proc/self/cgroup", "0::/system.slice/rookery.service\n");
	put("sys/unified/system.slice/rookery.service/memory.max", "max\n");
	ck_assert_int_eq(host_memory_bytes(root), machine);
	put("sys/unified/system.slice/memory.max", "5000000\n");
	ck_assert_int_eq(host_memory_bytes(root), 5000000);
	put("sys/unified/system.slice/rookery.service/memory.high", "4000000\n");
	ck_assert_int_eq(host_memory_bytes(root), 4000000);
}
END_TEST

START_TEST(a_cgroup_namespace_has_its_limit_at_the_mount_point)
{
	put("proc/self/mountinfo", "31 25 0:27 / /my\\040sys rw - cgroup2 cgroup2 rw\n");
	put("proc/self/cgroup", "0::/\n");
	put("my sys/memory.max", "3000000\n");
	ck_assert_int_eq(host_memory_bytes(root), 3000000);
}
END_TEST

START_TEST(version_1_counts_beside_a_version_2_mount)
{
	put("proc/self/mountinfo", V2 V1, "/");
	put("proc/self/cgroup", "5:cpu,cpuacct:/other\n4:memory:/a:b\n0::/\n");
	put("sys/memory/other/memory.limit_in_bytes", "1000\n");
	put("sys/memory/memory.limit_in_bytes", "9223372036854771712\n");
	ck_assert_int_eq(host_memory_bytes(root), machine);
	put("sys/memory/a:b/memory.limit_in_bytes", "2000000\n");
	ck_assert_int_eq(host_memory_bytes(root), 2000000);
}
END_TEST

START_TEST(a_container_may_mount_only_its_own_part_of_version_1)
{
	put("proc/self/mountinfo", V1, "/docker/abc");
	put("sys/memory/memory.limit_in_bytes", "2000000\n");
	put("proc/self/cgroup", "4:memory:/docker/abc\n");
	ck_assert_int_eq(host_memory_bytes(root), 2000000);
	put("proc/self/cgroup", "4:memory:/docker/abcd\n");
	ck_assert_int_eq(host_memory_bytes(root), machine);
}
END_TEST

START_TEST(version_1_counts_a_parent_even_if_it_is_hidden)
{
	put("proc/self/mountinfo", V1, "/");
	put("proc/self/cgroup", "4:memory:/pod/abc\n");
	put("sys/memory/pod/abc/memory.limit_in_bytes", "9223372036854771712\n");
	put("sys/memory/pod/memory.limit_in_bytes", "3000000\n");
	ck_assert_int_eq(host_memory_bytes(root), 3000000);
	put("proc/self/mountinfo", V1, "/pod/abc");
	put("sys/memory/memory.limit_in_bytes", "9223372036854771712\n");
	put("sys/memory/memory.stat", "cache 4096\nhierarchical_memory_limit 9223372036854771712\ntotal_cache 4096\n");
	ck_assert_int_eq(host_memory_bytes(root), machine);
	put("sys/memory/memory.stat", "cache 4096\nhierarchical_memory_limit 2000000\ntotal_cache 4096\n");
	ck_assert_int_eq(host_memory_bytes(root), 2000000);
	put("proc/self/mountinfo", V1, "/"); /* a cgroup namespace */
	put("proc/self/cgroup", "4:memory:/\n");
	ck_assert_int_eq(host_memory_bytes(root), 2000000);
}
END_TEST

START_TEST(without_cgroups_the_machines_memory_counts)
{
	struct rlimit data, space;
	int64_t physical = (int64_t)sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE);

	ck_assert_int_eq(getrlimit(RLIMIT_DATA, &data), 0);
	ck_assert_int_eq(getrlimit(RLIMIT_AS, &space), 0);
	rlim_t limit = rk_min(data.rlim_cur, space.rlim_cur);
	ck_assert_int_eq(machine, limit < (rlim_t)physical ? (int64_t)limit : physical);
}
END_TEST

START_TEST(a_cpu_quota_lowers_the_number_of_processors)
{
	int all = host_processors(root);

	put("proc/self/mountinfo", V2 "32 25 0:28 / /sys/cpu rw - cgroup cgroup rw,cpu,cpuacct\n");
	put("proc/self/cgroup", "3:cpu,cpuacct:/pod\n0::/slice/unit\n");
	put("sys/unified/slice/unit/cpu.max", "max 100000\n");
	put("sys/cpu/pod/cpu.cfs_quota_us", "-1\n");
	put("sys/cpu/pod/cpu.cfs_period_us", "50000\n");
	ck_assert_int_eq(host_processors(root), all);
	put("sys/unified/slice/cpu.max", "150000 100000\n");
	ck_assert_int_eq(host_processors(root), rk_min(all, 2));
	put("sys/unified/slice/cpu.max", "20000 100000\n");
	ck_assert_int_eq(host_processors(root), 1);
	put("sys/unified/slice/cpu.max", "max 100000\n");
	put("sys/cpu/pod/cpu.cfs_quota_us", "50000\n");
	ck_assert_int_eq(host_processors(root), 1);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { version_2_takes_the_least_limit_of_all_ancestors,
		a_cgroup_namespace_has_its_limit_at_the_mount_point, version_1_counts_beside_a_version_2_mount,
		a_container_may_mount_only_its_own_part_of_version_1, without_cgroups_the_machines_memory_counts,
		version_1_counts_a_parent_even_if_it_is_hidden, a_cpu_quota_lowers_the_number_of_processors };

	return claims("host_cgroup", all, rk_countof(all), before, after);
}
