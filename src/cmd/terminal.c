/* terminal.c - see terminal.h. */
#include "src/cmd/terminal.h"
#include "base/formats/escape.h"

enum { CHARACTER_MAX = 4, ESCAPE_LEN = 4 };

static struct filter {
	FILE *terminal;              /* the original stream; NULL if it is not filtered */
	char pending[CHARACTER_MAX]; /* the start of a character whose other bytes come with the next write */
	int32_t len;
} out, err;

static bool
is_incomplete(const struct filter *f)
{
	uint8_t lead = (uint8_t)f->pending[0];

	return f->len < (lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : lead >= 0xc0 ? 2 : 1)
	    && (f->len == 1 || (f->pending[f->len - 1] & 0xc0) == 0x80);
}

static ssize_t
write_filtered(void *cookie, const char *bytes, size_t size)
{
	struct filter *f = cookie;
	char text[BUFSIZ];
	size_t len = 0;

	for (size_t i = 0; i < size; i++) {
		f->pending[f->len++] = bytes[i];
		while (f->len > 0 && !is_incomplete(f)) {
			int32_t n = f->pending[0] == '\n' || f->pending[0] == '\t' ? 1
			    : rk_printable((struct rk_str){ f->pending, f->len });
			if (n == 0)
				snprintf(text + len, ESCAPE_LEN + 1, "\\%03o", (uint8_t)f->pending[0]);
			else
				memcpy(text + len, f->pending, (size_t)n);
			len += n == 0 ? ESCAPE_LEN : (size_t)n;
			n = (int32_t)rk_max(n, 1);
			f->len -= n;
			memmove(f->pending, f->pending + n, (size_t)f->len);
		}
		if (i + 1 < size && len + CHARACTER_MAX * ESCAPE_LEN < sizeof text)
			continue;
		if (fwrite(text, 1, len, f->terminal) != len || fflush(f->terminal) != 0)
			return 0;
		len = 0;
	}
	return (ssize_t)size;
}

static FILE *
filtered(FILE *stream, struct filter *f, int buffering)
{
	if (f->terminal != NULL || !isatty(fileno(stream)))
		return stream;
	f->terminal = stream;
	FILE *filter = fopencookie(f, "w", (cookie_io_functions_t){ .write = write_filtered });
	rk_assert(filter != NULL);
	setvbuf(filter, NULL, buffering, BUFSIZ);
	return filter;
}

void
cmd_terminal_protect(void)
{
	stdout = filtered(stdout, &out, _IOLBF);
	stderr = filtered(stderr, &err, _IONBF);
}

void
cmd_terminal_control(FILE *stream, const char *sequence)
{
	FILE *terminal = stream == stderr ? err.terminal : out.terminal;

	if (terminal == NULL)
		terminal = stream;
	fflush(stream);
	fputs(sequence, terminal);
	fflush(terminal);
}

struct rk_str
cmd_terminal_name(struct rk_arena *a, struct rk_str name)
{
	return out.terminal == NULL || rk_all_printable(name) ? name : rk_str_of(rk_shell_word(a, name));
}
