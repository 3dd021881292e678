/* subscribed.c - see subscribed.h. */
#include "src/coord/group/subscribed.h"
#include "protocol/gen/consumer_protocol.h"
#include "src/coord/consumer/group_consumer.h"
#include "src/coord/streams/group_streams.h"

enum { ARENA_MAX = 64 << 20, EXPECTED_TOPICS = 1024 };

void
coord_subscribed_begin(struct coord_subscribed *s, const struct coord_group *g)
{
	*s = (struct coord_subscribed){ .group = g };
	rk_arena_init(&s->arena, ARENA_MAX);
}

void
coord_subscribed_end(struct coord_subscribed *s)
{
	rk_arena_free(&s->arena);
}

/* Decodes a subscription or an assignment, which begins with its version. */
static bool
read_versioned(const struct kp_desc *d, struct rk_str b, struct rk_arena *a, void *to)
{
	int16_t version = b.len < 2 ? -1 : (int16_t)rk_get16(b.at);

	kp_defaults(d, to);
	return version >= 0 && kp_read(d, (int16_t)rk_min(version, 3), b.at + 2, (size_t)b.len - 2, a, to, NULL) == RK_OK;
}

/* Adds what the member sent for the group's protocol; while the group has none, for any protocol. */
static void
read_member(struct coord_subscribed *s, const struct rk_list *link)
{
	const struct coord_group_member *m = rk_of(link, struct coord_group_member, link);
	struct kp_consumer_protocol_subscription v;
	struct rk_arena decoded;

	rk_arena_init(&decoded, ARENA_MAX);
	for (int32_t i = 0; i < m->protocols && !s->unreadable; i++, rk_arena_reset(&decoded)) {
		if (s->group->protocol.len >= 0 && !rk_str_eq(m->protocol[i].name, s->group->protocol))
			continue;
		s->unreadable = !read_versioned(&kp_consumer_protocol_subscription_d, m->protocol[i].metadata, &decoded, &v);
		for (int32_t k = 0; !s->unreadable && k < v.topics.len; k++)
			rk_set_add(&s->topics, v.topics.at[k], 0); /* the strings are the member's own */
	}
	rk_arena_free(&decoded);
}

static void
read_pattern(struct coord_subscribed *s, const struct rk_list *link)
{
	const struct coord_pattern *p = rk_of(link, struct coord_pattern, link);

	for (int32_t i = 0; p->users > 0 && i < p->topics; i++)
		rk_set_add(&s->topics, p->topic[i], 0);
}

/* Reads on in the list until the topic is found. In doubt it counts as subscribed, which keeps its offsets. */
static bool
search(struct coord_subscribed *s, struct rk_str topic, const struct rk_list *all,
    void (*add)(struct coord_subscribed *, const struct rk_list *))
{
	if (rk_list_empty(all))
		return false;
	if (s->last == NULL) {
		s->last = all;
		s->topics = rk_set_make(&s->arena, EXPECTED_TOPICS);
	}
	while (!s->unreadable && !s->arena.over && rk_set_find(&s->topics, topic, 0) == NULL) {
		if (s->last->next == all)
			return false;
		s->last = s->last->next;
		add(s, s->last);
	}
	return true;
}

/* Members that are not consumers count as subscribed to everything. */
bool
coord_subscribed_classic(struct coord_subscribed *s, struct rk_str topic)
{
	const struct coord_group *g = s->group;

	return g->count > 0 && (!rk_str_is(g->protocol_type, "consumer") || search(s, topic, &g->members, read_member));
}

bool
coord_subscribed_consumer(struct coord_subscribed *s, struct rk_str topic)
{
	const struct coord_consumers *k = s->group->consumers;

	return k != NULL && k->count > 0 && (coord_consumer_named(k, topic) || search(s, topic, &k->patterns, read_pattern));
}

bool
coord_subscribed_streams(struct coord_subscribed *s, struct rk_str topic)
{
	return coord_streams_reads(s->group, topic);
}

static bool
owns_unassigned(const struct kp_consumer_protocol_subscription *s, const struct kp_consumer_protocol_assignment *given,
    struct rk_arena *a)
{
	struct rk_set assigned = rk_set_make(a, EXPECTED_TOPICS);

	for (int32_t i = 0; i < given->assigned_partitions.len; i++)
		for (int32_t k = 0; k < given->assigned_partitions.at[i].partitions.len; k++)
			rk_set_add(&assigned, given->assigned_partitions.at[i].topic, given->assigned_partitions.at[i].partitions.at[k]);
	for (int32_t i = 0; i < s->owned_partitions.len; i++)
		for (int32_t k = 0; k < s->owned_partitions.at[i].partitions.len; k++)
			if (rk_set_find(&assigned, s->owned_partitions.at[i].topic, s->owned_partitions.at[i].partitions.at[k]) == NULL)
				return true;
	return false;
}

bool
coord_subscribed_must_revoke(const struct coord_group_member *m)
{
	struct kp_consumer_protocol_subscription s;
	struct kp_consumer_protocol_assignment given;
	struct rk_arena a;

	if (!rk_str_is(m->group->protocol_type, "consumer"))
		return false;
	rk_arena_init(&a, ARENA_MAX);
	bool revokes = read_versioned(&kp_consumer_protocol_subscription_d, coord_group_metadata(m->group, m), &a, &s)
	    && (read_versioned(&kp_consumer_protocol_assignment_d, m->assignment, &a, &given) || m->assignment.len <= 0)
	    && owns_unassigned(&s, &given, &a);
	rk_arena_free(&a);
	return revokes;
}
