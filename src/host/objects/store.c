/* store.c - runs a back end's requests on threads of their own. Uploads, reads and deletions have a pool each, so they
 * delay neither each other nor the node's disk I/O. Threads start when they are first needed. */
#include "src/host/objects/backend.h"
#include "src/host/objects/store.h"
#include "src/host/world.h"

enum { ARENA_MAX = 32 << 20, NAP_MS = 20, WAIT_MS = 30000, OVERDUE_MS = 5000, WARN_EVERY_MS = 60000 };
static const uint32_t threads[] = { [RK_OBJECT_PUT] = 24, [RK_OBJECT_GET] = 32, [RK_OBJECT_DELETE] = 8,
	[RK_OBJECT_LIST] = 2 };

struct store {
	struct rk_objects head;
	struct host_world *world;
	struct host_backend *backend;
	struct host_pool *pool[rk_countof(threads)];
	struct rk_list jobs;
	int64_t warn_ms;
	int64_t upload_rate;      /* bytes per second; -1: unlimited */
	_Atomic int64_t paced_us; /* the uploads so far have used the rate until then */
};

struct job {
	struct host_transfer transfer;
	struct host_task task;
	struct rk_list link;
	struct event overdue;
	struct store *store;
	bool *ended; /* for host_store_wait, or NULL */
};

/* --- On a thread */

bool
host_transfer_fail(struct host_transfer *t, enum rk_object_cause cause, const char *fmt, ...)
{
	char text[RK_OBJECT_WHY]; /* an argument may be the former reason */
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	for (char *c = text; *c != '\0'; c++)
		if ((uint8_t)*c < ' ' || (uint8_t)*c > '~')
			*c = '?';
	strcpy(t->request->why, text);
	t->request->cause = cause;
	return false;
}

bool
host_transfer_alive(struct host_transfer *t)
{
	if (t->cancelled)
		return host_transfer_fail(t, RK_OBJECT_CANCELLED, "cancelled");
	return host_clock_ms() < t->deadline_ms || host_transfer_fail(t, RK_OBJECT_TIMEOUT, "the request timed out");
}

bool
host_transfer_sleep(struct host_transfer *t, int64_t ms)
{
	for (int64_t end = host_clock_ms() + ms; ms > 0 && !t->cancelled; ms = end - host_clock_ms())
		usleep((useconds_t)rk_min(ms, NAP_MS) * 1000);
	return host_transfer_alive(t);
}

bool
host_transfer_pace(struct host_transfer *t, uint32_t bytes)
{
	struct store *s = rk_of(t, struct job, transfer)->store;
	int64_t now = host_clock_ms(), turn_us = s->paced_us;

	while (s->upload_rate > 0 && !atomic_compare_exchange_weak(&s->paced_us, &turn_us,
	    rk_max(turn_us, (now - NAP_MS) * 1000) + (int64_t)bytes * 1000000 / s->upload_rate))
		continue;
	int64_t wait_ms = rk_max(turn_us / 1000 - now, 0);
	t->deadline_ms = rk_after(t->deadline_ms, wait_ms);
	return host_transfer_sleep(t, wait_ms);
}

bool
host_transfer_read(struct host_transfer *t, uint32_t pos, void *to, uint32_t len)
{
	struct rk_object_request *q = t->request;

	if (q->fill == NULL && q->file == NULL)
		memcpy(to, (const char *)q->data + pos, len);
	else if (q->fill != NULL ? !q->fill(q, pos, to, len) : rk_job_read(q->file, q->pos + pos, to, len) != RK_OK)
		return host_transfer_fail(t, RK_OBJECT_LOCAL, "the local file cannot be read");
	return true;
}

static void
run(void *arg)
{
	struct job *j = arg;

	if (j->transfer.request->cause != RK_OBJECT_OK || !host_transfer_alive(&j->transfer))
		return;
	host_run_in_background();
	j->store->backend->run(j->store->backend, &j->transfer);
}

/* --- In the loop */

static void
finish(void *arg, enum rk_err err)
{
	struct job *j = arg;
	struct rk_object_request *q = j->transfer.request;

	(void)err;
	event_del(&j->overdue);
	rk_list_del(&j->link);
	j->store->world->called = true;
	q->pending = NULL;
	if (!j->store->world->ending) {
		q->count = q->cause == RK_OBJECT_OK ? q->count : 0;
		q->more = q->more && q->count > 0;
		if (j->ended != NULL)
			*j->ended = true;
		if (q->done != NULL)
			q->done(q);
	}
	rk_arena_free(&j->transfer.arena);
	rk_mem_put(j);
}

/* A system call on a hung mount cannot be interrupted. */
static void
on_overdue(evutil_socket_t fd, short what, void *arg)
{
	struct store *s = arg;

	(void)fd;
	(void)what;
	if (host_clock_ms() < s->warn_ms)
		return;
	s->warn_ms = host_clock_ms() + WARN_EVERY_MS;
	rk_say(RK_WARN, "A request to the object store %s is blocked beyond its deadline. Check the mount or the network.",
	    s->head.name);
}

static void
start(struct rk_objects *objects, struct rk_object_request *q)
{
	struct store *s = rk_of(objects, struct store, head);
	struct host_pool **pool = &s->pool[q->verb];
	struct job *j = q->pending = rk_new(struct job);

	q->cause = RK_OBJECT_OK;
	q->why[0] = '\0';
	q->count = q->version = 0;
	q->more = q->confirmed = false;
	*j = (struct job){ .store = s, .task = { .fn = run, .done = finish, .arg = j },
		.transfer = { .request = q, .deadline_ms = rk_after(host_clock_ms(), q->timeout_ms),
		    .random = rk_chance(&s->world->env) } };
	rk_arena_init(&j->transfer.arena, ARENA_MAX);
	rk_list_add(&s->jobs, &j->link);
	evtimer_assign(&j->overdue, s->world->base, on_overdue, s);
	evtimer_add(&j->overdue, &(struct timeval){ .tv_sec = (rk_min(q->timeout_ms, INT32_MAX) + OVERDUE_MS) / 1000 });
	if (*pool == NULL && (*pool = host_pool_beside(&s->world->pool, "store", threads[q->verb])) == NULL)
		host_transfer_fail(&j->transfer, RK_OBJECT_LOCAL, "no thread can be started; check ulimit -u");
	if (strlen(q->key) > RK_OBJECT_KEY_MAX)
		host_transfer_fail(&j->transfer, RK_OBJECT_REJECTED, "the key is longer than %d bytes", RK_OBJECT_KEY_MAX);
	host_pool_give(*pool != NULL ? *pool : &s->world->pool, &j->task);
}

static void
cancel(struct rk_objects *objects, struct rk_object_request *q)
{
	struct job *j = q->pending;

	(void)objects;
	if (j != NULL) /* otherwise host_store_stop has dropped it */
		j->transfer.cancelled = true;
}

static bool
settings_valid(const struct conf *c)
{
	struct rk_arena a;
	struct conf_notes notes = { .arena = &a, .file = "" };

	rk_arena_init(&a, ARENA_MAX);
	conf_remote_check(c, &notes);
	for (uint32_t i = 0; i < notes.count; i++)
		if (notes.at[i].level >= RK_ERROR)
			rk_say(RK_ERROR, "%.*s", notes.at[i].text.len, notes.at[i].text.at);
	rk_arena_free(&a);
	if (conf_store(c) == CONF_NO_STORE)
		rk_say(RK_ERROR, "No object store is configured. Set rsm.config.storage.s3.bucket.name or rsm.config.storage.root.");
	return notes.errors == 0 && conf_store(c) != CONF_NO_STORE;
}

static struct host_backend *
open_backend(const struct conf *c)
{
	if (!settings_valid(c))
		return NULL;
	return conf_store(c) == CONF_S3_STORE ? host_s3_backend(c) : host_directory_backend(conf_rsm(c, "storage.root"));
}

bool
host_store_valid(const struct conf *c)
{
	struct host_backend *backend = open_backend(c);

	if (backend == NULL)
		return false;
	backend->close(backend);
	return true;
}

bool
host_store_open(struct host_world *w, const struct conf *c)
{
	struct host_backend *backend = open_backend(c);

	if (backend == NULL)
		return false;
	struct store *s = rk_new(struct store);
	*s = (struct store){ .head = { start, cancel, backend->name, backend->part_bytes }, .world = w, .backend = backend,
		.upload_rate = conf_rsm_number(c, "upload.rate.limit.bytes.per.second") };
	rk_list_init(&s->jobs);
	w->env.objects = &s->head;
	return true;
}

enum rk_object_cause
host_store_wait(struct host_world *w, struct rk_object_request *q)
{
	bool ended = false;

	q->timeout_ms = q->timeout_ms == 0 ? WAIT_MS : q->timeout_ms;
	w->env.objects->start(w->env.objects, q);
	((struct job *)q->pending)->ended = &ended;
	while (!ended)
		host_round(w, -1);
	return q->cause;
}

void
host_store_stop(struct host_world *w)
{
	if (w->env.objects != NULL)
		rk_list_each(&rk_of(w->env.objects, struct store, head)->jobs, m)
			rk_of(m, struct job, link)->transfer.cancelled = true;
	host_stop_workers(w);
}

void
host_store_close(struct host_world *w)
{
	host_store_stop(w);
	if (w->env.objects == NULL)
		return;
	struct store *s = rk_of(w->env.objects, struct store, head);
	s->backend->close(s->backend);
	rk_mem_put(s);
	w->env.objects = NULL;
}
