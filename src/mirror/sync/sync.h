/* sync.h - the mirror coordinator, which copies topics, configs, group offsets and ACLs from a source.
 *
 * It builds requests and interprets responses. The node carries them, through struct mirror_sync_node. */
#ifndef MIRROR_SYNC_H
#define MIRROR_SYNC_H
#include "src/mirror/mirror.h"

struct kp_sync_mirror_req;
struct kp_sync_mirror_res;
struct mirror_sync;
struct sync_request;
struct sync_waiter;

/* The parts of the node's state that change. */
struct mirror_sync_state {
	bool ready, stopping;
	bool has_authorizer, has_user_groups;
	int64_t broker_epoch;
};

struct mirror_sync_link {
	const char *address;
	const char *why; /* the last failure, or "" */
	bool rejected;   /* by TLS or SASL */
};

/* What the coordinator needs from its node. No function calls back before it returns. */
struct mirror_sync_node {
	void *arg;
	struct rk_env *env;
	const struct conf *conf;
	struct rk_timers *timers;
	struct meta_image *image;
	struct core *core;
	const char *cluster_id;
	struct mirror_sync_state (*state)(void *arg);

	/* As in struct mirror_transport. source_free accepts NULL. */
	void *(*source_new)(void *arg, struct rk_str mirror, const struct conf_mirror *, struct rk_arena *,
	    struct rk_str *why);
	void (*source_free)(void *source);
	void (*source_learn)(void *source, const struct kp_metadata_res *);

	/* Creates *link if it is NULL, or updates its address. A NULL source means this cluster. False: no known address. */
	bool (*link_connect)(void *arg, void *source, int32_t broker, void **link);
	void (*link_free)(void *link); /* accepts NULL */
	struct mirror_sync_link (*link_describe)(void *link);
	bool (*link_supports)(void *link, int16_t key, int16_t min_version, int16_t max_version);

	/* A NULL link means the controller. mirror_sync_on_response follows, unless the result is passed to cancel first. */
	void *(*send_request)(void *arg, void *link, const struct mirror_request *, struct sync_request *);
	void (*cancel)(void *sent);

	void (*create_internal_topic)(void *arg, struct rk_str name);
	void (*respond)(void *call); /* the response of a mirror_sync_call that had to wait is complete */
};

struct mirror_sync *mirror_sync_new(const struct mirror_sync_node *);
void mirror_sync_free(struct mirror_sync *);
void mirror_sync_on_record(struct mirror_sync *, int16_t type, const void *record);
void mirror_sync_on_snapshot(struct mirror_sync *);
void mirror_sync_on_response(struct sync_request *, enum rk_err, const void *response);

/* An authorized SyncMirror request. If the arena is over afterwards, the response is incomplete. */
struct mirror_sync_call {
	void *arg;
	const struct kp_sync_mirror_req *req;
	struct kp_sync_mirror_res *res;
	struct rk_arena *arena;
};
/* For CHECK, check is the definition to try; otherwise NULL. Returns NULL if the response is complete. */
struct sync_waiter *mirror_sync_serve(struct mirror_sync *, const struct meta_view *, struct mirror_sync_call,
    const struct conf_mirror *check);
void mirror_sync_abandon(struct sync_waiter *); /* responds at once */

struct mirror_sync_status {
	const char *mirror;
	/* Since the last complete round, or since this broker became the coordinator. -1: offsets are not synced. */
	int64_t topics_age_ms, offsets_age_ms;
	uint32_t problems; /* without the warnings about configs and active groups */
	uint32_t groups_synced;
};
/* Walks the mirrors that this broker coordinates, from index 0. False: there are no more. */
bool mirror_sync_status(const struct mirror_sync *, uint32_t index, struct mirror_sync_status *);
#endif
