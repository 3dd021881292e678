/* console_share_consumer.c - rookery console-share-consumer: prints a topic as a member of a share group.
 *
 * A record is acknowledged when it has left standard output's buffer, and not before. */
#include <signal.h>
#include "src/cmd/records/console.h"
#include "src/cmd/client/sharer.h"

static const struct cmd_opt opts[] = {
    CMD_CONSOLE_CLIENT_OPTS,
    {"consumer-config", CMD_TEXT, CMD_OLD, 0, 0, "config file", NULL, "Use --command-config instead."},
    {"enable-systest-events", CMD_FLAG, 0, 0, 0, NULL, NULL, "Print shutdown_complete at the end."},
    CMD_CONSOLE_FORMAT_OPTS,
    {"group", CMD_TEXT, 0, 0, 0, "share group id", NULL, "The share group. Default: console-share-consumer."},
    CMD_CONSOLE_KEY_AND_MOST_OPTS,
    {"property", CMD_TEXT, CMD_REPEAT | CMD_OLD, 0, 0, "prop", NULL, "Use --formatter-property instead."},
    {"reject", CMD_FLAG, 0, 0, 0, NULL, NULL, "Reject the records instead of accepting them."},
    {"reject-message-on-error", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Reject a record that cannot be formatted, and continue."},
    {"release", CMD_FLAG, 0, 0, 0, NULL, NULL,
        "Release the records instead of accepting them, so that they are redelivered."},
    CMD_CONSOLE_LAST_OPTS,
};

struct job {
	struct cmd_sharer s;
	struct cmd_props props;
	struct cmd_formatter f;
	enum cmd_ack ack;
	int64_t most, count;
};

static bool
next_header(void *arg, struct rk_str *name, struct rk_str *value)
{
	return kp_record_header(arg, name, value);
}

static bool
print(const struct job *j, const struct cmd_held *h)
{
	struct kp_record r = h->record;
	struct cmd_shown shown = {.clock = h->append_time ? "LogAppendTime" : "CreateTime",
	    .ms = r.ms,
	    .topic = j->s.topic,
	    .offset = r.offset,
	    .partition = h->partition,
	    .deliveries = h->deliveries,
	    .key = r.key,
	    .value = r.value,
	    .header = next_header,
	    .arg = &r};

	return cmd_formatter_print(&j->f, &shown);
}

static void
acked(struct cmd_sharer *s, const struct cmd_held *h, uint32_t count, enum rk_err e, const char *why)
{
	if (e != RK_OK)
		cmd_fail(s->a, "offsets %" PRId64 " to %" PRId64 " of partition %d may be delivered again: %s",
		    h->record.offset, h[count - 1].last, h->partition, why);
}

/* The records of a poll, as far as they are wanted. False: the end, and an error. */
static bool
take(struct job *j)
{
	struct cmd_sharer *s = &j->s;
	bool good = true;

	for (uint32_t i = 0; i < s->helds && good && j->count != j->most; i++) {
		if (s->held[i].ack == CMD_GAP)
			continue;
		if (print(j, &s->held[i]))
			s->held[i].ack = j->ack;
		else if ((good = cmd_given(s->a, "reject-message-on-error") && !cmd_formatter_is_blocked(&j->f)))
			s->held[i].ack = CMD_REJECT;
		j->count += good;
	}
	if (fflush(stdout) == 0 && !ferror(stdout))
		return good;
	for (uint32_t i = 0; i < s->helds; i++)
		s->held[i].ack = CMD_UNSAID;
	return !cmd_say("Unable to write to standard out, closing consumer.");
}

static int
consume(struct job *j)
{
	int64_t patience = cmd_number(j->s.a, "timeout-ms", -1), heard_ms = cmd_now_ms();

	while (j->count != j->most && !j->s.failed && !cmd_rd_stopped()) {
		int64_t before = j->count, left = patience < 0 ? 1000 : heard_ms + patience - cmd_now_ms();
		if (cmd_sharer_poll(&j->s, rk_max(left, 0)) && !take(j))
			return 1;
		if (j->count > before) {
			heard_ms = cmd_now_ms();
		} else if (patience >= 0 && cmd_now_ms() >= heard_ms + patience) {
			cmd_console_late(j->s.a);
			break;
		}
	}
	return j->s.failed ? 1 : cmd_rd_stopped() ? 128 + cmd_rd_signal() : 0;
}

static int
prepare(struct job *j, const struct cmd_args *a)
{
	const char *group = cmd_text(a, "group"), *other;
	char line[600];

	if (cmd_given(a, "reject") && cmd_given(a, "release"))
		return cmd_usage(a, "At most one of --reject and --release may be specified.");
	if (cmd_console_check(a, "consumer-config") != 0)
		return 1;
	if (!cmd_given(a, "topic"))
		return cmd_usage(a, "--topic is a required argument");
	if (cmd_require(a, "bootstrap-server", NULL) != 0 || !cmd_console_props(a, "consumer-config", &j->props))
		return 1;
	other = cmd_props_get(&j->props, "group.id");
	if (group != NULL && other != NULL && strcmp(group, other) != 0) {
		snprintf(line, sizeof line,
		    "The group ids provided in different places (directly using '--group', via '--consumer-property', "
		    "or via '--consumer-config') do not match. Detected group ids: '%s','%s'", group, other);
		return cmd_usage(a, line);
	}
	if (other == NULL)
		cmd_props_set(&j->props, "group.id", group != NULL ? group : "console-share-consumer");
	if (cmd_props_get(&j->props, "client.id") == NULL)
		cmd_props_set(&j->props, "client.id", "console-share-consumer");
	j->s = (struct cmd_sharer){.a = a, .topic = rk_str_of(cmd_text(a, "topic")), .acked = acked};
	j->ack = cmd_given(a, "reject") ? CMD_REJECT : cmd_given(a, "release") ? CMD_RELEASE : CMD_ACCEPT;
	j->most = cmd_number(a, "max-messages", -1);
	j->most = j->most < -1 ? 0 : j->most;
	return cmd_formatter_set(&j->f, a);
}

static int
run(struct cmd_args *a)
{
	struct job j = {0};
	int rc = prepare(&j, a);

	if (rc == 0) {
		bool open = cmd_sharer_open(&j.s, &j.props);
		signal(SIGPIPE, SIG_IGN); /* a reader that has gone is no reason to stay in the group */
		rc = open ? consume(&j) : 1;
		cmd_sharer_close(&j.s);
		if (open)
			fprintf(stderr, "Processed a total of %" PRId64 " messages\n", j.count);
		if (open && cmd_given(a, "enable-systest-events"))
			puts("shutdown_complete");
	}
	cmd_props_free(&j.props);
	cmd_formatter_free(&j.f);
	return rc;
}

const struct cmd_spec cmd_console_share_consumer_spec = {
    .name = "console-share-consumer",
    .peer = "kafka-console-share-consumer",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Prints the records of a topic to standard output, as a member of a share group.",
    .about = "Each record is delivered to one member of the group, and is accepted once it has been printed. Records "
        "that were fetched but not printed are released on exit. A new group starts at the end of the topic, unless "
        "its config share.auto.offset.reset says otherwise. If the topic does not exist, the command waits for it and "
        "does not create it.\n.PP\n"
        "Besides the TLS and SASL configs, these are supported: client.id, client.rack, max.poll.records, "
        "share.acquire.mode, fetch.min.bytes, fetch.max.bytes, fetch.max.wait.ms, metadata.max.age.ms, "
        "request.timeout.ms.",
    .odd_usage = true,
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
