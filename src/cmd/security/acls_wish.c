/* acls_wish.c - rookery acls: which ACLs of which resources a command line describes. */
#include "src/cmd/security/acls.h"

bool
cmd_acls_same(const struct cmd_thing *a, const struct cmd_thing *b)
{
	return a->kind == b->kind && a->pattern == b->pattern && rk_str_eq(a->name, b->name);
}

void
cmd_acls_things(struct cmd_acls_job *j, int8_t pattern)
{
	static const int8_t kinds[] = {ACCESS_TOPIC, ACCESS_GROUP, ACCESS_TRANSACTIONAL_ID,
	    ACCESS_DELEGATION_TOKEN, ACCESS_USER};

	j->thing = rk_arena_get(&j->c.arena, j->a->count + 1, sizeof *j->thing);
	/* Kafka's command does not find it by another pattern, which is ours for --explain. */
	if (cmd_given(j->a, "cluster") && (pattern == ACCESS_LITERAL || cmd_given(j->a, "explain")))
		j->thing[j->things++] =
		    (struct cmd_thing){ACCESS_CLUSTER, ACCESS_LITERAL, rk_lit("kafka-cluster")};
	for (size_t k = 0; k < rk_countof(kinds); k++) {
		const char *name;
		for (uint32_t i = 0; (name = cmd_nth(j->a, access_kind_name(kinds[k]), i)) != NULL;
		    i++) {
			struct cmd_thing t = {kinds[k], pattern, rk_str_of(name)};
			uint32_t n = 0;
			while (n < j->things && !cmd_acls_same(&j->thing[n], &t))
				n++;
			if (n == j->things)
				j->thing[j->things++] = t;
		}
	}
}

/* --resource-pattern-type; 0: what it says is none, which has been said. */
int8_t
cmd_acls_pattern(struct cmd_acls_job *j)
{
	const char *text = cmd_text(j->a, "resource-pattern-type");

	for (int8_t i = 1; i < 5; i++)
		if (strcasecmp(text, cmd_acls_patterns[i]) == 0)
			return i;
	cmd_acls_wrong(j, rk_arena_print(&j->c.arena,
			      "Cannot parse argument '%s' of option resource-pattern-type", text)
			      .at);
	return 0;
}

static bool
is_principal(struct cmd_acls_job *j, const char *text)
{
	if (strchr(text, ':') != NULL)
		return true;
	cmd_acls_wrong(
	    j, rk_arena_print(&j->c.arena,
		   "expected a string in format principalType:principalName but got %s", text)
		   .at);
	return false;
}

/* Kafka's command looks at all of them before it looks for a resource. */
bool
cmd_acls_principals(struct cmd_acls_job *j)
{
	static const char *const lists[] = {"allow-principal", "deny-principal", "principal"};

	for (size_t k = 0; k < rk_countof(lists); k++)
		for (uint32_t i = 0; cmd_nth(j->a, lists[k], i) != NULL; i++)
			if (!is_principal(j, cmd_nth(j->a, lists[k], i)))
				return false;
	return true;
}

bool
cmd_acls_among(const struct access_acl *at, uint32_t count, const struct access_acl *a)
{
	for (uint32_t i = 0; i < count; i++)
		if (at[i].op == a->op && at[i].permission == a->permission
		    && rk_str_eq(at[i].host, a->host) && rk_str_eq(at[i].principal, a->principal))
			return true;
	return false;
}

static void
put(struct cmd_acls_job *j, struct cmd_acls_wish *w, const struct access_acl *a)
{
	if (cmd_acls_among(w->acl, w->count, a))
		return;
	if (w->count == w->cap) {
		uint32_t cap = w->cap == 0 ? 8 : w->cap * 2;
		struct access_acl *at = rk_arena_get(&j->c.arena, cap, sizeof *at);
		if (at == NULL)
			rk_die(__FILE__, __LINE__, "a command line's ACLs fit into memory");
		if (w->cap > 0)
			memcpy(at, w->acl, w->count * sizeof *at);
		w->acl = at;
		w->cap = cap;
	}
	w->acl[w->count++] = *a;
}

/* Each principal from each host, for each operation (ends with 0). */
static void
add_acls(struct cmd_acls_job *j, struct cmd_acls_wish *w, uint8_t permission, const uint8_t *op)
{
	const char *who_opt = permission == ACCESS_ALLOW ? "allow-principal" : "deny-principal",
		   *who;
	const char *from_opt = permission == ACCESS_ALLOW ? "allow-host" : "deny-host";

	for (uint32_t p = 0; (who = cmd_nth(j->a, who_opt, p)) != NULL; p++)
		for (uint32_t h = 0; h == 0 || cmd_nth(j->a, from_opt, h) != NULL; h++)
			for (const uint8_t *o = op; *o != 0; o++) {
				const char *from = cmd_nth(j->a, from_opt, h);
				struct access_acl a = {.op = *o,
				    .permission = permission,
				    .principal = rk_str_of(who),
				    .host = rk_str_of(from == NULL ? "*" : from)};
				put(j, w, &a);
			}
}

static struct cmd_acls_wish *
wish_for(struct cmd_acls_wishes *all, const struct cmd_thing *t)
{
	for (uint32_t i = 0; i < all->count; i++)
		if (cmd_acls_same(&all->at[i].thing, t))
			return &all->at[i];
	struct cmd_acls_wish *w = &all->at[all->count++];
	*w = (struct cmd_acls_wish){.thing = *t};
	return w;
}

/* --producer and --consumer, which may stand together. */
static void
by_role(struct cmd_acls_job *j, struct cmd_acls_wishes *all)
{
	static const struct {
		const char *role, *also;
		int8_t kind;
		uint8_t op[4];
	} needs[] = {
	    {"producer", NULL, ACCESS_TOPIC, {ACCESS_WRITE, ACCESS_DESCRIBE, ACCESS_CREATE}},
	    {"producer", NULL, ACCESS_TRANSACTIONAL_ID, {ACCESS_WRITE, ACCESS_DESCRIBE}},
	    {"producer", "idempotent", ACCESS_CLUSTER, {ACCESS_IDEMPOTENT_WRITE}},
	    {"consumer", NULL, ACCESS_TOPIC, {ACCESS_READ, ACCESS_DESCRIBE}},
	    {"consumer", NULL, ACCESS_GROUP, {ACCESS_READ}}};
	const struct cmd_thing cluster = {ACCESS_CLUSTER, ACCESS_LITERAL, rk_lit("kafka-cluster")};

	for (size_t i = 0; i < rk_countof(needs); i++) {
		if (!cmd_given(j->a, needs[i].role))
			continue;
		if (needs[i].also != NULL && cmd_given(j->a, needs[i].also))
			add_acls(j, wish_for(all, &cluster), ACCESS_ALLOW, needs[i].op);
		for (uint32_t t = 0; needs[i].also == NULL && t < j->things; t++)
			if (j->thing[t].kind == needs[i].kind)
				add_acls(j, wish_for(all, &j->thing[t]), ACCESS_ALLOW, needs[i].op);
	}
}

/* One whose operation its resource does not have; NULL: none. */
static const struct cmd_acls_wish *
odd_wish(const struct cmd_acls_wishes *all)
{
	for (uint32_t i = 0; i < all->count; i++)
		for (uint32_t k = 0; k < all->at[i].count; k++) {
			uint8_t op = all->at[i].acl[k].op;
			if (op != ACCESS_ALL
			    && (access_ops((enum access_kind)all->at[i].thing.kind) & 1 << op) == 0)
				return &all->at[i];
		}
	return NULL;
}

static int
say_odd(struct cmd_acls_job *j, int8_t kind)
{
	struct rk_str list = rk_lit("");

	for (int op = ACCESS_READ; op < ACCESS_OPS; op++)
		if ((access_ops((enum access_kind)kind) & 1 << op) != 0)
			list = rk_arena_print(&j->c.arena, "%s%s, ", list.at, cmd_acls_op(j, op));
	return cmd_usage(
	    j->a, rk_arena_print(&j->c.arena, "ResourceType %s only supports operations [%sALL]",
		      cmd_acls_kind(j, kind), list.at)
		      .at);
}

/* The ACLs that the command line describes, by resource; 0: they make sense. */
int
cmd_acls_wishes(struct cmd_acls_job *j, struct cmd_acls_wishes *all)
{
	uint8_t *op = rk_arena_get(&j->c.arena, j->a->count + 2, 1);
	const char *name;
	uint32_t ops = 0;
	bool any = false;

	all->at = rk_arena_get(&j->c.arena, j->things + 1, sizeof *all->at);
	if (cmd_given(j->a, "producer") || cmd_given(j->a, "consumer")) {
		by_role(j, all);
		return 0;
	}
	while ((name = cmd_nth(j->a, "operation", ops)) != NULL) {
		int o = access_op_named(rk_str_of(name));
		any |= o == 1;
		op[ops++] = (uint8_t)(o == 0 ? ACCESS_OPS : o); /* one that nothing has */
	}
	if (ops == 0)
		op[0] = ACCESS_ALL;
	for (uint32_t i = 0; i < j->things; i++) {
		struct cmd_acls_wish *w = wish_for(all, &j->thing[i]);
		add_acls(j, w, ACCESS_ALLOW, op);
		add_acls(j, w, ACCESS_DENY, op);
		if (any && w->count > 0)
			return cmd_acls_wrong(j, "operation must not be ANY");
	}
	const struct cmd_acls_wish *odd = odd_wish(all);
	return odd == NULL ? 0 : say_odd(j, odd->thing.kind);
}
