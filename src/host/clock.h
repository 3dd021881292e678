/* clock.h - the machine's clocks, for any thread. See "Clocks" in doc/internals/architecture.md. */
#ifndef HOST_CLOCK_H
#define HOST_CLOCK_H

int64_t host_clock_ms(void); /* monotonic; it includes the time that the machine was suspended */
int64_t host_clock_us(void); /* the same clock */
int64_t host_wall_ns(void);
int64_t host_read_clock_ns(clockid_t);
#endif
