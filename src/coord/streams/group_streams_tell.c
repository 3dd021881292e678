/* group_streams_tell.c - what is told of a streams group: to its members, why they wait and where the others are; to
 * people, all of it. And what others ask of it: may offsets be committed, does it read a topic. */
#include "base/join.h"
#include "base/set.h"
#include "protocol/desc.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/join_group.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/streams_group_describe.h"
#include "protocol/gen/streams_group_heartbeat.h"
#include "protocol/gen/streams_group_topology_description_update.h"
#include "src/coord/streams/group_streams.h"

typedef struct kp_streams_group_heartbeat_res beat_t;
typedef struct kp_streams_group_heartbeat_res_partitions_by_user_endpoint endpoint_t;
typedef struct kp_streams_group_describe_res_groups group_t;
typedef struct kp_streams_group_describe_res_groups_members member_t;
typedef struct kp_streams_group_describe_res_groups_topology_subtopologies sub_t;
typedef struct kp_streams_group_topology_description_update_req draw_t;

enum { STALE_TOPOLOGY = 0, SHUTDOWN_APPLICATION = 4, ASSIGNMENT_DELAYED, MISSING_CLIENT_TAGS, STATUSES };
_Static_assert((int)COORD_NO_INTERNAL == (int)COORD_STREAMS_NO_INTERNAL, "a fit is its status");
enum { SOURCE = 1, PROCESSOR, SINK };          /* nodes of a description */
enum { NOT_STORED = 1, AVAILABLE = 3 };        /* what became of one that was asked for */
enum { DRAWING_MAX = 1 << 20, FIRST_PAUSE_MS = 30000, LAST_PAUSE_MS = 3600000, COMMITS_WITH_EPOCH = 9 };

#define TEXT(s) (int)rk_min((s).len, 250), (s).at
/* Room for n in a list, which is empty. */
#define ROOM(list, n) ((list).len = 0, (list).at = rk_arena_get(a, (size_t)(n) + 1, sizeof *(list).at))

static const char in_memory[] = "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin";

const char *
coord_streams_state(const struct coord_group *g)
{
	const struct coord_streams *k = g->streams;

	rk_assert(k != NULL && k->count >= 0);
	rk_assert(k->group == g);
	if (k->count == 0)
		return "Empty";
	if (k->topology == NULL || k->topology->told.epoch != k->validated)
		return "NotReady";
	if (k->epoch > k->target_epoch)
		return "Assigning";
	rk_list_each(&k->members, l) {
		const struct coord_streamer *m = rk_of(l, struct coord_streamer, link);
		if (m->at.state != COORD_TASKS_STABLE || m->at.epoch != k->target_epoch)
			return "Reconciling";
	}
	return "Stable";
}

/* --- to members */
static void
status(beat_t *res, int8_t code, struct rk_str text)
{
	rk_assert(code >= 0 && code < STATUSES);
	rk_assert(res->status.len < STATUSES);
	res->status.at[res->status.len++] = (typeof(*res->status.at)){ code, text.len < 0 ? rk_lit("") : text };
}

static void
lacking_tags(const struct coord_streams_turn *t, beat_t *res)
{
	struct rk_str *tag;
	struct rk_set has = rk_set_make(t->arena, t->says.client_tags.len);
	struct rk_join lacking = rk_join_make(t->arena, ", ");
	int32_t tags = coord_streams_tags(t->group, t->arena, &tag);

	for (int32_t k = 0; tags > 0 && k < t->says.client_tags.len; k++)
		rk_set_add(&has, t->says.client_tags.at[k].key, 0);
	for (int32_t i = 0; i < tags; i++)
		if (rk_set_find(&has, tag[i], 0) == NULL)
			rk_join_add(&lacking, rk_arena_print(t->arena, "client.tag.%.*s", TEXT(tag[i])));
	struct rk_str all = rk_join_text(&lacking);
	if (all.len > 0)
		status(res, MISSING_CLIENT_TAGS, rk_arena_print(t->arena,
		    "Missing client tags that the group's streams.rack.aware.assignment.tags requires: %.*s.", all.len, all.at));
}

void
coord_streams_statuses(const struct coord_streams_turn *t, int16_t version, bool ends, beat_t *res)
{
	const struct coord_topology *y = t->topology;
	struct rk_str ender = t->k->ender.len < 0 && ends ? t->id : t->k->ender;
	struct rk_arena *a = t->arena;

	rk_assert(t->id.len > 0);
	rk_assert(y->fit != COORD_UNLAID && y->fit != COORD_INVALID);
	if (ROOM(res->status, STATUSES) == NULL)
		return;
	if (t->says.topology_epoch < y->told.epoch)
		status(res, STALE_TOPOLOGY, rk_arena_print(a,
		    "The member's topology is outdated: the group's topology epoch is %d, and the member's is %d.",
		    y->told.epoch, t->says.topology_epoch));
	if (t->waits != COORD_WAITS_NOT)
		status(res, ASSIGNMENT_DELAYED, t->waits == COORD_WAITS_FOR_MEMBERS
		    ? rk_lit("Assignment delayed due to the configured initial rebalance delay.")
		    : rk_lit("Assignment delayed due to the configured assignment interval."));
	if (y->fit != COORD_READY)
		status(res, (int8_t)y->fit, rk_arena_str(a, rk_str_of(y->why)));
	if (ender.len >= 0)
		status(res, SHUTDOWN_APPLICATION, rk_arena_print(a,
		    "The member %.*s failed and requested the shutdown of the application.", TEXT(ender)));
	if (version >= 1)
		lacking_tags(t, res);
}

/* How many of these, which ascend, are below the bound. */
static int32_t
below(const int32_t *index, int32_t count, int32_t bound)
{
	int32_t low = 0;

	rk_assert(count >= 0);
	while (low < count) {
		int32_t mid = low + (count - low) / 2;
		if (index[mid] < bound)
			low = mid + 1;
		else
			count = mid;
	}
	rk_assert(low == count);
	return low;
}

/* The partitions that these tasks read, as far as their topics have them. */
#define READ_BY(list, parts)                                                                                         \
	do {                                                                                                             \
		struct coord_run *run;                                                                                       \
		const struct coord_sub *s;                                                                                   \
		int32_t runs = coord_streams_runs(t->k, parts, a, &run), most = 0;                                           \
		for (int32_t i = 0; i < runs; i++)                                                                           \
			most += (s = coord_topology_sub(t->topology, run[i].id)) == NULL ? 0 : s->reads;                         \
		ROOM(list, most);                                                                                            \
		for (int32_t i = 0; i < runs && !a->over; i++)                                                               \
			for (int32_t k = 0; (s = coord_topology_sub(t->topology, run[i].id)) != NULL && k < s->reads; k++) {     \
				const struct coord_use *u = &t->topology->topic[s->topic[k]];                                        \
				int32_t n = below(run[i].index, run[i].count, u->exists);                                            \
				if (n > 0)                                                                                           \
					(list).at[(list).len++] = (typeof(*(list).at)){ rk_arena_str(a, u->name), { run[i].index, n } }; \
			}                                                                                                        \
	} while (0)

static void
endpoint(const struct coord_streams_turn *t, const coord_streamer_says *says, const struct coord_tasks *has,
    beat_t *res)
{
	struct rk_arena *a = t->arena;

	if (says->user_endpoint == NULL)
		return;
	rk_assert(res->partitions_by_user_endpoint.at != NULL);
	rk_assert(res->partitions_by_user_endpoint.len <= t->k->count);
	endpoint_t *o = &res->partitions_by_user_endpoint.at[res->partitions_by_user_endpoint.len++];
	o->user_endpoint.host = rk_arena_str(a, says->user_endpoint->host);
	o->user_endpoint.port = says->user_endpoint->port;
	READ_BY(o->active_partitions, has->role[COORD_ACTIVE]);
	READ_BY(o->standby_partitions, coord_parts_sum(has->role[COORD_STANDBY], has->role[COORD_WARMUP], a));
}

void
coord_streams_endpoints(const struct coord_streams_turn *t, beat_t *res)
{
	struct rk_arena *a = t->arena;
	coord_streamer_says says;

	rk_assert(t->id.len > 0 && t->topology != NULL);
	if (ROOM(res->partitions_by_user_endpoint, t->k->count + 1) == NULL)
		return;
	rk_list_each(&t->k->members, l) {
		const struct coord_streamer *m = rk_of(l, struct coord_streamer, link);
		if (m == t->old || m == t->gone || !m->endpoint)
			continue;
		coord_streamer_said(m, a, &says);
		endpoint(t, &says, &m->at.has, res);
	}
	endpoint(t, &t->says, &t->at.has, res);
}

/* Repartition topics and changelogs look alike, in every message. */
#define WITH_INFO(s, place, what)                                                                                    \
	do {                                                                                                             \
		if ((place) < (s)->reads)                                                                                    \
			what((s)->told->repartition_source_topics.at[(place) - (s)->sources]);                                   \
		else                                                                                                         \
			what((s)->told->state_changelog_topics.at[(place) - (s)->reads]);                                        \
	} while (0)
#define CONFIGS(list, info)                                                                                          \
	do {                                                                                                             \
		for (ROOM(list, (info).topic_configs.len); (list).at != NULL && (list).len < (info).topic_configs.len;       \
		     (list).len++)                                                                                           \
			(list).at[(list).len] = (typeof(*(list).at)){ rk_arena_str(a, (info).topic_configs.at[(list).len].key),  \
				rk_arena_str(a, (info).topic_configs.at[(list).len].value) };                                        \
	} while (0)
#define TO_MAKE(info)                                                                                                \
	do {                                                                                                             \
		o->replication_factor = (info).replication_factor == 0 ? -1 : (info).replication_factor;                     \
		CONFIGS(o->configs, info);                                                                                   \
	} while (0)

void
coord_streams_missing(const struct coord_topology *y, struct rk_arena *a, struct kp_create_topics_req *q)
{
	rk_assert(y->fit == COORD_NO_INTERNAL);
	ROOM(q->topics, y->topics);
	for (int32_t i = 0; q->topics.at != NULL && i < y->topics; i++) {
		const struct coord_use *u = &y->topic[i];
		if (u->maker == NULL || u->exists > 0)
			continue;
		struct kp_create_topics_req_topics *o = &q->topics.at[q->topics.len++];
		o->name = rk_arena_str(a, u->name);
		o->num_partitions = coord_topology_wants(y, u->maker, u->place);
		WITH_INFO(u->maker, u->place, TO_MAKE);
	}
	rk_assert(a->over || q->topics.len > 0);
}

/* --- offsets */
enum rk_err
coord_streams_may_commit(struct coord_group *g, const struct kp_offset_commit_req *q, int16_t version, bool in_txn)
{
	const struct coord_streamer *m = coord_streamer_get(g->streams, q->member_id);
	int32_t epoch = q->generation_id_or_member_epoch;

	rk_assert(m == NULL || m->group == g);
	rk_assert(g->kind == COORD_GROUP_STREAMS);
	if ((epoch < 0 && g->streams->count == 0)
	    || (in_txn && epoch == -1 && q->member_id.len <= 0 && q->group_instance_id.len < 0))
		return RK_OK;
	if (m == NULL)
		return RK_UNKNOWN_MEMBER_ID;
	if (version < COMMITS_WITH_EPOCH && !in_txn)
		return RK_UNSUPPORTED_VERSION;
	return epoch > m->at.epoch ? RK_STALE_MEMBER_EPOCH : RK_OK;
}

/* It came with an older epoch: was the task that reads this partition its own already? */
enum rk_err
coord_streams_may_commit_part(const struct coord_group *g, struct rk_str id, int32_t epoch, struct rk_uuid topic,
    int32_t index)
{
	struct coord_streams *k = g->streams;
	const struct coord_streamer *m = coord_streamer_get(k, id);
	const struct core_topic *named = core_topic_of(g->home->core, topic);

	if (m == NULL || epoch == m->at.epoch || named == NULL) /* a topic that is not there has its error */
		return RK_OK;
	rk_assert(epoch < m->at.epoch);
	const struct coord_use *u = k->topology == NULL ? NULL : coord_topology_topic(k->topology, named->name);
	if (u == NULL || u->reader < 0)
		return RK_STALE_MEMBER_EPOCH;
	rk_assert(u->reader < k->topology->subs);
	struct rk_uuid sub = coord_task_topic(coord_streams_number(k, k->topology->sub[u->reader].id, false));
	const struct coord_part *p = coord_parts_find(&m->at.has.role[COORD_ACTIVE], sub, index);
	if (p == NULL)
		p = coord_parts_find(&m->at.leaves.role[COORD_ACTIVE], sub, index);
	return p != NULL && epoch >= p->epoch ? RK_OK : RK_STALE_MEMBER_EPOCH;
}

enum rk_err
coord_streams_may_fetch(const struct coord_group *g, struct rk_str id, int32_t epoch)
{
	const struct coord_streamer *m = coord_streamer_get(g->streams, id);

	rk_assert(m == NULL || m->group == g);
	rk_assert(g->kind == COORD_GROUP_STREAMS);
	if (id.len < 0)
		return epoch < 0 ? RK_OK : RK_UNKNOWN_SERVER_ERROR;
	return m == NULL ? RK_UNKNOWN_MEMBER_ID : epoch == m->at.epoch ? RK_OK : RK_STALE_MEMBER_EPOCH;
}

bool
coord_streams_reads(const struct coord_group *g, struct rk_str topic)
{
	const struct coord_streams *k = g->streams;
	const struct coord_use *u = k->count == 0 || k->topology == NULL ? NULL : coord_topology_topic(k->topology, topic);

	rk_assert(u == NULL || rk_utf16_cmp(u->name, topic) == 0);
	return u != NULL && u->reader >= 0;
}

/* --- descriptions of topologies (KIP-1331). They are kept in the group's memory, as by the one plugin that Kafka
 * brings. A coordinator that has none asks for it, whatever the records say of what another one has had. */
bool
coord_streams_keeps_drawings(const struct conf *c)
{
	return c->group_streams_topology_description_plugin_class != NULL
	    && strcmp(c->group_streams_topology_description_plugin_class, in_memory) == 0;
}

void
coord_streams_plugins_tell(const struct conf *c)
{
	const char *class = c->group_streams_topology_description_plugin_class;

	for (uint32_t i = 0; i < c->group_streams_assignors.count; i++)
		if (strcmp(c->group_streams_assignors.at[i], "sticky") != 0)
			rk_say(RK_WARN, "group.streams.assignors: the assignor %s is not supported. All streams groups use the sticky "
			    "assignor. Remove it from the list.", c->group_streams_assignors.at[i]);
	if (class != NULL && class[0] != '\0' && !coord_streams_keeps_drawings(c))
		rk_say(RK_WARN, "group.streams.topology.description.plugin.class: %s is not supported, so topology descriptions are "
		    "not stored. The supported class is %s.", class, in_memory);
}

bool
coord_streams_wants_drawing(struct coord_streams *k, struct rk_arena *a)
{
	struct coord_all *all = k->group->home->all;
	coord_streams_epochs e;

	rk_assert(k->topology != NULL);
	if (k->drawing.len >= 0 || !coord_streams_keeps_drawings(all->conf) || rk_now(all->env) < k->drawing_ms)
		return false;
	coord_streams_stand(k, a, &e);
	if (e.failed_description_topology_epoch == k->topology->told.epoch)
		return false;
	k->drawing_pause_ms = rk_min(rk_max(2 * k->drawing_pause_ms, FIRST_PAUSE_MS), LAST_PAUSE_MS);
	k->drawing_ms = rk_now(all->env) + k->drawing_pause_ms;
	rk_assert(k->drawing_pause_ms >= FIRST_PAUSE_MS);
	return true;
}

#define KNOWN(node) ((node).node_type >= SOURCE && (node).node_type <= SINK)

static bool
well_drawn(const struct kp_streams_group_topology_description_update_req_topology_description *d)
{
	bool fine = true;

	for (int32_t i = 0; i < d->subtopologies.len; i++)
		for (int32_t k = 0; k < d->subtopologies.at[i].nodes.len; k++)
			fine &= KNOWN(d->subtopologies.at[i].nodes.at[k]);
	for (int32_t i = 0; i < d->global_stores.len; i++)
		fine &= d->global_stores.at[i].source.node_type == SOURCE && d->global_stores.at[i].processor.node_type == PROCESSOR;
	return fine;
}

static enum rk_err
may_draw(const struct coord_group *g, const draw_t *q, struct rk_arena *a, struct rk_str *why)
{
	const struct coord_topology *y = g == NULL || g->streams == NULL ? NULL : g->streams->topology;
	enum rk_err err = y == NULL ? RK_GROUP_ID_NOT_FOUND
	    : coord_streamer_get(g->streams, q->member_id) == NULL ? RK_UNKNOWN_MEMBER_ID
	    : q->topology_epoch != y->told.epoch || !well_drawn(&q->topology_description) ? RK_INVALID_REQUEST : RK_OK;

	if (err == RK_GROUP_ID_NOT_FOUND)
		*why = rk_arena_print(a, "Streams group %.*s not found.", TEXT(q->group_id));
	else if (err == RK_UNKNOWN_MEMBER_ID)
		*why = rk_arena_print(a, "Member %.*s is not a member of group %.*s.", TEXT(q->member_id), TEXT(q->group_id));
	else if (err != RK_OK && q->topology_epoch != y->told.epoch)
		*why = rk_arena_print(a, "Topology epoch %d does not match the group's current topology epoch %d.",
		    q->topology_epoch, y->told.epoch);
	else if (err != RK_OK)
		*why = rk_lit("The topology description is invalid: each node must be a source, a processor or a sink, and a global "
		    "store needs one source and one processor.");
	return err;
}

bool
coord_streams_draw(struct coord_shard *s, struct coord_group_asker *ask, const draw_t *q,
    struct kp_streams_group_topology_description_update_res *res)
{
	struct coord_group *g = coord_group_get(coord_shard_state(s), q->group_id);
	struct kp_desc d = kp_part(&kp_streams_group_topology_description_update_req_d, "topology_description");
	enum rk_err err = may_draw(g, q, ask->arena, &res->error_message);
	struct coord_streams_turn t;

	rk_assert(coord_streams_keeps_drawings(coord_shard_all(s)->conf));
	ask->res = res;
	ask->member = NULL;
	ask->code = &res->error_code;
	ask->put.done = coord_group_written;
	res->error_code = rk_err_wire(err);
	if (err != RK_OK)
		return false;
	struct rk_str bytes = coord_bytes(0, &d, 0, &q->topology_description, ask->arena);
	bool fits = bytes.len >= 2 && bytes.len <= DRAWING_MAX;
	if (fits && coord_group_admit(g, bytes.len - 2 - g->streams->drawing.len, RK_GROWTH_NEW, ask->arena,
	    &res->error_message) != RK_OK) {
		res->error_code = rk_err_wire(RK_STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED);
		return false;
	}
	coord_streams_begin(&t, g, ask->arena);
	int32_t *noted = fits ? &t.epochs.stored_description_topology_epoch : &t.epochs.failed_description_topology_epoch;
	if (*noted != q->topology_epoch) {
		*noted = q->topology_epoch;
		coord_streams_put_epochs(&t);
	}
	if ((err = coord_streams_write(&t, &ask->put)) != RK_OK) {
		res->error_code = rk_err_wire(err == RK_RECORD_LIST_TOO_LARGE ? RK_UNKNOWN_SERVER_ERROR : err);
	} else if (fits) {
		coord_group_set(&t.k->drawing, (struct rk_str){ bytes.at + 2, bytes.len - 2 });
		coord_streams_resized(t.k, NULL);
	} else {
		res->error_code = rk_err_wire(RK_STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED);
		res->error_message = rk_lit("The topology description is larger than 1 MiB.");
	}
	rk_assert(t.records <= 1);
	return err == RK_OK;
}

/* --- to people */
static int
by_name(const void *a, const void *b)
{
	return rk_utf16_cmp(*(const struct rk_str *)a, *(const struct rk_str *)b);
}

#define NAMES(list, from, to)                                                                                        \
	do {                                                                                                             \
		for (ROOM(list, (to) - (from)); (list).at != NULL && (list).len < (to) - (from); (list).len++)               \
			(list).at[(list).len] = rk_arena_str(a, y->topic[s->topic[(from) + (list).len]].name);                   \
		if (!a->over)                                                                                                \
			qsort((list).at, (size_t)(list).len, sizeof *(list).at, by_name);                                        \
	} while (0)
#define INFOS(list, from, first)                                                                                     \
	do {                                                                                                             \
		ROOM(list, (from).len);                                                                                      \
		for (int32_t i = 0; (list).at != NULL && i < (from).len; i++, (list).len++) {                                \
			(list).at[i].name = rk_arena_str(a, (from).at[i].name);                                                  \
			(list).at[i].partitions = y->fit == COORD_READY ? coord_topology_wants(y, s, (first) + i)                \
									: (from).at[i].partitions;                                               \
			(list).at[i].replication_factor = (from).at[i].replication_factor;                                       \
			CONFIGS((list).at[i].topic_configs, (from).at[i]);                                                       \
		}                                                                                                            \
		if (!a->over)                                                                                                \
			qsort((list).at, (size_t)(list).len, sizeof *(list).at, by_name);                                        \
	} while (0)

/* With the numbers of partitions that were decided when it is ready; else as the application has said it. */
static void
describe_topology(const struct coord_topology *y, struct rk_arena *a, group_t *o)
{
	rk_assert(o->topology == NULL);
	o->topology = rk_arena_get(a, 1, sizeof *o->topology);
	if (o->topology == NULL || ROOM(o->topology->subtopologies, y->subs) == NULL)
		return;
	o->topology->epoch = y->told.epoch;
	for (const struct coord_sub *s = y->sub; s < y->sub + y->subs; s++) {
		sub_t *to = &o->topology->subtopologies.at[o->topology->subtopologies.len++];
		to->subtopology_id = rk_arena_str(a, s->id);
		NAMES(to->source_topics, 0, s->sources);
		NAMES(to->repartition_sink_topics, s->logs, s->topics);
		INFOS(to->repartition_source_topics, s->told->repartition_source_topics, s->sources);
		INFOS(to->state_changelog_topics, s->told->state_changelog_topics, s->reads);
	}
	rk_assert(o->topology->subtopologies.len == y->subs);
}

#define OFFSETS(list, from)                                                                                          \
	do {                                                                                                             \
		for (ROOM(list, (from).count); (list).at != NULL && (list).len < (from).count; (list).len++)                 \
			(list).at[(list).len] = (typeof(*(list).at)){ rk_arena_str(a, k->sub[(from).at[(list).len].number]),     \
				(from).at[(list).len].index, (from).at[(list).len].offset };                                         \
	} while (0)

static void
describe_member(const struct coord_streamer *m, struct rk_arena *a, member_t *o)
{
	const struct coord_streams *k = m->group->streams;
	struct coord_streamer copy = { .said = rk_arena_str(a, m->said) }; /* the member may be gone when the answer leaves */
	coord_streamer_says s;

	rk_assert(k != NULL);
	rk_assert(m->said.len >= 0);
	if (copy.said.len < 0)
		return;
	coord_streamer_said(&copy, a, &s);
	*o = (member_t){ .member_id = rk_arena_str(a, m->id), .member_epoch = m->at.epoch, .instance_id = s.instance_id,
		.rack_id = s.rack_id, .client_id = s.client_id, .client_host = s.client_host, .topology_epoch = s.topology_epoch,
		.process_id = s.process_id };
	if (s.user_endpoint != NULL && (o->user_endpoint = rk_arena_get(a, 1, sizeof *o->user_endpoint)) != NULL)
		*o->user_endpoint = (typeof(*o->user_endpoint)){ s.user_endpoint->host, s.user_endpoint->port };
	ROOM(o->client_tags, s.client_tags.len);
	for (int32_t i = 0; o->client_tags.at != NULL && i < s.client_tags.len; i++, o->client_tags.len++)
		o->client_tags.at[i] = (typeof(*o->client_tags.at)){ s.client_tags.at[i].key, s.client_tags.at[i].value };
	OFFSETS(o->task_offsets, m->offsets);
	OFFSETS(o->task_end_offsets, m->ends);
	COORD_TASKS_PUT(o->assignment, k, m->at.has, a);
	COORD_TASKS_PUT(o->target_assignment, k, m->target, a);
}

/* Each kind of node has its own fields alone. */
#define TIDY(node)                                                                                                   \
	((node).source_topics.len *= (node).node_type == SOURCE, (node).stores.len *= (node).node_type == PROCESSOR,     \
	    (node).sink_topic = (node).node_type == SINK ? (node).sink_topic : RK_STR_NULL)

static void
describe_drawing(const struct coord_streams *k, struct rk_arena *a, group_t *o)
{
	struct kp_desc d = kp_part(&kp_streams_group_describe_res_d, "groups.topology_description");
	struct rk_str bytes = rk_arena_str(a, k->drawing);
	typeof(o->topology_description) to = rk_arena_get(a, 1, sizeof *to);

	rk_assert(d.size == sizeof *to);
	o->topology_description_status = NOT_STORED;
	if (bytes.len < 0 || to == NULL || kp_read(&d, 1, bytes.at, (size_t)bytes.len, a, to, NULL) != RK_OK) {
		rk_assert(k->drawing.len < 0 || a->over);
		return;
	}
	for (int32_t i = 0; i < to->subtopologies.len; i++)
		for (int32_t n = 0; n < to->subtopologies.at[i].nodes.len; n++)
			TIDY(to->subtopologies.at[i].nodes.at[n]);
	for (int32_t i = 0; i < to->global_stores.len; i++)
		TIDY(to->global_stores.at[i].source), TIDY(to->global_stores.at[i].processor);
	o->topology_description = to;
	o->topology_description_status = AVAILABLE;
}

void
coord_streams_undescribed(group_t *o, struct rk_str name, enum rk_err err, struct rk_str why)
{
	rk_assert(name.len >= 0);
	*o = (group_t){ .error_code = rk_err_wire(err), .error_message = why, .group_id = name, .group_state = rk_lit(""),
		.authorized_operations = INT32_MIN, .assignor_name = RK_STR_NULL };
}

static void
described(struct coord_write *w, enum rk_err err)
{
	struct coord_group_asker *a = rk_of(w, struct coord_group_asker, put);
	group_t *o = a->res;

	if (err != RK_OK)
		coord_streams_undescribed(o, o->group_id, err, RK_STR_NULL);
	coord_group_answer(a);
}

bool
coord_streams_describe(struct coord_shard *s, struct coord_group_asker *ask, struct rk_str name, bool drawing,
    group_t *o)
{
	struct coord_group *g = coord_group_get(coord_shard_state(s), name);
	struct rk_arena *a = ask->arena;

	ask->res = o;
	ask->member = NULL;
	ask->put.done = described;
	if (g == NULL || g->kind != COORD_GROUP_STREAMS) { /* in the words that Kafka's command prints */
		coord_streams_undescribed(o, name, RK_GROUP_ID_NOT_FOUND, rk_arena_print(a, "Group %.*s %s.", name.len, name.at,
		    g == NULL ? "not found" : "is not a streams group"));
		return false;
	}
	const struct coord_streams *k = g->streams;
	rk_assert(k != NULL && k->group == g);
	coord_streams_undescribed(o, name, RK_OK, RK_STR_NULL);
	o->group_state = rk_str_of(coord_streams_state(g));
	o->group_epoch = k->epoch;
	o->assignment_epoch = k->target_epoch;
	o->assignor_name = rk_lit("sticky");
	if (k->topology != NULL)
		describe_topology(k->topology, a, o);
	if (ROOM(o->members, k->count) != NULL)
		rk_list_each(&k->members, l)
			if (rk_of(l, struct coord_streamer, link)->said.len >= 0)
				describe_member(rk_of(l, struct coord_streamer, link), a, &o->members.at[o->members.len++]);
	if (drawing)
		describe_drawing(k, a, o);
	rk_assert(o->members.len <= k->count);
	if (!a->over)
		return coord_shard_settle(s, &ask->put);
	coord_streams_undescribed(o, name, RK_UNKNOWN_SERVER_ERROR, RK_STR_NULL);
	return false;
}
