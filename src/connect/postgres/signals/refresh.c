/* refresh.c - see refresh.h. */
#include "src/connect/postgres/signals/signals.h"

#define VERSIONS "table_versions"
enum { VERSIONS_BYTES_MAX = 192 << 10, LOST_MAX = 100 };
enum { REQUESTS_MAX = 32, CONDITION_BYTES_MAX = 1000 }; /* they leave room in the backlog for signals */

/* --- the offset: "FILTERS.LAST_OID VERSION VERSION", in hexadecimal. FILTERS is 0 if some versions did not fit. */

static uint32_t
take_number(char **text)
{
	return **text == '\0' ? 0 : (uint32_t)strtoul(*text + 1, text, 16);
}

void
connect_pg_refresh_read(struct connect_pg_source *src, const struct rk_json *offset)
{
	struct connect_pg_refresh *r = &src->signals->refresh;
	struct rk_str text = rk_json_text(offset, VERSIONS);
	char *rest;

	*r = (struct connect_pg_refresh){ .arena = CONNECT_ARENA };
	if (text.len <= 0)
		return;
	r->is_complete = strtoul(connect_copy(&r->arena, text), &rest, 16) == (src->options.filters_crc | 1);
	r->last_oid = take_number(&rest);
	while (*rest == ' ') {
		struct connect_pg_version v = { 0 };
		uint32_t *members[] = { &v.topic, &v.oid, &v.file, &v.columns, &v.last_default, &v.is_stale };
		for (uint32_t i = 0; i < rk_countof(members); i++)
			*members[i] = take_number(&rest);
		connect_append(&r->arena, r->at, r->count) = v;
	}
}

void
connect_pg_refresh_write(const struct connect_pg_source *src, struct connect_buffer *b)
{
	const struct connect_pg_refresh *r = &src->signals->refresh;
	struct connect_buffer list = { 0 };
	uint32_t count = 0;

	if (r->count == 0 && !r->is_complete)
		return;
	for (const struct connect_pg_version *v = r->at; count < r->count && list.len < VERSIONS_BYTES_MAX; v++, count++)
		connect_put_format(&list, " %x.%x.%x.%x.%x.%x", v->topic, v->oid, v->file, v->columns, v->last_default, v->is_stale);
	connect_put_member(b, VERSIONS);
	connect_put_format(b, "\"%x.%x", r->is_complete && count == r->count ? src->options.filters_crc | 1 : 0, r->last_oid);
	connect_put_str(b, connect_buffer_str(&list));
	connect_put_char(b, '"');
	connect_buffer_free(&list);
}

/* --- requests */

bool
connect_pg_refresh_awaits_stream(const struct connect_pg_request *q)
{
	return q->truncates || (q->is_automatic && q->is_blocking);
}

/* The condition for the rows of one partition; NULL: the whole table is read. */
static bool
read_condition(struct connect_pg_source *src, uint32_t oid, struct rk_arena *a, const char **condition)
{
	PGresult *r = connect_pg_look_up(&src->catalog, "SELECT pg_get_partition_constraintdef($1)",
	    (const char *[]){ connect_print(a, "%u", oid), NULL });

	if (PQntuples(r) == 1 && !PQgetisnull(r, 0, 0) && PQgetlength(r, 0, 0) <= CONDITION_BYTES_MAX)
		*condition = connect_print(a, "%s", PQgetvalue(r, 0, 0));
	PQclear(r);
	return r != NULL;
}

/* Requests the rows that the table as has in part. If part is NULL, it requests a truncate event and all rows.
 * *is_done: there is no need to try again. */
static bool
request(struct connect_pg_source *src, struct connect_pg_setup *setup, const struct connect_pg_entry *as,
    const struct connect_pg_entry *part, bool *is_done)
{
	struct connect_pg_signals *s = src->signals;
	struct rk_arena *a = &setup->arena;
	int32_t override = connect_list_find(src->options.overridden, rk_str_of(as->qualified));
	bool may_truncate = strchr(src->options.skipped, 't') == NULL && strchr(setup->operations, 't') != NULL, is_wanted;
	struct connect_pg_request q = { .table = as->qualified, .is_blocking = override >= 0, .is_automatic = true,
		.truncates = part == NULL && may_truncate };
	struct connect_pg_slot slot = { 0 };

	if (!connect_pg_is_snapshotted(src, &as->name, a, &is_wanted))
		return false;
	/* Without a key, a row that is read again would be one more row. */
	*is_done = !is_wanted || !as->has_key || (part == NULL && !may_truncate && as->name.is_partitioned);
	if (*is_done || s->backlog.count >= REQUESTS_MAX)
		return true;
	if ((connect_pg_refresh_awaits_stream(&q) && !connect_pg_slot_read(src, &slot))
	    || (part != NULL && part != as && override < 0 && !read_condition(src, part->name.oid, a, &q.filter)))
		return false;
	if (connect_pg_refresh_awaits_stream(&q))
		s->refresh.ddl_lsn = slot.wal_end_lsn;
	if ((*is_done = connect_pg_backlog_push(&s->backlog, q)))
		rk_say(RK_INFO, "Task %s will read %s again%s, because %s.", src->session->id, (part ?: as)->qualified,
		    q.truncates ? " after a truncate event" : "",
		    part == NULL ? "it was replaced or has lost a partition" : "DDL has added or changed rows without events");
	return true;
}

/* --- the check */

struct comparison {
	struct rk_arena *arena;
	struct rk_set old;     /* by topic and OID; the value is 1 + the index, or 0 once the table was found */
	struct rk_set oids;    /* of the old versions */
	struct rk_set retyped; /* the tables with a type whose values have another text now */
	struct rk_set topics;  /* that get changes; the value is the index of the table */
	struct rk_set losses;  /* the topics that have lost a table; the value is 1 if all their rows were requested */
	struct connect_pg_refresh new;
};

static uint32_t
topic_of(const struct connect_pg_entry *t)
{
	return rk_crc32c(0, t->qualified, strlen(t->qualified));
}

static int64_t
id_of(uint32_t topic, uint32_t oid)
{
	return (int64_t)((uint64_t)topic << 32 | oid);
}

/* The table under whose name the rows that t stores are published; NULL: there is none. */
static const struct connect_pg_entry *
published_as(const struct connect_pg_setup *s, const struct connect_pg_entry *t)
{
	const struct connect_pg_entry *as = t->name.is_partitioned ? NULL : connect_pg_streamed_as(s, t, true);

	return as != NULL && as->is_captured ? as : NULL;
}

/* Whether the topic may lack rows or values of a table that it did not have at the last check. The stream has them all
 * only if the table was created for this topic, and its rows were not altered since. */
static bool
brings_rows(const struct connect_pg_refresh *r, const struct comparison *c, const struct connect_pg_entry *t,
    const struct connect_pg_entry *as)
{
	bool is_attached = false;

	for (const struct connect_pg_entry *up = t; up != NULL && (as != t || !t->is_named); up = up->parent)
		is_attached |= up->name.ancestors.count > 0 && !up->has_original_column;
	return rk_set_find(&c->oids, rk_lit(""), t->name.oid) != NULL
	    || (r->is_complete && (is_attached || t->is_added || t->name.oid <= r->last_oid || t->file != t->name.oid
	        || t->last_default > 0));
}

/* ALTER TABLE changes values by recording a new column's default, or by writing a new file. TRUNCATE and VACUUM FULL
 * write one too, but alter no column, except that VACUUM FULL clears such a record. */
static bool
is_altered(const struct connect_pg_version *old, const struct connect_pg_entry *t)
{
	return t->last_default > old->last_default || (t->file != old->file && t->columns != old->columns);
}

static void
index_versions(const struct connect_pg_refresh *r, struct comparison *c)
{
	c->old = rk_set_make(c->arena, r->count);
	c->oids = rk_set_make(c->arena, r->count);
	c->retyped = rk_set_make(c->arena, 0);
	c->topics = rk_set_make(c->arena, r->count);
	c->losses = rk_set_make(c->arena, 0);
	for (uint32_t i = 0; i < r->count; i++) {
		rk_set_add(&c->old, rk_lit(""), id_of(r->at[i].topic, r->at[i].oid))->value = 1 + i;
		rk_set_add(&c->oids, rk_lit(""), r->at[i].oid);
	}
}

/* Returns the old version, if there is one, and notes that its table or type was found. */
static const struct connect_pg_version *
take_version(const struct connect_pg_refresh *r, struct comparison *c, uint32_t topic, uint32_t oid)
{
	struct rk_set_entry *e = rk_set_find(&c->old, rk_lit(""), id_of(topic, oid));
	const struct connect_pg_version *old = e == NULL || e->value == 0 ? NULL : &r->at[e->value - 1];

	if (e != NULL)
		e->value = 0;
	return old;
}

/* Each type with its checksum, the same without the labels after the OID $1, and its last label. */
static const char types_sql[] =
    "SELECT enumtypid, sum(hash), sum(hash) FILTER (WHERE oid <= $1), max(oid::bigint) "
    "FROM pg_enum, hashtext(oid::text || ' ' || enumlabel) hash GROUP BY 1 "
    "UNION ALL SELECT reltype, sum(hash), sum(hash), 0 FROM pg_class c JOIN pg_attribute ON attrelid = c.oid, "
    "hashtext(attnum::text) hash WHERE relkind = 'c' AND attnum > 0 AND NOT attisdropped GROUP BY 1";
/* The tables that have the type, also within an array, a domain or a composite type. */
static const char users_sql[] =
    "WITH RECURSIVE t(oid) AS (SELECT $1::oid UNION SELECT unnest(ARRAY(SELECT CASE classid WHEN refclassid THEN objid "
    "WHEN 'pg_class'::regclass THEN (SELECT reltype FROM pg_class WHERE oid = objid) END FROM pg_depend "
    "WHERE refclassid = 'pg_type'::regclass AND refobjid = t.oid)) FROM t) "
    "SELECT typrelid FROM pg_type WHERE oid = ANY (ARRAY(TABLE t))";

static uint32_t
number_at(const PGresult *r, int row, int column)
{
	return (uint32_t)atoll(PQgetvalue(r, row, column));
}

static bool
compare_types(struct connect_pg_source *src, struct comparison *c)
{
	const struct connect_pg_refresh *r = &src->signals->refresh;
	PGresult *types =
	    connect_pg_look_up(&src->catalog, types_sql, (const char *[]){ connect_print(c->arena, "%u", r->last_oid), NULL });
	bool good = types != NULL;

	for (int i = 0; good && i < PQntuples(types); i++) {
		const struct connect_pg_version *old = take_version(r, c, 0, number_at(types, i, 0));
		connect_append(&c->new.arena, c->new.at, c->new.count) =
		    (struct connect_pg_version){ .oid = number_at(types, i, 0), .columns = number_at(types, i, 1) };
		c->new.last_oid = (uint32_t)rk_max(c->new.last_oid, number_at(types, i, 3));
		if (old == NULL || old->columns == number_at(types, i, 2))
			continue;
		PGresult *users = connect_pg_look_up(&src->catalog, users_sql, (const char *[]){ PQgetvalue(types, i, 0), NULL });
		for (int k = 0; k < PQntuples(users); k++)
			rk_set_add(&c->retyped, rk_lit(""), number_at(users, k, 0));
		good = users != NULL;
		PQclear(users);
	}
	PQclear(types);
	return good;
}

static void
compare_tables(struct connect_pg_source *src, struct connect_pg_setup *s, struct comparison *c)
{
	const struct connect_pg_refresh *r = &src->signals->refresh;
	struct rk_set aliases = connect_pg_find_aliases(src, s, c->arena);

	for (uint32_t i = 0; i < s->count; i++) {
		const struct connect_pg_entry *t = &s->tables[i], *as = published_as(s, t);
		c->new.last_oid = (uint32_t)rk_max(c->new.last_oid, t->name.oid);
		/* A table that has escaped an exclude list is not read. Its first change fails the task. */
		if (connect_pg_was_excluded(src, (as ?: t)->name.oid))
			continue;
		if (t->is_captured && connect_pg_streamed_as(s, t, true) == t
		    && rk_set_find(&aliases, rk_lit(""), t->name.oid) == NULL)
			rk_set_add(&c->topics, rk_lit(""), topic_of(t))->value = i;
		if (as == NULL)
			continue;
		const struct connect_pg_version *old = take_version(r, c, topic_of(as), t->name.oid);
		bool is_stale = rk_set_find(&c->retyped, rk_lit(""), t->name.oid) != NULL
		    || (old == NULL ? brings_rows(r, c, t, as) : old->is_stale || is_altered(old, t));
		connect_append(&c->new.arena, c->new.at, c->new.count) =
		    (struct connect_pg_version){ topic_of(as), t->name.oid, t->file, t->columns, t->last_default, is_stale };
	}
}

/* The loss of a whole table counts when its name is used again, unless the operator has changed the filters. The most
 * recent losses come first. */
static bool
settle_losses(struct connect_pg_source *src, struct connect_pg_setup *s, struct comparison *c)
{
	const struct connect_pg_refresh *r = &src->signals->refresh;
	uint32_t waiting = 0;

	for (const struct connect_pg_version *v = r->at; v < r->at + r->count; v++) {
		if (v->topic == 0 || rk_set_find(&c->old, rk_lit(""), id_of(v->topic, v->oid))->value == 0
		    || rk_set_seen(&c->losses, rk_lit(""), v->topic))
			continue;
		const struct rk_set_entry *topic = rk_set_find(&c->topics, rk_lit(""), v->topic);
		bool is_done = topic == NULL && (!r->is_complete || waiting++ >= LOST_MAX);
		uint32_t before = src->signals->backlog.count;
		if (topic != NULL && !request(src, s, &s->tables[topic->value], NULL, &is_done))
			return false;
		rk_set_find(&c->losses, rk_lit(""), v->topic)->value = src->signals->backlog.count > before;
		if (!is_done)
			connect_append(&c->new.arena, c->new.at, c->new.count) = (struct connect_pg_version){ .topic = v->topic };
	}
	return true;
}

static bool
settle_stale(struct connect_pg_source *src, struct connect_pg_setup *s, struct comparison *c)
{
	for (struct connect_pg_version *v = c->new.at; v < c->new.at + c->new.count; v++) {
		if (!v->is_stale)
			continue;
		const struct connect_pg_entry *t = &s->tables[rk_set_find(&s->oids, rk_lit(""), v->oid)->index];
		const struct rk_set_entry *loss = rk_set_find(&c->losses, rk_lit(""), v->topic);
		bool is_done = loss != NULL && loss->value == 1;
		if (!is_done && !request(src, s, published_as(s, t), t, &is_done))
			return false;
		v->is_stale = !is_done;
	}
	return true;
}

bool
connect_pg_refresh_check(struct connect_pg_source *src, struct connect_pg_setup *s)
{
	struct connect_pg_refresh *r = &src->signals->refresh;
	struct comparison c = { .arena = &s->arena, .new = { .arena = CONNECT_ARENA } };
	bool good = true;

	if (src->options.follows_ddl) {
		c.new.is_complete = true;
		index_versions(r, &c);
		if ((good = compare_types(src, &c)))
			compare_tables(src, s, &c);
		good = good && settle_losses(src, s, &c) && settle_stale(src, s, &c);
	}
	c.new.ddl_lsn = r->ddl_lsn;
	rk_arena_free(good ? &r->arena : &c.new.arena);
	if (good)
		*r = c.new;
	return good;
}
