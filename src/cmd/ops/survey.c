/* survey.c - takes a survey: a few requests to each broker, however many topics there are. */
#include <unistd.h>
#include "protocol/gen/describe_cluster.h"
#include "src/cmd/client/request/describe.h"
#include "src/cmd/client/request/retry.h"
#include "src/cmd/perf.h"
#include "src/cmd/ops/quotas.h"
#include "src/cmd/ops/survey.h"
#include "src/cmd/terminal.h"

enum { CONTROLLER_WAIT_MS = 10000 };

static const char *
why(struct cmd_survey *s)
{
	return rk_arena_print(&s->c.arena, "%s", s->c.why).at;
}

static int
by_id(const void *a, const void *b)
{
	const struct cmd_site *x = a, *y = b;

	return (x->id > y->id) - (x->id < y->id);
}

struct cmd_site *
cmd_survey_site(const struct cmd_survey *s, int32_t id)
{
	return s->sites == 0 ? NULL : bsearch(&(struct cmd_site){.id = id}, s->site, s->sites, sizeof *s->site, by_id);
}

static void
add_site(struct cmd_survey *s, uint32_t *cap, struct cmd_site one)
{
	*(struct cmd_site *)rk_mem_room((void **)&s->site, s->sites, cap, sizeof one) = one;
	qsort(s->site, ++s->sites, sizeof one, by_id);
}

/* Those that are registered, and those that partitions still name: before Kafka 4.0 fenced ones are not told. */
static bool
find_sites(struct cmd_survey *s)
{
	struct kp_describe_cluster_res res;
	uint32_t cap = 0;

	if (!cmd_client_describe(&s->c, true, &res))
		return false;
	for (int32_t i = 0; i < res.brokers.len; i++)
		add_site(s, &cap, (struct cmd_site){.id = res.brokers.at[i].broker_id, .host = res.brokers.at[i].host,
		    .port = res.brokers.at[i].port,
				      .rack = res.brokers.at[i].rack, .fenced = res.brokers.at[i].is_fenced});
	for (uint32_t i = 0; i < s->logs; i++)
		for (int32_t k = 0; k < s->log[i].part->replicas.len; k++)
			if (cmd_survey_site(s, s->log[i].part->replicas.at[k]) == NULL)
				add_site(s, &cap, (struct cmd_site){.id = s->log[i].part->replicas.at[k],
						      .host = RK_STR_NULL, .rack = RK_STR_NULL, .fenced = true,
						      .unregistered = s->c.version >= 2});
	return true;
}

static bool
find_logs(struct cmd_survey *s)
{
	struct rk_str *name;
	uint32_t names, all = 0;

	if (!cmd_view_names(&s->c, &name, &names) || !cmd_view_topics(&s->view, &s->c, name, names, 2000))
		return false;
	for (uint32_t i = 0; i < s->view.topics; i++)
		all += s->view.topic[i].parts;
	s->log = rk_mem_get(((size_t)all + 1) * sizeof *s->log);
	for (uint32_t i = 0; i < s->view.topics; i++)
		for (uint32_t k = 0; k < s->view.topic[i].parts; k++)
			s->log[s->logs++] = (struct cmd_log){&s->view.topic[i], &s->view.topic[i].part[k], -1, -1, -1, 0, 0};
	return true;
}

static int
by_log(const void *key, const void *one)
{
	const struct cmd_spot *x = key;
	const struct cmd_log *y = one;
	int d = rk_str_cmp(x->topic, y->topic->name);

	return d != 0 ? d : (x->partition > y->part->index) - (x->partition < y->part->index);
}

struct cmd_log *
cmd_survey_log(const struct cmd_survey *s, struct rk_str topic, int32_t partition)
{
	struct cmd_spot key = {.topic = topic, .partition = partition};

	return s->logs == 0 ? NULL : bsearch(&key, s->log, s->logs, sizeof *s->log, by_log);
}

/* The client asks those that it knows of: it forgets who has kept it waiting once. */
static void
forget(struct cmd_client *c, int32_t id)
{
	const struct cmd_broker *b = cmd_client_broker(c, id);

	cmd_client_hang_up(c, id);
	if (b != NULL)
		c->broker[b - c->broker] = c->broker[--c->brokers];
}

static void
find_sizes(struct cmd_survey *s)
{
	for (uint32_t i = 0; i < s->sites; i++) {
		struct cmd_site *b = &s->site[i];
		if (b->fenced || b->why != NULL)
			forget(&s->c, b->id);
		s->c.silent = false;
		if (b->fenced || b->why != NULL || cmd_view_places(&s->places, &s->c, b->id))
			continue;
		if (s->c.err == RK_CLUSTER_AUTHORIZATION_FAILED) {
			s->no_sizes = why(s);
			continue;
		}
		b->why = why(s);
		b->cause = s->c.cause != NULL ? s->c.cause : b->why;
		/* A broker that accepts the connection and then stays silent is hung, but its address is right. */
		b->unreachable = !s->c.silent && cmd_is_connection_error(s->c.err);
		forget(&s->c, b->id);
	}
	s->at_ms = cmd_now_ms();
	for (uint32_t i = 0; i < s->places.disks; i++) {
		struct cmd_site *b = cmd_survey_site(s, s->places.disk[i].broker);
		b->cordoned = (b->disks == 0 || b->cordoned) && s->places.disk[i].cordoned;
		b->disk = b->disks++ == 0 ? &s->places.disk[i] : b->disk;
	}
	for (int leaders = 0; leaders < 2; leaders++)
		for (uint32_t i = 0; i < s->places.count; i++) {
			const struct cmd_place *p = &s->places.at[i];
			struct cmd_log *l = p->future ? NULL : cmd_survey_log(s, p->topic, p->partition);
			if (l != NULL && (leaders ? p->broker == l->part->leader : p->size > l->bytes))
				l->bytes = p->size;
		}
}

static void
find_offsets(struct cmd_survey *s)
{
	struct cmd_spots spots = {0};

	for (uint32_t i = 0; i < s->logs; i++)
		cmd_spots_add(&s->c.arena, &spots, s->log[i].topic->name, s->log[i].part->index);
	for (int end = 1; end >= 0 && s->c.brokers > 0 && s->no_offsets == NULL; end--) {
		if (!cmd_spots_ask(&s->c, &s->view, &spots, end ? CMD_AT_LATEST : CMD_AT_EARLIEST))
			s->no_offsets = why(s);
		for (uint32_t i = 0; i < spots.count; i++)
			*(end ? &s->log[i].end : &s->log[i].start) = spots.at[i].offset;
	}
}

void
cmd_survey_recover(struct cmd_survey *s)
{
	if (!s->c.silent)
		return;
	for (uint32_t i = 0; i < s->sites; i++)
		cmd_client_hang_up(&s->c, s->site[i].id);
	s->c.silent = !cmd_client_redial(&s->c, s->addresses);
}

/* Sends a request that needs the active controller: DescribeQuorum, or ListPartitionReassignments if res is NULL. */
static bool
ask_controller(struct cmd_survey *s, struct kp_describe_quorum_res *res)
{
	struct cmd_client *c = &s->c;
	int64_t start = cmd_now_ms();

	if (s->controller_wait_ms == 0) {
		c->timeout_ms = s->impatient ? CONTROLLER_WAIT_MS : 0;
		c->awaited = s->impatient ? "the active controller" : NULL;
		bool good = res != NULL ? cmd_view_quorum(c, res) : cmd_admin_moves(c, &s->move, &s->moves);
		c->timeout_ms = 0;
		c->awaited = NULL;
		if (good || !s->impatient || c->err != RK_REQUEST_TIMED_OUT)
			return good;
		s->controller_wait_ms = rk_max(cmd_now_ms() - start, 1);
	}
	return cmd_client_fail(c, RK_REQUEST_TIMED_OUT, "the active controller did not respond within %.1f s",
	    (double)s->controller_wait_ms / 1000);
}

bool
cmd_survey_quorum(struct cmd_survey *s, struct kp_describe_quorum_res *res)
{
	return ask_controller(s, res);
}

static void
apply_triage(struct cmd_survey *s, const struct cmd_triage *t)
{
	for (uint32_t i = 0; i < t->causes; i++) {
		const struct cmd_cause *c = &t->cause[i];
		struct cmd_site *b = cmd_survey_site(s, c->broker);
		if (b != NULL && b->diagnosis == NULL)
			b->diagnosis = c;
		if (b == NULL || b->fenced || c->why == NULL)
			continue;
		b->why = rk_arena_print(&s->c.arena, "%s", c->why).at;
		b->cause = rk_arena_print(&s->c.arena, "%s", c->cause).at;
		b->unreachable = c->unreachable;
	}
}

/* Fills a survey whose client is connected. The triage may be NULL. */
static bool
take(struct cmd_survey *s, const struct cmd_triage *t, bool offsets)
{
	/* Who looks for what is broken does not try for a minute where something is. */
	if (cmd_props_get(&s->c.props, "default.api.timeout.ms") == NULL)
		cmd_props_set(&s->c.props, "default.api.timeout.ms", t != NULL && t->causes > 0 ? "200" : "3000");
	if (!cmd_client_brokers(&s->c) || !find_logs(s) || !find_sites(s))
		return false;
	if (t != NULL)
		apply_triage(s, t);
	find_sizes(s);
	if (offsets)
		find_offsets(s);
	cmd_survey_recover(s);
	if (!ask_controller(s, NULL))
		s->no_moves = why(s);
	cmd_survey_recover(s);
	cmd_moves_mark(s->move, s->moves, &s->view);
	return true;
}

bool
cmd_survey_take(struct cmd_survey *s, const struct cmd_args *a)
{
	*s = (struct cmd_survey){.a = a, .addresses = cmd_text(a, "bootstrap-server")};
	return cmd_client_from(&s->c, a) && take(s, NULL, true);
}

bool
cmd_survey_take_without_offsets(struct cmd_survey *s, const struct cmd_args *a)
{
	*s = (struct cmd_survey){.a = a, .addresses = cmd_text(a, "bootstrap-server")};
	return cmd_client_from(&s->c, a) && take(s, NULL, false);
}

bool
cmd_survey_take_after(struct cmd_survey *s, const struct cmd_args *a, const struct cmd_triage *t)
{
	*s = (struct cmd_survey){.a = a, .impatient = true, .addresses = t->addresses,
	    .controller_wait_ms = t->quorum == CMD_QUORUM_LEADERLESS ? rk_max(t->now_ms, 1) : 0};
	if (!cmd_client_open_as(&s->c, s->addresses, &t->props, t->controllers))
		return false;
	s->addresses = rk_arena_print(&s->c.arena, "%s", s->addresses).at;
	s->c.controllers = false; /* a controller request goes to the first address, which is the leader if there is one */
	return t->controllers || take(s, t, true);
}

void
cmd_survey_pause(int64_t seconds)
{
	bool shown = isatty(STDERR_FILENO);

	for (int64_t left = seconds; left > 0; left--) {
		if (shown) {
			cmd_terminal_control(stderr, "\r\033[K");
			fprintf(stderr, "Sampling the cluster for %" PRId64 " s more (--sample)", left);
		}
		cmd_perf_sleep_us(1000000);
	}
	if (shown)
		cmd_terminal_control(stderr, "\r\033[K");
}

bool
cmd_survey_twice(struct cmd_survey two[2], const struct cmd_args *a, int64_t seconds,
    void (*more)(struct cmd_survey *, void *), void *arg)
{
	seconds = cmd_number(a, "sample", seconds);
	for (int i = seconds == 0; i < 2; i++) {
		if (!cmd_survey_take(&two[i], a))
			return cmd_fail(a, "%s", two[i].c.why) == 0;
		if (more != NULL)
			more(&two[i], arg);
		if (i == 0)
			cmd_survey_pause(seconds);
	}
	cmd_survey_rates(&two[1], &two[0]);
	return true;
}

void
cmd_survey_free(struct cmd_survey *s)
{
	cmd_view_free(&s->view);
	cmd_places_free(&s->places);
	cmd_tiering_free(&s->tiering);
	rk_mem_put(s->site);
	rk_mem_put(s->log);
	cmd_client_close(&s->c);
	*s = (struct cmd_survey){0};
}

/* --- rates */

int64_t
cmd_log_written(const struct cmd_log *now, const struct cmd_log *before)
{
	bool counted = now->end >= 0 && before->end >= 0 && now->start >= 0;

	if (now->bytes < 0 || before->bytes < 0)
		return 0;
	if (counted && now->end <= before->end) /* another replica may lead now, of another size */
		return 0;
	if (now->bytes >= before->bytes && now->start == before->start && now->part->leader == before->part->leader)
		return now->bytes - before->bytes;
	if (!counted || now->end <= now->start)
		return 0;
	double guess = (double)(now->end - before->end) * (double)now->bytes / (double)(now->end - now->start);
	return guess < 1e18 ? (int64_t)guess : 0;
}

void
cmd_survey_rates(struct cmd_survey *s, const struct cmd_survey *before)
{
	double seconds = (double)rk_max(s->at_ms - before->at_ms, 1) / 1000;

	for (uint32_t i = 0; i < s->logs; i++) {
		struct cmd_log *l = &s->log[i];
		const struct cmd_log *b = cmd_survey_log(before, l->topic->name, l->part->index);
		if (b == NULL)
			continue;
		l->rate = (double)cmd_log_written(l, b) / seconds;
		l->records = b->end < 0 || l->end < b->end ? 0 : (double)(l->end - b->end) / seconds;
	}
}

/* --- configs */

static bool
ask_configs(struct cmd_survey *s, int32_t node, struct cmd_config_query q, struct kp_describe_configs_res *res)
{
	if (!cmd_describe_configs(&s->c, node, q, res)) {
		s->no_configs = why(s);
		cmd_survey_recover(s);
		return false;
	}
	for (int32_t i = 0; i < res->results.len && s->no_configs == NULL; i++)
		if (rk_err_of_wire(res->results.at[i].error_code) != RK_UNKNOWN_TOPIC_OR_PARTITION
		    && !cmd_client_good(&s->c, res->results.at[i].error_code, res->results.at[i].error_message))
			s->no_configs = why(s);
	return true;
}

const struct kp_describe_configs_res_results **
cmd_survey_topic_configs(struct cmd_survey *s, struct rk_str *key, int32_t keys)
{
	enum { PAGE = 2000 };
	struct rk_str *names = rk_arena_get(&s->c.arena, s->view.topics, sizeof *names);
	const struct kp_describe_configs_res_results **configs;
	struct kp_describe_configs_res res;

	configs = rk_arena_get(&s->c.arena, s->view.topics, sizeof *configs);
	for (uint32_t i = 0; i < s->view.topics; i++)
		names[i] = s->view.topic[i].name;
	for (uint32_t i = 0; i < s->view.topics; i += PAGE) {
		struct cmd_config_query q = {CMD_TOPIC_CONFIG, names + i, (int32_t)rk_min(s->view.topics - i, PAGE), key,
		    .key_count = keys};
		if (!ask_configs(s, CMD_ANY, q, &res))
			break;
		for (int32_t k = 0; k < res.results.len; k++) {
			const struct cmd_topic *t = cmd_view_topic(&s->view, res.results.at[k].resource_name);
			if (t != NULL && res.results.at[k].error_code == 0)
				configs[t - s->view.topic] = &res.results.at[k];
		}
	}
	return configs;
}

void
cmd_survey_configs(struct cmd_survey *s)
{
	struct rk_str key[] = {rk_lit("min.insync.replicas"), rk_lit("unclean.leader.election.enable"),
	    rk_lit("min.insync.racks"),
	    rk_lit("cleanup.policy"), rk_lit("retention.ms"), rk_lit("retention.bytes"), rk_lit("segment.bytes"),
	    rk_lit("remote.storage.enable"), rk_lit("local.retention.ms"), rk_lit("local.retention.bytes"),
	    rk_lit("remote.log.copy.disable"), rk_lit("remote.copy.lag.ms"), rk_lit("remote.copy.lag.bytes"),
	    rk_lit("leader.replication.throttled.replicas"), rk_lit("follower.replication.throttled.replicas")};
	struct kp_describe_configs_res res;

	s->configs = cmd_survey_topic_configs(s, key, rk_countof(key));
	for (uint32_t i = 0; i < s->sites; i++) {
		struct cmd_site *b = &s->site[i];
		struct rk_str name = rk_arena_print(&s->c.arena, "%" PRId32, b->id);
		struct cmd_config_query q = {CMD_BROKER_CONFIG, &name, .count = 1};
		if (!b->fenced && b->why == NULL && ask_configs(s, b->id, q, &res) && res.results.len == 1
		    && res.results.at[0].error_code == 0)
			b->configs = &res.results.at[0];
	}
}

static struct cmd_setting
setting(const struct kp_describe_configs_res_results *r, const char *key)
{
	for (int32_t i = 0; r != NULL && i < r->configs.len; i++)
		if (rk_str_is(r->configs.at[i].name, key))
			return (struct cmd_setting){
			    r->configs.at[i].value, r->configs.at[i].config_source, r->configs.at[i].read_only};
	return (struct cmd_setting){RK_STR_NULL, CMD_OF_DEFAULT, false};
}

struct cmd_setting
cmd_site_config(const struct cmd_site *b, const char *key)
{
	return setting(b->configs, key);
}

struct cmd_setting
cmd_topic_config(const struct cmd_survey *s, const struct cmd_topic *t, const char *key)
{
	rk_assert(t >= s->view.topic && t < s->view.topic + s->view.topics);
	return setting(s->configs[t - s->view.topic], key);
}

int64_t
cmd_setting_number(struct cmd_setting v, int64_t otherwise)
{
	int64_t n;

	return v.value.len > 0 && rk_str_int(v.value, &n) ? n : otherwise;
}

/* --- what only the nodes know */

void
cmd_survey_metrics(struct cmd_survey *s)
{
	for (struct cmd_site *b = s->site; b < s->site + s->sites; b++) {
		const struct cmd_broker *at = cmd_client_broker(&s->c, b->id);
		struct cmd_source from = {.why = "the broker is unavailable"};
		char *text = NULL;
		size_t len = 0;
		if (at != NULL && cmd_source_find(&s->c, at, &from)) {
			from.why[0] = 0;
			b->sampled_ms = cmd_now_ms();
			b->asked_ms = cmd_perf_wall_ms();
			text = cmd_source_get(&from, &len);
			b->answered_ms = cmd_perf_wall_ms();
		}
		if (text == NULL)
			b->no_metrics = rk_arena_print(&s->c.arena, "%s", from.why).at;
		else
			b->metrics = rk_arena_str(&s->c.arena, (struct rk_str){text, (int32_t)len});
		rk_mem_put(text);
		cmd_survey_recover(s);
	}
}

/* --- groups */

void
cmd_survey_groups(struct cmd_survey *s, uint32_t idle_max)
{
	struct cmd_listed *list;
	uint32_t n;

	if (!cmd_group_list_known(&s->c, NULL, NULL, &list, &n)) {
		s->no_groups = why(s);
		return;
	}
	s->reader = rk_arena_get(&s->c.arena, n, sizeof *s->reader);
	for (uint32_t i = 0; i < n; i++) {
		struct cmd_reader *r = &s->reader[s->readers++];
		r->is = list[i];
		if (rk_str_is(r->is.protocol, "share") || (rk_str_is(r->is.state, "Empty") && ++s->idle > idle_max)
		    || (s->no_groups != NULL && s->c.silent))
			continue;
		r->told = cmd_group_committed(&s->c, r->is.id, &r->committed);
		if (!r->told && s->c.err != RK_GROUP_ID_NOT_FOUND)
			s->no_groups = why(s);
	}
}

static int
by_reader(const void *key, const void *one)
{
	return rk_str_cmp(*(const struct rk_str *)key, ((const struct cmd_reader *)one)->is.id);
}

struct cmd_reader *
cmd_survey_reader(const struct cmd_survey *s, struct rk_str id)
{
	return s->readers == 0 ? NULL : bsearch(&id, s->reader, s->readers, sizeof *s->reader, by_reader);
}

int64_t
cmd_survey_lag(const struct cmd_survey *s, const struct cmd_spot *at)
{
	const struct cmd_log *l = cmd_survey_log(s, at->topic, at->partition);

	return l == NULL || l->end < 0 ? -1 : rk_max(l->end - rk_max(at->offset, l->start), 0);
}

/* --- throttles that moves have left behind
 *
 * The cluster is asked what is there, and nothing is remembered: a command that was killed leaves nothing that the next
 * one would not find. */

static const struct cmd_set of_topic[] = {
    {"leader.replication.throttled.replicas", NULL}, {"follower.replication.throttled.replicas", NULL}};
static const struct cmd_set of_broker[] = {
    {"leader.replication.throttled.rate", NULL}, {"follower.replication.throttled.rate", NULL}};

enum cmd_throttled
cmd_topic_throttled(const struct cmd_survey *s, const struct cmd_topic *t)
{
	enum cmd_throttled how = CMD_FREE;

	for (uint32_t i = 0; i < rk_countof(of_topic); i++) {
		struct rk_str list = cmd_topic_config(s, t, of_topic[i].name).value;
		if (list.len > 0 && how != CMD_SOME_REPLICAS)
			how = rk_str_is(list, "*") ? CMD_ALL_REPLICAS : CMD_SOME_REPLICAS;
	}
	return how;
}

static bool
has_rate(const struct cmd_site *b)
{
	return cmd_site_config(b, of_broker[0].name).origin == CMD_OF_BROKER
	       || cmd_site_config(b, of_broker[1].name).origin == CMD_OF_BROKER;
}

bool
cmd_throttle_unlist(struct cmd_client *c, const struct rk_str *topic, uint32_t topics)
{
	struct cmd_change *change = rk_arena_get(&c->arena, topics, sizeof *change);

	for (uint32_t i = 0; i < topics; i++)
		change[i] = (struct cmd_change){topic[i], of_topic, rk_countof(of_topic)};
	return cmd_admin_topics(c, change, topics);
}

bool
cmd_survey_unthrottle(struct cmd_survey *s, const struct rk_str *own, uint32_t owns, bool all, bool *any)
{
	struct rk_str *left = rk_arena_get(&s->c.arena, s->view.topics, sizeof *left);
	uint32_t lefts = 0, meant = 0;

	for (uint32_t i = 0; i < s->view.topics; i++) {
		enum cmd_throttled how = cmd_topic_throttled(s, &s->view.topic[i]);
		if (how == CMD_ALL_REPLICAS && !all)
			meant++;
		else if (how != CMD_FREE)
			left[lefts++] = s->view.topic[i].name;
	}
	/* The rates first: while a list is left, the doctor tells of it. A broker may not have heard yet of a rate that was
	 * set a moment ago, so with lists all are asked. */
	bool listed = *any = lefts + owns > 0;
	for (uint32_t i = 0; i < s->sites && (listed || meant == 0); i++) {
		const struct cmd_site *b = &s->site[i];
		if (b->fenced || b->why != NULL || (!listed && !has_rate(b)))
			continue;
		*any = true;
		if (!cmd_admin_config(&s->c, b->id, CMD_BROKER_CONFIG, rk_arena_print(&s->c.arena, "%" PRId32, b->id).at,
			of_broker, rk_countof(of_broker)))
			return false;
	}
	return cmd_throttle_unlist(&s->c, own, owns) && cmd_throttle_unlist(&s->c, left, lefts);
}
