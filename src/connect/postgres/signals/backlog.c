/* backlog.c - see backlog.h. */
#include "src/connect/postgres/signals/backlog.h"
#include <strings.h>
#include "src/connect/regex.h"

/* Each is a string that holds a JSON array. Debezium does not resume blocking snapshots, and knows only the first. */
#define INCREMENTAL "incremental_snapshot_collections"
#define BLOCKING "blocking_snapshot_collections"

/* NULL: it is missing or empty. */
static const char *
text_of(const struct rk_json *object, const char *name)
{
	struct rk_str text = rk_json_text(object, name);

	return text.len > 0 && *text.at != '\0' ? text.at : NULL;
}

/* Copies the requests that have a table into a new arena, so that a long snapshot accumulates no memory. */
static void
replace(struct connect_pg_backlog *b, const struct connect_pg_request *requests, uint32_t count)
{
	struct connect_pg_backlog new = { .arena = CONNECT_ARENA };

	for (uint32_t i = 0; i < count; i++) {
		struct connect_pg_request r = requests[i];
		const char **texts[] = { &r.table, &r.filter, &r.surrogate_key, &r.order, &r.after };
		for (uint32_t k = 0; k < rk_countof(texts); k++)
			*texts[k] = connect_copy(&new.arena, rk_str_of(*texts[k]));
		if (r.table != NULL)
			connect_append(&new.arena, new.at, new.count) = r;
	}
	new.is_paused = b->is_paused && new.count > 0;
	rk_arena_free(&b->arena);
	*b = new;
}

/* --- offsets */

static void
put_list(struct connect_buffer *to, const struct connect_pg_backlog *b, bool blocking, bool with_progress)
{
	struct connect_buffer list = { 0 };

	for (uint32_t i = 0; i < b->count; i++) {
		const struct connect_pg_request *r = &b->at[i];
		if (r->is_blocking != blocking)
			continue;
		connect_put_text(&list, list.len == 0 ? "[{" : ",{");
		connect_put_member_text(&list, INCREMENTAL "_id", r->table);
		if (r->filter != NULL)
			connect_put_member_text(&list, INCREMENTAL "_additional_condition", r->filter);
		if (r->surrogate_key != NULL)
			connect_put_member_text(&list, INCREMENTAL "_surrogate_key", r->surrogate_key);
		if (r->is_automatic)
			connect_put_member_text(&list, "automatic", r->truncates ? "truncate" : "read");
		if (r->after != NULL && with_progress) {
			connect_put_member_text(&list, "order", r->order);
			connect_put_member_text(&list, "after", r->after);
		}
		connect_put_char(&list, '}');
	}
	if (list.len > 0) {
		connect_put_char(&list, ']');
		connect_put_member_str(to, blocking ? BLOCKING : INCREMENTAL, connect_buffer_str(&list));
	}
	connect_buffer_free(&list);
}

static bool
fits(const struct connect_pg_backlog *b, bool with_progress)
{
	struct connect_buffer text = { 0 };

	put_list(&text, b, true, with_progress);
	put_list(&text, b, false, with_progress);
	bool does = text.len <= CONNECT_PG_BACKLOG_BYTES_MAX;
	connect_buffer_free(&text);
	return does;
}

static bool
check_size(const struct connect_pg_backlog *b, struct connect_error *e)
{
	return fits(b, false)
	    || connect_fail(e, "The names and filters of %u pending snapshots exceed their 60 KiB in an offset", b->count);
}

void
connect_pg_backlog_write(struct connect_buffer *to, const struct connect_pg_backlog *b)
{
	put_list(to, b, true, false);
	put_list(to, b, false, fits(b, true));
	if (b->is_paused) {
		connect_put_member(to, "incremental_snapshot_paused");
		connect_put_text(to, "true");
	}
}

static bool
read_list(struct connect_pg_backlog *b, const char *text, bool blocking, struct connect_error *e)
{
	const struct rk_json *list = connect_json_parse(&b->arena, rk_str_of(text == NULL ? "[]" : text), e);
	bool good = connect_json_is(list, RK_JSON_ARRAY);

	for (const struct rk_json *j = rk_json_items(list); good && j != NULL; j = j->next) {
		struct connect_pg_request r = { text_of(j, INCREMENTAL "_id"), text_of(j, INCREMENTAL "_additional_condition"),
			text_of(j, INCREMENTAL "_surrogate_key"), text_of(j, "order"), text_of(j, "after"), blocking,
			text_of(j, "automatic") != NULL, rk_str_is(rk_json_text(j, "automatic"), "truncate") };
		if ((good = r.table != NULL))
			connect_append(&b->arena, b->at, b->count) = r;
	}
	return good || connect_fail(e, "Its list of pending snapshots has an unknown form");
}

bool
connect_pg_backlog_read(struct connect_pg_backlog *b, const struct rk_json *offset, struct connect_error *e)
{
	*b = (struct connect_pg_backlog){ .arena = CONNECT_ARENA };
	if (!read_list(b, text_of(offset, BLOCKING), true, e) || !read_list(b, text_of(offset, INCREMENTAL), false, e)
	    || !check_size(b, e))
		return connect_fail(e, "%s. Let Debezium complete or stop them, or remove the member " INCREMENTAL, e->text);
	b->is_paused = connect_json_true(offset, "incremental_snapshot_paused");
	replace(b, b->at, b->count);
	return true;
}

bool
connect_pg_backlog_check(const struct rk_json *offset, struct connect_error *e)
{
	struct connect_pg_backlog b;
	bool good = connect_pg_backlog_read(&b, offset, e);

	rk_arena_free(&b.arena);
	return good;
}

/* --- signals */

/* Sets a flag for each table. An item is an expression, or a name whose parts may be in double quotes. */
static bool
match(const struct rk_json *item, bool ignore_case, struct connect_list tables, bool *matches, struct connect_error *e)
{
	struct rk_arena a = CONNECT_ARENA;

	if (!connect_json_is(item, RK_JSON_STRING))
		return connect_fail(e, "A data collection must be a string");
	const char *pattern = connect_copy(&a, rk_str_trim(item->text));
	char *name = connect_alloc(&a, strlen(pattern) + 1, 1), *to = name;
	for (const char *p = pattern; *p != '\0'; p++)
		if (*p != '"')
			*to++ = *p;
	struct connect_regex *regex = connect_regex_new(&a, pattern, ignore_case, e);
	bool good = regex != NULL || connect_list_find(tables, rk_str_of(name)) >= 0;
	for (uint32_t i = 0; good && i < tables.count; i++) {
		matches[i] = strcmp(tables.at[i], name) == 0;
		good = matches[i] || regex == NULL || connect_regex_match(regex, rk_str_of(tables.at[i]), &matches[i], e);
	}
	rk_arena_free(&a);
	return good;
}

static bool
check_data(const struct rk_json *data, struct connect_error *e)
{
	static const struct {
		const char *name;
		enum rk_json_kind kind;
	} members[] = { { "data-collections", RK_JSON_ARRAY }, { "additional-conditions", RK_JSON_ARRAY },
		{ "additional-condition", RK_JSON_STRING }, { "surrogate-key", RK_JSON_STRING }, { "type", RK_JSON_STRING } };
	const char *type = text_of(data, "type");

	if (data != NULL && data->kind != RK_JSON_OBJECT)
		return connect_fail(e, "Its data must be a JSON object");
	for (uint32_t i = 0; i < rk_countof(members); i++) {
		const struct rk_json *j = rk_json_get(data, members[i].name);
		if (j != NULL && j->kind != RK_JSON_NULL && j->kind != members[i].kind)
			return connect_fail(e, "%s must be %s", members[i].name, members[i].kind == RK_JSON_ARRAY ? "an array" : "a string");
	}
	return type == NULL || strcasecmp(type, "incremental") == 0 || strcasecmp(type, "blocking") == 0
	    || connect_fail(e, "The snapshot's type must be incremental or blocking");
}

/* Appends requests that borrow from the arguments. */
static bool
append(struct connect_pg_backlog *b, const struct rk_json *data, struct connect_list tables, const char **unmatched,
    struct connect_error *e)
{
	bool *matches = connect_alloc(&b->arena, tables.count, 1), *taken = connect_alloc(&b->arena, tables.count, 1);
	const char **filters = connect_alloc(&b->arena, tables.count, sizeof *filters), *type = text_of(data, "type");

	for (const struct rk_json *j = rk_json_items(rk_json_get(data, "additional-conditions")); j != NULL; j = j->next) {
		if (rk_json_text(j, "filter").len < 0)
			return connect_fail(e, "Each additional condition needs a data-collection and a filter");
		if (!match(rk_json_get(j, "data-collection"), true, tables, matches, e))
			return false;
		for (uint32_t i = 0; i < tables.count; i++)
			filters[i] = matches[i] && filters[i] == NULL ? text_of(j, "filter") : filters[i];
	}
	for (const struct rk_json *j = rk_json_items(rk_json_get(data, "data-collections")); j != NULL; j = j->next) {
		if (!match(j, false, tables, matches, e))
			return false;
		if (memchr(matches, 1, tables.count) == NULL)
			*unmatched = j->text.at;
		for (uint32_t i = 0; i < tables.count; i++) {
			if (!matches[i] || taken[i])
				continue;
			taken[i] = true;
			connect_append(&b->arena, b->at, b->count) = (struct connect_pg_request){ tables.at[i],
				filters[i] != NULL ? filters[i] : text_of(data, "additional-condition"), text_of(data, "surrogate-key"),
				.is_blocking = type != NULL && strcasecmp(type, "blocking") == 0 };
		}
	}
	return rk_json_item_count(rk_json_get(data, "data-collections")) > 0 || connect_fail(e, "It has no data-collections");
}

bool
connect_pg_backlog_add(struct connect_pg_backlog *b, const struct rk_json *data, struct connect_list tables,
    const char **unmatched, struct connect_error *e)
{
	uint32_t before = b->count;

	*unmatched = NULL;
	bool good = check_data(data, e) && append(b, data, tables, unmatched, e) && check_size(b, e);
	replace(b, b->at, good ? b->count : before);
	return good;
}

bool
connect_pg_backlog_push(struct connect_pg_backlog *b, struct connect_pg_request q)
{
	for (uint32_t i = 1; i < b->count; i++)
		if (b->at[i].is_automatic && b->at[i].after == NULL && b->at[i].truncates == q.truncates
		    && strcmp(b->at[i].table, q.table) == 0 && strcmp(b->at[i].filter ?: "", q.filter ?: "") == 0)
			return true;
	connect_append(&b->arena, b->at, b->count) = q;
	bool does_fit = fits(b, false);
	replace(b, b->at, b->count - !does_fit);
	return does_fit;
}

bool
connect_pg_backlog_stop(struct connect_pg_backlog *b, const struct rk_json *data, bool *stops_first,
    struct connect_error *e)
{
	const struct rk_json *first = rk_json_items(rk_json_get(data, "data-collections"));
	bool *matches = connect_alloc(&b->arena, b->count, 1), *stops = connect_alloc(&b->arena, b->count, 1);
	struct connect_list tables = { 0 };
	bool good = check_data(data, e);

	for (uint32_t i = 0; i < b->count; i++)
		connect_append(&b->arena, tables.at, tables.count) = b->at[i].table;
	for (const struct rk_json *j = first; good && j != NULL; j = j->next) {
		good = match(j, false, tables, matches, e);
		for (uint32_t i = 0; i < b->count; i++)
			stops[i] |= matches[i];
	}
	for (uint32_t i = 0; good && i < b->count; i++)
		if (first == NULL || stops[i])
			b->at[i].table = NULL;
	*stops_first = b->count > 0 && b->at->table == NULL;
	replace(b, b->at, b->count);
	return good;
}

void
connect_pg_backlog_advance(struct connect_pg_backlog *b, const char *order, const char *after)
{
	rk_assert(b->count > 0);
	b->at->order = order;
	b->at->after = after;
	replace(b, b->at, b->count);
}

void
connect_pg_backlog_pop(struct connect_pg_backlog *b)
{
	rk_assert(b->count > 0);
	replace(b, b->at + 1, b->count - 1);
}
