/* partitions.c - logs committed changes of a partition's leader, ISR and replicas: one line for each record.
 *
 * A PartitionChangeRecord has no reason. The reason is derived from the partition before the record and from the state
 * of its brokers after the batch, because the controller fences or registers a broker in the batch that changes its
 * partitions. */
#include "src/node/events/events_in.h"

enum { LEADER_UNCHANGED = -2, LIST_MAX = 120, SUBJECT_MAX = 270 };

#define KIND(event, noun, level) { event, noun, RK_LOGGER_STATE_CHANGE, level, 3 }
static const struct rk_burst_kind leader_changed = KIND("leader_changed", "leader change", RK_INFO),
    leader_lost = KIND("leader_lost", "leaderless partition", RK_WARN),
    unclean_election = KIND("unclean_election", "unclean leader election", RK_WARN),
    isr_shrank = KIND("isr_shrank", "ISR shrink", RK_INFO),
    isr_expanded = KIND("isr_expanded", "ISR expansion", RK_INFO),
    reassignment_started = KIND("reassignment_started", "started reassignment", RK_INFO),
    reassignment_completed = KIND("reassignment_completed", "completed reassignment", RK_INFO),
    reassignment_cancelled = KIND("reassignment_cancelled", "cancelled reassignment", RK_INFO),
    partition_changed = KIND("partition_changed", "partition change", RK_INFO);

struct ids {
	const int32_t *at;
	int32_t len;
};
#define IDS(list) ((struct ids){ (list).at, (list).len })

struct change {
	struct node_event *event;
	const struct kp_partition_record *old;
	struct ids replicas, isr, adding, removing; /* after the record */
	int32_t leader, leader_epoch;
	bool shed; /* it belongs to a step of a fencing */
	const struct rk_burst_kind *kind; /* NULL: a detail for DEBUG */
	char reason[RK_BURST_REASON_MAX];
};

static bool
has(struct ids list, int32_t id)
{
	for (int32_t i = 0; i < list.len; i++)
		if (list.at[i] == id)
			return true;
	return false;
}

/* The first ID of a that is not in b; -1: none. */
static int32_t
first_missing(struct ids a, struct ids b)
{
	for (int32_t i = 0; i < a.len; i++)
		if (!has(b, a.at[i]))
			return a.at[i];
	return -1;
}

static const char *
list_text(struct ids list, char to[LIST_MAX])
{
	int n = snprintf(to, LIST_MAX, "[");
	int32_t i = 0;

	for (; i < list.len && n < LIST_MAX - 20; i++)
		n += snprintf(to + n, (size_t)(LIST_MAX - n), "%s%d", i > 0 ? "," : "", list.at[i]);
	snprintf(to + n, (size_t)(LIST_MAX - n), "%s]", i < list.len ? ",..." : "");
	return to;
}

/* --- the reason */

/* Why the controller cannot use this broker's replica; NULL: it can. */
static const char *
unavailable(struct change *c, int32_t id)
{
	const struct kp_partition_record *old = c->old;
	struct kp_register_broker_record b;

	if (!meta_broker(&c->event->view, id, &c->event->arena, &b))
		return "was unregistered";
	if (meta_broker_offset(&c->event->view, id) > c->event->offset)
		return "restarted";
	if (b.in_controlled_shutdown)
		return "is shutting down";
	if (b.fenced || (c->shed && id == c->event->events->shed_broker))
		return "is fenced";
	for (int32_t i = 0; i < old->replicas.len && i < old->directories.len; i++)
		if (old->replicas.at[i] == id && !meta_directory_online(b.log_dirs.at, b.log_dirs.len, old->directories.at[i]))
			return "has a failed log directory";
	return NULL;
}

static void
blame(struct change *c, const struct rk_burst_kind *kind, int32_t broker, const char *what)
{
	c->kind = kind;
	snprintf(c->reason, sizeof c->reason, "broker %d %s", broker, what);
}

static void
explain_leader(struct change *c, bool unclean)
{
	const struct rk_burst_kind *kind = unclean ? &unclean_election : c->leader < 0 ? &leader_lost : &leader_changed;
	int32_t before = c->old->leader;
	const char *why = before < 0 ? NULL : unavailable(c, before);

	if (unclean)
		blame(c, kind, c->leader, "was not in sync, so acknowledged records may be lost");
	else if (before < 0)
		blame(c, kind, c->leader, "is available again");
	else if (why != NULL)
		blame(c, kind, before, why);
	else if (c->leader == c->replicas.at[0] && has(c->isr, before))
		blame(c, kind, c->leader, "is the preferred leader");
	else
		blame(c, kind, before, "left the ISR");
}

static void
explain_isr(struct change *c)
{
	int32_t left = first_missing(IDS(c->old->isr), c->isr), joined = first_missing(c->isr, IDS(c->old->isr));
	const char *why = left < 0 ? NULL : unavailable(c, left);

	if (left >= 0)
		blame(c, &isr_shrank, left, why != NULL ? why : "did not keep up with the leader");
	else if (joined >= 0)
		blame(c, &isr_expanded, joined, "caught up");
}

/* A cancellation restores the replicas from before the reassignment. */
static bool
is_cancellation(const struct change *c)
{
	const struct kp_partition_record *old = c->old;

	if (old->adding_replicas.len <= 0 && old->removing_replicas.len <= 0)
		return false;
	for (int32_t i = 0; i < old->replicas.len; i++)
		if (has(c->replicas, old->replicas.at[i]) == has(IDS(old->adding_replicas), old->replicas.at[i]))
			return false;
	return first_missing(c->replicas, IDS(old->replicas)) < 0;
}

static void
classify(struct change *c, const struct kp_partition_change_record *r)
{
	if (r->leader_recovery_state == 1)
		explain_leader(c, true);
	else if (r->replicas.len > 0 || r->adding_replicas.len >= 0 || r->removing_replicas.len >= 0)
		c->kind = c->adding.len > 0 || c->removing.len > 0 ? &reassignment_started
		    : is_cancellation(c) ? &reassignment_cancelled : &reassignment_completed;
	else if (c->leader != c->old->leader)
		explain_leader(c, false);
	else
		explain_isr(c);
}

/* --- the line */

static void
describe(const struct change *c, char *to, size_t size)
{
	char a[LIST_MAX], b[LIST_MAX];
	int32_t before = c->old->leader;

	if (c->kind == &leader_lost)
		snprintf(to, size, "no leader (%s, and no other replica is eligible)", c->reason);
	else if (c->kind == &unclean_election)
		snprintf(to, size, "unclean leader election (%s)", c->reason);
	else if (c->kind == &leader_changed && before < 0)
		snprintf(to, size, "the leader changed from none to broker %d (%s)", c->leader, c->reason);
	else if (c->kind == &leader_changed)
		snprintf(to, size, "the leader changed from broker %d to broker %d (%s)", before, c->leader, c->reason);
	else if (c->kind == &isr_shrank || c->kind == &isr_expanded)
		snprintf(to, size, "the ISR %s from %s to %s (%s)", c->kind == &isr_shrank ? "shrank" : "expanded",
		    list_text(IDS(c->old->isr), a), list_text(c->isr, b), c->reason);
	else if (c->kind == &reassignment_started && c->adding.len > 0 && has(c->removing, c->adding.at[0]))
		snprintf(to, size, "the cancelled reassignment keeps %s until enough other replicas are in sync",
		    list_text(c->adding, a));
	else if (c->kind == &reassignment_started)
		snprintf(to, size, "a reassignment started, adding %s and removing %s", list_text(c->adding, a),
		    list_text(c->removing, b));
	else if (c->kind != NULL)
		snprintf(to, size, "the reassignment was %s", c->kind == &reassignment_cancelled ? "cancelled" : "completed");
	else
		snprintf(to, size, "the leader epoch, the eligible leader replicas or a log directory changed");
}

static void
log_change(const struct change *c, struct rk_str topic, const char *subject)
{
	struct node_event *ev = c->event;
	enum rk_level level = c->kind == NULL ? RK_DEBUG
	    : rk_bursts_add(ev->events->bursts, ev->now_ms, c->kind, c->reason, subject);
	char what[400], isr[LIST_MAX], replicas[LIST_MAX];

	if (!rk_log_enabled(RK_LOGGER_STATE_CHANGE, level))
		return;
	describe(c, what, sizeof what);
	list_text(c->isr, isr);
	list_text(c->replicas, replicas);
	rk_log(RK_LOGGER_STATE_CHANGE, level,
	    RK_FIELDS(rk_field_text("event", (c->kind == NULL ? &partition_changed : c->kind)->event),
		rk_field_int("metadata_offset", ev->offset), rk_field_str("topic", topic),
		rk_field_int("partition", c->old->partition_id), rk_field_int("leader", c->leader),
		rk_field_int("leader_epoch", c->leader_epoch), rk_field_text("isr", isr), rk_field_text("replicas", replicas),
		rk_field_text("reason", c->reason[0] == '\0' ? NULL : c->reason)),
	    "Partition %s: %s. Leader %d, leader epoch %d, ISR %s, replicas %s.", subject, what, c->leader, c->leader_epoch,
	    isr, replicas);
}

void
node_events_log_partition(struct node_event *ev, const struct kp_partition_change_record *r)
{
	const struct meta_previous *previous = meta_previous(ev->events->node->image, ev->offset);
	char subject[SUBJECT_MAX], id[RK_UUID_TEXT];
	struct meta_topic t;

	if (previous == NULL || !rk_uuid_eq(previous->partition.topic_id, r->topic_id)
	    || previous->partition.partition_id != r->partition_id) {
		rk_bursts_count(ev->events->bursts, ev->now_ms, &partition_changed, "too many in one batch to keep details", 1);
		return;
	}
	const struct kp_partition_record *old = &previous->partition;
	struct change c = {
		.event = ev,
		.old = old,
		.replicas = r->replicas.len > 0 ? IDS(r->replicas) : IDS(old->replicas),
		.isr = r->isr.len >= 0 ? IDS(r->isr) : IDS(old->isr),
		.adding = r->adding_replicas.len >= 0 ? IDS(r->adding_replicas) : IDS(old->adding_replicas),
		.removing = r->removing_replicas.len >= 0 ? IDS(r->removing_replicas) : IDS(old->removing_replicas),
		.leader = r->leader == LEADER_UNCHANGED ? old->leader : r->leader,
		.leader_epoch = old->leader_epoch + (r->leader != LEADER_UNCHANGED),
	};
	c.shed = ev->offset == ev->events->shed_offset;
	ev->events->shed_offset += c.shed;
	classify(&c, r);
	if (!meta_topic_of(&ev->view, r->topic_id, &t)) /* a later record of the batch has deleted the topic */
		t.name = rk_str_of(rk_uuid_text(r->topic_id, id));
	snprintf(subject, sizeof subject, "%.*s-%d", t.name.len, t.name.at, r->partition_id);
	log_change(&c, t.name, subject);
}
