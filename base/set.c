/* set.c - a hash table of fixed size whose slots are AA trees. */
#include "base/set.h"

enum { SMALL = 16, SLOTS_MAX = 1 << 20 };

struct rk_set_node {
	struct rk_set_node *left, *right;
	struct rk_str name;
	int64_t number;
	uint32_t hash, level;
	struct rk_set_entry entry;
};

struct rk_set
rk_set_make(struct rk_arena *a, int64_t expected)
{
	struct rk_set s = { .arena = a };
	uint32_t slots = SMALL;

	if (expected <= SMALL)
		return s;
	while (slots < expected && slots < SLOTS_MAX)
		slots *= 2;
	s.slot = rk_arena_get(a, slots, sizeof *s.slot);
	s.mask = slots - 1;
	return s;
}

static struct rk_set_node
node_of(struct rk_str name, int64_t number)
{
	uint64_t hash = rk_hash(name.at, name.len > 0 ? (size_t)name.len : 0, (uint64_t)number);

	return (struct rk_set_node){ .name = name, .number = number, .hash = (uint32_t)(hash ^ hash >> 32), .level = 1 };
}

static int
compare(const struct rk_set_node *a, const struct rk_set_node *b)
{
	if (a->hash != b->hash)
		return a->hash < b->hash ? -1 : 1;
	if (a->number != b->number)
		return a->number < b->number ? -1 : 1;
	return rk_str_cmp(a->name, b->name);
}

static struct rk_set_entry *
search(const struct rk_set *s, const struct rk_set_node *key)
{
	struct rk_set_node *n = s->slot == NULL ? s->root : s->slot[key->hash & s->mask];

	for (int order; n != NULL; n = order < 0 ? n->left : n->right)
		if ((order = compare(key, n)) == 0)
			return &n->entry;
	return NULL;
}

/* Returns the new root of the subtree. The key must not be in it. */
static struct rk_set_node *
insert(struct rk_set_node *top, struct rk_set_node *fresh)
{
	if (top == NULL)
		return fresh;
	struct rk_set_node **side = compare(fresh, top) < 0 ? &top->left : &top->right;
	*side = insert(*side, fresh);
	if (top->left != NULL && top->left->level == top->level) {
		struct rk_set_node *left = top->left;
		top->left = left->right;
		left->right = top;
		top = left;
	}
	if (top->right != NULL && top->right->right != NULL && top->right->right->level == top->level) {
		struct rk_set_node *right = top->right;
		top->right = right->left;
		right->left = top;
		right->level++;
		top = right;
	}
	return top;
}

struct rk_set_entry *
rk_set_find(const struct rk_set *s, struct rk_str name, int64_t number)
{
	struct rk_set_node key = node_of(name, number);

	return search(s, &key);
}

struct rk_set_entry *
rk_set_add(struct rk_set *s, struct rk_str name, int64_t number)
{
	struct rk_set_node key = node_of(name, number);
	struct rk_set_entry *e = search(s, &key);

	if (e != NULL) {
		e->times++;
		return e;
	}
	key.entry = (struct rk_set_entry){ .times = 1, .index = s->count++ };
	struct rk_set_node *fresh = rk_arena_raw(s->arena, sizeof *fresh);
	if (fresh == NULL) {
		s->spare = key.entry;
		return &s->spare;
	}
	*fresh = key;
	struct rk_set_node **root = s->slot == NULL ? &s->root : &s->slot[key.hash & s->mask];
	*root = insert(*root, fresh);
	return &fresh->entry;
}
