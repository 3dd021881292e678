/* f_user_groups.c - two lines as a claim path and claims, as a key and a list of users, as Strimzi's options, and as
 * packed groups. */
#include "src/access/access.h"
#include "src/access/authn/claims.h"
#include "src/config/identity/oauth.h"
#include "src/config/identity/user_groups.h"
#include "tests/fuzz/fuzz.h"

static bool
as_packed(struct rk_str packed)
{
	struct access_who *who = access_who_with_groups(rk_lit("User:a"), rk_lit(""), packed);

	if (who == NULL)
		return false;
	struct access_groups groups = access_who_claimed(who);
	rk_assert(rk_str_eq(access_who_packed(who), packed));
	for (uint32_t i = 0; i < groups.count; i++)
		rk_assert(access_groups_contain(groups, groups.at[i].principal));
	access_who_drop(who);
	return true;
}

static void
as_claims(const char *path, struct rk_str text, struct rk_arena *a)
{
	const struct access_strimzi_rules rules = { .name[0].claim = path };
	const char *why = NULL;
	const struct rk_json *claims = rk_json_read(text, a, &why);

	if (claims == NULL || path == NULL)
		return;
	struct rk_str packed = access_claims_groups(claims, path, NULL, a, &why);
	rk_assert(packed.len < 0 ? why != NULL : as_packed(packed));
	rk_assert(access_claims_strimzi_user(claims, &rules, a, &why).len != 0);
}

static void
as_list(struct rk_str key, struct rk_str members, struct rk_arena *a)
{
	struct access_directory *d = access_directory_new();

	rk_assert(conf_user_groups_refusal(CONF_ALL_BROKERS, (struct conf_pair){ key, members }, a).len != 0);
	access_directory_set(d, rk_lit("g"), members);
	access_directory_set(d, rk_lit("g"), RK_STR_NULL);
	rk_assert(access_directory_groups(d, rk_lit("User:a")).count == 0);
	access_directory_free(d);
}

static void
as_options(struct rk_str options, struct rk_arena *a)
{
	const char *lines[] = { "listener.name.l.oauthbearer.sasl.server.callback.handler.class="
		"io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler",
		rk_arena_print(a, "listener.name.l.oauthbearer.sasl.jaas.config=m required %.*s", options.len, options.at).at };
	const struct conf_listener listener = { .name = "L" };
	struct conf_oauth o;

	if (a->over)
		return;
	struct conf *c = conf_make(lines, rk_countof(lines), &(struct conf_notes){ .arena = a });
	conf_oauth_read(&o, c, &listener, CONF_OAUTH_VALIDATOR, a);
	rk_assert(o.fault != NULL || (o.jwks != NULL && o.claim_check == NULL));
	conf_free(c);
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	const char *text = (const char *)p, *cut = n == 0 ? NULL : memchr(p, '\n', n);
	struct rk_arena a;

	if (cut == NULL)
		return 0;
	struct rk_str first = { text, (int32_t)(cut - text) }, second = { cut + 1, (int32_t)n - first.len - 1 };
	rk_arena_init(&a, 16 << 20);
	as_claims(rk_arena_str(&a, first).at, second, &a);
	as_list(first, second, &a);
	if (first.len == 0)
		as_options(second, &a);
	(void)as_packed(second);
	(void)as_packed(access_groups_cut(&second));
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	const struct rk_str samples[] = {
		rk_lit("$.a['b.c'][*]\n{\"a\":{\"b.c\":[\"x\",\" y\",\"x\"]}}"),
		rk_lit("['a'].b\n{\"a\":{\"b\":\"x,,y\"},\"_claim_names\":{\"b\":1}}"),
		rk_lit("rookery.user.group.g.members\nUser:a; User:CN=b,O=c;User:a"),
		rk_lit("x\nGroup:a\0Group:b\0"),
		rk_lit("\noauth.jwks.endpoint.uri=\"file:/k\" oauth.check.issuer=no oauth.jwks.refresh.seconds=\"5\";"),
	};
	struct rk_str one = samples[seed % rk_countof(samples)];

	rk_assert((size_t)one.len <= size);
	memcpy(to, one.at, (size_t)one.len);
	return (size_t)one.len;
}
