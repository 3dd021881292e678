/* client_ticket.c - logins of a command by Kerberos: with the tickets that kinit has got, or with a keytab, as the JAAS
 * line says (keyTab, principal, serviceName), or sasl.kerberos.keytab, .principal and .service.name. */
#include "src/cmd/client/client_in.h"
#include "src/host/auth/gss.h"

static enum access_turn
say(void *arg, struct access_client *a, struct rk_str heard, struct rk_str *to)
{
	struct rk_gss_said s;

	host_gss_step(arg, heard, &s);
	*to = rk_arena_str(a->arena, s.say);
	a->why = s.why == NULL ? NULL : rk_arena_str(a->arena, rk_str_of(s.why)).at;
	return s.turn == RK_GSS_MORE ? ACCESS_MORE : s.turn == RK_GSS_PASSED ? ACCESS_PASSED : ACCESS_REFUSED;
}

bool
cmd_ticket_as(struct cmd_client *c, const struct cmd_link *l, struct access_client *a)
{
	size_t v6 = l->name[0] == '[', len = (size_t)(strrchr(l->name, ':') - l->name);
	struct rk_str host = rk_arena_str(&c->arena, (struct rk_str){l->name + v6, (int32_t)(len - 2 * v6)});
	struct rk_str keytab, principal, service;
	const char *why;

	if (!host_gss_there(&why))
		return cmd_client_fail(c, RK_UNSUPPORTED_SASL_MECHANISM, "sasl.mechanism=GSSAPI: %s", why);
	(void)!cmd_login_word(c, "keyTab", "sasl.kerberos.keytab", &keytab);
	(void)!cmd_login_word(c, "principal", "sasl.kerberos.principal", &principal);
	if (!cmd_login_word(c, "serviceName", "sasl.kerberos.service.name", &service))
		service = rk_lit("kafka");
	const struct rk_gss_rules r = {.begins = true, .keytab = keytab.at, .principal = principal.at, .service = service.at,
	    .host = host.at};
	a->user = principal.len > 0 ? principal : rk_lit("of the Kerberos ticket");
	a->password = rk_lit("");
	a->ticket = say;
	a->arg = host_gss_new(&r);
	return true;
}

void
cmd_ticket_end(struct access_client *a)
{
	host_gss_free(a->arg);
	a->arg = NULL;
}
