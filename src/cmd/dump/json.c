/* json.c - prints a message on standard output as Kafka's tools do. */
#include "protocol/print.h"
#include "src/cmd/dump/dump.h"

void
cmd_json(const struct kp_desc *d, int16_t version, const void *msg, cmd_nested *nested)
{
	const struct kp_printer printer = {.json = {.file = stdout, .style = RK_JSON_DUMP},
	    .like_kafka = true, .format_double = cmd_double, .print_bytes = nested};

	kp_print_with(&printer, d, version, msg);
}

bool
cmd_json_bytes(const struct kp_desc *d, int16_t version, const void *p, size_t len,
    struct rk_arena *a, cmd_nested *nested)
{
	void *msg = rk_arena_get(a, 1, kp_desc_size(d));

	if (version < d->min || version > d->max || msg == NULL
	    || kp_read(d, version, p, len, a, msg, NULL) != RK_OK)
		return false;
	cmd_json(d, version, msg, nested);
	return true;
}
