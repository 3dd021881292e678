/* source.c - see source.h. Responses are encoded and decoded again, so that tests can damage their bytes. */
#include "tests/mirror/source.h"
#include "base/mem.h"
#include "protocol/gen/describe_configs.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/list_offsets.h"
#include "protocol/gen/metadata.h"
#include "protocol/gen/offset_for_leader_epoch.h"
#include "protocol/gen/request_markers.h"
#include "protocol/gen/update_mirror_topics.h"
#include "protocol/mirror.h"
#include "src/meta/mirror/store.h"
#include "src/mirror/mirror.h"
#include "storage/log/retired.h"

enum { STEP_MS = 5, LEADER = 7 };

struct connection {
	struct rk_list link;
	struct mirror_fetcher *fetcher;
	struct mirror_request request; /* without a body if there is none */
	int64_t sent_ms;
	struct rk_arena arena;
};

struct source source;
static struct mirror_set *set;
static struct rk_list connections;
static const struct kp_update_mirror_topics_req *raising;

uint8_t *
source_add(struct rk_str batch)
{
	uint8_t *at = memcpy(rk_arena_raw(&b.arena, (size_t)batch.len), batch.at, (size_t)batch.len);

	ck_assert_int_lt(source.batches, SOURCE_BATCHES_MAX);
	kp_batch_set_base(at, source.end);
	kp_batch_set_epoch(at, source.epoch);
	source.batch[source.batches++] = (struct rk_str){ (const char *)at, batch.len };
	source.end = kp_batch_last(at) + 1;
	return at;
}

void
source_truncate(int32_t batches)
{
	source.end = kp_batch_base(source.batch[batches].at);
	source.batches = batches;
}

void
source_remove(int32_t batch)
{
	memmove(&source.batch[batch], &source.batch[batch + 1], (size_t)(--source.batches - batch) * sizeof source.batch[0]);
}

/* --- responses */

static int16_t
epoch_error(int32_t epoch)
{
	return rk_err_wire(epoch < source.epoch ? RK_FENCED_LEADER_EPOCH : epoch > source.epoch ? RK_UNKNOWN_LEADER_EPOCH
	    : RK_OK);
}

static void
respond(struct connection *c, const void *res)
{
	const struct kp_desc *desc = kp_api(c->request.key)->res;
	int16_t version = rk_uuid_zero(source.topic_id) ? c->request.min_version : c->request.max_version;
	struct rk_str bytes = meta_bytes(desc, version, res, &c->arena);
	void *decoded = rk_arena_get(&c->arena, 1, kp_desc_size(desc));

	if (source.damage != NULL)
		source.damage((uint8_t *)(uintptr_t)bytes.at, (size_t)bytes.len);
	enum rk_err err = source.down ? RK_NETWORK_EXCEPTION
	    : kp_read(desc, version, bytes.at, (size_t)bytes.len, &c->arena, decoded, NULL);
	c->request.body = NULL;
	if (!mirror_on_response(c->fetcher, &(struct mirror_response){ .body = err == RK_OK ? decoded : NULL, .err = err,
	    .version = version, .connection = source.connection, .address = "source:9092", .why = "connection refused" }))
		rk_arena_free(&c->arena);
}

static void
serve_metadata(struct connection *c, const struct kp_metadata_req *q)
{
	struct kp_metadata_res_topics_partitions p = { .leader_id = LEADER, .leader_epoch = source.epoch };
	struct kp_metadata_res_topics t = { .name = rk_lit("t"), .topic_id = source.topic_id, .partitions = { &p, 1 } };

	rk_assert(!q->allow_auto_topic_creation);
	respond(c, &(struct kp_metadata_res){ .cluster_id = rk_str_of(source.cluster_id), .topics = { &t, 1 } });
}

static void
serve_start(struct connection *c, const struct kp_list_offsets_req *q)
{
	struct kp_list_offsets_res_topics_partitions p = { .offset = source.start, .leader_epoch = source.start_epoch,
		.error_code = epoch_error(q->topics.at->partitions.at->current_leader_epoch) };
	struct kp_list_offsets_res_topics t = { rk_lit("t"), { &p, 1 } };
	int64_t timestamp = q->topics.at->partitions.at->timestamp;

	if (timestamp != CONF_MIRROR_EARLIEST)
		p.offset = timestamp == CONF_MIRROR_LATEST ? source.end : -1;
	for (int32_t i = source.batches; timestamp >= 0 && i-- > 0;)
		if (kp_batch_max_ms(source.batch[i].at) >= timestamp)
			p.offset = rk_max(kp_batch_base(source.batch[i].at), source.start);
	respond(c, &(struct kp_list_offsets_res){ .topics = { &t, 1 } });
}

static struct rk_str
export_producers(int64_t below, struct rk_arena *a)
{
	struct st_producers *all = st_producers_new();

	for (int32_t i = 0; i < source.batches; i++)
		(void)st_producers_note(all, source.batch[i].at, (size_t)source.batch[i].len, &(struct st_ended){ 0 });
	struct rk_str bytes = st_producers_export(all, below, a);
	st_producers_free(all);
	return bytes;
}

static void
serve_epoch_end(struct connection *c, const struct kp_offset_for_leader_epoch_req *q)
{
	int32_t asked = q->topics.at->partitions.at->leader_epoch, i = source.batches;
	struct kp_offset_for_leader_epoch_res_topics_partitions p = { .leader_epoch = asked, .end_offset = source.end,
		.history = source.history, .error_code = epoch_error(q->topics.at->partitions.at->current_leader_epoch) };
	struct kp_offset_for_leader_epoch_res_topics t = { rk_lit("t"), { &p, 1 } };

	for (; i > 0 && kp_batch_epoch(source.batch[i - 1].at) > asked; i--)
		p.end_offset = rk_max(kp_batch_base(source.batch[i - 1].at), source.start);
	if (i > 0 && asked != source.epoch)
		p.leader_epoch = kp_batch_epoch(source.batch[i - 1].at);
	if (source.history >= 0)
		p.producers = export_producers(q->topics.at->partitions.at->producers_below, &c->arena);
	respond(c, &(struct kp_offset_for_leader_epoch_res){ .topics = { &t, 1 } });
}

/* As in Kafka, the first batch is whole, and the last may be cut. */
static struct kp_records
read_batches(int64_t offset, int32_t max_bytes, struct rk_arena *a)
{
	struct kp_records r = { 0 };
	int32_t first = 0, total = 0;

	while (first < source.batches && kp_batch_last(source.batch[first].at) < offset)
		first++;
	for (int32_t i = first; i < source.batches && total < max_bytes; i++)
		total = i == first ? source.batch[i].len : (int32_t)rk_min(total + source.batch[i].len, max_bytes);
	r.at = rk_arena_raw(a, (size_t)total + 1);
	for (int32_t i = first; r.len < total; i++) {
		int32_t len = (int32_t)rk_min(source.batch[i].len, total - r.len);
		memcpy(r.at + r.len, source.batch[i].at, (size_t)len);
		r.len += len;
	}
	return r;
}

static void
serve_fetch(struct connection *c, const struct kp_fetch_req *q)
{
	const struct kp_fetch_req_topics_partitions *in = q->topics.at->partitions.at;
	struct kp_fetch_res_responses_partitions p = { .error_code = epoch_error(in->current_leader_epoch),
		.high_watermark = source.end, .last_stable_offset = source.stable, .log_start_offset = source.start,
		.preferred_read_replica = -1 };
	struct kp_fetch_res_responses t = { rk_lit("t"), q->topics.at->topic_id, { &p, 1 } };

	rk_assert(q->replica_id == -1 && q->isolation_level == 0);
	source.largest_fetch = (int32_t)rk_max(source.largest_fetch, q->max_bytes);
	if (p.error_code == 0)
		p.error_code = rk_err_wire(!rk_uuid_eq(t.topic_id, source.topic_id) ? RK_UNKNOWN_TOPIC_ID
		    : in->fetch_offset < source.start || in->fetch_offset > source.end ? RK_OFFSET_OUT_OF_RANGE
		    : source.fetch_error);
	if (p.error_code == 0 && in->fetch_offset == source.end && !source.down && b.w.now_ms < c->sent_ms + q->max_wait_ms)
		return;
	if (p.error_code == 0 && b.w.now_ms < c->sent_ms + rk_min(source.read_ms, q->max_wait_ms))
		return;
	if (p.error_code == 0 && source.read_ms <= q->max_wait_ms
	    && (source.readable_bytes == 0 || rk_min(in->partition_max_bytes, q->max_bytes) <= source.readable_bytes))
		p.records = read_batches(in->fetch_offset, q->max_bytes, &c->arena);
	source.sent_bytes += p.records.len;
	respond(c, &(struct kp_fetch_res){ .responses = { &t, 1 } });
}

/* As Kafka, it has no periods. */
static void
serve_configs(struct connection *c, const struct kp_describe_configs_req *q)
{
	struct kp_describe_configs_res_results_configs e = { rk_lit("delete.retention.ms"), .value = rk_lit("20000") };
	struct kp_describe_configs_res_results r = { .resource_name = q->resources.at->resource_name, .configs = { &e, 1 },
		.error_code = rk_err_wire(source.denies_configs ? RK_TOPIC_AUTHORIZATION_FAILED : RK_OK) };

	respond(c, &(struct kp_describe_configs_res){ .results = { &r, 1 } });
}

static void
serve(struct connection *c)
{
	const void *q = c->request.body;

	if (q == NULL || b.w.now_ms < c->sent_ms + source.delay_ms)
		return;
	if (c->request.key == KP_METADATA)
		serve_metadata(c, q);
	else if (c->request.key == KP_LIST_OFFSETS)
		serve_start(c, q);
	else if (c->request.key == KP_OFFSET_FOR_LEADER_EPOCH)
		serve_epoch_end(c, q);
	else if (c->request.key == KP_DESCRIBE_CONFIGS)
		serve_configs(c, q);
	else if (c->request.key == KP_REQUEST_MARKERS)
		respond(c, &(struct kp_request_markers_res){ .error_code = rk_err_wire(RK_TOPIC_AUTHORIZATION_FAILED) });
	else if (((const struct kp_fetch_req *)q)->session_epoch > 0)
		respond(c, &(struct kp_fetch_res){ .error_code = rk_err_wire(RK_FETCH_SESSION_ID_NOT_FOUND) });
	else
		serve_fetch(c, q);
}

/* --- the transport */

static void *
source_new(void *arg, struct rk_str name, const struct conf_mirror *conf, struct rk_arena *a, struct rk_str *why)
{
	(void)arg, (void)name, (void)conf, (void)a, (void)why;
	return &source;
}

static void
source_free(void *s)
{
	rk_assert(s == &source && rk_list_empty(&connections));
}

static void
source_learn(void *s, const struct kp_metadata_res *res)
{
	rk_assert(s == &source && rk_str_is(res->cluster_id, "source"));
}

static void *
connection_new(void *arg, void *s, int32_t broker, struct mirror_fetcher *fetcher)
{
	struct connection *c = rk_new(struct connection);

	(void)arg, (void)s, (void)broker;
	c->fetcher = fetcher;
	rk_arena_init(&c->arena, 1 << 30);
	rk_list_add(&connections, &c->link);
	return c;
}

static void
release(void *c)
{
	rk_arena_free(&((struct connection *)c)->arena);
}

static void
connection_free(void *c)
{
	release(c);
	rk_list_del(&((struct connection *)c)->link);
	rk_mem_put(c);
}

static bool
request(void *connection, const struct mirror_request *r)
{
	struct connection *c = connection;

	rk_assert(c->request.body == NULL);
	c->request = *r;
	c->sent_ms = b.w.now_ms;
	return true;
}

static void
raise_epochs(void *arg, struct kp_update_mirror_topics_req *q)
{
	(void)arg;
	raising = q;
}

static void
attach(struct core *c)
{
	raising = NULL;
	set = mirror_set_new(c, &(struct mirror_transport){ NULL, source_new, source_free, source_learn, connection_new,
	    connection_free, request, release, raise_epochs });
}

/* --- the mirror's cluster */

static void
publish(void *arg, int16_t type, int16_t version, const void *record, int64_t offset)
{
	struct meta_view v;

	(void)arg, (void)version, (void)offset;
	meta_view_begin(t_image, &v);
	core_heard(b.core, &v, type, record);
	meta_view_end(&v);
}

static void
commit_and_publish(void)
{
	struct rk_arena a;

	t_commit();
	rk_arena_init(&a, 1 << 20);
	ck_assert_int_eq(meta_each((const uint8_t *)t_batch.at, (uint32_t)t_batch.len, &a, publish, NULL), RK_OK);
	rk_arena_free(&a);
}

void
setting_is(const char *key, const char *value)
{
	t_begin();
	meta_mirror_plan_setting(&t_plan, rk_lit("m"), rk_str_of(key), rk_str_of(value));
	t_commit();
	mirror_set_reconfigure(set);
}

void
mirror_is(struct meta_mirror_topic m, int32_t at_least)
{
	struct meta_topic topic = { rk_lit("t"), part("t", 0)->topic->id, 1 };

	m.id = topic.id;
	m.source_id = part("t", 0)->topic->mirror == NULL ? source.topic_id : part("t", 0)->topic->mirror->source_id;
	m.mirror[0] = 'm';
	m.state = m.state == META_MIRROR_NONE ? META_MIRROR_MIRRORING : m.state;
	t_begin();
	if (at_least >= 0)
		meta_mirror_plan_transition(&t_plan, &topic, &m, at_least);
	else
		meta_mirror_plan_state(&t_plan, &m);
	commit_and_publish();
}

void
mirror_start(void)
{
	mirror_is((struct meta_mirror_topic){ 0 }, 0);
	run_ms(500);
}

void
mirror_stop(void)
{
	int32_t boundary = kp_history_boundary(part("t", 0)->leader_epoch);

	mirror_is((struct meta_mirror_topic){ .state = META_MIRROR_STOPPED, .boundary_epoch = boundary },
	    kp_history_promote(boundary, NULL));
}

void
mirror_accept_loss(void)
{
	mirror_is((struct meta_mirror_topic){ .accept_loss_epoch = part("t", 0)->leader_epoch + 1 }, 0);
	run_ms(500);
}

void
mirror_restart(bool cleanly)
{
	mirror_set_free(set);
	if (!cleanly) {
		broker_crash();
		return;
	}
	broker_stop();
	broker_start();
}

static enum rk_err
update(const struct kp_update_mirror_topics_req_topics *t)
{
	struct meta_mirror_topic m = *part("t", 0)->topic->mirror;
	struct kp_partition_record r;

	if (t->operation == KP_UPDATE_LAGGED) {
		m.lagged = true;
		mirror_is(m, -1);
	} else if (t->partitions.at->leader_epoch == part("t", 0)->leader_epoch) {
		t_begin();
		ck_assert(meta_partition(&t_plan.view, m.id, 0, &b.arena, &r));
		meta_mirror_plan_raise(&t_plan, &r, t->operation, t->partitions.at);
		commit_and_publish();
	}
	return RK_OK;
}

void
run_ms(int64_t ms)
{
	for (; ms > 0; ms -= STEP_MS) {
		rk_list_each(&connections, i)
			serve(rk_of(i, struct connection, link));
		if (raising != NULL)
			mirror_on_raised(set, source.controller_down ? RK_REQUEST_TIMED_OUT : update(raising->topics.at),
			    &(struct kp_update_mirror_topics_res){ 0 });
		raising = NULL;
		pass(STEP_MS);
	}
}

struct mirror_status
status(void)
{
	struct mirror_status s;

	mirror_status(part("t", 0), &s);
	return s;
}

void
source_begin(void)
{
	source = (struct source){ .cluster_id = "source", .topic_id = { { 42 } }, .connection = 1, .history = -1 };
	rk_list_init(&connections);
	broker_made = attach;
	broker_begin();
	topic_is("t", 1, 1);
	config_is("t", "retention.ms", "-1");
	setting_is("bootstrap.servers", "source:9092");
	setting_is("source.cluster.id", "source");
}

void
source_end(void)
{
	mirror_set_free(set);
	broker_end();
}
