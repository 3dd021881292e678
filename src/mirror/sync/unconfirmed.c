/* unconfirmed.c - ends the suspension of retention and compaction after a failover, if the source keeps no more.
 *
 * The stopped topic is this cluster's, so different values are only reported. */
#include "src/meta/mirror/defaults.h"
#include "src/mirror/sync/round.h"

enum { TOPICS_PER_REQUEST = 1000 };

/* If the flag stays, a later round asks again. */
static void
on_confirmed(struct sync_round *r, void *arg, const void *request, const void *response)
{
	(void)r, (void)arg, (void)request, (void)response;
}

static void
report(struct sync_round *r, const struct sync_topic *t, const struct conf_topic *local)
{
	struct rk_str values = rk_lit("");

	SYNC_EACH(c, t->update.configs) {
		struct conf_topic next = *local;
		if (meta_mirror_stores_default(c->name) && c->value.len >= 0 && !r->arena.over
		    && conf_topic_apply(&next, c->name, c->value) == RK_OK && !conf_topic_eq(&next, local))
			values = mirror_sync_print(r, "%s %.*s=%.*s", values.at, SYNC_TEXT(c->name), SYNC_TEXT(c->value));
	}
	mirror_sync_problem(r, KP_PROBLEM_CONFIG, t->name, "Retention and compaction stay suspended, because the source keeps "
	    "more:%s. Set that here in one command, or use --confirm-configs to apply the values here.", values.at);
}

void
mirror_sync_confirm_configs(struct sync_round *r)
{
	static const struct sync_api api = { KP_UPDATE_MIRROR_TOPICS, 0, -1, 1, false, on_confirmed };

	SYNC_TOPICS(t, r) {
		const struct core_topic *local = t->ours && t->state.unconfirmed ? core_topic_of(r->node->core, t->id) : NULL;
		if (local == NULL || !t->has_configs || !mirror_sync_same_source(t))
			continue;
		if (!mirror_sync_can_confirm(r, t)) {
			mirror_sync_problem(r, KP_PROBLEM_CONFIG, t->name, "Retention and compaction stay suspended, because the source "
			    "has copied its configs from a third cluster, so they may be outdated too. Check the configs here, and use "
			    "--confirm-configs.");
			continue;
		}
		if (mirror_sync_keeps_less(r, t)) {
			report(r, t, local->conf);
			continue;
		}
		struct kp_update_mirror_topics_req *q = mirror_sync_update_request(r, &api, 1, TOPICS_PER_REQUEST);
		*SYNC_ADD(r, q->topics) = (struct kp_update_mirror_topics_req_topics){ .operation = KP_UPDATE_CONFIRM_CONFIGS,
			.name = t->name, .topic_id = t->id, .boundary_epoch = t->state.boundary_epoch };
	}
}
