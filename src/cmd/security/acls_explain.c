/* acls_explain.c - rookery acls --explain: may somebody do that, and which ACL decides? It is
 * judged here, by the rules of the nodes (src/access/acl.h), on the ACLs that concern the resource.
 * What only the nodes' files say is named, not guessed: super.users and
 * allow.everyone.if.no.acl.found. */
#include "base/formats/escape.h"
#include "src/cmd/bootstrap.h"
#include "src/cmd/json_out.h"
#include "src/cmd/security/acls.h"

struct question {
	struct cmd_acls_job *j;
	const struct cmd_thing *on;
	const char *who, *from; /* from: NULL: anywhere */
	enum access_op op;
	struct rk_str claimed; /* packed groups */
};

static int
ask_for(struct cmd_acls_job *j, struct question *q)
{
	const char *op = cmd_text(j->a, "operation"), *from = cmd_text(j->a, "host");
	int named = access_op_named(rk_str_of(op));
	struct access_host h;

	*q = (struct question){
	    j, j->thing, cmd_nth(j->a, "principal", 0), from, (enum access_op)named, cmd_acls_claimed_groups(j)};
	if (q->who == NULL || !cmd_given(j->a, "operation") || j->things != 1)
		return cmd_usage(j->a, "With --explain you must specify a --principal, an "
				       "--operation and one resource.");
	if (strchr(q->who, ':') == NULL)
		return cmd_fail(
		    j->a, "invalid principal %s: it needs a type, as in User:%s", q->who, q->who);
	if (named < ACCESS_READ || (access_ops((enum access_kind)j->thing->kind) & 1 << named) == 0)
		return cmd_fail(j->a, "the operation %s does not apply to a %s: see --operation in --help", op,
		    access_kind_name(j->thing->kind));
	if (from != NULL && !access_host_read(rk_str_of(from), &h))
		return cmd_fail(j->a, "invalid --host %s: ACLs match IP addresses, not host names", from);
	if (q->claimed.len < 0)
		return cmd_fail(j->a, "invalid --with-group: give at most %d names, none of them empty", ACCESS_CLAIMED_MAX);
	return 0;
}

/* The ACLs of one resource; false: no memory, or one that this release does not know. */
static struct access_book *
book_of(const struct access_acl *a, uint32_t count)
{
	struct access_book *b = access_book_new(RK_STR_NULL, true);

	for (uint32_t i = 0; b != NULL && i < count; i++) {
		struct access_acl one = a[i];
		rk_put32(one.id.id, i + 1); /* the cluster does not tell theirs */
		if (one.kind >= ACCESS_KINDS
		    || (one.pattern != ACCESS_LITERAL && one.pattern != ACCESS_PREFIXED))
			continue;
		if (access_book_add(b, &one) != RK_OK) {
			access_book_free(b);
			return NULL;
		}
	}
	if (b != NULL)
		access_book_ready(b);
	return b;
}

static void
print_reason(const struct question *q, const struct access_verdict *v)
{
	struct cmd_acls_job *j = q->j;

	if (v->cause == ACCESS_BY_ACL) {
		struct cmd_thing t = {(int8_t)v->by->kind, (int8_t)v->by->pattern, v->by->name};
		printf("This ACL %s it: %s on %s\n", v->allowed ? "allows" : "denies",
		    cmd_acls_entry(j, v->by), cmd_acls_thing(j, &t));
		return;
	}
	if (v->cause == ACCESS_EVERYONE)
		puts("The resource has no ACLs. That allows access only with allow.everyone.if.no.acl.found=true.");
	else
		puts("No ACL allows it.");
	printf("To allow it: rookery acls --add --allow-principal %s --operation %s --%s%s%s %s\n",
	    rk_shell_word(&j->c.arena, rk_str_of(q->who)), access_op_name((int)q->op), access_kind_name(q->on->kind),
	    q->on->kind == ACCESS_CLUSTER ? "" : " ",
	    q->on->kind == ACCESS_CLUSTER ? "" : rk_shell_word(&j->c.arena, q->on->name), cmd_bootstrap_options(j->a));
}

/* Without a host only those ACLs count that are for all; others may change the answer for some. */
static void
print_hosts(const struct question *q, const struct access_book *b, const struct access_who *who,
    const struct access_acl *a, uint32_t count)
{
	uint32_t some = 0;

	for (uint32_t i = 0; i < count && q->from == NULL; i++)
		some +=
		    !rk_str_is(a[i].host, "*")
		    && access_applies_to(b, who, a[i].principal);
	if (some > 0)
		printf("ACLs that apply only to specific hosts: %u. Use --host ADDRESS to check a host.\n",
		    some);
}

static bool
names_a_group(const struct access_acl *a, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (access_is_group(a[i].principal))
			return true;
	return false;
}

int
cmd_acls_explain(struct cmd_acls_job *j)
{
	struct question q;
	uint32_t count;
	int rc = ask_for(j, &q);

	if (rc != 0)
		return rc;
	struct access_acl *found = cmd_acls_find(j, q.on, &count);
	if (j->failed)
		return 1;
	struct access_book *b = book_of(found, count);
	struct access_who *who =
	    access_who_with_groups(rk_str_of(q.who), rk_str_of(q.from == NULL ? "" : q.from), q.claimed);
	if (b == NULL || who == NULL)
		rk_die(__FILE__, __LINE__, "there is memory for the ACLs of one resource");
	bool groups = names_a_group(found, count);
	if (groups && !cmd_acls_load_groups(j, b)) {
		access_who_drop(who);
		access_book_free(b);
		return cmd_fail(j->a, "the resource has Group: ACLs, and reading the groups needs DescribeConfigs on the "
		    "cluster: %s", j->c.why);
	}
	struct access_verdict v =
	    access_judge(b, who, q.op, (enum access_kind)q.on->kind, q.on->name);
	bool may = v.allowed && v.cause == ACCESS_BY_ACL;
	if (cmd_out_json()) {
		cmd_out_bool("allowed", may);
		cmd_acls_json(j, "acl", v.cause == ACCESS_BY_ACL ? v.by : NULL);
		cmd_out_keep();
	} else {
		printf("%s %s %s the %s %.*s%s%s.\n", q.who, may ? "may" : "may not",
		    access_op_name((int)q.op), access_kind_name(q.on->kind), q.on->name.len, q.on->name.at,
		    q.from == NULL ? "" : " from ", q.from == NULL ? "" : q.from);
		print_reason(&q, &v);
		print_hosts(&q, b, who, found, count);
		if (!may)
			puts("Principals in super.users are allowed regardless of ACLs.");
	}
	if (groups)
		cmd_acls_print_groups(b, who);
	access_who_drop(who);
	access_book_free(b);
	return may ? 0 : 1;
}
