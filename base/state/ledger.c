/* ledger.c - see ledger.h. */
#include "base/state/ledger.h"
#include "base/env.h"
#include "base/mem.h"

const char *const rk_state_labels[RK_STATE_KINDS] = {
#define KIND(name, label, ...) label,
#include "base/state/kind.tbl"
};

static const struct {
	int percent;
	const char *what, *advice;
} kinds[RK_STATE_KINDS] = {
#define KIND(name, label, ...) { __VA_ARGS__ },
#include "base/state/kind.tbl"
};

_Static_assert(0
#define KIND(name, label, percent, ...) +percent
#include "base/state/kind.tbl"
    == 100, "kind.tbl");

void
rk_ledger_init(struct rk_ledger *l)
{
	rk_list_init(&l->charges);
	rk_list_init(&l->unassigned);
}

void
rk_ledger_free(struct rk_ledger *l)
{
	rk_assert(rk_list_empty(&l->charges) && rk_list_empty(&l->unassigned) && l->accounts.count == 0);
	rk_ledger_check(l);
	rk_map_free(&l->accounts);
}

int64_t
rk_ledger_bound(struct rk_ledger *l, enum rk_state_kind kind)
{
	int64_t total = l == NULL ? 0 : rk_min(l->total_bytes(l), RK_LEDGER_UNLIMITED);

	return total <= 0 ? RK_LEDGER_UNLIMITED : total * kinds[kind].percent / 100;
}

/* --- Accounts */

static struct rk_owner
owner_of(struct rk_ledger *l, struct rk_str name)
{
	return name.len <= 0 ? (struct rk_owner){ RK_STR_NULL, RK_STR_NULL, -1, NULL } : l->resource_owner(l, name);
}

static uint64_t
hash(struct rk_str prefix)
{
	return rk_hash(prefix.at, (size_t)prefix.len, 46);
}

static struct rk_holding *
find_account(const struct rk_ledger *l, struct rk_str prefix)
{
	for (struct rk_node *n = prefix.len < 0 ? NULL : rk_map_first(&l->accounts, hash(prefix)); n != NULL;
	     n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct rk_holding, node)->prefix, prefix))
			return rk_of(n, struct rk_holding, node);
	return NULL;
}

static struct rk_holding *
hold_account(struct rk_ledger *l, struct rk_str prefix)
{
	struct rk_holding *a = find_account(l, prefix);

	if (prefix.len < 0)
		return NULL;
	if (a == NULL) {
		a = rk_mem_get(sizeof *a + (size_t)prefix.len);
		a->prefix = (struct rk_str){ memcpy(a + 1, prefix.at, (size_t)prefix.len), prefix.len };
		rk_map_add(&l->accounts, &a->node, hash(prefix));
	}
	a->charges++;
	return a;
}

static void
release_account(struct rk_ledger *l, struct rk_holding *a)
{
	if (a == NULL || --a->charges > 0)
		return;
	rk_assert(memcmp(&a->used, &(struct rk_usage){ { 0 }, { 0 } }, sizeof a->used) == 0);
	rk_map_del(&l->accounts, &a->node);
	rk_mem_put(a);
}

/* --- Charges */

static void
add(struct rk_usage *u, enum rk_state_kind kind, int64_t bytes, int64_t slots)
{
	u->bytes[kind] += bytes;
	u->slots[kind] += slots;
}

void
rk_charge_open(struct rk_charge *c, struct rk_ledger *l, enum rk_state_kind kind, struct rk_str name)
{
	rk_assert(c->ledger == NULL);
	*c = (struct rk_charge){ .ledger = l, .name = name, .kind = kind };
	if (l == NULL)
		return;
	c->account = hold_account(l, owner_of(l, name).prefix);
	rk_list_add(&l->charges, &c->link);
}

void
rk_charge_open_for(struct rk_charge *c, struct rk_ledger *l, enum rk_state_kind kind, struct rk_str prefix)
{
	rk_charge_open(c, l, kind, prefix);
	c->name = RK_STR_NULL;
}

void
rk_charge_add(struct rk_charge *c, int64_t bytes, int32_t slots)
{
	c->bytes += bytes;
	c->slots += slots;
	rk_assert(c->bytes >= 0 && c->slots >= 0);
	if (c->ledger != NULL)
		add(&c->ledger->used, c->kind, bytes, slots);
	if (c->account != NULL)
		add(&c->account->used, c->kind, bytes, slots);
}

void
rk_charge_set(struct rk_charge *c, int64_t bytes)
{
	rk_charge_add(c, bytes - c->bytes, 0);
}

void
rk_charge_close(struct rk_charge *c)
{
	rk_charge_add(c, -c->bytes, -c->slots);
	if (c->ledger == NULL)
		return;
	release_account(c->ledger, c->account);
	rk_list_del(&c->link);
	*c = (struct rk_charge){ .ledger = NULL };
}

struct rk_str
rk_charge_name(const struct rk_charge *c)
{
	return c->name.len < 0 && c->account != NULL ? c->account->prefix : c->name;
}

/* --- Deciding */

static struct rk_usage *
usage_of(const struct rk_ledger *l, const struct rk_owner *o)
{
	static struct rk_usage nothing;
	struct rk_holding *a = find_account(l, o->prefix);

	return a == NULL ? &nothing : &a->used;
}

static int64_t
share_of(const struct rk_owner *o, int64_t bound, int64_t own, int64_t all)
{
	return o->percentage >= 0 ? bound * rk_min(o->percentage, 100) / 100 : rk_max(bound - (all - own) + 1, 0) / 2;
}

static bool
exceeds(int64_t bytes, int64_t limit, enum rk_growth growth)
{
	return bytes > limit + (growth == RK_GROWTH_RUNNING ? limit / 4 : 0);
}

static bool
fits(const struct rk_owner *o, int64_t bound, int64_t own, int64_t all, int64_t bytes, enum rk_growth growth)
{
	return !exceeds(all + bytes, bound, growth)
	    && (o->name.len < 0 || !exceeds(own + bytes, share_of(o, bound, own, all), growth));
}

static void
note_refusal(struct rk_ledger *l, enum rk_state_kind kind, const struct rk_owner *o)
{
	struct rk_str who = o->name.len < 0 ? rk_str_of(rk_state_labels[kind]) : o->name;

	l->refusals[kind]++;
	if (o->refusals != NULL)
		++*o->refusals;
	rk_say_limited(rk_say_share(&l->log_limits, who.at, who.len), rk_now(l->env), RK_WARN, "%s", l->refusal);
}

static bool
admit(struct rk_ledger *l, enum rk_state_kind kind, const struct rk_owner *o, int64_t own, int64_t all, int64_t bytes,
    enum rk_growth growth)
{
	int64_t bound = rk_ledger_bound(l, kind);

	if (fits(o, bound, own, all, bytes, growth))
		return true;
	if (o->name.len < 0 || (exceeds(all + bytes, bound, growth) && own + bytes <= all / 2))
		snprintf(l->refusal, sizeof l->refusal, "Refused %" PRId64 " more bytes of %s: the node holds %" PRId64 ", and "
		    "its limit is %" PRId64 " (%d%% of rookery.state.max.bytes). %s, or raise the limit.", bytes, kinds[kind].what,
		    all, bound, kinds[kind].percent, kinds[kind].advice);
	else
		snprintf(l->refusal, sizeof l->refusal, "Refused %" PRId64 " more bytes of %s: %s %.*s holds %" PRId64 " on this "
		    "node, and its share is %" PRId64 " of %" PRId64 " (%d%% of rookery.state.max.bytes). %s, or raise the limit%s.",
		    bytes, kinds[kind].what, o->prefix.len < 0 ? "principal" : "tenant", (int)rk_min(o->name.len, 100),
		    o->name.at, own, share_of(o, bound, own, all), bound, kinds[kind].percent, kinds[kind].advice,
		    o->prefix.len < 0 ? "" : " or the tenant's state.percentage.max");
	note_refusal(l, kind, o);
	return false;
}

bool
rk_ledger_fits(struct rk_ledger *l, enum rk_state_kind kind, struct rk_str name, int64_t bytes, enum rk_growth growth)
{
	if (l == NULL)
		return true;
	struct rk_owner o = owner_of(l, name);
	return fits(&o, rk_ledger_bound(l, kind), usage_of(l, &o)->bytes[kind], l->used.bytes[kind], bytes, growth);
}

bool
rk_ledger_admit(struct rk_ledger *l, enum rk_state_kind kind, struct rk_str name, int64_t bytes, enum rk_growth growth)
{
	if (l == NULL || bytes <= 0)
		return true;
	struct rk_owner o = owner_of(l, name);
	return admit(l, kind, &o, usage_of(l, &o)->bytes[kind], l->used.bytes[kind], bytes, growth);
}

bool
rk_ledger_admit_counted(struct rk_ledger *l, enum rk_state_kind kind, struct rk_owner o, int64_t own, int64_t all,
    int64_t bytes)
{
	rk_assert(own >= 0 && own <= all);
	return l == NULL || bytes <= 0 || admit(l, kind, &o, own, all, bytes, RK_GROWTH_NEW);
}

bool
rk_ledger_has_slot(struct rk_ledger *l, enum rk_state_kind kind, struct rk_str name, int64_t slots)
{
	if (l == NULL)
		return true;
	struct rk_owner o = owner_of(l, name);
	int64_t own = usage_of(l, &o)->slots[kind];
	return o.name.len < 0 || own == 0 || own < share_of(&o, slots, own, l->used.slots[kind]);
}

bool
rk_ledger_admit_slot(struct rk_ledger *l, enum rk_state_kind kind, struct rk_str name, int64_t slots, const char *limit)
{
	if (rk_ledger_has_slot(l, kind, name, slots))
		return true;
	struct rk_owner o = owner_of(l, name);
	snprintf(l->refusal, sizeof l->refusal, "Refused more %s: tenant %.*s has %" PRId64 " on this node, which is its "
	    "share of %" PRId64 " (%s). %s, or raise the limit or the tenant's state.percentage.max.", kinds[kind].what,
	    o.name.len, o.name.at, usage_of(l, &o)->slots[kind], slots, limit, kinds[kind].advice);
	note_refusal(l, kind, &o);
	return false;
}

struct rk_str
rk_ledger_refusal(const struct rk_ledger *l, struct rk_arena *a)
{
	return rk_arena_str(a, rk_str_of(l->refusal));
}

/* --- After a change of the tenants */

void
rk_ledger_unassign(struct rk_ledger *l)
{
	if (rk_list_empty(&l->charges))
		return;
	l->charges.next->prev = l->unassigned.prev;
	l->unassigned.prev->next = l->charges.next;
	l->charges.prev->next = &l->unassigned;
	l->unassigned.prev = l->charges.prev;
	rk_list_init(&l->charges);
}

bool
rk_ledger_assign(struct rk_ledger *l, uint32_t charges_max)
{
	for (; charges_max > 0 && !rk_list_empty(&l->unassigned); charges_max--) {
		struct rk_charge *c = rk_of(l->unassigned.next, struct rk_charge, link);
		struct rk_holding *from = c->account;
		c->account = hold_account(l, owner_of(l, rk_charge_name(c)).prefix);
		if (c->account != NULL)
			add(&c->account->used, c->kind, c->bytes, c->slots);
		if (from != NULL)
			add(&from->used, c->kind, -c->bytes, -c->slots);
		release_account(l, from);
		rk_list_del(&c->link);
		rk_list_add(&l->charges, &c->link);
	}
	return !rk_list_empty(&l->unassigned);
}

/* --- Checking */

static void
add_charges(struct rk_ledger *l, const struct rk_list *charges, int sign)
{
	rk_list_each(charges, m) {
		const struct rk_charge *c = rk_of(m, struct rk_charge, link);
		rk_assert(c->ledger == l);
		add(&l->used, c->kind, sign * c->bytes, sign * c->slots);
		if (c->account == NULL)
			continue;
		add(&c->account->used, c->kind, sign * c->bytes, sign * c->slots);
		c->account->charges += (uint64_t)sign;
	}
}

/* Subtracts every charge, which must leave nothing, and adds it again. */
void
rk_ledger_check(struct rk_ledger *l)
{
	static const struct rk_usage nothing;

	add_charges(l, &l->charges, -1);
	add_charges(l, &l->unassigned, -1);
	rk_assert(memcmp(&l->used, &nothing, sizeof nothing) == 0);
	for (struct rk_node *n = rk_map_walk(&l->accounts, NULL); n != NULL; n = rk_map_walk(&l->accounts, n)) {
		const struct rk_holding *a = rk_of(n, struct rk_holding, node);
		rk_assert(a->charges == 0 && memcmp(&a->used, &nothing, sizeof nothing) == 0);
	}
	add_charges(l, &l->charges, 1);
	add_charges(l, &l->unassigned, 1);
}
