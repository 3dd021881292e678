/* t_logger.c - the loggers' levels and names, and the JSON format. */
#include "base/always.h"
#include "base/formats/json.h"
#include "base/logging/json_line.h"
#include "base/logging/names.h"
#include "tests/claim.h"

static struct rk_arena arena;
static char output[RK_JSON_LINE_MAX];
static size_t output_len;
static int lines;

static void
capture(const struct rk_log_line *line)
{
	output_len = rk_log_json(output, line, "2026-01-02T03:04:05.006+01:00", 7);
	lines++;
}

static void
before(void)
{
	rk_arena_init(&arena, SIZE_MAX);
	rk_say_to(NULL, NULL, RK_INFO);
	rk_log_to(capture);
	lines = 0;
}

static void
after(void)
{
	rk_arena_free(&arena);
}

/* The last line, as the strict parser reads it. */
static const struct rk_json *
last_line(void)
{
	const char *why = "";

	ck_assert_uint_lt(output_len, sizeof output);
	ck_assert(memchr(output, '\n', output_len) == output + output_len - 1);
	const struct rk_json *line = rk_json_read((struct rk_str){ output, (int32_t)output_len }, &arena, &why);
	ck_assert_msg(line != NULL, "%s", why);
	return line;
}

START_TEST(a_logger_follows_root_until_it_has_its_own_level)
{
	rk_logger_set(RK_LOGGER_GROUPS, RK_ERROR);
	rk_logger_set(RK_LOGGER_ROOT, RK_DEBUG);
	ck_assert(rk_log_enabled(RK_LOGGER_QUORUM, RK_DEBUG) && !rk_log_enabled(RK_LOGGER_QUORUM, RK_TRACE));
	ck_assert(!rk_log_enabled(RK_LOGGER_GROUPS, RK_WARN));
	rk_logger_unset(RK_LOGGER_GROUPS);
	ck_assert_int_eq(rk_logger_level(RK_LOGGER_GROUPS), RK_DEBUG);
	ck_assert_int_eq(rk_logger_level(RK_LOGGER_REQUEST), RK_INFO);
}
END_TEST

START_TEST(a_disabled_line_is_not_evaluated_but_audit_lines_ignore_levels)
{
	int evaluated = 0;

	rk_logger_set(RK_LOGGER_ROOT, RK_FATAL);
	rk_log(RK_LOGGER_BROKER, RK_ERROR, RK_FIELDS(rk_field_int("n", evaluated++)), "text");
	ck_assert_int_eq(evaluated + lines, 0);
	rk_say_always("Audit: x");
	ck_assert(rk_str_is(rk_json_text(last_line(), "logger"), "audit"));
}
END_TEST

START_TEST(the_source_file_selects_the_logger)
{
	ck_assert_int_eq(rk_logger_of_file("../src/coord/group/group.c"), RK_LOGGER_GROUPS);
	ck_assert_int_eq(rk_logger_of_file("src/coord/txn/txn_move.c"), RK_LOGGER_TRANSACTIONS);
	ck_assert_int_eq(rk_logger_of_file("/storage/log/rookery/src/meta/apply.c"), RK_LOGGER_CONTROLLER);
	ck_assert_int_eq(rk_logger_of_file("src/host/run.c"), RK_LOGGER_ROOT);
	rk_logger_set(RK_LOGGER_STORAGE, RK_DEBUG);
	rk_say_from("src/core/core.c", NULL, 0, RK_DEBUG, "hidden");
	rk_say_from("src/core/upkeep/cleaner.c", NULL, 0, RK_DEBUG, "shown");
	ck_assert_int_eq(lines, 1);
	ck_assert(rk_str_is(rk_json_text(last_line(), "logger"), "storage"));
}
END_TEST

/* The logger's own name, or the error message. */
static const char *
resolve(const char *setting)
{
	static char why[RK_LOGGER_WHY];
	enum rk_logger logger;
	enum rk_level level;

	return rk_logger_setting(rk_str_of(setting), &logger, &level, why) ? rk_logger_name(logger) : why;
}

START_TEST(kafkas_names_are_aliases)
{
	ck_assert_str_eq(resolve("kafka.request.logger=DEBUG"), "request");
	ck_assert_str_eq(resolve(" state.change.logger = trace"), "state.change");
	ck_assert_str_eq(resolve("kafka.authorizer.logger=INFO"), "authorizer");
	ck_assert_str_eq(resolve("kafka.server.ControllerServer=INFO"), "controller");
	ck_assert_str_eq(resolve("kafka.controller=INFO"), "controller");
	ck_assert_str_eq(resolve("org.apache.kafka.metadata.authorizer.StandardAuthorizer=INFO"), "authorizer");
	ck_assert_str_eq(resolve("kafka.network.RequestChannel$=WARN"), "request");
	ck_assert_str_eq(resolve("kafka=WARN"), "root");
}
END_TEST

START_TEST(an_unknown_name_gets_a_suggestion)
{
	ck_assert_str_eq(resolve("grups=INFO"), "Logger grups does not exist! Did you mean groups?");
	ck_assert_str_eq(resolve("kafka.request.loger=INFO"),
	    "Logger kafka.request.loger does not exist! Did you mean kafka.request.logger?");
	ck_assert_ptr_nonnull(strstr(resolve("kafka.zk.ZooKeeperClient=INFO"), "The loggers are root, authentication"));
	ck_assert_ptr_nonnull(strstr(resolve("kafka.server.=INFO"), "does not exist!"));
	ck_assert_ptr_nonnull(strstr(resolve("=INFO"), "does not exist!"));
	ck_assert_ptr_nonnull(strstr(resolve("root=warning"), "TRACE, WARN. Did you mean WARN?"));
	ck_assert_ptr_nonnull(strstr(resolve("root="), "not a supported log level"));
	ck_assert_ptr_nonnull(strstr(resolve("DEBUG"), "logger=LEVEL"));
}
END_TEST

START_TEST(json_has_typed_fields)
{
	rk_log(RK_LOGGER_STATE_CHANGE, RK_WARN, RK_FIELDS(rk_field_text("topic", "a\"\n\xff"),
	    rk_field_text("reason", NULL), rk_field_int("partition", -1)), "Topic %s.", "\\\n");
	output[output_len] = '\0';
	ck_assert_str_eq(output, "{\"time\":\"2026-01-02T03:04:05.006+01:00\",\"level\":\"WARN\",\"node\":7,"
	    "\"logger\":\"state.change\",\"message\":\"Topic \\\\?.\","
	    "\"fields\":{\"topic\":\"a\\\"\\u000a\\ufffd\",\"partition\":-1}}\n");
}
END_TEST

START_TEST(json_is_valid_for_any_bytes_and_any_number_of_fields)
{
	static const char alphabet[] = "\"\\\n\x01\xe2\x80\xa8\xf0\x9f\x98\xed\xa0\xc3\xff" "a";
	char text[5000], names[40][8];
	struct rk_field fields[41] = { { .name = NULL } };

	for (uint32_t round = 0; round < 200; round++) {
		for (uint32_t i = 0; i < sizeof text; i++)
			text[i] = alphabet[round < sizeof alphabet ? round : rk_hash(&i, sizeof i, round) % sizeof alphabet];
		for (uint32_t i = 0; i < rk_countof(names); i++) {
			snprintf(names[i], sizeof names[i], "f%" PRIu32, i);
			fields[i] = (struct rk_field){ .name = names[i], .text = { text + i, (int32_t)(4000 - 19 * round) } };
		}
		rk_log(RK_LOGGER_ROOT, RK_INFO, fields, "%.*s", (int)sizeof text, text);
		ck_assert_uint_gt(rk_json_get(last_line(), "fields")->count, 5);
	}
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_logger_follows_root_until_it_has_its_own_level,
		a_disabled_line_is_not_evaluated_but_audit_lines_ignore_levels, the_source_file_selects_the_logger,
		kafkas_names_are_aliases, an_unknown_name_gets_a_suggestion, json_has_typed_fields,
		json_is_valid_for_any_bytes_and_any_number_of_fields };

	return claims("logger", all, rk_countof(all), before, after);
}
