/* leader_election.c - rookery leader-election: asks the controller to elect leaders. */
#include "src/cmd/client/admin.h"
#include "src/cmd/jread.h"

static const struct cmd_opt opts[] = {
    {"admin.config", CMD_TEXT, CMD_OLD, 0, 0, "config file", NULL, "Use --command-config instead."},
    {"all-topic-partitions", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Hold the election for all eligible partitions."},
    {"bootstrap-server", CMD_TEXT, 0, 0, 0, "host:port", NULL,
	"Brokers to connect to: host:port,..."},
    {"command-config", CMD_TEXT, 0, 0, 0, "Config file", NULL,
	"Properties file with client configs, such as TLS and SASL settings."},
    {"election-type", CMD_TEXT, CMD_CHANGES, 0, 0, "[PREFERRED,UNCLEAN]: election type", NULL,
	"preferred: elect the first replica of the assignment, if it is in sync. unclean: for partitions without a "
	"leader, elect any live replica, which can lose records. Required."},
    {"partition", CMD_INT, 0, 0, 0, "partition id", NULL, "The partition of --topic to hold the election for."},
    {"path-to-json-file", CMD_TEXT, 0, 0, 0, "Path to JSON file", NULL,
	"A JSON file with the partitions:\n{\"partitions\": [{\"topic\": \"foo\", \"partition\": 1}]}"},
    {"topic", CMD_TEXT, 0, 0, 0, "topic name", NULL, "The topic to hold the election for. Requires --partition."},
};

struct job {
	const struct cmd_args *a;
	struct cmd_client c;
	struct cmd_read json;
	struct cmd_move *part;
	int32_t parts; /* -1: all */
	bool unclean;
};

static const char *
type_name(const struct job *j)
{
	return j->unclean ? "UNCLEAN" : "PREFERRED";
}

static int
read_list(struct job *j, const struct rk_json *list)
{
	struct cmd_read *r = &j->json;
	const char *twice;

	cmd_read_list(r, list);
	j->part = rk_arena_get(&j->c.arena, rk_json_item_count(list), sizeof *j->part);
	for (const struct rk_json *e = rk_json_items(list); e != NULL && !r->bad; e = e->next) {
		struct cmd_move *m = &j->part[j->parts++];
		m->topic = rk_str_of(cmd_read_string(r, cmd_read_field(r, e, "topic")));
		m->partition = cmd_read_int(r, cmd_read_field(r, e, "partition"));
	}
	if (r->bad)
		return cmd_read_report(r);
	cmd_moves_sort(j->part, (uint32_t)j->parts);
	twice = cmd_moves_twice(&j->c.arena, j->part, (uint32_t)j->parts);
	if (twice == NULL)
		return 0;
	cmd_say("Replica election data contains duplicate partitions: [%s]", twice);
	for (const struct cmd_move *m = j->part + 1; m < j->part + j->parts && r->errors == 0; m++)
		if (cmd_moves_twice(&j->c.arena, m - 1, 2) != NULL)
			cmd_read_repeated(r, m->topic, m->partition);
	return 1;
}

static int
read_file(struct job *j, const char *path)
{
	char why[300];
	size_t len;
	char *text = cmd_file_read(path, &len, why, sizeof why);

	if (text == NULL)
		return cmd_fail(j->a, "%s", why);
	j->json = (struct cmd_read){.args = j->a, .path = path};
	cmd_read_text(&j->json, text, len);
	rk_mem_put(text);
	if (j->json.broken) {
		cmd_say("Replica election data is empty");
		return cmd_read_place(&j->json, j->a, path);
	}
	cmd_read_object(&j->json, j->json.root);
	if (j->json.bad)
		return cmd_read_report(&j->json);
	const struct rk_json *list = rk_json_get(j->json.root, "partitions");
	if (list != NULL)
		return read_list(j, list);
	cmd_say("Replica election data is missing \"partitions\" field");
	return cmd_read_no_list(&j->json, "partitions");
}

static int
choose(struct job *j)
{
	const char *topic = cmd_text(j->a, "topic"), *path = cmd_text(j->a, "path-to-json-file");

	if (path != NULL)
		return read_file(j, path);
	if (topic == NULL) {
		j->parts = -1;
		return 0;
	}
	j->part = rk_arena_get(&j->c.arena, 1, sizeof *j->part);
	j->part->topic = rk_str_of(topic);
	j->part->partition = (int32_t)cmd_number(j->a, "partition", 0);
	j->parts = 1;
	return 0;
}

/* The partitions of the answer that went the same way, in one line; how many. */
static uint32_t
print_all(const struct cmd_elected *e, uint32_t n, enum rk_err err, const char *before)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < n; i++)
		if (e[i].err == err) {
			fputs(count == 0 ? before : ", ", stdout);
			printf("%.*s-%d", e[i].topic.len, e[i].topic.at, e[i].partition);
			count++;
		}
	if (count > 0)
		putchar('\n');
	return count;
}

static int
elect(struct job *j)
{
	struct cmd_elected *e;
	uint32_t n, bad = 0;
	char name[100];

	if (!cmd_admin_elect(&j->c, j->unclean, j->part, j->parts, &e, &n)) {
		if (j->c.err == RK_REQUEST_TIMED_OUT)
			puts("Timeout waiting for election results");
		else if (j->c.err == RK_CLUSTER_AUTHORIZATION_FAILED)
			puts("Not authorized to perform leader election");
		else
			puts("Error while making request");
		return cmd_fail(j->a, "%s", j->c.why);
	}
	print_all(e, n, RK_OK,
	    rk_arena_print(&j->c.arena,
		"Successfully completed leader election (%s) for partitions ", type_name(j))
		.at);
	print_all(e, n, RK_ELECTION_NOT_NEEDED, "Valid replica already elected for partitions ");
	for (uint32_t i = 0; i < n; i++) {
		if (e[i].err == RK_OK || e[i].err == RK_ELECTION_NOT_NEEDED)
			continue;
		printf("Error completing leader election (%s) for partition: %.*s-%d: %s: %s\n",
		    type_name(j), e[i].topic.len, e[i].topic.at, e[i].partition,
		    cmd_java_error(e[i].err, name, sizeof name), e[i].says);
		bad++;
	}
	if (bad == 0)
		return 0;
	cmd_say("%u replica(s) could not be elected", bad);
	for (uint32_t i = 0; i < n; i++)
		if (e[i].err == RK_UNKNOWN_TOPIC_OR_PARTITION)
			cmd_read_error(&j->json, cmd_read_entry(&j->json, "partitions", NULL, e[i].topic, e[i].partition),
			    "partition %.*s-%d does not exist", e[i].topic.len, e[i].topic.at, e[i].partition);
	return 1;
}

static int
check(struct job *j)
{
	const struct cmd_args *a = j->a;
	const char *type = cmd_text(a, "election-type");
	bool topic = cmd_given(a, "topic"), part = cmd_given(a, "partition");

	if (!cmd_given(a, "bootstrap-server") || type == NULL)
		return cmd_say("Missing required option(s): %s%s%s",
		    cmd_given(a, "bootstrap-server") ? "" : "bootstrap-server",
		    cmd_given(a, "bootstrap-server") || type != NULL ? "" : ", ",
		    type == NULL ? "election-type" : "");
	if (strcasecmp(type, "preferred") != 0 && strcasecmp(type, "unclean") != 0)
		return cmd_say("Cannot parse argument '%s' of option election-type", type);
	j->unclean = strcasecmp(type, "unclean") == 0;
	if (topic + cmd_given(a, "all-topic-partitions") + cmd_given(a, "path-to-json-file") != 1)
		return cmd_say("One and only one of the following options is required: topic, "
			    "all-topic-partitions, path-to-json-file");
	if (topic && !part)
		return cmd_say("Missing required option(s): partition");
	if (part && !topic)
		return cmd_say("Option partition is only allowed if topic is used");
	return 0;
}

static int
run(struct cmd_args *a)
{
	struct job j = {.a = a};
	int rc = check(&j);

	if (rc != 0)
		return rc;
	if (cmd_given(a, "admin.config"))
		fputs("Option --admin.config has been deprecated and will be removed in a future "
		      "version. Use --command-config instead.\n",
		    stderr);
	if (!cmd_client_start(&j.c, a))
		return 1;
	rc = choose(&j);
	if (rc == 0)
		rc = elect(&j);
	cmd_read_free(&j.json);
	cmd_client_close(&j.c);
	return rc;
}

const struct cmd_spec cmd_leader_election_spec = {
    .name = "leader-election",
    .peer = "kafka-leader-election",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Starts a preferred or unclean leader election.",
    .about = "Select the partitions with --all-topic-partitions, with --topic and --partition, or with "
        "--path-to-json-file. A preferred election moves leadership back to the preferred replicas, for example after "
        "a restart. An unclean election restores an offline partition whose in-sync replicas are all unavailable, and "
        "loses the records that only they have.",
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
