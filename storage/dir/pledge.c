/* pledge.c - see pledge.h. */
#include "storage/dir/pledge.h"
#include "storage/log/log_in.h"
#include "base/logging/rare.h"

enum { COPIED_MS = 60000 };

static struct kp_dir_manifest_state *
state_of(const struct st_dir *d)
{
	return &st_dir_checked(d)->manifest->state;
}

/* --- opening */

int64_t
st_pledge_boot(struct rk_str name)
{
	return name.len <= 0 ? 0 : 1 + (int64_t)rk_crc32c(0, name.at, (size_t)name.len);
}

static int64_t
changed_ms(const struct st_dir *d, const char *path)
{
	return d->env->world->path_changed_ms == NULL ? -1 : d->env->world->path_changed_ms(d->env, path);
}

bool
st_pledge_is_copy(const struct st_dir *d, const char *path, int64_t written_ms)
{
	return changed_ms(d, path) > rk_min(written_ms, INT64_MAX / 2) + COPIED_MS;
}

/* A restore over the old files (cp -a) keeps their creation times. The checkpoints have been replaced since the copy
 * was taken, so they come back with modification times from before their creation. */
bool
st_pledge_restored(const struct st_dir *d, bool has_copy)
{
	char path[PATH_MAX];

	for (enum st_point kind = ST_RECOVERY_POINT; kind <= ST_HIGH_WATERMARK; kind++)
		has_copy |= st_dir_point_path(d, kind, path) && changed_ms(d, path) == INT64_MAX;
	if (has_copy)
		rk_say(RK_WARN, "Log directory %s was restored from a copy, so it may lack acknowledged records. They are "
		    "replicated again if another broker has them.", d->path);
	return has_copy;
}

/* One file can be newer than its last edit because the next one is torn. */
void
st_pledge_loaded(struct st_dir *d, bool both_copies, int64_t written_ms)
{
	char path[PATH_MAX];
	bool copied = true;

	for (uint32_t i = 0; i < ST_COPIES; i++)
		copied &= st_manifest_path(d, i, path) && st_pledge_is_copy(d, path, written_ms);
	if (!both_copies)
		rk_say(RK_WARN, "A copy of %s/rookery-manifest is missing or unreadable, and is written again. If the last "
		    "shutdown was unclean, this broker counts as having lost records.", d->path);
	if (st_pledge_restored(d, copied) || !both_copies)
		state_of(d)->incarnations.len = 0;
}

void
st_pledge_open(struct st_dir *d)
{
	struct kp_dir_manifest_state *s = state_of(d);
	const char *name = d->env->world->boot == NULL ? NULL : d->env->world->boot(d->env);
	int64_t boot = name == NULL ? 0 : st_pledge_boot(rk_str_of(name));
	bool same_boot = boot != 0 && boot == s->boot;

	if (s->torn && same_boot)
		RK_RARE("pledge: killed before the recovery from a power failure");
	if (s->cached && !same_boot && s->incarnations.len > 0) {
		RK_RARE("pledge: a reboot has lost cached records");
		s->incarnations.len = 0;
	}
	d->torn = s->torn || !same_boot;
	d->rebooted = !d->was_clean && !same_boot && boot != 0 && s->boot != 0;
	d->cached = s->cached &= same_boot; /* kill -9 leaves unsynced records to the next process */
	s->torn = d->torn && s->recovering;
	s->boot = boot;
}

/* --- the incarnations */

static int32_t
find(const struct kp_dir_manifest_state *s, struct rk_uuid id)
{
	int32_t i = 0;

	while (i < s->incarnations.len && !rk_uuid_eq(s->incarnations.at[i], id))
		i++;
	return i;
}

bool
st_pledge_holds(const struct st_dir *d, struct rk_uuid process)
{
	return find(state_of(d), process) < state_of(d)->incarnations.len;
}

struct rk_uuid
st_pledge_asker(const struct st_dir *d)
{
	const struct kp_dir_manifest_state *s = state_of(d);

	return s->asks && s->incarnations.len > 0 ? s->incarnations.at[s->incarnations.len - 1] : (struct rk_uuid){{0}};
}

enum rk_err
st_pledge_give(struct st_dir *d, struct rk_uuid since, struct rk_uuid process, bool asks)
{
	struct kp_dir_manifest_state *s = state_of(d);
	int32_t from = find(s, since), count = s->incarnations.len - from;

	rk_assert(!rk_uuid_zero(process) && !d->failed);
	if (count > 0 && rk_uuid_eq(s->incarnations.at[from + count - 1], process))
		count--;
	if (count == ST_INCARNATIONS) /* it has not come as far as registering for so often: enough is enough */
		count = 0;
	memmove(s->incarnations.at, s->incarnations.at + from, (size_t)count * sizeof process);
	s->incarnations.at[count] = process;
	s->incarnations.len = count + 1;
	s->asks = asks;
	s->dirs = (int32_t)d->broker_dirs;
	d->pledge_broken = false;
	return st_manifest_commit_vital(d);
}

void
st_pledge_break(struct st_dir *d, const char *why)
{
	struct kp_dir_manifest_state *s = state_of(d);

	d->losses++;
	d->pledge_broken = true;
	if (s->incarnations.len == 0)
		return;
	s->incarnations.len = 0;
	rk_say(RK_WARN, "Log directory %s: %s. Acknowledged records may be missing, so this broker no longer reports the "
	    "directory as intact when it registers.", d->path, why);
	(void)st_manifest_commit_vital(d);
}

uint32_t
st_pledge_losses(const struct st_dir *d)
{
	return st_dir_checked(d)->losses;
}

bool
st_pledge_broken(const struct st_dir *d)
{
	return st_dir_checked(d)->pledge_broken;
}

uint32_t
st_pledge_dirs(const struct st_dir *d)
{
	return (uint32_t)state_of(d)->dirs;
}

void
st_pledge_set_dirs(struct st_dir *d, uint32_t count)
{
	rk_assert(d->magic == ST_DIR_MAGIC && count > 0 && count <= UINT16_MAX);
	d->broker_dirs = count;
}
