/* group_consumer_turn.c - a decision about a group of consumers: subscription, epoch, target, reconciliation.
 *
 *	a member says something else, comes or goes, or its topics are others now -> the group's epoch rises
 *	most members ask for another assignor than before                         -> the group's epoch rises
 *	the epoch is past the target's, and the last target is old enough         -> a new target is made
 *	a member is not where its target is                                       -> it goes a step on:
 *
 *	what it has and is not to have: it gives it back first, and keeps its epoch until it says that it has;
 *	then it has the target's epoch, and what of its target is free; what is another's it gets when it is free.
 *
 * So no partition is ever with two members, and nobody waits for anybody else. */
#include "base/set.h"
#include "src/config/config.h"
#include "src/coord/consumer/group_consumer.h"
#include "src/coord/group/topic_hash.h"
#include "base/mem.h"

enum { REFRESH_MS = 10000, REFRESH_NS = 5000000 };
/* Of a tenant's group. A subscription is one topic of one member. */
enum { SUBSCRIPTIONS_MAX = 200000, NAMES_MAX = 50000, PATTERNS_MAX = 100 };

static bool grows_too_large(struct coord_turn *, struct rk_str *why);

void
coord_turn_begin(struct coord_turn *t, struct coord_group *g, struct rk_arena *a)
{
	*t = (struct coord_turn){ .group = g, .k = coord_consumers_of(g), .arena = a, .id = RK_STR_NULL,
		.pattern = RK_STR_NULL };
	t->epoch = t->k->epoch;
	t->target_epoch = t->k->target_epoch;
}

void
coord_turn_member(struct coord_turn *t, struct coord_consumer *m)
{
	rk_assert(m->group == t->group);
	t->old = m;
	t->id = m->id;
	t->says = m->says;
	t->said = m->known ? &m->says : NULL;
	t->at = t->was = m->at;
	t->placed = true;
	t->target = m->target;
}

void
coord_turn_replace(struct coord_turn *t, struct coord_consumer *m, struct rk_str id)
{
	struct coord_parts has = coord_parts_sum(m->at.has, (struct coord_parts){ NULL, 0 }, t->arena);

	rk_assert(m->known && m->says.instance_id.len >= 0);
	for (int32_t i = 0; i < has.count; i++)
		has.at[i].epoch = 0;
	t->id = id;
	t->says = m->says;
	coord_turn_leave(t, m); /* its regular expression stays, as its heir's */
	t->said = &m->says;
	t->target = m->target;
	t->at = t->was = (struct coord_consumer_at){ .has = has };
	t->placed = true;
	coord_turn_put(t, coord_consumer_member_record(t->group, id, &t->says, t->arena));
	coord_turn_put(t, coord_consumer_target_record(t->group, id, &t->target, t->arena));
	coord_turn_put(t, coord_consumer_at_record(t->group, id, &t->at, t->arena));
}

void
coord_turn_put(struct coord_turn *t, struct kp_pair r)
{
	coord_group_put(&t->record, &t->records, &t->room, r, t->arena);
}

enum rk_err
coord_turn_admit(struct coord_turn *t, struct rk_str *why)
{
	const struct coord_consumer *old = t->old != NULL ? t->old : t->gone;

	if (!coord_group_has_epochs(&t->k->epoch, &t->k->target_epoch, t->k->count, why))
		return RK_COORDINATOR_NOT_AVAILABLE;
	t->epoch = t->k->epoch;
	t->target_epoch = t->k->target_epoch;
	if (grows_too_large(t, why))
		return RK_GROUP_MAX_SIZE_REACHED;
	t->growth = rk_max(coord_consumer_growth(t->k, old, t->id, &t->says), 0);
	return coord_group_admit(t->group, t->growth, RK_GROWTH_RUNNING, t->arena, why);
}

/* For a target or a regular expression's topics. Without room they wait for a later heartbeat; this one succeeds. */
static bool
has_room(struct coord_turn *t, int64_t bytes)
{
	if (bytes > 0 && coord_group_admit(t->group, t->growth + bytes, RK_GROWTH_RUNNING, NULL, NULL) != RK_OK)
		return false;
	t->growth += rk_max(bytes, 0);
	return true;
}

/* --- topics. What the group is subscribed to when this turn is over. */
static int32_t
names_count(const coord_consumer_says *s)
{
	return s == NULL ? 0 : s->subscribed_topic_names.len;
}

/* s may be NULL. */
static void
add_names(struct rk_set *set, const coord_consumer_says *s)
{
	for (int32_t i = 0; i < names_count(s); i++)
		rk_set_add(set, s->subscribed_topic_names.at[i], 0);
}

static struct rk_set
names_of(const struct coord_turn *t, const coord_consumer_says *s)
{
	struct rk_set set = rk_set_make(t->arena, names_count(s));

	add_names(&set, s);
	return set;
}

static const coord_consumer_says *
says_of(const struct coord_consumer *m)
{
	return m != NULL && m->known ? &m->says : NULL;
}

static bool
uses(const struct coord_consumer *m, struct rk_str pattern)
{
	return m != NULL && m->known && rk_str_eq(m->says.subscribed_topic_regex, pattern);
}

static bool
now_uses(const struct coord_turn *t, struct rk_str pattern)
{
	return t->id.len >= 0 && rk_str_eq(t->says.subscribed_topic_regex, pattern);
}

/* Has anybody that regular expression when this turn is over? */
static bool
lives(const struct coord_turn *t, const struct coord_pattern *p)
{
	return p->users - uses(t->old, p->text) - (t->gone != t->old && uses(t->gone, p->text)) + now_uses(t, p->text) > 0;
}

struct found {
	struct core_topic **at;
	uint32_t count, cap;
};

static void
find(struct coord_turn *t, struct found *f, struct rk_str name)
{
	struct core_topic *topic = core_topic_named(t->group->home->core, name);

	if (topic == NULL || topic->partitions == 0)
		return;
	if (f->count == f->cap) {
		uint32_t cap = f->cap == 0 ? 32 : f->cap * 2;
		struct core_topic **more = rk_arena_get(t->arena, cap, sizeof *more);
		if (more == NULL)
			return;
		if (f->count > 0)
			memcpy(more, f->at, f->count * sizeof *more);
		f->at = more;
		f->cap = cap;
	}
	f->at[f->count++] = topic;
}

static void
find_names(struct coord_turn *t, struct found *f)
{
	const struct rk_node *n = NULL;
	struct rk_str name;
	int32_t count;
	struct rk_set ended = rk_set_make(t->arena, (int64_t)names_count(says_of(t->old)) + names_count(says_of(t->gone)));
	struct rk_set begun = names_of(t, t->id.len >= 0 ? &t->says : NULL);

	add_names(&ended, says_of(t->old));
	add_names(&ended, t->gone != t->old ? says_of(t->gone) : NULL);
	while ((name = coord_consumer_names(t->k, &n, &count)).len >= 0) {
		if (count > (int32_t)rk_set_times(&ended, name, 0) || rk_set_find(&begun, name, 0) != NULL)
			find(t, f, name);
	}
	for (int32_t i = 0; t->id.len >= 0 && i < t->says.subscribed_topic_names.len; i++)
		if (!coord_consumer_named(t->k, t->says.subscribed_topic_names.at[i]))
			find(t, f, t->says.subscribed_topic_names.at[i]);
}

static int
by_id(const void *a, const void *b)
{
	const struct core_topic *x = *(struct core_topic *const *)a, *y = *(struct core_topic *const *)b;

	return memcmp(x->id.id, y->id.id, sizeof x->id.id);
}

static void
make_table(struct coord_turn *t)
{
	struct found f = { 0 };

	if (t->topic != NULL)
		return;
	find_names(t, &f);
	rk_list_each(&t->k->patterns, l) {
		struct coord_pattern *p = rk_of(l, struct coord_pattern, link);
		if (lives(t, p) && !rk_str_eq(p->text, t->pattern))
			for (int32_t i = 0; i < p->topics; i++)
				find(t, &f, p->topic[i]);
	}
	for (int32_t i = 0; t->pattern.len >= 0 && i < t->pattern_topics; i++)
		find(t, &f, t->pattern_topic[i]);
	if (f.count > 0)
		qsort(f.at, f.count, sizeof *f.at, by_id);
	t->topic = rk_arena_get(t->arena, (size_t)f.count + 1, sizeof *t->topic);
	t->topics = 0;
	for (uint32_t i = 0; t->topic != NULL && i < f.count; i++)
		if (i == 0 || f.at[i] != f.at[i - 1])
			t->topic[t->topics++] = (struct coord_assign_topic){ f.at[i]->id, (int32_t)f.at[i]->partitions };
}

static int
by_name(const void *a, const void *b)
{
	const struct core_topic *x = *(struct core_topic *const *)a, *y = *(struct core_topic *const *)b;

	return rk_str_cmp(x->name, y->name); /* ASCII: in Java's order too */
}

/* Each topic counts once. */
static int64_t
hash_found(struct coord_turn *t, struct found *f)
{
	int64_t *h = rk_arena_get(t->arena, (size_t)f->count + 1, sizeof *h);
	int32_t n = 0;

	if (f->count > 0)
		qsort(f->at, f->count, sizeof *f->at, by_name);
	for (uint32_t i = 0; h != NULL && i < f->count; i++)
		if (i == 0 || f->at[i] != f->at[i - 1])
			h[n++] = coord_topic_hash(f->at[i]);
	return coord_topics_hash(h, n);
}

int64_t
coord_turn_hash(struct coord_turn *t, const coord_consumer_says *const *says, int32_t count, int64_t *partitions)
{
	struct found f = { 0 };
	int64_t hash;

	for (int32_t i = 0; i < count; i++)
		for (int32_t k = 0; k < says[i]->subscribed_topic_names.len; k++)
			find(t, &f, says[i]->subscribed_topic_names.at[k]);
	hash = hash_found(t, &f); /* they are sorted now */
	*partitions = 0;
	for (uint32_t i = 0; i < f.count; i++)
		if (i == 0 || f.at[i] != f.at[i - 1])
			*partitions += f.at[i]->partitions;
	return hash;
}

static int64_t
hash_of(struct coord_turn *t)
{
	struct found f = { 0 };

	f.at = rk_arena_get(t->arena, (size_t)t->topics + 1, sizeof *f.at);
	for (int32_t i = 0; f.at != NULL && i < t->topics; i++) {
		f.at[f.count] = core_topic_of(t->group->home->core, t->topic[i].id);
		rk_assert(f.at[f.count] != NULL); /* the table was made in this turn */
		f.count++;
	}
	return hash_found(t, &f);
}

/* --- what one is subscribed to: its names, and what its regular expression has matched */
static int32_t
matched(const struct coord_turn *t, struct rk_str pattern, struct rk_str **topic)
{
	const struct coord_pattern *p;

	*topic = NULL;
	if (pattern.len <= 0)
		return 0;
	if (rk_str_eq(pattern, t->pattern)) {
		*topic = t->pattern_topic;
		return t->pattern_topics;
	}
	p = coord_consumer_pattern(t->k, pattern);
	if (p == NULL)
		return 0;
	*topic = p->topic;
	return p->topics;
}

static int
by_number(const void *a, const void *b)
{
	int32_t x = *(const int32_t *)a, y = *(const int32_t *)b;

	return (x > y) - (x < y);
}

/* Whether the group is above a tenant's limits after this turn, if the pattern (may be null) matches so many topics. */
static bool
is_too_large(struct coord_turn *t, struct rk_str pattern, int32_t topics, struct rk_str *why)
{
	struct rk_set patterns = rk_set_make(t->arena, PATTERNS_MAX);
	struct rk_str *ignored;
	int64_t all = 0;

	for (const struct rk_list *l = t->k->members.next;; l = l->next) { /* the list's head stands for the turn's member */
		const struct coord_consumer *m = l == &t->k->members ? NULL : rk_of(l, struct coord_consumer, link);
		const coord_consumer_says *s = m == NULL ? &t->says : m == t->old || m == t->gone ? NULL : says_of(m);
		if (s != NULL && s->subscribed_topic_regex.len > 0)
			rk_set_add(&patterns, s->subscribed_topic_regex, 0);
		if (s != NULL)
			all += names_count(s) + (pattern.len > 0 && rk_str_eq(s->subscribed_topic_regex, pattern) ? topics
			    : matched(t, s->subscribed_topic_regex, &ignored));
		if (m == NULL)
			break;
	}
	return coord_group_too_large(t->group, patterns.count, PATTERNS_MAX, "regular expressions", t->arena, why)
	    || coord_group_too_large(t->group, all, SUBSCRIPTIONS_MAX, "subscriptions (members times their topics)",
		t->arena, why);
}

/* A member that asks for no more than it has is never refused. */
static bool
grows_too_large(struct coord_turn *t, struct rk_str *why)
{
	const coord_consumer_says *was = t->said, *s = &t->says;
	int64_t known = t->k->names.count, fresh = 0;

	for (int32_t i = 0; known + names_count(s) > NAMES_MAX && i < names_count(s); i++)
		fresh += !coord_consumer_named(t->k, s->subscribed_topic_names.at[i]);
	if (fresh > 0 && coord_group_too_large(t->group, known + fresh, NAMES_MAX, "topic names", t->arena, why))
		return true;
	if (was == NULL
	    && coord_group_too_large(t->group, t->k->count + 1, COORD_TENANT_MEMBERS_MAX, "members", t->arena, why))
		return true;
	return (was == NULL || names_count(s) > names_count(was)
	    || !rk_str_eq(s->subscribed_topic_regex, was->subscribed_topic_regex)) && is_too_large(t, RK_STR_NULL, 0, why);
}

struct lookup {
	struct rk_set places; /* of the table's topics, by name */
	bool *wanted;         /* by place; all false between two members */
};

static struct lookup
make_lookup(struct coord_turn *t)
{
	struct lookup x = { rk_set_make(t->arena, t->topics), rk_arena_get(t->arena, (size_t)t->topics + 1, sizeof(bool)) };

	for (int32_t i = 0; i < t->topics; i++)
		rk_set_add(&x.places, core_topic_of(t->group->home->core, t->topic[i].id)->name, 0)->value = (uint32_t)i;
	return x;
}

/* Places in the table, ascending; NULL: the arena is over. */
static int32_t *
places(struct coord_turn *t, struct lookup *x, const coord_consumer_says *s, int32_t *count)
{
	enum { SORT_COST = 32 }; /* of an entry, compared with skipping a topic of the table */
	struct rk_str *more;
	int32_t extra = matched(t, s->subscribed_topic_regex, &more), names = (int32_t)rk_max(names_count(s), 0), n = 0;
	int32_t *at = rk_arena_get(t->arena, (size_t)rk_min(names + extra, t->topics) + 1, sizeof *at);

	*count = 0;
	if (t->arena->over)
		return NULL;
	for (int32_t i = 0; i < names + extra; i++) {
		struct rk_str name = i < names ? s->subscribed_topic_names.at[i] : more[i - names];
		const struct rk_set_entry *e = rk_set_find(&x->places, name, 0);
		if (e != NULL && !x->wanted[e->value]) {
			x->wanted[e->value] = true;
			at[n++] = (int32_t)e->value;
		}
	}
	if (n < t->topics / SORT_COST)
		qsort(at, (size_t)n, sizeof *at, by_number);
	else
		for (int32_t place = 0, i = 0; i < n; place++)
			if (x->wanted[place])
				at[i++] = place;
	for (int32_t i = 0; i < n; i++)
		x->wanted[at[i]] = false;
	*count = n;
	return at;
}

/* Those of the partitions whose topics the member is subscribed to. */
static struct coord_parts
wanted(struct coord_turn *t, struct coord_parts p)
{
	struct coord_parts out = coord_parts_make(p.count, t->arena);
	struct rk_str *more;
	int32_t to, extra = matched(t, t->says.subscribed_topic_regex, &more);
	struct rk_set names = rk_set_make(t->arena, (int64_t)names_count(&t->says) + extra);

	add_names(&names, &t->says);
	for (int32_t i = 0; i < extra; i++)
		rk_set_add(&names, more[i], 0);
	for (int32_t i = 0; out.at != NULL && i < p.count; i = to) {
		const struct core_topic *topic = core_topic_of(t->group->home->core, p.at[i].topic);
		to = coord_parts_run(p, i);
		if (topic == NULL || rk_set_find(&names, topic->name, 0) == NULL)
			continue;
		memcpy(&out.at[out.count], &p.at[i], (size_t)(to - i) * sizeof *p.at);
		out.count += to - i;
	}
	return out;
}

/* --- subscription */
static bool
same_names(const struct coord_turn *t, const coord_consumer_says *a, const coord_consumer_says *b)
{
	int32_t i = 0, count = names_count(a);

	if (count != names_count(b))
		return false;
	while (i < count && rk_str_eq(a->subscribed_topic_names.at[i], b->subscribed_topic_names.at[i]))
		i++;
	/* Our lists are sorted. A record that Kafka wrote may have another order. */
	struct rk_set others = names_of(t, i < count ? b : NULL);
	for (; i < count; i++)
		if (rk_set_find(&others, a->subscribed_topic_names.at[i], 0) == NULL)
			return false;
	return true;
}

/* The topics that it matches, but for those that who asks may not know of. */
static int32_t
match_topics(struct coord_turn *t, struct rk_str text, struct rk_str **topic)
{
	int32_t n = coord_regex_topics(t->group->home->core, t->group->name, t->asker, text, t->arena, topic);

	t->too_complex |= n == COORD_REGEX_TOO_COMPLEX && rk_str_eq(text, t->says.subscribed_topic_regex);
	return n;
}

/* The member's regular expression is matched now, unless the group knows its topics. */
static void
match(struct coord_turn *t)
{
	struct rk_str text = t->says.subscribed_topic_regex;
	int64_t wall = rk_wall(t->group->home->all->env);

	if (text.len <= 0 || coord_consumer_pattern(t->k, text) != NULL)
		return;
	int32_t n = match_topics(t, text, &t->pattern_topic);
	if (n < 0 || is_too_large(t, text, n, NULL) || !has_room(t, coord_pattern_bytes(text, t->pattern_topic, n)))
		return; /* the next heartbeat tries again */
	t->pattern = rk_arena_str(t->arena, text);
	t->pattern_topics = n;
	coord_turn_put(t, coord_consumer_pattern_record(t->group, text, t->pattern_topic, t->pattern_topics, wall, t->arena));
}

/* One that nobody is subscribed by any more is forgotten. */
static void
forget_pattern(struct coord_turn *t, const struct coord_consumer *m)
{
	const struct coord_pattern *p = m == NULL || !m->known || m->says.subscribed_topic_regex.len <= 0 ? NULL
	    : coord_consumer_pattern(t->k, m->says.subscribed_topic_regex);

	if (p != NULL && !lives(t, p))
		coord_turn_put(t, coord_consumer_pattern_record(t->group, p->text, NULL, -1, 0, t->arena));
}

/* Whether the member names another assignor than before, or names one when it joins. */
static bool
changes_assignor(const struct coord_turn *t)
{
	return t->said != NULL ? !rk_str_eq(t->said->server_assignor, t->says.server_assignor)
	    : t->says.server_assignor.len >= 0;
}

void
coord_turn_subscribe(struct coord_turn *t)
{
	static const coord_consumer_says nothing = { .subscribed_topic_regex = { "", 0 } };
	const coord_consumer_says *old = t->said != NULL ? t->said : &nothing;
	struct kp_pair now = coord_consumer_member_record(t->group, t->id, &t->says, t->arena);
	struct kp_pair was = { RK_STR_NULL, RK_STR_NULL };
	struct rk_str *ignored;

	rk_assert(t->id.len >= 0);
	if (t->said != NULL)
		was = coord_consumer_member_record(t->group, t->id, old, t->arena);
	if (t->said == NULL || !rk_str_eq(now.value, was.value)) {
		coord_turn_put(t, now);
		t->changed |= !same_names(t, old, &t->says);
	}
	if (changes_assignor(t))
		t->bump |= !rk_str_eq(coord_consumer_assignor(t, t->k), coord_consumer_assignor(NULL, t->k));
	match(t);
	if (!rk_str_eq(old->subscribed_topic_regex, t->says.subscribed_topic_regex)) {
		forget_pattern(t, t->old != NULL ? t->old : t->gone);
		t->changed |= matched(t, old->subscribed_topic_regex, &ignored) > 0;
	} else if (t->pattern.len < 0) {
		return;
	}
	t->changed |= matched(t, t->says.subscribed_topic_regex, &ignored) > 0;
}

void
coord_turn_leave(struct coord_turn *t, struct coord_consumer *m)
{
	struct kp_pair r[3];

	rk_assert(m->group == t->group);
	t->gone = m;
	for (int i = 0, n = coord_consumer_tombstones(t->group, m->id, r, t->arena); i < n; i++)
		coord_turn_put(t, r[i]);
	forget_pattern(t, m);
}

void
coord_turn_refresh(struct coord_turn *t)
{
	struct core *c = t->group->home->core;
	int64_t now = rk_now(core_env(c)), most = core_settings(c)->group_consumer_regex_refresh_interval_ms;
	int64_t until_ns = 0;

	rk_list_each(&t->k->patterns, l) {
		struct coord_pattern *p = rk_of(l, struct coord_pattern, link);
		struct rk_str *topic;
		int32_t n, i = 0;
		if (now - p->ms < (p->seen == core_topics_changed(c) ? most : REFRESH_MS) || t->pattern.len >= 0 || !lives(t, p))
			continue;
		if (until_ns == 0)
			until_ns = rk_now_ns(core_env(c)) + REFRESH_NS;
		else if (rk_now_ns(core_env(c)) > until_ns)
			break; /* the next heartbeat goes on */
		n = match_topics(t, p->text, &topic);
		while (n == p->topics && i < n && rk_str_eq(topic[i], p->topic[i]))
			i++;
		if (n == p->topics && i == n) {
			p->seen = core_topics_changed(c);
			p->ms = now;
		}
		if (n < 0 || (n == p->topics && i == n) || (n > p->topics && is_too_large(t, p->text, n, NULL))
		    || !has_room(t, coord_pattern_bytes(p->text, topic, n) - p->bytes))
			continue;
		t->pattern = p->text; /* one a turn: the next member's heartbeat brings the next */
		t->pattern_topic = topic;
		t->pattern_topics = n;
		t->bump = true;
		coord_turn_put(t, coord_consumer_pattern_record(t->group, p->text, topic, n, rk_wall(core_env(c)), t->arena));
	}
}

/* --- the group's epoch */
void
coord_turn_epoch(struct coord_turn *t)
{
	struct core *c = t->group->home->core;
	int64_t hash = t->k->hash;
	bool rise = t->changed || t->bump;

	if (rise || t->k->seen != core_hashes_changed(c) || t->gone != NULL) {
		make_table(t);
		hash = hash_of(t);
		rise |= hash != t->k->hash;
	}
	if (!rise)
		return;
	t->epoch += t->epoch < INT32_MAX;
	coord_turn_put(t, coord_consumer_epoch_record(t->group, t->epoch, hash, t->arena));
}

/* --- the target */
/* The assignor that most members ask for; nobody asks: the first that is configured. */
struct rk_str
coord_consumer_assignor(const struct coord_turn *t, const struct coord_consumers *k)
{
	struct conf_list l = k->group->home->all->conf->group_consumer_assignors;
	struct rk_str best = RK_STR_NULL;
	int32_t most = -1;

	for (uint32_t i = 0; i < l.count; i++) {
		struct rk_str name = rk_str_of(l.at[i]);
		if (coord_assignor_named(name) == NULL)
			continue; /* another's plugin */
		int32_t n = t != NULL && t->id.len >= 0 && rk_str_eq(t->says.server_assignor, name);
		rk_list_each(&k->members, m) {
			const struct coord_consumer *x = rk_of(m, struct coord_consumer, link);
			n += x->known && (t == NULL || (x != t->old && x != t->gone)) && rk_str_eq(x->says.server_assignor, name);
		}
		if (n > most) {
			most = n;
			best = name;
		}
	}
	if (best.len < 0)
		best = rk_lit("uniform");
	return best;
}

static int32_t
fill_members(struct coord_turn *t, struct coord_assign_member *m, struct coord_consumer **who)
{
	const coord_consumer_says *last = NULL;
	struct lookup lookup = make_lookup(t);
	int32_t n = 0;

	rk_list_each(&t->k->members, l) {
		struct coord_consumer *x = rk_of(l, struct coord_consumer, link);
		const coord_consumer_says *s = x == t->old ? &t->says : &x->says;
		if (x == t->gone || !x->known)
			continue;
		who[n] = x;
		m[n] = (struct coord_assign_member){ .id = x->id, .instance = s->instance_id, .has = x->target };
		if (last != NULL && same_names(t, last, s) && rk_str_eq(last->subscribed_topic_regex, s->subscribed_topic_regex)) {
			m[n].topic = m[n - 1].topic;
			m[n].topics = m[n - 1].topics;
		} else {
			m[n].topic = places(t, &lookup, s, &m[n].topics);
		}
		last = s;
		n++;
	}
	if (t->id.len >= 0 && t->old == NULL) { /* it comes new, or in the place of another */
		who[n] = NULL;
		m[n] = (struct coord_assign_member){ .id = t->id, .instance = t->says.instance_id, .has = t->target };
		m[n].topic = places(t, &lookup, &t->says, &m[n].topics);
		n++;
	}
	return n;
}

void
coord_turn_target(struct coord_turn *t)
{
	struct rk_env *env = t->group->home->all->env;
	int32_t members, most = t->k->count + 1;

	if (t->epoch <= t->k->target_epoch || coord_group_is_postponed(t->group)
	    || rk_now(env) - t->k->target_ms < coord_group_times(t->group->home->all, t->group->name).assignment_ms)
		return;
	struct coord_assign_member *m = rk_arena_get(t->arena, (size_t)most, sizeof *m);
	struct coord_consumer **who = rk_arena_get(t->arena, (size_t)most, sizeof(struct coord_consumer *));
	coord_assignor *assign = coord_assignor_named(coord_consumer_assignor(t, t->k));
	make_table(t);
	if (m == NULL || who == NULL || assign == NULL)
		return;
	members = fill_members(t, m, who);
	rk_assert(members <= most);
	if (t->arena->over || !assign(t->topic, t->topics, m, members, t->arena))
		return;
	int64_t added = 0;
	for (int32_t i = 0; i < members; i++)
		added += m[i].gets.count - m[i].has.count;
	if (!has_room(t, added * COORD_ASSIGNED_BYTES)) {
		coord_group_postpone(t->group);
		return;
	}
	for (int32_t i = 0; i < members; i++) {
		if (!coord_parts_eq(m[i].has, m[i].gets))
			coord_turn_put(t, coord_consumer_target_record(t->group, m[i].id, &m[i].gets, t->arena));
		if (t->id.len >= 0 && who[i] == t->old)
			t->target = m[i].gets;
	}
	t->target_epoch = t->epoch;
	coord_turn_put(t, coord_consumer_target_epoch_record(t->group, t->epoch, rk_wall(env), t->arena));
}

/* --- reconciliation */
static bool
still_has(const struct coord_parts *owned, struct coord_parts leaves, struct rk_arena *a)
{
	return leaves.count > 0 && (owned == NULL || coord_parts_both(leaves, *owned, a).count > 0);
}

static void
set_epoch(struct coord_consumer_at *at, int32_t epoch)
{
	at->previous = at->epoch;
	at->epoch = epoch;
}

/* The step towards the target. */
static void
step(struct coord_turn *t, const struct coord_parts *owned)
{
	struct coord_consumer_at *at = &t->at;
	struct coord_parts target = wanted(t, t->target);
	struct coord_parts keeps = coord_parts_both(at->has, target, t->arena);
	struct coord_parts leaves = coord_parts_less(at->has, target, t->arena);
	struct coord_parts comes = coord_parts_less(target, keeps, t->arena), fresh = { comes.at, 0 };
	bool others = false;

	at->leaves = (struct coord_parts){ NULL, 0 };
	if (still_has(owned, leaves, t->arena)) {
		at->has = keeps;
		at->leaves = leaves;
		at->state = COORD_CONSUMER_UNREVOKED;
		set_epoch(at, at->epoch);
		return;
	}
	for (int32_t i = 0; i < comes.count; i++) {
		struct coord_consumer *o = coord_consumer_owner(t->k, comes.at[i].topic, comes.at[i].index);
		if (o != NULL && o != t->gone) {
			others = true;
			continue;
		}
		fresh.at[fresh.count] = comes.at[i];
		fresh.at[fresh.count++].epoch = t->target_epoch;
	}
	at->has = coord_parts_sum(keeps, fresh, t->arena);
	at->state = others ? COORD_CONSUMER_UNRELEASED : COORD_CONSUMER_STABLE;
	set_epoch(at, t->target_epoch);
	rk_assert(fresh.count <= comes.count);
}

/* Its subscription is another: what it does not want any more it gives back at once, without a new target. */
static void
shed(struct coord_turn *t, const struct coord_parts *owned)
{
	struct coord_consumer_at *at = &t->at;
	struct coord_parts keeps = wanted(t, at->has);

	if (keeps.count == at->has.count)
		return;
	struct coord_parts leaves = coord_parts_less(at->has, keeps, t->arena);
	at->has = keeps;
	if (still_has(owned, leaves, t->arena)) {
		at->leaves = coord_parts_sum(at->leaves, leaves, t->arena);
		at->state = COORD_CONSUMER_UNREVOKED;
	}
	set_epoch(at, at->epoch);
}

void
coord_turn_reconcile(struct coord_turn *t, const struct coord_parts *owned)
{
	const struct coord_consumer_at *was = &t->was;
	bool waits = t->at.state == COORD_CONSUMER_UNREVOKED && still_has(owned, t->at.leaves, t->arena);

	rk_assert(t->id.len >= 0);
	if (waits || (t->at.state == COORD_CONSUMER_STABLE && t->at.epoch == t->target_epoch)) {
		if (t->changed)
			shed(t, owned);
	} else {
		step(t, owned);
	}
	if (!t->placed || was->epoch != t->at.epoch || was->previous != t->at.previous || was->state != t->at.state
	    || !coord_parts_same(was->has, t->at.has) || !coord_parts_same(was->leaves, t->at.leaves))
		coord_turn_put(t, coord_consumer_at_record(t->group, t->id, &t->at, t->arena));
}

/* Topics were looked at as they are. */
void
coord_turn_seen(struct coord_turn *t)
{
	if (t->topic != NULL)
		t->k->seen = core_hashes_changed(t->group->home->core);
}

/* The log line of a turn that removes members or raises the group's epoch; otherwise NULL. */
static struct coord_event *
rebalance_event(const struct coord_turn *t)
{
	struct coord_cause c = { .kind = COORD_TOPICS_CHANGED };
	bool joins = t->id.len >= 0 && t->old == NULL;

	if (t->removal != NULL)
		return coord_rebalance_event(t->group, "Consumer", t->epoch, t->k->count - t->removal->others - 1, t->removal);
	if (t->epoch == t->k->epoch)
		return NULL;
	if (joins || t->changed || (t->id.len >= 0 && changes_assignor(t)))
		c = (struct coord_cause){ !joins ? COORD_MEMBER_CHANGED : t->gone != NULL ? COORD_MEMBER_REPLACED
			: COORD_MEMBER_JOINED, t->id, t->says.instance_id, t->says.client_id, .host = t->says.client_host };
	return coord_rebalance_event(t->group, "Consumer", t->epoch, t->k->count + (joins && t->gone == NULL), &c);
}

enum rk_err
coord_turn_write(struct coord_turn *t, struct coord_write *w)
{
	struct core *c = t->group->home->core;
	struct coord_pattern *p;

	if (t->arena->over)
		return RK_UNKNOWN_SERVER_ERROR;
	struct coord_shard *shard = t->group->home->shard;
	struct coord_event *event = rebalance_event(t);
	enum rk_err err = coord_shard_write(shard, t->record, t->records, -1, -1, w);
	coord_event_written(shard, event, err);
	if (err != RK_OK || t->downgrades) /* the group as it was is gone */
		return err;
	coord_turn_seen(t);
	if (t->pattern.len >= 0 && (p = coord_consumer_pattern(t->k, t->pattern)) != NULL)
		p->seen = core_topics_changed(c);
	return RK_OK;
}
