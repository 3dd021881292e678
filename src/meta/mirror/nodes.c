/* nodes.c - keeps read-only mirror topics away from nodes that cannot mirror, and chooses each mirror's coordinator.
 *
 * As a leader, a broker of Apache Kafka would accept writes and would not fetch. Such a
 * controller would enforce none of these rules, and could not stop a mirror. */
#include "protocol/gen/broker_registration.h"
#include "protocol/gen/controller_registration.h"
#include "src/meta/feature_list.h"
#include "src/meta/mirror/store.h"

enum { REGISTRATION_MAX = 16 << 20 };

#define CAN_MIRROR(registration) (META_SUPPORT(registration, rk_lit(META_MIRROR_FEATURE)).max >= 1)

bool
meta_mirror_broker_capable(const struct kp_register_broker_record *b)
{
	return CAN_MIRROR(b);
}

bool
meta_mirror_controller_capable(const struct meta_view *v, int32_t id)
{
	struct kp_register_controller_record r;
	struct rk_arena a;

	rk_arena_init(&a, REGISTRATION_MAX);
	bool capable = meta_controller_next(v, id, &a, &r) && r.controller_id == id && CAN_MIRROR(&r);
	rk_arena_free(&a);
	return capable;
}

/* Rendezvous hashing: a mirror moves only to a broker that arrives, or from one that leaves. */
int32_t
meta_mirror_coordinator(const struct meta_view *v, struct rk_str name)
{
	uint64_t seed = rk_hash(name.at, (size_t)rk_max(name.len, 0), 0), best = 0;
	struct kp_register_broker_record b;
	struct rk_arena a;
	int32_t chosen = -1;
	uint8_t id[4];

	rk_arena_init(&a, REGISTRATION_MAX);
	for (int64_t from = 0; meta_broker_next(v, from, &a, &b); from = (int64_t)b.broker_id + 1) {
		rk_put32(id, (uint32_t)b.broker_id);
		uint64_t score = rk_hash(id, sizeof id, seed);
		if (!b.fenced && !b.in_controlled_shutdown && CAN_MIRROR(&b) && score >= best) {
			best = score;
			chosen = b.broker_id;
		}
		rk_arena_reset(&a);
	}
	rk_arena_free(&a);
	return chosen;
}

/* Registrations outlive their controllers, so only those of voters count. AddRaftVoter checks the others. */
bool
meta_mirror_check_voters(struct meta_plan *p, struct rk_str *why)
{
	int32_t id;

	for (uint32_t i = 0; p->quorum != NULL && (id = p->quorum->voter(p->quorum, i)) >= 0; i++) {
		if (id == p->conf->node_id || meta_mirror_controller_capable(&p->view, id))
			continue;
		if (p->version < META_MV_CONTROLLERS)
			return META_MIRROR_FAIL(p->arena, why, false, "Mirroring with several controllers needs metadata.version "
			    "%s or later. Upgrade it with rookery features.", meta_version_name(META_MV_CONTROLLERS));
		return META_MIRROR_FAIL(p->arena, why, false, "Controller %d has not registered with support for mirroring. "
		    "Start it with this release of rookery, and try again.", id);
	}
	return true;
}

bool
meta_mirror_check_replicas(struct meta_plan *p, const struct meta_candidates *all, const int32_t *id, int32_t count,
    struct rk_str *why)
{
	for (int32_t i = 0; i < count; i++) {
		const struct meta_candidate *c = meta_candidate(all, id[i]);
		if (c != NULL && !c->can_mirror) /* any other is checked when it registers */
			return META_MIRROR_FAIL(p->arena, why, false, "Broker %d does not support mirroring, so it cannot have a "
			    "replica of a mirror topic. Use another broker, or run this release of rookery on it.", c->id);
	}
	return true;
}

static bool
has_replica(struct meta_plan *p, const struct meta_topic *topic, int32_t broker)
{
	struct kp_partition_record r;

	for (int32_t i = 0; i < topic->partitions; i++) {
		rk_arena_reset(p->work);
		if (meta_partition(&p->view, topic->id, i, p->work, &r) && meta_has(r.replicas.at, r.replicas.len, broker))
			return true;
	}
	return false;
}

bool
meta_mirror_check_broker(struct meta_plan *p, const struct kp_broker_registration_req *q, struct rk_str *why)
{
	struct meta_mirror_topic t = { .state = META_MIRROR_NONE };
	struct meta_topic topic;

	if (CAN_MIRROR(q))
		return true;
	while (meta_mirror_topic_next(&p->view, &t))
		if (meta_mirror_read_only(t.state) && meta_topic_of(&p->view, t.id, &topic) && has_replica(p, &topic, q->broker_id))
			return META_MIRROR_FAIL(p->arena, why, false, "the broker does not support mirroring, but has a replica of "
			    "topic %.*s of mirror %s; stop the mirror's topics or reassign them first", topic.name.len,
			    topic.name.at, t.mirror);
	return true;
}

/* The registration of an earlier process with this ID must not let the new one become a voter. */
static void
withdraw_capability(struct meta_plan *p, int32_t id)
{
	struct kp_register_controller_record r;
	int32_t kept = 0;

	if (!meta_controller_next(&p->view, id, p->arena, &r) || r.controller_id != id || !CAN_MIRROR(&r))
		return;
	for (int32_t i = 0; i < r.features.len; i++)
		if (!rk_str_is(r.features.at[i].name, META_MIRROR_FEATURE))
			r.features.at[kept++] = r.features.at[i];
	r.features.len = kept;
	meta_plan_add(p, KP_REGISTER_CONTROLLER_RECORD, &r);
}

bool
meta_mirror_check_controller(struct meta_plan *p, const struct kp_controller_registration_req *q, struct rk_str *why)
{
	struct meta_mirror_topic t;

	if (CAN_MIRROR(q) || !meta_mirror_find_read_only(&p->view, &t))
		return true;
	withdraw_capability(p, q->controller_id);
	return META_MIRROR_FAIL(p->arena, why, false, "Controller %d does not support mirroring, and mirror %s has topics "
	    "that are not stopped. Shut that controller down, or stop the topics.", q->controller_id, t.mirror);
}
