/* quota_metrics.c - what those used lately who have quotas, under the names that Kafka's boards read. Like Kafka, it
 * tells of nobody where there is no quota of a kind, and a budget that several share has the empty text for what they
 * differ in. */
#include "base/formats/metric_text.h"
#include "src/access/usage/meter.h"
#include "src/node/inside.h"
#include "src/node/metrics/metrics.h"

static const struct {
	enum quota_kind kind;
	const char *name, *rate;
} rows[] = {
	{ QUOTA_PRODUCE, "produce", "byte_rate" },
	{ QUOTA_FETCH, "fetch", "byte_rate" },
	{ QUOTA_REQUEST, "request", "request_time" },
};

static void
head(struct rk_out *o, const char *name, const char *what)
{
	char metric[80];

	snprintf(metric, sizeof metric, "kafka_server_%s_%s", name, what);
	rk_out_print(o, "%s", rk_metric_header(metric));
}

static void
line(struct rk_out *o, const char *name, const char *what, const struct quota_had *had, double value)
{
	char text[4 * ACCESS_NAME_MAX + 400];
	size_t n = (size_t)snprintf(text, sizeof text, "kafka_server_%s_%s{client_id=\"", name, what);

	n += access_name_label(text + n, had->client);
	n += (size_t)snprintf(text + n, sizeof text - n, "\",user=\"");
	n += access_name_label(text + n, had->user);
	n += (size_t)snprintf(text + n, sizeof text - n, "\"} %.17g\n", value);
	rk_assert(n < sizeof text);
	rk_out_put(o, text, (uint32_t)n);
}

/* Labels are cleaned and cut, so that different names can have the same labels. Their budgets become one series, with
 * the sum of the rates and the longest throttle time. Returns the number of series. */
static uint32_t
merge_equal_labels(struct quota_had *had, uint32_t count, struct rk_arena *a)
{
	char clean[ACCESS_NAME_MAX];
	uint32_t kept = 0;

	for (uint32_t i = 0; i < count; i++) {
		struct quota_had next = had[i];
		uint32_t k = 0;
		next.user = rk_arena_str(a, access_name_clean(next.user, clean));
		next.client = rk_arena_str(a, access_name_clean(next.client, clean));
		while (k < kept && !(rk_str_eq(had[k].user, next.user) && rk_str_eq(had[k].client, next.client)))
			k++;
		if (k == kept) {
			had[kept++] = next;
			continue;
		}
		had[k].rate += next.rate;
		had[k].silent_ms = next.silent_ms > had[k].silent_ms ? next.silent_ms : had[k].silent_ms;
	}
	return kept;
}

void
node_quota_metrics(struct node *n, struct rk_out *o)
{
	struct quota_had had[QUOTA_SHOWN];

	for (uint32_t i = 0; i < rk_countof(rows); i++) {
		const char *name = rows[i].name;
		uint32_t count = n->shared.quotas == NULL || !access_quota_any(n->shared.quotas, rows[i].kind)
		    ? 0 : access_quota_show(n->shared.quotas, rows[i].kind, rk_now(n->env), had);
		count = merge_equal_labels(had, count, o->arena);
		if (count > 0)
			head(o, name, rows[i].rate);
		for (uint32_t k = 0; k < count; k++)
			line(o, name, rows[i].rate, &had[k], had[k].rate);
		if (count > 0)
			head(o, name, "throttle_time");
		for (uint32_t k = 0; k < count; k++)
			line(o, name, "throttle_time", &had[k], had[k].silent_ms);
	}
}
