/* cl_keyed.c - an application with a compacted topic. See cluster.h.
 *
 * It sends one request at a time. It writes values and tombstones, alone or in transactions, moves the partition
 * between directories, deletes the topic and creates it again, and reads it from any replica with read_committed. Every
 * record has its number in a header. Keys fall out of use, so that a value that comes back stays visible.
 * What must hold:
 *
 *	no record of an aborted transaction or of a deleted topic is read
 *	a record has one offset, and an offset has one record
 *	the last record of each key is the last acknowledged one, or a later one
 *
 * Tombstones and markers expire at once, so compaction passes any replica that is away for a moment. */
#include "protocol/gen/alter_replica_log_dirs.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/end_txn.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/init_producer_id.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/metadata.h"
#include "protocol/gen/produce.h"
#include "tests/sim/cluster/cluster.h"

enum { TIMEOUT = 6 * SECOND, WRITES = 600, WRITES_PER_KEY = 6, KEYS = WRITES / WRITES_PER_KEY + 4, LIVES = 16 };
enum { STALE_READS = 3 }; /* one may race with the removal of a tombstone */
enum step { CREATE, LOCATE, FIND, INIT, CHOOSE, WRITE, END, READ, DELETE };
enum outcome { UNKNOWN, COMMITTED, ABORTED };

struct write {
	int32_t key;
	bool tombstone;
	enum outcome outcome;
	int64_t offset; /* -1: not known */
};

struct cl_keyed {
	struct cl_client client;
	enum step step;
	struct rk_uuid id, deleted[LIVES];
	uint32_t lives, losses;      /* topics deleted; the cluster's losses before this topic was created */
	bool at_risk;                /* a node was empty-handed then */
	int32_t leader, coordinator; /* indexes of nodes */
	int32_t replica[CL_NODES], replicas;
	int64_t producer;            /* -1: InitProducerId is due */
	int16_t epoch;
	int32_t sequence;
	struct write write[WRITES];
	int32_t writes, first;       /* first: of this topic */
	int32_t txn_first, txn_left; /* txn_first -1: no transaction is open */
	int32_t reader, last[KEYS];  /* the replica that is read; by key the last write read, or -1 */
	int64_t read_at;
	uint32_t stale_reads, reads;
	int32_t verified;            /* replicas that were read to the end after the last write */
};

static void go(void *arg, bool lost);

static void
next(struct cl_keyed *k, enum step step, int64_t within_us)
{
	k->step = step;
	cl_after(k->client.cl, 1 + sim_below(k->client.cl->sim, within_us), go, k);
}

static void
ask(struct cl_keyed *k, int32_t node, int16_t key, int16_t version, const void *req, cl_done *done)
{
	cl_ask(&k->client, node, key, version, req, TIMEOUT, done, k);
}

/* The only replica may have lost records, so nothing is known about this topic any more. */
static bool
is_void(const struct cl_keyed *k)
{
	const struct cl *cl = k->client.cl;

	return cl->plan.keyed_factor == 1 && (k->at_risk || k->losses != cl->losses);
}

static void
place(struct cl_keyed *k, int32_t number, int64_t offset, int32_t node)
{
	struct write *w = &k->write[number];

	if (w->offset == offset || is_void(k))
		return;
	if (w->offset >= 0)
		cl_fail(k->client.cl, "keyed: node %d has record %d at offset %" PRId64 ", and it was at %" PRId64, node + 1, number,
		    offset, w->offset);
	for (int32_t i = k->first; i < k->writes; i++)
		if (k->write[i].offset == offset)
			cl_fail(k->client.cl, "keyed: node %d has record %d at offset %" PRId64 ", where record %d was", node + 1, number,
			    offset, i);
	w->offset = offset;
}

/* --- the topic */

static void
created(struct cl_ask *a, const void *res)
{
	(void)res;
	next(a->arg, LOCATE, 50 * MS);
}

static void
create(struct cl_keyed *k)
{
	struct cl *cl = k->client.cl;
	struct kp_create_topics_req_topics_configs config[] = { { rk_lit("cleanup.policy"), rk_lit("compact") },
		{ rk_lit("internal.segment.bytes"), rk_lit("1024") }, { rk_lit("min.compaction.lag.ms"), rk_lit("0") },
		{ rk_lit("min.cleanable.dirty.ratio"), rk_lit("0.01") },
		{ rk_lit("delete.retention.ms"), rk_lit("0") } };
	struct kp_create_topics_req_topics t = { .name = rk_lit(CL_KEYED_TOPIC), .num_partitions = 1,
		.replication_factor = cl->plan.keyed_factor, .configs = { config, rk_countof(config) } };
	struct kp_create_topics_req q = { .topics = { &t, 1 }, .timeout_ms = 5000 };

	ask(k, cl_some_broker(cl), KP_CREATE_TOPICS, 7, &q, created);
}

static bool
was_deleted(const struct cl_keyed *k, struct rk_uuid id)
{
	for (uint32_t i = 0; i < k->lives; i++)
		if (rk_uuid_eq(k->deleted[i], id))
			return true;
	return false;
}

static void
located(struct cl_ask *a, const void *res)
{
	static const struct rk_uuid none;
	struct cl_keyed *k = a->arg;
	const struct kp_metadata_res *r = res;
	const struct kp_metadata_res_topics *t = r != NULL && r->topics.len == 1 ? &r->topics.at[0] : NULL;

	if (t == NULL || t->error_code != 0 || t->partitions.len != 1 || was_deleted(k, t->topic_id)) {
		next(k, rk_uuid_eq(k->id, none) ? CREATE : LOCATE, 300 * MS);
		return;
	}
	if (!rk_uuid_eq(k->id, none) && !rk_uuid_eq(k->id, t->topic_id))
		cl_fail(k->client.cl, "keyed: the topic has a new ID, although nobody deleted it");
	if (k->leader != t->partitions.at[0].leader_id - 1)
		cl_tell(k->client.cl, "keyed: the leader is %d", t->partitions.at[0].leader_id);
	k->id = t->topic_id;
	k->leader = t->partitions.at[0].leader_id - 1;
	k->replicas = t->partitions.at[0].replica_nodes.len;
	for (int32_t i = 0; i < k->replicas; i++)
		k->replica[i] = t->partitions.at[0].replica_nodes.at[i] - 1;
	next(k, k->leader < 0 && !is_void(k) ? LOCATE : CHOOSE, k->leader < 0 ? 500 * MS : MS);
}

static void
locate(struct cl_keyed *k)
{
	struct kp_metadata_req_topics t = { .name = rk_lit(CL_KEYED_TOPIC) };
	struct kp_metadata_req q = { .topics = { &t, 1 } };

	ask(k, cl_some_broker(k->client.cl), KP_METADATA, 12, &q, located);
}

static void
begin_life(struct cl_keyed *k)
{
	const struct cl *cl = k->client.cl;

	k->id = (struct rk_uuid){ { 0 } };
	k->first = k->writes;
	k->verified = 0;
	k->stale_reads = 0;
	k->losses = cl->losses;
	k->at_risk = false;
	for (uint32_t i = 0; i < cl->nodes; i++)
		k->at_risk |= cl->node[i].loss != CL_LOSS_NONE;
	next(k, CREATE, 100 * MS);
}

static void
deleted(struct cl_ask *a, const void *res)
{
	struct cl_keyed *k = a->arg;
	const struct kp_delete_topics_res *r = res;
	enum rk_err err = r == NULL ? RK_NETWORK_EXCEPTION : rk_err_of_wire(r->responses.at[0].error_code);

	if (err != RK_OK && err != RK_UNKNOWN_TOPIC_ID) {
		next(k, DELETE, 300 * MS);
		return;
	}
	cl_tell(k->client.cl, "keyed: the topic is deleted after record %d", k->writes - 1);
	k->deleted[k->lives++] = k->id;
	begin_life(k);
}

static void
delete_topic(struct cl_keyed *k)
{
	struct kp_delete_topics_req_topics t = { .name = RK_STR_NULL, .topic_id = k->id };
	struct kp_delete_topics_req q = { .topics = { &t, 1 }, .timeout_ms = 5000 };

	ask(k, cl_some_broker(k->client.cl), KP_DELETE_TOPICS, 6, &q, deleted);
}

static void
moved(struct cl_ask *a, const void *res)
{
	(void)res;
	next(a->arg, CHOOSE, MS);
}

static void
move(struct cl_keyed *k)
{
	struct cl *cl = k->client.cl;
	int32_t node = k->replica[sim_below(cl->sim, k->replicas)], index = 0;
	const char *to = sim_chance(cl->sim, 500000) ? cl->node[node].data : cl->node[node].second;
	struct kp_alter_replica_log_dirs_req_dirs_topics t = { .name = rk_lit(CL_KEYED_TOPIC), .partitions = { &index, 1 } };
	struct kp_alter_replica_log_dirs_req_dirs d = { .path = rk_str_of(to), .topics = { &t, 1 } };
	struct kp_alter_replica_log_dirs_req q = { .dirs = { &d, 1 } };

	cl_tell(cl, "keyed: the partition is to move to %s", to);
	ask(k, node, KP_ALTER_REPLICA_LOG_DIRS, 2, &q, moved);
}

/* --- writes and transactions */

static void
found(struct cl_ask *a, const void *res)
{
	struct cl_keyed *k = a->arg;
	const struct kp_find_coordinator_res *r = res;

	if (r != NULL && r->error_code == 0)
		k->coordinator = r->node_id - 1;
	next(k, r != NULL && r->error_code == 0 ? INIT : CHOOSE, 200 * MS);
}

static void
find(struct cl_keyed *k)
{
	struct kp_find_coordinator_req q = { .key = rk_lit(CL_KEYED_TOPIC), .key_type = 1 };

	ask(k, cl_some_broker(k->client.cl), KP_FIND_COORDINATOR, 3, &q, found);
}

static void
initialized(struct cl_ask *a, const void *res)
{
	struct cl_keyed *k = a->arg;
	const struct kp_init_producer_id_res *r = res;

	if (r != NULL && r->error_code == 0) {
		k->producer = r->producer_id;
		k->epoch = r->producer_epoch;
		k->sequence = 0;
	} else {
		cl_tell(k->client.cl, "keyed: InitProducerId at node %d: %s", a->node + 1,
		    r == NULL ? "no response" : rk_err_name(rk_err_of_wire(r->error_code)));
	}
	next(k, k->producer < 0 ? LOCATE : CHOOSE, k->producer < 0 ? 200 * MS : MS);
}

static void
initialize(struct cl_keyed *k)
{
	struct kp_init_producer_id_req q = { .transactional_id = rk_lit(CL_KEYED_TOPIC), .transaction_timeout_ms = 20000,
		.producer_id = -1, .producer_epoch = -1 };

	ask(k, k->coordinator, KP_INIT_PRODUCER_ID, 4, &q, initialized);
}

static void
ended(struct cl_ask *a, const void *res)
{
	struct cl_keyed *k = a->arg;
	const struct kp_end_txn_res *r = res;
	bool good = r != NULL && r->error_code == 0;

	for (int32_t i = k->txn_first; i < k->writes; i++)
		if (good && k->write[i].outcome == UNKNOWN)
			k->write[i].outcome = COMMITTED;
	k->txn_first = -1;
	k->producer = good ? r->producer_id : -1;
	k->epoch = good ? r->producer_epoch : -1;
	k->sequence = 0;
	next(k, CHOOSE, 20 * MS);
}

static void
end(struct cl_keyed *k)
{
	struct kp_end_txn_req q = { .transactional_id = rk_lit(CL_KEYED_TOPIC), .producer_id = k->producer,
		.producer_epoch = k->epoch, .committed = sim_chance(k->client.cl->sim, 500000) };

	for (int32_t i = k->txn_first; i < k->writes && q.committed; i++)
		k->write[i].outcome = UNKNOWN;
	ask(k, k->coordinator, KP_END_TXN, 5, &q, ended);
}

static void
written(struct cl_ask *a, const void *res)
{
	struct cl_keyed *k = a->arg;
	const struct kp_produce_res *r = res;

	if (r == NULL || r->responses.at[0].partition_responses.at[0].error_code != 0) {
		k->producer = k->txn_first >= 0 ? -1 : k->producer;
		k->txn_first = -1;
		next(k, LOCATE, 300 * MS);
		return;
	}
	place(k, k->writes - 1, r->responses.at[0].partition_responses.at[0].base_offset, a->node);
	if (k->txn_first < 0)
		k->write[k->writes - 1].outcome = COMMITTED;
	next(k, k->txn_first < 0 ? CHOOSE : --k->txn_left > 0 && k->writes < WRITES ? WRITE : END, 80 * MS);
}

/* A record of a transaction counts as aborted until its commit is requested. */
static void
write_one(struct cl_keyed *k)
{
	static const char value[100];
	struct cl *cl = k->client.cl;
	bool in_txn = k->txn_first >= 0;
	int32_t number = k->writes++;
	struct write *w = &k->write[number];
	const struct kp_pair header = { rk_lit("n"), { (const char *)&number, sizeof number } };
	int64_t ms = rk_wall(&cl->node[k->leader].w.env);
	struct kp_build b;

	*w = (struct write){ number / WRITES_PER_KEY + (int32_t)sim_below(cl->sim, 4), sim_chance(cl->sim, 400000),
		in_txn ? ABORTED : UNKNOWN, -1 };
	if (w->tombstone && sim_chance(cl->sim, 500000)) /* its value lies in a segment that a move may have copied */
		w->key = (int32_t)sim_below(cl->sim, w->key + 1);
	rk_arena_reset(&cl->arena);
	kp_build_start(&b, &cl->arena, 0, (int16_t)((in_txn ? KP_ATTR_TXN : 0) | number % KP_CODECS), ms);
	kp_build_add_with(&b, ms, (struct rk_str){ (const char *)&w->key, sizeof w->key },
	    w->tombstone ? RK_STR_NULL : (struct rk_str){ value, sizeof value }, &header, 1);
	struct rk_str bytes = in_txn ? kp_build_end(&b, -1, k->producer, k->epoch, k->sequence++)
	    : kp_build_end(&b, -1, -1, -1, -1);
	struct kp_produce_req_topic_data_partition_data part = { 0, { (uint8_t *)(uintptr_t)bytes.at, bytes.len, NULL } };
	struct kp_produce_req_topic_data topic = { .topic_id = k->id, .partition_data = { &part, 1 } };
	struct kp_produce_req q = { .transactional_id = in_txn ? rk_lit(CL_KEYED_TOPIC) : RK_STR_NULL, .acks = -1,
		.timeout_ms = 5000, .topic_data = { &topic, 1 } };
	ask(k, k->leader, KP_PRODUCE, 13, &q, written);
}

/* --- reading */

static void
read_batch(struct cl_keyed *k, const uint8_t *b, bool visible, int32_t node)
{
	struct cl *cl = k->client.cl;
	enum kp_codec codec = kp_batch_attr(b) & KP_ATTR_CODEC;
	struct rk_str plain = RK_STR_NULL, name, value;
	struct kp_records_iter it;
	struct kp_record r;
	int32_t number;

	if (codec != KP_NONE && kp_batch_count(b) > 0
	    && kp_inflate_all(codec, b + KP_BATCH_HEAD, (size_t)kp_batch_bytes(b) - KP_BATCH_HEAD, 1 << 20, &k->client.arena,
	    &plain) != RK_OK)
		cl_fail(cl, "keyed: node %d has a batch that cannot be decompressed", node + 1);
	kp_records_start(&it, b, (const uint8_t *)plain.at, (size_t)rk_max(plain.len, 0));
	while ((kp_batch_attr(b) & KP_ATTR_CONTROL) == 0 && kp_records_next(&it, &r) && kp_record_header(&r, &name, &value)) {
		memcpy(&number, value.at, sizeof number);
		if (number < k->first)
			cl_fail(cl, "keyed: node %d has record %d of a deleted topic", node + 1, number);
		else if (visible && k->write[number].outcome == ABORTED && !is_void(k))
			cl_fail(cl, "keyed: node %d delivers the aborted record %d at offset %" PRId64, node + 1, number, r.offset);
		place(k, number, r.offset, node);
		if (visible)
			k->last[k->write[number].key] = number;
	}
}

/* The last committed write that the read should have shown and did not; -1: none. */
static int32_t
missed(const struct cl_keyed *k)
{
	bool may_be_absent[KEYS] = { false };
	int32_t newest[KEYS];

	memset(newest, -1, sizeof newest);
	for (int32_t i = k->first; i < k->writes; i++) {
		const struct write *w = &k->write[i];
		may_be_absent[w->key] |= w->tombstone && w->outcome == UNKNOWN;
		if (w->outcome == COMMITTED)
			newest[w->key] = i;
	}
	for (int32_t key = 0; key < KEYS; key++) {
		const struct write *w = newest[key] < 0 ? NULL : &k->write[newest[key]];
		if (w != NULL && (k->last[key] >= 0 ? k->write[k->last[key]].offset < w->offset
		    : !w->tombstone && !may_be_absent[key]))
			return newest[key];
	}
	return -1;
}

static int64_t
committed_end(const struct cl_keyed *k)
{
	for (int32_t i = k->writes - 1; i >= k->first; i--)
		if (k->write[i].outcome == COMMITTED)
			return k->write[i].offset + 1;
	return 0;
}

static void
begin_read(struct cl_keyed *k, int32_t reader)
{
	k->reader = reader;
	k->read_at = 0;
	memset(k->last, -1, sizeof k->last);
	next(k, READ, 50 * MS);
}

static void
end_read(struct cl_keyed *k, int32_t node)
{
	struct cl *cl = k->client.cl;
	int32_t number = is_void(k) ? -1 : missed(k);

	k->reads++;
	if (number < 0) {
		k->stale_reads = 0;
		k->verified += !cl->producing && k->reader == k->verified;
		next(k, CHOOSE, MS);
	} else if (++k->stale_reads < STALE_READS) {
		begin_read(k, k->reader);
	} else {
		const struct write *w = &k->write[number];
		cl_fail(cl, "keyed: node %d shows record %d as the last of key %d, and not the %s %d at offset %" PRId64, node + 1,
		    k->last[w->key], w->key, w->tombstone ? "tombstone" : "record", number, w->offset);
	}
}

static void
fetched(struct cl_ask *a, const void *res)
{
	struct cl_keyed *k = a->arg;
	const struct kp_fetch_res *r = res;
	struct cl_shown shown;

	if (r == NULL || r->responses.len != 1 || r->responses.at[0].partitions.at[0].error_code != 0) {
		next(k, LOCATE, 300 * MS);
		return;
	}
	const struct kp_fetch_res_responses_partitions *p = &r->responses.at[0].partitions.at[0];
	const uint8_t *b = p->records.at, *stop = b + rk_max(p->records.len, 0);
	cl_shown_begin(&shown, p);
	for (; b < stop && kp_batch_check(b, (size_t)(stop - b)) == RK_OK; b += kp_batch_bytes(b)) {
		read_batch(k, b, cl_shown_visible(&shown, b), a->node);
		k->read_at = kp_batch_last(b) + 1;
	}
	if (k->read_at < p->last_stable_offset && b > p->records.at)
		next(k, READ, MS);
	else if (k->read_at >= rk_max(p->high_watermark, committed_end(k)))
		end_read(k, a->node);
	else /* this replica lags, or a transaction is open */
		next(k, CHOOSE, 100 * MS);
}

static void
fetch(struct cl_keyed *k)
{
	struct kp_fetch_req q;
	struct kp_fetch_req_topics_partitions p = { .current_leader_epoch = -1, .fetch_offset = k->read_at,
		.last_fetched_epoch = -1, .log_start_offset = -1, .partition_max_bytes = 3000, .high_watermark = INT64_MAX };
	struct kp_fetch_req_topics topic = { .topic_id = k->id, .partitions = { &p, 1 } };

	kp_defaults(&kp_fetch_req_d, &q);
	q.replica_id = -1;
	q.isolation_level = 1;
	q.max_wait_ms = 200;
	q.min_bytes = 1;
	q.session_epoch = -1;
	q.topics.at = &topic;
	q.topics.len = 1;
	ask(k, k->replica[k->reader], KP_FETCH, 13, &q, fetched);
}

/* --- what comes next */

static void
choose(struct cl_keyed *k)
{
	struct cl *cl = k->client.cl;
	bool txns = cl->plan.txn_level == 2;
	int64_t what = sim_below(cl->sim, 200);

	if (is_void(k) || (cl->producing && what < (cl->seed % 2 == 0 ? 4 : 0) && k->lives < LIVES / 2)) {
		next(k, k->lives < LIVES ? DELETE : CHOOSE, is_void(k) ? 3 * SECOND : MS);
	} else if (txns && k->producer < 0) {
		next(k, FIND, MS);
	} else if (!cl->producing) {
		if (k->verified < k->replicas)
			begin_read(k, k->verified);
	} else if (what < 10 || k->writes == WRITES) {
		begin_read(k, (int32_t)sim_below(cl->sim, k->replicas));
	} else if (what < 16 && cl->plan.jbod) {
		move(k);
	} else {
		k->txn_first = txns && what % 3 == 0 ? k->writes : -1;
		k->txn_left = 1 + (int32_t)sim_below(cl->sim, 4);
		write_one(k);
	}
}

static void
go(void *arg, bool lost)
{
	static void (*const steps[])(struct cl_keyed *) = { [CREATE] = create, [LOCATE] = locate, [FIND] = find,
		[INIT] = initialize, [CHOOSE] = choose, [WRITE] = write_one, [END] = end, [READ] = fetch,
		[DELETE] = delete_topic };
	struct cl_keyed *k = arg;

	if (!lost && !k->client.cl->ending && k->client.cl->failure[0] == 0)
		steps[k->step](k);
}

void
cl_keyed_start(struct cl *cl)
{
	if (!cl->plan.keyed)
		return;
	struct cl_keyed *k = cl->keyed = rk_new(struct cl_keyed);
	cl_client_init(cl, &k->client, CL_CLIENT_PLACE + 5);
	k->producer = k->txn_first = -1;
	begin_life(k);
}

bool
cl_keyed_done(const struct cl *cl, char why[256])
{
	const struct cl_keyed *k = cl->keyed;

	if (k == NULL || (k->replicas > 0 && k->verified == k->replicas))
		return true;
	snprintf(why, 256, "keyed: %d of %d replicas were read to the end (step %d, offset %" PRId64 " of %" PRId64 ")",
	    k->verified, k->replicas, k->step, k->read_at, committed_end(k));
	return false;
}

void
cl_keyed_free(struct cl *cl)
{
	struct cl_keyed *k = cl->keyed;

	if (k == NULL)
		return;
	cl_tell(cl, "keyed: %d records, %u complete reads, %u deletions of the topic", k->writes, k->reads, k->lives);
	cl_client_free(&k->client);
	rk_mem_put(k);
	cl->keyed = NULL;
}
