/* mirror.h - mirrors and mirror topics in the cluster metadata (doc/internals/mirroring.md). */
#ifndef META_MIRROR_H
#define META_MIRROR_H
#include "src/config/mirror.h"
#include "src/meta/meta.h"

enum meta_mirror_state {
	META_MIRROR_NONE,      /* an ordinary topic */
	META_MIRROR_PENDING,   /* read-only while the coordinator verifies that the topic is empty */
	META_MIRROR_MIRRORING,
	META_MIRROR_PAUSED,
	META_MIRROR_STOPPED,   /* writable */
};
enum {
	META_MIRROR_EPOCH_MARGIN = 100,     /* a leader epoch is raised this far above the source's */
	META_MIRROR_BOUNDARY_MARGIN = 1000, /* the boundary is this far above the topic's leader epochs at a stop */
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
};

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
/* The broker that syncs the mirror's topics, configs, offsets and ACLs; -1: none. Depends only on the image. */
int32_t meta_mirror_coordinator(const struct meta_view *, struct rk_str name);

/* True if the metadata record changes the mirror state of a topic. */
bool meta_mirror_changes_topic(int16_t type, const void *record, struct rk_uuid *id);
/* True if the metadata record changes the configuration of any mirror. */
bool meta_mirror_changes_conf(int16_t type, const void *record);
#endif
