/* access.h - who asks, and what may be asked for.
 *
 * A caller is its connection's: made when that opens, held by each of its calls, for a call may outlive the connection.
 * A request that another node sends on (an Envelope) has a caller of its own: the client behind it. Rights are Kafka's:
 * an operation on a kind of resource. Nothing here does I/O or knows a cluster. */
#ifndef ACCESS_H
#define ACCESS_H
#include "base/str.h"
#include "src/access/groups.h"
#include "src/access/host.h"
#include "src/access/quota/quota.h"

/* Operations and kinds of resources, by their numbers on the wire. */
enum access_op {
	ACCESS_NONE = 0, /* of an API: anybody may ask */
	ACCESS_READ = 3, ACCESS_WRITE, ACCESS_CREATE, ACCESS_DELETE, ACCESS_ALTER, ACCESS_DESCRIBE, ACCESS_CLUSTER_ACTION,
	ACCESS_DESCRIBE_CONFIGS, ACCESS_ALTER_CONFIGS, ACCESS_IDEMPOTENT_WRITE, ACCESS_CREATE_TOKENS,
	ACCESS_DESCRIBE_TOKENS, ACCESS_TWO_PHASE_COMMIT, ACCESS_OPS,
};
enum access_kind {
	ACCESS_ANY = 0, /* the request names resources of several kinds */
	ACCESS_TOPIC = 2, ACCESS_GROUP, ACCESS_CLUSTER, ACCESS_TRANSACTIONAL_ID, ACCESS_DELEGATION_TOKEN, ACCESS_USER,
	ACCESS_KINDS,
};
struct access_right {
	uint8_t op, kind;
};

/* What can be done to a resource of that kind, a bit for each operation: what Metadata and the describing requests call
 * authorized operations. */
int32_t access_ops(enum access_kind);

/* As the commands of ACLs call them: "DescribeConfigs", "transactional-id". Of an operation also "All" (2) and "Any"
 * (1). */
const char *access_op_name(int op);
const char *access_kind_name(int kind);
/* In capitals or not; 0: there is none of that name. */
int access_op_named(struct rk_str);

/* What a connection's client has said of itself, and how its telemetry went (src/api/cluster/telemetry.h). */
struct access_app {
	char software[64], version[32];
	struct rk_uuid instance;
	int32_t subscription;
	int64_t asked_ms, pushed_ms; /* when that was not too early last */
	bool asked_last;             /* after the last push */
	bool misled;                 /* its last push showed that it has to ask again */
	bool ended;
};

struct access_who {
	uint32_t holds;
	uint32_t claimed_count;  /* of the groups from its OAuth token, which are stored after the struct */
	struct rk_str principal; /* "User:ANONYMOUS" */
	struct rk_str user;      /* the same without its type */
	struct quota_seen seen;  /* its budgets */
	struct tenant *tenant;   /* the cache of tenant_of_caller */
	uint64_t tenant_version;
	struct access_app *client; /* its own; NULL: nothing is known */
	const char *peer;        /* "127.0.0.1:51234" */
	struct access_host from; /* the same as an address; len 0: it is none */
	char host[ACCESS_HOST_TEXT]; /* as ACLs name it: "127.0.0.1", "0:0:0:0:0:0:0:1"; "" */
	bool token;              /* logged in with a delegation token: set by who made it */
};
/* Held once by the caller of this function; the texts are copied, host comes out of peer. NULL: no memory. */
struct access_who *access_who_new(struct rk_str principal, struct rk_str peer);
/* The same with claimed groups in packed form. Also NULL if that form is invalid. */
struct access_who *access_who_with_groups(struct rk_str principal, struct rk_str peer, struct rk_str packed);
struct access_groups access_who_claimed(const struct access_who *);
struct rk_str access_who_packed(const struct access_who *); /* empty without claimed groups */
int64_t access_claimed_bytes(const struct access_who *);    /* the memory of its claimed groups */
struct access_who *access_who_hold(struct access_who *);
void access_who_drop(struct access_who *); /* NULL is harmless */
#endif
