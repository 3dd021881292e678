/* records.h - batches of records, the requests that carry them, and how long they took. */
#ifndef TESTS_BENCH_RECORDS_H
#define TESTS_BENCH_RECORDS_H
#include "tests/bench/wire.h"

enum { HEAD = 61, SAMPLES = 1 << 21 };
static uint32_t *sample, samples;

static inline uint32_t
varint(uint8_t *to, int64_t v)
{
	uint64_t z = (uint64_t)v << 1 ^ (uint64_t)(v >> 63);
	uint32_t n = 0;
	for (; z >= 128; z >>= 7)
		to[n++] = (uint8_t)(z | 128);
	to[n++] = (uint8_t)z;
	return n;
}

/* Writes a record up to its value, and returns that length. The value and a zero byte must follow. */
static inline size_t
begin_record(uint8_t *to, int index, size_t value_len)
{
	uint8_t fields[16] = { 0 }; /* attributes and timestamp delta */
	uint32_t n = 2;

	n += varint(fields + n, index);
	n += varint(fields + n, -1);
	n += varint(fields + n, (int64_t)value_len);
	uint32_t prefix = varint(to, (int64_t)(n + value_len + 1));
	memcpy(to + prefix, fields, n);
	return prefix + n;
}

/* Writes the header of a batch whose records are in place. Without idempotence, producer_id and sequence are -1. */
static inline void
seal_batch(uint8_t *b, size_t size, int count, int64_t producer_id, int32_t sequence)
{
	uint64_t ms = (uint64_t)time(NULL) * 1000;

	memset(b, 0, HEAD);
	rk_put32(b + 8, (uint32_t)(size - 12));
	b[16] = 2;
	rk_put32(b + 23, (uint32_t)(count - 1));
	rk_put64(b + 27, ms);
	rk_put64(b + 35, ms);
	rk_put64(b + 43, (uint64_t)producer_id);
	rk_put16(b + 51, producer_id < 0 ? 0xffff : 0);
	rk_put32(b + 53, (uint32_t)sequence);
	rk_put32(b + 57, (uint32_t)count);
	rk_put32(b + 17, rk_crc32c(0, b + 21, size - 21));
}

/* A batch of records of that size, about bytes long in all; the caller may change it and reseal. */
static inline size_t
make_batch(uint8_t *b, size_t bytes, size_t record)
{
	size_t at = HEAD;
	int count = 0;
	do {
		at += begin_record(b + at, count, record);
		for (size_t i = 0; i < record; i++)
			b[at + i] = (uint8_t)(i * 31 + (size_t)count * 7 + (i >> 5) * 131);
		at += record;
		b[at++] = 0;
		count++;
	} while (at + record + 16 < bytes);
	seal_batch(b, at, count, -1, -1);
	return at;
}

static inline uint8_t *
make_produce(const char *topic, int part, int acks, const uint8_t *batch, size_t n, size_t *size)
{
	buf = malloc(n + 400);
	head(0, 7);
	p16(-1);
	p16(acks);
	p32(30000);
	p32(1);
	ps(topic);
	p32(1);
	p32(part);
	p32((int64_t)n);
	memcpy(buf + len, batch, n);
	len += n;
	end();
	*size = len;
	return buf;
}

static inline size_t
make_fetch(const char *topic, int part, int64_t offset, int wait_ms, int max_bytes)
{
	head(1, 11);
	p32(-1);
	p32(wait_ms);
	p32(1);
	p32(52428800);
	p8(0);
	p32(0);
	p32(-1);
	p32(1);
	ps(topic);
	p32(1);
	p32(part);
	p32(-1);
	p64(offset);
	p64(-1);
	p32(max_bytes);
	p32(0);
	ps("");
	end();
	return len;
}

static inline int
by_value(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
	return (x > y) - (x < y);
}

static inline uint32_t
percentile(double p)
{
	return samples == 0 ? 0 : sample[(uint32_t)(p * (samples - 1))];
}

static inline void
took(int64_t us)
{
	if (samples < SAMPLES)
		sample[samples++] = us > UINT32_MAX ? UINT32_MAX : (uint32_t)us;
}

#endif
