/* groups.h - user groups, which ACLs name as Group:NAME. They are unrelated to consumer groups.
 *
 * Claimed groups come from an OAuth token and belong to a session (struct access_who). Listed groups come from the
 * configuration, and are looked up in a directory for each decision, so a change applies to open connections.
 *
 * Claimed groups are passed around, also between nodes, in packed form: their principals in strictly ascending order,
 * each followed by a zero byte. */
#ifndef ACCESS_GROUPS_H
#define ACCESS_GROUPS_H
#include "base/arena.h"

#define ACCESS_GROUP_TYPE "Group:"
enum { ACCESS_CLAIMED_MAX = 1000, ACCESS_PACKED_BYTES_MAX = 64 << 10 };

struct access_group {
	struct rk_str principal; /* "Group:NAME" */
	uint64_t hash;           /* access_principal_hash */
};
struct access_groups {
	const struct access_group *at; /* borrowed; ascending by principal */
	uint32_t count;
};

static inline uint64_t
access_principal_hash(struct rk_str principal)
{
	return rk_hash(principal.at, (size_t)principal.len, 1);
}

bool access_is_group(struct rk_str principal);
bool access_groups_contain(struct access_groups, struct rk_str principal);

/* Sorts the names, which must not be empty, and packs them without duplicates. Null: they exceed a limit, one contains
 * a zero byte, or the arena is full. */
struct rk_str access_groups_pack(struct rk_str *names, uint32_t count, struct rk_arena *);
/* Returns the number of groups, or -1 if the form is invalid. Unless to is NULL, it receives them. */
int32_t access_groups_unpack(struct rk_str packed, struct access_group *to);
/* Removes the packed groups from the start of a text, and returns them without validating them. */
struct rk_str access_groups_cut(struct rk_str *text);

/* --- directory.c: listed groups. The directory copies its texts. */
struct access_directory;
struct access_directory *access_directory_new(void);
void access_directory_free(struct access_directory *); /* NULL is allowed */
/* Replaces the members ("User:a;User:b") of the group with that name. Null or empty members remove the group. */
void access_directory_set(struct access_directory *, struct rk_str name, struct rk_str members);
/* One hash lookup. The result is valid until the directory changes. A NULL directory has no groups. */
struct access_groups access_directory_groups(const struct access_directory *, struct rk_str principal);
#endif
