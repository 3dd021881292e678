/* f_page.c - any bytes as a question of the page's: what is taken can be written, in every version that it may go in.
 * Any bytes as fetched batches: what comes of them is JSON, and goes on behind where it began. */
#include "protocol/batch.h"
#include "src/node/request/visit.h"
#include "src/console/json.h"
#include "tests/fuzz/fuzz.h"

static void
question(uint8_t which, struct rk_str text, struct rk_arena *a)
{
	const struct node_visit_api *row = &node_visit_apis[which % node_visit_apis_count];
	const struct kp_desc *d = kp_api(row->key)->req;
	void *msg = rk_arena_get(a, 1, kp_desc_size(d));
	const char *why;
	struct rk_out o;

	if (page_message(d, row->min, row->max, rk_json_read(text, a, &why), a, msg).len >= 0)
		return;
	for (int16_t v = row->min; v <= row->max; v++) {
		rk_out_init(&o, a);
		kp_write(d, v, msg, &o);
	}
}

static void
batches(const uint8_t *p, size_t n, struct rk_arena *a)
{
	uint8_t *copy = memcpy(rk_arena_raw(a, n + 1), p, n);
	const char *why;
	struct rk_out o;
	int64_t next;

	if (n >= KP_BATCH_HEAD) /* else its checksum would hide the rest */
		kp_batch_seal(copy, n);
	for (int sealed = 0; sealed < 2; sealed++) {
		rk_out_init(&o, a);
		rk_out_print(&o, "{");
		page_records(sealed ? copy : p, n, 1, 5, &o);
		rk_out_print(&o, "}");
		const struct rk_json *j = rk_json_read(rk_out_flat(&o, a), a, &why);
		rk_assert(j != NULL && rk_json_get(j, "records")->count <= 5);
		rk_assert(rk_json_int(rk_json_get(j, "next"), &next) && next >= 1);
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct rk_arena a;

	rk_arena_init(&a, 256 << 20);
	if (n > 0 && p[0] < 128)
		question(p[0], (struct rk_str){ (const char *)p + 1, (int32_t)n - 1 }, &a);
	else if (n > 0)
		batches(p + 1, n - 1, &a);
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const asked[] = { "{}", "{\"topics\":null}", "{\"groups\":[\"a\",\"\"]}", "{\"group_ids\":[\"a\"]}",
		"{\"topics\":[{\"topic\":\"t\",\"partitions\":[{\"partition\":0,\"fetch_offset\":7}]}],\"cluster_id\":null}",
		"{\"topics\":[{\"name\":\"t\"}],\"cursor\":{\"topic_name\":\"t\",\"partition_index\":1}}", "{\"cursor\":null}",
		"{\"groups\":[{\"group_id\":\"g\",\"topics\":null}]}", "{\"include_fenced_brokers\":true,\"endpoint_type\":1}",
		"{\"resources\":[{\"resource_type\":2,\"resource_name\":\"t\",\"configuration_keys\":[\"k\"]}]}" };
	const struct kp_pair header = { rk_lit("h"), RK_STR_NULL };
	struct rk_str s = rk_str_of(asked[fuzz_draw(&seed) % rk_countof(asked)]);
	struct kp_build b;
	struct rk_arena a;

	rk_arena_init(&a, 16 << 20);
	to[0] = (uint8_t)fuzz_draw(&seed);
	if (to[0] >= 128) {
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
