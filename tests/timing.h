/* timing.h - upper bounds on elapsed time in unit tests. A busy machine can break any such bound, so they are asserted
 * only when ROOKERY_TIMING is set: by .ci/explore, never by the gate. */
#ifndef TESTS_TIMING_H
#define TESTS_TIMING_H
#include <check.h>

#define HANG_MS 60000 /* how long a test waits for a condition before it gives up */

static inline bool
timing_asserted(void)
{
	const char *set = getenv("ROOKERY_TIMING");

	return set != NULL && set[0] != '\0';
}

#define assert_faster(took, bound) \
	ck_assert_msg(!timing_asserted() || (took) < (bound), "%s is %g, not below %s", #took, (double)(took), #bound)
#endif
