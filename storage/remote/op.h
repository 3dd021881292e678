/* op.h - what the operations of remote.h share. An operation is a chain of steps with one request or job between each
 * two. A failure or cancellation ends the chain. */
#ifndef ST_REMOTE_OP_H
#define ST_REMOTE_OP_H
#include "base/list.h"
#include "storage/remote/remote.h"

enum { ST_OP_SPARE_BUFFERS = 16 };

struct st_remote {
	struct rk_env *env;
	struct rk_objects *objects;
	struct st_remote_options options;
	struct rk_list ops;
	uint32_t started;
	int64_t held_bytes;               /* by the operations */
	void *spare[ST_OP_SPARE_BUFFERS]; /* new memory would cost a page fault for every 4 KiB */
	uint32_t spares;
	bool listing_works; /* a listing has shown an object that exists */
};

typedef void st_op_step(struct st_remote_op *);

struct st_put { /* the state of st_op_put */
	uint32_t len, crc;                 /* of the bytes that were sent */
	uint32_t first_pos, pos, read_crc; /* of those that are read back */
	uint32_t version;                  /* of the verified object */
	st_op_step *next;
};

struct st_remote_op { /* the first member of each operation's struct */
	struct rk_list link;
	struct st_remote *remote;
	struct st_remote_segment *segment; /* or NULL */
	struct rk_file *file;              /* held and pinned, or NULL */
	struct rk_buffer *target;          /* of a download: held, or NULL */
	uint8_t *buffer;                   /* of st_op_buffer, or NULL */
	struct st_replay *replay;          /* of st_remote_replay, or NULL */
	struct rk_arena arena;
	struct rk_object_request request;
	struct st_put put;
	int64_t held_bytes;
	bool requesting;
	uint32_t lane;
	st_op_step *job, *next;
	st_remote_done *done; /* NULL: cancelled */
	void *arg;
	struct st_remote_result result;
	char key[ST_REMOTE_KEY], why[ST_REMOTE_KEY + RK_OBJECT_WHY + 2];
};

void *st_op_new(struct st_remote *, size_t size, const struct st_remote_segment *, st_remote_done *, void *arg);
void st_op_select(struct st_remote_op *, enum st_remote_object); /* sets the key */
/* Also for jobs. The first failure counts, and the next request or job ends the operation instead of running. */
void st_op_fail(struct st_remote_op *, enum rk_object_cause, const char *fmt, ...) rk_format(3, 4);
void st_op_hold(struct st_remote_op *, struct rk_file *);
void st_op_buffer(struct st_remote_op *); /* ST_OP_BUFFER bytes */
struct rk_str st_op_custom_metadata(struct st_remote_op *, int64_t stored_bytes); /* null: none is configured */
/* Each step ends with one of these. A next of NULL completes the operation. */
void st_op_request(struct st_remote_op *, const struct rk_object_request *, st_op_step *next);
/* A PUT, and the reads that verify it. They overwrite the buffer. */
void st_op_put(struct st_remote_op *, const struct rk_object_request *, st_op_step *next);
void st_op_work(struct st_remote_op *, st_op_step *job, st_op_step *next);
void st_op_finish(struct st_remote_op *);
#endif
