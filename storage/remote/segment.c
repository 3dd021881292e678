/* segment.c - see segment.h. */
#include "storage/remote/segment.h"
#include "base/mem.h"
#include "protocol/gen/storage_records.h"

#define STAMP_KEY "rookery"
#define LOG_START_KEY "rookery.log.start"
#define RESTATED_KEY "rookery.restated"
enum { FRAME_VERSION = 1, FRAME_BYTES = 3, TYPE_SEGMENT = 0, TYPE_UPDATE = 1, STAMP_BYTES = 25, MARKED_BYTES = 34 };

typedef struct kp_remote_log_segment_metadata_record segment_record;
typedef struct kp_remote_log_segment_metadata_update_record update_record;

struct st_remote_segment *
st_remote_segment_copy(const struct st_remote_segment *from)
{
	size_t epochs = from->epochs.count * sizeof *from->epochs.at, custom = (size_t)rk_max(from->custom.len, 0);
	struct st_remote_segment *s = rk_mem_get(sizeof *s + epochs + custom + (size_t)from->partition.topic.len + 1);
	char *rest = (char *)(s + 1);

	*s = *from;
	s->epochs.at = memcpy(rest, from->epochs.at, epochs);
	s->custom = custom == 0 ? RK_STR_NULL : (struct rk_str){ memcpy(rest + epochs, from->custom.at, custom),
	    s->custom.len };
	s->partition.topic.at = memcpy(rest + epochs + custom, from->partition.topic.at, (size_t)from->partition.topic.len);
	return s;
}

bool
st_remote_name_valid(struct rk_str topic)
{
	for (int32_t i = 0; i < topic.len; i++) {
		char c = topic.at[i];
		if (!(c >= 'a' && c <= 'z') && !(c >= 'A' && c <= 'Z') && !(c >= '0' && c <= '9') && c != '.' && c != '_' && c != '-')
			return false;
	}
	return topic.len > 0 && topic.len <= ST_REMOTE_NAME_MAX;
}

bool
st_remote_segment_valid(const struct st_remote_segment *s)
{
	struct kp_epoch previous = { -1, -1, 0 };

	for (uint32_t i = 0; i < s->epochs.count; previous = s->epochs.at[i++])
		if (s->epochs.at[i].epoch <= previous.epoch || s->epochs.at[i].start <= previous.start)
			return false;
	return s->epochs.count > 0 && previous.start < s->end && s->start >= 0 && s->start < s->end
	    && s->end < INT64_MAX - UINT32_MAX && s->bytes <= INT32_MAX && !rk_uuid_zero(s->id);
}

bool
st_remote_is_newer(const struct st_remote_segment *s, const struct st_remote_segment *than)
{
	if (than == NULL)
		return true;
	int32_t epoch = st_epochs_last(&s->epochs), other = st_epochs_last(&than->epochs);
	return epoch != other ? epoch > other : s->end != than->end ? s->end > than->end : s->event_ms > than->event_ms;
}

int64_t
st_remote_shared_end(const struct st_remote_segment *s, const struct st_epochs *log, int64_t log_end)
{
	return kp_history_fork(st_epochs_history(&s->epochs, s->start, s->end), st_epochs_history(log, 0, log_end)).end;
}

/* --- Records. Both types have these fields, in different structs. */
#define PUT_COMMON(r, s) \
	((r).remote_log_segment_id.topic_id_partition.name = (s)->partition.topic, \
	    (r).remote_log_segment_id.topic_id_partition.id = (s)->partition.topic_id, \
	    (r).remote_log_segment_id.topic_id_partition.partition = (s)->partition.index, \
	    (r).remote_log_segment_id.id = (s)->id, (r).broker_id = (s)->broker, (r).event_timestamp_ms = (s)->event_ms, \
	    (r).custom_metadata = (s)->custom.len > 0 ? (s)->custom : RK_STR_NULL, \
	    (r).remote_log_segment_state = (int8_t)(s)->state)
#define GET_COMMON(r) \
	.partition = { (r).remote_log_segment_id.topic_id_partition.name, (r).remote_log_segment_id.topic_id_partition.id, \
		(r).remote_log_segment_id.topic_id_partition.partition }, \
	.id = (r).remote_log_segment_id.id, .broker = (r).broker_id, .event_ms = (r).event_timestamp_ms, \
	.custom = (r).custom_metadata, .state = (enum st_remote_state)(r).remote_log_segment_state

static void
write_segment(const struct st_remote_segment *s, struct rk_out *out)
{
	segment_record r = { .start_offset = s->start, .end_offset = s->end - 1, .max_timestamp_ms = s->max_ms,
		.segment_size_in_bytes = (int32_t)s->bytes, .txn_index_empty = s->txn_empty };

	PUT_COMMON(r, s);
	r.segment_leader_epochs.at = rk_arena_get(out->arena, s->epochs.count, sizeof *r.segment_leader_epochs.at);
	r.segment_leader_epochs.len = r.segment_leader_epochs.at == NULL ? 0 : (int32_t)s->epochs.count;
	for (int32_t i = 0; i < r.segment_leader_epochs.len; i++) {
		r.segment_leader_epochs.at[i].leader_epoch = s->epochs.at[i].epoch;
		r.segment_leader_epochs.at[i].offset = s->epochs.at[i].start;
	}
	kp_write(&kp_remote_log_segment_metadata_record_d, 0, &r, out);
}

void
st_remote_record_add(struct kp_build *b, const struct st_remote_record *r)
{
	static const char unstamped[STAMP_BYTES];
	const struct st_remote_segment *s = &r->segment;
	const uint8_t frame[FRAME_BYTES] = { FRAME_VERSION, s->state == ST_COPY_STARTED ? TYPE_SEGMENT : TYPE_UPDATE, 0 };
	char stamp[MARKED_BYTES], log_start[sizeof s->log_start], state = (char)r->stamp.state;
	struct kp_pair header[3];
	int32_t headers = 0;
	struct rk_out out;

	rk_out_init(&out, b->arena);
	rk_out_put(&out, frame, sizeof frame);
	if (s->state == ST_COPY_STARTED) {
		write_segment(s, &out);
	} else {
		update_record u = { 0 };
		PUT_COMMON(u, s);
		kp_write(&kp_remote_log_segment_metadata_update_record_d, 0, &u, &out);
	}
	rk_put64(stamp, (uint64_t)r->stamp.metadata_offset);
	rk_put64(stamp + 8, r->stamp.token);
	rk_put64(stamp + 16, (uint64_t)r->stamp.restore_start);
	stamp[24] = (char)r->stamp.untiered;
	stamp[25] = (char)r->stamp.mark;
	rk_put64(stamp + 26, (uint64_t)r->stamp.generation);
	if (r->stamp.mark != ST_MARK_NONE || memcmp(stamp, unstamped, STAMP_BYTES) != 0)
		header[headers++] = (struct kp_pair){ rk_lit(STAMP_KEY),
			{ stamp, r->stamp.mark == ST_MARK_NONE ? STAMP_BYTES : MARKED_BYTES } };
	rk_put64(log_start, (uint64_t)s->log_start);
	if (s->state == ST_COPY_STARTED && s->log_start > 0)
		header[headers++] = (struct kp_pair){ rk_lit(LOG_START_KEY), { log_start, sizeof log_start } };
	if (r->stamp.restated)
		header[headers++] = (struct kp_pair){ rk_lit(RESTATED_KEY), { &state, 1 } };
	kp_build_add_with(b, b->base_ms, RK_STR_NULL, rk_out_flat(&out, b->arena), header, headers);
}

static bool
read_segment(struct rk_str body, struct rk_arena *a, struct st_remote_segment *s)
{
	segment_record r;

	if (kp_read(&kp_remote_log_segment_metadata_record_d, 0, body.at, (size_t)body.len, a, &r, NULL) != RK_OK
	    || r.end_offset == INT64_MAX || r.remote_log_segment_state != ST_COPY_STARTED)
		return false;
	size_t count = (size_t)r.segment_leader_epochs.len;
	struct kp_epoch *e = rk_arena_get(a, count, sizeof *e);
	if (e == NULL)
		return false;
	*s = (struct st_remote_segment){ GET_COMMON(r), .start = r.start_offset, .end = r.end_offset + 1, .epochs.at = e,
		.max_ms = r.max_timestamp_ms, .bytes = (uint32_t)r.segment_size_in_bytes, .txn_empty = r.txn_index_empty };
	for (size_t i = 0; i < count; i++)
		e[i] = (struct kp_epoch){ r.segment_leader_epochs.at[i].leader_epoch, r.segment_leader_epochs.at[i].offset, 0 };
	qsort(e, count, sizeof *e, rk_by_i32);
	for (size_t i = 0; i < count; i++) /* Kafka also lists epochs without records */
		if (e[i].start < s->end && (i + 1 == count || e[i].start != e[i + 1].start))
			e[s->epochs.count++] = e[i];
	return st_remote_segment_valid(s);
}

static bool
read_update(struct rk_str body, struct rk_arena *a, struct st_remote_segment *s)
{
	update_record r;

	if (kp_read(&kp_remote_log_segment_metadata_update_record_d, 0, body.at, (size_t)body.len, a, &r, NULL) != RK_OK
	    || r.remote_log_segment_state <= ST_COPY_STARTED || r.remote_log_segment_state > ST_DELETE_FINISHED)
		return false;
	*s = (struct st_remote_segment){ GET_COMMON(r) };
	return true;
}

/* A mark of a later release is ignored. */
static struct st_remote_stamp
read_stamp(struct rk_str header)
{
	bool marked = header.len >= MARKED_BYTES && (uint8_t)header.at[25] < ST_MARKS;

	return (struct st_remote_stamp){ (int64_t)rk_get64(header.at), rk_get64(header.at + 8),
		(int64_t)rk_get64(header.at + 16), header.at[24] != 0, marked ? (enum st_remote_mark)header.at[25] : ST_MARK_NONE,
		marked ? (int64_t)rk_get64(header.at + 26) : 0, false, ST_COPY_STARTED };
}

enum rk_err
st_remote_record_read(struct kp_record *record, struct rk_arena *a, struct st_remote_record *r)
{
	struct rk_str v = record->value, key, header;

	if (v.len < FRAME_BYTES || v.at[0] != FRAME_VERSION || v.at[2] != 0)
		return RK_CORRUPT_MESSAGE;
	if (v.at[1] != TYPE_SEGMENT && v.at[1] != TYPE_UPDATE)
		return RK_NOT_FOUND;
	struct rk_str body = { v.at + FRAME_BYTES, v.len - FRAME_BYTES };
	if (!(v.at[1] == TYPE_SEGMENT ? read_segment : read_update)(body, a, &r->segment)
	    || !st_remote_name_valid(r->segment.partition.topic) || r->segment.partition.index < 0)
		return RK_CORRUPT_MESSAGE;
	r->stamp = (struct st_remote_stamp){ 0 };
	while (kp_record_header(record, &key, &header))
		if (rk_str_is(key, STAMP_KEY) && header.len >= STAMP_BYTES) {
			r->stamp = read_stamp(header);
		} else if (rk_str_is(key, LOG_START_KEY) && header.len == sizeof r->segment.log_start
		    && rk_get64(header.at) < (uint64_t)r->segment.end) {
			r->segment.log_start = (int64_t)rk_get64(header.at);
		} else if (rk_str_is(key, RESTATED_KEY) && header.len >= 1 && (uint8_t)header.at[0] < ST_DELETE_FINISHED) {
			r->stamp.restated = true;
			r->stamp.state = (enum st_remote_state)header.at[0];
		}
	return r->stamp.restore_start < INT64_MAX / 2 && r->stamp.generation >= 0 ? RK_OK : RK_CORRUPT_MESSAGE;
}

/* --- A restore request: REQUEST_TAG, the segment's ID, the leader epoch (4 bytes), the log end and start (8 each) */
#define REQUEST_TAG "restore1"
enum { REQUEST_ID = sizeof REQUEST_TAG - 1, REQUEST_EPOCH = REQUEST_ID + 16, REQUEST_END = REQUEST_EPOCH + 4,
	REQUEST_START = REQUEST_END + 8, REQUEST_BYTES = REQUEST_START + 8 };

_Static_assert((int)REQUEST_BYTES == ST_RESTORE_REQUEST_BYTES, "the size of a restore request");

struct rk_str
st_restore_request_write(const struct st_restore_request *q, char bytes[ST_RESTORE_REQUEST_BYTES])
{
	memcpy(bytes, REQUEST_TAG, REQUEST_ID);
	memcpy(bytes + REQUEST_ID, q->segment.id, sizeof q->segment.id);
	rk_put32(bytes + REQUEST_EPOCH, (uint32_t)q->leader_epoch);
	rk_put64(bytes + REQUEST_END, (uint64_t)q->log_end);
	rk_put64(bytes + REQUEST_START, (uint64_t)q->log_start);
	return (struct rk_str){ bytes, REQUEST_BYTES };
}

void
st_restore_request_add(struct kp_build *b, const struct st_remote_partition *p, const struct st_restore_request *q)
{
	char bytes[REQUEST_BYTES];

	st_remote_record_add(b, &(struct st_remote_record){ .segment = { .partition = *p, .state = ST_DELETE_FINISHED,
	    .event_ms = b->base_ms, .custom = st_restore_request_write(q, bytes) } });
}

bool
st_restore_request_read(const struct st_remote_record *r, struct st_restore_request *q)
{
	struct rk_str bytes = r->segment.custom;

	if (!rk_uuid_zero(r->segment.id) || bytes.len != REQUEST_BYTES || memcmp(bytes.at, REQUEST_TAG, REQUEST_ID) != 0)
		return false;
	memcpy(q->segment.id, bytes.at + REQUEST_ID, sizeof q->segment.id);
	q->leader_epoch = (int32_t)rk_get32(bytes.at + REQUEST_EPOCH);
	q->log_end = (int64_t)rk_get64(bytes.at + REQUEST_END);
	q->log_start = (int64_t)rk_get64(bytes.at + REQUEST_START);
	return true;
}

/* Java's hash of the ID's halves and the index, and then MurmurHash2 of its four big-endian bytes. */
uint32_t
st_remote_shard(const struct st_remote_partition *p, uint32_t shards)
{
	const uint32_t seed = 0x9747b28c, m = 0x5bd1e995;
	const uint8_t *id = p->topic_id.id;
	uint32_t low = rk_get32(id + 8) ^ rk_get32(id + 12), high = rk_get32(id) ^ rk_get32(id + 4);
	uint32_t k = __builtin_bswap32(31 * (31 * (31 + low) + high) + (uint32_t)p->index) * m;
	uint32_t h = (seed ^ 4) * m ^ (k ^ k >> 24) * m;

	h = (h ^ h >> 13) * m;
	return ((h ^ h >> 15) & INT32_MAX) % shards;
}
