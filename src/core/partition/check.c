/* check.c - is a produced batch fit to be appended? Kafka's checks, in Kafka's order, with its
 * errors.
 *
 * The records are scanned once (protocol/scan.h), here or on a network thread, and the topic's configs are applied to
 * the summary. Only a batch that breaks a rule is scanned again, to list the records at fault. */
#include "src/core/partition/early.h"
#include "base/formats/clock.h"
#include "src/core/inside.h"

enum {
	RECORD_MIN = 14,
	UP_TO_MAGIC = 17,
	INFLATED_MAX = 64 << 20,     /* of records that recompression or compaction holds in memory */
	STREAMED_MAX = 1 << 30,      /* of other records: it bounds the time */
	USUAL_RATIO = 4,             /* of compression: the loop does not start what it is unlikely to finish */
	ROOM_MAX = 3 * INFLATED_MAX, /* the records, and what is made of them */
	EFFORT_MIN = 2 << 10,        /* of a batch: a codec takes microseconds to set up */
	SLOW_EFFORT = 64,            /* of a byte at a slow compression level */
	/* A batch lists this many refused records, or only those of its summary once the request is large. */
	ERRORS_MAX = 8192, ERRORS_SUMMARIZED = 3, LARGE_REQUEST_BYTES = 1 << 20,
	RECORD_MAX = 2147483639, /* max.decompressed.message.bytes as it allows all */
	MAX_MS_AT = 35,
	ATTR_AT = 21
};

static void
record_error(struct core_append *a, int32_t listed_max, int32_t index, const char *message)
{
	if (a->error == NULL)
		a->error = rk_arena_get(a->arena, (size_t)listed_max, sizeof *a->error);
	if (a->error == NULL || message == NULL)
		return;
	rk_assert(a->errors < listed_max && index >= 0);
	a->error[a->errors++] = (struct core_record_error){index, message};
}

/* The answer to a batch of which some records were refused: all of it is. */
static void
refuse(struct core_append *a, enum rk_err first, int32_t refused)
{
	rk_assert(first == RK_INVALID_TIMESTAMP || first == RK_INVALID_RECORD);
	a->err = first;
	if (first == RK_INVALID_TIMESTAMP) {
		a->message =
		    rk_lit("One or more records have been rejected due to invalid timestamp");
		return;
	}
	struct rk_str list = rk_lit("");
	for (int32_t i = 0; i < a->errors && i < ERRORS_SUMMARIZED; i++)
		list = rk_arena_print(a->arena, "%.*s%sRecordError(batchIndex=%d, message='%s')",
		    list.len < 0 ? 0 : list.len, list.at, i > 0 ? ", " : "", a->error[i].index,
		    a->error[i].message);
	a->message = rk_arena_print(a->arena,
	    "One or more records have been rejected due to %d record errors in total, and "
	    "only showing the first three errors at most: [%.*s]",
	    refused, list.len < 0 ? 0 : list.len, list.at);
}

/* The rules that one walk over a batch's records holds them to. */
struct rules {
	int64_t earliest, latest; /* bounds of a timestamp under CreateTime */
	int32_t listed_max;       /* refused records that get a message */
	bool compact, create, flagged;
};

static struct rules
rules_for(const struct core_fit *fit, const struct core_append *a)
{
	const struct conf_topic *f = fit->conf;
	int64_t now = a->wall_ms, after = f->message_timestamp_after_max_ms;

	rk_assert(now >= 0 && f->message_timestamp_before_max_ms >= 0);
	return (struct rules){
	    .earliest = now - f->message_timestamp_before_max_ms,
	    .latest = after > INT64_MAX - now ? INT64_MAX : now + after,
	    .listed_max = (int32_t)rk_min(kp_batch_count(a->at),
		a->arena->used > LARGE_REQUEST_BYTES ? ERRORS_SUMMARIZED : ERRORS_MAX),
	    .compact = (f->cleanup_policy & CONF_COMPACT) != 0 && !a->own,
	    .create = f->message_timestamp_type == CONF_CREATE_TIME,
	    .flagged = (kp_batch_attr(a->at) & KP_ATTR_APPEND_TIME) != 0 && !a->own,
	};
}

/* What is wrong with one record; RK_OK: nothing. */
static enum rk_err
judge(const struct core_fit *fit, struct core_append *a, const struct rules *r, const struct kp_scanned_record *w)
{
	int64_t ms = w->ms;
	int32_t i = w->index;
	bool listed = a->errors < r->listed_max;

	if (r->compact && w->key_len < 0) {
		record_error(a, r->listed_max, i,
		    !listed ? NULL : rk_arena_print(a->arena,
			"Compacted topic cannot accept message without key in topic partition "
			"%s-%d",
			fit->topic.at, fit->partition)
			.at);
		return RK_INVALID_RECORD;
	}
	if (r->create && !a->own && ms != -1 && (ms > r->latest || ms < r->earliest)) {
		record_error(a, r->listed_max, i,
		    !listed ? NULL : rk_arena_print(a->arena,
			"Timestamp %" PRId64 " of message with offset %d is out of range. The "
			"timestamp should be within [%" PRId64 ", %" PRId64 "]",
			ms, i, r->earliest, r->latest)
			.at);
		return RK_INVALID_TIMESTAMP;
	}
	if (!r->create && r->flagged) {
		record_error(a, r->listed_max, i,
		    !listed ? NULL : rk_arena_print(a->arena,
			"Invalid timestamp type in message DefaultRecord(offset=%d, "
			"timestamp=%" PRId64 ", key=%d bytes, value=%d bytes). Producer should not "
			"set timestamp type to "
			"LogAppendTime.",
			i, ms, w->key_len < 0 ? 0 : w->key_len, w->value_len < 0 ? 0 : w->value_len)
			.at);
		return RK_INVALID_TIMESTAMP;
	}
	return RK_OK;
}

/* Whether judge accepts every record. */
static bool
meets_rules(const struct core_fit *fit, const struct core_append *a, const struct kp_summary *s)
{
	struct rules r = rules_for(fit, a);

	if (r.compact && s->has_null_key)
		return false;
	return r.create ? a->own || (s->min_ms >= r.earliest && s->max_ms <= r.latest) : !r.flagged;
}

/* The codec the topic wants a batch of this codec to have. */
static enum kp_codec
wanted(const struct conf_topic *f, enum kp_codec has)
{
	switch ((enum conf_compression)f->compression_type) {
	case CONF_UNCOMPRESSED:
		return KP_NONE;
	case CONF_ZSTD:
		return KP_ZSTD;
	case CONF_LZ4:
		return KP_LZ4;
	case CONF_SNAPPY:
		return KP_SNAPPY;
	case CONF_GZIP:
		return KP_GZIP;
	default:
		return has;
	}
}

static int
level_of(const struct conf_topic *f, enum kp_codec codec)
{
	return codec == KP_GZIP   ? f->compression_gzip_level
	       : codec == KP_LZ4  ? f->compression_lz4_level
	       : codec == KP_ZSTD ? f->compression_zstd_level
				  : INT_MIN;
}

/* Makes a->at a batch of another codec, from its plain records; room: for what is needed on the
 * way. */
static void
recompress(const struct core_fit *fit, struct core_append *a, enum kp_codec codec,
    struct rk_str plain, struct rk_arena *room)
{
	struct kp_deflation how = {.codec = codec, .level = level_of(fit->conf, codec),
	    .max = (int32_t)rk_max(fit->conf->max_message_bytes - KP_BATCH_HEAD, 0), .stop = fit->effort->stop};
	struct rk_str body = plain;
	enum rk_err err = codec != KP_NONE ? kp_deflate_within(&how, plain.at, (size_t)plain.len, room, &body)
			  : plain.len > how.max ? RK_MESSAGE_TOO_LARGE : RK_OK;

	if (err == RK_MESSAGE_TOO_LARGE || err == RK_REQUEST_TIMED_OUT) {
		a->err = err;
		return;
	}
	uint8_t *b = err != RK_OK ? NULL : rk_arena_raw(a->arena, KP_BATCH_HEAD + (size_t)body.len);
	if (b == NULL) {
		a->err = RK_UNKNOWN_SERVER_ERROR;
		return;
	}
	memcpy(b, a->at, KP_BATCH_HEAD);
	memcpy(b + KP_BATCH_HEAD, body.at, (size_t)body.len);
	rk_put16(b + ATTR_AT, (uint16_t)((kp_batch_attr(b) & ~KP_ATTR_CODEC) | (int)codec));
	rk_assert(kp_batch_count(b) == kp_batch_count(a->at));
	a->at = b;
	a->converted = true;
	a->len = KP_BATCH_HEAD + body.len;
	kp_batch_seal(b, (size_t)a->len);
}

/* Timestamps in the header as the topic wants them; the CRC follows only when something changed. */
static void
stamp(const struct core_fit *fit, struct core_append *a, int64_t max_ms)
{
	uint8_t *b = a->at;

	if (fit->conf->message_timestamp_type == CONF_LOG_APPEND_TIME) {
		a->append_ms = a->wall_ms + fit->behind_ms;
		kp_batch_append_time(b, a->append_ms);
		return;
	}
	bool flagged = (kp_batch_attr(b) & KP_ATTR_APPEND_TIME) != 0;
	if (!flagged && max_ms == kp_batch_max_ms(b))
		return;
	rk_put16(b + ATTR_AT, (uint16_t)(kp_batch_attr(b) & ~KP_ATTR_APPEND_TIME));
	rk_put64(b + MAX_MS_AT, (uint64_t)max_ms);
	kp_batch_seal(b, (size_t)a->len);
}

static bool
limits_records(const struct conf_topic *f)
{
	return f->max_decompressed_message_bytes < RECORD_MAX;
}

static enum kp_codec
codec_of(const struct core_append *a)
{
	return kp_batch_attr(a->at) & KP_ATTR_CODEC;
}

/* Must the records of this compressed batch be looked at? */
static bool
must_open(const struct core_fit *fit, const struct core_append *a)
{
	const struct conf_topic *f = fit->conf;

	if (a->own)
		return false;
	if (fit->validate_compressed || (f->cleanup_policy & CONF_COMPACT) != 0 || limits_records(f))
		return true;
	if (f->message_timestamp_type != CONF_CREATE_TIME)
		return (kp_batch_attr(a->at) & KP_ATTR_APPEND_TIME)
		       != 0; /* to be refused record by record */
	return f->message_timestamp_before_max_ms != INT64_MAX
	       || kp_batch_max_ms(a->at) - a->wall_ms > f->message_timestamp_after_max_ms;
}

static bool
recompresses_slowly(const struct conf_topic *f, enum kp_codec has)
{
	enum kp_codec want = wanted(f, has);

	return want != has && !kp_deflate_is_fast(want, level_of(f, want));
}

/* NULL: no network thread has scanned the records. */
static const struct kp_summary *
known_summary(const struct core_append *a)
{
	return a->prescanned != NULL && a->prescanned->has_summary ? &a->prescanned->summary : NULL;
}

static int32_t
decompressed_max(const struct core_fit *fit, const struct core_append *a)
{
	bool in_memory = (fit->conf->cleanup_policy & CONF_COMPACT) != 0 || wanted(fit->conf, codec_of(a)) != codec_of(a);

	return fit->effort->on_loop ? (int32_t)rk_max(fit->effort->left, 0) : in_memory ? INFLATED_MAX : STREAMED_MAX;
}

/* Turns an error of decompression or of a scan into Kafka's, which has no code for a failure of its decompressor. */
static void
reject(const struct core_fit *fit, struct core_append *a, enum rk_err err)
{
	a->err = err;
	if (err == RK_MESSAGE_TOO_LARGE && fit->effort->on_loop) {
		a->err = RK_NOT_AT_HAND;
	} else if (err == RK_MESSAGE_TOO_LARGE) {
		a->err = limits_records(fit->conf) ? RK_INVALID_RECORD : RK_UNKNOWN_SERVER_ERROR;
		a->message = rk_arena_print(a->arena, "The batch is too large to decompress: this topic takes at most %d MiB. "
		    "Send smaller batches.", decompressed_max(fit, a) >> 20);
	} else if (err == RK_NO_MEMORY) {
		a->err = RK_REQUEST_TIMED_OUT; /* producers retry this error */
		a->message = rk_lit("The broker's memory budget has no room to validate or recompress the batch. Retry, send "
		    "smaller batches, or raise queued.max.request.bytes.");
	} else if (err == RK_CORRUPT_MESSAGE) {
		a->err = RK_UNKNOWN_SERVER_ERROR;
		a->message = rk_arena_print(a->arena, "The batch has a correct CRC, but its %s data cannot be decompressed. "
		    "Check the producer's client library.", kp_codec_name(codec_of(a)));
	} else if (err == RK_INVALID_RECORD) {
		a->message = rk_arena_print(a->arena, "The batch does not consist of the %d well-formed records that its "
		    "header announces. Check the producer's client library.", kp_batch_count(a->at));
	}
	if (codec_of(a) != KP_NONE)
		fit->effort->left = 0; /* how far decompression got is not known */
}

/* plain: the decompressed records, or null. False: the batch is rejected. */
static bool
scan(const struct core_fit *fit, struct core_append *a, struct rk_str plain, struct kp_scan *s)
{
	enum rk_err err;

	s->batch = a->at;
	if (plain.len >= 0) {
		kp_scan_begin(s);
		err = kp_scan_chunk(s, (const uint8_t *)plain.at, (size_t)plain.len) && kp_scan_end(s) ? RK_OK : RK_INVALID_RECORD;
	} else {
		s->max_bytes = decompressed_max(fit, a);
		s->stop = fit->effort->stop;
		s->budget = a->arena->budget;
		err = kp_scan_batch(s);
	}
	if (err != RK_OK)
		reject(fit, a, err);
	return err == RK_OK;
}

struct listing {
	struct kp_scan scan;
	const struct core_fit *fit;
	struct core_append *append;
	struct rules rules;
	enum rk_err first;
	int32_t refused;
};

static void
list_record(struct kp_scan *s, const struct kp_scanned_record *record)
{
	struct listing *l = rk_of(s, struct listing, scan);
	enum rk_err err = judge(l->fit, l->append, &l->rules, record);

	l->first = l->first == RK_OK ? err : l->first;
	l->refused += err != RK_OK;
}

static void
apply_rules(const struct core_fit *fit, struct core_append *a, struct rk_str plain, const struct kp_summary *s)
{
	if (codec_of(a) != KP_NONE && s->record_bytes_max > fit->conf->max_decompressed_message_bytes) {
		a->err = RK_INVALID_RECORD;
	} else if (!meets_rules(fit, a, s)) {
		struct listing l = {.scan.visit = list_record, .fit = fit, .append = a, .rules = rules_for(fit, a)};
		if (scan(fit, a, plain, &l.scan))
			refuse(a, l.first, l.refused);
	}
}

/* Returns the summary of the records, unless it sets a->err. */
static struct kp_summary
validate(const struct core_fit *fit, struct core_append *a, struct rk_str plain)
{
	struct kp_scan s = {0};

	if (known_summary(a) != NULL)
		s.summary = *known_summary(a);
	if (known_summary(a) != NULL || scan(fit, a, plain, &s))
		apply_rules(fit, a, plain, &s.summary);
	return s.summary;
}

/* The same records with the offset deltas 0, 1, 2, ...; null: out of memory. */
static struct rk_str
renumber(const uint8_t *batch, struct rk_str plain, struct rk_arena *room)
{
	const uint8_t *p = (const uint8_t *)plain.at, *end = p + plain.len;
	int32_t count = kp_batch_count(batch), len, delta;
	uint8_t *out = rk_arena_raw(room, (size_t)plain.len + 5 * (size_t)count), *to = out, index[10];
	int64_t ms;

	for (int32_t i = 0; i < count && out != NULL; i++) {
		bool ok = kp_varint(&p, end, &len);
		const uint8_t *record = p++;
		ok = ok && kp_varlong(&p, end, &ms);
		size_t before = (size_t)(p - record), index_len = kp_put_varlong(index, i);
		ok = ok && kp_varint(&p, end, &delta);
		rk_assert(ok); /* they were scanned */
		size_t after = (size_t)(record + len - p);
		to += kp_put_varlong(to, (int64_t)(before + index_len + after));
		memcpy(to, record, before);
		memcpy(to += before, index, index_len);
		memcpy(to += index_len, p, after);
		to += after;
		p += after;
	}
	return out == NULL ? RK_STR_NULL : (struct rk_str){(char *)out, (int32_t)(to - out)};
}

/* Validates the batch, and gives it the topic's codec. */
static struct kp_summary
convert(const struct core_fit *fit, struct core_append *a, enum kp_codec want)
{
	struct rk_str plain = {(char *)a->at + KP_BATCH_HEAD, a->len - KP_BATCH_HEAD};
	struct kp_summary s = {0};
	struct rk_arena room; /* of its own: a batch that inflates without end must not cost the answer */

	rk_arena_init(&room, ROOM_MAX);
	room.budget = a->arena->budget;
	enum rk_err err = codec_of(a) == KP_NONE ? RK_OK
	    : kp_inflate_all(codec_of(a), plain.at, (size_t)plain.len, (uint64_t)decompressed_max(fit, a), &room, &plain);
	if (err == RK_OK)
		s = validate(fit, a, plain);
	else
		reject(fit, a, err);
	if (a->err == RK_OK && s.misnumbered && (plain = renumber(a->at, plain, &room)).len < 0)
		a->err = RK_UNKNOWN_SERVER_ERROR;
	if (a->err == RK_OK)
		recompress(fit, a, want, plain, &room);
	if (room.refused)
		reject(fit, a, RK_NO_MEMORY);
	rk_arena_free(&room);
	return s;
}

static void
check_records(const struct core_fit *fit, struct core_append *a)
{
	enum kp_codec has = codec_of(a), want = a->own ? has : wanted(fit->conf, has);
	struct kp_summary s = {.max_ms = kp_batch_max_ms(a->at)};
	int64_t bytes = rk_max(a->len, EFFORT_MIN);
	enum rk_err err = has == KP_NONE || known_summary(a) != NULL ? RK_OK
	    : kp_frames_check(has, a->at + KP_BATCH_HEAD, (size_t)a->len - KP_BATCH_HEAD);

	if (err != RK_OK)
		reject(fit, a, err);
	else if (want != has)
		s = convert(fit, a, want);
	else if (has == KP_NONE || must_open(fit, a))
		s = validate(fit, a, RK_STR_NULL);
	bytes = rk_max(bytes, s.bytes);
	fit->effort->left -= want != has && recompresses_slowly(fit->conf, has) ? SLOW_EFFORT * bytes : bytes;
	/* Kafka stores an uncompressed batch with any offset deltas. */
	if (a->err == RK_OK && s.misnumbered && has != KP_NONE && want == has && fit->validate_compressed) {
		a->err = RK_UNKNOWN_SERVER_ERROR;
		a->message = rk_lit("The offset deltas of the batch's records do not count up from 0. Check the producer's "
		    "client library.");
	}
	if (a->err == RK_OK)
		stamp(fit, a, s.max_ms);
	else if (a->arena->refused)
		reject(fit, a, RK_NO_MEMORY);
}

/* The header's own consistency, as far as a client's batch must have it. */
static bool
sound(const uint8_t *b)
{
	int64_t span = (int64_t)kp_batch_last_delta(b) + 1;

	return span > 0 && kp_batch_count(b) > 0 && span == kp_batch_count(b)
	       && (kp_batch_attr(b) & KP_ATTR_CONTROL) == 0
	       && !(kp_batch_producer(b) >= 0 && kp_batch_sequence(b) < 0);
}

enum rk_err
core_peek(const uint8_t *at, int32_t len, struct rk_arena *arena, struct rk_str *message)
{
	if (len < KP_BATCH_LOG_OVERHEAD)
		return RK_NOT_FOUND;
	int32_t size = kp_batch_len(at);
	if (size < RECORD_MIN) {
		*message = rk_arena_print(arena,
		    "Record size %d is less than the minimum record overhead (%d)", size,
		    RECORD_MIN);
		return RK_CORRUPT_MESSAGE;
	}
	if (len < UP_TO_MAGIC)
		return RK_NOT_FOUND;
	if (kp_batch_magic(at) < 0 || kp_batch_magic(at) > 2) {
		*message =
		    rk_arena_print(arena, "Invalid magic found in record: %d", kp_batch_magic(at));
		return RK_CORRUPT_MESSAGE;
	}
	return kp_batch_bytes(at) > len ? RK_NOT_FOUND : RK_OK;
}

bool
core_transactional(const uint8_t *at, int32_t len)
{
	return len >= KP_BATCH_HEAD && kp_batch_bytes(at) >= KP_BATCH_HEAD
	       && kp_batch_magic(at) == 2 && (kp_batch_attr(at) & KP_ATTR_TXN) != 0;
}

enum rk_err
core_only_batch(struct core_append *a, int16_t version)
{
	struct rk_str ignored;
	enum rk_err err = core_peek(a->at, a->len, a->arena, &ignored);

	if (err != RK_OK)
		return err == RK_NOT_FOUND ? RK_INVALID_RECORD : err;
	if (kp_batch_magic(a->at) != 2)
		return RK_INVALID_RECORD;
	int32_t bytes = (int32_t)kp_batch_bytes(a->at);
	if (version < 7 && bytes >= KP_BATCH_HEAD
	    && (kp_batch_attr(a->at) & KP_ATTR_CODEC) == KP_ZSTD)
		return RK_UNSUPPORTED_COMPRESSION_TYPE;
	err = core_peek(a->at + bytes, a->len - bytes, a->arena, &ignored);
	if (err != RK_NOT_FOUND)
		return err == RK_OK ? RK_INVALID_RECORD : err;
	a->len = bytes; /* Kafka, too, overlooks a few bytes behind the batch */
	return RK_OK;
}

static void
check(const struct core_fit *fit, struct core_append *a)
{
	const struct conf_topic *f = fit->conf;

	rk_assert(a->err == RK_OK && a->len >= UP_TO_MAGIC);
	rk_assert(kp_batch_bytes(a->at) == a->len);
	if (a->len >= KP_BATCH_HEAD && kp_batch_base(a->at) != 0 && !a->own)
		a->err = RK_INVALID_RECORD;
	else if (a->len > f->max_message_bytes && !a->own)
		a->err = RK_MESSAGE_TOO_LARGE;
	else if (a->len < KP_BATCH_HEAD
		 || (a->prescanned == NULL && rk_crc32c(0, a->at + ATTR_AT, (size_t)a->len - ATTR_AT) != kp_batch_crc(a->at)))
		a->err = RK_CORRUPT_MESSAGE;
	else if (!a->own && (kp_batch_attr(a->at) & KP_ATTR_CODEC) >= KP_CODECS)
		a->err = RK_UNKNOWN_SERVER_ERROR;
	else if (!a->own && !sound(a->at))
		a->err = RK_INVALID_RECORD;
	if (a->err != RK_OK)
		return;
	check_records(fit, a);
	rk_assert(a->err != RK_OK || kp_batch_bytes(a->at) == a->len);
	if (a->err == RK_OK && a->len > f->max_message_bytes && !a->own)
		a->err = RK_MESSAGE_TOO_LARGE; /* another codec made it larger */
	else if (a->err == RK_OK && a->len > fit->segment_bytes)
		a->err = RK_RECORD_LIST_TOO_LARGE;
}

static struct core_fit
fit_for(const struct core_partition *p)
{
	/* Of two nodes, either may have the wrong clock. */
	bool corrects = core_conf(p)->message_timestamp_type == CONF_LOG_APPEND_TIME
	    && core_of(p)->env->peer_clocks.count >= 2;

	return (struct core_fit){.conf = core_conf(p),
	    .behind_ms = corrects ? rk_clock_behind_ms(core_of(p)->env) : 0,
	    .topic = p->topic->name,
	    .partition = p->index,
	    .validate_compressed = core_settings(core_of(p))->rookery_validate_compressed_batches,
	    .segment_bytes = p->topic->rules.segment_bytes};
}

void
core_check(struct core_partition *p, struct core_append *a)
{
	struct core_fit fit = fit_for(p);
	struct core_effort unlimited = {0};

	fit.effort = &unlimited;
	check(&fit, a);
}

void
core_unchecked(struct core_append *a)
{
	a->checked = a->converted = false;
	a->err = RK_OK;
	a->base_offset = a->append_ms = a->log_start = a->need = -1;
	a->message = RK_STR_NULL;
	a->error = NULL;
	a->errors = 0;
}

/* --- before the append */
int32_t core_early_bytes = CORE_EARLY_BYTES;

bool
core_needs_codec(const struct core_partition *p, const struct core_append *a)
{
	if (a->len < KP_BATCH_HEAD)
		return false;
	if (wanted(core_conf(p), codec_of(a)) != codec_of(a))
		return true;
	if (codec_of(a) == KP_NONE)
		return false;
	struct core_fit fit = fit_for(p);
	return must_open(&fit, a) && (known_summary(a) == NULL || !meets_rules(&fit, a, known_summary(a)));
}

bool
core_early(const struct core_partition *p, const struct core_append *a, bool always, struct core_early *e)
{
	rk_assert(!a->own && kp_batch_bytes(a->at) == a->len);
	if (a->len < KP_BATCH_HEAD)
		return false;
	if (!always && a->len <= core_early_bytes && !core_needs_codec(p, a))
		return false;
	*e = (struct core_early){.append = *a, .fit = fit_for(p), .conf = *core_conf(p)};
	e->fit.topic = rk_arena_str(a->arena, e->fit.topic); /* the topic may go meanwhile */
	return e->fit.topic.len >= 0;
}

bool
core_early_check(struct core_early *e, struct core_effort *effort)
{
	struct core_append *a = &e->append;

	rk_assert(!a->checked);
	int64_t expected_bytes = (int64_t)a->len * (codec_of(a) == KP_NONE ? 1 : USUAL_RATIO);
	if (effort->on_loop
	    && (a->len > core_early_bytes || expected_bytes > effort->left || recompresses_slowly(&e->conf, codec_of(a))))
		return false;
	core_unchecked(a);
	e->fit.conf = &e->conf;
	e->fit.effort = effort;
	check(&e->fit, a);
	e->fit.effort = NULL;
	a->checked = a->err != RK_NOT_AT_HAND;
	rk_assert(a->checked || effort->on_loop);
	return a->checked;
}

void
core_early_refuse(struct core_early *e, struct rk_str why)
{
	core_unchecked(&e->append);
	e->append.checked = true;
	e->append.err = RK_REQUEST_TIMED_OUT;
	e->append.message = why;
}
