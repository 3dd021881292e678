/* dynamic.c - changes while a broker runs: by an admin's request, and by a fresh file.
 *
 * The order of the checks, and their words, are Kafka's: first keys that may not change at all,
 * then security keys without a listener, then types and rules of single values, then keys that
 * belong to one broker only, then the rules across keys, tried on a copy. */
#include "base/join.h"
#include "src/config/guard.h"
#include "src/config/inside.h"
#include "src/config/jaas.h"
#include "src/config/mirror.h"
#include "src/config/network/listeners.h"
#include "src/config/remote/tiering.h"
#include "src/config/scope.h"
#include "src/config/identity/user_groups.h"
#include "base/mem.h"

/* Keys that Kafka lets change only for one listener: listener.name.NAME.KEY. */
static bool
needs_listener(const struct conf_row *r)
{
	static const char *const also[] = {
	    "principal.builder.class", "sasl.enabled.mechanisms", "sasl.jaas.config"};

	for (size_t i = 0; i < rk_countof(also); i++)
		if (strcmp(r->name, also[i]) == 0)
			return false;
	return r->mode == CONF_PER_BROKER && strncmp(r->name, "ssl.", 4) == 0
	       && strcmp(r->name, "ssl.client.auth") != 0;
}

/* The row that judges a change: the key's own, or the one behind a listener's name. */
static const struct conf_row *
judge(struct rk_str name, bool *of_listener)
{
	const struct conf_row *r = conf_row_find(CONF_BROKERS, name);

	*of_listener = r == NULL;
	return r != NULL ? r : conf_listener_row(name);
}

enum fault { FIXED, NEEDS_LISTENER, NEEDS_BROKER };

static bool
has_fault(enum fault f, enum conf_target target, struct rk_str name)
{
	bool of_listener;
	const struct conf_row *r = judge(name, &of_listener);

	if (r == NULL)
		return false;
	if (f == FIXED)
		return r->mode == CONF_READ_ONLY && r->shown != CONF_PLUGIN && !of_listener;
	if (f == NEEDS_LISTENER)
		return !of_listener && needs_listener(r);
	return target == CONF_ALL_BROKERS && r->mode == CONF_PER_BROKER;
}

/* Java prints a set of names as "[a, b]"; null when nobody has the fault. */
static struct rk_str
faulty(enum fault f, enum conf_target target, const struct conf_pair *p, uint32_t n,
    struct rk_arena *a)
{
	static const char *const says[] = {
	    "Cannot update these configs dynamically",
	    ("These security configs can be dynamically updated only per-listener using the "
	     "listener prefix"),
	    "Cannot update these configs at default cluster level, broker id must be specified",
	};
	struct rk_join names = rk_join_make(a, ", ");

	for (uint32_t i = 0; i < n; i++)
		if (p[i].value.len >= 0 && has_fault(f, target, p[i].name))
			rk_join_add(&names, p[i].name);
	if (names.count == 0)
		return RK_STR_NULL;
	struct rk_str all = rk_join_text(&names);
	return rk_arena_print(a, "%s: [%.*s]", says[f], all.len, all.at);
}

static struct rk_str invalid_change(struct rk_arena *a, const char *fmt, ...) rk_format(2, 3);
static struct rk_str
invalid_change(struct rk_arena *a, const char *fmt, ...)
{
	char text[1024];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	return rk_arena_print(a,
	    "Invalid value org.apache.kafka.common.config.ConfigException: %s for configuration "
	    "Invalid "
	    "dynamic configuration",
	    text);
}

/* Pools of threads grow and shrink by at most a factor of two in one step. */
static struct rk_str
threads(const struct conf *old, const struct conf *new, struct rk_arena *a)
{
	static const struct {
		const char *name;
		size_t at;
	} pool[] = {
#define P(f, n) {n, offsetof(struct conf, f)}
	    P(num_io_threads, "num.io.threads"),
	    P(num_network_threads, "num.network.threads"),
	    P(num_replica_fetchers, "num.replica.fetchers"),
	    P(background_threads, "background.threads"),
	    P(num_recovery_threads_per_data_dir, "num.recovery.threads.per.data.dir"),
	    P(remote_log_reader_threads, "remote.log.reader.threads"),
	    P(remote_log_manager_copier_thread_pool_size,
		"remote.log.manager.copier.thread.pool.size"),
	    P(remote_log_manager_expiration_thread_pool_size,
		"remote.log.manager.expiration.thread.pool.size"),
	    P(remote_log_manager_follower_thread_pool_size,
		"remote.log.manager.follower.thread.pool.size"),
#undef P
	};

	for (size_t i = 0; i < rk_countof(pool); i++) {
		int32_t was = *(const int32_t *)(const void *)((const char *)old + pool[i].at);
		int32_t is = *(const int32_t *)(const void *)((const char *)new + pool[i].at);
		bool low = is < was / 2;
		if (is == was || (!low && is <= rk_max(1, (int64_t)was * 2)))
			continue;
		return invalid_change(a,
		    "Dynamic thread count update validation failed for %s=%d, value should %s "
		    "the current value %d",
		    pool[i].name, is, low ? "be at least half" : "not be greater than double", was);
	}
	if (new->log_cleaner_threads > (int64_t)old->log_cleaner_threads * 2)
		return invalid_change(a,
		    "Log cleaner threads cannot be increased to more than double the current "
		    "value %d",
		    old->log_cleaner_threads);
	if (new->log_cleaner_threads < old->log_cleaner_threads / 2)
		return invalid_change(a,
		    "Log cleaner threads cannot be reduced to less than half the current value %d",
		    old->log_cleaner_threads);
	return RK_STR_NULL;
}

static struct rk_str
local_retention(const struct conf *c, struct rk_arena *a)
{
	struct conf_topic t;

	conf_topic_defaults(c, &t);
	struct rk_str why = conf_local_retention_fault(&t, "log.", a);
	return why.len < 0 ? why : invalid_change(a, "%s", why.at);
}

static bool
changes_listeners(const struct conf_pair *p, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (conf_listens(p[i].name))
			return true;
	return false;
}

static struct rk_str
compare(const struct conf *old, const struct conf *new, bool listeners, struct rk_arena *a)
{
	struct rk_str why = threads(old, new, a);

	if (why.len < 0 && local_retention(old, a).len < 0) /* an older fault must not block every change */
		why = local_retention(new, a);
	if (why.len < 0 && listeners && (why = conf_listeners_refusal(old, new, a)).len >= 0)
		why = invalid_change(a, "%.*s", why.len, why.at);
	return why;
}

static char **
layer(struct conf_slot *s, enum conf_target target)
{
	return target == CONF_THIS_BROKER ? &s->broker : &s->broker_default;
}

/* found: what the value's placeholders stand for; null: it has none. */
static void
put(struct conf *c, enum conf_target target, struct rk_str name, struct rk_str value, struct rk_str found)
{
	const struct conf_row *r = conf_row_find(CONF_BROKERS, name);
	struct rk_str text = value.len < 0 ? value : rk_str_trim(value);

	if (conf_mirror_reserved(name) || conf_is_family_key(name))
		return;
	c->changes++;
	if (found.len >= 0)
		found = rk_str_trim(found);
	if (r == NULL) {
		struct conf_extra *e = conf_extra_get(c, name, value.len >= 0);
		if (e != NULL) {
			conf_slot_set(layer(&e->slot, target), text);
			conf_slot_set(&e->slot.found[target], found);
			e->unresolved[target] = false;
		}
		return;
	}
	uint32_t row = conf_index(r);
	/* The field may still point into an old text: those go after the new ones are in place. */
	char **at = layer(&c->slot[row], target), **of = &c->slot[row].found[target], *old[] = {*at, *of};
	*at = *of = NULL;
	conf_slot_set(at, text);
	conf_slot_set(of, found);
	conf_refresh(c, row);
	rk_mem_put(old[0]);
	rk_mem_put(old[1]);
}

/* Keys outside the table are kept in a list, so the work grows with the square of their number. */
static struct rk_str
too_many(const struct conf_pair *p, uint32_t n, struct rk_arena *a)
{
	enum { VALUES_MAX = 1000 };
	uint32_t values = 0;

	for (uint32_t i = 0; i < n; i++)
		values += p[i].value.len >= 0;
	return values <= VALUES_MAX ? RK_STR_NULL : rk_arena_print(a, "The request sets %u configs of one broker; the limit "
	    "is %d. Split it into several IncrementalAlterConfigs requests.", values, VALUES_MAX);
}

static struct rk_str
endpoint_refusal(struct conf_pair p, struct rk_arena *a)
{
	if (p.value.len < 0 || conf_has_placeholder(p.value))
		return RK_STR_NULL;
	const char *text = rk_arena_str(a, rk_str_trim(p.value)).at;
	return text != NULL && conf_parse_endpoint(text, &(struct rk_str){0}, &(int32_t){0}) ? RK_STR_NULL
	    : invalid_change(a, "%.*s must be one NAME://host:port", p.name.len, p.name.at);
}

bool
conf_dynamic_well_formed(const struct conf *c, enum conf_target target, const struct conf_pair *p, uint32_t n,
    struct rk_arena *a, struct rk_str *why)
{
	struct conf_value v;
	bool of_listener;

	*why = faulty(FIXED, target, p, n, a);
	if (why->len < 0)
		*why = faulty(NEEDS_LISTENER, target, p, n, a);
	for (uint32_t i = 0; i < n && why->len < 0; i++) {
		const struct conf_row *r = judge(p[i].name, &of_listener);
		if (r != NULL && p[i].value.len >= 0
		    && !conf_value_parse(r, p[i].value, a, &v, why))
			return false;
		*why = conf_jaas_refusal(c, p[i], a);
		if (why->len < 0)
			*why = conf_user_groups_refusal(target, p[i], a);
		if (why->len < 0 && r != NULL && of_listener && strcmp(r->name, "advertised.listeners") == 0)
			*why = endpoint_refusal(p[i], a);
	}
	if (why->len < 0)
		*why = faulty(NEEDS_BROKER, target, p, n, a);
	if (why->len < 0)
		*why = too_many(p, n, a);
	return why->len < 0;
}

/* Another broker may have accepted a default that is invalid here. That must not block the changes of other keys. */
static bool
is_older_error(struct rk_str text, const struct conf_notes *before, const struct conf_pair *p, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (memmem(text.at, (size_t)text.len, p[i].name.at, (size_t)rk_max(p[i].name.len, 0)) != NULL)
			return false;
	for (uint32_t i = 0; i < before->count; i++)
		if (rk_str_eq(before->at[i].text, text))
			return true;
	return false;
}

/* A copy with the listeners that the texts ask for, which need not be running. Stored listeners that no longer fit the
 * file are left out, because they must not block other changes. */
static struct conf *
as_stored(const struct conf *c, struct rk_arena *a)
{
	struct conf_notes notes = {.arena = a};
	struct conf *copy = conf_clone(c);

	conf_derive(copy, &notes);
	if (notes.errors > 0) {
		put(copy, CONF_THIS_BROKER, rk_lit("listeners"), RK_STR_NULL, RK_STR_NULL);
		put(copy, CONF_THIS_BROKER, rk_lit("listener.security.protocol.map"), RK_STR_NULL, RK_STR_NULL);
		conf_derive(copy, &notes);
	}
	return copy;
}

/* Another node's deletions have no meaning in this node's configuration, nor have listeners that this node lacks,
 * or that the request may define anew. */
static bool
can_try_for_others(const struct conf *c, struct conf_pair p, bool redefines, struct rk_arena *a)
{
	bool known = !conf_listens(p.name) && !conf_begins(p.name, "listener.name.");

	for (uint32_t i = 0; i < c->listener_count && !known && !redefines; i++) {
		struct rk_str prefix = rk_arena_print(a, "listener.name.%s.", c->listener[i].name);
		known = !conf_listener_is_closed(&c->listener[i]) && prefix.len > 0 && p.name.len > prefix.len
		    && strncasecmp(p.name.at, prefix.at, (size_t)prefix.len) == 0;
	}
	return known && p.value.len >= 0;
}

static enum rk_err
check_change(const struct conf *c, bool foreign, enum conf_target target, const struct conf_pair *p, uint32_t n,
    struct rk_arena *a, struct rk_str *why)
{
	struct conf_notes notes = {.arena = a}, before = {.arena = a};

	if (!conf_dynamic_well_formed(c, target, p, n, a, why))
		return RK_INVALID_REQUEST;
	bool redefines = changes_listeners(p, n), listeners = !foreign && redefines;
	struct conf *stored = as_stored(c, a), *tried = conf_clone(listeners ? c : stored);
	for (uint32_t i = 0; i < n; i++)
		if (!foreign || can_try_for_others(c, p[i], redefines, a))
			put(tried, target, p[i].name, p[i].value, RK_STR_NULL);
	conf_derive(tried, &notes);
	if (notes.errors == 0) {
		(foreign ? conf_single_key_rules : conf_rules)(tried, &notes);
		(foreign ? conf_single_key_rules : conf_rules)(c, &before);
	}
	for (uint32_t i = 0; i < notes.count && why->len < 0; i++)
		if (notes.at[i].level >= RK_ERROR && !is_older_error(notes.at[i].text, &before, p, n))
			*why = notes.at[i].text;
	if (why->len < 0 && !foreign)
		*why = compare(c, tried, listeners, a);
	if (why->len < 0 && tried->max_connection_creation_rate <= 0)
		*why = invalid_change(a, "Invalid max.connection.creation.rate %d", tried->max_connection_creation_rate);
	struct rk_str demand = conf_new_demand(stored, tried, false, a);
	if (why->len < 0 && demand.len >= 0)
		*why = invalid_change(a, "%.*s", demand.len, demand.at);
	if (why->len >= 0) { /* the rules across keys also see what was stored before */
		char text[2048];
		rk_str_copy(text, sizeof text, *why);
		conf_conceal(tried, text, sizeof text);
		*why = rk_arena_str(a, rk_str_of(text));
	}
	conf_free(stored);
	conf_free(tried);
	return why->len >= 0 || a->over ? RK_INVALID_REQUEST : RK_OK;
}

enum rk_err
conf_dynamic_check(const struct conf *c, enum conf_target target, const struct conf_pair *p, uint32_t n,
    struct rk_arena *a, struct rk_str *why)
{
	return check_change(c, false, target, p, n, a, why);
}

enum rk_err
conf_dynamic_check_foreign(const struct conf *c, enum conf_target target, const struct conf_pair *p, uint32_t n,
    struct rk_arena *a, struct rk_str *why)
{
	return check_change(c, true, target, p, n, a, why);
}

/* What the value's placeholders stand for; null: it has none. false: one of them has no value. Such a text must not be
 * used as it is written, because the placeholder itself could become a password. */
static bool
find(const struct conf *c, struct rk_str value, struct rk_arena *a, struct rk_str *found, struct rk_str *why)
{
	struct conf_notes notes = {.arena = a};
	struct conf_providers from = conf_providers(c);

	*found = RK_STR_NULL;
	if (value.len < 0)
		return true;
	*found = conf_provide_all(&from, value, &notes);
	if (found->len < 0)
		*why = notes.count > 0 ? notes.at[notes.count - 1].text : rk_lit("out of memory");
	bool good = found->len >= 0;
	if (found->at == value.at)
		*found = RK_STR_NULL;
	return good;
}

struct rk_str
conf_unresolved(const struct conf *c, const struct conf_pair *p, uint32_t n, struct rk_arena *a)
{
	struct rk_str found, why;

	for (uint32_t i = 0; i < n; i++)
		if (!find(c, p[i].value, a, &found, &why))
			return invalid_change(a, "%.*s: %.*s", p[i].name.len, p[i].name.at, (int)rk_max(why.len, 0), why.at);
	return RK_STR_NULL;
}

struct conf *
conf_changed(const struct conf *c, const struct conf_pair *p, uint32_t n, bool whole, struct rk_arena *a)
{
	struct conf *to = conf_clone(c);
	struct rk_str found, why;

	for (struct conf_extra *e = to->extra; e != NULL && whole; e = e->next)
		put(to, CONF_THIS_BROKER, rk_str_of(e->name), RK_STR_NULL, RK_STR_NULL);
	for (uint32_t i = 0; i < n; i++)
		put(to, CONF_THIS_BROKER, p[i].name, p[i].value, find(c, p[i].value, a, &found, &why) ? found : RK_STR_NULL);
	memcpy(to->listener, c->listener, sizeof to->listener);
	to->listener_count = c->listener_count;
	struct conf_listener_changes changes;
	if (!changes_listeners(p, n) || conf_listener_changes(to, a, &changes).len >= 0)
		return to;
	for (uint32_t i = 0; i < to->listener_count; i++)
		if (changes.removed >> i & 1)
			conf_listener_close(to, i);
	for (const struct conf_listener *l = changes.added; l < changes.added + changes.adds; l++)
		conf_listener_open(to, (uint32_t)conf_listener_index(to, l->name), l);
	return to;
}

struct rk_str
conf_refused_keys(struct rk_str why, struct rk_arena *a)
{
	return invalid_change(a, "Validation of dynamic config update of SSLFactory failed: %.*s", why.len, why.at);
}

enum rk_err
conf_set_dynamic(struct conf *c, enum conf_target target, struct rk_str name, struct rk_str value,
    struct rk_arena *a, struct rk_str *why)
{
	const struct conf_row *r = conf_row_find(CONF_BROKERS, name);
	struct conf_value v;
	struct rk_str found;

	*why = RK_STR_NULL;
	if (conf_mirror_reserved(name) || conf_is_family_key(name))
		return RK_OK;
	if (conf_file_only(name)) {
		if (value.len >= 0)
			*why = rk_lit("it is read from server.properties only; set it there and delete the dynamic config");
		return value.len >= 0 ? RK_INVALID_CONFIG : RK_OK;
	}
	if (!find(c, value, a, &found, why)) { /* the last value stays, because the file's may be weaker */
		if (r == NULL)
			conf_extra_get(c, name, true)->unresolved[target] = true;
		return RK_INVALID_CONFIG;
	}
	if (r != NULL && value.len >= 0 && !conf_value_parse(r, found.len >= 0 ? found : value, a, &v, why)) {
		if (found.len >= 0) /* it may be a secret */
			*why = rk_arena_print(a, "the value that %.*s resolves to is not valid for this key",
			    value.len, value.at);
		put(c, target, name, value, RK_STR_NULL);
		return RK_INVALID_CONFIG;
	}
	if (r != NULL && r->mode == CONF_READ_ONLY && r->shown != CONF_PLUGIN) {
		*why = rk_arena_print(a, "%s cannot be changed dynamically", r->name);
		return RK_INVALID_CONFIG;
	}
	conf_jaas_warn_stored((struct conf_pair){name, found.len >= 0 ? found : value});
	put(c, target, name, value, found);
	return RK_OK;
}

/* ---- a fresh reading of the file
 * ----------------------------------------------------------------------- */

static bool
same(const char *a, const char *b)
{
	return a == b || (a != NULL && b != NULL && strcmp(a, b) == 0);
}

static const char *
extra_text(const struct conf *c, const char *name)
{
	for (const struct conf_extra *e = c->extra; e != NULL; e = e->next)
		if (strcmp(e->name, name) == 0)
			return e->slot.file;
	return NULL;
}

uint32_t
conf_diff(const struct conf *old, const struct conf *fresh, conf_diff_fn *each, void *arg)
{
	uint32_t n, count = 0;
	const struct conf_row *r = conf_rows(CONF_BROKERS, &n);

	for (uint32_t i = 0; i < n; i++) {
		if (same(old->slot[i].file, fresh->slot[i].file))
			continue;
		each(arg, r[i].name, r[i].mode != CONF_READ_ONLY);
		count++;
	}
	/* Keys of single listeners are certificates and the like: they are read again. */
	for (const struct conf_extra *e = fresh->extra; e != NULL; e = e->next)
		if (!same(e->slot.file, extra_text(old, e->name))) {
			each(arg, e->name, !conf_is_plugin_key(old, e->name));
			count++;
		}
	for (const struct conf_extra *e = old->extra; e != NULL; e = e->next)
		if (e->slot.file != NULL && extra_text(fresh, e->name) == NULL) {
			each(arg, e->name, !conf_is_plugin_key(old, e->name));
			count++;
		}
	return count;
}

struct taking {
	struct conf *c;
	const struct conf *fresh;
	struct conf_notes *notes;
	struct rk_str fixed;
	uint32_t count;
};

static void
take(void *arg, const char *name, bool live)
{
	struct taking *t = arg;
	const struct conf_row *r = conf_row_find(CONF_BROKERS, rk_str_of(name));

	if (!live || conf_listens(rk_str_of(name))) {
		t->fixed =
		    rk_arena_print(t->notes->arena, "%.*s%s%s", t->fixed.len > 0 ? t->fixed.len : 0,
			t->fixed.at, t->fixed.len > 0 ? ", " : "", name);
		return;
	}
	t->count++;
	if (r == NULL) {
		struct conf_extra *e = conf_extra_get(t->c, rk_str_of(name), true);
		conf_slot_set(&e->slot.file, rk_str_of(extra_text(t->fresh, name)));
		return;
	}
	uint32_t row = conf_index(r);
	char *old = t->c->slot[row].file;
	t->c->slot[row].file = NULL;
	conf_slot_set(&t->c->slot[row].file, rk_str_of(t->fresh->slot[row].file));
	conf_refresh(t->c, row);
	rk_mem_put(old);
}

uint32_t
conf_reload(struct conf *c, const struct conf *fresh, struct conf_notes *notes)
{
	struct taking t = {.c = c, .fresh = fresh, .notes = notes};

	(void)conf_diff(c, fresh, take, &t);
	c->changes += t.count > 0;
	if (t.fixed.len > 0)
		conf_say(notes, RK_WARN, notes->file,
		    "these configurations changed but need a restart: %.*s", t.fixed.len,
		    t.fixed.at);
	return t.count;
}
