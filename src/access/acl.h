/* acl.h - who may do what: the committed ACLs of a cluster, and Kafka's rules for deciding by them.
 *
 * A book has every ACL, indexed by what it is about, so that a decision costs the same among ten and among ten
 * thousand. It belongs to one thread, does no I/O and copies what it is given. No book at all (NULL) is a cluster
 * without an authorizer: everybody may do everything. */
#ifndef ACCESS_ACL_H
#define ACCESS_ACL_H
#include "base/err.h"
#include "base/str.h"
#include "src/access/access.h"

/* By their numbers on the wire. */
enum { ACCESS_LITERAL = 3, ACCESS_PREFIXED };
enum { ACCESS_DENY = 2, ACCESS_ALLOW };
enum { ACCESS_ALL = 2 }; /* of an ACL: every operation */

struct access_acl {
	struct rk_uuid id;
	uint8_t kind, pattern, op, permission;
	struct rk_str name, principal, host;
};

struct access_book;
/* super_users: Kafka's text, "User:a;User:b". everyone: allow.everyone.if.no.acl.found. NULL: no memory. */
struct access_book *access_book_new(struct rk_str super_users, bool everyone);
void access_book_free(struct access_book *);
/* Until the ACLs have been read once, super users alone are served. */
void access_book_ready(struct access_book *);
/* An id that is there already is replaced. RK_NO_MEMORY. */
rk_must_use enum rk_err access_book_add(struct access_book *, const struct access_acl *);
void access_book_remove(struct access_book *, const struct rk_uuid *id);
uint32_t access_book_count(const struct access_book *);
bool access_is_super_user(const struct access_book *, const struct access_who *); /* false without a book */

/* Group: ACLs apply only while the book has a directory, which it owns. The previous one is freed; NULL is allowed. */
void access_book_set_directory(struct access_book *, struct access_directory *);
struct access_directory *access_book_directory(const struct access_book *); /* NULL: no book, or groups are disabled */
/* True if an ACL for that principal applies to the caller: it is the caller's own, User:* or one of its groups. */
bool access_applies_to(const struct access_book *, const struct access_who *, struct rk_str principal);
/* A DENY that applies to the caller only through a claimed group, or NULL. Reads all DENY ACLs. */
const struct access_acl *access_claimed_deny(const struct access_book *, const struct access_who *);

/* Why it is so: for --explain, the log and the tests. */
enum access_cause {
	ACCESS_NO_BOOK, ACCESS_SUPER_USER, ACCESS_NOT_READY, ACCESS_BY_ACL, ACCESS_EVERYONE, ACCESS_NO_ACL,
};
struct access_verdict {
	bool allowed;
	enum access_cause cause;
	const struct access_acl *by; /* BY_ACL: the one that decided; until the book changes */
};
struct access_verdict access_judge(const struct access_book *, const struct access_who *, enum access_op,
    enum access_kind, struct rk_str name);
static inline bool
access_may(const struct access_book *b, const struct access_who *who, enum access_op op, enum access_kind kind,
    struct rk_str name)
{
	return b == NULL || access_judge(b, who, op, kind, name).allowed;
}
/* The operation on any resource of that kind at all (InitProducerId asks so for WRITE on topics). */
bool access_may_any(const struct access_book *, const struct access_who *, enum access_op, enum access_kind);
/* True if the operation is allowed on every resource of that kind, whatever its name. Reads the DENY ACLs of that
 * kind. It reads the ALLOW ACLs too only if the caller relies on allow.everyone.if.no.acl.found. */
bool access_may_all(const struct access_book *, const struct access_who *, enum access_op, enum access_kind);
/* What who may do to it, a bit for each operation (access_ops without a book). */
int32_t access_ops_of(const struct access_book *, const struct access_who *, enum access_kind, struct rk_str name);
#endif
