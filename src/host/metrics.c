/* metrics.c - the answer to /metrics: what the node tells, and what only the host knows. */
#include <event2/buffer.h>
#include <event2/http.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include "src/config/config.h"
#include "src/host/world.h"

enum { METRICS_MAX = 64 * 1024 * 1024 };

struct number {
	const char *name, *type, *help;
	uint64_t value;
};

/* What the host itself counts. */
static void
own(struct host_world *w, struct evbuffer *to)
{
	const struct number list[] = {
		{ "rookery_host_connections", "gauge", "Connections open now.", w->conns },
		{ "rookery_host_network_threads", "gauge", "Threads beside the core that were started.", w->crew.porters },
		{ "rookery_host_lent_connections", "gauge", "Connections that they serve now.", w->crew.lent },
		{ "rookery_host_loans_total", "counter", "Times a connection went to one of them.", w->crew.lent_ever },
		{ "rookery_host_accepted_total", "counter", "Connections accepted.", w->accepted },
		{ "rookery_host_dialled_total", "counter", "Connections to other nodes begun.", w->dialled },
		{ "rookery_host_requests_total", "counter", "Whole requests received.", w->frames },
		{ "rookery_host_received_bytes_total", "counter", "Bytes received from clients.", w->bytes_in },
		{ "rookery_host_sent_bytes_total", "counter", "Bytes sent to clients.", w->bytes_out },
		{ "rookery_host_cold_reads_total", "counter", "Answers that waited for a worker to read the disk.", w->warmups },
		{ "rookery_host_syncs_total", "counter", "Files synced by workers.", w->syncs },
		{ "rookery_host_journal_writes_total", "counter", "Writes to journals, each in place of syncs.", w->keeps },
		{ "rookery_host_files", "gauge", "Files in use, open or not.", w->files.all },
		{ "rookery_host_open_files", "gauge", "Files with an open descriptor.", w->files.open },
		{ "rookery_host_open_files_limit", "gauge", "Descriptors files may have.", w->files.max },
		{ "rookery_host_jobs", "gauge", "Jobs that wait for or run on a worker.", host_pool_queued(&w->pool) },
	};

	for (uint32_t i = 0; i < rk_countof(list); i++)
		evbuffer_add_printf(to, "# HELP %s %s\n# TYPE %s %s\n%s %" PRIu64 "\n", list[i].name, list[i].help,
		    list[i].name, list[i].type, list[i].name, list[i].value);
}

static void
turns(const struct host_turns *t, struct evbuffer *to)
{
	static const char name[] = "rookery_host_turn_seconds";
	uint64_t n = 0;

	evbuffer_add_printf(to, "# HELP %s How long the loop was busy at a time; nobody is served sooner.\n"
		"# TYPE %s histogram\n", name, name);
	for (uint32_t i = 0; i < HOST_TURN_BOUNDS; i++) {
		n += t->count[i];
		evbuffer_add_printf(to, "%s_bucket{le=\"%g\"} %" PRIu64 "\n", name, host_turn_bound_ms[i] / 1e3, n);
	}
	n += t->count[HOST_TURN_BOUNDS];
	evbuffer_add_printf(to, "%s_bucket{le=\"+Inf\"} %" PRIu64 "\n%s_sum %.6f\n%s_count %" PRIu64 "\n", name, n, name,
	    (double)t->sum_us / 1e6, name, n);
}

static void
number(struct evbuffer *to, const char *name, const char *type, const char *help, double value)
{
	evbuffer_add_printf(to, "# HELP %s %s\n# TYPE %s %s\n%s %.17g\n", name, help, name, type, name, value);
}

/* The process, under the names every Prometheus client gives them. */
static void
process(struct evbuffer *to)
{
	struct rusage use;
	long size = 0, resident = 0;
	FILE *f = fopen("/proc/self/statm", "r");

	if (f != NULL) {
		if (fscanf(f, "%ld %ld", &size, &resident) == 2) {
			double page = (double)sysconf(_SC_PAGESIZE);
			number(to, "process_virtual_memory_bytes", "gauge", "Virtual memory.", (double)size * page);
			number(to, "process_resident_memory_bytes", "gauge", "Resident memory.", (double)resident * page);
		}
		fclose(f);
	}
	if (getrusage(RUSAGE_SELF, &use) == 0)
		number(to, "process_cpu_seconds_total", "counter", "CPU time, user and system.",
		    (double)(use.ru_utime.tv_sec + use.ru_stime.tv_sec)
			+ (double)(use.ru_utime.tv_usec + use.ru_stime.tv_usec) / 1e6);
}

/* A label's value between quotes. */
static void
quoted(struct evbuffer *to, const char *text)
{
	for (; *text != '\0'; text++)
		if (*text == '\n')
			evbuffer_add(to, "\\n", 2);
		else
			evbuffer_add_printf(to, "%s%c", *text == '"' || *text == '\\' ? "\\" : "", *text);
}

/* One value for each directory; one whose disk does not answer has none. */
static void
directories(struct host_world *w, struct evbuffer *to, const char *name, const char *help, bool free)
{
	const struct conf *c = w->opt.conf;
	struct statvfs s;

	evbuffer_add_printf(to, "# HELP %s %s\n# TYPE %s gauge\n", name, help, name);
	for (uint32_t i = 0; i <= c->dirs.count; i++) {
		const char *dir = i == c->dirs.count ? c->metadata_dir : c->dirs.at[i];
		for (uint32_t k = 0; i == c->dirs.count && dir != NULL && k < i; k++)
			if (strcmp(dir, c->dirs.at[k]) == 0)
				dir = NULL; /* the metadata's is one of them */
		if (dir == NULL || statvfs(dir, &s) != 0)
			continue;
		evbuffer_add_printf(to, "%s{logdirectory=\"", name);
		quoted(to, dir);
		evbuffer_add_printf(to, "\"} %" PRIu64 "\n", (uint64_t)(free ? s.f_bavail : s.f_blocks) * s.f_frsize);
	}
}

static void
version(struct host_world *w, struct evbuffer *to)
{
	evbuffer_add_printf(to, "# HELP rookery_build_info The version that runs.\n# TYPE rookery_build_info gauge\n"
		"rookery_build_info{version=\"" PACKAGE_VERSION "\"} 1\n");
	number(to, "process_start_time_seconds", "gauge", "When the process started, since 1970.", (double)w->born_ms / 1000);
}

void
host_metrics_answer(struct host_world *w, struct evhttp_request *q)
{
	struct rk_arena a;
	struct evbuffer *b = evbuffer_new();

	if (b == NULL) {
		evhttp_send_error(q, 500, NULL);
		return;
	}
	rk_arena_init(&a, METRICS_MAX);
	struct rk_str s = node_metrics(w->node, &a);
	if (s.len > 0 && !a.over)
		evbuffer_add(b, s.at, (size_t)s.len);
	own(w, b);
	host_gate_metrics(w, b);
	turns(&w->turns, b);
	host_secure_metrics(w, b);
	process(b);
	version(w, b);
	if (w->opt.conf != NULL) {
		directories(w, b, "rookery_logdirectory_free_bytes", "Free for this server on the directory's file system.", true);
		directories(w, b, "rookery_logdirectory_total_bytes", "Size of the directory's file system.", false);
	}
	evhttp_add_header(evhttp_request_get_output_headers(q), "Content-Type", "text/plain; version=0.0.4; charset=utf-8");
	evhttp_send_reply(q, 200, "OK", b);
	evbuffer_free(b);
	rk_arena_free(&a);
}
