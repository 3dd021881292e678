/* volume.c - a model of a cloud volume, for a loop device. Usage: volume MOUNTPOINT GB
 *
 * A FUSE file system with two files. `disk` is kept in memory. Its reads and writes pass two token buckets (bytes and
 * operations) in arrival order, and then take a fixed latency, during which they overlap. As on an EBS SSD volume, an
 * operation has at most 256 KiB, and adjacent requests merge. Flushes are free. A bucket holds ten latencies of credit.
 * Write "MB_PER_S LATENCY_MS IOPS" to `control` to set the limits (0: none). Read it for the counts.
 * Write "reserve MIB" to allocate the memory for that much new data now: page faults are most of the model's CPU. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <math.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { DISK = 2, CONTROL = 3, BLOCK = 4096, OPERATION = 256 << 10, REQUEST = 1 << 20, QUEUE = 4096, BURST = 10 };

static struct request { uint64_t id, pos; uint32_t len, writes; double due; } queue[QUEUE];
static uint64_t head, tail, size, bytes[2], operations[2];
static double mb_per_s, latency_ms, iops;
static uint32_t *place, used; /* of each block in store; 0: it has only zeros */
static char *store, in[REQUEST + 2 * BLOCK], out[REQUEST];
static int fuse;

static double
now(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec + t.tv_nsec / 1e9;
}

static void
reply(uint64_t id, int error, void *body, size_t len)
{
	struct fuse_out_header h = { sizeof h + len, -error, id };

	(void)!writev(fuse, (struct iovec[]){ { &h, sizeof h }, { body, len } }, 2);
}

static void
transfer(char *p, uint64_t pos, uint32_t len, int writes)
{
	for (uint32_t n; len > 0 && pos < size; p += n, pos += n, len -= n) {
		uint32_t *at = &place[pos / BLOCK];
		n = fmin(len, BLOCK - pos % BLOCK);
		if (writes && *at == 0 && memcmp(p, store, n) != 0)
			*at = ++used;
		char *block = store + (uint64_t)*at * BLOCK + pos % BLOCK;
		if (!writes)
			memcpy(p, block, n);
		else if (*at != 0)
			memcpy(block, p, n);
	}
}

static void
reserve(uint64_t len)
{
	uint64_t start = (uint64_t)(used + 1) * BLOCK, end = fmin(start + len, size + BLOCK);

	madvise(store + start, end - start, MADV_HUGEPAGE);
	for (uint64_t pos = start; pos < end; pos += BLOCK)
		store[pos] = 0;
}

static void
admit(struct request r)
{
	static double bytes_at, operations_at;
	static uint64_t run; /* bytes of adjacent requests that were in the queue together */
	struct request *last = &queue[(head - 1) % QUEUE];
	double t = now(), full = t - BURST * latency_ms / 1e3;

	if (head == tail || last->writes != r.writes || last->pos + last->len != r.pos)
		run = 0;
	uint64_t count = (run + r.len + OPERATION - 1) / OPERATION - (run + OPERATION - 1) / OPERATION;
	run += r.len;
	bytes[r.writes] += r.len;
	operations[r.writes] += count;
	bytes_at = mb_per_s > 0 ? fmax(bytes_at, full) + r.len / (mb_per_s * 1e6) : 0;
	operations_at = iops > 0 ? fmax(operations_at, full) + count / iops : 0;
	r.due = fmax(t, fmax(bytes_at, operations_at)) + latency_ms / 1e3;
	queue[head++ % QUEUE] = r;
}

static void
complete(struct request *r)
{
	if (r->writes) {
		reply(r->id, 0, &(struct fuse_write_out){ .size = r->len }, sizeof(struct fuse_write_out));
	} else {
		transfer(out, r->pos, r->len, 0);
		reply(r->id, 0, out, r->len);
	}
}

static struct fuse_attr
attributes(uint64_t node)
{
	return (struct fuse_attr){ .ino = node, .size = node == DISK ? size : 0, .nlink = 1,
		.mode = node == FUSE_ROOT_ID ? S_IFDIR | 0700 : S_IFREG | 0600 };
}

#define REPLY(type, ...) reply(h->unique, 0, &(struct type){ __VA_ARGS__ }, sizeof(struct type))

static void
serve(struct fuse_in_header *h)
{
	struct fuse_read_in *r = (void *)(h + 1);
	struct fuse_write_in *w = (void *)(h + 1);
	char *name = (char *)(h + 1), *data = (char *)(w + 1);
	int n;

	switch (h->opcode) {
	case FUSE_INIT:
		REPLY(fuse_init_out, .major = 7, .minor = 31, .max_write = REQUEST, .max_pages = REQUEST / BLOCK,
		    .flags = FUSE_ASYNC_READ | FUSE_ASYNC_DIO | FUSE_BIG_WRITES | FUSE_MAX_PAGES,
		    .max_background = QUEUE / 2, .congestion_threshold = QUEUE / 2);
		break;
	case FUSE_LOOKUP:
		n = strcmp(name, "disk") == 0 ? DISK : strcmp(name, "control") == 0 ? CONTROL : 0;
		REPLY(fuse_entry_out, .nodeid = n, .entry_valid = 86400, .attr_valid = 86400, .attr = attributes(n));
		break;
	case FUSE_GETATTR:
	case FUSE_SETATTR:
		REPLY(fuse_attr_out, .attr_valid = 86400, .attr = attributes(h->nodeid));
		break;
	case FUSE_OPEN:
		REPLY(fuse_open_out, .open_flags = h->nodeid == CONTROL ? FOPEN_DIRECT_IO : 0);
		break;
	case FUSE_READ:
		if (h->nodeid == DISK) {
			admit((struct request){ h->unique, r->offset, r->size, 0 });
			break;
		}
		n = sprintf(out, "%lu %lu %lu %lu\n", bytes[1], operations[1], bytes[0], operations[0]);
		reply(h->unique, 0, out, r->offset == 0 ? fmin(n, r->size) : 0);
		break;
	case FUSE_WRITE:
		if (h->nodeid == DISK) {
			transfer(data, w->offset, w->size, 1);
			admit((struct request){ h->unique, w->offset, w->size, 1 });
			break;
		}
		data[w->size] = '\0';
		if (sscanf(data, "reserve %d", &n) == 1 && n >= 0) {
			reserve((uint64_t)n << 20);
		} else if (sscanf(data, "%lf %lf %lf", &mb_per_s, &latency_ms, &iops) != 3) {
			reply(h->unique, EINVAL, NULL, 0);
			break;
		}
		REPLY(fuse_write_out, .size = w->size);
		break;
	case FUSE_FORGET:
	case FUSE_BATCH_FORGET:
	case FUSE_INTERRUPT:
		break;
	default:
		reply(h->unique, ENOSYS, NULL, 0);
	}
}

int
main(int argc, char **argv)
{
	if (argc != 3)
		return 2;
	size = (uint64_t)atoi(argv[2]) << 30;
	place = calloc(size / BLOCK, sizeof *place);
	store = mmap(NULL, size + BLOCK, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	fuse = open("/dev/fuse", O_RDWR | O_NONBLOCK);
	sprintf(out, "fd=%d,rootmode=40000,user_id=0,group_id=0", fuse);
	if (place == NULL || store == MAP_FAILED || fuse < 0 || mount("volume", argv[1], "fuse", 0, out) != 0) {
		perror("volume");
		return 1;
	}
	prctl(PR_SET_TIMERSLACK, 1000);
	for (;;) {
		while (tail < head && queue[tail % QUEUE].due <= now())
			complete(&queue[tail++ % QUEUE]);
		double wait = tail < head ? fmin(fmax(queue[tail % QUEUE].due - now(), 0), 0.5) : 0.5;
		if (ppoll(&(struct pollfd){ fuse, POLLIN }, 1, &(struct timespec){ 0, wait * 1e9 }, NULL) <= 0)
			continue;
		if (read(fuse, in, sizeof in - 1) > 0)
			serve((struct fuse_in_header *)in);
		else if (errno == ENODEV)
			return 0;
	}
}
