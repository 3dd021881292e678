/* t_data.c - claims about Produce and Fetch as handlers: who waits, for what, and what they are
 * told. */
#include "base/sched/sched.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/list_offsets.h"
#include "protocol/gen/produce.h"
#include "src/access/acl.h"
#include "src/access/quota/quota.h"
#include "src/api/account.h"
#include "src/api/records/early.h"
#include "src/tenant/tenant.h"
#include "tests/core/core_help.h"

static struct api_shared shared;
static struct api_call call, other;
static struct kp_fetch_req fq;
static struct kp_fetch_res fr, fr2;
static struct kp_fetch_req_topics ft;
static struct kp_fetch_req_topics_partitions fp[2];
static struct kp_produce_req pq;
static struct kp_produce_res pres;
static struct kp_produce_req_topic_data pt;
static struct kp_produce_req_topic_data_partition_data pp[2];
static uint32_t finished;

static void
heard_finish(struct api_call *c)
{
	ck_assert(c == &call || c == &other);
	finished++;
}

static struct access_who somebody = { .holds = 1, .principal = rk_lit("User:ANONYMOUS"), .peer = "127.0.0.1:5" };
static const struct api_node hears = { .finish = heard_finish };

static void
open_call(struct api_call *c, int16_t version)
{
	*c = (struct api_call){.shared = &shared, .who = &somebody, .now_ms = b.w.now_ms, .wall_ms = b.w.wall_ms};
	c->head.version = version;
	c->head.client_id = rk_lit("test");
	rk_arena_init(&c->arena, 64 << 20);
}

static void
fetch_of(int16_t version)
{
	rk_arena_free(&call.arena);
	open_call(&call, version);
	kp_defaults(&kp_fetch_req_d, &fq);
	kp_defaults(&kp_fetch_res_d, &fr);
	call.res = &fr;
	fq.max_wait_ms = 500;
	fq.min_bytes = 1;
	fq.max_bytes = 1 << 20;
	fq.replica_id = fq.replica_state.replica_id = -1;
	fq.session_epoch = -1;
	fq.topics.at = &ft;
	fq.topics.len = 1;
	ft.topic = rk_lit("t");
	memset(ft.topic_id.id, 1, 16);
	ft.partitions.at = fp;
	ft.partitions.len = 2;
	for (int32_t i = 0; i < 2; i++)
		fp[i] = (struct kp_fetch_req_topics_partitions){.partition = i,
		    .current_leader_epoch = -1,
		    .last_fetched_epoch = -1,
		    .partition_max_bytes = 1 << 20};
	finished = 0;
}

static void
begin(void)
{
	core_early_bytes = CORE_EARLY_BYTES;
	broker_begin();
	topic_is("t", 1, 2);
	shared = (struct api_shared){
	    .node = &hears, .env = &b.w.env, .conf = t_conf, .core = b.core, .timers = &b.timers, .node_id = 1};
	open_call(&call, 12);
	open_call(&other, 12);
	fetch_of(12);
}

static void
drop_files(struct kp_fetch_res *r)
{
	for (int32_t i = 0; i < r->responses.len; i++)
		for (int32_t k = 0; k < r->responses.at[i].partitions.len; k++)
			if (r->responses.at[i].partitions.at[k].records.out != NULL)
				rk_out_drop(r->responses.at[i].partitions.at[k].records.out);
	r->responses.len = 0;
}

static void
end(void)
{
	drop_files(&fr);
	drop_files(&fr2);
	if (call.abandon != NULL) {
		call.gone = true;
		call.abandon(&call);
	}
	broker_end();
	rk_arena_free(&call.arena);
	rk_arena_free(&other.arena);
}

static const struct kp_fetch_res_responses_partitions *
got(int32_t i)
{
	ck_assert_int_eq(fr.responses.len, 1);
	ck_assert_int_lt(i, fr.responses.at[0].partitions.len);
	return &fr.responses.at[0].partitions.at[i];
}

static uint64_t
bytes(int32_t i)
{
	return got(i)->records.out == NULL ? 0 : got(i)->records.out->bytes;
}

START_TEST(a_session_id_that_cannot_be_fails_the_request_as_it_stands)
{
	fq.session_id = INT32_MAX;
	fp[1].partition = 0; /* named twice, answered twice */
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_NOW);
	ck_assert_int_eq(fr.error_code, rk_err_wire(RK_UNKNOWN_SERVER_ERROR));
	ck_assert_int_eq(fr.session_id, INT32_MAX);
	ck_assert_int_eq(got(0)->error_code, rk_err_wire(RK_UNKNOWN_SERVER_ERROR));
	ck_assert_int_eq(got(1)->partition_index, 0);
}
END_TEST

START_TEST(a_fetch_of_nothing_waits_until_its_time_is_over)
{
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_LATER);
	pass(499);
	ck_assert_uint_eq(finished, 0);
	pass(1);
	ck_assert_uint_eq(finished, 1);
	ck_assert_int_eq(got(0)->error_code, 0);
	ck_assert_int_eq(got(0)->high_watermark, 0);
	ck_assert_uint_eq(bytes(0), 0);
	ck_assert_uint_eq(b.timers.count <= 4, 1);
}
END_TEST

START_TEST(a_waiting_fetch_wakes_when_its_records_are_stable)
{
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_LATER);
	struct rk_str s = batch_of(3, b.w.wall_ms);
	put(part("t", 1), s);
	ck_assert_uint_eq(finished, 0);
	settle();
	ck_assert_uint_eq(finished, 1);
	ck_assert_uint_eq(bytes(0), 0);
	ck_assert_uint_eq(bytes(1), (uint64_t)s.len);
	ck_assert_int_eq(got(1)->high_watermark, 3);
	ck_assert(rk_list_empty(&part("t", 0)->fetches));
}
END_TEST

START_TEST(a_fetch_waits_for_as_many_bytes_as_it_asked_for)
{
	struct rk_str s = batch_of(3, b.w.wall_ms);

	fq.min_bytes = s.len * 2;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_LATER);
	put(part("t", 0), s);
	settle();
	ck_assert_uint_eq(finished, 0);
	put(part("t", 1), s);
	settle();
	ck_assert_uint_eq(finished, 1);
	ck_assert_uint_eq(bytes(0) + bytes(1), 2 * (uint64_t)s.len);
}
END_TEST

/* An empty answer would look like the end of the log. */
START_TEST(records_on_the_disk_are_waited_for_though_the_fetch_may_not_wait)
{
	for (int i = 0; i < 200; i++)
		put(part("t", 1), batch_of(3, b.w.wall_ms));
	settle();
	b.w.cold = true;
	fq.max_wait_ms = fq.min_bytes = 0;
	fp[1].fetch_offset = 30;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_LATER);
	pass(1);
	settle();
	ck_assert_uint_eq(finished, 1);
	ck_assert_uint_gt(bytes(1), 0);
	ck_assert(rk_list_empty(&part("t", 0)->fetches));

	drop_files(&fr);
	fetch_of(12); /* and not for ever */
	fq.max_wait_ms = 0;
	fp[1].fetch_offset = 400;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_LATER);
	rk_timers_run(&b.timers, b.w.now_ms);
	rk_timers_run(&b.timers, b.w.now_ms + 9999);
	ck_assert_uint_eq(finished, 0);
	rk_timers_run(&b.timers, b.w.now_ms + 10000);
	ck_assert_uint_eq(finished, 1);
	ck_assert_uint_eq(bytes(1), 0);
	settle(); /* they come too late */
	ck_assert_uint_eq(finished, 1);
}
END_TEST

/* Partition 0 needs a worker's check, and partition 1 has new records. */
static void
one_needs_a_check(void)
{
	while (core_end(part("t", 0)) == 0 || st_log_bytes(part("t", 0)->log) < 100000)
		put(part("t", 0), batch_of(100, b.w.wall_ms));
	settle();
	pass(2000);
	put(part("t", 1), batch_of(3, b.w.wall_ms));
	settle();
	fetch_of(12);
}

START_TEST(a_fetch_that_has_records_waits_only_briefly_for_a_check)
{
	one_needs_a_check();
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_LATER);
	rk_timers_run(&b.timers, b.w.now_ms + 50);
	ck_assert(finished == 1 && bytes(0) == 0 && bytes(1) > 0);

	drop_files(&fr);
	fetch_of(12);
	fq.max_wait_ms = 0;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_NOW);

	drop_files(&fr);
	fetch_of(12);
	fq.min_bytes = 50000;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_LATER);
	rk_timers_run(&b.timers, b.w.now_ms + 499);
	ck_assert_uint_eq(finished, 0);
	rk_timers_run(&b.timers, b.w.now_ms + 500);
	ck_assert(finished == 1 && bytes(1) > 0);
	settle();
}
END_TEST

START_TEST(a_response_has_the_partitions_whose_checks_end_soon)
{
	one_needs_a_check();
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_LATER);
	settle();
	ck_assert(finished == 1 && bytes(0) >= 100000 && bytes(1) > 0);
}
END_TEST

START_TEST(an_error_never_waits)
{
	fp[1].partition = 9;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_NOW);
	ck_assert_int_eq(got(1)->error_code, rk_err_wire(RK_UNKNOWN_TOPIC_OR_PARTITION));
	fetch_of(13);
	ft.topic_id.id[3] = 77;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_NOW);
	ck_assert_int_eq(got(0)->error_code, rk_err_wire(RK_UNKNOWN_TOPIC_ID));
	fetch_of(12);
	fp[0].fetch_offset = 5;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_NOW);
	ck_assert_int_eq(got(0)->error_code, rk_err_wire(RK_OFFSET_OUT_OF_RANGE));
}
END_TEST

START_TEST(only_the_first_batch_may_be_larger_than_asked_for)
{
	struct rk_str s = batch_of(3, b.w.wall_ms);

	put(part("t", 0), s);
	put(part("t", 1), s);
	settle();
	fq.max_bytes = 1;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_NOW);
	ck_assert_uint_eq(bytes(0), (uint64_t)s.len);
	ck_assert_uint_eq(bytes(1), 0);
	ck_assert_int_eq(got(1)->high_watermark, 3);
}
END_TEST

START_TEST(a_deleted_topic_ends_the_wait)
{
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_LATER);
	topic_gone(1);
	ck_assert_uint_eq(finished, 1);
	ck_assert_int_eq(got(0)->error_code, rk_err_wire(RK_UNKNOWN_TOPIC_OR_PARTITION));
}
END_TEST

START_TEST(a_lost_connection_leaves_no_wait_behind)
{
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_LATER);
	call.gone = true;
	call.abandon(&call);
	ck_assert_uint_eq(finished, 1);
	ck_assert(rk_list_empty(&part("t", 0)->fetches));
	ck_assert(rk_list_empty(&part("t", 1)->fetches));
	fr.responses.len = 0;
}
END_TEST

START_TEST(a_session_tells_only_what_is_new)
{
	fq.session_epoch = 0;
	fq.max_wait_ms = 0;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_NOW);
	int32_t id = fr.session_id;
	ck_assert_int_ne(id, 0);
	ck_assert_int_eq(fr.responses.at[0].partitions.len, 2);
	fetch_of(12);
	fq.session_id = id;
	fq.session_epoch = 1;
	fq.topics.len = 0;
	fq.max_wait_ms = 0;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_NOW);
	ck_assert_int_eq(fr.responses.len, 0);
	put(part("t", 1), batch_of(3, b.w.wall_ms));
	settle();
	fq.session_epoch = 2;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_NOW);
	ck_assert_int_eq(fr.responses.len, 1);
	ck_assert_int_eq(fr.responses.at[0].partitions.len, 1);
	ck_assert_int_eq(got(0)->partition_index, 1);
	ck_assert_uint_gt(bytes(0), 0);
	drop_files(&fr);
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_NOW); /* the same epoch again */
	ck_assert_int_eq(fr.error_code, rk_err_wire(RK_INVALID_FETCH_SESSION_EPOCH));
	fq.session_id = id ^ 1;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_NOW);
	ck_assert_int_eq(fr.error_code, rk_err_wire(RK_FETCH_SESSION_ID_NOT_FOUND));
}
END_TEST

START_TEST(a_session_outlives_its_eviction_while_somebody_waits)
{
	fq.session_epoch = 0;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_LATER);
	struct core_session *s = core_session_get(b.core, fr.session_id);
	ck_assert_ptr_nonnull(s);
	ck_assert_uint_eq(s->refs, 2);
	core_session_remove(b.core, s);
	ck_assert_ptr_null(core_session_get(b.core, fr.session_id));
	pass(500);
	ck_assert_uint_eq(finished, 1);
	ck_assert_str_eq(fr.responses.at[0].topic.at, "t");
}
END_TEST

START_TEST(a_session_forgets_no_partition_that_a_waiting_fetch_uses)
{
	struct kp_fetch_req_forgotten_topics_data topic = { .topic = rk_lit("t"), .partitions = { &(int32_t){ 0 }, 1 } };
	struct kp_fetch_res second = { 0 };

	other = call;
	fq.session_epoch = 0;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_LATER);
	struct kp_fetch_req forget = { .replica_id = -1, .replica_state = { -1, -1 }, .session_id = fr.session_id,
		.session_epoch = 1, .forgotten_topics_data = { &topic, 1 } };
	ck_assert_int_eq(api_fetch(&other, &forget, &second), API_NOW);
	ck_assert_int_eq(second.error_code, rk_err_wire(RK_FETCH_SESSION_ID_NOT_FOUND));
	pass(500);
	ck_assert_uint_eq(finished, 1);
	ck_assert_int_eq(fr.responses.at[0].partitions.len, 2);
}
END_TEST

START_TEST(the_cache_of_sessions_has_its_size)
{
	uint32_t slots = (uint32_t)t_conf->max_incremental_fetch_session_cache_slots;

	for (uint32_t i = 0; i < slots; i++)
		ck_assert_ptr_nonnull(core_session_new(b.core, RK_STR_NULL, true, 1, 0, b.w.now_ms));
	ck_assert_ptr_null(core_session_new(b.core, RK_STR_NULL, true, 1, 0, b.w.now_ms));
	ck_assert_ptr_nonnull(core_session_new(b.core, RK_STR_NULL, true, 1, 0, b.w.now_ms + 120001));
	ck_assert_uint_eq(b.core->sessions.count, slots);
	ck_assert_uint_eq(b.core->sessions.evicted, 1);
	fq.session_epoch = 0;
	fq.max_wait_ms = 0;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_NOW);
	ck_assert_int_eq(fr.session_id, 0); /* no room: served without */
	ck_assert_int_eq(fr.responses.len, 1);
}
END_TEST

static void
produce_of(struct api_call *c, int16_t acks)
{
	struct rk_str s = batch_of(3, b.w.wall_ms);

	open_call(c, 9);
	c->res = &pres;
	kp_defaults(&kp_produce_req_d, &pq);
	kp_defaults(&kp_produce_res_d, &pres);
	pq.acks = acks;
	pq.timeout_ms = 1000;
	pq.topic_data.at = &pt;
	pq.topic_data.len = 1;
	pt.name = rk_lit("t");
	pt.partition_data.at = pp;
	pt.partition_data.len = 2;
	for (int32_t i = 0; i < 2; i++) {
		pp[i].index = i;
		pp[i].records =
		    (struct kp_records){.at = rk_arena_raw(&b.arena, (size_t)s.len), .len = s.len};
		memcpy(pp[i].records.at, s.at, (size_t)s.len);
	}
	finished = 0;
}

static const struct kp_produce_res_responses_partition_responses *
answered(int32_t i)
{
	ck_assert_int_eq(pres.responses.len, 1);
	ck_assert_int_lt(i, pres.responses.at[0].partition_responses.len);
	return &pres.responses.at[0].partition_responses.at[i];
}

START_TEST(acks_all_is_answered_once_when_every_partition_is_stable)
{
	produce_of(&other, -1);
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_LATER);
	ck_assert_uint_eq(finished, 0);
	settle();
	ck_assert_uint_eq(finished, 1);
	for (int32_t i = 0; i < 2; i++) {
		ck_assert_int_eq(answered(i)->error_code, 0);
		ck_assert_int_eq(answered(i)->base_offset, 0);
	}
}
END_TEST

START_TEST(acks_1_and_0_do_not_wait)
{
	produce_of(&other, 1);
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_NOW);
	ck_assert_int_eq(answered(1)->base_offset, 0);
	rk_arena_free(&other.arena);
	produce_of(&other, 0);
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_SILENT);
	ck_assert_int_eq(core_end(part("t", 0)), 6);
	rk_arena_free(&other.arena);
	produce_of(&other, 0);
	pp[0].records.len -= 4;
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_CLOSE);
}
END_TEST

START_TEST(a_request_waits_for_an_evicted_page_but_not_without_end)
{
	for (uint32_t stays_cold = 0; stays_cold < 2; stays_cold++) {
		put(part("t", 1), batch_of(3, b.w.wall_ms));
		st_log_sync_files(part("t", 1)->log);
		settle();
		int64_t end = core_end(part("t", 1));
		b.w.cold = true;
		rk_arena_free(&other.arena);
		produce_of(&other, 1);
		other.req = &pq;
		other.res = &pres;
		finished = 0;
		ck_assert_int_eq(api_produce(&other, &pq, &pres), API_LATER);
		pass(1);
		ck_assert(other.first && core_end(part("t", 1)) == end);
		ck_assert_int_eq(rk_sched_next_ms(&b.timers), INT64_MAX); /* it does not spin, or delay other jobs */
		b.w.cold = stays_cold;
		for (uint32_t ms = 0; ms < (stays_cold ? 2000 : 1); ms++)
			pass(1);
		ck_assert_uint_eq(finished, 1);
		ck_assert_int_eq(answered(1)->base_offset, end);
	}
	st_log_sync_files(part("t", 1)->log);
	settle();
	ck_assert(st_log_end_is_cold(part("t", 1)->log));
	rk_arena_free(&other.arena);
	produce_of(&other, 0);
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_SILENT);
}
END_TEST

/* 40 MB of zeros in a few kilobytes, for a topic that has keys looked at. */
static struct rk_str
bomb(void)
{
	static const char zeros[1 << 20];
	struct kp_build w;

	kp_build_start(&w, &b.arena, 0, KP_GZIP, b.w.wall_ms);
	for (int i = 0; i < 40; i++)
		kp_build_add(&w, b.w.wall_ms, rk_lit("k"), (struct rk_str){ zeros, sizeof zeros });
	return kp_build_end(&w, -1, -1, -1, -1);
}

START_TEST(a_worker_opens_what_is_large_inside)
{
	struct rk_str s = bomb();

	ck_assert_int_lt(s.len, 1 << 17);
	config_is("t", "cleanup.policy", "compact");
	produce_of(&other, 1);
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_NOW); /* small ones are opened at once */
	rk_arena_free(&other.arena);
	produce_of(&other, 1);
	other.req = &pq;
	pp[1].records = (struct kp_records){ .at = (uint8_t *)(uintptr_t)s.at, .len = s.len };
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_LATER);
	ck_assert(other.first && other.abandon == NULL);
	ck_assert_int_eq(core_end(part("t", 0)), 3); /* nothing is appended before all can be */
	settle();
	ck_assert_uint_eq(finished, 1);
	ck_assert_int_eq(other.fate, API_NOW);
	ck_assert_int_eq(answered(0)->error_code, 0);
	ck_assert_int_eq(answered(1)->error_code, 0);
	ck_assert_int_eq(core_end(part("t", 1)), 43);
}
END_TEST

START_TEST(who_leaves_while_a_worker_checks_has_produced)
{
	core_early_bytes = 0;
	produce_of(&other, -1);
	other.req = &pq;
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_LATER);
	ck_assert(other.abandon == NULL);
	other.gone = true;
	settle();
	ck_assert_uint_eq(finished, 1);
	ck_assert_int_eq(core_end(part("t", 0)), 3);
	ck_assert(rk_list_empty(&part("t", 0)->acks));
}
END_TEST

static enum api_fate
produce_both(struct rk_str first, struct rk_str second)
{
	produce_of(&other, 1);
	other.req = &pq;
	for (int i = 0; i < 2; i++) {
		struct rk_str s = rk_arena_str(&b.arena, i == 0 ? first : second);
		pp[i].records = (struct kp_records){ .at = (uint8_t *)(uintptr_t)s.at, .len = s.len };
	}
	return api_produce(&other, &pq, &pres);
}

static struct rk_str
zeros_batch(enum kp_codec codec, int32_t records, int32_t each, struct rk_str key)
{
	struct rk_str value = { rk_arena_get(&b.arena, 1, (size_t)each), each };
	struct kp_build w;

	kp_build_start(&w, &b.arena, 0, (int16_t)codec, b.w.wall_ms);
	for (int i = 0; i < records; i++)
		kp_build_add(&w, b.w.wall_ms, key, value);
	return kp_build_end(&w, -1, -1, -1, -1);
}

START_TEST(the_loop_has_one_allowance_for_all_batches_of_a_request)
{
	struct rk_str s = zeros_batch(KP_ZSTD, 1, 40000, rk_lit("k"));

	config_is("t", "cleanup.policy", "compact");
	ck_assert_int_eq(produce_both(s, s), API_LATER);
	settle();
	ck_assert(answered(0)->error_code == 0 && answered(1)->error_code == 0);
}
END_TEST

START_TEST(a_slow_level_never_runs_on_the_loop)
{
	struct rk_str s = zeros_batch(KP_NONE, 1, 10, rk_lit("k"));

	config_is("t", "compression.type", "zstd");
	ck_assert_int_eq(produce_both(s, s), API_NOW);
	rk_arena_free(&other.arena);
	config_is("t", "compression.zstd.level", "19");
	ck_assert_int_eq(produce_both(s, s), API_LATER);
	settle();
	ck_assert(answered(0)->base_offset == 1 && answered(1)->base_offset == 1);
}
END_TEST

START_TEST(a_config_that_changes_during_the_wait_brings_no_codec_to_the_loop)
{
	ck_assert_int_eq(produce_both(zeros_batch(KP_NONE, 1, 10, rk_lit("k")), zeros_batch(KP_NONE, 2, 700000, rk_lit("k"))),
	    API_LATER);
	config_is("t", "compression.type", "gzip");
	settle();
	ck_assert_int_eq(answered(0)->error_code, rk_err_wire(RK_REQUEST_TIMED_OUT));
}
END_TEST

static void
no_work(void *arg)
{
	(void)arg;
}

static void
drop_account(void *account, enum rk_err err)
{
	(void)err;
	rk_account_drop(account);
}

/* Further work of the same owner waits for it, until settle. */
static void
occupy_worker(void)
{
	static struct rk_task earlier;
	struct rk_account *account = api_account(&call);

	earlier = (struct rk_task){ .account = account, .fn = no_work, .done = drop_account, .arg = account };
	rk_compute(&b.w.env, &earlier);
}

START_TEST(a_search_that_gets_no_worker_in_30_s_times_out)
{
	struct kp_list_offsets_req_topics_partitions p = { .current_leader_epoch = -1, .timestamp = 1 };
	struct kp_list_offsets_req_topics t = { .name = rk_lit("t"), .partitions = { &p, 1 } };
	struct kp_list_offsets_req q = { .replica_id = -1, .topics = { &t, 1 } };
	struct kp_list_offsets_res res = { 0 };

	put(part("t", 0), zeros_batch(KP_ZSTD, 2, 1 << 20, rk_lit("k")));
	settle();
	occupy_worker();
	ck_assert_int_eq(api_list_offsets(&other, &q, &res), API_LATER);
	rk_timers_run(&b.timers, b.w.now_ms += 30000);
	ck_assert_uint_eq(finished, 1);
	ck_assert_int_eq(res.topics.at[0].partitions.at[0].error_code, rk_err_wire(RK_REQUEST_TIMED_OUT));
	settle();
}
END_TEST

START_TEST(a_request_that_is_not_checked_in_30_s_times_out)
{
	struct rk_str s = zeros_batch(KP_NONE, 1, 10, rk_lit("k"));

	config_is("t", "compression.type", "gzip");
	occupy_worker();
	ck_assert_int_eq(produce_both(s, s), API_LATER);
	rk_timers_run(&b.timers, b.w.now_ms += 30000);
	settle();
	ck_assert_uint_eq(finished, 1);
	ck_assert_int_eq(answered(1)->error_code, rk_err_wire(RK_REQUEST_TIMED_OUT));
	ck_assert(answered(1)->error_message.len > 0 && core_end(part("t", 1)) == 0);
}
END_TEST

START_TEST(recompression_enlarges_a_request_only_so_far)
{
	struct rk_str s = zeros_batch(KP_ZSTD, 33, 1 << 20, rk_lit("k"));

	config_is("t", "compression.type", "uncompressed");
	config_is("t", "max.message.bytes", "50000000");
	ck_assert_int_eq(produce_both(s, s), API_LATER);
	for (int turns = 0; finished == 0 && turns < 1000; turns++) {
		settle();
		rk_timers_run(&b.timers, ++b.w.now_ms);
	}
	ck_assert_int_eq(answered(0)->error_code, 0);
	ck_assert_int_eq(answered(1)->error_code, rk_err_wire(RK_REQUEST_TIMED_OUT));
}
END_TEST

START_TEST(only_so_many_refused_records_are_listed)
{
	struct rk_str s = zeros_batch(KP_NONE, 50000, 1, RK_STR_NULL);

	config_is("t", "cleanup.policy", "compact");
	ck_assert_int_eq(produce_both(s, s), API_NOW);
	ck_assert_int_eq(answered(1)->error_code, rk_err_wire(RK_INVALID_RECORD));
	ck_assert(answered(0)->record_errors.len == 8192 && answered(1)->record_errors.len == 3);
	ck_assert_ptr_nonnull(strstr(answered(1)->error_message.at, "due to 50000 record errors"));
}
END_TEST

/* One batch of producer 7, to partition 0. */
static void
number(const char *topic, int32_t sequence)
{
	struct rk_str s = batch_from(7, 0, sequence);

	rk_arena_free(&other.arena);
	produce_of(&other, 1);
	pt.name = rk_str_of(topic);
	pt.partition_data.len = 1;
	memcpy(pp[0].records.at = rk_arena_raw(&b.arena, (size_t)s.len), s.at, (size_t)s.len);
	pp[0].records.len = s.len;
	other.req = &pq;
}

static enum rk_err
numbered(const char *topic, int32_t sequence)
{
	number(topic, sequence);
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_NOW);
	return rk_err_of_wire(answered(0)->error_code);
}

static enum rk_err
numbered_after_wait(int32_t sequence, int64_t wait_ms)
{
	number("t", sequence);
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_LATER);
	b.w.now_ms += wait_ms;
	settle();
	return rk_err_of_wire(answered(0)->error_code);
}

START_TEST(a_topic_id_that_becomes_known_during_the_wait_is_not_written_to)
{
	core_early_bytes = 0;
	produce_of(&other, 1);
	struct kp_produce_req_topic_data topics[] = { { .partition_data = { &pp[0], 1 } },
		{ .partition_data = { &pp[1], 1 } } };
	memset(topics[0].topic_id.id, 1, 16);
	memset(topics[1].topic_id.id, 2, 16);
	pq.topic_data.at = topics;
	pq.topic_data.len = 2;
	other.head.version = 13;
	other.req = &pq;
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_LATER);
	topic_is("secret", 2, 2);
	settle();
	ck_assert_int_eq(pres.responses.at[1].partition_responses.at[0].error_code, rk_err_wire(RK_UNKNOWN_TOPIC_ID));
	ck_assert(core_end(part("t", 0)) == 3 && core_end(part("secret", 1)) == 0);
}
END_TEST

START_TEST(a_refused_batch_keeps_its_place_while_its_successors_wait)
{
	core_cut_off(b.core, true);
	ck_assert_int_eq(numbered("t", 0), RK_NOT_LEADER_OR_FOLLOWER);
	core_cut_off(b.core, false);
	config_is("t", "compression.type", "gzip");
	b.w.now_ms += 86400000; /* a throttle */
	for (int32_t i = 1; i < 5; i++)
		ck_assert_int_eq(numbered_after_wait(100 * i, 29000), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(core_end(part("t", 0)), 0);
	ck_assert_int_eq(numbered_after_wait(0, 29000), RK_OK);
}
END_TEST

START_TEST(a_batch_that_is_refused_for_good_is_not_overtaken)
{
	config_is("t", "max.message.bytes", "1");
	ck_assert_int_eq(numbered("t", 0), RK_MESSAGE_TOO_LARGE);
	config_is("t", "max.message.bytes", "1000000");
	ck_assert_int_eq(numbered("t", 100), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(core_end(part("t", 0)), 0);
	ck_assert_int_eq(numbered("t", 0), RK_OK);
}
END_TEST

START_TEST(a_producer_that_gives_a_batch_up_continues_without_delay)
{
	config_is("t", "max.message.bytes", "1");
	ck_assert_int_eq(numbered("t", 0), RK_MESSAGE_TOO_LARGE);
	config_is("t", "max.message.bytes", "1000000");
	for (int32_t i = 0; i < 20; i++)
		ck_assert_int_eq(numbered("t", 100), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(numbered("t", 100), RK_OK);
	config_is("t", "max.message.bytes", "1");
	ck_assert_int_eq(numbered("t", 200), RK_MESSAGE_TOO_LARGE);
	config_is("t", "max.message.bytes", "1000000");
	ck_assert_int_eq(numbered("t", 300), RK_OUT_OF_ORDER_SEQUENCE_NUMBER); /* it is known now */
}
END_TEST

START_TEST(a_denied_batch_holds_up_only_its_own_principal)
{
	struct access_who stranger = somebody;

	stranger.principal = rk_lit("User:stranger");
	shared.book = access_book_new(RK_STR_NULL, false);
	ck_assert_int_eq(numbered("t", 0), RK_TOPIC_AUTHORIZATION_FAILED);
	access_book_free(shared.book);
	shared.book = NULL;
	ck_assert_int_eq(numbered("t", 100), RK_NOT_LEADER_OR_FOLLOWER);
	number("t", 100);
	other.who = &stranger;
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_NOW);
	ck_assert_int_eq(answered(0)->error_code, 0);
}
END_TEST

START_TEST(an_owner_with_many_refused_batches_evicts_only_its_own)
{
	struct rk_str first = batch_from(8, 0, 0), second = batch_from(8, 0, 100);
	struct core_append a = { .at = (uint8_t *)(uintptr_t)first.at, .len = first.len };

	ck_assert_int_eq(numbered("late", 0), RK_UNKNOWN_TOPIC_OR_PARTITION);
	for (a.place = 0; a.place < 70000; a.place++)
		core_missed(b.core, &a, 1, RK_NOT_LEADER_OR_FOLLOWER);
	a = (struct core_append){ .at = (uint8_t *)(uintptr_t)second.at, .len = second.len };
	ck_assert(!core_behind_missed(b.core, &a, false));
	a.place = 69999;
	ck_assert(core_behind_missed(b.core, &a, false));
	topic_is("late", 2, 1);
	ck_assert_int_eq(numbered("late", 100), RK_NOT_LEADER_OR_FOLLOWER);
}
END_TEST

/* The caller becomes a member of the tenant shop, whose topics begin with "t". */
static void
join_tenant(void)
{
	const struct conf_pair prefix = { rk_lit("rookery.tenant.shop.prefix"), rk_lit("t") };

	shared.tenants = tenant_set_new(&prefix, 1);
	somebody.tenant = tenant_named(shared.tenants, rk_lit("shop"));
	somebody.tenant_version = shared.tenants->version = 1;
}

static void
leave_tenant(void)
{
	tenant_set_free(shared.tenants);
	shared.tenants = NULL;
}

START_TEST(a_principal_without_a_tenant_or_quota_is_not_refused_for_its_waiting_requests)
{
	somebody.principal = rk_lit("User:alice");
	b.w.env.budget.limit = 4 << 20;
	call.frame.len = 1 << 20;
	config_is("t", "compression.type", "gzip");
	occupy_worker();
	ck_assert_int_eq(numbered_after_wait(0, 0), RK_OK);
	somebody.principal = rk_lit("User:ANONYMOUS");
}
END_TEST

START_TEST(a_tenants_waiting_requests_hold_a_quarter_of_the_budget_and_keep_their_order)
{
	int32_t each = kp_batch_count(batch_from(7, 0, 0).at);

	join_tenant();
	b.w.env.budget.limit = 4 << 20;
	call.frame.len = 1 << 20;
	config_is("t", "compression.type", "gzip");
	occupy_worker();
	ck_assert_int_eq(numbered("t", 0), RK_REQUEST_TIMED_OUT);
	ck_assert_ptr_nonnull(strstr(answered(0)->error_message.at, "queued.max.request.bytes"));
	struct access_who other_tenant = somebody;
	other_tenant.tenant = &(struct tenant){ .name = rk_lit("bank") };
	call.who = &other_tenant;
	struct rk_account *account = api_account(&call);
	ck_assert_ptr_nonnull(account);
	rk_account_drop(account);
	settle();
	ck_assert_int_eq(numbered_after_wait(each, 0), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert(numbered_after_wait(0, 0) == RK_OK && numbered_after_wait(each, 0) == RK_OK);
	leave_tenant();
}
END_TEST

START_TEST(one_larger_request_may_wait_unless_a_quota_pauses_it)
{
	shared.quotas = access_quota_new(11, 1000);
	ck_assert_int_eq(access_quota_set(shared.quotas, QUOTA_REQUEST, (struct quota_part){ .is = QUOTA_ABSENT },
	    (struct quota_part){ QUOTA_NAMED, rk_lit("test") }, 1), RK_OK);
	b.w.env.budget.limit = 4 << 20;
	call.frame.len = 3 << 20;
	struct rk_account *account = api_account(&call);
	ck_assert_ptr_nonnull(account);
	account->charge(account, 1000000000);
	rk_account_drop(account);
	ck_assert_ptr_null(api_account(&call));
	access_quota_free(shared.quotas);
}
END_TEST

START_TEST(a_batch_does_not_take_the_place_of_a_refused_one_before_it)
{
	int32_t each = kp_batch_count(batch_from(7, 0, 0).at);

	ck_assert_int_eq(numbered("late", 0), RK_UNKNOWN_TOPIC_OR_PARTITION);
	topic_is("late", 2, 1);
	ck_assert_int_eq(numbered("late", each), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(numbered("t", each), RK_OK); /* nothing is missing there that is known of */
	ck_assert_int_eq(numbered("late", 0), RK_OK);
	ck_assert_int_eq(numbered("late", each), RK_OK);
	ck_assert_int_eq(core_end(part("late", 0)), 2 * each);
}
END_TEST

START_TEST(a_batch_does_not_take_the_place_of_one_that_found_the_disk_full)
{
	int32_t each = kp_batch_count(batch_from(7, 0, 0).at);

	topic_is("new", 2, 1);
	b.w.fail_write_after = 0;
	b.w.fail_with = RK_NO_SPACE;
	b.w.fail_on = "new-0/partition.metadata";
	ck_assert_int_eq(numbered("new", 0), RK_KAFKA_STORAGE_ERROR);
	ck_assert_int_eq(numbered("new", each), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(numbered("new", 0), RK_OK);
}
END_TEST

START_TEST(a_refused_batch_is_not_waited_for_for_ever)
{
	core_cut_off(b.core, true);
	ck_assert_int_eq(numbered("t", 100), RK_NOT_LEADER_OR_FOLLOWER);
	core_cut_off(b.core, false);
	b.w.now_ms += 29999;
	for (int i = 0; i < 30; i++)
		ck_assert_int_eq(numbered("t", 200), RK_NOT_LEADER_OR_FOLLOWER);
	b.w.now_ms += 1;
	ck_assert_int_eq(numbered("t", 300), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(numbered("t", 300), RK_NOT_LEADER_OR_FOLLOWER); /* 200 has taken the place of 100 */
	ck_assert_int_eq(numbered("t", 200), RK_OK);
}
END_TEST

START_TEST(a_gap_in_the_sequence_is_an_error_unless_a_refusal_has_left_it)
{
	int32_t each = kp_batch_count(batch_from(7, 0, 0).at);

	ck_assert_int_eq(numbered("t", 0), RK_OK);
	core_cut_off(b.core, true);
	ck_assert_int_eq(numbered("t", each), RK_NOT_LEADER_OR_FOLLOWER);
	core_cut_off(b.core, false);
	ck_assert_int_eq(numbered("t", 2 * each), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(numbered("t", each), RK_OK);
	ck_assert_int_eq(numbered("t", 3 * each), RK_OUT_OF_ORDER_SEQUENCE_NUMBER);
}
END_TEST

START_TEST(a_tenants_limit_refuses_the_retries_of_a_batch_and_lets_no_later_one_overtake_it)
{
	join_tenant();
	ck_assert_int_eq(numbered("t", 0), RK_OK);
	struct tenant *t = tenant_named(shared.tenants, rk_lit("shop"));
	topic_is("t2", 2, 1);
	t->max[TENANT_STORAGE] = 1;
	for (int i = 0; i < 2; i++)
		ck_assert_int_eq(numbered("t2", 0), RK_POLICY_VIOLATION);
	t->max[TENANT_STORAGE] = -1;
	ck_assert_int_eq(numbered("t2", 100), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(numbered("t2", 0), RK_OK);
	leave_tenant();
}
END_TEST

START_TEST(odd_acks_are_refused_whatever_comes_with_them)
{
	core_early_bytes = 0;
	produce_of(&other, 2);
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_NOW);
	ck_assert_int_eq(answered(0)->error_code, rk_err_wire(RK_INVALID_REQUIRED_ACKS));
	ck_assert_int_eq(core_end(part("t", 0)), 0);
}
END_TEST

START_TEST(a_long_batch_that_comes_again_is_stored_once)
{
	core_early_bytes = 0;
	for (int i = 0; i < 2; i++) {
		produce_of(&other, 1);
		other.req = &pq;
		struct rk_str s = batch_from(7, 0, 0);
		memcpy(pp[0].records.at = rk_arena_raw(&b.arena, (size_t)s.len), s.at, (size_t)s.len);
		pp[0].records.len = s.len;
		ck_assert_int_eq(api_produce(&other, &pq, &pres), API_LATER);
		settle();
		ck_assert_uint_eq(finished, 1);
		ck_assert_int_eq(answered(0)->error_code, 0);
		ck_assert_int_eq(answered(0)->base_offset, 0);
		rk_arena_free(&other.arena);
	}
	open_call(&other, 9); /* for the end */
}
END_TEST

START_TEST(a_node_that_ends_waits_for_no_check)
{
	core_early_bytes = 0;
	produce_of(&other, -1);
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_LATER);
	posix_forget(&b.w);
	api_early_free(&shared);
	ck_assert_uint_eq(finished, 1);
	ck_assert_int_eq(other.fate, API_CLOSE);
	ck_assert_int_eq(core_end(part("t", 0)), 0);
}
END_TEST

START_TEST(a_sync_that_never_comes_back_times_out)
{
	produce_of(&other, -1);
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_LATER);
	b.w.now_ms += 1000;
	rk_timers_run(&b.timers, b.w.now_ms);
	ck_assert_uint_eq(finished, 1);
	ck_assert_int_eq(answered(0)->error_code, rk_err_wire(RK_REQUEST_TIMED_OUT));
	ck_assert_int_eq(answered(0)->base_offset, 0);
	ck_assert(rk_list_empty(&part("t", 0)->acks));
}
END_TEST

START_TEST(a_partition_named_twice_is_appended_to_once)
{
	produce_of(&other, 1);
	pp[1].index = 0;
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_NOW);
	ck_assert_int_eq(pres.responses.at[0].partition_responses.len, 1);
	ck_assert_int_eq(core_end(part("t", 0)), 3);
}
END_TEST

START_TEST(what_cannot_be_a_batch_fails_the_whole_request)
{
	produce_of(&other, -1);
	pp[1].records.at[16] = 3;
	ck_assert_int_eq(api_produce(&other, &pq, &pres), API_NOW);
	ck_assert_int_eq(answered(0)->error_code, rk_err_wire(RK_CORRUPT_MESSAGE));
	ck_assert_str_eq(answered(0)->error_message.at, "Invalid magic found in record: 3");
	ck_assert_int_eq(core_end(part("t", 0)), 0);
}
END_TEST

/* Five records of a producer's transaction, or its marker. */
static void
in_txn(struct st_log *log, int64_t producer, const char *marker)
{
	struct kp_build w;
	struct st_appended a;

	kp_build_start(&w, &b.arena, 0, marker == NULL ? KP_ATTR_TXN : KP_ATTR_TXN | KP_ATTR_CONTROL, b.w.wall_ms);
	for (int i = 0; i < (marker == NULL ? 5 : 1); i++)
		kp_build_add(&w, b.w.wall_ms, (struct rk_str){marker == NULL ? "key" : marker, 4},
		    (struct rk_str){"\0\0\0\0\0", 6});
	struct rk_str s = kp_build_end(&w, -1, producer, 0, marker == NULL ? 0 : -1);
	ck_assert_int_eq(st_log_append(log, (uint8_t *)(uintptr_t)s.at, (uint32_t)s.len, 0, b.w.wall_ms, &a), RK_OK);
}

/* One that was aborted, 0 to 4 and its marker, and an open one; all of it is below the high watermark. */
static struct st_log *
undecided(void)
{
	struct core_partition *p = part("t", 0);
	struct st_log *log;

	ck_assert_int_eq(core_log_for_write(p, &log), RK_OK);
	in_txn(log, 7, NULL);
	in_txn(log, 7, "\0\0\0\0");
	in_txn(log, 8, NULL);
	p->unsynced = true;
	core_touch(p);
	settle();
	ck_assert(p->high == 11 && core_stable(p) == 6);
	fq.isolation_level = 1;
	return log;
}

START_TEST(what_may_be_undecided_does_not_pass_for_committed)
{
	struct st_log *log = undecided();

	while (!st_log_cool(log))
		ck_assert_uint_gt(posix_pump(&b.w), 0);
	ck_assert_int_gt(st_log_bytes(log), 0); /* its files are known again, not yet its producers */
	b.w.fail_list = "t-0";
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_NOW);
	ck_assert_uint_eq(bytes(0), 0);
	ck_assert_int_eq(got(0)->error_code, rk_err_wire(RK_KAFKA_STORAGE_ERROR));
}
END_TEST

START_TEST(an_aborted_transaction_that_cannot_be_told_of_takes_its_records_along)
{
	undecided();
	b.w.no_descriptor = true;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_NOW);
	ck_assert_uint_eq(bytes(0), 0);
	ck_assert_int_eq(got(0)->error_code, rk_err_wire(RK_KAFKA_STORAGE_ERROR));
	b.w.no_descriptor = false;
	fetch_of(12);
	fq.isolation_level = 1;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_NOW);
	ck_assert_int_eq(got(0)->aborted_transactions.len, 1);
	ck_assert_uint_gt(bytes(0), 0);
}
END_TEST

START_TEST(an_idle_consumer_costs_little)
{
	fq.session_epoch = 0;
	ck_assert_int_eq(api_fetch(&call, &fq, &fr), API_LATER);
	ck_assert_uint_le(call.arena.used, 4096);
	ck_assert_uint_le(sizeof(struct core_session) + 2 * sizeof(struct core_session_part), 1024);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {a_session_id_that_cannot_be_fails_the_request_as_it_stands,
	    a_fetch_of_nothing_waits_until_its_time_is_over,
	    a_waiting_fetch_wakes_when_its_records_are_stable,
	    records_on_the_disk_are_waited_for_though_the_fetch_may_not_wait,
	    a_fetch_that_has_records_waits_only_briefly_for_a_check, a_response_has_the_partitions_whose_checks_end_soon,
	    a_fetch_waits_for_as_many_bytes_as_it_asked_for, an_error_never_waits,
	    only_the_first_batch_may_be_larger_than_asked_for, a_deleted_topic_ends_the_wait,
	    a_lost_connection_leaves_no_wait_behind, a_session_tells_only_what_is_new,
	    a_session_outlives_its_eviction_while_somebody_waits,
	    a_session_forgets_no_partition_that_a_waiting_fetch_uses,
	    the_cache_of_sessions_has_its_size,
	    acks_all_is_answered_once_when_every_partition_is_stable, acks_1_and_0_do_not_wait,
	    a_request_waits_for_an_evicted_page_but_not_without_end,
	    a_worker_opens_what_is_large_inside, who_leaves_while_a_worker_checks_has_produced,
	    the_loop_has_one_allowance_for_all_batches_of_a_request, a_slow_level_never_runs_on_the_loop,
	    a_config_that_changes_during_the_wait_brings_no_codec_to_the_loop,
	    a_request_that_is_not_checked_in_30_s_times_out, recompression_enlarges_a_request_only_so_far,
	    only_so_many_refused_records_are_listed,
	    odd_acks_are_refused_whatever_comes_with_them, a_batch_does_not_take_the_place_of_one_that_found_the_disk_full,
	    a_refused_batch_is_not_waited_for_for_ever, a_search_that_gets_no_worker_in_30_s_times_out,
	    a_topic_id_that_becomes_known_during_the_wait_is_not_written_to,
	    a_refused_batch_keeps_its_place_while_its_successors_wait, a_batch_that_is_refused_for_good_is_not_overtaken,
	    a_producer_that_gives_a_batch_up_continues_without_delay, a_denied_batch_holds_up_only_its_own_principal,
	    an_owner_with_many_refused_batches_evicts_only_its_own,
	    a_gap_in_the_sequence_is_an_error_unless_a_refusal_has_left_it,
	    a_tenants_limit_refuses_the_retries_of_a_batch_and_lets_no_later_one_overtake_it,
	    a_principal_without_a_tenant_or_quota_is_not_refused_for_its_waiting_requests,
	    a_tenants_waiting_requests_hold_a_quarter_of_the_budget_and_keep_their_order,
	    one_larger_request_may_wait_unless_a_quota_pauses_it,
	    a_batch_does_not_take_the_place_of_a_refused_one_before_it,
	    a_long_batch_that_comes_again_is_stored_once, a_node_that_ends_waits_for_no_check,
	    a_sync_that_never_comes_back_times_out,
	    a_partition_named_twice_is_appended_to_once,
	    what_cannot_be_a_batch_fails_the_whole_request, what_may_be_undecided_does_not_pass_for_committed,
	    an_aborted_transaction_that_cannot_be_told_of_takes_its_records_along, an_idle_consumer_costs_little};

	return broker_claims("api_data", all, rk_countof(all), begin, end);
}
