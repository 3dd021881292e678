/* mi_expiry.c - the mirror deletes records and offsets when its source does, and not before. See mirror.h.
 *
 * The topic is an extra one, because the model knows no retention. It starts with a retention of 1 ms, which the source
 * lifts before the first record. Its group gets a config, and is then deleted at the source. */
#include "protocol/gen/delete_groups.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/offset_fetch.h"
#include "protocol/mirror.h"
#include "src/node/inside.h"
#include "tests/sim/mirror/mirror.h"

#define NAME "e0"
#define GROUP "replay"
#define GROUP_KEY "share.auto.offset.reset"
enum { TOPIC_RESOURCE = 2, GROUP_RESOURCE = 32 };

/* The source's part is repeated, because the opposite request may arrive late. */
static bool
follows_group(struct mi_site *s, bool exists)
{
	const struct core_topic *source = mi_extra_topic(s->peer, &s->peer->cl->node[cl_some_broker(s->peer->cl)]);
	struct kp_offset_commit_req_topics_partitions p = { 0, 1, -1, rk_lit("") };
	struct kp_offset_commit_req_topics t = { .partitions = { &p, 1 } };
	struct kp_offset_fetch_req_groups g = { .group_id = rk_lit(GROUP), .member_id = RK_STR_NULL, .member_epoch = -1,
		.topics.len = -1 };
	struct kp_offset_commit_req q;

	kp_defaults(&kp_offset_commit_req_d, &q);
	q.group_id = g.group_id;
	q.topics = (typeof(q.topics)){ &t, 1 };
	if (exists && source != NULL) {
		t.topic_id = source->id;
		(void)mi_extra_call(s->peer, g.group_id, KP_OFFSET_COMMIT, &q);
	} else if (!exists) {
		(void)mi_extra_call(s->peer, g.group_id, KP_DELETE_GROUPS, &(struct kp_delete_groups_req){ { &g.group_id, 1 } });
	}
	(void)mi_alter(s, MI_MIRROR, KP_MIRROR_RESUME, NAME);
	const struct kp_offset_fetch_res *r = mi_extra_call(s, g.group_id, KP_OFFSET_FETCH,
	    &(struct kp_offset_fetch_req){ .groups = { &g, 1 } });
	return (r != NULL && r->groups.at->error_code == 0 && r->groups.at->topics.len == exists)
	    || mi_waiting("the offset of group " GROUP " is not %s", exists ? "copied" : "deleted");
}

static bool
has_group_config(const struct mi_site *s)
{
	const struct cl_node *n = &s->cl->node[cl_some_broker(s->cl)];
	struct meta_view v;
	struct rk_str value;
	bool has = false;

	if (mi_extra_topic(s, n) != NULL) {
		meta_view_begin(n->node->image, &v);
		has = meta_config(&v, GROUP_RESOURCE, rk_lit(GROUP), rk_lit(GROUP_KEY), &value);
		meta_view_end(&v);
	}
	return has || mi_waiting("the config of group " GROUP " is not copied");
}

void
mi_expiry(struct mi_site *s)
{
	mi.extra = NAME;
	mi_await(mi_extra_create(s->peer, "retention.ms", "1"));
	mi_await(mi_alter(s, MI_MIRROR, KP_MIRROR_START, NAME));
	mi_await(mi_extra_has_retention(s, 1));
	mi_await(mi_extra_configure(s->peer, TOPIC_RESOURCE, NAME, "retention.ms", "-1"));
	mi_await(mi_extra_has_retention(s->peer, -1));
	mi_await(mi_extra_produce(s->peer));
	mi_await(mi_extra_has_record(s));
	if (mi_percent(50))
		(void)mi_alter(s, MI_MIRROR, KP_MIRROR_PAUSE, NAME);
	mi_faults_for(sim_below(mi.sim, 5 * SECOND));
	mi_await(mi_extra_configure(s->peer, GROUP_RESOURCE, GROUP, GROUP_KEY, "earliest"));
	mi_sleep(2 * SECOND);
	mi_await(follows_group(s, true) && has_group_config(s));
	mi_faults_for(sim_below(mi.sim, 3 * SECOND));
	mi_await(follows_group(s, false));
	mi_await(mi_extra_has_record(s));
	mi.covered[MI_EXPIRY]++;
}
