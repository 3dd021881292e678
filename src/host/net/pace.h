/* pace.h - how often something happened lately, as Kafka's quotas measure it (src/access/quota/quota_spent.h), and how
 * long to wait when that was too often. Arithmetic: it knows no clock and takes no memory. */
#ifndef HOST_PACE_H
#define HOST_PACE_H
#include "src/access/quota/quota_spent.h"

enum { HOST_WINDOWS_MAX = 128 };

struct host_pace {
	struct quota_credit credit;
	struct quota_held held;
	struct quota_window window[]; /* count */
};

/* quota.window.num and quota.window.size.seconds, within what is kept; a node has one. */
struct quota_span host_windows_of(int32_t num, int32_t seconds);
size_t host_pace_size(struct quota_span);
/* It happens once more: for how long it is to wait, so as not to be over so many a second (INT32_MAX: any number); at
 * most one window. refuse: what has to wait does not happen at all. Zeroed memory is a pace at which nothing has. */
int64_t host_pace_come(struct host_pace *, struct quota_span, double most, bool refuse, int64_t now_ms);
#endif
