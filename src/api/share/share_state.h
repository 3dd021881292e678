/* share_state.h - what the five APIs of the share coordinator have in common: a group, topics with partitions, and an
 * answer with a row for each of those. Each partition is decided alone, in its own shard; the answer leaves when all
 * are committed, or share.coordinator.write.timeout.ms is over. */
#ifndef API_SHARE_STATE_H
#define API_SHARE_STATE_H
#include "src/api/handlers.h"
#include "src/coord/share/share_state.h"

struct api_share_way {
	enum coord_share_what what;
	/* Of one partition of the request. NULL: it says nothing but its number. */
	void (*asked)(const void *partition, struct coord_share_state *, struct rk_arena *);
	/* Into its row of the answer, which has its error already. NULL: there is nothing more. */
	void (*tell)(void *row, const struct coord_share_state *, struct rk_arena *);
};
enum api_fate api_share_state(struct api_call *, const struct api_share_way *);
void api_share_state_fail(struct api_call *, enum rk_err); /* every row has this error */
#endif
