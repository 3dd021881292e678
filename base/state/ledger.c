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

static const struct rk_usage nothing;

/* These kinds neither lend nor borrow. The metadata has no charges, so the ledger cannot tell what is unused.
 * Ordinary segments may exceed their bound by far, which must not take the room of other kinds. */
static bool
is_fixed(enum rk_state_kind kind)
{
	return kind == RK_STATE_TOKENS || kind == RK_STATE_TOPICS || kind == RK_STATE_SEGMENTS || kinds[kind].percent == 0;
}

/* The bound of a kind while the others use so much. */
static int64_t
bound_beside(struct rk_ledger *l, enum rk_state_kind kind, const struct rk_usage *used)
{
	int64_t total = rk_min(l->total_bytes(l), RK_LEDGER_UNLIMITED), left = total;

	if (total <= 0)
		return RK_LEDGER_UNLIMITED;
	if (is_fixed(kind))
		return total * kinds[kind].percent / 100;
	for (enum rk_state_kind k = 0; k < RK_STATE_KINDS; k++)
		if (k != kind)
			left -= is_fixed(k) ? total * kinds[k].percent / 100
			    : rk_max(total * kinds[k].percent / 200, used->bytes[k]);
	return rk_max(left, total * kinds[kind].percent / 200);
}

int64_t
rk_ledger_bound(struct rk_ledger *l, enum rk_state_kind kind)
{
	return l == NULL ? RK_LEDGER_UNLIMITED : bound_beside(l, kind, &l->used);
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
	rk_assert(memcmp(&a->used, &nothing, sizeof nothing) == 0);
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

static void
update(struct rk_charge *c, int64_t bytes, int64_t reserved, int32_t more_slots)
{
	int64_t more = rk_max(bytes, reserved) - rk_charge_counted(c);

	c->bytes = bytes;
	c->reserved = reserved;
	c->slots += more_slots;
	rk_assert(c->bytes >= 0 && c->slots >= 0);
	if (c->ledger != NULL)
		add(&c->ledger->used, c->kind, more, more_slots);
	if (c->account != NULL)
		add(&c->account->used, c->kind, more, more_slots);
}

void
rk_charge_add(struct rk_charge *c, int64_t bytes, int32_t slots)
{
	update(c, c->bytes + bytes, c->reserved, slots);
}

void
rk_charge_set(struct rk_charge *c, int64_t bytes)
{
	rk_charge_add(c, bytes - c->bytes, 0);
}

void
rk_charge_close(struct rk_charge *c)
{
	update(c, 0, 0, -c->slots);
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

struct standing { /* of an owner in one kind */
	struct rk_owner owner;
	struct rk_holding *account; /* NULL: it has no charges */
	enum rk_state_kind kind;
	int64_t own, all, bound;
};

static const struct rk_usage *
usage_of(const struct rk_ledger *l, const struct rk_owner *o)
{
	const struct rk_holding *a = find_account(l, o->prefix);

	return a == NULL ? &nothing : &a->used;
}

static struct standing
standing_of(struct rk_ledger *l, enum rk_state_kind kind, struct rk_str name)
{
	struct rk_owner o = owner_of(l, name);
	struct rk_holding *a = find_account(l, o.prefix);

	return (struct standing){ o, a, kind, a == NULL ? 0 : a->used.bytes[kind], l->used.bytes[kind],
		rk_ledger_bound(l, kind) };
}

static int64_t
share_of(const struct rk_owner *o, int64_t bound, int64_t own, int64_t all)
{
	return o->percentage >= 0 ? bound * rk_min(o->percentage, 100) / 100 : rk_max(bound - (all - own) + 1, 0) / 2;
}

static bool
fits_node(const struct standing *s, int64_t bytes, enum rk_growth growth)
{
	return s->all + bytes <= s->bound + (growth == RK_GROWTH_RUNNING ? s->bound / 4 : 0);
}

static bool
fits_share(const struct standing *s, int64_t bytes)
{
	return s->owner.name.len < 0 || s->own + bytes <= share_of(&s->owner, s->bound, s->own, s->all);
}

static int64_t
held_by(const struct standing *s)
{
	return s->account != NULL && s->account->held[s->kind] > 0 ? s->account->held[s->kind] : s->own;
}

/* A share shrinks when others grow, so running work is measured from what the tenant held then. That is limited to
 * its share of an empty node, or else every restart would raise it. */
static int64_t
running_limit(struct rk_ledger *l, const struct standing *s)
{
	int64_t held = rk_min(held_by(s), share_of(&s->owner, bound_beside(l, s->kind, &nothing), 0, 0));

	return rk_max(held, share_of(&s->owner, s->bound, s->own, s->all)) + share_of(&s->owner, s->bound, 0, 0) / 4;
}

static bool
fits(struct rk_ledger *l, const struct standing *s, int64_t bytes, enum rk_growth growth)
{
	return fits_node(s, bytes, growth)
	    && (fits_share(s, bytes) || (growth == RK_GROWTH_RUNNING && s->own + bytes <= running_limit(l, s)));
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
admit(struct rk_ledger *l, const struct standing *s, int64_t bytes, enum rk_growth growth)
{
	const struct rk_owner *o = &s->owner;

	if (s->account != NULL)
		s->account->held[s->kind] = fits_share(s, bytes) ? 0 : held_by(s);
	if (fits(l, s, bytes, growth))
		return true;
	if (o->name.len < 0 || (!fits_node(s, bytes, growth) && s->own + bytes <= s->all / 2))
		snprintf(l->refusal, sizeof l->refusal, "Refused %" PRId64 " more bytes of %s: the node holds %" PRId64 ", and "
		    "its limit is %" PRId64 " (a part of rookery.state.max.bytes). %s, or raise the limit.", bytes,
		    kinds[s->kind].what, s->all, s->bound, kinds[s->kind].advice);
	else
		snprintf(l->refusal, sizeof l->refusal, "Refused %" PRId64 " more bytes of %s: %s %.*s holds %" PRId64 " on this "
		    "node, and its share is %" PRId64 " of %" PRId64 " (a part of rookery.state.max.bytes). %s, or raise the "
		    "limit%s.", bytes, kinds[s->kind].what, o->prefix.len < 0 ? "principal" : "tenant",
		    (int)rk_min(o->name.len, 100), o->name.at, s->own, share_of(o, s->bound, s->own, s->all), s->bound,
		    kinds[s->kind].advice, o->prefix.len < 0 ? "" : " or the tenant's state.percentage.max");
	note_refusal(l, s->kind, o);
	return false;
}

bool
rk_ledger_fits(struct rk_ledger *l, enum rk_state_kind kind, struct rk_str name, int64_t bytes, enum rk_growth growth)
{
	if (l == NULL)
		return true;
	struct standing s = standing_of(l, kind, name);
	return fits(l, &s, bytes, growth);
}

bool
rk_ledger_admit(struct rk_ledger *l, enum rk_state_kind kind, struct rk_str name, int64_t bytes, enum rk_growth growth)
{
	if (l == NULL || bytes <= 0)
		return true;
	struct standing s = standing_of(l, kind, name);
	return admit(l, &s, bytes, growth);
}

bool
rk_ledger_admit_counted(struct rk_ledger *l, enum rk_state_kind kind, struct rk_owner o, int64_t own, int64_t all,
    int64_t bytes)
{
	rk_assert(own >= 0 && own <= all);
	return l == NULL || bytes <= 0
	    || admit(l, &(struct standing){ o, NULL, kind, own, all, rk_ledger_bound(l, kind) }, bytes, RK_GROWTH_NEW);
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

static bool
warn_if_near(enum rk_state_kind k, struct rk_str tenant, int64_t bytes, int64_t limit)
{
	char who[128] = "The node";

	if (bytes <= limit - limit / 5)
		return false;
	if (tenant.len > 0)
		snprintf(who, sizeof who, "Tenant %.*s", (int)rk_min(tenant.len, 100), tenant.at);
	rk_say(RK_WARN, "%s holds %" PRId64 " bytes of %s, %s its limit of %" PRId64 " (a part of rookery.state.max.bytes). "
	    "Above that, %s. %s, or raise the limit.", who, bytes, kinds[k].what, bytes > limit ? "more than" : "close to",
	    limit, k == RK_STATE_SEGMENTS ? "Produce is refused only for partitions that close several small segments a minute"
	    : "new ones are refused", kinds[k].advice);
	return true;
}

/* At most one line for each kind: about the node, or else about one tenant. The caller limits the rate. */
void
rk_ledger_warn(struct rk_ledger *l)
{
	int64_t bound[RK_STATE_KINDS];
	bool warned[RK_STATE_KINDS];

	if (l == NULL)
		return;
	for (enum rk_state_kind k = 0; k < RK_STATE_KINDS; k++) {
		bound[k] = rk_ledger_bound(l, k);
		warned[k] = warn_if_near(k, RK_STR_NULL, l->used.bytes[k], bound[k]);
	}
	for (struct rk_node *n = rk_map_walk(&l->accounts, NULL); n != NULL; n = rk_map_walk(&l->accounts, n)) {
		const struct rk_holding *a = rk_of(n, struct rk_holding, node);
		struct rk_owner o = owner_of(l, a->prefix);
		for (enum rk_state_kind k = 0; o.name.len > 0 && k < RK_STATE_KINDS; k++)
			warned[k] = warned[k] || warn_if_near(k, o.name, a->used.bytes[k],
			    share_of(&o, bound[k], a->used.bytes[k], l->used.bytes[k]));
	}
}

/* --- Reserving */

static int64_t
with_margin(int64_t bytes)
{
	return bytes + bytes / 2 + RK_MARGIN_BYTES;
}

void
rk_charge_reserve(struct rk_charge *c, int64_t bytes)
{
	update(c, c->bytes, bytes, 0);
}

bool
rk_charge_admit(struct rk_charge *c, int64_t bytes, enum rk_growth growth)
{
	int64_t size = c->bytes + bytes, more = with_margin(size) - rk_charge_counted(c);

	if (c->ledger == NULL || bytes <= 0 || more <= 0)
		return true;
	struct standing s = standing_of(c->ledger, c->kind, rk_charge_name(c));
	if (growth == RK_GROWTH_RUNNING && size <= c->reserved && !fits(c->ledger, &s, more, growth))
		return true;
	if (!admit(c->ledger, &s, more, growth))
		return false;
	rk_charge_reserve(c, with_margin(size));
	return true;
}

/* State that has used up its margin gets a new one from every load. That ends at twice the bound. */
void
rk_charge_loaded(struct rk_charge *c)
{
	int64_t more = with_margin(c->bytes) - rk_charge_counted(c);

	if (c->ledger == NULL || more <= 0)
		return;
	struct standing s = standing_of(c->ledger, c->kind, rk_charge_name(c));
	s.bound = rk_min(2 * s.bound, RK_LEDGER_UNLIMITED);
	rk_charge_reserve(c, fits(c->ledger, &s, more, RK_GROWTH_NEW) ? with_margin(c->bytes) : rk_charge_counted(c));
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
			add(&c->account->used, c->kind, rk_charge_counted(c), c->slots);
		if (from != NULL)
			add(&from->used, c->kind, -rk_charge_counted(c), -c->slots);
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
		add(&l->used, c->kind, sign * rk_charge_counted(c), sign * c->slots);
		if (c->account == NULL)
			continue;
		add(&c->account->used, c->kind, sign * rk_charge_counted(c), sign * c->slots);
		c->account->charges += (uint64_t)sign;
	}
}

/* Subtracts every charge, which must leave nothing, and adds it again. */
void
rk_ledger_check(struct rk_ledger *l)
{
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
