/* writer.c - writes to __remote_log_metadata. A write has succeeded when the consumer has read it back: it is then
 * committed, and the catalog has everything before it. Nothing is retried here, because the caller must decide anew. */
#include "base/logging/rare.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "src/tier/inside.h"

enum { ACKS_ALL = -1, PRODUCE_TIMEOUT_MS = 5000, TIMEOUT_MS = 10000, BACKOFF_MS = 250 };

struct tier_write {
	struct rk_node node; /* its hash is the token */
	struct tier *tier;
	struct tier_write **handle;
	tier_written *done;
	void *arg;
	enum rk_err err;
	struct rk_timer timer; /* reports err */
	struct rk_arena arena;
	struct tier_call call;
	struct kp_produce_req request;
	struct kp_produce_req_topic_data topic;
	struct kp_produce_req_topic_data_partition_data partition;
};

void
tier_write_cancel(struct tier_write **handle)
{
	struct tier_write *w = *handle;

	if (w == NULL)
		return;
	*handle = NULL;
	w->tier->transport->cancel(w->tier->transport, &w->call);
	rk_timer_stop(w->tier->timers, &w->timer);
	rk_map_del(&w->tier->writes, &w->node);
	rk_arena_free(&w->arena);
	rk_mem_put(w);
}

static void
complete(struct rk_timer *timer, int64_t now_ms)
{
	struct tier_write *w = rk_of(timer, struct tier_write, timer);
	tier_written *done = w->done;
	void *arg = w->arg;
	bool ok = w->err == RK_OK;

	(void)now_ms;
	if (!tier_running(w->tier))
		return;
	if (!ok && w->err != RK_NOT_LEADER_OR_FOLLOWER)
		tier_report(w->tier, NULL, RK_OBJECT_OK, "Failed to write to " ST_REMOTE_TOPIC "-%d (%s). Retrying. If this lasts, "
		    "check that partition's replicas, and that brokers may write to it.", w->partition.index, rk_err_name(w->err));
	if (!ok)
		RK_RARE("tier: a metadata record is not confirmed");
	tier_write_cancel(w->handle);
	done(arg, ok);
}

void
tier_write_seen(struct tier *t, uint64_t token)
{
	struct rk_node *n = rk_map_first(&t->writes, token);

	if (n == NULL)
		return;
	rk_of(n, struct tier_write, node)->err = RK_OK;
	tier_arm(t, &rk_of(n, struct tier_write, node)->timer, 0);
}

static void
on_response(struct tier_call *call, enum rk_err err, const void *response)
{
	struct tier_write *w = rk_of(call, struct tier_write, call);
	const struct kp_produce_res *res = response;

	if (res != NULL && res->responses.len == 1 && res->responses.at[0].partition_responses.len == 1)
		err = rk_err_of_wire(res->responses.at[0].partition_responses.at[0].error_code);
	if (err == RK_OK || w->err == RK_OK)
		return;
	w->err = err;
	tier_arm(w->tier, &w->timer, BACKOFF_MS);
}

static enum rk_err
produce(struct tier_write *w, uint32_t shard, struct rk_str batch)
{
	struct tier *t = w->tier;
	struct core_partition *p = core_partition(core_topic_of(t->core, t->catalog.topic_id), (int32_t)shard);
	uint8_t *bytes = (uint8_t *)(uintptr_t)batch.at;
	int32_t leader = tier_shard_leader(t, shard);

	w->partition = (struct kp_produce_req_topic_data_partition_data){ .index = (int32_t)shard,
		.records = { bytes, batch.len, NULL } };
	if (w->arena.over)
		return RK_NO_MEMORY;
	if (p != NULL && p->leads) {
		struct core_append a = { .at = bytes, .len = batch.len, .acks = ACKS_ALL, .arena = &w->arena,
			.wall_ms = rk_wall(t->env) };
		core_append(p, &a);
		return a.err;
	}
	w->topic = (struct kp_produce_req_topic_data){ .name = rk_lit(ST_REMOTE_TOPIC),
	    .partition_data = { &w->partition, 1 } };
	w->request = (struct kp_produce_req){ .transactional_id = RK_STR_NULL, .acks = ACKS_ALL,
		.timeout_ms = PRODUCE_TIMEOUT_MS, .topic_data = { &w->topic, 1 } };
	w->call = (struct tier_call){ leader, TIER_LANE_PRODUCE, KP_PRODUCE, 3, 12, &w->request, on_response, NULL };
	return leader >= 0 && leader != t->conf->node_id && t->transport->start(t->transport, &w->call) ? RK_OK
													: RK_LEADER_NOT_AVAILABLE;
}

void
tier_write(struct tier *t, struct tier_write **handle, const struct st_remote_segment *const *segment, uint32_t count,
    enum st_remote_state state, bool untiered, tier_written *done, void *arg)
{
	tier_write_stamped(t, handle, segment, count, state, (struct st_remote_stamp){ .untiered = untiered }, done, arg);
}

void
tier_write_stamped(struct tier *t, struct tier_write **handle, const struct st_remote_segment *const *segment,
    uint32_t count, enum st_remote_state state, struct st_remote_stamp stamp, tier_written *done, void *arg)
{
	struct kp_build batch;

	rk_assert(*handle == NULL && count > 0);
	if (!tier_running(t))
		return;
	struct tier_write *w = *handle = rk_new(struct tier_write);
	*w = (struct tier_write){ .tier = t, .handle = handle, .done = done, .arg = arg, .err = RK_REQUEST_TIMED_OUT,
		.timer = TIER_TIMER(complete) };
	rk_map_add(&t->writes, &w->node, rk_chance(t->env) | UINT64_C(1) << 63);
	rk_arena_init(&w->arena, TIER_ARENA_MAX);
	kp_build_start(&batch, &w->arena, 0, 0, rk_wall(t->env));
	struct st_remote_record r = { .stamp = stamp };
	r.stamp.metadata_offset = tier_metadata_offset(t);
	for (uint32_t i = 0; i < count; i++) {
		r.segment = *segment[i];
		r.segment.state = state;
		r.segment.broker = t->conf->node_id;
		r.segment.event_ms = state == ST_COPY_STARTED ? r.segment.event_ms : batch.base_ms;
		r.stamp.token = i + 1 == count ? w->node.hash : 0;
		st_remote_record_add(&batch, &r);
	}
	tier_arm(t, &w->timer, TIMEOUT_MS);
	uint32_t shard = st_remote_shard(&segment[0]->partition, t->catalog.shards);
	on_response(&w->call, produce(w, shard, kp_build_end(&batch, -1, -1, -1, -1)), NULL);
}

/* --- Barriers */

bool
tier_synced(const struct tier_replica *r)
{
	const struct st_history *h = tier_history(r);

	return h != NULL && r->since >= 0 && h->fence >= r->since && tier_loaded(r->tier, &h->partition);
}

static void
on_barrier(void *replica, bool ok)
{
	(void)ok;
	tier_schedule_later(replica);
}

bool
tier_sync(struct tier_replica *r)
{
	const struct st_remote_segment *barrier = &(struct st_remote_segment){ .partition = tier_partition(r) };

	if (tier_synced(r))
		return true;
	if (r->barrier == NULL && tier_loaded(r->tier, &barrier->partition))
		tier_write(r->tier, &r->barrier, &barrier, 1, ST_DELETE_FINISHED, false, on_barrier, r);
	return false;
}
