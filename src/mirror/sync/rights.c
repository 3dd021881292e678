/* rights.c - finds the ACLs that the mirror's principal lacks at the source.
 *
 * Listings silently omit what a principal may not describe, but a request for a name is denied even if the name
 * does not exist. So the names in the patterns are asked for, and an invented one if a listing is empty. */
#include "protocol/gen/describe_groups.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/metadata.h"
#include "src/mirror/sync/round.h"

#define PROBE "rookery-mirror-probe"
enum { PER_REQUEST = 1000 };

bool
mirror_sync_surveys(const struct sync_round *r)
{
	return r->mode == KP_SYNC_CHECK && r->started.count == 0 && r->asked.count == 0;
}

static void
on_names(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_metadata_res *res = response;

	(void)arg, (void)request;
	SYNC_EACH(t, res->topics) {
		if (rk_err_of_wire(t->error_code) != RK_TOPIC_AUTHORIZATION_FAILED || t->name.len < 0)
			continue;
		if (rk_str_is(t->name, PROBE))
			mirror_sync_problem(r, KP_PROBLEM_AUTHORIZATION, rk_lit("topics"), "The mirror's principal sees no topic at "
			    "the source. Add ACLs for Read and DescribeConfigs on the topics there.");
		else
			mirror_sync_denied(r, "Describe and Read", "topic", t->name);
	}
}

static void
probe_topic(struct sync_round *r, struct rk_str name)
{
	static const struct sync_api api = { KP_METADATA, 4, -1, 4, false, on_names };
	struct kp_metadata_req *q = mirror_sync_batch(r, SYNC_SOURCE, r->mirror->server, &api, 1, PER_REQUEST);

	q->allow_auto_topic_creation = false;
	SYNC_ADD(r, q->topics)->name = name;
}

static void
probe_topics(struct sync_round *r, const struct sync_patterns *patterns)
{
	for (const struct sync_name *n = patterns->names; n != NULL; n = n->next) {
		const struct sync_topic *t = mirror_sync_topic(r, n->text), *local = mirror_sync_local_topic(r, n->text);
		if ((t == NULL || (!t->listed && t->state.state != META_MIRROR_STOPPED)) && (local == NULL || local == t)
		    && !mirror_sync_patterns_match(&r->exclude, n->text))
			probe_topic(r, n->text);
	}
}

void
mirror_sync_check_names(struct sync_round *r)
{
	if (!r->listed)
		return;
	probe_topics(r, &r->started);
	probe_topics(r, &r->asked);
	if (mirror_sync_surveys(r))
		probe_topics(r, &r->include);
	if (!r->sees_topics && rk_list_empty(&r->requests))
		probe_topic(r, rk_lit(PROBE));
}

static void
on_fetch(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_fetch_res *res = response;

	(void)arg, (void)request;
	SYNC_EACH(from, res->responses) {
		struct sync_topic *t = mirror_sync_topic(r, from->topic);
		if (t != NULL && from->partitions.len > 0)
			t->read_denied = rk_err_of_wire(from->partitions.at[0].error_code) == RK_TOPIC_AUTHORIZATION_FAILED;
	}
}

static bool
is_checked(const struct sync_topic *t)
{
	return t->reported && !t->excluded && t->partitions.len > 0;
}

/* Any broker checks the ACL before the leadership. The offset is out of range, so no records are transferred. */
void
mirror_sync_check_read(struct sync_round *r)
{
	static const struct sync_api api = { KP_FETCH, 10, 12, 4, false, on_fetch };

	SYNC_TOPICS(t, r) {
		if (!is_checked(t))
			continue;
		struct kp_fetch_req *q = mirror_sync_batch(r, SYNC_SOURCE, r->mirror->server, &api, 1, PER_REQUEST);
		q->max_bytes = 1;
		SYNC_ADD(r, q->topics)->topic = t->source_name;
		*SYNC_ADD(r, SYNC_LAST(q->topics).partitions) = (struct kp_fetch_req_topics_partitions){
			.current_leader_epoch = -1, .fetch_offset = INT64_MAX, .last_fetched_epoch = -1, .log_start_offset = -1,
			.partition_max_bytes = 1 };
	}
}

void
mirror_sync_report_rights(struct sync_round *r)
{
	/* Before any topic is chosen, one usable topic is enough. */
	SYNC_TOPICS(t, r)
		if (mirror_sync_surveys(r) && is_checked(t) && !t->read_denied && !t->configs_denied)
			return;
	SYNC_TOPICS(t, r)
		if (is_checked(t) && (t->read_denied || t->configs_denied))
			mirror_sync_denied(r, !t->read_denied ? "DescribeConfigs" : t->configs_denied ? "Read and DescribeConfigs" : "Read",
			    "topic", t->source_name);
}

static void
on_groups(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_groups_res *res = response;

	(void)arg, (void)request;
	SYNC_EACH(g, res->groups) {
		if (rk_err_of_wire(g->error_code) != RK_GROUP_AUTHORIZATION_FAILED)
			continue;
		r->incomplete[r->phase] = true;
		if (rk_str_is(g->group_id, PROBE))
			mirror_sync_problem(r, KP_PROBLEM_AUTHORIZATION, rk_lit("groups"), "The mirror's principal sees no group at "
			    "the source. Add an ACL for Describe on the groups there, narrow groups.include to the groups that it "
			    "may describe, or set sync.group.offsets.enabled=false.");
		else
			mirror_sync_denied(r, "Describe", "group", g->group_id);
	}
}

static void
probe_group(struct sync_round *r, struct rk_str name)
{
	static const struct sync_api api = { KP_DESCRIBE_GROUPS, 0, 5, 4, false, on_groups };

	if (!mirror_sync_patterns_match(&r->group_include, name) || mirror_sync_patterns_match(&r->group_exclude, name))
		return;
	struct kp_describe_groups_req *q = mirror_sync_batch(r, SYNC_SOURCE, r->mirror->server, &api, 1, PER_REQUEST);
	*SYNC_ADD(r, q->groups) = name;
}

void
mirror_sync_check_groups(struct sync_round *r)
{
	if (!r->conf->sync_group_offsets_enabled || r->incomplete[r->phase])
		return;
	for (const struct sync_name *n = r->group_include.names; n != NULL; n = n->next)
		if (mirror_sync_group(r, n->text) == NULL)
			probe_group(r, n->text);
	if (!r->sees_groups)
		probe_group(r, rk_lit(PROBE));
}
