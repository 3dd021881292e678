/* acl_rules.c - acls.include and acls.exclude: lists of rules TYPE;name;operation;permission;principal (KIP-1279).
 *
 * The name and the principal are regular expressions. A field that is missing, empty, * or .* matches everything. */
#include "base/formats/escape.h"
#include "src/config/mirror.h"
#include "src/mirror/sync/rules.h"

struct sync_acl_rule {
	struct sync_acl_rule *next;
	int kind, op, permission; /* 0: any */
	struct meta_patterns name, principal;
};

const char *
mirror_sync_acl_type(int kind)
{
	static const char *const names[ACCESS_KINDS] = { [ACCESS_TOPIC] = "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID",
		"DELEGATION_TOKEN", "USER" };

	return kind >= ACCESS_TOPIC && kind < ACCESS_KINDS ? names[kind] : "UNKNOWN";
}

static const char *
permission_name(int permission)
{
	return permission == ACCESS_DENY ? "DENY" : "ALLOW";
}

/* Returns the empty string for a wildcard. */
static struct rk_str
next_field(struct rk_str *rule)
{
	int32_t len = 0;

	while (len < rule->len && rule->at[len] != ';')
		len++;
	struct rk_str field = rk_str_trim((struct rk_str){ rule->at, len });
	*rule = rk_str_from(*rule, len + (len < rule->len));
	return rk_str_is(field, "*") || rk_str_is(field, ".*") ? rk_lit("") : field;
}

/* Ignores case, hyphens and underscores. */
static bool
is_word(struct rk_str text, const char *word)
{
	for (int32_t i = 0; i < text.len; i++) {
		if (text.at[i] == '_' || text.at[i] == '-')
			continue;
		word += *word == '_';
		if (*word == '\0' || (text.at[i] | 0x20) != (*word++ | 0x20))
			return false;
	}
	return *word == '\0';
}

/* 0: any; -1: unknown. */
static int
number_of(struct rk_str text, const char *(*name)(int), int from, int end)
{
	for (int i = from; i < end; i++)
		if (is_word(text, name(i)))
			return i;
	return text.len == 0 || is_word(text, "ANY") ? 0 : -1;
}

static bool
parse(struct sync_acl_rule *rule, struct rk_str text, struct rk_arena *a, struct rk_str *why)
{
	rule->kind = number_of(next_field(&text), mirror_sync_acl_type, ACCESS_TOPIC, ACCESS_KINDS);
	struct rk_str name = next_field(&text);
	rule->op = number_of(next_field(&text), access_op_name, ACCESS_ALL, ACCESS_OPS);
	rule->permission = number_of(next_field(&text), permission_name, ACCESS_DENY, ACCESS_ALLOW + 1);
	struct rk_str principal = next_field(&text);

	*why = rk_str_of(rule->kind < 0 ? "unknown resource type" : rule->op < 0 ? "unknown operation"
	    : rule->permission < 0 ? "unknown permission" : text.len > 0 ? "more than five fields" : NULL);
	return why->len < 0 && (name.len == 0 || meta_patterns_add(&rule->name, name, a, why))
	    && (principal.len == 0 || meta_patterns_add(&rule->principal, principal, a, why));
}

void
mirror_sync_acl_rules_init(struct sync_acl_rules *rules, struct rk_arena *a, struct rk_str list)
{
	struct rk_str text, why;

	*rules = (struct sync_acl_rules){ 0 };
	for (int count = 1; rules->error.len == 0 && conf_mirror_next_pattern(&list, &text); count++) {
		struct sync_acl_rule *rule = rk_arena_get(a, 1, sizeof *rule);
		if (rule == NULL)
			break;
		rule->next = rules->first;
		rules->first = rule;
		if (count > SYNC_ACL_RULES_MAX)
			rules->error = rk_arena_print(a, "A list can have at most %d rules.", SYNC_ACL_RULES_MAX);
		else if (!parse(rule, text, a, &why))
			rules->error = rk_arena_print(a, "Rule %d is not valid (%.*s). Use the form "
			    "TYPE;name;operation;permission;principal.", count, (int)rk_max(why.len, 0), why.at);
	}
	if (a->over)
		rules->error = rk_lit("The rules need too much memory.");
}

/* All patterns of a list share one limit on their work. */
static bool
matches_text(struct sync_acl_rules *rules, struct meta_patterns *p, struct rk_str text)
{
	p->steps = rules->steps;
	bool match = p->count == 0 || meta_patterns_match(p, text);
	rules->steps = p->steps;
	if (p->too_costly)
		rules->error = rk_lit(META_PATTERNS_TOO_COSTLY);
	return match;
}

static bool
matches(struct sync_acl_rules *rules, const struct access_acl *a, bool needs_type)
{
	for (struct sync_acl_rule *r = rules->first; r != NULL && rules->error.len == 0; r = r->next)
		if ((r->kind == 0 ? !needs_type : r->kind == a->kind) && (r->op == 0 || r->op == a->op)
		    && (r->permission == 0 || r->permission == a->permission) && matches_text(rules, &r->name, a->name)
		    && matches_text(rules, &r->principal, a->principal))
			return true;
	return false;
}

bool
mirror_sync_acl_matches(struct sync_acl_rules *rules, const struct access_acl *a)
{
	return matches(rules, a, false);
}

/* Rights on users and delegation tokens give access to a super user's token. */
bool
mirror_sync_acl_administrative(const struct access_acl *a)
{
	return a->kind != ACCESS_TOPIC && a->kind != ACCESS_GROUP && a->kind != ACCESS_TRANSACTIONAL_ID;
}

/* The source's administrators and brokers get no rights on this cluster unless a rule names the type. */
bool
mirror_sync_acl_selected(struct sync_acl_rules *include, struct sync_acl_rules *exclude, const struct access_acl *a)
{
	return matches(include, a, mirror_sync_acl_administrative(a)) && !matches(exclude, a, false)
	    && exclude->error.len == 0;
}

void
mirror_sync_acl_rules_free(struct sync_acl_rules *rules)
{
	for (struct sync_acl_rule *r = rules->first; r != NULL; r = r->next) {
		meta_patterns_free(&r->name);
		meta_patterns_free(&r->principal);
	}
}
