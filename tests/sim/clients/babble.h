/* babble.h - requests of any API that are well-formed, and nearly make sense.
 *
 * A field gets what an answer has told of its kind, or one of a few values that are usual for its name; now and then
 * anything at all. So requests meet the same topics, groups and producers, in orders that no client would choose. */
#ifndef SIM_BABBLE_H
#define SIM_BABBLE_H
#include "tests/protocol/fill.h"
#include "tests/sim/world/net.h"

enum { BABBLE_ECHOES = 9, BABBLE_TOPICS = 3, BABBLE_FLIGHT = 3 };

struct babbler {
	struct fill fill;   /* its seed and arena are the caller's to set */
	uint32_t wild;      /* of a thousand fields so many get anything */
	const char *me;     /* its member id, until it is told another */
	const char *home;   /* its usual group and transactional id */
	struct rk_uuid *topic; /* BABBLE_TOPICS of them, which all babblers share */
	const char *dir[2]; /* log directories */
	int64_t wall_ms;    /* for its records */
	uint32_t nodes;     /* broker IDs are 1 to this; 0: a single node */
	const int64_t *broker_epoch; /* by node, to pass for a broker; NULL: it does not */
	bool with_mirrors;  /* it also fills the fields whose names start with "mirror" */
	/* babble.c's */
	uint32_t node;      /* the one that it named last */
	struct babble_echo {
		uint8_t bytes[64];
		int32_t len; /* 0: nothing was told */
	} echo[BABBLE_ECHOES];
	int32_t sequence, session_epoch, scope;
	uint32_t mood;
	bool mirroring;     /* the request belongs to one of those APIs */
};

void babble_say(struct babbler *, const struct kp_desc *, int16_t version, void *request);
void babble_hear(struct babbler *, const struct kp_desc *, int16_t version, const void *answer);

/* --- babble_conn.c */
struct babble_conn {
	struct sim_client c;
	struct kp_head asked[BABBLE_FLIGHT];
	uint32_t sent, heard;
};

/* A theme is a list of APIs that belong together. babble_api draws from it, and now and then from all APIs. */
const int16_t *babble_theme(struct sim *);
extern const int16_t babble_controller_theme[], babble_mirror_theme[], babble_tier_theme[];
const struct kp_api *babble_api(struct sim *, const int16_t *theme);
/* True if the connection is closed. One that is stuck is closed sooner or later. */
bool babble_must_dial(struct babble_conn *, struct sim *);
/* Makes the next request for babble_send, in the babbler's arena. NULL: too many are in flight. */
const void *babble_write(struct babbler *, struct babble_conn *, struct sim *, const struct kp_api *,
    const struct kp_head **);
void babble_send(struct babble_conn *, const void *request);
/* Decodes a response and learns from it. The head is that of its request. NULL: it cannot be decoded. */
const void *babble_read(struct babbler *, struct babble_conn *, const uint8_t *frame, uint32_t len,
    const struct kp_head **);
#endif
