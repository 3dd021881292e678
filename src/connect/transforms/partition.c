/* partition.c - Debezium's PartitionRouting, which chooses an event's partition by some of its fields. */
#include "base/formats/escape.h"
#include "base/formats/utf8.h"
#include "src/connect/transforms/debezium.h"

static const struct connect_key keys[] = {
	{ "partition.payload.fields", CONNECT_KEY_LIST, .is_required = true,
	    .doc = "Paths in the event. The part `change` is `before` for a delete, and otherwise `after`." },
	{ "partition.topic.num", CONNECT_KEY_INT, .doc = "The number of partitions.", .is_required = true, .least = 1 },
	{ "partition.hash.function", CONNECT_KEY_STRING, "java", .doc = "The hash.", .choices = "java", .others = "murmur" },
	{ 0 }
};

struct routing {
	struct connect_list *paths;
	uint32_t count, partitions;
};

static void *
create(const struct connect_config *config, struct connect_problems *problems)
{
	struct routing *t = connect_new(config->arena, struct routing);
	struct connect_list fields = connect_config_list(config, "partition.payload.fields");

	if (connect_list_find(fields, rk_lit("")) >= 0)
		connect_config_invalid(config, problems, "partition.payload.fields", "An item is empty");
	for (uint32_t i = 0; i < fields.count; i++)
		connect_append(config->arena, t->paths, t->count) = connect_split(config->arena, fields.at[i], '.');
	t->partitions = (uint32_t)connect_config_int(config, "partition.topic.num");
	return t;
}

/* Over its UTF-16 code units. */
static uint32_t
hash_string(struct rk_str s)
{
	uint32_t hash = 0, code;

	while (s.len > 0) {
		int32_t len = rk_utf8_decode(s, &code);
		code = len == 0 ? 0xfffd : code;
		if (code > 0xffff)
			hash = 31 * hash + 0xd800 + ((code - 0x10000) >> 10);
		hash = 31 * hash + (code > 0xffff ? 0xdc00 + (code & 0x3ff) : code);
		s = rk_str_from(s, len == 0 ? 1 : len);
	}
	return hash;
}

/* Adds Java's hashCode. */
static bool
add_hash(uint32_t *sum, struct connect_value v, struct connect_error *e)
{
	if (v.type == CONNECT_STRING)
		*sum += hash_string(v.text);
	else if (v.type == CONNECT_BOOLEAN)
		*sum += v.integer ? 1231 : 1237;
	else if (v.type == CONNECT_INT64 || v.type == CONNECT_DATE)
		*sum += (uint32_t)((uint64_t)v.integer ^ (uint64_t)v.integer >> 32);
	else if (connect_is_integer(v.type))
		*sum += (uint32_t)v.integer;
	else if (v.type != CONNECT_NULL)
		return connect_fatal(e, "PartitionRouting supports only strings, integers, booleans and dates, not a %s",
		    connect_type_name(v.type));
	return true;
}

static bool
apply(void *state, struct connect_step *step)
{
	const struct routing *t = state;
	struct connect_event event;
	bool has_value = false;
	uint32_t sum = 0;

	if (!connect_event_read(*step->datum, &event) || event.op == 't')
		return true;
	for (const struct connect_list *path = t->paths; path < t->paths + t->count; path++) {
		struct connect_datum d = *step->datum;
		for (uint32_t i = 0; i < path->count; i++) {
			bool is_row = i + 1 < path->count && strcmp(path->at[i], "change") == 0;
			if (!connect_member(d.value, !is_row ? path->at[i] : event.op == 'd' ? "before" : "after", true, &d))
				d.value = CONNECT_NULL_VALUE;
		}
		has_value |= d.value.type != CONNECT_NULL;
		if (!add_hash(&sum, d.value, step->error))
			return false;
	}
	if (has_value)
		step->record->partition = (int32_t)((sum & INT32_MAX) % INT32_MAX % t->partitions);
	return true;
}

static const struct connect_transform_ops ops = { create, apply };
const struct connect_plugin connect_partition_transforms[] = {
	CONNECT_DEBEZIUM_TRANSFORM("partitions.PartitionRouting", keys, ops), { 0 }
};
