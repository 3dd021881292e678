/* fetcher.c - one connection to a source broker: which request comes next, and what a lost connection means. */
#include "base/mem.h"
#include "base/logging/rare.h"
#include "protocol/gen/describe_configs.h"
#include "src/mirror/inside.h"

/* A short first timeout finds a dead leader's successor soon. It doubles up to request.timeout.ms. */
enum { LINGER_MS = 10000, FIRST_TIMEOUT_MS = 10000, TIMEOUTS_MAX = 10 };
enum { CONFIGS_MS = 1000 }; /* until tombstones.c reads the configs again */

static struct mirror_partition *
any_partition(const struct mirror_fetcher *f)
{
	for (int i = 0; i < FETCHER_PHASES; i++)
		if (!rk_list_empty(&f->phase[i]))
			return rk_of(f->phase[i].next, struct mirror_partition, in_phase);
	rk_assert(f->count == 0);
	return NULL;
}

static void
fail_all(struct mirror_fetcher *f, const struct mirror_response *r)
{
	for (struct mirror_partition *p; (p = any_partition(f)) != NULL;) {
		if (r->err == RK_UNSUPPORTED_VERSION)
			mirror_fail(p, MIRROR_SOURCE_ERROR, "The source broker at %s is too old. A source needs Kafka 2.1 or later.",
			    r->address);
		else if (r->rejected)
			mirror_fail(p, MIRROR_UNAUTHORIZED, "Authentication with the source broker at %s failed (%s). Check the "
			    "mirror's security settings.", r->address, r->why);
		else
			mirror_fail(p, MIRROR_UNREACHABLE, "No valid response from the source broker at %s (%s). Check that it runs, "
			    "and that this cluster can reach its %s.", r->address, r->why,
			    f->broker == MIRROR_ANY_BROKER ? "address" : "advertised address");
	}
	mirror_session_reset(f);
	mirror_pace_reset(f);
}

static void
send_request(struct mirror_fetcher *f, enum mirror_phase step, int64_t now_ms)
{
	const struct mirror_transport *t = &f->mirror->set->transport;
	int64_t timeout_ms = rk_min((int64_t)FIRST_TIMEOUT_MS << f->timeouts, f->mirror->conf.request_timeout_ms);

	rk_arena_reset(&f->arena);
	if (step == PHASE_FETCH && now_ms >= f->configs_due_ms) {
		struct mirror_request configs = mirror_tombstones_request(f);
		configs.timeout_ms = timeout_ms;
		f->busy = f->requests_configs = configs.body != NULL && t->request(f->connection, &configs);
		if (f->busy)
			return;
	}
	struct mirror_request r = step == PHASE_FETCH ? mirror_session_request(f, now_ms) : mirror_align_request(f, step);
	r.timeout_ms += timeout_ms;
	f->step = step;
	f->sent_ms = f->used_ms = now_ms;
	f->busy = r.body != NULL && t->request(f->connection, &r);
	if (!f->busy)
		fail_all(f, &(struct mirror_response){ .address = "an unknown address",
		    .why = r.body == NULL ? "no memory for the request" : "the source's metadata does not list it" });
}

static void
request_markers(struct mirror_fetcher *f)
{
	rk_arena_reset(&f->arena);
	struct mirror_request r = mirror_hanging_request(f);
	r.timeout_ms = FIRST_TIMEOUT_MS;
	f->lacks_markers = false;
	f->busy = f->requests_markers = r.body != NULL && f->mirror->set->transport.request(f->connection, &r);
}

/* The steps take turns, so that neither new partitions nor busy ones starve the others. */
static void
advance(struct mirror_fetcher *f, int64_t now_ms)
{
	if (!f->busy && f->lacks_markers)
		request_markers(f);
	for (int i = 1; !f->busy && i <= PHASE_FETCH + 1; i++) {
		enum mirror_phase step = (f->step + i) % (PHASE_FETCH + 1);
		if (rk_list_empty(&f->phase[step]))
			continue;
		rk_assert(step != PHASE_ASKED);
		int64_t due_ms = step == PHASE_FETCH ? mirror_fetch_due_ms(f, now_ms) : now_ms;
		if (due_ms > now_ms)
			rk_timer_set(f->mirror->set->timers, &f->timer, due_ms);
		else
			send_request(f, step, now_ms);
	}
}

static void
on_timer(struct rk_timer *timer, int64_t now_ms)
{
	struct mirror_fetcher *f = rk_of(timer, struct mirror_fetcher, timer);

	if (core_stopping(f->mirror->set->core))
		return;
	if (f->count > 0)
		advance(f, now_ms);
	else if (f->busy || now_ms >= f->used_ms + LINGER_MS)
		mirror_fetcher_free(f);
	else
		rk_timer_set(f->mirror->set->timers, timer, f->used_ms + LINGER_MS);
}

void
mirror_fetcher_wake(struct mirror_fetcher *f)
{
	rk_timer_set(f->mirror->set->timers, &f->timer, rk_now(f->mirror->set->env));
}

/* --- responses */

static void
finish(struct mirror_fetcher *f)
{
	f->used_ms = rk_now(f->mirror->set->env);
	if (f->response != NULL) {
		f->responded_ms = f->used_ms;
		mirror_pace_progress(f, f->used_ms);
	}
	f->response = NULL;
	f->busy = false;
	advance(f, f->used_ms);
}

static void yield(struct mirror_set *);

static void
after_yield(void *set, enum rk_err err)
{
	struct mirror_set *s = set;

	(void)err;
	s->yielding = false;
	if (core_stopping(s->core))
		return;
	rk_list_each(&s->mirrors, m)
		rk_list_each(&rk_of(m, struct mirror, link)->fetchers, i) {
			struct mirror_fetcher *f = rk_of(i, struct mirror_fetcher, link);
			if (f->response == NULL)
				continue;
			if (mirror_copy_slice(f)) {
				yield(s);
				continue;
			}
			s->transport.release(f->connection);
			finish(f);
		}
}

static void
no_work(void *arg)
{
	(void)arg;
}

/* Lets the event loop serve clients between two slices. */
static void
yield(struct mirror_set *s)
{
	if (!s->yielding)
		rk_work(s->env, 0, no_work, after_yield, s);
	s->yielding = true;
}

/* Another process may be behind a new connection, so nothing that was learned on the old one counts. */
static void
on_new_connection(struct mirror_fetcher *f)
{
	for (int i = PHASE_FIND_START; i < FETCHER_PHASES; i++)
		while (!rk_list_empty(&f->phase[i]) && !(i == PHASE_ASKED && f->step == PHASE_LOCATE))
			mirror_retry(rk_of(f->phase[i].next, struct mirror_partition, in_phase));
	mirror_session_reset(f);
}

static void
use_own_configs(struct mirror_partition *p)
{
	struct mirror *m = p->mirror;

	p->tombstones = TOMBSTONES_DENIED;
	rk_say_limited(&m->lines[MIRROR_UNAUTHORIZED], rk_now(m->set->env), RK_WARN, "Mirror %s: the source has compacted "
	    "records of %s-%d before they were copied, and denies DescribeConfigs. Missed tombstones are detected only if "
	    "the topic is compacted here, with a delete.retention.ms no higher than at the source.", m->name,
	    p->at->topic->name.at, p->at->index);
}

static void
take_configs(struct mirror_partition *p, const struct kp_describe_configs_res_results *from)
{
	bool denied = rk_err_of_wire(from->error_code) == RK_TOPIC_AUTHORIZATION_FAILED;

	if (denied && !p->mirror->conf.sync_topic_configs_enabled) /* the operator manages them */
		use_own_configs(p);
	else if (denied)
		mirror_fail(p, MIRROR_UNAUTHORIZED, "The source has compacted records before they were copied, and only its configs "
		    "show whether tombstones may be lost. Grant the mirror's user DescribeConfigs on the topic %s there, or "
		    "continue with --recover --accept-loss.", mirror_source_name(p).at);
	else if (from->error_code != 0)
		mirror_fail_source(p, from->error_code);
	else
		mirror_tombstones_take(p, from);
}

static void
on_configs(struct mirror_fetcher *f, const struct kp_describe_configs_res *res)
{
	f->configs_due_ms = rk_now(f->mirror->set->env) + CONFIGS_MS;
	for (int32_t i = 0; i < res->results.len; i++) {
		const struct core_topic *t = mirror_local_topic(f->mirror, res->results.at[i].resource_name);
		for (uint32_t k = 0; t != NULL && k < t->partitions; k++) {
			struct mirror_partition *p = t->partition[k] == NULL ? NULL : t->partition[k]->mirror;
			if (p != NULL && p->fetcher == f && p->tombstones == TOMBSTONES_WANTED)
				take_configs(p, &res->results.at[i]);
		}
	}
}

bool
mirror_on_response(struct mirror_fetcher *f, const struct mirror_response *r)
{
	struct mirror_set *s = f->mirror->set;
	int64_t now_ms = rk_now(s->env);

	rk_assert(f->busy && f->response == NULL);
	if (core_stopping(s->core))
		return false;
	if (f->on_response != NULL) {
		f->on_response(f, r);
		return false;
	}
	if (f->requests_markers) { /* only the markers count, and the source may lack the API */
		f->requests_markers = false;
		finish(f);
		return false;
	}
	bool has_configs = f->requests_configs;
	f->requests_configs = false;
	if (r->body == NULL) {
		RK_RARE("mirror: a request to the source fails");
		f->timeouts = (uint8_t)rk_min(f->timeouts + (r->err == RK_REQUEST_TIMED_OUT), TIMEOUTS_MAX);
		fail_all(f, r);
		finish(f);
		return false;
	}
	if (has_configs) { /* the next response shows whether the connection is new */
		on_configs(f, r->body);
		finish(f);
		return false;
	}
	bool same_connection = r->connection == f->connection_number;
	if (!same_connection)
		on_new_connection(f);
	f->connection_number = r->connection;
	f->round_trip_ms = rk_min(f->round_trip_ms, now_ms - f->sent_ms);
	if (f->step != PHASE_FETCH) {
		mirror_align_response(f, r->body);
	} else if (same_connection) {
		f->timeouts = now_ms - f->sent_ms < FIRST_TIMEOUT_MS / 2 ? 0 : f->timeouts;
		mirror_pace_response(f, r->body, now_ms);
		f->response = mirror_session_response(f, r->body) ? r->body : NULL;
		f->response_by_id = r->version >= MIRROR_FETCH_BY_ID;
		f->response_has_records = false;
		f->topic = f->part = f->pos = 0;
	}
	if (f->response != NULL && mirror_copy_slice(f)) {
		yield(s);
		return true;
	}
	finish(f);
	return false;
}

/* --- life cycle */

struct mirror_fetcher *
mirror_fetcher_for(const struct mirror_partition *p, int32_t broker)
{
	struct mirror *m = p->mirror;
	bool any = broker == MIRROR_ANY_BROKER, by_id = !any && !rk_uuid_zero(p->source_id);
	uint32_t lane = any ? 0 : (uint32_t)(rk_hash(&p->at->topic->id, sizeof(struct rk_uuid), (uint64_t)p->at->index)
	    % m->lanes);
	struct mirror_fetcher *f;

	rk_list_each(&m->fetchers, i) {
		f = rk_of(i, struct mirror_fetcher, link);
		if (f->broker == broker && f->lane == lane && f->by_id == by_id)
			return f;
	}
	if (!any && m->set->fetchers >= MIRROR_FETCHERS_MAX)
		return NULL;
	f = rk_new(struct mirror_fetcher);
	*f = (struct mirror_fetcher){ .mirror = m, .broker = broker, .lane = lane, .by_id = by_id,
		.configs_due_ms = INT64_MAX, .timer = { .at_ms = INT64_MAX, .fire = on_timer } };
	for (int i = 0; i < FETCHER_PHASES; i++)
		rk_list_init(&f->phase[i]);
	rk_list_init(&f->changed);
	rk_arena_init(&f->arena, MIRROR_ARENA_MAX);
	mirror_pace_reset(f);
	f->connection = m->set->transport.connection_new(m->set->transport.arg, m->source, broker, f);
	rk_list_add(&m->fetchers, &f->link);
	m->set->fetchers++;
	return f;
}

void
mirror_fetcher_free(struct mirror_fetcher *f)
{
	struct mirror_set *s = f->mirror->set;

	for (struct mirror_partition *p; (p = any_partition(f)) != NULL;)
		mirror_retry(p);
	mirror_session_reset(f);
	s->transport.connection_free(f->connection);
	rk_timer_stop(s->timers, &f->timer);
	rk_arena_free(&f->arena);
	rk_list_del(&f->link);
	s->fetchers--;
	rk_mem_put(f);
}
