/* periods.c - see periods.h. */
#include "src/meta/snapshot/periods.h"
#include "base/formats/escape.h"

#define TOPIC_KEY "delete.retention.ms"
#define BROKER_KEY "log.cleaner.delete.retention.ms"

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
	for (; row.len >= META_PERIOD_BYTES && all.count < META_PERIODS_MAX; row = rk_str_from(row, META_PERIOD_BYTES))
		all.at[all.count++] = (struct meta_period){ rk_max((int64_t)rk_get64(row.at), 0), (int64_t)rk_get64(row.at + 8) };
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
		if (last.retention_ms < 0 ? all->at[i].retention_ms >= 0 : all->at[i].retention_ms < last.retention_ms)
			all->at[kept++] = all->at[i];
	}
	if (kept == META_PERIODS_MAX) {
		all->at[1].retention_ms = rk_max(rk_min(all->at[0].retention_ms, all->at[1].retention_ms), 0);
		memmove(all->at, all->at + 1, (size_t)--kept * sizeof last);
	}
	all->at[kept] = last;
	all->count = kept + 1;
}

static void
end_period(const struct meta_view *v, const struct meta_topic *t, struct rk_str broker, int64_t date_ms)
{
	struct meta_periods all = meta_periods_of(v, t->id);
	char row[META_PERIODS_MAX][META_PERIOD_BYTES];
	struct rk_str value;
	int64_t ms;
	bool set = meta_config(v, META_OF_TOPIC, t->name, rk_lit(TOPIC_KEY), &value)
	    || meta_config(v, META_OF_BROKER, broker, rk_lit(BROKER_KEY), &value)
	    || meta_config(v, META_OF_BROKER, rk_lit(""), rk_lit(BROKER_KEY), &value);

	add(&all, (struct meta_period){ date_ms, set && rk_str_int(rk_str_trim(value), &ms) ? ms : -1 });
	for (int32_t i = 0; i < all.count; i++) {
		rk_put64(row[i], (uint64_t)all.at[i].end_ms);
		rk_put64(row[i] + 8, (uint64_t)all.at[i].retention_ms);
	}
	meta_periods_put(v->txn, t->id, (struct rk_str){ (const char *)row, all.count * META_PERIOD_BYTES });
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
