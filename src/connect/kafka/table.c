/* table.c - see table.h. */
#include "src/connect/kafka/topic_log.h"
#include "base/list.h"
#include "src/host/connect/system.h"
#include "src/host/disk/regular.h"

enum { FILE_BYTES_MAX = 256 << 20 };

/* A deleted key keeps its row, so that an older record of a transaction cannot bring it back. */
struct row {
	struct rk_node node;
	int32_t partition;
	int64_t time_ms;
	struct connect_entry entry;
	char bytes[];
};

struct connect_table {
	char *name; /* of the topic or the file; NULL: it is in memory */
	struct rk_str ignored_prefix;
	/* Only the thread that set is_busy uses these. */
	struct connect_admin admin;
	struct connect_log log; /* its topic is NULL for the other kinds */

	struct host_monitor *monitor; /* guards the rest */
	bool is_busy;
	struct rk_map rows;
	int64_t position;
	int32_t partitions;
};

/* --- rows */

static struct row *
find_row(const struct connect_table *t, struct rk_str key)
{
	struct rk_node *n = rk_map_first(&t->rows, rk_hash(key.at, (size_t)key.len, 0));

	while (n != NULL && !rk_str_eq(rk_of(n, struct row, node)->entry.key, key))
		n = rk_map_next(n);
	return n == NULL ? NULL : rk_of(n, struct row, node);
}

/* A key moves to another partition when the topic gets more, and only the timestamps order two partitions. */
static void
set_row(struct connect_table *t, int32_t partition, int64_t time_ms, struct connect_entry e)
{
	struct row *old = find_row(t, e.key);
	size_t value_len = (size_t)rk_max(e.value.len, 0);

	if ((old != NULL && (old->partition == partition ? old->entry.offset > e.offset : old->time_ms > time_ms))
	    || (t->ignored_prefix.len > 0 && rk_str_has_prefix(e.key, t->ignored_prefix)))
		return;
	struct row *r = rk_mem_get(sizeof *r + (size_t)e.key.len + value_len);
	e.key.at = memcpy(r->bytes, e.key.at, (size_t)e.key.len);
	if (e.value.len >= 0)
		e.value.at = value_len == 0 ? "" : memcpy(r->bytes + e.key.len, e.value.at, value_len);
	r->partition = partition;
	r->time_ms = time_ms;
	r->entry = e;
	if (old != NULL)
		rk_map_del(&t->rows, &old->node);
	rk_mem_put(old);
	rk_map_add(&t->rows, &r->node, rk_hash(e.key.at, (size_t)e.key.len, 0));
}

static void
apply_record(void *arg, int32_t partition, int64_t time_ms, struct connect_entry e)
{
	struct connect_table *t = arg;

	host_monitor_enter(t->monitor);
	set_row(t, partition, time_ms, e);
	host_monitor_leave(t->monitor);
}

static void
apply_locally(struct connect_table *t, struct connect_entries entries)
{
	host_monitor_enter(t->monitor);
	for (uint32_t i = 0; i < entries.count; i++)
		set_row(t, 0, 0, (struct connect_entry){ entries.at[i].key, entries.at[i].value, t->position++ });
	host_monitor_leave(t->monitor);
}

static struct connect_entry
copy_entry(struct rk_arena *a, struct connect_entry e)
{
	return (struct connect_entry){ rk_arena_str(a, e.key), rk_arena_str(a, e.value), e.offset };
}

struct connect_entry
connect_table_get(struct connect_table *t, struct rk_arena *a, struct rk_str key)
{
	struct connect_entry e = { key, RK_STR_NULL, -1 };

	host_monitor_enter(t->monitor);
	struct row *r = find_row(t, key);
	if (r != NULL && r->entry.value.len >= 0)
		e = copy_entry(a, r->entry);
	host_monitor_leave(t->monitor);
	return e;
}

static int
by_offset(const void *a, const void *b)
{
	return rk_by_i64(&((const struct connect_entry *)a)->offset, &((const struct connect_entry *)b)->offset);
}

struct connect_entries
connect_table_scan(struct connect_table *t, struct rk_arena *a, const char *prefix)
{
	struct connect_entries all = { 0 };
	struct rk_str wanted = rk_str_of(prefix);

	host_monitor_enter(t->monitor);
	for (struct rk_node *n = rk_map_walk(&t->rows, NULL); n != NULL; n = rk_map_walk(&t->rows, n)) {
		struct connect_entry e = rk_of(n, struct row, node)->entry;
		if (e.value.len >= 0 && rk_str_has_prefix(e.key, wanted))
			connect_append(a, all.at, all.count) = copy_entry(a, e);
	}
	host_monitor_leave(t->monitor);
	if (all.count > 1)
		qsort(all.at, all.count, sizeof *all.at, by_offset);
	return all;
}

int64_t
connect_table_position(struct connect_table *t)
{
	host_monitor_enter(t->monitor);
	int64_t position = t->position;
	host_monitor_leave(t->monitor);
	return position;
}

int32_t
connect_table_partitions(struct connect_table *t)
{
	host_monitor_enter(t->monitor);
	int32_t partitions = t->partitions;
	host_monitor_leave(t->monitor);
	return partitions;
}

/* --- life cycle */

struct connect_table *
connect_table_in_memory(void)
{
	struct connect_table *t = rk_new(struct connect_table);

	t->monitor = host_monitor_new();
	t->partitions = 1;
	return t;
}

struct connect_table *
connect_table_in_topic(const struct cmd_props *client, const char *topic)
{
	struct connect_table *t = connect_table_in_memory();

	t->name = rk_mem_str(topic, strlen(topic));
	t->log = (struct connect_log){ .topic = t->name, .apply = apply_record, .arg = t };
	connect_admin_init(&t->admin, client);
	return t;
}

struct connect_table *
connect_table_copy_of_file(const char *path, struct connect_error *e)
{
	struct rk_arena a = CONNECT_ARENA;
	struct connect_entries entries = { 0 };
	struct connect_table *t = NULL;
	const char *why;
	size_t len = 0;

	errno = 0;
	char *bytes = host_read_regular(path, FILE_BYTES_MAX, &len, &why);
	if (bytes == NULL && errno != ENOENT) {
		connect_fail(e, "Cannot read %s: %s", path, why);
	} else if (len > 0 && !connect_java_map_read((struct rk_str){ bytes, (int32_t)len }, &a, &entries)) {
		connect_fail(e, "%s is damaged or is not an offset file. Restore it, or delete it to start all sources again", path);
	} else {
		t = connect_table_in_memory();
		apply_locally(t, entries);
	}
	rk_mem_put(bytes);
	rk_arena_free(&a);
	return t;
}

struct connect_table *
connect_table_in_file(const char *path, struct connect_error *e)
{
	if (!host_path_reserve(path)) {
		connect_fail(e, "Cannot lock %s.lock: %s", path, errno == EWOULDBLOCK ? "another worker uses it" : strerror(errno));
		return NULL;
	}
	struct connect_table *t = connect_table_copy_of_file(path, e);
	if (t != NULL)
		t->name = rk_mem_str(path, strlen(path));
	return t;
}

void
connect_table_ignore(struct connect_table *t, const char *prefix)
{
	t->ignored_prefix = rk_str_of(prefix);
}

void
connect_table_keep_order(struct connect_table *t)
{
	t->log.is_ordered = true;
}

void
connect_table_free(struct connect_table *t)
{
	for (struct rk_node *n = rk_map_walk(&t->rows, NULL), *next; n != NULL; n = next) {
		next = rk_map_walk(&t->rows, n);
		rk_mem_put(rk_of(n, struct row, node));
	}
	rk_map_free(&t->rows);
	connect_log_free(&t->log);
	connect_admin_free(&t->admin);
	host_monitor_free(t->monitor);
	rk_mem_put(t->name);
	rk_mem_put(t);
}

/* --- I/O, by one thread at a time */

static bool
acquire(struct connect_table *t, int64_t timeout_ms, struct connect_error *e)
{
	int64_t until_ms = t->log.topic == NULL ? INT64_MAX : host_clock_ms() + timeout_ms;

	host_monitor_enter(t->monitor);
	while (t->is_busy && host_monitor_wait(t->monitor, until_ms))
		;
	bool acquired = !t->is_busy;
	t->is_busy = true;
	host_monitor_leave(t->monitor);
	return acquired
	    || connect_retry(e, "An earlier request for the topic %s has not finished; check the brokers", t->name);
}

static void
release(struct connect_table *t)
{
	host_monitor_enter(t->monitor);
	if (t->log.count > 0) {
		t->position = connect_log_position(&t->log);
		t->partitions = t->log.count;
	}
	t->is_busy = false;
	host_monitor_notify(t->monitor);
	host_monitor_leave(t->monitor);
}

struct request {
	struct connect_table *table;
	struct connect_entries entries; /* still to be written */
	int64_t wait_ms;
};

static bool
append_and_read(struct cmd_client *c, void *arg)
{
	struct request *r = arg;

	if (r->entries.count > 0 && !connect_log_append(&r->table->log, c, r->entries))
		return false;
	r->entries.count = 0;
	return connect_log_read_to_end(&r->table->log, c);
}

/* The table shows the entries only once the file has them. */
static bool
put_in_file(struct connect_table *t, struct connect_entries entries, struct connect_error *e)
{
	struct rk_arena a = CONNECT_ARENA;
	struct connect_table *next = connect_table_in_memory();
	struct connect_buffer b = { 0 };

	apply_locally(next, connect_table_scan(t, &a, ""));
	apply_locally(next, entries);
	connect_java_map_write(&b, connect_table_scan(next, &a, ""));
	bool good = host_path_replace(t->name, connect_buffer_str(&b))
	    || connect_retry(e, "Cannot write the offset file %s: %s", t->name, strerror(errno));
	connect_buffer_free(&b);
	connect_table_free(next);
	rk_arena_free(&a);
	return good;
}

bool
connect_table_put(struct connect_table *t, struct connect_entries entries, int64_t timeout_ms, struct connect_error *e)
{
	bool good;

	if (!acquire(t, timeout_ms, e))
		return false;
	if (t->log.topic != NULL)
		good = connect_admin_run(&t->admin, append_and_read, &(struct request){ t, entries, 0 }, timeout_ms, e)
		    || connect_wrap(e, "Cannot %s the topic %s", entries.count > 0 ? "write to" : "read", t->name);
	else if ((good = t->name == NULL || entries.count == 0 || put_in_file(t, entries, e)))
		apply_locally(t, entries);
	release(t);
	return good;
}

bool
connect_table_put_one(struct connect_table *t, const char *key, struct rk_str value, struct connect_error *e)
{
	struct connect_entry entry = { rk_str_of(key), value, 0 };

	return connect_table_put(t, (struct connect_entries){ &entry, 1 }, CONNECT_ADMIN_TIMEOUT_MS, e);
}

bool
connect_table_sync(struct connect_table *t, int64_t timeout_ms, struct connect_error *e)
{
	return connect_table_put(t, (struct connect_entries){ 0 }, timeout_ms, e);
}

static bool
await_record(struct cmd_client *c, void *arg)
{
	struct request *r = arg;

	return connect_log_await(r->table->name, c, connect_table_position(r->table), r->wait_ms);
}

bool
connect_table_await(struct connect_table *t, struct connect_admin *admin, int64_t wait_ms, struct connect_error *e)
{
	return connect_admin_run(admin, await_record, &(struct request){ t, .wait_ms = wait_ms }, 0, e);
}
