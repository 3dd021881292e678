/* producer.c - the hand-over between a task and its producer's thread; see producer.h. */
#include "src/connect/kafka/sender.h"
#include "src/host/connect/system.h"

enum {
	RECORD_OVERHEAD_MAX = 36, /* in a batch */
	HEADER_OVERHEAD_MAX = 10,
	BATCH_BYTES = 1000000,
	STALLED_MS = 5000,
	SWITCH_MS = 2000,
	CLOSE_MS = 2000,
	/* A snapshot is one transaction, so this is the brokers' default limit; Java's default is the fallback. */
	LONG_TRANSACTION_MS = 900000,
	SHORT_TRANSACTION_MS = 60000
};

struct connect_producer {
	/* The task's thread has these. */
	struct rk_arena arena;
	struct connect_producer_topic *topics;
	struct connect_queue added;
	int64_t added_bytes; /* ever */

	/* The monitor guards these. */
	struct host_monitor *monitor;
	int references;
	struct connect_queue flushed;
	bool must_commit, is_initializing;
	int64_t freed_bytes;
	int64_t pass_since_ms, trouble_since_ms; /* INT64_MAX: none */
	struct connect_progress progress;

	/* The producer's thread has these. */
	struct connect_admin admin;
	struct connect_sender sender;
	int64_t idle_ms_max, used_ms, switched_ms;
	uint32_t switches;
};

static void
free_queue(struct connect_queue *q)
{
	while (q->first != NULL)
		rk_mem_put(connect_queue_take(q));
}

/* Leaves the monitor. The last of the two threads frees the producer. */
static void
leave_for_good(struct connect_producer *p)
{
	bool is_last = --p->references == 0;

	host_monitor_notify(p->monitor);
	host_monitor_leave(p->monitor);
	if (!is_last)
		return;
	for (struct connect_producer_topic *t = p->topics; t != NULL; t = t->next) {
		for (int32_t i = 0; i < t->count; i++)
			free_queue(&t->partitions[i].records);
		free_queue(&t->unrouted);
		rk_mem_put(t->partitions);
	}
	free_queue(&p->added);
	free_queue(&p->flushed);
	connect_buffer_free(&p->sender.addresses);
	rk_map_free(&p->sender.topics);
	connect_admin_free(&p->admin);
	host_monitor_free(p->monitor);
	rk_arena_free(&p->arena);
	rk_mem_put(p);
}

/* --- the producer's thread */

static bool
pass(struct connect_sender *s, struct cmd_client *c)
{
	c->name = s->client_id;
	c->arena.limit = SIZE_MAX; /* max.request.size bounds it */
	if (!connect_sender_init_epoch(s, c) || !connect_sender_route(s, c) || !connect_sender_add_partitions(s, c))
		return false;
	connect_sender_produce(s, c);
	return !s->must_commit || !rk_list_empty(&s->active) || connect_sender_end_transaction(s, c, true);
}

/* The broker that supplies the metadata may be down, or cut off from the controller. The next one takes its place. */
static void
switch_broker(struct connect_producer *p)
{
	struct rk_arena a = CONNECT_ARENA;
	struct connect_list all = connect_split(&a, connect_copy(&a, connect_buffer_str(&p->sender.addresses)), ',');
	struct connect_buffer b = { 0 };

	p->switches++;
	p->switched_ms = host_clock_ms();
	for (uint32_t i = 0; i < all.count; i++)
		connect_put_format(&b, ",%s", all.at[(p->switches + i) % all.count]);
	if (all.count > 0)
		cmd_props_set(&p->admin.props, "bootstrap.servers", connect_buffer_finish(&b, &a).at + 1);
	connect_admin_disconnect(&p->admin);
	rk_arena_free(&a);
}

static void
run_pass(struct connect_producer *p)
{
	struct connect_sender *s = &p->sender;
	struct cmd_client *c = &p->admin.client;

	if (host_clock_ms() >= *s->lease_until_ms) { /* it may be renewed, but not for this task */
		s->has_failed = !connect_retry(&s->error, "Another worker may have taken the task");
		return;
	}
	if (host_clock_ms() - SWITCH_MS > rk_max(s->trouble_since_ms, p->switched_ms))
		switch_broker(p);
	if (host_clock_ms() - p->used_ms > p->idle_ms_max)
		connect_admin_disconnect(&p->admin);
	p->used_ms = host_clock_ms();
	if (connect_admin_connect(&p->admin) && pass(s, c)) {
		s->backoff.since_ms = 0;
		return;
	}
	connect_sender_note_error(s, c, NULL);
	connect_backoff_extend(&s->backoff);
	s->due_ms = 0;
	s->trouble_since_ms = rk_min(s->trouble_since_ms, s->backoff.since_ms);
	if (c->err != RK_CONCURRENT_TRANSACTIONS) { /* that one is usual after a commit */
		s->coordinator = CMD_ANY;
		switch_broker(p);
	}
}

/* False: the producer is closed. */
static bool
await_work(struct connect_producer *p)
{
	const struct connect_sender *s = &p->sender;

	while (!s->is_closed) {
		bool has_news = p->flushed.first != NULL || p->must_commit != s->must_commit;
		int64_t due_ms = s->has_failed ? INT64_MAX : rk_max(has_news ? 0 : s->due_ms, s->backoff.until_ms);
		if (host_clock_ms() >= due_ms)
			return true;
		host_monitor_wait(p->monitor, due_ms);
	}
	return false;
}

static void
publish(struct connect_producer *p)
{
	const struct connect_sender *s = &p->sender;

	p->is_initializing &= s->needs_epoch;
	p->freed_bytes = s->freed_bytes;
	p->pass_since_ms = INT64_MAX;
	p->trouble_since_ms = s->trouble_since_ms;
	p->progress.written = s->written;
	p->progress.transaction_timeout_ms = s->transaction_timeout_ms;
	p->progress.has_failed = s->has_failed;
	p->progress.is_login_error = s->is_login_error;
	p->progress.error = s->error;
	host_monitor_notify(p->monitor);
}

/* An open transaction blocks read_committed consumers. If this fails, the next session or the timeout ends it. */
static void
abort_transaction(struct connect_producer *p)
{
	if (p->sender.is_in_transaction && connect_admin_connect(&p->admin))
		(void)!connect_sender_end_transaction(&p->sender, &p->admin.client, false);
}

static void
run(void *arg)
{
	struct connect_producer *p = arg;

	host_monitor_enter(p->monitor);
	while (await_work(p)) {
		struct connect_queue records = p->flushed;
		bool commits = p->sender.must_commit = p->must_commit;
		p->flushed.first = NULL;
		p->pass_since_ms = host_clock_ms();
		host_monitor_leave(p->monitor);
		while (records.first != NULL)
			connect_sender_accept(&p->sender, connect_queue_take(&records));
		run_pass(p);
		host_monitor_enter(p->monitor);
		if (commits)
			p->must_commit = p->sender.must_commit;
		publish(p);
	}
	host_monitor_leave(p->monitor);
	abort_transaction(p);
	host_monitor_enter(p->monitor);
	leave_for_good(p);
}

/* --- the task's thread */

static int64_t
positive(const struct cmd_props *props, const char *key, int64_t fallback)
{
	int64_t n = connect_props_number(props, key, 0);

	return n > 0 ? rk_min(n, INT32_MAX) : fallback;
}

/* Where there are two keys, the second is librdkafka's name. */
static void
configure(struct connect_sender *s, const struct cmd_props *props, struct rk_arena *a)
{
	const char *codec = cmd_props_get(props, "compression.type");
	int64_t level = connect_props_number(props, "compression.level", -1);

	if (codec == NULL)
		codec = cmd_props_get(props, "compression.codec");
	for (enum kp_codec k = 0; codec != NULL && k < KP_CODECS; k++)
		if (strcasestr(codec, kp_codec_name(k)) != NULL)
			s->codec = k;
	s->level = (int)connect_props_number(props, connect_print(a, "compression.%s.level", kp_codec_name(s->codec)),
	    level < 0 ? INT_MIN : level);
	if (s->codec == KP_GZIP)
		s->level = rk_min(s->level, 9);
	s->bootstrap = connect_copy(a, rk_str_of(cmd_props_get(props, "bootstrap.servers")));
	s->client_id = connect_copy(a, rk_str_of(cmd_props_get(props, "client.id")));
	s->request_bytes_max = rk_min(positive(props, "max.request.size",
	    positive(props, "message.max.bytes", 1 << 20)), 1 << 30);
	s->request_ms = positive(props, "request.timeout.ms", 30000);
	s->metadata_age_ms = positive(props, "metadata.max.age.ms", 300000);
	s->sticky_bytes = positive(props, "batch.size", 16384);
	s->ignores_keys = cmd_props_true(props, "partitioner.ignore.keys", false);
	s->transaction_timeout_ms = positive(props, "transaction.timeout.ms", LONG_TRANSACTION_MS);
	s->fallback_timeout_ms = positive(props, "transaction.timeout.ms", SHORT_TRANSACTION_MS);
}

struct connect_producer *
connect_producer_open(const struct cmd_props *props, const char *task_id, bool has_transactions,
    const _Atomic int64_t *lease_until_ms, struct connect_error *e)
{
	struct connect_producer *p = rk_new(struct connect_producer);

	*p = (struct connect_producer){ .arena = CONNECT_ARENA, .monitor = host_monitor_new(), .references = 2,
		.is_initializing = has_transactions, .pass_since_ms = INT64_MAX, .trouble_since_ms = INT64_MAX,
		.idle_ms_max = positive(props, "connections.max.idle.ms", 540000) };
	struct rk_str id = rk_str_of(connect_copy(&p->arena, rk_str_of(task_id)));
	p->sender = (struct connect_sender){ .task_id = id, .transactional_id = has_transactions ? id : RK_STR_NULL,
		.lease_until_ms = lease_until_ms, .producer_id = -1, .epoch = -1, .needs_epoch = true, .coordinator = CMD_ANY,
		.transaction = 1, .due_ms = p->is_initializing ? 0 : INT64_MAX, .trouble_since_ms = INT64_MAX };
	rk_list_init(&p->sender.active);
	configure(&p->sender, props, &p->arena);
	connect_admin_init(&p->admin, props);
	cmd_props_set(&p->admin.props, "request.timeout.ms", connect_print(&p->arena, "%" PRId64, p->sender.request_ms));
	if (host_thread_spawn("producer", run, p))
		return p;
	connect_retry(e, "Cannot start the producer's thread: %s", strerror(errno));
	p->references = 1;
	connect_producer_close(p);
	return NULL;
}

void
connect_producer_close(struct connect_producer *p)
{
	int64_t until_ms = host_clock_ms() + CLOSE_MS;

	if (p == NULL)
		return;
	host_monitor_enter(p->monitor);
	p->sender.is_closed = true;
	host_monitor_notify(p->monitor);
	while (p->references > 1 && host_monitor_wait(p->monitor, until_ms))
		continue;
	leave_for_good(p);
}

struct connect_producer_topic *
connect_producer_topic(struct connect_producer *p, const char *name)
{
	struct connect_producer_topic *t = connect_new(&p->arena, struct connect_producer_topic);
	uint16_t first;

	host_random_fill(&first, sizeof first);
	*t = (struct connect_producer_topic){ .next = p->topics, .name = rk_arena_str(&p->arena, rk_str_of(name)),
	    .sticky = first,
		.batch_bytes_max = rk_min(rk_max(p->sender.sticky_bytes, BATCH_BYTES), p->sender.request_bytes_max) };
	return p->topics = t;
}

static struct rk_str
copy_to(char **at, struct rk_str s)
{
	if (s.len > 0) {
		s.at = memcpy(*at, s.at, (size_t)s.len);
		*at += s.len;
	}
	return s;
}

int64_t
connect_producer_add(struct connect_producer *p, struct connect_producer_topic *t, const struct connect_message *m,
    struct connect_error *e)
{
	int64_t bytes = (int64_t)rk_max(m->key.len, 0) + rk_max(m->value.len, 0);

	for (uint32_t i = 0; i < m->header_count; i++)
		bytes += (int64_t)m->headers[i].key.len + rk_max(m->headers[i].value.len, 0);
	if (bytes > p->sender.request_bytes_max - RECORD_OVERHEAD_MAX)
		return connect_fail(e,
		    "It has about %" PRId64 " bytes. Raise producer.override.max.request.size and the topic's max.message.bytes",
		    bytes);
	size_t memory = sizeof(struct connect_queued) + m->header_count * sizeof *m->headers + (size_t)bytes;
	struct connect_queued *r = rk_mem_grow(NULL, memory);
	*r = (struct connect_queued){ .topic = t, .message = *m, .memory = (int64_t)memory,
		.wire_bytes = bytes + RECORD_OVERHEAD_MAX + (int64_t)m->header_count * HEADER_OVERHEAD_MAX };
	r->message.headers = (struct kp_pair *)(r + 1);
	char *at = (char *)(r->message.headers + m->header_count);
	r->message.key = copy_to(&at, m->key);
	r->message.value = copy_to(&at, m->value);
	for (uint32_t i = 0; i < m->header_count; i++) {
		r->message.headers[i].key = copy_to(&at, m->headers[i].key);
		r->message.headers[i].value = copy_to(&at, m->headers[i].value);
	}
	if (m->timestamp_ms <= 0)
		r->message.timestamp_ms = host_wall_ns() / 1000000;
	connect_queue_add(&p->added, r);
	p->added_bytes += r->memory;
	return r->memory;
}

static void
hand_over(struct connect_producer *p, bool commits)
{
	host_monitor_enter(p->monitor);
	if (p->added.first != NULL) {
		rk_assert(!p->must_commit);
		*(p->flushed.first == NULL ? &p->flushed.first : &p->flushed.last->next) = p->added.first;
		p->flushed.last = p->added.last;
		p->added.first = NULL;
	}
	p->must_commit |= commits;
	host_monitor_notify(p->monitor);
	host_monitor_leave(p->monitor);
}

void
connect_producer_flush(struct connect_producer *p)
{
	if (p->added.first != NULL)
		hand_over(p, false);
}

void
connect_producer_commit(struct connect_producer *p)
{
	hand_over(p, true);
}

void
connect_producer_await(struct connect_producer *p, int64_t bytes, int64_t until_ms, struct connect_progress *out)
{
	host_monitor_enter(p->monitor);
	for (;;) {
		*out = p->progress;
		out->pending_bytes = p->added_bytes - p->freed_bytes;
		out->is_settled = out->pending_bytes == 0 && !p->must_commit && !p->is_initializing;
		if (out->has_failed || out->is_settled || out->pending_bytes < bytes || host_clock_ms() >= until_ms)
			break;
		host_monitor_wait(p->monitor, until_ms);
	}
	out->is_stalled = host_clock_ms() - STALLED_MS > rk_min(p->trouble_since_ms, p->pass_since_ms);
	if (out->is_stalled && !out->has_failed && p->trouble_since_ms == INT64_MAX)
		connect_retry(&out->error, "there is no response. Check the brokers and the network");
	host_monitor_leave(p->monitor);
}
