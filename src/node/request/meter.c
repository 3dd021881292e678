/* meter.c - who uses how much of this broker: counted where a call ends, told in the metrics, and summed by month.
 *
 * What nodes ask of each other is not counted: the copies of replicas, and all that comes to a controller's listener.
 * Topics have their own counters in the core; those are looked at when somebody asks for the metrics.
 *
 * A month's sums lie in the metadata directory, .rookery-usage-2026-12, which Kafka's nodes pass over. They are written
 * less than a minute after the first call that they lack: beside the file, synced by a worker, and renamed. So a crash
 * loses the last minute. The newest 25 are kept. */
#include "base/formats/metric_text.h"
#include "base/mem.h"
#include "base/sheet.h"
#include "protocol/gen/fetch.h"
#include "src/access/usage/meter.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"

enum { SAVE_MS = 50000, MONTHS_KEPT = 25, FILE_BYTES_MAX = 16 << 20, DAY_MS = 86400000 };
static const char file_name[] = ".rookery-usage-";

struct node_meter {
	struct node *node;
	struct access_meter *meter;
	struct access_bill *bill;
	int64_t begins_ms, ends_ms; /* the bill's month, as wall_ms has it */
	struct rk_timer soon;       /* armed while something is not on the disk */
	struct rk_file *file;       /* what is being synced; NULL: nothing */
	int32_t file_month;
	struct rk_say_limit troubles;
};

static bool
path_of(struct node *n, int32_t month, const char *behind, char path[PATH_MAX])
{
	char text[ACCESS_MONTH_TEXT];

	return (size_t)snprintf(path, PATH_MAX, "%s/%s%s%s", n->conf->metadata_dir, file_name,
	    access_month_text(month, text), behind) < PATH_MAX - 8;
}

/* --- a month's file */

struct kept {
	uint32_t count;
	int32_t oldest;
};

static void
count_kept(void *arg, const char *name, bool is_dir)
{
	struct kept *k = arg;
	const size_t head = sizeof file_name - 1;
	int32_t month;

	if (is_dir || strncmp(name, file_name, head) != 0 || !access_month_parse(rk_str_of(name + head), &month))
		return;
	k->oldest = k->count++ == 0 ? month : rk_min(k->oldest, month);
}

/* By their number, not by today's date: a clock that is wrong for a moment must not cost anybody's bills. */
static void
remove_old(struct node *n)
{
	char path[PATH_MAX];

	for (int i = 0; i < MONTHS_KEPT; i++) {
		struct kept k = { 0 };
		if (rk_dir_list(n->env, n->conf->metadata_dir, count_kept, &k) != RK_OK || k.count <= MONTHS_KEPT
		    || !path_of(n, k.oldest, "", path) || rk_path_remove(n->env, path) != RK_OK)
			return;
	}
}

/* What stands in this month's file; a damaged one is put aside. */
static void
load(struct node *n, struct access_bill *b)
{
	char path[PATH_MAX], aside[PATH_MAX];
	struct rk_arena a;
	struct rk_str text;
	uint32_t line = 0;

	if (!path_of(n, access_bill_month(b), "", path) || !path_of(n, access_bill_month(b), ".damaged", aside))
		return;
	rk_arena_init(&a, FILE_BYTES_MAX);
	enum rk_err err = rk_env_slurp(n->env, path, &a, &text);
	if (err != RK_NOT_FOUND && (err != RK_OK || !access_bill_read(b, text, &line))) {
		rk_say(RK_WARN, "The usage file %s cannot be read (%s, line %" PRIu32 "). This month's usage restarts "
		    "from zero, and the file is kept as %s.",
		    path, err == RK_OK ? "invalid content" : rk_err_name(err), line, aside);
		(void)!rk_path_rename(n->env, path, aside);
	}
	rk_arena_free(&a);
}

static void
begin_month(struct node *n, int64_t wall_ms)
{
	struct node_meter *m = n->meter;
	int32_t month = access_month_of(wall_ms);

	m->bill = access_bill_new(month);
	m->begins_ms = access_month_begins(month);
	m->ends_ms = access_month_begins(month + 1);
	load(n, m->bill);
	remove_old(n);
}

static void
not_kept(struct node *n, enum rk_err err)
{
	rk_say_limited(&n->meter->troubles, rk_now(n->env), RK_WARN, "Failed to write this month's usage by principal "
	    "to %s (%s). Retrying in a minute.", n->conf->metadata_dir, rk_err_name(err));
}

/* Waits for the disk: at the end of a month, and of the node. */
static void
save_now(struct node *n)
{
	struct node_meter *m = n->meter;
	enum rk_err err = RK_NO_MEMORY;
	char path[PATH_MAX];
	struct rk_arena a;

	rk_timer_stop(&n->timers, &m->soon);
	access_meter_settle(m->meter, m->bill);
	rk_arena_init(&a, FILE_BYTES_MAX);
	struct rk_str text = access_bill_write(m->bill, &a);
	if (text.len > 0 && path_of(n, access_bill_month(m->bill), "", path))
		err = rk_env_spill(n->env, path, text.at, (uint32_t)text.len);
	if (err != RK_OK)
		not_kept(n, err);
	rk_arena_free(&a);
}

static void
synced(void *arg, enum rk_err err)
{
	struct node *n = arg;
	struct node_meter *m = n->meter;
	struct rk_file *file = m->file;
	char path[PATH_MAX];

	rk_assert(file != NULL);
	m->file = NULL;
	/* Meanwhile the month, or the node, may have ended: that one's last word is written already. */
	if (m->file_month == access_bill_month(m->bill) && !n->ended) {
		if (err == RK_OK)
			err = path_of(n, m->file_month, "", path) ? rk_file_rename(file, path) : RK_KAFKA_STORAGE_ERROR;
		if (err != RK_OK)
			not_kept(n, err);
	}
	rk_file_drop(file);
}

static void
save_soon(struct rk_timer *t, int64_t now_ms)
{
	struct node_meter *m = rk_of(t, struct node_meter, soon);
	struct node *n = m->node;
	char path[PATH_MAX];
	struct rk_arena a;

	if (m->file != NULL) { /* a slow disk */
		rk_timer_set(&n->timers, t, now_ms + SAVE_MS);
		return;
	}
	access_meter_settle(m->meter, m->bill);
	rk_arena_init(&a, FILE_BYTES_MAX);
	struct rk_str text = access_bill_write(m->bill, &a);
	enum rk_err err = text.len > 0 && path_of(n, access_bill_month(m->bill), ".new", path)
	    ? rk_file_open(n->env, path, RK_OPEN_CREATE, &m->file) : RK_NO_MEMORY;
	if (err == RK_OK)
		err = rk_file_truncate(m->file, 0);
	if (err == RK_OK)
		err = rk_file_write(m->file, 0, text.at, (uint32_t)text.len);
	rk_arena_free(&a);
	if (err == RK_OK) {
		m->file_month = access_bill_month(m->bill);
		rk_file_sync(m->file, synced, n);
		return;
	}
	not_kept(n, err);
	rk_timer_set(&n->timers, t, now_ms + SAVE_MS);
	if (m->file != NULL)
		rk_file_drop(m->file);
	m->file = NULL;
}

bool
node_meter_open(struct node *n)
{
	n->meter = rk_new(struct node_meter);
	*n->meter = (struct node_meter){ .node = n, .meter = access_meter_new(),
		.soon = { .at_ms = INT64_MAX, .fire = save_soon } };
	begin_month(n, rk_wall(n->env));
	return true;
}

void
node_meter_save(struct node *n)
{
	if (n->meter != NULL && !n->failed)
		save_now(n);
}

void
node_meter_free(struct node *n)
{
	struct node_meter *m = n->meter;

	if (m == NULL)
		return;
	rk_timer_stop(&n->timers, &m->soon);
	if (m->file != NULL)
		rk_file_drop(m->file);
	access_meter_free(m->meter);
	access_bill_free(m->bill);
	rk_mem_put(m);
	n->meter = NULL;
}

/* --- the calls */

/* Nodes ask each other: for copies of records, and what only a node may. */
static bool
between_nodes(const struct node_call *k)
{
	const struct kp_fetch_req *q = k->api.req;

	if (k->row == NULL || k->api.controller)
		return k->api.controller;
	if (k->api.head.key == KP_FETCH && q != NULL)
		return (k->api.head.version >= 15 ? q->replica_state.replica_id : q->replica_id) >= 0;
	return k->row->right.op == ACCESS_CLUSTER_ACTION;
}

void
node_meter_call(struct node_call *k)
{
	struct node *n = k->node;
	struct node_meter *m = n->meter;
	struct access_use u = { 1, k->len + 4u, k->sent };

	if (!k->done || m == NULL || n->ended || k->outer != NULL || between_nodes(k))
		return;
	/* The clock may be set back. A call that began last month and has just ended is no reason to go there. */
	if (k->api.wall_ms >= m->ends_ms || k->api.wall_ms < m->begins_ms - DAY_MS) {
		save_now(n);
		access_bill_free(m->bill);
		begin_month(n, k->api.wall_ms);
	}
	uint32_t *place = k->conn == NULL ? NULL : k->conn->metered;
	access_meter_count(m->meter, ACCESS_BY_PRINCIPAL, k->api.who->principal, place, u, k->api.now_ms, m->bill);
	access_meter_count(m->meter, ACCESS_BY_CLIENT, k->api.head.client_id, place == NULL ? NULL : place + 1, u,
	    k->api.now_ms, m->bill);
	if (m->soon.place == 0)
		rk_timer_set(&n->timers, &m->soon, k->api.now_ms + SAVE_MS);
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
			access_meter_count(n->meter->meter, ACCESS_BY_TOPIC, t->name, NULL, u, rk_now(n->env), n->meter->bill);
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
