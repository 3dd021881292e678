/* groups_json.c - see groups_json.h. */
#include "src/cmd/groups/groups_json.h"

static struct rk_str
null_if_empty(struct rk_str s)
{
	return s.len > 0 ? s : RK_STR_NULL;
}

void
cmd_groups_json_listed(const struct cmd_listed *g)
{
	cmd_out_object(NULL);
	cmd_out_str("group", g->id);
	cmd_out_str("type", null_if_empty(g->type));
	cmd_out_str("protocol", null_if_empty(g->protocol));
	cmd_out_str("state", null_if_empty(g->state));
	cmd_out_end();
}

void
cmd_groups_json_open(const struct cmd_client *c, const struct cmd_group *g)
{
	const struct cmd_broker *b = cmd_client_broker(c, g->coordinator);

	cmd_out_object(NULL);
	cmd_out_str("group", g->id);
	cmd_out_str("state", g->state);
	cmd_out_object("coordinator");
	cmd_out_int("id", g->coordinator);
	cmd_out_str("host", b == NULL ? RK_STR_NULL : b->host);
	cmd_out_known("port", b == NULL ? -1 : b->port);
	cmd_out_end();
	cmd_out_str("assignor", null_if_empty(g->assignor));
	cmd_out_known("group_epoch", g->epoch);
	cmd_out_known("target_assignment_epoch", g->target_epoch);
	cmd_out_int("member_count", g->members);
}

void
cmd_groups_json_partition(const struct cmd_spot *s)
{
	cmd_out_object(NULL);
	cmd_out_str("topic", s->topic);
	cmd_out_int("partition", s->partition);
}

void
cmd_groups_json_partitions(const char *name, const struct cmd_spots *s)
{
	cmd_out_array(name);
	for (uint32_t i = 0; i < s->count; i++) {
		cmd_groups_json_partition(&s->at[i]);
		cmd_out_end();
	}
	cmd_out_end();
}

void
cmd_groups_json_lag(int64_t position, int64_t end)
{
	if (position < 0 || end < 0)
		cmd_out_text("lag", NULL);
	else
		cmd_out_int("lag", end - position);
}
