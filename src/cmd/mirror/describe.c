/* describe.c - rookery cluster-mirrors --list and --describe. Neither contacts the source. */
#include "base/formats/escape.h"
#include "src/cmd/mirror/session.h"
#include "src/cmd/table.h"

static int32_t
count_topics(const struct cmd_mirror *m, const char *state)
{
	int32_t n = 0;

	for (int32_t i = 0; i < m->topic_count; i++)
		n += rk_str_is(m->topics[i].state, state);
	return n;
}

int
cmd_mirror_list(struct cmd_mirror_session *s)
{
	static const char *const columns[] = {"MIRROR", "TOPICS", "PAUSED", "STOPPED", "SOURCE-CLUSTER-ID",
	    "BOOTSTRAP-SERVERS", NULL};
	static const char *const keys[] = {"Name", "Topics", "Paused", "Stopped", "SourceClusterId", "BootstrapServers", NULL};
	struct cmd_mirrors all;
	struct cmd_table table;

	if (!cmd_mirror_load(s, false, &all))
		return cmd_mirror_failed(s);
	cmd_out_array("mirrors");
	cmd_table_begin(&table, &s->client.arena, cmd_out_json() ? keys : columns);
	for (const struct cmd_mirror *m = all.at; m < all.at + all.count; m++) {
		struct rk_str id = cmd_mirror_config(m, rk_lit("source.cluster.id"));
		cmd_table_put(&table, "%s", cmd_mirror_text(s, m->name));
		cmd_table_number(&table, m->topic_count, NULL);
		cmd_table_number(&table, count_topics(m, "PAUSED"), NULL);
		cmd_table_number(&table, count_topics(m, "STOPPED"), NULL);
		if (id.len > 0)
			cmd_table_put(&table, "%s", cmd_mirror_text(s, id));
		else
			cmd_table_number(&table, -1, "-");
		cmd_table_put(&table, "%s", cmd_mirror_text(s, cmd_mirror_config(m, rk_lit("bootstrap.servers"))));
	}
	cmd_table_print(&table);
	cmd_out_end();
	return 0;
}

/* --- selecting */

/* Removes the topics that match no pattern of --topics, by their name here or at the source. */
static void
select_topics(const struct cmd_mirror_session *s, struct cmd_mirror *m)
{
	int32_t kept = 0;

	for (int32_t i = 0; i < m->topic_count; i++)
		if (cmd_mirror_selects(s, m->topics[i].name) || cmd_mirror_selects(s, m->topics[i].source_name))
			m->topics[kept++] = m->topics[i];
	m->topic_count = kept;
}

static bool
has_problem(const struct cmd_mirror_partition *p)
{
	return p->leader < 0 || p->status.problem.len > 0 || (cmd_mirror_older_records(p) > 0 && !p->status.may_start_later);
}

static void
select_failed(struct cmd_mirror *m)
{
	int32_t topics = 0;

	for (struct cmd_mirror_topic *t = m->topics; t < m->topics + m->topic_count; t++) {
		int32_t kept = 0;
		for (int32_t i = 0; i < t->partition_count; i++)
			if (has_problem(&t->partitions[i]))
				t->partitions[kept++] = t->partitions[i];
		t->partition_count = kept;
		if (kept > 0)
			m->topics[topics++] = *t;
	}
	m->topic_count = topics;
}

/* --- JSON */

static void
json_topic(const struct cmd_mirror_topic *t)
{
	cmd_out_object(NULL);
	cmd_out_str("name", t->name);
	cmd_out_str("source_name", t->source_name);
	cmd_out_uuid("topic_id", t->id);
	cmd_out_str("state", t->state);
	cmd_out_bool("moved", t->moved);
	cmd_out_bool("unconfirmed", t->unconfirmed);
	cmd_out_array("partitions");
	for (const struct cmd_mirror_partition *p = t->partitions; p < t->partitions + t->partition_count; p++) {
		cmd_out_object(NULL);
		cmd_out_int("partition", p->status.partition_index);
		cmd_out_known("leader", p->leader);
		cmd_out_known("leader_epoch", p->status.leader_epoch);
		cmd_out_str("state", p->status.state);
		cmd_out_str("problem", p->status.problem);
		cmd_out_str("message", p->status.message);
		cmd_out_known("log_start_offset", p->status.log_start_offset);
		cmd_out_known("high_watermark", p->status.high_watermark);
		cmd_out_known("log_end_offset", p->status.log_end_offset);
		cmd_out_known("source_offset", p->status.source_offset);
		cmd_out_known("source_start_offset", p->status.source_start);
		cmd_out_known("older_records", cmd_mirror_older_records(p));
		cmd_out_known("lag", p->status.lag);
		cmd_out_known("lag_ms", p->status.lag_ms);
		cmd_out_known("contact_age_ms", p->status.contact_age_ms);
		cmd_out_end();
	}
	cmd_out_end();
	cmd_out_end();
}

static void
json_missing(const struct kp_sync_mirror_res *sync)
{
	if (sync == NULL || sync->missing.len < 0) {
		cmd_out_text("missing", NULL);
		return;
	}
	cmd_out_array("missing");
	for (int32_t i = 0; i < sync->missing.len; i++) {
		const struct kp_sync_mirror_res_missing *m = &sync->missing.at[i];
		cmd_out_object(NULL);
		cmd_out_str("kind", m->kind);
		cmd_out_int("count", m->count);
		cmd_out_strs("names", m->names.at, m->names.len);
		cmd_out_str("unknown", m->unknown);
		cmd_out_end();
	}
	cmd_out_end();
}

static void
json_sync(const struct kp_sync_mirror_res *sync)
{
	if (sync == NULL) {
		cmd_out_text("sync", NULL);
	} else {
		cmd_out_object("sync");
		cmd_out_known("topics_age_ms", sync->topics_age_ms);
		cmd_out_known("offsets_age_ms", sync->offsets_age_ms);
		cmd_out_int("groups_synced", sync->groups_synced);
		cmd_out_end();
	}
	cmd_out_array("problems");
	for (int32_t i = 0; sync != NULL && i < sync->problems.len; i++) {
		cmd_out_object(NULL);
		cmd_out_text("kind", cmd_mirror_problem_kind(sync->problems.at[i].kind));
		cmd_out_str("subject", sync->problems.at[i].subject);
		cmd_out_str("message", sync->problems.at[i].message);
		cmd_out_end();
	}
	cmd_out_end();
	cmd_out_strs("missing_users", sync == NULL ? NULL : sync->missing_users.at, sync == NULL ? 0
	    : sync->missing_users.len);
	json_missing(sync);
}

static struct rk_str
shown_value(const struct cmd_mirror *m, int32_t i, char url[RK_URL_SHOWN])
{
	struct rk_str value = m->configs[i].value;

	return value.len > 0 && rk_is_url_key(m->configs[i].name) ? rk_str_of(rk_url_shown(value, url)) : value;
}

static void
json_mirror(const struct cmd_mirror *m, const struct kp_sync_mirror_res *sync)
{
	cmd_out_object(NULL);
	cmd_out_str("name", m->name);
	cmd_out_known("coordinator", m->coordinator);
	cmd_out_object("configs");
	for (int32_t i = 0; i < m->config_count; i++) {
		cmd_out_key(m->configs[i].name);
		cmd_out_str(NULL, shown_value(m, i, (char[RK_URL_SHOWN]){ 0 }));
	}
	cmd_out_end();
	json_sync(sync);
	cmd_out_array("topics");
	for (int32_t i = 0; i < m->topic_count; i++)
		json_topic(&m->topics[i]);
	cmd_out_end();
	cmd_out_end();
}

/* --- text */

static void
print_partitions(struct cmd_mirror_session *s, const struct cmd_mirror *m)
{
	struct cmd_table table;

	cmd_table_begin(&table, &s->client.arena, (const char *[]){"TOPIC", "PARTITION", "LEADER", "STATE", "SOURCE-OFFSET",
	    "MIRROR-OFFSET", "LAG", "LAG-SECONDS", "PROBLEM", NULL});
	for (const struct cmd_mirror_topic *t = m->topics; t < m->topics + m->topic_count; t++)
		for (const struct cmd_mirror_partition *p = t->partitions; p < t->partitions + t->partition_count; p++) {
			cmd_table_put(&table, "%s", cmd_mirror_text(s, t->name));
			cmd_table_number(&table, p->status.partition_index, NULL);
			cmd_table_number(&table, p->leader, "-");
			cmd_table_put(&table, "%s", cmd_mirror_text(s, p->status.state));
			cmd_table_number(&table, p->status.source_offset, "-");
			cmd_table_number(&table, p->status.high_watermark, "-");
			cmd_table_number(&table, p->status.lag, "-");
			cmd_table_put(&table, "%s", cmd_mirror_seconds(s, p->status.lag_ms, "-"));
			cmd_table_put(&table, "%s", p->status.problem.len > 0 ? cmd_mirror_text(s, p->status.problem) : "-");
		}
	cmd_table_print(&table);
}

struct message {
	struct rk_str text, topic;
	int32_t partition;
};

static int
by_text(const void *a, const void *b)
{
	const struct message *x = a, *y = b;
	int order = rk_str_cmp(x->text, y->text);

	if (order == 0)
		order = rk_str_cmp(x->topic, y->topic);
	return order != 0 ? order : rk_by_i32(&x->partition, &y->partition);
}

/* When the source is down, thousands of partitions have the same message. Each is printed once. */
static void
print_messages(struct cmd_mirror_session *s, const struct cmd_mirror *m)
{
	struct message *all = NULL;
	uint32_t count = 0, cap = 0;

	for (const struct cmd_mirror_topic *t = m->topics; t < m->topics + m->topic_count; t++)
		for (const struct cmd_mirror_partition *p = t->partitions; p < t->partitions + t->partition_count; p++) {
			struct rk_str text = p->leader < 0 ? rk_lit("There is no leader, or it does not respond.") : p->status.message;
			if (text.len > 0)
				*(struct message *)rk_mem_room((void **)&all, count++, &cap, sizeof *all) =
				    (struct message){text, t->name, p->status.partition_index};
		}
	if (all == NULL)
		return;
	qsort(all, count, sizeof *all, by_text);
	for (uint32_t i = 0, end = 0; i < count; i = end) {
		while (end < count && rk_str_eq(all[end].text, all[i].text))
			end++;
		printf("%s-%d", cmd_mirror_text(s, all[i].topic), all[i].partition);
		if (end - i > 1)
			printf(" and %u more", end - i - 1);
		printf(": %s\n", cmd_mirror_text(s, all[i].text));
	}
	rk_mem_put(all);
}

static void
print_mirror(struct cmd_mirror_session *s, const struct cmd_mirror *m, const struct kp_sync_mirror_res *sync)
{
	printf("Mirror: %s\n", cmd_mirror_text(s, m->name));
	for (int32_t i = 0; i < m->config_count; i++)
		printf("  %s=%s\n", cmd_mirror_text(s, m->configs[i].name),
		    m->configs[i].value.len < 0 ? "[hidden]" : cmd_mirror_text(s, shown_value(m, i, (char[RK_URL_SHOWN]){ 0 })));
	if (sync != NULL) {
		printf("Coordinator: broker %d.", m->coordinator);
		if (sync->topics_age_ms >= 0)
			printf(" Topics synced %s s ago.", cmd_mirror_seconds(s, sync->topics_age_ms, ""));
		if (sync->offsets_age_ms >= 0)
			printf(" Offsets of %s synced %s s ago.", cmd_mirror_count(s, sync->groups_synced, "group"),
			    cmd_mirror_seconds(s, sync->offsets_age_ms, ""));
		putchar('\n');
	}
	if (m->topic_count > 0)
		print_partitions(s, m);
	else
		puts(cmd_given(s->args, "failed") ? "No partition has a problem." : "No topics.");
	print_messages(s, m);
	for (int32_t i = 0; i < m->topic_count; i++)
		cmd_mirror_print_beginning(s, &m->topics[i]);
	for (const struct cmd_mirror_topic *t = m->topics; t < m->topics + m->topic_count; t++)
		if (t->moved && rk_str_is(t->state, "STOPPED"))
			printf("%s: The topic has mirror.read.only, so it accepts no records.\n", cmd_mirror_text(s, t->name));
	cmd_mirror_print_unconfirmed(s, m);
	if (sync != NULL) {
		cmd_mirror_print_problems(s, sync, stdout);
		cmd_mirror_print_missing(s, sync);
	}
}

int
cmd_mirror_describe(struct cmd_mirror_session *s)
{
	struct kp_sync_mirror_res sync;
	struct cmd_mirrors all;

	if (!cmd_mirror_load(s, true, &all))
		return cmd_mirror_failed(s);
	for (int32_t i = 0; i < all.unreachable_count; i++)
		cmd_say("Warning: broker %d does not respond, so the state of its partitions is unknown.", all.unreachable[i]);
	if (all.count == 0 && !cmd_out_json())
		puts("This cluster has no mirrors.");
	cmd_out_array("mirrors");
	for (struct cmd_mirror *m = all.at; m < all.at + all.count; m++) {
		if (s->topics.len > 0)
			select_topics(s, m);
		if (cmd_given(s->args, "failed"))
			select_failed(m);
		bool known = cmd_mirror_sync_status(&s->client, &all, m, &sync);
		if (!known)
			cmd_say("Warning: the sync status of mirror %s is unknown: %s", cmd_mirror_text(s, m->name), s->client.why);
		if (cmd_out_json()) {
			json_mirror(m, known ? &sync : NULL);
			continue;
		}
		if (m > all.at)
			putchar('\n');
		print_mirror(s, m, known ? &sync : NULL);
	}
	cmd_out_end();
	cmd_out_ints("unreachable_brokers", all.unreachable, all.unreachable_count);
	return 0;
}
