/* session.c - see session.h. */
#include "src/cmd/bootstrap.h"
#include "src/cmd/client/request/retry.h"
#include "src/cmd/mirror/session.h"

enum { PROGRESS_MS = 2000, RETRY_MS = 200, POLL_MS = 20, SYNC_MIN_MS = 5000 };

static bool
matches(const struct cmd_patterns *p, struct rk_str topic)
{
	for (int32_t i = 0; i < p->len; i++)
		if (cmd_regex_is(p->compiled[i], topic))
			return true;
	return false;
}

bool
cmd_mirror_selects(const struct cmd_mirror_session *s, struct rk_str topic)
{
	return matches(&s->topics, topic);
}

bool
cmd_mirror_excludes(const struct cmd_mirror_session *s, struct rk_str topic)
{
	return matches(&s->exclude, topic);
}

void
cmd_mirror_next_step(struct cmd_mirror_session *s)
{
	s->deadline_ms = cmd_now_ms() + s->timeout_ms;
	s->progress_ms = cmd_now_ms() + PROGRESS_MS;
}

bool
cmd_mirror_connect(struct cmd_mirror_session *s)
{
	struct cmd_client *c = &s->client;
	int16_t min, max;

	if (!cmd_client_from(c, s->args) || !cmd_client_brokers(c))
		return false;
	s->addresses = cmd_text(s->args, "bootstrap-server");
	if (!cmd_client_knows(c, KP_DESCRIBE_MIRRORS, &min, &max))
		return cmd_client_fail(c, RK_UNSUPPORTED_VERSION, "the broker at %s does not support cluster mirroring: it is "
		    "Apache Kafka or an older rookery. Set --bootstrap-server to the destination, and upgrade it if needed.",
		    s->addresses);
	for (uint32_t i = 0; i < rk_min(c->brokers, 16); i++)
		s->addresses = rk_arena_print(&s->arena, "%s,[%.*s]:%d", s->addresses, c->broker[i].host.len,
		    c->broker[i].host.at, c->broker[i].port).at;
	cmd_mirror_next_step(s);
	return true;
}

static struct cmd_retry
retries(struct cmd_mirror_session *s, int64_t pause_ms)
{
	return (struct cmd_retry){s->deadline_ms, pause_ms, .progress_ms = &s->progress_ms,
	    .progress_interval_ms = PROGRESS_MS};
}

bool
cmd_mirror_wait(struct cmd_mirror_session *s, int64_t ms, const char *progress, ...)
{
	struct cmd_retry r = retries(s, ms);
	char text[300];
	va_list ap;

	va_start(ap, progress);
	vsnprintf(text, sizeof text, progress, ap);
	va_end(ap);
	if (!cmd_retry_pause(&r, text))
		return false;
	cmd_client_forget(&s->client);
	return true;
}

/* Prepares the next attempt. False if there is none. */
static bool
reconnect(struct cmd_mirror_session *s, struct cmd_retry *r)
{
	if (!cmd_retry_again(r, &s->client, "Retrying"))
		return false;
	s->client.brokers = 0;
	return !cmd_is_connection_error(s->client.err) || cmd_client_redial(&s->client, s->addresses);
}

bool
cmd_mirror_load(struct cmd_mirror_session *s, bool partitions, struct cmd_mirrors *all)
{
	struct cmd_retry r = retries(s, RETRY_MS);
	struct cmd_client *c = &s->client;

	while (!cmd_mirrors_collect(c, s->name, partitions, CMD_MIRROR_BROKER_MS, all) && c->err != RK_RESOURCE_NOT_FOUND)
		if (!reconnect(s, &r))
			return false;
	return s->name == NULL || all->count > 0
	    || cmd_client_fail(c, RK_RESOURCE_NOT_FOUND, "mirror %s does not exist. --list shows the mirrors.", s->name);
}

struct kp_alter_mirror_req
cmd_mirror_request(const struct cmd_mirror_session *s, enum kp_mirror_action action)
{
	return (struct kp_alter_mirror_req){.mirror = rk_str_of(s->name), .action = (int8_t)action,
	    .patterns = {s->topics.at, s->topics.len}, .exclude = {s->exclude.at, s->exclude.len}, .topic_ids = {NULL, -1}};
}

/* The topics of both responses begin with their name. */
static int
by_name(const void *a, const void *b)
{
	return rk_str_cmp(*(const struct rk_str *)a, *(const struct rk_str *)b);
}

static bool
keep_topics(struct cmd_mirror_session *s, struct kp_alter_mirror_res *res)
{
	struct kp_alter_mirror_res_topics *kept = rk_arena_get(&s->arena, (size_t)res->topics.len, sizeof *kept);

	for (int32_t i = 0; i < res->topics.len && kept != NULL; i++) {
		kept[i] = res->topics.at[i];
		kept[i].name = rk_arena_str(&s->arena, kept[i].name);
	}
	if (kept == NULL || s->arena.over)
		return cmd_client_fail(&s->client, RK_NO_MEMORY, "the response exceeds this command's memory limit");
	qsort(kept, (size_t)res->topics.len, sizeof *kept, by_name);
	res->topics.at = kept;
	return true;
}

static int64_t
time_left(const struct cmd_mirror_session *s)
{
	return rk_max(s->deadline_ms - cmd_now_ms(), SYNC_MIN_MS);
}

bool
cmd_mirror_send(struct cmd_mirror_session *s, const struct kp_alter_mirror_req *req, struct kp_alter_mirror_res *res)
{
	struct cmd_retry r = retries(s, RETRY_MS);
	struct cmd_client *c = &s->client;

	r.at_most_once = (req->action == KP_MIRROR_CREATE || req->action == KP_MIRROR_DELETE) && !req->validate_only;
	do {
		c->awaited = "the active controller";
		bool responded = cmd_client_call_within(c, CMD_ANY, KP_ALTER_MIRROR, time_left(s), req, res);
		c->awaited = NULL;
		if (responded && cmd_client_good(c, res->error_code, res->error_message))
			return keep_topics(s, res);
	} while (reconnect(s, &r));
	if (r.in_doubt && !req->validate_only)
		cmd_client_fail(c, c->err, "%s (The change may still take effect. Check that the metadata quorum has a leader, "
		    "then run --describe.)", c->why);
	return false;
}

static bool
sync_once(struct cmd_mirror_session *s, int32_t coordinator, enum kp_sync_mode mode, struct kp_sync_mirror_res *res)
{
	struct kp_sync_mirror_req req = {.mirror = rk_str_of(s->name), .mode = (int8_t)mode,
	    .patterns = {s->topics.at, s->topics.len}, .exclude = {s->exclude.at, s->exclude.len},
	    .timeout_ms = (int32_t)time_left(s), .accept_loss = cmd_given(s->args, "accept-loss"),
	    .undo_stop = cmd_given(s->args, "undo-stop"), .validate_only = cmd_given(s->args, "dry-run"),
	    .make_read_only = {s->make_read_only.at, s->make_read_only.len},
	    .make_writable = {s->make_writable.at, s->make_writable.len},
	    .announced = {s->announced, s->announced_count}, .assume_stopped = s->assume_stopped};
	struct cmd_client *c = &s->client;

	if (coordinator < 0)
		return cmd_client_fail(c, RK_COORDINATOR_NOT_AVAILABLE, "no broker is available to coordinate the mirror");
	c->awaited = "the mirror's coordinator and the source";
	bool responded = cmd_client_call_within(c, coordinator, KP_SYNC_MIRROR, req.timeout_ms + CMD_MIRROR_BROKER_MS,
	    &req, res);
	c->awaited = NULL;
	if (!responded) {
		*res = (struct kp_sync_mirror_res){0};
		return false;
	}
	if (res->topics.len > 0)
		qsort(res->topics.at, (size_t)res->topics.len, sizeof *res->topics.at, by_name);
	if (rk_err_of_wire(res->error_code) == RK_RESOURCE_NOT_FOUND)
		return cmd_client_fail(c, RK_NOT_COORDINATOR, "broker %d does not show the mirror yet", coordinator);
	return cmd_client_good(c, res->error_code, res->error_message) && (res->source_cluster_id.len >= 0
	    || cmd_client_fail(c, RK_INVALID_REQUEST, "the source is not available"));
}

bool
cmd_mirror_sync(struct cmd_mirror_session *s, enum kp_sync_mode mode, struct kp_sync_mirror_res *res)
{
	struct cmd_retry r = retries(s, RETRY_MS);
	struct cmd_mirrors all;

	do {
		*res = (struct kp_sync_mirror_res){0};
		if (!cmd_mirror_load(s, false, &all))
			return false;
		if (sync_once(s, all.at->coordinator, mode, res))
			return res->limits_losses
			    || cmd_client_fail(&s->client, RK_UNSUPPORTED_VERSION, "the mirror's coordinator needs rookery 0.9.0 or later");
	} while (res->problems.len == 0 && reconnect(s, &r)); /* a problem with the source is for the user to see at once */
	return false;
}

bool
cmd_mirror_sync_status(struct cmd_client *c, const struct cmd_mirrors *all, const struct cmd_mirror *m,
    struct kp_sync_mirror_res *res)
{
	struct kp_sync_mirror_req req = {.mirror = m->name, .mode = KP_SYNC_STATUS, .timeout_ms = CMD_MIRROR_BROKER_MS};
	bool available = m->coordinator >= 0;

	for (int32_t i = 0; i < all->unreachable_count; i++)
		available &= all->unreachable[i] != m->coordinator;
	if (!available)
		return cmd_client_fail(c, RK_COORDINATOR_NOT_AVAILABLE, "its coordinator is not available");
	return cmd_client_call_within(c, m->coordinator, KP_SYNC_MIRROR, CMD_MIRROR_BROKER_MS, &req, res)
	    && cmd_client_good(c, res->error_code, res->error_message);
}

bool
cmd_mirror_propagate(struct cmd_mirror_session *s, cmd_mirror_shows_fn *shows, const struct kp_alter_mirror_req *req)
{
	struct cmd_client *c = &s->client;
	struct cmd_mirrors all;
	int32_t behind;

	cmd_mirror_next_step(s);
	struct cmd_retry r = retries(s, RETRY_MS);
	do {
		behind = -1;
		while (!cmd_client_brokers(c))
			if (!reconnect(s, &r))
				return false;
		for (uint32_t i = 0; i < c->brokers && behind < 0; i++) {
			bool responded = cmd_mirrors_of_broker(c, c->broker[i].id, s->name, CMD_MIRROR_BROKER_MS, &all)
			    || c->err == RK_RESOURCE_NOT_FOUND;
			if (responded && !shows(cmd_mirrors_find(&all, req->mirror), req))
				behind = c->broker[i].id;
		}
	} while (behind >= 0 && cmd_mirror_wait(s, POLL_MS, "Waiting for broker %d to apply the change...", behind));
	return behind < 0 || cmd_client_fail(c, RK_REQUEST_TIMED_OUT, "the change is committed, but broker %d does not show "
	    "it yet. Check that broker with rookery cluster doctor %s", behind, cmd_bootstrap_options(s->args));
}
