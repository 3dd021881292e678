/* begin.c - start.position: finds the offset at which the first copy of a partition begins.
 *
 * The end is looked up before the time, so that a time after the last record skips none that arrives in between. */
#include "src/mirror/inside.h"

/* Once the topic is aligned, an empty log has its place. */
static bool
looks_new(const struct mirror_partition *p)
{
	return core_end(p->at) == 0 && p->source_offset < 0 && !p->at->topic->mirror->aligned;
}

/* A lost log looks new too, and moving it would delete its remote records. */
bool
mirror_is_first_copy(const struct mirror_partition *p)
{
	return looks_new(p) && core_mirror_find_remote(p->at) != RK_OK;
}

/* A compacted topic would lack keys. */
static bool
has_choice(const struct mirror_partition *p)
{
	const struct core_topic *t = p->at->topic;

	return p->mirror->conf.start_timestamp != CONF_MIRROR_EARLIEST && t->mirror->fail_back_epoch == 0 && !t->rules.compact
	    && mirror_is_first_copy(p);
}

/* True: the partition retries. */
static bool
awaits_catalog(struct mirror_partition *p, int64_t offset)
{
	if (!looks_new(p) || offset <= 0 || core_mirror_find_remote(p->at) != RK_NOT_AT_HAND)
		return false;
	if (p->tries < MIRROR_QUIET_TRIES)
		mirror_retry(p);
	else
		mirror_fail(p, MIRROR_STORAGE, "The log is empty, and the leader cannot tell yet whether remote storage has its "
		    "records. Check that __remote_log_metadata is online.");
	return true;
}

void
mirror_on_offset(struct mirror_partition *p, int64_t offset)
{
	int64_t asked = p->lookup, wanted = p->mirror->conf.start_timestamp;

	if (awaits_catalog(p, offset))
		return;
	if (asked == CONF_MIRROR_EARLIEST && (p->first_offset >= 0 || !has_choice(p))) {
		mirror_on_start(p, offset);
		return;
	}
	if (offset > MIRROR_OFFSET_MAX || (asked == CONF_MIRROR_LATEST && offset < 0)) {
		mirror_fail_source(p, rk_err_wire(RK_OFFSET_NOT_AVAILABLE));
		return;
	}
	if (asked == CONF_MIRROR_EARLIEST) {
		p->lookup = CONF_MIRROR_LATEST;
	} else if (asked == CONF_MIRROR_LATEST) {
		p->first_offset = offset;
		p->lookup = wanted >= 0 ? wanted : CONF_MIRROR_EARLIEST;
	} else {
		p->first_offset = offset < 0 ? p->first_offset : rk_min(offset, p->first_offset);
		p->lookup = CONF_MIRROR_EARLIEST;
	}
	mirror_enter(p, p->fetcher, PHASE_FIND_START);
}

bool
mirror_begin(struct mirror_partition *p)
{
	if (p->first_offset <= p->source_start || !has_choice(p))
		return true;
	rk_assert(core_end(p->at) == 0); /* so nothing is dropped */
	enum rk_err err = core_mirror_restart(p->at, p->first_offset);
	if (err != RK_OK)
		mirror_fail_storage(p, err);
	else
		rk_say(RK_INFO, "Mirror %s: %s-%d begins at offset %" PRId64 ", because start.position is %s. The source's log "
		    "starts at %" PRId64 ".", p->mirror->name, p->at->topic->name.at, p->at->index, p->first_offset,
		    p->mirror->conf.start_position.at, p->source_start);
	return err == RK_OK;
}
