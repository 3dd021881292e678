/* manifest.c - see manifest.h. */
#include "storage/remote/manifest.h"
#include "base/formats/base64.h"
#include "base/formats/json_write.h"
#include "base/mem.h"
#include "storage/remote/chunks.h"

#define CRC_MEMBER "\"manifestCrc32c\":" /* the last one: the CRC-32C of the text before its name */

static const char *const index_name[ST_INDEXES] = { "offset", "timestamp", "producerSnapshot", "leaderEpoch",
	"transaction" };

static void
write_id(struct rk_json_writer *w, const struct st_remote_segment *s)
{
	char id[RK_UUID_TEXT];

	rk_json_object(w, "remoteLogSegmentId");
	rk_json_object(w, "topicIdPartition");
	rk_json_add_text(w, "topicId", rk_uuid_text(s->partition.topic_id, id));
	rk_json_object(w, "topicPartition");
	rk_json_add_str(w, "topic", s->partition.topic);
	rk_json_add_int(w, "partition", s->partition.index);
	rk_json_end(w);
	rk_json_end(w);
	rk_json_add_text(w, "id", rk_uuid_text(s->id, id));
	rk_json_end(w);
}

/* Up to the manifest's own checksum, so its objects stay open. */
static void
write_description(struct rk_json_writer *w, const struct st_manifest *m, const struct st_remote_segment *s)
{
	char epoch[12];

	rk_json_object(w, "remoteLogSegmentMetadata");
	write_id(w, s);
	rk_json_add_ints(w, { "startOffset", s->start }, { "endOffset", s->end - 1 }, { "maxTimestampMs", s->max_ms },
	    { "brokerId", s->broker }, { "eventTimestampMs", s->event_ms });
	rk_json_object(w, "segmentLeaderEpochs");
	for (uint32_t i = 0; i < s->epochs.count; i++) {
		snprintf(epoch, sizeof epoch, "%d", s->epochs.at[i].epoch);
		rk_json_add_int(w, epoch, s->epochs.at[i].start);
	}
	rk_json_end(w);
	rk_json_add_bool(w, "txnIdxEmpty", s->txn_empty);
	rk_json_object(w, "rookery");
	rk_json_add_bool(w, "contiguous", m->contiguous);
	rk_json_object(w, "crc32c");
	for (int i = 0; i < ST_INDEXES; i++)
		rk_json_add_int(w, index_name[i], m->index[i].crc32c);
	rk_json_end(w);
	rk_json_add_ints(w, { "logVersion", m->log_version }, { "logStartOffset", s->log_start });
	if (m->damaged.count == 0)
		return;
	rk_json_array(w, "damaged");
	for (const struct st_damaged_range *d = m->damaged.at; d < m->damaged.at + m->damaged.count; d++) {
		rk_json_object(w, NULL);
		rk_json_add_ints(w, { "position", d->pos }, { "size", d->len }, { "first", d->first }, { "end", d->end },
		    { "crc", d->crc32c });
		rk_json_end(w);
	}
	rk_json_end(w);
}

static void
write_chunks(struct rk_json_writer *w, const struct st_manifest *m, struct rk_arena *a)
{
	uint32_t extra = m->encrypted ? RK_SEAL_EXTRA : 0;

	rk_json_object(w, "chunkIndex");
	rk_json_add_text(w, "type", m->compressed ? "variable" : "fixed");
	rk_json_add_ints(w, { "originalChunkSize", m->chunk_bytes }, { "originalFileSize", m->log_bytes });
	if (m->compressed)
		rk_json_add_str(w, "transformedChunks", st_chunk_sizes_write(m, a));
	else
		rk_json_add_ints(w, { "transformedChunkSize", m->chunk_bytes + extra },
		    { "finalTransformedChunkSize", m->log_bytes == 0 ? 0 : (m->log_bytes - 1) % m->chunk_bytes + 1 + extra });
	rk_json_end(w);
}

static void
write_envelope(struct rk_json_writer *w, const struct rk_envelope *e)
{
	char key[sizeof e->key_id + 2 * sizeof e->wrapped];

	rk_base64_encode(e->wrapped, (int32_t)e->wrapped_len, RK_BASE64_STANDARD, stpcpy(stpcpy(key, e->key_id), ":"));
	rk_json_object(w, "encryption");
	rk_json_add_text(w, "dataKey", key);
	rk_json_add_base64(w, "aad", (struct rk_str){ (const char *)e->aad, sizeof e->aad });
	rk_json_end(w);
}

struct rk_str
st_manifest_write(const struct st_manifest *m, const struct st_remote_segment *s, struct rk_arena *a)
{
	struct rk_out out;
	struct rk_json_writer w = rk_json_start(&out, a);

	w.style = RK_JSON_JACKSON; /* it keeps every non-ASCII byte of the key's ID */
	rk_json_add_text(&w, "version", "1");
	write_chunks(&w, m, a);
	rk_json_object(&w, "segmentIndexes");
	for (int i = 0; i < ST_INDEXES; i++) {
		if (i == ST_INDEX_TXN && m->index[i].len == 0) {
			rk_json_add(&w, index_name[i], "null");
			continue;
		}
		rk_json_object(&w, index_name[i]);
		rk_json_add_ints(&w, { "position", m->index[i].pos }, { "size", m->index[i].len });
		rk_json_end(&w);
	}
	rk_json_end(&w);
	rk_json_add_bool(&w, "compression", m->compressed);
	if (m->encrypted)
		write_envelope(&w, &m->envelope);
	write_description(&w, m, s);
	struct rk_str text = rk_out_flat(&out, a);
	if (text.len >= 0) /* the checksum also covers the comma before its name */
		rk_json_add_int(&w, "manifestCrc32c", rk_crc32c(rk_crc32c(0, text.at, (size_t)text.len), ",", 1));
	return rk_json_finish(&w, "");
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
	static const char crc_member[] = "\"crc32c\":{";
	bool ok = rk_str_is(rk_json_text(root, "version"), "1");

	if (root == NULL)
		return NULL;
	*why = "it has a wrong CRC";
	if (!read_checksum(text, own, &m))
		return NULL;
	m.described = description != NULL && description->kind == RK_JSON_OBJECT;
	/* A damaged member name must not switch the checksums off. */
	ok &= own != NULL || memmem(text.at, (size_t)text.len, crc_member, strlen(crc_member)) == NULL;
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
