/* subprocess.c - runs the program of a subprocess connector for one session of a task. */
#include "src/connect/subprocess/subprocess.h"

enum { READ_BYTES = 64 << 10, LOG_LINE_MAX = 1000, EXIT_MS = 2000, LINES_PER_POLL = 500 };

struct process {
	struct host_child child;
	struct connect_buffer out, in, log; /* to its standard input; from its standard output and error */
	size_t out_done, in_done, in_scanned;
	char last_log[LOG_LINE_MAX + 1];
	bool has_uncovered_records; /* since the last checkpoint */
	bool has_new_checkpoint;    /* since the last commit */
	bool awaits_flushed;
};

static bool
start(struct connect_session *s)
{
	const struct connect_program *program = s->connector.plugin->data;
	struct process *p = s->state = connect_new(&s->connector.arena, struct process);

	if (!host_child_start(&p->child, program->argv, program->directory))
		return connect_fail(&s->context.error, "Cannot run %s in %s: %s", program->argv[0], program->directory,
		    strerror(errno));
	connect_put_object(&p->out, NULL);
	connect_put_member_text(&p->out, "type", "start");
	connect_put_member_int(&p->out, "protocol", 1);
	connect_put_member_int(&p->out, "task", s->index);
	connect_put_member_int(&p->out, "tasks", s->connector.task_count);
	connect_put_member(&p->out, "config");
	connect_put_props(&p->out, &s->connector.props);
	if (s->connector.plugin->kind == CONNECT_SOURCE) {
		connect_put_member(&p->out, "offsets");
		connect_source_put_offsets(s, &p->out);
	}
	connect_put_text(&p->out, "}\n");
	return true;
}

/* --- the pipes. None of these functions blocks. */

static void
read_log(struct connect_session *s, struct process *p)
{
	int64_t n = p->child.error < 0 ? -1 : host_fd_read(p->child.error, connect_room(&p->log, READ_BYTES), READ_BYTES);
	size_t done = 0;

	if (n == 0) {
		host_fd_close(p->child.error);
		p->child.error = -1;
	}
	p->log.len += (size_t)rk_max(n, 0);
	while (done < p->log.len) {
		size_t len = (size_t)rk_min((int64_t)(p->log.len - done), LOG_LINE_MAX);
		const char *line = p->log.at + done, *end = memchr(line, '\n', len);
		if (end == NULL && len < LOG_LINE_MAX && n != 0)
			break;
		len = end == NULL ? len : (size_t)(end - line);
		if (len > 0)
			rk_say(RK_INFO, "Task %s: %s", s->id,
			    rk_str_copy(p->last_log, sizeof p->last_log, (struct rk_str){ line, (int32_t)len }));
		done += len + (end != NULL);
	}
	connect_buffer_consume(&p->log, done);
}

/* If the program has closed its input, the output is dropped: its exit is noticed on its standard output. */
static void
write_some(struct process *p)
{
	int64_t n = p->out_done == p->out.len
	    ? 0
	    : host_fd_write_some(p->child.input, p->out.at + p->out_done, p->out.len - p->out_done);

	p->out_done = n < 0 && errno != EAGAIN ? p->out.len : p->out_done + (size_t)rk_max(n, 0);
	if (p->out_done == p->out.len) {
		connect_buffer_clear(&p->out);
		p->out_done = 0;
	}
}

static bool
report_exit(struct connect_session *s, struct process *p)
{
	host_fd_wait(&(struct host_watch){ p->child.error, .in = true }, 1, host_clock_ms() + 100);
	read_log(s, p);
	int status = host_child_stop(&p->child, host_clock_ms() + EXIT_MS);
	return connect_fail(&s->context.error, "The connector's program exited with status %d%s%s", status,
	    p->last_log[0] == '\0' ? "" : ". Its last message was: ", p->last_log);
}

/* The line is null if no complete one has arrived. It is valid until the next call. */
static bool
next_line(struct connect_session *s, struct process *p, struct rk_str *line)
{
	for (*line = RK_STR_NULL;;) {
		const char *end =
		    p->in_scanned == p->in.len ? NULL : memchr(p->in.at + p->in_scanned, '\n', p->in.len - p->in_scanned);
		if (end != NULL) {
			*line = (struct rk_str){ p->in.at + p->in_done, (int32_t)(end - p->in.at - (int64_t)p->in_done) };
			p->in_done = p->in_scanned = (size_t)(end + 1 - p->in.at);
			return true;
		}
		connect_buffer_consume(&p->in, p->in_done);
		p->in_done = 0;
		p->in_scanned = p->in.len;
		if (p->in.len > CONNECT_LINE_BYTES_MAX)
			return connect_fail(&s->context.error, "The connector's program wrote a line of more than 256 MiB");
		int64_t n = host_fd_read(p->child.output, connect_room(&p->in, READ_BYTES), READ_BYTES);
		if (n <= 0)
			return (n < 0 && errno == EAGAIN) || report_exit(s, p);
		p->in.len += (size_t)n;
	}
}

static void
fill_watches(const struct process *p, struct host_watch watch[3])
{
	watch[0] = (struct host_watch){ p->child.output, .in = true };
	watch[1] = (struct host_watch){ p->child.error, .in = true };
	watch[2] = (struct host_watch){ p->child.input, .out = p->out.len > 0 };
}

/* --- messages */

static bool
handle_line(struct connect_session *s, struct process *p, struct rk_str line)
{
	bool is_source = s->connector.plugin->kind == CONNECT_SOURCE;
	struct connect_message m;

	connect_context_next(&s->context);
	if (rk_str_trim(line).len == 0)
		return true;
	if (!connect_message_read(&s->context, line, &m))
		return connect_wrap(&s->context.error, "The connector's program wrote an invalid line to its standard output");
	if (m.type == CONNECT_MESSAGE_ERROR)
		return connect_wrap(&s->context.error, "The connector's program reported an error");
	if (is_source == (m.type == CONNECT_MESSAGE_FLUSHED))
		return connect_fail(&s->context.error, "The connector's program sent a message of a %s",
		    is_source ? "sink" : "source");
	if (m.type == CONNECT_MESSAGE_FLUSHED) {
		if (!p->awaits_flushed || p->out.len > 0)
			return connect_fail(&s->context.error, "The connector's program sent flushed without a flush request");
		p->awaits_flushed = false;
		return true;
	}
	p->has_uncovered_records = m.type == CONNECT_MESSAGE_RECORD;
	p->has_new_checkpoint |= m.type == CONNECT_MESSAGE_CHECKPOINT;
	return m.type == CONNECT_MESSAGE_RECORD ? connect_source_emit(s, &m.record)
	                                        : connect_source_checkpoint(s, m.partition, m.offset);
}

/* With exactly-once it returns at each checkpoint, because a transaction can only end there. */
static enum connect_poll
poll_program(struct connect_session *s, struct connect_idle *idle)
{
	struct process *p = s->state;
	struct rk_str line;

	write_some(p);
	read_log(s, p);
	for (int i = 0; i < LINES_PER_POLL; i++) {
		if (!next_line(s, p, &line) || (line.len >= 0 && !handle_line(s, p, line)))
			return CONNECT_POLL_FAILED;
		if (line.len < 0) {
			fill_watches(p, idle->watch);
			idle->count = 3;
			return CONNECT_POLL_IDLE;
		}
		if (s->connector.settings->exactly_once && !p->has_uncovered_records)
			break;
	}
	return CONNECT_POLL_MORE;
}

static bool
can_commit(struct connect_session *s)
{
	return !((struct process *)s->state)->has_uncovered_records;
}

/* A program need not read these messages, so one is skipped while an earlier one is still unsent. */
static bool
committed(struct connect_session *s)
{
	struct process *p = s->state;

	if (p->has_new_checkpoint && p->out.len == 0) {
		connect_put_object(&p->out, NULL);
		connect_put_member_text(&p->out, "type", "committed");
		connect_put_member(&p->out, "offsets");
		connect_source_put_offsets(s, &p->out);
		connect_put_text(&p->out, "}\n");
		p->has_new_checkpoint = false;
	}
	write_some(p);
	return true;
}

static bool
put(struct connect_session *s, const struct connect_record *r)
{
	return connect_message_put_record(&s->context, r, &((struct process *)s->state)->out);
}

static bool
flush(struct connect_session *s, bool *is_durable)
{
	static const char request[] = "{\"type\":\"flush\"}\n";
	struct process *p = s->state;
	struct connect_idle idle;

	p->awaits_flushed = *is_durable;
	if (*is_durable)
		connect_put_text(&p->out, request);
	for (enum connect_poll result; (result = poll_program(s, &idle)) != CONNECT_POLL_FAILED;) {
		if (p->out.len == 0 && !p->awaits_flushed)
			return true;
		if (!connect_session_wait_to_finish(s, idle.watch, result == CONNECT_POLL_IDLE ? 3 : 0,
		        result == CONNECT_POLL_IDLE ? INT64_MAX : 0))
			break;
	}
	return false;
}

static void
stop(struct connect_session *s)
{
	struct process *p = s->state;

	host_child_stop(&p->child, host_clock_ms() + EXIT_MS);
	connect_buffer_free(&p->out);
	connect_buffer_free(&p->in);
	connect_buffer_free(&p->log);
}

const struct connect_connector_ops connect_subprocess_ops = { .start = start, .stop = stop, .poll = poll_program,
	.can_commit = can_commit, .committed = committed, .put = put, .flush = flush, .watch = poll_program };
