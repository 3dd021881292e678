/* init_plain.c - rookery cluster init: the configs and format scripts of a cluster without TLS and authentication. */
#include "src/cmd/security/init.h"

/* The path is written to a properties file, where a comma separates directories and a backslash is an escape. */
static bool
valid_log_dir(const char *path)
{
	for (const char *p = path; *p != '\0'; p++)
		if (*p < ' ' || *p > '~' || *p == ',' || *p == '\\')
			return false;
	return path[0] != '\0' && strlen(path) < PATH_MAX;
}

static bool
check_shared_log_dir(struct cmd_init *j, const char *log_dir)
{
	for (uint32_t i = 0; i < j->hosts && log_dir[0] == '/'; i++)
		for (uint32_t k = 0; k < i; k++)
			if (strcmp(j->host[i].name, j->host[k].name) == 0)
				return cmd_init_fail(j, "--log-dir: nodes %d and %d are both on %s and cannot share %.200s; "
				    "use a relative path", j->host[k].id, j->host[i].id, j->host[i].name, log_dir);
	return true;
}

static void
print_listeners(FILE *f, const char *key, const char *host, int32_t port, bool controller)
{
	fprintf(f, "%s=PLAINTEXT://%s:%d", key, host, port);
	if (controller)
		fprintf(f, ",CONTROLLER://%s:%d", host, port + 1);
	fputc('\n', f);
}

static bool
write_node(struct cmd_init *j, const struct cmd_init_host *h, const char *log_dir)
{
	bool controller = cmd_init_is_controller(j, h);
	char *text;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	rk_assert(f != NULL);
	cmd_init_print_identity(f, j, h, log_dir);
	fputs("\n# There is no encryption and no authentication.\n", f);
	print_listeners(f, "listeners", cmd_init_bind_host(h), h->port, controller);
	print_listeners(f, "advertised.listeners", h->shown, h->port, controller);
	fputs("controller.listener.names=CONTROLLER\n", f);
	fprintf(f, "# Metrics and health checks:\n#rookery.http.listeners=%s:9644\n", h->shown);
	cmd_init_print_replication(f, j);
	int closed = fclose(f);
	rk_assert(closed == 0);
	bool good = cmd_init_node(j, h, &(struct cmd_init_file){ "server.properties", 0644, text }, 1);
	free(text);
	return good;
}

int
cmd_cluster_init(const struct cmd_args *a)
{
	const char *folder = a->rest_count > 0 ? a->rest[0] : "";
	struct cmd_init j = { .a = a, .folder = folder };
	const char *log_dir = cmd_text(a, "log-dir");

	if (folder[0] == '\0')
		return cmd_usage(a, "argument DIR is required");
	if (a->rest_count > 1)
		return cmd_usage(a, "init takes one directory; separate the hosts in --hosts with commas");
	if (!cmd_given(a, "hosts"))
		return cmd_usage(a, "argument --hosts is required");
	if (!valid_log_dir(log_dir))
		return cmd_usage(a, "argument --log-dir: must be one path in ASCII, without commas and backslashes");
	bool good = cmd_init_open(&j) && check_shared_log_dir(&j, log_dir);
	for (uint32_t i = 0; good && i < j.hosts; i++)
		good = write_node(&j, &j.host[i], log_dir);
	if (good && j.nodes > 0)
		printf("\nThis cluster has no encryption and no authentication; \"rookery security init\" creates one that has.\n"
		    "Copy each node's directory to its host, and run in that directory:\n"
		    "\tsh format.sh\n"
		    "\trookery server server.properties\n"
		    "Then check the cluster:\n"
		    "\trookery cluster doctor --bootstrap-server %s\n"
		    "Keep %s to add brokers later: run this command again with their hosts.\n",
		    cmd_init_state(&j, "servers"), folder);
	return cmd_init_close(&j, good);
}
