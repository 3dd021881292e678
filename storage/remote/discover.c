/* discover.c - finds a partition's segments in the store, without __remote_log_metadata. */
#include "storage/remote/chunks.h"
#include "storage/remote/op.h"

enum { OFFSET_DIGITS = 20, ID_LEN = RK_UUID_TEXT - 1 };

struct discovery {
	struct st_remote_op op;
	struct st_listed_segment listed;
	struct st_remote_segment described;
	struct rk_str first_read;
	struct st_list_cursor cursor;
	struct st_listed_segment purged[ST_PURGED_MAX]; /* the objects that are left to delete */
	uint32_t purged_count;
};

static struct discovery *
begin(struct st_remote *r, const struct st_remote_partition *p, struct st_listed_segment listed, st_remote_done *done,
    void *arg)
{
	struct kp_epoch none = { 0 };
	const struct st_remote_segment s = { .partition = *p, .id = listed.id, .start = listed.start, .epochs.at = &none };
	struct discovery *d = st_op_new(r, sizeof *d, &s, done, arg);

	d->listed = listed;
	st_op_select(&d->op, ST_OBJECT_MANIFEST);
	return d;
}

/* --- Listing */

/* Adds an object to the segment that is being collected, or begins the next. ST_OBJECTS: the key is not a segment's. */
static enum st_remote_object
collect(const struct st_remote_op *op, const struct rk_object_entry *e, struct st_listed_segment *current)
{
	struct st_remote_segment s = *op->segment;
	size_t folder = strlen(op->key);
	char key[ST_REMOTE_KEY];

	if (strlen(e->key) <= folder + OFFSET_DIGITS + ID_LEN || (s.start = strtoll(e->key + folder, NULL, 10)) < 0
	    || !rk_uuid_parse((struct rk_str){ e->key + folder + OFFSET_DIGITS + 1, ID_LEN }, &s.id) || rk_uuid_zero(s.id))
		return ST_OBJECTS;
	for (enum st_remote_object object = 0; object < ST_OBJECTS; object++) {
		st_remote_key(op->remote, &s, object, key);
		if (strcmp(key, e->key) != 0)
			continue;
		if (current->start != s.start || !rk_uuid_eq(current->id, s.id))
			*current = (struct st_listed_segment){ s.start, s.id, { -1, -1, -1 } };
		current->bytes[object] = e->bytes;
		return object;
	}
	return ST_OBJECTS;
}

static enum st_remote_object
advance(struct st_remote_op *op, const struct rk_object_entry *e)
{
	struct st_list_cursor *cursor = &rk_of(op, struct discovery, op)->cursor;

	if (strcmp(e->key, cursor->after) <= 0)
		st_op_fail(op, RK_OBJECT_CORRUPT, "the listing is not in ascending order");
	snprintf(cursor->after, sizeof cursor->after, "%s", e->key);
	return collect(op, e, &cursor->current);
}

/* The manifest is the last of a segment's keys. */
static void
got_page(struct st_remote_op *op)
{
	struct st_list_cursor *cursor = &rk_of(op, struct discovery, op)->cursor;
	const struct rk_object_request *q = &op->request;
	struct st_listed_segment listed[RK_OBJECT_PAGE];

	rk_assert(q->count <= RK_OBJECT_PAGE);
	for (uint32_t i = 0; i < q->count; i++)
		if (advance(op, &q->entry[i]) == ST_OBJECT_MANIFEST)
			listed[op->result.listed_count++] = cursor->current;
	op->result.listed = listed;
	op->result.next = q->more ? cursor : NULL;
	st_op_finish(op);
}

static struct st_remote_op *
list(struct discovery *d, const struct st_list_cursor *from, st_op_step *next)
{
	strrchr(d->op.key, '/')[1] = '\0';
	d->cursor = *from;
	st_op_request(&d->op, &(struct rk_object_request){ .verb = RK_OBJECT_LIST,
		.after = from->after[0] == '\0' ? NULL : d->cursor.after }, next);
	return &d->op;
}

struct st_remote_op *
st_remote_list(struct st_remote *r, const struct st_remote_partition *p, const struct st_list_cursor *from,
    st_remote_done *done, void *arg)
{
	return list(begin(r, p, (struct st_listed_segment){ 0 }, done, arg), from, got_page);
}

/* --- Deleting what is listed */

static void
got_objects(struct st_remote_op *op)
{
	struct discovery *d = rk_of(op, struct discovery, op);
	const struct rk_object_request *q = &op->request;
	uint32_t i = 0;

	for (; i < q->count && op->result.listed_count < ST_PURGED_MAX; i++) {
		d->cursor.current = (struct st_listed_segment){ 0 };
		if (advance(op, &q->entry[i]) != ST_OBJECTS)
			d->purged[op->result.listed_count++] = d->cursor.current;
	}
	op->result.listed = d->purged;
	op->result.next = q->more || i < q->count ? &d->cursor : NULL;
	st_op_finish(op);
}

struct st_remote_op *
st_remote_list_objects(struct st_remote *r, const struct st_remote_partition *p, const struct st_list_cursor *from,
    st_remote_done *done, void *arg)
{
	return list(begin(r, p, (struct st_listed_segment){ 0 }, done, arg), from, got_objects);
}

static void
purge_next(struct st_remote_op *op)
{
	struct discovery *d = rk_of(op, struct discovery, op);
	const struct st_listed_segment *listed = &d->purged[--d->purged_count];
	struct st_remote_segment s = *op->segment;
	enum st_remote_object object = 0;

	while (object + 1 < ST_OBJECTS && listed->bytes[object] < 0)
		object++;
	s.start = listed->start;
	s.id = listed->id;
	st_remote_key(op->remote, &s, object, op->key);
	st_op_request(op, &(struct rk_object_request){ .verb = RK_OBJECT_DELETE }, d->purged_count > 0 ? purge_next : NULL);
}

struct st_remote_op *
st_remote_purge(struct st_remote *r, const struct st_remote_partition *p, const struct st_listed_segment *objects,
    uint32_t count, st_remote_done *done, void *arg)
{
	struct discovery *d = begin(r, p, (struct st_listed_segment){ 0 }, done, arg);

	rk_assert(count > 0 && count <= ST_PURGED_MAX);
	memcpy(d->purged, objects, count * sizeof *objects);
	d->purged_count = count;
	purge_next(&d->op);
	return &d->op;
}

/* --- A description. The manifest has no checksum, and the result is kept for good, so two reads must agree. */

static void
describe_job(struct st_remote_op *op)
{
	struct discovery *d = rk_of(op, struct discovery, op);
	const struct st_manifest *m;
	char key[ST_REMOTE_KEY];
	const char *why;

	if ((m = op->result.manifest = st_manifest_read(d->first_read, &op->arena, &d->described, &why)) == NULL)
		return;
	st_remote_key(op->remote, &d->described, ST_OBJECT_MANIFEST, key);
	if (strcmp(key, op->key) == 0 && d->listed.bytes[ST_OBJECT_INDEXES] >= 0
	    && d->listed.bytes[ST_OBJECT_LOG] == (m->transformed ? st_chunk_start(m, m->chunks) : m->log_bytes))
		op->result.segment = &d->described;
}

static void
get_manifest(struct st_remote_op *op, st_op_step *next)
{
	st_op_request(op, &(struct rk_object_request){ .verb = RK_OBJECT_GET, .len = ST_MANIFEST_MAX,
		.data = rk_arena_raw(&op->arena, ST_MANIFEST_MAX) }, next);
}

static void
got_second(struct st_remote_op *op)
{
	const struct discovery *d = rk_of(op, struct discovery, op);

	if (!rk_str_eq(d->first_read, (struct rk_str){ op->request.data, (int32_t)op->request.count })
	    || d->first_read.len < rk_min(d->listed.bytes[ST_OBJECT_MANIFEST], ST_MANIFEST_MAX))
		st_op_fail(op, RK_OBJECT_CORRUPT, "the manifest was damaged in transit");
	st_op_work(op, describe_job, NULL);
}

static void
got_first(struct st_remote_op *op)
{
	rk_of(op, struct discovery, op)->first_read = (struct rk_str){ op->request.data, (int32_t)op->request.count };
	get_manifest(op, got_second);
}

struct st_remote_op *
st_remote_describe(struct st_remote *r, const struct st_remote_partition *p, const struct st_listed_segment *listed,
    st_remote_done *done, void *arg)
{
	struct discovery *d = begin(r, p, *listed, done, arg);

	get_manifest(&d->op, got_first);
	return &d->op;
}
