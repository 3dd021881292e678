/* aws_parse.c - reads responses and credentials. The XML that is needed is a few elements without attributes. */
#include <ctype.h>
#include "base/formats/json.h"
#include "src/config/config.h"
#include "src/host/objects/aws.h"

/* Moves *rest behind the next mark, and returns the text before it. Null: there is none. */
static struct rk_str
take_until(struct rk_str *rest, const char *mark)
{
	const char *at = rest->len <= 0 ? NULL : memmem(rest->at, (size_t)rest->len, mark, strlen(mark));

	if (at == NULL)
		return RK_STR_NULL;
	struct rk_str before = { rest->at, (int32_t)(at - rest->at) };
	*rest = (struct rk_str){ at + strlen(mark), rest->len - before.len - (int32_t)strlen(mark) };
	return before;
}

static bool
skip(struct rk_str *rest, const char *start)
{
	int32_t len = (int32_t)strlen(start);

	if (rest->len < len || memcmp(rest->at, start, (size_t)len) != 0)
		return false;
	*rest = (struct rk_str){ rest->at + len, rest->len - len };
	return true;
}

bool
host_xml_is(struct rk_str xml, const char *root)
{
	xml = rk_str_trim(xml);
	if (skip(&xml, "<?xml"))
		(void)take_until(&xml, "?>");
	xml = rk_str_trim(xml);
	return skip(&xml, "<") && skip(&xml, root) && (skip(&xml, ">") || skip(&xml, " "));
}

/* Decodes the entity after an ampersand. 0: it is unknown, or outside ASCII. */
static char
entity(struct rk_str *rest)
{
	static const char *const named[] = { "&amp", "<lt", ">gt", "\"quot", "'apos" };
	char name[12], *end = name;

	rk_str_copy(name, sizeof name, take_until(rest, ";"));
	for (size_t i = 0; i < rk_countof(named); i++)
		if (strcmp(name, named[i] + 1) == 0)
			return named[i][0];
	long code = name[0] != '#' ? 0 : name[1] == 'x' ? strtol(name + 2, &end, 16) : strtol(name + 1, &end, 10);
	return code > 0 && code < 128 && *end == '\0' ? (char)code : '\0';
}

struct rk_str
host_xml_text(struct rk_str xml, const char *name, struct rk_arena *a)
{
	char start[48], end[48];
	int32_t len = 0;

	snprintf(start, sizeof start, "<%s>", name);
	snprintf(end, sizeof end, "</%s>", name);
	struct rk_str rest = take_until(&xml, start).len < 0 ? RK_STR_NULL : take_until(&xml, end);
	char *to = rest.len < 0 ? NULL : rk_arena_get(a, (size_t)rest.len + 1, 1);
	if (to == NULL)
		return RK_STR_NULL;
	while (rest.len-- > 0) {
		char c = *rest.at++;
		if ((to[len++] = c == '&' ? entity(&rest) : c) == '\0')
			return RK_STR_NULL;
	}
	return (struct rk_str){ to, len };
}

/* ISO 8601 in UTC, in a zero-terminated text. -1: invalid. */
static int64_t
parse_time(struct rk_str text)
{
	struct tm tm = { 0 };

	return text.len <= 0 || strptime(text.at, "%Y-%m-%dT%H:%M:%S", &tm) == NULL ? -1 : (int64_t)timegm(&tm) * 1000;
}

static void
url_decode(char *to)
{
	for (const char *at = to; (*to = *at == '+' ? ' ' : *at) != '\0'; at++, to++)
		if (*to == '%' && isxdigit((uint8_t)at[1]) && isxdigit((uint8_t)at[2])) {
			*to = (char)strtol((char[]){ at[1], at[2], '\0' }, NULL, 16);
			at += 2;
		}
}

bool
host_aws_listing(struct rk_str xml, struct rk_object_request *q, struct rk_arena *a)
{
	struct rk_object_entry *entry = rk_arena_get(a, RK_OBJECT_PAGE, sizeof *entry);
	struct rk_str rest = host_xml_is(xml, "ListBucketResult") ? take_until(&xml, "</ListBucketResult>") : RK_STR_NULL;
	struct rk_str truncated = host_xml_text(rest, "IsTruncated", a);
	bool encoded = rk_str_is(host_xml_text(rest, "EncodingType", a), "url");
	const char *last = q->after == NULL ? "" : q->after;

	q->entry = entry;
	q->more = rk_str_is(truncated, "true");
	for (q->count = 0; !a->over && take_until(&rest, "<Contents>").len >= 0; q->count++) {
		struct rk_str item = take_until(&rest, "</Contents>");
		struct rk_object_entry e = { .key = host_xml_text(item, "Key", a).at,
			.modified_ms = parse_time(host_xml_text(item, "LastModified", a)) };
		if (e.key != NULL && encoded)
			url_decode((char *)(uintptr_t)e.key);
		if (q->count == RK_OBJECT_PAGE || e.key == NULL || strlen(e.key) > RK_OBJECT_KEY_MAX || strcmp(e.key, last) <= 0
		    || strncmp(e.key, q->key, strlen(q->key)) != 0 || e.modified_ms < 0
		    || !rk_str_int(host_xml_text(item, "Size", a), &e.bytes) || e.bytes < 0)
			return false;
		entry[q->count] = e;
		last = e.key;
	}
	return !a->over && (q->more || rk_str_is(truncated, "false"));
}

/* --- Credentials */

bool
host_aws_printable(struct rk_str text)
{
	for (int32_t i = 0; i < text.len; i++)
		if ((uint8_t)text.at[i] < ' ' || (uint8_t)text.at[i] > '~')
			return false;
	return true;
}

static bool
set(char *to, int32_t size, struct rk_str value)
{
	value = rk_str_trim(value);
	rk_str_copy(to, (size_t)size, value);
	return value.len < size && host_aws_printable(value);
}

bool
host_aws_keys_set(struct host_aws_keys *k, struct rk_str id, struct rk_str secret, struct rk_str token)
{
	return set(k->id, sizeof k->id, id) && set(k->secret, sizeof k->secret, secret)
	    && set(k->token, sizeof k->token, token) && k->id[0] != '\0' && k->secret[0] != '\0';
}

bool
host_aws_keys_of_xml(struct host_aws_keys *k, struct rk_str xml, struct rk_arena *a)
{
	k->expires_ms = rk_max(parse_time(host_xml_text(xml, "Expiration", a)), 0);
	return host_aws_keys_set(k, host_xml_text(xml, "AccessKeyId", a), host_xml_text(xml, "SecretAccessKey", a),
	    host_xml_text(xml, "SessionToken", a));
}

bool
host_aws_keys_of_json(struct host_aws_keys *k, struct rk_str text, struct rk_arena *a)
{
	const char *why;
	const struct rk_json *j = rk_json_read(text, a, &why);

	k->expires_ms = rk_max(parse_time(rk_json_text(j, "Expiration")), 0);
	return host_aws_keys_set(k, rk_json_text(j, "AccessKeyId"), rk_json_text(j, "SecretAccessKey"),
	    rk_json_text(j, "Token"));
}

struct properties {
	struct rk_arena *arena;
	struct rk_str value[3];
};

static void
on_property(void *arg, struct rk_str key, struct rk_str value, uint32_t line)
{
	static const char *const name[] = { "aws.access.key.id", "aws.secret.access.key", "aws.session.token" };
	struct properties *p = arg;

	(void)line;
	(void)skip(&key, "rsm.config.storage.");
	for (size_t i = 0; i < rk_countof(name); i++)
		if (rk_str_is(key, name[i]))
			p->value[i] = rk_arena_str(p->arena, value);
}

bool
host_aws_keys_of_properties(struct host_aws_keys *k, struct rk_str text, struct rk_arena *a)
{
	struct properties p = { a, { RK_STR_NULL, RK_STR_NULL, RK_STR_NULL } };
	uint32_t line;

	return conf_properties(text, a, on_property, &p, &line) && host_aws_keys_set(k, p.value[0], p.value[1], p.value[2]);
}

bool
host_aws_keys_of_profile(struct host_aws_keys *k, struct rk_str rest, const char *profile)
{
	static const char *const name[] = { "aws_access_key_id", "aws_secret_access_key", "aws_session_token" };
	struct rk_str value[] = { RK_STR_NULL, RK_STR_NULL, RK_STR_NULL };

	for (bool inside = false, last = false; !last;) {
		struct rk_str line = take_until(&rest, "\n");
		last = line.len < 0;
		line = rk_str_trim(last ? rest : line);
		if (skip(&line, "["))
			inside = rk_str_is(rk_str_trim(take_until(&line, "]")), profile);
		struct rk_str key = rk_str_trim(take_until(&line, "="));
		for (size_t i = 0; inside && i < rk_countof(name); i++)
			if (rk_str_is(key, name[i]))
				value[i] = line;
	}
	return host_aws_keys_set(k, value[0], value[1], value[2]);
}
