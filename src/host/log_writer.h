/* log_writer.h - writes finished log lines to standard error, without waiting for a reader that has stalled.
 *
 * A line is written at once if that cannot wait for a reader. Otherwise it joins a bounded queue, which a thread
 * drains in order. A regular file has no reader, and is always written at once. Any thread may call these functions. */
#ifndef HOST_LOG_WRITER_H
#define HOST_LOG_WRITER_H

enum {
	HOST_LOG_QUEUE_BYTES = 1 << 20, /* of ordinary lines; beyond this the oldest are dropped */
	HOST_LOG_KEPT_BYTES = 16 << 20, /* of lines with keep */
	HOST_LOG_FLUSH_MS = 3000,
};

/* Until this call, writes block like any other output. The process must not fork afterwards and go on logging. The
 * queue is flushed at exit. */
void host_log_start(void);
/* keep: the line does not make way for newer ones. If too many such lines are queued, the caller waits for as long as
 * the reader makes progress, and the line is dropped otherwise. */
void host_log_write(const char *text, size_t len, bool keep);
/* Waits until the queue is empty, but at most HOST_LOG_FLUSH_MS. */
void host_log_flush(void);
uint64_t host_log_dropped(void); /* lines since the process started */
#endif
