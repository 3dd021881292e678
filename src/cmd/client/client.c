/* client.c - the cluster as a command sees it: whom to ask, requests and answers. */
#include "base/formats/escape.h"
#include "protocol/gen/describe_cluster.h"
#include "protocol/gen/unregister_controller.h"
#include "src/cmd/client/client_in.h"
#include "src/cmd/client/jaas.h"
#include "src/cmd/client/request/describe.h"
#include "src/cmd/client/request/retry.h"
#include "src/cmd/client/settings.h"

bool
cmd_client_fail(struct cmd_client *c, enum rk_err e, const char *fmt, ...)
{
	char why[sizeof c->why]; /* the old why may be part of the new one */
	va_list ap;

	c->err = e;
	c->cause = NULL;
	va_start(ap, fmt);
	vsnprintf(why, sizeof why, fmt, ap);
	va_end(ap);
	memcpy(c->why, why, strlen(why) + 1);
	return false;
}

static struct cmd_link *
add_link(struct cmd_client *c, int32_t node, const char *host, const char *port)
{
	struct cmd_link *l = rk_new(struct cmd_link);

	l->node = node;
	if (!cmd_link_open(c, l, host, port)) {
		rk_mem_put(l);
		return NULL;
	}
	*(struct cmd_link **)rk_mem_room((void **)&c->link, c->links, &c->link_cap, sizeof l) = l;
	c->links++;
	return l;
}

/* "host:port", "[v6]:port", with or without "PROTOCOL://" before it. Cuts in place. */
static bool
split_address(char *a, char **host, char **port)
{
	char *scheme = strstr(a, "://"), *colon;
	int64_t n;

	*host = scheme != NULL ? scheme + 3 : a;
	colon = strrchr(*host, ':');
	if (colon == NULL)
		return false;
	*colon = 0;
	*port = colon + 1;
	if (**host == '[' && colon > *host && colon[-1] == ']') {
		colon[-1] = 0;
		++*host;
	}
	return **host != 0 && rk_str_int(rk_str_of(*port), &n) && n >= 0 && n <= 65535;
}

/* Connects to the first of the addresses that answers. */
static bool
dial_one(struct cmd_client *c, const char *addresses)
{
	char **piece, *host, *port;
	uint32_t count = cmd_split(&c->arena, addresses, ',', &piece), tried = 0;

	cmd_client_fail(c, RK_INVALID_REQUEST, "there is no address in \"%s\"", addresses);
	for (uint32_t i = 0; i < count; i++) {
		if (piece[i][0] == 0)
			continue;
		char *text = rk_mem_str(piece[i], strlen(piece[i]));
		if (!split_address(text, &host, &port)) {
			rk_mem_put(text);
			return cmd_client_fail(c, RK_INVALID_REQUEST,
			    "Invalid url in bootstrap.servers: %s (expected host:port)",
			    rk_url_shown(rk_str_of(piece[i]), (char[RK_URL_SHOWN]){ 0 }));
		}
		bool done = add_link(c, CMD_ANY, host, port) != NULL;
		rk_mem_put(text);
		if (done)
			return true;
		tried++;
	}
	if (tried > 1)
		cmd_client_fail(c, c->err,
		    "cannot connect to any of the %u bootstrap addresses; the last error: %s", tried, c->why);
	return false;
}

void
cmd_client_begin(struct cmd_client *c, bool controllers)
{
	memset(c, 0, sizeof *c);
	c->controllers = controllers;
	c->controller = -1;
	rk_arena_init(&c->arena, (size_t)2 << 30);
}

static bool
enter(struct cmd_client *c, const char *addresses)
{
	char why[600];

	cmd_props_unquote(&c->props);
	if (!cmd_jaas_check(&c->props, why, sizeof why))
		return cmd_client_fail(c, RK_INVALID_REQUEST, "%s", why);
	return cmd_link_security(c) && dial_one(c, addresses);
}

bool
cmd_client_open(struct cmd_client *c, const char *addresses, const char *config, bool controllers)
{
	char why[400];

	cmd_client_begin(c, controllers);
	if (config != NULL && !(cmd_props_load(&c->props, config, why, sizeof why)
				  && cmd_props_provide(&c->props, config, why, sizeof why)))
		return cmd_client_fail(c, RK_INVALID_REQUEST, "%s", why);
	cmd_settings_warn(&c->props);
	return enter(c, addresses);
}

bool
cmd_client_open_as(struct cmd_client *c, const char *addresses, const struct cmd_props *props, bool controllers)
{
	cmd_client_begin(c, controllers);
	for (uint32_t i = 0; i < props->count; i++)
		cmd_props_set(&c->props, props->at[i].key, props->at[i].value);
	return enter(c, addresses);
}

bool
cmd_client_reopen(struct cmd_client *c, const char *addresses)
{
	for (uint32_t i = 0; i < c->links; i++)
		cmd_link_close(c->link[i]);
	c->links = 0;
	return dial_one(c, addresses) && cmd_client_brokers(c);
}

void
cmd_client_hang_up(struct cmd_client *c, int32_t node)
{
	for (uint32_t i = 1; i < c->links; i++)
		if (c->link[i]->node == node) {
			cmd_link_close(c->link[i]);
			c->link[i] = c->link[--c->links];
			return;
		}
}

bool
cmd_client_redial(struct cmd_client *c, const char *addresses)
{
	rk_assert(c->links > 0);
	if (!dial_one(c, addresses))
		return false;
	cmd_link_close(c->link[0]);
	c->link[0] = c->link[--c->links];
	return true;
}

void
cmd_client_close(struct cmd_client *c)
{
	for (uint32_t i = 0; i < c->links; i++)
		cmd_link_close(c->link[i]);
	rk_mem_put(c->link);
	cmd_wire_free(c->tls);
	cmd_props_free(&c->props);
	rk_arena_free(&c->arena);
	memset(c, 0, sizeof *c);
}

static const char *
optional(const struct cmd_args *a, const char *name)
{
	for (uint32_t i = 0; i < a->spec->count; i++)
		if (strcmp(a->spec->opt[i].name, name) == 0)
			return cmd_text(a, name);
	return NULL;
}

bool
cmd_client_from(struct cmd_client *c, const struct cmd_args *a)
{
	const char *servers = optional(a, "bootstrap-server");
	const char *controllers = optional(a, "bootstrap-controller");
	const char *config = optional(a, "command-config");

	if (config == NULL && a->spec->style == CMD_ARGPARSE)
		config = optional(a, "config");
	if (config == NULL)
		config = optional(a, "admin.config");
	return cmd_client_open(c, servers != NULL ? servers : controllers, config, servers == NULL);
}

bool
cmd_client_start(struct cmd_client *c, const struct cmd_args *a)
{
	if (cmd_client_from(c, a))
		return true;
	cmd_fail(a, "%s", c->why);
	cmd_client_close(c);
	return false;
}

/* A login ends where connections.max.reauth.ms says so. */
static struct cmd_link *
logged_in(struct cmd_client *c, struct cmd_link *l)
{
	return l->renew_ms == 0 || cmd_now_ms() < l->renew_ms || cmd_link_log_in(c, l) ? l : NULL;
}

static struct cmd_link *
link_to(struct cmd_client *c, int32_t node)
{
	char host[260], port[12];

	if (node == CMD_DECIDER && c->controllers && c->brokers == 0 && !cmd_client_brokers(c))
		return NULL;
	if (node == CMD_DECIDER)
		node = c->controllers && cmd_client_broker(c, c->controller) != NULL ? c->controller
										     : CMD_ANY;
	for (uint32_t i = 0; i < c->links; i++)
		if (c->link[i]->node == node)
			return logged_in(c, c->link[i]);
	if (c->brokers == 0 && !cmd_client_brokers(c))
		return NULL;
	const struct cmd_broker *b = cmd_client_broker(c, node);
	if (b == NULL) {
		cmd_client_fail(c, RK_BROKER_NOT_AVAILABLE, "there is no broker %d in the cluster", node);
		return NULL;
	}
	snprintf(port, sizeof port, "%d", b->port);
	struct cmd_link *l = add_link(c, node, rk_str_copy(host, sizeof host, b->host), port);
	if (l != NULL)
		return l;
	const char *cause = c->cause != NULL ? c->cause : rk_arena_print(&c->arena, "%s", c->why).at;
	cmd_client_fail(c, c->err,
	    "broker %d cannot be reached at its advertised address (advertised.listeners): %s", node, c->why);
	c->cause = cause;
	return NULL;
}

bool
cmd_client_connect(struct cmd_client *c, int32_t node)
{
	return link_to(c, node) != NULL;
}

bool
cmd_client_send(struct cmd_client *c, int32_t node, int16_t key, int16_t most, const void *req, struct cmd_call *call)
{
	const struct kp_api *api = kp_api(key);
	struct cmd_link *l = link_to(c, node);

	rk_assert(api != NULL);
	rk_assert(key < CMD_KEYS);
	if (l == NULL)
		return false;
	c->version = (int16_t)rk_min(rk_min(api->stable_max, most), l->max[key]);
	if (l->max[key] < 0 || c->version < l->min[key] || c->version < api->min)
		return cmd_client_fail(c, RK_UNSUPPORTED_VERSION, "%s does not support %s%s", l->name, api->name,
		    l->max[key] < 0 ? "" : " in a version that this command supports");
	*call = (struct cmd_call){l, api, c->version};
	return cmd_link_send(c, l, api, c->version, req);
}

bool
cmd_client_receive(struct cmd_client *c, const struct cmd_call *call, void *res)
{
	struct rk_str body;

	if (!cmd_link_receive(c, call->link, call->api, call->version, &body))
		return false;
	c->err = kp_read(call->api->res, call->version, body.at, (size_t)body.len, &c->arena, res, NULL);
	if (c->err == RK_OK)
		return true;
	return cmd_client_fail(c, c->err, "%s sent a malformed %s response of version %d (%s)",
	    call->link->name, call->api->name, call->version, rk_err_name(c->err));
}

bool
cmd_client_call_max(
    struct cmd_client *c, int32_t node, int16_t key, int16_t most, const void *req, void *res)
{
	struct cmd_call call;

	if (!cmd_client_send(c, node, key, most, req, &call))
		return false;
	if (cmd_client_receive(c, &call, res))
		return true;
	/* A broker holds a request for the controller until the quorum has a leader. */
	if (node == CMD_DECIDER && c->err == RK_REQUEST_TIMED_OUT)
		cmd_client_fail(c, c->err, "%s: %s needs the active controller; check that the metadata quorum "
		    "has a leader", c->why, call.api->name);
	return false;
}

bool
cmd_client_call(struct cmd_client *c, int32_t node, int16_t key, const void *req, void *res)
{
	return cmd_client_call_max(c, node, key, INT16_MAX, req, res);
}

bool
cmd_client_call_within(struct cmd_client *c, int32_t node, int16_t key, int64_t timeout_ms, const void *req, void *res)
{
	c->limit_ms = timeout_ms;
	bool ok = cmd_client_call(c, node, key, req, res);
	c->limit_ms = 0;
	if (!ok && c->err != RK_UNSUPPORTED_VERSION)
		cmd_client_hang_up(c, node);
	return ok;
}

void
cmd_client_forget(struct cmd_client *c)
{
	rk_arena_reset(&c->arena);
	c->broker = NULL;
	c->brokers = 0;
	c->cluster_id = RK_STR_NULL;
	c->cause = NULL;
}

bool
cmd_client_certificate(const struct cmd_client *c, int32_t node, double *days)
{
	for (uint32_t i = 0; i < c->links; i++)
		if (c->link[i]->node == node)
			return cmd_wire_certificate(&c->link[i]->wire, days);
	return false;
}

bool
cmd_client_knows(struct cmd_client *c, int16_t key, int16_t *min, int16_t *max)
{
	if (c->links == 0 || key < 0 || key >= CMD_KEYS || c->link[0]->max[key] < 0)
		return false;
	*min = c->link[0]->min[key];
	*max = c->link[0]->max[key];
	return true;
}

bool
cmd_client_describe(struct cmd_client *c, bool fenced, struct kp_describe_cluster_res *res)
{
	struct kp_describe_cluster_req req;

	kp_defaults(kp_api(KP_DESCRIBE_CLUSTER)->req, &req);
	req.endpoint_type = c->controllers ? 2 : 1;
	req.include_fenced_brokers = fenced;
	return cmd_client_call(c, CMD_ANY, KP_DESCRIBE_CLUSTER, &req, res)
	       && cmd_client_good(c, res->error_code, res->error_message);
}

bool
cmd_client_forget_controller(struct cmd_client *c, int32_t id, bool *known)
{
	struct kp_unregister_controller_req req = {.controller_id = id};
	struct kp_unregister_controller_res res;
	bool responded = cmd_request(c, CMD_DECIDER, KP_UNREGISTER_CONTROLLER, &req, &res, &res.error_code);

	*known = responded || c->err != RK_UNSUPPORTED_VERSION;
	return responded && cmd_client_good(c, res.error_code, res.error_message);
}

static bool
brokers_of_controller(struct cmd_client *c)
{
	struct kp_describe_cluster_res res;

	if (!cmd_client_describe(c, false, &res))
		return false;
	c->brokers = (uint32_t)rk_max(res.brokers.len, 0);
	c->broker = rk_arena_get(&c->arena, c->brokers, sizeof *c->broker);
	for (uint32_t i = 0; i < c->brokers; i++)
		c->broker[i] = (struct cmd_broker){res.brokers.at[i].broker_id,
		    res.brokers.at[i].port, res.brokers.at[i].host, res.brokers.at[i].rack};
	c->controller = res.controller_id;
	c->cluster_id = res.cluster_id;
	return true;
}

bool
cmd_client_brokers(struct cmd_client *c)
{
	struct kp_metadata_res res;

	if (c->controllers)
		return brokers_of_controller(c);
	if (!cmd_metadata(c, CMD_ANY, (struct cmd_metadata_query){0}, &res))
		return false;
	c->brokers = (uint32_t)rk_max(res.brokers.len, 0);
	c->broker = rk_arena_get(&c->arena, c->brokers, sizeof *c->broker);
	for (uint32_t i = 0; i < c->brokers; i++)
		c->broker[i] = (struct cmd_broker){res.brokers.at[i].node_id,
		    res.brokers.at[i].port, res.brokers.at[i].host, res.brokers.at[i].rack};
	c->controller = res.controller_id;
	c->cluster_id = res.cluster_id;
	return true;
}

const struct cmd_broker *
cmd_client_broker(const struct cmd_client *c, int32_t id)
{
	for (uint32_t i = 0; i < c->brokers; i++)
		if (c->broker[i].id == id)
			return &c->broker[i];
	return NULL;
}

bool
cmd_client_good(struct cmd_client *c, int16_t wire, struct rk_str message)
{
	return wire == 0
	       || cmd_client_fail(c, rk_err_of_wire(wire), "%s", cmd_client_says(c, wire, message));
}

const char *
cmd_client_says(struct cmd_client *c, int16_t wire, struct rk_str message)
{
	enum rk_err e = rk_err_of_wire(wire);

	if (message.len > 0)
		return rk_arena_str(&c->arena, message).at;
	return *rk_err_text(e) != 0 ? rk_err_text(e) : rk_err_name(e);
}
