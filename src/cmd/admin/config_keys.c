/* config_keys.c - see config_keys.h. */
#include "src/cmd/admin/config_keys.h"
#include "src/cmd/size.h"
#include "src/cmd/suggest.h"

static bool
counts_bytes(struct rk_str key)
{
	static const char *const marks[] = {"bytes", "buffer.size", "throttled.rate"};

	if (rk_str_is(key, "producer_byte_rate") || rk_str_is(key, "consumer_byte_rate"))
		return true;
	for (enum conf_scope scope = CONF_BROKERS; scope <= CONF_GROUPS; scope++) {
		const struct conf_row *row = conf_row_find(scope, key);
		if (row == NULL || (row->type != CONF_INT && row->type != CONF_LONG && row->type != CONF_DOUBLE))
			continue;
		for (uint32_t i = 0; i < rk_countof(marks); i++)
			if (strstr(row->name, marks[i]) != NULL)
				return true;
	}
	return false;
}

const char *
cmd_config_value(struct rk_arena *a, struct rk_str key, const char *value)
{
	int64_t n;

	if (value == NULL || rk_str_int(rk_str_of(value), &n) || !counts_bytes(key) || cmd_size_parse(value, &n) != NULL)
		return value;
	return rk_arena_print(a, "%" PRId64, n).at;
}

static void
say(const struct cmd_args *a, struct rk_str key, const char *similar)
{
	if (similar != NULL && !rk_str_is(key, similar))
		cmd_fail(a, "unknown config %.*s; did you mean %s?", key.len, key.at, similar);
}

static const char *
similar_quota(struct rk_str key)
{
	static const char *const names[] = {"producer_byte_rate", "consumer_byte_rate", "request_percentage",
	    "controller_mutation_rate", "connection_creation_rate", "SCRAM-SHA-256", "SCRAM-SHA-512"};
	struct cmd_suggestion s = {.word = key};

	for (uint32_t i = 0; i < rk_countof(names); i++)
		cmd_suggest(&s, names[i]);
	return s.best;
}

void
cmd_config_suggest(const struct cmd_args *a, enum conf_scope scope, struct rk_str key)
{
	if (conf_row_find(scope, key) != NULL)
		return;
	const char *similar = conf_nearest(scope, key);
	say(a, key, similar == NULL && scope == CONF_TOPICS ? similar_quota(key) : similar);
}

void
cmd_config_suggest_quota(const struct cmd_args *a, struct rk_str key)
{
	say(a, key, similar_quota(key));
}
