/* history.h - what the files of src/tier/history share. */
#ifndef TIER_HISTORY_H
#define TIER_HISTORY_H
#include "src/tier/inside.h"
#include "storage/dir/pledge.h"

/* What the store says about the partition. */
struct tier_descriptor {
	struct st_remote_op *op;
	enum { TIER_DESCRIPTOR, TIER_RESTORE_POINT, TIER_OBJECTS } next; /* TIER_OBJECTS: both are known */
	uint32_t reads, crc;
	int64_t log_start, leader_epoch; /* -1: there is no usable descriptor */
	struct st_branch branch;         /* or zero */
	int64_t written_ms, dropped_below;
	struct st_restore_point point;
};

static inline bool
tier_suspects_loss(const struct tier_replica *r)
{
	bool lost = tier_metadata_lost(r);

	for (uint32_t i = 0; i < core_dirs(r->tier->core); i++)
		lost |= st_pledge_losses(core_dir(r->tier->core, i)) > 0;
	return lost;
}

/* --- stored.c */
void tier_stored_search(struct tier_replica *); /* one step, for a synced leader */
void tier_stored_cancel(struct tier_replica *);
/* Adds what the catalog and the search have shown. Returns the segment that has the facts' stored record, or NULL. */
const struct st_remote_segment *tier_stored_facts(struct tier_replica *, struct tier_facts *);

/* --- record.c */
bool tier_departs(struct tier_replica *, const struct st_branch *);
void tier_record_log(struct tier_replica *, const struct tier_facts *);
void tier_record_segment(struct tier_replica *, struct st_branch, const struct st_remote_segment *); /* accepts NULL */
void tier_restore_save(struct tier_replica *);

/* --- mirrored.c */
/* The descriptor is NULL while it is unknown. */
struct st_kept tier_mirrored(const struct tier_replica *, const struct tier_descriptor *);
struct st_kept tier_mirrored_at_most(const struct tier_replica *, const struct tier_descriptor *,
    const struct tier_facts *);

/* --- abandoned.c */
void tier_restore_requested(struct tier_replica *); /* accepts or refuses the operator's request */
#endif
