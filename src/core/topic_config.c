/* topic_config.c - a topic's effective configs, and the rules for its logs that follow from them. */
#include "src/core/inside.h"
#include "src/meta/policy/state_topics.h"
#include "storage/remote/segment.h"

static void
rules_of(struct st_rules *r, const struct conf_topic *f)
{
	*r = (struct st_rules){
	    .segment_bytes = f->internal_segment_bytes == CONF_NULL_INT ? f->segment_bytes
									: rk_max(f->internal_segment_bytes, 1),
	    .segment_ms = rk_min(f->segment_ms,
		(f->cleanup_policy & CONF_COMPACT) != 0 ? f->max_compaction_lag_ms : INT64_MAX),
	    .segment_jitter_ms = f->segment_jitter_ms,
	    .segment_index_bytes = f->segment_index_bytes,
	    .index_interval_bytes = f->index_interval_bytes,
	    .retention_bytes = rk_max(f->retention_bytes, -1),
	    .retention_ms = f->retention_ms,
	    .flush_messages = f->flush_messages,
	    .flush_ms = f->flush_ms,
	    .file_delete_delay_ms = f->file_delete_delay_ms,
	    .record_max = f->max_decompressed_message_bytes,
	    .preallocate = f->preallocate,
	    .delete_old = (f->cleanup_policy & CONF_DELETE) != 0,
	    .compact = (f->cleanup_policy & CONF_COMPACT) != 0,
	    .cached = f->write_caching,
	};
}

/* Only its coordinator decides which records of a state topic are obsolete. The group and transaction coordinators
 * replace a key's record; the others delete the records before a snapshot themselves. */
static void
protect_state(struct rk_str topic, struct conf_topic *f)
{
	if (!meta_topic_holds_state(topic))
		return;
	bool keyed = rk_str_is(topic, "__consumer_offsets") || rk_str_is(topic, "__transaction_state");
	f->cleanup_policy = keyed ? CONF_COMPACT : CONF_DELETE;
	f->retention_bytes = f->retention_ms = -1;
	f->write_caching &= !rk_str_is(topic, ST_REMOTE_TOPIC); /* a lost record would lose a segment */
}

/* A mirror topic's copy of a limit may be outdated, so it deletes only what its source has deleted. */
static void
leave_retention_to_source(struct core_topic *t, const struct meta_view *view)
{
	struct core_mirror_limits *last = &t->core->mirror_limits;
	struct meta_mirror_topic m;

	if (!meta_mirror_topic(view, t->id, &m) || !(meta_mirror_read_only(m.state) || m.unconfirmed))
		return;
	int64_t offset = meta_applied(view, &(int32_t){ 0 });
	if (offset != last->metadata_offset || strcmp(m.mirror, last->mirror) != 0) {
		memcpy(last->mirror, m.mirror, sizeof last->mirror);
		last->metadata_offset = offset;
		last->at_source = meta_mirror_source_retention(view, rk_str_of(m.mirror));
	}
	if (last->at_source.ms)
		t->rules.retention_ms = -1;
	if (last->at_source.bytes)
		t->rules.retention_bytes = -1;
}

void
core_topic_configure(struct core_topic *t, const struct meta_view *view)
{
	struct core *c = t->core;
	const struct conf_topic *old = t->conf;
	struct meta_configs it;
	struct conf_topic f = *conf_cached_topic(c->conf, &c->defaults);

	bool more = meta_configs_begin(&it, view, 2, t->name);
	for (; more; more = meta_configs_next(&it))
		if (conf_topic_apply(&f, it.name, it.value) != RK_OK)
			rk_say(RK_WARN,
			    "Topic %s has the config %.*s=%.*s, which is unknown or invalid on this node. Using the default. Set a valid "
			    "value, or upgrade this node.",
			    t->name.at, it.name.len, it.name.at,
			    it.value.len < 0 ? 0 : it.value.len, it.value.at);
	protect_state(t->name, &f);
	t->conf = conf_pool_hold(&c->pool, &f); /* texts are borrowed from the view until here */
	meta_configs_end(&it);
	for (uint32_t i = 0; old != t->conf && i < t->partitions; i++)
		if (t->partition[i] != NULL)
			t->partition[i]->cleaned_seen = -1;
	if (old != NULL)
		conf_pool_drop(&c->pool, old);
	core_tiering_before_rules(t);
	rules_of(&t->rules, t->conf);
	/* A producer of old records needs time to retry. The whole period would make a new copy keep all past producers. */
	t->rules.producer_age_max_ms = c->conf->producer_id_expiration_ms - c->conf->producer_id_expiration_ms / 24;
	leave_retention_to_source(t, view);
	core_tiering_configured(t, view);
	for (uint32_t i = 0; i < t->partitions; i++)
		if (t->partition[i] != NULL)
			core_notify_config(t->partition[i], CORE_TOPIC_CONFIG);
	rk_assert(t->conf != NULL && t->rules.segment_bytes > 0);
	rk_assert(t->rules.retention_bytes >= -1 && t->rules.retention_ms >= -1);
}

void
core_tiering_release(struct core_topic *t)
{
	struct meta_view view;

	meta_view_begin(core_image(t->core), &view);
	core_topic_configure(t, &view);
	meta_view_end(&view);
}
