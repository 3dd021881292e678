/* read_only.c - for a cut-over, sets or deletes mirror.read.only at a rookery source, and asks its leaders for it.
 *
 * A broker that describes the config as true refuses producers, and so does every later leader, because its metadata is
 * at least as new. The end offsets that the same broker returns afterwards are therefore final. */
#include "protocol/gen/describe_configs.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "src/mirror/sync/round.h"

enum { TOPIC_RESOURCE = 2, SET = 0, DELETE = 1, PER_REQUEST = 200 };

static void
on_altered(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_incremental_alter_configs_res *res = response;

	(void)arg, (void)request;
	SYNC_EACH(from, res->responses) {
		struct sync_topic *t = mirror_sync_topic(r, from->resource_name);
		enum rk_err err = rk_err_of_wire(from->error_code);
		if (t == NULL || err == RK_OK)
			continue;
		if (rk_err_retriable(err)) {
			mirror_sync_error(r, KP_PROBLEM_TOPIC, t->name, "change " META_MIRROR_READ_ONLY " at the source", err);
			continue;
		}
		t->access = KP_ACCESS_DENIED;
		mirror_sync_problem(r, KP_PROBLEM_CONFIG, t->name, "The source refuses to change " META_MIRROR_READ_ONLY ": %s. "
		    "That needs AlterConfigs on the topic for the mirror's principal, and this release on the source's controllers.",
		    rk_err_name(err));
	}
}

static void
alter(struct sync_round *r, struct rk_uuid id, bool read_only)
{
	static const struct sync_api api = { KP_INCREMENTAL_ALTER_CONFIGS, 0, -1, 1, false, on_altered };
	const struct core_topic *local = core_topic_of(r->node->core, id);
	struct sync_topic *t = local == NULL ? NULL : mirror_sync_local_topic(r, local->name);

	/* Once this cluster accepts records, the source must not do so again. */
	if (t == NULL || t->wanted || !t->ours || !t->reported || !meta_mirror_read_only(t->state.state)
	    || !mirror_sync_same_source(t) || local->mirror == NULL || !meta_mirror_read_only(local->mirror->state))
		return;
	t->wanted = true;
	if (!mirror_sync_supports(r, r->mirror->server, &api)) {
		t->access = KP_ACCESS_UNSUPPORTED;
		return;
	}
	struct kp_incremental_alter_configs_req *q = mirror_sync_batch(r, SYNC_SOURCE, r->mirror->server, &api, 1,
	    PER_REQUEST);
	q->validate_only = mirror_sync_request_of(r)->validate_only;
	*SYNC_ADD(r, q->resources) = (struct kp_incremental_alter_configs_req_resources){ .resource_type = TOPIC_RESOURCE,
		.resource_name = t->source_name };
	*SYNC_ADD(r, SYNC_LAST(q->resources).configs) = (struct kp_incremental_alter_configs_req_resources_configs){
		rk_lit(META_MIRROR_READ_ONLY), read_only ? SET : DELETE, read_only ? rk_lit("true") : RK_STR_NULL };
}

void
mirror_sync_change_access(struct sync_round *r)
{
	const struct kp_sync_mirror_req *q = mirror_sync_request_of(r);

	SYNC_TOPICS(t, r)
		t->wanted = false;
	SYNC_EACH(id, q->make_read_only)
		alter(r, *id, true);
	SYNC_EACH(id, q->make_writable)
		alter(r, *id, false);
}

static enum kp_source_access
access_in(const struct kp_describe_configs_res_results *from)
{
	enum kp_source_access access = KP_ACCESS_UNSUPPORTED;

	if (from->error_code != 0)
		return rk_err_retriable(rk_err_of_wire(from->error_code)) ? KP_ACCESS_UNKNOWN : KP_ACCESS_DENIED;
	SYNC_EACH(e, from->configs)
		if (rk_str_is(e->name, "mirror.state") && !rk_str_is(e->value, "STOPPED"))
			return KP_ACCESS_UNSUPPORTED;
		else if (rk_str_is(e->name, META_MIRROR_READ_ONLY))
			access = rk_str_is(e->value, "true") ? KP_ACCESS_READ_ONLY : KP_ACCESS_WRITABLE;
	return access;
}

/* The weakest response counts. */
static void
on_described(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_configs_res *res = response;

	(void)arg, (void)request;
	SYNC_EACH(from, res->results) {
		struct sync_topic *t = mirror_sync_topic(r, from->resource_name);
		enum kp_source_access access = access_in(from);
		if (t == NULL || !t->wanted || access == KP_ACCESS_UNKNOWN)
			continue;
		t->leaders_answered++;
		if (t->access == KP_ACCESS_UNKNOWN || access < t->access)
			t->access = access;
	}
}

static void
ask_leaders(struct sync_round *r, struct sync_topic *t, struct rk_set *asked)
{
	static const struct sync_api api = { KP_DESCRIBE_CONFIGS, 1, -1, 4, false, on_described };

	SYNC_EACH(p, t->partitions) {
		if (rk_set_seen(asked, t->name, p->leader))
			continue;
		t->leaders_asked++;
		if (p->leader < 0)
			continue;
		struct kp_describe_configs_req *q = mirror_sync_batch(r, SYNC_SOURCE, p->leader, &api, 1, PER_REQUEST);
		*SYNC_ADD(r, q->resources) = (struct kp_describe_configs_req_resources){ .resource_type = TOPIC_RESOURCE,
			.resource_name = t->source_name };
		*SYNC_ADD(r, SYNC_LAST(q->resources).configuration_keys) = rk_lit(META_MIRROR_READ_ONLY);
		*SYNC_ADD(r, SYNC_LAST(q->resources).configuration_keys) = rk_lit("mirror.state");
	}
}

void
mirror_sync_read_access(struct sync_round *r)
{
	struct rk_set asked = rk_set_make(&r->arena, r->topic_index.len);

	r->again = r->pass == 0;
	SYNC_TOPICS(t, r) {
		t->wanted = t->ours && t->reported && mirror_sync_same_source(t);
		if (r->pass == 0 && t->wanted)
			ask_leaders(r, t, &asked);
		else if (t->leaders_answered != t->leaders_asked)
			t->access = KP_ACCESS_UNKNOWN;
	}
}
