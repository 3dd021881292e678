/* replace.h - replaces a file of a log directory in the background. Not for other layers.
 *
 * The text is written to <path>.tmp, synced and renamed. After a crash the file has either the old or the new text. */
#ifndef ST_REPLACE_H
#define ST_REPLACE_H
#include "storage/dir/dir.h"

/* The caller allocates it with rk_new and sets the first group of fields. It is freed when done returns. */
struct st_replace {
	struct st_dir *dir;
	char path[PATH_MAX];
	void (*done)(struct st_replace *, enum rk_err);
	bool sync_folder; /* the new name is durable before done is called */
	bool cancelled;   /* may be set at any time: the text is outdated, and gets no rename any more */

	struct rk_file *file; /* the new file, and after its rename the directory */
	bool running, renamed;
};

/* Creates the new file, empty. The caller writes the text to it. May be repeated. */
rk_must_use enum rk_err st_replace_open(struct st_replace *);
void st_replace_run(struct st_replace *, enum rk_err); /* with an error, it only calls done, at once */
/* The directory is closed: done is not called. crash: no sync will complete either. Accepts and leaves NULL. */
void st_replace_forget(struct st_replace **, bool crash);
#endif
