/* t_local.c - what rules make of Kerberos principals: a row is what Kafka 4.4 does with it, where EXAMPLE.TEST is the
 * default realm. */
#include "src/access/authn/local.h"
#include "tests/claim.h"

#define NONE NULL
static const char WRONG[] = "the rules are wrong";

static const struct {
	const char *rules, *principal, *user; /* NONE: such a client is not served */
} rows[] = {
	{ "DEFAULT", "alice@EXAMPLE.TEST", "alice" },
	{ "DEFAULT", "alice@OTHER", NONE },
	{ "DEFAULT", "alice", "alice" },
	{ "DEFAULT", "alice/admin", "alice/admin" },
	{ "DEFAULT", "alice/admin@EXAMPLE.TEST", "alice" },
	{ "DEFAULT", "a/b/c@EXAMPLE.TEST", NONE },
	{ "DEFAULT", "a@b@EXAMPLE.TEST", NONE },
	{ "DEFAULT", "@EXAMPLE.TEST", "" },
	{ "DEFAULT", "alice@", NONE },
	{ "DEFAULT", "", "" },
	{ "", "alice@EXAMPLE.TEST", NONE },
	{ "DEFAULT/L", "ALICE@EXAMPLE.TEST", WRONG },
	{ "DEFAULTL", "ALICE@EXAMPLE.TEST", WRONG },
	{ "default", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[1:$1]", "alice@EXAMPLE.TEST", "alice" },
	{ "RULE:[1:$1]", "alice/host@EXAMPLE.TEST", NONE },
	{ "RULE:[2:$1]", "alice/host@EXAMPLE.TEST", "alice" },
	{ "RULE:[2:$1.$2]", "alice/host@EXAMPLE.TEST", "alice.host" },
	{ "RULE:[2:$2]", "alice/host@EXAMPLE.TEST", "host" },
	{ "RULE:[1:$1@$0]", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[1:$1@$0]s/@.*//", "alice@EXAMPLE.TEST", "alice" },
	{ "RULE:[1:$1@$0](.*@EXAMPLE.TEST)s/@.*//", "alice@EXAMPLE.TEST", "alice" },
	{ "RULE:[1:$1@$0](.*@EXAMPLE.TEST)s/@.*//", "alice@EXAMPLE-TEST", "alice" },
	{ "RULE:[1:$1@$0](.*@EXAMPLE\\.TEST)s/@.*//L", "ALICE@EXAMPLE.TEST", "alice" },
	{ "RULE:[1:$1@$0](.*@EXAMPLE\\.TEST)s/@.*///L", "ALICE@EXAMPLE.TEST", "alice" },
	{ "RULE:[1:$1]/L", "ALICE@EXAMPLE.TEST", "alice" },
	{ "RULE:[1:$1]L", "ALICE@EXAMPLE.TEST", "alice" },
	{ "RULE:[1:$1]/U", "alice@EXAMPLE.TEST", "ALICE" },
	{ "RULE:[1:$1]/X", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[1:$1]/", "alice@EXAMPLE.TEST", "alice" },
	{ "RULE:[1:$1]//", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[1:$1](alice)", "alice@EXAMPLE.TEST", "alice" },
	{ "RULE:[1:$1](ali)", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[1:$1]()", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[1:$1](a(l)ice)", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[1:$1]s/l/L/", "alllice@EXAMPLE.TEST", "aLllice" },
	{ "RULE:[1:$1]s/l/L/g", "alllice@EXAMPLE.TEST", "aLLLice" },
	{ "RULE:[1:$1]s/l/L/gU", "alllice@EXAMPLE.TEST", "ALLLICE" },
	{ "RULE:[1:$1]s/l/L/g/U", "alllice@EXAMPLE.TEST", "ALLLICE" },
	{ "RULE:[1:$1]s/(a)(l)/$2$1/", "alice@EXAMPLE.TEST", "laice" },
	{ "RULE:[1:$1]s/(.)/$1$1/g", "alice@EXAMPLE.TEST", "aalliiccee" },
	{ "RULE:[1:$1]s/a/$/", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[1:$1]s/a/$1/", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[1:$1]s/a/$0$0/", "alice@EXAMPLE.TEST", "aalice" },
	{ "RULE:[1:$1]s/a/\\$/", "alice@EXAMPLE.TEST", "$lice" },
	{ "RULE:[1:$1]s/a/\\/", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[1:$1]s/x*/-/g", "alice@EXAMPLE.TEST", "-a-l-i-c-e-" },
	{ "RULE:[1:$1]s/^/u-/", "alice@EXAMPLE.TEST", "u-alice" },
	{ "RULE:[1:$1]s//x/", "alice@EXAMPLE.TEST", "xalice" },
	{ "RULE:[1:$1]s/alice//", "alice@EXAMPLE.TEST", "" },
	{ "RULE:[1:$1]s/a/b", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[1:$1]s/a", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[1:$3]", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[1:$2]", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[2:$3]", "alice/h@EXAMPLE.TEST", NONE },
	{ "RULE:[1:$]", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[1:x$]", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[1:$$1]", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[1:$01]", "alice@EXAMPLE.TEST", "alice" },
	{ "RULE:[1:$1x$1]", "alice@EXAMPLE.TEST", "alicexalice" },
	{ "RULE:[1:$99999999999]", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[1:]", "alice@EXAMPLE.TEST", "" },
	{ "RULE:[1:user]", "alice@EXAMPLE.TEST", "user" },
	{ "RULE:[:$1]", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[0:$0]", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[01:$1]", "alice@EXAMPLE.TEST", "alice" },
	{ "RULE:[3:$1]", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[99999999999:$1]", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[1:$1]x", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[1:$1", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[1:$1](al.*)s/a/b/,DEFAULT", "alice@EXAMPLE.TEST", "blice" },
	{ "RULE:[1:$1](al.*)s/a/b/,DEFAULT", "bob@EXAMPLE.TEST", "bob" },
	{ "RULE:[1:$1](al.*)s/a/b/ , DEFAULT", "bob@EXAMPLE.TEST", "bob" },
	{ "DEFAULT,,DEFAULT", "bob@EXAMPLE.TEST", WRONG },
	{ "DEFAULT,DEFAULT", "bob@EXAMPLE.TEST", "bob" },
	{ "DEFAULT,", "bob@EXAMPLE.TEST", WRONG },
	{ ",DEFAULT", "bob@EXAMPLE.TEST", WRONG },
	{ "RULE:[1:$1@$0],DEFAULT", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[1:$1](a{1,2}lice)", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[1:$1]([)", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[1:$1]s/[/x/", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[2:$1;$2](^.*;admin$)s/;admin$//", "bob/admin@EXAMPLE.TEST", "bob" },
	{ "RULE:[2:$1;$2](^.*;admin$)s/;admin$//,RULE:[2:$2]", "bob/user@EXAMPLE.TEST", "user" },
	{ "RULE:[1:$1]s/a/@/", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[1:$1/$0]s/.*/x/", "alice@EXAMPLE.TEST", "x" },
	{ "RULE:[1:$1]s/\\w/x/g", "alice@EXAMPLE.TEST", "xxxxx" },
	{ "RULE:[1:$1]s/i/\\//", "alice@EXAMPLE.TEST", NONE },
	{ "RULE:[1:$1](?i:ALICE)", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[1:$1]((?i)ALICE)", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[1:$1]/L", "STRASSE@EXAMPLE.TEST", "strasse" },
	{ "RULE:[1:$1]/U", "émile@EXAMPLE.TEST", "ÉMILE" },
	{ "RULE:[1:$1]s/./x/", "émile@EXAMPLE.TEST", "xmile" },
	{ "RULE:[1:$1](.mile)", "émile@EXAMPLE.TEST", "émile" },
	{ "RULE:[1:$1]", "al ice@EXAMPLE.TEST", "al ice" },
	{ "RULE:[1:$1]s/(a)|b/$1/g", "abba@EXAMPLE.TEST", "aa" },
	{ "RULE:[1:$1]s/(a)/$12/", "abba@EXAMPLE.TEST", "a2bba" },
	{ "RULE:[1:$1]s/(?<n>a)/${n}${n}/", "abba@EXAMPLE.TEST", "aabba" },
	{ "RULE:[1:$1]s/a/b/gg", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[1:$1](x)(y)", "alice@EXAMPLE.TEST", WRONG },
	{ " RULE:[1:$1]", "alice@EXAMPLE.TEST", "alice" },
	{ "RULE:[1:$1] ", "alice@EXAMPLE.TEST", "alice" },
	{ "RULE:[1:$1] s/a/b/", "alice@EXAMPLE.TEST", WRONG },
	{ "RULE:[2:$1@$0](kafka@EXAMPLE.TEST)s/.*/node/", "kafka/localhost@EXAMPLE.TEST", "node" },
};

static struct rk_arena arena;
static struct rk_str why;

START_TEST(names_are_those_of_kafka)
{
	rk_arena_init(&arena, 1 << 20);
	for (size_t i = 0; i < rk_countof(rows); i++) {
		rk_arena_reset(&arena);
		struct access_locals *l = access_locals_new(rk_str_of(rows[i].rules), &arena, &why);
		ck_assert_msg((l == NULL) == (rows[i].user == WRONG), "%s", rows[i].rules);
		if (l == NULL) {
			ck_assert_int_gt(why.len, 0);
			continue;
		}
		struct rk_str name = access_local_user(l, rk_str_of(rows[i].principal), rk_lit("EXAMPLE.TEST"), &arena);
		ck_assert_msg(rk_str_eq(name, rk_str_of(rows[i].user)), "%s: %s is %.*s", rows[i].rules, rows[i].principal,
		    name.len, name.at);
		access_locals_free(l);
	}
	rk_arena_free(&arena);
}
END_TEST

/* A name must not come from another rule because the one that applies ran out of steps. */
START_TEST(a_rule_that_takes_too_long_gives_no_name)
{
	char principal[200] = "";

	rk_arena_init(&arena, 1 << 20);
	struct access_locals *l = access_locals_new(rk_lit("RULE:[1:$1]s/(?:a|a)*(?:b|c)//,DEFAULT"), &arena, &why);
	ck_assert(l != NULL);
	memset(principal, 'a', sizeof principal - 14);
	strcat(principal, "@EXAMPLE.TEST");
	ck_assert_int_lt(access_local_user(l, rk_str_of(principal), rk_lit("EXAMPLE.TEST"), &arena).len, 0);
	access_locals_free(l);
	rk_arena_free(&arena);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { names_are_those_of_kafka, a_rule_that_takes_too_long_gives_no_name };

	return claims("local", all, rk_countof(all), NULL, NULL);
}
