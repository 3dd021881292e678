/* clock.c - see clock.h. */
#include "src/host/clock.h"

int64_t
host_read_clock_ns(clockid_t clock)
{
	struct timespec t = { 0 };

	clock_gettime(clock, &t);
	return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

int64_t
host_clock_ms(void)
{
	return host_read_clock_ns(CLOCK_BOOTTIME) / 1000000;
}

int64_t
host_clock_us(void)
{
	return host_read_clock_ns(CLOCK_BOOTTIME) / 1000;
}

int64_t
host_wall_ns(void)
{
	return host_read_clock_ns(CLOCK_REALTIME);
}
