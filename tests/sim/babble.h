/* babble.h - requests of any API that are well-formed, and nearly make sense.
 *
 * A field gets what an answer has told of its kind, or one of a few values that are usual for its name; now and then
 * anything at all. So requests meet the same topics, groups and producers, in orders that no client would choose. */
#ifndef SIM_BABBLE_H
#define SIM_BABBLE_H
#include "tests/protocol/fill.h"

enum { BABBLE_ECHOES = 9, BABBLE_TOPICS = 3 };

struct babbler {
	struct fill fill;   /* its seed and arena are the caller's to set */
	uint32_t wild;      /* of a thousand fields so many get anything */
	const char *me;     /* its member id, until it is told another */
	const char *home;   /* its usual group and transactional id */
	struct rk_uuid *topic; /* BABBLE_TOPICS of them, which all babblers share */
	/* babble.c's */
	struct babble_echo {
		uint8_t bytes[64];
		int32_t len; /* 0: nothing was told */
	} echo[BABBLE_ECHOES];
	int32_t sequence, session_epoch, scope;
	uint32_t mood;
};

void babble_say(struct babbler *, const struct kp_desc *, int16_t version, void *request);
void babble_hear(struct babbler *, const struct kp_desc *, int16_t version, const void *answer);
#endif
