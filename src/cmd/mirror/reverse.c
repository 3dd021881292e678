/* reverse.c - rookery cluster-mirrors --stop --planned --reverse: a planned stop, and then a fail-back at the source.
 *
 * The fail-back is planned first, so that nothing is stopped that cannot be reversed. The command stores no progress:
 * both steps accept topics that have already taken them. */
#include "src/cmd/mirror/session.h"

struct reversal {
	struct cmd_mirror_session *forth, back;
	struct cmd_args back_args;
	struct rk_str cluster_id; /* of the destination */
};

static void
add_option(struct cmd_args *a, const char *name, const char *value)
{
	for (uint32_t i = 0; i < a->spec->count && value != NULL; i++)
		if (strcmp(a->spec->opt[i].name, name) == 0)
			cmd_args_add(a, &a->spec->opt[i], value);
}

/* As if --start --fail-back were run against the source. --accept-loss is not passed on: it leaves older records at
 * the source, and there it would permit their deletion. */
static void
begin(struct reversal *v, struct cmd_mirror_session *s)
{
	*v = (struct reversal){.forth = s, .back_args = {.spec = s->args->spec, .act = -1},
	    .cluster_id = rk_arena_str(&s->arena, s->client.cluster_id)};
	add_option(&v->back_args, "bootstrap-server", cmd_text(s->args, "source-bootstrap-server"));
	add_option(&v->back_args, "command-config", cmd_text(s->args, "source-command-config"));
	add_option(&v->back_args, "fail-back", "");
	v->back = (struct cmd_mirror_session){.args = &v->back_args, .name = cmd_text(s->args, "reverse"),
	    .topics = s->topics, .timeout_ms = s->timeout_ms, .reverses = true};
	rk_arena_init(&v->back.arena, s->arena.limit);
	s->reverses = true;
}

static bool
has_prefix(const struct cmd_mirror *m)
{
	return cmd_mirror_config(m, rk_lit("topic.prefix")).len > 0;
}

/* Connects to the source. False: the cause is in back.client.why. */
static bool
open_source(struct reversal *v, const struct cmd_mirror *forth)
{
	struct cmd_mirror_session *back = &v->back;
	struct cmd_client *c = &back->client;
	struct cmd_mirrors all;

	if (!cmd_mirror_connect(back))
		return c->err == RK_UNSUPPORTED_VERSION
		    && cmd_client_fail(c, c->err, "it does not support cluster mirroring. --reverse needs rookery at both sites.");
	if (!rk_str_eq(c->cluster_id, cmd_mirror_config(forth, rk_lit("source.cluster.id"))))
		return cmd_client_fail(c, RK_INCONSISTENT_CLUSTER_ID, "--source-bootstrap-server leads to cluster %s, which is not "
		    "the source of mirror %s.", cmd_mirror_text(back, c->cluster_id), v->forth->name);
	if (!cmd_mirror_load(back, false, &all))
		return c->err == RK_RESOURCE_NOT_FOUND && cmd_client_fail(c, c->err, "mirror %s does not exist. Create it there "
		    "with --create, with this cluster as its source.", back->name);
	return (!has_prefix(forth) && !has_prefix(all.at))
	    || cmd_client_fail(c, RK_INVALID_CONFIG, "--reverse needs mirrors without a topic.prefix.");
}

static int
source_failed(struct reversal *v)
{
	struct cmd_client *c = &v->back.client;

	cmd_client_fail(c, c->err, "at the source: %s", c->why);
	return cmd_mirror_failed(&v->back);
}

/* Names the selected topics that the plan would leave without a mirror. */
static int32_t
count_left_out(struct reversal *v, const struct cmd_mirror *forth, const struct kp_sync_mirror_res *plan)
{
	struct rk_set covered = rk_set_make(&v->back.client.arena, plan->topics.len);
	int32_t n = 0;

	for (int32_t i = 0; i < plan->topics.len; i++)
		if (plan->topics.at[i].verdict != KP_VERDICT_SKIPPED && plan->topics.at[i].verdict != KP_VERDICT_STOPPED)
			rk_set_add(&covered, plan->topics.at[i].name, 0);
	for (const struct cmd_mirror_topic *t = forth->topics; t < forth->topics + forth->topic_count; t++)
		if (cmd_mirror_selects(v->forth, t->name) && rk_set_find(&covered, t->name, 0) == NULL && n++ < CMD_MIRROR_LISTED_MAX)
			cmd_say("Mirror %s does not copy %s back.", v->back.name, cmd_mirror_text(v->forth, t->name));
	return n;
}

static int
preview(struct reversal *v, const struct cmd_mirror *forth)
{
	struct cmd_mirror_session *back = &v->back;
	struct kp_sync_mirror_res plan;

	back->assume_stopped = true;
	bool planned = cmd_mirror_sync(back, KP_SYNC_PLAN, &plan);
	back->assume_stopped = false;
	if (!planned) {
		cmd_mirror_print_problems(back, &plan, stderr);
		return source_failed(v);
	}
	if (!rk_str_eq(plan.source_cluster_id, v->cluster_id))
		return cmd_fail(back->args, "the source of mirror %s is not this cluster. Nothing was changed.", back->name);
	bool reversible = count_left_out(v, forth, &plan) == 0 && cmd_mirror_is_reversible(&plan);
	if (!reversible || cmd_given(v->forth->args, "dry-run")) {
		printf("After the stop, mirror %s would do this at the source:\n", back->name);
		cmd_mirror_print_plan(back, &plan);
	}
	return reversible ? 0 : cmd_fail(back->args, "the direction cannot be reversed, so nothing was changed. Fix "
	    "the causes above, or choose other --topics. --reverse drops nothing at the source, not even with --accept-loss. "
	    "To drop records or transaction markers that only the source has, stop the topics without --reverse, and use "
	    "--start --fail-back there.");
}

/* A topic may have appeared since the preview. */
static int
confirm(struct reversal *v)
{
	struct kp_sync_mirror_res plan;
	struct cmd_mirrors all;

	cmd_mirror_next_step(v->forth);
	cmd_mirror_next_step(&v->back);
	if (!cmd_mirror_load(v->forth, false, &all))
		return cmd_mirror_failed(v->forth);
	if (!cmd_mirror_sync(&v->back, KP_SYNC_PLAN, &plan))
		return source_failed(v);
	int32_t missing = count_left_out(v, all.at, &plan);
	for (int32_t i = 0; i < plan.topics.len; i++)
		missing += plan.topics.at[i].verdict == KP_VERDICT_FAIL_BACK || plan.topics.at[i].verdict == KP_VERDICT_REFUSED;
	return missing > 0;
}

static int
reverse(struct reversal *v, const struct cmd_mirror *forth)
{
	struct cmd_mirror_session *s = v->forth;

	if (!open_source(v, forth))
		return source_failed(v);
	if (preview(v, forth) != 0)
		return 1;
	cmd_mirror_next_step(s);
	int status = cmd_mirror_cut_over(s);
	if (status != 0 || cmd_given(s->args, "dry-run"))
		return status;
	printf("Starting mirror %s at the source.\n", v->back.name);
	cmd_mirror_next_step(&v->back);
	if (cmd_mirror_start(&v->back) != 0 || confirm(v) != 0)
		return cmd_fail(s->args, "the topics are writable here, but the source does not mirror all of them yet. If a "
		    "topic would drop records there, such as late transaction markers, use --start --fail-back at the source. "
		    "Otherwise fix the causes above, and repeat the command.");
	puts("Reversed the direction. The topics are writable here, and the source mirrors them.");
	return 0;
}

int
cmd_mirror_reverse(struct cmd_mirror_session *s)
{
	struct cmd_mirrors all;
	struct reversal v;

	begin(&v, s);
	bool loaded = cmd_mirror_load(s, false, &all);
	int status = loaded ? reverse(&v, all.at) : cmd_mirror_failed(s);
	if (loaded)
		cmd_client_close(&v.back.client);
	rk_arena_free(&v.back.arena);
	cmd_args_free(&v.back_args);
	return status;
}
