/* keys.c - keys for TLS and listeners that an admin's request brings, tried before anything is written down.
 *
 * The broker they are for is the one that is asked, and the only one that has the files. So it looks here, on the way
 * to the active controller, as Kafka's brokers do: what it cannot use is refused, and what it has stays. A request with
 * one such resource is refused as a whole, for clients send each broker its own. Only a super user's request is tried:
 * the controller refuses these configs to everybody else, and the reason would reveal which files exist. */
#include "protocol/gen/alter_configs.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "src/access/authn/local.h"
#include "src/access/authn/subject.h"
#include "src/api/may.h"
#include "src/config/guard.h"
#include "src/config/identity/oauth.h"
#include "src/config/network/listeners.h"
#include "src/node/auth/auth.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"

enum { OF_BROKER = 4, SET = 0, DELETE = 1, OAUTH_PAIRS_MAX = 1000 };

/* A separate controller cannot check OAuth settings, because it does not have this broker's listeners. */
static struct rk_str
oauth_refusal(const struct conf *c, const struct conf_pair *p, uint32_t count, bool whole, struct rk_arena *a)
{
	if (count > OAUTH_PAIRS_MAX) /* conf_changed takes quadratic time */
		return RK_STR_NULL;
	struct conf *with = conf_changed(c, p, count, whole, a);
	const char *fault = conf_oauth_new_fault(c, with, a);
	conf_free(with);
	return rk_str_of(fault);
}

static bool
has_new_listener(const struct node *n, const struct conf *with)
{
	for (uint32_t i = 0; i < with->listener_count; i++)
		if (conf_listener_is_new(n->conf, with, i))
			return true;
	return false;
}

static struct rk_str
principals_refusal(struct node *n, const struct conf *with, struct rk_arena *a)
{
	struct access_subjects *subjects = NULL;
	struct access_locals *locals = NULL;
	char why[1000];
	bool good = true;

	for (uint32_t i = 0; i < with->listener_count && good; i++)
		good = !conf_listener_is_new(n->conf, with, i) || (node_who_read(with, i, &subjects, why, sizeof why)
		    && node_tickets_read(n->env, with, i, &locals, why, sizeof why));
	access_subjects_free(subjects);
	access_locals_free(locals);
	return good ? RK_STR_NULL : rk_arena_str(a, rk_str_of(why));
}

/* Null: they are good, or the handler is to say what is wrong. */
static struct rk_str
tried(struct node_call *k, const struct conf_pair *p, uint32_t count, bool whole)
{
	struct node *n = k->node;
	struct rk_arena *a = &k->api.arena;
	struct rk_str why;
	char text[1024];

	if (conf_dynamic_check(n->conf, CONF_THIS_BROKER, p, count, a, &why) != RK_OK)
		return oauth_refusal(n->conf, p, count, whole, a);
	if ((why = conf_unresolved(n->conf, p, count, a)).len >= 0)
		return why;
	struct conf *with = conf_changed(n->conf, p, count, whole, a);
	bool adds = has_new_listener(n, with);
	if ((why = n->env->world->keys_fit(n->env, with, a)).len < 0)
		why = principals_refusal(n, with, a);
	if (why.len >= 0) {
		rk_str_copy(text, sizeof text, why);
		conf_conceal(with, text, sizeof text);
		why = rk_str_of(text);
	}
	conf_free(with);
	if (why.len < 0)
		return why;
	if (adds)
		return rk_arena_print(a, "The listeners cannot be changed: %.*s", why.len, why.at);
	rk_say(RK_WARN, "Rejected the TLS configuration change by %.*s from %s; the current keystore and truststore "
	    "stay in use: %.*s", k->api.who->principal.len,
	    k->api.who->principal.at, k->api.who->peer, why.len, why.at);
	return conf_refused_keys(why, a);
}

static bool
is_own(const struct node *n, int8_t type, struct rk_str name)
{
	int64_t id;

	return type == OF_BROKER && name.len > 0 && rk_str_int(name, &id) && id == n->conf->node_id;
}

/* Null: the key is deleted. */
static struct rk_str
value_after(struct node_call *k, int8_t operation, struct rk_str name, struct rk_str value)
{
	const struct conf *c = k->node->conf;
	struct rk_str list, why;

	if ((operation == CONF_APPEND || operation == CONF_SUBTRACT) && rk_str_is(name, "listeners") && value.len >= 0
	    && conf_edit(c, CONF_BROKERS, (enum conf_edit)operation, name, rk_str_of(conf_text(c, "listeners")), value,
	    &k->api.arena, &list, &why) == RK_OK)
		return list;
	return operation == DELETE ? RK_STR_NULL : value;
}

#define LOOK(q, a, whole, operation)                                                                           \
	struct rk_str why = RK_STR_NULL;                                                                       \
	for (int32_t i = 0; i < (q)->resources.len && why.len < 0; i++) {                                      \
		int32_t n = rk_max((q)->resources.at[i].configs.len, 0);                                       \
		if (!is_own(k->node, (q)->resources.at[i].resource_type, (q)->resources.at[i].resource_name)) \
			continue;                                                                              \
		struct conf_pair *p = rk_arena_get(&k->api.arena, (size_t)n + 1, sizeof *p);                   \
		if (p == NULL)                                                                                 \
			continue;                                                                              \
		for (int32_t m = 0; m < n; m++)                                                                \
			p[m] = (struct conf_pair){ (q)->resources.at[i].configs.at[m].name,                    \
				value_after(k, operation, (q)->resources.at[i].configs.at[m].name,             \
				    (q)->resources.at[i].configs.at[m].value) };                               \
		why = tried(k, p, (uint32_t)n, whole);                                                         \
	}                                                                                                      \
	if (why.len < 0)                                                                                       \
		return false;                                                                                  \
	(a)->responses.at = rk_arena_get(&k->api.arena, (size_t)(q)->resources.len, sizeof *(a)->responses.at); \
	(a)->responses.len = k->api.arena.over ? 0 : (q)->resources.len;                                       \
	for (int32_t i = 0; i < (a)->responses.len; i++) {                                                     \
		(a)->responses.at[i].resource_type = (q)->resources.at[i].resource_type;                       \
		(a)->responses.at[i].resource_name = (q)->resources.at[i].resource_name;                       \
		(a)->responses.at[i].error_code = rk_err_wire(RK_INVALID_REQUEST);                             \
		(a)->responses.at[i].error_message = why;                                                      \
	}                                                                                                      \
	return true

static bool
old_way(struct node_call *k, const struct kp_alter_configs_req *q, struct kp_alter_configs_res *a)
{
	LOOK(q, a, true, SET);
}

static bool
new_way(struct node_call *k, const struct kp_incremental_alter_configs_req *q,
    struct kp_incremental_alter_configs_res *a)
{
	LOOK(q, a, false, (q)->resources.at[i].configs.at[m].config_operation);
}

bool
node_keys_refuse(struct node_call *k)
{
	struct api_call *c = &k->api;
	bool old = c->head.key == KP_ALTER_CONFIGS;

	if ((!old && c->head.key != KP_INCREMENTAL_ALTER_CONFIGS) || c->controller || !k->node->conf->is_broker
	    || k->node->env->world->keys_fit == NULL || !api_is_super_user(c))
		return false;
	kp_defaults(c->api->res, c->res);
	if (old ? !old_way(k, c->req, c->res) : !new_way(k, c->req, c->res))
		return false;
	node_serve_answer(k, API_NOW);
	return true;
}
