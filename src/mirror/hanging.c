/* hanging.c - reports a transaction that is open in this log, but not at the source, which will never send its marker.
 *
 * That happens after a truncation has dropped the marker, if the source never had the records or has deleted them. The
 * outcome is unknown, and a mirror has no offset for a marker of its own. Copying continues. */
#include "base/mem.h"
#include "protocol/gen/fetch.h"
#include "src/mirror/inside.h"

enum { PATIENCE_MS = 30000 };

void
mirror_hanging_update(struct mirror_partition *p, const struct kp_fetch_res_responses_partitions *o, int64_t now_ms)
{
	int64_t first = p->at->log == NULL ? -1 : st_log_first_open(p->at->log), stable = o->last_stable_offset;

	if (first == p->hanging.offset && first < stable)
		return;
	/* Kafka reports its log start for an open transaction that began below it. */
	bool closed_there = first < stable && (stable > o->log_start_offset || stable == o->high_watermark);
	rk_mem_put(p->hanging.message);
	p->hanging = (struct mirror_hanging){ .since_ms = now_ms,
		.offset = closed_there && core_end(p->at) >= o->high_watermark ? first : -1 };
}

void
mirror_hanging_report(struct mirror_partition *p, int64_t now_ms)
{
	struct mirror_hanging *h = &p->hanging;
	const struct st_producers *all;
	char text[1024];

	if (h->offset < 0 || h->message != NULL || now_ms - h->since_ms < PATIENCE_MS || p->at->log == NULL
	    || (all = st_log_producers(p->at->log)) == NULL)
		return;
	const struct st_producer *s = st_producers_walk(all, NULL);
	while (s != NULL && s->txn_first != h->offset)
		s = st_producers_walk(all, s);
	if (s == NULL)
		return;
	snprintf(text, sizeof text, "The transaction at offset %" PRId64 " is open here but not at the source, and holds back "
	    "read_committed consumers. Unless rookery-transactions list shows it as ongoing there, abort it at the source, "
	    "with the epochs from describe-producers there if they are higher: "
	    "rookery-transactions abort --topic %s --partition %d --producer-id %" PRId64 " --producer-epoch %d "
	    "--coordinator-epoch %d", h->offset, mirror_source_name(p).at, p->at->index, s->id, s->epoch,
	    (int)rk_max(s->coordinator_epoch, 0));
	h->message = rk_mem_str(text, strlen(text));
	rk_say_limited(&p->mirror->lines[MIRROR_HANGING_TRANSACTION], now_ms, RK_WARN, "Mirror %s: %s-%d has a hanging "
	    "transaction. %s", p->mirror->name, p->at->topic->name.at, p->at->index, text);
}
