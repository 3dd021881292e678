/* quota_topics.c - a book of limits for each topic that has some for users or clients, one more for those in all
 * topics, and two where a topic is who uses it: of the topics' own limits, and of what the rest has. Budgets are in
 * these three alone, so that the memory of all topics together has a bound. */
#include "src/access/quota/quota_topics.h"
#include "base/list.h"
#include "base/mem.h"

struct one {
	struct rk_node node;
	struct quota_book *book; /* limits alone */
	struct rk_str topic;
	char text[];
};
struct quota_topics {
	uint32_t windows;
	int64_t window_ms;
	struct quota_book *own;   /* its users are topics */
	struct quota_book *all;   /* of users and clients, in each topic; their budgets, whichever limit counts */
	struct quota_book *rest;  /* its users are topics, none has a name */
	struct rk_map each;       /* of struct one */
	uint32_t any[QUOTA_KINDS]; /* how many of them have a limit of the kind */
};

struct quota_topics *
access_topics_new(uint32_t windows, int64_t window_ms)
{
	struct quota_topics *t = rk_mem_try(sizeof *t);

	if (t == NULL)
		return NULL;
	*t = (struct quota_topics){ .windows = windows, .window_ms = window_ms, .own = access_quota_new(windows, window_ms),
		.all = access_quota_new(windows, window_ms), .rest = access_quota_new(windows, window_ms) };
	if (t->own != NULL && t->all != NULL && t->rest != NULL)
		return t;
	access_topics_free(t);
	return NULL;
}

static struct one *
find(const struct quota_topics *t, struct rk_str topic)
{
	for (struct rk_node *n = rk_map_first(&t->each, rk_str_hash(topic, 0)); n != NULL; n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct one, node)->topic, topic))
			return rk_of(n, struct one, node);
	return NULL;
}

static struct one *
make(struct quota_topics *t, struct rk_str topic)
{
	struct one *o = rk_mem_try(sizeof *o + (size_t)topic.len);

	if (o == NULL)
		return NULL;
	*o = (struct one){ .book = access_quota_new(t->windows, t->window_ms), .topic = { o->text, topic.len } };
	memcpy(o->text, topic.at, (size_t)topic.len);
	if (o->book == NULL) {
		rk_mem_put(o);
		return NULL;
	}
	rk_map_add(&t->each, &o->node, rk_str_hash(topic, 0));
	return o;
}

static void
drop(struct quota_topics *t, struct one *o)
{
	rk_map_del(&t->each, &o->node);
	access_quota_free(o->book);
	rk_mem_put(o);
}

enum rk_err
access_topics_set(struct quota_topics *t, enum quota_kind kind, struct quota_part topic, struct quota_part user,
    struct quota_part client, double limit)
{
	bool everybody = user.is == QUOTA_ABSENT && client.is == QUOTA_ABSENT;
	struct one *o;

	rk_assert(topic.is != QUOTA_ABSENT && kind < QUOTA_KINDS);
	if (everybody)
		return access_quota_set(topic.is == QUOTA_NAMED ? t->own : t->rest, kind, topic, client, limit);
	if (topic.is == QUOTA_DEFAULT)
		return access_quota_set(t->all, kind, user, client, limit);
	if ((o = find(t, topic.name)) == NULL && limit < 0)
		return RK_OK;
	if (o == NULL && (o = make(t, topic.name)) == NULL)
		return RK_NO_MEMORY;
	bool before = access_quota_any(o->book, kind), some = false;
	enum rk_err err = access_quota_set(o->book, kind, user, client, limit);
	t->any[kind] += (uint32_t)access_quota_any(o->book, kind) - (uint32_t)before;
	for (int k = 0; k < QUOTA_KINDS; k++)
		some = some || access_quota_any(o->book, k);
	if (!some)
		drop(t, o);
	return err;
}

bool
access_topics_any(const struct quota_topics *t, enum quota_kind kind)
{
	return t->any[kind] > 0 || access_quota_any(t->own, kind) || access_quota_any(t->all, kind)
	    || access_quota_any(t->rest, kind);
}

int64_t
access_topics_use(struct quota_topics *t, enum quota_kind kind, struct rk_str topic, struct quota_who who,
    double amount, int64_t now_ms)
{
	const struct one *o = t->any[kind] == 0 ? NULL : find(t, topic);
	const struct quota_who it = { .user = topic, .client = rk_lit("") };

	if (o != NULL && access_quota_limit(o->book, kind, who) >= 0)
		return access_quota_use_within(t->all, o->book, kind, who, topic, amount, now_ms);
	if (access_quota_limit(t->own, kind, it) >= 0)
		return access_quota_use(t->own, kind, it, amount, now_ms);
	if (access_quota_limit(t->all, kind, who) >= 0)
		return access_quota_use_within(t->all, t->all, kind, who, topic, amount, now_ms);
	return access_quota_use(t->rest, kind, it, amount, now_ms);
}

void
access_topics_clear(struct quota_topics *t)
{
	for (struct rk_node *n; (n = rk_map_walk(&t->each, NULL)) != NULL;)
		drop(t, rk_of(n, struct one, node));
	access_quota_clear(t->own);
	access_quota_clear(t->all);
	access_quota_clear(t->rest);
	memset(t->any, 0, sizeof t->any);
}

void
access_topics_forget(struct quota_topics *t, int64_t now_ms)
{
	access_quota_forget(t->own, now_ms);
	access_quota_forget(t->all, now_ms);
	access_quota_forget(t->rest, now_ms);
}

uint32_t
access_topics_budgets(const struct quota_topics *t)
{
	return access_quota_budgets(t->own) + access_quota_budgets(t->all) + access_quota_budgets(t->rest);
}

void
access_topics_free(struct quota_topics *t)
{
	if (t == NULL)
		return;
	for (struct rk_node *n; (n = rk_map_walk(&t->each, NULL)) != NULL;)
		drop(t, rk_of(n, struct one, node));
	access_quota_free(t->own);
	access_quota_free(t->all);
	access_quota_free(t->rest);
	rk_map_free(&t->each);
	rk_mem_put(t);
}
