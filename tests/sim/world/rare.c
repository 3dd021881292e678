/* rare.c - see rare.h. */
#include <unistd.h>
#include "base/limits/limit.h"
#include "base/logging/rare.h"
#include "tests/sim/world/rare.h"

static const char *const limit_names[] = {
#define LIMIT(name, value, small_min, small_max) #name,
#include "base/limits/limit.tbl"
#undef LIMIT
};
static pid_t reporter; /* a forked child inherits the counts, and must not report them again */

static void
report(void)
{
	const char *path = getenv("ROOKERY_RARE");

	if (path == NULL || path[0] == '\0' || getpid() != reporter)
		return;
	FILE *f = fopen(path, "a");
	if (f != NULL) {
		setvbuf(f, NULL, _IOLBF, 0); /* one write for each line, so that processes do not mix their lines */
		for (struct rk_rare *const *site = rk_rare_begin; site != rk_rare_end; site++)
			fprintf(f, "%" PRIu64 " %s\n", (*site)->count, (*site)->name);
		for (int i = 0; i < RK_LIMITS; i++)
			fprintf(f, "%" PRIu64 " limit: %s\n", rk_limit_counts[i], limit_names[i]);
	}
	if (f == NULL || (ferror(f) | fclose(f)) != 0) {
		printf("cannot write the counters to %s\n", path);
		fflush(stdout);
		_exit(2);
	}
}

void
sim_rare_report_at_exit(void)
{
	if (reporter == 0)
		atexit(report);
	reporter = getpid();
}
