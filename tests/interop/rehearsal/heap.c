/* heap.c - a library for LD_PRELOAD. Four times a second, it appends the bytes that the process has allocated to
 * the file "heap" in the working directory. This shows leaks that are too slow to show in the resident size. */
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

static void *
report(void *file)
{
	for (;; usleep(250000)) {
		struct mallinfo2 heap = mallinfo2();
		if (fprintf(file, "%zu\n", heap.uordblks + heap.hblkhd) < 0 || fflush(file) != 0)
			return NULL;
	}
}

__attribute__((constructor)) static void
start(void)
{
	sigset_t all, before;
	pthread_t thread;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	pthread_create(&thread, NULL, report, fopen("heap", "ae"));
	pthread_sigmask(SIG_SETMASK, &before, NULL);
}
