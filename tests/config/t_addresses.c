/* t_addresses.c - the hosts that wildcard listeners advertise on a machine named "box", with a fake resolver. */
#include <check.h>
#include "src/config/network/addresses.h"

#define BROKER "process.roles=broker\nlisteners=PLAINTEXT://:9092\n"
#define CONTROLLER "process.roles=controller\nlisteners=CONTROLLER://0.0.0.0:9093\n"
#define VOTERS "controller.quorum.voters="
#define BOOTSTRAP "controller.quorum.bootstrap.servers="

static const struct example {
	const char *properties, *canonical;
	enum conf_location box; /* what the machine's names resolve to */
	const char *stored, *advertised;
} examples[] = {
	/* The canonical name */
	{ BROKER VOTERS "2@remote.controllers:9093", "box.brokers.test", CONF_LOCAL, NULL, "box.brokers.test" },
	{ BROKER BOOTSTRAP "unknown:9093", "box.brokers.test", CONF_LOCAL, NULL, "box.brokers.test" },
	{ BROKER VOTERS "2@remote:9093", "box.brokers.test", CONF_LOOPBACK, NULL, "box" },
	{ BROKER VOTERS "2@remote:9093", "box.localdomain", CONF_LOCAL, NULL, "box" },
	{ BROKER VOTERS "2@localhost:9093,3@here:9094", "box.brokers.test", CONF_LOCAL, NULL, "box" },
	{ BROKER VOTERS "2@remote:9093,3@box:9093", "box.brokers.test", CONF_LOCAL, NULL, "box" },
	/* A stored host */
	{ CONTROLLER BOOTSTRAP "unknown:9093,remote:9093", "box", CONF_LOOPBACK, "unknown", "unknown" },
	{ CONTROLLER VOTERS "1@unknown:9093", "box", CONF_LOOPBACK, "unknown", "unknown" },
	{ CONTROLLER BOOTSTRAP "here:9093,remote:9093", "box", CONF_LOOPBACK, "unknown", "here" },
	{ CONTROLLER BOOTSTRAP "here:9093,remote:9093", "box", CONF_LOOPBACK, "box", "here" },
	{ CONTROLLER VOTERS "1@here:9093", "box.test", CONF_LOCAL, "box.test", "here" },
	{ CONTROLLER BOOTSTRAP "remote:9093", "box.test", CONF_LOCAL, "box", "box" },
	{ CONTROLLER BOOTSTRAP "remote:9093", "box", CONF_LOCAL, "remote2", "box" },
	/* A renamed controller, with and without working DNS */
	{ CONTROLLER BOOTSTRAP "remote:9093", "box", CONF_LOCAL, "unknown", "box" },
	{ CONTROLLER BOOTSTRAP "unknown2:9093", "box", CONF_LOCAL, "unknown", "unknown" },
	{ CONTROLLER BOOTSTRAP "box:9094,unknown2:9093", "box", CONF_LOCAL, "unknown", "unknown" },
	{ CONTROLLER BOOTSTRAP "remote:9093", "box", CONF_LOOPBACK, "unknown", "unknown" },
	/* A single container that gets a new name at each start */
	{ CONTROLLER BOOTSTRAP "localhost:9093", "box", CONF_LOCAL, "unknown", "box" },
	{ CONTROLLER BOOTSTRAP "here:9093", "box", CONF_LOCAL, "unknown", "box" },
	/* localhost */
	{ CONTROLLER VOTERS "1@localhost:9093", "box", CONF_UNRESOLVED, NULL, "localhost" },
	{ CONTROLLER VOTERS "1@localhost:9093,2@remote:9093", "box", CONF_UNRESOLVED, NULL, "box" },
	{ CONTROLLER BOOTSTRAP "localhost:9093,unknown:9093", "box", CONF_UNRESOLVED, NULL, "box" },
}, *example;

static enum conf_location
locate(const char *host)
{
	if (strncmp(host, "box", 3) == 0)
		return example->box;
	return strcmp(host, "here") == 0 ? CONF_LOCAL : strncmp(host, "remote", 6) == 0 ? CONF_REMOTE : CONF_UNRESOLVED;
}

static const char *
host_name(void)
{
	return "box";
}

static const char *
canonical_name(void)
{
	return example->canonical;
}

START_TEST(advertised_host)
{
	static const struct conf_network network = { locate, host_name, canonical_name };
	static const struct conf_world world = { .folder = "/srv", .network = &network };
	struct rk_arena arena;
	struct conf_notes notes = { .arena = &arena };

	example = &examples[_i];
	rk_arena_init(&arena, 64 << 20);
	struct rk_str text = rk_arena_print(&arena, "node.id=1\ncontroller.listener.names=CONTROLLER\n%s\n",
	    example->properties);
	struct conf *c = conf_read(NULL, "server.properties", text, NULL, 0, &notes);
	ck_assert_uint_eq(notes.errors, 0);
	c->world = &world;
	conf_choose_advertised(c, NULL);
	if (example->stored != NULL)
		conf_choose_advertised(c, example->stored);
	ck_assert_str_eq(c->listener[0].advertised_host, example->advertised);
	conf_free(c);
	rk_arena_free(&arena);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("addresses");
	TCase *t = tcase_create("all");

	tcase_add_loop_test(t, advertised_host, 0, rk_countof(examples));
	suite_add_tcase(s, t);
	SRunner *run = srunner_create(s);
	srunner_run_all(run, CK_ENV);
	int failed = srunner_ntests_failed(run);
	srunner_free(run);
	return failed != 0;
}
