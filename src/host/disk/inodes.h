/* inodes.h - gives new segments and indexes adjacent inodes, on ext4 and XFS.
 *
 * Every append changes its segment's inode, and both write all changed inodes at once, in blocks of 16 or 32. Between
 * two segments would lie the inodes of a folder and its small files, so thousands of busy logs would keep four times as
 * many blocks dirty. Appends wait while those are written. A node with many files therefore allocates inodes in
 * batches, as files without a name, which vanish with the process. */
#ifndef HOST_INODES_H
#define HOST_INODES_H
#include "src/host/world.h"

enum { HOST_INODE_BATCH = 256 }; /* a node with fewer files uses no batches */

/* Call before a file is created. True: it is such a file, did not exist, and now does, empty. Its first sync must be
 * fsync, because fdatasync need not write the link count. */
bool host_inodes_link(struct host_world *, uint8_t disk, const char *path);
void host_inodes_close(struct host_world *);
#endif
