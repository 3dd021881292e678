/* redo.h - after a crash, writes the journal's copies back into the segments. Not for other layers. */
#ifndef ST_REDO_H
#define ST_REDO_H
#include "storage/commit/journal.h"
#include "storage/file.tbl"

#define ST_SAVED_SUFFIX ".journal" ST_FILE_SET_ASIDE

struct st_segment;

struct st_redo_copy { /* or a mark */
	uint64_t tag, at; /* at: the position of its batches in the journal */
	uint32_t pos, len;
};

/* What a start has read of a directory's journal. */
struct st_redo {
	struct rk_file *file;      /* NULL: there is none */
	struct st_redo_copy *copy; /* by tag and position */
	uint32_t copies, copy_cap;
	uint8_t *bytes;            /* room for one frame */
	struct st_ring_position ring;
	int64_t needed_until_ms;   /* logs that a full disk has postponed are recovered one by one */
	bool continuable;          /* the ring is intact and on the device, and `copy` has only the needed frames */
};

/* --- ring_read.c */
/* Sets dir->redo. *wrong: what is wrong with the file, as a clause, or NULL; its intact frames are read all
 * the same. Errors are the disk's. Waits. */
rk_must_use enum rk_err st_ring_read(struct st_dir *, const char *path, const char **wrong);
void st_redo_forget(struct st_dir *); /* frees it; the journal is read again when it is needed */

/* --- redo.c */
/* At startup: takes the tags that the journal names and the manifest is too old to have. Waits. */
void st_redo_take_names(struct st_dir *);
/* Reads the log's journal, unless that is done. One that is missing or damaged is logged, and breaks the pledge. */
rk_must_use enum rk_err st_redo_load(struct st_log *);
/* Writes the tag's copies into the segment, as far as they continue its batches from pos on. *to_end: all of them did,
 * and the last one ends the file. Waits. */
rk_must_use enum rk_err st_redo_segment(struct st_log *, struct st_segment *, uint64_t tag, uint32_t pos, bool *to_end);
/* Once the journal is read: the highest offset that the log's marks declare durable; 0: there is no mark. */
int64_t st_redo_durable(const struct st_log *);
/* The log has lost its records from this position on. Saves the journal's copies of them durably (aside.h). Waits. */
rk_must_use enum rk_err st_redo_save(struct st_log *, int64_t segment, uint32_t pos);
/* The same with all copies, for a folder that will not be recovered. */
rk_must_use enum rk_err st_redo_save_folder(struct st_dir *, struct st_tag, const char *path);
#endif
