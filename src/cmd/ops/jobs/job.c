/* job.c - see job.h. */
#include "src/cmd/ops/jobs/job.h"
#include "base/formats/escape.h"
#include "src/cmd/bootstrap.h"

enum {
	PAUSE_MS = 500,
	SILENT_MS = 3000, /* an idle node fetches twice in a second */
	QUIET_MS = 4000,  /* a shorter wait is not mentioned */
	REPEAT_MS = 30000,
	OPEN_MS = 15000, /* for an election that is in progress when the job begins */
};

#define TEXT(j, ...) rk_arena_print(&(j)->s.c.arena, __VA_ARGS__).at

/* --- messages */

void
cmd_job_say(const char *fmt, ...)
{
	char line[2000];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line, sizeof line, fmt, ap);
	va_end(ap);
	rk_mask_unprintable(line);
	puts(line);
	fflush(stdout);
}

enum cmd_step
cmd_job_wait(struct cmd_job *j, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(j->reason, sizeof j->reason, fmt, ap);
	va_end(ap);
	j->reason_format = fmt;
	return CMD_STEP_WAIT;
}

enum cmd_step
cmd_job_fail(struct cmd_job *j, const char *fmt, ...)
{
	char line[2000];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line, sizeof line, fmt, ap);
	va_end(ap);
	rk_mask_unprintable(line);
	fflush(stdout);
	cmd_fail(&j->a, "%s", line);
	return CMD_STEP_FAILED;
}

enum cmd_step
cmd_job_retry(struct cmd_job *j, const char *doing)
{
	enum rk_err err = j->s.c.err;

	if (rk_err_retriable(err) || err == RK_DUPLICATE_VOTER || err == RK_VOTER_NOT_FOUND)
		return cmd_job_wait(j, "cannot %s yet: %s", doing, j->s.c.why);
	return cmd_job_fail(j, "cannot %s: %s", doing, j->s.c.why);
}

const char *
cmd_job_name(struct cmd_job *j, const struct cmd_peer *m)
{
	return m->host.len > 0 ? TEXT(j, "node %d (%.*s)", m->id, m->host.len, m->host.at) : TEXT(j, "node %d", m->id);
}

/* --- the members */

const struct cmd_peer *
cmd_job_member(const struct cmd_job *j, int32_t id)
{
	for (uint32_t i = 0; i < j->members; i++)
		if (j->member[i].id == id)
			return &j->member[i];
	return NULL;
}

static struct cmd_peer *
add_member(struct cmd_job *j, int32_t id)
{
	const struct cmd_peer *known = cmd_job_member(j, id);
	const struct cmd_fetcher none = {.fetched_ms = -1, .caught_up_ms = -1};

	if (known != NULL)
		return &j->member[known - j->member];
	j->member[j->members] =
	    (struct cmd_peer){.id = id, .host = RK_STR_NULL, .rack = RK_STR_NULL, .voter = none, .observer = none};
	return &j->member[j->members++];
}

static int64_t
current_since_ms(const struct cmd_job *j)
{
	return rk_max(j->since_ms, j->clock_ms - CMD_BEHIND_MS);
}

bool
cmd_job_is_current(const struct cmd_job *j, const struct cmd_fetcher *f)
{
	return f->caught_up_ms >= current_since_ms(j);
}

bool
cmd_job_is_silent(const struct cmd_job *j, const struct cmd_fetcher *f)
{
	return j->clock_ms - (f->fetched_ms >= 0 ? f->fetched_ms : j->since_ms) >= SILENT_MS;
}

#define FETCHER(r) \
	((struct cmd_fetcher){(r).replica_directory_id, (r).last_fetch_timestamp, (r).last_caught_up_timestamp})

static void
add_fetchers(struct cmd_job *j)
{
	const cmd_quorum *q = j->quorum;

	for (int32_t i = 0; i < q->current_voters.len; i++) {
		struct cmd_peer *m = add_member(j, q->current_voters.at[i].replica_id);
		m->is_voter = m->is_controller = true;
		m->voter = FETCHER(q->current_voters.at[i]);
	}
	for (int32_t i = 0; i < q->observers.len; i++) {
		struct cmd_fetcher f = FETCHER(q->observers.at[i]);
		if (q->observers.at[i].replica_id < 0 || f.fetched_ms < j->clock_ms - CMD_BEHIND_MS)
			continue;
		struct cmd_peer *m = add_member(j, q->observers.at[i].replica_id);
		if (f.fetched_ms > m->observer.fetched_ms)
			m->observer = f;
	}
}

/* The listeners of voters and of registrations are two types with the same fields. */
#define SET_LISTENERS(j, m, from)                                                                         \
	do {                                                                                              \
		(m)->listeners = (from).len;                                                              \
		(m)->listener = rk_arena_get(&(j)->s.c.arena, (size_t)(from).len, sizeof *(m)->listener); \
		for (int32_t k = 0; k < (from).len; k++)                                                  \
			(m)->listener[k] = (struct kp_add_raft_voter_req_listeners){                      \
			    (from).at[k].name, (from).at[k].host, (from).at[k].port};                     \
	} while (0)

/* A registration is newer than the voter's address, if another process has taken the ID. */
static void
add_registrations(struct cmd_job *j, const struct kp_describe_quorum_res *res)
{
	for (int32_t i = 0; i < res->nodes.len; i++) {
		struct cmd_peer *m = add_member(j, res->nodes.at[i].node_id);
		if (res->nodes.at[i].listeners.len > 0)
			SET_LISTENERS(j, m, res->nodes.at[i].listeners);
	}
	for (int32_t i = 0; i < res->registrations.len; i++) {
		const struct kp_describe_quorum_res_registrations *r = &res->registrations.at[i];
		struct cmd_peer *m = add_member(j, r->node_id);
		m->is_controller |= r->is_controller;
		if (r->is_controller == (m->broker == NULL))
			m->incarnation = r->incarnation_id;
		if (r->listeners.len > 0)
			SET_LISTENERS(j, m, r->listeners);
	}
}

/* The brokers come first among the members, in the order of the survey. */
static struct cmd_peer *
broker_of(struct cmd_job *j, int32_t id)
{
	const struct cmd_site *b = cmd_survey_site(&j->s, id);

	return b == NULL ? NULL : &j->member[b - j->s.site];
}

static void
count_replicas(struct cmd_job *j, const struct cmd_log *l)
{
	const struct cmd_part *p = l->part;
	int32_t running = 0;

	for (int32_t i = 0; i < p->isr.len; i++)
		running += broker_of(j, p->isr.at[i]) != NULL && broker_of(j, p->isr.at[i])->is_up;
	for (int32_t i = 0; i < p->replicas.len; i++) {
		struct cmd_peer *m = broker_of(j, p->replicas.at[i]);
		bool in_sync = cmd_ids_has(p->isr, m->id);
		m->replicas++;
		m->lagging += !in_sync && !cmd_ids_has(p->adding, m->id) && !cmd_ids_has(p->removing, m->id);
		if (running == (in_sync && m->is_up) && m->sole++ == 0)
			m->first_sole = l;
	}
}

static void
find_members(struct cmd_job *j, const struct kp_describe_quorum_res *res)
{
	int64_t most = j->s.sites + rk_max(j->quorum->current_voters.len, 0) + rk_max(j->quorum->observers.len, 0)
	    + rk_max(res->nodes.len, 0) + rk_max(res->registrations.len, 0);

	j->member = rk_arena_get(&j->s.c.arena, (size_t)most, sizeof *j->member);
	for (const struct cmd_site *b = j->s.site; b < j->s.site + j->s.sites; b++) {
		struct cmd_peer *m = add_member(j, b->id);
		m->broker = b;
		m->host = b->host;
		m->rack = b->rack;
	}
	add_fetchers(j);
	add_registrations(j, res);
	for (struct cmd_peer *m = j->member; m < j->member + j->members; m++) {
		m->is_up = m->broker != NULL ? !m->broker->fenced && m->broker->why == NULL
		    : cmd_job_is_current(j, &m->voter) || cmd_job_is_current(j, &m->observer);
		if (m->host.len <= 0 && m->listeners > 0)
			m->host = m->listener[0].host;
	}
	for (uint32_t i = 0; i < j->s.logs; i++)
		count_replicas(j, &j->s.log[i]);
}

struct cmd_stop
cmd_job_judge_stop(struct cmd_job *j, struct cmd_ids ids)
{
	struct cmd_node *node = rk_arena_get(&j->s.c.arena, j->s.sites, sizeof *node);
	struct cmd_stop stop = {.view = &j->s.view, .node = node, .nodes = j->s.sites, .quorum = j->quorum,
	    .caught_up_ms = current_since_ms(j), .ids = ids};

	for (uint32_t i = 0; i < j->s.sites; i++)
		node[i] = (struct cmd_node){j->member[i].id, j->member[i].rack, !j->member[i].is_up};
	cmd_stop_judge(&stop);
	return stop;
}

/* --- snapshots */

static void
set_addresses(struct cmd_job *j, const char *list)
{
	char *copy = rk_mem_str(list, strlen(list));

	rk_mem_put(j->addresses);
	j->a.value[j->a.count - 1].text = j->addresses = copy;
}

/* The given addresses may all belong to nodes that the job stops. */
static void
learn_addresses(struct cmd_job *j)
{
	const char *list = "";

	for (int busy = 0; busy < 2; busy++)
		for (const struct cmd_peer *m = j->member; m < j->member + j->s.sites; m++)
			if (m->broker->host.len > 0 && busy == (!m->is_up || cmd_ids_has(j->avoided, m->id)))
				list = TEXT(j, "%s%s%s", list, *list == '\0' ? "" : ",",
				    cmd_triage_address(&j->s.c.arena, m->broker->host, m->broker->port));
	if (*list != '\0')
		set_addresses(j, list);
}

void
cmd_job_avoid(struct cmd_job *j, struct cmd_ids ids)
{
	j->avoided = cmd_ids_without(&j->arena, ids, (struct cmd_ids){0}); /* a copy */
	learn_addresses(j);
}

/* A broker that accepts connections but has no current metadata must not be asked forever. */
static void
rotate_addresses(struct cmd_job *j)
{
	const char *comma = strchr(j->addresses, ',');

	j->via = -1;
	if (comma != NULL)
		set_addresses(j, TEXT(j, "%s,%.*s", comma + 1, (int)(comma - j->addresses), j->addresses));
}

static void
read_clock(struct cmd_job *j)
{
	j->clock_ms = cmd_quorum_clock(j->quorum);
	j->clock_read_ms = cmd_now_ms();
	if (j->epoch != j->quorum->leader_epoch || j->since_ms > j->clock_ms)
		j->since_ms = j->clock_ms;
	j->epoch = j->quorum->leader_epoch;
}

/* False: the client tells. */
static bool
take_snapshot(struct cmd_job *j)
{
	const struct cmd_peer *via = cmd_job_member(j, j->via);
	struct cmd_client *c = &j->s.c;
	char only[400] = "";

	if (via != NULL)
		snprintf(only, sizeof only, "%s", cmd_triage_address(&c->arena, via->broker->host, via->broker->port));
	cmd_survey_free(&j->s);
	j->members = 0;
	j->a.value[j->a.count - 1].text = via != NULL ? only : j->addresses;
	bool good = cmd_survey_take_without_offsets(&j->s, &j->a);
	j->a.value[j->a.count - 1].text = j->s.addresses = j->addresses;
	if (!good)
		return false;
	if (j->cluster_id.len > 0 && !rk_str_eq(j->cluster_id, c->cluster_id))
		return cmd_client_fail(c, RK_BROKER_NOT_AVAILABLE, "a broker's address now leads to another cluster");
	struct kp_describe_quorum_res *res = rk_arena_get(&c->arena, 1, sizeof *res);
	if (j->s.no_moves != NULL && j->s.no_sizes == NULL)
		return cmd_client_fail(c, RK_NOT_CONTROLLER, "the active controller does not respond (%s)", j->s.no_moves);
	if (!cmd_view_configs(&j->s.view, c) || !cmd_view_registrations(c, res))
		return false;
	if (!cmd_view_is_complete(c, &j->s.view, &j->s.places))
		return cmd_client_fail(c, rk_err_retriable(c->err) && c->silent ? c->err : RK_TOPIC_AUTHORIZATION_FAILED,
		    "this command needs " CMD_SEES_ALL);
	j->quorum = res->topics.at[0].partitions.at;
	read_clock(j);
	find_members(j, res);
	learn_addresses(j);
	return true;
}

/* --- the loop */

bool
cmd_job_pause(struct cmd_job *j, int64_t ms)
{
	if (j->tick != NULL)
		j->tick(j);
	if (cmd_watch_sleep(&j->watch, ms))
		return true;
	cmd_job_fail(j, "interrupted. Run the same command again to continue");
	return false;
}

/* A broker that restarts can fail a connection in many ways, so only a lack of permissions ends a job. */
static enum cmd_step
snapshot_failed(struct cmd_job *j)
{
	enum rk_err err = j->s.c.err;

	rotate_addresses(j);
	if (err == RK_CLUSTER_AUTHORIZATION_FAILED || err == RK_TOPIC_AUTHORIZATION_FAILED)
		return cmd_job_fail(j, "%s", j->s.c.why);
	return cmd_job_wait(j, "cannot read the state of the cluster: %s", j->s.c.why);
}

bool
cmd_job_run(struct cmd_job *j, cmd_job_step *step, int32_t id)
{
	int64_t began_ms = cmd_now_ms(), said_ms = 0;
	const char *said = NULL, *previous = NULL; /* reasons */

	j->epoch = j->via = -1;
	for (;;) {
		int64_t start_ms = cmd_now_ms();
		enum cmd_step result = take_snapshot(j) ? step(j, id) : snapshot_failed(j);
		int64_t now_ms = cmd_now_ms();
		if (result != CMD_STEP_WAIT)
			return result == CMD_STEP_DONE;
		if (now_ms - began_ms >= j->timeout_ms) {
			cmd_job_fail(j, "gave up after %" PRId64 " s: %s. Find the cause with rookery cluster doctor %s, then run "
			    "the same command again to continue", (now_ms - began_ms) / 1000, j->reason, j->options);
			return false;
		}
		bool lasts = previous == j->reason_format && now_ms - began_ms >= QUIET_MS;
		previous = j->reason_format;
		if (lasts && (said != j->reason_format || now_ms - said_ms >= REPEAT_MS)) {
			cmd_job_say("Waiting: %s.", j->reason);
			said = j->reason_format;
			said_ms = now_ms;
		}
		/* The snapshot of a large cluster is work for its brokers. */
		if (!cmd_job_pause(j, rk_min(rk_max(PAUSE_MS, now_ms - start_ms), QUIET_MS)))
			return false;
	}
}

enum cmd_step
cmd_job_node_is_back(struct cmd_job *j, int32_t id)
{
	const struct cmd_peer *m = cmd_job_member(j, id);
	bool own_view = j->via == id;

	j->via = -1;
	if (m != NULL && m->broker != NULL && m->broker->why != NULL)
		return cmd_job_wait(j, "broker %d does not respond: %s", id, m->broker->cause);
	if (m == NULL || !m->is_up)
		return cmd_job_wait(j, "node %d is not running, or has not caught up with the metadata", id);
	if (m->lagging > 0)
		return cmd_job_wait(j, "%u of the %u replicas of broker %d are not in sync", m->lagging, m->replicas, id);
	if (m->is_voter && !cmd_job_is_current(j, &m->voter))
		return cmd_job_wait(j, "voter %d has not caught up with the metadata log", id);
	if (m->broker == NULL || own_view)
		return CMD_STEP_DONE;
	j->via = id;
	return cmd_job_wait(j, "broker %d has not confirmed that its replicas are in sync", id);
}

enum cmd_step
cmd_job_elects_preferred(struct cmd_job *j, int32_t unused)
{
	struct cmd_elected *elected;
	uint32_t count;

	(void)unused;
	if (!cmd_admin_elect(&j->s.c, 0, NULL, -1, &elected, &count))
		cmd_job_say("The preferred leaders were not elected: %s", j->s.c.why);
	return CMD_STEP_DONE;
}

enum cmd_step
cmd_job_voters_are_known(struct cmd_job *j, int32_t unused)
{
	(void)unused;
	for (const struct cmd_peer *m = j->member; m < j->member + j->members; m++) {
		const struct cmd_fetcher *f = m->is_voter ? &m->voter : &m->observer;
		bool expected = m->is_voter || (m->broker == NULL && f->fetched_ms >= 0);
		if (expected && !cmd_job_is_current(j, f) && j->clock_ms - j->since_ms < SILENT_MS)
			return cmd_job_wait(j, "node %d has not fetched the metadata log", m->id);
	}
	return CMD_STEP_DONE;
}

bool
cmd_job_open(struct cmd_job *j, const struct cmd_args *a, int64_t timeout_s)
{
	struct cmd_client c;

	j->a = *a;
	rk_arena_init(&j->arena, SIZE_MAX);
	j->options = rk_arena_print(&j->arena, "%s", cmd_bootstrap_options(a)).at;
	/* The last value of an option counts. */
	j->a.value = rk_arena_get(&j->arena, ++j->a.count, sizeof *a->value);
	memcpy(j->a.value, a->value, a->count * sizeof *a->value);
	for (uint32_t i = 0; i < a->count; i++)
		if (strcmp(a->value[i].opt->name, "bootstrap-server") == 0)
			j->a.value[a->count].opt = a->value[i].opt;
	set_addresses(j, cmd_text(a, "bootstrap-server"));
	if (!cmd_client_start(&c, a)) /* a wrong address or password is not worth a wait */
		return false;
	cmd_client_close(&c);
	j->timeout_ms = OPEN_MS;
	if (!cmd_job_run(j, cmd_job_voters_are_known, -1))
		return false;
	j->timeout_ms = cmd_number(a, "timeout", timeout_s) * 1000;
	j->cluster_id = rk_arena_str(&j->arena, j->s.c.cluster_id);
	return true;
}

void
cmd_job_close(struct cmd_job *j)
{
	cmd_watch_end(&j->watch);
	cmd_survey_free(&j->s);
	rk_mem_put(j->addresses);
	rk_arena_free(&j->arena);
}
