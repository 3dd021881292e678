/* mi_observe.c - feeds the model from the leaders' high watermarks and disks. See mirror.h.
 *
 * It runs whenever a leader commits, and after each round of a node's events. So the model has every committed batch
 * before a client or the other cluster can receive it. It never opens a log or reads through the node. */
#include "src/mirror/inside.h"
#include "src/node/inside.h"
#include "storage/log/log_in.h"
#include "tests/sim/mirror/mirror.h"

struct scan {
	struct mi_log *log;
	const struct core_partition *partition;
	int64_t shared_end;
};

static void
scan(struct cl_node *n, struct scan *s, int64_t from, cl_look_fn *fn)
{
	char path[PATH_MAX];
	bool second = strncmp(st_log_path(s->partition->log, path), n->data, strlen(n->data)) != 0;

	(void)cl_look_in(n, second, s->log->part, from, !n->cl->plan.caching, fn, s);
}

static bool
commit_batch(void *arg, const struct cl_batch *b)
{
	struct scan *s = arg;

	if (kp_batch_last(b->at) >= s->partition->high)
		return false;
	mi_commit(s->log, b->at, s->partition->leader_epoch);
	return !mi_failed();
}

static bool
find_divergence(void *arg, const struct cl_batch *found)
{
	struct scan *s = arg;
	const struct mi_batch *b = mi_identify(s->log, found->at);

	if (b != NULL && mi_has(s->log, b))
		return true;
	if (found->base >= mi_end(s->log))
		return false;
	while (b != NULL && b->parent != NULL && !mi_has(s->log, b->parent))
		b = b->parent;
	s->shared_end = rk_min(s->shared_end, b != NULL ? b->base : found->base);
	return false;
}

/* As cl_disk_excused, which notices only up to 100 ms later that the node has registered again. */
static bool
may_lack_records(const struct cl_node *n, const struct core_partition *p)
{
	return cl_disk_excused(n) && (!node_ready(n->node) || (n->unmounted != NULL && p->log == NULL));
}

/* The leader has missed a restart after a gap, and has batches that the model has passed over. */
static bool
missed_restart(const struct mi_log *l, const struct core_partition *p)
{
	const struct mi_batch *last = l->count > 0 ? l->path[l->count - 1] : NULL;

	return p->log != NULL && last != NULL && (l->may_skip || !l->filled) && !last->held[l->site->index]
	    && st_log_start(p->log) < last->end && !mi_compactable(last);
}

/* The latest leader has all committed records, unless mi_truncate finds a reason why not. */
static void
check_leader(struct mi_log *l, struct cl_node *n, struct core_partition *p)
{
	struct scan s = { l, p, p->log != NULL ? st_log_end(p->log) : 0 };

	if (p->log != NULL)
		l->start = st_log_start(p->log);
	if (p->leader_epoch == l->epoch && s.shared_end >= l->high && !l->unsynced && !missed_restart(l, p))
		return;
	bool commits = p->log != NULL && p->high > l->high; /* the model must not add batches to an outdated path */
	if (!commits && (p->found || core_offline(p) || core_stopping(n->node->core) || may_lack_records(n, p)
	    || core_check_leader(p, -1) != RK_OK))
		return;
	bool compares = (p->leader_epoch > l->epoch || l->unsynced) && p->log != NULL && (l->unclean || l->may_truncate);
	if (compares)
		scan(n, &s, st_log_start(p->log), find_divergence);
	/* Outside the ISR, a replica's high watermark can pass what it has synced. */
	int64_t cached_end = n->cl->plan.caching ? p->high : 0;
	l->unsynced = compares && rk_max(st_log_stable(p->log), cached_end) < rk_min(s.shared_end, l->high);
	if (p->leader_epoch > l->epoch) {
		if (l->site->stopping && kp_history_promoted(1, p->leader_epoch) && mi_percent(50))
			mi_crash_soon(n, 8 * MS);
		mi.covered[MI_LEADER_CHANGE] += l->site->mirrors && l->filled && l->leader != n->id;
	}
	l->epoch = p->leader_epoch;
	l->leader = n->id;
	if (l->epoch > l->unclean_epoch)
		l->unclean_leaders &= 1u << n->id;
	if (s.shared_end >= l->high) {
		if (missed_restart(l, p))
			mi_truncate(l, mi_end(l));
		return;
	}
	if (l->may_truncate && p->log != NULL && st_log_start(p->log) >= s.shared_end) { /* it starts over, empty */
		if (l->keeps_history && !l->may_skip && l->count > 0 && mi_has(l->peer, l->path[0]))
			mi_fail(l, "the fail-back has dropped the older records without consent");
		l->filled = false;
		mi_allow_deletion(l, l->peer->part->deleted);
		for (uint32_t i = l->count; i > 0 && !mi_has(l->peer, l->path[i - 1]); i--)
			s.shared_end = rk_min(s.shared_end, l->path[i - 1]->base);
	}
	mi_truncate(l, s.shared_end);
}

static void
observe_partition(struct mi_log *l, struct cl_node *n, struct core_partition *p)
{
	l->epoch_at[n->id - 1] = p->leader_epoch;
	if (p->log != NULL && p->leads)
		mi_note_start(l, st_log_start(p->log));
	if (!p->leads || core_truncating(p)) /* such a leader serves nobody */
		return;
	if (p->leader_epoch >= l->epoch)
		check_leader(l, n, p);
	if (p->log == NULL || p->high <= l->high || p->leader_epoch < l->cut_epoch)
		return;
	l->still_stopped = l->site->undid_stop && !core_read_only(p);
	scan(n, &(struct scan){ l, p, 0 }, mi_end(l), commit_batch);
	mi_advance(l, p->high);
}

static void
observe_elections(struct mi_site *s)
{
	struct kp_partition_record r;

	mi_each_log(l, s)
		if (l->unclean && cl_partition_record(s->cl, l->part, &r) && r.leader >= 0 && r.leader_recovery_state != 0) {
			l->unclean_leaders |= 1u << r.leader;
			l->unclean_epoch = r.leader_epoch;
		}
}

void
mi_observe(struct cl_node *n)
{
	struct mi_site *s = &mi.site[n->cl != mi.site[0].cl];

	if (n->controller && !node_failed(n->node))
		observe_elections(s);
	for (uint32_t t = 0; t < mi.plan.topics && n->broker && !mi_failed(); t++) {
		struct cl_topic *topic = &n->cl->topic[t];
		struct core_topic *known = core_topic_named(n->node->core, rk_str_of(topic->name));
		for (int32_t i = 0; known != NULL && i < (int32_t)known->partitions && i < MI_PARTS; i++) {
			struct core_partition *p = known->partition[i];
			if (p == NULL)
				continue;
			topic->parts = rk_max(topic->parts, i + 1);
			mi_check_retention(&s->log[t][i], known);
			observe_partition(&s->log[t][i], n, p);
		}
	}
}

void __real_core_raise_high(struct core_partition *, int64_t offset);
void __wrap_core_raise_high(struct core_partition *, int64_t offset);

/* By the end of the round, the leader may have resigned, or its topic may have become read-only. */
void
__wrap_core_raise_high(struct core_partition *p, int64_t offset)
{
	__real_core_raise_high(p, offset);
	if (mi.sim == NULL || !p->leads || p->index >= MI_PARTS || mi_failed())
		return;
	for (struct mi_site *s = mi.site; s < mi.site + MI_SITES; s++) {
		struct cl_node *n = &s->cl->node[p->leader - 1];
		for (uint32_t t = 0; n->node != NULL && n->node->core == p->topic->core && t < mi.plan.topics; t++)
			if (rk_str_is(p->topic->name, s->cl->topic[t].name))
				observe_partition(&s->log[t][p->index], n, p);
	}
}

bool
mi_read_only_at(const struct mi_log *l, const struct cl_node *n)
{
	struct meta_view v;
	struct meta_mirror_topic topic;

	if (n->state == CL_DOWN || n->node->ended || node_failed(n->node))
		return false;
	meta_view_begin(n->node->image, &v);
	(void)meta_mirror_topic(&v, l->part->topic->id, &topic);
	meta_view_end(&v);
	return meta_mirror_read_only(topic.state);
}
