/* journal_help.h - some logs and their directory's journal, on the simulator's disk, and what was appended to them. */
#ifndef JOURNAL_HELP_H
#define JOURNAL_HELP_H
#include "storage/log/log_in.h"
#include "tests/sim/world/direct.h"
#include "tests/sim/world/world.h"

enum { SHELF_LOGS = 4, SHELF_BATCHES = 2048 };
#define SHELF_JOURNAL "/d/" ST_FILE_JOURNAL

struct shelved {
	struct st_log *log;
	struct rk_str batch[SHELF_BATCHES]; /* of one record each */
	int64_t end, told;                  /* told: the stable end as its watcher last heard it */
};
struct shelf {
	struct sim sim;
	struct sim_disk *disk;
	struct sim_world w;
	struct st_meta meta;
	struct st_rules rules;
	uint32_t journal_bytes;
	bool starts_full; /* the disk is full when the logs are recovered, and has room at the retry */
	struct sim_buffers buffers;
	struct st_dir *dir;
	struct shelved at[SHELF_LOGS];
	struct rk_arena arena;
	char said[4096]; /* lines about the journal */
};
extern struct shelf shelf;

void shelf_begin(uint64_t seed, uint32_t journal_bytes); /* on a disk that loses all that was not synced */
void shelf_use_buffers(struct sim_buffers); /* from now on, also after restarts */
void shelf_end(void);
enum rk_err shelf_append(int log, uint32_t bytes); /* and asks for its sync */
void shelf_flush(void);                            /* as at the end of an event loop iteration */
void shelf_rest(void);                             /* until the disk has done all */
void shelf_rounds(uint32_t count);                 /* of a short append to each log, and rest */
void shelf_make(int log);
void shelf_die(bool power);
void shelf_stop(void);
/* Opens it all; whatever the logs have is what was appended. Returns how many records are gone that were stable. */
int64_t shelf_start(void);
bool shelf_has_saved(const struct shelved *, int64_t offset); /* a .cut file has that batch, durably */
#endif
