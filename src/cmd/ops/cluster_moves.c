/* cluster_moves.c - the command and the doctor's check that show DescribeMoves, and the brokers' future logs. */
#include "protocol/gen/describe_moves.h"
#include "src/cmd/client/request/retry.h"
#include "src/cmd/json_out.h"
#include "src/cmd/ops/cluster_moves.h"
#include "src/cmd/ops/doctor.h"
#include "src/cmd/ops/drain.h"
#include "src/cmd/perf.h"

enum { LISTED_MAX = 1000, SAMPLE_MS = 1000, DOCTOR_WAIT_MS = 10000, PAUSE_MAX_DAYS = 365, BROKER_RESOURCE = 4 };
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

/* --- moves between the directories of one broker, which the controller does not know */

struct dir_move {
	const struct cmd_place *from, *to;
	int64_t bytes_left, time_left_ms;
};

struct dir_moves {
	struct cmd_survey survey;
	struct dir_move *at;
	uint32_t count;
	const char *unknown; /* why some may be missing; or NULL */
};

/* -1: that replica does not move there. */
static int64_t
bytes_left(struct cmd_places *places, const struct cmd_place *of)
{
	const struct cmd_place *from = cmd_place_find(places, of->broker, of->topic, of->partition, false),
			       *to = cmd_place_find(places, of->broker, of->topic, of->partition, true);

	return from == NULL || to == NULL || !rk_str_eq(to->dir, of->dir) ? -1 : rk_max(from->size - to->size, 0);
}

/* The rates come from a second sample. */
static void
estimate_times(struct dir_moves *d)
{
	struct cmd_places later = {0};

	cmd_perf_sleep_us(SAMPLE_MS * 1000);
	for (uint32_t i = 0; i < d->count; i++)
		if (i == 0 || d->at[i].to->broker != d->at[i - 1].to->broker)
			(void)!cmd_view_places(&later, &d->survey.c, d->at[i].to->broker);
	for (struct dir_move *m = d->at; m < d->at + d->count; m++) {
		int64_t left = bytes_left(&later, m->to);
		if (left < 0 || left >= m->bytes_left)
			continue;
		double ms = (double)left / (double)(m->bytes_left - left) * (double)(cmd_now_ms() - d->survey.at_ms);
		m->time_left_ms = ms < 1e15 ? (int64_t)ms : -1;
		m->bytes_left = left;
	}
	cmd_places_free(&later);
}

static void
find_dir_moves(struct dir_moves *d, const struct cmd_args *a)
{
	struct cmd_survey *s = &d->survey;
	struct cmd_places *all = &s->places;

	d->unknown = cmd_survey_take_without_offsets(s, a) ? s->no_sizes : s->c.why;
	for (uint32_t i = 0; i < s->sites && d->unknown == NULL; i++)
		if (s->site[i].why != NULL)
			d->unknown = rk_arena_print(&s->c.arena, "broker %d: %s", s->site[i].id, s->site[i].cause).at;
	if (all->count == 0)
		return;
	(void)cmd_place_find(all, -1, rk_lit(""), -1, false); /* sorts them, so that none moves any more */
	d->at = rk_arena_get(&s->c.arena, all->count / 2, sizeof *d->at);
	for (const struct cmd_place *p = all->at + 1; p < all->at + all->count; p++)
		if (p->future && !p[-1].future && bytes_left(all, p) >= 0)
			d->at[d->count++] = (struct dir_move){p - 1, p, bytes_left(all, p), -1};
	if (d->count > 0)
		estimate_times(d);
}

static void
print_dir_json(const struct dir_moves *d)
{
	cmd_out_array("directory_moves");
	for (const struct dir_move *m = d->at; m < d->at + rk_min(d->count, LISTED_MAX); m++) {
		cmd_out_object(NULL);
		cmd_out_str("topic", m->to->topic);
		cmd_out_int("partition", m->to->partition);
		cmd_out_int("broker", m->to->broker);
		cmd_out_str("from", m->from->dir);
		cmd_out_str("to", m->to->dir);
		cmd_out_known("bytes_left", m->bytes_left);
		cmd_out_known("time_left_ms", m->time_left_ms);
		cmd_out_end();
	}
	cmd_out_end();
	cmd_out_str("directory_moves_error", d->unknown == NULL ? RK_STR_NULL : rk_str_of(d->unknown));
}

static void
print_dir_moves(struct rk_arena *a, const struct dir_moves *d)
{
	const struct dir_move *end = d->at + rk_min(d->count, LISTED_MAX);
	int topic = (int)strlen("TOPIC"), dir = (int)strlen("FROM");
	char size[24];

	for (const struct dir_move *m = d->at; m < end; m++) {
		topic = (int)rk_max(topic, m->to->topic.len);
		dir = (int)rk_max(dir, m->from->dir.len);
		dir = (int)rk_max(dir, m->to->dir.len);
	}
	if (d->count > 0)
		printf("\nReplicas moving between log directories: %u.\n%-*s  PARTITION  BROKER  %-*s  %-*s  BYTES LEFT  TIME LEFT\n",
		    d->count, topic, "TOPIC", dir, "FROM", dir, "TO");
	for (const struct dir_move *m = d->at; m < end; m++)
		printf("%-*.*s  %9d  %6d  %-*.*s  %-*.*s  %10s  %9s\n", topic, m->to->topic.len, m->to->topic.at, m->to->partition,
		    m->to->broker, dir, m->from->dir.len, m->from->dir.at, dir, m->to->dir.len, m->to->dir.at,
		    cmd_bytes(m->bytes_left, size), duration_text(a, m->time_left_ms));
	if (d->unknown != NULL)
		printf("Moves between log directories may be missing: %s\n", d->unknown);
}

/* --- the command */

static void
print_json(const report *r, const struct dir_moves *d)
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
	print_dir_json(d);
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
print_text(struct rk_arena *a, const report *r, const struct dir_moves *d)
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
		printf("No partition is moving%s.\n", d->count > 0 || d->unknown != NULL ? " between brokers" : "");
	else
		printf("Partitions: %d moving, %d queued. Left: %s%s%s.\n", r->moving, r->queued, cmd_bytes(r->bytes_left, size),
		    r->time_left_ms < 0 ? "" : ", about ", r->time_left_ms < 0 ? "" : duration_text(a, r->time_left_ms));
	for (int32_t i = 0; i < r->waits.len; i++)
		printf("%s\n", wait_text(a, &r->waits.at[i]));
	print_moves(a, r);
	print_dir_moves(a, d);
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

/* The controller compares the date with the voters' clocks, so the date is computed from those. */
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
	struct dir_moves d = {0};
	int64_t for_ms = 0;
	report r;

	if (pause && resume)
		return cmd_usage(a, "argument --resume: not allowed with argument --pause");
	if (pause && !parse_duration(cmd_text(a, "pause") != NULL ? cmd_text(a, "pause") : "1h", &for_ms))
		return cmd_usage(a, "argument --pause: must be a duration of at most a year, such as 90s, 30m, 2h or 1d");
	if (!cmd_client_start(&c, a))
		return 1;
	bool good = describe(&c, &r) && (!(pause || resume) || set_pause(&c, &r, for_ms));
	if (good)
		find_dir_moves(&d, a);
	if (good && cmd_out_json())
		print_json(&r, &d);
	else if (good)
		print_text(&c.arena, &r, &d);
	int status = good ? 0 : cmd_fail(a, "%s", c.why);
	cmd_survey_free(&d.survey);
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
