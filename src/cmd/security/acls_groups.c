/* acls_groups.c - user groups in rookery acls: a node's lists, the --with-group options, and groups without effect. */
#include "src/cmd/client/request/describe.h"
#include "src/cmd/json_out.h"
#include "src/cmd/security/acls.h"
#include "src/cmd/security/security.h"
#include "src/config/family/mistakes.h"
#include "src/config/identity/oauth.h"
#include "src/config/identity/user_groups.h"

struct rk_str
cmd_acls_claimed_groups(struct cmd_acls_job *j)
{
	struct rk_str *names = rk_arena_get(&j->c.arena, ACCESS_CLAIMED_MAX, sizeof *names);
	uint32_t count = 0;

	for (const char *name; (name = cmd_nth(j->a, "with-group", count)) != NULL;) {
		if (names == NULL || name[0] == 0 || count == ACCESS_CLAIMED_MAX)
			return RK_STR_NULL;
		names[count++] = rk_str_of(name);
	}
	return access_groups_pack(names, count, &j->c.arena);
}

bool
cmd_acls_load_groups(struct cmd_acls_job *j, struct access_book *b)
{
	const struct kp_describe_configs_res_results *r = NULL;
	bool enabled = false;

	if (!cmd_client_brokers(&j->c))
		return false;
	for (uint32_t i = 0; i < j->c.brokers && r == NULL; i++)
		r = cmd_node_configs(&j->c, j->c.broker[i].id, false, NULL, 0);
	if (r == NULL)
		return false;
	access_book_set_directory(b, access_directory_new());
	for (int32_t i = 0; i < r->configs.len; i++) {
		struct rk_str key = r->configs.at[i].name, value = r->configs.at[i].value, name = conf_user_group_name(key);
		enabled |= rk_str_is(key, CONF_USER_GROUPS_ENABLE) && rk_str_is(value, "true");
		if (name.len > 0)
			access_directory_set(access_book_directory(b), name, value);
	}
	if (!enabled)
		access_book_set_directory(b, NULL);
	return true;
}

static void
print_set(const char *json_name, const char *title, struct access_groups groups)
{
	cmd_out_array(json_name);
	for (uint32_t i = 0; i < groups.count; i++) {
		struct rk_str g = groups.at[i].principal;
		cmd_out_str(NULL, g);
		if (!cmd_out_json())
			printf("%s%.*s%s", i == 0 ? title : ", ", g.len, g.at, i + 1 == groups.count ? "\n" : "");
	}
	cmd_out_end();
}

void
cmd_acls_print_groups(const struct access_book *b, const struct access_who *who)
{
	const struct access_directory *directory = access_book_directory(b);

	cmd_out_bool("groups_enabled", directory != NULL);
	print_set("listed_groups", "Listed groups: ", access_directory_groups(directory, who->principal));
	print_set("token_groups", "Token groups: ", access_who_claimed(who));
	if (cmd_out_json())
		return;
	if (directory == NULL)
		puts("Group: ACLs have no effect, because " CONF_USER_GROUPS_ENABLE " is not true.");
	else if (who->claimed_count == 0)
		puts("If the user's OAuth token has groups, add each with --with-group NAME.");
}

static bool
is_set(const struct kp_describe_configs_res_results *r, struct rk_str key, const char *wanted)
{
	for (int32_t i = 0; i < r->configs.len; i++)
		if (rk_str_eq(r->configs.at[i].name, key))
			return wanted == NULL ? r->configs.at[i].value.len > 0 : rk_str_is(r->configs.at[i].value, wanted);
	return false;
}

void
cmd_security_warn_of_principal(struct cmd_client *c, struct rk_str principal)
{
	struct rk_str mistake = conf_principal_mistake(principal, &c->arena);
	const int32_t type = sizeof ACCESS_GROUP_TYPE - 1;

	if (mistake.len > 0)
		fprintf(stderr, "Warning: %s.\n", mistake.at);
	if (mistake.len > 0 || !access_is_group(principal) || (c->brokers == 0 && !cmd_client_brokers(c)) || c->brokers == 0)
		return;
	struct rk_str keys[] = { rk_lit(CONF_USER_GROUPS_ENABLE), rk_lit(CONF_GROUPS_CLAIM),
		rk_arena_print(&c->arena, "rookery.user.group.%.*s.members", principal.len - type, principal.at + type) };
	const struct kp_describe_configs_res_results *r = cmd_node_configs(c, c->broker[0].id, false, keys, rk_countof(keys));
	if (r == NULL) /* the user may lack DescribeConfigs */
		return;
	if (!is_set(r, keys[0], "true"))
		fprintf(stderr, "Warning: ACLs for %.*s have no effect, because " CONF_USER_GROUPS_ENABLE " is not true.\n",
		    principal.len, principal.at);
	else if (!is_set(r, keys[1], NULL) && !is_set(r, keys[2], NULL))
		fprintf(stderr, "Warning: %.*s has no members, unless OAuth tokens claim it. Check its spelling, or set %s.\n",
		    principal.len, principal.at, keys[2].at);
}
