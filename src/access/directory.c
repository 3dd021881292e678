/* directory.c - listed user groups, indexed by member. Changing a group touches only its old and new members. */
#include "base/list.h"
#include "base/mem.h"
#include "src/access/groups.h"

struct key {
	struct rk_node node;
	struct rk_str principal;
};
struct group {
	struct key key;
	struct rk_str members;
	char text[];
};
struct user {
	struct key key;
	struct access_group *groups; /* ascending, never empty; the texts belong to the groups */
	uint32_t count;
	char text[];
};
struct access_directory {
	struct rk_map groups, users;
};

/* Returns the group or user that begins with the key, or NULL. */
static void *
find(const struct rk_map *map, struct rk_str principal)
{
	for (struct rk_node *n = rk_map_first(map, access_principal_hash(principal)); n != NULL; n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct key, node)->principal, principal))
			return n;
	return NULL;
}

/* The index that the group has, or would have, among the user's groups. */
static uint32_t
position(const struct user *u, struct rk_str group)
{
	uint32_t low = 0, high = u->count;

	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (rk_str_cmp(u->groups[middle].principal, group) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static void
add_member(struct access_directory *d, struct rk_str group, struct rk_str member)
{
	struct user *u = find(&d->users, member);

	if (u == NULL) {
		u = rk_mem_get(sizeof *u + (size_t)member.len);
		u->key.principal = (struct rk_str){ memcpy(u->text, member.at, (size_t)member.len), member.len };
		rk_map_add(&d->users, &u->key.node, access_principal_hash(member));
	}
	uint32_t i = position(u, group);
	if (i < u->count && u->groups[i].principal.at == group.at) /* listed twice */
		return;
	if ((u->count & (u->count - 1)) == 0) /* the capacity is a power of two */
		u->groups = rk_mem_grow(u->groups, (u->count == 0 ? 1 : 2 * u->count) * sizeof *u->groups);
	memmove(u->groups + i + 1, u->groups + i, (u->count++ - i) * sizeof *u->groups);
	u->groups[i] = (struct access_group){ group, access_principal_hash(group) };
}

static void
remove_member(struct access_directory *d, struct rk_str group, struct rk_str member)
{
	struct user *u = find(&d->users, member);
	uint32_t i = u == NULL ? 0 : position(u, group);

	if (u == NULL || i == u->count || u->groups[i].principal.at != group.at) /* listed twice */
		return;
	memmove(u->groups + i, u->groups + i + 1, (--u->count - i) * sizeof *u->groups);
	if (u->count > 0)
		return;
	rk_map_del(&d->users, &u->key.node);
	rk_mem_put(u->groups);
	rk_mem_put(u);
}

static void
each_member(struct access_directory *d, const struct group *g,
    void (*visit)(struct access_directory *, struct rk_str group, struct rk_str member))
{
	for (int32_t from = 0, i = 0; i <= g->members.len; i++) {
		if (i < g->members.len && g->members.at[i] != ';')
			continue;
		struct rk_str member = rk_str_trim((struct rk_str){ g->members.at + from, i - from });
		if (member.len > 0)
			visit(d, g->key.principal, member);
		from = i + 1;
	}
}

void
access_directory_set(struct access_directory *d, struct rk_str name, struct rk_str members)
{
	const struct rk_str type = rk_lit(ACCESS_GROUP_TYPE);

	rk_assert(name.len > 0);
	struct group *g = rk_mem_get(sizeof *g + (size_t)(type.len + name.len + rk_max(members.len, 0)));
	char *rest = mempcpy(mempcpy(g->text, type.at, (size_t)type.len), name.at, (size_t)name.len);
	g->key.principal = (struct rk_str){ g->text, type.len + name.len };
	struct group *old = find(&d->groups, g->key.principal);
	if (old != NULL) {
		each_member(d, old, remove_member);
		rk_map_del(&d->groups, &old->key.node);
		rk_mem_put(old);
	}
	rk_assert(d->groups.count > 0 || d->users.count == 0);
	if (members.len <= 0) {
		rk_mem_put(g);
		return;
	}
	g->members = (struct rk_str){ memcpy(rest, members.at, (size_t)members.len), members.len };
	rk_map_add(&d->groups, &g->key.node, access_principal_hash(g->key.principal));
	each_member(d, g, add_member);
}

struct access_groups
access_directory_groups(const struct access_directory *d, struct rk_str principal)
{
	const struct user *u = d == NULL ? NULL : find(&d->users, principal);

	if (u == NULL)
		return (struct access_groups){ 0 };
	return (struct access_groups){ u->groups, u->count };
}

struct access_directory *
access_directory_new(void)
{
	return rk_new(struct access_directory);
}

static void
free_entries(struct rk_map *map)
{
	for (struct rk_node *n = rk_map_walk(map, NULL), *next; n != NULL; n = next) {
		next = rk_map_walk(map, n);
		rk_mem_put(n);
	}
	rk_map_free(map);
}

void
access_directory_free(struct access_directory *d)
{
	if (d == NULL)
		return;
	for (struct rk_node *n = rk_map_walk(&d->users, NULL); n != NULL; n = rk_map_walk(&d->users, n))
		rk_mem_put(rk_of(n, struct user, key.node)->groups);
	free_entries(&d->users);
	free_entries(&d->groups);
	rk_mem_put(d);
}
