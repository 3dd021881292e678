/* queue_dead.c - dead letters (KIP-1191): a record that is given up is told to the group's dead-letter topic.
 *
 * It is archiving until then, and the share coordinator knows that first: a new leader sends it again rather than not
 * at all. A queue has one batch of letters under way, and retries it until it is written. Only if the configs name no
 * suitable topic is a record archived without a letter, which is counted and logged. Records that are copied are read
 * here, without waiting for the disk, and opened on a worker. */
#include "base/limits/limit.h"
#include "base/mem.h"
#include "src/coord/share/queue_in.h"
#include "src/core/problems.h"
#include "storage/log/walk.h"

enum { RECORDS_MAX = 2048 }; /* of one batch of letters, and of what is read for it */
enum { PLAIN_MAX = 64 << 20, ARENA_MAX = 512 << 20, LANE = 0x646c71, RETRY_MS = 1000 };
enum { PROBLEM_LASTS_MS = 60000 }; /* longer than an attempt takes */
enum { HEADERS = 6, RECORD_BYTES = 32, HEADER_BYTES = 6 }; /* what lengths and the like take at most */

struct source { /* a batch of the queue's log */
	struct source *next;
	const uint8_t *at;
};
struct coord_letter {
	struct rk_list link;       /* in home's, when its queue is gone */
	struct coord_queue *queue; /* NULL: gone while a worker had it */
	bool working;
	bool refused;              /* the memory budget had no room to decompress a batch */
	struct rk_budget *budget;
	struct rk_arena arena;
	struct coord_share_post post;
	struct coord_share_run *range; /* state: why */
	int32_t ranges;
	struct rk_str topic, group; /* of the queue */
	int32_t partition, most;    /* bytes that the dead-letter topic takes at once */
	int64_t wall_ms;
	struct source *source; /* ascending */
};

static void
free_letter(struct coord_letter *l)
{
	rk_assert(l->post.carried == NULL);
	rk_list_del(&l->link);
	rk_arena_free(&l->arena);
	rk_mem_put(l);
}

/* The letters from offset on are left for the next time. */
static void
end_before(struct coord_letter *l, int64_t offset)
{
	rk_assert(l->ranges > 0 && offset > l->range[0].first);
	while (l->range[l->ranges - 1].first >= offset)
		l->ranges--;
	l->range[l->ranges - 1].last = rk_min(l->range[l->ranges - 1].last, offset - 1);
}

/* --- writing them: nothing but the letter is touched */
struct reader {
	const struct source *source, *opened;
	struct rk_arena arena;
	struct kp_records_iter it;
	struct kp_record record;
	bool has;
};

/* The record of that offset; NULL: it is not there any more, or cannot be read. Offsets rise. */
static const struct kp_record *
original(struct reader *r, int64_t offset)
{
	while (r->source != NULL && kp_batch_last(r->source->at) < offset)
		r->source = r->source->next;
	if (r->source == NULL)
		return NULL;
	if (r->opened != r->source) {
		const uint8_t *b = r->source->at;
		enum kp_codec codec = kp_batch_attr(b) & KP_ATTR_CODEC;
		struct rk_str plain = { NULL, 0 };
		r->opened = r->source;
		if (!r->arena.refused)
			rk_arena_reset(&r->arena);
		r->has = kp_batch_check(b, (size_t)kp_batch_bytes(b)) == RK_OK && (kp_batch_attr(b) & KP_ATTR_CONTROL) == 0
		    && codec < KP_CODECS && (codec == KP_NONE || kp_inflate_all(codec, b + KP_BATCH_HEAD,
		    (size_t)kp_batch_bytes(b) - KP_BATCH_HEAD, PLAIN_MAX, &r->arena, &plain) == RK_OK);
		if (r->has)
			kp_records_start(&r->it, b, (const uint8_t *)plain.at, (size_t)plain.len);
		r->record.offset = -1;
	}
	while (r->has && r->record.offset < offset)
		r->has = kp_records_next(&r->it, &r->record);
	return r->has && r->record.offset == offset ? &r->record : NULL;
}

static struct rk_str
number(char to[24], int64_t n)
{
	return (struct rk_str){ to, snprintf(to, 24, "%" PRId64, n) };
}

/* False: the batch is full. A record that is too long even for one of its own goes without key and value. */
static bool
put(struct coord_letter *l, struct kp_build *b, const struct coord_share_run *of, int64_t offset,
    const struct kp_record *r)
{
	char text[3][24];
	struct kp_pair header[HEADERS] = { { rk_lit("__dlq.errors.topic"), l->topic },
		{ rk_lit("__dlq.errors.partition"), number(text[0], l->partition) },
		{ rk_lit("__dlq.errors.offset"), number(text[1], offset) }, { rk_lit("__dlq.errors.group"), l->group },
		{ rk_lit("__dlq.errors.delivery.count"), number(text[2], of->deliveries) },
		{ rk_lit("__dlq.errors.message"), of->state == COORD_REJECTED ? rk_lit("Offset rejected by client.")
		    : rk_lit("Offset delivery count exceeded the threshold.") } };
	int64_t bytes = RECORD_BYTES, copy = r == NULL ? 0 : rk_max(r->key.len, 0) + rk_max(r->value.len, 0);

	for (int32_t i = 0; i < HEADERS; i++)
		bytes += HEADER_BYTES + header[i].key.len + header[i].value.len;
	if (KP_BATCH_HEAD + bytes + copy > l->most) {
		r = NULL;
		copy = 0;
	}
	if (b->count > 0 && (int64_t)b->len + bytes + copy > rk_min(l->most, rk_limit(DEAD_LETTER_BYTES)))
		return false;
	kp_build_add_with(b, l->wall_ms, r == NULL ? RK_STR_NULL : r->key, r == NULL ? RK_STR_NULL : r->value, header,
	    HEADERS);
	return true;
}

static void
compose(void *arg)
{
	struct coord_letter *l = arg;
	struct reader r = { .source = l->source };
	struct kp_build b;

	rk_assert(l->ranges > 0);
	rk_arena_init(&r.arena, ARENA_MAX);
	r.arena.budget = l->budget;
	kp_build_start(&b, &l->arena, 0, 0, l->wall_ms);
	for (int32_t i = 0; i < l->ranges; i++)
		for (int64_t at = l->range[i].first; i < l->ranges && at <= l->range[i].last; at++)
			if (!put(l, &b, &l->range[i], at, original(&r, at)))
				end_before(l, at);
	l->post.batch = kp_build_end(&b, -1, -1, -1, -1);
	l->refused = r.arena.refused;
	rk_arena_free(&r.arena);
}

/* --- sending them */
/* Tells the problems of a group's partitions apart. */
static struct rk_str
partition_name(struct coord_letter *l)
{
	return rk_arena_print(&l->arena, "%.*s-%d", l->topic.len, l->topic.at, l->partition);
}

/* why: they were not sent; NULL: they were. */
static void
over(struct coord_letter *l, const char *why)
{
	struct coord_queue *q = l->queue;
	struct coord_queues *h = q->home;
	int64_t count = 0;

	rk_assert(q->letter == l && q->phase != COORD_OVER);
	for (int32_t i = 0; i < l->ranges; i++)
		count += l->range[i].last - l->range[i].first + 1;
	*(why == NULL ? &h->counts.letters : &h->counts.lost_letters) += (uint64_t)count;
	if (why != NULL)
		rk_say_limited(&h->odd_letters, rk_now(h->all->env), RK_ERROR,
		    "Share group %.200s archived %" PRId64 " records of %s-%d, starting at offset %" PRId64 ", without writing them "
		    "to the dead-letter topic \"%.*s\": %s.", q->name->text.at, count, q->at->topic->name.at, q->at->index,
		    l->range[0].first, (int)rk_min(l->post.topic.len, 250), l->post.topic.at, why);
	core_problem_close(core_problem_find(h->all->core, CORE_DEAD_LETTERS_FAILING, l->group, -1, partition_name(l)));
	coord_runs_archive(&q->runs, l->range, l->ranges, COORD_ARCHIVING);
	q->letter = NULL;
	free_letter(l);
	coord_queue_stir(q);
}

static void
retry_later(struct coord_queue *q)
{
	coord_queue_walked(q, RK_NOT_AT_HAND);
	coord_letter_forget(q);
}

static bool
is_read_only(const struct coord_letter *l)
{
	const struct core_topic *t = core_topic_named(l->queue->home->all->core, l->post.topic);

	return t != NULL && (t->conf->mirror_read_only || (t->mirror != NULL && meta_mirror_read_only(t->mirror->state)));
}

static void
keep(struct coord_letter *l, enum rk_err cause)
{
	struct coord_queue *q = l->queue;
	struct core *core = q->home->all->core;
	struct core_problem *x = core_problem_note(core, CORE_DEAD_LETTERS_FAILING, l->group, -1, partition_name(l),
	    PROBLEM_LASTS_MS);
	/* A policy violation has no other cause, because tenants' limits do not apply to brokers. */
	const char *why = cause == RK_POLICY_VIOLATION ? "it is read-only"
	    : cause == RK_INVALID_TIMESTAMP ? "it rejects this broker's timestamps" : rk_err_name(cause);

	if (x != NULL) {
		x->cause = cause;
		rk_str_copy(x->place, sizeof x->place, l->post.topic);
		core_problem_open(core, x, "Share group %.150s keeps records of %.200s-%d and can stall, because writes to its "
		    "dead-letter topic %.200s fail: %s", x->name, q->at->topic->name.at, l->partition, x->place, why);
	}
	coord_queue_due(q, rk_now(core_env(core)) + RETRY_MS);
	coord_letter_forget(q);
}

/* The next attempt has a new timestamp, so it also outlasts a wrong clock. */
static void
posted(struct coord_share_post *p, enum rk_err err)
{
	struct coord_letter *l = rk_of(p, struct coord_letter, post);

	if (err == RK_OK)
		over(l, NULL);
	else if (err == RK_MESSAGE_TOO_LARGE && l->post.batch.len > l->most)
		over(l, "its max.message.bytes is too small for the headers");
	else
		keep(l, err);
}

static void
composed(void *arg, enum rk_err err)
{
	struct coord_letter *l = arg;

	l->working = false;
	if (l->queue == NULL)
		free_letter(l);
	else if (l->refused || err != RK_OK || l->post.batch.len < 0)
		retry_later(l->queue);
	else
		coord_share_post(l->queue->home->all, &l->post);
}

/* Why the topic takes no dead letters of this queue; NULL: it does. */
static const char *
refusal(struct coord_letter *l)
{
	const struct coord_all *all = l->queue->home->all;
	const struct core_topic *t = core_topic_named(all->core, l->post.topic);
	struct rk_str name = l->post.topic, prefix = rk_str_of(all->conf->errors_deadletterqueue_topic_name_prefix);

	l->post.make = t == NULL;
	l->most = t == NULL ? all->conf->message_max_bytes : t->conf->max_message_bytes;
	if (name.len == 0 || core_share_version(all->core) < 2)
		return "the group no longer has a dead-letter topic";
	if (name.len >= 2 && memcmp(name.at, "__", 2) == 0)
		return "names that start with __ are reserved for internal topics";
	if (prefix.len > 0 && (name.len < prefix.len || memcmp(name.at, prefix.at, (size_t)prefix.len) != 0))
		return "the name does not start with errors.deadletterqueue.topic.name.prefix";
	if (t == l->queue->at->topic)
		return "it is the records' source topic, so they would be redelivered forever";
	if (t == NULL && !all->conf->errors_deadletterqueue_auto_create_topics_enable)
		return "the topic does not exist; create it, or set errors.deadletterqueue.auto.create.topics.enable=true";
	if (t != NULL && !t->conf->errors_deadletterqueue_group_enable)
		return "that topic needs errors.deadletterqueue.group.enable=true";
	return NULL;
}

static bool
due(const struct coord_run *x)
{
	return x->state == COORD_ARCHIVING && !x->dirty && !x->sent;
}

/* So many records at most. */
static void
choose(struct coord_letter *l, int64_t most)
{
	const struct coord_runs *r = &l->queue->runs;

	l->range = rk_arena_raw(&l->arena, (size_t)rk_min(r->count, most) * sizeof *l->range);
	for (int32_t i = 0; l->range != NULL && i < r->count && most > 0; i++) {
		int64_t first = coord_runs_first(r, i), last = rk_min(coord_runs_last(r, i), first + most - 1);
		if (!due(&r->at[i]))
			continue;
		l->range[l->ranges++] = (struct coord_share_run){ first, last, r->at[i].deliveries, (int8_t)r->at[i].owner };
		most -= last - first + 1;
	}
}

/* Reads the batches that have the records. False: not even the first is at hand. */
static bool
gather(struct coord_letter *l, struct st_log *log)
{
	struct source **tail = &l->source;
	int64_t at = st_log_start(log), bytes = 0;
	enum rk_err err = RK_OK;
	struct st_walk w;

	st_walk_begin(&w, log, l->queue->at->high, coord_queue_patient(l->queue));
	for (int32_t i = 0; i < l->ranges && err == RK_OK && !rk_limit_reached(DEAD_LETTER_BYTES, bytes);) {
		at = rk_max(at, l->range[i].first);
		if (at > l->range[i].last) {
			i++;
			continue;
		}
		if ((err = st_walk_to(&w, at)) != RK_OK)
			break;
		struct source *s = rk_arena_raw(&l->arena, sizeof *s + w.len);
		if ((err = s == NULL ? RK_NO_MEMORY : st_walk_load(&w, s + 1)) != RK_OK)
			break;
		*s = (struct source){ NULL, (const uint8_t *)(s + 1) };
		*tail = s;
		tail = &s->next;
		bytes += w.len;
		at = kp_batch_last(w.head) + 1;
	}
	coord_queue_walked(l->queue, bytes > 0 ? RK_OK : err);
	if (err == RK_NOT_AT_HAND && bytes == 0)
		return false;
	if (err == RK_NOT_AT_HAND || rk_limit_reached(DEAD_LETTER_BYTES, bytes))
		end_before(l, at);
	return true;
}

void
coord_letters_send(struct coord_queue *q)
{
	struct rk_env *env = q->home->all->env;
	struct st_log *log;
	int32_t i = 0;

	rk_assert(q->magic == COORD_QUEUE_MAGIC && q->phase != COORD_OVER);
	while (q->letter == NULL && i < q->runs.count && !due(&q->runs.at[i]))
		i++;
	if (q->letter != NULL || i == q->runs.count)
		return;
	struct coord_share_conf c = coord_queue_conf(q);
	struct coord_letter *l = q->letter = rk_new(struct coord_letter);
	*l = (struct coord_letter){ .queue = q, .partition = q->at->index, .wall_ms = rk_wall(env), .budget = &env->budget,
		.post = { .spread = q->at->index, .done = posted } };
	rk_list_init(&l->link);
	rk_arena_init(&l->arena, ARENA_MAX);
	l->post.topic = rk_arena_str(&l->arena, c.dead);
	l->topic = rk_arena_str(&l->arena, q->at->topic->name);
	l->group = rk_arena_str(&l->arena, q->name->text);
	const char *why = l->arena.over ? NULL : refusal(l);
	choose(l, why == NULL ? RECORDS_MAX : COORD_WINDOW_MAX);
	if (l->arena.over) {
		retry_later(q);
	} else if (why != NULL) {
		over(l, why);
	} else if (is_read_only(l)) {
		keep(l, RK_POLICY_VIOLATION);
	} else if (!c.dead_copy || core_open(q->at, &log) != RK_OK || log == NULL) {
		compose(l);
		composed(l, RK_OK);
	} else if (gather(l, log)) {
		l->working = true;
		rk_work(env, LANE, compose, composed, l);
	} else {
		coord_letter_forget(q);
	}
}

void
coord_letter_forget(struct coord_queue *q)
{
	struct coord_letter *l = q->letter;

	if (l == NULL)
		return;
	rk_assert(l->queue == q);
	q->letter = NULL;
	l->queue = NULL;
	if (l->working) {
		rk_list_add(&q->home->letters, &l->link);
		return;
	}
	coord_share_unpost(q->home->all, &l->post);
	free_letter(l);
}

void
coord_letters_free(struct coord_queues *h)
{
	while (!rk_list_empty(&h->letters))
		free_letter(rk_of(h->letters.next, struct coord_letter, link));
}
