/* set.c - groups configs into policies, and finds a topic's policies through an index of their prefixes. */
#include "base/mem.h"
#include "src/policy/inside.h"

struct entries {
	struct policy_entry *at;
	uint32_t count, cap;
};

static void
add_entry(void *arg, struct rk_str key, struct rk_str value, uint32_t line)
{
	const int32_t skip = sizeof CONF_POLICY_PREFIX - 1;
	struct entries *all = arg;

	(void)line;
	if (!conf_is_policy_key(key) || value.len < 0)
		return;
	const char *name = key.at + skip, *end = key.at + key.len, *dot = memchr(name, '.', (size_t)(end - name));
	struct policy_entry e = { .name = { name, (int32_t)((dot != NULL ? dot : end) - name) },
		.key = dot != NULL ? (struct rk_str){ dot + 1, (int32_t)(end - dot - 1) } : rk_lit(""),
		.value = rk_str_trim(value), .order = all->count };
	*(struct policy_entry *)rk_mem_room((void **)&all->at, all->count++, &all->cap, sizeof e) = e;
}

static int
compare_keys(const struct policy_entry *a, const struct policy_entry *b)
{
	int order = rk_str_cmp(a->name, b->name);

	return order != 0 ? order : rk_str_cmp(a->key, b->key);
}

static int
compare_entries(const void *left, const void *right)
{
	const struct policy_entry *a = left, *b = right;
	int order = compare_keys(a, b);

	return order != 0 ? order : (a->order > b->order) - (a->order < b->order);
}

static void
sort_and_override(struct entries *all)
{
	uint32_t kept = 0;

	qsort(all->at, all->count, sizeof *all->at, compare_entries);
	for (uint32_t i = 0; i < all->count; i++)
		if (i + 1 == all->count || compare_keys(&all->at[i], &all->at[i + 1]) != 0)
			all->at[kept++] = all->at[i];
	all->count = kept;
}

static int
compare_name(const void *name, const void *policy)
{
	return rk_str_cmp(*(const struct rk_str *)name, (*(struct policy *const *)policy)->name);
}

struct policy *
policy_find(const struct policy_set *s, struct rk_str name)
{
	struct policy **found = s == NULL ? NULL : bsearch(&name, s->at, s->count, sizeof *s->at, compare_name);

	return found == NULL ? NULL : *found;
}

static void
add_policy(struct policy_set *s, const struct policy_entry *entries, uint32_t count, const struct policy_set *previous)
{
	struct policy *p = policy_find(previous, entries->name);
	uint64_t hash = 0;

	for (const struct policy_entry *e = entries; e < entries + count; e++) {
		const uint64_t parts[] = { hash, rk_hash(e->key.at, (size_t)e->key.len, 0),
			rk_hash(e->value.at, (size_t)e->value.len, 0) };
		hash = rk_hash(parts, sizeof parts, 0);
		s->text_bytes += sizeof CONF_POLICY_PREFIX + (uint64_t)e->name.len + (uint64_t)e->key.len + (uint64_t)e->value.len;
	}
	if (p == NULL || p->hash != hash)
		p = policy_parse(entries, count);
	p->hash = hash;
	p->holders++;
	s->at[s->count++] = p;
}

static struct rk_str
fold(struct rk_str name, char to[POLICY_TOPIC_NAME_MAX])
{
	rk_assert(name.len >= 0 && name.len <= POLICY_TOPIC_NAME_MAX);
	for (int32_t i = 0; i < name.len; i++)
		to[i] = name.at[i] == '.' ? '_' : name.at[i];
	return (struct rk_str){ to, name.len };
}

static void
index_policy(struct policy_set *s, uint32_t index)
{
	const struct policy *p = s->at[index];
	char folded[POLICY_TOPIC_NAME_MAX] = "";
	struct rk_set_entry *e = rk_set_add(&s->by_prefix, rk_arena_str(&s->arena, fold(p->prefix, folded)), 0);
	bool limits_bytes = p->total_max[POLICY_RETENTION_BYTES] >= 0;
	uint64_t configs = limits_bytes ? policy_subject_configs(policy_subject("retention.bytes")) : 0;

	rk_assert(!s->arena.over); /* a policy that is missing here would not be enforced */
	s->next[index] = e->value;
	e->value = index + 1;
	s->has_length[p->prefix.len] = true;
	for (uint32_t i = 0; i < p->rule_count; i++)
		configs |= policy_subject_configs(p->rules[i].subject);
	s->configs |= configs;
	s->enforced_configs |= p->warn_only ? 0 : configs;
	s->limits_bytes |= limits_bytes;
}

struct policy_set *
policy_set_new(const struct conf *conf, const struct conf_pair *dynamic, uint32_t count,
    const struct policy_set *previous)
{
	struct entries all = { 0 };

	if (conf != NULL)
		conf_each_file_extra(conf, add_entry, &all);
	for (uint32_t i = 0; i < count; i++)
		add_entry(&all, dynamic[i].name, dynamic[i].value, 0);
	if (all.count == 0)
		return NULL;
	sort_and_override(&all);
	struct policy_set *s = rk_new(struct policy_set);
	s->at = rk_mem_get(all.count * sizeof *s->at);
	for (uint32_t from = 0, to = 0; from < all.count; from = to) {
		while (to < all.count && rk_str_eq(all.at[to].name, all.at[from].name))
			to++;
		add_policy(s, all.at + from, to - from, previous);
	}
	rk_mem_put(all.at);
	rk_arena_init(&s->arena, SIZE_MAX);
	s->by_prefix = rk_set_make(&s->arena, s->count);
	s->next = rk_mem_get(s->count * sizeof *s->next);
	s->selected = rk_mem_get((s->count + 1) * sizeof *s->selected);
	s->selected_len = -1;
	for (uint32_t i = s->count; i-- > 0;)
		if (s->at[i]->fault == NULL)
			index_policy(s, i);
	return s;
}

void
policy_set_free(struct policy_set *s)
{
	if (s == NULL)
		return;
	for (uint32_t i = 0; i < s->count; i++)
		policy_drop(s->at[i]);
	rk_arena_free(&s->arena);
	rk_mem_put(s->at);
	rk_mem_put(s->next);
	rk_mem_put(s->selected);
	rk_mem_put(s);
}

struct policy **
policy_candidates(struct policy_set *s, struct rk_str topic)
{
	char folded[POLICY_TOPIC_NAME_MAX];
	struct policy **to = s->selected;

	for (struct rk_str prefix = fold(topic, folded); prefix.len >= 0; prefix.len--) {
		const struct rk_set_entry *e = s->has_length[prefix.len] ? rk_set_find(&s->by_prefix, prefix, 0) : NULL;
		for (uint32_t i = e == NULL ? 0 : e->value; i != 0; i = s->next[i - 1])
			*to++ = s->at[i - 1];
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
