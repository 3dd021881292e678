/* tenant.h - tenants, which the cluster-wide configs rookery.tenant.NAME.KEY define, and their usage on one node.
 *
 * A tenant owns the topics, groups and transactional IDs with its prefix, and the requests of its members. A change can
 * free a tenant, so keep no pointer to one beyond one event. NULL is the empty set. */
#ifndef TENANT_H
#define TENANT_H
#include "base/list.h"
#include "base/say.h"
#include "base/set.h"
#include "src/access/acl.h"
#include "src/access/usage/bill.h"
#include "src/config/config.h"

enum { TENANT_COUNT_MAX = 10000, TENANT_TEXT_MAX = 8 << 20 };
enum tenant_limit {
#define LIMIT(name, ...) TENANT_##name,
#include "src/tenant/limit.tbl"
	TENANT_LIMITS
};
extern const char *const tenant_limit_keys[TENANT_LIMITS];

struct tenant_usage {
	struct access_use traffic, billed; /* of its members; the part that the monthly sums already have */
	int64_t local_bytes, remote_bytes; /* stored on this broker; the sum of the reports */
	int64_t counted_bytes;             /* by the scan in progress */
	double unbilled_byte_hours;
	struct tenant_report {
		int32_t broker;
		int64_t bytes, at_ms;
	} *reports;
	uint32_t report_count, report_cap;
	uint64_t refusals;
	struct rk_say_limit log_limit;
};

struct tenant_pace {
	int64_t resume_ms;          /* its work on the event loop waits until then */
	int64_t paid_ns;            /* when its percentage will have allowed the work so far */
	int64_t written_ns;         /* when its byte rate will have allowed the bytes so far */
	int64_t throttled_until_ms; /* a member is above a request quota */
	struct rk_list waiting;     /* connections: src/node/request/pace.c */
	bool queue_is_next;         /* a started request has had the last turn */
	bool running;               /* its work is being timed */
};

struct tenant {
	struct rk_str name;       /* zero-terminated, like the next three */
	struct rk_str prefix;     /* null: missing, invalid, or taken by another tenant */
	struct rk_str principals; /* separated by semicolons */
	struct rk_str fault;      /* the first mistake in its definition, whose other parts apply; null: none */
	uint32_t fault_count;
	int64_t max[TENANT_LIMITS];   /* -1: no limit */
	int64_t count[TENANT_LIMITS]; /* on this node, for connections, names and sessions */
	struct quota_who quota;
	struct quota_seen budgets;
	struct tenant_usage usage;
	struct tenant_pace pace;
	/* The user's; 0 at first. */
	uint64_t counted_prefix, logged_fault; /* hashes */
	uint64_t recount_version;              /* of the set for which its names were last counted anew */
	/* Private. */
	struct tenant_member {
		struct rk_node node;
		struct rk_str principal;
		struct tenant *tenant;
	} *members;
	uint32_t member_count;
	uint64_t text_bytes;
	char text[]; /* the name */
};

struct tenant_set {
	struct tenant **at; /* by name */
	uint32_t count;
	uint32_t storage_limits; /* tenants that have one */
	uint64_t version;        /* the user's: a node gives each state of its sets another one above 0 */
	/* Private. */
	struct tenant **by_prefix;
	uint32_t prefix_count, cap;
	struct rk_map members;
	uint64_t text_bytes;
	bool has_conflicts; /* two tenants claim one prefix or member */
	uintptr_t caller;   /* identifies the tenant of the latest client request; 0: it had none */
	int64_t caller_until_ms, other_until_ms; /* for how long its requests, and the previous caller's, count as recent */
};

/* --- parse.c */
#define TENANT_NAME_RULE "a name has 1 to 50 ASCII letters, digits, '_' or '-', and starts with a letter or a digit"
#define TENANT_PREFIX_RULE "it has 1 to 200 ASCII letters, digits, '.', '_' or '-', and starts with a letter or a digit"
#define TENANT_POLICY "tenant-" /* followed by the tenant's name, the name of its topic policy */
bool tenant_is_name(struct rk_str);
bool tenant_is_prefix(struct rk_str);
const char *tenant_principal_fault(struct rk_str); /* NULL: it can be a member */
/* Applies one key, without rookery.tenant.NAME., to a tenant of the set. */
void tenant_parse(struct tenant_set *, struct tenant *, struct rk_str key, struct rk_str value);

/* --- set.c */
/* Ignores other keys and null values, and copies what it needs. Returns NULL if there is no tenant. */
struct tenant_set *tenant_set_new(const struct conf_pair *, uint32_t count);
void tenant_set_free(struct tenant_set *);
/* Called after a tenant was defined again, or before it is freed. */
typedef void tenant_change_fn(void *arg, struct tenant *, bool deleted);
/* Replaces the definition of each tenant that a pair mentions, and if complete deletes the others. A null value only
 * mentions its tenant. Usage and counts stay. A zeroed set is empty, and on_change may be NULL.
 * False: tenants conflict, which only a complete update resolves in the same way on every node. */
bool tenant_set_update(struct tenant_set *, const struct conf_pair *, uint32_t count, bool complete,
    tenant_change_fn *on_change, void *arg);
/* Visits tenants of the set that claim a member of t, and up to max whose prefixes overlap that of t. */
void tenant_each_rival(const struct tenant_set *, const struct tenant *t, uint32_t max,
    void (*visit)(void *arg, const struct tenant *), void *arg);
void tenant_add_fault(struct tenant *, const char *fmt, ...) rk_format(2, 3);
void tenant_add_member(struct tenant_set *, struct tenant *, struct rk_str principal); /* t->members must have room */
/* Why the set must not replace previous; null if it may. Faults that previous already has do not count. */
struct rk_str tenant_validate(const struct tenant_set *, const struct tenant_set *previous, struct rk_arena *);
/* The same for a part of a whole set: the changed tenants and their rivals, after and before the change. */
struct rk_str tenant_validate_part(const struct tenant_set *whole, const struct tenant_set *after,
    const struct tenant_set *before, struct rk_arena *);
uint32_t tenant_count(const struct tenant_set *);
/* These return NULL if there is no such tenant. */
struct tenant *tenant_named(const struct tenant_set *, struct rk_str name);
struct tenant *tenant_of_resource(const struct tenant_set *, struct rk_str name);
/* By the principal itself, then by its listed groups, then by its claimed ones. A super user has no tenant. */
struct tenant *tenant_find_member(const struct tenant_set *, const struct access_book *, const struct access_who *);

/* The same, cached in the caller until the set's version changes. */
static inline struct tenant *
tenant_of_caller(const struct tenant_set *s, const struct access_book *acls, struct access_who *who)
{
	if (s == NULL)
		return NULL;
	if (who->tenant_version != s->version) {
		who->tenant = tenant_find_member(s, acls, who);
		who->tenant_version = s->version;
	}
	return who->tenant;
}

/* --- pace.c */
/* Counts a piece of the tenant's work on the event loop, which may pause it. */
void tenant_pace_charge(const struct tenant_set *, struct tenant *, int64_t took_ns, int64_t now_ms);
/* The same for bytes that it may write to the disk. */
void tenant_pace_bytes(const struct tenant_set *, struct tenant *, int64_t bytes, int64_t now_ms);

/* False for NULL. */
static inline bool
tenant_is_paced(const struct tenant *t)
{
	return t != NULL && t->max[TENANT_REQUEST] >= 0 && t->max[TENANT_REQUEST] < 100;
}

/* A client of this tenant, which may be NULL, has sent a request. */
static inline void
tenant_note_caller(struct tenant_set *s, const struct tenant *t, int64_t now_ms)
{
	enum { RECENT_MS = 60000 };

	if (s->caller != (uintptr_t)t)
		s->other_until_ms = s->caller_until_ms;
	s->caller = (uintptr_t)t;
	s->caller_until_ms = now_ms + RECENT_MS;
}

/* --- usage.c */
void tenant_report_bytes(struct tenant *, int32_t broker, int64_t bytes, int64_t now_ms);
void tenant_expire_reports(struct tenant *, int64_t before_ms);
/* Counts and logs a refusal because of this limit. */
void tenant_note_refusal(struct tenant *, enum tenant_limit, int64_t now_ms);

static inline int64_t
tenant_used(const struct tenant *t, enum tenant_limit limit)
{
	return limit == TENANT_STORAGE ? t->usage.local_bytes + t->usage.remote_bytes : t->count[limit];
}

/* False for NULL. Not for the quotas, or for producers, which each partition counts. */
static inline bool
tenant_at_limit(const struct tenant *t, enum tenant_limit limit)
{
	return t != NULL && t->max[limit] >= 0 && tenant_used(t, limit) >= t->max[limit];
}
#endif
