/* meter.c - who uses how much of a broker. */
#include "base/list.h"
#include "base/mem.h"
#include "src/access/usage/meter.h"

enum {
	TURN_MS = 10000,   /* how often counters may change hands */
	FADE = 8,          /* a turn takes this part of what a name used lately: half is gone in a minute */
	TURNS_MAX = 400,   /* after so many nothing is left of it */
	MOVES_MAX = 10,    /* counters that change hands in a turn */
	LOOKS = 8,         /* names looked at for the quietest */
	REQUEST_BYTES = 1000, /* what a request counts beside its bytes */
};

struct seat {
	struct rk_node node;   /* in the map, by name */
	char *name;
	int32_t len;
	bool own;              /* it has a counter of its own now */
	struct access_use use; /* that counter */
	struct access_use due; /* a principal's, not on a bill yet */
	uint64_t lately;       /* bytes, fading */
};
struct table {
	struct rk_map map;
	struct seat seat[ACCESS_KNOWN];
	uint32_t count, own, hand;
	uint64_t forgotten;
	struct access_use rest;
};
struct access_meter {
	int64_t turn_ms;
	struct table by[ACCESS_METERS];
};

struct access_meter *
access_meter_new(void)
{
	return rk_new(struct access_meter);
}

void
access_meter_free(struct access_meter *m)
{
	for (int k = 0; m != NULL && k < ACCESS_METERS; k++) {
		for (uint32_t i = 0; i < m->by[k].count; i++)
			rk_mem_put(m->by[k].seat[i].name);
		rk_map_free(&m->by[k].map);
	}
	rk_mem_put(m);
}

static struct rk_str
name_of(const struct seat *s)
{
	return (struct rk_str){ s->name, s->len };
}

static void
settle(struct seat *s, struct access_bill *bill)
{
	if (s->due.requests == 0)
		return;
	access_bill_add(bill, name_of(s), s->due);
	s->due = (struct access_use){ 0 };
}

/* --- who has a counter of their own */

static void
fade(struct table *t, int64_t turns)
{
	for (uint32_t i = 0; i < t->count; i++)
		for (int64_t k = 0; k < turns && t->seat[i].lately > 0; k++)
			t->seat[i].lately -= t->seat[i].lately / FADE + 1;
}

/* Gives one counter to the busiest who has none, if that is fair. */
static bool
move(struct table *t)
{
	struct seat *most = NULL, *least = NULL;
	uint64_t all = 0;

	for (uint32_t i = 0; i < t->count; i++) {
		struct seat *s = &t->seat[i];
		all += s->lately;
		if (s->own && (least == NULL || s->lately < least->lately))
			least = s;
		if (!s->own && (most == NULL || s->lately > most->lately))
			most = s;
	}
	if (most == NULL || least == NULL || most->lately < all / ACCESS_SHARE || most->lately <= 2 * least->lately)
		return false;
	least->own = false;
	most->own = true;
	return true;
}

static void
turn(struct access_meter *m, int64_t now_ms)
{
	int64_t turns = rk_min((now_ms - m->turn_ms) / TURN_MS + 1, TURNS_MAX);

	for (int k = 0; k < ACCESS_METERS; k++) {
		struct table *t = &m->by[k];
		for (int i = 0; i < MOVES_MAX && t->own == ACCESS_SERIES && t->count > t->own && move(t); i++)
			;
		fade(t, turns);
	}
	m->turn_ms = now_ms + TURN_MS;
}

/* --- names */

/* The quietest of a few without a counter; who had one once is kept as long as there are others. */
static struct seat *
quiet(struct table *t)
{
	struct seat *best = NULL;

	rk_assert(t->count == ACCESS_KNOWN && t->own < t->count);
	for (int looked = 0; looked < LOOKS;) {
		struct seat *s = &t->seat[t->hand++ % ACCESS_KNOWN];
		if (s->own)
			continue;
		looked++;
		bool had = s->use.requests > 0;
		if (best == NULL || had < (best->use.requests > 0)
		    || (had == (best->use.requests > 0) && s->lately < best->lately))
			best = s;
	}
	return best;
}

/* NULL: no memory. */
static struct seat *
new_seat(struct table *t, struct rk_str name, uint64_t hash, struct access_bill *bill)
{
	char *copy = rk_mem_try((size_t)name.len + 1);
	struct seat *s;

	if (copy == NULL)
		return NULL;
	memcpy(copy, name.at, (size_t)name.len);
	if (t->count < ACCESS_KNOWN) {
		s = &t->seat[t->count++];
	} else {
		s = quiet(t);
		t->forgotten++;
		settle(s, bill);
		rk_map_del(&t->map, &s->node);
		rk_mem_put(s->name);
	}
	*s = (struct seat){ .name = copy, .len = name.len, .own = t->own < ACCESS_SERIES };
	t->own += s->own;
	rk_map_add(&t->map, &s->node, hash);
	return s;
}

static bool
is_of(const struct seat *s, struct rk_str name)
{
	return s->len == name.len && memcmp(s->name, name.at, (size_t)name.len) == 0;
}

static struct seat *
seat_of(struct table *t, struct rk_str name, struct access_bill *bill)
{
	char clean[ACCESS_NAME_MAX];

	name = access_name_clean(name, clean);
	uint64_t hash = rk_hash(name.at, (size_t)name.len, 0);
	for (struct rk_node *m = rk_map_first(&t->map, hash); m != NULL; m = rk_map_next(m)) {
		struct seat *s = rk_of(m, struct seat, node);
		if (is_of(s, name))
			return s;
	}
	return new_seat(t, name, hash, bill);
}

void
access_meter_count(struct access_meter *m, enum access_meter_of by, struct rk_str name, uint32_t *place,
    struct access_use u, int64_t now_ms, struct access_bill *bill)
{
	rk_assert(by < ACCESS_METERS);
	if (now_ms >= m->turn_ms)
		turn(m, now_ms);
	struct table *t = &m->by[by];
	bool found = place != NULL && *place < t->count && is_of(&t->seat[*place], name);
	struct seat *s = found ? &t->seat[*place] : seat_of(t, name, bill);
	if (s != NULL && place != NULL)
		*place = (uint32_t)(s - t->seat);
	access_use_add(s != NULL && s->own ? &s->use : &t->rest, u);
	if (s == NULL) {
		if (by == ACCESS_BY_PRINCIPAL)
			access_bill_add(bill, rk_lit(""), u);
		return;
	}
	s->lately += u.in_bytes + u.out_bytes + u.requests * REQUEST_BYTES;
	if (by == ACCESS_BY_PRINCIPAL)
		access_use_add(&s->due, u);
}

void
access_meter_settle(struct access_meter *m, struct access_bill *bill)
{
	struct table *t = &m->by[ACCESS_BY_PRINCIPAL];

	for (uint32_t i = 0; i < t->count; i++)
		settle(&t->seat[i], bill);
}

bool
access_meter_next(const struct access_meter *m, enum access_meter_of by, uint32_t *i, struct rk_str *name,
    struct access_use *use)
{
	const struct table *t = &m->by[by];

	while (*i < t->count && !t->seat[*i].own)
		++*i;
	if (*i == t->count)
		return false;
	*name = name_of(&t->seat[*i]);
	*use = t->seat[*i].use;
	++*i;
	return true;
}

uint64_t
access_meter_forgotten(const struct access_meter *m)
{
	uint64_t sum = 0;

	for (int k = 0; k < ACCESS_METERS; k++)
		sum += m->by[k].forgotten;
	return sum;
}

struct access_use
access_meter_rest(const struct access_meter *m, enum access_meter_of by)
{
	return m->by[by].rest;
}
