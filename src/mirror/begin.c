/* begin.c - start.position: finds the offset at which the first copy of a partition begins.
 *
 * The end is looked up before the time, so that a time after the last record skips none that arrives in between. */
#include "src/mirror/inside.h"

/* A compacted topic would lack keys. Once the topic is aligned, an empty log has its place. */
static bool
has_choice(const struct mirror_partition *p)
{
	const struct core_topic *t = p->at->topic;

	return p->mirror->conf.start_timestamp != CONF_MIRROR_EARLIEST && core_end(p->at) == 0 && p->source_offset < 0
	    && !t->mirror->aligned && t->mirror->fail_back_epoch == 0 && !t->rules.compact;
}

void
mirror_on_offset(struct mirror_partition *p, int64_t offset)
{
	int64_t asked = p->lookup, wanted = p->mirror->conf.start_timestamp;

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
