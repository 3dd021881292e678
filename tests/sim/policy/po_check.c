/* po_check.c - replays the committed metadata records into a model, and checks each against the rules before it. */
#include "tests/sim/policy/policy.h"

#define UNLIMITED (INT64_C(1) << 50)

struct topic {
	bool exists;
	struct rk_uuid id;
	int32_t partitions;
	int64_t own_bytes; /* retention.bytes; 0: not set */
	struct replicas {
		int32_t all, adding, removing;
	} replicas[PO_PARTITIONS];
};

struct state {
	struct topic topics[PO_TOPICS + PO_TENANTS]; /* the last ones are for po_forbids */
	int64_t default_bytes;
};

static struct {
	struct cl *cl;
	int64_t next_offset;
	uint64_t changes;
	int64_t rules[PO_POLICIES][PO_KEYS]; /* 0: not set. 1 stands for mode=warn and delete.enable=false */
	struct state checked, now;
	struct topic *growing; /* the latest record created it or added a partition, and more of that may follow */
} model;

static bool
selects(int policy, int topic)
{
	if (topic >= PO_TOPICS)
		return policy == PO_TENANTS || policy == topic - PO_TOPICS;
	return policy == PO_TENANTS ? topic % PO_NAMES != 0 : policy == topic / PO_NAMES;
}

static int64_t
bytes_of(const struct state *s, const struct topic *t)
{
	return !t->exists ? 0 : t->own_bytes != 0 ? t->own_bytes : s->default_bytes != 0 ? s->default_bytes : UNLIMITED;
}

static int32_t
factor_of(struct replicas r)
{
	return r.all - r.removing;
}

static bool
moves_outside(int64_t before, int64_t after, int64_t min, int64_t max)
{
	return after != before && (after < min || (max != 0 && after > max));
}

static const char *
check_topic(const int64_t *rule, const struct state *before, const struct state *after, int index)
{
	const struct topic *a = &before->topics[index], *b = &after->topics[index];

	if (!b->exists)
		return a->exists && rule[PO_DELETE] ? "delete.enable" : NULL;
	if (moves_outside(a->partitions, b->partitions, rule[PO_PARTITIONS_MIN], rule[PO_PARTITIONS_MAX]))
		return "the range of partitions";
	if (moves_outside(bytes_of(before, a), bytes_of(after, b), 0, rule[PO_BYTES_MAX]))
		return "the range of retention.bytes";
	for (int32_t i = 0; i < b->partitions; i++) {
		struct replicas old = a->replicas[i < a->partitions ? i : 0], new = b->replicas[i];
		bool cancelled = i < a->partitions && new.adding == new.removing && factor_of(new) == old.all - old.adding;
		if (!cancelled && moves_outside(factor_of(old), factor_of(new), rule[PO_FACTOR_MIN], rule[PO_FACTOR_MAX]))
			return "the range of replicas";
	}
	return NULL;
}

static int64_t
total(const struct state *s, int policy, enum po_key key)
{
	int64_t sum = 0;

	for (int i = 0; i < (int)rk_countof(s->topics); i++) {
		const struct topic *t = &s->topics[i];
		if (t->exists && selects(policy, i))
			sum += key == PO_TOTAL_TOPICS ? 1 : t->partitions * (key == PO_TOTAL_BYTES ? bytes_of(s, t) : 1);
	}
	return sum;
}

static const char *
broken_rule(const struct state *before, const struct state *after)
{
	const char *broken = NULL;

	for (int p = 0; p < PO_POLICIES; p++) {
		const int64_t *rule = model.rules[p];
		if (rule[PO_MODE])
			continue;
		for (int i = 0; i < (int)rk_countof(after->topics) && broken == NULL; i++)
			broken = selects(p, i) ? check_topic(rule, before, after, i) : NULL;
		for (enum po_key k = PO_TOTAL_TOPICS; k < PO_KEYS; k++)
			if (rule[k] != 0 && total(after, p, k) > rk_max(rule[k], total(before, p, k)))
				broken = po_keys[k].name;
	}
	return broken;
}

static void
check(void)
{
	const char *broken = broken_rule(&model.checked, &model.now);

	if (broken != NULL)
		cl_fail(model.cl, "a change before metadata offset %" PRId64 " breaks a committed policy: %s", model.next_offset,
		    broken);
	model.checked = model.now;
	model.growing = NULL;
}

const char *
po_forbids(int tenant, int32_t partitions, int32_t factor, int64_t bytes)
{
	struct state with = model.now;
	struct topic *t = &with.topics[PO_TOPICS + tenant];

	check();
	*t = (struct topic){ .exists = true, .partitions = partitions, .own_bytes = bytes < 0 ? UNLIMITED : bytes };
	for (int32_t i = 0; i < partitions; i++)
		t->replicas[i].all = factor;
	return broken_rule(&model.now, &with);
}

/* --- Records */

static struct topic *
named(struct rk_str name)
{
	if (name.len != 5 || memcmp(name.at, "p.", 2) != 0)
		return NULL;
	return &model.now.topics[(name.at[2] - 'a') * PO_NAMES + name.at[4] - '0'];
}

static struct topic *
with_id(struct rk_uuid id)
{
	for (struct topic *t = model.now.topics; t < model.now.topics + PO_TOPICS; t++)
		if (t->exists && rk_uuid_eq(t->id, id))
			return t;
	return NULL;
}

static int64_t
number(struct rk_str text)
{
	int64_t n;

	if (text.len > 0 && rk_str_int(text, &n))
		return n < 0 ? UNLIMITED : n;
	return rk_str_is(text, "warn") || rk_str_is(text, "false");
}

static void
on_config(const struct kp_config_record *r)
{
	struct topic *t = named(r->resource_name);
	char key[80];

	if (t == NULL || t != model.growing || t->partitions > 0)
		check();
	if (t != NULL && rk_str_is(r->name, "retention.bytes"))
		t->own_bytes = number(r->value);
	if (r->resource_name.len == 0 && rk_str_is(r->name, "log.retention.bytes"))
		model.now.default_bytes = number(r->value);
	for (int p = 0; p < PO_POLICIES; p++)
		for (int k = 0; k < PO_KEYS; k++) {
			snprintf(key, sizeof key, "rookery.policy.%c.%s", 'a' + p, po_keys[k].name);
			if (rk_str_is(r->name, key))
				model.rules[p][k] = number(r->value);
		}
}

static void
on_partition(const struct kp_partition_record *r)
{
	struct topic *t = with_id(r->topic_id);

	if (t != model.growing)
		check();
	if ((model.growing = t) == NULL)
		return;
	rk_assert(r->partition_id == t->partitions && t->partitions < PO_PARTITIONS);
	t->replicas[t->partitions++] = (struct replicas){ .all = r->replicas.len };
}

static void
on_partition_change(const struct kp_partition_change_record *r)
{
	struct topic *t = with_id(r->topic_id);

	if (t == NULL)
		return;
	struct replicas *to = &t->replicas[r->partition_id];
	to->all = r->replicas.len < 0 ? to->all : r->replicas.len;
	to->adding = r->adding_replicas.len < 0 ? to->adding : r->adding_replicas.len;
	to->removing = r->removing_replicas.len < 0 ? to->removing : r->removing_replicas.len;
}

/* The first node to apply an offset reports it. That node has applied all earlier offsets, so none is skipped. */
void
po_applied(int16_t type, const void *record, int64_t offset)
{
	const struct kp_topic_record *created = record;
	const struct kp_remove_topic_record *removed = record;
	struct topic *t;

	if (model.cl == NULL || offset < model.next_offset)
		return;
	if (type == KP_CONFIG_RECORD)
		on_config(record);
	else if (type == KP_PARTITION_RECORD)
		on_partition(record);
	else
		check();
	if (type == KP_PARTITION_CHANGE_RECORD)
		on_partition_change(record);
	else if (type == KP_TOPIC_RECORD && (model.growing = named(created->name)) != NULL)
		*model.growing = (struct topic){ .exists = true, .id = created->topic_id };
	else if (type == KP_REMOVE_TOPIC_RECORD && (t = with_id(removed->topic_id)) != NULL)
		*t = (struct topic){ .exists = false };
	model.changes += type == KP_CONFIG_RECORD || type == KP_PARTITION_RECORD || type == KP_REMOVE_TOPIC_RECORD;
	model.next_offset = offset + 1;
	if (model.growing == NULL)
		check();
}

uint64_t
po_changes(void)
{
	return model.changes;
}

void
po_check_start(struct cl *cl)
{
	memset(&model, 0, sizeof model);
	model.cl = cl;
}
