/* cluster.c - rookery cluster: the cluster's id and endpoints; unregistering nodes; the options of day-two work. */
#include "protocol/gen/describe_cluster.h"
#include "protocol/gen/unregister_broker.h"
#include "protocol/gen/unregister_controller.h"
#include "src/cmd/ops/doctor.h"
#include "src/cmd/ops/drain.h"

enum { ACT_ID, ACT_UNREGISTER, ACT_UNREGISTER_CONTROLLER, ACT_ENDPOINTS, ACT_API_VERSIONS, ACT_DRAIN, ACT_CAN_STOP,
	ACT_BALANCE, ACT_DOCTOR };
enum { IN_DRAIN = 1 << ACT_DRAIN, IN_BALANCE = 1 << ACT_BALANCE, IN_DOCTOR = 1 << ACT_DOCTOR };
static const struct cmd_act acts[] = {
    {"cluster-id", "Print the cluster's id."},
    {"unregister", "Make the cluster forget a broker that will not come back."},
    {"unregister-controller",
	"Make the cluster forget a controller that will not come back; it stays a voter if it is one."},
    {"list-endpoints", "List where brokers or controllers are reached."},
    {"api-versions", "Show which requests each broker or controller understands."},
    {"drain", "drain ID: move replicas and leaderships away from a broker, or back (--undo)."},
    {"can-stop", "can-stop ID: whether all would go on without the broker: 0, or 1 and what would "
		 "not (2: not known)."},
    {"balance", "Move replicas and leaderships until brokers carry the same bytes, rates and numbers, racks apart."},
    {"doctor", "Look for what is wrong, and say what mends it: 0 and no word when nothing is, else 1 (2: nobody could "
	       "be asked)."},
    {NULL, NULL},
};
static const struct cmd_opt opts[] = {
    {"bootstrap-server", CMD_TEXT, 0, 'b', 0, "BOOTSTRAP_SERVER", NULL,
	"Brokers to ask: host:port,..."},
    {"bootstrap-controller", CMD_TEXT, 0, 'C', 0, "BOOTSTRAP_CONTROLLER", NULL,
	"Controllers to ask, instead of brokers."},
    {"config", CMD_TEXT, CMD_OLD, 0, 0, "CONFIG", NULL, "As --command-config."},
    {"command-config", CMD_TEXT, 0, 'c', 0, "COMMAND_CONFIG", NULL,
	"A properties file with client settings."},
    {"id", CMD_INT, 0, 'i', 1 << ACT_UNREGISTER | 1 << ACT_UNREGISTER_CONTROLLER, "ID", NULL,
	"The broker or controller to unregister."},
    {"include-fenced-brokers", CMD_FLAG, 0, 0, 1 << ACT_ENDPOINTS, NULL, NULL,
	"Brokers that are fenced, too."},
    {"wait", CMD_FLAG, 0, 0, IN_DRAIN, NULL, NULL, "Wait until it is done, with progress."},
    {"undo", CMD_FLAG, 0, 0, IN_DRAIN, NULL, NULL,
	"Bring back what the drain moved away, and with --wait the leaderships."},
    {"dry-run", CMD_FLAG, 0, 0, IN_DRAIN | IN_BALANCE, NULL, NULL,
	"Show what would be moved, also as JSON for reassign-partitions, and do nothing."},
    {"throttle", CMD_LONG, 0, 0, IN_DRAIN | IN_BALANCE, "THROTTLE", NULL,
	"Bytes a second that each broker may send, and fetch, for the moves (drain: no limit; balance: 50000000). It is "
	"taken away at the end; by drain with --wait."},
    {"save", CMD_TEXT, 0, 0, IN_DRAIN, "FILE", NULL,
	"The file for the way back (default: drain-ID.json)."},
    {"sample", CMD_INT, 0, 0, IN_DRAIN | IN_BALANCE | IN_DOCTOR, "SECONDS", NULL,
	"How long the cluster is watched for its rates (drain: 2; else 10); 0: not at all."},
    {"tolerance", CMD_INT, 0, 0, IN_BALANCE | IN_DOCTOR, "PERCENT", NULL,
	"How far from the mean a broker may be (balance: 10; doctor: 25)."},
    {"topic", CMD_TEXT, 0, 0, IN_BALANCE, "TOPIC,...", NULL, "Move only these topics; regular expressions will do."},
    {"min-replicas", CMD_INT, 0, 0, IN_BALANCE, "COUNT", NULL, "Give partitions that have fewer replicas so many."},
    {"cancel", CMD_FLAG, 0, 0, IN_BALANCE, NULL, NULL,
	"Take back all moves that are under way, whoever began them, and all throttles of replication."},
    {"only", CMD_TEXT, 0, 0, IN_DOCTOR, "CHECK,...", NULL, "Only these checks, of:"
#define CHECK(name, text) " " #name
#include "src/cmd/ops/doctor.tbl"
#undef CHECK
	"."},
    {"skip", CMD_TEXT, 0, 0, IN_DOCTOR, "CHECK,...", NULL, "All checks but these."},
    {"stuck", CMD_INT, 0, 0, IN_DOCTOR, "SECONDS", "300",
	"How long a record may wait for a group that stands still, and a transaction be open."},
};

static int
cluster_id(const struct cmd_args *a, struct cmd_client *c)
{
	struct kp_describe_cluster_res res;

	if (!cmd_client_describe(c, false, &res))
		return cmd_fail(a, "%s", c->why);
	printf("Cluster ID: %.*s\n", res.cluster_id.len, res.cluster_id.at);
	return 0;
}

static int
unregister(const struct cmd_args *a, struct cmd_client *c)
{
	struct kp_unregister_broker_req req = {.broker_id = (int32_t)cmd_number(a, "id", -1)};
	struct kp_unregister_broker_res res;

	do {
		if (!cmd_client_call(c, CMD_DECIDER, KP_UNREGISTER_BROKER, &req, &res)) {
			if (c->err != RK_UNSUPPORTED_VERSION)
				return cmd_fail(a, "%s", c->why);
			printf(
			    "The target cluster does not support the broker unregistration API.\n");
			return 1;
		}
	} while (cmd_client_again(c, rk_err_of_wire(res.error_code)));
	if (!cmd_client_good(c, res.error_code, res.error_message))
		return cmd_fail(a, "%s", c->why);
	printf("Broker %d is no longer registered.\n", req.broker_id);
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
endpoints(const struct cmd_args *a, struct cmd_client *c)
{
	struct kp_describe_cluster_res res;
	int host = 0, rack = 0;

	if (!cmd_client_describe(c, cmd_given(a, "include-fenced-brokers"), &res))
		return cmd_fail(a, "%s", c->why);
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

/* The broker that drain and can-stop speak of. */
static int
about_one(const struct cmd_args *a)
{
	int64_t id;

	if (a->rest_count == 0)
		return cmd_usage(a, "argument ID is required");
	if (!rk_str_int(rk_str_of(a->rest[0]), &id) || id < 0 || id != (int32_t)id)
		return cmd_usage(a, "argument ID: a broker's number is meant");
	return a->act == ACT_DRAIN ? cmd_cluster_drain(a, (int32_t)id)
				   : cmd_cluster_can_stop(a, (int32_t)id);
}

/* The actions that Kafka's command does not have. */
static int
day_two(const struct cmd_args *a)
{
	if (cmd_given(a, "bootstrap-controller"))
		return cmd_usage(
		    a, "argument --bootstrap-controller/-C: brokers are asked (--bootstrap-server)");
	if (cmd_number(a, "sample", 0) < 0 || cmd_number(a, "sample", 0) > 3600)
		return cmd_usage(a, "argument --sample: 0 to 3600");
	if (cmd_number(a, "tolerance", 1) < 1 || cmd_number(a, "tolerance", 1) > 100)
		return cmd_usage(a, "argument --tolerance: 1 to 100");
	return a->act == ACT_BALANCE ? cmd_cluster_balance(a) : a->act == ACT_DOCTOR ? cmd_cluster_doctor(a) : about_one(a);
}

static int
run(struct cmd_args *a)
{
	struct cmd_client c;
	char line[200];
	bool one = a->act == ACT_DRAIN || a->act == ACT_CAN_STOP;
	bool brokers = cmd_given(a, "bootstrap-server"),
	     controllers = cmd_given(a, "bootstrap-controller");
	int rc;

	if (brokers == controllers)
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
    .summary = "Shows the cluster's id and endpoints, finds what is wrong, balances, drains and unregisters.",
    .about = "Asks brokers (--bootstrap-server) or controllers (--bootstrap-controller).\n.PP\n"
	     "drain, can-stop, balance and doctor are not in Kafka's command; they work against its brokers, too.\n.PP\n"
	     "To take broker 3 out for good: drain 3 "
	     "--wait; can-stop 3; stop it; unregister --id 3. For a while: can-stop 3, stop it, "
	     "start it, and wait until can-stop says 0 for the next one. While a broker is drained "
	     "its directories are cordoned, so that no new partition is placed on it; drain 3 "
	     "--undo --wait brings everything back.\n.PP\n"
	     "balance moves a few partitions at a time. A signal takes those back that are under way and removes the "
	     "throttle; the same command goes on from there.\n.PP\n"
	     "doctor changes nothing. It prints each finding with what mends it, and on standard error what it could not "
	     "look at. Its checks:"
#define CHECK(name, text) "\n.PP\n" #name ": " text
#include "src/cmd/ops/doctor.tbl"
#undef CHECK
	,
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
