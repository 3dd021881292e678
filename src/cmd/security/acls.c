/* acls.c - rookery acls: ACLs are listed, added and removed, in the words of kafka-acls. */
#include "src/cmd/security/acls.h"
#include "src/cmd/security/security.h"
#include "src/cmd/json_out.h"
#include "base/set.h"
#include "protocol/gen/create_acls.h"
#include "protocol/gen/delete_acls.h"
#include "src/cmd/client/request/access.h"

#define RESOURCE                                                                                   \
	"You must provide at least one resource: --topic <topic> or --cluster or --group <group> " \
	"or "                                                                                      \
	"--delegation-token <Delegation Token ID>"

static const struct cmd_opt opts[] = {
    {"add", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL, "Add ACLs."},
    {"allow-host", CMD_TEXT, CMD_REPEAT, 0, 0, "allow-host", NULL,
	"The client address to which --allow-principal applies: an IP address or, from metadata.version 4.4-IV1 on, a "
	"range such as 10.0.0.0/8. Default: all hosts."},
    {"allow-principal", CMD_TEXT, CMD_REPEAT, 0, 0, "allow-principal", NULL,
	"The principal to allow, as User:NAME or Group:NAME. User:* matches all users."},
    {"bootstrap-controller", CMD_TEXT, 0, 0, 0, "controller to connect to", NULL,
	"Controllers to connect to: host:port,..."},
    {"bootstrap-server", CMD_TEXT, 0, 0, 0, "server to connect to", NULL,
	"Brokers to connect to: host:port,..."},
    {"cluster", CMD_FLAG, 0, 0, 0, NULL, NULL, "Select the cluster resource."},
    {"command-config", CMD_MAYBE, 0, 0, 0, "command-config", NULL,
	"Properties file with client configs, such as TLS and SASL settings."},
    {"consumer", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Select the ACLs that a consumer needs: Read and Describe on --topic, Read on --group."},
    {"delegation-token", CMD_TEXT, CMD_REPEAT, 0, 0, "delegation-token", NULL,
	"Select a delegation token by its ID; * matches all tokens."},
    {"deny-host", CMD_TEXT, CMD_REPEAT, 0, 0, "deny-host", NULL,
	"The client address to which --deny-principal applies. Default: all hosts."},
    {"deny-principal", CMD_TEXT, CMD_REPEAT, 0, 0, "deny-principal", NULL,
	"The principal to deny, as User:NAME or Group:NAME. A DENY ACL overrides any ALLOW ACL."},
    {"explain", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Show whether --principal is authorized for --operation on one resource, and which ACL decides it or is "
	"missing. Exits with 0 if authorized, otherwise with 1."},
    {"force", CMD_FLAG, 0, 0, 0, NULL, NULL, "Remove ACLs without asking for confirmation."},
    {"group", CMD_TEXT, CMD_REPEAT, 0, 0, "group", NULL, "Select a group; * matches all groups."},
    {"host", CMD_TEXT, 0, 0, 0, "address", NULL,
	"With --explain: the client's IP address. Default: any host."},
    {"idempotent", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --producer: also select IdempotentWrite on the cluster. Idempotent producers older than 3.0 need it if "
	"they have no transactional ID."},
    CMD_JSON_OPTION_WITH("--list or --explain"),
    {"list", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"List the ACLs of the selected resources, or all ACLs."},
    {"operation", CMD_TEXT, CMD_REPEAT, 0, 0, NULL, "All",
	"The operation to allow or deny: Read, Write, Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs, "
	"AlterConfigs, IdempotentWrite, CreateTokens, DescribeTokens, TwoPhaseCommit or All."},
    {"principal", CMD_MAYBE, CMD_REPEAT, 0, 0, "principal", NULL,
	"With --list: show only the ACLs of this principal. With --explain: the principal to check."},
    {"producer", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Select the ACLs that a producer needs: Write, Describe and Create on --topic, Write and Describe on "
	"--transactional-id."},
    {"remove", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL,
	"Remove ACLs, specified as for --add. Without a principal, remove all ACLs of the selected resources."},
    {"resource-pattern-type", CMD_TEXT, 0, 0, 0, "ANY|MATCH|LITERAL|PREFIXED", "LITERAL",
	"How resource names match. literal: the exact name. prefixed: all names with this prefix. --list and --remove "
	"also accept any (literal or prefixed) and match (every ACL that applies to the name, including wildcards and "
	"prefixes)."},
    {"topic", CMD_TEXT, CMD_REPEAT, 0, 0, "topic", NULL, "Select a topic; * matches all topics."},
    {"transactional-id", CMD_TEXT, CMD_REPEAT, 0, 0, "transactional-id", NULL,
	"Select a transactional ID; * matches all IDs."},
    {"user-principal", CMD_TEXT, CMD_REPEAT, 0, 0, "user-principal", NULL,
	"Select a user resource, which controls who can create and describe that user's delegation tokens."},
    {"with-group", CMD_TEXT, CMD_REPEAT, 0, 0, "name", NULL, "With --explain: a group in the principal's OAuth token."},
};

/* --- words */

/* "DescribeConfigs" and "transactional-id" as Java has them: DESCRIBE_CONFIGS, TRANSACTIONAL_ID. */
static const char *
shout(struct cmd_acls_job *j, const char *name)
{
	char *to = rk_arena_raw(&j->c.arena, strlen(name) * 2 + 1), *p = to;

	for (const char *c = name; to != NULL && *c != 0; c++) {
		if (c > name && *c >= 'A' && *c <= 'Z')
			*p++ = '_';
		*p++ = (char)(*c == '-' ? '_' : *c >= 'a' && *c <= 'z' ? *c - 32 : *c);
	}
	if (to == NULL)
		return "";
	*p = 0;
	return to;
}

const char *
cmd_acls_kind(struct cmd_acls_job *j, int8_t kind)
{
	return kind == ACCESS_USER ? "USER" : kind == 1 ? "ANY" : shout(j, access_kind_name(kind));
}

const char *
cmd_acls_op(struct cmd_acls_job *j, int op)
{
	return shout(j, access_op_name(op));
}

const char *const cmd_acls_patterns[5] = {"UNKNOWN", "ANY", "MATCH", "LITERAL", "PREFIXED"};

const char *
cmd_acls_thing(struct cmd_acls_job *j, const struct cmd_thing *t)
{
	return rk_arena_print(&j->c.arena,
	    "ResourcePattern(resourceType=%s, name=%.*s, patternType=%s)",
	    cmd_acls_kind(j, t->kind), t->name.len, t->name.at,
	    cmd_acls_patterns[t->pattern > 0 && t->pattern < 5 ? t->pattern : 0])
	    .at;
}

const char *
cmd_acls_entry(struct cmd_acls_job *j, const struct access_acl *a)
{
	return rk_arena_print(&j->c.arena,
	    "(principal=%.*s, host=%.*s, operation=%s, permissionType=%s)", a->principal.len,
	    a->principal.at, a->host.len, a->host.at, cmd_acls_op(j, a->op),
	    a->permission == ACCESS_DENY ? "DENY" : "ALLOW")
	    .at;
}

void
cmd_acls_json(struct cmd_acls_job *j, const char *name, const struct access_acl *a)
{
	if (a == NULL) {
		cmd_out_text(name, NULL);
		return;
	}
	cmd_out_object(name);
	cmd_out_text("resource_type", cmd_acls_kind(j, (int8_t)a->kind));
	cmd_out_str("resource_name", a->name);
	cmd_out_text("pattern_type", cmd_acls_patterns[a->pattern < rk_countof(cmd_acls_patterns) ? a->pattern : 0]);
	cmd_out_str("principal", a->principal);
	cmd_out_str("host", a->host);
	cmd_out_text("operation", cmd_acls_op(j, a->op));
	cmd_out_text("permission_type", a->permission == ACCESS_DENY ? "DENY" : "ALLOW");
	cmd_out_end();
}

/* What Kafka's command says when something goes wrong on the way. */
int
cmd_acls_wrong(struct cmd_acls_job *j, const char *why)
{
	printf("Error while executing ACL command: %s\n", why);
	j->failed = true;
	return 1;
}

static int
wrong_answer(struct cmd_acls_job *j)
{
	char name[100];

	return cmd_acls_wrong(j, rk_arena_print(&j->c.arena, "%s: %s",
				     cmd_java_error(j->c.err, name, sizeof name), j->c.why)
				     .at);
}

/* --- asking */

struct access_acl *
cmd_acls_find(struct cmd_acls_job *j, const struct cmd_thing *t, uint32_t *count)
{
	struct access_acl *all;

	if (!cmd_describe_acls(&j->c, t->kind, t->name, t->pattern, &all, count))
		wrong_answer(j);
	return all;
}

/* --- the actions */

static void
print_entries(struct cmd_acls_job *j, const struct access_acl *a, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		printf("\t%s\n", cmd_acls_entry(j, &a[i]));
}

/* Of the ACLs of a resource those that the cluster has not yet; the others are named. */
static bool
only_new(struct cmd_acls_job *j, struct cmd_acls_wish *w)
{
	uint32_t count, kept = 0;
	const struct access_acl *had = cmd_acls_find(j, &w->thing, &count);

	for (uint32_t i = 0; i < w->count && !j->failed; i++) {
		if (!cmd_acls_among(had, count, &w->acl[i]))
			w->acl[kept++] = w->acl[i];
		else
			printf("Acl (pattern=%s, entry=%s) already exists.\n",
			    cmd_acls_thing(j, &w->thing), cmd_acls_entry(j, &w->acl[i]));
	}
	w->count = kept;
	return !j->failed;
}

static int
create(struct cmd_acls_job *j, const struct cmd_acls_wish *w)
{
	struct kp_create_acls_req q = {
	    .creations = {
		rk_arena_get(&j->c.arena, w->count, sizeof *q.creations.at), (int32_t)w->count}};
	struct kp_create_acls_res r;

	for (uint32_t i = 0; i < w->count; i++)
		q.creations.at[i] = (struct kp_create_acls_req_creations){w->thing.kind,
		    w->thing.name, w->thing.pattern, w->acl[i].principal, w->acl[i].host,
		    (int8_t)w->acl[i].op, (int8_t)w->acl[i].permission};
	if (!cmd_client_call(&j->c, CMD_DECIDER, KP_CREATE_ACLS, &q, &r))
		return wrong_answer(j);
	for (int32_t i = 0; i < r.results.len; i++)
		if (!cmd_client_good(
			&j->c, r.results.at[i].error_code, r.results.at[i].error_message))
			return wrong_answer(j);
	return 0;
}

static int
add(struct cmd_acls_job *j)
{
	struct cmd_acls_wishes all = {0};
	int8_t pattern = cmd_acls_pattern(j);

	if (pattern == 0 || !cmd_acls_principals(j))
		return 1;
	if (pattern < ACCESS_LITERAL)
		return cmd_usage(j->a,
		    rk_arena_print(&j->c.arena,
			"A '--resource-pattern-type' value of '%s' is not valid when adding acls.",
			cmd_acls_patterns[pattern])
			.at);
	cmd_acls_things(j, pattern);
	if (j->things == 0)
		return cmd_usage(j->a, RESOURCE);
	int rc = cmd_acls_wishes(j, &all);
	for (uint32_t i = 0; i < all.count && rc == 0; i++)
		if (all.at[i].count == 0)
			return cmd_usage(j->a, "You must specify one of: --allow-principal, "
					       "--deny-principal when trying to add ACLs.");
	for (uint32_t i = 0; i < all.count && rc == 0; i++) {
		struct cmd_acls_wish *w = &all.at[i];
		if (!only_new(j, w))
			return 1;
		if (w->count == 0)
			continue;
		printf("Adding ACLs for resource `%s`: \n ", cmd_acls_thing(j, &w->thing));
		print_entries(j, w->acl, w->count);
		putchar('\n');
		rc = create(j, w);
	}
	struct rk_set seen = rk_set_make(&j->c.arena, 0);
	fflush(stdout);
	for (uint32_t i = 0; i < all.count && rc == 0; i++)
		for (const struct access_acl *a = all.at[i].acl; a < all.at[i].acl + all.at[i].count; a++)
			if (!rk_set_seen(&seen, a->principal, 0))
				cmd_security_warn_of_principal(&j->c, a->principal);
	return rc;
}

/* Asks before something goes; -1: nobody is there to answer. */
static int
confirm(struct cmd_acls_job *j, const struct cmd_acls_wish *w)
{
	char line[20];

	if (cmd_given(j->a, "force"))
		return 1;
	if (w->count == 0) {
		printf("Are you sure you want to delete all ACLs for resource filter `%s`? (y/n)\n",
		    cmd_acls_thing(j, &w->thing));
	} else {
		fputs("Are you sure you want to remove ACLs: \n ", stdout);
		print_entries(j, w->acl, w->count);
		printf(" from resource filter `%s`? (y/n)\n", cmd_acls_thing(j, &w->thing));
	}
	fflush(stdout);
	if (fgets(line, sizeof line, stdin) == NULL)
		return -1;
	return strcasecmp(line, "y\n") == 0 || strcasecmp(line, "y") == 0;
}

static int
drop(struct cmd_acls_job *j, const struct cmd_acls_wish *w)
{
	uint32_t n = w->count == 0 ? 1 : w->count;
	struct kp_delete_acls_req q = {
	    .filters = {rk_arena_get(&j->c.arena, n, sizeof *q.filters.at), (int32_t)n}};
	struct kp_delete_acls_res r;

	for (uint32_t i = 0; i < n; i++) {
		struct kp_delete_acls_req_filters *f = &q.filters.at[i];
		*f = (struct kp_delete_acls_req_filters){
		    w->thing.kind, w->thing.name, w->thing.pattern, RK_STR_NULL, RK_STR_NULL, 1, 1};
		if (w->count == 0)
			break;
		f->principal_filter = w->acl[i].principal;
		f->host_filter = w->acl[i].host;
		f->operation = (int8_t)w->acl[i].op;
		f->permission_type = (int8_t)w->acl[i].permission;
	}
	if (!cmd_client_call(&j->c, CMD_DECIDER, KP_DELETE_ACLS, &q, &r))
		return wrong_answer(j);
	for (int32_t i = 0; i < r.filter_results.len; i++) {
		const struct kp_delete_acls_res_filter_results *f = &r.filter_results.at[i];
		if (!cmd_client_good(&j->c, f->error_code, f->error_message))
			return wrong_answer(j);
		for (int32_t k = 0; k < f->matching_acls.len; k++)
			if (!cmd_client_good(&j->c, f->matching_acls.at[k].error_code, f->matching_acls.at[k].error_message))
				return wrong_answer(j);
	}
	return 0;
}

static int
removal(struct cmd_acls_job *j)
{
	struct cmd_acls_wishes all = {0};
	int8_t pattern = cmd_acls_pattern(j);

	if (pattern == 0 || !cmd_acls_principals(j))
		return 1;
	cmd_acls_things(j, pattern);
	if (j->things == 0)
		return cmd_usage(j->a, RESOURCE);
	int rc = cmd_acls_wishes(j, &all);
	for (uint32_t i = 0; i < all.count && rc == 0; i++) {
		int yes = confirm(j, &all.at[i]);
		if (yes < 0)
			return cmd_fail(j->a, "no confirmation was read from standard input, so no more ACLs are "
			    "removed: use --force in scripts");
		rc = yes ? drop(j, &all.at[i]) : 0;
	}
	return rc;
}

/* Those of one principal, or (NULL) all; they stand by resource. */
static void
print_all(struct cmd_acls_job *j, const struct access_acl *a, uint32_t count, const char *who)
{
	struct cmd_thing on = {0};

	for (uint32_t i = 0; i < count; i++) {
		struct cmd_thing t = {(int8_t)a[i].kind, (int8_t)a[i].pattern, a[i].name};
		if (who != NULL && !rk_str_is(a[i].principal, who))
			continue;
		if (cmd_out_json()) {
			cmd_acls_json(j, NULL, &a[i]);
			continue;
		}
		if (on.kind == 0 || !cmd_acls_same(&on, &t))
			printf("%sCurrent ACLs for resource `%s`:\n", on.kind == 0 ? "" : "\n",
			    cmd_acls_thing(j, &t));
		on = t;
		print_entries(j, &a[i], 1);
	}
	if (on.kind != 0)
		putchar('\n');
}

static int
list(struct cmd_acls_job *j)
{
	const struct cmd_thing everything = {1, 1, RK_STR_NULL};
	int8_t pattern = cmd_acls_pattern(j);
	const char *who = cmd_nth(j->a, "principal", 0);

	if (pattern == 0 || !cmd_acls_principals(j))
		return 1;
	cmd_acls_things(j, pattern);
	uint32_t n = j->things == 0 ? 1 : j->things,
		 *count = rk_arena_get(&j->c.arena, n, sizeof *count);
	struct access_acl **found = rk_arena_get(&j->c.arena, n, sizeof *found);
	for (uint32_t i = 0; i < n; i++) {
		found[i] = cmd_acls_find(j, j->things == 0 ? &everything : &j->thing[i], &count[i]);
		if (j->failed)
			return 1;
	}
	cmd_out_array("acls");
	for (uint32_t p = 0; p == 0 || who != NULL; who = cmd_nth(j->a, "principal", ++p)) {
		if (who != NULL && !cmd_out_json())
			printf("ACLs for principal `%s`\n", who);
		for (uint32_t i = 0; i < n; i++)
			print_all(j, found[i], count[i], who);
		if (who == NULL)
			break;
	}
	cmd_out_end();
	return 0;
}

/* --- the command line */

/* Without its principal, a restriction would be dropped, and the change would be wider than the user has asked for. */
static int
check_restrictions(const struct cmd_args *a)
{
	bool allow = cmd_given(a, "allow-principal"), deny = cmd_given(a, "deny-principal");

	if (cmd_given(a, "host") && !cmd_given(a, "explain"))
		return cmd_usage(a, "The --host option is only available if --explain is set. Use --allow-host or --deny-host");
	if (!cmd_given(a, "remove") && !allow && !deny)
		return 0;
	if ((cmd_given(a, "allow-host") && !allow) || (cmd_given(a, "deny-host") && !deny))
		return cmd_usage(a, "--allow-host needs --allow-principal, and --deny-host needs --deny-principal");
	if (!allow && !deny && (cmd_given(a, "operation") || cmd_given(a, "producer") || cmd_given(a, "consumer")))
		return cmd_usage(a, "Without --allow-principal or --deny-principal, --remove removes all ACLs of the resources. "
		    "Name the principal, or leave out --operation, --producer and --consumer");
	return 0;
}

static int
check(const struct cmd_args *a)
{
	bool server = cmd_given(a, "bootstrap-server"),
	     controller = cmd_given(a, "bootstrap-controller");
	bool topic = cmd_given(a, "topic"), producer = cmd_given(a, "producer"),
	     consumer = cmd_given(a, "consumer");
	int rc;

	if (server && controller)
		return cmd_usage(a,
		    "Only one of --bootstrap-server or --bootstrap-controller must be specified");
	if (!server && !controller)
		return cmd_usage(
		    a, "One of --bootstrap-server or --bootstrap-controller must be specified");
	if (cmd_given(a, "list") + cmd_given(a, "add") + cmd_given(a, "remove")
		+ cmd_given(a, "explain")
	    != 1)
		return cmd_usage(
		    a, "Command must include exactly one action: --list, --add, --remove. ");
	rc = cmd_exclude(a, "list", "producer", "consumer", "allow-host", "allow-principal",
	    "deny-host", "deny-principal", NULL);
	if (rc == 0)
		rc = cmd_exclude(a, "producer", "operation", "deny-principal", "deny-host", NULL);
	if (rc == 0)
		rc = cmd_exclude(a, "consumer", "operation", "deny-principal", "deny-host", NULL);
	if (rc != 0)
		return rc;
	if (cmd_given(a, "principal") && !cmd_given(a, "list") && !cmd_given(a, "explain"))
		return cmd_usage(a, "The --principal option is only available if --list is set");
	if (cmd_given(a, "with-group") && !cmd_given(a, "explain"))
		return cmd_usage(a, "The --with-group option is only available if --explain is set");
	if (producer && !topic)
		return cmd_usage(a, "With --producer you must specify a --topic");
	if (cmd_given(a, "idempotent") && !producer)
		return cmd_usage(
		    a, "The --idempotent option is only available if --producer is set");
	if (consumer
	    && (!topic || !cmd_given(a, "group")
		|| (!producer && (cmd_given(a, "cluster") || cmd_given(a, "transactional-id")))))
		return cmd_usage(a,
		    "With --consumer you must specify a --topic and a --group and no --cluster or "
		    "--transactional-id option should be specified.");
	return check_restrictions(a);
}

static int
run(struct cmd_args *a)
{
	struct cmd_acls_job j = {.a = a};
	int rc = check(a);

	if (rc != 0)
		return rc;
	if (!cmd_client_from(&j.c, a)) {
		rc = cmd_acls_wrong(&j, j.c.why);
	} else if (cmd_given(a, "explain")) {
		cmd_acls_things(&j, 2); /* whatever concerns it */
		rc = cmd_acls_explain(&j);
	} else {
		rc = cmd_given(a, "add")      ? add(&j)
		     : cmd_given(a, "remove") ? removal(&j)
					      : list(&j);
	}
	cmd_client_close(&j.c);
	return rc;
}

const struct cmd_spec cmd_acls_spec = {
    .name = "acls",
    .peer = "kafka-acls",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Adds, removes and lists ACLs, and explains authorization decisions.",
    .about =
	"An ACL allows or denies a principal an operation on a resource, from one host or from all hosts. An operation "
	"that no ACL allows is denied, except for principals in super.users. A DENY ACL overrides any ALLOW ACL. Read, "
	"Write, Delete and Alter imply Describe, and AlterConfigs implies DescribeConfigs.\n.PP\n"
	"rookery acls --add --allow-principal User:alice --consumer --topic orders --group billing adds the ACLs that "
	"a consumer needs. --explain --principal User:alice --operation Read --topic orders checks the result.\n.PP\n"
	"All nodes must have authorizer.class.name set to Kafka's StandardAuthorizer.",
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
