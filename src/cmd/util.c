/* util.c - lists, numbers and names of errors as Java's. */
#include "base/formats/real.h"
#include "src/cmd/cmd.h"
#include "src/host/clock.h"
#include <ctype.h>

static inline uint32_t
random32(uint64_t *state)
{
	uint64_t z = *state += 0x9e3779b97f4a7c15u;

	z = (z ^ z >> 33) * 0x62a9d9ed799705f5u;
	return (uint32_t)((z ^ z >> 28) * 0xcb24d0a5c88c35b3u >> 32);
}

/* Inlined, so that a bound that is known divides by a multiplication. */
static inline uint32_t
draw(uint64_t *state, uint32_t bound)
{
	uint32_t r = random32(state), most = bound - 1, rest = (r >> 1) % bound;

	if ((bound & most) == 0)
		return r & most;
	/* Numbers past the last whole multiple of bound would favour small results. */
	while ((r >> 1) + most - rest > INT32_MAX) {
		r = random32(state);
		rest = (r >> 1) % bound;
	}
	return rest;
}

uint32_t
cmd_random(uint64_t *state, uint32_t bound)
{
	return draw(state, bound);
}

void
cmd_random_letters(uint64_t *state, char *to, uint32_t len)
{
	for (uint32_t i = 0; i < len; i++)
		to[i] = (char)('A' + draw(state, 26));
}

int64_t
cmd_now_ms(void)
{
	return host_clock_ms();
}

bool
cmd_topic_internal(struct rk_str s)
{
	return rk_str_is(s, "__consumer_offsets") || rk_str_is(s, "__transaction_state")
	       || rk_str_is(s, "__share_group_state");
}

uint32_t
cmd_split(struct rk_arena *a, const char *text, char at, char ***pieces)
{
	uint32_t count = 1, n = 0;

	for (const char *p = text; *p != 0; p++)
		count += *p == at;
	*pieces = rk_arena_get(a, count, sizeof **pieces);
	while (n < count) {
		const char *end = strchrnul(text, at), *last = end;
		while (text < last && isspace((unsigned char)*text))
			text++;
		while (last > text && isspace((unsigned char)last[-1]))
			last--;
		(*pieces)[n++] = (char *)(uintptr_t)rk_arena_str(
		    a, (struct rk_str){text, (int32_t)(last - text)})
				     .at;
		text = end + 1;
	}
	return count;
}

const char *
cmd_java_error(enum rk_err e, char *to, size_t size)
{
	static const struct {
		enum rk_err err;
		const char *name;
	} odd[] = {
	    {RK_REQUEST_TIMED_OUT, "Timeout"},
	    {RK_CORRUPT_MESSAGE, "CorruptRecord"},
	    {RK_MESSAGE_TOO_LARGE, "RecordTooLarge"},
	    {RK_RECORD_LIST_TOO_LARGE, "RecordBatchTooLarge"},
	    {RK_INVALID_CONFIG, "InvalidConfiguration"},
	    {RK_TOPIC_ALREADY_EXISTS, "TopicExists"},
	    {RK_INVALID_TOPIC_EXCEPTION, "InvalidTopic"},
	    {RK_KAFKA_STORAGE_ERROR, "KafkaStorage"},
	    {RK_NETWORK_EXCEPTION, "Network"},
	    {RK_UNKNOWN_SERVER_ERROR, "UnknownServer"},
	    {RK_NON_EMPTY_GROUP, "GroupNotEmpty"},
	    {RK_DELEGATION_TOKEN_AUTH_DISABLED, "DelegationTokenDisabled"},
	    {RK_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, "UnsupportedByAuthentication"},
	    {RK_DELEGATION_TOKEN_AUTHORIZATION_FAILED, "DelegationTokenAuthorization"},
	};
	const char *name = rk_err_name(e);
	size_t n = (size_t)snprintf(to, size, "org.apache.kafka.common.errors.");
	bool up = true;

	for (uint32_t i = 0; i < rk_countof(odd); i++)
		if (odd[i].err == e) {
			snprintf(to + n, size - n, "%sException", odd[i].name);
			return to;
		}
	for (; *name != 0 && n + 10 < size; name++) {
		if (*name != '_')
			to[n++] = up ? *name : (char)tolower((unsigned char)*name);
		up = *name == '_';
	}
	snprintf(to + n, size - n, "Exception");
	return to;
}

const char *
cmd_double(double d, char to[40])
{
	return rk_real_text(d, false, to);
}
