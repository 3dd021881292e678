/* problems.c - see problems.h. */
#include "src/core/problems.h"
#include "base/formats/escape.h"
#include "base/mem.h"
#include "base/state/ledger.h"
#include "src/core/inside.h"
#include "src/core/outcomes.h"
#include "storage/log/retention.h"
#include "storage/tiered/tiered.h"

enum { STOPPED_MS = 30000, CLIENT_MAX = 100 };
enum { MISSING_REQUESTS_MIN = 5, MISSING_MS = 10000, MISSING_LASTS_MS = 60000 };

static const struct {
	const char *name, *advice;
} kinds[] = {
#define PROBLEM(id, name, advice) { name, advice },
#include "src/core/problem.tbl"
#undef PROBLEM
};

const char *
core_problem_name(enum core_problem_kind kind)
{
	rk_assert(kind < CORE_PROBLEM_KINDS);
	return kinds[kind].name;
}

static uint64_t
hash_of(struct rk_str s)
{
	return s.len <= 0 ? 0 : rk_hash(s.at, (size_t)s.len, 0);
}

/* The first offset that retention by time has yet to delete; INT64_MAX: it does not apply. */
static int64_t
timed_start(const struct core_partition *p)
{
	const struct st_rules *rules = &p->topic->rules;

	if (p->log == NULL || core_broken(p))
		return INT64_MAX;
	if (rules->delete_old && rules->retention_ms >= 0)
		return st_log_start(p->log);
	return rules->uploads && core_conf(p)->local_retention_ms >= 0 ? st_log_local_start(p->log) : INT64_MAX;
}

/* Also follows the end of a segment that is still growing: mark is the last known end. */
static bool
blocks_retention(const struct core_partition *p, struct core_problem *x)
{
	int64_t oldest_end;

	if (timed_start(p) >= x->mark || x->mark > st_log_end(p->log))
		return false;
	if (!st_log_is_closed(p->log) && x->mark > st_log_local_start(p->log))
		x->value = x->mark = st_log_segment_at(p->log, x->mark - 1).end;
	else if (st_log_oldest_ms(p->log, &oldest_end) >= 0 && oldest_end == x->mark)
		x->value = x->mark;
	if (p->topic->rules.tiered || x->value >= st_log_end(p->log))
		x->value = 0;
	return true;
}

static bool
persists(struct core *c, struct core_problem *x)
{
	struct core_topic *t = core_topic_named(c, rk_str_of(x->name));
	const struct core_partition *p = x->partition < 0 ? NULL : core_partition(t, x->partition);

	if (rk_now(c->env) >= x->until_ms || (x->partition >= 0 && p == NULL))
		return false;
	switch (x->kind) {
	case CORE_REPLICA_UNWRITABLE:
	case CORE_REPLICA_FAILED:
		return p != NULL && core_broken(p) && !c->lost[p->dir];
	case CORE_TOPIC_NOT_CREATED:
	case CORE_TOPIC_MISSING:
		return t == NULL;
	case CORE_FUTURE_TIMESTAMP:
		return p != NULL && blocks_retention(p, x);
	case CORE_UNCLEANABLE:
		return p != NULL && t->rules.compact && (p->uncleanable || x->until_ms != INT64_MAX);
	default:
		return true;
	}
}

static void
drop(struct core_problem **at)
{
	struct core_problem *x = *at;

	*at = x->next;
	rk_mem_put(x);
}

struct core_problem *
core_problem_find(struct core *c, enum core_problem_kind kind, struct rk_str name, int32_t partition, struct rk_str who)
{
	uint64_t name_hash = hash_of(name), who_hash = hash_of(who);

	for (struct core_problem **at = &c->problems.first[kind]; *at != NULL; at = &(*at)->next) {
		if ((*at)->name_hash != name_hash || (*at)->partition != partition || (*at)->who_hash != who_hash)
			continue;
		if (persists(c, *at))
			return *at;
		drop(at);
		break;
	}
	return NULL;
}

enum worth { EXPIRED, UNMARKED, MARKED, OPEN };

static enum worth
worth_of(const struct core_problem *x, int64_t now_ms)
{
	return now_ms >= x->until_ms ? EXPIRED : x->is_open ? OPEN : x->mark == 0 ? UNMARKED : MARKED;
}

static uint32_t
count_of_tenant(const struct core_problem *x, uint64_t tenant_hash)
{
	uint32_t count = 0;

	for (; x != NULL; x = x->next)
		count += x->tenant_hash == tenant_hash;
	return count;
}

/* The tenant that gives up an entry for this one: the one with the most, unless the two would only swap places. */
static uint64_t
donor_for(const struct core_problem *first, uint64_t tenant_hash)
{
	uint32_t most = count_of_tenant(first, tenant_hash) + 1;
	uint64_t donor = tenant_hash;

	for (const struct core_problem *x = first; x != NULL; x = x->next) {
		uint32_t count = x->tenant_hash == donor ? 0 : count_of_tenant(x, x->tenant_hash);
		if (count > most) {
			most = count;
			donor = x->tenant_hash;
		}
	}
	return donor;
}

/* Drops an expired entry, or else the donor's oldest one of the least worth. A tenant never replaces an open one of
 * its own, which would be logged again and again. */
static bool
make_room(struct core *c, enum core_problem_kind kind, uint64_t tenant_hash)
{
	struct core_problem **victim = NULL;
	uint64_t donor = donor_for(c->problems.first[kind], tenant_hash);
	int64_t now_ms = rk_now(c->env);

	for (struct core_problem **at = &c->problems.first[kind]; *at != NULL; at = &(*at)->next) {
		enum worth worth = worth_of(*at, now_ms);
		if ((worth == EXPIRED || (*at)->tenant_hash == donor) && (victim == NULL || worth < worth_of(*victim, now_ms)))
			victim = at;
	}
	if (victim == NULL || (donor == tenant_hash && worth_of(*victim, now_ms) == OPEN))
		return false;
	drop(victim);
	return true;
}

/* NULL: there is no room. */
static struct core_problem *
add(struct core *c, enum core_problem_kind kind, struct rk_str name, int32_t partition, struct rk_str who)
{
	struct rk_ledger *ledger = c->env->ledger;
	uint64_t tenant_hash = ledger == NULL || name.len <= 0 ? 0 : hash_of(ledger->resource_owner(ledger, name).prefix);
	struct core_problem **at = &c->problems.first[kind];
	uint32_t count = 0;

	for (const struct core_problem *x = *at; x != NULL; x = x->next)
		count++;
	rk_assert(count <= CORE_PROBLEMS_MAX);
	if (count == CORE_PROBLEMS_MAX && !make_room(c, kind, tenant_hash))
		return NULL;
	while (*at != NULL)
		at = &(*at)->next;
	struct core_problem *x = *at = rk_new(struct core_problem);
	*x = (struct core_problem){ .kind = kind, .name_hash = hash_of(name), .who_hash = hash_of(who),
		.tenant_hash = tenant_hash, .partition = partition };
	rk_str_copy(x->name, sizeof x->name, name);
	return x;
}

struct core_problem *
core_problem_note(struct core *c, enum core_problem_kind kind, struct rk_str name, int32_t partition, struct rk_str who,
    int64_t lasts_ms)
{
	struct core_problem *x = core_problem_find(c, kind, name, partition, who);

	rk_assert(lasts_ms > 0);
	if (x == NULL)
		x = add(c, kind, name, partition, who);
	if (x == NULL)
		return NULL;
	x->seen_ms = rk_now(c->env);
	x->until_ms = rk_after(x->seen_ms, lasts_ms);
	return x;
}

void
core_problem_open(struct core *c, struct core_problem *x, const char *fmt, ...)
{
	struct rk_say_limit *limit = rk_say_share(&c->problems.lines[x->kind], (const char *)&x->tenant_hash,
	    sizeof x->tenant_hash);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(x->text, sizeof x->text, fmt, ap);
	va_end(ap);
	rk_mask_unprintable(x->text);
	rk_mask_unprintable(x->place);
	if (!x->is_open && kinds[x->kind].advice != NULL)
		rk_log_limited(limit, rk_now(c->env), RK_LOGGER_BROKER, RK_WARN,
		    RK_FIELDS(rk_field_text("event", kinds[x->kind].name)), "%s. %s", x->text, kinds[x->kind].advice);
	x->is_open = true;
}

void
core_problems_close(struct core *c, enum core_problem_kind kind, struct rk_str name, int32_t partition)
{
	if (c->problems.first[kind] == NULL)
		return;
	uint64_t name_hash = hash_of(name);
	int64_t now_ms = rk_now(c->env);
	for (struct core_problem **at = &c->problems.first[kind]; *at != NULL;)
		if (now_ms >= (*at)->until_ms || ((*at)->name_hash == name_hash && (*at)->partition == partition))
			drop(at);
		else
			at = &(*at)->next;
}

void
core_problem_close(struct core_problem *x)
{
	if (x != NULL)
		x->until_ms = INT64_MIN;
}

static bool
only_explains(enum core_problem_kind kind)
{
	return kind == CORE_WRITES_REJECTED || kind == CORE_JOIN_REJECTED || kind == CORE_TRANSACTION_TIMEOUT;
}

const struct core_problem *
core_problems_next(struct core *c, const struct core_problem *previous)
{
	for (int kind = 0; previous == NULL && kind < CORE_PROBLEM_KINDS; kind++)
		for (struct core_problem **at = &c->problems.first[kind]; *at != NULL;)
			if (persists(c, *at))
				at = &(*at)->next;
			else
				drop(at);
	for (int kind = previous == NULL ? 0 : (int)previous->kind; kind < CORE_PROBLEM_KINDS; kind++, previous = NULL)
		for (const struct core_problem *x = previous == NULL ? c->problems.first[kind] : previous->next; x != NULL;
		    x = x->next)
			if (x->is_open && !only_explains(x->kind))
				return x;
	return NULL;
}

bool
core_problem_has_stopped(const struct core *c, const struct core_problem *x)
{
	return (x->kind == CORE_TOPIC_NOT_CREATED || x->kind == CORE_TOPIC_MISSING || x->kind == CORE_RECORDS_SKIPPED)
	    && rk_now(c->env) - x->seen_ms > STOPPED_MS;
}

const struct core_problem *
core_problem_explaining(const struct core *c, enum core_problem_kind kind, struct rk_str name, enum rk_err err)
{
	const struct core_problem *latest = NULL;
	uint64_t name_hash = hash_of(name);

	for (const struct core_problem *x = c->problems.first[kind]; x != NULL; x = x->next)
		if (x->name_hash == name_hash && x->cause == err && rk_now(c->env) < x->until_ms
		    && (latest == NULL || x->seen_ms >= latest->seen_ms))
			latest = x;
	return latest;
}

void
core_problems_free(struct core *c)
{
	core_outcomes_free(c);
	for (int kind = 0; kind < CORE_PROBLEM_KINDS; kind++)
		while (c->problems.first[kind] != NULL)
			drop(&c->problems.first[kind]);
}

void
core_problems_set_tls(struct core *c, const struct conf_tls_status *status, uint32_t count)
{
	c->problems.tls = status;
	c->problems.tls_count = count;
	while (c->problems.first[CORE_CERTIFICATE_REFUSED] != NULL)
		drop(&c->problems.first[CORE_CERTIFICATE_REFUSED]);
	for (const struct conf_tls_status *s = status; s < status + count; s++) {
		struct core_problem *x = s->refusal[0] == '\0' ? NULL
		    : core_problem_note(c, CORE_CERTIFICATE_REFUSED, rk_str_of(s->listener), -1, RK_STR_NULL, INT64_MAX);
		if (x != NULL)
			core_problem_open(c, x, "Listener %s keeps its previous key store and trust store, because %s", s->listener,
			    s->refusal);
	}
}

const struct conf_tls_status *
core_problems_tls(const struct core *c, uint32_t *count)
{
	*count = c->problems.tls_count;
	return c->problems.tls;
}

/* --- problems of partitions */

void
core_problem_replica(struct core_partition *p, enum core_problem_kind kind, enum rk_err cause, const char *effect)
{
	struct core *c = p->topic->core;
	bool temporary = kind == CORE_UNCLEANABLE && !p->uncleanable;
	struct core_problem *x = core_problem_note(c, kind, p->topic->name, p->index, RK_STR_NULL,
	    temporary ? rk_after(CORE_PROBLEM_LASTS_MS, c->conf->log_cleaner_backoff_ms) : INT64_MAX);

	if (x == NULL)
		return;
	x->cause = cause;
	snprintf(x->place, sizeof x->place, "%.240s/%.250s-%d", st_dir_path(c->dir[p->dir]), p->topic->name.at, p->index);
	core_problem_open(c, x, "%s-%d %s (%s)", p->topic->name.at, p->index, effect, rk_err_name(cause));
}

static void
set_client(struct core_problem *x, const char *peer, struct rk_str client)
{
	snprintf(x->place, sizeof x->place, "%.*s at %.100s", (int)rk_min(rk_max(client.len, 0), CLIENT_MAX),
	    client.len > 0 ? client.at : "", peer);
}

/* Of the batch's latest record if that is too far ahead, otherwise of its first. */
static int64_t
timestamp_ahead_ms(const struct core_partition *p, const struct core_append *a)
{
	int64_t ms = rk_max(kp_batch_max_ms(a->at), 0) - a->wall_ms;

	return ms > core_conf(p)->message_timestamp_after_max_ms ? ms : rk_max(kp_batch_base_ms(a->at), 0) - a->wall_ms;
}

void
core_problem_rejected(struct core_partition *p, const struct core_append *a, const char *peer, struct rk_str client)
{
	bool large = a->err == RK_MESSAGE_TOO_LARGE || a->err == RK_RECORD_LIST_TOO_LARGE;
	struct core *c = p->topic->core;
	char why[200];

	if (!large && a->err != RK_INVALID_TIMESTAMP && a->err != RK_INVALID_RECORD && a->err != RK_CORRUPT_MESSAGE)
		return;
	struct core_problem *x = core_problem_note(c, CORE_WRITES_REJECTED, p->topic->name, -1, rk_str_of(rk_err_name(a->err)),
	    CORE_PROBLEM_LASTS_MS);
	if (x == NULL)
		return;
	x->cause = a->err;
	x->value = a->err == RK_INVALID_TIMESTAMP ? timestamp_ahead_ms(p, a) : a->len;
	set_client(x, peer, client);
	if (large)
		snprintf(why, sizeof why, "a batch has %" PRId64 " bytes, and %s is %" PRId64, x->value,
		    a->err == RK_MESSAGE_TOO_LARGE ? "max.message.bytes" : "segment.bytes",
		    a->err == RK_MESSAGE_TOO_LARGE ? (int64_t)core_conf(p)->max_message_bytes : p->topic->rules.segment_bytes);
	else if (a->err == RK_INVALID_TIMESTAMP)
		snprintf(why, sizeof why, "a timestamp is %" PRId64 " s %s this broker's clock",
		    (x->value < 0 ? -x->value : x->value) / 1000, x->value < 0 ? "behind" : "ahead of");
	else
		snprintf(why, sizeof why, "%.190s", a->errors > 0 && a->error[0].message != NULL ? a->error[0].message
		    : "a batch is malformed");
	core_problem_open(c, x, "%s", why);
}

/* Many applications ask for offset 0 to mean the log's start. A single offset may be a transaction's marker. */
void
core_problem_out_of_range(struct core_partition *p, int64_t offset, const char *peer, struct rk_str client)
{
	struct core *c = p->topic->core;

	if (offset <= 0 || p->log == NULL || offset >= st_log_start(p->log) - 1)
		return;
	struct core_problem *x = core_problem_note(c, CORE_RECORDS_SKIPPED, p->topic->name, p->index, RK_STR_NULL,
	    CORE_PROBLEM_LASTS_MS);
	if (x == NULL)
		return;
	x->value = st_log_start(p->log) - offset;
	set_client(x, peer, client);
	core_problem_open(c, x, "%" PRId64 " records of %s-%d were deleted before client %s read them: it asked for offset "
	    "%" PRId64 ", and the log starts at %" PRId64, x->value, p->topic->name.at, p->index, x->place, offset,
	    st_log_start(p->log));
}

/* The earliest such segment is the one that is reported. */
void
core_problem_timestamp(struct core_partition *p, int64_t timestamp_ms, int64_t end_offset)
{
	struct core *c = p->topic->core;
	int64_t ahead_ms = rk_max(timestamp_ms, 0) - rk_wall(c->env);

	if (ahead_ms <= CORE_FUTURE_MS || timed_start(p) >= end_offset)
		return;
	struct core_problem *x = core_problem_find(c, CORE_FUTURE_TIMESTAMP, p->topic->name, p->index, RK_STR_NULL);
	if ((x != NULL && x->mark <= end_offset)
	    || (x = core_problem_note(c, CORE_FUTURE_TIMESTAMP, p->topic->name, p->index, RK_STR_NULL, ahead_ms)) == NULL)
		return;
	x->mark = end_offset;
	x->value = 0;
	core_problem_open(c, x, "Retention by time stops in %s-%d: a record below offset %" PRId64 " has the timestamp "
	    "%" PRId64 ", %" PRId64 " hours in the future. Its segment and all later ones stay on disk until then",
	    p->topic->name.at, p->index, end_offset, timestamp_ms, ahead_ms / 3600000);
}

/* --- problems of requests */

/* One rejection is logged, because it is fatal to the producer. */
void
core_problem_transaction_timeout(struct core *c, struct rk_str id, int32_t timeout_ms, const char *peer,
    struct rk_str client)
{
	if (timeout_ms <= c->conf->transaction_max_timeout_ms) {
		if (timeout_ms > 0)
			core_problems_close(c, CORE_TRANSACTION_TIMEOUT, id, -1);
		return;
	}
	struct core_problem *x = core_problem_note(c, CORE_TRANSACTION_TIMEOUT, id, -1, RK_STR_NULL, CORE_PROBLEM_LASTS_MS);
	if (x == NULL)
		return;
	x->cause = RK_INVALID_TRANSACTION_TIMEOUT;
	x->value = timeout_ms;
	set_client(x, peer, client);
	core_problem_open(c, x, "The producer %s with the transactional ID %s cannot start: its transaction.timeout.ms of %d "
	    "exceeds the broker's transaction.max.timeout.ms of %d", x->place, x->name, timeout_ms,
	    c->conf->transaction_max_timeout_ms);
}

/* Clients also ask for a topic that is about to be created, or only once to see whether it exists. mark is the time of
 * the first request. */
void
core_problem_topic_missing(struct core *c, struct rk_str topic, const char *peer, struct rk_str client)
{
	struct core_problem *x = core_problem_note(c, CORE_TOPIC_MISSING, topic, -1, RK_STR_NULL, MISSING_LASTS_MS);

	if (x == NULL)
		return;
	if (x->count++ == 0)
		x->mark = rk_now(c->env);
	int64_t waited_ms = rk_now(c->env) - x->mark;
	if (x->count < MISSING_REQUESTS_MIN || waited_ms < MISSING_MS)
		return;
	set_client(x, peer, client);
	core_problem_open(c, x, "Clients have been waiting for the topic %s for %" PRId64 " s, most recently %s. It does not "
	    "exist, and auto.create.topics.enable is false", x->name, waited_ms / 1000, x->place);
}
