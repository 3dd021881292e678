/* describe.c - --describe: the offsets, sizes and copy lag of tiered partitions, as their leaders report them. */
#include "src/cmd/table.h"
#include "src/cmd/tier/session.h"

/* Returns the number of brokers with remote storage. */
static uint32_t
print_brokers(const struct cmd_tiering *t)
{
	uint32_t stores = 0;

	cmd_out_array("brokers");
	for (const struct cmd_tiering_broker *b = t->brokers; b < t->brokers + t->broker_count; b++) {
		stores += b->store != NULL;
		cmd_out_object(NULL);
		cmd_out_int("broker", b->id);
		cmd_out_text("store", b->store);
		cmd_out_text("key_prefix", b->prefix);
		cmd_out_bool("other_owner", b->other_owner);
		cmd_out_text("problem", b->problem);
		cmd_out_end();
		if (b->err != RK_OK)
			cmd_say("The partitions that broker %d leads are not shown: %s", b->id, b->problem);
		else if (b->problem != NULL && !cmd_out_json())
			cmd_say("Broker %d: %s", b->id, b->problem);
	}
	cmd_out_end();
	return stores;
}

static void
add_row(struct cmd_table *table, const struct cmd_tiering_partition *p)
{
	const struct kp_describe_tiering_res_topics_partitions *s = &p->status;
	const int64_t cells[] = {s->partition_index, p->leader, s->log_start_offset, s->local_start_offset, s->high_watermark,
	    s->local_bytes, s->loaded ? s->remote_bytes : -1, s->loaded ? s->remote_segments : -1,
	    s->loaded ? s->copy_lag_bytes : -1};

	cmd_table_put(table, "%s", p->topic.at);
	for (uint32_t i = 0; i < rk_countof(cells); i++)
		cmd_table_number(table, cells[i], "-");
	if (cmd_tiering_abandoned(s))
		cmd_table_put(table, "abandoned history at offsets %" PRId64 " to %" PRId64 "%s%s", s->abandoned_start,
		    s->abandoned_end - 1, s->problem.len > 0 ? "; " : "", s->problem.len > 0 ? s->problem.at : "");
	else
		cmd_table_put(table, "%s",
		    s->problem.len > 0 ? s->problem.at : !s->loaded ? "loading" : s->restoring ? "restoring" : "ok");
}

int
cmd_tier_describe(struct cmd_tier *s)
{
	static const char *const columns[] = {"Topic", "Partition", "Leader", "LogStart", "LocalStart", "HighWatermark",
	    "LocalBytes", "RemoteBytes", "RemoteSegments", "CopyLagBytes", "Status", NULL};
	struct cmd_table table;

	if (print_brokers(&s->tiering) == 0)
		return cmd_fail(s->args, "no broker reports remote storage. It needs remote.log.storage.system.enable=true, and "
		    "rsm.config.storage.s3.bucket.name or rsm.config.storage.root.");
	cmd_out_array("partitions");
	cmd_table_begin(&table, &s->tiering.arena, columns);
	for (uint32_t i = 0; i < s->tiering.count; i++)
		if (cmd_tier_selected(s, s->tiering.at[i].topic, s->tiering.at[i].topic_id))
			add_row(&table, &s->tiering.at[i]);
	cmd_table_print(&table);
	cmd_out_end();
	return 0;
}
