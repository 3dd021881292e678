/* consumer.c - keeps the catalog up to date. Every partition (shard) of __remote_log_metadata is read at its leader:
 * from the local log, or with a consumer's Fetch request. */
#include "base/limits/limit.h"
#include "base/logging/rare.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/list_offsets.h"
#include "src/tier/cache.h"
#include "src/tier/checkpoint.h"
#include "src/tier/owner.h"
#include "storage/remote/notes.h"

enum { RETRY_MS = 250, FETCH_WAIT_MS = 500, FETCH_VERSION = 13, EARLIEST = -2, LATEST = -1 };
enum { REREAD_MS = 5000, ALL_SHARDS = INT32_MAX };

struct shard {
	struct core_wait wait; /* for the local log */
	struct tier_consumer *consumer;
	int32_t leader, leader_epoch;
	int64_t retry_ms;
	struct fetcher *fetcher; /* whose response counts for it */
	int64_t lookup;          /* EARLIEST or LATEST, if the leader must be asked for that offset; otherwise 0 */
	int64_t reread_ms;       /* a log whose leader epochs go back diverges on every reading, so they are spaced out */
	bool loaded;
	struct tier_write *noting; /* its loss */
	struct tier_checkpoint checkpoint;
};

struct fetcher { /* one request to one leader */
	struct rk_list link;
	struct tier_consumer *consumer;
	struct tier_call call;
	struct kp_list_offsets_req list;
	struct kp_list_offsets_req_topics list_topic;
	struct kp_list_offsets_req_topics_partitions list_partition;
	struct kp_fetch_req fetch;
	struct kp_fetch_req_topics topic;
	struct kp_fetch_req_topics_partitions partition[];
};

struct tier_consumer {
	struct tier *tier;
	struct tier_creation *creation;
	struct shard *shard;
	uint32_t shards, loaded, first; /* first: rotates, so that no shard starves */
	bool leaders_stale;
	struct rk_list fetchers;
	struct rk_timer timer;
};

bool
tier_loaded(const struct tier *t, const struct st_remote_partition *p)
{
	const struct tier_consumer *c = t->consumer;

	return c->shards > 0 && (p == NULL ? c->loaded == c->shards : c->shard[st_remote_shard(p, c->shards)].loaded);
}

int32_t
tier_shard_leader(const struct tier *t, uint32_t shard)
{
	return shard < t->consumer->shards ? t->consumer->shard[shard].leader : -1;
}

void
tier_leaders_changed(struct tier *t, const struct rk_uuid *topic)
{
	const struct core_topic *own = core_topic_named(t->core, rk_lit(ST_REMOTE_TOPIC));

	if (topic != NULL && !rk_uuid_eq(*topic, t->catalog.topic_id) && (own == NULL || !rk_uuid_eq(*topic, own->id)))
		return;
	t->consumer->leaders_stale = true;
	tier_arm(t, &t->consumer->timer, 0);
}

static void
search_again(struct tier *t, uint32_t index)
{
	rk_list_each(&t->replicas, m) {
		struct tier_replica *r = rk_of(m, struct tier_replica, link);
		const struct st_remote_partition id = tier_partition(r);
		if (index == ALL_SHARDS || st_remote_shard(&id, t->catalog.shards) == index) {
			tier_recover_cancel(r);
			r->idle.until_ms = 0;
		}
	}
}

static void
on_applied(void *arg, const struct st_remote_record *record)
{
	struct tier *t = arg;

	t->unsaved_records++;
	if (record->stamp.restated && record->stamp.mark != ST_MARK_CLAIM)
		return;
	if (st_note_read(&record->segment).kind == ST_NOTE_LOSS)
		search_again(t, st_remote_shard(&record->segment.partition, t->catalog.shards));
	if (record->segment.state == ST_DELETE_FINISHED)
		tier_cache_forget(t->cache, record->segment.id);
	if (rk_uuid_zero(record->segment.id))
		tier_on_restore_request(tier_replica_of(t, &record->segment.partition), record);
	if (record->segment.state != ST_COPY_STARTED)
		tier_schedule(tier_replica_of(t, &record->segment.partition));
	tier_claimant_on_record(t, record);
	tier_write_seen(t, record->stamp.token);
}

static void
back_off(struct tier_consumer *c, uint32_t index, enum rk_err err)
{
	RK_RARE("tier: a read of the metadata topic fails");
	c->shard[index].retry_ms = rk_now(c->tier->env) + RETRY_MS;
	tier_arm(c->tier, &c->timer, RETRY_MS);
	if (!rk_err_retriable(err) || err == RK_CORRUPT_MESSAGE)
		tier_report(c->tier, NULL, RK_OBJECT_OK, "Failed to read " ST_REMOTE_TOPIC "-%u from broker %d (%s). Tiering waits. "
		    "Check that broker's log, and that brokers may read the topic.", index, c->shard[index].leader, rk_err_name(err));
}

static void
on_loss_noted(void *shard, bool ok)
{
	((struct st_catalog_shard *)shard)->loss_unrecorded = !ok;
}

/* The note tells the other brokers, and this one after a restart. */
static void
note_loss(struct tier_consumer *c, uint32_t index)
{
	struct st_catalog *catalog = &c->tier->catalog;
	char bytes[ST_NOTE_BYTES];

	if (!catalog->shard[index].loss_unrecorded || c->shard[index].noting != NULL)
		return;
	const struct st_remote_segment *note = &(struct st_remote_segment){
		.partition = st_catalog_shard_partition(catalog, index),
		.custom = st_note_write((struct st_note){ .kind = ST_NOTE_LOSS }, bytes) };
	tier_write_stamped(c->tier, &c->shard[index].noting, &note, 1, ST_DELETE_FINISHED, ST_SHARD_STAMP, on_loss_noted,
	    &catalog->shard[index]);
}

static void
set_loaded(struct tier_consumer *c, uint32_t index)
{
	struct tier *t = c->tier;

	rk_assert(!c->shard[index].loaded && t->catalog.shard[index].gap_end == 0);
	c->shard[index].loaded = true;
	if (++c->loaded == c->shards)
		rk_say(RK_INFO, "Loaded the metadata of %u remote segments.", t->catalog.entries.count);
	note_loss(c, index);
	tier_schedule_all(t);
	tier_arm(t, &t->read_timer, 0);
}

static enum rk_err
consume(struct tier_consumer *c, uint32_t index, struct rk_str batches, int64_t high_watermark)
{
	struct tier *t = c->tier;
	uint64_t invalid = t->catalog.invalid_records;
	enum rk_err err = st_catalog_consume(&t->catalog, index, batches, on_applied, t);

	if (t->catalog.invalid_records != invalid)
		tier_report(t, NULL, RK_OBJECT_OK, "Skipped invalid records in " ST_REMOTE_TOPIC "-%u before offset %" PRId64
		    ". Only brokers may write to this topic.", index, t->catalog.position[index].next);
	if (c->shard[index].loaded || t->catalog.position[index].next < high_watermark)
		return err;
	if (t->catalog.shard[index].gap_end > 0) /* a new leader's high watermark may lie inside the checkpoint */
		c->shard[index].lookup = LATEST;
	else
		set_loaded(c, index);
	return err;
}

/* The position is not in the leader's log. */
static void
reposition(struct tier_consumer *c, uint32_t index, int64_t log_start)
{
	struct tier *t = c->tier;
	struct shard *s = &c->shard[index];
	int64_t position = t->catalog.position[index].next;

	if (log_start > position) {
		RK_RARE("tier: a broker continues at a checkpoint");
	} else {
		rk_say(RK_ERROR, ST_REMOTE_TOPIC "-%u has lost records below offset %" PRId64 ". Reading the topic again. "
		    "Missing segments are recovered from the store; confirm that with rookery tiered-storage --check.", index,
		    position);
		t->catalog.shard[index].loss_unrecorded = true;
		s->retry_ms = s->reread_ms;
		s->reread_ms = rk_max(s->reread_ms, rk_now(t->env)) + REREAD_MS;
	}
	c->loaded -= s->loaded;
	s->loaded = false;
	s->lookup = 0;
	tier_write_cancel(&s->noting);
	tier_checkpoint_cancel(&s->checkpoint);
	st_catalog_restart_shard(&t->catalog, index, rk_max(log_start, 0));
	search_again(t, index);
	tier_arm(t, &c->timer, 1);
}

/* If no checkpoint before this committed end covers the skipped records, something else has deleted them. */
static void
check_gap(struct tier_consumer *c, uint32_t index, int64_t end)
{
	struct st_catalog_shard *s = &c->tier->catalog.shard[index];

	c->shard[index].lookup = 0;
	if (s->gap_end == 0 || c->tier->catalog.position[index].next < end)
		return;
	rk_say(RK_WARN, ST_REMOTE_TOPIC "-%u starts at offset %" PRId64 ", so older segments are recovered from the "
	    "store. Keep the topic's retention unlimited on Kafka brokers.", index, s->gap_end);
	s->gap_end = 0;
	s->loss_unrecorded = true;
	set_loaded(c, index);
}

/* --- Local shards */

static void
on_local_records(struct core_wait *wait, enum rk_err err)
{
	struct tier_consumer *c = rk_of(wait, struct shard, wait)->consumer;

	(void)err;
	tier_arm(c->tier, &c->timer, 0);
}

static enum rk_err
read_local(struct tier_consumer *c, uint32_t index, int64_t *budget)
{
	struct tier *t = c->tier;
	struct core_partition *p = core_partition(core_topic_of(t->core, t->catalog.topic_id), (int32_t)index);
	const struct st_catalog_position *at = &t->catalog.position[index];
	struct rk_str batches = rk_lit("");
	struct st_log *log;
	struct rk_arena a;
	int32_t epoch;
	int64_t end;

	if (p == NULL || core_check_leader(p, -1) != RK_OK || core_open(p, &log) != RK_OK
	    || core_epoch_end(p, at->epoch, &epoch, &end) != RK_OK)
		return RK_NOT_LEADER_OR_FOLLOWER;
	if (at->next < core_start(p) || at->next > core_end(p) || (at->epoch >= 0 && (epoch < at->epoch || end < at->next))) {
		reposition(c, index, core_start(p));
		return RK_OK;
	}
	int64_t high = p->high; /* an append below can raise it */
	rk_arena_init(&a, TIER_ARENA_MAX);
	enum rk_err err = at->next < p->high
	    ? st_log_load(log, at->next, p->high, (uint32_t)rk_limit(TIER_CATALOG_READ_BYTES), &a, &batches) : RK_OK;
	if (err == RK_OK)
		err = consume(c, index, batches, p->high);
	rk_arena_free(&a);
	*budget -= batches.len;
	if (err == RK_OK && !core_end_unknown(p))
		check_gap(c, index, high);
	if (err == RK_OK && c->shard[index].loaded)
		tier_checkpoint_continue(t, index, &c->shard[index].checkpoint);
	if (err == RK_OK && rk_limit_count(TIER_CATALOG_READ_BYTES, at->next < p->high && (batches.len > 0 || p->high > high)))
		tier_arm(t, &c->timer, 1);
	else if (err == RK_OK && !c->shard[index].loaded)
		tier_arm(t, &c->timer, RETRY_MS);
	else if (err == RK_OK)
		core_wait_fetch(p, &c->shard[index].wait);
	return err;
}

/* --- Shards on other brokers */

static void
free_fetcher(struct fetcher *f)
{
	f->consumer->tier->transport->cancel(f->consumer->tier->transport, &f->call);
	rk_list_del(&f->link);
	rk_mem_put(f);
}

static bool
claim(struct fetcher *f, int32_t index)
{
	if ((uint32_t)index >= f->consumer->shards || f->consumer->shard[index].fetcher != f)
		return false;
	f->consumer->shard[index].fetcher = NULL;
	return true;
}

static void
take_fetched(struct fetcher *f, const struct kp_fetch_res *res)
{
	struct tier_consumer *c = f->consumer;

	for (int32_t i = 0; res->responses.len > 0 && i < res->responses.at[0].partitions.len; i++) {
		const struct kp_fetch_res_responses_partitions *o = &res->responses.at[0].partitions.at[i];
		enum rk_err err = rk_err_of_wire(o->error_code);
		uint32_t index = (uint32_t)o->partition_index;
		if (!claim(f, o->partition_index) || tier_catalog_frozen(c->tier)) /* it is fetched again */
			continue;
		if (err == RK_OFFSET_OUT_OF_RANGE)
			c->shard[index].lookup = EARLIEST;
		else if (err == RK_OK && o->diverging_epoch.end_offset >= 0)
			reposition(c, index, -1);
		else if (err != RK_OK || (err = consume(c, index, (struct rk_str){ (const char *)o->records.at, o->records.len },
		    o->high_watermark)) != RK_OK)
			back_off(c, index, err);
	}
}

static void
take_listed(struct fetcher *f, const struct kp_list_offsets_res *res)
{
	if (res->topics.len != 1 || res->topics.at[0].partitions.len != 1)
		return;
	const struct kp_list_offsets_res_topics_partitions *o = res->topics.at[0].partitions.at;
	if (o->error_code != 0 || !claim(f, o->partition_index) || tier_catalog_frozen(f->consumer->tier))
		return;
	if (f->list_partition.timestamp == EARLIEST)
		reposition(f->consumer, (uint32_t)o->partition_index, o->offset);
	else
		check_gap(f->consumer, (uint32_t)o->partition_index, o->offset);
}

static void
on_response(struct tier_call *call, enum rk_err err, const void *response)
{
	struct fetcher *f = rk_of(call, struct fetcher, call);
	struct tier_consumer *c = f->consumer;

	if (response != NULL && call->key == KP_FETCH)
		take_fetched(f, response);
	else if (response != NULL)
		take_listed(f, response);
	for (uint32_t i = 0; i < c->shards; i++)
		if (claim(f, (int32_t)i))
			back_off(c, i, err == RK_OK ? RK_NETWORK_EXCEPTION : err);
	free_fetcher(f);
	tier_arm(c->tier, &c->timer, 0);
}

static void
build_list(struct fetcher *f, uint32_t index)
{
	f->consumer->shard[index].fetcher = f;
	f->list_partition = (struct kp_list_offsets_req_topics_partitions){ .partition_index = (int32_t)index,
		.current_leader_epoch = f->consumer->shard[index].leader_epoch, .timestamp = f->consumer->shard[index].lookup };
	f->list_topic = (struct kp_list_offsets_req_topics){ .name = rk_lit(ST_REMOTE_TOPIC),
		.partitions = { &f->list_partition, 1 } };
	f->list = (struct kp_list_offsets_req){ .replica_id = -1, .topics = { &f->list_topic, 1 } };
	f->call.key = KP_LIST_OFFSETS;
	f->call.min_version = f->call.max_version = 7;
	f->call.request = &f->list;
}

static void
build_fetch(struct fetcher *f, int64_t now_ms)
{
	struct tier_consumer *c = f->consumer;
	const struct st_catalog *catalog = &c->tier->catalog;

	kp_defaults(&kp_fetch_req_d, &f->fetch);
	f->topic = (struct kp_fetch_req_topics){ .topic_id = catalog->topic_id, .partitions.at = f->partition };
	f->fetch.topics.at = &f->topic;
	f->fetch.topics.len = f->fetch.min_bytes = 1;
	f->fetch.max_bytes = 4 * rk_limit(TIER_CATALOG_READ_BYTES);
	f->fetch.max_wait_ms = FETCH_WAIT_MS;
	f->fetch.rack_id = rk_lit("");
	for (uint32_t i = 0; i < c->shards; i++) {
		struct shard *s = &c->shard[i];
		if (s->leader != f->call.broker || s->retry_ms > now_ms)
			continue;
		s->fetcher = f;
		f->fetch.max_wait_ms *= s->loaded;
		f->partition[f->topic.partitions.len++] = (struct kp_fetch_req_topics_partitions){ .partition = (int32_t)i,
			.current_leader_epoch = s->leader_epoch, .fetch_offset = catalog->position[i].next,
			.last_fetched_epoch = catalog->position[i].epoch, .log_start_offset = -1,
		.partition_max_bytes = rk_limit(TIER_CATALOG_READ_BYTES) };
	}
}

static void
fetch_from(struct tier_consumer *c, int32_t broker, int64_t now_ms)
{
	uint32_t lost = 0;

	rk_list_each(&c->fetchers, m)
		if (rk_of(m, struct fetcher, link)->call.broker == broker)
			return;
	struct fetcher *f = rk_mem_get(sizeof *f + c->shards * sizeof f->partition[0]);
	f->consumer = c;
	f->call = (struct tier_call){ broker, TIER_LANE_FETCH, KP_FETCH, FETCH_VERSION, FETCH_VERSION, &f->fetch, on_response,
		NULL };
	rk_list_add(&c->fetchers, &f->link);
	while (lost < c->shards
	    && (c->shard[lost].leader != broker || c->shard[lost].lookup == 0 || c->shard[lost].retry_ms > now_ms))
		lost++;
	if (lost < c->shards)
		build_list(f, lost);
	else
		build_fetch(f, now_ms);
	if (!c->tier->transport->start(c->tier->transport, &f->call))
		on_response(&f->call, RK_NETWORK_EXCEPTION, NULL);
}

/* --- All shards */

static void
reset_shards(struct tier_consumer *c, uint32_t count)
{
	rk_list_each_safe(&c->fetchers, m, next)
		free_fetcher(rk_of(m, struct fetcher, link));
	for (uint32_t i = 0; i < c->shards; i++) {
		core_unwait(&c->shard[i].wait);
		tier_write_cancel(&c->shard[i].noting);
		tier_checkpoint_cancel(&c->shard[i].checkpoint);
	}
	rk_mem_put(c->shard);
	c->shard = count == 0 ? NULL : rk_mem_get(count * sizeof *c->shard);
	c->shards = count;
	c->loaded = 0;
	c->leaders_stale = true;
	for (uint32_t i = 0; i < count; i++) {
		c->shard[i] = (struct shard){ .wait.wake = on_local_records, .consumer = c, .leader = -1 };
		rk_list_init(&c->shard[i].wait.link);
	}
}

static void
read_leaders(struct tier_consumer *c)
{
	struct kp_partition_record record;
	struct meta_view view;
	struct rk_arena a;

	rk_arena_init(&a, TIER_ARENA_MAX);
	meta_view_begin(core_image(c->tier->core), &view);
	for (uint32_t i = 0; i < c->shards; i++) {
		struct shard *s = &c->shard[i];
		if (!meta_partition(&view, c->tier->catalog.topic_id, (int32_t)i, &a, &record)
		    || (record.leader == s->leader && record.leader_epoch == s->leader_epoch))
			continue;
		core_unwait(&s->wait);
		s->leader = record.leader;
		s->leader_epoch = record.leader_epoch;
		s->fetcher = NULL;
		s->lookup = 0;
	}
	meta_view_end(&view);
	rk_arena_free(&a);
	c->leaders_stale = false;
}

static void
follow_topic(struct tier_consumer *c)
{
	struct tier *t = c->tier;
	const struct core_topic *topic = core_topic_named(t->core, rk_lit(ST_REMOTE_TOPIC));

	if (topic == NULL || topic->partitions == 0) {
		reset_shards(c, 0);
		c->creation = tier_topic_create(t, c->creation);
		tier_arm(t, &c->timer, TIER_SOON_MS);
		return;
	}
	bool other = !rk_uuid_eq(topic->id, t->catalog.topic_id) || topic->partitions != t->catalog.shards;
	if (other) {
		st_catalog_reset(&t->catalog, topic->id, topic->partitions);
		search_again(t, ALL_SHARDS);
	}
	if (other || c->shards == 0)
		reset_shards(c, topic->partitions);
	if (c->leaders_stale)
		read_leaders(c);
}

static void
poll_shards(struct rk_timer *timer, int64_t now_ms)
{
	struct tier_consumer *c = rk_of(timer, struct tier_consumer, timer);
	struct tier *t = c->tier;
	int64_t budget = rk_limit(TIER_CATALOG_READ_BYTES);
	enum rk_err err;

	if (!tier_running(t) || tier_catalog_frozen(t)) {
		tier_arm(t, timer, 1);
		return;
	}
	follow_topic(c);
	c->first++;
	for (uint32_t n = 0; n < c->shards; n++) {
		uint32_t i = (c->first % c->shards + n) % c->shards;
		const struct shard *s = &c->shard[i];
		if (s->leader < 0 || s->fetcher != NULL || !rk_list_empty(&s->wait.link))
			continue;
		if (s->retry_ms > now_ms || budget <= 0)
			tier_arm(t, timer, rk_max(s->retry_ms - now_ms, 1));
		else if (s->leader != t->conf->node_id)
			fetch_from(c, s->leader, now_ms);
		else if ((err = read_local(c, i, &budget)) != RK_OK)
			back_off(c, i, err);
	}
	if (tier_loaded(t, NULL))
		tier_snapshot_save(t);
}

void
tier_consumer_round(struct tier_consumer *c)
{
	for (uint32_t i = 0; i < c->shards; i++)
		if (c->shard[i].loaded) {
			note_loss(c, i);
			tier_checkpoint_round(c->tier, i, &c->shard[i].checkpoint);
		}
}

struct tier_consumer *
tier_consumer_new(struct tier *t)
{
	struct tier_consumer *c = rk_new(struct tier_consumer);

	*c = (struct tier_consumer){ .tier = t, .timer = TIER_TIMER(poll_shards) };
	rk_list_init(&c->fetchers);
	return c;
}

void
tier_consumer_free(struct tier_consumer *c)
{
	reset_shards(c, 0);
	tier_creation_free(c->creation);
	rk_timer_stop(c->tier->timers, &c->timer);
	rk_mem_put(c);
}
