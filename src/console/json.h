/* json.h - the page's translations: requests out of JSON, records into it. Arithmetic alone. */
#ifndef PAGE_JSON_H
#define PAGE_JSON_H
#include "base/formats/json.h"
#include "protocol/codec.h"

/* --- json.c */
/* A message out of an object that has its fields by name; those left out have their defaults. It can be written in
 * every version from min to max. Null: it is made; else why not, in the arena. */
struct rk_str page_message(const struct kp_desc *, int16_t min, int16_t max, const struct rk_json *, struct rk_arena *,
    void *msg);

/* --- records.c */
enum { PAGE_RECORDS_MAX = 500, PAGE_SHOWN = 64 << 10, PAGE_HEADERS = 64, PAGE_PLAIN_MAX = 64 << 20 };
/* Up to most records from that offset on, as members of an object: "records", "next" (the offset to go on at), and
 * "trouble" when the batch before that cannot be read. Any bytes; any thread. */
void page_records(const uint8_t *batches, size_t len, int64_t offset, int32_t most, struct rk_out *);
#endif
