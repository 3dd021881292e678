/* configs.c - AlterConfigs and IncrementalAlterConfigs: what a broker checks before it asks the controller, and
 * what the controller checks, in that order, for each resource by itself.
 *
 * AlterConfigs replaces all configs of a resource: it becomes sets of what it names and deletes of what it does
 * not. From there on both are one. */
#include "base/join.h"
#include "base/logging/names.h"
#include "base/set.h"
#include "src/config/scope.h"
#include "src/config/topic.h"
#include "src/meta/configs.h"
#include "src/meta/image.h"
#include "src/meta/min_isr.h"
#include "src/meta/mirror/defaults.h"
#include "src/meta/mirror/store.h"
#include "src/meta/own_configs.h"
#include "src/meta/policy/bounds.h"
#include "src/meta/policy/enforce.h"
#include "src/meta/policy/family.h"
#include "src/meta/racks/racks.h"
#include "protocol/gen/alter_configs.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "src/access/access.h"
#include "src/access/authn/regex.h"
#include "src/config/family/mistakes.h"
#include "src/config/guard.h"
#include "src/config/mirror.h"

enum op { SET, DELETE, APPEND, SUBTRACT, OPS };
enum { VALUE_MAX = 32767 };
enum { LOGGER_ENTRIES_MAX = 1000 }; /* BROKER_LOGGER resources plus their configs, in one request */
/* Of one resource, checked before anything else. A broker's tenants and policies have limits of their own. */
enum { CONFIGS_MAX = 1000, BROKER_CONFIGS_MAX = 10000 };

struct change {
	struct rk_str name, value; /* value null: delete */
	int8_t op;
};

struct resource {
	struct meta_plan *p;
	int8_t type;
	struct rk_str name;
	struct change *change;
	uint32_t count;
	bool incremental, by_mirror;
	uint8_t copied_defaults;
	bool clears; /* min.insync.replicas changes: who was eligible under the old one is so no more */
	struct conf_pair *own, *after; /* what it has, what it will have */
	uint32_t owns, afters;
	struct rk_set named, owned;    /* the names of change and of own; value of owned: the index in after */
	struct rk_str why;
	struct rk_str mistake; /* of a rule; reported unless a stricter check has a better message */
};

#define TOLD(...) rk_arena_print(r->p->arena, __VA_ARGS__)
#define S(s) (int)(s).len, (s).at

static enum rk_err
no(struct resource *r, enum rk_err err, struct rk_str why)
{
	r->why = why;
	return err;
}

/* --- what every resource is checked for first */

static enum rk_err
check_count(struct resource *r)
{
	uint32_t count = 0, max = r->type == META_OF_BROKER ? BROKER_CONFIGS_MAX : CONFIGS_MAX;

	for (uint32_t i = 0; r->count > max && i < r->count && count <= max; i++)
		count += r->type != META_OF_BROKER
		    || (!conf_is_policy_key(r->change[i].name) && !conf_is_tenant_key(r->change[i].name));
	return count <= max ? RK_OK
	    : no(r, RK_INVALID_REQUEST, TOLD("The request has more than %u configs for this resource. Split it.", max));
}

static enum rk_err
check_shape(struct resource *r)
{
	struct rk_join nulls = rk_join_make(r->p->arena, ", ");

	r->named = rk_set_make(r->p->arena, r->count);
	for (uint32_t i = 0; i < r->count; i++)
		if (rk_set_seen(&r->named, r->change[i].name, 0))
			return no(r, RK_INVALID_REQUEST, rk_lit("Error due to duplicate config keys"));
	for (uint32_t i = 0; i < r->count; i++)
		if (r->change[i].op != DELETE && r->change[i].value.len < 0)
			rk_join_add(&nulls, r->change[i].name);
	struct rk_str all = rk_join_text(&nulls);
	return nulls.count == 0 ? RK_OK : no(r, RK_INVALID_REQUEST, TOLD("Null value not supported for : %.*s", S(all)));
}

bool
meta_logger_node(struct rk_str name, int64_t *id)
{
	if (name.len > 1 && name.at[0] == '+' && name.at[1] != '-')
		name = (struct rk_str){ name.at + 1, name.len - 1 };
	return rk_str_int(name, id);
}

static enum rk_err
check_node(struct resource *r, bool logger)
{
	int64_t id;

	if (!(logger ? meta_logger_node(r->name, &id) : rk_str_int(r->name, &id)) || id > INT32_MAX || id < INT32_MIN)
		return no(r, RK_INVALID_REQUEST, TOLD("Node id must be an integer, but it is: %.*s",
		    (int)rk_min(r->name.len, 255), r->name.at));
	if (id == r->p->conf->node_id || (r->p->others && !(logger && r->p->direct)))
		return RK_OK;
	return no(r, RK_INVALID_REQUEST, TOLD(logger ? "Unexpected node id. Expected %d, but received %d" :
	    "Unexpected broker id, expected %d, but received %d", r->p->conf->node_id, (int32_t)id));
}

static enum rk_err
check_level(struct resource *r, const struct change *c)
{
	char why[RK_LOGGER_WHY];
	enum rk_logger logger;
	enum rk_level level;

	if (c->op == APPEND || c->op == SUBTRACT)
		return no(r, RK_INVALID_REQUEST, TOLD("%s operation is not allowed for the BROKER_LOGGER resource",
		    c->op == APPEND ? "APPEND" : "SUBTRACT"));
	if (c->op != SET && c->op != DELETE)
		return no(r, RK_INVALID_REQUEST, TOLD("Unknown operation type %d is not allowed for the BROKER_LOGGER "
		    "resource", c->op));
	if (!rk_logger_find(c->name, &logger, why))
		return no(r, RK_INVALID_CONFIG, TOLD("%s", why));
	if (c->op == SET && c->value.len < 0) /* only on a controller listener, where Kafka returns this code */
		return no(r, RK_UNKNOWN_SERVER_ERROR, TOLD("Null value not supported for : %.*s", S(c->name)));
	if (c->op == SET && !rk_level_find(c->name, c->value, &level, why))
		return no(r, RK_INVALID_CONFIG, TOLD("%s", why));
	if (c->op == DELETE && logger == RK_LOGGER_ROOT)
		return no(r, RK_INVALID_REQUEST, rk_lit("Removing the log level of the root logger is not allowed"));
	return RK_OK;
}

/* Only validates. The node that received the request changes its levels: src/api/admin/loggers.h. */
static enum rk_err
check_logger(struct resource *r)
{
	enum rk_err err = check_node(r, true);

	for (uint32_t i = 0; i < r->count && err == RK_OK; i++)
		err = check_level(r, &r->change[i]);
	return err;
}

/* Kafka's controllers accept duplicate logger resources and keys, and apply them in order. */
static bool
is_controller_logger(const struct resource *r)
{
	return r->type == META_OF_LOGGER && r->incremental && r->p->direct;
}

static enum rk_err
check_topic(struct resource *r)
{
	if (r->name.len <= 0)
		return no(r, RK_INVALID_REQUEST, rk_lit("Default topic resources are not allowed."));
	return meta_topic_name_check(r->name, r->p->arena, &r->why) ? RK_OK : RK_INVALID_TOPIC_EXCEPTION;
}

/* Whether there is such a topic is asked last: what is wrong with the values is said first. */
static enum rk_err
check_exists(struct resource *r)
{
	struct rk_uuid id;

	if (r->type == META_OF_TOPIC && !meta_topic_id(r->p->view.txn, r->name, &id, NULL))
		return no(r, RK_UNKNOWN_TOPIC_OR_PARTITION, TOLD("The topic '%.*s' does not exist.", S(r->name)));
	return RK_OK;
}

/* --- what it has and what it will have */

static enum conf_scope
scope_of(int8_t type)
{
	return type == META_OF_TOPIC ? CONF_TOPICS : type == META_OF_BROKER ? CONF_BROKERS :
	    type == META_OF_GROUP ? CONF_GROUPS : CONF_CLIENT_METRICS;
}

static bool
is_cluster(const struct resource *r)
{
	return r->type == META_OF_BROKER && r->name.len <= 0;
}

/* An incremental change leaves out the policies and tenants, whose checks read the few that they need. */
static bool
read_own(struct resource *r)
{
	struct meta_configs w;
	uint32_t cap = 0;

	for (bool more = meta_configs_begin(&w, &r->p->view, r->type, r->name); more; more = meta_configs_next(&w)) {
		if (r->incremental && is_cluster(r) && !meta_family_skip(&w, &r->p->view))
			break;
		if (r->type == META_OF_BROKER && conf_mirror_reserved(w.name))
			continue; /* so that AlterConfigs does not delete it */
		if (r->owns == cap) {
			cap = cap == 0 ? 16 : cap * 2;
			struct conf_pair *wider = rk_arena_get(r->p->arena, cap, sizeof *wider);
			if (wider == NULL)
				break;
			if (r->owns > 0)
				memcpy(wider, r->own, r->owns * sizeof *wider);
			r->own = wider;
		}
		r->own[r->owns].name = rk_arena_str(r->p->arena, w.name);
		r->own[r->owns++].value = rk_arena_str(r->p->arena, w.value);
	}
	meta_configs_end(&w);
	r->after = rk_arena_get(r->p->arena, r->owns + r->count + 1, sizeof *r->after);
	if (r->after == NULL)
		return false;
	if (r->owns > 0)
		memcpy(r->after, r->own, r->owns * sizeof *r->after);
	r->afters = r->owns;
	r->owned = rk_set_make(r->p->arena, r->owns);
	for (uint32_t i = 0; i < r->owns; i++)
		rk_set_add(&r->owned, r->own[i].name, 0)->value = i;
	return !r->p->arena->over;
}

static struct conf_pair *
find_own(const struct resource *r, struct rk_str name)
{
	const struct rk_set_entry *e = rk_set_find(&r->owned, name, 0);

	return e == NULL ? NULL : &r->own[e->index];
}

/* Removes a pair from r->after; the last pair takes its place. */
static void
remove_after(struct resource *r, struct conf_pair *gone)
{
	*gone = r->after[--r->afters];
	struct rk_set_entry *moved = rk_set_find(&r->owned, gone->name, 0);
	if (moved != NULL)
		moved->value = (uint32_t)(gone - r->after);
}

/* This node's configuration cannot judge a change that a broker has forwarded, or that names another node. */
static bool
is_foreign(const struct resource *r)
{
	int64_t id;

	return r->p->others && (!r->p->direct || (rk_str_int(r->name, &id) && id != r->p->conf->node_id));
}

/* The list that APPEND and SUBTRACT change: the resource's own value, else the one in effect on this node. That is the
 * best guess for another broker too, except for directories. */
static struct rk_str
list_before(struct resource *r, struct rk_str name)
{
	struct conf_pair *own = find_own(r, name);
	struct conf_want want = { &name, 1 };
	struct conf_entries e = { NULL, 0 };

	if (own != NULL)
		return own->value;
	if (r->type == META_OF_TOPIC)
		e = conf_describe_topic(r->p->conf, r->own, r->owns, want, r->p->arena);
	if (r->type == META_OF_BROKER && !(is_foreign(r) && rk_str_is(name, "cordoned.log.dirs")))
		e = conf_describe_broker(r->p->conf, want, r->p->arena); /* with its placeholders as they are written */
	return e.count == 1 ? rk_arena_str(r->p->arena, e.at[0].value) : rk_lit("");
}

static bool
next_word(struct rk_str *list, struct rk_str *word)
{
	while (list->len > 0 && (list->at[0] == ',' || list->at[0] == ' ')) {
		list->at++;
		list->len--;
	}
	int32_t n = 0;
	while (n < list->len && list->at[n] != ',')
		n++;
	*word = (struct rk_str){ list->at, n };
	list->at += n > 0 ? n : 0;
	list->len -= n;
	while (word->len > 0 && word->at[word->len - 1] == ' ')
		word->len--;
	return n > 0;
}

/* Appends the words of value that are not there yet, or takes out those that are. */
static struct rk_str
edit_list(struct resource *r, struct rk_str before, struct rk_str value, bool add)
{
	struct rk_set words = rk_set_make(r->p->arena, (before.len + value.len) / 8);
	struct rk_str from = add ? before : value, w;
	struct rk_join out = rk_join_make(r->p->arena, ",");

	while (next_word(&from, &w))
		rk_set_add(&words, w, 0);
	while (next_word(&before, &w))
		if (add || rk_set_find(&words, w, 0) == NULL)
			rk_join_add(&out, w);
	while (add && next_word(&value, &w))
		if (!rk_set_seen(&words, w, 0))
			rk_join_add(&out, w);
	return rk_join_text(&out);
}

static enum rk_err
check_list(struct resource *r, const struct change *c)
{
	const struct conf_row *row = conf_row_find(scope_of(r->type), c->name);
	const char *word = c->op == APPEND ? "APPEND" : "SUBTRACT";

	if (r->type == META_OF_BROKER && row == NULL)
		return no(r, RK_INVALID_CONFIG, TOLD("Unknown config name: %.*s", S(c->name)));
	if (r->type != META_OF_METRICS && row != NULL && row->type == CONF_LIST)
		return RK_OK;
	if (r->type == META_OF_BROKER)
		return no(r, RK_INVALID_CONFIG, TOLD("Config value %s is not allowed for config key: %.*s",
		    c->op == APPEND ? "append" : "subtract", S(c->name)));
	return no(r, RK_INVALID_CONFIG, TOLD("Can't %s to key %.*s because its type is not LIST.", word, S(c->name)));
}

/* Turns appends and subtracts into sets, and works out what the resource will have. */
static enum rk_err
work_out(struct resource *r)
{
	for (uint32_t i = 0; i < r->count; i++) {
		struct change *c = &r->change[i];
		const struct rk_set_entry *own = rk_set_find(&r->owned, c->name, 0); /* no name is changed twice */
		struct conf_pair *had = own == NULL ? NULL : &r->after[own->value];
		if (c->op < 0 || c->op >= OPS)
			return RK_UNKNOWN_SERVER_ERROR;
		if (c->op == APPEND || c->op == SUBTRACT) {
			enum rk_err err = check_list(r, c);
			if (err != RK_OK)
				return err;
			c->value = edit_list(r, list_before(r, c->name), c->value, c->op == APPEND);
		}
		if (c->op == DELETE) {
			c->value = RK_STR_NULL;
			if (had != NULL)
				remove_after(r, had);
			continue;
		}
		if (c->value.len > VALUE_MAX)
			return no(r, RK_INVALID_CONFIG, rk_lit("The configuration value cannot be added because it exceeds the "
			    "maximum value size of 32767 bytes."));
		if (had == NULL)
			had = &r->after[r->afters++];
		*had = (struct conf_pair){ c->name, c->value };
	}
	return RK_OK;
}

/* --- the rules of each kind */

/* With the ELR every controller must count with the same min.insync.replicas: the cluster's, which always is. */
static enum rk_err
check_min_isr(struct resource *r)
{
	struct rk_str key = rk_lit("min.insync.replicas");

	if (r->type != META_OF_BROKER || meta_plan_feature(r->p, "eligible.leader.replicas.version") <= 0)
		return RK_OK;
	for (uint32_t i = 0; i < r->count; i++) {
		if (!rk_str_eq(r->change[i].name, key))
			continue;
		if (r->name.len > 0)
			return no(r, RK_INVALID_CONFIG,
			    rk_lit("Broker-level min.insync.replicas cannot be altered while ELR is enabled."));
		if (r->change[i].value.len < 0)
			return no(r, RK_INVALID_CONFIG,
			    rk_lit("Cluster-level min.insync.replicas cannot be removed while ELR is enabled."));
	}
	return RK_OK;
}

/* A partition's guarantee must not depend on which broker leads it. */
static enum rk_err
check_min_racks(struct resource *r)
{
	for (uint32_t i = 0; r->type == META_OF_BROKER && r->name.len > 0 && i < r->count; i++)
		if (rk_str_is(r->change[i].name, META_MIN_RACKS) && r->change[i].value.len >= 0)
			return no(r, RK_INVALID_CONFIG, rk_lit("min.insync.racks cannot be set for a single broker. Set it on a "
			    "topic, or as the cluster-wide default."));
	return RK_OK;
}

static enum conf_target
target_of(const struct resource *r)
{
	return r->name.len > 0 ? CONF_THIS_BROKER : CONF_ALL_BROKERS;
}

/* NULL: the arena is over. */
static struct conf_pair *
changed_pairs(const struct resource *r)
{
	struct conf_pair *pair = rk_arena_get(r->p->arena, r->count, sizeof *pair);

	for (uint32_t i = 0; pair != NULL && i < r->count; i++)
		pair[i] = (struct conf_pair){ r->change[i].name, r->change[i].value };
	return pair;
}

static bool
is_regex(struct rk_str s, struct rk_arena *a)
{
	struct rk_str why;
	struct access_regex *r = access_regex_new(s, a, &why);

	access_regex_free(r);
	return r != NULL;
}

static enum rk_err
check_values(struct resource *r)
{
	struct rk_arena *a = r->p->arena;
	struct conf_pair *pair;

	meta_java_pairs(r->after, r->afters, a);
	switch (r->type) {
	case META_OF_TOPIC:
		return conf_topic_check_cached(r->p->conf, r->p->defaults, r->after, r->afters, r->own, r->owns, a, &r->why);
	case META_OF_GROUP:
		return conf_group_check_cached(r->p->conf, r->p->defaults, r->after, r->afters, a, &r->why);
	case META_OF_METRICS:
		return conf_client_metrics_check(r->after, r->afters, is_regex, a, &r->why);
	default:
		if ((pair = changed_pairs(r)) == NULL)
			return RK_UNKNOWN_SERVER_ERROR;
		return is_foreign(r) ? conf_dynamic_check_foreign(r->p->conf, target_of(r), pair, r->count, a, &r->why)
		    : conf_dynamic_check(r->p->conf, target_of(r), pair, r->count, a, &r->why);
	}
}

/* Which kinds there are; a broker only takes its own. */
static enum rk_err
check_kind(struct resource *r)
{
	if (r->type == META_OF_BROKER)
		return r->name.len > 0 ? check_node(r, false) : RK_OK;
	if (r->type == META_OF_TOPIC || r->type == META_OF_METRICS || r->type == META_OF_GROUP)
		return RK_OK;
	return no(r, r->p->direct && r->type != META_OF_LOGGER ? RK_UNSUPPORTED_VERSION : RK_INVALID_REQUEST,
	    TOLD("Unknown resource type %d", r->type));
}

/* A topic's and a group's are asked for by name, all others are the cluster's. Kafka's brokers answer for their own
 * configs and loggers, without a word (its controllers have some); the old way knows no loggers. */
static enum rk_err
check_right(struct resource *r)
{
	static const struct {
		int8_t type;
		uint8_t kind;
		enum rk_err err;
	} of[] = { { META_OF_TOPIC, ACCESS_TOPIC, RK_TOPIC_AUTHORIZATION_FAILED },
		{ META_OF_GROUP, ACCESS_GROUP, RK_GROUP_AUTHORIZATION_FAILED },
		{ META_OF_BROKER, ACCESS_CLUSTER, RK_CLUSTER_AUTHORIZATION_FAILED },
		{ META_OF_LOGGER, ACCESS_CLUSTER, RK_CLUSTER_AUTHORIZATION_FAILED },
		{ META_OF_METRICS, ACCESS_CLUSTER, RK_CLUSTER_AUTHORIZATION_FAILED } };

	bool own = r->type == META_OF_BROKER || r->type == META_OF_LOGGER;
	/* Kafka's controllers require ClusterAction for their loggers. */
	uint8_t op = r->type == META_OF_LOGGER && r->p->direct ? ACCESS_CLUSTER_ACTION : ACCESS_ALTER_CONFIGS;

	if (r->type == META_OF_LOGGER && !r->incremental)
		return RK_OK;
	for (size_t i = 0; i < rk_countof(of); i++)
		if (of[i].type == r->type && !meta_may(r->p, op, of[i].kind,
		    of[i].kind == ACCESS_CLUSTER ? rk_lit("kafka-cluster") : r->name))
			return no(r, of[i].err, own && !r->p->direct ? RK_STR_NULL : rk_str_of(rk_err_text(of[i].err)));
	return RK_OK; /* a kind that is not is refused for that */
}

/* AlterConfigs has to name a config in order to keep it. Hidden values never count as kept, because the result would
 * confirm a guessed password. */
static bool
is_kept(const struct resource *r, const struct change *c)
{
	const struct conf_pair *own = r->incremental || c->op != SET ? NULL : find_own(r, c->name);

	return own != NULL && rk_str_eq(own->value, c->value) && conf_is_shown(c->name);
}

static enum rk_err
check_broker_keys(struct resource *r)
{
	bool super_user = r->p->may == NULL || r->p->super_user;

	for (uint32_t i = 0; i < r->count && r->type == META_OF_BROKER; i++) {
		const struct change *c = &r->change[i];
		if (conf_mirror_reserved(c->name))
			return no(r, RK_INVALID_CONFIG, rk_lit("Configs that begin with rookery.mirror. define mirrors. Change them "
			    "with rookery cluster-mirrors --alter."));
		if (is_kept(r, c))
			continue;
		if (!super_user && conf_needs_super_user(c->name, c->op == DELETE ? RK_STR_NULL : c->value))
			return no(r, RK_CLUSTER_AUTHORIZATION_FAILED, TOLD("Only a super user (super.users) may %s %.*s%s. "
			    "AlterConfigs on the cluster does not cover %s.",
			    c->op == DELETE ? "delete" : "change", (int)rk_min(c->name.len, 255), c->name.at,
			    c->op == DELETE && !r->incremental ? ", which this request omits; use IncrementalAlterConfigs" : "",
			    conf_is_policy_key(c->name) ? "topic policies" : conf_is_tenant_key(c->name) ? "tenants"
			    : "security configs, unknown configs or placeholders"));
		if (c->op != DELETE && conf_file_only(c->name))
			return no(r, RK_INVALID_REQUEST, TOLD("Cannot update these configs dynamically: [%.*s]. Set them in "
			    "server.properties.", (int)rk_min(c->name.len, 255), c->name.at));
	}
	return RK_OK;
}

/* Corrects or refuses new rules that would silently do nothing. */
static enum rk_err
check_rules(struct resource *r)
{
	enum { CHECKED_MAX = 1000 }; /* conf_dynamic_check refuses more values */
	uint32_t checked = 0;

	for (struct change *c = r->change; r->type == META_OF_BROKER && c < r->change + r->count; c++) {
		struct rk_str stored, why;
		if (c->op != SET || is_kept(r, c) || c->value.len > VALUE_MAX || checked++ > CHECKED_MAX)
			continue;
		if (!meta_config(&r->p->view, r->type, r->name, c->name, &stored))
			stored = RK_STR_NULL;
		if (stored.len < 0 && (why = conf_key_mistake(c->name, r->p->arena)).len > 0)
			return no(r, RK_INVALID_CONFIG, TOLD("Refusing a config without effect: %s", why.at));
		c->value = conf_rule_intended((struct conf_pair){ c->name, c->value }, r->p->arena);
		r->mistake = r->mistake.len > 0 ? r->mistake
		    : conf_rule_mistake((struct conf_pair){ c->name, c->value }, stored, r->p->arena);
	}
	return RK_OK;
}

/* Only the broker knows its directories, so a request to a controller listener can only uncordon some. */
static enum rk_err
check_cordon(struct resource *r)
{
	for (const struct change *c = r->change; r->type == META_OF_BROKER && c < r->change + r->count; c++) {
		if (r->name.len <= 0 || !rk_str_is(c->name, "cordoned.log.dirs") || c->op == DELETE || is_kept(r, c))
			continue;
		if (r->p->version < META_MV_CORDONED)
			return no(r, RK_INVALID_CONFIG, TOLD("The cordoned.log.dirs configuration value cannot be set because it "
			    "requires metadata.version >= %s", meta_version_name(META_MV_CORDONED)));
		if (r->p->direct && edit_list(r, c->value, list_before(r, c->name), false).len > 0)
			return no(r, RK_INVALID_CONFIG, rk_lit("When updating cordoned.log.dirs via controllers,  the new value must "
			    "be a subset of the current configuration value. To cordon a directory, send the request to its broker."));
	}
	return RK_OK;
}

/* Brokers write a group's dead letters, and may create their topic, without authorization. So the principal that
 * decides where they go or what they contain needs Write on that topic. */
static enum rk_err
check_dead_letters(struct resource *r)
{
	struct rk_str topic = RK_STR_NULL;
	bool changes = false;

	if (r->type != META_OF_GROUP)
		return RK_OK;
	for (uint32_t i = 0; i < r->count; i++) {
		const struct change *c = &r->change[i];
		changes |= c->op != DELETE && !is_kept(r, c) && (rk_str_is(c->name, "errors.deadletterqueue.topic.name")
		    || rk_str_is(c->name, "errors.deadletterqueue.copy.record.enable"));
	}
	for (uint32_t i = 0; i < r->afters; i++)
		if (rk_str_is(r->after[i].name, "errors.deadletterqueue.topic.name"))
			topic = rk_str_trim(r->after[i].value);
	if (!changes || topic.len <= 0 || meta_may(r->p, ACCESS_WRITE, ACCESS_TOPIC, topic))
		return RK_OK;
	return no(r, RK_TOPIC_AUTHORIZATION_FAILED,
	    TOLD("Configuring the dead-letter topic %.*s requires Write on that topic.",
	    (int)rk_min(topic.len, 255), topic.at));
}

static enum rk_err
check_name(struct resource *r)
{
	if (r->type == META_OF_TOPIC)
		return check_topic(r);
	if (r->name.len > 0 || r->type == META_OF_BROKER)
		return RK_OK;
	return no(r, RK_INVALID_REQUEST, r->type == META_OF_METRICS ? rk_lit("Subscription name can't be empty") :
	    rk_lit("Default group resources are not allowed."));
}

static enum rk_err
check_cluster(struct resource *r, bool validate_only)
{
	struct conf_pair *changes = rk_arena_get(r->p->arena, r->count, sizeof *changes);
	uint32_t count = 0;
	bool of_tenants = false;

	if (changes == NULL)
		return RK_UNKNOWN_SERVER_ERROR;
	for (const struct change *c = r->change; c < r->change + r->count; c++)
		if (!is_kept(r, c)) {
			changes[count++] = (struct conf_pair){ c->name, c->value };
			of_tenants |= conf_is_tenant_key(c->name);
		}
	if (of_tenants && ((r->why = meta_tenants_refusal(r->p, changes, count)).len >= 0 || r->p->arena->over))
		return RK_INVALID_CONFIG;
	return meta_policy_check_cluster(r->p, changes, count, r->after, r->afters, validate_only, &r->why);
}

static enum rk_err
check_policies(struct resource *r, bool validate_only)
{
	enum rk_err err = RK_OK;

	if (r->type == META_OF_TOPIC) {
		struct meta_topic_change change = { META_CONFIGURE, r->name, .configs = r->after, .config_count = r->afters,
			.validate_only = validate_only, .exempt = meta_mirror_policy_bits(r->copied_defaults) };
		return meta_admit_configs(r->p, &change, &r->why) ? meta_policy_check(r->p, &change, &r->why) : RK_POLICY_VIOLATION;
	}
	if (is_cluster(r))
		return check_cluster(r, validate_only);
	for (uint32_t i = 0; i < r->count && r->type == META_OF_BROKER; i++)
		if (conf_is_tenant_key(r->change[i].name) && r->change[i].op != DELETE && !is_kept(r, &r->change[i]))
			return no(r, RK_INVALID_CONFIG, rk_lit("A tenant cannot be defined for one broker. Use rookery tenants."));
	for (uint32_t i = 0; i < r->count && r->type == META_OF_BROKER && err == RK_OK; i++)
		if (r->change[i].op != DELETE && !is_kept(r, &r->change[i]))
			err = meta_policy_check_broker(r->p, r->change[i].name, validate_only, &r->why);
	return err;
}

static enum rk_err
check_mirror(struct resource *r)
{
	enum rk_err err = RK_OK;

	for (uint32_t i = 0; i < r->count && r->type == META_OF_TOPIC && !r->by_mirror && err == RK_OK; i++) {
		const struct change *c = &r->change[i];
		const struct conf_pair *had = find_own(r, c->name);
		if (had == NULL ? c->value.len >= 0 : !rk_str_eq(had->value, c->value))
			err = meta_mirror_check_config(r->p, r->name, (struct conf_pair){ c->name, c->value }, &r->why);
	}
	return err;
}

/* A mirror sets these to protect records, so a client that does not know them must not delete them by omission. */
static bool
is_mirror_guard(const struct resource *r, struct rk_str name)
{
	return r->type == META_OF_TOPIC
	    && (rk_str_is(name, META_MIRROR_KEEP_HISTORY) || rk_str_is(name, META_MIRROR_READ_ONLY));
}

/* A client that omits such a config may not know that the mirror has made it an override. */
static bool
is_copied_default(const struct resource *r, struct conf_pair own)
{
	struct rk_str why;

	return r->type == META_OF_TOPIC && meta_mirror_stores_default(own.name)
	    && meta_mirror_check_config(r->p, r->name, (struct conf_pair){ own.name, RK_STR_NULL }, &why) != RK_OK;
}

/* Such a deletion asks for the value that the topic has. The override stays until the stop. */
static void
keep_redundant_defaults(struct resource *r)
{
	for (uint32_t i = 0; i < r->count && r->type == META_OF_TOPIC && !r->by_mirror; i++) {
		const struct conf_pair *had = r->change[i].op == DELETE ? find_own(r, r->change[i].name) : NULL;
		if (had != NULL && is_copied_default(r, *had) && meta_mirror_is_redundant_default(&r->p->view, r->name, had->name))
			r->change[i] = (struct change){ had->name, had->value, SET };
	}
}

/* AlterConfigs: what is not named goes. */
static bool
add_deletes(struct resource *r)
{
	struct change *all = rk_arena_get(r->p->arena, r->count + r->owns, sizeof *all);
	uint32_t named = r->count;

	if (all == NULL)
		return false;
	if (named > 0)
		memcpy(all, r->change, named * sizeof *all);
	for (uint32_t i = 0; i < r->owns; i++)
		if (rk_set_find(&r->named, r->own[i].name, 0) == NULL && !is_mirror_guard(r, r->own[i].name)
		    && !is_copied_default(r, r->own[i]))
			all[r->count++] = (struct change){ r->own[i].name, RK_STR_NULL, DELETE };
	r->change = all;
	return true;
}

/* A broker's config is written again even when it is the same: that makes the broker read its files anew. */
static bool
needs_record(const struct resource *r, const struct change *c)
{
	const struct conf_pair *had = find_own(r, c->name);

	return r->type == META_OF_BROKER || (had == NULL ? c->value.len >= 0 : !rk_str_eq(had->value, c->value));
}

static enum rk_err
admit_changes(struct resource *r, bool validate_only)
{
	uint32_t records = 0;

	for (uint32_t i = 0; r->p->piece_changes > 0 && !validate_only && i < r->count; i++)
		records += needs_record(r, &r->change[i]);
	return meta_plan_admit(r->p, records, &r->why) ? RK_OK : RK_OPERATION_NOT_ATTEMPTED;
}

static void
write_changes(struct resource *r)
{
	meta_plan_group_begin(r->p); /* a failover must not leave a part of a policy */
	for (uint32_t i = 0; i < r->count; i++) {
		const struct change *c = &r->change[i];
		if (!needs_record(r, c))
			continue;
		struct kp_config_record rec = { .resource_type = r->type, .resource_name = r->name, .name = c->name,
			.value = c->value };
		if (is_cluster(r) && rk_str_is(c->name, CONF_MIN_ISR) && !is_kept(r, c))
			rec.value = conf_min_isr_chosen(c->value);
		meta_plan_config(r->p, &rec);
		/* A mirror only raises it, which lets no leader commit without the ELR. */
		r->clears |= rk_str_is(c->name, "min.insync.replicas") && !r->by_mirror
		    && (r->type == META_OF_TOPIC || r->type == META_OF_BROKER);
	}
	for (uint32_t i = 0; i < r->count && r->type == META_OF_TOPIC; i++)
		if (needs_record(r, &r->change[i]))
			meta_mirror_plan_confirm(r->p, r->name, r->change[i].name);
	meta_plan_group_end(r->p);
}

/* Reads the resource's configs, and turns the request into plain sets and deletes. */
static enum rk_err
resolve_changes(struct resource *r)
{
	enum rk_err err = check_kind(r);

	if (err != RK_OK)
		return err;
	if (!read_own(r) || (!r->incremental && !add_deletes(r)))
		return RK_UNKNOWN_SERVER_ERROR;
	keep_redundant_defaults(r);
	return (err = check_broker_keys(r)) != RK_OK || (err = check_rules(r)) != RK_OK ? err : work_out(r);
}

static enum rk_err
alter(struct resource *r, bool validate_only)
{
	enum rk_err err = meta_plan_admit(r->p, 0, &r->why) ? check_count(r) : RK_OPERATION_NOT_ATTEMPTED;

	if (err == RK_OK && !is_controller_logger(r))
		err = check_shape(r);
	if (err == RK_OK)
		err = check_right(r);
	if (err == RK_OK && r->type == META_OF_LOGGER && r->incremental)
		return check_logger(r);
	if (err != RK_OK || (err = resolve_changes(r)) != RK_OK ||
	    (err = check_dead_letters(r)) != RK_OK || (err = check_cordon(r)) != RK_OK ||
	    (err = check_min_isr(r)) != RK_OK || (err = check_min_racks(r)) != RK_OK || (err = check_name(r)) != RK_OK ||
	    (err = check_values(r)) != RK_OK || (err = check_exists(r)) != RK_OK || (err = check_mirror(r)) != RK_OK ||
	    (err = admit_changes(r, validate_only)) != RK_OK || (err = check_policies(r, validate_only)) != RK_OK)
		return err;
	if (r->mistake.len > 0)
		return no(r, RK_INVALID_CONFIG, TOLD("%s.", r->mistake.at));
	if (!validate_only)
		write_changes(r);
	return RK_OK;
}

/* Null, or why the change does not fit this broker's configuration. Other errors are left to the controller. */
static struct rk_str
broker_refusal(struct resource *r)
{
	struct conf_pair *pair;

	if (check_count(r) != RK_OK || check_shape(r) != RK_OK || resolve_changes(r) != RK_OK || r->count == 0
	    || (pair = changed_pairs(r)) == NULL
	    || !conf_dynamic_well_formed(r->p->conf, target_of(r), pair, r->count, r->p->arena, &r->why)
	    || conf_dynamic_check(r->p->conf, target_of(r), pair, r->count, r->p->arena, &r->why) == RK_OK)
		return RK_STR_NULL;
	return r->why;
}

/* --- both requests */

#define ALTER(kind, req_type, OP)                                                                          \
	static struct rk_set kind##_resources(struct meta_plan *p, const struct req_type *q)               \
	{                                                                                                  \
		struct rk_set s = rk_set_make(p->arena, q->resources.len);                                 \
		for (int32_t i = 0; i < q->resources.len; i++)                                             \
			rk_set_add(&s, q->resources.at[i].resource_name, q->resources.at[i].resource_type);\
		return s;                                                                                  \
	}                                                                                                  \
	static bool kind##_changes(struct resource *r, const struct req_type##_resources *q)               \
	{                                                                                                  \
		r->count = (uint32_t)(q->configs.len > 0 ? q->configs.len : 0);                            \
		r->change = rk_arena_get(r->p->arena, r->count, sizeof *r->change);                        \
		for (uint32_t i = 0; r->change != NULL && i < r->count; i++)                               \
			r->change[i] = (struct change){ q->configs.at[i].name, q->configs.at[i].value, OP }; \
		return r->change != NULL;                                                                  \
	}
ALTER(whole, kp_alter_configs_req, SET)
ALTER(some, kp_incremental_alter_configs_req, q->configs.at[i].config_operation)
#undef ALTER

#define TWICE rk_lit("Each resource must appear at most once.")

void
meta_alter_configs(struct meta_plan *p, int16_t version, const struct kp_alter_configs_req *q,
    struct kp_alter_configs_res *res)
{
	struct rk_set all = whole_resources(p, q);
	struct rk_str *topic = rk_arena_get(p->arena, (size_t)rk_max(q->resources.len, 0), sizeof *topic);
	uint32_t topics = 0;

	(void)version;
	res->responses.at = rk_arena_get(p->arena, (size_t)rk_max(q->resources.len, 0), sizeof *res->responses.at);
	res->responses.len = res->responses.at == NULL ? 0 : q->resources.len;
	for (int32_t i = 0; i < res->responses.len; i++) {
		struct resource r = { .p = p, .type = q->resources.at[i].resource_type, .name = q->resources.at[i].resource_name,
			.why = RK_STR_NULL };
		enum rk_err err = RK_INVALID_REQUEST;
		if (rk_set_times(&all, r.name, r.type) > 1)
			r.why = TWICE;
		else
			err = whole_changes(&r, &q->resources.at[i]) ? alter(&r, q->validate_only) : RK_UNKNOWN_SERVER_ERROR;
		res->responses.at[i].resource_type = r.type;
		res->responses.at[i].resource_name = r.name;
		res->responses.at[i].error_code = rk_err_wire(err);
		res->responses.at[i].error_message = err == RK_OK ? RK_STR_NULL : r.why;
		if (r.clears && topic != NULL)
			topic[topics++] = r.type == META_OF_TOPIC ? r.name : rk_lit("");
	}
	meta_plan_clear_elrs(p, topic, topics);
}

/* Null, or the error message. An unknown name costs a search for a similar one, so loggers have a low limit. */
static struct rk_str
check_logger_entries(struct meta_plan *p, const struct kp_incremental_alter_configs_req *q)
{
	int64_t entries = 0;

	for (int32_t i = 0; i < q->resources.len; i++)
		if (q->resources.at[i].resource_type == META_OF_LOGGER)
			entries += 1 + rk_max(q->resources.at[i].configs.len, 0);
	return entries <= LOGGER_ENTRIES_MAX ? RK_STR_NULL : rk_arena_print(p->arena,
	    "The request has more than %d logger resources and levels. Split it.", LOGGER_ENTRIES_MAX);
}

static void
alter_incrementally(struct meta_plan *p, const struct kp_incremental_alter_configs_req *q,
    struct kp_incremental_alter_configs_res *res, bool only_loggers, bool by_mirror, uint8_t copied_defaults)
{
	struct rk_set all = some_resources(p, q);
	struct rk_str too_many = check_logger_entries(p, q);
	struct rk_str *topic = rk_arena_get(p->arena, (size_t)rk_max(q->resources.len, 0), sizeof *topic);
	uint32_t topics = 0;

	res->responses.at = rk_arena_get(p->arena, (size_t)rk_max(q->resources.len, 0), sizeof *res->responses.at);
	res->responses.len = res->responses.at == NULL ? 0 : q->resources.len;
	for (int32_t i = 0; i < res->responses.len; i++) {
		struct resource r = { .p = p, .type = q->resources.at[i].resource_type, .name = q->resources.at[i].resource_name,
			.incremental = true, .by_mirror = by_mirror, .copied_defaults = copied_defaults, .why = RK_STR_NULL };
		enum rk_err err = RK_INVALID_REQUEST;
		if (only_loggers && r.type != META_OF_LOGGER)
			continue;
		if (r.type == META_OF_LOGGER && too_many.len > 0)
			r.why = too_many;
		else if (rk_set_times(&all, r.name, r.type) > 1 && !is_controller_logger(&r))
			r.why = TWICE;
		else
			err = some_changes(&r, &q->resources.at[i]) ? alter(&r, q->validate_only) : RK_UNKNOWN_SERVER_ERROR;
		res->responses.at[i].resource_type = r.type;
		res->responses.at[i].resource_name = r.name;
		res->responses.at[i].error_code = rk_err_wire(err);
		res->responses.at[i].error_message = err == RK_OK ? RK_STR_NULL : r.why;
		if (r.clears && topic != NULL)
			topic[topics++] = r.type == META_OF_TOPIC ? r.name : rk_lit("");
	}
	if (!only_loggers)
		meta_plan_clear_elrs(p, topic, topics);
}

void
meta_incremental_alter_configs(struct meta_plan *p, int16_t version, const struct kp_incremental_alter_configs_req *q,
    struct kp_incremental_alter_configs_res *res)
{
	(void)version;
	alter_incrementally(p, q, res, false, false, 0);
}

void
meta_alter_mirrored_configs(struct meta_plan *p, const struct kp_incremental_alter_configs_req *q,
    struct kp_incremental_alter_configs_res *res, uint8_t copied_defaults)
{
	alter_incrementally(p, q, res, false, true, copied_defaults);
}

void
meta_check_loggers(struct meta_plan *p, const struct kp_incremental_alter_configs_req *q,
    struct kp_incremental_alter_configs_res *res)
{
	alter_incrementally(p, q, res, true, false, 0);
}

#define FIRST_REFUSAL(changes, is_incremental)                                                                    \
	struct rk_str why = RK_STR_NULL;                                                                          \
	for (int32_t i = 0; i < q->resources.len && why.len < 0; i++) {                                           \
		struct resource r = { .p = p, .type = q->resources.at[i].resource_type,                           \
			.name = q->resources.at[i].resource_name, .incremental = is_incremental, .why = RK_STR_NULL }; \
		if (r.type == META_OF_BROKER && changes(&r, &q->resources.at[i]))                                 \
			why = broker_refusal(&r);                                                                 \
	}                                                                                                         \
	return why

struct rk_str
meta_broker_refuses_alter(struct meta_plan *p, const struct kp_alter_configs_req *q)
{
	FIRST_REFUSAL(whole_changes, false);
}

struct rk_str
meta_broker_refuses_incremental(struct meta_plan *p, const struct kp_incremental_alter_configs_req *q)
{
	FIRST_REFUSAL(some_changes, true);
}
