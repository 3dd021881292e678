/* produce.c - builds the Produce request for one message that a user typed. */
#include "protocol/batch.h"
#include "protocol/gen/produce.h"
#include "src/console/produce.h"

/* False: the value is neither a string nor null. A missing value is null. */
static bool
text_or_null(const struct rk_json *j, struct rk_str *text)
{
	*text = j != NULL && j->kind == RK_JSON_STRING ? j->text : RK_STR_NULL;
	return j == NULL || j->kind == RK_JSON_STRING || j->kind == RK_JSON_NULL;
}

static const char *
read_headers(const struct rk_json *list, struct kp_pair *headers, int32_t *count)
{
	*count = 0;
	if (list != NULL && (list->kind != RK_JSON_ARRAY || list->count > PAGE_PRODUCE_HEADERS))
		return "headers must be an array of at most 64 headers";
	for (const struct rk_json *j = rk_json_items(list); j != NULL; j = j->next) {
		struct kp_pair *header = &headers[(*count)++];
		header->key = rk_json_text(j, "key");
		if (header->key.len < 0 || !text_or_null(rk_json_get(j, "value"), &header->value))
			return "a header needs a string as its key, and a string or null as its value";
	}
	return NULL;
}

const char *
page_produce_request(const struct rk_json *j, int64_t wall_ms, struct rk_arena *a, struct kp_produce_req *q)
{
	const struct rk_json *number = rk_json_get(j, "partition");
	struct rk_str name = rk_json_text(j, "topic"), key, value;
	struct kp_pair headers[PAGE_PRODUCE_HEADERS];
	struct kp_build build;
	int64_t index;
	int32_t count;

	if (name.len <= 0 || name.len > INT16_MAX)
		return "topic must be a topic name";
	if (number == NULL || number->kind != RK_JSON_NUMBER || !rk_str_int(number->text, &index) || index < 0
	    || index > INT32_MAX)
		return "partition must be a partition number";
	if (!text_or_null(rk_json_get(j, "key"), &key) || !text_or_null(rk_json_get(j, "value"), &value))
		return "key and value must be strings or null";
	const char *bad = read_headers(rk_json_get(j, "headers"), headers, &count);
	if (bad != NULL)
		return bad;
	kp_build_start(&build, a, 0, KP_NONE, wall_ms);
	kp_build_add_with(&build, wall_ms, key, value, headers, count);
	struct rk_str batch = kp_build_end(&build, -1, -1, -1, -1);
	struct kp_produce_req_topic_data *topic = rk_arena_get(a, 1, sizeof *topic);
	struct kp_produce_req_topic_data_partition_data *part = rk_arena_get(a, 1, sizeof *part);
	if (a->over)
		return "the message is too large";
	*part = (struct kp_produce_req_topic_data_partition_data){ .index = (int32_t)index,
		.records = { .at = (uint8_t *)(uintptr_t)batch.at, .len = batch.len } };
	*topic = (struct kp_produce_req_topic_data){ .name = name, .partition_data = { part, 1 } };
	*q = (struct kp_produce_req){ .transactional_id = RK_STR_NULL, .acks = -1, .timeout_ms = PAGE_PRODUCE_TIMEOUT_MS,
		.topic_data = { topic, 1 } };
	return NULL;
}
