/* doctor_disks.c - the doctor's check of directories: failed, nearly full, full within a day. */
#include "src/cmd/ops/doctor.h"
#include "src/cmd/ops/drain.h"
#include "storage/remote/segment.h"

enum { AHEAD_S = 86400, SEGMENT_MIN = 1 << 20, SAME_AS_TOTAL = -2 };

double
cmd_doctor_growth(
    int64_t size, double rate, int64_t seconds, int64_t retention_ms, int64_t retention_bytes, int64_t segment_bytes)
{
	/* Only whole segments go. */
	double by_time = rate * (double)retention_ms / 1000 + (double)segment_bytes - (double)size,
	       by_size = (double)retention_bytes + (double)segment_bytes - (double)size, more = rate * (double)seconds;

	more = retention_ms >= 0 && by_time < more ? by_time : more;
	more = retention_bytes >= 0 && by_size < more ? by_size : more;
	return more > 0 ? more : 0;
}

/* What one topic has in a directory, or all have. */
struct share {
	double size, growth, rate;
	uint32_t replicas;
};

/* How large a compacted topic gets depends on its keys: nobody outside knows. */
static bool
deletes(const struct cmd_survey *s, const struct cmd_topic *t)
{
	struct rk_str policy = cmd_topic_config(s, t, "cleanup.policy").value;

	return policy.len > 0 && memmem(policy.at, (size_t)policy.len, "delete", 6) != NULL;
}

static bool
offloads(const struct cmd_survey *s, const struct cmd_topic *t)
{
	return cmd_doctor_is_tiered(s, t) && !rk_str_is(cmd_topic_config(s, t, "remote.log.copy.disable").value, "true");
}

static int64_t
disk_retention(const struct cmd_survey *s, const struct cmd_topic *t, const char *local, const char *total)
{
	int64_t limit = offloads(s, t) ? cmd_setting_number(cmd_topic_config(s, t, local), SAME_AS_TOTAL) : SAME_AS_TOTAL;

	return limit == SAME_AS_TOTAL ? cmd_setting_number(cmd_topic_config(s, t, total), -1) : limit;
}

static void
add(struct share *to, const struct cmd_survey *s, const struct cmd_place *p, const struct cmd_log *l)
{
	double growth = 0;

	if (l->rate > 0 && deletes(s, l->topic))
		growth = cmd_doctor_growth(p->size, l->rate, AHEAD_S,
		    disk_retention(s, l->topic, "local.retention.ms", "retention.ms"),
		    disk_retention(s, l->topic, "local.retention.bytes", "retention.bytes"),
		    cmd_setting_number(cmd_topic_config(s, l->topic, "segment.bytes"), 0));
	*to = (struct share){to->size + (double)p->size, to->growth + growth, to->rate + (growth > 0 ? l->rate : 0),
	    to->replicas + 1};
}

/* A retention.bytes for the topic that takes most, with which a fifth of the disk stays free. */
static void
shorten(struct cmd_doctor *d, const struct cmd_disk *k, const struct share *of, const struct share *all)
{
	const struct cmd_survey *s = d->now;
	const struct share *most = NULL;

	for (uint32_t i = 0; i < s->view.topics; i++)
		if (of[i].replicas > 0 && deletes(s, &s->view.topic[i]) && !cmd_topic_internal(s->view.topic[i].name)
		    && !rk_str_is(s->view.topic[i].name, ST_REMOTE_TOPIC)
		    && (most == NULL || of[i].size + of[i].growth > most->size + most->growth))
			most = &of[i];
	if (most == NULL)
		return;
	const struct cmd_topic *t = &s->view.topic[most - of];
	if (cmd_doctor_is_mirrored(s, t->name)) { /* it refuses changes of copied configs */
		cmd_doctor_on(d, rk_lit("either cluster"), "or shorten the retention of the mirror topic %s: here if it has its own, "
		    "otherwise at the source", rk_shell_word(d->arena, t->name));
		return;
	}
	double each = (most->size + (double)k->free_bytes - (double)k->total_bytes / 5 - (all->growth - most->growth))
		      / most->replicas;
	if (each < 4 * SEGMENT_MIN || each > 1e18)
		return;
	int64_t segment = rk_min((int64_t)each / 4, cmd_setting_number(cmd_topic_config(s, t, "segment.bytes"), INT32_MAX));
	cmd_doctor_or(d, offloads(s, t) ? "older records are read from remote storage" : "deletes the topic's oldest records",
	    "configs --alter --topic=%s --add-config %sretention.bytes=%" PRId64 ",segment.bytes=%" PRId64,
	    rk_shell_word(d->arena, t->name), offloads(s, t) ? "local." : "", (int64_t)each - segment, segment);
}

static const char *
soon(struct cmd_doctor *d, double seconds)
{
	return seconds < 7200 ? rk_arena_print(d->arena, "%.0f min", seconds / 60 + 0.5).at
			      : rk_arena_print(d->arena, "%.0f h", seconds / 3600).at;
}

/* Its replicas are the places from *at on; of: room for a share of each topic. */
static void
one_disk(struct cmd_doctor *d, const struct cmd_disk *k, uint32_t *at, struct share *of)
{
	const struct cmd_survey *s = d->now;
	const struct cmd_site *b = cmd_survey_site(s, k->broker);
	const char *dir = rk_shell_word(d->arena, k->dir);
	struct share all = {0};
	struct cmd_some stalled = {0};
	int64_t stalled_bytes = 0;
	char left[24], total[24], rate[24];

	memset(of, 0, s->view.topics * sizeof *of);
	for (; *at < s->places.count && s->places.at[*at].dir.at == k->dir.at; ++*at) {
		const struct cmd_place *p = &s->places.at[*at];
		const struct cmd_log *l = cmd_survey_log(s, p->topic, p->partition);
		if (l != NULL) {
			add(&of[l->topic - s->view.topic], s, p, l);
			add(&all, s, p, l);
		}
		if (p->size > 0 && cmd_doctor_mirror_stalls(s, p->topic, p->partition)) {
			cmd_some_add(d->arena, &stalled, p->topic, p->partition);
			stalled_bytes += rk_min(p->size, INT64_MAX - stalled_bytes);
		}
	}
	if (k->err != RK_OK) {
		if (!cmd_doctor_once(d, "failed %d %s", b->id, dir))
			return;
		cmd_doctor_found(d, "log directory %s of broker %d has failed", dir, b->id);
		cmd_doctor_on(d, b->host, "repair or replace the disk of %s; " CMD_RESTART, dir);
		return;
	}
	if (k->total_bytes <= 0 || k->free_bytes < 0) {
		cmd_doctor_unseen(d, "broker %d does not report the free space of %s: its file system may report no size", b->id,
		    dir);
		return;
	}
	bool fills = all.growth > (double)k->free_bytes;
	/* A stalled mirror frees nothing, and copies its backlog when it continues. */
	if (!fills && k->free_bytes >= k->total_bytes / (stalled.count > 0 ? 5 : 10))
		return;
	cmd_doctor_found(d, "%s of broker %d has %s of %s free%s", dir, b->id, cmd_bytes(k->free_bytes, left),
	    cmd_bytes(k->total_bytes, total),
	    !fills ? "" : rk_arena_print(d->arena,
	    ", and at %s/s it will be full in about %s", cmd_bytes((int64_t)all.rate, rate),
			      soon(d, (double)k->free_bytes / all.rate)).at);
	cmd_doctor_on(d, b->host, "enlarge the file system of %s, or add a directory to log.dirs", dir);
	if (stalled.count > 0)
		cmd_doctor_on(d, rk_lit("this cluster"), "resume, repair or stop the mirrors of these partitions, which hold %s and "
		    "do not follow their source's deletions: %s; after a failover, use cluster-mirrors --confirm-configs",
		    cmd_bytes(stalled_bytes, total), cmd_some_text(d->arena, &stalled));
	shorten(d, k, of, &all);
}

void
cmd_doctor_disks(struct cmd_doctor *d)
{
	const struct cmd_survey *s = d->now;
	struct share *of = rk_arena_get(d->arena, s->view.topics, sizeof *of);
	uint32_t at = 0;

	rk_assert(!s->places.sorted); /* they stand as they were told, directory by directory */
	if (s->no_sizes != NULL)
		cmd_doctor_unseen(d, "%s", s->no_sizes);
	else if (d->before == d->now || s->no_configs != NULL)
		cmd_doctor_unseen(d, "disk growth rates: %s", d->before == d->now ? "--sample 0" : s->no_configs);
	for (uint32_t i = 0; i < s->places.disks; i++)
		one_disk(d, &s->places.disk[i], &at, of);
}
