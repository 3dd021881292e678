/* telemetry.h - what GetTelemetrySubscriptions and PushTelemetry share (KIP-714): which metrics are wanted of a client,
 * and how often it may come.
 *
 * Subscriptions are the configs of type client-metrics; they are read anew for each request. What is known of a client
 * lives and ends with its connection; what it has pushed outlives that (src/access/usage/series.h). */
#ifndef API_TELEMETRY_H
#define API_TELEMETRY_H
#include "src/api/api.h"

struct api_wanted {
	struct rk_str *prefix; /* of names, ascending, each once; "*" stands alone. In the call's arena */
	uint32_t prefixes;
	int32_t interval_ms;
	int32_t id; /* another when one of the above is */
};

/* Whether clients are told of the two APIs: there is a /metrics to show what they push. */
bool api_telemetry_offered(const struct conf *);
/* The client has said what it is. */
void api_telemetry_software(struct api_call *, struct rk_str name, struct rk_str version);
/* What is wanted of the caller under that instance id, and how its requests went since either was another. */
struct access_app *api_telemetry_client(struct api_call *, struct rk_uuid instance, struct api_wanted *);
/* When no worker runs any more: finishes the pushes that still wait for one. */
void api_telemetry_close(struct api_shared *);
#endif
