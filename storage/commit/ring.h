/* ring.h - the journal's file: numbered frames in blocks that are used again and again. Not for other layers.
 *
 * The file rookery-journal, numbers big-endian, in blocks of 4 KiB:
 *
 *	block 0  u32 CRC-32C of the next 36 bytes, u32 version (1), the directory's ID, u64 secret, u64 file size,
 *	         u32 size of a zone, u32 CRC-32C of the 44 bytes before it
 *	block 1  the same with the size that the file has grown to; ignored unless it is intact and has that secret
 *	zones    of frames, each padded to whole blocks, so that no block is written twice while it is needed:
 *	         u64 secret, u32 CRC-32C of all else, u32 length, u64 number, u64 number of the oldest frame that is
 *	         needed, and the entries of journal.h
 *
 * One frame is written at a time, so only the last can be torn. Every used zone begins with a frame, which lets a start
 * find the needed zones without reading the others. A zone is reused only after a durable frame has declared it
 * unneeded; the last block of each zone is kept for such a frame. If no zone is free, the file grows by one.
 *
 * The file must not keep records that their log has deleted, so every frame is overwritten within a minute. A zone is
 * left after ST_RETIRE_MS even if it has room, the checkpoint then frees it, and what new frames have not overwritten
 * after ST_ERASE_MS is zeroed. An erased zone begins with an empty frame whose secret is 0, so a start skips it.
 *
 * The files of earlier releases may have no zones, and then a frame can be in any block.
 *
 * The secret keeps a client's bytes, and the frames of an earlier ring, from passing for a frame. */
#ifndef ST_RING_H
#define ST_RING_H
#include "base/direct/buffer.h"
#include "base/env.h"

enum { ST_JOURNAL_VERSION = 1, ST_JOURNAL_HEAD = 40, ST_ZONED_HEAD = 48, ST_ZONES_AT = 2 * RK_BLOCK };
enum { ST_WRITE_HEAD = 32, ST_WRITE_MAX = 1 << 20 }; /* of a frame */
enum { ST_NO_ZONE = -1 };
enum { ST_RETIRE_MS = 15000, ST_ERASE_MS = 40000 }; /* after a zone's first entry */

/* With the secret: a frame that is torn after it must not make an earlier ring's pass for a new one. */
static inline uint32_t
st_journal_crc(const uint8_t *bytes, uint32_t len)
{
	return rk_crc32c(rk_crc32c(0, bytes, 8), bytes + 12, len - 12);
}

struct st_dir;

struct st_zone {
	uint64_t first; /* the number of its first frame; 0: it has none */
	uint32_t pins;  /* by logs whose segments may lack its records */
	uint32_t used;    /* the bytes of its frames, until it is free */
	uint32_t stale;   /* the bytes from used to here may have earlier frames */
	int64_t since_ms; /* when the first entry among its frames was written; INT64_MAX: there is none */
	int64_t erase_ms; /* when the stale bytes are erased */
};

/* What a process needs to continue the ring of an earlier one. */
struct st_ring_position {
	uint64_t secret;
	uint64_t last, oldest; /* the last frame, and the oldest one that it declares needed */
	struct st_zone *zone;
	uint32_t zones, zone_bytes;
	uint32_t current, used; /* the zone that is being filled, and its bytes in use */
};

struct st_ring {
	struct st_dir *dir;
	struct st_ring_position at;
	enum { ST_RING_CLOSED, ST_RING_OPENING, ST_RING_OPEN, ST_RING_HALTED } state;
	struct rk_file *file;
	struct rk_io_memory frame;
	uint32_t len;         /* of the frame that is being filled */
	uint32_t zones_max;   /* that the config and the free space allow */
	uint32_t zones_noted; /* in block 0 or 1 */
	uint64_t declaring;   /* `oldest` of the frame that is being written */
	int64_t tidy_ms;      /* when st_ring_tidy looks at the zones next */
	bool writing;
	bool tidying;         /* the last write was one of st_ring_tidy */
	bool full;            /* st_ring_make_room found no free zone */
};

bool st_journal_path(const struct st_dir *, char to[PATH_MAX]);
bool st_journal_remove(struct st_dir *); /* with its reserve; no log has a tag. False: it is still there */
/* Makes a closed ring continue at a copy of that position. False: the configured size does not allow that. */
bool st_ring_continue(struct st_ring *, const struct st_ring_position *);
/* Opens the file, unless the disk is too full. A new ring writes its header first, and then calls done. Waits. */
void st_ring_open(struct st_ring *, rk_done *done, void *arg);
void st_ring_free(struct st_ring *); /* no write is in progress. A closed ring may be opened anew */

bool st_ring_hold_reserve(struct st_ring *); /* again, after it was released. False: there is no room */
uint64_t st_ring_capacity(const struct st_ring *); /* in bytes; 0: the ring is not in use */
uint32_t st_ring_payload_max(const struct st_ring *);
/* Whether the next frame can take so many more bytes. An empty frame moves to another zone if it must. */
bool st_ring_make_room(struct st_ring *, uint32_t bytes);
/* Writes the frame if it has entries, or if it frees a zone of a full ring. Returns the bytes of its padding.
 * The job fill completes the entries, and then calls st_ring_seal. */
uint32_t st_ring_write(struct st_ring *, rk_job *fill, rk_done *done, void *arg);
void st_ring_seal(struct st_ring *); /* sets the frame's CRC */
/* While no write is in progress: starts one that brings old frames closer to being erased, if that is due. */
void st_ring_tidy(struct st_ring *, rk_done *done, void *arg);
/* For those callbacks. It may start another write, which calls done again. After an error the ring is halted. */
void st_ring_written(struct st_ring *, enum rk_err, rk_done *done, void *arg);

/* A pin keeps its zone and all later frames. Both calls return the zone. */
int32_t st_ring_pin_current(struct st_ring *);
int32_t st_ring_pin_oldest(struct st_ring *);
void st_ring_unpin(struct st_ring *, int32_t *zone); /* and sets it to ST_NO_ZONE, which it may be already */
#endif
