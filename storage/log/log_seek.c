/* log_seek.c - searches by time that hold up nobody: in steps, with a worker between them. */
#include "storage/log/log_in.h"
#include "base/compute/compute.h"
#include "base/mem.h"

struct st_seek {
	struct st_bring wait;
	struct st_search search;
	struct rk_task task; /* opens a batch; its account is held */
	int64_t ms, limit;
	st_found *found; /* NULL: nobody wants to know any more */
	void *arg;
	void *remote; /* the reader's search, which replaces this one; NULL: none */
	void (*cancel_remote)(void *);
};

static struct st_seek *
seek_of(struct st_bring *b)
{
	return rk_of(b, struct st_seek, wait);
}

/* No worker is at the batch any more. */
static void
let_go(struct st_search *s)
{
	rk_assert(s->opens && s->look.file != NULL);
	rk_file_unpin(s->look.file);
	rk_file_drop(s->look.file);
	s->opens = false;
}

static void
drop(struct st_bring *b)
{
	struct st_seek *k = seek_of(b);

	rk_compute_forget(&k->task);
	rk_account_drop(k->task.account);
	if (k->search.opens)
		let_go(&k->search);
	rk_mem_put(k);
}

static void
open_batch(void *wait)
{
	st_opened_look(&seek_of(wait)->search.look);
}

/* Goes on to the next thing to wait for, or to the end. */
static enum rk_err
step(struct st_seek *k, struct st_stamp *to)
{
	struct st_search *s = &k->search;

	rk_assert(!s->opens);
	s->segments = 0;
	s->patient = st_bring_patient(&k->wait);
	enum rk_err err = st_log_search(k->wait.log, k->ms, k->limit, s, to);
	if (err != RK_NOT_AT_HAND)
		return err;
	if (s->opens)
		st_bring_work(&k->wait, &k->task);
	else
		st_bring_wait(&k->wait);
	return err;
}

static void
again(struct st_bring *b)
{
	struct st_seek *k = seek_of(b);
	struct st_stamp at = {-1, -1, -1};
	enum rk_err err = RK_NOT_LEADER_OR_FOLLOWER;

	if (k->search.opens) {
		let_go(&k->search);
		k->search.opened = true;
	}
	if (b->log != NULL && k->found != NULL)
		err = step(k, &at);
	if (err == RK_NOT_AT_HAND)
		return;
	st_found *found = k->found;
	void *arg = k->arg;
	rk_list_del(&b->in);
	drop(b);
	if (found != NULL)
		found(arg, err, &at);
}

enum rk_err
st_log_seek_local(struct st_log *l, int64_t ms, int64_t limit, struct rk_account *account, struct st_stamp *to,
    st_found *found, void *arg, struct st_seek **seek)
{
	*seek = NULL;
	rk_assert(l->magic == ST_LOG_MAGIC && found != NULL && ms >= -1);
	if (st_log_env(l)->world->cold == NULL)
		return st_log_search(l, ms, limit, NULL, to);
	struct st_seek *k = rk_new(struct st_seek);
	*k = (struct st_seek){.ms = ms, .limit = limit, .found = found, .arg = arg};
	k->wait = (struct st_bring){.log = l, .offset = -1, .again = again, .drop = drop};
	k->task = (struct rk_task){.account = rk_account_hold(account), .fn = open_batch};
	k->search.lack = &k->wait.lack;
	rk_list_init(&k->wait.in);
	enum rk_err err = step(k, to);
	if (err == RK_NOT_AT_HAND)
		*seek = k;
	else
		drop(&k->wait);
	return err;
}

static void
found_remote(void *arg, enum rk_err err, const struct st_stamp *at)
{
	struct st_seek *k = arg;

	k->found(k->arg, err, at);
	rk_mem_put(k);
}

enum rk_err
st_log_seek(struct st_log *l, int64_t ms, int64_t limit, struct rk_account *account, struct st_stamp *to,
    st_found *found, void *arg, struct st_seek **seek)
{
	*seek = NULL;
	if (!l->rules->tiered || l->reader == NULL)
		return st_log_is_remote(l, l->start) ? RK_KAFKA_STORAGE_ERROR
		    : st_log_seek_local(l, ms, limit, account, to, found, arg, seek);
	struct st_seek *k = *seek = rk_new(struct st_seek);
	*k = (struct st_seek){.found = found, .arg = arg, .cancel_remote = l->reader->cancel_seek};
	k->remote = l->reader->seek(l->reader_arg, ms, limit, account, found_remote, k);
	return RK_NOT_AT_HAND;
}

void
st_seek_forget(struct st_seek *k)
{
	rk_assert(k->found != NULL);
	k->found = NULL;
	if (k->remote != NULL) {
		k->cancel_remote(k->remote);
		rk_mem_put(k);
	} else if (k->search.opens && rk_compute_cancel(&k->task)) {
		rk_list_del(&k->wait.in);
		drop(&k->wait);
	}
}
