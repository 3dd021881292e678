/* hanging.c - ends a transaction that is open in this log, but not at the source.
 *
 * That happens after a truncation has dropped the marker, if the source never had the records or has deleted them. A
 * mirror has no offset for a marker of its own, so it asks the source for one, and the operator if none comes. */
#include "base/mem.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/request_markers.h"
#include "src/mirror/inside.h"

enum { PATIENCE_MS = 30000, REQUESTED_MAX = 1000 };

void
mirror_hanging_update(struct mirror_partition *p, const struct kp_fetch_res_responses_partitions *o, int64_t now_ms)
{
	const struct st_producers *all = p->at->log == NULL ? NULL : st_log_producers(p->at->log);
	int64_t first = all == NULL ? -1 : st_producers_first_open(all), stable = o->last_stable_offset;

	p->open_transaction = first >= 0 || (p->at->log != NULL && all == NULL);
	if (first == p->hanging.offset && first < stable)
		return;
	/* Kafka reports its log start for an open transaction that began below it. */
	bool closed_there = first < stable && (stable > o->log_start_offset || stable == o->high_watermark);
	rk_mem_put(p->hanging.message);
	p->hanging = (struct mirror_hanging){ .since_ms = now_ms,
		.offset = closed_there && core_end(p->at) >= o->high_watermark ? first : -1 };
}

static const struct st_producer *
hanging_producer(const struct mirror_partition *p)
{
	const struct st_producers *all = p->hanging.offset < 0 || p->at->log == NULL ? NULL : st_log_producers(p->at->log);
	const struct st_producer *s = all == NULL ? NULL : st_producers_walk(all, NULL);

	while (s != NULL && s->txn_first != p->hanging.offset)
		s = st_producers_walk(all, s);
	return s;
}

struct mirror_request
mirror_hanging_request(struct mirror_fetcher *f)
{
	struct kp_request_markers_req *q = rk_arena_get(&f->arena, 1, sizeof *q);
	struct kp_request_markers_req_transactions *all = rk_arena_get(&f->arena, REQUESTED_MAX, sizeof *all);

	if (f->arena.over)
		return (struct mirror_request){ 0 };
	q->transactions.at = all;
	rk_list_each(&f->phase[PHASE_FETCH], i) {
		const struct mirror_partition *p = rk_of(i, struct mirror_partition, in_phase);
		const struct st_producer *s = q->transactions.len < REQUESTED_MAX && p->caught_up ? hanging_producer(p) : NULL;
		if (s != NULL)
			all[q->transactions.len++] = (struct kp_request_markers_req_transactions){ .topic_id = p->source_id,
				.topic = rk_arena_str(&f->arena, mirror_source_name(p)), .partition = p->at->index, .producer_id = s->id };
	}
	return (struct mirror_request){ .key = KP_REQUEST_MARKERS, .body = f->arena.over ? NULL : q };
}

void
mirror_hanging_report(struct mirror_partition *p, int64_t now_ms)
{
	struct mirror_hanging *h = &p->hanging;
	const struct st_producer *s = hanging_producer(p);
	char text[1024];

	p->fetcher->lacks_markers |= s != NULL;
	if (s == NULL || h->message != NULL || now_ms - h->since_ms < PATIENCE_MS)
		return;
	snprintf(text, sizeof text, "The transaction at offset %" PRId64 " is open here but not at the source, and holds back "
	    "read_committed consumers. A rookery source ends it if the mirror may write to the topic. Otherwise, "
	    "unless rookery-transactions list shows it as ongoing there, abort it at the source (or where the "
	    "topic is writable, if the source is a mirror), "
	    "with the epochs from describe-producers there if they are higher: "
	    "rookery-transactions abort --topic %s --partition %d --producer-id %" PRId64 " --producer-epoch %d "
	    "--coordinator-epoch %d", h->offset, mirror_source_name(p).at, p->at->index, s->id, s->epoch,
	    (int)rk_max(s->coordinator_epoch, 0));
	h->message = rk_mem_str(text, strlen(text));
	rk_say_limited(&p->mirror->lines[MIRROR_HANGING_TRANSACTION], now_ms, RK_WARN, "Mirror %s: %s-%d has a hanging "
	    "transaction. %s", p->mirror->name, p->at->topic->name.at, p->at->index, text);
}
