/* read_check.c - checks batches before they are served: see read_check.h. */
#include "storage/integrity/read_check.h"
#include "base/device.h"
#include "base/direct/tail.h"
#include "base/mem.h"
#include "storage/log/log_in.h"

enum {
	TRUSTED_MS = 1000,
	UNUSED_MS = 10000,      /* a worker's result waits this long for its reader */
	RETURN_MS = 5000,       /* a reader that comes back within this time is read ahead for */
	HUNG_MS = 10000,        /* a check that takes longer no longer keeps others from being started */
	SHORT_BYTES = 32 << 10, /* take less time to check than to pass to a worker and back */
	WINDOW_BYTES = 64 << 10,
	PREFETCH_BYTES = 192 << 10, /* from the start of the window; a commit waits for this much of each worker's reads */
	RESULTS_MAX = 64,
	LANES = 4,              /* for each directory */
	CRC_FROM = 21,
};

/* Intact batches of one segment. */
struct st_checked {
	int64_t segment, until_ms;
	uint32_t pos, end;
	int64_t next;        /* the offset and the epoch that the batch at end continues */
	int32_t epoch;
	enum st_fault fault; /* of the batch at end */
	bool cut_short;      /* the check could not go beyond end */
	bool once;           /* it is so short that each read checks it again */
};

/* One check. A worker touches nothing else. */
struct check {
	struct st_bring bring;
	struct rk_file *file;
	uint32_t stop;     /* the batches that begin before it are checked */
	uint32_t readable; /* no byte from here on is read */
	uint32_t size;     /* of the segment */
	int64_t began_ms;
	bool in_job;
	bool exact;        /* it avoids the kernel's readahead */
	bool located;      /* the first batch must have exactly the offset order.next */
	struct st_order order;
	struct st_epochs epochs;
	struct st_checked result;
};

struct window {
	uint32_t from, have;
	uint32_t prefetched; /* a worker has asked the disk for the bytes before it */
	uint8_t bytes[WINDOW_BYTES];
};

/* --- the check */

static void
prefetch(const struct check *c, struct window *w, uint32_t end)
{
	const struct rk_world *world = c->file->env->world;

	if (c->exact && end > w->prefetched && world->job_prefetch_file != NULL)
		world->job_prefetch_file(c->file, w->prefetched, end - w->prefetched);
	w->prefetched = (uint32_t)rk_max(w->prefetched, end);
}

/* Points to the bytes from pos on, of which at least need are in the window. The caller may want them up to end. */
static enum rk_err
view(const struct check *c, struct window *w, uint32_t pos, uint32_t need, uint32_t end, const uint8_t **at)
{
	if ((uint64_t)pos + need > c->readable)
		return RK_TRUNCATED;
	if (pos < w->from || pos + need > w->from + w->have) {
		uint32_t wanted = (uint32_t)rk_min(rk_max(rk_max(end, c->stop), pos) + KP_BATCH_HEAD, c->readable);
		uint32_t len = (uint32_t)rk_min(wanted - pos, WINDOW_BYTES);
		prefetch(c, w, (uint32_t)rk_min(wanted, (int64_t)pos + PREFETCH_BYTES));
		enum rk_err err = c->in_job ? rk_job_read(c->file, pos, w->bytes, len) : rk_file_read(c->file, pos, w->bytes, len);
		if (err != RK_OK)
			return err;
		w->from = pos;
		w->have = len;
	}
	*at = w->bytes + (pos - w->from);
	return RK_OK;
}

/* Sets *fault for the batch at pos, and copies its header. An error leaves open whether it is damaged. */
static enum rk_err
check_batch(const struct check *c, struct window *w, uint32_t pos, uint8_t head[KP_BATCH_HEAD], enum st_fault *fault)
{
	const uint8_t *at;

	*fault = ST_BAD_HEADER;
	if (c->size - pos < KP_BATCH_HEAD)
		return RK_OK;
	enum rk_err err = view(c, w, pos, KP_BATCH_HEAD, pos, &at);
	if (err != RK_OK || !st_order_is_header(at, c->size - pos))
		return err;
	memcpy(head, at, KP_BATCH_HEAD);
	uint32_t end = pos + (uint32_t)kp_batch_bytes(head), crc = 0;
	if (end > c->readable)
		return RK_TRUNCATED;
	for (uint32_t from = pos + CRC_FROM, len; from < end; from += len) {
		if ((err = view(c, w, from, 1, end, &at)) != RK_OK)
			return err;
		len = (uint32_t)rk_min(end, w->from + w->have) - from;
		crc = rk_crc32c(crc, at, len);
	}
	bool moved = c->located && pos == c->result.pos && kp_batch_base(head) != c->order.next;
	*fault = crc != kp_batch_crc(head) ? ST_BAD_CRC : moved ? ST_BAD_OFFSET : ST_SOUND;
	if (*fault != ST_SOUND || st_order_continues(&c->order, head))
		return RK_OK;
	at = NULL;
	if (c->size - end >= KP_BATCH_HEAD && (err = view(c, w, end, KP_BATCH_HEAD, end, &at)) != RK_OK)
		return err;
	*fault = st_order_check(&c->order, head, at);
	return RK_OK;
}

/* Fills in the result. RK_TRUNCATED: a batch reaches beyond the readable bytes. RK_NOT_AT_HAND, in haste. */
static enum rk_err
run(struct check *c)
{
	struct st_checked *r = &c->result;
	struct window w;
	uint8_t head[KP_BATCH_HEAD];
	enum rk_err err = RK_OK;

	w.from = w.have = 0;
	w.prefetched = r->end;
	/* Bytes after the segment's last offset are preallocated space. */
	while (r->end < c->stop && (c->order.next < c->order.end || (c->located && r->end == r->pos))) {
		if ((err = check_batch(c, &w, r->end, head, &r->fault)) != RK_OK)
			r->fault = err == RK_TRUNCATED || err == RK_NOT_AT_HAND ? ST_SOUND : ST_UNREADABLE;
		if (err != RK_OK || r->fault != ST_SOUND)
			break;
		st_order_advance(&c->order, head);
		r->end += (uint32_t)kp_batch_bytes(head);
	}
	r->next = c->order.next;
	r->epoch = c->order.epoch;
	r->cut_short = r->end < c->stop || r->end == c->size;
	return err;
}

/* from: where the check begins, as a result without batches. */
static struct check
new_check(struct st_log *l, struct st_segment *s, struct st_checked from, uint32_t bytes, bool located)
{
	struct check c = { .file = s->log, .stop = (uint32_t)rk_min((int64_t)from.end + bytes, s->bytes), .readable = s->bytes,
		.size = s->bytes, .located = located, .order = st_segment_order(l, s, from.next),
		.result = { .segment = s->base, .pos = from.end, .end = from.end, .once = bytes <= SHORT_BYTES } };

	c.order.epoch = from.epoch;
	return c;
}

/* --- results */

static void
remember(struct st_log *l, struct st_checked result, int64_t for_ms)
{
	struct st_check_log *k = &l->hot->check;
	int64_t now_ms = rk_now(st_log_env(l));
	uint32_t oldest = 0;

	result.until_ms = now_ms + for_ms;
	for (uint32_t i = 1; i < k->count; i++)
		if (k->checked[i].until_ms < k->checked[oldest].until_ms)
			oldest = i;
	if (k->count == 0 || (k->count < RESULTS_MAX && k->checked[oldest].until_ms > now_ms)) {
		(void)rk_mem_room((void **)&k->checked, k->count, &k->cap, sizeof result);
		oldest = k->count++;
	}
	k->checked[oldest] = result;
}

static bool
is_valid(const struct st_log *l, const struct st_checked *c, int64_t segment)
{
	return c->segment == segment && c->until_ms > rk_now(st_log_env(l));
}

/* Joins the results that continue r. */
static struct st_checked
extend(const struct st_log *l, struct st_checked r)
{
	const struct st_check_log *k = &l->hot->check;

	for (bool grew = true; grew;) {
		grew = false;
		for (uint32_t i = 0; i < k->count; i++) {
			const struct st_checked *c = &k->checked[i];
			if (!is_valid(l, c, r.segment) || c->pos > r.end || c->end < r.end)
				continue;
			if (c->end > r.end) {
				grew = true;
				r = (struct st_checked){ r.segment, .pos = r.pos, .end = c->end, .next = c->next,
					.epoch = c->epoch };
			}
			r.cut_short |= c->cut_short;
			r.fault = c->fault != ST_SOUND ? c->fault : r.fault;
		}
	}
	return r;
}

/* The bytes from pos to end are served. Without any, the failure at pos is reported, and the next read retries. */
static void
use(struct st_log *l, int64_t segment, uint32_t pos, uint32_t end)
{
	struct st_check_log *k = &l->hot->check;
	int64_t until_ms = rk_now(st_log_env(l)) + TRUSTED_MS;

	for (uint32_t i = 0; i < k->count; i++) {
		struct st_checked *c = &k->checked[i];
		if (c->segment == segment && (pos == end ? c->end == pos : c->pos < end && c->end > pos))
			c->until_ms = c->once || pos == end ? 0 : rk_min(c->until_ms, until_ms);
	}
}

/* --- workers */

static void
work(void *arg)
{
	(void)!run(arg);
}

static void
release(struct check *c)
{
	rk_file_unpin(c->file);
	rk_file_drop(c->file);
	st_epochs_free(&c->epochs);
}

static void
on_checked(struct st_bring *b)
{
	struct check *c = rk_of(b, struct check, bring);

	if (b->log != NULL && !c->bring.outdated)
		remember(b->log, c->result, UNUSED_MS);
	release(c);
	st_bring_tell(b);
}

static void
on_dropped(struct st_bring *b)
{
	release(rk_of(b, struct check, bring));
	st_bring_free(b);
}

/* The check in progress that this is a part of; NULL: it is other work. */
static struct check *
check_of(struct rk_list *m)
{
	struct st_bring *b = rk_of(m, struct st_bring, in);

	return b->again == on_checked ? rk_of(b, struct check, bring) : NULL;
}

/* A worker cannot read the write buffers. */
static uint32_t
file_bytes(const struct st_segment *s)
{
	return s->log->tail == NULL ? s->bytes : (uint32_t)rk_min(rk_tail_start(s->log->tail), s->bytes);
}

static const struct check *
check_at(struct st_log *l, const struct st_segment *s, uint32_t pos)
{
	rk_list_each(&l->brings, m) {
		const struct check *c = check_of(m);
		if (c != NULL && !c->bring.outdated && c->file == s->log && c->result.pos <= pos && pos < c->stop)
			return c;
	}
	return NULL;
}

/* Has a worker check the bytes after the result, unless one is at it. False: the file cannot be opened. */
static bool
start(struct st_log *l, struct st_segment *s, struct st_checked from, uint32_t bytes, bool located)
{
	if (check_at(l, s, from.end) != NULL)
		return true;
	if (st_log_env(l)->world->file_pin(s->log) != RK_OK) /* rk_file_pin would end the write buffers */
		return false;
	rk_file_hold(s->log);
	struct check *c = rk_new(struct check);
	*c = new_check(l, s, from, bytes, located);
	c->in_job = true;
	c->began_ms = rk_now(st_log_env(l));
	c->exact = c->began_ms < l->hot->check.copied_until_ms;
	c->readable = file_bytes(s);
	st_epochs_copy(&c->epochs, &l->hot->epochs);
	c->order.epochs = &c->epochs;
	c->bring = (struct st_bring){ .log = l, .offset = -1, .again = on_checked, .drop = on_dropped };
	rk_list_init(&c->bring.in);
	uint32_t lanes = (uint32_t)(rk_hash(&l->dir->id, sizeof l->dir->id, 0) % (RK_READ_LANES / LANES)) * LANES;
	st_bring_job(&c->bring, RK_READ_LANE + lanes + l->dir->checks++ % LANES, work);
	return true;
}

/* --- readers */

/* True if a worker can check the batch, which may take the next header too. */
static bool
is_in_file(const struct st_segment *s, const struct st_place *p)
{
	return file_bytes(s) == s->bytes || (int64_t)p->pos + p->len + KP_BATCH_HEAD <= file_bytes(s);
}

/* Checks on this thread. False: that would wait for the disk, or take too long. */
static bool
check_now(struct st_log *l, const struct st_place *p, const struct st_check_request *q, struct st_checked *r)
{
	struct st_segment *s = &l->hot->seg[p->seg];
	struct check c = new_check(l, s, *r, q->patient ? 1 : q->bytes, true);
	struct rk_lack lack = { 0 };
	bool has_worker = !q->patient && is_in_file(s, p);

	if (has_worker && q->bytes > SHORT_BYTES)
		return false;
	if (has_worker)
		c.readable = (uint32_t)rk_min(c.readable, (int64_t)p->pos + 2 * SHORT_BYTES);
	st_log_env(l)->haste = q->patient ? NULL : &lack;
	enum rk_err err = run(&c);
	st_log_env(l)->haste = NULL;
	if (lack.file != NULL && has_worker)
		rk_file_drop(lack.file);
	else if (lack.file != NULL)
		st_bring_lack(l, lack);
	if (err == RK_NOT_AT_HAND || err == RK_TRUNCATED)
		return false;
	*r = c.result;
	r->once = true;
	if (q->preparing)
		remember(l, *r, 1);
	return true;
}

static bool
is_over_budget(const struct st_check_request *q)
{
	return q->budget != NULL && *q->budget < 0;
}

static void
charge(const struct st_check_request *q)
{
	if (q->budget != NULL)
		*q->budget -= q->bytes;
}

/* Notes a read. True if it continues a recent one. A reader that takes turns among very many partitions would come back
 * only after the result of a read-ahead has expired. */
static bool
reader_has_returned(struct st_log *l, uint32_t pos, uint32_t bytes)
{
	struct st_served *all = l->hot->check.served, *slot = all;
	int64_t now_ms = rk_now(st_log_env(l));
	bool returned = false;

	for (uint32_t i = 0; i < rk_countof(l->hot->check.served) && !returned; i++) {
		returned = all[i].pos < pos && pos <= all[i].end && now_ms < all[i].until_ms;
		if (returned || all[i].until_ms < slot->until_ms)
			slot = &all[i];
	}
	*slot = (struct st_served){ pos, pos + bytes, now_ms + RETURN_MS };
	return returned;
}

/* Has a worker check what the results lack. */
static enum rk_err
wait_for_worker(struct st_log *l, const struct st_place *p, const struct st_check_request *q, struct st_checked r)
{
	struct st_segment *s = &l->hot->seg[p->seg];
	const struct check *c = check_at(l, s, r.end);
	bool located = r.end == p->pos, hangs = c != NULL && rk_now(st_log_env(l)) - c->began_ms >= HUNG_MS;

	if ((located && !is_in_file(s, p)) || is_over_budget(q) || hangs)
		return RK_NOT_AT_HAND;
	charge(q);
	return start(l, s, r, p->pos + q->bytes - r.end, located) ? RK_NOT_AT_HAND : RK_KAFKA_STORAGE_ERROR;
}

enum rk_err
st_check_read(struct st_log *l, const struct st_place *p, struct st_check_request *q)
{
	struct st_segment *s = &l->hot->seg[p->seg];

	rk_assert(p->len > 0 && q->bytes >= p->len && q->bytes <= s->bytes - p->pos && s->log != NULL);
	if (st_check_is_fresh(l, p->base))
		return RK_OK;
	struct st_checked r = { s->base, .pos = p->pos, .end = p->pos, .next = p->base, .epoch = p->epoch };
	r = extend(l, r);
	if (r.end == p->pos && r.fault == ST_SOUND) {
		if ((q->preparing && is_over_budget(q)) || !check_now(l, p, q, &r))
			return wait_for_worker(l, p, q, r);
	} else if (r.end - p->pos < q->bytes && !r.cut_short && !q->partial) {
		return wait_for_worker(l, p, q, r);
	}
	charge(q);
	uint32_t wanted = q->bytes;
	q->bytes = r.end - p->pos < p->len ? 0 : (uint32_t)rk_min(wanted, r.end - p->pos);
	if (!q->preparing) {
		use(l, s->base, p->pos, p->pos + q->bytes);
		if (q->bytes == 0)
			st_damage_suspect(l, s->base, p->pos, p->base, r.fault != ST_SOUND ? r.fault : ST_BAD_HEADER);
		else if (wanted > SHORT_BYTES && (q->partial || reader_has_returned(l, p->pos, q->bytes)) && !r.cut_short
		    && r.end - p->pos < 2 * (uint64_t)wanted && r.end < file_bytes(s) && !st_check_is_fresh(l, r.next))
			(void)start(l, s, r, wanted, false);
	}
	return q->bytes > 0 ? RK_OK : RK_KAFKA_STORAGE_ERROR;
}

void
st_log_note_copy(struct st_log *l)
{
	if (l->hot != NULL)
		l->hot->check.copied_until_ms = rk_now(st_log_env(l)) + RETURN_MS;
}

/* --- appends */

bool
st_check_is_fresh(const struct st_log *l, int64_t offset)
{
	int64_t now_ms = rk_now(st_log_env(l));

	for (int i = 0; l->hot != NULL && i < 2; i++)
		if (offset >= l->hot->check.written[i].offset && now_ms < l->hot->check.written[i].until_ms)
			return true;
	return false;
}

void
st_check_note_append(struct st_log *l)
{
	struct st_check_log *k = &l->hot->check;
	int64_t now_ms = rk_now(st_log_env(l));

	if (k->written[1].until_ms - now_ms > TRUSTED_MS / 2)
		return;
	k->written[0] = k->written[1];
	k->written[1].offset = l->end;
	k->written[1].until_ms = now_ms + TRUSTED_MS;
}
