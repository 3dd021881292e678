/* retention.h - deletes old segments and reports which rule applied. */
#ifndef ST_RETENTION_H
#define ST_RETENTION_H
#include "storage/log/log.h"

enum st_retention_rule { ST_BELOW_LOG_START, ST_RETENTION_BYTES, ST_RETENTION_MS, ST_RETENTION_RULES };

/* The segments that one rule deleted. */
struct st_deleted {
	uint32_t segments;
	int64_t bytes;
	int64_t first_offset, end_offset; /* of the first segment; after the last one */
};

/* st_log_clean that also adds to deleted, which the caller has zeroed. The rules may keep more than the log's own. */
int64_t st_log_apply_retention(struct st_log *, const struct st_rules *, int64_t limit, int64_t now_ms,
    struct st_deleted deleted[ST_RETENTION_RULES]);
/* The largest timestamp and the end offset of the first segment, as retention last saw them. -1: unknown. */
int64_t st_log_oldest_ms(const struct st_log *, int64_t *end_offset);
/* Closes the oldest transactions without a marker, while they begin below stable and end below start. */
void st_producers_close_deleted(struct st_producers *, int64_t start, int64_t stable);
#endif
