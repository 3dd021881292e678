/* outcomes.c - see outcomes.h. Failures count once a second, as an attempt, so that a burst is no more than one. */
#include "src/core/outcomes.h"
#include "base/formats/escape.h"
#include "base/mem.h"
#include "base/sheet.h"
#include "src/core/inside.h"

enum { ATTEMPT_MS = 1000, QUIET_MS = 5000, PAUSE_MS = 15000, PAUSE_MAX_MS = 75000, FOLLOW_MS = 8000 };
enum { MANY_ATTEMPTS = 5, SHORT_MS = 10000, FEW_ATTEMPTS = 3, LONG_MS = 20000 };
enum { BUCKETS = 256, VICTIMS = 8, NAME_BYTES = 255, TEXT_BYTES = 2000, WORDS_BYTES = 64 << 10 };

struct series {
	struct rk_node node;
	struct rk_list link;
	struct core_outcome latest; /* as of the latest attempt; its strings are the arrays below */
	uint64_t tenant_hash;
	uint32_t share;
	int64_t first_ms, attempt_ms, last_ms;
	int64_t pause_ms; /* the longest recent time between two attempts */
	int64_t break_ms; /* the pause before this series, if another one preceded it */
	int64_t failures, attempts;
	bool persisted, succeeded;
	char name[NAME_BYTES + 1], principal[200], client_id[101], host[64], why[256];
};

struct core_outcomes {
	struct rk_map by_key;
	struct rk_list all;
	uint32_t used[BUCKETS];                             /* series, by share */
	int64_t follow_any_ms, follow_client_ms[BUCKETS]; /* until then a success may end a series */
};

uint64_t
core_outcome_hash(struct rk_str s, uint64_t seed)
{
	return rk_hash(s.len > 0 ? s.at : "", (size_t)rk_min(rk_max(s.len, 0), NAME_BYTES), seed + (uint64_t)rk_max(s.len, 0));
}

static bool
has_stopped(const struct series *s, int64_t now_ms)
{
	return s->succeeded || now_ms - s->last_ms > rk_max(QUIET_MS, 2 * s->pause_ms);
}

static bool
is_problem(const struct series *s, int64_t now_ms)
{
	return s->persisted && !s->latest.harmless && !has_stopped(s, now_ms);
}

/* --- the text */

static const struct core_problem *
explanation_of(const struct core *c, const struct core_outcome *o)
{
	if (o->resource < CORE_ON_TOPIC)
		return NULL;
	return core_problem_explaining(c, o->resource == CORE_ON_TOPIC ? CORE_WRITES_REJECTED
	    : o->resource == CORE_ON_GROUP ? CORE_JOIN_REJECTED : CORE_TRANSACTION_TIMEOUT, o->name, o->err);
}

/* Names are quoted, so that they cannot pose as another part of the sentence. */
static struct core_finding
finding_of(const struct core *c, const struct series *s, char text[TEXT_BYTES])
{
	static const char *const nouns[CORE_RESOURCES] = { "the cluster", "listener ", "topic ", "group ",
		"transactional ID " };
	const struct core_outcome *o = &s->latest;
	const struct core_problem *known = explanation_of(c, o);
	const char *why = known != NULL ? known->text : s->why;
	int64_t now_ms = rk_now(c->env);
	char partition[32] = "", times[64] = "once";
	struct rk_arena a;

	if (o->resource == CORE_ON_TOPIC && o->partition >= 0)
		snprintf(partition, sizeof partition, " in partition %d", o->partition);
	if (s->failures > 1)
		snprintf(times, sizeof times, "%" PRId64 " times in %" PRId64 " s", s->failures, (s->last_ms - s->first_ms) / 1000);
	rk_arena_init(&a, WORDS_BYTES);
	snprintf(text, TEXT_BYTES, "%s%s of %s %s %s%s %s with %s %s, most recently %" PRId64 " s ago%s%s%s%s%s%s%s",
	    o->api != NULL ? o->api : "Connections", o->api != NULL ? " requests" : "",
	    o->principal.len > 0 ? rk_shell_word(&a, o->principal) : "unauthenticated clients", o->api != NULL ? "for" : "to",
	    nouns[o->resource], o->resource == CORE_ON_CLUSTER ? "" : rk_shell_word(&a, o->name),
	    o->api != NULL ? "failed" : "were refused", o->code, times, (now_ms - s->last_ms) / 1000, partition,
	    o->host.len > 0 ? " from " : "", s->host, o->client_id.len > 0 ? " with client ID " : "",
	    o->client_id.len > 0 ? rk_shell_word(&a, o->client_id) : "", why[0] != '\0' ? ": " : "", why);
	rk_arena_free(&a);
	rk_mask_unprintable(text);
	return (struct core_finding){ .kind = known != NULL ? known->kind : o->kind, .resource = o->resource,
		.is_note = !is_problem(s, now_ms), .name = s->name, .principal = s->principal, .code = o->code, .place = s->host,
		.text = text, .tenant_hash = s->tenant_hash, .partition = -1, .value = known != NULL ? known->value : 0 };
}

static void
log_problem(struct core *c, const struct series *s)
{
	char text[TEXT_BYTES];
	struct core_finding f = finding_of(c, s, text);
	struct rk_say_limit *limit = rk_say_share(&c->problems.lines[s->latest.kind], (const char *)&s->share,
	    sizeof s->share);

	rk_log_limited(limit, rk_now(c->env), RK_LOGGER_BROKER, RK_WARN,
	    RK_FIELDS(rk_field_text("event", core_problem_name(f.kind)), rk_field_text("principal", f.principal),
	    rk_field_text("error", f.code)), "%s. Run rookery cluster doctor for the fix.", text);
}

/* --- the table */

static uint64_t
key_of(const struct core_outcome *o)
{
	const uint64_t parts[] = { o->kind, o->resource, o->transient, o->variant };

	return core_outcome_hash(o->name, core_outcome_hash(o->principal, rk_hash(parts, sizeof parts, 0)));
}

static struct series *
find(const struct core_outcomes *all, uint64_t key)
{
	struct rk_node *n = rk_map_first(&all->by_key, key);

	return n == NULL ? NULL : rk_of(n, struct series, node);
}

static void
drop(struct core_outcomes *all, struct series *s)
{
	rk_assert(all->used[s->share] > 0);
	all->used[s->share]--;
	rk_map_del(&all->by_key, &s->node);
	rk_list_del(&s->link);
	rk_mem_put(s);
}

/* A full table is divided evenly among the shares. A refused connection may claim any principal. */
static uint32_t
share_of(const struct core_outcome *o)
{
	if (o->tenant.len > 0)
		return core_outcome_hash(o->tenant, o->common) % BUCKETS;
	struct rk_str principal = o->api == NULL ? RK_STR_NULL : o->principal;
	return core_outcome_hash(principal, core_outcome_hash(rk_str_of(o->code), 0)) % BUCKETS;
}

/* A share never replaces a running series of its own. With more failing resources than entries, none would persist. */
static bool
make_room(struct core_outcomes *all, uint32_t share, int64_t now_ms)
{
	for (int i = 0; i < VICTIMS; i++) {
		struct series *s = rk_of(all->all.next, struct series, link);
		if ((has_stopped(s, now_ms) && now_ms - s->last_ms > PAUSE_MS) || all->used[s->share] > all->used[share] + 1) {
			drop(all, s);
			return true;
		}
		rk_list_del(&s->link);
		rk_list_add(&all->all, &s->link);
	}
	return false;
}

/* NULL: there is no room. */
static struct series *
add(struct core_outcomes *all, const struct core_outcome *o, uint64_t key, int64_t now_ms)
{
	uint32_t share = share_of(o);

	if (all->by_key.count == CORE_SERIES_MAX && !make_room(all, share, now_ms))
		return NULL;
	struct series *s = rk_new(struct series);
	s->share = share;
	all->used[share]++;
	rk_map_add(&all->by_key, &s->node, key);
	rk_list_add(&all->all, &s->link);
	return s;
}

void
core_outcomes_free(struct core *c)
{
	struct core_outcomes *all = c->problems.outcomes;

	if (all == NULL)
		return;
	while (!rk_list_empty(&all->all))
		drop(all, rk_of(all->all.next, struct series, link));
	rk_map_free(&all->by_key);
	rk_mem_put(all);
	c->problems.outcomes = NULL;
}

/* --- recording */

/* A zero byte would end the text early, and a name would then match the ACLs of another. */
static struct rk_str
keep(char *to, size_t size, struct rk_str text)
{
	int32_t len = (int32_t)rk_min(rk_max(text.len, 0), (int64_t)size - 1);

	for (int32_t i = 0; i < len; i++)
		to[i] = text.at[i] == '\0' ? '?' : text.at[i];
	to[len] = '\0';
	return (struct rk_str){ to, len };
}

static void
remember(struct series *s, const struct core_outcome *o)
{
	struct rk_str why = o->why;

	why.len -= why.len > 0 && why.at[why.len - 1] == '.';
	s->latest = *o;
	s->latest.name = keep(s->name, sizeof s->name, o->name);
	s->latest.principal = keep(s->principal, sizeof s->principal, o->principal);
	s->latest.client_id = keep(s->client_id, sizeof s->client_id, o->client_id);
	s->latest.host = keep(s->host, sizeof s->host, o->host);
	s->latest.why = keep(s->why, sizeof s->why, why);
	s->latest.tenant = RK_STR_NULL;
	s->tenant_hash = core_outcome_hash(o->tenant, 0);
	rk_mask_unprintable(s->principal);
	rk_mask_unprintable(s->host);
}

static bool
follows(const struct series *s, const struct core_outcome *o)
{
	return s->latest.client == o->client && s->latest.place == o->place
	    && (o->connection == 0 || s->latest.connection == 0 || s->latest.connection == o->connection);
}

/* A long pause continues a series only if there was a similar one before, as with a client that restarts in a loop. */
static bool
continues(const struct series *s, const struct core_outcome *o, int64_t now_ms)
{
	if (s->attempts == 0 || s->succeeded)
		return false;
	if (o->transient)
		return follows(s, o) && o->arrived_ms - s->last_ms <= PAUSE_MS;
	return now_ms - s->last_ms <= rk_min(rk_max(PAUSE_MS, 3 * rk_max(s->pause_ms, s->break_ms)), PAUSE_MAX_MS);
}

static bool
has_persisted(const struct series *s)
{
	int64_t span_ms = s->last_ms - s->first_ms;

	if (s->latest.transient)
		return s->attempts >= FEW_ATTEMPTS && span_ms >= LONG_MS;
	return (s->attempts >= MANY_ATTEMPTS && span_ms >= SHORT_MS)
	    || (s->attempts >= FEW_ATTEMPTS && span_ms >= LONG_MS && s->pause_ms <= PAUSE_MS);
}

void
core_outcome_failed(struct core *c, const struct core_outcome *o)
{
	struct core_outcomes *all = c->problems.outcomes;
	int64_t now_ms = rk_now(c->env);
	uint64_t key = key_of(o);

	if (all == NULL) {
		all = c->problems.outcomes = rk_new(struct core_outcomes);
		rk_list_init(&all->all);
	}
	struct series *s = find(all, key);
	if (s != NULL && o->transient && !s->succeeded && !follows(s, o) && o->arrived_ms - s->last_ms <= FOLLOW_MS)
		return;
	if (s == NULL && (s = add(all, o, key, now_ms)) == NULL)
		return;
	if (!continues(s, o, now_ms)) {
		s->break_ms = s->attempts > 0 && now_ms - s->last_ms <= PAUSE_MAX_MS ? now_ms - s->last_ms : 0;
		s->first_ms = s->attempt_ms = now_ms;
		s->failures = s->attempts = s->pause_ms = 0;
		s->persisted = s->succeeded = false;
	}
	s->failures++;
	s->last_ms = now_ms;
	if (o->transient)
		all->follow_any_ms = all->follow_client_ms[o->client % BUCKETS] = now_ms + PAUSE_MS;
	if (s->attempts > 0 && now_ms - s->attempt_ms < ATTEMPT_MS)
		return;
	s->pause_ms = rk_max(now_ms - s->attempt_ms, s->pause_ms - s->pause_ms / 8);
	s->attempt_ms = now_ms;
	s->attempts++;
	remember(s, o);
	if (s->persisted || !has_persisted(s))
		return;
	s->persisted = true;
	if (!o->harmless)
		log_problem(c, s);
}

void
core_outcome_succeeded(struct core *c, const struct core_outcome *o)
{
	struct series *s = find(c->problems.outcomes, key_of(o));

	if (s == NULL || !follows(s, o))
		return;
	if (s->persisted)
		s->succeeded = true;
	else
		drop(c->problems.outcomes, s);
}

bool
core_outcomes_follow_any(const struct core *c, int64_t now_ms)
{
	return c->problems.outcomes != NULL && now_ms <= c->problems.outcomes->follow_any_ms;
}

bool
core_outcomes_follow(const struct core *c, uint64_t client, int64_t now_ms)
{
	return now_ms <= c->problems.outcomes->follow_client_ms[client % BUCKETS];
}

/* --- listing */

static enum core_resource
resource_of(enum core_problem_kind kind)
{
	if (kind == CORE_CONTROLLER_CLONED || kind == CORE_VOTER_MOVED || kind == CORE_CONTROLLER_ADDRESS
	    || kind == CORE_BROKER_ADDRESS || kind == CORE_CERTIFICATE_REFUSED || kind == CORE_LISTENER_FAILED)
		return CORE_ON_CLUSTER;
	return kind == CORE_POLL_TIMEOUT ? CORE_ON_GROUP : CORE_ON_TOPIC;
}

void
core_findings_each(struct core *c, void (*visit)(const struct core_finding *, void *), void *arg)
{
	int64_t now_ms = rk_now(c->env);
	char text[TEXT_BYTES];

	for (const struct core_problem *x = core_problems_next(c, NULL); x != NULL; x = core_problems_next(c, x))
		visit(&(struct core_finding){ .kind = x->kind, .resource = resource_of(x->kind),
		    .is_note = core_problem_has_stopped(c, x), .name = x->name, .principal = "",
		    .code = x->cause == RK_OK ? "" : rk_err_name(x->cause), .place = x->place, .text = x->text,
		    .partition = x->partition, .value = x->value }, arg);
	if (c->problems.outcomes == NULL)
		return;
	rk_list_each(&c->problems.outcomes->all, m) {
		const struct series *s = rk_of(m, struct series, link);
		if (now_ms - s->last_ms >= CORE_PROBLEM_LASTS_MS || (s->latest.common && !s->persisted))
			continue;
		struct core_finding f = finding_of(c, s, text);
		visit(&f, arg);
	}
}

void
core_findings_count(struct core *c, uint32_t count[CORE_PROBLEM_KINDS])
{
	memset(count, 0, CORE_PROBLEM_KINDS * sizeof *count);
	for (const struct core_problem *x = core_problems_next(c, NULL); x != NULL; x = core_problems_next(c, x))
		count[x->kind] += !core_problem_has_stopped(c, x);
	if (c->problems.outcomes == NULL)
		return;
	rk_list_each(&c->problems.outcomes->all, m) {
		const struct series *s = rk_of(m, struct series, link);
		if (!is_problem(s, rk_now(c->env)))
			continue;
		const struct core_problem *known = explanation_of(c, &s->latest);
		count[known != NULL ? known->kind : s->latest.kind]++;
	}
}

/* Skipped records count as a note too, so that their alert does not depend on the time of a scrape. */
void
core_findings_metrics(struct core *c, struct rk_sheet *s)
{
	uint32_t count[CORE_PROBLEM_KINDS];

	core_findings_count(c, count);
	for (const struct core_problem *x = c->problems.first[CORE_RECORDS_SKIPPED]; x != NULL; x = x->next)
		count[CORE_RECORDS_SKIPPED] += core_problem_has_stopped(c, x);
	for (int kind = 0; kind < CORE_PROBLEM_KINDS; kind++)
		rk_sheet_row(s, problem, rk_str_of(core_problem_name((enum core_problem_kind)kind)))->count = count[kind];
}
