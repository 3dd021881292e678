/* babble.c - see babble.h. */
#include "tests/sim/clients/babble.h"
#include "protocol/batch.h"
#include "protocol/gen/join_group.h"
#include "src/config/config.h"
#include "tests/sim/world/whole.h"

enum { JOINS, IS_BRIEF, TELLS_ALL, MOODS }; /* one holds for a whole request */

/* Fields whose names have the word get what the last answer had in such a one. */
enum { MEMBER, GENERATION, PRODUCER, EPOCH, MEMBER_EPOCH };
static const char *const echoed[BABBLE_ECHOES] = { [MEMBER] = "member_id", [GENERATION] = "generation_id",
	[PRODUCER] = "producer_id", [EPOCH] = "producer_epoch", [MEMBER_EPOCH] = "member_epoch", "session_id",
	"subscription_id", "client_instance_id", "state_epoch" };

/* The first row whose word is in a field's name counts. _ is an empty text, ~ null, and @ the babbler's home. Behind =
 * stands one value for each mood. A word that starts with + applies only to the mirroring APIs. */
static const struct usual {
	const char *word, *values;
} numbers[] = {
	{ "+action", "1 2 2 3 4 4 4 5 6 7 8" }, { "+mode", "1 2 3 4 5 6" }, { "+operation", "0 1 2 3 4 5 6 7" },
	{ "+source_epoch", "0 5 2000000000" }, { "+boundary_epoch", "0 1200" }, { "+new_leader_epoch", "1 200 2000000" },
	{ "max_wait", "0 100" }, { "_timeout_ms", "6000 10000" }, { "timeout_ms", "1000" }, { "max_bytes", "100 100000" },
	{ "acks", "-1 -1 1 0" }, { "replica_id", "-1" }, { "replica_epoch", "-1" }, { "leader_epoch", "-1 -1 0" },
	{ "last_fetched", "-1" }, { "broker_id", "2" }, { "replicas", "1 1 2" }, { "replication_factor", "1 -1 0" },
	{ "num_partitions", "1 2 3" }, { "count", "1 2 4" }, { "max_records", "1 5 500" }, { "batch_size", "1 5 500" },
	{ "resource_type", "2 2 4 32 32 16" }, { "timestamp", "-1 -2 -3 -4 -5 0" }, { "iterations", "4096" },
	{ "acquire_mode", "0 1" }, { "is_renew", "0 0 0 0 0 1" }, { "acknowledge_types", "0 1 1 2 3 4" },
	{ "delivery_state", "0 2 4" }, { "first_offset", "0 0 1 2 5" }, { "offset", "0 1 2 5 9 -1" },
	{ "retention_time", "-1 5000" }, { "producer_", "-1" }, { "or_member_epoch", "-1" },
	{ "member_epoch", "=0 -1 -2" }, { "generation_id", "-1" }, { "validate_only", "0 0 0 1" }, { "enable2", "0" },
	{ "keep_prepared", "0" }, { "shutdown", "0 0 0 0 0 1" }, { "partition", "0 0 0 1 2" }, { "index", "0 0 0 1 2" },
	{ "epoch", "0 0 0 0 1" }, { "", "0 0 1 1 2" },
}, texts[] = {
	{ "+mirror", "f f f f e" }, { "+patterns", "t u v [tuv] [tuv] (" },
	{ "instance_id", "~ ~ ~ ~ i j" }, { "group", "@ @ @ @ @ @ @ g" }, { "transactional_id", "@" },
	{ "protocol_type", "consumer" }, { "regex", "~ ~ ~ ~ t.* .* _" }, { "assignor", "~ ~ uniform range" },
	{ "rack", "~ ~ r" }, { "cluster_id", "~" }, { "entity_type", "user client-id ip" },
	{ "subtopology", "0 0 0 0 1" }, { "protocol_name", "range" },
	{ "feature", "group.version share.version streams.version transaction.version" }, { "", "t t t t t u u v" },
}, lengths[] = {
	{ "+exclude", "0 0 0 1" }, { "+topic_ids", "~ ~ 1" },
	{ "source_topic_regex", "0" }, { "changelog", "0 0 1" }, { "topic_configs", "0 0 1" },
	{ "copartition", "0 0 0 1" }, { "repartition", "0 0 0 1" }, { "_tasks", "=0 ~ 1" },
	{ "topic_partitions", "=0 ~ 1" }, { "topology", "=1 ~ ~" }, { "forgotten", "=0 1 0" },
	{ "assignments", "0 0 1 2" }, { "acknowledgement_batches", "=0 0 1" }, { "acknowledge_types", "1" },
	{ "filter", "0 0 1" }, { "", "1 1 1 1 1 1 2 2 0 ~" },
};
static const char mirror_keys[] = "bootstrap.servers source.cluster.id topic.prefix topics.exclude groups.include "
    "sync.acls.enabled sync.log.start.enabled replication.factor fetch.max.bytes fetch.min.bytes throttled.rate "
    "request.timeout.ms security.protocol";
static const char config_values[] = "0 1 2 -1 100 1000 2147483647 9223372036854775807 0.5 true false compact delete "
    "compact,delete earliest latest by_duration:PT1S read_committed LogAppendTime gzip zstd t u _ ~";

static struct rk_str
one_of(struct babbler *b, const char *values)
{
	struct rk_str got = RK_STR_NULL;
	bool by_mood = *values == '=';

	values += by_mood;
	for (uint32_t n = 1; *values != '\0'; n++, values += *values == ' ') {
		struct rk_str word = { values, (int32_t)strcspn(values, " ") };
		if (by_mood ? n == b->mood + 1 : fill_chance(&b->fill, n) == 0)
			got = word;
		values += word.len;
	}
	return rk_str_is(got, "~") ? RK_STR_NULL : rk_str_is(got, "_") ? rk_lit("") : rk_str_is(got, "@") ? rk_str_of(b->home)
	    : got;
}

static struct rk_str
usual(struct babbler *b, const struct usual *row, const struct kp_field *k)
{
	while (strstr(k->name, row->word + (b->mirroring && row->word[0] == '+')) == NULL)
		row++;
	return one_of(b, row->values);
}

static struct babble_echo *
echo_of(struct babbler *b, const struct kp_field *k)
{
	if (strcmp(k->name, "generation_id_or_member_epoch") == 0) /* as it comes */
		return &b->echo[fill_chance(&b->fill, 2) == 0 ? GENERATION : MEMBER_EPOCH];
	for (uint32_t i = 0; i < BABBLE_ECHOES; i++)
		if (strstr(k->name, echoed[i]) != NULL)
			return &b->echo[i];
	return NULL;
}

static struct rk_str
config_name(struct babbler *b)
{
	uint32_t count;
	enum conf_scope scope = b->scope == 4 ? CONF_BROKERS : b->scope == 32 ? CONF_GROUPS
	    : b->scope == 16 ? CONF_CLIENT_METRICS : CONF_TOPICS;
	const struct conf_row *rows = conf_rows(scope, &count), *r;

	/* Most values of min.insync.racks would stop all writes; cluster_sim --racks changes it. */
	const struct conf_row *skipped = conf_row_find(scope, rk_lit("min.insync.racks"));
	/* mirror.read.only, which follows this row, would too; cluster_sim --mirror sets both. */
	const struct conf_row *mirror = conf_row_find(scope, rk_lit("mirror.keep.history"));
	do {
		r = &rows[fill_chance(&b->fill, count - (skipped != NULL) - 2 * (mirror != NULL))];
		r += skipped != NULL && r >= skipped;
		r += 2 * (mirror != NULL && r >= mirror);
	} while (r->mode == CONF_READ_ONLY);
	return rk_str_of(r->name);
}

static struct rk_str
text(struct babbler *b, const struct kp_desc *in, const struct kp_field *k)
{
	const char *last = strrchr(in->name, '_');

	if (strstr(in->name, "mirror_req_configs") != NULL && strcmp(k->name, "name") == 0)
		return one_of(b, mirror_keys);
	if (strcmp(last, "_configs") == 0)
		return strcmp(k->name, "value") == 0 ? one_of(b, config_values) : config_name(b);
	if (strcmp(last, "_protocols") == 0)
		return one_of(b, "range range range sticky");
	if (strcmp(last, "_ops") == 0)
		return one_of(b, "producer_byte_rate consumer_byte_rate request_percentage controller_mutation_rate");
	if (strcmp(k->name, "resource_name") == 0 && b->scope != 2)
		return one_of(b, b->scope == 4 ? "1 _" : "@");
	if (strcmp(k->name, "path") == 0)
		return rk_str_of(b->dir[fill_chance(&b->fill, 2)]);
	if (strcmp(k->name, "member_id") == 0)
		return in == &kp_join_group_req_d ? rk_lit("") : rk_str_of(b->me);
	return usual(b, texts, k);
}

static struct kp_records
records(struct babbler *b)
{
	struct sim_batch x = { .seed = b->fill.seed, .count = 1 + (int32_t)fill_chance(&b->fill, 4), .value_max = 40,
		.ms = b->wall_ms, .producer = -1, .keys = 3 };

	if (b->echo[PRODUCER].len > 0 && fill_chance(&b->fill, 3) > 0) {
		memcpy(&x.producer, b->echo[PRODUCER].bytes, sizeof x.producer);
		memcpy(&x.epoch, b->echo[EPOCH].bytes, sizeof x.epoch);
		x.attr = fill_chance(&b->fill, 3) > 0 ? KP_ATTR_TXN : 0;
		x.seq = fill_chance(&b->fill, 2) == 0 ? 0 : b->sequence;
		b->sequence = x.seq + x.count;
	}
	struct rk_str bytes = sim_batch_make(&x, b->fill.arena);
	return (struct kp_records){ .at = (uint8_t *)(uintptr_t)bytes.at, .len = bytes.len };
}

static bool
names_a_node(const struct babbler *b, const struct kp_field *k)
{
	return strcmp(k->name, "broker_id") == 0 || strcmp(k->name, "broker_ids") == 0 || strcmp(k->name, "replicas") == 0
	    || strcmp(k->name, "new_isr") == 0
	    || (b->broker_epoch != NULL && b->mood == JOINS && strcmp(k->name, "replica_id") == 0);
}

static int64_t
number(struct babbler *b, const struct kp_field *k)
{
	int64_t n;

	if (strstr(k->name, "session_epoch") != NULL)
		return fill_chance(&b->fill, 20) == 0 ? -1 : (b->session_epoch = b->mood == JOINS ? 0 : b->session_epoch + 1);
	if (b->nodes > 0 && names_a_node(b, k))
		return 1 + (b->node = fill_chance(&b->fill, b->nodes));
	if (b->broker_epoch != NULL && (strstr(k->name, "broker_epoch") != NULL || strstr(k->name, "replica_epoch") != NULL))
		return b->broker_epoch[b->node];
	rk_assert(rk_str_int(usual(b, numbers, k), &n));
	if (strcmp(k->name, "resource_type") == 0)
		b->scope = (int32_t)n;
	return k->type == KP_T_BOOL ? n % 2 != 0 : n;
}

static bool
may_be_null(const struct babbler *b, const struct kp_field *k)
{
	return b->fill.version >= k->null_from && b->fill.version <= k->null_to;
}

static void
value(struct babbler *b, const struct kp_desc *in, const struct kp_field *k, void *out)
{
	/* Both a subscription of a consumer, and an assignment. */
	static const char of_consumers[] = "\0\0\0\0\0\1\0\1t\0\0\0\0\377\377\377\377";
	const struct babble_echo *e = echo_of(b, k);
	struct rk_str s;

	bool anew = b->mood == JOINS && (e == &b->echo[MEMBER_EPOCH] || in == &kp_join_group_req_d);
	if (e != NULL && e->len > 0 && !anew && fill_chance(&b->fill, 12) > 0) {
		if (k->type == KP_T_STRING)
			*(struct rk_str *)out = (struct rk_str){ (const char *)e->bytes, e->len };
		else
			memcpy(out, e->bytes, kp_type_size(k));
		return;
	}
	switch ((enum kp_type)k->type) {
	case KP_T_STRUCT: babble_say(b, k->sub, b->fill.version, out); break;
	case KP_T_RECORDS: *(struct kp_records *)out = records(b); break;
	case KP_T_BYTES: *(struct rk_str *)out = (struct rk_str){ of_consumers, sizeof of_consumers - 1 }; break;
	case KP_T_UUID:
		*(struct rk_uuid *)out = b->topic[fill_chance(&b->fill, 2) > 0 ? 0 : fill_chance(&b->fill, BABBLE_TOPICS)];
		break;
	case KP_T_FLOAT64: *(double *)out = 1 + fill_chance(&b->fill, 100000); break;
	case KP_T_STRING:
		s = text(b, in, k);
		*(struct rk_str *)out = s.len >= 0 || (k->shape == KP_ONE && may_be_null(b, k)) ? s : rk_lit("");
		break;
	default: memcpy(out, &(int64_t){ number(b, k) }, kp_type_size(k)); break;
	}
}

static void
field(struct babbler *b, const struct kp_desc *in, const struct kp_field *k, void *out)
{
	uint32_t each = kp_type_size(k);
	int64_t len = 1;

	if (k->shape == KP_ONE) {
		value(b, in, k, out);
		return;
	}
	if (!rk_str_int(usual(b, lengths, k), &len))
		len = may_be_null(b, k) ? -1 : 1;
	if (k->shape == KP_POINTER && len >= 0)
		len = 1;
	struct kp_any a = { len < 0 ? NULL : rk_arena_get(b->fill.arena, (size_t)len, each), (int32_t)len };
	for (int32_t i = 0; i < a.len; i++)
		value(b, in, k, (char *)a.at + (size_t)i * each);
	memcpy(out, &a, k->shape == KP_ARRAY ? sizeof a : sizeof a.at);
}

void
babble_say(struct babbler *b, const struct kp_desc *d, int16_t version, void *request)
{
	if (d->family != NULL) {
		b->mood = fill_chance(&b->fill, MOODS);
		b->fill.version = version;
		b->fill.wide = 3;
		b->mirroring = strstr(d->name, "mirror") != NULL;
	}
	kp_defaults(d, request);
	for (const struct kp_field *k = d->field; k < d->field + d->count; k++)
		if (version < k->from || version > k->to || (!b->with_mirrors && strncmp(k->name, "mirror", 6) == 0))
			continue;
		else if (fill_chance(&b->fill, 1000) < b->wild)
			fill_field(&b->fill, k, (char *)request + k->at);
		else
			field(b, d, k, (char *)request + k->at);
}

static void
hear_value(struct babbler *b, const struct kp_field *k, const void *at)
{
	static const uint8_t none[sizeof(struct rk_uuid)] = { 255, 255, 255, 255, 255, 255, 255, 255 };
	struct rk_str s = k->type == KP_T_STRING ? *(const struct rk_str *)at
	    : (struct rk_str){ at, (int32_t)kp_type_size(k) };
	struct babble_echo *e = echo_of(b, k);

	if (e != NULL && s.len > 0 && s.len <= (int32_t)sizeof e->bytes
	    && (k->type == KP_T_STRING || memcmp(s.at, none, (size_t)s.len) != 0)) {
		memcpy(e->bytes, s.at, (size_t)s.len);
		e->len = s.len;
	}
}

void
babble_hear(struct babbler *b, const struct kp_desc *d, int16_t version, const void *answer)
{
	for (const struct kp_field *k = d->field; k < d->field + d->count; k++) {
		const void *at = (const char *)answer + k->at;
		int16_t error = strcmp(k->name, "error_code") == 0 ? *(const int16_t *)at : 0;
		if (error != 0 && error != RK_MEMBER_ID_REQUIRED)
			return;
		if (version >= k->from && version <= k->to && k->shape == KP_ONE && k->type != KP_T_STRUCT)
			hear_value(b, k, at);
	}
}
