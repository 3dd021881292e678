/* jaas.c - what the sections of a JAAS file mean to Kafka, and the index in which logins look that up.
 *
 * The index has one line for each section and built-in class, with everything quoted:
 *
 *	"SECTION" CLASS required "NAME"="VALUE" ...;
 *
 * Behind the section's name stands a valid sasl.jaas.config. A section of other classes has a line with its name. */
#include "src/config/inside.h"
#include "src/config/jaas.h"

static const char *const classes[] = {
	[CONF_JAAS_PLAIN] = "org.apache.kafka.common.security.plain.PlainLoginModule",
	[CONF_JAAS_SCRAM] = "org.apache.kafka.common.security.scram.ScramLoginModule",
	[CONF_JAAS_OAUTHBEARER] = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
	[CONF_JAAS_KERBEROS] = "com.sun.security.auth.module.Krb5LoginModule",
};

enum conf_jaas_class
conf_jaas_class_of(struct rk_str name)
{
	enum conf_jaas_class class = 0;

	while (class < CONF_JAAS_OTHER && !rk_str_is(name, classes[class]))
		class++;
	return class;
}

enum conf_jaas_class
conf_jaas_class_for(const char *mechanism)
{
	return strcasecmp(mechanism, "PLAIN") == 0 ? CONF_JAAS_PLAIN
	    : strncasecmp(mechanism, "SCRAM-", 6) == 0 ? CONF_JAAS_SCRAM
	    : strcasecmp(mechanism, "OAUTHBEARER") == 0 ? CONF_JAAS_OAUTHBEARER
	    : strcasecmp(mechanism, "GSSAPI") == 0 ? CONF_JAAS_KERBEROS : CONF_JAAS_OTHER;
}

const char *
conf_jaas_class_name(enum conf_jaas_class class)
{
	rk_assert(class < CONF_JAAS_OTHER);
	return classes[class];
}

/* Within a module the last option of a name counts. */
struct rk_str
conf_jaas_option(const struct conf_jaas_section *s, enum conf_jaas_class class, const char *name)
{
	struct rk_str value = RK_STR_NULL;

	for (const struct conf_jaas_module *m = s->last; m != NULL; m = m->earlier)
		for (const struct conf_jaas_option *o = m->options; o != NULL && m->class == class; o = o->next)
			if (rk_str_is(o->name, name))
				value = o->value;
	return value;
}

/* Kafka pools the username and the password of all PLAIN and SCRAM modules of a section, and takes an arbitrary one if
 * there are several. Here the mechanism's own module comes first. */
static struct rk_str
credential(const struct conf_jaas_section *s, enum conf_jaas_class class, const char *name)
{
	if (class != CONF_JAAS_PLAIN && class != CONF_JAAS_SCRAM)
		return RK_STR_NULL;
	struct rk_str own = conf_jaas_option(s, class, name);
	return own.len >= 0 ? own : conf_jaas_option(s, class == CONF_JAAS_PLAIN ? CONF_JAAS_SCRAM : CONF_JAAS_PLAIN, name);
}

/* --- the index */

struct writer {
	char *to; /* NULL: only count */
	size_t len;
};

static void
put(struct writer *w, const char *text)
{
	if (w->to != NULL)
		memcpy(w->to + w->len, text, strlen(text));
	w->len += strlen(text);
}

static void
put_quoted(struct writer *w, const char *before, struct rk_str s)
{
	put(w, before);
	put(w, "\"");
	for (int32_t i = 0; i < s.len; i++) {
		char one[8] = { s.at[i] };
		if ((uint8_t)s.at[i] < ' ' || s.at[i] == '"' || s.at[i] == '\\')
			snprintf(one, sizeof one, "\\%03o", (uint8_t)s.at[i]);
		put(w, one);
	}
	put(w, "\"");
}

static void
put_option(struct writer *w, struct rk_str name, struct rk_str value)
{
	if (value.len < 0)
		return;
	put_quoted(w, " ", name);
	put_quoted(w, "=", value);
}

/* The first module's options are written last, because the last option of a name counts. */
static void
put_entry(struct writer *w, const struct conf_jaas_section *s, enum conf_jaas_class class)
{
	struct rk_str user = credential(s, class, "username"), password = credential(s, class, "password");
	bool exists = user.len >= 0 || password.len >= 0;

	for (const struct conf_jaas_module *m = s->last; m != NULL; m = m->earlier)
		exists = exists || m->class == class;
	if (!exists)
		return;
	put_quoted(w, "\n", s->name);
	put(w, " ");
	put(w, classes[class]);
	put(w, " required");
	for (const struct conf_jaas_module *m = s->last; m != NULL; m = m->earlier)
		for (const struct conf_jaas_option *o = m->options; o != NULL && m->class == class; o = o->next)
			put_option(w, o->name, o->value);
	put_option(w, rk_lit("username"), user);
	put_option(w, rk_lit("password"), password);
	put(w, ";");
}

static void
put_file(struct writer *w, const struct conf_jaas_file *f)
{
	for (const struct conf_jaas_section *s = f->sections; s != NULL; s = s->next) {
		if (s->last == NULL || s->name.len < 0)
			continue;
		put_quoted(w, "\n", s->name);
		for (enum conf_jaas_class class = 0; class < CONF_JAAS_OTHER; class++)
			put_entry(w, s, class);
	}
}

struct rk_str
conf_jaas_index(const struct conf_jaas_file *f, struct rk_arena *a)
{
	struct writer w = { 0 };

	put_file(&w, f);
	w = (struct writer){ rk_arena_get(a, w.len + 1, 1), 0 };
	if (w.to == NULL)
		return RK_STR_NULL;
	put_file(&w, f);
	return (struct rk_str){ w.to, (int32_t)w.len };
}

struct rk_str
conf_jaas_entry(const char *index, const char *section, const char *mechanism)
{
	enum conf_jaas_class class = conf_jaas_class_for(mechanism);
	char start[400];

	if (index == NULL || class == CONF_JAAS_OTHER)
		return RK_STR_NULL;
	snprintf(start, sizeof start, "\n\"%.300s\" %s ", section, classes[class]);
	const char *at = strstr(index, start);
	if (at == NULL)
		return RK_STR_NULL;
	at += strlen(start) - strlen(classes[class]) - 1;
	return (struct rk_str){ at, (int32_t)strcspn(at, "\n") };
}

const char *
conf_jaas_server_section(const char *index, const char *listener, char *to, size_t size)
{
	char own[300], start[sizeof own + 3];
	size_t len = rk_min(strlen(listener), (size_t)280);

	for (size_t i = 0; i < len; i++)
		own[i] = listener[i] >= 'A' && listener[i] <= 'Z' ? (char)(listener[i] + 32) : listener[i];
	strcpy(own + len, ".KafkaServer");
	snprintf(start, sizeof start, "\n\"%s\"", own);
	return rk_str_copy(to, size, rk_str_of(index != NULL && strstr(index, start) != NULL ? own : "KafkaServer"));
}

struct rk_str
conf_jaas_module(const struct conf *c, const char *listener, const char *mechanism)
{
	const char *line = conf_listener_own(c, listener, mechanism, "sasl.jaas.config");
	char section[300];

	if (line != NULL)
		return rk_str_of(line);
	conf_jaas_server_section(c->jaas_file, listener, section, sizeof section);
	return conf_jaas_entry(c->jaas_file, section, mechanism);
}

/* --- a node's file */

/* The file is read even if no listener uses SASL, because one may be added. Errors are left to conf_jaas_check:
 * formatting a directory needs no JAAS file. */
void
conf_find_jaas(struct conf *c)
{
	struct conf_jaas_file f;
	struct rk_arena a;

	rk_arena_init(&a, CONF_JAAS_MEMORY);
	if (conf_jaas_read(c->world, &a, &f) && f.path != NULL) {
		struct rk_str index = conf_jaas_index(&f, &a);
		c->jaas_file = index.len < 0 ? NULL : conf_keep(c, index);
	}
	rk_arena_free(&a);
}
