/* page.c - the keys of the page to look at: whose clients its visitors are, and where it can be shown. */
#include "src/config/inside.h"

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
			conf_say(n, RK_ERROR, NULL, "rookery.page.https is set, and the page is off: name in rookery.page.listener the "
			    "listener whose keys and users it is to have");
	} else if (l == NULL || (l->is_controller && c->is_broker)) {
		conf_say(n, RK_ERROR, NULL, "rookery.page.listener=%s is none of this node's listeners for clients: give the name "
		    "of one in `listeners`, as it stands there before ://", name);
	} else if ((other = stricter(c, l)) != NULL) {
		conf_say(n, RK_ERROR, NULL, "rookery.page.listener=%s would show to anybody what the listener %s shows only to its "
		    "users: name %s there", name, other->name, other->name);
	} else if (https && l->protocol != CONF_SSL && l->protocol != CONF_SASL_SSL) {
		conf_say(n, RK_ERROR, NULL, "rookery.page.https takes its keys from the listener %s, which has no TLS: name one "
		    "that has in rookery.page.listener, or use rookery.http.listeners", name);
	} else if (!https && (c->rookery_http_listeners.count == 0 || conf_wants_certificate(c, l))) {
		conf_say(n, RK_ERROR, NULL, "rookery.page.listener=%s: the page has no address where it can be shown; set %s", name,
		    conf_wants_certificate(c, l) ? "rookery.page.https=HOST:9645" : "rookery.http.listeners=127.0.0.1:9644");
	}
}
