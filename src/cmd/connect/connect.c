/* connect.c - rookery connect: checks the command line and executes the worker, which is a separate program. */
#include <unistd.h>
#include "src/cmd/cmd.h"

#define WORKER "rookery-connect-worker"

static const struct cmd_opt opts[] = {
	{ "check", CMD_FLAG, 0, 0, 0, NULL, NULL,
	    "Check the settings and connectors against the databases and the brokers, and exit. Changes nothing. The exit "
	    "status is 1 if anything but a warning is listed." },
	{ "env", CMD_FLAG, 0, 0, 0, NULL, NULL,
	    "Take the worker's properties from the environment variables of Debezium's or Confluent's Connect image, instead "
	    "of WORKER.properties. The REST API then listens on all addresses." },
	{ "mode", CMD_TEXT, 0, 0, 0, "mode", NULL,
	    "distributed or standalone. By default, the worker's properties decide." },
};

/* The worker is beside the running program, so that both have the same version. False: errno is set. */
static bool
worker_path(char path[static PATH_MAX])
{
	ssize_t len = readlink("/proc/self/exe", path, PATH_MAX - sizeof WORKER);

	if (len < 0)
		return false;
	if ((size_t)len == PATH_MAX - sizeof WORKER) {
		errno = ENAMETOOLONG;
		return false;
	}
	while (len > 0 && path[len - 1] != '/')
		len--;
	memcpy(path + len, WORKER, sizeof WORKER);
	return true;
}

/* Returns only if it fails, with the errno. */
static int
execute(const struct cmd_args *a, const char *path)
{
	const char **argv = rk_mem_get((a->rest_count + 6) * sizeof *argv);
	uint32_t n = 0;

	argv[n++] = path;
	if (cmd_given(a, "check"))
		argv[n++] = "--check";
	if (cmd_given(a, "mode")) {
		argv[n++] = "--mode";
		argv[n++] = cmd_text(a, "mode");
	}
	if (cmd_given(a, "env"))
		argv[n++] = "--env";
	for (uint32_t i = 0; i < a->rest_count; i++)
		argv[n++] = a->rest[i];
	argv[n] = NULL;
	execv(path, (char **)argv);
	int error = errno;
	rk_mem_put(argv);
	return error;
}

static int
run(struct cmd_args *a)
{
	const char *mode = cmd_text(a, "mode");
	char path[PATH_MAX];

	if (mode != NULL && strcmp(mode, "distributed") != 0 && strcmp(mode, "standalone") != 0)
		return cmd_fail(a, "--mode must be distributed or standalone, not %s", mode);
	if (a->rest_count == 0 && !cmd_given(a, "env"))
		return cmd_fail(a, "give the worker's properties file: rookery connect WORKER.properties [CONNECTOR]...");
	if (!worker_path(path))
		return cmd_fail(a, "cannot find " WORKER ", because /proc/self/exe cannot be read: %s", strerror(errno));
	int error = execute(a, path);
	if (error != ENOENT)
		return cmd_fail(a, "cannot execute %s: %s", path, strerror(error));
	return cmd_fail(a, "%s is missing. Install the Debian package rookery-connect, or use the archive or the "
	    "container image; the wheel does not include the worker", path);
}

const struct cmd_spec cmd_connect_spec = {
	.name = "connect",
	.style = CMD_JOPT,
	.opt = opts,
	.count = rk_countof(opts),
	.summary = "Runs a Kafka Connect worker: rookery connect WORKER.properties [CONNECTOR]...",
	.about = "Reads the worker's properties file, serves Kafka Connect's REST API, and runs connectors until SIGTERM or "
	    "SIGINT. Each CONNECTOR is a .properties or .json file with the configuration of one connector. The worker "
	    "does not load Java plugins.\n.PP\n"
	    "In distributed mode, the workers of a group share the tasks, and keep configurations, offsets and statuses in "
	    "topics. In standalone mode, one worker runs all tasks.\n.PP\n"
	    "The command executes rookery-connect-worker from the directory that holds rookery. The Debian package "
	    "rookery-connect has this program and rookery-connect.service, which runs /etc/rookery/connect.properties.",
	.odd_usage = true,
	.help_exit = 0,
	.bare_exit = 1,
	.run = run,
};
