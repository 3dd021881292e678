/* doctor_rules.c - the doctor's check of rules that cannot work as intended: configs, mirrors and ACLs. */
#include "base/formats/escape.h"
#include "base/set.h"
#include "protocol/gen/describe_acls.h"
#include "protocol/gen/describe_configs.h"
#include "src/access/acl.h"
#include "src/cmd/client/mirrors.h"
#include "src/cmd/ops/doctor.h"
#include "src/config/family/mistakes.h"
#include "src/config/identity/oauth.h"
#include "src/config/identity/user_groups.h"
#include "src/config/mirror.h"

/* What the brokers' configs say about user groups. */
struct groups {
	struct rk_set listed;
	bool enabled, claimed;
};

static void
report(struct cmd_doctor *d, struct rk_str mistake)
{
	if (mistake.len > 0 && cmd_doctor_once(d, "%s", mistake.at))
		cmd_doctor_found(d, "%s", mistake.at);
}

static void
check_configs(struct cmd_doctor *d, const struct cmd_site *b, struct groups *groups)
{
	for (int32_t i = 0; b->configs != NULL && i < b->configs->configs.len; i++) {
		const struct kp_describe_configs_res_results_configs *c = &b->configs->configs.at[i];
		struct rk_str group = conf_user_group_name(c->name);
		if (c->config_source == CMD_OF_CLUSTER || c->config_source == CMD_OF_FILE)
			report(d, c->value.len < 0 ? conf_key_mistake(c->name, d->arena)
			    : conf_rule_mistake((struct conf_pair){ c->name, c->value }, RK_STR_NULL, d->arena));
		if (group.len > 0 && c->value.len > 0)
			rk_set_add(&groups->listed, group, 0);
		groups->enabled |= rk_str_is(c->name, CONF_USER_GROUPS_ENABLE) && rk_str_is(c->value, "true");
		groups->claimed |= c->value.len > 0
		    && memmem(c->name.at, (size_t)c->name.len, CONF_GROUPS_CLAIM, sizeof CONF_GROUPS_CLAIM - 1) != NULL
		    && memmem(c->name.at, (size_t)c->name.len, "delimiter", strlen("delimiter")) == NULL;
	}
}

static void
check_mirror(struct cmd_doctor *d, const struct cmd_mirror *m)
{
	uint32_t count;
	const struct conf_row *rows = conf_mirror_rows(&count);

	for (const struct conf_row *r = rows; r < rows + count; r++) {
		struct conf_pair p = { rk_arena_print(d->arena, CONF_MIRROR_PREFIX "%.*s.%s", m->name.len, m->name.at, r->name),
			cmd_mirror_config(m, rk_str_of(r->name)) };
		report(d, conf_rule_mistake(p, RK_STR_NULL, d->arena));
	}
}

static void
check_principal(struct cmd_doctor *d, struct rk_str principal, const struct groups *groups)
{
	struct rk_str mistake = conf_principal_mistake(principal, d->arena);

	report(d, mistake);
	if (mistake.len > 0 || !access_is_group(principal))
		return;
	if (!groups->enabled)
		cmd_doctor_note(d, "the ACLs for %s have no effect, because " CONF_USER_GROUPS_ENABLE " is not true",
		    rk_shell_word(d->arena, principal));
	else if (!groups->claimed
	    && rk_set_find(&groups->listed, rk_str_from(principal, sizeof ACCESS_GROUP_TYPE - 1), 0) == NULL)
		cmd_doctor_note(d, "%s has ACLs but no members, unless OAuth tokens claim it; check its spelling",
		    rk_shell_word(d->arena, principal));
}

static void
check_acls(struct cmd_doctor *d, int32_t broker, const struct groups *groups)
{
	enum { ANY = 1 };
	const struct kp_describe_acls_req req = { ANY, RK_STR_NULL, ANY, RK_STR_NULL, RK_STR_NULL, ANY, ANY,
		rk_lit("") };
	struct rk_set seen = rk_set_make(d->arena, 1000);
	struct kp_describe_acls_res res;

	if (!cmd_client_call(&d->now->c, broker, KP_DESCRIBE_ACLS, &req, &res)
	    || !cmd_client_good(&d->now->c, res.error_code, res.error_message)) {
		if (d->now->c.err != RK_SECURITY_DISABLED)
			cmd_doctor_unseen(d, "the ACLs: %s", d->now->c.why);
		cmd_survey_recover(d->now);
		return;
	}
	for (int32_t i = 0; i < res.resources.len; i++)
		for (int32_t k = 0; k < res.resources.at[i].acls.len; k++)
			if (!rk_set_seen(&seen, res.resources.at[i].acls.at[k].principal, 0))
				check_principal(d, res.resources.at[i].acls.at[k].principal, groups);
}

void
cmd_doctor_rules(struct cmd_doctor *d)
{
	struct groups groups = { .listed = rk_set_make(d->arena, 100) };
	const struct cmd_site *with_acls = NULL;

	for (const struct cmd_site *b = d->now->site; b < d->now->site + d->now->sites; b++) {
		check_configs(d, b, &groups);
		/* A Kafka node may have its own types of principals. */
		if (cmd_site_config(b, "authorizer.class.name").value.len > 0 && cmd_site_config(b, "rookery.audit").value.len > 0)
			with_acls = b;
	}
	for (int32_t i = 0; i < d->now->mirrors.count; i++)
		check_mirror(d, &d->now->mirrors.at[i]);
	if (with_acls != NULL)
		check_acls(d, with_acls->id, &groups);
	if (d->now->no_configs != NULL)
		cmd_doctor_unseen(d, "some or all: %s", d->now->no_configs);
}
