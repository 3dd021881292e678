/* objects.h - an object store: S3, a directory, or the simulator's.
 *
 * The core thread starts requests and gets their callbacks. A store moves bytes on other threads, and retries transient
 * failures itself. When the environment ends, it stops those threads and drops pending requests without callbacks,
 * before the node is freed. */
#ifndef RK_OBJECTS_H
#define RK_OBJECTS_H
#include "base/env.h"

enum { RK_OBJECT_KEY_MAX = 1024, RK_OBJECT_PAGE = 1000, RK_OBJECT_WHY = 512 };
/* The lanes of rk_work that verify and convert objects. Their jobs are long, so they have background threads. */
enum { RK_OBJECT_LANE = 0x74696500, RK_OBJECT_LANES = 2 };

enum rk_object_verb {
	RK_OBJECT_PUT,    /* atomic, and durable on success. After a failure the object may exist, or appear later */
	RK_OBJECT_GET,
	RK_OBJECT_DELETE, /* succeeds for a missing object */
	RK_OBJECT_LIST,
};

enum rk_object_cause {
	RK_OBJECT_OK,
	RK_OBJECT_MISSING,     /* no such key; a missing bucket is REJECTED */
	RK_OBJECT_UNREACHABLE,
	RK_OBJECT_TIMEOUT,
	RK_OBJECT_THROTTLED,
	RK_OBJECT_DENIED,      /* credentials or permissions */
	RK_OBJECT_REJECTED,    /* any other error from the store */
	RK_OBJECT_CORRUPT,     /* a truncated or damaged response or object */
	RK_OBJECT_LOCAL,       /* this node's disk or memory */
	RK_OBJECT_CANCELLED,
	RK_OBJECT_CAUSES
};

struct rk_object_entry {
	const char *key;
	int64_t bytes, modified_ms;
};

/* The caller keeps the request, and everything that it points to, until done is called. */
struct rk_object_request {
	enum rk_object_verb verb;
	const char *key;      /* LIST: a prefix */
	const char *after;    /* LIST: only larger keys; NULL: all */
	struct rk_file *file; /* PUT: len bytes at pos of this pinned file; NULL: of data */
	void *data;           /* GET: receives up to len bytes from pos on, and fewer only where the object ends */
	uint64_t pos;
	uint32_t len;         /* above 0 for GET */
	uint32_t crc32c;      /* PUT: of the bytes, for the store to check */
	/* PUT: the CRC-32C of every part_bytes of them, or NULL. A larger object may then be sent in parts. Its success proves
	 * nothing until the object has been read. */
	const uint32_t *part_crc32c;
	uint32_t part_bytes;  /* GET: above 0 for a piece of a long transfer, which gets as many attempts as a part */
	bool with_parts;      /* DELETE: also the parts of the key's unfinished uploads */
	int64_t timeout_ms;   /* for all attempts together; a store gives up sooner on a stalled or refused transfer */
	void (*done)(struct rk_object_request *); /* called once, from the loop; it may free or reuse the request */
	/* PUT: unless it is NULL, this produces the body in place of file and data. The store calls it on any one thread, and
	 * may start again at position 0. False: the request fails with RK_OBJECT_LOCAL. */
	bool (*fill)(struct rk_object_request *, uint32_t pos, void *to, uint32_t len);

	/* The result. */
	enum rk_object_cause cause;
	char why[RK_OBJECT_WHY];             /* printable, without credentials */
	uint32_t count;                      /* GET: bytes. LIST: entries, at most RK_OBJECT_PAGE */
	uint32_t version;                    /* GET: changes when the object is written; 0: unknown */
	/* PUT: the store has refused a wrong checksum in this upload, and has reported the right one for the whole object. */
	bool confirmed;
	const struct rk_object_entry *entry; /* LIST: ascending by key; valid during done */
	bool more;                           /* LIST: continue after the last entry; count is above 0 */

	void *pending; /* the store's */
};

/* An implementation embeds this head. */
struct rk_objects {
	void (*start)(struct rk_objects *, struct rk_object_request *);
	/* Ends a pending request soon. done is still called, with any result. */
	void (*cancel)(struct rk_objects *, struct rk_object_request *);
	const char *name; /* for messages: "s3://bucket", or a path */
	uint32_t part_bytes; /* for the requests; 0: it takes an object only as a whole */
};

static inline const char *
rk_object_cause_name(enum rk_object_cause cause)
{
	static const char *const name[RK_OBJECT_CAUSES] = { "ok", "missing", "unreachable", "timeout", "throttled", "denied",
		"rejected", "corrupt", "local", "cancelled" };

	return name[cause];
}
#endif
