/* describe_mirrors.c - key 1281: the mirrors, their topics, and the state of the partitions that this broker leads.
 *
 * Mirrors and topics come from the metadata image, so every broker lists the same ones, sorted by name. Named topics
 * that belong to no listed mirror are left out. */
#include "protocol/gen/describe_mirrors.h"
#include "base/set.h"
#include "src/api/handlers.h"
#include "src/meta/mirror.h"
#include "src/meta/mirror/defaults.h"
#include "src/mirror/status.h"

typedef struct kp_describe_mirrors_res_mirrors mirror_out;
typedef struct kp_describe_mirrors_res_mirrors_topics topic_out;
typedef struct kp_describe_mirrors_res_mirrors_topics_partitions partition_out;

/* Later partitions report their problem without its message, so that an outage cannot make the response too large. */
enum { MESSAGE_BYTES_MAX = 4 << 20 };

struct entry {
	mirror_out *out;
	struct rk_str prefix;
	int32_t capacity; /* of out->topics */
};

struct listing {
	struct api_call *call;
	const struct kp_describe_mirrors_req *req;
	struct rk_set names; /* of the mirrors; the index leads to the entry */
	struct entry *entry;
	size_t message_bytes;
};

/* A mirror whose stored configuration is invalid is listed without configs. Its partitions report the cause. */
static void
describe_mirror(struct api_call *c, const char *name, struct entry *e)
{
	mirror_out *m = e->out;
	struct conf_mirror conf;
	struct rk_str why;

	m->name = rk_arena_str(&c->arena, rk_str_of(name));
	m->coordinator_id = meta_mirror_coordinator(&c->view, rk_str_of(name));
	e->prefix = meta_mirror_setting(&c->view, rk_str_of(name), "topic.prefix");
	if (!meta_mirror_conf(&c->view, rk_str_of(name), &c->arena, &conf, &why))
		return;
	m->configs.at = rk_arena_get(&c->arena, conf.pair_count, sizeof *m->configs.at);
	for (uint32_t i = 0; i < conf.pair_count && m->configs.at != NULL; i++, m->configs.len++) {
		m->configs.at[i].name = conf.pairs[i].name;
		m->configs.at[i].value = conf_mirror_key_secret(conf.pairs[i].name) ? RK_STR_NULL : conf.pairs[i].value;
	}
}

static bool
next_mirror(const struct listing *l, char name[CONF_MIRROR_NAME_MAX + 1])
{
	while (meta_mirror_next(&l->call->view, name))
		if (l->req->mirror.len < 0 || rk_str_is(l->req->mirror, name))
			return true;
	return false;
}

static void
list_mirrors(struct listing *l, struct kp_describe_mirrors_res *res)
{
	struct rk_arena *a = &l->call->arena;
	char name[CONF_MIRROR_NAME_MAX + 1] = "";
	uint32_t count = 0;

	while (next_mirror(l, name))
		count++;
	l->names = rk_set_make(a, count);
	l->entry = rk_arena_get(a, count, sizeof *l->entry);
	res->mirrors.at = rk_arena_get(a, count, sizeof *res->mirrors.at);
	for (name[0] = '\0'; !a->over && next_mirror(l, name);) {
		struct entry *e = &l->entry[res->mirrors.len];
		e->out = &res->mirrors.at[res->mirrors.len++];
		describe_mirror(l->call, name, e);
		rk_set_add(&l->names, e->out->name, 0);
	}
}

static void
describe_partition(struct listing *l, struct core_partition *p, partition_out *out)
{
	struct mirror_status s;

	mirror_status(p, &s);
	*out = (partition_out){ .partition_index = p->index, .leader_epoch = p->leader_epoch,
		.state = rk_str_of(mirror_state_name(s.state)), .problem = rk_str_of(mirror_problem_name(s.problem)),
		.message = RK_STR_NULL, .log_start_offset = s.log_start, .high_watermark = s.high_watermark,
		.log_end_offset = s.log_end, .replicated = s.replicated, .source_offset = s.source_offset, .lag = s.lag,
		.lag_ms = s.lag_ms, .behind_ms = s.behind_ms, .contact_age_ms = s.contact_age_ms, .source_start = s.source_start,
		.may_start_later = s.may_start_later, .open_transaction = s.open_transaction };
	if (s.message != NULL && l->message_bytes < MESSAGE_BYTES_MAX) {
		out->message = rk_arena_str(&l->call->arena, rk_str_of(s.message));
		l->message_bytes += strlen(s.message);
	}
}

static bool
leads(const struct core_partition *p)
{
	return p != NULL && core_check_leader(p, -1) == RK_OK;
}

static void
list_partitions(struct listing *l, topic_out *out)
{
	struct core_topic *t = core_topic_of(l->call->shared->core, out->topic_id);
	uint32_t count = 0;

	if (t == NULL || t->mirror == NULL)
		return;
	for (uint32_t i = 0; i < t->partitions; i++)
		count += leads(t->partition[i]);
	out->partitions.at = rk_arena_get(&l->call->arena, count, sizeof *out->partitions.at);
	for (uint32_t i = 0; i < t->partitions && out->partitions.at != NULL; i++)
		if (leads(t->partition[i]))
			describe_partition(l, t->partition[i], &out->partitions.at[out->partitions.len++]);
}

/* NULL: the arena is full. */
static topic_out *
append_topic(struct rk_arena *a, struct entry *e)
{
	mirror_out *m = e->out;

	if (m->topics.len == e->capacity) {
		topic_out *larger = rk_arena_get(a, 2 * (size_t)e->capacity + 8, sizeof *larger);
		if (larger == NULL)
			return NULL;
		if (m->topics.len > 0)
			memcpy(larger, m->topics.at, (size_t)m->topics.len * sizeof *larger);
		m->topics.at = larger;
		e->capacity = 2 * e->capacity + 8;
	}
	return &m->topics.at[m->topics.len++];
}

static void
add_topic(struct listing *l, const struct meta_mirror_topic *mirrored)
{
	const struct rk_set_entry *found = rk_set_find(&l->names, rk_str_of(mirrored->mirror), 0);
	struct api_call *c = l->call;
	struct meta_topic topic;

	if (found == NULL || !meta_topic_of(&c->view, mirrored->id, &topic))
		return;
	struct entry *e = &l->entry[found->index];
	struct rk_str name = rk_arena_str(&c->arena, topic.name);
	topic_out *out = c->arena.over ? NULL : append_topic(&c->arena, e);
	if (out == NULL)
		return;
	*out = (topic_out){ .name = name, .topic_id = topic.id, .source_name = name, .partition_count = topic.partitions,
		.state = rk_str_of(meta_mirror_state_name(mirrored->state)) };
	if (e->prefix.len > 0 && name.len > e->prefix.len && memcmp(name.at, e->prefix.at, (size_t)e->prefix.len) == 0)
		out->source_name = (struct rk_str){ name.at + e->prefix.len, name.len - e->prefix.len };
	const struct core_topic *known = core_topic_of(c->shared->core, topic.id);
	out->unconfirmed = mirrored->unconfirmed;
	out->moved = known != NULL && known->conf->mirror_read_only;
	if (l->req->include_partitions)
		list_partitions(l, out);
}

static void
list_topics(struct listing *l)
{
	struct api_call *c = l->call;
	struct rk_set seen = rk_set_make(&c->arena, rk_max(l->req->topics.len, 0));
	struct meta_mirror_topic mirrored = { 0 };
	struct meta_topic topic;

	while (l->req->topics.len < 0 && !c->arena.over && meta_mirror_topic_next(&c->view, &mirrored))
		add_topic(l, &mirrored);
	for (int32_t i = 0; i < l->req->topics.len && !c->arena.over; i++)
		if (meta_topic_named(&c->view, l->req->topics.at[i], &topic) && !rk_set_seen(&seen, l->req->topics.at[i], 0)
		    && meta_mirror_topic(&c->view, topic.id, &mirrored))
			add_topic(l, &mirrored);
}

/* From the core, because that is what refuses producers. */
static void
list_read_only(struct api_call *c, const struct kp_describe_mirrors_req *req, struct kp_describe_mirrors_res *res)
{
	res->read_only_topics.at = rk_arena_get(&c->arena, (size_t)rk_max(req->topics.len, 0), sizeof(struct rk_str));
	res->read_only_topics.len = 0;
	for (int32_t i = 0; i < req->topics.len && !c->arena.over; i++) {
		const struct core_topic *t = core_topic_named(c->shared->core, req->topics.at[i]);
		if (t != NULL && t->conf->mirror_read_only)
			res->read_only_topics.at[res->read_only_topics.len++] = req->topics.at[i];
	}
}

static int
by_name(const void *a, const void *b)
{
	return rk_str_cmp(((const topic_out *)a)->name, ((const topic_out *)b)->name);
}

static void
list_defaults(struct api_call *c, struct kp_describe_mirrors_res *res)
{
	struct meta_mirror_digests *digests = rk_arena_get(&c->arena, 1, sizeof *digests);
	struct conf_topic defaults;

	if (digests == NULL)
		return;
	conf_topic_defaults(c->shared->conf, &defaults);
	*digests = meta_mirror_digest_defaults(&c->view, &defaults);
	res->defaults.at = digests->of;
	res->defaults.len = META_MIRROR_DEFAULTS;
}

enum api_fate
api_describe_mirrors(struct api_call *c, const struct kp_describe_mirrors_req *req, struct kp_describe_mirrors_res *res)
{
	struct listing l = { .call = c, .req = req };

	res->metadata_offset = meta_applied(&c->view, &(int32_t){ 0 });
	if (req->only_defaults) {
		list_defaults(c, res);
		return API_NOW;
	}
	if (req->include_read_only)
		list_read_only(c, req, res);
	list_mirrors(&l, res);
	if (res->mirrors.len == 0 && req->mirror.len >= 0) {
		struct rk_str shown = req->mirror.len <= CONF_MIRROR_NAME_MAX ? req->mirror : rk_lit("(name too long)");
		res->error_code = rk_err_wire(RK_RESOURCE_NOT_FOUND);
		res->error_message = rk_arena_print(&c->arena, "Mirror '%.*s' does not exist. List the mirrors with "
		    "rookery-cluster-mirrors --list.", shown.len, shown.at);
		return API_NOW;
	}
	list_topics(&l);
	for (int32_t i = 0; i < res->mirrors.len; i++)
		if (res->mirrors.at[i].topics.len > 1)
			qsort(res->mirrors.at[i].topics.at, (size_t)res->mirrors.at[i].topics.len, sizeof(topic_out), by_name);
	return API_NOW;
}
