/* page.c - the keys of the page to look at: whose clients its visitors are, and where it can be shown. */
#include "src/config/inside.h"
#include "src/config/network/listeners.h"

const struct conf_listener *
conf_page_listener(const struct conf *c)
{
	for (uint32_t i = 0; c->rookery_page_listener != NULL && i < c->listener_count; i++)
		if (strcasecmp(c->listener[i].name, c->rookery_page_listener) == 0)
			return &c->listener[i];
	return NULL;
}

bool
conf_wants_certificate(const struct conf *c, const struct conf_listener *l)
{
	const char *auth = l->protocol == CONF_SSL ? conf_listener_value(c, l, NULL, "ssl.client.auth")
	    : l->protocol == CONF_SASL_SSL ? conf_listener_own(c, l->name, NULL, "ssl.client.auth") : NULL;

	return auth != NULL && strcasecmp(auth, "required") == 0;
}

/* A listener where clients say who they are, when l is none: l is then likely to be for a network of its own, which
 * the page's address need not be in. */
static const struct conf_listener *
stricter(const struct conf *c, const struct conf_listener *l)
{
	for (uint32_t i = 0; i < c->listener_count && !conf_logs_in(l) && !conf_wants_certificate(c, l); i++) {
		const struct conf_listener *other = &c->listener[i];
		if (!other->is_controller && (conf_logs_in(other) || (!other->is_inter_broker && conf_wants_certificate(c, other))))
			return other;
	}
	return NULL;
}

void
conf_page_rules(const struct conf *c, struct conf_notes *n)
{
	const char *name = c->rookery_page_listener;
	const struct conf_listener *l = conf_page_listener(c), *other;
	bool https = c->rookery_page_https.count > 0;

	if (name == NULL || name[0] == '\0') {
		if (https)
			conf_say(n, RK_ERROR, NULL, "rookery.page.https is set, but the web console is disabled; set "
			    "rookery.page.listener to the listener whose certificate and authentication the console should "
			    "use");
	} else if (l == NULL || (l->is_controller && c->is_broker)) {
		conf_say(n, RK_ERROR, NULL, "rookery.page.listener=%s is not a client listener of this node; use a listener "
		    "name from `listeners` (the part before ://)", name);
	} else if ((other = stricter(c, l)) != NULL) {
		conf_say(n, RK_ERROR, NULL, "rookery.page.listener=%s would open the web console without authentication, "
		    "although listener %s requires it; set rookery.page.listener=%s", name, other->name, other->name);
	} else if (https && !conf_listener_has_tls(l)) {
		conf_say(n, RK_ERROR, NULL, "rookery.page.https uses the certificate of listener %s, which has no TLS; set "
		    "rookery.page.listener to an SSL or SASL_SSL listener, or use rookery.http.listeners", name);
	} else if (!https && (c->rookery_http_listeners.count == 0 || conf_wants_certificate(c, l))) {
		conf_say(n, RK_ERROR, NULL, "rookery.page.listener=%s: the web console has no address to listen on; set %s",
		    name,
		    conf_wants_certificate(c, l) ? "rookery.page.https=HOST:9645" : "rookery.http.listeners=127.0.0.1:9644");
	}
}
