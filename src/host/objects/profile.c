/* profile.c - AWS's shared credentials and config files, and the regions that follow from them. */
#include <pwd.h>
#include "base/digest.h"
#include "base/mem.h"
#include "src/host/disk/regular.h"
#include "src/host/objects/credentials.h"

enum { FILE_MAX = 1 << 20, ARENA_MAX = 4 << 20 };

static const char *
home(struct rk_arena *a)
{
	struct passwd entry, *found = NULL;
	char room[4096];

	return host_variable("HOME") ?: getpwuid_r(geteuid(), &entry, room, sizeof room, &found) == 0 && found != NULL
	    ? host_aws_print(a, "%s", found->pw_dir) : "";
}

/* A missing or unreadable file has no profiles. */
static void
add_file(struct host_aws_profile *p, const char *name, bool config, struct rk_arena *a)
{
	const char *why, *path = config ? host_variable("AWS_CONFIG_FILE") ?: "~/.aws/config"
	    : host_variable("AWS_SHARED_CREDENTIALS_FILE") ?: "~/.aws/credentials";
	size_t len;

	if (strncmp(path, "~/", 2) == 0)
		path = host_aws_print(a, "%s%s", home(a), path + 1);
	char *bytes = host_read_regular(path, FILE_MAX, &len, &why);
	if (bytes == NULL) {
		p->unread = host_aws_print(a, "%s; %s: %s", p->unread, path, why);
		return;
	}
	host_aws_profile_add(p, (struct rk_str){ bytes, (int32_t)len }, config, name, a);
	rk_secret_wipe(bytes, len);
	rk_mem_put(bytes);
}

struct host_aws_profile
host_profile_load(const char *name, struct rk_arena *a)
{
	struct host_aws_profile p = { .name = name ?: host_variable("AWS_PROFILE") ?: "default", .unread = "" };

	add_file(&p, p.name, true, a);
	add_file(&p, p.name, false, a);
	return p;
}

bool
host_default_region(bool from_profile, char to[HOST_AWS_REGION])
{
	struct rk_arena a;

	rk_arena_init(&a, ARENA_MAX);
	const char *region = host_variable("AWS_REGION") ?: host_variable("AWS_DEFAULT_REGION")
	    ?: from_profile ? host_profile_load(NULL, &a).value[HOST_PROFILE_REGION] : NULL;
	snprintf(to, HOST_AWS_REGION, "%s", region ?: "");
	rk_arena_free(&a);
	return to[0] != '\0';
}

const char *
host_aws_domain(const char *region)
{
	return strncmp(region, "cn-", 3) == 0 ? "amazonaws.com.cn" : "amazonaws.com";
}

/* Like eu-west-1. Other stores have names such as "auto". */
static bool
is_aws_region(const char *region)
{
	int len = 0;

	sscanf(region, "%*[a-z]-%*[a-z-]%*[0-9]%n", &len);
	return len > 0 && region[len] == '\0';
}

/* AWS's SDK asks the instance metadata service before it chooses the global endpoint. The bucket's region takes
 * the place of that lookup. */
struct host_sts
host_sts_locate(const char *bucket_region, struct rk_arena *a)
{
	char chosen[HOST_AWS_REGION];
	const char *region = host_default_region(true, chosen) ? chosen : bucket_region;
	bool regional = is_aws_region(region);

	return (struct host_sts){ .region = regional ? host_aws_print(a, "%s", region) : "us-east-1",
		.url = host_variable("AWS_ENDPOINT_URL_STS") ?: host_variable("AWS_ENDPOINT_URL")
		    ?: regional ? host_aws_print(a, "https://sts.%s.%s/", region, host_aws_domain(region))
				: "https://sts.amazonaws.com/" };
}
