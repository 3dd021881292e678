/* mi_link.c - faults of single messages of a mirror. The linker calls these wrappers (sim.am). See mirror.h. */
#include "protocol/gen/fetch.h"
#include "protocol/gen/offset_for_leader_epoch.h"
#include "protocol/gen/update_mirror_topics.h"
#include "src/meta/meta.h"
#include "src/mirror/inside.h"
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/world/stream.h"

__typeof__(mirror_on_response) __real_mirror_on_response, __wrap_mirror_on_response;
__typeof__(mirror_raise_epoch) __real_mirror_raise_epoch, __wrap_mirror_raise_epoch;
__typeof__(meta_update_mirror_topics) __real_meta_update_mirror_topics, __wrap_meta_update_mirror_topics;

static bool
strikes(bool planned, uint32_t percent)
{
	return mi.faults && planned && mi_percent(percent);
}

/* The CRC covers the bit. */
static void
flip_bit(const struct kp_fetch_res *res)
{
	for (int32_t i = 0; i < res->responses.len; i++) {
		const struct kp_fetch_res_responses_partitions *p = res->responses.at[i].partitions.at;
		if (res->responses.at[i].partitions.len == 0 || p->records.len <= KP_BATCH_HEAD)
			continue;
		int64_t len = rk_min(p->records.len, kp_batch_bytes(p->records.at)) - KP_BATCH_HEAD;
		if (len <= 0)
			continue;
		p->records.at[KP_BATCH_HEAD + sim_below(mi.sim, len)] ^= 1;
		mi.garbled = true;
		cl_tell(cl_running->cl, "node %d receives a damaged batch from the source", cl_running->id);
	}
}

/* A batch is damaged in transit, the source has evicted the fetch session, or a response omits its partitions. */
bool
__wrap_mirror_on_response(struct mirror_fetcher *f, const struct mirror_response *r)
{
	struct kp_fetch_res evicted = { .error_code = rk_err_wire(RK_FETCH_SESSION_ID_NOT_FOUND) };
	struct mirror_response changed = *r;
	struct kp_offset_for_leader_epoch_res empty = { 0 };
	struct sim own = sim_stream((uint64_t)mi.sim->now_us, "omitted partitions");

	if (r->body != NULL && f->step == PHASE_COMPARE && mi.faults && mi.plan.link_faults && sim_chance(&own, 50000))
		changed.body = &empty;
	if (r->body != NULL && f->step == PHASE_FETCH && strikes(mi.plan.link_faults, 2) && !f->requests_configs
	    && !f->requests_markers) {
		if (f->session_epoch > 0 && mi_percent(50))
			changed.body = &evicted;
		else
			flip_bit(r->body);
	}
	return __real_mirror_on_response(f, &changed);
}

static void
fail_controllers(void *cl, bool lost)
{
	if (!lost && mi.faults)
		mi_controller_outage(cl, 8 * SECOND);
}

void
__wrap_mirror_raise_epoch(struct mirror_partition *p)
{
	if (strikes(mi.plan.outages || mi.plan.stop_crashes, 30))
		cl_after(cl_running->cl, 0, fail_controllers, cl_running->cl);
	__real_mirror_raise_epoch(p);
}

/* The response to the first copy of the request is lost. */
void
__wrap_meta_update_mirror_topics(struct meta_plan *p, const struct kp_update_mirror_topics_req *q,
    struct kp_update_mirror_topics_res *res)
{
	struct kp_update_mirror_topics_res first = *res;

	if (mi.plan.link_faults && mi_percent(50))
		__real_meta_update_mirror_topics(p, q, &first);
	__real_meta_update_mirror_topics(p, q, res);
}
