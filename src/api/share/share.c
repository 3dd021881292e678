/* share.c - what ShareFetch and ShareAcknowledge do alike: see share.h. */
#include "src/api/share/share.h"
#include "src/api/may.h"

enum { MEMBER_MAX = 36 };

static bool
sound_member(struct rk_str id)
{
	uint16_t unit[2];
	int32_t units = 0;

	for (int32_t at = 0; at < id.len && units <= MEMBER_MAX;)
		units += rk_utf16_next(id, &at, unit);
	return units > 0 && units <= MEMBER_MAX && id.len <= 3 * MEMBER_MAX;
}

enum rk_err
api_share_admit(struct api_call *c, struct rk_str group, struct rk_str member)
{
	if (c->shared->queues == NULL || core_share_version(c->shared->core) < 1)
		return RK_UNSUPPORTED_VERSION;
	if (group.len < 0)
		return RK_INVALID_REQUEST;
	if (!api_may(c, group))
		return RK_GROUP_AUTHORIZATION_FAILED;
	return sound_member(member) ? RK_OK : RK_INVALID_REQUEST;
}

bool
api_share_room(struct api_share *s, int64_t parts)
{
	rk_assert(s->part == NULL && parts >= 0);
	s->part = rk_arena_raw(&s->call->arena, ((size_t)parts + 1) * sizeof *s->part);
	s->visit = core_visit(s->call->shared->core);
	s->cap = s->part == NULL ? 0 : (int32_t)parts;
	return s->part != NULL;
}

struct api_share_part *
api_share_add(struct api_share *s, struct rk_uuid topic, int32_t partition)
{
	struct api_share_part *p = &s->part[s->parts];

	rk_assert(s->parts < s->cap);
	*p = (struct api_share_part){ .topic = topic, .partition = partition, .place = s->parts++, .ack_why = RK_STR_NULL,
		.share = s };
	rk_list_init(&p->acker.link);
	return p;
}

bool
api_share_may(struct api_share *s, struct rk_uuid topic)
{
	const struct core_topic *t = api_free(s->call) ? NULL : core_topic_of(s->call->shared->core, topic);

	if (t == NULL)
		return true;
	if (!rk_uuid_eq(s->asked, topic)) {
		s->asked = topic;
		s->allowed = api_may_do(s->call, ACCESS_READ, ACCESS_TOPIC, t->name);
	}
	return s->allowed;
}

/* --- acknowledgements */
static bool
sound_acks(const struct coord_ack *ack, int32_t count, int8_t most)
{
	int64_t before = -1;

	for (const struct coord_ack *a = ack; a < ack + count; a++) {
		if (a->first > a->last || a->first < before || a->types <= 0
		    || (a->types > 1 && (uint64_t)a->last - (uint64_t)a->first != (uint64_t)a->types - 1))
			return false;
		for (int32_t i = 0; i < a->types; i++)
			if (a->type[i] < 0 || a->type[i] > most)
				return false;
		before = a->last;
	}
	return true;
}

static void
written(struct coord_acker *a, enum rk_err err)
{
	struct api_share_part *p = rk_of(a, struct api_share_part, acker);

	rk_assert(p->share->waits > 0 && p->ack_err == RK_OK);
	p->ack_err = err;
	if (--p->share->waits == 0)
		p->share->acked(p->share);
}

void
api_share_note(struct api_share *s, struct rk_uuid topic, int32_t partition, const struct coord_ack *ack, int32_t count,
    bool renews)
{
	struct api_share_part *p = api_share_add(s, topic, partition);
	struct core_partition *at;
	enum rk_err err = core_find(s->call->shared->core, true, topic, RK_STR_NULL, partition, &at);

	if (err == RK_UNKNOWN_TOPIC_ID)
		p->ack_err = err;
	else if (!sound_acks(ack, count, renews ? COORD_RENEW : COORD_REJECT))
		p->ack_err = RK_INVALID_REQUEST;
	else if (!api_share_may(s, topic))
		p->ack_err = RK_TOPIC_AUTHORIZATION_FAILED;
	else if (count > 0 || err == RK_UNKNOWN_TOPIC_OR_PARTITION)
		p->ack_err = err != RK_OK ? err : core_check_leader(at, -1);
	if (at == NULL || count == 0)
		return;
	if (at->visit == s->visit && p->ack_err != RK_TOPIC_AUTHORIZATION_FAILED)
		p->ack_err = s->part[at->visit_at].ack_err = RK_INVALID_REQUEST;
	at->visit = s->visit;
	at->visit_at = (uint32_t)p->place;
	p->at = at;
	p->ack = ack;
	p->acks = count;
}

void
api_share_ack(struct api_share *s, struct coord_session *session)
{
	rk_assert(s->waits == 0);
	for (struct api_share_part *p = s->part; p < s->part + s->parts; p++) {
		if (p->at == NULL || p->ack_err != RK_OK)
			continue;
		p->acker.done = written;
		p->acker.idle = s->idle;
		p->ack_err = coord_session_ack(session, p->at, p->ack, p->acks, &p->acker, &p->ack_why);
		s->waits += !rk_list_empty(&p->acker.link);
	}
}

void
api_share_unwait(struct api_share *s)
{
	for (int32_t i = 0; i < s->parts && s->waits > 0; i++)
		rk_list_del(&s->part[i].acker.link);
	s->waits = 0;
}

/* --- the answer */
static int
by_partition(const void *x, const void *y)
{
	const struct api_share_part *a = x, *b = y;
	int d = memcmp(a->topic.id, b->topic.id, sizeof a->topic.id);

	if (d == 0)
		d = (a->partition > b->partition) - (a->partition < b->partition);
	return d != 0 ? d : a->place - b->place;
}

/* The first error of a partition's acknowledgements counts; its seat's part is the last. */
static void
merge(struct api_share_part *to, const struct api_share_part *from)
{
	struct api_share_part first = *to;

	*to = *from;
	if (first.ack_err == RK_OK)
		return;
	to->ack_err = first.ack_err;
	to->ack_why = first.ack_why;
}

static bool
elsewhere(const struct api_share_part *p)
{
	return p->err == RK_NOT_LEADER_OR_FOLLOWER || p->ack_err == RK_NOT_LEADER_OR_FOLLOWER;
}

/* KIP-951. These APIs run without a view of the image, so one is taken for it. */
static void
name_leaders(struct api_share *s)
{
	struct api_call *c = s->call;
	struct kp_partition_record r;
	struct api_brokers all;

	meta_view_begin(c->shared->image, &c->view);
	s->leader = api_brokers_of(c, &all) ? rk_arena_get(&c->arena, all.count + 1, sizeof *s->leader) : NULL;
	for (struct api_share_part *p = s->part; s->leader != NULL && p < s->part + s->parts; p++) {
		if (!elsewhere(p))
			continue;
		bool known = meta_partition(&c->view, p->topic, p->partition, &c->arena, &r);
		const struct api_broker *b = known ? api_broker(&all, r.leader) : NULL;
		int32_t i = 0;
		p->leader = known ? r.leader : -1;
		p->leader_epoch = known ? r.leader_epoch : -1;
		while (i < s->leaders && s->leader[i].id != p->leader)
			i++;
		if (i == s->leaders && b != NULL && b->alive && b->reached)
			s->leader[s->leaders++] = *b;
	}
	meta_view_end(&c->view);
}

int32_t
api_share_settle(struct api_share *s)
{
	int32_t n = 0, topics = 0;
	bool others = false;

	rk_assert(s->waits == 0);
	if (s->parts > 1)
		qsort(s->part, (size_t)s->parts, sizeof *s->part, by_partition);
	for (int32_t i = 0; i < s->parts; i++) {
		const struct api_share_part *p = &s->part[i];
		bool topic = n > 0 && rk_uuid_eq(s->part[n - 1].topic, p->topic);
		others |= elsewhere(p);
		topics += !topic;
		if (topic && s->part[n - 1].partition == p->partition)
			merge(&s->part[n - 1], p);
		else if (n++ != i)
			s->part[n - 1] = *p;
	}
	s->parts = n;
	if (others)
		name_leaders(s);
	return topics;
}
