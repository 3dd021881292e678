/* cgroup.c - finds this process's control groups and reads their limits: see cgroup.h. */
#include <sched.h>
#include <sys/resource.h>
#include "src/host/cgroup.h"

static FILE *
open_in(const char *dir, const char *name)
{
	char path[PATH_MAX];

	return snprintf(path, sizeof path, "%s/%s", dir, name) < (int)sizeof path ? fopen(path, "re") : NULL;
}

static bool
listed(const char *list, const char *word)
{
	for (size_t len; *list != '\0'; list += len + (list[len] == ',')) {
		len = strcspn(list, ",");
		if (len == strlen(word) && memcmp(list, word, len) == 0)
			return true;
	}
	return false;
}

/* Lines are ID:CONTROLLERS:PATH. A NULL controller selects version 2, whose list is empty. */
static bool
own_path(const char *root, const char *controller, char path[PATH_MAX])
{
	FILE *f = open_in(root, "proc/self/cgroup");
	char line[PATH_MAX];
	bool found = false;

	while (f != NULL && !found && fgets(line, sizeof line, f) != NULL) {
		char *rest = line;
		(void)strsep(&rest, ":");
		const char *list = strsep(&rest, ":");
		found = rest != NULL && (controller == NULL ? list[0] == '\0' : listed(list, controller));
		if (found)
			snprintf(path, PATH_MAX, "%.*s", (int)strcspn(rest, "\n"), rest);
	}
	if (f != NULL)
		fclose(f);
	return found;
}

/* mountinfo writes blanks and backslashes in paths as three octal digits. */
static void
unescape(char *s)
{
	char *to = s;

	for (; *s != '\0'; s++) {
		if (s[0] == '\\' && strspn(s + 1, "01234567") >= 3) {
			*to++ = (char)((s[1] - '0') << 6 | (s[2] - '0') << 3 | (s[3] - '0'));
			s += 3;
		} else {
			*to++ = *s;
		}
	}
	*to = '\0';
}

/* The hierarchy is mounted at mount from its directory top on; in a container that is the container's own cgroup. */
static void
walk_up(const char *root, const char *mount, const char *top, const char *own, void (*fn)(void *, const char *),
    void *arg)
{
	size_t len = strcmp(top, "/") == 0 ? 0 : strlen(top), base = strlen(root) + strlen(mount);
	char dir[PATH_MAX];

	if (strncmp(own, top, len) != 0 || (own[len] != '/' && own[len] != '\0') || strncmp(own + len, "/../", 4) == 0
	    || snprintf(dir, sizeof dir, "%s%s%s", root, mount, strcmp(own, "/") == 0 ? "" : own + len) >= (int)sizeof dir)
		return;
	for (char *end = dir + strlen(dir); end != NULL; end = strrchr(dir + base, '/')) {
		*end = '\0';
		fn(arg, dir);
	}
}

void
host_cgroup_each(const char *root, const char *controller, void (*fn)(void *arg, const char *dir), void *arg)
{
	FILE *f = open_in(root, "proc/self/mountinfo");
	char *line = NULL, top[1024], mount[1024], type[16], options[256], own[PATH_MAX];
	size_t cap = 0;

	if (f == NULL)
		return;
	while (getline(&line, &cap, f) > 0) {
		const char *tail = strstr(line, " - cgroup");
		if (tail == NULL || sscanf(line, "%*s %*s %*s %1023s %1023s", top, mount) != 2
		    || sscanf(tail, " - %15s %*s %255s", type, options) != 2)
			continue;
		bool v2 = strcmp(type, "cgroup2") == 0;
		unescape(top);
		unescape(mount);
		if ((v2 || listed(options, controller)) && own_path(root, v2 ? NULL : controller, own))
			walk_up(root, mount, top, own, fn, arg);
	}
	free(line);
	fclose(f);
}

/* Reads up to two numbers from the first line that starts with the prefix. "max", a missing file and a missing line
 * leave them as they are. */
static void
read_numbers(const char *dir, const char *name, const char *prefix, int64_t *first, int64_t *second)
{
	FILE *f = open_in(dir, name);
	char line[128];
	bool found = false;

	if (f == NULL)
		return;
	while (!found && fgets(line, sizeof line, f) != NULL)
		found = strncmp(line, prefix, strlen(prefix)) == 0;
	if (found)
		(void)!sscanf(line + strlen(prefix), "%" SCNd64 " %" SCNd64, first, second != NULL ? second : &(int64_t){ 0 });
	fclose(f);
}

/* Without a limit, version 1 has a number beyond any machine's memory. Its memory.stat includes the limits of the
 * ancestors that a container cannot see. Version 2 has no such file. */
static void
lower_to_limits(void *arg, const char *dir)
{
	static const char *const limits[][2] = { { "memory.max", "" }, { "memory.high", "" }, { "memory.limit_in_bytes", "" },
		{ "memory.stat", "hierarchical_memory_limit " } };
	int64_t *least = arg;

	for (size_t i = 0; i < rk_countof(limits); i++) {
		int64_t bytes = 0;
		read_numbers(dir, limits[i][0], limits[i][1], &bytes, NULL);
		if (bytes > 0)
			*least = rk_min(*least, bytes);
	}
}

int64_t
host_memory_bytes(const char *root)
{
	int64_t pages = sysconf(_SC_PHYS_PAGES), least = pages > 0 ? pages * sysconf(_SC_PAGESIZE) : INT64_MAX / 2;
	static const int resources[] = { RLIMIT_DATA, RLIMIT_AS };
	struct rlimit limit;

	for (size_t i = 0; i < rk_countof(resources); i++)
		if (getrlimit(resources[i], &limit) == 0 && limit.rlim_cur < (rlim_t)least)
			least = (int64_t)limit.rlim_cur;
	host_cgroup_each(root, "memory", lower_to_limits, &least);
	return least;
}

/* Without a quota, version 2 says "max" and version 1 says -1. */
static void
lower_to_quota(void *arg, const char *dir)
{
	int64_t *least = arg, quota = 0, period = 0;

	read_numbers(dir, "cpu.max", "", &quota, &period);
	read_numbers(dir, "cpu.cfs_quota_us", "", &quota, NULL);
	read_numbers(dir, "cpu.cfs_period_us", "", &period, NULL);
	if (quota > 0 && period > 0)
		*least = rk_min(*least, (quota - 1) / period + 1);
}

int
host_processors(const char *root)
{
	cpu_set_t set;
	int64_t least = sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set) : INT_MAX;

	host_cgroup_each(root, "cpu", lower_to_quota, &least);
	return (int)least;
}
