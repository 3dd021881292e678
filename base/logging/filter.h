/* filter.h - lets a program rewrite its log messages. */
#ifndef RK_LOG_FILTER_H
#define RK_LOG_FILTER_H
/* The function gets each message in a buffer of that size, in the thread that logs it. It must not log. */
void rk_log_filter(void (*)(char *message, size_t size));
#endif
