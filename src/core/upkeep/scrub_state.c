/* scrub_state.c - what the scrub remembers across a restart: .rookery-scrub in the first usable log directory.
 *
 *	pass <wall time in ms at which the latest pass began>
 *	next <topic ID> <partition> <offset>       only during a pass
 *	until <offset>                             where the pass leaves that partition
 *	damaged <topic ID> <partition> <offset>    one line for each range; it is verified again after a start
 *
 * The file is a hint. It is not synced, and lines that cannot be parsed are ignored. */
#include "base/mem.h"
#include "src/core/upkeep/scrub_in.h"
#include "storage/file.tbl"
#include "storage/text.h"

enum { TEXT_MAX = 64 << 10, LINE_BYTES = 80 };

static struct st_dir *
state_path(const struct core *c, char to[PATH_MAX])
{
	for (uint32_t d = 0; d < c->dirs; d++)
		if (!st_dir_failed(c->dir[d])
		    && snprintf(to, PATH_MAX, "%s/" ST_FILE_SCRUB, st_dir_path(c->dir[d])) < PATH_MAX)
			return c->dir[d];
	return NULL;
}

static bool
take_word(struct rk_str *line, const char *word)
{
	int32_t len = (int32_t)strlen(word);

	if (line->len <= len || memcmp(line->at, word, (size_t)len) != 0)
		return false;
	*line = (struct rk_str){ line->at + len, line->len - len };
	return true;
}

static bool
parse_place(struct rk_str line, struct core_scrub_place *to)
{
	struct rk_str id;
	int64_t index;

	if (!st_text_word(&line, &id) || !rk_uuid_parse(id, &to->topic))
		return false;
	if (!st_text_int(&line, 0, &index) || index >= INT32_MAX || !st_text_int(&line, 0, &to->offset))
		return false;
	to->index = (int32_t)index;
	return true;
}

void
core_scrub_load(struct core_scrub *s)
{
	struct core_scrub_place place;
	struct rk_str text, line;
	struct rk_arena arena;
	char path[PATH_MAX];
	int64_t number;

	rk_arena_init(&arena, 4 * TEXT_MAX);
	bool found = state_path(s->core, path) != NULL && rk_env_slurp(s->core->env, path, &arena, &text) == RK_OK;
	while (found && st_text_line(&text, &line)) {
		if (take_word(&line, "pass ") && st_text_int(&line, 0, &number)) {
			s->pass_wall_ms = number;
		} else if (s->passing && take_word(&line, "until ") && st_text_int(&line, 0, &number)) {
			s->cursor_end = number;
		} else if (take_word(&line, "next ") && parse_place(line, &place)) {
			s->cursor = place;
			s->passing = true;
		} else if (take_word(&line, "damaged ") && parse_place(line, &place)) {
			core_scrub_add(&s->suspects, place);
		}
	}
	rk_arena_free(&arena);
}

static uint32_t
add_line(char *text, uint32_t len, const char *word, const struct core_scrub_place *place)
{
	char id[RK_UUID_TEXT];

	if (len + LINE_BYTES > TEXT_MAX)
		return len;
	return len + (uint32_t)snprintf(text + len, LINE_BYTES, "%s %s %" PRId32 " %" PRId64 "\n", word,
	    rk_uuid_text(place->topic, id), place->index, place->offset);
}

static uint32_t
format(struct core_scrub *s, char text[TEXT_MAX])
{
	uint32_t len = (uint32_t)snprintf(text, LINE_BYTES, "pass %" PRId64 "\n", s->pass_wall_ms);

	if (s->passing)
		len = add_line(text, len, "next", &s->cursor);
	if (s->passing && s->cursor_end >= 0)
		len += (uint32_t)snprintf(text + len, LINE_BYTES, "until %" PRId64 "\n", s->cursor_end);
	for (uint32_t i = 0; i < s->damaged.count; i++) {
		struct core_scrub_place place = s->damaged.at[i];
		const struct core_partition *p = core_scrub_partition(s->core, &place);
		const struct st_damage *d;
		for (uint32_t k = 0; p != NULL && p->log != NULL && (d = st_log_damage(p->log, k)) != NULL; k++) {
			place.offset = d->first_offset;
			len = add_line(text, len, "damaged", &place);
		}
	}
	for (uint32_t i = 0; i < s->suspects.count; i++)
		len = add_line(text, len, "damaged", &s->suspects.at[i]);
	return len;
}

void
core_scrub_save(struct core_scrub *s)
{
	char path[PATH_MAX];
	struct st_dir *dir = state_path(s->core, path);
	struct rk_file *file;

	if (dir == NULL || st_dir_full(dir) || rk_file_open(s->core->env, path, RK_OPEN_CREATE, &file) != RK_OK)
		return;
	char *text = rk_mem_get(TEXT_MAX);
	uint32_t len = format(s, text);
	if (rk_file_write(file, 0, text, len) == RK_OK)
		(void)!rk_file_truncate(file, len);
	rk_file_drop(file);
	rk_mem_put(text);
}
