/* set.c - groups configs into policies, and finds a topic's policies through an index of their prefixes. */
#include "base/mem.h"
#include "src/policy/inside.h"

/* --- The two sorted arrays */

/* The index of the first policy that is not before the folded prefix (ignored if null) and the name. */
static uint32_t
position(struct policy *const *at, uint32_t count, struct rk_str prefix, struct rk_str name)
{
	uint32_t low = 0;

	for (uint32_t high = count; low < high;) {
		uint32_t middle = low + (high - low) / 2;
		int order = prefix.len < 0 ? 0 : rk_str_cmp(at[middle]->folded_prefix, prefix);
		if ((order != 0 ? order : rk_str_cmp(at[middle]->name, name)) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

struct policy *
policy_find(const struct policy_set *s, struct rk_str name)
{
	if (s == NULL)
		return NULL;
	uint32_t i = position(s->at, s->count, RK_STR_NULL, name);
	return i < s->count && rk_str_eq(s->at[i]->name, name) ? s->at[i] : NULL;
}

static void
place(struct policy **at, uint32_t *count, struct policy *p, struct rk_str prefix, bool add)
{
	uint32_t i = position(at, *count, prefix, p->name);

	if (add) {
		memmove(at + i + 1, at + i, ((*count)++ - i) * sizeof *at);
		at[i] = p;
	} else {
		rk_assert(i < *count && at[i] == p);
		memmove(at + i, at + i + 1, (--*count - i) * sizeof *at);
	}
}

static void
count_uses(uint64_t *used, uint32_t uses[64], uint64_t configs, uint32_t change)
{
	for (; configs != 0; configs &= configs - 1) {
		int i = __builtin_ctzll(configs);
		uses[i] += change;
		*used = (*used & ~(UINT64_C(1) << i)) | (uint64_t)(uses[i] > 0) << i;
	}
}

static void
index_policy(struct policy_set *s, struct policy *p, bool add)
{
	uint32_t change = add ? 1 : UINT32_MAX;
	bool limits_bytes = p->total_max[POLICY_RETENTION_BYTES] >= 0;
	uint64_t configs = limits_bytes ? policy_subject_configs(policy_subject("retention.bytes")) : 0;

	place(s->at, &s->count, p, RK_STR_NULL, add);
	s->text_bytes += add ? p->text_bytes : -p->text_bytes;
	s->selected_len = -1;
	if (p->fault != NULL)
		return;
	place(s->by_prefix, &s->valid_count, p, p->folded_prefix, add);
	s->length_uses[p->prefix.len] += change;
	for (uint32_t i = 0; i < p->rule_count; i++)
		configs |= policy_subject_configs(p->rules[i].subject);
	count_uses(&s->configs, s->config_uses, configs, change);
	count_uses(&s->enforced_configs, s->enforced_uses, p->warn_only ? 0 : configs, change);
	s->byte_limits += limits_bytes ? change : 0;
	s->limits_bytes = s->byte_limits > 0;
}

static void
grow(struct policy_set *s)
{
	s->cap += s->cap / 2 + 4;
	s->at = rk_mem_grow(s->at, s->cap * sizeof *s->at);
	s->by_prefix = rk_mem_grow(s->by_prefix, s->cap * sizeof *s->by_prefix);
	s->selected = rk_mem_grow(s->selected, (s->cap + 1) * sizeof *s->selected);
}

static void
add_policy(struct policy_set *s, struct policy *p)
{
	if (s->count == s->cap)
		grow(s);
	p->holders++;
	index_policy(s, p, true);
}

/* --- Building */

struct reading {
	struct conf_family entries;
	const struct conf_family *only; /* the policies to take from the file; NULL: all */
};

static void
add_from_file(void *arg, struct rk_str key, struct rk_str value, uint32_t line)
{
	struct reading *in = arg;

	(void)line;
	if (conf_is_policy_key(key) && (in->only == NULL
	    || conf_family_mentions(in->only, conf_family_name(CONF_POLICY_PREFIX, key))))
		conf_family_add(&in->entries, (struct conf_pair){ key, value });
}

static struct conf_family
read_entries(const struct conf *conf, const struct conf_pair *dynamic, uint32_t count, const struct conf_family *only)
{
	struct reading in = { { .prefix = CONF_POLICY_PREFIX }, only };

	if (conf != NULL)
		conf_each_file_extra(conf, add_from_file, &in);
	for (uint32_t i = 0; i < count; i++)
		conf_family_add(&in.entries, dynamic[i]);
	conf_family_sort(&in.entries);
	return in.entries;
}

static struct conf_family
read_mentioned(const struct conf *conf, const struct conf_pair *dynamic, uint32_t count)
{
	struct conf_family mentioned = read_entries(NULL, dynamic, count, NULL);
	struct conf_family all = read_entries(conf, dynamic, count, &mentioned);

	rk_mem_put(mentioned.at);
	return all;
}

/* The policy of the entries from `from` to `end`, which is that of previous if unchanged. NULL: it has no values. */
static struct policy *
build(const struct conf_family *f, uint32_t from, uint32_t end, const struct policy_set *previous)
{
	struct policy *p = policy_find(previous, f->at[from].name);
	uint64_t hash = 0;

	if (f->at[from].value.len < 0)
		return NULL;
	for (const struct conf_family_entry *e = f->at + from; e < f->at + end; e++) {
		const uint64_t parts[] = { hash, rk_hash(e->key.at, (size_t)e->key.len, 0),
			rk_hash(e->value.at, (size_t)e->value.len, 0) };
		hash = rk_hash(parts, sizeof parts, 0);
	}
	if (p == NULL || p->hash != hash)
		p = policy_parse(f->at + from, end - from);
	p->hash = hash;
	p->text_bytes = conf_family_bytes(f, from, end);
	return p;
}

static void
define_all(struct policy_set *s, const struct conf_family *f, const struct policy_set *previous)
{
	for (uint32_t from = 0, end; from < f->count; from = end) {
		end = conf_family_end(f, from);
		struct policy *old = policy_find(s, f->at[from].name), *p = build(f, from, end, previous);
		if (old != NULL && old != p) {
			index_policy(s, old, false);
			policy_drop(old);
		}
		if (p != NULL && old != p)
			add_policy(s, p);
	}
}

static struct policy_set *
set_of(const struct conf_family *f, const struct policy_set *previous)
{
	struct policy_set *s = rk_new(struct policy_set);

	s->selected_len = -1;
	grow(s);
	define_all(s, f, previous);
	return s;
}

struct policy_set *
policy_set_new(const struct conf *conf, const struct conf_pair *dynamic, uint32_t count,
    const struct policy_set *previous)
{
	struct conf_family f = read_entries(conf, dynamic, count, NULL);
	struct policy_set *s = set_of(&f, previous);

	rk_mem_put(f.at);
	if (s->count > 0)
		return s;
	policy_set_free(s);
	return NULL;
}

void
policy_set_update(struct policy_set *s, const struct conf *conf, const struct conf_pair *dynamic, uint32_t count)
{
	struct conf_family f = read_mentioned(conf, dynamic, count);

	rk_assert(s->omitted == 0);
	define_all(s, &f, s);
	rk_mem_put(f.at);
}

static void
share(struct policy_set *trial, struct policy *p, const struct conf_family *changed)
{
	if (!conf_family_mentions(changed, p->name) && policy_find(trial, p->name) == NULL)
		add_policy(trial, p);
}

/* Adds the policies of s whose prefix starts one in the trial, or starts with one. */
static void
share_overlapping(struct policy_set *trial, struct policy_set *s, const struct conf_family *changed)
{
	uint32_t count = trial->valid_count;
	struct policy **own = memcpy(rk_mem_get((count + 1) * sizeof *own), trial->by_prefix, count * sizeof *own);
	struct rk_str covered = RK_STR_NULL;

	for (uint32_t i = 0; i < count; i++) {
		if (covered.len >= 0 && rk_str_has_prefix(own[i]->folded_prefix, covered))
			continue;
		covered = own[i]->folded_prefix;
		for (struct policy **outer = policy_candidates(s, covered); *outer != NULL; outer++)
			share(trial, *outer, changed);
		for (uint32_t k = position(s->by_prefix, s->valid_count, covered, rk_lit(""));
		    k < s->valid_count && rk_str_has_prefix(s->by_prefix[k]->folded_prefix, covered); k++)
			share(trial, s->by_prefix[k], changed);
	}
	rk_mem_put(own);
}

struct policy_set *
policy_set_trial(struct policy_set *s, const struct conf *conf, const struct conf_pair *dynamic, uint32_t count,
    bool complete)
{
	struct conf_family f = read_mentioned(conf, dynamic, count);
	struct policy_set *trial = set_of(&f, s);

	if (s != NULL) {
		uint32_t total = s->count + trial->count;
		uint64_t text_bytes = s->text_bytes + trial->text_bytes;
		for (uint32_t i = 0; i < f.count; i = conf_family_end(&f, i)) {
			const struct policy *old = policy_find(s, f.at[i].name);
			total -= old != NULL;
			text_bytes -= old == NULL ? 0 : old->text_bytes;
		}
		share_overlapping(trial, s, &f);
		for (uint32_t i = 0; complete && i < s->count; i++)
			share(trial, s->at[i], &f);
		rk_assert(complete ? total == trial->count : total >= trial->count);
		trial->omitted = total - trial->count;
		trial->text_bytes = text_bytes;
	}
	rk_mem_put(f.at);
	return trial;
}

void
policy_set_free(struct policy_set *s)
{
	if (s == NULL)
		return;
	for (uint32_t i = 0; i < s->count; i++)
		policy_drop(s->at[i]);
	rk_mem_put(s->at);
	rk_mem_put(s->by_prefix);
	rk_mem_put(s->selected);
	rk_mem_put(s);
}

/* --- Selecting */

struct policy **
policy_candidates(struct policy_set *s, struct rk_str topic)
{
	char folded[POLICY_TOPIC_NAME_MAX];
	struct policy **to = s->selected;
	uint32_t end = s->valid_count; /* a shorter prefix sorts before a longer one */

	for (struct rk_str prefix = policy_fold(topic, folded); prefix.len >= 0; prefix.len--) {
		if (s->length_uses[prefix.len] == 0)
			continue;
		end = position(s->by_prefix, end, prefix, rk_lit(""));
		for (uint32_t i = end; i < s->valid_count && rk_str_eq(s->by_prefix[i]->folded_prefix, prefix); i++)
			*to++ = s->by_prefix[i];
	}
	rk_assert(to <= s->selected + s->count);
	*to = NULL;
	s->selected_len = -1;
	return s->selected;
}

bool
policy_selects(struct policy_set *s, const struct policy *p, struct rk_str topic)
{
	if (p->fault != NULL || !rk_str_has_prefix(topic, p->prefix))
		return false;
	enum access_match match = p->topics.regex == NULL ? ACCESS_MATCHES : policy_match(&p->topics, topic, &s->steps);
	if (match != ACCESS_MATCHES)
		return match == ACCESS_TOO_MUCH;
	return p->exclude.regex == NULL || policy_match(&p->exclude, topic, &s->steps) != ACCESS_MATCHES;
}

struct policy *const *
policy_select(struct policy_set *s, struct rk_str topic)
{
	struct policy **to = s->selected;

	if (topic.len == s->selected_len && memcmp(topic.at, s->selected_for, (size_t)topic.len) == 0)
		return s->selected;
	for (struct policy **p = policy_candidates(s, topic); *p != NULL; p++)
		if (policy_selects(s, *p, topic))
			*to++ = *p;
	*to = NULL;
	memcpy(s->selected_for, topic.at, (size_t)topic.len);
	s->selected_len = topic.len;
	return s->selected;
}
