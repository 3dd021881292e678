/* history.c - see history.h. */
#include "protocol/history.h"
#include "base/str.h"

/* Logs and object stores of every release depend on these numbers. */
enum {
	MARGIN = 1000, /* for later epochs that only clients, or replicas that are down, know */
	JUMP = 1000000,
};

static uint32_t
count_up_to(const struct kp_history *h, int32_t epoch)
{
	uint32_t low = 0, high = h->count;

	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (h->entry[middle].epoch <= epoch)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static struct kp_tip
tip_after(const struct kp_history *h, uint32_t entries)
{
	return (struct kp_tip){ entries == 0 ? -1 : h->entry[entries - 1].epoch,
		entries < h->count ? rk_min(h->entry[entries].start, h->end) : h->end, entries == 0 ? 0 : h->entry[entries - 1].id };
}

struct kp_tip
kp_history_epoch_end(struct kp_history h, int32_t epoch)
{
	return tip_after(&h, count_up_to(&h, epoch));
}

/* The end of the longest prefix of a log with this tip that ends in the same epoch, and that the history has; or 0. */
static int64_t
shared_end(const struct kp_history *h, struct kp_tip tip)
{
	bool branch = h->kind == KP_HISTORY_BRANCH;

	if (branch && tip.epoch >= h->own_epoch)
		return tip.end;
	if (h->dropped_epoch > 0 && tip.epoch >= h->dropped_epoch)
		return 0;
	uint32_t n = count_up_to(h, tip.epoch);
	if (n == 0 ? !branch : h->entry[n - 1].epoch != tip.epoch || kp_ids_differ(h->entry[n - 1].id, tip.id))
		return 0;
	int64_t end = rk_min(tip.end, tip_after(h, n).end);
	return h->kind == KP_HISTORY_LOG && end <= h->entry[n - 1].start ? 0 : end;
}

bool
kp_history_contains(struct kp_history h, struct kp_tip tip)
{
	return shared_end(&h, tip) >= tip.end;
}

struct kp_tip
kp_history_fork(struct kp_history log, struct kp_history other)
{
	for (uint32_t n = log.count; n > 0; n--) {
		struct kp_tip tip = tip_after(&log, n);
		tip.end = shared_end(&other, tip);
		if (tip.end > rk_max(log.entry[n - 1].start, log.start))
			return tip;
	}
	return (struct kp_tip){ -1, log.start, 0 };
}

/* --- Entries that skip leader epochs */

int32_t
kp_history_boundary(int32_t highest)
{
	return highest < 0 || highest >= INT32_MAX - 3 * JUMP ? -1 : highest + MARGIN;
}

/* Two standbys of one source must not choose the same epoch. The records of one's undone stop stay in its remote
 * storage, and would pass for those that it later copies from the other. */
int32_t
kp_history_promote(int32_t boundary, const char *cluster_id)
{
	uint64_t hash = cluster_id == NULL ? 0 : rk_hash(cluster_id, strlen(cluster_id), 0);

	return (int32_t)rk_min((int64_t)boundary + JUMP + (int64_t)(hash % (JUMP / 4)), INT32_MAX - JUMP);
}

bool
kp_history_promoted(int32_t from, int32_t to)
{
	return rk_max(from, 0) <= kp_history_closing_epoch(to);
}

int32_t
kp_history_closing_epoch(int32_t leader_epoch)
{
	return (int32_t)rk_max(leader_epoch, 0) - JUMP;
}

int32_t
kp_history_promotion_floor(int32_t leader_epoch)
{
	return leader_epoch / JUMP * JUMP;
}

/* No checksum covers a batch's epoch, and a flipped bit must not cause a promotion, which aborts transactions. */
int32_t
kp_history_after_rollback(int32_t leader_epoch, int32_t min_epoch)
{
	int64_t gap = (int64_t)min_epoch - leader_epoch;

	return gap > 0 && gap < JUMP / 2 && min_epoch < INT32_MAX - JUMP ? min_epoch + MARGIN : 0;
}
