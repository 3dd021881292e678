/* cl_bugs.c - see cl_bugs.h. */
#include "tests/sim/cluster/cl_bugs.h"
#include "protocol/gen/alter_partition.h"
#include "src/coord/consumer/group_consumer.h"
#include "src/coord/streams/group_streams.h"
#include "src/coord/inside.h"
#include "src/coord/share/queue.h"
#include "src/coord/share/share_state.h"
#include "src/core/inside.h"
#include "src/core/partition/mark.h"
#include "src/core/replication/replica.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "tests/sim/cluster/cluster.h"
#include "tests/sim/tier/tier.h"

static enum cl_bug planted;
static uint64_t calls;

static const struct cl_bug_row bug[CL_BUGS] = {
	[CL_BUG_VOTE] = { "a vote that is not synced", "--quorum --page-cache", 1, 1,
	    "that vote is not on its disk" },
	[CL_BUG_ACK] = { "an acknowledgement before the sync", "--page-cache", 3, 1,
	    "stable storage" },
	[CL_BUG_ISR] = { "an ISR expanded too early", "--page-cache", 7, 1,
	    "in the ISR that its leader wishes for" },
	[CL_BUG_HIGH] = { "a high watermark that moves back", "--page-cache", 1, 1,
	    "goes back from" },
	[CL_BUG_EPOCH] = { "a partition epoch that is not compared", "--page-cache", 11, 1,
	    "grants an ISR that was wished for in" },
	[CL_BUG_COMPLETE] = { "a transaction complete before its markers are written", "--page-cache", 3, CL_EACH_TXN,
	    "is on the stable storage of 0 nodes in" },
	[CL_BUG_MARKER] = { "a marker acknowledged before it is committed", "--page-cache", 66, CL_EACH_TXN,
	    "is said to be complete" },
	[CL_BUG_VERIFY] = { "a partition that is not verified", "--page-cache", 738, CL_EACH_TXN,
	    "is given, of a transaction" },
	[CL_BUG_OWNER] = { "what a classic member has is free for consumers", "--both --page-cache", 4, 1,
	    "is given partition" },
	[CL_BUG_PLEDGE] = { "a broker without its disk that says it has lost nothing", "--lose --page-cache", 5, 1,
	    "is not on the disk of node" },
	[CL_BUG_ACL] = { "an ACL that goes on acting when it is gone", "--rights --page-cache", 1, 1,
	    "no ACLs that it has had" },
	[CL_BUG_TASK] = { "a task that is free while its process holds it", "--streams --page-cache", 72, 1,
	    "is given task" },
	[CL_BUG_EARLY] = { "a record's acknowledgement answered before it is written", "--share --page-cache", 4, 1,
	    "its acknowledgement was answered" },
	[CL_BUG_MERGE] = { "an update of share state that takes the place of those before", "--share --page-cache", 2, 1,
	    "its acknowledgement was answered" },
	[CL_BUG_LOCK] = { "a record's lock that ends too early", "--share --page-cache", 2, 1,
	    "another session has it locked" },
	[CL_BUG_LETTER] = { "a dead letter that goes astray", "--share --page-cache", 11, 1,
	    "has no dead letter" }, /* cl_share_check.c */
	[CL_BUG_GIVE_UP] = { "a delivery limit that nobody has set", "--share --page-cache", 3, 1,
	    "was neither accepted nor rejected" },
	[CL_BUG_BUFFERED] = { "acks=1 answered from a write buffer", "", 14, 1,
	    "would not survive kill -9" },
	[CL_BUG_UNWRITTEN] = { "a sync that leaves out the write buffers", "", 7, 1,
	    "stable storage" },
	/* mirror/mi_bugs.c */
	[CL_BUG_MIRROR_PRODUCERS] = { "mirrored producers that outlive the stop", "--mirror", 7, 1,
	    "but is not there" },
	[CL_BUG_MIRROR_OPEN] = { "a stop that leaves transactions open", "--mirror", 6, 1,
	    "while the mirrored transaction" },
	[CL_BUG_MIRROR_GAP] = { "a mirror that skips a batch", "--mirror", 1, 1,
	    "silent gap" },
	[CL_BUG_MIRROR_BYTES] = { "a mirror that sets the append time", "--mirror", 1, 1,
	    "differs from its original" },
	[CL_BUG_MIRROR_DIVERGE] = { "a divergence that goes unnoticed", "--mirror", 24, 1,
	    "where the source has diverged" },
	[CL_BUG_MIRROR_TRUNCATE] = { "a mirror that truncates without consent", "--mirror", 20, 1,
	    "has lost the committed batch" },
	[CL_BUG_MIRROR_WRITABLE] = { "a paused mirror topic that is writable", "--mirror", 4, 1,
	    "written before the stop" },
	[CL_BUG_MIRROR_HISTORY] = { "a mirror that records no history", "--mirror --tier --aim", 3, 1,
	    "a lost log would" },
	[CL_BUG_MIRROR_END] = { "a mirror that overstates its end", "--mirror", 17, 1,
	    "is beyond the end" },
	/* tier/ti_bugs.c; the last one is in tier/ti_store.c */
	[CL_BUG_TIER_STALE] = { "a copied offset that outlives its remote segments", "--tier", 48, 1,
	    "which is not in the store" },
	[CL_BUG_TIER_LINEAGE] = { "remote segments of another lineage that count", "--tier", 50, 1,
	    "which is not in the store" },
	[CL_BUG_TIER_ABORTED] = { "an upload without the transaction index", "--tier", 17, 1,
	    "which is aborted" },
	[CL_BUG_TIER_HOLE] = { "lost remote metadata that passes for a deletion", "--tier", 228, 1, "must be kept" },
	[CL_BUG_TIER_SHORT] = { "a store that changes a segment's last byte, but not its version", "--tier", 1, 1,
	    "does not serve offset" },
	/* tier/ti_claims.c */
	[CL_BUG_TIER_ABSENT] = { "a missing topic that counts as deleted", "--tier", 263, 1, "but a replica relies on it" },
	/* tier/ti_folder.c */
	[CL_BUG_TIER_RESTART] = { "a lost log that restarts at offset 0", "--tier", 4, 1, "has abandoned its remote history" },
	/* policy/po_admin.c */
	[CL_BUG_POLICY_REASSIGN] = { "reassignments that bypass topic policies", "--policy", 8, 1,
	    "breaks a committed policy: the range of replicas" },
	[CL_BUG_POLICY_TOTALS] = { "totals that omit the other topics of a request", "--policy", 11, 1,
	    "breaks a committed policy: total." },
	/* cl_racks.c */
	[CL_BUG_RACKS_COUNT] = { "racks of replicas that count outside the ISR", "--racks", 20, 1,
	    "in too few racks" },
	[CL_BUG_RACKS_ELR] = { "an ELR that outlives a lower min.insync.racks", "--racks", 3, 1,
	    "which is in the ELR" },
	/* cl_tenants.c */
	[CL_BUG_TENANT_REPORT] = { "a broker's report that replaces another's", "--rights --tenants", 2, 1,
	    "wrong sums for a tenant" },
	/* cl_hang.c */
	[CL_BUG_HANG_LEASE] = { "a broker that ignores its short lease", "--hang", 3, 1, "while it holds its lease" },
	[CL_BUG_HANG_LAST] = { "an early fencing of any silent broker", "--hang", 33, 1, "has a last in-sync replica" },
	/* for cl_progress.c */
	[CL_BUG_LAGGING] = { "a lagging follower that stays in the ISR", "", 6, 1, "although it has lagged" },
	[CL_BUG_OUTSIDER] = { "a high watermark that waits for a replica outside the ISR", "", 4, 1,
	    "is sufficient and healthy" },
	/* for soak/soak.c */
	[CL_BUG_LEAK] = { "followers that remember every transaction", "--soak", 12, CL_EACH_TXN, "keeps growing" },
};

void
cl_bug_plant(struct cl *cl, enum cl_bug b)
{
	planted = b;
	calls = 0;
	if (cl == NULL)
		return;
	cl->lies_vote = b == CL_BUG_VOTE;
	cl->lies_sync = b == CL_BUG_ACK;
}

bool
cl_bug_is(enum cl_bug b)
{
	return planted == b;
}

const struct cl_bug_row *
cl_bug_row(enum cl_bug b)
{
	return &bug[b];
}

/* --- what the linker calls instead (sim.am: --wrap) */

uint32_t __real_core_isr_step(struct core_isr *, const struct core_isr_facts *, const struct core_isr_event *);
uint32_t __wrap_core_isr_step(struct core_isr *, const struct core_isr_facts *, const struct core_isr_event *);
int32_t __real_core_isr_propose(struct core_isr *, const struct core_isr_facts *, int32_t, struct core_isr_member *);
int32_t __wrap_core_isr_propose(struct core_isr *, const struct core_isr_facts *, int32_t, struct core_isr_member *);
int64_t __real_core_set_high(struct core_partition *, int64_t own);
int64_t __wrap_core_set_high(struct core_partition *, int64_t own);
void __real_meta_alter_partition(struct meta_plan *, int16_t version, const struct kp_alter_partition_req *,
    struct kp_alter_partition_res *);
void __wrap_meta_alter_partition(struct meta_plan *, int16_t version, const struct kp_alter_partition_req *,
    struct kp_alter_partition_res *);

enum rk_err __real_st_log_unbuffer(struct st_log *);
enum rk_err __wrap_st_log_unbuffer(struct st_log *);
void __real_rk_file_sync(struct rk_file *, rk_done *, void *arg);
void __wrap_rk_file_sync(struct rk_file *, rk_done *, void *arg);

enum rk_err
__wrap_st_log_unbuffer(struct st_log *l)
{
	return planted == CL_BUG_BUFFERED ? RK_OK : __real_st_log_unbuffer(l);
}

void
__wrap_rk_file_sync(struct rk_file *f, rk_done *done, void *arg)
{
	(planted == CL_BUG_UNWRITTEN ? f->env->world->file_sync : __real_rk_file_sync)(f, done, arg);
}

/* With the bug, every follower that fetches is in sync. */
static struct core_isr_facts
lenient(const struct core_isr_facts *x)
{
	struct core_isr_facts y = *x;

	if (planted == CL_BUG_ISR) {
		y.high = y.epoch_start = 0;
		y.sufficient = false;
	}
	return y;
}

uint32_t
__wrap_core_isr_step(struct core_isr *s, const struct core_isr_facts *x, const struct core_isr_event *e)
{
	struct core_isr_facts y = lenient(x);
	struct core_isr_event event = *e;

	if (planted == CL_BUG_RACKS_ELR) /* as a leader of format 3, which does not wait for the ELR */
		event.record.elr_len = 0;
	if (planted == CL_BUG_LAGGING && e->kind == CORE_ISR_LAG_CHECK)
		event.kind = CORE_ISR_FACTS;
	return __real_core_isr_step(s, &y, &event);
}

int32_t
__wrap_core_isr_propose(struct core_isr *s, const struct core_isr_facts *x, int32_t leader,
    struct core_isr_member *member)
{
	struct core_isr_facts y = lenient(x);

	return __real_core_isr_propose(s, &y, leader, member);
}

int64_t
__wrap_core_set_high(struct core_partition *p, int64_t own)
{
	if (planted == CL_BUG_HIGH && ++calls % 20 < 4)
		return p->high = rk_max(0, p->high - (calls % 20 == 0 ? 3 : 0)); /* and it stays there for a while */
	for (uint16_t i = 0; planted == CL_BUG_OUTSIDER && i < p->set->isr.count; i++)
		if (!p->set->isr.follower[i].active)
			return p->high;
	int64_t high = __real_core_set_high(p, own);
	ti_observe_high(p, high);
	return high;
}

/* A leader's wish counts whatever has happened since it was made. */
void
__wrap_meta_alter_partition(struct meta_plan *p, int16_t version, const struct kp_alter_partition_req *q,
    struct kp_alter_partition_res *res)
{
	struct kp_partition_record r;

	for (int32_t i = 0; planted == CL_BUG_EPOCH && i < q->topics.len; i++)
		for (int32_t k = 0; k < q->topics.at[i].partitions.len; k++)
			if (meta_partition(&p->view, q->topics.at[i].topic_id, q->topics.at[i].partitions.at[k].partition_index,
			    p->arena, &r))
				q->topics.at[i].partitions.at[k].partition_epoch = r.partition_epoch;
	__real_meta_alter_partition(p, version, q, res);
}

/* Whoever crashed has lost nothing, it says, whatever became of its disk. */
int64_t __real_node_pledge_renew(struct node *, int64_t clean, bool asks);
int64_t __wrap_node_pledge_renew(struct node *, int64_t clean, bool asks);
bool __real_node_pledge_broken(const struct node *);
bool __wrap_node_pledge_broken(const struct node *);

int64_t
__wrap_node_pledge_renew(struct node *n, int64_t clean, bool asks)
{
	int64_t previous = __real_node_pledge_renew(n, clean, asks);

	return planted == CL_BUG_PLEDGE ? node_broker_seen(n, n->conf->node_id).epoch : previous;
}

bool
__wrap_node_pledge_broken(const struct node *n)
{
	return planted != CL_BUG_PLEDGE && __real_node_pledge_broken(n);
}

/* --- transactions */
void __real_core_txn_world(struct core *, const struct core_txn_world *);
void __wrap_core_txn_world(struct core *, const struct core_txn_world *);
bool __real_core_acked(const struct core_partition *, const struct core_append *);
bool __wrap_core_acked(const struct core_partition *, const struct core_append *);
enum rk_err __real_core_unverified(struct core_partition *, const struct core_intent *, uint64_t *guard);
enum rk_err __wrap_core_unverified(struct core_partition *, const struct core_intent *, uint64_t *guard);
enum rk_err __real_core_verified(struct core_partition *, const struct core_intent *, uint64_t guard);
enum rk_err __wrap_core_verified(struct core_partition *, const struct core_intent *, uint64_t guard);

void __real_st_log_replicated(struct st_log *, int64_t high);
void __wrap_st_log_replicated(struct st_log *, int64_t high);

void
__wrap_st_log_replicated(struct st_log *l, int64_t high)
{
	if (planted != CL_BUG_LEAK)
		__real_st_log_replicated(l, high);
}

static void (*real_mark)(void *, struct core_marker *);

/* All partitions but the first have their marker, it says, and nobody writes them one. */
static void
mark_one(void *arg, struct core_marker *m)
{
	for (int32_t i = 1; i < m->count; i++) {
		m->left -= !m->part[i].done;
		m->part[i].done = true;
	}
	real_mark(arg, m);
}

void
__wrap_core_txn_world(struct core *c, const struct core_txn_world *w)
{
	struct core_txn_world mine = *w;

	real_mark = w->mark;
	if (planted == CL_BUG_COMPLETE)
		mine.mark = mark_one;
	__real_core_txn_world(c, &mine);
}

bool
__wrap_core_acked(const struct core_partition *p, const struct core_append *a)
{
	if (planted == CL_BUG_MARKER && a->own && (kp_batch_attr(a->at) & KP_ATTR_CONTROL) != 0)
		return true;
	return __real_core_acked(p, a);
}

/* Whoever says that the partition was added is believed. */
enum rk_err
__wrap_core_unverified(struct core_partition *p, const struct core_intent *x, uint64_t *guard)
{
	*guard = 0;
	return planted == CL_BUG_VERIFY && !x->adds ? RK_OK : __real_core_unverified(p, x, guard);
}

enum rk_err
__wrap_core_verified(struct core_partition *p, const struct core_intent *x, uint64_t guard)
{
	return planted == CL_BUG_VERIFY && !x->adds ? RK_OK : __real_core_verified(p, x, guard);
}

/* --- groups */
struct coord_consumer *__real_coord_consumer_owner(const struct coord_consumers *, struct rk_uuid topic, int32_t index);
struct coord_consumer *__wrap_coord_consumer_owner(const struct coord_consumers *, struct rk_uuid topic, int32_t index);

/* What a member of the classic protocol has is for whoever comes: it is not waited for until it gives it back. */
struct coord_consumer *
__wrap_coord_consumer_owner(const struct coord_consumers *k, struct rk_uuid topic, int32_t index)
{
	struct coord_consumer *o = __real_coord_consumer_owner(k, topic, index);

	return planted == CL_BUG_OWNER && o != NULL && coord_consumer_classic(o) ? NULL : o;
}

bool __real_coord_streams_held(const struct coord_streams *, const struct coord_part *, enum coord_role, struct rk_str);
bool __wrap_coord_streams_held(const struct coord_streams *, const struct coord_part *, enum coord_role, struct rk_str);

/* Nobody asks what the other threads of a process have. */
bool
__wrap_coord_streams_held(const struct coord_streams *k, const struct coord_part *p, enum coord_role role,
    struct rk_str process)
{
	return (planted != CL_BUG_TASK || process.len < 0) && __real_coord_streams_held(k, p, role, process);
}

/* --- share groups */
enum rk_err __real_coord_session_ack(struct coord_session *, struct core_partition *, const struct coord_ack *, int32_t,
    struct coord_acker *, struct rk_str *);
enum rk_err __wrap_coord_session_ack(struct coord_session *, struct core_partition *, const struct coord_ack *, int32_t,
    struct coord_acker *, struct rk_str *);
struct coord_share_runs __real_coord_share_merge(struct coord_share_runs, struct coord_share_runs, int64_t,
    struct rk_arena *);
struct coord_share_runs __wrap_coord_share_merge(struct coord_share_runs, struct coord_share_runs, int64_t,
    struct rk_arena *);
struct coord_share_conf __real_coord_share_conf(const struct coord_all *, struct rk_str);
struct coord_share_conf __wrap_coord_share_conf(const struct coord_all *, struct rk_str);

/* Nobody waits for the share coordinator. */
enum rk_err
__wrap_coord_session_ack(struct coord_session *s, struct core_partition *p, const struct coord_ack *acks, int32_t count,
    struct coord_acker *acker, struct rk_str *why)
{
	enum rk_err err = __real_coord_session_ack(s, p, acks, count, acker, why);

	if (planted == CL_BUG_EARLY && err == RK_OK)
		rk_list_del(&acker->link);
	return err;
}

struct coord_share_runs
__wrap_coord_share_merge(struct coord_share_runs before, struct coord_share_runs more, int64_t start,
    struct rk_arena *a)
{
	before.count = planted == CL_BUG_MERGE ? 0 : before.count;
	return __real_coord_share_merge(before, more, start, a);
}

struct coord_share_conf
__wrap_coord_share_conf(const struct coord_all *all, struct rk_str group)
{
	struct coord_share_conf c = __real_coord_share_conf(all, group);

	c.lock_ms -= planted == CL_BUG_LOCK ? c.lock_ms / 4 : 0;
	c.has_limit |= planted == CL_BUG_GIVE_UP;
	return c;
}
