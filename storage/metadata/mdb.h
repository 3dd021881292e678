/* mdb.h - is this LMDB file whole? LMDB trusts what it maps: a damaged page is a crash, or silence. */
#ifndef ST_MDB_H
#define ST_MDB_H

/* True if the LMDB library in this process has the file format that this code reads. *version: the library's name. */
bool st_mdb_supported(const char **version);

/* Walks every page that the newest commit reaches, and the list of free pages, without LMDB: each page is where
 * and what it says, points only into the file, and is reached once. Touches the pages' heads and nodes, not
 * the values behind them. Nobody may write meanwhile. NULL: sound; else what is not, or st_mdb_unmapped if
 * there was no address space for the check, or st_mdb_unreadable after another error. */
const char *st_mdb_damage(int fd);
extern const char st_mdb_unmapped[], st_mdb_unreadable[];

/* Keeps blocks behind the last page in use, so that a full disk ends no node: what it must write down without being
 * asked, and deletions, find room there. used: bytes of the pages in use; have: the caller's, 0 at first: bytes of the
 * file that have their blocks. Where a file system cannot do it, nothing happens. */
enum { ST_MDB_SPARE = 4 << 20 };
void st_mdb_spare(int fd, int64_t used, int64_t *have);
/* True if the file exists and has fewer than so many bytes of those blocks left. */
bool st_mdb_spare_below(const char *folder, const char *name, int64_t bytes);

/* Creates the file, unless it exists, so that it is overwritten in place. Otherwise btrfs needs a free block for every
 * page that is written again, whatever the file has ahead. Errors are left for LMDB to meet. */
void st_mdb_create(const char *path);
/* Replaces a file on btrfs that was not created so (by an earlier release, or from a backup) with a copy that is, if
 * there is room. Nobody has it open, and the caller syncs the folder before the file is written. Waits. */
void st_mdb_convert(const char *folder, const char *name);
#endif
