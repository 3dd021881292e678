/* text.h - text files as people save them, read as UTF-8 with one line feed a line.
 *
 * A file is UTF-8, unless its byte-order mark says that it is UTF-16, as PowerShell's > and Notepad's "Unicode" write.
 * No other encoding is guessed. The mark is dropped, and CR LF and CR become LF. */
#ifndef RK_TEXT_H
#define RK_TEXT_H

/* The room that rk_text_read wants for so many bytes. */
static inline size_t
rk_text_room(size_t len)
{
	return 2 * len + 1;
}

/* Writes the text and a zero behind it to to, which is not bytes; *to_len leaves the zero out. NULL: done. Otherwise
 * what is wrong, a literal that goes on after "line N: " and says what to do, *line is that N (from 1), and to holds
 * the text up to there. A text that was read holds no zero byte. */
rk_must_use const char *rk_text_read(const void *bytes, size_t len, char *to, size_t *to_len, uint32_t *line);

/* How many bytes have to be changed, added or left out to make one name of the other (Levenshtein); UINT32_MAX when
 * either has more than RK_TEXT_NEAR. For "did you mean ...?" */
enum { RK_TEXT_NEAR = 255 };
uint32_t rk_text_apart(const char *, const char *);
#endif
