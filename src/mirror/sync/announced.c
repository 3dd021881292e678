/* announced.c - keeps a fail-back, or an undone stop, within the loss that its command has announced.
 *
 * One round sets mirror.read.only on the local topic. A later one has every leader confirm that config before it reads
 * their end offsets. As in read_only.c, these ends are final, except for transaction markers. */
#include "protocol/gen/describe_mirrors.h"
#include "src/mirror/sync/round.h"

enum { PER_REQUEST = 2000 };

static void
on_described(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_mirrors_res *res = response;
	struct sync_topic *t;

	(void)arg, (void)request;
	SYNC_EACH(name, res->read_only_topics)
		if ((t = mirror_sync_local_topic(r, *name)) != NULL)
			t->leaders_answered++;
}

static void
ask_leaders(struct sync_round *r, struct sync_topic *t, struct rk_set *asked)
{
	static const struct sync_api api = { KP_DESCRIBE_MIRRORS, 0, -1, 2, false, on_described };

	for (int32_t i = 0; i < t->local_partitions; i++) {
		struct sync_leadership p = mirror_sync_leadership(r, t->id, i);
		t->confirmed_epochs += p.epoch;
		if (rk_set_seen(asked, t->name, p.leader))
			continue;
		t->leaders_asked++;
		if (p.leader < 0)
			continue;
		struct kp_describe_mirrors_req *q = mirror_sync_batch(r, SYNC_LOCAL, p.leader, &api, 1, PER_REQUEST);
		q->mirror = rk_str_of(r->mirror->name);
		q->include_read_only = true;
		q->topics.len = (int32_t)rk_max(q->topics.len, 0);
		*SYNC_ADD(r, q->topics) = t->name;
	}
}

void
mirror_sync_confirm_read_only(struct sync_round *r)
{
	const struct kp_sync_mirror_req *q = mirror_sync_request_of(r);

	if (r->mode != KP_SYNC_FAIL_BACK)
		return;
	SYNC_EACH(a, q->announced) {
		const struct core_topic *local = core_topic_of(r->node->core, a->topic_id);
		struct sync_topic *t = local == NULL ? NULL : mirror_sync_local_topic(r, local->name);
		if (t != NULL) {
			t->announced = a->records;
			t->announced_older = a->older_records;
		}
	}
	struct rk_set asked = rk_set_make(&r->arena, r->topic_index.len);
	SYNC_TOPICS(t, r) {
		const struct core_topic *local = core_topic_of(r->node->core, t->id);
		if (t->reported && local != NULL && local->conf->mirror_read_only && !meta_mirror_read_only(t->state.state))
			ask_leaders(r, t, &asked);
	}
}

/* The ends came from the leaders that confirmed the config only if no leader epoch has changed. */
static bool
is_count_final(struct sync_round *r, const struct sync_topic *t)
{
	int64_t epochs = 0;

	for (int32_t i = 0; i < t->local_partitions; i++)
		epochs += mirror_sync_leadership(r, t->id, i).epoch;
	return t->leaders_asked > 0 && t->leaders_answered == t->leaders_asked && epochs == t->confirmed_epochs;
}

bool
mirror_sync_within_announced(struct sync_round *r, struct sync_topic *t, const struct conf_topic *local)
{
	if (!local->mirror_read_only)
		t->update.operation = KP_UPDATE_READ_ONLY;
	else if (!is_count_final(r, t))
		return false;
	else if (t->records > t->announced || t->older_records > t->announced_older)
		mirror_sync_refuse(r, t, mirror_sync_print(r, "The topic would now drop %" PRId64 " records and %" PRId64 " older "
		    "records, but the plan announced %" PRId64 " and %" PRId64 ". Nothing was dropped, and the topic is read-only. "
		    "Read the records if you need them; transaction markers count too. Then use --start %s in this cluster.",
		    t->records, t->older_records, t->announced, t->announced_older, t->undoes ? "--undo-stop" : "--fail-back"));
	else
		t->update.needs_read_only = true;
	return t->update.needs_read_only;
}
