/* pledge.c - a crash need not be unclean: what this broker says, when it registers, of the life before this one.
 *
 * Kafka's broker tells its former epoch only after a clean stop, for what it acknowledged may have been in the page
 * cache. Here it was on stable storage, wherever write.caching=false: a broker that crashed tells its former epoch
 * too, when
 *
 *	each of its directories vouches for the incarnation that the image has as the last one (storage/dir/pledge.h),
 *	which none does after a reboot if it had acknowledged records in the page cache only (write.caching),
 *	and no directory is missing. A missing directory voids a clean stop as well.
 *
 * Of the damage that a log shows when it is checked it may know too late, for the logs are loaded when it is
 * registered: then it takes back what it said and registers once more, as another incarnation (broker.c). Until then it
 * is fenced, and fenced it leads nothing.
 *
 * A process may die while its registration is on its way into the log, where the next one cannot see it yet: the epoch
 * in the image is then the former one or not, and nobody knows. So the next one asks under the same name. Either the
 * controller has that incarnation, and nothing changes, or it has the one before it, whose epoch is told. Before a name
 * is used for anything else the directories note that it is not to be had again.
 *
 * The only broker of a cluster does not say so: nobody could take over from it, and its partitions are to get a new
 * leader epoch, which after a clean stop they do not. The others may be unregistered meanwhile, so the request also
 * mentions the crash. */
#include "src/node/broker/broker.h"
#include "base/logging/rare.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "storage/dir/pledge.h"

static bool
alone(struct node *n)
{
	struct kp_register_broker_record r;
	struct meta_view v;
	struct rk_arena a;
	uint32_t count = 0;

	rk_arena_init(&a, 1u << 20);
	meta_view_begin(n->image, &v);
	for (int64_t from = 0; count < 2 && meta_broker_next(&v, from, &a, &r); from = (int64_t)r.broker_id + 1)
		count++;
	meta_view_end(&v);
	rk_arena_free(&a);
	return count < 2;
}

/* The remaining directories cannot vouch for one that is unreadable or was taken out of log.dirs. */
static bool
directory_missing(struct node *n)
{
	uint32_t online = 0, before = 0;

	for (uint32_t i = 0; i < n->dirs; i++)
		online += !st_dir_failed(n->dir[i]);
	for (uint32_t i = 0; i < n->dirs; i++) {
		if (st_dir_failed(n->dir[i]))
			continue;
		before = (uint32_t)rk_max(before, st_pledge_dirs(n->dir[i]));
		st_pledge_set_dirs(n->dir[i], online);
	}
	if (before > online)
		RK_RARE("pledge: a log directory is missing");
	if (before > online)
		rk_say(RK_WARN, "This broker had %" PRIu32 " log directories and now has %" PRIu32 " online. It registers as "
		    "after an unclean shutdown, and rejoins each ISR after it has caught up.", before, online);
	return before > online;
}

/* Who asked after that one and did nothing else, as all directories have it; zero: nobody. */
static struct rk_uuid
asker(struct node *n, struct rk_uuid last)
{
	struct rk_uuid none = { { 0 } }, found = none;

	for (uint32_t i = 0; i < n->dirs; i++) {
		if (st_dir_failed(n->dir[i]))
			continue;
		struct rk_uuid here = st_pledge_asker(n->dir[i]);
		if (rk_uuid_zero(here) || rk_uuid_eq(here, last) || (!rk_uuid_zero(found) && !rk_uuid_eq(here, found)))
			return none;
		found = here;
	}
	return found;
}

static void
give(const struct node *n, struct st_dir *d, struct rk_uuid since, bool asks)
{
	if (st_pledge_give(d, since, n->broker_incarnation, asks) != RK_OK)
		rk_say(RK_WARN, "%s: failed to store this broker's incarnation ID. Until that succeeds, a crash counts as a loss of "
		    "records. Check the disk and its free space.", st_dir_path(d));
}

int64_t
node_pledge_renew(struct node *n, int64_t clean, bool asks)
{
	struct node_seen last = node_broker_seen(n, n->conf->node_id);
	struct rk_uuid none = { { 0 } };
	bool missing = directory_missing(n), holds = last.epoch >= 0 && !missing;
	int64_t previous = missing ? -1 : clean;

	rk_assert(!rk_uuid_zero(n->broker_incarnation) && !rk_uuid_eq(last.incarnation, n->broker_incarnation));
	for (uint32_t i = 0; i < n->dirs; i++)
		if (!st_dir_failed(n->dir[i]))
			holds = holds && st_pledge_holds(n->dir[i], last.incarnation);
	if (holds && clean < 0 && !alone(n)) {
		rk_say(RK_INFO, "The last shutdown was unclean, but no acknowledged records were lost.");
		previous = last.epoch;
		n->crashed_intact = true;
	}
	struct rk_uuid before = holds && asks && previous >= 0 ? asker(n, last.incarnation) : none;
	if (!rk_uuid_zero(before)) {
		RK_RARE("pledge: the incarnation ID of the last process is reused");
		n->broker_incarnation = before;
	}
	for (uint32_t i = 0; i < n->dirs; i++)
		if (!st_dir_failed(n->dir[i]))
			give(n, n->dir[i], holds ? last.incarnation : none, asks);
	return previous;
}

void
node_pledge_begin(struct node *n)
{
	for (uint32_t i = 0; i < n->dirs; i++) {
		struct st_dir *d = n->dir[i];
		/* A loss found before the broker serves is covered by this registration (node_broker_takes_back). */
		if (!st_dir_failed(d) && (st_pledge_broken(d) ? !n->ready : !rk_uuid_zero(st_pledge_asker(d))))
			give(n, d, n->broker_incarnation, false);
	}
}

bool
node_pledge_broken(const struct node *n)
{
	bool broken = false;

	for (uint32_t i = 0; i < n->dirs; i++)
		broken |= !st_dir_failed(n->dir[i]) && st_pledge_broken(n->dir[i]);
	return broken;
}
