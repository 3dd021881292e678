/* history.c - decides whether the source continues this log when it has deleted exactly the copied offsets.
 *
 * No record can be compared then. A rookery source reports its history: the latest leader epoch in which it may have
 * lost committed records. The partition's metadata has the latest history with which this log was compared. */
#include "src/mirror/inside.h"

/* As far as any leader can know. */
static int32_t
recorded_history(const struct mirror_partition *p)
{
	const struct meta_mirror_topic *t = p->at->topic->mirror;
	int32_t epoch = (int32_t)rk_max(p->at->lineage->source_history, st_log_record_epoch(p->at->log));

	return t->aligned ? (int32_t)rk_max(epoch, t->fail_back_epoch) : epoch;
}

static bool
keeps_records(const struct mirror_partition *p)
{
	return !mirror_follows_start(p) && core_start(p->at) < core_end(p->at);
}

bool
mirror_history_same(const struct mirror_partition *p)
{
	return p->history.reported >= 0 && p->history.reported <= rk_max(recorded_history(p), p->history.compared);
}

bool
mirror_history_unknown(struct mirror_partition *p)
{
	const struct mirror_history *h = &p->history;

	if (!keeps_records(p) || p->source_start != core_end(p->at) || h->has_epoch)
		return false;
	if (h->reported >= 0)
		return !mirror_history_same(p);
	/* Other sources do not tell a clean election from an unclean one, and every idle partition gets here. */
	int32_t last = st_log_record_epoch(p->at->log);
	return p->start_epoch != last && p->source_epoch > rk_max(last, h->compared) && st_log_first_open(p->at->log) >= 0;
}

void
mirror_history_compared(struct mirror_partition *p)
{
	p->history.compared = p->history.reported >= 0 ? p->history.reported : p->source_epoch;
}

/* Each history is sent once, because an earlier controller ignores it. */
bool
mirror_history_due(struct mirror_partition *p)
{
	struct mirror_history *h = &p->history;

	if (!p->answered || !keeps_records(p) || h->reported <= rk_max(recorded_history(p), h->sent) || !mirror_followed(p))
		return false;
	h->sent = h->reported;
	return true;
}
