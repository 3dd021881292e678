/* rare.h - named counters on branches that seldom run.
 *
 * A search for bugs proves nothing about code that it never reaches. RK_RARE marks such a branch, and the simulators
 * report how often their seeds took it. The linker collects the counters, so a new one needs no table. Names have the
 * form "area: what happened", and sites with the same name are added up. Any thread may count. */
#ifndef RK_RARE_H
#define RK_RARE_H

struct rk_rare {
	const char *name;
	uint64_t count;
};

#define RK_RARE(literal)                                                                                 \
	do {                                                                                             \
		static struct rk_rare rare_ = { "" literal, 0 };                                         \
		static struct rk_rare *const site_ __attribute__((section("rk_rare"), used)) = &rare_;   \
		__atomic_fetch_add(&rare_.count, 1, __ATOMIC_RELAXED);                                   \
	} while (0)

/* The counters of this program, in no particular order. */
extern struct rk_rare *const rk_rare_begin[] __asm__("__start_rk_rare") __attribute__((weak));
extern struct rk_rare *const rk_rare_end[] __asm__("__stop_rk_rare") __attribute__((weak));
#endif
