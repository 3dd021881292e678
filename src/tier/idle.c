/* idle.c - lets an idle log stay closed. Opening it scans its folder, so a task that leaves no work behind notes what
 * it has seen. While that holds, periodic tasks are skipped and the status is served from the note. */
#include "src/core/partition/offsets.h"
#include "src/core/upkeep/shared_retention.h"
#include "src/tier/inside.h"

static bool
leader_has_work(const struct tier_replica *r)
{
	const struct st_history *h = tier_history(r);
	const struct tier_chain *c = &r->chain;

	return tier_chain_covered(c, c->key.start, c->key.local_start) < c->key.local_start || tier_restore_unsaved(r)
	    || c->key.start < c->uploaders_start || c->partial
	    || (r->at->topic->rules.uploads && !st_log_segment_at(r->at->log, c->copied_end).active)
	    || (h != NULL && (h->count != c->count || r->describing != NULL || r->described_start != c->key.start
		|| r->described_partitions != r->at->topic->partitions));
}

void
tier_note_idle(struct tier_replica *r)
{
	if ((r->at->leads ? leader_has_work(r) : tier_readable_start(r) > r->chain.key.start)
	    || tier_search_due(r) || core_configs_outdated(r->tier->core)
	    || !tier_status(r->at, &r->idle.status))
		return;
	const struct st_rules shared = core_shared_retention(r->at), *own = &r->at->topic->rules;
	r->idle.extended = r->at->leads && (shared.delete_old != own->delete_old || shared.retention_ms != own->retention_ms
	    || shared.retention_bytes != own->retention_bytes);
	r->idle.key = tier_idle_key(r);
	r->idle.until_ms = tier_retention_due_ms(r);
}
