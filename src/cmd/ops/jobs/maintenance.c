/* maintenance.c - see maintenance.h. */
#include "src/cmd/ops/jobs/maintenance.h"
#include "protocol/gen/describe_moves.h"
#include "src/cmd/client/request/retry.h"

#define KEY "rookery.maintenance.until.ms"

enum { AHEAD_MS = 300000, RENEW_MS = 60000, RETRY_MS = 5000, REQUEST_MS = 5000, END_MS = 10000 };

/* Connects, and notes a value that is not the job's. False: the client tells. */
static bool
read_value(struct cmd_maintenance *m, struct cmd_job *j, struct cmd_client *c)
{
	struct rk_str key = rk_lit(KEY), all_brokers = rk_lit("");
	struct cmd_config_query q = {CMD_BROKER_CONFIG, &all_brokers, 1, &key, .key_count = 1};
	struct kp_describe_configs_res res;
	int64_t value = -1;

	if (!cmd_client_from(c, &j->a))
		return false;
	c->timeout_ms = REQUEST_MS;
	if (!cmd_describe_configs(c, CMD_ANY, q, &res))
		return false;
	if (res.results.len != 1)
		return cmd_client_fail(c, RK_UNKNOWN_SERVER_ERROR, "the response lacks the cluster's configs");
	const struct kp_describe_configs_res_results *r = res.results.at;
	if (!cmd_client_good(c, r->error_code, r->error_message))
		return false;
	for (int32_t i = 0; i < r->configs.len; i++) {
		struct rk_str text = r->configs.at[i].value;
		if (!rk_str_is(r->configs.at[i].name, KEY) || (text.len > 0 && rk_str_int(rk_str_trim(text), &value)))
			continue;
		/* A broker that does not know the key hides its value. */
		return m->written_ms[0] != 0 || cmd_client_fail(c, RK_INVALID_CONFIG, "the broker does not show its value");
	}
	if (value <= 0 || (value != m->written_ms[0] && value != m->written_ms[1]))
		m->found_ms = value;
	return true;
}

static bool
write_value(struct cmd_client *c, int64_t value)
{
	struct cmd_set set = {KEY, value < 0 ? NULL : rk_arena_print(&c->arena, "%" PRId64, value).at};

	c->give_up_ms = cmd_now_ms() + REQUEST_MS;
	return cmd_admin_config(c, CMD_ANY, CMD_BROKER_CONFIG, "", &set, 1);
}

/* The date that the controller compares the value with. One that cannot tell it repairs nothing either. */
static bool
read_date(struct cmd_job *j, struct cmd_client *c, int64_t *date_ms)
{
	struct kp_describe_moves_res res;

	*date_ms = j->clock_ms + cmd_now_ms() - j->clock_read_ms;
	if (!cmd_client_call(c, CMD_ANY, KP_DESCRIBE_MOVES, &(struct kp_describe_moves_req){.max_moves = 0}, &res)
	    || !cmd_client_good(c, res.error_code, res.error_message))
		return c->err == RK_UNSUPPORTED_VERSION;
	*date_ms = res.time_ms;
	return true;
}

void
cmd_maintenance_renew(struct cmd_maintenance *m, struct cmd_job *j)
{
	struct cmd_client c;
	int64_t date_ms = 0;

	if (m->unavailable || cmd_now_ms() < m->due_ms)
		return;
	bool first = m->due_ms == 0, good = read_value(m, j, &c) && read_date(j, &c, &date_ms);
	int64_t until_ms = date_ms + AHEAD_MS;
	if (good && m->found_ms < until_ms) {
		m->written_ms[1] = m->written_ms[0];
		m->written_ms[0] = until_ms;
		m->save(j);
		good = write_value(&c, until_ms);
	}
	m->due_ms = cmd_now_ms() + (good ? RENEW_MS : RETRY_MS);
	if (!good && first && !rk_err_retriable(c.err)) {
		cmd_job_say("Going on without announcing maintenance (" KEY "): %s", c.why);
		m->unavailable = true;
	}
	cmd_client_close(&c);
}

void
cmd_maintenance_end(struct cmd_maintenance *m, struct cmd_job *j)
{
	struct cmd_retry retry = {.deadline_ms = cmd_now_ms() + END_MS, .pause_ms = 500};
	struct cmd_client c;

	for (bool again = !m->unavailable && m->written_ms[0] != 0; again; cmd_client_close(&c)) {
		bool good = read_value(m, j, &c) && write_value(&c, m->found_ms);
		again = !good && cmd_retry_again(&retry, &c, "");
		if (good)
			m->written_ms[0] = m->written_ms[1] = 0;
		else if (!again)
			cmd_job_say("Cannot restore " KEY " (%s). The announced maintenance ends by itself within %d minutes.", c.why,
			    AHEAD_MS / 60000);
	}
}
