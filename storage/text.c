/* text.c - lines and words. */
#include "storage/text.h"
#include "storage/file.tbl"

const char *const st_segment_files[ST_SEGMENT_FILES] = { ST_FILE_SEGMENT, ST_FILE_OFFSET_INDEX, ST_FILE_TIME_INDEX,
	ST_FILE_TXN_INDEX };

static bool
until(struct rk_str *rest, char stop, struct rk_str *piece)
{
	rk_assert(rest->len >= 0);
	if (rest->len == 0)
		return false;
	const char *at = memchr(rest->at, stop, (size_t)rest->len);
	int32_t n = at == NULL ? rest->len : (int32_t)(at - rest->at);
	*piece = (struct rk_str){rest->at, n};
	int32_t used = at == NULL ? n : n + 1;
	rest->at += used;
	rest->len -= used;
	return true;
}

bool
st_text_line(struct rk_str *rest, struct rk_str *line)
{
	if (!until(rest, '\n', line))
		return false;
	if (line->len > 0 && line->at[line->len - 1] == '\r')
		line->len--;
	return true;
}

bool
st_text_word(struct rk_str *line, struct rk_str *word)
{
	do
		if (!until(line, ' ', word))
			return false;
	while (word->len == 0);
	return true;
}

bool
st_text_int(struct rk_str *line, int64_t min, int64_t *v)
{
	struct rk_str word;

	return st_text_word(line, &word) && rk_str_int(word, v) && *v >= min;
}

bool
st_text_head(struct rk_str *rest, int64_t *count)
{
	struct rk_str line;
	int64_t version;

	if (!st_text_line(rest, &line) || !st_text_int(&line, 0, &version) || version != 0)
		return false;
	return st_text_line(rest, &line) && st_text_int(&line, 0, count);
}

bool
st_text_ends(const char *name, const char *tail)
{
	size_t n = strlen(name), t = strlen(tail);

	return n > t && strcmp(name + n - t, tail) == 0;
}

const char *
st_text_offset_name(const char *name, int64_t *offset)
{
	enum { DIGITS = 20 };

	if (strlen(name) <= DIGITS || !rk_str_int((struct rk_str){name, DIGITS}, offset) || *offset < 0)
		return NULL;
	return name + DIGITS;
}

bool
st_text_is_written(const char *name)
{
	static const char *const written[] = { ST_FILE_SEGMENT, ST_FILE_OFFSET_INDEX, ST_FILE_TIME_INDEX, ST_FILE_TXN_INDEX,
		ST_FILE_PRODUCERS, ST_FILE_PRODUCER_BATCHES };
	int64_t base;
	const char *kind = st_text_offset_name(name, &base);

	for (uint32_t i = 0; kind != NULL && i < rk_countof(written); i++)
		if (strcmp(kind, written[i]) == 0)
			return true;
	return strcmp(name, ST_FILE_LEADER_EPOCHS) == 0;
}
