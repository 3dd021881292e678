/* storage_user_groups.c - finds out whether a stopped node applies Group: ACLs, which Apache Kafka would not. */
#include "src/cmd/server/storage_user_groups.h"
#include "src/config/identity/user_groups.h"

enum { BROKER_RESOURCE = 4 };

struct scan {
	const struct conf *conf;
	bool enabled;
};

static void
on_record(void *arg, int16_t type, int16_t version, const void *record, int64_t offset)
{
	const struct kp_config_record *r = record;
	struct scan *s = arg;

	(void)version;
	(void)offset;
	if (type == KP_CONFIG_RECORD && r->resource_type == BROKER_RESOURCE && r->resource_name.len <= 0
	    && rk_str_is(r->name, CONF_USER_GROUPS_ENABLE))
		s->enabled = conf_user_groups_enabled(s->conf, r->value);
}

void
cmd_storage_warn_of_user_groups(const struct conf *c, struct st_mlog *log, const char *folder)
{
	struct scan s = { c, conf_user_groups_enabled(c, RK_STR_NULL) };
	enum rk_err err = log == NULL ? RK_OK : cmd_storage_each_record(log, folder, on_record, &s);

	if (err != RK_OK)
		fprintf(stderr, "Warning: the metadata in %s cannot be checked completely for user groups: %s.\n", folder,
		    rk_err_name(err));
	if (s.enabled)
		puts("Warning: user groups are enabled (" CONF_USER_GROUPS_ENABLE "). Apache Kafka nodes ignore Group: ACLs, "
		    "including DENY ACLs. Replace them with ACLs for each user before a Kafka node starts.");
}
