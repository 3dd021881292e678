/* jaas.c - where the users of a listener are, and as whom this node logs in there. */
#include "src/config/jaas.h"
#include "src/node/auth/auth.h"
#include "src/node/inside.h"

struct rk_str
node_jaas(const struct conf *c, const char *listener, enum access_mechanism m)
{
	const char *mechanism = access_mechanism_name(m);
	const char *line = conf_listener_own(c, listener, mechanism, "sasl.jaas.config");
	char section[300];

	if (line != NULL)
		return rk_str_of(line);
	conf_jaas_server_section(c->jaas_file, listener, section, sizeof section);
	return conf_jaas_entry(c->jaas_file, section, mechanism);
}
