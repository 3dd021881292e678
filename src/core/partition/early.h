/* early.h - checks of a produced batch that would hold up everybody, made before its append, where nobody waits: of
 * long batches, and of compressed ones that have to be opened. */
#ifndef CORE_EARLY_H
#define CORE_EARLY_H
#include "src/config/config.h"
#include "src/core/core.h"

/* A batch of more bytes is long: of more than topics take by default. The simulator makes it less. */
enum { CORE_EARLY_BYTES = 17 << 16 };
extern int32_t core_early_bytes;

struct core_fit { /* what a batch must be fit for */
	const struct conf_topic *conf;
	struct rk_str topic;
	int64_t segment_bytes;
	int32_t partition;
	bool haste; /* answer RK_NOT_AT_HAND rather than inflate a lot */
};
struct core_early {
	struct core_append append; /* once checked, for core_append */
	struct core_fit fit;
	struct conf_topic conf;    /* as it was when the batch came */
};
/* True: it is such a batch (whole: core_only_batch), or has to wait for one, and e has all that the checks take. */
rk_must_use bool core_early(const struct core_partition *, const struct core_append *, struct core_early *e);
/* Checks it unless that takes long after all: then false. */
rk_must_use bool core_early_now(struct core_early *);
/* Checks it, on any thread; nobody else uses the batch and its arena meanwhile. */
void core_early_run(struct core_early *);
/* Another's long batch is on its way into the partition: this one has to wait for it, with core_fill. */
bool core_filling(const struct core_partition *, const struct core_append *);
/* Writes another part of a long batch that was found fit; whether there is more to do. It is not appended by that, and
 * stays as it is until core_append. */
rk_must_use bool core_fill(struct core_partition *, struct core_early *);
#endif
