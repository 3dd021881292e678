/* coordinator_formats.c - see coordinator_formats.h. A key begins with its type, and a value with its version. */
#include "src/cmd/records/coordinator_formats.h"
#include "protocol/print.h"
#include "src/cmd/dump/dump.h"

enum { PREFIX_BYTES = 2, DECODED_BYTES_MAX = 1 << 30 };
/* Kafka numbers its tags up from 0, and rookery numbers its own down from 63. */
enum { FIRST_OWN_TAG = 32 };

static const struct cmd_coordinator_format {
	const char *class, *family;
	int16_t first_type, last_type;
} formats[] = {
    {"OffsetsMessageFormatter", "group_records", 0, 1},
    {"GroupMetadataMessageFormatter", "group_records", 2, 2},
    {"ShareGroupMessageFormatter", "group_records", 10, 15},
    {"TransactionLogMessageFormatter", "txn_records", 0, 0},
    {"ShareGroupStateMessageFormatter", "share_records", 0, 1},
};

const struct cmd_coordinator_format *
cmd_coordinator_format(const char *class)
{
	const char *dot = strrchr(class, '.');

	for (size_t i = 0; i < rk_countof(formats); i++)
		if (strcmp(formats[i].class, dot == NULL ? class : dot + 1) == 0)
			return &formats[i];
	return NULL;
}

static bool
print_transaction_status(const struct kp_field *f, const void *value)
{
	static const char *const names[] = {"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit",
	    "CompleteAbort", "Dead", "PrepareEpochFence"};

	if (strcmp(f->name, "transaction_status") != 0)
		return false;
	int8_t status = *(const int8_t *)value;
	if (status >= 0 && status < (int)rk_countof(names))
		printf("\"%s\"", names[status]);
	else
		printf("\"%d\"", status);
	return true;
}

/* -1: the field is too short. */
static int16_t
prefix_of(struct rk_str field)
{
	return field.len < PREFIX_BYTES ? -1 : (int16_t)rk_get16(field.at);
}

static const void *
decode(const struct kp_desc *d, int16_t version, struct rk_str field, struct rk_arena *arena)
{
	return field.len < PREFIX_BYTES ? NULL
	    : cmd_dump_read(d, version, field.at + PREFIX_BYTES, (size_t)field.len - PREFIX_BYTES, arena);
}

static bool
invalid(const struct cmd_coordinator_format *f, const struct cmd_shown *r, const char *field)
{
	fflush(stdout);
	cmd_say("Could not read record at offset %" PRId64 " of partition %d: %s cannot decode its %s.",
	    r->offset, r->partition, f->class, field);
	return false;
}

static bool
print_record(const struct cmd_coordinator_format *f, const struct cmd_shown *r, struct rk_arena *arena)
{
	int16_t type = prefix_of(r->key), version = prefix_of(r->value);
	const struct kp_desc *key_schema = cmd_dump_schema(f->family, type, "_key");
	const struct kp_desc *value_schema = cmd_dump_schema(f->family, type, "_value");
	const void *key = decode(key_schema, 0, r->key, arena), *value = decode(value_schema, version, r->value, arena);
	struct kp_printer printer = cmd_json_printer(print_transaction_status);

	if (key == NULL || (value == NULL && r->value.at != NULL))
		return invalid(f, r, key == NULL ? "key" : "value");
	struct rk_json_writer w = printer.json;
	printer.first_hidden_tag = FIRST_OWN_TAG;
	rk_json_object(&w, NULL);
	rk_json_object(&w, "key");
	rk_json_add_int(&w, "type", type);
	rk_json_begin_value(&w, "data");
	kp_print_with(&printer, key_schema, 0, key);
	rk_json_end(&w);
	if (value == NULL) {
		rk_json_add(&w, "value", "null");
	} else {
		rk_json_object(&w, "value");
		rk_json_add_int(&w, "version", version);
		rk_json_begin_value(&w, "data");
		kp_print_with(&printer, value_schema, version, value);
		rk_json_end(&w);
	}
	rk_json_end(&w);
	return true;
}

bool
cmd_coordinator_format_print(const struct cmd_coordinator_format *f, const struct cmd_shown *r, const char *separator)
{
	struct rk_arena arena;

	if (r->key.at != NULL && r->key.len < PREFIX_BYTES)
		return invalid(f, r, "key");
	if (prefix_of(r->key) < f->first_type || prefix_of(r->key) > f->last_type)
		return true;
	rk_arena_init(&arena, DECODED_BYTES_MAX);
	bool printed = print_record(f, r, &arena);
	if (printed)
		fputs(separator, stdout);
	rk_arena_free(&arena);
	return printed;
}
