/* ledger.h - counts the memory of state that clients create, by kind and by tenant, and decides whether it may grow.
 *
 * An object that outlives its request (a group, a transactional ID, a log's producers) embeds a charge and keeps it at
 * its current size. Counting never fails, so loading and replication need no special case. A request that would grow
 * the state calls rk_ledger_admit first.
 *
 * Each kind has a part of the node's total, and most lend up to half of it to the other kinds while it is unused.
 * Unless its share is configured, a tenant may use half of what all others leave of a kind's bound, so there is always
 * room for another tenant.
 *
 * State that shrinks and grows in normal use (a group, a transactional ID) calls rk_charge_admit instead. Its charge
 * reserves the largest admitted size plus a margin, so it can continue however full the node is.
 *
 * Only the core's thread uses a ledger. A NULL ledger counts nothing and admits everything. */
#ifndef RK_LEDGER_H
#define RK_LEDGER_H
#include "base/arena.h"
#include "base/list.h"
#include "base/say.h"

enum rk_state_kind {
#define KIND(name, ...) RK_STATE_##name,
#include "base/state/kind.tbl"
	RK_STATE_KINDS
};
extern const char *const rk_state_labels[RK_STATE_KINDS];

/* State that is already in use, such as a group that rebalances, may exceed a bound or share by a quarter. */
enum rk_growth { RK_GROWTH_NEW, RK_GROWTH_RUNNING };

struct rk_usage {
	int64_t bytes[RK_STATE_KINDS];
	int64_t slots[RK_STATE_KINDS]; /* for kinds whose number has a limit of its own */
};

struct rk_holding { /* of a tenant that has charges */
	struct rk_node node;
	struct rk_str prefix; /* stored after the struct */
	uint64_t charges;
	struct rk_usage used;
	int64_t held[RK_STATE_KINDS]; /* its bytes when it first asked for more than its share; 0: it is within that */
};

/* A zeroed charge is closed: it counts for no ledger. An open one must not move. */
struct rk_charge {
	struct rk_list link;
	struct rk_ledger *ledger;
	struct rk_holding *account; /* NULL: no tenant */
	struct rk_str name;
	int64_t bytes, reserved; /* the larger one counts */
	int32_t slots;
	enum rk_state_kind kind;
};

struct rk_owner {             /* a tenant, valid during one event */
	struct rk_str name, prefix; /* null: there is none */
	int64_t percentage;         /* its share of each bound; -1: the default */
	uint64_t *refusals;
};

struct rk_env;
struct rk_ledger {
	/* The node sets these before rk_ledger_init. */
	struct rk_env *env;
	int64_t (*total_bytes)(struct rk_ledger *); /* 0: no limit */
	struct rk_owner (*resource_owner)(struct rk_ledger *, struct rk_str name);
	struct rk_owner (*user_owner)(struct rk_ledger *, struct rk_str principal, struct rk_str packed_groups);

	struct rk_usage used;
	uint64_t refusals[RK_STATE_KINDS];
	struct rk_map accounts;
	struct rk_list charges, unassigned; /* the second: their tenant may have changed */
	struct rk_say_limits log_limits;
	char refusal[512];
};

void rk_ledger_init(struct rk_ledger *);
void rk_ledger_free(struct rk_ledger *); /* all charges are closed */
int64_t rk_ledger_bound(struct rk_ledger *, enum rk_state_kind); /* for the node now, or RK_LEDGER_UNLIMITED */
#define RK_LEDGER_UNLIMITED (INT64_MAX / 256)

/* What malloc takes for a block, and for a map's slots. */
static inline int64_t
rk_heap_bytes(int64_t bytes)
{
	return rk_max((bytes + 8 + 15) & ~(int64_t)15, 32);
}

static inline int64_t
rk_map_bytes(const struct rk_map *m)
{
	return m->cap == 0 ? 0 : rk_heap_bytes((int64_t)(m->cap * sizeof *m->slot));
}

static inline int64_t
rk_str_bytes(struct rk_str copy)
{
	return copy.len < 0 || copy.at == NULL ? 0 : rk_heap_bytes(copy.len + 1);
}

/* An entry's part of a map or timer heap that many owners share. */
enum { RK_SLOT_BYTES = 16 };

/* --- Counting. The tenant is the one whose prefix the name has. The name is borrowed. */
void rk_charge_open(struct rk_charge *, struct rk_ledger *, enum rk_state_kind, struct rk_str name);
/* For state that belongs to a caller: prefix is its tenant's, or null, and is not borrowed. */
void rk_charge_open_for(struct rk_charge *, struct rk_ledger *, enum rk_state_kind, struct rk_str prefix);
void rk_charge_add(struct rk_charge *, int64_t bytes, int32_t slots); /* either may be negative */
void rk_charge_set(struct rk_charge *, int64_t bytes);
void rk_charge_close(struct rk_charge *); /* releases what is left; harmless twice */
struct rk_str rk_charge_name(const struct rk_charge *); /* a name that selects its tenant; may be null */

static inline int64_t
rk_charge_counted(const struct rk_charge *c)
{
	return rk_max(c->bytes, c->reserved);
}

/* --- Reserving */
enum { RK_MARGIN_BYTES = 1024, RK_IDLE_MS = 3600000 }; /* the least margin; when an unused reserve ends */
void rk_charge_reserve(struct rk_charge *, int64_t bytes); /* sets the reserve, without asking */
/* Like rk_ledger_admit for the charge's growth, and raises the reserve. Only running work may use the margin. */
rk_must_use bool rk_charge_admit(struct rk_charge *, int64_t bytes, enum rk_growth);
void rk_charge_loaded(struct rk_charge *); /* raises the reserve as if the current size had been admitted */

/* --- Deciding */
bool rk_ledger_fits(struct rk_ledger *, enum rk_state_kind, struct rk_str name, int64_t bytes, enum rk_growth);
/* The same, but always true if bytes is not positive. A refusal is counted and logged. */
rk_must_use bool rk_ledger_admit(struct rk_ledger *, enum rk_state_kind, struct rk_str name, int64_t bytes,
    enum rk_growth);
/* Whether the name's tenant may take one more of the node's slots. The caller enforces their total. */
bool rk_ledger_has_slot(struct rk_ledger *, enum rk_state_kind, struct rk_str name, int64_t slots);
/* The same; a refusal is counted, and logged with the name of the limit. */
rk_must_use bool rk_ledger_admit_slot(struct rk_ledger *, enum rk_state_kind, struct rk_str name, int64_t slots,
    const char *limit);
/* For state that the caller has added up: own is the owner's part of all. An owner without a name has no share. */
rk_must_use bool rk_ledger_admit_counted(struct rk_ledger *, enum rk_state_kind, struct rk_owner, int64_t own,
    int64_t all, int64_t bytes);
/* A table of a fixed size was full, so an entry was dropped or has to wait. */
static inline void
rk_ledger_count_overflow(struct rk_ledger *l, enum rk_state_kind kind)
{
	if (l != NULL)
		l->refusals[kind]++;
}

struct rk_str rk_ledger_refusal(const struct rk_ledger *, struct rk_arena *); /* the message of the latest refusal */
void rk_ledger_warn(struct rk_ledger *); /* logs the kinds and shares that are near their bounds */

/* --- After a change of the tenants */
void rk_ledger_unassign(struct rk_ledger *);
bool rk_ledger_assign(struct rk_ledger *, uint32_t charges_max); /* true: more are left */

/* Asserts that the sums of the node and of every account are those of their charges. */
void rk_ledger_check(struct rk_ledger *);
#endif
