/* publication.c - what a publication means for the source and for the application; see setup.h. It does no I/O. */
#include "src/connect/postgres/setup.h"

enum { TABLES_MAX = 20 }; /* in each kind of warning */
static const char key[] = "publication.name";

const struct connect_pg_entry *
connect_pg_streamed_as(const struct connect_pg_setup *s, const struct connect_pg_entry *t, bool with_plan)
{
	const struct connect_pg_entry *top = NULL;

	if (!t->is_logged || (!s->exists && !with_plan))
		return NULL;
	for (const struct connect_pg_entry *up = t; up != NULL; up = up->parent)
		if (s->has_all_tables || up->is_listed || up->is_schema_listed || (with_plan && up->is_added))
			top = up;
	return top == NULL || s->is_via_root ? top : t;
}

struct rk_set
connect_pg_find_aliases(const struct connect_pg_source *src, const struct connect_pg_setup *s, struct rk_arena *a)
{
	struct rk_set aliases = rk_set_make(a, 0);

	for (const struct connect_pg_entry *t = s->tables; t < s->tables + s->count; t++) {
		if (src->options.snapshot_mode == CONNECT_PG_INITIAL_ONLY) {
			if (t->parent != NULL && !t->is_named)
				rk_set_add(&aliases, rk_lit(""), t->name.oid);
			continue;
		}
		const struct connect_pg_entry *as = t->name.is_partitioned ? NULL : connect_pg_streamed_as(s, t, true);
		for (const struct connect_pg_entry *up = t; as != NULL && as->is_captured && up != NULL; up = up->parent)
			if (up != as)
				rk_set_add(&aliases, rk_lit(""), up->name.oid);
	}
	return aliases;
}

/* --- the application */

static const char keyless[] = "Give it a primary key or REPLICA IDENTITY FULL";

/* The remedy, if PostgreSQL rejects updates and deletes in the table; otherwise NULL. */
static const char *
rejection(const struct connect_pg_setup *s, const struct connect_pg_entry *t, int version, bool with_plan)
{
	const struct connect_pg_entry *as = connect_pg_streamed_as(s, t, with_plan);
	bool is_new = with_plan && t->new_identity != NULL;
	char identity = is_new ? t->new_identity->kind : t->identity;

	if (as == NULL || strpbrk(s->operations, "ud") == NULL)
		return NULL;
	if (is_new && (identity == 'i' || (identity == 'd' && t->identity == 'i'))) /* that index was not read */
		return NULL;
	if (identity == 'n' || (identity != 'f' && *t->index == '\0'))
		return keyless;
	if (as->has_column_list)
		return identity == 'f' || as->is_index_omitted
		    ? "The publication's column list does not cover its replica identity. Remove that list"
		    : NULL;
	if (version >= 180000 && identity == 'f' && t->has_virtual)
		return "REPLICA IDENTITY FULL includes its virtual generated column, which cannot be published. Use another "
		       "replica identity, make the column STORED, or leave the table out of the publication";
	if (version >= 180000 && !s->has_generated && (identity == 'f' ? t->has_stored : t->is_index_generated))
		return "Its replica identity includes a generated column. Run ALTER PUBLICATION with SET "
		       "(publish_generated_columns = stored)";
	return NULL;
}

/* Tables without a key are common where rows are only inserted, and Debezium publishes them too. */
static void
check_updates(struct connect_probe *p, const struct connect_pg_setup *s, const struct connect_pg_entry *t, int version,
    uint32_t *count)
{
	const char *remedy = rejection(s, t, version, true);

	if (remedy != NULL && remedy != keyless && rejection(s, t, version, false) == NULL)
		connect_probe_report(p, CONNECT_REFUSAL, key,
		    "The connector would make PostgreSQL reject the application's updates and deletes in the table %s. %s.",
		    t->shown, remedy);
	else if (remedy != NULL && (*count)++ < TABLES_MAX)
		connect_probe_report(p, CONNECT_WARNING, key, "PostgreSQL rejects updates and deletes in the published table %s. %s.",
		    t->shown, remedy);
}

/* --- the source */

/* A connector does not run with a table whose copy would go stale, unless the key shows that the user chose the
 * tables or the publication. */
static enum connect_finding
unless_chosen(const struct connect_probe *p, const char *choice)
{
	return !connect_config_has(&p->connector->config, choice) ? CONNECT_REFUSAL : CONNECT_WARNING;
}

static void
check_changes(struct connect_probe *p, const struct connect_pg_setup *s, const struct connect_pg_entry *t,
    const struct rk_set *aliases, const char *name, uint32_t *count)
{
	const struct connect_pg_entry *as = connect_pg_streamed_as(s, t, true), *captured = t;

	while (captured != NULL && !captured->is_captured)
		captured = captured->parent;
	bool arrives = as != NULL && as->is_captured;
	if (captured == NULL || (arrives && !as->is_index_omitted))
		return;
	/* One partition may be excluded. If all are, the operator expects their rows under the parent's name. */
	if (!arrives && captured != t && (!t->is_logged || rk_set_find(aliases, rk_lit(""), captured->name.oid) != NULL))
		return;
	enum connect_finding finding = arrives ? unless_chosen(p, "message.key.columns")
	    : as != NULL ? CONNECT_REFUSAL
	    : unless_chosen(p, t->is_logged ? "publication.autocreate.mode" : "table.include.list");
	if (finding == CONNECT_WARNING && (*count)++ >= TABLES_MAX)
		return;
	if (!t->is_logged)
		connect_probe_report(p, finding, key,
		    "The connector gets no changes of the unlogged table %s. Add it to table.exclude.list, or run ALTER TABLE with "
		    "SET LOGGED.", t->shown);
	else if (as == NULL)
		connect_probe_report(p, finding, key,
		    "The connector gets no changes of the captured table %s, because the publication %s does not have it. Add it, "
		    "exclude the table, or set another publication.name.",
		    t->shown, name);
	else if (!as->is_captured)
		connect_probe_report(p, finding, key,
		    "The connector misses changes of the captured table %s, because the publication %s sends them as changes of "
		    "%s. Capture both tables or neither, or change publish.via.partition.root, which applies to a new publication.",
		    captured->shown, name, as->shown);
	else
		connect_probe_report(p, finding, key,
		    "The publication %s omits a key column of the table %s, so different rows can get the same key. Add the column "
		    "to the publication, or name other columns in message.key.columns.", name, as->shown);
}

/* PostgreSQL sends only the old values of the replica identity, so a copy would keep the row under its old key. */
static void
check_identity(struct connect_probe *p, const struct connect_pg_setup *s, const struct connect_pg_entry *t)
{
	const struct connect_pg_entry *as = connect_pg_streamed_as(s, t, true);

	if (t->is_key_unknown && t->new_identity == NULL && as != NULL && as->is_captured)
		connect_probe_report(p, unless_chosen(p, "message.key.columns"), "message.key.columns",
		    "The replica identity of the table %s lacks a column of its primary key, so a changed key would go unnoticed. "
		    "Set REPLICA IDENTITY DEFAULT or FULL, or name the columns of the index %s in message.key.columns.",
		    t->shown, t->index);
}

void
connect_pg_check_publication(struct connect_pg_source *src, struct connect_probe *p, struct connect_pg_setup *s)
{
	static const char operations[] = "cudt", *const statements[] = { "INSERT", "UPDATE", "DELETE", "TRUNCATE" };
	struct rk_set aliases = connect_pg_find_aliases(src, s, &s->arena);
	uint32_t rejected = 0, missed = 0;

	for (uint32_t i = 0; i < rk_countof(statements); i++)
		if (strchr(s->operations, operations[i]) == NULL && strchr(src->options.skipped, operations[i]) == NULL)
			connect_probe_report(p, CONNECT_WARNING, key, "The publication %s does not publish %s.",
			    src->options.publication, statements[i]);
	for (const struct connect_pg_entry *t = s->tables; t < s->tables + s->count; t++) {
		if (t->name.is_partitioned)
			continue;
		check_updates(p, s, t, PQserverVersion(src->catalog.conn), &rejected);
		check_changes(p, s, t, &aliases, src->options.publication, &missed);
		check_identity(p, s, t);
	}
}
