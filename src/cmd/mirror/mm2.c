/* mm2.c - translates one flow of a MirrorMaker 2 properties file into mirror configs.
 *
 * A key can be set for all flows (KEY), for a cluster (A.KEY), for one of its clients (A.consumer.KEY) or for a flow
 * (A->B.KEY). The most specific one wins. */
#include "src/cmd/mirror/config_file.h"
#include "src/config/mirror.h"

enum { ALIAS_MAX = 100, KEY_MAX = 2 * ALIAS_MAX + 100 };

#define NAME_CHARACTERS RK_ALNUM "._-"
/* MirrorMaker 2 never copies these, whatever topics.exclude says. */
#define INTERNAL_TOPICS "__.*,\\..*,mm2.*\\.internal,.*\\.checkpoints\\.internal"

static const struct {
	const char *key, *old_key, *mirror_key;
	const char *fallback; /* MirrorMaker 2's default, where it has to be kept */
} flow_keys[] = {
    {"topics", NULL, "topics.include", NULL},
    {"topics.exclude", "topics.blacklist", "topics.exclude", ".*\\.replica"},
    {"groups", NULL, "groups.include", NULL},
    {"groups.exclude", "groups.blacklist", "groups.exclude", "console-consumer-.*,connect-.*,__.*"},
    {"config.properties.exclude", "config.properties.blacklist", "topic.properties.exclude", NULL},
    {"replication.factor", NULL, "replication.factor", NULL},
    {"sync.topic.configs.enabled", NULL, "sync.topic.configs.enabled", NULL},
    {"sync.topic.acls.enabled", NULL, "sync.acls.enabled", NULL},
    {"sync.group.offsets.enabled", NULL, "sync.group.offsets.enabled", NULL},
};

/* The last of repeated keys wins. */
static struct cmd_mirror_entry *
find(const struct cmd_mirror_file *f, const char *key)
{
	for (uint32_t i = f->count; i > 0; i--)
		if (strcmp(f->entries[i - 1].key, key) == 0)
			return &f->entries[i - 1];
	return NULL;
}

/* The flow's value of a key, or NULL. The key is marked as used. */
static const char *
use(struct cmd_mirror_file *f, const char *key, const char *used_as)
{
	char full[KEY_MAX];

	snprintf(full, sizeof full, "%s->%s.%s", f->source, f->target, key);
	struct cmd_mirror_entry *e = find(f, full);
	if (e == NULL && (e = find(f, key)) == NULL)
		return NULL;
	e->used_as = used_as;
	return e->value;
}

static bool
is_name(const char *text)
{
	return strlen(text) <= ALIAS_MAX && text[strspn(text, NAME_CHARACTERS)] == '\0';
}

/* True if the text is "A->B" and the suffix, for two of the aliases. They become the file's flow. */
static bool
match_flow(struct cmd_mirror_file *f, char **aliases, uint32_t count, const char *text, const char *suffix)
{
	for (uint32_t i = 0; i < count; i++) {
		const char *target = rk_after_prefix(rk_after_prefix(text, aliases[i]), "->");
		for (uint32_t k = 0; target != NULL && k < count; k++) {
			const char *rest = rk_after_prefix(target, aliases[k]);
			if (k != i && rest != NULL && strcmp(rest, suffix) == 0) {
				f->source = aliases[i];
				f->target = aliases[k];
				return true;
			}
		}
	}
	return false;
}

static bool
choose_flow(struct cmd_mirror_file *f, const char *flow)
{
	struct cmd_mirror_entry *clusters = find(f, "clusters");
	char **aliases, enabled[200] = "";
	uint32_t flows = 0;

	if (clusters == NULL)
		return cmd_mirror_file_fail(f, "this MirrorMaker 2 file has no \"clusters\" key");
	clusters->used_as = "the cluster aliases";
	uint32_t count = cmd_split(&f->arena, clusters->value, ',', &aliases);
	for (uint32_t i = 0; i < count; i++)
		if (!is_name(aliases[i]) || count > ALIAS_MAX)
			return cmd_mirror_file_fail(f, "line %u: \"clusters\" must list at most %d aliases of at most %d letters, "
			    "digits, '.', '_' and '-'", clusters->line, ALIAS_MAX, ALIAS_MAX);
	if (flow != NULL)
		return match_flow(f, aliases, count, flow, "") || cmd_mirror_file_fail(f, "--flow must be 'SOURCE->TARGET', in "
		    "quotes, with two of these clusters: %s", clusters->value);
	for (const struct cmd_mirror_entry *e = f->entries; e < f->entries + f->count; e++)
		if (strcasecmp(e->value, "true") == 0 && find(f, e->key) == e && match_flow(f, aliases, count, e->key, ".enabled"))
			snprintf(enabled + strlen(enabled), sizeof enabled - strlen(enabled), "%s'%s->%s'", flows++ == 0 ? "" : ", ",
			    f->source, f->target);
	if (flows == 0)
		return cmd_mirror_file_fail(f, "this MirrorMaker 2 file enables no flow. Choose one with --flow 'SOURCE->TARGET'.");
	return flows == 1 || cmd_mirror_file_fail(f, "this MirrorMaker 2 file enables several flows: %s. Choose the one that "
	    "leads to this cluster with --flow.", enabled);
}

/* Takes the connection keys behind a scope and a client's prefix, unless a more specific key has set them. */
static void
take_connection(struct cmd_mirror_file *f, const char *scope, const char *client)
{
	for (uint32_t i = f->count; i > 0; i--) {
		struct cmd_mirror_entry *e = &f->entries[i - 1];
		const char *key = rk_after_prefix(rk_after_prefix(e->key, scope), client);
		if (key != NULL && conf_mirror_key_connects(rk_str_of(key)) && conf_mirror_key_known(rk_str_of(key))
		    && cmd_props_get(&f->configs, key) == NULL) {
			cmd_props_set(&f->configs, key, e->value);
			e->used_as = key;
		}
	}
}

static bool
translate_connection(struct cmd_mirror_file *f)
{
	const char *flow = rk_arena_print(&f->arena, "%s->%s.", f->source, f->target).at;
	const char *cluster = rk_arena_print(&f->arena, "%s.", f->source).at;

	take_connection(f, flow, "source.consumer.");
	take_connection(f, flow, "consumer.");
	take_connection(f, cluster, "consumer.");
	take_connection(f, cluster, "");
	take_connection(f, cluster, "admin.");
	take_connection(f, "", "");
	return cmd_props_get(&f->configs, "bootstrap.servers") != NULL
	    || cmd_mirror_file_fail(f, "%sbootstrap.servers is missing", cluster);
}

static void
exclude_topics(struct cmd_mirror_file *f, const char *patterns)
{
	const char *old = cmd_props_get(&f->configs, "topics.exclude");

	cmd_props_set(&f->configs, "topics.exclude",
	    rk_arena_print(&f->arena, "%s%s%s", old, *old == '\0' ? "" : ",", patterns).at);
}

/* In a name, only the dot is special to a regular expression. */
static const char *
escape_dots(struct rk_arena *a, const char *name)
{
	char *escaped = rk_arena_get(a, strlen(name) + 1, 2);

	for (char *p = escaped; *name != '\0'; *p++ = *name++)
		if (*name == '.')
			*p++ = '\\';
	return escaped;
}

static bool
translate_policy(struct cmd_mirror_file *f)
{
	const char *policy = use(f, "replication.policy.class", "topic.prefix");
	const char *name = policy == NULL || strrchr(policy, '.') == NULL ? policy : strrchr(policy, '.') + 1;

	if (name != NULL && strcmp(name, "IdentityReplicationPolicy") == 0)
		return true;
	if (name != NULL && strcmp(name, "DefaultReplicationPolicy") != 0)
		return cmd_mirror_file_fail(f, "replication.policy.class %.100s cannot be translated. Use DefaultReplicationPolicy "
		    "for a prefix, or IdentityReplicationPolicy for the same topic names.", policy);
	const char *separator = use(f, "replication.policy.separator", "topic.prefix");
	if (separator == NULL)
		separator = ".";
	if (!is_name(separator))
		return cmd_mirror_file_fail(f, "replication.policy.separator is not valid in a topic name");
	const char *alias = use(f, "source.cluster.alias", "topic.prefix");
	if (alias != NULL && !is_name(alias))
		return cmd_mirror_file_fail(f, "source.cluster.alias is not valid in a topic name");
	/* An empty alias and separator are a common way to keep the names. */
	const char *prefix = rk_arena_print(&f->arena, "%s%s", alias == NULL ? f->source : alias, separator).at;
	if (*prefix != '\0')
		cmd_props_set(&f->configs, "topic.prefix", prefix);
	/* Topics that came from the target must not return there, even if MirrorMaker 2 still runs the opposite flow. */
	separator = escape_dots(&f->arena, separator);
	if (*separator != '\0')
		exclude_topics(f, rk_arena_print(&f->arena, "(.*%s)?%s%s.*", separator, escape_dots(&f->arena, f->target),
		    separator).at);
	return true;
}

static bool
translate_interval(struct cmd_mirror_file *f)
{
	static const char key[] = "sync.group.offsets.interval.seconds", mirror_key[] = "sync.group.offsets.interval.ms";
	const char *value = use(f, key, mirror_key);
	int64_t seconds;

	if (value == NULL)
		return true;
	if (!rk_str_int(rk_str_of(value), &seconds) || seconds < 1 || seconds > INT32_MAX / 1000)
		return cmd_mirror_file_fail(f, "%s must be between 1 and %d", key, INT32_MAX / 1000);
	cmd_props_set(&f->configs, mirror_key, rk_arena_print(&f->arena, "%" PRId64, seconds * 1000).at);
	return true;
}

bool
cmd_mm2_translate(struct cmd_mirror_file *f, const char *flow)
{
	if (!choose_flow(f, flow) || !translate_connection(f))
		return false;
	use(f, "enabled", "the choice of the flow");
	for (uint32_t i = 0; i < rk_countof(flow_keys); i++) {
		const char *value = use(f, flow_keys[i].key, flow_keys[i].mirror_key);
		if (value == NULL && flow_keys[i].old_key != NULL)
			value = use(f, flow_keys[i].old_key, flow_keys[i].mirror_key);
		if (value != NULL || (value = flow_keys[i].fallback) != NULL)
			cmd_props_set(&f->configs, flow_keys[i].mirror_key, value);
	}
	exclude_topics(f, INTERNAL_TOPICS);
	return translate_policy(f) && translate_interval(f);
}
