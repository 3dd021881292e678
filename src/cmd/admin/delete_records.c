/* delete_records.c - rookery delete-records: forgets the records of partitions below an offset. */
#include "protocol/gen/delete_records.h"
#include "src/cmd/client/client.h"
#include "src/cmd/client/request/describe.h"
#include "src/cmd/jread.h"

static const struct cmd_opt opts[] = {
    {"bootstrap-server", CMD_TEXT, CMD_REQUIRED, 0, 0, "server(s) to use for bootstrapping", NULL,
	"Brokers to connect to: host:port,..."},
    {"command-config", CMD_TEXT, 0, 0, 0, "command config property file path", NULL,
	"Properties file with client configs, such as TLS and SASL settings."},
    {"offset-json-file", CMD_TEXT, CMD_REQUIRED | CMD_CHANGES, 0, 0, "Offset json file path", NULL,
	"A JSON file with the offset below which to delete each partition's records (-1: the high watermark):\n"
	"{\"partitions\": [{\"topic\": \"foo\", \"partition\": 1, \"offset\": 1}], \"version\": 1}"},
};

struct cut {
	const struct rk_json *entry;
	const char *topic;
	int32_t partition, leader;
	int64_t offset, low;
	enum rk_err err;
};
struct job {
	const struct cmd_args *a;
	struct cmd_client c;
	struct cmd_read json; /* owns the topics' names */
	struct cut *cut;
	uint32_t cuts;
};

/* The partitions of the file. */
static int
parse(struct job *j)
{
	struct cmd_read *r = &j->json;
	int32_t version = cmd_read_version(r, cmd_read_object(r, r->root));
	const struct rk_json *list = rk_json_get(r->root, "partitions");

	if (!r->bad && version != 1) {
		cmd_say("Not supported version field value %d", version);
		return cmd_read_error(r, rk_json_get(r->root, "version"), "the version must be 1");
	}
	if (!r->bad && list == NULL) {
		cmd_say("Missing partitions field");
		return cmd_read_no_list(r, "partitions");
	}
	cmd_read_list(r, list);
	j->cut = rk_arena_get(&j->c.arena, rk_json_item_count(list), sizeof *j->cut);
	for (const struct rk_json *e = rk_json_items(list); e != NULL && !r->bad; e = e->next) {
		struct cut *c = &j->cut[j->cuts++];
		*c = (struct cut){.topic = cmd_read_string(r, cmd_read_field(r, e, "topic")),
		    .partition = cmd_read_int(r, cmd_read_field(r, e, "partition")),
		    .offset = cmd_read_long(r, cmd_read_field(r, e, "offset")),
		    .entry = e,
		    .leader = -1,
		    .low = -1,
		    .err = RK_UNKNOWN_TOPIC_OR_PARTITION};
		for (uint32_t k = 0; k + 1 < j->cuts && !r->bad; k++)
			if (strcmp(j->cut[k].topic, c->topic) == 0 && j->cut[k].partition == c->partition) {
				cmd_say("Offset json file contains duplicate topic partitions: %s-%d", c->topic, c->partition);
				cmd_read_repeated(r, rk_str_of(c->topic), c->partition);
				return 1;
			}
	}
	if (!r->bad)
		return 0;
	cmd_say("%s", r->why);
	return cmd_read_report(r);
}

static bool
find_leaders(struct job *j)
{
	struct kp_metadata_res res;

	if (!cmd_client_brokers(&j->c) || !cmd_metadata(&j->c, CMD_ANY, CMD_ALL_TOPICS, &res))
		return false;
	for (int32_t i = 0; i < res.topics.len; i++)
		for (int32_t k = 0; k < res.topics.at[i].partitions.len; k++)
			for (uint32_t n = 0; n < j->cuts; n++)
				if (rk_str_is(res.topics.at[i].name, j->cut[n].topic)
				    && j->cut[n].partition
					   == res.topics.at[i].partitions.at[k].partition_index) {
					j->cut[n].leader =
					    res.topics.at[i].partitions.at[k].leader_id;
					j->cut[n].err =
					    j->cut[n].leader < 0 ? RK_LEADER_NOT_AVAILABLE : RK_OK;
				}
	return true;
}

static void
ask(struct job *j, struct cut *c)
{
	struct kp_delete_records_req_topics_partitions p = {
	    .partition_index = c->partition, .offset = c->offset};
	struct kp_delete_records_req_topics t = {.name = rk_str_of(c->topic)};
	struct kp_delete_records_req req;
	struct kp_delete_records_res res;

	if (c->err != RK_OK)
		return;
	kp_defaults(kp_api(KP_DELETE_RECORDS)->req, &req);
	req.timeout_ms = 60000;
	req.topics.at = &t;
	req.topics.len = 1;
	t.partitions.at = &p;
	t.partitions.len = 1;
	if (!cmd_client_call(&j->c, c->leader, KP_DELETE_RECORDS, &req, &res)) {
		cmd_fail(j->a, "%s", j->c.why);
		c->err = j->c.err;
	} else if (res.topics.len != 1 || res.topics.at[0].partitions.len != 1) {
		c->err = RK_UNKNOWN_SERVER_ERROR;
	} else {
		c->err = rk_err_of_wire(res.topics.at[0].partitions.at[0].error_code);
		c->low = res.topics.at[0].partitions.at[0].low_watermark;
	}
}

static int delete (struct job *j)
{
	bool failed = false;

	puts("Executing records delete operation");
	if (!find_leaders(j))
		return cmd_fail(j->a, "%s", j->c.why);
	for (uint32_t i = 0; i < j->cuts; i++)
		ask(j, &j->cut[i]);
	puts("Records delete operation completed:");
	for (uint32_t i = 0; i < j->cuts; i++) {
		struct cut *c = &j->cut[i];
		char name[80];
		failed |= c->err != RK_OK;
		if (c->err == RK_OK)
			printf("partition: %s-%d\tlow_watermark: %" PRId64 "\n", c->topic,
			    c->partition, c->low);
		else
			printf("partition: %s-%d\terror: %s: %s\n", c->topic, c->partition,
			    cmd_java_error(c->err, name, sizeof name),
			    cmd_client_says(&j->c, rk_err_wire(c->err), RK_STR_NULL));
		if (c->err == RK_UNKNOWN_TOPIC_OR_PARTITION)
			cmd_read_error(&j->json, c->entry, "partition %s-%d does not exist", c->topic, c->partition);
		if (c->err == RK_OFFSET_OUT_OF_RANGE)
			cmd_read_error(&j->json, rk_json_get(c->entry, "offset"), "the offset must be -1, or from 0 to the "
			    "partition's high watermark");
	}
	return failed;
}

static int
run(struct cmd_args *a)
{
	struct job j = {.a = a};
	const char *path = cmd_text(a, "offset-json-file");
	int rc = cmd_require(a, "bootstrap-server", "offset-json-file", NULL);
	char why[300];
	size_t len;
	char *text;

	if (rc != 0)
		return rc;
	if ((text = cmd_file_read(path, &len, why, sizeof why)) == NULL) {
		cmd_say("Unable to read file %s", path);
		return cmd_fail(a, "%s", why);
	}
	j.json = (struct cmd_read){.args = a, .path = path};
	cmd_read_text(&j.json, text, len);
	rk_mem_put(text);
	if (j.json.broken) {
		cmd_say("The input string is not a valid JSON");
		return cmd_read_place(&j.json, a, path);
	}
	if (cmd_client_start(&j.c, a)) {
		rc = parse(&j);
		if (rc == 0)
			rc = delete (&j);
		cmd_client_close(&j.c);
	} else {
		rc = 1;
	}
	cmd_read_free(&j.json);
	return rc;
}

const struct cmd_spec cmd_delete_records_spec = {
    .name = "delete-records",
    .peer = "kafka-delete-records",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Deletes the records of partitions below an offset.",
    .about = "Advances the log start offset of partitions. Records below it can no longer be read. A segment file is "
        "deleted once all its records are below it. The exit status is 1 if the deletion fails for any partition.",
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
