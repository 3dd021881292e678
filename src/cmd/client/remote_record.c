/* remote_record.c - see remote_record.h. */
#include "src/cmd/client/remote_record.h"
#include "protocol/codec.h"
#include "protocol/gen/storage_records.h"

enum { FRAME_BYTES = 3, ARENA_MAX = 64 << 20 };

static void
print_id(struct rk_uuid topic_id, struct rk_str topic, int32_t partition, struct rk_uuid id)
{
	char topic_text[RK_UUID_TEXT], text[RK_UUID_TEXT];

	printf("{remoteLogSegmentId=RemoteLogSegmentId{topicIdPartition=%s:%.*s-%d, id=%s}",
	    rk_uuid_text(topic_id, topic_text), topic.len, topic.at, partition, rk_uuid_text(id, text));
}
#define PRINT_ID(s) \
	print_id((s).topic_id_partition.id, (s).topic_id_partition.name, (s).topic_id_partition.partition, (s).id)

static void
print_state(struct rk_str custom, int8_t state)
{
	static const char *const name[] = {"COPY_SEGMENT_STARTED", "COPY_SEGMENT_FINISHED", "DELETE_SEGMENT_STARTED",
	    "DELETE_SEGMENT_FINISHED"};

	if (custom.len < 0)
		printf(", customMetadata=Optional.empty");
	else
		printf(", customMetadata=Optional[CustomMetadata{%d bytes}]", custom.len);
	printf(", state=%s", (uint8_t)state < rk_countof(name) ? name[state] : "null");
}

static bool
print_segment(const char *body, size_t len, struct rk_arena *a)
{
	struct kp_remote_log_segment_metadata_record r;

	if (kp_read(&kp_remote_log_segment_metadata_record_d, 0, body, len, a, &r, NULL) != RK_OK)
		return false;
	printf("RemoteLogSegmentMetadata");
	PRINT_ID(r.remote_log_segment_id);
	printf(", startOffset=%" PRId64 ", endOffset=%" PRId64 ", brokerId=%d, maxTimestampMs=%" PRId64
	    ", eventTimestampMs=%" PRId64 ", segmentLeaderEpochs={", r.start_offset, r.end_offset, r.broker_id,
	    r.max_timestamp_ms, r.event_timestamp_ms);
	for (int32_t i = 0; i < r.segment_leader_epochs.len; i++)
		printf("%s%d=%" PRId64, i == 0 ? "" : ", ", r.segment_leader_epochs.at[i].leader_epoch,
		    r.segment_leader_epochs.at[i].offset);
	printf("}, segmentSizeInBytes=%d", r.segment_size_in_bytes);
	print_state(r.custom_metadata, r.remote_log_segment_state);
	printf(", txnIdxEmpty=%s}", r.txn_index_empty ? "true" : "false");
	return true;
}

static bool
print_update(const char *body, size_t len, struct rk_arena *a)
{
	struct kp_remote_log_segment_metadata_update_record r;

	if (kp_read(&kp_remote_log_segment_metadata_update_record_d, 0, body, len, a, &r, NULL) != RK_OK)
		return false;
	printf("RemoteLogSegmentMetadataUpdate");
	PRINT_ID(r.remote_log_segment_id);
	print_state(r.custom_metadata, r.remote_log_segment_state);
	printf(", eventTimestampMs=%" PRId64 ", brokerId=%d}", r.event_timestamp_ms, r.broker_id);
	return true;
}

bool
cmd_remote_record_print(struct rk_str value)
{
	struct rk_arena a;

	/* The frame version, the type and the record version. */
	if (value.len < FRAME_BYTES || value.at[0] != 1 || (uint8_t)value.at[1] > 1 || value.at[2] != 0)
		return false;
	rk_arena_init(&a, ARENA_MAX);
	bool ok = (value.at[1] == 0 ? print_segment : print_update)(value.at + FRAME_BYTES, (size_t)value.len - FRAME_BYTES,
	    &a);
	rk_arena_free(&a);
	return ok;
}
