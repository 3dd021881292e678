/* epochs_check.c - compares the leader epoch checkpoint with the batches, and rebuilds it if it is wrong.
 *
 * Epochs ascend through a log, so the two batches around the end of an epoch prove that end. No checksum covers the
 * checkpoint or a batch's epoch. If they disagree about one batch, either may be damaged, so a rebuild needs more
 * evidence: a second batch, or another replica. */
#include "storage/recovery/epochs_check.h"
#include "storage/recovery/steps.h"
#include "protocol/batch.h"

struct batch {
	int64_t base, end;
	uint32_t pos;
	int32_t epoch; /* negative: there is no such batch, or it has no epoch */
};

struct neighbors {
	struct batch before, after; /* the last batch that ends at or below an offset, and the next one */
};

/* Finds a batch that ends at or shortly below offset, or else the segment's first one. *width: bytes per read. */
static enum rk_err
find_start(struct st_log *l, struct st_segment *s, int64_t offset, uint32_t *pos, uint32_t *width)
{
	const struct st_resume_log *r = &l->hot->resume;
	uint8_t entry[ST_TIMES] = { 0 };
	uint32_t index;

	if (r->last.segment == s->base && r->last.len > 0 && r->last.end == offset && r->last.pos + r->last.len == s->bytes) {
		*pos = r->last.pos; /* loading the log has just read this header, so it is cached */
		*width = KP_BATCH_HEAD;
		return RK_OK;
	}
	enum rk_err err = offset > s->base ? st_segment_indexed(l, s) : RK_NOT_FOUND;
	if (err == RK_OK)
		err = st_index_floor(&s->offsets, offset - 1 - s->base, entry, &index);
	*pos = err == RK_OK ? rk_get32(entry + 4) : 0;
	*width = RK_BLOCK;
	return err == RK_NOT_FOUND ? RK_OK : err;
}

/* Fills in the neighbors that this segment has. Unlike st_segment_find, it does not judge batches by the checkpoint.
 * A batch that overlaps the next batch or segment has damaged offsets, so one more header is read. */
static enum rk_err
read_segment(struct st_log *l, struct st_segment *s, int64_t offset, struct neighbors *n)
{
	uint8_t window[RK_BLOCK];
	uint32_t pos, width, from = 0, have = 0;
	int64_t next = s->base, end = s == st_log_active(l) ? l->end : s[1].base;
	enum rk_err err = find_start(l, s, offset, &pos, &width);

	if (err != RK_OK || (err = st_segment_open(l, s, false)) != RK_OK)
		return err;
	while (pos != s->bytes) {
		if ((int64_t)pos + KP_BATCH_HEAD > s->bytes)
			return RK_CORRUPT_MESSAGE;
		if (pos + KP_BATCH_HEAD > from + have) {
			from = pos;
			have = (uint32_t)rk_min(width, s->bytes - pos);
			if ((err = rk_file_read(s->log, from, window, have)) != RK_OK)
				return err;
		}
		const uint8_t *head = window + (pos - from);
		if (!st_order_is_header(head, s->bytes - pos) || kp_batch_base(head) < next
		    || kp_batch_base(head) >= end - kp_batch_last_delta(head))
			return RK_CORRUPT_MESSAGE;
		if (n->after.base >= s->base && n->after.base < end)
			break;
		next = kp_batch_last(head) + 1;
		*(next <= offset ? &n->before : &n->after) = (struct batch){ kp_batch_base(head), next, pos, kp_batch_epoch(head) };
		pos += (uint32_t)kp_batch_bytes(head);
	}
	return RK_OK;
}

static enum rk_err
read_neighbors(struct st_log *l, int64_t offset, struct neighbors *n)
{
	struct st_hot *h = l->hot;
	uint32_t at = st_log_floor(l, offset);
	enum rk_err err = RK_OK;

	n->before = n->after = (struct batch){ -1, -1, 0, -1 };
	for (uint32_t i = at; err == RK_OK && n->after.base < 0 && i < h->count; i++)
		if (h->seg[i].bytes > 0)
			err = read_segment(l, &h->seg[i], offset, n);
	for (uint32_t i = at; err == RK_OK && n->before.base < 0 && i-- > 0;)
		if (h->seg[i].bytes > 0)
			err = read_segment(l, &h->seg[i], offset, n);
	return err;
}

bool
st_log_batch_has_epoch(struct st_log *l, int64_t offset, int32_t epoch)
{
	struct neighbors n;

	return epoch >= 0 && st_log_warm(l) == RK_OK && read_neighbors(l, offset, &n) == RK_OK && n.after.base <= offset
	    && n.after.epoch == epoch;
}

bool
st_log_neighbor_shares_epoch(struct st_log *l, int64_t offset)
{
	struct neighbors n;

	if (st_log_warm(l) != RK_OK || offset >= l->end || read_neighbors(l, offset, &n) != RK_OK || n.after.epoch < 0)
		return false;
	return n.before.epoch == n.after.epoch
	    || (read_neighbors(l, n.after.end, &n) == RK_OK && n.before.epoch == n.after.epoch);
}

enum finding { MATCHES, DOUBTFUL, WRONG };

static enum finding
compare(const struct st_log *l, struct batch b)
{
	if (b.epoch < 0 || b.end <= l->start)
		return MATCHES;
	int32_t listed = st_epochs_at(&l->hot->epochs, rk_max(b.base, l->start));
	if (listed < 0 || listed != st_epochs_at(&l->hot->epochs, b.end - 1))
		return WRONG;
	return listed == b.epoch ? MATCHES : DOUBTFUL;
}

static enum finding
compare_before(const struct st_log *l, const struct neighbors *n)
{
	/* A lower epoch replaces the entries before it, as when a folder was copied into a new cluster. */
	bool replaced = n->after.epoch >= 0 && n->after.epoch < n->before.epoch && compare(l, n->after) == MATCHES;

	return replaced ? MATCHES : compare(l, n->before);
}

bool
st_log_doubtful_batch(struct st_log *l, int64_t offset, struct st_doubtful_batch *found)
{
	struct neighbors n;

	if (st_log_warm(l) != RK_OK || offset >= l->hot->epochs_trusted || read_neighbors(l, offset, &n) != RK_OK)
		return false;
	struct batch b = compare_before(l, &n) == DOUBTFUL ? n.before : n.after;
	*found = (struct st_doubtful_batch){ rk_max(b.base, l->start), b.end, b.epoch };
	return compare(l, b) == DOUBTFUL;
}

int64_t
st_log_before_doubtful_epoch(struct st_log *l, int64_t end, int32_t max_epoch)
{
	struct neighbors n;

	if (end <= l->start || st_log_warm(l) != RK_OK || end > l->hot->epochs_trusted || end <= l->hot->seg[0].base
	    || read_neighbors(l, end, &n) != RK_OK)
		return end;
	if (compare(l, n.before) != DOUBTFUL || n.before.base < l->start || n.before.epoch > max_epoch)
		return end;
	bool ascends = (n.after.epoch < 0 || n.before.epoch <= n.after.epoch)
	    && (n.before.base == 0 || n.before.epoch >= st_epochs_at(&l->hot->epochs, n.before.base - 1));
	return ascends ? n.before.base : end;
}

bool
st_log_doubts_end(struct st_log *l, int64_t end, int32_t max_epoch, struct st_doubt *d)
{
	struct st_hot *h = l->hot;
	struct neighbors n;

	if (h == NULL || end <= h->doubted_base || end > h->doubted_end)
		return false;
	if (st_log_before_doubtful_epoch(l, h->doubted_end, max_epoch) >= end
	    || read_neighbors(l, h->doubted_end, &n) != RK_OK)
		return false;
	*d = (struct st_doubt){ n.before.end, n.before.epoch, n.after.epoch == n.before.epoch };
	if (!d->served && !st_damage_covers(l, n.before.base))
		st_damage_suspect(l, h->seg[st_log_floor(l, n.before.base)].base, n.before.pos, n.before.base, ST_BAD_EPOCH);
	return true;
}

static enum rk_err
examine(struct st_log *l, int64_t offset, const struct st_epoch_claim *claim, enum finding *found)
{
	struct neighbors n;
	enum rk_err err = read_neighbors(l, offset, &n);

	if (err != RK_OK)
		return err;
	enum finding before = compare_before(l, &n), after = compare(l, n.after);
	*found = before > after ? before : after;
	if (*found != DOUBTFUL)
		return RK_OK;
	if (before == DOUBTFUL) {
		l->hot->doubted_base = n.before.base;
		l->hot->doubted_end = n.before.end;
	}
	bool claimed = claim != NULL && n.before.end == offset && n.before.epoch >= claim->min && n.before.epoch <= claim->max;
	if (before == DOUBTFUL && (after == DOUBTFUL || claimed)) {
		*found = WRONG;
		return RK_OK;
	}
	err = read_neighbors(l, before == DOUBTFUL ? n.before.base : n.after.end, &n);
	if (err == RK_OK && compare(l, before == DOUBTFUL ? n.before : n.after) != MATCHES)
		*found = WRONG;
	return err;
}

/* An outdated checkpoint made the leader's epoch look like one without records. */
static void
forget_used_epoch(struct st_log *l)
{
	if (l->begun <= l->last_epoch)
		l->begun = -1;
}

static enum rk_err
rebuild(struct st_log *l)
{
	enum rk_err err = st_recovery_rebuild_epochs(l, "does not match the records");

	if (err != RK_OK)
		return err;
	st_epochs_cut_end(&l->hot->epochs, l->end);
	st_epochs_cut_start(&l->hot->epochs, l->start);
	l->last_epoch = st_epochs_last(&l->hot->epochs);
	forget_used_epoch(l);
	return st_log_broken(l) ? RK_OK : st_log_save_epochs(l, l->hot->epochs_safe);
}

enum rk_err
st_log_check_epochs(struct st_log *l, int64_t offset, const struct st_epoch_claim *claim)
{
	struct st_hot *h = l->hot;
	struct rk_env *env = st_log_env(l);
	struct rk_lack *haste = env->haste;
	enum finding found = DOUBTFUL;

	rk_assert(offset >= 0 && offset <= l->end);
	if (offset >= h->epochs_trusted || offset == h->epochs_checked)
		return RK_OK;
	env->haste = NULL;
	enum rk_err err = examine(l, offset, claim, &found);
	if (err != RK_NO_DESCRIPTOR) /* damaged batches say nothing about the checkpoint, and must not stop replication */
		err = found == WRONG ? rebuild(l) : RK_OK;
	env->haste = haste;
	if (found == MATCHES)
		*(offset == l->end ? &h->epochs_trusted : &h->epochs_checked) = offset;
	return err;
}

enum rk_err
st_recovery_check_epochs(struct st_log *l)
{
	const struct st_epochs *e = &l->hot->epochs;
	enum rk_err err = RK_OK;

	forget_used_epoch(l);
	if (e->count > 0 && e->at[0].start > rk_max(l->start, l->hot->seg[0].base))
		err = st_log_check_epochs(l, e->at[0].start, NULL);
	return err == RK_OK ? st_log_check_epochs(l, l->end, NULL) : err;
}
