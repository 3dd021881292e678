/* secrets.c - see secrets.h. */
#include "src/connect/secrets.h"
#include <ctype.h>
#include <strings.h>
#include "base/formats/escape.h"
#include "base/logging/filter.h"
#include "base/set.h"
#include "src/host/connect/system.h"

/* A secret of DISTINCT_BYTES is also found inside a word, and PREFIX_BYTES of one count without the rest. */
enum { CREDENTIAL_BYTES_MIN = 4, DISTINCT_BYTES = 12, PREFIX_BYTES = 16, PARTS_MAX = 4000, SHOWN_BYTES_MAX = 1000 };
#define SEPARATORS " \t\r\n,;:/?&=@\"'"

static struct connect_secrets of_worker;
static _Thread_local struct connect_secrets *of_thread;
static struct host_monitor *monitor; /* guards the list that starts at of_worker.next */

/* --- finding them */

struct finder {
	struct rk_arena *arena;
	struct connect_list *list;
	struct rk_set excluded; /* already in the list, or not secret */
	int32_t bytes_min;
};

static bool
is_secret_name(const char *name, size_t len)
{
	static const char *const endings[] = { "password", "passwd", "pwd", "passphrase", "secret", "token", "credentials",
		"user.info", "authorization", "apikey", "api.key", "api_key", "access.key", "secret.key", "private.key",
		"keystore.key", "key.pem" };

	for (uint32_t i = 0; i < rk_countof(endings); i++) {
		size_t n = strlen(endings[i]);
		if (len >= n && strncasecmp(name + len - n, endings[i], n) == 0)
			return true;
	}
	return false;
}

static void
add(struct finder *f, struct rk_str secret)
{
	secret = rk_str_trim(secret);
	if (secret.len >= f->bytes_min && !rk_set_seen(&f->excluded, secret, 0))
		connect_append(f->arena, f->list->at, f->list->count) = connect_copy(f->arena, secret);
}

/* A message may quote what a parser has made of a value, such as an item of a list or a line of a key. */
static void
add_parts(struct finder *f, const char *text, const char *separators, const char *written)
{
	add(f, rk_str_of(text));
	for (uint32_t n = 0; *text != '\0' && n < PARTS_MAX && f->list->count < PARTS_MAX; n++) {
		size_t len = strcspn(text, separators);
		if (memmem(written, strlen(written), text, len) == NULL)
			add(f, (struct rk_str){ text, (int32_t)len });
		text += len + strspn(text + len, separators);
	}
}

static void
add_embedded(struct finder *f, const char *text, size_t len)
{
	add_parts(f, connect_copy(f->arena, (struct rk_str){ text, (int32_t)len }), SEPARATORS, "");
	add(f, rk_str_of(connect_url_decode(f->arena, text, len, true)));
}

/* USER:PASSWORD, also as in a header of basic authentication. */
static void
add_login(struct finder *f, const char *text, size_t len)
{
	const char *colon = memchr(text, ':', len), *password = colon == NULL ? text : colon + 1;
	struct connect_buffer b = { 0 };

	add_embedded(f, password, len - (size_t)(password - text));
	connect_put_base64(&b, (struct rk_str){ text, (int32_t)len });
	add(f, connect_buffer_finish(&b, f->arena));
}

/* SCHEME://USER:PASSWORD@HOST, where the user may have forgotten to escape the password. */
static void
find_logins(struct finder *f, const char *value)
{
	for (const char *p = strstr(value, "://"), *next; p != NULL && f->list->count < PARTS_MAX; p = next) {
		next = strstr(p += 3, "://");
		size_t len = next == NULL ? strlen(p) : (size_t)(next - p);
		const char *query = memchr(p, '?', len);
		const char *equals = query == NULL ? NULL : memchr(query, '=', len - (size_t)(query - p));
		const char *at = memrchr(p, '@', equals == NULL ? len : (size_t)(equals - p));
		if (at != NULL)
			add_login(f, p, (size_t)(at - p));
	}
}

/* An ampersand ends a value without quotes only if another NAME=VALUE follows. */
static size_t
option_len(const char *text, char quote)
{
	const char *p = text;

	for (; *p != '\0' && *p != quote; p += 1 + (quote != '\0' && p[0] == '\\' && p[1] != '\0'))
		if (quote == '\0' && strchr("&; ", *p) != NULL && p[1 + strcspn(p + 1, "&; =")] == '=')
			break;
	return (size_t)(p - text);
}

/* NAME=VALUE in a URL's query, a JAAS entry or a connection string. */
static void
find_options(struct finder *f, const char *value)
{
	for (const char *p = value; (p = strchr(p, '=')) != NULL && f->list->count < PARTS_MAX;) {
		size_t name_len = (size_t)(p++ - value);
		while (name_len > 0 && value[name_len - 1] == ' ')
			name_len--;
		if (!is_secret_name(value, name_len))
			continue;
		p += strspn(p, " ");
		char quote = *p == '"' || *p == '\'' ? *p++ : '\0';
		size_t len = option_len(p, quote);
		add_embedded(f, p, len);
		p += len;
	}
}

static void
find_in_property(struct finder *f, const char *key, const char *value)
{
	static const char salted[] = ".with.salt."; /* the key of a column mask ends in its salt */
	const char *salt = strstr(key, salted);

	if (salt != NULL)
		add(f, rk_str_of(salt + strlen(salted)));
	if (connect_has_suffix(key, "user.info"))
		add_login(f, value, strlen(value));
	else if (is_secret_name(key, strlen(key)))
		add_parts(f, value, "\r\n", "");
	find_logins(f, value);
	find_options(f, value);
}

/* Hiding a password that is also the user's or the database's name, or a word of most messages, would reveal it. */
static void
find_credentials(struct connect_list *list, const struct cmd_props *props, struct rk_arena *a)
{
	struct finder f = { a, list, rk_set_make(a, 16), CREDENTIAL_BYTES_MIN };

	rk_set_add(&f.excluded, rk_lit("password"), 0);
	for (uint32_t i = 0; i < props->count; i++)
		if (connect_has_suffix(props->at[i].key, ".user") || connect_has_suffix(props->at[i].key, ".username")
		    || connect_has_suffix(props->at[i].key, ".dbname"))
			rk_set_add(&f.excluded, rk_str_of(props->at[i].value), 0);
	for (uint32_t i = 0; i < props->count; i++)
		find_in_property(&f, props->at[i].key, props->at[i].value);
}

/* --- hiding them */

/* The length of the longest secret that starts at text[pos], or 0. The text may have backslashes as escapes. */
static size_t
secret_len(struct connect_list secrets, const char *text, size_t pos)
{
	bool starts_word = pos == 0 || !isalnum((uint8_t)text[pos - 1]) || !isalnum((uint8_t)text[pos]);
	size_t longest = 0;

	text += pos;
	for (uint32_t i = 0; i < secrets.count; i++) {
		const char *secret = secrets.at[i];
		size_t len = 0, n = 0;
		for (; n < PREFIX_BYTES && secret[n] != '\0' && (text[len] == secret[n] || (len > 0 && text[len] == '\\')); len++)
			n += text[len] == secret[n];
		/* The rest is not compared. A caller who knows the prefix could otherwise guess it byte by byte. */
		for (; n >= PREFIX_BYTES && secret[n] != '\0' && text[len] != '\0'; n++)
			len += text[len] == '\\' && text[len + 1] != '\0' ? 2 : 1;
		bool is_whole = secret[n] == '\0' && (n >= DISTINCT_BYTES || (starts_word && !isalnum((uint8_t)text[len])));
		if (len > longest && (is_whole || n >= PREFIX_BYTES))
			longest = len;
	}
	return longest;
}

/* In one pass, because secrets may overlap. is_global: the credentials of the process, not the secrets of a thread. */
static void
hide(char *text, size_t size, const struct connect_secrets *first, bool is_global)
{
	struct connect_buffer b = { 0 };

	for (size_t pos = 0, end = 0; text[pos] != '\0'; pos++) {
		size_t len = secret_len(of_worker.credentials, text, pos);
		for (const struct connect_secrets *s = first; s != NULL; s = is_global ? s->next : s->outer) {
			len = (size_t)rk_max((int64_t)len, (int64_t)secret_len(s->credentials, text, pos));
			len = is_global ? len : (size_t)rk_max((int64_t)len, (int64_t)secret_len(s->provided, text, pos));
		}
		if (len == 0 && rk_after_prefix(text + pos, CONNECT_HIDDEN) != NULL)
			len = strlen(CONNECT_HIDDEN);
		if (pos >= end && len > 0)
			connect_put_text(&b, CONNECT_HIDDEN);
		else if (pos >= end)
			connect_put_char(&b, text[pos]);
		end = pos + len > end ? pos + len : end;
	}
	rk_str_copy(text, size, connect_buffer_str(&b));
	connect_buffer_free(&b);
}

void
connect_secrets_hide(char *text, size_t size)
{
	hide(text, size, of_thread, false);
}

static char *
copy_with_room(struct rk_arena *a, const char *text, size_t *size)
{
	*size = 2 * strlen(text) + 100;
	return strcpy(connect_alloc(a, *size, 1), text);
}

const char *
connect_secrets_hidden(struct rk_arena *a, const char *text)
{
	size_t size;
	char *copy = copy_with_room(a, text, &size);

	connect_secrets_hide(copy, size);
	return copy;
}

const char *
connect_secrets_hidden_value(struct rk_arena *a, const char *key, const char *value)
{
	struct connect_list credentials = { 0 };
	size_t size;

	if (is_secret_name(key, strlen(key)) || connect_has_suffix(key, "jaas.config"))
		return CONNECT_HIDDEN;
	find_in_property(&(struct finder){ a, &credentials, rk_set_make(a, 4), 1 }, key, value);
	if (credentials.count == 0 || strlen(value) > SHOWN_BYTES_MAX)
		return credentials.count == 0 ? value : CONNECT_HIDDEN;
	char *copy = copy_with_room(a, value, &size);
	hide(copy, size, &(struct connect_secrets){ .credentials = credentials }, false);
	return copy;
}

/* A thread without a config, such as one of librdkafka, hides the credentials of all configs. */
static void
hide_in_log(char *text, size_t size)
{
	if (of_thread != NULL) {
		connect_secrets_hide(text, size);
		return;
	}
	host_monitor_enter(monitor);
	hide(text, size, of_worker.next, true);
	host_monitor_leave(monitor);
}

/* --- the configs in use */

void
connect_secrets_start(const struct cmd_props *props, struct rk_arena *a)
{
	monitor = host_monitor_new();
	rk_log_filter(hide_in_log);
	find_credentials(&of_worker.credentials, props, a);
}

void
connect_secrets_enter(struct connect_secrets *s, const struct cmd_props *props, const struct cmd_props *written,
    struct rk_arena *a)
{
	struct finder f = { a, &s->provided, rk_set_make(a, 16), 1 };

	*s = (struct connect_secrets){ .outer = of_thread };
	find_credentials(&s->credentials, props, a);
	rk_assert(props->count == written->count);
	for (uint32_t i = 0; i < props->count; i++)
		if (strcmp(props->at[i].value, written->at[i].value) != 0)
			add_parts(&f, props->at[i].value, SEPARATORS, written->at[i].value);
	of_thread = s;
	host_monitor_enter(monitor);
	s->next = of_worker.next;
	of_worker.next = s;
	host_monitor_leave(monitor);
}

void
connect_secrets_leave(struct connect_secrets *s)
{
	struct connect_secrets *before = &of_worker;

	rk_assert(of_thread == s);
	of_thread = s->outer;
	host_monitor_enter(monitor);
	while (before->next != s)
		before = before->next;
	before->next = s->next;
	host_monitor_leave(monitor);
}
