/* f_page.c - any bytes as a question of the page's: what is taken can be written, in every version that it may go in.
 * Any bytes as fetched batches: what comes of them is JSON, and goes on behind where it began.
 * Any bytes as a search filter, a zero and a value: the filter finds its text wherever a naive search does, and
 * nowhere else if both are only ASCII without white space and escapes. */
#include "protocol/batch.h"
#include "protocol/gen/keys.h"
#include "src/node/request/visit.h"
#include "src/console/json.h"
#include "src/console/produce.h"
#include "tests/fuzz/fuzz.h"

enum { SEARCH = 216 }; /* the first byte: below 128 a request, below this batches, otherwise a filter */

static void
question(uint8_t which, struct rk_str text, struct rk_arena *a)
{
	uint32_t i = which % (node_visit_apis_count + node_visit_actions_count);
	bool action = i >= node_visit_apis_count;
	const struct node_visit_api *row = action ? &node_visit_actions[i - node_visit_apis_count] : &node_visit_apis[i];
	const struct kp_desc *d = kp_api(row->key)->req;
	void *msg = rk_arena_get(a, 1, kp_desc_size(d));
	const char *why;
	struct rk_out o;

	const struct rk_json *j = rk_json_read(text, a, &why);
	if (row->key == KP_PRODUCE ? page_produce_request(j, 1000, a, msg) != NULL
	    : page_message(d, row->min, row->max, j, a, msg).len >= 0)
		return;
	rk_assert(action || node_visit_action_check(row->key, msg) != NULL);
	rk_assert(row->key != KP_PRODUCE || node_visit_action_check(row->key, msg) == NULL);
	for (int16_t v = row->min; v <= row->max; v++) {
		rk_out_init(&o, a);
		kp_write(d, v, msg, &o);
	}
}

static bool
occurs(struct rk_str pattern, struct rk_str text, bool match_case)
{
	for (int32_t at = 0, i; at + pattern.len <= text.len; at++) {
		for (i = 0; i < pattern.len; i++) {
			int x = pattern.at[i], y = text.at[at + i];
			if (x != y && (match_case || (x ^ y) != 0x20 || (x | 0x20) < 'a' || (x | 0x20) > 'z'))
				break;
		}
		if (i == pattern.len)
			return true;
	}
	return false;
}

static bool
is_plain(struct rk_str s)
{
	for (int32_t i = 0; i < s.len; i++)
		if ((uint8_t)s.at[i] >= 0x80 || rk_char_in(s.at[i], " \t\r\n\\"))
			return false;
	return true;
}

static const struct page_cases *
cases(void)
{
	static const struct page_cases *table;

	return table != NULL ? table : (table = page_cases_new());
}

static void
search(struct rk_str input, struct rk_arena *a)
{
	const char *zero = memchr(input.at, 0, (size_t)input.len), *why;
	struct rk_str json = { input.at, zero == NULL ? input.len : (int32_t)(zero - input.at) };
	struct rk_str value = { input.at + json.len, input.len - json.len };
	const struct rk_json *j = rk_json_read(json, a, &why), *flag = rk_json_get(j, "match_case");
	struct page_filter filter;
	struct page_span at;

	if (page_filter_read(&filter, j, cases()) != NULL)
		return;
	if (page_pattern_find(&filter.key, value, &at))
		rk_assert(0 <= at.start && at.start <= at.end && at.end <= value.len);
	bool found = page_pattern_find(&filter.text, value, &at);
	struct rk_str text = rk_json_text(j, "text");
	if (text.len < 0)
		return;
	bool expected = occurs(text, value, flag != NULL && flag->kind == RK_JSON_TRUE);
	rk_assert(found == expected || (found && !(is_plain(text) && is_plain(value))));
	rk_assert(!found || (0 <= at.start && at.start <= at.end && at.end <= value.len));
}

static void
batches(const uint8_t *p, size_t n, struct rk_arena *a)
{
	uint8_t *copy = memcpy(rk_arena_raw(a, n + 1), p, n);
	const char *why;
	struct rk_out o;
	int64_t next;
	struct page_filter filter;

	rk_assert(page_filter_read(&filter, rk_json_read(rk_lit("{\"text\":\"topic\",\"header_name\":\"H\"}"), a, &why),
	    cases()) == NULL);
	if (n >= KP_BATCH_HEAD) /* else its checksum would hide the rest */
		kp_batch_seal(copy, n);
	for (int round = 0; round < 3; round++) {
		struct page_aborted aborted[] = { { 1, 3, false }, { -1, 0, false } };
		const struct page_scan scan = { 1, round < 2 ? INT64_MAX : 7, 5, round < 2 ? NULL : &filter, NULL, NULL,
			RK_STR_NULL, true, aborted, rk_countof(aborted) };
		rk_out_init(&o, a);
		struct rk_json_writer w = { .out = &o };
		rk_json_object(&w, NULL);
		page_records(round > 0 ? copy : p, n, &scan, &w);
		rk_json_end(&w);
		const struct rk_json *j = rk_json_read(rk_out_flat(&o, a), a, &why);
		rk_assert(j != NULL && rk_json_get(j, "records")->count <= 5);
		rk_assert(rk_json_int(rk_json_get(j, "next"), &next) && next >= 1 && next <= scan.end);
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct rk_arena a;

	rk_arena_init(&a, 256 << 20);
	if (n > 0 && p[0] < 128)
		question(p[0], (struct rk_str){ (const char *)p + 1, (int32_t)n - 1 }, &a);
	else if (n > 0 && p[0] >= SEARCH)
		search((struct rk_str){ (const char *)p + 1, (int32_t)n - 1 }, &a);
	else if (n > 0)
		batches(p + 1, n - 1, &a);
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const asked[] = { "{}", "{\"name\":\"\\u00fc\\n\\\\ü \\ud83d\\ude00\"}",
		"{\"topics\":null}", "{\"groups\":[\"a\",\"\"]}", "{\"group_ids\":[\"a\"]}",
		"{\"topics\":[{\"topic\":\"t\",\"partitions\":[{\"partition\":0,\"fetch_offset\":7}]}],\"cluster_id\":null}",
		"{\"topics\":[{\"name\":\"t\"}],\"cursor\":{\"topic_name\":\"t\",\"partition_index\":1}}", "{\"cursor\":null}",
		"{\"groups\":[{\"group_id\":\"g\",\"topics\":null}]}", "{\"include_fenced_brokers\":true,\"endpoint_type\":1}",
		"{\"topic\":\"t\",\"partition\":0,\"key\":null,\"value\":\"v\",\"headers\":[{\"key\":\"h\"}]}",
		"{\"resources\":[{\"resource_type\":2,\"resource_name\":\"t\",\"configuration_keys\":[\"k\"]}]}" };
	const struct kp_pair header = { rk_lit("h"), RK_STR_NULL };
	struct rk_str s = rk_str_of(asked[fuzz_draw(&seed) % rk_countof(asked)]);
	struct kp_build b;
	struct rk_arena a;

	rk_arena_init(&a, 16 << 20);
	to[0] = (uint8_t)fuzz_draw(&seed);
	if (to[0] >= SEARCH) {
		static const char *const filters[] = { "{\"text\":\"TOPIC\"}", "{\"text\":\"[{\",\"match_case\":true}",
			"{\"key\":\"g\",\"whole_key\":true,\"since\":0,\"until\":9}", "{\"header_text\":\"\"}",
			"{\"text\":\"Ü \\\\\"}", "{\"text\":\"7b 22\"}" };
		s = rk_arena_print(&a, "%s%c%s", filters[fuzz_draw(&seed) % rk_countof(filters)], 0, s.at);
	} else if (to[0] >= 128) {
		kp_build_start(&b, &a, 0, (int16_t)(fuzz_draw(&seed) % KP_CODECS), 1000);
		for (uint64_t i = fuzz_draw(&seed) % 8; i < 8; i++)
			kp_build_add_with(&b, 1000, RK_STR_NULL, s, &header, 1);
		s = kp_build_end(&b, 0, -1, -1, -1);
	}
	size_t len = (size_t)rk_min(s.len, (int64_t)size - 1);
	memcpy(to + 1, s.at, len);
	rk_arena_free(&a);
	return len + 1;
}
