/* rules.c - warns about stored configs and ACLs that cannot do what their author means.
 *
 * This release refuses most of them, so they come from Apache Kafka or an earlier release. They keep their meaning. */
#include "src/config/family/mistakes.h"
#include "src/node/events/events_in.h"

enum { BROKER_CONFIG = 4, LINES_MAX = 20, ARENA_MAX = 1 << 20 };

static struct rk_str
config_mistake(struct conf_pair p, struct rk_arena *a)
{
	struct rk_str why = p.value.len < 0 ? RK_STR_NULL : conf_key_mistake(p.name, a);

	return why.len > 0 ? why : conf_rule_mistake(p, RK_STR_NULL, a);
}

static void
warn(struct rk_say_limit *limit, int64_t now_ms, struct rk_str mistake)
{
	if (mistake.len > 0)
		rk_say_limited(limit, now_ms, RK_WARN, "A stored rule needs correction: %s", mistake.at);
}

void
node_events_check_record(struct node_event *ev, int16_t type, const void *record)
{
	const struct kp_access_control_entry_record *acl = record;
	const struct kp_config_record *config = record;

	if (type == KP_CONFIG_RECORD && config->resource_type == BROKER_CONFIG)
		warn(&ev->events->rule_limit, ev->now_ms,
		    config_mistake((struct conf_pair){ config->name, config->value }, &ev->arena));
	else if (type == KP_ACCESS_CONTROL_ENTRY_RECORD)
		warn(&ev->events->rule_limit, ev->now_ms, conf_principal_mistake(acl->principal, &ev->arena));
}

static void
count(uint32_t *found, struct rk_str mistake, struct rk_arena *a)
{
	if (mistake.len > 0 && (*found)++ < LINES_MAX)
		warn(NULL, 0, mistake);
	rk_arena_reset(a);
}

void
node_events_check_image(struct node *n)
{
	struct meta_configs config;
	struct meta_acls acl;
	struct meta_view v;
	struct rk_arena a;
	uint32_t found = 0;

	rk_arena_init(&a, ARENA_MAX);
	meta_view_begin(n->image, &v);
	for (bool more = meta_configs_begin(&config, &v, BROKER_CONFIG, rk_lit("")); more; more = meta_configs_next(&config))
		count(&found, config_mistake((struct conf_pair){ config.name, config.value }, &a), &a);
	meta_configs_end(&config);
	for (bool more = meta_acls_begin(&acl, &v); more; more = meta_acls_next(&acl))
		count(&found, conf_principal_mistake(acl.acl.principal, &a), &a);
	meta_acls_end(&acl);
	meta_view_end(&v);
	rk_arena_free(&a);
	if (found > LINES_MAX)
		rk_say(RK_WARN, "%" PRIu32 " further stored rules need correction. List them with rookery cluster doctor.",
		    found - LINES_MAX);
}
