/* request_help.c - see request_help.h. */
#include "tests/api/request_help.h"
#include "protocol/desc.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"

struct rk_uuid request_topic_id;

static const char *
word_for(const char *field)
{
	static const struct {
		const char *field, *word;
	} words[] = { { "name", "t" }, { "topic", "t" }, { "topic_name", "t" }, { "topic_names", "t" },
		{ "resource_name", "t" }, { "subscribed_topic_names", "t" }, { "group_id", "g" }, { "group_ids", "g" },
		{ "groups", "g" }, { "groups_names", "g" }, { "key", "g" }, { "coordinator_keys", "g" },
		{ "transactional_id", "x" }, { "transactional_ids", "x" }, { "v3_and_below_transactional_id", "x" },
		{ "member_id", "m" }, { "protocol_type", "consumer" }, { "protocol_name", "range" } };

	for (size_t i = 0; i < rk_countof(words); i++)
		if (strcmp(words[i].field, field) == 0)
			return words[i].word;
	return NULL;
}

static int64_t
number_for(const struct kp_field *f)
{
	static const struct {
		const char *field;
		int64_t number;
	} numbers[] = { { "acks", 1 }, { "timeout_ms", 1000 }, { "resource_type", 2 }, { "session_timeout_ms", 10000 },
		{ "rebalance_timeout_ms", 10000 },
		{ "transaction_timeout_ms", 60000 }, { "num_partitions", 1 }, { "replication_factor", 1 }, { "count", 2 },
		{ "resource_type_filter", 2 }, { "pattern_type_filter", 3 }, { "resource_pattern_type", 3 }, { "operation", 3 },
		{ "permission_type", 3 } };

	for (size_t i = 0; i < rk_countof(numbers); i++)
		if (strcmp(numbers[i].field, f->name) == 0)
			return numbers[i].number;
	return f->def;
}

static void fill(const struct kp_desc *, int16_t version, char *at);

static void
fill_array(const struct kp_field *f, int16_t version, struct kp_any *a)
{
	const char *word = word_for(f->name);
	bool parts = f->type == KP_T_INT32 && strstr(f->name, "partition") != NULL;

	if (f->type != KP_T_STRUCT && !parts && !(f->type == KP_T_STRING && word != NULL))
		return;
	a->len = 1;
	a->at = rk_arena_get(one_arena(), 1, kp_type_size(f));
	if (f->type == KP_T_STRUCT)
		fill(f->sub, version, a->at);
	else if (f->type == KP_T_STRING)
		*(struct rk_str *)a->at = rk_str_of(word);
}

static void
fill_one(const struct kp_field *f, char *at, bool named)
{
	const char *word = word_for(f->name);
	int64_t n = number_for(f);

	if (f->type == KP_T_STRING && word != NULL) {
		*(struct rk_str *)(void *)at = rk_str_of(word);
	} else if (f->type == KP_T_UUID && strcmp(f->name, "topic_id") == 0 && !named) {
		memcpy(at, &request_topic_id, sizeof request_topic_id);
	} else if (f->type == KP_T_RECORDS) {
		struct sim_batch b = { .seed = 1, .count = 2, .value_max = 9, .ms = one_wall_ms(), .producer = -1 };
		struct rk_str bytes = sim_batch_make(&b, one_arena());
		*(struct kp_records *)(void *)at = (struct kp_records){ (uint8_t *)(uintptr_t)bytes.at, bytes.len, NULL };
	} else if (f->type == KP_T_INT8) {
		*(int8_t *)at = (int8_t)n;
	} else if (f->type == KP_T_INT16) {
		memcpy(at, &(int16_t){ (int16_t)n }, 2);
	} else if (f->type == KP_T_INT32) {
		memcpy(at, &(int32_t){ (int32_t)n }, 4);
	}
}

static void
fill(const struct kp_desc *d, int16_t version, char *at)
{
	bool named = false; /* then it has no need of an id */

	kp_defaults(d, at);
	for (uint32_t i = 0; i < d->plain; i++)
		named |= d->field[i].type == KP_T_STRING && strcmp(d->field[i].name, "name") == 0 && version >= d->field[i].from
		    && version <= d->field[i].to;
	for (uint32_t i = 0; i < d->plain; i++) {
		const struct kp_field *f = &d->field[i];
		if (version < f->from || version > f->to || f->shape == KP_POINTER)
			continue;
		if (f->shape == KP_ARRAY)
			fill_array(f, version, (void *)(at + f->at));
		else if (f->type == KP_T_STRUCT)
			fill(f->sub, version, at + f->at);
		else
			fill_one(f, at + f->at, named);
	}
}

void *
request_make(int16_t key, int16_t version)
{
	const struct kp_api *api = kp_api(key);
	char *q = rk_arena_get(one_arena(), 1, kp_desc_size(api->req));

	fill(api->req, version, q);
	return q;
}
