/* map.h - address space for LMDB's files, which are mapped whole. The maps start small and grow with the files. */
#ifndef ST_MAP_H
#define ST_MAP_H

/* The next step for an operator after LMDB has returned ENOMEM. */
#define ST_MAP_ADVICE                                                                                              \
	"The process is out of address space or memory; the file is not damaged. Raise the limit (ulimit -v, or " \
	"LimitAS= of systemd), then start the node again."

/* True if so many more bytes of address space are free now. */
bool st_map_fits(size_t bytes);

/* The size for a map that needs least bytes: up to four times as much, provided that as much again stays free for the
 * heap. least itself if address space is scarce. */
size_t st_map_bytes(size_t least);

/* True if this transaction of table.h has failed for lack of address space, memory or descriptors.
 * Ending it logs the cause. */
struct st_txn;
bool st_out_of_memory(const struct st_txn *);
#endif
