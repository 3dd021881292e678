/* mi_group.c - a group that commits offsets at the active site, and reads them at both. See mirror.h.
 *
 * The group has no members, so only the stop protects its commits from a late sync. Its offsets never decrease at a
 * site. Each commit carries the site's label as metadata, which tells a synced offset from the site's own. */
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/offset_fetch.h"
#include "tests/sim/mirror/mirror.h"

#define GROUP "app"
enum { GROUP_KEY = 0, UNREAD = -2 };

static void act(void *arg, bool lost);

static void
again(struct mi_site *s)
{
	cl_after(s->cl, 1 + sim_below(mi.sim, mi.verifying ? 50 * MS : 800 * MS), act, s);
}

void
mi_find_coordinator(struct cl_client *c, const char *key, int8_t type, cl_done *done, void *arg)
{
	struct kp_find_coordinator_req q = { .key = rk_str_of(key), .key_type = type };

	cl_ask(c, cl_some_broker(c->cl), KP_FIND_COORDINATOR, 3, &q, MI_TIMEOUT, done, arg);
}

int32_t
mi_coordinator_in(const void *res)
{
	const struct kp_find_coordinator_res *r = res;

	return r != NULL && r->error_code == 0 ? r->node_id - 1 : -1;
}

static void
found(struct cl_ask *a, const void *res)
{
	struct mi_site *s = a->arg;

	s->group_coordinator = mi_coordinator_in(res);
	again(s);
}

static bool
is_unsure(const struct mi_log *l, int64_t offset)
{
	uint32_t unused;

	return sim_known_find(&l->offset.unsure, (uint64_t)offset, &unused);
}

static void
committed(struct cl_ask *a, const void *res)
{
	struct mi_log *l = a->arg;
	struct mi_site *s = l->site;
	const struct kp_offset_commit_res *r = res;

	s->committing = false;
	if (r != NULL && r->topics.at[0].partitions.at[0].error_code == 0 && a->op == s->era) {
		l->offset.acked = l->offset.floor = a->number;
		l->offset.own = true;
		mi.covered[MI_COMMIT] += s->era > 0;
		if (cl_say_all)
			cl_tell(s->cl, "%s: the group has committed %" PRId64 " at node %d", l->name, a->number, a->node + 1);
	} else {
		if (!is_unsure(l, a->number))
			sim_known_add(&l->offset.unsure, (uint64_t)a->number, 0);
		s->group_coordinator = -1;
	}
	again(s);
}

static void
commit(struct mi_log *l)
{
	struct mi_site *s = l->site;
	const struct mi_batch *last = l->path[l->count - 1];
	struct kp_offset_commit_req q;
	struct kp_offset_commit_req_topics_partitions p = { l->part->index, last->end,
		last->held[s->index] ? kp_batch_epoch(last->bytes) : -1, rk_str_of(s->cl->label) };
	struct kp_offset_commit_req_topics t = { .name = rk_str_of(l->part->topic->name), .partitions = { &p, 1 } };

	kp_defaults(&kp_offset_commit_req_d, &q);
	q.group_id = rk_lit(GROUP);
	q.topics.at = &t;
	q.topics.len = 1;
	l->offset.sent = rk_max(l->offset.sent, last->end);
	s->committing = true;
	struct cl_ask *a = cl_ask(&s->group, s->group_coordinator, KP_OFFSET_COMMIT, 8, &q, MI_TIMEOUT, committed, l);
	a->number = last->end;
	a->op = s->era;
}

static void
check_offset(struct mi_log *l, const struct kp_offset_fetch_res_topics_partitions *p, int64_t floor)
{
	struct kp_partition_record record;
	int64_t offset = p->committed_offset;
	bool synced = offset >= 0 && !rk_str_is(p->metadata, l->site->cl->label);

	if (cl_say_all)
		cl_tell(l->site->cl, "%s: the group has offset %" PRId64 "%s", l->name, offset, synced ? ", synced" : "");
	if (offset > rk_max(rk_max(l->offset.sent, l->peer->offset.sent), l->part->deleted))
		mi_fail(l, "the group's offset %" PRId64 " is beyond every commit at the source", offset);
	if (offset > l->highest)
		mi_fail(l, "the group's offset %" PRId64 " is beyond the end %" PRId64, offset, l->highest);
	if (cl_partition_record(l->site->cl, l->part, &record) && p->committed_leader_epoch > record.leader_epoch)
		mi_fail(l, "the group's offset has leader epoch %d, above the partition's %d", p->committed_leader_epoch,
		    record.leader_epoch);
	if (synced && !mi_is_mirrored(l->topic))
		mi_fail(l, "an offset was synced to a topic that is not mirrored");
	mi.covered[MI_OFFSET] += synced;
	l->offset.read = offset;
	if (synced && l->site->mirrors)
		l->offset.synced = offset;
	if (l->site->mirrors || l->site->stopping)
		return;
	if (synced && l->offset.own)
		mi_fail(l, "a sync has replaced the group's commit of %" PRId64 " with %" PRId64 " after the stop",
		    l->offset.acked, offset);
	if (offset < floor && !is_unsure(l, offset) && !(synced && is_unsure(l->peer, offset)))
		mi_fail(l, "the group is rewound from offset %" PRId64 " to %" PRId64, floor, offset);
}

static void
fetched(struct cl_ask *a, const void *res)
{
	struct mi_log *l = a->arg;
	const struct kp_offset_fetch_res *r = res;

	if (r == NULL || r->error_code != 0 || r->topics.at[0].partitions.at[0].error_code != 0)
		l->site->group_coordinator = -1;
	else if (a->op == l->site->era && a->number == l->offset.floor)
		check_offset(l, &r->topics.at[0].partitions.at[0], a->number);
	again(l->site);
}

static void
fetch(struct mi_log *l)
{
	struct mi_site *s = l->site;
	struct kp_offset_fetch_req q;
	struct kp_offset_fetch_req_topics t = { .name = rk_str_of(l->part->topic->name),
		.partition_indexes = { &l->part->index, 1 } };

	kp_defaults(&kp_offset_fetch_req_d, &q);
	q.group_id = rk_lit(GROUP);
	q.topics.at = &t;
	q.topics.len = 1;
	struct cl_ask *a = cl_ask(&s->group, s->group_coordinator, KP_OFFSET_FETCH, 7, &q, MI_TIMEOUT, fetched, l);
	a->number = l->offset.floor;
	a->op = s->era;
}

/* Like a consumer, the group reads its offset at a new site before it commits there. */
static void
act(void *arg, bool lost)
{
	struct mi_site *s = arg;

	if (lost)
		return;
	struct mi_log *l = mi_some_log(s);
	if (l == NULL)
		again(s);
	else if (s->group_coordinator < 0)
		mi_find_coordinator(&s->group, GROUP, GROUP_KEY, found, s);
	else if (s->active && !s->mirrors && !s->stopping && l->offset.read != UNREAD && l->count > 0 && mi_percent(60))
		commit(l);
	else
		fetch(l);
}

void
mi_group_start(struct mi_site *s)
{
	cl_client_init(s->cl, &s->group, CL_CLIENT_PLACE + 6);
	again(s);
}

/* An emergency stop keeps what was synced. After an unclean election, the source's own commits may be lower. */
static int64_t
synced_floor(const struct mi_log *l)
{
	int64_t floor = l->offset.synced > 0 ? l->offset.synced : -1;

	return l->peer->unclean && l->peer->cut_epoch >= 0 ? rk_min(floor, l->peer->lowest_cut) : floor;
}

void
mi_group_move(struct mi_site *to, bool planned)
{
	mi_each_log(l, to) {
		if (!mi_is_mirrored(l->topic))
			continue;
		int64_t shared_end = rk_min(mi_end(l), mi_end(l->peer)); /* the source may have written markers since */
		l->offset.floor = planned ? rk_min(l->peer->offset.acked, shared_end) : synced_floor(l);
		l->offset.synced = 0;
		l->offset.acked = -1; /* the source's offset has replaced any commit from before this stop */
		l->offset.read = UNREAD;
		l->offset.own = false;
	}
}

bool
mi_offsets_settled(struct mi_site *s)
{
	mi_each_log(l, s) {
		int64_t wanted = rk_min(l->peer->offset.read, l->high), has = l->offset.read;
		if (l->part->index >= l->part->topic->parts)
			continue;
		if (has == UNREAD)
			return mi_waiting("%s: the group's offset cannot be read", l->name);
		if (s->mirrors && mi_is_mirrored(l->topic) && wanted >= 0 && has != wanted && has != l->peer->offset.read
		    && (has < wanted || has > l->part->deleted))
			return mi_waiting("%s: the group has offset %" PRId64 ", but %" PRId64 " at the source", l->name, has, wanted);
	}
	return true;
}
