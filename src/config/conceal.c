/* conceal.c - keeps the resolved values of dynamic placeholders out of error messages and the log.
 *
 * A message may quote a value in part: one word of a list, the host of a URL, or its first bytes. The search is
 * therefore for each word of the value. A false match costs a less helpful message and reveals nothing. */
#include "src/config/guard.h"
#include "src/config/inside.h"
#include "src/config/mirror.h"

enum { WORD_PREFIX = 8, MESSAGE_MAX = 2048 };

static bool
in_word(char c)
{
	return (unsigned char)c >= 0x80 || (c >= '0' && c <= '9') || ((c | 32) >= 'a' && (c | 32) <= 'z');
}

/* A long word counts by its beginning, because the message may have cut it. */
static bool
has_word(const char *message, const char *word, size_t len)
{
	size_t n = rk_min(len, (size_t)WORD_PREFIX);

	for (const char *p = message; *p != '\0'; p++)
		if ((p == message || !in_word(p[-1])) && strncasecmp(p, word, n) == 0 && (n == WORD_PREFIX || !in_word(p[n])))
			return true;
	return false;
}

static bool
quotes(const char *message, const char *value)
{
	while (*value != '\0') {
		size_t len = 0;
		while (in_word(value[len]))
			len++;
		if (len > 0 && has_word(message, value, len))
			return true;
		value += rk_max(len, (size_t)1);
	}
	return false;
}

/* False: the message does not contain the value. */
static bool
replace(char *message, size_t size, const char *value, const char *written)
{
	char out[MESSAGE_MAX];
	const char *rest = message, *at;
	size_t n = 0;

	for (; n < sizeof out && (at = strstr(rest, value)) != NULL; rest = at + strlen(value))
		n += (size_t)snprintf(out + n, sizeof out - n, "%.*s%s", (int)(at - rest), rest, written);
	if (rest == message)
		return false;
	if (n < sizeof out)
		snprintf(out + n, sizeof out - n, "%s", rest);
	rk_str_copy(message, size, rk_str_of(out));
	return true;
}

/* True: the whole message was withheld. */
static bool
conceal_value(const char *name, const char *written, const char *value, char *message, size_t size)
{
	if (value == NULL || value[0] == '\0')
		return false;
	rk_assert(written != NULL);
	bool file = strstr(name, ".location") != NULL;
	if ((file && replace(message, size, value, written)) || !quotes(message, value))
		return false;
	snprintf(message, size, "the reason is not shown because it may quote the value of %s=%s; check that value", name,
	    written);
	return true;
}

static bool
conceal_key(const char *name, const struct conf_row *row, const struct conf_slot *s, char *message, size_t size)
{
	const char *written[] = { [CONF_ALL_BROKERS] = s->broker_default, [CONF_THIS_BROKER] = s->broker };

	if (row != NULL && row->type == CONF_PASSWORD)
		return false;
	for (size_t i = 0; i < rk_countof(written); i++)
		if (conceal_value(name, written[i], s->found[i], message, size))
			return true;
	return false;
}

void
conf_conceal(const struct conf *c, char *message, size_t size)
{
	uint32_t count;
	const struct conf_row *row = conf_rows(CONF_BROKERS, &count);

	rk_assert(size > 0);
	for (uint32_t i = 0; i < count; i++)
		if (conceal_key(row[i].name, &row[i], &c->slot[i], message, size))
			return;
	for (const struct conf_extra *e = c->extra; e != NULL; e = e->next)
		if (conceal_key(e->name, conf_listener_row(rk_str_of(e->name)), &e->slot, message, size))
			return;
}

void
conf_mirror_conceal(const struct conf_mirror *m, const struct conf_mirror *resolved, char *message, size_t size)
{
	rk_assert(m->pair_count == resolved->pair_count);
	for (uint32_t i = 0; i < m->pair_count; i++) {
		const struct conf_pair *p = &m->pairs[i];
		struct rk_str value = resolved->pairs[i].value;
		if (!rk_str_eq(p->value, value) && !conf_mirror_key_secret(p->name)
		    && conceal_value(p->name.at, p->value.at, value.at, message, size))
			return;
	}
}
