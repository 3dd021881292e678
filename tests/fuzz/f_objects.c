/* f_objects.c - any bytes as a manifest, a list of chunk sizes, custom metadata, an S3 listing and credentials. */
#include "base/formats/base64.h"
#include "base/mem.h"
#include "src/host/objects/aws.h"
#include "storage/remote/chunks.h"
#include "storage/remote/op.h"
#include "tests/fuzz/fuzz.h"

static struct kp_epoch epoch = { 3, 10, 0 };
static const struct st_remote_segment sample = { .partition = { { "t", 1 }, { { 4 } }, 2 }, .id = { { 8 } },
	.start = 10, .end = 20, .epochs = { &epoch, 1, 0 } };

static struct st_manifest *
three_chunks(uint64_t mode, struct rk_arena *a)
{
	struct st_manifest *m = rk_arena_get(a, 2, sizeof *m);

	*m = (struct st_manifest){ .log_bytes = 250, .chunk_bytes = 100, .chunks = 3, .compressed = mode & 1,
		.encrypted = mode & 2, .envelope = { "k", .wrapped_len = 6 } };
	for (uint32_t i = 0; i < m->chunks; i++)
		m->chunk_end[i] = 40 * (i + 1);
	for (uint32_t i = 0; i < (mode >> 2) % 3; i++)
		m->damaged.at[m->damaged.count++] = (struct st_damaged_range){ 180 * i, 70, 5 * i, 5 * i + 2, 7 };
	return m;
}

static void
check_chunks(const struct st_manifest *m)
{
	for (uint32_t i = 0; m != NULL && i < m->chunks; i++)
		rk_assert(st_chunk_plain(m, i) > 0 && st_chunk_stored(m, i) - 1 < st_chunk_stored_max(m));
}

/* The cache divides a segment at these ranges. */
static void
check_damage(const struct st_manifest *m)
{
	for (uint32_t i = 0; m != NULL && i < m->damaged.count; i++) {
		const struct st_damaged_range *d = &m->damaged.at[i];
		rk_assert(i < ST_DAMAGED_RANGES_MAX);
		rk_assert(d->len > 0 && (uint64_t)d->pos + d->len <= m->log_bytes && d->first <= d->end);
		rk_assert(i == 0 || (d->pos >= d[-1].pos + d[-1].len && d->first >= d[-1].end));
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct rk_str text = { (const char *)p, (int32_t)n };
	struct rk_object_request q = { .key = "a" };
	struct st_remote_segment s;
	struct host_aws_keys k;
	struct rk_arena a;
	char key[ST_REMOTE_KEY];
	const char *why;

	rk_arena_init(&a, 1 << 30);
	struct st_manifest *m = st_manifest_read(text, &a, n % 2 ? &s : NULL, &why);
	check_chunks(m);
	check_damage(m);
	rk_mem_put(m);
	m = three_chunks(1, &a);
	if (st_chunk_sizes_read(m, rk_base64(kp_deflate(KP_ZSTD, 1, p, n < 32 ? n : 32, &a), &a), &a))
		check_chunks(m);
	s = sample;
	s.custom = text;
	st_remote_key(&(struct st_remote){ .options.prefix = "" }, &s, ST_OBJECT_LOG, key);
	rk_assert(strcmp(key + strlen(key) - 4, ".log") == 0);
	if (host_aws_listing(host_xml_read(text, &a), &q, &a) && host_aws_ascending(&q))
		for (uint32_t i = 0; i < q.count; i++)
			rk_assert(q.entry[i].key[0] == 'a' && (i == 0 || strcmp(q.entry[i - 1].key, q.entry[i].key) < 0));
	struct host_aws_profile profile = { 0 };
	host_aws_profile_add(&profile, text, n % 2, "p", &a);
	for (int i = 0; i < HOST_PROFILE_KEYS; i++)
		rk_assert(profile.value[i] == NULL || (profile.exists && strchr(profile.value[i], '\n') == NULL));
	if (host_aws_keys_of_xml(&k, text, &a) || host_aws_keys_of_json(&k, text, &a)
	    || host_aws_keys_of_properties(&k, text, &a))
		rk_assert(strpbrk(k.id, "\r\n") == NULL && strpbrk(k.token, "\r\n") == NULL);
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
#define ITEM(k) "<Contents><Key>" k "</Key><LastModified>2026-01-01T00:00:01Z</LastModified><Size>7</Size></Contents>"
	struct rk_arena a;

	rk_arena_init(&a, 1 << 20);
	const struct rk_str manifest = st_manifest_write(three_chunks(fuzz_draw(&seed), &a), &sample, &a);
	const struct rk_str all[] = { manifest, manifest, manifest, rk_lit("\0\0\0\3\0\0\0\7\1\0\5\0\0\0\4"),
		rk_lit("\3\0\1\4\1\5\5old/\2\2\2x"),
		rk_lit("<?xml version='1.0'?><ListBucketResult><IsTruncated>true</IsTruncated><EncodingType>url</EncodingType>"
		    ITEM("a&amp;&#x41;") ITEM("ab%2F+") "</ListBucketResult>"),
		rk_lit("<r><AccessKeyId>a</AccessKeyId><SecretAccessKey>b</SecretAccessKey><SessionToken>&#65;</SessionToken></r>"),
		rk_lit("{\"AccessKeyId\":\"a\",\"SecretAccessKey\":\"b\",\"Token\":\"c\",\"Expiration\":\"2026-01-01T00:00:01Z\"}"),
		rk_lit("[profile p] ;c\nrole_arn = r #c\ns3 =\n region=a\n[default]\nregion=b"),
		rk_lit("[p]\naws_access_key_id = a\naws_secret_access_key=b\naws.access.key.id=a\naws.secret.access.key=b") };
	struct rk_str one = all[fuzz_draw(&seed) % rk_countof(all)];
	rk_assert((size_t)one.len <= size);
	memcpy(to, one.at, (size_t)one.len);
	rk_arena_free(&a);
	return (size_t)one.len;
}
