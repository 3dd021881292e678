/* check.c - is a produced batch fit to be appended? Kafka's checks, in Kafka's order, with its
 * errors.
 *
 * An uncompressed batch's records are walked (some ten nanoseconds each): lengths, headers,
 * timestamps, keys. A compressed batch is opened only when a config of the topic demands it: keys
 * of a compacted topic, message.timestamp.before.max.ms, max.decompressed.message.bytes, another
 * compression.type, or a batch header that says that a record lies past
 * message.timestamp.after.max.ms. Else its frames must be
 * such that Kafka's clients read them (protocol/frames.c); what is in them is between the producer
 * and its consumers (Apache Kafka always inflates: doc/compatibility). */
#include "src/core/partition/early.h"
#include "src/core/inside.h"

enum {
	RECORD_MIN = 14,
	UP_TO_MAGIC = 17,
	INFLATED_MAX = 64 << 20,
	ROOM_MAX = 3 * INFLATED_MAX, /* the records, and what is made of them */
	EFFORT_MIN = 2 << 10,        /* of a batch: a codec takes microseconds to set up */
	SLOW_EFFORT = 64,            /* of a byte at a slow compression level */
	/* A batch lists this many refused records, or only those of its summary once the request is large. */
	ERRORS_MAX = 8192, ERRORS_SUMMARIZED = 3, LARGE_REQUEST_BYTES = 1 << 20,
	RECORD_MAX = 2147483639, /* max.decompressed.message.bytes as it allows all */
	MAX_MS_AT = 35,
	ATTR_AT = 21
};

/* What a walk over a batch's records found. */
struct walk {
	const uint8_t *p, *end;
	int32_t max;                /* bytes of a record, at most */
	int64_t ms;                 /* delta of the current record */
	int32_t key_len, value_len; /* its own; -1: null */
};

static inline bool
varint(const uint8_t **p, const uint8_t *end, int32_t *v)
{
	if (*p < end && **p < 0x80) {
		uint32_t u = *(*p)++;
		*v = (int32_t)(u >> 1) ^ -(int32_t)(u & 1);
		return true;
	}
	return kp_varint(p, end, v);
}

/* Skips a length-prefixed field; least: the smallest length it may have. */
static inline bool
skip(const uint8_t **p, const uint8_t *end, int32_t least, int32_t *len)
{
	if (!varint(p, end, len) || *len < least || *len > end - *p)
		return false;
	if (*len > 0)
		*p += *len;
	return true;
}

/* Steps over one record; false: the bytes are not one, or it is too large. */
static bool
step(struct walk *w)
{
	int32_t len, delta, headers;
	const uint8_t *p = w->p;

	if (!varint(&p, w->end, &len) || len < 1 || len > w->end - p || len > w->max)
		return false;
	const uint8_t *end = p + len;
	p++; /* attributes: none are defined */
	if (p < end && *p < 0x80) {
		w->ms = (int64_t)(*p >> 1) ^ -(int64_t)(*p & 1);
		p++;
	} else if (!kp_varlong(&p, end, &w->ms)) {
		return false;
	}
	if (!varint(&p, end, &delta) || !skip(&p, end, -1, &w->key_len))
		return false;
	if (!skip(&p, end, -1, &w->value_len) || !varint(&p, end, &headers) || headers < 0
	    || headers > end - p)
		return false;
	for (int32_t i = 0; i < headers; i++)
		if (!skip(&p, end, 0, &len) || !skip(&p, end, -1, &len))
			return false;
	rk_assert(p <= end && end <= w->end);
	w->p = p;
	return p == end;
}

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
	int64_t flagged_ms;       /* of every record of a batch that claims log append time */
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
	    .flagged_ms = kp_batch_max_ms(a->at),
	    .listed_max = (int32_t)rk_min(kp_batch_count(a->at),
		a->arena->used > LARGE_REQUEST_BYTES ? ERRORS_SUMMARIZED : ERRORS_MAX),
	    .compact = (f->cleanup_policy & CONF_COMPACT) != 0 && !a->own,
	    .create = f->message_timestamp_type == CONF_CREATE_TIME,
	    .flagged = (kp_batch_attr(a->at) & KP_ATTR_APPEND_TIME) != 0 && !a->own,
	};
}

/* What is wrong with one record; RK_OK: nothing. */
static enum rk_err
judge(const struct core_fit *fit, struct core_append *a, const struct rules *r, const struct walk *w,
    int64_t ms, int32_t i)
{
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

/* Walks all records; *max_ms becomes their largest timestamp. */
static void
walk_records(
    const struct core_fit *fit, struct core_append *a, const uint8_t *at, size_t len, int64_t *max_ms)
{
	struct rules r = rules_for(fit, a);
	int64_t base_ms = kp_batch_base_ms(a->at);
	int32_t count = kp_batch_count(a->at);
	bool plain = (kp_batch_attr(a->at) & KP_ATTR_CODEC) == KP_NONE;
	struct walk w = {.p = at,
	    .end = at + len,
	    .max = plain ? INT32_MAX : fit->conf->max_decompressed_message_bytes};
	enum rk_err first = RK_OK;
	int32_t refused = 0;

	*max_ms = -1;
	for (int32_t i = 0; i < count; i++) {
		if (!step(&w)) {
			a->err = RK_INVALID_RECORD;
			return;
		}
		int64_t ms = r.flagged ? r.flagged_ms : base_ms + w.ms;
		if (ms > *max_ms)
			*max_ms = ms;
		enum rk_err err = judge(fit, a, &r, &w, ms, i);
		first = first == RK_OK ? err : first;
		refused += err != RK_OK;
	}
	if (w.p != w.end)
		a->err = RK_INVALID_RECORD; /* bytes behind the last record */
	else if (first != RK_OK)
		refuse(a, first, refused);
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
		kp_batch_append_time(b, a->wall_ms);
		a->append_ms = a->wall_ms;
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

/* Must the records of this compressed batch be looked at? */
static bool
must_open(const struct conf_topic *f, const struct core_append *a)
{
	if (a->own)
		return false;
	if ((f->cleanup_policy & CONF_COMPACT) != 0 || limits_records(f))
		return true;
	if (f->message_timestamp_type != CONF_CREATE_TIME)
		return (kp_batch_attr(a->at) & KP_ATTR_APPEND_TIME)
		       != 0; /* to be refused record by record */
	return f->message_timestamp_before_max_ms != INT64_MAX
	       || kp_batch_max_ms(a->at) - a->wall_ms > f->message_timestamp_after_max_ms;
}

/* What Kafka's decompressor throws has no error of its own. */
static enum rk_err
readable(enum kp_codec codec, struct rk_str payload)
{
	enum rk_err err = codec >= KP_CODECS ? RK_CORRUPT_MESSAGE
			  : codec == KP_NONE ? RK_OK
					     : kp_frames_check(codec, payload.at, (size_t)payload.len);

	rk_assert(payload.len >= 0);
	return err == RK_CORRUPT_MESSAGE ? RK_UNKNOWN_SERVER_ERROR : err;
}

static bool
recompresses_slowly(const struct conf_topic *f, enum kp_codec has)
{
	enum kp_codec want = wanted(f, has);

	return want != has && !kp_deflate_is_fast(want, level_of(f, want));
}

/* Replaces *records by their decompressed form. */
static enum rk_err
decompress(const struct core_fit *fit, enum kp_codec codec, struct rk_str *records, struct rk_arena *room)
{
	struct core_effort *effort = fit->effort;
	int64_t max = effort->on_loop ? effort->left : INFLATED_MAX;
	enum rk_err err = kp_inflate_all(codec, records->at, (size_t)records->len, (uint64_t)max, room, records);

	if (err == RK_OK)
		return RK_OK;
	effort->left = 0; /* how far it got is not known */
	if (err == RK_MESSAGE_TOO_LARGE && effort->on_loop)
		return RK_NOT_AT_HAND;
	/* What no limit of the topic's explains has no error of its own. */
	return err == RK_MESSAGE_TOO_LARGE && limits_records(fit->conf) ? RK_INVALID_RECORD : RK_UNKNOWN_SERVER_ERROR;
}

static void
check_records(const struct core_fit *fit, struct core_append *a)
{
	enum kp_codec has = kp_batch_attr(a->at) & KP_ATTR_CODEC,
		      want = a->own ? has : wanted(fit->conf, has);
	struct rk_str plain = {(char *)a->at + KP_BATCH_HEAD, a->len - KP_BATCH_HEAD};
	int64_t max_ms = kp_batch_max_ms(a->at);

	a->err = readable(has, plain);
	if (a->err != RK_OK)
		return;
	bool opened = has != KP_NONE && (want != has || must_open(fit->conf, a));
	struct rk_arena
	    room; /* of its own: a batch that inflates without end must not cost the answer */
	rk_arena_init(&room, ROOM_MAX);
	room.budget = a->arena->budget;
	if (opened)
		a->err = decompress(fit, has, &plain, &room);
	int64_t bytes = rk_max(rk_max(a->len, plain.len), EFFORT_MIN);
	fit->effort->left -= want != has && recompresses_slowly(fit->conf, has) ? SLOW_EFFORT * bytes : bytes;
	if (a->err == RK_OK && (has == KP_NONE || opened))
		walk_records(fit, a, (const uint8_t *)plain.at, (size_t)plain.len, &max_ms);
	if (a->err == RK_OK && want != has)
		recompress(fit, a, want, plain, &room);
	if (room.refused || (a->arena->refused && a->err != RK_OK)) {
		a->err = RK_REQUEST_TIMED_OUT; /* producers retry this error */
		a->message = rk_lit("The broker's memory budget has no room to validate or recompress the batch. Retry, send "
		    "smaller batches, or raise queued.max.request.bytes.");
	}
	rk_arena_free(&room);
	if (a->err == RK_OK)
		stamp(fit, a, max_ms);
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
		 || (!a->crc_verified && rk_crc32c(0, a->at + ATTR_AT, (size_t)a->len - ATTR_AT) != kp_batch_crc(a->at)))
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
	return (struct core_fit){.conf = core_conf(p),
	    .topic = p->topic->name,
	    .partition = p->index,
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
core_filling(const struct core_partition *p, const struct core_append *a)
{
	return p->log != NULL && st_log_filling(p->log, a->fill);
}

bool
core_needs_codec(const struct core_partition *p, const struct core_append *a)
{
	const struct conf_topic *f = core_conf(p);

	if (a->len < KP_BATCH_HEAD)
		return false;
	enum kp_codec has = kp_batch_attr(a->at) & KP_ATTR_CODEC;
	return wanted(f, has) != has || (has != KP_NONE && must_open(f, a));
}

bool
core_early(const struct core_partition *p, const struct core_append *a, bool always, struct core_early *e)
{
	rk_assert(!a->own && kp_batch_bytes(a->at) == a->len);
	if (a->len < KP_BATCH_HEAD)
		return false;
	if (!always && a->len <= core_early_bytes && !core_filling(p, a) && !core_needs_codec(p, a))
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
	if (effort->on_loop && (a->len > rk_min(core_early_bytes, effort->left)
	    || recompresses_slowly(&e->conf, kp_batch_attr(a->at) & KP_ATTR_CODEC)))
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
