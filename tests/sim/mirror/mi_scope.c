/* mi_scope.c - what the mirror from A to B may change: ACLs, and where its logs begin. See mirror.h.
 *
 * ACLs on all topics come and go at A. Each image that the checks read at B is a prefix of its metadata log. */
#include "protocol/gen/alter_mirror.h"
#include "protocol/gen/create_acls.h"
#include "protocol/gen/delete_acls.h"
#include "src/access/acl.h"
#include "src/node/inside.h"
#include "tests/sim/mirror/mirror.h"

/* The first is also granted at B. The DENY is created with every ALLOW, and never deleted. */
static const char *const principals[] = { "User:both", "User:one", "User:*", "User:denied" };
enum { BOTH, DENIED = 3, ALLOWS = (1 << DENIED) - 1, ANY = 1 };

void
mi_scope_plan(struct mi_plan *p)
{
	p->acls = !p->fuzzes && mi_percent(40);
	p->starts_late = !p->fails_back && !p->unclean && !p->compacts && mi_percent(20);
}

int32_t
mi_scope_configs(const struct mi_site *s, struct kp_alter_mirror_req_configs *to)
{
	int32_t count = 0;

	if (s->index == 1 && mi.plan.acls)
		to[count++] = (struct kp_alter_mirror_req_configs){ rk_lit("sync.acls.enabled"), rk_lit("true") };
	if (s->index == 1 && mi.plan.starts_late)
		to[count++] = (struct kp_alter_mirror_req_configs){ rk_lit("start.position"),
			mi_percent(50) ? rk_lit("latest") : rk_lit("2100-01-01T00:00:00Z") };
	return count;
}

static bool
has_only_undone_records(const struct mi_log *l)
{
	for (uint32_t i = 0; i < l->count; i++)
		if (l->path[i]->origin != l)
			return false;
	return l->site->undid_stop && l->site->mirrors;
}

/* Only a log that has never had a copied record may begin late, and not after what the source had. */
void
mi_note_start(struct mi_log *l, int64_t start)
{
	if (!mi.plan.starts_late || l->site->index == 0 || start <= l->part->deleted
	    || (l->filled && !has_only_undone_records(l)))
		return;
	if (l->filled && !l->may_skip)
		l->may_skip = l->skips_once = true;
	if (start > l->peer->highest)
		mi_fail(l, "the copy begins at offset %" PRId64 ", after the source's end", start);
	l->part->deleted = start;
	mi.covered[MI_LATE_START]++;
}

/* --- ACLs */

static void
on_response(struct cl_ask *a, const void *res)
{
	const struct kp_create_acls_res *r = res;

	if (a->conn->who->cl == mi.site[1].cl && r != NULL && r->results.len == 1 && r->results.at->error_code == 0)
		mi.has_local_acl = true;
}

static struct kp_create_acls_req_creations
creation(int who, const char *topic)
{
	return (struct kp_create_acls_req_creations){ ACCESS_TOPIC, rk_str_of(topic), ACCESS_LITERAL,
		rk_str_of(principals[who]), rk_lit("*"), ACCESS_READ, who == DENIED ? ACCESS_DENY : ACCESS_ALLOW };
}

static void
change_some_acl(void)
{
	struct mi_site *s = &mi.site[!mi.has_local_acl && mi_percent(10)];
	int who = (int)sim_below(mi.sim, DENIED);
	struct kp_create_acls_req_creations acls[] = { creation(DENIED, "*"), creation(who, "*") };
	struct kp_delete_acls_req_filters filter = { ANY, RK_STR_NULL, ANY, acls[1].principal, RK_STR_NULL, ANY, ANY };
	struct kp_create_acls_req create = { .creations = { acls, 2 } };
	struct kp_delete_acls_req delete = { .filters = { &filter, 1 } };
	bool adds = s->index == 1 || mi_percent(55);

	if (s->index == 1) {
		acls[0] = creation(BOTH, s->cl->topic[0].name);
		create.creations.len = 1;
	}
	cl_ask(&s->deleter, cl_some_broker(s->cl), adds ? KP_CREATE_ACLS : KP_DELETE_ACLS, 2,
	    adds ? (const void *)&create : &delete, MI_TIMEOUT, on_response, NULL);
}

/* One bit for each principal that has an ACL with this name. */
static uint32_t
acls_on(struct cl *cl, const struct meta_view *v, const char *name, bool copies)
{
	struct meta_acls it;
	uint32_t bits = 0;

	for (bool more = meta_acls_begin(&it, v); more; more = meta_acls_next(&it))
		for (uint32_t who = 0; who < rk_countof(principals); who++) {
			if (!rk_str_is(it.acl.principal, principals[who]))
				continue;
			if (cl == mi.site[1].cl && (it.acl.pattern_type != ACCESS_LITERAL || rk_str_is(it.acl.resource_name, "*")))
				cl_fail(cl, "an ACL of %s reaches topics that are not mirrored", principals[who]);
			if (rk_str_is(it.acl.resource_name, name) && meta_mirror_acl_is_copy(&it.acl) == copies)
				bits |= 1u << who;
		}
	meta_acls_end(&it);
	return bits;
}

static bool
begin_view(const struct cl_node *n, struct meta_view *v)
{
	if (n->state == CL_DOWN || n->node->ended || node_failed(n->node))
		return false;
	meta_view_begin(n->node->image, v);
	return true;
}

static void
check_topic(struct mi_log *l, const struct meta_view *v)
{
	uint32_t copies = acls_on(l->site->cl, v, l->part->topic->name, true);
	struct meta_mirror_topic state = { .state = META_MIRROR_NONE };
	struct meta_topic topic;

	if (meta_topic_named(v, rk_str_of(l->part->topic->name), &topic))
		(void)meta_mirror_topic(v, topic.id, &state);
	if (copies != 0 && (state.state == META_MIRROR_NONE || state.state == META_MIRROR_PENDING))
		mi_fail(l, "ACLs were copied for a topic that is not mirrored");
	if ((copies & ALLOWS) != 0 && (copies >> DENIED) == 0)
		mi_fail(l, "an ALLOW was copied without the source's DENY");
	if (state.state != META_MIRROR_STOPPED)
		return;
	copies &= ~(1u << BOTH); /* it becomes local when B's administrator grants it */
	if (l->acls_boundary == state.boundary_epoch && l->acls_at_stop != copies)
		mi_fail(l, "the ACLs of a stopped topic changed from %#x to %#x", l->acls_at_stop, copies);
	l->acls_boundary = state.boundary_epoch;
	l->acls_at_stop = copies;
}

void
mi_acls_step(void)
{
	struct mi_site *s = &mi.site[1];
	struct meta_view v;

	if (!mi.plan.acls || mi_failed())
		return;
	if (mi.faults && mi_percent(40))
		change_some_acl();
	for (const struct cl_node *n = s->cl->node; n < s->cl->node + s->cl->nodes; n++) {
		if (!begin_view(n, &v))
			continue;
		for (uint32_t t = 0; t < mi.plan.topics; t++)
			check_topic(&s->log[t][0], &v);
		meta_view_end(&v);
	}
}

bool
mi_acls_synced(struct mi_site *s)
{
	struct meta_view here, there;
	bool equal = true;

	if (!mi.plan.acls || s->index == 0)
		return true;
	if (!begin_view(&s->peer->cl->node[cl_some_broker(s->peer->cl)], &there))
		return mi_waiting("a source broker is down");
	uint32_t wanted = acls_on(s->peer->cl, &there, "*", false);
	meta_view_end(&there);
	if (!begin_view(&s->cl->node[cl_some_broker(s->cl)], &here))
		return mi_waiting("a broker is down");
	for (uint32_t t = 0; t < mi.plan.topics; t++) {
		const char *name = s->cl->topic[t].name;
		uint32_t local = acls_on(s->cl, &here, name, false), copies = acls_on(s->cl, &here, name, true);
		if (t == 0 && mi.has_local_acl && local == 0)
			equal = mi_waiting("the local ACL on %s is gone", name);
		if (mi_is_mirrored(t) && copies != (wanted & ~local))
			equal = mi_waiting("%s has the ACLs %#x, but the source %#x", name, copies, wanted);
	}
	meta_view_end(&here);
	mi.covered[MI_ACLS] += equal && wanted != 0;
	return equal;
}
