/* action.c - requests that change something: checks that they are enabled and come from the console's own script.
 *
 * Authorization is not checked here. The broker does that, with the user's principal (src/node/request/visit.h). */
#include "protocol/gen/keys.h"
#include "protocol/print.h"
#include "src/console/inside.h"
#include "src/console/produce.h"

const struct node_visit_api *
page_action_named(const char *name)
{
	for (uint32_t i = 0; i < node_visit_actions_count; i++)
		if (strcmp(kp_api(node_visit_actions[i].key)->name, name) == 0)
			return &node_visit_actions[i];
	return NULL;
}

/* Scripts cannot set these headers. Sec-Fetch-Site is right even if a proxy rewrites Host, but browsers send it only
 * to HTTPS and loopback addresses. A request with neither header is not from a browser. */
static bool
is_cross_site(const struct page_question *q)
{
	const char *origin_host = q->origin == NULL ? NULL : strstr(q->origin, "://");

	if (q->fetch_site != NULL)
		return strcmp(q->fetch_site, "same-origin") != 0;
	return q->origin != NULL && (origin_host == NULL || q->host == NULL || strcasecmp(origin_host + 3, q->host) != 0);
}

static void
responded(struct node_visit *v, const char *why, const void *res, int16_t version)
{
	struct page_call *c = rk_of(v, struct page_call, visit);
	char broker[32] = "the broker";

	if (c->broker >= 0)
		snprintf(broker, sizeof broker, "broker %" PRId32, c->broker);
	if (why == NULL) {
		kp_print(c->api->res, version, res, &c->out); /* no larger than the request, apart from a topic's configs */
		page_answer(c, 200);
	} else if (v->sent) {
		page_refuse(c, 504, "No confirmation from %s: %s. The change may have been made, so check before you try "
		    "again.", broker, why);
	} else {
		page_refuse(c, 502, "Cannot use %s: %s. Nothing was changed.", broker, why);
	}
}

/* The null string: req is built, and within the limits of an action. */
static struct rk_str
build(struct page_call *c, const struct node_visit_api *row, const struct rk_json *j, void *req)
{
	struct rk_str bad = row->key == KP_PRODUCE
	    ? rk_str_of(page_produce_request(j, rk_wall(c->page->env), &c->arena, req))
	    : page_message(c->api->req, row->min, row->max, j, &c->arena, req);

	return bad.len >= 0 ? bad : rk_str_of(node_visit_action_check(row->key, req));
}

void
page_action(struct page_call *c, const struct page_question *q, const struct access_who *who, const struct rk_json *j)
{
	const struct node_visit_api *row = page_action_named(q->what);
	const char *why = page_door_foreign_name(c->page, q);

	if (!c->page->conf->rookery_page_actions)
		why = "This web console is read-only. To enable actions, set rookery.page.actions=true on this node and on "
		    "every broker.";
	else if (is_cross_site(q))
		why = "The request comes from another site. Actions are accepted only from the web console itself.";
	if (why != NULL) {
		page_refuse(c, 403, "%s", why);
		return;
	}
	c->api = kp_api(row->key);
	void *req = rk_arena_get(&c->arena, 1, kp_desc_size(c->api->req));
	struct rk_str bad = build(c, row, rk_json_get(j, "request"), req);
	if (bad.len >= 0) {
		page_refuse(c, 400, "Invalid %s request: %.*s.", c->api->name, bad.len, bad.at);
		return;
	}
	if (!page_admit(c, j))
		return;
	c->visit.done = responded;
	if ((why = node_visit_act(c->page->visits, &c->visit, who, c->broker, row, req, &c->arena)) != NULL)
		responded(&c->visit, why, NULL, 0);
}
