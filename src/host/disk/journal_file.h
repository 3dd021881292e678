/* journal_file.h - what the host knows about a journal's file. */
#ifndef HOST_JOURNAL_FILE_H
#define HOST_JOURNAL_FILE_H
#include "src/host/world.h"

bool host_overwrites_in_place(int fd); /* its file system allocates nothing for an overwrite */
/* Earlier releases write through io_uring, under a lock on the file. Such a write can outlive a killed process. This
 * waits for any to the journal in the folder of lock_path. */
void host_journal_await_previous(const char *lock_path);
#endif
