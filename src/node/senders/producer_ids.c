/* producer_ids.c - hands out producer IDs from blocks that the active controller allocates (Kafka's
 * RPCProducerIdManager). The next block is requested before the current one is used up.
 *
 * A broker holds a block before a producer asks, in case of a controller outage. With separate controllers, the first
 * block is left for the first producer, which gets the ID 0 as in Kafka. All other brokers then request their blocks.
 *
 * A new mirror or a rollback makes the allocator skip a large range. Blocks from before such a gap are dropped, because
 * existing batches can have the same IDs. */
#include "base/mem.h"
#include "protocol/gen/allocate_producer_ids.h"
#include "src/meta/mirror.h"
#include "src/node/client/client.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/senders/senders.h"

enum { PREFETCH_BELOW = 100 };

struct block {
	int64_t next, end;
};

struct node_producer_ids {
	struct block current, spare;
	int64_t allocator; /* the next ID of the controller, as last seen in the metadata */
	bool allocating; /* the spare block is requested, or is planned and not committed yet */
	struct node_ask ask;
	struct kp_allocate_producer_ids_req request;
};

static void
begin_allocation(struct node *n)
{
	struct node_producer_ids *ids = n->producer_ids;

	ids->allocating = true;
	kp_defaults(&kp_allocate_producer_ids_req_d, &ids->request);
	ids->request.broker_id = n->conf->node_id;
	ids->request.broker_epoch = n->shared.broker_epoch;
}

static struct block
block_of(const struct kp_allocate_producer_ids_res *res)
{
	return (struct block){ res->producer_id_start,
		res->producer_id_start + (res->error_code == 0 ? res->producer_id_len : 0) };
}

void
node_producer_ids_plan(struct node *n, struct meta_plan *plan)
{
	struct kp_allocate_producer_ids_res res;

	if (n->producer_ids->allocating)
		return;
	begin_allocation(n);
	kp_defaults(&kp_allocate_producer_ids_res_d, &res);
	meta_allocate_producer_ids(plan, &n->producer_ids->request, &res);
	n->producer_ids->spare = block_of(&res);
}

void
node_producer_ids_planned(struct node *n, bool committed)
{
	n->producer_ids->allocating = false;
	if (!committed)
		n->producer_ids->spare = (struct block){ 0 };
}

static void
on_response(struct node_ask *ask, enum rk_err err, const void *response, int16_t version)
{
	struct node_producer_ids *ids = rk_of(ask, struct node_producer_ids, ask);

	(void)version;
	ids->allocating = false;
	if (err == RK_OK)
		ids->spare = block_of(response);
}

static void
drop_if_stale(const struct node_producer_ids *ids, struct block *b)
{
	if (b->end <= ids->allocator - META_MIRROR_PRODUCER_ID_GAP)
		b->next = b->end;
}

static void
request_if_low(struct node *n)
{
	struct node_producer_ids *ids = n->producer_ids;

	if (ids->current.end - ids->current.next >= PREFETCH_BELOW || ids->allocating || ids->spare.next != ids->spare.end)
		return;
	begin_allocation(n);
	node_desk_ask(n, &ids->ask, KP_ALLOCATE_PRODUCER_IDS, 0, 0, &ids->request, n->conf->request_timeout_ms);
}

void
node_producer_ids_prefetch(struct node *n)
{
	if (n->producer_ids->allocator > 0)
		request_if_low(n);
}

enum rk_err
node_producer_ids_next(struct api_shared *shared, int64_t *id)
{
	struct node *n = rk_of(shared, struct node, shared);
	struct node_producer_ids *ids = n->producer_ids;

	drop_if_stale(ids, &ids->spare); /* its response may have been in flight during the gap */
	if (ids->current.next == ids->current.end && !ids->allocating) {
		ids->current = ids->spare;
		ids->spare = (struct block){ 0 };
	}
	request_if_low(n);
	if (ids->current.next == ids->current.end)
		return RK_COORDINATOR_LOAD_IN_PROGRESS;
	*id = ids->current.next++;
	return RK_OK;
}

void
node_producer_ids_on_snapshot(struct node *n)
{
	struct node_producer_ids *ids = n->producer_ids;
	struct meta_view view;
	bool first = ids->allocator == 0 && n->conf->is_broker;

	meta_view_begin(n->image, &view);
	ids->allocator = rk_max(meta_next_producer_id(&view), 0);
	meta_view_end(&view);

	int64_t current = ids->current.next, spare = ids->spare.next;
	drop_if_stale(ids, &ids->current);
	drop_if_stale(ids, &ids->spare);
	if ((first || ids->current.next != current || ids->spare.next != spare) && n->ready && !n->leaving)
		node_producer_ids_prefetch(n); /* so that the next producer does not have to retry */
}

void
node_producer_ids_on_record(struct node *n, int16_t type, const void *record)
{
	(void)record;
	if (type == KP_PRODUCER_IDS_RECORD)
		node_producer_ids_on_snapshot(n);
}

bool
node_producer_ids_open(struct node *n)
{
	n->producer_ids = rk_new(struct node_producer_ids);
	node_ask_init(&n->producer_ids->ask, on_response);
	return true;
}

void
node_producer_ids_close(struct node *n)
{
	if (n->producer_ids == NULL)
		return;
	node_desk_forget(n, &n->producer_ids->ask);
	rk_mem_put(n->producer_ids);
	n->producer_ids = NULL;
}
