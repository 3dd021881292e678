/* define.c - rookery cluster-mirrors --create, --alter and --delete. */
#include <ctype.h>
#include "src/cmd/mirror/config_file.h"
#include "src/cmd/mirror/session.h"
#include "src/config/family/mistakes.h"
#include "src/cmd/size.h"
#include "src/config/mirror.h"

enum { CONFIGS_MAX = CMD_MIRROR_FILE_KEYS + 1, CHECK_MS = 30000, COMPARE_MS = 5000 };

/* A null value removes the key. The last value of a key wins. */
static bool
set_config(struct cmd_mirror_session *s, struct kp_alter_mirror_req *req, struct rk_str key, struct rk_str value)
{
	int32_t i = 0;
	int64_t bytes;

	if (req->configs.at == NULL)
		req->configs.at = rk_arena_get(&s->arena, CONFIGS_MAX, sizeof *req->configs.at);
	while (i < req->configs.len && !rk_str_eq(req->configs.at[i].name, key))
		i++;
	if (i == CONFIGS_MAX)
		return cmd_client_fail(&s->client, RK_INVALID_CONFIG, "there are more than %d configs", CMD_MIRROR_FILE_KEYS);
	if (value.len > INT16_MAX)
		return cmd_client_fail(&s->client, RK_INVALID_CONFIG, "the value of %.*s is longer than %d bytes", key.len, key.at,
		    INT16_MAX);
	value = rk_arena_str(&s->arena, value);
	if (rk_str_is(key, "throttled.rate") && value.len > 0 && isdigit((unsigned char)value.at[0])) {
		const char *why = cmd_size_parse(value.at, &bytes);
		if (why != NULL)
			return cmd_client_fail(&s->client, RK_INVALID_CONFIG, "throttled.rate=%.100s: %s", value.at, why);
		value = rk_arena_print(&s->arena, "%" PRId64, bytes);
	}
	req->configs.at[i] = (struct kp_alter_mirror_req_configs){rk_arena_str(&s->arena, key), value};
	req->configs.len += i == req->configs.len;
	return true;
}

static bool
read_file(struct cmd_mirror_session *s, struct kp_alter_mirror_req *req)
{
	const char *path = cmd_text(s->args, "mirror-config");
	struct cmd_mirror_file f;
	size_t len;

	if (path == NULL)
		return true;
	char *text = cmd_file_read(path, &len, s->client.why, sizeof s->client.why);
	if (text == NULL)
		return false;
	bool ok = cmd_mirror_file_parse(&f, (struct rk_str){text, (int32_t)len}, cmd_text(s->args, "flow"))
	    || cmd_client_fail(&s->client, RK_INVALID_CONFIG, "%s: %s", path, f.why);
	if (ok)
		cmd_mirror_file_report(&f, stdout);
	for (uint32_t i = 0; ok && i < f.configs.count; i++)
		ok = set_config(s, req, rk_str_of(f.configs.at[i].key), rk_str_of(f.configs.at[i].value));
	cmd_mirror_file_free(&f);
	rk_mem_put(text);
	return ok;
}

/* Values are often lists, so a comma ends a value only outside quotes and before a dotted key with its '='. */
static const char *
value_end(const char *p)
{
	for (bool quoted = false; *p != '\0'; p++) {
		quoted ^= *p == '"';
		size_t len = *p == ',' && !quoted ? strspn(p + 1, " .abcdefghijklmnopqrstuvwxyz") : 0;
		if (len > 0 && p[1 + len] == '=' && memchr(p + 1, '.', len) != NULL)
			break;
	}
	return p;
}

static bool
add_configs(struct cmd_mirror_session *s, struct kp_alter_mirror_req *req, const char *text)
{
	for (const char *end;; text = end + 1) {
		const char *equals = text + strcspn(text, "=:\"");
		if (*equals != '=')
			return cmd_client_fail(&s->client, RK_INVALID_CONFIG, "--add-config takes key=value");
		end = value_end(equals);
		struct rk_str value = rk_str_trim((struct rk_str){equals + 1, (int32_t)(end - equals - 1)});
		/* kafka-configs writes a list as [a,b]. */
		if (value.len > 2 && value.at[0] == '[' && strchr(value.at, ']') == value.at + value.len - 1)
			value = (struct rk_str){value.at + 1, value.len - 2};
		if (!set_config(s, req, rk_str_trim((struct rk_str){text, (int32_t)(equals - text)}), value))
			return false;
		if (*end == '\0')
			return true;
	}
}

static bool
read_options(struct cmd_mirror_session *s, struct kp_alter_mirror_req *req)
{
	const char *text;
	char **keys;

	for (uint32_t i = 0; (text = cmd_nth(s->args, "delete-config", i)) != NULL; i++) {
		if (strchr(text, '=') != NULL)
			return cmd_client_fail(&s->client, RK_INVALID_CONFIG, "--delete-config takes keys without values");
		for (uint32_t k = 0, count = cmd_split(&s->arena, text, ',', &keys); k < count; k++)
			if (!set_config(s, req, rk_str_of(keys[k]), RK_STR_NULL))
				return false;
	}
	for (uint32_t i = 0; (text = cmd_nth(s->args, "add-config", i)) != NULL; i++)
		if (!add_configs(s, req, text))
			return false;
	return req->configs.len > 0
	    || cmd_client_fail(&s->client, RK_INVALID_CONFIG,
	    "--alter requires --mirror-config, --add-config or --delete-config");
}

/* Other changes, such as the bandwidth limit, must be possible while the source is down. */
static bool
changes_source(const struct kp_alter_mirror_req *req)
{
	for (int32_t i = 0; i < req->configs.len; i++)
		if (conf_mirror_key_connects(req->configs.at[i].name) || rk_str_is(req->configs.at[i].name, "source.cluster.id"))
			return true;
	return false;
}

static bool
send_check(struct cmd_mirror_session *s, const struct kp_alter_mirror_req *change, struct kp_sync_mirror_res *res)
{
	struct kp_sync_mirror_req req = {.mirror = change->mirror, .mode = KP_SYNC_CHECK,
	    .timeout_ms = (int32_t)rk_min(s->timeout_ms, CHECK_MS)};

	req.configs.at = rk_arena_get(&s->arena, (size_t)change->configs.len, sizeof *req.configs.at);
	req.configs.len = change->configs.len;
	for (int32_t i = 0; i < req.configs.len; i++)
		req.configs.at[i] = (struct kp_sync_mirror_req_configs){change->configs.at[i].name, change->configs.at[i].value};
	s->client.awaited = "the check of the source";
	bool responded = cmd_client_call_within(&s->client, CMD_ANY, KP_SYNC_MIRROR,
	    req.timeout_ms + CMD_MIRROR_BROKER_MS, &req, res);
	s->client.awaited = NULL;
	return responded;
}

/* A broker connects to the source, because its network and its files are the ones that count. */
static bool
check_source(struct cmd_mirror_session *s, struct kp_alter_mirror_req *req)
{
	struct kp_sync_mirror_res res;
	bool pin = req->action == KP_MIRROR_CREATE;

	if (!send_check(s, req, &res))
		return false;
	if (res.source_cluster_id.len > 0)
		printf("The source is cluster %s with %s.\n", cmd_mirror_text(s, res.source_cluster_id),
		    cmd_mirror_count(s, res.source_brokers, "broker"));
	cmd_mirror_print_users(s, &res);
	cmd_mirror_print_problems(s, &res, stderr);
	if (!cmd_client_good(&s->client, res.error_code, res.error_message) && res.problems.len == 0)
		cmd_mirror_failed(s);
	bool failed = res.error_code != 0;
	for (int32_t i = 0; i < res.problems.len; i++)
		failed |= res.problems.at[i].kind <= KP_PROBLEM_CLUSTER_ID; /* the other kinds do not prevent copying */
	if (failed && !cmd_given(s->args, "force"))
		return cmd_client_fail(&s->client, RK_INVALID_CONFIG, "the check of the source failed, so nothing was changed. Fix "
		    "the cause, or add --force to continue anyway.");
	for (int32_t i = 0; i < req->configs.len; i++)
		pin &= !rk_str_is(req->configs.at[i].name, "source.cluster.id");
	cmd_mirror_next_step(s);
	return !pin || res.source_cluster_id.len <= 0
	    || set_config(s, req, rk_lit("source.cluster.id"), res.source_cluster_id);
}

static bool
shows_change(const struct cmd_mirror *m, const struct kp_alter_mirror_req *req)
{
	if (m == NULL || req->action != KP_MIRROR_ALTER)
		return (m == NULL) == (req->action == KP_MIRROR_DELETE);
	for (int32_t i = 0; i < req->configs.len; i++) {
		const struct kp_alter_mirror_req_configs *c = &req->configs.at[i];
		/* The coordinator sets a missing source.cluster.id again. */
		if (!conf_mirror_key_secret(c->name) && !rk_str_is(c->name, "source.cluster.id")
		    && !rk_str_eq(cmd_mirror_config(m, c->name), c->value))
			return false;
	}
	return true;
}

static bool
apply(struct cmd_mirror_session *s, struct kp_alter_mirror_req *req)
{
	struct kp_alter_mirror_res res;

	for (int32_t i = 0; i < req->configs.len; i++) {
		struct kp_alter_mirror_req_configs *c = &req->configs.at[i];
		struct rk_str value = conf_mirror_rule_intended((struct conf_pair){ c->name, c->value }, &s->arena);
		if (!rk_str_eq(value, c->value))
			printf("Reading %.*s as '%.*s'.\n", c->name.len, c->name.at, value.len, value.at);
		c->value = value;
	}
	if (changes_source(req)) {
		req->validate_only = true;
		if (!cmd_mirror_send(s, req, &res) || !check_source(s, req))
			return false;
		req->validate_only = false;
	}
	return cmd_mirror_send(s, req, &res) && cmd_mirror_propagate(s, shows_change, req);
}

int
cmd_mirror_create(struct cmd_mirror_session *s)
{
	struct kp_alter_mirror_req req = cmd_mirror_request(s, KP_MIRROR_CREATE);

	if (!read_file(s, &req) || !apply(s, &req))
		return cmd_mirror_failed(s);
	printf("Created mirror %s. Choose its topics with --start --topics PATTERNS.\n", s->name);
	return 0;
}

int
cmd_mirror_alter(struct cmd_mirror_session *s)
{
	struct kp_alter_mirror_req req = cmd_mirror_request(s, KP_MIRROR_ALTER);

	if (!read_file(s, &req) || !read_options(s, &req) || !apply(s, &req))
		return cmd_mirror_failed(s);
	printf("Updated %s of mirror %s.\n", cmd_mirror_count(s, req.configs.len, "config"), s->name);
	return 0;
}

/* The suspension of retention and compaction would end with the mirror, so the controller keeps a mirror that has one.
 * This ends those that the source confirms now, and names the others. */
static bool
end_suspensions(struct cmd_mirror_session *s)
{
	struct kp_alter_mirror_req req = cmd_mirror_request(s, KP_MIRROR_CONFIRM);
	struct kp_alter_mirror_res res;
	struct kp_sync_mirror_res plan;
	struct cmd_mirrors all;
	int32_t suspended = 0;

	if (!cmd_mirror_load(s, false, &all))
		return s->client.err == RK_RESOURCE_NOT_FOUND || s->client.err == RK_CLUSTER_AUTHORIZATION_FAILED;
	req.topic_ids.at = rk_arena_get(&s->arena, (size_t)all.at->topic_count, sizeof *req.topic_ids.at);
	req.topic_ids.len = 0;
	for (const struct cmd_mirror_topic *t = all.at->topics; t < all.at->topics + all.at->topic_count; t++) {
		if (!rk_str_is(t->state, "STOPPED")) /* this broker may not know of the stop yet */
			return cmd_client_fail(&s->client, RK_POLICY_VIOLATION, "%s is not stopped yet. Use --stop, and try again.",
			    cmd_mirror_text(s, t->name));
		if (!t->unconfirmed)
			continue;
		if (suspended++ == 0)
			cmd_mirror_compare_configs(s, all.at, COMPARE_MS, &plan);
		const char *why = cmd_mirror_why_outdated(&plan, t->name);
		if (why != NULL)
			cmd_say("Deleting the mirror would apply the suspended retention and compaction of %s, although %s.",
			    cmd_mirror_text(s, t->name), why);
		else if (req.topic_ids.at != NULL)
			req.topic_ids.at[req.topic_ids.len++] = t->id;
	}
	if (req.topic_ids.len < suspended)
		return cmd_client_fail(&s->client, RK_POLICY_VIOLATION, "the mirror was not deleted. Correct the configs of "
		    "these topics, or accept them with --confirm-configs. --describe shows the source's values, if it has them.");
	return suspended == 0 || cmd_mirror_send(s, &req, &res);
}

int
cmd_mirror_delete(struct cmd_mirror_session *s)
{
	struct kp_alter_mirror_req req = cmd_mirror_request(s, KP_MIRROR_DELETE);

	if (!end_suspensions(s))
		return cmd_mirror_failed(s);
	struct cmd_mirror_leftovers leftovers = cmd_mirror_find_leftovers(s);
	if (!apply(s, &req))
		return cmd_mirror_failed(s);
	printf("Deleted mirror %s. Its topics remain as ordinary topics.\n", s->name);
	cmd_mirror_print_leftovers(s, &leftovers);
	return 0;
}
