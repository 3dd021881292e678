/* log_writer.c - see log_writer.h.
 *
 * Standard error stays in blocking mode, because other processes share that mode. The queue drops its oldest lines, so
 * that the last lines before an exit are the ones that survive. */
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include "base/list.h"
#include "base/logging/logger.h"
#include "base/mem.h"
#include "src/host/log_writer.h"
#include "src/host/world.h"

enum { PROGRESS_MS = 1000, REPORT_EVERY_LINES = 1000 };

enum output {
	BLOCKING,    /* a file or /dev/null, or any output before host_log_start */
	NOWAIT,      /* a pipe or socket that supports RWF_NOWAIT */
	POLLED,      /* one that does not: it takes PIPE_BUF bytes if poll finds it writable */
	THREAD_ONLY, /* a terminal, which gives no such guarantee */
};

struct line {
	struct rk_list in_queue, in_droppable;
	size_t len;
	bool keep;
	char text[];
};

static struct {
	pthread_mutex_t lock;
	pthread_cond_t changed;
	_Atomic enum output output;
	struct rk_list queue, droppable;
	size_t bytes[2];   /* queued, indexed by keep */
	bool has_thread;
	bool busy;         /* the thread is writing a line that has left the queue, or reporting */
	bool stalled;      /* a caller has waited for progress in vain, and there has been none since */
	uint64_t written;  /* lines that the thread has finished */
	_Atomic uint64_t dropped, unreported;
} writer = { .lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER,
	.queue = { &writer.queue, &writer.queue }, .droppable = { &writer.droppable, &writer.droppable } };

static _Thread_local bool reporting;

static void
count_dropped(void)
{
	writer.dropped++;
	writer.unreported++;
}

/* Called without the lock, after a successful write. */
static void
report_dropped(void)
{
	uint64_t count = reporting ? 0 : atomic_exchange(&writer.unreported, 0);

	if (count == 0)
		return;
	reporting = true;
	rk_log_write(NULL, 0, RK_LOGGER_ROOT, RK_WARN, RK_FIELDS(rk_field_int("dropped_lines", (int64_t)count)),
	    "Dropped %" PRIu64 " log line%s, because standard error was not read fast enough or could not be written. "
	    "Check the program or the disk that receives the log.", count, count == 1 ? "" : "s");
	reporting = false;
}

static bool
write_blocking(const char *text, size_t len)
{
	while (len > 0) {
		ssize_t n = write(STDERR_FILENO, text, len);
		if (n > 0) {
			text += n;
			len -= (size_t)n;
		} else if (n < 0 && errno == EAGAIN) { /* another process has made it non-blocking */
			(void)poll(&(struct pollfd){ .fd = STDERR_FILENO, .events = POLLOUT }, 1, -1);
		} else if (n == 0 || errno != EINTR) {
			count_dropped();
			return false;
		}
	}
	return true;
}

/* With the lock. Returns the number of bytes written. Errors are left for the thread to find. */
static size_t
write_nowait(const char *text, size_t len)
{
	struct pollfd ready = { .fd = STDERR_FILENO, .events = POLLOUT };
	ssize_t n = 0;

	if (writer.output == NOWAIT) {
		n = pwritev2(STDERR_FILENO, &(struct iovec){ (void *)(uintptr_t)text, len }, 1, -1, RWF_NOWAIT);
		if (n < 0 && errno != EAGAIN && errno != EINTR)
			writer.output = POLLED;
	}
	if (writer.output == POLLED && len <= PIPE_BUF && poll(&ready, 1, 0) == 1 && ready.revents == POLLOUT)
		n = write(STDERR_FILENO, text, len);
	return n > 0 ? (size_t)n : 0;
}

static void
dequeue(struct line *line)
{
	rk_list_del(&line->in_queue);
	rk_list_del(&line->in_droppable);
	writer.bytes[line->keep] -= sizeof *line + line->len;
}

static void *
drain(void *arg)
{
	pthread_mutex_lock(&writer.lock);
	for (;;) {
		while (rk_list_empty(&writer.queue))
			pthread_cond_wait(&writer.changed, &writer.lock);
		struct line *line = rk_of(writer.queue.next, struct line, in_queue);
		dequeue(line);
		bool report = rk_list_empty(&writer.queue) || writer.written % REPORT_EVERY_LINES == 0;
		writer.busy = true;
		pthread_mutex_unlock(&writer.lock);
		if (write_blocking(line->text, line->len) && report)
			report_dropped();
		rk_mem_put(line);
		pthread_mutex_lock(&writer.lock);
		writer.busy = writer.stalled = false;
		writer.written++;
		pthread_cond_broadcast(&writer.changed);
	}
	return arg;
}

static struct timespec
deadline_in(int ms)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	int64_t ns = t.tv_nsec + (int64_t)ms * 1000000;
	return (struct timespec){ .tv_sec = t.tv_sec + ns / 1000000000, .tv_nsec = ns % 1000000000 };
}

static bool
wait_for_change(const struct timespec *deadline)
{
	return pthread_cond_clockwait(&writer.changed, &writer.lock, CLOCK_MONOTONIC, deadline) == 0;
}

/* With the lock. False if the line has to be dropped. */
static bool
make_room(size_t bytes, bool keep)
{
	while (!keep && writer.bytes[false] + bytes > HOST_LOG_QUEUE_BYTES && !rk_list_empty(&writer.droppable)) {
		struct line *oldest = rk_of(writer.droppable.next, struct line, in_droppable);
		dequeue(oldest);
		rk_mem_put(oldest);
		count_dropped();
	}
	while (keep && writer.bytes[true] + bytes > HOST_LOG_KEPT_BYTES) {
		struct timespec deadline = deadline_in(PROGRESS_MS);
		if (writer.stalled)
			return false;
		for (uint64_t before = writer.written; writer.written == before && !writer.stalled;)
			writer.stalled = !wait_for_change(&deadline) && writer.written == before;
	}
	return true;
}

static void
enqueue(const char *text, size_t len, bool keep)
{
	struct line *line = NULL;
	pthread_t thread;

	if (!writer.has_thread && (writer.has_thread = host_thread_start(&thread, drain, NULL)))
		pthread_detach(thread);
	/* The thread itself must not wait for room when it reports. */
	if (writer.has_thread && (reporting || make_room(sizeof *line + len, keep)))
		line = rk_mem_try(sizeof *line + len);
	if (line == NULL) {
		count_dropped();
		return;
	}
	*line = (struct line){ .len = len, .keep = keep };
	memcpy(line->text, text, len);
	rk_list_add(&writer.queue, &line->in_queue);
	rk_list_init(&line->in_droppable);
	if (!keep)
		rk_list_add(&writer.droppable, &line->in_droppable);
	writer.bytes[keep] += sizeof *line + len;
	pthread_cond_broadcast(&writer.changed);
}

void
host_log_write(const char *text, size_t len, bool keep)
{
	int saved_errno = errno;
	bool done;

	if (writer.output == BLOCKING) {
		done = write_blocking(text, len);
	} else {
		pthread_mutex_lock(&writer.lock);
		size_t sent = !writer.busy && rk_list_empty(&writer.queue) ? write_nowait(text, len) : 0;
		done = sent == len;
		if (!done) /* without its end, a partly written line would corrupt the next one */
			enqueue(text + sent, len - sent, keep || reporting || sent > 0);
		pthread_mutex_unlock(&writer.lock);
	}
	if (done)
		report_dropped();
	errno = saved_errno;
}

void
host_log_flush(void)
{
	struct timespec deadline = deadline_in(HOST_LOG_FLUSH_MS);

	pthread_mutex_lock(&writer.lock);
	while ((writer.busy || !rk_list_empty(&writer.queue)) && wait_for_change(&deadline))
		;
	pthread_mutex_unlock(&writer.lock);
}

void
host_log_start(void)
{
	struct stat st;

	if (isatty(STDERR_FILENO))
		writer.output = THREAD_ONLY;
	else if (fstat(STDERR_FILENO, &st) == 0 && (S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode)))
		writer.output = NOWAIT;
	(void)atexit(host_log_flush);
}

uint64_t
host_log_dropped(void)
{
	return writer.dropped;
}
