/* retry.c - see retry.h. */
#include "src/cmd/client/request/retry.h"
#include "base/formats/escape.h"
#include "src/cmd/client/client_in.h"

enum { PAUSE_MS = 100, LINE_BYTES = 800 };

bool
cmd_is_connection_error(enum rk_err e)
{
	return e == RK_NETWORK_EXCEPTION || e == RK_BROKER_NOT_AVAILABLE || e == RK_REQUEST_TIMED_OUT;
}

bool
cmd_retry_pause(struct cmd_retry *r, const char *progress)
{
	int64_t now_ms = cmd_now_ms();
	char line[LINE_BYTES];

	if (now_ms >= r->deadline_ms || (r->pause_max_ms > 0 && now_ms + r->pause_ms > r->deadline_ms))
		return false;
	if (r->progress_ms != NULL && now_ms >= *r->progress_ms) {
		rk_mask_unprintable(rk_str_copy(line, sizeof line, rk_str_of(progress)));
		fflush(stdout);
		cmd_say("%s", line);
		*r->progress_ms = now_ms + r->progress_interval_ms;
	}
	nanosleep(&(struct timespec){r->pause_ms / 1000, r->pause_ms % 1000 * 1000000}, NULL);
	if (r->pause_max_ms > 0)
		r->pause_ms = rk_min(2 * r->pause_ms, r->pause_max_ms);
	return true;
}

bool
cmd_retry_again(struct cmd_retry *r, const struct cmd_client *c, const char *doing)
{
	char line[LINE_BYTES];

	r->in_doubt |= cmd_is_connection_error(c->err);
	snprintf(line, sizeof line, "%s: %s", doing, c->why);
	return (cmd_is_connection_error(c->err) ? !r->at_most_once : rk_err_retriable(c->err)) && cmd_retry_pause(r, line);
}

bool
cmd_client_again(struct cmd_client *c, enum rk_err e)
{
	if (e == RK_OK || !rk_err_retriable(e))
		return false;
	if (c->give_up_ms == 0)
		c->give_up_ms = cmd_now_ms() + cmd_client_prop_ms(c, "default.api.timeout.ms", 60000);
	if (!cmd_retry_pause(&(struct cmd_retry){.deadline_ms = c->give_up_ms, .pause_ms = PAUSE_MS}, NULL))
		return false;
	if (e == RK_NOT_CONTROLLER && c->controllers) /* the next call looks the active one up again */
		c->brokers = 0;
	return true;
}

bool
cmd_request(struct cmd_client *c, int32_t node, int16_t key, const void *req, void *res, int16_t *error_code)
{
	while (cmd_client_call(c, node, key, req, res))
		if (!cmd_client_again(c, rk_err_of_wire(*error_code)))
			return true;
	return false;
}
