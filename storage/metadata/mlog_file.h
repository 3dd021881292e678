/* mlog_file.h - checks log.mdb before LMDB opens it. */
#ifndef ST_MLOG_FILE_H
#define ST_MLOG_FILE_H

/* As st_mdb_damage, and also finds a damaged header that would make LMDB open the commit before the last one.
 * NULL also for a file that is empty or cannot be opened, which is left for LMDB to initialize or report. */
const char *st_mlog_file_damage(const char *path);
#endif
