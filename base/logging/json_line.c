/* json_line.c - see json_line.h. */
#include "base/formats/escape.h"
#include "base/formats/json_write.h"
#include "base/logging/json_line.h"
#include "base/logging/names.h"

enum { NAME_MAX_BYTES = 64, FIELD_ROOM = NAME_MAX_BYTES + RK_JSON_FIELD_MAX + 64 };

/* The characters that start less than max_bytes into the escaped string. */
static struct rk_str
shortened(struct rk_str s, int32_t max_bytes)
{
	char escaped[RK_JSON_ESCAPE_MAX];
	struct rk_str rest = s;

	while (rest.len > 0 && max_bytes > 0)
		max_bytes -= rk_json_escape_next(&rest, RK_JSON_STRICT, escaped);
	return (struct rk_str){ s.at, s.len - rest.len };
}

size_t
rk_log_json(char to[RK_JSON_LINE_MAX], const struct rk_log_line *line, const char *timestamp, int32_t node_id)
{
	struct rk_json_buffer b = { to, to + RK_JSON_LINE_MAX };
	struct rk_json_writer w = { .append = rk_json_append, .arg = &b };

	rk_json_object(&w, NULL);
	rk_json_add_str(&w, "time", shortened(rk_str_of(timestamp), 40));
	rk_json_add_text(&w, "level", rk_level_name(line->level));
	if (node_id >= 0)
		rk_json_add_int(&w, "node", node_id);
	rk_json_add_str(&w, "logger", shortened(rk_str_of(line->logger), NAME_MAX_BYTES));
	rk_json_add_str(&w, "message", shortened(rk_str_of(line->message), 2 * RK_LOG_MESSAGE_MAX));
	rk_json_object(&w, "fields");
	for (const struct rk_field *f = line->fields; f != NULL && f->name != NULL && b.end - b.at >= FIELD_ROOM; f++) {
		if (!f->is_number && f->text.len < 0)
			continue;
		rk_json_key(&w, shortened(rk_str_of(f->name), NAME_MAX_BYTES));
		if (f->is_number)
			rk_json_add_int(&w, NULL, f->number);
		else
			rk_json_add_str(&w, NULL, shortened(f->text, RK_JSON_FIELD_MAX));
	}
	rk_json_end(&w);
	rk_json_end(&w);
	return (size_t)(stpcpy(b.at, "\n") - to);
}
