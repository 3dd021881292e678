/* problems.h - the conditions under which a running node fails its clients.
 *
 * The code that meets such a condition opens a problem, which is logged once. The metric rookery_problems,
 * /health/cluster and DescribeProblems list the open ones. A problem closes when its cause is gone, or when it has not
 * been seen for a while. Nothing here sets a timer or reads a file, and no decision of the node depends on a problem.
 * Each kind has at most CORE_PROBLEMS_MAX entries of about 1.5 KiB. When they are all in use, tenants get equal
 * parts of them; names without a tenant count as one more.
 *
 * Failed requests and connections become problems in outcomes.h. WRITES_REJECTED, JOIN_REJECTED and TRANSACTION_TIMEOUT
 * are never listed by themselves: they only explain such an outcome. */
#ifndef CORE_PROBLEMS_H
#define CORE_PROBLEMS_H
#include "base/say.h"
#include "src/config/network/tls_status.h"
#include "src/core/core.h"

enum core_problem_kind {
#define PROBLEM(id, name, advice) CORE_##id,
#include "src/core/problem.tbl"
#undef PROBLEM
	CORE_PROBLEM_KINDS
};
enum { CORE_PROBLEMS_MAX = 64, CORE_PROBLEM_LASTS_MS = 300000 };
enum { CORE_FUTURE_MS = 3600000 }; /* the default of message.timestamp.after.max.ms */

struct core_problem {
	struct core_problem *next; /* of its kind, oldest first */
	enum core_problem_kind kind;
	uint64_t name_hash, who_hash, tenant_hash;
	int32_t partition; /* -1: none */
	bool is_open;      /* false: only a suspicion so far */
	int64_t seen_ms;
	int64_t until_ms;  /* it is forgotten then */
	int64_t mark, count; /* the finder's own */
	enum rk_err cause;
	int64_t value;
	char name[256], place[512], text[768];
};

struct core_problems {
	struct core_problem *first[CORE_PROBLEM_KINDS];
	struct rk_say_limits lines[CORE_PROBLEM_KINDS];
	struct core_outcomes *outcomes; /* NULL until the first failure */
	const struct conf_tls_status *tls;
	uint32_t tls_count;
};

/* An entry is identified by its kind, name, partition and who, which may be empty. NULL: there is none. */
struct core_problem *core_problem_find(struct core *, enum core_problem_kind, struct rk_str name, int32_t partition,
    struct rk_str who);
/* Finds or adds the entry, and keeps it for lasts_ms from now. NULL: there is no room. */
struct core_problem *core_problem_note(struct core *, enum core_problem_kind, struct rk_str name, int32_t partition,
    struct rk_str who, int64_t lasts_ms);
/* Sets the text: the effect and its cause, without a final period. Logs it unless the problem was open. */
void core_problem_open(struct core *, struct core_problem *, const char *fmt, ...) rk_format(3, 4);
/* Removes the entries with this name and partition. */
void core_problems_close(struct core *, enum core_problem_kind, struct rk_str name, int32_t partition);
/* Closes one entry. NULL: does nothing. */
void core_problem_close(struct core_problem *);
/* Walks the open problems: NULL first, NULL at the end. A pointer is valid until the next other call here. */
const struct core_problem *core_problems_next(struct core *, const struct core_problem *);
/* True if requests caused it, and none has for a while. It is then only a note. */
bool core_problem_has_stopped(const struct core *, const struct core_problem *);
/* The latest entry of the kind that explains this error for this name, or NULL. */
const struct core_problem *core_problem_explaining(const struct core *, enum core_problem_kind, struct rk_str name,
    enum rk_err);
const char *core_problem_name(enum core_problem_kind);
void core_problems_free(struct core *);

/* The stores in use, which must outlive the core. Each refusal is a CERTIFICATE_REFUSED until the next call. */
void core_problems_set_tls(struct core *, const struct conf_tls_status *, uint32_t count);
const struct conf_tls_status *core_problems_tls(const struct core *, uint32_t *count);

/* --- problems of partitions */

/* For REPLICA_UNWRITABLE, REPLICA_FAILED and UNCLEANABLE. effect follows the partition's name in the text. */
void core_problem_replica(struct core_partition *, enum core_problem_kind, enum rk_err cause, const char *effect);
void core_problem_rejected(struct core_partition *, const struct core_append *, const char *peer, struct rk_str client);
/* A consumer has fetched at an offset that is out of range. */
void core_problem_out_of_range(struct core_partition *, int64_t offset, const char *peer, struct rk_str client);
/* The segment with the record before end_offset has this largest timestamp. Does nothing unless that is far ahead. */
void core_problem_timestamp(struct core_partition *, int64_t timestamp_ms, int64_t end_offset);

/* --- problems of requests */

/* A client with this transactional ID has asked for this transaction.timeout.ms. */
void core_problem_transaction_timeout(struct core *, struct rk_str id, int32_t timeout_ms, const char *peer,
    struct rk_str client);
/* A client wants this topic to be created automatically, which the broker's config rules out. */
void core_problem_topic_missing(struct core *, struct rk_str topic, const char *peer, struct rk_str client);
#endif
