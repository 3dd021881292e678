/* coord_random.c - see coord_random.h. */
#include "tests/node/coord/coord_random.h"
#include "protocol/gen/consumer_protocol.h"
#include "src/coord/coord.h"

#define BELOW(n) sim_below(&r->dice, (int64_t)(n))
#define NAMED(part) (strstr(f->name, part) != NULL)

static bool
is_odd(struct coord_random *r)
{
	return BELOW(100) < r->odd_percent;
}

static int64_t
number(struct coord_random *r, const struct kp_field *f)
{
	int64_t max = INT64_MAX >> (64 - 8 * kp_type_size(f));
	const int64_t odd[] = { -max - 1, -3, -2, -1, 0, 1, 7, max - 2, max - 1, max, max };

	if (is_odd(r))
		return odd[BELOW(rk_countof(odd))];
	if (NAMED("timestamp"))
		return r->wall_ms - BELOW(2000);
	if (NAMED("timeout") || NAMED("max_bytes") || NAMED("retention"))
		return 10000 * (1 + BELOW(6));
	if (NAMED("member_epoch") || NAMED("generation"))
		return r->epoch;
	if (NAMED("producer_id"))
		return r->producer_id;
	if (NAMED("producer_epoch"))
		return r->producer_epoch;
	if (strcmp(f->name, "partitions") == 0 && f->shape == KP_ONE) /* of a topology's internal topic */
		return 0;
	return BELOW(NAMED("partition") || NAMED("session_epoch") ? 2 : 6);
}

static struct rk_str
text(struct coord_random *r, const struct kp_field *f, bool nullable)
{
	static const struct {
		const char *field, *word[4];
	} usual[] = { { "instance", { NULL, NULL, "i", "j" } }, { "group", { "g", "g", "g", "g" } },
		{ "protocol_type", { "consumer", "consumer", "consumer", "consumer" } },
		{ "protocol", { "t", "t", NULL, NULL } }, { "assignor", { NULL, NULL, "range", "uniform" } },
		{ "reg", { NULL, "", "t.*", ".*" } }, { "transactional_id", { "x", "x", "x", "x" } },
		{ "", { "t", "t", "t", "u" } } };
	static char longest[INT16_MAX];
	size_t i = 0;

	if (longest[0] == '\0')
		memset(longest, 'a', sizeof longest);
	if (is_odd(r)) {
		const struct rk_str odd[] = { rk_lit(""), rk_lit("\xff(\0"), rk_lit("\xfe(\0"), rk_lit("m0"),
			{ longest, sizeof longest }, RK_STR_NULL };
		return odd[BELOW(rk_countof(odd) - !nullable)];
	}
	if (NAMED("member_id") || NAMED("leader"))
		return BELOW(8) > 0 ? r->member : rk_lit("m1");
	while (!NAMED(usual[i].field))
		i++;
	const char *word = usual[i].word[BELOW(4)];
	return rk_str_of(word == NULL && !nullable ? "t" : word);
}

static struct rk_str
embedded(struct coord_random *r, const struct kp_field *f)
{
	const struct kp_desc *d = NAMED("assignment") ? &kp_consumer_protocol_assignment_d
	    : &kp_consumer_protocol_subscription_d;
	int16_t version = (int16_t)BELOW(4);

	if (is_odd(r))
		return text(r, f, false);
	return NAMED("user_data") ? rk_lit("") : coord_bytes(version, d, version, random_message(r, d, version), r->arena);
}

static void fill(struct coord_random *, const struct kp_desc *, int16_t version, char *);

static void
fill_value(struct coord_random *r, const struct kp_field *f, int16_t version, bool nullable, void *to)
{
	if (f->type == KP_T_STRUCT)
		fill(r, f->sub, version, to);
	else if (f->type == KP_T_STRING)
		*(struct rk_str *)to = text(r, f, nullable);
	else if (f->type == KP_T_BYTES)
		*(struct rk_str *)to = embedded(r, f);
	else if (f->type == KP_T_UUID && is_odd(r))
		*(struct rk_uuid *)to = (struct rk_uuid){ { (uint8_t)BELOW(2) } };
	else if (f->type == KP_T_UUID)
		*(struct rk_uuid *)to = r->topic[BELOW(4) == 0];
	else if (f->type == KP_T_BOOL)
		*(bool *)to = BELOW(4) == 0;
	else if (kp_type_size(f) == 1)
		*(int8_t *)to = (int8_t)number(r, f);
	else if (kp_type_size(f) == 2)
		*(int16_t *)to = (int16_t)number(r, f);
	else if (kp_type_size(f) == 4)
		*(int32_t *)to = (int32_t)number(r, f);
	else
		*(int64_t *)to = number(r, f);
}

static int32_t
length(struct coord_random *r, const struct kp_field *f, bool nullable)
{
	if (is_odd(r))
		return (int32_t)BELOW(5) - nullable;
	if (NAMED("regex") || NAMED("repartition") || NAMED("copartition") || NAMED("changelog"))
		return 0;
	if (nullable && r->epoch == 0 && (NAMED("_tasks") || NAMED("topic_partitions"))) /* a member joins */
		return 0;
	return BELOW(4) > 0 ? 1 : (int32_t)BELOW(3);
}

static void
fill(struct coord_random *r, const struct kp_desc *d, int16_t version, char *message)
{
	kp_defaults(d, message);
	for (const struct kp_field *f = d->field; f < d->field + d->count; f++) {
		bool nullable = version >= f->null_from && version <= f->null_to;
		void *to = message + f->at;
		if (version < f->from || version > f->to)
			continue;
		if (f->shape == KP_ONE) {
			fill_value(r, f, version, nullable, to);
		} else if (f->shape == KP_ARRAY) {
			struct kp_any *list = to;
			list->len = length(r, f, nullable);
			list->at = rk_arena_get(r->arena, (size_t)(list->len + 2), kp_type_size(f));
			for (int32_t i = 0; i < list->len; i++)
				fill_value(r, f, version, false, (char *)list->at + (size_t)i * kp_type_size(f));
		} else if (!nullable || (NAMED("topology") ? r->epoch == 0 : BELOW(2) == 0)) {
			*(void **)to = random_message(r, f->sub, version);
		}
	}
}

void *
random_message(struct coord_random *r, const struct kp_desc *d, int16_t version)
{
	char *message = rk_arena_get(r->arena, 1, d->size);

	fill(r, d, version, message);
	return message;
}
