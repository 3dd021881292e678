/* assign_simple.c - the assignor of share groups.
 *
 * P partitions among M members: each partition gets s = ceil(M / P) members, and the s * P seats are dealt out evenly
 * in the order of the members. A member keeps what it has as far as that allows. When all read the same topics these
 * are shared out together; else each by itself, among those who read it. */
#include "src/coord/group/assign.h"

struct seats {                 /* of one member, in one deal */
	struct coord_assign_member *member;
	struct coord_parts had;    /* of the partitions that are dealt, and perhaps of others */
	int32_t *at;               /* places among those */
	int32_t count, want;
};
struct deal {
	struct coord_parts parts;
	struct seats *seats;
	int32_t members, each;
	int32_t *taken;            /* by how many, for each of parts */
};

static int32_t
wanted(int64_t partitions, int64_t members, int64_t place)
{
	rk_assert(partitions > 0 && members > 0);
	rk_assert(place >= 0 && place < members);
	int64_t all = (members + partitions - 1) / partitions * partitions;
	return (int32_t)((all * (place + 1) + members - 1) / members - (all * place + members - 1) / members);
}

static void
seat(struct deal *d, struct seats *s, int32_t p)
{
	rk_assert(s->count < s->want);
	rk_assert(d->taken[p] < d->each);
	s->at[s->count++] = p;
	d->taken[p]++;
}

/* Where partitions are shared nobody has more than two. */
static bool
sits(const struct deal *d, const struct seats *s, int32_t p)
{
	rk_assert(d->each == 1 || s->want <= 2);
	rk_assert(p >= 0 && p < d->parts.count);
	return d->each > 1 && ((s->count > 0 && s->at[0] == p) || (s->count > 1 && s->at[1] == p));
}

/* The only seats left are at p, where s sits already: another member moves there, and s takes its seat. */
static void
swap(struct deal *d, struct seats *s, int32_t p)
{
	struct seats *other = d->seats;

	rk_assert(sits(d, s, p) && s->count == 1);
	while (other->count == 0 || sits(d, other, p)) {
		other++;
		rk_assert(other < d->seats + d->members);
	}
	int32_t q = other->at[--other->count];
	d->taken[q]--;
	seat(d, other, p);
	seat(d, s, q);
}

static void
fill(struct deal *d)
{
	int32_t first = 0; /* with a free seat */

	for (struct seats *s = d->seats; s < d->seats + d->members; s++)
		while (s->count < s->want) {
			while (d->taken[first] == d->each)
				first++;
			rk_assert(first < d->parts.count);
			int32_t p = first;
			while (p < d->parts.count && (d->taken[p] == d->each || sits(d, s, p)))
				p++;
			if (p < d->parts.count)
				seat(d, s, p);
			else
				swap(d, s, first);
		}
	rk_assert(d->taken[d->parts.count - 1] == d->each);
}

static bool
deal(struct coord_parts parts, struct seats *seats, int32_t members, struct rk_arena *a)
{
	struct deal d = { parts, seats, members, (members + parts.count - 1) / parts.count,
		rk_arena_get(a, (size_t)parts.count + 1, sizeof *d.taken) };
	int32_t *room = rk_arena_get(a, (size_t)d.each * (size_t)parts.count, sizeof *room);

	rk_assert(parts.count > 0 && members > 0);
	if (a->over)
		return false;
	for (struct seats *s = seats; s < seats + members; room += s++->want) {
		s->at = room;
		s->want = wanted(parts.count, members, s - seats);
		for (int32_t i = 0; i < s->had.count && s->count < s->want; i++) {
			const struct coord_part *p = coord_parts_find(&parts, s->had.at[i].topic, s->had.at[i].index);
			if (p != NULL && d.taken[p - parts.at] < d.each)
				seat(&d, s, (int32_t)(p - parts.at));
		}
	}
	fill(&d);
	for (struct seats *s = seats; s < seats + members; s++) {
		rk_assert(s->count == s->want);
		for (int32_t i = 0; i < s->count; i++)
			coord_parts_add(&s->member->gets, parts.at[s->at[i]].topic, parts.at[s->at[i]].index, 0);
	}
	return true;
}

static bool
together(struct coord_parts all, struct coord_assign_member *m, int32_t members, struct rk_arena *a)
{
	struct seats *seats = rk_arena_get(a, (size_t)members, sizeof *seats);

	rk_assert(all.count > 0 && members > 0);
	rk_assert(m[0].topics == coord_parts_topics(all));
	for (int32_t i = 0; seats != NULL && i < members; i++) {
		seats[i] = (struct seats){ .member = &m[i], .had = m[i].has };
		m[i].gets = coord_parts_make(wanted(all.count, members, i), a);
	}
	return !a->over && deal(all, seats, members, a);
}

struct topic {
	struct coord_parts parts;
	struct seats *seats;
	int32_t readers, seated;
};

/* The member takes its place among the readers of each of its topics. */
static void
line_up(struct topic *topic, struct coord_assign_member *m, struct rk_arena *a)
{
	int32_t room = 0, at = 0;

	for (int32_t k = 0; k < m->topics; k++) {
		struct topic *t = &topic[m->topic[k]];
		struct rk_uuid id = t->parts.at[0].topic;
		rk_assert(k == 0 || m->topic[k - 1] < m->topic[k]);
		rk_assert(t->seated < t->readers);
		while (at < m->has.count && memcmp(m->has.at[at].topic.id, id.id, sizeof id.id) < 0)
			at++;
		room += wanted(t->parts.count, t->readers, t->seated);
		t->seats[t->seated] = (struct seats){ .member = m };
		if (at < m->has.count && rk_uuid_eq(m->has.at[at].topic, id))
			t->seats[t->seated].had = (struct coord_parts){ m->has.at + at, coord_parts_run(m->has, at) - at };
		t->seated++;
	}
	m->gets = coord_parts_make(room, a);
}

static bool
apart(struct coord_parts all, int32_t topics, struct coord_assign_member *m, int32_t members, struct rk_arena *a)
{
	struct topic *topic = rk_arena_get(a, (size_t)topics + 1, sizeof *topic);

	rk_assert(members > 0);
	for (int32_t i = 0; topic != NULL && i < members; i++)
		for (int32_t k = 0; k < m[i].topics; k++) {
			rk_assert(m[i].topic[k] >= 0 && m[i].topic[k] < topics);
			topic[m[i].topic[k]].readers++;
		}
	for (int32_t k = 0, at = 0; topic != NULL && k < topics; at += topic[k++].parts.count) {
		topic[k].parts = (struct coord_parts){ all.at + at, coord_parts_run(all, at) - at };
		topic[k].seats = rk_arena_get(a, (size_t)topic[k].readers + 1, sizeof *topic[k].seats);
	}
	for (int32_t i = 0; !a->over && i < members; i++)
		line_up(topic, &m[i], a);
	for (int32_t k = 0; !a->over && k < topics; k++)
		if (topic[k].readers > 0 && !deal(topic[k].parts, topic[k].seats, topic[k].readers, a))
			return false;
	return !a->over;
}

bool
coord_assign_simple(struct coord_parts all, struct coord_assign_member *m, int32_t members, struct rk_arena *a)
{
	int32_t topics = coord_parts_topics(all);
	bool alike = topics > 0;

	rk_assert(members >= 0);
	for (int32_t i = 0; i < members; i++) {
		rk_assert(m[i].topics <= topics);
		alike &= m[i].topics == topics;
	}
	if (members > 0 && !(alike ? together(all, m, members, a) : apart(all, topics, m, members, a)))
		return false;
	for (int32_t i = 0; i < members; i++)
		coord_parts_sort(&m[i].gets);
	return true;
}
