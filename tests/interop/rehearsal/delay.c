/* delay.c - network latency without netem, which many kernels lack. Usage: delay DEVICE MICROSECONDS
 *
 * Every packet that is routed into the TUN device comes back out of it after the delay, unchanged and in order. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { QUEUE = 1024, SECOND = 1000000000 };

static struct packet {
	int64_t due_ns;
	ssize_t len;
	char bytes[66000]; /* TCP segmentation is offloaded, which saves CPU time */
} queue[QUEUE];

static int64_t
now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (int64_t)t.tv_sec * SECOND + t.tv_nsec;
}

int
main(int argc, char **argv)
{
	struct ifreq device = {.ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR};

	if (argc != 3)
		return 2;
	int64_t delay_ns = atoll(argv[2]) * 1000;
	int tun = open("/dev/net/tun", O_RDWR);
	snprintf(device.ifr_name, sizeof device.ifr_name, "%s", argv[1]);
	if (tun < 0 || ioctl(tun, TUNSETIFF, &device) != 0 || ioctl(tun, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4) != 0) {
		perror("delay");
		exit(1);
	}
	prctl(PR_SET_TIMERSLACK, 1000);
	for (uint64_t head = 0, tail = 0;;) {
		struct packet *oldest = &queue[tail % QUEUE], *next = &queue[head % QUEUE];
		struct pollfd input = {.fd = tun, .events = head - tail < QUEUE ? POLLIN : 0};
		int64_t wait = tail < head ? oldest->due_ns - now_ns() : SECOND;

		if (wait <= 0) {
			(void)!write(tun, oldest->bytes, (size_t)oldest->len);
			tail++;
		} else if (ppoll(&input, 1, &(struct timespec){wait / SECOND, wait % SECOND}, NULL) > 0) {
			if ((next->len = read(tun, next->bytes, sizeof next->bytes)) < 0)
				exit(1);
			next->due_ns = now_ns() + delay_ns;
			head++;
		}
	}
}
