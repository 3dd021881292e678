/* reassign_partitions.c - rookery reassign-partitions: moves replicas between brokers, and between
 * directories of a broker; generates, executes, verifies, lists and cancels moves. */
#include "src/cmd/admin/reassign.h"
#include "src/cmd/json_out.h"

static const struct cmd_opt opts[] = {
    {"additional", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --execute: start even if other reassignments are in progress. Also use it to change the throttle."},
    {"bootstrap-controller", CMD_MAYBE, 0, 0, 0, "bootstrap controller to connect to", NULL,
	"With --cancel and --list: controllers to connect to, instead of brokers."},
    {"bootstrap-server", CMD_MAYBE, 0, 0, 0, "Server(s) to use for bootstrapping", NULL,
	"Brokers to connect to: host:port,..."},
    {"broker-list", CMD_TEXT, 0, 0, 0, "brokerlist", NULL,
	"With --generate: the IDs of the brokers to assign the partitions to, such as 0,1,2."},
    {"cancel", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL, "Cancel the reassignments in --reassignment-json-file."},
    {"command-config", CMD_TEXT, 0, 0, 0, "Admin client property file", NULL,
	"Properties file with client configs, such as TLS and SASL settings."},
    {"disable-rack-aware", CMD_FLAG, 0, 0, 0, NULL, NULL, "With --generate: ignore racks."},
    {"disallow-replication-factor-change", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --execute: reject reassignments that change a partition's replication factor."},
    {"execute", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL,
	"Start the reassignments in --reassignment-json-file."},
    {"generate", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Print the current assignment of the topics and a proposed one, without moving anything."},
    CMD_JSON_OPTION_WITH("--list or --verify"),
    {"list", CMD_FLAG, 0, 0, 0, NULL, NULL, "List the reassignments in progress."},
    {"preserve-throttles", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --verify and --cancel: do not remove the throttles."},
    {"reassignment-json-file", CMD_TEXT, 0, 0, 0, "manual assignment json file path", NULL,
	"A JSON file with the target assignment:\n"
	"{\"partitions\": [{\"topic\": \"foo\", \"partition\": 1, \"replicas\": [1,2,3], \"log_dirs\": "
	"[\"dir1\",\"any\",\"any\"]}], \"version\": 1}\n"
	"log_dirs is optional. Each entry is \"any\" or an absolute path on that broker."},
    {"replica-alter-log-dirs-throttle", CMD_LONG, CMD_SIZE, 0, 0, "replicaAlterLogDirsThrottle", "-1",
	"With --execute: the throttle for moves between a broker's log directories, in bytes per second."},
    {"throttle", CMD_LONG, CMD_SIZE, 0, 0, "throttle", "-1",
	"With --execute: the throttle for moves between brokers, in bytes per second. --verify removes it when the "
	"reassignments are complete."},
    {"timeout", CMD_LONG, 0, 0, 0, "timeout", "10000",
	"How long to wait for moves between log directories to start, in milliseconds."},
    {"topics-to-move-json-file", CMD_TEXT, 0, 0, 0, "topics to reassign json file path", NULL,
	"With --generate: a JSON file with the topics: {\"topics\": [{\"topic\": \"foo\"}], \"version\": 1}"},
    {"verify", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Show the status of the reassignments in --reassignment-json-file, and remove the throttles if they are "
	"complete."},
};

int
cmd_reassign_error(const char *fmt, ...)
{
	va_list ap;

	fputs("Error: ", stdout);
	va_start(ap, fmt);
	vprintf(fmt, ap);
	va_end(ap);
	putchar('\n');
	return 1;
}

int
cmd_reassign_failed(const struct cmd_reassign *r)
{
	char name[100];

	return cmd_reassign_error("%s: %s", cmd_java_error(r->c.err, name, sizeof name), r->c.why);
}

void
cmd_reassign_json(
    struct cmd_reassign *r, FILE *f, const struct cmd_move *m, uint32_t count, bool dirs)
{
	struct rk_json_writer w = cmd_jackson_writer(f);

	rk_json_object(&w, NULL);
	rk_json_add_int(&w, "version", 1);
	rk_json_array(&w, "partitions");
	for (uint32_t i = 0; i < count; i++) {
		rk_json_object(&w, NULL);
		rk_json_add_str(&w, "topic", m[i].topic);
		rk_json_add_int(&w, "partition", m[i].partition);
		rk_json_array(&w, "replicas");
		for (int32_t k = 0; k < m[i].to.len; k++)
			rk_json_add_int(&w, NULL, m[i].to.at[k]);
		rk_json_end(&w);
		rk_json_array(&w, "log_dirs");
		for (int32_t k = 0; k < m[i].to.len; k++) {
			const struct cmd_place *p =
			    dirs ? cmd_place_find(&r->places, m[i].to.at[k], m[i].topic, m[i].partition, false) : NULL;
			rk_json_add_str(&w, NULL, p == NULL ? rk_lit("any") : p->dir);
		}
		rk_json_end(&w);
		rk_json_end(&w);
	}
	rk_json_end(&w);
	rk_json_end(&w);
	fputc('\n', f);
}

int
cmd_reassign_under_way(struct cmd_reassign *r)
{
	return cmd_admin_moves(&r->c, &r->now, &r->nows) ? 0 : cmd_reassign_failed(r);
}

int
cmd_reassign_describe(struct cmd_reassign *r)
{
	const char *text = NULL;

	if (!cmd_client_brokers(&r->c)
	    || !cmd_view_topics(&r->view, &r->c, r->topic, r->topics, 2000))
		return cmd_reassign_failed(r);
	for (uint32_t i = 0; i < r->topics; i++) {
		struct cmd_topic *t = cmd_view_topic(&r->view, r->topic[i]);
		enum rk_err e = t == NULL ? RK_UNKNOWN_TOPIC_OR_PARTITION : t->err;
		char name[100];
		if (e != RK_OK) {
			const struct rk_json *entry =
			    cmd_read_entry(&r->json, r->moves > 0 ? "partitions" : "topics", NULL, r->topic[i], CMD_READ_ANY);
			cmd_read_error(&r->json, rk_json_get(entry, "topic"), "topic \"%.*s\" %s", r->topic[i].len,
			    r->topic[i].at, e == RK_UNKNOWN_TOPIC_OR_PARTITION ? "does not exist" : "cannot be described");
		}
		if (e == RK_UNKNOWN_TOPIC_OR_PARTITION)
			return cmd_reassign_error("%s: Topic %.*s not found.",
			    cmd_java_error(e, name, sizeof name), r->topic[i].len, r->topic[i].at);
		if (!cmd_client_good(&r->c, rk_err_wire(e), RK_STR_NULL))
			return cmd_reassign_failed(r);
	}
	for (uint32_t i = 0; i < r->moves; i++)
		if (cmd_view_part(&r->view, r->move[i].topic, r->move[i].partition) == NULL) {
			cmd_read_error(&r->json, cmd_reassign_field(r, &r->move[i], "partition"),
			    "partition %.*s-%d does not exist", r->move[i].topic.len, r->move[i].topic.at, r->move[i].partition);
			text = rk_arena_print(&r->c.arena, "%s%s%.*s-%d", text == NULL ? "" : text,
			    text == NULL ? "" : ", ", r->move[i].topic.len, r->move[i].topic.at,
			    r->move[i].partition)
				   .at;
		}
	if (text == NULL)
		return 0;
	cmd_client_fail(
	    &r->c, RK_UNKNOWN_TOPIC_OR_PARTITION, "Unable to find partition: %s", text);
	return cmd_reassign_failed(r);
}

void
cmd_reassign_places(struct cmd_reassign *r)
{
	for (uint32_t b = 0; b < r->c.brokers; b++) {
		bool asked = false;
		for (uint32_t t = 0; t < r->view.topics && !asked; t++)
			for (uint32_t p = 0; p < r->view.topic[t].parts && !asked; p++)
				asked = cmd_ids_has(
				    r->view.topic[t].part[p].replicas, r->c.broker[b].id);
		/* A broker that does not answer leaves "any" in the output, as a dead one does. */
		if (asked)
			(void)!cmd_view_places(&r->places, &r->c, r->c.broker[b].id);
	}
}

static void
json_moves(const struct cmd_move *m, uint32_t count)
{
	cmd_out_array("reassignments");
	for (uint32_t i = 0; i < count; i++) {
		cmd_out_object(NULL);
		cmd_out_str("topic", m[i].topic);
		cmd_out_int("partition", m[i].partition);
		cmd_out_ints("replicas", m[i].to.at, m[i].to.len);
		cmd_out_ints("adding_replicas", m[i].adding.at, m[i].adding.len);
		cmd_out_ints("removing_replicas", m[i].removing.at, m[i].removing.len);
		cmd_out_end();
	}
	cmd_out_end();
}

static int
list(struct cmd_reassign *r)
{
	int rc = cmd_reassign_under_way(r);

	if (rc != 0)
		return rc;
	const struct cmd_move *m = r->now;
	if (cmd_out_json()) {
		json_moves(m, r->nows);
		return 0;
	}
	puts(r->nows == 0 ? "No partition reassignments found." : "Current partition reassignments:");
	for (uint32_t i = 0; i < r->nows; i++) {
		printf("%.*s-%d: replicas: %s.", m[i].topic.len, m[i].topic.at, m[i].partition,
		    cmd_ids_text(&r->c.arena, m[i].to, ","));
		if (m[i].adding.len > 0)
			printf(" adding: %s.", cmd_ids_text(&r->c.arena, m[i].adding, ","));
		if (m[i].removing.len > 0)
			printf(" removing: %s.", cmd_ids_text(&r->c.arena, m[i].removing, ","));
		putchar('\n');
	}
	return 0;
}

enum { GENERATE, EXECUTE, VERIFY, CANCEL, LIST, ACTIONS };
static const char *const actions[] = {"generate", "execute", "verify", "cancel", "list"};
/* Which options go with which actions, a bit each. */
static const struct {
	const char *name;
	uint8_t with;
} goes[] = {
    {"additional", 1 << EXECUTE},
    {"bootstrap-controller", 1 << CANCEL | 1 << LIST},
    {"broker-list", 1 << GENERATE},
    {"disable-rack-aware", 1 << GENERATE},
    {"disallow-replication-factor-change", 1 << EXECUTE},
    {"preserve-throttles", 1 << VERIFY | 1 << CANCEL},
    {"reassignment-json-file", 1 << EXECUTE | 1 << VERIFY | 1 << CANCEL},
    {"replica-alter-log-dirs-throttle", 1 << EXECUTE},
    {"throttle", 1 << EXECUTE},
    {"timeout", 1 << EXECUTE | 1 << CANCEL},
    {"topics-to-move-json-file", 1 << GENERATE},
};

static int
check(const struct cmd_args *a, int *action)
{
	bool servers = cmd_text(a, "bootstrap-server") != NULL,
	     controllers = cmd_text(a, "bootstrap-controller") != NULL;
	char line[200];
	int n = 0, rc = 0;

	for (int i = 0; i < ACTIONS; i++)
		if (cmd_given(a, actions[i])) {
			*action = i;
			n++;
		}
	if (n != 1)
		return cmd_usage(a, "Command must include exactly one action: --generate, "
				    "--execute, --verify, --cancel, --list");
	if (servers && controllers)
		return cmd_usage(
		    a, "Please don't specify both --bootstrap-server and --bootstrap-controller");
	if (!servers && !controllers)
		return cmd_usage(
		    a, "Please specify either --bootstrap-server or --bootstrap-controller");
	if (*action == GENERATE)
		rc = cmd_require(a, "broker-list", "topics-to-move-json-file", NULL);
	else if (*action != LIST)
		rc = cmd_require(a, "reassignment-json-file", NULL);
	for (uint32_t i = 0; rc == 0 && i < rk_countof(goes); i++)
		if (cmd_given(a, goes[i].name) && (goes[i].with & 1 << *action) == 0) {
			snprintf(line, sizeof line,
			    "Option \"[%s]\" can't be used with action \"[%s]\"", goes[i].name,
			    actions[*action]);
			rc = cmd_usage(a, line);
		}
	return rc;
}

static int
run(struct cmd_args *a)
{
	struct cmd_reassign *r;
	int action = LIST, rc = check(a, &action);

	if (rc != 0)
		return rc;
	r = rk_new(struct cmd_reassign);
	r->a = a;
	if (cmd_client_start(&r->c, a)) {
		if (action == GENERATE)
			rc = cmd_reassign_read(
			    r, cmd_text(a, "topics-to-move-json-file"), cmd_reassign_parse_topics);
		else if (action != LIST)
			rc = cmd_reassign_read(
			    r, cmd_text(a, "reassignment-json-file"), cmd_reassign_parse);
		if (rc == 0)
			rc = action == GENERATE  ? cmd_reassign_generate(r)
			     : action == EXECUTE ? cmd_reassign_execute(r)
			     : action == VERIFY  ? cmd_reassign_verify(r)
			     : action == CANCEL  ? cmd_reassign_cancel(r)
						 : list(r);
		cmd_client_close(&r->c);
	} else {
		rc = 1;
	}
	cmd_view_free(&r->view);
	cmd_places_free(&r->places);
	cmd_read_free(&r->json);
	rk_mem_put(r);
	return rc;
}

const struct cmd_spec cmd_reassign_partitions_spec = {
    .name = "reassign-partitions",
    .peer = "kafka-reassign-partitions",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .odd_prefix = "",
    .summary = "Reassigns partition replicas between brokers and between log directories.",
    .about = "Specify exactly one of --generate, --execute, --verify, --cancel and --list. --generate proposes an "
        "assignment, --execute starts it, --verify shows its status and removes the throttles at the end, and --cancel "
        "cancels it. --execute first prints the current assignment: save it for a rollback.\n.PP\n"
        "To minimize data movement, --generate keeps replicas in place as far as an even load and rack awareness "
        "allow. Kafka's tool generates a new, randomized assignment instead.",
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
