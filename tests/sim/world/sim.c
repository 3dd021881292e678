/* sim.c - see sim.h. */
#include <signal.h>
#include "base/wary.h"
#include "tests/sim/world/rare.h"
#include "tests/sim/world/sim.h"
#include "base/mem.h"

static uint64_t runs; /* the seed of the last sim_start */

void
sim_start(struct sim *s, uint64_t seed)
{
	runs = seed;
	sim_seed(s, seed);
}

void
sim_seed(struct sim *s, uint64_t seed)
{
	rk_wary = true;
	*s = (struct sim){ .rng = seed, .digest = seed };
}

#define GAMMA UINT64_C(0x9e3779b97f4a7c15)

/* The output function of splitmix64. */
static uint64_t
mix(uint64_t z)
{
	z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9u;
	z = (z ^ z >> 27) * 0x94d049bb133111ebu;
	return z ^ z >> 31;
}

/* The key depends only on the file's name, so that every build folder gives the same histories. */
static void
register_source(struct sim_source *source)
{
	static uint32_t count;
	const char *name = strrchr(source->path, '/'), *extra = getenv("ROOKERY_EXTRA_DRAWS");

	rk_assert(count < SIM_SOURCES);
	source->index = count++;
	source->key = mix(rk_hash(name, strlen(name), 0)) + (extra != NULL ? strtoull(extra, NULL, 10) : 0) * GAMMA;
}

uint64_t
sim_draw(struct sim *s, struct sim_source *source)
{
	if (source->key == 0)
		register_source(source);
	return mix(mix(s->rng) + source->key + s->draws[source->index]++ * GAMMA);
}

void
sim_note(struct sim *s, uint64_t a, uint64_t b)
{
	uint64_t d = s->digest ^ (a * 0x9e3779b97f4a7c15u) ^ (b + 0x7f4a7c15u) * 0xbf58476d1ce4e5b9u;

	d ^= (uint64_t)s->now_us * 0x94d049bb133111ebu;
	s->digest = (d ^ d >> 29) * 0xff51afd7ed558ccdu;
}

static bool
before(const struct sim_event *a, const struct sim_event *b)
{
	return a->at_us != b->at_us ? a->at_us < b->at_us : a->number < b->number;
}

void
sim_at(struct sim *s, int64_t at_us, const uint32_t *life, sim_fn *fn, void *arg)
{
	(void)rk_mem_room((void **)&s->heap, s->count, &s->cap, sizeof *s->heap);
	struct sim_event e = { rk_max(at_us, s->now_us), s->number++, life, life != NULL ? *life : 0, fn, arg };
	uint32_t i = s->count++;

	for (; i > 0 && before(&e, &s->heap[(i - 1) / 2]); i = (i - 1) / 2)
		s->heap[i] = s->heap[(i - 1) / 2];
	s->heap[i] = e;
}

static struct sim_event
pop(struct sim *s)
{
	struct sim_event first = s->heap[0], last = s->heap[--s->count];
	uint32_t i = 0;

	for (uint32_t c = 1; c < s->count; c = 2 * i + 1) {
		if (c + 1 < s->count && before(&s->heap[c + 1], &s->heap[c]))
			c++;
		if (!before(&s->heap[c], &last))
			break;
		s->heap[i] = s->heap[c];
		i = c;
	}
	s->heap[i] = last;
	return first;
}

bool
sim_run(struct sim *s, int64_t until_us)
{
	if (s->count == 0 || s->heap[0].at_us > until_us) {
		if (until_us < INT64_MAX)
			s->now_us = rk_max(s->now_us, until_us);
		return false;
	}
	struct sim_event e = pop(s);
	rk_assert(e.at_us >= s->now_us);
	s->now_us = e.at_us;
	s->events++;
	e.fn(e.arg, e.life != NULL && *e.life != e.lived);
	return true;
}

void
sim_end(struct sim *s)
{
	while (s->count > 0) {
		struct sim_event e = pop(s);
		e.fn(e.arg, true);
	}
	rk_mem_put(s->heap);
	s->heap = NULL;
	s->cap = 0;
}

static void
dies(int sig)
{
	printf("seed %" PRIu64 " dies of signal %d\n", runs, sig);
	fflush(stdout);
	signal(sig, SIG_DFL);
	raise(sig);
}

void
sim_seeds(const char *text, uint64_t *from, uint64_t *to)
{
	static const int deadly[] = { SIGABRT, SIGSEGV, SIGBUS, SIGFPE };
	char *end;

	for (size_t i = 0; i < rk_countof(deadly); i++) {
		void (*was)(int) = signal(deadly[i], dies);
		if (was != SIG_DFL)
			signal(deadly[i], was); /* a program that tells more itself */
	}

	sim_rare_report_at_exit();
	*from = *to = strtoull(text, &end, 10);
	if (*end == '-')
		*to = strtoull(end + 1, NULL, 10);
}
