/* verifiable.c - events of verifiable-producer and verifiable-consumer. */
#include "src/cmd/jread.h"
#include "src/cmd/perf.h"
#include "src/cmd/records/verifiable.h"

static struct rk_json_writer event;

struct rk_json_writer *
cmd_event(const char *name)
{
	event = cmd_jackson_writer(stdout);
	rk_json_object(&event, NULL);
	rk_json_add_int(&event, "timestamp", cmd_perf_wall_ms());
	rk_json_add_text(&event, "name", name);
	return &event;
}

void
cmd_event_end(void)
{
	rk_json_end(&event);
	putchar('\n');
	fflush(stdout);
}

void
cmd_event_bare(const char *name)
{
	cmd_event(name);
	cmd_event_end();
}

void
cmd_event_text(const char *name, const void *value, size_t len)
{
	rk_json_add_str(&event, name, value == NULL ? RK_STR_NULL : (struct rk_str){value, (int32_t)len});
}

void
cmd_event_number(const char *name, int64_t value)
{
	rk_json_add_int(&event, name, value);
}

void
cmd_event_partition(struct rk_str topic, int32_t partition)
{
	rk_json_object(&event, NULL);
	rk_json_add_str(&event, "topic", topic);
	rk_json_add_int(&event, "partition", partition);
}

bool
cmd_verifiable_props(const struct cmd_args *a, const char *old_config, struct cmd_props *p)
{
	const char *file =
	    cmd_text(a, cmd_given(a, "command-config") ? "command-config" : old_config);

	if (cmd_given(a, old_config))
		fprintf(stderr,
		    "Option --%s has been deprecated and will be removed in a future version. Use "
		    "--command-config instead.\n",
		    old_config);
	if (!cmd_props_from(a, p, file))
		return false;
	cmd_props_set(p, "bootstrap.servers", cmd_text(a, "bootstrap-server"));
	return true;
}

int
cmd_verifiable_check(const struct cmd_args *a, const char *third)
{
	char line[300];

	if (a->rest_count > 0) {
		snprintf(line, sizeof line, "unrecognized arguments: '%s'", a->rest[0]);
		return cmd_usage(a, line);
	}
	return third == NULL ? cmd_require(a, "topic", "bootstrap-server", NULL)
			     : cmd_require(a, "topic", third, "bootstrap-server", NULL);
}
