/* table_file.c - saves and loads the image's tables. See table_file.h.
 *
 * This file does its own I/O, as LMDB does; it is built without the poison. */
#include <lmdb.h>
#include <sys/stat.h>
#include "storage/metadata/mdb.h"
#include "storage/file.tbl"
#include "storage/metadata/table_file.h"
#include "base/mem.h"
#include "base/str.h"

enum { LINE_BYTES = 64, MARKER_BYTES = LINE_BYTES + 32, CHUNK_BYTES = 64 << 10 };

static int
open_folder(const char *folder)
{
	return open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static int
write_all(int fd, const char *from, size_t len, off_t pos)
{
	for (size_t done = 0; done < len;) {
		ssize_t n = pwrite(fd, from + done, len - done, pos + (off_t)done);
		if (n <= 0)
			return n < 0 ? errno : EIO;
		done += (size_t)n;
	}
	return 0;
}

/* The checksum is taken from the buffer between the files, because a second read could return other bytes. */
static int
copy(int from, int to, off_t bytes, uint32_t *crc)
{
	char *chunk = rk_mem_try(CHUNK_BYTES);
	int rc = chunk == NULL ? ENOMEM : 0;

	*crc = 0;
	for (off_t pos = 0; rc == 0 && pos < bytes;) {
		ssize_t n = pread(from, chunk, (size_t)rk_min(bytes - pos, CHUNK_BYTES), pos);
		if (n <= 0) {
			rc = n < 0 ? errno : EIO;
			break;
		}
		*crc = rk_crc32c(*crc, chunk, (size_t)n);
		rc = write_all(to, chunk, (size_t)n, pos);
		pos += n;
	}
	rk_mem_put(chunk);
	return rc;
}

/* Returns the marker's length. */
static size_t
format_marker(char to[MARKER_BYTES], const char *line, uint32_t data_crc)
{
	return (size_t)snprintf(to, MARKER_BYTES, "%.*s%ccrc32c %08" PRIx32 "\n", LINE_BYTES, line, '\0',
	    rk_crc32c(data_crc, line, strlen(line)));
}

/* --- loading */

static int
read_marker(int dir, char to[MARKER_BYTES], size_t *len)
{
	int fd = openat(dir, ST_FILE_IMAGE_CHECKSUM, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return errno == ENOENT ? ST_FILE_UNMARKED : errno;
	ssize_t n = read(fd, to, MARKER_BYTES - 1);
	int rc = n < 0 ? errno : 0;
	close(fd);
	if (n <= 0) /* a crash can leave it empty */
		return n < 0 ? rc : ST_FILE_UNMARKED;
	to[n] = '\0';
	*len = (size_t)n;
	return strchr(to, '\n') == to + n - 1 ? ST_FILE_NO_CHECKSUM : 0;
}

static int
load_data(int fd, int memory_fd, const char *marker, size_t len)
{
	char expected[MARKER_BYTES];
	struct stat st;
	uint32_t crc;

	if (fstat(fd, &st) != 0)
		return errno;
	/* The size comes first, so that a wrong file cannot fill the memory. */
	snprintf(expected, sizeof expected, "size %lld ", (long long)st.st_size);
	if (strncmp(marker, expected, strlen(expected)) != 0)
		return ST_FILE_MISMATCH;
	int rc = copy(fd, memory_fd, st.st_size, &crc);
	if (rc != 0)
		return rc;
	return format_marker(expected, marker, crc) == len && memcmp(expected, marker, len) == 0 ? 0 : ST_FILE_MISMATCH;
}

int
st_table_file_load(const char *folder, int memory_fd)
{
	char marker[MARKER_BYTES] = "";
	size_t len = 0;
	int dir = open_folder(folder);

	if (dir < 0)
		return errno;
	int rc = read_marker(dir, marker, &len);
	if (rc == 0) {
		int fd = openat(dir, ST_FILE_IMAGE, O_RDONLY | O_CLOEXEC);
		rc = fd < 0 ? errno : load_data(fd, memory_fd, marker, len);
		if (fd >= 0)
			close(fd);
	}
	close(dir);
	return rc;
}

/* The size of an earlier release's marked copy, if LMDB can read it without a crash. Otherwise 0. */
static size_t
unverified_bytes(const char *folder)
{
	char marker[MARKER_BYTES];
	struct stat st;
	size_t len;
	int dir = open_folder(folder);

	if (dir < 0)
		return 0;
	int fd = read_marker(dir, marker, &len) == ST_FILE_NO_CHECKSUM ? openat(dir, ST_FILE_IMAGE, O_RDONLY | O_CLOEXEC) : -1;
	close(dir);
	if (fd < 0)
		return 0;
	bool sound = fstat(fd, &st) == 0 && st_mdb_damage(fd) == NULL;
	close(fd);
	return sound ? (size_t)st.st_size : 0;
}

bool
st_table_file_unverified_row(const char *folder, uint32_t table, const char *key, void *value, size_t len)
{
	MDB_val k = { strlen(key), (void *)(uintptr_t)key }, v = { 0 };
	size_t bytes = unverified_bytes(folder);
	MDB_txn *txn = NULL;
	MDB_env *env;
	MDB_dbi dbi;
	char name[12];

	if (bytes == 0 || mdb_env_create(&env) != 0)
		return false;
	snprintf(name, sizeof name, "%u", table);
	/* The map size in the file's header can be 64 GiB. */
	bool found = mdb_env_set_mapsize(env, bytes) == 0 && mdb_env_set_maxdbs(env, 1) == 0
	    && mdb_env_open(env, folder, MDB_RDONLY | MDB_NOLOCK, 0) == 0 && mdb_txn_begin(env, NULL, MDB_RDONLY, &txn) == 0
	    && mdb_dbi_open(txn, name, 0, &dbi) == 0 && mdb_get(txn, dbi, &k, &v) == 0 && v.mv_size == len;
	if (found)
		memcpy(value, v.mv_data, len);
	if (txn != NULL)
		mdb_txn_abort(txn);
	mdb_env_close(env);
	return found;
}

/* --- saving */

/* Earlier releases made a lock.mdb. */
static void
remove_files(int dir)
{
	unlinkat(dir, ST_FILE_IMAGE_CHECKSUM, 0);
	unlinkat(dir, ST_FILE_IMAGE, 0);
	unlinkat(dir, "lock.mdb", 0);
}

static int
create(int dir, const char *name)
{
	return openat(dir, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
}

/* Closes a created file. rc: the result of writing it. */
static int
finish(int fd, int rc)
{
	if (rc == 0 && fsync(fd) != 0)
		rc = errno;
	close(fd);
	return rc;
}

static int
write_files(int dir, int memory_fd, size_t txn)
{
	char line[LINE_BYTES], marker[MARKER_BYTES];
	struct stat st;
	uint32_t crc;
	int fd;

	if (fstat(memory_fd, &st) != 0 || (fd = create(dir, ST_FILE_IMAGE)) < 0)
		return errno;
	int rc = finish(fd, copy(memory_fd, fd, st.st_size, &crc));
	if (rc != 0)
		return rc;
	snprintf(line, sizeof line, "size %lld txn %zu\n", (long long)st.st_size, txn);
	size_t len = format_marker(marker, line, crc);
	if ((fd = create(dir, ST_FILE_IMAGE_CHECKSUM)) < 0)
		return errno;
	rc = finish(fd, write_all(fd, marker, len, 0));
	return rc == 0 && fsync(dir) != 0 ? errno : rc;
}

int
st_table_file_save(const char *folder, int memory_fd, size_t txn)
{
	(void)mkdir(folder, 0755); /* it may have been removed while the node ran */
	int dir = open_folder(folder);

	if (dir < 0)
		return errno;
	remove_files(dir);
	int rc = write_files(dir, memory_fd, txn);
	if (rc != 0) /* the partial copy may hold the disk's last free blocks */
		remove_files(dir);
	close(dir);
	return rc;
}

int
st_table_file_unmark(const char *folder)
{
	int dir = open_folder(folder);

	if (dir < 0)
		return errno == ENOENT ? 0 : errno;
	int rc = (unlinkat(dir, ST_FILE_IMAGE_CHECKSUM, 0) != 0 && errno != ENOENT) || fsync(dir) != 0 ? errno : 0;
	close(dir);
	return rc;
}
