/* queue.c - records which logs wait for a commit, and for which bytes. See commit.h. */
#include "storage/log/log_in.h"

void
st_commit_enter(struct st_log *l)
{
	struct st_commit_log *c = &l->hot->commit;

	c->log = l;
	rk_list_init(&c->review);
	rk_list_init(&c->in_queue);
}

void
st_commit_leave(struct st_log *l)
{
	rk_list_del(&l->hot->commit.review);
	rk_list_del(&l->hot->commit.in_queue);
}

bool
st_commit_uses_queues(const struct st_log *l)
{
	return l->dir->journal_bytes > 0 && !l->rules->cached && l->entry->tail == NULL;
}

void
st_commit_appended(struct st_log *l, uint32_t len, int64_t first)
{
	struct st_commit_log *c = &l->hot->commit;

	if (c->bytes == 0 || l->stable == first) {
		c->bytes = 0;
		c->from = first;
		c->copyable = true;
	}
	c->bytes += len;
	c->must_sync |= st_log_active(l)->bytes == len; /* the round has the manifest list the segment */
	c->copyable &= c->bytes <= ST_COPY_MAX && st_commit_uses_queues(l);
}

void
st_commit_review(struct st_log *l)
{
	struct st_commit_log *c = &l->hot->commit;

	if (rk_list_empty(&c->review))
		rk_list_add(&l->dir->commit.review, &c->review);
}

void
st_commit_request(struct st_log *l)
{
	l->hot->commit.wanted = true;
	st_commit_review(l);
}

void
st_commit_enqueue(struct st_log *l, struct rk_list *queue)
{
	struct st_commit_log *c = &l->hot->commit;

	if (c->queue == queue)
		return;
	rk_list_del(&c->in_queue);
	if (queue != NULL)
		rk_list_add(queue, &c->in_queue);
	c->queue = queue;
}
