/* sink_debts.c - the rows that the sink cannot write, because it has never seen one of their values.
 *
 * The sink never stores the placeholder of a TOASTed value. A record with one cannot create its row, which is then a
 * debt. That is usual after a restart, when the update of a row that was deleted later is read again. A later record
 * with the same key settles the debt. Until then no offset is committed, and the task fails once it has read all
 * records. Its next start reads them again, so a complete record that was added meanwhile repairs the copy. */
#include "src/connect/postgres/sink.h"

enum { PATIENCE_MS = 10000, CHECK_MS = 500, DEBTS_MAX = 200000 };

struct debt {
	struct rk_node node;
	struct rk_list link;
	int64_t since_ms;
	char *table, *origin;
	int32_t key_len;
	char key[];
};

void
connect_pg_debts_init(struct connect_pg_debts *all)
{
	*all = (struct connect_pg_debts){ 0 };
	rk_list_init(&all->by_age);
}

static void
remove_debt(struct connect_pg_debts *all, struct debt *d)
{
	rk_map_del(&all->rows, &d->node);
	rk_list_del(&d->link);
	rk_mem_put(d->table);
	rk_mem_put(d->origin);
	rk_mem_put(d);
}

void
connect_pg_debts_free(struct connect_pg_debts *all)
{
	rk_list_each_safe(&all->by_age, link, next)
		remove_debt(all, rk_of(link, struct debt, link));
	rk_map_free(&all->rows);
}

static struct debt *
find(const struct connect_pg_debts *all, const char *table, struct rk_str key)
{
	uint64_t hash = rk_hash(key.at, (size_t)key.len, 0);

	for (struct rk_node *n = rk_map_first(&all->rows, hash); n != NULL; n = rk_map_next(n)) {
		struct debt *d = rk_of(n, struct debt, node);
		if (strcmp(d->table, table) == 0 && rk_str_eq((struct rk_str){ d->key, d->key_len }, key))
			return d;
	}
	return NULL;
}

void
connect_pg_debts_add(struct connect_pg_debts *all, const char *table, struct rk_str key, const char *origin)
{
	if (find(all, table, key) != NULL)
		return;
	struct debt *d = rk_mem_get(sizeof *d + (size_t)key.len);
	*d = (struct debt){ .since_ms = host_clock_ms(), .table = rk_mem_str(table, strlen(table)),
		.origin = rk_mem_str(origin, strlen(origin)), .key_len = key.len };
	memcpy(d->key, key.at, (size_t)key.len);
	rk_map_add(&all->rows, &d->node, rk_hash(key.at, (size_t)key.len, 0));
	rk_list_add(&all->by_age, &d->link);
}

void
connect_pg_debts_settle(struct connect_pg_debts *all, const char *table, struct rk_str key)
{
	if (key.len >= 0) {
		struct debt *d = find(all, table, key);
		if (d != NULL)
			remove_debt(all, d);
		return;
	}
	rk_list_each_safe(&all->by_age, link, next)
		if (strcmp(rk_of(link, struct debt, link)->table, table) == 0)
			remove_debt(all, rk_of(link, struct debt, link));
}

bool
connect_pg_debts_check(const struct connect_pg_debts *all, struct connect_session *s, int64_t *again_ms)
{
	*again_ms = INT64_MAX;
	if (rk_list_empty(&all->by_age))
		return true;
	const struct debt *oldest = rk_of(all->by_age.next, struct debt, link);
	*again_ms = host_clock_ms() + CHECK_MS;
	if (all->rows.count <= DEBTS_MAX
	    && (host_clock_ms() - oldest->since_ms < PATIENCE_MS || !connect_sink_has_read_all(s)))
		return true;
	return connect_fatal(&s->context.error,
	    "The table %s lacks a row, because %s. PostgreSQL omits an unchanged TOASTed value, and the sink has no row with "
	    "that key. Set REPLICA IDENTITY FULL on the source's table, update that row or request a snapshot of the table, "
	    "and restart this task",
	    oldest->table, oldest->origin);
}
