/* defaults.c - tells the controller which topic defaults all brokers share (src/meta/mirror/defaults.h).
 *
 * This needs no source, so that a failover finds a current report. Without one, a stop keeps the overrides. */
#include "src/meta/mirror/defaults.h"
#include "protocol/gen/describe_mirrors.h"
#include "src/mirror/sync/round.h"

struct sync_survey {
	struct meta_mirror_digests shared;
	int32_t pending; /* brokers that have not responded */
};

static void
on_defaults(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_mirrors_res *res = response;

	(void)arg, (void)request;
	r->survey->pending--;
	for (int32_t i = 0; i < META_MIRROR_DEFAULTS; i++)
		if (i >= res->defaults.len || res->defaults.at[i] != r->survey->shared.of[i])
			r->survey->shared.of[i] = 0;
}

static bool
can_respond(const struct kp_register_broker_record *b)
{
	SYNC_EACH(f, b->features)
		if (rk_str_is(f->name, META_MIRROR_FEATURE))
			return !b->fenced && !b->in_controlled_shutdown;
	return false;
}

void
mirror_sync_survey_defaults(struct sync_round *r)
{
	static const struct sync_api api = { KP_DESCRIBE_MIRRORS, 0, -1, 1, false, on_defaults };
	SYNC_LIST(int32_t) others = { 0 };
	struct kp_register_broker_record b;
	struct conf_topic defaults;

	conf_topic_defaults(r->node->conf, &defaults);
	struct meta_mirror_digests own = meta_mirror_digest_defaults(&r->view, &defaults);
	if (r->topics == NULL || meta_mirror_has_digests(&r->view, rk_str_of(r->mirror->name), &own))
		return;
	for (int64_t id = 0; meta_broker_next(&r->view, id, &r->arena, &b); id = (int64_t)b.broker_id + 1) {
		if (!can_respond(&b))
			return;
		if (b.broker_id != r->node->conf->node_id)
			*SYNC_ADD(r, others) = b.broker_id;
	}
	r->survey = SYNC_NEW(r, struct sync_survey);
	*r->survey = (struct sync_survey){ own, others.len };
	SYNC_EACH(id, others) {
		struct kp_describe_mirrors_req *q = mirror_sync_batch(r, SYNC_LOCAL, *id, &api, 0, 1);
		q->only_defaults = true;
	}
}

/* After a refusal, the next round asks again. */
static void
on_reported(struct sync_round *r, void *arg, const void *request, const void *response)
{
	(void)r, (void)arg, (void)request, (void)response;
}

void
mirror_sync_report_defaults(struct sync_round *r)
{
	static const struct sync_api api = { KP_UPDATE_MIRROR_TOPICS, 0, -1, 1, false, on_reported };
	struct sync_survey *s = r->survey;

	if (s == NULL || s->pending > 0 || meta_mirror_has_digests(&r->view, rk_str_of(r->mirror->name), &s->shared))
		return;
	struct kp_update_mirror_topics_req *q = mirror_sync_update_request(r, &api, 0, 1);
	q->local_defaults.at = s->shared.of;
	q->local_defaults.len = META_MIRROR_DEFAULTS;
}
