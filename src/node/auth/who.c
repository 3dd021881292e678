/* who.c - who a connection is when it opens: whom its certificate names, on a listener of TLS without logins; anybody
 * else is User:ANONYMOUS, until a login says more. */
#include "base/mem.h"
#include "base/say.h"
#include "src/access/authn/subject.h"
#include "src/node/auth/auth.h"
#include "src/node/inside.h"

enum { MEMORY = 256 << 10 };

bool
node_who_read(const struct conf *c, uint32_t listener, struct access_subjects **subjects, char *why, size_t size)
{
	const struct conf_listener *l = &c->listener[listener];
	const char *rules = conf_listener_value(c, l, NULL, "ssl.principal.mapping.rules");
	struct rk_arena a;
	struct rk_str wrong;

	access_subjects_free(*subjects);
	*subjects = NULL;
	if (l->protocol != CONF_SSL)
		return true;
	rk_arena_init(&a, MEMORY);
	*subjects = access_subjects_new(rk_str_of(rules == NULL ? "DEFAULT" : rules), &a, &wrong);
	if (*subjects == NULL)
		snprintf(why, size, "Invalid ssl.principal.mapping.rules of listener %s: %.*s", l->name, wrong.len, wrong.at);
	rk_arena_free(&a);
	return *subjects != NULL;
}

bool
node_who_open(struct node *n)
{
	char why[1000];

	for (uint32_t i = 0; i < n->conf->listener_count; i++)
		if (!node_who_read(n->conf, i, &n->subjects[i], why, sizeof why)) {
			rk_say(RK_ERROR, "%s", why);
			return false;
		}
	return true;
}

void
node_who_close(struct node *n)
{
	for (uint32_t i = 0; i < rk_countof(n->subjects); i++)
		access_subjects_free(n->subjects[i]);
}

struct access_who *
node_who(struct node *n, const struct rk_conn *conn, uint32_t listener)
{
	return node_who_of(n, conn->subject, rk_conn_peer(conn), listener);
}

struct access_who *
node_who_of(struct node *n, const char *subject, const char *peer, uint32_t listener)
{
	struct access_who *who = NULL;
	struct rk_arena a;

	rk_assert(listener < rk_countof(n->subjects));
	if (subject == NULL || n->subjects[listener] == NULL)
		return access_who_new(rk_lit("User:ANONYMOUS"), rk_str_of(peer));
	rk_arena_init(&a, MEMORY);
	struct rk_str name = access_subject_user(n->subjects[listener], rk_str_of(subject), &a);
	if (name.len >= 0)
		name = rk_arena_print(&a, "User:%.*s", name.len, name.at);
	if (name.len >= 0)
		who = access_who_new(name, rk_str_of(peer));
	else
		rk_say_limited(&n->no_names, rk_now(n->env), RK_WARN, "Closing the connection from %s: no rule in "
		    "ssl.principal.mapping.rules matches the certificate subject %s", peer, subject);
	rk_arena_free(&a);
	return who;
}
