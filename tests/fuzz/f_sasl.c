/* f_sasl.c - any messages, as a client's and as a server's: they are refused or answered, and nobody gets in without
 * the password. The first byte chooses mechanism and side, the second the length of the first message. */
#include "src/access/authn/sasl.h"
#include "tests/fuzz/fuzz.h"

static const uint8_t chance[ACCESS_NONCE + 1] = "twenty-four random bytes";

static bool
password(void *arg, struct rk_str user, struct rk_str *to)
{
	(void)arg;
	*to = rk_lit("a password that no input has");
	return rk_str_is(user, "alice");
}

static bool
scram(void *arg, enum access_mechanism m, struct rk_str user, struct access_scram_key *k)
{
	static const char bytes[] = "sixty-four bytes that are the digest of nothing that we know of.";
	int32_t len = m == ACCESS_SCRAM_SHA_256 ? 32 : 64;

	(void)arg;
	*k = (struct access_scram_key){ rk_lit("salt"), { bytes, len }, { bytes, len }, 4096 };
	return rk_str_is(user, "alice");
}

static enum access_turn
bearer(void *arg, struct access_login *l, struct rk_str token)
{
	(void)arg;
	l->why = "no token is good";
	return token.len == 5 && !l->hurried ? ACCESS_WAIT : ACCESS_REFUSED;
}

static bool
delegated(void *arg, struct access_login *l, struct rk_str id, struct access_scram_key *k)
{
	l->owner = rk_lit("alice");
	l->ends_ms = 1;
	return scram(arg, l->mechanism, id, k);
}

static void
serve(enum access_mechanism m, struct rk_arena *a, const struct rk_str message[2])
{
	static const struct access_keeper keeper = { NULL, password, scram, bearer, NULL, delegated };
	struct access_login l;
	struct rk_str answer;
	enum access_turn t = ACCESS_MORE;

	access_login_begin(&l, m, a, chance);
	for (int i = 0; i < 2 && t == ACCESS_MORE; i++) {
		t = access_login_hear(&l, &keeper, message[i], &answer);
		if (t == ACCESS_WAIT) {
			l.hurried = true;
			l.why = NULL;
			t = access_login_hear(&l, &keeper, message[i], &answer);
		}
		rk_assert(t != ACCESS_PASSED && (t == ACCESS_REFUSED) == (l.why != NULL));
		rk_assert(t == ACCESS_REFUSED || answer.len > 0);
	}
}

static void
ask(enum access_mechanism m, struct rk_arena *a, const struct rk_str message[2])
{
	struct access_client c = { .arena = a, .mechanism = m, .user = rk_lit("alice"), .password = rk_lit("secret") };
	struct rk_str say;

	rk_assert(access_client_say(&c, RK_STR_NULL, &say) == ACCESS_MORE);
	for (int i = 0; i < 2; i++) {
		enum access_turn t = access_client_say(&c, message[i], &say);
		rk_assert(t != ACCESS_PASSED || m == ACCESS_PLAIN || (m == ACCESS_OAUTHBEARER && message[i].len == 0));
		if (t != ACCESS_MORE)
			break;
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct rk_arena a;

	if (n < 2 || n > 1 << 16)
		return 0;
	int32_t len = (int32_t)n - 2, first = (int32_t)rk_min(p[1], len);
	struct rk_str message[2] = { { (const char *)p + 2, first }, { (const char *)p + 2 + first, len - first } };
	rk_arena_init(&a, 1 << 19);
	(p[0] & 4 ? ask : serve)((enum access_mechanism)((p[0] & 3) % ACCESS_MECHANISMS), &a, message);
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const struct {
		const char *first, *second;
	} sample[] = {
		{ "n,,n=alice,r=fyko",
		    "c=biws,r=fykodHdlbnR5LWZvdXIgcmFuZG9tIGJ5dGVz,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=" },
		{ "n,a=alice,n=alice,r=x,e=1", "c=biws,r=xdHdlbnR5LWZvdXIgcmFuZG9tIGJ5dGVz,x=1,p=QQ==" },
		{ "r=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAx,s=QQ==,i=4096", "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=" },
		{ "n,,n=alice,r=x,tokenauth=true,a=b,tokenauth=", "c=biws,r=xdHdlbnR5LWZvdXIgcmFuZG9tIGJ5dGVz,p=QQ==" },
		{ "|alice|secret", "alice|alice|" },
		{ "n,a=alice,|auth=Bearer a.b.c|trace=1|sees=x y||", "|" },
		{ "n,,|x=y|auth=bearer  a.b.c||", "n,,|auth=Bearer A.b-_||" },
	};
	uint64_t s = seed;
	size_t i = fuzz_draw(&s) % rk_countof(sample), first = strlen(sample[i].first), second = strlen(sample[i].second);

	rk_assert(size >= first + second + 2);
	to[0] = (uint8_t)(fuzz_draw(&s) % 8);
	to[1] = (uint8_t)first;
	memcpy(to + 2, sample[i].first, first);
	memcpy(to + 2 + first, sample[i].second, second);
	for (size_t k = 2; i >= 4 && k < first + second + 2; k++)
		to[k] = to[k] == '|' ? i > 4 : to[k];
	return first + second + 2;
}
