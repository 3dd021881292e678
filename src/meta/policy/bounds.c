/* bounds.c - see bounds.h. */
#include "src/meta/policy/bounds.h"
#include "base/state/ledger.h"
#include "src/meta/image.h"

enum { TOPIC_BYTES = 768, PARTITION_BYTES = 256 };
/* Only the lists of throttled replicas are long, and they grow with the partitions. */
enum { CONFIG_BYTES = 4096, CONFIG_BYTES_PER_PARTITION = 256 };
/* Renewing a token tries every token, so their number is limited too. */
enum { TOKENS_MAX = 25000 };

static const struct rk_owner nobody = { { NULL, -1 }, { NULL, -1 }, -1, NULL };

int64_t
meta_topics_bytes(const struct meta_view *v)
{
	return (int64_t)meta_topics_count(v) * TOPIC_BYTES + (int64_t)meta_partitions_count(v) * PARTITION_BYTES;
}

bool
meta_admit_partitions(struct meta_plan *p, struct rk_str topic, int64_t topics, int64_t partitions, struct rk_str *why)
{
	if (p->env->ledger == NULL || meta_policy_exempt(topic) || rk_ledger_admit_counted(p->env->ledger, RK_STATE_TOPICS,
	    nobody, 0, meta_topics_bytes(&p->view), topics * TOPIC_BYTES + partitions * PARTITION_BYTES))
		return true;
	*why = rk_ledger_refusal(p->env->ledger, p->arena);
	return false;
}

static int64_t
stored_config_bytes(const struct meta_view *v, struct rk_str topic)
{
	struct meta_configs it;
	int64_t bytes = 0;

	for (bool more = meta_configs_begin(&it, v, META_OF_TOPIC, topic); more; more = meta_configs_next(&it))
		bytes += rk_max(it.value.len, 0);
	meta_configs_end(&it);
	return bytes;
}

bool
meta_admit_configs(struct meta_plan *p, const struct meta_topic_change *change, struct rk_str *why)
{
	int32_t partitions = change->partitions;
	int64_t bytes = 0;
	struct rk_uuid id;

	for (uint32_t i = 0; i < change->config_count; i++)
		bytes += rk_max(change->configs[i].value.len, 0);
	if (bytes <= CONFIG_BYTES)
		return true;
	if (change->action == META_CONFIGURE)
		(void)meta_topic_id(p->view.txn, change->name, &id, &partitions);
	int64_t limit = CONFIG_BYTES + (int64_t)partitions * CONFIG_BYTES_PER_PARTITION;
	if (bytes <= limit || bytes <= stored_config_bytes(&p->view, change->name))
		return true;
	*why = rk_arena_print(p->arena, "The config values of topic '%.*s' would take %" PRId64 " bytes, and its limit is "
	    "%" PRId64 ": %d bytes, plus %d for each partition. Shorten the values.", change->name.len, change->name.at, bytes,
	    limit, CONFIG_BYTES, CONFIG_BYTES_PER_PARTITION);
	return false;
}

/* --- Tokens */

static int64_t
token_bytes(int64_t row_bytes, int64_t bound)
{
	return bound == RK_LEDGER_UNLIMITED ? row_bytes : rk_max(row_bytes, bound / TOKENS_MAX);
}

int64_t
meta_tokens_bytes(const struct meta_view *v, struct rk_ledger *l)
{
	int64_t bytes = 0, bound = rk_ledger_bound(l, RK_STATE_TOKENS);
	struct st_cursor c;

	for (bool more = st_cursor_begin(&c, v->txn, META_TOKEN, rk_lit(""), rk_lit("")); more; more = st_cursor_next(&c))
		bytes += token_bytes(c.value.len, bound);
	st_cursor_end(&c);
	return bytes;
}

/* A stored token does not say which groups its requester had claimed. A requester that no tenant lists therefore has a
 * share of its own. */
static struct rk_owner
token_owner(struct rk_ledger *l, struct rk_str requester)
{
	struct rk_owner o = l->user_owner(l, requester, RK_STR_NULL);

	if (o.name.len < 0)
		o.name = requester;
	return o;
}

static int64_t
bytes_of_owner(struct meta_plan *p, const struct rk_owner *owner, int64_t bound)
{
	struct kp_delegation_token_record t;
	struct st_cursor c;
	int64_t bytes = 0;

	for (bool more = st_cursor_begin(&c, p->view.txn, META_TOKEN, rk_lit(""), rk_lit("")); more;
	     more = st_cursor_next(&c)) {
		rk_arena_reset(p->work);
		if (meta_row_read(&kp_delegation_token_record_d, c.value, p->work, &t)
		    && rk_str_eq(owner->prefix.len < 0 ? t.requester : token_owner(p->env->ledger, t.requester).name, owner->name))
			bytes += token_bytes(c.value.len, bound);
	}
	st_cursor_end(&c);
	return bytes;
}

bool
meta_admit_token(struct meta_plan *p, const struct kp_delegation_token_record *t)
{
	struct rk_ledger *l = p->env->ledger;
	int64_t bound = rk_ledger_bound(l, RK_STATE_TOKENS);

	if (bound == RK_LEDGER_UNLIMITED)
		return true;
	rk_arena_reset(p->work);
	int64_t bytes = token_bytes(meta_bytes(&kp_delegation_token_record_d, 0, t, p->work).len, bound);
	struct rk_owner owner = token_owner(l, t->requester);
	return rk_ledger_admit_counted(l, RK_STATE_TOKENS, owner, bytes_of_owner(p, &owner, bound),
	    meta_tokens_bytes(&p->view, l), bytes);
}
