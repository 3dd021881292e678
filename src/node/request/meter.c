/* meter.c - who uses how much of this broker: counted where a call ends, told in the metrics, and summed by month.
 *
 * What nodes ask of each other is not counted: the copies of replicas, and all that comes to a controller's listener.
 * Topics have their own counters in the core; those are looked at when somebody asks for the metrics. */
#include "base/formats/metric_text.h"
#include "base/mem.h"
#include "base/sheet.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/keys.h"
#include "src/api/tenant.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "src/node/request/usage_file.h"

struct node_meter {
	struct access_meter *meter;
	struct node_usage_file principals, tenants;
};

bool
node_meter_open(struct node *n)
{
	struct node_meter *m = n->meter = rk_new(struct node_meter);

	m->meter = access_meter_new();
	node_usage_file_open(&m->principals, n, ACCESS_BILL_PRINCIPALS, m->meter);
	node_usage_file_open(&m->tenants, n, ACCESS_BILL_TENANTS, NULL);
	n->shared.tenant_bill = m->tenants.bill;
	return true;
}

void
node_meter_save(struct node *n)
{
	if (n->meter == NULL || n->failed)
		return;
	node_usage_file_save(&n->meter->principals);
	node_usage_file_save(&n->meter->tenants);
}

void
node_meter_free(struct node *n)
{
	struct node_meter *m = n->meter;

	if (m == NULL)
		return;
	node_usage_file_close(&m->principals);
	node_usage_file_close(&m->tenants);
	access_meter_free(m->meter);
	rk_mem_put(m);
	n->meter = NULL;
	n->shared.tenant_bill = NULL;
}

static void
advance_month(struct node *n, int64_t wall_ms)
{
	if (node_usage_file_advance(&n->meter->principals, wall_ms) && node_usage_file_advance(&n->meter->tenants, wall_ms))
		n->shared.tenant_bill = n->meter->tenants.bill;
}

void
node_meter_tenant(struct node *n, struct rk_str name, struct access_use use, uint64_t byte_hours)
{
	if (n->meter == NULL || n->failed)
		return;
	advance_month(n, rk_wall(n->env));
	access_bill_add(n->meter->tenants.bill, name, use);
	access_bill_add_byte_hours(n->meter->tenants.bill, name, byte_hours);
	node_usage_file_changed(&n->meter->tenants, rk_now(n->env));
}

/* --- the calls */

/* Nodes ask each other: for copies of records, and what only a node may. */
static bool
between_nodes(const struct node_call *k)
{
	const struct kp_fetch_req *q = k->api.req;

	if (k->row == NULL || k->api.controller)
		return k->api.controller;
	if (k->api.denied)
		return false;
	if (k->api.head.key == KP_FETCH && q != NULL)
		return (k->api.head.version >= 15 ? q->replica_state.replica_id : q->replica_id) >= 0;
	return k->row->right.op == ACCESS_CLUSTER_ACTION || (k->api.head.key == KP_DESCRIBE_TENANTS && k->api.exempt);
}

void
node_meter_call(struct node_call *k)
{
	struct node *n = k->node;
	struct node_meter *m = n->meter;
	struct access_use u = { 1, k->len + 4u, k->sent };

	if (!k->done || m == NULL || n->ended || k->outer != NULL || between_nodes(k))
		return;
	advance_month(n, k->api.wall_ms);
	uint32_t *place = k->conn == NULL ? NULL : k->conn->metered;
	access_meter_count(m->meter, ACCESS_BY_PRINCIPAL, k->api.who->principal, place, u, k->api.now_ms, m->principals.bill);
	access_meter_count(m->meter, ACCESS_BY_CLIENT, k->api.head.client_id, place == NULL ? NULL : place + 1, u,
	    k->api.now_ms, m->principals.bill);
	node_usage_file_changed(&m->principals, k->api.now_ms);
	struct tenant *t = api_caller_tenant(&k->api);
	if (t != NULL)
		access_use_add(&t->usage.traffic, u);
}

/* --- the metrics */

static const struct {
	const char *word, *label;
} kinds[ACCESS_METERS] = {
	[ACCESS_BY_PRINCIPAL] = { "principal", "principal" },
	[ACCESS_BY_CLIENT] = { "client", "client_id" },
	[ACCESS_BY_TOPIC] = { "topic", "topic" },
};
static const struct {
	const char *word;
	size_t at;
} counters[] = {
	{ "requests", offsetof(struct access_use, requests) },
	{ "received_bytes", offsetof(struct access_use, in_bytes) },
	{ "sent_bytes", offsetof(struct access_use, out_bytes) },
};

/* What topics had since the last look. False: the turn is over first. */
static bool
look_at_topics(struct node *n, struct rk_sheet *s)
{
	uint64_t *place = s->walk = s->walk != NULL ? s->walk : rk_arena_get(&s->arena, 1, sizeof *place);

	for (struct core_topic *t; place != NULL && (t = core_topic_from(n->core, place)) != NULL;) {
		const struct core_counts *c = &t->counts, *was = &t->metered;
		struct access_use u = { c->produce_requests + c->fetch_requests - was->produce_requests - was->fetch_requests,
			c->bytes_in - was->bytes_in, c->bytes_out - was->bytes_out };
		bool used = u.requests + u.in_bytes + u.out_bytes > 0;
		if (used)
			access_meter_count(n->meter->meter, ACCESS_BY_TOPIC, t->name, NULL, u, rk_now(n->env), n->meter->principals.bill);
		t->metered = *c;
		if ((s->work -= used ? 5 : 1) <= 0)
			return false;
	}
	return true;
}

static void
value(struct rk_out *o, int kind, int counter, struct rk_str name, bool rest, const struct access_use *u)
{
	char text[2 * ACCESS_NAME_MAX + 200];
	size_t n = (size_t)snprintf(text, sizeof text, "rookery_%s_%s_total{%s=\"", kinds[kind].word, counters[counter].word,
	    kinds[kind].label);

	n += access_name_label(text + n, name);
	n += (size_t)snprintf(text + n, sizeof text - n, "\"%s} %" PRIu64 "\n", rest ? ",rest=\"yes\"" : "",
	    *(const uint64_t *)(const void *)((const char *)u + counters[counter].at));
	rk_assert(n < sizeof text);
	rk_out_put(o, text, (uint32_t)n);
}

uint64_t
node_meter_forgotten(const struct node *n)
{
	return n->meter == NULL ? 0 : access_meter_forgotten(n->meter->meter);
}

bool
node_meter_metrics(struct node *n, struct rk_sheet *s)
{
	struct rk_out *o = &s->text;
	struct access_use u;
	struct rk_str name;

	if (n->meter == NULL)
		return false;
	if (!look_at_topics(n, s))
		return true;
	for (int kind = 0; kind < ACCESS_METERS; kind++)
		for (int c = 0; c < (int)rk_countof(counters); c++) {
			char metric[80];
			snprintf(metric, sizeof metric, "rookery_%s_%s_total", kinds[kind].word, counters[c].word);
			rk_out_print(o, "%s", rk_metric_header(metric));
			for (uint32_t i = 0; access_meter_next(n->meter->meter, kind, &i, &name, &u);)
				value(o, kind, c, name, false, &u);
			u = access_meter_rest(n->meter->meter, kind);
			value(o, kind, c, rk_lit(""), true, &u);
		}
	return false;
}
