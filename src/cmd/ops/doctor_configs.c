/* doctor_configs.c - the doctor's check of what topics and brokers are set to. */
#include "src/cmd/ops/doctor.h"
#include "src/config/identity/user_groups.h"

enum { NAMED_MAX = 10, SAFE_REPLICAS = 3 };
#define MIN_ISR "min.insync.replicas"
#define UNCLEAN "unclean.leader.election.enable"

/* What is told once for all topics. */
struct all {
	int64_t open; /* brokers that can take replicas */
	struct cmd_some lone, alone, unclean, throttled;
	const char *lone_list;
};

static int32_t
factor(const struct cmd_topic *t)
{
	int32_t least = INT32_MAX;

	for (uint32_t i = 0; i < t->parts; i++)
		least = (int32_t)rk_min(least, t->part[i].replicas.len - t->part[i].removing.len);
	return least;
}

static void
set_topic(struct cmd_doctor *d, const struct cmd_topic *t, const char *key, const char *value)
{
	cmd_doctor_mend(d, "configs --alter --topic=%s --add-config %s=%s", rk_shell_word(d->arena, t->name), key, value);
}

static void
set_brokers(struct cmd_doctor *d, const char *key, const char *how)
{
	if (strncmp(key, "log.", 4) == 0)
		cmd_doctor_or(d, "may shorten retention and delete records", "configs --alter %s", how);
	else
		cmd_doctor_mend(d, "configs --alter %s", how);
}

static void
set_cluster(struct cmd_doctor *d, const char *key, struct rk_str value)
{
	bool list = memchr(value.at, ',', (size_t)value.len) != NULL;
	struct rk_str pair = rk_arena_print(d->arena, list ? "%s=[%.*s]" : "%s=%.*s", key, value.len, value.at);

	set_brokers(d, key, rk_arena_print(d->arena, "--entity-type brokers --entity-default --add-config %s",
				rk_shell_word(d->arena, pair)).at);
}

static void
one_topic(struct cmd_doctor *d, const struct cmd_topic *t, struct all *all)
{
	struct cmd_setting isr = cmd_topic_config(d->now, t, MIN_ISR), unclean = cmd_topic_config(d->now, t, UNCLEAN);
	int64_t need = cmd_setting_number(isr, -1), has = factor(t);
	const char *name = rk_shell_word(d->arena, t->name);

	if (has == 1 && all->open > 1) {
		cmd_some_add(d->arena, &all->lone, t->name, -1);
		if (all->lone.count <= NAMED_MAX)
			all->lone_list = all->lone.count == 1 ? name : rk_arena_print(d->arena, "%s,%s", all->lone_list, name).at;
	}
	if (has > 1 && need >= has) {
		cmd_doctor_found(d, "%s has %" PRId64 " replicas and " MIN_ISR "=%" PRId64 ": acks=all writes fail "
		    "whenever one broker is down", name, has, need);
		if (has >= SAFE_REPLICAS || need >= SAFE_REPLICAS || all->open < SAFE_REPLICAS)
			set_topic(d, t, MIN_ISR, rk_arena_print(d->arena, "%" PRId64, has - 1).at);
		else if (cmd_doctor_may_place(d, CMD_REASSIGNS))
			cmd_doctor_mend(d, "cluster balance --topic=%s --min-replicas %d", name, SAFE_REPLICAS);
	}
	if (has >= SAFE_REPLICAS && need == 1 && isr.origin != CMD_OF_TOPIC) {
		cmd_some_add(d->arena, &all->alone, t->name, -1);
	} else if (has >= SAFE_REPLICAS && need == 1) {
		cmd_doctor_found(d, "%s has " MIN_ISR "=1: an acks=all write can be acknowledged by only one of its "
		    "%" PRId64 " replicas", name, has);
		set_topic(d, t, MIN_ISR, "2");
	}
	if (has > 1 && rk_str_is(unclean.value, "true") && unclean.origin != CMD_OF_TOPIC) {
		cmd_some_add(d->arena, &all->unclean, t->name, -1);
	} else if (has > 1 && rk_str_is(unclean.value, "true")) {
		cmd_doctor_found(d, "%s has " UNCLEAN "=true: an out-of-sync replica can become leader and lose "
		    "acknowledged records", name);
		set_topic(d, t, UNCLEAN, "false");
	}
	const struct cmd_topic *then = cmd_view_topic(&d->before->view, t->name);
	if (then != NULL && cmd_topic_throttled(d->now, t) == CMD_SOME_REPLICAS
	    && cmd_topic_throttled(d->before, then) == CMD_SOME_REPLICAS)
		cmd_some_add(d->arena, &all->throttled, t->name, -1);
}

static void
all_topics(struct cmd_doctor *d, const struct all *all)
{
	if (all->lone.count > 0) {
		bool named = all->lone.count <= NAMED_MAX;
		cmd_doctor_found(d,
		    "replication factor 1, so a disk failure loses data: %s", cmd_some_text(d->arena, &all->lone));
		if (cmd_doctor_may_place(d, CMD_REASSIGNS))
			cmd_doctor_mend(d, "cluster balance%s%s --min-replicas %" PRId64, named ? " --topic=" : "",
			    named ? all->lone_list : "", rk_min(all->open, SAFE_REPLICAS));
	}
	if (all->alone.count > 0) {
		cmd_doctor_found(d,
		    "the broker default " MIN_ISR "=1 lets a single replica acknowledge acks=all writes: %s",
		    cmd_some_text(d->arena, &all->alone));
		set_cluster(d, MIN_ISR, rk_lit("2"));
	}
	if (all->unclean.count > 0) {
		cmd_doctor_found(d, "the broker default " UNCLEAN "=true lets an out-of-sync replica become leader and "
		    "lose acknowledged records: %s",
		    cmd_some_text(d->arena, &all->unclean));
		set_cluster(d, UNCLEAN, rk_lit("false"));
	}
	if (all->throttled.count > 0 && d->now->moves + d->before->moves == 0 && d->now->no_moves == NULL) {
		cmd_doctor_found(d, "no reassignment is in progress, but a leftover replication throttle slows "
		    "replicas that are catching up: %s",
		    cmd_some_text(d->arena, &all->throttled));
		cmd_doctor_mend(d, "cluster balance --cancel");
	}
}

/* --- brokers */

/* What a broker without log.retention.ms applies. Null: it has not responded. */
static struct rk_str
derived_retention_ms(struct cmd_doctor *d, const struct cmd_site *b)
{
	struct cmd_setting hours = cmd_site_config(b, "log.retention.hours");
	int64_t minutes = cmd_setting_number(cmd_site_config(b, "log.retention.minutes"), cmd_setting_number(hours, 0) * 60);

	return hours.value.len < 0 ? RK_STR_NULL : rk_arena_print(d->arena, "%" PRId64, rk_max(minutes * 60000, -1));
}

/* What most brokers have; among equals what the first one has. Null: nobody tells. */
static struct rk_str
usual(struct cmd_doctor *d, const char *key, struct rk_str *of)
{
	const struct cmd_survey *s = d->now;
	struct rk_str best = RK_STR_NULL;
	uint32_t most = 0, set = 0;

	for (uint32_t i = 0; i < s->sites; i++) {
		of[i] = cmd_site_config(&s->site[i], key).value;
		set += of[i].len >= 0 || cmd_site_config(&s->site[i], "log.retention.minutes").value.len >= 0;
	}
	for (uint32_t i = 0; set > 0 && i < s->sites && strcmp(key, "log.retention.ms") == 0; i++)
		if (of[i].len < 0)
			of[i] = derived_retention_ms(d, &s->site[i]);
	for (uint32_t i = 0; i < s->sites; i++) {
		uint32_t n = 0;
		for (uint32_t k = 0; k < s->sites && of[i].len >= 0; k++)
			n += rk_str_eq(of[i], of[k]);
		best = n > most ? of[i] : best;
		most = (uint32_t)rk_max(most, n);
	}
	return best;
}

/* Where these differ, what a client gets depends on whom it asks, or on who leads. */
static void
differences(struct cmd_doctor *d)
{
	static const char *const keys[] = {"auto.create.topics.enable", "default.replication.factor", "num.partitions",
	    MIN_ISR, UNCLEAN, "message.max.bytes", "log.cleanup.policy", "log.retention.hours", "log.retention.ms",
	    "log.retention.bytes", "offsets.topic.num.partitions", "offsets.retention.minutes",
	    "transaction.max.timeout.ms", "log.cleaner.delete.retention.ms"};
	const struct cmd_survey *s = d->now;
	struct rk_str *of = rk_arena_get(d->arena, s->sites, sizeof *of);

	for (uint32_t k = 0; k < rk_countof(keys); k++) {
		struct rk_str most = usual(d, keys[k], of);
		for (uint32_t i = 0; i < s->sites; i++) {
			const struct cmd_site *b = &s->site[i];
			if (of[i].len < 0 || rk_str_eq(of[i], most))
				continue;
			struct cmd_setting v = cmd_site_config(b, keys[k]);
			struct rk_str pair = rk_arena_print(d->arena, "%s=%.*s", keys[k], most.len, most.at);
			cmd_doctor_found(d, "broker %d has %s=%.*s, others have %.*s", b->id, keys[k], of[i].len, of[i].at,
			    most.len, most.at);
			if (v.origin == CMD_OF_BROKER)
				set_brokers(d, keys[k],
				    rk_arena_print(d->arena, "--broker %d --delete-config %s", b->id, keys[k]).at);
			else if (!v.read_only && v.origin != CMD_OF_CLUSTER)
				set_cluster(d, keys[k], most);
			else
				cmd_doctor_on(d, b->host, "echo %s >> " CMD_PROPERTIES "; " CMD_RESTART,
				    rk_shell_word(d->arena, pair));
		}
	}
}

/* Topics that brokers make when they are first needed, and cannot. */
static void
too_many(struct cmd_doctor *d, const struct cmd_site *b)
{
	static const struct {
		const char *key, *topic, *without;
	} made[] = {
	    {"offsets.topic.replication.factor", "__consumer_offsets", "consumer groups cannot be created"},
	    {"transaction.state.log.replication.factor", "__transaction_state", "transactions cannot start"},
	    {"default.replication.factor", "", "topics cannot be created without an explicit replication factor"},
	};

	for (uint32_t i = 0; i < rk_countof(made); i++) {
		int64_t asked = cmd_setting_number(cmd_site_config(b, made[i].key), 0);
		if (asked <= d->now->sites || cmd_view_topic(&d->now->view, rk_str_of(made[i].topic)) != NULL
		    || cmd_doctor_has_problem(d, "topic_not_created", b->id, rk_str_of(made[i].topic), -1))
			continue;
		cmd_doctor_found(d, "broker %d has %s=%" PRId64 " in a cluster of %u: %s", b->id, made[i].key, asked,
		    d->now->sites, made[i].without);
		cmd_doctor_on(d, b->host, "echo %s=%u >> " CMD_PROPERTIES "; " CMD_RESTART, made[i].key, d->now->sites);
	}
}

/* The largest replication factor that is a default or in use, among those for which there are enough brokers. */
static int64_t
usual_factor(const struct cmd_survey *s, int64_t brokers)
{
	int64_t most = 1;

	for (uint32_t i = 0; i < s->sites; i++) {
		int64_t asked = cmd_setting_number(cmd_site_config(&s->site[i], "default.replication.factor"), 1);
		most = asked <= brokers ? rk_max(most, asked) : most;
	}
	for (uint32_t i = 0; i < s->view.topics; i++)
		if (s->view.topic[i].parts > 0 && factor(&s->view.topic[i]) <= brokers)
			most = rk_max(most, factor(&s->view.topic[i]));
	return most;
}

void
cmd_doctor_cordoned(struct cmd_doctor *d)
{
	const struct cmd_survey *s = d->now;
	int64_t open = 0, cordoned = 0;

	for (uint32_t i = 0; i < s->sites; i++)
		*(s->site[i].cordoned ? &cordoned : &open) += !s->site[i].fenced;
	int64_t need = usual_factor(s, open + cordoned);
	for (const struct cmd_site *b = s->site; b < s->site + s->sites; b++) {
		if (!b->cordoned)
			continue;
		if (open >= need)
			cmd_doctor_note_with_steps(d, "broker %d is cordoned (cordoned.log.dirs), so it gets no new partitions", b->id);
		else
			cmd_doctor_found(d, "broker %d is cordoned (cordoned.log.dirs), which leaves %" PRId64 " broker%s for new "
			    "partitions: creating a topic with replication factor %" PRId64 " fails", b->id, open,
			    open == 1 ? "" : "s", need);
		if (cmd_site_config(b, "cordoned.log.dirs").origin == CMD_OF_FILE)
			cmd_doctor_on(d, b->host, "remove cordoned.log.dirs from " CMD_PROPERTIES "; " CMD_RESTART);
		else
			cmd_doctor_mend(d, "configs --alter --broker %d --delete-config cordoned.log.dirs", b->id);
	}
}

void
cmd_doctor_configs(struct cmd_doctor *d)
{
	const struct cmd_survey *s = d->now;
	struct all all = {0};

	if (s->no_configs != NULL)
		cmd_doctor_unseen(d, "some or all: %s", s->no_configs);
	for (uint32_t i = 0; i < s->sites; i++) {
		all.open += !s->site[i].fenced && !s->site[i].cordoned;
		too_many(d, &s->site[i]);
	}
	differences(d);
	for (uint32_t i = 0; i < s->view.topics; i++)
		if (s->view.topic[i].parts > 0)
			one_topic(d, &s->view.topic[i], &all);
	all_topics(d, &all);
}

/* --- user groups: brokers that ignore them or disagree about their members */

static struct rk_str
groups_setting(const struct cmd_site *b)
{
	return cmd_site_config(b, CONF_USER_GROUPS_ENABLE).value;
}

static void
check_user_groups(struct cmd_doctor *d, const struct cmd_site *b, const struct cmd_site *reference)
{
	if (groups_setting(b).len < 0) {
		cmd_doctor_found(d, "broker %d runs Apache Kafka or an earlier release: it ignores Group: ACLs, including DENY "
		    "ACLs", b->id);
	} else if (!rk_str_is(groups_setting(b), "true")) {
		cmd_doctor_found(d, "broker %d ignores Group: ACLs, including DENY ACLs, because " CONF_USER_GROUPS_ENABLE
		    " is not true", b->id);
		cmd_doctor_or(d, "every existing Group: ACL takes effect", "configs --alter --entity-type brokers "
		    "--entity-default --add-config " CONF_USER_GROUPS_ENABLE "=true");
	} else if (cmd_doctor_hash_configs(b, conf_is_user_group_key, CMD_OF_FILE)
	    != cmd_doctor_hash_configs(reference, conf_is_user_group_key, CMD_OF_FILE)) {
		cmd_doctor_found(d, "brokers %d and %d have different user groups in their files", reference->id, b->id);
		cmd_doctor_on(d, b->host, "give all nodes the same rookery.user.group.* keys in " CMD_PROPERTIES);
	}
}

void
cmd_doctor_acls(struct cmd_doctor *d)
{
	const struct cmd_site *reference = NULL, *end = d->now->site + d->now->sites;
	bool has_lists = false;

	for (const struct cmd_site *b = d->now->site; b < end; b++) {
		has_lists |= cmd_doctor_hash_configs(b, conf_is_user_group_key, CMD_OF_FILE) != 0
		    || cmd_doctor_hash_configs(b, conf_is_user_group_key, CMD_OF_CLUSTER) != 0;
		if (reference == NULL && rk_str_is(groups_setting(b), "true"))
			reference = b;
	}
	if (d->now->no_configs != NULL)
		cmd_doctor_unseen(d, "some or all: %s", d->now->no_configs);
	if (reference == NULL && !has_lists)
		return;
	cmd_doctor_note(d, "the cluster has user groups. Apache Kafka nodes ignore Group: ACLs, including DENY ACLs, so "
	    "every broker and controller must run rookery");
	for (const struct cmd_site *b = d->now->site; b < end; b++)
		if (b->configs != NULL)
			check_user_groups(d, b, reference);
}
