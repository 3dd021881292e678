/* f_jaas.c - any bytes as a JAAS file and as sasl.jaas.config. A rejection has a cause, and a file that is accepted
 * says the same through its index as through its tree. */
#include "base/formats/jaas.h"
#include "src/access/authn/jaas.h"
#include "src/config/jaas.h"
#include "tests/fuzz/fuzz.h"

static const char *
variable(void *text, const char *name)
{
	(void)text;
	return strcmp(name, "KAFKA_OPTS") == 0 ? "-Dp=value -De= -Djava.security.auth.login.config=jaas" : NULL;
}

static struct rk_str
file(void *text, const char *path, struct rk_arena *a, struct rk_str *why)
{
	(void)path;
	(void)a;
	(void)why;
	return *(struct rk_str *)text;
}

static void
as_file(struct rk_str text, struct rk_arena *a)
{
	const struct conf_world world = { .arg = &text, .folder = "/", .variable = variable, .file = file };
	struct conf_jaas_file f;
	struct rk_str value = RK_STR_NULL;
	char why[300];

	if (!conf_jaas_read(&world, a, &f)) {
		rk_assert(f.error.len > 0);
		return;
	}
	struct rk_str entry = conf_jaas_entry(conf_jaas_index(&f, a).at, "KafkaServer", "PLAIN");
	rk_assert(!a->over && (entry.len < 0 || rk_jaas_valid(entry, why, sizeof why)));
	const struct conf_jaas_section *s = f.sections;
	while (s != NULL && !rk_str_is(s->name, "KafkaServer"))
		s = s->next;
	(void)!access_jaas_get(entry, "user_", rk_lit("a"), a, &value);
	rk_assert(rk_str_eq(value, s == NULL ? RK_STR_NULL : conf_jaas_option(s, CONF_JAAS_PLAIN, "user_a")));
}

static void
as_property(struct rk_str text, struct rk_arena *a)
{
	struct rk_str value;
	char why[300] = "";

	rk_assert(rk_jaas_valid(text, why, sizeof why) == (why[0] == '\0'));
	if (access_jaas_get(text, "user_", rk_lit("a"), a, &value))
		rk_assert(value.len >= 0 && value.len <= text.len && value.at[value.len] == '\0');
	(void)access_jaas_all(text, "user_", a);
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct rk_str text = { n == 0 ? "" : (const char *)p, (int32_t)n };
	struct rk_arena a;

	if (n > 1 << 16)
		return 0;
	rk_arena_init(&a, CONF_JAAS_MEMORY);
	as_file(text, &a);
	as_property(text, &a);
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const option[] = { " user_a=\"x\\344\\\"\"", " user_a=w-1", " username=\"${p}\"", " // c\n",
		" \"user_\\141\"=\"${{a}}${/}${e}\"", " /* c */ ", " password = \"\"" };
	uint64_t s = seed;
	bool whole = fuzz_draw(&s) % 4 != 0;
	char text[2000], *end = stpcpy(text, whole ? "KafkaServer {\n" : "");

	for (uint64_t modules = whole ? 1 + fuzz_draw(&s) % 3 : 1; modules > 0; modules--) {
		end = stpcpy(stpcpy(end, conf_jaas_class_name(fuzz_draw(&s) % 2)), " required");
		for (uint64_t n = fuzz_draw(&s) % 6; n > 0; n--)
			end = stpcpy(end, option[fuzz_draw(&s) % rk_countof(option)]);
		end = stpcpy(end, ";\n");
	}
	size_t len = rk_min((size_t)(stpcpy(end, whole ? "};\nOther { m optional; };" : "") - text), size);
	memcpy(to, text, len);
	return len;
}
