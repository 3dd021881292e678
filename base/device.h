/* device.h - makes sure that the device holds what the page cache shows of a file.
 *
 * After a failed writeback Linux marks the pages clean and keeps them. Reads return the data and later syncs succeed,
 * but the device never gets it. A process that starts without a reboot therefore cannot trust a successful sync of
 * bytes that its predecessor wrote. */
#ifndef RK_DEVICE_H
#define RK_DEVICE_H
#include "base/env.h"

/* Lanes of rk_work for reads that clients cause. They have threads of their own, so a disk that is busy or hung delays
 * only the lanes that read it. At most RK_READ_THREADS of them are in use. */
enum { RK_READ_LANE = 0x63000000, RK_READ_LANES = 1 << 20, RK_READ_THREADS = 256 };

/* Reads the range from the device and compares it with the page cache. RK_CORRUPT_MESSAGE: they differ. For a job on a
 * pinned file; changes nothing. */
rk_must_use enum rk_err rk_job_verify(struct rk_file *, uint64_t pos, uint64_t len);

/* Rewrites the parts of the range that the device lacks. If there were any, syncs the file and sets *differed. It may
 * be interrupted and repeated. The file is open for writing. RK_NOT_FOUND: it ends before the range does. Waits. */
rk_must_use enum rk_err rk_file_repair(struct rk_file *, uint64_t pos, uint64_t len, bool *differed);
/* The same for a whole file that nobody has open; a missing file is not an error. Logs a repair. Waits. */
rk_must_use enum rk_err rk_path_repair(struct rk_env *, const char *path);

/* Whether a writeback of the file failed and no process has been told yet. The next sync will not report it. */
bool rk_file_take_error(struct rk_file *);
#endif
