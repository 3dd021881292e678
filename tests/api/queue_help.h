/* queue_help.h - members of the share group "g" at a broker of core_help, for the tests of ShareFetch and
 * ShareAcknowledge. The topic "t" has two partitions. The share coordinator is the test's: it keeps every offset for
 * itself, and answers in go() unless it is held. */
#ifndef QUEUE_HELP_H
#define QUEUE_HELP_H
#include "protocol/gen/share_acknowledge.h"
#include "protocol/gen/share_fetch.h"
#include "src/api/handlers.h"
#include "src/api/share/share.h"
#include "tests/core/core_help.h"

enum { T = 0x11, MEMBERS = 1000, OFFSETS = 20000, LOCK_MS = 30000 };

struct member {
	struct api_call call;
	struct kp_share_fetch_req q; /* its next fetch: a test changes what it wants to; epoch and id are kept up */
	struct kp_share_fetch_res fetched;
	struct kp_share_acknowledge_res acked;
	struct kp_share_fetch_req_topics topic;
	struct kp_share_fetch_req_topics_partitions part[2]; /* q names the first */
	bool waits, fetches;
	char id[16];
};
extern struct member m[MEMBERS];
extern struct api_shared shared;
extern struct api_node hears;

extern struct kept { /* by partition */
	int32_t state_epoch, leader_epoch, complete;
	int64_t start;
	struct { int8_t state; int16_t deliveries; } at[OFFSETS];
} kept[2];
extern bool held;           /* asks and posts are not answered */
extern enum rk_err ask_err; /* what asks are answered; nothing is kept then */
extern enum rk_err post_err;
extern uint32_t reads, writes, posts;
extern struct coord_share_post posted; /* the last one that went well, in b.arena */
extern char letters[1 << 16];          /* a line for each of their records: key value header... */

void share_begin(void); /* share.version 2; the group starts at the earliest */
void share_over(void);
void share_crash(void); /* the broker starts anew; the share coordinator keeps what it has */
void share_version_is(int16_t);
void group_config_is(const char *name, const char *value);
void go(void);           /* rounds of events, until nothing is left that needs no time */
void one_answer(void);   /* to what is asked of the first partition, and nothing else */
void later(int64_t ms);  /* time passes, and go */
void produce(int32_t partition, int32_t batches, int32_t records);
void leaves(struct member *); /* its connection breaks */

/* Acknowledgements are written as "0-3:a 4:r 5-7:ajg": accept, release, j for reject, gap, n for renew; digits as they
 * are. They are of the member's first partition. Each function lets the rounds go and returns what got does. */
const char *fetch(struct member *, const char *acks);
const char *ack(struct member *, const char *acks);
/* The last answer in short: "waits", the name of an error, "ok", or "0-3 4-4x2": ranges, and deliveries above one.
 * Partitions stand apart by "; ", an error of acknowledgements in a fetch has "ack:" before it. */
const char *got(struct member *);
const char *batches_of(struct member *); /* the base offsets of the batches in its first partition: "0 4" */
const char *kept_as(int32_t partition);  /* "start: 4-5x1 acknowledged ...", the start moved over what is finished */
int64_t metric(const char *line);        /* what follows that text in the metrics */
#endif
