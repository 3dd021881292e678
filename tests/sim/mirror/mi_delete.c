/* mi_delete.c - a stopped topic is deleted, and sometimes created again. See mirror.h.
 *
 * The topic is an extra one without records, so that the mirror could adopt its successor. Its pattern stays started.
 * Until the operator starts it by name, no image of the destination may have another mirror topic of that name. */
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/mirror.h"
#include "src/node/inside.h"
#include "tests/sim/mirror/mirror.h"

#define NAME "r0"
#define PATTERN "r[0-9]"

static struct rk_str
name_at(const struct mi_site *s)
{
	return rk_str_of(s->index == 1 && mi.plan.prefix ? "a." NAME : NAME);
}

/* The ID is zero if the node is down, or does not have the topic. */
static struct meta_mirror_topic
topic_at(const struct mi_site *s, const struct cl_node *n)
{
	struct meta_mirror_topic state = { .state = META_MIRROR_NONE };
	struct meta_topic topic;
	struct meta_view v;

	if (n->state == CL_DOWN || n->node->ended || node_failed(n->node))
		return state;
	meta_view_begin(n->node->image, &v);
	if (meta_topic_named(&v, name_at(s), &topic)) {
		(void)meta_mirror_topic(&v, topic.id, &state);
		state.id = topic.id;
	}
	meta_view_end(&v);
	return state;
}

void
mi_check_deleted(void)
{
	const struct mi_site *s = &mi.site[1];

	for (uint32_t i = 0; i < s->cl->nodes && !rk_uuid_zero(mi.deleted_id) && !mi_failed(); i++) {
		struct meta_mirror_topic t = topic_at(s, &s->cl->node[i]);
		if (t.state != META_MIRROR_NONE && !rk_uuid_eq(t.id, mi.deleted_id) && !rk_uuid_eq(t.id, mi.recopied_id))
			cl_fail(s->cl, "the mirror has taken back " NAME ", which was stopped and deleted");
	}
}

/* t has the previous ID, and gets the new topic. */
static bool
is_mirrored_anew(struct mi_site *s, struct meta_mirror_topic *t)
{
	struct meta_mirror_topic now = topic_at(s, &s->cl->node[cl_some_broker(s->cl)]);

	if (now.state == META_MIRROR_NONE || rk_uuid_eq(now.id, t->id))
		return mi_waiting(NAME " does not become a mirror topic");
	*t = now;
	return true;
}

static bool
create(struct mi_site *s)
{
	struct kp_create_topics_req_topics t = { .name = name_at(s), .num_partitions = 1,
		.replication_factor = s->cl->plan.factor };
	struct kp_create_topics_req q = { .topics = { &t, 1 }, .timeout_ms = 5000 };
	const struct kp_create_topics_res *r = mi_call(s, -1, KP_CREATE_TOPICS, &q);
	enum rk_err err = r == NULL ? RK_REQUEST_TIMED_OUT : rk_err_of_wire(r->topics.at[0].error_code);

	return err == RK_OK || err == RK_TOPIC_ALREADY_EXISTS || mi_waiting(NAME " is not created: %s", rk_err_name(err));
}

/* By ID, so that a late request does not delete the successor. */
static bool
delete(struct mi_site *s, struct rk_uuid id)
{
	struct kp_delete_topics_req_topics t = { .name = RK_STR_NULL, .topic_id = id };
	struct kp_delete_topics_req q = { .topics = { &t, 1 }, .timeout_ms = 5000 };
	const struct kp_delete_topics_res *r = mi_call(s, -1, KP_DELETE_TOPICS, &q);
	enum rk_err err = r == NULL ? RK_REQUEST_TIMED_OUT : rk_err_of_wire(r->responses.at[0].error_code);

	return err == RK_OK || err == RK_UNKNOWN_TOPIC_ID || mi_waiting(NAME " is not deleted: %s", rk_err_name(err));
}

void
mi_delete_stopped_topic(struct mi_site *s)
{
	struct meta_mirror_topic t = { .state = META_MIRROR_NONE };
	bool recreates = mi_percent(60);

	mi_faults_for(sim_below(mi.sim, 4 * SECOND));
	mi_await(create(s->peer));
	mi_await(mi_alter(s, MI_MIRROR, KP_MIRROR_START, PATTERN));
	mi_await(is_mirrored_anew(s, &t));
	mi_faults_for(sim_below(mi.sim, 4 * SECOND));
	if (mi_percent(40)) { /* this is how an operator has a running topic copied again */
		struct rk_uuid source_id = t.source_id;
		mi.recopied_id = t.id;
		mi_await(delete(s, t.id));
		mi_await(is_mirrored_anew(s, &t));
		if (!rk_uuid_eq(t.source_id, source_id))
			cl_fail(s->cl, NAME " is copied again from another source topic");
		mi.covered[MI_RECOPIED]++;
	}
	mi_await(mi_alter(s, MI_MIRROR, KP_MIRROR_STOP, NAME));
	mi.deleted_id = t.id;
	mi_await(delete(s, t.id));
	if (recreates)
		mi_await(create(s));
	if (recreates && mi_percent(40)) {
		mi_await(delete(s->peer, t.source_id));
		mi_await(create(s->peer));
	}
	if (mi_percent(50))
		mi_await(mi_alter(s, MI_MIRROR, KP_MIRROR_START, PATTERN));
	(void)mi_sync(s, KP_SYNC_RUN, KP_VERDICT_MIRRORED);
	mi.covered[recreates ? MI_RECREATED : MI_DELETED]++;
	if (!mi_retry() || mi_percent(70))
		return;
	mi.deleted_id = (struct rk_uuid){ { 0 } };
	mi_await(mi_alter(s, MI_MIRROR, KP_MIRROR_START, NAME));
	mi_await(is_mirrored_anew(s, &t));
}
