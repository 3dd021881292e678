/* streams_help.h - topologies of Kafka Streams out of a few words, for whoever plays an application. */
#ifndef STREAMS_HELP_H
#define STREAMS_HELP_H
#include "protocol/gen/streams_group_heartbeat.h"

/* Subtopologies "0", "1", ... with semicolons between them, each of at most 8 words:
 *	t  a source    <r  a repartition topic that it reads (<r:5: of five partitions)    >r  one that it writes
 *	=c  a changelog    &  all that it has read so far is joined
 * It borrows from the text. */
struct kp_streams_group_heartbeat_req_topology *topology_of(const char *text, struct rk_arena *);
struct rk_str topology_bytes(const struct kp_streams_group_heartbeat_req_topology *, struct rk_arena *);
/* The heartbeat of who joins with it, or, without one, of who has nothing to say. */
struct kp_streams_group_heartbeat_req streams_beat(const char *group, const char *member, int32_t epoch,
    const char *topology, struct rk_arena *);
#endif
