/* cl_elect.c - an operator who forces the elections for which no further report can supply a proof. See cluster.h.
 *
 * No disk was rolled back in those cases, so the checkers still expect every committed record. */
#include "protocol/gen/elect_leaders.h"
#include "protocol/gen/keys.h"
#include "tests/sim/moves/cl_moves.h"

enum { UNCLEAN = 1, TIMEOUT_MS = 5000 };

static void
ignore_response(struct cl_ask *a, const void *res)
{
	(void)a;
	(void)res;
}

void
cl_elect_unclean(struct cl *cl, int32_t node, const char *topic, int32_t partition)
{
	struct kp_elect_leaders_req_topic_partitions t = { .topic = rk_str_of(topic), .partitions = { &partition, 1 } };
	struct kp_elect_leaders_req q = { .election_type = UNCLEAN, .topic_partitions = { &t, 1 }, .timeout_ms = TIMEOUT_MS };

	if (cl->elector.client.cl == NULL)
		cl_client_init(cl, &cl->elector.client, CL_CLIENT_PLACE + 7);
	cl->deleter.forced |= strcmp(topic, "deleted") == 0;
	cl_tell(cl, "%s-%d: the operator forces an election", topic, partition);
	cl_ask(&cl->elector.client, node, KP_ELECT_LEADERS, 2, &q, TIMEOUT_MS * MS, ignore_response, NULL);
}

/* As doc/recovery.md says, all brokers are started first. */
static void
follow_advice(void *arg, bool lost)
{
	struct cl *cl = arg;

	if (lost || cl->ending || cl->chaos)
		return;
	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (n->broker && n->state != CL_UP && !cl_moves_is_lost(n))
			return;
	cl_elect_unclean(cl, cl_some_broker(cl), cl->elector.topic, cl->elector.partition);
}

void
cl_elect_on_line(struct cl *cl, const char *line)
{
	const char *command = strstr(line, "--election-type unclean --topic ");

	if (command != NULL && (strstr(line, "has a log that differs") != NULL || strstr(line, "has the longest log") != NULL)
	    && sscanf(command, "--election-type unclean --topic %63s --partition %" SCNd32, cl->elector.topic,
	    &cl->elector.partition) == 2)
		cl_after(cl, 1, follow_advice, cl);
}
