/* escape.c - see escape.h. */
#include "base/formats/escape.h"
#include "base/formats/utf8.h"

int32_t
rk_printable(struct rk_str s)
{
	uint32_t code;
	int32_t n = rk_utf8_decode(s, &code);
	bool control = code < 0x20 || (code >= 0x7f && code < 0xa0);

	return control || (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069) ? 0 : n;
}

bool
rk_all_printable(struct rk_str s)
{
	for (int32_t n; s.len > 0; s = rk_str_from(s, n))
		if ((n = rk_printable(s)) == 0)
			return false;
	return true;
}

void
rk_mask_unprintable(char *text)
{
	for (int32_t at = 0, len = (int32_t)strlen(text), n; at < len; at += (int32_t)rk_max(n, 1))
		if ((n = rk_printable((struct rk_str){ text + at, len - at })) == 0)
			text[at] = '?';
}

/* A password may contain an unescaped '/' or '?', and a query an '@'. If both are possible, nothing is shown. */
char *
rk_url_shown(struct rk_str url, char to[RK_URL_SHOWN])
{
	int32_t start = 0, host, end;

	if (url.len <= 0)
		return strcpy(to, "");
	while (start < url.len && (url.at[start] | 32) >= 'a' && (url.at[start] | 32) <= 'z')
		start++;
	start = rk_str_has_prefix(rk_str_from(url, start), rk_lit(":/")) ? start + 2 : 0;
	start += start > 0 && start < url.len && url.at[start] == '/';
	for (end = start; end < url.len && url.at[end] != '?' && url.at[end] != '#';)
		end++;
	for (host = url.len; host > start && url.at[host - 1] != '@';)
		host--;
	if (host > end)
		snprintf(to, RK_URL_SHOWN, "%.*s***", start, url.at);
	else
		snprintf(to, RK_URL_SHOWN, "%.*s%s%.*s%s", start, url.at, host > start ? "***@" : "", end - host, url.at + host,
		    end < url.len ? "?***" : "");
	rk_mask_unprintable(to);
	return to;
}

bool
rk_is_url_key(struct rk_str key)
{
	return key.len > 4 && (rk_str_has_suffix(key, rk_lit(".url")) || rk_str_has_suffix(key, rk_lit(".uri")));
}

static bool
needs_no_quotes(struct rk_str s)
{
	return s.len > 0 && rk_str_has_only(s, RK_ALNUM "._-:,/@+=");
}

const char *
rk_shell_word(struct rk_arena *a, struct rk_str s)
{
	bool bare = needs_no_quotes(s), escaped = !rk_all_printable(s);
	char *word = rk_arena_get(a, 4 * (size_t)rk_max(s.len, 0) + 4, 1);

	if (word == NULL)
		return "''";
	char *to = stpcpy(word, bare ? "" : escaped ? "$'" : "'");
	while (s.len > 0) {
		int32_t n = rk_printable(s);
		if (n == 0 || (escaped && (*s.at == '\'' || *s.at == '\\')))
			to += sprintf(to, "\\%03o", (uint8_t)*s.at);
		else if (*s.at == '\'')
			to = stpcpy(to, "'\\''");
		else
			to = mempcpy(to, s.at, (size_t)n);
		s = rk_str_from(s, (int32_t)rk_max(n, 1));
	}
	strcpy(to, bare ? "" : "'");
	return word;
}
