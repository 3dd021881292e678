/* change.c - --create, --alter and --delete.
 *
 * The controller validates the configs before anything changes. ACLs are removed before the configs and added after
 * them, so an interrupted command never leaves a principal with access but without limits. */
#include <sys/stat.h>
#include "base/formats/escape.h"
#include "base/join.h"
#include "protocol/gen/describe_configs.h"
#include "src/cmd/security/security.h"
#include "src/cmd/size.h"
#include "src/cmd/tenant/session.h"
#include "src/config/family/mistakes.h"
#include "src/policy/policy.h"

#define FAIL(...) cmd_client_fail(&s->client, RK_INVALID_REQUEST, __VA_ARGS__)

/* Without these, topic configs could take files and disk space that the storage limit does not count. */
static const char *const default_policy[] = { "total.partitions.max=1000", "config.segment.bytes.min=1048576",
	"config.segment.ms.min=600000", "config.segment.index.bytes.min=65536", "config.max.compaction.lag.ms.min=600000",
	"config.preallocate.values=false", "config.file.delete.delay.ms.max=600000" };

/* --- Options */

static void
add(struct cmd_tenant_list *list, struct rk_str item)
{
	if (!rk_str_in(item, list->at, list->count))
		*(struct rk_str *)rk_mem_room((void **)&list->at, list->count++, &list->cap, sizeof item) = item;
}

static bool
read_principals(struct cmd_tenant *s, const char *option, const char *type, struct cmd_tenant_list *to)
{
	const char *name;

	for (uint32_t i = 0; (name = cmd_nth(s->args, option, i)) != NULL; i++) {
		bool typed = rk_str_has_prefix(rk_str_of(name), rk_str_of(type));
		struct rk_str principal = rk_arena_print(&s->client.arena, "%s%s", typed ? "" : type, name);
		const char *why = tenant_principal_fault(principal);
		if (why == NULL && to == &s->members && strchr(name, ',') != NULL && strchr(name, '=') == NULL)
			why = "repeat the option for each name"; /* only distinguished names have commas */
		if (to == &s->removed && !rk_str_in(principal, s->current->principals.at, s->current->principals.len))
			why = "it is not a member; see --describe, or repeat the command without this option";
		if (to == &s->members && rk_str_in(principal, s->removed.at, s->removed.count))
			why = "the same command removes it";
		if (why != NULL)
			return FAIL("--%s '%.200s': %s", option, name, why);
		add(to, principal);
	}
	return true;
}

static bool
read_members(struct cmd_tenant *s)
{
	struct rk_join text = rk_join_make(&s->client.arena, ";");

	if (!read_principals(s, "remove-user", "User:", &s->removed)
	    || !read_principals(s, "remove-group", ACCESS_GROUP_TYPE, &s->removed))
		return false;
	for (int32_t i = 0; s->current != NULL && i < s->current->principals.len; i++)
		if (!rk_str_in(s->current->principals.at[i], s->removed.at, s->removed.count))
			add(&s->members, s->current->principals.at[i]);
	uint32_t kept = s->members.count;
	if (!read_principals(s, "user", "User:", &s->members) || !read_principals(s, "group", ACCESS_GROUP_TYPE, &s->members))
		return false;
	for (uint32_t i = 0; i < s->members.count; i++)
		rk_join_add(&text, s->members.at[i]);
	struct rk_str value = rk_arena_str(&s->client.arena, rk_join_text(&text));
	if (value.len > INT16_MAX)
		return FAIL("the members' names exceed %d bytes; use --group instead", INT16_MAX);
	if (s->members.count > kept || s->removed.count > 0)
		cmd_props_set(&s->changes, cmd_tenant_key(s, "principals"), value.at);
	return true;
}

static bool
read_limits(struct cmd_tenant *s)
{
	static const bool in_bytes[TENANT_LIMITS] = { [TENANT_PRODUCE] = true, [TENANT_FETCH] = true,
		[TENANT_STORAGE] = true };

	for (int i = 0; i < TENANT_LIMITS; i++) {
		const char *text = cmd_text(s->args, cmd_tenant_limit_options[i]);
		char digits[24] = "";
		int64_t max;
		if (text == NULL)
			continue;
		if (strcmp(text, "none") != 0) {
			const char *why = cmd_size_parse(text, &max);
			if (why != NULL && !in_bytes[i])
				why = "expected a whole number without a unit, such as 25";
			if (why != NULL || max < 0)
				return FAIL("--%s '%.100s': %s. Write none for no limit", cmd_tenant_limit_options[i], text,
				    why != NULL ? why : "it is negative");
			snprintf(digits, sizeof digits, "%" PRId64, max);
		}
		cmd_props_set(&s->changes, cmd_tenant_key(s, tenant_limit_keys[i]), digits);
	}
	return true;
}

static bool
add_rule(struct cmd_tenant *s, const char *rule)
{
	struct rk_str value = rk_str_of(rule), key;

	if (!conf_cut(&value, '=', &key) || value.len < 0)
		return FAIL("--policy '%.200s' is not of the form key=value", rule);
	if (rk_str_is(key, "topics.prefix"))
		return FAIL("the policy's topics.prefix is always the tenant's prefix");
	struct rk_arena *a = &s->client.arena;
	struct conf_pair pair = { rk_str_of(cmd_tenant_policy_key(s, rk_arena_str(a, key).at)), rk_str_trim(value) };
	cmd_props_set(&s->changes, pair.name.at, rk_arena_str(a, conf_rule_intended(pair, a)).at);
	return true;
}

static bool
read_policy(struct cmd_tenant *s)
{
	const char *rule;

	/* Always set, because a policy without it would apply to all topics. */
	cmd_props_set(&s->changes, cmd_tenant_policy_key(s, "topics.prefix"), s->prefix.at);
	for (size_t i = 0; i < rk_countof(default_policy) && s->current == NULL; i++)
		(void)add_rule(s, default_policy[i]);
	for (uint32_t i = 0; (rule = cmd_nth(s->args, "policy", i)) != NULL; i++)
		if (!add_rule(s, rule))
			return false;
	return true;
}

/* --- Client configs */

static bool
prepare_directory(struct cmd_tenant *s)
{
	const char *dir = cmd_text(s->args, "client-configs");

	return dir == NULL || ((mkdir(dir, 0700) == 0 || errno == EEXIST) && access(dir, W_OK | X_OK) == 0)
	    || FAIL("--client-configs %s: %s", dir, strerror(errno));
}

static bool
add_user(struct cmd_tenant *s, const char *user)
{
	static const char *const shared[] = { "bootstrap-server", "command-config", "new-password" };
	const char *dir = cmd_text(s->args, "client-configs");
	struct cmd_args args = { .spec = &cmd_security_spec };
	char path[PATH_MAX];

	if (snprintf(path, sizeof path, "%s/%s", dir, user) >= (int)sizeof path)
		return false;
	for (char *first = path + strlen(dir) + 1, *p = first; *p != '\0'; p++)
		if (*p == '/' || (p == first && *p == '.'))
			*p = '_';
	for (const struct cmd_opt *o = args.spec->opt; o < args.spec->opt + args.spec->count; o++) {
		if (strcmp(o->name, "to") == 0)
			cmd_args_add(&args, o, path);
		for (size_t i = 0; i < rk_countof(shared); i++)
			if (strcmp(o->name, shared[i]) == 0 && cmd_given(s->args, o->name))
				cmd_args_add(&args, o, o->takes == CMD_FLAG ? "" : cmd_text(s->args, o->name));
	}
	int status = cmd_security_user(&args, user);
	cmd_args_free(&args);
	return status == 0;
}

static bool
write_client_configs(struct cmd_tenant *s)
{
	const char *user;

	for (uint32_t i = 0; cmd_given(s->args, "client-configs") && (user = cmd_nth(s->args, "user", i)) != NULL; i++)
		if (!add_user(s, strncmp(user, "User:", 5) == 0 ? user + 5 : user))
			return FAIL("the client configs of %.200s are not ready. Repeat --user and --client-configs with --alter", user);
	return true;
}

/* --- Actions */

static bool
incomplete(struct cmd_tenant *s, const char *next_step)
{
	const char *why = rk_arena_print(&s->client.arena, "%s", s->client.why).at;

	return FAIL("%.400s\nThe change may be incomplete. %s", why, next_step);
}

static bool
plan(struct cmd_tenant *s)
{
	if (!s->found.all.has_authorizer)
		return FAIL("tenants need ACLs, but a broker has no authorizer. Set authorizer.class.name on every node");
	if (cmd_given(s->args, "group") && !s->found.all.has_user_groups)
		return FAIL("--group names a user group, but those are disabled. Review the Group: ACLs, and set "
		    "rookery.user.groups.enable=true for the cluster");
	return read_members(s) && read_limits(s) && read_policy(s) && cmd_tenant_write_configs(s, true);
}

static bool
apply(struct cmd_tenant *s, const char *verb)
{
	if (!prepare_directory(s))
		return false;
	if (!cmd_tenant_revoke(s) || !cmd_tenant_write_configs(s, false) || !cmd_tenant_grant(s) || !cmd_tenant_wait(s))
		return incomplete(s, "Check it with --describe, and finish it with --alter, which also adds missing ACLs.");
	printf("%s tenant %s. Its topics, groups and transactional IDs start with '%s'.\n", verb, s->name, s->prefix.at);
	if (s->found.all.allows_everyone)
		fputs("Warning: allow.everyone.if.no.acl.found is true, so members can also use everything that has no ACL, "
		    "including the cluster itself.\n", stderr);
	for (uint32_t i = 0; i < s->members.count && cmd_given(s->args, "group"); i++)
		if (access_is_group(s->members.at[i]))
			cmd_security_warn_of_principal(&s->client, s->members.at[i]);
	return write_client_configs(s);
}

/* The members could read and delete whatever already has the prefix. */
static bool
check_names_unused(struct cmd_tenant *s)
{
	static const struct {
		const char *noun;
		bool (*list)(struct cmd_tenant *, struct rk_str **names, uint32_t *count);
	} kinds[] = { { "topic", cmd_tenant_topics }, { "group", cmd_tenant_groups },
		{ "transactional ID", cmd_tenant_transactional_ids } };
	struct rk_arena *a = &s->client.arena;
	struct rk_join used = rk_join_make(a, "; ");
	struct rk_str *names;
	uint32_t count;

	for (size_t i = 0; i < rk_countof(kinds); i++) {
		if (!kinds[i].list(s, &names, &count))
			return FAIL("cannot check whether a %s starts with '%s': %.300s. Repeat the command, or add --adopt",
			    kinds[i].noun, s->prefix.at, rk_arena_print(a, "%s", s->client.why).at);
		if (count > 0)
			rk_join_add(&used, rk_arena_print(a, "%u %s(s) already start with '%s', such as %.100s", count, kinds[i].noun,
			    s->prefix.at, rk_shell_word(a, names[0])));
	}
	struct rk_str text = rk_join_text(&used);
	return used.count == 0
	    || FAIL("%.*s. Add --adopt to give them to the tenant, or choose another --prefix", text.len, text.at);
}

static bool
check_unused(struct cmd_tenant *s)
{
	const struct kp_describe_configs_res_results *r = cmd_tenant_read_configs(s, false);
	struct rk_str policy = rk_str_of(cmd_tenant_policy_key(s, ""));

	for (int32_t i = 0; r != NULL && i < r->configs.len; i++)
		if (rk_str_has_prefix(r->configs.at[i].name, policy))
			return FAIL("a topic policy named tenant-%s already exists. Delete it, or choose another name", s->name);
	return r != NULL && (cmd_given(s->args, "adopt") || check_names_unused(s));
}

bool
cmd_tenant_create(struct cmd_tenant *s)
{
	s->prefix = cmd_given(s->args, "prefix") ? rk_str_of(cmd_text(s->args, "prefix"))
	    : rk_arena_print(&s->client.arena, "%s.", s->name);
	if (!tenant_is_prefix(s->prefix))
		return FAIL("--prefix '%.250s' is invalid: " TENANT_PREFIX_RULE, s->prefix.at);
	cmd_props_set(&s->changes, cmd_tenant_key(s, "prefix"), s->prefix.at);
	return plan(s) && check_unused(s) && apply(s, "Created");
}

bool
cmd_tenant_alter(struct cmd_tenant *s)
{
	if (s->prefix.len < 0)
		return FAIL("tenant %s has no valid prefix; see --describe. Delete it and create it again", s->name);
	return plan(s) && apply(s, "Updated");
}

/* Policies in the controllers' files are not visible here. */
static bool
check_deletable(struct cmd_tenant *s, const struct kp_describe_configs_res_results *r)
{
	struct conf_pair *pairs = rk_mem_get(((size_t)r->configs.len + 1) * sizeof *pairs);
	struct rk_str *topics;
	uint32_t count;

	for (int32_t i = 0; i < r->configs.len; i++)
		pairs[i] = (struct conf_pair){ r->configs.at[i].name, r->configs.at[i].value };
	struct policy_set *set = policy_set_new(NULL, pairs, (uint32_t)r->configs.len, NULL);
	bool good = cmd_tenant_topics(s, &topics, &count);
	for (uint32_t i = 0; good && set != NULL && i < count && topics[i].len <= POLICY_TOPIC_NAME_MAX; i++)
		for (struct policy *const *p = policy_select(set, topics[i]); good && *p != NULL; p++)
			good = (*p)->deletable || (*p)->warn_only || FAIL("policy %s protects the topic %.*s. First set "
			    "delete.enable=true in it, or omit --delete-topics", (*p)->name.at, topics[i].len, topics[i].at);
	policy_set_free(set);
	rk_mem_put(pairs);
	return good;
}

bool
cmd_tenant_delete(struct cmd_tenant *s)
{
	const struct kp_describe_configs_res_results *r = cmd_tenant_read_configs(s, cmd_given(s->args, "delete-topics"));
	struct rk_str *topics, own = rk_str_of(cmd_tenant_key(s, "")), policy = rk_str_of(cmd_tenant_policy_key(s, ""));
	bool with_topics = cmd_given(s->args, "delete-topics");
	uint32_t count;

	cmd_props_set(&s->changes, cmd_tenant_key(s, "prefix"), "");
	for (int32_t i = 0; r != NULL && i < r->configs.len; i++) {
		struct rk_str key = r->configs.at[i].name;
		if (rk_str_has_prefix(key, own) || rk_str_has_prefix(key, policy))
			cmd_props_set(&s->changes, rk_arena_str(&s->client.arena, key).at, "");
	}
	for (int32_t i = 0; i < s->current->principals.len; i++)
		add(&s->removed, s->current->principals.at[i]);
	if ((r == NULL && s->client.err != RK_CLUSTER_AUTHORIZATION_FAILED) || !cmd_tenant_write_configs(s, true) || r == NULL
	    || (with_topics && !check_deletable(s, r)))
		return false;
	if (!cmd_tenant_revoke(s) || !cmd_tenant_topics(s, &topics, &count)
	    || (with_topics && !cmd_tenant_delete_topics(s, topics, count)) || !cmd_tenant_write_configs(s, false)
	    || !cmd_tenant_wait(s))
		return incomplete(s, "Repeat the command, or restore the members' access with --alter.");
	printf("Deleted tenant %s and %s its %u topic(s).\n", s->name, with_topics ? "also" : "kept", count);
	return true;
}
