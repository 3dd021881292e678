/* limits.c - see limits.h. doc/hostile.md states the limits and what requests of that size cost. */
#include "src/api/limits.h"
#include "protocol/gen/keys.h"
#include "protocol/large.h"
#include "src/api/may.h"

enum {
	SLICED_MAX = 500000,    /* only decoding happens at once */
	BROKER_MAX = 200000,
	MEMBERS_MAX = 50000,
	CONTROLLER_MAX = 50000, /* one request writes 10,000 records at most */
	ECHOED_MAX = 100000,    /* up to here, a refusal can name each entry */
};

static bool
is_planned(int16_t key)
{
	return (api_row(key)->where & API_RUNS) == API_CONTROL;
}

uint32_t
api_entries_max(int16_t key)
{
	switch (key) {
	case KP_DESCRIBE_CONFIGS:
	case KP_OFFSET_FETCH:
	case KP_STREAMS_GROUP_HEARTBEAT: /* its handler begins with tighter limits of its own */
		return SLICED_MAX;
	case KP_JOIN_GROUP:
	case KP_SYNC_GROUP:
	case KP_LEAVE_GROUP:
		return MEMBERS_MAX;
	case KP_ELECT_LEADERS:
	case KP_ALTER_PARTITION_REASSIGNMENTS:
	case KP_LIST_PARTITION_REASSIGNMENTS:
		return BROKER_MAX; /* tools name every partition, also those that need no change */
	default:
		return is_planned(key) ? CONTROLLER_MAX : BROKER_MAX;
	}
}

static enum rk_err
read_body(struct api_call *c, const void *body, size_t len, int64_t entries)
{
	size_t used; /* Kafka, too, ignores bytes after the body */

	return kp_read_limited(c->api->req, c->head.version, body, len, &c->arena, c->req, &used, entries);
}

static bool
has_own_error(const struct kp_desc *response, int16_t version)
{
	for (const struct kp_field *f = response->field; f < response->field + response->plain; f++)
		if (strcmp(f->name, "error_code") == 0)
			return version >= f->from && version <= f->to;
	return false;
}

enum rk_err
api_read_request(struct api_call *c, const void *body, size_t len)
{
	int16_t key = c->head.key;
	enum rk_err err = read_body(c, body, len, api_entries_max(key));

	if (err != RK_MESSAGE_TOO_LARGE)
		return err;
	/* Replication and the other requests between nodes grow with the cluster, and must never be refused. */
	if (api_names(key, ACCESS_CLUSTER_ACTION, ACCESS_CLUSTER) && api_sees_cluster(c, ACCESS_CLUSTER_ACTION))
		return read_body(c, body, len, INT64_MAX);
	if (!is_planned(key))
		return err;
	c->too_long = true;
	if (!has_own_error(c->api->res, c->head.version))
		return read_body(c, body, len, ECHOED_MAX);
	kp_defaults(c->api->req, c->req);
	return RK_OK;
}

void
api_refuse_too_long(struct api_call *c)
{
	rk_assert(c->too_long);
	api_fail(c, RK_INVALID_REQUEST, rk_arena_print(&c->arena, "The request has more than %u list entries. Split it.",
	    api_entries_max(c->head.key)));
}
