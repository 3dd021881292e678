/* sim.h - what every simulation is made of: a virtual clock, chance from a seed, a queue of events, and a
 * digest of all that happened. One thread; a seed names a run, and the same seed gives the same digest. */
#ifndef SIM_SIM_H
#define SIM_SIM_H
#include "base/str.h"

/* lost: the owner has died since; free what arg holds and do nothing else. */
typedef void sim_fn(void *arg, bool lost);

struct sim_event {
	int64_t at_us;
	uint64_t number; /* events of one moment run in the order they were put in */
	const uint32_t *life;
	uint32_t lived;
	sim_fn *fn;
	void *arg;
};

enum { SIM_SOURCES = 128 };

struct sim {
	int64_t now_us;
	uint64_t rng;                /* the key of its random streams */
	uint32_t draws[SIM_SOURCES]; /* the position in each of them */
	uint64_t digest, events, number;
	struct sim_event *heap;
	uint32_t count, cap;
};

void sim_start(struct sim *, uint64_t seed);
void sim_seed(struct sim *, uint64_t seed); /* for a generator within a run: a crash still reports the run's seed */
void sim_end(struct sim *); /* every event left is lost */
/* Runs fn at this time. When life is not NULL and *life has another value by then, the event is lost. */
void sim_at(struct sim *, int64_t at_us, const uint32_t *life, sim_fn *, void *arg);
/* Runs the next event; false: there is none, or it is later than until_us (now is until_us then,
 * unless that is INT64_MAX). */
bool sim_run(struct sim *, int64_t until_us);

/* Each source file draws from its own stream of a generator, so a new draw in one workload or fault shifts no other.
 * ROOKERY_EXTRA_DRAWS=N skips the first N numbers of every stream, which exposes checks that depend on one history. */
struct sim_source {
	const char *path;
	uint64_t key; /* 0: it has not drawn yet */
	uint32_t index;
};
uint64_t sim_draw(struct sim *, struct sim_source *);

static inline uint64_t
sim_random(struct sim *s)
{
	static struct sim_source source = { .path = "/" __BASE_FILE__ };

	return sim_draw(s, &source);
}

static inline int64_t
sim_below(struct sim *s, int64_t below)
{
	return below <= 1 ? 0 : (int64_t)(sim_random(s) % (uint64_t)below);
}

static inline bool
sim_chance(struct sim *s, uint32_t in_a_million)
{
	return in_a_million > 0 && sim_random(s) % 1000000 < in_a_million;
}

/* An independent generator, for one node, disk or client. It has no clock and no events. */
static inline struct sim
sim_fork(struct sim *s)
{
	return (struct sim){ .rng = sim_random(s) };
}

/* Mixes what happened into the digest. */
void sim_note(struct sim *, uint64_t a, uint64_t b);

/* --- seeds */
/* "A-B" or "A": the first seed and the last one. From then on a seed that dies of a signal says its number,
 * and the process reports its rare branches when it exits (rare.h). */
void sim_seeds(const char *text, uint64_t *from, uint64_t *to);
#endif
