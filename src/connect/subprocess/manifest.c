/* manifest.c - the manifests of subprocess connectors. */
#include "src/connect/subprocess/subprocess.h"

static const struct connect_key manifest_keys[] = {
	{ "class", CONNECT_KEY_STRING, .doc = "The connector.class of its connectors.", .is_required = true },
	{ "type", CONNECT_KEY_STRING, .doc = "source or sink.", .choices = "source, sink", .is_required = true },
	{ "command", CONNECT_KEY_STRING, .doc = "The program and its arguments, separated by spaces.", .is_required = true },
	{ "version", CONNECT_KEY_STRING, "unknown", .doc = "For the REST API." },
	{ "required", CONNECT_KEY_LIST, "", .doc = "The keys that a connector's config must have." },
	{ 0 }
};

static void
register_plugin(const struct connect_config *config, const char *path)
{
	struct rk_arena *a = config->arena;
	struct connect_plugin *p = connect_alloc(a, 2, sizeof *p);
	struct connect_program *program = connect_new(a, struct connect_program);
	struct connect_list words = connect_split(a, connect_config_text(config, "command"), ' ');
	struct connect_list required = connect_config_list(config, "required");
	struct connect_key *keys = connect_alloc(a, required.count + 1, sizeof *keys);

	program->directory = connect_print(a, "%.*s", (int)(strrchr(path, '/') - path), path);
	program->argv = connect_alloc(a, words.count + 1, sizeof *program->argv);
	for (uint32_t i = 0, count = 0; i < words.count; i++)
		if (*words.at[i] != '\0')
			program->argv[count++] = words.at[i];
	for (uint32_t i = 0; i < required.count; i++)
		keys[i] = (struct connect_key){ required.at[i], .doc = "The connector's manifest requires it.", .is_required = true };
	*p = (struct connect_plugin){ connect_config_text(config, "class"),
		connect_config_is(config, "type", "source") ? CONNECT_SOURCE : CONNECT_SINK, keys, &connect_subprocess_ops,
		.version = connect_config_text(config, "version"), .data = program };
	connect_plugins_add(p);
}

static void
read_manifest(struct rk_arena *a, const char *path, struct connect_problems *problems)
{
	struct cmd_props props = { 0 };
	struct connect_config config = { &props, "", manifest_keys, a };
	struct connect_problems own = { .arena = a };
	char why[500];

	if (!cmd_props_load(&props, path, why, sizeof why)) {
		connect_problem(problems, "plugin.path", "%s", why);
	} else if (connect_config_check(&config, &own)) {
		const char *name = connect_config_text(&config, "class");
		const struct connect_plugin *known = connect_plugin_find(name, CONNECT_CONNECTORS);
		if (known != NULL && strcmp(known->name, name) == 0)
			connect_config_invalid(&config, &own, "class", "Another plugin has this class");
		else
			register_plugin(&config, path);
	}
	for (uint32_t i = 0; i < own.count; i++)
		connect_problem(problems, "plugin.path", "%s: %s", path, own.at[i].text);
	cmd_props_free(&props);
}

static void
read_directory(struct rk_arena *a, const char *directory, struct connect_problems *problems)
{
	const char **paths;

	for (uint32_t i = 0, count = host_path_list(a, directory, ".connector", &paths); i < count; i++)
		read_manifest(a, paths[i], problems);
}

void
connect_subprocess_discover(const struct connect_settings *settings, struct rk_arena *a,
    struct connect_problems *problems)
{
	struct connect_config worker = connect_settings_config(settings, a);
	struct connect_list roots = connect_config_list(&worker, "plugin.path");
	const char **children;

	for (uint32_t i = 0; i < roots.count; i++) {
		read_directory(a, roots.at[i], problems);
		for (uint32_t k = 0, count = host_path_list(a, roots.at[i], "", &children); k < count; k++)
			if (strrchr(children[k], '/')[1] != '.')
				read_directory(a, children[k], problems);
	}
}
