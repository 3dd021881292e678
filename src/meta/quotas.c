/* quotas.c - how much users, clients, addresses and topics may have of a broker (KIP-546): set, told, refused.
 *
 * Whom a quota is for is an entity: a set of parts, each with a name, or without one for all that have none of their
 * own. Its record is Kafka's ClientQuotaRecord.
 *
 * A topic as a part is ours alone. Kafka's nodes share the log, and stand no part that they do not know, so a topic
 * stands there in the name of a user that nobody is:
 *
 *	rookery-topic:orders               the topic orders, whoever it is
 *	rookery-topic:orders:user=alice    alice in it
 *	rookery-topic:orders:user          each user in it who has no quota of their own there
 *	rookery-topic:...                  with nothing for orders: each topic that has none of its own
 *
 * A client id is a part of its own, as always. Kafka keeps such a quota, tells it, and does nothing with it. */
#include <math.h>
#include "base/set.h"
#include "src/meta/image.h"
#include "src/meta/mirror/store.h"
#include "src/meta/own_configs.h"
#include "protocol/desc.h"
#include "protocol/gen/alter_client_quotas.h"
#include "protocol/gen/describe_client_quotas.h"
#include "src/access/host.h"
#include "src/access/quota/quota.h"

#define IN_TOPIC "rookery-topic:"
enum { USER = META_WHO_USER, CLIENT = META_WHO_CLIENT, IP = META_WHO_IP, TOPIC = META_WHO_TOPIC, KINDS = META_WHOS };
static const char *const types[KINDS] = { [USER] = "user", [CLIENT] = "client-id", [IP] = "ip", [TOPIC] = "topic" };

typedef struct kp_client_quota_record record;
typedef struct kp_client_quota_record_entity part;

static int
kind_of(struct rk_str type)
{
	for (int i = 0; i < KINDS; i++)
		if (rk_str_is(type, types[i]))
			return i;
	return KINDS;
}

/* --- entities and records */

static bool
starts(struct rk_str s, const char *with)
{
	size_t len = strlen(with);

	return s.len >= (int32_t)len && memcmp(s.at, with, len) == 0;
}

static struct quota_part
part_of(struct rk_str name)
{
	return (struct quota_part){ name.len < 0 ? QUOTA_DEFAULT : QUOTA_NAMED, name };
}

/* A user's name may say a topic. */
static void
read_user(struct rk_str name, struct meta_limit *q)
{
	static const int32_t before = sizeof IN_TOPIC - 1, user = sizeof ":user" - 1;

	q->who[USER] = part_of(name);
	if (!starts(name, IN_TOPIC))
		return;
	struct rk_str topic = { name.at + before, name.len - before }, rest;
	const char *end = topic.len > 0 ? memchr(topic.at, ':', (size_t)topic.len) : NULL;
	rest = end == NULL ? rk_lit("") : (struct rk_str){ end, (int32_t)(topic.at + topic.len - end) };
	topic.len -= rest.len;
	if (rest.len == 0)
		q->who[USER] = (struct quota_part){ QUOTA_ABSENT, RK_STR_NULL };
	else if (rk_str_is(rest, ":user"))
		q->who[USER] = part_of(RK_STR_NULL);
	else if (starts(rest, ":user=") && rest.len > user + 1)
		q->who[USER] = part_of((struct rk_str){ rest.at + user + 1, rest.len - user - 1 });
	else
		return; /* somebody is called so */
	q->who[TOPIC] = part_of(topic.len == 0 ? RK_STR_NULL : topic);
}

bool
meta_limit_read(const struct kp_client_quota_record *r, struct meta_limit *q)
{
	*q = (struct meta_limit){ .key = r->key, .limit = r->remove ? -1 : r->value };
	for (int32_t i = 0; i < r->entity.len; i++) {
		int kind = kind_of(r->entity.at[i].entity_type);
		if (kind == USER && starts(r->entity.at[i].entity_name, META_CARRIER_PREFIX))
			return false; /* it stores a config, and limits nobody */
		if (kind == USER && starts(r->entity.at[i].entity_name, META_MIRROR_USER_PREFIX))
			return false;
		if (kind == USER)
			read_user(r->entity.at[i].entity_name, q);
		else if (kind == CLIENT || kind == IP)
			q->who[kind] = part_of(r->entity.at[i].entity_name);
		else
			return false;
	}
	return r->entity.len > 0;
}

/* --- telling */

typedef struct kp_describe_client_quotas_res_entries told;
enum { EXACT, DEFAULT, ANY };

static bool
part_found(const struct quota_part *p, int8_t match, struct rk_str name)
{
	if (p->is == QUOTA_ABSENT)
		return false;
	return match == ANY || (match == DEFAULT ? p->is == QUOTA_DEFAULT : p->is == QUOTA_NAMED && rk_str_eq(p->name, name));
}

/* Quotas of topics are told to who asks for a topic: Kafka's tools would show them as somebody else's. */
static bool
found(const struct kp_describe_client_quotas_req *q, const struct meta_limit *m)
{
	int32_t parts = 0;
	bool topic = false;

	for (int kind = 0; kind < KINDS; kind++)
		parts += m->who[kind].is != QUOTA_ABSENT;
	for (int32_t i = 0; i < q->components.len; i++) {
		int kind = kind_of(q->components.at[i].entity_type);
		if (kind == KINDS || !part_found(&m->who[kind], q->components.at[i].match_type, q->components.at[i].match))
			return false;
		topic = topic || kind == TOPIC;
	}
	return (topic || m->who[TOPIC].is == QUOTA_ABSENT) && (!q->strict || parts == q->components.len);
}

static bool
same(const struct meta_limit *a, const struct meta_limit *b)
{
	for (int kind = 0; kind < KINDS; kind++)
		if (a->who[kind].is != b->who[kind].is
		    || (a->who[kind].is == QUOTA_NAMED && !rk_str_eq(a->who[kind].name, b->who[kind].name)))
			return false;
	return true;
}

static bool
tell_who(struct meta_limit *m, struct rk_arena *a, told *t)
{
	t->entity.at = rk_arena_get(a, KINDS, sizeof *t->entity.at);
	for (int kind = 0; t->entity.at != NULL && kind < KINDS; kind++) {
		struct quota_part *p = &m->who[kind];
		if (p->is == QUOTA_ABSENT)
			continue;
		p->name = p->is == QUOTA_DEFAULT ? RK_STR_NULL : rk_arena_str(a, p->name);
		t->entity.at[t->entity.len++] =
		    (struct kp_describe_client_quotas_res_entries_entity){ rk_str_of(types[kind]), p->name };
	}
	return t->entity.at != NULL;
}

struct telling {
	const struct kp_describe_client_quotas_req *q;
	struct kp_describe_client_quotas_res *res;
	struct kp_describe_client_quotas_res_entries_values *value; /* the next; an entity's stand side by side */
	struct meta_limit last;
	struct rk_arena *a;
};

static bool
tell(struct telling *g, const struct kp_client_quota_record *r)
{
	struct kp_describe_client_quotas_res *res = g->res;
	struct meta_limit m;

	if (!meta_limit_read(r, &m) || !found(g->q, &m))
		return true;
	if (res->entries.len == 0 || !same(&m, &g->last)) {
		told *t = &res->entries.at[res->entries.len++];
		if (!tell_who(&m, g->a, t))
			return false;
		t->values.at = g->value;
		g->last = m;
	}
	res->entries.at[res->entries.len - 1].values.len++;
	*g->value++ = (struct kp_describe_client_quotas_res_entries_values){ rk_arena_str(g->a, m.key), m.limit };
	return true;
}

void
meta_describe_quotas(const struct meta_view *v, struct rk_arena *a, const struct kp_describe_client_quotas_req *q,
    struct kp_describe_client_quotas_res *res)
{
	enum { ONE_MAX = 1 << 16 }; /* bytes that one record may take */
	size_t most = st_count(v->txn, META_QUOTA);
	struct telling g = { .q = q, .res = res, .value = rk_arena_get(a, most, sizeof *g.value), .a = a };
	struct meta_quotas w;
	struct rk_arena one;

	res->entries.at = rk_arena_get(a, most, sizeof *res->entries.at);
	res->entries.len = 0;
	if (most == 0 || g.value == NULL || res->entries.at == NULL)
		return;
	rk_arena_init(&one, ONE_MAX);
	for (bool more = meta_quotas_begin(&w, v, &one); more && tell(&g, &w.quota); more = meta_quotas_next(&w))
		;
	meta_quotas_end(&w);
	rk_arena_free(&one);
}

/* --- setting */

typedef struct kp_alter_client_quotas_req_entries entry;
typedef struct kp_alter_client_quotas_res_entries answer;
typedef struct kp_alter_client_quotas_res_entries_entity named;
/* PARTS_MAX, OPS_MAX: of an entry; Kafka knows 3 parts, 5 keys. USER_MAX: bytes of a user's name in a topic, for both
 * are one text in the log, of 32,767 at most. */
enum { PARTS_MAX = 16, OPS_MAX = 64, USER_MAX = 32000 };

struct setting {
	struct meta_plan *p;
	record *add; /* META_RECORDS_MAX of them */
	uint32_t count;
	struct rk_set answered; /* the hashes of the entities; index: the place of the answer */
	bool removing; /* the entry sets nothing */
	struct meta_hosts hosts;
};

/* Of parts of one type the last counts: Kafka reads them into a map. */
static bool
entity_of(const entry *e, struct rk_arena *a, answer *t)
{
	t->entity.len = 0;
	t->entity.at = rk_arena_get(a, PARTS_MAX, sizeof *t->entity.at);
	for (int32_t i = 0; t->entity.at != NULL && i < e->entity.len; i++) {
		int32_t k = 0;
		while (k < t->entity.len && k < PARTS_MAX && !rk_str_eq(t->entity.at[k].entity_type, e->entity.at[i].entity_type))
			k++;
		if (k == PARTS_MAX)
			break; /* none of those that there are is missing */
		t->entity.at[k] = (named){ e->entity.at[i].entity_type, e->entity.at[i].entity_name };
		t->entity.len = rk_max(t->entity.len, k + 1);
	}
	return t->entity.at != NULL;
}

static const named *
part_named(const answer *t, int kind)
{
	for (int32_t i = 0; i < t->entity.len; i++)
		if (rk_str_is(t->entity.at[i].entity_type, types[kind]))
			return &t->entity.at[i];
	return NULL;
}

/* Java's words for an entity, in the order of its map. */
static struct rk_str
entity_text(const answer *t, struct rk_arena *a)
{
	struct rk_str type[PARTS_MAX], all = rk_lit("");
	uint32_t order[PARTS_MAX];

	for (int32_t i = 0; i < t->entity.len; i++)
		type[i] = t->entity.at[i].entity_type;
	meta_java_order(type, (uint32_t)t->entity.len, order, a);
	for (int32_t i = 0; i < t->entity.len; i++) {
		const named *n = &t->entity.at[order[i]];
		struct rk_str name = n->entity_name.len < 0 ? rk_lit("null") : n->entity_name;
		all = rk_arena_print(a, "%.*s%s%.*s=%.*s", (int)all.len, all.at, i == 0 ? "" : ", ",
		    (int)rk_max(n->entity_type.len, 0), n->entity_type.at, (int)name.len, name.at);
		if (all.len < 0)
			return all;
	}
	return rk_arena_print(a, "ClientQuotaEntity(entries={%.*s})", (int)all.len, all.at);
}

static uint64_t
entity_hash(const answer *t)
{
	uint64_t sum = 0;

	for (int32_t i = 0; i < t->entity.len; i++) {
		const named *n = &t->entity.at[i];
		uint64_t h = rk_hash(n->entity_type.at, (size_t)rk_max(n->entity_type.len, 0), (uint64_t)(n->entity_name.len < 0));
		sum += rk_hash(n->entity_name.at, (size_t)rk_max(n->entity_name.len, 0), h);
	}
	return sum;
}

#define TOLD(s, ...) rk_arena_print((s)->p->arena, __VA_ARGS__)

/* Then a host that nobody knows any more can lose it. */
static bool
has_quota(struct setting *s, struct rk_str host)
{
	part ip = { rk_str_of(types[IP]), host };
	record of = { .entity = { &ip, 1 }, .key = rk_lit("connection_creation_rate") }, got;

	return meta_quota(&s->p->view, &of, s->p->arena, &got);
}

static struct rk_str
odd_host(struct setting *s, struct rk_str name)
{
	struct access_host host;

	if (access_address_read(name, &host) || (s->removing && has_quota(s, name)))
		return RK_STR_NULL;
	for (uint32_t i = 0; i < s->hosts.count; i++)
		if (rk_str_eq(s->hosts.at[i], name))
			return RK_STR_NULL;
	return TOLD(s, "%.*s is not a valid IP or resolvable host.%s", (int)name.len, name.at,
	    s->hosts.at == NULL ? " Host names are not resolved here: use an IP address."
	    : s->hosts.more ? " The request has too many host names to resolve: use IP addresses, or split the request." : "");
}

static struct rk_str
odd_part(struct setting *s, const named *n, struct rk_str name)
{
	int kind = kind_of(n->entity_type);
	struct rk_str why = RK_STR_NULL;

	if (kind == KINDS)
		return TOLD(s, "Unhandled client quota entity type: %.*s", (int)rk_max(n->entity_type.len, 0), n->entity_type.at);
	if (name.len == 0)
		return TOLD(s, "Empty %s not supported", types[kind]);
	if (kind == IP && name.len > 0)
		return odd_host(s, name);
	if (kind == USER && starts(name, IN_TOPIC))
		return TOLD(s, "The user name %.*s is reserved for topic quotas: use the entity type topic instead", (int)name.len,
		    name.at);
	if (kind == USER && starts(name, META_CARRIER_PREFIX))
		return rk_lit("User names that begin with " META_CARRIER_PREFIX " are reserved for configs of topics and groups");
	if (kind == USER && starts(name, META_MIRROR_USER_PREFIX))
		return rk_lit("User names that begin with " META_MIRROR_USER_PREFIX " are reserved for the state of mirror topics");
	if (kind == TOPIC && name.len > 0)
		(void)meta_topic_name_check(name, s->p->arena, &why);
	return why;
}

static struct rk_str
odd_entity(struct setting *s, const answer *t)
{
	const named *user = part_named(t, USER);
	bool ip = part_named(t, IP) != NULL;
	struct rk_str why = RK_STR_NULL;

	if (t->entity.len == 0)
		return rk_lit("Invalid empty client quota entity");
	for (int32_t i = 0; i < t->entity.len && why.len < 0; i++)
		why = odd_part(s, &t->entity.at[i], t->entity.at[i].entity_name);
	if (why.len < 0 && ip && t->entity.len > 1)
		return rk_lit("Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId");
	if (why.len < 0 && user != NULL && user->entity_name.len > USER_MAX && part_named(t, TOPIC) != NULL)
		return TOLD(s, "The user name in a topic quota must not be longer than %d bytes", USER_MAX);
	return why;
}

/* whole: the most of a number without a fraction; 0: any number will do. */
static const struct quota_name {
	const char *key;
	double whole;
	bool ip, topic;
} keys[] = {
	{ "producer_byte_rate", 9223372036854775807.0, false, true },
	{ "consumer_byte_rate", 9223372036854775807.0, false, true },
	{ "request_percentage", 0, false, false },
	{ "controller_mutation_rate", 0, false, false },
	{ "connection_creation_rate", INT32_MAX, true, false },
};

static struct rk_str
odd_value(struct setting *s, const answer *t, struct rk_str key, double value)
{
	bool ip = part_named(t, IP) != NULL, topic = part_named(t, TOPIC) != NULL;
	const struct quota_name *k = keys, *end = keys + rk_countof(keys);

	while (k < end && (!rk_str_is(key, k->key) || k->ip != ip || (topic && !k->topic)))
		k++;
	if (k == end)
		return TOLD(s, "Invalid configuration key %.*s", (int)rk_max(key.len, 0), key.at);
	if (!isfinite(value))
		return TOLD(s, "Quota %s must be a finite number", k->key);
	if (value <= 0)
		return TOLD(s, "Quota %s must be greater than 0", k->key);
	if (k->whole > 0 && value > k->whole)
		return TOLD(s, "Proposed value for %s is too large for %s.", k->key, ip ? "an INT" : "a LONG");
	if (k->whole > 0 && value < 9007199254740992.0 && value - (double)(int64_t)value > 1e-6)
		return TOLD(s, "%s cannot be a fractional value.", k->key);
	return RK_STR_NULL;
}

/* The parts as the log has them. */
static bool
write_entity(struct setting *s, const answer *t, record *r)
{
	const named *topic = part_named(t, TOPIC), *user = part_named(t, USER);

	r->entity.at = rk_arena_get(s->p->arena, (size_t)t->entity.len, sizeof *r->entity.at);
	if (r->entity.at == NULL)
		return false;
	for (int32_t i = 0; i < t->entity.len; i++)
		if (topic == NULL || (&t->entity.at[i] != topic && &t->entity.at[i] != user))
			r->entity.at[r->entity.len++] = (part){ t->entity.at[i].entity_type, t->entity.at[i].entity_name };
	if (topic == NULL)
		return true;
	struct rk_str who = user == NULL ? RK_STR_NULL : user->entity_name, name = TOLD(s, IN_TOPIC "%.*s%s%s%.*s",
	    (int)rk_max(topic->entity_name.len, 0), topic->entity_name.at, user == NULL ? "" : ":user", who.len < 0 ? "" : "=",
	    (int)rk_max(who.len, 0), who.at);
	r->entity.at[r->entity.len++] = (part){ rk_str_of(types[USER]), name };
	return name.len > 0;
}

/* What is so already is not written again. */
static bool
changes(struct setting *s, const record *r)
{
	record old;
	bool there = meta_quota(&s->p->view, r, s->p->arena, &old);

	return r->remove ? there : !there || old.value != r->value;
}

static struct rk_str
set(struct setting *s, const entry *e, const answer *t)
{
	uint32_t before = s->count;
	record r;

	s->removing = e->ops.len > 0;
	for (int32_t i = 0; i < e->ops.len; i++)
		s->removing &= e->ops.at[i].remove;
	struct rk_str why = odd_entity(s, t);
	kp_defaults(&kp_client_quota_record_d, &r);
	if (why.len >= 0 || !write_entity(s, t, &r))
		return why;
	for (int32_t i = 0; i < e->ops.len; i++) {
		r.key = e->ops.at[i].key;
		r.value = e->ops.at[i].remove ? 0 : e->ops.at[i].value;
		r.remove = e->ops.at[i].remove;
		why = r.remove ? RK_STR_NULL : odd_value(s, t, r.key, r.value);
		if (why.len >= 0) {
			s->count = before;
			return why;
		}
		if (!changes(s, &r))
			continue;
		if (s->count < META_RECORDS_MAX)
			s->add[s->count] = r;
		s->count++;
	}
	return why;
}

static bool
key_twice(const entry *e)
{
	if (e->ops.len > OPS_MAX)
		return true;
	for (int32_t i = 0; i < e->ops.len; i++)
		for (int32_t k = 0; k < i; k++)
			if (rk_str_eq(e->ops.at[i].key, e->ops.at[k].key))
				return true;
	return false;
}

static bool
setting_new(struct setting *s, struct meta_plan *p, uint32_t n)
{
	s->p = p;
	s->add = rk_arena_get(p->arena, META_RECORDS_MAX, sizeof *s->add);
	s->answered = rk_set_make(p->arena, n);
	return s->add != NULL;
}

/* An entity that is named twice gets one answer; what its first entry said is done all the same, as in Kafka. */
void
meta_alter_quotas(struct meta_plan *p, const struct kp_alter_client_quotas_req *q, struct meta_hosts hosts,
    struct kp_alter_client_quotas_res *res)
{
	uint32_t n = (uint32_t)rk_max(q->entries.len, 0);
	struct setting s = { .hosts = hosts };

	res->entries.at = rk_arena_get(p->arena, n, sizeof *res->entries.at);
	if (res->entries.at == NULL || !setting_new(&s, p, n))
		return;
	for (uint32_t i = 0; i < n; i++) {
		answer *t = &res->entries.at[res->entries.len];
		if (!entity_of(&q->entries.at[i], p->arena, t))
			return;
		uint32_t at = rk_set_add(&s.answered, RK_STR_NULL, (int64_t)entity_hash(t))->index;
		bool twice = at != (uint32_t)res->entries.len || key_twice(&q->entries.at[i]);
		res->entries.len += at == (uint32_t)res->entries.len;
		t = &res->entries.at[at];
		struct rk_str text = twice ? entity_text(t, p->arena) : RK_STR_NULL;
		t->error_message = !twice ? set(&s, &q->entries.at[i], t)
		    : TOLD(&s, "Ignoring duplicate entity %.*s", (int)rk_max(text.len, 0), text.at);
		t->error_code = t->error_message.len < 0 ? 0 : rk_err_wire(RK_INVALID_REQUEST);
	}
	for (int32_t i = 0; s.count > META_RECORDS_MAX && i < res->entries.len; i++) {
		res->entries.at[i].error_code = rk_err_wire(RK_POLICY_VIOLATION);
		res->entries.at[i].error_message = rk_str_of(rk_err_text(RK_POLICY_VIOLATION));
	}
	if (s.count <= META_RECORDS_MAX && !q->validate_only)
		for (uint32_t i = 0; i < s.count && !p->arena->over; i++)
			meta_plan_add(p, KP_CLIENT_QUOTA_RECORD, &s.add[i]);
}
