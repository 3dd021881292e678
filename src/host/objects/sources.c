/* sources.c - the sources of credentials, in the order of AWS's SDK for Java. Messages quote nothing that a source has
 * returned, except an error code. */
#include <arpa/inet.h>
#include "base/digest.h"
#include "base/mem.h"
#include "src/host/disk/regular.h"
#include "src/host/objects/credentials.h"

#define JAVA_PACKAGE "software.amazon.awssdk.auth.credentials."
#define LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
enum { FILE_MAX = 1 << 20, AGENT_MS = 2000, STS_MS = 8000, CODE_MAX = 32, ROLE_CHAIN_MAX = 8 };

static bool
fail(const struct host_key_lookup *l, const char *why)
{
	return host_transfer_fail(l->transfer, RK_OBJECT_DENIED, "%s", why);
}

/* Trimmed and zero-terminated. */
static bool
read_file(const struct host_key_lookup *l, const char *path, struct rk_str *text)
{
	const char *why;
	size_t len;
	char *bytes = host_read_regular(path, FILE_MAX, &len, &why);

	if (bytes == NULL)
		return host_transfer_fail(l->transfer, RK_OBJECT_DENIED, "%s: %s", path, why);
	*text = rk_arena_str(l->arena, rk_str_trim((struct rk_str){ bytes, (int32_t)len }));
	rk_secret_wipe(bytes, len);
	rk_mem_put(bytes);
	return text->len >= 0;
}

static bool
call(const struct host_key_lookup *l, struct host_exchange *x)
{
	x->stall_ms = x->limit_ms = x->direct ? AGENT_MS : STS_MS;
	if (!host_aws_printable(rk_str_of(x->header[0])))
		return fail(l, "the token has characters that a header cannot have");
	if (!host_client_exchange(l->client, l->transfer, x, l->arena))
		return false;
	struct rk_str code = host_xml_text(x->status == 200 ? NULL : host_xml_read(x->body, l->arena), "Code");
	bool shown = code.len > 0 && code.len <= CODE_MAX && code.at[strspn(code.at, LETTERS)] == '\0';
	return x->status == 200 || host_transfer_fail(l->transfer, RK_OBJECT_DENIED, "HTTP %ld%s%s", x->status,
	    shown ? " " : "", shown ? code.at : "");
}

static bool
has_config(const struct host_key_lookup *l)
{
	return l->id != NULL;
}

static bool
from_config(const struct host_key_lookup *l)
{
	return host_aws_keys_set(l->keys, rk_str_of(l->id), rk_str_of(l->secret), rk_str_of(l->token));
}

static bool
has_file(const struct host_key_lookup *l)
{
	return l->file != NULL;
}

static bool
from_file(const struct host_key_lookup *l)
{
	struct rk_str text = RK_STR_NULL;

	return read_file(l, l->file, &text) && host_aws_keys_of_properties(l->keys, text, l->arena);
}

static bool
has_environment(const struct host_key_lookup *l)
{
	(void)l;
	return host_variable("AWS_ACCESS_KEY_ID") != NULL;
}

static bool
from_environment(const struct host_key_lookup *l)
{
	return host_aws_keys_set(l->keys, rk_str_of(getenv("AWS_ACCESS_KEY_ID")), rk_str_of(getenv("AWS_SECRET_ACCESS_KEY")),
	    rk_str_of(getenv("AWS_SESSION_TOKEN")));
}

static bool
has_web_identity(const struct host_key_lookup *l)
{
	(void)l;
	return host_variable("AWS_WEB_IDENTITY_TOKEN_FILE") != NULL;
}

static const char *
role_form(const char *action, const char *role, const char *session, struct rk_arena *a)
{
	return host_aws_print(a, "Action=%s&Version=2011-06-15&RoleArn=%s&RoleSessionName=%s", action,
	    host_aws_encode(role, false, a), host_aws_encode(session ?: PACKAGE_NAME, false, a));
}

static bool
request_role(const struct host_key_lookup *l, struct host_exchange *x, const char *role)
{
	const struct rk_object_request *q = l->transfer->request;

	if (call(l, x) && (host_aws_keys_of_xml(l->keys, x->body, l->arena) || fail(l, "the response has no keys")))
		return true;
	return host_transfer_fail(l->transfer, q->cause, "STS did not grant the role %.200s: %s", role, q->why);
}

static bool
assume_with_token(const struct host_key_lookup *l, const char *role, const char *session, const char *path)
{
	struct rk_arena *a = l->arena;
	struct rk_str token = RK_STR_NULL;

	if (!read_file(l, path, &token))
		return false;
	struct host_exchange x = { .method = "POST", .url = host_sts_locate(l->region, a).url,
		.form = host_aws_print(a, "%s&WebIdentityToken=%s", role_form("AssumeRoleWithWebIdentity", role, session, a),
		    host_aws_encode(token.at, false, a)) };
	return request_role(l, &x, role);
}

static bool
from_web_identity(const struct host_key_lookup *l)
{
	const char *role = host_variable("AWS_ROLE_ARN"), *path = host_variable("AWS_WEB_IDENTITY_TOKEN_FILE");

	if (role == NULL || path == NULL)
		return fail(l, "set both AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE");
	return assume_with_token(l, role, host_variable("AWS_ROLE_SESSION_NAME"), path);
}

const char *
host_container_url(const char *relative_uri, const char *full_uri, struct rk_arena *a)
{
	static const char *const agent[] = { "169.254.170.2", "169.254.170.23", "[fd00:ec2::23]", "localhost", "[::1]" };
	const char *text = relative_uri != NULL ? host_aws_print(a, "http://%s%s", agent[0], relative_uri) : full_uri;
	struct host_url url;
	uint8_t address[4];

	if (text == NULL || !host_url_parse(text, &url))
		return NULL;
	bool safe = url.tls || (inet_pton(AF_INET, url.host, address) == 1 && address[0] == 127);
	for (size_t i = 0; i < rk_countof(agent); i++)
		safe |= strcmp(url.host, agent[i]) == 0;
	return safe ? text : NULL;
}

static bool
has_container(const struct host_key_lookup *l)
{
	(void)l;
	return host_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != NULL
	    || host_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI") != NULL;
}

static bool
from_container(const struct host_key_lookup *l)
{
	const char *path = host_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
	struct rk_str token = rk_str_of(host_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN"));
	struct host_exchange x = { .method = "GET", .direct = true,
		.url = host_container_url(host_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"),
		    host_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"), l->arena) };

	if (x.url == NULL)
		return fail(l, "AWS_CONTAINER_CREDENTIALS_FULL_URI must use https, a loopback address or the container agent");
	if (path != NULL && !read_file(l, path, &token))
		return false;
	x.header[0] = token.len > 0 ? host_aws_print(l->arena, "authorization:%s", token.at) : NULL;
	return call(l, &x) && host_aws_keys_of_json(l->keys, x.body, l->arena);
}

static bool
ask_instance(const struct host_key_lookup *l)
{
	const char *base = host_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT") ?: "http://169.254.169.254";
	int len = (int)strlen(base) - (base[strlen(base) - 1] == '/');
	struct rk_arena *a = l->arena;
	struct host_exchange x = { .method = "PUT", .url = host_aws_print(a, "%.*s/latest/api/token", len, base), .form = "",
		.header = { "x-aws-ec2-metadata-token-ttl-seconds:60" }, .direct = true };

	if (strcasecmp(getenv("AWS_EC2_METADATA_DISABLED") ?: "", "true") == 0)
		return fail(l, "AWS_EC2_METADATA_DISABLED is true");
	if (!call(l, &x))
		return false;
	x = (struct host_exchange){ .method = "GET", .direct = true,
		.url = host_aws_print(a, "%.*s/latest/meta-data/iam/security-credentials/", len, base),
		.header = { host_aws_print(a, "x-aws-ec2-metadata-token:%s", x.body.at) } };
	if (!call(l, &x))
		return false;
	x.url = host_aws_print(a, "%s%.*s", x.url, (int)strspn(x.body.at, LETTERS "0123456789+=,.@_-"), x.body.at);
	return call(l, &x) && (host_aws_keys_of_json(l->keys, x.body, a) || fail(l, "the response has no keys"));
}

/* This is the last resort, so its failure usually means that nothing was configured. */
static bool
from_instance(const struct host_key_lookup *l)
{
	return ask_instance(l) || host_transfer_fail(l->transfer, RK_OBJECT_DENIED, "%s; without a role, set "
	    "rsm.config.storage.aws.access.key.id and .secret.access.key", l->transfer->request->why);
}

/* Replaces the lookup's keys with those of the profile's role. */
static bool
assume_role(const struct host_key_lookup *l, const struct host_aws_profile *p)
{
	struct rk_arena *a = l->arena;
	const struct host_sts sts = host_sts_locate(l->region, a);
	const char *form = role_form("AssumeRole", p->value[HOST_PROFILE_ROLE], p->value[HOST_PROFILE_SESSION], a);
	struct host_url url;
	char date[20];

	if (!host_url_parse(sts.url, &url))
		return fail(l, "AWS_ENDPOINT_URL_STS is not an http or https URL");
	if (p->value[HOST_PROFILE_EXTERNAL_ID] != NULL)
		form = host_aws_print(a, "%s&ExternalId=%s", form, host_aws_encode(p->value[HOST_PROFILE_EXTERNAL_ID], false, a));
	strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&(time_t){ l->wall_ms / 1000 }, &(struct tm){ 0 }));
	const char *path = url.path[0] != '\0' ? url.path : "/";
	struct host_exchange x = { .method = "POST", .form = form,
		.url = host_aws_print(a, "%s://%s%s", url.tls ? "https" : "http", url.authority, path),
		.header = { "content-type:application/x-www-form-urlencoded", host_aws_print(a, "host:%s", url.authority),
			host_aws_print(a, "x-amz-date:%s", date),
			l->keys->token[0] != '\0' ? host_aws_print(a, "x-amz-security-token:%s", l->keys->token) : NULL } };
	x.header[HOST_EXCHANGE_HEADERS - 1] = host_aws_sign(&(struct host_aws_request){ .method = x.method, .path = path,
		.query = "", .header = x.header, .headers = HOST_EXCHANGE_HEADERS, .payload_hash = host_aws_hash(form, a),
		.date = date, .region = sts.region, .service = "sts" }, l->keys, a);
	return request_role(l, &x, p->value[HOST_PROFILE_ROLE]);
}

static bool
from_named_source(const struct host_key_lookup *l, const char *name)
{
	return strcmp(name, "Environment") == 0 ? from_environment(l)
	    : strcmp(name, "EcsContainer") == 0 ? from_container(l)
	    : strcmp(name, "Ec2InstanceMetadata") == 0 ? ask_instance(l)
	    : fail(l, "credential_source must be Environment, EcsContainer or Ec2InstanceMetadata");
}

static bool
from_profile_keys(const struct host_key_lookup *l, const struct host_aws_profile *p)
{
	if (p->value[HOST_PROFILE_ID] != NULL)
		return host_aws_keys_set(l->keys, rk_str_of(p->value[HOST_PROFILE_ID]), rk_str_of(p->value[HOST_PROFILE_SECRET]),
		    rk_str_of(p->value[HOST_PROFILE_TOKEN]));
	if (p->value[HOST_PROFILE_PROCESS] != NULL || p->value[HOST_PROFILE_SSO] != NULL)
		return fail(l, "credential_process and SSO are not supported; give the profile keys or a role");
	return host_transfer_fail(l->transfer, RK_OBJECT_DENIED, "the profile %s %s%s", p->name,
	    p->exists ? "has neither keys nor a source for a role" : "does not exist", p->unread);
}

static bool
from_named_profile(const struct host_key_lookup *l, const char *name, int depth)
{
	const struct host_aws_profile p = host_profile_load(name, l->arena);
	const char *role = p.value[HOST_PROFILE_ROLE], *parent = p.value[HOST_PROFILE_PARENT];
	const char *source = p.value[HOST_PROFILE_SOURCE];

	if (role != NULL && p.value[HOST_PROFILE_TOKEN_FILE] != NULL)
		return assume_with_token(l, role, p.value[HOST_PROFILE_SESSION], p.value[HOST_PROFILE_TOKEN_FILE]);
	if (role == NULL || (parent == NULL && source == NULL))
		return from_profile_keys(l, &p);
	if (parent != NULL && source != NULL)
		return fail(l, "a profile has both source_profile and credential_source; remove one of them");
	if (depth == ROLE_CHAIN_MAX)
		return fail(l, "the chain of source_profile settings is circular or too long");
	return (source != NULL ? from_named_source(l, source)
	    : strcmp(parent, p.name) == 0 ? from_profile_keys(l, &p) : from_named_profile(l, parent, depth + 1))
	    && assume_role(l, &p);
}

/* Whether from_named_profile can succeed, as far as the files and the environment tell. */
static bool
can_work(const struct host_key_lookup *l, const struct host_aws_profile *p, struct rk_arena *a, int depth)
{
	const char *role = p->value[HOST_PROFILE_ROLE], *parent = p->value[HOST_PROFILE_PARENT];
	const char *source = p->value[HOST_PROFILE_SOURCE];

	if (role != NULL && p->value[HOST_PROFILE_TOKEN_FILE] != NULL)
		return true;
	if (role == NULL || (parent == NULL && source == NULL))
		return p->value[HOST_PROFILE_ID] != NULL;
	if (p->value[HOST_PROFILE_MFA] != NULL || (parent != NULL && source != NULL) || depth == ROLE_CHAIN_MAX)
		return false;
	if (source != NULL)
		return strcmp(source, "Environment") == 0 ? has_environment(l)
		    : strcmp(source, "EcsContainer") == 0 ? has_container(l) : strcmp(source, "Ec2InstanceMetadata") == 0;
	if (strcmp(parent, p->name) == 0)
		return p->value[HOST_PROFILE_ID] != NULL;
	const struct host_aws_profile next = host_profile_load(parent, a);
	return can_work(l, &next, a, depth + 1);
}

/* The default profile may be meant for a person's tools, so a role that cannot work must not hide other credentials. */
static bool
skips_role(const struct host_key_lookup *l, const struct host_aws_profile *p, struct rk_arena *a)
{
	return host_variable("AWS_PROFILE") == NULL && p->value[HOST_PROFILE_ROLE] != NULL && !can_work(l, p, a, 0);
}

static bool
from_profile(const struct host_key_lookup *l)
{
	const struct host_aws_profile p = host_profile_load(NULL, l->arena);

	return p.value[HOST_PROFILE_ID] != NULL && skips_role(l, &p, l->arena) ? from_profile_keys(l, &p)
	    : from_named_profile(l, NULL, 0);
}

/* A profile that only sets a region must not hide a role. One that was selected and is unusable must be reported. */
static bool
has_profile(const struct host_key_lookup *l)
{
	bool selected = host_variable("AWS_PROFILE") != NULL || host_variable("AWS_SHARED_CREDENTIALS_FILE") != NULL;
	struct rk_arena a;

	rk_arena_init(&a, 4 * FILE_MAX);
	const struct host_aws_profile p = host_profile_load(NULL, &a);
	bool skipped = skips_role(l, &p, &a);
	if (skipped)
		rk_say(RK_WARN, "Ignoring the role of the default AWS profile, because it needs MFA, SSO or credential_process, or "
		    "has no usable source. To use the role, correct the profile.");
	bool found = p.value[HOST_PROFILE_ID] != NULL || (p.value[HOST_PROFILE_ROLE] != NULL && !skipped)
	    || (selected && (!p.exists || p.value[HOST_PROFILE_PROCESS] != NULL || p.value[HOST_PROFILE_SSO] != NULL));
	rk_arena_free(&a);
	return found;
}

const struct host_key_source *
host_key_source(const struct host_key_lookup *l, const char *class)
{
	static const struct host_key_source sources[] = {
		{ "the configuration", "", has_config, from_config },
		{ "the credentials file", "", has_file, from_file },
		{ "the environment", JAVA_PACKAGE "EnvironmentVariableCredentialsProvider", has_environment, from_environment },
		{ "the web identity", JAVA_PACKAGE "WebIdentityTokenFileCredentialsProvider", has_web_identity, from_web_identity },
		{ "the AWS profile", JAVA_PACKAGE "ProfileCredentialsProvider", has_profile, from_profile },
		{ "the container role", JAVA_PACKAGE "ContainerCredentialsProvider", has_container, from_container },
		{ "the instance role", JAVA_PACKAGE "InstanceProfileCredentialsProvider", NULL, from_instance },
	};
	bool any = class == NULL || strcmp(class, JAVA_PACKAGE "DefaultCredentialsProvider") == 0;

	for (const struct host_key_source *s = sources; s < sources + rk_countof(sources); s++)
		if (any ? s->present == NULL || s->present(l) : strcmp(class, s->java_class) == 0)
			return s;
	return NULL;
}
