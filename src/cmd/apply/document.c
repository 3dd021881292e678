/* document.c - see document.h. */
#include <yaml.h>
#include "base/set.h"
#include "src/cmd/apply/document.h"

struct parse {
	struct cmd_yaml_reader *r;
	struct rk_arena scratch;
	struct rk_set anchors; /* value: 1 + the index in anchored */
	struct values {
		const struct cmd_yaml **at;
		uint32_t count, cap;
	} anchored, pending; /* pending: the items of all open lists and maps */
	struct level {
		struct cmd_yaml *value;
		struct rk_str anchor;
		uint32_t first, size_before;
	} open[CMD_YAML_DEPTH_MAX + 1];
	uint32_t depth;
};

static bool
fail(struct parse *p, const char *why)
{
	p->r->why = why;
	return false;
}

static void
push(struct values *v, const struct cmd_yaml *value)
{
	*(const struct cmd_yaml **)rk_mem_room((void **)&v->at, v->count++, &v->cap, sizeof value) = value;
}

static bool
charge(struct parse *p, size_t bytes)
{
	if (bytes > CMD_YAML_SIZE_MAX - p->r->size)
		return fail(p, "the input is larger than 64 MiB with its aliases expanded; apply it in parts");
	p->r->size += (uint32_t)bytes;
	return true;
}

static struct cmd_yaml *
new_value(struct parse *p, enum cmd_yaml_kind kind)
{
	struct cmd_yaml *v = rk_arena_get(p->r->arena, 1, sizeof *v);

	*v = (struct cmd_yaml){.at = p->r->at, .kind = kind, .text = ""};
	return v;
}

static struct rk_str
anchor_of(struct parse *p, const yaml_char_t *name)
{
	return rk_arena_str(&p->scratch, rk_str_of((const char *)name));
}

/* An anchor exists only once its value is complete, so no tree has a cycle. */
static bool
add(struct parse *p, const struct cmd_yaml *v, struct rk_str anchor)
{
	const struct level *parent = &p->open[p->depth];

	if (parent->value->kind == CMD_YAML_MAP && (p->pending.count - parent->first) % 2 == 0 && v->kind > CMD_YAML_SCALAR)
		return fail(p, "a key must be text; if this is a template with {{ }}, render it first");
	push(&p->pending, v);
	if (anchor.len >= 0) {
		push(&p->anchored, v);
		rk_set_add(&p->anchors, anchor, 0)->value = p->anchored.count;
	}
	return true;
}

static bool
tag_is_known(struct parse *p, const yaml_char_t *tag)
{
	static const char *const known[] = {YAML_STR_TAG, YAML_INT_TAG, YAML_FLOAT_TAG, YAML_BOOL_TAG, YAML_SEQ_TAG,
	    YAML_MAP_TAG, "tag:yaml.org,2002:merge", "!"};

	for (size_t i = 0; tag != NULL && i < rk_countof(known); i++)
		if (strcmp((const char *)tag, known[i]) == 0)
			return true;
	return tag == NULL || fail(p, "this YAML tag is not supported; quote a value that begins with '!'");
}

static bool
scalar(struct parse *p, const yaml_event_t *e)
{
	size_t len = e->data.scalar.length;

	if (!charge(p, len + CMD_YAML_VALUE_BYTES) || !tag_is_known(p, e->data.scalar.tag))
		return false;
	struct rk_str text = {(const char *)e->data.scalar.value, (int32_t)len};
	if (memchr(text.at, 0, len) != NULL)
		return fail(p, "a value must not contain a zero byte");
	bool null = e->data.scalar.plain_implicit && (len == 0 || rk_str_is(text, "~") || rk_str_is_nocase(text, "null"));
	struct cmd_yaml *v = new_value(p, null ? CMD_YAML_NULL : CMD_YAML_SCALAR);
	v->text = rk_arena_str(p->r->arena, text).at;
	v->size = (uint32_t)len + CMD_YAML_VALUE_BYTES;
	return add(p, v, anchor_of(p, e->data.scalar.anchor));
}

static bool
alias(struct parse *p, const yaml_char_t *name)
{
	const struct rk_set_entry *found = rk_set_find(&p->anchors, rk_str_of((const char *)name), 0);

	if (found == NULL)
		return fail(p, "this alias has no anchor before it; quote a value that begins with '*'");
	const struct cmd_yaml *v = p->anchored.at[found->value - 1];
	return charge(p, v->size) && add(p, v, RK_STR_NULL);
}

static bool
begin(struct parse *p, enum cmd_yaml_kind kind, const yaml_char_t *anchor, const yaml_char_t *tag)
{
	if (p->depth == CMD_YAML_DEPTH_MAX)
		return fail(p, "lists and maps are nested more than 64 deep");
	p->open[++p->depth] = (struct level){new_value(p, kind), anchor_of(p, anchor), p->pending.count, p->r->size};
	return charge(p, CMD_YAML_VALUE_BYTES) && tag_is_known(p, tag);
}

/* Appends the entries of the merged maps to the pending ones. */
static bool
merge(struct parse *p, struct cmd_yaml *map, const struct cmd_yaml *from)
{
	for (uint32_t i = 0; i < (from->kind == CMD_YAML_LIST ? from->count : 1); i++) {
		const struct cmd_yaml *source = from->kind == CMD_YAML_LIST ? from->item[i] : from;
		if (source->kind != CMD_YAML_MAP) {
			p->r->at = map->at;
			return fail(p, "the merge key << needs a map or a list of maps");
		}
		if (map->duplicate == NULL)
			map->duplicate = source->duplicate;
		for (uint32_t k = 0; k < 2 * source->count; k++)
			push(&p->pending, source->item[k]);
	}
	return true;
}

/* Leaves one pending entry for each key: the map's own, or else that of the first merged map. */
static bool
resolve_keys(struct parse *p, struct cmd_yaml *map, uint32_t first)
{
	uint32_t own_end = p->pending.count, kept = first;
	struct rk_arena arena;
	bool good = true;

	rk_arena_init(&arena, SIZE_MAX);
	struct rk_set keys = rk_set_make(&arena, (own_end - first) / 2);
	for (uint32_t i = first; i < p->pending.count && good; i += 2) {
		const struct cmd_yaml *key = p->pending.at[i], *value = p->pending.at[i + 1];
		if (strcmp(key->text, "<<") == 0) {
			good = merge(p, map, value);
		} else if (!rk_set_seen(&keys, rk_str_of(key->text), 0)) {
			p->pending.at[kept++] = key;
			p->pending.at[kept++] = value;
		} else if (i < own_end && map->duplicate == NULL) {
			map->duplicate = key;
		}
	}
	p->pending.count = kept;
	rk_arena_free(&arena);
	return good;
}

static void
take_items(struct parse *p, const struct level *l)
{
	uint32_t items = p->pending.count - l->first;

	l->value->item = rk_arena_get(p->r->arena, items, sizeof *l->value->item);
	for (uint32_t i = 0; i < items; i++)
		l->value->item[i] = p->pending.at[l->first + i];
	l->value->count = l->value->kind == CMD_YAML_MAP ? items / 2 : items;
	l->value->size = p->r->size - l->size_before;
	p->pending.count = l->first;
}

static bool
end(struct parse *p)
{
	const struct level *l = &p->open[p->depth--];

	if (l->value->kind == CMD_YAML_MAP && !resolve_keys(p, l->value, l->first))
		return false;
	take_items(p, l);
	return add(p, l->value, l->anchor);
}

static bool
handle(struct parse *p, const yaml_event_t *e)
{
	p->r->at.line = (uint32_t)e->start_mark.line + 1;
	switch (e->type) {
	case YAML_SCALAR_EVENT:
		return scalar(p, e);
	case YAML_ALIAS_EVENT:
		return alias(p, e->data.alias.anchor);
	case YAML_SEQUENCE_START_EVENT:
		return begin(p, CMD_YAML_LIST, e->data.sequence_start.anchor, e->data.sequence_start.tag);
	case YAML_MAPPING_START_EVENT:
		return begin(p, CMD_YAML_MAP, e->data.mapping_start.anchor, e->data.mapping_start.tag);
	case YAML_SEQUENCE_END_EVENT:
	case YAML_MAPPING_END_EVENT:
		return end(p);
	default:
		return true;
	}
}

/* What is probably wrong, judged by the line with the error and the lines before it. */
static const char *
hint_for(struct rk_str before, struct rk_str line)
{
	static const struct {
		const char *mark, *hint;
		bool anywhere; /* libyaml notices it only later */
	} hints[] = {
	    {"{{", "; if this is a template with {{ }}, render it first", false},
	    {"```", "; remove the Markdown fence", false},
	    {"\t", "; indent with spaces, not tabs", false},
	    {"*", "; a * needs quotes", false},
	    {"\u00a0", "; the file has a no-break space, which YAML does not count as a space", true},
	    {"// ", "; a comment begins with #, not with //", true},
	};

	for (size_t i = 0; i < rk_countof(hints); i++)
		if (rk_str_contains(line, rk_str_of(hints[i].mark))
		    || (hints[i].anywhere && rk_str_contains(before, rk_str_of(hints[i].mark))))
			return hints[i].hint;
	return "";
}

static bool
syntax_error(struct parse *p, const yaml_parser_t *y, const char *text, size_t len)
{
	const char *line = text, *next;

	p->r->at.line = 1;
	while ((next = memchr(line, '\n', len - (size_t)(line - text))) != NULL
	    && (y->error == YAML_READER_ERROR ? (size_t)(next - text) < y->problem_offset
					      : p->r->at.line <= y->problem_mark.line)) {
		line = next + 1;
		p->r->at.line++;
	}
	const char *hint = hint_for((struct rk_str){text, (int32_t)(line - text)},
	    (struct rk_str){line, (int32_t)((next != NULL ? next : text + len) - line)});
	const char *context = y->context == NULL || y->context_mark.line == y->problem_mark.line ? ""
	    : rk_arena_print(&p->scratch, " %s that begins in line %zu", y->context, y->context_mark.line + 1).at;
	return fail(p, rk_arena_print(p->r->arena, "invalid YAML or JSON: %s%s%s",
	    y->problem != NULL ? y->problem : "out of memory", context, hint).at);
}

const struct cmd_yaml *
cmd_yaml_parse(struct cmd_yaml_reader *r, const char *file, const char *text, size_t len)
{
	struct parse p = {.r = r};
	yaml_parser_t parser;
	yaml_event_t event;
	bool good = yaml_parser_initialize(&parser) == 1;

	rk_assert(good);
	r->at = (struct cmd_line){file, 0};
	rk_arena_init(&p.scratch, SIZE_MAX);
	p.anchors = rk_set_make(&p.scratch, 0);
	p.open[0] = (struct level){new_value(&p, CMD_YAML_LIST), .size_before = r->size};
	yaml_parser_set_input_string(&parser, (const unsigned char *)text, len);
	for (bool more = true; good && more; yaml_event_delete(&event)) {
		good = yaml_parser_parse(&parser, &event) == 1 ? handle(&p, &event) : syntax_error(&p, &parser, text, len);
		more = event.type != YAML_STREAM_END_EVENT;
	}
	if (good)
		take_items(&p, &p.open[0]);
	yaml_parser_delete(&parser);
	rk_mem_put(p.anchored.at);
	rk_mem_put(p.pending.at);
	rk_arena_free(&p.scratch);
	return good ? p.open[0].value : NULL;
}

const struct cmd_yaml *
cmd_yaml_get(const struct cmd_yaml *map, const char *key)
{
	for (uint32_t i = 0; map != NULL && map->kind == CMD_YAML_MAP && i < map->count; i++)
		if (strcmp(map->item[2 * i]->text, key) == 0)
			return map->item[2 * i + 1]->kind == CMD_YAML_NULL ? NULL : map->item[2 * i + 1];
	return NULL;
}

const char *
cmd_yaml_text(const struct cmd_yaml *map, const char *key)
{
	const struct cmd_yaml *v = cmd_yaml_get(map, key);

	return v == NULL ? "" : v->text;
}
