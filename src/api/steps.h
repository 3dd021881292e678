/* steps.h - runs a long request in several turns of the event loop, with other requests served in between.
 *
 * A step is the work for one partition or group, and may open or write files. Unlike with slices.h, the response
 * stays whole, and a write goes on when the client leaves. Later requests of the connection wait. Keep no pointer to a
 * topic, partition or group across a pause, except through a wait that is registered with it. Such a wait can end in
 * any later step or pause, and must not finish the call then. A topic that was unknown may exist after a pause. */
#ifndef API_STEPS_H
#define API_STEPS_H
#include "src/api/job.h"

struct api_steps {
	/* --- set by the handler, which zeroes the rest */
	struct api_call *call;
	/* Goes on after a pause. Returns what a handler would, and with API_LATER it pauses or sets call->abandon. */
	enum api_fate (*resume)(struct api_steps *);
	/* Instead of resume, if the node stops or the client of a read has left: ends all waits and finishes the call. */
	void (*cancel)(struct api_call *);

	/* --- for the handler */
	bool paused;

	/* --- private */
	int32_t count; /* of steps in this turn */
	struct rk_slice slice;
	struct rk_list link; /* in api_shared.paused */
	struct api_job job;
};

/* Call it before each step. False: this turn has had its share, so call api_steps_pause. */
bool api_steps_more(struct api_steps *);
enum api_fate api_steps_pause(struct api_steps *); /* API_LATER */
enum api_fate api_steps_wait(struct api_steps *);  /* the same, if the next step cannot run yet */
/* Cancels the paused requests, after all connections have been closed. */
void api_steps_close(struct api_shared *);
#endif
