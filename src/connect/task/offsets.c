/* offsets.c - see offsets.h. */
#include "src/connect/task/offsets.h"

enum { COPY_TIMEOUT_MS = 2000 };

static int
by_name(const void *a, const void *b)
{
	return rk_str_cmp((*(const struct rk_json *const *)a)->name, (*(const struct rk_json *const *)b)->name);
}

/* Writes a flat object, or null. */
static bool
put_flat(struct connect_buffer *b, const struct rk_json *j, bool sorted, struct connect_error *e)
{
	bool is_flat = connect_json_is(j, RK_JSON_OBJECT);
	uint32_t count = 0;

	if (connect_json_is(j, RK_JSON_NULL)) {
		connect_put_text(b, "null");
		return true;
	}
	for (const struct rk_json *m = is_flat ? j->first : NULL; m != NULL; m = m->next)
		is_flat &= m->kind != RK_JSON_ARRAY && m->kind != RK_JSON_OBJECT;
	if (!is_flat)
		return connect_fail(e, "A source partition or offset must be a JSON object of strings, numbers and booleans");
	const struct rk_json **members = rk_mem_get((j->count + 1) * sizeof *members);
	for (const struct rk_json *m = j->first; m != NULL; m = m->next)
		members[count++] = m;
	if (sorted)
		qsort(members, count, sizeof *members, by_name);
	connect_put_char(b, '{');
	for (uint32_t i = 0; i < count; i++) {
		connect_put_member(b, members[i]->name.at);
		connect_put_json_tree(b, members[i]);
	}
	connect_put_char(b, '}');
	rk_mem_put(members);
	return b->len <= CONNECT_OFFSET_BYTES_MAX || connect_fail(e, "A source partition or offset is larger than 512 KiB");
}

/* ["NAME", */
static struct rk_str
key_prefix(struct connect_offsets *o)
{
	struct connect_buffer b = { 0 };

	connect_put_char(&b, '[');
	connect_put_json_text(&b, o->name);
	connect_put_char(&b, ',');
	return connect_buffer_finish(&b, &o->arena);
}

struct connect_offset *
connect_offsets_find(struct connect_offsets *o, const struct rk_json *partition, struct connect_error *e)
{
	struct connect_buffer b = { 0 };
	bool valid = put_flat(&b, partition, true, e);
	struct rk_set_entry *known = valid ? rk_set_find(&o->index, connect_buffer_str(&b), 0) : NULL;

	if (valid && known == NULL && o->count == CONNECT_SOURCE_PARTITIONS_MAX)
		connect_fail(e, "A connector may have at most %d source partitions", CONNECT_SOURCE_PARTITIONS_MAX);
	else if (valid && known == NULL) {
		struct rk_str text = rk_arena_str(&o->arena, connect_buffer_str(&b));
		struct connect_offset added = { text, .key = rk_arena_print(&o->arena, "%s%s]", key_prefix(o).at, text.at) };
		connect_append(&o->arena, o->at, o->count) = added;
		known = rk_set_add(&o->index, text, 0);
	}
	connect_buffer_free(&b);
	return known == NULL ? NULL : &o->at[known->index];
}

void
connect_offsets_reset(struct connect_offset *entry)
{
	rk_mem_put(entry->value);
	entry->value = NULL;
	entry->is_changed = true;
}

bool
connect_offsets_set(struct connect_offsets *o, const struct rk_json *partition, const struct rk_json *offset,
    struct connect_error *e)
{
	struct connect_offset *entry = connect_offsets_find(o, partition, e);
	struct connect_buffer b = { 0 };

	if (entry == NULL)
		return false;
	if (offset == NULL || offset->kind == RK_JSON_NULL) {
		connect_offsets_reset(entry);
		return true;
	}
	bool valid = put_flat(&b, offset, false, e);
	if (valid && !rk_str_eq(rk_str_of(entry->value), connect_buffer_str(&b))) {
		connect_offsets_reset(entry);
		entry->value = rk_mem_str(b.at, b.len);
	}
	connect_buffer_free(&b);
	return valid;
}

/* --- reading */

/* An offset that cannot be understood is an error: starting without it could skip or repeat data. */
static bool
load(struct connect_offsets *o, struct connect_table *table, struct connect_error *e)
{
	struct rk_arena a = CONNECT_ARENA;
	bool good = connect_table_sync(table, CONNECT_ADMIN_TIMEOUT_MS, e);
	struct connect_entries all = connect_table_scan(table, &a, key_prefix(o).at);

	for (uint32_t i = 0; good && i < all.count; i++) {
		const struct rk_json *key = connect_json_parse(&a, all.at[i].key, e);
		const struct rk_json *value = key == NULL ? NULL : connect_json_parse(&a, all.at[i].value, e);
		good = (value != NULL && connect_offsets_set(o, key->first->next, value, e))
		    || connect_wrap(e, "The stored offset with the key %.*s is invalid", CONNECT_SHOWN(all.at[i].key));
		if (good) {
			struct connect_offset *entry = connect_offsets_find(o, key->first->next, e);
			entry->key = rk_arena_str(&o->arena, all.at[i].key);
			entry->is_changed = false;
		}
	}
	rk_arena_free(&a);
	return good;
}

/* A transaction can only include a topic in the cluster that the producer writes to. */
static bool
open_own_topic(struct connect_offsets *o, struct connect_connector *c, struct connect_error *e)
{
	struct connect_config worker = connect_settings_config(c->settings, &o->arena);
	const char *named = cmd_props_get(&c->props, "offsets.storage.topic");
	struct connect_admin admin, producer;
	bool good = true;

	connect_connector_admin(c, "producer", &producer);
	bool is_elsewhere = strcmp(cmd_props_get(&producer.props, "bootstrap.servers"),
	                        cmd_props_get(&c->settings->props, "bootstrap.servers"))
	    != 0;
	const char *shared = connect_config_text(&worker, "offset.storage.topic");
	o->topic = named != NULL && *named != '\0' ? connect_copy(&o->arena, rk_str_trim(rk_str_of(named))) : shared;
	if (strcmp(o->topic, shared) != 0 || (is_elsewhere && (o->topic != shared || c->settings->exactly_once))) {
		struct cmd_props configs = { &(struct cmd_prop){ "cleanup.policy", "compact" }, 1, 1 };
		struct connect_topic topic = { o->topic, (int32_t)connect_config_int(&worker, "offset.storage.partitions"),
			(int32_t)connect_config_int(&worker, "offset.storage.replication.factor"), .configs = &configs };
		connect_connector_admin(c, is_elsewhere ? "producer" : "admin", &admin);
		good = connect_admin_create(&admin, &topic, e) && connect_admin_check_compacted(&admin, o->topic, e);
		connect_admin_free(&admin);
		o->own = connect_table_in_topic(&producer.props, o->topic);
	}
	connect_admin_free(&producer);
	return good;
}

bool
connect_offsets_peek(struct connect_offsets *o, const char *name, struct connect_table *shared, struct connect_error *e)
{
	*o = (struct connect_offsets){ .arena = CONNECT_ARENA, .name = name, .shared = shared };
	o->index = rk_set_make(&o->arena, 64);
	return load(o, shared, e);
}

bool
connect_offsets_open(struct connect_offsets *o, struct connect_connector *c, const char *name,
    struct connect_table *shared, struct connect_error *e)
{
	return connect_offsets_peek(o, name, shared, e) && (!c->settings->is_distributed || open_own_topic(o, c, e))
	    && (o->own == NULL || load(o, o->own, e));
}

const struct rk_json *
connect_offsets_get(struct connect_offsets *o, struct rk_arena *a, const char *partition)
{
	struct connect_error e;
	struct connect_offset *entry = connect_offsets_find(o, connect_json_parse(a, rk_str_of(partition), &e), &e);

	return entry == NULL || entry->value == NULL ? NULL
	                                             : connect_json_parse(a, rk_arena_str(a, rk_str_of(entry->value)), &e);
}

void
connect_offsets_close(struct connect_offsets *o)
{
	for (uint32_t i = 0; i < o->count; i++)
		rk_mem_put(o->at[i].value);
	if (o->own != NULL)
		connect_table_free(o->own);
	rk_arena_free(&o->arena);
}

struct connect_table *
connect_offsets_primary(struct connect_offsets *o)
{
	return o->own != NULL ? o->own : o->shared;
}

void
connect_offsets_put_json(const struct connect_offsets *o, struct connect_buffer *b)
{
	connect_put_char(b, '[');
	for (uint32_t i = 0; i < o->count; i++)
		if (o->at[i].value != NULL) {
			connect_put_object(b, NULL);
			connect_put_member(b, "partition");
			connect_put_str(b, o->at[i].partition);
			connect_put_member(b, "offset");
			connect_put_text(b, o->at[i].value);
			connect_put_char(b, '}');
		}
	connect_put_char(b, ']');
}

/* --- writing */

struct connect_entries
connect_offsets_changes(struct connect_offsets *o, struct rk_arena *a)
{
	struct connect_entries all = { 0 };

	for (uint32_t i = 0; i < o->count; i++)
		if (o->at[i].is_changed)
			connect_append(a, all.at, all.count) = (struct connect_entry){ o->at[i].key, rk_str_of(o->at[i].value), 0 };
	return all;
}

/* Writes in pieces that fit into a batch. */
static bool
write_changes(struct connect_offsets *o, struct connect_table *table, int64_t timeout_ms, struct connect_error *e)
{
	struct rk_arena a = CONNECT_ARENA;
	struct connect_entries all = connect_offsets_changes(o, &a);
	bool good = true;

	for (uint32_t first = 0, end = 0; good && first < all.count; first = end) {
		for (int64_t bytes = 0; end < all.count && bytes < (512 << 10); end++)
			bytes += all.at[end].key.len + all.at[end].value.len + 16;
		good = connect_table_put(table, (struct connect_entries){ all.at + first, end - first }, timeout_ms, e);
	}
	rk_arena_free(&a);
	return good;
}

void
connect_offsets_stored(struct connect_offsets *o)
{
	struct connect_error e;

	if (o->own != NULL && !write_changes(o, o->shared, COPY_TIMEOUT_MS, &e))
		rk_say(RK_WARN, "Cannot copy the offsets of connector %s to the worker's topic: %s", o->name, e.text);
	for (uint32_t i = 0; i < o->count; i++)
		o->at[i].is_changed = false;
}

bool
connect_offsets_store(struct connect_offsets *o, int64_t timeout_ms, struct connect_error *e)
{
	bool has_reset = false;

	/* A reset must reach the worker's topic first, or the offset there would come back. */
	for (uint32_t i = 0; i < o->count; i++)
		has_reset |= o->at[i].is_changed && o->at[i].value == NULL;
	if ((has_reset && o->own != NULL && !write_changes(o, o->shared, timeout_ms, e))
	    || !write_changes(o, connect_offsets_primary(o), timeout_ms, e))
		return false;
	connect_offsets_stored(o);
	return true;
}
