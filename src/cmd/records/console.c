/* console.c - properties and formatters of the two console consumers. */
#include "src/cmd/records/console.h"
#include "src/cmd/client/remote_record.h"
#include "src/cmd/records/coordinator_formats.h"
#include "src/host/registry/printer.h"

enum { AVRO_TEXT_MAX = 1 << 30, REGISTRY_RETRIES = 3, REGISTRY_PAUSE_US = 500000 };

static bool
add_list(const struct cmd_args *a, const char *file, const char *list, const char *old,
    struct cmd_props *p)
{
	if (!cmd_props_from(a, p, file))
		return false;
	for (uint32_t i = 0; cmd_nth(a, list, i) != NULL; i++)
		if (!cmd_props_add(p, cmd_nth(a, list, i)))
			cmd_props_set(p, cmd_nth(a, list, i), "");
	for (uint32_t i = 0; cmd_nth(a, old, i) != NULL; i++)
		if (!cmd_props_add(p, cmd_nth(a, old, i)))
			cmd_props_set(p, cmd_nth(a, old, i), "");
	return true;
}

int
cmd_console_check(const struct cmd_args *a, const char *old_config)
{
	const char *const pairs[][2] = {{"property", "formatter-property"},
	    {"consumer-property", "command-property"}, {old_config, "command-config"}};
	char line[200];

	for (uint32_t i = 0; i < rk_countof(pairs); i++) {
		if (cmd_given(a, pairs[i][0]) && cmd_given(a, pairs[i][1])) {
			snprintf(line, sizeof line, "Options --%s and --%s cannot be specified together.",
			    pairs[i][0], pairs[i][1]);
			return cmd_usage(a, line);
		}
		if (cmd_given(a, pairs[i][0]))
			fprintf(stderr,
			    "Option --%s is deprecated and will be removed in a future version. "
			    "Use --%s instead.\n",
			    pairs[i][0], pairs[i][1]);
	}
	return 0;
}

bool
cmd_console_props(const struct cmd_args *a, const char *old_config, struct cmd_props *p)
{
	const char *file = cmd_text(a, cmd_given(a, "command-config") ? "command-config" : old_config);

	if (!add_list(a, file, "command-property", "consumer-property", p))
		return false;
	cmd_props_unquote(p);
	cmd_props_set(p, "bootstrap.servers", cmd_text(a, "bootstrap-server"));
	return true;
}

void
cmd_console_late(const struct cmd_args *a)
{
	fprintf(stderr, "org.apache.kafka.common.errors.TimeoutException: no record was received within %" PRId64
	    " ms (--timeout-ms)\n", cmd_number(a, "timeout-ms", -1));
}

/* --- formatters */

static const struct {
	const char *name;
	enum cmd_codec codec;
	uint32_t size;
} codecs[] = {
    {"StringDeserializer", CMD_AS_BYTES, 0},
    {"ByteArrayDeserializer", CMD_AS_BYTES, 0},
    {"BytesDeserializer", CMD_AS_BYTES, 0},
    {"ByteBufferDeserializer", CMD_AS_BYTES, 0},
    {"LongDeserializer", CMD_AS_LONG, 8},
    {"IntegerDeserializer", CMD_AS_INTEGER, 4},
    {"ShortDeserializer", CMD_AS_SHORT, 2},
    {"DoubleDeserializer", CMD_AS_DOUBLE, 8},
    {"FloatDeserializer", CMD_AS_FLOAT, 4},
};

static int
codec_of(const struct cmd_args *a, const char *class, enum cmd_codec *to)
{
	const char *dot;

	if (class == NULL)
		return 0;
	dot = strrchr(class, '.');
	for (uint32_t i = 0; i < rk_countof(codecs); i++)
		if (strcmp(codecs[i].name, dot == NULL ? class : dot + 1) == 0) {
			*to = codecs[i].codec;
			return 0;
		}
	return cmd_usage(a, class);
}

static const char *
or_else(const struct cmd_props *p, const char *key, const char *otherwise)
{
	const char *v = cmd_props_get(p, key);

	return v == NULL ? otherwise : v;
}

static const char *
property(const void *props, const char *key)
{
	return cmd_props_get(props, key);
}

/* A deserializer may still replace Avro for the key or the value. */
static int
use_avro(struct cmd_formatter *f, const struct cmd_args *a)
{
	f->key_is = f->value_is = CMD_AS_AVRO;
	if (cmd_props_true(&f->props, "print.schema.ids", false))
		f->id_sep = or_else(&f->props, "schema.id.separator", "\t");
	f->avro = rk_new(struct host_printer);
	if (!host_printer_init(f->avro, property, &f->props, RK_AVRO_STANDARD, AVRO_TEXT_MAX))
		return cmd_fail(a, "the formatter property %s", f->avro->registry.why);
	return 0;
}

bool
cmd_formatter_is_blocked(const struct cmd_formatter *f)
{
	return f->avro != NULL && f->avro->is_blocked;
}

void
cmd_formatter_free(struct cmd_formatter *f)
{
	if (f->avro != NULL)
		host_printer_free(f->avro);
	rk_mem_put(f->avro);
	cmd_props_free(&f->props);
}

int
cmd_formatter_set(struct cmd_formatter *f, const struct cmd_args *a)
{
	const char *key = cmd_text(a, "key-deserializer"),
		   *value = cmd_text(a, "value-deserializer");
	const char *class = cmd_text(a, "formatter");
	int rc;

	if (!add_list(a, cmd_text(a, "formatter-config"), "formatter-property", "property", &f->props))
		return 1;
	f->timestamp = cmd_props_true(&f->props, "print.timestamp", false);
	f->key = cmd_props_true(&f->props, "print.key", false);
	f->offset = cmd_props_true(&f->props, "print.offset", false);
	f->delivery = cmd_props_true(&f->props, "print.delivery", false);
	f->epoch = cmd_props_true(&f->props, "print.epoch", false);
	f->partition = cmd_props_true(&f->props, "print.partition", false);
	f->headers = cmd_props_true(&f->props, "print.headers", false);
	f->value = cmd_props_true(&f->props, "print.value", true);
	f->key_sep = or_else(&f->props, "key.separator", "\t");
	f->coordinator = cmd_coordinator_format(class);
	f->line_sep = or_else(&f->props, "line.separator", f->coordinator == NULL || isatty(STDOUT_FILENO) ? "\n" : "");
	f->header_sep = or_else(&f->props, "headers.separator", ",");
	f->null_text = or_else(&f->props, "null.literal", "null");
	f->silent = strstr(class, "NoOpMessageFormatter") != NULL;
	f->log = strstr(class, "LoggingMessageFormatter") != NULL;
	f->remote_metadata = strstr(class, "RemoteLogMetadataFormatter") != NULL;
	if (strstr(class, "AvroMessageFormatter") != NULL && (rc = use_avro(f, a)) != 0)
		return rc;
	if (!f->silent && !f->log && !f->remote_metadata && f->avro == NULL && f->coordinator == NULL
	    && strstr(class, "DefaultMessageFormatter") == NULL)
		return cmd_usage(a, class);
	if ((rc = codec_of(
		 a, key != NULL ? key : cmd_props_get(&f->props, "key.deserializer"), &f->key_is))
		!= 0
	    || (rc = codec_of(a,
		    value != NULL ? value : cmd_props_get(&f->props, "value.deserializer"),
		    &f->value_is))
		   != 0)
		return rc;
	return codec_of(a, cmd_props_get(&f->props, "headers.deserializer"), &f->header_is);
}

/* False: the bytes are not such a number; that has been said. */
static bool
print_field(FILE *out, const struct cmd_formatter *f, enum cmd_codec codec, struct rk_str field)
{
	static const uint32_t sizes[] = {0, 8, 4, 2, 8, 4};
	static const char *const names[] = {"", "Long", "Integer", "Short", "Double", "Float"};
	const void *p = field.at;
	size_t len = (size_t)field.len;
	char text[40];
	uint64_t bits;
	uint32_t half;
	double d;
	float g;

	if (p == NULL || codec == CMD_AS_BYTES) {
		fwrite(p == NULL ? f->null_text : p, 1, p == NULL ? strlen(f->null_text) : len,
		    out);
		return true;
	}
	if (len != sizes[codec]) {
		fflush(stdout);
		fprintf(stderr,
		    "org.apache.kafka.common.errors.SerializationException: Size of data received "
		    "by %sDeserializer is "
		    "not %u\n",
		    names[codec], sizes[codec]);
		return false;
	}
	if (codec == CMD_AS_SHORT) {
		fprintf(out, "%d", (int16_t)rk_get16(p));
	} else if (codec == CMD_AS_INTEGER) {
		fprintf(out, "%d", (int32_t)rk_get32(p));
	} else if (codec == CMD_AS_LONG) {
		fprintf(out, "%" PRId64, (int64_t)rk_get64(p));
	} else if (codec == CMD_AS_FLOAT) {
		half = rk_get32(p);
		memcpy(&g, &half, 4);
		for (int digits = 6; digits == 6 || (digits <= 9 && strtof(text, NULL) != g); digits++)
			snprintf(text, sizeof text, "%.*g", digits, (double)g);
		fputs(text, out);
	} else {
		bits = rk_get64(p);
		memcpy(&d, &bits, 8);
		fputs(cmd_double(d, text), out);
	}
	return true;
}

/* The null string: it cannot be decoded; that has been said. */
static struct rk_str
decode_avro(struct host_printer *p, const struct cmd_shown *r, bool is_key, struct rk_str header,
    char id[RK_AVRO_ID_TEXT])
{
	struct rk_avro_frame frame;
	bool is_framed = rk_avro_unframe(is_key ? r->key : r->value, header, &frame);

	for (int retries = 0; is_framed; retries++) {
		struct rk_str text = host_printer_print(p, frame, r->topic, is_key, 0);
		rk_avro_id_text(frame.id, id);
		if (text.len >= 0)
			return text;
		if (p->registry.fault != HOST_REGISTRY_UNAVAILABLE || retries == REGISTRY_RETRIES)
			break;
		usleep(REGISTRY_PAUSE_US);
	}
	fflush(stdout);
	fprintf(stderr, "org.apache.kafka.common.errors.SerializationException: offset %" PRId64 " of partition %d: %s\n",
	    r->offset, r->partition, is_framed ? p->registry.why : "Unknown magic byte: the data is not Avro");
	return RK_STR_NULL;
}

/* A key or value. header is the one that names its schema, or null. */
static bool
print_data(FILE *out, const struct cmd_formatter *f, const struct cmd_shown *r, bool is_key, struct rk_str header)
{
	enum cmd_codec codec = is_key ? f->key_is : f->value_is;
	struct rk_str field = is_key ? r->key : r->value;
	char id[RK_AVRO_ID_TEXT];

	if (codec != CMD_AS_AVRO)
		return print_field(out, f, codec, field);
	if (field.at != NULL && (field = decode_avro(f->avro, r, is_key, header, id)).len < 0)
		return false;
	print_field(out, f, CMD_AS_BYTES, field);
	if (f->id_sep != NULL)
		fprintf(out, "%s%s", f->id_sep, field.at == NULL ? f->null_text : id);
	return true;
}

/* Prints the headers if they are wanted, and finds those that name the schemas of the key and the value. */
static bool
take_headers(FILE *out, const struct cmd_formatter *f, const struct cmd_shown *r, struct rk_str *of_key,
    struct rk_str *of_value)
{
	struct rk_str name, value;
	bool any = false;

	for (; r->header(r->arg, &name, &value); any = true) {
		*of_key = rk_str_is(name, RK_AVRO_KEY_HEADER) ? value : *of_key;
		*of_value = rk_str_is(name, RK_AVRO_VALUE_HEADER) ? value : *of_value;
		if (!f->headers)
			continue;
		fprintf(out, "%s%.*s:", any ? f->header_sep : "", name.len, name.at);
		if (!print_field(out, f, f->header_is, value))
			return false;
	}
	if (!any && f->headers)
		fputs("NO_HEADERS", out);
	return true;
}

static bool
print_fields(FILE *out, const struct cmd_formatter *f, const struct cmd_shown *r)
{
	struct rk_str key_schema = RK_STR_NULL, value_schema = RK_STR_NULL;
	const char *sep = "";
	bool ok = true;

#define NEXT (fputs(sep, out), sep = f->key_sep)
	if (f->timestamp)
		NEXT, r->clock == NULL ? fprintf(out, "NO_TIMESTAMP") : fprintf(out, "%s:%" PRId64, r->clock, r->ms);
	if (f->partition)
		NEXT, fprintf(out, "Partition:%d", r->partition);
	if (f->offset)
		NEXT, fprintf(out, "Offset:%" PRId64, r->offset);
	if (f->delivery)
		NEXT, r->deliveries == 0 ? fprintf(out, "Delivery:NOT_PRESENT") : fprintf(out, "Delivery:%d", r->deliveries);
	if (f->epoch)
		NEXT, fputs("Epoch:NOT_PRESENT", out); /* what Kafka's commands print, too */
	if (f->headers)
		NEXT;
	if (f->headers || f->avro != NULL)
		ok = take_headers(out, f, r, &key_schema, &value_schema);
	if (f->key && ok)
		NEXT, ok = print_data(out, f, r, true, key_schema);
	if (f->value && ok)
		NEXT, ok = print_data(out, f, r, false, value_schema);
#undef NEXT
	if (ok)
		fputs(f->line_sep, out);
	if (f->log)
		fprintf(stderr, "offset %" PRId64 ", key %d bytes, value %d bytes\n", r->offset, r->key.len,
		    r->value.len);
	return ok;
}

/* A field that cannot be decoded must not leave the start of its record in front of the next one. */
static bool
print_whole_or_nothing(const struct cmd_formatter *f, const struct cmd_shown *r)
{
	char *text;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	rk_assert(out != NULL);
	bool ok = print_fields(out, f, r);
	int rc = fclose(out);
	rk_assert(rc == 0);
	if (ok)
		fwrite(text, 1, len, stdout);
	free(text);
	return ok;
}

bool
cmd_formatter_print(const struct cmd_formatter *f, const struct cmd_shown *r)
{
	if (f->silent)
		return true;
	if (f->coordinator != NULL)
		return cmd_coordinator_format_print(f->coordinator, r, f->line_sep);
	if (f->remote_metadata) {
		printf("partition: %d, offset: %" PRId64 ", value: ", r->partition, r->offset);
		puts(cmd_remote_record_print(r->value) ? "" : "not the record of a segment");
		return true;
	}
	if (f->key_is == CMD_AS_BYTES && f->value_is == CMD_AS_BYTES && f->header_is == CMD_AS_BYTES)
		return print_fields(stdout, f, r);
	return print_whole_or_nothing(f, r);
}
