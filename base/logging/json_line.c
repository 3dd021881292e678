/* json_line.c - see json_line.h. */
#include "base/formats/escape.h"
#include "base/formats/json_write.h"
#include "base/logging/json_line.h"
#include "base/logging/names.h"

enum { NAME_MAX_BYTES = 64, FIELD_ROOM = NAME_MAX_BYTES + RK_JSON_FIELD_MAX + 64 };

/* Writes a quoted string, and stops at the first character that starts max_bytes or more into it. */
static char *
put_string(char *to, struct rk_str s, size_t max_bytes)
{
	*to++ = '"';
	for (const char *end = to + max_bytes; s.len > 0 && to < end;)
		to += rk_json_escape_next(&s, RK_JSON_STRICT, to);
	*to++ = '"';
	return to;
}

static char *
put_fields(char *to, const char *end, const struct rk_field *f)
{
	for (const char *start = to; f != NULL && f->name != NULL && end - to >= FIELD_ROOM; f++) {
		if (!f->is_number && f->text.len < 0)
			continue;
		if (to > start)
			*to++ = ',';
		to = put_string(to, rk_str_of(f->name), NAME_MAX_BYTES);
		*to++ = ':';
		if (f->is_number)
			to += sprintf(to, "%" PRId64, f->number);
		else
			to = put_string(to, f->text, RK_JSON_FIELD_MAX);
	}
	return to;
}

size_t
rk_log_json(char to[RK_JSON_LINE_MAX], const struct rk_log_line *line, const char *timestamp, int32_t node_id)
{
	char *at = to + sprintf(to, "{\"time\":\"%.40s\",\"level\":\"%s\"", timestamp, rk_level_name(line->level));

	if (node_id >= 0)
		at += sprintf(at, ",\"node\":%" PRId32, node_id);
	at = put_string(stpcpy(at, ",\"logger\":"), rk_str_of(line->logger), NAME_MAX_BYTES);
	at = put_string(stpcpy(at, ",\"message\":"), rk_str_of(line->message), 2 * RK_LOG_MESSAGE_MAX);
	at = put_fields(stpcpy(at, ",\"fields\":{"), to + RK_JSON_LINE_MAX, line->fields);
	return (size_t)(stpcpy(at, "}}\n") - to);
}
