/* encoding.c - finds non-ASCII values that change their meaning in a migration from Apache Kafka.
 *
 * Java reads a properties file as ISO 8859-1. A password saved as UTF-8 works all the same while the broker and its
 * Java clients misread it alike, and stops working once the broker reads it correctly. */
#include "base/formats/text.h"
#include "src/cmd/cmd.h"
#include "src/cmd/server/encoding.h"
#include "src/config/jaas.h"
#include "src/host/host.h"

enum { MARK = 0xff }; /* a byte that no \u escape produces */

/* Replaces the first byte of each UTF-8 sequence with MARK, and every other non-ASCII byte with a question mark. */
static void
mark_utf8(char *bytes, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if ((uint8_t)bytes[i] >= 0x80)
			bytes[i] = (uint8_t)bytes[i] >= 0xc2 && i + 1 < len && (bytes[i + 1] & 0xc0) == 0x80 ? (char)MARK : '?';
}

static void
check_pair(void *path, struct rk_str key, struct rk_str value, uint32_t line)
{
	static const char tokens[] = "delegation.token.secret.key";

	if (memchr(value.at, MARK, (size_t)value.len) == NULL || memchr(key.at, MARK, (size_t)key.len) != NULL)
		return;
	const char *effect = memmem(key.at, (size_t)key.len, "sasl.jaas.config", 16) != NULL
	    ? "Java clients and Kafka nodes that read the same password or name from a UTF-8 properties file will fail to "
	      "authenticate"
	    : rk_str_is(key, tokens) ? "Delegation tokens that Kafka issued will not be accepted"
	    : "The value differs from the one that Kafka used";
	rk_say(RK_WARN, "%s:%" PRIu32 ": %.*s has non-ASCII characters in UTF-8. rookery reads them as UTF-8, Java as "
	    "ISO 8859-1. %s. Write the characters as \\uXXXX escapes in every properties file, or use ASCII.",
	    (const char *)path, line, key.len, key.at, effect);
}

/* A file with zero bytes is UTF-16, which Java cannot read at all. */
static void
check_properties(const char *path, struct rk_arena *a)
{
	size_t len, bom;
	char *bytes = host_read_all(path, &len);
	uint32_t bad_line;

	if (bytes != NULL && memchr(bytes, 0, len) == NULL) {
		bom = len >= 3 && memcmp(bytes, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
		mark_utf8(bytes, len);
		(void)conf_properties((struct rk_str){ bytes + bom, (int32_t)(len - bom) }, a, check_pair,
		    (void *)(uintptr_t)path, &bad_line);
	}
	rk_mem_put(bytes);
}

static void
check_jaas_file(const struct conf *c, struct rk_arena *a)
{
	struct conf_jaas_file f;
	char why[PATH_MAX + 200];
	size_t len;

	if (c->jaas_file == NULL || !conf_jaas_read(c->world, a, &f) || f.path == NULL)
		return;
	char *text = cmd_file_read(f.path, RK_TEXT_STRICT, &len, why, sizeof why);
	if (text == NULL && errno == EILSEQ)
		rk_say(RK_WARN, "KAFKA_OPTS: JAAS file %s. rookery reads such bytes as ISO 8859-1, Java as U+FFFD, so a password "
		    "with them differs from Kafka's.", why);
	rk_mem_put(text);
}

void
cmd_encoding_warn(const char *path, const struct conf *c)
{
	struct rk_arena a;

	rk_arena_init(&a, CONF_JAAS_MEMORY);
	if (path != NULL)
		check_properties(path, &a);
	check_jaas_file(c, &a);
	rk_arena_free(&a);
}
