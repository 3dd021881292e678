/* aws_parse.c - reads responses and credentials. */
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
host_aws_listing(const struct host_xml *root, struct rk_object_request *q, struct rk_arena *a)
{
	struct rk_object_entry *entry = rk_arena_get(a, RK_OBJECT_PAGE, sizeof *entry);
	struct rk_str truncated = host_xml_text(root, "IsTruncated");
	bool encoded = rk_str_is(host_xml_text(root, "EncodingType"), "url");

	if (entry == NULL || !host_xml_is(root, "ListBucketResult"))
		return false;
	q->entry = entry;
	q->more = rk_str_is(truncated, "true");
	q->count = 0;
	for (const struct host_xml *item = root->first; item != NULL; item = item->next) {
		if (!host_xml_is(item, "Contents"))
			continue;
		struct rk_object_entry e = { .key = host_xml_text(item, "Key").at,
			.modified_ms = parse_time(host_xml_text(item, "LastModified")) };
		if (e.key != NULL && encoded)
			url_decode((char *)(uintptr_t)e.key);
		if (q->count == RK_OBJECT_PAGE || e.key == NULL || strlen(e.key) > RK_OBJECT_KEY_MAX
		    || strncmp(e.key, q->key, strlen(q->key)) != 0 || e.modified_ms < 0
		    || !rk_str_int(host_xml_text(item, "Size"), &e.bytes) || e.bytes < 0)
			return false;
		entry[q->count++] = e;
	}
	return q->more || rk_str_is(truncated, "false");
}

bool
host_aws_ascending(const struct rk_object_request *q)
{
	for (uint32_t i = 0; i < q->count; i++)
		if (strcmp(q->entry[i].key, i > 0 ? q->entry[i - 1].key : q->after ?: "") <= 0)
			return false;
	return true;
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
host_aws_keys_of_xml(struct host_aws_keys *k, struct rk_str text, struct rk_arena *a)
{
	const struct host_xml *xml = host_xml_read(text, a);

	k->expires_ms = rk_max(parse_time(host_xml_text(xml, "Expiration")), 0);
	return host_aws_keys_set(k, host_xml_text(xml, "AccessKeyId"), host_xml_text(xml, "SecretAccessKey"),
	    host_xml_text(xml, "SessionToken"));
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
	(void)rk_str_skip(&key, rk_lit("rsm.config.storage."));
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

/* --- Profiles */

static bool
is_blank(char c)
{
	return c == ' ' || c == '\t';
}

/* A comment begins at the start of a line or after a blank. */
static struct rk_str
without_comment(struct rk_str line)
{
	for (int32_t i = 0; i < line.len; i++)
		if ((line.at[i] == '#' || line.at[i] == ';') && (i == 0 || is_blank(line.at[i - 1])))
			line.len = i;
	return line;
}

/* 0: another section. A config file names its sections "profile NAME", which takes precedence over a bare "default". */
static int
section_rank(struct rk_str title, bool config, const char *name)
{
	if (config && rk_str_skip(&title, rk_lit("profile")))
		return title.len > 0 && is_blank(title.at[0]) && rk_str_is(rk_str_trim(title), name) ? 2 : 0;
	return rk_str_is(title, name) && (!config || rk_str_is(title, "default"));
}

void
host_aws_profile_add(struct host_aws_profile *p, struct rk_str rest, bool config, const char *name, struct rk_arena *a)
{
	static const char *const known[HOST_PROFILE_KEYS] = { "aws_access_key_id", "aws_secret_access_key",
		"aws_session_token", "region", "role_arn", "role_session_name", "external_id", "web_identity_token_file",
		"source_profile", "credential_source", "credential_process", "sso_role_name", "mfa_serial" };
	struct rk_str value[HOST_PROFILE_KEYS] = { 0 };
	int rank = 0, best = 0;

	for (bool last = false, nested = false; !last;) {
		struct rk_str line = take_until(&rest, "\n");
		last = line.len < 0;
		line = without_comment(last ? rest : line);
		bool indented = line.len > 0 && is_blank(line.at[0]);
		line = rk_str_trim(line);
		if (line.len <= 0 || (nested && indented)) /* the settings of one service, after a line such as "s3 =" */
			continue;
		if (rk_str_skip(&line, rk_lit("["))
		    && (rank = section_rank(rk_str_trim(take_until(&line, "]")), config, name)) > best) {
			memset(value, 0, sizeof value);
			best = rank;
		}
		struct rk_str key = rk_str_trim(take_until(&line, "="));
		nested = key.len > 0 && line.len == 0;
		for (size_t i = 0; rank > 0 && rank == best && i < HOST_PROFILE_KEYS; i++)
			if (rk_str_is(key, known[i]))
				value[i] = rk_str_trim(line);
	}
	p->exists |= best > 0;
	for (size_t i = 0; i < HOST_PROFILE_KEYS; i++)
		if (value[i].len > 0)
			p->value[i] = rk_arena_str(a, value[i]).at;
}
