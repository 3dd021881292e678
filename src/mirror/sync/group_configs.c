/* group_configs.c - copies the configs of groups (src/meta/mirror/group_configs.h), and names those that differ.
 *
 * They are copied for the mirrored groups. A cluster without writable topics has no applications whose groups could be
 * meant, so it also gets the configs of groups that have no offsets yet. */
#include "src/meta/mirror/group_configs.h"
#include "base/formats/escape.h"
#include "protocol/gen/describe_configs.h"
#include "protocol/gen/list_config_resources.h"
#include "src/mirror/sync/round.h"

#define DEAD_LETTERS "errors.deadletterqueue.topic.name"
enum { GROUP_RESOURCE = 32, PER_REQUEST = 100, POLL_MS = 10, POLLS_MAX = 300 };

typedef struct kp_describe_configs_res_results result;

struct group {
	struct kp_update_mirror_topics_req_groups update;
	struct rk_str dead_letters; /* the source's topic; empty: none */
	bool mirrored;
	bool configured;            /* in either cluster, as far as that was listed */
	bool pending;               /* it is being read or changed */
	bool committed;
};

struct sync_group_configs {
	SYNC_LIST(struct group) groups;
	struct rk_set names;
	int32_t stopped_topics;
	bool mirrors, has_writable_topics;
	bool listed; /* the source's groups with configs */
};

static struct group *
find(struct sync_round *r, struct rk_str name)
{
	const struct rk_set_entry *e = r->group_configs == NULL ? NULL : rk_set_find(&r->group_configs->names, name, 0);

	return e == NULL ? NULL : &r->group_configs->groups.at[e->value];
}

static void
add(struct sync_round *r, struct rk_str name, bool mirrored, bool configured)
{
	struct sync_group_configs *all = r->group_configs;
	struct group *g = find(r, name);

	if (r->arena.over || (g == NULL && configured && !mirror_sync_selects_group(r, name)))
		return;
	if (g == NULL) {
		g = SYNC_ADD(r, all->groups);
		g->update.name = mirror_sync_copy(r, name);
		rk_set_add(&all->names, g->update.name, 0)->value = (uint32_t)all->groups.len - 1;
	}
	g->mirrored |= mirrored;
	g->configured |= configured;
}

static void
on_list(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_list_config_resources_res *res = response;

	(void)arg, (void)request;
	r->group_configs->listed = mirror_sync_listed(r, SYNC_GROUP_CONFIGS, res->error_code);
	SYNC_EACH(c, res->config_resources)
		add(r, c->resource_name, false, true);
}

static void
count_topics(struct sync_round *r, struct sync_group_configs *all)
{
	const struct core_topic *local;
	uint64_t place = 0;

	SYNC_TOPICS(t, r) {
		all->stopped_topics += t->ours && t->state.state == META_MIRROR_STOPPED;
		all->mirrors |= t->ours && t->state.state == META_MIRROR_MIRRORING;
	}
	while ((local = core_topic_from(r->node->core, &place)) != NULL)
		all->has_writable_topics |= !rk_str_has_prefix(local->name, rk_lit("__"))
		    && (local->mirror == NULL || !meta_mirror_read_only(local->mirror->state));
}

void
mirror_sync_list_group_configs(struct sync_round *r)
{
	static const struct sync_api api = { KP_LIST_CONFIG_RESOURCES, 1, -1, 1, false, on_list },
	    kafka_4 = { .key = KP_CONSUMER_GROUP_HEARTBEAT, .min = 1, .max = -1 }; /* which introduced group configs */
	struct rk_str name = RK_STR_NULL;

	if (!mirror_sync_supports(r, r->mirror->server, &kafka_4))
		return;
	r->group_configs = SYNC_NEW(r, struct sync_group_configs);
	r->group_configs->names = rk_set_make(&r->arena, r->mirror->groups.len);
	count_topics(r, r->group_configs);
	SYNC_EACH(known, r->mirror->groups)
		add(r, known->name, !known->reads_own_topics, false);
	SYNC_EACH(g, r->groups)
		if (g->relevant)
			add(r, g->name, mirror_sync_is_mirrored_group(g) && !g->reads_own_topics, false);
	while (meta_config_resource_next(&r->view, GROUP_RESOURCE, name, &r->arena, &name))
		add(r, name, false, true);
	if (mirror_sync_may_list(r, SYNC_GROUP_CONFIGS, &api)) {
		struct kp_list_config_resources_req *q = mirror_sync_batch(r, SYNC_SOURCE, r->mirror->server, &api, 1, 1);
		*SYNC_ADD(r, q->resource_types) = GROUP_RESOURCE;
	}
}

/* --- comparing */

static void
report_missing(struct sync_round *r, const struct group *g, struct rk_str key)
{
	mirror_sync_missing(r, SYNC_GROUP_CONFIGS,
	    mirror_sync_print(r, "%.*s %.*s", SYNC_TEXT(g->update.name), SYNC_TEXT(key)));
}

/* Brokers write dead letters without authorization, and the source has checked only the right to its own topic. That
 * right does not extend to a stopped copy. With a prefix, the name means another topic here. */
static bool
may_direct_dead_letters(struct sync_round *r, const struct group *g, struct rk_str key)
{
	const struct sync_topic *t = g->dead_letters.len > 0 ? mirror_sync_local_topic(r, g->dead_letters) : NULL;
	struct rk_str local;

	if (!mirror_sync_state(r->node).has_authorizer)
		return r->conf->topic_prefix.len == 0 || !rk_str_is(key, DEAD_LETTERS);
	if (t == NULL || !t->ours || r->conf->topic_prefix.len > 0)
		return false;
	return t->state.state == META_MIRROR_MIRRORING || t->state.state == META_MIRROR_PAUSED
	    || (meta_config(&r->view, GROUP_RESOURCE, g->update.name, rk_lit(DEAD_LETTERS), &local)
		&& rk_str_eq(rk_str_trim(local), g->dead_letters));
}

static bool
may_copy(struct sync_round *r, const struct group *g, struct conf_pair c)
{
	const struct sync_group_configs *all = r->group_configs;

	if (!all->mirrors || !r->conf->sync_group_offsets_enabled || (!g->mirrored && all->has_writable_topics))
		return false;
	return !rk_str_has_prefix(c.name, rk_lit("errors.deadletterqueue.")) || c.value.len <= 0
	    || may_direct_dead_letters(r, g, c.name);
}

static void
compare(struct sync_round *r, struct group *g, struct conf_pair c)
{
	enum meta_group_config state = meta_mirror_group_config(&r->view, rk_str_of(r->mirror->name), g->update.name, c);

	if (state == META_GROUP_CONFIG_SYNCED || r->arena.over)
		return;
	if (state != META_GROUP_CONFIG_LOCAL && may_copy(r, g, c))
		*SYNC_ADD(r, g->update.configs) = (struct kp_update_mirror_topics_req_groups_configs){ mirror_sync_copy(r, c.name),
			mirror_sync_copy(r, c.value) };
	else if (state == META_GROUP_CONFIG_OUTDATED || (state == META_GROUP_CONFIG_LOCAL && c.value.len >= 0))
		report_missing(r, g, c.name);
}

static struct rk_str
override_in(const result *from, const char *key)
{
	SYNC_EACH(e, from->configs)
		if (e->config_source == CONF_FROM_GROUP && rk_str_is(e->name, key))
			return e->value;
	return RK_STR_NULL;
}

static void
take_configs(struct sync_round *r, struct group *g, const result *from)
{
	uint32_t count;
	const struct conf_row *rows = conf_rows(CONF_GROUPS, &count);
	struct rk_str topic = override_in(from, DEAD_LETTERS);

	if (topic.len > 0)
		g->dead_letters = mirror_sync_copy(r, rk_str_trim(topic));
	SYNC_EACH(e, from->configs) {
		g->configured |= e->config_source == CONF_FROM_GROUP;
		if (e->config_source == CONF_FROM_GROUP && conf_row_find(CONF_GROUPS, e->name) == NULL && !r->arena.over)
			report_missing(r, g, e->name);
	}
	for (uint32_t i = 0; i < count && g->configured; i++)
		compare(r, g, (struct conf_pair){ rk_str_of(rows[i].name), override_in(from, rows[i].name) });
}

static void
on_configs(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_configs_res *res = response;
	struct sync_missing *missing = &mirror_sync_report(r)->missing[SYNC_GROUP_CONFIGS];

	(void)arg, (void)request;
	SYNC_EACH(from, res->results) {
		enum rk_err err = rk_err_of_wire(from->error_code);
		struct group *g = find(r, from->resource_name);
		if (g == NULL || !g->pending || rk_err_retriable(err))
			continue;
		g->pending = false;
		missing->pending--;
		r->mirror->group_configs_denied &= err == RK_GROUP_AUTHORIZATION_FAILED;
		if (err == RK_OK)
			take_configs(r, g, from);
		else
			missing->unknown = err == RK_GROUP_AUTHORIZATION_FAILED
			    ? "the mirror lacks DescribeConfigs on groups at the source" : rk_err_name(err);
	}
}

/* While the source denies all groups, a periodic round first tries one of them, because each denial is logged there. */
void
mirror_sync_read_group_configs(struct sync_round *r)
{
	static const struct sync_api api = { KP_DESCRIBE_CONFIGS, 1, -1, 4, false, on_configs };
	struct sync_group_configs *all = r->group_configs;

	if (all == NULL || all->groups.len == 0 || (r->pass > 0 && r->mirror->group_configs_denied))
		return;
	const struct group *probe = &all->groups.at[r->mirror->slice % (uint32_t)all->groups.len];
	r->again = r->mirror->group_configs_denied && r->mode == SYNC_PERIODIC_TOPICS && !all->listed;
	r->mirror->group_configs_denied = r->pass == 0;
	SYNC_EACH(g, all->groups) {
		if ((all->listed && !g->configured) || (r->again ? g != probe : r->pass > 0 && g == probe))
			continue;
		struct kp_describe_configs_req *q = mirror_sync_batch(r, SYNC_SOURCE, r->mirror->server, &api, 1, PER_REQUEST);
		*SYNC_ADD(r, q->resources) = (struct kp_describe_configs_req_resources){ .resource_type = GROUP_RESOURCE,
			.resource_name = g->update.name, .configuration_keys.len = -1 };
		g->pending = true;
		mirror_sync_report(r)->missing[SYNC_GROUP_CONFIGS].pending++;
	}
}

/* --- changing */

static void
on_changed(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_update_mirror_topics_req *q = request;
	const struct kp_update_mirror_topics_res *res = response;

	(void)arg;
	if (rk_err_of_wire(res->error_code) == RK_OPERATION_NOT_ATTEMPTED) /* the mirror has changed meanwhile */
		r->incomplete[r->phase] = true;
	else if (res->error_code != 0)
		mirror_sync_error(r, KP_PROBLEM_CONFIG, rk_lit("controller"), "update the group configs",
		    rk_err_of_wire(res->error_code));
	for (int32_t i = 0; res->error_code == 0 && i < rk_min(q->groups.len, res->groups.len); i++) {
		struct group *g = find(r, q->groups.at[i].name);
		struct rk_str why = res->groups.at[i].error_message;
		g->pending = false;
		g->committed = res->groups.at[i].error_code == 0;
		if (!g->committed)
			mirror_sync_problem(r, KP_PROBLEM_CONFIG, mirror_sync_print(r, "group %.*s", SYNC_TEXT(g->update.name)),
			    "Not all configs of the group are copied: %.*s", SYNC_TEXT(why));
	}
}

static bool
is_outdated(struct sync_round *r, const struct group *g, const struct kp_update_mirror_topics_req_groups_configs *c)
{
	return meta_mirror_group_config(&r->view, rk_str_of(r->mirror->name), g->update.name,
	    (struct conf_pair){ c->name, c->value }) == META_GROUP_CONFIG_OUTDATED;
}

/* The later passes wait until this broker sees the changes, and name the configs that were not copied. */
void
mirror_sync_change_group_configs(struct sync_round *r)
{
	static const struct sync_api api = { KP_UPDATE_MIRROR_TOPICS, 0, -1, 1, false, on_changed };

	if (r->group_configs == NULL)
		return;
	SYNC_EACH(g, r->group_configs->groups) {
		if (r->pass == 0 && g->update.configs.len > 0) {
			struct kp_update_mirror_topics_req *q = mirror_sync_update_request(r, &api, 1, META_MIRROR_GROUPS_MAX);
			q->stopped_topics = r->group_configs->stopped_topics;
			*SYNC_ADD(r, q->groups) = g->update;
			r->again = g->pending = true;
		}
		SYNC_EACH(c, g->update.configs)
			r->again = r->again || (g->committed && r->pass < POLLS_MAX && is_outdated(r, g, c));
	}
	r->delay_ms = r->again && r->pass > 0 ? POLL_MS : 0;
	SYNC_EACH(g, r->group_configs->groups)
		SYNC_EACH(c, g->update.configs)
			if (!r->again && is_outdated(r, g, c))
				report_missing(r, g, c->name);
}

/* --- a cut-over */

static const char *
dead_letter_obstacle(struct sync_round *r, struct rk_str group, struct rk_str *topic)
{
	struct rk_str name;

	if (!meta_config(&r->view, GROUP_RESOURCE, group, rk_lit(DEAD_LETTERS), &name) || rk_str_trim(name).len == 0)
		return r->conf->topic_prefix.len > 0 || core_topic_named(r->node->core, *topic) != NULL
		    ? "is not set here. Set the group's " DEAD_LETTERS
		    : "is not set here. Mirror that topic, or set the group's " DEAD_LETTERS;
	*topic = rk_str_trim(name);
	struct rk_str required = rk_str_of(r->node->conf->errors_deadletterqueue_topic_name_prefix);
	if (required.len > 0 && !rk_str_has_prefix(*topic, required))
		return "does not begin with errors.deadletterqueue.topic.name.prefix. Change one of them";
	const struct core_topic *local = core_topic_named(r->node->core, *topic);
	const struct sync_topic *t = mirror_sync_local_topic(r, *topic);
	if (local == NULL)
		return r->node->conf->errors_deadletterqueue_auto_create_topics_enable ? NULL
		    : "does not exist here. Mirror or create it";
	if (local->mirror != NULL && meta_mirror_read_only(local->mirror->state) && (t == NULL || !t->ours || !t->reported))
		mirror_sync_warning(r, KP_PROBLEM_CONFIG, mirror_sync_print(r, "group %.*s", SYNC_TEXT(group)), "Its dead-letter "
		    "topic %.*s stays read-only. Rejected records wait, and can stall the group, until that topic is stopped too.",
		    SYNC_TEXT(*topic));
	return local->conf->errors_deadletterqueue_group_enable ? NULL : "lacks errors.deadletterqueue.group.enable. Set it";
}

struct rk_str
mirror_sync_group_obstacle(struct sync_round *r, const struct sync_group *from)
{
	const struct group *g = find(r, from->name);

	if (g != NULL && g->pending)
		return rk_lit("Not all group configs could be synced.");
	if (g == NULL || !from->share || !from->relevant || g->dead_letters.len == 0 || mirror_sync_request_of(r)->accept_loss)
		return rk_lit("");
	struct rk_str topic = g->dead_letters;
	const char *why = dead_letter_obstacle(r, from->name, &topic);
	return why == NULL ? rk_lit("") : mirror_sync_print(r, "Share group %.*s would lose its rejected records, because its "
	    "dead-letter topic %.*s %s, or add --accept-loss.", SYNC_TEXT(from->name), SYNC_TEXT(topic), why);
}
