/* scan.h - validates the records of a batch in one pass, and summarizes them.
 *
 * A scan needs no topic config, so any thread can run it. Compressed records are streamed: the memory depends on the
 * codec's block or window size, not on the size of the batch or of a record. */
#ifndef KP_SCAN_H
#define KP_SCAN_H
#include "protocol/batch.h"

/* All that the configs of a topic ask about well-formed records. */
struct kp_summary {
	int64_t min_ms, max_ms;   /* of the timestamps other than -1; without any, INT64_MAX and -1 */
	int32_t bytes;            /* of all records, decompressed */
	int32_t record_bytes_max; /* of the longest record, without its length field */
	bool has_null_key;
	bool misnumbered;         /* the offset deltas are not 0, 1, 2, ... */
};

struct kp_scanned_record {
	int64_t ms;
	int32_t index, len, offset_delta;
	int32_t key_len, value_len; /* -1: null */
};

struct kp_scan {
	/* Set by the caller. The pointers other than batch may be NULL. */
	const uint8_t *batch;     /* complete; its CRC is not checked here */
	int32_t max_bytes;        /* of compressed records after decompression */
	const bool *stop;         /* another thread may set it */
	struct rk_budget *budget; /* charged for decompression */
	void (*visit)(struct kp_scan *, const struct kp_scanned_record *);
	/* The result. */
	struct kp_summary summary;
	/* Private: the record that the last chunk ended in. */
	struct kp_scanned_record record;
	int32_t field, record_left, skip_left, headers_left;
	uint8_t varint[10], varint_len;
};

/* RK_INVALID_RECORD: a record is malformed, or their count is not the header's. Other errors are kp_inflate_stream's,
 * except that RK_NO_MEMORY always means that the budget refused. */
rk_must_use enum rk_err kp_scan_batch(struct kp_scan *);

/* The same for records that are already decompressed, in chunks of any size. False: RK_INVALID_RECORD. */
void kp_scan_begin(struct kp_scan *);
rk_must_use bool kp_scan_chunk(struct kp_scan *, const uint8_t *, size_t len);
rk_must_use bool kp_scan_end(const struct kp_scan *);

/* --- inflate.c */
struct kp_sink {
	bool (*consume)(void *arg, const uint8_t *, size_t len); /* false: ends the stream with RK_INVALID_RECORD */
	void *arg;
	const bool *stop; /* RK_REQUEST_TIMED_OUT soon after another thread has set it; may be NULL */
};
/* As kp_inflate_all, but passes the output to the sink in chunks. */
rk_must_use enum rk_err kp_inflate_stream(enum kp_codec, const void *, size_t len, int32_t max, struct rk_arena *,
    const struct kp_sink *);
#endif
