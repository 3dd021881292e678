/* backend.h - a kind of object store. It runs each request as blocking calls on one of store.c's threads. */
#ifndef HOST_OBJECTS_BACKEND_H
#define HOST_OBJECTS_BACKEND_H
#include <stdatomic.h>
#include "base/objects.h"
#include "src/config/remote/tiering.h"
#include "src/host/clock.h"

struct host_transfer {
	struct rk_object_request *request;
	struct rk_arena arena; /* lives until the request's callback has returned */
	int64_t deadline_ms;   /* on host_clock_ms's clock */
	uint64_t random;
	atomic_bool cancelled;
};

struct host_backend {
	void (*run)(struct host_backend *, struct host_transfer *); /* the result starts as a success without bytes */
	void (*close)(struct host_backend *);
	const char *name;
	uint32_t part_bytes; /* as in struct rk_objects */
};

/* The root must exist: it is never created, because it may be a missing mount. */
struct host_backend *host_directory_backend(const char *root);
struct host_backend *host_s3_backend(const struct conf *); /* NULL: the reason was logged */

/* Sets the result, and returns false. */
bool host_transfer_fail(struct host_transfer *, enum rk_object_cause, const char *fmt, ...) rk_format(3, 4);
/* These return false after host_transfer_fail. */
bool host_transfer_alive(struct host_transfer *); /* neither cancelled nor late */
bool host_transfer_sleep(struct host_transfer *, int64_t ms);
bool host_transfer_pace(struct host_transfer *, uint32_t bytes); /* waits until they may be uploaded */
bool host_transfer_read(struct host_transfer *, uint32_t pos, void *to, uint32_t len); /* from the body of a PUT */
#endif
