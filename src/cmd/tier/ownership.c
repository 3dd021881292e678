/* ownership.c - whether this cluster owns the key prefix, and --take-ownership (doc/internals/tiering.md#ownership). */
#include "base/formats/escape.h"
#include "src/cmd/tier/inventory.h"
#include "src/config/config.h"
#include "src/host/host.h"
#include "storage/remote/known_claims.h"

enum { WAIT_MARGIN_MS = 2000, POLLS = 10, DESCRIBE_MS = 15000, RECORD_ARENA = 1 << 20 };
enum { RAISE_POLLS = 50, RAISE_POLL_MS = 200 };

static void
on_ownership(void *arg, struct st_remote_result *r)
{
	struct cmd_tier *s = arg;

	if (!cmd_tier_end(s, r) && r->cause != RK_OBJECT_MISSING)
		cmd_tier_fail(s, "cannot read from %s: %s", s->store, r->why);
}

static bool
read_claims(struct cmd_tier *s, const char *cluster_id, struct st_ownership *to)
{
	if (cmd_tier_begin(s))
		st_remote_read_ownership(s->remote, cluster_id, to, on_ownership, s);
	return cmd_tier_drain(s);
}

bool
cmd_tier_read_owner(struct cmd_tier *s)
{
	if (!read_claims(s, s->cluster_id, &s->ownership))
		return false;
	rk_mask_unprintable(rk_str_copy(s->owner, sizeof s->owner, rk_str_of(s->ownership.owner)));
	return true;
}

/* --- What the brokers have found */

/* After a start, brokers wait for two task intervals, and they read the claims once in each. */
static bool
await_brokers(struct cmd_tier *s, const char *doing, cmd_tier_attempt *attempt)
{
	int64_t timeout_ms = s->timeout_ms, interval_ms = s->conf->remote_log_manager_task_interval_ms;

	s->timeout_ms += st_claim_wait_ms(&s->ownership.firm, interval_ms) + interval_ms;
	bool ok = cmd_tier_retry(s, doing, attempt, NULL);
	s->timeout_ms = timeout_ms;
	return ok;
}

static bool
not_yet(struct cmd_tier *s, const struct cmd_tiering_broker *b)
{
	return cmd_client_fail(&s->client, RK_LEADER_NOT_AVAILABLE, "broker %d does not own the key prefix yet. %s", b->id,
	    b->problem != NULL ? b->problem : "It is starting.");
}

static bool
all_decided(struct cmd_tier *s, void *arg)
{
	(void)arg;
	if (!cmd_tiering_collect(&s->tiering, &s->client, DESCRIBE_MS))
		return false;
	for (const struct cmd_tiering_broker *b = s->tiering.brokers; b < s->tiering.brokers + s->tiering.broker_count; b++)
		if (b->store != NULL && b->ownership == 0 && !b->other_owner)
			return not_yet(s, b);
	return true;
}

static bool
all_own(struct cmd_tier *s, void *arg)
{
	if (!all_decided(s, arg))
		return false;
	for (const struct cmd_tiering_broker *b = s->tiering.brokers; b < s->tiering.brokers + s->tiering.broker_count; b++)
		if (b->other_owner)
			return not_yet(s, b);
	return true;
}

bool
cmd_tier_is_unmarked(const struct cmd_tier *s)
{
	bool reported = false, owned = false;

	for (uint32_t i = 0; i < s->tiering.broker_count; i++) {
		reported |= s->tiering.brokers[i].unmarked_store;
		owned |= s->tiering.brokers[i].ownership == 1;
	}
	return reported && (!owned || s->ownership.generation < st_claims_expected(&s->catalog));
}

/* A broker's report may be a task interval old, so the claim is checked too. Kafka makes no claims. */
bool
cmd_tier_owns(struct cmd_tier *s, bool *owns)
{
	bool confirmed = false, refused = false;

	if (!await_brokers(s, "waiting for the brokers to read the key prefix's owner", all_decided) || !cmd_tier_read_owner(s)
	    || !cmd_tier_read_metadata(s))
		return false;
	for (uint32_t i = 0; i < s->tiering.broker_count; i++) {
		confirmed |= s->tiering.brokers[i].ownership == 1;
		refused |= s->tiering.brokers[i].other_owner;
	}
	*owns = strcmp(s->owner, s->cluster_id) == 0 && !cmd_tier_is_unmarked(s)
	    && (s->ownership.firm.generation == 0 ? !refused
		: confirmed && st_catalog_has_claim(&s->catalog, s->ownership.firm.token));
	return true;
}

const char *
cmd_tier_other_owner(const struct cmd_tier *s, char to[CMD_TIER_WHY])
{
	if (s->owner[0] == '\0' || cmd_tier_is_unmarked(s))
		return "no cluster";
	if (strcmp(s->owner, s->cluster_id) == 0)
		return "another copy, or a later state, of this cluster";
	snprintf(to, CMD_TIER_WHY, "cluster %s", s->owner);
	return to;
}

/* --- Taking it */

bool
cmd_tier_write_mark(struct cmd_tier *s, const struct st_remote_partition *p, struct rk_uuid id,
    struct st_remote_stamp stamp)
{
	struct st_remote_record r = {.segment = {.partition = *p, .id = id, .custom = RK_STR_NULL,
	    .state = ST_DELETE_FINISHED, .event_ms = rk_wall(host_env(s->world))}, .stamp = stamp};
	struct kp_build batch;
	struct rk_arena a;

	rk_arena_init(&a, RECORD_ARENA);
	kp_build_start(&batch, &a, 0, 0, r.segment.event_ms);
	st_remote_record_add(&batch, &r);
	bool ok = cmd_tier_write_metadata(s, p, kp_build_end(&batch, -1, -1, -1, -1));
	rk_arena_free(&a);
	return ok;
}

static bool
put_claim(struct cmd_tier *s, const char *cluster_id, const struct st_claim *claim)
{
	if (cmd_tier_begin(s))
		st_remote_put_claim(s->remote, cluster_id, claim, cmd_tier_changed, s);
	return cmd_tier_drain(s);
}

/* An owner that runs responds to a tentative claim with a firm one. */
static bool
owner_is_stopped(struct cmd_tier *s)
{
	struct st_ownership before, now;

	if (!read_claims(s, s->ownership.owner, &before))
		return false;
	if (before.firm.generation == 0) {
		cmd_say("The owner has made no claim, so this command cannot tell whether it is running.");
		return true;
	}
	int64_t wait_ms = st_claim_wait_ms(&before.firm, s->conf->remote_log_manager_task_interval_ms) + WAIT_MARGIN_MS;
	const struct timespec pause = {wait_ms / POLLS / 1000, wait_ms / POLLS % 1000 * 1000000};
	cmd_say("Waiting %" PRId64 " s to see whether the owner is running.", (wait_ms + 999) / 1000);
	const struct st_claim tentative = {before.generation + 1, rk_env_uuid(host_env(s->world)), 0, 0, false};
	if (!put_claim(s, s->ownership.owner, &tentative))
		return false;
	for (int i = 0; i < POLLS; i++) {
		nanosleep(&pause, NULL);
		if (!read_claims(s, s->ownership.owner, &now))
			return false;
		if (!rk_uuid_eq(now.firm.token, before.firm.token))
			return cmd_tier_fail(s, "the owner of the key prefix is running, and keeps it. Stop all its brokers first.");
	}
	return true;
}

/* Offsets of the cluster metadata that was lost must not void this cluster's records. */
static bool
rewind_fences(struct cmd_tier *s)
{
	const struct rk_map *histories = &s->catalog.histories;

	for (struct rk_node *n = rk_map_walk(histories, NULL); n != NULL; n = rk_map_walk(histories, n)) {
		const struct st_history *h = rk_of(n, struct st_history, node);
		if (h->fence > 1 && !cmd_tier_write_mark(s, &h->partition, (struct rk_uuid){{0}},
		    (struct st_remote_stamp){.mark = ST_MARK_REWOUND}))
			return false;
	}
	return true;
}

/* Asks for a leader epoch above the store's, unless the leader has one. */
static bool
needs_raise(struct cmd_tier *s, const struct cmd_stored_partition *p, bool ask)
{
	const struct st_remote_partition id = cmd_inventory_id(p);
	const struct kp_describe_tiering_res_topics_partitions *leader = cmd_tier_status(&s->tiering, &id);
	int32_t min_epoch = (int32_t)rk_min(p->topic->leader_epoch + INT64_C(1), INT32_MAX);

	if (leader == NULL || kp_history_after_rollback(leader->leader_epoch, min_epoch) == 0)
		return false;
	return !ask || cmd_tier_write_mark(s, &id, (struct rk_uuid){{0}},
	    (struct st_remote_stamp){.mark = ST_MARK_REWOUND, .generation = min_epoch});
}

/* This cluster's records become a later history than any in the store. A mirror topic keeps its epochs, and so does
 * every topic under Kafka's controller. */
static bool
raise_epochs(struct cmd_tier *s, const struct cmd_inventory *v)
{
	uint32_t waiting = 0;

	for (int i = 0; i < RAISE_POLLS; i++) {
		waiting = 0;
		for (const struct cmd_stored_topic *t = v->topics; t != NULL; t = t->next)
			for (const struct cmd_stored_partition *p = t->partitions; p != NULL && !s->failed; p = p->next)
				waiting += needs_raise(s, p, i == 0);
		if (waiting == 0 || s->failed)
			return !s->failed;
		nanosleep(&(struct timespec){0, RAISE_POLL_MS * 1000000}, NULL);
		if (!cmd_tier_refresh(s))
			return false;
	}
	cmd_say("Partitions whose leader epoch is not above the former owner's: %u. Raising it needs brokers and controllers "
	    "that run rookery, and a topic that no mirror writes.", waiting);
	return true;
}

/* A new cluster's brokers make its first claim. A new store skips a generation, which outdates the former one. */
static bool
claim(struct cmd_tier *s)
{
	const struct st_remote_partition claims = st_catalog_claims_partition(&s->catalog);

	if (!rewind_fences(s) || !cmd_tier_read_owner(s))
		return false;
	if (strcmp(s->owner, s->cluster_id) != 0 && cmd_tier_begin(s))
		st_remote_put(s->remote, ST_REMOTE_OWNER, rk_str_of(s->cluster_id), cmd_tier_changed, s);
	int64_t highest = rk_max(s->ownership.generation, st_claims_highest(&s->catalog));
	if (!cmd_tier_drain(s) || (highest == 0 && s->catalog.entries.count == 0 && !cmd_tier_is_unmarked(s)))
		return !s->failed;
	highest += cmd_tier_is_unmarked(s) || s->ownership.generation < st_claims_expected(&s->catalog);
	const struct st_claim firm = {highest + 1, rk_env_uuid(host_env(s->world)), 0, 0, true};
	return cmd_tier_write_mark(s, &claims, firm.token,
	    (struct st_remote_stamp){.untiered = true, .mark = ST_MARK_CLAIM, .generation = firm.generation})
	    && put_claim(s, s->cluster_id, &firm);
}

/* The discards come before the claim, so that repeating an interrupted command completes them. */
static bool
take_over(struct cmd_tier *s, struct cmd_inventory *v)
{
	char text[CMD_TIER_WHY];
	bool owns, loses;

	bool moves = s->ownership.generation < st_claims_expected(&s->catalog);
	for (const struct cmd_tiering_broker *b = s->tiering.brokers; b < s->tiering.brokers + s->tiering.broker_count; b++)
		if (moves && b->ownership == 1)
			return cmd_tier_fail(s, "broker %d owns another store, with the key prefix \"%s\" in %s. Give all brokers and this "
			    "command the same bucket, mount point and rsm.config.key.prefix.", b->id, b->prefix, b->store);
	if (!cmd_takeover_report(v, &loses))
		return false;
	if (loses && !cmd_given(s->args, "accept-loss"))
		return cmd_tier_fail(s, "this cluster did not take the key prefix. Fix the losses above, or add --accept-loss.");
	if (cmd_given(s->args, "dry-run"))
		return true;
	if (!owner_is_stopped(s) || !cmd_takeover_discard(v) || !raise_epochs(s, v) || !claim(s)
	    || !await_brokers(s, "waiting for the brokers", all_own) || !cmd_tier_owns(s, &owns))
		return false;
	if (!owns)
		return cmd_tier_fail(s, "%s has taken the key prefix at the same time", cmd_tier_other_owner(s, text));
	puts("This cluster now owns the key prefix.");
	return true;
}

bool
cmd_tier_take_over(struct cmd_tier *s)
{
	struct cmd_inventory v;

	s->selects_all = true;
	bool ok = cmd_inventory_load(&v, s) && cmd_tier_refresh(s) && take_over(s, &v);
	s->selects_all = false;
	cmd_inventory_free(&v);
	return ok;
}

int
cmd_tier_take_ownership(struct cmd_tier *s)
{
	char text[CMD_TIER_WHY];
	bool owns;

	if (cmd_given(s->args, "topics") || cmd_given(s->args, "topic-id"))
		return cmd_fail(s->args, "--take-ownership takes the whole key prefix, so topics cannot be selected");
	if (!cmd_tier_owns(s, &owns))
		return 1;
	if (owns) {
		puts("This cluster already owns the key prefix.");
		return 0;
	}
	printf("The key prefix belongs to %s.\n", cmd_tier_other_owner(s, text));
	if (!cmd_tier_take_over(s))
		return 1;
	if (cmd_given(s->args, "dry-run"))
		puts("This cluster would take the key prefix, unless its owner is running.");
	return 0;
}
