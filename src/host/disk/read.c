/* read.c - a whole file at once, for what is read before a node runs, or seldom. */
#include "base/mem.h"
#include "src/host/host.h"

char *
host_read_all(const char *path, size_t *len)
{
	FILE *f = fopen(path, "r");
	size_t cap = 4096, n = 0;
	char *to = NULL;

	if (f == NULL)
		return NULL;
	for (*len = 0;; *len += n) {
		to = rk_mem_grow(to, cap);
		n = fread(to + *len, 1, cap - *len, f);
		if (n == 0 || *len + n > HOST_READ_MAX)
			break;
		cap = *len + n == cap ? cap * 2 : cap;
	}
	int e = ferror(f) ? errno : *len + n > HOST_READ_MAX ? EFBIG : 0;
	fclose(f);
	if (e == 0)
		return to;
	rk_mem_put(to);
	errno = e;
	return NULL;
}
