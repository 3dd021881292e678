/* assign.h - partitions and who gets them: sets of partitions, and the server-side assignors of KIP-848.
 *
 * Pure functions: what they make lies in the caller's arena, nothing else is touched. The same input gives the same
 * output on every machine. A set is sorted by topic id (as bytes) and index, each partition once. */
#ifndef COORD_ASSIGN_H
#define COORD_ASSIGN_H
#include "base/arena.h"

struct coord_part {
	struct rk_uuid topic;
	int32_t index;
	int32_t epoch;          /* of the member when it was given to it; not part of what the set holds */
};
struct coord_parts {
	struct coord_part *at;
	int32_t count;
};

/* --- sets (parts.c). When the arena is over they are empty: look at it once, at the end. */
struct coord_parts coord_parts_make(int32_t cap, struct rk_arena *); /* empty, with room */
/* Not in an arena: a copy on the heap takes the place of the last one. Of an empty set nothing is to be freed. */
void coord_parts_keep(struct coord_parts *, struct coord_parts to);
void coord_parts_add(struct coord_parts *, struct rk_uuid topic, int32_t index, int32_t epoch); /* there is room */
void coord_parts_add_all(struct coord_parts *, struct rk_uuid topic, const int32_t *index, int32_t len,
    const int32_t *epoch); /* epoch NULL: 0 */
void coord_parts_sort(struct coord_parts *);                        /* makes a set of what was added */
const struct coord_part *coord_parts_find(const struct coord_parts *, struct rk_uuid topic, int32_t index);
struct coord_parts coord_parts_both(struct coord_parts a, struct coord_parts b, struct rk_arena *); /* a's epochs */
struct coord_parts coord_parts_less(struct coord_parts a, struct coord_parts b, struct rk_arena *); /* a without b */
/* a's epochs first */
struct coord_parts coord_parts_sum(struct coord_parts a, struct coord_parts b, struct rk_arena *);
bool coord_parts_eq(struct coord_parts, struct coord_parts);        /* the same partitions */
bool coord_parts_same(struct coord_parts, struct coord_parts);      /* and the same epochs */
bool coord_parts_within(struct coord_parts a, struct coord_parts b); /* b has all of a */
int32_t coord_parts_run(struct coord_parts, int32_t from);          /* behind the last of from's topic */
int32_t coord_parts_topics(struct coord_parts);                     /* how many there are */
/* The indexes of [from, to), in the arena; NULL: it is over. */
int32_t *coord_parts_indexes(struct coord_parts, int32_t from, int32_t to, struct rk_arena *);

/* --- assignors (assign.c) */
struct coord_assign_topic {
	struct rk_uuid id;
	int32_t partitions;
};
struct coord_assign_member {
	struct rk_str id, instance;    /* instance null: dynamic */
	const int32_t *topic;          /* what it is subscribed to: places in the table of topics, ascending */
	int32_t topics;
	struct coord_parts has;        /* what it was to have until now */
	struct coord_parts gets;       /* out: what it is to have */
};
/* topics are sorted by id. False: the arena is over, nothing in gets may be used. */
typedef bool coord_assignor(const struct coord_assign_topic *topic, int32_t topics, struct coord_assign_member *,
    int32_t members, struct rk_arena *);
/* Everybody gets as many as everybody else, as far as subscriptions allow, and keeps what it has as far as that
 * allows. */
coord_assignor coord_assign_uniform;
/* Topic by topic, each member a run of neighbours, members in the order of instance and id: equal indexes of topics
 * with equally many partitions come together. */
coord_assignor coord_assign_range;
/* Of share groups (assign_simple.c): all partitions have equally many members, and members as many partitions as each
 * other. Topics are places among those of all; who comes first gets one more where it does not come out even. */
rk_must_use bool coord_assign_simple(struct coord_parts all, struct coord_assign_member *, int32_t members,
    struct rk_arena *);
/* By its name; NULL: there is none of that name. */
coord_assignor *coord_assignor_named(struct rk_str name);
#endif
