/* series.h - what clients have pushed of their own metrics, kept as the lines that Prometheus reads.
 *
 * org.apache.kafka.producer.record.error.total becomes kafka_client_producer_record_error_total, with the labels
 * client_id, client_instance_id and principal, and those of the point. Deltas are summed. A gauge lasts until a push
 * comes without it, a sum until ten have; all of a client's go when its time is over. There is room for so many series,
 * of which one client may have a quarter; what is there stays, and what finds no room is counted. No clock, no I/O. */
#ifndef ACCESS_SERIES_H
#define ACCESS_SERIES_H
#include "base/out.h"
#include "base/state/ledger.h"
#include "src/access/usage/otlp.h"

enum { SERIES_LINE_MAX = 1024 }; /* bytes of name and labels; a longer one finds no room */

struct access_push {
	struct rk_uuid instance;
	struct rk_str client_id, principal; /* any bytes */
	const struct rk_str *prefix;        /* of the names that are kept; "*": all */
	uint32_t prefixes;
	struct rk_str otlp;
	int64_t until_ms;                   /* then the client is forgotten, unless it pushes again */
	struct rk_ledger *ledger;           /* may be NULL */
	struct rk_str tenant_prefix;        /* of the client's tenant, which has a share of the series and their bytes */
};

struct access_series;
struct access_series *access_series_new(uint32_t most, uint64_t seed); /* seed: nobody can guess it */
void access_series_free(struct access_series *);                       /* NULL is harmless */
/* False: the bytes are no OTLP, and nothing has changed. */
rk_must_use bool access_series_push(struct access_series *, const struct access_push *, int64_t now_ms);
void access_series_print(struct access_series *, int64_t now_ms, struct rk_out *);
void access_series_recount(const struct access_series *, struct rk_usage *); /* adds their size; NULL is allowed */
#endif
