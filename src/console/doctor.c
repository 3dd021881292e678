/* doctor.c - the "doctor" query: runs `rookery cluster doctor --json` as a subprocess, and returns its output.
 *
 * The query never waits. It starts a run if the last one is too old, and returns the state of the newest run, which the
 * script polls. All authorized users share a run. Users who may not see transactions share a second one without that
 * check, and only one of the two runs at a time. */
#include "src/console/inside.h"

enum {
	CACHE_MS = 30000,       /* the age at which a result is replaced */
	REFRESH_MS = 5000,      /* the least time between the starts of runs that are requested */
	BACKGROUND_FACTOR = 10, /* a query that no user has asked for waits so many times as long as the last run took */
	TIME_MAX_MS = 60000, MEMORY_MAX = 512 << 20, OUTPUT_MAX = 512 << 10,
};
#define SAMPLE_SECONDS "5"

static bool
is_running(const struct page_doctor *d)
{
	for (uint32_t i = 0; i < rk_countof(d->run); i++)
		if (d->run[i] != NULL && !d->ops->state(d->run[i]).ended)
			return true;
	return false;
}

/* False: the node knows no address to connect to. */
static bool
start(struct page_call *c, bool transactions)
{
	struct page_doctor *d = &c->page->doctor;
	struct node_doctor_connection to;

	if (!node_doctor_connection(c->page->node, &c->arena, &to))
		return false;
	const char *argv[11] = { "rookery", "cluster", "doctor", "--json", "--sample", SAMPLE_SECONDS,
		to.controllers ? "--bootstrap-controller" : "--bootstrap-server", to.addresses };
	int argc = 8;

	if (to.properties.len > 0)
		argv[argc++] = "--command-config=" PAGE_SUBPROCESS_INPUT;
	if (!transactions)
		argv[argc++] = "--skip=transactions";
	if (d->run[transactions] != NULL)
		d->ops->release(d->run[transactions]);
	d->run[transactions] = d->ops->start(&(struct page_command){ .argv = argv, .input = to.properties,
	    .time_max_ms = TIME_MAX_MS, .memory_max_bytes = MEMORY_MAX, .output_max_bytes = OUTPUT_MAX });
	return true;
}

/* The output goes as base64, so that neither invalid UTF-8 nor a run that was killed can break the response. */
static void
print_run(struct rk_json_writer *w, struct page_subprocess_state s)
{
	rk_json_add_text(w, "state", s.ended ? "ended" : "running");
	rk_json_add_base64(w, "stdout", s.out);
	rk_json_add_base64(w, "stderr", s.err);
	rk_json_add_int(w, "began_ago_ms", s.began_ago_ms);
	if (s.ended)
		rk_json_add_int(w, "age_ms", s.ended_ago_ms);
	if (s.failure != NULL)
		rk_json_add_text(w, "failure", s.failure);
	else if (s.ended)
		rk_json_add_int(w, "exit_status", s.exit_status);
}

static bool
is_set(const struct rk_json *query, const char *name)
{
	const struct rk_json *member = rk_json_get(query, name);

	return member != NULL && member->kind == RK_JSON_TRUE;
}

static bool
is_outdated(struct page_subprocess_state s, const struct rk_json *query)
{
	int64_t pause_ms = is_set(query, "background") ? BACKGROUND_FACTOR * (s.began_ago_ms - s.ended_ago_ms) : 0;

	return s.ended
	    && (is_set(query, "refresh") ? s.began_ago_ms >= REFRESH_MS : s.ended_ago_ms >= rk_max(pause_ms, CACHE_MS));
}

void
page_doctor_query(struct page_call *c, const struct page_question *q, const struct access_who *who,
    const struct rk_json *j)
{
	struct page_doctor *d = &c->page->doctor;
	bool transactions = false;
	const char *denial = node_doctor_authorize(c->page->node, who, &c->arena, &transactions);

	if (denial != NULL) {
		page_refuse(c, 403, "The doctor's findings are not available: %s.", denial);
		return;
	}
	d->ops = q->subprocess;
	bool due = d->run[transactions] == NULL || is_outdated(d->ops->state(d->run[transactions]), j);
	bool queued = due && is_running(d);
	if (due && !queued && !start(c, transactions)) {
		page_refuse(c, 503, "Cannot run the doctor: this node knows the address of no broker or controller.");
		return;
	}
	rk_json_add_bool(page_object(c), "transactions", transactions);
	if (queued)
		rk_json_add_text(&c->writer, "state", "queued");
	else
		print_run(&c->writer, d->ops->state(d->run[transactions]));
	page_answer_object(c, 200);
}

void
page_doctor_close(struct page *p)
{
	for (uint32_t i = 0; i < rk_countof(p->doctor.run); i++)
		if (p->doctor.run[i] != NULL)
			p->doctor.ops->release(p->doctor.run[i]);
}
