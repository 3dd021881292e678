/* turns.c - turns tenant|admin [APIS]: the longest turn of the event loop that each request causes at its limit.
 *
 * The simulated node has 10,000 topics, groups and transactional IDs. Every list is sent with as many entries as
 * api_entries_max allows, and also with the sizes at which most work is accepted. Each case prints a line of
 * tab-separated fields: API, microseconds of the thread's CPU time, error code, description.
 * The client is a member of a tenant, or a super user. */
#include "base/mem.h"
#include "src/api/api.h"
#include "src/api/limits.h"
#include "src/node/inside.h"
#include "tests/node/lists.h"
#include "tests/sim/world/one.h"
#include <malloc.h>

enum { STATE = 10000, RECORDS = 9000, BOUND_NS = 50000000, TRIES = 2 };
enum { TAGGED = 4 }; /* tagged fields count as entries too */

static int32_t number;
static const struct tenant *tenant;

static void
measure(struct lists_case c, const char *variant, int32_t size)
{
	struct lists_cost best = { .longest_ns = INT64_MAX };

	c.size = size;
	for (int i = 0; i < TRIES && best.longest_ns > BOUND_NS; i++) { /* another process may have emptied the caches */
		c.number = ++number;
		struct lists_cost cost = lists_run(&c);
		best = cost.longest_ns < best.longest_ns ? cost : best;
		if (best.longest_ns > 3 * BOUND_NS / 2)
			break;
	}
	printf("%s\t%" PRId64 "\t%d\t%s v%d, %d %s%s%s\n", c.api->name, best.longest_ns / 1000, best.error, c.path, c.version,
	    size, lists_mode_name[c.mode], variant[0] == '\0' ? "" : ", ", variant);
	fflush(stdout);
}

/* Other nodes are not limited, so their requests are measured at the size of the node's state. */
static bool
is_from_node(const struct lists_case *c, const char *variant)
{
	return c->mode != LISTS_DENIED && tenant == NULL
	    && (api_row(c->api->key)->right.op == ACCESS_CLUSTER_ACTION || strcmp(variant, "follower") == 0);
}

static void
run_case(const struct lists_case *c, const char *variant)
{
	if (!c->is_last_version || (tenant != NULL && (api_row(c->api->key)->where & API_INTERNAL) != 0))
		return;
	int32_t size = lists_size_for(c, api_entries_max(&one_node()->shared, tenant, NULL, c->api->key) - TAGGED);
	const char *list = strrchr(c->path, '.');
	if (list != NULL && strcmp(list, ".resources") == 0)
		size = (int32_t)rk_min((uint32_t)size, api_resources_max(&one_node()->shared, tenant, NULL, c->api->key));
	if (is_from_node(c, variant)) {
		measure(*c, variant, RECORDS);
		return;
	}
	if (c->mode == LISTS_KNOWN && size > RECORDS)
		measure(*c, variant, RECORDS);
	measure(*c, variant, size);
}

int
main(int argc, char **argv)
{
	mallopt(M_MMAP_THRESHOLD, 4 << 20); /* as in the server: large requests pay for fresh pages */
	mallopt(M_TRIM_THRESHOLD, 8 << 20);
	lists_start(STATE);
	one_node()->conf->auto_create_topics_enable = false; /* the state would grow, and the limits with it */
	rk_assert(argc > 1);
	if (strcmp(argv[1], "tenant") == 0)
		tenant = lists_become_tenant();
	lists_each_case(argc > 2 ? argv[2] : NULL, run_case);
	lists_stop();
	return 0;
}
