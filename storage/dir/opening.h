/* opening.h - opens many logs at once. After a crash, their reads and syncs then overlap. */
#ifndef ST_OPENING_H
#define ST_OPENING_H
#include "storage/log/log.h"

struct st_opening { /* the arguments and the results of st_log_open */
	struct st_dir *dir;
	struct rk_str topic;
	int32_t partition;
	bool clean;
	const struct st_rules *rules;
	struct st_log *log;
	enum rk_err err;
};

/* Reads what the recovery of these logs will need into the page cache. Only a hint. Waits. */
void st_logs_prefetch(const struct st_opening *, uint32_t count);
/* As st_log_open for each of them. Waits. */
void st_logs_open(struct st_opening *, uint32_t count);
#endif
