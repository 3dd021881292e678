/* checkpoint.h - syncs every changed log once per cycle, a few logs at a time. Not for other layers.
 *
 * That frees the log's part of the journal and gives it a resume point, which together bound the work of a start after
 * a crash. A cycle is a number of appended bytes or a time, whichever passes first. Logs are taken in the order of
 * their first change, in steps that are spread over the cycle. While the journal is full, steps follow without a pause.
 * Nothing else syncs a log in the background. */
#ifndef ST_CHECKPOINT_H
#define ST_CHECKPOINT_H
#include "base/list.h"

struct st_dir;
struct st_log;

enum {
	ST_CYCLE_BYTES = 48 << 20,      /* the shortest cycle */
	ST_CYCLE_LOGS = 192,            /* with more changed logs it grows in proportion, up to half of the journal */
	ST_CYCLE_MS = 25000,            /* after 30 s, Linux would write all pages in one burst */
	ST_CYCLE_STEPS = 32,            /* each costs a commit of the file system */
	ST_CYCLE_CACHED = 16, /* a byte with write.caching counts this much less, because no response waits for its sync */
};
extern uint64_t st_cycle_bytes; /* ST_CYCLE_BYTES, except in simulators, whose histories are short */

struct st_progress {
	uint64_t bytes;
	int64_t ms;
};

/* The part of a hot log. */
struct st_checkpoint_log {
	struct rk_list in;        /* in the directory's changed logs */
	struct st_progress since; /* when it was added there */
	enum { ST_CHECKPOINT_IDLE, ST_CHECKPOINT_DUE, ST_CHECKPOINT_SYNCING } state;
};

/* The part of a directory. */
struct st_checkpoint_dir {
	struct rk_list changed;
	uint32_t count;          /* of those logs */
	uint32_t unfinished;     /* logs of the last step */
	uint64_t bytes;          /* ever counted */
	uint64_t saved_bytes;    /* the same when the points were last saved */
	struct st_progress step; /* of the last step */
};

void st_checkpoint_count(struct st_log *, uint64_t bytes); /* the log has changed; bytes may be 0 */
/* A round of all the log's files begins. True: it is the one that the checkpoint waits for, until st_checkpoint_end. */
bool st_checkpoint_begin(struct st_log *);
void st_checkpoint_end(struct st_log *);
/* Call for any other such round. True: the steps are a cycle behind, and this round takes the place of the log's. */
bool st_checkpoint_catch_up(struct st_log *);
void st_checkpoint_leave(struct st_log *); /* the log becomes cold, or is freed */
/* Makes the next logs due, if it is time. Returns when to be called again. */
int64_t st_checkpoint_step(struct st_dir *);
bool st_checkpoint_should_save(const struct st_dir *); /* the recovery points and resume points */
#endif
