/* jaas_check.c - validates the JAAS configurations that a node would use.
 *
 * As in Kafka, only the enabled mechanisms of SASL listeners count, and the JAAS file only if one of them has no
 * sasl.jaas.config of its own. rookery.unprotected turns the errors into warnings. */
#include "base/formats/jaas.h"
#include "src/config/inside.h"
#include "src/config/jaas.h"

static const char key[] = "sasl.jaas.config";

struct check {
	const struct conf *conf;
	struct conf_notes *notes;
	enum rk_level error;
	struct rk_arena arena;
	struct conf_jaas_file file;
	bool file_good, file_needed;
	const struct conf_jaas_section *checked[CONF_LISTENERS + 2];
	uint32_t checked_count;
};

static struct rk_str
unsupported(struct rk_str class, struct rk_arena *a)
{
	return rk_arena_print(a, "the login module %.*s is not built in, and Java classes cannot run here. Check its "
	    "spelling", (int)rk_min(class.len, 200), class.at);
}

/* Null: the property is valid for the mechanism. */
static struct rk_str
property_fault(struct rk_str value, enum conf_jaas_class wanted, struct rk_arena *a)
{
	struct rk_jaas j;
	char why[300];

	if (!rk_jaas_valid(value, why, sizeof why))
		return rk_arena_str(a, rk_str_of(why));
	rk_jaas_begin(&j, value, RK_JAAS_PROPERTY);
	enum rk_jaas_event first = rk_jaas_next(&j);
	rk_assert(first == RK_JAAS_MODULE);
	struct rk_str name = rk_jaas_text(&j.name, a);
	enum conf_jaas_class class = conf_jaas_class_of(name);
	if (class == CONF_JAAS_OTHER)
		return unsupported(name, a);
	if (wanted == CONF_JAAS_PLAIN && class != wanted)
		return rk_arena_print(a, "Kafka reads PLAIN users only from %s", conf_jaas_class_name(wanted));
	return RK_STR_NULL;
}

static bool
has_syntax_error(struct conf_pair p, char *why, size_t why_size)
{
	const struct conf_row *r = conf_listener_row(p.name);

	return r != NULL && strcmp(r->name, key) == 0 && p.value.len >= 0 && !rk_jaas_valid(p.value, why, why_size);
}

/* A placeholder may stand for the whole module, and only the broker knows its value. A value that is stored already
 * must not block other changes. */
struct rk_str
conf_jaas_refusal(const struct conf *c, struct conf_pair p, struct rk_arena *a)
{
	char why[300];

	if (!has_syntax_error(p, why, sizeof why))
		return RK_STR_NULL;
	for (const char *at = p.value.at, *end = at + p.value.len; (at = memmem(at, (size_t)(end - at), "${", 2)); at++)
		if (at == p.value.at || (at[-1] != '"' && at[-1] != '\''))
			return RK_STR_NULL;
	for (const struct conf_extra *e = c->extra; e != NULL; e = e->next)
		if (rk_str_is(p.name, e->name) && rk_str_eq(rk_str_trim(p.value), rk_str_of(e->slot.broker)))
			return RK_STR_NULL;
	return rk_arena_print(a, "Invalid value for configuration %.*s: %s", p.name.len, p.name.at, why);
}

void
conf_jaas_warn_stored(struct conf_pair p)
{
	char why[300];

	if (has_syntax_error(p, why, sizeof why))
		rk_say(RK_WARN, "The dynamic broker config %.*s is not valid JAAS (%s). Its first login module is used as far as "
		    "it can be read. Set it again.", p.name.len, p.name.at, why);
}

static void
check_property(struct check *k, const struct conf_extra *e, const char *value, const char *mechanism)
{
	struct rk_str why = property_fault(rk_str_of(value), conf_jaas_class_for(mechanism), &k->arena);
	char where[512];

	if (why.len < 0)
		return;
	if (e->line > 0)
		snprintf(where, sizeof where, "%s:%" PRIu32, k->notes->file, e->line);
	conf_say(k->notes, k->error, e->line > 0 ? where : NULL, "%s: %.*s", e->name, why.len, why.at);
}

static void
check_modules(struct check *k, const struct conf_jaas_section *s)
{
	const struct conf_jaas_module *other = NULL;
	uint32_t line, column;

	for (uint32_t i = 0; i < k->checked_count; i++)
		if (k->checked[i] == s)
			return;
	rk_assert(k->checked_count < rk_countof(k->checked));
	k->checked[k->checked_count++] = s;
	for (const struct conf_jaas_module *m = s->last; m != NULL; m = m->earlier)
		other = m->class == CONF_JAAS_OTHER ? m : other;
	if (other != NULL) {
		struct rk_str why = unsupported(other->class_name, &k->arena);
		rk_jaas_place(k->file.text, other->pos, &line, &column);
		conf_say(k->notes, k->error, "KAFKA_OPTS", "JAAS file %s, line %" PRIu32 ": %.*s", k->file.path, line,
		    (int)rk_max(why.len, 0), why.at);
	}
	struct rk_str plain = conf_jaas_option(s, CONF_JAAS_PLAIN, "username");
	struct rk_str scram = conf_jaas_option(s, CONF_JAAS_SCRAM, "username");
	if (plain.len >= 0 && scram.len >= 0 && !rk_str_eq(plain, scram))
		conf_say(k->notes, RK_WARN, "KAFKA_OPTS", "JAAS file %s: section %s has different usernames for PLAIN and SCRAM. "
		    "rookery authenticates to other nodes with the username of the mechanism in use; Kafka picks either one",
		    k->file.path, s->name.at);
}

/* Kafka needs a section for every mechanism. Here only PLAIN cannot work without one. */
static void
check_section(struct check *k, const char *listener, const char *mechanism)
{
	const struct conf_jaas_section *s = k->file.sections;
	char name[300];

	conf_jaas_server_section(k->conf->jaas_file, listener, name, sizeof name);
	while (s != NULL && (s->last == NULL || !rk_str_is(s->name, name)))
		s = s->next;
	if (s != NULL)
		check_modules(k, s);
	else
		conf_say(k->notes, strcmp(mechanism, "PLAIN") == 0 ? k->error : RK_WARN, "KAFKA_OPTS",
		    "JAAS file %s has no KafkaServer section with a login module, and listener %s has no %s for %s",
		    k->file.path, listener, key, mechanism);
}

/* own: the mechanism with which this node authenticates at that listener; NULL: none. */
static void
check_listener(struct check *k, const struct conf_listener *l, const char *own)
{
	static const char *const mechanisms[] = { "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI" };

	for (size_t i = 0; i < rk_countof(mechanisms) && conf_logs_in(l); i++) {
		const char *m = mechanisms[i], *value = conf_listener_own(k->conf, l->name, m, key);
		if (own != NULL ? strcmp(own, m) != 0 : !conf_listener_lists(k->conf, l, "sasl.enabled.mechanisms", m))
			continue;
		k->file_needed = k->file_needed || value == NULL;
		if (value != NULL)
			check_property(k, conf_extra_of(k->conf, l->name, m, key), value, m);
		else if (k->file_good && k->file.path != NULL)
			check_section(k, l->name, m);
	}
}

void
conf_jaas_check(const struct conf *c, struct conf_notes *notes)
{
	struct check k = { .conf = c, .notes = notes, .error = c->rookery_unprotected ? RK_WARN : RK_ERROR };
	struct conf_listener to;

	rk_arena_init(&k.arena, CONF_JAAS_MEMORY);
	k.file_good = conf_jaas_read(c->world, &k.arena, &k.file);
	if (k.file_good && k.file.path != NULL && c->jaas_file == NULL) {
		k.file_good = false;
		k.file.error = rk_arena_print(&k.arena, "%s: it changed while it was being read", k.file.path);
	}
	for (uint32_t i = 0; i < c->listener_count; i++)
		check_listener(&k, &c->listener[i], NULL);
	const char *own = conf_text(c, "sasl.mechanism.controller.protocol");
	if (own != NULL && conf_reaches(c, true, &to) && to.host == NULL) /* not a listener of this node */
		check_listener(&k, &to, own);
	if (k.file_needed && !k.file_good)
		conf_say(notes, k.error, "KAFKA_OPTS", "JAAS file %.*s", (int)rk_max(k.file.error.len, 0), k.file.error.at);
	rk_arena_free(&k.arena);
}
