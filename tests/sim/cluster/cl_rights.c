/* cl_rights.c - ACLs that come and go while nodes die, and what must hold then. See cluster.h and cl_rights.h.
 *
 * Each node judges by the ACLs of the metadata that it has applied itself. So a request may be answered as these said
 * at any moment between its sending and its answer, and in no other way: what they say is worked out anew, by reading
 * all of them, when a request is sent and whenever a node has applied a change. What was denied leaves nothing behind:
 * no record in the topic, no value in the metadata. */
#include "protocol/gen/alter_user_scram_credentials.h"
#include "protocol/gen/create_acls.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_acls.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "src/access/acl.h"
#include "src/node/inside.h"
#include "tests/sim/cluster/cl_bugs.h"
#include "tests/sim/cluster/cl_outage.h"
#include "tests/sim/policy/policy.h"
#include "tests/sim/cluster/cl_racks.h"
#include "tests/sim/cluster/cl_rights.h"

enum { TIMEOUT = 6 * SECOND, EXISTS = 36, ANY = 1, LAST_ACLS = 2, ITERATIONS = 4096 };

static const struct {
	const char *does;
	uint8_t op, kind;
	int16_t denied;
	const char *name;
} want[CL_WANTS] = {
	[CL_WRITES] = { "write to the topic", ACCESS_WRITE, ACCESS_TOPIC, 29, CL_GUARDED },
	[CL_READS] = { "read the topic", ACCESS_READ, ACCESS_TOPIC, 29, CL_GUARDED },
	[CL_DESCRIBES] = { "describe the topic", ACCESS_DESCRIBE, ACCESS_TOPIC, 29, CL_GUARDED },
	[CL_FINDS] = { "describe the group", ACCESS_DESCRIBE, ACCESS_GROUP, 30, CL_GUARDED },
	[CL_ALTERS] = { "alter the topic's configs", ACCESS_ALTER_CONFIGS, ACCESS_TOPIC, 29, CL_GUARDED },
};

static struct cl *world; /* whose nodes call what stands below */

/* --- what a node's ACLs say: the rules once more, in a loop over all of them */

static bool
about(const struct access_acl *a, enum cl_want wants)
{
	struct rk_str name = rk_str_of(want[wants].name);

	if (a->kind != want[wants].kind)
		return false;
	if (a->pattern == ACCESS_PREFIXED)
		return a->name.len <= name.len && memcmp(a->name.at, name.at, (size_t)a->name.len) == 0;
	return rk_str_is(a->name, "*") || rk_str_eq(a->name, name);
}

static bool
for_whom(const struct meta_view *v, const struct access_acl *a, const struct cl_person *p)
{
	char text[24];

	snprintf(text, sizeof text, "User:%s", p->name);
	if (!rk_str_is(a->principal, text) && !rk_str_is(a->principal, "User:*") && !cl_user_group_has(v, a->principal, p))
		return false;
	snprintf(text, sizeof text, "10.0.0.%u", p->client.place);
	return rk_str_is(a->host, "*") || rk_str_is(a->host, text);
}

static bool
for_what(const struct access_acl *a, int op)
{
	bool gives = a->op == ACCESS_READ || a->op == ACCESS_WRITE || a->op == ACCESS_DELETE || a->op == ACCESS_ALTER;

	return a->op == ACCESS_ALL || a->op == op || (a->permission == ACCESS_ALLOW && op == ACCESS_DESCRIBE && gives);
}

static uint8_t
says(const struct cl_node *n, const struct cl_person *p, enum cl_want wants)
{
	bool touched = false, allows = false, denies = false;
	struct meta_view v;
	struct meta_acls w;

	meta_view_begin(n->node->image, &v);
	for (bool more = meta_acls_begin(&w, &v); more; more = meta_acls_next(&w)) {
		const struct access_acl a = { .kind = (uint8_t)w.acl.resource_type, .pattern = (uint8_t)w.acl.pattern_type,
			.op = (uint8_t)w.acl.operation, .permission = (uint8_t)w.acl.permission_type, .name = w.acl.resource_name,
			.principal = w.acl.principal, .host = w.acl.host };
		if (!about(&a, wants))
			continue;
		touched = true;
		if (for_whom(&v, &a, p) && for_what(&a, want[wants].op))
			*(a.permission == ACCESS_DENY ? &denies : &allows) = true;
	}
	meta_acls_end(&w);
	meta_view_end(&v);
	return !denies && (allows || (!touched && n->conf->allow_everyone_if_no_acl_found)) ? CL_ALLOWED : CL_DENIED;
}

static void
note(struct cl_person *p, const struct cl_node *only)
{
	struct cl *cl = p->client.cl;

	for (uint32_t i = 0; i < cl->nodes; i++) {
		const struct cl_node *n = &cl->node[i];
		if (n->node != NULL && (only == NULL || only == n)
		    && (p->judge == (int32_t)i || (p->judge == CL_WHOEVER_LEADS && n->controller)))
			p->could |= says(n, p, p->wants);
	}
}

void
cl_rights_ask(struct cl_person *p, enum cl_want wants, int32_t judge)
{
	p->wants = wants;
	p->judge = judge;
	p->could = 0;
	note(p, NULL);
}

uint32_t
cl_rights_try(struct cl_rights *r)
{
	return r->tries < CL_TRIES - 1 ? ++r->tries : 0;
}

void
cl_rights_answered(struct cl_person *p, int32_t node, int16_t code)
{
	struct cl *cl = p->client.cl;
	bool denied = code == want[p->wants].denied;

	if (p->judge == CL_NOBODY || (p->judge == CL_WHOEVER_LEADS && !denied && code != 0))
		return; /* what was sent on may have been lost on its way */
	if ((p->could & (denied ? CL_DENIED : CL_ALLOWED)) == 0)
		cl_fail(cl, "node %d %s User:%s to %s (%d), and no ACLs that it has had since say so", node + 1,
		    denied ? "denies" : "allows", p->name, want[p->wants].does, code);
	/* A broker forwards a request again if its connection breaks, as Kafka's does. The first may have been allowed. */
	bool maybe_done = p->judge == CL_WHOEVER_LEADS && (p->could & CL_ALLOWED) != 0;
	p->judge = CL_NOBODY;
	*(denied ? &p->denied : &p->allowed) += 1;
	bool full = p->wants == CL_WRITES && code == rk_err_wire(RK_POLICY_VIOLATION);
	if (full)
		p->of->refused_us = cl->sim->now_us;
	if (!denied)
		p->allowed_us = cl->sim->now_us;
	if (maybe_done || (!denied && !full))
		return;
	if (p->try != 0 && p->of->trace[p->try].there)
		cl_fail(cl, "User:%s is denied to %s, and it is done", p->name, want[p->wants].does);
	struct cl_trace *t = &p->of->trace[p->try];
	t->denied = p->try != 0;
	t->person = p;
	t->denied_us = cl->sim->now_us;
}

/* --- traces */

static uint32_t
try_of_config(struct rk_str resource, struct rk_str name, struct rk_str value)
{
	int64_t n;

	return rk_str_is(resource, CL_GUARDED) && rk_str_is(name, "max.message.bytes") && rk_str_int(value, &n)
	    && n > CL_TRIES && n < 2 * CL_TRIES ? (uint32_t)(n - CL_TRIES) : 0;
}

void
cl_rights_forwarded(struct cl *cl, struct rk_str request)
{
	struct kp_incremental_alter_configs_req q;
	struct kp_head h;

	if (request.len <= 0 || kp_head_read(request.at, (size_t)request.len, &h) != RK_OK
	    || h.key != KP_INCREMENTAL_ALTER_CONFIGS
	    || kp_read(&kp_incremental_alter_configs_req_d, h.version, (const uint8_t *)request.at + h.body,
	        (uint32_t)request.len - h.body, &cl->arena, &q, NULL) != RK_OK
	    || q.resources.len != 1 || q.resources.at[0].configs.len != 1)
		return;
	const struct kp_incremental_alter_configs_req_resources *r = q.resources.at;
	cl->rights->trace[try_of_config(r->resource_name, r->configs.at[0].name, r->configs.at[0].value)].forwarded++;
}

/* An earlier copy of a forwarded request can arrive after the denial of a later one, when the ACLs allow it. */
static bool
may_arrive_late(const struct cl_trace *t)
{
	return t->forwarded > 1 && t->person->may_alter_us >= t->denied_us;
}

static void
there(struct cl *cl, uint32_t try)
{
	struct cl_rights *r = cl->rights;

	if (try == 0 || try > r->tries)
		return;
	if (r->trace[try].denied && !may_arrive_late(&r->trace[try]))
		cl_fail(cl, "what was denied (try %u) is there", try);
	r->trace[try].there = true;
}

int64_t
cl_rights_read(struct cl *cl, const struct kp_records *got, int64_t at)
{
	uint32_t try;

	for (const uint8_t *b = got->at, *end = b + rk_max(got->len, 0); b < end; b += kp_batch_bytes(b)) {
		if (kp_batch_check(b, (size_t)(end - b)) != RK_OK)
			break;
		if (sim_known_find(&cl->rights->sent, sim_batch_hash(b), &try))
			there(cl, try);
		else
			cl_fail(cl, "the guarded topic has a batch at %" PRId64 " that nobody sent", kp_batch_base(b));
		at = kp_batch_last(b) + 1;
	}
	return at;
}

/* --- what the linker calls instead (sim.am: --wrap): a node has applied something */

void __real_node_heard(void *node, int16_t type, int16_t version, const void *record, int64_t offset);
void __wrap_node_heard(void *node, int16_t type, int16_t version, const void *record, int64_t offset);
void __real_node_book_resync(struct node *);
void __wrap_node_book_resync(struct node *);

void
cl_rights_changed(const struct cl_node *n)
{
	for (uint32_t k = 0; world != NULL && k < CL_PERSONS; k++) {
		struct cl_person *p = &world->rights->person[k];
		if (p->judge != CL_NOBODY)
			note(p, n);
		if (n->controller && n->node != NULL && says(n, p, CL_ALTERS) == CL_ALLOWED)
			p->may_alter_us = world->sim->now_us;
	}
}

static void
changed(const struct node *node)
{
	for (uint32_t i = 0; world != NULL && i < world->nodes; i++)
		if (world->node[i].node == node)
			cl_rights_changed(&world->node[i]);
}

void
__wrap_node_heard(void *node, int16_t type, int16_t version, const void *record, int64_t offset)
{
	const struct kp_config_record *c = record;

	cl_outage_applied(type, record, offset);
	po_applied(type, record, offset);
	cl_racks_applied(type, record, offset);
	if (type != KP_REMOVE_ACCESS_CONTROL_ENTRY_RECORD || !cl_bug_is(CL_BUG_ACL))
		__real_node_heard(node, type, version, record, offset);
	if (type == KP_ACCESS_CONTROL_ENTRY_RECORD || type == KP_REMOVE_ACCESS_CONTROL_ENTRY_RECORD
	    || (type == KP_CONFIG_RECORD && c->resource_name.len == 0))
		changed(node);
	if (world != NULL && type == KP_CONFIG_RECORD)
		there(world, try_of_config(c->resource_name, c->name, c->value));
}

void
__wrap_node_book_resync(struct node *n)
{
	__real_node_book_resync(n);
	changed(n);
}

/* --- the super user who makes the ACLs */

static void go(void *arg, bool lost);

static void
again(struct cl *cl)
{
	cl_after(cl, 1 + sim_below(cl->sim, cl->producing ? 400 * MS : 50 * MS), go, cl);
}

static void
made(struct cl_ask *a, const void *res)
{
	const struct kp_create_topics_res *r = res;
	struct cl *cl = a->arg;

	int16_t code = r == NULL || r->topics.len != 1 ? -1 : r->topics.at[0].error_code;
	cl->rights->made |= code == 0 || code == EXISTS;
	again(cl);
}

static void
make(struct cl *cl)
{
	struct kp_create_topics_req q;
	char min[8];
	struct kp_create_topics_req_topics_configs config = { rk_lit("min.insync.replicas"), { min, 0 } };
	struct kp_create_topics_req_topics t = { .name = rk_lit(CL_GUARDED), .num_partitions = 1,
		.replication_factor = cl->plan.factor, .configs = { &config, 1 } };

	config.value.len = snprintf(min, sizeof min, "%d", cl->plan.min_isr);
	kp_defaults(&kp_create_topics_req_d, &q);
	q.topics.at = &t;
	q.topics.len = 1;
	q.timeout_ms = 5000;
	cl_ask(&cl->rights->client, cl_some_broker(cl), KP_CREATE_TOPICS, 7, &q, TIMEOUT, made, cl);
}

static void
enrolled(struct cl_ask *a, const void *res)
{
	const struct kp_alter_user_scram_credentials_res *r = res;
	struct cl *cl = a->arg;

	cl->rights->user |= r != NULL && r->results.len == 1 && r->results.at[0].error_code == 0;
	again(cl);
}

/* The last person logs in by SCRAM. */
static void
enrol(struct cl *cl)
{
	const struct cl_person *p = &cl->rights->person[CL_PERSONS - 1];
	struct kp_alter_user_scram_credentials_req q;
	uint8_t salted[RK_DIGEST_MAX];
	struct kp_alter_user_scram_credentials_req_upsertions u = { .name = rk_str_of(p->name), .mechanism = 1,
		.iterations = ITERATIONS, .salt = rk_lit("some salt") };

	rk_pbkdf2(RK_SHA256, rk_lit(CL_PASSWORD), u.salt, u.iterations, salted);
	u.salted_password = (struct rk_str){ (const char *)salted, (int32_t)rk_digest_len(RK_SHA256) };
	kp_defaults(&kp_alter_user_scram_credentials_req_d, &q);
	q.upsertions.at = &u;
	q.upsertions.len = 1;
	cl_ask(&cl->rights->client, cl_some_broker(cl), KP_ALTER_USER_SCRAM_CREDENTIALS, 0, &q, TIMEOUT, enrolled, cl);
}

/* At the end there are two ACLs, which allow everything: end counts the steps there. */
static void
step(struct cl *cl, int32_t from, bool good)
{
	struct cl_rights *r = cl->rights;

	r->changes += good;
	if (good && !cl->producing && r->end == from) {
		r->end++;
		r->open_us = cl->sim->now_us;
	}
	again(cl);
}

static void
created(struct cl_ask *a, const void *res)
{
	const struct kp_create_acls_res *r = res;

	step(a->arg, 1, r != NULL && r->results.len > 0 && r->results.at[0].error_code == 0);
}

static void
deleted(struct cl_ask *a, const void *res)
{
	const struct kp_delete_acls_res *r = res;

	step(a->arg, a->number != 0 ? 0 : -1,
	    r != NULL && r->filter_results.len == 1 && r->filter_results.at[0].error_code == 0);
}

static void
regrouped(struct cl_ask *a, const void *res)
{
	const struct kp_incremental_alter_configs_res *r = res;
	int16_t code = r == NULL || r->responses.len != 1 ? -1 : r->responses.at[0].error_code;

	if (code == rk_err_wire(RK_INVALID_REQUEST) || code == rk_err_wire(RK_INVALID_CONFIG))
		cl_fail(a->arg, "a valid change of user groups is refused (%d)", code);
	step(a->arg, -1, code == 0);
}

static struct rk_str
some_principal(struct cl *cl)
{
	static const char *const all[] = { "User:p0", "User:p1", "User:p2", "User:*", "Group:g0", "Group:g1" };

	return rk_str_of(all[sim_below(cl->sim, cl_rights_always ? rk_countof(all) : CL_PERSONS + 1)]);
}

static struct kp_create_acls_req_creations
some_acl(struct cl *cl, char host[24])
{
	static const char *const names[] = { CL_GUARDED, CL_GUARDED, "*", "gua", "other" };
	static const int8_t ops[] = { ACCESS_ALL, ACCESS_READ, ACCESS_WRITE, ACCESS_DESCRIBE, ACCESS_ALTER_CONFIGS,
		ACCESS_DELETE };
	int64_t name = sim_below(cl->sim, rk_countof(names));

	snprintf(host, 24, "10.0.0.%d", CL_PERSON_PLACE + (int)sim_below(cl->sim, CL_PERSONS));
	return (struct kp_create_acls_req_creations){
		.resource_type = sim_chance(cl->sim, 250000) ? ACCESS_GROUP : ACCESS_TOPIC,
		.resource_name = rk_str_of(names[name]), .resource_pattern_type = name == 3 ? ACCESS_PREFIXED : ACCESS_LITERAL,
		.principal = some_principal(cl),
		.host = rk_str_of(sim_chance(cl->sim, 250000) ? host : "*"), .operation = ops[sim_below(cl->sim, rk_countof(ops))],
		.permission_type = sim_chance(cl->sim, 300000) ? ACCESS_DENY : ACCESS_ALLOW };
}

static void
create(struct cl *cl, bool open)
{
	struct kp_create_acls_req q;
	struct kp_create_acls_req_creations c[3];
	char host[3][24];

	kp_defaults(&kp_create_acls_req_d, &q);
	q.creations.at = c;
	q.creations.len = open ? LAST_ACLS : 1 + (int32_t)sim_below(cl->sim, 3);
	for (int32_t i = 0; i < q.creations.len; i++)
		c[i] = !open ? some_acl(cl, host[i])
		    : (struct kp_create_acls_req_creations){ .resource_type = i == 0 ? ACCESS_TOPIC : ACCESS_GROUP,
			      .resource_name = rk_lit(CL_GUARDED), .resource_pattern_type = ACCESS_LITERAL,
			      .principal = rk_lit("User:*"), .host = rk_lit("*"), .operation = ACCESS_ALL,
			      .permission_type = ACCESS_ALLOW };
	cl_ask(&cl->rights->client, cl_some_broker(cl), KP_CREATE_ACLS, 3, &q, TIMEOUT, created, cl);
}

static void
delete(struct cl *cl, bool all)
{
	struct kp_delete_acls_req q;
	struct kp_delete_acls_req_filters f = { .resource_type_filter = ANY, .resource_name_filter = RK_STR_NULL,
		.pattern_type_filter = ANY, .principal_filter = RK_STR_NULL, .host_filter = RK_STR_NULL, .operation = ANY,
		.permission_type = ANY };

	if (!all && sim_chance(cl->sim, 800000))
		f.principal_filter = some_principal(cl);
	kp_defaults(&kp_delete_acls_req_d, &q);
	q.filters.at = &f;
	q.filters.len = 1;
	cl_ask(&cl->rights->client, cl_some_broker(cl), KP_DELETE_ACLS, 3, &q, TIMEOUT, deleted, cl)->number = all;
}

/* With --policy, the cluster's log.retention.bytes can delete records before they are read. */
static void
skip_deleted(struct cl *cl, const struct cl_node *n)
{
	struct core_topic *t = n->state == CL_UP ? core_topic_named(n->node->core, rk_lit(CL_GUARDED)) : NULL;
	struct core_partition *p = t != NULL ? core_partition(t, 0) : NULL;

	if (cl_policy && p != NULL && p->log != NULL)
		cl->rights->at = rk_max(cl->rights->at, core_start(p));
}

static void
got(struct cl_ask *a, const void *res)
{
	struct cl *cl = a->arg;
	struct cl_rights *r = cl->rights;
	const struct kp_fetch_res *f = res;
	const struct kp_fetch_res_responses_partitions *p = f == NULL || f->responses.len != 1 ? NULL
	    : &f->responses.at[0].partitions.at[0];

	if (p != NULL && p->error_code == rk_err_wire(RK_OFFSET_OUT_OF_RANGE))
		skip_deleted(cl, &cl->node[a->node]);
	r->node = p != NULL && p->error_code == 0 ? a->node : -1;
	if (r->node >= 0) {
		r->at = cl_rights_read(cl, &p->records, r->at);
		if (r->at >= p->high_watermark)
			r->read_us = cl->sim->now_us;
	}
	again(cl);
}

static uint32_t
acls(const struct cl_node *n)
{
	struct meta_view v;
	struct meta_acls w;
	uint32_t count = 0;

	meta_view_begin(n->node->image, &v);
	for (bool more = meta_acls_begin(&w, &v); more; more = meta_acls_next(&w))
		count++;
	meta_acls_end(&w);
	meta_view_end(&v);
	return count;
}

/* A change that was given up may come later than those after it: then nobody has the last ACLs. */
static bool
overtaken(const struct cl *cl)
{
	for (uint32_t i = 0; i < cl->nodes; i++)
		if (cl->node[i].state == CL_UP && acls(&cl->node[i]) == LAST_ACLS)
			return false;
	return true;
}

static void
go(void *arg, bool lost)
{
	struct cl *cl = arg;
	struct cl_rights *r = cl->rights;

	if (lost || cl->ending || cl->failure[0] != 0)
		return;
	if (r->end == 2 && overtaken(cl))
		r->end = 0;
	if (!r->made)
		make(cl);
	else if (!r->user)
		enrol(cl);
	else if (cl->producing && cl_rights_always && sim_chance(cl->sim, 300000))
		cl_user_groups_change(cl, regrouped);
	else if (cl->producing && sim_chance(cl->sim, 600000))
		create(cl, false);
	else if (cl->producing || r->end == 0)
		delete(cl, !cl->producing);
	else if (r->end == 1)
		create(cl, true);
	else
		cl_guarded_fetch(&r->client, r->node >= 0 ? r->node : cl_some_broker(cl), r->at, got, cl, NULL);
}

/* --- from the beginning to the end */

void
cl_rights_start(struct cl *cl)
{
	if (!cl->plan.rights)
		return;
	world = cl;
	cl->rights->node = -1;
	cl_client_init(cl, &cl->rights->client, CL_CLIENT_PLACE + 7);
	again(cl);
	for (uint32_t i = 0; i < CL_PERSONS; i++)
		cl_person_start(cl, i);
	if (cl_tenants)
		cl_after(cl, 1, cl_tenants_act, cl);
}

void
cl_rights_free(struct cl *cl)
{
	world = NULL;
	if (cl->rights == NULL)
		return;
	cl_client_free(&cl->rights->client);
	for (uint32_t i = 0; i < CL_PERSONS; i++) {
		cl_client_free(&cl->rights->person[i].client);
		rk_arena_free(&cl->rights->person[i].words);
	}
	sim_known_free(&cl->rights->sent);
}

void
cl_rights_tell(struct cl *cl)
{
	for (uint32_t i = 0; cl->plan.rights && i < CL_PERSONS; i++) {
		const struct cl_person *p = &cl->rights->person[i];
		cl_tell(cl, "User:%s: %u logins, %u refused, %u requests allowed, %u denied; %u changes of ACLs", p->name, p->logins,
		    p->refusals, p->allowed, p->denied, cl->rights->changes);
	}
}

bool
cl_rights_done(const struct cl *cl, char why[256])
{
	const struct cl_rights *r = cl->rights;

	if (!cl->plan.rights)
		return true;
	if (r->end < 2 || r->read_us <= r->open_us) {
		snprintf(why, 256, "the last ACLs are not made, or the guarded topic cannot be read (step %d)", r->end);
		return false;
	}
	for (uint32_t i = 0; i < CL_PERSONS; i++)
		if (r->person[i].allowed_us <= r->open_us) {
			snprintf(why, 256, "User:%s may do everything and is served nothing", r->person[i].name);
			return false;
		}
	for (uint32_t i = 0; i < cl->nodes; i++)
		if (cl->node[i].state != CL_UP || acls(&cl->node[i]) != LAST_ACLS) {
			snprintf(why, 256, "node %u has other ACLs than those that were made last", i + 1);
			return false;
		}
	return !cl_tenants || cl_tenants_done(cl, why);
}
