/* top.c - rookery top: brokers, topics and groups as they are right now, the busiest first.
 *
 * Every picture is the difference of two surveys, so memory does not grow with the time that it runs, and a broker that
 * goes away ends nothing. Only what consumers fetch is not in Kafka's requests: that comes from /metrics, or is "-". */
#include "src/cmd/json_out.h"
#include "src/cmd/ops/drain.h"
#include "src/cmd/ops/screen.h"
#include "src/cmd/series.h"
#include "src/cmd/ops/survey.h"

enum { BROKERS, TOPICS, GROUPS, KINDS };
enum { BY_RATE, BY_SIZE, BY_NAME, ORDERS };
enum { COLUMNS = 7 };
static const char *const kinds[] = {"brokers", "topics", "groups"};
static const char *const orders[] = {"rate", "size", "name"};

static const struct cmd_opt opts[] = {
    {"bootstrap-server", CMD_TEXT, CMD_REQUIRED, 'b', 0, "HOST:PORT,...", NULL, "Brokers to connect to."},
    {"command-config", CMD_TEXT, 0, 'c', 0, "FILE", NULL,
        "Properties file with client configs, such as TLS and SASL settings."},
    {"by", CMD_TEXT, 0, 0, 0, "KIND", NULL, "Show only one table: brokers, topics or groups."},
    {"sort", CMD_TEXT, 0, 0, 0, "WORD", "rate", "Sort by rate, size (lag, for groups) or name."},
    {"interval", CMD_INT, 0, 'i', 0, "SECONDS", "2", "Seconds between samples. Rates are averages over this interval."},
    {"rows", CMD_INT, 0, 'n', 0, "COUNT", NULL,
	"Maximum number of rows in each table. Default: as many as fit the terminal, or all rows if the output is "
	"redirected."},
    {"once", CMD_FLAG, 0, 0, 0, NULL, NULL,
        "Print one report and exit. Exits with 1 if a broker is down or did not respond, or in another outage."},
    CMD_JSON_OPTION_WITH("--once"),
};

/* Of each kind the first column is its rate and the second its size. */
static const struct {
	const char *name;
	const char *head[COLUMNS];
	uint32_t of_bytes; /* so many columns, from the first on */
} tables[KINDS] = {
    {"BROKER", {"IN/s", "SIZE", "OUT/s", "FREE", "REPLICAS", "LEADS", "BEHIND"}, 4},
    {"TOPIC", {"IN/s", "SIZE", "OUT/s", "RECORDS/s", "PARTS", "BEHIND"}, 3},
    {"GROUP", {"RECORDS/s", "LAG", "PARTS"}, 0},
};
static const char *const json_keys[KINDS][COLUMNS] = {
    {"bytes_in_per_second", "size_bytes", "bytes_out_per_second", "free_bytes", "replicas", "leaders",
	"out_of_sync_replicas"},
    {"bytes_in_per_second", "size_bytes", "bytes_out_per_second", "records_per_second", "partitions",
	"under_replicated_partitions"},
    {"records_per_second", "lag", "partitions"},
};
enum { RATE, SIZE, OUT, B_FREE, B_REPLICAS, B_LEADS, B_BEHIND, T_RECORDS = 3, T_PARTS, T_BEHIND, G_PARTS = 2 };

struct row {
	uint32_t place; /* in the survey, which has them by name */
	struct rk_str name, note;
	double of[COLUMNS]; /* below 0: not known */
};
struct top {
	const struct cmd_args *a;
	struct cmd_screen screen;
	struct cmd_triage triage; /* the latest */
	struct cmd_survey now, before;
	struct row *row[KINDS];
	uint32_t rows[KINDS];
	uint32_t away, leaderless, behind;
	uint32_t stranded; /* partitions whose leader does not respond */
	int only;
	char why[600]; /* the last look failed */
};
static int order;

static bool
is_shown(const struct top *t, int kind)
{
	return t->only < 0 || t->only == kind;
}

/* --- what there is to show */

static void
count_logs(struct top *t)
{
	const struct cmd_survey *s = &t->now;

	t->leaderless = t->behind = t->stranded = 0;
	for (const struct cmd_log *l = s->log; l < s->log + s->logs; l++) {
		double *topic = t->row[TOPICS][l->topic - s->view.topic].of;
		const struct cmd_site *leader = cmd_survey_site(s, l->part->leader);
		bool behind = false, stranded = leader != NULL && leader->why != NULL;
		for (int32_t i = 0; i < l->part->replicas.len; i++) {
			int32_t id = l->part->replicas.at[i];
			double *broker = t->row[BROKERS][cmd_survey_site(s, id) - s->site].of;
			bool out = !cmd_ids_has(l->part->isr, id) && !cmd_ids_has(l->part->adding, id);
			broker[B_REPLICAS]++;
			broker[B_BEHIND] += out;
			broker[B_LEADS] += id == l->part->leader;
			broker[RATE] += id == l->part->leader ? l->rate : 0;
			behind = behind || out;
		}
		topic[RATE] = stranded || topic[RATE] < 0 ? -1 : topic[RATE] + l->rate;
		topic[SIZE] = l->bytes < 0 || topic[SIZE] < 0 ? -1 : topic[SIZE] + (double)l->bytes;
		topic[T_RECORDS] = topic[RATE] < 0 ? -1 : topic[T_RECORDS] + l->records;
		topic[T_PARTS]++;
		topic[T_BEHIND] += behind;
		t->behind += behind;
		t->stranded += stranded;
		t->leaderless += l->part->leader < 0;
	}
	for (uint32_t i = 0; i < s->places.count; i++)
		t->row[BROKERS][cmd_survey_site(s, s->places.at[i].broker) - s->site].of[SIZE] += (double)s->places.at[i].size;
}

/* Adds what a broker's counters of fetched bytes say, times sign, to each topic. */
static void
fetched(struct cmd_survey *s, struct rk_str text, double sign, double *of)
{
	struct cmd_series one;

	while (cmd_series_next(&text, "kafka_server_brokertopicmetrics_bytesout_total", &one)) {
		const struct cmd_topic *topic = cmd_view_topic(&s->view, cmd_series_label(&one, "topic"));
		if (topic != NULL)
			of[topic - s->view.topic] += sign * one.value;
	}
}

/* A topic's is known when that of every broker that is up is. */
static void
count_fetches(struct top *t)
{
	struct cmd_survey *s = &t->now;
	double *of = rk_arena_get(&s->c.arena, s->view.topics, sizeof *of);
	bool all = true;

	for (uint32_t i = 0; i < s->sites; i++) {
		const struct cmd_site *b = &s->site[i], *then = cmd_survey_site(&t->before, b->id);
		if (then == NULL || b->metrics.len <= 0 || then->metrics.len <= 0) {
			t->row[BROKERS][i].of[OUT] = -1;
			all = all && b->fenced;
			continue;
		}
		double seconds = (double)rk_max(b->sampled_ms - then->sampled_ms, 1) / 1000;
		fetched(s, b->metrics, 1, of);
		fetched(s, then->metrics, -1, of);
		for (uint32_t k = 0; k < s->view.topics; of[k++] = 0)
			if (of[k] > 0) { /* else it was started anew */
				t->row[BROKERS][i].of[OUT] += of[k] / seconds;
				t->row[TOPICS][k].of[OUT] += of[k] / seconds;
			}
	}
	for (uint32_t k = 0; k < s->view.topics && !all; k++)
		t->row[TOPICS][k].of[OUT] = -1;
}

static void
count_group(struct top *t, const struct cmd_reader *r, struct row *to)
{
	const struct cmd_reader *then = cmd_survey_reader(&t->before, r->is.id);
	double seconds = (double)rk_max(t->now.at_ms - t->before.at_ms, 1) / 1000;

	to->name = r->is.id;
	to->note = r->is.state;
	to->of[RATE] = to->of[SIZE] = r->told ? 0 : -1;
	to->of[G_PARTS] = r->told ? (double)r->committed.count : -1;
	for (const struct cmd_spot *at = r->committed.at; at < r->committed.at + r->committed.count; at++) {
		const struct cmd_spot *was = then == NULL ? NULL : cmd_spots_find(&then->committed, at->topic, at->partition);
		int64_t lag = cmd_survey_lag(&t->now, at);
		bool unknown = lag < 0 && cmd_survey_log(&t->now, at->topic, at->partition) != NULL;
		to->of[SIZE] = unknown || to->of[SIZE] < 0 ? -1 : to->of[SIZE] + (double)rk_max(lag, 0);
		to->of[RATE] += was == NULL || at->offset < was->offset ? 0 : (double)(at->offset - was->offset) / seconds;
	}
}

static void
count(struct top *t)
{
	struct cmd_survey *s = &t->now;

	cmd_survey_rates(s, &t->before);
	t->rows[BROKERS] = s->sites;
	t->rows[TOPICS] = s->view.topics;
	t->rows[GROUPS] = s->readers;
	for (int k = 0; k < KINDS; k++) {
		t->row[k] = rk_arena_get(&s->c.arena, t->rows[k], sizeof *t->row[k]);
		for (uint32_t i = 0; i < t->rows[k]; i++)
			t->row[k][i].place = i;
	}
	for (uint32_t i = 0; i < s->view.topics; i++)
		t->row[TOPICS][i].name = s->view.topic[i].name;
	for (uint32_t i = 0; i < s->readers; i++)
		count_group(t, &s->reader[i], &t->row[GROUPS][i]);
	count_logs(t);
	count_fetches(t);
	t->away = 0;
	for (uint32_t i = 0; i < s->sites; i++) {
		const struct cmd_site *b = &s->site[i];
		struct row *r = &t->row[BROKERS][i];
		r->name = rk_arena_print(&s->c.arena, "%d", b->id);
		r->note = rk_str_of(b->fenced ? "down" : b->why != NULL ? "silent" : b->cordoned ? "cordoned" : "");
		r->of[RATE] = b->why != NULL ? -1 : r->of[RATE];
		r->of[SIZE] = b->disks == 0 ? -1 : r->of[SIZE];
		r->of[B_FREE] = -1; /* that of the fullest directory */
		for (uint32_t k = 0; k < b->disks; k++)
			if (r->of[B_FREE] < 0 || (b->disk[k].free_bytes >= 0 && (double)b->disk[k].free_bytes < r->of[B_FREE]))
				r->of[B_FREE] = (double)b->disk[k].free_bytes;
		t->away += b->fenced || b->why != NULL;
	}
}

/* --- showing it */

static int
busier(const void *a, const void *b)
{
	const struct row *x = a, *y = b;

	for (int i = order; i < BY_NAME; i++)
		if (x->of[i] != y->of[i])
			return x->of[i] < y->of[i] ? 1 : -1;
	return (x->place > y->place) - (x->place < y->place);
}

/* The head, where there is no row. */
static void
show_row(struct top *t, int kind, const struct row *r)
{
	char text[COLUMNS * 32], cell[24];
	int len = 0;

	for (uint32_t i = 0; i < COLUMNS && tables[kind].head[i] != NULL; i++) {
		if (r == NULL || r->of[i] < 0)
			snprintf(cell, sizeof cell, "%s", r == NULL ? tables[kind].head[i] : "-");
		else if (i < tables[kind].of_bytes)
			cmd_screen_bytes(&t->screen, r->of[i], cell);
		else
			snprintf(cell, sizeof cell, "%.0f", r->of[i]);
		len += snprintf(text + len, sizeof text - (size_t)len, "%*s ", !t->screen.terminal ? 12 : i < 4 ? 9 : 8, cell);
	}
	if (r == NULL)
		cmd_screen_line(&t->screen, "%s%s", text, tables[kind].name);
	else
		cmd_screen_line(&t->screen, r->note.len > 0 ? "%s%.*s (%.*s)" : "%s%.*s", text, r->name.len, r->name.at,
		    r->note.len, r->note.at);
}

static void
trouble(struct top *t, const char *what, const char *why)
{
	if (why != NULL && *why != 0 && t->screen.terminal)
		cmd_screen_line(&t->screen, "%s%s", what, why);
	else if (why != NULL && *why != 0)
		cmd_fail(t->a, "%s%s", what, why);
}

/* Without an active controller, leaders and ISRs stay as they were when it was lost. */
static bool
is_stale(const struct top *t)
{
	return t->now.controller_wait_ms > 0;
}

static void
show(struct top *t)
{
	const struct cmd_survey *s = &t->now;
	uint32_t most[KINDS], *shown[KINDS];
	double in = 0;
	char rate[24], stranded[48] = "", groups[40] = "";
	bool partial = s->no_groups != NULL && s->readers == 0;

	for (uint32_t i = 0; i < s->logs; i++)
		in += s->log[i].rate;
	for (uint32_t i = 0; i < s->sites; i++)
		partial |= s->site[i].why != NULL; /* a silent broker is not asked for its groups */
	if (is_shown(t, GROUPS) && partial && s->readers == 0)
		strcpy(groups, "groups unknown, ");
	else if (is_shown(t, GROUPS)) /* otherwise they were not listed */
		snprintf(groups, sizeof groups, "%s%u groups, ", partial ? "at least " : "", s->readers);
	cmd_screen_begin(&t->screen);
	cmd_screen_line(&t->screen, "%u of %u brokers up, %u topics, %s%s/s in; by %s%s",
	    s->sites - t->away, s->sites, s->view.topics, groups, cmd_bytes((int64_t)in, rate), orders[order],
	    t->screen.keys ? " (s: next)" : "");
	if (t->stranded > 0)
		snprintf(stranded, sizeof stranded, ", %u led by a silent broker", t->stranded);
	cmd_screen_line(&t->screen, "%u partitions: %u without a leader, %u with a replica behind, %u moving%s%s", s->logs,
	    t->leaderless, t->behind, s->moves, stranded, is_stale(t) ? " (stale: no active controller)" : "");
	for (uint32_t i = 0; i < t->triage.causes && !cmd_given(t->a, "once"); i++)
		trouble(t, "", t->triage.cause[i].text);
	trouble(t, "stale data: ", t->why);
	trouble(t, "sizes: ", s->no_sizes);
	trouble(t, "offsets: ", s->no_offsets);
	trouble(t, "groups: ", s->no_groups);
	t->screen.lines--;
	for (int k = 0; k < KINDS; k++) {
		most[k] = (uint32_t)rk_min(t->rows[k], cmd_number(t->a, "rows", INT32_MAX));
		shown[k] = is_shown(t, k) ? &most[k] : NULL;
	}
	cmd_screen_fit(&t->screen, shown, KINDS);
	t->screen.lines++;
	for (int k = 0; k < KINDS; k++) {
		if (!is_shown(t, k))
			continue;
		if (t->rows[k] > 0)
			qsort(t->row[k], t->rows[k], sizeof *t->row[k], busier);
		cmd_screen_line(&t->screen, "%s", "");
		show_row(t, k, NULL);
		for (uint32_t i = 0; i < most[k]; i++)
			show_row(t, k, &t->row[k][i]);
	}
	cmd_screen_end(&t->screen);
}

static void
json_table(struct top *t, int kind)
{
	cmd_out_array(kinds[kind]);
	if (t->rows[kind] > 0)
		qsort(t->row[kind], t->rows[kind], sizeof *t->row[kind], busier);
	for (uint32_t i = 0; i < rk_min(t->rows[kind], cmd_number(t->a, "rows", INT32_MAX)); i++) {
		const struct row *r = &t->row[kind][i];
		cmd_out_object(NULL);
		if (kind == BROKERS)
			cmd_out_int("id", t->now.site[r->place].id);
		else
			cmd_out_str("name", r->name);
		if (kind != TOPICS)
			cmd_out_str("state", kind == BROKERS && r->note.len == 0 ? rk_lit("up") : r->note);
		for (uint32_t k = 0; k < COLUMNS && json_keys[kind][k] != NULL; k++)
			cmd_out_known(json_keys[kind][k], r->of[k] < 0 ? -1 : r->of[k] < 9e18 ? (int64_t)(r->of[k] + 0.5) : -1);
		cmd_out_end();
	}
	cmd_out_end();
}

static void
show_json(struct top *t)
{
	const struct cmd_survey *s = &t->now;

	cmd_out_array("problems");
	for (uint32_t i = 0; i < t->triage.causes; i++)
		cmd_out_text(NULL, t->triage.cause[i].text);
	cmd_out_end();
	cmd_out_bool("stale", is_stale(t));
	cmd_out_object("partitions");
	cmd_out_int("total", s->logs);
	cmd_out_int("without_leader", t->leaderless);
	cmd_out_int("with_silent_leader", t->stranded);
	cmd_out_int("under_replicated", t->behind);
	cmd_out_known("moving", s->no_moves != NULL ? -1 : (int64_t)s->moves);
	cmd_out_end();
	for (int k = 0; k < KINDS; k++)
		if (is_shown(t, k))
			json_table(t, k);
	trouble(t, "sizes: ", s->no_sizes);
	trouble(t, "offsets: ", s->no_offsets);
	trouble(t, "groups: ", s->no_groups);
	cmd_out_keep();
}

/* --- the command */

static void
print_cause(const struct cmd_cause *c, void *arg)
{
	const struct top *t = arg;

	cmd_fail(t->a, "%s", c->text);
}

/* With --once, the first triage serves both samples, and its causes are printed as they arrive. */
static bool
triage(struct top *t)
{
	bool once = cmd_given(t->a, "once"), first = t->now.at_ms == 0;
	struct cmd_triage next;

	if (once && !first)
		return true;
	bool good = cmd_triage_run(&next, t->a, (struct cmd_triage_options){.previous = first ? NULL : &t->triage,
	    .certificates = once, .quiet = !first, .on_cause = once ? print_cause : NULL, .arg = t});
	cmd_triage_free(&t->triage);
	t->triage = next;
	return good;
}

/* False: why tells, and the last picture stays. */
static bool
look(struct top *t)
{
	struct cmd_survey s = {0};
	bool good = triage(t) && cmd_survey_take_after(&s, t->a, &t->triage);

	snprintf(t->why, sizeof t->why, "%s", good ? "" : t->triage.why != NULL ? t->triage.why : s.c.why);
	if (!good) {
		cmd_survey_free(&s);
		return false;
	}
	if (t->only != GROUPS)
		cmd_survey_metrics(&s);
	if (is_shown(t, GROUPS))
		cmd_survey_groups(&s, UINT32_MAX);
	cmd_survey_free(&t->before);
	t->before = t->now;
	t->now = s;
	count(t);
	return true;
}

static int
watch(struct top *t, int64_t every_ms)
{
	bool once = cmd_given(t->a, "once");

	if (!look(t))
		return cmd_fail(t->a, "%s", t->why);
	cmd_screen_open(&t->screen, once, every_ms);
	for (int64_t until = cmd_now_ms() + every_ms;;) {
		int key = cmd_screen_key(&t->screen, until);
		if (key == 'q')
			return 0;
		order = (order + (key == 's')) % ORDERS;
		if (key == 0) {
			if (!look(t) && once)
				return cmd_fail(t->a, "%s", t->why);
			until = cmd_now_ms() + every_ms;
		}
		if (cmd_out_json())
			show_json(t);
		else
			show(t);
		if (once || ferror(stdout))
			return t->away > 0 || t->triage.causes > 0;
	}
}

static int
run(struct cmd_args *a)
{
	struct top t = {.a = a, .only = -1};
	int64_t every = cmd_number(a, "interval", 2);
	char line[200];

	if (a->rest_count > 0) {
		snprintf(line, sizeof line, "unrecognized arguments: '%.100s'", a->rest[0]);
		return cmd_usage(a, line);
	}
	if (!cmd_given(a, "bootstrap-server"))
		return cmd_usage(a, "argument --bootstrap-server/-b is required");
	if (cmd_given(a, "by") && (t.only = cmd_word_of(cmd_text(a, "by"), kinds, KINDS)) < 0)
		return cmd_usage(a, "argument --by: must be brokers, topics or groups");
	if ((order = cmd_word_of(cmd_text(a, "sort"), orders, ORDERS)) < 0)
		return cmd_usage(a, "argument --sort: must be rate, size or name");
	if (every < 1 || every > 3600)
		return cmd_usage(a, "argument --interval: must be from 1 to 3600");
	if (cmd_number(a, "rows", 1) < 1)
		return cmd_usage(a, "argument --rows: must be at least 1");
	int rc = watch(&t, every * 1000);
	cmd_survey_free(&t.now);
	cmd_survey_free(&t.before);
	cmd_triage_free(&t.triage);
	return rc;
}

const struct cmd_spec cmd_top_spec = {
    .name = "top",
    .style = CMD_ARGPARSE,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Shows the live throughput of brokers and topics, and the lag of groups.",
    .about = "On a terminal the tables update in place: s changes the sort order, and q quits. Otherwise the command "
        "prints one table after another, with exact byte counts. It also works with Apache Kafka brokers.\n.PP\n"
        "IN/s is the rate at which producers write to the leaders. OUT/s is the rate at which consumers fetch; it "
        "comes from /metrics, and is - for a broker without rookery.http.listeners. SIZE is the size of all replicas "
        "for a broker, and of one replica of each partition for a topic. FREE is the free space of the broker's "
        "fullest log directory. BEHIND counts out-of-sync replicas, or under-replicated partitions. A group's "
        "RECORDS/s and LAG are based on its committed offsets, and are - for share groups.\n.PP\n"
        "rookery quotas top shows the same traffic by principal and client ID.",
    .help_exit = 0,
    .bare_exit = -1,
    .run = run,
};
