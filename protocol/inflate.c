/* inflate.c - Kafka's four compressions, through their libraries; the one file here that calls them,
 * and so the one that tools/pure excuses.
 *
 *	gzip    members (RFC 1952), one behind the other
 *	snappy  as the Java library frames it: 82 'S' 'N' 'A' 'P' 'P' 'Y' 00 | version i32 | lowest
 *	        version i32 | then i32 length and a raw block, again and again; or one raw block and
 *	        nothing else, as librdkafka and others write it
 *	lz4     frames; written with independent blocks of 64 KiB (4 MiB if wide), no checksums, no size
 *	zstd    frames; a window past 128 MiB is refused, as Kafka's own reader refuses it
 *
 * What Kafka's readers overlook is overlooked here, too: bytes behind a gzip member or an lz4 frame that begin no
 * other, fewer than four behind snappy's blocks, and the versions that snappy's head tells.
 *
 * The output is one buffer in the arena, which grows or is emptied into a sink. The libraries' own memory is charged to
 * the arena's budget while they run: through allocator callbacks for gzip and zstd compression, and otherwise as an
 * upper bound. zstd decompresses straight into the output, so it needs no window, whatever a frame declares. Only a
 * stream that is longer than its window gets one.
 *
 * Decompression contexts are cached for all threads. No result or charge depends on what the cache holds. */
#define ZSTD_STATIC_LINKING_ONLY
#include <lz4frame.h>
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>
#include "base/budget.h"
#include "base/mem.h"
#include "protocol/recompress.h"
#include "protocol/scan.h"

enum {
	PIECE = 128 << 10, /* of input, between two looks at a compression's stop flag */
	SNAPPY_BLOCK = 32768, SNAPPY_HEAD = 16, SNAPPY_RATIO = 22, SNAPPY_MEMORY = 128 << 10,
	LZ4_KAFKA_DEFAULT = 9, LZ4_FIRST_SLOW = 3, LZ4_FAST_MEMORY = 32 << 10, LZ4_SLOW_MEMORY = 272 << 10,
	/* These bound a zstd compressor to about 21 MiB. No level asks for more with an input of up to 1 MiB. */
	ZSTD_WINDOW_LOG_MAX = 22, ZSTD_TABLE_LOG_MAX = 21,
	LZ4_WIDE_BLOCK = 4 << 20, ZSTD_WIDE_WINDOW_LOG = 27,
	GUNZIP_MEMORY = 40 << 10,
	ZSTD_ONE_PASS_BYTES = 2 << 20, /* a stream of this size is not worth a window */
	CACHE_SLOTS = 8,               /* for each codec */
	LZ4_CACHED_BYTES = 1 << 20,    /* after more output, a context may have too much resident memory to keep */
};

/* One run of a codec. */
struct run {
	struct rk_arena *arena;
	uint8_t *at; /* the output */
	size_t len, cap, max; /* max falls by what the sink has consumed */
	const struct kp_sink *sink;
	size_t charged; /* for the library */
	const bool *stop;
	bool wide; /* compression looks for matches as far back as the format allows */
};

/* False: the budget refuses it, and the arena says so. */
static bool
charge(struct run *r, size_t bytes)
{
	struct rk_arena *a = r->arena;

	if (a->budget == NULL)
		return true;
	if (a->exempt) {
		rk_budget_add_shared(a->budget, (int64_t)bytes);
	} else if (!rk_budget_take(a->budget, bytes, r->charged + bytes)) {
		a->over = a->refused = true;
		return false;
	}
	r->charged += bytes;
	return true;
}

static void *
library_alloc(void *run, size_t bytes)
{
	return charge(run, bytes) ? rk_mem_try(bytes) : NULL;
}

static void *
zlib_alloc(void *run, unsigned count, unsigned each)
{
	return library_alloc(run, (size_t)count * each);
}

static void
library_free(void *run, void *p)
{
	(void)run;
	rk_mem_put(p);
}

static enum rk_err
resize(struct run *r, size_t cap)
{
	r->at = rk_arena_resize(r->arena, r->at, r->cap, r->len, cap);
	r->cap = cap;
	return r->at == NULL ? RK_NO_MEMORY : RK_OK;
}

static enum rk_err
flush(struct run *r)
{
	size_t len = r->len;

	if (len > r->max)
		return RK_MESSAGE_TOO_LARGE;
	r->max -= len;
	r->len = 0;
	return len == 0 || r->sink->consume(r->sink->arg, r->at, len) ? RK_OK : RK_INVALID_RECORD;
}

/* Makes room for n more bytes of output. The last ones may lie above max. */
static enum rk_err
reserve(struct run *r, size_t n)
{
	if (r->len > r->max)
		return RK_MESSAGE_TOO_LARGE;
	if (r->stop != NULL && __atomic_load_n(r->stop, __ATOMIC_RELAXED))
		return RK_REQUEST_TIMED_OUT;
	enum rk_err e = r->sink != NULL ? flush(r) : RK_OK;
	if (e != RK_OK || (r->at != NULL && r->cap - r->len >= n))
		return e;
	return resize(r, rk_max(rk_min(rk_arena_next_size(r->cap), r->max + 1), r->len + n));
}

static enum rk_err
finish(struct run *r, enum rk_err e, struct rk_str *out)
{
	if (r->charged > 0)
		rk_budget_add_shared(r->arena->budget, -(int64_t)r->charged);
	if (e == RK_OK && r->len > r->max)
		e = RK_MESSAGE_TOO_LARGE;
	if (e == RK_OK && r->len > 0)
		e = resize(r, r->len);
	*out = e != RK_OK ? RK_STR_NULL : (struct rk_str){ r->len > 0 ? (const char *)r->at : "", (int32_t)r->len };
	return e;
}

static enum rk_err
copy(struct run *r, const uint8_t *p, size_t len)
{
	enum rk_err e = len > r->max ? RK_MESSAGE_TOO_LARGE : len == 0 ? RK_OK : reserve(r, len);

	if (e == RK_OK && len > 0)
		memcpy(r->at, p, r->len = len);
	return e;
}

/* --- decompression */

static void *cache[KP_CODECS][CACHE_SLOTS];

/* NULL: there is none. */
static void *
take_context(enum kp_codec codec)
{
	void *context = NULL;

	for (int i = 0; i < CACHE_SLOTS && context == NULL; i++)
		context = __atomic_exchange_n(&cache[codec][i], NULL, __ATOMIC_ACQUIRE);
	return context;
}

/* False: the cache is full. */
static bool
keep_context(enum kp_codec codec, void *context)
{
	for (int i = 0; i < CACHE_SLOTS; i++) {
		void *empty = NULL;
		if (__atomic_compare_exchange_n(&cache[codec][i], &empty, context, false, __ATOMIC_RELEASE, __ATOMIC_RELAXED))
			return true;
	}
	return false;
}

/* A first size for the output, where the format does not tell. */
static size_t
guess(const struct run *r, size_t len)
{
	return rk_min(r->sink != NULL ? PIECE : 4 * len + 1024, r->max + 1);
}

static z_stream *
gunzip_context(void)
{
	z_stream *z = take_context(KP_GZIP);

	if (z != NULL) {
		(void)inflateReset(z);
		return z;
	}
	z = rk_new(z_stream);
	if (inflateInit2(z, 15 + 16) == Z_OK)
		return z;
	rk_mem_put(z);
	return NULL;
}

static enum rk_err
gunzip(struct run *r, const uint8_t *p, size_t len)
{
	z_stream *z = charge(r, GUNZIP_MEMORY) ? gunzip_context() : NULL;
	int got = Z_OK;

	if (z == NULL)
		return RK_NO_MEMORY;
	z->next_in = (Bytef *)(uintptr_t)p;
	z->avail_in = (uInt)len;
	enum rk_err e = reserve(r, guess(r, len));
	while (e == RK_OK && !(got == Z_STREAM_END && (z->avail_in < 2 || z->next_in[0] != 0x1f || z->next_in[1] != 0x8b))
	    && (e = reserve(r, 1)) == RK_OK) {
		if (got == Z_STREAM_END)
			(void)inflateReset(z);
		z->next_out = r->at + r->len;
		z->avail_out = (uInt)(r->cap - r->len);
		got = inflate(z, Z_NO_FLUSH);
		r->len = r->cap - z->avail_out;
		if (got != Z_OK && got != Z_STREAM_END) /* Z_BUF_ERROR: the input ended too early */
			e = got == Z_MEM_ERROR ? RK_NO_MEMORY : RK_CORRUPT_MESSAGE;
	}
	if (!keep_context(KP_GZIP, z)) {
		(void)inflateEnd(z);
		rk_mem_put(z);
	}
	return e;
}

static enum rk_err
unsnappy_block(struct run *r, const uint8_t *p, size_t len)
{
	size_t n;

	if (snappy_uncompressed_length((const char *)p, len, &n) != SNAPPY_OK || n > len * SNAPPY_RATIO + 65536)
		return RK_CORRUPT_MESSAGE;
	enum rk_err e = n > r->max - r->len ? RK_MESSAGE_TOO_LARGE : reserve(r, n + 1);
	if (e != RK_OK)
		return e;
	if (snappy_uncompress((const char *)p, len, (char *)r->at + r->len, &n) != SNAPPY_OK)
		return RK_CORRUPT_MESSAGE;
	r->len += n;
	return RK_OK;
}

static const uint8_t xerial[SNAPPY_HEAD] = { 0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0, 0, 0, 0, 1, 0, 0, 0, 1 };

static enum rk_err
unsnappy(struct run *r, const uint8_t *p, size_t len)
{
	const uint8_t *end = p + len;
	enum rk_err e = RK_OK;

	if (len < SNAPPY_HEAD || memcmp(p, xerial, 8) != 0)
		return unsnappy_block(r, p, len);
	while (e == RK_OK && end - p >= 4) {
		if (end - p >= SNAPPY_HEAD && memcmp(p, xerial, 8) == 0) {
			p += SNAPPY_HEAD; /* streams may stand one behind the other */
			continue;
		}
		if (rk_get32(p) > (uint64_t)(end - p - 4))
			return RK_CORRUPT_MESSAGE;
		e = unsnappy_block(r, p + 4, rk_get32(p));
		p += 4 + rk_get32(p);
	}
	return e;
}

/* The decompressor keeps two blocks of the largest size that a frame has declared, and a dictionary. */
static bool
charge_lz4_frame(struct run *r, const uint8_t *p, size_t len)
{
	size_t block = (size_t)1 << (8 + 2 * (len < 6 ? 0 : p[5] >> 4 & 7)), need = 2 * block + (132 << 10);

	return need <= r->charged || charge(r, need - r->charged);
}

static enum rk_err
unlz4(struct run *r, const uint8_t *p, size_t len)
{
	static const uint8_t magic[] = { 4, 0x22, 0x4d, 0x18 };
	size_t more = 1, total = 0;

	if (!charge_lz4_frame(r, p, len))
		return RK_NO_MEMORY;
	LZ4F_dctx *z = take_context(KP_LZ4);
	if (z == NULL && LZ4F_isError(LZ4F_createDecompressionContext(&z, LZ4F_VERSION)))
		return RK_NO_MEMORY;
	enum rk_err e = reserve(r, guess(r, len));
	while (e == RK_OK && (more != 0 || (len >= sizeof magic && memcmp(p, magic, sizeof magic) == 0))) {
		if ((e = more != 0 || charge_lz4_frame(r, p, len) ? reserve(r, 1) : RK_NO_MEMORY) != RK_OK)
			break;
		size_t out = r->cap - r->len, in = len;
		more = LZ4F_decompress(z, r->at + r->len, &out, p, &in, NULL);
		if (LZ4F_isError(more) || (in == 0 && out == 0 && more != 0))
			e = RK_CORRUPT_MESSAGE;
		r->len += out;
		total += out;
		p += in;
		len -= in;
	}
	if (e != RK_OK || total > LZ4_CACHED_BYTES || !keep_context(KP_LZ4, z)) /* only a frame's end resets it fully */
		(void)LZ4F_freeDecompressionContext(z);
	return e;
}

/* The largest window that any of the frames declares. */
static size_t
zstd_window(const uint8_t *p, size_t len)
{
	ZSTD_frameHeader header;
	size_t window = 0;

	for (size_t n; len > 0 && ZSTD_getFrameHeader(&header, p, len) == 0; p += n, len -= n) {
		window = rk_max(window, header.windowSize);
		if (ZSTD_isError(n = ZSTD_findFrameCompressedSize(p, len)))
			break;
	}
	return window;
}

/* The context is not cached, because it keeps its window. */
static enum rk_err
unzstd_windowed(struct run *r, const uint8_t *p, size_t len, size_t window)
{
	ZSTD_DCtx *z = resize(r, PIECE) == RK_OK && charge(r, ZSTD_estimateDStreamSize(window)) ? ZSTD_createDCtx() : NULL;
	ZSTD_inBuffer in = { p, len, 0 };
	enum rk_err e = z == NULL ? RK_NO_MEMORY : RK_OK;

	for (size_t more = 1; e == RK_OK && (more != 0 || in.pos < len) && (e = reserve(r, 1)) == RK_OK;) {
		ZSTD_outBuffer out = { r->at, r->cap, 0 };
		more = ZSTD_decompressStream(z, &out, &in);
		r->len = out.pos;
		if (ZSTD_isError(more) || (more != 0 && in.pos == len && out.pos == 0))
			e = RK_CORRUPT_MESSAGE;
	}
	(void)ZSTD_freeDCtx(z);
	return e;
}

/* Frames need not declare their size, and the bound from their block count can be far too high. So an attempt that runs
 * out of room starts again with four times as much. */
static enum rk_err
unzstd_whole(struct run *r, const uint8_t *p, size_t len, size_t max)
{
	uint64_t bound = ZSTD_decompressBound(p, len);
	size_t most = bound < max ? (size_t)bound : max, cap = rk_min(most, 32 * len + PIECE), n = 0;
	enum rk_err e = RK_OK;

	if (!charge(r, ZSTD_estimateDCtxSize()))
		return RK_NO_MEMORY;
	ZSTD_DCtx *z = take_context(KP_ZSTD);
	if (z == NULL && (z = ZSTD_createDCtx()) == NULL)
		return RK_NO_MEMORY;
	while (e == RK_OK && (e = resize(r, cap + 1)) == RK_OK
	    && ZSTD_isError(n = ZSTD_decompressDCtx(z, r->at, cap, p, len))) {
		if (ZSTD_getErrorCode(n) != ZSTD_error_dstSize_tooSmall || cap == bound)
			e = RK_CORRUPT_MESSAGE;
		else if (cap == most)
			e = RK_MESSAGE_TOO_LARGE;
		cap = rk_min(4 * cap, most);
	}
	r->len = e == RK_OK ? n : 0;
	if (!keep_context(KP_ZSTD, z))
		(void)ZSTD_freeDCtx(z);
	return e;
}

static enum rk_err
unzstd(struct run *r, const uint8_t *p, size_t len)
{
	if (kp_frames_check(KP_ZSTD, p, len) == RK_CORRUPT_MESSAGE)
		return RK_CORRUPT_MESSAGE;
	size_t window = r->sink == NULL ? r->max : (size_t)rk_max(zstd_window(p, len), ZSTD_ONE_PASS_BYTES);
	enum rk_err e = unzstd_whole(r, p, len, rk_min(window, r->max));

	return e == RK_MESSAGE_TOO_LARGE && window < r->max ? unzstd_windowed(r, p, len, window) : e;
}

static enum rk_err
decompress(struct run *r, enum kp_codec codec, const void *p, size_t len)
{
	if (len > INT32_MAX || (len == 0 && codec != KP_NONE))
		return RK_CORRUPT_MESSAGE;
	switch (codec) {
	case KP_NONE: return copy(r, p, len);
	case KP_GZIP: return gunzip(r, p, len);
	case KP_SNAPPY: return unsnappy(r, p, len);
	case KP_LZ4: return unlz4(r, p, len);
	case KP_ZSTD: return unzstd(r, p, len);
	case KP_CODECS: break;
	}
	return RK_CORRUPT_MESSAGE;
}

enum rk_err
kp_inflate_all(enum kp_codec codec, const void *p, size_t len, uint64_t max, struct rk_arena *a, struct rk_str *plain)
{
	struct run r = { .arena = a, .max = max < INT32_MAX ? (size_t)max : INT32_MAX };

	return finish(&r, decompress(&r, codec, p, len), plain);
}

enum rk_err
kp_inflate_stream(enum kp_codec codec, const void *p, size_t len, int32_t max, struct rk_arena *a,
    const struct kp_sink *sink)
{
	struct run r = { .arena = a, .max = (size_t)max, .sink = sink, .stop = sink->stop };
	struct rk_str empty;

	rk_assert(max >= 0);
	enum rk_err e = decompress(&r, codec, p, len);
	return finish(&r, e == RK_OK ? flush(&r) : e, &empty);
}

/* --- compression, a piece at a time */

static enum rk_err
gzip(struct run *r, int level, const uint8_t *p, size_t len)
{
	z_stream z = { .next_in = (Bytef *)(uintptr_t)p, .zalloc = zlib_alloc, .zfree = library_free, .opaque = r };
	enum rk_err e = RK_OK;
	int got = Z_OK;

	if (deflateInit2(&z, level == INT_MIN ? Z_DEFAULT_COMPRESSION : level, Z_DEFLATED, 15 + 16, 8,
	    Z_DEFAULT_STRATEGY) != Z_OK)
		return RK_NO_MEMORY;
	while (got == Z_OK && (e = reserve(r, rk_min(len, PIECE) + 256)) == RK_OK) {
		size_t left = len - z.total_in;
		z.avail_in = (uInt)rk_min(left, PIECE);
		z.next_out = r->at + r->len;
		z.avail_out = (uInt)(r->cap - r->len);
		got = deflate(&z, left <= PIECE ? Z_FINISH : Z_NO_FLUSH);
		r->len = r->cap - z.avail_out;
	}
	(void)deflateEnd(&z);
	return e == RK_OK && got != Z_STREAM_END ? RK_NO_MEMORY : e;
}

static enum rk_err
snappy(struct run *r, const uint8_t *p, size_t len)
{
	enum rk_err e = charge(r, SNAPPY_MEMORY) ? reserve(r, SNAPPY_HEAD) : RK_NO_MEMORY;

	if (e == RK_OK)
		memcpy(r->at, xerial, r->len = SNAPPY_HEAD);
	for (size_t k; e == RK_OK && len > 0; p += k, len -= k) {
		k = rk_min(len, SNAPPY_BLOCK);
		size_t n = snappy_max_compressed_length(k);
		if ((e = reserve(r, 4 + n)) != RK_OK)
			break;
		if (snappy_compress((const char *)p, k, (char *)r->at + r->len + 4, &n) != SNAPPY_OK)
			return RK_NO_MEMORY;
		rk_put32(r->at + r->len, (uint32_t)n);
		r->len += 4 + n;
	}
	return e;
}

/* Kafka's default level means the fast compressor. */
static int
lz4_level(int level)
{
	return level == INT_MIN || level == LZ4_KAFKA_DEFAULT ? 0 : level;
}

static enum rk_err
lz4_wrote(struct run *r, size_t n)
{
	if (LZ4F_isError(n))
		return RK_NO_MEMORY;
	r->len += n;
	return RK_OK;
}

static enum rk_err
lz4(struct run *r, int level, const uint8_t *p, size_t len)
{
	LZ4F_preferences_t how = { .compressionLevel = r->wide ? LZ4_FIRST_SLOW : lz4_level(level), .autoFlush = 1,
		.frameInfo = { .blockSizeID = r->wide ? LZ4F_max4MB : LZ4F_max64KB, .blockMode = LZ4F_blockIndependent } };
	size_t piece = r->wide ? LZ4_WIDE_BLOCK : PIECE;
	size_t room = LZ4F_compressBound(rk_min(len, piece), &how) + LZ4F_HEADER_SIZE_MAX;
	LZ4F_cctx *z;

	if (!charge(r, how.compressionLevel < LZ4_FIRST_SLOW ? LZ4_FAST_MEMORY : LZ4_SLOW_MEMORY)
	    || LZ4F_isError(LZ4F_createCompressionContext(&z, LZ4F_VERSION)))
		return RK_NO_MEMORY;
	enum rk_err e = reserve(r, room);
	if (e == RK_OK)
		e = lz4_wrote(r, LZ4F_compressBegin(z, r->at, r->cap, &how));
	for (size_t k; e == RK_OK && len > 0; p += k, len -= k) {
		k = rk_min(len, piece);
		if ((e = reserve(r, LZ4F_compressBound(k, &how))) == RK_OK)
			e = lz4_wrote(r, LZ4F_compressUpdate(z, r->at + r->len, r->cap - r->len, p, k, NULL));
	}
	if (e == RK_OK && (e = reserve(r, LZ4F_compressBound(0, &how))) == RK_OK)
		e = lz4_wrote(r, LZ4F_compressEnd(z, r->at + r->len, r->cap - r->len, NULL));
	(void)LZ4F_freeCompressionContext(z);
	return e;
}

static enum rk_err
zstd(struct run *r, int level, const uint8_t *p, size_t len)
{
	ZSTD_CCtx *z = ZSTD_createCCtx_advanced((ZSTD_customMem){ library_alloc, library_free, r });
	ZSTD_inBuffer in = { p, 0, 0 };
	enum rk_err e = RK_OK;

	if (z == NULL)
		return RK_NO_MEMORY;
	level = level == INT_MIN ? ZSTD_CLEVEL_DEFAULT : level;
	ZSTD_compressionParameters wanted = ZSTD_getCParams(level, rk_max(len, 1), 0);
	(void)ZSTD_CCtx_setParameter(z, ZSTD_c_compressionLevel, level);
	(void)ZSTD_CCtx_setParameter(z, ZSTD_c_windowLog, (int)rk_min(wanted.windowLog, ZSTD_WINDOW_LOG_MAX));
	(void)ZSTD_CCtx_setParameter(z, ZSTD_c_chainLog, (int)rk_min(wanted.chainLog, ZSTD_TABLE_LOG_MAX));
	(void)ZSTD_CCtx_setParameter(z, ZSTD_c_hashLog, (int)rk_min(wanted.hashLog, ZSTD_TABLE_LOG_MAX));
	if (r->wide) { /* the input serves as the window, and is passed in one piece */
		(void)ZSTD_CCtx_setParameter(z, ZSTD_c_windowLog, ZSTD_WIDE_WINDOW_LOG);
		(void)ZSTD_CCtx_setParameter(z, ZSTD_c_enableLongDistanceMatching, 1);
		(void)ZSTD_CCtx_setParameter(z, ZSTD_c_stableInBuffer, 1);
	}
	(void)ZSTD_CCtx_setPledgedSrcSize(z, len);
	for (bool done = false; !done && e == RK_OK && (e = reserve(r, ZSTD_compressBound(rk_min(len, PIECE)))) == RK_OK;) {
		ZSTD_outBuffer out = { r->at, r->cap, r->len };
		in.size = rk_min(len, r->wide ? len : in.pos + PIECE);
		size_t left = ZSTD_compressStream2(z, &out, &in, in.size == len ? ZSTD_e_end : ZSTD_e_continue);
		r->len = out.pos;
		done = in.size == len && left == 0;
		e = ZSTD_isError(left) ? RK_NO_MEMORY : RK_OK;
	}
	(void)ZSTD_freeCCtx(z);
	return e;
}

enum rk_err
kp_deflate_within(const struct kp_deflation *how, const void *p, size_t len, struct rk_arena *a, struct rk_str *out)
{
	struct run r = { .arena = a, .max = (size_t)how->max, .stop = how->stop };
	enum rk_err e = RK_CORRUPT_MESSAGE;

	rk_assert(how->max >= 0);
	switch (how->codec) {
	case KP_NONE: e = copy(&r, p, len); break;
	case KP_GZIP: e = gzip(&r, how->level, p, len); break;
	case KP_SNAPPY: e = snappy(&r, p, len); break;
	case KP_LZ4: e = lz4(&r, how->level, p, len); break;
	case KP_ZSTD: e = zstd(&r, how->level, p, len); break;
	case KP_CODECS: break;
	}
	return finish(&r, e, out);
}

enum rk_err
kp_recompress(enum kp_codec codec, struct rk_str plain, int32_t wanted, int32_t max, struct rk_arena *a,
    struct rk_str *out)
{
	struct run r = { .arena = a, .max = (size_t)max, .wide = codec == KP_LZ4 || codec == KP_ZSTD };
	struct kp_deflation how = { .codec = codec, .level = INT_MIN, .max = r.wide ? (int32_t)rk_min(wanted, max) : max };
	enum rk_err e = kp_deflate_within(&how, plain.at, (size_t)plain.len, a, out);

	if (e != RK_MESSAGE_TOO_LARGE || !r.wide)
		return e;
	return finish(&r, (codec == KP_LZ4 ? lz4 : zstd)(&r, INT_MIN, (const uint8_t *)plain.at, (size_t)plain.len), out);
}

struct rk_str
kp_deflate(enum kp_codec codec, int level, const void *p, size_t len, struct rk_arena *a)
{
	struct kp_deflation how = { .codec = codec, .level = level, .max = INT32_MAX };
	struct rk_str out;

	return kp_deflate_within(&how, p, len, a, &out) == RK_OK ? out : RK_STR_NULL;
}

bool
kp_deflate_is_fast(enum kp_codec codec, int level)
{
	return codec == KP_ZSTD ? level <= ZSTD_CLEVEL_DEFAULT
	    : codec == KP_LZ4 ? lz4_level(level) < LZ4_FIRST_SLOW : codec != KP_GZIP;
}

const char *
kp_codec_name(enum kp_codec codec)
{
	static const char *const name[] = { "none", "gzip", "snappy", "lz4", "zstd" };

	return codec < KP_CODECS ? name[codec] : "unknown";
}
