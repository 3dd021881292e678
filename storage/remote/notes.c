/* notes.c - see notes.h. */
#include "storage/remote/notes.h"

enum { WORD = 8 };

static const char *const tag[ST_NOTE_KINDS] = { [ST_NOTE_SUMMARY] = "summary1", [ST_NOTE_CHECKPOINT] = "checkpt1",
	[ST_NOTE_LOSS] = "lostrec1", [ST_NOTE_COMPLETE] = "complet1" };

struct rk_str
st_note_write(struct st_note note, char to[ST_NOTE_BYTES])
{
	rk_assert(note.kind != ST_NOTE_NONE);
	memcpy(to, tag[note.kind], WORD);
	for (int i = 0; i < ST_NOTE_NUMBERS; i++)
		rk_put64(to + WORD * (1 + i), (uint64_t)note.number[i]);
	return (struct rk_str){ to, ST_NOTE_BYTES };
}

struct st_note
st_note_read(const struct st_remote_segment *s)
{
	struct st_note note = { .kind = ST_NOTE_NONE };

	if (s->custom.len < ST_NOTE_BYTES || !rk_uuid_zero(s->id))
		return note;
	for (int i = 0; i < ST_NOTE_NUMBERS; i++)
		if ((note.number[i] = (int64_t)rk_get64(s->custom.at + WORD * (1 + i))) < 0)
			return note;
	for (enum st_note_kind kind = ST_NOTE_SUMMARY; kind < ST_NOTE_KINDS; kind++)
		if (memcmp(s->custom.at, tag[kind], WORD) == 0)
			note.kind = kind;
	return note;
}
