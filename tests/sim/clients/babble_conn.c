/* babble_conn.c - which request a fuzzer sends next, and the requests in flight on its connection. See babble.h. */
#include "protocol/gen/keys.h"
#include "protocol/mirror.h"
#include "tests/sim/clients/babble.h"
#include "tests/sim/world/whole.h"

/* APIs that belong together. Each list ends with ApiVersions, which stands for any API. */
static const int16_t themes[][16] = {
	{ KP_JOIN_GROUP, KP_JOIN_GROUP, KP_SYNC_GROUP, KP_SYNC_GROUP, KP_HEARTBEAT, KP_LEAVE_GROUP, KP_OFFSET_COMMIT,
	    KP_OFFSET_FETCH, KP_OFFSET_DELETE, KP_DESCRIBE_GROUPS, KP_DELETE_GROUPS, KP_API_VERSIONS },
	{ KP_CONSUMER_GROUP_HEARTBEAT, KP_CONSUMER_GROUP_HEARTBEAT, KP_CONSUMER_GROUP_HEARTBEAT, KP_CONSUMER_GROUP_HEARTBEAT,
	    KP_CONSUMER_GROUP_DESCRIBE, KP_OFFSET_COMMIT, KP_OFFSET_DELETE, KP_DELETE_GROUPS, KP_API_VERSIONS },
	{ KP_STREAMS_GROUP_HEARTBEAT, KP_STREAMS_GROUP_HEARTBEAT, KP_STREAMS_GROUP_HEARTBEAT, KP_STREAMS_GROUP_HEARTBEAT,
	    KP_STREAMS_GROUP_HEARTBEAT, KP_STREAMS_GROUP_DESCRIBE, KP_STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE,
	    KP_OFFSET_COMMIT, KP_DELETE_GROUPS, KP_API_VERSIONS },
	{ KP_SHARE_GROUP_HEARTBEAT, KP_SHARE_GROUP_HEARTBEAT, KP_SHARE_FETCH, KP_SHARE_FETCH, KP_SHARE_FETCH,
	    KP_SHARE_ACKNOWLEDGE, KP_PRODUCE, KP_PRODUCE, KP_SHARE_GROUP_DESCRIBE, KP_DESCRIBE_SHARE_GROUP_OFFSETS,
	    KP_ALTER_SHARE_GROUP_OFFSETS, KP_DELETE_SHARE_GROUP_OFFSETS, KP_DELETE_GROUPS, KP_API_VERSIONS },
	{ KP_INITIALIZE_SHARE_GROUP_STATE, KP_READ_SHARE_GROUP_STATE, KP_WRITE_SHARE_GROUP_STATE,
	    KP_DELETE_SHARE_GROUP_STATE, KP_READ_SHARE_GROUP_STATE_SUMMARY, KP_API_VERSIONS },
	{ KP_INIT_PRODUCER_ID, KP_ADD_PARTITIONS_TO_TXN, KP_ADD_OFFSETS_TO_TXN, KP_PRODUCE, KP_PRODUCE, KP_TXN_OFFSET_COMMIT,
	    KP_END_TXN, KP_END_TXN, KP_WRITE_TXN_MARKERS, KP_DESCRIBE_TRANSACTIONS, KP_DESCRIBE_PRODUCERS, KP_FETCH,
	    KP_API_VERSIONS },
	{ KP_PRODUCE, KP_PRODUCE, KP_FETCH, KP_FETCH, KP_LIST_OFFSETS, KP_DELETE_RECORDS, KP_OFFSET_FOR_LEADER_EPOCH,
	    KP_ALTER_REPLICA_LOG_DIRS, KP_DESCRIBE_LOG_DIRS, KP_API_VERSIONS },
	{ KP_INCREMENTAL_ALTER_CONFIGS, KP_INCREMENTAL_ALTER_CONFIGS, KP_INCREMENTAL_ALTER_CONFIGS, KP_ALTER_CONFIGS,
	    KP_DESCRIBE_CONFIGS, KP_PRODUCE, KP_API_VERSIONS },
	{ KP_CREATE_TOPICS, KP_CREATE_TOPICS, KP_DELETE_TOPICS, KP_CREATE_PARTITIONS, KP_METADATA,
	    KP_ALTER_PARTITION_REASSIGNMENTS, KP_ELECT_LEADERS, KP_ALTER_REPLICA_LOG_DIRS, KP_PRODUCE, KP_PRODUCE,
	    KP_DELETE_RECORDS, KP_API_VERSIONS },
};

const int16_t babble_controller_theme[] = { KP_ALTER_PARTITION, KP_ALTER_PARTITION, KP_ASSIGN_REPLICAS_TO_DIRS,
	KP_BROKER_HEARTBEAT, KP_BROKER_REGISTRATION, KP_ALLOCATE_PRODUCER_IDS, KP_ALTER_PARTITION_REASSIGNMENTS,
	KP_ELECT_LEADERS, KP_INCREMENTAL_ALTER_CONFIGS, KP_CREATE_PARTITIONS, KP_VOTE, KP_BEGIN_QUORUM_EPOCH,
	KP_END_QUORUM_EPOCH, KP_FETCH, KP_FETCH_SNAPSHOT, KP_ENVELOPE, KP_PING, KP_API_VERSIONS };

const int16_t babble_mirror_theme[] = { KP_ALTER_MIRROR, KP_ALTER_MIRROR, KP_ALTER_MIRROR, KP_UPDATE_MIRROR_TOPICS,
	KP_UPDATE_MIRROR_TOPICS, KP_DESCRIBE_MIRRORS, KP_SYNC_MIRROR, KP_SYNC_MIRROR, KP_PRODUCE, KP_API_VERSIONS };

const int16_t babble_tier_theme[] = { KP_PRODUCE, KP_PRODUCE, KP_PRODUCE, KP_PRODUCE, KP_FETCH, KP_FETCH,
	KP_LIST_OFFSETS, KP_LIST_OFFSETS, KP_DELETE_RECORDS, KP_INCREMENTAL_ALTER_CONFIGS, KP_DESCRIBE_TIERING,
	KP_RESTORE_TOPIC, KP_API_VERSIONS };

const int16_t *
babble_theme(struct sim *s)
{
	return themes[sim_below(s, rk_countof(themes))];
}

const struct kp_api *
babble_api(struct sim *s, const int16_t *theme)
{
	int64_t count = 1;

	while (theme[count - 1] != KP_API_VERSIONS)
		count++;
	int16_t key = theme[sim_below(s, count)];
	return key != KP_API_VERSIONS ? kp_api(key) : &kp_apis[sim_below(s, kp_apis_count - KP_PRIVATE_KEYS)];
}

bool
babble_must_dial(struct babble_conn *c, struct sim *s)
{
	if (c->c.link != NULL && c->sent - c->heard == BABBLE_FLIGHT && sim_below(s, 10) == 0)
		sim_client_close(&c->c);
	if (c->c.link == NULL)
		c->heard = c->sent;
	return c->c.link == NULL;
}

const void *
babble_write(struct babbler *b, struct babble_conn *c, struct sim *s, const struct kp_api *api,
    const struct kp_head **head)
{
	if (c->sent - c->heard == BABBLE_FLIGHT)
		return NULL;
	int16_t version = (int16_t)(api->max - (sim_below(s, 2) > 0 ? 0 : sim_below(s, api->max - api->min + 1)));
	struct kp_head *h = &c->asked[c->sent % BABBLE_FLIGHT];
	void *req = rk_arena_get(b->fill.arena, 1, kp_desc_size(api->req));
	*h = (struct kp_head){ .key = api->key, .version = version, .flex = version >= api->flex };
	babble_say(b, api->req, version, req);
	*head = h;
	return req;
}

void
babble_send(struct babble_conn *c, const void *request)
{
	const struct kp_head *h = &c->asked[c->sent % BABBLE_FLIGHT];

	sim_client_ask(&c->c, h->key, h->version, (int32_t)c->sent++, request);
}

const void *
babble_read(struct babbler *b, struct babble_conn *c, const uint8_t *frame, uint32_t len, const struct kp_head **head)
{
	/* Requests that are skipped were Produce requests with acks=0. */
	c->heard = rk_get32(frame);
	const struct kp_head *h = *head = &c->asked[c->heard++ % BABBLE_FLIGHT];
	const struct kp_api *api = kp_api(h->key);
	uint32_t skip = h->flex && h->key != KP_API_VERSIONS ? 5 : 4;
	void *res = rk_arena_get(b->fill.arena, 1, kp_desc_size(api->res));

	if (kp_read(api->res, h->version, frame + skip, len - skip, b->fill.arena, res, NULL) != RK_OK)
		return NULL;
	babble_hear(b, api->res, h->version, res);
	return res;
}
