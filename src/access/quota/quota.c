/* quota.c - whose limit counts for whom, and the budgets that callers share. */
#include "src/access/quota/quota.h"
#include "base/list.h"
#include "base/mem.h"
#include "src/access/quota/quota_spent.h"

/* A longer window is no different: 31 years. */
#define WINDOW_MS_MAX (INT64_C(1) << 40)
/* WINDOWS_MAX: more are counted as so many longer ones. */
enum { WINDOWS_MAX = 120, IDLE_MS = 3600000, OWED_MS = 600000, BYTES_MAX = 32 << 20, SWEEP = 8, MOVE_MS = 1000 };

/* The entities that can fit a caller, nearest first, and whose budget it is: everybody's of that user, or client id, or
 * both. */
static const struct shape {
	enum quota_is user, client;
	bool by_user, by_client;
} shapes[] = {
	{ QUOTA_NAMED, QUOTA_NAMED, true, true },
	{ QUOTA_NAMED, QUOTA_DEFAULT, true, true },
	{ QUOTA_NAMED, QUOTA_ABSENT, true, false },
	{ QUOTA_DEFAULT, QUOTA_NAMED, true, true },
	{ QUOTA_DEFAULT, QUOTA_DEFAULT, true, true },
	{ QUOTA_DEFAULT, QUOTA_ABSENT, true, false },
	{ QUOTA_ABSENT, QUOTA_NAMED, false, true },
	{ QUOTA_ABSENT, QUOTA_DEFAULT, false, true },
};
enum { SHAPES = rk_countof(shapes) };

struct limit {
	struct rk_node node;
	uint8_t shape;
	double most[QUOTA_KINDS]; /* below 0: none */
	struct rk_str user, client; /* "" where there is no name */
	char text[];
};

struct quota_budget {
	struct rk_node node;
	struct rk_list link;  /* in book->used */
	struct rk_list shown; /* in book->shown, or in none */
	size_t bytes;
	struct rk_str user, client; /* null: it is everybody's */
	struct rk_str within;       /* "": whatever they use */
	struct quota_told told;
	struct quota_bucket bucket; /* of CHANGES */
	double resume_ms;           /* of REQUEST: its work on workers is paused until then */
	double resume_limit;        /* the limit that caused the pause */
	/* From here on it is what each use looks at. */
	uint8_t kind;
	double limit;               /* as it was when it was last looked for */
	int64_t used_ms, moved_ms;  /* it moves in book->used every MOVE_MS at most */
	struct quota_credit credit; /* of the others, as the next */
	struct quota_held held;
	struct quota_window window[]; /* the names stand behind them */
};

struct quota_book {
	uint64_t age;                        /* no other book has the same; another one when limits change or budgets go */
	struct quota_span span;
	struct rk_map limits, budgets;
	uint32_t count[QUOTA_KINDS][SHAPES]; /* limits that there are */
	uint32_t any[QUOTA_KINDS];
	struct rk_list used[QUOTA_KINDS];    /* budgets, those first that were used least lately */
	struct rk_list shown[QUOTA_KINDS];
	size_t bytes;                        /* of them */
	int64_t swept_ms;                    /* when some were forgotten last */
	struct quota_book *tenants;          /* NULL until it is needed */
};

static uint64_t
new_age(void)
{
	static uint64_t last;

	return ++last;
}

struct quota_book *
access_quota_new(uint32_t windows, int64_t window_ms)
{
	struct quota_book *b = rk_mem_try(sizeof *b);

	rk_assert(windows > 0 && window_ms > 0);
	if (b == NULL)
		return NULL;
	*b = (struct quota_book){ .age = new_age(), .span = { windows, window_ms } };
	if (windows > WINDOWS_MAX)
		b->span = (struct quota_span){ WINDOWS_MAX,
			(int64_t)((double)rk_min(window_ms, WINDOW_MS_MAX) * windows / WINDOWS_MAX) };
	for (int k = 0; k < QUOTA_KINDS; k++)
		rk_list_init(&b->used[k]), rk_list_init(&b->shown[k]);
	return b;
}

struct quota_book *
access_quota_tenants(struct quota_book *b)
{
	if (b->tenants == NULL)
		b->tenants = access_quota_new(b->span.count, b->span.window_ms);
	return b->tenants;
}

static bool
has_tenant(const struct quota_book *b, enum quota_kind kind, struct quota_who who)
{
	return who.tenant != NULL && b->tenants != NULL && b->tenants->any[kind] > 0;
}

/* --- limits */

static uint64_t
both(uint64_t user, uint64_t client, uint64_t what)
{
	return (user ^ (client << 23 | client >> 41) ^ what * 0xbf58476d1ce4e5b9u) * 0x9e3779b97f4a7c15u >> 7;
}

static struct rk_str
name_of(enum quota_is is, struct rk_str name)
{
	return is == QUOTA_NAMED && name.len > 0 ? name : rk_lit("");
}

/* user and client: "" where the shape has no name. */
static struct limit *
limit_at(const struct quota_book *b, uint64_t h, uint8_t shape, struct rk_str user, struct rk_str client)
{
	for (struct rk_node *n = rk_map_first(&b->limits, h); n != NULL; n = rk_map_next(n)) {
		struct limit *l = rk_of(n, struct limit, node);
		if (l->shape == shape && rk_str_eq(l->user, user) && rk_str_eq(l->client, client))
			return l;
	}
	return NULL;
}

static struct limit *
limit_new(struct quota_book *b, uint64_t h, uint8_t shape, struct rk_str user, struct rk_str client)
{
	struct limit *l = rk_mem_try(sizeof *l + (size_t)user.len + (size_t)client.len);

	if (l == NULL)
		return NULL;
	*l = (struct limit){ .shape = shape, .user = { l->text, user.len }, .client = { l->text + user.len, client.len } };
	memcpy(l->text, user.at, (size_t)user.len);
	memcpy(l->text + user.len, client.at, (size_t)client.len);
	for (int k = 0; k < QUOTA_KINDS; k++)
		l->most[k] = -1;
	rk_map_add(&b->limits, &l->node, h);
	return l;
}

static void
count(struct quota_book *b, const struct limit *l, enum quota_kind kind, int by)
{
	b->count[kind][l->shape] += (uint32_t)by;
	b->any[kind] += (uint32_t)by;
}

enum rk_err
access_quota_set(struct quota_book *b, enum quota_kind kind, struct quota_part user, struct quota_part client,
    double limit)
{
	uint8_t shape = 0;

	rk_assert(kind < QUOTA_KINDS && (user.is != QUOTA_ABSENT || client.is != QUOTA_ABSENT));
	while (shapes[shape].user != user.is || shapes[shape].client != client.is)
		rk_assert(++shape < SHAPES);
	struct rk_str u = name_of(user.is, user.name), c = name_of(client.is, client.name);
	uint64_t h = both(rk_str_hash(u, 0), rk_str_hash(c, 0), shape);
	struct limit *l = limit_at(b, h, shape, u, c);
	bool some = limit >= 0;
	b->age = new_age();
	if (l == NULL && some)
		l = limit_new(b, h, shape, u, c);
	if (l == NULL)
		return some ? RK_NO_MEMORY : RK_OK;
	count(b, l, kind, (int)some - (int)(l->most[kind] >= 0));
	l->most[kind] = some ? limit : -1;
	for (int k = 0; k < QUOTA_KINDS; k++)
		if (l->most[k] >= 0)
			return RK_OK;
	rk_map_del(&b->limits, &l->node);
	rk_mem_put(l);
	return RK_OK;
}

bool
access_quota_any(const struct quota_book *b, enum quota_kind kind)
{
	return b->any[kind] > 0 || (b->tenants != NULL && b->tenants->any[kind] > 0);
}

void
access_quota_clear(struct quota_book *b)
{
	for (struct rk_node *n = rk_map_walk(&b->limits, NULL), *next; n != NULL; n = next) {
		next = rk_map_walk(&b->limits, n);
		rk_map_del(&b->limits, n);
		rk_mem_put(rk_of(n, struct limit, node));
	}
	b->age = new_age();
	memset(b->count, 0, sizeof b->count);
	memset(b->any, 0, sizeof b->any);
}

/* A caller, and which limit counts. */
struct found {
	struct quota_who who;
	struct rk_str within;
	uint64_t user, client; /* hashes */
	double limit;
	const struct shape *shape;
};

static bool
find(const struct quota_book *b, enum quota_kind kind, struct quota_who who, struct found *f)
{
	const uint64_t none = rk_str_hash(rk_lit(""), 0);

	rk_assert(kind < QUOTA_KINDS);
	if (b->any[kind] == 0)
		return false;
	f->who = (struct quota_who){ .user = name_of(QUOTA_NAMED, who.user), .client = name_of(QUOTA_NAMED, who.client) };
	f->within = rk_lit("");
	f->user = rk_str_hash(f->who.user, 0);
	f->client = rk_str_hash(f->who.client, 0);
	for (uint8_t i = 0; i < SHAPES; i++) {
		if (b->count[kind][i] == 0)
			continue;
		bool user = shapes[i].user == QUOTA_NAMED, client = shapes[i].client == QUOTA_NAMED;
		const struct limit *l = limit_at(b, both(user ? f->user : none, client ? f->client : none, i), i,
		    user ? f->who.user : rk_lit(""), client ? f->who.client : rk_lit(""));
		if (l == NULL || l->most[kind] < 0)
			continue;
		f->limit = l->most[kind];
		f->shape = &shapes[i];
		return true;
	}
	return false;
}

double
access_quota_limit(const struct quota_book *b, enum quota_kind kind, struct quota_who who)
{
	struct found f;

	return find(b, kind, who, &f) ? f.limit : -1;
}

/* --- budgets */

static void
budget_drop(struct quota_book *b, struct quota_budget *u)
{
	rk_assert(b->bytes >= u->bytes);
	b->age = new_age();
	b->bytes -= u->bytes;
	rk_list_del(&u->link);
	rk_list_del(&u->shown);
	rk_map_del(&b->budgets, &u->node);
	rk_mem_put(u);
}

static struct quota_budget *
oldest(struct quota_book *b, int kind)
{
	return rk_list_empty(&b->used[kind]) ? NULL : rk_of(b->used[kind].next, struct quota_budget, link);
}

/* What can be owed: a request's time is not held against anybody for longer than its windows. */
static int64_t
owed_ms(const struct quota_book *b, int kind)
{
	return kind == QUOTA_REQUEST ? b->span.count * b->span.window_ms : OWED_MS;
}

void
access_quota_forget(struct quota_book *b, int64_t now_ms)
{
	b->swept_ms = now_ms;
	if (b->bytes == 0)
		return; /* most books are empty, and every turn of the loop comes here */
	for (int k = 0; k < QUOTA_KINDS; k++) {
		int64_t idle_ms = k == QUOTA_CHANGES ? IDLE_MS : b->span.count * b->span.window_ms + owed_ms(b, k);
		for (int i = 0; i < SWEEP; i++) {
			struct quota_budget *u = oldest(b, k);
			if (u == NULL || now_ms - u->used_ms < idle_ms)
				break;
			budget_drop(b, u);
		}
	}
}

/* Of all kinds the one that was used least lately goes, until there is room. */
static void
make_room(struct quota_book *b, size_t bytes)
{
	while (b->bytes > 0 && b->bytes + bytes > BYTES_MAX) {
		struct quota_budget *first = NULL;
		for (int k = 0; k < QUOTA_KINDS; k++) {
			struct quota_budget *u = oldest(b, k);
			if (u != NULL && (first == NULL || u->used_ms < first->used_ms))
				first = u;
		}
		rk_assert(first != NULL);
		budget_drop(b, first);
	}
}

static struct quota_budget *
budget_new(struct quota_book *b, enum quota_kind kind, const struct found *f, uint64_t h, int64_t now_ms)
{
	uint32_t windows = kind == QUOTA_CHANGES ? 0 : b->span.count;
	size_t user = f->shape->by_user ? (size_t)f->who.user.len : 0;
	size_t client = f->shape->by_client ? (size_t)f->who.client.len : 0;
	size_t bytes = sizeof(struct quota_budget) + windows * sizeof(struct quota_window) + user + client
	    + (size_t)f->within.len;

	make_room(b, bytes);
	struct quota_budget *u = rk_mem_try(bytes);
	if (u == NULL)
		return NULL;
	memset(u, 0, bytes);
	char *text = (char *)&u->window[windows];
	*u = (struct quota_budget){ .bytes = bytes, .kind = (uint8_t)kind, .used_ms = now_ms, .moved_ms = now_ms,
		.bucket = { .last_ms = now_ms } };
	u->user = f->shape->by_user ? (struct rk_str){ text, (int32_t)user } : RK_STR_NULL;
	u->client = f->shape->by_client ? (struct rk_str){ text + user, (int32_t)client } : RK_STR_NULL;
	memcpy(text, f->who.user.at, user);
	memcpy(text + user, f->who.client.at, client);
	u->within = (struct rk_str){ text + user + client, f->within.len };
	memcpy(text + user + client, f->within.at, (size_t)f->within.len);
	access_quota_bucket_fill(&u->bucket, b->span, f->limit);
	access_quota_credit_fill(&u->credit, b->span, f->limit, now_ms);
	rk_map_add(&b->budgets, &u->node, h);
	rk_list_add(&b->used[kind], &u->link);
	rk_list_init(&u->shown);
	b->bytes += bytes;
	return u;
}

static struct quota_budget *
budget_at(const struct quota_book *b, enum quota_kind kind, const struct found *f, uint64_t h)
{
	struct rk_str user = f->shape->by_user ? f->who.user : RK_STR_NULL;
	struct rk_str client = f->shape->by_client ? f->who.client : RK_STR_NULL;

	for (struct rk_node *n = rk_map_first(&b->budgets, h); n != NULL; n = rk_map_next(n)) {
		struct quota_budget *u = rk_of(n, struct quota_budget, node);
		if (u->kind == kind && rk_str_eq(u->user, user) && rk_str_eq(u->client, client)
		    && rk_str_eq(u->within, f->within))
			return u;
	}
	return NULL;
}

/* By their names; NULL: they have no limit, or there is no memory for a budget. */
static struct quota_budget *
look(struct quota_book *b, const struct quota_book *limits, enum quota_kind kind, struct quota_who who,
    struct rk_str within, int64_t now_ms)
{
	struct found f;

	if (!find(limits, kind, who, &f))
		return NULL;
	f.within = within;
	uint64_t h = both(f.shape->by_user ? f.user : 1, f.shape->by_client ? f.client : 1, (uint64_t)kind);
	if (within.len > 0)
		h ^= rk_str_hash(within, 1) >> 7;
	struct quota_budget *u = budget_at(b, kind, &f, h);
	if (u == NULL)
		u = budget_new(b, kind, &f, h, now_ms);
	if (u != NULL)
		u->limit = f.limit;
	return u;
}

/* Whose budget it is, as used now; NULL as above. */
static struct quota_budget *
budget(struct quota_book *b, const struct quota_book *limits, enum quota_kind kind, struct quota_who who,
    struct rk_str within, int64_t now_ms)
{
	struct quota_seen *s = within.len > 0 || limits != b ? NULL : who.seen;
	uint64_t client = s == NULL ? 0 : rk_str_hash(who.client, 0);

	if (b->swept_ms != now_ms)
		access_quota_forget(b, now_ms);
	struct quota_budget *u = s != NULL && s->age == b->age && s->client == client ? s->budget[kind] : NULL;
	if (u == NULL && (u = look(b, limits, kind, who, within, now_ms)) == NULL)
		return NULL;
	if (s != NULL && (s->age != b->age || s->client != client))
		*s = (struct quota_seen){ .age = b->age, .client = client };
	if (s != NULL)
		s->budget[kind] = u;
	rk_assert(u->kind == kind && now_ms >= u->used_ms);
	u->used_ms = now_ms;
	if (now_ms - u->moved_ms >= MOVE_MS) {
		u->moved_ms = now_ms;
		rk_list_del(&u->link);
		rk_list_add(&b->used[kind], &u->link);
	}
	return u;
}

static int64_t
spent(struct quota_book *b, struct quota_budget *u, double amount, int64_t now_ms)
{
	access_quota_spent_add(u->window, &u->held, b->span, amount, now_ms);
	access_quota_credit_earn(&u->credit, b->span, u->limit, now_ms);
	access_quota_credit_spend(&u->credit, u->limit, amount, owed_ms(b, u->kind));
	return rk_max(access_quota_spent_silence(u->window, &u->held, b->span, u->limit, now_ms),
	    access_quota_credit_silence(&u->credit, u->limit));
}

/* Who is told to be silent has nothing of it, so what counts is what others had before: if its own did, a limit could
 * never be reached, and what is more than all windows hold never be had. */
static int64_t
fetched(struct quota_book *b, struct quota_budget *u, double amount, int64_t now_ms)
{
	access_quota_credit_earn(&u->credit, b->span, u->limit, now_ms);
	int64_t silent_ms = rk_max(access_quota_credit_silence(&u->credit, u->limit),
	    access_quota_spent_silence(u->window, &u->held, b->span, u->limit, now_ms));
	access_quota_credit_spend(&u->credit, u->limit, amount, owed_ms(b, u->kind));
	access_quota_spent_add(u->window, &u->held, b->span, amount, now_ms);
	return silent_ms;
}

void
access_quota_count(struct quota_book *b, enum quota_kind kind, struct quota_who who, double amount, int64_t now_ms)
{
	struct quota_budget *u = budget(b, b, kind, who, rk_lit(""), now_ms);

	rk_assert(kind != QUOTA_CHANGES && amount >= 0);
	if (has_tenant(b, kind, who))
		access_quota_count(b->tenants, kind, *who.tenant, amount, now_ms);
	if (u != NULL)
		(void)spent(b, u, amount, now_ms);
}

/* The pause is at most the time in which the limit allows the amount, so work goes on even if other requests keep the
 * budget above its limit. */
void
access_quota_count_worker(struct quota_book *b, struct quota_who who, double amount, int64_t now_ms)
{
	if (has_tenant(b, QUOTA_REQUEST, who))
		access_quota_count_worker(b->tenants, *who.tenant, amount, now_ms);
	struct quota_budget *u = budget(b, b, QUOTA_REQUEST, who, rk_lit(""), now_ms);
	rk_assert(amount > 0);
	if (u == NULL)
		return;
	double over_ms = (double)spent(b, u, amount, now_ms), allowed_ms = amount / u->limit * 1000;
	if (u->resume_limit != u->limit || u->resume_ms < (double)now_ms)
		u->resume_ms = (double)now_ms;
	u->resume_ms += over_ms < allowed_ms ? over_ms : allowed_ms;
	u->resume_limit = u->limit;
}

int64_t
access_quota_worker_resume_ms(struct quota_book *b, struct quota_who who, int64_t now_ms)
{
	const struct quota_budget *u = budget(b, b, QUOTA_REQUEST, who, rk_lit(""), now_ms);
	int64_t own_ms = u != NULL && u->resume_limit == u->limit ? (int64_t)u->resume_ms : 0;

	if (!has_tenant(b, QUOTA_REQUEST, who))
		return own_ms;
	int64_t tenant_ms = access_quota_worker_resume_ms(b->tenants, *who.tenant, now_ms);
	return rk_max(own_ms, tenant_ms);
}

double
access_quota_most(struct quota_book *b, enum quota_kind kind, struct quota_who who, double wanted, int64_t now_ms)
{
	struct quota_budget *u = budget(b, b, kind, who, rk_lit(""), now_ms);

	rk_assert(kind != QUOTA_CHANGES);
	if (has_tenant(b, kind, who))
		wanted = access_quota_most(b->tenants, kind, *who.tenant, wanted, now_ms);
	if (u == NULL)
		return wanted;
	double one = u->limit * (double)b->span.window_ms / 1000, full = one * (b->span.count - 1);
	if (wanted <= full - u->held.all) /* as it is for most: the windows need not be added up */
		return wanted;
	double left = full - access_quota_spent_sum(u->window, &u->held, b->span, now_ms), most = left > one ? left : one;
	return wanted < most ? wanted : most;
}

int64_t
access_quota_use(struct quota_book *b, enum quota_kind kind, struct quota_who who, double amount, int64_t now_ms)
{
	int64_t own_ms = b->any[kind] == 0 ? 0 : access_quota_use_within(b, b, kind, who, rk_lit(""), amount, now_ms);

	if (!has_tenant(b, kind, who))
		return own_ms;
	return rk_max(own_ms, access_quota_use_within(b->tenants, b->tenants, kind, *who.tenant, rk_lit(""), amount, now_ms));
}

int64_t
access_quota_use_within(struct quota_book *b, const struct quota_book *limits, enum quota_kind kind,
    struct quota_who who, struct rk_str within, double amount, int64_t now_ms)
{
	struct quota_budget *u = budget(b, limits, kind, who, within, now_ms);

	rk_assert(kind != QUOTA_CHANGES && amount >= 0 && within.len >= 0);
	if (u == NULL)
		return 0;
	int64_t silent_ms = kind == QUOTA_FETCH ? fetched(b, u, amount, now_ms) : spent(b, u, amount, now_ms);
	if (kind == QUOTA_REQUEST)
		silent_ms = rk_min(silent_ms, b->span.window_ms);
	u->credit.silent_ms = rk_max(u->credit.silent_ms, now_ms + silent_ms);
	if (silent_ms > 0)
		access_quota_told_add(&u->told, silent_ms, now_ms);
	return silent_ms;
}

void
access_quota_give_back(struct quota_book *b, enum quota_kind kind, struct quota_who who, double amount, int64_t now_ms)
{
	struct quota_budget *u = budget(b, b, kind, who, rk_lit(""), now_ms);

	rk_assert(kind != QUOTA_CHANGES && amount >= 0);
	if (has_tenant(b, kind, who))
		access_quota_give_back(b->tenants, kind, *who.tenant, amount, now_ms);
	if (u == NULL)
		return;
	access_quota_spent_add(u->window, &u->held, b->span, -amount, now_ms);
	u->credit.amount = u->credit.before;
}

static bool
change(struct quota_book *b, struct quota_who who, double partitions, bool strict, int64_t now_ms, int64_t *silent_ms)
{
	struct quota_budget *u = budget(b, b, QUOTA_CHANGES, who, rk_lit(""), now_ms);

	rk_assert(partitions >= 0);
	*silent_ms = 0;
	if (u == NULL)
		return true;
	access_quota_bucket_drip(&u->bucket, b->span, u->limit, now_ms);
	*silent_ms = access_quota_bucket_silence(&u->bucket, u->limit);
	if (strict && *silent_ms > 0)
		return false;
	u->bucket.tokens -= partitions;
	*silent_ms = strict ? 0 : access_quota_bucket_silence(&u->bucket, u->limit);
	return true;
}

bool
access_quota_change(struct quota_book *b, struct quota_who who, double partitions, bool strict, int64_t now_ms,
    int64_t *silent_ms)
{
	bool shared = has_tenant(b, QUOTA_CHANGES, who);
	int64_t shared_ms = 0;

	/* A refused change costs nothing in either bucket. */
	if ((shared && !change(b->tenants, *who.tenant, 0, strict, now_ms, silent_ms))
	    || !change(b, who, partitions, strict, now_ms, silent_ms))
		return false;
	if (shared)
		(void)change(b->tenants, *who.tenant, partitions, strict, now_ms, &shared_ms);
	*silent_ms = rk_max(*silent_ms, shared_ms);
	return true;
}

/* --- who is worth a line */

static double
rate(const struct quota_book *b, const struct quota_budget *u, int64_t now_ms)
{
	return access_quota_spent_rate(u->window, &u->held, b->span, now_ms);
}

static struct quota_budget *
quietest(const struct quota_book *b, int kind, int64_t now_ms)
{
	struct quota_budget *least = NULL;

	rk_list_each(&b->shown[kind], m) {
		struct quota_budget *u = rk_of(m, struct quota_budget, shown);
		if (least == NULL || rate(b, u, now_ms) < rate(b, least, now_ms))
			least = u;
	}
	rk_assert(least != NULL);
	return least;
}

/* Of those that were used last, some get a line. */
static void
choose(struct quota_book *b, int kind, int64_t now_ms)
{
	enum { LOOKS = 1000, MOVES = 10 };
	uint32_t count = rk_list_count(&b->shown[kind]);
	struct quota_budget *least = NULL;
	int looked = 0, moved = 0;

	for (struct rk_list *m = b->used[kind].prev; m != &b->used[kind] && looked < LOOKS && moved < MOVES; m = m->prev) {
		struct quota_budget *u = rk_of(m, struct quota_budget, link);
		looked++;
		if (!rk_list_empty(&u->shown))
			continue;
		if (count == QUOTA_SHOWN) {
			least = least == NULL ? quietest(b, kind, now_ms) : least;
			if (rate(b, u, now_ms) <= 2 * rate(b, least, now_ms))
				continue;
			rk_list_del(&least->shown);
			least = NULL;
			count--;
			moved++;
		}
		rk_list_add(&b->shown[kind], &u->shown);
		count++;
	}
}

uint32_t
access_quota_show(struct quota_book *b, enum quota_kind kind, int64_t now_ms, struct quota_had to[QUOTA_SHOWN])
{
	uint32_t n = 0;

	rk_assert(kind != QUOTA_CHANGES);
	choose(b, kind, now_ms);
	rk_list_each(&b->shown[kind], m) {
		const struct quota_budget *u = rk_of(m, struct quota_budget, shown);
		rk_assert(n < QUOTA_SHOWN);
		to[n++] = (struct quota_had){ u->user, u->client, rate(b, u, now_ms), access_quota_told_mean(u->told, now_ms) };
	}
	return n;
}

uint32_t
access_quota_budgets(const struct quota_book *b)
{
	return b->budgets.count;
}

void
access_quota_free(struct quota_book *b)
{
	if (b == NULL)
		return;
	for (int k = 0; k < QUOTA_KINDS; k++)
		while (!rk_list_empty(&b->used[k]))
			budget_drop(b, oldest(b, k));
	access_quota_clear(b);
	access_quota_free(b->tenants);
	rk_map_free(&b->budgets);
	rk_map_free(&b->limits);
	rk_mem_put(b);
}
