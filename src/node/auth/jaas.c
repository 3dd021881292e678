/* jaas.c - where the users of a listener are, and as whom this node logs in there. */
#include "src/config/jaas.h"
#include "src/node/auth/auth.h"
#include "src/node/inside.h"

struct rk_str
node_jaas(const struct conf *c, const char *listener, enum access_mechanism m)
{
	return conf_jaas_module(c, listener, access_mechanism_name(m));
}
