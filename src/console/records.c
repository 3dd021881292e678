/* records.c - fetched batches as JSON. Keys, values and headers go as base64, cut to what a person can look at: whether
 * they are text is the script's to find out, and no byte of a record can end a string. */
#include "base/formats/json_write.h"
#include "protocol/batch.h"
#include "src/console/json.h"
#include "src/console/page.h"

enum { HEADER_SHOWN = 1024, OUT_BYTES = 2 << 20, MEMORY = 4 * PAGE_PLAIN_MAX };

struct reading {
	struct rk_out *out;
	const struct page_scan *scan;
	int64_t next;
	int32_t left;
	bool any, has_decoded;
	uint64_t scanned;          /* bytes of batches, after decompression */
	int64_t examined;          /* records in the range, whether they matched or not */
	int64_t first_ms, last_ms; /* of those */
};

static void
bytes(struct rk_out *o, struct rk_str s, int32_t most)
{
	if (s.len < 0) {
		rk_out_print(o, "null");
		return;
	}
	rk_out_print(o, "{\"bytes\":%" PRId32 ",\"base64\":", s.len);
	rk_json_put_base64(&(struct rk_json_writer){ .out = o }, (struct rk_str){ s.at, (int32_t)rk_min(s.len, most) });
	rk_out_print(o, "}");
}

/* If the key or value is framed as Avro, adds a member with its "schema", and its "json" or an "error". */
static void
avro(struct reading *r, struct kp_record k, bool is_key)
{
	struct rk_str name, value, header = RK_STR_NULL;
	struct rk_avro_frame frame;
	char id[RK_AVRO_ID_TEXT];
	const char *why;

	while (kp_record_header(&k, &name, &value))
		header = rk_str_is(name, is_key ? RK_AVRO_KEY_HEADER : RK_AVRO_VALUE_HEADER) ? value : header;
	if (!rk_avro_unframe(is_key ? k.key : k.value, header, &frame))
		return;
	if (!r->has_decoded)
		r->scan->decoder->begin(r->scan->decoder);
	r->has_decoded = true;
	struct rk_str json = r->scan->decoder->decode(r->scan->decoder, frame, r->scan->topic, is_key, &why);
	rk_out_print(r->out, ",\"%s_avro\":{\"schema\":\"%s\",\"%s\":", is_key ? "key" : "value",
	    rk_avro_id_text(frame.id, id), json.len < 0 ? "error" : "json");
	if (json.len < 0)
		rk_json_put_string(&(struct rk_json_writer){ .out = r->out, .style = RK_JSON_PRINTABLE }, rk_str_of(why));
	else
		bytes(r->out, json, PAGE_SHOWN);
	rk_out_print(r->out, "}");
}

static void
record(struct reading *r, const void *batch, struct kp_record *k)
{
	struct rk_out *o = r->out;
	int16_t attr = kp_batch_attr(batch);
	struct rk_str key, value;

	rk_out_print(o, "%s{\"offset\":%" PRId64 ",\"timestamp\":%" PRId64 ",\"codec\":\"%s\",\"producer_id\":%" PRId64
	    ",\"transactional\":%s,\"control\":%s,\"header_count\":%" PRId32 ",\"key\":", r->any ? "," : "", k->offset, k->ms,
	    kp_codec_name(attr & KP_ATTR_CODEC), kp_batch_producer(batch), attr & KP_ATTR_TXN ? "true" : "false",
	    attr & KP_ATTR_CONTROL ? "true" : "false", k->headers);
	bytes(o, k->key, PAGE_SHOWN);
	rk_out_print(o, ",\"value\":");
	bytes(o, k->value, PAGE_SHOWN);
	if (r->scan->decoder != NULL && !(attr & KP_ATTR_CONTROL)) {
		avro(r, *k, true);
		avro(r, *k, false);
	}
	rk_out_print(o, ",\"headers\":[");
	for (int i = 0; i < PAGE_HEADERS && kp_record_header(k, &key, &value); i++) {
		rk_out_print(o, "%s[", i > 0 ? "," : "");
		bytes(o, key, HEADER_SHOWN);
		rk_out_print(o, ",");
		bytes(o, value, HEADER_SHOWN);
		rk_out_print(o, "]");
	}
	rk_out_print(o, "]}");
	r->any = true;
	r->left--;
}

static int64_t
behind(int64_t offset)
{
	return offset + (offset < INT64_MAX);
}

static bool
full(const struct reading *r)
{
	return r->left <= 0 || r->out->bytes >= OUT_BYTES || r->next >= r->scan->end;
}

static void
examine(struct reading *r, const void *batch, struct kp_record *k)
{
	const struct page_filter *filter = r->scan->filter;

	r->first_ms = r->examined++ == 0 ? k->ms : r->first_ms;
	r->last_ms = k->ms;
	if (filter == NULL || page_filter_matches(filter, k, (kp_batch_attr(batch) & KP_ATTR_CONTROL) != 0))
		record(r, batch, k);
}

/* NULL: it was read, or as much of it as there is room for. */
static const char *
batch(struct reading *r, const uint8_t *b, size_t len, struct rk_arena *a)
{
	enum kp_codec codec = kp_batch_attr(b) & KP_ATTR_CODEC;
	struct rk_str plain = RK_STR_NULL;
	struct kp_records_iter it;
	struct kp_record k;

	if (kp_batch_check(b, len) != RK_OK || codec >= KP_CODECS)
		return "it is corrupt";
	enum rk_err err = codec == KP_NONE ? RK_OK
	    : kp_inflate_all(codec, b + KP_BATCH_HEAD, len - KP_BATCH_HEAD, PAGE_PLAIN_MAX, a, &plain);
	r->scanned += err == RK_MESSAGE_TOO_LARGE ? PAGE_PLAIN_MAX : (uint64_t)rk_max(plain.len, (int64_t)len);
	if (err == RK_NO_MEMORY)
		return "the broker has no memory to decompress it now; try again later";
	if (err != RK_OK)
		return err == RK_CORRUPT_MESSAGE ? "it cannot be decompressed" : "it is larger than 64 MiB after "
		    "decompression";
	kp_records_start(&it, b, (const uint8_t *)plain.at, (size_t)rk_max(plain.len, 0));
	while (kp_records_next(&it, &k)) {
		if (k.offset < r->next)
			continue;
		if (full(r))
			return NULL;
		if (k.offset < r->scan->end)
			examine(r, b, &k);
		r->next = behind(k.offset);
	}
	if (!it.bad)
		r->next = rk_max(r->next, behind(kp_batch_last(b))); /* compaction may have taken its last ones */
	return it.bad ? "its records are malformed" : NULL;
}

void
page_records(const uint8_t *p, size_t len, const struct page_scan *scan, struct rk_out *o)
{
	struct reading r = { .out = o, .scan = scan, .next = scan->offset, .left = scan->records_max };
	const char *trouble = NULL;
	struct rk_arena a;

	rk_arena_init(&a, MEMORY);
	a.budget = scan->budget;
	rk_out_print(o, "\"records\":[");
	while (len > 16 && trouble == NULL && !full(&r) && r.scanned < PAGE_STEP_BYTES) {
		int64_t size = kp_batch_bytes(p), base = kp_batch_base(p);
		if (size > (int64_t)len)
			break; /* a fetch may end in the middle of one */
		bool sound = kp_batch_magic(p) == 2 && size >= KP_BATCH_HEAD && base >= 0 && base < INT64_MAX - INT32_MAX;
		if (sound && base >= scan->end) { /* compaction has removed the rest of the range */
			r.next = scan->end;
			break;
		}
		trouble = sound ? batch(&r, p, (size_t)size, &a)
		    : kp_batch_magic(p) < 2 ? "it uses a message format older than Kafka 0.11" : "it is corrupt";
		if (trouble != NULL)
			r.next = behind(rk_max(r.next, sound ? kp_batch_last(p) : base));
		rk_arena_reset(&a);
		p += sound ? size : 0;
		len -= sound ? (size_t)size : 0;
	}
	rk_out_print(o, "],\"next\":%" PRId64 ",\"scanned_bytes\":%" PRIu64 ",\"scanned_records\":%" PRId64,
	    rk_max(rk_min(r.next, scan->end), scan->offset), r.scanned, r.examined);
	if (r.examined > 0)
		rk_out_print(o, ",\"first_timestamp\":%" PRId64 ",\"last_timestamp\":%" PRId64, r.first_ms, r.last_ms);
	if (trouble != NULL)
		rk_out_print(o, ",\"trouble\":\"%s\"", trouble);
	rk_arena_free(&a);
}
