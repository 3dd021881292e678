/* page.c - a question from its JSON to its answer's. */
#include "base/mem.h"
#include "base/version/version.h"
#include "protocol/gen/keys.h"
#include "src/console/inside.h"

enum {
	ASKS_MAX = 32,
	SEARCHES_MAX = 8,      /* Fetch requests with a filter, which are counted apart */
	LISTS_MAX = 4,         /* requests for all ACLs, users, quotas, mirror or tiered topics, likewise: no paging */
	MEMORY = 64 << 20,     /* of one question and its answer */
	LANE = 0x70616765,     /* one worker for all answers */
	SEARCH_LANE,           /* and one for all searches and the Avro decoder, so that they delay no other view */
};

/* --- the files */

#include "src/console/files.inc"

const struct page_file *
page_file(const char *path)
{
	for (uint32_t i = 0; i < rk_countof(files); i++)
		if (strcmp(path, files[i].path) == 0)
			return &files[i];
	return NULL;
}

/* --- the end of a call */

/* Any thread. */
static void
flatten(struct page_call *c)
{
	char *to = c->json = c->out.over || c->arena.over ? NULL : rk_mem_try(c->out.bytes);

	for (uint32_t i = 0; to != NULL && i < c->out.count; i++)
		to = mempcpy(to, c->out.piece[i].u.mem, c->out.piece[i].len);
}

void
page_answer(struct page_call *c, int status)
{
	static const char huge[] = "{\"error\":\"The response is too large. Request fewer items at a time.\"}";

	if (c->json == NULL)
		flatten(c);
	if (c->json != NULL)
		c->done(c->arg, status, c->json, c->out.bytes);
	else
		c->done(c->arg, 500, rk_mem_str(huge, sizeof huge - 1), sizeof huge - 1);
	if (c->counted != NULL)
		--*c->counted;
	rk_timer_stop(node_visits_timers(c->page->visits), &c->pause);
	node_visit_end(&c->visit);
	page_door_wipe(c);
	rk_list_del(&c->link);
	rk_arena_free(&c->arena);
	rk_mem_put(c);
}

struct rk_json_writer *
page_object(struct page_call *c)
{
	c->writer = (struct rk_json_writer){ .out = &c->out };
	rk_json_object(&c->writer, NULL);
	return &c->writer;
}

void
page_answer_object(struct page_call *c, int status)
{
	rk_json_end(&c->writer);
	page_answer(c, status);
}

void
page_refuse(struct page_call *c, int status, const char *fmt, ...)
{
	char text[400];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	rk_mem_put(c->json);
	c->json = NULL;
	rk_out_init(&c->out, &c->arena);
	rk_json_add_text(page_object(c), "error", text);
	page_answer_object(c, status);
}

/* --- Kafka's requests */

/* On a worker. */
static void
print(void *arg)
{
	struct page_call *c = arg;

	if (c->api->key == KP_FETCH)
		page_fetch_print(c);
	else
		kp_print(c->api->res, c->version, c->res, &c->out);
	flatten(c);
}

static void
paused(struct rk_timer *t, int64_t now_ms)
{
	(void)now_ms;
	page_answer(rk_of(t, struct page_call, pause), 200);
}

static void
printed(void *arg, enum rk_err err)
{
	struct page_call *c = arg;
	int64_t due_ms = c->scan.filter != NULL ? page_search_due_ms(c) : 0;

	(void)err;
	if (due_ms <= rk_now(c->page->env)) {
		page_answer(c, 200);
		return;
	}
	c->pause.fire = paused;
	rk_timer_set(node_visits_timers(c->page->visits), &c->pause, due_ms);
}

static void
unreached(struct page_call *c, const char *why)
{
	if (c->broker < 0)
		page_refuse(c, 502, "Cannot query any broker: %s.", why);
	else
		page_refuse(c, 502, "Cannot query broker %" PRId32 ": %s.", c->broker, why);
}

static void
answered(struct node_visit *v, const char *why, const void *res, int16_t version)
{
	struct page_call *c = rk_of(v, struct page_call, visit);

	if (why != NULL) {
		unreached(c, why);
		return;
	}
	c->res = res;
	c->version = version;
	rk_work(c->page->env, c->scan.filter != NULL || c->scan.decoder != NULL ? SEARCH_LANE : LANE, print, printed, c);
}

/* False: it is there, and no whole number from least to most. */
static bool
number_of(const struct rk_json *j, const char *name, int64_t least, int64_t most, int64_t *n)
{
	const struct rk_json *m = rk_json_get(j, name);

	return m == NULL || (m->kind == RK_JSON_NUMBER && rk_str_int(m->text, n) && *n >= least && *n <= most);
}

static bool
is_unpaged_list(const struct kp_api *api, const struct rk_json *j)
{
	if (api != NULL && (api->key == KP_DESCRIBE_MIRRORS || api->key == KP_DESCRIBE_TIERING)) {
		const struct rk_json *topics = rk_json_get(rk_json_get(j, "request"), "topics");
		return topics == NULL || topics->kind != RK_JSON_ARRAY;
	}
	return api != NULL && (api->key == KP_DESCRIBE_ACLS || api->key == KP_DESCRIBE_USER_SCRAM_CREDENTIALS
	    || api->key == KP_DESCRIBE_CLIENT_QUOTAS || api->key == KP_DESCRIBE_TENANTS);
}

bool
page_admit(struct page_call *c, const struct rk_json *j)
{
	bool search = c->scan.filter != NULL, list = is_unpaged_list(c->api, j);
	uint32_t *count = search ? &c->page->searches : list ? &c->page->lists : &c->page->asks;
	int64_t broker = -1;

	if (!number_of(j, "broker", 0, INT32_MAX, &broker)) {
		page_refuse(c, 400, "Invalid request: broker must be a broker ID.");
		return false;
	}
	if (*count == (search ? SEARCHES_MAX : list ? LISTS_MAX : ASKS_MAX)) {
		page_refuse(c, 503, "Too many web console requests are in progress on this node. Try again.");
		return false;
	}
	++*(c->counted = count);
	c->broker = (int32_t)broker;
	return true;
}

static void
ask(struct page_call *c, const char *name, const struct access_who *who, const struct rk_json *j)
{
	const struct node_visit_api *row = node_visit_apis, *end = row + node_visit_apis_count;

	while (row < end && strcmp(kp_api(row->key)->name, name) != 0)
		row++;
	if (row == end) {
		page_refuse(c, 404, "%.80s is not available: the web console supports only certain requests.", name);
		return;
	}
	c->api = kp_api(row->key);
	void *req = rk_arena_get(&c->arena, 1, kp_desc_size(c->api->req));
	struct rk_str bad = page_message(c->api->req, row->min, row->max, rk_json_get(j, "request"), &c->arena, req);
	if (bad.len < 0 && row->key == KP_FETCH)
		bad = rk_str_of(page_fetch_prepare(c, req, j));
	if (bad.len < 0)
		bad = rk_str_of(node_visit_query_check(row->key, req));
	if (bad.len >= 0) {
		page_refuse(c, 400, "Invalid %s request: %.*s.", name, bad.len, bad.at);
		return;
	}
	if (!page_admit(c, j))
		return;
	c->visit.done = answered;
	const char *why = node_visit_ask(c->page->visits, &c->visit, who, c->broker, row, req, &c->arena);
	if (why != NULL)
		unreached(c, why);
}

/* --- the page's own questions */

/* Who has not logged in hears how to, and nothing of the cluster. */
static void
hello(struct page_call *c, const struct access_who *who)
{
	const struct page *p = c->page;
	const struct conf_listener *l = &p->conf->listener[p->listener];
	bool logins = conf_logs_in(l);
	struct rk_json_writer *w = page_object(c);

	rk_json_add_bool(w, "logins", logins);
	rk_json_add_bool(w, "tokens", logins && conf_listener_lists(p->conf, l, "sasl.enabled.mechanisms", "OAUTHBEARER"));
	if (who != NULL) {
		rk_json_add_int(w, "node", p->conf->node_id);
		rk_json_add_text(w, "version", rk_version);
		rk_json_add_str(w, "user", who->user);
		rk_json_add_bool(w, "actions", p->conf->rookery_page_actions);
		rk_json_begin_value(w, "health");
		node_visit_print_health(p->node, who, &c->out);
	}
	page_answer_object(c, 200);
}

/* Their names, by Kafka's codes. */
static void
errors(struct page_call *c)
{
	rk_json_add_text(page_object(c), "-1", "UNKNOWN_SERVER_ERROR");
	for (enum rk_err e = 0; e < RK_ERR_COUNT; e++)
		if (rk_err_wire(e) > 0 && rk_err_of_wire(rk_err_wire(e)) == e) {
			char code[8];
			snprintf(code, sizeof code, "%d", rk_err_wire(e));
			rk_json_add_text(&c->writer, code, rk_err_name(e));
		}
	page_answer_object(c, 200);
}

static void
route(struct page_call *c, const struct page_question *q, const struct access_who *who)
{
	const struct rk_json *j;
	const char *why;

	if (strcmp(q->what, "hello") == 0) {
		hello(c, who);
	} else if (who == NULL && strcmp(q->what, "login") != 0) {
		page_refuse(c, 401, "Log in first.");
	} else if (strcmp(q->what, "errors") == 0) {
		errors(c);
	} else if (strcmp(q->what, "logout") == 0) {
		page_door_logout(c->page, q->session);
		hello(c, NULL);
	} else if ((j = rk_json_read(q->body, &c->arena, &why)) == NULL) {
		page_refuse(c, 400, "Invalid JSON: %s.", why);
	} else if (strcmp(q->what, "login") == 0) {
		page_door_login(c, q, j);
	} else if (strcmp(q->what, "doctor") == 0) {
		page_doctor_query(c, q, who, j);
	} else if (strcmp(q->what, "cluster") == 0) {
		page_status_cluster(c, who);
	} else if (strcmp(q->what, "probe") == 0) {
		page_status_probe(c, who, j);
	} else if (page_action_named(q->what) != NULL) {
		page_action(c, q, who, j);
	} else {
		ask(c, q->what, who, j);
	}
}

void
page_ask(struct page *p, const struct page_question *q)
{
	struct page_call *c = rk_new(struct page_call);
	const char *barred = page_door_bars(p, q);

	rk_assert(q->body.len >= 0 && q->body.len <= PAGE_BODY_MAX);
	*c = (struct page_call){ .page = p, .done = q->done, .arg = q->arg, .pause.at_ms = INT64_MAX };
	rk_arena_init(&c->arena, MEMORY);
	rk_out_init(&c->out, &c->arena);
	rk_list_add(&p->calls, &c->link);
	if (p->decoder == NULL && p->conf->rookery_page_schema_registry_url != NULL)
		p->decoder = q->new_decoder(p->conf->rookery_page_schema_registry_url, p->conf->rookery_page_schema_registry_config);
	if (barred != NULL) {
		page_refuse(c, 403, "%s", barred);
		return;
	}
	struct access_who *who = page_door_who(p, q, &c->arena);
	if (who == NULL && !conf_logs_in(&p->conf->listener[p->listener]))
		page_refuse(c, 403, "No rule in ssl.principal.mapping.rules matches your certificate.");
	else
		route(c, q, who);
	access_who_drop(who);
}

struct page *
page_open(struct node *n, struct rk_env *env, const struct conf *conf)
{
	struct page *p = rk_new(struct page);
	const struct conf_listener *l = conf_page_listener(conf);

	rk_assert(l != NULL);
	*p = (struct page){ .node = n, .env = env, .conf = conf, .listener = (uint32_t)(l - conf->listener),
		.visits = node_visits_new(n) };
	rk_list_init(&p->calls);
	rk_list_init(&p->sessions);
	return p;
}

void
page_close(struct page *p)
{
	while (!rk_list_empty(&p->calls))
		page_refuse(rk_of(p->calls.next, struct page_call, link), 503, "This node is shutting down.");
	rk_assert(p->asks == 0 && p->searches == 0 && p->lists == 0 && p->logins == 0);
	if (p->decoder != NULL)
		p->decoder->release(p->decoder);
	rk_mem_put(p->cases);
	page_doctor_close(p);
	page_door_close(p);
	node_visits_free(p->visits);
	rk_mem_put(p);
}
