/* folder.h - several files in one input of a fuzz target. Each is u8 which, u16 length, bytes. */
#ifndef FUZZ_FOLDER_H
#define FUZZ_FOLDER_H
#include "base/env.h"

/* Returns the bytes that it took; none when there is no room. */
size_t fuzz_pack(uint8_t *to, size_t room, uint8_t which, struct rk_str file);
/* Writes each to root and its name. In those of the first `sealed` names, what looks like batches gets right checksums,
 * so that more than checksums is tried. */
void fuzz_unpack(struct rk_env *, const char *root, const char *const names[], uint32_t count, uint32_t sealed,
    const uint8_t *, size_t);
#endif
