/* t_sasl.c - logins message by message: the standard's example, both of our sides together, and every refusal. */
#include <check.h>
#include "src/access/authn/sasl.h"

static struct rk_arena a;
static const uint8_t chance[ACCESS_NONCE + 1] = "twenty-four random bytes";

/* alice and "o'hara, =x": password "pencil", by every mechanism. */
static bool
known(struct rk_str user)
{
	return rk_str_is(user, "alice") || rk_str_is(user, "o'hara, =x") || rk_str_is(user, "user");
}

static bool
password(void *arg, struct rk_str user, struct rk_str *to)
{
	(void)arg;
	*to = rk_lit("pencil");
	return known(user);
}

static bool
scram(void *iterations, enum access_mechanism m, struct rk_str user, struct access_scram_key *k)
{
	enum rk_digest d = m == ACCESS_SCRAM_SHA_256 ? RK_SHA256 : RK_SHA512;
	static uint8_t salted[RK_DIGEST_MAX];

	k->salt = rk_unbase64(rk_lit("W22ZaJ0SNY7soEsUEjb6gQ=="), &a);
	k->iterations = iterations == NULL ? 4096 : *(int32_t *)iterations;
	rk_pbkdf2(d, rk_lit("pencil"), k->salt, k->iterations, salted);
	ck_assert(access_scram_keys(d, (struct rk_str){ (char *)salted, (int32_t)rk_digest_len(d) }, &a, &k->stored_key,
	    &k->server_key));
	return known(user);
}

static struct access_keeper keeper = { .password = password, .scram = scram };

/* RFC 7677's example: the server's side hears the client's lines, and the client's the server's. */
START_TEST(the_standards_example_is_understood_by_both_sides)
{
	static const char bare[] = "n=user,r=rOprNGfwEbeRWgbNEkqO",
		challenge[] = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
		proof[] = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,"
			  "p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
		shown[] = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";
	struct access_login l;
	struct access_client c = { .arena = &a, .mechanism = ACCESS_SCRAM_SHA_256, .user = rk_lit("user"),
		.password = rk_lit("pencil") };
	struct rk_str said;

	access_login_begin(&l, ACCESS_SCRAM_SHA_256, &a, chance);
	ck_assert_int_eq(access_login_hear(&l, &keeper, rk_lit("n,,n=user,r=rOprNGfwEbeRWgbNEkqO"), &said), ACCESS_MORE);
	l.challenge = rk_str_of(challenge); /* its half of the nonce is the example's */
	l.nonce = rk_lit("rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
	ck_assert_int_eq(access_login_hear(&l, &keeper, rk_str_of(proof), &said), ACCESS_PASSED);
	ck_assert(rk_str_is(said, shown));

	ck_assert_int_eq(access_client_say(&c, RK_STR_NULL, &said), ACCESS_MORE);
	c.first = rk_str_of(bare);
	c.nonce = rk_lit("rOprNGfwEbeRWgbNEkqO");
	ck_assert_int_eq(access_client_say(&c, rk_str_of(challenge), &said), ACCESS_MORE);
	ck_assert(rk_str_is(said, proof));
	ck_assert_int_eq(access_client_say(&c, rk_str_of(shown), &said), ACCESS_PASSED);
}
END_TEST

/* One of ours logs in to one of ours; the server's last turn. */
static enum access_turn
meet(enum access_mechanism m, const char *user, const char *secret, struct access_login *l, struct access_client *c)
{
	enum access_turn t = ACCESS_MORE;
	struct rk_str say = RK_STR_NULL, answer = RK_STR_NULL;

	access_login_begin(l, m, &a, chance);
	*c = (struct access_client){ .arena = &a, .mechanism = m, .user = rk_str_of(user), .password = rk_str_of(secret) };
	while (t == ACCESS_MORE) {
		ck_assert_int_eq(access_client_say(c, answer, &say), ACCESS_MORE);
		t = access_login_hear(l, &keeper, say, &answer);
	}
	if (t == ACCESS_PASSED)
		ck_assert_int_eq(access_client_say(c, answer, &say), ACCESS_PASSED);
	return t;
}

START_TEST(who_knows_the_password_gets_in_and_nobody_else)
{
	struct access_login l;
	struct access_client c;

	for (int i = 0; i < ACCESS_PASSWORDS; i++) {
		enum access_mechanism m = (enum access_mechanism)i, again;
		ck_assert_int_eq(meet(m, "alice", "pencil", &l, &c), ACCESS_PASSED);
		ck_assert(rk_str_is(l.user, "alice"));
		ck_assert_int_eq(meet(m, "o'hara, =x", "pencil", &l, &c), ACCESS_PASSED);
		ck_assert(rk_str_is(l.user, "o'hara, =x"));
		ck_assert_int_eq(meet(m, "alice", "pencils", &l, &c), ACCESS_REFUSED);
		ck_assert_str_eq(l.why, "wrong password");
		ck_assert_int_eq(meet(m, "mallory", "pencil", &l, &c), ACCESS_REFUSED);
		ck_assert(strstr(l.why, "no such user") != NULL);
		ck_assert(access_mechanism_of(rk_str_of(access_mechanism_name(m)), &again) && again == m);
	}
	enum access_mechanism none;
	ck_assert(!access_mechanism_of(rk_lit("plain"), &none) && !access_mechanism_of(RK_STR_NULL, &none));
}
END_TEST

static void
plain(struct rk_str message, const char *says)
{
	struct access_login l;
	struct rk_str answer;

	access_login_begin(&l, ACCESS_PLAIN, &a, chance);
	ck_assert_int_eq(access_login_hear(&l, &keeper, message, &answer), says == NULL ? ACCESS_PASSED : ACCESS_REFUSED);
	ck_assert_msg(says == NULL || rk_str_is(l.says, says), "%.*s, not %s", l.says.len, l.says.at, says);
}

START_TEST(plain_is_refused_in_kafkas_words)
{
	plain(rk_lit("\0alice\0pencil"), NULL);
	plain(rk_lit("alice\0alice\0pencil"), NULL);
	plain(rk_lit(""), "Invalid SASL/PLAIN response: expected 3 tokens, got 1");
	plain(rk_lit("alice\0pencil"), "Invalid SASL/PLAIN response: expected 3 tokens, got 2");
	plain(rk_lit("\0alice\0pencil\0"), "Invalid SASL/PLAIN response: expected 3 tokens, got 4");
	plain(rk_lit("\0\0pencil"), "Authentication failed: username not specified");
	plain(rk_lit("\0alice\0"), "Authentication failed: password not specified");
	plain(rk_lit("\0alice\0pen"), "Authentication failed: Invalid username or password");
	plain(rk_lit("bob\0alice\0pen"), "Authentication failed: Invalid username or password");
	plain(rk_lit("bob\0alice\0pencil"),
	    "Authentication failed: Client requested an authorization id that is different from username");
}
END_TEST

/* Every first message here is refused, and in general words. */
START_TEST(scram_begins_properly_or_not_at_all)
{
	static const char *const odd[] = { "", "n", "n,", "n,,", "y,,n=alice,r=x", "p=tls-unique,,n=alice,r=x",
		"n,,r=x,n=alice",
		"n,,n=,r=x", "n,,n=alice", "n,,n=alice,r=", "n,,n=ali=ce,r=x", "n,,n=alice=2,r=x", "n,,m=1,n=alice,r=x",
		"n,a=,n=alice,r=x", "n,b=alice,n=alice,r=x", "n,,n=alice,r=a b", "n,,n=alice,r=x,tokenauth=true" };
	struct rk_str answer;
	struct access_login l;

	for (uint32_t i = 0; i < rk_countof(odd); i++) {
		access_login_begin(&l, ACCESS_SCRAM_SHA_512, &a, chance);
		ck_assert_msg(access_login_hear(&l, &keeper, rk_str_of(odd[i]), &answer) == ACCESS_REFUSED, "%s", odd[i]);
		ck_assert(l.says.len < 0 && l.why != NULL);
	}
	access_login_begin(&l, ACCESS_SCRAM_SHA_512, &a, chance);
	ck_assert_int_eq(access_login_hear(&l, &keeper, rk_lit("n,a=bob,n=alice,r=x"), &answer), ACCESS_REFUSED);
	ck_assert(l.says.len > 0);
	int32_t few = 4095;
	struct access_keeper weak = { .arg = &few, .password = password, .scram = scram };
	access_login_begin(&l, ACCESS_SCRAM_SHA_512, &a, chance);
	ck_assert_int_eq(access_login_hear(&l, &weak, rk_lit("n,,n=alice,r=x"), &answer), ACCESS_REFUSED);
}
END_TEST

START_TEST(a_proof_counts_for_its_own_exchange_alone)
{
	struct access_client c = { .arena = &a, .mechanism = ACCESS_SCRAM_SHA_256, .user = rk_lit("alice"),
		.password = rk_lit("pencil") };
	struct access_login l, other;
	struct rk_str say, answer;
	uint8_t more[ACCESS_NONCE] = "another two dozen bytes";

	access_login_begin(&l, ACCESS_SCRAM_SHA_256, &a, chance);
	access_login_begin(&other, ACCESS_SCRAM_SHA_256, &a, more);
	ck_assert_int_eq(access_client_say(&c, RK_STR_NULL, &say), ACCESS_MORE);
	ck_assert_int_eq(access_login_hear(&other, &keeper, say, &answer), ACCESS_MORE);
	ck_assert_int_eq(access_login_hear(&l, &keeper, say, &answer), ACCESS_MORE);
	ck_assert_int_eq(access_client_say(&c, answer, &say), ACCESS_MORE);
	ck_assert_int_eq(access_login_hear(&other, &keeper, say, &answer), ACCESS_REFUSED);
	char *bent = rk_arena_raw(&a, (size_t)say.len);
	memcpy(bent, say.at, (size_t)say.len);
	bent[say.len - 5] = bent[say.len - 5] == 'A' ? 'B' : 'A';
	ck_assert_int_eq(access_login_hear(&l, &keeper, (struct rk_str){ bent, say.len }, &answer), ACCESS_REFUSED);
}
END_TEST

/* As librdkafka 2.0.2 does: "r=" its own part, and what it has heard; the proof is of that. */
static enum access_turn
prove(struct access_login *l, const char *before, const char *secret)
{
	uint8_t salted[RK_DIGEST_MAX], key[RK_DIGEST_MAX], mask[RK_DIGEST_MAX];
	struct rk_str said, stored, server;

	access_login_begin(l, ACCESS_SCRAM_SHA_256, &a, chance);
	ck_assert_int_eq(access_login_hear(l, &keeper, rk_lit("n,,n=alice,r=xyz"), &said), ACCESS_MORE);
	struct rk_str final = rk_arena_print(&a, "c=biws,r=%s%.*s", before, l->nonce.len, l->nonce.at);
	struct rk_str text = rk_arena_print(&a, "n=alice,r=xyz,%s,%s", said.at, final.at);
	rk_pbkdf2(RK_SHA256, rk_str_of(secret), l->key.salt, l->key.iterations, salted);
	ck_assert(access_scram_keys(RK_SHA256, (struct rk_str){ (char *)salted, 32 }, &a, &stored, &server));
	rk_hmac(RK_SHA256, (struct rk_str){ (char *)salted, 32 }, rk_lit("Client Key"), key);
	rk_hmac(RK_SHA256, stored, text, mask);
	for (int i = 0; i < 32; i++)
		key[i] ^= mask[i];
	struct rk_str proof = rk_base64((struct rk_str){ (char *)key, 32 }, &a);
	return access_login_hear(l, &keeper, rk_arena_print(&a, "%s,p=%s", final.at, proof.at), &said);
}

START_TEST(a_client_may_say_its_part_of_the_nonce_twice)
{
	struct access_login l;

	ck_assert_int_eq(prove(&l, "", "pencil"), ACCESS_PASSED);
	ck_assert_int_eq(prove(&l, "xyz", "pencil"), ACCESS_PASSED);
	ck_assert_int_eq(prove(&l, "xyz", "pen"), ACCESS_REFUSED);
	ck_assert_int_eq(prove(&l, "xy", "pencil"), ACCESS_REFUSED);
	ck_assert_int_eq(prove(&l, "xya", "pencil"), ACCESS_REFUSED);
	ck_assert_int_eq(prove(&l, "xyzxyz", "pencil"), ACCESS_REFUSED);
}
END_TEST

START_TEST(a_server_that_does_not_know_the_password_is_found_out)
{
	static const char *const odd[] = { "", "e=other-error", "r=x,s=QQ==,i=4096", "r=%s,s=QQ==,i=4096",
		"r=%sx,s=QQ==,i=4095", "r=%sx,s=QQ==,i=2000000000", "r=%sx,s=?,i=4096" };
	struct rk_str say;

	for (uint32_t i = 0; i <= rk_countof(odd); i++) {
		struct access_client c = { .arena = &a, .mechanism = ACCESS_SCRAM_SHA_256, .user = rk_lit("alice"),
			.password = rk_lit("pencil") };
		ck_assert_int_eq(access_client_say(&c, RK_STR_NULL, &say), ACCESS_MORE);
		const char *s = i < rk_countof(odd) ? odd[i] : "r=%sx,s=QQ==,i=4096", *at = strstr(s, "%s");
		struct rk_str heard = at == NULL ? rk_str_of(s)
		    : rk_arena_print(&a, "%.*s%s%s", (int)(at - s), s, c.nonce.at, at + 2);
		if (i < rk_countof(odd)) {
			ck_assert_msg(access_client_say(&c, heard, &say) == ACCESS_REFUSED && c.why != NULL, "%s", s);
			continue;
		}
		ck_assert_int_eq(access_client_say(&c, heard, &say), ACCESS_MORE);
		heard = rk_lit("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
		ck_assert_int_eq(access_client_say(&c, heard, &say), ACCESS_REFUSED);
	}
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("sasl");
	TCase *c = tcase_create("sasl");

	rk_arena_init(&a, 1 << 20);
	tcase_add_test(c, the_standards_example_is_understood_by_both_sides);
	tcase_add_test(c, who_knows_the_password_gets_in_and_nobody_else);
	tcase_add_test(c, plain_is_refused_in_kafkas_words);
	tcase_add_test(c, scram_begins_properly_or_not_at_all);
	tcase_add_test(c, a_proof_counts_for_its_own_exchange_alone);
	tcase_add_test(c, a_client_may_say_its_part_of_the_nonce_twice);
	tcase_add_test(c, a_server_that_does_not_know_the_password_is_found_out);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
