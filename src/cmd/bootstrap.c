/* bootstrap.c - see bootstrap.h. */
#include "src/cmd/bootstrap.h"

/* The option with this name, if the command's action takes it. */
static const struct cmd_opt *
find_option(const struct cmd_args *a, const char *name)
{
	for (const struct cmd_opt *o = a->spec->opt; o < a->spec->opt + a->spec->count; o++)
		if (strcmp(o->name, name) == 0 && (o->acts == 0 || (a->act >= 0 && (o->acts >> a->act & 1) != 0)))
			return o;
	return NULL;
}

static const char *
nth_value(const struct cmd_args *a, const char *name, uint32_t nth)
{
	return find_option(a, name) == NULL ? NULL : cmd_nth(a, name, nth);
}

static const char *
config_file(const struct cmd_args *a)
{
	static const char *const names[] = {
	    "command-config", "consumer.config", "consumer-config", "producer.config", "admin.config"};
	const struct cmd_opt *old = find_option(a, "config"); /* Unless deprecated, --config has another meaning. */

	for (uint32_t i = 0; i < rk_countof(names); i++)
		if (nth_value(a, names[i], 0) != NULL)
			return cmd_text(a, names[i]);
	return old != NULL && (old->flags & CMD_OLD) != 0 ? cmd_text(a, "config") : NULL;
}

static bool
read_configs(const struct cmd_args *a, struct cmd_props *props)
{
	static const char *const lists[] = {"command-property", "consumer-property", "producer-property", "producer-props"};

	if (!cmd_props_from(a, props, config_file(a)))
		return false;
	for (uint32_t i = 0; i < rk_countof(lists); i++)
		for (uint32_t k = 0; nth_value(a, lists[i], k) != NULL; k++)
			cmd_props_add(props, nth_value(a, lists[i], k));
	cmd_props_unquote(props);
	return true;
}

static bool
supply(struct cmd_args *a, const struct cmd_opt *o, const char *addresses)
{
	if (o == NULL || addresses == NULL || *addresses == '\0')
		return false;
	cmd_args_add(a, o, addresses);
	return true;
}

bool
cmd_bootstrap_from_configs(struct cmd_args *a)
{
	const struct cmd_opt *servers = find_option(a, "bootstrap-server");
	const struct cmd_opt *controllers = find_option(a, "bootstrap-controller");
	struct cmd_props props = {0};

	for (uint32_t i = 0; i < a->spec->count && servers == NULL; i++)
		if (a->spec->opt[i].brief == 'b')
			servers = find_option(a, a->spec->opt[i].name);
	if (servers == NULL || cmd_given(a, servers->name) || (controllers != NULL && cmd_given(a, controllers->name)))
		return true;
	bool ok = read_configs(a, &props);
	if (ok && !supply(a, servers, cmd_props_get(&props, "bootstrap.servers")))
		supply(a, controllers, cmd_props_get(&props, "bootstrap.controllers"));
	cmd_props_free(&props);
	return ok;
}
