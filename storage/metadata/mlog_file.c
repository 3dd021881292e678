/* mlog_file.c - see mlog_file.h. mdb.c describes the file format. This file does its own I/O, as LMDB does.
 *
 * LMDB opens the meta page with the higher transaction ID, and no checksum protects that ID. But every commit also
 * stores the pages that it freed under its ID, so the last key of a meta page's free list is a second copy. */
#include <sys/stat.h>
#include "storage/metadata/mlog_file.h"
#include "storage/metadata/mdb.h"

enum { PAGE_LOWER = 12, NODE_HEAD = 8, DEPTH_MAX = 32 };
enum { PAGE_BYTES = 40, FREE_FLAGS = 44, FREE_DEPTH = 46, FREE_ROOT = 80, MAIN_FLAGS = 92 };
enum { TREES = 40, TREES_BYTES = 96, TRANSACTION = 144 };
enum { KEY_FLAGS = 0x7e, INTEGER_KEYS = 8 };

/* 0 if it cannot be read. */
static uint64_t
number(int fd, uint64_t pos, uint32_t bytes)
{
	uint64_t v = 0;

	return pread(fd, &v, bytes, (off_t)pos) == (ssize_t)bytes ? v : 0;
}

/* 0 if the free list is empty. */
static uint64_t
last_free_key(int fd, uint64_t meta_pos, uint64_t page_bytes)
{
	uint64_t page = number(fd, meta_pos + FREE_ROOT, 8), key = 0;

	for (uint64_t depth = number(fd, meta_pos + FREE_DEPTH, 2); depth > 0 && depth <= DEPTH_MAX; depth--) {
		uint64_t pos = page * page_bytes;
		uint64_t node = pos + number(fd, pos + number(fd, pos + PAGE_LOWER, 2) - 2, 2);
		if (number(fd, pos, 8) != page)
			return 0;
		page = number(fd, node, 6);
		key = number(fd, node + NODE_HEAD, 8);
	}
	return key;
}

static uint64_t
newer_meta_pos(int fd, uint64_t page_bytes)
{
	return number(fd, page_bytes + TRANSACTION, 8) > number(fd, TRANSACTION, 8) ? page_bytes : 0;
}

void
st_mlog_file_undo_header(int fd)
{
	uint64_t page_bytes = number(fd, PAGE_BYTES, 4), newer = newer_meta_pos(fd, page_bytes), older = page_bytes - newer;
	uint64_t id = number(fd, newer + TRANSACTION, 8);
	char trees[TREES_BYTES];

	if (id > 0 && number(fd, older + TRANSACTION, 8) == id - 1 && last_free_key(fd, older, page_bytes) == id + 1
	    && pread(fd, trees, sizeof trees, (off_t)(newer + TREES)) == TREES_BYTES)
		(void)!pwrite(fd, trees, sizeof trees, (off_t)(older + TREES));
}

static const char *
header_damage(int fd)
{
	uint64_t page_bytes = number(fd, PAGE_BYTES, 4), newer = newer_meta_pos(fd, page_bytes);
	uint64_t id = number(fd, newer + TRANSACTION, 8), older = page_bytes - newer;

	if (number(fd, newer + PAGE_BYTES, 4) != page_bytes || number(fd, newer + MAIN_FLAGS, 2) != 0
	    || (number(fd, newer + FREE_FLAGS, 2) & KEY_FLAGS) != INTEGER_KEYS)
		return "the file header is damaged";
	/* The first commit frees nothing. A running node may commit while a command reads this. */
	if (last_free_key(fd, newer, page_bytes) != (id > 1 ? id : 0)
	    || (last_free_key(fd, older, page_bytes) == id + 1 && number(fd, older + TRANSACTION, 8) != id + 1))
		return "the file header does not name the last commit";
	return NULL;
}

const char *
st_mlog_file_damage(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	const char *why = NULL;
	struct stat st;

	if (fd < 0)
		return NULL;
	if (fstat(fd, &st) != 0 || st.st_size > 0) {
		why = st_mdb_damage(fd);
		errno = 0;
		if (why == NULL && (why = header_damage(fd)) != NULL && errno == EIO)
			why = st_mdb_unreadable;
	}
	close(fd);
	return why;
}
