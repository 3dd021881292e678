/* proxy.c - Java's proxy properties, which a migrated node still has in KAFKA_OPTS. */
#include <arpa/inet.h>
#include "src/config/jaas.h"
#include "src/host/http/proxy.h"

static bool
is_loopback(const char *host)
{
	struct in_addr a;

	return strcasecmp(host, "localhost") == 0 || strcmp(host, "[::1]") == 0
	    || (inet_pton(AF_INET, host, &a) == 1 && ntohl(a.s_addr) >> 24 == 127);
}

/* A name, with an optional * at its start or its end. */
static bool
matches(struct rk_str pattern, const char *host)
{
	bool any_start = pattern.len > 0 && pattern.at[0] == '*';
	bool any_end = pattern.len > any_start && pattern.at[pattern.len - 1] == '*';
	size_t len = (size_t)(pattern.len - any_start - any_end), host_len = strlen(host);

	for (size_t at = 0; at + len <= host_len && (at == 0 || any_start); at++)
		if (strncasecmp(host + at, pattern.at + any_start, len) == 0 && (any_end || at + len == host_len))
			return true;
	return false;
}

static bool
is_excluded(struct rk_str list, const char *host)
{
	for (int32_t from = 0, at = 0; at <= list.len; at++)
		if (at == list.len || strchr("|\"'", list.at[at]) != NULL) {
			if (matches((struct rk_str){ list.at + from, at - from }, host))
				return true;
			from = at + 1;
		}
	return false;
}

const char *
host_proxy(const char *java_options, bool tls, const char *host, char *to, size_t size)
{
	struct rk_str name = conf_java_property(java_options, tls ? "https.proxyHost" : "http.proxyHost");
	struct rk_str port = conf_java_property(java_options, tls ? "https.proxyPort" : "http.proxyPort");

	if (is_loopback(host))
		return "";
	if (name.len <= 0)
		return NULL;
	if (is_excluded(conf_java_property(java_options, "http.nonProxyHosts"), host))
		return "";
	if (port.len <= 0)
		port = rk_str_of(tls ? "443" : "80");
	snprintf(to, size, "http://%.*s:%.*s", name.len, name.at, port.len, port.at);
	return to;
}
