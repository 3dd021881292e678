/* tiering.c - see tiering.h. */
#include "src/config/remote/tiering.h"
#include "base/join.h"
#include "src/config/inside.h"

#define ROW(key, kind, value, rule) { .name = key, .type = CONF_##kind, .def = value, .valid = rule },
#define METADATA "remote.log.metadata."
static const struct conf_row rows[] = {
#define RSM ROW
#define RLMM(key, ...) ROW(METADATA key, __VA_ARGS__)
#include "src/config/remote/plugin.tbl"
};

static const char *
prefix_of(const struct conf *c, const char *key)
{
	return conf_begins(rk_str_of(key), METADATA) ? c->remote_log_metadata_manager_impl_prefix
						     : c->remote_log_storage_manager_impl_prefix;
}

/* NULL: the name has neither prefix. */
static const char *
key_of(const struct conf *c, const char *name)
{
	const char *key = rk_after_prefix(name, c->remote_log_metadata_manager_impl_prefix);

	return key != NULL && rk_after_prefix(key, METADATA) != NULL ? key
	    : rk_after_prefix(name, c->remote_log_storage_manager_impl_prefix);
}

static const struct conf_row *
row_of(const char *key)
{
	for (size_t i = 0; i < rk_countof(rows); i++)
		if (strcmp(rows[i].name, key) == 0)
			return &rows[i];
	return NULL;
}

bool
conf_is_plugin_key(const struct conf *c, const char *name)
{
	return key_of(c, name) != NULL;
}

const char *
conf_rsm(const struct conf *c, const char *key)
{
	const struct conf_row *row = row_of(key);

	for (const struct conf_extra *e = c->extra; e != NULL; e = e->next)
		if (e->slot.file != NULL && e->slot.file[0] != '\0' && rk_str_is(rk_str_of(key_of(c, e->name)), key))
			return e->slot.file;
	return row == NULL ? NULL : row->def;
}

int64_t
conf_rsm_number(const struct conf *c, const char *key)
{
	const struct conf_row *row = row_of(key);
	const char *text = conf_rsm(c, key);
	struct conf_value v;
	struct rk_arena a;
	struct rk_str why;

	rk_assert(row != NULL);
	rk_arena_init(&a, 1 << 20);
	bool valid = text != NULL && (conf_value_parse(row, rk_str_of(text), &a, &v, &why)
	    || (row->def != NULL && conf_value_parse(row, rk_str_of(row->def), &a, &v, &why)));
	rk_arena_free(&a);
	return valid ? v.n : -1;
}

bool
conf_next_key_pair(struct rk_str *rest, struct rk_str *id)
{
	return rest->len > 0 && conf_cut(rest, ',', id);
}

const char *
conf_remote_prefix(const struct conf *c)
{
	return conf_rsm(c, "key.prefix");
}

uint32_t
conf_remote_chunk_bytes(const struct conf *c)
{
	return (uint32_t)conf_rsm_number(c, "chunk.size");
}

enum conf_store
conf_store(const struct conf *c)
{
	const char *class = conf_rsm(c, "storage.backend.class");

	if (class == NULL)
		return conf_rsm(c, "storage.s3.bucket.name") != NULL ? CONF_S3_STORE
		    : conf_rsm(c, "storage.root") != NULL ? CONF_DIRECTORY_STORE : CONF_NO_STORE;
	struct rk_str name = rk_str_of(rk_after_prefix(class, "io.aiven.kafka.tieredstorage.storage."));
	return rk_str_is(name, "s3.S3Storage") ? CONF_S3_STORE
	    : rk_str_is(name, "filesystem.FileSystemStorage") ? CONF_DIRECTORY_STORE : CONF_FOREIGN_STORE;
}

bool
conf_tiers(const struct conf *c)
{
	return c->remote_log_storage_system_enable && c->is_broker && conf_store(c) != CONF_NO_STORE;
}

/* The replication factor defaults to that of __consumer_offsets, so that a single node needs no setting. */
struct conf_metadata_topic
conf_metadata_topic(const struct conf *c)
{
	int64_t factor = conf_rsm_number(c, METADATA "topic.replication.factor");
	int64_t min_isr = conf_rsm_number(c, METADATA "topic.min.isr");

	factor = factor < 0 ? c->offsets_topic_replication_factor : factor;
	return (struct conf_metadata_topic){ .replication_factor = (int16_t)factor,
		.partitions = (int32_t)conf_rsm_number(c, METADATA "topic.num.partitions"),
		.min_isr = (int32_t)(min_isr < 0 ? rk_min(factor, 2) : min_isr),
		.retention_ms = conf_rsm_number(c, METADATA "topic.retention.ms") };
}

/* Keys of the plug-ins that tune something that rookery does differently. */
static bool
has_no_effect(const char *key)
{
	static const char *const start[] = { "fetch.", "metrics.", "key.prefix.mask", "storage.overwrite.enabled",
		"storage.aws.checksum.check.enabled" };

	for (size_t i = 0; i < rk_countof(start); i++)
		if (rk_after_prefix(key, start[i]) != NULL)
			return true;
	return rk_after_prefix(key, METADATA) != NULL && rk_after_prefix(key, METADATA "topic.") == NULL;
}

static void
check_value(const struct conf *c, const struct conf_extra *e, const char *key, struct conf_notes *n)
{
	const char *where = e->line == 0 ? NULL : rk_arena_print(n->arena, "%s:%" PRIu32, n->file, e->line).at;
	const char *near = conf_nearest_row(rows, rk_countof(rows), rk_str_of(key));
	struct conf_value v;
	struct rk_str why;

	if (row_of(key) != NULL) {
		struct conf_row row = *row_of(key);
		row.name = e->name;
		if (!conf_value_parse(&row, rk_str_of(e->slot.file), n->arena, &v, &why))
			conf_say(n, RK_ERROR, where, "%.*s", (int)rk_max(why.len, 0), why.at);
	} else if (near != NULL) { /* a misspelt switch must not leave the records unencrypted */
		conf_say(n, strcmp(near, "encryption.enabled") == 0 || strstr(near, ".sse.") != NULL ? RK_ERROR : RK_WARN, where,
		    "unknown configuration %s; did you mean %s%s?", e->name, prefix_of(c, near), near);
	} else {
		conf_say(n, RK_WARN, where, "unknown configuration %s is ignored", e->name);
	}
}

void
conf_remote_check_values(const struct conf *c, struct conf_notes *n)
{
	struct rk_join idle = rk_join_make(n->arena, ", ");

	for (const struct conf_extra *e = c->extra; e != NULL; e = e->next) {
		const char *key = key_of(c, e->name);
		if (key == NULL || e->slot.file == NULL || e->slot.file[0] == '\0'
		    || rk_after_prefix(key, "encryption.key.pairs.") != NULL)
			continue;
		if (has_no_effect(key))
			rk_join_add(&idle, rk_str_of(e->name));
		else
			check_value(c, e, key, n);
	}
	struct rk_str names = rk_join_text(&idle);
	if (names.len > 0)
		conf_say(n, RK_WARN, n->file, "these plug-in configurations have no effect: %.*s", names.len, names.at);
}
