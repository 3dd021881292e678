/* defaults.c - see defaults.h. */
#include "src/meta/mirror/defaults.h"
#include "src/config/topic.h"
#include "src/meta/mirror/store.h"
#include "src/meta/own_configs.h"
#include "src/policy/policy.h"

enum { REGISTRATION_ARENA_MAX = 64 << 20 };

/* Their positions are stored. */
static const char *const keys[META_MIRROR_DEFAULTS] = { "cleanup.policy", "retention.ms", "retention.bytes",
	"delete.retention.ms", "min.compaction.lag.ms" };

uint8_t
meta_mirror_default_bit(struct rk_str key)
{
	for (int i = 0; i < META_MIRROR_DEFAULTS; i++)
		if (key.len > 0 && key.at[0] == keys[i][0] && rk_str_is(key, keys[i]))
			return (uint8_t)(1 << i);
	return 0;
}

uint64_t
meta_mirror_policy_bits(uint8_t defaults)
{
	uint64_t bits = 0;

	for (int i = 0; i < META_MIRROR_DEFAULTS; i++)
		if (defaults >> i & 1)
			bits |= policy_config_bit(conf_row_find(CONF_TOPICS, rk_str_of(keys[i])));
	return bits;
}

static struct rk_str
broker_key(int i)
{
	return rk_str_of(conf_row_find(CONF_TOPICS, rk_str_of(keys[i]))->synonym);
}

static void
add_to_basis(struct meta_mirror_digests *basis, const struct meta_view *v, const char *broker, int64_t epoch)
{
	struct rk_str dynamic;

	for (int i = 0; i < META_MIRROR_DEFAULTS; i++) {
		if (!meta_config(v, META_OF_BROKER, rk_str_of(broker), broker_key(i), &dynamic))
			dynamic = rk_lit("none");
		uint64_t hash = rk_hash(&epoch, sizeof epoch, (uint64_t)basis->of[i]);
		basis->of[i] = (int64_t)rk_hash(dynamic.at, (size_t)dynamic.len, hash);
	}
}

struct meta_mirror_digests
meta_mirror_defaults_basis(const struct meta_view *v)
{
	struct meta_mirror_digests basis = { 0 };
	struct kp_register_broker_record b;
	struct rk_arena arena;
	char name[16];

	rk_arena_init(&arena, REGISTRATION_ARENA_MAX);
	add_to_basis(&basis, v, "", 0);
	for (int64_t id = 0; meta_broker_next(v, id, &arena, &b); id = (int64_t)b.broker_id + 1) {
		snprintf(name, sizeof name, "%" PRId32, b.broker_id);
		add_to_basis(&basis, v, name, b.broker_epoch);
		rk_arena_reset(&arena);
	}
	rk_arena_free(&arena);
	return basis;
}

static int64_t
digest(const struct meta_mirror_digests *basis, const struct conf_topic *c, int i)
{
	const int64_t values[META_MIRROR_DEFAULTS] = { c->cleanup_policy, c->retention_ms, c->retention_bytes,
		c->delete_retention_ms, c->min_compaction_lag_ms };

	return 1 + (int64_t)(rk_hash(&values[i], sizeof values[i], (uint64_t)basis->of[i]) >> 16);
}

struct meta_mirror_digests
meta_mirror_digest_defaults(const struct meta_view *v, const struct conf_topic *defaults)
{
	struct meta_mirror_digests basis = meta_mirror_defaults_basis(v), digests;

	for (int i = 0; i < META_MIRROR_DEFAULTS; i++)
		digests.of[i] = digest(&basis, defaults, i);
	return digests;
}

bool
meta_mirror_has_digests(const struct meta_view *v, struct rk_str mirror, const struct meta_mirror_digests *digests)
{
	for (int i = 0; i < META_MIRROR_DEFAULTS; i++)
		if (!meta_mirror_is_local_default(v, mirror, keys[i], digests->of[i]))
			return false;
	return true;
}

void
meta_mirror_plan_local_defaults(struct meta_plan *p, struct rk_str mirror, const int64_t *digests, int32_t count)
{
	for (int i = 0; i < META_MIRROR_DEFAULTS && i < count; i++)
		meta_mirror_plan_local_default(p, mirror, keys[i], rk_max(digests[i], 0));
}

/* Those of the candidates that are copied defaults, and whose removal changes no value. */
static uint8_t
redundant(const struct meta_view *v, struct rk_str topic, const struct meta_mirror_topic *t, uint8_t candidates,
    const struct meta_mirror_digests *basis)
{
	struct conf_topic parsed = { 0 };
	struct rk_str value;
	uint8_t found = 0;

	candidates &= meta_mirror_copied_defaults(v, rk_str_of(t->mirror), t->id);
	for (int i = 0; i < META_MIRROR_DEFAULTS; i++)
		if ((candidates >> i & 1) && meta_config(v, META_OF_TOPIC, topic, rk_str_of(keys[i]), &value)
		    && conf_topic_apply(&parsed, rk_str_of(keys[i]), value) == RK_OK
		    && meta_mirror_is_local_default(v, rk_str_of(t->mirror), keys[i], digest(basis, &parsed, i)))
			found |= (uint8_t)(1 << i);
	return found;
}

bool
meta_mirror_is_redundant_default(const struct meta_view *v, struct rk_str topic, struct rk_str key)
{
	struct meta_mirror_digests basis = meta_mirror_defaults_basis(v);
	struct meta_mirror_topic t;
	struct rk_uuid id;

	return meta_topic_id(v->txn, topic, &id, NULL) && meta_mirror_topic(v, id, &t)
	    && redundant(v, topic, &t, meta_mirror_default_bit(key), &basis) != 0;
}

void
meta_mirror_plan_drop_defaults(struct meta_plan *p, struct rk_str topic, const struct meta_mirror_topic *t,
    const struct meta_mirror_digests *basis)
{
	uint8_t dropped = redundant(&p->view, topic, t, UINT8_MAX, basis);

	for (int i = 0; i < META_MIRROR_DEFAULTS; i++)
		if (dropped >> i & 1)
			meta_plan_config(p, &(struct kp_config_record){ .resource_type = META_OF_TOPIC, .resource_name = topic,
			    .name = rk_str_of(keys[i]), .value = RK_STR_NULL });
}
