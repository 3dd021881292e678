/* events.c - logs a coordinator's decision once its records are committed; see events.h. */
#include "base/mem.h"
#include "src/coord/inside.h"
#include "src/core/events.h"

enum { NAME_MAX_BYTES = 250 };

struct coord_event {
	struct rk_list link;
	struct coord_event_about about; /* its strings are in text */
	int64_t end_offset;             /* committed when the high watermark reaches it */
	uint64_t merged;                /* not 0: it stands for so many events, and has no details */
	char text[];                    /* the message, the ID and the member, each zero-terminated */
};

struct queue {
	struct rk_list link;
	struct coord_shard *shard;
	struct rk_list events, merged; /* the first is in the order of the log */
};

static struct rk_str
keep(char **to, struct rk_str s)
{
	struct rk_str copy = { *to, (int32_t)rk_min(s.len, NAME_MAX_BYTES) };

	if (s.len < 0)
		return RK_STR_NULL;
	rk_str_copy(*to, (size_t)copy.len + 1, s);
	*to += copy.len + 1;
	return copy;
}

struct coord_event *
coord_event_new(const struct coord_event_about *about, const char *fmt, ...)
{
	char message[RK_LOG_MESSAGE_MAX];
	va_list ap;

	if (!rk_log_enabled(about->kind->logger, about->kind->level))
		return NULL;
	va_start(ap, fmt);
	vsnprintf(message, sizeof message, fmt, ap);
	va_end(ap);
	size_t size = strlen(message) + 1;
	struct coord_event *e = rk_mem_get(sizeof *e + size + (size_t)rk_min(about->id.len, NAME_MAX_BYTES) + 1
	    + (size_t)(rk_min(about->member.len, NAME_MAX_BYTES) + 1));
	char *to = e->text + size;
	memcpy(e->text, message, size);
	e->about = *about;
	e->about.id = keep(&to, about->id);
	e->about.member = keep(&to, about->member);
	return e;
}

static struct queue *
queue_of(struct coord_shard *s)
{
	rk_list_each(&coord_shard_all(s)->events.queues, m)
		if (rk_of(m, struct queue, link)->shard == s)
			return rk_of(m, struct queue, link);
	return NULL;
}

/* Keeps one counter for each kind and reason, which is logged when the last of its events is committed. */
static void
merge(struct queue *q, struct coord_event *e)
{
	e->merged = 1;
	rk_list_each(&q->merged, m) {
		struct coord_event *other = rk_of(m, struct coord_event, link);
		if (other->about.kind == e->about.kind && strcmp(other->about.reason, e->about.reason) == 0) {
			e->merged += other->merged;
			rk_list_del(m);
			rk_mem_put(other);
			break;
		}
	}
	rk_list_add(&q->merged, &e->link);
}

void
coord_event_written(struct coord_shard *s, struct coord_event *e, enum rk_err err)
{
	if (e == NULL || err != RK_OK || coord_shard_partition(s) == NULL) {
		rk_mem_put(e);
		return;
	}
	struct coord_events *all = &coord_shard_all(s)->events;
	struct queue *q = queue_of(s);
	if (q == NULL) {
		q = rk_new(struct queue);
		q->shard = s;
		rk_list_init(&q->events);
		rk_list_init(&q->merged);
		rk_list_add(&all->queues, &q->link);
	}
	e->end_offset = core_end(coord_shard_partition(s));
	if (all->count == COORD_EVENTS_MAX) {
		merge(q, e);
		return;
	}
	all->count++;
	rk_list_add(&q->events, &e->link);
}

static void
log_event(struct coord_all *all, const struct coord_event *e)
{
	const struct coord_event_about *a = &e->about;
	struct rk_bursts *bursts = core_bursts(all->core);

	if (e->merged > 0) {
		rk_bursts_count(bursts, rk_now(all->env), a->kind, a->reason, e->merged);
		return;
	}
	enum rk_level level = rk_bursts_add(bursts, rk_now(all->env), a->kind, a->reason, a->id.at);
	rk_log(a->kind->logger, level,
	    RK_FIELDS(rk_field_text("event", a->kind->event), rk_field_str(a->id_field, a->id),
		rk_field_str("member", a->member), rk_field_text("reason", a->reason[0] == '\0' ? NULL : a->reason),
		{ .name = a->epoch < 0 ? NULL : "epoch", .is_number = true, .number = a->epoch }),
	    "%s", e->text);
}

/* Removes the events below the high watermark and logs them. discard: the others are removed too. */
static void
drain(struct coord_all *all, struct rk_list *events, int64_t high, bool discard)
{
	rk_list_each_safe(events, m, next) {
		struct coord_event *e = rk_of(m, struct coord_event, link);
		if (e->end_offset <= high)
			log_event(all, e);
		else if (!discard)
			break;
		all->events.count -= e->merged == 0;
		rk_list_del(m);
		rk_mem_put(e);
	}
}

static void
flush_queue(struct coord_all *all, struct queue *q, int64_t high, bool discard)
{
	drain(all, &q->events, high, discard);
	drain(all, &q->merged, high, discard);
	if (rk_list_empty(&q->events) && rk_list_empty(&q->merged)) {
		rk_list_del(&q->link);
		rk_mem_put(q);
	}
}

void
coord_events_flush(struct coord_all *all)
{
	rk_list_each_safe(&all->events.queues, m, next) {
		struct queue *q = rk_of(m, struct queue, link);
		flush_queue(all, q, coord_shard_partition(q->shard)->high, false);
	}
}

void
coord_events_discard(struct coord_shard *s)
{
	struct queue *q = queue_of(s);

	if (q != NULL)
		flush_queue(coord_shard_all(s), q, coord_shard_partition(s)->high, true);
}
