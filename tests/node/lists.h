/* lists.h - the parts of t_lists and turns: requests made from the schemas, and a node that measures them. */
#ifndef TESTS_LISTS_H
#define TESTS_LISTS_H
#include "protocol/desc.h"

struct tenant;

/* --- lists_fill.c: a request in which one list is long */

enum lists_mode {
	LISTS_UNKNOWN,  /* distinct entries that name nothing that exists */
	LISTS_REPEATED, /* one entry, many times */
	LISTS_KNOWN,    /* distinct entries that name topics, partitions, groups and so on that exist */
	LISTS_DENIED,   /* as LISTS_UNKNOWN, from a user without ACLs */
	LISTS_MODES
};

/* The value of the fields whose path ("fetch.topics.topic") matches the shell pattern. In a value, '#' is the index of
 * the entry and '@' the number of the case. "null" is null, and a list with the value "none" is empty. */
struct lists_rule {
	const char *pattern, *value;
	const char *varied; /* instead of value, in the entries of the long list itself; may be NULL */
};

struct lists_case {
	const struct kp_api *api;
	int16_t version;
	bool is_last_version;           /* of those that have the list */
	char path[200];                 /* of the long list */
	enum lists_mode mode;
	const struct lists_rule *rules; /* take precedence over the general ones; end with a NULL pattern; may be NULL */
	int32_t number, size;
};

void *lists_fill(const struct lists_case *, struct rk_arena *);
/* The size at which the request has as many list entries as the limit allows. */
int32_t lists_size_for(const struct lists_case *, int64_t entries);

/* --- lists_cases.c: every list, in the first and the last version that has it, in every mode */

extern const char *const lists_mode_name[LISTS_MODES];
typedef void lists_add(const struct lists_case *, const char *variant);
/* apis: a shell pattern such as "@(fetch|list_*)", or NULL for all. The cases have no number and no size yet. */
void lists_each_case(const char *apis, lists_add *);

/* --- lists_node.c: a node whose state grows with the size of the lists */

struct lists_cost {
	int64_t cpu_ns, longest_ns; /* until the response, and of the longest event, also soon after it */
	int64_t compares;           /* of strings and IDs */
	uint64_t digest;            /* of the response */
	int16_t error;              /* the first error code in the response; LISTS_CLOSED: there was no response */
};
enum { LISTS_CLOSED = -2 };

/* Starts a node with `size` topics t#, partitions of t0, groups g#, transactional IDs x# and ACLs. */
void lists_start(int32_t size);
void lists_stop(void);
/* From now on the client is a member of a tenant, which this returns. The tenant has a ninth of the topics. The member
 * may use all topics, groups and transactional IDs as if they were its tenant's. */
const struct tenant *lists_become_tenant(void);
struct rk_uuid lists_topic_id(int32_t index);
/* Prepares the state that the case needs, sends its request and measures the node's work. */
struct lists_cost lists_run(const struct lists_case *);
#endif
