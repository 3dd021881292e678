/* help.c - the texts made from a command's table of options: help, man page and Markdown reference. */
#include <ctype.h>
#include "src/cmd/cmd.h"

enum { WIDTH = 80, LEFT_MAX = 40 };

static const struct example {
	const char *command, *purpose, *arguments;
} examples[] = {
#define EXAMPLE(command, purpose, arguments) { command, purpose, arguments },
#include "src/cmd/examples.tbl"
#undef EXAMPLE
};

/* Writes text wrapped to width columns; every line but the first begins with indent blanks. */
static void
wrap(FILE *f, const char *text, int at, int indent)
{
	int col = at;

	while (*text != 0) {
		int word = (int)strcspn(text, " \n");
		if (col > indent && col + word > WIDTH) {
			fprintf(f, "\n%*s", indent, "");
			col = indent;
		}
		fwrite(text, 1, (size_t)word, f);
		col += word;
		text += word;
		if (*text == '\n') {
			fprintf(f, "\n%*s", indent, "");
			col = indent;
			text++;
		} else if (*text == ' ') {
			if (col < WIDTH)
				fputc(' ', f);
			col++;
			text++;
		}
	}
	fputc('\n', f);
}

static const char *
kind(const struct cmd_opt *o)
{
	return o->takes == CMD_INT ? "Integer" : o->takes == CMD_LONG ? "Long" : "String";
}

/* "--topic <String: topic>" or "--id ID, -i ID". */
static void
left(const struct cmd_spec *s, const struct cmd_opt *o, char *to, size_t size)
{
	const char *arg = o->arg == NULL ? "" : o->arg;

	if (s->style == CMD_ARGPARSE) {
		int n =
		    snprintf(to, size, "--%s%s%s", o->name, o->takes == CMD_FLAG ? "" : " ", arg);
		if (cmd_opt_brief(o) != 0)
			snprintf(to + n, size - (size_t)n, ", -%c%s%s", cmd_opt_brief(o),
			    *arg == 0 ? "" : " ", arg);
		return;
	}
	const char *brief = cmd_opt_brief(o) == 'b' ? ", -b" : "";
	if (o->takes == CMD_FLAG)
		snprintf(to, size, "--%s", o->name);
	else
		snprintf(to, size, o->takes == CMD_MAYBE ? "--%s%s [%s%s%s]" : "--%s%s <%s%s%s>",
		    o->name, brief, kind(o), *arg == 0 ? "" : ": ", arg);
}

/* A sentence about what the parser does for this option in every command. */
static const char *
shared_note(const struct cmd_opt *o)
{
	if ((o->flags & CMD_SIZE) != 0)
		return " Accepts sizes such as 50M.";
	if (cmd_opt_brief(o) == 'b' && strstr(o->text, "bootstrap.servers") == NULL)
		return " Without this option, the address comes from --command-config or ROOKERY_BOOTSTRAP_SERVER. A command line "
		       "without client configs can also use a profile or localhost:9092.";
	return "";
}

/* A command may require an address, but cmd_bootstrap supplies one. */
static bool
is_required(const struct cmd_opt *o)
{
	return (o->flags & CMD_REQUIRED) != 0 && cmd_opt_brief(o) != 'b';
}

static int
column(const struct cmd_spec *s)
{
	char l[200];
	int most = 12;

	for (uint32_t i = 0; i < s->count; i++) {
		left(s, &s->opt[i], l, sizeof l);
		if ((int)strlen(l) > most)
			most = (int)strlen(l);
	}
	return most + 2 > LEFT_MAX ? LEFT_MAX : most + 2;
}

static void
row(FILE *f, const struct cmd_spec *s, const struct cmd_opt *o, int col)
{
	char l[200], text[1200];

	left(s, o, l, sizeof l);
	snprintf(text, sizeof text, "%s%s%s%s%s%s%s",
	    is_required(o) ? "REQUIRED: " : "",
	    (o->flags & CMD_OLD) != 0 ? "(DEPRECATED) " : "", o->text, shared_note(o),
	    o->def == NULL ? "" : " (default: ", o->def == NULL ? "" : o->def,
	    o->def == NULL ? "" : ")");
	fputs(l, f);
	if ((int)strlen(l) + 2 > col)
		fprintf(f, "\n%*s", col, "");
	else
		fprintf(f, "%*s", col - (int)strlen(l), "");
	wrap(f, text, col, col);
}

static void
help_actions(const struct cmd_spec *s, FILE *f)
{
	fprintf(f, "usage: rookery-%s [-h]", s->name);
	if (s->act != NULL)
		fputs(" ACTION", f);
	fputs(" [OPTION ...]\n\n", f);
	wrap(f, s->summary, 0, 0);
	if (s->act == NULL)
		return;
	fputs("\nactions:\n", f);
	for (const struct cmd_act *t = s->act; t->name != NULL; t++) {
		fprintf(f, "  %-22s ", t->name);
		wrap(f, t->text, 25, 25);
	}
}

/* Which actions an option belongs to, in brackets: nothing when to all. */
static void
only_for(const struct cmd_spec *s, const struct cmd_opt *o, char *to, size_t size)
{
	size_t n = 0;

	*to = 0;
	for (int i = 0; s->act != NULL && s->act[i].name != NULL; i++)
		if (o->acts != 0 && (o->acts & 1u << i) != 0 && n < size)
			n += (size_t)snprintf(
			    to + n, size - n, "%s%s", n == 0 ? "" : ", ", s->act[i].name);
}

void
cmd_print_help(const struct cmd_spec *s, const char *first, FILE *f)
{
	int col = column(s);

	if (s->style == CMD_ARGPARSE) {
		help_actions(s, f);
		fputs("\noptions:\n", f);
	} else {
		fprintf(f, "%s\n", first != NULL ? first : s->summary);
		fprintf(f, "%-*s%s\n%-*s%s\n", col, "Option", "Description", col, "------",
		    "-----------");
	}
	for (uint32_t i = 0; i < s->count; i++) {
		char acts[200];
		only_for(s, &s->opt[i], acts, sizeof acts);
		row(f, s, &s->opt[i], col);
		if (*acts != 0)
			fprintf(f, "%*s(%s)\n", col, "", acts);
	}
	if (cmd_profile_option(s) != NULL)
		row(f, s, cmd_profile_option(s), col);
	fprintf(
	    f, "%-*s%s\n", col, s->style == CMD_ARGPARSE ? "--help, -h" : "--help", "Print this help.");
	if (s->style == CMD_JOPT)
		fprintf(f, "%-*s%s\n", col, "--version",
		    "Print the Kafka version that this command is compatible with.");
}

/* Text in roff: a backslash and a dot or quote at the beginning of a line mean something there. */
static void
roff(FILE *f, const char *t)
{
	bool start = true;

	for (; *t != 0; t++) {
		bool request = start && *t == '.' && strncmp(t, ".PP\n", 4) != 0;
		if (request || (start && *t == '\''))
			fputs("\\&", f);
		if (*t == '\\')
			fputs("\\e", f);
		else if (*t == '-')
			fputs("\\-", f);
		else
			fputc(*t, f);
		start = *t == '\n';
	}
}

typedef void escape_fn(FILE *, const char *);

static const char *
value_name(const struct cmd_opt *o)
{
	return o->arg != NULL ? o->arg : o->takes == CMD_INT || o->takes == CMD_LONG ? "number" : "text";
}

static void
describe_option(const struct cmd_spec *s, const struct cmd_opt *o, escape_fn *escape, FILE *f)
{
	char acts[200];

	only_for(s, o, acts, sizeof acts);
	if (is_required(o))
		fputs("Required. ", f);
	if ((o->flags & CMD_OLD) != 0)
		fputs("Deprecated in Kafka. ", f);
	escape(f, o->text);
	escape(f, shared_note(o));
	if (o->def != NULL) {
		fputs(" Default: ", f);
		escape(f, *o->def == 0 ? "empty" : o->def);
		fputs(".", f);
	}
	if (*acts != 0)
		fprintf(f, " (Only with: %s.)", acts);
}

/* Writes the command's examples as lines of a shell script, between head and tail. Writes nothing if it has none. */
static void
print_examples(const struct cmd_spec *s, const char *head, const char *tail, escape_fn *escape, FILE *f)
{
	bool any = false;

	for (const struct example *e = examples; e < examples + rk_countof(examples); e++) {
		if (strcmp(e->command, s->name) != 0)
			continue;
		fprintf(f, "%s# %s\nrookery ", any ? "\n" : head, e->purpose);
		escape(f, e->command);
		fputc(' ', f);
		escape(f, e->arguments);
		fputc('\n', f);
		any = true;
	}
	if (any)
		fputs(tail, f);
}

static void
man_option(const struct cmd_spec *s, const struct cmd_opt *o, FILE *f)
{
	fputs(".TP\n.B \\-\\-", f);
	roff(f, o->name);
	if (cmd_opt_brief(o) != 0)
		fprintf(f, ", \\-%c", cmd_opt_brief(o));
	if (o->takes != CMD_FLAG)
		fprintf(f, " \\fI%s\\fR", value_name(o));
	fputs("\n", f);
	describe_option(s, o, roff, f);
	fputs("\n", f);
}

void
cmd_print_man(const struct cmd_spec *s, FILE *f)
{
	bool daemon = strcmp(s->name, "server") == 0, worker = strcmp(s->name, "connect") == 0;

	fputs(".TH ROOKERY\\-", f);
	for (const char *p = s->name; *p != 0; p++)
		fputc(toupper((unsigned char)*p), f);
	fprintf(f, " %d \"\" \"rookery " PACKAGE_VERSION "\"\n.SH NAME\n", daemon ? 8 : 1);
	fprintf(f, "rookery\\-%s \\- ", s->name);
	roff(f, s->summary);
	fprintf(f, "\n.SH SYNOPSIS\n.B rookery %s\n", s->name);
	fputs(daemon           ? "[\\fIserver.properties\\fR] [\\fIoption\\fR ...]\n"
	      : worker         ? "\\fIworker.properties\\fR [\\fIconnector\\fR ...] [\\fIoption\\fR ...]\n"
	      : s->act != NULL ? "\\fIaction\\fR [\\fIoption\\fR ...]\n"
			       : "[\\fIoption\\fR ...]\n",
	    f);
	fputs(".SH DESCRIPTION\n", f);
	roff(f, s->about);
	if (s->peer == NULL)
		fputc('\n', f);
	else
		fprintf(f, "\n.PP\nThe command has the options and the output format of Kafka's \\fB%s\\fR.\n",
		    s->peer);
	if (s->act != NULL) {
		fputs(".SH ACTIONS\n", f);
		for (const struct cmd_act *t = s->act; t->name != NULL; t++) {
			fprintf(f, ".TP\n.B %s\n", t->name);
			roff(f, t->text);
			fputs("\n", f);
		}
	}
	fputs(".SH OPTIONS\n", f);
	for (uint32_t i = 0; i < s->count; i++)
		man_option(s, &s->opt[i], f);
	if (cmd_profile_option(s) != NULL)
		man_option(s, cmd_profile_option(s), f);
	print_examples(s, ".SH EXAMPLES\n.nf\n", ".fi\n", roff, f);
	fputs(".SH EXIT STATUS\n0 on success, 1 on failure.\n.SH SEE ALSO\n"
	      ".BR rookery (1), rookery\\-server (8), server.properties (5)\n",
	    f);
}

/* --- Markdown */

static void
verbatim(FILE *f, const char *text)
{
	fputs(text, f);
}

/* Text in Markdown, also in a table cell: line breaks become spaces, except between paragraphs. */
static void
markdown(FILE *f, const char *text)
{
	static const char paragraph[] = "\n.PP\n";

	for (const char *t = text; *t != 0; t++) {
		bool starts_word = t == text || !isalnum((unsigned char)t[-1]);
		if (strncmp(t, paragraph, sizeof paragraph - 1) == 0) {
			fputs("\n\n", f);
			t += sizeof paragraph - 2;
			continue;
		}
		if (strchr("\\*<|[$`~", *t) != NULL || (*t == '_' && starts_word))
			fputc('\\', f);
		fputc(*t == '\n' ? ' ' : *t, f);
	}
}

static void
markdown_option(const struct cmd_spec *s, const struct cmd_opt *o, FILE *f)
{
	fprintf(f, "| `--%s`", o->name);
	if (cmd_opt_brief(o) != 0)
		fprintf(f, ", `-%c`", cmd_opt_brief(o));
	fputs(" | ", f);
	if (o->takes != CMD_FLAG)
		markdown(f, value_name(o));
	fputs(o->takes == CMD_MAYBE ? " (optional) | " : " | ", f);
	describe_option(s, o, markdown, f);
	fputs(" |\n", f);
}

static void
markdown_command(const struct cmd_spec *s, FILE *f)
{
	fprintf(f, "\n## rookery %s\n\n", s->name);
	markdown(f, s->summary);
	if (s->peer != NULL)
		fprintf(f, " Kafka's tool is `%s.sh`.", s->peer);
	fputs("\n\n", f);
	markdown(f, s->about);
	fputc('\n', f);
	print_examples(s, "\n```sh\n", "```\n", verbatim, f);
	if (s->act != NULL)
		fputs("\n| Action | Description |\n| --- | --- |\n", f);
	for (const struct cmd_act *t = s->act; t != NULL && t->name != NULL; t++) {
		fprintf(f, "| `%s` | ", t->name);
		markdown(f, t->text);
		fputs(" |\n", f);
	}
	if (s->count > 0)
		fputs("\n| Option | Value | Description |\n| --- | --- | --- |\n", f);
	for (uint32_t i = 0; i < s->count; i++)
		markdown_option(s, &s->opt[i], f);
	if (cmd_profile_option(s) != NULL)
		markdown_option(s, cmd_profile_option(s), f);
}

void
cmd_print_reference(const struct cmd_spec *const *specs, const char *const *purposes, uint32_t count, FILE *f)
{
	fputs("# Command reference\n\n"
	    "<!-- Generated from the option tables in src/cmd by ./dev reference. Do not edit. -->\n\n"
	    "This page lists every command with its actions and options. `man rookery-COMMAND` has the same content.\n"
	    "[Command-line tools](../commands.md) has guides, client settings and the differences from Kafka's tools.\n\n"
	    "| Command | Purpose |\n| --- | --- |\n", f);
	for (uint32_t i = 0; i < count; i++) {
		fprintf(f, "| [`%s`](#rookery-%s) | %c", specs[i]->name, specs[i]->name, toupper((unsigned char)*purposes[i]));
		markdown(f, purposes[i] + 1);
		fputs(" |\n", f);
	}
	for (uint32_t i = 0; i < count; i++)
		markdown_command(specs[i], f);
}
