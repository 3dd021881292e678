/* always.h - log lines that the log level does not filter. */
#ifndef RK_ALWAYS_H
#define RK_ALWAYS_H

/* Logs at INFO even if the minimum level is higher. For the audit log, which has its own switch. */
void rk_say_always(const char *fmt, ...) rk_format(1, 2);
#endif
