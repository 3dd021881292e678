/* succession.c - see succession.h. */
#include "src/host/tls/succession.h"
#include "src/config/config.h"

struct view { /* of a node's stores */
	const struct host_secure *secure;
	const struct conf *conf;
	const struct host_successor *next; /* in place of the current ones; NULL: none */
};

static const struct host_tls *
tls_in(const struct view *v, const struct host_secured *one)
{
	const struct host_tls *fresh = v->next == NULL ? NULL : v->next[one - v->secure->at].tls;

	return fresh != NULL ? fresh : one->tls;
}

static const char *
value_of(const struct conf *c, const struct host_secured *one, const char *key)
{
	const char *text = conf_listener_value(c, &(struct conf_listener){ .name = one->listener }, NULL, key);

	return text == NULL ? "" : text;
}

/* This node's own listener of the kind that one connects to; NULL: there is none, or one is a listener itself. */
static const struct host_secured *
listener_for(const struct host_secure *s, const struct host_secured *one)
{
	for (const struct host_secured *other = s->at; one->dials && other < s->at + s->count; other++)
		if (!other->dials && strcmp(other->listener, one->listener) == 0)
			return other;
	return NULL;
}

static bool
is_shown(const struct conf *c, const struct host_secured *one)
{
	const char *auth = one->logins ? conf_listener_own(c, one->listener, NULL, "ssl.client.auth")
	    : value_of(c, one, "ssl.client.auth");

	return !one->dials || (auth != NULL && strncmp(auth, "requ", 4) == 0);
}

const char *
host_verified_name(const struct host_secured *one, const struct conf *c)
{
	if (one->dials || value_of(c, one, "ssl.endpoint.identification.algorithm")[0] == '\0')
		return NULL;
	for (const struct conf_listener *l = c->listener; l < c->listener + c->listener_count; l++)
		if (strcmp(l->name, one->listener) == 0 && l->advertised_host != NULL && l->advertised_host[0] != '\0')
			return l->advertised_host;
	return NULL;
}

static bool
has_flaw(const struct view *v, const struct host_secured *one, enum host_flaw flaw, char why[HOST_TLS_CAUSE])
{
	const struct host_secured *listener = listener_for(v->secure, one);
	const struct host_tls *t = tls_in(v, one);
	const char *host = host_verified_name(one, v->conf);

	switch (flaw) {
	case HOST_EXPIRED:
		return !host_tls_is_unexpired(t, why);
	case HOST_NOT_YET_VALID:
		return !host_tls_has_begun(t, why);
	case HOST_OUTDATED_CHAIN:
		return !host_tls_has_current_chain(t, why);
	case HOST_WRONG_USAGE:
		return is_shown(v->conf, one) && !host_tls_fits_role(t, why);
	case HOST_UNTRUSTED:
		return one->between_nodes && is_shown(v->conf, one) && !host_tls_is_trusted(t, t, why);
	case HOST_WRONG_NAME:
		if (host == NULL || host_tls_is_for(t, host))
			return false;
		snprintf(why, HOST_TLS_CAUSE, "the certificate is not valid for the advertised host %s", host);
		return true;
	default:
		return listener != NULL && !host_tls_meet(t, tls_in(v, listener), why, HOST_TLS_CAUSE);
	}
}

bool
host_has_flaw(const struct host_secure *s, const struct host_secured *one, const struct conf *c, enum host_flaw flaw,
    char why[HOST_TLS_CAUSE])
{
	return has_flaw(&(struct view){ s, c, NULL }, one, flaw, why);
}

enum host_flaw
host_first_flaw(const struct host_secure *s, const struct host_secured *one, const struct conf *c,
    char why[HOST_TLS_CAUSE])
{
	enum host_flaw flaw = 0;

	while (flaw < HOST_NO_FLAW && !host_has_flaw(s, one, c, flaw, why))
		flaw++;
	return flaw;
}

/* --- replacements */

/* Refuses the successor for a new flaw. True: it cures one. */
static bool
compare_flaws(const struct view *after, const struct host_secured *one, struct host_successor *next)
{
	const struct view before = { after->secure, after->conf, NULL };
	char old_why[HOST_TLS_CAUSE];
	bool cures = false;

	for (enum host_flaw flaw = 0; flaw < HOST_NO_FLAW && !next->refused; flaw++) {
		bool had = has_flaw(&before, one, flaw, old_why), has = has_flaw(after, one, flaw, next->why);
		next->refused = has && !had;
		cures |= had && !has;
	}
	return cures && !next->refused;
}

static bool
has_known_issuer(const struct host_tls *t, const struct host_tls *old, const struct host_tls *fresh,
    char why[HOST_TLS_CAUSE])
{
	return host_tls_is_trusted(t, fresh, why) || host_tls_is_trusted(t, old, why) || host_tls_is_trusted(t, NULL, why);
}

/* The node cannot know whom its clients trust. It assumes that they trust whom it or its system does, if that has been
 * enough so far. */
static bool
suits_clients(const struct host_tls *old, const struct host_tls *fresh, char why[HOST_TLS_CAUSE])
{
	char ignored[HOST_TLS_CAUSE];

	return host_tls_same_certificate(old, fresh) || has_known_issuer(fresh, old, fresh, why)
	    || !has_known_issuer(old, old, fresh, ignored);
}

static bool
continues(const struct view *after, const struct host_secured *one, struct host_successor *next)
{
	bool any_subject = strcasecmp(value_of(after->conf, one, "ssl.allow.dn.changes"), "true") == 0,
	     any_names = strcasecmp(value_of(after->conf, one, "ssl.allow.san.changes"), "true") == 0;

	return (any_subject || host_tls_keeps_subject(one->tls, next->tls, next->why))
	    && (any_names || host_tls_keeps_names(one->tls, next->tls, next->why))
	    && (one->between_nodes || suits_clients(one->tls, next->tls, next->why));
}

static bool
belong_together(const struct host_secure *s, const struct host_successor *next, uint32_t i, uint32_t k)
{
	return next[k].tls != NULL && (strcmp(s->at[i].listener, s->at[k].listener) == 0
	    || (next[i].tls != NULL && host_tls_same_certificate(next[i].tls, next[k].tls)
	    && !host_tls_same_certificate(s->at[k].tls, next[k].tls)));
}

/* Extends each refusal to the successors that belong to it, and leaves each reason only once. */
static void
spread_refusals(const struct host_secure *s, struct host_successor *next)
{
	for (bool grew = true; grew;) {
		grew = false;
		for (uint32_t i = 0; i < s->count; i++)
			for (uint32_t k = 0; k < s->count && next[i].refused; k++) {
				if (k > i && strcmp(next[i].why, next[k].why) == 0)
					next[k].why[0] = '\0';
				if (!next[k].refused && belong_together(s, next, i, k))
					grew = next[k].refused = true;
			}
	}
}

void
host_judge_successors(const struct host_secure *s, const struct conf *c, bool proven, struct host_successor *next)
{
	const struct view after = { s, c, next };
	bool cures[HOST_SECURED_MAX] = { false };

	for (uint32_t i = 0; i < s->count; i++) {
		if (next[i].tls == NULL)
			continue;
		cures[i] = compare_flaws(&after, &s->at[i], &next[i]);
		if (!next[i].refused)
			next[i].why[0] = '\0';
	}
	spread_refusals(s, next);
	for (uint32_t i = 0; i < s->count && proven; i++) {
		bool skips = next[i].tls == NULL || next[i].refused;
		for (uint32_t k = 0; k < s->count && !skips; k++)
			skips = cures[k] && !next[k].refused && belong_together(s, next, k, i);
		if (skips)
			continue;
		next[i].refused = !continues(&after, &s->at[i], &next[i]);
		if (!next[i].refused)
			next[i].why[0] = '\0';
	}
	spread_refusals(s, next);
}
