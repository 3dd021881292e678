/* topology.c - a topology is read and laid out.
 *
 *	all sources exist -> repartition topics get the partitions of what their writers read
 *	                  -> topics that are joined get equally many -> changelogs get one for each task
 *	                  -> internal topics that exist have just those, and none is missing
 *
 * Where two subtopologies write one topic, the numbers depend on which is looked at first. The order is Kafka's, that
 * of a hash table: else a coordinator of one kind would find wrong what one of the other kind has made. */
#include "base/mem.h"
#include "src/coord/group/heap.h"
#include "src/coord/streams/topology.h"
#include "src/meta/meta.h"

enum { ARENA_MAX = 256 << 20, NAMED = 3 /* topics in a message */ };
#define TEXT(s) (int)rk_min((s).len, 250), (s).at

/* Both kinds of things begin with their name. */
static int
by_name(const void *a, const void *b)
{
	return rk_utf16_cmp(*(const struct rk_str *)a, *(const struct rk_str *)b);
}

const struct coord_sub *
coord_topology_sub(const struct coord_topology *t, struct rk_str id)
{
	rk_assert(t->sub != NULL && id.len >= 0);
	return bsearch(&id, t->sub, (size_t)t->subs, sizeof *t->sub, by_name);
}

const struct coord_use *
coord_topology_topic(const struct coord_topology *t, struct rk_str name)
{
	rk_assert(t->topic != NULL && name.len >= 0);
	return bsearch(&name, t->topic, (size_t)t->topics, sizeof *t->topic, by_name);
}

/* --- reading */
static struct rk_str
name_at(const struct coord_sub *s, int32_t i)
{
	rk_assert(i >= 0 && i < s->topics);
	return i < s->sources ? s->told->source_topics.at[i]
	    : i < s->reads    ? s->told->repartition_source_topics.at[i - s->sources].name
	    : i < s->logs     ? s->told->state_changelog_topics.at[i - s->reads].name
			      : s->told->repartition_sink_topics.at[i - s->logs];
}

static int32_t
demanded(const struct coord_sub *s, int32_t i)
{
	rk_assert(i >= s->sources && i < s->logs);
	return i < s->reads ? s->told->repartition_source_topics.at[i - s->sources].partitions
			    : s->told->state_changelog_topics.at[i - s->reads].partitions;
}

static bool
joins_what_it_reads(const coord_sub_told *s)
{
	bool fine = true;

	rk_assert(s->copartition_groups.len >= 0);
	for (int32_t g = 0; g < s->copartition_groups.len; g++) {
		const typeof(*s->copartition_groups.at) *c = &s->copartition_groups.at[g];
		for (int32_t i = 0; i < c->source_topics.len; i++)
			fine &= c->source_topics.at[i] >= 0 && c->source_topics.at[i] < s->source_topics.len;
		for (int32_t i = 0; i < c->repartition_source_topics.len; i++)
			fine &= c->repartition_source_topics.at[i] >= 0
			    && c->repartition_source_topics.at[i] < s->repartition_source_topics.len;
	}
	return fine;
}

/* The subtopologies, by id; returns what is wrong, or NULL. */
static const char *
read_subs(struct coord_topology *t)
{
	int32_t n = t->subs = t->told.subtopologies.len;
	struct rk_str *id = rk_arena_get(&t->arena, (size_t)n + 1, sizeof *id);
	uint32_t *order = rk_arena_get(&t->arena, (size_t)n + 1, sizeof *order);

	rk_assert(n >= 0);
	t->sub = rk_arena_get(&t->arena, (size_t)n + 1, sizeof *t->sub);
	t->turn = rk_arena_get(&t->arena, (size_t)n + 1, sizeof *t->turn);
	if (t->arena.over)
		return "it is too large";
	if (t->told.epoch < 0)
		return "its epoch is negative";
	for (int32_t i = 0; i < n; i++) {
		const coord_sub_told *s = &t->told.subtopologies.at[i];
		struct coord_sub *to = &t->sub[i];
		*to = (struct coord_sub){ .id = id[i] = s->subtopology_id, .told = s, .sources = s->source_topics.len };
		to->reads = to->sources + s->repartition_source_topics.len;
		to->logs = to->reads + s->state_changelog_topics.len;
		to->topics = to->logs + s->repartition_sink_topics.len;
		if (!joins_what_it_reads(s))
			return "a copartition group names a topic that its subtopology does not read";
	}
	qsort(t->sub, (size_t)n, sizeof *t->sub, by_name);
	for (int32_t i = 1; i < n; i++)
		if (by_name(&t->sub[i - 1], &t->sub[i]) == 0)
			return "two subtopologies have the same id";
	meta_java_order(id, (uint32_t)n, order, &t->arena);
	for (int32_t i = 0; i < n; i++)
		t->turn[i] = (int32_t)(coord_topology_sub(t, id[order[i]]) - t->sub);
	rk_assert(n == 0 || (t->turn[0] >= 0 && t->turn[0] < n));
	return NULL;
}

static void
note_uses(struct coord_topology *t, int32_t sub)
{
	struct coord_sub *s = &t->sub[sub];

	rk_assert(s->topic == NULL);
	s->topic = rk_arena_get(&t->arena, (size_t)s->topics + 1, sizeof *s->topic);
	for (int32_t i = 0; s->topic != NULL && i < s->topics; i++) {
		s->topic[i] = (int32_t)(coord_topology_topic(t, name_at(s, i)) - t->topic);
		rk_assert(s->topic[i] >= 0 && s->topic[i] < t->topics);
		struct coord_use *u = &t->topic[s->topic[i]];
		u->source |= i < s->sources;
		u->repartition |= i >= s->sources && i < s->reads;
		u->needed |= i < s->logs;
		if (i < s->reads)
			u->reader = sub;
		if (i >= s->sources && i < s->reads && demanded(s, i) != 0)
			u->fixed = demanded(s, i);
	}
}

static void
read_topics(struct coord_topology *t)
{
	size_t all = 0, n = 0;

	for (int32_t i = 0; i < t->subs; i++)
		all += (size_t)t->sub[i].topics;
	struct rk_str *name = rk_arena_get(&t->arena, all + 1, sizeof *name);
	if (name == NULL)
		return;
	for (int32_t i = 0; i < t->subs; i++)
		for (int32_t k = 0; k < t->sub[i].topics; k++)
			name[n++] = name_at(&t->sub[i], k);
	rk_assert(n == all && t->topics == 0);
	qsort(name, all, sizeof *name, by_name);
	for (size_t i = 0; i < all; i++)
		if (t->topics == 0 || by_name(&name[t->topics - 1], &name[i]) != 0)
			name[t->topics++] = name[i];
	t->topic = rk_arena_get(&t->arena, (size_t)t->topics + 1, sizeof *t->topic);
	for (int32_t i = 0; t->topic != NULL && i < t->topics; i++)
		t->topic[i] = (struct coord_use){ .name = name[i], .reader = -1 };
	for (int32_t i = 0; t->topic != NULL && i < t->subs; i++)
		note_uses(t, t->turn[i]);
	rk_assert((size_t)t->topics <= all);
}

struct coord_topology *
coord_topology_new(struct rk_str bytes, const char **why)
{
	struct coord_topology *t = rk_new(struct coord_topology);

	rk_assert(bytes.len >= 0);
	rk_arena_init(&t->arena, ARENA_MAX);
	t->bytes = rk_arena_str(&t->arena, bytes);
	*why = t->bytes.len < 0 || kp_read(&kp_streams_group_topology_value_d, 0, t->bytes.at, (size_t)t->bytes.len,
	    &t->arena, &t->told, NULL) != RK_OK ? "it cannot be read" : read_subs(t);
	if (*why == NULL)
		read_topics(t);
	if (*why == NULL && t->arena.over)
		*why = "it is too large";
	rk_assert(t->fit == COORD_UNLAID);
	if (*why == NULL)
		return t;
	coord_topology_free(t);
	return NULL;
}

void
coord_topology_free(struct coord_topology *t)
{
	if (t == NULL)
		return;
	rk_arena_free(&t->arena);
	rk_mem_put(t);
}

static struct rk_str
in_order(const struct coord_topology *t, struct rk_arena *a)
{
	struct kp_streams_group_topology_value v = t->told;
	struct rk_out o;

	rk_assert(v.subtopologies.len == t->subs);
	v.subtopologies.at = rk_arena_get(a, (size_t)t->subs + 1, sizeof *v.subtopologies.at);
	if (v.subtopologies.at == NULL)
		return RK_STR_NULL;
	for (int32_t i = 0; i < t->subs; i++)
		v.subtopologies.at[i] = *t->sub[i].told;
	rk_out_init(&o, a);
	kp_write(&kp_streams_group_topology_value_d, 0, &v, &o);
	return rk_out_flat(&o, a);
}

bool
coord_topology_same(const struct coord_topology *x, const struct coord_topology *y, struct rk_arena *a)
{
	rk_assert(x->bytes.len > 0 && y->bytes.len > 0);
	return rk_str_eq(x->bytes, y->bytes) || (rk_str_eq(in_order(x, a), in_order(y, a)) && !a->over);
}

/* --- laying out. A step that finds the topology unfit says so and returns false. */
static bool unfit(struct coord_topology *, enum coord_fit, enum rk_err, const char *fmt, ...) rk_format(4, 5);

static bool
unfit(struct coord_topology *t, enum coord_fit fit, enum rk_err err, const char *fmt, ...)
{
	va_list ap;

	rk_assert(t->fit == COORD_UNLAID);
	rk_assert((fit == COORD_INVALID) == (err != RK_OK));
	t->fit = fit;
	t->err = err;
	va_start(ap, fmt);
	vsnprintf(t->why, sizeof t->why, fmt, ap);
	va_end(ap);
	return false;
}

/* Are they all there: the sources, or the internal topics? */
static bool
all_there(struct coord_topology *t, bool sources)
{
	char list[NAMED * 256 + 64] = "";
	int32_t missing = 0;
	size_t len = 0;

	for (int32_t i = 0; i < t->topics; i++) {
		const struct coord_use *u = &t->topic[i];
		if (u->exists > 0 || !(sources ? u->source : u->maker != NULL) || missing++ >= NAMED)
			continue;
		len += (size_t)snprintf(list + len, sizeof list - len, "%s%.*s", len == 0 ? "" : ", ", TEXT(u->name));
		rk_assert(len < sizeof list);
	}
	rk_assert(missing <= t->topics);
	if (missing > NAMED)
		snprintf(list + len, sizeof list - len, " and %d additional topics", missing - NAMED);
	if (missing == 0)
		return true;
	return sources ? unfit(t, COORD_NO_SOURCES, RK_OK, "Source topics %s are missing.", list)
	    : unfit(t, COORD_NO_INTERNAL, RK_OK, "Internal topics are missing: %s", list);
}

/* Kafka goes through all subtopologies again and again, until each has found a number among what it reads. Here each
 * is looked at once, at the moment at which Kafka would first find one: round * subs + its turn. */
struct flow {
	struct coord_topology *t;
	struct coord_heap due;  /* of turns */
	int64_t *moment;        /* by turn; 0: not known yet. Rounds count from 1 */
	int32_t *first;         /* by topic: its readers in reader are [first[i], first[i + 1]) */
	int32_t *reader;        /* turns */
};

static bool
sooner(const void *moment, int32_t a, int32_t b)
{
	return ((const int64_t *)moment)[a] < ((const int64_t *)moment)[b];
}

static bool
list_readers(struct flow *f, struct rk_arena *a)
{
	const struct coord_topology *t = f->t;

	rk_assert(f->first == NULL && f->reader == NULL);
	f->first = rk_arena_get(a, (size_t)t->topics + 1, sizeof *f->first);
	f->moment = rk_arena_get(a, (size_t)t->subs + 1, sizeof *f->moment);
	f->due = (struct coord_heap){ rk_arena_get(a, (size_t)t->subs + 1, sizeof(int32_t)), 0, sooner, f->moment };
	if (a->over)
		return false;
	for (int32_t i = 0; i < t->subs; i++)
		for (int32_t k = t->sub[i].sources; k < t->sub[i].reads; k++)
			f->first[t->sub[i].topic[k]]++;
	for (int32_t i = 0; i < t->topics; i++)
		f->first[i + 1] += f->first[i];
	f->reader = rk_arena_get(a, (size_t)f->first[t->topics] + 1, sizeof *f->reader);
	for (int32_t i = 0; f->reader != NULL && i < t->subs; i++) {
		const struct coord_sub *s = &t->sub[t->turn[i]];
		for (int32_t k = s->sources; k < s->reads; k++)
			f->reader[--f->first[s->topic[k]]] = i;
	}
	rk_assert(a->over || f->first[0] == 0);
	return !a->over;
}

static void
wake(struct flow *f, int32_t turn, int64_t after)
{
	int64_t at = after - after % f->t->subs + turn;

	rk_assert(turn >= 0 && turn < f->t->subs);
	if (f->moment[turn] != 0)
		return;
	f->moment[turn] = at > after ? at : at + f->t->subs;
	rk_assert(f->moment[turn] > after);
	coord_heap_put(&f->due, turn);
}

static void
decide(struct flow *f, int32_t topic, int32_t partitions, int64_t moment)
{
	rk_assert(partitions != 0);
	rk_assert(f->t->topic[topic].decided == 0);
	f->t->topic[topic].decided = partitions;
	for (int32_t i = f->first[topic]; i < f->first[topic + 1]; i++)
		wake(f, f->reader[i], moment);
}

static void
pass_on(struct flow *f, int32_t turn)
{
	const struct coord_topology *t = f->t;
	const struct coord_sub *s = &t->sub[t->turn[turn]];
	int32_t most = INT32_MIN;

	rk_assert(s->sources <= s->reads && s->logs <= s->topics);
	rk_assert(s->reads > 0 && f->moment[turn] > 0);
	for (int32_t i = 0; i < s->reads; i++) {
		int32_t n = i < s->sources ? t->topic[s->topic[i]].exists : t->topic[s->topic[i]].decided;
		most = n == 0 ? most : rk_max(most, n);
	}
	for (int32_t i = s->logs; i < s->topics; i++)
		if (t->topic[s->topic[i]].decided == 0)
			decide(f, s->topic[i], most, f->moment[turn]);
}

static bool
repartition(struct coord_topology *t, struct rk_arena *a)
{
	struct flow f = { .t = t };

	rk_assert(t->fit == COORD_UNLAID);
	if (!list_readers(&f, a))
		return unfit(t, COORD_INVALID, RK_STREAMS_INVALID_TOPOLOGY, "The topology is too large.");
	for (int32_t i = 0; i < t->subs; i++)
		if (t->sub[t->turn[i]].sources > 0)
			wake(&f, i, t->subs - 1);
	for (int32_t i = 0; i < t->topics; i++)
		if (t->topic[i].fixed != 0)
			decide(&f, i, t->topic[i].fixed, t->subs - 1);
	for (int32_t seen = 0; f.due.count > 0; seen++) {
		rk_assert(seen < t->subs);
		pass_on(&f, coord_heap_take(&f.due));
	}
	for (int32_t i = 0; i < t->subs; i++)
		for (int32_t k = t->sub[i].sources; k < t->sub[i].topics; k++)
			if ((k < t->sub[i].reads || k >= t->sub[i].logs) && t->topic[t->sub[i].topic[k]].decided == 0)
				return unfit(t, COORD_INVALID, RK_STREAMS_INVALID_TOPOLOGY, "Cannot determine the partition count of the "
				    "repartition topic %.*s: no subtopology writes to it, or it is part of a cycle.", TEXT(name_at(&t->sub[i], k)));
	return true;
}

static int32_t
partitions_of(const struct coord_use *u)
{
	rk_assert(u->exists != 0 || u->decided != 0);
	return u->exists > 0 ? u->exists : u->decided;
}

static struct coord_use *
joined(struct coord_topology *t, const struct coord_sub *s, int32_t group, int32_t i)
{
	const typeof(*s->told->copartition_groups.at) *c = &s->told->copartition_groups.at[group];
	int32_t n = c->source_topics.len;

	rk_assert(s >= t->sub && s < t->sub + t->subs);
	rk_assert(group < s->told->copartition_groups.len && i >= 0);
	if (i >= n + c->repartition_source_topics.len)
		return NULL;
	return &t->topic[s->topic[i < n ? c->source_topics.at[i] : s->sources + c->repartition_source_topics.at[i - n]]];
}

static bool
differ(struct coord_topology *t, const struct coord_use *a, const struct coord_use *b)
{
	rk_assert(partitions_of(a) != partitions_of(b));
	return unfit(t, COORD_MISFIT, RK_OK, "The topics %.*s and %.*s must be copartitioned, but have %d and %d partitions.",
	    TEXT(a->name), TEXT(b->name), partitions_of(a), partitions_of(b));
}

/* The user's topics say how many partitions all of a group have. Without any it is those with a fixed number, as in
 * Kafka of the whole topology (fixed: the first, and one that differs); without those the largest. */
static bool
copartition(struct coord_topology *t, const struct coord_sub *s, int32_t group, struct coord_use *const fixed[2])
{
	struct coord_use *u, *lead = NULL, *largest = NULL;

	rk_assert(fixed[0] != NULL || fixed[1] == NULL);
	for (int32_t i = 0; (u = joined(t, s, group, i)) != NULL; i++) {
		if (!u->repartition && lead != NULL && u->exists != lead->exists)
			return differ(t, lead, u);
		if (!u->repartition)
			lead = u;
		if (largest == NULL || partitions_of(u) > partitions_of(largest))
			largest = u;
	}
	if (largest == NULL)
		return true;
	if (lead == NULL && fixed[1] != NULL)
		return differ(t, fixed[0], fixed[1]);
	if (lead == NULL)
		lead = fixed[0] != NULL ? fixed[0] : largest;
	int32_t partitions = partitions_of(lead);
	rk_assert(partitions != 0);
	for (int32_t i = 0; (u = joined(t, s, group, i)) != NULL; i++) {
		if (u->fixed != 0 && partitions_of(u) != partitions)
			return unfit(t, COORD_MISFIT, RK_OK, "Number of partitions [%d] of repartition topic [%.*s] doesn't match "
			    "number of partitions [%d] of the source topic. It must be copartitioned with %.*s.", partitions_of(u),
			    TEXT(u->name), partitions, TEXT(lead->name));
		if (u->repartition)
			u->decided = partitions;
	}
	return true;
}

static bool
copartition_all(struct coord_topology *t)
{
	struct coord_use *fixed[2] = { NULL, NULL };
	bool fine = true;

	rk_assert(t->fit == COORD_UNLAID);
	for (int32_t i = 0; i < t->topics && fixed[1] == NULL; i++)
		if (t->topic[i].fixed != 0 && (fixed[0] == NULL || partitions_of(&t->topic[i]) != partitions_of(fixed[0])))
			fixed[fixed[0] != NULL] = &t->topic[i];
	for (int32_t i = 0; i < t->subs; i++)
		for (int32_t g = 0; fine && g < t->sub[t->turn[i]].told->copartition_groups.len; g++)
			fine = copartition(t, &t->sub[t->turn[i]], g, fixed);
	rk_assert(fine == (t->fit == COORD_UNLAID));
	return fine;
}

static bool
count_tasks(struct coord_topology *t)
{
	rk_assert(t->fit == COORD_UNLAID);
	for (int32_t i = 0; i < t->subs; i++) {
		struct coord_sub *s = &t->sub[i];
		if (s->reads == 0)
			return unfit(t, COORD_INVALID, RK_STREAMS_INVALID_TOPOLOGY, "The subtopology %.*s has no source topic.",
			    TEXT(s->id));
		s->tasks = INT32_MIN;
		for (int32_t k = 0; k < s->reads; k++)
			s->tasks = rk_max(s->tasks, partitions_of(&t->topic[s->topic[k]]));
		rk_assert(s->tasks != 0);
	}
	for (int32_t i = 0; i < t->subs; i++) {
		const struct coord_sub *s = &t->sub[t->turn[i]];
		for (int32_t k = s->reads; k < s->logs; k++)
			t->topic[s->topic[k]].decided = s->tasks;
	}
	return true;
}

int32_t
coord_topology_wants(const struct coord_topology *t, const struct coord_sub *s, int32_t place)
{
	rk_assert(s >= t->sub && s < t->sub + t->subs);
	rk_assert(t->topic[s->topic[place]].decided != 0);
	return demanded(s, place) != 0 ? demanded(s, place) : t->topic[s->topic[place]].decided;
}

/* Kafka takes a number below 1, or a topic twice in one list, for a fault of its own. */
static bool
find_makers(struct coord_topology *t)
{
	rk_assert(t->fit == COORD_UNLAID);
	for (int32_t i = 0; i < t->subs; i++) {
		struct coord_sub *s = &t->sub[i];
		rk_assert(s->sources <= s->reads && s->reads <= s->logs);
		for (int32_t k = s->sources; k < s->logs; k++) {
			struct coord_use *u = &t->topic[s->topic[k]];
			if (coord_topology_wants(t, s, k) < 1)
				return unfit(t, COORD_INVALID, RK_UNKNOWN_SERVER_ERROR, "The topic %.*s cannot have %d partitions.",
				    TEXT(u->name), coord_topology_wants(t, s, k));
			if (u->maker == s && (u->place < s->reads) == (k < s->reads))
				return unfit(t, COORD_INVALID, RK_UNKNOWN_SERVER_ERROR, "A subtopology names the topic %.*s twice.",
				    TEXT(u->name));
			u->maker = s;
			u->place = k;
		}
	}
	return true;
}

static bool
as_decided(struct coord_topology *t)
{
	rk_assert(t->fit == COORD_UNLAID);
	for (int32_t i = 0; i < t->topics; i++) {
		const struct coord_use *u = &t->topic[i];
		rk_assert(u->maker == NULL || (u->place >= u->maker->sources && u->place < u->maker->logs));
		if (u->maker != NULL && u->exists > 0 && u->exists != coord_topology_wants(t, u->maker, u->place))
			return unfit(t, COORD_MISFIT, RK_OK, "The internal topic %.*s has %d partitions, but the topology needs %d.",
			    TEXT(u->name), u->exists, coord_topology_wants(t, u->maker, u->place));
	}
	return true;
}

static bool
few_enough(struct coord_topology *t)
{
	int64_t tasks = 0;

	for (int32_t i = 0; i < t->subs; i++)
		tasks += t->sub[i].tasks;
	rk_assert(tasks >= t->subs);
	return tasks <= COORD_TASKS_MAX || unfit(t, COORD_INVALID, RK_STREAMS_INVALID_TOPOLOGY,
	    "The topology has %" PRId64 " tasks; the limit for a group is %d.", tasks, COORD_TASKS_MAX);
}

void
coord_topology_lay(struct coord_topology *t)
{
	struct rk_arena a;

	t->fit = COORD_UNLAID;
	t->err = RK_OK;
	t->why[0] = '\0';
	for (int32_t i = 0; i < t->topics; i++) {
		rk_assert(t->topic[i].exists >= 0);
		t->topic[i].decided = 0;
		t->topic[i].maker = NULL;
	}
	rk_arena_init(&a, ARENA_MAX);
	if (all_there(t, true) && repartition(t, &a) && copartition_all(t) && count_tasks(t) && find_makers(t)
	    && as_decided(t) && all_there(t, false) && few_enough(t))
		t->fit = COORD_READY;
	rk_arena_free(&a);
	rk_assert(t->fit != COORD_UNLAID);
}
