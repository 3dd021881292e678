/* say.c - the operator's lines on stderr. */
#include <sys/stat.h>
#include "base/logging/json_line.h"
#include "base/logging/names.h"
#include "src/host/log_writer.h"
#include "src/host/say.h"
#include "src/host/world.h"

static bool journal; /* stderr goes to systemd's journal, which adds the time itself */
static bool json;
static int32_t json_node_id;

static const int syslog_level[] = { 7, 7, 6, 4, 3, 2 };

enum { STAMP = 80, PREFIX = STAMP + 16 };

/* Local time: as Kafka prints it, or as RFC 3339 with the zone's offset for JSON. */
static const char *
timestamp(char to[STAMP])
{
	struct timespec t;
	struct tm tm;

	clock_gettime(CLOCK_REALTIME, &t);
	localtime_r(&t.tv_sec, &tm);
	size_t n = strftime(to, STAMP, json ? "%Y-%m-%dT%H:%M:%S." : "%Y-%m-%d %H:%M:%S,", &tm);
	n += (size_t)snprintf(to + n, STAMP - n, "%03ld", t.tv_nsec / 1000000);
	if (json)
		snprintf(to + n, STAMP - n, "%c%02ld:%02ld", tm.tm_gmtoff < 0 ? '-' : '+', labs(tm.tm_gmtoff) / 3600,
		    labs(tm.tm_gmtoff) / 60 % 60);
	return to;
}

/* One write a line, so that lines of several threads do not mix. */
static void
line_out(const struct rk_log_line *line)
{
	char text[PREFIX + RK_JSON_LINE_MAX], stamp[STAMP];
	size_t n = 0;

	if (journal)
		n = (size_t)sprintf(text, "<%d>", syslog_level[line->level]);
	else if (!json)
		n = (size_t)sprintf(text, "[%s] %-5s ", timestamp(stamp), rk_level_name(line->level));
	if (json)
		n += rk_log_json(text + n, line, timestamp(stamp), json_node_id);
	else
		n += (size_t)sprintf(text + n, "%.*s\n", RK_LOG_MESSAGE_MAX, line->message);
	host_log_write(text, n, line->keep);
}

/* Text of several lines that has no prefix in the text format. */
static void
block_out(enum rk_level level, const char *text)
{
	char message[RK_LOG_MESSAGE_MAX];

	for (size_t len; *text != '\0'; text += len) {
		size_t end = strcspn(text, "\n");
		len = end + (text[end] == '\n');
		rk_str_copy(message, sizeof message, (struct rk_str){ text, (int32_t)end });
		if (json)
			line_out(&(struct rk_log_line){ .level = level, .logger = "root", .message = message });
		else
			host_log_write(text, len, false);
	}
}

static void
assertion_out(const char *text)
{
	block_out(RK_FATAL, text);
	host_log_flush();
}

void
host_say_events(void)
{
	char text[RK_EVENTS_TEXT];

	rk_events_text(text, sizeof text);
	block_out(RK_INFO, text);
}

void
host_say_json(int32_t node_id)
{
	json = true;
	json_node_id = node_id;
}

void
host_say(enum rk_level least)
{
	const char *stream = getenv("JOURNAL_STREAM");
	unsigned long long dev, ino;
	struct stat st;

	journal = stream != NULL && sscanf(stream, "%llu:%llu", &dev, &ino) == 2 && fstat(STDERR_FILENO, &st) == 0
	    && st.st_dev == dev && st.st_ino == ino;
	rk_say_to(NULL, NULL, least);
	rk_log_to(line_out);
	rk_die_to(assertion_out);
}

/* Where the lines go, when that is a file: its name now, for it may get another one. */
static char out_path[PATH_MAX];

static bool
goes_to_file(struct stat *st)
{
	return fstat(STDERR_FILENO, st) == 0 && S_ISREG(st->st_mode);
}

void
host_say_look(void)
{
	struct stat st;
	ssize_t n = goes_to_file(&st) ? readlink("/proc/self/fd/2", out_path, sizeof out_path - 1) : 0;

	out_path[rk_max(n, 0)] = '\0';
}

enum host_say_reopened
host_say_reopen(char path[PATH_MAX])
{
	struct stat old, now, also;

	strcpy(path, out_path);
	if (path[0] != '/' || !goes_to_file(&old))
		return HOST_SAY_NO_FILE;
	if (stat(path, &now) == 0 && now.st_dev == old.st_dev && now.st_ino == old.st_ino)
		return HOST_SAY_SAME;
	int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, old.st_mode & 0777);
	if (fd < 0)
		return HOST_SAY_FAILED;
	if (fstat(STDOUT_FILENO, &also) == 0 && also.st_dev == old.st_dev && also.st_ino == old.st_ino)
		(void)dup2(fd, STDOUT_FILENO);
	(void)dup2(fd, STDERR_FILENO);
	close(fd);
	return HOST_SAY_REOPENED;
}
