/* t_late_requests.c - which admin requests outlast a long election (src/node/request/late.c). */
#include "protocol/gen/create_topics.h"
#include "protocol/gen/keys.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "tests/claim.h"
#include "tests/node/logged_cluster.h"
#include "tests/sim/world/net.h"
#include "tests/sim/world/whole.h"

enum { ELECTION_MS = 2 * NODE_STALL_MS, MOMENT_MS = 50 };

static uint32_t created;

static void
on_response(struct sim_client *c, const uint8_t *frame, uint32_t len)
{
	struct kp_create_topics_res res;

	(void)c;
	ck_assert_int_eq(kp_read(kp_api(KP_CREATE_TOPICS)->res, 4, frame + 4, len - 4, cluster_arena(), &res, NULL), RK_OK);
	created += res.topics.at[0].error_code == 0;
}

static struct sim_client *
create(int32_t id, const char *name)
{
	struct kp_create_topics_req_topics t = { .name = rk_str_of(name), .num_partitions = 1, .replication_factor = 1 };
	struct sim_client *c = cluster_connect(id);

	c->answer = on_response;
	sim_client_ask(c, KP_CREATE_TOPICS, 4, 1, &(struct kp_create_topics_req){ .topics = { &t, 1 }, .timeout_ms = 30000 });
	cluster_pass(MOMENT_MS);
	return c;
}

static int32_t controller, follower;

/* The controller's only follower gets a hung disk, so nothing is committed and nobody is elected for a while. */
static void
begin(void)
{
	cluster_start();
	created = 0;
	controller = cluster_controller();
	follower = controller % NODES + 1;
	cluster_kill(follower % NODES + 1);
	cluster_pass(15000);
	create(follower, "first"); /* it opens the connection to the controller */
	cluster_pass(1000);
	ck_assert_uint_eq(created, 1);
	struct sim_world *w = cluster_world(follower);
	w->hang = (struct sim_hang){ w->sim->now_us + ELECTION_MS * 1000, w->real, true };
}

static void
resign_and_elect(void)
{
	ck_assert(node_leads(cluster_node(controller)) && created == 1);
	node_quorum_set_disk(cluster_node(controller), true, false);
	cluster_pass(NODE_STALL_MS + MOMENT_MS);
	ck_assert(!node_leads(cluster_node(controller)) && !node_leads(cluster_node(follower)));
	cluster_pass(15000);
}

START_TEST(only_a_planned_request_is_dropped_at_the_former_controller)
{
	struct sim_client *planned = create(controller, "planned"), *waiting = create(controller, "waiting");

	resign_and_elect();
	ck_assert_ptr_null(planned->link);
	ck_assert_ptr_nonnull(waiting->link);
	ck_assert_uint_eq(created, 2);
}
END_TEST

START_TEST(a_forwarded_request_that_was_refused_in_time_waits)
{
	create(controller, "planned");
	struct sim_client *waiting = create(follower, "waiting");

	resign_and_elect();
	ck_assert_ptr_nonnull(waiting->link);
	ck_assert_uint_eq(created, 2);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { only_a_planned_request_is_dropped_at_the_former_controller,
		a_forwarded_request_that_was_refused_in_time_waits };

	return claims("late_requests", all, rk_countof(all), begin, cluster_stop);
}
