/* compare.h - whether an intact remote copy has all that a local log has. Its uploader may have lost files. */
#ifndef ST_TIERED_COMPARE_H
#define ST_TIERED_COMPARE_H
#include "storage/log/log.h"

struct st_outline {            /* of a copy */
	uint32_t gaps;         /* ranges of offsets that no batch has */
	int64_t from, to;      /* the last of them */
	bool ends_with_gap;
	struct rk_str aborted; /* its transaction index */
};

enum st_comparison {
	ST_COPY_COMPLETE,
	ST_COPY_LACKS_RECORDS,
	ST_COPY_LACKS_ABORT,
	ST_GAPS_UNEXPLAINED, /* a loss or compaction: keep the local segments, and do not replace the copy */
	ST_LOCAL_UNREADABLE
};
/* Compares the local offsets in a range of the copy. *at is the offset of a difference. Blocks on I/O. */
enum st_comparison st_log_compare_copy(struct st_log *, const struct st_outline *, int64_t from, int64_t to,
    int64_t *at);
#endif
