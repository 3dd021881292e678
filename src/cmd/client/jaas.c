/* jaas.c - where a command finds its JAAS login module. */
#include "base/formats/jaas.h"
#include "src/cmd/conf.h"
#include "src/cmd/client/jaas.h"
#include "src/config/jaas.h"

static char *file_index; /* of the JAAS file, once it is read; it stays until the program ends */

/* librdkafka's own properties for the credentials take the place of a JAAS configuration. */
static bool
needs_file(const struct cmd_props *p)
{
	return cmd_props_get(p, "sasl.jaas.config") == NULL && cmd_props_get(p, "sasl.username") == NULL
	    && cmd_props_get(p, "sasl.kerberos.keytab") == NULL;
}

static bool
read_file(char *why, size_t why_size)
{
	struct conf_jaas_file f;
	struct rk_arena a;

	rk_arena_init(&a, CONF_JAAS_MEMORY);
	struct rk_str index = conf_jaas_read(cmd_world(), &a, &f) ? conf_jaas_index(&f, &a) : RK_STR_NULL;
	if (index.len >= 0)
		file_index = rk_mem_str(index.at, (size_t)index.len);
	else
		snprintf(why, why_size, "KAFKA_OPTS: JAAS file %s", f.error.len > 0 ? f.error.at : "is too large");
	rk_arena_free(&a);
	return index.len >= 0;
}

bool
cmd_jaas_check(const struct cmd_props *p, char *why, size_t why_size)
{
	const char *protocol = cmd_props_get(p, "security.protocol"), *property = cmd_props_get(p, "sasl.jaas.config");
	char cause[300];

	if (protocol == NULL || strncasecmp(protocol, "SASL_", 5) != 0)
		return true;
	if (property == NULL)
		return !needs_file(p) || file_index != NULL || read_file(why, why_size);
	if (rk_jaas_valid(rk_str_of(property), cause, sizeof cause))
		return true;
	snprintf(why, why_size, "sasl.jaas.config: %s", cause);
	return false;
}

struct rk_str
cmd_jaas(const struct cmd_props *p)
{
	const char *mechanism = cmd_props_get(p, "sasl.mechanism");

	if (!needs_file(p))
		return rk_str_of(cmd_props_get(p, "sasl.jaas.config"));
	mechanism = mechanism != NULL ? mechanism : cmd_props_get(p, "sasl.mechanisms");
	return conf_jaas_entry(file_index, "KafkaClient", mechanism == NULL ? "GSSAPI" : mechanism);
}
