/* meter.h - who uses how much of a broker: principals, client ids and topics, each with a bound on what is remembered.
 *
 * Up to ACCESS_SERIES names of a kind have a counter of their own; what all others use is in the counter of the rest.
 * While there is room every name gets one at once. Later it goes to a name whose share of the last minutes is at least
 * one part in ACCESS_SHARE and more than twice that of the name which has to give its own up. No counter ever goes
 * back: a use is counted once, in whichever counter is the name's at that moment, and a name that gets its own again
 * goes on where that one stood. Beyond those some more names are known by their use, so that one that grows is seen;
 * the quietest of them are forgotten. A forgotten name that comes back begins at 0, as after a restart.
 *
 * What principals use is also owed to a bill (bill.h), and handed over now and then. No clock, no I/O. */
#ifndef ACCESS_METER_H
#define ACCESS_METER_H
#include "src/access/usage/bill.h"

enum access_meter_of { ACCESS_BY_PRINCIPAL, ACCESS_BY_CLIENT, ACCESS_BY_TOPIC, ACCESS_METERS };
enum { ACCESS_SERIES = 100, ACCESS_KNOWN = 1024, ACCESS_SHARE = 250 };

struct access_meter;
struct access_meter *access_meter_new(void);
void access_meter_free(struct access_meter *); /* NULL is harmless */

/* Counts one use. name may be anything that a stranger sent (null is empty): it is kept as access_name_clean has it.
 * place: where the caller's name was found the last time, 0 at first; any number is harmless. NULL: it is looked up.
 * bill: gets what is still owed for a principal that is forgotten now. */
void access_meter_count(struct access_meter *, enum access_meter_of, struct rk_str name, uint32_t *place,
    struct access_use, int64_t now_ms, struct access_bill *bill);
/* Hands over all that principals used since the last time. */
void access_meter_settle(struct access_meter *, struct access_bill *);

/* The counters, one after the other: *i is 0 at first. False: there are no more. name lives until the next count. */
bool access_meter_next(const struct access_meter *, enum access_meter_of, uint32_t *i, struct rk_str *name,
    struct access_use *);
uint64_t access_meter_forgotten(const struct access_meter *); /* names that have made room for others */
struct access_use access_meter_rest(const struct access_meter *, enum access_meter_of);
#endif
