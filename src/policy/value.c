/* value.c - the values that rules compare: each property of a topic as an ordered integer. */
#include <math.h>
#include "src/config/replication/min_isr.h"
#include "src/policy/inside.h"

enum {
#define TOPIC(field, ...) ROW_##field,
#include "src/config/topic.tbl"
#undef TOPIC
	ROWS
};
_Static_assert(ROWS <= 64, "each topic config has a bit in a uint64_t");
enum { SAME_AS_RETENTION = -2 };

const struct conf_row *
policy_subject_row(int subject)
{
	uint32_t count;

	rk_assert(subject < ROWS);
	return subject < 0 ? NULL : conf_rows(CONF_TOPICS, &count) + subject;
}

int
policy_subject(const char *config)
{
	const struct conf_row *row = conf_row_find(CONF_TOPICS, rk_str_of(config));

	rk_assert(row != NULL);
	return (int)(row - policy_subject_row(0));
}

const char *
policy_subject_name(int subject)
{
	return subject == POLICY_OF_PARTITIONS ? "the partition count"
	    : subject == POLICY_OF_FACTOR ? "the replication factor" : policy_subject_row(subject)->name;
}

uint64_t
policy_config_bit(const struct conf_row *row)
{
	return UINT64_C(1) << (row - policy_subject_row(0));
}

/* Reassignment tools must be able to set the other lists, which name the throttled replicas. */
bool
policy_config_is_ruled(const struct conf_row *row)
{
	return row->type != CONF_LIST || row == policy_subject_row(ROW_cleanup_policy);
}

void
policy_topic_set(struct policy_topic *t, struct conf_pair pair)
{
	const struct conf_row *row = conf_row_find(CONF_TOPICS, pair.name);

	if (row != NULL && policy_config_is_ruled(row) && conf_topic_apply(&t->config, pair.name, pair.value) == RK_OK)
		t->overrides |= policy_config_bit(row);
}

/* The config whose value can take the place of this one's; otherwise the subject itself. */
static int
substitute(int subject)
{
	return subject == ROW_local_retention_ms ? ROW_retention_ms
	    : subject == ROW_local_retention_bytes ? ROW_retention_bytes
	    : subject == ROW_segment_bytes ? ROW_internal_segment_bytes : subject;
}

uint64_t
policy_subject_configs(int subject)
{
	return subject < 0 ? 0 : UINT64_C(1) << subject | UINT64_C(1) << substitute(subject);
}

static bool
can_be_unlimited(int subject)
{
	return substitute(subject) == ROW_retention_ms || substitute(subject) == ROW_retention_bytes
	    || subject == ROW_remote_copy_lag_ms || subject == ROW_remote_copy_lag_bytes;
}

/* The bits of positive doubles have the order of their values. Kafka accepts NaN as a ratio. */
static int64_t
ordered(double ratio)
{
	int64_t bits;

	memcpy(&bits, &ratio, sizeof bits);
	return isnan(ratio) ? INT64_MAX : rk_max(bits, 0);
}

int64_t
policy_stored_value(int subject, const struct conf_topic *config)
{
	const struct conf_row *row = policy_subject_row(subject);
	const void *field = (const char *)config + row->at;

	switch (row->type) {
	case CONF_INT:
		return *(const int32_t *)field;
	case CONF_LONG:
		return *(const int64_t *)field;
	case CONF_DOUBLE:
		return ordered(*(const double *)field);
	default:
		return *(const uint8_t *)field;
	}
}

bool
policy_configs_differ(uint64_t configs, const struct conf_topic *a, const struct conf_topic *b)
{
	for (int i = 0; i < ROWS; i++)
		if ((configs >> i & 1) && policy_stored_value(i, a) != policy_stored_value(i, b))
			return true;
	return false;
}

int64_t
policy_value(int subject, const struct policy_topic *t)
{
	if (subject < 0)
		return subject == POLICY_OF_PARTITIONS ? t->partitions : t->replication_factor;
	int64_t value = policy_stored_value(subject, &t->config);
	if (subject == ROW_min_insync_replicas)
		return conf_min_isr((int32_t)value, (int32_t)t->replication_factor);
	if (subject == ROW_segment_bytes ? t->config.internal_segment_bytes != CONF_NULL_INT : value == SAME_AS_RETENTION)
		value = policy_stored_value(substitute(subject), &t->config);
	return value < 0 && can_be_unlimited(subject) ? INT64_MAX : value;
}

bool
policy_value_parse(int subject, struct rk_str text, int64_t *value)
{
	struct policy_topic t = { .config.internal_segment_bytes = CONF_NULL_INT };
	const struct conf_row *row = policy_subject_row(subject);

	if (row == NULL)
		return rk_str_int(text, value) && *value >= 1 && *value <= INT32_MAX;
	if (text.len <= 0 || conf_topic_apply(&t.config, rk_str_of(row->name), text) != RK_OK)
		return false;
	*value = policy_value(subject, &t);
	if (row->type == CONF_DOUBLE)
		return *value != INT64_MAX;
	return !can_be_unlimited(subject) || policy_stored_value(subject, &t.config) >= -1;
}

const char *
policy_value_text(int subject, int64_t value, char to[POLICY_VALUE_TEXT])
{
	static const char *const cleanup[] = { "empty", "compact", "delete", "compact,delete" };
	const struct conf_row *row = policy_subject_row(subject);
	double ratio;

	switch (row == NULL ? CONF_INT : row->type) {
	case CONF_BOOLEAN:
		return value != 0 ? "true" : "false";
	case CONF_LIST:
		return cleanup[value & (CONF_COMPACT | CONF_DELETE)];
	case CONF_STRING: {
		const char *word = row->valid + 1; /* "[a, b, c]" */
		for (; value > 0; value--)
			word += strcspn(word, " ") + 1;
		return rk_str_copy(to, POLICY_VALUE_TEXT, (struct rk_str){ word, (int32_t)strcspn(word, ",]") });
	}
	case CONF_DOUBLE:
		memcpy(&ratio, &value, sizeof ratio);
		snprintf(to, POLICY_VALUE_TEXT, "%.15g", ratio);
		return to;
	default:
		snprintf(to, POLICY_VALUE_TEXT, "%" PRId64, value);
		return value == INT64_MAX && can_be_unlimited(subject) ? "-1 (unlimited)" : to;
	}
}

bool
policy_rule_allows(const struct policy_rule *r, int64_t value)
{
	int64_t bits = 0;

	if (r->bound != POLICY_VALUES)
		return r->bound == POLICY_MIN ? value >= r->values[0] : value <= r->values[0];
	for (uint32_t i = 0; i < r->count; i++) {
		if (r->values[i] == value)
			return true;
		bits |= r->values[i];
	}
	return r->subject == ROW_cleanup_policy && value == bits;
}

static void
add_topic(struct policy_usage *u, const struct policy_topic *t, int sign)
{
	if (t == NULL)
		return;
	u->of[POLICY_TOPICS] += sign;
	u->of[POLICY_PARTITIONS] += sign * t->partitions;
	u->of[POLICY_RETENTION_BYTES] += (__int128_t)policy_value(ROW_retention_bytes, t) * sign * t->partitions;
}

void
policy_usage_add(struct policy_usage *u, const struct policy_topic *before, const struct policy_topic *after)
{
	add_topic(u, before, -1);
	add_topic(u, after, 1);
}
