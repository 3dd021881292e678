/* raft_main.c - raft_sim [--seeds A-B] [--bug N] [--trace] [--quiet]
 *
 * Without arguments: what `make check` wants of it: 300 seeds run twice each, and the proof
 * that planted bugs are found. A seed that fails is named, and the exit status is 1. */
#include "tests/sim/raft/raft_sim.h"

enum { SEARCH_SEEDS = 5000, CHECK_SEEDS = 300 };

static double
seconds(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static int
run(uint64_t from, uint64_t to, enum sim_bug bug, bool trace, bool quiet)
{
	double start = seconds();
	uint64_t steps = 0, all = 0;
	char why[256];
	int status = 0;

	for (uint64_t s = from; s <= to; s++) {
		uint64_t before = steps;
		uint64_t d = sim_raft(s, bug, trace, &steps, why);
		all = all * 31 + d;
		if (d == 0) {
			printf("seed %" PRIu64 " fails: %s\n", s, why);
			status = 1;
		} else if (!quiet) {
			printf("seed %" PRIu64 " steps %" PRIu64 " digest %016" PRIx64 "\n", s, steps - before, d);
		}
		fflush(stdout);
	}
	double took = seconds() - start;
	printf("seeds %" PRIu64 "-%" PRIu64 ": %" PRIu64 " steps, digest %016" PRIx64 ", %.1f s, %.0f seeds an hour\n",
	    from, to, steps, all, took, (double)(to - from + 1) / took * 3600);
	return status;
}

static int
twice(uint64_t seed)
{
	uint64_t steps = 0;
	char why[256];
	uint64_t a = sim_raft(seed, BUG_NONE, false, &steps, why);
	uint64_t b = a == 0 ? 0 : sim_raft(seed, BUG_NONE, false, &steps, why);

	if (a == 0)
		printf("seed %" PRIu64 " fails: %s\n", seed, why);
	else if (a != b)
		printf("seed %" PRIu64 " gives two digests: %016" PRIx64 " %016" PRIx64 "\n", seed, a, b);
	return a == 0 || a != b;
}

/* Any other failure does not count. */
static int
found(enum sim_bug bug, const char *message, const char *name)
{
	uint64_t steps = 0, seed = 0;
	char why[256] = "";
	bool seen = false;

	while (!seen && seed < SEARCH_SEEDS)
		seen = sim_raft(++seed, bug, false, &steps, why) == 0 && strstr(why, message) != NULL;
	printf("planted bug %d (%s) %s seed %" PRIu64 ": %s\n", bug, name, seen ? "falls to" : "is missed up to", seed, why);
	return !seen;
}

static int
check(void)
{
	int bad = 0;

	for (uint64_t s = 1; s <= CHECK_SEEDS; s++)
		bad += twice(s);
	bad += found(BUG_VOTE_TOLD_BEFORE_SYNC, "votes for", "a vote is told before it is on disk");
	bad += found(BUG_ACK_BEFORE_SYNC, "voters have on disk", "records are acknowledged before they are on disk");
	bad += found(BUG_VOTE_FORGOTTEN, "votes for", "the vote is never saved");
	bad += found(BUG_LOSS_IGNORED, "lacks what was committed", "a voter that has lost its log votes");
	return bad > 0;
}

int
main(int argc, char **argv)
{
	uint64_t from = 0, to = 0;
	unsigned bug = 0;
	bool trace = false, quiet = false;

	for (int i = 1; i < argc; i++) {
		if (strcmp(argv[i], "--trace") == 0)
			trace = true;
		else if (strcmp(argv[i], "--quiet") == 0)
			quiet = true;
		else if (strcmp(argv[i], "--bug") == 0 && i + 1 < argc)
			bug = (unsigned)strtoul(argv[++i], NULL, 10);
		else if (strcmp(argv[i], "--seeds") == 0 && i + 1 < argc)
			sim_seeds(argv[++i], &from, &to);
		else {
			fprintf(stderr, "usage: raft_sim [--seeds A-B] [--bug 0-%d] [--trace] [--quiet]\n", BUGS - 1);
			return 2;
		}
	}
	if (from == 0)
		return check();
	return run(from, to, bug < BUGS ? (enum sim_bug)bug : BUG_NONE, trace, quiet);
}
