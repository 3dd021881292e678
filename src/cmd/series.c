/* series.c - Prometheus' text format, as far as commands need it. */
#include "src/cmd/series.h"

/* Behind the quote that closes a text which begins at p; NULL: none does. */
static const char *
behind_text(const char *p, const char *end)
{
	while (p < end && *p != '"')
		p += *p == '\\' && p + 1 < end ? 2 : 1;
	return p < end ? p + 1 : NULL;
}

/* From behind the name to the end of the line. */
static bool
take(const char *p, const char *end, struct cmd_series *to)
{
	char number[64], *rest;

	to->labels = (struct rk_str){p, 0};
	if (*p == '{') {
		to->labels.at = ++p;
		while (p != NULL && p < end && *p != '}')
			p = *p == '"' ? behind_text(p + 1, end) : p + 1;
		if (p == NULL || p == end)
			return false;
		to->labels.len = (int32_t)(p++ - to->labels.at);
	}
	if (p == end || *p != ' ' || end - p >= (ptrdiff_t)sizeof number)
		return false;
	to->value = strtod(rk_str_copy(number, sizeof number, (struct rk_str){p, (int32_t)(end - p)}), &rest);
	return rest != number && (*rest == 0 || *rest == ' ') && to->value - to->value == 0;
}

bool
cmd_series_next(struct rk_str *text, const char *name, struct cmd_series *to)
{
	size_t n = strlen(name);

	while (text->len > 0) {
		const char *p = text->at, *end = memchr(p, '\n', (size_t)text->len);
		int32_t used = end == NULL ? text->len : (int32_t)(end - p) + 1;
		end = end == NULL ? p + used : end;
		*text = (struct rk_str){p + used, text->len - used};
		if ((size_t)(end - p) > n && memcmp(p, name, n) == 0 && take(p + n, end, to))
			return true;
	}
	return false;
}

struct rk_str
cmd_series_label(const struct cmd_series *s, const char *label)
{
	for (const char *p = s->labels.at, *end = p + s->labels.len; p < end;) {
		const char *quote = memchr(p, '"', (size_t)(end - p)), *behind;
		if (quote == NULL || quote == p || (behind = behind_text(quote + 1, end)) == NULL)
			break;
		if (rk_str_is((struct rk_str){p, (int32_t)(quote - 1 - p)}, label))
			return (struct rk_str){quote + 1, (int32_t)(behind - quote - 2)};
		p = behind + (behind < end && *behind == ',');
	}
	return RK_STR_NULL;
}
