/* syncs.c - what the ways to stable storage cost on one disk, without a server around them.
 *
 *	syncs FOLDER [MS]
 *
 * A round brings so many bytes of each of so many partitions to stable storage. Each way has MS (500) for each load;
 * a cell is the time and the CPU time of a round in microseconds. What the way puts off (the segments' own sync, the
 * making ready of blocks) is counted, too. */
#include "tests/bench/plain.h"

enum { PARTS = 6, PAGE = 4096, RING = 16 << 20, READY = 4 << 20 };
enum way { CACHE, APPEND, PREPARED, SYNCFS, JOURNAL, DIRECT, WAYS };
static const char *const name[WAYS] = { "page cache, one sync at the end", "append, a sync each",
	"into blocks made ready, a sync each", "append, one syncfs", "journal through the page cache",
	"journal, O_DIRECT and O_DSYNC" };
static const struct load {
	int parts, bytes;
} load[] = { { 1, 200 }, { 1, 16384 }, { 6, 200 }, { 6, 16384 }, { 1, 262144 }, { 1, 1048576 } };
static _Alignas(PAGE) char bytes[READY];

static void
put(int fd, off_t pos, int len)
{
	must(pwrite(fd, bytes, (size_t)len, pos) == len, "write");
}

static void
measure(const char *folder, enum way way, struct load l, double ms)
{
	int fd[PARTS], ring = nameless(folder, way == DIRECT ? O_DIRECT | O_DSYNC : 0);
	int each = (l.parts * l.bytes + PAGE) / PAGE * PAGE;
	off_t rounds = 0, ready = 0;

	for (off_t at = 0; at < RING && way >= JOURNAL; at += way == DIRECT ? READY : PAGE)
		put(ring, at, way == DIRECT ? READY : PAGE);
	for (int i = 0; i < l.parts; i++)
		fd[i] = nameless(folder, 0);
	must(syncfs(ring) == 0, "syncfs");
	double began = us(CLOCK_MONOTONIC), cpu = us(CLOCK_PROCESS_CPUTIME_ID);
	for (; us(CLOCK_MONOTONIC) - began < ms * 1000 && rounds * each < 32 * (off_t)RING; rounds++) {
		for (off_t to = ((rounds + 1) * l.bytes / READY + 1) * READY; way == PREPARED && ready < to; ready += PAGE)
			for (int i = 0; i < l.parts; i++)
				put(fd[i], ready, PAGE);
		for (int i = 0; i < l.parts; i++)
			put(fd[i], rounds * l.bytes, l.bytes);
		for (int i = 0; i < l.parts && (way == APPEND || way == PREPARED); i++)
			must(fdatasync(fd[i]) == 0, "fdatasync");
		if (way >= JOURNAL)
			put(ring, rounds % (RING / each) * each, each);
		must(way != JOURNAL || fdatasync(ring) == 0, "fdatasync");
		must(way != SYNCFS || syncfs(ring) == 0, "syncfs");
	}
	for (int i = 0; i < l.parts; i++)
		must(fdatasync(fd[i]) == 0, "fdatasync");
	printf(" %.0f / %.0f |", (us(CLOCK_MONOTONIC) - began) / (double)rounds,
	    (us(CLOCK_PROCESS_CPUTIME_ID) - cpu) / (double)rounds);
	for (int i = 0; i < l.parts; i++)
		close(fd[i]);
	close(ring);
}

int
main(int argc, char **argv)
{
	if (argc < 2) {
		fprintf(stderr, "usage: syncs FOLDER [MS]\n");
		return 2;
	}
	memset(bytes, 'x', sizeof bytes);
	printf("| way |");
	for (size_t i = 0; i < rk_countof(load); i++)
		printf(" %d × %d B |", load[i].parts, load[i].bytes);
	for (enum way w = 0; w < WAYS; w++) {
		printf("\n| %s |", name[w]);
		for (size_t i = 0; i < rk_countof(load); i++)
			measure(argv[1], w, load[i], argc > 2 ? atof(argv[2]) : 500);
	}
	printf("\n");
	return 0;
}
