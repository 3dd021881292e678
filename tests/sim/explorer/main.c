/* main.c - explorer [--list | SCOPE...]
 *
 * Visits every state of the named scopes, or of all small ones. After a violation it prints the shortest history that
 * leads there, and exits with 1. */
#include "tests/sim/explorer/model.h"

#define ONE(n) (1 << (n))
#define EVERY_KIND(n) \
	{ [EX_FENCING] = n, [EX_CRASH] = n, [EX_LOST_DISK] = n, [EX_CONFIG] = n, [EX_DELETION] = n, [EX_LAG] = n, \
		[EX_PREFERRED] = n, [EX_UNCLEAN] = n, [EX_DELAY] = n }

/* doc/internals/replication.md has their sizes. */
static const struct ex_scope scopes[] = {
	{ "proposals", .small = true, .brokers = 3, .records = 1, .leaders = 2, .history = 2, .faults = 1,
	    .each = { [EX_FENCING] = 1, [EX_LOST_DISK] = 1, [EX_LAG] = 1 }, .min_isr = ONE(2), .isr_size = ONE(1) | ONE(2) },
	{ "minimum", .small = true, .brokers = 2, .records = 2, .leaders = 2, .history = 2, .faults = 3,
	    .each = { [EX_FENCING] = 1, [EX_CONFIG] = 2, [EX_LAG] = 1 }, .min_isr = ONE(1) | ONE(2),
	    .isr_size = ONE(2) },
	{ "log-start", .small = true, .brokers = 2, .records = 3, .leaders = 2, .history = 1, .faults = 3,
	    .each = { [EX_FENCING] = 1, [EX_DELETION] = 1, [EX_UNCLEAN] = 1 }, .min_isr = ONE(1) | ONE(2),
	    .isr_size = ONE(1) | ONE(2) },
	{ "rollback", .small = true, .brokers = 2, .records = 1, .leaders = 2, .history = 1, .faults = 2,
	    .each = { [EX_FENCING] = 1, [EX_CRASH] = 1, [EX_ROLLBACK] = 1 }, .min_isr = ONE(1) | ONE(2), .isr_size = ONE(2),
	    .without_elr = true },
	{ "missing-segment", .small = true, .detailed = true, .brokers = 2, .records = 2, .leaders = 2, .history = 1,
	    .faults = 2, .each = { [EX_FENCING] = 1, [EX_MISSING] = 1 }, .min_isr = ONE(1) | ONE(2), .isr_size = ONE(2) },
	{ "older-disk", .detailed = true, .brokers = 2, .records = 3, .leaders = 2, .history = 1, .faults = 3,
	    .each = { [EX_ROLLBACK] = 1, [EX_UNCLEAN] = 1, [EX_DELETION] = 1 }, .min_isr = ONE(1), .isr_size = ONE(1) },
	{ "interrupted-copy", .detailed = true, .compacts = true, .brokers = 3, .records = 3, .leaders = 2,
	    .history = 1, .faults = 1, .each = { [EX_FENCING] = 1 }, .min_isr = ONE(1), .isr_size = ONE(2) },
	{ "rollback-three", .brokers = 3, .records = 1, .leaders = 2, .history = 1, .faults = 2,
	    .each = { [EX_FENCING] = 1, [EX_CRASH] = 1, [EX_ROLLBACK] = 1 }, .min_isr = ONE(2), .isr_size = ONE(3) },
	{ "forks", .small = true, .brokers = 2, .records = 2, .leaders = 3, .history = 1, .faults = 2,
	    .each = { [EX_FENCING] = 1, [EX_ROLLBACK] = 1 }, .min_isr = ONE(1) | ONE(2), .isr_size = ONE(2),
	    .without_elr = true },
	{ "forks-crash", .brokers = 2, .records = 2, .leaders = 3, .history = 1, .faults = 3,
	    .each = { [EX_FENCING] = 1, [EX_CRASH] = 1, [EX_ROLLBACK] = 1 }, .min_isr = ONE(2), .isr_size = ONE(2) },
	{ "forks-three", .brokers = 3, .records = 2, .leaders = 2, .history = 1, .faults = 1,
	    .each = { [EX_ROLLBACK] = 1 }, .min_isr = ONE(1) | ONE(2), .isr_size = ONE(1) | ONE(2) },
	{ "forced", .brokers = 2, .records = 1, .leaders = 3, .history = 1, .faults = 4,
	    .each = { [EX_FENCING] = 1, [EX_CRASH] = 1, [EX_ROLLBACK] = 1, [EX_UNCLEAN] = 1 }, .min_isr = ONE(1),
	    .isr_size = ONE(2) },
	{ "forced-fork", .brokers = 2, .records = 2, .leaders = 4, .history = 1, .faults = 4,
	    .each = { [EX_FENCING] = 1, [EX_CRASH] = 2, [EX_UNCLEAN] = 1 }, .min_isr = ONE(1), .isr_size = ONE(1) },
	{ "missed-deletion", .brokers = 2, .records = 2, .leaders = 3, .history = 1, .faults = 3,
	    .each = { [EX_FENCING] = 1, [EX_CRASH] = 1, [EX_DELETION] = 1 }, .min_isr = ONE(1) | ONE(2), .isr_size = ONE(2) },
	{ "new-disk", .brokers = 2, .records = 2, .leaders = 2, .history = 1, .faults = 3,
	    .each = { [EX_FENCING] = 1, [EX_CRASH] = 1, [EX_LOST_DISK] = 1 }, .min_isr = ONE(1), .isr_size = ONE(2),
	    .without_elr = true },
	{ "mixed", .mixed = true, .brokers = 2, .records = 2, .leaders = 3, .history = 1, .faults = 2,
	    .each = { [EX_FENCING] = 2, [EX_CRASH] = 2, [EX_LOST_DISK] = 1 }, .min_isr = ONE(1) | ONE(2), .isr_size = ONE(2),
	    .without_elr = true },
	{ "false-alarms", .brokers = 2, .records = 2, .leaders = 4, .history = 2, .faults = 4,
	    .each = { [EX_FALSE_ALARM] = 3, [EX_LAG] = 1 }, .min_isr = ONE(1) | ONE(2), .isr_size = ONE(2),
	    .without_elr = true },
	{ "restart", .brokers = 3, .records = 1, .leaders = 2, .history = 2, .faults = 2,
	    .each = { [EX_CRASH] = 1, [EX_DELETION] = 1 }, .min_isr = ONE(2), .isr_size = ONE(3) },
	{ "delays", .brokers = 2, .records = 2, .leaders = 2, .history = 2, .faults = 2,
	    .each = { [EX_FENCING] = 1, [EX_LOST_DISK] = 1, [EX_DELETION] = 1, [EX_DELAY] = 1 }, .min_isr = ONE(1),
	    .isr_size = ONE(2), .without_elr = true },
	{ "one-fault", .brokers = 3, .records = 1, .leaders = 3, .history = 3, .faults = 1, .each = EVERY_KIND(1),
	    .min_isr = ONE(1) | ONE(2) | ONE(3), .isr_size = ONE(1) | ONE(2) | ONE(3), .without_elr = true },
	{ "two-faults", .brokers = 3, .records = 2, .leaders = 3, .history = 2, .faults = 2,
	    .each = { [EX_FENCING] = 2, [EX_CRASH] = 1, [EX_LOST_DISK] = 1, [EX_CONFIG] = 1, [EX_DELETION] = 1, [EX_LAG] = 1,
		[EX_PREFERRED] = 1, [EX_UNCLEAN] = 1 }, .min_isr = ONE(2), .isr_size = ONE(3) },
	{ "elections", .brokers = 2, .records = 3, .leaders = 3, .history = 1, .faults = 4,
	    .each = { [EX_FENCING] = 2, [EX_DELETION] = 1, [EX_UNCLEAN] = 1 }, .min_isr = ONE(1), .isr_size = ONE(2) },
};

static bool
explore(const struct ex_scope *scope)
{
	struct ex_result r = ex_search(scope);

	if (r.violation != NULL)
		printf("FAIL %s: %s (found after %" PRIu64 " states)\n", scope->name, r.violation, r.states);
	else
		printf("ok %s: %" PRIu64 " states, %" PRIu64 " transitions, %" PRIu32 " levels\n", scope->name, r.states,
		    r.transitions, r.depth);
	fflush(stdout);
	return r.violation == NULL;
}

static const struct ex_scope *
scope_named(const char *name)
{
	for (size_t i = 0; i < rk_countof(scopes); i++)
		if (strcmp(scopes[i].name, name) == 0)
			return &scopes[i];
	fprintf(stderr, "There is no scope \"%s\". --list prints the names.\n", name);
	exit(2);
}

int
main(int argc, char **argv)
{
	int passed = 0, failed = 0;

	if (argc == 2 && strcmp(argv[1], "--list") == 0) {
		for (size_t i = 0; i < rk_countof(scopes); i++)
			printf("%s\n", scopes[i].name);
		return 0;
	}
	for (size_t i = 0; argc == 1 && i < rk_countof(scopes) && failed == 0; i++)
		if (scopes[i].small)
			explore(&scopes[i]) ? passed++ : failed++;
	for (int i = 1; i < argc; i++)
		explore(scope_named(argv[i])) ? passed++ : failed++;
	printf("%d passed, %d failed, 0 skipped\n", passed, failed);
	return failed > 0;
}
