/* system.h - the operating system as the Connect worker uses it: clocks, threads, files and child processes.
 *
 * Any thread may call these functions. Those that return false or -1 leave the cause in errno. Times ending in _ms are
 * those of host_clock_ms, and INT64_MAX is never. */
#ifndef HOST_CONNECT_SYSTEM_H
#define HOST_CONNECT_SYSTEM_H
#include "base/arena.h"
#include "src/host/clock.h"

/* Sets up logging, signals and memory allocation. Call it before any thread is started. */
void host_process_prepare(void);
void host_process_exit(int status) __attribute__((noreturn)); /* without waiting for other threads */
void host_process_ready(void);                                /* notifies systemd */
char **host_variables(void);                                  /* the environment */
const char *host_machine_name(struct rk_arena *);

void host_sleep_ms(int64_t);
void host_random_fill(void *, size_t len);
enum { HOST_DIGEST_MAX = 64 };
/* Returns the digest's length; 0: OpenSSL does not know or allow the algorithm. */
int32_t host_digest(const char *algorithm, struct rk_str, uint8_t digest[HOST_DIGEST_MAX]);

/* --- threads */

/* The thread is detached, and blocks all signals. */
rk_must_use bool host_thread_spawn(const char *name, void (*run)(void *), void *arg);

/* A mutex with a condition variable. */
struct host_monitor;
struct host_monitor *host_monitor_new(void);
void host_monitor_free(struct host_monitor *);
void host_monitor_enter(struct host_monitor *);
void host_monitor_leave(struct host_monitor *);
bool host_monitor_wait(struct host_monitor *, int64_t until_ms); /* false: the time has passed */
void host_monitor_notify(struct host_monitor *);                 /* wakes all waiters */

/* --- descriptors */

int host_event_new(void); /* readable from host_event_set until host_event_clear */
void host_event_set(int fd);
void host_event_clear(int fd);
void host_fd_close(int fd); /* -1 is allowed */

struct host_watch {
	int fd;        /* -1: ignored */
	bool in, out;  /* what to wait for */
	bool is_ready; /* the result; also true after an error or a hang-up */
};
enum { HOST_WATCHES_MAX = 5 };
void host_fd_wait(struct host_watch *, uint32_t count, int64_t until_ms);
/* As read(2) and write(2). */
int64_t host_fd_read(int fd, void *, size_t len);
int64_t host_fd_write_some(int fd, const void *, size_t len);

/* --- regular files */

/* The absolute path without links. A missing last component is allowed. NULL: its directory cannot be resolved. */
const char *host_path_resolve(struct rk_arena *, const char *path);
/* The paths in a directory that end in the suffix, sorted. */
uint32_t host_path_list(struct rk_arena *, const char *directory, const char *suffix, const char ***paths);
/* True only if the user's home directory certainly has no such entry. */
bool host_home_lacks(struct rk_arena *, const char *name);
const char *host_system_roots(void); /* the PEM file with the system's certificate authorities */
/* These refuse a link as the last component, and anything but a regular file (EINVAL). */
int host_path_open_reading(const char *path);
int host_path_open_appending(const char *path); /* creates the file, and makes its name durable */
/* Replaces the file's content atomically and durably. */
rk_must_use bool host_path_replace(const char *path, struct rk_str content);
/* Locks PATH.lock until the process ends. EWOULDBLOCK: another process has it. */
rk_must_use bool host_path_reserve(const char *path);
/* The size of the file that has this path in place of the open one; -1: there is no other file. */
int64_t host_path_successor_size(const char *path, int fd);
bool host_fd_is_deleted(int fd);
int64_t host_fd_size(int fd);
int64_t host_fd_read_at(int fd, void *, size_t len, int64_t pos);
rk_must_use bool host_fd_write_all(int fd, const void *, size_t len);
rk_must_use bool host_fd_sync(int fd);

/* --- child processes */

struct host_child {
	int pid;                  /* 0: none */
	int input, output, error; /* non-blocking pipes to its standard streams */
};
/* The child leads a process group of its own. */
rk_must_use bool host_child_start(struct host_child *, const char *const *argv, const char *directory);
/* Closes the pipes, waits for the child to exit, and then kills its group. Returns the exit status, or 128 + signal. */
int host_child_stop(struct host_child *, int64_t until_ms);
#endif
