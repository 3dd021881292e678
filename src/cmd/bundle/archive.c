/* archive.c - writes a .tar.gz in the POSIX ustar format; see archive.h. */
#include <zlib.h>
#include "src/cmd/bundle/archive.h"
#include "base/mem.h"

enum { BLOCK = 512 };

struct cmd_archive {
	gzFile file;
	char *path;
	int error;
};

/* Numbers are octal text. */
struct header {
	char name[100], mode[8], uid[8], gid[8], size[12], mtime[12], checksum[8], type, link[100], magic[6], version[2];
	char unused[247];
};
_Static_assert(sizeof(struct header) == BLOCK, "a header is one block");

static const char zeros[2 * BLOCK];

struct cmd_archive *
cmd_archive_create(const char *path)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	if (fd < 0)
		return NULL;
	struct cmd_archive *a = rk_new(struct cmd_archive);
	a->path = rk_mem_str(path, strlen(path));
	a->file = gzdopen(fd, "wb");
	rk_assert(a->file != NULL); /* fails only without memory */
	return a;
}

static void
put(struct cmd_archive *a, const void *bytes, size_t len)
{
	errno = 0;
	if (a->error == 0 && len > 0 && gzfwrite(bytes, 1, len, a->file) != len)
		a->error = errno != 0 ? errno : EIO;
}

void
cmd_archive_add(struct cmd_archive *a, const char *name, struct rk_str contents)
{
	struct header h = { .mode = "0000600", .uid = "0000000", .gid = "0000000", .type = '0', .magic = "ustar",
		.version = { '0', '0' } };
	unsigned sum = 0;

	rk_assert(strlen(name) <= CMD_ARCHIVE_NAME_MAX && contents.len >= 0);
	memcpy(h.name, name, strlen(name));
	snprintf(h.size, sizeof h.size, "%011o", (unsigned)contents.len);
	snprintf(h.mtime, sizeof h.mtime, "%011o", (unsigned)time(NULL));
	memset(h.checksum, ' ', sizeof h.checksum);
	for (size_t i = 0; i < sizeof h; i++)
		sum += ((const unsigned char *)&h)[i];
	snprintf(h.checksum, sizeof h.checksum, "%06o", sum & 0777777);
	put(a, &h, sizeof h);
	put(a, contents.at, (size_t)contents.len);
	put(a, zeros, (size_t)((BLOCK - contents.len % BLOCK) % BLOCK));
}

int
cmd_archive_close(struct cmd_archive *a)
{
	put(a, zeros, sizeof zeros);
	errno = 0;
	if (gzclose(a->file) != Z_OK && a->error == 0)
		a->error = errno != 0 ? errno : EIO;
	int error = a->error;
	if (error != 0)
		unlink(a->path);
	rk_mem_put(a->path);
	rk_mem_put(a);
	return error;
}
