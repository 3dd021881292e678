/* cl_bugs.h - bugs planted on purpose, to prove that cluster_sim sees: never in what ships. The disks lie, or a
 * function is wrapped by the linker (-Wl,--wrap) in this program alone. */
#ifndef SIM_CL_BUGS_H
#define SIM_CL_BUGS_H
struct cl;
enum cl_bug { CL_NO_BUG, CL_BUG_VOTE, CL_BUG_ACK, CL_BUG_ISR, CL_BUG_HIGH, CL_BUG_EPOCH, CL_BUG_COMPLETE,
	CL_BUG_MARKER, CL_BUG_VERIFY, CL_BUG_OWNER, CL_BUG_PLEDGE, CL_BUG_ACL, CL_BUG_TASK, CL_BUG_EARLY,
	CL_BUG_MERGE, CL_BUG_LOCK, CL_BUG_LETTER, CL_BUG_GIVE_UP, CL_BUG_BUFFERED, CL_BUG_UNWRITTEN,
	CL_BUG_MIRROR_PRODUCERS, CL_BUG_MIRROR_OPEN, CL_BUG_MIRROR_GAP, CL_BUG_MIRROR_BYTES,
	CL_BUG_MIRROR_DIVERGE, CL_BUG_MIRROR_TRUNCATE, CL_BUG_MIRROR_WRITABLE, CL_BUG_MIRROR_END,
	CL_BUG_MIRROR_HISTORY,
	CL_BUG_TIER_STALE, CL_BUG_TIER_LINEAGE, CL_BUG_TIER_ABORTED, CL_BUG_TIER_SHORT, CL_BUG_TIER_HOLE,
	CL_BUG_POLICY_REASSIGN, CL_BUG_POLICY_TOTALS,
	CL_BUG_RACKS_COUNT, CL_BUG_RACKS_ELR, CL_BUG_TENANT_REPORT, CL_BUG_LAGGING, CL_BUG_OUTSIDER,
	CL_BUG_TIER_ABSENT, CL_BUG_TIER_RESTART, CL_BUG_HANG_LEASE, CL_BUG_HANG_LAST, CL_BUG_LEAK, CL_BUGS };
void cl_bug_plant(struct cl *, enum cl_bug);
bool cl_bug_is(enum cl_bug); /* planted now */

struct cl_bug_row {
	const char *name;
	const char *flags;   /* the modes of cluster_sim */
	uint64_t seed;       /* where the search starts; a seed that finds the bug only saves time */
	uint64_t step;       /* only multiples of this have the clients that it needs */
	const char *message; /* a part of the failure that shows it */
};
const struct cl_bug_row *cl_bug_row(enum cl_bug);
#endif
