/* debezium.h - Debezium's change events, for their readers: its transformations and the PostgreSQL sink. */
#ifndef CONNECT_DEBEZIUM_H
#define CONNECT_DEBEZIUM_H
#include "src/connect/transforms/transform.h"

/* The release whose behavior rookery follows. */
#define CONNECT_DEBEZIUM_VERSION "3.7.1.Final"
#define CONNECT_DEBEZIUM_TRANSFORM(name, keys, ops) \
	{ "io.debezium.transforms." name, CONNECT_TRANSFORMATION, keys, &(ops), .version = CONNECT_DEBEZIUM_VERSION }
#define CONNECT_UNAVAILABLE_VALUE "__debezium_unavailable_value"
#define CONNECT_UNAVAILABLE_UUID "b68a35a7-17ad-35b3-af2a-ae46edb4545a"
/* With a column's name, this header of rookery's marks an unchanged TOASTed value whose type has no placeholder. */
#define CONNECT_UNCHANGED_HEADER "__rookery.unchanged."
/* On an event whose key lacks a column or its value, and so may stand for other rows. */
#define CONNECT_INCOMPLETE_KEY_HEADER "__rookery.incomplete.key"

enum connect_adjustment { CONNECT_ADJUST_NONE, CONNECT_ADJUST_AVRO, CONNECT_ADJUST_UNICODE };
#define CONNECT_ADJUSTMENT_KEY(subject) \
	{ subject ".name.adjustment.mode", CONNECT_KEY_STRING, "none", .choices = "none, avro, avro_unicode", \
	    .doc = "How characters that Avro forbids in a " subject "'s name are replaced." }
/* The name itself, or another in the arena. A schema's name keeps its dots. */
const char *connect_adjust_name(struct rk_arena *, enum connect_adjustment, const char *name, bool is_field);

struct connect_event {
	struct connect_datum before, after; /* structs or null, with struct schemas */
	char op;                            /* r, c, u, d or t */
};

/* False: the datum is not a change event. */
static inline bool
connect_event_read(struct connect_datum d, struct connect_event *event)
{
	struct connect_datum op;

	if (d.value.type != CONNECT_STRUCT || !connect_has_suffix(d.value.schema->name, "Envelope")
	    || !connect_member(d.value, "before", false, &event->before) || event->before.schema->type != CONNECT_STRUCT
	    || !connect_member(d.value, "after", false, &event->after) || event->after.schema->type != CONNECT_STRUCT
	    || !connect_member(d.value, "op", false, &op) || op.value.type != CONNECT_STRING || op.value.text.len != 1)
		return false;
	event->op = op.value.text.at[0];
	return true;
}
#endif
