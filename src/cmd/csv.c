/* csv.c - see csv.h. */
#include "src/cmd/csv.h"
#include "base/formats/escape.h"
#include "base/formats/utf8.h"

enum { UNQUOTED_MAX = 24 }; /* Kafka's commands quote longer fields */

static bool
has_any(struct rk_str s, const char *bytes)
{
	for (int32_t i = 0; i < s.len; i++)
		if (strchr(bytes, s.at[i]) != NULL)
			return true;
	return false;
}

/* True if the name, after any apostrophes and blanks, starts like a formula or like a shell word. A legal topic name
 * such as "-x" cannot call a function, and stays as Kafka's commands read it. */
static bool
needs_apostrophe(struct rk_str s)
{
	while (s.len > 0 && (*s.at == '\'' || *s.at == ' ' || *s.at == '\t' || *s.at == '\n'))
		s = rk_str_from(s, 1);
	if (s.len > 1 && memcmp(s.at, "$'", 2) == 0)
		return true;
	return s.len > 0 && *s.at != '\0' && strchr("=+-@", *s.at) != NULL && !rk_str_has_only(s, RK_ALNUM "._-");
}

static bool
survives_in_text(struct rk_str s)
{
	uint32_t code;

	for (int32_t n; s.len > 0; s = rk_str_from(s, n))
		if ((n = rk_utf8_decode(s, &code)) == 0 || code == '\0' || code == '\r')
			return false;
	return true;
}

static bool
needs_quotes(struct rk_str s)
{
	return s.len > UNQUOTED_MAX || has_any(s, ",;\t\"\n") || rk_str_trim(s).len != s.len
	    || (s.len >= 3 && memcmp(s.at, "\xef\xbb\xbf", 3) == 0) /* a byte-order mark */
	    || (s.len >= 4 && strncasecmp(s.at, "sep=", 4) == 0);
}

void
cmd_csv_write(FILE *f, struct rk_arena *a, struct rk_str name)
{
	bool encoded = !survives_in_text(name), apostrophe = !encoded && needs_apostrophe(name);

	if (encoded)
		name = rk_str_of(rk_shell_word(a, name));
	const char *quote = apostrophe || needs_quotes(name) ? "\"" : "";
	fprintf(f, "%s%s", quote, apostrophe ? "'" : "");
	for (int32_t i = 0; i < name.len; i++) {
		if (name.at[i] == '"')
			fputc('"', f);
		fputc(name.at[i], f);
	}
	fputs(quote, f);
}

struct rk_str
cmd_csv_name(char *field)
{
	struct rk_str s = rk_str_of(field);
	int32_t len = 0;

	if (field[0] == '\'' && needs_apostrophe(rk_str_from(s, 1)))
		return rk_str_from(s, 1);
	if (s.len < 3 || strncmp(field, "$'", 2) != 0 || field[s.len - 1] != '\'')
		return s;
	for (const char *p = field + 2; p < field + s.len - 1; p++)
		if (p[0] == '\\' && p[1] >= '0' && p[1] <= '3' && p[2] >= '0' && p[2] <= '7' && p[3] >= '0' && p[3] <= '7') {
			field[len++] = (char)((p[1] - '0') << 6 | (p[2] - '0') << 3 | (p[3] - '0'));
			p += 3;
		} else {
			field[len++] = *p;
		}
	return (struct rk_str){ field, len };
}

/* The closing quote of the field that opens at p, or NULL. */
static const char *
closing_quote(const char *p)
{
	while ((p = strchr(p + 1, '"')) != NULL && p[1] == '"')
		p++;
	return p;
}

/* The separator is not known yet, so a field may start after any of the usual ones. */
static const char *
row_end(const char *p)
{
	for (bool field_start = true; *p != '\0' && *p != '\n'; p++) {
		const char *closing = field_start && *p == '"' ? closing_quote(p) : NULL;
		if (closing != NULL)
			p = closing;
		if (*p != ' ')
			field_start = strchr(",;\t", *p) != NULL;
	}
	return p;
}

uint32_t
cmd_csv_rows(struct rk_arena *a, const char *text, char ***rows)
{
	uint32_t count = 1;
	const char *end = NULL;

	for (const char *p = text; *p != '\0'; p++)
		count += *p == '\n';
	*rows = rk_arena_get(a, count, sizeof **rows);
	for (uint32_t i = 0; i < count && !a->over; i++, text = strchrnul(text, '\n') + 1) {
		struct rk_str row = rk_lit("");
		if (end == NULL || text > end) {
			end = row_end(text);
			row = rk_str_trim((struct rk_str){ text, (int32_t)(end - text) });
		}
		(*rows)[i] = (char *)(uintptr_t)rk_arena_str(a, row).at;
	}
	return a->over ? 0 : count;
}
