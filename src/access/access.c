/* access.c - callers, and what there is to be done to things. */
#include "src/access/access.h"
#include "base/mem.h"

#define BIT(op) (1 << ACCESS_##op)

int32_t
access_ops(enum access_kind kind)
{
	static const int32_t all[ACCESS_KINDS] = {
		[ACCESS_TOPIC] = BIT(READ) | BIT(WRITE) | BIT(CREATE) | BIT(DELETE) | BIT(ALTER) | BIT(DESCRIBE)
		    | BIT(DESCRIBE_CONFIGS) | BIT(ALTER_CONFIGS),
		[ACCESS_GROUP] = BIT(READ) | BIT(DELETE) | BIT(DESCRIBE) | BIT(DESCRIBE_CONFIGS) | BIT(ALTER_CONFIGS),
		[ACCESS_CLUSTER] = BIT(CREATE) | BIT(ALTER) | BIT(DESCRIBE) | BIT(CLUSTER_ACTION) | BIT(DESCRIBE_CONFIGS)
		    | BIT(ALTER_CONFIGS) | BIT(IDEMPOTENT_WRITE),
		[ACCESS_TRANSACTIONAL_ID] = BIT(WRITE) | BIT(DESCRIBE) | BIT(TWO_PHASE_COMMIT),
		[ACCESS_DELEGATION_TOKEN] = BIT(DESCRIBE),
		[ACCESS_USER] = BIT(CREATE_TOKENS) | BIT(DESCRIBE_TOKENS),
	};

	rk_assert(kind < ACCESS_KINDS);
	return all[kind];
}

static const char *const op_names[ACCESS_OPS] = { [1] = "Any", [2] = "All", [ACCESS_READ] = "Read",
	[ACCESS_WRITE] = "Write", [ACCESS_CREATE] = "Create", [ACCESS_DELETE] = "Delete", [ACCESS_ALTER] = "Alter",
	[ACCESS_DESCRIBE] = "Describe", [ACCESS_CLUSTER_ACTION] = "ClusterAction",
	[ACCESS_DESCRIBE_CONFIGS] = "DescribeConfigs", [ACCESS_ALTER_CONFIGS] = "AlterConfigs",
	[ACCESS_IDEMPOTENT_WRITE] = "IdempotentWrite", [ACCESS_CREATE_TOKENS] = "CreateTokens",
	[ACCESS_DESCRIBE_TOKENS] = "DescribeTokens", [ACCESS_TWO_PHASE_COMMIT] = "TwoPhaseCommit" };

const char *
access_op_name(int op)
{
	return op > 0 && op < ACCESS_OPS ? op_names[op] : "Unknown";
}

int
access_op_named(struct rk_str name)
{
	for (int i = 1; i < ACCESS_OPS; i++)
		if (rk_str_is_nocase(name, op_names[i]))
			return i;
	return 0;
}

const char *
access_kind_name(int kind)
{
	static const char *const names[ACCESS_KINDS] = { [ACCESS_TOPIC] = "topic", [ACCESS_GROUP] = "group",
		[ACCESS_CLUSTER] = "cluster", [ACCESS_TRANSACTIONAL_ID] = "transactional-id",
		[ACCESS_DELEGATION_TOKEN] = "delegation-token", [ACCESS_USER] = "user-principal" };

	return kind >= ACCESS_TOPIC && kind < ACCESS_KINDS ? names[kind] : "unknown";
}

struct access_who *
access_who_new(struct rk_str principal, struct rk_str peer)
{
	return access_who_with_groups(principal, peer, RK_STR_NULL);
}

struct access_who *
access_who_with_groups(struct rk_str principal, struct rk_str peer, struct rk_str packed)
{
	int32_t count = access_groups_unpack(packed, NULL);

	rk_assert(principal.len > 0);
	rk_assert(peer.len >= 0);
	if (count < 0)
		return NULL;
	size_t group_bytes = count == 0 ? 0 : (size_t)count * sizeof(struct access_group) + (size_t)packed.len;
	struct access_who *w = rk_mem_try(sizeof *w + group_bytes + (size_t)principal.len + (size_t)peer.len + 2);
	if (w == NULL)
		return NULL;
	char *text = (char *)(w + 1) + group_bytes, *at = text + principal.len + 1;
	memcpy(text, principal.at, (size_t)principal.len);
	text[principal.len] = 0;
	memcpy(at, peer.at, (size_t)peer.len);
	at[peer.len] = 0;
	*w = (struct access_who){ .holds = 1, .principal = { text, principal.len }, .peer = at };
	if (count > 0) {
		packed.at = memcpy(text - packed.len, packed.at, (size_t)packed.len);
		w->claimed_count = (uint32_t)access_groups_unpack(packed, (void *)(w + 1));
	}
	const char *colon = memchr(text, ':', (size_t)principal.len), *name = colon == NULL ? text : colon + 1;
	w->user = (struct rk_str){ name, principal.len - (int32_t)(name - text) };
	(void)access_host_read(peer, &w->from);
	access_host_print(&w->from, w->host);
	return w;
}

struct access_groups
access_who_claimed(const struct access_who *w)
{
	return (struct access_groups){ (const void *)(w + 1), w->claimed_count };
}

struct rk_str
access_who_packed(const struct access_who *w)
{
	if (w->claimed_count == 0)
		return rk_lit("");
	const char *first = access_who_claimed(w).at[0].principal.at;
	return (struct rk_str){ first, (int32_t)(w->principal.at - first) };
}

int64_t
access_claimed_bytes(const struct access_who *w)
{
	return (int64_t)(w->claimed_count * sizeof(struct access_group)) + access_who_packed(w).len;
}

struct access_who *
access_who_hold(struct access_who *w)
{
	rk_assert(w->holds > 0 && w->holds < UINT32_MAX);
	w->holds++;
	return w;
}

void
access_who_drop(struct access_who *w)
{
	if (w == NULL)
		return;
	rk_assert(w->holds > 0);
	if (--w->holds > 0)
		return;
	rk_mem_put(w->client);
	rk_mem_put(w);
}
