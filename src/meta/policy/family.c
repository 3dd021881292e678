/* family.c - see family.h. */
#include "src/meta/policy/family.h"
#include "base/mem.h"
#include "base/wary.h"
#include "src/config/family/family.h"
#include "src/meta/policy/cache.h"

enum { SOUGHT_MAX = 200 }; /* the image keeps at least this much of a long key as it is */

void
meta_pairs_add(struct meta_pairs *list, struct conf_pair pair)
{
	*(struct conf_pair *)rk_mem_room((void **)&list->at, list->count++, &list->cap, sizeof pair) = pair;
}

void
meta_family_note(struct meta_pairs *changed, const char *prefix, struct rk_str key)
{
	struct rk_str name = conf_family_name(prefix, key);

	if (name.len >= 0 && (changed->count == 0
	    || !rk_str_eq(name, conf_family_name(prefix, changed->at[changed->count - 1].name))))
		meta_pairs_add(changed, (struct conf_pair){ { rk_mem_str(key.at, (size_t)key.len), key.len }, RK_STR_NULL });
}

void
meta_family_clear(struct meta_pairs *changed)
{
	for (uint32_t i = 0; i < changed->count; i++)
		rk_mem_put((void *)(uintptr_t)changed->at[i].name.at);
	rk_mem_put(changed->at);
	*changed = (struct meta_pairs){ .at = NULL };
}

/* --- Reading */

void
meta_family_read_all(const struct meta_view *v, const char *prefix, struct meta_pairs *to)
{
	struct rk_str start = rk_str_of(prefix);
	struct meta_configs it;

	for (bool more = meta_cluster_configs_from(&it, v, start); more && rk_str_has_prefix(it.name, start);
	    more = meta_configs_next(&it))
		meta_pairs_add(to, (struct conf_pair){ it.name, it.value });
	meta_configs_end(&it);
}

void
meta_family_read_one(const struct meta_view *v, const char *prefix, struct rk_str name, struct meta_pairs *to)
{
	char text[SOUGHT_MAX + 1];
	int len = snprintf(text, sizeof text, "%s%.*s.", prefix, name.len, name.at); /* a zero byte ends the name */
	bool exact = len <= SOUGHT_MAX && len == (int)strlen(prefix) + name.len + 1;
	uint32_t kept = to->count;
	struct meta_configs it;

	meta_family_read_all(v, exact ? text : prefix, to);
	for (uint32_t i = kept; i < to->count; i++)
		if (rk_str_eq(conf_family_name(prefix, to->at[i].name), name))
			to->at[kept++] = to->at[i];
	to->count = kept;
	if (!exact)
		return;
	struct rk_str bare = { text, len - 1 }; /* an invalid key, which another controller may have stored */
	if (meta_cluster_configs_from(&it, v, bare) && rk_str_eq(it.name, bare))
		meta_pairs_add(to, (struct conf_pair){ it.name, it.value });
	meta_configs_end(&it);
}

void
meta_family_read(const struct meta_view *v, const char *prefix, const struct conf_pair *changes, uint32_t count,
    bool apply, struct meta_pairs *to)
{
	enum { NAME, KEY };
	uint32_t kept = to->count;
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	struct rk_set seen = rk_set_make(&a, count);
	for (const struct conf_pair *c = changes; c < changes + count; c++) {
		struct rk_str name = conf_family_name(prefix, c->name);
		if (name.len >= 0 && !rk_set_seen(&seen, name, NAME))
			meta_family_read_one(v, prefix, name, to);
		if (name.len >= 0 && apply)
			rk_set_add(&seen, c->name, KEY);
	}
	for (uint32_t i = kept; i < to->count; i++)
		if (rk_set_find(&seen, to->at[i].name, KEY) == NULL)
			to->at[kept++] = to->at[i];
	to->count = kept;
	for (const struct conf_pair *c = changes; c < changes + count; c++)
		if (conf_family_name(prefix, c->name).len >= 0)
			meta_pairs_add(to, (struct conf_pair){ c->name, apply ? c->value : RK_STR_NULL });
	rk_assert(!a.over);
	rk_arena_free(&a);
}

bool
meta_family_skip(struct meta_configs *it, const struct meta_view *v)
{
	bool more = true;

	while (more && (conf_is_policy_key(it->name) || conf_is_tenant_key(it->name))) {
		char after[32];
		int len = snprintf(after, sizeof after, "%s", conf_is_policy_key(it->name) ? CONF_POLICY_PREFIX : CONF_TENANT_PREFIX);
		after[len - 1]++;
		meta_configs_end(it);
		more = meta_cluster_configs_from(it, v, rk_str_of(after));
	}
	return more;
}

/* --- Tenants */

static void
check_against_view(const struct meta_view *v, const struct tenant_set *set)
{
	struct meta_pairs all = { 0 };

	meta_family_read_all(v, CONF_TENANT_PREFIX, &all);
	struct tenant_set *fresh = tenant_set_new(all.at, all.count);
	rk_assert(tenant_count(fresh) == set->count);
	for (uint32_t i = 0; i < set->count; i++) {
		const struct tenant *a = set->at[i], *b = fresh->at[i];
		rk_assert(rk_str_eq(a->prefix, b->prefix) && rk_str_eq(a->fault, b->fault));
		rk_assert(rk_str_eq(a->principals, b->principals) && a->member_count == b->member_count);
		rk_assert(memcmp(a->max, b->max, sizeof a->max) == 0);
	}
	tenant_set_free(fresh);
	rk_mem_put(all.at);
}

void
meta_tenants_refresh(const struct meta_view *v, struct tenant_set *set, const struct meta_pairs *changed,
    tenant_change_fn *on_change, void *arg)
{
	struct meta_pairs pairs = { 0 };

	if (changed != NULL && changed->count == 0)
		return;
	if (changed != NULL)
		meta_family_read(v, CONF_TENANT_PREFIX, changed->at, changed->count, false, &pairs);
	if (changed == NULL || !tenant_set_update(set, pairs.at, pairs.count, false, on_change, arg)) {
		pairs.count = 0;
		meta_family_read_all(v, CONF_TENANT_PREFIX, &pairs);
		(void)tenant_set_update(set, pairs.at, pairs.count, true, on_change, arg);
	}
	rk_mem_put(pairs.at);
	if (rk_wary && !st_failed(v->txn))
		check_against_view(v, set);
}

/* The changed tenants and their rivals. */
struct trial {
	const struct meta_view *view;
	struct rk_set names;
	struct meta_pairs before, after;
};

static void
add_rival(void *arg, const struct tenant *t)
{
	struct trial *trial = arg;

	if (rk_set_seen(&trial->names, t->name, 0))
		return;
	meta_family_read_one(trial->view, CONF_TENANT_PREFIX, t->name, &trial->before);
	meta_family_read_one(trial->view, CONF_TENANT_PREFIX, t->name, &trial->after);
}

struct rk_str
meta_tenants_refusal(struct meta_plan *p, const struct conf_pair *changes, uint32_t count)
{
	const struct tenant_set *whole = meta_tenants(p);
	struct trial trial = { .view = &p->view, .names = rk_set_make(p->arena, count) };

	meta_family_read(&p->view, CONF_TENANT_PREFIX, changes, count, false, &trial.before);
	meta_family_read(&p->view, CONF_TENANT_PREFIX, changes, count, true, &trial.after);
	for (uint32_t i = 0; i < count; i++)
		rk_set_add(&trial.names, conf_family_name(CONF_TENANT_PREFIX, changes[i].name), 0);
	uint32_t rivals_max = trial.names.count + 1; /* so that one of them is unchanged */
	struct tenant_set *changed = tenant_set_new(trial.after.at, trial.after.count);
	for (uint32_t i = 0; i < tenant_count(changed); i++)
		tenant_each_rival(whole, changed->at[i], rivals_max, add_rival, &trial);
	struct tenant_set *before = tenant_set_new(trial.before.at, trial.before.count);
	struct tenant_set *after = tenant_set_new(trial.after.at, trial.after.count);
	struct rk_str why = tenant_validate_part(whole, after, before, p->arena);
	tenant_set_free(changed);
	tenant_set_free(before);
	tenant_set_free(after);
	rk_mem_put(trial.before.at);
	rk_mem_put(trial.after.at);
	return why;
}
