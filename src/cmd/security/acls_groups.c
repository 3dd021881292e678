/* acls_groups.c - the user groups for rookery acls --explain: a node's lists, and the --with-group options. */
#include "protocol/gen/describe_configs.h"
#include "src/cmd/json_out.h"
#include "src/cmd/security/acls.h"
#include "src/config/identity/user_groups.h"

enum { BROKER_RESOURCE = 4 };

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

static const struct kp_describe_configs_res_results *
describe_node(struct cmd_client *c, int32_t id)
{
	struct kp_describe_configs_req_resources node = {.resource_type = BROKER_RESOURCE,
	    .resource_name = rk_arena_print(&c->arena, "%" PRId32, id), .configuration_keys = {NULL, -1}};
	struct kp_describe_configs_req req = {.resources = {&node, 1}};
	struct kp_describe_configs_res res;

	return cmd_client_call(c, id, KP_DESCRIBE_CONFIGS, &req, &res) && res.results.len == 1
	    && cmd_client_good(c, res.results.at[0].error_code, res.results.at[0].error_message) ? res.results.at : NULL;
}

bool
cmd_acls_load_groups(struct cmd_acls_job *j, struct access_book *b)
{
	const struct kp_describe_configs_res_results *r = NULL;
	bool enabled = false;

	if (!cmd_client_brokers(&j->c))
		return false;
	for (uint32_t i = 0; i < j->c.brokers && r == NULL; i++)
		r = describe_node(&j->c, j->c.broker[i].id);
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
