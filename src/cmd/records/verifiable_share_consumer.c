/* verifiable_share_consumer.c - rookery verifiable-share-consumer: reads as a member of a share group and says what it
 * gets and acknowledges. */
#include "protocol/gen/incremental_alter_configs.h"
#include "src/cmd/client/sharer.h"
#include "src/cmd/records/verifiable.h"

static const struct cmd_opt opts[] = {
    {"topic", CMD_TEXT, CMD_REQUIRED, 0, 0, "TOPIC", NULL, "The topic to read."},
    {"group-id", CMD_TEXT, CMD_REQUIRED, 0, 0, "GROUP-ID", NULL, "The share group to join."},
    {"max-messages", CMD_INT, 0, 0, 0, "MAX-MESSAGES", "-1",
	"Exit after this many records are acknowledged; -1 runs until interrupted."},
    {"verbose", CMD_FLAG, 0, 0, 0, NULL, NULL, "Print an event for each record."},
    {"acknowledgement-mode", CMD_TEXT, 0, 0, 0, "ACKNOWLEDGEMENT-MODE", "auto",
	"auto, sync or async. In every mode, the records of a poll are acknowledged before the next poll."},
    {"ack-pattern", CMD_TEXT, 0, 0, 0, "ACK-PATTERN", "",
	"A comma-separated cycle of accept, release, reject and renew. A record's offset selects the entry; a renewed "
	"record is returned again and gets the next entry. Requires the mode sync or async."},
    {"offset-reset-strategy", CMD_TEXT, 0, 0, 0, "OFFSET-RESET-STRATEGY", "",
	"Set the group's share.auto.offset.reset to earliest or latest before consuming."},
    {"command-config", CMD_TEXT, 0, 0, 0, "CONFIG-FILE", NULL,
	"Properties file with consumer configs. Command-line options override it."},
    {"bootstrap-server", CMD_TEXT, CMD_REQUIRED, 0, 0, "HOST1:PORT1[,HOST2:PORT2[...]]", NULL,
	"Brokers to connect to: host:port,..."},
};

static const char *const acks[] = {
    [CMD_ACCEPT] = "ACCEPT", [CMD_RELEASE] = "RELEASE", [CMD_REJECT] = "REJECT", [CMD_RENEW] = "RENEW"};

struct job {
	struct cmd_sharer s; /* first: acked finds the job by it */
	struct cmd_props props;
	struct rk_arena arena;
	enum cmd_ack *pattern;
	uint32_t patterns;
	const char *reset; /* NULL: the group's stays */
	int64_t acknowledged;
};

static uint32_t
records_in(const struct cmd_held *h, uint32_t count)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < count; i++)
		n += h[i].ack != CMD_GAP;
	return n;
}

/* Begins an event that lists these records' offsets. NULL: they are all gaps, and there is none. */
static struct rk_json_writer *
say_offsets(const struct cmd_sharer *s, const char *event, const struct cmd_held *h, uint32_t count)
{
	if (records_in(h, count) == 0)
		return NULL;
	struct rk_json_writer *w = cmd_event(event);
	cmd_event_number("count", records_in(h, count));
	rk_json_array(w, "partitions");
	for (uint32_t i = 0, k = 0; i < count; i = k) {
		while (k < count && h[k].partition == h[i].partition)
			k++;
		if (records_in(h + i, k - i) == 0)
			continue;
		cmd_event_partition(s->topic, h[i].partition);
		cmd_event_number("count", records_in(h + i, k - i));
		rk_json_array(w, "offsets");
		for (; i < k; i++)
			if (h[i].ack != CMD_GAP)
				rk_json_add_int(w, NULL, h[i].record.offset);
		rk_json_end(w);
		rk_json_end(w);
	}
	rk_json_end(w);
	return w;
}

static void
acked(struct cmd_sharer *s, const struct cmd_held *h, uint32_t count, enum rk_err e, const char *why)
{
	struct job *j = (struct job *)s;
	uint32_t of[rk_countof(acks)] = {0};
	struct rk_json_writer *w = say_offsets(s, "offsets_acknowledged", h, count);

	if (w == NULL)
		return;
	if (e != RK_OK)
		cmd_event_text("error", why, strlen(why));
	rk_json_add_bool(w, "success", e == RK_OK);
	for (uint32_t i = 0; i < count; i++)
		of[h[i].ack]++;
	if (j->patterns > 0) {
		rk_json_object(w, "ackTypeCounts");
		for (uint32_t t = CMD_ACCEPT; t < rk_countof(acks); t++)
			if (of[t] > 0)
				rk_json_add_int(w, acks[t], of[t]);
		rk_json_end(w);
	}
	cmd_event_end();
	j->acknowledged += e == RK_OK ? records_in(h, count) : 0;
}

static void
take(struct job *j)
{
	struct cmd_sharer *s = &j->s;

	for (struct cmd_held *h = s->held; h < s->held + s->helds; h++) {
		if (h->ack == CMD_GAP)
			continue;
		h->ack = j->patterns == 0 ? CMD_ACCEPT : j->pattern[((uint64_t)h->record.offset + h->renewals) % j->patterns];
		if (!cmd_given(s->a, "verbose"))
			continue;
		cmd_event("record_data");
		cmd_event_text("key", h->record.key.at, (size_t)h->record.key.len);
		cmd_event_text("value", h->record.value.at, (size_t)h->record.value.len);
		cmd_event_text("topic", s->topic.at, (size_t)s->topic.len);
		cmd_event_number("partition", h->partition);
		cmd_event_number("offset", h->record.offset);
		cmd_event_end();
	}
	if (say_offsets(s, "records_consumed", s->held, s->helds) != NULL)
		cmd_event_end();
	if (!ferror(stdout)) {
		cmd_sharer_commit(s);
		return;
	}
	cmd_fail(s->a, "cannot write to standard output: %s", strerror(errno));
	s->failed = true;
	for (uint32_t i = 0; i < s->helds; i++)
		s->held[i].ack = s->held[i].ack == CMD_GAP ? CMD_GAP : CMD_UNSAID;
}

static bool
set_reset(struct job *j)
{
	enum { GROUP = 32 };
	struct kp_incremental_alter_configs_req_resources_configs config = {
	    .name = rk_lit("share.auto.offset.reset"), .value = rk_str_of(j->reset)};
	struct kp_incremental_alter_configs_req_resources group = {GROUP, j->s.group, {&config, 1}};
	struct kp_incremental_alter_configs_req req = {.resources = {&group, 1}};
	struct kp_incremental_alter_configs_res res;
	struct cmd_client *c = &j->s.c;

	if (!cmd_client_call(c, CMD_DECIDER, KP_INCREMENTAL_ALTER_CONFIGS, &req, &res)
	    || (res.responses.len > 0
		&& !cmd_client_good(c, res.responses.at[0].error_code, res.responses.at[0].error_message)))
		return !cmd_fail(j->s.a, "share.auto.offset.reset cannot be set: %s", c->why);
	cmd_event("offset_reset_strategy_set");
	cmd_event_text("offsetResetStrategy", j->reset, strlen(j->reset));
	cmd_event_end();
	return true;
}

static int
consume(struct job *j)
{
	int64_t most = cmd_number(j->s.a, "max-messages", -1);

	if (!cmd_sharer_open(&j->s, &j->props)) {
		cmd_sharer_close(&j->s);
		return 1;
	}
	cmd_rd_extend_grace(30000); /* as long as Kafka's consumer takes to close */
	cmd_event_bare("startup_complete");
	j->s.failed = j->reset != NULL && !set_reset(j);
	while ((most < 0 || j->acknowledged < most) && !j->s.failed && !cmd_rd_stopped())
		if (cmd_sharer_poll(&j->s, 1000))
			take(j);
	bool stopped = cmd_rd_stopped();
	if (stopped)
		cmd_event_bare("shutdown_requested");
	cmd_sharer_close(&j->s);
	cmd_event_bare("shutdown_complete");
	if (!stopped)
		cmd_event_bare("shutdown_requested"); /* Kafka's is said by what runs at the exit of its machine */
	return stopped ? 128 + cmd_rd_signal() : j->s.failed;
}

static int
read_pattern(struct job *j, const struct cmd_args *a, bool automatic)
{
	const char *text = cmd_text(a, "ack-pattern");
	bool ends = false;
	char **word;

	if (rk_str_trim(rk_str_of(text)).len == 0)
		return 0;
	j->patterns = cmd_split(&j->arena, text, ',', &word);
	j->pattern = rk_arena_get(&j->arena, j->patterns, sizeof *j->pattern);
	rk_assert(!j->arena.over);
	for (uint32_t i = 0; i < j->patterns; i++) {
		enum cmd_ack t = CMD_ACCEPT;
		while (t <= CMD_RENEW && strcasecmp(word[i], acks[t]) != 0)
			t++;
		if (t > CMD_RENEW)
			return cmd_fail(a,
			    "invalid --ack-pattern entry '%s': use accept, release, reject or renew", word[i]);
		j->pattern[i] = t;
		ends |= t != CMD_RENEW;
	}
	if (automatic)
		return cmd_usage(a, "--ack-pattern requires --acknowledgement-mode to be 'sync' or 'async', not 'auto'");
	return ends ? 0
		    : cmd_usage(a, "--ack-pattern must contain at least one non-RENEW type; a pattern of only 'renew' "
				   "would re-deliver every record indefinitely without ever resolving it");
}

static int
prepare(struct job *j, const struct cmd_args *a)
{
	const char *mode = cmd_text(a, "acknowledgement-mode"), *reset = cmd_text(a, "offset-reset-strategy");
	bool automatic = strcasecmp(mode, "auto") == 0;

	if (cmd_verifiable_check(a, "group-id") != 0)
		return 1;
	if (!automatic && strcasecmp(mode, "sync") != 0 && strcasecmp(mode, "async") != 0)
		return cmd_fail(a, "invalid --acknowledgement-mode '%s': use auto, sync or async", mode);
	j->reset = strcasecmp(reset, "earliest") == 0 ? "earliest" : strcasecmp(reset, "latest") == 0 ? "latest" : NULL;
	if (j->reset == NULL && *reset != '\0')
		return cmd_fail(a, "invalid --offset-reset-strategy '%s': use earliest or latest", reset);
	if (read_pattern(j, a, automatic) != 0 || !cmd_props_from(a, &j->props, cmd_text(a, "command-config")))
		return 1;
	cmd_props_set(&j->props, "bootstrap.servers", cmd_text(a, "bootstrap-server"));
	cmd_props_set(&j->props, "group.id", cmd_text(a, "group-id"));
	j->s = (struct cmd_sharer){.a = a, .topic = rk_str_of(cmd_text(a, "topic")), .acked = acked};
	return 0;
}

static int
run(struct cmd_args *a)
{
	struct job j = {0};
	int rc;

	rk_arena_init(&j.arena, (size_t)64 << 20);
	if ((rc = prepare(&j, a)) == 0)
		rc = consume(&j);
	cmd_props_free(&j.props);
	rk_arena_free(&j.arena);
	return rc;
}

const struct cmd_spec cmd_verifiable_share_consumer_spec = {
    .name = "verifiable-share-consumer",
    .peer = "kafka-verifiable-share-consumer",
    .style = CMD_ARGPARSE,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Consumes in a share group and reports records and acknowledgements as JSON, for tests.",
    .about = "Prints a line of JSON for each event: startup_complete, offset_reset_strategy_set, records_consumed, "
	     "offsets_acknowledged, with --verbose record_data, shutdown_requested, shutdown_complete.",
    .help_exit = 1,
    .bare_exit = 0,
    .run = run,
};
