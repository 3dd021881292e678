/* cgroup.h - the limits that control groups, version 1 or 2, put on this process.
 *
 * root is "" for the real machine; a test passes a directory that has its own proc/self and cgroup mounts. */
#ifndef HOST_CGROUP_H
#define HOST_CGROUP_H

/* Calls fn with the directory of this process's cgroup and of each visible ancestor, in the version 1 hierarchy that
 * has the controller ("memory", "cpu") and in the version 2 hierarchy. A directory may lack the controller's files. */
void host_cgroup_each(const char *root, const char *controller, void (*fn)(void *arg, const char *dir), void *arg);
/* The memory that this process may use: the least of the machine's memory, its cgroups' limits, RLIMIT_DATA
 * and RLIMIT_AS. */
int64_t host_memory_bytes(const char *root);
/* The processors that this process may use: the least of its affinity mask and its cgroup quotas, rounded up. */
int host_processors(const char *root);
#endif
