/* f_vars.c - any bytes as an environment: each key is set once, and a node that is let start has a directory. */
#include "src/cmd/server/server_vars.h"
#include "tests/fuzz/fuzz.h"

int
cmd_fail(const struct cmd_args *a, const char *fmt, ...)
{
	(void)a;
	(void)fmt;
	return 1;
}

static bool
exists(void *arg, const char *path)
{
	(void)arg;
	return strlen(path) % 2 == 0;
}

static struct rk_str
content(void *arg, const char *path, struct rk_arena *a, struct rk_str *why)
{
	(void)a;
	*why = exists(arg, path) ? RK_STR_NULL : rk_lit("no");
	return why->len < 0 ? rk_str_of(path) : RK_STR_NULL;
}

static void
deaf(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	(void)line;
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	static const struct conf_world world = {.file = content, .exists = exists};
	struct rk_arena a;
	size_t count = 0;
	bool dir = false;

	if (n == 0 || n > 1 << 14)
		return 0;
	rk_say_to(deaf, NULL, RK_FATAL);
	rk_arena_init(&a, 64 << 20);
	char *text = (char *)rk_arena_str(&a, (struct rk_str){(const char *)p, (int32_t)n}).at;
	char **all = rk_arena_get(&a, n + 1, sizeof *all);
	for (size_t at = 0; at < n; at += strlen(text + at) + 1)
		all[count++] = text + at;
	struct cmd_vars v = {.arena = &a, .world = &world, .all = all};
	bool good = cmd_vars_read(&v, NULL);
	for (uint32_t i = 0; i < v.count; i++) {
		rk_assert(v.at[i].value != NULL && v.at[i].key[0] != 0 && strchr(v.at[i].key, '=') == NULL);
		for (uint32_t k = 0; k < i; k++)
			rk_assert(strcmp(v.at[i].key, v.at[k].key) != 0);
		dir |= strncmp(v.at[i].key, "log.dir", 7) == 0;
	}
	rk_assert(dir || !good);
	(void)cmd_vars_blame(&v, (struct rk_str){text, (int32_t)n}, true);
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const piece[] = {"KAFKA_ADVERTISED_LISTENERS=A://a:1,B://[::1]:2", "KAFKA_NODE_ID=1",
	    "KAFKA_PROCESS_ROLES=broker", "KAFKA_LISTENER_NAME_A__B_X___Y_SASL_JAAS_CONFIG=a \\\n b\\u0041\nc",
	    "KAFKA_SSL_KEY_CREDENTIALS=a", "KAFKA_SSL_KEYSTORE_FILENAME=ab", "CLUSTER_ID=a", "KAFKA_PORT=1",
	    "KAFKA_LOG_DIRS=/a", "KAFKA_CFG_NODE_ID=2", "KAFKA_CFG_PROCESS_ROLES=controller", "KAFKA_TLS_TYPE=pem",
	    "KAFKA_CFG_LISTENERS=SASL_SSL://:9093,CONTROLLER://:2", "KAFKA_CLIENT_USERS=a;b", "KAFKA_CLIENT_PASSWORDS=c,d",
	    "KAFKA_CONTROLLER_PASSWORD_FILE=ab", "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_SSL",
	    "KAFKA_TLS_A_CLIENT_AUTH=none"};
	size_t n = 0;

	while (n + 80 < size && fuzz_draw(&seed) % 6 != 0)
		n = (size_t)(stpcpy((char *)to + n, piece[fuzz_draw(&seed) % rk_countof(piece)]) + 1 - (char *)to);
	return n;
}
