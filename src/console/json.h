/* json.h - the page's translations: requests out of JSON, records into it. Arithmetic alone. */
#ifndef PAGE_JSON_H
#define PAGE_JSON_H
#include "base/formats/json_write.h"
#include "protocol/codec.h"
#include "src/console/search/filter.h"

/* --- json.c */
/* A message out of an object that has its fields by name; those left out have their defaults. It can be written in
 * every version from min to max. Null: it is made; else why not, in the arena. */
struct rk_str page_message(const struct kp_desc *, int16_t min, int16_t max, const struct rk_json *, struct rk_arena *,
    void *msg);

/* --- records.c */
enum { PAGE_RECORDS_MAX = 500, PAGE_SHOWN = 64 << 10, PAGE_HEADERS = 64, PAGE_PLAIN_MAX = 64 << 20 };
enum { PAGE_STEP_BYTES = 16 << 20 }; /* no further batch is read after so many decompressed bytes */
struct page_aborted { /* a transaction that a Fetch response lists */
	int64_t producer_id, first_offset;
	bool ended; /* page_records has passed its marker */
};
struct page_scan {
	int64_t offset, end;              /* the range of offsets; end is exclusive */
	int32_t records_max;
	const struct page_filter *filter; /* NULL: every record matches */
	struct rk_budget *budget;         /* for decompression; NULL: it is not counted */
	struct page_decoder *decoder;     /* NULL: Avro is not decoded */
	struct rk_str topic;              /* for the decoder */
	bool read_committed;              /* every transaction in the batches has ended */
	struct page_aborted *aborted;     /* page_records sorts and changes these */
	int32_t aborted_count;
};
/* Writes the first matching records as members of an object: "records"; "next", the offset to continue at; "trouble"
 * if the batch before that offset cannot be read; "scanned_bytes" and "scanned_records"; and, if any record was
 * scanned, "first_timestamp" and "last_timestamp". "undecoded" counts the records that were rejected although their
 * Avro could not be decoded, and "undecoded_why" has the first reason. Accepts any bytes, on any thread. */
void page_records(const uint8_t *batches, size_t len, const struct page_scan *, struct rk_json_writer *);
#endif
