/* crash.c - the last things a process does: it names the mapped file that is not what it was, and keeps secrets out of
 * its core dump.
 *
 * LMDB reads its file through a mapping. A damaged page sends it to places past the file's end, a failed disk
 * to pages that cannot be read; the kernel answers both with SIGBUS. Nothing can be saved then, but the operator
 * must hear the file's name: /proc/self/maps knows it from the address. Only calls that are safe in a signal
 * handler are made here.
 *
 * Passwords and private keys are in the heap, and those that came with the environment above the first stack. A core
 * dump has neither: it has the stack of the thread that crashed and the static data, which tell where and why. (A stack
 * that has run over has no room for this, and everything is dumped.) */
#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include "src/host/world.h"
#include "storage/file.tbl"

enum { LINE = PATH_MAX + 128, HEAP_MIN = 128 << 10, ARENA_ALIGN = 64 << 20 };

/* Gives up if the log's reader has stalled, because the process must still end. */
static void
put(const char *text)
{
	if (poll(&(struct pollfd){ .fd = STDERR_FILENO, .events = POLLOUT }, 1, 1000) != 0)
		(void)!write(STDERR_FILENO, text, strlen(text));
}

static bool
hex(const char **p, uintptr_t *v)
{
	const char *from = *p;

	for (*v = 0;; (*p)++)
		if (**p >= '0' && **p <= '9')
			*v = *v * 16 + (uintptr_t)(**p - '0');
		else if (**p >= 'a' && **p <= 'f')
			*v = *v * 16 + (uintptr_t)(**p - 'a' + 10);
		else
			return *p > from;
}

/* The path in a line of /proc/self/maps ("from-to rights offset device inode path") that covers addr, or NULL. */
static const char *
path_of(const char *line, uintptr_t addr)
{
	uintptr_t from, to;

	if (!hex(&line, &from) || *line++ != '-' || !hex(&line, &to) || addr < from || addr >= to)
		return NULL;
	return strchr(line, '/');
}

/* Reads the maps line by line; line has LINE bytes. */
static const char *
mapped_file(uintptr_t addr, char *line)
{
	int fd = open("/proc/self/maps", O_RDONLY | O_CLOEXEC);
	const char *path = NULL;
	uint32_t n = 0;
	char c;

	while (fd >= 0 && path == NULL && read(fd, &c, 1) == 1)
		if (c == '\n') {
			line[n] = '\0';
			path = path_of(line, addr);
			n = 0;
		} else if (n < LINE - 1) {
			line[n++] = c;
		}
	if (fd >= 0)
		close(fd);
	return path;
}

static uintptr_t strings; /* arguments and the environment: from here to the end of the first stack */

static void
hide(uintptr_t from, uintptr_t to)
{
	if (from < to)
		(void)madvise((void *)from, to - from, MADV_DONTDUMP);
}

/* A debugger needs the libraries' small mappings. A thread's malloc arena can be as small, but glibc aligns it. */
static bool
may_be_heap(uintptr_t from, uintptr_t to)
{
	return to - from >= HEAP_MIN || from % ARENA_ALIGN == 0;
}

/* Hides a line of /proc/self/maps if it may be heap, unless it has the crashed thread's stack or the static data. */
static void
hide_line(const char *text, const void *stack, const void *data)
{
	uintptr_t from, to;

	if (!hex(&text, &from) || *text++ != '-' || !hex(&text, &to))
		return;
	if (strstr(text, " /memfd:") != NULL) /* the metadata image has credentials, and would be dumped like the heap */
		hide(from, to);
	if (strchr(text, '/') != NULL)
		return;
	if (strings >= from && strings < to)
		explicit_bzero((void *)strings, to - strings);
	if (may_be_heap(from, to) && strstr(text, "[stack]") == NULL && ((uintptr_t)stack < from || (uintptr_t)stack >= to)
	    && ((uintptr_t)data < from || (uintptr_t)data >= to))
		hide(from, to);
}

static void
stand_still(int sig)
{
	(void)sig;
	for (;;)
		pause();
}

/* A dump has every thread's registers, and the wide ones still hold what was copied last: a request with a password,
 * say. A handler begins with empty ones; the old are put on the thread's stack, which is hidden. */
static void
empty_registers(void)
{
	static _Alignas(struct dirent64) char names[4096];
	int fd = open("/proc/self/task", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	(void)sigaction(HOST_STAND_STILL, &(struct sigaction){ .sa_handler = stand_still }, NULL);
	for (ssize_t n; fd >= 0 && (n = getdents64(fd, names, sizeof names)) > 0;)
		for (const char *at = names; at < names + n; at += ((const struct dirent64 *)(const void *)at)->d_reclen) {
			pid_t id = atoi(((const struct dirent64 *)(const void *)at)->d_name);
			if (id > 0 && id != getpid() && id != gettid())
				(void)tgkill(getpid(), id, HOST_STAND_STILL);
		}
	(void)nanosleep(&(struct timespec){ .tv_nsec = 100000000 }, NULL); /* until they have had a turn */
}

static void
on_crash(int sig)
{
	static char line[LINE];
	int fd = open("/proc/self/maps", O_RDONLY | O_CLOEXEC);
	uint32_t n = 0;
	char c;

	if (sig != SIGABRT) /* whoever aborts has said why */
		put("FATAL The process has crashed. Start it again, and report this with its core dump if there is one.\n");
	empty_registers();
	while (fd >= 0 && read(fd, &c, 1) == 1)
		if (c == '\n') {
			line[n] = '\0';
			hide_line(line, &c, line);
			n = 0;
		} else if (n < LINE - 1) {
			line[n++] = c;
		}
	if (fd >= 0)
		close(fd);
	(void)raise(sig); /* the handler is gone: this ends the process when it returns */
}

static void
on_bus_error(int sig, siginfo_t *info, void *context)
{
	static char line[LINE];
	const char *path = mapped_file((uintptr_t)info->si_addr, line);

	(void)context;
	if (path == NULL) {
		on_crash(sig);
		return;
	}
	put("FATAL ");
	put(path);
	put(" is damaged, or its disk is failing: a part of the file cannot be read. ");
	if (strstr(path, "/image/") != NULL)
		put("You can remove the image: it is rebuilt from the newest snapshot and the metadata log.\n");
	else if (strstr(path, "/" ST_FILE_METADATA_LOG) != NULL)
		put("If the quorum has other voters, move the file elsewhere and start this node: it then copies their log. "
		    "If this node is the only voter, restore the directory from a backup.\n");
	else
		put("Check the disk, and restore the file from a backup.\n");
	_exit(1);
}

void
host_crash_setup(void)
{
	struct sigaction a = { .sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO | SA_RESETHAND },
			 b = { .sa_handler = on_crash, .sa_flags = (int)SA_RESETHAND };

	sigemptyset(&a.sa_mask);
	sigaddset(&a.sa_mask, HOST_STAND_STILL); /* two threads that crash must not stop each other */
	(void)sigaction(SIGBUS, &a, NULL);
	b.sa_mask = a.sa_mask;
	strings = getauxval(AT_RANDOM);
#ifndef __SANITIZE_ADDRESS__ /* which has handlers of its own */
	static const int deadly[] = { SIGABRT, SIGSEGV, SIGILL, SIGFPE, SIGSYS, SIGTRAP };
	for (size_t i = 0; i < rk_countof(deadly); i++)
		(void)sigaction(deadly[i], &b, NULL);
#endif
}
