/* mirror_sync.h - the mirror coordinator, which copies topics, configs, group offsets and ACLs from a source. */
#ifndef NODE_MIRROR_SYNC_H
#define NODE_MIRROR_SYNC_H
#include "src/api/api.h"

struct node;

void node_sync_on_record(struct node *, int16_t type, const void *record);
void node_sync_on_snapshot(struct node *);
void node_sync_close(struct node *);

/* Of api_node: serves an authorized SyncMirror request. For CHECK, check is the definition to try; otherwise NULL. */
enum api_fate node_sync_serve(struct api_call *, const struct conf_mirror *check);

struct node_sync_status {
	const char *mirror;
	/* Since the last complete round, or since this broker became the coordinator. -1: offsets are not synced. */
	int64_t topics_age_ms, offsets_age_ms;
	uint32_t problems; /* without the warnings about configs and active groups */
	uint32_t groups_synced;
};
/* Walks the mirrors that this broker coordinates, from index 0. False: there are no more. */
bool node_sync_status(const struct node *, uint32_t index, struct node_sync_status *);
#endif
