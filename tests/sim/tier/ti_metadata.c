/* ti_metadata.c - __remote_log_metadata loses records, without a trace in its offsets. See tier.h. */
#include "storage/remote/catalog.h"
#include "tests/sim/tier/tier.h"

enum { SPLIT_MS = 10000 };

__typeof__(st_remote_record_read) __real_st_remote_record_read, __wrap_st_remote_record_read;
__typeof__(st_catalog_load) __real_st_catalog_load, __wrap_st_catalog_load;

/* Brokers do not recover from knowing a copy but not its deletion, so the newest records are lost only after that. */
void
ti_lose_metadata(void)
{
	int64_t border_ms = ti_wall_ms() - ti_below(ti.cl->sim->now_us / MS), kind = ti_below(3);

	ti.lost_from_ms = kind == 0 ? rk_max(border_ms, ti.discarded_ms + TI_CLOCK_SKEW_MS) : 0;
	ti.lost_until_ms = kind == 1 ? border_ms : ti_wall_ms();
	cl_tell(ti.cl, "the remote metadata from %" PRId64 " to %" PRId64 " ms is lost", ti.lost_from_ms, ti.lost_until_ms);
	ti.covered[TI_METADATA_LOST]++;
}

enum rk_err
__wrap_st_remote_record_read(struct kp_record *record, struct rk_arena *a, struct st_remote_record *to)
{
	bool lost = ti.lost_from_ms <= record->ms && record->ms < ti.lost_until_ms;
	enum rk_err err = lost ? RK_NOT_FOUND : __real_st_remote_record_read(record, a, to);

	/* A loss may begin between the two records of a copy, whose timestamps are too close for a random border. */
	lost = ti.lost_from_ms - SPLIT_MS <= record->ms && record->ms < ti.lost_from_ms;
	return err == RK_OK && lost && to->segment.state == ST_COPY_FINISHED ? RK_NOT_FOUND : err;
}

bool
__wrap_st_catalog_load(struct st_catalog *c, struct rk_str bytes)
{
	return __real_st_catalog_load(c, ti.lost_until_ms > 0 ? rk_lit("") : bytes);
}
