/* even.h - where replicas should lie so that brokers carry the same: the planner of the commands drain and
 * balance, and of the controller (decide.h).
 *
 * Pure: the same brokers and partitions give the same plan. Brokers are named by their place in the list.
 *
 * First comes what must be: replicas leave a broker that is drained, lost and missing ones are added, those
 * that share a rack part where they can, and full brokers are relieved.
 * Then replicas move, and leaders change, for as long as that brings brokers nearer to a band
 * around the mean; what helps most for each byte that is copied goes first. So a plan that was carried out leaves
 * nothing to plan, and one that was broken off is taken up by planning again. */
#ifndef META_EVEN_H
#define META_EVEN_H
#include "base/env.h"

enum { META_EVEN_LOST_MAX = 64 };

/* What a broker carries: of all its replicas, and of those that it is the preferred leader of. */
enum meta_load { META_LOAD_BYTES, META_LOAD_RATE, META_LOAD_REPLICAS, META_LOAD_LEADS, META_LOAD_LED_RATE, META_LOADS };

struct meta_even_broker {
	int32_t rack;        /* equal numbers are one rack; -1: none */
	bool usable;         /* it may be given replicas and leaderships, and counts for the mean */
	bool leaving;        /* it is to be emptied; never usable */
	bool full;           /* not even an empty replica arrives */
	int64_t free_bytes;  /* what arrives has to fit into this, */
	int64_t spare_bytes; /* and to leave this much unless it must move */
	int64_t replica_bytes_max; /* no larger replica fits one of its directories; 0: no such limit */
	int64_t excess_bytes; /* so much should leave it, for brokers that keep their spare room */
	double before[META_LOADS], load[META_LOADS]; /* results: without the plan, and with it */
};

struct meta_even_part {
	const int32_t *was; /* its replicas, each once, the preferred leader first */
	int32_t had;        /* 1 or more */
	int32_t want;       /* as many as it had, or more */
	int32_t barred;     /* further brokers behind those in was, which must not get it */
	uint64_t lost;      /* a bit for each place in was whose replica is to be replaced */
	int32_t urgency;    /* where room is short, the most urgent partition gets it */
	int64_t bytes, rate;
	bool fixed;         /* it counts where it is, and stays */
	int32_t *at, len;   /* the result; the caller gives room for want */
};

struct meta_even {
	struct meta_even_broker *broker;
	struct meta_even_part *part;
	uint32_t brokers, parts;
	/* Half the width of the band, as a part of the mean; of 100 MB, 1 MB/s or 10 partitions where the mean is less. */
	double tolerance;
	double count_tolerance; /* the same for the numbers of replicas and leaderships; 0: as tolerance */
	double least_worth; /* a replica moves for evenness only if that narrows a gap by about half this part of the mean */
	bool only_leaving; /* nothing moves that a leaving broker, a lost replica or an excess does not force */
	bool only_needed;  /* nothing moves for evenness */
	double mean[META_LOADS], band[META_LOADS]; /* results */
};

/* Sets the results; may be called again with other wishes. Time grows with replicas times brokers. */
void meta_even_plan(struct meta_even *);
/* Replicas that the plan gives the partition on brokers that had none of it. */
int32_t meta_even_arrivals(const struct meta_even_part *);
/* Whether the plan changes it at all, be it only the order. */
bool meta_even_changes(const struct meta_even_part *);
/* The largest change that the plan makes to a broker's load, as a part of the mean. Numbers count for a quarter. */
double meta_even_shift(const struct meta_even *);
bool meta_even_is_lost(const struct meta_even_part *, int32_t broker);
/* True if the partition does not have the broker, has not lost it, and does not bar it. */
bool meta_even_is_new(const struct meta_even_part *, int32_t broker);
/* True if the partition spans no fewer racks with the broker in that place of at. */
bool meta_even_keeps_racks(const struct meta_even *, const struct meta_even_part *, int32_t slot, int32_t broker);
bool meta_even_has(const int32_t *at, int32_t len, int32_t broker);
/* The space of a broker with these directories. Those on one file system report the same, and count once. So do two
 * disks that look alike, which errs to the safe side. */
struct rk_space meta_even_space(const struct rk_space *, uint32_t count);
#endif
