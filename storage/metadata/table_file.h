/* table_file.h - the copy of the image's tables that a clean shutdown saves, and its checksum.
 *
 *	FOLDER/data.mdb    LMDB's pages
 *	FOLDER/clean       the marker: "size N txn M\n", a zero byte, "crc32c X\n"
 *
 * The checksum covers all of data.mdb and then the marker's first line. Earlier releases read the marker up to the zero
 * byte, so they accept the copy. They remove the marker before they change data.mdb, and write it without a checksum.
 *
 * The functions block. They return 0, an errno value or one of the codes below, and log nothing. */
#ifndef ST_TABLE_FILE_H
#define ST_TABLE_FILE_H

enum {
	ST_FILE_UNMARKED = -1,    /* there is no marker */
	ST_FILE_NO_CHECKSUM = -2, /* an earlier release wrote the marker */
	ST_FILE_MISMATCH = -3,    /* the size or the checksum is wrong */
};

/* Copies data.mdb into the empty file memory_fd, and verifies the copied bytes. Unless it returns 0, they must not be
 * used. Changes nothing in the folder. */
rk_must_use int st_table_file_load(const char *folder, int memory_fd);
/* Replaces data.mdb with the contents of memory_fd, whose last transaction is txn, and writes the marker. Both are
 * synced. After an error, the partial files are removed. */
rk_must_use int st_table_file_save(const char *folder, int memory_fd, size_t txn);
/* Reads a value of len bytes from a copy that an earlier release marked. False: there is none, or it is unreadable. */
bool st_table_file_unverified_row(const char *folder, uint32_t table, const char *key, void *value, size_t len);
/* Removes the marker durably. */
rk_must_use int st_table_file_unmark(const char *folder);
#endif
