/* omit.c - see omit.h. */
#include "tests/storage/crash/omit.h"

bool
sync_is_omitted(uint32_t site)
{
	static bool reached[1024], omitted[1024];

	rk_assert(site < rk_countof(reached));
	if (reached[site])
		return omitted[site];
	const char *report = getenv("SYNC_REACHED"), *number = getenv("SYNC_OMIT");
	FILE *f = report != NULL ? fopen(report, "a") : NULL;
	if (f != NULL) {
		fprintf(f, "%u\n", site);
		fclose(f);
	}
	reached[site] = true;
	return omitted[site] = number != NULL && strtoul(number, NULL, 10) == site;
}

bool
sync_mute(uint32_t site)
{
	bool state = sim_syncs_ignored;

	sim_syncs_ignored |= sync_is_omitted(site);
	return state;
}

void
sync_restore(const bool *state)
{
	sim_syncs_ignored = *state;
}
