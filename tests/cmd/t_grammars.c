/* t_grammars.c - JAAS files and properties, --add-scram and principal mapping rules mean what they mean to Kafka.
 *
 * The cases and Kafka's answers are in grammars.tsv, or in the file that GRAMMAR_CASES names. */
#include "base/formats/base64.h"
#include "base/formats/jaas.h"
#include "src/access/authn/jaas.h"
#include "src/access/authn/subject.h"
#include "src/cmd/conf.h"
#include "src/cmd/server/format.h"
#include "src/config/jaas.h"
#include "src/node/auth/auth.h"
#include "tests/claim.h"

static struct rk_arena arena;
static char folder[] = "/tmp/rookery-grammars-XXXXXX";
static struct rk_str refusal; /* why the last file or rules were rejected */

static char *
replaced(const char *text, const char *from, const char *to)
{
	const char *at = strstr(text, from);

	return (char *)(uintptr_t)(at == NULL ? rk_arena_str(&arena, rk_str_of(text))
		: rk_arena_print(&arena, "%.*s%s%s", (int)(at - text), text, to, replaced(at + strlen(from), from, to))).at;
}

static char *
decoded(const char *field)
{
	char *all = rk_arena_get(&arena, strlen(field) + 1, 1), *to = all;
	unsigned code;

	for (; *field != '\0'; field++)
		if (*field == '%' && sscanf(field + 1, "%2X", &code) == 1) {
			*to++ = (char)code;
			field += 2;
		} else {
			*to++ = *field;
		}
	return all;
}

static const char *
encoded(struct rk_str s)
{
	char *all = rk_arena_get(&arena, (size_t)s.len * 3 + 1, 1), *to = all;

	for (int32_t i = 0; i < s.len; i++)
		to += sprintf(to, (uint8_t)s.at[i] < ' ' || s.at[i] == '%' ? "%%%02X" : "%c", (uint8_t)s.at[i]);
	return all;
}

static const char *
options(struct rk_str module)
{
	static const char *const names[] = { "user_a", "user_b", "user_\xc3\xa4@x", "username", "password" };
	const char *all = "ok";
	struct rk_str value;

	for (size_t i = 0; i < rk_countof(names); i++)
		if (access_jaas_get(module, "", rk_str_of(names[i]), &arena, &value))
			all = rk_arena_print(&arena, "%s %s=<%s>", all, names[i], encoded(value)).at;
	return all;
}

static const char *
with_classes(const char *text)
{
	return replaced(replaced(text, "@P", conf_jaas_class_name(CONF_JAAS_PLAIN)), "@S",
	    conf_jaas_class_name(CONF_JAAS_SCRAM));
}

static const char *
property(const char *text, const char *unused)
{
	struct rk_str module = rk_str_of(with_classes(text));
	char why[300];

	(void)unused;
	return rk_jaas_valid(module, why, sizeof why) ? options(module) : "rejected";
}

static const char *
path(void)
{
	return rk_arena_print(&arena, "%s/jaas+1.conf", folder).at;
}

static void
put_file(const char *text, const char *location)
{
	FILE *f = fopen(path(), "w");

	ck_assert(f != NULL && fputs(with_classes(text), f) >= 0 && fclose(f) == 0);
	setenv("KAFKA_OPTS", rk_arena_print(&arena, "-Dalice.pw=s3cret -Dempty= -Dfolder=%s "
		"-Djava.security.auth.login.config=%s", folder,
		strcmp(location, "-") == 0 ? path() : replaced(location, "DIR", folder)).at, 1);
}

static const char *
file(const char *text, const char *location)
{
	static const char properties[] = "process.roles=broker\nnode.id=1\nlisteners=SASL://localhost:1\n"
	    "inter.broker.listener.name=SASL\nlistener.security.protocol.map=SASL:SASL_PLAINTEXT,C:PLAINTEXT\n"
	    "controller.listener.names=C\ncontroller.quorum.bootstrap.servers=localhost:2\nsasl.enabled.mechanisms=PLAIN\n"
	    "sasl.mechanism.inter.broker.protocol=PLAIN\n";
	struct conf_notes notes = { .arena = &arena };

	put_file(text, location);
	struct conf *c = conf_read(cmd_world(), "server.properties", rk_str_of(properties), NULL, 0, &notes);
	ck_assert_msg(notes.errors == 0, "%s", notes.at[0].text.at);
	conf_jaas_check(c, &notes);
	refusal = notes.errors > 0 ? notes.at[notes.count - 1].text : RK_STR_NULL;
	const char *answer = notes.errors > 0 ? "rejected" : options(node_jaas(c, "SASL", ACCESS_PLAIN));
	conf_free(c);
	return answer;
}

static const char *
client(const char *text, const char *location)
{
	struct conf_jaas_file f;

	put_file(text, location);
	if (!conf_jaas_read(cmd_world(), &arena, &f))
		return "rejected";
	return options(conf_jaas_entry(conf_jaas_index(&f, &arena).at, "KafkaClient", "PLAIN"));
}

static const char *
scram(const char *text, const char *unused)
{
	static struct cmd_format f;
	const struct kp_user_scram_credential_record *r = &f.scram[0];
	const char *answer = "rejected";

	(void)unused;
	f.scrams = 0;
	rk_arena_init(&f.arena, 1 << 20);
	if (cmd_format_scram(&f, text) == 0)
		answer = rk_arena_print(&arena, "ok <%s> %d %d%s%.*s", encoded(r->name), r->mechanism, r->iterations,
		    r->salt.len > 8 ? "" : " ", r->salt.len > 8 ? 0 : 12, rk_base64(r->stored_key, &arena).at).at;
	rk_arena_free(&f.arena);
	return answer;
}

static const char *
rules(const char *text, const char *subject)
{
	struct access_subjects *s = access_subjects_new(rk_str_of(text), &arena, &refusal);

	if (s == NULL)
		return "rejected";
	struct rk_str name = access_subject_user(s, rk_str_of(subject), &arena);
	access_subjects_free(s);
	return name.len < 0 ? "no principal" : rk_arena_print(&arena, "ok <%s>", encoded(name)).at;
}

/* A random case may hit on what is documented as unsupported. */
static bool
is_unsupported(const char *input)
{
	return refusal.len > 0 && (strstr(refusal.at, "&& needs a class") != NULL
		|| strstr(refusal.at, "non-existent subpattern") != NULL
		|| (strstr(refusal.at, "is not built in") != NULL && strstr(input, "optional") != NULL));
}

static bool
agrees(const char *input, const char *ours, const char *kafkas, const char *note)
{
	bool rejected = strcmp(ours, "rejected") == 0;

	if (strcmp(note, "unsupported") == 0)
		return rejected;
	size_t len = strlen(kafkas);
	if (len > 4 && strcmp(kafkas + len - 4, " ...") == 0) /* Kafka's choice of credentials is arbitrary */
		return strncmp(ours, kafkas, len - 3) == 0 && strncmp(ours + len - 3, "user_", 5) != 0;
	return strcmp(ours, kafkas) == 0 || (strcmp(note, "random") == 0 && rejected && is_unsupported(input));
}

static void
compare(const char *kind, const char *(*answer)(const char *input, const char *argument))
{
	const char *source = getenv("srcdir"), *given = getenv("GRAMMAR_CASES");
	char line[4000], name[PATH_MAX];
	int cases = 0, wrong = 0;

	snprintf(name, sizeof name, "%s/tests/cmd/grammars.tsv", source == NULL ? ".." : source);
	FILE *f = fopen(given != NULL ? given : name, "r");
	ck_assert(f != NULL && mkdtemp(folder) != NULL);
	rk_arena_init(&arena, 64 << 20);
	while (fgets(line, sizeof line, f) != NULL) {
		char *rest = line, *field[5];
		for (size_t i = 0; i < rk_countof(field); i++)
			field[i] = strsep(&rest, "\t\n");
		if (strcmp(field[0], kind) != 0)
			continue;
		ck_assert_ptr_nonnull(field[4]);
		refusal = RK_STR_NULL;
		const char *ours = answer(decoded(field[1]), decoded(field[2]));
		if (!agrees(field[1], ours, field[3], field[4]) && wrong++ < 20)
			printf("%s %s (%s)\n\tKafka:   %s\n\trookery: %s\n", kind, field[1], field[2], field[3], ours);
		cases++;
		rk_arena_reset(&arena);
	}
	fclose(f);
	fflush(stdout);
	unlink(path());
	rmdir(folder);
	rk_arena_free(&arena);
	ck_assert_msg(cases > 0 && wrong == 0, "%d of %d cases differ from Kafka", wrong, cases);
}

START_TEST(jaas_properties_mean_what_they_mean_to_kafka)
{
	compare("property", property);
}
END_TEST

START_TEST(jaas_files_of_a_broker_mean_what_they_mean_to_kafka)
{
	compare("file", file);
}
END_TEST

START_TEST(jaas_files_of_a_client_mean_what_they_mean_to_kafka)
{
	compare("client", client);
}
END_TEST

START_TEST(add_scram_arguments_mean_what_they_mean_to_kafka)
{
	ck_assert_ptr_nonnull(freopen("/dev/null", "w", stderr));
	compare("scram", scram);
}
END_TEST

START_TEST(mapping_rules_mean_what_they_mean_to_kafka)
{
	compare("rules", rules);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { jaas_properties_mean_what_they_mean_to_kafka,
		jaas_files_of_a_broker_mean_what_they_mean_to_kafka, jaas_files_of_a_client_mean_what_they_mean_to_kafka,
		add_scram_arguments_mean_what_they_mean_to_kafka, mapping_rules_mean_what_they_mean_to_kafka };

	return claims("grammars", all, rk_countof(all), NULL, NULL);
}
