/* table.h - the latest value of each key of a compacted topic: the store of configs, offsets and statuses.
 *
 * A standalone worker keeps the same tables in memory or in a file. Any thread may use a table. Nothing is read in the
 * background: a caller that needs current data calls connect_table_sync first. Records of a transaction become visible
 * when it commits, and an open transaction hides no other record. */
#ifndef CONNECT_TABLE_H
#define CONNECT_TABLE_H
#include "src/connect/kafka/admin.h"

struct connect_entry {
	struct rk_str key, value; /* a null value deletes the key */
	int64_t offset;           /* of its record; it orders the entries of a table with one partition */
};
struct connect_entries {
	struct connect_entry *at;
	uint32_t count;
};

struct connect_table;
struct connect_table *connect_table_in_memory(void);
/* The file has Java's format. It is locked against other workers, and replaced durably at each write. */
struct connect_table *connect_table_in_file(const char *path, struct connect_error *);
struct connect_table *connect_table_copy_of_file(const char *path, struct connect_error *); /* in memory; no lock */
struct connect_table *connect_table_in_topic(const struct cmd_props *client, const char *topic);
/* The table will not keep the keys with this prefix, which it borrows. Call it before any other use. */
void connect_table_ignore(struct connect_table *, const char *prefix);
/* The table will write only to partition 0, even if its topic gets more. Call it before any write. */
void connect_table_keep_order(struct connect_table *);
void connect_table_free(struct connect_table *);

/* Reads all records that were acknowledged before the call. */
rk_must_use bool connect_table_sync(struct connect_table *, int64_t timeout_ms, struct connect_error *);
/* Returns when all in-sync replicas have the records and the table shows them. Records for one partition are written
 * atomically. After a failure they may still arrive. */
rk_must_use bool connect_table_put(struct connect_table *, struct connect_entries, int64_t timeout_ms,
    struct connect_error *);
rk_must_use bool connect_table_put_one(struct connect_table *, const char *key, struct rk_str value,
    struct connect_error *);
/* Waits for a record in partition 0 that the table has not read, through a connection of the caller's. */
rk_must_use bool connect_table_await(struct connect_table *, struct connect_admin *, int64_t wait_ms,
    struct connect_error *);

/* These return zero-terminated copies. A missing key has a null value and offset -1. A scan is sorted by offset. */
struct connect_entry connect_table_get(struct connect_table *, struct rk_arena *, struct rk_str key);
struct connect_entries connect_table_scan(struct connect_table *, struct rk_arena *, const char *prefix);
int64_t connect_table_position(struct connect_table *); /* the next offset to read in partition 0 */
int32_t connect_table_partitions(struct connect_table *); /* as of the last sync */

/* Java's serialization of a HashMap<byte[], byte[]>. The entries borrow the bytes. */
rk_must_use bool connect_java_map_read(struct rk_str bytes, struct rk_arena *, struct connect_entries *);
void connect_java_map_write(struct connect_buffer *, struct connect_entries);
#endif
