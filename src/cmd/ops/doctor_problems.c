/* doctor_problems.c - the doctor's check of the problems that nodes report themselves (src/core/problem.tbl).
 *
 * The triage has asked every node. A node supplies the effect and the cause, and this file adds the steps. */
#include "src/cmd/ops/doctor.h"

enum { CLOCK_OFF_MS = 60000, MIB = 1 << 20, NOTES_MAX = 20 };

typedef struct kp_describe_problems_res_problems problem;

struct report {
	struct cmd_doctor *d;
	const struct cmd_probe *probe;
	const problem *x;
	int32_t node;
	struct rk_str host;
	const char *name, *place; /* as shell words */
};

static void
advise_unwritable(const struct report *r)
{
	cmd_doctor_on(r->d, r->host, "chown -R rookery: %s; chmod -R u+rwX %s; " CMD_RESTART, r->place, r->place);
}

static void
advise_failed(const struct report *r)
{
	cmd_doctor_on(r->d, r->host, "find the error about %s in the log, and repair the disk; " CMD_RESTART, r->place);
}

static void
advise_timestamps(const struct report *r)
{
	int64_t ahead_ms = r->probe->ahead_ms;

	if (llabs(ahead_ms) > CLOCK_OFF_MS) {
		cmd_doctor_on(r->d, r->host, "timedatectl set-ntp true  # the clock of broker %d is %" PRId64 " s %s this host's",
		    r->node, (int64_t)llabs(ahead_ms) / 1000, ahead_ms > 0 ? "ahead of" : "behind");
		return;
	}
	cmd_doctor_on(r->d, rk_lit("the producer's host"), "correct its clock, or the timestamps that the application sets");
	cmd_doctor_or(r->d, "the broker's time replaces the producers' timestamps",
	    "configs --alter --topic=%s --add-config message.timestamp.type=LogAppendTime", r->name);
}

static void
advise_rejected(const struct report *r)
{
	bool segment = rk_str_is(r->x->cause, "RECORD_LIST_TOO_LARGE");
	int64_t bytes = rk_min((rk_min(rk_max(r->x->value, 0), INT32_MAX) * 5 / 4 / MIB + 1) * MIB, INT32_MAX);

	if (segment || rk_str_is(r->x->cause, "MESSAGE_TOO_LARGE")) {
		cmd_doctor_mend(r->d, "configs --alter --topic=%s --add-config %s=%" PRId64, r->name,
		    segment ? "segment.bytes" : "max.message.bytes", bytes);
		cmd_doctor_on(r->d, rk_lit("the producer's host"), "alternatively, send smaller records or lower batch.size");
	} else if (rk_str_is(r->x->cause, "INVALID_TIMESTAMP")) {
		advise_timestamps(r);
	} else {
		cmd_doctor_on(r->d, rk_lit("the producer's host"), "correct the application. A compacted topic needs a key in "
		    "every record");
	}
}

static void
advise_not_created(const struct report *r)
{
	const char *key = rk_str_is(r->x->name, "__consumer_offsets") ? "offsets.topic"
	    : rk_str_is(r->x->name, "__transaction_state") ? "transaction.state.log"
	    : rk_str_is(r->x->name, "__share_group_state") ? "share.coordinator.state.topic" : "default";
	uint32_t brokers = r->d->now->sites;

	if (!rk_str_is(r->x->cause, "INVALID_REPLICATION_FACTOR"))
		cmd_doctor_on(r->d, r->host, "correct the %s.* configs in " CMD_PROPERTIES ", or the rule that refuses them", key);
	else if (brokers > 0 && r->x->value > brokers)
		cmd_doctor_on(r->d, r->host, "echo %s.replication.factor=%u >> " CMD_PROPERTIES "; " CMD_RESTART, key, brokers);
	else
		cmd_doctor_on(r->d, rk_lit("each broker that is down"), CMD_RESTART);
}

static void
advise_future(const struct report *r)
{
	const struct cmd_survey *s = r->d->now;
	const struct cmd_log *l = cmd_survey_log(s, r->x->name, r->x->partition);

	cmd_doctor_on(r->d, rk_lit("the producers' hosts"), "correct the clocks, or the timestamps that the application sets");
	if (l == NULL)
		return;
	if (cmd_doctor_is_tiered(s, l->topic)) {
		cmd_doctor_or(r->d, "frees the local disk only; older records are read from remote storage",
		    "configs --alter --topic=%s --add-config local.retention.bytes=%" PRId64, r->name,
		    cmd_setting_number(cmd_topic_config(s, l->topic, "segment.bytes"), INT32_MAX));
		return;
	}
	int64_t end = r->x->value;
	if (end <= 0 || end >= l->end) /* the command could empty the partition */
		return;
	struct rk_out out;
	struct rk_json_writer w = {.out = &out};
	rk_out_init(&out, r->d->arena);
	rk_json_object(&w, NULL);
	rk_json_array(&w, "partitions");
	rk_json_object(&w, NULL);
	rk_json_add_str(&w, "topic", l->topic->name);
	rk_json_add_int(&w, "partition", r->x->partition);
	rk_json_add_int(&w, "offset", end);
	while (w.depth > 0)
		rk_json_end(&w);
	struct rk_str json = rk_out_flat(&out, r->d->arena);
	cmd_doctor_or(r->d, rk_arena_print(r->d->arena, "in bash; deletes all records below offset %" PRId64
	    ", expired or not", end).at, "delete-records --offset-json-file <(echo %s)", rk_shell_word(r->d->arena, json));
}

static void
advise_skipped(const struct report *r)
{
	cmd_doctor_on(r->d, rk_lit("the consumer's host"), "recover the records from their source, if you need them. To "
	    "prevent this, make the consumer faster, or raise retention.ms and retention.bytes of %s", r->name);
}

static void
advise_uncleanable(const struct report *r)
{
	if (rk_str_is(r->x->cause, "INVALID_RECORD")) {
		cmd_doctor_mend(r->d, "configs --alter --topic=%s --add-config max.decompressed.message.bytes=2147483639", r->name);
		cmd_doctor_on(r->d, r->host, CMD_RESTART);
	} else if (rk_str_is(r->x->cause, "INVALID_CONFIG")) {
		cmd_doctor_on(r->d, r->host, "check that this broker can connect to the mirror's source, and resolve the problems "
		    "that rookery-cluster-mirrors --describe lists");
	} else if (rk_str_is(r->x->cause, "NO_MEMORY")) {
		cmd_doctor_on(r->d, r->host, "raise log.cleaner.dedupe.buffer.size or log.cleaner.io.buffer.load.factor, which "
		    "must allow 24 bytes for each key, or give the node more memory; " CMD_RESTART);
	} else if (rk_str_is(r->x->cause, "CORRUPT_MESSAGE")) {
		cmd_doctor_on(r->d, r->host, "a record in %s is damaged: follow \"Damaged records\" in doc/recovery.md, then "
		    "restart the node", r->place);
	} else {
		cmd_doctor_on(r->d, r->host, "check the disk of %s and its free space. The log line about this partition's "
		    "compaction names any limit to raise", r->place);
	}
}

static void
advise_damaged(const struct report *r)
{
	cmd_doctor_on(r->d, rk_lit("each broker that is down"), CMD_RESTART);
	if (r->x->value != 0)
		cmd_doctor_on(r->d, r->host, "if no other replica has these records: stop the node, delete .kafka_cleanshutdown in "
		    "%s and start it again. It then keeps only the records before the damage", r->place);
	else
		cmd_doctor_on(r->d, r->host, "check the disk of %s. If no other replica has these records, restore the segment "
		    "from a backup, or reset the consumers' offsets past them; see \"Damaged records\" in doc/recovery.md", r->place);
}

static void
advise_poll(const struct report *r)
{
	cmd_doctor_on(r->d, r->x->place, "raise the consumer's max.poll.interval.ms above the time that one poll's records "
	    "take to process, or lower its max.poll.records");
}

static void
advise_join(const struct report *r)
{
	if (rk_str_is(r->x->cause, "INVALID_SESSION_TIMEOUT"))
		cmd_doctor_on(r->d, r->x->place, "set the client's session.timeout.ms within the broker's limits");
	else if (rk_str_is(r->x->cause, "GROUP_MAX_SIZE_REACHED"))
		cmd_doctor_on(r->d, r->x->place, "run fewer members, or raise that limit on every broker");
	else
		cmd_doctor_on(r->d, r->x->place, "if this is another application than the group's members, give it its own "
		    "group.id. Otherwise give it their group.protocol and partition.assignment.strategy");
}

static void
advise_dead_letters(const struct report *r)
{
	if (rk_str_is(r->x->cause, "POLICY_VIOLATION"))
		cmd_doctor_on(r->d, r->host, "move the group's topics and its dead-letter topic %s to the same cluster", r->place);
	else if (rk_str_is(r->x->cause, "INVALID_TIMESTAMP"))
		cmd_doctor_on(r->d, r->host, "check the brokers' clocks, and the message.timestamp.* limits of %s", r->place);
	else
		cmd_doctor_on(r->d, r->host, "restore the leaders and replicas of %s, which the checks brokers, replicas and "
		    "configs name", r->place);
	cmd_doctor_or(r->d, "replace TOPIC with a topic that has errors.deadletterqueue.group.enable=true",
	    "configs --alter --group=%s --add-config errors.deadletterqueue.topic.name=TOPIC", r->name);
}

static void
advise_stuck_record(const struct report *r)
{
	cmd_doctor_on(r->d, rk_lit("the consumers' hosts"), "repair the application or the service that it waits for, or "
	    "let it reject the record");
	cmd_doctor_or(r->d, "gives up such records with a dead letter in TOPIC, which needs "
	    "errors.deadletterqueue.group.enable=true",
	    "configs --alter --group=%s --add-config errors.deadletterqueue.topic.name=TOPIC", r->name);
	cmd_doctor_or(r->d, "the group skips each record with 5 deliveries, now and in the future",
	    "configs --alter --group=%s --add-config share.delivery.count.limit=5", r->name);
}

static void
advise_transaction_timeout(const struct report *r)
{
	cmd_doctor_on(r->d, rk_lit("the producer's host"), "lower transaction.timeout.ms to the broker's limit");
	cmd_doctor_on(r->d, rk_lit("each broker"), "echo transaction.max.timeout.ms=%" PRId64 " >> " CMD_PROPERTIES "; "
	    CMD_RESTART "  # alternatively; an open transaction can then block read_committed consumers for that long",
	    r->x->value);
}

static void
advise_missing(const struct report *r)
{
	cmd_doctor_on(r->d, rk_lit("the client's host"), "correct the topic's name, or stop the client if the topic was "
	    "deleted");
	cmd_doctor_or(r->d, "if the name is right; uses the default partition count and replication factor",
	    "topics --create --topic=%s", r->name);
}

static void
advise_clone(const struct report *r)
{
	cmd_doctor_on(r->d, rk_lit("the clone's host"), "stop only the process that is not at the voter's address, which "
	    "the other nodes have in controller.quorum.bootstrap.servers or controller.quorum.voters");
}

static void
advise_certificate(const struct report *r)
{
	cmd_doctor_on(r->d, r->host, "correct or restore the files in ssl.keystore.location and ssl.truststore.location; "
	    "systemctl reload rookery. Do not restart the node first: it would use the refused files");
}

static void
advise_listener(const struct report *r)
{
	cmd_doctor_on(r->d, r->host, "remove the cause; systemctl reload rookery");
	cmd_doctor_or(r->d, "closes all listeners that are not in server.properties",
	    "configs --alter --entity-type brokers --entity-name %d --delete-config listeners", r->node);
}

static void
advise_set_aside(const struct report *r)
{
	cmd_doctor_on(r->d, r->host, "find %s -name '*.cut' -o -name '*-stray'  # lists them. Recover what you need as in "
	    "\"Records that a replica set aside\" in doc/recovery.md, and then delete them", r->place);
}

/* A code without a row gets Kafka's description of it. */
static const struct {
	const char *codes; /* between spaces */
	bool on_node;      /* otherwise on the client's host */
	const char *text;
} advice[] = {
	{ " KAFKA_STORAGE_ERROR ", true, "df -h; df -i  # the log directories need free space and free inodes. The node's log "
	    "names the file and the error" },
	{ " NOT_LEADER_OR_FOLLOWER NOT_COORDINATOR ", true, "the client keeps reaching the wrong broker. In "
	    "advertised.listeners, give each broker an address that leads only to it, and not to a load balancer" },
	{ " LISTENER_NOT_FOUND ", true, "give all brokers the same listener names" },
	{ " NOT_ENOUGH_REPLICAS NOT_ENOUGH_REPLICAS_AFTER_APPEND LEADER_NOT_AVAILABLE COORDINATOR_NOT_AVAILABLE ", true,
	    "restore the missing replicas, which the checks brokers, replicas and configs name" },
	{ " TOPIC_AUTHORIZATION_FAILED GROUP_AUTHORIZATION_FAILED TRANSACTIONAL_ID_AUTHORIZATION_FAILED "
	    "CLUSTER_AUTHORIZATION_FAILED ", true, "search the log for \"is denied\", which names the missing ACL. Add it "
	    "only if this principal should have access" },
	{ " UNKNOWN_TOPIC_OR_PARTITION UNKNOWN_TOPIC_ID ", false, "correct the topic or partition, or stop the client if the "
	    "topic was deleted" },
	{ " PRODUCER_FENCED INVALID_PRODUCER_EPOCH ", false, "give each running producer its own transactional.id, and end "
	    "transactions within transaction.timeout.ms" },
	{ " FENCED_INSTANCE_ID UNRELEASED_INSTANCE_ID ", false, "give each running consumer its own group.instance.id" },
	{ " UNKNOWN_MEMBER_ID FENCED_MEMBER_EPOCH ILLEGAL_GENERATION ", false, "the client is not a current member. Check "
	    "it for pauses beyond its session timeout or max.poll.interval.ms, and for a shared group.id" },
	{ " SASL_AUTHENTICATION_FAILED ", false, "correct the client's credentials or sasl.mechanism" },
	{ " TLS_HANDSHAKE_FAILED UNEXPECTED_TLS ILLEGAL_SASL_STATE NO_PRINCIPAL ", false, "check that the client's "
	    "security.protocol, trusted authorities and certificate fit the listener" },
	{ " CONNECTION_LIMIT CONNECTION_RATE ", true, "raise that limit, unless a client leaks connections or opens one for "
	    "each request" },
	{ " OPEN_FILES_LIMIT ", true, "raise LimitNOFILE= or ulimit -n, and restart the node" },
};

static void
advise_outcome(const struct report *r)
{
	const char *word = rk_arena_print(r->d->arena, " %.*s ", r->x->cause.len, r->x->cause.at).at, *meaning = "";

	for (size_t i = 0; i < rk_countof(advice) && word != NULL; i++)
		if (strstr(advice[i].codes, word) != NULL) {
			cmd_doctor_on(r->d, advice[i].on_node ? r->host : r->x->place, "%s", advice[i].text);
			return;
		}
	for (int err = 0; err < RK_ERR_COUNT && !rk_str_is(r->x->kind, "connections_refused"); err++)
		if (rk_str_is(r->x->cause, rk_err_name((enum rk_err)err)))
			meaning = rk_err_text((enum rk_err)err);
	cmd_doctor_on(r->d, r->x->place, "read the logs of the client and of node %d%s%s", r->node,
	    meaning[0] != '\0' ? ". The code means: " : "", meaning);
}

static const struct kind {
	const char *name;
	void (*advise)(const struct report *);
	bool critical;
	bool shared; /* every broker may report the same one */
} kinds[] = {
	{ "replica_unwritable", advise_unwritable, true, false },
	{ "replica_failed", advise_failed, true, false },
	{ "records_damaged", advise_damaged, true, false },
	{ "writes_rejected", advise_rejected, true, false },
	{ "topic_not_created", advise_not_created, true, false },
	{ "future_timestamp", advise_future, false, true },
	{ "records_skipped", advise_skipped, false, true },
	{ "uncleanable", advise_uncleanable, false, false },
	{ "poll_timeout", advise_poll, true, true },
	{ "join_rejected", advise_join, false, true },
	{ "dead_letters_failing", advise_dead_letters, false, true },
	{ "share_record_stuck", advise_stuck_record, false, true },
	{ "transaction_timeout", advise_transaction_timeout, false, true },
	{ "topic_missing", advise_missing, false, true },
	{ "controller_cloned", advise_clone, false, false },
	{ "certificate_refused", advise_certificate, false, false },
	{ "listener_failed", advise_listener, false, false },
	{ "set_aside", advise_set_aside, false, false },
	{ "requests_failing", advise_outcome, true, false },
	{ "requests_rejected", advise_outcome, false, true },
	{ "client_fenced", advise_outcome, false, true },
	{ "connections_refused", advise_outcome, false, false },
};

/* A kind of a later release is reported without steps. notes counts the notes so far; NULL: this is a finding. */
static void
report(struct cmd_doctor *d, const struct cmd_probe *p, const problem *x, uint32_t *notes)
{
	struct report r = { d, p, x, p->problems->node_id, rk_str_of(p->host), rk_shell_word(d->arena, x->name),
		rk_shell_word(d->arena, x->place) };
	const struct kind *k = NULL;

	for (size_t i = 0; i < rk_countof(kinds); i++)
		k = rk_str_is(x->kind, kinds[i].name) ? &kinds[i] : k;
	if (!cmd_doctor_once(d, "%.*s %d %s %d %.*s %.*s", x->kind.len, x->kind.at, k != NULL && k->shared ? -1 : r.node,
	    r.name, x->partition, x->cause.len, x->cause.at, x->principal.len, x->principal.len > 0 ? x->principal.at : "")
	    || (notes != NULL && ++*notes > NOTES_MAX))
		return;
	d->critical = k != NULL && k->critical;
	(notes == NULL ? cmd_doctor_found : cmd_doctor_note_with_steps)(d, "node %d: %.*s", r.node, x->text.len, x->text.at);
	if (k != NULL)
		k->advise(&r);
}

static bool
is_asked(const struct cmd_triage *t, const struct cmd_probe *p)
{
	return p->responded && p->kind != CMD_PROBE_HTTP && !cmd_probes_separate(p, cmd_triage_primary(t));
}

bool
cmd_doctor_has_problem(const struct cmd_doctor *d, const char *kind, int32_t node, struct rk_str name,
    int32_t partition)
{
	const struct cmd_triage *t = d->triage;

	for (const struct cmd_probe *p = t->probe; (d->wanted & 1u << CMD_CHECK_problems) && p < t->probe + t->probes; p++)
		for (int32_t i = 0; p->problems != NULL && i < p->problems->problems.len; i++) {
			const problem *x = &p->problems->problems.at[i];
			if ((node < 0 || p->problems->node_id == node) && x->partition == partition && rk_str_eq(x->name, name)
			    && rk_str_has_prefix(x->kind, rk_str_of(kind)))
				return true;
		}
	return false;
}

static bool
is_for_triage(struct rk_str kind)
{
	return rk_str_is(kind, "voter_moved") || rk_str_is(kind, "controller_address") || rk_str_is(kind, "broker_address");
}

/* After the findings, because one node's note may be another's finding. */
static void
report_notes(struct cmd_doctor *d)
{
	const struct cmd_triage *t = d->triage;
	uint32_t notes = 0;

	for (const struct cmd_probe *p = t->probe; p < t->probe + t->probes; p++)
		for (int32_t i = is_asked(t, p) && p->problems != NULL ? p->problems->notes.len - 1 : -1; i >= 0; i--) {
			const struct kp_describe_problems_res_notes *x = &p->problems->notes.at[i];
			report(d, p, &(problem){ x->kind, x->name, x->partition, x->text, x->place, x->cause, x->value, x->principal },
			    &notes);
		}
	if (notes > NOTES_MAX)
		cmd_doctor_note(d, "and %u more errors that have stopped or do no harm", notes - NOTES_MAX);
}

void
cmd_doctor_problems(struct cmd_doctor *d)
{
	const struct cmd_triage *t = d->triage;
	struct cmd_some blind = {0};

	for (const struct cmd_probe *p = t->probe; p < t->probe + t->probes; p++) {
		if (!is_asked(t, p))
			continue;
		if (p->problems == NULL)
			cmd_some_add(d->arena, &blind, rk_str_of(p->address), -1);
		for (int32_t i = 0; p->problems != NULL && i < p->problems->problems.len; i++)
			if (!is_for_triage(p->problems->problems.at[i].kind))
				report(d, p, &p->problems->problems.at[i], NULL);
	}
	report_notes(d);
	if (blind.count > 0)
		cmd_doctor_unseen(d, "%s: this needs Describe on the cluster, and nodes that run this release of rookery",
		    cmd_some_text(d->arena, &blind));
}
