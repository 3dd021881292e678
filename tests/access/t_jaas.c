/* t_jaas.c - users and passwords out of the lines that Kafka's configurations have. */
#include "base/formats/jaas.h"
#include "src/access/authn/jaas.h"
#include "tests/claim.h"

static const char module[] = "org.apache.kafka.common.security.plain.PlainLoginModule required ";

static void
has(const char *options, const char *name, const char *want)
{
	struct rk_arena a;
	struct rk_str value = RK_STR_NULL;

	rk_arena_init(&a, 1 << 16);
	struct rk_str line = rk_arena_print(&a, "%s%s", module, options);
	bool got = access_jaas_get(line, "user_", rk_str_of(name), &a, &value);
	ck_assert_msg(got == (want != NULL), "%s: %s", options, name);
	if (want != NULL)
		ck_assert_msg(rk_str_is(value, want), "%s: %s is '%s'", options, name, value.at);
	rk_arena_free(&a);
}

START_TEST(each_user_has_a_password)
{
	static const char line[] = "username=\"node\" password=\"x\" user_node=\"x\"\n\tuser_alice='al ice' user_b-o_b=word;";

	has(line, "node", "x");
	has(line, "alice", "al ice");
	has(line, "b-o_b", "word");
	has(line, "carol", NULL);
	has(line, "", NULL);
	has("user_=\"x\";", "", "x");
	has("password=\"x\";", "password", NULL);
}
END_TEST

START_TEST(passwords_are_written_as_in_java)
{
	has("user_a=\"say \\\"x\\\"; \\\\ \\101\\n=\" user_b=\"1\";", "a", "say \"x\"; \\ A\n=");
	has("user_a=\"say \\\"x\\\"; \\\\ \\101\\n=\" user_b=\"1\";", "b", "1");
	has("user_a=\"\";", "a", "");
	has("/* user_a=\"no\" */ user_a=\"// yes\" // user_a=\"neither\"\n;", "a", "// yes");
	has("user_a=\"1\" user_a=\"2\";", "a", "2");
	has("user_a=\"1\"; other.Module required user_b=\"2\";", "b", NULL);
}
END_TEST

START_TEST(a_broken_line_gives_nobody_away)
{
	has("user_a", "a", NULL);
	has("user_a=", "a", NULL);
	has("user_a \"x\";", "a", NULL);
	has("user_a=\"x\" user_b;", "a", NULL);
	has("= = =", "a", NULL);
	has("user_a=\"x", "a", "x");
	has("user_a=\"x\\", "a", "x\\");
	has("/* user_a=\"x\"", "a", NULL);
	has("", "a", NULL);
}
END_TEST

/* Such values are refused today, but an earlier release may have stored them as dynamic configs. */
START_TEST(a_stored_value_that_kafka_rejects_keeps_its_meaning)
{
	has("user_a=\"x\"", "a", "x");
	has("user_a=12/ab user_b=\"y\";", "a", "12/ab");
	has("user_a@b.c=\"x\";", "a@b.c", "x");
}
END_TEST

START_TEST(an_error_has_the_place_and_the_cause_but_no_password)
{
	static const char *const bad[][2] = {
		{ "m required a=\"hush\"", "character 20 of the value: the login module must end with a semicolon" },
		{ "m required a=\"hush;", "character 14 of the value: the quote is not closed" },
		{ "m required a=hush/hush;", "character 18 of the value: a slash outside quotes" },
		{ "m required a=1hush;", "character 14 of the value: a value that does not begin with a letter" },
		{ "m required a=hush!hush;", "character 18 of the value: this character is only allowed in quotes" },
		{ "m required user_a@b=\"hush\";", "character 18 of the value: this character is only allowed in quotes" },
		{ "m required a=\"hush\", b=c;", "character 20 of the value: unexpected comma" },
		{ "m required a=b; c=\"hush\";", "character 17 of the value: the property takes one login module" },
		{ "m a=\"hush\";", "character 3 of the value: expected required" },
		{ "KafkaServer { m required; };", "without a section around it" },
	};
	char why[300];

	for (size_t i = 0; i < rk_countof(bad); i++) {
		ck_assert(!rk_jaas_valid(rk_str_of(bad[i][0]), why, sizeof why));
		ck_assert_msg(strstr(why, bad[i][1]) != NULL && strstr(why, "hush") == NULL, "%s: %s", bad[i][0], why);
	}
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { each_user_has_a_password, passwords_are_written_as_in_java,
		a_stored_value_that_kafka_rejects_keeps_its_meaning, an_error_has_the_place_and_the_cause_but_no_password,
		a_broken_line_gives_nobody_away };

	return claims("jaas", all, rk_countof(all), NULL, NULL);
}
