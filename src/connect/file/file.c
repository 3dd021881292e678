/* file.c - see file.h. Both connectors use only regular files in the worker's allowed paths. */
#include "src/connect/file/file.h"
#include "src/connect/data/text.h"
#include "src/connect/task/task.h"

enum { READ_BYTES = 256 << 10, LINE_BYTES_MAX = 128 << 20, LOOK_MS = 250, TAIL_BYTES = 1024 };

struct file {
	const char *path, *partition;
	struct rk_str topic;
	int fd;
	int64_t position;            /* of the first byte in the buffer, which starts a line */
	int64_t tail_len, tail_crc;  /* the last bytes before the position, which identify the file */
	struct connect_buffer bytes; /* an incomplete line, or the sink's next lines */
	bool was_missing;
};

static void
check(struct connect_connector *c)
{
	struct connect_error e;

	if (connect_allowed_path(c->settings->allowed_paths, &c->arena, connect_config_text(&c->config, "file"), &e) == NULL)
		connect_problem(&c->problems, "file", "Invalid value for configuration file: %s", e.text);
}

static struct file *
new_state(struct connect_session *s)
{
	struct file *f = s->state = connect_new(&s->connector.arena, struct file);

	f->path = connect_config_text(&s->connector.config, "file");
	f->fd = -1;
	return f;
}

/* The path is checked each time, because a link in it may have changed. A missing file leaves fd at -1. */
static bool
open_file(struct connect_session *s, int (*open_path)(const char *))
{
	struct file *f = s->state;
	const char *resolved =
	    connect_allowed_path(s->connector.settings->allowed_paths, &s->context.arena, f->path, &s->context.error);

	if (resolved == NULL)
		return false;
	f->fd = open_path(resolved);
	return f->fd >= 0 || (errno == ENOENT && open_path == host_path_open_reading)
	    || connect_fail(&s->context.error, "Cannot open %s: %s", f->path,
	        errno == EINVAL ? "it is not a regular file" : strerror(errno));
}

static void
stop(struct connect_session *s)
{
	struct file *f = s->state;

	host_fd_close(f->fd);
	connect_buffer_free(&f->bytes);
}

/* --- the source */

static const struct connect_key source_keys[] = {
	{ "file", CONNECT_KEY_STRING, .doc = "The file to read, in the worker's rookery.allowed.paths.", .is_required = true },
	{ "topic", CONNECT_KEY_STRING, .doc = "The topic that gets one record for each line.", .is_required = true },
	{ "batch.size", CONNECT_KEY_INT, "2000", .doc = "Has no effect: the task reads 256 KiB at a time.", .least = 1 },
	{ 0 }
};

static bool
check_offset(struct connect_connector *c, const struct rk_json *partition, const struct rk_json *offset,
    struct connect_error *e)
{
	int64_t position;

	(void)c;
	return offset == NULL
	    || (rk_json_text(partition, "filename").len >= 0 && connect_json_int(offset, "position", &position)
	        && position >= 0)
	    || connect_fail(e, "The partition needs a filename, and the offset a position that is not negative");
}

static bool
start_source(struct connect_session *s)
{
	struct file *f = new_state(s);

	f->topic = rk_str_of(connect_config_text(&s->connector.config, "topic"));
	f->partition = connect_json_of_text(&s->connector.arena, "filename", f->path).at;
	const struct rk_json *offset = connect_source_offset(s, f->partition);
	if (offset == NULL || !connect_json_int(offset, "tail_crc", &f->tail_crc)
	    || !connect_json_int(offset, "tail_len", &f->tail_len) || f->tail_len < 0 || f->tail_len > TAIL_BYTES)
		f->tail_len = 0;
	return offset == NULL || (connect_json_int(offset, "position", &f->position) && f->position >= 0)
	    || connect_fail(&s->context.error, "The stored offset of %s has no valid position", f->path);
}

/* Emits the complete lines. As in Java, a line ends in LF, CR LF or CR. The first from bytes hold no line end. */
static bool
emit_lines(struct connect_session *s, struct file *f, size_t from)
{
	const char *at = f->bytes.at;
	size_t start = f->position == 0 && f->bytes.len >= 3 && memcmp(at, "\xef\xbb\xbf", 3) == 0 ? 3 : 0, done = 0;

	for (size_t i = from; i < f->bytes.len; i++) {
		if (at[i] != '\n' && (at[i] != '\r' || i + 1 == f->bytes.len))
			continue;
		struct connect_record r = { f->topic, -1, host_wall_ns() / 1000000,
			.value = { connect_schema_primitive(CONNECT_STRING, false),
			connect_string((struct rk_str){ at + start, (int32_t)(i - start) }) } };
		connect_context_next(&s->context);
		if (!connect_source_emit(s, &r))
			return false;
		i += at[i] == '\r' && at[i + 1] == '\n';
		start = done = i + 1;
	}
	if (done > 0) {
		f->tail_len = (int64_t)rk_min(done, TAIL_BYTES);
		f->tail_crc = rk_crc32c(0, at + done - f->tail_len, (size_t)f->tail_len);
	}
	f->position += (int64_t)done;
	connect_buffer_consume(&f->bytes, done);
	return f->bytes.len <= LINE_BYTES_MAX
	    || connect_fail(&s->context.error, "The line at byte %" PRId64 " of %s is longer than 128 MiB", f->position,
	        f->path);
}

/* A position means nothing in a file that was replaced, or truncated and written again. */
static bool
check_tail(struct connect_session *s, const struct file *f)
{
	char tail[TAIL_BYTES];
	int64_t len = rk_min(f->tail_len, f->position), n = host_fd_read_at(f->fd, tail, (size_t)len, f->position - len);

	if (n < 0)
		return connect_retry(&s->context.error, "Cannot read %s: %s", f->path, strerror(errno));
	return (host_fd_size(f->fd) >= f->position && (len == 0 || (n == len && rk_crc32c(0, tail, (size_t)n) == f->tail_crc)))
	    || connect_fatal(&s->context.error,
	        "%s no longer has the %" PRId64 " bytes that were read, so it was truncated or replaced, and the old file may "
	        "have unread lines. Put the old file back, or stop the connector and reset its offsets to read the new one",
	        f->path, f->position);
}

/* The old file of a rotation has been read to its end, so its last line is complete. */
static bool
leave_file(struct connect_session *s, struct file *f)
{
	if (f->bytes.len > 0) {
		connect_put_char(&f->bytes, '\n');
		if (!emit_lines(s, f, 0))
			return false;
	}
	rk_say(RK_INFO, "Task %s goes on with the new file %s.", s->id, f->path);
	host_fd_close(f->fd);
	f->fd = -1;
	f->position = 0;
	return true;
}

static enum connect_poll
poll_source(struct connect_session *s, struct connect_idle *idle)
{
	struct file *f = s->state;
	size_t had = f->bytes.len;

	connect_context_next(&s->context);
	idle->until_ms = host_clock_ms() + LOOK_MS;
	if (f->fd < 0 && !open_file(s, host_path_open_reading))
		return CONNECT_POLL_FAILED;
	if (f->fd < 0) {
		if (!f->was_missing)
			rk_say(RK_WARN, "Task %s waits for the file %s.", s->id, f->path);
		f->was_missing = true;
		return CONNECT_POLL_IDLE;
	}
	/* Until the new file has data, the writer may still use the old one. */
	bool is_rotated = host_path_successor_size(f->path, f->fd) > 0;
	int64_t n = host_fd_read_at(f->fd, connect_room(&f->bytes, READ_BYTES), READ_BYTES, f->position + (int64_t)had);
	if (n < 0)
		connect_retry(&s->context.error, "Cannot read %s: %s", f->path, strerror(errno));
	if (n < 0 || !check_tail(s, f))
		return CONNECT_POLL_FAILED;
	if (n == 0)
		return !is_rotated ? CONNECT_POLL_IDLE : leave_file(s, f) ? CONNECT_POLL_MORE : CONNECT_POLL_FAILED;
	f->bytes.len += (size_t)n;
	if (f->position == 0 && f->bytes.len >= 2 && (rk_get16(f->bytes.at) | 0x0101) == 0xffff)
		connect_fail(&s->context.error, "%s is in UTF-16. Save it as UTF-8", f->path);
	else if (emit_lines(s, f, had == 0 ? 0 : had - 1))
		return CONNECT_POLL_MORE;
	return CONNECT_POLL_FAILED;
}

static bool
checkpoint(struct connect_session *s)
{
	struct file *f = s->state;
	struct connect_buffer b = { 0 };

	if (f->position == 0)
		return true;
	connect_put_object(&b, NULL);
	connect_put_member_int(&b, "position", f->position);
	connect_put_member_int(&b, "tail_len", f->tail_len);
	connect_put_member_int(&b, "tail_crc", f->tail_crc);
	connect_put_char(&b, '}');
	return connect_source_checkpoint(s, rk_str_of(f->partition), connect_buffer_finish(&b, &s->context.arena));
}

/* --- the sink */

static const struct connect_key sink_keys[] = {
	{ "file", CONNECT_KEY_STRING, .doc = "The file to append to, in the worker's rookery.allowed.paths.",
	    .is_required = true },
	{ 0 }
};

static bool
start_sink(struct connect_session *s)
{
	struct file *f = new_state(s);
	char last = '\n';

	if (!open_file(s, host_path_open_appending))
		return false;
	/* After a crash or a full disk, the repeated record must not continue a partial line. */
	if (host_fd_read_at(f->fd, &last, 1, rk_max(host_fd_size(f->fd) - 1, 0)) == 1 && last != '\n')
		connect_put_char(&f->bytes, '\n');
	return true;
}

static bool
put(struct connect_session *s, const struct connect_record *r)
{
	struct file *f = s->state;

	connect_put_java_text(&f->bytes, r->value.value);
	connect_put_char(&f->bytes, '\n');
	return true;
}

static bool
flush(struct connect_session *s, bool *is_durable)
{
	struct file *f = s->state;

	/* After a rotation, nobody would read the old file. */
	if (host_path_successor_size(f->path, f->fd) >= 0 || host_fd_is_deleted(f->fd)) {
		if (!host_fd_sync(f->fd))
			return connect_fail(&s->context.error, "Cannot write %s: %s", f->path, strerror(errno));
		host_fd_close(f->fd);
		f->fd = -1;
		if (!open_file(s, host_path_open_appending))
			return false;
	}
	if (!host_fd_write_all(f->fd, f->bytes.at, f->bytes.len) || (*is_durable && !host_fd_sync(f->fd)))
		return connect_fail(&s->context.error, "Cannot write %s: %s", f->path, strerror(errno));
	connect_buffer_clear(&f->bytes);
	return true;
}

static const struct connect_connector_ops source_ops = { "org.apache.kafka.connect.file.FileStreamSourceTask",
	.has_one_task = true, .check = check, .start = start_source, .stop = stop, .poll = poll_source,
	    .checkpoint = checkpoint,
	.check_offset = check_offset };
static const struct connect_connector_ops sink_ops = { "org.apache.kafka.connect.file.FileStreamSinkTask",
    .check = check,
	.start = start_sink, .stop = stop, .put = put, .flush = flush };

const struct connect_plugin connect_file_connectors[] = {
	{ "org.apache.kafka.connect.file.FileStreamSinkConnector", CONNECT_SINK, sink_keys, .ops = &sink_ops },
	{ "org.apache.kafka.connect.file.FileStreamSourceConnector", CONNECT_SOURCE, source_keys, .ops = &source_ops },
	{ 0 }
};
