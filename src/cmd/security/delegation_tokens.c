/* delegation_tokens.c - rookery delegation-tokens: tokens are made, renewed, ended and listed, in the words of
 * kafka-delegation-tokens. */
#include "base/formats/base64.h"
#include "protocol/gen/create_delegation_token.h"
#include "protocol/gen/describe_delegation_token.h"
#include "protocol/gen/expire_delegation_token.h"
#include "protocol/gen/renew_delegation_token.h"
#include "src/cmd/client/client.h"
#include "src/cmd/json_out.h"

static const struct cmd_opt opts[] = {
    {"bootstrap-server", CMD_TEXT, CMD_REQUIRED, 0, 0, "server to connect to", NULL,
        "Brokers to connect to: host:port,..."},
    {"command-config", CMD_TEXT, CMD_REQUIRED, 0, 0, "command config property file", NULL,
	"Properties file with client configs. The client must authenticate."},
    {"create", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL, "Create a token. Requires --max-life-time-period."},
    {"describe", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"List the tokens that you own, can renew or are authorized to describe, with their HMACs."},
    {"expire", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL,
        "Expire a token, or change its expiry time. Requires --hmac and --expiry-time-period."},
    {"expiry-time-period", CMD_LONG, 0, 0, 0, NULL, NULL,
        "Milliseconds from now until the token expires; -1 expires it immediately."},
    {"hmac", CMD_TEXT, 0, 0, 0, NULL, NULL, "The token's HMAC (its secret), as printed by --create and --describe."},
    CMD_JSON_OPTION_WITH("--describe"),
    {"max-life-time-period", CMD_LONG, 0, 0, 0, NULL, NULL,
	"The token's maximum lifetime in milliseconds; it cannot be renewed beyond that. -1 uses the broker's "
	"delegation.token.max.lifetime.ms, which is also the upper limit."},
    {"owner-principal", CMD_TEXT, CMD_REPEAT, 0, 0, NULL, NULL,
	"The token's owner, as User:NAME. Default: the authenticated user. With --describe: list the tokens that these "
	"principals own, requested or can renew."},
    {"renew", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL, "Renew a token. Requires --hmac and --renew-time-period."},
    {"renew-time-period", CMD_LONG, 0, 0, 0, NULL, NULL,
	"Milliseconds from now until the renewed token expires. -1 uses the broker's delegation.token.expiry.time.ms, "
	"which is also the upper limit."},
    {"renewer-principal", CMD_TEXT, CMD_REPEAT, 0, 0, NULL, NULL,
	"Another principal that can renew and expire the token, as User:NAME."},
};

struct job {
	const struct cmd_args *a;
	struct cmd_client c;
};
/* Principals as all of the requests have them. */
struct person {
	struct rk_str type, name;
};
struct people {
	struct person *at;
	int32_t len;
	const char *text; /* "[User:a, User:b]" */
};

static int
failed(struct job *j)
{
	char name[100];

	return cmd_say("%s: %s", cmd_java_error(j->c.err, name, sizeof name), j->c.why);
}

static bool
good(struct job *j, int16_t code)
{
	return cmd_client_good(&j->c, code, RK_STR_NULL);
}

/* False: one is no principal, which was said. */
static bool
people(struct job *j, const char *option, struct people *to)
{
	const char *text;
	uint32_t n = 0;

	while (cmd_nth(j->a, option, n) != NULL)
		n++;
	*to = (struct people){rk_arena_get(&j->c.arena, n, sizeof *to->at), 0, "["};
	for (uint32_t i = 0; to->at != NULL && i < n; i++) {
		char **piece;
		(void)cmd_split(&j->c.arena, cmd_nth(j->a, option, i), '\0', &piece); /* trimmed */
		text = piece[0];
		const char *colon = strchr(text, ':');
		if (colon == NULL || colon == text) {
			cmd_say("expected a string in format principalType:principalName but got %s", text);
			return false;
		}
		to->at[to->len++] = (struct person){{text, (int32_t)(colon - text)}, rk_str_of(colon + 1)};
		to->text = rk_arena_print(&j->c.arena, "%s%s%s", to->text, i == 0 ? "" : ", ", text).at;
	}
	to->text = rk_arena_print(&j->c.arena, "%s]", to->text).at;
	return !j->c.arena.over;
}

/* --- what is printed */

static const char *
date(int64_t ms, char to[20])
{
	time_t s = (time_t)(ms / 1000);
	struct tm t;

	localtime_r(&s, &t);
	strftime(to, 20, "%Y-%m-%dT%H:%M", &t);
	return to;
}

static void
row(const char *id, const char *hmac, const char *owner, const char *requester, const char *renewers,
    const char *issued, const char *ends, const char *last)
{
	printf("\n%-15s %-30s %-15s %-15s %-25s %-15s %-15s %-15s\n", id, hmac, owner, requester, renewers, issued,
	    ends, last);
}

static void
head(void)
{
	row("TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE");
}

static const char *
text_of(struct job *j, struct rk_str type, struct rk_str name)
{
	struct rk_str s = rk_arena_print(&j->c.arena, "%.*s:%.*s", type.len, type.at, name.len, name.at);

	return s.len < 0 ? "" : s.at;
}

/* --- the actions */

static int
create(struct job *j)
{
	struct kp_create_delegation_token_req q = {.max_lifetime_ms = cmd_number(j->a, "max-life-time-period", -1)};
	struct kp_create_delegation_token_res r;
	char from[20], to[20], last[20];
	struct people renewers, owner;

	if (!people(j, "renewer-principal", &renewers))
		return 1;
	printf("Calling create token operation with renewers :%s , max-life-time-period :%" PRId64 "\n", renewers.text,
	    q.max_lifetime_ms);
	if (!people(j, "owner-principal", &owner))
		return 1;
	q.owner_principal_type = owner.len > 0 ? owner.at[0].type : RK_STR_NULL;
	q.owner_principal_name = owner.len > 0 ? owner.at[0].name : RK_STR_NULL;
	q.renewers.at = rk_arena_get(&j->c.arena, (size_t)renewers.len, sizeof *q.renewers.at);
	for (int32_t i = 0; q.renewers.at != NULL && i < renewers.len; i++) {
		q.renewers.at[i].principal_type = renewers.at[i].type;
		q.renewers.at[q.renewers.len++].principal_name = renewers.at[i].name;
	}
	if (!cmd_client_call(&j->c, CMD_DECIDER, KP_CREATE_DELEGATION_TOKEN, &q, &r) || !good(j, r.error_code))
		return failed(j);
	if (j->c.version < 3) { /* who asks is the owner */
		r.token_requester_principal_type = r.principal_type;
		r.token_requester_principal_name = r.principal_name;
	}
	printf("Created delegation token with tokenId : %.*s\n", r.token_id.len, r.token_id.at);
	head();
	row(rk_arena_str(&j->c.arena, r.token_id).at, rk_base64(r.hmac, &j->c.arena).at,
	    text_of(j, r.principal_type, r.principal_name),
	    text_of(j, r.token_requester_principal_type, r.token_requester_principal_name), renewers.text,
	    date(r.issue_timestamp_ms, from), date(r.expiry_timestamp_ms, to), date(r.max_timestamp_ms, last));
	return 0;
}

/* The secret that --hmac gives; false: it is none, which was said. */
static bool
secret(struct job *j, struct rk_str *to)
{
	*to = rk_unbase64(rk_str_of(cmd_text(j->a, "hmac")), &j->c.arena);
	if (to->len < 0)
		cmd_say("--hmac is not valid base64: use the HMAC that --create or --describe prints");
	return to->len >= 0;
}

static int
renew(struct job *j)
{
	struct kp_renew_delegation_token_req q = {.renew_period_ms = cmd_number(j->a, "renew-time-period", -1)};
	struct kp_renew_delegation_token_res r;
	char end[20];

	printf("Calling renew token operation with hmac :%s , renew-time-period :%" PRId64 "\n", cmd_text(j->a, "hmac"),
	    q.renew_period_ms);
	if (!secret(j, &q.hmac))
		return 1;
	if (!cmd_client_call(&j->c, CMD_DECIDER, KP_RENEW_DELEGATION_TOKEN, &q, &r) || !good(j, r.error_code))
		return failed(j);
	printf("Completed renew operation. New expiry date : %s", date(r.expiry_timestamp_ms, end));
	return 0;
}

static int
expire(struct job *j)
{
	struct kp_expire_delegation_token_req q = {.expiry_time_period_ms = cmd_number(j->a, "expiry-time-period", -1)};
	struct kp_expire_delegation_token_res r;
	char end[20];

	printf("Calling expire token operation with hmac :%s , expire-time-period :%" PRId64 "\n", cmd_text(j->a, "hmac"),
	    q.expiry_time_period_ms);
	if (!secret(j, &q.hmac))
		return 1;
	if (!cmd_client_call(&j->c, CMD_DECIDER, KP_EXPIRE_DELEGATION_TOKEN, &q, &r) || !good(j, r.error_code))
		return failed(j);
	printf("Completed expire operation. New expiry date : %s", date(r.expiry_timestamp_ms, end));
	return 0;
}

static void
print_token(struct job *j, const struct kp_describe_delegation_token_res_tokens *t)
{
	const char *renewers = "[", *owner = text_of(j, t->principal_type, t->principal_name);
	char from[20], to[20], last[20];

	for (int32_t i = 0; i < t->renewers.len && renewers != NULL; i++)
		renewers = rk_arena_print(&j->c.arena, "%s%s%s", renewers, i == 0 ? "" : ", ",
		    text_of(j, t->renewers.at[i].principal_type, t->renewers.at[i].principal_name)).at;
	row(rk_arena_str(&j->c.arena, t->token_id).at, rk_base64(t->hmac, &j->c.arena).at, owner,
	    j->c.version < 3 ? owner : text_of(j, t->token_requester_principal_type, t->token_requester_principal_name),
	    rk_arena_print(&j->c.arena, "%s]", renewers).at, date(t->issue_timestamp, from), date(t->expiry_timestamp, to),
	    date(t->max_timestamp, last));
}

static void
json_token(struct job *j, const struct kp_describe_delegation_token_res_tokens *t)
{
	const char *owner = text_of(j, t->principal_type, t->principal_name);

	cmd_out_object(NULL);
	cmd_out_str("token_id", t->token_id);
	cmd_out_str("hmac", rk_base64(t->hmac, &j->c.arena));
	cmd_out_text("owner", owner);
	cmd_out_text("requester",
	    j->c.version < 3 ? owner : text_of(j, t->token_requester_principal_type, t->token_requester_principal_name));
	cmd_out_array("renewers");
	for (int32_t i = 0; i < t->renewers.len; i++)
		cmd_out_text(NULL, text_of(j, t->renewers.at[i].principal_type, t->renewers.at[i].principal_name));
	cmd_out_end();
	cmd_out_int("issue_timestamp", t->issue_timestamp);
	cmd_out_int("expiry_timestamp", t->expiry_timestamp);
	cmd_out_int("max_timestamp", t->max_timestamp);
	cmd_out_end();
}

static int
describe(struct job *j)
{
	struct kp_describe_delegation_token_req q = {.owners = {NULL, -1}};
	struct kp_describe_delegation_token_res r;
	struct people owners;

	if (!people(j, "owner-principal", &owners))
		return 1;
	if (!cmd_out_json() && owners.len == 0)
		puts("Calling describe token operation for current user.");
	else if (!cmd_out_json())
		printf("Calling describe token operation for owners: %s\n", owners.text);
	if (owners.len > 0) {
		q.owners.at = rk_arena_get(&j->c.arena, (size_t)owners.len, sizeof *q.owners.at);
		q.owners.len = q.owners.at == NULL ? 0 : owners.len;
	}
	for (int32_t i = 0; i < q.owners.len; i++) {
		q.owners.at[i].principal_type = owners.at[i].type;
		q.owners.at[i].principal_name = owners.at[i].name;
	}
	if (!cmd_client_call(&j->c, CMD_ANY, KP_DESCRIBE_DELEGATION_TOKEN, &q, &r) || !good(j, r.error_code))
		return failed(j);
	if (cmd_out_json()) {
		cmd_out_array("tokens");
		for (int32_t i = 0; i < r.tokens.len; i++)
			json_token(j, &r.tokens.at[i]);
		cmd_out_end();
		return 0;
	}
	printf("Total number of tokens : %" PRId32, r.tokens.len);
	head();
	for (int32_t i = 0; i < r.tokens.len; i++)
		print_token(j, &r.tokens.at[i]);
	return 0;
}

/* --- the command line */

static int
check(const struct cmd_args *a)
{
	int rc;

	if (cmd_given(a, "create") + cmd_given(a, "renew") + cmd_given(a, "expire") + cmd_given(a, "describe") != 1)
		return cmd_usage(a, "Command must include exactly one action: --create, --renew, --expire or --describe");
	rc = cmd_require(a, "bootstrap-server", "command-config", NULL);
	if (rc == 0 && cmd_given(a, "create"))
		rc = cmd_require(a, "max-life-time-period", NULL);
	if (rc == 0 && cmd_given(a, "renew"))
		rc = cmd_require(a, "hmac", "renew-time-period", NULL);
	if (rc == 0 && cmd_given(a, "expire"))
		rc = cmd_require(a, "hmac", "expiry-time-period", NULL);
	if (rc == 0)
		rc = cmd_exclude(a, "create", "hmac", "renew-time-period", "expiry-time-period", NULL);
	if (rc == 0)
		rc = cmd_exclude(a, "renew", "renewer-principal", "max-life-time-period", "expiry-time-period",
		    "owner-principal", NULL);
	if (rc == 0)
		rc = cmd_exclude(a, "expire", "max-life-time-period", "renew-time-period", "owner-principal", NULL);
	if (rc == 0)
		rc = cmd_exclude(a, "describe", "renew-time-period", "max-life-time-period", "hmac", "expiry-time-period", NULL);
	return rc;
}

static int
run(struct cmd_args *a)
{
	struct job j = {.a = a};
	int rc = check(a);

	if (rc != 0)
		return rc;
	if (!cmd_client_from(&j.c, a))
		rc = failed(&j);
	else
		rc = cmd_given(a, "create") ? create(&j) : cmd_given(a, "renew") ? renew(&j)
		    : cmd_given(a, "expire") ? expire(&j) : describe(&j);
	cmd_client_close(&j.c);
	return rc;
}

const struct cmd_spec cmd_delegation_tokens_spec = {
    .name = "delegation-tokens",
    .peer = "kafka-delegation-tokens",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Creates, renews, expires and describes delegation tokens.",
    .about = "A delegation token lets a job authenticate as the token's owner for a limited time, without the owner's "
        "password. The job uses SCRAM-SHA-256 or SCRAM-SHA-512 with the token ID as the username, the HMAC as the "
        "password, and tokenauth=\"true\" in sasl.jaas.config.\n.PP\n"
        "A client that authenticated with a token cannot create, renew or describe tokens. Creating a token for "
        "another user requires the CreateTokens operation on that --user-principal (see rookery acls).\n.PP\n"
        "All nodes must have the same delegation.token.secret.key.",
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
