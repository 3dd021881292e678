/* inherit.c - see inherit.h. */
#include "src/api/records/inherit.h"
#include "storage/log/retired.h"
#include "storage/tiered/tiered.h"

enum { RESPONSE_BYTES = 1 << 20 };

enum rk_err
api_export_producers(struct api_call *c, struct st_log *log, int64_t below, int64_t *total_bytes, struct rk_str *to)
{
	if (log == NULL || below <= 0)
		return RK_OK;
	if (*total_bytes >= RESPONSE_BYTES)
		return RK_OFFSET_NOT_AVAILABLE;
	const struct st_producers *producers = st_log_producers(log);
	if (producers == NULL) /* Damaged state must not prevent a copy of readable records. */
		return st_log_epochs(log) == NULL ? RK_KAFKA_STORAGE_ERROR : RK_OK;
	*to = st_producers_export(producers, below, &c->arena);
	*total_bytes += to->len;
	return c->arena.over ? RK_OFFSET_NOT_AVAILABLE : RK_OK;
}
