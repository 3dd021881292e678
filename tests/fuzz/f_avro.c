/* f_avro.c - any Avro schema and any datum are parsed, printed and converted safely, and round trips are stable.
 *
 * The input is a byte of options, the schema's text, a zero and the datum. */
#include "base/avro/print.h"
#include "src/connect/avro/avro.h"
#include "tests/fuzz/fuzz.h"

/* main.c defines it for the commands. No file is read here. */
int
cmd_fail(const struct cmd_args *a, const char *fmt, ...)
{
	(void)a;
	(void)fmt;
	abort();
}

static const struct rk_avro_type *
parse(struct rk_str text, struct rk_arena *a)
{
	struct rk_avro_parser parser;

	rk_avro_parser_init(&parser, a);
	return text.len < 0 ? NULL : rk_avro_parse(&parser, text);
}

static const char *
print(struct connect_context *c, const struct rk_avro_type *t, struct rk_str datum, enum rk_avro_style style)
{
	struct rk_arena a = { .limit = 256 << 10 };
	struct rk_out out;

	rk_out_init(&out, &a);
	const char *why = rk_avro_print(t, datum, style, &out);
	rk_assert(why != NULL || connect_json_parse(&c->arena, rk_out_flat(&out, &c->arena), &c->error) != NULL);
	rk_arena_free(&a);
	return why;
}

/* Decodes the datum, and encodes it as the same type, or else as the description of its schema. Null: that failed. */
static struct rk_str
convert(const struct connect_avro_options *o, struct connect_context *c, const struct rk_avro_type **t,
    struct rk_str datum, bool describes)
{
	const struct connect_avro_reader *r = datum.len < 0 ? NULL : connect_avro_reader_new(o, c, *t, &c->cache);
	struct connect_buffer b = { 0 };
	struct connect_datum d;

	if (r == NULL || !connect_avro_decode(r, c, datum, &d) || d.value.type == CONNECT_NULL)
		return RK_STR_NULL;
	if (describes && (*t = parse(connect_avro_describe(o, c, d.schema), &c->arena)) == NULL)
		return RK_STR_NULL;
	rk_assert(connect_json_put_value((struct connect_json_options){ .use_defaults = true }, d, &b, &c->error));
	connect_buffer_clear(&b);
	const struct connect_avro_writer *w = connect_avro_writer_new(o, c, d.schema, *t, &c->cache);
	bool good = w != NULL && connect_avro_encode(o, w, d, &b, &c->error);
	struct rk_str result = connect_buffer_finish(&b, &c->arena);
	const char *why = good && d.schema != NULL ? print(c, *t, result, RK_AVRO_STANDARD) : NULL;
	rk_assert(why == NULL || strstr(why, "too long") != NULL || strstr(why, "it has ") == why); /* only limits */
	return good ? result : RK_STR_NULL;
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	const uint8_t *end = n < 2 ? NULL : memchr(p + 1, 0, n - 1);
	struct connect_context c;
	struct rk_avro_frame frame;
	char id[RK_AVRO_ID_TEXT];

	if (end == NULL)
		return 0;
	const struct connect_avro_options o = { p[0] & 1, p[0] & 2, p[0] & 4, p[0] & 8, .keeps_nulls = p[0] & 16 };
	struct rk_str datum = { (const char *)end + 1, (int32_t)(p + n - end - 1) };
	struct rk_arena a = { .limit = p[0] >= 224 ? 8 << 10 : RK_AVRO_SCHEMA_MEMORY };
	const struct rk_avro_type *t = parse((struct rk_str){ (const char *)p + 1, (int32_t)(end - p - 1) }, &a);

	if (rk_avro_unframe(datum, p[0] & 1 ? datum : RK_STR_NULL, &frame))
		rk_avro_id_text(frame.id, id);
	connect_context_init(&c);
	if (t != NULL) {
		print(&c, t, datum, p[0] & 1 ? RK_AVRO_READABLE : RK_AVRO_STANDARD);
		struct rk_str first = convert(&o, &c, &t, datum, p[0] & 32), second = convert(&o, &c, &t, first, false);
		struct rk_str third = convert(&o, &c, &t, second, false);
		rk_assert(third.len < 0 || rk_str_eq(second, third));
	}
	connect_context_free(&c);
	rk_arena_free(&a);
	return 0;
}

/* Single quotes in a schema stand for double ones. */
size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
#define ROW(type, bytes) { type, bytes, sizeof bytes - 1 }
	static const struct { const char *type, *bytes; size_t len; } rows[] = {
		ROW("'boolean','default':true", "\1"),
		ROW("{'type':'int','connect.type':'int8','connect.version':2}", "\377\1"),
		ROW("[{'type':'long','logicalType':'timestamp-millis','connect.default':7},'null'],'default':7", "\2"),
		ROW("{'type':'int','logicalType':'date'},'doc':'d'", "\3"),
		ROW("'float','default':0.1", "\0\0\300\77"),
		ROW("['null','double',{'type':'string','avro.java.string':'String'}],'default':null", "\4\4\303\251"),
		ROW("{'type':'bytes','logicalType':'decimal','scale':2,'precision':9},'default':'\\u00ff'", "\4\377\1"),
		ROW("{'type':'fixed','name':'x.F','size':2,'logicalType':'decimal'}", "\0\1"),
		ROW("{'type':'enum','name':'E','symbols':['A','B']},'default':'B'", "\2"),
		ROW("{'type':'array','items':['null','int']},'default':[null,1]", "\1\2\0\2\2\10\0"),
		ROW("{'type':'map','values':'long','connect.parameters':{'a':'b'}},'default':{'k':1}", "\2\2k\6\0"),
		ROW("{'type':'array','items':{'type':'record','name':'" CONNECT_AVRO_MAP_ENTRY "','fields':["
		    "{'name':'key','type':'int'},{'name':'value','type':'string'}]}}", "\2\2\2v\0"),
		ROW("{'type':'array','items':{'type':'record','name':'Empty','fields':[]}},'default':[{}]", "\100\0"),
		ROW("{'type':'record','name':'S','namespace':'',"
		    "'fields':[{'name':'a b','type':'int','default':1}]},'default':{}", "\2"),
		ROW("['null','R']", "\0"),
	};
	uint64_t x = fuzz_draw(&seed) % rk_countof(rows), y = fuzz_draw(&seed) % rk_countof(rows);
	bool is_anything = fuzz_draw(&seed) % 16 == 0;
	char *at = (char *)to + 1;

	rk_assert(size > 1000);
	to[0] = (uint8_t)fuzz_draw(&seed);
	sprintf(at, "{'type':'record','name':'%s','fields':[{'name':'x','type':%s},{'name':'y','type':%s}]}",
	    is_anything ? CONNECT_AVRO_ANYTHING : "n.R", rows[x].type, rows[y].type);
	for (; *at != '\0'; at++)
		*at = *at == '\'' ? '"' : *at;
	if (is_anything)
		at = mempcpy(at + 1, "\0\0\0\0\0\0\0\2\2" "\2\1\0\0\0\0\0\0\0\0" "\0\0", 21);
	else
		at = mempcpy(mempcpy(at + 1, rows[x].bytes, rows[x].len), rows[y].bytes, rows[y].len);
	return (size_t)(at - (char *)to);
}
