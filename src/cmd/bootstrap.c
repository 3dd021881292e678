/* bootstrap.c - see bootstrap.h. */
#include <sys/stat.h>
#include "base/formats/escape.h"
#include "src/cmd/bootstrap.h"
#include "src/cmd/suggest.h"
#include "src/host/host.h"

#define ADDRESS_VARIABLE "ROOKERY_BOOTSTRAP_SERVER"
#define PROFILE_VARIABLE "ROOKERY_PROFILE"
#define DEFAULT_ADDRESS "localhost:9092"

struct profile {
	const char *selector; /* "--profile" or PROFILE_VARIABLE; NULL for the default profile */
	char path[PATH_MAX];  /* empty: there is no profile */
	struct cmd_props props;
};

/* A process runs one command. */
static char note[PATH_MAX + 400];
static bool note_explains_usage, uses_profile;

#define NOTE(...) snprintf(note, sizeof note, __VA_ARGS__)

/* --- the command line */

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
	    "command-config", "consumer.config", "consumer-config", "producer.config", "admin.config", "config-file"};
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

static const struct cmd_opt *
servers_option(const struct cmd_args *a)
{
	for (uint32_t i = 0; i < a->spec->count; i++)
		if (cmd_opt_brief(&a->spec->opt[i]) == 'b')
			return find_option(a, a->spec->opt[i].name);
	return NULL;
}

static bool
is_given(const struct cmd_args *a, const struct cmd_opt *o)
{
	return o != NULL && cmd_given(a, o->name);
}

static bool
is_command(const struct cmd_args *a, const char *name, const char *action)
{
	return strcmp(a->spec->name, name) == 0 && (action == NULL || strcmp(a->spec->act[a->act].name, action) == 0);
}

/* Whether the command line is complete without an address option. The environment must not change or break it. */
static bool
needs_no_address(const struct cmd_args *a)
{
	if (is_command(a, "quotas", "top"))
		return cmd_given(a, "metrics") || (config_file(a) == NULL && !cmd_given(a, "profile"));
	return servers_option(a) == NULL || is_command(a, "cluster", "init") || is_command(a, "features", "version-mapping")
	    || is_command(a, "features", "feature-dependencies")
	    || (is_command(a, "consumer-groups", NULL) && cmd_given(a, "validate-regex"))
	    || (is_command(a, "e2e-latency", NULL) && a->count == 0); /* the positional form */
}

/* Finds the address in client configs, and the option that takes it. NULL: they have none for this command. */
static const char *
address_in(const struct cmd_args *a, const struct cmd_props *props, const struct cmd_opt **option)
{
	const char *servers = cmd_props_get(props, "bootstrap.servers");
	const char *controllers = cmd_props_get(props, "bootstrap.controllers");

	*option = servers_option(a);
	if (servers != NULL && *servers != '\0')
		return servers;
	*option = find_option(a, "bootstrap-controller");
	return *option != NULL && controllers != NULL && *controllers != '\0' ? controllers : NULL;
}

/* Whether the user seems to have tried to give an address. Any other address could then be the wrong cluster. */
static bool
attempts_address(const struct cmd_args *a, const struct cmd_props *props)
{
	for (uint32_t i = 0; i < props->count; i++) {
		const char *key = props->at[i].key;
		struct cmd_suggestion s = { .word = rk_str_of(key) };
		if (cmd_suggest(&s, "bootstrap.servers") || cmd_suggest(&s, "bootstrap.controllers")
		    || cmd_suggest(&s, "metadata.broker.list")) {
			NOTE("no default address is used, because the client configs have the key %s. Set bootstrap.servers "
			    "to the brokers' host:port, or use --bootstrap-server", key);
			return true;
		}
	}
	/* These two take an argument, and reject any further one themselves. */
	if (a->rest_count == 0 || is_command(a, "cluster", NULL) || is_command(a, "security", NULL))
		return false;
	/* Commands that only read ignore stray arguments. The argument is not shown, because it can be part of a password. */
	NOTE("no default address is used, because an argument belongs to no option");
	return true;
}

/* --- the environment and profiles */

static bool
is_same_address(const char *one, const char *other)
{
	return other != NULL && rk_str_eq(rk_str_trim(rk_str_of(one)), rk_str_trim(rk_str_of(other)));
}

/* False: there is no home directory, or the path is too long. */
static bool
profile_path(const char *name, char path[static PATH_MAX])
{
	const char *config = host_variable("XDG_CONFIG_HOME"), *home = host_variable("HOME");

	if (strchr(name, '/') != NULL)
		return snprintf(path, PATH_MAX, "%s", name) < PATH_MAX;
	if (config != NULL && *config == '/')
		return snprintf(path, PATH_MAX, "%s/rookery/%s.properties", config, name) < PATH_MAX;
	return home != NULL && snprintf(path, PATH_MAX, "%s/.config/rookery/%s.properties", home, name) < PATH_MAX;
}

/* Reads the named profile, or with NULL the default one if it exists. False: an error was reported. */
static bool
load_profile(const struct cmd_args *a, struct profile *p, const char *name)
{
	char why[PATH_MAX + 200];
	struct stat st;
	bool has_path = profile_path(name == NULL ? "default" : name, p->path);

	if (name == NULL && (!has_path || (lstat(p->path, &st) != 0 && (errno == ENOENT || errno == ENOTDIR)))) {
		p->path[0] = '\0';
		return true;
	}
	if (name != NULL && (!has_path || *name == '\0'))
		return cmd_fail(a, "%s: %s. Give the name of a profile, or the path of its file", p->selector,
		    *name == '\0' ? "the name is empty" : "HOME is not set, or the name is too long") == 0;
	if (cmd_props_load(&p->props, p->path, why, sizeof why) && cmd_props_provide(&p->props, p->path, why, sizeof why)) {
		cmd_props_unquote(&p->props);
		return true;
	}
	if (name == NULL)
		cmd_fail(a, "the default profile cannot be used: %s. Correct it, or use --bootstrap-server", why);
	else
		cmd_fail(a, "the profile that %s selects cannot be used: %s. Correct the file or the name; a path needs a "
		    "slash, as in ./client.properties", p->selector, why);
	return false;
}

static void
apply_profile(struct cmd_args *a, const struct profile *p)
{
	uses_profile = p->path[0] != '\0' && config_file(a) == NULL;
	if (uses_profile)
		cmd_args_add(a, find_option(a, "command-config"), p->path);
}

/* A URL with a password, or a line of the profile that was joined to the address, must not reach any message. */
static bool
supply(struct cmd_args *a, const struct cmd_opt *option, const char *text, const char *source)
{
	static const char valid[] = RK_ALNUM "._-:,/[]% \t";
	struct rk_str trimmed = rk_str_trim(rk_str_of(text));
	char *address = rk_mem_str(trimmed.at, (size_t)trimmed.len);
	bool good = address[strspn(address, valid)] == '\0';

	if (good) {
		cmd_args_add(a, option, address);
		NOTE("the address %.200s came from %s", address, source);
	} else {
		cmd_fail(a, "the address in %s is invalid: write host:port,... without quotes, a user or a password", source);
	}
	rk_mem_put(address);
	return good;
}

static bool
supply_default(struct cmd_args *a, struct profile *p)
{
	const char *name = host_variable(PROFILE_VARIABLE), *from_variable = host_variable(ADDRESS_VARIABLE);
	bool has_option = p->selector != NULL;
	char source[PATH_MAX + 100];
	const struct cmd_opt *option;

	if (!has_option && (name != NULL || from_variable == NULL)) {
		p->selector = name == NULL ? NULL : PROFILE_VARIABLE;
		if (!load_profile(a, p, name))
			return false;
	}
	apply_profile(a, p);
	const char *from_profile = address_in(a, &p->props, &option);
	if (from_variable != NULL && from_profile == NULL && !attempts_address(a, &p->props))
		return supply(a, servers_option(a), from_variable, ADDRESS_VARIABLE);
	if (from_variable != NULL && !has_option && !is_same_address(from_variable, from_profile))
		return cmd_fail(a, ADDRESS_VARIABLE " differs from the address in the profile %s, which " PROFILE_VARIABLE
		    " selects. Unset one of the two variables", p->path) == 0;
	if (p->path[0] == '\0') {
		cmd_args_add(a, servers_option(a), DEFAULT_ADDRESS);
		NOTE("the address " DEFAULT_ADDRESS " is the default. For another cluster, use --bootstrap-server, --profile "
		    "or " ADDRESS_VARIABLE);
		return true;
	}
	if (p->selector == NULL)
		snprintf(source, sizeof source, "the default profile, %s", p->path);
	else
		snprintf(source, sizeof source, "the profile %s (%s)", p->path, p->selector);
	if (from_profile != NULL)
		return supply(a, option, from_profile, source);
	return cmd_fail(a, "bootstrap.servers is not set in %s. Add it, or use --bootstrap-server with --profile",
	    source) == 0;
}

/* Whether the command line has client configs, whose credentials a default address could take to the wrong cluster. */
static bool
has_own_configs(const struct cmd_args *a, const struct cmd_props *props)
{
	if ((config_file(a) == NULL && props->count == 0) || cmd_given(a, "profile")
	    || host_variable(ADDRESS_VARIABLE) != NULL)
		return false;
	NOTE("no default address is used, because the command line has client configs, which could be for another "
	    "cluster. Add bootstrap.servers to them, or use --bootstrap-server%s or " ADDRESS_VARIABLE,
	    config_file(a) == NULL ? ", --profile" : "");
	return true;
}

static bool
supply_address(struct cmd_args *a, struct profile *p)
{
	struct cmd_props props = { 0 };
	const struct cmd_opt *option;
	bool given = is_given(a, servers_option(a)) || is_given(a, find_option(a, "bootstrap-controller"));
	bool ok = given || read_configs(a, &props);
	const char *address = ok ? address_in(a, &props, &option) : NULL;

	if (address != NULL)
		cmd_args_add(a, option, address);
	if (given || address != NULL) {
		apply_profile(a, p);
		if (config_file(a) == NULL && host_variable(PROFILE_VARIABLE) != NULL)
			NOTE(PROFILE_VARIABLE " is ignored, because the command line has an address. To use a profile's "
			    "client configs there, add --profile");
	} else if (ok) {
		/* The command then reports its missing option. */
		note_explains_usage = attempts_address(a, &props) || has_own_configs(a, &props);
		ok = note_explains_usage || supply_default(a, p);
	}
	cmd_props_free(&props);
	return ok;
}

bool
cmd_bootstrap(struct cmd_args *a)
{
	struct profile p = { 0 };
	bool ok = true;

	if (cmd_profile_option(a->spec) == NULL)
		return true;
	if (cmd_given(a, "profile")) {
		if (find_option(a, "command-config") == NULL)
			return cmd_fail(a, "this action does not connect to a cluster: remove --profile") == 0;
		if (config_file(a) != NULL)
			return cmd_fail(a, "--profile and --command-config both name a file of client configs: remove one") == 0;
		p.selector = "--profile";
		ok = load_profile(a, &p, cmd_text(a, "profile"));
	}
	if (ok && needs_no_address(a))
		apply_profile(a, &p);
	else if (ok)
		ok = supply_address(a, &p);
	cmd_props_free(&p.props);
	return ok;
}

void
cmd_bootstrap_explain(const struct cmd_args *a)
{
	if (note[0] != '\0' && (note_explains_usage || !cmd_usage_printed()))
		cmd_fail(a, "%s", note);
	note[0] = '\0';
}

bool
cmd_bootstrap_uses_profile(void)
{
	return uses_profile;
}

const char *
cmd_bootstrap_options(const struct cmd_args *a)
{
	static char text[8 * PATH_MAX];
	const char *file = config_file(a);
	const char *option = nth_value(a, "bootstrap-controller", 0) != NULL ? "bootstrap-controller" : "bootstrap-server";
	struct rk_arena arena;

	rk_arena_init(&arena, SIZE_MAX);
	snprintf(text, sizeof text, "--%s %s%s%s", option, rk_shell_word(&arena, rk_str_of(cmd_text(a, option))),
	    file == NULL ? "" : " --command-config ", file == NULL ? "" : rk_shell_word(&arena, rk_str_of(file)));
	rk_arena_free(&arena);
	return text;
}
