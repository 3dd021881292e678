/* retry.h - repeats a request until it succeeds, fails permanently, or a deadline has passed. */
#ifndef CMD_RETRY_H
#define CMD_RETRY_H
#include "src/cmd/client/client.h"

struct cmd_retry {
	int64_t deadline_ms; /* by cmd_now_ms */
	int64_t pause_ms;
	int64_t pause_max_ms; /* Optional: the pause doubles up to this, and must end before the deadline. */
	int64_t *progress_ms, progress_interval_ms; /* Optional: when the next line of progress is due. */
	bool at_most_once; /* The request must not be repeated once it is in doubt. */
	bool in_doubt;     /* Result: an attempt failed, but may still take effect. */
};

bool cmd_is_connection_error(enum rk_err);
/* Waits for the next attempt, and prints the progress on standard error if that is due. False: no time is left. */
rk_must_use bool cmd_retry_pause(struct cmd_retry *, const char *progress);
/* The same if the client's last failure may pass. The progress is "DOING: CAUSE". The caller reconnects. */
rk_must_use bool cmd_retry_again(struct cmd_retry *, const struct cmd_client *, const char *doing);

/* Like cmd_client_call, but repeats the request while cmd_client_again accepts the error code, a field of res. The
 * caller checks the last code. */
rk_must_use bool cmd_request(struct cmd_client *, int32_t node, int16_t key, const void *req, void *res,
    int16_t *error_code);
#endif
