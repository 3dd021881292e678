/* user_groups.c - validates lists of users. A malformed list is refused, because its members would escape a DENY. */
#include "src/config/identity/user_groups.h"
#include "base/formats/json_path.h"
#include "src/config/identity/oauth.h"
#include "src/config/inside.h"

#define STEM "rookery.user.group"
enum { NAME_BYTES_MAX = 200, SHOWN = 250 };

bool
conf_is_user_group_key(struct rk_str key)
{
	return conf_begins(key, STEM) && !rk_str_is(key, CONF_USER_GROUPS_ENABLE);
}

struct rk_str
conf_user_group_name(struct rk_str key)
{
	const struct rk_str prefix = rk_lit(STEM "."), suffix = rk_lit(".members");
	int32_t len = key.len - prefix.len - suffix.len;

	if (len <= 0 || len > NAME_BYTES_MAX || !conf_begins(key, prefix.at)
	    || memcmp(key.at + prefix.len + len, suffix.at, (size_t)suffix.len) != 0)
		return RK_STR_NULL;
	struct rk_str name = { key.at + prefix.len, len };
	for (int32_t i = 0; i < len; i++)
		if ((uint8_t)name.at[i] <= ' ' || name.at[i] == '*')
			return RK_STR_NULL;
	return name;
}

static bool
is_word(struct rk_str text, const char *word)
{
	return rk_str_is_nocase(rk_str_trim(text), word);
}

bool
conf_user_groups_enabled(const struct conf *c, struct rk_str cluster_wide)
{
	const char *file = c->slot[conf_index(conf_row_find(CONF_BROKERS, rk_lit(CONF_USER_GROUPS_ENABLE)))].file;

	return is_word(cluster_wide, "true") || (!is_word(cluster_wide, "false") && is_word(rk_str_of(file), "true"));
}

static const char *
member_fault(struct rk_str member)
{
	const struct rk_str type = rk_lit("User:");

	if (!conf_begins(member, type.at) || member.len == type.len || member.at[type.len] == ' ')
		return "write each member as User:NAME; a group cannot contain groups";
	if (rk_str_is(member, "User:*"))
		return "wildcards are not supported; use User:* in the ACL instead";
	for (int32_t i = type.len; i < member.len; i++) {
		struct rk_str rest = { member.at + i, member.len - i };
		if ((uint8_t)rest.at[0] < ' ' || conf_begins(rest, ",User:") || conf_begins(rest, " User:"))
			return "separate members with semicolons";
		if (conf_begins(rest, "${"))
			return "replace the placeholder with the user's name";
	}
	return NULL;
}

static struct rk_str
list_fault(struct conf_pair p, struct rk_arena *a)
{
	struct rk_str member;

	if (conf_user_group_name(p.name).len < 0)
		return rk_arena_print(a, "Invalid key %.*s: write " CONF_USER_GROUPS_ENABLE " or " STEM ".NAME.members, where "
		    "NAME has up to %d bytes without spaces or asterisks.", (int)rk_min(p.name.len, SHOWN), p.name.at,
		    NAME_BYTES_MAX);
	while (conf_cut(&p.value, ';', &member)) {
		const char *why = member.len > 0 ? member_fault(member) : NULL;
		if (why != NULL)
			return rk_arena_print(a, "Invalid member %.*s in %.*s: %s.", (int)rk_min(member.len, SHOWN), member.at,
			    p.name.len, p.name.at, why);
	}
	return RK_STR_NULL;
}

/* This goes by the key alone, because a controller does not know the brokers' listeners. */
static struct rk_str
claim_fault(struct conf_pair p, struct rk_arena *a)
{
	const struct conf_row *row = conf_listener_row(p.name);
	struct rk_json_path path;

	if (p.value.len <= 0 || row == NULL || strcmp(row->name, CONF_GROUPS_CLAIM) != 0
	    || rk_json_path_parse(rk_str_trim(p.value), &path))
		return RK_STR_NULL;
	return rk_arena_print(a, "%.*s is not supported in this form: " RK_JSON_PATH_HELP ".",
	    (int)rk_min(p.name.len, SHOWN), p.name.at);
}

struct rk_str
conf_user_groups_refusal(enum conf_target target, struct conf_pair p, struct rk_arena *a)
{
	if (p.value.len < 0 || !conf_begins(p.name, STEM))
		return claim_fault(p, a);
	if (target != CONF_ALL_BROKERS)
		return rk_arena_print(a, "%.*s cannot be set for one broker, because all nodes must agree on user groups. Set "
		    "it with --entity-default.", (int)rk_min(p.name.len, SHOWN), p.name.at);
	return conf_is_user_group_key(p.name) ? list_fault(p, a) : RK_STR_NULL;
}

void
conf_user_groups_check(const struct conf *c, struct conf_notes *notes)
{
	for (const struct conf_extra *e = c->extra; e != NULL; e = e->next) {
		struct conf_pair p = { rk_str_of(e->name), rk_str_of(e->slot.file) };
		struct rk_str why = p.value.len >= 0 && conf_is_user_group_key(p.name) ? list_fault(p, notes->arena) : RK_STR_NULL;
		if (why.len > 0)
			conf_say(notes, RK_ERROR, notes->file, "%s", why.at);
	}
}
