/* early.h - checks of a produced batch that would hold up everybody, made before its append, where nobody waits: of
 * long batches, and of compressed ones that have to be opened. */
#ifndef CORE_EARLY_H
#define CORE_EARLY_H
#include "src/config/config.h"
#include "src/core/core.h"
#include "src/core/partition/prescan.h"

/* A batch of more bytes is long: of more than topics take by default. The simulator makes it less. */
enum { CORE_EARLY_BYTES = 17 << 16 };
extern int32_t core_early_bytes;

/* The work that a series of checks may do, in bytes of records. Slow compression counts many times. */
struct core_effort {
	int64_t left;     /* each check subtracts its work */
	bool on_loop;     /* a check that needs more than is left, or a slow compression level, is not made */
	const bool *stop; /* another thread sets it to end a recompression with RK_REQUEST_TIMED_OUT; may be NULL */
};
struct core_fit { /* what a batch must be fit for */
	const struct conf_topic *conf;
	struct rk_str topic;
	int64_t segment_bytes;
	int64_t behind_ms; /* corrects LogAppendTime */
	int32_t partition;
	bool validate_compressed; /* even if no config of the topic requires it */
	struct core_effort *effort;
};
struct core_early {
	struct core_append append; /* once checked, for core_append */
	struct core_fit fit;
	struct conf_topic conf;    /* as it was when the batch came */
};
/* Whether the batch still has to be decompressed or compressed. */
bool core_needs_codec(const struct core_partition *, const struct core_append *);
/* True: it is such a batch (whole: core_only_batch), and e has all that the checks take.
 * always: a batch of any kind counts. */
rk_must_use bool core_early(const struct core_partition *, const struct core_append *, bool always,
    struct core_early *e);
/* Checks it, on any thread; nobody else uses the batch and its arena meanwhile. False: it is left for a worker. */
bool core_early_check(struct core_early *, struct core_effort *);
/* Fails it with an error that producers retry. */
void core_early_refuse(struct core_early *, struct rk_str why);
#endif
