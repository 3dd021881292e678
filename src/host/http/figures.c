/* figures.c - the host's rows of a scrape (base/metric.tbl): the process, its loop, its listeners and directories. */
#include <dirent.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include "base/sheet.h"
#include "base/version/version.h"
#include "src/config/config.h"
#include "src/host/disk/freeing.h"
#include "src/host/http/http_limit.h"
#include "src/host/log_writer.h"

static double
rate(struct host_world *w, struct rk_rate *r, double count)
{
	return rk_rate_look(r, count, w->up_ms, w->now_ms, RK_MINUTE_MS);
}

/* Linux tells it as the folder's size since 6.2. */
static double
descriptors(void)
{
	struct stat st;
	double n = -3; /* the two dots, and the listing's own */

	if (stat("/proc/self/fd", &st) == 0 && st.st_size > 0)
		return (double)st.st_size;
	DIR *d = opendir("/proc/self/fd");
	if (d == NULL)
		return RK_NONE;
	while (readdir(d) != NULL)
		n++;
	closedir(d);
	return n;
}

/* Two numbers out of a file; both stay as they are unless it has them. */
static void
two(const char *path, const char *format, double *a, double *b)
{
	FILE *f = fopen(path, "re");
	double x, y;

	if (f == NULL)
		return;
	if (fscanf(f, format, &x, &y) == 2)
		*a = x, *b = y;
	fclose(f);
}

static void
process(struct rk_host_row *h)
{
	struct rusage use;
	struct rlimit most;

	h->virtual_bytes = h->resident_bytes = h->disk_read = h->disk_written = RK_NONE;
	two("/proc/self/statm", "%lf %lf", &h->virtual_bytes, &h->resident_bytes);
	h->virtual_bytes *= (double)sysconf(_SC_PAGESIZE);
	h->resident_bytes *= (double)sysconf(_SC_PAGESIZE);
	two("/proc/self/io", "rchar: %*s wchar: %*s syscr: %*s syscw: %*s read_bytes: %lf write_bytes: %lf", &h->disk_read,
	    &h->disk_written);
	h->cpu_s = getrusage(RUSAGE_SELF, &use) != 0 ? RK_NONE
	    : (double)(use.ru_utime.tv_sec + use.ru_stime.tv_sec)
		+ (double)(use.ru_utime.tv_usec + use.ru_stime.tv_usec) / 1e6;
	h->fds = descriptors();
	h->fds_max = getrlimit(RLIMIT_NOFILE, &most) != 0 ? RK_NONE : (double)most.rlim_cur;
}

static double
share(double v)
{
	return v < 0 ? 0 : v > 1 ? 1 : v;
}

/* The loop is idle between its turns; of the network threads the processor time is known. */
static void
idleness(struct host_world *w, struct rk_host_row *h)
{
	struct host_turns *t = &w->turns;
	double porters = rate(w, &w->crew.busy, (double)host_crew_cpu_ms(w) / 1e3);

	t->idle_us = rk_max(t->idle_us, t->since_us - w->up_ms * 1000 - (int64_t)t->sum_us);
	h->idle_ns = (double)t->idle_us * 1e3;
	h->idle = share(1 - rate(w, &t->busy, (double)t->sum_us / 1e6));
	h->network_idle = share((h->idle + w->crew.porters - porters) / (1 + w->crew.porters));
}

static void
add_stage(struct rk_sheet *s, const char *name, int64_t cpu_ms, uint32_t threads)
{
	*rk_sheet_row(s, stage, rk_str_of(name)) = (struct rk_stage_row){ .cpu_s = (double)cpu_ms / 1e3, .threads = threads };
}

/* A stage has one pool, or one for each disk. Its row is made at the last of them. */
static void
stages(const struct host_world *w, struct rk_sheet *s)
{
	add_stage(s, "core", host_thread_cpu_ns() / 1000000, 1);
	add_stage(s, "network", host_crew_cpu_ms(w), w->crew.allowed);
	for (const struct host_pool *p = &w->pool; p != NULL; p = p->next) {
		const struct host_pool *last = NULL;
		int64_t cpu_ms = 0;
		uint32_t threads = 0;
		for (const struct host_pool *q = &w->pool; q != NULL; q = q->next) {
			if (strcmp(q->stage, p->stage) != 0)
				continue;
			for (uint32_t i = 0; i < q->threads; i++)
				cpu_ms += host_thread_cpu_ms(q->worker[i].thread);
			threads += q->threads_max;
			last = q;
		}
		if (p == last)
			add_stage(s, p->stage, cpu_ms, threads);
	}
}

static void
listeners(struct host_world *w, struct rk_sheet *s)
{
	for (uint32_t i = 0; i < w->opt.conf->listener_count; i++) {
		struct host_door *d = &w->gate->door[i];
		struct rk_str name = rk_sheet_text(s, rk_str_of(w->opt.conf->listener[i].name));
		*rk_sheet_row(s, listener, name) = (struct rk_listener_row){ .conns = (double)d->conns,
			.accepted = (double)d->accepted, .opening = rate(w, &d->opening, (double)d->accepted),
			.closing = rate(w, &d->closing, (double)d->accepted - (double)d->conns),
			.waited_s = (double)d->waited_ms / 1e3, .waited_ns = (double)d->waited_ms * 1e6,
			.silenced = (double)d->silenced, .silenced_s = (double)d->silenced_ms / 1e3 };
	}
}

/* One whose disk does not answer has no row. */
static void
directories(const struct host_world *w, struct rk_sheet *s)
{
	const struct conf *c = w->opt.conf;
	struct statvfs fs;

	rk_sheet_open(s, RK_ROWS_directory);
	for (uint32_t i = 0; i <= c->dirs.count; i++) {
		const char *dir = i == c->dirs.count ? c->metadata_dir : c->dirs.at[i];
		for (uint32_t k = 0; i == c->dirs.count && dir != NULL && k < i; k++)
			if (strcmp(dir, c->dirs.at[k]) == 0)
				dir = NULL; /* the metadata's is one of them */
		if (dir == NULL || statvfs(dir, &fs) != 0)
			continue;
		struct rk_str name = rk_sheet_text(s, rk_str_of(dir));
		double block = fs.f_blocks == 0 ? RK_NONE : (double)fs.f_frsize;
		*rk_sheet_row(s, directory, name) = (struct rk_directory_row){ .size_unknown = fs.f_blocks == 0,
			.free_bytes = (double)fs.f_bavail * block, .bytes = (double)fs.f_blocks * block,
			.freeing_bytes = (double)host_freeing_backlog(w, host_disk_of(w, dir)) };
	}
}

static void
budget(const struct host_budget *b, struct rk_host_row *h)
{
	h->budget = (double)b->total->limit;
	h->budget_used = (double)rk_budget_used(b->total);
	h->budget_waiting = b->waiting + b->total->deferred;
	h->budget_closed = (double)b->closed;
	h->budget_refused = (double)__atomic_load_n(&b->total->refused, __ATOMIC_RELAXED);
}

void
host_figures(struct host_world *w, struct rk_sheet *s)
{
	struct rk_host_row *h = rk_sheet_row(s, host, rk_str_of(rk_version));

	*h = (struct rk_host_row){ .conns = w->conns, .porters = w->crew.porters, .lent = w->crew.lent,
		.loans = (double)w->crew.lent_ever, .accepted = (double)w->accepted, .dialled = (double)w->dialled,
		.frames = (double)w->frames, .bytes_in = (double)w->bytes_in, .bytes_out = (double)w->bytes_out,
		.warmups = (double)w->warmups, .syncs = (double)w->syncs, .keeps = (double)w->keeps,
		.buffered_bytes = (double)w->buffered_bytes, .direct_bytes = (double)w->direct_bytes,
		.files = w->files.all,
		.files_open = w->files.open, .files_max = w->files.max, .jobs = host_pool_queued(&w->pool),
		.born_s = (double)w->born_ms / 1e3, .wall_s = (double)w->wall_ms / 1e3, .is = 1 };
	h->log_dropped = (double)host_log_dropped();
	process(h);
	budget(&w->budget, h);
	host_http_figures(w, &h->http_conns, &h->http_evicted);
	idleness(w, h);
	stages(w, s);
	if (w->opt.conf != NULL) {
		listeners(w, s);
		directories(w, s);
	}
}
