/* consumer_groups_read.c - files of offsets, as --reset-offsets --export writes them and
 * --from-file reads them. */
#include <ctype.h>
#include "src/cmd/groups/consumer_groups.h"
#include "src/cmd/csv.h"

/* The number in a column; one that is not there is 0, as Kafka reads it. */
static bool
column(char **piece, uint32_t count, uint32_t i, const char *type, int64_t *n, char *why,
    size_t why_size)
{
	*n = 0;
	if (i >= count || piece[i][0] == 0)
		return true;
	if (rk_str_int(rk_str_of(piece[i]), n) && (*type == 'l' || *n == (int32_t)*n))
		return true;
	snprintf(why, why_size,
	    "Invalid CSV file: \"%s\" is not a valid %s value",
	    piece[i], type);
	return false;
}

/* The fields of a line, trimmed; one may stand in quotes, and a quote in it is two of them. */
static uint32_t
fields(struct rk_arena *a, const char *text, char sep, char ***piece)
{
	const char stops[] = {sep, 0};
	char *to = rk_arena_get(a, strlen(text) + 2, 1);
	uint32_t count = 0, most = 1;

	for (const char *p = text; *p != 0; p++)
		most += *p == sep;
	*piece = rk_arena_get(a, most, sizeof **piece);
	for (bool more = to != NULL && *piece != NULL; more; to++) {
		char *from = to;
		text += strspn(text, sep == '\t' ? " " : " \t");
		(*piece)[count++] = to;
		if (*text == '"') {
			for (text++; *text != 0 && (*text != '"' || text[1] == '"'); text++) {
				text += *text == '"';
				*to++ = *text;
			}
			text += strcspn(text, stops);
		} else {
			while (*text != 0 && *text != sep)
				*to++ = *text++;
			while (to > from && isspace((unsigned char)to[-1]))
				to--;
		}
		*to = 0;
		more = *text++ == sep;
	}
	return count;
}

struct line {
	struct rk_str group, topic;
	int64_t partition, offset;
	const char *problem; /* why the line is invalid, with the field's name */
	const char *omitted; /* a number that the line lacks; NULL: none */
};

static bool
read_line(struct rk_arena *a, const char *text, char sep, bool grouped, struct line *l, char *why,
    size_t why_size)
{
	char **piece;
	uint32_t n = fields(a, text, sep, &piece), first = grouped, most = grouped ? 4 : 3;

	while (n > most && piece[n - 1][0] == 0) /* a spreadsheet's empty columns */
		n--;
	*l = (struct line){
	    .group = grouped ? cmd_csv_name(piece[0]) : RK_STR_NULL, .topic = rk_lit("")};
	if (n > first)
		l->topic = cmd_csv_name(piece[first]);
	for (uint32_t i = first + 2; i > first; i--)
		if (i >= n || piece[i][0] == 0)
			l->omitted = i == first + 2 ? "offset" : "partition";
	if (!column(piece, n, first + 1, "int", &l->partition, why, why_size)) {
		l->problem = "the field partition is not a 32-bit integer";
		return false;
	}
	if (!column(piece, n, first + 2, "long", &l->offset, why, why_size)) {
		l->problem = "the field offset is not a 64-bit integer";
		return false;
	}
	if (n > most) {
		l->problem = "there is a field after offset";
		snprintf(why, why_size,
		    "Invalid CSV file: expected at most %u columns, but found an extra value \"%s\"",
		    most, piece[most]);
	}
	return n <= most;
}

static struct cmd_spots *
plan_of(struct rk_arena *a, struct cmd_plan *plan, uint32_t *plans, struct rk_str group)
{
	for (uint32_t i = 0; i < *plans; i++)
		if (rk_str_eq(plan[i].group, group))
			return &plan[i].spots;
	plan[*plans] = (struct cmd_plan){.group = rk_arena_str(a, group)};
	return &plan[(*plans)++].spots;
}

static void
put(struct rk_arena *a, struct cmd_spots *s, const struct line *l, uint32_t line)
{
	struct cmd_spot *p = cmd_spots_add(a, s, rk_arena_str(a, l->topic), (int32_t)l->partition);

	p->offset = l->offset;
	p->epoch = (int32_t)line; /* the last line for a partition wins: they are sorted by this, too */
}

static void
keep_last(struct cmd_spots *s)
{
	uint32_t kept = 0;

	cmd_spots_sort(s);
	for (uint32_t i = 0; i < s->count; i++) {
		bool same = kept > 0 && s->at[kept - 1].partition == s->at[i].partition
			    && rk_str_eq(s->at[kept - 1].topic, s->at[i].topic);
		s->at[same ? kept - 1 : kept] = s->at[i];
		kept += !same;
	}
	s->count = kept;
}

/* How spreadsheets write the same: with semicolons or tabs where a comma parts decimals, the names of the columns
 * first, "sep=;" before that. Rows that say nothing of offsets are emptied. Returns what parts the fields. */
static char
layout(struct rk_arena *a, char **row, uint32_t rows)
{
	uint32_t i = 0, words = 0, more;
	char sep = 0, **piece;
	int64_t n;

	for (; i < rows && row[i][0] == 0; i++)
		;
	if (i < rows && strncasecmp(row[i], "sep=", 4) == 0 && row[i][4] != 0) {
		sep = row[i][4];
		row[i++][0] = 0;
	}
	if (i == rows)
		return ',';
	if (sep == 0)
		sep = strchr(row[i], ',') != NULL   ? ','
		      : strchr(row[i], ';') != NULL ? ';'
		      : strchr(row[i], '\t') != NULL ? '\t'
						    : ',';
	uint32_t count = fields(a, row[i], sep, &piece);
	for (uint32_t k = 0; k < count; k++)
		words += piece[k][0] != 0 && !rk_str_int(rk_str_of(piece[k]), &n);
	/* Columns in another order are left to be refused: "partition" is no number. */
	bool order = count >= 3 && strcasestr(piece[count - 1], "partition") == NULL;
	for (more = i + 1; more < rows && row[more][0] == 0; more++)
		;
	if (words == count && order && more < rows)
		row[i][0] = 0;
	return sep;
}

/* Kafka's complaint names neither line nor way out. */
static void
say_place(const struct cmd_groups_job *j, const char *path, uint32_t row, const char *text, bool grouped,
    const char *problem)
{
	cmd_fail(j->a, "%s, line %u is \"%s\", but the format is %stopic,partition,offset: %s%s", path, row + 1, text,
	    grouped ? "group," : "", problem,
	    strstr(text, "E+") != NULL ? " (a spreadsheet has rounded the number: format the column as text)" : "");
}

/* The rows into plans; 0, or the exit status + 1: said. */
static int
read_rows(struct cmd_groups_job *j, const char *path, char **row, uint32_t rows, struct cmd_plan *plan,
    uint32_t *plans)
{
	struct rk_arena *a = &j->c.arena;
	char sep = layout(a, row, rows), why[400], **piece;
	uint32_t first = 0;
	struct line l = {0};

	while (first + 1 < rows && row[first][0] == 0)
		first++;
	bool grouped = j->ids > 1 || !read_line(a, row[first], sep, false, &l, why, sizeof why);
	if (grouped && j->ids <= 1 && fields(a, row[first], sep, &piece) < 4)
		say_place(j, path, first, row[first], false, l.problem); /* it counts as group and topic, as in Kafka */
	for (uint32_t i = first; i < rows; i++) {
		if (row[i][0] == 0)
			continue;
		if (!read_line(a, row[i], sep, grouped, &l, why, sizeof why)) {
			say_place(j, path, i, row[i], grouped, l.problem);
			return cmd_groups_broke(j, "%s", why) + 1;
		}
		if (l.offset < 0) {
			say_place(j, path, i, row[i], grouped, "the field offset is negative");
			return cmd_usage(j->a, "Invalid negative offset") + 1;
		}
		if (l.omitted != NULL && j->kind->needs_complete_rows)
			return cmd_fail(j->a, "%s, line %u, field %s: the value is missing", path, i + 1, l.omitted) + 1;
		if (l.omitted != NULL)
			cmd_fail(j->a, "%s, line %u, field %s: the value is missing, and counts as 0", path, i + 1, l.omitted);
		put(a, plan_of(a, plan, plans, grouped ? l.group : j->id[0]), &l, i + 1);
	}
	return 0;
}

int
cmd_plan_read(struct cmd_groups_job *j, const char *path, struct cmd_plan **plan, uint32_t *plans)
{
	struct rk_arena *a = &j->c.arena;
	char why[400], **row;
	size_t len;
	char *text = cmd_file_read(path, &len, why, sizeof why);

	*plans = 0;
	if (text == NULL) {
		cmd_fail(j->a, "%s", why);
		return cmd_groups_broke(j, "Unable to read file %s", path) + 1;
	}
	uint32_t rows = cmd_csv_rows(a, text, &row);
	bool blank = strspn(text, " \t\n") == len;
	rk_mem_put(text);
	*plan = rk_arena_get(a, (size_t)rows + 1, sizeof **plan);
	if (*plan == NULL)
		return cmd_fail(j->a, "%s has too many lines: split it into smaller files", path) + 1;
	int rc = blank ? cmd_groups_broke(j, "Invalid CSV file: the file is empty") + 1
		       : read_rows(j, path, row, rows, *plan, plans);
	for (uint32_t i = 0; i < *plans; i++)
		keep_last(&(*plan)[i].spots);
	return rc;
}
