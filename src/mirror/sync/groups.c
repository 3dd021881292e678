/* groups.c - lists the source's groups, and reads their offsets in either cluster.
 *
 * The broker that lists a group is its coordinator, so no FindCoordinator is needed. */
#include "base/formats/escape.h"
#include "base/mem.h"
#include "protocol/gen/describe_share_group_offsets.h"
#include "protocol/gen/list_groups.h"
#include "protocol/gen/offset_fetch.h"
#include "src/coord/group/mirrored.h"
#include "src/mirror/sync/round.h"

enum { GROUPS_PER_REQUEST = 100, NAMES_BYTES = 500 };

struct sync_group *
mirror_sync_group(struct sync_round *r, struct rk_str name)
{
	const struct rk_set_entry *e = rk_set_find(&r->group_names, name, 0);

	return e == NULL ? NULL : &r->groups.at[e->value];
}

struct sync_group *
mirror_sync_group_add(struct sync_round *r, struct rk_str name)
{
	struct sync_group *g = SYNC_ADD(r, r->groups);

	g->name = mirror_sync_copy(r, name);
	rk_set_add(&r->group_names, g->name, 0)->value = (uint32_t)r->groups.len - 1;
	return g;
}

bool
mirror_sync_selects_group(struct sync_round *r, struct rk_str name)
{
	return name.len > 0 && mirror_sync_patterns_match(&r->group_include, name)
	    && !mirror_sync_patterns_match(&r->group_exclude, name);
}

struct sync_topic *
mirror_sync_offsets_topic(struct sync_round *r, enum sync_side side, struct rk_str name)
{
	if (side == SYNC_LOCAL && !rk_str_has_prefix(name, r->conf->topic_prefix))
		return NULL;
	if (side == SYNC_LOCAL)
		name = rk_str_from(name, r->conf->topic_prefix.len);
	struct sync_topic *t = mirror_sync_topic(r, name);
	if (t == NULL && r->mode == SYNC_PERIODIC_OFFSETS)
		t = mirror_sync_topic_add(r, name);
	if (t == NULL || !t->ours || t->state.state != META_MIRROR_MIRRORING || (r->mode == KP_SYNC_CUTOVER && !t->reported))
		return NULL;
	return t;
}

static void
on_list(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_list_groups_res *res = response;

	(void)arg, (void)request;
	if (res->error_code != 0)
		mirror_sync_error(r, KP_PROBLEM_OFFSETS, mirror_sync_print(r, "source broker %" PRId32, r->responder),
		    "list the groups", rk_err_of_wire(res->error_code));
	r->sees_groups |= res->groups.len > 0;
	SYNC_EACH(from, res->groups) {
		if (r->mode == KP_SYNC_CUTOVER && !r->arena.over && !mirror_sync_patterns_match(&r->group_include, from->group_id)
		    && !mirror_sync_patterns_match(&r->group_exclude, from->group_id))
			*SYNC_ADD(r, r->other_groups) = (struct sync_listed_group){ mirror_sync_copy(r, from->group_id), r->responder,
				rk_str_is(from->protocol_type, "share") };
		if (r->arena.over || mirror_sync_group(r, from->group_id) != NULL || !mirror_sync_selects_group(r, from->group_id))
			continue;
		struct sync_group *g = mirror_sync_group_add(r, from->group_id);
		g->broker = r->responder;
		g->state = mirror_sync_copy(r, from->group_state);
		g->share = rk_str_is(from->protocol_type, "share");
	}
}

void
mirror_sync_list_groups(struct sync_round *r)
{
	static const struct sync_api api = { KP_LIST_GROUPS, 0, -1, 1, false, on_list };

	r->generation = r->mirror->generation;
	if (r->conf->sync_group_offsets_enabled)
		SYNC_EACH(broker, r->brokers)
			mirror_sync_send(r, SYNC_SOURCE, *broker, &api, SYNC_NEW(r, struct kp_list_groups_req), NULL);
}

/* --- The three response formats become rows of r->rows, which borrow from the response. */

static void
add_row(struct sync_round *r, struct sync_row row)
{
	if (r->arena.over || row.topic.len <= 0 || row.partition < 0 || (row.error == 0 && row.commit.offset < 0))
		return;
	if (r->row_count == r->rows.len)
		(void)SYNC_ADD(r, r->rows);
	if (row.commit.metadata.len <= 0)
		row.commit.metadata = rk_lit("");
	r->rows.at[r->row_count++] = row;
}

static void
fail_group(struct sync_round *r, struct sync_group *g, enum rk_err err)
{
	g->failed = true;
	r->incomplete[r->phase] = true;
	if (r->queried == SYNC_SOURCE && err == RK_GROUP_AUTHORIZATION_FAILED)
		mirror_sync_denied(r, "Describe", "group", g->name);
	else
		mirror_sync_error(r, KP_PROBLEM_OFFSETS, g->name, r->queried == SYNC_SOURCE
		    ? "read the group's offsets at the source" : "read the group's offsets in this cluster", err);
}

/* Does not depend on the order of the rows. The lowest two bits are left for mirror_sync_count_groups. */
static uint64_t
fingerprint(const struct sync_round *r, const struct sync_group *g, uint64_t generation)
{
	uint64_t sum = generation;

	for (int32_t i = 0; i < r->row_count; i++) {
		const struct sync_row *row = &r->rows.at[i];
		int64_t numbers[] = { row->partition, row->error, row->commit.offset, row->commit.epoch };
		uint64_t hash = rk_hash(row->topic.at, (size_t)row->topic.len, rk_hash(numbers, sizeof numbers, 0));
		sum += rk_hash(row->commit.metadata.at, (size_t)row->commit.metadata.len, hash);
	}
	return rk_hash(&sum, sizeof sum, rk_hash(g->name.at, (size_t)g->name.len, 0)) << 2;
}

static int
by_partition(const void *a, const void *b)
{
	const struct sync_offset *x = a, *y = b;

	return x->topic != y->topic ? rk_str_cmp(x->topic->name, y->topic->name) : rk_by_i32(&x->partition, &y->partition);
}

static void
take_source(struct sync_round *r, struct sync_group *g)
{
	g->fetched = true;
	g->fingerprint = fingerprint(r, g, r->generation);
	if (r->mode == SYNC_PERIODIC_OFFSETS) {
		g->reads_own_topics = mirror_sync_memo_has(&r->mirror->synced_groups, g->fingerprint | 3);
		g->relevant = g->reads_own_topics || mirror_sync_memo_has(&r->mirror->synced_groups, g->fingerprint | 1);
		if (g->relevant || mirror_sync_memo_has(&r->mirror->synced_groups, g->fingerprint))
			return;
	}
	for (int32_t i = 0; i < r->row_count && !r->arena.over; i++) {
		const struct sync_row *row = &r->rows.at[i];
		struct sync_topic *t = mirror_sync_offsets_topic(r, SYNC_SOURCE, row->topic);
		if (t == NULL)
			continue;
		g->relevant = true;
		if (row->error != 0) {
			fail_group(r, g, rk_err_of_wire(row->error));
			continue;
		}
		struct sync_offset o = { t, row->partition, row->commit, { -1, -1, rk_lit("") }, .summary = row->summary };
		o.source.metadata = mirror_sync_copy(r, o.source.metadata);
		*SYNC_ADD(r, g->offsets) = o;
	}
	g->all_read = !g->failed && !r->arena.over;
	if (g->offsets.len > 0)
		qsort(g->offsets.at, (size_t)g->offsets.len, sizeof *g->offsets.at, by_partition);
}

static struct sync_offset *
offset_of(const struct sync_group *g, struct sync_topic *t, const struct sync_row *row)
{
	struct sync_offset key = { .topic = t, .partition = row->partition };

	return t == NULL || row->error != 0 || g->offsets.len == 0 ? NULL
	    : bsearch(&key, g->offsets.at, (size_t)g->offsets.len, sizeof key, by_partition);
}

static void
confirm_source(struct sync_round *r, const struct sync_group *g)
{
	for (int32_t i = 0; i < r->row_count; i++) {
		const struct sync_row *row = &r->rows.at[i];
		struct sync_offset *o = offset_of(g, mirror_sync_topic(r, row->topic), row);
		if (o != NULL && o->share != NULL)
			o->share->confirmed = row->commit.offset == o->source.offset && row->summary.lag == o->summary.lag;
	}
}

enum fate { KEEP, DELETE, LOWER }; /* of a local offset that the source lacks */

static bool
is_at_source(const struct sync_group *g)
{
	return g->relevant || g->state.len > 0;
}

static void
report_undecided(struct sync_round *r, struct sync_group *g, const struct sync_topic *t)
{
	g->undecided = true;
	r->mirror->searched_generation = 0; /* so that it stays in the report */
	mirror_sync_problem(r, KP_PROBLEM_ACTIVE_HERE, g->name, "The group has offsets of %s that were committed in this "
	    "cluster, and that the source lacks. They are kept until they expire. If they were deleted there, or name "
	    "dropped records, delete or reset them. Otherwise add the group to groups.exclude.", t->name.at);
}

/* An offset that was committed here while the topic was writable gives way to the source's group, as in
 * src/coord/group/mirrored.c. A group that the source lacks may have been deleted there, or never have reached it. */
static enum fate
fate_after_switch(struct sync_round *r, struct sync_group *g, const struct sync_topic *t, const struct sync_row *row)
{
	bool stale = mirror_sync_predates_switch(r, g, t, row->partition);

	if (stale && is_at_source(g))
		return DELETE;
	report_undecided(r, g, t);
	if (!g->share && row->origin != KP_ORIGIN_OWN) /* an earlier release would make a copy of it */
		return KEEP;
	return stale || (row->commit.epoch >= 0 && row->commit.epoch < t->state.fail_back_epoch) ? LOWER : KEEP;
}

static void
name_kept(struct sync_round *r, struct rk_str group, const struct sync_topic *t)
{
	if (r->mode == KP_SYNC_CUTOVER && mirror_sync_report(r)->listed < SYNC_PROBLEMS_MAX / 2) /* obstacles need room */
		mirror_sync_warning(r, KP_PROBLEM_ACTIVE_HERE, group, "The source lacks the group's offsets of %s. They are kept, "
		    "because the group has been used in this cluster. If they were deleted for a replay, delete them here too.",
		    t->name.at);
}

/* A group that has moved here and expired at the source still needs the copies of its quiet partitions. */
static enum fate
fate_of(struct sync_round *r, struct sync_group *g, struct sync_topic *t, const struct sync_row *row, bool moved)
{
	if (g->unsynced) {
		if (mirror_sync_is_inherited(r, g, t, row))
			mirror_sync_defer_review(r, g, t);
		return KEEP;
	}
	if (!is_at_source(g) && mirror_sync_is_inherited(r, g, t, row)) {
		report_undecided(r, g, t);
		return LOWER; /* which also makes it the group's own */
	}
	if (row->origin == KP_ORIGIN_COPY && (is_at_source(g) || !moved))
		return DELETE;
	if (coord_was_writable(r->node->core, t->id)
	    && (t->state.undo_epoch > 0 || row->commit.epoch < t->state.fail_back_epoch))
		return fate_after_switch(r, g, t, row);
	if (row->origin != KP_ORIGIN_OWN)
		name_kept(r, g->name, t);
	return KEEP;
}

bool
mirror_sync_shows_move(const struct sync_round *r, struct rk_str topic, int8_t origin)
{
	const struct core_topic *local = origin == KP_ORIGIN_OWN ? core_topic_named(r->node->core, topic) : NULL;

	return local != NULL && local->mirror != NULL;
}

/* True if a writable topic can explain a share group's use here. Its other consumers may then still be at the source.
 * A group that is gone there has probably moved as a whole. */
static bool
has_partly_moved(const struct sync_round *r, const struct sync_group *g)
{
	for (int32_t i = 0; i < r->row_count && g->was_mirrored && is_at_source(g); i++) {
		const struct core_topic *local = core_topic_named(r->node->core, r->rows.at[i].topic);
		if (local == NULL || local->mirror == NULL || !meta_mirror_read_only(local->mirror->state))
			return true;
	}
	return false;
}

/* Adds the local offsets that are to be deleted or lowered, with a source offset of -1. */
static void
review_local(struct sync_round *r, struct sync_group *g, bool only_mirrored)
{
	const struct sync_group source = *g;
	const struct sync_commit none = { -1, -1, rk_lit("") };
	bool all_at_source = true, was_writable = false, moved = false;
	bool partly_moved = r->mode == KP_SYNC_CUTOVER && has_partly_moved(r, g);

	for (int32_t i = 0; i < r->row_count && !moved; i++)
		moved = mirror_sync_shows_move(r, r->rows.at[i].topic, r->rows.at[i].origin);
	for (int32_t i = 0; i < r->row_count && !r->arena.over; i++) {
		const struct sync_row *row = &r->rows.at[i];
		const struct core_topic *local = core_topic_named(r->node->core, row->topic);
		struct sync_topic *t = mirror_sync_offsets_topic(r, SYNC_LOCAL, row->topic);
		bool at_source = offset_of(&source, t, row) != NULL;
		g->reads_own_topics |= local != NULL && local->mirror == NULL;
		all_at_source &= at_source;
		was_writable |= t != NULL && coord_was_writable(r->node->core, t->id);
		if (t != NULL && row->error != 0)
			fail_group(r, g, rk_err_of_wire(row->error));
		if (t == NULL || row->error != 0 || at_source || !g->all_read)
			continue;
		enum fate fate = fate_of(r, g, t, row, moved);
		if (fate != KEEP)
			*SYNC_ADD(r, g->offsets) = (struct sync_offset){ t, row->partition, none, none, .own = fate == LOWER };
		else if (partly_moved)
			t->doubted = g->name;
	}
	if (g->offsets.len > source.offsets.len)
		qsort(g->offsets.at, (size_t)g->offsets.len, sizeof *g->offsets.at, by_partition);
	/* That also clears a share group's acknowledgements, which may concern dropped records. */
	g->adopted = !only_mirrored && (was_writable || (g->share && (all_at_source || r->mode == KP_SYNC_CUTOVER)));
}

static void
take_local(struct sync_round *r, struct sync_group *g, bool only_mirrored)
{
	g->compared = true;
	g->local_fingerprint = fingerprint(r, g, 0);
	for (int32_t i = 0; i < r->row_count && only_mirrored; i++)
		r->rows.at[i].origin = KP_ORIGIN_COPY;
	review_local(r, g, only_mirrored);
	for (int32_t i = 0; i < r->row_count; i++) {
		const struct sync_row *row = &r->rows.at[i];
		struct sync_offset *o = offset_of(g, mirror_sync_local_topic(r, row->topic), row);
		if (o == NULL)
			continue;
		o->local = (struct sync_commit){ row->commit.offset, row->commit.epoch, mirror_sync_copy(r, row->commit.metadata) };
		o->copied = row->origin == KP_ORIGIN_COPY;
		if (mirror_sync_share_advanced(r, g, o))
			o->source = o->local;
	}
}

static void
take_other(struct sync_round *r, struct rk_str name)
{
	for (int32_t i = 0; i < r->row_count && !r->arena.over; i++)
		if (mirror_sync_offsets_topic(r, SYNC_SOURCE, r->rows.at[i].topic) != NULL) {
			*SYNC_ADD(r, r->left_out) = mirror_sync_copy(r, name);
			return;
		}
}

static void
take_rows(struct sync_round *r, struct rk_str name, int16_t error, bool only_mirrored)
{
	struct sync_group *g = mirror_sync_group(r, name);
	enum rk_err err = rk_err_of_wire(error);

	if (g != NULL && err != RK_OK && err != RK_GROUP_ID_NOT_FOUND)
		fail_group(r, g, err);
	else if (g != NULL && r->queried == SYNC_LOCAL)
		take_local(r, g, only_mirrored);
	else if (g != NULL && !g->fetched)
		take_source(r, g);
	else if (g != NULL)
		confirm_source(r, g);
	else
		take_other(r, name);
	r->row_count = 0;
}

static void
on_one_group(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_offset_fetch_req *q = request;
	const struct kp_offset_fetch_res *res = response;

	(void)arg;
	SYNC_EACH(t, res->topics)
		SYNC_EACH(p, t->partitions)
			add_row(r, (struct sync_row){ t->name, p->partition_index, p->error_code,
			    .commit = { p->committed_offset, p->committed_leader_epoch, p->metadata } });
	take_rows(r, q->group_id, res->error_code, false);
}

static void
on_groups(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_offset_fetch_res *res = response;

	(void)arg, (void)request;
	SYNC_EACH(g, res->groups) {
		SYNC_EACH(t, g->topics)
			SYNC_EACH(p, t->partitions)
				add_row(r, (struct sync_row){ t->name, p->partition_index, p->error_code,
				    .commit = { p->committed_offset, p->committed_leader_epoch, p->metadata }, .origin = p->origin });
		take_rows(r, g->group_id, g->error_code, g->only_mirrored);
	}
}

static void
take_share_group(struct sync_round *r, const struct kp_describe_share_group_offsets_res_groups *from)
{
	struct sync_group *g = mirror_sync_group(r, from->group_id);

	if (g == NULL)
		return;
	g->was_mirrored = from->was_mirrored;
	SYNC_EACH(topic, from->topics) {
		struct sync_topic *t = mirror_sync_offsets_topic(r, SYNC_LOCAL, topic->topic_name);
		SYNC_EACH(p, topic->partitions)
			if (t != NULL && p->error_code == 0 && p->start_offset < 0)
				g->unset += offset_of(g, t, &(struct sync_row){ .partition = p->partition_index }) == NULL;
	}
}

static void
on_share_groups(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_share_group_offsets_res *res = response;

	(void)arg, (void)request;
	SYNC_EACH(g, res->groups) {
		SYNC_EACH(t, g->topics)
			SYNC_EACH(p, t->partitions)
				add_row(r, (struct sync_row){ t->topic_name, p->partition_index, p->error_code,
				    { p->start_offset, -1, RK_STR_NULL }, .summary = { p->lag, p->leader_epoch } });
		if (r->queried == SYNC_LOCAL)
			take_share_group(r, g);
		take_rows(r, g->group_id, g->error_code, g->only_mirrored);
	}
}

/* Before Kafka 3.0 a request has one group, so a long link needs a wide window. */
void
mirror_sync_fetch_group(struct sync_round *r, enum sync_side side, int32_t broker, const struct sync_group *g)
{
	static const struct sync_api single = { KP_OFFSET_FETCH, 5, 7, 256, false, on_one_group },
	    batched = { KP_OFFSET_FETCH, 8, 9, 32, false, on_groups },
	    share = { KP_DESCRIBE_SHARE_GROUP_OFFSETS, 0, 1, 32, false, on_share_groups };
	struct kp_offset_fetch_req *q;

	r->queried = side;
	if (g->share) {
		struct kp_describe_share_group_offsets_req *s = mirror_sync_batch(r, side, broker, &share, 1, GROUPS_PER_REQUEST);
		*SYNC_ADD(r, s->groups) = (struct kp_describe_share_group_offsets_req_groups){ .group_id = g->name,
			.topics.len = -1, .for_mirror = side == SYNC_LOCAL };
		return;
	}
	if (side == SYNC_LOCAL || mirror_sync_supports(r, broker, &batched)) {
		q = mirror_sync_batch(r, side, broker, &batched, 1, GROUPS_PER_REQUEST);
		*SYNC_ADD(r, q->groups) = (struct kp_offset_fetch_req_groups){ .group_id = g->name, .member_id = RK_STR_NULL,
			.member_epoch = -1, .topics.len = -1, .for_mirror = side == SYNC_LOCAL };
	} else {
		q = mirror_sync_batch(r, side, broker, &single, 1, 1);
		q->group_id = g->name;
		q->topics.len = -1;
	}
	q->require_stable = side == SYNC_SOURCE && r->mode == KP_SYNC_CUTOVER;
}

void
mirror_sync_read_offsets(struct sync_round *r)
{
	for (int share = 0; share < 2; share++) {
		SYNC_EACH(g, r->groups)
			if (g->share == share)
				mirror_sync_fetch_group(r, SYNC_SOURCE, g->broker, g);
		SYNC_EACH(g, r->other_groups)
			if (g->share == share)
				mirror_sync_fetch_group(r, SYNC_SOURCE, g->broker, &(struct sync_group){ .name = g->name, .share = g->share });
	}
}

void
mirror_sync_name_left_out(struct sync_round *r)
{
	struct rk_str names = rk_lit("");
	int32_t n = 0;

	for (; n < r->left_out.len && names.len < NAMES_BYTES; n++)
		names = mirror_sync_print(r, "%s%s%.*s", names.at, n > 0 ? ", " : "", SYNC_TEXT(r->left_out.at[n]));
	if (n < r->left_out.len)
		names = mirror_sync_print(r, "%s and %" PRId32 " more", names.at, r->left_out.len - n);
	if (n > 0)
		mirror_sync_warning(r, KP_PROBLEM_CONFIG, rk_lit("groups.include"), "It leaves out groups that have offsets of these "
		    "topics at the source: %s. Include them before the stop, or set their offsets here afterwards. If they do not "
		    "move, add them to groups.exclude.", names.at);
}

bool
mirror_sync_is_mirrored_group(const struct sync_group *g)
{
	return g->relevant && !g->failed && (g->compared || g->offsets.len == 0) && !rk_str_is(g->name, "*");
}

/* The periodic rounds that copy ACLs and configs read no offsets, so the mirrored groups are kept for them. */
void
mirror_sync_remember_groups(struct sync_round *r)
{
	struct sync_mirror *m = r->mirror;
	struct sync_names names = { .known = true };
	size_t bytes = 0;

	if (r->generation != m->generation)
		return;
	SYNC_EACH(g, r->groups)
		bytes += mirror_sync_is_mirrored_group(g) ? sizeof *names.at + (size_t)g->name.len : 0;
	names.at = rk_mem_get(bytes + 1);
	char *text = (char *)names.at + bytes;
	SYNC_EACH(g, r->groups) {
		if (!mirror_sync_is_mirrored_group(g))
			continue;
		text -= g->name.len;
		names.at[names.len++] = (struct sync_group_name){ { text, g->name.len }, g->reads_own_topics };
		memcpy(text, g->name.at, (size_t)g->name.len);
	}
	if (r->mode == SYNC_PERIODIC_OFFSETS && !m->groups.known && (names.len > 0 || r->conf->sync_acls_enabled))
		m->topics.due_ms = rk_min(m->topics.due_ms, rk_now(r->node->env));
	rk_mem_put(m->groups.at);
	m->groups = names;
}
