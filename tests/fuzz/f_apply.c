/* f_apply.c - any text as an input of rookery apply: no crash, and whatever is accepted can be sent and has a line. */
#include "src/cmd/apply/input.h"
#include "tests/fuzz/fuzz.h"

/* The reader collects its messages, and prints none. */
int
cmd_fail(const struct cmd_args *a, const char *fmt, ...)
{
	(void)a, (void)fmt;
	abort();
}

static void
check_text(const char *text, struct cmd_line at)
{
	rk_assert(strlen(text) <= CMD_APPLY_TEXT_MAX);
	rk_assert(strchr(text, '\n') == NULL);
	rk_assert(at.file != NULL && at.line > 0);
}

static void
check_settings(struct cmd_apply_settings s)
{
	for (uint32_t i = 0; i < s.count; i++) {
		check_text(s.at[i].key, s.at[i].at);
		check_text(s.at[i].value, s.at[i].at);
		rk_assert(cmd_apply_setting(&s, rk_str_of(s.at[i].key)) == &s.at[i]);
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct cmd_apply_input in;

	cmd_apply_input_init(&in);
	cmd_apply_read(&in, "file", (const char *)p, n);
	for (uint32_t i = 0; i < in.topics; i++) {
		const struct cmd_apply_topic *t = &in.topic[i];
		check_text(t->name, t->at);
		check_settings(t->configs);
		rk_assert(t->partitions == -1 || t->partitions > 0);
		rk_assert(t->replicas == -1 || (t->replicas > 0 && t->replicas <= INT16_MAX));
		rk_assert(rk_set_times(&in.topic_names, rk_str_of(t->name), 0) == 1);
	}
	for (uint32_t i = 0; i < in.users; i++) {
		const struct cmd_apply_user *u = &in.user[i];
		check_text(u->name, u->at);
		check_settings(u->quotas);
		rk_assert(u->secret == NULL || strchr(u->secret, '/') == NULL);
		rk_assert(u->secret_key == NULL || strchr(u->secret_key, '/') == NULL);
	}
	for (uint32_t i = 0; i < in.acls; i++) {
		const struct access_acl *a = &in.acl[i].acl;
		rk_assert(a->kind >= ACCESS_TOPIC && a->kind < ACCESS_KINDS);
		rk_assert(a->op >= ACCESS_ALL && a->op < ACCESS_OPS);
		rk_assert(a->name.len > 0 && a->principal.len > 0 && a->host.len > 0);
		rk_assert(rk_set_find(&in.acl_keys, cmd_apply_acl_key(&in.arena, a), 0)->index == i);
	}
	cmd_apply_input_free(&in);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const documents[] = {
	    "x-base: &base {partitions: 3, config: &c {retention.ms: 6.048e+08, cleanup.policy: [compact, delete]}}\n"
	    "topics:\n- {<<: *base, name: a.b}\n- name: a_c\n  replicas: 1_0\n  config:\n    <<: [*c, *c]\n"
	    "    segment.bytes: 1Gi\n",
	    "users:\n- name: alice\n  password: {env: P}\n  mechanisms: [SCRAM-SHA-256]\n  quotas: {producer_byte_rate: 1M}\n"
	    "  acls:\n  - {resource: {type: group, name: g, patternType: prefix}, operations: [Read, Describe]}\n",
	    "{\"acls\": [{\"principal\": \"User:*\", \"type\": \"deny\", \"host\": \"10.0.0.0/8\", \"operation\": \"All\",\n"
	    "\t\"resource\": {\"type\": \"cluster\"}}]}\n",
	    "apiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic\nmetadata:\n  name: t\n  labels: {strimzi.io/cluster: c}\n"
	    "spec: {topicName: T, partitions: !!int 1, config: {retention.ms: ~}}\n",
	    "kind: List\nitems:\n- {kind: Secret, metadata: {name: s}, data: {k: cHc=}}\n"
	    "- apiVersion: kafka.strimzi.io/v1beta2\n"
	    "  kind: KafkaUser\n  metadata: {name: u}\n  spec:\n    quotas: {requestPercentage: 55}\n    authentication:\n"
	    "      type: scram-sha-512\n      password: {valueFrom: {secretKeyRef: {name: s, key: k}}}\n"
	    "    authorization: {type: simple, acls: [{resource: {type: topic, name: \"*\"}, operation: Write}]}\n",
	    "- &a [x, x]\n- &b [*a, *a]\n- [*b, *b, {? [k] : v}]\n",
	};
	size_t n = 0;

	for (uint64_t i = 1 + fuzz_draw(&seed) % 3; i > 0; i--) {
		const char *d = documents[fuzz_draw(&seed) % rk_countof(documents)];
		if (n + strlen(d) + 5 < size)
			n += (size_t)sprintf((char *)to + n, "---\n%s", d);
	}
	return n;
}
