/* even.h - where replicas should lie so that brokers carry the same: the arithmetic of drain and balance.
 *
 * Pure: the same brokers and partitions give the same plan. Brokers are named by their place in the list.
 *
 * First comes what must be: replicas leave a broker that is drained, missing ones are added, those that share a rack
 * part where they can. Then replicas move, and leaders change, for as long as that brings brokers nearer to a band
 * around the mean; what helps most for each byte that is copied goes first. So a plan that was carried out leaves
 * nothing to plan, and one that was broken off is taken up by planning again. */
#ifndef CMD_EVEN_H
#define CMD_EVEN_H
#include "src/cmd/cmd.h"

/* What a broker carries: of all its replicas, and of those that it is the preferred leader of. */
enum cmd_load { CMD_BYTES, CMD_RATE, CMD_REPLICAS, CMD_LEADS, CMD_LED_RATE, CMD_LOADS };

struct cmd_even_broker {
	int32_t rack;        /* equal numbers are one rack; -1: none */
	bool open;           /* it may be given replicas and leaderships, and counts for the mean */
	bool leaving;        /* it is to be emptied; never open */
	int64_t free_bytes;  /* what arrives has to fit into this, */
	int64_t spare_bytes; /* and to leave this much unless it must move */
	double before[CMD_LOADS], load[CMD_LOADS]; /* results: without the plan, and with it */
};

struct cmd_even_part {
	const int32_t *was; /* its replicas, each once, the preferred leader first */
	int32_t had;        /* 1 or more */
	int32_t want;       /* as many as it had, or more */
	int64_t bytes, rate;
	bool fixed;         /* it counts where it is, and stays */
	int32_t *at, len;   /* the result; the caller gives room for want */
};

struct cmd_even {
	struct cmd_even_broker *broker;
	struct cmd_even_part *part;
	uint32_t brokers, parts;
	/* Half the width of the band, as a part of the mean; of 100 MB, 1 MB/s or 10 partitions where the mean is less. */
	double tolerance;
	bool only_leaving; /* nothing moves that a leaving broker does not force */
	bool only_needed;  /* nothing moves for evenness */
	double mean[CMD_LOADS], band[CMD_LOADS]; /* results */
};

/* Sets the results; may be called again with other wishes. Time grows with replicas times brokers. */
void cmd_even_plan(struct cmd_even *);
/* Replicas that the plan gives the partition on brokers that had none of it. */
int32_t cmd_even_arrivals(const struct cmd_even_part *);
/* Whether the plan changes it at all, be it only the order. */
bool cmd_even_changes(const struct cmd_even_part *);
#endif
