/* acl_plan.h - decides which ACLs a mirror creates and removes. The result depends only on the arguments.
 *
 *  1. An ALLOW is copied only for the mirrored topics and groups that it matches, unless it is permitted as it is.
 *     It is not added where another's ALLOW covers it: it may be a narrowed copy of that one, and would outlive it.
 *     A group that is used here gets only the ALLOWs that name it: a wildcard lets its holder commit under any name.
 *  2. A DENY that is not excluded is copied wherever it overrides a copied ALLOW, or one that both clusters have
 *     on a mirrored topic, a group or a transactional ID.
 *  3. Only the mirror's own copies are removed, and never so that a principal gains a right that the source lacks.
 *  4. Nothing changes for a stopped topic, nor for a group or transactional ID that may have moved with one. */
#ifndef MIRROR_SYNC_ACL_PLAN_H
#define MIRROR_SYNC_ACL_PLAN_H
#include "base/arena.h"
#include "src/access/acl.h"

enum sync_acl_note {
	SYNC_ACL_NO_NOTE,
	/* Of the source's ACLs: */
	SYNC_ACL_HELD,     /* it matches nothing that is mirrored */
	SYNC_ACL_NARROWED, /* it matches more than that */
	SYNC_ACL_FROZEN,   /* by rule 4; also of a copy that the source has revoked */
	/* Of local ACLs that the source lacks: */
	SYNC_ACL_GUARDS,   /* this DENY overrides an ALLOW that only this cluster has */
	SYNC_ACL_LAST,     /* allow.everyone.if.no.acl.found would open the resource */
	SYNC_ACL_NOT_OURS, /* it is not the mirror's copy */
	/* Of a copy whose original the source still has: */
	SYNC_ACL_UNWANTED, /* this ALLOW would no longer be copied */
};

/* An ACL with local resource names. In a list of resources, only kind and name count. */
struct sync_acl {
	struct access_acl acl;
	bool selected, excluded, unrestricted; /* the source's: by acls.include, acls.exclude and acls.unrestricted */
	bool echo;                             /* the source's may be a copy of a copy, so it is never taken as it is */
	bool returned;                         /* the source's was copied from this cluster; it counts as excluded */
	bool owned, copied;                    /* a local one: it is a copy of this mirror; of any mirror */
	bool watched;                          /* a local one that the source had; a topic that has failed back */
	bool used_here;                        /* a mirrored group that also reads this cluster's own topics */
	/* Results: */
	bool at_source; /* a local one that is not owned: the source grants or denies the same */
	bool revoked;   /* remove it, because the source lacks it */
	bool too_wide;  /* remove it after the additions, which replace it */
	enum sync_acl_note note;
};

struct sync_acl_list {
	struct sync_acl *at;
	int32_t len;
	/* Private: */
	uint64_t prefix_lengths;
	struct sync_acl **found;
};

struct sync_acl_plan {
	struct rk_arena *arena;
	struct sync_acl_list source, local;
	struct sync_acl_list mirrored, stopped, own; /* mirrored topics and groups; stopped topics; all other topics */
	bool whole_cluster;   /* the mirror selects every topic, without a prefix */
	bool allows_everyone; /* allow.everyone.if.no.acl.found */
	bool groups_unknown;  /* mirrored lacks the groups, because they were not read yet */
	struct sync_acl_list added;   /* the result, with those in source and local */
	struct sync_acl_list covered; /* the ALLOWs that are not added, by rule 1 */
	int64_t steps;
};

/* Appends an ACL, whose strings are borrowed. Does nothing if the arena is over. */
void mirror_sync_acl_append(struct rk_arena *, struct sync_acl_list *, struct sync_acl);
/* Sorts the lists. False: it needs too much time or memory, and the results mean nothing. */
rk_must_use bool mirror_sync_acl_plan(struct sync_acl_plan *);
#endif
