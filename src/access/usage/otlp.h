/* otlp.h - the numbers in what clients push (KIP-714): OpenTelemetry's MetricsData, in protobuf.
 *
 * One pass over borrowed bytes; nothing is allocated, and the depth is the schema's. Of gauges and sums each point is
 * told. Histograms, summaries and fields that are not known are passed over. */
#ifndef ACCESS_OTLP_H
#define ACCESS_OTLP_H
#include "base/str.h"

enum { OTLP_LABELS = 16 }; /* of a point, with those of its resource; more are left out */

struct otlp_label { /* an attribute whose value is a text, a whole number or true or false */
	struct rk_str key, text; /* text null: number */
	int64_t number;
};
struct otlp_point {
	struct rk_str name; /* any bytes, as the labels */
	double value;       /* may be no number */
	bool delta;         /* it is to be added to what came before */
	bool grows;         /* a sum that never falls */
	uint32_t labels;
	struct otlp_label label[OTLP_LABELS];
};
typedef void otlp_told(void *arg, const struct otlp_point *);

/* False: the bytes are no MetricsData; what stood before the fault was told. told NULL: it only looks. */
rk_must_use bool access_otlp_read(struct rk_str, otlp_told *, void *arg);
#endif
