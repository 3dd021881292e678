/* text.h - the lines of Kafka's little text files: version, count, then one line of words each. */
#ifndef ST_TEXT_H
#define ST_TEXT_H
#include "base/str.h"

/* Takes the next line (without its end) off *rest; false at the end. A last line needs no newline. */
bool st_text_line(struct rk_str *rest, struct rk_str *line);
/* Takes the next word (up to a blank) off *line; false when none is left. */
bool st_text_word(struct rk_str *line, struct rk_str *word);
/* The next word as a number of at least min; false: it is none. */
bool st_text_int(struct rk_str *line, int64_t min, int64_t *);
/* The two head lines: version 0 and the count. */
bool st_text_head(struct rk_str *rest, int64_t *count);
bool st_text_ends(const char *name, const char *tail); /* and is longer than the tail */
enum { ST_SEGMENT_FILES = 4 };
extern const char *const st_segment_files[ST_SEGMENT_FILES]; /* the suffixes of a segment's records and its indexes */
/* Parses the name of a file that begins with a 20-digit offset, such as a segment or its index. Returns the rest of the
 * name (".log"), or NULL if it is no such name. */
const char *st_text_offset_name(const char *name, int64_t *offset);
/* True if a log writes to the file of this name in its folder. Files that are only renamed or removed, such as
 * checkpoints and markers, need just the folder's permission. */
bool st_text_is_written(const char *name);
#endif
