/* records.c - fetched batches as JSON. Keys, values and headers go as base64, cut to what a person can look at: whether
 * they are text is the script's to find out, and no byte of a record can end a string. */
#include "protocol/batch.h"
#include "src/console/json.h"
#include "src/console/page.h"

enum { HEADER_SHOWN = 1024, OUT_BYTES = 2 << 20, MEMORY = 4 * PAGE_PLAIN_MAX };

struct reading {
	struct rk_json_writer *json;
	const struct page_scan *scan;
	int64_t next;
	int32_t left;
	bool has_decoded;
	uint64_t scanned;          /* bytes of batches, after decompression */
	int64_t examined;          /* records in the range, whether they matched or not */
	int64_t first_ms, last_ms; /* of those */
	const char *transaction;   /* the outcome for the current batch; NULL: it is in none */
	int64_t undecoded;
	char undecoded_why[300];
};

/* --- transactions */

static int
by_producer_and_offset(const void *a, const void *b)
{
	const struct page_aborted *x = a, *y = b;
	int order = rk_by_i64(&x->producer_id, &y->producer_id);

	return order != 0 ? order : rk_by_i64(&x->first_offset, &y->first_offset);
}

/* The last aborted transaction of the batch's producer that began at or before the batch, or NULL. */
static struct page_aborted *
last_aborted(const struct page_scan *s, const void *batch)
{
	const struct page_aborted key = { kp_batch_producer(batch), kp_batch_base(batch), false };
	int32_t low = 0, high = s->aborted_count;

	while (low < high) {
		int32_t middle = low + (high - low) / 2;
		if (by_producer_and_offset(&s->aborted[middle], &key) <= 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low > 0 && s->aborted[low - 1].producer_id == key.producer_id ? &s->aborted[low - 1] : NULL;
}

/* Called for each batch in order. */
static const char *
transaction_of(const struct page_scan *s, const void *batch)
{
	struct page_aborted *aborted = last_aborted(s, batch);
	int16_t attr = kp_batch_attr(batch);

	if (aborted != NULL && (attr & KP_ATTR_CONTROL))
		aborted->ended = true;
	if ((attr & KP_ATTR_CONTROL) || !(attr & KP_ATTR_TXN))
		return NULL;
	return !s->read_committed ? "pending" : aborted != NULL && !aborted->ended ? "aborted" : "committed";
}

/* --- keys and values */

/* "match" has the positions at which the pattern, which may be NULL, starts and ends. */
static void
bytes(struct rk_json_writer *w, const char *name, struct rk_str s, int32_t most, const struct page_pattern *pattern)
{
	struct page_span found;

	if (s.len < 0) {
		rk_json_add(w, name, "null");
		return;
	}
	rk_json_object(w, name);
	rk_json_add_int(w, "bytes", s.len);
	rk_json_add_base64(w, "base64", (struct rk_str){ s.at, (int32_t)rk_min(s.len, most) });
	if (pattern != NULL && page_pattern_find(pattern, s, &found) && found.end > 0) {
		rk_json_array(w, "match");
		rk_json_add_int(w, NULL, found.start);
		rk_json_add_int(w, NULL, found.end);
		rk_json_end(w);
	}
	rk_json_end(w);
}

static const struct page_pattern *
pattern_for(const struct reading *r, bool is_key)
{
	return r->scan->filter == NULL ? NULL : is_key ? &r->scan->filter->key : &r->scan->filter->text;
}

struct decoded {
	struct rk_avro_frame frame;
	struct rk_str json; /* null: why has the reason. Both are valid until the next call of decode */
	const char *why;
};

/* False: the key or value is not framed as Avro, or there is no decoder. */
static bool
decode(struct reading *r, struct kp_record k, bool is_key, struct decoded *d)
{
	struct page_decoder *decoder = r->scan->decoder;
	struct rk_str name, value, header = RK_STR_NULL;

	if (decoder == NULL)
		return false;
	while (kp_record_header(&k, &name, &value))
		header = rk_str_is(name, is_key ? RK_AVRO_KEY_HEADER : RK_AVRO_VALUE_HEADER) ? value : header;
	if (!rk_avro_unframe(is_key ? k.key : k.value, header, &d->frame))
		return false;
	if (!r->has_decoded)
		decoder->begin(decoder);
	r->has_decoded = true;
	d->json = decoder->decode(decoder, d->frame, r->scan->topic, is_key, &d->why);
	return true;
}

/* If the key or value is framed as Avro, adds a member with its "schema", and its "json" or an "error". */
static void
avro(struct reading *r, const struct kp_record *k, bool is_key)
{
	char id[RK_AVRO_ID_TEXT];
	struct decoded d;

	if (!decode(r, *k, is_key, &d))
		return;
	rk_json_object(r->json, is_key ? "key_avro" : "value_avro");
	rk_json_add_text(r->json, "schema", rk_avro_id_text(d.frame.id, id));
	if (d.json.len < 0)
		rk_json_add_text(r->json, "error", d.why);
	else
		bytes(r->json, "json", d.json, PAGE_SHOWN, pattern_for(r, is_key));
	rk_json_end(r->json);
}

/* Looks in the stored bytes, and in the JSON that is displayed for Avro. */
static bool
has_pattern(struct reading *r, const struct kp_record *k, bool is_key)
{
	struct decoded d;

	if (page_pattern_find(pattern_for(r, is_key), is_key ? k->key : k->value, NULL))
		return true;
	if (!decode(r, *k, is_key, &d))
		return false;
	if (d.json.len < 0 && r->undecoded++ == 0)
		rk_str_copy(r->undecoded_why, sizeof r->undecoded_why, rk_str_of(d.why));
	return page_pattern_find(pattern_for(r, is_key), d.json, NULL);
}

/* --- records and batches */

static void
record(struct reading *r, const void *batch, struct kp_record *k)
{
	struct rk_json_writer *w = r->json;
	int16_t attr = kp_batch_attr(batch);
	struct rk_str key, value;

	rk_json_object(w, NULL);
	rk_json_add_int(w, "offset", k->offset);
	rk_json_add_int(w, "timestamp", k->ms);
	rk_json_add_text(w, "codec", kp_codec_name(attr & KP_ATTR_CODEC));
	rk_json_add_int(w, "producer_id", kp_batch_producer(batch));
	rk_json_add_str(w, "transaction", rk_str_of(r->transaction));
	rk_json_add_bool(w, "control", attr & KP_ATTR_CONTROL);
	rk_json_add_int(w, "header_count", k->headers);
	bytes(w, "key", k->key, PAGE_SHOWN, pattern_for(r, true));
	bytes(w, "value", k->value, PAGE_SHOWN, pattern_for(r, false));
	if (!(attr & KP_ATTR_CONTROL)) {
		avro(r, k, true);
		avro(r, k, false);
	}
	rk_json_array(w, "headers");
	for (int i = 0; i < PAGE_HEADERS && kp_record_header(k, &key, &value); i++) {
		rk_json_array(w, NULL);
		bytes(w, NULL, key, HEADER_SHOWN, NULL);
		bytes(w, NULL, value, HEADER_SHOWN, NULL);
		rk_json_end(w);
	}
	rk_json_end(w);
	rk_json_end(w);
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
	return r->left <= 0 || r->json->out->bytes >= OUT_BYTES || r->next >= r->scan->end;
}

static void
examine(struct reading *r, const void *batch, struct kp_record *k)
{
	const struct page_filter *filter = r->scan->filter;

	r->first_ms = r->examined++ == 0 ? k->ms : r->first_ms;
	r->last_ms = k->ms;
	if (filter == NULL || (page_filter_admits(filter, k, (kp_batch_attr(batch) & KP_ATTR_CONTROL) != 0)
	    && has_pattern(r, k, true) && has_pattern(r, k, false)))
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

	r->transaction = transaction_of(r->scan, b);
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
page_records(const uint8_t *p, size_t len, const struct page_scan *scan, struct rk_json_writer *w)
{
	struct reading r = { .json = w, .scan = scan, .next = scan->offset, .left = scan->records_max };
	const char *trouble = NULL;
	struct rk_arena a;

	rk_arena_init(&a, MEMORY);
	a.budget = scan->budget;
	if (scan->aborted_count > 0)
		qsort(scan->aborted, (size_t)scan->aborted_count, sizeof *scan->aborted, by_producer_and_offset);
	rk_json_array(w, "records");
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
	rk_json_end(w);
	rk_json_add_int(w, "next", rk_max(rk_min(r.next, scan->end), scan->offset));
	rk_json_add_int(w, "scanned_bytes", (int64_t)r.scanned);
	rk_json_add_int(w, "scanned_records", r.examined);
	if (r.examined > 0) {
		rk_json_add_int(w, "first_timestamp", r.first_ms);
		rk_json_add_int(w, "last_timestamp", r.last_ms);
	}
	if (r.undecoded > 0) {
		rk_json_add_int(w, "undecoded", r.undecoded);
		rk_json_add_text(w, "undecoded_why", r.undecoded_why);
	}
	if (trouble != NULL)
		rk_json_add_text(w, "trouble", trouble);
	rk_arena_free(&a);
}
