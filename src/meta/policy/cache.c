/* cache.c - see cache.h. */
#include "src/meta/policy/cache.h"
#include "base/mem.h"
#include "base/wary.h"
#include "src/config/family/family.h"
#include "src/meta/policy/enforce.h"

#define RETENTION_BYTES rk_lit("retention.bytes")
enum { FAULTS_LOGGED = 10 };

uint32_t
meta_policy_configs(const struct meta_view *v, struct rk_str broker, bool (*wanted)(struct rk_str key),
    struct conf_pair **pairs)
{
	struct meta_configs it;
	uint32_t count = 0, cap = 0;

	*pairs = NULL;
	for (bool more = meta_configs_begin(&it, v, META_OF_BROKER, broker); more; more = meta_configs_next(&it))
		if (wanted(it.name))
			*(struct conf_pair *)rk_mem_room((void **)pairs, count++, &cap, sizeof **pairs) =
			    (struct conf_pair){ it.name, it.value };
	meta_configs_end(&it);
	return count;
}

void
meta_policy_read_defaults(const struct meta_plan *p, struct conf_topic *defaults)
{
	uint32_t rows, count = 0;
	const struct conf_row *row = conf_rows(CONF_TOPICS, &rows);
	struct conf_pair *pairs = rk_mem_get(rows * sizeof *pairs);

	for (uint32_t i = 0; i < rows; i++) {
		struct conf_pair *to = &pairs[count];
		to->name = rk_str_of(row[i].synonym);
		count += to->name.len > 0 && meta_config(&p->view, META_OF_BROKER, rk_lit(""), to->name, &to->value);
	}
	conf_topic_defaults_with(p->conf, pairs, count, defaults);
	rk_mem_put(pairs);
}

static void
forget_policies(struct meta_image *im)
{
	if (im->policies != NULL) {
		policy_set_free(im->policies->set);
		meta_family_clear(&im->policies->changed);
	}
	rk_mem_put(im->policies);
	im->policies = NULL;
	im->policy_stamp = 0;
}

void
meta_policy_forget(struct meta_image *im)
{
	forget_policies(im);
	if (im->tenants != NULL) {
		tenant_set_free(im->tenants->set);
		meta_family_clear(&im->tenants->changed);
	}
	rk_mem_put(im->tenants);
	im->tenants = NULL;
}

const struct tenant_set *
meta_tenants(struct meta_plan *p)
{
	struct meta_tenants *c = p->image->tenants;
	bool loaded = c != NULL;

	if (!loaded) {
		c = p->image->tenants = rk_new(struct meta_tenants);
		c->set = rk_new(struct tenant_set);
	}
	meta_tenants_refresh(&p->view, c->set, loaded ? &c->changed : NULL, NULL, NULL);
	meta_family_clear(&c->changed);
	return c->set;
}

/* Counts the lines in *logged. */
static void
log_fault(const struct policy *policy, uint32_t *logged)
{
	if (policy != NULL && policy->fault != NULL && (*logged)++ < FAULTS_LOGGED)
		rk_say(RK_WARN, "Ignoring the invalid topic policy %.100s: %s. Correct or delete it with rookery configs.",
		    policy->name.at, policy->fault);
}

static void
hash_file_key(void *hash, struct rk_str key, struct rk_str value, uint32_t line)
{
	(void)line;
	if (conf_is_policy_key(key))
		*(uint64_t *)hash += rk_hash(value.at, (size_t)value.len, rk_hash(key.at, (size_t)key.len, 0));
}

static struct policy_set *
read_all(const struct meta_plan *p, const struct policy_set *previous)
{
	struct meta_pairs pairs = { 0 };

	meta_family_read_all(&p->view, CONF_POLICY_PREFIX, &pairs);
	struct policy_set *set = policy_set_new(p->conf, pairs.at, pairs.count, previous);
	rk_mem_put(pairs.at);
	return set;
}

static void
replace_set(const struct meta_plan *p, struct meta_policies *c)
{
	struct policy_set *set = read_all(p, c->set);

	for (uint32_t i = 0, logged = 0; set != NULL && i < set->count; i++)
		if (policy_find(c->set, set->at[i]->name) != set->at[i])
			log_fault(set->at[i], &logged);
	policy_set_free(c->set);
	c->set = set;
}

static void
update_set(const struct meta_plan *p, struct meta_policies *c)
{
	struct meta_pairs pairs = { 0 };

	meta_family_read(&p->view, CONF_POLICY_PREFIX, c->changed.at, c->changed.count, false, &pairs);
	policy_set_update(c->set, p->conf, pairs.at, pairs.count);
	rk_mem_put(pairs.at);
	for (uint32_t i = 0, logged = 0; i < c->changed.count; i++)
		log_fault(policy_find(c->set, conf_family_name(CONF_POLICY_PREFIX, c->changed.at[i].name)), &logged);
	if (!rk_wary || st_failed(p->view.txn))
		return;
	struct policy_set *fresh = read_all(p, c->set);
	rk_assert(c->set->count == (fresh == NULL ? 0 : fresh->count));
	for (uint32_t i = 0; i < c->set->count; i++)
		rk_assert(fresh->at[i] == c->set->at[i] && fresh->configs == c->set->configs);
	policy_set_free(fresh);
}

static void
reload(struct meta_plan *p)
{
	struct meta_policies *c = p->image->policies;
	uint64_t file_hash = 0;

	if (c == NULL) {
		c = p->image->policies = rk_new(struct meta_policies);
		c->used_stamp = c->reserved_stamp = 1;
	}
	conf_each_file_extra(p->conf, hash_file_key, &file_hash);
	if (c->set == NULL || file_hash != c->file_hash)
		replace_set(p, c);
	else
		update_set(p, c);
	c->file_hash = file_hash;
	meta_family_clear(&c->changed);
	if (c->set == NULL || c->set->count == 0) {
		forget_policies(p->image);
		return;
	}
	int64_t retention_bytes = c->defaults.retention_bytes;
	meta_policy_read_defaults(p, &c->defaults);
	c->used_stamp += retention_bytes != c->defaults.retention_bytes;
}

struct meta_policies *
meta_policies(struct meta_plan *p)
{
	uint64_t stamp = (uint64_t)p->conf->changes + 1;

	if (p->image->policy_stamp != stamp)
		reload(p);
	p->image->policy_stamp = stamp;
	return p->image->policies;
}

/* --- Totals */

/* Reads only what the totals depend on. */
static void
read_size(const struct meta_view *v, const struct meta_policies *c, const struct meta_topic *t, struct policy_topic *to)
{
	struct conf_pair own = { RETENTION_BYTES, RK_STR_NULL };

	*to = (struct policy_topic){ .name = t->name, .partitions = t->partitions,
		.config.retention_bytes = c->defaults.retention_bytes };
	if (c->set->limits_bytes && meta_config(v, META_OF_TOPIC, t->name, own.name, &own.value))
		policy_topic_set(to, own);
}

static struct policy_usage
count_usage(const struct meta_view *v, struct meta_policies *c, const struct policy *policy)
{
	struct policy_usage usage = { { 0 } };
	uint64_t steps = c->set->steps;
	struct policy_topic size;
	struct meta_topics it;

	for (bool more = meta_topics_begin(&it, v, policy->prefix); more && rk_str_has_prefix(it.topic.name, policy->prefix);
	    more = meta_topics_next(&it))
		if (!meta_policy_exempt(it.topic.name) && policy_selects(c->set, policy, it.topic.name)) {
			read_size(v, c, &it.topic, &size);
			policy_usage_add(&usage, NULL, &size);
		}
	meta_topics_end(&it);
	c->set->steps = steps; /* the request did not choose these names */
	return usage;
}

const struct policy_usage *
meta_policy_usage(const struct meta_view *v, struct meta_policies *c, struct policy *policy)
{
	bool known = policy->used_stamp == c->used_stamp;

	rk_assert(policy->has_totals);
	if (known && !rk_wary)
		return &policy->used;
	struct policy_usage counted = count_usage(v, c, policy);
	for (int i = 0; i < POLICY_TOTALS && known && !st_failed(v->txn); i++)
		rk_assert(policy->total_max[i] < 0 || counted.of[i] == policy->used.of[i]);
	policy->used = counted;
	policy->used_stamp = c->used_stamp;
	return &policy->used;
}

static void
adjust(struct meta_policies *c, struct rk_str topic, const struct policy_topic *before,
    const struct policy_topic *after)
{
	if (meta_policy_exempt(topic))
		return;
	for (struct policy *const *p = policy_select(c->set, topic); *p != NULL; p++)
		if ((*p)->used_stamp == c->used_stamp)
			policy_usage_add(&(*p)->used, before, after);
}

static void
on_partition(const struct meta_view *v, struct meta_policies *c, const struct kp_partition_record *r)
{
	struct policy_topic before, after;
	struct meta_topic t;

	if (!meta_topic_of(v, r->topic_id, &t) || r->partition_id < t.partitions) /* mirrors rewrite existing partitions */
		return;
	read_size(v, c, &t, &before);
	after = before;
	after.partitions++;
	adjust(c, t.name, &before, &after);
}

static void
on_config(const struct meta_view *v, struct meta_policies *c, const struct kp_config_record *r)
{
	struct policy_topic before, after;
	struct meta_topic t;

	if (r->resource_type != META_OF_TOPIC || !c->set->limits_bytes || !rk_str_eq(r->name, RETENTION_BYTES)
	    || !meta_topic_named(v, r->resource_name, &t) || t.partitions == 0)
		return;
	read_size(v, c, &t, &before);
	after = before;
	after.config.retention_bytes = c->defaults.retention_bytes;
	policy_topic_set(&after, (struct conf_pair){ r->name, r->value });
	adjust(c, t.name, &before, &after);
}

static void
on_removal(const struct meta_view *v, struct meta_policies *c, const struct kp_remove_topic_record *r)
{
	struct policy_topic before;
	struct meta_topic t;

	if (!meta_topic_of(v, r->topic_id, &t))
		return;
	read_size(v, c, &t, &before);
	adjust(c, t.name, &before, NULL);
}

void
meta_policy_on_record(struct meta_plan *p, int16_t type, const void *record)
{
	struct meta_policies *c = p->image->policies;
	const struct kp_config_record *config = record;

	if (type == KP_END_TRANSACTION_RECORD || type == KP_ABORT_TRANSACTION_RECORD) {
		meta_policy_forget(p->image);
		return;
	}
	if (type == KP_CONFIG_RECORD && config->resource_type == META_OF_BROKER && config->resource_name.len <= 0) {
		p->image->policy_stamp = 0;
		if (c != NULL)
			meta_family_note(&c->changed, CONF_POLICY_PREFIX, config->name);
		if (p->image->tenants != NULL)
			meta_family_note(&p->image->tenants->changed, CONF_TENANT_PREFIX, config->name);
	}
	if (c == NULL)
		return;
	c->reserved_stamp++;
	if (type == KP_TOPIC_RECORD)
		adjust(c, ((const struct kp_topic_record *)record)->name, NULL, &(struct policy_topic){ .partitions = 0 });
	else if (type == KP_PARTITION_RECORD)
		on_partition(&p->view, c, record);
	else if (type == KP_CONFIG_RECORD)
		on_config(&p->view, c, config);
	else if (type == KP_REMOVE_TOPIC_RECORD)
		on_removal(&p->view, c, record);
}

void
meta_policy_on_request(struct meta_image *im)
{
	if (im->policies == NULL)
		return;
	im->policies->reserved_stamp++;
	im->policies->set->steps = 0;
}
