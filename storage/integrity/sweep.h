/* sweep.h - finds the records of a log directory that are in no log, so that none stays unnoticed.
 *
 * Retention and compaction reach only segments. After a start, the sweep therefore lists every folder once. It removes
 * the deleted segments and the cleaner's drafts that the last process left, and notes the folders with set-aside
 * records: .cut files (aside.h) and -stray folders. Those may be the last copy of a record, so they stay until the
 * operator removes them or their topic is deleted. Only a RemoveTopicRecord with the folder's topic ID shows that.
 *
 * A step lists a few folders, and blocks on I/O. All state is in memory. */
#ifndef ST_SWEEP_H
#define ST_SWEEP_H
#include "base/env.h"

struct st_dir;

/* The logs are loaded, and the metadata is current. A stray folder stays for delay_ms after its topic's deletion. */
void st_sweep_start(struct st_dir *, int64_t delay_ms);
/* Each committed deletion and creation of a topic, also before the start. A mirror can bring a topic ID back. */
void st_sweep_topic_deleted(struct st_dir *, struct rk_uuid topic_id);
void st_sweep_topic_created(struct st_dir *, struct rk_uuid topic_id);
void st_sweep_forget_topics(struct st_dir *); /* a snapshot was loaded, which may have created any of them */
/* The name of a folder with set-aside records; NULL: there are not that many. No I/O. */
const char *st_sweep_folder(const struct st_dir *, uint32_t index);

/* --- for storage */
struct st_log;
void st_sweep_new(struct st_dir *);
void st_sweep_free(struct st_dir *);
void st_sweep_note(struct st_dir *, const char *folder); /* a path or name that may have set-aside records now */
void st_sweep_note_log(const struct st_log *);
bool st_sweep_is_deleted(struct st_dir *, const char *folder_path); /* its topic is known to be deleted */
int64_t st_sweep_step(struct st_dir *);                            /* returns when to be called again */
#endif
