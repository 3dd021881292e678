/* groups.c - sets of user groups, and their packed form. */
#include "src/access/groups.h"

enum { TYPE_LEN = sizeof ACCESS_GROUP_TYPE - 1 };

bool
access_is_group(struct rk_str principal)
{
	return principal.len > TYPE_LEN && memcmp(principal.at, ACCESS_GROUP_TYPE, TYPE_LEN) == 0;
}

/* Also for struct access_group, which begins with its principal. */
static int
by_text(const void *a, const void *b)
{
	return rk_str_cmp(*(const struct rk_str *)a, *(const struct rk_str *)b);
}

bool
access_groups_contain(struct access_groups groups, struct rk_str principal)
{
	return groups.count > 0 && bsearch(&principal, groups.at, groups.count, sizeof *groups.at, by_text) != NULL;
}

struct rk_str
access_groups_pack(struct rk_str *names, uint32_t count, struct rk_arena *a)
{
	size_t bytes = 0;

	if (count == 0)
		return rk_lit("");
	for (uint32_t i = 0; i < count; i++) {
		rk_assert(names[i].len > 0);
		if (memchr(names[i].at, 0, (size_t)names[i].len) != NULL)
			return RK_STR_NULL;
		bytes += TYPE_LEN + (size_t)names[i].len + 1;
	}
	char *packed = count > ACCESS_CLAIMED_MAX || bytes > ACCESS_PACKED_BYTES_MAX ? NULL : rk_arena_raw(a, bytes);
	char *to = packed;
	if (packed == NULL)
		return RK_STR_NULL;
	qsort(names, count, sizeof *names, by_text);
	for (uint32_t i = 0; i < count; i++) {
		if (i > 0 && rk_str_eq(names[i], names[i - 1]))
			continue;
		to = mempcpy(mempcpy(to, ACCESS_GROUP_TYPE, TYPE_LEN), names[i].at, (size_t)names[i].len);
		*to++ = 0;
	}
	return (struct rk_str){ packed, (int32_t)(to - packed) };
}

static bool
cut_one(struct rk_str *text, struct rk_str *principal)
{
	return access_is_group(*text) && rk_str_cut(text, '\0', principal);
}

int32_t
access_groups_unpack(struct rk_str packed, struct access_group *to)
{
	struct rk_str previous = rk_lit(ACCESS_GROUP_TYPE), principal;
	int32_t count = 0;

	if (packed.len > ACCESS_PACKED_BYTES_MAX)
		return -1;
	for (; packed.len > 0; count++) {
		if (count == ACCESS_CLAIMED_MAX || !cut_one(&packed, &principal) || rk_str_cmp(previous, principal) >= 0)
			return -1;
		if (to != NULL)
			to[count] = (struct access_group){ principal, access_principal_hash(principal) };
		previous = principal;
	}
	return count;
}

struct rk_str
access_groups_cut(struct rk_str *text)
{
	struct rk_str packed = { text->at, 0 }, principal;

	while (cut_one(text, &principal))
		packed.len += principal.len + 1;
	return packed;
}
