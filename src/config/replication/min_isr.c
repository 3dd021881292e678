/* min_isr.c - see min_isr.h. */
#include "src/config/replication/min_isr.h"
#include "src/config/inside.h"

static const struct conf_slot *
slot_of(const struct conf *c)
{
	return &c->slot[conf_index(conf_row_find(CONF_BROKERS, rk_lit(CONF_MIN_ISR)))];
}

static bool
is_placeholder(struct rk_str text)
{
	return rk_str_is(text, CONF_MIN_ISR_PLACEHOLDER);
}

static int32_t
parse(struct rk_str text)
{
	int64_t value;

	return text.len > 0 && conf_parse_int(text, &value) && value > 0 ? (int32_t)value : CONF_MIN_ISR_UNSET;
}

int32_t
conf_min_isr_of_file(const struct conf *c)
{
	return parse(rk_str_of(slot_of(c)->file));
}

int32_t
conf_min_isr_of_cluster(struct rk_str stored)
{
	return is_placeholder(stored) ? CONF_MIN_ISR_UNSET : parse(stored);
}

int32_t
conf_min_isr_of_node(const struct conf *c)
{
	const struct conf_slot *s = slot_of(c);
	bool dynamic = s->broker != NULL || (s->broker_default != NULL && !is_placeholder(rk_str_of(s->broker_default)));

	return dynamic ? c->min_insync_replicas : conf_min_isr_of_file(c);
}

struct rk_str
conf_min_isr_chosen(struct rk_str value)
{
	return is_placeholder(value) ? rk_lit(CONF_MIN_ISR_CHOSEN_ONE) : value;
}

/* An entry that has the right number keeps the sources that Kafka would show. */
static void
describe(const struct conf *c, struct conf_entry *e, int32_t factor, struct rk_arena *a)
{
	int32_t set = conf_min_isr_of_node(c), value = conf_min_isr(set, factor);

	if (e->value_source == CONF_FROM_TOPIC || parse(e->value) == value || e->synonym_count == 0)
		return;
	e->value = rk_arena_print(a, "%d", value);
	e->source = e->value_source = set == CONF_MIN_ISR_UNSET ? CONF_FROM_DEFAULT : CONF_FROM_FILE;
	e->synonyms[0] = (struct conf_synonym){ e->name, e->value, e->source };
	e->synonym_count = 1;
}

void
conf_min_isr_describe(const struct conf *c, struct conf_entries all, int32_t factor, struct rk_arena *a)
{
	for (uint32_t i = 0; i < all.count; i++)
		if (strcmp(all.at[i].name, CONF_MIN_ISR) == 0)
			describe(c, &all.at[i], factor, a);
}
