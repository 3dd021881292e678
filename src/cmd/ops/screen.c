/* screen.c - draws on a terminal, and takes its keys. */
#include <poll.h>
#include <sys/ioctl.h>
#include <termios.h>
#include "base/formats/escape.h"
#include "src/cmd/ops/drain.h"
#include "src/cmd/ops/screen.h"
#include "src/cmd/terminal.h"

enum { LINE_MAX_BYTES = 1024 };
static struct termios was;

static void
restore(void)
{
	tcsetattr(STDIN_FILENO, TCSANOW, &was);
}

static void
stopped(int sig)
{
	restore();
	signal(sig, SIG_DFL);
	raise(sig);
}

/* False: there are none. */
static bool
take_keys(void)
{
	if (!isatty(STDIN_FILENO) || tcgetattr(STDIN_FILENO, &was) != 0)
		return false;
	signal(SIGINT, stopped);
	signal(SIGTERM, stopped);
	return atexit(restore) == 0;
}

void
cmd_screen_open(struct cmd_screen *s, bool once, int64_t first_ms)
{
	*s = (struct cmd_screen){.terminal = !once && isatty(STDOUT_FILENO)};
	if (!s->terminal)
		return;
	s->keys = take_keys();
	cmd_terminal_control(stdout, "\033[2J\033[H");
	printf("The first numbers come in %d s.\n", (int)(first_ms / 1000));
	fflush(stdout);
}

void
cmd_screen_begin(struct cmd_screen *s)
{
	struct winsize size = {0};

	if (!s->terminal)
		return;
	bool known = ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0 && size.ws_col > 0;
	s->columns = (known ? size.ws_col : 80) - 1; /* where the rest of a line is cleared */
	s->lines = (known ? size.ws_row : 24) - 1;   /* the cursor's */
	cmd_terminal_control(stdout, "\033[H");
}

void
cmd_screen_line(struct cmd_screen *s, const char *fmt, ...)
{
	char text[LINE_MAX_BYTES];
	va_list ap;

	va_start(ap, fmt);
	int len = (int)rk_min(vsnprintf(text, sizeof text, fmt, ap), (int)sizeof text - 1);
	va_end(ap);
	rk_mask_unprintable(text); /* names come from clients */
	if (!s->terminal) {
		puts(text);
		return;
	}
	if (s->lines-- <= 0)
		return;
	if (len > s->columns)
		for (len = s->columns; len > 0 && ((uint8_t)text[len] & 0xc0) == 0x80;)
			len--; /* no half characters */
	printf("%.*s", len, text);
	cmd_terminal_control(stdout, "\033[K\n");
}

void
cmd_screen_end(struct cmd_screen *s)
{
	cmd_terminal_control(stdout, s->terminal ? "\033[J" : "\n");
}

void
cmd_screen_fit(const struct cmd_screen *s, uint32_t *const *rows, int tables)
{
	while (s->terminal) {
		uint32_t *longest = NULL;
		int64_t all = -1; /* there is a line between two tables */
		for (int i = 0; i < tables; i++) {
			if (rows[i] == NULL)
				continue;
			all += *rows[i] + 2;
			if (longest == NULL || *rows[i] >= *longest)
				longest = rows[i];
		}
		if (all <= s->lines || longest == NULL || *longest == 0)
			return;
		--*longest;
	}
}

const char *
cmd_screen_bytes(const struct cmd_screen *s, double v, char to[24])
{
	v = v < 1e18 ? v : 1e18;
	if (s->terminal)
		return cmd_bytes((int64_t)(v + 0.5), to);
	snprintf(to, 24, "%.0f", v);
	return to;
}

int
cmd_screen_key(struct cmd_screen *s, int64_t until_ms)
{
	struct pollfd p = {.fd = s->keys ? STDIN_FILENO : -1, .events = POLLIN};
	struct termios now = was;
	uint8_t c;

	now.c_lflag &= ~(tcflag_t)(ECHO | ICANON);
	if (s->keys)
		tcsetattr(STDIN_FILENO, TCSANOW, &now); /* each time: a shell may have stopped us, and gone on with us */
	if (poll(&p, 1, (int)rk_max(until_ms - cmd_now_ms(), 0)) <= 0)
		return 0;
	return read(STDIN_FILENO, &c, 1) != 1 ? 'q' : c == 0 ? ' ' : c;
}

int
cmd_word_of(const char *word, const char *const *list, int count)
{
	for (int i = 0; i < count; i++)
		if (strcmp(word, list[i]) == 0)
			return i;
	return -1;
}
