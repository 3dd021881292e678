/* log_dirs.c - rookery log-dirs: what each log directory of each broker holds, as JSON. */
#include "protocol/gen/describe_log_dirs.h"
#include "src/cmd/client/client.h"
#include "src/cmd/client/request/describe.h"
#include "src/cmd/jread.h"
#include "src/cmd/json_out.h"

static const struct cmd_opt opts[] = {
    {"bootstrap-server", CMD_TEXT, CMD_REQUIRED, 0, 0, "The server(s) to use for bootstrapping",
	NULL, "Brokers to connect to: host:port,..."},
    {"broker-list", CMD_TEXT, 0, 0, 0, "Broker list", "",
	"Only these broker IDs, such as 0,1,2. Empty selects all brokers."},
    {"command-config", CMD_TEXT, 0, 0, 0, "Admin client property file", NULL,
	"Properties file with client configs, such as TLS and SASL settings."},
    {"describe", CMD_FLAG, CMD_REQUIRED, 0, 0, NULL, NULL, "Describe the log directories."},
    CMD_JSON_OPTION(0),
    {"topic-list", CMD_TEXT, 0, 0, 0, "Topic list", "",
	"Only these topics, such as a,b. Empty selects all topics."},
};

struct job {
	const struct cmd_args *a;
	struct cmd_client c;
	int32_t *id;
	uint32_t ids;
	struct kp_describe_log_dirs_req req;
};

static int
cmp_id(const void *a, const void *b)
{
	return (*(const int32_t *)a > *(const int32_t *)b)
	       - (*(const int32_t *)a < *(const int32_t *)b);
}

static void
print_ids(FILE *f, const int32_t *id, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		fprintf(f, "%s%d", i == 0 ? "" : ",", id[i]);
}

static int
choose(struct job *j)
{
	const char *list = cmd_text(j->a, "broker-list");
	int32_t *all = rk_arena_get(&j->c.arena, j->c.brokers, sizeof *all), *odd;
	char **piece;
	uint32_t n = cmd_split(&j->c.arena, list, ',', &piece), odds = 0;

	for (uint32_t i = 0; i < j->c.brokers; i++)
		all[i] = j->c.broker[i].id;
	qsort(all, j->c.brokers, sizeof *all, cmp_id);
	j->id = *list == 0 ? all : rk_arena_get(&j->c.arena, n, sizeof *j->id);
	j->ids = *list == 0 ? j->c.brokers : 0;
	odd = rk_arena_get(&j->c.arena, n, sizeof *odd);
	for (uint32_t i = 0; *list != 0 && i < n; i++) {
		int64_t v;
		if (*piece[i] == 0)
			continue;
		if (!rk_str_int(rk_str_of(piece[i]), &v) || v != (int32_t)v)
			return cmd_fail(
			    j->a, "--broker-list: \"%s\" is not a broker ID", piece[i]);
		if (cmd_client_broker(&j->c, (int32_t)v) == NULL)
			odd[odds++] = (int32_t)v;
		else
			j->id[j->ids++] = (int32_t)v;
	}
	if (odds == 0)
		return 0;
	fputs("ERROR: The given brokers do not exist from --broker-list: ", stderr);
	print_ids(stderr, odd, odds);
	fputs(". Current existent brokers: ", stderr);
	print_ids(stderr, all, j->c.brokers);
	fputs("\n", stderr);
	return 1;
}

/* The request names partitions; which there are the metadata tells. */
static int
choose_topics(struct job *j)
{
	const char *list = cmd_text(j->a, "topic-list");
	struct kp_metadata_res res;
	char **piece;
	uint32_t n;

	kp_defaults(kp_api(KP_DESCRIBE_LOG_DIRS)->req, &j->req);
	j->req.topics.len = -1;
	if (*list == 0)
		return 0;
	n = cmd_split(&j->c.arena, list, ',', &piece);
	if (!cmd_metadata(&j->c, CMD_ANY, CMD_ALL_TOPICS, &res))
		return cmd_fail(j->a, "%s", j->c.why);
	j->req.topics.at = rk_arena_get(&j->c.arena, n, sizeof *j->req.topics.at);
	j->req.topics.len = 0;
	for (int32_t i = 0; i < res.topics.len; i++)
		for (uint32_t k = 0; k < n; k++) {
			if (!rk_str_is(res.topics.at[i].name, piece[k]))
				continue;
			struct kp_describe_log_dirs_req_topics *t =
			    &j->req.topics.at[j->req.topics.len++];
			int32_t parts = res.topics.at[i].partitions.len;
			t->topic = res.topics.at[i].name;
			t->partitions.at =
			    rk_arena_get(&j->c.arena, (size_t)parts, sizeof *t->partitions.at);
			for (int32_t p = 0; p < parts; p++)
				t->partitions.at[t->partitions.len++] =
				    res.topics.at[i].partitions.at[p].partition_index;
			break;
		}
	return 0;
}

static void
print_dir(struct job *j, struct rk_json_writer *w, const struct kp_describe_log_dirs_res_results *d)
{
	char name[80];

	rk_json_object(w, NULL);
	rk_json_array(w, "partitions");
	for (int32_t i = 0; i < d->topics.len; i++)
		for (int32_t k = 0; k < d->topics.at[i].partitions.len; k++) {
			const struct kp_describe_log_dirs_res_results_topics_partitions *p = &d->topics.at[i].partitions.at[k];
			struct rk_str topic = d->topics.at[i].name;
			rk_json_object(w, NULL);
			rk_json_add_str(w, "partition", rk_arena_print(&j->c.arena, "%.*s-%d", topic.len, topic.at, p->partition_index));
			rk_json_add_int(w, "size", p->partition_size);
			rk_json_add_int(w, "offsetLag", p->offset_lag);
			rk_json_add_bool(w, "isFuture", p->is_future_key);
			rk_json_end(w);
		}
	rk_json_end(w);
	rk_json_add_text(w, "error",
	    d->error_code == 0 ? NULL : cmd_java_error(rk_err_of_wire(d->error_code), name, sizeof name));
	rk_json_add_str(w, "logDir", d->log_dir);
	rk_json_end(w);
}

static void
json_dir(const struct kp_describe_log_dirs_res_results *d)
{
	cmd_out_object(NULL);
	cmd_out_str("log_dir", d->log_dir);
	cmd_out_text("error", d->error_code == 0 ? NULL : rk_err_name(rk_err_of_wire(d->error_code)));
	cmd_out_known("total_bytes", d->total_bytes);
	cmd_out_known("usable_bytes", d->usable_bytes);
	cmd_out_array("partitions");
	for (int32_t i = 0; i < d->topics.len; i++)
		for (int32_t k = 0; k < d->topics.at[i].partitions.len; k++) {
			const struct kp_describe_log_dirs_res_results_topics_partitions *p = &d->topics.at[i].partitions.at[k];
			cmd_out_object(NULL);
			cmd_out_str("topic", d->topics.at[i].name);
			cmd_out_int("partition", p->partition_index);
			cmd_out_int("size_bytes", p->partition_size);
			cmd_out_known("offset_lag", p->offset_lag);
			cmd_out_bool("is_future", p->is_future_key);
			cmd_out_end();
		}
	cmd_out_end();
	cmd_out_end();
}

static int
describe_json(struct job *j)
{
	struct kp_describe_log_dirs_res res;

	cmd_out_array("brokers");
	for (uint32_t i = 0; i < j->ids; i++) {
		if (!cmd_client_call(&j->c, j->id[i], KP_DESCRIBE_LOG_DIRS, &j->req, &res)
		    || !cmd_client_good(&j->c, res.error_code, RK_STR_NULL))
			return cmd_fail(j->a, "%s", j->c.why);
		cmd_out_object(NULL);
		cmd_out_int("broker", j->id[i]);
		cmd_out_array("log_dirs");
		for (int32_t k = 0; k < res.results.len; k++)
			json_dir(&res.results.at[k]);
		cmd_out_end();
		cmd_out_end();
	}
	cmd_out_end();
	return 0;
}

static int
describe(struct job *j)
{
	struct kp_describe_log_dirs_res *res = rk_arena_get(&j->c.arena, j->ids, sizeof *res);

	puts("Querying brokers for log directories information");
	for (uint32_t i = 0; i < j->ids; i++)
		if (!cmd_client_call(&j->c, j->id[i], KP_DESCRIBE_LOG_DIRS, &j->req, &res[i]))
			return cmd_fail(j->a, "%s", j->c.why);
	fputs("Received log directory information from brokers ", stdout);
	print_ids(stdout, j->id, j->ids);
	putchar('\n');
	struct rk_json_writer w = cmd_jackson_writer(stdout);
	rk_json_object(&w, NULL);
	rk_json_array(&w, "brokers");
	for (uint32_t i = 0; i < j->ids; i++) {
		rk_json_object(&w, NULL);
		rk_json_add_int(&w, "broker", j->id[i]);
		rk_json_array(&w, "logDirs");
		for (int32_t k = 0; k < res[i].results.len; k++)
			print_dir(j, &w, &res[i].results.at[k]);
		rk_json_end(&w);
		rk_json_end(&w);
	}
	rk_json_end(&w);
	rk_json_add_int(&w, "version", 1);
	rk_json_end(&w);
	putchar('\n');
	return 0;
}

static int
run(struct cmd_args *a)
{
	struct job j = {.a = a};
	int rc = cmd_require(a, "bootstrap-server", "describe", NULL);

	if (rc != 0)
		return rc;
	if (!cmd_client_start(&j.c, a))
		return 1;
	if (!cmd_client_brokers(&j.c))
		rc = cmd_fail(a, "%s", j.c.why);
	else if ((rc = choose(&j)) == 0 && (rc = choose_topics(&j)) == 0)
		rc = cmd_out_json() ? describe_json(&j) : describe(&j);
	cmd_client_close(&j.c);
	return rc;
}

const struct cmd_spec cmd_log_dirs_spec = {
    .name = "log-dirs",
    .peer = "kafka-log-dirs",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Shows the replicas in the log directories of brokers, and their sizes.",
    .about = "Prints two status lines and a JSON document that lists every replica in every log directory, with its "
        "size in bytes, its lag (offsetLag), and whether it is a copy that is being moved between directories "
        "(isFuture). --json omits the status lines, separates topic and partition, and adds each disk's size.",
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
