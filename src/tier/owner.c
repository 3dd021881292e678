/* owner.c - decides whether this cluster may change the key prefix (doc/internals/tiering.md#ownership).
 *
 * A copy of a cluster has its cluster ID, but not what the original has written since the copy was made. So the owner
 * keeps renewing its claim: it records a random token in __remote_log_metadata, and then stores it. The prefix belongs
 * to the cluster that has the record of the last firm claim. Reading the claims every task interval also shows whether
 * the store is available.
 *
 * A copy of a stopped cluster has that record too, but not the same files. So a broker makes a claim by itself only on
 * the log directories of an owner. Any other writes nothing until a running owner or the operator has made one. */
#include "base/formats/escape.h"
#include "src/core/broker.h"
#include "src/core/replication/rollback.h"
#include "src/tier/owner.h"
#include "storage/remote/descriptor.h"
#include "storage/remote/known_claims.h"

enum { OWNER_SHOWN = 64, FIRST_CLAIM_WAIT_MS = 10000 };

struct tier_claimant {
	struct tier *tier;
	struct st_remote_op *op; /* at most one of these two is pending */
	struct tier_write *writing;
	struct rk_timer timer;
	struct st_ownership seen;
	int64_t expected;         /* generation, when the probe began; -1: the catalog was not loaded then */
	struct st_known_claims known;
	struct rk_origin *origin; /* of each log directory */
	bool known_changed;       /* since their last save began */
	bool awaits_save;         /* of these, before it stores the pending claim */
	int64_t min_generation;   /* from which its firm claim has outdated every other store */
	int64_t pending_ms;
	struct st_claim pending;  /* recorded, and perhaps not stored yet */
	struct rk_uuid sought;    /* the newest segment, while the store is asked for it */
	struct rk_uuid missed;    /* the last such segment that the store lacked */
	int64_t explained_ms;     /* when the last such segment whose deletion the store shows was copied */
	struct rk_uuid accepted;  /* the last firm claim that was found to be this cluster's */
	int64_t accepted_ms;
	int64_t waiting_since_ms; /* for an owner's next firm claim; 0: it does not wait */
	int64_t broker_epoch;     /* this process's first */
	int64_t fresh_generation; /* the lowest of a claim that was recorded after a refusal, with the catalog loaded */
	int64_t changed_offset;   /* the metadata has no change of a topic or config after it; -1: not taken yet */
	int64_t retention_offset; /* likewise for the retention of tiered topics, and for registrations of brokers */
	bool segments_changed;    /* one was copied since accepted_ms */
	bool incumbent;           /* this process has been an owner, so it was not started from a copy */
	bool refused;             /* it has found another owner */
	bool periodic;            /* a task interval has begun since the last successful probe */
	bool key_checked;         /* its key pair has not replaced another with the same ID */
	bool announced;           /* the log says that the store is available */
};

enum verdict { OURS, OTHER_COPY, ROLLED_BACK, AHEAD };

static int64_t
interval_ms(const struct tier *t)
{
	return t->conf->remote_log_manager_task_interval_ms;
}

static void
probe_soon(struct tier_claimant *c)
{
	tier_arm(c->tier, &c->timer, rk_min(interval_ms(c->tier), TIER_SOON_MS));
}

/* --- Whose claim it is */

static bool
is_recorded(const struct tier_claimant *c, struct rk_uuid token)
{
	return st_catalog_has_claim(&c->tier->catalog, token) || st_catalog_has_claim(&c->known.catalog, token);
}

int64_t
tier_expected_generation(const struct tier *t)
{
	return rk_max(st_claims_expected(&t->catalog), st_claims_expected(&t->claimant->known.catalog));
}

static uint32_t
metadata_crc(const struct tier *t, int64_t offset)
{
	return t->transport->metadata_crc(t->transport, offset);
}

/* If __remote_log_metadata has lost the claim together with all earlier ones, the cluster metadata decides alone. */
static enum verdict
judge(const struct tier_claimant *c, const struct st_claim *claim)
{
	const struct tier *t = c->tier;

	if (claim->generation == 0)
		return OURS;
	bool ahead = claim->metadata_offset > tier_metadata_offset(t);
	uint32_t crc = ahead || claim->metadata_crc == 0 ? 0 : metadata_crc(t, claim->metadata_offset);
	if (!is_recorded(c, claim->token) && !rk_uuid_eq(claim->token, c->accepted))
		return crc != 0 && crc == claim->metadata_crc && st_catalog_first_claim(&t->catalog) > claim->generation
		    ? OURS : OTHER_COPY;
	if (crc != 0 && crc != claim->metadata_crc)
		return ROLLED_BACK;
	return ahead && !c->incumbent ? AHEAD : OURS;
}

bool
tier_owns(const struct tier *t, const struct st_ownership *o)
{
	return t->claimant->incumbent && strcmp(o->owner, t->cluster_id) == 0 && o->firm.generation > 0
	    && judge(t->claimant, &o->firm) == OURS;
}

/* A tentative claim concerns only a process that is starting. */
static enum verdict
judge_seen(const struct tier_claimant *c)
{
	enum verdict v = judge(c, &c->seen.firm);

	return v != OURS || c->incumbent ? v : judge(c, &c->seen.tentative);
}

/* --- The newest segment */

/* The operator may have accepted its loss, with --restore or with --take-ownership, which resets the fence to 1.
 * Kafka can leave the entries of a deleted topic, whose objects the operator then removes. */
static bool
may_be_given_up(const struct tier *t, const struct st_history *h, const struct st_remote_segment *s)
{
	const struct core_topic *topic = core_topic_of(t->core, h->partition.topic_id);

	return topic == NULL || !topic->rules.tiered || h->fence == 1
	    || (h->branch != NULL && s->end <= h->branch->log_start);
}

static const struct st_remote_segment *
newest_segment(const struct tier *t, bool must_exist)
{
	const struct st_remote_segment *newest = NULL;
	const struct rk_map *all = &t->catalog.histories;

	for (struct rk_node *n = rk_map_walk(all, NULL); n != NULL; n = rk_map_walk(all, n)) {
		const struct st_history *h = rk_of(n, struct st_history, node);
		if (h->deleted_ms != 0 || !tier_loaded(t, &h->partition))
			continue;
		for (const struct rk_list *m = h->entries.prev; m != &h->entries; m = m->prev) {
			const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
			if (s->state != ST_COPY_FINISHED || (must_exist && may_be_given_up(t, h, s)))
				continue;
			if (!must_exist || s->event_ms < t->claimant->explained_ms)
				newest = newest == NULL || s->event_ms > newest->event_ms ? s : newest;
			break;
		}
	}
	return newest;
}

/* No config could decrypt the segments of two key pairs with one ID. */
static void
on_key_checked(void *arg, struct st_remote_result *result)
{
	struct tier_claimant *c = arg;
	const char *id = conf_rsm(c->tier->conf, "encryption.key.pair.id");
	bool undecrypted = result->cause == RK_OBJECT_DENIED && result->manifest != NULL;

	c->op = NULL;
	c->key_checked = undecrypted ? strcmp(result->manifest->envelope.key_id, id) != 0
	    : result->cause == RK_OBJECT_OK || result->cause == RK_OBJECT_MISSING || result->cause == RK_OBJECT_CORRUPT;
	if (c->key_checked)
		tier_arm(c->tier, &c->timer, 1);
	else
		tier_report(c->tier, NULL, result->cause, "This broker copies and deletes nothing, because it cannot read the "
		    "newest remote segment (%s).%s", result->why, undecrypted ? " A new key pair needs a new ID." : "");
}

static void
check_key(struct tier_claimant *c)
{
	const struct st_remote_segment *s = tier_loaded(c->tier, NULL) ? newest_segment(c->tier, false) : NULL;

	if (s != NULL) {
		c->op = st_remote_read_manifest(c->tier->remote, s, on_key_checked, c);
	} else {
		c->key_checked = tier_loaded(c->tier, NULL);
		probe_soon(c);
	}
}

/* --- Claiming */

static void
record(struct tier_claimant *c, enum st_remote_mark mark, const struct st_claim *claim, tier_written *done)
{
	const struct st_remote_segment *s = &(struct st_remote_segment){ .id = claim->token,
		.partition = st_catalog_claims_partition(&c->tier->catalog) };

	tier_write_stamped(c->tier, &c->writing, &s, 1, ST_DELETE_FINISHED,
	    (struct st_remote_stamp){ .untiered = true, .mark = mark, .generation = claim->generation }, done, c);
}

static void
store_failed(struct tier *t, const struct st_remote_result *result)
{
	tier_report(t, NULL, result->cause, "Remote storage %s is unavailable (%s). Segments stay on the local disk until "
	    "it is back.", t->env->objects->name, result->why);
}

/* Another cluster may have claimed the prefix at the same time, so only reading it back counts. */
static void
on_stored(void *arg, struct st_remote_result *result)
{
	struct tier_claimant *c = arg;

	c->op = NULL;
	if (result->cause != RK_OBJECT_OK)
		store_failed(c->tier, result);
	else
		tier_arm(c->tier, &c->timer, 1);
}

static void
save_known(struct tier_claimant *c)
{
	struct core *core = c->tier->core;

	for (uint32_t i = 0; i < core_dirs(core) && c->known_changed && c->known.saving == NULL; i++)
		if (!st_dir_failed(core_dir(core, i))) {
			c->known_changed = false;
			st_known_claims_save(&c->known, core_dir(core, i), c->origin[i].id);
		}
}

static void
record_lineage(struct tier_claimant *c)
{
	c->known_changed |= c->known.lineage != ST_LINEAGE_OWNER;
	c->known.lineage = ST_LINEAGE_OWNER;
	save_known(c);
}

/* The brokers of a new cluster may have different stores, so the first record decides which one gets a claim. */
static bool
yields_first_claim(const struct tier_claimant *c)
{
	const struct tier *t = c->tier;

	return c->pending.generation == 1 && (tier_expected_generation(t) > 0
	    || (!rk_uuid_eq(t->catalog.claim[0].token, c->pending.token)
		&& rk_now(t->env) - c->pending_ms < FIRST_CLAIM_WAIT_MS));
}

static void
put_pending(struct tier_claimant *c)
{
	c->awaits_save = false;
	c->op = st_remote_put_claim(c->tier->remote, c->tier->cluster_id, &c->pending, on_stored, c);
}

/* A full disk needs the store more than ever, so a failure stops no claim. */
static void
on_known_saved(struct st_known_claims *known, bool ok)
{
	struct tier_claimant *c = rk_of(known, struct tier_claimant, known);

	c->known_changed |= !ok;
	if (ok && tier_running(c->tier))
		save_known(c);
	if (c->awaits_save && known->saving == NULL && tier_running(c->tier))
		put_pending(c);
}

static void
store_claim(void *arg, bool recorded)
{
	struct tier_claimant *c = arg;

	if (!recorded || !st_catalog_has_claim(&c->tier->catalog, c->pending.token) || yields_first_claim(c)) {
		probe_soon(c);
		return;
	}
	save_known(c);
	c->awaits_save = c->known.saving != NULL;
	if (!c->awaits_save)
		put_pending(c);
}

/* A store that denies writes must not cost a record for each attempt. */
static void
make_claim(struct tier_claimant *c, bool firm)
{
	struct tier *t = c->tier;
	int64_t offset = tier_metadata_offset(t);

	if (c->pending.generation == c->seen.generation + 1 && c->pending.firm == firm
	    && st_catalog_has_claim(&t->catalog, c->pending.token)) {
		store_claim(c, true);
		return;
	}
	c->pending = (struct st_claim){ c->seen.generation + 1, st_claim_token(rk_env_uuid(t->env), interval_ms(t)), offset,
		metadata_crc(t, offset), firm };
	c->pending_ms = rk_now(t->env);
	record(c, ST_MARK_CLAIM, &c->pending, store_claim);
}

static void remove_obsolete(struct tier_claimant *);

static void
on_removed(void *arg, struct st_remote_result *result)
{
	struct tier_claimant *c = arg;

	c->op = NULL;
	if (result->cause == RK_OBJECT_OK && tier_running(c->tier))
		remove_obsolete(c);
}

static void
remove_obsolete(struct tier_claimant *c)
{
	char name[ST_REMOTE_KEY];

	if (c->seen.obsolete_count == 0)
		return;
	const struct st_claim *old = &c->seen.obsolete[--c->seen.obsolete_count];
	rk_assert(old->generation <= c->seen.firm.generation && !rk_uuid_eq(old->token, c->seen.firm.token));
	st_claim_name(c->tier->cluster_id, old, name);
	rk_say(RK_DEBUG, "Deleting %s from remote storage: a later claim replaces it.", name);
	c->op = st_remote_put(c->tier->remote, name, RK_STR_NULL, on_removed, c);
}

/* A rollback to such a claim would bring an earlier retention back unnoticed. */
static bool
precedes_retention(struct tier_claimant *c, const struct st_claim *claim)
{
	if (c->retention_offset < 0)
		c->retention_offset = tier_metadata_offset(c->tier);
	return claim->metadata_offset < c->retention_offset;
}

/* Kafka and earlier releases record no lineage. But a copy that knows of a segment was made after that segment. */
static bool
may_claim(const struct tier_claimant *c)
{
	if (c->known.lineage == ST_LINEAGE_OWNER)
		return true;
	if (!tier_loaded(c->tier, NULL))
		return false;
	const struct rk_map *entries = &c->tier->catalog.entries; /* also of deleted topics, which only an owner removes */
	if (entries->count == 0 && c->seen.generation == 0)
		return true;
	if (entries->count == 0 || c->known.lineage == ST_LINEAGE_COPY)
		return c->known.lineage == ST_LINEAGE_UNRECORDED;
	int64_t newest_ms = 0;
	for (struct rk_node *n = rk_map_walk(entries, NULL); n != NULL; n = rk_map_walk(entries, n))
		newest_ms = rk_max(newest_ms, rk_of(n, struct st_catalog_entry, node)->segment.event_ms);
	for (uint32_t i = 0; i < core_dirs(c->tier->core); i++)
		if (!rk_uuid_zero(c->origin[i].id) && c->origin[i].created_ms <= newest_ms)
			return true;
	return false;
}

static void refuse_unconfirmed(struct tier_claimant *);

/* An owner renews its claim when a broker registers. One that is starting itself first waits for an objection. */
static void
await_owner(struct tier_claimant *c, int64_t wait_ms)
{
	struct tier *t = c->tier;

	if (c->waiting_since_ms == 0)
		c->waiting_since_ms = rk_now(t->env);
	if (t->stats.owner == TIER_OWNER_OTHER
	    || rk_now(t->env) - c->waiting_since_ms >= (c->seen.tentative.generation > 0 ? 2 : 1) * wait_ms) {
		refuse_unconfirmed(c);
		return;
	}
	t->writable = false;
	probe_soon(c);
}

/* An exact image of a machine may be as recent as the last claim. So a cluster that starts gives a running owner the
 * time to object. */
static void
start_up(struct tier_claimant *c)
{
	struct tier *t = c->tier;
	int64_t wait_ms = rk_max(st_claim_wait_ms(&c->seen.firm, interval_ms(t)), TIER_SOON_MS);

	if (!may_claim(c)) {
		await_owner(c, wait_ms);
		return;
	}
	if (c->known.lineage != ST_LINEAGE_OWNER)
		c->waiting_since_ms = 0;
	bool unopposed = c->waiting_since_ms != 0 && rk_now(t->env) - c->waiting_since_ms >= wait_ms;
	record_lineage(c);
	t->writable = t->stats.unmarked_store = false;
	t->stats.owner = TIER_OWNER_UNKNOWN;
	if (c->seen.tentative.generation == 0) {
		make_claim(c, c->seen.firm.generation == 0);
		return;
	}
	if (c->waiting_since_ms == 0) {
		c->waiting_since_ms = rk_now(t->env);
		rk_say(RK_INFO, "Copying to and deleting from remote storage %s begin within %" PRId64 " s, unless another copy of "
		    "this cluster is running.", t->env->objects->name, (wait_ms + 999) / 1000);
	}
	if (unopposed)
		make_claim(c, true);
	else if (precedes_retention(c, &c->seen.tentative) && rk_now(t->env) - c->pending_ms >= TIER_SOON_MS)
		make_claim(c, false);
	else
		probe_soon(c);
}

/* Renewing after a change makes every earlier backup outdated. */
static bool
renewal_is_due(struct tier_claimant *c)
{
	struct tier *t = c->tier;
	int64_t claimed = c->seen.firm.metadata_offset, age_ms = rk_now(t->env) - c->accepted_ms;

	if (c->changed_offset < 0)
		c->changed_offset = tier_metadata_offset(t);
	if (precedes_retention(c, &c->seen.firm)) {
		probe_soon(c);
		return age_ms >= rk_min(interval_ms(t), TIER_SOON_MS);
	}
	/* Its broker had just loaded a snapshot. Such a claim shows a rollback only until the log reaches its offset again. */
	if (claimed > 0 && c->seen.firm.metadata_crc == 0 && tier_metadata_offset(t) >= claimed
	    && metadata_crc(t, tier_metadata_offset(t)) != 0)
		return true;
	return (c->segments_changed || claimed < c->changed_offset) && age_ms >= interval_ms(t);
}

static void
keep_ownership(struct tier_claimant *c)
{
	struct tier *t = c->tier;
	bool was_writable = t->writable;

	if (t->stats.owner != TIER_OWNER_SELF && c->refused) {
		rk_mem_put(t->problem.text);
		t->problem.text = NULL;
	}
	if (t->stats.owner != TIER_OWNER_SELF) /* idle replicas have not applied their retention either */
		rk_list_each(&t->replicas, m)
			tier_schedule(rk_of(m, struct tier_replica, link));
	t->writable = c->key_checked;
	t->stats.unmarked_store = false;
	t->stats.owner = TIER_OWNER_SELF;
	if (!c->announced)
		rk_say(RK_INFO, "Remote storage %s is available.", t->env->objects->name);
	c->announced = true;
	if (!was_writable)
		tier_schedule_all(t);
	if (renewal_is_due(c) || c->seen.tentative.generation > 0 || !st_catalog_has_claim(&t->catalog, c->seen.firm.token))
		make_claim(c, true);
	else if (!c->key_checked)
		check_key(c);
	else
		remove_obsolete(c);
}

/* --- Refusing */

static void
refuse(struct tier_claimant *c)
{
	if (c->tier->stats.owner != TIER_OWNER_OTHER) /* a recent warning must not suppress the one about this change */
		c->tier->quiet_until_ms[RK_OBJECT_REJECTED] = 0;
	c->tier->writable = c->tier->stats.unmarked_store = false;
	c->tier->stats.owner = TIER_OWNER_OTHER;
	c->refused = true;
	c->announced = false;
	c->waiting_since_ms = 0;
}

static void
refuse_other_cluster(struct tier_claimant *c)
{
	struct tier *t = c->tier;
	char shown[OWNER_SHOWN];

	refuse(c);
	rk_mask_unprintable(rk_str_copy(shown, sizeof shown, rk_str_of(c->seen.owner)));
	tier_report(t, NULL, RK_OBJECT_REJECTED, "The key prefix in remote storage %s belongs to cluster %s, so this "
	    "cluster (%s) copies and deletes nothing. Give each cluster its own rsm.config.key.prefix. If the other cluster "
	    "is gone, run rookery tiered-storage --take-ownership.", t->env->objects->name, shown, t->cluster_id);
}

static void
refuse_store(struct tier_claimant *c, bool marked)
{
	struct tier *t = c->tier;

	refuse(c);
	t->stats.unmarked_store = true;
	tier_report(t, NULL, RK_OBJECT_REJECTED, "This cluster has used a store, but the key prefix in remote storage %s "
	    "shows %s of it, so this broker copies and deletes nothing. Check the bucket or mount point, and "
	    "rsm.config.key.prefix. If they are right, run rookery tiered-storage --take-ownership.", t->env->objects->name,
	    marked ? "only an earlier state" : "no sign");
}

static void
refuse_unconfirmed(struct tier_claimant *c)
{
	struct tier *t = c->tier;

	refuse(c);
	tier_report(t, NULL, RK_OBJECT_REJECTED, "The key prefix in remote storage %s may belong to another copy of this "
	    "cluster: this broker's log directories were copied, restored or replaced, and no running broker owns the prefix. "
	    "So it copies and deletes nothing there, and applies no retention to tiered topics. Start the other brokers. If "
	    "this copy replaces the original, run rookery tiered-storage --take-ownership.", t->env->objects->name);
}

static void
on_revoked(void *arg, bool ok)
{
	(void)arg;
	(void)ok;
}

/* The revocation keeps the verdict when the metadata log no longer has the batch that shows the difference. */
static void
refuse_copy(struct tier_claimant *c, enum verdict v)
{
	struct tier *t = c->tier;

	refuse(c);
	tier_report(t, NULL, RK_OBJECT_REJECTED, "The key prefix in remote storage %s belongs to %s, so this cluster "
	    "copies and deletes nothing there, and applies no retention to tiered topics. To make this cluster the owner, "
	    "run rookery tiered-storage --take-ownership.", t->env->objects->name,
	    v == OTHER_COPY ? "another copy of this cluster: this one was restored from a backup, has lost metadata, or "
	    "shares its cluster ID with another cluster"
	    : "a later state of this cluster: the cluster metadata was rolled back, or this broker lags behind the quorum");
	if (v == ROLLED_BACK && is_recorded(c, c->seen.firm.token))
		record(c, ST_MARK_REVOKE, &c->seen.firm, on_revoked);
}

/* --- Probing */

static bool
claims_loaded(const struct tier *t)
{
	const struct st_remote_partition claims = st_catalog_claims_partition(&t->catalog);

	return tier_loaded(t, &claims);
}

static void decide(struct tier_claimant *, bool catalog_is_current);

static void
on_barrier(void *arg, bool ok)
{
	if (ok)
		decide(arg, true);
	else
		probe_soon(arg);
}

static void
accept_firm(struct tier_claimant *c)
{
	const struct st_claim *firm = &c->seen.firm;

	/* No copy has a claim from after this process started. A command's claim has no offset. */
	c->incumbent |= firm->metadata_offset > c->broker_epoch
	    || (firm->metadata_offset == 0 && firm->generation >= c->fresh_generation);
	if (c->incumbent)
		record_lineage(c);
	if (rk_uuid_eq(c->accepted, firm->token))
		return;
	c->accepted = firm->token;
	c->accepted_ms = rk_now(c->tier->env);
	c->waiting_since_ms = 0;
	c->segments_changed = false;
}

static bool
is_archived(const struct st_remote_result *result)
{
	return result->cause != RK_OBJECT_OK && strstr(result->why, "InvalidObjectState") != NULL;
}

/* NULL: there is nothing to decide, and another probe will follow. */
static const struct st_remote_segment *
still_sought(struct tier_claimant *c, const struct st_remote_result *result)
{
	const struct st_catalog_entry *e = st_catalog_entry(&c->tier->catalog, c->sought);

	c->op = NULL;
	if (!tier_running(c->tier))
		return NULL;
	if (result->cause != RK_OBJECT_OK && result->cause != RK_OBJECT_MISSING && result->cause != RK_OBJECT_CORRUPT
	    && !is_archived(result))
		store_failed(c->tier, result);
	else if (e == NULL)
		probe_soon(c);
	else
		return &e->segment;
	return NULL;
}

/* The newest segment of another partition takes its place. A shard that loads later could have a newer one. */
static void
pass_deleted(struct tier_claimant *c, const struct st_remote_segment *s)
{
	if (!tier_loaded(c->tier, NULL) || newest_segment(c->tier, true) != s) {
		probe_soon(c);
		return;
	}
	c->explained_ms = s->event_ms;
	tier_arm(c->tier, &c->timer, 1);
}

static void
on_discard_read(void *arg, struct st_remote_result *result)
{
	const struct st_remote_segment *s = still_sought(arg, result);

	if (s != NULL && result->cause == RK_OBJECT_OK && st_discard_covers(st_discard_parse(result->bytes), s))
		pass_deleted(arg, s);
	else if (s != NULL)
		refuse_store(arg, true);
}

static void
on_descriptor_read(void *arg, struct st_remote_result *result)
{
	struct tier_claimant *c = arg;
	const struct st_remote_segment *s = still_sought(c, result);
	char name[ST_REMOTE_KEY];

	if (s == NULL)
		return;
	if (result->cause == RK_OBJECT_OK && st_descriptor_log_start(result->bytes) >= s->end) {
		pass_deleted(c, s);
		return;
	}
	st_remote_discard_name(&s->partition, name);
	c->op = st_remote_get(c->tier->remote, name, on_discard_read, c);
}

/* The catalog may have lost the segment's deletion, which the partition's other objects then show. */
static void
seek_deletion(struct tier_claimant *c, const struct st_remote_result *missing)
{
	const struct st_remote_segment *s = still_sought(c, missing);
	char name[ST_REMOTE_KEY];

	if (s == NULL)
		return;
	st_remote_descriptor_name(&s->partition, name);
	c->op = st_remote_get(c->tier->remote, name, on_descriptor_read, c);
}

static void
on_newest_found(void *arg, struct st_remote_result *result)
{
	struct tier_claimant *c = arg;

	c->op = NULL;
	if (!tier_running(c->tier))
		return;
	if (result->cause == RK_OBJECT_MISSING && rk_uuid_eq(c->missed, c->sought)) {
		seek_deletion(c, result);
	} else if (result->cause == RK_OBJECT_MISSING) { /* another broker may have deleted it a moment ago */
		c->missed = c->sought;
		probe_soon(c);
	} else if (result->manifest != NULL || result->cause == RK_OBJECT_CORRUPT || is_archived(result)) {
		start_up(c);
	} else {
		store_failed(c->tier, result);
	}
}

/* A copy of the store can have the last claim and lack the newest segment. If it lacks a recorded claim, that PUT has
 * failed, or the copy is from just before it. A catalog that has lost a stored claim may also have lost the deletion
 * of its newest segment. */
static void
confirm_store(struct tier_claimant *c)
{
	struct tier *t = c->tier;
	uint32_t later = 0;

	for (uint32_t i = 0; i < t->catalog.claims; i++)
		later += t->catalog.claim[i].generation > c->seen.firm.generation;
	bool lacks_claim = later > c->seen.tentatives, claimed = c->seen.firm.generation > 0;
	bool lost = (claimed && !st_catalog_has_claim(&t->catalog, c->seen.firm.token))
	    || (c->seen.tentative.generation > 0 && !st_catalog_has_claim(&t->catalog, c->seen.tentative.token));
	const struct st_remote_segment *s = lost ? NULL : newest_segment(t, true);
	if (lacks_claim)
		c->min_generation = c->seen.generation + 2;
	if ((lacks_claim || !claimed || c->known.lineage == ST_LINEAGE_UNRECORDED) && !tier_loaded(t, NULL)) {
		probe_soon(c);
	} else if (s != NULL) {
		c->sought = s->id;
		c->op = st_remote_read_manifest(t->remote, s, on_newest_found, c);
	} else {
		start_up(c);
	}
}

static void
decide(struct tier_claimant *c, bool catalog_is_current)
{
	struct tier *t = c->tier;

	if (!claims_loaded(t)) {
		t->writable = false;
		probe_soon(c);
		return;
	}
	if (c->seen.firm.generation > 0 && judge(c, &c->seen.firm) == OURS)
		accept_firm(c);
	enum verdict v = judge_seen(c);
	if (v == OURS && c->incumbent && c->seen.firm.generation > 0 && c->seen.firm.generation < c->min_generation) {
		make_claim(c, true); /* its record shows every broker which store is in use */
	} else if (v == OURS && c->incumbent && c->seen.firm.generation > 0) {
		keep_ownership(c);
	} else if (v == OURS) {
		confirm_store(c);
	} else if (catalog_is_current || t->stats.owner == TIER_OWNER_OTHER) {
		refuse_copy(c, v);
	} else { /* another broker of this cluster may have recorded the claim a moment ago */
		t->writable = false;
		record(c, ST_MARK_CLAIM, &(struct st_claim){ 0 }, on_barrier);
	}
}

static void
on_no_owner(struct tier_claimant *c)
{
	struct tier *t = c->tier;

	t->stats.owner = TIER_OWNER_UNKNOWN;
	c->op = st_remote_put(t->remote, ST_REMOTE_OWNER, rk_str_of(t->cluster_id), on_stored, c);
}

/* False: it may be a wrong bucket, prefix or mount point, whose correction would lose what was copied there. A new
 * claim without the owner object may have gone to a mount point just after the unmount. */
static bool
is_right_store(struct tier_claimant *c)
{
	struct tier *t = c->tier;
	bool marked = c->seen.generation > 0
	    && (c->seen.owner[0] != '\0' || (c->seen.firm.generation > 0 && rk_uuid_eq(c->seen.firm.token, c->accepted)));

	if (c->expected == 0 || (c->expected > 0 && marked && c->seen.generation >= c->expected))
		return true;
	t->readable = t->writable = false;
	if (c->expected < 0) {
		tier_arm(t, &c->timer, claims_loaded(t) ? 1 : rk_min(interval_ms(t), TIER_SOON_MS));
		return false;
	}
	refuse_store(c, marked);
	return false;
}

/* Back-offs count these, so the probes between two task intervals are left out. */
static void
count_probe(struct tier_claimant *c)
{
	struct tier *t = c->tier;

	c->periodic = false;
	t->probes++;
	rk_list_each(&t->replicas, m)
		if (rk_of(m, struct tier_replica, link)->copy_after == t->probes)
			tier_schedule(rk_of(m, struct tier_replica, link));
}

static void
on_probe(void *arg, struct st_remote_result *result)
{
	struct tier_claimant *c = arg;
	struct tier *t = c->tier;
	bool was_readable = t->readable;

	c->op = NULL;
	if (!tier_running(t))
		return;
	t->readable = result->cause == RK_OBJECT_OK;
	t->writable &= t->readable;
	bool may_be_ours = result->cause == RK_OBJECT_MISSING || (t->readable && strcmp(c->seen.owner, t->cluster_id) == 0);
	if (may_be_ours && !is_right_store(c))
		return;
	if (result->cause == RK_OBJECT_MISSING) {
		on_no_owner(c);
		return;
	}
	if (result->cause != RK_OBJECT_OK) {
		c->announced = false;
		store_failed(t, result);
		return;
	}
	if (c->periodic)
		count_probe(c);
	if (!was_readable)
		tier_schedule_all(t);
	if (strcmp(c->seen.owner, t->cluster_id) != 0)
		refuse_other_cluster(c);
	else
		decide(c, false);
}

static void
probe(struct tier_claimant *c)
{
	struct tier *t = c->tier;
	const struct core_broker *self = core_broker(t->core, t->conf->node_id);

	if (c->broker_epoch == INT64_MAX && self != NULL)
		c->broker_epoch = self->epoch;
	save_known(c);
	if (c->op != NULL || c->writing != NULL) {
		if (precedes_retention(c, &c->seen.firm))
			probe_soon(c);
		return;
	}
	c->awaits_save = false;
	c->expected = claims_loaded(t) ? tier_expected_generation(t) : -1;
	c->op = st_remote_read_ownership(t->remote, t->cluster_id, &c->seen, on_probe, c);
}

void
tier_probe(struct tier *t)
{
	t->claimant->periodic = true;
	probe(t->claimant);
}

static void
on_timer(struct rk_timer *timer, int64_t now_ms)
{
	struct tier_claimant *c = rk_of(timer, struct tier_claimant, timer);

	(void)now_ms;
	if (tier_running(c->tier))
		probe(c);
}

/* --- Events */

void
tier_claimant_on_record(struct tier *t, const struct st_remote_record *r)
{
	const struct tier_replica *taken = r->stamp.mark == ST_MARK_REWOUND ? tier_replica_of(t, &r->segment.partition) : NULL;

	if (taken != NULL && r->stamp.generation > 0 && r->stamp.generation <= INT32_MAX)
		(void)core_require_epoch(taken->at, (int32_t)r->stamp.generation);
	if (r->stamp.mark == ST_MARK_REVOKE && rk_uuid_eq(r->segment.id, t->claimant->accepted))
		t->claimant->accepted = (struct rk_uuid){ { 0 } }; /* this broker's metadata log lacked the batch to compare */
	if (r->stamp.mark == ST_MARK_CLAIM && r->stamp.generation > 0 && claims_loaded(t) && t->claimant->refused)
		t->claimant->fresh_generation = rk_min(t->claimant->fresh_generation, r->stamp.generation);
	if ((r->stamp.mark == ST_MARK_CLAIM || r->stamp.mark == ST_MARK_REVOKE) && r->stamp.generation > 0) {
		st_catalog_apply(&t->claimant->known.catalog, r);
		t->claimant->known_changed = true;
		probe_soon(t->claimant);
	}
	t->claimant->segments_changed |= r->segment.state == ST_COPY_FINISHED;
}

void
tier_metadata_changed(struct tier *t)
{
	t->claimant->changed_offset = -1;
}

void
tier_renew_claim(struct tier *t)
{
	if (!tier_running(t) || t->stats.owner == TIER_OWNER_OTHER)
		return;
	t->claimant->retention_offset = -1;
	tier_arm(t, &t->claimant->timer, 1);
}

void
tier_config_changed(struct tier *t, struct rk_str topic_name, struct rk_str key)
{
	const struct core_topic *topic = topic_name.len < 0 ? NULL : core_topic_named(t->core, topic_name);

	if (topic_name.len >= 0 && (topic == NULL || !topic->conf->remote_storage_enable))
		return;
	if (rk_str_has_prefix(key, rk_lit("log.")))
		key = rk_str_from(key, 4);
	if (rk_str_has_prefix(key, rk_lit("retention.")) || rk_str_eq(key, rk_lit("cleanup.policy")))
		tier_renew_claim(t);
}

struct tier_claimant *
tier_claimant_new(struct tier *t)
{
	struct tier_claimant *c = rk_new(struct tier_claimant);

	*c = (struct tier_claimant){ .tier = t, .timer = TIER_TIMER(on_timer), .broker_epoch = INT64_MAX,
		.fresh_generation = INT64_MAX, .explained_ms = INT64_MAX, .changed_offset = -1, .min_generation = 2,
		.known.saved = on_known_saved, .key_checked = conf_rsm_number(t->conf, "encryption.enabled") != 1 };
	c->origin = rk_mem_get(core_dirs(t->core) * sizeof *c->origin);
	for (uint32_t i = 0; i < core_dirs(t->core); i++)
		if (!st_dir_failed(core_dir(t->core, i)))
			c->origin[i] = st_known_claims_load(&c->known, t->env, st_dir_path(core_dir(t->core, i)));
	return c;
}

void
tier_claimant_free(struct tier_claimant *c)
{
	st_remote_cancel(&c->op);
	tier_write_cancel(&c->writing);
	rk_timer_stop(c->tier->timers, &c->timer);
	st_known_claims_free(&c->known);
	rk_mem_put(c->origin);
	rk_mem_put(c);
}
