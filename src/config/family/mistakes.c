/* mistakes.c - see mistakes.h. */
#include "src/config/family/mistakes.h"
#include "base/formats/escape.h"
#include "base/formats/text.h"
#include "base/set.h"
#include "src/config/family/family.h"
#include "src/config/family/patterns.h"
#include "src/config/identity/oauth.h"
#include "src/config/identity/user_groups.h"
#include "src/config/inside.h"
#include "src/config/mirror.h"

#define SHOWN(s) (int)rk_min((s).len, 200), (s).at /* for %.*s */
enum { TYPOS = 2 };

static bool
has_char(struct rk_str s, char c)
{
	return s.len > 0 && memchr(s.at, c, (size_t)s.len) != NULL;
}

/* Ignores the case of the text. */
static bool
resembles(struct rk_str text, const char *word, uint32_t typos)
{
	char lower[80];

	if (text.len <= 0 || text.len >= (int32_t)sizeof lower || abs(text.len - (int32_t)strlen(word)) > (int32_t)typos)
		return false;
	rk_str_copy(lower, sizeof lower, text);
	for (char *p = lower; *p != '\0'; p++)
		*p = (char)(*p >= 'A' && *p <= 'Z' ? *p + 32 : *p);
	return rk_text_apart(lower, word) <= typos;
}

/* --- The entries of a rule. Each function returns a cause or null. */

/* True if the pattern has no repetitions, alternatives or classes. */
static bool
is_plain(struct rk_str pattern)
{
	for (int32_t i = 0; i < pattern.len; i++)
		if (strchr("*+?|([{^$", pattern.at[i]) != NULL)
			return false;
	return true;
}

struct rk_str
conf_topic_pattern_mistake(struct rk_str pattern, struct rk_arena *a)
{
	return conf_pattern_mistake(pattern, true, a);
}

/* "shop." is a prefix. In "shard-." and "shop\.v." the last dot stands for any character. */
static bool
is_prefix(struct rk_str pattern)
{
	if (rk_str_has_suffix(pattern, rk_lit("\\.")) || rk_str_has_suffix(pattern, rk_lit("[.]")))
		return true;
	if (!is_plain(pattern) || !rk_str_has_suffix(pattern, rk_lit(".")))
		return is_plain(pattern) && rk_str_has_suffix(pattern, rk_lit("-"));
	return pattern.len > 1 && !has_char(pattern, '\\') && strchr("._-", pattern.at[pattern.len - 2]) == NULL;
}

static struct rk_str
of_policy_pattern(struct rk_str pattern, struct rk_arena *a)
{
	struct rk_str why = conf_topic_pattern_mistake(pattern, a);

	if (why.len < 0 && is_prefix(pattern))
		return rk_lit("a pattern must match the whole name; append .* to match a prefix, or {1} if that is the whole name");
	return why;
}

static struct rk_str
of_any_pattern(struct rk_str pattern, struct rk_arena *a)
{
	return conf_pattern_mistake(pattern, false, a);
}

/* Other unknown names may be configs of the source, or of another release. */
static struct rk_str
of_config_pattern(struct rk_str pattern, struct rk_arena *a)
{
	bool unknown = is_plain(pattern) && !has_char(pattern, '\\') && conf_row_find(CONF_TOPICS, pattern) == NULL;
	const char *near = unknown ? conf_nearest(CONF_TOPICS, pattern) : NULL;

	return near != NULL && resembles(pattern, near, TYPOS)
	    ? rk_arena_print(a, "it is not a topic config; the closest is %s", near) : conf_topic_pattern_mistake(pattern, a);
}

/* TYPE;name;operation;permission;principal. The mirror itself reports invalid types, operations and permissions. */
static struct rk_str
of_acl_rule(struct rk_str rule, struct rk_arena *a)
{
	enum { TYPE, NAME, PRINCIPAL = 4, FIELDS };
	struct rk_str field[FIELDS] = { { NULL, 0 } }, rest = rule, why = RK_STR_NULL;

	if (conf_comment_start(rule) >= 0 || conf_has_quote_at_end(rule))
		return of_any_pattern(rule, a);
	for (int i = 0; i < FIELDS && conf_cut(&rest, ';', &field[i]); i++)
		continue;
	if ((why = of_any_pattern(field[NAME], a)).len >= 0) /* an ACL's name need not be a topic's: it can be "*" */
		return why;
	struct rk_str principal = field[PRINCIPAL];
	if ((principal.len > 0 && is_plain(principal) && !has_char(principal, ':'))
	    || conf_begins(principal, "user:") || conf_begins(principal, "group:"))
		return rk_lit("a principal starts with User: or Group:");
	return of_any_pattern(principal, a);
}

/* Distinguished names, which have '=', can contain commas, quotes and '#'. */
static struct rk_str
of_member(struct rk_str member, struct rk_arena *a)
{
	const char *colon = memchr(member.at, ':', (size_t)member.len);
	struct rk_str name = rk_str_from(member, colon == NULL ? 0 : (int32_t)(colon + 1 - member.at));
	int32_t comment = conf_comment_start(name);
	bool distinguished = has_char((struct rk_str){ name.at, comment < 0 ? name.len : comment }, '=');
	static const char *const invisible[] = { "\xc2\xa0", "\xe2\x80\x8b", "\xef\xbb\xbf" };

	(void)a;
	if (comment > 0 && (!distinguished || comment + 1 == name.len || name.at[comment + 1] == ' ' || name.at[comment] == '/'
	    || !has_char(rk_str_from(name, comment), '=')))
		return rk_lit("a comment is part of the name; put it on a line of its own");
	if (distinguished ? conf_has_quote_at_end((struct rk_str){ name.at, (int32_t)rk_min(name.len, 3) })
	    : conf_has_quote_at_end(name))
		return rk_lit("quotes are part of the name; remove them");
	if (rk_str_has_suffix(name, rk_lit(",")) || (!distinguished && has_char(name, ',')))
		return rk_lit("a comma is part of the name; write each principal with its type, and separate them with semicolons");
	if (!distinguished && has_char(name, '*') && name.len > 1)
		return rk_lit("'*' is part of the name, not a wildcard; name each principal");
	bool hidden = !rk_all_printable(name) || rk_str_trim(name).len != name.len;
	for (size_t i = 0; i < rk_countof(invisible); i++)
		hidden |= memmem(name.at, (size_t)name.len, invisible[i], strlen(invisible[i])) != NULL;
	return hidden ? rk_lit("a space or an invisible character is part of the name; type it again") : RK_STR_NULL;
}

/* A claim that is not split is one unknown group, so its user would escape a DENY. */
static struct rk_str
of_delimiter(struct rk_str delimiter, struct rk_arena *a)
{
	(void)a;
	return delimiter.len > 1 && (conf_comment_start(delimiter) > 0 || conf_has_quote_at_end(delimiter))
	    ? rk_lit("quotes and comments are part of the delimiter; remove them, and write space for a space") : RK_STR_NULL;
}

/* --- Rules */

static const struct rule {
	const char *prefix, *key; /* around the name */
	char separator;           /* of its entries; 0: it has one */
	const char *joiner;       /* for conf_patterns_intended; NULL: values are not corrected */
	struct rk_str (*mistake)(struct rk_str entry, struct rk_arena *);
} rules[] = {
	{ CONF_POLICY_PREFIX, "topics", 0, "|", of_policy_pattern },
	{ CONF_POLICY_PREFIX, "topics.exclude", 0, "|", of_policy_pattern },
	{ CONF_POLICY_PREFIX, "name.pattern", 0, "|", of_policy_pattern },
	{ CONF_TENANT_PREFIX, "principals", ';', NULL, of_member },
	{ CONF_MIRROR_PREFIX, "topics.started", ',', ",", conf_topic_pattern_mistake },
	{ CONF_MIRROR_PREFIX, "topics.include", ',', ",", conf_topic_pattern_mistake },
	{ CONF_MIRROR_PREFIX, "topics.exclude", ',', ",", conf_topic_pattern_mistake },
	{ CONF_MIRROR_PREFIX, "topic.properties.exclude", ',', ",", of_config_pattern },
	{ CONF_MIRROR_PREFIX, "groups.include", ',', NULL, of_any_pattern },
	{ CONF_MIRROR_PREFIX, "groups.exclude", ',', NULL, of_any_pattern },
	{ CONF_MIRROR_PREFIX, "acls.include", ',', NULL, of_acl_rule },
	{ CONF_MIRROR_PREFIX, "acls.exclude", ',', NULL, of_acl_rule },
	{ CONF_MIRROR_PREFIX, "acls.unrestricted", ',', NULL, of_acl_rule },
}, group_members = { .separator = ';', .mistake = of_member }, claim_delimiter = { .mistake = of_delimiter };

static const struct rule *
rule_of(struct conf_pair p)
{
	if (p.value.len <= 0 || p.value.len > CONF_MIRROR_VALUE_MAX)
		return NULL;
	for (const struct rule *r = rules; r < rules + rk_countof(rules); r++) {
		struct rk_str name = conf_family_name(r->prefix, p.name);
		int32_t start = (int32_t)strlen(r->prefix) + name.len + 1;
		if (name.len >= 0 && start < p.name.len && rk_str_is(rk_str_from(p.name, start), r->key))
			return r;
	}
	if (rk_str_has_suffix(p.name, rk_str_of(CONF_GROUPS_CLAIM ".delimiter")))
		return &claim_delimiter;
	return conf_user_group_name(p.name).len > 0 ? &group_members : NULL;
}

static bool
next_entry(const struct rule *r, struct rk_str *rest, struct rk_str *entry)
{
	if (r->separator == ',')
		return conf_mirror_next_pattern(rest, entry);
	if (r->separator != 0)
		return conf_cut(rest, r->separator, entry);
	if (rest->len < 0)
		return false;
	*entry = rk_str_trim(*rest);
	*rest = RK_STR_NULL;
	return true;
}

struct rk_str
conf_rule_intended(struct conf_pair p, struct rk_arena *a)
{
	const struct rule *r = rule_of(p);
	struct rk_str value = r == NULL || r->joiner == NULL ? p.value : conf_patterns_intended(p.value, r->joiner, a);

	return a->over ? p.value : value;
}

struct rk_str
conf_mirror_rule_intended(struct conf_pair p, struct rk_arena *a)
{
	char key[100];

	snprintf(key, sizeof key, CONF_MIRROR_PREFIX "NAME.%.*s", (int)rk_max(p.name.len, 0), p.name.at);
	return conf_rule_intended((struct conf_pair){ rk_str_of(key), p.value }, a);
}

struct rk_str
conf_rule_mistake(struct conf_pair p, struct rk_str stored, struct rk_arena *a)
{
	const struct rule *r = rule_of(p);
	struct rk_str entry, why;

	if (r == NULL)
		return RK_STR_NULL;
	struct rk_set old = rk_set_make(a, 0);
	while (next_entry(r, &stored, &entry))
		rk_set_add(&old, entry, 0);
	while (next_entry(r, &p.value, &entry)) {
		if (entry.len == 0 || rk_set_find(&old, entry, 0) != NULL || (why = r->mistake(entry, a)).len < 0)
			continue;
		return rk_arena_print(a, "'%.*s' in %.*s cannot work as intended: %.*s", SHOWN(entry), SHOWN(p.name), why.len,
		    why.at);
	}
	return RK_STR_NULL;
}

/* --- Keys */

struct rk_str
conf_key_mistake(struct rk_str key, struct rk_arena *a)
{
	static const struct {
		const char *word, *form;
	} families[] = { { "policy", CONF_POLICY_PREFIX "NAME.KEY" }, { "policies", CONF_POLICY_PREFIX "NAME.KEY" },
		{ "tenant", CONF_TENANT_PREFIX "NAME.KEY" }, { "mirror", "a mirror config (see rookery cluster-mirrors)" },
		{ "user", "rookery.user.group.NAME.members" }, { "usergroup", "rookery.user.group.NAME.members" },
		{ "group", "rookery.user.group.NAME.members" } };
	struct rk_str rest = key, first = RK_STR_NULL, second = RK_STR_NULL;

	if (conf_is_family_key(key) || conf_mirror_reserved(key) || !conf_cut(&rest, '.', &first))
		return RK_STR_NULL;
	bool of_listener = conf_begins(key, "listener.name.") && memmem(key.at, (size_t)key.len, ".rookery.", 9) != NULL
	    && !conf_begins(key, "listener.name.rookery.");
	if (!(of_listener || resembles(first, "rookery", TYPOS)) || conf_row_find(CONF_BROKERS, key) != NULL
	    || conf_listener_row(key) != NULL)
		return RK_STR_NULL;
	const char *near = conf_nearest(CONF_BROKERS, key);
	bool found = near != NULL && resembles(key, near, TYPOS);
	(void)conf_cut(&rest, '.', &second);
	for (size_t i = 0; i < rk_countof(families) && !found; i++)
		if ((found = resembles(second, families[i].word, TYPOS)))
			near = families[i].form;
	if (near == NULL)
		return rk_arena_print(a, "unknown configuration %.*s is ignored", SHOWN(key));
	return rk_arena_print(a, "unknown configuration %.*s is ignored; did you mean %s?", SHOWN(key), near);
}

/* --- Principals */

static struct rk_str
type_of(struct rk_str principal)
{
	const char *colon = principal.len > 0 ? memchr(principal.at, ':', (size_t)principal.len) : NULL;

	return colon == NULL ? RK_STR_NULL : (struct rk_str){ principal.at, (int32_t)(colon - principal.at) };
}

bool
conf_principal_misses_group(struct rk_str principal)
{
	struct rk_str type = type_of(principal);

	return rk_str_is(principal, "Group:*") || (!rk_str_is(type, "Group") && resembles(type, "group", 1));
}

struct rk_str
conf_principal_mistake(struct rk_str principal, struct rk_arena *a)
{
	struct rk_str type = type_of(principal), why;

	if (rk_str_is(principal, "Group:*"))
		why = rk_lit("groups have no wildcard; write User:* for all users");
	else if (!rk_str_is(type, "User") && !rk_str_is(type, "Group"))
		why = rk_str_of(conf_principal_misses_group(principal) ? "write the type as Group:"
		    : resembles(type, "user", 1) ? "write the type as User:" : "the only types are User: and Group:");
	else if (has_char(principal, ',') && !has_char(principal, '='))
		why = rk_lit("a comma is part of the name; give each principal its own ACL");
	else
		why = of_member(principal, a);
	return why.len < 0 ? why
	    : rk_arena_print(a, "an ACL for '%.*s' cannot work as intended: %.*s", SHOWN(principal), why.len, why.at);
}
