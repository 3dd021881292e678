/* security_user.c - rookery security add-user: a password, ACLs and client settings in one go.
 *
 * Again with the same name it adds what is new: the password stays unless another is given. */
#include <termios.h>
#include "protocol/gen/alter_user_scram_credentials.h"
#include "protocol/gen/create_acls.h"
#include "protocol/gen/delete_acls.h"
#include "protocol/gen/describe_cluster.h"
#include "protocol/gen/describe_delegation_token.h"
#include "protocol/gen/describe_user_scram_credentials.h"
#include "protocol/gen/expire_delegation_token.h"
#include "src/access/acl.h"
#include "src/access/authn/sasl.h"
#include "src/cmd/client/request/access.h"
#include "src/cmd/security/security.h"
#include "src/host/host.h"
#include "src/host/tls/keystore.h"
#include "src/meta/meta.h"
#include "src/meta/revoke.h"

enum { RIGHTS_MAX = 1000, NAME_MAX_LEN = 255, PASSWORD_MAX = 256, MECHANISMS = 2, ANY = 1, TRIES = 50 };

struct job {
	const struct cmd_args *a;
	const char *name, *servers;
	struct rk_str principal;
	struct cmd_props props; /* the administrator's */
	struct cmd_client c;
	struct kp_create_acls_req_creations right[RIGHTS_MAX];
	int32_t rights;
	const char *told; /* of these rights, for people */
	char password[PASSWORD_MAX]; /* "": not known */
	char folder[PATH_MAX];       /* of its settings */
	const char *mechanism;
	int8_t mechanism_id;
};

static int
wrong(const struct job *j)
{
	if (j->c.err == RK_CLUSTER_AUTHORIZATION_FAILED)
		return cmd_fail(j->a, "the user in --command-config is not authorized to manage users "
		    "(CLUSTER_AUTHORIZATION_FAILED): use an administrator with Describe and Alter on the cluster");
	if (j->c.err == RK_SECURITY_DISABLED)
		return cmd_fail(j->a, "this cluster has no authorizer (authorizer.class.name), so every user has full "
		    "access: omit --produce, --consume, --group and --transactional-id");
	return cmd_fail(j->a, "%s", j->c.why);
}

static bool
is_line(const char *text, size_t most)
{
	for (const char *p = text; *p != '\0'; p++)
		if ((unsigned char)*p < 0x20 || *p == 0x7f)
			return false;
	return text[0] != '\0' && strlen(text) <= most;
}

static bool
is_name(const struct job *j)
{
	if (strncmp(j->name, "User:", 5) == 0)
		return cmd_fail(j->a, "add-user %s: omit the User: prefix and specify %s", j->name, j->name + 5) == 0;
	if (strcmp(j->name, "*") == 0 || strcmp(j->name, "ANONYMOUS") == 0)
		return cmd_fail(j->a, "add-user %s: ACLs for this name apply to %s. Choose another name, or use rookery acls",
			   j->name, j->name[0] == '*' ? "every user" : "every client that does not authenticate") == 0;
	if (strcmp(j->name, "nodes") == 0 && !cmd_given(j->a, "super-user"))
		return cmd_fail(j->a, "add-user nodes: in a cluster created by init, this is the principal of the "
		    "nodes, a super user. Choose another name, or confirm it with --super-user") == 0;
	return is_line(j->name, NAME_MAX_LEN)
	       || cmd_fail(j->a, "a user name must have 1 to %d bytes and no control characters", NAME_MAX_LEN) == 0;
}

/* --- what it may do */

static const struct {
	const char *option;
	int8_t kind;
	uint8_t op[4];
	const char *says;
} grants[] = {
    {"produce", ACCESS_TOPIC, {ACCESS_WRITE, ACCESS_DESCRIBE, ACCESS_CREATE}, "write to topic"},
    {"consume", ACCESS_TOPIC, {ACCESS_READ, ACCESS_DESCRIBE}, "read from topic"},
    {"group", ACCESS_GROUP, {ACCESS_READ}, "use consumer group"},
    {"transactional-id", ACCESS_TRANSACTIONAL_ID, {ACCESS_WRITE, ACCESS_DESCRIBE}, "write as transactional id"},
};

/* Whether a topic can be called so. */
static bool
fits_topic(struct job *j, const char *pattern)
{
	struct rk_str some = rk_arena_str(&j->c.arena, rk_str_of(pattern)), why;
	char *star = strchr(some.at, '*');

	if (star != NULL)
		*star = 'x';
	return meta_topic_name_check(some, &j->c.arena, &why);
}

/* "orders-*" is all that begin so, "*" is all, everything else a name. literal: a star has no meaning. */
static bool
grant(struct job *j, size_t g, const char *pattern, bool literal)
{
	size_t len = strlen(pattern);
	const char *star = literal ? NULL : strchr(pattern, '*');
	bool prefix = star != NULL && len > 1;

	if (star != NULL && star != pattern + len - 1) {
		cmd_fail(j->a,
		    "--%s %s: * is allowed only at the end, where it marks a prefix", grants[g].option, pattern);
		return false;
	}
	if (grants[g].kind == ACCESS_TOPIC && !cmd_given(j->a, "delete") && !fits_topic(j, pattern)) {
		cmd_fail(j->a,
		    "--%s %s: invalid topic name: use only letters, digits, '.', '_' and '-'", grants[g].option,
		    pattern);
		return false;
	}
	if (j->rights + 4 > RIGHTS_MAX) {
		cmd_fail(j->a, "cannot change more than %d ACLs in one command", RIGHTS_MAX);
		return false;
	}
	struct rk_str name = rk_arena_str(&j->c.arena, (struct rk_str){pattern, (int32_t)(prefix ? len - 1 : len)});
	for (const uint8_t *op = grants[g].op; *op != 0; op++)
		j->right[j->rights++] = (struct kp_create_acls_req_creations){grants[g].kind, name,
		    prefix ? ACCESS_PREFIXED : ACCESS_LITERAL, j->principal, rk_lit("*"), (int8_t)*op, ACCESS_ALLOW};
	j->told = rk_arena_print(&j->c.arena, "%s%s may %s%s %s\n", j->told, j->name, grants[g].says,
	    prefix ? "s that begin with" : star != NULL ? "s:" : "", star != NULL && !prefix ? "all" : name.at).at;
	return true;
}

static bool
read_rights(struct job *j)
{
	char **piece;
	const char *list;

	for (size_t g = 0; g < rk_countof(grants); g++)
		for (uint32_t i = 0; (list = cmd_nth(j->a, grants[g].option, i)) != NULL; i++)
			for (uint32_t k = 0, n = cmd_split(&j->c.arena, list, ',', &piece); k < n; k++)
				if (piece[k][0] != '\0' && !grant(j, g, piece[k], false))
					return false;
	if (!cmd_given(j->a, "consume") || cmd_given(j->a, "group") || cmd_given(j->a, "delete"))
		return true; /* who reads less may still read something in these groups */
	return grant(j, 2, j->name, true); /* any prefix could cover the groups of another user */
}

static int
add_rights(struct job *j)
{
	struct kp_create_acls_req q = {.creations = {j->right, j->rights}};
	struct kp_create_acls_res r;

	if (j->rights == 0)
		return 0;
	if (!cmd_client_call(&j->c, CMD_DECIDER, KP_CREATE_ACLS, &q, &r))
		return wrong(j);
	for (int32_t i = 0; i < r.results.len; i++)
		if (!cmd_client_good(&j->c, r.results.at[i].error_code, r.results.at[i].error_message))
			return wrong(j);
	fputs(j->told, stdout);
	return 0;
}

/* The ones that are named; all of its ALLOW ACLs when none is. Removing a DENY would grant access. */
static int
take_rights(struct job *j)
{
	int32_t n = (int32_t)rk_max(j->rights, 1), taken = 0;
	struct kp_delete_acls_req q = {.filters = {rk_arena_get(&j->c.arena, (size_t)n, sizeof *q.filters.at), n}};
	struct kp_delete_acls_res r;

	rk_assert(q.filters.at != NULL);
	q.filters.at[0] =
	    (struct kp_delete_acls_req_filters){ANY, RK_STR_NULL, ANY, j->principal, RK_STR_NULL, ANY, ACCESS_ALLOW};
	for (int32_t i = 0; i < j->rights; i++) {
		const struct kp_create_acls_req_creations *c = &j->right[i];
		q.filters.at[i] = (struct kp_delete_acls_req_filters){c->resource_type, c->resource_name,
		    c->resource_pattern_type, c->principal, c->host, c->operation, c->permission_type};
	}
	if (!cmd_client_call(&j->c, CMD_DECIDER, KP_DELETE_ACLS, &q, &r))
		return wrong(j);
	for (int32_t i = 0; i < r.filter_results.len; i++) {
		if (j->rights == 0 && r.filter_results.at[i].error_code == rk_err_wire(RK_SECURITY_DISABLED))
			return 0; /* nobody has any here */
		if (!cmd_client_good(&j->c, r.filter_results.at[i].error_code, r.filter_results.at[i].error_message))
			return wrong(j);
		taken += r.filter_results.at[i].matching_acls.len;
	}
	printf("%s: %d ACLs removed\n", j->name, taken);
	return 0;
}

/* --- its password */

static bool
said(struct job *j, const char *prompt, char *to)
{
	struct termios old, silent;
	bool person = isatty(0) == 1 && tcgetattr(0, &old) == 0;

	if (person) {
		fprintf(stderr, "%s", prompt);
		silent = old;
		silent.c_lflag &= ~(tcflag_t)ECHO;
		tcsetattr(0, TCSAFLUSH, &silent);
	}
	bool good = fgets(to, PASSWORD_MAX, stdin) != NULL;
	if (person) {
		tcsetattr(0, TCSAFLUSH, &old);
		fputc('\n', stderr);
	}
	return good || cmd_fail(j->a, "no password was given") == 0;
}

static bool
read_password(struct job *j)
{
	const char *path = cmd_text(j->a, "password-file");
	size_t len;

	if (strcmp(path, "-") == 0) {
		if (!said(j, "Password: ", j->password))
			return false;
	} else {
		char *text = host_read_all(path, &len);
		if (text == NULL)
			return cmd_fail(j->a, "%s: %s", path, strerror(errno)) == 0;
		rk_str_copy(j->password, sizeof j->password, (struct rk_str){text, (int32_t)rk_min((int64_t)len, PASSWORD_MAX)});
		rk_secret_wipe(text, len);
		rk_mem_put(text);
	}
	j->password[strcspn(j->password, "\r\n")] = '\0';
	if (is_line(j->password, PASSWORD_MAX - 2))
		return true;
	return cmd_fail(j->a, "the password must be one line of 1 to %d bytes, without control characters",
		   PASSWORD_MAX - 2) == 0;
}

/* Which passwords it has, a bit for each mechanism; -1: it has been said what went wrong. */
static int
has_passwords(struct job *j)
{
	struct kp_describe_user_scram_credentials_req_users user = {.name = rk_str_of(j->name)};
	struct kp_describe_user_scram_credentials_req q = {.users = {&user, 1}};
	struct kp_describe_user_scram_credentials_res r;
	int has = 0;

	if (!cmd_client_call(&j->c, CMD_DECIDER, KP_DESCRIBE_USER_SCRAM_CREDENTIALS, &q, &r)
	    || !cmd_client_good(&j->c, r.error_code, r.error_message)) {
		wrong(j);
		return -1;
	}
	for (int32_t i = 0; i < r.results.len; i++)
		for (int32_t k = 0; k < r.results.at[i].credential_infos.len; k++)
			has |= 1 << (r.results.at[i].credential_infos.at[k].mechanism & 7);
	return has;
}

/* For one mechanism: a request that names a user twice is refused. */
static int
change_password(struct job *j, const struct kp_alter_user_scram_credentials_req *q)
{
	struct kp_alter_user_scram_credentials_res r;

	rk_assert(q->deletions.len + q->upsertions.len == 1);
	if (!cmd_client_call(&j->c, CMD_DECIDER, KP_ALTER_USER_SCRAM_CREDENTIALS, q, &r)
	    || (r.results.len > 0 && !cmd_client_good(&j->c, r.results.at[0].error_code, r.results.at[0].error_message)))
		return wrong(j);
	return 0;
}

static int
set_password(struct job *j, int8_t mechanism)
{
	struct kp_alter_user_scram_credentials_req_upsertions u;
	struct kp_alter_user_scram_credentials_req q = {.upsertions = {&u, 1}};

	if (!cmd_scram_credential(&j->c, j->name, mechanism, ACCESS_ITERATIONS_MIN, j->password, &u))
		return wrong(j);
	return change_password(j, &q);
}

/* --- its delegation tokens
 *
 * A rookery controller revokes them all (src/meta/revoke.h). With Apache Kafka or an earlier release the tokens are
 * listed and expired one by one, which works only for those that name the administrator as a renewer. */

/* False: the client's err and why have the reason. */
static bool
expire(struct cmd_client *c, struct rk_str hmac, int64_t *result)
{
	struct kp_expire_delegation_token_req q = { .hmac = hmac, .expiry_time_period_ms = -1 };
	struct kp_expire_delegation_token_res r;

	if (!cmd_client_call(c, CMD_DECIDER, KP_EXPIRE_DELEGATION_TOKEN, &q, &r))
		return false;
	*result = r.expiry_timestamp_ms;
	return cmd_client_good(c, r.error_code, RK_STR_NULL);
}

static int
expire_each(const struct cmd_args *a, struct cmd_client *c, const char *name, int64_t *count)
{
	struct kp_describe_delegation_token_req_owners owner = { rk_lit("User"), rk_str_of(name) };
	struct kp_describe_delegation_token_req q = { .owners = { &owner, 1 } };
	struct kp_describe_delegation_token_res r;
	int64_t ends_ms;
	int rc = 0;

	if (!cmd_client_call(c, CMD_ANY, KP_DESCRIBE_DELEGATION_TOKEN, &q, &r)
	    || !cmd_client_good(c, r.error_code, RK_STR_NULL)) {
		if (c->err != RK_DELEGATION_TOKEN_AUTH_DISABLED)
			fprintf(stderr, "Warning: the delegation tokens of %s cannot be listed, so any that exist still work: %s\n",
			    name, c->why);
		return 0;
	}
	for (int32_t i = 0; i < r.tokens.len; i++) {
		const struct kp_describe_delegation_token_res_tokens *t = &r.tokens.at[i];
		if (!rk_str_is(t->principal_name, name) && !rk_str_is(t->token_requester_principal_name, name))
			continue; /* the user is only a renewer */
		if (expire(c, t->hmac, &ends_ms))
			++*count;
		else
			rc = cmd_fail(a, "the delegation token %.*s of %s still works: %s On this cluster only its owner or a renewer can "
			    "expire it; until then, deny the user with an ACL", t->token_id.len, t->token_id.at, name, c->why);
	}
	return rc;
}

int
cmd_security_revoke_tokens(const struct cmd_args *a, struct cmd_client *c, const char *name)
{
	struct rk_str request = rk_arena_print(&c->arena, META_REVOKE_PREFIX "User:%s", name);
	int64_t count = 0, removed;
	bool good;
	int rc = 0;

	while ((good = expire(c, request, &removed)) && removed > 0)
		count += removed;
	if (!good && (c->err == RK_DELEGATION_TOKEN_NOT_FOUND || c->err == RK_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED))
		rc = expire_each(a, c, name, &count);
	else if (!good && c->err != RK_DELEGATION_TOKEN_AUTH_DISABLED && c->err != RK_UNSUPPORTED_VERSION)
		rc = cmd_fail(a, "the delegation tokens of %s may still work; run the command again: %s", name, c->why);
	if (count > 0)
		printf("%s: %" PRId64 " delegation tokens have expired\n", name, count);
	return rc;
}

/* --- and how it gets there */

/* Whom the administrator trusts, the new user shall trust. The caller frees it; NULL: the system's authorities. */
static char *
trusted(struct job *j)
{
	const char *text = cmd_props_get(&j->c.props, "ssl.truststore.certificates");
	const char *path = cmd_props_get(&j->c.props, "ssl.truststore.location");
	struct host_keystore s;
	char why[300], copy[40];
	size_t len;

	if (j->c.tls == NULL || (text == NULL && path == NULL))
		return NULL;
	if (text != NULL ? !host_truststore_text(&s, text, why, sizeof why)
			 : !host_truststore_read(&s, path, cmd_props_get(&j->c.props, "ssl.truststore.password"), why, sizeof why))
		return NULL;
	char *bytes = host_keystore_file(&s, false, copy) ? host_read_all(copy, &len) : NULL;
	char *pem = bytes == NULL ? NULL : rk_mem_str(bytes, len);
	rk_mem_put(bytes);
	host_keystore_free(&s);
	return pem;
}

/* Clients cannot read super.users. But this command never grants ClusterAction, so a user who has it is privileged. */
static void
warn_if_privileged(const struct job *j, struct cmd_client *user)
{
	struct kp_describe_cluster_req q;
	struct kp_describe_cluster_res r;

	kp_defaults(&kp_describe_cluster_req_d, &q);
	q.include_cluster_authorized_operations = true;
	if (!cmd_given(j->a, "super-user") && cmd_client_call(user, CMD_ANY, KP_DESCRIBE_CLUSTER, &q, &r) && r.error_code == 0
	    && (r.cluster_authorized_operations & 1 << ACCESS_CLUSTER_ACTION) != 0)
		fprintf(stderr, "Warning: %s has the rights of a node on this cluster: the name is in super.users, or ACLs do not "
		    "protect the cluster. If that is not intended, remove the user with --delete.\n", j->name);
}

/* Every node hears of a new password a moment later. */
static bool
lets_in(struct job *j)
{
	char path[PATH_MAX + 30];
	struct cmd_client c;
	bool in = false;

	snprintf(path, sizeof path, "%s/client.properties", j->folder);
	for (int i = 0; i < TRIES && !in; i++) {
		in = cmd_client_open(&c, j->servers, path, false);
		bool wait = !in && c.err == RK_SASL_AUTHENTICATION_FAILED;
		if (!in && (!wait || i == TRIES - 1))
			cmd_fail(j->a, "the user %s was created, but connecting with its client configs failed: %s",
			    j->name, c.why);
		if (in)
			warn_if_privileged(j, &c);
		cmd_client_close(&c);
		if (!in && !wait)
			return false;
		if (!in)
			nanosleep(&(struct timespec){.tv_nsec = 100000000}, NULL);
	}
	return in;
}

/* Where its settings go. False: some are there, which are not written over. */
static bool
has_room(struct job *j)
{
	const char *to = cmd_text(j->a, "to");
	char path[PATH_MAX + 30];

	snprintf(j->folder, sizeof j->folder, "%s", to == NULL ? j->name : to);
	for (char *p = j->folder; to == NULL && *p != '\0'; p++)
		*p = *p == '/' ? '_' : *p;
	if (!cmd_security_settings_in(j->folder, path, sizeof path))
		return true;
	return cmd_fail(j->a, "%s already exists and will not be overwritten: remove the old client configs, or choose "
	    "another directory with --to", path) == 0;
}

static int
hand_out(struct job *j)
{
	char why[600];
	const char *protocol = cmd_props_get(&j->c.props, "security.protocol");
	struct cmd_settings s = {.servers = j->servers, .protocol = j->c.tls == NULL ? "SASL_PLAINTEXT" : "SASL_SSL",
	    .mechanism = j->mechanism, .user = j->name, .password = j->password,
	    .group = cmd_given(j->a, "consume") && !cmd_given(j->a, "group") ? j->name : NULL};

	char *pem = trusted(j);
	s.trusted = pem;
	enum cmd_written w = cmd_security_settings(j->folder, &s, why, sizeof why);
	rk_mem_put(pem);
	if (w != CMD_WRITTEN)
		return cmd_fail(j->a, "%s", w == CMD_THERE ? "the directory already contains client configs" : why);
	printf("Wrote client configs to %s: client.properties (Java, rookery), librdkafka.conf (kcat -F), "
	    "kafka_settings.py\n",
	    j->folder);
	if (!j->c.logs_in) {
		printf("The configs are for a %s listener, but this listener uses %s: change bootstrap.servers in "
		    "them.\n", s.protocol,
		    protocol == NULL ? "PLAINTEXT" : protocol);
		return 0;
	}
	return lets_in(j) ? 0 : 1;
}

static int
add(struct job *j)
{
	int has = has_passwords(j), rc;
	bool given = cmd_given(j->a, "password-file"), keeps = has > 0 && !given && !cmd_given(j->a, "new-password");

	if (has < 0 || (!keeps && !has_room(j)) || (given && !read_password(j)) || !read_rights(j))
		return 1;
	if (!keeps && !given)
		cmd_security_password(j->password);
	rc = add_rights(j);
	for (int8_t m = 1; m <= MECHANISMS && !keeps && rc == 0; m++) /* an old one would still let in by the other */
		if (m == j->mechanism_id || (has & 1 << m) != 0)
			rc = set_password(j, m);
	if (rc == 0 && keeps)
		printf("%s keeps its password; use --new-password to replace it and write new client configs\n",
		    j->name);
	return rc != 0 || keeps ? rc : hand_out(j);
}

/* Deleting the password would close this command's own connection, and leave the rest undone. */
static bool
is_self(struct job *j)
{
	bool scram;

	return rk_str_is(cmd_client_user(&j->c, &scram), j->name) && scram;
}

/* With patterns only those rights go; without, the user does. Tokens go last, when the user can create no more. */
static int
delete(struct job *j)
{
	if (!read_rights(j))
		return 1;
	if (j->rights > 0)
		return take_rights(j);
	for (size_t g = 0; g < rk_countof(grants); g++)
		if (cmd_given(j->a, grants[g].option))
			return cmd_fail(j->a, "--%s is empty. To delete the whole user, leave it out", grants[g].option);
	if (is_self(j))
		return cmd_fail(j->a, "--command-config authenticates as %s; delete this user as another administrator", j->name);
	int has = has_passwords(j);
	if (has < 0)
		return 1;
	for (int8_t m = 1; m <= MECHANISMS; m++) {
		struct kp_alter_user_scram_credentials_req_deletions gone = {rk_str_of(j->name), m};
		if ((has & 1 << m) != 0
		    && change_password(j, &(struct kp_alter_user_scram_credentials_req){.deletions = {&gone, 1}}) != 0)
			return 1;
	}
	printf("%s %s\n", j->name, has > 0 ? "can no longer authenticate" : "had no password");
	int rc = take_rights(j);
	return cmd_security_revoke_tokens(j->a, &j->c, j->name) != 0 ? 1 : rc;
}

int
cmd_security_user(const struct cmd_args *a, const char *name)
{
	struct job *j = rk_new(struct job);
	int rc = 1;

	*j = (struct job){.a = a, .name = name, .servers = cmd_text(a, "bootstrap-server"), .told = ""};
	if ((cmd_given(a, "delete") || is_name(j)) && cmd_props_from(a, &j->props, cmd_text(a, "command-config"))) {
		const char *by = cmd_props_get(&j->props, "sasl.mechanism");
		j->mechanism_id = by != NULL && strcmp(by, "SCRAM-SHA-256") == 0 ? 1 : 2;
		j->mechanism = j->mechanism_id == 1 ? "SCRAM-SHA-256" : "SCRAM-SHA-512";
		j->servers = j->servers != NULL ? j->servers : cmd_props_get(&j->props, "bootstrap.servers");
		if (j->servers == NULL)
			cmd_fail(a, "no broker address: specify --bootstrap-server, or set bootstrap.servers in the "
			    "--command-config file");
		else if (!cmd_client_open_as(&j->c, j->servers, &j->props, false))
			wrong(j);
		else {
			j->principal = rk_arena_print(&j->c.arena, "User:%s", name);
			rc = cmd_given(a, "delete") ? delete(j) : add(j);
		}
		if (j->servers != NULL)
			cmd_client_close(&j->c);
	}
	cmd_props_free(&j->props);
	rk_secret_wipe(j->password, sizeof j->password);
	rk_mem_put(j);
	return rc;
}
