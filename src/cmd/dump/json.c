/* json.c - prints a message on standard output as Kafka's tools do. */
#include "protocol/print.h"
#include "src/cmd/dump/dump.h"
#include "src/cmd/jread.h"

struct kp_printer
cmd_json_printer(cmd_nested *nested)
{
	return (struct kp_printer){.json = cmd_jackson_writer(stdout), .like_kafka = true,
	    .format_double = cmd_double, .print_value = nested};
}

void
cmd_json(const struct kp_desc *d, int16_t version, const void *msg, cmd_nested *nested)
{
	const struct kp_printer printer = cmd_json_printer(nested);

	kp_print_with(&printer, d, version, msg);
}

const void *
cmd_dump_read(const struct kp_desc *d, int16_t version, const void *p, size_t len, struct rk_arena *a)
{
	void *msg = rk_arena_get(a, 1, kp_desc_size(d));

	if (version < d->min || version > d->max || msg == NULL || kp_read(d, version, p, len, a, msg, NULL) != RK_OK)
		return NULL;
	return msg;
}

bool
cmd_json_bytes(const struct kp_desc *d, int16_t version, const void *p, size_t len,
    struct rk_arena *a, cmd_nested *nested)
{
	const void *msg = cmd_dump_read(d, version, p, len, a);

	if (msg == NULL)
		return false;
	cmd_json(d, version, msg, nested);
	return true;
}
