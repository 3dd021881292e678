/* send.c - answers out: memory pieces and small file pieces gathered into one sendmsg, long file pieces
 * by sendfile, never waiting for a disk.
 *
 * Before bytes of a file are sent they must be in the page cache. Small pieces are read with RWF_NOWAIT
 * beside the memory pieces around them; for a long one cachestat (Linux 6.5) or a few probing reads tell.
 * What is cold is read by a worker first, and the connection goes on when it is there. While pieces
 * follow that cannot go in the same call the socket is corked, so that no half-filled packet leaves. */
#include <fcntl.h>
#include <linux/magic.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include "src/host/net/porter.h"
#include "src/host/net/slice.h"

#ifndef SYS_cachestat
#define SYS_cachestat 451
#endif

struct host_warmup {
	struct host_task task;
	struct host_conn *conn; /* NULL: it died meanwhile */
	struct host_file *file;
	uint64_t pos;
	uint32_t len;
	int fd;
};

/* A place in the queue of answers. */
struct cursor {
	struct host_send *send;
	uint32_t at, done;
};

static struct host_world *
world_of(struct host_conn *c)
{
	return host_of(c->conn.env);
}

void
host_conn_wants_write(struct host_conn *c)
{
	struct host_world *w = world_of(c);

	if (c->head != NULL && !c->blocked && c->warmup == NULL && c->loan == NULL && !c->dead && rk_list_empty(&c->dirty))
		rk_list_add(c->heavy ? &w->heavy : &w->dirty, &c->dirty);
}

void
host_conn_send(struct rk_conn *conn, struct rk_out *out)
{
	struct host_conn *c = host_conn_of(conn);

	rk_assert(!out->over);
	if (c->dead || c->closing) {
		rk_out_drop(out); /* node_gone is on its way */
		return;
	}
	host_coalesce_response(c);
	host_conn_queue(c, out->piece, out->count);
	rk_out_init(out, out->arena);
	if (c->loan != NULL)
		host_loan_send(c, c->tail);
}

void
host_conn_queue(struct host_conn *c, struct rk_piece *piece, uint32_t count)
{
	struct host_send *s = rk_new(struct host_send);

	*s = (struct host_send){ .piece = piece, .count = count };
	host_slice_classify(c, s);
	if (c->head == NULL)
		c->head = s;
	else
		c->tail->next = s;
	c->tail = s;
	host_conn_wants_write(c);
}

void
host_conn_drop_sends(struct host_conn *c)
{
	while (c->head != NULL) {
		struct host_send *s = c->head;
		c->head = s->next;
		for (uint32_t i = s->at; i < s->count; i++)
			rk_piece_drop(&s->piece[i]);
		rk_mem_put(s);
	}
	if (c->warmup != NULL)
		c->warmup->conn = NULL;
	c->warmup = NULL;
}

/* --- cold pages */

static void
run_warmup(void *arg)
{
	struct host_warmup *u = arg;

	host_fd_bring(u->fd, u->pos, u->pos + u->len);
}

static void
warmup_done(void *arg, enum rk_err err)
{
	struct host_warmup *u = arg;
	struct host_conn *c = u->conn;

	(void)err;
	host_file_unpin(u->file);
	host_file_drop(&u->file->file);
	if (c != NULL) {
		c->warmup = NULL;
		c->warm_to = u->pos + u->len;
		host_conn_wants_write(c);
	}
	rk_mem_put(u);
}

static void
warm_up(struct host_conn *c, struct host_file *f, uint64_t pos, uint32_t len)
{
	if (world_of(c)->porter != NULL) {
		host_conn_stop(c);
		return;
	}
	struct host_warmup *u = rk_new(struct host_warmup);
	*u = (struct host_warmup){ .conn = c, .file = f, .pos = pos, .len = len, .fd = f->fd };
	u->task = (struct host_task){ .lane = host_pool_cold(&world_of(c)->pool), .fn = run_warmup, .done = warmup_done,
		.arg = u };
	rk_list_init(&u->task.link);
	host_file_hold(&f->file);
	host_file_pin(f);
	c->warmup = u;
	world_of(c)->warmups++;
	host_pool_give(&world_of(c)->pool, &u->task);
}

/* preadv2 without waiting: bytes read, or -1 with EAGAIN when the page is cold. */
static ssize_t
peek(struct host_world *w, int fd, uint64_t pos, void *to, uint32_t len, bool may_wait)
{
	struct iovec v = { .iov_base = to, .iov_len = len };

	if (!may_wait && !w->no_nowait) {
		ssize_t n = preadv2(fd, &v, 1, (off_t)pos, RWF_NOWAIT);
		if (n >= 0 || (errno != EOPNOTSUPP && errno != ENOSYS && errno != EINVAL))
			return n;
		w->no_nowait = true;
	}
	return pread(fd, to, len, (off_t)pos);
}

static bool
probe(struct host_world *w, int fd, uint64_t pos, uint32_t len)
{
	enum { STRIDE = 64 * 1024 };
	char byte;

	for (uint32_t at = 0; at < len; at += STRIDE)
		if (peek(w, fd, pos + at, &byte, 1, false) < 0 && errno == EAGAIN)
			return false;
	return peek(w, fd, pos + len - 1, &byte, 1, false) >= 0 || errno != EAGAIN;
}

static bool
is_on_overlay(int fd)
{
	struct statfs fs;

	return fstatfs(fd, &fs) == 0 && fs.f_type == OVERLAYFS_SUPER_MAGIC;
}

/* On overlayfs the pages belong to the underlying file: cachestat counts none, and RWF_NOWAIT is not supported. A
 * mapping does reach that file. */
static bool
is_resident(int fd, uint64_t pos, uint32_t len)
{
	size_t page = (size_t)getpagesize(), bytes = pos % page + len, pages = (bytes + page - 1) / page;
	char *map = mmap(NULL, bytes, PROT_READ, MAP_SHARED, fd, (off_t)(pos - pos % page));
	unsigned char in_core[1024];
	bool all = true;

	if (map == MAP_FAILED)
		return false;
	for (size_t at = 0; all && at < pages; at += sizeof in_core) {
		size_t count = (size_t)rk_min((int64_t)(pages - at), sizeof in_core);
		all = mincore(map + at * page, count * page, in_core) == 0;
		for (size_t i = 0; all && i < count; i++)
			all = (in_core[i] & 1) != 0;
	}
	munmap(map, bytes);
	return all;
}

static bool
is_warm(struct host_world *w, int fd, uint64_t pos, uint32_t len)
{
	struct { uint64_t off, len; } range = { pos, len };
	struct { uint64_t cached, dirty, writeback, evicted, recently; } st;
	uint64_t page = (uint64_t)getpagesize();
	char last;

	if (w->no_cachestat || syscall(SYS_cachestat, fd, &range, &st, 0) != 0) {
		w->no_cachestat = true;
		return w->no_nowait && is_on_overlay(fd) ? is_resident(fd, pos, len) : probe(w, fd, pos, len);
	}
	if (st.cached == 0 && is_on_overlay(fd))
		return is_resident(fd, pos, len);
	/* What is being read is counted, too; its end comes last. */
	return st.cached >= (pos + len - 1) / page - pos / page + 1
	    && (peek(w, fd, pos + len - 1, &last, 1, false) >= 0 || errno != EAGAIN);
}

/* Reads what is there, for nothing: that alone is certain on every file system. */
static bool
would_wait(struct host_world *w, int fd, uint64_t pos, uint32_t len)
{
	for (uint32_t got = 0; got < len;) {
		ssize_t n = peek(w, fd, pos + got, w->scratch, (uint32_t)rk_min(len - got, HOST_SCRATCH), false);
		if (n <= 0)
			return n < 0 && errno == EAGAIN;
		got += (uint32_t)n;
	}
	return false;
}

bool
host_cold(struct rk_env *e, struct rk_file *file, uint64_t pos, uint32_t len)
{
	if (file == NULL || host_of(e)->no_nowait || host_file_warm_fd(host_file_of(file)) != RK_OK)
		return false;
	int fd = host_file_of(file)->fd;
	/* One miss would start the kernel's readahead, which then continues with every read: see read_check.h. */
	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
	bool cold = would_wait(host_of(e), fd, pos, len);
	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_NORMAL);
	return cold;
}

/* --- moving on */

static void
cork(struct host_conn *c, bool on)
{
	int flag = on;

	if (c->corked == on)
		return;
	c->corked = on;
	(void)setsockopt(c->fd, IPPROTO_TCP, TCP_CORK, &flag, sizeof flag);
}

void
host_conn_advance(struct host_conn *c, uint64_t n)
{
	world_of(c)->bytes_out += n;
	c->account.moved += (uint32_t)n;
	for (struct host_send *s = c->head; s != NULL && n > 0; s = s->next)
		while (n > 0 && s->at < s->count) {
			struct rk_piece *p = &s->piece[s->at];
			uint32_t left = p->len - s->done;
			if (n < left) {
				s->done += (uint32_t)n;
				return;
			}
			n -= left;
			if (p->kind != RK_MEM && world_of(c)->porter == NULL)
				rk_piece_drop(p);
			s->at++;
			s->done = 0;
			c->warm_to = 0;
		}
	rk_assert(n == 0);
}

static bool
step_cursor(struct cursor *k)
{
	while (k->send != NULL && k->at == k->send->count) {
		k->send = k->send->next;
		if (k->send != NULL) {
			k->at = k->send->at;
			k->done = k->send->done;
		}
	}
	return k->send != NULL;
}

/* For a porter the core has seen to it. */
static bool
is_open(struct host_conn *c, struct host_file *f)
{
	return world_of(c)->porter != NULL || host_file_warm_fd(f) == RK_OK;
}

/* --- gathering */

struct gather {
	struct iovec v[HOST_IOV];
	int count;
	uint32_t bytes, scratch_used;
	bool more, failed;
};

/* Reads a small file piece into the scratch buffer; false: gathering ends before it. */
static bool
gather_file(struct host_conn *c, struct gather *g, struct rk_piece *p, uint32_t done)
{
	struct host_world *w = world_of(c);
	struct host_file *f = host_file_of(p->u.in.file);
	uint64_t pos = p->u.in.pos + done;
	uint32_t len = p->len - done;

	if (len > HOST_SMALL || len > HOST_SCRATCH - g->scratch_used)
		return false;
	if (!is_open(c, f)) {
		g->failed = true;
		return false;
	}
	ssize_t n = peek(w, f->fd, pos, w->scratch + g->scratch_used, len, g->count == 0 && c->warm_to >= pos + len);
	if (n == (ssize_t)len) {
		g->v[g->count++] = (struct iovec){ w->scratch + g->scratch_used, len };
		g->scratch_used += len;
		return true;
	}
	/* Only the piece at the head may be warmed: its turn comes when the rest has left. */
	if (g->count == 0 && c->warm_to < pos + len)
		warm_up(c, f, pos, len);
	else if (g->count == 0)
		g->failed = true;
	return false;
}

static void
gather(struct host_conn *c, struct gather *g, uint32_t most)
{
	struct cursor k = { c->head, c->head->at, c->head->done };

	g->count = 0;
	g->bytes = g->scratch_used = 0;
	g->more = g->failed = false;
	while (step_cursor(&k)) {
		struct rk_piece *p = &k.send->piece[k.at];
		if (g->count == HOST_IOV || g->bytes >= most || (p->kind == RK_FILE && !gather_file(c, g, p, k.done))) {
			g->more = true;
			return;
		}
		uint32_t left = p->len - k.done, len = p->kind != RK_FILE ? (uint32_t)rk_min(left, most - g->bytes) : left;
		if (p->kind != RK_FILE)
			g->v[g->count++] = (struct iovec){ (void *)(uintptr_t)(p->u.mem + k.done), len };
		g->bytes += len;
		if (len < left) {
			g->more = true;
			return;
		}
		k.at++;
		k.done = 0;
	}
}

/* What the line said of n bytes: true when some have left. */
static bool
sent(struct host_conn *c, enum host_step step, uint32_t n, uint32_t *budget)
{
	if (step == HOST_DONE) {
		*budget -= rk_min(n, *budget);
		host_conn_advance(c, n);
		if (c->conn.ours)
			host_path_used(c);
		return n > 0;
	}
	c->blocked = step == HOST_WAITS_WRITE || step == HOST_WAITS_READ;
	c->cooling = c->blocked;
	c->send_on_read = step == HOST_WAITS_READ;
	if (!c->blocked)
		host_conn_kill(c, RK_DEBUG, c->trouble);
	return false;
}

static void
lost_file(struct host_conn *c, struct host_file *f, const char *why)
{
	static struct rk_say_limit limit;
	char path[PATH_MAX];

	if (world_of(c)->porter != NULL) {
		host_conn_stop(c);
		return;
	}
	(void)!host_name_path(f->name, path);
	rk_say_limited(&limit, world_of(c)->now_ms, RK_ERROR,
	    "Failed to send %s to %s: %s. Closing the connection so that the client retries.", path, c->peer, why);
	host_conn_kill(c, RK_DEBUG, "a file could not be read while a response was being sent");
}

/* The head of the queue is a long file piece. */
static bool
send_file(struct host_conn *c, uint32_t *budget)
{
	struct host_send *s = c->head;
	struct rk_piece *p = &s->piece[s->at];
	struct host_file *f = host_file_of(p->u.in.file);
	uint64_t pos = p->u.in.pos + s->done;
	uint32_t n = 0, len = (uint32_t)rk_min(p->len - s->done, HOST_CHUNK);

	if (!is_open(c, f)) {
		lost_file(c, f, "the file cannot be opened");
		return false;
	}
	if (c->warm_to <= pos || c->cooling) {
		uint64_t to = c->warm_to > pos ? c->warm_to : pos + len;
		c->cooling = false;
		if (!is_warm(world_of(c), f->fd, pos, (uint32_t)(to - pos))) {
			warm_up(c, f, pos, (uint32_t)(to - pos));
			return false;
		}
		c->warm_to = to;
	}
	len = (uint32_t)rk_min(rk_min(len, *budget), (int64_t)(c->warm_to - pos));
	if (p->len - s->done > len || s->at + 1 < s->count)
		cork(c, true);
	enum host_step step = c->line->send_file(c, f->fd, pos, len, &n);
	if (step == HOST_NO_FILE) {
		lost_file(c, f, c->trouble);
		return false;
	}
	return sent(c, step, n, budget);
}

static bool
send_gathered(struct host_conn *c, struct gather *g, uint32_t *budget)
{
	uint32_t n = 0;
	enum host_step step = c->line->send(c, g->v, g->count, g->more, &n);

	return sent(c, step, n, budget);
}

/* Takes the answers that have left off the queue; returns how many. */
static uint32_t
shift(struct host_conn *c)
{
	uint32_t n = 0;

	for (; c->head != NULL && c->head->at == c->head->count; n++) {
		struct host_send *s = c->head;
		c->head = s->next;
		rk_mem_put(s);
	}
	return n;
}

/* Sends about one slice. It ends after HOST_GIVE bytes if the turn is over: many small file pieces take long. */
static void
send_turn(struct host_conn *c, uint32_t slice)
{
	struct host_world *w = world_of(c);
	uint32_t budget = slice, left = shift(c);
	struct gather g;

	(void)rk_work_for(c->conn.env, &c->conn.took_ns);
	for (bool going = true; going && c->head != NULL && budget > 0; left += shift(c)) {
		gather(c, &g, (uint32_t)rk_max(budget, HOST_GIVE));
		if (g.failed)
			lost_file(c, host_file_of(c->head->piece[c->head->at].u.in.file), "the file was truncated");
		if (c->dead || c->warmup != NULL)
			break;
		going = g.count > 0 ? send_gathered(c, &g, &budget) : send_file(c, &budget);
		if (budget > 0 && slice - budget >= HOST_GIVE && host_turn_over(w))
			going = false;
	}
	if (c->head == NULL)
		cork(c, false);
	if (left > 0)
		host_conn_touch(c);
	if (left > 0 && w->porter != NULL)
		host_porter_sent(c, left);
	for (; left > 0 && !c->dead && w->porter == NULL; left--) {
		w->called = true;
		node_sent(w->node, &c->conn);
	}
	if (c->closing && c->head == NULL)
		host_conn_kill(c, RK_DEBUG, "the last response was sent");
	if (c->blocked || c->account.charged > 0)
		host_budget_settle(c);
	c->heavy = c->head != NULL;
	host_conn_wants_write(c);
}

void
host_conns_send(struct host_world *w)
{
	struct rk_list batch;

	rk_list_init(&batch);
	while (!rk_list_empty(&w->dirty)) {
		struct rk_list *m = w->dirty.next;
		rk_list_del(m);
		rk_list_add(&batch, m);
	}
	while (!rk_list_empty(&batch)) {
		struct host_conn *c = rk_of(batch.next, struct host_conn, dirty);
		rk_list_del(&c->dirty);
		send_turn(c, HOST_GIVE);
	}
	for (struct rk_list *last = w->heavy.prev, *m = NULL; m != last && !rk_list_empty(&w->heavy);) {
		m = w->heavy.next; /* as host_conns_read does */
		struct host_conn *c = rk_of(m, struct host_conn, dirty);
		uint32_t slice = host_slice_bytes(c);
		uint64_t before = w->bytes_out;
		rk_list_del(m);
		send_turn(c, slice);
		w->turns.heavy_bytes += w->bytes_out - before;
		if (host_turn_over(w))
			break;
	}
	(void)rk_work_for(&w->env, NULL);
}
