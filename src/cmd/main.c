/* main.c - one program, many commands: "rookery topics", or "rookery-topics" or "kafka-topics.sh" through a link. */
#include "base/version/version.h"
#include "src/cmd/bootstrap.h"
#include "src/cmd/complete.h"
#include "src/cmd/json_out.h"
#include "src/cmd/suggest.h"
#include "src/cmd/terminal.h"
#include "storage/metadata/mdb.h"

static const struct cmd_spec *const specs[] = {
#define CMD(name, text) &cmd_##name##_spec,
#include "src/cmd/cmd.tbl"
#undef CMD
};
static const char *const says[] = {
#define CMD(name, text) text,
#include "src/cmd/cmd.tbl"
#undef CMD
};

int
cmd_fail(const struct cmd_args *a, const char *fmt, ...)
{
	va_list ap;

	fflush(stdout);
	fprintf(stderr, "rookery %s: ", a->spec->name);
	va_start(ap, fmt);
	vfprintf(stderr, fmt, ap);
	va_end(ap);
	fputc('\n', stderr);
	return 1;
}

int
cmd_say(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vfprintf(stderr, fmt, ap);
	va_end(ap);
	fputc('\n', stderr);
	return 1;
}

static const struct cmd_spec *
find(const char *name)
{
	for (uint32_t i = 0; i < rk_countof(specs); i++)
		if (strcmp(specs[i]->name, name) == 0)
			return specs[i];
	return NULL;
}

/* The command that a link of that name stands for. */
static const struct cmd_spec *
linked(const char *name)
{
	if (strncmp(name, "rookery-", 8) == 0)
		return find(name + 8);
	for (uint32_t i = 0; i < rk_countof(specs); i++) {
		size_t len = specs[i]->peer == NULL ? 0 : strlen(specs[i]->peer);
		if (len > 0 && strncmp(name, specs[i]->peer, len) == 0 && (name[len] == 0 || strcmp(name + len, ".sh") == 0))
			return specs[i];
	}
	return NULL;
}

static int
list(FILE *f)
{
	fputs("usage: rookery COMMAND [OPTION ...]\n\nA Kafka-compatible event-streaming server, "
	      "and its commands:\n",
	    f);
	for (uint32_t i = 0; i < rk_countof(specs); i++)
		fprintf(f, "  %-26s %s\n", specs[i]->name, says[i]);
	fputs("  help [COMMAND]             explain a command\n"
	      "\nEvery command is also installed as rookery-COMMAND. rookery --bash-completion "
	      "prints a\n"
	      "script for bash (also --zsh-completion, --fish-completion); rookery --version prints the version.\n",
	    f);
	return f == stderr;
}

/* The page of rookery(1) itself: the list of commands. */
static int
manual(void)
{
	puts(".TH ROOKERY 1 \"\" \"rookery " PACKAGE_VERSION "\"\n"
	    ".SH NAME\n"
	    "rookery \\- a Kafka\\-compatible event\\-streaming server and its commands\n"
	    ".SH SYNOPSIS\n"
	    ".B rookery\n"
	    "\\fIcommand\\fR [\\fIoption\\fR ...]\n"
	    ".SH DESCRIPTION\n"
	    "One program runs a node and administers a cluster. A command that has the name of a Kafka script\n"
	    "has the same options and output. A command exits with 1 if a change fails. Each command is also installed as\n"
	    "\\fBrookery\\-\\fIcommand\\fR. An unreachable broker is reported at once, with the cause,\n"
	    "whereas Kafka's tools retry for a minute.\n.PP\n"
	    "Every command that connects takes \\fB\\-b\\fR for the brokers' addresses, or reads bootstrap.servers\n"
	    "from \\fB\\-\\-command\\-config\\fR. Without either, it uses \\fB\\-\\-profile\\fR, the\n"
	    "variables ROOKERY_BOOTSTRAP_SERVER and ROOKERY_PROFILE, ~/.config/rookery/default.properties,\n"
	    "or else localhost:9092. Client configs on the command line get no address from ROOKERY_PROFILE or\n"
	    "the defaults. If both variables are set, the profile must have the same address or none.\n.PP\n"
	    "Options that take bytes accept sizes such as 50M: K, M, G and T\n"
	    "are powers of 1000, and Ki, Mi, Gi and Ti are powers of 1024. With \\fB\\-\\-json\\fR, commands that\n"
	    "list or describe print one JSON object, and report errors on standard error.\n.PP\n"
	    "On a terminal, control characters in names and records are shown as octal escapes.\n"
	    "Output to a file or a pipe is exact.\n"
	    ".SH COMMANDS");
	for (uint32_t i = 0; i < rk_countof(specs); i++)
		printf(".TP\n.BR rookery\\-%s (%d)\n%s\n", specs[i]->name,
		    strcmp(specs[i]->name, "server") == 0 ? 8 : 1, says[i]);
	puts(".TP\n.B help \\fR[\\fIcommand\\fR]\nexplains a command.\n.SH OPTIONS\n"
	     ".TP\n.B \\-\\-bash\\-completion, \\-\\-zsh\\-completion, \\-\\-fish\\-completion\n"
	     "Prints a completion script for that shell.\n"
	     ".TP\n.B \\-\\-version\nPrints the version.\n"
	     ".SH EXAMPLES\n.nf\nrookery server \\-\\-dev\n"
	     "rookery topics \\-\\-bootstrap\\-server 127.0.0.1:9092 \\-\\-create \\-\\-topic t "
	     "\\-\\-partitions 3\n"
	     "echo hello | rookery console\\-producer \\-\\-bootstrap\\-server 127.0.0.1:9092 "
	     "\\-\\-topic t\n.fi\n"
	     ".SH SEE ALSO\n.BR rookery\\-server (8), server.properties (5)");
	return 0;
}

/* With another LMDB, a sound metadata directory would be reported as damaged. Returns the exit status. */
static int
check_lmdb(const struct cmd_args *a)
{
	bool opens_metadata = a->spec == &cmd_server_spec || a->spec == &cmd_storage_spec
	    || a->spec == &cmd_export_metadata_spec;
	const char *version;

	if (!opens_metadata || st_mdb_supported(&version))
		return 0;
	return cmd_fail(a, "%s is not supported: the metadata directory uses the file format of LMDB 0.9. Install a 0.9 "
	    "release of liblmdb. No file was changed.", version);
}

static int
run(const struct cmd_spec *s, int argc, char **argv)
{
	struct cmd_args a = {.spec = s};
	int rc;

	if (argc == 2 && strcmp(argv[1], "--help-man") == 0) {
		cmd_print_man(s, stdout);
		return 0;
	}
	if (s != &cmd_server_spec) /* its log escapes names itself */
		cmd_terminal_protect();
	rc = cmd_parse(&a, s, argc, argv);
	if (rc < 0 && !cmd_bootstrap(&a))
		rc = 1;
	if (rc < 0 && (rc = check_lmdb(&a)) == 0) {
		cmd_out_begin(&a);
		rc = cmd_out_finish(s->run(&a));
		if (rc != 0)
			cmd_bootstrap_explain(&a);
	}
	cmd_args_free(&a);
	if (fflush(stdout) != 0 && rc == 0) {
		fprintf(stderr, "rookery %s: cannot write to standard output: %s\n", s->name,
		    strerror(errno));
		rc = 1;
	}
	return rc;
}

static int
help(int argc, char **argv)
{
	const struct cmd_spec *s = argc > 2 ? find(argv[2]) : NULL;

	if (s != NULL) {
		cmd_print_help(s, NULL, stdout);
		return 0;
	}
	list(stdout);
	fflush(stdout);
	if (argc > 2 && strcmp(argv[2], "help") != 0)
		cmd_suggest_command(specs, rk_countof(specs), argv[2]);
	return 0;
}

int
main(int argc, char **argv)
{
	const char *base = strrchr(argv[0], '/');
	const struct cmd_spec *s;

	base = base == NULL ? argv[0] : base + 1;
	if ((s = linked(base)) != NULL)
		return run(s, argc, argv);
	if (argc < 2)
		return list(stderr);
	if ((s = find(argv[1])) != NULL)
		return run(s, argc - 1, argv + 1);
	if (strcmp(argv[1], "help") == 0 || strcmp(argv[1], "--help") == 0
	    || strcmp(argv[1], "-h") == 0)
		return help(argc, argv);
	if (cmd_complete(argv[1], specs, says, rk_countof(specs)))
		return 0;
	if (strcmp(argv[1], "--help-man") == 0)
		return manual();
	if (strcmp(argv[1], "--help-markdown") == 0) {
		cmd_print_reference(specs, says, rk_countof(specs), stdout);
		return 0;
	}
	if (strcmp(argv[1], "--version") == 0) {
		printf("rookery %s\n", rk_version);
		return 0;
	}
	fprintf(stderr, "rookery: unknown command %s. \"rookery help\" lists the commands.\n", argv[1]);
	cmd_suggest_command(specs, rk_countof(specs), argv[1]);
	return 1;
}
