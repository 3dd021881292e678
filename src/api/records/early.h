/* early.h - the batches of a Produce request that take long (src/core/partition/early.h): a worker checks them, and
 * the request waits. */
#ifndef API_EARLY_H
#define API_EARLY_H
#include "base/compute/compute.h"
#include "src/api/handlers.h"
#include "src/core/partition/early.h"

struct kp_produce_req;

struct api_early {
	void (*done)(struct api_early *); /* once, from the loop; the connection may be gone */
	struct core_early **at; /* of the request's partitions in their order, NULL: not checked; itself NULL: none is */
	bool waited;            /* topics and their configs may have changed since api_early */
	bool bulk;              /* the request is large, or has grown by recompression */
	/* early.c's */
	struct rk_task task;
	struct rk_timer deadline;
	int64_t growth;         /* bytes that recompression has added to the batches */
	struct rk_list link; /* in api_shared's checking */
	struct api_call *call;
	uint32_t count, next; /* next: to be checked */
};
/* True: done comes later. */
rk_must_use bool api_early(struct api_early *, struct api_call *, const struct kp_produce_req *);
/* When no worker runs any more: those who still wait are finished. */
void api_early_free(struct api_shared *);
#endif
