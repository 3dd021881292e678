/* status.c - queries that tell whether the console's data is current: the registered brokers, and a broker's health. */
#include "src/console/inside.h"

void
page_status_cluster(struct page_call *c, const struct access_who *who)
{
	node_visit_print_cluster(c->page->node, c->page->listener, who, &c->arena, &c->out);
	page_answer(c, 200);
}

/* The broker's JSON is passed on as a string, so that it need not be validated here. */
static void
probed(struct node_visit *v, const char *why, const void *res, int16_t version)
{
	struct page_call *c = rk_of(v, struct page_call, visit);
	const struct rk_str *health = res; /* NULL if there is a why */

	(void)version;
	rk_json_add_str(page_object(c), why == NULL ? "health" : "unreachable", health != NULL ? *health : rk_str_of(why));
	page_answer_object(c, 200);
}

void
page_status_probe(struct page_call *c, const struct access_who *who, const struct rk_json *j)
{
	if (!page_admit(c, j))
		return;
	c->visit.done = probed;
	const char *why = node_visit_probe(c->page->visits, &c->visit, who, c->broker, &c->arena);
	if (why != NULL)
		probed(&c->visit, why, NULL, 0);
}
