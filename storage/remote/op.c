/* op.c - the life of an operation, and the operations that handle no segment data. */
#include "storage/remote/op.h"
#include "base/direct/buffer.h"
#include "base/mem.h"
#include "storage/remote/replay.h"

enum { ARENA_MAX = 1 << 30, OWN_OBJECT_MAX = 1 << 20 };
enum { GROWTH_BYTES = 3 << 20, GROWTH_DIVISOR = 128 }; /* bound what compression and encryption add to a segment */
enum { TIMEOUT_MS = 20000, SLOWEST_BYTES_PER_MS = 128 };

struct st_remote *
st_remote_new(struct rk_env *env, struct rk_objects *objects, const struct st_remote_options *options)
{
	struct st_remote *r = rk_new(struct st_remote);

	rk_assert(strlen(options->prefix) <= ST_REMOTE_PREFIX_MAX && options->chunk_bytes > 0);
	*r = (struct st_remote){ .env = env, .objects = objects, .options = *options };
	r->options.prefix = rk_mem_str(options->prefix, strlen(options->prefix));
	rk_list_init(&r->ops);
	return r;
}

int64_t
st_remote_held_bytes(const struct st_remote *r)
{
	return r->held_bytes;
}

/* Between two steps, when no other thread uses the arena. */
static void
account(struct st_remote_op *op)
{
	int64_t change = (op->buffer != NULL ? ST_OP_BUFFER : 0) + (int64_t)op->arena.used - op->held_bytes;

	op->held_bytes += change;
	op->remote->held_bytes += change;
	rk_budget_add(&op->remote->env->budget, change);
}

static void *
take_spare(struct st_remote *r)
{
	rk_budget_add(&r->env->budget, -ST_OP_BUFFER);
	return r->spare[--r->spares];
}

static void
free_op(struct st_remote_op *op)
{
	struct st_remote *r = op->remote;

	if (op->file != NULL) {
		rk_file_unpin(op->file);
		rk_file_drop(op->file);
	}
	if (op->target != NULL)
		rk_buffer_drop(op->target);
	if (op->buffer != NULL && r->spares < ST_OP_SPARE_BUFFERS && !rk_budget_full(&r->env->budget)) {
		r->spare[r->spares++] = op->buffer;
		rk_budget_add(&r->env->budget, ST_OP_BUFFER);
	} else {
		rk_mem_put(op->buffer);
	}
	r->held_bytes -= op->held_bytes;
	rk_budget_add(&r->env->budget, -op->held_bytes);
	rk_list_del(&op->link);
	rk_arena_free(&op->arena);
	rk_mem_put(op->result.manifest);
	rk_mem_put(op->result.batch);
	st_replay_free(op->replay);
	rk_mem_put(op->segment);
	rk_mem_put(op);
}

void
st_remote_trim(struct st_remote *r)
{
	while (r->spares > 0)
		rk_mem_put(take_spare(r));
}

void
st_remote_free(struct st_remote *r)
{
	rk_list_each_safe(&r->ops, m, next)
		free_op(rk_of(m, struct st_remote_op, link));
	rk_assert(r->held_bytes == 0);
	st_remote_trim(r);
	rk_mem_put((void *)(uintptr_t)r->options.prefix);
	rk_keyring_free(r->options.keys);
	rk_mem_put(r);
}

/* --- Steps */

void *
st_op_new(struct st_remote *r, size_t size, const struct st_remote_segment *s, st_remote_done *done, void *arg)
{
	struct st_remote_op *op = rk_mem_get(size);

	op->remote = r;
	op->segment = s == NULL ? NULL : st_remote_segment_copy(s);
	op->lane = RK_OBJECT_LANE + r->started++ % RK_OBJECT_LANES;
	op->done = done;
	op->arg = arg;
	op->result = (struct st_remote_result){ .why = op->why, .bytes = RK_STR_NULL, .damaged_offset = -1 };
	rk_arena_init(&op->arena, ARENA_MAX);
	rk_list_add(&r->ops, &op->link);
	return op;
}

void
st_op_select(struct st_remote_op *op, enum st_remote_object object)
{
	st_remote_key(op->remote, op->segment, object, op->key);
}

void
st_op_fail(struct st_remote_op *op, enum rk_object_cause cause, const char *fmt, ...)
{
	char text[RK_OBJECT_WHY];
	va_list args;

	if (op->result.cause != RK_OBJECT_OK)
		return;
	va_start(args, fmt);
	vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	op->result.cause = cause;
	snprintf(op->why, sizeof op->why, "%s: %s", op->key, text);
}

static bool
failed(struct st_remote_op *op)
{
	if (op->arena.over)
		st_op_fail(op, RK_OBJECT_LOCAL, "out of memory");
	return op->result.cause != RK_OBJECT_OK;
}

void
st_op_hold(struct st_remote_op *op, struct rk_file *file)
{
	enum rk_err err = rk_file_pin(file);

	if (err != RK_OK) {
		st_op_fail(op, RK_OBJECT_LOCAL, "the local file cannot be opened (%s)", rk_err_name(err));
		return;
	}
	rk_file_hold(file);
	op->file = file;
}

void
st_op_buffer(struct st_remote_op *op)
{
	struct st_remote *r = op->remote;

	op->buffer = r->spares > 0 ? take_spare(r) : rk_mem_try(ST_OP_BUFFER);
	if (op->buffer == NULL)
		st_op_fail(op, RK_OBJECT_LOCAL, "out of memory");
}

void
st_op_finish(struct st_remote_op *op)
{
	if (op->done != NULL)
		op->done(op->arg, &op->result);
	free_op(op);
}

static void
resume(void *arg, enum rk_err err)
{
	struct st_remote_op *op = arg;

	(void)err;
	if (failed(op) || op->done == NULL || op->next == NULL)
		st_op_finish(op);
	else
		op->next(op);
}

static void
run_job(void *arg)
{
	struct st_remote_op *op = arg;

	if (!failed(op))
		op->job(op);
}

void
st_op_work(struct st_remote_op *op, st_op_step *job, st_op_step *next)
{
	op->job = job;
	op->next = next;
	account(op);
	rk_work(op->remote->env, op->lane, run_job, resume, op);
}

static void
on_response(struct rk_object_request *q)
{
	struct st_remote_op *op = rk_of(q, struct st_remote_op, request);

	op->requesting = false;
	if (q->cause != RK_OBJECT_OK)
		st_op_fail(op, q->cause, "%s", q->why);
	resume(op, RK_OK);
}

void
st_op_request(struct st_remote_op *op, const struct rk_object_request *q, st_op_step *next)
{
	if (failed(op)) {
		st_op_work(op, NULL, NULL);
		return;
	}
	op->request = *q;
	op->request.key = op->key;
	op->request.timeout_ms = TIMEOUT_MS + q->len / SLOWEST_BYTES_PER_MS;
	op->request.done = on_response;
	op->next = next;
	op->requesting = true;
	account(op);
	op->remote->objects->start(op->remote->objects, &op->request);
}

void
st_remote_cancel(struct st_remote_op **handle)
{
	struct st_remote_op *op = *handle;

	if (op == NULL)
		return;
	*handle = NULL;
	op->done = NULL;
	if (op->requesting)
		op->remote->objects->cancel(op->remote->objects, &op->request);
}

/* --- Deletion: the manifest first, because it vouches for the other objects. */

struct deletion {
	struct st_remote_op op;
	int left;
};

static bool
may_have_parts(const struct st_remote_op *op)
{
	int64_t bytes = op->segment->bytes, part_bytes = op->remote->objects->part_bytes;

	return op->segment->state != ST_COPY_FINISHED && part_bytes > 0
	    && bytes + bytes / GROWTH_DIVISOR + GROWTH_BYTES > part_bytes;
}

static void
delete_next(struct st_remote_op *op)
{
	struct deletion *d = rk_of(op, struct deletion, op);

	st_op_select(op, (enum st_remote_object)--d->left);
	st_op_request(op, &(struct rk_object_request){ .verb = RK_OBJECT_DELETE,
		.with_parts = d->left == ST_OBJECT_LOG && may_have_parts(op) }, d->left > 0 ? delete_next : NULL);
}

struct st_remote_op *
st_remote_delete(struct st_remote *r, const struct st_remote_segment *s, st_remote_done *done, void *arg)
{
	struct deletion *d = st_op_new(r, sizeof *d, s, done, arg);

	d->left = ST_OBJECTS;
	delete_next(&d->op);
	return &d->op;
}

/* --- rookery's own objects */

static void
got(struct st_remote_op *op)
{
	op->result.bytes = (struct rk_str){ op->request.data, (int32_t)op->request.count };
	st_op_finish(op);
}

struct st_remote_op *
st_remote_get(struct st_remote *r, const char *name, st_remote_done *done, void *arg)
{
	struct st_remote_op *op = st_op_new(r, sizeof *op, NULL, done, arg);

	snprintf(op->key, sizeof op->key, "%s%s", r->options.prefix, name);
	st_op_request(op, &(struct rk_object_request){ .verb = RK_OBJECT_GET, .len = OWN_OBJECT_MAX,
		.data = rk_arena_raw(&op->arena, OWN_OBJECT_MAX) }, got);
	return op;
}

struct st_remote_op *
st_remote_put(struct st_remote *r, const char *name, struct rk_str bytes, st_remote_done *done, void *arg)
{
	struct st_remote_op *op = st_op_new(r, sizeof *op, NULL, done, arg);
	struct rk_object_request q = { .verb = RK_OBJECT_DELETE };

	snprintf(op->key, sizeof op->key, "%s%s", r->options.prefix, name);
	if (bytes.len >= 0)
		q = (struct rk_object_request){ .verb = RK_OBJECT_PUT, .data = (void *)(uintptr_t)rk_arena_str(&op->arena, bytes).at,
			.len = (uint32_t)bytes.len, .crc32c = rk_crc32c(0, bytes.at, (size_t)bytes.len) };
	st_op_request(op, &q, NULL);
	return op;
}
