/* topics.c - CreateTopics, DeleteTopics and CreatePartitions on the controller: Kafka's checks in Kafka's order. */
#include "base/join.h"
#include "base/set.h"
#include "src/config/replication/min_isr.h"
#include "src/config/topic.h"
#include "src/meta/balance/moves.h"
#include "src/meta/image.h"
#include "src/meta/min_isr.h"
#include "src/meta/mirror/store.h"
#include "src/meta/own_configs.h"
#include "src/meta/policy/bounds.h"
#include "src/meta/policy/state_topics.h"
#include "src/meta/tiering.h"
#include "protocol/desc.h"
#include "protocol/gen/create_partitions.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_topics.h"
#include "src/access/access.h"
#include "src/config/config.h"

enum { WEIGHT = 3 }; /* of a topic or partition, for meta_plan_admit */

typedef struct kp_create_topics_req_topics wish;
typedef struct kp_create_topics_res_topics answer;

#define METADATA_TOPIC "__cluster_metadata"
#define DUPLICATE_NAME "Duplicate topic name."
#define TOO_MANY_PARTITIONS "Excessively large number of partitions per request."
#define TOO_MANY_MORE "Excessively large number of additional partitions per request."
#define TOO_MANY_RECORDS "Unable to perform excessively large batch operation."

/* --- names that come twice: which is the first place of each name, and how often it comes */

struct names {
	struct rk_str *name;
	uint32_t *times;         /* at the first place only */
	bool *barred;            /* who asks may not do it to this one; NULL: it may do it to all */
	uint32_t count;
};

#define CLUSTER_NAME rk_lit("kafka-cluster")

/* Marks those to which the caller may not do that. A name that comes twice is refused for that, in any case. */
static void
bar(struct meta_plan *p, struct names *s, enum access_op op)
{
	if (p->may == NULL || (s->barred = rk_arena_get(p->arena, (size_t)s->count + 1, sizeof *s->barred)) == NULL)
		return;
	for (uint32_t i = 0; i < s->count; i++)
		s->barred[i] = s->times[i] == 1 && !meta_may(p, op, ACCESS_TOPIC, s->name[i]);
}

static bool
barred(const struct names *s, uint32_t i)
{
	return s->barred != NULL && s->barred[i];
}

static bool
names_of(struct names *s, struct rk_arena *a, uint32_t count)
{
	struct rk_set set = rk_set_make(a, count);

	s->times = rk_arena_get(a, count, sizeof *s->times);
	s->count = count;
	for (uint32_t i = 0; i < count && !a->over; i++) {
		struct rk_set_entry *e = rk_set_add(&set, s->name[i], 0);
		if (e->times == 1)
			e->value = i;
		s->times[e->value]++;
	}
	return !a->over;
}

/* --- creating */

typedef struct kp_create_topics_res_topics_configs shown_config;

struct making {
	struct meta_plan *p;
	const struct kp_create_topics_req *q;
	struct kp_create_topics_res *res;
	struct meta_candidates brokers;
	int16_t version;
	int32_t leader_epoch;
	uint32_t planned; /* records of this request */
	int64_t topics, partitions; /* that it creates */
	struct shown { /* the configs of a topic that sets none; len 0: not listed yet */
		shown_config *at;
		int32_t len;
	} plain[2]; /* by the min.insync.replicas that its replication factor gives, from 1 */
};

static void
clear(answer *r)
{
	*r = (answer){ .num_partitions = -1, .replication_factor = -1 };
	r->error_message = RK_STR_NULL;
}

static void
fail(answer *r, enum rk_err err, struct rk_str why)
{
	r->error_code = rk_err_wire(err);
	r->error_message = why;
}

#define TOLD(p, ...) rk_arena_print((p)->arena, __VA_ARGS__)

/* Every topic of the request gets the same error: what Kafka answers when it gave the whole up. */
static void
refuse(struct making *m, enum rk_err err, struct rk_str why)
{
	m->res->topics.len = m->q->topics.len;
	for (int32_t i = 0; i < m->q->topics.len; i++) {
		answer *r = &m->res->topics.at[i];
		clear(r);
		r->name = m->q->topics.at[i].name;
		fail(r, err, why);
	}
}

/* An assignment of one partition by hand. factor 0: the first sets it. */
bool
meta_check_assignment(struct meta_plan *p, const struct meta_candidates *all, const int32_t *id, int32_t count,
    int32_t factor, struct rk_str *why)
{
	int64_t unknown = INT64_MAX, full = INT64_MAX, twice = INT64_MAX; /* above every broker ID */
	bool *seen = rk_arena_get(p->work, all->count, sizeof *seen);

	*why = RK_STR_NULL;
	if (count <= 0)
		*why = rk_lit("The manual partition assignment includes an empty replica list.");
	if (count <= 0 || seen == NULL)
		return false;
	for (int32_t i = 0; i < count; i++) {
		const struct meta_candidate *c = meta_candidate(all, id[i]);
		if (c == NULL)
			unknown = rk_min(unknown, id[i]);
		else if (c->full)
			full = rk_min(full, id[i]);
		else if (seen[c - all->at])
			twice = rk_min(twice, id[i]);
		else
			seen[c - all->at] = true;
	}
	if (unknown < full && unknown < twice)
		*why = TOLD(p, "The manual partition assignment includes broker %d, but no such broker is registered.",
		    (int)unknown);
	else if (full < twice)
		*why = TOLD(p, "The manual partition assignment includes broker %d, but all its log directories are cordoned.",
		    (int)full);
	else if (twice != INT64_MAX)
		*why = TOLD(p, "The manual partition assignment includes the broker %d more than once.", (int)twice);
	else if (factor != 0 && count != factor)
		*why = TOLD(p, "The manual partition assignment includes a partition with %d replica(s), but this is not "
		    "consistent with previous partitions, which have %d replica(s).", count, factor);
	else
		return true;
	return false;
}

static bool
any_active(const struct meta_candidates *all, const int32_t *id, int32_t count)
{
	for (int32_t i = 0; i < count; i++) {
		const struct meta_candidate *c = meta_candidate(all, id[i]);
		if (c != NULL && c->state == META_ACTIVE)
			return true;
	}
	return false;
}

void
meta_plan_partition(struct meta_plan *p, const struct meta_candidates *all, struct rk_uuid topic, int32_t partition,
    int32_t *replica, int32_t factor, int32_t leader_epoch)
{
	struct kp_partition_record r;
	int32_t *isr = rk_arena_get(p->arena, (size_t)factor, sizeof *isr);
	struct rk_uuid *dir = rk_arena_get(p->arena, (size_t)factor, sizeof *dir);

	if (isr == NULL || dir == NULL)
		return;
	kp_defaults(&kp_partition_record_d, &r);
	r.partition_id = partition;
	r.topic_id = topic;
	r.replicas.at = replica;
	r.replicas.len = factor;
	r.isr.at = isr;
	for (int32_t i = 0; i < factor; i++) {
		const struct meta_candidate *c = meta_candidate(all, replica[i]);
		rk_assert(c != NULL);
		if (c->state == META_ACTIVE)
			isr[r.isr.len++] = c->id;
		dir[i] = c->directory;
	}
	rk_assert(r.isr.len > 0);
	if (p->version >= META_MV_DIRECTORIES) {
		r.directories.at = dir;
		r.directories.len = factor;
	}
	r.leader = isr[0];
	r.leader_epoch = leader_epoch;
	r.partition_epoch = 0;
	meta_plan_add(p, KP_PARTITION_RECORD, &r);
}

struct layout {
	int32_t count, factor;
	int32_t *replica; /* count * factor */
};

static bool
by_hand(struct making *m, const wish *t, answer *r, struct layout *l)
{
	struct rk_str why;

	if (t->replication_factor != -1)
		return fail(r, RK_INVALID_REQUEST, rk_lit("A manual partition assignment was specified, but replication "
		    "factor was not set to -1.")), false;
	if (t->num_partitions != -1)
		return fail(r, RK_INVALID_REQUEST, rk_lit("A manual partition assignment was specified, but numPartitions "
		    "was not set to -1.")), false;
	l->count = t->assignments.len;
	l->factor = t->assignments.at[0].broker_ids.len;
	/* More replicas than brokers is refused with the first partition; do not ask for their memory. */
	size_t room = (uint32_t)l->factor > m->brokers.count ? 1 : (size_t)l->count * (size_t)l->factor;
	struct rk_set seen = rk_set_make(m->p->arena, l->count);
	bool gap = false;
	l->replica = rk_arena_get(m->p->arena, room, sizeof *l->replica);
	if (l->replica == NULL)
		return false;
	for (int32_t i = 0; i < l->count; i++) {
		int32_t part = t->assignments.at[i].partition_index, *id = t->assignments.at[i].broker_ids.at;
		int32_t n = t->assignments.at[i].broker_ids.len;
		if (rk_set_seen(&seen, RK_STR_NULL, part))
			return fail(r, RK_INVALID_REPLICA_ASSIGNMENT,
			    TOLD(m->p, "Found multiple manual partition assignments for partition %d", part)), false;
		rk_arena_reset(m->p->work);
		if (!meta_check_assignment(m->p, &m->brokers, id, n, i == 0 ? 0 : l->factor, &why))
			return fail(r, RK_INVALID_REPLICA_ASSIGNMENT, why), false;
		if (!any_active(&m->brokers, id, n))
			return fail(r, RK_INVALID_REPLICA_ASSIGNMENT, TOLD(m->p, "All brokers specified in the manual partition "
			    "assignment for partition %d are fenced or in controlled shutdown.", part)), false;
		if (part < 0 || part >= l->count) {
			gap = true;
			continue;
		}
		memcpy(l->replica + (size_t)part * (size_t)n, id, (size_t)n * sizeof *id);
	}
	if (gap)
		fail(r, RK_INVALID_REPLICA_ASSIGNMENT, rk_lit("partitions should be a consecutive 0-based integer sequence"));
	return !gap && !m->p->arena->over;
}

static bool
by_count(struct making *m, const wish *t, answer *r, struct layout *l)
{
	struct rk_str why;

	if (t->replication_factor < -1 || t->replication_factor == 0)
		return fail(r, RK_INVALID_REPLICATION_FACTOR,
		    rk_lit("Replication factor must be larger than 0, or -1 to use the default value.")), false;
	if (t->num_partitions < -1 || t->num_partitions == 0)
		return fail(r, RK_INVALID_PARTITIONS,
		    rk_lit("Number of partitions was set to an invalid non-positive value.")), false;
	l->count = t->num_partitions == -1 ? m->p->conf->num_partitions : t->num_partitions;
	l->factor = t->replication_factor == -1 ? meta_default_factor(m->p, &m->brokers) : t->replication_factor;
	if (l->factor <= 0)
		return fail(r, RK_INVALID_REPLICATION_FACTOR, TOLD(m->p, "Invalid replication factor %d: the controller's "
		    "default.replication.factor must be larger than 0.", l->factor)), false;
	/* More replicas than brokers is refused by the placer; do not ask for their memory. */
	size_t room = (uint32_t)l->factor > m->brokers.count ? 1 : (size_t)l->count * (size_t)l->factor;
	l->replica = rk_arena_get(m->p->arena, room, sizeof *l->replica);
	if (l->replica == NULL)
		return false;
	if (!meta_place(m->p, &m->brokers, l->count, l->factor, l->replica, &why))
		return fail(r, RK_INVALID_REPLICATION_FACTOR, TOLD(m->p, "Unable to replicate the partition %d time(s): %.*s",
		    l->factor, (int)why.len, why.at)), false;
	for (int32_t i = 0; i < l->count; i++)
		if (!any_active(&m->brokers, l->replica + (size_t)i * (size_t)l->factor, l->factor))
			return fail(r, RK_INVALID_REPLICATION_FACTOR, TOLD(m->p, "Unable to replicate the partition %d time(s): "
			    "All brokers are currently fenced or in controlled shutdown.", l->factor)), false;
	return true;
}

/* The request's configs as pairs; the last of a name wins, as in a map. false: *why. */
static bool
configs_of(struct making *m, const wish *t, struct conf_pair *pair, uint32_t *count, struct rk_str *why)
{
	struct rk_join nulls = rk_join_make(m->p->arena, ",");
	struct rk_set names = rk_set_make(m->p->arena, t->configs.len);

	for (int32_t i = 0; i < t->configs.len; i++) {
		struct conf_pair one = { t->configs.at[i].name, t->configs.at[i].value };
		if (one.value.len < 0)
			rk_join_add(&nulls, one.name);
		else
			pair[rk_set_add(&names, one.name, 0)->index] = one;
	}
	*count = names.count;
	meta_java_pairs(pair, *count, m->p->arena);
	struct rk_str all = rk_join_text(&nulls);
	*why = nulls.count == 0 ? RK_STR_NULL :
	    TOLD(m->p, "Null value not supported for topic configs: %.*s", (int)all.len, all.at);
	return nulls.count == 0
	    && conf_topic_check_cached(m->p->conf, m->p->defaults, pair, *count, NULL, 0, m->p->arena, why) == RK_OK;
}

/* The configs in the pairs, or all defaults if there are no pairs. Both are sorted by name. */
static struct shown
describe(struct making *m, const struct conf_pair *pair, uint32_t count, int32_t factor)
{
	struct rk_arena *a = m->p->arena;
	struct rk_str *name = rk_arena_get(a, count, sizeof *name);

	if (name == NULL)
		return (struct shown){ NULL, 0 };
	for (uint32_t i = 0; i < count; i++)
		name[i] = pair[i].name;
	struct conf_want want = { count == 0 ? NULL : name, count };
	rk_arena_reset(m->p->work);
	struct conf_entries e = conf_describe_topic(m->p->conf, pair, count, want, m->p->work);
	conf_min_isr_describe(m->p->conf, e, factor, m->p->work);
	struct shown s = { rk_arena_get(a, e.count, sizeof *s.at), 0 };
	a->over |= m->p->work->over;
	for (const struct conf_entry *x = e.at; s.at != NULL && x < e.at + e.count; x++)
		s.at[s.len++] = (shown_config){ .name = rk_str_of(x->name), .value = rk_arena_str(a, x->value),
			.read_only = x->read_only, .config_source = x->value_source, .is_sensitive = x->sensitive };
	return s;
}

static struct shown
merge(struct shown plain, struct shown own, struct rk_arena *a)
{
	struct shown s = { rk_arena_get(a, (size_t)(plain.len + own.len), sizeof *s.at), 0 };

	for (int32_t i = 0, k = 0; s.at != NULL && (i < plain.len || k < own.len);) {
		int order = k == own.len ? -1 : i == plain.len ? 1 : rk_str_cmp(plain.at[i].name, own.at[k].name);
		s.at[s.len++] = order < 0 ? plain.at[i] : own.at[k++];
		i += order <= 0;
	}
	return s;
}

/* From version 5 the answer lists all configs of the new topic. */
static void
show(struct making *m, answer *r, const struct conf_pair *pair, uint32_t count, const struct layout *l)
{
	r->num_partitions = l->count;
	r->replication_factor = (int16_t)l->factor;
	if (m->version < 5)
		return;
	if (!meta_sees(m->p, ACCESS_DESCRIBE_CONFIGS, ACCESS_TOPIC, r->name)) {
		r->num_partitions = r->replication_factor = -1;
		r->topic_config_error_code = rk_err_wire(RK_TOPIC_AUTHORIZATION_FAILED);
		return;
	}
	struct shown *plain = &m->plain[conf_min_isr(CONF_MIN_ISR_UNSET, l->factor) - 1];
	if (plain->len == 0)
		*plain = describe(m, NULL, 0, l->factor);
	struct shown s = count == 0 ? *plain : merge(*plain, describe(m, pair, count, l->factor), m->p->arena);
	r->configs.at = s.at;
	r->configs.len = s.len;
}

static void
add_topic(struct making *m, const wish *t, const answer *r, const struct conf_pair *pair, uint32_t count,
    const struct layout *l)
{
	struct kp_topic_record topic = { .name = t->name, .topic_id = r->topic_id };

	meta_plan_group_begin(m->p);
	meta_plan_add(m->p, KP_TOPIC_RECORD, &topic);
	for (uint32_t i = 0; i < count; i++) {
		struct kp_config_record c = { .resource_type = META_OF_TOPIC, .resource_name = t->name, .name = pair[i].name,
			.value = pair[i].value };
		meta_plan_config(m->p, &c);
	}
	for (int32_t i = 0; i < l->count && !m->p->arena->over; i++)
		meta_plan_partition(m->p, &m->brokers, topic.topic_id, i, l->replica + (size_t)i * (size_t)l->factor, l->factor,
		    m->leader_epoch);
	meta_plan_group_end(m->p);
}

bool
meta_topic_collides(struct meta_plan *p, struct rk_str name, struct rk_str *with)
{
	struct meta_key k = meta_alike_key(name, false);
	struct st_cursor c;
	bool found = false;

	if (k.len == 0)
		return false;
	for (bool more = st_cursor_begin(&c, p->view.txn, META_ALIKE, meta_key_str(&k), meta_key_str(&k)); more && !found;
	    more = st_cursor_next(&c)) {
		struct rk_str other = { c.key.at + k.len, c.key.len - k.len };
		found = !rk_str_eq(other, name);
		*with = rk_arena_str(p->arena, other);
	}
	st_cursor_end(&c);
	return found;
}

/* One topic that was planned before the first record was: everything is checked, nothing is written. */
struct planned {
	const wish *t;
	answer *r;
	struct conf_pair *pair;
	uint32_t pairs;
	struct layout layout;
	bool good;
};

static void
check_topic(struct making *m, struct planned *d)
{
	struct rk_str why, with;
	struct rk_uuid id;
	answer *r = d->r;

	if (!meta_plan_admit(m->p, 0, &why))
		return fail(r, RK_OPERATION_NOT_ATTEMPTED, why);
	if (!meta_topic_name_check(d->t->name, m->p->arena, &why))
		return fail(r, RK_INVALID_TOPIC_EXCEPTION, why);
	if (meta_topic_id(m->p->view.txn, d->t->name, &id, NULL))
		return fail(r, RK_TOPIC_ALREADY_EXISTS,
		    TOLD(m->p, "Topic '%.*s' already exists.", (int)d->t->name.len, d->t->name.at));
	if (meta_topic_collides(m->p, d->t->name, &with))
		return fail(r, RK_INVALID_TOPIC_EXCEPTION, TOLD(m->p, "Topic '%.*s' collides with existing topic: %.*s",
		    (int)d->t->name.len, d->t->name.at, (int)with.len, with.at));
	d->pair = rk_arena_get(m->p->arena, (size_t)(d->t->configs.len > 0 ? d->t->configs.len : 0), sizeof *d->pair);
	if (d->pair == NULL)
		return;
	if (!configs_of(m, d->t, d->pair, &d->pairs, &why))
		return fail(r, RK_INVALID_CONFIG, why);
	if (!(d->t->assignments.len > 0 ? by_hand(m, d->t, r, &d->layout) : by_count(m, d->t, r, &d->layout)))
		return;
	if (!m->q->validate_only && !meta_plan_admit(m->p, d->pairs + WEIGHT * (1 + (uint32_t)d->layout.count), &why))
		return fail(r, RK_OPERATION_NOT_ATTEMPTED, why);
	struct meta_topic_change change = { META_CREATE, d->t->name, .partitions = d->layout.count,
		.factor = d->layout.factor, .configs = d->pair, .config_count = d->pairs, .validate_only = m->q->validate_only };
	if (!meta_admit_configs(m->p, &change, &why)
	    || !meta_admit_partitions(m->p, d->t->name, m->topics + 1, m->partitions + d->layout.count, &why)
	    || meta_policy_check(m->p, &change, &why) != RK_OK)
		return fail(r, RK_POLICY_VIOLATION, why);
	d->good = meta_changes(m->p, d->layout.count);
	if (!d->good) {
		fail(r, RK_THROTTLING_QUOTA_EXCEEDED, RK_STR_NULL);
	} else {
		m->topics++;
		m->partitions += d->layout.count;
		m->planned += 1 + d->pairs + (uint32_t)d->layout.count;
		r->topic_id = rk_env_uuid(m->p->env);
		show(m, r, d->pair, d->pairs, &d->layout);
	}
}

static bool
any_asked(const struct names *names)
{
	for (uint32_t i = 0; i < names->count; i++)
		if (names->times[i] == 1 && !rk_str_is(names->name[i], METADATA_TOPIC) && !barred(names, i))
			return true;
	return false;
}

static int64_t
partitions_asked(const struct making *m, const struct names *names)
{
	int64_t all = 0;

	for (uint32_t i = 0; i < names->count; i++) {
		const wish *t = &m->q->topics.at[i];
		if (names->times[i] != 1 || rk_str_is(t->name, METADATA_TOPIC) || barred(names, i))
			continue;
		if (t->assignments.len > 0)
			all += t->assignments.len;
		else if (t->num_partitions == -1)
			all += m->p->conf->num_partitions;
		else if (t->num_partitions > 0)
			all += t->num_partitions;
	}
	return all;
}

/* Behind the others: the names that came twice, in the order of Kafka's HashSet, the metadata's own topic, and what the
 * caller may not make. */
static void
answer_excluded(struct making *m, const struct names *names)
{
	struct rk_arena *a = m->p->arena;
	struct rk_str *twice = rk_arena_get(a, names->count, sizeof *twice);
	uint32_t *order = rk_arena_get(a, names->count, sizeof *order), n = 0;

	if (twice == NULL || order == NULL)
		return;
	for (uint32_t i = 0; i < names->count; i++)
		if (names->times[i] > 1)
			twice[n++] = names->name[i];
	meta_java_order(twice, n, order, a);
	for (uint32_t i = 0; i < n; i++) {
		answer *r = &m->res->topics.at[m->res->topics.len++];
		r->name = twice[order[i]];
		fail(r, RK_INVALID_REQUEST, rk_lit(DUPLICATE_NAME));
	}
	for (uint32_t i = 0; i < names->count; i++)
		if (names->times[i] == 1 && rk_str_is(names->name[i], METADATA_TOPIC)) {
			answer *r = &m->res->topics.at[m->res->topics.len++];
			r->name = names->name[i];
			fail(r, RK_INVALID_REQUEST, rk_lit("Creation of internal topic " METADATA_TOPIC " is prohibited."));
		} else if (barred(names, i)) {
			answer *r = &m->res->topics.at[m->res->topics.len++];
			r->name = names->name[i];
			fail(r, RK_TOPIC_AUTHORIZATION_FAILED, rk_lit("Authorization failed."));
		}
}

static void
create(struct making *m, const struct names *names, struct planned *d)
{
	int64_t records = partitions_asked(m, names);
	uint32_t n = 0;

	for (uint32_t i = 0; i < names->count; i++)
		records += 1 + rk_max(m->q->topics.at[i].configs.len, 0);
	if (records <= META_RECORDS_MAX) /* otherwise it may have to be refused as a whole */
		meta_plan_in_pieces(m->p, names->count);
	for (uint32_t i = 0; i < names->count; i++) {
		if (names->times[i] != 1 || rk_str_is(names->name[i], METADATA_TOPIC) || barred(names, i))
			continue;
		d[n] = (struct planned){ .t = &m->q->topics.at[i], .r = &m->res->topics.at[m->res->topics.len++] };
		d[n].r->name = names->name[i];
		check_topic(m, &d[n++]);
	}
	if (m->planned > META_RECORDS_MAX) {
		refuse(m, RK_POLICY_VIOLATION, rk_lit(TOO_MANY_RECORDS));
		return;
	}
	for (uint32_t i = 0; i < n && !m->q->validate_only; i++)
		if (d[i].good)
			add_topic(m, d[i].t, d[i].r, d[i].pair, d[i].pairs, &d[i].layout);
	answer_excluded(m, names);
}

void
meta_create_topics(struct meta_plan *p, int16_t version, const struct kp_create_topics_req *q,
    struct kp_create_topics_res *res)
{
	struct making m = { .p = p, .q = q, .res = res, .version = version };
	uint32_t n = (uint32_t)(q->topics.len > 0 ? q->topics.len : 0);
	struct names names = { .name = rk_arena_get(p->arena, n, sizeof(struct rk_str)) };
	struct planned *d = rk_arena_get(p->arena, n, sizeof *d);

	res->topics.at = rk_arena_get(p->arena, n, sizeof *res->topics.at);
	res->topics.len = 0;
	if (names.name == NULL || d == NULL || res->topics.at == NULL)
		return;
	for (uint32_t i = 0; i < n; i++) {
		names.name[i] = q->topics.at[i].name;
		clear(&res->topics.at[i]);
	}
	if (!names_of(&names, p->arena, n))
		return;
	if (!meta_sees(p, ACCESS_CREATE, ACCESS_CLUSTER, CLUSTER_NAME))
		bar(p, &names, ACCESS_CREATE);
	m.brokers = meta_candidates(p);
	if (q->timeout_ms <= 0 && any_asked(&names)) /* Kafka's queue gives such a request up before it begins */
		refuse(&m, RK_REQUEST_TIMED_OUT, RK_STR_NULL);
	else if (partitions_asked(&m, &names) > META_RECORDS_MAX)
		refuse(&m, RK_POLICY_VIOLATION, rk_lit(TOO_MANY_PARTITIONS));
	else
		create(&m, &names, d);
}

enum rk_err
meta_create_topic_as(struct meta_plan *p, const struct kp_create_topics_req *q, struct rk_uuid id, int32_t leader_epoch,
    struct rk_str *why)
{
	struct making m = { .p = p, .q = q, .brokers = meta_candidates(p), .leader_epoch = leader_epoch };
	answer r;
	struct planned d = { .t = q->topics.at, .r = &r };

	clear(&r);
	r.name = d.t->name;
	check_topic(&m, &d);
	r.topic_id = id;
	*why = r.error_message;
	if (d.good && !q->validate_only)
		add_topic(&m, d.t, &r, d.pair, d.pairs, &d.layout);
	return d.good || r.error_code != 0 ? rk_err_of_wire(r.error_code) : RK_UNKNOWN_SERVER_ERROR;
}

/* --- deleting */

typedef struct kp_delete_topics_res_responses gone;

struct deleting {
	struct meta_plan *p;
	struct kp_delete_topics_res *res;
	int16_t version;
	bool any; /* the caller may delete every topic */
	bool by_sole_id; /* the request has one topic, and gives its ID */
};

static gone *
told(struct deleting *d, struct rk_str name, struct rk_uuid id, enum rk_err err, struct rk_str why)
{
	gone *g = &d->res->responses.at[d->res->responses.len++];

	g->name = name;
	g->topic_id = id;
	g->error_code = rk_err_wire(err);
	g->error_message = err == RK_OK ? RK_STR_NULL : why.len >= 0 ? why : rk_str_of(rk_err_text(err));
	return g;
}

static struct rk_str
state_refusal(const struct deleting *d, struct rk_str name, struct rk_uuid id)
{
	char text[RK_UUID_TEXT];

	if (!meta_topic_holds_state(name) || d->by_sole_id)
		return RK_STR_NULL;
	return TOLD(d->p, "Topic %.*s holds the brokers' own state, so it is not deleted by name or with others. "
	    "To lose that state, run: rookery topics --delete --topic-id=%s", name.len, name.at, rk_uuid_text(id, text));
}

static void
remove_topic(struct deleting *d, struct rk_str name, struct rk_uuid id, int32_t partitions)
{
	struct kp_remove_topic_record r = { .topic_id = id };
	struct rk_str needed;

	if (!meta_plan_admit(d->p, WEIGHT * (1 + (uint32_t)partitions), &needed)) {
		told(d, name, id, RK_OPERATION_NOT_ATTEMPTED, needed);
		return;
	}
	if ((needed = meta_tiering_needs(d->p, name)).len > 0 || (needed = state_refusal(d, name, id)).len > 0
	    || meta_policy_check(d->p, &(struct meta_topic_change){ .action = META_DELETE, .name = name }, &needed) != RK_OK) {
		told(d, name, id, RK_POLICY_VIOLATION, needed);
		return;
	}
	if (!meta_changes(d->p, partitions)) {
		told(d, name, id, RK_THROTTLING_QUOTA_EXCEEDED, RK_STR_NULL)->error_message = RK_STR_NULL;
		return;
	}
	meta_mirror_plan_topic_deleted(d->p, name, id);
	meta_plan_add(d->p, KP_REMOVE_TOPIC_RECORD, &r);
	meta_plan_drop_carriers(d->p, id);
	meta_mirror_plan_forget(d->p, id);
	told(d, name, id, RK_OK, RK_STR_NULL);
}

/* May it be deleted? If not it is answered. by_id: then its id is no secret, but its name is. */
static bool
deletable(struct deleting *d, struct rk_str name, struct rk_uuid id, bool by_id)
{
	struct rk_uuid none = { { 0 } };

	if (d->any || meta_may(d->p, ACCESS_DELETE, ACCESS_TOPIC, name))
		return true;
	if (by_id && !meta_sees(d->p, ACCESS_DESCRIBE, ACCESS_TOPIC, name))
		name = RK_STR_NULL;
	told(d, name.len < 0 ? name : rk_arena_str(d->p->arena, name), by_id ? id : none, RK_TOPIC_AUTHORIZATION_FAILED,
	    RK_STR_NULL);
	return false;
}

/* Topics given by id, then those given by name; ids hold which topics were taken already. */
static void
by_ids(struct deleting *d, const struct names *ids, struct rk_uuid *taken, uint32_t *n)
{
	struct rk_uuid id;
	struct meta_topic t;

	for (uint32_t i = 0; i < ids->count; i++) {
		if (ids->times[i] == 0)
			continue;
		memcpy(id.id, ids->name[i].at, 16);
		if (ids->times[i] > 1)
			told(d, RK_STR_NULL, id, RK_INVALID_REQUEST, rk_lit("Duplicate topic id."));
		else if (!meta_topic_of(&d->p->view, id, &t))
			told(d, RK_STR_NULL, id, RK_UNKNOWN_TOPIC_ID, RK_STR_NULL);
		else if (deletable(d, t.name, id, true))
			taken[(*n)++] = id;
	}
}

static void
by_names(struct deleting *d, const struct names *names, struct rk_uuid *taken, uint32_t *n)
{
	struct rk_uuid id, none = { { 0 } };
	struct rk_set given = rk_set_make(d->p->arena, *n);

	for (uint32_t k = 0; k < *n; k++) /* copies, because taken changes below */
		rk_set_add(&given, rk_arena_str(d->p->arena, rk_set_id(&taken[k])), 0)->value = k;
	for (uint32_t i = 0; i < names->count; i++) {
		if (names->times[i] == 0)
			continue;
		if (names->times[i] > 1) {
			told(d, names->name[i], none, RK_INVALID_REQUEST, rk_lit(DUPLICATE_NAME));
			continue;
		}
		if (!d->any && !meta_may(d->p, ACCESS_DESCRIBE, ACCESS_TOPIC, names->name[i])) {
			told(d, names->name[i], none, RK_TOPIC_AUTHORIZATION_FAILED, RK_STR_NULL);
			continue;
		}
		if (!meta_topic_id(d->p->view.txn, names->name[i], &id, NULL)) {
			told(d, names->name[i], none, RK_UNKNOWN_TOPIC_OR_PARTITION, RK_STR_NULL);
			continue;
		}
		if (!deletable(d, names->name[i], id, false))
			continue;
		const struct rk_set_entry *e = rk_set_find(&given, rk_set_id(&id), 0);
		if (e != NULL) {
			memset(&taken[e->value], 0, sizeof *taken);
			told(d, names->name[i], id, RK_INVALID_REQUEST,
			    rk_lit("The provided topic name maps to an ID that was already supplied."));
		} else {
			taken[(*n)++] = id;
		}
	}
}

static void
delete_these(struct deleting *d, struct names *names, struct names *ids)
{
	struct rk_uuid *taken = rk_arena_get(d->p->arena, names->count + ids->count, sizeof *taken);
	struct meta_topic t;
	uint32_t n = 0;

	if (taken == NULL || !names_of(names, d->p->arena, names->count) || !names_of(ids, d->p->arena, ids->count))
		return;
	by_ids(d, ids, taken, &n);
	by_names(d, names, taken, &n);
	for (uint32_t i = 0; i < n && !d->p->arena->over; i++)
		if (!rk_uuid_zero(taken[i]) && meta_topic_of(&d->p->view, taken[i], &t))
			remove_topic(d, rk_arena_str(d->p->arena, t.name), taken[i], t.partitions);
}

/* Every topic of the request is told the same. */
static void
all_refused(struct deleting *d, const struct kp_delete_topics_req *q, enum rk_err err)
{
	struct rk_uuid none = { { 0 } };

	for (int32_t i = 0; d->version < 6 && i < q->topic_names.len; i++)
		told(d, q->topic_names.at[i], none, err, RK_STR_NULL);
	for (int32_t i = 0; d->version >= 6 && i < q->topics.len; i++)
		told(d, q->topics.at[i].name, q->topics.at[i].topic_id, err, RK_STR_NULL);
}

void
meta_delete_topics(struct meta_plan *p, int16_t version, const struct kp_delete_topics_req *q,
    struct kp_delete_topics_res *res)
{
	struct deleting d = { p, res, version, .any = meta_sees(p, ACCESS_DELETE, ACCESS_CLUSTER, CLUSTER_NAME) };
	int32_t asked = version < 6 ? q->topic_names.len : q->topics.len;
	uint32_t n = (uint32_t)(asked > 0 ? asked : 0);
	struct names names = { .name = rk_arena_get(p->arena, n, sizeof(struct rk_str)) };
	struct names ids = { .name = rk_arena_get(p->arena, n, sizeof(struct rk_str)) };
	struct rk_uuid none = { { 0 } };

	res->responses.at = rk_arena_get(p->arena, n, sizeof *res->responses.at);
	res->responses.len = 0;
	if (names.name == NULL || ids.name == NULL || res->responses.at == NULL)
		return;
	for (uint32_t i = 0; i < n; i++)
		res->responses.at[i].error_message = res->responses.at[i].name = RK_STR_NULL;
	if (!p->conf->delete_topic_enable || q->timeout_ms <= 0) {
		all_refused(&d, q, p->conf->delete_topic_enable ? RK_REQUEST_TIMED_OUT :
		    version < 3 ? RK_INVALID_REQUEST : RK_TOPIC_DELETION_DISABLED);
		for (int32_t i = 0; p->conf->delete_topic_enable && i < res->responses.len; i++)
			res->responses.at[i].error_message = RK_STR_NULL; /* it has no words for that */
		return;
	}
	for (uint32_t i = 0; i < n; i++) {
		if (version < 6) {
			names.name[names.count++] = q->topic_names.at[i];
			continue;
		}
		struct rk_str name = q->topics.at[i].name;
		const struct rk_uuid *id = &q->topics.at[i].topic_id;
		if (name.len < 0 && rk_uuid_zero(*id))
			told(&d, name, none, RK_INVALID_REQUEST, rk_lit("Neither topic name nor id were specified."));
		else if (name.len < 0)
			ids.name[ids.count++] = (struct rk_str){ (const char *)id->id, 16 };
		else if (rk_uuid_zero(*id))
			names.name[names.count++] = name;
		else
			told(&d, name, *id, RK_INVALID_REQUEST, rk_lit("You may not specify both topic name and topic id."));
	}
	d.by_sole_id = n == 1 && ids.count == 1;
	meta_plan_in_pieces(p, n);
	delete_these(&d, &names, &ids);
}

/* --- more partitions */

typedef struct kp_create_partitions_req_topics more;

struct growing {
	struct meta_plan *p;
	const struct kp_create_partitions_req *q;
	struct meta_candidates brokers;
	uint32_t planned;
};

static enum rk_err
grow_by_hand(struct growing *g, const more *t, int32_t have, struct layout *l, struct rk_str *why)
{
	l->replica = rk_arena_get(g->p->arena, (size_t)l->count * (size_t)l->factor, sizeof *l->replica);
	if (l->replica == NULL)
		return RK_UNKNOWN_SERVER_ERROR;
	for (int32_t i = 0; i < l->count; i++) {
		int32_t *id = t->assignments.at[i].broker_ids.at, n = t->assignments.at[i].broker_ids.len;
		rk_arena_reset(g->p->work);
		if (!meta_check_assignment(g->p, &g->brokers, id, n, l->factor, why))
			return RK_INVALID_REPLICA_ASSIGNMENT;
		if (!any_active(&g->brokers, id, n)) {
			*why = TOLD(g->p, "All brokers specified in the manual partition assignment for partition %d are fenced or "
			    "in controlled shutdown.", have + i);
			return RK_INVALID_REPLICA_ASSIGNMENT;
		}
		memcpy(l->replica + (size_t)i * (size_t)n, id, (size_t)n * sizeof *id);
	}
	return RK_OK;
}

static enum rk_err
grow_by_count(struct growing *g, struct layout *l, struct rk_str *why)
{
	struct rk_str placer;
	size_t room = (uint32_t)l->factor > g->brokers.count ? 1 : (size_t)l->count * (size_t)l->factor;

	l->replica = rk_arena_get(g->p->arena, room, sizeof *l->replica);
	if (l->replica == NULL)
		return RK_UNKNOWN_SERVER_ERROR;
	if (!meta_place(g->p, &g->brokers, l->count, l->factor, l->replica, &placer)) {
		*why = placer;
		return RK_INVALID_REPLICATION_FACTOR;
	}
	for (int32_t i = 0; i < l->count; i++)
		if (!any_active(&g->brokers, l->replica + (size_t)i * (size_t)l->factor, l->factor)) {
			*why = TOLD(g->p, "Unable to replicate the partition %d time(s): All brokers are currently fenced or in "
			    "controlled shutdown.", l->factor);
			return RK_INVALID_REPLICATION_FACTOR;
		}
	return RK_OK;
}

static enum rk_err
grow(struct growing *g, const more *t, struct rk_str *why)
{
	struct kp_partition_record first;
	struct meta_mirror_topic mirrored;
	struct layout l = { 0 };
	struct rk_uuid id;
	int32_t have;

	*why = RK_STR_NULL;
	if (!meta_topic_id(g->p->view.txn, t->name, &id, &have))
		return RK_UNKNOWN_TOPIC_OR_PARTITION;
	if (meta_mirror_topic(&g->p->view, id, &mirrored) && meta_mirror_read_only(mirrored.state))
		return *why = TOLD(g->p, "Topic %.*s is a read-only topic of mirror %s. Add the partitions at the source, or stop "
		    "mirroring the topic first.", t->name.len, t->name.at, mirrored.mirror), RK_POLICY_VIOLATION;
	if (meta_topic_holds_state(t->name))
		return *why = TOLD(g->p, "Topic %.*s cannot get more partitions, because the brokers would no longer find the state "
		    "that they keep in it. Leave it out of the request.", t->name.len, t->name.at), RK_POLICY_VIOLATION;
	if (t->count == have)
		return *why = TOLD(g->p, "Topic already has %d partition(s).", have), RK_INVALID_PARTITIONS;
	if (t->count < have)
		return *why = TOLD(g->p, "The topic %.*s currently has %d partition(s); %d would not be an increase.",
		    (int)t->name.len, t->name.at, have, t->count), RK_INVALID_PARTITIONS;
	l.count = t->count - have;
	if (t->assignments.len >= 0 && t->assignments.len != l.count)
		return *why = TOLD(g->p, "Attempted to add %d additional partition(s), but only %d assignment(s) were specified.",
		    l.count, t->assignments.len), RK_INVALID_REPLICA_ASSIGNMENT;
	if (!g->q->validate_only && !meta_plan_admit(g->p, WEIGHT * (uint32_t)l.count, why))
		return RK_OPERATION_NOT_ATTEMPTED;
	if (!meta_changes(g->p, l.count))
		return RK_THROTTLING_QUOTA_EXCEEDED;
	if ((int64_t)g->planned + l.count > META_RECORDS_MAX)
		return RK_UNKNOWN_SERVER_ERROR; /* Kafka's list of records is full then, and it says no more than that */
	if (!meta_partition(&g->p->view, id, 0, g->p->arena, &first))
		return RK_UNKNOWN_SERVER_ERROR;
	/* During a requested reassignment, the new partitions get as many replicas as the old and new assignment have
	 * together, as in Kafka. */
	l.factor = meta_mover_of(&first) == META_OWN_MOVE ? meta_replication_factor(&first) : first.replicas.len;
	enum rk_err err = t->assignments.len >= 0 ? grow_by_hand(g, t, have, &l, why) : grow_by_count(g, &l, why);
	if (err != RK_OK)
		return err;
	struct meta_topic_change change = { META_ADD_PARTITIONS, t->name, .partitions = t->count, .factor = l.factor,
		.old_factor = first.replicas.len - (int32_t)rk_max(first.removing_replicas.len, 0),
		.validate_only = g->q->validate_only };
	if (!meta_admit_partitions(g->p, t->name, 0, l.count + (g->q->validate_only ? g->planned : 0), why))
		return RK_POLICY_VIOLATION;
	if ((err = meta_policy_check(g->p, &change, why)) != RK_OK)
		return err;
	int32_t epoch = meta_mirror_first_epoch(g->p, id);
	g->planned += (uint32_t)l.count;
	for (int32_t i = 0; i < l.count && !g->q->validate_only && !g->p->arena->over; i++)
		meta_plan_partition(g->p, &g->brokers, id, have + i, l.replica + (size_t)i * (size_t)l.factor, l.factor, epoch);
	return RK_OK;
}

/* Counted before anything is looked at closer, as for new topics. */
static bool
too_many_more(const struct growing *g, const struct names *names)
{
	int64_t all = 0;
	struct rk_uuid id;
	int32_t have;

	for (uint32_t i = 0; i < names->count; i++)
		if (names->times[i] == 1 && !barred(names, i) && meta_topic_id(g->p->view.txn, names->name[i], &id, &have)
		    && g->q->topics.at[i].count > have)
			all += g->q->topics.at[i].count - have;
	return all > META_RECORDS_MAX;
}

/* Every topic of the request is told the same. */
static void
grow_none(struct growing *g, struct kp_create_partitions_res *res, enum rk_err err, struct rk_str why)
{
	for (int32_t i = 0; i < g->q->topics.len; i++)
		res->results.at[res->results.len++] = (struct kp_create_partitions_res_results){
			.name = g->q->topics.at[i].name, .error_code = rk_err_wire(err), .error_message = why };
}

void
meta_create_partitions(struct meta_plan *p, int16_t version, const struct kp_create_partitions_req *q,
    struct kp_create_partitions_res *res)
{
	struct growing g = { .p = p, .q = q };
	uint32_t n = (uint32_t)(q->topics.len > 0 ? q->topics.len : 0), *order = rk_arena_get(p->arena, n, sizeof *order);
	struct names names = { .name = rk_arena_get(p->arena, n, sizeof(struct rk_str)) };
	struct rk_str *pick = rk_arena_get(p->arena, n, sizeof *pick);
	uint32_t *from = rk_arena_get(p->arena, n, sizeof *from);

	(void)version;
	meta_plan_in_pieces(p, n);
	res->results.at = rk_arena_get(p->arena, n, sizeof *res->results.at);
	res->results.len = 0;
	if (order == NULL || names.name == NULL || pick == NULL || from == NULL || res->results.at == NULL)
		return;
	for (uint32_t i = 0; i < n; i++)
		names.name[i] = q->topics.at[i].name;
	if (!names_of(&names, p->arena, n))
		return;
	bar(p, &names, ACCESS_ALTER);
	if (q->timeout_ms <= 0 && any_asked(&names)) {
		grow_none(&g, res, RK_REQUEST_TIMED_OUT, RK_STR_NULL);
		return;
	}
	if (too_many_more(&g, &names)) {
		grow_none(&g, res, RK_POLICY_VIOLATION, rk_lit(TOO_MANY_MORE));
		return;
	}
	g.brokers = meta_candidates(p);
	for (int once = 0; once < 2; once++) { /* first the names that came twice, then the others */
		uint32_t k = 0;
		for (uint32_t i = 0; i < n; i++)
			if (once ? names.times[i] == 1 : names.times[i] > 1) {
				from[k] = i;
				pick[k++] = names.name[i];
			}
		meta_java_order(pick, k, order, p->arena);
		for (uint32_t i = 0; i < k; i++) {
			const more *t = &q->topics.at[from[order[i]]];
			struct kp_create_partitions_res_results *r = &res->results.at[res->results.len++];
			struct rk_str why = rk_lit(DUPLICATE_NAME);
			enum rk_err err = RK_INVALID_REQUEST;
			if (once && barred(&names, from[order[i]]))
				err = RK_TOPIC_AUTHORIZATION_FAILED, why = RK_STR_NULL;
			else if (once)
				err = grow(&g, t, &why);
			r->name = t->name;
			r->error_code = rk_err_wire(err);
			r->error_message = err == RK_OK ? RK_STR_NULL : why;
		}
	}
}
