/* cluster.c - rookery cluster: the cluster's id and endpoints; unregistering nodes; the options of day-two work. */
#include "protocol/gen/describe_cluster.h"
#include "src/cmd/bundle/support_bundle.h"
#include "src/cmd/json_out.h"
#include "src/cmd/ops/cluster_moves.h"
#include "src/cmd/ops/doctor.h"
#include "src/cmd/ops/jobs/job.h"
#include "src/cmd/security/init.h"

enum { ACT_ID, ACT_UNREGISTER, ACT_UNREGISTER_CONTROLLER, ACT_ENDPOINTS, ACT_API_VERSIONS, ACT_DRAIN, ACT_CAN_STOP,
	ACT_REPLACE, ACT_RETIRE, ACT_RESTART, ACT_BALANCE, ACT_DOCTOR, ACT_INIT, ACT_BUNDLE, ACT_MOVES };
enum { IN_DRAIN = 1 << ACT_DRAIN, IN_BALANCE = 1 << ACT_BALANCE, IN_DOCTOR = 1 << ACT_DOCTOR };
enum { IN_CAN_STOP = 1 << ACT_CAN_STOP, IN_RETIRE = 1 << ACT_RETIRE, IN_RESTART = 1 << ACT_RESTART };
enum { IN_JOBS = 1 << ACT_REPLACE | IN_RETIRE | IN_RESTART };
enum { IN_REPORTS = 1 << ACT_ID | 1 << ACT_ENDPOINTS | 1 << ACT_API_VERSIONS | 1 << ACT_CAN_STOP };
static const struct cmd_act acts[] = {
    {"cluster-id", "Print the cluster ID."},
    {"unregister", "Unregister a broker that is permanently gone."},
    {"unregister-controller",
	"Unregister a controller that is permanently gone. This does not remove it from the voters."},
    {"list-endpoints", "List the addresses of the brokers or controllers."},
    {"api-versions", "Show the API versions that each broker or controller supports."},
    {"drain", "drain ID: move all replicas and leaders off a broker, or back to it (--undo)."},
    {"can-stop", "can-stop ID: check whether a node can be stopped safely. Exits with 0 if it can, 1 if it cannot, "
        "and 2 if the check failed."},
    {"replace", "replace ID: let a new node with empty disks take the place of a lost one, also in the quorum."},
    {"retire", "retire ID: move all replicas off a node, remove it from the quorum, and unregister it once it "
        "has stopped."},
    {"restart", "restart --exec COMMAND: restart all nodes without downtime, a rack at a time and the active "
        "controller last."},
    {"balance", "Reassign replicas and leaders to even out size, write rate and counts across brokers, and to spread "
        "replicas across racks."},
    {"doctor", "Diagnose problems and print a fix for each. Exits with 0 if there are none, 1 if there are, and 2 if "
        "the check failed. Skipped checks are listed on standard error."},
    {"init", "init DIR --hosts a,b,c: write the server.properties and format script of each node of a new cluster "
        "without TLS and authentication, or add brokers to a cluster that init created."},
    {"support-bundle", "Write the cluster's configs, metadata and metrics and the doctor's findings into one archive, "
        "without secrets or records."},
    {"moves", "Show the replicas that move between brokers or log directories, why, and for how long, "
	"and why a repair waits. "
        "Can also pause automatic repair and balancing."},
    {NULL, NULL},
};
static const struct cmd_opt opts[] = {
    {"bootstrap-server", CMD_TEXT, 0, 'b', 0, "BOOTSTRAP_SERVER", NULL,
	"Brokers to connect to: host:port,..."},
    {"bootstrap-controller", CMD_TEXT, 0, 'C', 0, "BOOTSTRAP_CONTROLLER", NULL,
	"Controllers to connect to, instead of brokers: host:port,..."},
    {"config", CMD_TEXT, CMD_OLD, 0, 0, "CONFIG", NULL, "Use --command-config instead."},
    {"command-config", CMD_TEXT, 0, 'c', 0, "COMMAND_CONFIG", NULL,
	"Properties file with client configs, such as TLS and SASL settings."},
    {"id", CMD_INT, 0, 'i', 1 << ACT_UNREGISTER | 1 << ACT_UNREGISTER_CONTROLLER, "ID", NULL,
	"The ID of the broker or controller to unregister."},
    {"include-fenced-brokers", CMD_FLAG, 0, 0, 1 << ACT_ENDPOINTS, NULL, NULL,
	"Also list fenced brokers."},
    {"wait", CMD_FLAG, 0, 0, IN_DRAIN | IN_CAN_STOP, NULL, NULL,
	"drain: wait until the reassignments finish, and show their progress. can-stop: wait until the node can be "
	"stopped, unless waiting cannot help."},
    {"accept-downtime", CMD_FLAG, 0, 0, IN_CAN_STOP | IN_RESTART, NULL, NULL,
	"Allow a stop that waiting cannot make safer, as when the broker has a partition's only replica."},
    {"accept-loss", CMD_FLAG, 0, 0, 1 << ACT_REPLACE, NULL, NULL,
	"Replace the node even if it has the only copy of some records, which are then lost."},
    {"exec", CMD_TEXT, 0, 0, IN_RETIRE | IN_RESTART, "COMMAND", NULL,
	"The shell command that restarts a node, or with retire stops it for good. It gets the node in the environment "
	"variables NODE_ID and NODE_HOST."},
    {"nodes", CMD_TEXT, 0, 0, IN_RESTART, "ID,...", NULL, "Restart only these nodes."},
    {"undo", CMD_FLAG, 0, 0, IN_DRAIN, NULL, NULL,
	"Move the drained replicas back to the broker. With --wait, also restore its leaders."},
    {"dry-run", CMD_FLAG, 0, 0, IN_DRAIN | IN_BALANCE | IN_JOBS, NULL, NULL,
	"Print the plan without executing it. drain and balance also print it as JSON for reassign-partitions."},
    {"throttle", CMD_LONG, CMD_SIZE, 0, IN_DRAIN | IN_RETIRE | IN_BALANCE, "THROTTLE", NULL,
	"Replication throttle in bytes per second, for each broker and direction (default: 50000000 for balance, "
	"otherwise none). It is removed at the end; drain removes it only with --wait."},
    {"save", CMD_TEXT, 0, 0, IN_DRAIN, "FILE", NULL,
	"The file that stores the original assignment for --undo (default: drain-ID.json)."},
    {"sample", CMD_INT, 0, 0, IN_DRAIN | IN_RETIRE | IN_BALANCE | IN_DOCTOR, "SECONDS", NULL,
	"How long to sample the cluster to measure rates (default: 2 for drain and retire, otherwise 10). 0 skips "
	"sampling."},
    {"tolerance", CMD_INT, 0, 0, IN_BALANCE | IN_DOCTOR, "PERCENT", NULL,
	"How far a broker's load can deviate from the mean, in percent (default: 10 for balance, 25 for doctor)."},
    {"topic", CMD_TEXT, 0, 0, IN_BALANCE, "TOPIC,...", NULL, "Move only these topics: names or regular expressions."},
    {"min-replicas", CMD_INT, 0, 0, IN_BALANCE, "COUNT", NULL,
        "Raise the replication factor of partitions that have fewer replicas than this."},
    {"cancel", CMD_FLAG, 0, 0, IN_BALANCE, NULL, NULL,
	"Cancel all reassignments in progress, including those started by other tools, and remove all replication "
	"throttles. The controller's own moves continue."},
    {"only", CMD_TEXT, 0, 0, IN_DOCTOR, "CHECK,...", NULL, "Run only these checks. The checks are:"
#define CHECK(name, text) " " #name
#include "src/cmd/ops/doctor.tbl"
#undef CHECK
	"."},
    {"skip", CMD_TEXT, 0, 0, IN_DOCTOR, "CHECK,...", NULL, "Run all checks except these."},
    {"stuck", CMD_INT, 0, 0, IN_DOCTOR, "SECONDS", "300",
	"Report stalled groups, open transactions and lagging mirrors after this many seconds."},
    {"hosts", CMD_TEXT, 0, 0, 1 << ACT_INIT, "HOST[:PORT],...", NULL,
	"The host names by which clients and other nodes reach the nodes. Each node uses PORT (default: 9092) and the next "
	"port. The first three nodes are also controllers; with fewer hosts, only the first is."},
    {"log-dir", CMD_TEXT, 0, 0, 1 << ACT_INIT, "PATH", "data",
	"The log.dirs of each node. With a relative path, a node must be started in its directory."},
    {"output", CMD_TEXT, 0, 0, 1 << ACT_BUNDLE, "FILE", NULL,
	"The archive to create. It must not exist (default: rookery-support-TIME.tar.gz)."},
    {"timeout", CMD_INT, 0, 0, 1 << ACT_BUNDLE | IN_CAN_STOP | IN_JOBS, "SECONDS", NULL,
	"support-bundle: stop collecting after this many seconds, and list what is missing (default: 30). Otherwise: how "
	"long to wait for a node at each step (default: 600 for restart, otherwise no limit)."},
    {"metrics", CMD_TEXT, 0, 0, 1 << ACT_BUNDLE, "HOST:PORT,...", NULL,
	"Also collect metrics and health checks from these addresses (rookery.http.listeners)."},
    {"pause", CMD_MAYBE, 0, 0, 1 << ACT_MOVES, "DURATION", NULL,
	"Start no repair and no balancing for this long, such as 30m, 2h or 1d (default: 1h). Moves in progress finish."},
    {"resume", CMD_FLAG, 0, 0, 1 << ACT_MOVES, NULL, NULL, "End the pause."},
    {"json", CMD_FLAG, CMD_JSON, 0, IN_REPORTS | IN_DOCTOR | 1 << ACT_MOVES, NULL, NULL,
	"Print the result as one JSON object. doctor prints one object on each line, as findings arrive."},
};

static int
cluster_id(const struct cmd_args *a, struct cmd_client *c)
{
	struct kp_describe_cluster_res res;

	if (!cmd_client_describe(c, false, &res))
		return cmd_fail(a, "%s", c->why);
	if (cmd_out_json())
		cmd_out_str("cluster_id", res.cluster_id);
	else
		printf("Cluster ID: %.*s\n", res.cluster_id.len, res.cluster_id.at);
	return 0;
}

static int
unregister(const struct cmd_args *a, struct cmd_client *c)
{
	int32_t id = (int32_t)cmd_number(a, "id", -1);
	bool known;

	if (!cmd_unregister_broker(c, id, &known)) {
		if (known)
			return cmd_fail(a, "%s", c->why);
		printf("The target cluster does not support the broker unregistration API.\n");
		return 1;
	}
	printf("Broker %d is no longer registered.\n", id);
	return 0;
}

static int
unregister_controller(const struct cmd_args *a, struct cmd_client *c)
{
	int32_t id = (int32_t)cmd_number(a, "id", -1);
	bool known;

	if (!cmd_client_forget_controller(c, id, &known)) {
		if (known)
			return cmd_fail(a, "%s", c->why);
		printf("The target cluster does not support the controller unregistration API.\n");
		return 1;
	}
	printf("Controller %d is no longer registered.\n", id);
	return 0;
}

static int
endpoints_json(const struct cmd_client *c, const struct kp_describe_cluster_res *res)
{
	cmd_out_array("endpoints");
	for (int32_t i = 0; i < res->brokers.len; i++) {
		const struct kp_describe_cluster_res_brokers *b = &res->brokers.at[i];
		cmd_out_object(NULL);
		cmd_out_int("id", b->broker_id);
		cmd_out_str("host", b->host);
		cmd_out_int("port", b->port);
		cmd_out_str("rack", b->rack);
		cmd_out_bool("fenced", b->is_fenced);
		cmd_out_text("type", c->controllers ? "controller" : "broker");
		cmd_out_end();
	}
	cmd_out_end();
	return 0;
}

static int
endpoints(const struct cmd_args *a, struct cmd_client *c)
{
	struct kp_describe_cluster_res res;
	int host = 0, rack = 0;

	if (!cmd_client_describe(c, cmd_given(a, "include-fenced-brokers"), &res))
		return cmd_fail(a, "%s", c->why);
	if (cmd_out_json())
		return endpoints_json(c, &res);
	for (int32_t i = 0; i < res.brokers.len; i++) {
		host = (int)rk_max(host, res.brokers.at[i].host.len);
		rack = (int)rk_max(rack, res.brokers.at[i].rack.len);
	}
	host = host == 0 ? 10 : host;
	rack = rack == 0 ? 10 : rack;
	printf("%-10s %-*s %-10s %-*s %s%-15s\n", "ID", host, "HOST", "PORT", rack, "RACK",
	    c->controllers ? "" : "STATE      ", "ENDPOINT_TYPE");
	for (int32_t i = 0; i < res.brokers.len; i++) {
		struct kp_describe_cluster_res_brokers *b = &res.brokers.at[i];
		printf("%-10d %-*.*s %-10d %-*.*s %s%-15s\n", b->broker_id, host, b->host.len,
		    b->host.at, b->port, rack, b->rack.len < 0 ? 4 : b->rack.len,
		    b->rack.len < 0 ? "null" : b->rack.at,
		    c->controllers ? ""
		    : b->is_fenced ? "fenced     "
				   : "unfenced   ",
		    c->controllers ? "controller" : "broker");
	}
	return 0;
}

/* The actions that take a node's ID. */
static int
about_one(const struct cmd_args *a)
{
	int64_t id;

	if (a->rest_count == 0)
		return cmd_usage(a, "argument ID is required");
	if (!rk_str_int(rk_str_of(a->rest[0]), &id) || id < 0 || id != (int32_t)id)
		return cmd_usage(a, "argument ID: must be a broker ID");
	return a->act == ACT_DRAIN ? cmd_cluster_drain(a, (int32_t)id)
	    : a->act == ACT_REPLACE ? cmd_cluster_replace(a, (int32_t)id)
	    : a->act == ACT_RETIRE ? cmd_cluster_retire(a, (int32_t)id) : cmd_cluster_can_stop(a, (int32_t)id);
}

static int
doctor(const struct cmd_args *a)
{
	bool json = cmd_out_json();

	/* Findings are streamed, so the single document that --json collects is dropped. */
	cmd_out_discard();
	(void)cmd_out_finish(1);
	return cmd_doctor_run(a, stdout, stderr, json);
}

/* The actions that Kafka's command does not have. */
static int
day_two(const struct cmd_args *a)
{
	if (cmd_given(a, "bootstrap-controller") && a->act != ACT_DOCTOR)
		return cmd_usage(
		    a, "argument --bootstrap-controller/-C: this action requires --bootstrap-server");
	if (cmd_number(a, "sample", 0) < 0 || cmd_number(a, "sample", 0) > 3600)
		return cmd_usage(a, "argument --sample: must be from 0 to 3600");
	if (cmd_number(a, "tolerance", 1) < 1 || cmd_number(a, "tolerance", 1) > 100)
		return cmd_usage(a, "argument --tolerance: must be from 1 to 100");
	if (cmd_number(a, "timeout", 1) < 1)
		return cmd_usage(a, "argument --timeout: must be at least 1");
	if (a->act == ACT_RESTART)
		return cmd_cluster_restart(a);
	return a->act == ACT_BALANCE ? cmd_cluster_balance(a) : a->act == ACT_DOCTOR ? doctor(a) : about_one(a);
}

static int
run(struct cmd_args *a)
{
	struct cmd_client c;
	char line[200];
	bool one = a->act >= ACT_DRAIN && a->act <= ACT_RETIRE;
	bool brokers = cmd_given(a, "bootstrap-server"),
	     controllers = cmd_given(a, "bootstrap-controller");
	int rc;

	if (a->act == ACT_INIT)
		return cmd_cluster_init(a);
	if (brokers == controllers && !(brokers && a->act == ACT_BUNDLE))
		return cmd_usage(a, brokers ? "argument --bootstrap-controller/-C: not allowed "
					      "with argument --bootstrap-server/-b"
					    : "one of the arguments --bootstrap-server/-b "
					      "--bootstrap-controller/-C is required");
	if (a->rest_count > (one ? 1u : 0u)) {
		snprintf(line, sizeof line, "unrecognized arguments: '%.100s'", a->rest[one]);
		return cmd_usage(a, line);
	}
	if (cmd_given(a, "config") && cmd_given(a, "command-config"))
		return cmd_say("--config and --command-config cannot be specified together.");
	if (a->act == ACT_BUNDLE)
		return cmd_cluster_support_bundle(a);
	if (a->act == ACT_MOVES)
		return cmd_cluster_moves(a);
	if (a->act >= ACT_DRAIN)
		return day_two(a);
	if ((a->act == ACT_UNREGISTER || a->act == ACT_UNREGISTER_CONTROLLER) && !cmd_given(a, "id"))
		return cmd_usage(a, "argument --id/-i is required");
	if (a->act == ACT_ENDPOINTS && controllers && cmd_given(a, "include-fenced-brokers"))
		return cmd_say("The option --include-fenced-brokers is only supported with "
			       "--bootstrap-server option");
	if (!cmd_client_start(&c, a))
		return 1;
	rc = a->act == ACT_ID           ? cluster_id(a, &c)
	     : a->act == ACT_UNREGISTER ? unregister(a, &c)
	     : a->act == ACT_UNREGISTER_CONTROLLER ? unregister_controller(a, &c)
	     : a->act == ACT_API_VERSIONS ? cmd_api_versions(a, &c)
					: endpoints(a, &c);
	cmd_client_close(&c);
	return rc;
}

const struct cmd_spec cmd_cluster_spec = {
    .name = "cluster",
    .peer = "kafka-cluster",
    .style = CMD_ARGPARSE,
    .opt = opts,
    .count = rk_countof(opts),
    .act = acts,
    .summary = "Shows the cluster ID and endpoints, diagnoses problems, balances brokers, and restarts, replaces and "
        "retires nodes.",
    .about = "Connects to brokers (--bootstrap-server) or controllers (--bootstrap-controller).\n.PP\n"
        "drain, can-stop, replace, retire, restart, balance and doctor are additions to Kafka's command. They also "
        "work with Apache Kafka brokers.\n.PP\n"
        "replace, retire and restart print their plan first, and refuse it if it would lose records or the quorum. "
        "After an interruption, run the same command again to continue.\n.PP\n"
        "The log directories of a drained broker are cordoned, so that no new partitions are placed on it. drain 3 "
        "--undo --wait reverses the drain.\n.PP\n"
        "balance moves a few partitions at a time. If a signal interrupts it, it cancels the reassignments in progress "
        "and removes the throttle. Run the same command again to continue.\n.PP\n"
        "support-bundle also works during an outage, and lists what it could not collect. It accepts both bootstrap "
        "options together, to include dedicated controllers.\n.PP\n"
        "doctor changes nothing. It asks all nodes in parallel and prints the root cause of an outage first. It "
        "prints each finding with a fix, and lists on standard error what it could not check. With "
        "--bootstrap-controller it checks the quorum, and looks for full or hung disks and expired certificates on the "
        "controllers. Its checks are:"
#define CHECK(name, text) "\n.PP\n" #name ": " text
#include "src/cmd/ops/doctor.tbl"
#undef CHECK
	,
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
