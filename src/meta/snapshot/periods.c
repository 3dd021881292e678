/* periods.c - see periods.h. */
#include "src/meta/snapshot/periods.h"
#include "base/formats/escape.h"
#include "src/config/topic.h"

#define TOPIC_KEY "delete.retention.ms"
#define BROKER_KEY "log.cleaner.delete.retention.ms"
_Static_assert(META_PERIODS_MAX <= 8, "the flags fit in one byte");

struct meta_key
meta_periods_key(struct rk_uuid topic)
{
	struct meta_key key;

	key.len = 0;
	meta_key_raw(&key, "periods", sizeof "periods");
	meta_key_raw(&key, topic.id, sizeof topic.id);
	return key;
}

struct meta_periods
meta_periods_of(const struct meta_view *v, struct rk_uuid topic)
{
	struct meta_key key = meta_periods_key(topic);
	struct meta_periods all = { .count = 0 };
	struct rk_str row;

	if (!st_get(v->txn, META_NODE, meta_key_str(&key), &row))
		return all;
	unsigned flags = row.len % META_PERIOD_BYTES == 0 ? 0 : (uint8_t)row.at[row.len - row.len % META_PERIOD_BYTES];
	for (; row.len >= META_PERIOD_BYTES && all.count < META_PERIODS_MAX; row = rk_str_from(row, META_PERIOD_BYTES)) {
		all.at[all.count++] = (struct meta_period){ rk_max((int64_t)rk_get64(row.at), 0), (int64_t)rk_get64(row.at + 8),
			(flags & 1) != 0 };
		flags >>= 1;
	}
	return all;
}

void
meta_periods_put(struct st_txn *txn, struct rk_uuid topic, struct rk_str row)
{
	struct meta_key key = meta_periods_key(topic);

	if (row.len > 0)
		st_put(txn, META_NODE, meta_key_str(&key), row);
	else
		st_del(txn, META_NODE, meta_key_str(&key));
}

/* A period is redundant once a later one has kept tombstones no longer. Merging two errs towards a loss. */
static void
add(struct meta_periods *all, struct meta_period last)
{
	int32_t kept = 0;

	for (int32_t i = 0; i < all->count; i++) {
		last.end_ms = rk_max(last.end_ms, all->at[i].end_ms);
		if ((last.default_policy && !all->at[i].default_policy)
		    || (last.retention_ms < 0 ? all->at[i].retention_ms >= 0 : all->at[i].retention_ms < last.retention_ms))
			all->at[kept++] = all->at[i];
	}
	if (kept == META_PERIODS_MAX) {
		all->at[1].retention_ms = rk_max(rk_min(all->at[0].retention_ms, all->at[1].retention_ms), 0);
		all->at[1].default_policy &= all->at[0].default_policy;
		memmove(all->at, all->at + 1, (size_t)--kept * sizeof last);
	}
	all->at[kept] = last;
	all->count = kept + 1;
}

static bool
compacts(struct rk_str policy)
{
	struct conf_topic c = { .cleanup_policy = CONF_COMPACT };

	return conf_topic_apply(&c, rk_lit("cleanup.policy"), policy) != RK_OK || (c.cleanup_policy & CONF_COMPACT) != 0;
}

static bool
dynamic_default(const struct meta_view *v, struct rk_str broker, struct rk_str key, struct rk_str *value)
{
	return meta_config(v, META_OF_BROKER, broker, key, value) || meta_config(v, META_OF_BROKER, rk_lit(""), key, value);
}

static struct meta_period
current_period(const struct meta_view *v, const struct meta_topic *t, struct rk_str broker, int64_t date_ms)
{
	struct meta_period p = { .end_ms = date_ms, .retention_ms = -1 };
	struct rk_str value;
	int64_t ms;

	if ((meta_config(v, META_OF_TOPIC, t->name, rk_lit(TOPIC_KEY), &value)
	    || dynamic_default(v, broker, rk_lit(BROKER_KEY), &value)) && rk_str_int(rk_str_trim(value), &ms) && ms >= 0)
		p.retention_ms = rk_min(ms, INT64_MAX - 1);
	if (!meta_config(v, META_OF_TOPIC, t->name, rk_lit("cleanup.policy"), &value))
		p.default_policy = !dynamic_default(v, broker, rk_lit("log.cleanup.policy"), &value) || !compacts(value);
	else if (!compacts(value))
		p.retention_ms = INT64_MAX;
	return p;
}

static bool
is_compacted(struct meta_period p)
{
	return !p.default_policy && p.retention_ms < INT64_MAX;
}

static void
end_period(const struct meta_view *v, const struct meta_topic *t, struct rk_str broker, int64_t date_ms)
{
	struct meta_periods all = meta_periods_of(v, t->id);
	struct meta_period last = current_period(v, t, broker, date_ms);
	uint8_t row[META_PERIODS_ROW_MAX], flags = 0;
	int32_t len = 0;

	if (all.count > 0 && broker.len <= 0 && all.at[all.count - 1].end_ms == date_ms
	    && !is_compacted(all.at[all.count - 1]) && is_compacted(last))
		return; /* the same batch has enabled compaction, so these values never applied together */
	add(&all, last);
	for (int32_t i = 0; i < all.count; i++) {
		const struct meta_period *p = &all.at[i];
		rk_put64(row + len, (uint64_t)p->end_ms);
		rk_put64(row + len + 8, (uint64_t)p->retention_ms);
		len += META_PERIOD_BYTES;
		flags |= (uint8_t)(p->default_policy ? 1 << i : 0);
	}
	row[len++] = flags;
	meta_periods_put(v->txn, t->id, (struct rk_str){ (const char *)row, len });
}

void
meta_periods_note(struct st_txn *txn, const struct kp_config_record *r, int64_t date_ms)
{
	const struct meta_view v = { txn };
	struct meta_topic t;

	/* A new topic gets its configs before its partitions. */
	if (r->resource_type == META_OF_TOPIC && (rk_str_is(r->name, TOPIC_KEY) || rk_str_is(r->name, "cleanup.policy"))
	    && meta_topic_named(&v, r->resource_name, &t) && t.partitions > 0)
		end_period(&v, &t, rk_lit(""), date_ms);
	if (r->resource_type == META_OF_BROKER && (rk_str_is(r->name, BROKER_KEY) || rk_str_is(r->name, "log.cleanup.policy")))
		for (struct rk_uuid id = { { 0 } }; meta_topic_id_after(&v, &id) && meta_topic_of(&v, id, &t);)
			end_period(&v, &t, r->resource_name, date_ms);
}
