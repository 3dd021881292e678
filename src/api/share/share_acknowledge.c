/* share_acknowledge.c - key 79: a member says what became of records (KIP-932). The answer leaves when the share
 * coordinator has committed it. */
#include "protocol/gen/share_acknowledge.h"
#include "src/api/handlers.h"
#include "src/api/share/share.h"

typedef struct kp_share_acknowledge_req_topics_partitions part_in;
typedef struct kp_share_acknowledge_res_responses topic_out;
typedef struct kp_share_acknowledge_res_responses_partitions part_out;

static void
answer(struct api_share *s)
{
	struct kp_share_acknowledge_res *res = s->call->res;
	struct rk_arena *a = &s->call->arena;
	topic_out *t = NULL;

	res->responses.at = rk_arena_get(a, (size_t)api_share_settle(s) + 1, sizeof *t);
	res->node_endpoints.at = rk_arena_get(a, (size_t)s->leaders + 1, sizeof *res->node_endpoints.at);
	part_out *o = rk_arena_get(a, (size_t)s->parts + 1, sizeof *o);
	if (a->over)
		return; /* the node closes the connection and says so */
	for (const struct api_share_part *p = s->part; p < s->part + s->parts; p++) {
		if (t == NULL || !rk_uuid_eq(t->topic_id, p->topic)) {
			t = &res->responses.at[res->responses.len++];
			*t = (topic_out){ p->topic, { o, 0 } };
		}
		t->partitions.len++;
		*o++ = (part_out){ p->partition, rk_err_wire(p->ack_err), p->ack_why, { p->leader, p->leader_epoch } };
	}
	for (const struct api_broker *b = s->leader; res->node_endpoints.len < s->leaders; b++)
		res->node_endpoints.at[res->node_endpoints.len++] =
		    (struct kp_share_acknowledge_res_node_endpoints){ b->id, b->host, b->port, b->rack };
}

static void
acked(struct api_share *s)
{
	s->call->abandon = NULL;
	answer(s);
	api_finish(s->call);
}

static void
abandoned(struct api_call *c)
{
	api_share_unwait(c->wait);
	c->abandon = NULL;
	c->fate = API_CLOSE; /* nobody knows what becomes of them */
	api_finish(c);
}

static void
note(struct api_share *s, struct rk_uuid topic, const part_in *in, bool any)
{
	bool renews = ((const struct kp_share_acknowledge_req *)s->call->req)->is_renew_ack;
	int32_t count = in->acknowledgement_batches.len;
	struct coord_ack *ack = rk_arena_raw(&s->call->arena, ((size_t)count + 1) * sizeof *ack);

	for (int32_t i = 0; ack != NULL && i < count; i++) {
		const struct kp_share_acknowledge_req_topics_partitions_acknowledgement_batches *b =
		    &in->acknowledgement_batches.at[i];
		ack[i] = (struct coord_ack){ b->first_offset, b->last_offset, b->acknowledge_types.at, b->acknowledge_types.len };
	}
	if (ack != NULL)
		api_share_note(s, topic, in->partition_index, ack, count, renews);
	if (ack != NULL && !any && s->part[s->parts - 1].ack_err == RK_OK)
		s->parts--; /* Kafka names a partition without any only beside one with some */
}

enum api_fate
api_share_acknowledge(struct api_call *c, const struct kp_share_acknowledge_req *q,
    struct kp_share_acknowledge_res *res)
{
	struct api_share *s = rk_arena_get(&c->arena, 1, sizeof *s);
	enum rk_err err = api_share_admit(c, q->group_id, q->member_id);
	struct coord_session *session;
	int64_t named = 0;
	bool any = false;

	if (err == RK_OK)
		err = q->share_session_epoch == COORD_SESSION_OPEN ? RK_INVALID_SHARE_SESSION_EPOCH
		    : coord_session_next(c->shared->queues, q->group_id, q->member_id, q->share_session_epoch, &session);
	res->error_code = rk_err_wire(err);
	if (err != RK_OK || s == NULL)
		return err != RK_OK ? API_NOW : API_CLOSE;
	*s = (struct api_share){ .call = c, .acked = acked };
	for (int32_t i = 0; i < q->topics.len; i++)
		for (int32_t k = 0; k < q->topics.at[i].partitions.len; k++, named++)
			any |= q->topics.at[i].partitions.at[k].acknowledgement_batches.len > 0;
	if (!api_share_room(s, named))
		return API_CLOSE;
	for (int32_t i = 0; i < q->topics.len; i++)
		for (int32_t k = 0; k < q->topics.at[i].partitions.len; k++)
			note(s, q->topics.at[i].topic_id, &q->topics.at[i].partitions.at[k], any);
	if (c->arena.over)
		return API_CLOSE;
	api_share_ack(s, session);
	res->acquisition_lock_timeout_ms = coord_session_lock_ms(session);
	if (q->share_session_epoch == COORD_SESSION_CLOSE)
		coord_session_close(session);
	if (s->waits == 0) {
		answer(s);
		return API_NOW;
	}
	c->wait = s;
	c->abandon = abandoned;
	return API_LATER;
}
