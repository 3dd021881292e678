/* takeover_files.c - read-only access to the partition folders that Apache Kafka wrote. See takeover.h. */
#include "src/node/quorum/takeover.h"
#include "storage/file.tbl"
#include "storage/log/index.h"
#include "storage/text.h"

bool
node_takeover_partition(const char *name)
{
	const char *dash = strrchr(name, '-');
	int64_t index;

	return dash != NULL && rk_str_int(rk_str_of(dash + 1), &index) && strcmp(name, "__cluster_metadata-0") != 0;
}

bool
node_takeover_segment(const char *name, int64_t *base)
{
	const char *suffix = st_text_offset_name(name, base);

	return suffix != NULL && strcmp(suffix, ST_FILE_SEGMENT) == 0;
}

struct rk_file *
node_takeover_open(struct rk_env *env, const char *folder, int64_t base, const char *suffix, uint64_t *size)
{
	char path[PATH_MAX];
	struct rk_file *f;

	if ((size_t)snprintf(path, sizeof path, "%s/%020" PRId64 "%s", folder, base, suffix) >= sizeof path
	    || rk_file_open(env, path, RK_OPEN_READ, &f) != RK_OK)
		return NULL;
	if (rk_file_size(f, size) == RK_OK)
		return f;
	rk_file_drop(f);
	return NULL;
}

/* st_index cannot do this: it opens the file for writing, and after a crash Kafka's index ends in zeros. */
uint32_t
node_takeover_position(struct rk_env *env, const char *folder, int64_t base, int64_t offset)
{
	uint8_t entry[ST_OFFSETS];
	uint64_t size;
	uint32_t pos = 0;
	struct rk_file *index = node_takeover_open(env, folder, base, ST_FILE_OFFSET_INDEX, &size);

	if (index == NULL)
		return 0;
	for (uint64_t low = 0, high = size / sizeof entry, at = high - 1; low < high; at = low + (high - low) / 2) {
		if (rk_file_read(index, at * sizeof entry, entry, sizeof entry) != RK_OK)
			break;
		if (rk_get32(entry + 4) == 0 || rk_get32(entry) >= offset - base) {
			high = at;
		} else {
			pos = rk_get32(entry + 4);
			low = at + 1;
		}
	}
	rk_file_drop(index);
	return pos;
}
