/* commit.h - group commit for a log directory. Not for other layers.
 *
 * A log whose appends must become durable waits in one of two queues, chosen by mode.h. At the end of an event loop
 * iteration, each queue is served unless its previous work is still in progress: the first by one journal write, the
 * second by sync rounds that start together and share a commit of the file system. Groups therefore grow when the disk
 * falls behind. Waiting records take no memory here, because they are taken from the write buffers or the segment. */
#ifndef ST_COMMIT_H
#define ST_COMMIT_H
#include "base/list.h"

struct st_log;

enum st_round {
	ST_ROUND_PLAIN,      /* all changed files, at once */
	ST_ROUND_COMMIT,     /* the same as part of a group; the log's later records wait for it */
	ST_ROUND_TAG,        /* no file, but only the tag in the manifest, as part of a group */
	ST_ROUND_CHECKPOINT, /* all changed files, in the background */
};

/* The part of a hot log. */
struct st_commit_log {
	struct st_log *log;
	struct rk_list review, in_queue;
	struct rk_list *queue; /* NULL: it waits in none */
	uint64_t bytes;        /* at the log's end, which no journal write and no commit round has taken */
	int64_t from;          /* their first offset */
	bool copyable;
	bool wanted;    /* the watcher waits for the log's end to become durable */
	bool must_sync; /* a file has changed in a way that the journal cannot restore */
	bool closing;   /* the next round completes the files, so that st_log_close has nothing to write */
};

/* The part of a directory. */
struct st_commit_dir {
	struct rk_list review;          /* logs whose queue may have to change */
	struct rk_list journal, syncs;  /* the queues */
	uint32_t rounds;                /* of the group in progress */
	uint64_t completed;             /* syncs of rounds, and copies in the journal (progress.h) */
	uint64_t stalled_at;            /* that count at the last st_dir_note_stall */
	int64_t stalled_until_ms;
	int64_t write_ms, sync_ms;      /* when the journal write and that group began; 0: not timed */
	int64_t behind_until_ms;        /* mode.h */
	int64_t resume_ms;              /* neither begins before */
	bool overflow;                  /* the last journal write had no room for the whole queue */
};

/* --- queue.c */
void st_commit_enter(struct st_log *); /* it has become hot */
void st_commit_leave(struct st_log *);
/* len bytes of batches, from offset first on, are now the end of the active segment. */
void st_commit_appended(struct st_log *, uint32_t len, int64_t first);
void st_commit_review(struct st_log *); /* the next st_dir_flush decides what the log needs */
void st_commit_request(struct st_log *); /* the same, and the watcher is called when the log's end is durable */
void st_commit_enqueue(struct st_log *, struct rk_list *queue); /* NULL: none. A log keeps its place in a queue */
bool st_commit_uses_queues(const struct st_log *); /* otherwise each st_log_sync starts a round at once */
#endif
