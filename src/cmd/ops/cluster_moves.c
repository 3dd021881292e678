/* cluster_moves.c - the command and the doctor's check that show DescribeMoves. */
#include "protocol/gen/describe_moves.h"
#include "src/cmd/client/request/retry.h"
#include "src/cmd/json_out.h"
#include "src/cmd/ops/cluster_moves.h"
#include "src/cmd/ops/doctor.h"
#include "src/cmd/ops/drain.h"

enum { LISTED_MAX = 1000, DOCTOR_WAIT_MS = 10000, PAUSE_MAX_DAYS = 365, BROKER_RESOURCE = 4 };
static const int64_t day_ms = 86400000;

typedef struct kp_describe_moves_res report;

static const char *
duration_text(struct rk_arena *a, int64_t ms)
{
	int64_t s = ms / 1000 + (ms % 1000 > 0);

	return ms < 0 ? "-" : s < 120 ? rk_arena_print(a, "%" PRId64 " s", s).at
	    : s < 7200 ? rk_arena_print(a, "%" PRId64 " min", (s + 30) / 60).at
	    : rk_arena_print(a, "%" PRId64 " h", (s + 1800) / 3600).at;
}

static const char *
wait_text(struct rk_arena *a, const struct kp_describe_moves_res_waits *w)
{
	const char *left = w->time_left_ms < 0 ? "" : rk_arena_print(a, " Time left: %s.",
	    duration_text(a, w->time_left_ms)).at;

	return rk_arena_print(a, "%.*s%s", w->text.len, w->text.at, left).at;
}

/* --- the command */

static void
print_json(const report *r)
{
	cmd_out_int("controller_id", r->controller_id);
	cmd_out_known("repair_delay_ms", r->repair_delay_ms);
	cmd_out_bool("balance_enabled", r->balance_enabled);
	cmd_out_known("paused_until_ms", r->paused_until_ms > 0 ? r->paused_until_ms : -1);
	cmd_out_int("moving", r->moving);
	cmd_out_int("queued", r->queued);
	cmd_out_known("bytes_left", r->bytes_left);
	cmd_out_known("time_left_ms", r->time_left_ms);
	cmd_out_array("moves");
	for (int32_t i = 0; i < r->moves.len; i++) {
		const struct kp_describe_moves_res_moves *m = &r->moves.at[i];
		cmd_out_object(NULL);
		cmd_out_str("topic", m->topic);
		cmd_out_int("partition", m->partition);
		cmd_out_ints("from", m->removing.at, m->removing.len);
		cmd_out_ints("to", m->adding.at, m->adding.len);
		cmd_out_str("reason", m->reason);
		cmd_out_known("bytes_left", m->bytes_left);
		cmd_out_known("time_left_ms", m->time_left_ms);
		cmd_out_end();
	}
	cmd_out_end();
	cmd_out_array("waits");
	for (int32_t i = 0; i < r->waits.len; i++) {
		const struct kp_describe_moves_res_waits *w = &r->waits.at[i];
		cmd_out_object(NULL);
		cmd_out_str("reason", w->reason);
		cmd_out_str("cause", w->cause);
		cmd_out_known("broker", w->broker_id);
		cmd_out_int("partitions", w->partitions);
		cmd_out_known("time_left_ms", w->time_left_ms);
		cmd_out_bool("needs_operator", w->needs_operator);
		cmd_out_str("text", w->text);
		cmd_out_end();
	}
	cmd_out_end();
}

static const char *
ids_text(struct rk_arena *a, const int32_t *id, int32_t count)
{
	const char *text = count > 0 ? "" : "-";

	for (int32_t i = 0; i < count; i++)
		text = rk_arena_print(a, "%s%s%d", text, i > 0 ? "," : "", id[i]).at;
	return text;
}

static void
print_moves(struct rk_arena *a, const report *r)
{
	int width = (int)strlen("TOPIC");
	char size[24];

	for (int32_t i = 0; i < r->moves.len; i++)
		width = (int)rk_max(width, r->moves.at[i].topic.len);
	if (r->moves.len > 0)
		printf("\n%-*s  PARTITION  FROM   TO     REASON   BYTES LEFT  TIME LEFT\n", width, "TOPIC");
	for (int32_t i = 0; i < r->moves.len; i++) {
		const struct kp_describe_moves_res_moves *m = &r->moves.at[i];
		printf("%-*.*s  %9d  %-5s  %-5s  %-7.*s  %10s  %9s\n", width, m->topic.len, m->topic.at, m->partition,
		    ids_text(a, m->removing.at, m->removing.len), ids_text(a, m->adding.at, m->adding.len), m->reason.len,
		    m->reason.at, m->bytes_left < 0 ? "-" : cmd_bytes(m->bytes_left, size), duration_text(a, m->time_left_ms));
	}
	if (r->moving > r->moves.len)
		printf("... and %d more\n", r->moving - r->moves.len);
}

static void
print_text(struct rk_arena *a, const report *r)
{
	char size[24];

	if (r->repair_delay_ms < 0)
		printf("Repair is off.");
	else
		printf("Repair starts after %s.", duration_text(a, r->repair_delay_ms));
	printf(" Balancing is %s.\n", r->balance_enabled ? "on" : "off");
	if (r->paused_until_ms > 0)
		printf("Both are paused for %s. Moves in progress still finish.\n",
		    duration_text(a, r->paused_until_ms - r->time_ms));
	if (r->moving == 0 && r->queued == 0)
		printf("No partition is moving.\n");
	else
		printf("Partitions: %d moving, %d queued. Left: %s%s%s.\n", r->moving, r->queued, cmd_bytes(r->bytes_left, size),
		    r->time_left_ms < 0 ? "" : ", about ", r->time_left_ms < 0 ? "" : duration_text(a, r->time_left_ms));
	for (int32_t i = 0; i < r->waits.len; i++)
		printf("%s\n", wait_text(a, &r->waits.at[i]));
	print_moves(a, r);
}

/* "90s", "30m", "2h" or "1d". */
static bool
parse_duration(const char *text, int64_t *ms)
{
	size_t len = strlen(text);
	char unit = len == 0 ? 0 : text[len - 1];
	int64_t each_ms = unit == 's' ? 1000 : unit == 'm' ? 60000 : unit == 'h' ? 3600000 : unit == 'd' ? day_ms : 0, count;

	if (each_ms == 0 || !rk_str_int((struct rk_str){ .at = text, .len = (int32_t)len - 1 }, &count) || count < 1
	    || count > PAUSE_MAX_DAYS * day_ms / each_ms)
		return false;
	*ms = count * each_ms;
	return true;
}

static bool
describe(struct cmd_client *c, report *r)
{
	struct kp_describe_moves_req q = { .max_moves = LISTED_MAX };

	if (cmd_request(c, CMD_DECIDER, KP_DESCRIBE_MOVES, &q, r, &r->error_code)
	    && cmd_client_good(c, r->error_code, r->error_message))
		return true;
	return c->err == RK_UNSUPPORTED_VERSION && cmd_client_fail(c, RK_UNSUPPORTED_VERSION, "this broker or the active "
	    "controller runs Kafka or an earlier release, which moves nothing by itself; to list reassignments, run rookery "
	    "reassign-partitions --list");
}

/* The controller compares the date with its own clock, so the date is computed from that. */
static bool
set_pause(struct cmd_client *c, report *r, int64_t for_ms)
{
	r->paused_until_ms = for_ms == 0 ? 0 : r->time_ms + for_ms;
	struct cmd_set set = { "rookery.maintenance.until.ms", rk_arena_print(&c->arena, "%" PRId64, r->paused_until_ms).at };
	r->waits.len = 0; /* they are from before */
	return cmd_admin_config(c, CMD_DECIDER, BROKER_RESOURCE, "", &set, 1);
}

int
cmd_cluster_moves(const struct cmd_args *a)
{
	bool pause = cmd_given(a, "pause"), resume = cmd_given(a, "resume");
	struct cmd_client c;
	int64_t for_ms = 0;
	report r;

	if (pause && resume)
		return cmd_usage(a, "argument --resume: not allowed with argument --pause");
	if (pause && !parse_duration(cmd_text(a, "pause") != NULL ? cmd_text(a, "pause") : "1h", &for_ms))
		return cmd_usage(a, "argument --pause: must be a duration of at most a year, such as 90s, 30m, 2h or 1d");
	if (!cmd_client_start(&c, a))
		return 1;
	bool good = describe(&c, &r) && (!(pause || resume) || set_pause(&c, &r, for_ms));
	if (good && cmd_out_json())
		print_json(&r);
	else if (good)
		print_text(&c.arena, &r);
	int status = good ? 0 : cmd_fail(a, "%s", c.why);
	cmd_client_close(&c);
	return status;
}

/* --- the doctor's check */

void
cmd_doctor_moves(struct cmd_doctor *d)
{
	struct cmd_client *c = &d->now->c;
	struct kp_describe_moves_req q = { .max_moves = 0 };
	int16_t min, max;
	report r;

	if (!cmd_client_knows(c, KP_DESCRIBE_MOVES, &min, &max))
		return;
	if (d->now->no_moves != NULL) {
		cmd_doctor_unseen(d, "%s", d->now->no_moves);
		return;
	}
	if (!cmd_client_call_within(c, CMD_DECIDER, KP_DESCRIBE_MOVES, DOCTOR_WAIT_MS, &q, &r)
	    || !cmd_client_good(c, r.error_code, r.error_message)) {
		if (c->err == RK_UNSUPPORTED_VERSION)
			cmd_doctor_note(d, "the active controller runs Kafka or an earlier release, so it neither repairs nor balances");
		else
			cmd_doctor_unseen(d, "%s", c->why);
		return;
	}
	for (int32_t i = 0; i < r.waits.len; i++) {
		const struct kp_describe_moves_res_waits *w = &r.waits.at[i];
		if (w->needs_operator)
			cmd_doctor_found(d, "%s", wait_text(d->arena, w));
		else if (!rk_str_is(w->reason, "balance") || rk_str_is(w->cause, "maintenance"))
			cmd_doctor_note(d, "%s", wait_text(d->arena, w));
	}
}
