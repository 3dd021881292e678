/* mlog_file.h - checks log.mdb before LMDB opens it. */
#ifndef ST_MLOG_FILE_H
#define ST_MLOG_FILE_H

/* As st_mdb_damage, and also finds a damaged header that would make LMDB open the commit before the last one.
 * NULL also for a file that is empty or cannot be opened, which is left for LMDB to initialize or report. */
const char *st_mlog_file_damage(const char *path);
/* Call after a failed commit. If the header's write failed, LMDB has taken back only its transaction ID, which looks
 * like that damage. This takes back the rest, through the page cache as LMDB does. */
void st_mlog_file_undo_header(int fd);
#endif
