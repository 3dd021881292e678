/* regular.c - see regular.h. */
#include <sys/stat.h>
#include "base/mem.h"
#include "src/host/disk/regular.h"

/* Files under /proc have no size, so the length is what reading gives. */
static char *
read_up_to(int fd, size_t max_bytes, size_t *len)
{
	char *to = NULL;
	size_t cap = 0;

	for (*len = 0; *len <= max_bytes;) {
		if (*len == cap)
			to = rk_mem_grow(to, cap = cap == 0 ? 4096 : cap * 2);
		ssize_t n = read(fd, to + *len, cap - *len);
		if (n == 0)
			return to;
		if (n < 0 && errno != EINTR)
			break;
		*len += n > 0 ? (size_t)n : 0;
	}
	int e = *len > max_bytes ? EFBIG : errno;
	rk_mem_put(to);
	errno = e;
	return NULL;
}

char *
host_read_regular(const char *path, size_t max_bytes, size_t *len, const char **why)
{
	struct stat st;
	char *bytes = NULL;

	/* Opening a device can have effects, so the type is checked before the open as well as after it. */
	*why = "it is not a regular file";
	if (stat(path, &st) == 0 && !S_ISREG(st.st_mode))
		return NULL;
	int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	if (fd < 0 || fstat(fd, &st) != 0 || (S_ISREG(st.st_mode) && (bytes = read_up_to(fd, max_bytes, len)) == NULL))
		*why = strerror(errno);
	if (fd >= 0)
		close(fd);
	return bytes;
}
