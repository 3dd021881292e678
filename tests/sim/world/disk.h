/* disk.h - a file system in memory that may lose what was not synced.
 *
 * It outlives the node: a crash takes it back to what was durable, and on the way decides by chance what
 * of the rest had already reached the platter. Files: each dirty page is there, gone, or torn; the length
 * is anything between the durable one and the last one. Names: changes of folders are a journal; a folder's
 * sync makes its own changes durable, and a crash keeps a prefix of those that are left. A file that
 * was created but whose folder was not synced may be gone, however often the file was.
 *
 * Faults on demand: errors of reads, writes and syncs by chance, a full disk. A failed sync behaves as
 * on Linux: the error is reported once, most of the dirty pages become clean without having been written,
 * and later writes and syncs succeed. Such a page reads correctly until it is evicted or the machine reboots,
 * and reaches the device only if it is written again. Paths are absolute; "/" is always there. */
#ifndef SIM_DISK_H
#define SIM_DISK_H
#include "base/env.h"
#include "tests/sim/world/sim.h"

enum { SIM_PAGE = 4096 };

struct sim_faults {          /* in a million */
	uint32_t read_eio, write_eio, sync_eio;
	uint32_t torn, flip;     /* torn: a dirty page at a crash; flip: a bit in it */
	uint32_t sync_lies;      /* says RK_OK and does nothing: no program can survive that, checkers must see it */
	int64_t space_bytes;     /* of all files together; 0: no limit */
	bool names_need_space;   /* create, mkdir and rename to a new name fail while less than a page is free */
	uint32_t enospc;         /* ENOSPC from these three calls, and from a write or resize that grows a file */
	uint32_t enospc_cow;     /* ENOSPC from every other change and from syncs, as on a copy-on-write file system */
	const char *only;        /* the errors by chance strike only in this folder; NULL: anywhere */
	const char *unreadable;  /* open, mkdir and list fail with EIO in this folder; NULL: nowhere */
	const char *read_only;   /* nothing in this folder, or this file, can be opened for writing or renamed; or NULL */
};

struct sim_disk;
struct sim_inode;

struct sim_disk *sim_disk_new(struct sim *);
void sim_disk_free(struct sim_disk *);
struct sim_faults *sim_disk_faults(struct sim_disk *); /* to be changed at will */
void sim_disk_crash(struct sim_disk *);
/* A power failure with a chosen outcome. Of the unsynced folder changes, those from first to end survive. */
enum sim_data { SIM_DATA_LOST, SIM_DATA_KEPT, SIM_DATA_TORN }; /* unsynced pages and lengths; TORN: by chance */
void sim_disk_crash_with(struct sim_disk *, uint32_t first, uint32_t end, enum sim_data);
uint32_t sim_disk_unsynced_names(const struct sim_disk *);
struct sim_disk *sim_disk_copy(const struct sim_disk *, struct sim *); /* with its page cache, without its faults */
extern bool sim_syncs_ignored; /* for tools/syncs: a sync that begins now succeeds without any effect */
/* Memory pressure: each page that a failed sync left clean and unwritten is dropped with this probability. */
void sim_disk_evict(struct sim_disk *, uint32_t in_a_million);
uint32_t sim_disk_crashes(const struct sim_disk *); /* so many there were */
/* What all files' contents hash to, names included: for digests. */
uint64_t sim_disk_hash(const struct sim_disk *);
int64_t sim_disk_used(const struct sim_disk *);
/* A bit flips on the platter and in the cache. False: no such file or byte. */
bool sim_disk_flip(struct sim_disk *, const char *path, uint64_t bit);
/* These bytes read as zeros from now on, on the platter and in the cache. False: no such file. */
bool sim_disk_zero(struct sim_disk *, const char *path, uint64_t pos, uint64_t len);
/* The file durably ends at len, which is below its size. False: no such file. */
bool sim_disk_shorten(struct sim_disk *, const char *path, uint64_t len);

/* --- for checkers: every file, by its name now, or (safe) by the names and lengths a crash would leave at least */
typedef void sim_look(void *arg, const char *path, struct sim_inode *, uint64_t size);
void sim_disk_each(const struct sim_disk *, bool safe, const char *below, sim_look *, void *arg);
/* What is there, or (safe) what would be there after a crash that keeps nothing that was not synced. False: past the
 * end. */
bool sim_inode_peek(const struct sim_inode *, bool safe, uint64_t pos, void *to, uint32_t len);
/* Changes whenever a file comes or goes in the folder whose path has this rk_hash (with seed 0). */
uint64_t sim_disk_version(const struct sim_disk *, bool safe, uint64_t folder_hash);
/* Changes whenever bytes that were written to the file may read differently, cached or durable; appends do not change
 * it. No two files of a disk have the same version. */
uint64_t sim_inode_version(const struct sim_inode *);
uint64_t sim_inode_syncs(const struct sim_inode *); /* while this and the version stay, so do the durable bytes */
/* Everything below the folder is gone, names and bytes; nobody has it open. */
void sim_disk_wipe(struct sim_disk *, const char *folder);
/* An operator's durable rename of a file or folder. False: the source is missing or the target exists. */
bool sim_disk_move(struct sim_disk *, const char *from, const char *to);
/* When a world has created the file, plus 1. Only a copy of the whole disk has the same value. NULL: no such file. */
int64_t *sim_disk_birth(struct sim_disk *, const char *path);

/* --- for world.c */
bool sim_inode_folder(const struct sim_inode *);
rk_must_use enum rk_err sim_disk_open(struct sim_disk *, const char *path, enum rk_open, struct sim_inode **);
void sim_inode_drop(struct sim_disk *, struct sim_inode *);
void sim_inode_evict(struct sim_disk *, struct sim_inode *, uint32_t in_a_million);
uint64_t sim_inode_size(const struct sim_inode *);
rk_must_use enum rk_err sim_inode_read(struct sim_disk *, struct sim_inode *, uint64_t pos, void *, uint32_t len);
/* As O_DIRECT reads: pages that a failed sync left clean and unwritten show what the device has. */
rk_must_use enum rk_err sim_inode_read_device(struct sim_disk *, struct sim_inode *, uint64_t pos, void *,
    uint32_t len);
rk_must_use enum rk_err sim_inode_write(struct sim_disk *, struct sim_inode *, uint64_t pos, const void *,
    uint32_t len);
rk_must_use enum rk_err sim_inode_resize(struct sim_disk *, struct sim_inode *, uint64_t len);
/* A sync in two steps: what is dirty at begin is durable when end says RK_OK. Of a folder: its names, wherever it is by
 * then. */
uint64_t sim_sync_begin(struct sim_disk *, struct sim_inode *);
rk_must_use enum rk_err sim_sync_end(struct sim_disk *, struct sim_inode *, uint64_t begun);
const char *sim_inode_path(struct sim_disk *, const struct sim_inode *); /* NULL: removed */

rk_must_use enum rk_err sim_disk_mkdir(struct sim_disk *, const char *path);
rk_must_use enum rk_err sim_disk_list(struct sim_disk *, const char *path, rk_entry *, void *arg);
rk_must_use enum rk_err sim_disk_writable(struct sim_disk *, const char *path);
rk_must_use enum rk_err sim_disk_syncdir(struct sim_disk *, const char *path);
rk_must_use enum rk_err sim_disk_rename(struct sim_disk *, const char *from, const char *to);
rk_must_use enum rk_err sim_disk_remove(struct sim_disk *, const char *path);
#endif
