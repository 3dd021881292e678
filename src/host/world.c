/* world.c - the loop, the clocks and chance.
 *
 * One round: libevent waits for readiness, then every ready connection gives at most one frame, node_flush
 * starts what was gathered, and what is to be sent is sent. Whatever a round leaves to do at once makes the
 * next one wait for nothing. Our own timers (the node's wish, idle connections and descriptors) share one
 * timer, set to the earliest; with nothing to expire it is stopped, so an idle node sleeps.
 *
 * The node's clock and that timer are CLOCK_BOOTTIME, because other nodes' time goes on while this machine is
 * suspended. CLOCK_MONOTONIC stops then, and libevent's timers with it, so those serve only chores that may be late.
 * It is read only where an interface demands it: for condition variables and systemd. */
#include <event2/event.h>
#include <malloc.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include "base/compute/compute.h"
#include "src/host/auth/remote.h"
#include "src/host/auth/gss.h"
#include "src/host/disk/parallel.h"
#include "src/host/disk/freeing.h"
#include "src/host/disk/inodes.h"
#include "src/host/disk/writeback.h"
#include "src/host/listeners.h"
#include "src/host/net/porter.h"
#include "src/host/net/watchdog.h"

enum { RESERVED_FDS = 64, HTTP_CONNS = 256, PASSES = 4, SLICE_NS = 100000 };
enum { TRIM_EVERY = 64 << 20, TRIM_MS = 1000 };

void
host_look_at_clocks(struct host_world *w)
{
	w->now_ms = host_clock_ms();
	w->wall_ms = host_wall_ns() / 1000000;
}

static int64_t
now_ms(struct rk_env *e)
{
	return host_of(e)->now_ms;
}

static int64_t
wall_ms(struct rk_env *e)
{
	return host_of(e)->wall_ms;
}

static int64_t
now_ns(struct rk_env *e)
{
	(void)e;
	return host_read_clock_ns(CLOCK_BOOTTIME);
}

static uint64_t
chance(struct rk_env *e)
{
	struct host_world *w = host_of(e);

	if (w->chance_left == 0) {
		for (size_t got = 0; got < sizeof w->chance;) { /* a signal may cut short what is longer than 256 bytes */
			ssize_t n = getrandom((char *)w->chance + got, sizeof w->chance - got, 0);
			rk_assert(n > 0 || errno == EINTR);
			got += n > 0 ? (size_t)n : 0;
		}
		w->chance_left = rk_countof(w->chance);
	}
	return w->chance[--w->chance_left];
}

static void
wake(struct rk_env *e, int64_t at_ms)
{
	host_of(e)->wake_ms = at_ms;
}

const struct rk_world host_world_calls = {
	.now_ms = now_ms,
	.wall_ms = wall_ms,
	.chance = chance,
	.now_ns = now_ns,
	.wake = wake,
	.watchdog = host_watchdog_set,
	.file_open = host_file_open,
	.file_hold = host_file_hold,
	.file_drop = host_file_drop,
	.file_size = host_file_size,
	.file_has_name = host_file_has_name,
	.file_read = host_file_read,
	.file_write = host_file_write,
	.file_truncate = host_file_truncate,
	.file_reserve = host_file_reserve,
	.file_sync = host_file_sync,
	.file_sync_jointly = host_file_sync_jointly,
	.file_sync_wait = host_file_sync_wait,
	.file_keep = host_file_keep,
	.file_rename = host_file_rename,
	.file_pin = host_file_pin_for_jobs,
	.file_unpin = host_file_unpin_for_jobs,
	.job_read = host_job_read,
	.job_write = host_job_write,
	.job_read_device = host_job_read_device,
	.file_write_device = host_file_write_device,
	.file_take_error = host_file_take_error,
	.direct = &host_direct_calls,
	.dir_make = host_dir_make,
	.dir_list = host_dir_list,
	.dir_sync = host_dir_sync,
	.path_rename = host_path_rename,
	.path_remove = host_path_remove,
	.path_writable = host_path_writable,
	.space = host_space,
	.path_lock = host_path_lock,
	.path_changed_ms = host_path_changed_ms,
	.path_origin = host_path_origin,
	.boot = host_boot,
	.keys_fit = host_listeners_fit,
	.work = host_work,
	.thread_cpu_ns = host_thread_cpu_ns,
	.work_wait = host_work_wait,
	.files_sync_wait = host_files_sync_wait,
	.job_prefetch = host_job_prefetch,
	.job_prefetch_file = host_job_prefetch_file,
	.frame_free = host_frame_free,
	.conn_send = host_conn_send,
	.conn_resume = host_conn_resume,
	.conn_close = host_conn_close,
	.conn_peer = host_conn_peer,
	.conn_frame_age_ms = host_conn_frame_age_ms,
	.conn_open = host_conn_open,
	.remote = &host_remote_calls,
	.file_warm = host_file_warm,
	.cold = host_cold,
	.file_bring = host_file_bring,
	.gss_begin = host_gss_begin,
	.gss_look = host_gss_look,
	.gss_turn = host_gss_turn,
	.gss_end = host_gss_end,
};

/* The limit on descriptors, raised as far as we may. */
static uint64_t
descriptors(void)
{
	struct rlimit r;

	if (getrlimit(RLIMIT_NOFILE, &r) != 0)
		return 1024;
	uint64_t soft = r.rlim_cur;
	r.rlim_cur = r.rlim_max;
	if (setrlimit(RLIMIT_NOFILE, &r) != 0)
		return soft;
	return r.rlim_max == RLIM_INFINITY ? 1 << 20 : r.rlim_max;
}

/* A quarter of the descriptors for files, which can be closed and opened again, the rest for connections, which
 * cannot, and a reserve for LMDB, pipes and the like. HTTP connections come out of the rest. */
static void
divide_descriptors(struct host_options *o)
{
	uint64_t all = descriptors();
	uint32_t files = (uint32_t)rk_min((int64_t)(all / 4), INT32_MAX);
	uint32_t http = o->http_conns_max > 0 ? o->http_conns_max : HTTP_CONNS;

	o->http_conns_max = (uint32_t)rk_max(rk_min(http, (int64_t)(all / 16)), 1);
	uint64_t left = all - files - (o->http_count + o->https_count > 0 ? o->http_conns_max : 0);
	uint32_t rest = left > RESERVED_FDS + 16 ? (uint32_t)rk_min((int64_t)left - RESERVED_FDS, INT32_MAX) : 16;

	if (o->files_max == 0 || o->files_max > files)
		o->files_max = (uint32_t)rk_max(files, 16);
	if (o->conns_max == 0 || o->conns_max > rest)
		o->conns_max = rest;
}

/* When no processor is free, who wakes up waits until the slice of whoever runs is over, milliseconds as a rule, unless
 * its own slices are shorter. So ours are the shortest there are (Linux 6.12; before, nobody can choose). Our share of
 * the processors stays as it was. */
static void
take_short_slices(void)
{
	struct {
		uint32_t size, policy;
		uint64_t flags;
		int32_t nice;
		uint32_t priority;
		uint64_t runtime, deadline, period;
	} a;

	if (syscall(SYS_sched_getattr, 0, &a, sizeof a, 0) != 0 || a.policy != SCHED_OTHER)
		return;
	a.runtime = SLICE_NS;
	(void)syscall(SYS_sched_setattr, 0, &a, 0);
}

/* Blocks up to the threshold are reused from the heap, so that a stream of produce requests causes no
 * page faults; larger ones go back to the kernel when they are freed. The large tables of a starting node
 * are mostly never used. They get their own mappings, because calloc would touch pages of the heap. */
void
host_tune_heap(bool starting)
{
	(void)mallopt(M_MMAP_THRESHOLD, starting ? 128 * 1024 : 4 * 1024 * 1024);
	(void)mallopt(M_TOP_PAD, starting ? 64 * 1024 : 256 * 1024);
}

/* Without huge pages a reserved buffer costs only the pages that bytes have reached. */
void
host_process_setup(struct host_options *o)
{
	(void)mallopt(M_TRIM_THRESHOLD, 8 * 1024 * 1024);
	host_tune_heap(false);
	(void)prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
	take_short_slices();
	host_fault_setup(getenv("ROOKERY_FAULT"));
	host_crash_setup();
	divide_descriptors(o);
	if (o->backlog == 0)
		o->backlog = INT_MAX; /* the kernel lowers it to net.core.somaxconn */
	if (o->workers == 0)
		o->workers = 8;
	if (o->request_max_bytes == 0)
		o->request_max_bytes = 100 * 1024 * 1024;
	if (o->idle_ms == 0)
		o->idle_ms = 600000;
	if (o->http_idle_ms == 0)
		o->http_idle_ms = 30000;
	if (o->connect_ms == 0)
		o->connect_ms = 10000;
}

static void
on_pool(evutil_socket_t fd, short what, void *arg)
{
	struct host_world *w = arg;

	(void)fd;
	(void)what;
	host_turn_begin(w);
	host_look_at_clocks(w);
	host_pool_reap(&w->pool);
}

/* The timer only ends the wait: host_round looks at what is due. It is edge-triggered, so it is never read. */
static void
on_tick(evutil_socket_t fd, short what, void *arg)
{
	struct host_world *w = arg;

	(void)fd;
	(void)what;
	w->tick_ms = INT64_MAX;
}

/* Without libevent's change list, which would pass a descriptor to epoll_ctl after it was closed or handed over. */
static struct event_base *
make_base(void)
{
	struct event_config *cfg = event_config_new();
	struct event_base *base = NULL;

	if (cfg != NULL) {
		event_config_set_flag(cfg, EVENT_BASE_FLAG_NOLOCK);
		event_config_require_features(cfg, EV_FEATURE_ET | EV_FEATURE_EARLY_CLOSE);
		base = event_base_new_with_config(cfg);
		event_config_free(cfg);
	}
	if (base == NULL)
		rk_say(RK_ERROR, "Cannot initialize libevent with epoll: %s", strerror(errno));
	return base;
}

bool
host_loop_open(struct host_world *w)
{
	w->env.world = &host_world_calls;
	w->scratch = rk_mem_get(HOST_SCRATCH);
	rk_list_init(&w->ready);
	rk_list_init(&w->dirty);
	rk_list_init(&w->eager);
	rk_list_init(&w->heavy);
	rk_list_init(&w->idle);
	rk_list_init(&w->kept);
	rk_list_init(&w->reaching);
	rk_list_init(&w->closing);
	rk_list_init(&w->dead);
	rk_list_init(&w->coalescing);
	host_handshake_queue_init(&w->handshakes);
	w->base = make_base();
	return w->base != NULL;
}

struct host_world *
host_open(const struct host_options *o)
{
	struct host_world *w = rk_new(struct host_world);

	w->opt = *o;
	host_process_setup(&w->opt);
	w->wake_ms = w->tick_ms = w->path_ms = INT64_MAX;
	w->files.max = w->opt.files_max;
	w->env.job_files = w->files.max / 4;
	rk_list_init(&w->files.warm);
	rk_list_init(&w->syncing);
	for (uint32_t i = 0; i < HOST_DISKS; i++) {
		for (uint32_t k = 0; k < 2; k++) {
			w->sync_queue[i][k].background = k == 1;
			rk_list_init(&w->sync_queue[i][k].waiting);
			rk_list_init(&w->sync_queue[i][k].written);
		}
	}
	host_look_at_clocks(w);
	w->born_ms = w->wall_ms;
	w->up_ms = w->now_ms;
	host_crew_open(w);
	host_budget_open(w);
	w->env.compute_share = host_compute_share(&w->env.budget);
	w->tick_fd = timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC);
	if (w->tick_fd < 0)
		rk_say(RK_ERROR, "Cannot create a timer: %s. Check the limit on open files (ulimit -n).", strerror(errno));
	if (w->tick_fd < 0 || !host_loop_open(w) || host_pool_start(&w->pool, w->opt.workers) != RK_OK) {
		if (w->tick_fd >= 0)
			close(w->tick_fd);
		if (w->base != NULL)
			event_base_free(w->base);
		rk_mem_put(w->scratch);
		rk_mem_put(w);
		return NULL;
	}
	w->spare_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
	event_assign(&w->pool_io, w->base, w->pool.wake_fd, EV_READ | EV_ET | EV_PERSIST, on_pool, w);
	event_add(&w->pool_io, NULL);
	event_assign(&w->tick, w->base, w->tick_fd, EV_READ | EV_ET | EV_PERSIST, on_tick, w);
	event_add(&w->tick, NULL);
	return w;
}

struct rk_env *
host_env(struct host_world *w)
{
	return &w->env;
}

void
host_stop_workers(struct host_world *w)
{
	if (w->ending)
		return;
	w->ending = true;
	host_writes_start(w); /* the pool frees them */
	event_del(&w->pool_io);
	rk_compute_interrupt(&w->env);
	host_pool_stop(&w->pool);
	host_writeback_close(w);
	host_inodes_close(w);
}

void
host_close(struct host_world *w)
{
	for (uint32_t i = 0; i < w->locks; i++)
		close(w->lock[i]);
	rk_mem_put(w->lock);
	host_stop_workers(w);
	host_freeing_close(w);
	event_del(&w->tick);
	close(w->tick_fd);
	event_base_free(w->base);
	rk_map_free(&w->files.names);
	rk_map_free(&w->ips);
	host_limits_free(w);
	host_rates_free(w);
	host_gate_free(w);
	if (w->spare_fd >= 0)
		close(w->spare_fd);
	rk_mem_put(w->scratch);
	rk_mem_put(w);
}

static int64_t
next_chore_ms(const struct host_world *w)
{
	int64_t at = rk_min(rk_min(host_conns_next_ms(w), host_files_next_ms(w)), host_notify_next_ms(w));

	at = rk_min(rk_min(at, w->path_ms), rk_min(host_secure_next_ms(w), host_tokens_next_ms(w)));
	at = rk_min(at, rk_min(host_rates_next_ms(w), host_syncs_next_ms(w)));
	return w->accept_ms > 0 ? rk_min(at, w->accept_ms) : at;
}

/* Chores may be late: they are looked at when something else woke us, or about when they are due. */
static void
chores(struct host_world *w)
{
	if (w->now_ms < next_chore_ms(w))
		return;
	host_conns_expire(w);
	host_paths_look(w);
	host_files_close_idle(w);
	host_syncs_look(w);
	if (w->now_ms >= host_secure_next_ms(w))
		host_listeners_look(w);
	if (w->now_ms >= host_tokens_next_ms(w))
		host_tokens_look(w);
	if (w->now_ms >= host_rates_next_ms(w))
		host_rates_look(w);
	if (w->accept_ms > 0 && w->now_ms >= w->accept_ms)
		host_listen_go_on(w);
}

/* Sets the timer unless it comes earlier anyway: a wish that moves away costs nothing. A coalescing deadline is the
 * exception. It is always near, so the old timer would wake the loop every few milliseconds. */
static void
set_tick(struct host_world *w, int64_t at_ms)
{
	if (at_ms == w->tick_ms || (w->tick_ms < at_ms && w->tick_ms > w->now_ms && rk_list_empty(&w->coalescing)))
		return;
	w->tick_ms = at_ms;
	int64_t in_ms = at_ms == INT64_MAX ? 0 : rk_max(at_ms - w->now_ms, 1); /* 0 stops it */
	struct itimerspec t = { .it_value = { .tv_sec = in_ms / 1000, .tv_nsec = in_ms % 1000 * 1000000 } };
	int rc = timerfd_settime(w->tick_fd, 0, &t, NULL);
	rk_assert(rc == 0);
}

static int64_t
trim_due_ms(const struct host_world *w)
{
	bool due = w->bytes_in + w->bytes_out - w->trimmed_at >= TRIM_EVERY || (w->trimmed_with_tails && w->files.tails == 0);

	return due ? w->trimmed_ms + TRIM_MS : INT64_MAX;
}

/* Gives freed memory back after a burst: what lies between blocks in use would stay otherwise. Under load, those pages
 * are needed again at once, so that happens seldom. */
static void
trim(struct host_world *w)
{
	if (w->now_ms < trim_due_ms(w))
		return;
	w->trimmed_at = w->bytes_in + w->bytes_out;
	w->trimmed_with_tails = w->files.tails > 0;
	w->trimmed_ms = w->now_ms;
	malloc_trim(256 * 1024);
}

bool
host_busy(const struct host_world *w)
{
	return w->called || !rk_list_empty(&w->ready) || !rk_list_empty(&w->dirty) || !rk_list_empty(&w->dead)
	    || !rk_list_empty(&w->eager) || !rk_list_empty(&w->heavy) || w->files.write_jobs > 0;
}

static void
wait_for_events(struct host_world *w, int64_t wait_ms)
{
	int64_t at = rk_min(rk_min(w->wake_ms, next_chore_ms(w)), rk_min(host_crew_next_ms(w), host_budget_next_ms(w)));
	int flags = EVLOOP_ONCE;

	at = rk_min(at, host_coalesce_next_ms(w));
	if (host_busy(w) || at <= w->now_ms || wait_ms == 0 || !host_crew_sleep(w))
		flags |= EVLOOP_NONBLOCK;
	else if (wait_ms > 0)
		at = rk_min(at, w->now_ms + wait_ms);
	if (!(flags & EVLOOP_NONBLOCK)) {
		trim(w);
		set_tick(w, rk_min(at, trim_due_ms(w)));
	}
	event_base_loop(w->base, flags);
	host_turn_begin(w);
	host_look_at_clocks(w);
}

/* What is ready now, once through. */
static void
pass(struct host_world *w)
{
	host_crew_hear(w);
	host_conns_read(w);
	host_coalesce_expire(w);
	if (w->node != NULL && w->now_ms >= w->wake_ms) {
		w->wake_ms = INT64_MAX;
		w->called = true;
		node_tick(w->node, w->now_ms);
	}
	chores(w);
	if (w->node != NULL && w->called) {
		w->called = false;
		node_flush(w->node);
		w->wake_ms = rk_min(w->wake_ms, node_events_due_ms(w->node));
	}
	w->called = false;
	host_writes_start(w);
	host_crew_wake(w);
	host_conns_send(w);
	host_conns_bury(w);
	host_budget_turn(w);
	if (w->gate != NULL && w->crew.dying == 0 && rk_list_empty(&w->dead)) /* they still count */
		host_gate_shed(w);
}

/* A few passes for one look at the sockets: pipelined requests need no system call but their answers'. Passes that
 * take long are not repeated: somebody else may have come. */
void
host_round(struct host_world *w, int64_t wait_ms)
{
	wait_for_events(w, wait_ms);
	for (int i = 0; i < PASSES; i++) {
		pass(w);
		if (!host_busy(w) || host_turn_over(w))
			break;
		host_look_at_clocks(w);
	}
	host_turn_end(w);
}
