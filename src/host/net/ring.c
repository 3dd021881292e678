/* ring.c - see ring.h. Both sides exchange asleep, the writer after it has put and the reader before it looks: whoever
 * comes second sees what the other did. */
#include <sys/eventfd.h>
#include "base/mem.h"
#include "src/host/net/ring.h"

enum { STRETCH = 255 };

struct host_stretch {
	atomic_uint count;
	struct host_stretch *next; /* is there before count is STRETCH */
	struct host_message at[STRETCH];
};

bool
host_ring_open(struct host_ring *r)
{
	r->first = r->last = rk_new(struct host_stretch);
	r->bell = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	return r->bell >= 0;
}

void
host_ring_close(struct host_ring *r)
{
	for (struct host_stretch *s = r->first, *next; s != NULL; s = next) {
		next = s->next;
		rk_mem_put(s);
	}
	if (r->bell >= 0)
		close(r->bell);
}

void
host_ring_put(struct host_ring *r, struct host_message m)
{
	struct host_stretch *s = r->last;
	unsigned count = atomic_load_explicit(&s->count, memory_order_relaxed);

	rk_assert(count < STRETCH);
	s->at[count++] = m;
	if (count == STRETCH)
		r->last = s->next = rk_new(struct host_stretch);
	atomic_store_explicit(&s->count, count, memory_order_release);
	r->news |= !m.can_wait;
}

bool
host_ring_owes_wake(struct host_ring *r)
{
	bool news = r->news;

	r->news = false;
	return news && atomic_exchange(&r->asleep, false);
}

void
host_ring_ring(const struct host_ring *r)
{
	(void)eventfd_write(r->bell, 1);
}

void
host_ring_wake(struct host_ring *r)
{
	if (host_ring_owes_wake(r))
		host_ring_ring(r);
}

static bool
empty(struct host_ring *r)
{
	return atomic_load_explicit(&r->first->count, memory_order_acquire) == r->taken;
}

bool
host_ring_take(struct host_ring *r, struct host_message *m)
{
	struct host_stretch *s = r->first;

	if (empty(r))
		return false;
	*m = s->at[r->taken++];
	if (r->taken == STRETCH) {
		r->first = s->next;
		r->taken = 0;
		rk_mem_put(s);
	}
	return true;
}

bool
host_ring_sleep(struct host_ring *r)
{
	(void)atomic_exchange(&r->asleep, true);
	return empty(r);
}

void
host_ring_awake(struct host_ring *r)
{
	(void)atomic_exchange(&r->asleep, false);
}
