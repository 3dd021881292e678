/* loan.c - a connection while a porter has its socket, as the core sees it: see porter.h. */
#include "src/host/net/porter.h"

static void
tell(struct host_loan *l, enum host_word what, void *with, uint32_t count)
{
	rk_assert(!l->recalled);
	host_ring_put(&l->porter->to, (struct host_message){ .what = what, .count = count, .loan = l, .with = with });
}

/* What belongs to whoever has the socket. The edges that the other saw are lost: both directions are tried. */
static void
hand_over(struct host_conn *from, struct host_conn *to)
{
	rk_assert(to->frame == NULL && to->stash == NULL);
	to->frame = from->frame;
	to->want = from->want;
	to->got = from->got;
	to->stash = from->stash;
	to->stash_at = from->stash_at;
	to->stash_len = from->stash_len;
	to->account.charged += from->account.charged;
	from->account.charged = 0;
	to->half = from->half;
	to->corked = from->corked;
	to->readable = true;
	to->blocked = false;
	from->frame = from->stash = NULL;
	from->want = from->got = from->stash_at = from->stash_len = 0;
	from->readable = false;
}

/* Bytes that have come, and are no whole frame yet. */
static uint32_t
begun(const struct host_conn *c)
{
	return c->stash_len + (c->frame != NULL ? 4 + c->got : 0);
}

static void
count_in(struct host_loan *l, uint32_t bytes)
{
	uint32_t old = (uint32_t)rk_min(bytes, l->counted);

	l->counted -= old;
	host_of(l->conn->conn.env)->bytes_in += bytes - old;
}

void
host_loan_begin(struct host_conn *c, struct host_porter *p)
{
	struct host_world *w = host_of(c->conn.env);
	struct host_loan *l = rk_new(struct host_loan);
	struct host_conn *twin = rk_mem_get(sizeof *twin + 1);

	rk_assert(c->loan == NULL && c->head == NULL && c->ahead == NULL && c->warmup == NULL && c->dial == NULL);
	*l = (struct host_loan){ .twin = twin, .conn = c, .porter = p, .used = true };
	twin->conn = (struct rk_conn){ .env = &p->world.env, .node = l, .ours = c->conn.ours };
	twin->conn.frame_max = c->conn.frame_max;
	twin->conn.exempt = c->conn.exempt;
	twin->conn.remote = c->conn.remote;
	twin->fd = c->fd;
	twin->line = c->line;
	twin->line_keeps = c->line_keeps;
	rk_list_init(&twin->ready);
	rk_list_init(&twin->dirty);
	rk_list_init(&twin->lru);
	l->counted = begun(c);
	host_coalesce_stop(c);
	hand_over(c, twin);
	event_del(&c->io);
	c->loan = l;
	rk_list_add(&w->crew.loans, &l->in);
	w->crew.lent++;
	w->crew.lent_ever++;
	p->loans++;
	tell(l, HOST_LEND, NULL, 0);
}

void
host_loan_recall(struct host_conn *c)
{
	if (c->loan == NULL || c->loan->recalled)
		return;
	tell(c->loan, HOST_RECALL, NULL, 0);
	c->loan->recalled = true;
}

void
host_loan_read_on(struct host_conn *c)
{
	if (c->loan != NULL && !c->loan->recalled)
		tell(c->loan, HOST_READ_ON, NULL, 0);
}

/* Of its first count pieces. */
static void
unpin(struct host_world *w, struct host_send *s, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (s->piece[i].kind == RK_FILE) {
			host_file_unpin(host_file_of(s->piece[i].u.in.file));
			w->crew.pins--;
		}
}

void
host_loan_send(struct host_conn *c, struct host_send *s)
{
	struct host_world *w = host_of(c->conn.env);

	if (c->loan->recalled)
		return;
	for (uint32_t i = 0; i < s->count; i++) {
		if (s->piece[i].kind != RK_FILE)
			continue;
		struct host_file *f = host_file_of(s->piece[i].u.in.file);
		if (w->crew.pins >= w->files.max / 2 || host_file_warm_fd(f) != RK_OK) {
			unpin(w, s, i); /* the core needs one descriptor at a time */
			host_loan_recall(c);
			return;
		}
		host_file_pin(f);
		w->crew.pins++;
	}
	s->lent = true;
	if (c->conn.ours) /* the core keeps watching the network path */
		host_path_used(c);
	tell(c->loan, HOST_SEND, s->piece, s->count);
}

/* --- what the porter says */

static void
frame(struct host_conn *c, const struct host_message *m)
{
	struct host_frame *f = rk_new(struct host_frame), **end = &c->ahead;

	*f = (struct host_frame){ .bytes = m->with, .len = m->count, .last = m->what == HOST_LAST_FRAME,
		.verified = m->verified };
	rk_preload(f->bytes, (size_t)rk_min(f->len, 3 * RK_CACHE_LINE)); /* its header is in the porter's cache */
	while (*end != NULL)
		end = &(*end)->next;
	*end = f;
	count_in(c->loan, 4 + f->len);
	host_conn_wants_read(c);
}

static uint64_t
bytes_before(const struct host_send *s, uint32_t piece)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < piece; i++)
		sum += s->piece[i].len;
	return sum;
}

static void
sent(struct host_conn *c)
{
	struct host_world *w = host_of(c->conn.env);
	struct host_send *s = c->head;

	rk_assert(s != NULL && s->lent && s->at == 0);
	unpin(w, s, s->count);
	host_conn_advance(c, bytes_before(s, s->count));
	c->head = s->next;
	rk_mem_put(s);
	if (c->dead)
		return;
	if (c->conn.ours)
		host_path_used(c);
	w->called = true;
	node_sent(w->node, &c->conn);
	(void)rk_work_for(&w->env, NULL);
}

static void
back(struct host_loan *l)
{
	struct host_conn *c = l->conn, *twin = l->twin;
	struct host_world *w = host_of(c->conn.env);
	const char *why = twin->conn.why;

	rk_assert(l->recalled && c->loan == l);
	for (struct host_send *s = c->head; s != NULL && s->lent; s = s->next)
		unpin(w, s, s->count);
	if (twin->head != NULL)
		host_conn_advance(c, bytes_before(twin->head, twin->head->at) + twin->head->done);
	for (struct host_send *s = twin->head, *next; s != NULL; s = next) {
		next = s->next;
		rk_mem_put(s);
	}
	count_in(l, begun(twin));
	hand_over(twin, c);
	host_budget_settle(c);
	c->loan = NULL;
	rk_list_del(&l->in);
	if (--w->crew.lent == 0)
		host_frees_start(w);
	l->porter->loans--;
	rk_mem_put(twin);
	rk_mem_put(l);
	host_conn_back(c, why);
}

void
host_loans_hear(struct host_porter *p)
{
	for (struct host_message m; host_ring_take(&p->from, &m);) {
		if (m.what == HOST_PING) {
			p->pinged = false;
			continue;
		}
		struct host_conn *c = m.loan->conn;
		c->conn.took_ns += m.took_ns;
		m.loan->used = true;
		if (m.what == HOST_STOPPED) {
			host_loan_recall(c);
			continue;
		}
		if (m.what == HOST_BACK) {
			back(m.loan);
			continue;
		}
		host_conn_touch(c);
		if (m.what != HOST_SENT)
			frame(c, &m);
		while (m.what == HOST_SENT && m.count-- > 0)
			sent(c);
	}
}
