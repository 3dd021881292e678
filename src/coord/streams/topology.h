/* topology.h - what a Streams application says of itself (KIP-1071), and what follows from it: how many partitions
 * its internal topics need, and how many tasks it has.
 *
 * A topology is subtopologies. Each reads topics of the user's (sources) and repartition topics that others write, and
 * keeps its state in changelogs. It has as many tasks as the largest topic that it reads has partitions.
 *
 * A topology never changes; its layout is made anew whenever its topics are others. Both take time that is linear in
 * its bytes, but for sorting. Nothing here knows a group or a cluster. */
#ifndef COORD_TOPOLOGY_H
#define COORD_TOPOLOGY_H
#include "protocol/gen/group_records.h"

enum {
	COORD_TASKS_MAX = 50000,   /* of a topology: one member's records of them all fit into one batch */
	COORD_WHY_BYTES = 1000
};

typedef struct kp_streams_group_topology_value_subtopologies coord_sub_told;

/* A topic that the topology names, once. */
struct coord_use {
	struct rk_str name;
	bool source, repartition;   /* as what it is read */
	bool needed;                /* it is read, or a changelog: it counts for the group's hash */
	int32_t reader;             /* the subtopology that reads it; -1: none */
	int32_t fixed;              /* partitions that the application demands of a repartition topic; 0: any */
	int32_t exists;             /* partitions that it has; 0: it is not there. The caller's, before a layout */
	/* of the layout */
	int32_t decided;            /* partitions that an internal one is to have; 0: none were */
	struct coord_sub *maker;    /* whose internal topic it is; NULL: nobody's */
	int32_t place;              /* in the maker's topics */
};

struct coord_sub {
	struct rk_str id;
	const coord_sub_told *told;
	/* Places in the topology's topics: sources [0, sources), repartition topics that it reads [sources, reads),
	 * changelogs [reads, logs), repartition topics that it writes [logs, topics). */
	int32_t *topic;
	int32_t sources, reads, logs, topics;
	int32_t tasks;              /* of the layout */
};

/* The first three are statuses of a heartbeat, by their numbers. */
enum coord_fit { COORD_UNLAID, COORD_NO_SOURCES, COORD_MISFIT, COORD_NO_INTERNAL, COORD_READY, COORD_INVALID };

struct coord_topology {
	struct rk_arena arena;      /* all that is below */
	struct rk_str bytes;        /* the record's value, without its version */
	struct kp_streams_group_topology_value told;
	struct coord_sub *sub;      /* by id */
	int32_t subs;
	int32_t *turn;              /* their places in the order in which Kafka looks at them */
	struct coord_use *topic;    /* by name */
	int32_t topics;
	/* the layout */
	enum coord_fit fit;
	enum rk_err err;            /* of COORD_INVALID */
	char why[COORD_WHY_BYTES];  /* it is not ready, for people */
	int64_t hash;               /* the caller's: of the needed topics as they were */
	uint64_t seen;              /* the caller's: when that was */
};

/* From the bytes of a record's value, which are copied. NULL: they are none (an id twice, a place in a list that is
 * not there, an epoch below 0: Kafka could not load that), and why says so. */
struct coord_topology *coord_topology_new(struct rk_str bytes, const char **why);
void coord_topology_free(struct coord_topology *); /* NULL is allowed */
/* The same epoch and subtopologies, in whichever order. */
bool coord_topology_same(const struct coord_topology *, const struct coord_topology *, struct rk_arena *);
const struct coord_sub *coord_topology_sub(const struct coord_topology *, struct rk_str id);     /* NULL: none */
const struct coord_use *coord_topology_topic(const struct coord_topology *, struct rk_str name); /* NULL: none */

/* Lays it out, by what exists of each topic. From COORD_NO_INTERNAL on the tasks and partitions are decided. */
void coord_topology_lay(struct coord_topology *);
/* The partitions that the subtopology wants of its internal topic at this place, as laid out. */
int32_t coord_topology_wants(const struct coord_topology *, const struct coord_sub *, int32_t place);
#endif
