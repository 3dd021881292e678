/* route.c - transformations of topics and headers, the filter, and the predicates. */
#include "src/connect/data/calendar.h"
#include "src/connect/data/text.h"
#include "src/connect/regex.h"
#include "src/connect/transforms/transform.h"

/* --- RegexRouter and TopicNameMatches. The first key is the expression. */

static const struct connect_key regex_keys[] = {
	{ "regex", CONNECT_KEY_STRING, .doc = "The expression that the whole topic must match.", .is_required = true },
	{ "replacement", CONNECT_KEY_STRING, .doc = "The new topic, with $1 or ${name} for groups.", .is_required = true },
	{ 0 }
};
static const struct connect_key pattern_keys[] = {
	{ "pattern", CONNECT_KEY_STRING, .doc = "The expression that the whole topic must match.", .is_required = true }, { 0 }
};

struct router {
	struct connect_regex *regex;
	const char *replacement, *pattern;
};

static void *
create_regex(const struct connect_config *config, struct connect_problems *problems)
{
	struct router *t = connect_new(config->arena, struct router);
	const char *key = config->keys[0].name;
	struct connect_error e;

	if ((t->regex = connect_regex_new(config->arena, connect_config_text(config, key), false, &e)) == NULL)
		connect_config_invalid(config, problems, key, "%s", e.text);
	if (config->keys == regex_keys)
		t->replacement = connect_config_text(config, "replacement");
	return t;
}

static bool
topic_matches(void *state, struct connect_step *step)
{
	return connect_regex_match(((struct router *)state)->regex, step->record->topic, &step->matches, step->error);
}

static bool
apply_regex(void *state, struct connect_step *step)
{
	struct router *t = state;
	struct connect_buffer b = { 0 };

	if (!topic_matches(t, step))
		return false;
	if (!step->matches)
		return true;
	bool done = connect_regex_replace(t->regex, step->record->topic, t->replacement, &b, step->error);
	step->record->topic = connect_buffer_finish(&b, step->arena);
	return done;
}

/* --- TimestampRouter */

static const struct connect_key timestamp_keys[] = {
	{ "topic.format", CONNECT_KEY_STRING, "${topic}-${timestamp}", .doc = "The new topic." },
	{ "timestamp.format", CONNECT_KEY_STRING, "yyyyMMdd", .doc = "A pattern of Java's SimpleDateFormat, in UTC." },
	{ 0 }
};

static void *
create_timestamp(const struct connect_config *config, struct connect_problems *problems)
{
	struct router *t = connect_new(config->arena, struct router);
	struct connect_error e;

	t->replacement = connect_config_text(config, "topic.format");
	t->pattern = connect_config_text(config, "timestamp.format");
	if (!connect_pattern_check(t->pattern, &e))
		connect_config_invalid(config, problems, "timestamp.format", "%s", e.text);
	return t;
}

static bool
apply_timestamp(void *state, struct connect_step *step)
{
	const struct router *t = state;
	struct connect_record *r = step->record;
	struct connect_buffer b = { 0 };

	if (r->timestamp_ms < 0)
		return connect_fail(step->error, "The record has no timestamp");
	for (const char *p = t->replacement, *rest; *p != '\0'; p = rest != NULL ? rest : p + 1) {
		if ((rest = rk_after_prefix(p, "${topic}")) != NULL)
			connect_put_str(&b, r->topic);
		else if ((rest = rk_after_prefix(p, "${timestamp}")) != NULL)
			connect_put_date(&b, t->pattern, r->timestamp_ms);
		else
			connect_put_char(&b, *p);
	}
	r->topic = connect_buffer_finish(&b, step->arena);
	return true;
}

/* --- headers */

static const struct connect_key insert_keys[] = {
	{ "header", CONNECT_KEY_STRING, .doc = "The name of the new header.", .is_required = true },
	{ "value.literal", CONNECT_KEY_STRING, .doc = "Its value. The type is guessed.", .is_required = true },
	{ 0 }
};
static const struct connect_key drop_keys[] = {
	{ "headers", CONNECT_KEY_LIST, .doc = "The names of the headers to remove.", .is_required = true }, { 0 }
};
static const struct connect_key has_header_keys[] = {
	{ "name", CONNECT_KEY_STRING, .doc = "The name of the header.", .is_required = true }, { 0 }
};

static void *
create_insert(const struct connect_config *config, struct connect_problems *problems)
{
	struct connect_header *h = connect_new(config->arena, struct connect_header);

	(void)problems;
	h->name = rk_str_of(connect_config_text(config, "header"));
	h->datum = connect_header_text_parse(config->arena, rk_str_of(connect_config_text(config, "value.literal")));
	return h;
}

static bool
apply_insert(void *state, struct connect_step *step)
{
	const struct connect_header *h = state;

	connect_record_add_header(step->arena, step->record, h->name.at, h->datum);
	return true;
}

static void *
create_names(const struct connect_config *config, struct connect_problems *problems)
{
	struct connect_list *names = connect_new(config->arena, struct connect_list);
	const struct connect_key *key = &config->keys[0];

	(void)problems;
	*names = connect_split(config->arena, connect_config_text(config, key->name),
	    key->type == CONNECT_KEY_LIST ? ',' : '\0');
	return names;
}

static bool
apply_drop(void *names, struct connect_step *step)
{
	struct connect_record *r = step->record;
	struct connect_header *kept = connect_alloc(step->arena, r->header_count, sizeof *kept);
	uint32_t count = 0;

	for (uint32_t i = 0; i < r->header_count; i++)
		if (connect_list_find(*(struct connect_list *)names, r->headers[i].name) < 0)
			kept[count++] = r->headers[i];
	r->headers = kept;
	r->header_count = count;
	return true;
}

static bool
has_header(void *names, struct connect_step *step)
{
	step->matches = false;
	for (uint32_t i = 0; i < step->record->header_count; i++)
		step->matches |= connect_list_find(*(struct connect_list *)names, step->record->headers[i].name) >= 0;
	return true;
}

/* --- without a config */

static bool
apply_filter(void *state, struct connect_step *step)
{
	(void)state;
	step->record->is_dropped = true;
	return true;
}

static bool
is_tombstone(void *state, struct connect_step *step)
{
	(void)state;
	step->matches = step->record->value.value.type == CONNECT_NULL;
	return true;
}

static const struct connect_transform_ops regex_ops = { create_regex, apply_regex },
    timestamp_ops = { create_timestamp, apply_timestamp }, insert_ops = { create_insert, apply_insert },
    drop_ops = { create_names, apply_drop }, filter_ops = { NULL, apply_filter },
    topic_ops = { create_regex, topic_matches }, header_ops = { create_names, has_header },
    tombstone_ops = { NULL, is_tombstone };

#define PREDICATE(name, keys, functions) { CONNECT_TRANSFORMS "predicates." name, CONNECT_PREDICATE, keys, \
    .ops = &(functions) }
const struct connect_plugin connect_route_transforms[] = {
	CONNECT_ONE_FORM(CONNECT_TRANSFORMS "DropHeaders", drop_keys, drop_ops),
	CONNECT_ONE_FORM(CONNECT_TRANSFORMS "Filter", NULL, filter_ops),
	CONNECT_ONE_FORM(CONNECT_TRANSFORMS "InsertHeader", insert_keys, insert_ops),
	CONNECT_ONE_FORM(CONNECT_TRANSFORMS "RegexRouter", regex_keys, regex_ops),
	CONNECT_ONE_FORM(CONNECT_TRANSFORMS "TimestampRouter", timestamp_keys, timestamp_ops),
	PREDICATE("HasHeaderKey", has_header_keys, header_ops),
	PREDICATE("RecordIsTombstone", NULL, tombstone_ops),
	PREDICATE("TopicNameMatches", pattern_keys, topic_ops),
	{ 0 }
};
