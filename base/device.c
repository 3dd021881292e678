/* device.c - see device.h. */
#include "base/device.h"
#include "base/mem.h"
#include "base/say.h"

/* A direct write evicts every folio that it touches. A chunk covers the largest folio, so that the data of all
 * evicted pages has been read before. */
enum { CHUNK = 2 << 20 };

static uint32_t
chunk_len(uint64_t pos, uint64_t end)
{
	uint64_t left = CHUNK - pos % CHUNK;

	return (uint32_t)(end - pos < left ? end - pos : left);
}

static enum rk_err
read_device(struct rk_file *f, uint64_t pos, void *to, uint32_t len)
{
	const struct rk_world *w = f->env->world;

	return (w->job_read_device != NULL ? w->job_read_device : w->job_read)(f, pos, to, len);
}

static enum rk_err
write_device(struct rk_file *f, uint64_t pos, const void *from, uint32_t len)
{
	const struct rk_world *w = f->env->world;

	return (w->file_write_device != NULL ? w->file_write_device : w->file_write)(f, pos, from, len);
}

bool
rk_file_take_error(struct rk_file *f)
{
	return f->env->world->file_take_error != NULL && f->env->world->file_take_error(f);
}

enum rk_err
rk_job_verify(struct rk_file *f, uint64_t pos, uint64_t len)
{
	size_t room = len < CHUNK ? (size_t)len : CHUNK;
	uint8_t *device = rk_mem_try(2 * room + 1);
	enum rk_err err = device == NULL ? RK_NO_MEMORY : RK_OK;

	for (uint64_t end = pos + len, n; err == RK_OK && pos < end; pos += n) {
		n = chunk_len(pos, end);
		err = rk_job_read(f, pos, device + room, (uint32_t)n);
		if (err == RK_OK)
			err = read_device(f, pos, device, (uint32_t)n);
		if (err == RK_OK && memcmp(device, device + room, n) != 0)
			err = RK_CORRUPT_MESSAGE;
	}
	rk_mem_put(device);
	return err;
}

/* A block of zeros that was never written reads back correctly. It is rewritten all the same if it is the file's last:
 * XFS has not recorded the file's size then, and ext4 would lose what is appended to that block. */
static bool
ends_in_zero_block(const uint8_t *bytes, uint32_t len)
{
	uint32_t from = (len - 1) / RK_BLOCK * RK_BLOCK;

	return bytes[from] == 0 && memcmp(bytes + from, bytes + from + 1, len - from - 1) == 0;
}

static enum rk_err
repair_blocks(struct rk_file *f, uint64_t pos, uint64_t end, bool *differed)
{
	size_t room = end - pos < CHUNK ? (size_t)(end - pos) : CHUNK;
	uint8_t *cached = rk_mem_grow(NULL, 2 * room + 1), *device = cached + room;
	enum rk_err err = RK_OK;
	bool written = false;

	rk_assert(pos % RK_BLOCK == 0 && pos < end);
	for (uint32_t n; err == RK_OK && pos < end; pos += n) {
		n = chunk_len(pos, end);
		if ((err = rk_file_read(f, pos, cached, n)) != RK_OK)
			break;
		bool unread = read_device(f, pos, device, n) != RK_OK, differs = !unread && memcmp(cached, device, n) != 0;
		*differed |= differs;
		if (unread || differs || (pos + n == end && ends_in_zero_block(cached, n))) {
			err = write_device(f, pos, cached, n);
			written = true;
		}
	}
	rk_mem_put(cached);
	return err == RK_OK && written ? rk_file_sync_wait(f) : err;
}

enum rk_err
rk_file_repair(struct rk_file *f, uint64_t pos, uint64_t len, bool *differed)
{
	uint64_t size = 0, end = (pos + len + RK_BLOCK - 1) / RK_BLOCK * RK_BLOCK;

	if (len == 0)
		return RK_OK;
	enum rk_err err = rk_file_size(f, &size);
	if (err == RK_OK)
		err = pos + len > size ? RK_NOT_FOUND : rk_file_pin(f);
	if (err != RK_OK)
		return err;
	err = repair_blocks(f, pos / RK_BLOCK * RK_BLOCK, end < size ? end : size, differed);
	rk_file_unpin(f);
	return err;
}

enum rk_err
rk_path_repair(struct rk_env *env, const char *path)
{
	bool differed = false;
	struct rk_file *f;
	uint64_t size = 0;
	enum rk_err err = rk_file_open(env, path, RK_OPEN_WRITE, &f);

	if (err != RK_OK)
		return err == RK_NOT_FOUND ? RK_OK : err;
	(void)rk_file_take_error(f);
	err = rk_file_size(f, &size);
	if (err == RK_OK)
		err = rk_file_repair(f, 0, size, &differed);
	rk_file_drop(f);
	if (err == RK_OK && differed)
		rk_say(RK_WARN, "%s: an earlier write had not reached the disk and was repeated. Check the disk.", path);
	return err;
}
