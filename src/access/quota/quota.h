/* quota.h - how much of a broker a user or a client may have, and how much they had: Kafka's precedence, windows and
 * formulas, as arithmetic. Nothing here waits or knows a connection: the caller is told for how long to be silent.
 *
 * A limit belongs to an entity: a user, a client id, both, or the default of either. Of those that fit a caller the
 * nearest counts, for each kind by itself, and all callers whom it brings together share one budget. Where no limit of
 * a kind is set nothing is measured. A budget is forgotten when it says nothing any more: no use of it is in the
 * windows that count, or nobody changed anything for an hour. There is a bound on the memory of all of them; past it
 * those go that were used least lately. Times are a clock's that does not go back. */
#ifndef ACCESS_QUOTA_H
#define ACCESS_QUOTA_H
#include "base/err.h"
#include "base/str.h"

enum quota_kind {
	QUOTA_PRODUCE, /* bytes a second */
	QUOTA_FETCH,   /* bytes a second */
	QUOTA_REQUEST, /* percent of one thread: an amount is its seconds times 100 */
	QUOTA_CHANGES, /* partitions a second, on the active controller: a bucket that may go below nothing */
	QUOTA_KINDS
};
enum quota_is { QUOTA_ABSENT, QUOTA_DEFAULT, QUOTA_NAMED };
struct quota_part {
	enum quota_is is;
	struct rk_str name; /* NAMED */
};
/* Where a caller's budgets were found the last time, so that each request need not look for them; zeroed at first. Any
 * book may be asked with it, and it outlives them all. */
struct quota_seen {
	uint64_t age, client; /* the book's then; a hash */
	struct quota_budget *budget[QUOTA_KINDS];
};
struct quota_who {
	struct rk_str user, client; /* the principal's name without its type; the client id, null is empty */
	struct quota_seen *seen;    /* of that user; NULL: nothing is remembered */
	const struct quota_who *tenant; /* the same caller in the book of tenants; NULL: it has no tenant */
};

struct quota_book;
struct quota_book *access_quota_new(uint32_t windows, int64_t window_ms); /* NULL: no memory */
void access_quota_free(struct quota_book *);                             /* NULL is harmless */
/* A book within this one, whose users are tenants; NULL: no memory. A caller with a tenant is counted in both, and the
 * stricter result applies. Setting, clearing, reading and showing limits concern only the book that is passed. */
struct quota_book *access_quota_tenants(struct quota_book *);
/* Sets a limit; below 0: there is none any more. What was used of it stays. */
rk_must_use enum rk_err access_quota_set(struct quota_book *, enum quota_kind, struct quota_part user,
    struct quota_part client, double limit);
/* Forgets every limit, and no budget: they come anew. */
void access_quota_clear(struct quota_book *);
/* There is a limit of the kind for somebody: else there is nothing to measure. */
bool access_quota_any(const struct quota_book *, enum quota_kind);
/* The limit that counts for them; below 0: none. */
double access_quota_limit(const struct quota_book *, enum quota_kind, struct quota_who);
/* How much of what is wanted one fetch may bring now: what the full windows still hold, and at least what one does. */
double access_quota_most(struct quota_book *, enum quota_kind, struct quota_who, double wanted, int64_t now_ms);

/* Counts what they had, and says how long they are to be silent: 0 is not at all, INT32_MAX the most. For REQUEST it is
 * one window at most. */
int64_t access_quota_use(struct quota_book *, enum quota_kind, struct quota_who, double amount, int64_t now_ms);
/* The same, of what nobody is told any more: it counts the next time. */
void access_quota_count(struct quota_book *, enum quota_kind, struct quota_who, double amount, int64_t now_ms);
/* Counts time on a worker for QUOTA_REQUEST. Above the limit, the caller's next work there waits until the time that
 * the second function returns. A throttle time is not enough: it is one window at most, and for one connection. */
void access_quota_count_worker(struct quota_book *, struct quota_who, double amount, int64_t now_ms);
int64_t access_quota_worker_resume_ms(struct quota_book *, struct quota_who, int64_t now_ms);
/* As access_quota_use, by the limits of that book, where they have a budget of its own for each thing that they use:
 * within names it. */
int64_t access_quota_use_within(struct quota_book *, const struct quota_book *limits, enum quota_kind, struct quota_who,
    struct rk_str within, double amount, int64_t now_ms);
/* What was counted last was not had: a fetch that is answered without its records. */
void access_quota_give_back(struct quota_book *, enum quota_kind, struct quota_who, double amount, int64_t now_ms);
/* QUOTA_CHANGES: whether so many partitions may be changed. strict: not when the bucket is overdrawn. *silent_ms: how
 * long the caller is throttled. */
bool access_quota_change(struct quota_book *, struct quota_who, double partitions, bool strict, int64_t now_ms,
    int64_t *silent_ms);

/* What a budget was used for lately. user, client: null, when it is everybody's; they live until the next use. */
struct quota_had {
	struct rk_str user, client;
	double rate;      /* a second */
	double silent_ms; /* the mean of the silences that were told in the last minute; 0: there were none */
};
enum { QUOTA_SHOWN = 100 };
/* The budgets of a kind that are worth a line of their own; returns how many. Who has one keeps it for as long as the
 * budget is known, or until another one is used more than twice as much. */
uint32_t access_quota_show(struct quota_book *, enum quota_kind, int64_t now_ms, struct quota_had to[QUOTA_SHOWN]);

/* Forgets some budgets that say nothing any more; each use does so too. */
void access_quota_forget(struct quota_book *, int64_t now_ms);
uint32_t access_quota_budgets(const struct quota_book *);
#endif
