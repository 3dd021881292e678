/* cl_person.c - people in cluster_sim who log in and do what the ACLs of the moment let them. See cl_rights.h.
 *
 * Two say their password by PLAIN, the last one proves it by SCRAM; now and then somebody says a wrong one and must not
 * get in. Whoever is in writes, reads, describes, and alters configs, which a broker sends on to the active controller
 * under this name. */
#include "protocol/gen/fetch.h"
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/metadata.h"
#include "protocol/gen/produce.h"
#include "protocol/gen/sasl_authenticate.h"
#include "protocol/gen/sasl_handshake.h"
#include "tests/sim/cluster/cl_rights.h"

enum { TIMEOUT = 6 * SECOND };

static void go(void *arg, bool lost);

static void
again(struct cl_person *p)
{
	cl_after(p->client.cl, 1 + sim_below(p->client.cl->sim, 150 * MS), go, p);
}

/* --- logins */

static void say(struct cl_person *, int32_t node, struct rk_str heard);

static void
turned_away(struct cl_person *p)
{
	p->refusals++;
	cl_hang_up(&p->client);
	again(p);
}

static void
heard(struct cl_ask *a, const void *res)
{
	struct cl_person *p = a->arg;
	const struct kp_sasl_authenticate_res *r = res;

	if (r == NULL)
		again(p);
	else if (r->error_code != 0) /* also where the node does not know the credential yet */
		turned_away(p);
	else
		say(p, a->node, r->auth_bytes);
}

static void
say(struct cl_person *p, int32_t node, struct rk_str last)
{
	struct kp_sasl_authenticate_req q;
	struct rk_str next = rk_lit("");

	switch (access_client_say(&p->login, last, &next)) {
	case ACCESS_MORE:
		kp_defaults(&kp_sasl_authenticate_req_d, &q);
		q.auth_bytes = next;
		cl_ask(&p->client, node, KP_SASL_AUTHENTICATE, 2, &q, TIMEOUT, heard, p);
		return;
	case ACCESS_PASSED:
		if (p->wrong)
			cl_fail(p->client.cl, "node %d lets User:%s in by a wrong password", node + 1, p->name);
		p->in[node] = p->client.conn[node].opens;
		p->logins++;
		again(p);
		return;
	case ACCESS_WAIT: /* for tickets alone */
	case ACCESS_REFUSED:
		if (!p->wrong)
			cl_fail(p->client.cl, "node %d does not show that it knows User:%s: %s", node + 1, p->name, p->login.why);
		turned_away(p);
		return;
	}
}

static void
greeted(struct cl_ask *a, const void *res)
{
	struct cl_person *p = a->arg;
	const struct kp_sasl_handshake_res *r = res;

	if (r != NULL && r->error_code == 0) {
		say(p, a->node, RK_STR_NULL);
		return;
	}
	if (r != NULL)
		cl_fail(p->client.cl, "node %d does not know how User:%s logs in (%d)", a->node + 1, p->name, r->error_code);
	again(p);
}

static void
log_in(struct cl_person *p, int32_t node)
{
	struct cl *cl = p->client.cl;
	struct kp_sasl_handshake_req q;
	bool scram = p == &p->of->person[CL_PERSONS - 1];

	p->wrong = sim_chance(cl->sim, 100000);
	rk_arena_reset(&p->words);
	p->login = (struct access_client){ .arena = &p->words, .mechanism = scram ? ACCESS_SCRAM_SHA_256 : ACCESS_PLAIN,
		.user = rk_str_of(p->name), .password = rk_str_of(p->wrong ? "wrong" : CL_PASSWORD) };
	for (uint32_t i = 0; i < ACCESS_NONCE; i++)
		p->login.chance[i] = (uint8_t)sim_random(cl->sim);
	kp_defaults(&kp_sasl_handshake_req_d, &q);
	q.mechanism = rk_str_of(access_mechanism_name(p->login.mechanism));
	cl_ask(&p->client, node, KP_SASL_HANDSHAKE, 1, &q, TIMEOUT, greeted, p);
}

/* --- what they want: each answer is judged when it leaves the node (left), and heard when it comes (came) */

static void
came(struct cl_person *p, const struct cl_ask *a, bool leads)
{
	p->judge = CL_NOBODY;
	if (leads)
		p->node = a->node;
	else if (p->node == a->node)
		p->node = -1;
	again(p);
}

static int16_t
written(const void *res)
{
	return ((const struct kp_produce_res *)res)->responses.at[0].partition_responses.at[0].error_code;
}

static void
write_left(struct cl_ask *a, const void *res)
{
	cl_rights_answered(a->arg, a->node, written(res));
}

static void
write_came(struct cl_ask *a, const void *res)
{
	came(a->arg, a, res != NULL && written(res) == 0);
}

static void
write_some(struct cl_person *p, int32_t node)
{
	struct cl *cl = p->client.cl;
	const struct sim_batch b = { .seed = sim_random(cl->sim), .count = 1 + (int32_t)sim_below(cl->sim, 3),
		.value_max = 100, .seq = -1, .ms = rk_wall(&cl->node[node].w.env), .producer = -1, .epoch = -1 };
	struct kp_produce_req q;
	struct kp_produce_req_topic_data_partition_data part = { .index = 0 };
	struct kp_produce_req_topic_data topic = { .name = rk_lit(CL_GUARDED), .partition_data = { &part, 1 } };
	struct rk_arena arena;

	rk_arena_init(&arena, SIZE_MAX);
	struct rk_str bytes = sim_batch_make(&b, &arena);
	p->try = cl_rights_try(p->of);
	sim_known_add(&p->of->sent, sim_batch_hash((const uint8_t *)bytes.at), p->try);
	part.records.at = (uint8_t *)(uintptr_t)bytes.at;
	part.records.len = bytes.len;
	kp_defaults(&kp_produce_req_d, &q);
	q.acks = -1;
	q.timeout_ms = 5000;
	q.topic_data.at = &topic;
	q.topic_data.len = 1;
	cl_rights_ask(p, CL_WRITES, node);
	cl_ask(&p->client, node, KP_PRODUCE, 12, &q, TIMEOUT, write_came, p)->leaves = write_left;
	rk_arena_free(&arena);
}

static const struct kp_fetch_res_responses_partitions *
got(const void *res)
{
	return &((const struct kp_fetch_res *)res)->responses.at[0].partitions.at[0];
}

static bool
is_throttled(const struct kp_fetch_res *r)
{
	return r != NULL && r->throttle_time_ms > 0 && r->responses.len <= 0;
}

static void
read_left(struct cl_ask *a, const void *res)
{
	if (!is_throttled(res))
		cl_rights_answered(a->arg, a->node, got(res)->error_code);
}

static void
read_came(struct cl_ask *a, const void *res)
{
	struct cl_person *p = a->arg;

	if (is_throttled(res))
		res = NULL;
	if (res != NULL)
		p->at = cl_rights_read(p->client.cl, &got(res)->records, p->at);
	came(p, a, res != NULL && got(res)->error_code == 0);
}

void
cl_guarded_fetch(struct cl_client *w, int32_t node, int64_t at, cl_done *done, void *arg, cl_done *leaves)
{
	struct kp_fetch_req q;
	struct kp_fetch_req_topics_partitions part = { .partition = 0, .current_leader_epoch = -1, .fetch_offset = at,
		.last_fetched_epoch = -1, .log_start_offset = -1, .partition_max_bytes = 20000, .high_watermark = INT64_MAX };
	struct kp_fetch_req_topics topic = { .topic = rk_lit(CL_GUARDED), .partitions = { &part, 1 } };

	kp_defaults(&kp_fetch_req_d, &q);
	q.replica_id = -1;
	q.max_wait_ms = 100;
	q.min_bytes = 1;
	q.max_bytes = 20000;
	q.session_epoch = -1;
	q.topics.at = &topic;
	q.topics.len = 1;
	cl_ask(w, node, KP_FETCH, 12, &q, TIMEOUT, done, arg)->leaves = leaves;
}

static void
told_left(struct cl_ask *a, const void *res)
{
	cl_rights_answered(a->arg, a->node, ((const struct kp_metadata_res *)res)->topics.at[0].error_code);
}

static void
found_left(struct cl_ask *a, const void *res)
{
	cl_rights_answered(a->arg, a->node, ((const struct kp_find_coordinator_res *)res)->coordinators.at[0].error_code);
}

static void
altered_left(struct cl_ask *a, const void *res)
{
	const struct kp_incremental_alter_configs_res *r = res;

	cl_rights_answered(a->arg, a->node, r->responses.at[0].error_code);
}

static void
any_came(struct cl_ask *a, const void *res)
{
	struct cl_person *p = a->arg;

	came(p, a, res != NULL && p->node == a->node);
}

static void
describe(struct cl_person *p, int32_t node)
{
	struct kp_metadata_req q;
	struct kp_metadata_req_topics t = { .name = rk_lit(CL_GUARDED) };

	kp_defaults(&kp_metadata_req_d, &q);
	q.allow_auto_topic_creation = false;
	q.topics.at = &t;
	q.topics.len = 1;
	cl_rights_ask(p, CL_DESCRIBES, node);
	cl_ask(&p->client, node, KP_METADATA, 12, &q, TIMEOUT, any_came, p)->leaves = told_left;
}

static void
find(struct cl_person *p, int32_t node)
{
	struct kp_find_coordinator_req q;
	struct rk_str group = rk_lit(CL_GUARDED);

	kp_defaults(&kp_find_coordinator_req_d, &q);
	q.coordinator_keys.at = &group;
	q.coordinator_keys.len = 1;
	cl_rights_ask(p, CL_FINDS, node);
	cl_ask(&p->client, node, KP_FIND_COORDINATOR, 4, &q, TIMEOUT, any_came, p)->leaves = found_left;
}

static void
alter(struct cl_person *p, int32_t node)
{
	char value[16];
	struct kp_incremental_alter_configs_req q;
	struct kp_incremental_alter_configs_req_resources_configs c = { .name = rk_lit("max.message.bytes") };
	struct kp_incremental_alter_configs_req_resources r = { .resource_type = 2, .resource_name = rk_lit(CL_GUARDED),
		.configs = { &c, 1 } };

	p->try = cl_rights_try(p->of);
	c.value = (struct rk_str){ value, snprintf(value, sizeof value, "%u", CL_TRIES + p->try) };
	kp_defaults(&kp_incremental_alter_configs_req_d, &q);
	q.resources.at = &r;
	q.resources.len = 1;
	cl_rights_ask(p, CL_ALTERS, CL_WHOEVER_LEADS);
	cl_ask(&p->client, node, KP_INCREMENTAL_ALTER_CONFIGS, 1, &q, TIMEOUT, any_came, p)->leaves = altered_left;
}

static void
go(void *arg, bool lost)
{
	struct cl_person *p = arg;
	struct cl *cl = p->client.cl;

	if (lost || cl->ending || cl->failure[0] != 0)
		return;
	int32_t node = p->node >= 0 && sim_chance(cl->sim, 800000) ? p->node : cl_some_broker(cl);
	int64_t what = sim_below(cl->sim, 10);
	p->try = 0;
	if (!p->of->made) {
		again(p);
	} else if (p->client.conn[node].c.link == NULL || p->in[node] != p->client.conn[node].opens) {
		log_in(p, node);
	} else if (what < 4) {
		write_some(p, node);
	} else if (what < 7) {
		cl_rights_ask(p, CL_READS, node);
		cl_guarded_fetch(&p->client, node, p->at, read_came, p, read_left);
	} else if (what == 7) {
		describe(p, node);
	} else if (what == 8) {
		find(p, node);
	} else {
		alter(p, node);
	}
}

void
cl_person_start(struct cl *cl, uint32_t number)
{
	struct cl_person *p = &cl->rights->person[number];

	p->of = cl->rights;
	p->node = -1;
	p->judge = CL_NOBODY;
	snprintf(p->name, sizeof p->name, "p%u", number % 10);
	rk_arena_init(&p->words, SIZE_MAX);
	cl_client_init(cl, &p->client, CL_PERSON_PLACE + number);
	p->client.port = CL_USERS_PORT;
	again(p);
}
