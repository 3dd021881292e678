/* even.c - a local search that lowers one sum: over brokers and loads, the square of how far each lies outside its
 * band.
 *
 * Every step lowers the sum, so the search ends. It goes in rounds, through the partitions from the heaviest on; a
 * round takes only steps that are worth half as much for their price as the best that the round before has left. So
 * empty partitions move where numbers are uneven, large ones where bytes are, and little moves twice. */
#include "src/meta/balance/even.h"
#include "base/mem.h"

enum { ROUNDS_MAX = 200 };
static const double least_gain = 1e-12;
/* Below these, a mean is too small for its percents to matter. */
static const double least_mean[META_LOADS] = {100e6, 1e6, 9.9, 9.9, 1e6};
/* Numbers give way to bytes and rates. */
static const double matters[META_LOADS] = {1, 1, 0.25, 0.25, 1};

/* The loads that a replica brings, and those that a leadership does. */
struct kind {
	enum meta_load first, end;
};
static const struct kind of_replica = {META_LOAD_BYTES, META_LOAD_LEADS}, of_leader = {META_LOAD_LEADS, META_LOADS};

struct ranked {
	double weight;
	struct meta_even_part *part;
};
struct search {
	struct meta_even *e;
	struct ranked *order; /* those that may move, the heaviest first */
	uint32_t count;
	int64_t *room; /* of each broker: free bytes less what arrives */
	double scale[META_LOADS];
	double bar, best_left; /* gain for its price: what this round takes, and the most that it has not taken */
};

static bool
has(const int32_t *at, int32_t len, int32_t broker)
{
	for (int32_t i = 0; i < len; i++)
		if (at[i] == broker)
			return true;
	return false;
}

bool
meta_even_has(const int32_t *at, int32_t len, int32_t broker)
{
	return has(at, len, broker);
}

bool
meta_even_is_lost(const struct meta_even_part *p, int32_t broker)
{
	for (int32_t i = 0; p->lost != 0 && i < rk_min(p->had, META_EVEN_LOST_MAX); i++)
		if (p->was[i] == broker)
			return (p->lost >> i & 1) != 0;
	return false;
}

bool
meta_even_is_new(const struct meta_even_part *p, int32_t broker)
{
	return !has(p->at, p->len, broker) && !meta_even_is_lost(p, broker) && !has(p->was + p->had, p->barred, broker);
}

static double
weight(const struct meta_even_part *p, enum meta_load d)
{
	return d == META_LOAD_BYTES ? (double)p->bytes : d == META_LOAD_RATE || d == META_LOAD_LED_RATE ? (double)p->rate : 1;
}

static void
carry(struct meta_even *e, int32_t broker, const struct meta_even_part *p, struct kind k, double sign)
{
	for (enum meta_load d = k.first; d < k.end; d++)
		e->broker[broker].load[d] += sign * weight(p, d);
}

/* The broker's part of the sum, with the partition once more (1), once less (-1), or as it is (0). */
static double
cost(const struct search *s, int32_t broker, const struct meta_even_part *p, struct kind k, double sign)
{
	double sum = 0;

	for (enum meta_load d = k.first; d < k.end; d++) {
		double off = s->e->broker[broker].load[d] + sign * weight(p, d) - s->e->mean[d];
		off = ((off < 0 ? -off : off) - s->e->band[d]) / s->scale[d];
		sum += off > 0 ? matters[d] * off * off : 0;
	}
	return sum;
}

/* How much the broker has of what the partition would add to; for what has to go somewhere. */
static double
burden(const struct search *s, int32_t broker, const struct meta_even_part *p, struct kind k)
{
	double sum = 0;

	for (enum meta_load d = k.first; d < k.end; d++)
		sum += matters[d] * weight(p, d) / s->scale[d] * s->e->broker[broker].load[d] / s->scale[d];
	return sum;
}

/* The partition's replicas in the broker's rack, but for the one in that slot. */
static int32_t
crowd(const struct meta_even *e, const struct meta_even_part *p, int32_t slot, int32_t broker)
{
	int32_t rack = e->broker[broker].rack, n = 0;

	for (int32_t i = 0; i < p->len && rack >= 0; i++)
		n += i != slot && e->broker[p->at[i]].rack == rack;
	return n;
}

/* The replica in that slot may go to a rack with fewer than so many of the others. */
static int32_t
crowd_limit(const struct meta_even *e, const struct meta_even_part *p, int32_t slot)
{
	return e->broker[p->at[slot]].rack < 0 ? INT32_MAX : crowd(e, p, slot, p->at[slot]) + 1;
}

/* For a lost replica. Another copy in a crowded rack is better than none, so only the number of racks must stay. */
static int32_t
repair_crowd_limit(const struct meta_even *e, const struct meta_even_part *p, int32_t slot)
{
	return crowd_limit(e, p, slot) == 1 ? 1 : INT32_MAX;
}

bool
meta_even_keeps_racks(const struct meta_even *e, const struct meta_even_part *p, int32_t slot, int32_t broker)
{
	return crowd(e, p, slot, broker) < repair_crowd_limit(e, p, slot);
}

static bool
takes(const struct search *s, const struct meta_even_part *p, int32_t broker, bool sparing)
{
	const struct meta_even_broker *b = &s->e->broker[broker];

	if (!b->usable || !meta_even_is_new(p, broker) || (sparing && b->excess_bytes > 0 && p->bytes > 0))
		return false;
	if (has(p->was, p->had, broker))
		return true;
	if (p->bytes == 0)
		return !b->full;
	return s->room[broker] - p->bytes >= (sparing ? b->spare_bytes : 0)
	    && (b->replica_bytes_max == 0 || p->bytes <= b->replica_bytes_max);
}

/* Slot len is a new one. What leaves a broker makes no room there: it goes when its copy is whole. */
static void
put(struct search *s, struct meta_even_part *p, int32_t slot, int32_t to)
{
	rk_assert(slot <= p->len && slot < p->want);
	rk_assert(!has(p->at, p->len, to));
	if (slot == p->len) {
		p->len++;
	} else {
		carry(s->e, p->at[slot], p, of_replica, -1);
		s->room[p->at[slot]] += has(p->was, p->had, p->at[slot]) ? 0 : p->bytes;
	}
	p->at[slot] = to;
	carry(s->e, to, p, of_replica, 1);
	s->room[to] -= has(p->was, p->had, to) ? 0 : p->bytes;
}

/* --- what must be */

/* Gives the slot to a broker that has fewer than so many of the others in its rack: the emptiest rack first, then who
 * keeps its spare room, then the least burdened. False: nobody takes it. */
static bool
place(struct search *s, struct meta_even_part *p, int32_t slot, int32_t fewer, bool sparing)
{
	int32_t best = -1, best_rank = 0;
	double least = 0;

	for (int32_t b = 0; b < (int32_t)s->e->brokers; b++) {
		if (!takes(s, p, b, sparing) || crowd(s->e, p, slot, b) >= fewer)
			continue;
		int32_t rank = 2 * crowd(s->e, p, slot, b) + !takes(s, p, b, true);
		double load = burden(s, b, p, of_replica);
		if (best < 0 || rank < best_rank || (rank == best_rank && load < least)) {
			best = b;
			best_rank = rank;
			least = load;
		}
	}
	if (best >= 0)
		put(s, p, slot, best);
	return best >= 0;
}

/* Of the replicas in the fullest rack, the one on the most burdened broker goes to an emptier rack. */
static bool
part_racks(struct search *s, struct meta_even_part *p)
{
	int32_t slot = -1, most = 0;

	for (int32_t i = 0; i < p->len; i++) {
		int32_t n = crowd(s->e, p, i, p->at[i]);
		if (n > most
		    || (n == most && n > 0
			&& burden(s, p->at[i], p, of_replica) >= burden(s, p->at[slot], p, of_replica))) {
			slot = i;
			most = n;
		}
	}
	return slot >= 0 && place(s, p, slot, most, false);
}

static void
needed(struct search *s, struct meta_even_part *p)
{
	for (int32_t i = 0; i < p->len; i++)
		if (s->e->broker[p->at[i]].leaving)
			(void)place(s, p, i, INT32_MAX, false);
		else if (meta_even_is_lost(p, p->at[i]))
			(void)place(s, p, i, repair_crowd_limit(s->e, p, i), false);
	while (p->len < p->want && place(s, p, p->len, INT32_MAX, false))
		continue;
	while (!s->e->only_leaving && part_racks(s, p))
		continue;
}

static void
shed(struct search *s, struct meta_even_part *p, bool may_overshoot)
{
	for (int32_t i = 0; i < p->len && p->bytes > 0 && p->lost == 0; i++) {
		const struct meta_even_broker *b = &s->e->broker[p->at[i]];
		double left = (double)b->excess_bytes - (b->before[META_LOAD_BYTES] - b->load[META_LOAD_BYTES]);
		if (b->excess_bytes > 0 && left > 0 && (may_overshoot || (double)p->bytes <= left))
			(void)place(s, p, i, crowd_limit(s->e, p, i), true);
	}
}

/* The heaviest partitions that fit into an excess leave, and then the lightest that are needed for the rest. */
static void
relieve(struct search *s)
{
	for (uint32_t i = 0; i < s->count; i++)
		shed(s, s->order[i].part, false);
	for (uint32_t i = s->count; i > 0; i--)
		shed(s, s->order[i - 1].part, true);
}

/* --- what is better */

/* Two brokers that are both far from the mean, as beside a partition that outweighs all others, are not levelled any
 * finer than two that are near it. */
static bool
far_apart(const struct meta_even *e, const struct meta_even_part *p, struct kind k, int32_t from, int32_t to)
{
	for (enum meta_load d = k.first; d < k.end; d++)
		if (weight(p, d) > 0 && e->broker[from].load[d] - e->broker[to].load[d] > e->band[d])
			return true;
	return false;
}

static double
gain(const struct search *s, const struct meta_even_part *p, struct kind k, int32_t broker, double sign)
{
	return cost(s, broker, p, k, 0) - cost(s, broker, p, k, sign);
}

static bool
is_worth(struct search *s, double gained, double price)
{
	if (gained / price >= s->bar)
		return true;
	s->best_left = gained / price > s->best_left ? gained / price : s->best_left;
	return false;
}

static bool
better_replica(struct search *s, struct meta_even_part *p)
{
	int32_t slot = -1, to = -1;
	double most = least_gain;

	for (int32_t i = p->len - 1; i >= 0; i--) { /* among equals a follower goes */
		int32_t from = p->at[i], crowded = crowd(s->e, p, i, from);
		double relief = gain(s, p, of_replica, from, -1);
		for (int32_t b = 0; b < (int32_t)s->e->brokers && s->e->broker[from].usable; b++) {
			if (!far_apart(s->e, p, of_replica, from, b) || !takes(s, p, b, true)
			    || crowd(s->e, p, i, b) > crowded)
				continue;
			double g = relief + gain(s, p, of_replica, b, 1);
			if (g > most) {
				most = g;
				slot = i;
				to = b;
			}
		}
	}
	double price = (double)p->bytes / s->scale[META_LOAD_BYTES] + 0.1 / s->scale[META_LOAD_REPLICAS];
	if (slot < 0 || most < s->e->least_worth * (double)p->bytes / s->scale[META_LOAD_BYTES] || !is_worth(s, most, price))
		return false;
	put(s, p, slot, to);
	return true;
}

static void
to_front(struct meta_even_part *p, int32_t slot)
{
	int32_t first = p->at[slot];

	memmove(p->at + 1, p->at, (size_t)slot * sizeof *p->at);
	p->at[0] = first;
}

static bool
better_leader(struct search *s, struct meta_even_part *p)
{
	double most = least_gain, relief = gain(s, p, of_leader, p->at[0], -1);
	int32_t slot = 0;

	for (int32_t i = 1; i < p->len && s->e->broker[p->at[0]].usable; i++) {
		double g = relief + gain(s, p, of_leader, p->at[i], 1);
		if (g > most && s->e->broker[p->at[i]].usable && far_apart(s->e, p, of_leader, p->at[0], p->at[i])) {
			most = g;
			slot = i;
		}
	}
	if (slot == 0 || !is_worth(s, most, 1))
		return false;
	carry(s->e, p->at[0], p, of_leader, -1);
	to_front(p, slot);
	carry(s->e, p->at[0], p, of_leader, 1);
	return true;
}

static bool
is_even(const struct search *s, struct kind k)
{
	for (int32_t b = 0; b < (int32_t)s->e->brokers; b++)
		if (s->e->broker[b].usable && cost(s, b, s->order[0].part, k, 0) > 0)
			return false;
	return true;
}

static void
improve(struct search *s, struct kind k, bool (*step)(struct search *, struct meta_even_part *))
{
	s->bar = 1e300; /* the first round only looks */
	for (int round = 0; round < ROUNDS_MAX && s->count > 0 && !is_even(s, k); round++) {
		bool any = false;
		s->best_left = 0;
		for (uint32_t i = 0; i < s->count; i++)
			any |= step(s, s->order[i].part);
		if (!any && s->best_left == 0)
			return;
		s->bar = s->best_left / 2;
	}
}

/* --- the order of replicas */

/* Who stays keeps its place among the others, those who come follow, and a broker that should have left is last. */
static void
settle(const struct meta_even *e, struct meta_even_part *p)
{
	for (int leaving = 1; leaving >= 0; leaving--) {
		for (int32_t i = p->had - 1; i >= 0; i--)
			for (int32_t k = 0; k < p->len; k++)
				if (p->at[k] == p->was[i] && e->broker[p->at[k]].leaving == leaving)
					to_front(p, k);
		for (int32_t k = 0; k < p->len && leaving; k++)
			if (!has(p->was, p->had, p->at[k]))
				to_front(p, k);
	}
}

/* A partition whose leader has left is led by whom that burdens least. */
static void
succeed(struct search *s, struct meta_even_part *p)
{
	int32_t slot = -1;

	if (p->at[0] == p->was[0])
		return;
	carry(s->e, p->was[0], p, of_leader, -1);
	for (int32_t i = 0; i < p->len; i++)
		if (s->e->broker[p->at[i]].usable
		    && (slot < 0 || burden(s, p->at[i], p, of_leader) < burden(s, p->at[slot], p, of_leader)))
			slot = i;
	to_front(p, slot < 0 ? 0 : slot);
	carry(s->e, p->at[0], p, of_leader, 1);
}

/* --- the whole */

static void
weigh(struct meta_even *e)
{
	for (uint32_t b = 0; b < e->brokers; b++) {
		rk_assert(!(e->broker[b].usable && e->broker[b].leaving));
		memset(e->broker[b].load, 0, sizeof e->broker[b].load);
	}
	for (uint32_t i = 0; i < e->parts; i++) {
		struct meta_even_part *p = &e->part[i];
		rk_assert(p->had >= 1 && p->want >= p->had && p->bytes >= 0 && p->rate >= 0);
		p->len = p->had;
		memcpy(p->at, p->was, (size_t)p->had * sizeof *p->at);
		for (int32_t k = 0; k < p->len; k++)
			carry(e, p->at[k], p, of_replica, 1);
		carry(e, p->at[0], p, of_leader, 1);
	}
	for (uint32_t b = 0; b < e->brokers; b++)
		memcpy(e->broker[b].before, e->broker[b].load, sizeof e->broker[b].load);
}

/* The means, of the usable brokers with what comes to them. */
static void
aim(struct search *s)
{
	struct meta_even *e = s->e;

	for (enum meta_load d = 0; d < META_LOADS; d++) {
		double sum = 0, usable = 0;
		for (uint32_t b = 0; b < e->brokers; b++) {
			sum += e->broker[b].usable || e->broker[b].leaving ? e->broker[b].load[d] : 0;
			usable += e->broker[b].usable;
		}
		e->mean[d] = usable == 0 ? 0 : sum / usable;
		s->scale[d] = e->mean[d] > least_mean[d] ? e->mean[d] : least_mean[d];
		bool counts = (d == META_LOAD_REPLICAS || d == META_LOAD_LEADS) && e->count_tolerance > 0;
		e->band[d] = (counts ? e->count_tolerance : e->tolerance) * s->scale[d];
	}
}

static int
heavier(const void *a, const void *b)
{
	const struct ranked *x = a, *y = b;

	if (x->part->urgency != y->part->urgency)
		return x->part->urgency > y->part->urgency ? -1 : 1;
	return x->weight != y->weight ? (x->weight < y->weight) - (x->weight > y->weight)
				      : (x->part > y->part) - (x->part < y->part);
}

static void
rank(struct search *s)
{
	for (uint32_t i = 0; i < s->e->parts; i++) {
		struct meta_even_part *p = &s->e->part[i];
		if (!p->fixed)
			s->order[s->count++] = (struct ranked){
			    (double)p->bytes / s->scale[META_LOAD_BYTES] + (double)p->rate / s->scale[META_LOAD_RATE], p};
	}
	qsort(s->order, s->count, sizeof *s->order, heavier);
}

void
meta_even_plan(struct meta_even *e)
{
	struct search s = {.e = e,
	    .order = rk_mem_get(((size_t)e->parts + 1) * sizeof *s.order),
	    .room = rk_mem_get(((size_t)e->brokers + 1) * sizeof *s.room)};
	bool evens = !e->only_leaving && !e->only_needed;

	weigh(e);
	aim(&s);
	rank(&s);
	for (uint32_t b = 0; b < e->brokers; b++)
		s.room[b] = e->broker[b].free_bytes;
	for (uint32_t i = 0; i < s.count; i++)
		needed(&s, s.order[i].part);
	relieve(&s);
	aim(&s);
	if (evens)
		improve(&s, of_replica, better_replica);
	for (uint32_t i = 0; i < s.count; i++) {
		settle(e, s.order[i].part);
		succeed(&s, s.order[i].part);
	}
	aim(&s);
	if (evens)
		improve(&s, of_leader, better_leader);
	for (uint32_t b = 0; b < e->brokers; b++)
		rk_assert(s.room[b] >= 0 && s.room[b] <= e->broker[b].free_bytes);
	rk_mem_put(s.order);
	rk_mem_put(s.room);
}

int32_t
meta_even_arrivals(const struct meta_even_part *p)
{
	int32_t n = 0;

	for (int32_t i = 0; i < p->len; i++)
		n += !has(p->was, p->had, p->at[i]);
	return n;
}

bool
meta_even_changes(const struct meta_even_part *p)
{
	return p->len != p->had || memcmp(p->was, p->at, (size_t)p->len * sizeof *p->at) != 0;
}

double
meta_even_shift(const struct meta_even *e)
{
	double most = 0;

	for (const struct meta_even_broker *b = e->broker; b < e->broker + e->brokers; b++)
		for (enum meta_load d = 0; d < META_LOADS; d++) {
			double change = b->load[d] > b->before[d] ? b->load[d] - b->before[d] : b->before[d] - b->load[d];
			double shift = matters[d] * change / (e->mean[d] > least_mean[d] ? e->mean[d] : least_mean[d]);
			most = shift > most ? shift : most;
		}
	return most;
}

struct rk_space
meta_even_space(const struct rk_space *dir, uint32_t count)
{
	struct rk_space sum = {0, 0};

	for (uint32_t i = 0; i < count; i++) {
		uint32_t k = 0;
		while (k < i && (dir[k].total_bytes != dir[i].total_bytes || dir[k].free_bytes >> 26 != dir[i].free_bytes >> 26))
			k++;
		if (k < i)
			continue;
		/* Kafka reports the largest number for a file system that has no limit. */
		sum.total_bytes += rk_min(rk_max(dir[i].total_bytes, 0), INT64_MAX / count);
		sum.free_bytes += rk_min(dir[i].free_bytes, INT64_MAX / count);
	}
	return sum;
}
