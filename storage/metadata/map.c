/* map.c - chooses the sizes of LMDB's maps. See map.h. */
#include <sys/mman.h>
#include "storage/metadata/map.h"

bool
st_map_fits(size_t bytes)
{
	void *probe = mmap(NULL, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	if (probe == MAP_FAILED)
		return false;
	munmap(probe, bytes);
	return true;
}

size_t
st_map_bytes(size_t least)
{
	rk_assert(least > 0);
	for (size_t times = 4; times > 1; times /= 2)
		if (least <= SIZE_MAX / (2 * times) && st_map_fits(2 * times * least))
			return times * least;
	return least;
}
