/* folder.c - see folder.h. */
#include "tests/fuzz/folder.h"
#include "protocol/batch.h"

enum { HEAD = 3 };

size_t
fuzz_pack(uint8_t *to, size_t room, uint8_t which, struct rk_str file)
{
	if (HEAD + (size_t)file.len > room)
		return 0;
	to[0] = which;
	rk_put16(to + 1, (uint16_t)file.len);
	memcpy(to + HEAD, file.at, (size_t)file.len);
	return HEAD + (size_t)file.len;
}

static void
seal_all(uint8_t *p, size_t n)
{
	while (n >= KP_BATCH_HEAD) {
		int64_t len = kp_batch_bytes(p);
		if (len < KP_BATCH_HEAD || len > (int64_t)n)
			return;
		rk_put32(p + 17, rk_crc32c(0, p + 21, (size_t)len - 21));
		p += len;
		n -= (size_t)len;
	}
}

void
fuzz_unpack(struct rk_env *env, const char *root, const char *const names[], uint32_t count, uint32_t sealed,
    const uint8_t *p, size_t n)
{
	static uint8_t copy[UINT16_MAX];
	char path[PATH_MAX];
	struct rk_file *f;

	while (n >= HEAD) {
		size_t len = rk_get16(p + 1) < n - HEAD ? rk_get16(p + 1) : n - HEAD;
		memcpy(copy, p + HEAD, len);
		if (p[0] % count < sealed)
			seal_all(copy, len);
		snprintf(path, sizeof path, "%s%s", root, names[p[0] % count]);
		rk_assert(rk_file_open(env, path, RK_OPEN_CREATE, &f) == RK_OK);
		rk_assert(rk_file_write(f, 0, copy, (uint32_t)len) == RK_OK);
		rk_file_drop(f);
		p += HEAD + len;
		n -= HEAD + len;
	}
}
