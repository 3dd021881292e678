/* gss.c - the steps of a login by Kerberos.
 *
 * First both sides exchange tokens until they have a context; who has it and has nothing more to say to that sends an
 * empty message. Then the server offers what may protect the connection (RFC 4752, 3.1), one byte and a size, wrapped,
 * and the client takes the first: nothing, for that is TLS's business. So does Kafka. A name that the client may add is
 * overlooked: it is whom its ticket names. */
#include "src/host/auth/gss.h"
#include "base/arena.h"
#include "base/mem.h"

void
host_gss_place_replay_cache(const char *dir)
{
	const char *usual = getenv("TMPDIR");

	if (access(usual != NULL ? usual : "/var/tmp", W_OK | X_OK) != 0)
		setenv("KRB5RCACHEDIR", dir, 0); /* KRB5RCACHENAME and krb5.conf take precedence over it */
}

#ifdef HAVE_GSSAPI
#include <dlfcn.h>
#include <gssapi/gssapi_ext.h>
#include <gssapi/gssapi_krb5.h>
#include <krb5.h>
#include <pthread.h>

enum { MEMORY = 1 << 20, LAYER_NONE = 1 };
enum state { SHAKING, SHAKEN, OFFERED, OVER };

struct host_gss {
	struct rk_arena own, arena; /* for as long as it lives; for what was said last */
	struct rk_gss_rules rules;
	gss_cred_id_t key;
	gss_name_t peer, target;
	gss_ctx_id_t context;
	enum state state;
};

/* --- the library */

#define CALLS(ONE) \
	ONE(gss_accept_sec_context) ONE(gss_acquire_cred_from) ONE(gss_delete_sec_context) ONE(gss_display_name) \
	ONE(gss_display_status) ONE(gss_import_name) ONE(gss_init_sec_context) ONE(gss_release_buffer) \
	ONE(gss_release_cred) ONE(gss_release_name) ONE(gss_unwrap) ONE(gss_wrap) ONE(krb5_free_context) \
	ONE(krb5_free_default_realm) ONE(krb5_get_default_realm) ONE(krb5_init_context)
static struct {
#define ONE(name) __typeof__(name) *name;
	CALLS(ONE)
#undef ONE
	bool there;
} lib;
static pthread_once_t once = PTHREAD_ONCE_INIT;

/* It stays: what it keeps for threads would outlive it. */
static void
look_up(void)
{
	void *all = dlopen("libgssapi_krb5.so.2", RTLD_NOW | RTLD_LOCAL);

	if (all == NULL)
		return;
	lib.there = true;
#define ONE(name) lib.there = (*(void **)&lib.name = dlsym(all, #name)) != NULL && lib.there;
	CALLS(ONE)
#undef ONE
}

bool
host_gss_there(const char **why)
{
	pthread_once(&once, look_up);
	*why = "the MIT Kerberos library is not installed (Debian package libgssapi-krb5-2)";
	return lib.there;
}

/* RFC 1964 and 2743; the library's own names for them are data, which nobody can look up lazily. */
static gss_OID_desc kerberos = { 9, (void *)"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02" };
static gss_OID_desc is_service = { 10, (void *)"\x2a\x86\x48\x86\xf7\x12\x01\x02\x01\x04" };
static gss_OID_desc is_principal = { 10, (void *)"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01" };

/* --- what the library says */

static struct rk_str
take(struct host_gss *g, gss_buffer_t b)
{
	OM_uint32 minor;
	struct rk_str s = rk_arena_str(&g->arena, (struct rk_str){ b->value == NULL ? "" : b->value, (int32_t)b->length });

	lib.gss_release_buffer(&minor, b);
	return s.len < 0 ? rk_lit("") : s;
}

/* The cause in the library's words: Kerberos's own, where it is to blame. */
static enum rk_gss_turn
fail(struct host_gss *g, struct rk_gss_said *s, const char *what, OM_uint32 major, OM_uint32 code)
{
	gss_buffer_desc text = GSS_C_EMPTY_BUFFER;
	OM_uint32 minor, more = 0;

	(void)lib.gss_display_status(&minor, code != 0 ? code : major, code != 0 ? GSS_C_MECH_CODE : GSS_C_GSS_CODE, &kerberos,
	    &more, &text);
	struct rk_str why = take(g, &text);
	why = rk_arena_print(&g->arena, "%s: %.*s", what, why.len, why.at);
	s->why = why.len < 0 ? what : why.at;
	/* Kafka, too, lets clients try again after these: a clock that is late, a ticket that came twice. */
	return code == (OM_uint32)KRB5KRB_AP_ERR_TKT_NYV || code == (OM_uint32)KRB5KRB_AP_ERR_REPEAT ? RK_GSS_LATER
	    : RK_GSS_REFUSED;
}

static enum rk_gss_turn
odd(struct rk_gss_said *s, const char *why)
{
	s->why = why;
	return RK_GSS_REFUSED;
}

/* --- keys */

static OM_uint32
import(const char *text, gss_OID kind, gss_name_t *to, OM_uint32 *minor)
{
	gss_buffer_desc b = { strlen(text), (void *)(uintptr_t)text };

	return lib.gss_import_name(minor, &b, kind, to);
}

/* Tickets that a keytab gives are kept in memory, for all logins of the process, and renewed by the library. */
static bool
find_key(struct host_gss *g, struct rk_gss_said *s)
{
	const struct rk_gss_rules *r = &g->rules;
	gss_key_value_element_desc all[2] = { { r->begins ? "client_keytab" : "keytab", r->keytab } };
	gss_key_value_set_desc store = { r->keytab == NULL ? 0 : 1, all };
	gss_OID_set_desc only = { 1, &kerberos };
	gss_name_t who = GSS_C_NO_NAME;
	OM_uint32 minor = 0, ignore, major = GSS_S_COMPLETE;

	if (r->begins && r->keytab != NULL) {
		struct rk_str cache = rk_arena_print(&g->own, "MEMORY:rookery %s %s", r->keytab, r->principal == NULL ? ""
		    : r->principal);
		all[store.count++] = (gss_key_value_element_desc){ "ccache", cache.at };
	}
	if (r->principal != NULL)
		major = import(r->principal, &is_principal, &who, &minor);
	if (!GSS_ERROR(major))
		major = lib.gss_acquire_cred_from(&minor, who, GSS_C_INDEFINITE, &only, r->begins ? GSS_C_INITIATE : GSS_C_ACCEPT,
		    store.count == 0 ? GSS_C_NO_CRED_STORE : &store, &g->key, NULL, NULL);
	if (who != GSS_C_NO_NAME)
		lib.gss_release_name(&ignore, &who);
	if (!GSS_ERROR(major))
		return true;
	struct rk_str what = rk_arena_print(&g->arena, "no key for %s in %s", r->principal == NULL ? "any principal"
	    : r->principal, r->keytab != NULL ? r->keytab : "the default keytab");
	s->turn = fail(g, s, r->begins && r->keytab == NULL ? "no Kerberos ticket in the credential cache (run kinit)"
	    : what.len < 0 ? "no Kerberos key"
	    : what.at, major, minor);
	return false;
}

/* --- the exchange */

static struct rk_str
default_realm(struct host_gss *g)
{
	struct rk_str to = rk_lit("");
	krb5_context c;
	char *realm;

	if (lib.krb5_init_context(&c) != 0)
		return to;
	if (lib.krb5_get_default_realm(c, &realm) == 0) {
		to = rk_arena_str(&g->arena, rk_str_of(realm));
		lib.krb5_free_default_realm(c, realm);
	}
	lib.krb5_free_context(c);
	return to.len < 0 ? rk_lit("") : to;
}

/* Which layers there may be, or which is taken: none, and no size. */
static enum rk_gss_turn
say_layer(struct host_gss *g, struct rk_gss_said *s)
{
	gss_buffer_desc in = { 4, (char[4]){ LAYER_NONE } }, out = GSS_C_EMPTY_BUFFER;
	OM_uint32 minor, major = lib.gss_wrap(&minor, g->context, 0, GSS_C_QOP_DEFAULT, &in, NULL, &out);

	if (GSS_ERROR(major))
		return fail(g, s, "cannot create the final GSSAPI message", major, minor);
	s->say = take(g, &out);
	g->state = OFFERED;
	return RK_GSS_MORE;
}

/* What the other side says of layers: the first of four bytes. */
static enum rk_gss_turn
hear_layer(struct host_gss *g, struct rk_str heard, struct rk_gss_said *s)
{
	gss_buffer_desc in = { (size_t)heard.len, (void *)(uintptr_t)heard.at }, out = GSS_C_EMPTY_BUFFER;
	OM_uint32 minor, major = lib.gss_unwrap(&minor, g->context, &in, &out, NULL, NULL);

	if (GSS_ERROR(major))
		return fail(g, s, "cannot verify the peer's final GSSAPI message", major, minor);
	struct rk_str layers = take(g, &out);
	if (layers.len < 4)
		return odd(s, "the peer's final GSSAPI message is too short");
	return layers.at[0] & LAYER_NONE ? RK_GSS_PASSED : odd(s,
	    "the peer requires a SASL security layer (quality of protection), which is not supported: use SASL_SSL");
}

static enum rk_gss_turn
accept_one(struct host_gss *g, struct rk_str heard, struct rk_gss_said *s)
{
	gss_buffer_desc in = { (size_t)heard.len, (void *)(uintptr_t)heard.at }, out = GSS_C_EMPTY_BUFFER;
	OM_uint32 minor, major;

	if (g->state == SHAKEN)
		return heard.len > 0 ? odd(s, "the peer sent unexpected data in the GSSAPI exchange") : say_layer(g, s);
	if (g->state == OFFERED) {
		enum rk_gss_turn t = hear_layer(g, heard, s);
		if (t != RK_GSS_PASSED)
			return t;
		major = lib.gss_display_name(&minor, g->peer, &out, NULL);
		s->peer = take(g, &out);
		return GSS_ERROR(major) || s->peer.len == 0 ? odd(s, "the Kerberos ticket has no principal name") : RK_GSS_PASSED;
	}
	major = lib.gss_accept_sec_context(&minor, &g->context, g->key, &in, GSS_C_NO_CHANNEL_BINDINGS, &g->peer, NULL, &out,
	    NULL, NULL, NULL);
	s->say = take(g, &out);
	if (GSS_ERROR(major))
		return fail(g, s, "the Kerberos ticket was rejected", major, minor);
	if (major & GSS_S_CONTINUE_NEEDED)
		return RK_GSS_MORE;
	g->state = SHAKEN;
	return s->say.len > 0 ? RK_GSS_MORE : say_layer(g, s);
}

static enum rk_gss_turn
begin_one(struct host_gss *g, struct rk_str heard, struct rk_gss_said *s)
{
	gss_buffer_desc in = { (size_t)heard.len, (void *)(uintptr_t)heard.at }, out = GSS_C_EMPTY_BUFFER;
	OM_uint32 minor, major;

	if (g->state == OFFERED)
		return RK_GSS_PASSED;
	if (g->state == SHAKEN) {
		enum rk_gss_turn t = hear_layer(g, heard, s);
		return t == RK_GSS_PASSED ? say_layer(g, s) : t;
	}
	if (g->target == GSS_C_NO_NAME) {
		struct rk_str name = rk_arena_print(&g->own, "%s@%s", g->rules.service, g->rules.host);
		major = import(name.len < 0 ? "" : name.at, &is_service, &g->target, &minor);
		if (GSS_ERROR(major))
			return fail(g, s, "invalid Kerberos service name", major, minor);
	}
	major = lib.gss_init_sec_context(&minor, g->key, &g->context, g->target, &kerberos,
	    GSS_C_MUTUAL_FLAG | GSS_C_INTEG_FLAG, 0, GSS_C_NO_CHANNEL_BINDINGS, &in, NULL, &out, NULL, NULL);
	s->say = take(g, &out);
	if (GSS_ERROR(major)) {
		struct rk_str what = rk_arena_print(&g->arena, "cannot get a Kerberos ticket for %s/%s", g->rules.service,
		    g->rules.host);
		return fail(g, s, what.len < 0 ? "cannot get a Kerberos ticket" : what.at, major, minor);
	}
	if (major == GSS_S_COMPLETE)
		g->state = SHAKEN;
	return RK_GSS_MORE;
}

struct host_gss *
host_gss_new(const struct rk_gss_rules *r)
{
	struct host_gss *g = rk_new(struct host_gss);
	const char *why;

	rk_assert(host_gss_there(&why) && (!r->begins || (r->service != NULL && r->host != NULL)));
	rk_arena_init(&g->own, MEMORY);
	rk_arena_init(&g->arena, MEMORY);
	g->rules = *r;
	g->rules.keytab = rk_arena_str(&g->own, rk_str_of(r->keytab)).at;
	g->rules.principal = rk_arena_str(&g->own, rk_str_of(r->principal)).at;
	g->rules.service = rk_arena_str(&g->own, rk_str_of(r->service)).at;
	g->rules.host = rk_arena_str(&g->own, rk_str_of(r->host)).at;
	return g;
}

bool
host_gss_key(struct host_gss *g, struct rk_gss_said *s)
{
	rk_assert(g->state == SHAKING && g->key == GSS_C_NO_CREDENTIAL);
	return find_key(g, s);
}

void
host_gss_step(struct host_gss *g, struct rk_str heard, struct rk_gss_said *s)
{
	rk_assert(g->state != OVER);
	if (heard.len < 0)
		heard = rk_lit("");
	rk_arena_reset(&g->arena);
	*s = (struct rk_gss_said){ .say = rk_lit(""), .peer = RK_STR_NULL, .realm = rk_lit("") };
	if (g->key != GSS_C_NO_CREDENTIAL || find_key(g, s))
		s->turn = (g->rules.begins ? begin_one : accept_one)(g, heard, s);
	if (s->turn == RK_GSS_PASSED && !g->rules.begins)
		s->realm = default_realm(g);
	if (g->arena.over)
		s->turn = odd(s, "the GSSAPI messages exceed the memory limit for authentication");
	if (s->turn != RK_GSS_MORE)
		g->state = OVER;
}

void
host_gss_free(struct host_gss *g)
{
	OM_uint32 minor;

	if (g == NULL)
		return;
	if (g->context != GSS_C_NO_CONTEXT)
		lib.gss_delete_sec_context(&minor, &g->context, GSS_C_NO_BUFFER);
	if (g->key != GSS_C_NO_CREDENTIAL)
		lib.gss_release_cred(&minor, &g->key);
	if (g->peer != GSS_C_NO_NAME)
		lib.gss_release_name(&minor, &g->peer);
	if (g->target != GSS_C_NO_NAME)
		lib.gss_release_name(&minor, &g->target);
	rk_arena_free(&g->own);
	rk_arena_free(&g->arena);
	rk_mem_put(g);
}

#else /* a build without Kerberos */

bool
host_gss_there(const char **why)
{
	*why = "this rookery was built without Kerberos (configure --with-gssapi requires libkrb5-dev)";
	return false;
}

struct host_gss *
host_gss_new(const struct rk_gss_rules *r)
{
	(void)r;
	rk_assert(!"there is no Kerberos");
	return NULL;
}

bool
host_gss_key(struct host_gss *g, struct rk_gss_said *s)
{
	(void)g, (void)s;
	return false;
}

void
host_gss_step(struct host_gss *g, struct rk_str heard, struct rk_gss_said *s)
{
	(void)g, (void)heard, (void)s;
	rk_assert(!"there is no Kerberos");
}

void
host_gss_free(struct host_gss *g)
{
	rk_assert(g == NULL);
}
#endif
