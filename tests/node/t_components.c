/* t_components.c - a start that fails halfway closes the components that it reached, in reverse order, and no other.
 *
 * The linker puts the functions below between the component table and five of its rows. */
#include <check.h>
#include "src/config/config.h"
#include "src/node/node.h"
#include "tests/sim/world/mlog_sim.h"
#include "tests/sim/world/whole.h"
#include "tests/sim/world/world.h"

static char calls[32]; /* an upper-case letter for each open, and a lower-case letter for each close */
static char failing;   /* this row's open reports a failure after it has done its work */

static void
note(char letter)
{
	size_t len = strlen(calls);

	ck_assert(len + 1 < sizeof calls);
	calls[len] = letter;
}

#define ROW(letter, on_open, on_close)                                           \
	bool __real_##on_open(struct node *), __wrap_##on_open(struct node *);   \
	void __real_##on_close(struct node *), __wrap_##on_close(struct node *); \
	bool __wrap_##on_open(struct node *n)                                    \
	{                                                                        \
		note(letter);                                                    \
		return __real_##on_open(n) && failing != (letter);               \
	}                                                                        \
	void __wrap_##on_close(struct node *n)                                   \
	{                                                                        \
		note((letter) - 'A' + 'a');                                      \
		__real_##on_close(n);                                            \
	}
ROW('A', node_who_open, node_who_close)
ROW('B', node_disks_open, node_disks_free)
ROW('C', node_core_open, node_core_close)
ROW('D', node_broker_open, node_broker_free)
ROW('E', node_quorum_open, node_quorum_free)

static struct sim sim;
static struct sim_world world;

/* Returns whether the node became ready. */
static bool
run_node(struct conf *conf, char fail)
{
	struct node *n;
	bool ready = false;

	memset(calls, 0, sizeof calls);
	failing = fail;
	if (node_start(&world.env, conf, &n) == RK_OK) {
		sim_world_begin(&world, n);
		while (!(ready = node_ready(n)) && sim_run(&sim, 60000000))
			continue;
	}
	sim_world_crash(&world, false);
	if (n != NULL)
		node_free(n);
	sim_world_bury(&world);
	return ready;
}

START_TEST(a_failed_start_closes_what_it_opened_and_the_next_start_succeeds)
{
	static const char *const expected[] = { "Aa", "ABba", "ABCcba", "ABCDdcba", "ABCDEedcba" };
	struct rk_arena arena;
	struct conf_notes notes = { .arena = &arena };

	rk_arena_init(&arena, SIZE_MAX);
	sim_start(&sim, 1);
	struct sim_disk *disk = sim_disk_new(&sim);
	struct sim_mdisk *mdisk = sim_mdisk_new();
	sim_world_init(&world, &sim, disk, mdisk, &sim_node_hooks);
	world.real = sim_scratch();
	const char *dir = rk_arena_print(&arena, "%s/data", world.real).at;
	const char *const pairs[] = { "process.roles=broker,controller", "node.id=1",
		"controller.quorum.voters=1@127.0.0.1:9093", "controller.listener.names=CONTROLLER",
		"listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093",
		rk_arena_print(&arena, "log.dirs=%s", dir).at };
	struct conf *conf = conf_make(pairs, rk_countof(pairs), &notes);
	ck_assert(sim_format(&world.env, dir, 1, (struct rk_uuid){ { 1, 2, 3 } }));

	ck_assert(!run_node(conf, (char)('A' + _i)));
	ck_assert_str_eq(calls, expected[_i]);
	ck_assert(run_node(conf, 0));
	ck_assert_str_eq(calls, "ABCDEedcba");

	sim_end(&sim);
	sim_disk_free(disk);
	sim_mdisk_free(mdisk);
	conf_free(conf);
	rk_arena_free(&arena);
	sim_scratch_clear();
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("components");
	TCase *c = tcase_create("components");

	tcase_add_loop_test(c, a_failed_start_closes_what_it_opened_and_the_next_start_succeeds, 0, 5);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
