/* storage_records.c - see storage_records.h. */
#include "src/cmd/server/storage_records.h"
#include "protocol/batch.h"
#include "src/cmd/posix.h"
#include "storage/file.tbl"

enum { READ_BYTES = 1 << 20 };

/* *end becomes the offset after the last batch. */
static enum rk_err
read_batches(meta_heard *visit, void *arg, struct rk_str bytes, int64_t *end)
{
	enum rk_err err = bytes.len > 0 ? RK_OK : RK_CORRUPT_MESSAGE;
	struct rk_arena a;

	rk_arena_init(&a, 256u << 20);
	for (int32_t at = 0; at < bytes.len && err == RK_OK; rk_arena_reset(&a)) {
		const uint8_t *batch = (const uint8_t *)bytes.at + at;
		if ((err = kp_batch_shape(batch, (size_t)(bytes.len - at))) != RK_OK)
			break;
		err = meta_each(batch, (uint32_t)kp_batch_bytes(batch), &a, visit, arg);
		*end = kp_batch_last(batch) + 1;
		at += (int32_t)kp_batch_bytes(batch);
	}
	rk_arena_free(&a);
	return err;
}

enum rk_err
cmd_storage_each_record(struct st_mlog *log, const char *folder, meta_heard *visit, void *arg)
{
	const struct st_mlog_info *info = st_mlog_info(log);
	enum rk_err err = RK_OK;
	struct rk_arena a;
	struct rk_str bytes;
	int64_t next = 0;

	rk_arena_init(&a, SIZE_MAX);
	if (info->start > 0) {
		struct rk_str path = rk_arena_print(&a, "%s/" ST_SNAPSHOT_NAME, folder, info->snap.end,
		    info->snap.epoch);
		if ((err = rk_env_slurp(cmd_env(), path.at, &a, &bytes)) == RK_OK)
			err = read_batches(visit, arg, bytes, &next);
		next = info->snap.end;
	}
	while (err == RK_OK && next < info->end) {
		int64_t from = next;
		rk_arena_reset(&a);
		if ((err = st_mlog_read(log, from, info->end, READ_BYTES, &a, &bytes)) == RK_OK
		    && (err = read_batches(visit, arg, bytes, &next)) == RK_OK && next <= from)
			err = RK_CORRUPT_MESSAGE;
	}
	rk_arena_free(&a);
	return err;
}
