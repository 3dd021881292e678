/* sources.c - the sources of credentials, in the order of AWS's SDK for Java. Messages quote nothing that a source has
 * returned, except an error code. */
#include <arpa/inet.h>
#include "base/digest.h"
#include "base/mem.h"
#include "src/host/disk/regular.h"
#include "src/host/objects/credentials.h"

#define JAVA_PACKAGE "software.amazon.awssdk.auth.credentials."
#define LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
enum { FILE_MAX = 1 << 20, AGENT_MS = 2000, STS_MS = 8000, CODE_MAX = 32 };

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
	struct rk_str code = host_xml_text(x->body, "Code", l->arena);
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

const char *
host_aws_domain(const char *region)
{
	return strncmp(region, "cn-", 3) == 0 ? "amazonaws.com.cn" : "amazonaws.com";
}

static bool
has_web_identity(const struct host_key_lookup *l)
{
	(void)l;
	return host_variable("AWS_WEB_IDENTITY_TOKEN_FILE") != NULL;
}

static bool
from_web_identity(const struct host_key_lookup *l)
{
	const char *role = host_variable("AWS_ROLE_ARN"), *path = host_variable("AWS_WEB_IDENTITY_TOKEN_FILE");
	struct rk_arena *a = l->arena;
	struct rk_str token = RK_STR_NULL;

	if (role == NULL || path == NULL)
		return fail(l, "set both AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE");
	if (!read_file(l, path, &token))
		return false;
	struct host_exchange x = { .method = "POST",
		.url = host_variable("AWS_ENDPOINT_URL_STS") ?: host_variable("AWS_ENDPOINT_URL")
		    ?: host_aws_print(a, "https://sts.%s.%s/", l->region, host_aws_domain(l->region)),
		.form = host_aws_print(a, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=%s&RoleSessionName=%s"
		    "&WebIdentityToken=%s", host_aws_encode(role, false, a),
		    host_aws_encode(host_variable("AWS_ROLE_SESSION_NAME") ?: PACKAGE_NAME, false, a),
		    host_aws_encode(token.at, false, a)) };
	return call(l, &x) && host_aws_keys_of_xml(l->keys, x.body, a);
}

static bool
from_profile(const struct host_key_lookup *l)
{
	const char *path = host_variable("AWS_SHARED_CREDENTIALS_FILE")
	    ?: host_aws_print(l->arena, "%s/.aws/credentials", host_variable("HOME") ?: "");
	struct rk_str text = RK_STR_NULL;

	return read_file(l, path, &text) && host_aws_keys_of_profile(l->keys, text, host_variable("AWS_PROFILE") ?: "default");
}

/* A file without a default profile must not hide a role. */
static bool
has_profile(const struct host_key_lookup *l)
{
	struct host_transfer t = { .request = &(struct rk_object_request){ 0 } };
	struct host_aws_keys keys;

	(void)l;
	rk_arena_init(&t.arena, 2 * FILE_MAX);
	bool found = host_variable("AWS_PROFILE") != NULL || host_variable("AWS_SHARED_CREDENTIALS_FILE") != NULL
	    || from_profile(&(struct host_key_lookup){ .transfer = &t, .arena = &t.arena, .keys = &keys });
	rk_arena_free(&t.arena);
	return found;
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
