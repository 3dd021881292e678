/* printer.h - prints Avro keys and values as JSON, with a bounded cache of the registry's schemas. */
#ifndef HOST_PRINTER_H
#define HOST_PRINTER_H
#include "base/avro/print.h"
#include "base/list.h"
#include "src/host/registry/registry.h"

struct host_printer {
	struct host_registry registry;
	enum rk_avro_style style;
	int64_t failure_ms; /* the owner's: for how long a failed lookup is remembered; 0 at first */
	int64_t resume_ms;  /* no lookups before this time. An outage sets it; so may the owner */
	bool is_blocked;    /* the last print failed because of the registry, not the record */

	struct rk_arena settings, cache, text;
	struct rk_map schemas;
};

/* text_max is the memory for one result. False: see registry.why. It must be freed either way. */
rk_must_use bool host_printer_init(struct host_printer *p, host_registry_value *value, const void *arg,
    enum rk_avro_style style, size_t text_max);
void host_printer_free(struct host_printer *);
/* The text, which is valid until the next call, or the null string after a failure; see registry.why. The topic's
 * subject selects the registry's context, which has its own IDs. The time is monotonic. */
struct rk_str host_printer_print(struct host_printer *, struct rk_avro_frame, struct rk_str topic, bool is_key,
    int64_t now_ms);
#endif
