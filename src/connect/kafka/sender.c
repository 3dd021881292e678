/* sender.c - a producer's Metadata and Produce requests; see sender.h. */
#include "src/connect/kafka/sender.h"
#include "protocol/gen/produce.h"
#include "src/cmd/client/request/describe.h"
#include "src/connect/kafka/topic_log.h"
#include "src/host/connect/system.h"

enum {
	BACKOFF_MAX_MS = 1000,
	METADATA_MS = 10000,
	FIRST_RESPONSE_MS = 5000,
	STICKY_MS = 200,
	METADATA_TOPICS_MAX = 500,
	REQUEST_PARTITIONS_MAX = 2000,
	PRODUCE_VERSION = 10 /* later versions change the protocol of transactions */
};

void
connect_queue_add(struct connect_queue *q, struct connect_queued *r)
{
	r->next = NULL;
	*(q->first == NULL ? &q->first : &q->last->next) = r;
	q->last = r;
}

struct connect_queued *
connect_queue_take(struct connect_queue *q)
{
	struct connect_queued *r = q->first;

	if (r != NULL)
		q->first = r->next;
	return r;
}

void
connect_backoff_extend(struct connect_backoff *b)
{
	int64_t now_ms = host_clock_ms();

	if (b->since_ms == 0)
		b->since_ms = now_ms;
	b->until_ms = now_ms + rk_min(2 + (now_ms - b->since_ms) / 2, BACKOFF_MAX_MS);
	/* Long waits end together, so that their retries share a request. */
	if (b->until_ms - now_ms > 200)
		b->until_ms -= b->until_ms % 200;
}

void
connect_sender_accept(struct connect_sender *s, struct connect_queued *r)
{
	struct connect_producer_topic *t = r->topic;

	if (!t->is_mapped)
		rk_map_add(&s->topics, &t->node, rk_hash(t->name.at, (size_t)t->name.len, 0));
	t->is_mapped = true;
	if (t->queued++ == 0)
		rk_list_add(&s->active, &t->active);
	connect_queue_add(&t->unrouted, r);
}

struct connect_producer_topic *
connect_sender_find(const struct connect_sender *s, struct rk_str name)
{
	struct rk_node *n = name.len <= 0 ? NULL : rk_map_first(&s->topics, rk_hash(name.at, (size_t)name.len, 0));

	while (n != NULL && !rk_str_eq(rk_of(n, struct connect_producer_topic, node)->name, name))
		n = rk_map_next(n);
	return n == NULL ? NULL : rk_of(n, struct connect_producer_topic, node);
}

/* --- errors */

/* The transaction is aborted, or the broker may have lost acknowledged records. The task returns to its offset. */
static bool
needs_new_producer(enum rk_err e)
{
	return e == RK_OUT_OF_ORDER_SEQUENCE_NUMBER || e == RK_DUPLICATE_SEQUENCE_NUMBER || e == RK_UNKNOWN_PRODUCER_ID
	    || e == RK_INVALID_PRODUCER_EPOCH || e == RK_PRODUCER_FENCED || e == RK_INVALID_TXN_STATE
	    || e == RK_INVALID_PRODUCER_ID_MAPPING || e == RK_TRANSACTION_ABORTABLE;
}

static bool
is_too_large(enum rk_err e)
{
	return e == RK_MESSAGE_TOO_LARGE || e == RK_RECORD_LIST_TOO_LARGE;
}

void
connect_sender_note_error(struct connect_sender *s, const struct cmd_client *c, const struct connect_producer_topic *t)
{
	/* Too few brokers for a new topic are an outage. */
	bool is_permanent = connect_is_permanent(c->err) && !c->issuer_is_down && c->err != RK_INVALID_REPLICATION_FACTOR;

	if (s->has_failed)
		return;
	s->has_failed = is_permanent || needs_new_producer(c->err);
	s->is_login_error = connect_is_login_error(c);
	(is_permanent ? connect_fail : connect_retry)(&s->error, "%s%s", c->why,
	    is_too_large(c->err) ? " Raise the topic's max.message.bytes." : "");
	if (t != NULL)
		connect_wrap(&s->error, "Topic %s", t->name.at);
}

bool
connect_sender_reach(struct connect_sender *s, struct cmd_client *c, int32_t node)
{
	c->limit_ms = METADATA_MS; /* this also skips the slow diagnosis of a silent listener */
	bool is_connected = cmd_client_connect(c, node);
	c->limit_ms = 0;
	return is_connected
	    && ((!s->is_closed && host_clock_ms() < *s->lease_until_ms)
	        || cmd_client_fail(c, RK_PRODUCER_FENCED, "Another worker may have taken the task"));
}

/* --- metadata */

static bool
take_leaders(struct connect_producer_topic *t, struct cmd_client *c, const struct kp_metadata_res_topics *got)
{
	if (rk_err_of_wire(got->error_code) == RK_UNKNOWN_TOPIC_OR_PARTITION)
		return cmd_client_fail(c, RK_UNKNOWN_TOPIC_OR_PARTITION,
		    "it does not exist. Create it, or set topic.creation.default.partitions and "
		    "topic.creation.default.replication.factor in the connector");
	if (!cmd_client_good(c, got->error_code, RK_STR_NULL))
		return false;
	if (got->partitions.len <= 0)
		return cmd_client_fail(c, RK_LEADER_NOT_AVAILABLE, "the broker has no metadata for it yet");
	if (got->partitions.len < t->count && host_clock_ms() - t->backoff.since_ms < METADATA_MS)
		return cmd_client_fail(c, RK_LEADER_NOT_AVAILABLE, "the broker does not know all its partitions");
	if (got->partitions.len < t->count)
		return cmd_client_fail(c, RK_UNKNOWN_PRODUCER_ID, "it has %d partitions, but it had %d", got->partitions.len,
		    t->count);
	t->partitions = rk_mem_grow(t->partitions, (size_t)got->partitions.len * sizeof *t->partitions);
	while (t->count < got->partitions.len)
		t->partitions[t->count++] = (struct connect_partition){ .leader = -1 };
	for (int32_t i = 0; i < t->count; i++)
		if (got->partitions.at[i].partition_index >= 0 && got->partitions.at[i].partition_index < t->count)
			t->partitions[got->partitions.at[i].partition_index].leader = got->partitions.at[i].leader_id;
	if (t->unrouted.first != NULL && t->unrouted.first->message.partition >= t->count)
		return cmd_client_fail(c, RK_INVALID_PARTITIONS, "a record is for partition %d, but the topic has only %d partitions",
		    t->unrouted.first->message.partition, t->count);
	return true;
}

static void
remember_brokers(struct connect_sender *s, const struct kp_metadata_res *res)
{
	connect_buffer_clear(&s->addresses);
	connect_put_text(&s->addresses, s->bootstrap);
	for (int32_t i = 0; i < res->brokers.len; i++)
		connect_put_format(&s->addresses, ",%.*s:%d", CONNECT_SHOWN(res->brokers.at[i].host), res->brokers.at[i].port);
}

static bool
refresh_metadata(struct connect_sender *s, struct cmd_client *c)
{
	struct rk_str *names = NULL;
	struct kp_metadata_res res;
	int64_t now_ms = host_clock_ms();
	uint32_t count = 0;

	rk_list_each(&s->active, m) {
		struct connect_producer_topic *t = rk_of(m, struct connect_producer_topic, active);
		if (now_ms < t->refresh_ms || count == METADATA_TOPICS_MAX)
			continue;
		connect_append(&c->arena, names, count) = t->name;
		connect_backoff_extend(&t->backoff);
		t->refresh_ms = t->backoff.until_ms;
	}
	if (count == 0)
		return true;
	struct cmd_metadata_query q = { names, (int32_t)count, .auto_create = true, .timeout_ms = METADATA_MS };
	if (!cmd_metadata(c, CMD_ANY, q, &res))
		return false;
	remember_brokers(s, &res);
	for (int32_t i = 0; i < res.topics.len; i++) {
		struct connect_producer_topic *t = connect_sender_find(s, res.topics.at[i].name);
		if (t == NULL)
			continue;
		if (take_leaders(t, c, &res.topics.at[i])) {
			t->backoff = (struct connect_backoff){ 0 };
			t->refresh_ms = now_ms + s->metadata_age_ms;
		} else {
			connect_sender_note_error(s, c, t);
		}
	}
	return !s->has_failed;
}

/* A key has the same partition as with Java's producer. */
static int32_t
partition_of(const struct connect_sender *s, const struct connect_queued *r)
{
	struct connect_producer_topic *t = r->topic;

	if (r->message.partition >= 0)
		return r->message.partition;
	if (r->message.key.len >= 0 && !s->ignores_keys)
		return t->count == 1 ? 0 : connect_key_partition(r->message.key, t->count);
	if (host_clock_ms() >= t->sticky_ms)
		t->sticky_bytes = 0;
	for (int32_t i = 0; i < t->count && (t->sticky_bytes <= 0 || t->partitions[t->sticky].leader < 0); i++) {
		t->sticky = (t->sticky + 1) % t->count;
		t->sticky_bytes = s->sticky_bytes;
		t->sticky_ms = host_clock_ms() + STICKY_MS;
	}
	t->sticky_bytes -= r->wire_bytes;
	return t->sticky;
}

bool
connect_sender_route(struct connect_sender *s, struct cmd_client *c)
{
	if (!refresh_metadata(s, c))
		return false;
	rk_list_each(&s->active, m) {
		struct connect_producer_topic *t = rk_of(m, struct connect_producer_topic, active);
		while (t->count > 0 && t->unrouted.first != NULL && t->unrouted.first->message.partition < t->count) {
			struct connect_queued *r = connect_queue_take(&t->unrouted);
			connect_queue_add(&t->partitions[partition_of(s, r)].records, r);
		}
		if (t->unrouted.first != NULL && t->backoff.since_ms == 0)
			t->refresh_ms = 0;
	}
	return true;
}

/* --- Produce */

struct request {
	int32_t node;
	struct kp_produce_req body;
	int64_t bytes;
	int32_t partitions;
	struct cmd_call call;
	bool is_full, is_sent;
};
struct requests {
	struct request *at;
	uint32_t count;
};

static void
retry_later(struct connect_sender *s, const struct cmd_client *c, struct connect_producer_topic *t,
    struct connect_partition *p)
{
	connect_sender_note_error(s, c, t);
	connect_backoff_extend(&p->backoff);
	t->refresh_ms = rk_min(t->refresh_ms, p->backoff.until_ms);
}

static struct request *
request_for(const struct connect_sender *s, struct rk_arena *a, struct requests *all, int32_t node)
{
	for (uint32_t i = 0; i < all->count; i++)
		if (all->at[i].node == node)
			return &all->at[i];
	connect_append(a, all->at, all->count) =
	    (struct request){ node, .body = { s->transactional_id, .acks = -1, .timeout_ms = (int32_t)s->request_ms } };
	return &all->at[all->count - 1];
}

static void
choose_batch(const struct connect_producer_topic *t, struct connect_partition *p)
{
	p->batch_bytes = KP_BATCH_HEAD;
	for (const struct connect_queued *r = p->records.first;
	     r != NULL && (p->batch_count == 0 || p->batch_bytes + r->wire_bytes <= t->batch_bytes_max); r = r->next) {
		p->batch_count++;
		p->batch_bytes += r->wire_bytes;
	}
}

static struct kp_records
build_batch(const struct connect_sender *s, struct rk_arena *a, const struct connect_partition *p)
{
	const struct connect_queued *r = p->records.first;
	struct kp_build b;

	kp_build_start(&b, a, 0, (int16_t)(s->codec | (s->transactional_id.len >= 0 ? KP_ATTR_TXN : 0)),
	    r->message.timestamp_ms);
	b.at = rk_arena_resize(a, b.at, b.cap, 0, b.cap + (size_t)p->batch_bytes); /* so that it does not grow in steps */
	b.cap += (size_t)p->batch_bytes;
	b.level = s->level;
	for (int32_t i = 0; i < p->batch_count; i++, r = r->next)
		kp_build_add_with(&b, r->message.timestamp_ms, r->message.key, r->message.value, r->message.headers,
		    (int32_t)r->message.header_count);
	struct rk_str batch = kp_build_end(&b, -1, s->producer_id, s->epoch, p->sequence);
	return (struct kp_records){ (uint8_t *)batch.at, batch.len, NULL };
}

/* Adds the partition's next batch, if it fits. */
static void
add_batch(const struct connect_sender *s, struct rk_arena *a, struct request *q,
    struct connect_producer_topic *t, int32_t index)
{
	struct connect_partition *p = &t->partitions[index];
	struct kp_produce_req *req = &q->body;

	if (q->is_full)
		return;
	if (p->batch_count == 0)
		choose_batch(t, p);
	q->bytes += p->batch_bytes;
	q->is_full = q->partitions > 0 && (q->bytes > s->request_bytes_max || q->partitions == REQUEST_PARTITIONS_MAX);
	if (q->is_full)
		return;
	if (q->partitions++ == 0 || req->topic_data.at[req->topic_data.len - 1].name.at != t->name.at)
		connect_append(a, req->topic_data.at, req->topic_data.len) = (struct kp_produce_req_topic_data){ .name = t->name };
	struct kp_produce_req_topic_data *data = &req->topic_data.at[req->topic_data.len - 1];
	struct kp_produce_req_topic_data_partition_data part = { index, build_batch(s, a, p) };
	connect_append(a, data->partition_data.at, data->partition_data.len) = part;
	p->is_in_flight = true;
}

static struct requests
build_requests(struct connect_sender *s, struct cmd_client *c)
{
	struct requests all = { 0 };
	int64_t now_ms = host_clock_ms();

	rk_list_each(&s->active, m) {
		struct connect_producer_topic *t = rk_of(m, struct connect_producer_topic, active);
		for (int32_t i = 0; i < t->count && t->backoff.since_ms == 0; i++) {
			int32_t index = (t->turn + i) % t->count;
			struct connect_partition *p = &t->partitions[index];
			if (p->records.first == NULL || now_ms < p->backoff.until_ms)
				continue;
			rk_assert(s->transactional_id.len < 0 || p->transaction == s->transaction);
			if (p->leader >= 0) {
				add_batch(s, &c->arena, request_for(s, &c->arena, &all, p->leader), t, index);
			} else {
				cmd_client_fail(c, RK_LEADER_NOT_AVAILABLE, "partition %d has no leader", index);
				retry_later(s, c, t, p);
			}
		}
	}
	return all;
}

static void
acknowledge(struct connect_sender *s, struct connect_producer_topic *t, struct connect_partition *p)
{
	p->sequence = (int32_t)(((int64_t)p->sequence + p->batch_count) & INT32_MAX);
	p->backoff = (struct connect_backoff){ 0 };
	for (; p->batch_count > 0; p->batch_count--) {
		struct connect_queued *r = connect_queue_take(&p->records);
		s->written += !r->message.is_uncounted;
		s->freed_bytes += r->memory;
		t->queued--;
		rk_mem_put(r);
	}
	/* The other topics and partitions come first in the next request. */
	t->turn = (t->turn + 1) % t->count;
	rk_list_del(&t->active);
	if (t->queued > 0)
		rk_list_add(&s->active, &t->active);
}

static void
take_result(struct connect_sender *s, struct cmd_client *c, int32_t node, struct connect_producer_topic *t,
    const struct kp_produce_res_responses_partition_responses *got)
{
	struct connect_partition *p = got->index >= 0 && got->index < t->count ? &t->partitions[got->index] : NULL;

	if (p == NULL || !p->is_in_flight || p->leader != node)
		return;
	p->is_in_flight = false;
	if (cmd_client_good(c, got->error_code, got->error_message)) {
		acknowledge(s, t, p);
	} else if (is_too_large(c->err) && p->batch_count > 1) {
		/* If an earlier attempt was stored after all, the broker refuses the smaller batch's sequence. */
		t->batch_bytes_max = rk_min(t->batch_bytes_max, p->batch_bytes / 2);
		p->batch_count = 0;
	} else {
		retry_later(s, c, t, p);
	}
}

static void
retry_unanswered(struct connect_sender *s, const struct cmd_client *c, const struct kp_produce_req *req)
{
	for (const struct kp_produce_req_topic_data *d =
	    req->topic_data.at; d < req->topic_data.at + req->topic_data.len; d++) {
		struct connect_producer_topic *t = connect_sender_find(s, d->name);
		for (int32_t i = 0; i < d->partition_data.len; i++) {
			struct connect_partition *p = &t->partitions[d->partition_data.at[i].index];
			if (p->is_in_flight)
				retry_later(s, c, t, p);
			p->is_in_flight = false;
		}
	}
}

static void
receive(struct connect_sender *s, struct cmd_client *c, const struct request *q)
{
	struct kp_produce_res res;

	/* A frozen leader holds up all partitions, so the wait is short at first. It grows for a broker that is only slow. */
	c->limit_ms = rk_min(FIRST_RESPONSE_MS + rk_max(host_clock_ms() - s->trouble_since_ms, 0), s->request_ms);
	bool is_answered = cmd_client_receive(c, &q->call, &res);
	c->limit_ms = 0;
	if (is_answered) {
		for (const struct kp_produce_res_responses *r = res.responses.at; r < res.responses.at + res.responses.len; r++) {
			struct connect_producer_topic *t = connect_sender_find(s, r->name);
			for (int32_t i = 0; t != NULL && i < r->partition_responses.len; i++)
				take_result(s, c, q->node, t, &r->partition_responses.at[i]);
		}
		/* A throttled connection is not read, so the next request could time out. */
		if (res.throttle_time_ms > 0)
			s->backoff.until_ms = rk_max(s->backoff.until_ms, host_clock_ms() + rk_min(res.throttle_time_ms, s->request_ms));
		cmd_client_fail(c, RK_UNKNOWN_SERVER_ERROR, "the response lacks a partition");
	} else {
		cmd_client_hang_up(c, q->node);
	}
	retry_unanswered(s, c, &q->body);
}

static void
note_due(struct connect_sender *s, const struct connect_backoff *b)
{
	s->due_ms = rk_min(s->due_ms, b->until_ms);
	if (b->since_ms != 0)
		s->trouble_since_ms = rk_min(s->trouble_since_ms, b->since_ms);
}

static void
schedule(struct connect_sender *s)
{
	s->due_ms = s->trouble_since_ms = INT64_MAX;
	rk_list_each(&s->active, m) {
		const struct connect_producer_topic *t = rk_of(m, struct connect_producer_topic, active);
		if (t->unrouted.first != NULL || t->backoff.since_ms != 0)
			note_due(s, &t->backoff);
		else
			for (int32_t i = 0; i < t->count; i++)
				if (t->partitions[i].records.first != NULL)
					note_due(s, &t->partitions[i].backoff);
	}
}

void
connect_sender_produce(struct connect_sender *s, struct cmd_client *c)
{
	struct requests all = build_requests(s, c);

	for (uint32_t i = 0; i < all.count; i++) {
		struct request *q = &all.at[i];
		q->is_sent = connect_sender_reach(s, c, q->node)
		    && cmd_client_send(c, q->node, KP_PRODUCE, PRODUCE_VERSION, &q->body, &q->call);
		if (!q->is_sent) {
			cmd_client_hang_up(c, q->node);
			retry_unanswered(s, c, &q->body);
		}
	}
	for (uint32_t i = 0; i < all.count; i++)
		if (all.at[i].is_sent)
			receive(s, c, &all.at[i]);
	schedule(s);
}
