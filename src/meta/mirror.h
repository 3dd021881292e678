/* mirror.h - mirrors and mirror topics in the cluster metadata (doc/internals/mirroring.md). */
#ifndef META_MIRROR_H
#define META_MIRROR_H
#include "src/config/mirror.h"
#include "src/meta/meta.h"

#define META_MIRROR_FEATURE "rookery.mirror.version" /* registered by nodes that can mirror; never finalized */
#define META_MIRROR_TRUNCATES 3 /* the version of that feature that nodes register */
#define META_MIRROR_KEEP_HISTORY "mirror.keep.history"
#define META_MIRROR_READ_ONLY "mirror.read.only"
#define META_MIRROR_PRODUCER_ID_GAP ((int64_t)1 << 40) /* creating a mirror skips at least this many producer IDs */

enum meta_mirror_state {
	META_MIRROR_NONE,      /* an ordinary topic */
	META_MIRROR_PENDING,   /* read-only while the coordinator verifies that the topic is empty */
	META_MIRROR_MIRRORING,
	META_MIRROR_PAUSED,
	META_MIRROR_STOPPED,   /* writable */
};
enum {
	META_MIRRORS_MAX = 100,
	META_MIRROR_ACLS_MAX = 1000,        /* changes in one request */
	META_MIRROR_EPOCH_MARGIN = 100,     /* a leader epoch is raised this far above the source's */
	META_MIRROR_EPOCH_MAX = 2000000000, /* no epoch is raised beyond it, except by a stop */
};

static inline bool
meta_mirror_read_only(enum meta_mirror_state state)
{
	return state != META_MIRROR_NONE && state != META_MIRROR_STOPPED;
}

struct meta_mirror_topic {
	struct rk_uuid id;
	struct rk_uuid source_id; /* zero: the source has no topic IDs */
	char mirror[CONF_MIRROR_NAME_MAX + 1];
	enum meta_mirror_state state;
	int32_t boundary_epoch;    /* if STOPPED: records in lower epochs are the source's, the others are not */
	int32_t fail_back_epoch;   /* records in lower epochs that the source lacks may be dropped; 0: none */
	int32_t accept_loss_epoch; /* the leader in exactly this epoch may follow the source over a loss; 0: none */
	int32_t recover_epoch;     /* the leader epoch that the latest --recover without --accept-loss began; 0: none */
	int32_t undo_epoch;        /* the boundary of an undone stop: records from that epoch on are dropped; 0: none */
	bool aligned; /* every partition has been compared with the source once, so even an empty log has its place */
	bool lagged;  /* a partition may have missed tombstones, and the operator has not accepted that yet */
	bool unconfirmed; /* stopped while paused: the copied retention and compaction wait for a confirmation */
};

/* The first epoch of a stopped topic's own records. A replica may still have some from a stop that was undone. */
static inline int32_t
meta_mirror_own_epoch(const struct meta_mirror_topic *t, int32_t source_epoch)
{
	return t->undo_epoch > source_epoch ? t->undo_epoch : t->boundary_epoch;
}

const char *meta_mirror_state_name(enum meta_mirror_state);
/* False: it is an ordinary topic, and the result is zeroed. Cheap enough to call for every topic. */
bool meta_mirror_topic(const struct meta_view *, struct rk_uuid id, struct meta_mirror_topic *);
/* Walks the topics of all mirrors by ID. Start with a zeroed struct. */
bool meta_mirror_topic_next(const struct meta_view *, struct meta_mirror_topic *);
/* Walks the names of the mirrors. Start with an empty string. */
bool meta_mirror_next(const struct meta_view *, char name[CONF_MIRROR_NAME_MAX + 1]);
/* False: there is no such mirror, or its stored configuration is invalid; *why says which. */
bool meta_mirror_conf(const struct meta_view *, struct rk_str name, struct rk_arena *, struct conf_mirror *,
    struct rk_str *why);
/* The configuration that results from these changes (a null value removes the key) to the stored one, if any. Checks
 * the name, the values, the patterns, and whether the changes need a super user. */
rk_must_use enum rk_err meta_mirror_conf_with(const struct meta_view *, struct rk_str name, const struct conf_pair *,
    uint32_t count, bool super_user, struct rk_arena *, struct conf_mirror *, struct rk_str *why);
/* The retention limits that a mirror copies. */
struct meta_mirror_retention {
	bool ms, bytes;
};
struct meta_mirror_retention meta_mirror_source_retention(const struct meta_view *, struct rk_str mirror);
bool meta_mirror_changes_retention(const struct kp_config_record *); /* it can change that result */
/* The broker that syncs the mirror's topics, configs, offsets and ACLs; -1: none. Depends only on the image. */
int32_t meta_mirror_coordinator(const struct meta_view *, struct rk_str name);

/* True if the metadata record changes the mirror state of a topic. */
bool meta_mirror_changes_topic(int16_t type, const void *record, struct rk_uuid *id);
/* True for the one such record that holds the state itself. Fills in only id, state and boundary_epoch. */
bool meta_mirror_sets_state(int16_t type, const void *record, struct meta_mirror_topic *);
/* True if the metadata record changes the configuration of any mirror. */
bool meta_mirror_changes_conf(int16_t type, const void *record);

bool meta_mirror_exists(const struct meta_view *, struct rk_str name);
/* The name of a mirror's topic at the source; a part of the local name. */
struct rk_str meta_mirror_source_name(const struct meta_view *, struct rk_str mirror, struct rk_str topic);
/* One stored setting of a mirror, trimmed; empty if it is not set. */
struct rk_str meta_mirror_setting(const struct meta_view *, struct rk_str mirror, const char *key);
bool meta_mirror_find_read_only(const struct meta_view *, struct meta_mirror_topic *); /* any read-only topic */
bool meta_mirror_controller_capable(const struct meta_view *, int32_t id); /* it is registered with the feature */

/* Whether a stopped topic of the mirror with this local name was deleted. source_id is the source's current topic. */
enum meta_mirror_deleted {
	META_MIRROR_NOT_DELETED,
	META_MIRROR_DELETED,
	META_MIRROR_DELETED_AT_BOTH, /* and the source has another topic of that name now */
};
enum meta_mirror_deleted meta_mirror_deleted(const struct meta_view *, struct rk_str mirror, struct rk_str topic,
    struct rk_uuid source_id);
bool meta_mirror_source_is_rookery(const struct meta_view *, struct rk_str mirror);

/* An ACL's ID shows whether a mirror created it, and which one. */
struct rk_uuid meta_mirror_acl_owner(struct rk_str mirror, struct rk_str source_cluster_id);
bool meta_mirror_owns_acl(struct rk_uuid owner, struct rk_uuid acl_id);
bool meta_mirror_acl_is_copy(const struct kp_access_control_entry_record *);

struct kp_alter_mirror_req;
struct kp_alter_mirror_res;
struct kp_update_mirror_topics_req;
struct kp_update_mirror_topics_res;
void meta_alter_mirror(struct meta_plan *, const struct kp_alter_mirror_req *, struct kp_alter_mirror_res *);
void meta_update_mirror_topics(struct meta_plan *, const struct kp_update_mirror_topics_req *,
    struct kp_update_mirror_topics_res *);
#endif
