/* ti_store.c - the simulated object store: one bucket, and a struct rk_objects for each node. See tier.h.
 *
 * The effect of a write and its response are separate events. The effect outlives a timeout, a cancellation and the
 * crash of its node. */
#include "tests/sim/tier/tier.h"

enum { LATENCY = 20 * MS, TICK = 500 * MS };

struct call {
	struct cl_node *node;
	struct rk_object_request *request; /* NULL: it has ended */
	enum ti_fault fault;
	enum rk_object_cause cause;
	struct ti_object *object;
	struct rk_str bytes; /* PUT; null for DELETE */
	bool damaged;
	uint32_t life;
};

struct ti_object *
ti_object(const char *key)
{
	size_t len = strlen(key);
	struct ti_object *o = ti_table_find(&ti.objects, rk_hash(key, len, 0));

	if (o == NULL) {
		o = rk_arena_get(&ti.arena, 1, sizeof *o);
		o->key = memcpy(rk_arena_raw(&ti.arena, len + 1), key, len + 1);
		ti_table_add(&ti.objects, rk_hash(key, len, 0), o);
	}
	return o;
}

static bool
is_modeled(const struct ti_object *o)
{
	char id[RK_UUID_TEXT];

	for (uint32_t t = 0; t < ti.cl->plan.topics; t++)
		if (strstr(o->key, rk_uuid_text(ti.cl->topic[t].id, id)) != NULL)
			return true;
	return false;
}

bool
ti_store_is_empty(void)
{
	for (uint32_t i = 0; i < ti.objects.count; i++) {
		const struct ti_object *o = ti.objects.at[i];
		if (o->exists && is_modeled(o))
			return ti_waiting("the object %.200s outlives its topic", o->key);
	}
	return ti.cl->sim->now_us > ti.put_until_us || ti_waiting("a PUT is under way");
}

static void
apply_write(void *arg, bool lost)
{
	struct call *c = arg;
	struct ti_object *o = c->object;
	bool put = c->bytes.len >= 0, existed = o->exists;

	if (lost)
		return;
	if (cl_say_all)
		cl_tell(ti.cl, "store: node %d %s %s", c->node->id, put ? "puts" : "deletes", o->key);
	ti.covered[put ? TI_LATE_PUT : TI_LATE_DELETE] += c->request == NULL || c->life != c->node->w.life;
	o->bytes = c->bytes;
	o->version++;
	o->damaged = c->damaged;
	o->exists = put;
	o->deleted |= !put;
	if (o->segment == NULL || put == existed)
		return;
	ti.covered[put ? TI_UPLOADED : TI_REMOVED] += o == o->segment->object[ST_OBJECT_MANIFEST];
	ti.covered[TI_DISCARDED] += !put && o == o->segment->object[ST_OBJECT_MANIFEST] && !ti_expendable(o->segment->last)
	    && !ti.topic[o->segment->last->log->topic].tiered;
	if (!put && !ti.topic[o->segment->last->log->topic].tiered && !ti_expendable(o->segment->last))
		ti.discarded_ms = ti_wall_ms();
	if (!put)
		ti_segment_deleted(o->segment);
	else if (o == o->segment->object[ST_OBJECT_MANIFEST])
		ti_spoil_unnoticed(o->segment);
}

static bool
is_visible(const struct ti_object *o)
{
	return o->exists && o->arrives_us <= ti.cl->sim->now_us;
}

/* An abandoned segment leaves no hole, so no broker could know that it has to look for one again. */
void
ti_store_copy_slowly(void)
{
	uint32_t percent = (uint32_t)cl_one_of(ti.cl, 10, 50, 100);

	cl_tell(ti.cl, "store: %u%% of the segments' objects have yet to be copied to this bucket", percent);
	ti.covered[TI_PARTLY_COPIED]++;
	for (uint32_t i = 0; i < ti.objects.count; i++) {
		struct ti_object *o = ti.objects.at[i];
		if (o->exists && o->segment != NULL && ti_on_path(o->segment->last) && ti_percent(percent))
			o->arrives_us = ti.cl->sim->now_us + ti_below(25 * SECOND);
	}
}

bool
ti_store_is_copied(void)
{
	for (uint32_t i = 0; i < ti.objects.count; i++) {
		const struct ti_object *o = ti.objects.at[i];
		if (o->exists && !is_visible(o))
			return ti_waiting("the object %.200s is still being copied", o->key);
	}
	return true;
}

/* A truncated body is either reported, or passed off as the end of the object. */
static enum rk_object_cause
get(const struct call *c, struct rk_object_request *r)
{
	const struct ti_object *o = c->object;

	if (!is_visible(o))
		return RK_OBJECT_MISSING;
	r->version = ti.cl->seed % 5 == 0 ? 0 : o->version; /* some stores send no ETag */
	if (r->pos >= (uint64_t)o->bytes.len)
		return RK_OBJECT_OK;
	r->count = (uint32_t)rk_min(r->len, o->bytes.len - (int64_t)r->pos);
	if (c->fault == TI_TRUNCATING) {
		r->count = (uint32_t)ti_below(r->count);
		ti.covered[TI_TRUNCATED]++;
	}
	memcpy(r->data, o->bytes.at + r->pos, r->count);
	if (c->fault == TI_GARBLING) { /* a batch's CRC does not cover its first bytes */
		int64_t pos = ti_below(ti_percent(25) ? rk_min(r->count, KP_BATCH_HEAD) : r->count);
		((uint8_t *)r->data)[pos] ^= (uint8_t)(1 << ti_below(8));
		cl_tell(ti.cl, "store: node %d gets a wrong byte at %" PRIu64 "+%" PRId64 " of %s", c->node->id, r->pos, pos, o->key);
		ti.covered[TI_GARBLED]++;
	}
	return c->fault == TI_TRUNCATING && ti_percent(50) ? RK_OBJECT_CORRUPT : RK_OBJECT_OK;
}

/* Pages are short, so that segments lie across their borders. */
static void
list(struct rk_object_request *r)
{
	uint32_t max = 1 + (uint32_t)ti_below(ti.cl->seed % 4 == 0 ? 2 : 40);
	struct rk_object_entry *entry = rk_arena_get(&ti.arena, max, sizeof *entry);

	ti.covered[TI_LISTED]++;
	r->entry = entry;
	for (const char *after = r->after != NULL ? r->after : "";; after = entry[r->count++].key) {
		const struct ti_object *next = NULL;
		for (uint32_t i = 0; i < ti.objects.count; i++) {
			const struct ti_object *o = ti.objects.at[i];
			if (is_visible(o) && strncmp(o->key, r->key, strlen(r->key)) == 0 && strcmp(o->key, after) > 0
			    && (next == NULL || strcmp(o->key, next->key) < 0))
				next = o;
		}
		r->more = next != NULL;
		if (next == NULL || r->count == max)
			return;
		entry[r->count] = (struct rk_object_entry){ .key = next->key, .bytes = next->bytes.len };
	}
}

static void
respond(void *arg, bool lost)
{
	struct call *c = arg;
	struct rk_object_request *r = c->request;

	if (lost || r == NULL || sim_world_later(&c->node->w, respond, c))
		return;
	c->request = r->pending = NULL;
	r->count = 0;
	r->cause = c->cause == RK_OBJECT_OK && r->verb == RK_OBJECT_GET ? get(c, r) : c->cause;
	if (r->cause == RK_OBJECT_OK && r->verb == RK_OBJECT_LIST)
		list(r);
	snprintf(r->why, sizeof r->why, "%s", rk_object_cause_name(r->cause));
	sim_note(ti.cl->sim, r->cause, r->count);
	cl_running = c->node;
	r->done(r);
	sim_world_round(&c->node->w);
}

static void
respond_after(struct call *c, int64_t us)
{
	sim_at(ti.cl->sim, ti.cl->sim->now_us + us, &c->node->w.life, respond, c);
}

static enum rk_object_cause
read_body(struct call *c, struct rk_object_request *r)
{
	char *body = rk_arena_raw(&ti.arena, r->len + 1);

	c->bytes = (struct rk_str){ body, (int32_t)r->len };
	if (r->len == 0)
		return RK_OBJECT_OK;
	if (r->fill == NULL && r->file == NULL)
		memcpy(body, r->data, r->len);
	else if (r->fill != NULL ? !r->fill(r, 0, body, r->len) : rk_job_read(r->file, r->pos, body, r->len) != RK_OK)
		return RK_OBJECT_LOCAL;
	c->damaged = rk_crc32c(0, body, r->len) != r->crc32c; /* the file has changed */
	for (uint32_t pos = 0; r->part_crc32c != NULL && !c->damaged && pos < r->len; pos += r->part_bytes)
		rk_assert(r->part_crc32c[pos / r->part_bytes]
		    == rk_crc32c(0, body + pos, (size_t)rk_min(r->part_bytes, r->len - pos)));
	if (!c->damaged && c->fault == TI_SPOILING && c->object->segment != NULL) {
		ti_spoil(&c->bytes);
		c->damaged = true;
	}
	ti.covered[TI_SPOILED] += c->damaged && ti.ignores_checksums;
	r->confirmed = !ti.ignores_checksums && r->part_crc32c != NULL && r->len > r->part_bytes;
	return c->damaged && !ti.ignores_checksums ? RK_OBJECT_CORRUPT : RK_OBJECT_OK;
}

static void
start(struct rk_objects *objects, struct rk_object_request *r)
{
	struct ti_endpoint *e = rk_of(objects, struct ti_endpoint, objects);
	struct call *c = r->pending = rk_arena_get(&ti.arena, 1, sizeof *c);
	bool faulty = ti.cl->chaos && ti.cl->sim->now_us < e->until_us && ti_percent(e->percent);

	*c = (struct call){ .node = e->node, .request = r, .fault = faulty ? e->fault : TI_HEALTHY,
		.object = ti_object(r->key), .bytes = RK_STR_NULL, .life = e->node->w.life };
	int64_t response_us = 1 + ti_below(c->fault == TI_SLOW ? cl_one_of(ti.cl, 300 * MS, SECOND, 8 * SECOND) : LATENCY);
	int64_t effect_us = c->fault == TI_LATE ? response_us + ti_below(8 * SECOND) : ti_below(response_us);
	if (c->fault == TI_SLOW)
		ti.slow_until_us = rk_max(ti.slow_until_us, ti.cl->sim->now_us + response_us);
	ti.covered[TI_DELAYED] += c->fault == TI_SLOW;
	ti.covered[TI_REFUSED] += c->fault == TI_DOWN;
	ti.covered[TI_THROTTLED] += c->fault == TI_THROTTLING;
	if (c->fault == TI_DOWN)
		c->cause = (enum rk_object_cause)cl_one_of(ti.cl, RK_OBJECT_UNREACHABLE, RK_OBJECT_DENIED, RK_OBJECT_REJECTED);
	else if (c->fault == TI_THROTTLING)
		c->cause = RK_OBJECT_THROTTLED;
	else if (r->verb == RK_OBJECT_PUT)
		c->cause = read_body(c, r);
	bool writes = c->cause == RK_OBJECT_OK && (r->verb == RK_OBJECT_PUT || r->verb == RK_OBJECT_DELETE);
	if (writes && r->verb == RK_OBJECT_PUT && is_modeled(c->object))
		ti.put_until_us = rk_max(ti.put_until_us, ti.cl->sim->now_us + effect_us);
	if (writes)
		cl_after(ti.cl, effect_us, apply_write, c);
	if (response_us > r->timeout_ms * MS || (writes && (c->fault == TI_LOSING_REPLIES || c->fault == TI_LATE))) {
		c->cause = RK_OBJECT_TIMEOUT;
		ti.covered[TI_UNCONFIRMED] += writes;
	}
	respond_after(c, rk_min(response_us, r->timeout_ms * MS));
}

static void
cancel(struct rk_objects *objects, struct rk_object_request *r)
{
	struct call *c = r->pending;

	(void)objects;
	if (c == NULL || c->node->w.over || ti_percent(20))
		return;
	c->cause = RK_OBJECT_CANCELLED;
	respond_after(c, ti_below(MS));
}

void
ti_store_fail(enum ti_fault fault, uint32_t nodes, uint32_t percent, int64_t us)
{
	static const char *const name[TI_FAULTS] = { "is healthy", "is down", "is slow", "throttles", "truncates bodies",
		"returns wrong bytes", "loses replies", "applies writes late", "damages uploads" };

	cl_tell(ti.cl, "the store %s: %u%% of the requests of nodes %#x, for %" PRId64 " ms", name[fault], percent, nodes,
	    us / MS);
	for (uint32_t i = 0; i < ti.cl->nodes; i++)
		if (nodes >> i & 1) {
			ti.endpoint[i].fault = fault;
			ti.endpoint[i].percent = percent;
			ti.endpoint[i].until_us = ti.cl->sim->now_us + us;
		}
}

static void
inject_fault(void *arg, bool lost)
{
	if (lost)
		return;
	cl_after(ti.cl, 1 + ti_below(2 * TICK), inject_fault, arg);
	enum ti_fault fault = (enum ti_fault)ti_below(TI_FAULTS);
	if (!ti.cl->chaos || (ti.store_faults >> fault & 1) == 0 || ti_percent(30))
		return;
	uint32_t nodes = ti_percent(70) ? (1u << CL_NODES) - 1 : 1u << cl_some_broker(ti.cl);
	uint32_t percent = fault == TI_DOWN ? 100 : (uint32_t)cl_one_of(ti.cl, 10, 30, 80);
	ti_store_fail(fault, nodes, percent, ti_below(cl_one_of(ti.cl, SECOND, 3 * SECOND, 8 * SECOND)));
}

void
ti_store_start(void)
{
	ti.store_faults = (uint32_t)ti_below(1 << TI_FAULTS);
	ti.ignores_checksums = ti_percent(60);
	for (uint32_t i = 0; i < ti.cl->nodes; i++) {
		ti.endpoint[i] = (struct ti_endpoint){ .objects = { .start = start, .cancel = cancel, .name = "sim://bucket",
			.part_bytes = 700 }, .node = &ti.cl->node[i] };
		if (ti.cl->node[i].broker)
			ti.cl->node[i].w.env.objects = &ti.endpoint[i].objects;
	}
	cl_after(ti.cl, TICK, inject_fault, NULL);
}
