/* extent.h - the offsets that an incomplete log (check.h) had before its files went missing. */
#ifndef ST_EXTENT_H
#define ST_EXTENT_H
#include "storage/dir/dir.h"

struct st_extent {
	int64_t start, end;
	int32_t epoch; /* the leader epoch of the last record */
};

/* Reads no segment, but may block on I/O. False: it is unknown, as for a log that was not recovered after a crash. */
rk_must_use bool st_extent_read(struct st_dir *, struct rk_str topic, int32_t partition, struct st_extent *);
#endif
