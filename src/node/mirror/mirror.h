/* mirror.h - the node components that carry the requests of src/mirror. */
#ifndef NODE_MIRROR_H
#define NODE_MIRROR_H
#include "src/api/api.h"
#include "src/node/node.h"

struct kp_metadata_res;

bool node_mirror_open(struct node *);
void node_mirror_on_record(struct node *, int16_t type, const void *record);
void node_mirror_on_snapshot(struct node *);
void node_mirror_close(struct node *);
/* A source cluster, in the form that both tables of functions take. */
void *node_mirror_source_new(void *node, struct rk_str mirror, const struct conf_mirror *, struct rk_arena *,
    struct rk_str *why);
void node_mirror_source_free(void *source);
void node_mirror_source_learn(void *source, const struct kp_metadata_res *);

/* --- sync.c: the mirror coordinator */
bool node_mirror_sync_open(struct node *);
void node_mirror_sync_on_record(struct node *, int16_t type, const void *record);
void node_mirror_sync_on_snapshot(struct node *);
void node_mirror_sync_close(struct node *);
enum api_fate node_mirror_sync_serve(struct api_call *, const struct conf_mirror *check); /* of api_node */
#endif
