/* f_mirror_store.c - any records in the place of a mirror's, as users can write them under a Kafka controller.
 *
 * Each line of the input is one byte and a text. The text becomes the end of a reserved user name, with the byte as its
 * quota, and the end of a reserved config key. Every walk must end and return only valid results. The text is also a
 * pattern for the line before it, and a pattern list must agree with the regular expression. */
#include "src/access/authn/regex.h"
#include "src/meta/mirror/patterns.h"
#include "src/meta/mirror/store.h"
#include "tests/fuzz/fuzz.h"

#define ID "ff00000000000000000000000000009f"
enum { LINES = 32, LINE_BYTES = 1000 };

static struct meta_image *image;
static char dir[] = "/tmp/f_mirror_store.XXXXXX";

static void
leave(void)
{
	char rm[64];

	meta_free(image);
	snprintf(rm, sizeof rm, "rm -rf %s", dir);
	if (system(rm) != 0)
		perror(dir);
}

static void
store(struct meta_plan *p, struct rk_str text, double value)
{
	struct kp_client_quota_record_entity user = { rk_lit("user"),
		rk_arena_print(p->arena, META_MIRROR_USER_PREFIX "%.*s", text.len, text.at) };

	meta_plan_add(p, KP_CLIENT_QUOTA_RECORD,
	    &(struct kp_client_quota_record){ { &user, 1 }, rk_lit("controller_mutation_rate"), value, false });
	meta_plan_add(p, KP_CONFIG_RECORD, &(struct kp_config_record){ META_OF_BROKER, rk_lit(""),
	    rk_arena_print(p->arena, "rookery.mirror.%.*s", text.len, text.at), rk_lit("source:9092") });
}

static void
match(struct rk_str pattern, struct rk_str name, struct rk_arena *a)
{
	struct meta_patterns list = { 0 };
	struct rk_str why;

	if (meta_patterns_add(&list, pattern, a, &why)) {
		struct access_regex *regex = access_regex_new(pattern, a, &why);
		bool matches = meta_patterns_match(&list, name);
		rk_assert(list.too_costly || matches == (access_regex_whole(regex, name) == ACCESS_MATCHES));
		access_regex_free(regex);
	}
	meta_patterns_free(&list);
}

static void
walk(struct meta_plan *p)
{
	struct meta_mirror_topic t = { .state = META_MIRROR_NONE };
	char name[CONF_MIRROR_NAME_MAX + 1] = "";
	struct conf_mirror conf;
	struct rk_str why;

	for (int count = 0; meta_mirror_topic_next(&p->view, &t); count++) {
		rk_assert(count == 0 && t.state > META_MIRROR_NONE && t.state <= META_MIRROR_STOPPED);
		rk_assert(t.boundary_epoch >= 0 && t.fail_back_epoch >= 0 && t.accept_loss_epoch >= 0);
		rk_assert(meta_mirror_check_name(rk_str_of(t.mirror), &why) == RK_OK);
		meta_mirror_plan_forget(p, t.id);
		rk_assert(!meta_mirror_topic(&p->view, t.id, &t));
	}
	meta_mirror_plan_cleanup(p);
	for (int count = 0; meta_mirror_next(&p->view, name); count++) {
		rk_assert(count < LINES && meta_mirror_exists(&p->view, rk_str_of(name)));
		rk_assert(meta_mirror_conf(&p->view, rk_str_of(name), p->arena, &conf, &why) || why.len > 0);
		meta_mirror_plan_delete(p, rk_str_of(name));
		rk_assert(!meta_mirror_exists(&p->view, rk_str_of(name)));
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *input, size_t n)
{
	struct rk_str previous = rk_lit("");
	struct meta_plan p;
	struct rk_arena a;
	bool fresh;

	if (image == NULL) {
		rk_assert(mkdtemp(dir) != NULL && meta_open(dir, &image, &fresh) == RK_OK);
		atexit(leave);
	}
	rk_arena_init(&a, 64 << 20);
	meta_plan_begin(&p, image, NULL, NULL, &a, 0);
	meta_plan_add(&p, KP_TOPIC_RECORD, &(struct kp_topic_record){ rk_lit("t"),
	    .topic_id = { { 0xff, [15] = 0x9f } } });
	for (size_t at = 0, lines = 0; at < n && lines < LINES; lines++) {
		double value = input[at] < 128 ? input[at] : (input[at] - 140) * 1e9 + 2.5;
		struct rk_str text = { (const char *)input + ++at, 0 };
		while (at < n && input[at++] != '\n' && text.len < LINE_BYTES)
			text.len++;
		store(&p, text, value);
		match(text, previous, &a);
		previous = text;
	}
	walk(&p);
	meta_plan_abort(&p);
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const lines[] = { ID ":state", ID ":source:AAAAAAAAAAAAAAAAAAAAAQ:dr", ID ":fail-back",
		ID ":accept-loss", "dr.bootstrap.servers", "dr-2.topic.prefix", "a.b", "a-b", "a\\.b", "a\xc3\xa9" "b" };
	size_t len = 0;

	for (int i = 0; i < 12 && size - len > 100; i++) {
		to[len++] = (uint8_t)fuzz_draw(&seed);
		len += (size_t)snprintf((char *)to + len, size - len, "%s\n", lines[fuzz_draw(&seed) % rk_countof(lines)]);
	}
	return len;
}
