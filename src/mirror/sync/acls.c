/* acls.c - compares the source's ACLs with this cluster's, and has the controller apply the plan (acl_plan.h). */
#include "base/formats/escape.h"
#include "protocol/gen/describe_acls.h"
#include "src/mirror/redpanda.h"
#include "src/mirror/sync/acl_plan.h"
#include "src/mirror/sync/round.h"

enum { ANY = 1, TOPIC_LEN_MAX = 249, WARNINGS_MAX = 1000, HOLD_ROUNDS = 3 };

typedef struct kp_update_mirror_topics_req_acls change;

struct sync_acls {
	SYNC_LIST(change) changes[2]; /* those that restrict; then those that may widen */
	int32_t stopped_topics;
	int32_t pending;   /* sent, and not known to be applied */
	bool deny_ignored; /* a selected DENY has no effect here */
};

static uint64_t
fingerprint(const struct access_acl *a)
{
	uint8_t head[] = { a->kind, a->pattern, a->op, a->permission };
	uint64_t hash = rk_hash(a->name.at, (size_t)a->name.len, rk_hash(head, sizeof head, 0));

	return rk_hash(a->host.at, (size_t)a->host.len, rk_hash(a->principal.at, (size_t)a->principal.len, hash));
}

static struct rk_str
describe(struct sync_round *r, const struct access_acl *a)
{
	return mirror_sync_print(r, "%s;%.*s%s;%s;%s;%.*s", mirror_sync_acl_type(a->kind), SYNC_TEXT(a->name),
	    a->pattern == ACCESS_PREFIXED ? ".*" : "", access_op_name(a->op), a->permission == ACCESS_DENY ? "DENY" : "ALLOW",
	    SYNC_TEXT(a->principal));
}

/* --- what is mirrored */

static void
add_resource(struct sync_round *r, struct sync_acl_list *l, enum access_kind kind, struct rk_str name, bool watched)
{
	mirror_sync_acl_append(&r->arena, l,
	    (struct sync_acl){ .acl = { .kind = (uint8_t)kind, .pattern = ACCESS_LITERAL, .name = name },
		.watched = watched });
}

static void
add_group(struct sync_round *r, struct sync_acl_plan *p, struct rk_str name, bool used_here)
{
	struct access_acl group = { .kind = ACCESS_GROUP, .pattern = ACCESS_LITERAL, .name = name };

	mirror_sync_acl_append(&r->arena, &p->mirrored, (struct sync_acl){ .acl = group, .used_here = used_here });
}

static bool
will_be_mirrored(const struct sync_round *r, const struct sync_topic *t)
{
	return r->mode == KP_SYNC_PLAN && t != NULL && (t->verdict == KP_VERDICT_NEW || t->verdict == KP_VERDICT_FAIL_BACK);
}

static bool
selects_everything(const struct sync_round *r)
{
	struct rk_str list = r->conf->topics_started, pattern;
	bool all = false;

	while (conf_mirror_next_pattern(&list, &pattern))
		all |= rk_str_is(pattern, ".*");
	for (int32_t i = 0; r->mode == KP_SYNC_PLAN && r->waiter != NULL && i < r->waiter->call.req->patterns.len; i++)
		all |= rk_str_is(r->waiter->call.req->patterns.at[i], ".*");
	return all && r->conf->topic_prefix.len == 0 && rk_str_is(r->conf->topics_include, ".*");
}

/* False: no topic is mirrored, so no ACL is either. */
static bool
list_resources(struct sync_round *r, struct sync_acl_plan *p)
{
	const struct core_topic *t;
	uint64_t place = 0;

	while ((t = core_topic_from(r->node->core, &place)) != NULL) {
		const struct sync_topic *known = mirror_sync_local_topic(r, t->name);
		enum meta_mirror_state state = t->mirror != NULL && strcmp(t->mirror->mirror, r->mirror->name) == 0
		    ? t->mirror->state : META_MIRROR_NONE;
		if (will_be_mirrored(r, known))
			continue;
		if (state == META_MIRROR_STOPPED)
			add_resource(r, &p->stopped, ACCESS_TOPIC, t->name, false);
		else if (state == META_MIRROR_MIRRORING || state == META_MIRROR_PAUSED)
			add_resource(r, &p->mirrored, ACCESS_TOPIC, t->name, t->mirror->fail_back_epoch > 0);
		else if (!meta_topic_internal(t->name) && !rk_str_is(t->name, "__remote_log_metadata"))
			add_resource(r, &p->own, ACCESS_TOPIC, t->name, false);
	}
	SYNC_TOPICS(planned, r)
		if (will_be_mirrored(r, planned))
			add_resource(r, &p->mirrored, ACCESS_TOPIC, planned->name, planned->verdict == KP_VERDICT_FAIL_BACK);
	if (p->mirrored.len == 0)
		return false;
	SYNC_EACH(g, r->mirror->groups)
		add_group(r, p, g->name, g->reads_own_topics);
	SYNC_EACH(g, r->groups)
		if (r->mode == KP_SYNC_CUTOVER && mirror_sync_is_mirrored_group(g))
			add_group(r, p, g->name, g->reads_own_topics);
	p->groups_unknown = !r->mirror->groups.known && r->conf->sync_group_offsets_enabled && r->mode != KP_SYNC_CUTOVER;
	p->whole_cluster = selects_everything(r);
	return true;
}

/* --- the ACLs of both clusters */

static void
list_local(struct sync_round *r, struct sync_acl_plan *p)
{
	struct rk_uuid owner = meta_mirror_acl_owner(rk_str_of(r->mirror->name), r->cluster_id);
	struct meta_acls it;

	for (bool more = meta_acls_begin(&it, &r->view); more && !r->arena.over; more = meta_acls_next(&it)) {
		struct sync_acl a = { .acl = { .kind = (uint8_t)it.acl.resource_type, .pattern = (uint8_t)it.acl.pattern_type,
			.op = (uint8_t)it.acl.operation, .permission = (uint8_t)it.acl.permission_type,
			.name = it.acl.resource_name, .principal = it.acl.principal, .host = it.acl.host } };
		a.owned = meta_mirror_owns_acl(owner, it.acl.id);
		a.copied = a.owned || (a.acl.permission == ACCESS_DENY && meta_mirror_acl_is_copy(&it.acl));
		a.watched = mirror_sync_memo_has(&r->mirror->shared_acls, fingerprint(&a.acl));
		mirror_sync_acl_append(&r->arena, &p->local, a);
	}
	meta_acls_end(&it);
}

/* True if it may be this mirror's own copy, which a mirror in the other direction took back under its prefix. */
static bool
may_be_echo(const struct sync_round *r, const struct access_acl *a)
{
	for (int32_t i = 0; i < a->name.len; i++)
		if (mirror_sync_prefix_at(a->name, i, r->conf->topic_prefix))
			return true;
	return false;
}

static void
add_source(struct sync_round *r, struct sync_acl_plan *p, struct sync_acl s)
{
	struct rk_str prefix = r->conf->topic_prefix;
	struct access_acl *a = &s.acl;

	if (s.selected && rk_str_has_prefix(a->principal, rk_lit("User:")))
		mirror_sync_check_user(r, rk_str_from(a->principal, 5));
	if (a->kind == ACCESS_TOPIC && prefix.len > 0) {
		if (prefix.len + a->name.len > TOPIC_LEN_MAX)
			return;
		s.echo = may_be_echo(r, a);
		bool wildcard = a->pattern == ACCESS_LITERAL && rk_str_is(a->name, "*");
		a->name = wildcard ? prefix : mirror_sync_print(r, "%.*s%.*s", SYNC_TEXT(prefix), SYNC_TEXT(a->name));
		a->pattern = wildcard ? ACCESS_PREFIXED : a->pattern;
	}
	mirror_sync_acl_append(&r->arena, &p->source, s);
}

static bool
is_known(const struct access_acl *a)
{
	return a->kind >= ACCESS_TOPIC && a->kind < ACCESS_KINDS && a->op >= ACCESS_ALL && a->op < ACCESS_OPS
	    && (a->pattern == ACCESS_LITERAL || a->pattern == ACCESS_PREFIXED)
	    && (a->permission == ACCESS_DENY || a->permission == ACCESS_ALLOW);
}

/* False: a list of rules is invalid. */
static bool
list_source(struct sync_round *r, struct sync_acl_plan *p, const struct kp_describe_acls_res *res)
{
	enum { INCLUDE, EXCLUDE, UNRESTRICTED, LISTS };
	static const char *const keys[LISTS] = { "acls.include", "acls.exclude", "acls.unrestricted" };
	struct sync_acl_rules rules[LISTS];
	bool valid = true;

	for (int i = 0; i < LISTS; i++)
		mirror_sync_acl_rules_init(&rules[i], &r->arena, rk_str_of(conf_mirror_value(r->conf, keys[i])));
	SYNC_EACH(resource, res->resources)
		SYNC_EACH(e, resource->acls) {
			struct sync_acl s = { .acl = { .kind = (uint8_t)resource->resource_type,
				.pattern = (uint8_t)resource->pattern_type, .op = (uint8_t)e->operation,
				.permission = (uint8_t)e->permission_type, .name = resource->resource_name, .principal = e->principal,
				.host = e->host }, .returned = e->copied_from_you };
			s.selected = !s.returned && mirror_sync_acl_selected(&rules[INCLUDE], &rules[EXCLUDE], &s.acl);
			s.excluded = s.returned || (!s.selected && mirror_sync_acl_matches(&rules[EXCLUDE], &s.acl));
			s.unrestricted = mirror_sync_acl_administrative(&s.acl) || mirror_sync_acl_matches(&rules[UNRESTRICTED], &s.acl);
			if (is_known(&s.acl) && !r->arena.over)
				add_source(r, p, s);
			else if (s.selected && !r->arena.over)
				mirror_sync_problem(r, KP_PROBLEM_ACL, s.acl.name, "An ACL of this resource is not copied, because its "
				    "type or operation is unknown here. Add it to acls.exclude to accept this.");
		}
	for (int i = 0; i < LISTS; i++) {
		if (rules[i].error.len > 0)
			mirror_sync_problem(r, KP_PROBLEM_ACL, rk_str_of(keys[i]), "No ACLs are copied: %.*s", rules[i].error.len,
			    rules[i].error.at);
		valid &= rules[i].error.len == 0;
		mirror_sync_acl_rules_free(&rules[i]);
	}
	return valid;
}

/* --- the plan's results */

static void
report_notes(struct sync_round *r, const struct sync_acl_plan *p)
{
	static const char *const messages[] = {
		[SYNC_ACL_HELD] = "The ACL is held back, because it matches no mirrored topic or group. Add it to "
		    "acls.unrestricted to copy it, or to acls.exclude.",
		[SYNC_ACL_NARROWED] = "The ACL is copied only for the mirrored topics or groups that it matches. The rest is held "
		    "back. Add it to acls.unrestricted to copy it as it is.",
		[SYNC_ACL_FROZEN] = "The ACL differs between the clusters, and is left alone because it may concern a topic that "
		    "is writable here. Change it with rookery-acls if that is intended.",
		[SYNC_ACL_GUARDS] = "The DENY was deleted at the source, but stays here because it overrides an ALLOW that the "
		    "source lacks. Remove one of them with rookery-acls --remove.",
		[SYNC_ACL_LAST] = "The ACL was deleted at the source, but stays here because allow.everyone.if.no.acl.found would "
		    "open the resource to everybody. Add another ACL, or remove it with rookery-acls --remove.",
		[SYNC_ACL_NOT_OURS] = "The source does not have this ACL. It stays here, because this mirror did not create it. If "
		    "it was revoked at the source, remove it with rookery-acls --remove.",
		[SYNC_ACL_UNWANTED] = "The mirror would no longer copy this ACL, because it is excluded or reaches beyond the "
		    "mirrored topics and groups. The copy stays here. Remove it with rookery-acls --remove if it is not needed.",
	};
	int32_t warnings = 0;

	SYNC_EACH(l, p->local)
		if (l->note != SYNC_ACL_NO_NOTE && l->note != SYNC_ACL_UNWANTED && (l->owned || l->watched))
			mirror_sync_problem(r, KP_PROBLEM_ACL, describe(r, &l->acl), "%s", messages[l->note]);
		else if (l->note != SYNC_ACL_NO_NOTE && warnings++ < WARNINGS_MAX)
			mirror_sync_warning(r, KP_PROBLEM_ACL, describe(r, &l->acl), "%s", messages[l->note]);
	for (enum sync_acl_note note = SYNC_ACL_FROZEN; note >= SYNC_ACL_HELD; note--)
		SYNC_EACH(s, p->source)
			if (s->note == note && warnings++ < WARNINGS_MAX && (!p->groups_unknown || s->acl.kind != ACCESS_GROUP
			    || s->acl.pattern == ACCESS_PREFIXED || rk_str_is(s->acl.name, "*")))
				mirror_sync_warning(r, KP_PROBLEM_ACL, describe(r, &s->acl), "%s", messages[note]);
}

static void
add_change(struct sync_round *r, const struct access_acl *a, bool remove, bool late)
{
	*SYNC_ADD(r, r->acls->changes[late]) = (change){ .remove = remove, .resource_type = (int8_t)a->kind,
		.resource_name = mirror_sync_copy(r, a->name), .pattern_type = (int8_t)a->pattern,
		.principal = mirror_sync_copy(r, a->principal), .host = mirror_sync_copy(r, a->host), .operation = (int8_t)a->op,
		.permission_type = (int8_t)a->permission };
}

/* A source that does not mark its copies may have only a copy of an ALLOW that was just revoked here. It is not
 * copied back until the other mirror has had time to follow. */
static void
take_additions(struct sync_round *r, const struct sync_acl_plan *p, struct sync_memo *shared)
{
	struct sync_mirror *m = r->mirror;
	int64_t now_ms = rk_now(r->node->env), until_ms = m->acls_held_until_ms;
	bool held = false;

	if (until_ms == 0)
		until_ms = now_ms + HOLD_ROUNDS * (int64_t)r->node->conf->mirror_metadata_refresh_interval_ms;
	SYNC_EACH(s, p->added) {
		bool allow = s->acl.permission == ACCESS_ALLOW;
		if (allow && now_ms < until_ms && mirror_sync_memo_has(&m->shared_acls, fingerprint(&s->acl))) {
			*SYNC_ADD(r, *shared) = fingerprint(&s->acl);
			held = true;
		} else {
			add_change(r, &s->acl, false, allow);
		}
	}
	m->acls_held_until_ms = held ? until_ms : 0;
}

static void
take_plan(struct sync_round *r, const struct sync_acl_plan *p)
{
	struct sync_memo shared = { 0 };

	r->acls->stopped_topics = p->stopped.len;
	take_additions(r, p, &shared);
	SYNC_EACH(s, p->covered)
		*SYNC_ADD(r, shared) = fingerprint(&s->acl);
	SYNC_EACH(l, p->local) {
		if (l->revoked || l->too_wide)
			add_change(r, &l->acl, true, l->too_wide || l->acl.permission == ACCESS_DENY);
		if (!l->owned && (l->at_source || l->watched))
			*SYNC_ADD(r, shared) = fingerprint(&l->acl);
	}
	mirror_sync_memo_keep(&r->mirror->shared_acls, shared);
}

/* False: it is a DENY, so copying an ALLOW could give the role's members more rights than the source does. */
static bool
report_role(struct sync_round *r, const struct access_acl *a)
{
	bool deny = a->permission == ACCESS_DENY;

	/* Warnings cannot crowd a DENY out of the report. */
	(deny ? mirror_sync_problem : mirror_sync_warning)(r, KP_PROBLEM_ACL, describe(r, a),
	    "Redpanda's roles have no members here, so the ACL has no effect%s. Create it here for each member of the "
	    "role, and then add it to acls.exclude.",
	    deny ? ", and no ALLOW is copied" : "");
	return !deny;
}

/* Finds the ACLs that apply to several users at the source, and to none here. */
static void
check_memberships(struct sync_round *r, const struct sync_acl_plan *p)
{
	bool claim = mirror_sync_has_groups_claim(r);

	SYNC_EACH(s, p->source) {
		if (!s->selected && (s->acl.permission != ACCESS_DENY || s->excluded))
			continue;
		if (access_is_group(s->acl.principal))
			r->acls->deny_ignored |= !mirror_sync_check_user_group(r, &s->acl, claim);
		else if (mirror_is_redpanda(r->cluster_id)
		    && rk_str_has_prefix(s->acl.principal, rk_lit(MIRROR_REDPANDA_ROLE)))
			r->acls->deny_ignored |= !report_role(r, &s->acl);
	}
}

static void
compare(struct sync_round *r, const struct kp_describe_acls_res *res)
{
	struct sync_acl_plan p = { .arena = &r->arena, .allows_everyone = r->node->conf->allow_everyone_if_no_acl_found };

	list_local(r, &p);
	if (!list_source(r, &p, res))
		return;
	r->acls = SYNC_NEW(r, struct sync_acls);
	if (mirror_sync_source_is_rookery(r) || mirror_is_redpanda(r->cluster_id)) /* Kafka ignores such ACLs */
		check_memberships(r, &p);
	if (!list_resources(r, &p))
		return;
	if (!mirror_sync_acl_plan(&p)) {
		mirror_sync_problem(r, KP_PROBLEM_ACL, rk_lit("sync.acls.enabled"), "No ACLs are copied or revoked, because too "
		    "many of them match too many topics. Add the widest ones to acls.unrestricted or acls.exclude.");
		return;
	}
	report_notes(r, &p);
	if (r->mode != KP_SYNC_PLAN && r->mode != KP_SYNC_CHECK)
		take_plan(r, &p);
}

static void
on_acls(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_acls_res *res = response;
	enum rk_err err = rk_err_of_wire(res->error_code);

	(void)arg, (void)request;
	if (err == RK_CLUSTER_AUTHORIZATION_FAILED)
		mirror_sync_denied(r, "Describe, which sync.acls.enabled needs,", "cluster", r->cluster_id);
	else if (err == RK_SECURITY_DISABLED || !mirror_sync_state(r->node).has_authorizer)
		mirror_sync_problem(r, KP_PROBLEM_ACL, rk_lit("sync.acls.enabled"), "%s has no authorizer, so no ACLs are "
		    "copied. Set its authorizer.class.name, or set sync.acls.enabled=false.",
		    err == RK_SECURITY_DISABLED ? "The source" : "This cluster");
	else if (err != RK_OK)
		mirror_sync_error(r, KP_PROBLEM_ACL, rk_lit("source"), "read the ACLs", err);
	else
		compare(r, res);
}

static bool
is_stopped(const struct sync_round *r)
{
	bool stopped = false;

	SYNC_TOPICS(t, r) {
		if ((t->ours && t->state.state != META_MIRROR_STOPPED) || will_be_mirrored(r, t))
			return false;
		stopped |= t->ours;
	}
	return stopped;
}

void
mirror_sync_read_acls(struct sync_round *r)
{
	static const struct sync_api api = { KP_DESCRIBE_ACLS, 1, -1, 2, false, on_acls };

	if (r->conf->sync_acls_enabled && (r->mode == KP_SYNC_CHECK || !is_stopped(r))) {
		struct kp_describe_acls_req *q = mirror_sync_batch(r, SYNC_SOURCE, r->mirror->server, &api, 1, 1);
		*q = (struct kp_describe_acls_req){ ANY, RK_STR_NULL, ANY, RK_STR_NULL, RK_STR_NULL, ANY, ANY,
			mirror_sync_source_is_rookery(r) ? rk_str_of(r->node->cluster_id) : rk_lit("") };
	}
}

/* --- the controller */

static void
on_changed(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_update_mirror_topics_req *q = request;
	const struct kp_update_mirror_topics_res *res = response;
	int32_t created = 0;

	(void)arg;
	if (rk_err_of_wire(res->error_code) == RK_OPERATION_NOT_ATTEMPTED) /* the mirror has changed meanwhile */
		r->incomplete[r->phase] = true;
	else if (res->error_code != 0)
		mirror_sync_error(r, KP_PROBLEM_ACL, rk_lit("controller"), "update the ACLs", rk_err_of_wire(res->error_code));
	for (int32_t i = 0; res->error_code == 0 && i < q->acls.len && i < res->acls.len; i++) {
		const change *c = &q->acls.at[i];
		const struct kp_update_mirror_topics_res_acls *result = &res->acls.at[i];
		r->acls->pending -= result->error_code == 0;
		created += result->error_code == 0 && !c->remove;
		if (result->error_code != 0)
			mirror_sync_problem(r, KP_PROBLEM_ACL, c->resource_name, "Cannot create an ACL for %.*s (%s: %.*s).%s Correct "
			    "it at the source, or add it to acls.exclude.", SYNC_TEXT(c->principal),
			    rk_err_name(rk_err_of_wire(result->error_code)), SYNC_TEXT(result->error_message),
			    c->permission_type == ACCESS_DENY ? " It is a DENY, so no ALLOW is copied without it." : "");
	}
	if (created > 0)
		rk_say(RK_INFO, "Mirror %s copied %" PRId32 " ACLs from the source.", r->mirror->name, created);
}

/* Before the request, because its response may be lost. */
static void
log_removal(struct sync_round *r, const change *c)
{
	struct access_acl a = { .kind = (uint8_t)c->resource_type, .pattern = (uint8_t)c->pattern_type,
		.op = (uint8_t)c->operation, .permission = (uint8_t)c->permission_type, .name = c->resource_name,
		.principal = c->principal };
	char text[1024];

	rk_mask_unprintable(rk_str_copy(text, sizeof text, describe(r, &a)));
	rk_say(RK_INFO, "Mirror %s removes its copy of the ACL %s, because %s.", r->mirror->name, text,
	    r->pass > 0 && a.permission == ACCESS_ALLOW ? "it may reach resources that are not mirrored"
	    : "the source no longer has it");
}

/* What restricts comes first, so that nobody has more rights here than at the source, even for a moment. */
void
mirror_sync_change_acls(struct sync_round *r)
{
	static const struct sync_api api = { KP_UPDATE_MIRROR_TOPICS, 0, -1, 1, false, on_changed };

	if (r->acls == NULL || r->acls->pending > 0)
		return;
	SYNC_EACH(c, r->acls->changes[r->pass]) {
		struct kp_update_mirror_topics_req *q = mirror_sync_update_request(r, &api, 1, META_MIRROR_ACLS_MAX);
		q->stopped_topics = r->acls->stopped_topics;
		*SYNC_ADD(r, q->acls) = *c;
		r->acls->pending++;
		if (c->remove)
			log_removal(r, c);
	}
	r->again = r->pass == 0 && !r->acls->deny_ignored;
}
