/* manifest.c - see manifest.h. */
#include "storage/remote/manifest.h"
#include "base/formats/base64.h"
#include "base/formats/json.h"
#include "base/mem.h"
#include "storage/remote/chunks.h"

#define CRC_MEMBER "\"manifestCrc32c\":" /* the last one: the CRC-32C of the text before its name */

static const char *const index_name[ST_INDEXES] = { "offset", "timestamp", "producerSnapshot", "leaderEpoch",
	"transaction" };

/* Up to the manifest's own checksum. */
static void
write_description(struct rk_out *out, const struct st_manifest *m, const struct st_remote_segment *s)
{
	char topic_id[RK_UUID_TEXT], id[RK_UUID_TEXT];

	rk_out_print(out, "{\"remoteLogSegmentId\":{\"topicIdPartition\":{\"topicId\":\"%s\",\"topicPartition\":{\"topic\":"
	    "\"%.*s\",\"partition\":%d}},\"id\":\"%s\"},", rk_uuid_text(s->partition.topic_id, topic_id),
	    s->partition.topic.len, s->partition.topic.at, s->partition.index, rk_uuid_text(s->id, id));
	rk_out_print(out, "\"startOffset\":%" PRId64 ",\"endOffset\":%" PRId64 ",\"maxTimestampMs\":%" PRId64 ",\"brokerId\":"
	    "%d,\"eventTimestampMs\":%" PRId64 ",\"segmentLeaderEpochs\":{", s->start, s->end - 1, s->max_ms, s->broker,
	    s->event_ms);
	for (uint32_t i = 0; i < s->epochs.count; i++)
		rk_out_print(out, "%s\"%d\":%" PRId64, i == 0 ? "" : ",", s->epochs.at[i].epoch, s->epochs.at[i].start);
	rk_out_print(out, "},\"txnIdxEmpty\":%s,\"rookery\":{\"contiguous\":%s,\"crc32c\":{", s->txn_empty ? "true" : "false",
	    m->contiguous ? "true" : "false");
	for (int i = 0; i < ST_INDEXES; i++)
		rk_out_print(out, "%s\"%s\":%u", i == 0 ? "" : ",", index_name[i], m->index[i].crc32c);
	rk_out_print(out, "},\"logVersion\":%u,\"logStartOffset\":%" PRId64 ",", m->log_version, s->log_start);
	for (uint32_t i = 0; i < m->damaged.count; i++) {
		const struct st_damaged_range *d = &m->damaged.at[i];
		rk_out_print(out, "%s{\"position\":%u,\"size\":%u,\"first\":%u,\"end\":%u,\"crc\":%u}%s,",
		    i == 0 ? "\"damaged\":[" : "", d->pos, d->len, d->first, d->end, d->crc32c, i + 1 == m->damaged.count ? "]" : "");
	}
}

static void
put_text(struct rk_out *out, const char *before, struct rk_str text)
{
	rk_out_print(out, "%s", before);
	if (text.len > 0)
		rk_out_put(out, text.at, (uint32_t)text.len);
	rk_out_print(out, "\"");
}

static void
write_chunks(struct rk_out *out, const struct st_manifest *m, struct rk_arena *a)
{
	uint32_t extra = m->encrypted ? RK_SEAL_EXTRA : 0;

	rk_out_print(out, "\"type\":\"%s\",\"originalChunkSize\":%u,\"originalFileSize\":%u,",
	    m->compressed ? "variable" : "fixed", m->chunk_bytes, m->log_bytes);
	if (m->compressed)
		put_text(out, "\"transformedChunks\":\"", st_chunk_sizes_write(m, a));
	else
		rk_out_print(out, "\"transformedChunkSize\":%u,\"finalTransformedChunkSize\":%u", m->chunk_bytes + extra,
		    m->log_bytes == 0 ? 0 : (m->log_bytes - 1) % m->chunk_bytes + 1 + extra);
}

static void
write_envelope(struct rk_out *out, const struct rk_envelope *e, struct rk_arena *a)
{
	rk_out_print(out, "\"encryption\":{\"dataKey\":\"%s", e->key_id);
	put_text(out, ":", rk_base64((struct rk_str){ (const char *)e->wrapped, (int32_t)e->wrapped_len }, a));
	put_text(out, ",\"aad\":\"", rk_base64((struct rk_str){ (const char *)e->aad, sizeof e->aad }, a));
	rk_out_print(out, "},");
}

struct rk_str
st_manifest_write(const struct st_manifest *m, const struct st_remote_segment *s, struct rk_arena *a)
{
	struct rk_out out;

	rk_out_init(&out, a);
	rk_out_print(&out, "{\"version\":\"1\",\"chunkIndex\":{");
	write_chunks(&out, m, a);
	rk_out_print(&out, "},\"segmentIndexes\":{");
	for (int i = 0; i < ST_INDEXES; i++) {
		rk_out_print(&out, "%s\"%s\":", i == 0 ? "" : ",", index_name[i]);
		if (i == ST_INDEX_TXN && m->index[i].len == 0)
			rk_out_print(&out, "null");
		else
			rk_out_print(&out, "{\"position\":%u,\"size\":%u}", m->index[i].pos, m->index[i].len);
	}
	rk_out_print(&out, "},\"compression\":%s,", m->compressed ? "true" : "false");
	if (m->encrypted)
		write_envelope(&out, &m->envelope, a);
	rk_out_print(&out, "\"remoteLogSegmentMetadata\":");
	write_description(&out, m, s);
	struct rk_str text = rk_out_flat(&out, a);
	return text.len < 0 ? text
	    : rk_arena_print(a, "%.*s" CRC_MEMBER "%u}}}", text.len, text.at, rk_crc32c(0, text.at, (size_t)text.len));
}

/* Clears *ok unless the member is a number in the range. */
static int64_t
number(const struct rk_json *object, const char *name, int64_t min, int64_t max, bool *ok)
{
	int64_t value = 0;

	*ok = *ok && rk_json_int(rk_json_get(object, name), &value) && value >= min && value <= max;
	return *ok ? value : min;
}

static bool
has(const struct rk_json *object, const char *name, enum rk_json_kind kind)
{
	const struct rk_json *member = rk_json_get(object, name);

	return member != NULL && member->kind == kind;
}

static bool
read_epochs(const struct rk_json *map, struct rk_arena *a, struct st_remote_segment *s)
{
	if (map == NULL || map->kind != RK_JSON_OBJECT
	    || (s->epochs.at = rk_arena_get(a, map->count, sizeof *s->epochs.at)) == NULL)
		return false;
	for (const struct rk_json *e = map->first; e != NULL; e = e->next) {
		int64_t epoch, start;
		if (!rk_str_int(e->name, &epoch) || epoch < 0 || epoch > INT32_MAX || !rk_json_int(e, &start))
			return false;
		s->epochs.count -= s->epochs.count > 0 && s->epochs.at[s->epochs.count - 1].start == start;
		if (start < s->end)
			s->epochs.at[s->epochs.count++] = (struct kp_epoch){ (int32_t)epoch, start, 0 };
	}
	return true;
}

static bool
read_description(const struct rk_json *d, const struct st_manifest *m, struct rk_arena *a, struct st_remote_segment *s)
{
	const struct rk_json *id = rk_json_get(d, "remoteLogSegmentId"), *owner = rk_json_get(id, "topicIdPartition");
	const struct rk_json *partition = rk_json_get(owner, "topicPartition");
	bool ok = true;

	*s = (struct st_remote_segment){ .partition.topic = rk_json_text(partition, "topic"), .custom = RK_STR_NULL,
		.bytes = m->log_bytes, .txn_empty = m->index[ST_INDEX_TXN].len == 0 };
	s->partition.index = (int32_t)number(partition, "partition", 0, INT32_MAX, &ok);
	s->start = number(d, "startOffset", 0, INT64_MAX, &ok);
	s->end = number(d, "endOffset", 0, INT64_MAX - 1, &ok) + 1;
	s->max_ms = number(d, "maxTimestampMs", INT64_MIN, INT64_MAX, &ok);
	s->event_ms = number(d, "eventTimestampMs", INT64_MIN, INT64_MAX, &ok);
	s->broker = (int32_t)number(d, "brokerId", INT32_MIN, INT32_MAX, &ok);
	s->log_start = number(rk_json_get(d, "rookery"), "logStartOffset", 0, s->end - 1, &(bool){ true }); /* optional */
	return ok && rk_uuid_parse(rk_json_text(id, "id"), &s->id)
	    && rk_uuid_parse(rk_json_text(owner, "topicId"), &s->partition.topic_id)
	    && read_epochs(rk_json_get(d, "segmentLeaderEpochs"), a, s) && st_remote_name_valid(s->partition.topic)
	    && st_remote_segment_valid(s);
}

static bool
read_envelope(const struct rk_json *j, struct rk_arena *a, struct rk_envelope *e)
{
	struct rk_str key = rk_json_text(j, "dataKey"), aad = rk_json_text(j, "aad");
	const char *colon = key.len <= 0 ? NULL : strrchr(key.at, ':');

	if (colon == NULL || colon - key.at > RK_KEY_ID_MAX || aad.len <= 0)
		return false;
	struct rk_str wrapped = rk_unbase64(rk_str_of(colon + 1), a);
	aad = rk_unbase64(aad, a);
	if (wrapped.len <= 0 || wrapped.len > RK_WRAPPED_MAX || aad.len != sizeof e->aad)
		return false;
	e->wrapped_len = (uint32_t)wrapped.len;
	memcpy(e->key_id, key.at, (size_t)(colon - key.at));
	memcpy(e->wrapped, wrapped.at, e->wrapped_len);
	memcpy(e->aad, aad.at, sizeof e->aad);
	return true;
}

static bool
read_chunks(const struct rk_json *j, struct rk_arena *a, struct st_manifest *m)
{
	if (rk_str_is(rk_json_text(j, "type"), "variable"))
		return st_chunk_sizes_read(m, rk_json_text(j, "transformedChunks"), a);
	bool ok = rk_str_is(rk_json_text(j, "type"), "fixed");
	int64_t each = number(j, "transformedChunkSize", 0, INT32_MAX, &ok);
	int64_t last = number(j, "finalTransformedChunkSize", 0, INT32_MAX, &ok);
	for (uint32_t i = 0; ok && i < m->chunks; i++)
		ok = st_chunk_place(m, i, i + 1 < m->chunks ? each : last);
	return ok && (m->transformed || each == m->chunk_bytes);
}

static bool
read_damage(const struct rk_json *list, struct st_manifest *m)
{
	struct st_damaged_range d = { 0 };

	if (list == NULL)
		return true;
	bool ok = list->kind == RK_JSON_ARRAY && list->count <= ST_DAMAGED_RANGES_MAX;
	for (const struct rk_json *j = list->first; ok && j != NULL; j = j->next) {
		d.pos = (uint32_t)number(j, "position", d.pos + d.len, m->log_bytes, &ok);
		d.len = (uint32_t)number(j, "size", 1, m->log_bytes - d.pos, &ok);
		d.first = (uint32_t)number(j, "first", d.end, UINT32_MAX, &ok);
		d.end = (uint32_t)number(j, "end", d.first, UINT32_MAX, &ok);
		d.crc32c = (uint32_t)number(j, "crc", 0, UINT32_MAX, &ok);
		m->damaged.at[m->damaged.count++] = d;
	}
	return ok;
}

/* Copies the manifest to the heap, and adds its chunks. */
static struct st_manifest *
with_chunks(struct st_manifest *head, const struct rk_json *chunks, struct rk_arena *a, const char **why)
{
	head->transformed = head->compressed || head->encrypted;
	head->chunks = head->transformed ? (head->log_bytes + head->chunk_bytes - 1) / head->chunk_bytes : 0;
	if (head->transformed && (head->chunks > ST_CHUNKS_MAX || st_chunk_plain(head, 0) > ST_CHUNK_MAX)) {
		*why = "it has more than 2,097,152 chunks, or chunks of more than 128 MiB";
		return NULL;
	}
	head->size = (uint32_t)(sizeof *head + head->chunks * sizeof *head->chunk_end);
	struct st_manifest *m = memcpy(rk_mem_get(head->size), head, sizeof *head);
	if (read_chunks(chunks, a, m))
		return m;
	rk_mem_put(m);
	*why = "the chunk index is invalid";
	return NULL;
}

/* Manifests of Kafka and of earlier releases have no checksum. */
static bool
read_checksum(struct rk_str text, const struct rk_json *own, struct st_manifest *m)
{
	const char *member = memmem(text.at, (size_t)text.len, CRC_MEMBER, strlen(CRC_MEMBER));
	bool ok = true;

	if (member == NULL)
		return true;
	m->log_version = (uint32_t)number(own, "logVersion", 0, UINT32_MAX, &ok);
	return number(own, "manifestCrc32c", 0, UINT32_MAX, &ok) == rk_crc32c(0, text.at, (size_t)(member - text.at)) && ok;
}

struct st_manifest *
st_manifest_read(struct rk_str text, struct rk_arena *a, struct st_remote_segment *segment, const char **why)
{
	const struct rk_json *root = rk_json_read(text, a, why);
	const struct rk_json *chunks = rk_json_get(root, "chunkIndex"), *indexes = rk_json_get(root, "segmentIndexes");
	const struct rk_json *description = rk_json_get(root, "remoteLogSegmentMetadata");
	const struct rk_json *own = rk_json_get(description, "rookery");
	struct st_manifest m = { .has_crcs = own != NULL, .contiguous = has(own, "contiguous", RK_JSON_TRUE),
		.compressed = has(root, "compression", RK_JSON_TRUE), .encrypted = has(root, "encryption", RK_JSON_OBJECT) };
	const struct rk_str crc_member = rk_lit("\"crc32c\":{");
	bool ok = rk_str_is(rk_json_text(root, "version"), "1");

	if (root == NULL)
		return NULL;
	*why = "it has a wrong CRC";
	if (!read_checksum(text, own, &m))
		return NULL;
	m.described = description != NULL && description->kind == RK_JSON_OBJECT;
	/* A damaged member name must not switch the checksums off. */
	ok &= own != NULL || memmem(text.at, (size_t)text.len, crc_member.at, (size_t)crc_member.len) == NULL;
	m.log_bytes = (uint32_t)number(chunks, "originalFileSize", 0, INT32_MAX, &ok);
	m.chunk_bytes = (uint32_t)number(chunks, "originalChunkSize", 1, INT32_MAX, &ok);
	for (int i = 0; i < ST_INDEXES; i++) {
		if (m.has_crcs)
			m.index[i].crc32c = (uint32_t)number(rk_json_get(own, "crc32c"), index_name[i], 0, UINT32_MAX, &ok);
		if (i == ST_INDEX_TXN && has(indexes, index_name[i], RK_JSON_NULL))
			continue;
		m.index[i].pos = (uint32_t)number(rk_json_get(indexes, index_name[i]), "position", 0, INT32_MAX, &ok);
		m.index[i].len = (uint32_t)number(rk_json_get(indexes, index_name[i]), "size", 0, ST_REMOTE_INDEX_MAX, &ok);
	}
	*why = "a field is missing or invalid";
	if (!ok || !read_damage(rk_json_get(own, "damaged"), &m)
	    || (m.encrypted && !read_envelope(rk_json_get(root, "encryption"), a, &m.envelope))
	    || (segment != NULL && !read_description(description, &m, a, segment)))
		return NULL;
	return with_chunks(&m, chunks, a, why);
}
