/* t_examples.c - the examples of the manual fit the commands' option tables. */
#include <check.h>
#include "src/cmd/cmd.h"
#include "tests/claim.h"

static const struct cmd_spec *const specs[] = {
#define CMD(name, text) &cmd_##name##_spec,
#include "src/cmd/cmd.tbl"
#undef CMD
};
static const struct {
	const char *command, *arguments;
} examples[] = {
#define EXAMPLE(command, purpose, arguments) { command, arguments },
#include "src/cmd/examples.tbl"
#undef EXAMPLE
};

/* main.c defines these two for the commands. No command runs here, and the parser does not use them. */
int
cmd_fail(const struct cmd_args *a, const char *fmt, ...)
{
	ck_abort_msg("%s: %s", a->spec->name, fmt);
	return 1;
}

int
cmd_say(const char *fmt, ...)
{
	ck_abort_msg("%s", fmt);
	return 1;
}

/* No example has a space inside quotes, and quotes do not affect the parser. */
static bool
parses(const struct cmd_spec *s, const char *arguments)
{
	char *line = strdup(arguments), *argv[32] = { "rookery" }, *rest;
	struct cmd_args a = { .spec = s };
	int argc = 1;

	for (char *word = strtok_r(line, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest)) {
		ck_assert_int_lt(argc, (int)rk_countof(argv) - 1);
		argv[argc++] = word;
	}
	bool good = cmd_parse(&a, s, argc, argv) < 0;
	cmd_args_free(&a);
	free(line);
	return good;
}

START_TEST(every_command_has_examples_that_its_parser_accepts)
{
	size_t checked = 0;

	for (size_t i = 0; i < rk_countof(specs); i++) {
		size_t before = checked;
		for (size_t k = 0; k < rk_countof(examples); k++) {
			if (strcmp(examples[k].command, specs[i]->name) != 0)
				continue;
			ck_assert_msg(parses(specs[i], examples[k].arguments), "%s %s", specs[i]->name, examples[k].arguments);
			checked++;
		}
		ck_assert_msg(checked > before, "src/cmd/examples.tbl has no example of %s", specs[i]->name);
	}
	ck_assert_msg(checked == rk_countof(examples), "an example names an unknown command");
}
END_TEST

START_TEST(an_example_with_an_unknown_option_would_fail)
{
	ck_assert(!parses(&cmd_topics_spec, "--bootstrap-server localhost:9092 --no-such-option"));
}
END_TEST

int
main(void)
{
	const TTest *all[] = { every_command_has_examples_that_its_parser_accepts,
		an_example_with_an_unknown_option_would_fail };

	return claims("cmd_examples", all, rk_countof(all), NULL, NULL);
}
