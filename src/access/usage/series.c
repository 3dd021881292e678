/* series.c - see series.h. A series belongs to a client, who is forgotten with all of them, and to a family, whose
 * lines stand together. All three are known by their text. A client or family without series is not kept. */
#include "base/formats/metric_text.h"
#include "src/access/usage/series.h"
#include <math.h>
#include "base/list.h"
#include "base/mem.h"
#include "src/access/usage/bill.h"

enum { SUM_PUSHES = 10, SWEEP_MS = 1000, KEY_MAX = 64, WORD_MAX = 200 };

struct entry {
	struct rk_node node;
	struct rk_list series; /* of a client or a family */
	struct rk_str text;    /* behind what the entry begins */
};
struct client {
	struct entry e; /* its labels */
	uint32_t count, pushes;
	struct rk_charge charge; /* for its series */
	int64_t until_ms;
};
struct family {
	struct entry e; /* its name */
	bool counter;
};
struct series {
	struct entry e; /* name and labels */
	struct rk_list of_client, of_family;
	struct family *family;
	double value;
	uint32_t lasts; /* up to this push of its client */
	char shown[28]; /* the value, from the blank to the line's end */
};

struct access_series {
	struct rk_map clients, families, series;
	uint32_t most;
	uint64_t seed, pushes, refused, dropped;
	int64_t swept_ms;
};

struct access_series *
access_series_new(uint32_t most, uint64_t seed)
{
	struct access_series *b = rk_new(struct access_series);

	*b = (struct access_series){ .most = most, .seed = seed };
	return b;
}

/* --- entries */

static struct entry *
find(const struct access_series *b, const struct rk_map *m, struct rk_str text)
{
	for (struct rk_node *n = rk_map_first(m, rk_hash(text.at, (size_t)text.len, b->seed)); n != NULL; n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct entry, node)->text, text))
			return rk_of(n, struct entry, node);
	return NULL;
}

/* A new one of that size, which begins with its entry. */
static void *
add(const struct access_series *b, struct rk_map *m, struct rk_str text, size_t size)
{
	struct entry *e = rk_mem_get(size + (size_t)text.len);

	rk_assert(text.len > 0 && text.len <= SERIES_LINE_MAX && m->count <= b->most);
	e->text = (struct rk_str){ memcpy((char *)e + size, text.at, (size_t)text.len), text.len };
	rk_list_init(&e->series);
	rk_map_add(m, &e->node, rk_hash(text.at, (size_t)text.len, b->seed));
	return e;
}

/* Any series may be the only one of its family and of its client, whose texts are parts of its own. */
static int64_t
series_bytes(int32_t len)
{
	return (int64_t)(sizeof(struct series) + sizeof(struct family)) + 2 * (RK_SLOT_BYTES + len);
}

static void
drop_if_empty(struct rk_map *m, struct entry *e)
{
	if (!rk_list_empty(&e->series))
		return;
	rk_map_del(m, &e->node);
	rk_mem_put(e);
}

/* Those of its series go that do not last up to that push, and it with the last. */
static void
prune(struct access_series *b, struct client *c, uint64_t push)
{
	rk_list_each_safe(&c->e.series, m, next) {
		struct series *s = rk_of(m, struct series, of_client);
		if (s->lasts >= push)
			continue;
		rk_charge_add(&c->charge, -series_bytes(s->e.text.len), -1);
		rk_list_del(&s->of_client);
		rk_list_del(&s->of_family);
		drop_if_empty(&b->families, &s->family->e);
		drop_if_empty(&b->series, &s->e);
		c->count--;
	}
	rk_assert((c->count == 0) == rk_list_empty(&c->e.series));
	if (c->count == 0)
		rk_charge_close(&c->charge);
	drop_if_empty(&b->clients, &c->e);
}

static void
sweep(struct access_series *b, int64_t now_ms)
{
	b->swept_ms = now_ms;
	for (struct rk_node *n = rk_map_walk(&b->clients, NULL), *next; n != NULL; n = next) {
		struct client *c = rk_of(n, struct client, e.node);
		next = rk_map_walk(&b->clients, n);
		if (c->until_ms <= now_ms)
			prune(b, c, UINT64_MAX);
	}
}

void
access_series_free(struct access_series *b)
{
	if (b == NULL)
		return;
	sweep(b, INT64_MAX);
	rk_assert(b->clients.count + b->families.count + b->series.count == 0);
	rk_map_free(&b->clients);
	rk_map_free(&b->families);
	rk_map_free(&b->series);
	rk_mem_put(b);
}

/* --- a line: nothing that a client sends can make Prometheus refuse the page */

struct line {
	int32_t len; /* above SERIES_LINE_MAX: it did not fit */
	char at[SERIES_LINE_MAX];
};

static void
put(struct line *l, struct rk_str s)
{
	if (l->len + s.len <= SERIES_LINE_MAX)
		memcpy(l->at + l->len, s.at, (size_t)s.len);
	l->len = (int32_t)rk_min(l->len + (int64_t)s.len, SERIES_LINE_MAX + 1);
}

/* With _ for all but letters and digits; to has room for s. */
static struct rk_str
word(char *to, struct rk_str s)
{
	for (int32_t i = 0; i < s.len; i++) {
		char c = s.at[i];
		to[i] = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ? c : '_';
	}
	return (struct rk_str){ to, s.len };
}

static void
put_label(struct line *l, struct rk_str key, struct rk_str value)
{
	char text[ACCESS_LABEL_MAX];

	put(l, l->len == 0 ? rk_lit("") : rk_lit(","));
	put(l, key);
	put(l, rk_lit("=\""));
	put(l, (struct rk_str){ text, (int32_t)access_name_label(text, value) });
	put(l, rk_lit("\""));
}

/* Only counters end in _total, so that a name has one type whoever sends it. */
static void
put_name(struct line *l, const struct otlp_point *p)
{
	const struct rk_str kafkas = rk_lit("org.apache.kafka."), total = rk_lit("_total");
	int32_t skip = rk_str_has_prefix(p->name, kafkas) ? kafkas.len : 0;
	char text[WORD_MAX];
	struct rk_str name = word(text, (struct rk_str){ p->name.at + skip, p->name.len - skip });

	put(l, rk_lit("kafka_client_"));
	put(l, name);
	bool ends = memcmp(l->at + l->len - total.len, total.at, (size_t)total.len) == 0;
	if (ends != p->grows)
		put(l, p->grows ? total : rk_lit("_now"));
}

static bool
may_name(struct rk_str key)
{
	return key.len > 0 && key.at[0] != '_' && (key.at[0] < '0' || key.at[0] > '9') && !rk_str_is(key, "client_id")
	    && !rk_str_is(key, "client_instance_id") && !rk_str_is(key, "principal");
}

/* By their names, of equal ones the last. An empty one is as none. */
static void
put_labels(struct line *l, const struct otlp_point *p)
{
	char text[OTLP_LABELS][KEY_MAX], number[24];
	struct rk_str key[OTLP_LABELS];
	uint32_t sorted[OTLP_LABELS];

	for (uint32_t i = 0; i < p->labels; i++) {
		uint32_t to = i;
		key[i] = word(text[i], p->label[i].key.len > KEY_MAX ? rk_lit("") : p->label[i].key);
		for (; to > 0 && rk_str_cmp(key[sorted[to - 1]], key[i]) > 0; to--)
			sorted[to] = sorted[to - 1];
		sorted[to] = i;
	}
	for (uint32_t n = 0; n < p->labels; n++) {
		uint32_t i = sorted[n];
		if (n + 1 < p->labels && rk_str_eq(key[i], key[sorted[n + 1]]))
			continue;
		struct rk_str value = p->label[i].text;
		if (value.len < 0)
			value = (struct rk_str){ number, snprintf(number, sizeof number, "%" PRId64, p->label[i].number) };
		if (value.len > 0 && may_name(key[i]))
			put_label(l, key[i], value);
	}
}

/* --- a push */

struct taking {
	struct access_series *book;
	const struct access_push *push;
	struct client *client;
	uint32_t points;
	bool refused; /* by the ledger: the push adds no further series */
};

static bool
wanted(const struct access_push *push, struct rk_str name)
{
	for (uint32_t i = 0; i < push->prefixes; i++)
		if (rk_str_is(push->prefix[i], "*") || rk_str_has_prefix(name, push->prefix[i]))
			return true;
	return false;
}

static bool
admit(struct taking *t, int32_t len)
{
	struct rk_ledger *l = t->push->ledger;
	struct rk_str owner = rk_charge_name(&t->client->charge);

	t->refused = t->refused || !rk_ledger_admit(l, RK_STATE_TELEMETRY, owner, series_bytes(len), RK_GROWTH_NEW)
	    || !rk_ledger_admit_slot(l, RK_STATE_TELEMETRY, owner, t->book->most, "rookery.telemetry.series");
	return !t->refused;
}

/* NULL: there is no room. */
static struct series *
series_of(struct taking *t, const struct otlp_point *p)
{
	struct access_series *b = t->book;
	uint32_t share = (b->most + 3) / 4;
	struct line l;

	if (p->name.len > WORD_MAX || ++t->points > 2 * (uint64_t)share) /* time, too, is shared */
		return NULL;
	l.len = 0;
	put_name(&l, p);
	struct rk_str name = { l.at, l.len };
	put(&l, rk_lit("{"));
	put(&l, t->client->e.text);
	put_labels(&l, p);
	put(&l, rk_lit("}"));
	if (l.len > SERIES_LINE_MAX)
		return NULL;
	struct series *s = (struct series *)find(b, &b->series, (struct rk_str){ l.at, l.len });
	if (s != NULL || b->series.count == b->most || t->client->count == share)
		return s;
	if (!admit(t, l.len))
		return NULL;
	rk_charge_add(&t->client->charge, series_bytes(l.len), 1);
	s = add(b, &b->series, (struct rk_str){ l.at, l.len }, sizeof *s);
	s->family = (struct family *)find(b, &b->families, name);
	if (s->family == NULL)
		s->family = add(b, &b->families, name, sizeof *s->family);
	s->family->counter = p->grows;
	rk_list_add(&s->family->e.series, &s->of_family);
	rk_list_add(&t->client->e.series, &s->of_client);
	t->client->count++;
	return s;
}

static void
told(void *arg, const struct otlp_point *p)
{
	struct taking *t = arg;

	if (!isfinite(p->value) || !wanted(t->push, p->name))
		return; /* a mean of nothing is no number */
	struct series *s = series_of(t, p);
	if (s == NULL) {
		t->book->dropped++;
		return;
	}
	s->value = p->delta && isfinite(s->value + p->value) ? s->value + p->value : p->value;
	s->lasts = t->client->pushes + (p->delta || p->grows ? SUM_PUSHES - 1 : 0);
	snprintf(s->shown, sizeof s->shown, " %.15g\n", s->value);
}

bool
access_series_push(struct access_series *b, const struct access_push *push, int64_t now_ms)
{
	struct taking t = { .book = b, .push = push };
	char id[RK_UUID_TEXT];
	struct line l;

	rk_assert(push->until_ms > now_ms && push->otlp.len >= 0);
	if (!access_otlp_read(push->otlp, NULL, NULL)) {
		b->refused++;
		return false;
	}
	b->pushes++;
	if (now_ms - b->swept_ms >= SWEEP_MS)
		sweep(b, now_ms);
	l.len = 0;
	put_label(&l, rk_lit("client_id"), push->client_id);
	put_label(&l, rk_lit("client_instance_id"), rk_str_of(rk_uuid_text(push->instance, id)));
	put_label(&l, rk_lit("principal"), push->principal);
	if (l.len > SERIES_LINE_MAX)
		return true;
	t.client = (struct client *)find(b, &b->clients, (struct rk_str){ l.at, l.len });
	if (t.client == NULL) {
		t.client = add(b, &b->clients, (struct rk_str){ l.at, l.len }, sizeof *t.client);
		rk_charge_open_for(&t.client->charge, push->ledger, RK_STATE_TELEMETRY, push->tenant_prefix);
	}
	t.client->pushes++;
	t.client->until_ms = push->until_ms;
	bool good = access_otlp_read(push->otlp, told, &t);
	rk_assert(good && b->series.count <= b->most);
	prune(b, t.client, t.client->pushes);
	return true;
}

void
access_series_recount(const struct access_series *b, struct rk_usage *u)
{
	for (struct rk_node *n = NULL; b != NULL && (n = rk_map_walk(&b->series, n)) != NULL;) {
		u->bytes[RK_STATE_TELEMETRY] += series_bytes(rk_of(n, struct entry, node)->text.len);
		u->slots[RK_STATE_TELEMETRY]++;
	}
}

/* --- the page */

static void
head(struct rk_out *o, struct rk_str name, const char *help, bool counter)
{
	rk_out_print(o, "# HELP %.*s %s\n# TYPE %.*s %s\n", name.len, name.at, help, name.len, name.at,
	    counter ? "counter" : "gauge");
}

static void
own(struct rk_out *o, const char *name, uint64_t value)
{
	rk_out_print(o, "%s%s %" PRIu64 "\n", rk_metric_header(name), name, value);
}

void
access_series_print(struct access_series *b, int64_t now_ms, struct rk_out *o)
{
	sweep(b, now_ms);
	own(o, "rookery_telemetry_clients", b->clients.count);
	own(o, "rookery_telemetry_series", b->series.count);
	own(o, "rookery_telemetry_pushes_total", b->pushes);
	own(o, "rookery_telemetry_unreadable_pushes_total", b->refused);
	own(o, "rookery_telemetry_dropped_points_total", b->dropped);
	for (struct rk_node *n = rk_map_walk(&b->families, NULL); n != NULL; n = rk_map_walk(&b->families, n)) {
		struct family *f = rk_of(n, struct family, e.node);
		head(o, f->e.text, "Pushed by clients (client telemetry).", f->counter);
		rk_list_each(&f->e.series, m) {
			const struct series *s = rk_of(m, struct series, of_family);
			rk_out_put(o, s->e.text.at, (uint32_t)s->e.text.len);
			rk_out_put(o, s->shown, (uint32_t)strlen(s->shown));
		}
	}
}
