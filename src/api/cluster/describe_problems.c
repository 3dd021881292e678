/* describe_problems.c - key 1287: this node's open problems, its failed reads and writes, and a group's progress. */
#include "base/version/version.h"
#include "protocol/gen/describe_problems.h"
#include "src/api/handlers.h"
#include "src/api/may.h"
#include "src/api/tenant.h"
#include "src/coord/group/group.h"
#include "src/core/outcomes.h"
#include "storage/integrity/sweep.h"

enum { NAME_BYTES = 255, FINDINGS_MAX = CORE_PROBLEM_KINDS * CORE_PROBLEMS_MAX + CORE_SERIES_MAX };

static struct rk_str
copy(struct api_call *c, const char *text)
{
	return rk_arena_str(&c->arena, rk_str_of(text));
}

/* A member of a tenant learns nothing about the principals of others, also on a resource that they share. */
static bool
is_visible(struct api_call *c, const struct core_finding *x)
{
	struct rk_str name = rk_str_of(x->name), tenant = api_caller_prefix(c);
	bool names_client = x->principal[0] != '\0' || (x->resource == CORE_ON_LISTENER && x->place[0] != '\0');

	if (api_is_super_user(c))
		return true;
	if (names_client && tenant.len > 0 && x->tenant_hash != core_outcome_hash(tenant, 0))
		return false;
	if (x->resource == CORE_ON_CLUSTER || x->resource == CORE_ON_LISTENER)
		return true;
	return name.len < NAME_BYTES /* otherwise it may have been cut, so ACLs cannot be matched */
	    && api_sees(c, ACCESS_DESCRIBE, x->resource == CORE_ON_GROUP ? ACCESS_GROUP
	    : x->resource == CORE_ON_TOPIC ? ACCESS_TOPIC : ACCESS_TRANSACTIONAL_ID, name);
}

static bool
has_room(struct api_call *c)
{
	struct kp_describe_problems_res *res = c->res;

	if (res->problems.at == NULL) {
		res->problems.at = rk_arena_raw(&c->arena, FINDINGS_MAX * sizeof *res->problems.at);
		res->notes.at = rk_arena_raw(&c->arena, FINDINGS_MAX * sizeof *res->notes.at);
	}
	return res->problems.at != NULL && res->notes.at != NULL && res->problems.len + res->notes.len < FINDINGS_MAX;
}

static void
add_finding(const struct core_finding *x, void *call)
{
	struct api_call *c = call;
	struct kp_describe_problems_res *res = c->res;

	if (!is_visible(c, x) || !has_room(c))
		return;
	struct kp_describe_problems_res_problems p = { .kind = rk_str_of(core_problem_name(x->kind)), .name = copy(c, x->name),
		.partition = x->partition, .text = copy(c, x->text), .place = copy(c, x->place), .cause = rk_str_of(x->code),
		.value = x->value, .principal = copy(c, x->principal) };
	if (x->is_note)
		res->notes.at[res->notes.len++] = (struct kp_describe_problems_res_notes){ p.kind, p.name, p.partition, p.text,
			p.place, p.cause, p.value, p.principal };
	else
		res->problems.at[res->problems.len++] = p;
}

/* A folder's name begins with its topic's, so it is shown only to a caller who may see that topic. */
static bool
sees_folder(struct api_call *c, const char *folder)
{
	const char *stray = strstr(folder, "-stray"), *end = stray != NULL && stray[6] == '\0' ? stray : strchr(folder, '\0');
	const char *dash = memrchr(folder, '-', (size_t)(end - folder));
	struct rk_str topic = { folder, dash == NULL ? 0 : (int32_t)(dash - folder) };

	return api_is_super_user(c) || api_sees(c, ACCESS_DESCRIBE, ACCESS_TOPIC, topic);
}

static void
add_set_aside(struct api_call *c, const struct st_dir *d)
{
	enum { NAMED_MAX = 10 };
	struct kp_describe_problems_res *res = c->res;
	struct rk_str names = rk_lit(""), path = rk_str_of(st_dir_path(d));
	uint32_t count = 0;
	const char *folder;

	for (uint32_t i = 0; (folder = st_sweep_folder(d, i)) != NULL; i++)
		if (sees_folder(c, folder) && count++ < NAMED_MAX)
			names = rk_arena_print(&c->arena, "%.*s%s%s", (int)rk_max(names.len, 0), names.at, count > 1 ? ", " : "", folder);
	if (count == 0 || names.len < 0 || !has_room(c))
		return;
	struct rk_str text = rk_arena_print(&c->arena, "%s has set-aside records, which retention and compaction do not "
	    "remove, in %" PRIu32 " folder%s: %s%s", st_dir_path(d), count, count > 1 ? "s" : "", names.at,
	    count > NAMED_MAX ? ", ..." : "");
	res->notes.at[res->notes.len++] = (struct kp_describe_problems_res_notes){ rk_lit("set_aside"), path, -1, text,
		path, rk_lit(""), count, rk_lit("") };
}

static void
add_offsets(struct api_call *c, struct rk_str group, struct kp_describe_problems_res *res)
{
	struct coord_shard *shard;
	int32_t kept = 0;

	if (!api_sees(c, ACCESS_DESCRIBE, ACCESS_GROUP, group) || coord_find(c->shared->groups, group, &shard) != RK_OK)
		return;
	coord_group_progress(shard, group, &c->arena, res);
	for (int32_t i = 0; i < res->offsets.len; i++)
		if (api_sees(c, ACCESS_DESCRIBE, ACCESS_TOPIC, res->offsets.at[i].topic))
			res->offsets.at[kept++] = res->offsets.at[i];
	res->offsets.len = kept;
}

static void
add_tls(struct api_call *c, struct kp_describe_problems_res *res)
{
	uint32_t count;
	const struct conf_tls_status *s = core_problems_tls(c->shared->core, &count);

	res->tls.at = count == 0 ? NULL : rk_arena_get(&c->arena, count, sizeof *res->tls.at);
	for (uint32_t i = 0; res->tls.at != NULL && i < count; i++)
		res->tls.at[res->tls.len++] = (struct kp_describe_problems_res_tls){ .listener = copy(c, s[i].listener),
			.between_nodes = s[i].between_nodes, .certificate = copy(c, s[i].certificate), .trust = copy(c, s[i].trust),
			.issuer = copy(c, s[i].issuer) };
}

enum api_fate
api_describe_problems(struct api_call *c, const struct kp_describe_problems_req *q,
    struct kp_describe_problems_res *res)
{
	struct core *core = c->shared->core;

	res->node_id = c->shared->node_id;
	res->version = rk_str_of(rk_version);
	res->time_ms = c->wall_ms;
	for (struct core_topic *t = core_topics_walk(core, NULL); t != NULL; t = core_topics_walk(core, t)) {
		res->produces += (int64_t)t->counts.produce_requests;
		res->failed_produces += (int64_t)t->counts.failed_produce;
		res->fetches += (int64_t)t->counts.fetch_requests;
		res->failed_fetches += (int64_t)t->counts.failed_fetch;
	}
	core_findings_each(core, add_finding, c);
	add_tls(c, res);
	for (uint32_t i = 0; i < core_dirs(core); i++)
		add_set_aside(c, core_dir(core, i));
	if (q->group_id.len >= 0 && !c->controller && c->shared->groups != NULL)
		add_offsets(c, q->group_id, res);
	return API_NOW;
}
